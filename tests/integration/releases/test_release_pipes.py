"""consume -G --commit-unread with slow and late readers and with a second member, in the previous release and this build.

A reader waits for an event, such as the exit of consume, so a case does not depend on the machine's speed. All cases run at once."""
import fcntl
import os
import socket
import subprocess
import sys
import tempfile
import termios
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import wait_for
from tests.harness.releases import needs_earlier_release
from tests.integration.releases.comparison import compare, in_parallel, observe
from tests.integration.releases.installation import PATIENCE, Installation

CONSUME = "penstock consume -G $NAME $NAME -o beginning --commit-unread"
SHORT_INTERVAL = " -X max.poll.interval.ms=20000"  # instead of five minutes
JOBS = [b"job-%03d" % number for number in range(200)]


class Pipeline:
    """consume | worker. The worker takes `first` lines, and the rest after resume()."""

    def __init__(self, site, name, flags, first):
        self.handled = Path(tempfile.mkdtemp(dir=site.home), "handled")
        gate, self.gate = os.pipe()
        script = 'for _ in $(seq %d); do read -r line; echo "$line"; done; read -r _ <&%d; exec cat' % (first, gate)
        with self.handled.open("wb") as out:
            self.worker = subprocess.Popen(["bash", "-c", script], stdin=subprocess.PIPE, stdout=out, pass_fds=[gate])
        os.close(gate)
        self.consume = site.spawn(CONSUME + flags, name, stdout=self.worker.stdin)

    def unread_bytes(self):
        return int.from_bytes(fcntl.ioctl(self.worker.stdin, termios.FIONREAD, bytes(4)), sys.byteorder)

    def await_jobs(self, taken):
        wanted = sum(len(job) + 1 for job in JOBS[taken:])
        wait_for(lambda: len(self.lines()) == taken and self.unread_bytes() == wanted, "the jobs in the pipe", PATIENCE)
        return self

    def resume(self):
        os.close(self.gate)
        self.worker.stdin.close()

    def lines(self):
        return self.handled.read_bytes().splitlines()

    def finish(self):
        """Returns the exit status of consume."""
        status = status_of(self.consume)
        assert self.worker.wait(PATIENCE) == 0
        return status


def fill(site, name, jobs=JOBS, partitions=1):
    client = site.client()
    create(client, name, partitions=partitions)
    for partition in range(partitions):
        assert client.produce(name, batch(jobs[partition::partitions]), partition)[0] == 0


def status_of(process):
    try:
        return process.wait(PATIENCE)
    except subprocess.TimeoutExpired:
        process.kill()
        return "hangs"


def outcome(site, name, status, handled, jobs=JOBS):
    """Runs the group once more, and counts the jobs of both runs."""
    rest = site.shell(CONSUME + " -e", name)
    assert rest["status"] == 0, (site.release, name)
    handled = handled + rest["output"].splitlines()
    return {"status": status, "lost": len(set(jobs) - set(handled)), "repeated": len(handled) - len(set(handled))}


def after_a_pause(site, name, flags, first):
    fill(site, name)
    pipeline = Pipeline(site, name, " -e" + flags, first).await_jobs(first)
    status_of(pipeline.consume)
    pipeline.resume()
    return outcome(site, name, pipeline.finish(), pipeline.lines())


def a_reader_that_starts_late(site, name):
    return after_a_pause(site, name, "", 0)


def a_reader_that_pauses(site, name):
    return after_a_pause(site, name, SHORT_INTERVAL, 1)


def a_parent_that_reads_after_the_exit(site, name):
    fill(site, name)
    consume = site.spawn(CONSUME + " -e", name)
    return outcome(site, name, status_of(consume), consume.stdout.read().splitlines())


def a_parent_that_reads_one_line_and_waits(site, name):
    fill(site, name)
    consume = site.spawn(CONSUME + " -e" + SHORT_INTERVAL, name, bufsize=0)
    first = consume.stdout.readline()
    return outcome(site, name, status_of(consume), (first + consume.stdout.read()).splitlines())


def through_socket(site, name, reads_late):
    fill(site, name)
    ours, theirs = socket.socketpair()
    with theirs:
        consume = site.spawn(CONSUME + " -e", name, stdout=theirs)
    if reads_late:
        status_of(consume)
    ours.settimeout(PATIENCE)
    handled = ours.makefile("rb").read().splitlines()
    return outcome(site, name, status_of(consume), handled)


def a_socket(site, name):
    return through_socket(site, name, False)


def a_socket_that_is_read_after_the_exit(site, name):
    return through_socket(site, name, True)


def a_reader_that_is_gone(site, name):
    fill(site, name)
    reader, writer = os.pipe()
    os.close(reader)
    consume = site.spawn(CONSUME + " -e", name, stdout=writer)
    os.close(writer)
    # A member that SIGPIPE has ended would hold up the next run until its session times out.
    return {"failed": status_of(consume) not in (0, "hangs"), "committed": sum(site.committed(name))}


def two_members(site, name, flags):
    """The second member joins while all jobs are in the pipe of the first. Both partitions get further jobs until it has printed one."""
    fill(site, name, partitions=2)
    slow = Pipeline(site, name, flags, 1).await_jobs(1)
    second = Pipeline(site, name, flags, 0)
    client, ends = site.client(), []
    for _ in range(PATIENCE):
        for partition in range(2):
            ends.append(b"end-%d" % len(ends))
            assert client.produce(name, batch(ends[-1:]), partition)[0] == 0
        if second.unread_bytes() > 0:
            break
        time.sleep(1)
    for member in slow, second:
        member.resume()
    wait_for(lambda: set(ends) <= set(slow.lines() + second.lines()), "the last jobs", PATIENCE)
    wait_for(lambda: time.sleep(0.2) or sum(site.committed(name)) == len(JOBS + ends), "their commits", PATIENCE)
    for member in slow, second:
        member.consume.terminate()
    result = outcome(site, name, [slow.finish(), second.finish()], slow.lines() + second.lines(), JOBS + ends)
    print(site.release, name, result)
    # The status of a member that has caused repeats depends on timing.
    return {"lost": result["lost"], "repeats or fails": result["repeated"] > 0 or result["status"] != [0, 0]}


def a_second_member(site, name):
    return two_members(site, name, "")


def a_second_member_with_kip_848(site, name):
    return two_members(site, name, " -X group.protocol=consumer")


ONCE = {"status": 0, "lost": 0, "repeated": 0}
SHARED = {"lost": 0, "repeats or fails": False}
CASES = {a_reader_that_starts_late: ONCE, a_reader_that_pauses: ONCE, a_parent_that_reads_after_the_exit: ONCE,
         a_parent_that_reads_one_line_and_waits: ONCE, a_socket: ONCE, a_socket_that_is_read_after_the_exit: ONCE,
         a_reader_that_is_gone: {"failed": True, "committed": 0},
         a_second_member: SHARED, a_second_member_with_kip_848: SHARED}


def by_name(results):
    return {case.__name__.replace("_", " "): result for case, result in results.items()}


def run_cases(release):
    site = Installation(release)
    results = in_parallel(lambda case: case(site, case.__name__), CASES)
    site.stop()
    return by_name(results)


@needs_earlier_release
def the_readers_get_the_same():
    compare("pipes", observe(run_cases), by_name(CASES))


the_readers_get_the_same()

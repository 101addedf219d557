"""consume -G with slow, late and dead readers and with a second member, in two earlier releases and this build.

A reader waits for an event, such as the exit of consume, so a case does not depend on the machine's speed. All cases run at once."""
import contextlib
import fcntl
import os
import select
import socket
import subprocess
import sys
import termios

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import wait_for
from tests.integration.releases.comparison import ALL_RELEASES, compare, in_parallel, observe
from tests.integration.releases.installation import PATIENCE, Installation

CONSUME = "penstock consume -G $NAME $NAME -o beginning"
SHORT_INTERVAL = " -X max.poll.interval.ms=20000"  # instead of five minutes
LONGEST_PAUSE = 60  # seconds; 21c9f605 gives a reader up after 30
JOBS = [b"job-%03d" % number for number in range(200)]


class Worker:
    """The next command of a pipeline. It takes `first` lines, and the rest only after resume()."""

    def __init__(self, site, name, consume, first):
        self.path = site.home / (name + ".handled")
        gate, self.gate = os.pipe()
        script = 'for _ in $(seq %d); do read -r line; echo "$line"; done; read -r _ <&%d; exec cat' % (first, gate)
        with self.path.open("wb") as out:
            self.process = subprocess.Popen(["bash", "-c", script], stdin=consume.stdout, stdout=out, pass_fds=[gate])
        os.close(gate)
        consume.stdout.close()

    def resume(self):
        os.close(self.gate)

    def lines(self):
        return self.path.read_bytes().splitlines()


def fill(site, name, jobs=JOBS, partitions=1):
    client = site.client()
    create(client, name, partitions=partitions)
    for partition in range(partitions):
        assert client.produce(name, batch(jobs[partition::partitions]), partition)[0] == 0


def await_output(stream):
    assert select.select([stream], [], [], PATIENCE)[0], "consume printed nothing"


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


def pipeline(site, name, first, flags):
    fill(site, name)
    consume = site.spawn(CONSUME + " -e" + flags, name)
    await_output(consume.stdout)
    worker = Worker(site, name, consume, first)
    with contextlib.suppress(subprocess.TimeoutExpired):  # consume may wait for a living reader
        consume.wait(LONGEST_PAUSE)
    worker.resume()
    status = status_of(consume)
    assert worker.process.wait(PATIENCE) == 0
    return outcome(site, name, status, worker.lines())


def a_reader_that_starts_late(site, name):
    return pipeline(site, name, 0, "")


def a_reader_that_pauses(site, name):
    return pipeline(site, name, 1, SHORT_INTERVAL)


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
    """The second member joins while all jobs are in the pipe of the first. Each partition then gets one more job, which marks its end."""
    fill(site, name, partitions=2)
    first = site.spawn(CONSUME + flags, name)
    wait_for(lambda: unread_bytes(first.stdout) == len(b"\n".join(JOBS)) + 1, "a pipe with all jobs", PATIENCE)
    slow = Worker(site, name, first, 1)
    second = site.spawn(CONSUME + flags, name)
    output = second.stdout.fileno()
    client, ends = site.client(), []
    for _ in range(LONGEST_PAUSE):  # the first member may keep its partitions until its reader goes on
        for partition in range(2):
            ends.append(b"end-%d" % len(ends))
            assert client.produce(name, batch(ends[-1:]), partition)[0] == 0
        if select.select([output], [], [], 1)[0]:
            break
    quick = Worker(site, name + "-second", second, 0)
    for worker in slow, quick:
        worker.resume()
    wait_for(lambda: set(ends) <= set(slow.lines() + quick.lines()), "the last jobs", PATIENCE)
    for member in first, second:
        member.terminate()
    statuses = [status_of(member) for member in (first, second)]
    assert slow.process.wait(PATIENCE) == quick.process.wait(PATIENCE) == 0
    result = outcome(site, name, statuses, slow.lines() + quick.lines(), JOBS + ends)
    return result | {"repeated": result["repeated"] > 0}


def unread_bytes(pipe):
    return int.from_bytes(fcntl.ioctl(pipe, termios.FIONREAD, bytes(4)), sys.byteorder)


def a_second_member(site, name):
    return two_members(site, name, "")


def a_second_member_with_kip_848(site, name):
    return two_members(site, name, " -X group.protocol=consumer")


ONCE = {"status": 0, "lost": 0, "repeated": 0}
SHARED = {"status": [0, 0], "lost": 0, "repeated": False}
CASES = {a_reader_that_starts_late: ONCE, a_reader_that_pauses: ONCE, a_parent_that_reads_after_the_exit: ONCE,
         a_parent_that_reads_one_line_and_waits: ONCE, a_socket: ONCE, a_socket_that_is_read_after_the_exit: ONCE,
         a_reader_that_is_gone: {"failed": True, "committed": 0}, a_second_member: SHARED, a_second_member_with_kip_848: SHARED}


def by_name(results):
    return {case.__name__.replace("_", " "): result for case, result in results.items()}


def run_cases(release):
    site = Installation(release)
    results = in_parallel(lambda case: case(site, case.__name__), CASES)
    site.stop()
    return by_name(results)


compare("pipes", observe(run_cases, ALL_RELEASES), by_name(CASES))

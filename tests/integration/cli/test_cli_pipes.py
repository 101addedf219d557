"""A consumer commits or acknowledges a record once it is written. A file is synced first, and a pipe needs the user's consent."""
import os, re, signal, socket, subprocess, threading
from pathlib import Path

from tests.harness.penstock import TMP, Broker, left_out, run, wait_for
from tests.integration.cli.pipelines import (ASSIGNORS, QUICK, QUICK_BROKER, SECONDS, await_message, command, committed, content, fill, members,
                                             next_line, numbers, penstock, running, unread)

MANY = 40000  # more than a pipe holds
broker = Broker("pipes", QUICK_BROKER).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


def read_lines(process, count):
    return b"".join(next_line(process.stdout) for _ in range(count))


def readers(name, count):
    """Returns the command line of each kind of reader that keeps its progress, and the flag that lets it write to a pipe."""
    fill(name, count)
    penstock("configs set -G %s-shared share.auto.offset.reset=earliest" % name)
    penstock("queues create %s-queue -p 1" % name)
    penstock("queues send %s-queue" % name, numbers(count))
    return {"consume -G {0} {0} -o beginning".format(name): "--commit-unread",
            "consume {0} -o stored -X group.id={0}-stored -X auto.offset.reset=earliest".format(name): "--commit-unread",
            "consume --share {0}-shared {0}".format(name): "--ack accept", "queues receive %s-queue" % name: "--ack accept"}


def a_pipe_or_a_socket_needs_a_count_or_consent():
    for line, consent in readers("asked", 5).items():
        for kind, (reader, output) in ("pipe", os.pipe()), ("socket", [end.detach() for end in socket.socketpair()]):
            done = subprocess.run(command(line + " -q -e"), stdout=output, stderr=subprocess.PIPE, text=True, timeout=SECONDS)
            os.close(output)
            assert done.returncode == 2 and os.read(reader, 1) == b"", (line, done)
            os.close(reader)
            assert all(words in done.stderr for words in ("is a " + kind, "--exec", "> FILE", "-c N", consent)), done.stderr
        assert b"would consume" in penstock(line + " --dry-run")
        assert penstock(line + " -c 2") == numbers(2) and penstock(line + " -e " + consent) == numbers(2, 5)
        assert penstock(line + " -e " + consent) == b""
    penstock("consume asked -X group.id=named -o beginning -e", status=2, says="--commit-unread")
    assert penstock("consume -G manual asked -o beginning -e -X enable.auto.commit=false", says="commits nothing") == numbers(5)


def traced(line, *options):
    """Returns the exit status, the messages, and each sync as the call and the file's name."""
    done = subprocess.run(["strace", "-y", "-o", "calls", "-e", "trace=fsync,fdatasync,syncfs", *options, *command(line)], cwd=TMP, text=True,
                          stderr=subprocess.PIPE, timeout=SECONDS, env=dict(os.environ, ASAN_OPTIONS="detect_leaks=0"))
    return done.returncode, done.stderr, re.findall(r"(?m)^(\w+)\(\d+<.*/(.*?)>", Path(TMP, "calls").read_text())


def a_file_is_synced_before_its_records_are_finished():
    if subprocess.run("strace -o /dev/null true", shell=True, capture_output=True).returncode != 0:
        return left_out("strace cannot run")
    count, output = 2000, Path(TMP, "folder", "records")
    output.parent.mkdir()
    for line in readers("synced", count):
        for call in "fdatasync", "fsync":  # the second is that of the directory; only its first call fails
            status, said, _ = traced(line + " -e > folder/records", "-e", "inject=%s:error=EIO:when=1" % call)
            assert status == 1 and "could not be synced" in said and output.read_bytes().startswith(b"0\n"), (line, said)
        assert traced(line + " -c 1 > /dev/null") == (0, "", [])
        status, _, syncs = traced(line + " -e > folder/records")
        assert status == 0 and output.read_bytes() == numbers(1, count), line
        assert syncs[:2] == [("fdatasync", "records"), ("fsync", "folder")] and set(syncs[2:]) <= {syncs[0]} and len(syncs) < count / 10, syncs
        assert traced(line + " -e > folder/records") == (0, "", []) and output.read_bytes() == b""
    assert traced("consume synced -o beginning -e > folder/records") == (0, "", [])


def a_running_command_commits_its_file():
    fill("followed", 3)
    with running("consume -G followed followed -o beginning > followed.out " + QUICK):
        wait_for(lambda: Path(TMP, "followed.out").exists() and members("followed") == [1] and committed("followed") == [3], "the commit", SECONDS)
        assert Path(TMP, "followed.out").read_bytes() == numbers(3)


def a_record_that_the_output_cuts_short_is_not_finished():
    for line in readers("cut", 400):
        done = subprocess.run(["bash", "-c", 'trap "" XFSZ; ulimit -f 1; exec "$@"', "-", *command(line + " -e > cut.out")], cwd=TMP,
                              stderr=subprocess.PIPE, timeout=SECONDS)
        assert done.returncode == 1 and Path(TMP, "cut.out").read_bytes() == numbers(283) + b"28"
        assert penstock(line + " -c 117") == numbers(283, 400), line


def a_parent_may_read_after_the_exit():
    data = (b"x" * 2099 + b"\n") * 31  # almost all that a pipe holds
    penstock("produce -q -t waited", data)
    line = "consume waited --commit-unread -o beginning -G "
    tool = "kafka-console-consumer --bootstrap-server $PENSTOCK_BROKER --topic waited --from-beginning --max-messages 31 --group tool"
    with running(line + "parent -e") as child, running(line + "grandparent -c 31 & wait $!") as grandchild, \
            running(line + "peeks -e") as peeked, running(tool) as imitation:
        for group, process, first in ("parent", child, b""), ("grandparent", grandchild, b""), ("peeks", peeked, read_lines(peeked, 1)), \
                ("tool", imitation, b""):
            assert process.wait(SECONDS) == 0 and committed(group) == [31] and members(group) == []
            errors = process.stderr.read()  # it ends although the output is unread
            assert first + process.stdout.read() == data and committed(group) == [31] and (not errors or group == "tool")


def a_socket_may_be_read_after_the_exit():
    fill("plugged", 25000)  # 139 KB, which a blocking write gets into a socket
    reader, output = socket.socketpair()
    with reader, output, subprocess.Popen(command("consume --commit-unread -G plugged plugged -o beginning -e"), stdout=output) as process:
        output.close()
        assert process.wait(SECONDS) == 0
        assert reader.makefile("rb").read() == numbers(25000) and committed("plugged") == [25000]


def a_socket_may_be_closed_after_the_last_record():
    fill("unplugged", 3)
    reader, output = socket.socketpair()
    with reader, output, subprocess.Popen(command("consume --commit-unread -G unplugged unplugged -o beginning -e"), stdout=output) as process:
        reader.recv(6, socket.MSG_WAITALL)
        reader.close()
        assert process.wait(SECONDS) == 0 and committed("unplugged") == [3]


def a_slow_reader_outlasts_the_poll_interval():
    fill("slow", MANY)
    with running("consume --commit-unread -G slow slow -o beginning -e -X max.poll.interval.ms=5000 " + QUICK) as process:
        first = read_lines(process, 1)
        await_message(process, "still waiting")
        penstock("consume slow --timeout 500ms")  # which only lets time pass
        assert members("slow") == [1]
        rest, errors = process.communicate(timeout=SECONDS)
        assert process.returncode == 0 and b"commit" not in errors and first + rest == numbers(MANY)
    assert committed("slow") == [MANY]


def a_second_member_repeats_nothing():
    count = 12000
    fill("shared", count, 2)
    wanted = sorted(b"%d %d" % (partition, offset) for partition in range(2) for offset in range(count))
    for group, flags in ASSIGNORS.items():
        line = r"consume --commit-unread -G %s shared -o beginning -f '%%p %%o\n' %s" % (group, flags)
        with running(line) as first:
            outputs = [read_lines(first, 1)]
            wait_for(lambda first=first: unread(first.stdout) > 30000, "a full pipe", SECONDS)
            with running(line) as second:
                wait_for(lambda group=group: members(group) == [1, 1], "the rebalance", SECONDS)
                readers = [threading.Thread(target=lambda it=it, to=outputs: to.append(it.stdout.read())) for it in (first, second)]
                for reader in readers:
                    reader.start()
                wait_for(lambda group=group: committed(group) == [count, count], "the last commit", SECONDS)
                for process, reader in zip((first, second), readers):
                    process.terminate()
                    reader.join()
                    assert process.wait(SECONDS) == 0, process.stderr.read()
        assert sorted(b"".join(outputs).splitlines()) == wanted, group


def a_signal_leaves_the_pipe_to_a_living_reader():
    fill("signalled", MANY)
    for group, number, status in ("stopped", signal.SIGTERM, 0), ("hung-up", signal.SIGHUP, -signal.SIGHUP):
        with running("consume --commit-unread -G %s signalled -o beginning" % group) as process:
            first = read_lines(process, 2)
            process.send_signal(number)
            assert process.wait(SECONDS) == status
            assert first + process.stdout.read() + content("signalled", "-G " + group) == numbers(MANY)


def a_kill_commits_only_what_was_written():
    fill("killed", MANY)
    with running("consume --commit-unread -G killed killed -o beginning " + QUICK) as process:
        first = read_lines(process, 2)
        wait_for(lambda: (committed("killed")[0] or 0) > 2, "a commit", SECONDS)
        process.kill()
        written = first + process.stdout.read()
        assert written.endswith(b"\n") and committed("killed")[0] <= written.count(b"\n") < MANY


def a_reader_that_dies_leaves_the_unwritten_records():
    fill("dies", MANY)
    for group, (reader, output) in ("pipe", os.pipe()), ("socket", [end.detach() for end in socket.socketpair()]):
        with subprocess.Popen(command("consume --commit-unread -G %s dies -o beginning -f '%%o%s\\n'" % (group, "." * 100)), stdout=output) as process:
            os.close(output)
            os.read(reader, 1)
            os.close(reader)
            assert process.wait(SECONDS) == 1 and members(group) == []
        (offset,) = committed(group)
        assert 0 < offset < MANY / 4 and content("dies", "-G " + group) == numbers(offset, MANY)


def a_share_group_keeps_unwritten_records_locked():
    large = [b"%d%s\n" % (number, b"." * 100000) for number in range(3)]  # a pipe holds less than one
    penstock("queues create late -p 1 --lock 4s --backoff 1ms")
    penstock("queues send late", b"".join(large))
    with running("queues receive late --ack accept") as process:
        assert process.stdout.read(1) == b"0"
        first = b"0" + process.stdout.readline()
        wait_for(lambda: unread(process.stdout) > 0, "the second record", SECONDS)
        others = penstock("queues receive late --ack accept --timeout 6s")
        process.terminate()
        rest, _ = process.communicate(timeout=SECONDS)
        assert process.returncode == 0
    assert sorted((first + rest + others + penstock("queues receive late --ack accept -e")).splitlines(True)) == large


try:
    run(a_parent_may_read_after_the_exit, a_socket_may_be_read_after_the_exit, a_socket_may_be_closed_after_the_last_record,
        a_slow_reader_outlasts_the_poll_interval, a_second_member_repeats_nothing, a_signal_leaves_the_pipe_to_a_living_reader,
        a_kill_commits_only_what_was_written, a_reader_that_dies_leaves_the_unwritten_records, a_share_group_keeps_unwritten_records_locked,
        a_pipe_or_a_socket_needs_a_count_or_consent, a_file_is_synced_before_its_records_are_finished, a_running_command_commits_its_file,
        a_record_that_the_output_cuts_short_is_not_finished)
    broker.stop()
finally:
    broker.kill()

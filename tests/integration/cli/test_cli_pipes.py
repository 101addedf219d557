"""`consume -G` counts its output as delivered, unless the reader dies before taking it."""
import contextlib, os, pathlib, signal, socket, subprocess, threading

from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.integration.cli.pipelines import (ASSIGNORS, PROGRAM, QUICK, QUICK_BROKER, SECONDS, await_message, command, committed,
                                             content, fill, members, next_line, numbers, penstock, running, unread)

MANY = 40000  # more than a pipe holds
broker = Broker("pipes", QUICK_BROKER).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


def read_lines(process, count):
    return b"".join(next_line(process.stdout) for _ in range(count))


def a_parent_may_read_after_the_exit():
    data = (b"x" * 2099 + b"\n") * 31  # almost all that a pipe holds
    penstock("produce -q -t waited", data)
    line = "consume waited -o beginning -G "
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
    with reader, output, subprocess.Popen(command("consume -G plugged plugged -o beginning -e"), stdout=output) as process:
        output.close()
        assert process.wait(SECONDS) == 0
        assert reader.makefile("rb").read() == numbers(25000) and committed("plugged") == [25000]


def a_socket_may_be_closed_after_the_last_record():
    fill("unplugged", 3)
    reader, output = socket.socketpair()
    with reader, output, subprocess.Popen(command("consume -G unplugged unplugged -o beginning -e"), stdout=output) as process:
        reader.recv(6, socket.MSG_WAITALL)
        reader.close()
        assert process.wait(SECONDS) == 0 and committed("unplugged") == [3]


def a_slow_reader_outlasts_the_poll_interval():
    fill("slow", MANY)
    with running("consume -G slow slow -o beginning -e -X max.poll.interval.ms=5000 " + QUICK) as process:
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
        line = r"consume -G %s shared -o beginning -f '%%p %%o\n' %s" % (group, flags)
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
        with running("consume -G %s signalled -o beginning" % group) as process:
            first = read_lines(process, 2)
            process.send_signal(number)
            assert process.wait(SECONDS) == status
            assert first + process.stdout.read() + content("signalled", "-G " + group) == numbers(MANY)


def a_kill_commits_only_what_was_taken():
    fill("killed", MANY)
    with running("consume -G killed killed -o beginning " + QUICK) as process:
        read_lines(process, 2)
        wait_for(lambda: committed("killed") == [2], "a commit", SECONDS)
        process.kill()
        assert process.stdout.read().endswith(b"\n") and committed("killed") == [2]


def a_reader_that_dies_after_the_exit_loses_nothing():
    fill("outlived", 100)
    line = "consume outlived -o beginning -e -G "
    with running(line + "dies") as dies, running(line + "asked --commit-unread") as asked, running(line + "reset") as reset:
        for process in dies, asked, reset:
            read_lines(process, 2)
        for process in dies, asked, reset:
            assert process.wait(SECONDS) == 0
        assert committed("dies") == [100]
        penstock("groups reset-offsets reset -t outlived --to-offset 50 --execute")
        for process in reset, asked, dies:
            process.stdout.close()
        wait_for(lambda: committed("dies") == [2], "the rewind", SECONDS)
        assert committed("asked") == [100] and committed("reset") == [50]


def a_transaction_marker_does_not_prevent_the_rewind():
    """A commit passes the markers behind its last record."""
    fill("marked")
    for _ in range(3):
        penstock("produce -t marked -X transactional.id=marked", b"x" * 39999 + b"\n")
    wait_for(lambda: len(content("marked")) == 120000, "the last marker", SECONDS)
    with running("consume -G marked marked -o beginning -e") as process:
        assert process.wait(SECONDS) == 0 and committed("marked") == [6]
        process.stdout.close()
        wait_for(lambda: committed("marked") == [0], "the rewind", SECONDS)


def a_late_rewind_passes_no_record_of_another_member():
    for group, goes_on in ("passed", False), ("continued", True):
        fill(group, 3)
        line = "consume -G {0} {0} -o beginning {1} -X client.id=".format(group, QUICK)  # the first member by name gets the partition
        errors = pathlib.Path(TMP, group + ".errors")
        with running(line + "b 2> " + errors.name) as process:
            read_lines(process, 1)
            with running(line + "a -c 2") as other:
                wait_for(lambda group=group: committed(group) == [3], "the rebalance", SECONDS)
                penstock("produce -t " + group, numbers(3, 5))
                assert other.communicate(timeout=SECONDS)[0] == numbers(3, 5)
            if goes_on:
                penstock("produce -t " + group, numbers(5, 7))
                wait_for(lambda process=process: unread(process.stdout) == 8, "the next records", SECONDS)
            process.terminate()
            assert process.wait(SECONDS) == 0
            process.stdout.close()
            wait_for(lambda errors=errors, group=group: b"--to-offset 1 " in errors.read_bytes() or committed(group) == [1], "the report", SECONDS)
            wait_for(lambda group=group: committed(group) != [7], "the rewind", SECONDS)
            assert committed(group) == [5]


def a_pipeline_commits_only_what_its_reader_has_taken():
    """The end of a pipeline may be the end of its container, so no process could set the group back afterwards."""
    fill("piped", 100)
    script = 'set -o pipefail; exec 3<&0; %s "$0" consume piped -o beginning -G %s %s | { read -r; echo; read -r <&3; }'
    cases = ("", "piped", "-e"), ("timeout 600", "wrapped", "-e"), ("sh -c 'echo $$ > piped.pid; exec \"$0\" \"$@\"'", "terminated", "")
    with contextlib.ExitStack() as stack:
        shells = {case[1]: stack.enter_context(subprocess.Popen(["bash", "-c", script % case, PROGRAM], stdin=subprocess.PIPE, bufsize=0,
                                                                stdout=subprocess.PIPE, stderr=subprocess.PIPE, cwd=TMP)) for case in cases}
        for shell in shells.values():
            next_line(shell.stdout)
        os.kill(int(pathlib.Path(TMP, "piped.pid").read_text()), signal.SIGTERM)
        await_message(shells["terminated"], "waiting for the reader")
        penstock("consume piped --timeout 500ms")  # which only lets time pass
        for group, shell in shells.items():
            assert members(group) == [1]
            shell.communicate(b"\n", timeout=SECONDS)
            assert shell.returncode == 1 and committed(group) == [1]


def a_reader_that_dies_after_a_rebalance_loses_nothing():
    fill("returns", 100)
    fill("aside")
    with running("consume -G returns returns -o beginning " + QUICK) as process:
        read_lines(process, 2)
        wait_for(lambda: unread(process.stdout) == len(numbers(2, 100)), "the records", SECONDS)
        penstock("consume -G returns aside -e " + QUICK)
        assert 100 in committed("returns")
        process.stdout.close()
        assert process.wait(SECONDS) == 1
    assert content("returns", "-G returns") == numbers(2, 100)


def a_rewind_that_another_member_prevents_is_reported():
    fill("moves", 3)
    line = "consume -G moves moves -o beginning %s -X client.id=" % QUICK  # the first member by name gets the partition
    with running(line + "b") as process:
        read_lines(process, 1)
        with running(line + "a"):
            wait_for(lambda: committed("moves") == [3], "the rebalance", SECONDS)
            process.stdout.close()
            assert process.wait(SECONDS) == 1
            errors = process.stderr.read()
            assert b"reset-offsets moves -t moves:0 --to-offset 1 --execute" in errors


def a_share_group_keeps_unread_records_locked():
    fill("late", 3)
    penstock("configs set -G late share.auto.offset.reset=earliest")
    with running("consume late -e --share late") as process:
        wait_for(lambda: unread(process.stdout) > 0, "the record", SECONDS)
        process.terminate()
        assert process.wait(SECONDS) == 1 and penstock("consume late -e --share late") == numbers(3)


try:
    run(a_parent_may_read_after_the_exit, a_socket_may_be_read_after_the_exit, a_socket_may_be_closed_after_the_last_record,
        a_slow_reader_outlasts_the_poll_interval, a_second_member_repeats_nothing, a_signal_leaves_the_pipe_to_a_living_reader,
        a_kill_commits_only_what_was_taken, a_reader_that_dies_after_the_exit_loses_nothing,
        a_transaction_marker_does_not_prevent_the_rewind, a_late_rewind_passes_no_record_of_another_member,
        a_pipeline_commits_only_what_its_reader_has_taken,
        a_reader_that_dies_after_a_rebalance_loses_nothing, a_rewind_that_another_member_prevents_is_reported,
        a_share_group_keeps_unread_records_locked)
    broker.stop()
finally:
    broker.kill()

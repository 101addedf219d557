"""What a script can rely on: exit status 0, a message for skipped records, and the processes that a job leaves behind."""
import contextlib, fcntl, os, pathlib, shlex, signal, subprocess

from tests.harness.chroot import why_unavailable
from tests.harness.penstock import TMP, Broker, left_out, run, wait_for
from tests.harness.terminal import on_terminal
from tests.integration.cli.pipelines import (QUICK_BROKER, SECONDS, command, committed, content, fill, next_line, numbers, penstock, running)

broker = Broker("outcomes", QUICK_BROKER).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


def executing(script):
    return r" -D '\n' --exec " + shlex.quote(script)


@contextlib.contextmanager
def locked(name):
    """`flock NAME true` waits until the block ends."""
    with open(os.path.join(TMP, name), "w") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        yield


def share_group(name, topic):
    penstock("configs set -G %s share.auto.offset.reset=earliest" % name)
    return "consume --share %s %s" % (name, topic)


def stopped(line, number=signal.SIGTERM):
    """Sends a signal after the first line of output. Returns the status, the whole output and the messages."""
    with running(line) as process:
        first = next_line(process.stdout)
        process.send_signal(number)
        rest, said = process.communicate(timeout=SECONDS)
        return process.returncode, first + rest, said


def a_full_output_costs_a_share_group_no_attempt():
    fill("full", 2)
    line = share_group("full", "full") + " -c 2"
    for flags in "", " -j 2":
        penstock(line + flags + executing("cat") + " > /dev/full", status=1, says="No space left")
    assert penstock(line + executing("echo $PENSTOCK_RECORD_ATTEMPT")) == b"1\n1\n"


def a_signal_before_the_end_is_no_success():
    fill("long", 3000)
    wide = " -f '%s" + "." * 1000 + r"\n'"  # the output exceeds any pipe
    for flags, number in ("-o beginning -e", signal.SIGINT), ("-o 0:2999", signal.SIGTERM), ("-o beginning -e -c 3001", signal.SIGTERM):
        assert stopped("consume long " + flags + wide, number)[0] == -number
    for line in "consume -G long long -o beginning -X enable.auto.commit=false", share_group("long-shared", "long") + " --ack release":
        assert stopped(line + " -e" + wide)[0] == -signal.SIGTERM
    status, _, said = stopped("kafka-console-consumer --bootstrap-server $PENSTOCK_BROKER --topic long --from-beginning --timeout-ms 600000")
    assert status == 143 and said.startswith(b"Processed a total of")


def a_count_alone_is_only_an_upper_limit():
    fill("sample", 3)
    for line in ("consume sample -o beginning -c 4", share_group("sample", "sample") + " --ack release -c 99999",
                 "kafka-console-consumer --bootstrap-server $PENSTOCK_BROKER --topic sample --from-beginning --max-messages 4"):
        status, _, said = stopped(line)
        assert status == 0 and b"before its end" in said


def a_signal_ends_a_measurement_with_its_report():
    fill("measured")
    with running("perf produce -t measured -r 100 -J") as process:
        penstock("consume measured -o beginning -c 1")
        process.terminate()
        report, said = process.communicate(timeout=SECONDS)
        assert b"records_per_s" in report and b"before its end" in said and process.returncode == 0


def a_script_keeps_the_output_that_its_group_has_committed():
    fill("batch", 3)
    status, printed, said = stopped("consume -q -G batch batch -o beginning -c 4")
    assert status == 0 and committed("batch") == [printed.count(b"\n")] and b"before its end" in said
    for line in "consume -G batch-jobs batch -o beginning" + executing("cat"), share_group("batch-shared", "batch"):
        status, _, said = stopped(line + " -c 4")
        assert status == 0 and b"before its end" in said


def a_signal_spoils_neither_an_endless_command_nor_finished_work():
    fill("short", 1)
    for line in ("consume short -o beginning", "consume -G short short -o beginning --commit-unread",
                 share_group("short-endless", "short") + " --ack accept"):
        assert stopped(line)[0] == 0
    for line in "consume -G short-jobs short -o beginning", share_group("short-shared", "short"):
        assert penstock(line + " -c 1" + executing("kill $PPID; cat")) == b"0\n"
    penstock("produce -t short", b"x" * 500000)
    assert stopped("consume short -o 1 -c 1 -f 'first\n%s'")[:2] == (0, b"first\n" + b"x" * 500000)


def a_job_may_end_its_worker_early():
    fill("early", 3)
    for line in "consume -G early early -o beginning", share_group("early-shared", "early"):
        assert [penstock(line + end + executing("(kill $PPID); cat"), says="before its end") for end in (" -e", " -c 9")] == [b"0\n", b"1\n"]


@contextlib.contextmanager
def as_process_1(line):
    """Yields unshare's process, which exits with the command's status, and a function that sends SIGTERM to the command."""
    names_itself = ["sh", "-c", 'read -r pid rest < /proc/self/stat; echo $pid; exec "$@"', "sh"]
    with subprocess.Popen(["unshare", "--pid", "--fork", "--kill-child", *names_itself, *command(line)], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, bufsize=0, cwd=TMP) as process:
        def terminate():
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGTERM)

        try:
            pid = int(next_line(process.stdout))
            yield process, terminate
        finally:
            process.kill()


def process_1_reports_its_signal():
    if reason := why_unavailable():
        return left_out(reason)
    fill("first")
    with as_process_1("produce -t first") as (process, terminate):
        process.stdin.write(b"one\n")
        wait_for(lambda: content("first"), "the record", SECONDS)
        terminate()
        assert process.wait(SECONDS) == 143
    with locked("first"), as_process_1("consume -G first first -o beginning" + executing("cat; flock first true")) as (process, terminate):
        next_line(process.stdout)
        wait_for(lambda: process.poll() is not None or terminate(), "the end after a second signal", SECONDS)
        assert process.returncode == 143


def a_group_skips_nothing_unless_it_is_told_to():
    fill("logs-old", 9)
    line = "consume -q -G logs '^logs-.*' -e --commit-unread"
    assert penstock(line + " -c 1") == b"0\n"
    penstock("records delete logs-old -p 0 -o 7 -q")
    assert penstock(line, says="offsets 1 to 6 were skipped") == b"7\n8\n"
    fill("logs-new", 3)
    assert penstock(line) == b"0\n1\n2\n"
    assert penstock("consume -G logs-fresh '^logs-.*' -o end -e --commit-unread") == b""


def quiet_hides_no_reset():
    fill("trimmed", 9)
    resets = {"end": "trimmed", "beginning": "offsets 1 to 4 were skipped"}
    for start in resets:
        penstock("consume -G trimmed-%s trimmed -o beginning -c 1" % start)
    penstock("records delete trimmed -p 0 -o 5 -q")
    for start, says in resets.items():
        penstock("consume -q -G trimmed-{0} trimmed -o {0} -e --commit-unread".format(start), says=says)


def quiet_hides_no_open_transaction_from_an_export():
    fill("open")
    with running("produce -t open -X transactional.id=open") as process:
        process.stdin.write(b"one\n")
        wait_for(lambda: content("open", "--uncommitted"), "the record", SECONDS)
        penstock("consume -q open -o beginning -e", says="is still open")
        penstock("consume -q -G open open -o beginning -e --commit-unread")


def a_group_that_commits_nothing_says_so():
    fill("manual", 2)
    pathlib.Path(TMP, "manual.properties").write_text("enable.auto.commit=false\ngroup.id=manual\nauto.offset.reset=earliest\n")
    line = "consume -q manual -e -F manual.properties "
    for flags in "-G manual", "-o stored", "-X group.id=manual -o beginning":
        assert penstock(line + flags, says="enable.auto.commit=false") == numbers(2)
    assert penstock(line + "-o beginning") == numbers(2)


def a_background_process_outlives_its_job_and_its_worker():
    fill("late", 1)
    script = "(flock job true; echo out; echo error >&2; flock worker true; seq 50000 && seq 50000 >&2 && touch survived) & cat"
    with locked("worker"), contextlib.ExitStack() as job:
        job.enter_context(locked("job"))
        with running(share_group("late", "late") + executing('if [ $PENSTOCK_RECORD_OFFSET = 0 ]; then %s; else cat; fi' % script)) as process:
            penstock("produce -t late", b"next\n")
            assert [next_line(process.stdout), next_line(process.stdout)] == [b"0\n", b"next\n"]
            job.close()
            assert next_line(process.stdout) == b"out\n" and next_line(process.stderr) == b"error\n"
            process.kill()
            assert process.communicate(timeout=SECONDS) == (b"", b""), "the worker's pipes end with the worker"
    wait_for(pathlib.Path(TMP, "survived").exists, "the background process", SECONDS)


def a_file_gets_the_output_that_comes_after_the_worker():
    penstock("queues create logged")
    penstock("queues send logged job")
    with locked("logged"):
        penstock("queues receive logged -c 1 > logged.out" + executing("(flock logged true; echo late) & cat"))
    wait_for(lambda: pathlib.Path(TMP, "logged.out").read_text() == "job\nlate\n", "the late line", SECONDS)


def find_escapes_only_for_a_terminal():
    penstock("topics create escapes -c penstock.index=key")
    penstock("produce -t escapes -k key", b"\x1b[2J\n")
    assert on_terminal(broker.port, "find", "escapes", "key", "-q") == "0\t0\t\\x1b[2J\n"
    assert on_terminal(broker.port, "find", "escapes", "key", "-q", columns=0) == "0\t0\t\x1b[2J\n"
    assert penstock("find escapes key -q") == b"0\t0\t\x1b[2J\n"


def the_advice_for_a_uuid_that_resembles_a_schema_works():
    fill("uuids")
    penstock(r"produce -t uuids -f '%k{hex} %s\n'", b"00001234567848009000abcdefabcdef one\n")
    line = share_group("uuids", "uuids") + " -c 1 -K ' ' -s auto" + executing("cat")
    penstock(line, status=1, says="as in -s key=uuid")
    assert b"00001234-5678" in penstock(line + " -s key=uuid")


def the_advice_quotes_a_group():
    for group, shown in ("plain", "plain"), ("night shift", "'night shift'"), ("g" * 600, "GROUP"):
        penstock("consume --share '%s' any -o beginning" % group, status=2, says="reset-offsets %s --share" % shown)


run(a_full_output_costs_a_share_group_no_attempt, a_signal_before_the_end_is_no_success,
    a_signal_spoils_neither_an_endless_command_nor_finished_work, process_1_reports_its_signal, a_group_skips_nothing_unless_it_is_told_to,
    quiet_hides_no_reset, quiet_hides_no_open_transaction_from_an_export, a_group_that_commits_nothing_says_so,
    a_background_process_outlives_its_job_and_its_worker, a_file_gets_the_output_that_comes_after_the_worker, find_escapes_only_for_a_terminal,
    the_advice_quotes_a_group, a_job_may_end_its_worker_early, a_script_keeps_the_output_that_its_group_has_committed,
    the_advice_for_a_uuid_that_resembles_a_schema_works, a_signal_ends_a_measurement_with_its_report, a_count_alone_is_only_an_upper_limit)
broker.stop()

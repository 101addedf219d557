"""--exec on `consume -G`, `consume --share` and `queues receive`: only exit status 0 finishes a record."""
import base64, contextlib, ctypes, fcntl, json, os, pathlib, pty, shlex, signal, subprocess

from tests.harness.batches import batch
from tests.harness.mock_registry import PATIENT, MockRegistry, avro_text, framed
from tests.harness.penstock import TMP, Broker, reserve_port, run, wait_for, write_executable
from tests.integration.cli.pipelines import (ASSIGNORS, QUICK, QUICK_BROKER, SECONDS, await_message, command, committed, content, fill, members,
                                             next_line, numbers, penstock, running, unread)

PRINT = 'echo "$(cat)"'
PR_SET_CHILD_SUBREAPER = 36
holder = reserve_port()
broker = Broker("exec", [*QUICK_BROKER, "penstock.http.listener="]).start(holder.getsockname()[1])
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


def executing(script, form="-D ''"):
    return " %s --exec %s" % (form, shlex.quote(script))


@contextlib.contextmanager
def gate(name):
    """Yields a shell command that waits until the block ends."""
    with open(os.path.join(TMP, name + ".gate"), "w") as f:
        fcntl.flock(f, fcntl.LOCK_EX)
        yield "flock -s %s.gate true" % name


def queue(name, count, rules=""):
    penstock("queues create %s %s" % (name, rules))
    penstock("queues send " + name, numbers(count))


def workers(name, count):
    """Returns the command lines of all three kinds of worker, each of which has `count` records to do."""
    fill(name, count)
    penstock("configs set -G %s-shared share.auto.offset.reset=earliest" % name)
    queue(name + "-queue", count, "--backoff 1ms")
    return ["consume -G {0} {0} -o beginning".format(name), "consume --share {0}-shared {0}".format(name), "queues receive %s-queue" % name]


def dead_letters(name, count):
    """Returns the reason for each body."""
    lines = wait_for(lambda: (found := content(name + ".dead", "-J").splitlines()) and len(found) == count and found, "dead letters", SECONDS)
    return {letter["payload"]: letter["headers"][letter["headers"].index("__dlq.errors.reason") + 1] for letter in map(json.loads, lines)}


def each_record_runs_once():
    for line in workers("once", 5):
        assert penstock(line + " -c 2 -j 4" + executing(PRINT)) in (b"0\n1\n", b"1\n0\n")
        assert penstock(line + " -e" + executing(PRINT)) == numbers(2, 5)
        assert penstock(line + " -e" + executing(PRINT)) == b""


def the_file_of_an_application_does_not_prevent_commits():
    fill("configured", 3)
    pathlib.Path(TMP, "app.properties").write_text("enable.auto.commit=false\n")
    assert penstock("consume -G configured configured -o beginning -e -F app.properties" + executing(PRINT)) == numbers(3)
    assert committed("configured") == [3]


def a_failure_stops_a_group_at_its_record():
    fill("fails", 5)
    line = "consume -G fails fails -o beginning -e"
    for ending, says in ("exit 3", "fails 0 offset 2: the command has failed: exit status 3"), ("kill -9 $$", "killed by signal 9"):
        penstock(line + executing('test "$(cat)" != 2 || ' + ending), status=1, says=says)
        assert committed("fails") == [2]
    penstock(line + " -j 3" + executing('test "$(cat)" != 2'), status=1, says="offset 2")
    assert committed("fails") == [2] and penstock(line + executing(PRINT)) == numbers(2, 5)


def the_record_is_on_standard_input_and_in_the_environment():
    def encode(data):
        return base64.b64encode(data).decode()

    def observe(name):
        lines = pathlib.Path(TMP, name + ".env").read_bytes().split(b"\0")
        return dict(line.decode().removeprefix("PENSTOCK_RECORD_").split("=", 1) for line in lines if line.startswith(b"PENSTOCK_RECORD_"))

    value, key = bytes(range(256)) * 3000, "'; touch injected; $(touch injected)\n"
    headers = [b"trace-id", b"old", b"Trace.Id", b"new", b"a=b\0 \xff", b"odd", b"", b"nameless", b"zero", b"a\0b", b"null", None]
    records = [{"payload_base64": encode(value), "key": key, "ts": 1714568400000,
                "headers_base64": [part if part is None else encode(part) for part in headers]},
               {"payload": None, "key_base64": encode(b"a\0b")},
               {"payload": "", "key": "k" * 200000, "headers": ["big", "v" * 200000, "small", "s"]}]
    penstock("topics create odd -c retention.ms=-1")
    penstock("produce -J -t odd", "".join(json.dumps(record) + "\n" for record in records).encode())
    penstock("configs set -G odd-shared share.auto.offset.reset=earliest")
    script = 'cat > $PENSTOCK_RECORD_OFFSET.in; env -0 > $PENSTOCK_RECORD_OFFSET.env; '
    script += 'ls /proc/self/fd/ | wc -l; { yes; echo $? > piped; } | true; cat piped'  # no descriptor leaks, and SIGPIPE works
    os.environ["PENSTOCK_RECORD_HEADER_INHERITED"] = "of another record"
    for line, more in ("consume -G odd odd -o beginning", {}), ("consume --share odd-shared odd", {"ATTEMPT": "1"}):
        assert penstock(line + " -e" + executing(script), says="odd 0 offset 2: the key or a header is too large") == b"4\n141\n" * 3
        assert pathlib.Path(TMP, "0.in").read_bytes() == value and not os.path.exists(os.path.join(TMP, "injected"))
        listed = ",".join(encode(name) + ("" if it is None else ":" + encode(it)) for name, it in zip(headers[::2], headers[1::2]))
        assert observe("0") == {"TOPIC": "odd", "PARTITION": "0", "OFFSET": "0", "TIMESTAMP": "1714568400000", "KEY": key,
                                "KEY_BASE64": encode(key.encode()), "HEADER_TRACE_ID": "new", "HEADER_A_B___": "odd", "HEADER_": "nameless",
                                "HEADERS_BASE64": listed, **more}
        common = {"TOPIC", "PARTITION", "OFFSET", "TIMESTAMP", *more}
        assert set(observe("1")) - common == {"KEY_BASE64", "TOMBSTONE"} and observe("1")["KEY_BASE64"] == encode(b"a\0b")
        assert set(observe("2")) - common == {"HEADER_SMALL", "INCOMPLETE"}
    assert penstock("consume -G odd-format odd -o beginning -c 2 -f '%o:%S '" + executing("cat")) == b"0:768000 1:-1 "


def a_command_need_not_read_its_input():
    for line, topic in zip(workers("ignored", 0), ("ignored", None, "ignored-queue")):
        if topic:
            assert broker.client().produce(topic, batch([b"x" * 900000]))[0] == 0
        assert penstock(line + " -c 1" + executing("echo done")) == b"done\n"
        assert penstock(line + " -e" + executing("echo again")) == b""


def a_slow_command_holds_up_no_other():
    for line in workers("overtaken", 8):
        with contextlib.ExitStack() as closed:
            script = 'n=$(cat); if [ $n = 0 ]; then %s; fi; echo $n' % closed.enter_context(gate("overtaken"))
            with running(line + " -e -j 2" + executing(script)) as process:
                assert b"".join(next_line(process.stdout) for _ in range(7)) == numbers(1, 8)
                assert "-G" not in line or not any(committed("overtaken"))
                closed.close()
                assert process.communicate(timeout=SECONDS) == (b"0\n", b"") and process.returncode == 0
    assert committed("overtaken") == [8]


def records_of_one_key_run_at_the_same_time():
    lines = workers("keyed", 0)
    for keys, jobs, warnings in ("aaa", 3, 1), ("abc", 3, 0), ("aaa", 1, 0):
        for topic in "keyed", "keyed-queue":
            penstock("produce -q -K : -p 0 -t " + topic, "".join(key + ":job\n" for key in keys).encode())
        for line in lines:
            with contextlib.ExitStack() as closed:
                with running(line + " -e -j %d" % jobs + executing("%s; %s" % (PRINT, closed.enter_context(gate("keyed"))))) as process:
                    assert [next_line(process.stdout) for _ in range(jobs)] == [b"job\n"] * jobs
                    closed.close()
                    output, errors = process.communicate(timeout=SECONDS)
                    assert output == b"job\n" * (3 - jobs) and errors.count(b"same key") == warnings and process.returncode == 0


def a_signal_lets_the_running_commands_finish():
    for line in workers("signalled", 5):
        with contextlib.ExitStack() as closed:
            with running(line + " -j 2" + executing("%s; %s; echo done" % (PRINT, closed.enter_context(gate("signalled"))))) as process:
                assert {next_line(process.stdout), next_line(process.stdout)} == {b"0\n", b"1\n"}
                process.terminate()
                closed.close()
                assert process.communicate(timeout=SECONDS) == (b"done\ndone\n", b"") and process.returncode == 0
        assert penstock(line + " -e" + executing(PRINT)) == numbers(2, 5)


def a_killed_worker_ends_its_command_and_loses_nothing():
    for line in workers("killed", 2):
        line += " -X group.instance.id=same" * ("-G" in line)  # which need not wait for the dead member's session
        with gate("killed") as wait:
            script = 'trap "touch ended; exit" TERM; %s >&- 2>&- & %s; wait' % (wait, PRINT)
            with running(line + executing(script)) as process:
                assert next_line(process.stdout) == b"0\n"
                process.kill()
                wait_for(pathlib.Path(TMP, "ended").exists, "the end of the command", SECONDS)
        os.remove(os.path.join(TMP, "ended"))
        assert sorted(penstock(line + " -e" + executing(PRINT)).split()) == [b"0", b"1"]


def a_rebalance_waits_for_the_running_commands():
    fill("moving", 4, 2)
    for group, flags in ASSIGNORS.items():
        line = "consume -G %s moving -o beginning %s" % (group, flags)
        show = "echo $PENSTOCK_RECORD_PARTITION-$PENSTOCK_RECORD_OFFSET"
        with contextlib.ExitStack() as closed, contextlib.ExitStack() as processes:
            first = processes.enter_context(running(line + " -v -j 8" + executing("%s; %s" % (show, closed.enter_context(gate(group))))))
            assert len({next_line(first.stdout) for _ in range(8)}) == 8
            second = processes.enter_context(running(line + executing(show)))
            await_message(first, "revoked")
            closed.close()
            wait_for(lambda group=group: members(group) == [1, 1] and committed(group) == [4, 4], "the rebalance", SECONDS)
            for process in first, second:
                process.terminate()
                assert process.communicate(timeout=SECONDS)[0] == b"" and process.returncode == 0, group


def a_long_command_keeps_its_partition():
    fill("long", 2)
    with contextlib.ExitStack() as closed:
        script = "%s; %s" % (closed.enter_context(gate("long")), PRINT)
        with running("consume -G long long -o beginning -e -X max.poll.interval.ms=5000 " + QUICK + executing(script)) as process:
            await_message(process, "still waiting")
            penstock("consume long --timeout 500ms")  # which only lets time pass
            assert members("long") == [1]
            closed.close()
            assert process.communicate(timeout=SECONDS)[0] == numbers(2) and process.returncode == 0


def a_lock_is_extended_even_while_the_output_is_full():
    queue("locked", 1, "--lock 6s --backoff 1ms")
    with running("queues receive locked -c 1" + executing("seq 40000")) as process:
        wait_for(lambda: unread(process.stdout) > 0, "the output", SECONDS)
        assert penstock("queues receive locked --timeout 8s --ack accept") == b""
        assert process.communicate(timeout=SECONDS) == (numbers(1, 40001), b"") and process.returncode == 0
    assert penstock("queues receive locked -e --ack accept") == b""


def errors_after_an_expired_lock(name, status):
    queue(name, 1, "--lock 1s --backoff 1ms")
    with contextlib.ExitStack() as closed:
        script = "%s; %s; exit %d" % (PRINT, closed.enter_context(gate(name)), status)
        with running("queues receive %s -c 1" % name + executing(script)) as process:
            next_line(process.stdout)
            process.send_signal(signal.SIGSTOP)
            with gate(name + "-successor") as wait, running("queues receive " + name + executing("%s; %s" % (PRINT, wait))) as successor:
                assert next_line(successor.stdout) == b"0\n"
                process.send_signal(signal.SIGCONT)
                closed.close()
                assert process.wait(SECONDS) == 1
                return process.stderr.read()


def an_expired_lock_is_reported():
    assert b"may run again" in errors_after_an_expired_lock("frozen", 0)
    assert b"an acknowledgement failed" in errors_after_an_expired_lock("frozen-and-failed", 3)


def the_last_output_is_the_reason_of_a_dead_letter():
    queue("doomed", 7, "--max-attempts 2 --backoff 1ms")
    script = r'''case $(cat) in
        0) echo "attempt $PENSTOCK_RECORD_ATTEMPT" >&2; echo chatter; exit 3;;
        1) echo no such user; exit 1;;
        2) kill -9 $$;;
        3) yes é | head -n 5000 | tr -d '\n' >&2; printf 'end' >&2; exit 1;;
        4) printf 'a\0\377b' >&2; exit 1;;
        5) test $PENSTOCK_RECORD_ATTEMPT = 2;;
    esac'''
    output = penstock("queues receive doomed -e -j 3" + executing(script), status=1, says="attempt 1")
    assert sorted(output.splitlines()) == [b"chatter"] * 2 + [b"no such user"] * 2
    assert dead_letters("doomed", 5) == {"0": "exit status 3: attempt 2", "1": "exit status 1: no such user", "2": "killed by signal 9",
                                         "3": "exit status 1: " + "é" * 448 + "end", "4": "exit status 1: a??b"}


def a_process_that_a_command_leaves_behind_holds_up_nothing():
    queue("forking", 2)
    with gate("forking") as wait:
        assert penstock("queues receive forking -e" + executing("%s & %s" % (wait, PRINT))) == numbers(2)


def a_worker_that_cannot_work_stops():
    queue("unworkable", 3, "--max-attempts 2 --backoff 1ms")
    pathlib.Path(TMP, "plain").touch()
    for script in "./missing", './missing "$(cat)"', "./plain", "/", " A=1 no-such-program|cat", "PATH=/nowhere cat":
        penstock("queues receive unworkable" + executing(script), status=1, says="is missing or not executable")
    penstock("queues receive unworkable -e" + executing("if true"), status=1, says="cannot parse")
    penstock("queues receive unworkable > /dev/full" + executing(PRINT), status=1, says="No space left")
    attempts = penstock("queues receive unworkable -e" + executing('echo "$(cat):$PENSTOCK_RECORD_ATTEMPT"'))
    assert sorted(attempts.split()) == [b"0:2", b"1:1", b"2:1"], "only the command that has run has used an attempt"


def a_full_output_does_not_repeat_a_job_without_limit():
    queue("unlogged", 1, "--max-attempts 2 --backoff 1ms")
    line = "queues receive unlogged -e > /dev/full" + executing("cat >> unlogged.runs; echo sent")
    for _ in range(2):
        penstock(line, status=1, says="No space left")
    penstock(line)
    assert pathlib.Path(TMP, "unlogged.runs").read_text() == "00"
    assert dead_letters("unlogged", 1) == {"0": "its output could not be written: sent"}


def a_worker_reaps_the_processes_that_it_inherits():
    """A subreaper inherits orphans, as process 1 of a container does. They end while the worker is busy, and while it is idle."""
    def await_reaping(pid):
        wait_for(lambda: not os.path.exists("/proc/%d" % pid), "the end of the zombie", SECONDS)

    prctl = ctypes.CDLL(None).prctl
    for line in workers("reaper", 2):
        with contextlib.ExitStack() as early, contextlib.ExitStack() as late, contextlib.ExitStack() as busy:
            waits = early.enter_context(gate("early")), late.enter_context(gate("late")), busy.enter_context(gate("busy"))
            script = 'if [ "$(cat)" = 0 ]; then %s & echo $!; %s & echo $!; else echo $PPID; %s; fi' % waits
            with subprocess.Popen(command(line + executing(script)), stdout=subprocess.PIPE, bufsize=0, cwd=TMP,
                                  preexec_fn=lambda: prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)) as process:
                try:
                    first, second, supervisor = (int(next_line(process.stdout)) for _ in range(3))
                    for opened, pid in (early, first), (busy, supervisor), (late, second):
                        opened.close()
                        await_reaping(pid)
                    process.terminate()
                    assert process.wait(SECONDS) == 0
                finally:
                    process.kill()
        assert penstock(line + " -e" + executing(PRINT)) == b""


def without_a_registry_only_a_queue_goes_on():
    registry = MockRegistry()
    record = framed(registry.add('"string"')["id"], avro_text("good"))
    *lines, queued = workers("forgotten", 1)
    for topic in "forgotten", "forgotten-queue":
        assert broker.client().produce(topic, batch([record]))[0] == 0
    for line in lines:
        line += " -e" + executing('echo "$(cat):${PENSTOCK_RECORD_ATTEMPT-1}"')
        assert penstock(line + " -s auto", status=1, says="choose the format, as in -s value=uuid; stopping") == b"0:1\n"
        assert penstock(line + " -s value=protobuf", status=1, says="add --registry URL; stopping") == b""
        assert penstock(line + " -X %s --registry %s" % (PATIENT, registry.url)) == b'"good":1\n'
    penstock("queues send forgotten-queue later")
    assert penstock(queued + " -e -s auto" + executing(PRINT), status=1, says="add --registry URL") == b"0\nlater\n"
    assert "add --registry URL" in dead_letters("forgotten-queue", 1).popitem()[1]
    assert record in penstock("consume --commit-unread -G printing forgotten -o beginning -e -s auto", status=1, says="printed as it is")
    registry.stop()


def the_form_of_the_input_must_be_chosen():
    for line in workers("formless", 1):
        for form in "", "-q", "-K :", "-s value=B", "--dry-run":
            assert penstock(line + " -e" + executing(PRINT, form), status=2, says=r"-D '\n' for a line, or -D '' for the exact bytes") == b""
        for form in "-f %s", r"-f '%k\n%s'", r"-f %s -D '\n'":
            assert penstock(line + " -e" + executing(PRINT, form), status=2, says=r"end the format with \n") == b""
        assert penstock(line + " -e" + executing('echo "$(cat):${PENSTOCK_RECORD_ATTEMPT-1}"')) == b"0:1\n"


def an_empty_value_does_not_swallow_the_command():
    for line in workers("swallowed", 4):
        for words in "-D'' --exec cat", "-D'' --exec=cat", "-K'' --exec cat", "-f'' --exec cat", "-D'' --dry-run":
            assert penstock(line + " -e " + words, status=2, says="'' with a space") == b""
        assert penstock(line + " -c 1 -D'' -e", says="warning: -D takes -e") == b"0-e"
        for words, output in ("-D --", b"1--"), ("-D -end-", b"2-end-"), ("--delimiter=--exec", b"3--exec"):
            assert penstock(line + " -c 1 " + words) == output


def the_check_accepts_what_the_shell_can_run():
    write_executable(os.path.join(TMP, "tool-0"), "#!/bin/sh\necho ran\n")
    scripts = ("./tool-$PENSTOCK_RECORD_PARTITION", "PATH=. tool-0", "HOME=.\n~/tool-0", "f () { ./tool-0; }; f", "2>&1 ./tool-0", "cd .&& ./tool-0",
               "if true; then ./tool-0; fi", "A='b c' ./tool-0", "A=b; ./tool-0", "# note\n./tool-0", "./tool-?")
    queue("checked", len(scripts) + 1, "-p 1")
    assert penstock("queues receive checked -c 1" + executing("missing 2> /dev/null || ./tool-0"), says="warning") == b"ran\n"
    for script in scripts:
        assert penstock("queues receive checked -c 1" + executing(script)) == b"ran\n", script


def a_record_that_stops_its_worker_does_not_block_the_queue():
    broker.cli("queues", "create", "stopper", "-p", "1", "--max-attempts", "1")
    penstock("queues send stopper 0 1 2 3")
    write_executable(os.path.join(TMP, "choose"), "#!/bin/sh\ncase $PENSTOCK_RECORD_OFFSET in 0|2) ./missing;; *) cat;; esac\n")
    line = "queues receive stopper -e" + executing("./choose")
    assert penstock(line, status=1, says="stopping") == b""
    assert penstock(line, status=1, says="offset 2") == b"13" and sorted(dead_letters("stopper", 2)) == ["0", "2"]


def a_job_that_was_not_handed_over_keeps_its_attempts():
    def attempts():
        return sorted(penstock("queues receive unseen -e" + executing('echo "$(head -c 1):$PENSTOCK_RECORD_ATTEMPT"')).split())

    queue("unseen", 6, "-p 1 --backoff 1ms")
    penstock("queues receive unseen > /dev/full", status=1, says="No space left")
    reader, output = os.pipe()
    os.close(reader)
    assert subprocess.run(command("queues receive unseen --ack accept"), stdout=output, timeout=SECONDS).returncode == 1
    os.close(output)
    assert attempts() == [b"%d:1" % number for number in range(6)]
    penstock("queues send unseen keyed -k " + "k" * 17000)  # with this key, the environment exceeds a quarter of the stack
    done = subprocess.run(["prlimit", "--stack=524288", *command("queues receive unseen" + executing("cat"))], timeout=SECONDS,
                          env={**os.environ, "FILLER": "x" * 100000}, capture_output=True)
    assert b"cannot be started" in done.stderr and attempts() == [b"k:1"]


def any_process_of_a_command_can_stop_the_worker():
    scripts = 'sh -c "kill $PPID"', "true | kill $PPID", "(kill $PPID; cat > /dev/null)"
    for number, script in enumerate(scripts):
        queue("stopped-%d" % number, 1)
        assert penstock("queues receive stopped-%d" % number + executing(script + "; echo done")) == b"done\n"


def an_idle_connection_is_probed_within_a_minute():
    def seconds_until_probes():
        """In /proc/net/tcp, timer 2 is that of keepalive."""
        rows = [line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines()]
        return [int(row[5][3:], 16) / os.sysconf("SC_CLK_TCK") for row in rows if row[2].endswith(":%04X" % broker.port) and row[5][:3] == "02:"]

    fill("idle")
    with running("consume idle"):
        assert max(wait_for(seconds_until_probes, "a connection", SECONDS)) <= 60


def is_locked(name):
    return subprocess.run(["flock", "-n", name, "true"], cwd=TMP).returncode != 0


def a_whole_process_tree_ends():
    """The process has lost its parent and left the process group. In the second case it also ignores SIGTERM."""
    queue("tree", 1, "--backoff 1ms")
    with gate("tree") as wait:
        orphan = "(flock 9; setsid %s &) 9> tree.alive; echo began; " % wait
        penstock("queues receive tree -c 1" + executing(orphan + "exit 3"), status=1, says="exit status 3")
        assert not is_locked("tree.alive")
        with running("queues receive tree" + executing("trap '' TERM; " + orphan + wait)) as process:
            assert next_line(process.stdout) == b"began\n" and is_locked("tree.alive")
            process.kill()
            wait_for(lambda: not is_locked("tree.alive"), "the end of the orphan", SECONDS)
        line = "queues receive tree" + executing("timeout 1h sh -c '(echo began; exec %s)'; exit 1" % wait)
        with subprocess.Popen(command(line), stdout=subprocess.PIPE, cwd=TMP, start_new_session=True) as process:
            try:
                assert next_line(process.stdout) == b"began\n"
                os.killpg(process.pid, signal.SIGINT)  # as Ctrl-C does
                assert process.wait(SECONDS) == 0
            finally:
                process.kill()
    assert penstock("queues receive tree" + executing("kill $PPID; " + PRINT)) == b"0\n"


def the_command_gets_the_chosen_form():
    loop = 'while read -r job; do echo "$job"; done'
    for line in workers("looped", 2):
        assert penstock(line + " -e" + executing(loop, r"-D '\n'")) == numbers(2)
    queue("habits", 6)
    line = "queues receive habits -c 1"
    assert penstock(line + executing("wc -c | " + loop)) == b"1\n"
    assert penstock(line + executing("cat", "-K = -D .")) == b"=1."
    assert penstock(line + executing("cat; " + loop, "-f '%o:%s' -D ''")) == b"2:2"
    assert penstock(line + executing(loop, r"-f '%s\n'")) == b"3\n"
    assert json.loads(penstock(line + executing(loop, "-J")))["payload"] == "4"
    assert penstock(line + " -s value=B") == b"53\n"


def only_the_user_adds_a_newline_to_a_binary_value():
    script, value = "cat; while read -r line; do :; done", b"\1\2\0\xff"
    broker.cli("queues", "create", "binary", "-p", "1", "--max-attempts", "1")
    assert broker.client().produce("binary", batch([value] * 3))[0] == 0
    line = "queues receive binary -c 1"
    assert penstock(line + executing(script)) == penstock(line + executing(script, "-f %s -D ''")) == value
    assert penstock(line + executing(script, r"-D '\n'")) == value + b"\n"


def a_read_loop_finishes_no_job_unhandled():
    loop, texts = 'while read -r job; do printf "%s\\n" "$job"; done', [b"caf\xe9", b"\x1b[31mred\x1b[m\x0f", b"a\x1fb", b"a\x01b"]
    for number, form in enumerate((r"-D '\n'", r"-f '%s\n'")):
        name = "unhandled-%d" % number
        broker.cli("queues", "create", name, "-p", "1", "--max-attempts", "1")
        assert broker.client().produce(name, batch(texts))[0] == 0
        assert penstock("queues receive -e " + name + executing(loop, form)).splitlines() == texts


def a_command_without_quotes_is_refused():
    fill("unquoted", 1)
    fill("second")
    for flag in "-G", "--share":
        penstock("consume %s unquoted unquoted -e --exec bash handler.sh" % flag, status=2, says="--exec 'bash handler.sh'")
    fill("handler.sh")
    pathlib.Path(TMP, "handler.sh").touch()
    penstock("consume -G unquoted unquoted -e --exec bash handler.sh", status=2, says="quotes")
    penstock("consume -G unquoted unquoted -e --exec node worker", status=2, says="quotes")
    penstock("consume -G unquoted -e --exec /usr/bin/python3 handler.py unquoted", status=2, says="quotes")
    assert penstock("consume -G unquoted -o beginning -e -D '' --exec cat unquoted second") == b"0"
    assert penstock("consume -G future -o beginning -c 1 -D '' --exec cat unquoted future", says="does not exist") == b"0"


def topics_may_follow_the_command():
    fill("present", 1)
    write_executable(os.path.join(TMP, "show"), "#!/bin/sh\ncat\n")
    for name in "present", "logged":
        pathlib.Path(TMP, name).touch()
    for number, words in enumerate(("--exec ./show later present", "present --exec cat afterwards", "--exec ./show present sometime",
                                    "--exec 'tee logged' logged present")):
        assert penstock("consume -G following-%d -o beginning -c 1 -D '' %s 2> following.log" % (number, words)) == b"0"
    fill("scripts")
    penstock("produce -t scripts", b"echo ran\n")
    assert penstock("consume -G scripts -o beginning -c 1 -D '' more-scripts scripts --exec sh 2> following.log") == b"ran\n"


def an_undecoded_record_is_not_finished():
    registry, away = MockRegistry(), MockRegistry()
    away.stop()
    good = framed(registry.add('"string"')["id"], avro_text("good"))
    queue("coded", 0, "--max-attempts 2 --backoff 1ms")
    assert broker.client().produce("coded", batch([good, good[:-1], good]))[0] == 0
    for line, handled in ("consume -G decoding coded -o beginning", 1), ("queues receive coded", 2):
        line += " -e -s value=avro -X %s --registry " % PATIENT
        for reader in (executing(PRINT), " -c 3") * 2:
            assert penstock(line + registry.url + "/wrong" + reader, status=1, says="check the registry's URL") == b""
            assert penstock(line + away.url + reader, status=1, says="cannot be reached") == b""
        assert penstock(line + registry.url + executing(PRINT), status=1, says="1: the record cannot be decoded: its value") == b'"good"\n' * handled
    assert committed("decoding") == [1] and "does not match" in dead_letters("coded", 1).popitem()[1]
    registry.stop()


def only_the_parts_of_the_input_are_decoded():
    registry = MockRegistry()
    good = framed(registry.add('"string"')["id"], avro_text("good"))
    broker.cli("queues", "create", "parts", "-p", "1", "--max-attempts", "1")
    unknown = [framed(number, avro_text("bad")) for number in range(100, 140)]  # more than a search looks up in a minute
    assert broker.client().produce("parts", batch([good] * 5 + unknown + [good]))[0] == 0
    line = "queues receive parts -s avro -X %s --registry %s" % (PATIENT, registry.url)
    assert penstock(line + " -c 1" + executing("cat")) == b'"good"'
    assert penstock(line + " -c 1" + executing("cat", "-f '%k{hex}%s' -D ''")) == b'6b"good"'
    for form in "-K : -D .", "-f %k -D ''", "-J":
        assert penstock(line + " -c 1" + executing("cat", form), status=1, says="cannot be decoded: its key") == b""
    assert penstock(line + " -e" + executing("cat"), status=1, says="does not have it") == b'"good"'
    registry.stop()


def a_schema_that_cannot_be_parsed_blocks_nothing():
    registry = MockRegistry()
    queue("unparsed", 0, "--max-attempts 2 --backoff 1ms")
    records = [framed(registry.add(schema)["id"], avro_text("good")) for schema in ('"no such type"', '"string"')]
    assert broker.client().produce("unparsed", batch(records))[0] == 0
    for line in "consume -G parsing unparsed -o beginning --commit-unread", "queues receive unparsed" + executing(PRINT):
        line += " -e -s value=avro -X %s --registry %s" % (PATIENT, registry.url)
        assert penstock(line, status=1, says="cannot be parsed").endswith(b'"good"\n')
    registry.stop()


def a_slow_record_limits_the_lead():
    fill("lead", 40)
    with contextlib.ExitStack() as closed:
        script = 'n=$(cat); if [ $n = 0 ]; then %s; exit 1; fi; echo $n' % closed.enter_context(gate("lead"))
        with running("consume -G lead lead -o beginning -e -j 2" + executing(script)) as process:
            assert b"".join(next_line(process.stdout) for _ in range(31)) == numbers(1, 32)
            assert members("lead") == [1]
            closed.close()
            assert process.communicate(timeout=SECONDS)[0] == b"" and process.returncode == 1


def an_expelled_member_does_not_repeat_its_record():
    fill("expelled", 2)
    line = "consume -G expelled expelled -o beginning -X max.poll.interval.ms=2000 " + QUICK
    with contextlib.ExitStack() as closed:
        with running(line + executing("%s; %s" % (PRINT, closed.enter_context(gate("expelled"))))) as process:
            assert next_line(process.stdout) == b"0\n"
            penstock(line + executing("false"), status=1, says="offset 0")
            closed.close()
            assert next_line(process.stdout) == b"1\n"
            wait_for(lambda: committed("expelled") == [2], "the commit", SECONDS)


def a_running_command_adopts_a_new_delivery():
    def count_running(name):
        return json.loads(broker.cli("queues", "describe", "-J", name))["status"]["running"]

    with contextlib.ExitStack() as closed, contextlib.ExitStack() as processes:
        script, started = "%s; %s" % (PRINT, closed.enter_context(gate("adopted"))), {}
        for name, jobs in ("full", 1), ("roomy", 4):
            penstock("queues create %s --ordered --lock 8s --backoff 1ms" % name)
            penstock("queues send %s -k ann confirm ship" % name)
            started[name] = processes.enter_context(running("queues receive %s -e -j %d" % (name, jobs) + executing(script)))
            assert next_line(started[name].stdout) == b"confirm\n"
        broker.kill()
        broker.start(broker.port)
        wait_for(lambda: all(count_running(name) == 1 for name in started), "the new deliveries", SECONDS)
        closed.close()
        for process in started.values():
            assert process.communicate(timeout=SECONDS)[0] == b"ship\n" and process.returncode == 0


def a_command_does_not_finish_another_record_at_its_offset():
    queue("reborn", 1)
    with contextlib.ExitStack() as old, contextlib.ExitStack() as new:
        waits = old.enter_context(gate("old-job")), new.enter_context(gate("new-job"))
        script = 'body=$(cat); echo $body; case $body in 0) %s;; new) %s; exit 3;; esac' % waits
        with running("queues receive reborn -j 2" + executing(script)) as process:
            assert next_line(process.stdout) == b"0\n"
            for line in "delete reborn", "create reborn", "send reborn new next":
                broker.cli("queues", *line.split())
            assert next_line(process.stdout) == b"new\n"
            old.close()
            assert next_line(process.stdout) == b"next\n"
            new.close()
            assert next_line(process.stdout) == b"new\n", "the failed job is retried"


def an_empty_output_is_explained_at_a_terminal():
    fill("early", 1)
    for flags, is_explained in ("", True), ("-G early", False), ("-o beginning", False):
        screen, terminal = pty.openpty()
        subprocess.run(command("consume early -e " + flags), stdout=terminal, stderr=terminal, timeout=SECONDS, check=True)
        os.write(terminal, b"$")
        shown = b""
        while not shown.endswith(b"$"):
            shown += os.read(screen, 4096)
        os.close(screen)
        os.close(terminal)
        assert (b"-o beginning" in shown) == is_explained, flags


def produce_takes_the_flags_of_kcat():
    fill("kcat")
    penstock("produce -t kcat -e -H null -H empty=", b"a\n")
    assert json.loads(content("kcat", "-J"))["headers"] == ["null", None, "empty", ""]
    penstock("produce -t kcat -H name:value", status=2, says="NAME=VALUE")


def mistakes_are_explained():
    for flags, says in (("--exec cat", "needs -G"), ("-G g -j 2", "needs --exec"), ("-G g --exec ' '", "empty"),
                        ("--share g --exec cat --ack reject", "exit status decides")):
        penstock("consume anything " + flags, status=2, says=says)


try:
    run(a_full_output_does_not_repeat_a_job_without_limit, a_worker_reaps_the_processes_that_it_inherits, without_a_registry_only_a_queue_goes_on,
        the_form_of_the_input_must_be_chosen, an_empty_value_does_not_swallow_the_command,
        the_check_accepts_what_the_shell_can_run, a_job_that_was_not_handed_over_keeps_its_attempts, any_process_of_a_command_can_stop_the_worker,
        an_idle_connection_is_probed_within_a_minute, only_the_user_adds_a_newline_to_a_binary_value, only_the_parts_of_the_input_are_decoded,
        a_read_loop_finishes_no_job_unhandled, each_record_runs_once, the_file_of_an_application_does_not_prevent_commits,
        a_failure_stops_a_group_at_its_record, the_record_is_on_standard_input_and_in_the_environment,
        a_command_need_not_read_its_input, a_slow_command_holds_up_no_other, a_signal_lets_the_running_commands_finish,
        a_killed_worker_ends_its_command_and_loses_nothing, a_rebalance_waits_for_the_running_commands, a_long_command_keeps_its_partition,
        a_lock_is_extended_even_while_the_output_is_full, an_expired_lock_is_reported, the_last_output_is_the_reason_of_a_dead_letter,
        a_process_that_a_command_leaves_behind_holds_up_nothing, a_worker_that_cannot_work_stops, a_whole_process_tree_ends,
        the_command_gets_the_chosen_form, a_command_without_quotes_is_refused, an_undecoded_record_is_not_finished, a_slow_record_limits_the_lead,
        an_expelled_member_does_not_repeat_its_record, an_empty_output_is_explained_at_a_terminal, produce_takes_the_flags_of_kcat,
        a_record_that_stops_its_worker_does_not_block_the_queue,
        a_schema_that_cannot_be_parsed_blocks_nothing, mistakes_are_explained, a_running_command_adopts_a_new_delivery,
        a_command_does_not_finish_another_record_at_its_offset, topics_may_follow_the_command, records_of_one_key_run_at_the_same_time)
    broker.stop()
finally:
    broker.kill()

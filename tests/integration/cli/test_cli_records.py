"""`produce` and `consume` in pipelines: signals, slow readers, refusals, formats, and the habits of kcat and rpk."""
import json, os, signal, subprocess

from tests import ROOT
from tests.harness.penstock import TMP, Broker, reserve_port, run, wait_for
from tests.integration.cli.pipelines import (PROGRAM, QUICK, QUICK_BROKER, SECONDS, await_message, command, committed, content, fill,
                                             members, next_line, numbers, penstock, running, unread)

broker = Broker("records", [*QUICK_BROKER, "allow.everyone.if.no.acl.found=true", "log.retention.ms=-1",
                            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"]).start()
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


# ---- produce ----

def a_pipe_is_one_whole_record():
    fill("pipes")
    penstock("produce -t pipes <(seq 0 49999) /dev/stdin /proc/sys/kernel/ostype /dev/null", b"a\0b", says="add -l")
    assert content("pipes", "-D '|'") == numbers(50000) + b"|a\0b|Linux\n||"


def a_signal_drops_an_unfinished_record():
    fill("halves")
    for number, flags in (signal.SIGTERM, ""), (signal.SIGHUP, r"-D '0\n'"), (signal.SIGINT, "/dev/stdin"), (signal.SIGTERM, "-f '%s,'"):
        with running("produce -t halves -X linger.ms=30000 " + flags) as process:
            process.stdin.write(b"ann,70\nbob,12")
            wait_for(lambda: unread(process.stdin) == 0, "the input to be read", SECONDS)
            process.send_signal(number)
            assert process.wait(SECONDS) == -number and b"dropped" in process.stderr.read()
    assert content("halves", "-D '|'") == b"ann,70|ann,7|ann|70\nbob|"


def a_signal_ends_the_wait_for_a_named_pipe():
    fill("named")
    first, second = os.path.join(TMP, "first"), os.path.join(TMP, "second")
    os.mkfifo(first)
    os.mkfifo(second)
    with running("produce named %s %s" % (first, second)) as process:
        with open(first, "wb") as writer:
            writer.write(b"x")
        wait_for(lambda: content("named") == b"x\n", "the first record", SECONDS)
        process.terminate()
        assert process.wait(SECONDS) == -signal.SIGTERM and content("named") == b"x\n"


def closed_input_and_output_are_errors():
    """The client's eventfd must not take their place: it accepts a write of eight bytes."""
    fill("closed", 4)
    penstock("consume -G closed closed -o beginning -e >&-", status=1, says="Bad file")
    assert content("closed", "-G closed") == numbers(4)
    penstock("produce closed <&-", status=1, says="Bad file")


def formats_read_files_as_editors_save_them():
    fill("edited")
    penstock(r"produce edited -f '%k %s\n'", b"a 1\r\n\r\nb 2\n\n")
    penstock(r"produce edited -f '%k\n%s\n'", b"c\n3\nd\n4")
    penstock(r"produce edited -f '%k\n%s\n'", b"e", 1, "ends within")
    penstock(r"produce edited -f '%s\n'", b"\n")
    assert content("edited", "-K = -D ,") == b"a=1,b=2,c=3,d=4,=,"


def only_lf_ends_a_record():
    fill("segments")
    penstock("produce segments", b"MSH|1\rPID|2\rOBX|3", says="-D '\\r'")
    penstock(r"produce segments -D '\r'", b"a\rb\r")
    penstock("produce segments -J", b'{"payload":"c"}\r{"payload":"d"}\r', status=1, says="if CR ends its lines")
    penstock(r"produce segments -J <(tr '\r' '\n')", b'{"payload":"c"}\r{"payload":"d"}\r')
    assert content("segments", "-D ,") == b"MSH|1\rPID|2\rOBX|3,a,b,c,d,"


def a_keyed_file_may_have_blank_lines():
    penstock("topics create keyed -c cleanup.policy=compact")
    penstock("produce keyed -K :", b"ann:tea\n \r\nbob:\n\n")
    penstock("produce keyed -K : -k all -Z", b"\n")
    assert content("keyed", "-Z -K = -D ,") == b"ann=tea,bob=,all=NULL,"


def offsets_are_printed_as_records_are_delivered():
    fill("placed", 3, 2)
    with running("produce placed -p 1 --offsets", hangup=signal.SIG_IGN) as process:
        for number in 1, 2:
            process.stdin.write(b"x\n")
            assert next_line(process.stdout) == b"placed\t1\t%d\t%d\n" % (number + 2, number)
            process.send_signal(signal.SIGHUP)  # as under nohup
        process.stdin.close()
        assert process.wait(SECONDS) == 0
    assert json.loads(penstock("produce placed -JO", b'{"payload":"","partition":0,"ts":1714568400000}')) == {
        "topic": "placed", "partition": 0, "offset": 3, "ts": 1714568400000, "record": 1}
    penstock("produce placed -O > /dev/full", b"x", 1, "No space left")


def a_file_is_not_mistaken_for_a_topic():
    open(os.path.join(TMP, "notes.txt"), "w").close()
    penstock("produce notes.txt", status=2, says="is a file")
    penstock("produce -J notes.tx", status=1, says="No such file")
    script = '. "$1"; COMP_WORDS=("$0" produce comple); COMP_CWORD=2; _penstock; echo "${COMPREPLY[@]}"'
    fill("completed")
    wait_for(lambda: subprocess.check_output(["bash", "-c", script, PROGRAM, os.path.join(ROOT, "conf/completion/penstock.bash")])
             == b"completed\n", "the completion, which has a time limit of its own")


def keys_and_tombstones_are_read_as_by_kcat_and_rpk():
    fill("habits")
    penstock("produce -t habits -K : -k other", b"a:1\n2\n")
    penstock("produce -J", b'{"topic":"habits","key":"a","timestamp":1714568400000,"partition":0,"offset":7}', says="tombstones")
    assert content("habits", "-Z -f '%k=%v '") == b"a=1 other=2 a=NULL "


def produce_reads_the_formats_that_consume_prints():
    fill("shapes")
    penstock(r"produce -f '%t %T %h %k %s{hex}\n'", b"\xef\xbb\xbfshapes 2024-05-01T13:00:00.007Z a=1,b= k 000aFF\r\n")
    assert content("shapes", "-f '%T %T{iso} %T{strftime:%d. %H} %h{hex} %k{hex} %s{base64} %t{p=%p}'") == \
        b"1714568400007 2024-05-01T13:00:00.007Z 01. 13 a=31,b= 6b AAr/ shapes{p=0}"
    penstock(r"produce shapes -Z -f '%k\n%s\n'", b"\xef\xbb\xbfgone\r\n\r\n")
    penstock(r"produce shapes -f '%k\n%s\n'", "k\nv\n".encode("utf-16"), status=1, says="iconv -f UTF-16")
    penstock("produce shapes <(seq 60000) /dev/null", says="add -l")
    for number, shape in enumerate(["%T %h;%K %k%R%s", r"%o %p %T{iso} %h{base64} %K %S %k{hex}%s{base64}\n"]):
        fill("shapes%d" % number)
        penstock("produce shapes%d -f '%s'" % (number, shape), content("shapes", "-f '%s'" % shape))
        assert content("shapes%d" % number, "-J").replace(b"shapes%d" % number, b"shapes") == content("shapes", "-J")
    assert content("shapes", "-c2 -Z -f '%k %S '") == b"k 3 gone -1 "
    for shape, data, says in ((r"%k:%s\n", b"a:1\nb\nc:3\n", "line 2: expected ':'"), ("%s{hex}", b"abc", "hexadecimal"),
                              ("%R%s", b"\0\0\0\5abc", "ends within"), ("%S %s", b"-2 ", "not a length"), ("%p %s", b"x y", "partition")):
        penstock("produce shapes -f '%s'" % shape, data, 1, says)
    for shape, says in ("%k%s", "marks its end"), ("%k", "no value"), ("%s{hx}", "not a format code"), ("%s %S ", "must come before"):
        penstock("produce shapes -f '%s'" % shape, status=2, says=says)


# ---- flags and settings ----

def nothing_is_ignored_without_a_word():
    fill("words", 1)
    fill("words.eu")
    with open(os.path.join(TMP, "odd.conf"), "w") as f:
        f.write("partitioner.class=Mine\n")
    for line, says in (("consume words -e -f %z", "%z is not"), ("consume words -eJ -f %s", "no effect"),
                       ("consume words -e -f %s -K :", "no effect"),
                       ("consume words -e -X compression.codec=lz4", "compression.type has no effect"),
                       ("consume words -e -X group.protocol=consumer", "without -G"), ("consume ^words -e", "does not match words.eu"),
                       ("consume --commit-unread -G words words -e -o end -X auto.offset.reset=earliest", "auto.offset.reset has no effect"),
                       ("consume --commit-unread -G words wrods -e", "subscribing creates it"),
                       ("produce words -K : /dev/null", "-l splits"), ("produce words -X group.id=g", "no effect"),
                       ("produce words -X batch.num.messages=5", "no effect"), ("produce words -F odd.conf", "partitioner.class")):
        penstock(line + " -q", says=says)
    assert penstock("consume words -o beginning -e -u", status=2, says="write --uncommitted") == b""


def a_kcat_file_names_the_broker():
    with reserve_port() as closed, open(os.path.join(TMP, "kcat.conf"), "w", buffering=1) as f:
        address = "127.0.0.1:%d" % closed.getsockname()[1]
        f.write("metadata.broker.list=%s\nsocket.timeout.ms=200\n" % address)
        penstock("produce -q -t astray -F kcat.conf", b"x", 1, "No broker responds at " + address)


def a_trace_shows_connections_and_requests():
    penstock("topics list -v", says="connected: 127.0.0.1:%d" % broker.port)
    penstock("topics list -vv", says="Metadata")


# ---- consume ----

def topics_partitions_and_ranges_add_up():
    def places(flags):
        return " ".join(sorted(penstock("consume -f '%t/%p/%o ' " + flags).decode().split()))

    for topic in "m.a", "m.b", "mxa":
        fill(topic, 3, 4)
    assert places("-t m.a -t m.b -p 0 -p 3 -o -1 -e") == "m.a/0/2 m.a/3/2 m.b/0/2 m.b/3/2"
    assert places("'^m.a' m.a -p 1 -o :1") == "m.a/1/0 mxa/1/0"
    assert places("m.a -p 0,2-3 -o 1:2") == "m.a/0/1 m.a/2/1 m.a/3/1"
    assert places("m.a -p 0 -o 2:end") == places("m.a -p 0 -o 2:9 -e") == "m.a/0/2"
    assert places("m.a -p 0 -o start -c 1") == "m.a/0/0"
    assert set(content("m.a '^m.[b]'", r"-G mixed -f '%t\n'").split()) == {b"m.a", b"m.b"}
    with running("consume m.a -p 0 -o 2:5") as process:
        assert next_line(process.stdout) == b"2\n"
        penstock("produce m.a -p 0", numbers(3, 9))
        assert process.communicate(timeout=SECONDS) == (numbers(3, 5), b"") and process.returncode == 0
    for flags in "-p 2-1", "-p 1,", "-o 5:2", "-o 1:x", "-o stored":
        penstock("consume m.a " + flags, status=2, says=flags[:2])


def added_partitions_and_topics_are_read():
    fill("grows", 1)
    for count, name in (2, "grows"), (3, "'^grows.*'"):
        with running("consume %s -o -1 -X metadata.max.age.ms=200" % name) as process:
            for _ in range(count - 1):
                next_line(process.stdout)
            process.send_signal(signal.SIGSTOP)
            penstock("topics partitions grows %d" % count)
            penstock("produce -t grows -p %d" % (count - 1), b"a\nb\n")
            process.send_signal(signal.SIGCONT)
            assert next_line(process.stdout) + next_line(process.stdout) == b"a\nb\n"
            if "^" in name:
                fill("grows.too", 1)
                assert next_line(process.stdout) == b"0\n"


def stored_leaves_the_start_to_the_setting():
    fill("stored", 5)
    assert penstock("consume -G stored stored -o stored -X auto.offset.reset=earliest -e -c 3") == numbers(3)
    assert penstock("consume stored -o stored -X group.id=stored -e --commit-unread") == numbers(3, 5) and committed("stored") == [5]


def looking_at_a_topic_commits_nothing():
    fill("looked", 100)
    penstock("consume -G billing looked -o beginning -c 10")
    with open(os.path.join(TMP, "app.properties"), "w") as f:
        f.write("bootstrap.servers=%s\ngroup.id=billing\n" % os.environ["PENSTOCK_BROKER"])
    os.environ["XDG_CONFIG_HOME"] = TMP
    penstock("profiles save app -F app.properties")
    for line in "consume looked -o -3 -e", "find looked nothing -q", "perf consume -t looked -q":
        for source in " -F app.properties", " --profile app":
            assert subprocess.run(command(line + source), cwd=TMP, capture_output=True, timeout=SECONDS).returncode in (0, 1)
            assert committed("billing") == [10], line
    assert penstock("consume looked -F app.properties -o stored -c 2") == numbers(10, 12) and committed("billing") == [12]
    assert penstock("consume looked -X group.id=billing -o 20 -c 1") == b"20\n" and committed("billing") == [21]


def a_group_reads_an_added_partition_from_its_start():
    fill("widens", 1)
    with running("consume --commit-unread -G widens widens -o end " + QUICK) as process:
        wait_for(lambda: members("widens") == [1] and committed("widens") == [1], "the first commit", SECONDS)
        process.send_signal(signal.SIGSTOP)
        penstock("topics partitions widens 2")
        penstock("produce widens -p 1", b"early\n")
        process.send_signal(signal.SIGCONT)
        assert next_line(process.stdout) == b"early\n"
        process.terminate()
        assert process.wait(SECONDS) == 0
    penstock("topics partitions widens 3")
    penstock("produce widens -p 2", b"a\nb\n")
    assert penstock("consume --commit-unread -G widens widens -e") == b"a\nb\n"


def a_time_limit_ends_the_command():
    fill("timed", 2)
    penstock("configs set -G timed share.auto.offset.reset=earliest")
    assert penstock("consume timed -o beginning -e --timeout 1m") == numbers(2)
    assert penstock("consume timed --timeout 200ms") == b""
    for flags in "-o beginning", "-G timely", "--share timed":
        penstock("consume timed -c 3 --timeout 300ms " + flags, status=1, says="--timeout")


def a_command_with_an_end_gives_up_on_a_dead_broker():
    mortal = Broker("mortal").start()
    address = " -b 127.0.0.1:%d" % mortal.port
    try:
        penstock("produce -q -t short" + address, numbers(1))
        with running("consume short -o 0:2 -X request.timeout.ms=1000 -X metadata.max.age.ms=200" + address) as process:
            next_line(process.stdout)
            mortal.kill()
            assert process.wait(SECONDS) == 1 and b"giving up" in process.stderr.read()
    finally:
        mortal.kill()


def a_rebalance_does_not_repeat_the_records_in_the_pipe():
    fill("slow", 1000)
    fill("other")
    with running("consume --commit-unread -G slow slow -o beginning " + QUICK) as process:
        assert next_line(process.stdout) == b"0\n"
        penstock("consume --commit-unread -G slow other -e " + QUICK)
        penstock("produce -t slow", b"1000\n")
        assert b"".join(next_line(process.stdout) for _ in range(1000)) == numbers(1, 1001)
        wait_for(lambda: 1001 in committed("slow"), "the commit", SECONDS)


def a_member_without_partitions_exits():
    fill("single", 1)
    for group, setting in ("spare", "partition.assignment.strategy=cooperative-sticky -X heartbeat.interval.ms=100"), ("new", "group.protocol=consumer"):
        line = "consume --commit-unread -G %s single -o beginning -X %s" % (group, setting)
        with running(line) as first:
            next_line(first.stdout)
            penstock(line + " -e", says="other members")


def a_forbidden_topic_is_reported_and_read_once_it_is_allowed():
    fill("secret", 1)
    penstock("acls allow alice read topic secret")  # which shuts out everybody else
    for flags in "-G secret -e --commit-unread", "-G secret -c 1", "", "--share secrets -e --ack accept":
        penstock("consume secret " + flags, status=1, says="TOPIC_AUTHORIZATION_FAILED")
    with running("consume --commit-unread -G secret secret -o beginning " + QUICK) as process:
        await_message(process, "TOPIC_AUTHORIZATION_FAILED")
        penstock("acls delete alice read topic secret")
        assert next_line(process.stdout) == b"0\n"


def a_refused_commit_is_a_failure():
    fill("unsaved")
    penstock("produce unsaved -X batch.size=200000 -X linger.ms=1000", b"0\n" + b"x" * 100000)  # one batch, which exceeds a pipe
    with running("consume --commit-unread -G unsaved unsaved -q -o beginning -X auto.commit.interval.ms=50") as process:
        next_line(process.stdout)
        penstock("acls allow '*' describe topic unsaved")
        next_line(process.stdout)
        await_message(process, "commit")
        process.terminate()
        assert process.wait(SECONDS) == 1 and b"may not be committed" in process.stderr.read()


def a_commit_fails_during_a_rebalance():
    fill("aside")
    for name in "stopped", "resumed", "replaced":
        fill(name, 2)
        with running("consume --commit-unread -G %s %s -o beginning %s -X auto.commit.interval.ms=600000" % (name, name, QUICK)) as process:
            assert next_line(process.stdout) + next_line(process.stdout) == numbers(2)
            penstock("acls allow '*' describe topic " + name)
            penstock("consume --commit-unread -G %s aside -e %s" % (name, QUICK))
            await_message(process, "commit")
            if name == "stopped":
                process.terminate()
                assert process.wait(SECONDS) == 1 and b"are not committed" in process.stderr.read()
                continue
            process.send_signal(signal.SIGSTOP)
            penstock("acls delete '*' describe topic " + name)
            if name == "replaced":
                penstock("topics delete " + name)
                fill(name)
            penstock("produce " + name, numbers(2, 5))
            process.send_signal(signal.SIGCONT)
            for number in range(2, 5):
                assert next_line(process.stdout) == b"%d\n" % number
            wait_for(lambda: "Stable" in penstock("groups describe -J " + name).decode(), "the rebalance", SECONDS)
            process.terminate()
            assert process.wait(SECONDS) == 0, process.stderr.read()
            assert content(name, "-G " + name) == b""


def a_deleted_topic_needs_no_commit():
    fill("brief", 1)
    with running("consume --commit-unread -G brief '^brief.*' -o beginning " + QUICK) as process:
        next_line(process.stdout)
        wait_for(lambda: committed("brief") == [1], "the commit", SECONDS)
        penstock("topics delete brief")
        fill("brief.next", 1)
        next_line(process.stdout)
        process.terminate()
        assert process.wait(SECONDS) == 0, process.stderr.read()


def a_refused_acknowledgement_is_a_failure():
    fill("unacknowledged")
    penstock("produce unacknowledged", large := b"x" * 200000 + b"\n")  # more than a pipe holds
    penstock("configs set -G unacknowledged share.auto.offset.reset=earliest")
    with running("consume --share unacknowledged unacknowledged -c 1") as process:
        wait_for(lambda: unread(process.stdout) > 0, "the record", SECONDS)
        penstock("acls allow '*' describe topic unacknowledged")
        assert process.stdout.read() == large and process.wait(SECONDS) == 1 and b"acknowledge: " in process.stderr.read()


try:
    run(a_pipe_is_one_whole_record, a_signal_drops_an_unfinished_record, offsets_are_printed_as_records_are_delivered,
        a_file_is_not_mistaken_for_a_topic, keys_and_tombstones_are_read_as_by_kcat_and_rpk, produce_reads_the_formats_that_consume_prints,
        nothing_is_ignored_without_a_word, a_kcat_file_names_the_broker, a_trace_shows_connections_and_requests,
        topics_partitions_and_ranges_add_up, added_partitions_and_topics_are_read, stored_leaves_the_start_to_the_setting,
        looking_at_a_topic_commits_nothing, a_rebalance_does_not_repeat_the_records_in_the_pipe, a_member_without_partitions_exits,
        a_forbidden_topic_is_reported_and_read_once_it_is_allowed, a_refused_commit_is_a_failure,
        a_signal_ends_the_wait_for_a_named_pipe, closed_input_and_output_are_errors, formats_read_files_as_editors_save_them,
        a_group_reads_an_added_partition_from_its_start, a_time_limit_ends_the_command, only_lf_ends_a_record,
        a_keyed_file_may_have_blank_lines, a_commit_fails_during_a_rebalance, a_refused_acknowledgement_is_a_failure,
        a_command_with_an_end_gives_up_on_a_dead_broker, a_deleted_topic_needs_no_commit)
    broker.stop()
finally:
    broker.kill()

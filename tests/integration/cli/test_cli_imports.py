"""Input from terminals, files and other tools is stored whole, or is refused."""
import json, os, pty, subprocess, termios
from pathlib import Path

from tests.harness.penstock import TMP, Broker, run
from tests.harness.terminal import on_terminal
from tests.integration.cli.pipelines import SECONDS, command, committed, content, fill, next_line, penstock, running

broker = Broker("imports", ["log.retention.ms=-1", "num.partitions=2", "offsets.topic.num.partitions=1"]).start()
os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.port
TOOL = " --bootstrap-server 127.0.0.1:%d " % broker.port


def write(name: str, text: str) -> None:
    Path(TMP, name).write_text(text)


def records(topic: str, *fields: str) -> list[list[object]]:
    return [[record.get(field) for field in fields] for record in map(json.loads, content(topic, "-J").splitlines())]


def paste(line: str, text: bytes, has_line_mode: bool = True) -> tuple[int, bytes]:
    """Returns the exit status and standard error. Without line mode, the command must end by itself."""
    outer, inner = pty.openpty()
    mode = termios.tcgetattr(inner)
    mode[3] &= ~(termios.ECHO | (0 if has_line_mode else termios.ICANON))
    termios.tcsetattr(inner, termios.TCSANOW, mode)
    with subprocess.Popen(command(line), stdin=inner, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE) as process, open(outer, "wb") as terminal:
        terminal.write(text + b"\x04\x04" * has_line_mode)
        terminal.flush()
        errors = process.communicate(timeout=SECONDS)[1]
    os.close(inner)
    return process.returncode, errors


def a_line_that_the_terminal_cuts_is_refused() -> None:
    fill("pasted")
    penstock("queues create pasted-jobs")
    for line in "produce pasted", r"produce pasted -f '%s;'", "produce pasted /dev/stdin", "queues send pasted-jobs", \
            "kafka-console-producer --topic pasted" + TOOL:
        for end in b"\n", b"":
            status, errors = paste(line, b"x" * 6000 + end)
            assert status == 1 and b"a file or a pipe" in errors, (line, errors)
    assert content("pasted") == content("pasted-jobs") == b""
    assert paste("produce pasted", b"x" * 4094 + b"\n") == (0, b"")
    assert b"No key separator found on line number 2" in paste("kafka-console-producer --topic pasted --property parse.key=true" + TOOL,
                                                                b"k\t" + b"x" * 6000 + b"\nend\n", has_line_mode=False)[1]
    penstock("produce pasted", b"x" * 4095 + b"\n")
    assert content("pasted", "-f '%S '") == b"4094 6000 4095 "


def an_undecoded_record_is_no_tombstone() -> None:
    fill("undecoded")
    penstock("produce undecoded -J", b'{"offset":1,"key":"k","payload":null,"payload_error":"no schema"}', 1, "the value could not be decoded")
    penstock("produce undecoded -J", b'{"offset":1,"key_error":"no schema","key":null,"payload":"v"}', 1, "the key could not be decoded")
    penstock("produce undecoded -J", b'{"key":"k","key_error":"no schema","payload":null,"payload_base64":"dg==","payload_error":"no schema"}')
    assert content("undecoded", "-K =") == b"k=v\n"


def a_time_may_be_a_date_or_in_quotes() -> None:
    fill("timed")
    penstock("produce timed -J", b'{"key":"a","offset":0,"partition":0,"payload":"1","timestamp":"2024-05-01T15:00:00.007+02:00"}\n'
                                 b'{"headers":{},"key":"a","value":"2","offset":"1","timestamp":"1714568400008"}\n')
    for text in "now", "-1h", "", "2024-02-30", "2024-05-01\\u0000x":
        penstock("produce timed -J", b'{"payload":"","ts":"%s"}' % text.encode(), 1, "expected milliseconds")
    assert records("timed", "ts") == [[1714568400007], [1714568400008]]


def the_headers_of_kaf_are_decoded() -> None:
    fill("kaf")
    line = b'{"headers":[%s],"key":"k","offset":0,"partition":0,"payload":"v","timestamp":"2024-05-01T13:00:00Z"}'
    penstock("produce kaf -J", line % b'{"Key":"dHlwZQ==","Value":"bmV3"},{"Key":"YQ==","Value":null},{"Key":"Yg==","Value":""}')
    for header in b'{"Key":"type","Value":"bmV3"}', b'{"Key":"trace-id","Value":"bmV3"}', b'{"key":"type","Value":"bmV3"}', b'{"Key":"YQ==","value":"x"}':
        penstock("produce kaf -J", line % header, 1, "base64")
    assert records("kaf", "headers") == [[["type", "new", "a", None, "b", ""]]]


def a_file_is_checked_before_it_is_sent() -> None:
    fill("narrow")
    write("export", "".join('{"partition":%d,"payload":"%d"}\n' % (number // 100, number) for number in range(300)))
    write("broken", '{"payload":"1"}\n{"payload":tru}\n')
    write("long", "short\n" + "x" * 2000000 + "\n")
    write("pairs", "a\t1\nb\n")
    for flags in "-J export", "-J < export", "-J broken", "-l long", "pairs long", r"-f '%k\t%s\n' pairs", "-l pairs misspelt", "pairs .":
        penstock("produce narrow " + flags, status=1, says="nothing was sent")
    penstock("kafka-console-producer --topic narrow --property parse.key=true < pairs" + TOOL, status=1, says="nothing was sent")
    assert content("narrow") == b""
    penstock("produce -t unborn -J export", status=1, says="would be created without partition 2")
    assert b"unborn" not in penstock("topics list -q")
    penstock("produce narrow -J -p any export")
    assert content("narrow") == b"".join(b"%d\n" % number for number in range(300))


def the_check_leaves_no_trace() -> None:
    fill("once")
    write("headed", "heading\na\nb\n")
    script = 'read -r heading; "$0" produce once --offsets'
    with open(os.path.join(TMP, "headed")) as file:
        assert subprocess.check_output(["bash", "-c", script, command("")[-1]], stdin=file) == b"once\t0\t0\t1\nonce\t0\t1\t2\n"
    write("returns", "c\rd")
    done = subprocess.run(command("produce once -l -K : returns"), capture_output=True, cwd=TMP, timeout=SECONDS, check=True)
    assert done.stderr.count(b"has CR but no LF") == done.stderr.count(b"no key delimiter") == 1
    assert content("once") == b"a\nb\nc\rd\n"


def a_large_file_gets_the_advice_to_send_its_lines() -> None:
    fill("large")
    for lines in 200000, 2000000:
        write("data.csv", "ann,12345\n" * lines)
        penstock("produce large data.csv", status=1, says="add -l")


def properties_are_read_as_by_kafkas_tools() -> None:
    fill("console")
    produce = "kafka-console-producer --topic console" + TOOL
    penstock(produce + r"--property parse.key=$'true\r' --property key.separator=:", b"k:v\n")
    penstock(produce + r"--property 'parse.headers= TRUE ' --property 'headers.separator=\|'", b"a:1|b:2\tw\n")
    for separator in "|", "[,;]", r"\s", "\\", "":
        penstock(produce + "--property parse.headers=true --property 'headers.separator=%s'" % separator, b"a:1\tx\n", 1, "one fixed text")
    assert records("console", "key", "payload", "headers") == [["k", "v", []], [None, "w", ["a", "1", "b", "2"]]]
    assert penstock("kafka-console-consumer --topic console --partition 0 --offset 0 --max-messages 1 --property 'print.key=true '" + TOOL,
                    says="total of 1 ") == b"k\tv\n"


def flags_of_public_scripts_are_accepted() -> None:
    fill("scripts")
    produce = "kafka-console-producer --topic scripts" + TOOL
    serializer = "--property key.serializer=org.apache.kafka.common.serialization.%sSerializer"
    penstock(produce + "--compression-codec " + serializer % "String", b"x" * 1000 + b"\n")
    penstock(produce + serializer % "Long", b"1\n", 1, "is not supported")
    assert b"gzip" in penstock("dump %s/scripts-0" % broker.dir)
    with running("kafka-console-consumer --topic scripts --partition 0 --offset 0 --max-messages -1" + TOOL) as process:
        assert len(next_line(process.stdout)) == 1001


def formats_and_settings_of_kcat_are_accepted() -> None:
    fill("kcat")
    penstock("produce kcat -k a -X enable.idempotence=0 -X acks=1", b"x\n")
    penstock("produce kcat -X enable.idempotence=1 -X acks=1", status=1, says="acks=all")
    assert content("kcat", r"""-f '{\"k\":\"%k\"} \\" \%k\n'""") == b'{"k":"a"} \\" \\a\n'
    assert penstock(r"consume kcat -o :end -f '\e%s'", says=r"\e is not") == b"\\ex"
    penstock("consume kcat -o beginning -e -G uncommitted -X enable.auto.commit=0 > /dev/null", says="enable.auto.commit=false")


def a_reset_says_what_it_cannot_do() -> None:
    fill("left", 5, 2)
    fill("right", 5)
    reset = "groups reset-offsets mover --execute "
    penstock(reset + "-t left -t right --to-offset 50", says="left 1: offset 50 is beyond the end of the log, so the new offset is 5")
    penstock(reset + "-t left:0 --shift-by -7 -q", says="offset -2 is before the start")
    for selection in "-t left", "-t left:1 -t right":
        penstock(reset + "--from-file - " + selection, b"left,0,1\nright,0,2\n", 1, "--topic does not select")
    penstock(reset + "--from-file -", b"mover,left,0,1\n", 1, "starts with a group")
    assert committed("mover") == [0, 5, 5]
    penstock(reset + "--from-file - -t left -t right", b"left,0,1\nright,0,2\n")
    assert committed("mover") == [1, 5, 2]


def a_replaced_password_is_reported() -> None:
    def create(flags: str) -> bytes:
        return subprocess.run(command("users create shop " + flags), capture_output=True, cwd=TMP, timeout=SECONDS, check=True).stderr

    assert b"had a password" not in create("--client-files shop")
    assert b"shop had a password, which this would replace" in create("--client-files shop2 --dry-run")
    assert b"shop had a password, which this has replaced" in create("--client-files shop2")
    port = int(os.environ["PENSTOCK_BROKER"].split(":")[1])
    screen = on_terminal(port, "users", "create", "shop", environment={"PENSTOCK_PASSWORD": "correct horse"})
    assert "shop had a password, which this has replaced" in screen


run(a_line_that_the_terminal_cuts_is_refused, an_undecoded_record_is_no_tombstone, a_time_may_be_a_date_or_in_quotes,
    the_headers_of_kaf_are_decoded, a_file_is_checked_before_it_is_sent, the_check_leaves_no_trace, a_large_file_gets_the_advice_to_send_its_lines,
    properties_are_read_as_by_kafkas_tools, flags_of_public_scripts_are_accepted, formats_and_settings_of_kcat_are_accepted,
    a_reset_says_what_it_cannot_do, a_replaced_password_is_reported)
broker.stop()

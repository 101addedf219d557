"""produce --key-field, the hint of -l, and the manual's lines for CSV and JSON arrays."""
import json, os, shutil, subprocess
from pathlib import Path

from tests.harness.manual import blocks
from tests.harness.penstock import BUILD, TMP, Broker, left_out, run
from tests.integration.cli.pipelines import content, fill, penstock


def keys(topic: str) -> list[str]:
    return [json.loads(line)["key"] for line in content(topic, "-J").splitlines()]


def a_field_gives_the_key() -> None:
    lines = [rb'{"id":"a\u00e9\"b"}', b'{"id":12345678901234567890123}', b'{"id":1.50}', b'{"id":true}', b'{"id":""}', b' {"x":{"id":1},"i\\u0064":2}']
    fill("plain")
    numbers = penstock("produce plain --key-field id --offsets", b"\xef\xbb\xbf" + b"\r\n".join([lines[0], b"", b" \t", *lines[1:]]))
    assert keys("plain") == ['a\u00e9"b', "12345678901234567890123", "1.50", "true", "", "2"]
    assert content("plain").splitlines() == lines
    assert [int(line.split()[-1]) for line in numbers.splitlines()] == [1, 4, 5, 6, 7, 8]
    fill("nested")
    for path in "customer.id", "value.key", "$.items[1]", "\"value['order id']\"":
        penstock("produce nested --key-field " + path, b'{"customer":{"id":1},"key":2,"items":[0,3],"order id":4}')
    assert keys("nested") == ["1", "2", "3", "4"]


def a_line_without_a_key_stops_the_file() -> None:
    fill("refused")
    for line, problem in ((b"{}", "the key field id is missing"), (b'{"id":null}', "the key field id is null"),
                          (b'{"id":{"a":1}}', "the key field id is an object"), (b'{"id":[1]}', "the key field id is an array"),
                          (b'{"id":1,"id":2}', "the key field id occurs more than once"), (b"7", "the key field id is missing"),
                          (b'[{"id":1}]', "the key field id is missing; to send each item of an array"),
                          (b"[", "--key-field needs JSON"), (b"id,total", "--key-field needs JSON"),
                          (b'{"id":1', "--key-field needs JSON"), (b'{"id":1}{"id":2}', "--key-field needs JSON"),
                          (rb'{"id":"\ud800"}', "the key field id is not valid Unicode"),
                          (b'{"id":"Z\xfcrich"}', "the key field id is not valid Unicode")):
        Path(TMP, "input").write_bytes(b'{"id":1}\n\n' + line + b"\n")
        penstock("produce refused -l input --key-field id", status=1, says="input, line 3: " + problem)
    Path(TMP, "input").write_bytes(b'{"id":1}\n{"id":2}\n')
    penstock("produce refused input --key-field id", status=1, says="add -l")
    for flags in "id -k a", "id -K :", "id -J", "id -f %s", "key", "timestamp", "header.id", "value", "'a[*]'", "a..b", "'a b'", "''":
        penstock("produce refused --key-field " + flags, status=2, says="--key-field")
    assert content("refused") == b""


def a_schema_encodes_the_key() -> None:
    fill("typed")
    penstock("schemas register typed-key - --type avro", b'"string"')
    penstock("schemas register typed-value - --type avro", b'{"type":"record","name":"R","fields":[{"name":"id","type":"string"}]}')
    penstock("produce typed --key-field id -s avro", b'{"id":"7"}\n')
    assert content("typed", "-s avro -K =") == b'"7"={"id":"7"}\n'


def a_file_of_many_lines_gets_a_hint() -> None:
    fill("whole")
    for text, lines in ((b'{"id":1}\n{"id":2}\n', 2), (b"a,b\r\n" * 10, 10), (b"Dear Ann,\n\nthanks.\n", 0), (b"\0\n" * 50, 0),
                        (json.dumps(list(range(50)), indent=1).encode(), 0), (b"<a>\n" + b"<b/>\n" * 50 + b"</a>\n", 0)):
        Path(TMP, "input").write_bytes(text)
        penstock("produce whole input", says="input has %d lines, and is one record; to send each line as a record, add -l" % lines if lines else None)
        penstock("produce whole input -q")
        assert content("whole", "-D ''").endswith(text * 2)
    Path(TMP, "input").write_bytes(b"a,b\n" * 1000)
    penstock("topics create small -c max.message.bytes=1000")
    for flags in "small input", "whole input -X max.request.size=1000":
        penstock("produce " + flags, status=1, says="add -l")


def the_manual_converts_csv_and_arrays() -> None:
    if shutil.which("mlr") is None:
        left_out("Miller is not installed")
        return
    fill("guests")
    Path(TMP, "guests.csv").write_bytes(b'\xef\xbb\xbfid,note\r\n007,"a\r\nb"\r\n0x1F,\r\n')
    Path(TMP, "guests.json").write_text(json.dumps([{"id": 9007199254740993, "note": {"a": 1}}], indent=2))
    block, = (block for block in blocks("broker/docs/develop/command-line.md") if "mlr" in block.text)
    subprocess.run(["bash", "-e", "-o", "pipefail", "-c", block.text], cwd=TMP, check=True,
                   env=os.environ | {"PATH": os.path.abspath(BUILD) + ":" + os.environ["PATH"]})
    assert keys("guests") == ["007", "0x1F", "9007199254740993"]
    assert [json.loads(line)["note"] for line in content("guests").splitlines()] == ["a\nb", "", {"a": 1}]


broker = Broker().start()
os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.port
run(a_field_gives_the_key, a_line_without_a_key_stops_the_file, a_schema_encodes_the_key, a_file_of_many_lines_gets_a_hint,
    the_manual_converts_csv_and_arrays, broker.stop)

"""The same produce and consume commands with the previous release and this build: their output, their status, and what they store and commit."""
from tests.harness.admin import create
from tests.harness.batches import Sent, batch_of
from tests.harness.groups import GroupClient
from tests.harness.releases import needs_earlier_release
from tests.harness.schemas import Schemas, avro_record
from tests.harness.transactions import Producer
from tests.integration.releases.comparison import compare, observe
from tests.integration.releases.installation import TIME, Installation

HL7 = b"MSH|^~\\&|WARD\rPID|7\rOBX|1|NM"
BOM = b"\xef\xbb\xbf"
FILES = {"one.bin": b"a\r\nb\n\0\xff", "two.txt": b"c\nd\n", "empty": b"", "kcat.conf": b"# kcat\nqueue.buffering.max.ms=0.5\n",
         "java.properties": b"acks = all\r\ncompression.type: gzip\r\n"}


def values(*expected):
    return {"status": 0, "stored": [{"value": value} for value in expected]}


def pairs(*expected):
    return {"status": 0, "stored": [{"key": key, "value": value} for key, value in expected]}


# The name, the arguments after the topic, the input, and the right result. The topic has three partitions.
PRODUCE = [
    ("lines", "-p 0", b"a\nb\n", values(b"a", b"b")),
    ("no input", "", b"", values()),
    ("no final newline", "-p 0", b"a\nb", values(b"a", b"b")),
    ("CRLF", "-p 0", b"a\r\nb\r\n", values(b"a", b"b")),
    ("CRLF with -D", r"-p 0 -D '\n'", b"a\r\nb\r\n", values(b"a\r", b"b\r")),
    ("CR between segments", "-p 0", HL7, values(HL7)),
    ("CR after each segment", "-p 0", HL7 + b"\r", values(HL7)),
    ("CR within a line", "-p 0", b"a\rb\nc\n", values(b"a\rb", b"c")),
    ("CR with -D", r"-p 0 -D '\r'", b"a\rb\r", values(b"a", b"b")),
    ("BOM", "-p 0", BOM + b"a\n" + BOM + b"b\n", values(b"a", BOM + b"b")),
    ("BOM with -D", r"-p 0 -D '\n'", BOM + b"a\n", None),
    ("BOM with -J", "-p 0 -J", BOM + b'{"payload":"a"}\r\n', values(b"a")),
    ("UTF-16", "-p 0", "a\r\n".encode("utf-16"), None),
    ("blank lines", "-p 0", b"\na\n\n\r\n \nb\n\n", None),
    ("blank lines with -Z", "-p 0 -Z", b"a\n\nb\n", None),
    ("blank lines with -K", "-p 0 -K :", b"k:a\n\nl:b\n", values(b"a", b"b")),
    ("blank lines with -J", "-p 0 -J", b'\n{"payload":"a"}\n\n', values(b"a")),
    ("binary", "-p 0", b"\0\xff\x80\n\x1b[0m\n", values(b"\0\xff\x80", b"\x1b[0m")),
    ("a long line", "-p 0", b"x" * 300000 + b"\ny\n", values(b"x" * 300000, b"y")),
    ("too long a line", "-p 0", b"x" * 3000000 + b"\n", {"status": 1}),
    ("keys", "-K :", b"".join(b"key%d:a:b\n" % number for number in range(12)), None),
    ("empty keys and values", "-p 1 -K :", b":a\nk:\nbare\n", None),
    ("null keys and values", "-p 1 -K : -Z", b":a\nk:\n", pairs((None, b"a"), (b"k", None))),
    ("a fixed key", "-k fixed", b"a\nb\n", None),
    ("a default key", r"-p 2 -k fixed -K '\t'", b"k\ta\nb\n", pairs((b"k", b"a"), (b"fixed", b"b"))),
    ("long delimiters", "-p 0 -K '=>' -D '<>'", b"k=>a\n<>l=>b<", None),
    ("NUL as delimiter", r"-p 0 -D '\0'", b"a\nb\0c\0", values(b"a\nb", b"c")),
    ("headers", "-p 0 -H a=1 -H a=2=3 -H empty=", b"a\n", None),
    ("long flags", "--partition 1 --key k --header a=1 --acks 1 --quiet --set linger.ms=1", b"a\n", None),
    *((codec, "-p 0 -z " + codec, b"ab" * 500 + b"\n", values(b"ab" * 500)) for codec in ("gzip", "snappy", "lz4", "zstd")),
    ("files", "-p 0 one.bin two.txt empty", b"", values(FILES["one.bin"], FILES["two.txt"], b"")),
    ("lines of files", "-p 0 -l two.txt two.txt", b"", values(b"c", b"d", b"c", b"d")),
    ("a pipe as a file", "-p 0 /dev/stdin", b"a\nb\n", values(b"a\nb\n")),
    ("a missing file", "-p 0 missing", b"", {"status": 1}),
    ("JSON", "-J", b'{"partition":2,"key":"k","payload":{"a":1},"headers":{"h":"v"},"ts":%d}\n{"partition":1,"payload":null}\n' % TIME, None),
    ("JSON with base64", "-p 0 -J", b'{"value_base64":"AP8=","headers":["h","v"]}\n', values(b"\0\xff")),
    ("bad JSON", "-p 0 -J", b'{"payload":"a"}\n{"payload\n{"payload":"b"}\n', None),
    ("Avro", "-p 0 -s value=avro -r $REGISTRY --value-schema 1", b'{"id":7}\n', values(b"\0\0\0\0\1\x0e")),
    ("bad Avro", "-p 0 -s value=avro -r $REGISTRY --value-schema 1", b'{"id":7}\n{"id":"x"}\n{"id":8}\n', {"status": 1}),
    ("a transaction", "-p 0 -X transactional.id=$NAME", b"a\nb\n", values(b"a", b"b")),
    ("a file of Java", "-p 0 -F java.properties", b"ab" * 500 + b"\n", None),
    ("a file of kcat", "-p 0 -F kcat.conf", b"a\n", values(b"a")),
    ("an unknown flag", "--nonsense", b"a\n", {"status": 2}),
    ("an unknown codec", "-z nonsense", b"a\n", None),
    ("an unknown setting", "-X nonsense=1", b"a\n", None),
    ("a format", r"-p 0 -f '%k %s{hex}\n'", b"k 00ff\n", pairs((b"k", b"\0\xff"))),
    ("offsets", "-p 1 -O", b"a\nb\n", None),
]

# The name, the arguments, and the right result. The group $NAME has committed offset 1 of "plain", and $NAME.conf names that group.
ALL = "-o beginning -e"
CONSUME = [
    ("everything", "plain " + ALL, {"status": 0, "output": b"0\n1\n2\n3\n4\n"}),
    ("from the end", "plain -e", {"output": b""}),
    *(("-o " + where, "plain -e -o " + where, None) for where in ("2", "-2", "-9", "5", "end", "s@%d" % (TIME + 3000), "nonsense")),
    ("a range", "plain -p 0 -o 1:3 -e", {"output": b"1\n2\n"}),
    ("until a time", "plain -o beginning -o e@%d -e" % (TIME + 2000), None),
    ("a count", "-t plain -o beginning -c 2", {"output": b"0\n1\n"}),
    ("long flags", "--topic plain --partition 0 --offset 1 --count 9 --exit --quiet --format '%o;'", None),
    ("one partition", "wide -p 1 " + ALL, {"output": b"second\n"}),
    ("a missing partition", "wide -p 7 " + ALL, None),
    ("a missing topic", "missing " + ALL, None),
    ("odd records", "odd " + ALL, None),
    ("JSON", "odd -J " + ALL, None),
    ("keys", r"odd -K '\t' -D '\0' " + ALL, None),
    ("nulls", "odd -Z -K : " + ALL, None),
    ("a format", r"odd -f '%t %p %o %T %k %s %K %S %R %h %%\r\n' " + ALL, None),
    ("encodings", r"odd -f '%k{hex} %s{base64} %T{iso} %T{strftime:%H:%M}' -c 1 " + ALL, {"output": b"6b YQ0KYg== 2023-11-14T22:13:20.000Z 22:13"}),
    ("an unknown placeholder", "odd -f %y " + ALL, None),
    ("a number", "avro -s key=int32 -K : " + ALL, None),
    ("not a number", "plain -s value=int64 " + ALL, None),
    ("Avro", "avro -s value=avro -r $REGISTRY " + ALL, {"output": b'{"id":7}\n'}),
    ("Avro as JSON", "avro -J -s value=avro -r $REGISTRY " + ALL, None),
    ("transactions", "txn " + ALL, {"output": b"committed\n"}),
    ("aborted records", "txn --uncommitted " + ALL, {"output": b"aborted\ncommitted\n"}),
    ("a full disk", "-G $NAME plain -e > /dev/full", {"status": 1, "committed": [1]}),
    ("a group and a pipe", "-G $NAME plain " + ALL, {"status": 2, "output": b"", "committed": [1]}),
    ("a group", "-G $NAME plain --commit-unread " + ALL, {"status": 0, "output": b"1\n2\n3\n4\n", "committed": [5]}),
    ("a group with a count", "-G $NAME plain -c 2", {"status": 0, "output": b"1\n2\n", "committed": [3]}),
    ("a group with JSON", "-G $NAME plain -e -J --commit-unread", {"committed": [5]}),
    ("a group with a file as output", "-G $NAME plain -e > $NAME.out", {"status": 0, "committed": [5]}),
    ("a group with KIP-848", "-G $NAME plain -e -X group.protocol=consumer --commit-unread", {"committed": [5]}),
    ("a group without commits", "-G $NAME plain -e -X enable.auto.commit=false", None),
    ("a group with a new topic", "-G $NAME odd --commit-unread " + ALL, None),
    ("a group with an offset", "-G $NAME plain -o 3 -e", {"status": 2, "committed": [1]}),
    ("stored offsets", "plain -F $NAME.conf -o stored -e --commit-unread", {"status": 0, "output": b"1\n2\n3\n4\n", "committed": [5]}),
    ("a look with a group's file", "plain -F $NAME.conf -o -2 -e", {"status": 0, "output": b"3\n4\n", "committed": [1]}),
    ("a pattern", "'^pla.*' " + ALL, {"status": 0, "output": b"0\n1\n2\n3\n4\n"}),
    ("a list of partitions", "wide -p 1-2 " + ALL, None),
]


def prepare(site):
    for name, data in FILES.items():
        (site.home / name).write_bytes(data)
    Schemas(site).register("avro-value", avro_record("Bill", "id"))
    client = site.client()
    odd = [Sent(b"a\r\nb", [("h", b"v"), ("h", None), ("bytes", b"\xff")]), Sent(None, [], b""), Sent(b"", [], None),
           Sent(b"\0\xff", [], b"\x80"), Sent('"é\\\x1b'.encode(), [])]
    for topic, records in {"plain": [Sent(b"%d" % number, []) for number in range(5)], "odd": odd,
                           "avro": [Sent(b"\0\0\0\0\1\x0e", [], b"\0\0\1\0")]}.items():
        create(client, topic, {"retention.ms": "-1"})
        assert client.produce(topic, batch_of(records, step_ms=1000, timestamp=TIME))[0] == 0
    create(client, "wide", partitions=3)
    for partition, value in enumerate((b"first", b"second")):
        assert client.produce("wide", batch_of([Sent(value, [])]), partition)[0] == 0
    create(client, "txn")
    for value in b"aborted", b"committed":
        writer = Producer(client, "writer")
        assert writer.send("txn", [value])[0] == 0 and writer.end(value == b"committed") == 0
    Producer(client, "writer")  # which waits for the last marker


def produce(site, name, arguments, stdin):
    create(site.client(), name, {"retention.ms": "-1"}, 3)
    return site.shell("penstock produce -t $NAME " + arguments, name, stdin) | {"stored": site.stored(name, 3)}


def consume(site, name, arguments):
    (site.home / (name + ".conf")).write_text("group.id=%s\n" % name)
    groups = GroupClient(site.port)
    groups.find_coordinator(name)
    assert groups.commit(name, {("plain", 0): 1}) == 0
    return site.shell("penstock consume " + arguments, name) | {"committed": site.committed(name)}


def run_cases(release):
    site, results = Installation(release), {}
    prepare(site)
    for command, cases in (produce, PRODUCE), (consume, CONSUME):
        for number, (name, *arguments, _) in enumerate(cases):
            results["%s: %s" % (command.__name__, name)] = command(site, "%s-%d" % (command.__name__, number), *arguments)
    site.stop()
    return results


@needs_earlier_release
def the_records_agree():
    compare("records", observe(run_cases),
            {"%s: %s" % (command, case[0]): case[-1] for command, cases in (("produce", PRODUCE), ("consume", CONSUME)) for case in cases if case[-1]})


the_records_agree()

"""The test messages, the checks of what clients read back, and the table of suites. See README.md."""
import os, random, re, shutil, subprocess, sys, tempfile, time
from collections.abc import Callable

from tests import ROOT
from tests.clients import applications, cleaners, comparisons, decoders, exactly_once, members, old_clients, own_settings, queues, secured, sign_on, turns
from tests.clients import gaps, moving, moving_cluster, streams_groups, undelete
from tests.clients.connect_guide import connect_guide
from tests.clients.generated_clients import generated_python, generated_typescript
from tests.clients.install import INSTALL, Failure, Skip, command, go, java, librdkafka, need, node, python, tail
from tests.clients.kafka import Kafka
from tests.clients.kerberos import kerberos
from tests.clients.librdkafka_tests import librdkafka_tests
from tests.clients.mixed import mixed_groups
from tests.clients.proxy import ResettingProxy
from tests.clients.registry_clients import registry_clients
from tests.clients.streams_tests import streams_tests
from tests.clients.tiered import tiered
from tests.harness import penstock
from tests.harness.batches import batch, raw_batches

HERE = os.path.dirname(os.path.abspath(__file__))

RUNS = ["plain", "none", "gzip", "snappy", "lz4", "zstd"]
CODEC_BITS = {"plain": 0, "none": 0, "gzip": 1, "snappy": 2, "lz4": 3, "zstd": 4}
MESSAGES, LARGE_INDEX, FROM_OFFSET, FROM_TIME_INDEX = 300, 200, 57, 120
LARGE_BYTES = 1000 * 1000
PROGRAM_SECONDS = 180


# ---- test messages ----

def tohex(data):
    return "-" if data is None else data.hex()


def message(timestamp, key, value, headers=()):
    pairs = ",".join("%s=%s" % (name.encode().hex(), tohex(data)) for name, data in headers)
    return "%s\t%s\t%s\t%s" % (timestamp, tohex(key), tohex(value), pairs)


def messages(has_all_nulls=True):
    """Returns the lines of the message file, and a timestamp between two messages. Only the timestamps vary between calls:
    they start an hour ago, so that retention does not delete the messages, and are 10 ms apart. If has_all_nulls is false,
    no header value is null and no message lacks both key and value, because some clients refuse to send those."""
    draw = random.Random(20)
    start_ms = int(time.time() * 1000) - 3600 * 1000
    lines = []
    for i in range(MESSAGES):
        key = [b"key-%d" % i, None, b"", draw.randbytes(20)][i % 4]
        value = b"value %d " % i + (draw.randbytes(draw.randrange(400)) if i % 2 else b"compresses well " * (i % 50))
        headers = []
        if i % 3 == 0:
            headers = [("trace", b"%d" % i), ("trace", draw.randbytes(8)), ("gr\u00f6\u00dfe", b"")]
            headers += [("null", None)] if has_all_nulls else []
        if i % 10 == 5 and (has_all_nulls or key is not None):
            value = None
        if i % 10 == 7:
            value = b""
        if i == LARGE_INDEX:
            value = draw.randbytes(LARGE_BYTES)
        lines.append(message(start_ms + 10 * i, key, value, headers))
    return lines, start_ms + 10 * FROM_TIME_INDEX - 3


# ---- checks ----

def check_read_back(path, first, sent):
    """Checks that the file which a client wrote holds the sent messages from index `first` to the end."""
    if not os.path.exists(path):
        raise Failure("nothing was read back: no " + os.path.basename(path))
    with open(path) as f:
        got = f.read().splitlines()
    expected = ["%d\t%s" % (first + i, text) for i, text in enumerate(sent[first:])]
    for have, want in zip(got, expected):
        if have != want:
            raise Failure("%s: read back %.300s where %.300s was sent" % (os.path.basename(path), have, want))
    if len(got) != len(expected):
        raise Failure("%s: %d messages where %d were sent" % (os.path.basename(path), len(got), len(expected)))


def batches(client, topic):
    """Returns (base offset, attributes, producer ID) for every batch."""
    offset, found = 0, []
    while True:
        error, high_watermark, data = client.fetch(topic, offset, 0, 4 << 20)
        if error:
            raise Failure("fetch of %s: error %d" % (topic, error))
        if offset >= high_watermark:
            return found
        for raw in raw_batches(data):
            found.append((raw.base, raw.attributes, raw.producer))
            offset = raw.end


def check_batches(broker, topic, run, is_idempotent):
    """Checks that the stored batches have the codec that the client was told to use, and a producer ID if it is idempotent."""
    client = broker.client()
    found = batches(client, topic)
    client.close()
    codecs = {attributes & 7 for _, attributes, _ in found}
    # A client may send a batch uncompressed if compression does not shrink it.
    if CODEC_BITS[run] not in codecs or not codecs <= {0, CODEC_BITS[run]}:
        raise Failure("the batches have codecs %s, not %d" % (sorted(codecs), CODEC_BITS[run]))
    for base, _, producer_id in found:
        if (producer_id >= 0) != is_idempotent:
            raise Failure("the batch at %d has producer id %d" % (base, producer_id))


# ---- a suite ----

class Suite:
    """One client's tests, with their own daemons, scratch directory and log."""

    def __init__(self, name, build, logs, report):
        self.name, self.logs, self.report = name, logs, report
        self.scratch = tempfile.mkdtemp(prefix="penstock-clients-")
        self.log = os.path.join(logs, name + ".log")
        self.brokers, self.failures = [], 0
        open(self.log, "wb").close()
        penstock.BUILD = build

    def close(self):
        """Kills the remaining daemons. Keeps the logs only if a test failed."""
        for broker in self.brokers:
            if broker.process and broker.is_alive():
                broker.kill()
        shutil.rmtree(self.scratch, ignore_errors=True)
        for log in [self.log] + [broker.log for broker in self.brokers]:
            if not self.failures:
                os.remove(log)

    def broker(self, name="broker", settings=()):
        return self.adopt(penstock.Broker(name, settings), name)

    def adopt(self, broker, name):
        """Gives a broker that has not started its data directory and its log."""
        broker.dir = os.path.join(self.scratch, name)
        broker.log = os.path.join(self.logs, "%s-%s.log" % (self.name, name))
        open(broker.log, "wb").close()
        self.brokers.append(broker)
        return broker

    def test(self, name, function, *arguments):
        """Runs one test and reports it in one line. Returns True if it passed."""
        started, outcome, reason = time.monotonic(), "ok", ""
        try:
            function(*arguments)
        except Skip as skip:
            outcome, reason = "skip", str(skip)
        except (Failure, AssertionError, OSError, subprocess.SubprocessError) as error:
            outcome, reason = "FAIL", "%s: %s" % (type(error).__name__, error)
            self.failures += 1
        self.report(outcome, "%s: %s" % (self.name, name), time.monotonic() - started, reason, self.log)
        return outcome == "ok"

    def run(self, arguments):
        with open(self.log, "a") as f:
            f.write("$ %s\n" % " ".join(arguments))
        code = command(arguments, self.log, PROGRAM_SECONDS, self.scratch)
        if code != 0:
            raise Failure("%s exited with %d: %s" % (os.path.basename(arguments[0]), code, tail(self.log)))

    def output(self, arguments, stdin=b""):
        """Runs a program and returns its standard output. Its standard error goes to the log."""
        with open(self.log, "ab") as log:
            log.write(("$ %s\n" % " ".join(arguments)).encode())
            log.flush()
            process = subprocess.run(arguments, input=stdin, stdout=subprocess.PIPE, stderr=log, cwd=self.scratch,
                                     timeout=PROGRAM_SECONDS)
            log.write(process.stdout[:10000] + b"\n")
        if process.returncode != 0:
            raise Failure("%s exited with %d: %s" % (os.path.basename(arguments[0]), process.returncode, tail(self.log)))
        return process.stdout


def address(broker):
    return "127.0.0.1:%d" % broker.port


# ---- round trips ----

class RoundTrip:
    """Sends the messages through one client, once per run, to the topics NAME-RUN of a daemon."""

    def __init__(self, suite, has_all_nulls=True, has_idempotence=True):
        self.suite, self.has_idempotence = suite, has_idempotence
        self.broker = suite.broker("broker", ["group.initial.rebalance.delay.ms=0"]).start()
        self.queue = own_settings.Queue(self.broker, suite.name)
        self.sent, self.from_time_ms = messages(has_all_nulls)
        self.path = os.path.join(suite.scratch, "messages")
        with open(self.path, "w") as f:
            f.writelines(line + "\n" for line in self.sent)

    def program(self, program, mode, out, runs):
        folder = os.path.join(self.suite.scratch, out)
        os.makedirs(folder, exist_ok=True)
        self.suite.run(program(mode, address(self.broker), self.path, folder, str(FROM_OFFSET), str(self.from_time_ms),
                               self.suite.name, *runs))

    def check_stored(self, run):
        check_batches(self.broker, "%s-%s" % (self.suite.name, run), run, self.has_idempotence and run != "plain")

    def check_read(self, out, run):
        folder = os.path.join(self.suite.scratch, out)
        check_read_back(os.path.join(folder, run + ".offset"), FROM_OFFSET, self.sent)
        check_read_back(os.path.join(folder, run + ".time"), FROM_TIME_INDEX, self.sent)

    def check(self, out, run):
        self.check_stored(run)
        self.check_read(out, run)

    def read_queue(self, program: Callable[..., list[str]]) -> None:
        """Both reads begin at offset 0. The program takes the end offset from the length of the message file."""
        records, path = self.queue.complete(), os.path.join(self.suite.scratch, "queue-messages")
        with open(path, "w") as f:
            f.write((message(0, b"k", b"v") + "\n") * (records[-1].offset + 1))
        self.suite.run(program("consume", address(self.broker), path, self.suite.scratch, "0", str(self.queue.expired_ms), self.suite.name,
                               own_settings.RUN))
        for start in ("offset", "time"):
            with open(os.path.join(self.suite.scratch, "%s.%s" % (own_settings.RUN, start))) as f:
                got = f.read().splitlines()
            assert got == ["%d\t%s" % (one.offset, message(one.timestamp, one.key, one.value, one.headers)) for one in records], got


READS_QUEUE = "reads a delay topic from behind its TTL"


def round_trip(program, install, has_all_nulls=True, has_idempotence=True, runs=RUNS):
    def run_suite(suite):
        INSTALL[install]()
        trip = RoundTrip(suite, has_all_nulls, has_idempotence)
        if suite.test("the program succeeds", trip.program, program, "both", "out", runs):
            for run in runs:
                suite.test(run, trip.check, "out", run)
        if install != "java":  # the suite "queues" has a JVM for that
            suite.test(READS_QUEUE, trip.read_queue, program)
        suite.test("the daemon stops cleanly", trip.broker.stop)
    return run_suite


KAFKAJS_RUNS = [run for run in RUNS if run != "lz4"]  # see README.md


def kafkajs(suite):
    """kafkajs can consume only in a group. librdkafka also reads back the messages that kafkajs produced."""
    INSTALL["node"]()
    trip = RoundTrip(suite, False)
    main = lambda *arguments: node("kafkajs.js", *arguments)

    def read_with_librdkafka():
        INSTALL["librdkafka"]()
        trip.program(librdkafka, "consume", "librdkafka", KAFKAJS_RUNS)

    def read_with_kafkajs():
        trip.program(main, "consume", "kafkajs", KAFKAJS_RUNS)

    if suite.test("the producer succeeds", trip.program, main, "produce", "kafkajs", KAFKAJS_RUNS):
        for run in KAFKAJS_RUNS:
            suite.test("%s, stored" % run, trip.check_stored, run)
        for reader, function in (("librdkafka", read_with_librdkafka), ("kafkajs", read_with_kafkajs)):
            if suite.test("read by %s" % reader, function):
                for run in KAFKAJS_RUNS:
                    suite.test("%s, read by %s" % (run, reader), trip.check_read, reader, run)
    suite.test(READS_QUEUE, trip.read_queue, main)
    suite.test("the daemon stops cleanly", trip.broker.stop)


# ---- kcat: it cannot set timestamps, and it relies on auto-created topics ----

KCAT_FORMAT = "%o %T %K %S [%h]\\n%k%s\\n"


def parse_kcat(data):
    """Returns (offset, timestamp, key, value, headers) for every message that kcat printed with KCAT_FORMAT."""
    at, found = 0, []
    while at < len(data):
        end = data.index(b"]\n", at)
        offset, timestamp_ms, key_bytes, value_bytes, headers = data[at:end].split(b" ", 4)
        at = end + 2
        parts = []
        for length in (int(key_bytes), int(value_bytes)):
            parts.append(None if length < 0 else data[at:at + length])
            at += max(length, 0)
        assert data[at:at + 1] == b"\n", (at, data[at:at + 20])
        at += 1
        found.append((int(offset), int(timestamp_ms), *parts, headers[1:]))
    return found


def kcat_run(suite, broker, run):
    topic = "kcat-" + run
    base = ["kcat", "-b", address(broker), "-t", topic, "-p", "0"]
    codec = "none" if run == "plain" else run
    produce = base + ["-P", "-z", codec, "-X", "enable.idempotence=" + ("false" if run == "plain" else "true"), "-X",
                      "message.max.bytes=1048576"]
    draw = random.Random(21)
    expected = [(b"key %d" % i, b"value %d " % i + b"compresses well " * i, b"") for i in range(100)]
    lines = b"".join(key + b"\t" + value + b"\n" for key, value, _ in expected)
    lines += b"null value\t\n" + b"\tnull key\n"
    expected += [(b"null value", None, b""), (None, b"null key", b"")]
    suite.output(produce + ["-K", "\t", "-Z"], lines)
    suite.output(produce + ["-H", "name=value", "-H", "name=again", "-k", "with headers"], b"headed\n")
    expected.append((b"with headers", b"headed", b"name=value,name=again"))
    large = os.path.join(suite.scratch, "large")
    with open(large, "wb") as f:
        f.write(draw.randbytes(LARGE_BYTES))
    suite.output(produce + [large])
    with open(large, "rb") as f:
        expected.append((None, f.read(), b""))

    consume = base + ["-C", "-q", "-e", "-f", KCAT_FORMAT, "-X", "check.crcs=true"]
    everything = parse_kcat(suite.output(consume + ["-o", "beginning"]))
    if [(entry[0], *entry[2:]) for entry in everything] != [(i, *entry) for i, entry in enumerate(expected)]:
        raise Failure("the messages read back differ from those sent")
    if parse_kcat(suite.output(consume + ["-o", str(FROM_OFFSET)])) != everything[FROM_OFFSET:]:
        raise Failure("wrong messages from offset %d" % FROM_OFFSET)
    middle_ms = everything[102][1]  # the message from the second kcat call
    later = [entry for entry in everything if entry[1] >= middle_ms]
    if len(later) == len(everything) or parse_kcat(suite.output(consume + ["-o", "s@%d" % middle_ms])) != later:
        raise Failure("wrong messages from time %d" % middle_ms)
    check_batches(broker, topic, run, run != "plain")


def kcat(suite):
    need("kcat")
    broker = suite.broker().start()
    queue = own_settings.Queue(broker, "kcat")

    def read_queue() -> None:
        queue.complete()
        printed = suite.output(["kcat", "-b", address(broker), "-t", queue.topic, "-C", "-q", "-e", "-o", "0", "-X", "auto.offset.reset=error"])
        assert printed.split() == own_settings.VALUES, printed

    for run in RUNS:
        suite.test(run, kcat_run, suite, broker, run)
    suite.test(READS_QUEUE, read_queue)
    suite.test("the daemon stops cleanly", broker.stop)


# ---- Kafka's own tools ----

def kafka_tools(suite):
    INSTALL["java"]()
    broker = suite.broker().start()
    server = ["--bootstrap-server", address(broker)]
    tool = lambda name, *arguments: suite.output(java(name, *arguments)).decode()
    topics = lambda *arguments: tool("org.apache.kafka.tools.TopicCommand", *server, *arguments)
    configs = lambda *arguments: tool("org.apache.kafka.tools.ConfigCommand", *server, "--entity-type", "topics", "--entity-name",
                                      "tools", *arguments)
    dump = lambda *arguments: tool("org.apache.kafka.tools.DumpLogSegments", *arguments)
    file = lambda name: os.path.join(broker.dir, "tools-0", "0" * 20 + name)

    def expect(pattern, text, count=1):
        found = len(re.findall(pattern, text, re.M))
        if found != count:
            raise Failure("%d lines match %s, not %d, in: %.600s" % (found, pattern, count, text))

    def topic_command():
        topics("--create", "--topic", "tools", "--partitions", "1", "--replication-factor", "1", "--config",
               "index.interval.bytes=100")
        topics("--alter", "--topic", "tools", "--partitions", "3")
        topics("--create", "--topic", "gone")
        topics("--delete", "--topic", "gone")
        expect(r"^(tools|gone)$", topics("--list"))
        text = topics("--describe", "--topic", "tools")
        expect(r"PartitionCount: 3\s+ReplicationFactor: 1\s+Configs: .*index.interval.bytes=100", text)
        expect(r"Topic: tools\s+Partition: [012]\s+Leader: 1\s+Replicas: 1\s+Isr: 1", text, 3)

    def config_command():
        configs("--alter", "--add-config", "retention.ms=123456789,max.message.bytes=2000000")
        configs("--alter", "--delete-config", "max.message.bytes")
        text = configs("--describe")
        expect(r"^  retention.ms=123456789 sensitive=false", text)
        expect(r"max.message.bytes", text, 0)

    def get_offset_shell():
        client = broker.client()
        now_ms = int(time.time() * 1000)
        for i in range(5):
            values = [b"%d" % (10 * i + j) for j in range(10)]
            producer = client.init_producer_id() + (0,)
            error, _ = client.produce("tools", batch(values, now_ms + i, producer))
            assert error == 0, error
        client.close()
        offsets = lambda *arguments: tool("org.apache.kafka.tools.GetOffsetShell", *server, "--topic", "tools",
                                          *arguments).splitlines()
        assert offsets() == ["tools:0:50", "tools:1:0", "tools:2:0"], offsets()
        by_time = offsets("--partitions", "0", "--time", str(now_ms + 2))
        assert by_time == ["tools:0:20"], by_time
        assert offsets("--partitions", "0", "--time", "earliest") == ["tools:0:0"]

    def dump_log():
        text = dump("--deep-iteration", "--print-data-log", "--files", file(".log"))
        payloads = re.findall(r"^\| offset: (\d+) .*payload: (\d+)$", text, re.M)
        assert payloads == [(str(i), str(i)) for i in range(50)], payloads
        expect(r"^baseOffset: .*isvalid: true", text, 5)

    def dump_indexes():
        text = dump("--index-sanity-check", "--files", file(".index") + "," + file(".timeindex"))
        expect(r"passed sanity check", text, 2)
        text = dump("--files", file(".index"))
        expect(r"^offset: \d+ position: \d+", text, 4)
        expect(r"Mismatch|Index offset", text, 0)
        text = dump("--files", file(".timeindex"))
        expect(r"^timestamp: [1-9]\d+ offset: \d+", text, 4)
        expect(r"Found timestamp mismatch|out of order|does not", text, 0)

    def dump_snapshot():
        text = dump("--files", os.path.join(broker.dir, "tools-0", "%020d.snapshot" % 50))
        expect(r"^producerId: \d+ producerEpoch: 0 .* firstSequence: 0 lastSequence: 9 lastOffset: \d*9 ", text, 5)

    def dump_metadata():
        folder = os.path.join(broker.dir, "__cluster_metadata-0")
        logs = [os.path.join(folder, name) for name in sorted(os.listdir(folder)) if name.endswith(".log")]
        text = dump("--cluster-metadata-decoder", "--files", ",".join(logs))
        expect(r'"type":"TOPIC_RECORD".*"name":"tools"', text)
        expect(r'"type":"PARTITION_RECORD"', text, 4)
        expect(r"(?i)error|unknown|isvalid: false", text, 0)

    suite.test("TopicCommand creates, alters, lists, describes, deletes", topic_command)
    suite.test("ConfigCommand alters and describes", config_command)
    suite.test("GetOffsetShell finds the earliest and latest offsets, and offsets by timestamp", get_offset_shell)
    suite.test("the daemon stops cleanly", broker.stop)
    suite.test("DumpLogSegments reads the log", dump_log)
    suite.test("DumpLogSegments reads the indexes", dump_indexes)
    suite.test("DumpLogSegments reads the producer snapshot", dump_snapshot)
    suite.test("DumpLogSegments reads the metadata log", dump_metadata)


# ---- connection resets ----

RESET_MESSAGES = 20000


def reset_run(suite, name, program, idempotence):
    """Produces numbers through the resetting proxy. Returns the numbers in the log, in order."""
    proxy = ResettingProxy(seed=22)
    broker = suite.broker(name, ["advertised.listeners=PLAINTEXT://127.0.0.1:%d" % proxy.port]).start()
    client = broker.client()
    assert client.create_topic("ordered")[0] == 0
    proxy.start(broker.port)
    suite.run(program("ordered", "127.0.0.1:%d" % proxy.port, "ordered", str(RESET_MESSAGES), idempotence))
    proxy.stop()
    values = [int(value.split()[0]) for value in client.read_all("ordered")]
    client.close()
    broker.stop()
    if proxy.in_request < 10 or proxy.in_response < 10:
        raise Failure("the proxy interrupted only %d requests and %d responses" % (proxy.in_request, proxy.in_response))
    return values


def idempotent(suite, name, program):
    values = reset_run(suite, name, program, "true")
    if values != list(range(RESET_MESSAGES)):
        first = next((i for i, value in enumerate(values) if value != i), len(values))
        raise Failure("%d messages, %d duplicates, %d lost, order broken at %d: %s" % (
            len(values), len(values) - len(set(values)), RESET_MESSAGES - len(set(values)), first,
            values[first:first + 5]))


def duplicates_without(suite, name, program):
    values = reset_run(suite, name, program, "false")
    if len(values) == len(set(values)):
        raise Failure("no duplicates without idempotence: the proxy did not force a resend")


def resets(suite):
    def with_librdkafka(function):
        INSTALL["librdkafka"]()
        function(suite, function.__name__, librdkafka)

    def with_java():
        INSTALL["java"]()
        idempotent(suite, "java", lambda *arguments: java("RoundTrip", *arguments))

    suite.test("librdkafka, not idempotent, sends twice", with_librdkafka, duplicates_without)
    suite.test("librdkafka, idempotent, sends each once and in order", with_librdkafka, idempotent)
    suite.test("Java, idempotent, sends each once and in order", with_java)


# ---- libpenstock against Apache Kafka ----

KAFKA_SETTINGS = ["auto.create.topics.enable=false", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=5",
                  "group.consumer.min.heartbeat.interval.ms=100", "group.consumer.heartbeat.interval.ms=500"]


def apache_kafka(suite):
    """Runs the tests of libpenstock and the command line against Apache Kafka instead of penstockd."""
    INSTALL["java"]()
    kafka = Kafka(os.path.join(suite.scratch, "kafka"), KAFKA_SETTINGS)

    def try_program(name):
        script = os.path.join(os.path.dirname(HERE), "integration", name + ".py")
        program = os.path.join(penstock.BUILD, "tests", "integration", name)
        if not os.path.exists(script) and not os.path.exists(program):
            raise Skip("not built: make unit-bins")
        arguments = [sys.executable, script] if os.path.exists(script) else [program]
        if command(arguments, suite.log, PROGRAM_SECONDS, suite.scratch,
                   {"PENSTOCK_TEST_BOOTSTRAP": address(kafka), "PENSTOCK_BUILD": penstock.BUILD,
                    "PENSTOCK_TMP": suite.scratch, "PYTHONPATH": ROOT}) != 0:
            raise Failure(tail(suite.log))

    try:
        kafka.start()
        for name in ("library/test_client_producer", "library/test_client_consumer", "library/test_client_group",
                     "library/test_client_admin", "cli/test_cli"):
            suite.test(name, try_program, name)
        mixed_groups(suite, address(kafka))
    finally:
        kafka.stop()


def mixed(suite):
    broker = suite.broker("broker", ["group.initial.rebalance.delay.ms=0"]).start()
    mixed_groups(suite, address(broker))
    suite.test("the daemon stops cleanly", broker.stop)


# These suites start an Apache Kafka broker.
KAFKA_SUITES = {
    "answers": comparisons.responses,
    "same-tools": comparisons.tools,
    "apache-kafka": apache_kafka,
    "cleaners": cleaners.cleaners,
    "gaps-kafka": gaps.gaps_in_kafka,
    "mirror-kafka": moving.moving,
    "mirror-kafka-cluster": moving_cluster.moving_cluster,
    **queues.KAFKA_SUITES,
    "streams-kafka": streams_groups.interchange,
    "streams-tool": streams_groups.tool,
}

SUITES = {
    "kcat": kcat,
    "librdkafka": round_trip(librdkafka, "librdkafka"),
    "confluent-kafka": round_trip(lambda *arguments: python("client_confluent.py", *arguments), "python"),
    "kafka-python": round_trip(lambda *arguments: python("client_kafka_python.py", *arguments), "python", False),
    "aiokafka": round_trip(lambda *arguments: python("client_aiokafka.py", *arguments), "python", False),
    "java": round_trip(lambda *arguments: java("RoundTrip", *arguments), "java"),
    "kafka-tools": kafka_tools,
    "franz-go": round_trip(lambda *arguments: go("franz-go", *arguments), "go"),
    "sarama": round_trip(lambda *arguments: go("sarama", *arguments), "go"),
    "kafka-go": round_trip(lambda *arguments: go("kafka-go", *arguments), "go", has_idempotence=False),
    "kafkajs": kafkajs,
    "platformatic": round_trip(lambda *arguments: node("platformatic.js", *arguments), "node"),
    "groups-mixed": mixed,
    "resets": resets,
    "gaps": gaps.gaps,
    "undelete": undelete.on_one_node,
    "generated-typescript": generated_typescript,
    "decoders": decoders.decoders,
    "secured": secured.secured,
    "kerberos": kerberos,
    "hello": connect_guide,
    "secure-guide": secured.guide,
    "sign-on": sign_on.sign_on,
    **KAFKA_SUITES,
    "streams": applications.streams,
    "streams-groups": streams_groups.single_node,
    "connect": applications.connect,
    **old_clients.SUITES,
    **members.SUITES,
    **exactly_once.SUITES,
    **queues.SUITES,
}

# These suites run only when they are named in full, because they are slow or need extra tools.
LONG_SUITES = {
    "librdkafka-tests": librdkafka_tests("classic"),
    "librdkafka-tests-848": librdkafka_tests("consumer"),
    "streams-tests": streams_tests,
    "streams-cluster": streams_groups.cluster,
    "undelete-cluster": undelete.on_three_nodes,
    "own-tools": comparisons.own_tools,
    "schema-pairs": decoders.schema_pairs,
    "generated-python": generated_python,
    "protoc": decoders.protoc,
    "registry-clients": registry_clients,
    "turns": turns.turns,
    "tiered": tiered,
    **old_clients.NAMED_SUITES,
}

"""A power loss takes a topic's newest records, and the log continues after a gap. Every client must pass that gap. See README.md."""
import itertools
import os
import signal
import time
from pathlib import Path

from tests.clients.applications import Counting, Processes
from tests.clients.install import CACHE, INSTALL, Failure, go, java, need, node
from tests.clients.kafka import Kafka
from tests.clients.members import SETTINGS, penstock_member
from tests.harness import penstock
from tests.harness.admin import create
from tests.harness.batches import batch, raw_batches
from tests.harness.client import Client
from tests.harness.groups import GroupClient
from tests.harness.metrics import scrape
from tests.harness.penstock import wait_for
from tests.harness.transactions import Producer

AFTER_GAP = 2000000
OLD, KEPT, NEW = 20, 10, 5
QUIET_FETCHES = 3
MEMBERS = {
    "penstock": (None, penstock_member),
    "librdkafka": ("librdkafka", lambda *words: [os.path.join(CACHE, "librdkafka-member"), *words]),
    "java": ("java", lambda *words: java("Member", *words)),
    "franz-go": ("go", lambda *words: go("franz-go", "member", *words)),
    "sarama": ("go", lambda *words: go("sarama", "member", *words)),
    "kafkajs": ("node", lambda *words: node("kafkajs_member.js", *words)),
}


def started(suite, name: str, *settings: str) -> penstock.Broker:
    settings = [*SETTINGS, "offsets.topic.num.partitions=1", "replica.high.watermark.checkpoint.interval.ms=50", *settings]
    return suite.adopt(penstock.Broker(name, settings, http=True), name).start()


def send(broker: penstock.Broker, numbers: range) -> list[int]:
    client = broker.client()
    return [client.produce("numbers", batch([b"%d" % number], keys=[b"%d" % number]))[1] for number in numbers]


def lose_end(broker: penstock.Broker) -> None:
    checkpoint = Path(broker.dir, "replication-offset-checkpoint")
    wait_for(lambda: checkpoint.exists() and "numbers 0 %d\n" % OLD in checkpoint.read_text(), "the checkpoint")
    broker.lose_power()
    broker.lose_journal()
    segment = Path(broker.dir, "numbers-0", "%020d.log" % 0)
    os.truncate(segment, sum(len(raw.data) for raw in itertools.islice(raw_batches(segment.read_bytes()), KEPT)))
    broker.start(broker.port)


def wait_until_passed(members: Processes, broker: penstock.Broker) -> None:
    """A client that stays in front of the gap's marker gets it again with every fetch."""
    since = [0, 0]

    def has_passed() -> bool:
        samples = scrape(broker)
        read = samples.get('penstock_topic_read_bytes_total{topic="numbers"}', 0)
        fetches = samples.get('penstock_request_seconds_count{api="Fetch"}', 0)
        if read != since[0]:
            since[:] = read, fetches
        return read > 0 and fetches >= since[1] + QUIET_FETCHES
    members.wait_for(has_passed, "the member to pass the gap")


def expect_numbers(members: Processes, out: str, wanted: list[int]) -> None:
    def numbers() -> list[int]:
        return [int(line.split()[2]) for line in Path(out).read_text().splitlines(True) if line.endswith("\n")] if os.path.exists(out) else []

    members.wait_for(lambda: wanted[-1] in numbers(), "record %d" % wanted[-1])
    if numbers() != wanted:
        raise Failure("the member has got %s instead of %s" % (numbers(), wanted))


def members_pass(suite, name: str) -> None:
    """One member is inside the gap when the broker returns, and passes it before any record follows. Another begins at offset 0."""
    installer, program = MEMBERS[name]
    if installer:
        INSTALL[installer]()
    broker = started(suite, name)
    create(broker.client(), "numbers")
    send(broker, range(OLD))
    first, second = (os.path.join(suite.scratch, name + ending) for ending in ("-first", "-second"))
    with Processes(suite) as members:
        members.start(program("127.0.0.1:%d" % broker.port, "numbers", "first", first, "classic", "-"))
        expect_numbers(members, first, list(range(OLD)))
        wait_for(lambda: committed(broker, "first") == OLD, "the commit", 60)
        lose_end(broker)
        wait_until_passed(members, broker)
        assert send(broker, range(OLD, OLD + NEW))[0] == AFTER_GAP
        expect_numbers(members, first, list(range(OLD + NEW)))
        members.start(program("127.0.0.1:%d" % broker.port, "numbers", "second", second, "classic", "-"))
        expect_numbers(members, second, [*range(KEPT), *range(OLD, OLD + NEW)])
    broker.stop()


def committed(broker: penstock.Broker, group: str) -> int:
    return GroupClient(broker.port).committed(group).get(("numbers", 0), (-1, ""))[0]


def kcat_reaches_the_end(suite) -> None:
    need("kcat")
    broker = started(suite, "kcat")
    create(broker.client(), "numbers")
    send(broker, range(OLD))
    lose_end(broker)
    for level in "read_committed", "read_uncommitted":
        lines = suite.output(["kcat", "-C", "-b", "127.0.0.1:%d" % broker.port, "-t", "numbers", "-e", "-q", "-X", "isolation.level=" + level])
        assert list(map(int, lines.split())) == list(range(KEPT)), lines
    broker.stop()


def streams_restores(suite) -> None:
    """An instance processes nothing until it has read its changelogs up to their ends, and each of those ends with a gap."""
    INSTALL["java"]()
    broker = started(suite, "streams")
    with Counting(suite, "127.0.0.1:%d" % broker.port, "at_least_once") as counting:
        first = counting.add_instance()
        counting.send_and_wait("the first counts")
        counting.end(first, signal.SIGTERM)
        broker.stop()
        lines = Path(broker.dir, "replication-offset-checkpoint").read_text().splitlines()
        changelogs = [line.split()[:2] for line in lines if "-changelog " in line]
        assert len(changelogs) == Counting.PARTITIONS, lines
        text = "".join("%s %s 100000\n" % (topic, partition) for topic, partition in changelogs)
        Path(broker.dir, "replication-offset-checkpoint").write_text("0\n%d\n%s" % (len(changelogs), text))
        broker.start(broker.port)
        assert all(broker.client().list_offset(topic, -1, int(partition))[2] == AFTER_GAP for topic, partition in changelogs)
        counting.add_instance()
        counting.send_and_wait("the counts after the restore")
    broker.stop()


def gaps(suite) -> None:
    for name in MEMBERS:
        suite.test(name + ": members pass the gap", members_pass, suite, name)
    suite.test("kcat reaches the end of a log that ends with a gap", kcat_reaches_the_end, suite)
    suite.test("Kafka Streams restores changelogs that end with a gap", streams_restores, suite)


def kafka_takes_over(suite) -> None:
    """Kafka recovers the directory after a kill, serves both sides of the gap, and compacts the marker. It also loads the transactions after a gap."""
    INSTALL["java"]()
    broker = started(suite, "kafka", "transaction.state.log.num.partitions=1")
    Producer(broker.client(), "before")
    broker.stop()
    Path(broker.dir, "replication-offset-checkpoint").write_text("0\n1\n__transaction_state 0 1000\n")
    producer_id = Producer(broker.start().client(), "after").id
    assert broker.has_logged("log.end.missing")
    create(broker.client(), "numbers", {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0", "segment.ms": "60000"})
    send(broker, range(OLD))
    lose_end(broker)
    send(broker, range(OLD, OLD + NEW))
    group = GroupClient(broker.port)
    group.find_coordinator("g")
    assert group.commit("g", {("numbers", 0): AFTER_GAP}) == 0
    broker.kill()
    kafka = Kafka(os.path.join(suite.scratch, "apache"), ["log.cleaner.backoff.ms=100"], data=broker.dir)
    try:
        client = Client(kafka.start().port)
        later = batch([b"99"], int(time.time() * 1000) + 120000, keys=[b"0"])  # it begins a new segment
        assert wait_for(lambda: (result := client.produce("numbers", later))[0] == 0 and result, "the leader", 60) == (0, AFTER_GAP + NEW)
        cleaned = Path(broker.dir, "cleaner-offset-checkpoint")
        wait_for(lambda: "numbers 0 %d\n" % (AFTER_GAP + NEW) in cleaned.read_text(), "Kafka's cleaner", 120)
        wanted = [*range(KEPT), *range(OLD, OLD + NEW), 99]
        words = ["consume", "numbers", "-o", "beginning", "-e", "-q"]
        assert list(map(int, suite.output([os.path.join(penstock.BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % kafka.port]).split())) == wanted
        assert GroupClient(kafka.port).committed("g")["numbers", 0][0] == AFTER_GAP, "Kafka ignores our field in the commit's record"
        assert Producer(client, "after").id == producer_id
    finally:
        kafka.stop()


def gaps_in_kafka(suite) -> None:
    suite.test("Apache Kafka opens, serves and compacts a log with a gap", kafka_takes_over, suite)

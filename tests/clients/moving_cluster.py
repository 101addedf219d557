"""Running applications move from three brokers of Apache Kafka, whose busy topics have filled their retention. See README.md."""
import contextlib
import functools
import os
import signal
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.clients.applications import SECONDS, Counting, Processes
from tests.clients.install import INSTALL, KAFKA_VERSION, go, java, python
from tests.clients.moving import QUICK_GROUPS, address
from tests.cluster.nodes import eventually
from tests.cluster.scenarios.kafka_source import KRaftSource
from tests.harness import ageing, penstock
from tests.harness.messages import ask
from tests.harness.mirroring import EARLIEST, LATEST, assert_exact, committed_records, end_offsets, mirror_settings, when_available
from tests.histories.checks import Finding, Sent, check_log, check_offsets

PARTITIONS, MIB = 3, 1 << 20
# A round is smaller than the retention, so the retention cannot overtake a reader that has had all earlier rounds.
ROUND_RECORDS, KEY_BYTES = 12, 50000
BUSY = {"segment.bytes": str(MIB), "retention.bytes": str(MIB), "file.delete.delay.ms": "1000", "flush.messages": "50", "segment.ms": "3600000",
        "compression.type": "uncompressed", "max.message.bytes": "900000", "message.timestamp.before.max.ms": "86400000"}
STREAMS_TOPICS = "numbers", "counts", "counts-digits-repartition", "counts-counts-changelog"
TOPIC, GROUP = 2, 32
OWN_SOURCES = {TOPIC: 1, GROUP: 8}  # DYNAMIC_TOPIC_CONFIG and DYNAMIC_GROUP_CONFIG

WRITERS = {
    "java": lambda servers, topic: java("org.apache.kafka.tools.ConsoleProducer", "--bootstrap-server", servers, "--topic", topic, "--sync",
                                        "--reader-property", "parse.key=true", "--command-property", "linger.ms=0",
                                        "--command-property", "enable.idempotence=true", "--command-property", "request.timeout.ms=30000"),
    "librdkafka": functools.partial(python, "writer_confluent.py"),
    "kafka-go": functools.partial(go, "kafka-go", "write")}
READERS = {
    "java": lambda *arguments: java("Member", *arguments, "consumer", "-"),
    "librdkafka": lambda *arguments: python("member_confluent.py", *arguments, "consumer", "-"),
    "kafka-go": lambda *arguments: go("kafka-go", "member", *arguments, "classic", "patient")}  # a name only gives it a long session


class Flow(Processes):
    """One client writes a busy topic, and another reads it in a group of the same name."""

    def __init__(self, suite, writing: str, reading: str) -> None:
        super().__init__(suite)
        self.name, self.writing, self.reading = "%s-to-%s" % (writing, reading), WRITERS[writing], READERS[reading]
        self.sent, self.outputs = [], []

    def connect(self, servers: str) -> None:
        self.outputs.append(Path(self.suite.scratch, "%s-%d.txt" % (self.name, len(self.outputs))))
        self.outputs[-1].touch()
        self.reader = self.start(self.reading(servers, self.name, self.name, str(self.outputs[-1])))
        self.writer = self.start(self.writing(servers, self.name), subprocess.PIPE)

    def write_round(self) -> None:
        for _ in range(ROUND_RECORDS):
            self.sent.append(b"%d" % len(self.sent))
            self.writer.stdin.write(b"%s\t%s\n" % (self.sent[-1].ljust(KEY_BYTES, b"."), self.sent[-1]))
        self.writer.stdin.flush()

    def received(self) -> list[tuple[int, int, bytes]]:
        lines = [line.split(b" ", 2) for path in self.outputs for line in path.read_bytes().split(b"\n")[:-1]]
        return [(int(partition), int(offset), value) for partition, offset, value in lines]

    def await_reader(self) -> None:
        self.wait_for(lambda: {value for *_, value in self.received()} >= set(self.sent), "the records of " + self.name)

    def leave_with_backlog(self) -> None:
        self.end(self.reader, signal.SIGTERM)
        self.write_round()
        self.writer.stdin.close()
        assert self.writer.wait(SECONDS) == 0, "the writer of %s has failed" % self.name
        self.running.remove(self.writer)

    def findings(self) -> list[Finding]:
        """The writer chooses the partitions, and only the records of one partition have an order."""
        received = self.received()
        partitions = {value: partition for partition, _, value in received}
        found = check_log(self.name, [Sent(value, producer=partitions.get(value)) for value in self.sent], [one[1:] for one in received])
        for index in range(PARTITIONS):
            found += check_offsets("%s-%d" % (self.name, index), [one[1:] for one in received if one[0] == index])
        return found


@contextlib.contextmanager
def traffic(flows: list[Flow]) -> Iterator[None]:
    """The writers keep writing during the block. After it, the readers have had every record."""
    has_ended = threading.Event()

    def keep_busy(flow: Flow) -> None:
        flow.await_reader()
        while not has_ended.is_set():
            flow.write_round()
            flow.await_reader()
    with ThreadPoolExecutor(len(flows)) as pool:
        results = pool.map(keep_busy, flows)
        try:
            yield
        finally:
            has_ended.set()
            list(results)


def offsets_of(side, flows: list[Flow], which: int = LATEST) -> dict[tuple[str, int], int]:
    return when_available(lambda: {(flow.name, index): offset for flow in flows for index, offset in end_offsets(side, flow.name, which).items()},
                          "the offsets of the busy topics", SECONDS)


def await_retention(side, flows: list[Flow], offsets: dict[tuple[str, int], int]) -> None:
    """Waits until every partition starts above its offset."""
    for key, offset in offsets.items():
        flows[0].wait_for(lambda key=key, offset=offset: when_available(lambda: end_offsets(side, key[0], EARLIEST), key[0])[key[1]] > offset,
                          "the retention of %s-%d" % key)


def settings_of(client, kind: int, name: str) -> list[dict]:
    (result,) = ask(client, "DescribeConfigs", 4, {"resources": [{"resourceType": kind, "resourceName": name, "configurationKeys": None}]})["results"]
    assert result["errorCode"] == 0, result
    return result["configs"]


def dropped_settings(source: KRaftSource, target, kind: int, names: list[str]) -> list[str]:
    wanted = {(name, one["name"], one["value"]) for name in names for one in settings_of(source.any(), kind, name)
              if one["configSource"] == OWN_SOURCES[kind]}
    found = {(name, one["name"], one["value"]) for name in names for one in settings_of(target.client(), kind, name)}
    assert wanted, "the source has no settings to compare"
    return ["%s lacks %s=%s" % setting for setting in sorted(wanted - found)]


def wrong_counts(target, counting: Counting) -> list[Finding]:
    """The application's cache is off, so each input gives one output."""
    sent = [Sent(b"%d %d" % (digit, count + 1), producer=digit) for digit in range(10) for count in range(counting.sent)]
    return check_log("counts", sent, [(one.offset, one.value) for one in committed_records(target, "counts")])


def mirror(suite, target, *words: str) -> bytes:
    return suite.output([os.path.join(penstock.BUILD, "penstock"), "mirror", *words, "-b", address(target)])


def copy_while_busy(suite, source: KRaftSource, flows: list[Flow], counting: Counting):
    """Returns the target. A race would not repeat itself, so the test holds the first copy until the retention has overtaken it."""
    await_retention(source, flows, offsets_of(source, flows, EARLIEST))
    properties = os.path.join(suite.scratch, "source.properties")
    mirroring = mirror_settings(properties, source.mirror_ports, None, source.properties)
    target = suite.broker("target", [*QUICK_GROUPS, ageing.FREQUENT_CHECKS, *mirroring]).start()
    counting.wait_for(lambda: all(offsets_of(target, flows).values()), "the beginning of the copy")
    target.process.send_signal(signal.SIGSTOP)
    counting.send_and_wait("the counts at the source")
    await_retention(source, flows, offsets_of(source, flows))
    target.process.send_signal(signal.SIGCONT)
    ends = offsets_of(source, flows)
    counting.wait_for(lambda: all(end >= ends[key] for key, end in offsets_of(target, flows).items()), "the copy to go on after the retention")
    eventually(lambda: mirror(suite, target, "status", "--max-lag", "0s"), SECONDS, "the status of the busy copies")
    counting.send()
    mirror(suite, target, "verify", "--source", properties)
    return target


def move_applications(suite, source: KRaftSource, flows: list[Flow], counting: Counting) -> None:
    names = [flow.name for flow in flows]
    for flow in flows:
        source.create_topic(flow.name, PARTITIONS, 3, BUSY)
        source.cli("configs", "set", "-G", flow.name, "consumer.session.timeout.ms=55000")
        flow.connect(counting.servers)
    instance = counting.add_instance()
    with traffic(flows):
        counting.send_and_wait("the first counts")
        target = copy_while_busy(suite, source, flows, counting)

    for flow in flows:
        flow.leave_with_backlog()
    counting.end(instance, signal.SIGTERM)
    counting.send()
    mirror(suite, target, "promote", "--execute")
    problems = dropped_settings(source, target, TOPIC, [*names, *STREAMS_TOPICS]) + dropped_settings(source, target, GROUP, names)
    for topic in STREAMS_TOPICS:  # each side trims the busy topics by itself now, so their readers judge those
        assert_exact(source, target, topic, until=end_offsets(source, topic))
    source.kill(*source.nodes)

    counting.servers = address(target)
    counting.add_instance()
    for flow in flows:
        flow.connect(counting.servers)
    with traffic(flows):
        await_retention(target, flows, offsets_of(target, flows))
        counting.send_and_wait("the counts after the move")
    problems += wrong_counts(target, counting) + [finding for flow in flows for finding in flow.findings()]
    assert not problems, "; ".join(map(str, problems))
    mirror(suite, target, "status")  # the source is off, which is no fault after a finished move
    target.stop()


def moving_cluster(suite) -> None:
    for client in "java", "python", "go":
        INSTALL[client]()
    with contextlib.ExitStack() as stack:
        source = stack.enter_context(KRaftSource(KAFKA_VERSION, os.path.join(suite.scratch, "kafka")))
        source.grant_rights("DESCRIBE_CONFIGS Group *", "DESCRIBE_CONFIGS Cluster", "DESCRIBE Cluster")
        # kafka-go hands control records to its application, so it reads the topic of an idempotent producer.
        flows = [stack.enter_context(Flow(suite, *pair)) for pair in (("java", "kafka-go"), ("kafka-go", "librdkafka"), ("librdkafka", "java"))]
        counting = stack.enter_context(Counting(suite, address(source.nodes[1]), "exactly_once_v2", [
            "statestore.cache.max.bytes=0", "repartition.purge.interval.ms=200", "commit.interval.ms=500", "transaction.timeout.ms=60000"]))
        suite.test("no record is lost, repeated or invented, and no setting is dropped", move_applications, suite, source, flows, counting)

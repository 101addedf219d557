"""Java applications move from Apache Kafka to a mirror of it, and nothing is missing or repeated. See README.md."""
import os
import signal
from pathlib import Path

from tests.clients.applications import Counting, Processes
from tests.clients.install import INSTALL, java
from tests.clients.kafka import Kafka
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.groups import GroupClient
from tests.harness.mirroring import EARLIEST, assert_exact, committed_records, end_offsets, mirror_settings, when_available

PARTITIONS, BATCH_RECORDS = 3, 50
QUICK_GROUPS = ["group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2"]


def address(node) -> str:
    return "127.0.0.1:%d" % node.port


def start_target(suite, kafka: Kafka, name: str, topics: str):
    settings = mirror_settings(os.path.join(suite.scratch, name + ".properties"), kafka, topics)
    return suite.broker(name, [*QUICK_GROUPS, *settings]).start()


def move_group(suite, kafka: Kafka, protocol: str) -> None:
    """The group leaves Kafka with records still to read. It goes on in the copy, first before the promotion and then after it."""
    topic = group = "orders-" + protocol
    sent, outputs = [], []

    def send(node) -> None:
        for partition in range(PARTITIONS):
            values = [b"%d" % number for number in range(len(sent), len(sent) + BATCH_RECORDS)]
            first = when_available(lambda partition=partition: end_offsets(node, topic), "the leaders")[partition]
            assert Client(node.port).produce(topic, batch(values), partition) == (0, first)
            sent.extend("%d %d %s" % (partition, first + index, value.decode()) for index, value in enumerate(values))

    def received() -> list[str]:
        return [line for path in outputs if path.exists() for line in path.read_text().splitlines()]

    def consume(node, *steps) -> None:
        """Runs a member until it has read what was sent, and what each step adds."""
        outputs.append(Path(suite.scratch, "%s-%d.txt" % (group, len(outputs))))
        with Processes(suite) as members:
            member = members.start(java("Member", address(node), topic, group, str(outputs[-1]), protocol, "-"))
            for step in (lambda: None, *steps):
                step()
                members.wait_for(lambda: set(received()) >= set(sent), "the records of " + topic)
            members.end(member, signal.SIGTERM)
        assert sorted(received()) == sorted(sent), "%d records were read, and %d were sent" % (len(received()), len(sent))

    create(Client(kafka.port), topic, partitions=PARTITIONS)
    target = start_target(suite, kafka, group, topic)
    send(kafka)
    consume(kafka, lambda: send(kafka))
    send(kafka)
    # The groups' offsets are copied every few seconds, so an operator waits for them before a group moves.
    when_available(lambda: copied_offsets(target, group) == [2 * BATCH_RECORDS] * PARTITIONS, "the offsets of " + group)
    consume(target, lambda: send(kafka))
    send(kafka)
    target.cli("mirror", "promote", "--execute")
    assert_exact(kafka, target, topic, until=end_offsets(kafka, topic))
    consume(target, lambda: send(target))
    target.stop()


def copied_offsets(target, group: str) -> list[int]:
    client = GroupClient(target.port)
    client.find_coordinator(group)
    return [offset for offset, _ in client.committed(group).values()]


def move_streams(suite, kafka: Kafka) -> None:
    """An instance is killed at the source during a long transaction, which then times out. The application leaves with input
    still to process, and restores its counts from the copy of the changelog. Its cache is off, so each input gives one output."""
    target = start_target(suite, kafka, "streams", "numbers|counts.*")
    settings = ["statestore.cache.max.bytes=0", "repartition.purge.interval.ms=200"]
    with Counting(suite, address(kafka), "exactly_once_v2", settings) as counting:
        doomed = counting.add_instance("commit.interval.ms=8000", "transaction.timeout.ms=10000")
        counting.send()
        counting.wait_for(lambda: any(when_available(lambda: end_offsets(kafka, "counts-digits-repartition"), "Streams' topics", 180).values()),
                          "an open transaction")
        counting.end(doomed, signal.SIGKILL)
        instance = counting.add_instance()
        counting.send_and_wait("the counts at the source")
        counting.wait_for(lambda: any(end_offsets(kafka, "counts-digits-repartition", EARLIEST).values()), "a purge of the repartition topic")
        counting.send()
        counting.end(instance, signal.SIGTERM)
        counting.send()
        target.cli("mirror", "promote", "--execute")
        for topic in "numbers", "counts", "counts-digits-repartition", "counts-counts-changelog":
            assert_exact(kafka, target, topic, until=end_offsets(kafka, topic))
        counting.servers = address(target)
        counting.add_instance()
        counting.send_and_wait("the counts after the move")
        results = [one.value.split() for one in committed_records(target, "counts")]
        for digit in range(10):
            assert [int(count) for key, count in results if int(key) == digit] == list(range(1, counting.sent + 1)), "the counts of %d" % digit
    target.stop()


def moving(suite) -> None:
    INSTALL["java"]()
    kafka = Kafka(os.path.join(suite.scratch, "kafka"), QUICK_GROUPS).start()
    try:
        for protocol in "classic", "consumer":
            suite.test("a group goes on at the same record (%s)" % protocol, move_group, suite, kafka, protocol)
        suite.test("Streams counts each record once", move_streams, suite, kafka)
    finally:
        kafka.stop()

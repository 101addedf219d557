#!/usr/bin/env -S PYTHONPATH=. python3
"""A mirror of Apache Kafka is exact, or it stops and says why. tests/harness/mirroring.py is the judge.

All cases of a release share one source. $PENSTOCK_CASE selects a case, and $PENSTOCK_RELEASE a release."""
import contextlib
import functools
import itertools
import json
import os
import re
import signal
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.clients.install import KAFKA_VERSION
from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import GROUP, Producer
from tests.cluster.scenarios.kafka_source import PASSWORD, UNCLEAN, KRaftSource, Source, TieredSource, ZooKeeperSource, await_in_sync, elect
from tests.harness import admin, ageing, seeding
from tests.harness.batches import CONTROL, GZIP, Sent, batch, batch_of
from tests.harness.client import Client
from tests.harness.decompression import CODECS
from tests.harness.groups import commit_request
from tests.harness.messages import ask
from tests.harness.mirroring import EARLIEST, Target, assert_exact, await_copy, committed_records, end_offsets, mirror_settings, read_log, records_of
from tests.harness.penstock import TMP, Broker, reserve_port, run
from tests.harness.restoring import BackedUpBroker
from tests.harness.scram_client import scram
from tests.harness.seeding import Brokers
from tests.harness.tiering import EARLIEST_LOCAL, listed_offset

OLD_RELEASE = "3.9.1"
POLICY_VIOLATION = 44
WATCH_SECONDS = 8  # a broker asks the coordinator about a transaction that has been open for five seconds
LONG_MS = 900000  # the timeout of a transaction that stays open
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "200", "min.cleanable.dirty.ratio": "0"}
NUMBERS = itertools.count(1)


class BackedUpTarget(Target, BackedUpBroker):
    keeps_gaps = True


class Case:
    """The topics and the targets of one case. Its targets mirror only its own topics."""

    def __init__(self, source: Source) -> None:
        self.source, self.prefix, self.brokers = source, "c%d-" % next(NUMBERS), []
        source.forget()

    def topic(self, name: str, replicas: list[list[int]] | None = None, settings: dict[str, str] | None = None) -> str:
        """Creates a topic at the source. By default it has one partition, on the node that is killed least."""
        topic = self.prefix + name
        self.source.create(topic, replicas or [[1]], settings)
        eventually(lambda: end_offsets(self.source, topic))
        return topic

    def target(self, kind: type[Target] = Target, topics: str = "", starts: bool = True) -> Target:
        target = kind(self.source.mirror_ports, "%starget%d" % (self.prefix, len(self.brokers)),
                      ["node.id=1", ageing.FREQUENT_CHECKS, "log.cleaner.backoff.ms=100"], topics or self.prefix + ".*", self.source.properties)
        self.brokers.append(target)
        return target.start() if starts else target

    def producer(self, name: str, side: Brokers | None = None) -> Producer:
        return Producer(side or self.source, self.prefix + name, bool(side) or self.source.release != OLD_RELEASE, LONG_MS)

    def write(self, topic: str, *values: bytes, partition: int = 0, **more) -> None:
        """Writes each value in a batch of its own."""
        for value in values:
            self.source.write(topic, batch([value], **more), partition)

    def end(self, producer: Producer, commit: bool = True) -> None:
        """Kafka writes the markers after it has responded, so this waits for them."""
        producer.end(commit)
        eventually(lambda: producer.ask("DescribeTransactions", 0, {"transactionalIds": [producer.txn_id]}, lambda found: found["transactionStates"][0][
            "errorCode"])["transactionStates"][0]["transactionState"].startswith("Complete"), 60, "the markers of " + producer.txn_id)


# ---- what the cases share ----

def values_of(side, topic: str, partition: int = 0) -> list[bytes]:
    return [one.value for one in committed_records(side, topic, partition)]


def routes_to(target: Target) -> Brokers:
    return Brokers({1: target})


def await_state(target: Target, topic: str, state: str, reason: str) -> None:
    def has_state() -> bool:
        lines = [json.loads(line) for line in target.mirror("status", "-J", status=None).stdout.splitlines()]
        assert any((line.get("topic"), line.get("state")) == (topic, state) for line in lines), lines
        return True
    eventually(has_state, 60, "the state %s of %s" % (state, topic))
    status = target.mirror("status", topic, status=1)
    assert re.search(reason, status.stdout + status.stderr), status


def await_stop(target: Target, topic: str, reason: str, kept: list) -> None:
    """The copy stops, the status fails with the reason, and the copy still has exactly the batches `kept`."""
    await_state(target, topic, "stopped", reason)
    assert [raw.data for raw in read_log(target, topic).batches] == [raw.data for raw in kept], topic


def effective_settings(client: Client, topic: str, *names: str) -> dict[str, str]:
    resource = {"resourceType": admin.TOPIC, "resourceName": topic, "configurationKeys": list(names)}
    return {one["name"]: one["value"] for one in ask(client, "DescribeConfigs", 4, {"resources": [resource]})["results"][0]["configs"]}


def await_settings(source: Source, target: Target, topic: str) -> None:
    names = ("retention.ms", "retention.bytes", "cleanup.policy", "delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms",
             "message.timestamp.type", "max.message.bytes")

    def are_equal() -> bool:
        wanted, found = (effective_settings(client, topic, *names) for client in (source.any(), target.client()))
        assert found == wanted and len(wanted) == len(names)
        return True
    eventually(are_equal, 120, "the settings of " + topic)


def commit(source: Source, group: str, topic: str, offset: int, metadata: str) -> None:
    request = commit_request(group, {(topic, 0): offset}, metadata) | {"generationIdOrMemberEpoch": -1}
    request["topics"][0]["partitions"][0]["committedLeaderEpoch"] = 7
    source.ask_coordinator(group, GROUP, "OffsetCommit", 8, request, lambda found: found["topics"][0]["partitions"][0]["errorCode"])


def position(side: Brokers, group: str, topic: str) -> tuple[int, int, str]:
    request = {"groupId": group, "topics": [{"name": topic, "partitionIndexes": [0]}]}
    part = side.ask_coordinator(group, GROUP, "OffsetFetch", 7, request)["topics"][0]["partitions"][0]
    return part["committedOffset"], part["committedLeaderEpoch"], part["metadata"]


def promote(side: Brokers, *flags: str) -> str:
    side.forget()
    return side.cli("mirror", "promote", "--execute", *(flags if "--force" in flags else ("--idle", "1s", "--allow-no-groups", *flags)))


def write_as_old_producers(case: Case, topic: str, ids: range) -> None:
    """A new producer with one of these ids looks like a retry if the id is even, and like a fenced producer if it is odd."""
    for one in ids:
        case.write(topic, b"old", producer=(one, one % 2 * 5, 0), keys=[b"old %d" % one])


def check_new_producers(side: Brokers, topic: str, ids: range) -> None:
    side.forget()
    for one in ids:
        side.write(topic, batch([b"new %d" % one], producer=(one, 0, 0), keys=[b"new %d" % one]))
    eventually(lambda: values_of(side, topic)[-len(ids):] == [b"new %d" % one for one in ids], what="the records of producers %s" % ids)


@contextlib.contextmanager
def steady_transactions(case: Case, topic: str, partitions: int) -> Iterator[Callable[[], None]]:
    """Writes transactions to the source, and aborts every third. It yields a function that waits for three more of them."""
    def write() -> None:
        producer = case.producer("steady")
        producer.routes = Brokers(case.source.nodes)
        while not is_over.wait(0.1):
            for partition in range(partitions):
                producer.send(topic, partition, [b"%d" % len(done)] * 3)
            case.end(producer, len(done) % 3 != 2)
            done.append(None)

    def await_more() -> None:
        goal = len(done) + 3
        eventually(lambda: len(done) >= goal or writer.done() and writer.result(), 180, "more transactions")

    done, is_over = [], threading.Event()
    with ThreadPoolExecutor(1) as pool:
        writer = pool.submit(write)
        try:
            await_more()
            yield await_more
        finally:
            is_over.set()
    writer.result()


# ---- exact copies ----

def a_seeded_installation_moves(case: Case) -> None:
    """The seed counts the source's ACLs, so this case runs before the mirror has its own."""
    source, seed = case.source, seeding.Seed(case.source, 3)
    source.grant_rights()
    target = case.target(topics="|".join(seeding.TOPICS))
    await_copy(source, target, *seeding.TOPICS)
    ageing.let_retention_run(target)
    copy = routes_to(target)
    seeding.assert_equal(seeding.all_records(copy), seed.records)
    seed.end_open_transaction(True)
    promote(copy)
    assert copy.values("payments") == seed.payments and seeding.group_offsets(copy) == seeding.GROUP_OFFSETS


def the_source_stays_unchanged(case: Case) -> None:
    """Kafka's metadata log shows any new topic, setting or block of producer ids."""
    def state() -> tuple:
        quorum = source.ask_any("DescribeQuorum", 0, {"topics": [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]})
        ends = {name: end_offsets(source, name) for name in source.topic_names() if not name.startswith("__share")}
        return quorum["topics"][0]["partitions"][0]["highWatermark"], ends

    source, topic = case.source, case.topic("orders")
    case.write(topic, b"one", b"two")
    before, target = state(), case.target()
    await_copy(source, target, topic)
    target.mirror("status")
    target.mirror("verify", "--source", target.dir + ".source.properties")
    promote(routes_to(target))
    assert state() == before


def every_codec_and_a_large_batch(case: Case) -> None:
    """Kafka compresses the batches itself, because the topics' settings tell it to."""
    topics = [case.topic(codec, settings={"compression.type": codec}) for codec in CODECS]
    large = case.topic("large", settings={"max.message.bytes": "3000000"})
    stamped = case.topic("stamped", [[2], [3]], {"message.timestamp.type": "LogAppendTime"})
    records = [Sent(b"compresses well " * count, {"trace": b"%d" % count, "none": None}, None if count % 2 else b"key") for count in range(20)]
    target = case.target()
    for topic, attributes in itertools.product([*topics, stamped], (0, GZIP)):
        case.source.write(topic, batch_of([*records, Sent(None, {})], attributes))
    case.write(large, b"small", os.urandom(2500000), b"small")
    for bits, topic in enumerate(topics):
        assert [raw.attributes & 7 for raw in await_copy(case.source, target, topic)[0].batches] == [bits, bits]
    await_copy(case.source, target, large, stamped)
    target.mirror("verify", "--source", target.dir + ".source.properties")


def old_records_settings_and_partitions_follow(case: Case) -> None:
    """Only the default of Kafka's brokers keeps these records, and the log starts in the middle of a batch."""
    source, topic = case.source, case.topic("history")
    for first in range(0, 500, 100):
        source.write(topic, batch([b"%d" % offset for offset in range(first, first + 100)], ageing.days_ago(30)))
    assert source.to(1).delete_records(topic, 150) == (0, 150)
    target = case.target()
    await_copy(source, target, topic)
    ageing.let_retention_run(target)
    assert_exact(source, target, topic)
    await_settings(source, target, topic)
    for start in 150, 250, 500:
        assert source.to(1).delete_records(topic, start) == (0, start)
        eventually(lambda start=start: end_offsets(target, topic, EARLIEST) == {0: start}, 60, "the copy to start at %d" % start)
        assert_exact(source, target, topic)
    assert admin.alter(source.any(), admin.TOPIC, topic, {"retention.ms": -1, "max.message.bytes": 2000000})[0] == 0
    assert source.ask_any("CreatePartitions", 2, {"timeoutMs": 7000, "topics": [{"name": topic, "count": 3, "assignments": None}]})["results"][0][
        "errorCode"] == 0
    eventually(lambda: len(end_offsets(source, topic)) == 3)
    for partition in range(3):
        case.write(topic, b"later", partition=partition)
    await_copy(source, target, topic)
    await_settings(source, target, topic)


def a_compacted_topic_with_gaps(case: Case) -> None:
    """The first copy of month-old records is not too far behind. Then both sides compact while the copy goes on."""
    source, topic = case.source, case.topic("table", settings=COMPACTED)
    rounds = itertools.count()

    def update(timestamp: int | None = None) -> None:
        number = next(rounds)
        source.write(topic, batch([b"%d" % number, b"kept", None], timestamp and timestamp + 1000 * number, keys=[b"hot", b"%d" % number, b"gone"]))

    def has_gaps(side, timestamp: int | None = None) -> bool:
        update(timestamp)
        time.sleep(0.25)  # Kafka rolls a segment by the records' timestamps
        return any(raw.count < raw.end - raw.base for raw in read_log(side, topic).batches[-8:])

    eventually(lambda: has_gaps(source, ageing.days_ago(30)), 90, "a compaction at the source")
    target = case.target()
    await_copy(source, target, topic)
    producer = case.producer("table")
    for outcome in True, False, True:
        producer.send(topic, 0, [b"%r" % outcome])
        case.end(producer, outcome)
        eventually(lambda: has_gaps(source), 90, "another compaction")
        await_copy(source, target.restart(), topic)
    target.mirror("verify", "--source", target.dir + ".source.properties")


def batches_that_kafka_has_emptied(case: Case) -> None:
    """Kafka's cleaner keeps a producer's last batch and its marker even without records. Neither may look like an open transaction."""
    def is_cleaned() -> bool:
        case.write(topic, b"filler", keys=[b"filler"])
        time.sleep(0.5)  # Kafka rolls a segment by the records' timestamps
        return {raw.attributes & CONTROL for raw in read_log(source, topic).batches if raw.count == 0} == {0, CONTROL}

    source, topic = case.source, case.topic("table", settings=COMPACTED | {"delete.retention.ms": "500"})
    case.write(topic, b"replaced", producer=(123456, 0, 0))
    case.producer("fenced").send(topic, 0, [b"hidden"])
    case.producer("fenced")  # Kafka 3.9 keeps an empty marker only if it has raised the producer's epoch
    for name, outcomes in ("first", [False, True]), ("second", [True, False]), ("last", [True]):
        producer = case.producer(name)
        for outcome in outcomes:
            producer.send(topic, 0, [name.encode() if outcome else b"hidden"])
            case.end(producer, outcome)
    eventually(is_cleaned, 90, "empty batches")
    assert admin.alter(source.any(), admin.TOPIC, topic, {"delete.retention.ms": ageing.DAY_MS})[0] == 0
    target = case.target()
    await_copy(source, target, topic)
    case.write(topic, b"later", keys=[b"later"])
    log = await_copy(source, target.restart(), topic)[0]
    assert log.stable == log.end and {b"last", b"hidden"} & set(values_of(target, topic)) == {b"last"}
    target.mirror("verify", "--source", target.dir + ".source.properties")
    promote(routes_to(target))


def a_quota_only_slows_the_copy(case: Case) -> None:
    """Kafka's response to a throttled fetch is empty. A promotion must not take that for the end of the log."""
    def set_quota(remove: bool) -> None:
        change = {"key": "consumer_byte_rate", "value": 100000, "remove": remove}
        entry = {"entity": [{"entityType": "user", "entityName": "mirror"}], "ops": [change]}
        assert source.ask_any("AlterClientQuotas", 1, {"entries": [entry]})["entries"][0]["errorCode"] == 0

    source, topic = case.source, case.topic("orders")
    target = case.target()
    await_copy(source, target, topic)
    set_quota(False)
    try:
        case.write(topic, *[os.urandom(100000)] * 20)
        promote(routes_to(target))
    finally:
        set_quota(True)
    assert_exact(source, target, topic)


def withdrawn_permissions_only_pause_the_copy(case: Case) -> None:
    """Kafka then hides the topic from the list of all topics, as if it had been deleted."""
    source, topic, target = case.source, case.topic("orders"), case.target()
    case.write(topic, b"before")
    await_copy(source, target, topic)
    source.revoke_rights()
    for _ in range(2):
        await_state(target, topic, "waiting", "READ")
        case.write(topic, b"meanwhile")
        assert "READ" in target.mirror("promote", "--execute", "--timeout", "5s", status=1).stderr
        target.restart()
    source.grant_rights()
    await_copy(source, target, topic)


def interleaved_transactions(case: Case) -> None:
    """The judge compares after each step, so also while a marker lies behind an open transaction."""
    source, topic = case.source, case.topic("payments", [[1], [2]])
    first, second, target = case.producer("first"), case.producer("second"), case.target()
    for producer, step in ((first, b"a"), (second, b"b"), (first, b"c"), (first, True), (first, b"d"), (second, False), (second, b"e"),
                           (second, True), (first, False), (first, b"fenced")):
        if isinstance(step, bool):
            case.end(producer, step)
        for partition in (0, 1) if isinstance(step, bytes) else ():
            producer.send(topic, partition, [step])
        await_copy(source, target, topic)
    case.producer("first")
    eventually(lambda: all(read_log(source, topic, index).stable == end for index, end in end_offsets(source, topic).items()))
    await_copy(source, target, topic)
    assert values_of(target, topic, 1) == [b"a", b"c", b"e"]


def an_open_transaction_outlives_restarts_and_a_restore(case: Case) -> None:
    """A producer of the target has the same id, and both transactions commit."""
    def hold_open() -> None:
        end = time.monotonic() + WATCH_SECONDS
        while time.monotonic() < end:
            case.write(topic, b"behind")
            assert await_copy(source, target, topic)[0].stable == 0
            time.sleep(1)

    source, topic, target = case.source, case.topic("payments"), case.target(BackedUpTarget, starts=False)
    settings, target.settings = target.settings, [one for one in target.settings if not one.startswith("penstock.mirror.")]
    target.start()  # with a source, it would give out other ids
    theirs, local, client = case.producer("theirs"), routes_to(target), target.client()
    for _ in range(theirs.id):
        client.init_producer_id()
    ours = case.producer("ours", local)
    assert ours.id == theirs.id
    admin.create(client, "local")
    ours.send("local", 0, [b"ours"])
    theirs.send(topic, 0, [b"theirs"])
    target.settings = settings
    target.restart()
    hold_open()
    target.restart()
    hold_open()
    case.end(ours)
    assert values_of(target, "local") == [b"ours"]
    target.stop()
    target.come_back()
    hold_open()
    source.kill(1)
    source.start(1)
    hold_open()
    case.end(theirs)
    await_copy(source, target, topic)
    assert values_of(target, topic)[0] == b"theirs"


def kills_and_elections_at_the_source(case: Case) -> None:
    source, topic = case.source, case.topic("orders", [[2, 3], [3, 2]])
    target = case.target()
    with steady_transactions(case, topic, 2) as await_more:
        for replicas in [3, 2], [2, 3]:
            elect(source, topic, replicas)
            await_more()
        source.kill(2)
        await_more()
        target.restart()
        source.start(2)
        await_in_sync(source, topic, {2, 3})
        elect(source, topic, [2, 3])
        await_more()
    await_copy(source, target, topic)
    assert read_log(source, topic).epoch > read_log(target, topic).epoch


def kills_and_elections_on_both_sides(case: Case) -> None:
    """The target is a cluster. After the promotion, new producers write under each leader, of which one is a new replica."""
    source, topic, used = case.source, case.topic("orders", [[2, 3], [3, 2]]), case.topic("used")
    write_as_old_producers(case, used, range(80))
    settings = mirror_settings(os.path.join(TMP, case.prefix + "source.properties"), source.mirror_ports, case.prefix + ".*", source.properties)
    with Cluster(os.path.join(TMP, case.prefix + "cluster"), session_ms=6000) as cluster:
        for node_id in 1, 2, 3:
            broker = cluster.add(node_id, [*settings, "default.replication.factor=3", "offsets.topic.replication.factor=3"])
            broker.dir, broker.log = (os.path.join(TMP, case.prefix + os.path.basename(path)) for path in (broker.dir, broker.log))
            broker.start()
        copy, held = Brokers(cluster.brokers), case.producer("held")
        held.send(topic, 1, [b"held"])
        await_copy(source, copy, topic, used)
        with steady_transactions(case, topic, 2) as await_more:
            for order, theirs in ([1, 2, 3], [3, 2]), ([2, 3, 1], [2, 3]), ([3, 1, 2], [3, 2]):
                elect(copy, topic, order)
                await_more()
                cluster.brokers[order[0]].kill()
                elect(source, topic, theirs)
                await_more()
                cluster.brokers[order[0]].start()
                await_in_sync(copy, topic, {1, 2, 3})
        case.end(held)
        commit(source, case.prefix + "group", topic, 4, "words")
        for order in [1, 2, 3], [2, 3, 1], [3, 1, 2]:
            elect(copy, topic, order)
            await_copy(source, copy, topic)
        elect(copy, used, [1, 2])
        promote(copy)
        assert_exact(source, copy, topic, until=end_offsets(source, topic))
        assert values_of(copy, topic, 1)[0] == b"held" and position(copy, case.prefix + "group", topic) == (4, -1, "words")
        check_new_producers(copy, used, range(20))
        elect(copy, used, [2, 1])
        check_new_producers(copy, used, range(20, 40))
        elect(copy, used, [3, 2])
        check_new_producers(copy, used, range(40, 60))
        cluster.brokers[3].kill()
        check_new_producers(copy, used, range(60, 80))


# ---- copies that must stop ----

def an_unclean_election_stops_the_copy(case: Case) -> None:
    """One target sees the shorter log. The other is frozen until the source has reused the offsets, for batches of the same shape."""
    source = case.source
    topics = [case.topic("plain", [[2, 3]]), case.topic("table", [[2, 3]], {"cleanup.policy": "compact"})]
    awake, frozen = case.target(), case.target()
    for topic in topics:
        case.write(topic, b"both")
    source.kill(3)
    for topic in topics:
        await_in_sync(source, topic, {2})
        case.write(topic, b"lost 1", b"lost 2")
    kept = {(target, topic): await_copy(source, target, topic)[0].batches for target in (awake, frozen) for topic in topics}
    frozen.process.send_signal(signal.SIGSTOP)
    source.kill(2)
    source.start(3)
    for topic in topics:
        elect(source, topic, [3], UNCLEAN)
        await_stop(awake, topic, "diverged", kept[awake, topic])
        case.write(topic, b"anew 1", b"anew 2", b"anew 3")
    frozen.process.send_signal(signal.SIGCONT)
    awake.restart()
    source.start(2)
    for (target, topic), batches in kept.items():
        await_stop(target, topic, "diverged", batches)


def the_copy_goes_on_after_deleted_records(case: Case) -> None:
    """A source that starts exactly at the copy's end has lost nothing."""
    source, missed, met = case.source, case.topic("missed"), case.topic("met")
    target = case.target()
    for topic in missed, met:
        case.write(topic, b"copied")
    await_copy(source, target, met, missed)
    target.stop()
    for topic, start in (missed, 3), (met, 1):
        case.write(topic, b"one", b"two", b"three")
        assert source.to(1).delete_records(topic, start) == (0, start)
    await_copy(source, target.start(), met, missed)


def another_topic_stops_the_copy(case: Case) -> None:
    """The new topic begins with the same batch, so only its id tells it apart."""
    source, gone, anew, first = case.source, case.topic("gone"), case.topic("anew"), batch([b"same"])
    target = case.target()
    for topic in gone, anew:
        source.write(topic, first)
    kept = {topic: await_copy(source, target, topic)[0].batches for topic in (gone, anew)}
    for topic in gone, anew:
        assert source.any().delete_topic(topic) == 0
    eventually(lambda: not {gone, anew} & source.topic_names())
    source.write(case.topic("anew"), first)
    case.write(anew, b"more")
    for _ in range(2):
        for topic, batches in kept.items():
            await_stop(target, topic, "no longer has the topic|has another id", batches)
        target.restart()
    assert gone not in source.topic_names()


def another_cluster_stops_the_copy(case: Case) -> None:
    topic, first, other = case.topic("orders"), batch([b"same"]), Broker(case.prefix + "other").start()
    case.brokers.append(other)
    case.source.write(topic, first)
    target = case.target()
    kept = await_copy(case.source, target, topic)[0].batches
    admin.create(other.client(), topic)
    assert [other.client().produce(topic, first)[0] for _ in range(2)] == [0, 0]
    mirror_settings(target.dir + ".source.properties", other)
    await_stop(target.restart(), topic, "names cluster", kept)


def a_lost_tombstone_stops_the_copy(case: Case) -> None:
    """Kafka removes a tombstone while the target is off. The copy's last batch survives, so the position looks right."""
    def has_lost_tombstone() -> bool:
        case.write(topic, b"filler", keys=[b"filler"])
        time.sleep(1)  # Kafka rolls a segment by the records' timestamps
        return all(one.key != b"doomed" for one in records_of(read_log(source, topic).batches))

    source, topic = case.source, case.topic("table", settings=COMPACTED | {"delete.retention.ms": "15000"})
    target = case.target()
    for key in b"doomed", b"last":
        case.write(topic, b"value", keys=[key])
    kept = await_copy(source, target, topic)[0].batches
    target.stop()
    case.write(topic, None, keys=[b"doomed"])
    eventually(has_lost_tombstone, 120)
    await_stop(target.start(), topic, "delete.retention.ms", kept)


# ---- promotion ----

def new_producers_write_after_a_promotion(case: Case) -> None:
    source, topic, table, group = case.source, case.topic("orders"), case.topic("table", settings=COMPACTED), case.prefix + "group"
    for one in topic, table:
        write_as_old_producers(case, one, range(100))
    target = case.target(starts=False).share_producer_ids().start()
    copy = routes_to(target)
    for offset in 50, 10:
        commit(source, group, topic, offset, "at %d" % offset)
        eventually(lambda offset=offset: position(copy, group, topic) == (offset, -1, "at %d" % offset), 90, "the group's offset %d" % offset)
    await_copy(source, target, topic, table)
    assert target.client().produce(topic, batch([b"early"]))[0] == POLICY_VIOLATION
    case.write(topic, b"last")
    commit(source, group, topic, 101, "at the end")
    promote(copy)
    assert_exact(source, target, topic, until={0: 101})
    assert position(copy, group, topic) == (101, -1, "at the end")

    for number in range(20):
        producer_id, epoch = target.client().init_producer_id()
        copy.write(topic, batch([b"plain %d" % number], producer=(producer_id, epoch, 0)))
        producer = case.producer("new %d" % number, copy)
        producer.send(topic, 0, [b"committed %d" % number])
        case.end(producer)
        assert min(producer_id, producer.id) >= 100, "the new ids must be above the old ones"
    assert values_of(target, topic)[101:] == [b"%s %d" % (word, number) for number in range(20) for word in (b"plain", b"committed")]
    case.write(topic, b"too late")
    target.restart()
    check_new_producers(copy, topic, range(40, 60))
    assert b"too late" not in values_of(target, topic)

    def is_cleaned() -> bool:
        copy.write(table, batch([b"filler"]))
        time.sleep(0.1)
        batches = read_log(target, table).batches
        return any(before.end < after.base for before, after in zip(batches, batches[1:]))
    assert admin.alter(target.client(), admin.TOPIC, table, COMPACTED | {"delete.retention.ms": 0})[0] == 0
    eventually(is_cleaned, 60)
    target.kill()
    for snapshot in Path(target.dir).glob(table + "-0/*.snapshot"):
        snapshot.unlink()
    target.start()
    check_new_producers(copy, table, range(20))


def a_forced_promotion_aborts_what_is_open(case: Case) -> None:
    source, topic = case.source, case.topic("payments")
    done, unfinished = case.producer("done"), case.producer("unfinished")
    target = case.target(starts=False).share_producer_ids(done.id).start()  # each of Kafka's brokers has its own block of ids
    unfinished.send(topic, 0, [b"open"])
    done.send(topic, 0, [b"committed"])
    case.end(done)
    await_copy(source, target, topic)
    with reserve_port() as nobody:
        mirror_settings(target.dir + ".source.properties", [nobody.getsockname()[1]])
        copy = routes_to(target.restart())
        promote(copy, "--force")
    case.end(unfinished)
    copy.write(topic, batch([b"new"], producer=(done.id, 0, 0)))
    assert values_of(target, topic) == [b"committed", b"new"]
    assert read_log(target, topic).batches[3].attributes & CONTROL
    assert_exact(source, target, topic, until={0: 3}, committed=False)


def the_mirror_never_tried_to_write(case: Case) -> None:
    """Kafka logs each request that it denies. The test then writes as the mirror's user, to see that such a line is found."""
    source, topic = case.source, case.topic("orders")
    assert source.denied_changes() == []
    with contextlib.closing(Client(source.nodes[1].sasl_port)) as client:
        ask(client, "SaslHandshake", 1, {"mechanism": "SCRAM-SHA-512"})
        assert scram(lambda token: ask(client, "SaslAuthenticate", 1, {"authBytes": token})["authBytes"], "SCRAM-SHA-512", "mirror", PASSWORD)
        assert client.produce(topic, batch([b"forbidden"]))[0] == seeding.TOPIC_AUTHORIZATION_FAILED
    assert eventually(source.denied_changes)


# ---- tiered storage and ZooKeeper ----

def history_comes_from_remote_storage(case: Case) -> None:
    """The target's own topic is not tiered, so it must not get the source's local retention."""
    def is_tiered() -> bool:
        return all(listed_offset(source.any(), topic, EARLIEST_LOCAL, partition) > 4 for partition in range(3))

    source = case.source
    topic = case.topic("history", [[1]] * 3, {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.bytes": "1048576"})
    producer = case.producer("history")
    for outcome in True, False, True, False, True, True:
        for partition in range(3):
            producer.send(topic, partition, [os.urandom(600000)])
        case.end(producer, outcome)
    eventually(is_tiered, 120, "the deletion of the local segments")
    target = case.target()
    await_copy(source, target, topic)
    ageing.let_retention_run(target)
    assert all(log.start == 0 and len(log.committed) == 4 for log in assert_exact(source, target, topic).values())
    target.mirror("verify", "--source", target.dir + ".source.properties")


def topics_without_ids_move(case: Case) -> None:
    source, topic, anew = case.source, case.topic("orders"), case.topic("anew")
    target = case.target()
    for one in topic, anew:
        case.write(one, b"one", b"two")
    kept = await_copy(source, target, topic, anew)[0].batches
    target.stop()
    assert source.any().delete_topic(anew) == 0
    eventually(lambda: case.topic("anew"))
    case.write(anew, b"other 1", b"other 2", b"other 3")
    await_stop(target.start(), anew, "diverged", kept)
    commit(source, "billing", topic, 1, "words")
    promote(routes_to(target), topic)
    assert_exact(source, target, topic, until={0: 2})
    assert position(routes_to(target), "billing", topic) == (1, -1, "words")


def an_old_message_format_stops_the_copy(case: Case) -> None:
    topics = [case.topic("format%d" % magic, settings={"message.format.version": version}) for magic, version in enumerate(("0.9.0", "0.10.2"))]
    target = case.target()
    for topic in topics:
        case.write(topic, b"old")
        await_stop(target, topic, "format 0 or 1", [])


def run_cases(source: Source, *cases: Callable[[Case], None]) -> None:
    def bound(function: Callable[[Case], None]) -> Callable[[], None]:
        @functools.wraps(function)
        def run_case() -> None:
            case = Case(source)
            if isinstance(source, KRaftSource) and function is not a_seeded_installation_moves:
                source.grant_rights()
            try:
                function(case)
                for broker in case.brokers:
                    broker.stop()
            finally:
                for broker in case.brokers:
                    broker.kill()
        return run_case

    cases = [one for one in cases if os.environ.get("PENSTOCK_CASE", one.__name__) == one.__name__]
    if cases and os.environ.get("PENSTOCK_RELEASE", source.release) == source.release:
        print("== " + source.folder.name, flush=True)
        with source:
            run(*map(bound, cases))


CASES = (the_source_stays_unchanged, every_codec_and_a_large_batch, old_records_settings_and_partitions_follow, a_compacted_topic_with_gaps,
         batches_that_kafka_has_emptied, a_quota_only_slows_the_copy, interleaved_transactions, the_copy_goes_on_after_deleted_records,
         another_topic_stops_the_copy, another_cluster_stops_the_copy, a_lost_tombstone_stops_the_copy, new_producers_write_after_a_promotion,
         a_forced_promotion_aborts_what_is_open, an_open_transaction_outlives_restarts_and_a_restore, kills_and_elections_at_the_source,
         an_unclean_election_stops_the_copy, withdrawn_permissions_only_pause_the_copy)

if __name__ == "__main__":
    run_cases(KRaftSource(KAFKA_VERSION, "kafka-" + KAFKA_VERSION), a_seeded_installation_moves, *CASES, kills_and_elections_on_both_sides,
              the_mirror_never_tried_to_write)
    run_cases(KRaftSource(OLD_RELEASE, "kafka-" + OLD_RELEASE), *CASES, the_mirror_never_tried_to_write)
    run_cases(TieredSource(KAFKA_VERSION, "tiered"), history_comes_from_remote_storage)
    run_cases(ZooKeeperSource(OLD_RELEASE, "zookeeper"), topics_without_ids_move, an_old_message_format_stops_the_copy)

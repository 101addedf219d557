"""The back-off, the filter, expiry, ordering by key, priority and dead letters of share groups on three brokers.

Broker 1 leads the topics and is killed. Broker 2 then leads them, and broker 3 is the share coordinator. The settings go through all three."""
import itertools
import time
from collections.abc import Iterator

from tests.cluster.loads.share import ask_share_coordinator, configure, start_group
from tests.cluster.nodes import eventually
from tests.cluster.testbed import BROKERS, Testbed, sanitizer_reports
from tests.harness.admin import GROUP, TOPIC
from tests.harness.client import Client
from tests.harness.penstock import run
from tests.harness.share_client import (
    ACCEPT,
    INVALID_RECORD_STATE,
    REJECT,
    RELEASE,
    Headers,
    Member,
    Partition,
    acks_of,
    find_share_coordinator,
    offsets,
    read_records,
    records_batch,
)

STATE_TOPIC = "__share_group_state"
brokers, names = itertools.cycle(BROKERS), itertools.count()


def member_of(node_id: int, group: str, partitions: list[Partition]) -> Member:
    return Member(Client(bed.node(node_id).port, 120), group, partitions, "m%d" % next(names))


def produce(topic: str, records: list[tuple[bytes | None, Headers]], partition: int = 0, age_ms: int = 0) -> None:
    data = records_batch([(key, b"v", headers) for key, headers in records], timestamp=int(time.time() * 1000) - age_ms)
    assert Client(bed.node(bed.routes.leader(topic, partition)).port, 120).produce(topic, data, partition)[0] == 0


def await_leader(node_id: int, topic: str, partition: int = 0) -> None:
    """A new leader knows its latest offset once its high watermark has caught up."""
    bed.wait(lambda: bed.routes.ask(node_id, "ListOffsets", 6, {"replicaId": -1, "topics": [{"name": topic, "partitions": [
        {"partitionIndex": partition, "timestamp": -1}]}]})["topics"][0]["partitions"][0]["errorCode"] == 0, "broker %d to lead %s" % (node_id, topic))


def create(topic: str, group: str, orders: tuple[list[int], ...] = ([1, 2, 3],)) -> list[Partition]:
    bed.routes.create(topic, orders, through=next(brokers), timeout_ms=60000)
    for index, order in enumerate(orders):
        await_leader(order[0], topic, index)
    return start_group(bed, group, topic, len(orders))


def queue(name: str, settings: dict[str, str]) -> list[Partition]:
    configure(bed, next(brokers), GROUP, name, settings)
    return create(name, name)


def dead_offsets(topic: str, partition: Partition, start: int) -> set[int]:
    """Waits until the group of the same name has reached the start offset."""
    bed.wait(lambda: ask_share_coordinator(bed.routes, "ReadShareGroupStateSummary", topic, partition)["startOffset"] == start, "the dead letters")
    letters = bed.wait(lambda: read_records(bed.routes.to(bed.routes.leader("dlq." + topic, 0)), "dlq." + topic), "the dead letter topic")
    return {int(one.headers["__dlq.errors.offset"]) for one in letters}


# ---- each of these yields once, for the kill ----

def back_off() -> Iterator[None]:
    partitions = queue("backoff", {"penstock.share.retry.backoff.ms": "300,600000"})
    produce("backoff", [(None, {})])
    member = member_of(1, "backoff", partitions)
    assert len(member.take()) == 1
    released = time.monotonic()
    assert member.ack((0, 0, RELEASE)) == 0 and member.take()[0].count == 2 and time.monotonic() - released >= 0.3
    assert member.ack((0, 0, RELEASE)) == 0 and member.fetch(wait_ms=500) == []
    yield
    await_leader(2, "backoff")
    member = member_of(2, "backoff", partitions)
    produce("backoff", [(None, {})])
    assert offsets(member.take()) == [1], "the back-off is stored"


def filter_by_tag() -> Iterator[None]:
    partitions, records = queue("tags", {"penstock.share.filter": "tag:a|b"}), [(None, {"tag": tag}) for tag in (b"a", b"x", b"b", b"x", b"a")]
    produce("tags", records)
    member = member_of(1, "tags", partitions)
    assert offsets(member.take()) == [0, 2, 4] and member.ack((2, 2, ACCEPT)) == 0
    produce("tags", records)
    yield
    await_leader(2, "tags")
    member = member_of(2, "tags", partitions)
    taken = member.take()
    assert offsets(taken) == [0, 4, 5, 7, 9] and member.fetch(acks_of(taken)) == []
    assert ask_share_coordinator(bed.routes, "ReadShareGroupStateSummary", "tags", partitions[0])["startOffset"] == 10


def expiry() -> Iterator[None]:
    """The broker creates the dead letter topic. The third record expires without the first leader having seen it."""
    partitions = queue("expiry", {"penstock.share.expiry.enable": "true", "errors.deadletterqueue.topic.name": "dlq.expiry"})
    produce("expiry", [(None, {"penstock-ttl-ms": ttl}) for ttl in (b"1000", b"7200000")], age_ms=60000)
    member = member_of(1, "expiry", partitions)
    assert offsets(member.take()) == [1] and dead_offsets("expiry", partitions[0], 1) == {0}
    produce("expiry", [(None, {"penstock-ttl-ms": b"1"}), (None, {})])
    yield
    await_leader(2, "expiry")
    member = member_of(2, "expiry", partitions)
    assert offsets(member.take()) == [1, 3] and member.ack((1, 1, ACCEPT), (3, 3, REJECT)) == 0
    assert dead_offsets("expiry", partitions[0], 4) == {0, 2, 3}


def order_by_key() -> Iterator[None]:
    """At the kill the first record of x is held, that of y is in its back-off, and that of z is accepted."""
    partitions = queue("ordered", {"penstock.share.order": "key", "penstock.share.retry.backoff.ms": "600000"})
    produce("ordered", [(key, {}) for key in (b"x", b"y", b"z") * 3])
    old = member_of(1, "ordered", partitions)
    assert offsets(old.take()) == [0, 1, 2] and old.ack((1, 2, RELEASE, ACCEPT)) == 0 and offsets(old.take()) == [5]
    yield
    await_leader(2, "ordered")
    new = member_of(2, "ordered", partitions)
    assert offsets(new.take()) == [0, 5]
    late = Member(Client(bed.node(2).port, 120), "ordered", partitions, old.name)
    assert late.fetch() == [] and late.ack((0, 0, ACCEPT)) == INVALID_RECORD_STATE and late.ack((3, 3, ACCEPT)) == INVALID_RECORD_STATE
    assert new.ack((0, 0, ACCEPT)) == 0 and offsets(late.take()) == [3] and late.fetch() == []


def priority() -> Iterator[None]:
    """Each leader serves its own partitions of `high` first, and does not wait for those of other leaders."""
    def topics(member: Member, count: int) -> list[str]:
        found = []
        for _ in range(count):
            (one,) = member.take(most=1, strict=True)
            assert member.ack((one.record.offset, one.record.offset, ACCEPT), partition=one.partition) == 0
            found.append("high" if one.partition in high else "low")
        return found

    high, low = create("high", "ranks"), create("low", "ranks", ([1, 2, 3], [2, 3, 1]))
    configure(bed, next(brokers), TOPIC, "high", {"penstock.share.priority": "5"})
    for topic, partition in ("low", 0), ("low", 1), ("high", 0):
        produce(topic, [(None, {})] * 5, partition)
    at_1, at_2 = (member_of(node_id, "ranks", high + low) for node_id in (1, 2))
    assert topics(at_2, 1) == ["low"] and topics(at_1, 2) == ["high"] * 2
    yield
    for topic in "high", "low":
        await_leader(2, topic)
    assert topics(at_2, 5) == ["high"] * 3 + ["low"] * 2, "low-1 is loaded already, and waits until high-0 is"


def the_rules_hold_before_the_leader_is_killed() -> None:
    create("first", "first")
    bed.make_leader(3, STATE_TOPIC)
    for scenario in scenarios:
        next(scenario)


def the_rules_hold_at_the_next_leader() -> None:
    bed.wait_until_in_sync()
    bed.kill(1)
    for scenario in scenarios:
        next(scenario, None)
    bed.start(1)
    bed.wait_until_in_sync()


def a_replaced_leader_does_not_deliver_the_next_record_of_a_key() -> None:
    """The test reads the state as a new leader would, which delivers offset 0 again."""
    partitions = queue("replaced", {"penstock.share.order": "key"})
    produce("replaced", [(b"x", {})] * 2)
    member = member_of(1, "replaced", partitions)
    assert offsets(member.take()) == [0]
    ask_share_coordinator(bed.routes, "ReadShareGroupState", "replaced", partitions[0], leaderEpoch=1000)
    assert member.fetch({partitions[0]: [(0, 0, ACCEPT)]}) == [] and member.ack_errors[partitions[0]] != 0


def a_low_priority_goes_on_while_the_coordinator_of_a_high_one_is_missing() -> None:
    """Broker 3 alone has the state of `blocked`. Only one of the two partitions of `free` can have its state in the same place."""
    def coordinator(group: str) -> int:
        return find_share_coordinator(bed.routes.to(1), group, partitions[0])["nodeId"]

    partitions = create("blocked", "unused") + create("free", "unused", ([1, 2, 3],) * 2)
    configure(bed, next(brokers), TOPIC, "blocked", {"penstock.share.priority": "5"})
    for partition in range(2):
        produce("free", [(None, {})], partition)
    bed.routes.ask_any("AlterPartitionReassignments", 0, {"timeoutMs": 60000, "topics": [{"name": STATE_TOPIC, "partitions": [
        {"partitionIndex": index, "replicas": [1, 2] if index else [3]} for index in range(4)]}]})
    bed.wait(lambda: all(len(part["replicaNodes"]) < 3 for (topic, _), part in bed.partitions(1).items() if topic == STATE_TOPIC), "the move")
    group = next(name for name in map(str, range(1000)) if coordinator(name) == 3)
    start_group(bed, group, "free", 2)
    bed.kill(3)
    member = member_of(1, group, partitions)
    assert eventually(lambda: member.fetch(), 120)[0].partition in partitions[1:]


bed = Testbed(1, 180)
bed.cluster.features[0] = "share.version=1"
bed.settings += ["errors.deadletterqueue.auto.create.topics.enable=true", "default.replication.factor=3",
                 "group.share.max.record.lock.duration.ms=600000", "group.share.record.lock.duration.ms=600000"]
scenarios = [back_off(), filter_by_tag(), expiry(), order_by_key(), priority()]
try:
    bed.build(1, False, False, False, None)
    run(the_rules_hold_before_the_leader_is_killed, the_rules_hold_at_the_next_leader,
        a_replaced_leader_does_not_deliver_the_next_record_of_a_key, a_low_priority_goes_on_while_the_coordinator_of_a_high_one_is_missing)
    bed.stop(1)
    assert sanitizer_reports(daemon.log for daemon in bed.daemons.values()) == []
finally:
    bed.cluster.stop()

"""A load for the chaos run (--loads relay): scheduled records, which the brokers deliver to a topic and copy on to a derived one.

The target also has an index, in which the tagged records are looked up. Another topic has a TTL, and a consumer that is behind it."""
import random
from collections import Counter
from collections.abc import Callable

from tests.cluster.readback import check_replicas, check_writer, first_difference, read_replica
from tests.cluster.routes import DUPLICATE, RETRIABLE, Routes
from tests.cluster.testbed import BROKERS, Testbed
from tests.cluster.workers import TRANSIENT, Fault, Writer
from tests.harness.admin import TOPIC, alter_request
from tests.harness.batches import Record, Sent, batch_of, parse_records
from tests.harness.relaying import HOUR, cancel_id, named, now_ms, reschedule_id, values

PARTITIONS = 2
WAITING, TARGET, DERIVED, EXPIRING = "relay-later", "relay-target", "relay-tagged", "relay-ttl"
NAMED, RELEASED = "relay-named", "relay-released"
TTL_MS = 2000
OUT_OF_RANGE = 1


def records_of(routes: Routes, topic: str, partition: int) -> list[Record]:
    return parse_records(read_replica(routes, routes.leader(topic, partition), topic, partition))[0]


def alter_topic(routes: Routes, topic: str, settings: dict[str, str]) -> bool:
    result = routes.ask_any("IncrementalAlterConfigs", 1, alter_request(TOPIC, topic, settings))["responses"][0]
    assert result["errorCode"] == 0, result
    return True


def first_offset(routes: Routes, node_id: int, topic: str) -> int | None:
    """Returns where a consumer of partition 0 begins if it asks this replica for offset 0, or None if it gets no record."""
    part = routes.ask(node_id, "Fetch", 12, {"replicaId": -1, "maxWaitMs": 0, "minBytes": 0, "maxBytes": 1, "topics": [
        {"topic": topic, "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1}]}]})["responses"][0]["partitions"][0]
    if part["errorCode"] == OUT_OF_RANGE:
        raise Fault("broker %d makes a consumer of %s reset its offset" % (node_id, topic))
    assert part["errorCode"] == 0, "%s at %d: error %d" % (topic, node_id, part["errorCode"])
    records, _ = parse_records(part["records"] or b"")  # an empty batch stands for expired records at the end
    return records[0].offset if records else None


class Expiring(Writer):
    """Writes to the topic with a TTL, and reads from offset 0 after each batch. The leader must hide no record that is young enough."""

    def __init__(self, bed: Testbed, skew_ms: int) -> None:
        super().__init__(bed.cluster, EXPIRING, 0)
        self.name, self.pause, self.skew_ms = "expiring", 0.1, skew_ms
        self.times: list[int] = []  # by offset; not above the record's timestamp
        self.skips = 0

    def turn(self) -> None:
        began_ms = now_ms()
        super().turn()
        self.times += [began_ms] * (len(self.acknowledged) - len(self.times))
        try:
            first = first_offset(self.routes, self.leader, EXPIRING)
        except TRANSIENT:
            return
        if first and self.times[first - 1] + TTL_MS > now_ms() + self.skew_ms:
            raise Fault("broker %d hides offset %d, which is %d ms old" % (self.leader, first - 1, now_ms() - self.times[first - 1]))
        self.skips += bool(first)


def check_expired(routes: Routes) -> list[str]:
    """Once nothing more is written, every replica hides every record."""
    shown = {node_id: first_offset(routes, node_id, EXPIRING) for node_id in BROKERS}
    assert set(shown.values()) == {None}, "the brokers show expired records from these offsets on: %s" % shown
    return []


def check_unexpired(routes: Routes, writer: Expiring) -> list[str]:
    """The TTL has deleted nothing, and has hidden nothing from the followers."""
    alter_topic(routes, EXPIRING, {"penstock.ttl.ms": "-1"})
    assert all(first_offset(routes, node_id, EXPIRING) == 0 for node_id in BROKERS), "a broker lacks offset 0 of " + EXPIRING
    return check_writer(routes, writer) or check_replicas(routes, EXPIRING, 1, list(BROKERS))


class HeaderWriter(Writer):
    def send_once(self, records: list[Sent]) -> None:
        sequence = len(self.acknowledged)
        data = batch_of(records, producer=(*self.producer, sequence))

        def produce() -> None:
            leader, self.leader = self.leader or self.routes.leader(self.topic, self.partition), None
            error = self.routes.ask(leader, "Produce", 9, {"transactionalId": None, "acks": -1, "timeoutMs": 5000, "topicData": [
                {"name": self.topic, "partitionData": [{"index": self.partition, "records": data}]}]}
            )["responses"][0]["partitionResponses"][0]["errorCode"]
            assert error not in RETRIABLE, "error %d from broker %d" % (error, leader)
            if error not in (0, DUPLICATE):
                raise Fault("broker %d returned error %d for sequence %d" % (leader, error, sequence))
            self.leader = leader
        self.persist(produce)
        self.acknowledged += [record.value for record in records]
        self.successes += 1


class Changer(HeaderWriter):
    """Cancels, replaces and reschedules far records by id, while a short retention makes the broker move them forward."""

    def __init__(self, bed: Testbed) -> None:
        super().__init__(bed.cluster, NAMED, 0)
        self.name, self.pause, self.dice = "changer", 0.1, random.Random(0)
        self.waiting: dict[bytes, bytes] = {}  # values by id
        self.released: list[bytes] = []
        self.moved = 0

    def turn(self) -> None:
        name = self.dice.choice(list(self.waiting)[1:]) if len(self.waiting) > 20 else b"id-%d" % self.successes  # the first one stays
        far = now_ms() + 1000 * HOUR
        new = named(name, far)._replace(value=b"%d" % self.successes)
        release = reschedule_id(name, 0)
        record = self.dice.choice([new, cancel_id(name), reschedule_id(name, far), release]) if name in self.waiting else new
        self.send_once([record, cancel_id(b"padding")._replace(value=bytes(4000))])
        if record is new:
            self.waiting[name] = new.value
        elif record is release:
            self.released.append(self.waiting.pop(name))
        elif record == cancel_id(name):
            del self.waiting[name]


def check_changes(routes: Routes, changer: Changer) -> list[str]:
    """The leader lists exactly the records that should wait, and has delivered each released one once."""
    listed = routes.ask(routes.leader(NAMED, 0), "ListOffsets", 7, {
        "replicaId": -1, "scheduledMode": 1, "scheduledCursor": [0, -1, -1, -1], "findLimit": 500,
        "topics": [{"name": NAMED, "partitions": [{"partitionIndex": 0}]}]})["topics"][0]["partitions"][0].get("scheduled") or []
    assert sorted(one["id"] for one in listed) == sorted(changer.waiting), "the leader lists %s instead of %s" % (listed, changer.waiting)
    changer.moved = sum(one["storedOffset"] != one["offset"] for one in listed)
    found, expected = Counter(values(records_of(routes, RELEASED, 0))), Counter(changer.released)
    assert not expected - found, "rescheduled records are not delivered: %s" % list(expected - found)
    return ["%r was delivered twice, early or after its cancellation" % value for value in found - expected]


class Scheduler(HeaderWriter):
    """An idempotent producer of records that are due within three seconds, or not during the run."""

    def __init__(self, bed: Testbed, partition: int, early_ms: int) -> None:
        super().__init__(bed.cluster, WAITING, partition)
        self.name, self.pause, self.early_ms, self.dice = "scheduler-%d" % partition, 0.05, early_ms, random.Random(partition)
        self.dues: dict[bytes, int] = {}  # of the acknowledged records that must arrive

    def turn(self) -> None:
        sequence = len(self.acknowledged)
        dues = {b"%d-%d" % (self.partition, sequence + index): now_ms() - self.early_ms + self.dice.randrange(3000) for index in range(3)}
        sent = [*dues.items(), *([(b"never", now_ms() + 1000 * HOUR)] if self.successes % 100 == 50 else [])]
        self.send_once([Sent(value, [("penstock-deliver-at", b"%d" % due), ("tag", b"%d" % (due % 2))]) for value, due in sent])
        self.dues.update(dues)


def check_deliveries(routes: Routes, scheduler: Scheduler) -> list[str]:
    """Every acknowledged record was delivered once and not early, and the filtered topic has those with the tag, in order."""
    found = records_of(routes, TARGET, scheduler.partition)
    counts = Counter(values(found))
    faults = ["%r was delivered %d times" % pair for pair in counts.items() if pair[1] > 1]
    faults += ["%r was delivered early" % one.value for one in found if one.timestamp < scheduler.dues.get(one.value, one.timestamp + 1)]
    if faults:
        return ["%s: %d faults: %s" % (scheduler.name, len(faults), "; ".join(faults[:5]))]
    missing = scheduler.dues.keys() - counts.keys()
    assert not missing, "%s: %d records are not delivered, for example %r" % (scheduler.name, len(missing), min(missing))
    tagged, copies = values(one for one in found if ("tag", b"1") in one.headers), values(records_of(routes, DERIVED, scheduler.partition))
    assert copies == tagged or copies != tagged[:len(copies)], "%s: %d of %d records are copied" % (scheduler.name, len(copies), len(tagged))
    return [] if copies == tagged else ["%s: the filtered topic differs %s" % (scheduler.name, first_difference(copies, tagged))]


def check_lookup(routes: Routes, partition: int) -> list[str]:
    """The leader's index names exactly the records that a scan finds."""
    records, found, start = records_of(routes, TARGET, partition), [], 0
    end = records[-1].offset + 1 if records else 0
    while start < end:
        result = routes.ask(routes.leader(TARGET, partition), "ListOffsets", 6, {
            "replicaId": -1, "findField": "header:tag", "findValue": b"1", "findLimit": 500, "topics": [
                {"name": TARGET, "partitions": [{"partitionIndex": partition, "timestamp": -1, "findFrom": start}]}]})["topics"][0]["partitions"][0]
        assert result["errorCode"] == 0 and result["offset"] >= end, "the lookup in partition %d: %s" % (partition, result)
        found += [offset for offset in result.get("foundOffsets") or [] if offset < end]
        start = result.get("findNext", 0)
    tagged = [one.offset for one in records if ("tag", b"1") in one.headers]
    return [] if found == tagged else ["the lookup in partition %d differs from a scan %s" % (partition, first_difference(found, tagged))]


class Load:
    def __init__(self, bed: Testbed) -> None:
        self.bed, self.schedulers, self.expiring, self.changer = bed, [], None, None

    def set_up(self) -> list[Writer]:
        bed = self.bed
        if bed.cluster.apache:  # it does not relay
            return []
        for topic, settings in ((TARGET, {"penstock.index": "header:tag"}), (WAITING, {"penstock.deliver.to": TARGET}),
                                (DERIVED, {"penstock.copy.of": TARGET, "penstock.copy.filter": "tag:1"}), (EXPIRING, {"penstock.ttl.ms": str(TTL_MS)}),
                                (RELEASED, {"retention.ms": "-1"}),
                                (NAMED, {"penstock.deliver.to": RELEASED, "retention.bytes": "1", "segment.ms": "1000"})):
            count = PARTITIONS if topic in (TARGET, WAITING, DERIVED) else 1
            bed.wait(lambda: bed.routes.create_topic(topic, count, 3, {"segment.ms": "60000"}) or True, "the topic " + topic)
            bed.wait(lambda: alter_topic(bed.routes, topic, settings), "the settings of " + topic)  # a repeated creation would not store them
        early_ms = HOUR if any(daemon.wrapper for daemon in bed.daemons.values()) else 0  # --clocks: due on every clock
        self.schedulers = [Scheduler(bed, partition, early_ms) for partition in range(PARTITIONS)]
        self.expiring = Expiring(bed, early_ms + 500)
        self.changer = Changer(bed)
        return [*self.schedulers, self.expiring, self.changer]

    def checks(self) -> list[Callable[[], list[str]]]:
        def replicas_agree(topic: str) -> list[str]:
            """The broker may write one more progress record while the replicas are read, so only a lasting difference counts."""
            found = check_replicas(self.bed.routes, topic, PARTITIONS, list(BROKERS))
            assert not found, found[0]
            return []
        if not self.schedulers:
            return []
        has_one_clock = self.schedulers[0].early_ms == 0
        return [*(lambda scheduler=scheduler: check_deliveries(self.bed.routes, scheduler) for scheduler in self.schedulers),
                *(lambda scheduler=scheduler: check_lookup(self.bed.routes, scheduler.partition) for scheduler in self.schedulers),
                *(lambda topic=topic: replicas_agree(topic) for topic in (WAITING, TARGET, DERIVED)),
                lambda: check_changes(self.bed.routes, self.changer),
                lambda: check_expired(self.bed.routes) if has_one_clock else [], lambda: check_unexpired(self.bed.routes, self.expiring)]

    def summary(self) -> dict[str, int]:
        return {"records scheduled": sum(len(scheduler.dues) for scheduler in self.schedulers),
                "changes by id": self.changer.successes if self.changer else 0,
                "moved records that wait": self.changer.moved if self.changer else 0,
                "reads past expired records": self.expiring.skips if self.expiring else 0}

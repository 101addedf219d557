"""A load for the chaos run (--loads relay): scheduled records, which the brokers deliver to a topic and copy on to a derived one.

The target also has an index, in which the tagged records are looked up."""
import random
from collections import Counter
from collections.abc import Callable

from history import check_replicas, first_difference, read_replica
from load import Fault, Writer
from relaying import HOUR, Record, Sent, batch_of, now_ms, parse_records, values
from routes import DUPLICATE, RETRIABLE, Routes
from testbed import BROKERS, Testbed

PARTITIONS = 2
WAITING, TARGET, DERIVED = "relay-later", "relay-target", "relay-tagged"


def records_of(routes: Routes, topic: str, partition: int) -> list[Record]:
    return parse_records(read_replica(routes, routes.leader(topic, partition), topic, partition))[0]


class Scheduler(Writer):
    """An idempotent producer of records that are due within three seconds, or not during the run."""

    def __init__(self, bed: Testbed, partition: int, early_ms: int) -> None:
        super().__init__(bed.cluster, WAITING, partition)
        self.name, self.pause, self.early_ms, self.dice = "scheduler-%d" % partition, 0.05, early_ms, random.Random(partition)
        self.dues: dict[bytes, int] = {}  # of the acknowledged records that must arrive

    def turn(self) -> None:
        sequence = len(self.acknowledged)
        dues = {b"%d-%d" % (self.partition, sequence + index): now_ms() - self.early_ms + self.dice.randrange(3000) for index in range(3)}
        sent = [*dues.items(), *([(b"never", now_ms() + 1000 * HOUR)] if self.successes % 100 == 50 else [])]
        data = batch_of([Sent(value, [("penstock-deliver-at", b"%d" % due), ("tag", b"%d" % (due % 2))]) for value, due in sent],
                        producer=(*self.producer, sequence))

        def produce() -> None:
            leader, self.leader = self.leader or self.routes.leader(WAITING, self.partition), None
            error = self.routes.ask(leader, "Produce", 9, {"transactionalId": None, "acks": -1, "timeoutMs": 5000, "topicData": [
                {"name": WAITING, "partitionData": [{"index": self.partition, "records": data}]}]})["responses"][0]["partitionResponses"][0]["errorCode"]
            assert error not in RETRIABLE, "error %d from broker %d" % (error, leader)
            if error not in (0, DUPLICATE):
                raise Fault("broker %d returned error %d for sequence %d" % (leader, error, sequence))
            self.leader = leader
        self.persist(produce)
        self.acknowledged += [value for value, _ in sent]
        self.dues.update(dues)
        self.successes += 1


def check_deliveries(routes: Routes, scheduler: Scheduler) -> list[str]:
    """Every acknowledged record was delivered once and not early, and the derived topic has those with the tag, in order."""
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
    return [] if copies == tagged else ["%s: the derived topic differs %s" % (scheduler.name, first_difference(copies, tagged))]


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
        self.bed, self.schedulers = bed, []

    def set_up(self) -> list[Scheduler]:
        bed = self.bed
        if bed.cluster.apache:  # it does not relay
            return []
        for topic, settings in ((TARGET, {"penstock.index": "header:tag"}), (WAITING, {"penstock.deliver.to": TARGET}),
                                (DERIVED, {"penstock.copy.of": TARGET, "penstock.copy.filter": "tag:1"})):
            bed.wait(lambda: bed.routes.create_topic(topic, PARTITIONS, 3, {"segment.ms": "60000", **settings}) or True, "the topic " + topic)
        early_ms = HOUR if any(daemon.wrapper for daemon in bed.daemons.values()) else 0  # --clocks: due on every clock
        self.schedulers = [Scheduler(bed, partition, early_ms) for partition in range(PARTITIONS)]
        return self.schedulers

    def checks(self) -> list[Callable[[], list[str]]]:
        def replicas_agree(topic: str) -> list[str]:
            """The broker may write one more progress record while the replicas are read, so only a lasting difference counts."""
            found = check_replicas(self.bed.routes, topic, PARTITIONS, list(BROKERS))
            assert not found, found[0]
            return []
        return [*(lambda scheduler=scheduler: check_deliveries(self.bed.routes, scheduler) for scheduler in self.schedulers),
                *(lambda scheduler=scheduler: check_lookup(self.bed.routes, scheduler.partition) for scheduler in self.schedulers),
                *(lambda topic=topic: replicas_agree(topic) for topic in (WAITING, TARGET, DERIVED) if self.schedulers)]

    def summary(self) -> dict[str, int]:
        return {"records scheduled": sum(len(scheduler.dues) for scheduler in self.schedulers)}

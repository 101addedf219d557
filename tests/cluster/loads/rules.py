"""A share group with a filter, expiry, ordering by key and a back-off, for the chaos run. Its topic is also looked up by key.

Besides the checks of share.py, no record may be delivered
- that fails the filter, or had expired when the fetch began;
- within its back-off, unless the leader epoch has changed or a member has got an error, after which the leader may load the state again;
- before the earlier records of its key can be finished, or after a later one was delivered.
The group has few record locks and one busy key, so it runs far ahead of its start offset, and large batches reach it in parts.
A second group reads the same topic only at the end, when a TTL has ended every record. Each of its records must become a dead letter.
A lookup must name exactly the acknowledged records of its key. Apache Kafka has none of this, so the load is off with --apache."""
import contextlib
import math
import random
import time
from collections import defaultdict
from collections.abc import Callable
from typing import NamedTuple

from tests.cluster.loads import share
from tests.cluster.loads.share import AT, Attempt, Place
from tests.cluster.readback import first_difference
from tests.cluster.testbed import Testbed
from tests.cluster.workers import TRANSIENT, Fault, Worker, Writer
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.share_client import RELEASE, Delivery, records_batch

KEYS = [b"key-%d" % number for number in range(12)]
BACKOFF_MS = 100, 200, 200  # after each delivery but the last
NEVER_MS = 10 ** 12
TOPIC = 2  # the resource type


class Written(NamedTuple):
    key: bytes | None
    matches: bool
    expires_from: float  # monotonic; two bounds, because the thread may have paused between the two clocks
    expires_by: float


class KeyWriter(Writer):
    def __init__(self, load: "Load", partition: int) -> None:
        super().__init__(load.bed.cluster, load.topic, partition)
        self.name, self.pause, self.dice = "key-writer-%d" % partition, 0.06, random.Random(partition)
        self.written: list[Written] = []  # by offset, with the records that are not acknowledged yet
        self.lookups = 0

    def batch_of(self, values: list[bytes]) -> bytes:
        before, now_ms, after, records = time.monotonic(), int(time.time() * 1000), time.monotonic(), []
        for value in values:
            key, tag = self.dice.choice([*KEYS, KEYS[0], None]), self.dice.choice((b"a", b"a", b"b", b"b", b"ab", None))
            ttl_ms = self.dice.choice([None] * 7 + [0, 150, NEVER_MS])
            headers = {"tag": tag, "penstock-ttl-ms": None if ttl_ms is None else b"%d" % ttl_ms,
                       "padding": bytes(17000) if self.dice.random() < 0.02 else None}
            records.append((key, value, {name: text for name, text in headers.items() if text}))
            ttl = math.inf if ttl_ms is None else ttl_ms / 1000
            self.written.append(Written(key, tag in (b"a", b"b"), before + ttl, after + ttl))
        return records_batch(records, timestamp=now_ms, producer=(*self.producer, len(self.acknowledged)))

    def turn(self) -> None:
        super().turn()
        if self.successes % 4 == 0 and self.written[-1].key:
            with contextlib.suppress(*TRANSIENT):
                self.look_up(self.leader, self.written[-1].key, max(len(self.written) - 200, 0))

    def look_up(self, node_id: int, key: bytes, start: int) -> None:
        found, at, end = [], start, len(self.acknowledged)
        while at < end:
            result = self.routes.ask(node_id, "ListOffsets", 6, {"replicaId": -1, "findField": "key", "findValue": key, "topics": [
                {"name": self.topic, "partitions": [{"partitionIndex": self.partition, "timestamp": -1, "findFrom": at}]}]})["topics"][0]["partitions"][0]
            assert result["errorCode"] == 0 and result["offset"] >= end, "the lookup in partition %d: %s" % (self.partition, result)
            found += result.get("foundOffsets") or []
            at = result.get("findNext", 0)
        if found != (wanted := [offset for offset in range(start, end) if self.written[offset].key == key]):
            raise Fault("the lookup of %r in partition %d differs from what was written: %s" % (key, self.partition, first_difference(found, wanted)))
        self.lookups += 1


class LateGroup(share.Load):
    """Begins when all records are past the topic's TTL."""
    group, topic, partition_count = "late", "ruled", 2

    def __init__(self, rules: "Load") -> None:
        super().__init__(rules.bed)
        self.rules = rules

    def check_delivery(self, place: Place, delivery: Delivery, attempt: Attempt) -> None:
        if self.rules.skew < 1:
            raise Fault(AT % place + " was delivered although it is past the TTL")

    def is_wanted(self, place: Place) -> bool:
        return self.rules.is_wanted(place)

    def may_be_dead(self, place: Place) -> bool:
        return True

    def check_records(self) -> list[str]:
        if not self.partitions:
            share.configure(self.bed, 1, TOPIC, self.topic, {"penstock.ttl.ms": "1"})
            self.set_rules({"penstock.share.filter": "tag:a|b"})
            self.start_members()
        found = super().check_records()
        share.configure(self.bed, 1, TOPIC, self.topic, {"penstock.ttl.ms": "-1"})
        return found


class Load(share.Load):
    group, topic, partition_count, delivery_limit = "rules", "ruled", 2, 4

    def __init__(self, bed: Testbed) -> None:
        super().__init__(bed)
        self.writers: list[KeyWriter] = []
        self.late = LateGroup(self)
        self.skew = 0.0  # by how many seconds a broker's clock may differ from ours

    def set_up(self) -> list[Worker]:
        bed = self.bed
        if bed.cluster.apache:
            return []
        self.skew = 3600 if any(daemon.wrapper for daemon in bed.daemons.values()) else 0.02
        # The rules come first, so a broker that knows the topic applies them.
        self.set_rules({"penstock.share.filter": "tag:a|b", "penstock.share.expiry.enable": "true", "penstock.share.order": "key",
                        "penstock.share.retry.backoff.ms": ",".join(map(str, BACKOFF_MS)), "share.delivery.count.limit": str(self.delivery_limit),
                        "share.partition.max.record.locks": "100"})
        bed.wait(lambda: bed.routes.create_topic(self.topic, self.partition_count, 3, {"segment.ms": "60000"}) or True, "the topic " + self.topic)
        share.configure(bed, 1, TOPIC, self.topic, {"penstock.index": "key"})
        self.writers = [KeyWriter(self, partition) for partition in range(self.partition_count)]
        return [*self.writers, *self.start_members()]

    def written(self, place: Place) -> Written:
        return self.writers[place[1]].written[place[0]]

    def leader_epoch(self, client: Client, partition: int) -> int | None:
        result = ask(client, "ListOffsets", 6, {"replicaId": -1, "topics": [
            {"name": self.topic, "partitions": [{"partitionIndex": partition, "timestamp": -1}]}]})["topics"][0]["partitions"][0]
        return None if result["errorCode"] else result["leaderEpoch"]

    def choose(self, delivery: Delivery, dice: random.Random) -> int:
        """Some records fail until the group gives them up."""
        return RELEASE if delivery.record.offset % 41 == 40 else super().choose(delivery, dice)

    def check_delivery(self, place: Place, delivery: Delivery, attempt: Attempt) -> None:
        super().check_delivery(place, delivery, attempt)
        if not self.is_wanted(place):
            raise Fault(AT % place + " was delivered although it fails the filter")
        if self.written(place).expires_by + self.skew < attempt.began:
            raise Fault(AT % place + " was delivered %.3f s after it had expired" % (attempt.began - self.written(place).expires_by))
        for one in self.history[place]:
            waited_ms = (attempt.received - one.received) * 1000
            if (one.kind == RELEASE and one.confirmed < math.inf and one.count < attempt.count and one.leader_epoch is not None and
                    one.leader_epoch == attempt.leader_epoch and waited_ms < BACKOFF_MS[one.count - 1] and self.last_error < one.began):
                raise Fault(AT % place + " was delivered in its back-off, %d ms after delivery %d" % (waited_ms, one.count))

    def is_wanted(self, place: Place) -> bool:
        return self.written(place).matches

    def may_be_dead(self, place: Place) -> bool:
        return super().may_be_dead(place) or self.written(place).expires_from - self.skew < time.monotonic()

    def finished_not_before(self, place: Place) -> float:
        """A delivery can count although no member has seen it, so a record that has reached the limit may have done so at any time."""
        if self.dead_letters.get(place, 0) >= self.delivery_limit:
            return -math.inf
        return min([self.written(place).expires_from - self.skew, *(one.received for one in self.history.get(place, ()) if one.kind != RELEASE)])

    def check_order(self, writer: KeyWriter) -> list[str]:
        found, places = [], defaultdict(list)
        for offset, one in enumerate(writer.written):
            if one.key and one.matches:
                places[one.key].append((offset, writer.partition))
        for sequence in places.values():
            finished, began = (-math.inf, -1), (-math.inf, -1)  # the latest such time among the earlier records, and the offset
            for place in sequence:
                attempts = self.history.get(place, ())
                received = min((one.received for one in attempts), default=math.inf)
                if attempts and received <= finished[0]:
                    found.append(AT % place + " was delivered before offset %d of its key was finished" % finished[1])
                if received < began[0]:
                    found.append(AT % place + " was delivered, and later offset %d of its key" % began[1])
                finished = max(finished, (self.finished_not_before(place), place[0]))
                began = max([began, *((one.began, place[0]) for one in attempts)])
        return found[:5]

    def check_lookups(self, writer: KeyWriter) -> list[str]:
        try:
            for key in KEYS:
                writer.look_up(self.bed.routes.leader(self.topic, writer.partition), key, 0)
        except Fault as fault:
            return [str(fault)]
        return []

    def checks(self) -> list[Callable[[], list[str]]]:
        """check_records reads the dead letters, which check_order needs."""
        return [*(super().checks() if self.writers else []),
                *(lambda check=check, writer=writer: check(writer) for check in (self.check_order, self.check_lookups) for writer in self.writers),
                *(self.late.checks() if self.writers else [])]

    def summary(self) -> dict[str, int]:
        return {**super().summary(), **self.late.summary(), "lookups by key": sum(writer.lookups for writer in self.writers)}

"""The model of topics and their logs: transactions, DeleteRecords, compaction and the TTL.

Time passes in whole hours, and every delay and TTL ends at half past. The seconds that a history really takes therefore change nothing."""
import struct
from dataclasses import dataclass, field

from tests.harness.batches import CONTROL, Batch, Record, Sent
from tests.harness.decompression import CODECS
from tests.harness.relaying import HOUR
from tests.harness.transactions import TRANSACTIONAL

ABORT, COMMIT = 0, 1
CANCEL, RESCHEDULE, TOPIC_ID = "penstock-cancel", "penstock-reschedule", "penstock-topic-id"
CONDITION = "(header.tag = 'c' or header.tag = 'ab') and not key = 'k12'"


class Difference(Exception):
    """The broker has done something that the manual does not allow. The first argument names the rule, and the second gives the details."""


def require(condition: object, rule: str, *details: object) -> None:
    if not condition:
        raise Difference(rule, " ".join(map(str, details)))


def header(record: Record | Sent, name: str) -> bytes | None:
    return next((value for key, value in record.headers if key == name), None)


def passes(record: Record, rule: str | None) -> bool:
    """Applies a filter NAME:A|B, or CONDITION."""
    if rule == CONDITION:
        return passes(record, "tag:c|ab") and record.key != b"k12"
    name, _, values = (rule or "").partition(":")
    return not rule or any(key == name and value in values.encode().split(b"|") for key, value in record.headers)


def codec_of(batch: Batch) -> str:
    return CODECS[batch.attributes & 7]


@dataclass
class Clock:
    start_ms: int
    hour: int = 0

    @property
    def now_ms(self) -> int:
        """A quarter past the hour: later than whatever has happened in this hour."""
        return self.start_ms + self.hour * HOUR + HOUR // 4

    def is_this_hour(self, time_ms: int) -> bool:
        return self.now_ms - HOUR // 2 < time_ms < self.now_ms


@dataclass(eq=False)
class Topic:
    name: str
    settings: dict[str, str]
    clock: Clock
    partitions: list["Partition"] = field(default_factory=list)

    def grow(self, count: int) -> None:
        self.partitions += [Partition(self, index) for index in range(len(self.partitions), count)]

    @property
    def is_compacted(self) -> bool:
        return self.settings.get("cleanup.policy") == "compact"

    @property
    def has_append_time(self) -> bool:
        return self.settings.get("message.timestamp.type") == "LogAppendTime"


class Partition:
    """Holds the batches that the broker was seen to store. The broker chooses their offsets, and the model checks their contents."""

    def __init__(self, topic: Topic, index: int) -> None:
        self.topic, self.index = topic, index
        self.batches: list[Batch] = []
        self.start = self.end = 0
        self.open: dict[int, int] = {}  # the first offset of each producer's open transaction
        self.aborted: set[int] = set()
        self.acknowledged: dict[int, tuple[list[Sent], int]] = {}  # records and their timestamp by offset, until they are seen
        self.outcomes: dict[int, int] = {}  # of the transactions whose marker is not seen yet, by producer
        self.seen_expired = 0  # the TTL can lag, but a consumer has already skipped the offsets below this one
        self.seen_start = 0  # the unexpired start that a consumer has last confirmed
        self.compacted_end = 0  # compaction has been allowed to run below this offset

    def __str__(self) -> str:
        return "%s/%d" % (self.topic.name, self.index)

    def origin(self, offset: int) -> bytes:
        return b"%s/%d" % (str(self).encode(), offset)

    # ---- what readers get ----

    @property
    def stable_end(self) -> int:
        return max(self.start, min(self.open.values(), default=self.end))

    def records(self, committed: bool, start: int = 0) -> list[Record]:
        start, end = max(start, self.start), self.stable_end if committed else self.end
        return [record for batch in self.batches if not batch.attributes & CONTROL for record in batch.records
                if start <= record.offset < end and not (committed and record.offset in self.aborted)]

    def unexpired_start(self) -> int:
        """A consumer "continues at the first batch that has a record young enough". Control records count as records."""
        ttl_ms = int(self.topic.settings.get("penstock.ttl.ms", 0))
        if ttl_ms <= 0:
            return 0
        return next((batch.base for batch in self.batches if any(
            record.offset >= self.start and record.timestamp >= self.topic.clock.now_ms - ttl_ms for record in batch.records)), self.end)

    def batch_at(self, offset: int) -> Batch:
        return next(batch for batch in self.batches if batch.base <= offset < batch.end)

    def superseded(self, end: int) -> set[int]:
        """Returns the offsets of the committed records whose key has a later committed record below `end`."""
        records = [record for record in self.records(True) if record.offset < end and self.topic.is_compacted]
        latest = {record.key: record.offset for record in records}
        return {record.offset for record in records if record.offset < latest[record.key]}

    def removable(self) -> set[int]:
        """Returns the offsets of the records that compaction may remove at any moment."""
        return {offset for offset in self.superseded(self.end) | self.aborted if offset < self.compacted_end}

    # ---- what the broker stores ----

    def append(self, batch: Batch) -> bool:
        """Returns whether the batch is a client's or a control batch. The caller must find the cause of any other."""
        require(batch.base == self.end or batch.base <= self.start, "a log has a gap", self, self.end, batch)
        self.batches.append(batch)
        self.end = batch.end
        if batch.attributes & CONTROL:
            self.apply_control_record(batch)
            return True
        if batch.base not in self.acknowledged:
            return False
        sent, timestamp = self.acknowledged.pop(batch.base)
        require([self.as_sent(one) for one in batch.records] == sent, "a record is not stored as it was sent", self, sent, batch)
        require(all(self.topic.clock.is_this_hour(one.timestamp) if self.topic.has_append_time else one.timestamp == timestamp
                    for one in batch.records), "a record has the wrong timestamp", self, batch)
        if batch.attributes & TRANSACTIONAL:
            self.open.setdefault(batch.producer, batch.base)
        return True

    def as_sent(self, record: Record) -> Sent:
        """A delay topic adds its id to a record that names an offset."""
        gets_id = "penstock.deliver.to" in self.topic.settings and bool(header(record, CANCEL) or header(record, RESCHEDULE))
        require(gets_id == bool(header(record, TOPIC_ID)), "the topic id is added to the wrong records", self, record)
        return Sent(record.value, [one for one in record.headers if one[0] != TOPIC_ID], record.key)

    def apply_control_record(self, batch: Batch) -> None:
        if batch.producer not in self.open:  # a progress record, or the marker of a transaction without records here
            return
        kind = struct.unpack(">hh", batch.records[0].key)[1]
        require(kind == self.outcomes.pop(batch.producer, None), "a transaction has the wrong marker", self, batch)
        first = self.open.pop(batch.producer)
        if kind == ABORT:
            self.aborted |= {one.offset for other in self.batches if other.producer == batch.producer for one in other.records if one.offset >= first}

    def compare(self, stored: list[Batch]) -> None:
        """Takes the whole log as it is read again. Only compaction may have changed it."""
        found = {record.offset: record for batch in stored for record in batch.records if self.start <= record.offset < self.end}
        known = {record.offset: record for batch in self.batches for record in batch.records if self.start <= record.offset}
        removable = self.removable()
        require(all(known.get(offset) == record for offset, record in found.items()), "a stored record has changed", self, known, found)
        lost = known.keys() - found.keys() - removable
        require(not lost, "a stored record is lost", self, [known[offset] for offset in lost])
        self.batches = [batch._replace(records=[one for one in batch.records if one.offset in found]) for batch in self.batches]

    def require_complete(self) -> None:
        require(not self.acknowledged, "an acknowledged record is missing", self, self.acknowledged)
        require(not self.outcomes, "a transaction has no marker", self)

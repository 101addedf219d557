"""The model of delayed delivery and of filtered topics (broker/docs/develop/delayed-delivery.md).

Each class knows which records must arrive, which may arrive, and in what order. Every other record is a difference."""
from tests.harness.batches import Batch, Record, Sent
from tests.harness.transactions import TRANSACTIONAL
from tests.histories.model.logs import CANCEL, RESCHEDULE, TOPIC_ID, Partition, codec_of, header, passes, require

DELAY, DELIVER_AT, ORIGIN = "penstock-delay-ms", "penstock-deliver-at", "penstock-origin"
ID, CANCEL_ID, RESCHEDULE_ID = "penstock-id", "penstock-cancel-id", "penstock-reschedule-id"


def is_change(record: Record | Sent) -> bool:
    return any(name in (CANCEL, CANCEL_ID, RESCHEDULE, RESCHEDULE_ID) for name, _ in record.headers)


def require_same_content(record: Record, source: Partition, original: Record, without: tuple[str, ...]) -> None:
    headers = [one for one in original.headers if one[0] not in without] + [(ORIGIN, source.origin(original.offset))]
    require((record.key, record.value, record.headers) == (original.key, original.value, headers), "a record has changed on its way", original, record)


class Delivery:
    """The deliveries of one waiting partition."""

    def __init__(self, source: Partition) -> None:
        self.source = source
        self.target: Partition | None = None
        self.waiting: dict[int, Record] = {}
        self.delivered: set[int] = set()
        self.cancelled: set[int] = set()
        self.changes: set[tuple[int, int]] = set()  # the offsets of a change and of its record
        self.new_due: dict[int, int] = {}
        self.was_due: set[int] = set()
        self.changed_late: set[int] = set()  # a change after the due time may or may not reach a record that still waits
        self.refused: dict[int, int] = {}  # the last hour in which the target would have refused a due record
        self.settled_end = 0  # the broker had all the records below this offset when it chose those that arrive now

    def due_ms(self, record: Record) -> int:
        if record.offset in self.new_due:
            return self.new_due[record.offset]
        if header(record, DELIVER_AT) is not None:
            return int(header(record, DELIVER_AT))
        return record.timestamp + int(header(record, DELAY) or self.source.topic.settings.get("penstock.deliver.delay.ms", 0))

    def counted_records(self) -> list[Record]:
        """A record in a transaction counts once it is stable and committed. Any other counts at once."""
        source = self.source
        return [record for record in source.records(False) if record.offset not in source.aborted and
                (record.offset < source.stable_end or not source.batch_at(record.offset).attributes & TRANSACTIONAL)]

    def apply_changes(self) -> None:
        by_id: dict[bytes, Record] = {}
        by_offset: dict[int, Record] = {}
        for record in self.counted_records():
            name = header(record, ID) or header(record, CANCEL_ID) or header(record, RESCHEDULE_ID)
            changed = by_id.get(name) or by_offset.get(int(header(record, CANCEL) or header(record, RESCHEDULE) or -1))
            if changed is not None and (header(record, TOPIC_ID) is None or record.key in (None, changed.key)):
                self.apply_change(record, changed)
            if not is_change(record):
                by_offset[record.offset] = record
                by_id |= {name: record} if name else {}

    def apply_change(self, change: Record, record: Record) -> None:
        """The broker itself may write a record and its replacement so quickly that the model sees both at once."""
        is_new = (change.offset, record.offset) not in self.changes
        is_late = record.offset in self.was_due or (header(change, ORIGIN) and self.due_ms(record) <= self.source.topic.clock.now_ms)
        self.changes.add((change.offset, record.offset))
        if is_new and is_late:
            self.changed_late.add(record.offset)
        if header(change, RESCHEDULE) or header(change, RESCHEDULE_ID):
            earliest = min(self.due_ms(change), self.due_ms(record))
            self.new_due[record.offset] = earliest if record.offset in self.changed_late else self.due_ms(change)
        elif is_new and not is_late:
            self.cancelled.add(record.offset)

    def states(self, offset: int) -> set[str]:
        """Returns what the JSON API may say of a record that the log still has."""
        if offset in self.delivered or offset in self.cancelled:
            return {"delivered" if offset in self.delivered else "cancelled"}
        return {"waiting", *["delivering"] * (offset in self.was_due), *["cancelled"] * (offset in self.changed_late)}

    def update(self, target: Partition | None, needs_key: bool) -> None:
        clock = self.source.topic.clock
        self.target = target
        self.apply_changes()
        self.waiting = {record.offset: record for record in self.source.records(True)
                        if not is_change(record) and record.offset not in self.delivered and record.offset not in self.cancelled}
        for record in self.due() if "penstock.deliver.to" in self.source.topic.settings else []:
            self.was_due.add(record.offset)
            if needs_key and record.key is None:
                self.refused[record.offset] = max(clock.hour, self.refused.get(record.offset, clock.hour))

    def due(self) -> list[Record]:
        return [record for record in self.waiting.values() if self.due_ms(record) <= self.source.topic.clock.now_ms]

    def owed(self) -> list[Record]:
        """A refused record is tried again after some seconds, which have surely passed in the next hour."""
        hour = self.source.topic.clock.hour
        return [record for record in self.due() if self.target is not None and record.offset not in self.changed_late
                and self.refused.get(record.offset, hour - 1) < hour]

    def arrive(self, target: Partition, record: Record, offset: int) -> None:
        where = self.source.origin(offset), "in", target, record
        require(offset not in self.delivered, "a record is delivered twice", *where)
        require(offset not in self.cancelled, "a cancelled record is delivered", *where)
        require(offset in self.waiting, "a record is delivered that does not wait", *where)
        require(target is self.target, "a record is delivered to the wrong partition", *where)
        original = self.waiting[offset]
        require(original in self.due() and record.timestamp >= self.due_ms(original), "a record is delivered early", *where)
        require(target.topic.clock.is_this_hour(record.timestamp), "a record's timestamp is not the time of its delivery", *where)
        require(record.key is not None or not target.topic.is_compacted, "a record without a key is delivered to a compacted topic", *where)
        require_same_content(record, self.source, original, (DELAY, DELIVER_AT, ORIGIN))
        earlier = [one for one in self.owed() if (self.due_ms(one), one.offset) < (self.due_ms(original), offset)
                   and one.offset < max(offset, self.settled_end) and one.offset not in self.refused]
        require(not earlier or offset in self.refused.keys() | self.changed_late, "a record is delivered out of order", *where, "before", earlier)
        self.delivered.add(offset)
        del self.waiting[offset]

    def require_complete(self) -> None:
        require(not self.owed(), "a due record is not delivered", self.source, self.owed())


class Copy:
    """The copies from one partition of a source to one partition of a filtered topic.

    A record that the broker could have skipped is optional. Once the broker has caught up, the records that the filter has
    withheld must never arrive. Other skipped records are examined again after a restart, unless a change has stored the position."""

    def __init__(self, source: Partition, target: Partition) -> None:
        self.source, self.target = source, target
        self.next = 0
        self.allowed: dict[int, Record] = {}
        self.passed: set[int] = set()
        self.owed: list[int] = []
        self.refused: set[int] = set()  # by the current filter
        self.withheld: set[int] = set()
        self.links: set[tuple[bool, str | None]] = set()  # every state of the link and its filter so far

    def take_over(self, other: "Copy") -> None:
        """The filtered topic has grown without its link, so `other` has copied the same source into another partition.

        A record is copied once, but may arrive again if the broker has not stored where `other` has stopped."""
        self.passed |= other.passed | set(range(other.next))
        self.withheld |= other.withheld
        self.links |= other.links

    def note_settled(self) -> None:
        self.withheld |= self.refused
        self.allowed = {offset: record for offset, record in self.allowed.items() if offset not in self.withheld}

    def update(self, is_linked: bool) -> None:
        condition = self.target.topic.settings.get("penstock.copy.filter")
        self.owed, self.refused = [], set()
        self.links.add((is_linked, condition))
        unexpired, removable = self.source.unexpired_start(), self.source.removable()
        for record in self.source.records(True, self.next) if is_linked else []:
            if not passes(record, condition) or record.offset in self.withheld:
                self.refused.add(record.offset)
            matches = record.offset not in self.refused and (record.key is not None or not self.target.topic.is_compacted)
            if matches and record.offset >= self.source.seen_expired:
                self.allowed[record.offset] = record
            if not matches or record.offset < unexpired or record.offset in removable:
                self.passed.add(record.offset)
            elif record.offset not in self.passed:
                self.owed.append(record.offset)

    def arrive(self, batch: Batch, record: Record, offset: int) -> None:
        where = self.source.origin(offset), "in", self.target, record
        require(offset >= self.next, "a record is copied twice or out of order", *where)
        require(offset in self.allowed, "a record is copied that must be skipped", *where)
        self.require_complete(offset)
        original, topic = self.allowed[offset], self.target.topic
        require_same_content(record, self.source, original, (CANCEL, RESCHEDULE, TOPIC_ID, ORIGIN))
        require(topic.clock.is_this_hour(record.timestamp) if topic.has_append_time else record.timestamp == original.timestamp,
                "a copy has the wrong timestamp", *where)
        codec = topic.settings.get("compression.type") or codec_of(self.source.batch_at(offset))
        require(record is not batch.records[0] or codec_of(batch) == codec, "a copy has the wrong codec", *where, codec_of(batch))
        self.next = offset + 1
        self.owed = [one for one in self.owed if one > offset]

    def require_complete(self, end: int | None = None) -> None:
        missing = [self.allowed[offset] for offset in self.owed if end is None or offset < end]
        require(not missing, "a record is not copied", self.source, "to", self.target, missing)

"""The model of a share group's filter, expiry, order, back-off and dead letters (broker/docs/develop/queues.md)."""
from collections import Counter

from tests.harness.batches import Record
from tests.harness.share_client import ACCEPT, REJECT, RELEASE
from tests.histories.model.logs import Partition, header, passes, require

LETTER = "__dlq.errors."
LETTER_TOPIC, COPY_RECORD = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"
ORDER, BACKOFF = "penstock.share.order", "penstock.share.retry.backoff.ms"
KINDS = {"accept": ACCEPT, "release": RELEASE, "reject": REJECT}
WEEK_MS = 604800000  # a lock or a back-off of this length outlasts any history
REJECTED, EXHAUSTED, EXPIRED, REMOVED = b"rejected", b"delivery count limit", b"expired", b"removed"  # parts of the header __dlq.errors.message


class Queue:
    """One group's state in one partition. The group has a single member."""

    def __init__(self, group: str, settings: dict[str, str], source: Partition) -> None:
        self.group, self.settings, self.source = group, settings, source
        self.counts: Counter[int] = Counter()
        self.held: dict[int, Record] = {}
        self.finished: set[int] = set()
        self.passed: set[int] = set()  # filtered, expired or removed. The broker may not have got so far, or may forget it in a restart.
        self.offered: dict[int, Record] = {}
        self.letters: dict[int, tuple[Record, set[bytes]]] = {}  # the records that were given up, and the possible causes
        self.backing_off: dict[int, Record] = {}
        self.reasons: dict[int, bytes | None] = {}  # of the acknowledgements that have finished records
        self.reloaded: set[int] = set()  # given up before a restart, which forgets their reasons
        self.keeps_locks = False  # its members are HTTP workers
        self.optional: set[int] = set()  # offered, but an earlier record of their key may be unfinished
        self.seen_end = 0  # of the log, at the last fetch
        self.unwritten: set[int] = set()  # the letters that may arrive
        self.owed: set[int] = set()  # the letters that must arrive
        self.is_loaded = False  # a member has fetched since the broker started

    def give_up(self, record: Record, cause: bytes, is_certain: bool = True) -> None:
        if LETTER_TOPIC not in self.settings:
            return
        if record.offset not in self.letters or is_certain:
            self.unwritten.add(record.offset)
            self.letters[record.offset] = record, set()
        self.letters[record.offset][1].add(cause)
        if is_certain:
            self.owed.add(record.offset)

    def has_expired(self, record: Record) -> bool:
        ttl_ms = header(record, "penstock-ttl-ms")
        return self.settings.get("penstock.share.expiry.enable") == "true" and ttl_ms is not None and \
            record.timestamp + int(ttl_ms) < self.source.topic.clock.now_ms

    def lose_removed(self) -> None:
        """An offset that the group has never seen gets a letter even if it was a marker, unless the group has a filter."""
        for offset in set(range(self.source.start)) - self.finished - self.held.keys():
            is_new = offset >= self.seen_end and not self.settings.get("penstock.share.filter")
            self.give_up(Record(offset, 0, None, None, [], None), REMOVED, offset not in self.passed and (is_new or self.counts[offset] > 0))
            self.passed.add(offset)

    def apply_order(self) -> None:
        """Only the oldest unfinished record of a key is offered. The broker may or may not wait for one that is passed or gone."""
        waiting, may_wait = set(), set()
        for offset, record in sorted((self.offered | self.held | self.backing_off).items()):
            if record.key in waiting:
                self.offered.pop(offset, None)
            elif record.key in may_wait:
                self.optional.add(offset)
            if record.key is not None:
                (may_wait if offset in self.passed or self.is_gone(offset) else waiting).add(record.key)

    def begin_fetching(self) -> None:
        self.is_loaded, self.offered, self.optional = True, {}, set()
        unexpired = self.source.unexpired_start()
        self.passed |= self.source.removable()
        if self.seen_end == 0 and self.settings.get("share.auto.offset.reset") == "earliest":  # the group may begin after the deleted records
            self.passed |= set(range(self.source.start))
        self.lose_removed()
        self.seen_end = self.source.end
        for record in self.source.records(self.settings.get("share.isolation.level") == "read_committed"):
            if record.offset in self.finished or record.offset in self.held:
                continue
            if not passes(record, self.settings.get("penstock.share.filter")):
                self.passed.add(record.offset)
            elif self.has_expired(record) or record.offset < unexpired:
                self.give_up(record, EXPIRED, record.offset not in self.passed)
                self.passed.add(record.offset)
            elif record.offset not in self.backing_off:
                self.offered[record.offset] = record
        if ORDER in self.settings:
            self.apply_order()

    def awaited(self) -> list[Record]:
        return [record for offset, record in self.offered.items() if offset not in self.passed | self.optional]

    def receive(self, record: Record, count: int) -> None:
        require(self.offered.pop(record.offset, None) == record, "a group gets a record that it must not get", self.group, self.source, record)
        self.counts[record.offset] += 1
        require(count == self.counts[record.offset], "a delivery count is wrong", self.group, self.source, record, count)
        self.held[record.offset] = record
        self.passed.discard(record.offset)

    def require_received(self) -> None:
        missing = self.awaited()
        require(not missing, "a group does not get a record", self.group, self.source, missing)

    def acknowledge(self, offset: int, kind: int, reason: bytes | None = None, delay_ms: int | None = None) -> None:
        record = self.held.pop(offset)
        is_exhausted = self.counts[offset] >= int(self.settings["share.delivery.count.limit"])
        if kind in (ACCEPT, REJECT) or is_exhausted:
            self.finished.add(offset)
            self.reasons[offset] = reason
        elif delay_ms or (delay_ms is None and BACKOFF in self.settings):
            self.backing_off[offset] = record
        if kind != ACCEPT and offset in self.finished:
            self.give_up(record, REJECTED if kind == REJECT else EXHAUSTED)

    def hand_back(self, offset: int) -> None:
        """Ends a delivery without counting it."""
        del self.held[offset]
        self.counts[offset] -= 1

    def restart(self) -> None:
        """Back-offs and the locks of receipts stay. A crash can repeat a dead letter."""
        for offset in [] if self.keeps_locks else list(self.held):
            self.hand_back(offset)
        self.is_loaded = False
        self.unwritten |= self.letters.keys()
        self.reloaded |= self.letters.keys()
        self.owed &= self.finished

    def is_gone(self, offset: int) -> bool:
        return offset in self.source.removable() or all(record.offset != offset for record in self.source.records(False))

    def arrive(self, letter: Record) -> None:
        offset = int(header(letter, LETTER + "offset"))
        require(offset in self.unwritten, "a dead letter is repeated, or its record was not given up", letter)
        original, causes = self.letters[offset]
        require(any(cause in header(letter, LETTER + "message") for cause in causes), "a dead letter has the wrong reason", letter, causes)
        require(int(header(letter, LETTER + "delivery.count")) == self.counts[offset], "a dead letter has the wrong delivery count", letter)
        reason = header(letter, LETTER + "reason")
        require(reason == self.reasons.get(offset) or (reason is None and offset in self.reloaded), "a dead letter lacks its worker's reason", letter)
        content = letter.key, letter.value, [one for one in letter.headers if not one[0].startswith(LETTER)]
        wanted = (original.key, original.value, original.headers) if self.settings.get(COPY_RECORD) == "true" else (None, None, [])
        require(content == wanted or (self.is_gone(offset) and content == (None, None, [])), "a dead letter has the wrong content", letter, original)
        self.unwritten.discard(offset)
        self.owed.discard(offset)

    def require_complete(self) -> None:
        missing = [self.letters[offset] for offset in self.owed if self.is_loaded and (self.letters[offset][1] == {REMOVED} or not self.is_gone(offset))]
        require(not missing, "a dead letter is missing", self.group, self.source, missing)

"""The checks that every test of a history shares. They compare what clients have sent with what a reader gets, and do no I/O.

A test describes each record as a `Sent`, reads the partition, and calls check_log(). A record's value is anything that can be hashed,
and no two records of a partition have the same one."""
from collections import Counter
from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import NamedTuple

ACKNOWLEDGED, ABORTED, IN_DOUBT = "acknowledged", "aborted", "in doubt"
NO_OFFSET = -1


class Sent(NamedTuple):
    value: Hashable
    offset: int = NO_OFFSET  # from the acknowledgement
    outcome: str = ACKNOWLEDGED  # of the transaction, if the record is in one
    producer: Hashable = None  # order is promised only among the records of one producer
    attempts: int = 1  # how often a producer without idempotence may have sent it
    key: Hashable = None  # only in a compacted topic
    is_tombstone: bool = False
    is_excused: bool = False  # the record may be missing, but all other checks apply


Entry = tuple[int, Hashable]  # the offset and the value of a record
History = Mapping[Hashable, Sent]  # by value, in the order of sending


class Finding(NamedTuple):
    check: str
    text: str
    records: tuple[Entry, ...] = ()

    def __str__(self) -> str:
        return "%s: %s" % (self.check, self.text)


def missing(sent: History, log: Sequence[Entry]) -> list[Entry]:
    """Compaction may remove a record for a later one of its key, and all records of a key for a tombstone."""
    present = {value for _, value in log}
    absent = [one for one in sent.values() if one.value not in present and one.outcome == ACKNOWLEDGED and not one.is_excused]
    if not absent:
        return []
    rank = {value: number for number, value in enumerate(sent)}
    newest = {sent[value].key: (offset, sent[value]) for offset, value in log if value in sent}
    deletions = {one.key: rank[one.value] for one in sent.values() if one.is_tombstone and one.outcome != ABORTED}

    def is_compacted(one: Sent) -> bool:
        if one.key not in newest:
            return deletions.get(one.key, -1) >= rank[one.value]
        offset, other = newest[one.key]
        return offset > one.offset if max(one.attempts, other.attempts) > 1 else rank[other.value] > rank[one.value]
    return [(one.offset, one.value) for one in absent if one.key is None or not is_compacted(one)]


def doubled(sent: History, log: Sequence[Entry]) -> list[Entry]:
    copies = Counter(value for _, value in log)
    return [(offset, value) for offset, value in log if value in sent and copies[value] > sent[value].attempts]


def reordered(sent: History, log: Sequence[Entry]) -> list[Entry]:
    """A record that was not acknowledged, or was sent again without idempotence, may arrive after later ones."""
    rank = {value: number for number, (value, one) in enumerate(sent.items()) if one.outcome == ACKNOWLEDGED and one.attempts == 1}
    found, latest = [], {}
    for offset, value in (entry for entry in log if entry[1] in rank):
        producer = sent[value].producer
        if rank[value] < latest.get(producer, 0):
            found.append((offset, value))
        else:
            latest[producer] = rank[value]
    return found


def aborted(sent: History, log: Sequence[Entry]) -> list[Entry]:
    return [(offset, value) for offset, value in log if value in sent and sent[value].outcome == ABORTED]


def moved(sent: History, log: Sequence[Entry]) -> list[Entry]:
    entries = set(log)
    return [(offset, value) for offset, value in log
            if value in sent and NO_OFFSET not in (offset, sent[value].offset) and (sent[value].offset, value) not in entries]


def invented(sent: History, log: Sequence[Entry]) -> list[Entry]:
    return [(offset, value) for offset, value in log if value not in sent]


CHECKS = {missing: "lacks %s that were acknowledged", doubled: "has %s that are copies of each other",
          reordered: "has %s after later ones of their producer", aborted: "shows %s whose transactions were not committed",
          moved: "has %s that were acknowledged with other offsets", invented: "has %s that no client has sent"}


def findings_of(check: str, name: str, sentence: str, records: Iterable[Entry]) -> list[Finding]:
    """Returns one finding about all the records, or none if there are none. Their description replaces the %s of the sentence."""
    records = tuple(records)
    if not records:
        return []
    offsets = [offset for offset, _ in records if offset != NO_OFFSET]
    span = "offsets %d to %d, " % (min(offsets), max(offsets)) if offsets else ""
    return [Finding(check, "%s %s" % (name, sentence % ("%d records (%sfirst %.80r)" % (len(records), span, records[0][1]))), records)]


def check_log(name: str, sent: Iterable[Sent], log: Iterable[Entry], checks: Iterable = tuple(CHECKS)) -> list[Finding]:
    """`sent` is in the order of sending. `log` is what a reader with read_committed gets, in that order; its offsets may be NO_OFFSET.

    While producers run, take the acknowledgements before the read, and add all other records as IN_DOUBT after it."""
    history, log = {one.value: one for one in sent}, list(log)
    return [finding for check in checks for finding in findings_of(check.__name__, name, CHECKS[check], check(history, log))]


def check_whole(name: str, parts: Mapping[str, bool]) -> list[Finding]:
    """Whatever its outcome, a transaction shows all its parts or none. `parts` says for each whether it is visible."""
    absent = [part for part, is_visible in parts.items() if not is_visible]
    return [Finding("torn", "%s is visible, except for %s" % (name, ", ".join(absent)))] if 0 < len(absent) < len(parts) else []


def check_offsets(name: str, seen: Iterable[Entry]) -> list[Finding]:
    """No offset names two records, even if the first one is lost. `seen` has all that clients were ever told."""
    first: dict[int, Hashable] = {}
    return findings_of("reused", name, "has given %s the offsets of other records",
                       ((offset, value) for offset, value in seen if offset != NO_OFFSET and first.setdefault(offset, value) != value))

"""The history of one life: what the applications have printed, what the brokers serve, and what the accidents have left.

It gives the records to the checks of tests/histories, and adds the checks of groups and of reported losses. A run saves it before each
verdict, and `python3 -m tests.cluster.lives.history FOLDER/step-*.pickle` judges those files again."""
import collections
import pickle
import sys
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

from tests.cluster.lives.apps import GROUPS, PARTITIONS, QUEUES, Line, Partition, sent_at
from tests.cluster.lives.readback import Log, read_partition, reported_losses
from tests.cluster.routes import Routes
from tests.histories import checks
from tests.histories.checks import ACKNOWLEDGED, NO_OFFSET, Entry, Finding, Sent, check_log, findings_of

COMPACTED, TRANSACTED = "table", "payments"
IDEMPOTENT = (TRANSACTED, "invoices")
RETRY_NS = 75_000_000  # the other producers wait longer than this before they send a record again
RECENT_NS = 20_000_000_000  # four times the default interval between two checkpoints


@dataclass
class Remains:
    """What an accident has left of a partition."""
    values: set[str] = field(default_factory=set)  # intact on the disk, and committed
    saved_below: int = 0  # the bucket has the records below this offset
    damaged_marker: int = sys.maxsize  # its offset
    time: int = field(default_factory=time.monotonic_ns)

    def lacks(self, offset: int, value: str) -> bool:
        return sent_at(value) < self.time and value not in self.values and not 0 <= offset < self.saved_below


class PartitionHistory:
    """Each partition has one producer at a time, and one group. A finding is reported once, so that a life can go on after a known fault."""

    def __init__(self, partition: Partition) -> None:
        self.topic, self.name = partition[0], "%s-%d" % partition
        self.group = next(name for name, topics in GROUPS.items() if self.topic in topics)
        self.marker_distance = int(self.topic == TRANSACTED)  # a record is lost with its marker, which has the next offset
        self.lines: dict[str, Line] = {}  # the producer's last line about each value
        self.excused: set[str] = set()
        self.names: dict[int, str] = {}  # the first value that was seen at each offset
        self.delivered: set[str] = set()
        self.finished: set[str] = set()  # delivered, and seen below the group's committed offset
        self.judged: set[tuple[str, str]] = set()  # the check and the value of earlier findings
        self.is_harmed = False  # an accident has taken bytes from the only copy on this installation
        self.destroyed = 0
        self.log, self.due, self.committed, self.read_at = Log({}, {}), set(), 0, 0
        self.begin_step()

    def begin_step(self) -> None:
        self.remains = Remains(time=0)
        self.seen: list[Entry] = []
        self.deliveries: list[Entry] = []
        self.repeated: list[Entry] = []

    # ---- what happens ----

    def note(self, group: str | None, line: Line) -> None:
        entry = line.offset, line.value
        if line.offset != NO_OFFSET:
            self.names.setdefault(*entry)
            self.seen.append(entry)
        if group is None:
            self.lines[line.value] = line
            return
        self.delivered.add(line.value)
        self.deliveries.append(entry)
        if line.value in self.finished:
            self.repeated.append(entry)

    def acknowledged(self) -> list[Line]:
        return [line for line in self.lines.values() if line.outcome == ACKNOWLEDGED]

    def values_below(self, end: int) -> set[str]:
        return {value for offset, value in self.names.items() if offset < end}

    def allow_going_back(self, offset: int) -> None:
        """The group has lost its commits beyond the offset at the operator's wish."""
        self.finished &= self.values_below(offset)

    def note_commit(self, offset: int) -> None:
        self.finished |= self.values_below(offset) & self.delivered

    def note_merge(self, names: dict[int, str]) -> None:
        """A deleted topic is back, and must have the offsets in `names` again. The records that were written in between have moved up."""
        old = set(names.values())
        self.lines = {value: line if value in old else line._replace(offset=NO_OFFSET) for value, line in self.lines.items()}
        self.names, self.seen = names, []

    def note_new_queue(self) -> None:
        """An empty queue takes the place of one that the operator has drained. A job that no worker has got is still owed."""
        self.excused |= self.delivered
        self.names = {}

    def fix_due(self, since: int) -> None:
        """Precedes a read, which must then have the acknowledged records that were sent before `since`; of a key, only the newest."""
        newest = {line.value.partition(":")[0]: line.value for line in self.acknowledged()}
        self.due = {value for value in newest.values() if sent_at(value) < since} - self.excused

    # ---- the verdict ----

    def sent(self) -> list[Sent]:
        """A record whose producer does not get to know its offset has to stay where it was first seen."""
        offsets = {value: offset for offset, value in self.names.items()}

        def as_sent(line: Line) -> Sent:
            waited_ns = (line.time if line.outcome == ACKNOWLEDGED else self.read_at) - sent_at(line.value)
            return Sent(line.value, offsets.get(line.value, NO_OFFSET) if line.offset == NO_OFFSET else line.offset, line.outcome,
                        attempts=1 if self.topic in IDEMPOTENT else 1 + max(waited_ns, 0) // RETRY_NS,
                        key=line.value.partition(":")[0] if self.topic == COMPACTED else None, is_excused=line.value not in self.due)
        return [as_sent(self.lines[value]) for value in sorted(self.lines, key=sent_at)]

    def missing(self) -> list[Entry]:
        return checks.missing({one.value: one for one in self.sent()}, list(self.log.readable.items()))

    def is_reported(self, offset: int, losses: list[range]) -> bool:
        """A job whose offset nobody has seen was above all offsets that the earlier steps have read."""
        if offset == NO_OFFSET:
            return any(loss.stop > max(self.names, default=-1) + 1 for loss in losses)
        return any(offset in loss or offset + self.marker_distance in loss for loss in losses)

    def is_recent(self, value: str) -> bool:
        return value not in self.lines or self.lines[value].time > self.remains.time - RECENT_NS

    def follows_report(self, offset: int, value: str, losses: list[range]) -> bool:
        return self.is_recent(value) and any(offset == NO_OFFSET or offset >= loss.stop for loss in losses)

    def circumstance(self, finding: Finding, losses: list[range]) -> str:
        """known.ini recognizes its faults by these words. They are added only if they are true of every record of the finding."""
        remains = self.remains
        if finding.check == "repeated":
            return ""
        if all(offset + self.marker_distance >= remains.damaged_marker
               and (self.is_reported(offset, losses) or self.follows_report(offset, value, losses)) for offset, value in finding.records):
            return "; they follow a damaged transaction marker, and were reported"
        if all(self.follows_report(*entry, losses) for entry in finding.records):
            return "; they are the newest, and follow the reported offsets"
        return ""

    def verdict(self, losses: list[range]) -> list[Finding]:
        found = [*self.check_losses(losses), *self.check_records(), *self.check_offsets(), *self.check_group()]
        found = [finding._replace(text=finding.text + self.circumstance(finding, losses)) for finding in found]
        self.begin_step()
        return found

    def check_losses(self, losses: list[range]) -> Iterator[Finding]:
        missing = self.missing()
        destroyed = [entry for entry in missing if self.remains.lacks(*entry)]
        self.destroyed += len(destroyed)
        self.excused |= {value for _, value in missing}
        yield from findings_of("missing", self.name, "lacks %s that no accident has destroyed", (entry for entry in missing if entry not in destroyed))
        yield from findings_of("unreported", self.name, "has lost %s in the accident, and no report has their offsets",
                               (entry for entry in destroyed if not self.is_reported(entry[0], losses)))

    def check_records(self) -> Iterator[Finding]:
        """If a record was stored twice, an accident may have destroyed the copy that was acknowledged."""
        sent = self.sent()
        self.judged |= {("moved", one.value) for one in sent if one.attempts > 1 and sent_at(one.value) < self.remains.time}
        for finding in (*check_log(self.name, sent, self.log.readable.items(), [check for check in checks.CHECKS if check is not checks.missing]),
                        *check_log("%s in the group %s" % (self.name, self.group), sent, self.deliveries, [checks.aborted, checks.invented])):
            if new := {(finding.check, value) for _, value in finding.records} - self.judged:
                self.judged |= new
                yield finding

    def check_offsets(self) -> list[Finding]:
        """A log that now ends below the offset of an earlier record is going to use that offset again, even if it has not yet."""
        end = self.log.end
        coming = [(offset, "a future record") for offset, value in self.names.items()
                  if offset >= end and value in self.lines and sent_at(value) < self.remains.time]
        found = checks.check_offsets(self.name, dict.fromkeys([*self.names.items(), *self.seen, *self.log.names.items(), *coming]))
        self.names = dict(self.log.names) if found else self.names | self.log.names
        return found

    def check_group(self) -> Iterator[Finding]:
        """A queue delivers in any order, so only its start offset shows what it has passed. A record that is stored twice comes twice."""
        readable = self.log.readable
        copies = collections.Counter(readable.values())
        passed = self.committed if self.topic in QUEUES else max((offset for offset, value in readable.items()
                                                                  if value in self.delivered and copies[value] == 1), default=0)
        skipped = [(offset, value) for offset, value in readable.items() if offset < passed and value not in self.delivered]
        self.delivered |= {value for _, value in skipped}
        yield from findings_of("skipped", self.name, "has %%s that the group %s has passed without getting them" % self.group, skipped)
        if repeated := [entry for entry in self.repeated if copies[entry[1]] < 2]:
            yield from findings_of("repeated", self.name, "has %%s that the group %s had finished, and got again" % self.group, repeated)
            self.finished = set()
        elif self.committed <= self.log.end:  # a commit beyond the end is from before a loss, and says nothing about today's records
            self.finished |= {value for offset, value in readable.items() if offset < self.committed} & self.delivered


class History(dict[Partition, PartitionHistory]):
    def __init__(self, new_lines: Callable[[], Iterable[tuple[str | None, Line]]]) -> None:
        super().__init__({partition: PartitionHistory(partition) for partition in PARTITIONS})
        self.new_lines = new_lines

    def listen(self) -> None:
        for group, line in self.new_lines():
            self[line.partition].note(group, line)

    def demand_progress(self, since: int, partitions: list[Partition] = PARTITIONS) -> bool:
        """Raises AssertionError until each partition has acknowledged a record that was sent after `since`, and its group has got one."""
        self.listen()
        for one in map(self.get, partitions):
            assert any(sent_at(line.value) > since for line in one.acknowledged()), "%s acknowledges no records" % one.name
            assert any(sent_at(value) > since for value in one.delivered & one.lines.keys()), "the group of %s gets no new records" % one.name
        return True

    def examine(self, routes: Routes, since: int, committed: dict[Partition, int]) -> None:
        """Reads all partitions. Raises AssertionError until each can be read up to a record that was sent after `since`."""
        routes.forget()
        for partition, one in self.items():
            one.fix_due(since)
            one.log, one.committed, one.read_at = read_partition(routes, *partition), committed.get(partition, 0), time.monotonic_ns()
            assert any(sent_at(value) > since for value in one.log.readable.values() if value in one.lines), "%s serves no new records" % one.name
        self.listen()

    def has_unreported_loss(self, reports: set[str]) -> bool:
        return not all(one.is_reported(offset, reported_losses(reports, partition)) for partition, one in self.items() for offset, _ in one.missing())


def verdict(history: dict[Partition, PartitionHistory], reports: set[str], alarms: set[str]) -> Iterator[Finding]:
    """Follows examine(). `reports` has the lines of this step that may name lost offsets, and `alarms` those among them from the status."""
    for partition, one in history.items():
        yield from one.verdict(reported_losses(reports, partition))
        for line in sorted(line for line in alarms if reported_losses([line], partition) and not one.is_harmed):
            yield Finding("false alarm", "%s has lost nothing, but the status lists: %s" % (one.name, line.strip()))


if __name__ == "__main__":
    sys.exit("\n".join("%s: %s" % (path, finding) for path in sys.argv[1:] for finding in verdict(*pickle.loads(Path(path).read_bytes()))) or None)

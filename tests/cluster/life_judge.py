"""The judge of a run with --life, which knows four rules:

record   Every acknowledged record can be read, unless a setting that the operator chose or a reported accident has removed it.
offset   No offset names two different records.
group    No group skips a record that exists, or goes back without a reason.
status   Whenever something is lost or stuck, the status says so.

The judge gets to know what the applications have printed, what the brokers serve, and what an accident has left."""
import collections
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from tests.cluster.life_apps import GROUPS, PARTITIONS, QUEUES, Apps, Line, Partition, sent_at
from tests.cluster.routes import Routes
from tests.cluster.survey import CONTROL, TRANSACTIONAL, decode
from tests.harness.batches import raw_batches
from tests.harness.transactions import fetch

MARKER = "a transaction marker"
COMPACTED = "table"


class Finding(NamedTuple):
    rule: str
    symptom: str


class Log(NamedTuple):
    names: dict[int, str]  # by offset, with aborted records and markers
    readable: dict[int, str]  # what a consumer with read_committed gets

    @property
    def end(self) -> int:
        return max(self.names) + 1


@dataclass
class Remains:
    """What an accident has left of a partition."""
    values: set[str] = field(default_factory=set)  # intact on the disk, and committed
    saved_below: int = 0  # the bucket has the records below this offset
    circumstance: str = ""  # for the symptoms of this partition
    time: int = field(default_factory=time.monotonic_ns)

    def lacks(self, line: Line) -> bool:
        return sent_at(line.value) < self.time and line.value not in self.values and not 0 <= line.offset < self.saved_below


def read_partition(routes: Routes, topic: str, index: int) -> Log:
    """Raises AssertionError unless the whole partition can be read."""
    client, log = routes.to(routes.leader(topic, index)), Log({}, {})
    error, _, offset = client.list_offset(topic, -2, index)
    end = None
    while not error and (end is None or offset < end):
        part = fetch(client, topic, offset, index, max_wait=0 if end is None else 1000)
        error, batches = part["errorCode"], list(map(decode, raw_batches(part["records"] or b"")))
        assert None not in batches, "%s-%d has a batch with a wrong CRC after offset %d" % (topic, index, offset)
        assert batches or error or end is None, "%s-%d serves nothing at offset %d" % (topic, index, offset)
        end = part["lastStableOffset"] if end is None else end
        aborted = {(txn["producerId"], txn["firstOffset"]) for txn in part["abortedTransactions"] or []}
        for batch in batches:
            begun = {(producer, first) for producer, first in aborted if producer == batch.producer and first < batch.end}
            values = {at: MARKER if batch.attributes & CONTROL else value.decode() for at, (_, value) in batch.records if at >= offset}
            log.names.update(values)
            if batch.attributes & CONTROL:
                aborted -= begun
            elif not (begun and batch.attributes & TRANSACTIONAL):
                log.readable.update(values)
            offset = batch.end
    assert not error, "%s-%d cannot be read at offset %d: error %d" % (topic, index, offset, error)
    return log


def span(offsets: list[int]) -> str:
    return "%d records (offsets %d to %d)" % (len(offsets), min(offsets), max(offsets))


class Judge:
    """Each violation is reported once, so that a life can go on after a known fault."""

    def __init__(self, routes: Routes, apps: Apps) -> None:
        self.routes, self.apps = routes, apps
        self.owed: dict[Partition, dict[str, Line]] = {partition: {} for partition in PARTITIONS}  # by value, or by key if compacted
        self.names: dict[Partition, dict[int, str]] = {partition: {} for partition in PARTITIONS}
        self.delivered: dict[Partition, set[str]] = {partition: set() for partition in PARTITIONS}  # each partition has one group
        self.finished: dict[Partition, set[str]] = {partition: set() for partition in PARTITIONS}  # seen below the group's committed offset
        self.logs: dict[Partition, Log] = {}
        self.due: dict[Partition, dict[str, Line]] = {}  # what was owed when the logs were read
        self.counts: collections.Counter[str] = collections.Counter()
        self.begin_step()

    def begin_step(self) -> None:
        self.remains: dict[Partition, Remains] = {}
        self.outages: list[Finding] = []
        self.reused: dict[Partition, set[int]] = collections.defaultdict(set)
        self.repeated: dict[Partition, list[Line]] = collections.defaultdict(list)

    # ---- what the judge is told ----

    def listen(self) -> None:
        for app in self.apps.all:
            for line in app.new_lines():
                self.name(line.partition, line.offset, line.value)
                if app.group is None:
                    self.owed[line.partition][line.value.partition(":")[0]] = line
                    self.counts["records acknowledged"] += 1
                    continue
                self.delivered[line.partition].add(line.value)
                if line.value in self.finished[line.partition]:
                    self.repeated[line.partition].append(line)

    def name(self, partition: Partition, offset: int, value: str) -> None:
        if offset >= 0 and self.names[partition].setdefault(offset, value) != value:
            self.reused[partition].add(offset)

    def allow_going_back(self, partition: Partition, offset: int = 0) -> None:
        """The group has lost its commits beyond the offset, in an accident or at the operator's wish."""
        self.finished[partition] &= {value for at, value in self.names[partition].items() if at < offset}

    def note_merge(self, partition: Partition, names: dict[int, str]) -> None:
        """A deleted topic is back, and must have the offsets in `names` again. The records that were written in between have moved up."""
        self.listen()
        old = set(names.values())
        self.owed[partition] = {key: line if line.value in old else line._replace(offset=-1) for key, line in self.owed[partition].items()}
        self.names[partition] = names
        self.reused[partition].clear()

    def note_commits(self, committed: dict[Partition, int]) -> None:
        """The groups' members have stopped at these offsets. They must not get an earlier record again."""
        self.listen()
        for partition, end in committed.items():
            self.finished[partition] |= {value for at, value in self.names[partition].items() if at < end} & self.delivered[partition]

    def note_new_queue(self, partition: Partition) -> None:
        """An empty queue takes the place of one that the operator has drained. A job that no worker has got is still owed."""
        self.listen()
        self.owed[partition] = {value: line for value, line in self.owed[partition].items() if value not in self.delivered[partition]}
        self.names[partition] = {}

    def note_outage(self, partition: Partition, remedy: str) -> None:
        """The operator has followed the manual, and yet had to do more before the partition could be read."""
        self.outages.append(Finding("record", "%s-%d could not be read until the operator %s" % (*partition, remedy)))

    # ---- the verdict ----

    def demand_progress(self, since: int, partitions: list[Partition] = PARTITIONS) -> bool:
        """Raises AssertionError until each partition has acknowledged a record that was sent after `since`, and its group has got one."""
        self.listen()
        for partition in partitions:
            assert any(sent_at(line.value) > since for line in self.owed[partition].values()), "%s-%d acknowledges no records" % partition
            assert any(sent_at(value) > since for value in self.delivered[partition]), "the group of %s-%d gets no new records" % partition
        return True

    def examine(self, since: int) -> None:
        """Reads all partitions. Raises AssertionError until each can be read up to a record that was sent after `since`."""
        self.due = {partition: dict(owed) for partition, owed in self.owed.items()}
        self.routes.forget()
        for partition in PARTITIONS:
            log = self.logs[partition] = read_partition(self.routes, *partition)
            assert any(sent_at(value) > since for value in log.readable.values()), "%s-%d serves no new records" % partition
        self.listen()

    def missing(self, partition: Partition, since: int) -> list[Line]:
        log, due = self.logs[partition], [line for line in self.due[partition].values() if sent_at(line.value) < since]
        present = set(log.readable.values())
        newest = {value.partition(":")[0]: offset for offset, value in log.readable.items()} if partition[0] == COMPACTED else {}
        return [line for line in due if line.value not in present and not newest.get(line.value.partition(":")[0], -1) > line.offset >= 0]

    def skipped(self, partition: Partition, committed: int) -> list[int]:
        """Returns the offsets that the group has passed without getting their records. A queue delivers in any order."""
        readable, delivered = self.logs[partition].readable, self.delivered[partition]
        copies = collections.Counter(readable.values())
        passed = committed if partition[0] in QUEUES else max((at for at, value in readable.items() if value in delivered and copies[value] == 1),
                                                              default=0)
        return [at for at, value in readable.items() if at < passed and value not in delivered]

    def verdict(self, since: int, committed: dict[Partition, int], is_reported: Callable[[Partition], bool]) -> Iterator[Finding]:
        """Follows examine(). `committed` has the offsets of the groups from before that call."""
        yield from self.outages
        for partition in PARTITIONS:
            remains = self.remains.get(partition)
            for rule, symptom in (*self.judge_records(partition, since, is_reported(partition)), *self.judge_offsets(partition),
                                  *self.judge_group(partition, committed.get(partition, 0))):
                yield Finding(rule, "%s-%d %s%s" % (*partition, symptom, "; " + remains.circumstance if remains and remains.circumstance else ""))
        self.begin_step()

    def judge_records(self, partition: Partition, since: int, is_loss_reported: bool) -> Iterator[Finding]:
        offsets = {value: offset for offset, value in self.names[partition].items()}
        missing = [line._replace(offset=offsets.get(line.value, line.offset)) for line in self.missing(partition, since)]
        for line in missing:
            self.owed[partition].pop(line.value.partition(":")[0])
        remains = self.remains.get(partition)
        destroyed = [line.offset for line in missing if remains and remains.lacks(line)]
        self.counts["records destroyed by accidents"] += len(destroyed)
        if others := [line.offset for line in missing if not (remains and remains.lacks(line))]:
            yield Finding("record", "lacks %s that no accident has destroyed" % span(others))
        elif destroyed and not is_loss_reported:
            yield Finding("status", "has lost %s in the accident, and nothing says so" % span(destroyed))

    def judge_offsets(self, partition: Partition) -> Iterator[Finding]:
        log = self.logs[partition]
        for offset, value in log.names.items():
            self.name(partition, offset, value)
        # A log that now ends below a named offset is going to use that offset again, even if it has not yet.
        reused = self.reused[partition] | {offset for offset, value in self.names[partition].items()
                                           if offset >= log.end and partition in self.remains and value != MARKER
                                           and sent_at(value) < self.remains[partition].time}
        if reused:
            yield Finding("offset", "gives the offsets of %s to other records" % span(list(reused)))
            self.names[partition] = dict(log.names)

    def judge_group(self, partition: Partition, committed: int) -> Iterator[Finding]:
        readable = self.logs[partition].readable
        group = next(name for name, topics in GROUPS.items() if partition[0] in topics)
        if skipped := self.skipped(partition, committed):
            yield Finding("group", "has %s that the group %s has skipped" % (span(skipped), group))
            self.delivered[partition] |= {readable[offset] for offset in skipped}
        copies = collections.Counter(readable.values())  # a producer without idempotence may have written a record twice
        if repeated := [line.offset for line in self.repeated[partition] if copies[line.value] < 2]:
            yield Finding("group", "has %s that the group %s had finished, and got again" % (span(repeated), group))
            self.finished[partition] = set()
        elif committed <= self.logs[partition].end:  # a commit beyond the end is from before a loss, and says nothing about today's records
            self.finished[partition] |= {value for offset, value in readable.items() if offset < committed and value in self.delivered[partition]}

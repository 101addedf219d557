"""Reads the disks of the nodes without any code of the broker, to learn which records have survived an accident."""
import base64
import collections
import functools
import glob
import os
import struct
from collections.abc import Collection, Iterable
from typing import NamedTuple

from tests.cluster import disks
from tests.harness.batches import RawBatch, decode_records, is_intact, raw_batches
from tests.harness.crc import crc32c

TRANSACTIONAL, CONTROL = 0x10, 0x20
COMMIT_KEY = struct.pack(">hh", 0, 1)
OFFSETS = "__consumer_offsets"
JOURNAL_BLOCK, ROUND_HEADER, RANGE_HEADER = 4096, 40, struct.Struct(">16sII")
Record = tuple[bytes, bytes | None]  # key and value; no two records of a partition are equal


class Batch(NamedTuple):
    offset: int
    end: int  # the next offset
    epoch: int  # of the leader
    attributes: int
    producer: int
    records: tuple[tuple[int, Record], ...]  # with their offsets


@functools.lru_cache(maxsize=1 << 16)
def decode(raw: RawBatch) -> Batch | None:
    """Returns None for a damaged batch."""
    if not is_intact(raw):
        return None
    return Batch(raw.base, raw.end, raw.epoch, raw.attributes, raw.producer,
                 tuple((one.offset, (one.key, one.value)) for one in decode_records(raw)))


@functools.lru_cache(maxsize=8)
def ranges_in(journal: bytes) -> dict[str, list[tuple[int, bytes]]]:
    """Returns the positions and bytes that the intact rounds of a journal file have, by the id of their ticket."""
    found: dict[str, list[tuple[int, bytes]]] = {}
    for start in range(0, len(journal) - ROUND_HEADER, JOURNAL_BLOCK):
        magic, crc, _, length = struct.unpack_from(">4sIII", journal, start)
        at, end = start + ROUND_HEADER, start + length
        if magic != b"PSTJ" or crc != crc32c(journal[start + 8:end]):
            continue
        while at < end:
            ticket, position, size = RANGE_HEADER.unpack_from(journal, at)
            at += RANGE_HEADER.size + size
            found.setdefault(base64.urlsafe_b64encode(ticket).decode().rstrip("="), []).append((position, journal[at - size:at]))
    return found


def replayed(segment: str) -> bytes:
    """Returns the segment's bytes together with those that wait for it in the journal."""
    data, folder = bytearray(disks.content(segment)), os.path.dirname(segment)
    prefix = "%s/.journal-%020d-" % (folder, disks.base_offset(segment))
    for ticket in glob.glob(glob.escape(prefix) + "*.deleted"):
        for journal in glob.glob(os.path.join(glob.escape(os.path.dirname(folder)), ".journal.[01]")):
            for position, part in ranges_in(disks.content(journal)).get(ticket.removeprefix(prefix).removesuffix(".deleted"), []):
                data += bytes(max(0, position - len(data)))
                data[position:position + len(part)] = part
    return bytes(data)


def intact_batches(segment: str) -> list[Batch]:
    return list(filter(None, map(decode, raw_batches(replayed(segment)))))


def read_log(folder: str, lost_power: bool = False) -> list[Batch]:
    """Returns the intact batches. After a power loss the log ends at the first hole in its unsynced part, whatever follows that."""
    synced = disks.recovery_point(folder)
    is_compacted = os.path.basename(folder).startswith(("table", "__"))
    log: list[Batch] = []
    for segment in disks.segments(folder):
        for index, batch in enumerate(intact_batches(segment)):
            end = log[-1].end if log else 0
            follows = (disks.base_offset(segment) <= end or index > 0) if is_compacted else batch.offset == end
            if lost_power and not follows and batch.offset > synced:
                return log
            log.append(batch)
    return log


def without_diverged_tails(logs: dict[int, list[Batch]]) -> dict[int, list[Batch]]:
    """A former leader may have batches at offsets that a later leader has used again. Those copies were never acknowledged."""
    starts: dict[int, int] = {}
    for log in logs.values():
        for batch in log:
            starts[batch.epoch] = min(batch.offset, starts.get(batch.epoch, batch.offset))
    ends = {epoch: min((start for later, start in starts.items() if later > epoch), default=1 << 63) for epoch in starts}
    return {node_id: [batch for batch in log if batch.offset < ends[batch.epoch]] for node_id, log in logs.items()}


def records_of(batches: Iterable[Batch]) -> list[tuple[int, Record]]:
    return [pair for batch in batches if not batch.attributes & CONTROL for pair in batch.records]


def outcomes(log: list[Batch]) -> dict[Record, bool]:
    """Returns whether the marker that follows it commits, for each record of a transaction that has one."""
    found, undecided = {}, {}
    for batch in log:
        if batch.attributes & CONTROL and batch.records:
            _, (key, _) = batch.records[0]
            found.update(dict.fromkeys(undecided.pop(batch.producer, []), key == COMMIT_KEY))
        elif batch.attributes & TRANSACTIONAL:
            undecided.setdefault(batch.producer, []).extend(record for _, record in batch.records)
    return found


def group_of(record: Record) -> bytes:
    """Returns the group of a record of __consumer_offsets."""
    key = record[0]
    return key[4:4 + struct.unpack_from(">h", key, 2)[0]]


class Survey:
    """The logs of some topics on all disks. Reading the disk of a running node can raise FileNotFoundError; try again then."""

    def __init__(self, folders: dict[int, list[str]], topics: Iterable[str], lost_power: Iterable[int]) -> None:
        """folders: the log directories of each node."""
        found: dict[str, dict[int, list[Batch]]] = {}
        for node_id, directories in folders.items():
            for folder in (folder for topic in topics for folder in disks.partition_folders(directories, topic)):
                found.setdefault(os.path.basename(folder), {})[node_id] = read_log(folder, node_id in lost_power)
        self.logs = {partition: without_diverged_tails(logs) for partition, logs in found.items()}

    def held(self, partition: str, without: int | None = None) -> set[tuple[int, Record]]:
        """Returns the records that any disk holds, with their offsets. partition: TOPIC-N. without: a node whose disk does not count."""
        return {pair for node_id, log in self.logs.get(partition, {}).items() if node_id != without for pair in records_of(log)}

    def copies(self, partition: str) -> collections.Counter[tuple[int, Record]]:
        """Returns on how many disks each record is."""
        return collections.Counter(pair for log in self.logs.get(partition, {}).values() for pair in records_of(log))

    def held_only_by(self, partition: str, node_ids: Collection[int]) -> set[Batch]:
        logs = self.logs.get(partition, {})
        elsewhere = {batch for node_id, log in logs.items() if node_id not in node_ids for batch in log}
        return {batch for log in logs.values() for batch in log} - elsewhere

    def describe(self, partition: str) -> str:
        ends = ["node %d to offset %d in epoch %d" % (node_id, log[-1].end, log[-1].epoch) if log else "node %d nothing" % node_id
                for node_id, log in self.logs.get(partition, {}).items()]
        return "after the accident the disks held: " + (", ".join(ends) or "nothing")

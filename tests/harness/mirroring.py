"""Judges whether a mirrored topic equals its source, and starts a broker that mirrors another.

The judge only sends a consumer's requests, and shares no code with the product. A side of a comparison is a single node with a `port`
(`Broker` or `Kafka`), or the `Routes` of a cluster.

    source = Broker("source").start()
    target = Target(source).start()
    await_copy(source, target, "orders")  # waits for the source's end, and then compares
"""
import contextlib
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from tests.harness.batches import CONTROL, RawBatch, Record, decode_records, is_intact, raw_batches
from tests.harness.client import Client, Closed
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, wait_for
from tests.harness.transactions import TRANSACTIONAL, fetch

EARLIEST, LATEST = -2, -1


class Different(AssertionError):
    """The copy is not exact. Waiting does not help."""


class Unavailable(AssertionError):
    """A side cannot be read now, for example because it has no leader."""


class Log(NamedTuple):
    """What consumers get from one partition."""
    start: int
    stable: int  # the last stable offset
    end: int  # the high watermark
    epoch: int  # of the leader
    batches: list[RawBatch]  # with markers and aborted records
    committed: list[RawBatch]  # those whose records a read_committed consumer hands to its application


# ---- reading ----

def describe(side, topic: str) -> dict[int, dict]:
    """Returns the metadata of each partition. It never creates the topic."""
    request = "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False}
    if hasattr(side, "ask_any"):
        (found,) = side.ask_any(*request)["topics"]
    else:
        with contextlib.closing(Client(side.port)) as client:
            (found,) = ask(client, *request)["topics"]
    if found["errorCode"]:
        raise Unavailable("the metadata of %s has error %d" % (topic, found["errorCode"]))
    return {part["partitionIndex"]: part for part in found["partitions"]}


def connect_to_leader(side, part: dict) -> contextlib.closing:
    if part["leaderId"] < 0:
        raise Unavailable("partition %d has no leader" % part["partitionIndex"])
    if hasattr(side, "ask_any"):
        side = side.cluster.brokers.get(part["leaderId"]) or side.cluster.apache[part["leaderId"]]
    return contextlib.closing(Client(side.port))


def offset_of(client: Client, topic: str, partition: int, which: int) -> int:
    error, _, offset = client.list_offset(topic, which, partition)
    if error:
        raise Unavailable("ListOffsets for %s-%d has error %d" % (topic, partition, error))
    return offset


def end_offsets(side, topic: str, which: int = LATEST) -> dict[int, int]:
    """Returns each partition's high watermark, or its start with EARLIEST."""
    found = {}
    for index, part in describe(side, topic).items():
        with connect_to_leader(side, part) as client:
            found[index] = offset_of(client, topic, index, which)
    return found


def responses(client: Client, topic: str, partition: int, offset: int, end: int, committed: bool) -> Iterator[tuple[dict, list[RawBatch]]]:
    """Fetches from `offset` to `end`, and yields at least one response with its batches."""
    while True:
        part = fetch(client, topic, offset, partition, committed)
        if part["errorCode"]:
            raise Unavailable("a fetch of %s-%d at offset %d has error %d" % (topic, partition, offset, part["errorCode"]))
        found = [raw for raw in raw_batches(part["records"] or b"") if raw.base < end]
        yield part, found
        if not found or found[-1].end >= end:
            return
        offset = found[-1].end


def without_aborted(part: dict, batches: list[RawBatch]) -> Iterator[RawBatch]:
    """Applies the response's list of aborted transactions, as a consumer does."""
    aborted = {(one["producerId"], one["firstOffset"]) for one in part["abortedTransactions"] or []}
    for raw in batches:
        begun = {(producer, first) for producer, first in aborted if producer == raw.producer and first < raw.end}
        if raw.attributes & CONTROL:
            if any(one.key[2:4] == b"\0\0" for one in decode_records(raw)):
                aborted -= begun
        elif not (begun and raw.attributes & TRANSACTIONAL):
            yield raw


def read_log(side, topic: str, partition: int = 0) -> Log:
    part = describe(side, topic)[partition]
    with connect_to_leader(side, part) as client:
        start, end = (offset_of(client, topic, partition, which) for which in (EARLIEST, LATEST))
        batches = [raw for _, found in responses(client, topic, partition, start, end, False) for raw in found]
        stable_responses = list(responses(client, topic, partition, start, end, True))
    committed = [raw for response in stable_responses for raw in without_aborted(*response)]
    stable = min(end, stable_responses[-1][0]["lastStableOffset"])
    return Log(start, stable, end, describe(side, topic)[partition]["leaderEpoch"], batches, committed)


def records_of(batches: list[RawBatch], first: int = 0, end: int = 1 << 63) -> list[Record]:
    return [one for raw in batches for one in decode_records(raw) if first <= one.offset < end]


def committed_records(side, topic: str, partition: int = 0) -> list[Record]:
    """Returns what a read_committed consumer gets, whatever the codec."""
    log = read_log(side, topic, partition)
    return records_of(log.committed, log.start)


def is_compacted(side, topic: str) -> bool:
    resource = {"resourceType": 2, "resourceName": topic, "configurationKeys": ["cleanup.policy"]}
    with connect_to_leader(side, describe(side, topic)[0]) as client:
        (result,) = ask(client, "DescribeConfigs", 4, {"resources": [resource]})["results"]
    if result["errorCode"]:
        raise Unavailable("DescribeConfigs for %s has error %d" % (topic, result["errorCode"]))
    return "compact" in result["configs"][0]["value"]


# ---- comparing ----

def require(condition: bool, message: str, *values: object) -> None:
    if not condition:
        raise Different(message % values)


def require_same(what: str, source: dict, copy: dict) -> None:
    for key in sorted(source.keys() | copy.keys()):
        require(source.get(key) == copy.get(key), "%s %r: the source has %.300r, and the copy has %.300r", what, key, source.get(key), copy.get(key))


def within(batches: list[RawBatch], first: int, end: int) -> dict[int, RawBatch]:
    return {raw.base: raw for raw in batches if raw.end > first and raw.base < end}


def compare_bytes(source: dict[int, RawBatch], copy: dict[int, RawBatch]) -> None:
    """Bytes 12 to 15 hold the leader epoch, which each cluster counts by itself."""
    require_same("the end of the batch at offset", *({base: raw.end for base, raw in side.items()} for side in (source, copy)))
    for base, raw in source.items():
        ours, theirs = (data[:12] + bytes(4) + data[16:] for data in (copy[base].data, raw.data))
        if ours != theirs:
            position = next(index for index, pair in enumerate(zip(ours, theirs)) if pair[0] != pair[1])
            raise Different("the batch at offset %d differs at byte %d" % (base, position))


def compare_survivors(source: dict[int, RawBatch], copy: dict[int, RawBatch]) -> None:
    """Each side compacts at its own time and rewrites batches. What both sides still have must be equal."""
    for raw in copy.values():
        require(is_intact(raw), "the batch at offset %d has a wrong CRC", raw.base)
    both = source.keys() & copy.keys()
    require_same("the header of the batch at offset", *(
        {raw.base: (raw.end, raw.attributes & (CONTROL | TRANSACTIONAL), raw.producer, raw.producer_epoch, raw.sequence) for raw in map(side.get, both)}
        for side in (source, copy)))
    records = [{one.offset: one for one in records_of(list(side.values()))} for side in (source, copy)]
    require_same("the record at offset", *({offset: side[offset] for offset in records[0].keys() & records[1].keys()} for side in records))


def table_of(records: list[Record]) -> dict[bytes, Record]:
    return {key: one for key, one in {one.key: one for one in records}.items() if one.value is not None}


def compare_logs(source: Log, copy: Log, compacted: bool = False, since: int | None = None, until: int | None = None, committed: bool = True) -> None:
    """Raises Different. assert_exact() explains the parameters."""
    first = max(source.start, since or 0)
    end = source.end if until is None else until
    require(copy.start <= first, "the copy starts at offset %d, above %d", copy.start, first)
    require(source.end >= end, "the source ends at offset %d, below %d", source.end, end)
    require(copy.end == end if until is None else copy.end >= end, "the copy ends at offset %d, and not at %d", copy.end, end)
    for before, after in zip(copy.batches, copy.batches[1:]):
        require(before.end <= after.base, "the batch at offset %d overlaps the one before it", after.base)
        require(before.epoch <= after.epoch, "the leader epoch falls from %d to %d at offset %d", before.epoch, after.epoch, after.base)
    for raw in copy.batches:
        require(0 <= raw.epoch <= copy.epoch, "the batch at offset %d has epoch %d, and the copy's leader has %d", raw.base, raw.epoch, copy.epoch)
    (compare_survivors if compacted else compare_bytes)(*(within(log.batches, first, end) for log in (source, copy)))
    if not committed:
        return
    require(until is not None or copy.stable == source.stable, "the last stable offset is %d, and %d in the copy", source.stable, copy.stable)
    end = min(end, source.stable, copy.stable)
    if not compacted:
        require_same("the end of the committed batch at offset",
                     *({base: raw.end for base, raw in within(log.committed, first, end).items()} for log in (source, copy)))
        return
    # A record at or above `end` may have replaced an earlier one, on one side only.
    replaced = {one.key for log in (source, copy) for one in records_of(log.committed, end)}
    require_same("the last record of key", *(
        table_of([one for one in records_of(log.committed, first, end) if one.key not in replaced]) for log in (source, copy)))


def assert_exact(source, target, topic: str, *, since: int | None = None, until: dict[int, int] | None = None, committed: bool = True) -> dict[int, Log]:
    """Compares all partitions of a topic to which nobody writes now, and returns the logs of the copy.

    Both sides must have the same batches, byte for byte, and give the same to a read_committed consumer. Of a compacted topic, they
    must have the same last record for each key, and equal records at equal offsets. The copy may still have records that the source has deleted.

    `since` leaves out lower offsets, for a copy whose own retention has run.
    `until` has each partition's offset from which the sides may differ, for a copy that has stopped or was promoted.
    `committed=False` is for a forced promotion, which aborts transactions that the source may commit."""
    indexes, compacted, logs = sorted(describe(source, topic) if until is None else until), is_compacted(source, topic), {}
    require(until is not None or sorted(describe(target, topic)) == indexes, "the copy of %s does not have %d partitions", topic, len(indexes))
    for index in indexes:
        logs[index] = read_log(target, topic, index)
        try:
            compare_logs(read_log(source, topic, index), logs[index], compacted, since, until and until[index], committed)
        except Different as difference:
            raise Different("%s-%d: %s" % (topic, index, difference)) from None
    return logs


def when_available(function, what: str, seconds: int = 60):
    """Calls the function until its result is true. It passes over a side that cannot be read, but never over a difference."""
    errors = []

    def attempt():
        try:
            return function()
        except (Unavailable, OSError, Closed) as error:
            errors[:] = [error]
            time.sleep(0.05)  # each attempt opens connections to both sides
            return None
    try:
        return wait_for(attempt, what, seconds)
    except Different:
        raise
    except AssertionError as failure:
        raise AssertionError("%s; the last obstacle: %r" % (failure, errors)) from failure


def await_copy(source, target, *topics: str, seconds: int = 60, **rules) -> dict[int, Log]:
    """Waits until each topic's copy has reached the source's end, and then calls assert_exact(). Returns the logs of the last topic."""
    def judge(topic: str) -> dict[int, Log]:
        wanted, found = end_offsets(source, topic), end_offsets(target, topic)
        if any(found.get(index, -1) < end for index, end in wanted.items()):
            raise Unavailable("the copy ends at %s, and the source at %s" % (found, wanted))
        try:
            return assert_exact(source, target, topic, **rules)
        except Different:
            if end_offsets(source, topic) != wanted:  # Kafka writes a marker after it has responded to EndTxn
                raise Unavailable("the source has grown during the comparison") from None
            raise
    return [when_available(lambda topic=topic: judge(topic), "the copy of " + topic, seconds) for topic in topics][-1]


# ---- a broker that mirrors ----

def mirror_settings(path: str, source, topics: str | None = None, properties: tuple[str, ...] = ()) -> list[str]:
    """Writes the client's properties for the source to `path`, and returns a broker's settings. `source` may also be a list of ports."""
    if hasattr(source, "ask_any"):
        source = [node.port for node in (*source.cluster.brokers.values(), *source.cluster.apache.values())]
    servers = ",".join("127.0.0.1:%d" % port for port in (source if isinstance(source, list) else [source.port]))
    Path(path).parent.mkdir(parents=True, exist_ok=True)
    Path(path).touch(0o600)
    Path(path).write_text("".join(line + "\n" for line in ("bootstrap.servers=" + servers, *properties)))
    return ["penstock.mirror.source=" + path, *(["penstock.mirror.topics=" + topics] if topics else [])]


class Target(Broker):
    """A single node that mirrors `source`. A source that is a running `Broker` keeps its port from now on, so that a test can restart it."""

    def __init__(self, source, name: str = "target", settings=(), topics: str | None = None, properties: tuple[str, ...] = (), **more) -> None:
        super().__init__(name, settings, **more)
        if isinstance(source, Broker):
            source.fixed_port = source.port
        self.settings += mirror_settings(self.dir + ".source.properties", source, topics, properties)

    def share_producer_ids(self, highest: int = 0) -> "Target":
        """Runs once without its source and gives out the ids up to `highest`. A promotion must then end the source's producers
        in the same blocks of 1,000 ids with a record."""
        settings, self.settings = self.settings, [one for one in self.settings if not one.startswith("penstock.mirror.")]
        client = self.start().client()
        assert all(client.init_producer_id() == (one, 0) for one in range(highest + 1))
        self.stop()
        self.settings = settings
        return self

    def mirror(self, *arguments: str, status: int | None = 0) -> subprocess.CompletedProcess:
        """Runs `penstock mirror`, which must end with `status` unless that is None."""
        done = subprocess.run([Path(BUILD, "penstock"), "mirror", *arguments, "-b", "127.0.0.1:%d" % self.port],
                              stdin=subprocess.DEVNULL, text=True, capture_output=True, timeout=180)
        assert status in (None, done.returncode), done
        return done

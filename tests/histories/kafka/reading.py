"""The steps that read partitions."""
from tests.harness.batches import CONTROL, split_batches
from tests.harness.transactions import TRANSACTIONAL

LATEST, EARLIEST, MAX_TIMESTAMP = -1, -2, -3
ABORT_KEY = bytes(4)


def summarize(session, batch):
    """A record becomes (offset, timestamp, key, value), and a marker becomes (offset, outcome)."""
    if batch.attributes & CONTROL:
        records = [(one.offset, "abort" if one.key == ABORT_KEY else "commit") for one in batch.records]
    else:
        records = [(one.offset, session.time(one.timestamp), one.key, one.value) for one in batch.records]
    return {"base": batch.base, "end": batch.end, "attributes": batch.attributes, "producerId": batch.producer, "records": tuple(records)}


def without_aborted(batches, aborted):
    """Drops what a read_committed consumer drops. A broker may list more aborted transactions than a response needs."""
    pending, dropping = sorted((one["firstOffset"], one["producerId"]) for one in aborted or []), set()
    for batch in batches:
        while pending and pending[0][0] < batch.end:
            dropping.add(pending.pop(0)[1])
        if batch.attributes & CONTROL and any(one.key == ABORT_KEY for one in batch.records):
            dropping.discard(batch.producer)
        if batch.attributes & (TRANSACTIONAL | CONTROL) != TRANSACTIONAL or batch.producer not in dropping:
            yield batch


def list_offsets(session, topic, partition, time, isolation=0, version=9):
    wanted = {"partitionIndex": partition, "timestamp": time if time < 0 else session.base_ms + time}
    result = session.ask("ListOffsets", version, replicaId=-1, isolationLevel=isolation,
                         topics=[{"name": session.prefix + topic, "partitions": [wanted]}])["topics"][0]["partitions"][0]
    if time == MAX_TIMESTAMP and session.time(result["timestamp"]) == "now":
        del result["offset"]  # the broker may have stamped several batches in one millisecond
    return result


def has_open_transaction(session, topic, partition):
    return len({list_offsets(session, topic, partition, LATEST, isolation)["offset"] for isolation in (0, 1)}) > 1


def fetch(session, topic, partition, offset=None, isolation=0, version=12, max_bytes=1 << 20):
    """Reads from the offset, or the start, to the end. Each broker may divide the batches into responses in its own way."""
    if offset is None:
        offset = max(list_offsets(session, topic, partition, EARLIEST)["offset"], 0)
    found = []
    while True:
        result = session.ask("Fetch", version, replicaId=-1, isolationLevel=isolation, topics=[{
            "topic": session.prefix + topic, "topicId": session.topic_id(topic),
            "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": max_bytes}]}])["responses"][0]["partitions"][0]
        batches = split_batches(result["records"] or b"")
        found += [summarize(session, batch) for batch in without_aborted(batches, result["abortedTransactions"]) if batch.records]
        if batches:
            assert batches[-1].end > offset, "the fetch makes no progress"
            offset = batches[-1].end
        if not batches or offset >= result["highWatermark"]:
            fields = {name: result.get(name) for name in ("errorCode", "highWatermark", "lastStableOffset", "logStartOffset")}
            return {**fields, "position": offset, "batches": tuple(found)}


def read_topic(session, topic, isolation):
    return tuple(fetch(session, topic, partition, None, isolation) for partition in range(session.partition_counts.get(topic, 0)))


def describe_producers(session, topic, partition):
    response = session.ask("DescribeProducers", 0, topics=[{"name": session.prefix + topic, "partitionIndexes": [partition]}])
    return response["topics"][0]["partitions"][0]


STEPS = [list_offsets, fetch, read_topic, describe_producers]

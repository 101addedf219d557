"""Checks the guarantees that must hold once all replicas are in sync again, whatever has happened to the cluster.

Each check returns the violations that it finds. It raises AssertionError while it cannot tell yet, and the caller retries."""
from collections import Counter

from tests.cluster.load import Flood, Transactions, Writer
from tests.cluster.routes import Routes, committed_offset
from tests.harness.batches import parse_batches, raw_batches
from tests.harness.transactions import fetch, read_committed


def read_replica(routes: Routes, node_id: int, topic: str, partition: int, start: int = 0) -> bytes:
    """Returns every batch below the high watermark that the replica has at the first fetch, byte for byte."""
    data, offset, end = b"", start, None
    while True:
        response = routes.ask(node_id, "Fetch", 12, {
            "replicaId": -1, "maxWaitMs": 0, "minBytes": 0, "maxBytes": 16 << 20, "topics": [
                {"topic": topic, "partitions": [{"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 4 << 20}]}]})
        part = response["responses"][0]["partitions"][0]
        assert part["errorCode"] == 0, "%s-%d at %d: error %d" % (topic, partition, node_id, part["errorCode"])
        records = part["records"] or b""
        at = 0
        for raw in raw_batches(records):
            offset, at = raw.end, at + len(raw.data)
        data += records[:at]
        end = part["highWatermark"] if end is None else end
        if offset >= end:
            return data
        assert at > 0, "%s-%d at %d: no records at offset %d, below the high watermark %d" % (topic, partition, node_id, offset, end)


def first_difference(a: list, b: list) -> str:
    for index, (x, y) in enumerate(zip(a, b)):
        if x != y:
            return "at %d: %r, not %r" % (index, x, y)
    return "%d, not %d; then %r" % (len(a), len(b), (a + b)[min(len(a), len(b)):][:3])


def check_writer(routes: Routes, writer: Writer) -> list[str]:
    """Every acknowledged record is there once and in order, with a valid CRC."""
    data = read_replica(routes, routes.leader(writer.topic, writer.partition), writer.topic, writer.partition)
    found = [value for _, _, value in parse_batches(data)]
    assert found == writer.acknowledged or found != writer.acknowledged[:len(found)], \
        "%s: %d records were acknowledged, the log has %d" % (writer.name, len(writer.acknowledged), len(found))
    if found == writer.acknowledged:
        return []
    return ["%s: the log differs from what was acknowledged %s" % (writer.name, first_difference(found, writer.acknowledged))]


def check_floods(routes: Routes, floods: list[Flood]) -> list[str]:
    """Every acknowledged record is at the offset that the broker has named."""
    topic, lost = floods[0].topic, []
    for partition in range(Flood.PARTITIONS):
        acknowledged = [pair for flood in floods for pair in flood.acknowledged[partition]]
        if not acknowledged:
            continue
        data = read_replica(routes, routes.leader(topic, partition), topic, partition)
        size = len(next(raw_batches(data)).data) if data else 1
        end = max(acknowledged)[0] + 1
        assert len(data) >= end * size, "%s-%d: offset %d was acknowledged, the log ends at %d" % (topic, partition, end - 1, len(data) // size)
        lost += [(partition, offset, value) for offset, value in acknowledged if data.find(value, offset * size, (offset + 1) * size) < 0]
    return ["%s: %d acknowledged records are lost, the first in partition %d at offset %d: %r" % (topic, len(lost), *lost[0])] if lost else []


def check_batch(routes: Routes, node_id: int, topic: str, partition: int, offset: int) -> list[str]:
    """The batch has a valid CRC. Like a real consumer, the check fetches it only once on a connection."""
    routes.forget()
    part = fetch(routes.to(node_id), topic, offset, partition, committed=False)
    assert part["errorCode"] == 0 and part["records"], "%s-%d at %d: error %d" % (topic, partition, node_id, part["errorCode"])
    parse_batches(next(raw_batches(part["records"])).data)
    return []


def check_transactions(routes: Routes, workers: list[Transactions]) -> list[str]:
    """A committed transaction is in every partition once, an aborted one in none, and one with an unknown outcome in all or none."""
    faults, topic, partitions = [], workers[0].topic, workers[0].partitions
    for partition in range(partitions):
        part = fetch(routes.to(routes.leader(topic, partition)), topic, 0, partition)
        assert part["errorCode"] == 0 and part["lastStableOffset"] == part["highWatermark"], \
            "%s-%d: error %d, a transaction is open at offset %d" % (topic, partition, part["errorCode"], part["lastStableOffset"])
    seen = [Counter(read_committed(routes.to(routes.leader(topic, partition)), topic, partition))
            for partition in range(partitions)]
    for worker in workers:
        def counts(number: int, worker: Transactions = worker) -> list[int]:
            return [partition[b"%d-%d" % (worker.number, number)] for partition in seen]
        faults += ["%s: transaction %d was committed, and is there %s times" % (worker.name, number, counts(number))
                   for number in worker.committed if counts(number) != [1] * partitions]
        faults += ["%s: transaction %d was aborted, and is there %s times" % (worker.name, number, counts(number))
                   for number in worker.aborted if any(counts(number))]
        faults += ["%s: transaction %d was torn: %s" % (worker.name, number, counts(number))
                   for number in worker.doubtful if counts(number) not in ([0] * partitions, [1] * partitions)]
        last = max([number for number in worker.committed + worker.doubtful if all(counts(number))], default=-1)
        offset = committed_offset(routes, worker.group, topic)
        if offset != last:
            faults.append("%s: the group's offset is %d, its last transaction %d" % (worker.name, offset, last))
    return faults


def check_replicas(routes: Routes, topic: str, partitions: int, nodes: list[int]) -> list[str]:
    """All replicas have the same bytes, as soon as they know the same high watermark."""
    for partition in range(partitions):
        replicas = [read_replica(routes, node_id, topic, partition) for node_id in nodes]
        assert len(set(replicas)) == 1, "the replicas of %s-%d differ; their sizes are %s" % (topic, partition, [len(data) for data in replicas])
    return []

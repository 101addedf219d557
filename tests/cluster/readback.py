"""Reads back what the workers have written, and gives both to the checks of tests/histories.

Each function returns the violations. It raises AssertionError while it cannot tell yet, and the caller retries."""
from tests.cluster.routes import Routes, committed_offset
from tests.cluster.workers import Flood, Transactions, Writer
from tests.harness.batches import parse_batches, raw_batches
from tests.harness.transactions import fetch, read_committed
from tests.histories.checks import ABORTED, ACKNOWLEDGED, IN_DOUBT, NO_OFFSET, Sent, check_log, check_whole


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
    """The writer must have ended."""
    data = read_replica(routes, routes.leader(writer.topic, writer.partition), writer.topic, writer.partition)
    log = [(offset, value) for offset, _, value in parse_batches(data)]
    found = list(map(str, check_log(writer.name, (Sent(value, offset) for offset, value in enumerate(writer.acknowledged)), log)))
    assert len(log) >= len(writer.acknowledged), "; ".join(found)  # the high watermark may still rise
    return found


def check_floods(routes: Routes, floods: list[Flood]) -> list[str]:
    """Decoding would take too long, so the values are cut from the batches. Each ends with its value and a byte that counts the headers."""
    topic, found = floods[0].topic, []
    values = {flood.value(number + 1) for flood in floods for number in range(flood.sent)}
    length = len(floods[0].value(0))
    for partition in range(Flood.PARTITIONS):
        sent = {value: Sent(value, offset, producer=flood.node_id) for flood in floods for offset, value in flood.acknowledged[partition]}
        data = read_replica(routes, routes.leader(topic, partition), topic, partition)
        size = len(next(raw_batches(data)).data) if data else 1
        log = list(enumerate(data[end - length:end] for end in range(size - 1, len(data), size)))
        sent |= {value: Sent(value, outcome=IN_DOUBT) for _, value in log if value not in sent and value in values}
        found += map(str, check_log("%s-%d" % (topic, partition), sent.values(), log))
        assert all(one.offset < len(log) for one in sent.values()), "; ".join(found)  # the high watermark may still rise
    return found


def check_batch(routes: Routes, node_id: int, topic: str, partition: int, offset: int) -> list[str]:
    """The batch has a valid CRC. Like a real consumer, the check fetches it only once on a connection."""
    routes.forget()
    part = fetch(routes.to(node_id), topic, offset, partition, committed=False)
    assert part["errorCode"] == 0 and part["records"], "%s-%d at %d: error %d" % (topic, partition, node_id, part["errorCode"])
    parse_batches(next(raw_batches(part["records"])).data)
    return []


def sent_by(worker: Transactions) -> dict[int, Sent]:
    """Returns the record that each transaction has written to every partition, by its number."""
    outcomes = dict.fromkeys(worker.committed, ACKNOWLEDGED) | dict.fromkeys(worker.aborted, ABORTED) | dict.fromkeys(worker.doubtful, IN_DOUBT)
    return {number: Sent(b"%d-%d" % (worker.number, number), outcome=outcomes[number], producer=worker.number) for number in sorted(outcomes)}


def check_transactions(routes: Routes, workers: list[Transactions], are_alone: bool = False) -> list[str]:
    """The workers must be between two transactions. are_alone: no other client has written to their topic."""
    found, topic, partitions = [], workers[0].topic, workers[0].partitions
    for partition in range(partitions):
        part = fetch(routes.to(routes.leader(topic, partition)), topic, 0, partition)
        assert part["errorCode"] == 0 and part["lastStableOffset"] == part["highWatermark"], \
            "%s-%d: error %d, a transaction is open at offset %d" % (topic, partition, part["errorCode"], part["lastStableOffset"])
    sent, seen = {one.value: one for worker in workers for one in sent_by(worker).values()}, {}
    for partition in range(partitions):
        name, values = "%s-%d" % (topic, partition), read_committed(routes.to(routes.leader(topic, partition)), topic, partition)
        found += check_log(name, sent.values(), ((NO_OFFSET, value) for value in values if are_alone or value in sent))
        seen[name] = set(values)
    for value in sent:
        found += check_whole("transaction " + value.decode(), {name: value in values for name, values in seen.items()})
    everywhere = set.intersection(*seen.values())
    for worker in workers:
        last = max((number for number, one in sent_by(worker).items() if one.value in everywhere), default=-1)
        if (offset := committed_offset(routes, worker.group, topic)) != last:
            found.append("torn: the group of %s has the offset %d, but its last transaction is %d" % (worker.name, offset, last))
    return list(map(str, found))


def check_replicas(routes: Routes, topic: str, partitions: int, nodes: list[int]) -> list[str]:
    """All replicas have the same bytes, as soon as they know the same high watermark."""
    for partition in range(partitions):
        replicas = [read_replica(routes, node_id, topic, partition) for node_id in nodes]
        assert len(set(replicas)) == 1, "the replicas of %s-%d differ; their sizes are %s" % (topic, partition, [len(data) for data in replicas])
    return []

#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker of a cluster loses the end of its logs. A partition's only replica continues after a gap, and any other copies its leader."""
import os
import shutil
from pathlib import Path

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.batches import batch
from tests.harness.penstock import FREE_HTTP_PORT, run
from tests.harness.transactions import read_committed

AFTER_GAP = 2000000
RECORD = batch([b"old"])
TOPICS = {"alone": [[1]], "gone": [[1]], "shared": [[1, 2]]}


def produce(topic: str, data: bytes) -> int:
    return eventually(lambda: (result := routes.to(routes.leader(topic, 0)).produce(topic, data))[0] == 0 and result, 90)[1]


def only_a_sole_replica_gets_a_gap() -> None:
    for topic, replicas in TOPICS.items():
        routes.create(topic, replicas)
        assert [produce(topic, RECORD) for _ in range(5)] == list(range(5))
    checkpoint = Path(first.dir, "replication-offset-checkpoint")
    eventually(lambda: checkpoint.exists() and all("%s 0 5\n" % topic in checkpoint.read_text() for topic in TOPICS))
    first.lose_power()
    first.lose_journal()
    for topic in "alone", "shared":
        os.truncate(Path(first.dir, topic + "-0", "%020d.log" % 0), 2 * len(RECORD))
    shutil.rmtree(Path(first.dir, "gone-0"))
    first.start()
    routes.forget()
    assert [produce(topic, batch([b"new"])) for topic in TOPICS] == [AFTER_GAP, AFTER_GAP, 5]
    assert read_committed(routes.to(1), "alone") == [b"old", b"old", b"new"]
    eventually(lambda: second.get("/topics/alone")["records_at_most"] == 3, what="a count without the gap, on a broker that has no replica")
    assert sorted(line.partition(" partition=")[2] for line in first.text().splitlines() if " log.loss " in line) == [
        "alone-0 first_offset=2 end_offset=5 cause=end_missing", "gone-0 first_offset=0 end_offset=5 cause=folder_missing"]


def a_topic_that_was_created_again_has_lost_nothing() -> None:
    """The files become those of a broker that was killed before it removed the old folder of "kept", and after that of "removed"."""
    names = "kept", "removed"
    for name in names:
        routes.create(name, [[1]])
        assert produce(name, RECORD) == 0
    checkpoint = Path(first.dir, "replication-offset-checkpoint")
    eventually(lambda: all("%s 0 1\n" % name in checkpoint.read_text() for name in names))
    old_files = {path: path.read_bytes() for path in (checkpoint, Path(first.dir, "kept-0", "partition.metadata"))}
    for name in names:
        assert routes.to(1).delete_topic(name) == 0
        routes.create(name, [[1]])
        eventually(lambda name=name: routes.to(1).list_offset(name, -1) == (0, -1, 0))
    first.kill()
    for path in Path(first.dir, "kept-0"), Path(first.dir, "removed-0"):
        shutil.rmtree(path)
    Path(first.dir, "recovery-point-offset-checkpoint").unlink()
    Path(first.dir, "kept-0").mkdir()
    for path, content in old_files.items():
        path.write_bytes(content)
    first.start()
    routes.forget()
    assert [produce(name, RECORD) for name in names] == [0, 0]
    reports = [line for line in first.text().splitlines() if " log.loss " in line or " partition.lost " in line]
    assert not [line for line in reports for name in names if "=" + name in line], reports


def a_new_replica_copies_the_gap() -> None:
    topics = [{"name": "alone", "partitions": [{"partitionIndex": 0, "replicas": [1, 2]}]}]
    assert routes.ask(1, "AlterPartitionReassignments", 0, {"timeoutMs": 10000, "topics": topics})["errorCode"] == 0
    eventually(lambda: len(routes.ask(1, "Metadata", 9, {"topics": [{"name": "alone"}]})["topics"][0]["partitions"][0]["isrNodes"]) == 2, 90)
    first.stop()
    routes.forget()
    assert produce("alone", batch([b"last"])) == AFTER_GAP + 1
    assert read_committed(routes.to(2), "alone") == [b"old", b"old", b"new", b"last"]


with Cluster() as cluster:
    first = cluster.add(1, ["replica.high.watermark.checkpoint.interval.ms=50"]).start()
    second = cluster.add(2, [FREE_HTTP_PORT]).start()
    routes = Routes(cluster)
    run(only_a_sole_replica_gets_a_gap, a_topic_that_was_created_again_has_lost_nothing, a_new_replica_copies_the_gap)

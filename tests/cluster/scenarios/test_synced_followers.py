#!/usr/bin/env -S PYTHONPATH=. python3
"""All replicas sync a record at the same time, a follower syncs the partitions of one response together, and a record waits for each sync."""
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.cluster import disks
from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.routes import Routes, await_committed
from tests.harness.batches import batch
from tests.harness.penstock import durable_files, run
from tests.harness.skips import left_out
from tests.harness.transactions import fetch

PARTITIONS = range(6)
NODES = (1, 2, 3)
PATIENCE_SECONDS = 90


def produce(topic: str, value: bytes, acks: int, partitions: range = PARTITIONS) -> bool:
    data = [{"index": index, "records": batch([value])} for index in partitions]
    response = routes.ask(routes.leader(topic, 0), "Produce", 9, {"acks": acks, "timeoutMs": 30000, "topicData": [{"name": topic, "partitionData": data}]})
    return not any(part["errorCode"] for part in response["responses"][0]["partitionResponses"])


def segments(topic: str, node_id: int = 2, partitions: range = PARTITIONS) -> list[Path]:
    return [Path(disks.segments(os.path.join(cluster.brokers[node_id].dir, "%s-%d" % (topic, index)))[0]) for index in partitions]


def create_on_three_nodes(topic: str, partitions: range) -> None:
    """A log syncs itself for its first record, and uses the journal from then on."""
    routes.create(topic, [list(NODES) for _ in partitions], {"min.insync.replicas": "3"})
    eventually(lambda: all(fetch(routes.to(1), topic, 0, index)["errorCode"] == 0 for index in partitions))
    for _ in range(3):
        assert produce(topic, b"first", -1, partitions)


def a_record_waits_for_three_syncs_that_overlap() -> None:
    topic, reader = "overlap", Routes(cluster)
    create_on_three_nodes(topic, range(1))
    for last in NODES:
        value, end = b"waits for %d" % last, fetch(reader.to(1), topic, 0)["highWatermark"]
        for broker in cluster.brokers.values():
            broker.fail("fdatasync", durable_files(topic + "-*"), "HOLD")
        with ThreadPoolExecutor() as pool:
            answer = pool.submit(produce, topic, value, -1, range(1))
            eventually(lambda value=value: all(value in segments(topic, node_id, range(1))[0].read_bytes() for node_id in NODES))
            for node_id in set(NODES) - {last}:
                cluster.brokers[node_id].work()
            early = reader.to(1).fetch(topic, end, max_wait=1500)  # longer than a fetcher waits for a sync
            is_early = answer.done()
            cluster.brokers[last].work()
            assert answer.result() and not is_early and not early[-1], (last, early)


def ninety_partitions_share_their_syncs() -> None:
    """The followers may get the records in several responses, and the journal may have to grow."""
    topic, partitions = "many", range(90)
    create_on_three_nodes(topic, partitions)
    if not list(Path(follower.dir).glob(".journal.0")):
        left_out("the folder is in memory, and so has no journal")
        return
    for broker in cluster.brokers.values():
        broker.fail("fdatasync", durable_files(topic + "-*"), "HOLD", after=10)
    assert produce(topic, b"second", -1, partitions)
    for broker in cluster.brokers.values():
        broker.work()


def await_isr(topic: str) -> None:
    eventually(lambda: all(len(part["isrNodes"]) == 2 for part in routes.ask(1, "Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"]),
               PATIENCE_SECONDS)


def send_without_sync(topic: str, fault: str) -> None:
    routes.create(topic, [[1, 2] for _ in PARTITIONS], {"min.insync.replicas": "2"})
    eventually(lambda: all(fetch(routes.to(1), topic, 0, index)["errorCode"] == 0 for index in PARTITIONS))
    assert produce(topic, b"first", -1)
    follower.fail("fdatasync", durable_files(topic + "-*"), fault)
    assert produce(topic, b"second", 1)
    if fault == "HOLD":
        eventually(lambda: all(b"second" in path.read_bytes() for path in segments(topic)), PATIENCE_SECONDS)
    else:
        follower.process.wait(PATIENCE_SECONDS)  # a broker stops when its only disk has failed
    assert [fetch(routes.to(1), topic, 0, index)["highWatermark"] for index in PARTITIONS] == [1] * len(PARTITIONS)


def move_leaders_to_follower(topic: str) -> None:
    moves = [{"name": topic, "partitions": [{"partitionIndex": index, "replicas": [2, 1]} for index in PARTITIONS]}]
    assert routes.ask(1, "AlterPartitionReassignments", 0, {"timeoutMs": 30000, "topics": moves})["errorCode"] == 0
    election = {"electionType": 0, "topicPartitions": [{"topic": topic, "partitions": list(PARTITIONS)}], "timeoutMs": 10000}
    eventually(lambda: routes.ask(1, "ElectLeaders", 2, election) and all(routes.leader(topic, index) == 2 for index in PARTITIONS), PATIENCE_SECONDS)


def await_both_records(topic: str) -> None:
    for index in PARTITIONS:
        await_committed(routes, topic, index, [b"first", b"second"])


def a_follower_is_elected_during_its_syncs() -> None:
    send_without_sync("elected", "HOLD")
    move_leaders_to_follower("elected")
    follower.work()
    await_both_records("elected")


def a_follower_loses_the_records_of_some_syncs() -> None:
    for topic, fault in ("power", "HOLD"), ("failed", "EIO"):
        send_without_sync(topic, fault)
        follower.lose_power()
        follower.lose_journal()
        for path in segments(topic)[::2]:
            os.truncate(path, len(batch([b"first"])))
        follower.work()
        follower.start()
        await_both_records(topic)
        await_isr(topic)
        move_leaders_to_follower(topic)
        await_both_records(topic)


with Cluster(session_ms=9000) as cluster:
    for node in NODES:
        cluster.brokers[node] = Broker(cluster, node, ["penstock.log.dirs.stall.ms=600000"], faults=True).start()
    follower = cluster.brokers[2]
    routes = Routes(cluster)
    run(a_record_waits_for_three_syncs_that_overlap, ninety_partitions_share_their_syncs,
        a_follower_is_elected_during_its_syncs, a_follower_loses_the_records_of_some_syncs)

#!/usr/bin/env -S PYTHONPATH=. python3
"""A follower syncs the partitions of one response together, and acknowledges none of them before its sync."""
import os
from pathlib import Path

from tests.cluster import disks
from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.routes import Routes, await_committed
from tests.harness.batches import batch
from tests.harness.penstock import run
from tests.harness.transactions import fetch

PARTITIONS = range(6)
CONNECTIONS = 2  # of a fetcher, each of which can append by itself
PATIENCE_SECONDS = 90


def produce(topic: str, value: bytes, acks: int, partitions: range = PARTITIONS) -> bool:
    data = [{"index": index, "records": batch([value])} for index in partitions]
    response = routes.ask(routes.leader(topic, 0), "Produce", 9, {"acks": acks, "timeoutMs": 30000, "topicData": [{"name": topic, "partitionData": data}]})
    return not any(part["errorCode"] for part in response["responses"][0]["partitionResponses"])


def segments(topic: str) -> list[Path]:
    return [Path(disks.segments(os.path.join(follower.dir, "%s-%d" % (topic, index)))[0]) for index in PARTITIONS]


def await_isr(topic: str) -> None:
    eventually(lambda: all(len(part["isrNodes"]) == 2 for part in routes.ask(1, "Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"]),
               PATIENCE_SECONDS)


def send_one_response(topic: str, fault: str) -> None:
    """The record of the unsynced topic answers the Fetch request that is waiting, so the next response has all partitions."""
    gate = "gate-of-%s." % topic
    routes.create(gate, [[1, 2]], {"min.insync.replicas": "2"})
    routes.create(topic, [[1, 2] for _ in PARTITIONS], {"flush.messages": "1", "min.insync.replicas": "2"})
    eventually(lambda: all(fetch(routes.to(1), topic, 0, index)["errorCode"] == 0 for index in PARTITIONS))
    assert produce(topic, b"first", -1)
    for _ in range(3):  # the first connection takes the new partitions over
        assert produce(gate, b"x", -1, range(1))
    with follower.suspended():
        follower.fail("fdatasync", "/%s-*/*.log" % topic, fault)
        assert produce(gate, b"x", 1, range(1)) and produce(topic, b"second", 1)
    if fault == "HOLD":
        eventually(lambda: sum(b"second" in path.read_bytes() for path in segments(topic)) > CONNECTIONS)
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
    send_one_response("elected", "HOLD")
    move_leaders_to_follower("elected")
    follower.work()
    await_both_records("elected")


def a_follower_loses_the_records_of_some_syncs() -> None:
    for topic, fault in ("power", "HOLD"), ("failed", "EIO"):
        send_one_response(topic, fault)
        follower.lose_power()
        for path in segments(topic)[::2]:
            os.truncate(path, len(batch([b"first"])))
        follower.work()
        follower.start()
        await_both_records(topic)
        await_isr(topic)
        move_leaders_to_follower(topic)
        await_both_records(topic)


with Cluster(session_ms=9000) as cluster:
    cluster.add(1).start()
    follower = cluster.brokers[2] = Broker(cluster, 2, ["penstock.log.dirs.stall.ms=600000"], faults=True)
    follower.start()
    routes = Routes(cluster)
    run(a_follower_is_elected_during_its_syncs, a_follower_loses_the_records_of_some_syncs)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Races around a new metadata image and a change of leader, held open by the delay points of penstockd-faults."""
import os
import subprocess
import threading

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Producer, Routes
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, run
from tests.harness.transactions import read_committed

ONE_REPLICA = ["offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]
NOT_LEADER, UNKNOWN_TOPIC_ID, PREFERRED = 6, 100, 0


def restart(node_id: int, delays: str) -> None:
    broker = cluster.brokers[node_id]
    if broker.process:
        broker.stop()
    broker.program, broker.environment["PENSTOCK_DELAYS"] = "penstockd-faults", delays
    broker.start()
    routes.forget()


def create(name: str, replicas: list[int], through: int = 1) -> None:
    routes.create(name, [replicas], through=through)


def seen_by(node_id: int, name: str) -> dict:
    """Returns partition 0 from the first Metadata response that has it."""
    return eventually(lambda: routes.ask(node_id, "Metadata", 9, {
        "topics": [{"name": name}], "allowAutoTopicCreation": False})["topics"][0]["partitions"])[0]


def a_new_topic_has_a_leader_from_the_start() -> None:
    create("fresh", [2])
    partition = seen_by(2, "fresh")
    assert (partition["errorCode"], partition["leaderId"], partition["offlineReplicas"]) == (0, 2, []), partition


def a_transaction_in_a_new_topic_gets_its_marker() -> None:
    """The partition is on the quick broker, the coordinator on the slow one."""
    txn_id = next(name for name in ("x%d" % i for i in range(100)) if eventually(lambda name=name: routes.coordinator(name, 1)) == 2)
    producer = Producer(routes, txn_id)
    create("new", [1])
    seen_by(2, "new")
    producer.send("new", 0, [b"a"])
    producer.end()
    eventually(lambda: read_committed(routes.to(1), "new", 0) == [b"a"], 15, "the marker")


def a_slow_coordinator_keeps_the_offsets_of_two_topic_ids_apart() -> None:
    """The client learns each id from the quick broker."""
    group = next(name for name in ("g%d" % i for i in range(100)) if eventually(lambda name=name: routes.coordinator(name, 0)) == 2)

    def create_with_id() -> str:
        return routes.ask(1, "CreateTopics", 7, {"timeoutMs": 30000, "topics": [
            {"name": "twice", "numPartitions": 1, "replicationFactor": 1}]})["topics"][0]["topicId"]

    def commit(topic_id: str, offset: int) -> int:
        response = routes.ask(2, "OffsetCommit", 10, {"groupId": group, "topics": [{"topicId": topic_id, "partitions": [{"committedOffset": offset}]}]})
        return response["topics"][0]["partitions"][0]["errorCode"]

    def fetch(topic_id: str) -> list[int]:
        response = routes.ask(2, "OffsetFetch", 10, {"groups": [{"groupId": group, "topics": [{"topicId": topic_id, "partitionIndexes": [0]}]}]})
        return [one["committedOffset"] for topic in response["groups"][0]["topics"] for one in topic["partitions"] if one["errorCode"] == 0]

    old = create_with_id()
    eventually(lambda: commit(old, 5) == 0)
    assert routes.to(1).delete_topic("twice") == 0
    new = create_with_id()
    assert commit(old, 6) in (0, UNKNOWN_TOPIC_ID)
    assert eventually(lambda: fetch(new)) == [-1]
    assert (commit(new, 1), commit(old, 7), fetch(new)) == (0, UNKNOWN_TOPIC_ID, [1])


def every_broker_knows_a_topic_that_the_command_has_changed() -> None:
    def topics(*arguments: str) -> None:
        subprocess.run([os.path.join(BUILD, "penstock"), "topics", *arguments, "-b", cluster.bootstrap()], check=True, timeout=60,
                       stdout=subprocess.DEVNULL)

    def partition_counts() -> set[int]:
        return {len(routes.ask(node_id, "Metadata", 9, {"topics": [{"name": "cli"}], "allowAutoTopicCreation": False})
                    ["topics"][0]["partitions"]) for node_id in (2, 1)}
    for number, (arguments, count) in enumerate([(["create", "cli"], 1), (["partitions", "cli", "3"], 3), (["delete", "cli"], 0)]):
        create("busy%d" % number, [1])  # the slow broker sees no further image until it has handled this one
        seen_by(2, "busy%d" % number)
        topics(*arguments)
        assert partition_counts() == {count}, arguments


def a_deposed_leader_does_not_acknowledge() -> None:
    """Broker 2 appends, sleeps, and learns meanwhile that broker 1 is the leader."""
    create("moving", [1, 2])
    seen_by(2, "moving")
    restart(2, "produce=6000")
    eventually(lambda: len(seen_by(1, "moving")["isrNodes"]) == 2)
    restart(1, "")
    eventually(lambda: all(len(p["isrNodes"]) == 2 and p["leaderId"] == 2 for p in (seen_by(1, "moving"), seen_by(2, "moving"))))
    responses, client = [], cluster.brokers[2].client()
    writer = threading.Thread(target=lambda: responses.append(client.produce("moving", batch([b"held"]))))
    writer.start()
    segment = os.path.join(cluster.brokers[2].dir, "moving-0", "%020d.log" % 0)

    def is_appended() -> bool:
        with open(segment, "rb") as f:
            return b"held" in f.read(4096)
    eventually(is_appended)
    routes.ask(1, "ElectLeaders", 2, {"electionType": PREFERRED, "timeoutMs": 10000,
                                      "topicPartitions": [{"topic": "moving", "partitions": [0]}]})
    writer.join()
    assert responses[0][0] == NOT_LEADER, responses


with Cluster() as cluster:
    routes = Routes(cluster)
    cluster.add(1, ONE_REPLICA).start()
    cluster.add(2, ONE_REPLICA)
    restart(2, "image=70")
    run(a_new_topic_has_a_leader_from_the_start, a_transaction_in_a_new_topic_gets_its_marker,
        a_slow_coordinator_keeps_the_offsets_of_two_topic_ids_apart,
        every_broker_knows_a_topic_that_the_command_has_changed, a_deposed_leader_does_not_acknowledge)

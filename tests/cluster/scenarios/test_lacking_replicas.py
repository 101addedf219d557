#!/usr/bin/env -S PYTHONPATH=. python3
"""Coordinators whose partitions are below min.insync.replicas: they reject writes at once, and still serve other requests."""
import time
from collections.abc import Callable

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import GROUP, TXN, Producer, Routes, committed_offset
from tests.harness.messages import ask
from tests.harness.penstock import run

LACKING = 15  # COORDINATOR_NOT_AVAILABLE
TWICE = ["offsets.topic.replication.factor=2", "transaction.state.log.replication.factor=2", "min.insync.replicas=2"]


def keys(kind: int, prefix: str) -> str:
    """Returns a key that broker 1 coordinates."""
    return next(key for key in (prefix + str(i) for i in range(100)) if eventually(lambda: routes.coordinator(key, kind)) == 1)


def commit(offset: int, version: int = 7) -> int:
    response = ask(routes.to(1), "OffsetCommit", version, {"groupId": group, "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [
        {"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": offset, "committedLeaderEpoch": -1}]}]})
    return response["topics"][0]["partitions"][0]["errorCode"]


def init(txn_id: str) -> int:
    return ask(routes.to(1), "InitProducerId", 4, {"transactionalId": txn_id, "transactionTimeoutMs": 60000, "producerId": -1,
                                                   "producerEpoch": -1})["errorCode"]


def add(producer: Producer, partition: int) -> int:
    response = ask(routes.to(1), "AddPartitionsToTxn", 3, {
        "v3AndBelowTransactionalId": producer.txn_id, "v3AndBelowProducerId": producer.id, "v3AndBelowProducerEpoch": producer.epoch,
        "v3AndBelowTopics": [{"name": "t", "partitions": [partition]}]})
    return response["resultsByTopicV3AndBelow"][0]["resultsByPartition"][0]["partitionErrorCode"]


def end(producer: Producer) -> int:
    return ask(routes.to(1), "EndTxn", 3, {**producer.who(), "committed": True})["errorCode"]


def join(member: str = "") -> dict:
    return ask(routes.to(1), "JoinGroup", 7, {
        "groupId": classic, "sessionTimeoutMs": 60000, "rebalanceTimeoutMs": 60000, "memberId": member, "protocolType": "consumer",
        "protocols": [{"name": "range", "metadata": b""}]})


def sync(member: dict) -> int:
    return ask(routes.to(1), "SyncGroup", 5, {
        "groupId": classic, "generationId": member["generationId"], "memberId": member["memberId"], "protocolType": "consumer",
        "protocolName": "range", "assignments": [{"memberId": member["memberId"], "assignment": b"all"}]})["errorCode"]


def beat(member: dict) -> int:
    return ask(routes.to(1), "Heartbeat", 4, {"groupId": classic, "generationId": member["generationId"],
                                              "memberId": member["memberId"]})["errorCode"]


def heartbeat(member: str, epoch: int) -> int:
    """Sends a heartbeat of the consumer protocol (KIP-848)."""
    joins = {"rebalanceTimeoutMs": 60000, "subscribedTopicNames": ["t"], "topicPartitions": []} if epoch == 0 else {
        "rebalanceTimeoutMs": -1, "subscribedTopicNames": None, "topicPartitions": None}
    return ask(routes.to(1), "ConsumerGroupHeartbeat", 1, {"groupId": modern, "memberId": member, "memberEpoch": epoch, **joins})["errorCode"]


def in_sync(topic: str) -> set[int]:
    parts = ask(routes.to(1), "Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"]
    return {len(part["isrNodes"]) for part in parts}


def refused_at_once(*requests: Callable[[], int]) -> None:
    """A wait for replicas would take five seconds for each."""
    begun = time.monotonic()
    errors = [request() for request in requests]
    assert errors == [LACKING] * len(requests), errors
    assert time.monotonic() - begun < 5, time.monotonic() - begun


def changes_are_refused_at_once() -> None:
    producer = Producer(routes, txn, epochs=False)
    assert add(producer, 0) == 0
    assert commit(5) == 0
    member = join(join()["memberId"])
    assert sync(member) == 0 and eventually(lambda: heartbeat("AAAAAAAAAAAAAAAAAAAAAQ", 0) == 0)
    cluster.brokers[2].stop()
    eventually(lambda: in_sync("__consumer_offsets") == in_sync("__transaction_state") == {1}, 60)
    refused_at_once(lambda: commit(6), lambda: commit(7), lambda: init(txn), lambda: add(producer, 1), lambda: end(producer),
                    lambda: heartbeat("AAAAAAAAAAAAAAAAAAAAAg", 0))
    assert add(producer, 0) == 0  # already added, so nothing is written
    assert beat(member) == 0
    assert committed_offset(routes, group, "t") == 5
    member = join(member["memberId"])  # the group leader rejoins, which begins a new generation
    assert member["errorCode"] == 0
    refused_at_once(lambda: sync(member))
    cluster.brokers[2].start()
    eventually(lambda: in_sync("__consumer_offsets") == in_sync("__transaction_state") == {2}, 60)
    eventually(lambda: commit(8) == 0 and end(producer) == 0)
    assert committed_offset(routes, group, "t") == 8


with Cluster() as cluster:
    for node_id in (1, 2):
        cluster.add(node_id, TWICE).start()
    routes = Routes(cluster)
    routes.create_topic("t", 2, 1, {"min.insync.replicas": "1"})
    group, txn, classic, modern = keys(GROUP, "g"), keys(TXN, "x"), keys(GROUP, "c"), keys(GROUP, "m")
    cluster.tool("org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", cluster.bootstrap(), "--topic", "__consumer_offsets", "--alter",
                 "--add-config", "min.insync.replicas=2")
    run(changes_are_refused_at_once)

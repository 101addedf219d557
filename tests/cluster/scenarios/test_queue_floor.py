#!/usr/bin/env -S PYTHONPATH=. python3
"""The disk limit knows which jobs are finished after an election and after a reset, long before the next regular check of retention."""
import time
from pathlib import Path

from tests.cluster.combined import CombinedCluster, wait_for_replicas
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.cluster.scenarios.kafka_source import elect
from tests.harness.disk_limit import KEY, fill, start_of
from tests.harness.penstock import run, wait_for

REQUEST_TIMED_OUT = 7
KEPT_FROM_TAG = b"\xe8\x07\x08"  # 1000, and the size
SETTINGS = [KEY + "=10MB", "log.segment.bytes=1048576", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"]


def names_floor(queue: str, offset: int) -> bool:
    client = routes.to(1)
    client.send_request("Fetch", 12, {"replicaId": 3, "topics": [{"topic": queue, "partitions": [{"partition": 0, "fetchOffset": offset}]}]})
    return KEPT_FROM_TAG + offset.to_bytes(8, "big") in client.receive()[1]


def start_with_finished_jobs(queue: str) -> None:
    """Returns once the leader tells its followers that all eight jobs are finished."""
    leader = cluster.brokers[1]
    leader.cli("queues", "create", queue, "--partitions", "1", "-r", "3")
    wait_for_replicas(routes, queue, 3)
    elect(routes, queue, [1, 2, 3])
    for topic in ("__consumer_offsets", "__share_group_state"):  # only node 3 takes part in a reset
        elect(routes, topic, [3, 1, 2])
    eventually(lambda: start_of(leader, queue) == 0)
    fill(leader, queue, 8)
    leader.cli("queues", "purge", queue, "--execute")
    wait_for(lambda: names_floor(queue, 8), "the floor", 60)


def first_segment(node_id: int, topic: str) -> int:
    return min(int(file.stem) for file in Path(cluster.brokers[node_id].dir, topic + "-0").glob("*.log"))


def exceed_limit(node_id: int, queue: str) -> tuple[int, int]:
    """Makes the node delete two records. Returns its first offsets of the queue and of a newer topic."""
    node, topic = cluster.brokers[node_id], "beside-%s-%d" % (queue, node_id)
    routes.create(topic, [[node_id]], {"min.insync.replicas": "1"})
    eventually(lambda: start_of(node, topic) == 0)
    fill(node, topic, 13, int(time.time() * 1000))
    wait_for(lambda: first_segment(node_id, queue) + first_segment(node_id, topic) >= 2, "the node to meet its limit", 60)
    return first_segment(node_id, queue), first_segment(node_id, topic)


def delete_topics(*names: str) -> None:
    routes.ask_any("DeleteTopics", 4, {"topicNames": list(names), "timeoutMs": 30000})
    wait_for(lambda: not any(Path(node.dir, name + "-0").exists() for node in cluster.brokers.values() for name in names), "the deletion", 60)


def jobs_stay_after_a_reset_at_another_node() -> None:
    start_with_finished_jobs("again")
    cluster.brokers[3].cli("groups", "reset-offsets", "again", "-t", "again", "--to-earliest", "--execute")
    assert not names_floor("again", 8)
    assert [exceed_limit(node_id, "again") for node_id in (2, 1)] == [(0, 2), (0, 2)]
    delete_topics("again", "beside-again-1", "beside-again-2")


def a_reset_fails_until_the_leader_has_confirmed_it() -> None:
    def reset() -> int:
        request = {"groupId": "frozen", "topics": [{"topicName": "frozen", "partitions": [{"partitionIndex": 0, "startOffset": 0}]}]}
        response = routes.ask(3, "AlterShareGroupOffsets", 0, request)
        return response["errorCode"] or response["responses"][0]["partitions"][0]["errorCode"]

    start_with_finished_jobs("frozen")
    for topic in ("__consumer_offsets", "__share_group_state"):
        routes.ask_any("IncrementalAlterConfigs", 1, {"resources": [
            {"resourceType": 2, "resourceName": topic, "configs": [{"name": "min.insync.replicas", "configOperation": 0, "value": "1"}]}]})
        routes.ask_any("AlterPartitionReassignments", 0, {"timeoutMs": 60000, "topics": [
            {"name": topic, "partitions": [{"partitionIndex": 0, "replicas": [3]}]}]})
        wait_for_replicas(routes, topic, 1)
    eventually(lambda: reset() == 0)
    with cluster.brokers[1].suspended():
        assert reset() == REQUEST_TIMED_OUT
    eventually(lambda: reset() == 0)


def finished_jobs_go_first_after_an_election() -> None:
    start_with_finished_jobs("moved")
    elect(routes, "moved", [2, 1, 3])
    assert exceed_limit(1, "moved") == (2, 0)


if __name__ == "__main__":
    with CombinedCluster(SETTINGS) as cluster:
        routes = Routes(cluster)
        run(jobs_stay_after_a_reset_at_another_node, finished_jobs_go_first_after_an_election, a_reset_fails_until_the_leader_has_confirmed_it)

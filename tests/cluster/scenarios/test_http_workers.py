#!/usr/bin/env -S PYTHONPATH=. python3
"""HTTP workers on three combined nodes with SASL and ACLs: any node serves any receive and any receipt."""
from dataclasses import replace

from tests.cluster.combined import CombinedCluster
from tests.cluster.nodes import eventually
from tests.cluster.scenarios.test_two_teams import Node
from tests.harness.admin import GROUP, TOPIC, alter
from tests.harness.batches import batch
from tests.harness.http_workers import HttpWorker, answer_of, await_waiting, content, counts
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.share_client import find_share_coordinator, read_records, topic_id
from tests.harness.teams import grant, log_in, packed

PATIENCE_SECONDS = 120
DAY_MS = 86400000
RIGHTS = ["READ Group workers", "READ Topic jobs"]
SETTINGS = ["group.share.max.record.lock.duration.ms=600000", "group.share.record.lock.duration.ms=600000", "broker.session.timeout.ms=15000",
            "share.coordinator.state.topic.num.partitions=1", "offsets.topic.num.partitions=1"]


def add_job(leader: int, data: bytes | None = None) -> None:
    """Node N leads partition N - 1."""
    assert admin[leader].produce("jobs", data or batch([b"v"]), leader - 1)[0] == 0


def each_node_joins_the_group() -> None:
    result = ask(admin[1], "CreateTopics", 4, {"timeoutMs": 60000, "topics": [
        {"name": "jobs", "numPartitions": -1, "replicationFactor": -1,
         "assignments": [{"partitionIndex": index, "brokerIds": [(index + step) % 3 + 1 for step in range(3)]} for index in range(3)]}]})
    assert result["topics"][0]["errorCode"] == 0, result
    assert nodes[1].ask("POST", "/users", {"name": "alice", "password": "secret"})[0] == 201
    grant(admin[1], "alice", *RIGHTS)
    for worker in workers.values():
        worker.join()
    eventually(lambda: all(worker.join() for worker in workers.values()) and len(nodes[1].get("/groups/workers")["members"]) == 3)


def a_receipt_works_at_every_node() -> None:
    for leader in nodes:
        add_job(leader, packed(2, b"packed"))
    jobs = workers[1].take(6)
    assert {content(job["value"]) for job in jobs} == {b"packed"} and workers[2].receive() == []
    assert replace(workers[2], login="admin:secret").send("accept", jobs)[1]["succeeded"] == 0
    workers[2].settle("extend", jobs)
    workers[3].settle("release", jobs[::2], delay_ms=100)
    again = workers[2].take(3)
    assert {job["delivery_count"] for job in again} == {2}
    status, found = workers[3].send("accept", jobs)
    assert status == 409 and [one["receipt"] for one in found["failed"]] == [job["receipt"] for job in jobs[::2]], found
    workers[1].settle("reject", again)


def a_wait_covers_all_leaders_and_costs_no_delivery() -> None:
    for leaders in ([1], [2], [3], *[[1, 2, 3]] * 5):
        waiting = workers[1].begin_waiting()
        await_waiting(nodes[1], 1)
        for leader in leaders:
            add_job(leader)
        jobs = answer_of(waiting)[1]["jobs"] + [workers[2].take(1)[0] for _ in leaders[1:]]
        assert sorted((job["partition"] + 1, job["delivery_count"]) for job in jobs) == [(leader, 1) for leader in leaders]
        workers[3].settle("accept", jobs)


def a_withdrawn_permission_ends_a_wait_at_another_leader() -> None:
    waiting = workers[1].begin_waiting()
    await_waiting(nodes[1], 1)
    grant(admin[1], "alice", RIGHTS[0])
    eventually(lambda: workers[1].try_receive()[0] == 403)
    add_job(2)
    assert answer_of(waiting)[0] == 403
    other = replace(workers[3], login="admin:secret")
    jobs = other.take(1)
    assert jobs[0]["delivery_count"] == 1
    other.settle("accept", jobs)
    grant(admin[1], "alice", *RIGHTS)
    for worker in workers.values():
        worker.join()


def receipts_outlive_their_node_and_their_leader() -> None:
    survivor = find_share_coordinator(admin[1], "workers", (topic_id(admin[1], "jobs"), 0))["nodeId"]
    victim, worker = survivor % 3 + 1, workers[survivor]
    add_job(survivor)
    kept = workers[victim].take(1)
    ask(admin[survivor], "CreateTopics", 4, {"timeoutMs": 60000, "topics": [
        {"name": "dlq.jobs", "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": [survivor]}],
         "configs": [{"name": "errors.deadletterqueue.group.enable", "value": "true"},
                     {"name": "max.message.bytes", "value": "100"}]}]})  # so the new leader has to write the dead letter
    eventually(lambda: alter(admin[survivor], GROUP, "workers", {"errors.deadletterqueue.topic.name": "dlq.jobs"})[0] == 0)
    eventually(lambda: all("dlq.jobs" in str(node.get("/groups/workers/delivery")) for node in nodes.values()))
    add_job(victim, batch([b"v"] * 5))
    extended, delayed, rejected, returned = workers[victim].take(4)
    assert worker.send("extend", [extended], lock_ms=DAY_MS)[1]["lock_ms"] == DAY_MS
    worker.settle("release", [delayed], delay_ms=DAY_MS)
    worker.settle("reject", [rejected], reason="no such address")
    running = worker.take(1)
    worker.settle("release", [returned], count_attempt=False)
    nodes[victim].kill()
    eventually(lambda: worker.send("accept", running)[0] == 200, PATIENCE_SECONDS)
    again = eventually(worker.receive, PATIENCE_SECONDS)
    assert counts(again) == counts([returned]) and worker.send("accept", [returned])[0] == 409
    worker.settle("accept", [*kept, extended, *again])
    eventually(lambda: alter(admin[survivor], TOPIC, "dlq.jobs", {"max.message.bytes": None})[0] == 0, PATIENCE_SECONDS)
    letters = eventually(lambda: read_records(admin[survivor], "dlq.jobs"), PATIENCE_SECONDS)
    assert b"rejected by" in letters[0].headers["__dlq.errors.message"] and "__dlq.errors.reason" not in letters[0].headers
    waiting = worker.begin_waiting()
    await_waiting(nodes[survivor], 1)
    nodes[survivor].stop()
    assert answer_of(waiting)[0] == 503


if __name__ == "__main__":
    cluster = CombinedCluster()
    nodes = cluster.brokers = {node_id: Node(cluster, node_id) for node_id in cluster.ports}
    for node in nodes.values():
        node.settings += SETTINGS
    with cluster:
        admin = {node_id: log_in(node.port, "admin") for node_id, node in nodes.items()}
        workers = {node_id: HttpWorker(node, "workers", "jobs", "alice:secret") for node_id, node in nodes.items()}
        run(each_node_joins_the_group, a_receipt_works_at_every_node, a_wait_covers_all_leaders_and_costs_no_delivery,
            a_withdrawn_permission_ends_a_wait_at_another_leader, receipts_outlive_their_node_and_their_leader)

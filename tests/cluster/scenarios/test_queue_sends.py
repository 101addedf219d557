#!/usr/bin/env -S PYTHONPATH=. python3
"""Any of three secured nodes takes jobs for a queue, and a change of leader neither loses nor repeats one."""
import signal
from dataclasses import replace
from pathlib import Path

from tests.cluster.combined import CombinedCluster
from tests.cluster.nodes import eventually
from tests.cluster.scenarios.test_two_teams import Node
from tests.harness.admin import TOPIC, alter
from tests.harness.http_workers import answer_of
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.teams import grant, log_in


def keyed_jobs(prefix: str) -> list[dict]:
    return [{"body": "%s %d" % (prefix, number), "key": str(number)} for number in range(30)]


def copies(node_id: int, body: str) -> int:
    return sum(path.read_bytes().count(body.encode()) for path in Path(nodes[node_id].dir).glob("a.moved-0/*.log"))


def each_node_reaches_all_leaders() -> None:
    for queue in queues.values():
        jobs = [*keyed_jobs("now"), {"body": "later", "id": "a", "delay_ms": 1}]
        sends = [queue.begin("jobs", jobs=[job]) for job in jobs]
        assert {answer_of(one)[0] for one in sends} == {200}
        assert sorted(queue.finish(len(jobs))) == sorted(job["body"] for job in jobs)
        assert "request=Produce" not in queue.broker.text()


def forwarded_jobs_count_against_the_quota() -> None:
    """At least two nodes do not lead the delay topic."""
    assert nodes[1].ask("PATCH", "/quotas", {"entity": {"user": "bob"}, "set": {"producer_byte_rate": 100}})[0] < 300
    for queue in queues.values():
        eventually(lambda queue=queue: replace(queue, login="bob:secret").try_put({"body": "x" * 10000, "delay_ms": 3600000})[0] == 429)


def a_retry_at_a_new_leader_stores_no_job_twice() -> None:
    """Node 3 is paused, so the old leader cannot confirm the job that it has already given to the new one."""
    admin = log_in(nodes[1].port, "admin")
    queue = create_queue(nodes[1], "a.moved", "alice:secret", partitions=1, replicas=3).join()

    def is_led_by(leader: int) -> bool:
        ask(admin, "AlterPartitionReassignments", 0, {"timeoutMs": 10000, "topics": [
            {"name": "a.moved", "partitions": [{"partitionIndex": 0, "replicas": [leader, 3 - leader, 3]}]}]})
        ask(admin, "ElectLeaders", 2, {"electionType": 0, "timeoutMs": 10000, "topicPartitions": [{"topic": "a.moved", "partitions": [0]}]})
        return ask(admin, "Metadata", 12, {"topics": [{"name": "a.moved"}]})["topics"][0]["partitions"][0]["leaderId"] == leader

    eventually(lambda: is_led_by(1), 60)
    for new, body in ((2, "sent to the leader"), (1, "forwarded")):
        eventually(lambda: queue.try_put({"body": "all replicas follow"})[0] == 200, 60)
        nodes[3].process.send_signal(signal.SIGSTOP)
        send = queue.begin("jobs", jobs=[{"body": body}])
        eventually(lambda new=new, body=body: copies(new, body), 60)
        eventually(lambda new=new: is_led_by(new), 60)
        nodes[3].process.send_signal(signal.SIGCONT)
        assert answer_of(send)[0] in (200, 503) and copies(new, body) == 1, body


def only_the_jobs_of_a_dead_leader_fail_and_repeats_are_safe() -> None:
    before, after = ([job | {"idempotency_key": job["body"]} for job in keyed_jobs(prefix)] for prefix in ("before", "after"))
    before += [{"body": "without a key %d" % number, "idempotency_key": str(number), "delay_ms": number % 2} for number in range(30)]
    wanted, bodies = [job["body"] for job in before + after], {}
    assert {answer_of(send)[0] for send in [queue.begin("jobs", jobs=before) for queue in queues.values()]} == {200}
    nodes[3].kill()

    def is_sent() -> bool:
        status, found = queues[1].try_put(*after)
        assert status in (200, 503), found
        after[:] = [after[one["index"]] for one in found["failed"]] if "failed" in found else after
        return not after

    eventually(is_sent, 120)
    eventually(lambda: queues[2].try_put(*before, {"body": "last", "idempotency_key": "last", "delay_ms": 2})[0] == 200, 120)

    def is_drained() -> bool:
        has_last, jobs = "last" in bodies.values(), queues[2].receive()
        bodies.update((job["receipt"][:40], job["body"]) for job in jobs)  # that part of a receipt names the record
        return has_last and not jobs and len(bodies) > len(wanted)

    eventually(is_drained, 120)
    assert sorted(bodies.values()) == sorted([*wanted, "last"])


def a_leader_with_too_few_replicas_stores_no_job() -> None:
    """Node 3 is dead, and one of the other two leads the queue."""
    eventually(lambda: alter(log_in(nodes[1].port, "admin"), TOPIC, "a.moved", {"min.insync.replicas": "3"})[0] == 0, 60)
    for node_id in (1, 2):
        queue = QueueClient(nodes[node_id], "a.moved", "a.moved", "alice:secret")
        eventually(lambda queue=queue: queue.try_put({"body": "too early"})[1].get("code") == "NOT_ENOUGH_REPLICAS", 60)
        assert queue.try_put({"body": "refused"})[0] == 503 and copies(1, "refused") + copies(2, "refused") == 0


if __name__ == "__main__":
    cluster = CombinedCluster()
    nodes = cluster.brokers = {node_id: Node(cluster, node_id) for node_id in cluster.ports}
    for node in nodes.values():
        node.settings += [topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
        node.settings.append("broker.session.timeout.ms=15000")
    with cluster:
        for user in ("alice", "bob"):
            assert nodes[1].ask("POST", "/users", {"name": user, "password": "secret"})[0] == 201
            grant(log_in(nodes[1].port, "admin"), user, "ALL Topic a.", "ALL Group a.")
        first = create_queue(nodes[1], "a.mail", "alice:secret", partitions=3, replicas=3)
        queues = {node_id: replace(first, broker=node).join() for node_id, node in nodes.items()}
        run(each_node_reaches_all_leaders, forwarded_jobs_count_against_the_quota, a_retry_at_a_new_leader_stores_no_job_twice,
            only_the_jobs_of_a_dead_leader_fail_and_repeats_are_safe, a_leader_with_too_few_replicas_stores_no_job)

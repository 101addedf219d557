#!/usr/bin/env -S PYTHONPATH=. python3
"""Any of three secured nodes takes jobs for a queue, and none that it has confirmed is lost with a leader."""
from dataclasses import replace

from tests.cluster.combined import CombinedCluster
from tests.cluster.nodes import eventually
from tests.cluster.test_two_teams import Node
from tests.harness.http_workers import answer_of
from tests.harness.penstock import run
from tests.harness.queue_client import create_queue
from tests.harness.teams import grant, log_in


def keyed_jobs(prefix: str) -> list[dict]:
    return [{"body": "%s %d" % (prefix, number), "key": str(number)} for number in range(30)]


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


def only_the_jobs_of_a_dead_leader_fail() -> None:
    before, after = keyed_jobs("before"), keyed_jobs("after")
    wanted, bodies = {job["body"] for job in before + after}, set()
    queues[3].put(*before)
    nodes[3].kill()

    def is_sent() -> bool:
        status, found = queues[1].try_put(*after)
        assert status in (200, 503), found
        after[:] = [after[one["index"]] for one in found["failed"]] if "failed" in found else after
        return not after

    eventually(is_sent, 120)
    eventually(lambda: bodies.update(job["body"] for job in queues[2].receive()) or bodies == wanted, 120)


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
        run(each_node_reaches_all_leaders, forwarded_jobs_count_against_the_quota, only_the_jobs_of_a_dead_leader_fail)

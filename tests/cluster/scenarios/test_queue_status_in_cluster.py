#!/usr/bin/env -S PYTHONPATH=. python3
"""Three secured nodes show the same status of a queue, and one of them has it in its metrics."""
import json
import os
import subprocess

from tests.cluster.combined import CombinedCluster
from tests.cluster.nodes import eventually
from tests.cluster.scenarios.test_http_workers import SETTINGS
from tests.cluster.scenarios.test_two_teams import Node
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run
from tests.harness.queue_client import create_queue
from tests.harness.queue_status import await_counts, figures, in_metrics
from tests.harness.teams import grant, log_in
from tests.harness.transactions import Producer

COUNTS = [24, 3, 2, 2]
UNKNOWN = [None] * 4
SHOWN = {"dead": 1, "finished": None, "unknown": None, "running": 1, "retrying": 1, "waiting": 0, "delayed": 0}


def expect_everywhere() -> None:
    for node in running:
        await_counts(node, "mail", COUNTS)
    eventually(lambda: [found for node in running if (found := in_metrics(node, "mail")[:4]) != UNKNOWN] == [COUNTS])


def all_nodes_agree() -> None:
    queue = create_queue(nodes[1], "mail", partitions=3, replicas=3, lock_ms=600000)
    create_queue(nodes[1], "single", partitions=3, replicas=1)
    await_counts(nodes[1], "mail", [0] * 4)
    queue.put(*({"body": "v", "key": str(key)} for key in range(30)), {"body": "later", "delay_ms": 3600000})
    await_counts(nodes[1], "mail", [30, 0, 1, 0])
    jobs = queue.take(7)
    queue.settle("extend", jobs[:3])
    queue.settle("release", jobs[3:4], delay_ms=600000)
    queue.settle("reject", jobs[4:])
    eventually(lambda: nodes[2].ask("POST", "/queues/mail/redrive", {"count": 1})[1].get("sent") == 1)
    expect_everywhere()


def expect_jobs_everywhere() -> bool:
    for node in running:
        found = [[(job["state"], job["attempts"]) for job in node.get("/queues/shown/jobs?id=" + name)["jobs"]] for name in SHOWN]
        assert found == [[(name, attempts)] for name, attempts in SHOWN.items()], found
        assert sorted(job["id"] for job in node.get("/queues/shown/jobs")["jobs"]) == ["retrying", "waiting"]
    return True


def every_node_shows_every_job() -> None:
    queue = create_queue(nodes[1], "shown", partitions=3, replicas=3, lock_ms=600000)
    queue.put({"body": "v", "id": "unknown"})
    assert penstock("queues purge shown") == "purged shown\n"
    for name, action, more in ("dead", "reject", {}), ("finished", "accept", {}), ("running", "extend", {}), ("retrying", "release", {"delay_ms": 600000}):
        queue.put({"body": "v", "id": name})
        queue.settle(action, queue.take(1), **more)
    queue.put({"body": "v", "id": "waiting"}, {"body": "v", "id": "delayed", "delay_ms": 3600000})
    eventually(expect_jobs_everywhere, 60)


def each_node_cancels_jobs_of_all_partitions() -> None:
    queue = create_queue(nodes[1], "cancelled", partitions=3, replicas=3)
    ids = ["job-%d" % number for number in range(48)]
    queue.put(*({"body": "v", "id": name, "delay_ms": 3600000} for name in [*ids, "kept"]))
    for at, node in enumerate(running):
        answer = node.ask("POST", "/queues/cancelled/cancel", {"ids": ["absent", *ids[at::4]]})
        assert [job["outcome"] for job in answer[1]["jobs"]] == ["not_delayed"] + ["cancelled"] * 12, answer
    assert penstock("queues cancel cancelled " + " ".join(ids[3::4])).split()[1::2] == ids[3::4]
    assert penstock("scheduled list cancelled.later -q") == "kept\n"
    assert nodes[1].ask("DELETE", "/queues/cancelled")[0] in (200, 204)


def a_missing_permission_hides_only_its_queue() -> None:
    def alice_sees_only_mail() -> bool:
        for node in running:
            found = [figures(queue)[:4] for queue in node.get("/queues", login="alice:secret")["queues"]]
            assert found == [COUNTS, UNKNOWN, UNKNOWN], found
        return True

    assert nodes[1].ask("POST", "/users", {"name": "alice", "password": "secret"})[0] == 201
    create_queue(nodes[1], "secret", partitions=1)
    grant(log_in(nodes[1].port, "admin"), "alice", "ALL Topic *", "ALL Group mail", "DESCRIBE_CONFIGS Group *")
    eventually(alice_sees_only_mail, 60)


def penstock(line: str) -> str:
    login = "-X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=admin -X sasl.password=secret"
    return subprocess.run([os.path.join(BUILD, "penstock"), *line.split(), *login.split(), "-b", "127.0.0.1:%d" % nodes[1].port],
                          stdout=subprocess.PIPE, text=True, timeout=120).stdout


def each_node_names_a_transaction_whose_coordinator_is_not_the_leader() -> None:
    queue, admin = create_queue(nodes[1], "stuck", partitions=3, replicas=1), log_in(nodes[1].port, "admin")
    search = {"keyType": 1, "coordinatorKeys": ["import"]}
    coordinator = eventually(lambda: nodes.get(ask(admin, "FindCoordinator", 4, search)["coordinators"][0]["nodeId"]), 120)
    partitions = ask(admin, "Metadata", 9, {"topics": [{"name": "stuck"}]})["topics"][0]["partitions"]
    index, leader = next((one["partitionIndex"], nodes[one["leaderId"]]) for one in partitions if nodes[one["leaderId"]] is not coordinator)
    producer = Producer(log_in(coordinator.port, "admin"), "import", epochs=False, timeout_ms=900000)
    eventually(lambda: producer.add("stuck", [index]) == 0)
    producer.added.add(("stuck", index))
    producer.client = log_in(leader.port, "admin")
    eventually(lambda: producer.send("stuck", [b"open"], index)[0] == 0)
    queue.put(*({"body": "v", "key": str(key)} for key in range(30)))
    grant(admin, "alice", "ALL Topic *", "ALL Group stuck")
    for node in running:
        for login, name in (None, "import"), ("alice:secret", None):
            eventually(lambda node=node, login=login, name=name: node.get("/queues/stuck", login=login)["status"]["held_by"]["transactional_id"] == name)
        group = node.get("/groups/stuck")
        assert group["held_by"]["transactional_id"] == "import" and group["lag_s"] > 0 and group["lag_s_complete"], group
    for node in running:
        eventually(lambda node=node: "penstock transactions abort import --execute" in json.dumps(node.get("/overview")["health"]), 120)
    for line in "queues describe stuck", "groups describe stuck", "status":
        assert "'import'" in (text := penstock(line)), text
    penstock("transactions abort import --execute")
    await_counts(nodes[1], "stuck", [30, 0, 0, 0])


def new_leaders_need_no_worker_and_a_lost_partition_is_unknown() -> None:
    running.pop().stop()
    expect_everywhere()
    eventually(expect_jobs_everywhere, 60)
    await_counts(nodes[1], "single", UNKNOWN)


if __name__ == "__main__":
    cluster = CombinedCluster()
    nodes = cluster.brokers = {node_id: Node(cluster, node_id) for node_id in cluster.ports}
    running = list(nodes.values())
    for member in running:
        member.settings += SETTINGS
    with cluster:
        run(all_nodes_agree, a_missing_permission_hides_only_its_queue, every_node_shows_every_job, each_node_cancels_jobs_of_all_partitions,
            each_node_names_a_transaction_whose_coordinator_is_not_the_leader,
            new_leaders_need_no_worker_and_a_lost_partition_is_unknown)

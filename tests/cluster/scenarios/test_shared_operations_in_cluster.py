#!/usr/bin/env -S PYTHONPATH=. python3
"""On three nodes, the command and the JSON API redrive, discard and abort alike, and any node's overview agrees with the status."""
from tests.cluster.nodes import Cluster, eventually
from tests.harness import shared_operations as cases
from tests.harness.messages import ask
from tests.harness.penstock import run


def a_broker_without_replicas_is_down() -> None:
    nodes[2].stop()
    cases.await_agreement(nodes[:2], "1 broker is down")
    nodes[2].start()
    eventually(lambda: not any(cases.problems_of_overview(node) for node in nodes), 120)


def differing_settings_are_found() -> None:
    nodes[0].cli("configs", "set", "-n", "2", "log.retention.bytes=1000000000")
    cases.await_agreement(nodes, "settings differ")


def redrives_and_discards() -> None:
    cases.jobs_that_fail_again_are_sent_back_once(nodes[0])
    cases.a_plan_covers_only_what_it_has_counted(nodes[1])
    cases.a_plan_is_refused_after_a_reset_or_a_new_queue(nodes[2])


def transactions() -> None:
    cases.transactions_are_listed_and_aborted(nodes)


def a_node_without_a_replica_sees_partitions_that_refuse_writes() -> None:
    wanted = {"name": "strict", "numPartitions": -1, "replicationFactor": -1, "configs": [{"name": "min.insync.replicas", "value": "2"}],
              "assignments": [{"partitionIndex": index, "brokerIds": [3, 1]} for index in range(2)]}
    assert ask(nodes[0].client(), "CreateTopics", 7, {"timeoutMs": 60000, "topics": [wanted]})["topics"][0]["errorCode"] == 0
    nodes[0].kill()
    cases.await_agreement(nodes[1:], "problem: 2 partitions are below min.insync.replicas")
    assert [one["problem"] for one in nodes[1].get("/cluster/partitions?find=strict")["partitions"]] == ["under_min_insync"] * 2
    assert [[detail["broker"] for detail in one["details"]] for one in nodes[1].get("/overview")["health"] if one["check"] == "broker_down"] == [[1]]


def a_dead_broker_that_nobody_can_fence_is_not_online() -> None:
    cluster.controllers[0].kill()
    nodes[2].kill()
    eventually(lambda: [one["state"] for one in nodes[1].get("/cluster")["brokers"]] == ["fenced", "online", "silent"], 60)
    assert [[detail["broker"] for detail in one["details"]] for one in nodes[1].get("/overview")["health"] if one["check"] == "broker_silent"] == [[3]]
    eventually(lambda: nodes[1].get("/overview")["health"][0]["check"] == "no_controller", 60)
    for request in (("POST", "/users", {"name": "late", "password": "secret"}), ("DELETE", "/topics/any"),
                    ("PATCH", "/settings", {"set": {"log.retention.ms": "9d"}})):
        assert "no controller is active" in nodes[1].ask(*request)[1]["detail"]


cluster = Cluster()
cluster.features[0] = "share.version=1"
with cluster:
    nodes = [cluster.add(node_id, ["penstock.http.listener=http://127.0.0.1:0", "default.replication.factor=3", "offsets.topic.replication.factor=3"])
             for node_id in (1, 2, 3)]
    for added in nodes:
        added.start()
    run(a_broker_without_replicas_is_down, redrives_and_discards, transactions, differing_settings_are_found,
        a_node_without_a_replica_sees_partitions_that_refuse_writes, a_dead_broker_that_nobody_can_fence_is_not_online)

#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster of three whose settings name no replicas keeps three, and needs two of them."""
from pathlib import Path

from tests.cluster.combined import START_SECONDS, CombinedCluster, wait_for_replicas, write
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.admin import create
from tests.harness.ageing import FREQUENT_CHECKS, arrive_long_ago, first_offset, let_retention_run, write_aged
from tests.harness.full_disks import run_printed
from tests.harness.messages import ask
from tests.harness.metrics import scrape
from tests.harness.penstock import Broker, run
from tests.harness.tables import settings_in


def without_replicas(node: Broker) -> Broker:
    node.settings.remove("default.replication.factor=1")
    return node


def replica_counts(topic: str) -> set[int]:
    (found,) = ask(first.client(), "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": topic.startswith("automatic")})["topics"]
    return {len(partition["replicaNodes"]) for partition in found["partitions"]}


def minimum_of(topic: str) -> str | None:
    return settings_in(first.cli("configs", "describe", "-t", topic, "-J", "min.insync.replicas"))["min.insync.replicas"]


def status() -> str:
    return run_printed("penstock cluster status -b 127.0.0.1:%d" % first.port).stdout


def all_topics_get_three_replicas() -> None:
    first.cli("topics", "create", "created")
    for kind, key in (0, "group"), (1, "transaction"):
        ask(first.client(), "FindCoordinator", 6, {"keyType": kind, "coordinatorKeys": [key]})
    for topic in "declared", "created", "automatic", "__consumer_offsets", "__transaction_state":
        assert eventually(lambda topic=topic: replica_counts(topic), START_SECONDS) == {3}, topic
        assert minimum_of(topic) == "2", topic
    write(routes, "created", b"v")
    eventually(lambda: "all is well" in status(), START_SECONDS)


def new_topics_get_three_replicas_while_a_node_is_down() -> None:
    cluster.brokers[3].stop()
    routes.create_topic("meanwhile", 1, -1)
    ask(first.client(), "FindCoordinator", 6, {"keyType": 2, "coordinatorKeys": ["group:AAAAAAAAAAAAAAAAAAAAAQ:0"]})
    for topic in "meanwhile", "automatic-meanwhile", "__share_group_state":
        assert eventually(lambda topic=topic: replica_counts(topic), START_SECONDS) == {3} and minimum_of(topic) == "2", topic
    write(routes, "meanwhile", b"v")
    cluster.brokers[3].start()
    eventually(lambda: "all is well" in status(), START_SECONDS)


def the_status_warns_of_one_replica() -> None:
    first.cli("topics", "create", "single", "-r", "1")
    write(routes, "single", b"the minimum of two does not apply")
    eventually(lambda: "1 partition has only one replica" in status(), START_SECONDS)
    only_broker = without_replicas(cluster.add(4, ["penstock.http.listener=http://127.0.0.1:0"])).start()
    eventually(lambda: scrape(only_broker)['penstock_health_problems{check="single_replica"}'] == 1, START_SECONDS)


def a_new_replica_does_not_begin_the_week_again() -> None:
    """The leader's files are new, like those of a replica that has just been copied."""
    create(first.client(), "copied", partitions=[[1, 2, 3]])
    wait_for_replicas(routes, "copied", 3)
    write_aged(first, "copied", 30, 20, 1)
    for node_id, start in (2, 0), (3, 2):
        follower = cluster.brokers[node_id]
        eventually(lambda follower=follower: arrive_long_ago(follower, "copied") or not Path(follower.dir, "copied-0", "%020d.log" % 0).exists())
        write_aged(first, "copied", 1, 1)  # the leader hears of the follower's start
        if start == 0:
            let_retention_run(first, [[1]])
        eventually(lambda start=start: first_offset(first, "copied") == start, what="the leader's start")


cluster = CombinedCluster(["penstock.create.topics=declared", FREQUENT_CHECKS])
for node in cluster.brokers.values():
    without_replicas(node)
first, routes = cluster.brokers[1], Routes(cluster)
with cluster:
    run(all_topics_get_three_replicas, new_topics_get_three_replicas_while_a_node_is_down, the_status_warns_of_one_replica,
        a_new_replica_does_not_begin_the_week_again)

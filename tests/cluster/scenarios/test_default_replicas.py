#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster of three whose settings name no replicas keeps three, and needs two of them."""
from tests.cluster.combined import START_SECONDS, CombinedCluster
from tests.cluster.nodes import eventually
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.metrics import scrape
from tests.harness.penstock import Broker, run
from tests.harness.tables import settings_in


def without_replicas(node: Broker) -> Broker:
    node.settings.remove("default.replication.factor=1")
    return node


def replica_counts(topic: str) -> set[int]:
    (found,) = ask(first.client(), "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": True})["topics"]
    return {len(partition["replicaNodes"]) for partition in found["partitions"]}


def minimum_of(topic: str) -> str | None:
    return settings_in(first.cli("configs", "describe", "-t", topic, "-J", "min.insync.replicas"))["min.insync.replicas"]


def all_topics_get_three_replicas() -> None:
    first.cli("topics", "create", "created")
    for kind, key in (0, "group"), (1, "transaction"), (2, "group:AAAAAAAAAAAAAAAAAAAAAQ:0"):
        ask(first.client(), "FindCoordinator", 6, {"keyType": kind, "coordinatorKeys": [key]})
    for topic in "created", "automatic", "__consumer_offsets", "__transaction_state", "__share_group_state":
        assert eventually(lambda topic=topic: replica_counts(topic), START_SECONDS) == {3}, topic
        assert minimum_of(topic) == "2", topic
    eventually(lambda: any(node.client().produce("created", batch([b"v"]))[0] == 0 for node in cluster.brokers.values()), START_SECONDS)
    eventually(lambda: "all is well" in first.cli("cluster", "status"), START_SECONDS)


def the_status_warns_of_one_replica() -> None:
    first.cli("topics", "create", "single", "-r", "1")
    eventually(lambda: "1 partition has only one replica" in first.cli("cluster", "status"), START_SECONDS)
    only_broker = without_replicas(cluster.add(4, ["penstock.http.listener=http://127.0.0.1:0"])).start()
    eventually(lambda: scrape(only_broker)['penstock_health_problems{check="single_replica"}'] == 1, START_SECONDS)


cluster = CombinedCluster()
for node in cluster.brokers.values():
    without_replicas(node)
first = cluster.brokers[1]
with cluster:
    run(all_topics_get_three_replicas, the_status_warns_of_one_replica)

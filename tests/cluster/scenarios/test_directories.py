#!/usr/bin/env -S PYTHONPATH=. python3
"""Brokers of a cluster with several log directories: the controllers know each replica's directory, so any replica can be elected."""
import os

from tests.cluster.nodes import Cluster, eventually
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.penstock import run

TOPIC, PARTITIONS = "spread", 4


def folders(node: int) -> list[str]:
    return [os.path.join(penstock.TMP, "disk%d-%s" % (node, name)) for name in "ab"]


def leaders() -> list[int]:
    described = cluster.tool("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", cluster.bootstrap(), "--describe", "--topic", TOPIC)
    lines = [line for line in described.splitlines() if "Leader: " in line]
    return [int(line.split("Leader: ")[1].split()[0].replace("none", "-1")) for line in lines]


def write(value: bytes) -> None:
    for partition, leader in enumerate(leaders()):
        client = cluster.brokers[leader].client()
        eventually(lambda client=client, partition=partition: client.produce(TOPIC, batch([value]), partition)[0] == 0)


def replicas_may_be_in_any_directory() -> None:
    client = cluster.brokers[1].client()
    assert client.create_topic(TOPIC, PARTITIONS, [("min.insync.replicas", "2")], 2)[0] == 0
    eventually(lambda: -1 not in leaders() and len(leaders()) == PARTITIONS)
    write(b"first")
    for node in cluster.brokers:
        found = [sum(name.startswith(TOPIC) for name in os.listdir(folder)) for folder in folders(node)]
        assert sum(found) == PARTITIONS and min(found) > 0, found


def each_broker_can_lead_all_of_them() -> None:
    """This requires the controllers to know each replica's directory."""
    for node in (1, 2):
        cluster.brokers[node].stop()
        eventually(lambda node=node: set(leaders()) == {3 - node}, 60)
        cluster.brokers[node].start()
        eventually(lambda: cluster.tool("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", cluster.bootstrap(), "--describe",
                                        "--under-replicated-partitions").strip() == "", 60)
    write(b"second")


with Cluster() as cluster:
    for node_id in (1, 2):
        cluster.add(node_id, ["log.dirs=" + ",".join(folders(node_id))]).start()
    run(replicas_may_be_in_any_directory, each_broker_can_lead_all_of_them)

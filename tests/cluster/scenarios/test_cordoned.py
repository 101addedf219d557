#!/usr/bin/env -S PYTHONPATH=. python3
"""Cordoned log directories in a cluster: the controllers place no replica on a broker whose directories are all cordoned."""
import os

from tests.cluster.nodes import Cluster, eventually
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import run


def folders(node: int) -> list[str]:
    return [os.path.join(penstock.TMP, "disk%d-%s" % (node, name)) for name in "ab"]


def configure(node: int, change: str, *flags: str) -> str:
    return cluster.tool("org.apache.kafka.tools.ConfigCommand", "--bootstrap-server", cluster.bootstrap(), "--entity-type", "brokers", "--entity-name",
                        str(node), "--alter", change, *flags)


def cordoned(node: int) -> list[str]:
    results = ask(cluster.brokers[node].client(), "DescribeLogDirs", 5, {"topics": None})["results"]
    return [result["logDir"] for result in results if result["isCordoned"]]


def replicas(topic: str) -> set[int]:
    """Returns the brokers that have a replica of the topic."""
    parts = ask(cluster.brokers[1].client(), "Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"]
    return {node for part in parts for node in part["replicaNodes"]}


def create(topic: str, partitions: int = 4, factor: int = 1) -> int:
    return cluster.brokers[1].client().create_topic(topic, partitions, [], factor)[0]


def a_cordoned_broker_gets_no_replicas() -> None:
    """Without the cordon, some of four partitions would always be on the second broker."""
    eventually(lambda: create("before") == 0)
    eventually(lambda: replicas("before") == {1, 2})
    configure(2, "--add-config", "cordoned.log.dirs=*")
    eventually(lambda: cordoned(2) == folders(2))
    eventually(lambda: create("refused", 1, 2) == 38)
    assert create("during") == 0
    eventually(lambda: replicas("during") == {1})


def existing_replicas_are_still_served() -> None:
    client = cluster.brokers[2].client()
    assert 0 in [client.produce("before", batch([b"x"]), partition)[0] for partition in range(4)]


def the_cordon_survives_a_restart() -> None:
    cluster.brokers[2].stop()
    cluster.brokers[2].start()
    eventually(lambda: cordoned(2) == folders(2))
    eventually(lambda: create("restarted", 1, 2) == 38)


def one_directory_is_left() -> None:
    """The controllers assign replicas to the broker again, and it uses the other directory."""
    configure(2, "--add-config", "cordoned.log.dirs=" + folders(2)[0])
    eventually(lambda: create("after", 6, 2) == 0)
    eventually(lambda: sum(name.startswith("after-") for name in os.listdir(folders(2)[1])) == 6)
    assert not [name for name in os.listdir(folders(2)[0]) if name.startswith("after-")]


def only_its_own_directories_can_be_named() -> None:
    try:
        configure(2, "--add-config", "cordoned.log.dirs=/elsewhere")
    except Exception as failure:  # noqa: BLE001  the tool says why
        assert "Missing entries : /elsewhere" in str(failure), failure
    else:
        raise AssertionError("the setting was accepted")


with Cluster() as cluster:
    for node_id in (1, 2):
        cluster.add(node_id, ["log.dirs=" + ",".join(folders(node_id))]).start()
    run(a_cordoned_broker_gets_no_replicas, existing_replicas_are_still_served, the_cordon_survives_a_restart, one_directory_is_left,
        only_its_own_directories_can_be_named)

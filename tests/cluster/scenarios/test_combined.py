#!/usr/bin/env -S PYTHONPATH=. python3
"""Three nodes with Kafka's usual settings form one cluster, lose their founder and its disk, and take it back as a new voter."""
import os
import shutil

from tests.cluster.combined import (START_SECONDS, CombinedCluster, controller_pid, describe_quorum, directory_id, wait_for_replicas, wait_for_values,
                                    wait_for_whole_quorum, write)
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.penstock import run

TOPIC = "orders"
TOPIC_RESOURCE = 2


def the_nodes_form_one_cluster_with_the_files_defaults() -> None:
    wait_for_whole_quorum(routes, cluster.brokers.values())
    eventually(lambda: routes.create_topic(TOPIC, 1, -1) or True, START_SECONDS)
    wait_for_replicas(routes, TOPIC, 3)
    configs = routes.ask_any("DescribeConfigs", 4, {"resources": [
        {"resourceType": TOPIC_RESOURCE, "resourceName": TOPIC, "configurationKeys": ["min.insync.replicas"]}]})["results"][0]["configs"]
    assert [config["value"] for config in configs] == ["2"], configs
    write(routes, TOPIC, b"first")


def a_cluster_without_changes_writes_no_metadata() -> None:
    """Such writes are synced, which can outlast the fetch timeout on a saturated disk."""
    first_seen: dict[int, int] = {}

    def is_unchanged_for_two_seconds() -> bool:
        quorum = describe_quorum(routes)
        now_ms = max(voter["lastFetchTimestamp"] for voter in quorum["currentVoters"])
        return now_ms - first_seen.setdefault(quorum["highWatermark"], now_ms) >= 2000
    eventually(is_unchanged_for_two_seconds, 120, "a pause in the metadata log")


def writes_go_on_without_a_node() -> None:
    founder.kill()
    write(routes, TOPIC, b"second")


def an_emptied_founder_joins_as_a_new_voter() -> None:
    old = directory_id(founder.dir)
    eventually(lambda: shutil.rmtree(founder.dir) or True, START_SECONDS)  # its controller may still be dying
    founder.start()
    assert directory_id(founder.dir) != old and founder.text().count(" controller.founded ") == 1
    wait_for_whole_quorum(routes, cluster.brokers.values())
    wait_for_replicas(routes, TOPIC, 3)


def the_new_voter_stands_in_for_a_stopped_node() -> None:
    pid = controller_pid(cluster.brokers[2])
    cluster.brokers[2].stop()
    assert pid and not os.path.exists("/proc/%d" % pid)
    eventually(lambda: routes.create_topic("later", 1, 2) or True, START_SECONDS)
    write(routes, TOPIC, b"third")
    wait_for_values(routes, TOPIC, [b"first", b"second", b"third"])


# Longer timeouts than the defaults, so that a slow machine still gets a leader.
with CombinedCluster(["default.replication.factor=3", "min.insync.replicas=2", "broker.session.timeout.ms=6000",
                      "controller.quorum.fetch.timeout.ms=4000", "controller.quorum.request.timeout.ms=4000"]) as cluster:
    routes, founder = Routes(cluster), cluster.brokers[1]
    run(the_nodes_form_one_cluster_with_the_files_defaults, a_cluster_without_changes_writes_no_metadata, writes_go_on_without_a_node,
        an_emptied_founder_joins_as_a_new_voter, the_new_voter_stands_in_for_a_stopped_node)

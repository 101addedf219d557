#!/usr/bin/env -S PYTHONPATH=. python3
"""Streams groups in a cluster: streams.version, internal topics from the controller, and the JSON API of any broker."""
from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.scenarios.test_whole_cluster import READER, SECURITY
from tests.harness.http_api import plain_users
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.streams_example import SETTINGS, expected_tasks, fill_topics, start_members
from tests.harness.teams import grant
from tests.integration.groups.test_streams_topics import (check_creation_needs_permission, check_refusals_match_create_topics, partitions_of,
                                                          streams_client)

ACCESS = ["penstock.http.listener=http://127.0.0.1:0", "penstock.http.auth.listener=USERS", *plain_users("USERS", "root", "reader"),
          "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT"]
TOPICS = ["offsets.topic.num.partitions=1", "offsets.topic.replication.factor=2", "default.replication.factor=2"]


def coordinator() -> Broker:
    def find() -> Broker | None:
        return cluster.brokers.get(ask(first.client(), "FindCoordinator", 4, {"coordinatorKeys": ["count"]})["coordinators"][0]["nodeId"])
    return eventually(find, 120)


def streams_groups_need_the_feature() -> None:
    refused = ask(first.client(), "StreamsGroupHeartbeat", 0, {"groupId": "count", "memberId": "m"})
    assert refused["errorCode"] == 35 and "cluster upgrade" in refused["errorMessage"], refused
    first.cli("cluster", "upgrade", "--execute")
    for broker in cluster.brokers.values():
        eventually(lambda broker=broker: ask(broker.client(), "StreamsGroupDescribe", 0, {"groupIds": ["g"]})["groups"][0]["errorCode"] != 35, 120)


def the_controller_creates_topics_in_the_members_name() -> None:
    first.cli("topics", "create", "in", "secret", "-p", "3")
    admin, client = coordinator().client(120), streams_client(coordinator().inner_port, "reader")
    check_creation_needs_permission(admin, client, "reader")
    assert len(partitions_of(admin, "app.one")[0]["replicaNodes"]) == 2
    check_refusals_match_create_topics(admin, client)


def every_broker_shows_the_tasks_to_permitted_users() -> None:
    fill_topics(first.cli)
    tasks = expected_tasks(start_members(coordinator().port))
    rights = ["DESCRIBE Group count", "DESCRIBE Topic words", "DESCRIBE Topic more", "DESCRIBE Topic count-repartition"]
    grant(first.client(120), "reader", *rights, "DESCRIBE Topic count-changelog")
    for broker in cluster.brokers.values():
        eventually(lambda broker=broker: broker.ask("GET", "/groups/count", login=READER)[1].get("tasks") == tasks, 120)
    first.cli("acls", "delete", "reader", "describe", "topic", "count-changelog", "--allow")
    for broker in cluster.brokers.values():
        eventually(lambda broker=broker: broker.ask("GET", "/groups/count", login=READER)[0] == 403, 120)


cluster = Cluster()
cluster.controllers[0].configure(SECURITY)
with cluster:
    for node_id in (1, 2):
        node = cluster.add(node_id, [*SECURITY, *ACCESS, *TOPICS, *SETTINGS], login="root:secret")
        node.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (node.fixed_port, node.inner_port))
        node.start()
    first = cluster.brokers[1]
    run(streams_groups_need_the_feature, the_controller_creates_topics_in_the_members_name, every_broker_shows_the_tasks_to_permitted_users)

#!/usr/bin/env -S PYTHONPATH=. python3
"""A new broker without a retention setting gets the replicas of a broker that has kept its records for longer."""
import time

from tests.clients.kafka import START_SECONDS
from tests.cluster.nodes import Broker, Cluster, Node, eventually
from tests.harness.admin import create
from tests.harness.ageing import (FREQUENT_CHECKS, NINETY_DAYS, arrive_long_ago, confirm_as_the_status_says, days_ago, first_offset,
                                  let_retention_run, missing_defaults, write_aged)
from tests.harness.batches import batch
from tests.harness.client import Client, kafka_responds
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.permissions import SETTINGS, acl_filter, creation

DENY = 2
WITHOUT_ACLS = "authorizer.class.name="  # for the brokers that join after the cluster has got an ACL


def fill_and_move(port: int, topic: str, source: int, target: Broker, days: int) -> None:
    create(Client(port), topic, partitions=[[source]])
    eventually(lambda: Client(port).produce(topic, batch([b"old"], days_ago(days)))[0] == 0, 60)
    move = {"timeoutMs": 60000, "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "replicas": [target.node_id]}]}]}
    assert ask(target.client(), "AlterPartitionReassignments", 0, move)["responses"][0]["partitions"][0]["errorCode"] == 0
    eventually(lambda: target.client().list_offset(topic, -1)[::2] == (0, 1), 60, "the move")
    let_retention_run(target, [[target.node_id]])


def warnings_of(broker: Broker) -> list[str]:
    return [line for line in missing_defaults(broker) if line.startswith("broker %d " % broker.node_id)]


def replay_expires(broker: Broker) -> None:
    topic = "replayed-%d" % time.monotonic_ns()
    create(broker.client(), topic, partitions=[[broker.node_id]])
    write_aged(broker, topic, 30)
    arrive_long_ago(broker, topic)
    eventually(lambda: first_offset(broker, topic) == 1, what="the expiry of a record with an old timestamp")
    assert not warnings_of(broker)


def start_again(apache: Node) -> Node:
    apache.start()
    eventually(lambda: kafka_responds(apache.port), START_SECONDS, "the start of Kafka's broker")
    return apache


def set_denied(broker: Node, operation: str, is_denied: bool) -> None:
    acl = creation(operation + " Cluster", "*") | {"permissionType": DENY}
    if is_denied:
        (result,) = ask(Client(broker.port), "CreateAcls", 3, {"creations": [acl]})["results"]
    else:
        denial = acl_filter("*") | {"operation": acl["operation"], "permissionType": DENY}
        (result,) = ask(Client(broker.port), "DeleteAcls", 3, {"filters": [denial]})["filterResults"]
    assert result["errorCode"] == 0


def a_broker_that_is_switched_off_holds_nothing_up() -> None:
    cluster.add_apache(1).stop()
    broker = cluster.add(2, [FREQUENT_CHECKS]).start()
    replay_expires(broker)
    broker.stop()


def retention_goes_on_without_the_permissions() -> None:
    old = cluster.apache[1]
    old.configure(SETTINGS)
    start_again(old)
    assert ask(Client(old.port), "CreateAcls", 3, {"creations": [creation("ALL Cluster", "*")]})["results"][0]["errorCode"] == 0
    for operation in "DESCRIBE_CONFIGS", "ALTER_CONFIGS":
        set_denied(old, operation, True)
    broker = cluster.add(3, [FREQUENT_CHECKS, *SETTINGS]).start().wait_for_event(" options.unrecorded ")
    replay_expires(broker)
    assert broker.text().count(" options.unrecorded ") == 1
    broker.stop()

    set_denied(old, "ALTER_CONFIGS", False)
    replay_expires(broker.start().wait_for_event(" options.unrecorded "))
    old.stop()
    old.configure(["log.cleaner.delete.retention.ms=200000000"])
    set_denied(start_again(old), "DESCRIBE_CONFIGS", False)
    eventually(lambda: "log.cleaner.delete.retention.ms=200000000." in "".join(warnings_of(broker)), 120, "a later attempt")
    old.stop()
    for node_id in 1, 2:
        assert ask(broker.client(), "UnregisterBroker", 0, {"brokerId": node_id})["errorCode"] == 0
    eventually(lambda: warnings_of(broker), 60)
    confirm_as_the_status_says(broker)
    eventually(lambda: not missing_defaults(broker), 60)


def a_dynamic_value_counts_for_others_until_it_is_deleted() -> None:
    first, second = cluster.brokers[3], cluster.add(8, [FREQUENT_CHECKS, WITHOUT_ACLS]).start()
    first.cli("configs", "set", "-n", "3", "log.retention.ms=50d")
    eventually(lambda: "log.retention.ms=4320000000." in "".join(warnings_of(second)), 60)
    first.cli("configs", "delete", "-n", "3", "log.retention.ms")
    eventually(lambda: not missing_defaults(second), 60)
    replay_expires(second)
    second.stop()


def the_defaults_of_kafkas_broker_outlast_it() -> None:
    """The records are too young to show that Kafka's retention is longer."""
    apache = cluster.add_apache(4, [NINETY_DAYS, "log.cleaner.delete.retention.ms=864000000"])
    target = cluster.add(5, [FREQUENT_CHECKS, WITHOUT_ACLS]).start()
    target.wait_for_event(" options.missing ")
    fill_and_move(apache.port, "history", 4, target, 7.5)
    apache.kill()
    assert ask(target.client(), "UnregisterBroker", 0, {"brokerId": 4})["errorCode"] == 0
    arrive_long_ago(target.restart(), "history")
    let_retention_run(target, [[5]])
    assert first_offset(target, "history") == 0
    (line,) = warnings_of(target)
    assert "log.retention.ms=7776000000." in line and "log.cleaner.delete.retention.ms=864000000." in line

    cluster.add(6, [NINETY_DAYS, WITHOUT_ACLS]).start()
    confirm_as_the_status_says(target)
    eventually(lambda: first_offset(target, "history") == 1 and not missing_defaults(target), 60)
    later = cluster.add(7, [WITHOUT_ACLS]).start().wait_for_event(" options.missing ")
    assert warnings_of(later) and not warnings_of(target), "the confirmation holds only for the brokers that lacked the setting"


cluster = Cluster()
cluster.controllers[0].configure(SETTINGS)
with cluster:
    run(a_broker_that_is_switched_off_holds_nothing_up, retention_goes_on_without_the_permissions, a_dynamic_value_counts_for_others_until_it_is_deleted,
        the_defaults_of_kafkas_broker_outlast_it)

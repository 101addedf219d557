#!/usr/bin/env -S PYTHONPATH=. python3
"""A new broker without a retention setting gets the replicas of a broker that has kept its records for longer."""
import os

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.harness.admin import create
from tests.harness.ageing import (FREQUENT_CHECKS, NINETY_DAYS, confirm_as_the_status_says, days_ago, first_offset, let_retention_run,
                                  missing_defaults)
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.releases import PREVIOUS_RELEASE, PROGRAMS, build_commit


def fill_and_move(port: int, topic: str, source: int, target: Broker, days: int) -> None:
    create(Client(port), topic, partitions=[[source]])
    eventually(lambda: Client(port).produce(topic, batch([b"old"], days_ago(days)))[0] == 0, 60)
    move = {"timeoutMs": 60000, "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "replicas": [target.node_id]}]}]}
    assert ask(target.client(), "AlterPartitionReassignments", 0, move)["responses"][0]["partitions"][0]["errorCode"] == 0
    eventually(lambda: target.client().list_offset(topic, -1)[::2] == (0, 1), 60, "the move")
    let_retention_run(target, [[target.node_id]])


def start_previous_release(node_id: int, *settings: str) -> Broker:
    broker = cluster.add(node_id, settings)
    broker.program = os.path.abspath(os.path.join(build_commit(PREVIOUS_RELEASE, PROGRAMS), "penstockd"))
    return broker.start()


def warnings_of(broker: Broker) -> list[str]:
    return [line for line in missing_defaults(broker) if line.startswith("broker %d " % broker.node_id)]


def the_age_of_the_records_counts_while_a_broker_cannot_be_asked() -> None:
    start_previous_release(1).stop()
    source = start_previous_release(2, "log.retention.check.interval.ms=36000000")
    target = cluster.add(3, [FREQUENT_CHECKS]).start()
    fill_and_move(source.port, "unexplained", 2, target, 30)
    assert first_offset(target, "unexplained") == 0 and "nothing expires" in warnings_of(target)[0]
    source.stop()
    for node_id in 1, 2:
        assert ask(target.client(), "UnregisterBroker", 0, {"brokerId": node_id})["errorCode"] == 0
    eventually(lambda: warnings_of(target), 60)
    confirm_as_the_status_says(target)
    eventually(lambda: first_offset(target, "unexplained") == 1 and not missing_defaults(target), 60)


def the_defaults_of_kafkas_broker_outlast_it() -> None:
    """The records are too young to show that Kafka's retention is longer."""
    apache = cluster.add_apache(4, [NINETY_DAYS, "offsets.retention.minutes=86400"])
    target = cluster.add(5, [FREQUENT_CHECKS]).start()
    target.wait_for_event(" options.missing ")
    fill_and_move(apache.port, "history", 4, target, 7.5)
    apache.kill()
    assert ask(target.client(), "UnregisterBroker", 0, {"brokerId": 4})["errorCode"] == 0
    let_retention_run(target.restart(), [[5]])
    assert first_offset(target, "history") == 0
    (line,) = warnings_of(target)
    assert "log.retention.ms=7776000000." in line and "offsets.retention.minutes=86400." in line

    cluster.add(6, [NINETY_DAYS]).start()
    confirm_as_the_status_says(target)
    eventually(lambda: first_offset(target, "history") == 1 and not missing_defaults(target), 60)
    later = cluster.add(7).start().wait_for_event(" options.missing ")
    assert warnings_of(later) and not warnings_of(target), "the confirmation holds only for the brokers that lacked the setting"


with Cluster() as cluster:
    run(the_age_of_the_records_counts_while_a_broker_cannot_be_asked, the_defaults_of_kafkas_broker_outlast_it)

#!/usr/bin/env -S PYTHONPATH=. python3
"""One broker of a cluster creates the copies, once no broker of Apache Kafka is left, and another takes that over."""
import os

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.harness import penstock
from tests.harness.admin import TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.mirroring import describe, mirror_settings

POLICY_VIOLATION = 44


def retention_of(broker: Broker, topic: str) -> str | None:
    return own_settings(broker.client(), TOPIC, topic).get("retention.ms")


def await_copy_of(broker: Broker, topic: str, retention: str, partitions: int) -> None:
    eventually(lambda: retention_of(broker, topic) == retention and len(describe(broker, topic)) == partitions, 60, "the copy of " + topic)


def kafkas_broker_holds_the_copies_up() -> None:
    apache = cluster.add_apache(2)
    for name in ("empty", "live"):
        create(Client(apache.port), name, partitions=[[2]])
    eventually(lambda: Client(apache.port).produce("live", batch([b"local"]))[0] == 0, 60)
    first = cluster.add(1, mirror).start().wait_for_event("broker 2 runs a release without mirroring")
    assert {topic["name"] for topic in ask(first.client(), "Metadata", 9, {"topics": None})["topics"]} == {"empty", "live"}
    assert retention_of(first, "empty") is None
    apache.stop()
    second = cluster.add(2, mirror)
    os.rename(os.path.join(apache.folder, "data"), second.dir)
    second.start()
    await_copy_of(first, "orders", "-1", 2)


def the_leaders_say_whether_a_topic_has_records() -> None:
    first, second = cluster.brokers[1], cluster.brokers[2]
    await_copy_of(first, "empty", "-1", 2)
    eventually(lambda: second.client().produce("empty", batch([b"refused"]))[0] == POLICY_VIOLATION, 60)
    first.wait_for_event("mirror attach live")
    assert second.client().produce("live", batch([b"local"]))[0] == 0 and retention_of(second, "live") is None


def the_next_broker_takes_over() -> None:
    cluster.brokers[1].kill()
    assert alter(source.client(), TOPIC, "orders", {"retention.ms": 123456789})[0] == 0
    ask(source.client(), "CreatePartitions", 3, {"topics": [{"name": "empty", "count": 4, "assignments": None}], "timeoutMs": 60000})
    create(source.client(), "later")
    for topic, retention, partitions in (("orders", "123456789", 2), ("empty", "-1", 4), ("later", "-1", 1)):
        await_copy_of(cluster.brokers[2], topic, retention, partitions)


source = penstock.Broker("source", ["log.retention.ms=-1"]).start()
for source_topic in ("orders", "empty", "live"):
    create(source.client(), source_topic, partitions=2)
mirror = mirror_settings(os.path.join(penstock.TMP, "source.properties"), source, properties=("metadata.max.age.ms=100",))
with Cluster() as cluster:
    penstock.run(kafkas_broker_holds_the_copies_up, the_leaders_say_whether_a_topic_has_records, the_next_broker_takes_over)
source.stop()

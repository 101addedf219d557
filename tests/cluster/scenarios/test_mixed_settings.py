#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker of Apache Kafka 4.4 and one of Penstock agree on the settings of dead letters, whichever of them changes these."""
from tests.cluster.nodes import Cluster, eventually
from tests.harness.admin import GROUP, TOPIC, alter, create, own_settings, replace
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import run

ENABLE, NAME, COPY = ("errors.deadletterqueue." + end for end in ("group.enable", "topic.name", "copy.record.enable"))


def both_show(kind: int, name: str, expected: dict[str, str]) -> None:
    for client in (kafka, ours):
        eventually(lambda client=client: own_settings(client, kind, name) == expected, 120)


def raising_the_level_shows_kafka_what_was_stored_before() -> None:
    for topic in ("dlq.a", "dlq.b"):
        create(ours, topic, {ENABLE: "true"})
    assert alter(ours, GROUP, "g", {NAME: "dlq.a", COPY: "true"})[0] == 0
    assert own_settings(kafka, GROUP, "g") == {}
    update = {"timeoutMs": 60000, "featureUpdates": [{"feature": "share.version", "maxVersionLevel": 2, "upgradeType": 1}]}
    assert ask(ours, "UpdateFeatures", 1, update)["errorCode"] == 0
    broker.wait_for_event("configs.copied")
    both_show(TOPIC, "dlq.a", {ENABLE: "true"})
    both_show(GROUP, "g", {NAME: "dlq.a", COPY: "true"})


def each_sees_the_changes_of_the_other() -> None:
    assert alter(kafka, GROUP, "g", {NAME: "dlq.b", COPY: None})[0] == alter(kafka, GROUP, "h", {NAME: "dlq.b"})[0] == 0
    for group in ("g", "h"):
        both_show(GROUP, group, {NAME: "dlq.b"})
    for name in ("dlq.a", None, "dlq.b", "dlq.a") * 3:
        assert alter(ours, GROUP, "h", {NAME: name})[0] == 0
    both_show(GROUP, "h", {NAME: "dlq.a"})
    assert replace(ours, TOPIC, "dlq.a", {"retention.ms": "5"}) == 0
    both_show(TOPIC, "dlq.a", {"retention.ms": "5"})
    assert not broker.has_logged("configs.uncopied")


cluster = Cluster()
cluster.features[0] = "share.version=1"
with cluster:
    kafka = Client(cluster.add_apache(1).port, 120)  # has the lowest id, but cannot copy
    broker = cluster.add(2)
    broker.start()
    ours = broker.client(120)
    run(raising_the_level_shows_kafka_what_was_stored_before, each_sees_the_changes_of_the_other)

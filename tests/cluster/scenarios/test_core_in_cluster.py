#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker without services refuses the records of a topic to which another broker gives a service's setting, and keeps the earlier ones."""
from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.admin import TOPIC, alter
from tests.harness.batches import batch
from tests.harness.penstock import run

INVALID_RECORD = 87


def await_outcome(topic: str, error: int) -> None:
    eventually(lambda: core.client().produce(topic, batch([b"v"]))[0] == error, 60)


def change(topic: str, settings: dict[str, object]) -> None:
    eventually(lambda: alter(full.client(), TOPIC, topic, settings)[0] == 0, 60)


def no_record_escapes_a_check_of_the_registry() -> None:
    routes.create("checked", [[2]], through=1)
    await_outcome("checked", 0)
    change("checked", {"confluent.value.schema.validation": "true"})
    await_outcome("checked", INVALID_RECORD)
    change("checked", {"confluent.value.schema.validation": None})
    await_outcome("checked", 0)
    routes.create("_schemas", [[2]], through=1)
    await_outcome("_schemas", INVALID_RECORD)


def retention_keeps_waiting_records() -> None:
    for topic in "waiting", "plain":
        routes.create(topic, [[2]], through=1)
        await_outcome(topic, 0)
    change("waiting", {"penstock.deliver.to": "plain"})
    await_outcome("waiting", INVALID_RECORD)
    for topic in "waiting", "plain":
        change(topic, {"retention.ms": 1})
    for _ in range(3):  # so that a whole pass of retention has seen both topics
        offset = core.client().produce("plain", batch([b"v"]))[1]
        eventually(lambda offset=offset: core.client().list_offset("plain", -2)[2] > offset, 60)
    assert core.client().list_offset("waiting", -2)[2] == 0


with Cluster() as cluster:
    full, core = (cluster.add(node_id, ["penstock.http.listener=", "log.retention.check.interval.ms=50"]) for node_id in (1, 2))
    core.program = "core/penstockd"
    full.start()
    core.start()
    routes = Routes(cluster)
    run(no_record_escapes_a_check_of_the_registry, retention_keeps_waiting_records)

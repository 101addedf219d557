#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster as the standby: its replicas follow a source that has overtaken them, and a switch keeps the settings and watches the source."""
from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import RoamingRoutes
from tests.harness import penstock
from tests.harness.admin import GROUP, TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.mirroring import Target, await_copy, committed_records, mirror_settings
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, write

PATIENCE = 120
WORKERS = {"share.isolation.level": "read_committed", "errors.deadletterqueue.topic.name": "workers.dead"}


def mirror(*arguments: str, status: int | None = 0):
    return Target.mirror(cluster.brokers[2], *arguments, status=status)


def the_replicas_go_on_where_the_source_starts() -> None:
    await_copy(source, routes, "clicks")
    assert alter(routes.to(1), TOPIC, "clicks", {"min.insync.replicas": 2})[0] == 0
    source.stop()
    hidden = penstock.Broker("source", FAST_GROUPS).start()  # on another port
    for _ in range(3):
        write(hidden, "clicks", 2)
    assert hidden.client().delete_records("clicks", 5) == (0, 5)
    hidden.stop()
    source.start()
    eventually(lambda: await_copy(source, routes, "clicks")[0].start == 5, PATIENCE)


def a_switch_keeps_the_settings_and_names_the_marker() -> None:
    eventually(lambda: mirror("status", "--max-lag", "0s"), PATIENCE)
    warnings = mirror("promote", *NOW).stderr
    assert "kafka-go" in warnings and "could not set" not in warnings, warnings
    eventually(lambda: own_settings(routes.to(1), GROUP, "workers") == WORKERS, PATIENCE)
    eventually(lambda: own_settings(routes.to(1), TOPIC, "orders").get("flush.messages") == "1", PATIENCE)
    assert routes.to(routes.leader("orders", 0)).produce("orders", batch([b"second"], producer=(0, 0, 0)))[0] == 0
    eventually(lambda: [one.value for one in committed_records(routes, "filtered")] == [b"first", b"second"], PATIENCE)


def late_records_are_reported_and_attach_compares_the_ends() -> None:
    write(source, "orders", 9)
    eventually(lambda: "in partition 0 from offset 1;" in mirror("status", status=1).stdout, PATIENCE)
    assert "the only copy" in mirror("attach", "orders", "--execute", status=1).stderr
    assert routes.to(1).delete_topic("orders") == 0
    eventually(lambda: mirror("attach", "orders", "clicks", "--execute"), PATIENCE)
    await_copy(source, routes, "orders", "clicks")


source = penstock.Broker("source", FAST_GROUPS).start()
source.fixed_port = source.port
for name, own in (("clicks", {}), ("orders", {"flush.messages": "1"}), ("filtered", {"penstock.copy.of": "orders"}),
                  ("workers.dead", {"errors.deadletterqueue.group.enable": "true"})):
    create(source.client(), name, own)
assert alter(source.client(), GROUP, "workers", WORKERS)[0] == 0
assert source.client().produce("orders", batch([b"first"], producer=(0, 0, 0)))[0] == 0
write(source, "clicks", 2)
with Cluster() as cluster:
    for node_id in 1, 2:
        cluster.add(node_id, ["default.replication.factor=2", *mirror_settings(source.dir + ".properties", source, properties=FAST_SOURCE)]).start()
    routes = RoamingRoutes(cluster)
    penstock.run(the_replicas_go_on_where_the_source_starts, a_switch_keeps_the_settings_and_names_the_marker,
                 late_records_are_reported_and_attach_compares_the_ends)
source.stop()

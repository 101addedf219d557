#!/usr/bin/env -S PYTHONPATH=. python3
"""In a cluster, a stopped copy stays stopped under its next leader, and a copy with too few in-sync replicas says so and catches up later."""
from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import RoamingRoutes
from tests.harness import penstock
from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.mirroring import await_copy, mirror_settings

STOPPED = 2
PATIENCE = 120


def await_row(routes: RoamingRoutes, topic: str, problem: str, **fields: int) -> int:
    """Returns the leader that reports this state."""
    def find() -> int:
        routes.forget()
        leader = routes.leader(topic, 0)
        rows = routes.ask(leader, "DescribeLogDirs", 4, {"topics": [], "wantsMirror": True})["mirrorPartitions"]
        assert any(row["topic"] == topic and problem in row["problem"] and fields.items() <= row.items() for row in rows), rows
        return leader
    return eventually(find, PATIENCE, "%r for %s" % (problem, topic))


def a_stop_outlasts_its_leader_and_a_lone_replica_goes_on() -> None:
    source = penstock.Broker("source").start()
    source.fixed_port = source.port
    create(source.client(), "empty")
    assert source.client().produce("empty", batch([b"a"]))[0] == 0 and source.client().delete_records("empty", 1)[0] == 0
    settings = ["default.replication.factor=2", *mirror_settings(source.dir + ".properties", source, properties=("metadata.max.age.ms=200",))]
    with Cluster() as cluster:
        brokers = {node_id: cluster.add(node_id, settings).start() for node_id in (1, 2)}
        routes = RoamingRoutes(cluster)
        for topic in ("changed", "kept"):
            create(source.client(), topic)
            assert source.client().produce(topic, batch([b"a"]))[0] == 0
        await_copy(source, routes, "changed", "kept", "empty")
        assert alter(routes.to(1), TOPIC, "kept", {"min.insync.replicas": 2})[0] == 0
        assert source.client().delete_topic("changed") == 0
        first = await_row(routes, "changed", "no longer has the topic", state=STOPPED)

        source.stop()  # so the next leader cannot find out for itself
        brokers[first].stop()
        assert await_row(routes, "changed", "no longer has the topic", state=STOPPED, endOffset=1) != first
        assert source.start().client().produce("kept", batch([b"b"]))[0] == 0
        await_row(routes, "kept", "fewer in-sync replicas", endOffset=2, highWatermark=1)
        brokers[first].start()
        assert await_copy(source, routes, "kept", "empty")[0].start == 1
    source.stop()


if __name__ == "__main__":
    penstock.run(a_stop_outlasts_its_leader_and_a_lone_replica_goes_on)

#!/usr/bin/env -S PYTHONPATH=. python3
"""In a cluster, each broker copies the groups that it coordinates, and a promotion misses none when a coordinator dies."""
import os

from tests.cluster.nodes import Cluster
from tests.cluster.routes import RoamingRoutes
from tests.cluster.testbed import BROKERS, Daemon, Testbed, sanitizer_reports
from tests.harness.admin import create
from tests.harness.groups import by_partition, encode_subscription
from tests.harness.mirroring import await_copy, mirror_settings
from tests.harness.penstock import TMP, Broker, run
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, Promotion, groups_of, write

GROUPS, PARTITIONS, GROUP_KEY = ["group-%d" % index for index in range(12)], range(3), 0


class MirroringCluster(Testbed):
    def __init__(self, settings: list[str]) -> None:
        self.cluster, self.patience, self.workers, self.is_combined = Cluster(), 60, [], False
        self.routes, self.daemons, self.settings = RoamingRoutes(self.cluster), self.cluster.brokers, settings

    def add_brokers(self) -> None:
        for node_id in BROKERS:
            self.daemons[node_id] = Daemon(self.cluster, node_id, 1)
            self.daemons[node_id].settings += ["default.replication.factor=3", "offsets.topic.num.partitions=6", *self.settings]
        self.start(*BROKERS)


def commit_all(offset: int) -> dict[str, list[int]]:
    for group in GROUPS:
        assert there.commit(group, {("orders", index): offset + index for index in PARTITIONS}) == 0
    return {group: [offset + index for index in PARTITIONS] for group in GROUPS}


def offsets_here() -> dict[str, list[int]]:
    def offsets_of(group: str) -> list[int]:
        request = {"groupId": group, "topics": [{"name": "orders", "partitionIndexes": list(PARTITIONS)}]}
        found = by_partition(target.routes.ask_coordinator(group, GROUP_KEY, "OffsetFetch", 7, request))
        return [found["orders", index]["committedOffset"] for index in PARTITIONS]
    return {group: offsets_of(group) for group in GROUPS}


def a_promotion_outlives_a_coordinator() -> None:
    wanted = commit_all(10)
    error, generation, _, _, member, _ = there.join("slow", offers=(("range", encode_subscription(["orders"])),), session=300000)
    assert error == 0 and there.sync("slow", generation, member)[0] == 0 and there.commit("slow", {("orders", 0): 1}, generation, member) == 0
    promotion = Promotion(target.daemons[BROKERS[0]].port, *NOW)
    promotion.waits_for("members")
    target.wait(lambda: offsets_here() == wanted, "the offsets of all groups")
    victim = max(target.routes.coordinator(group, GROUP_KEY) for group in GROUPS)
    target.kill(victim)
    for index in PARTITIONS:
        write(source, "orders", 50, index)
    wanted = commit_all(70)
    assert there.leave("slow", member) == 0
    assert promotion.finish()[-1] == {"topic": "orders", "outcome": "promoted"}
    target.routes.forget()
    assert offsets_here() == wanted


source = Broker("source", FAST_GROUPS).start()
there = groups_of(source)
create(there, "orders", partitions=len(PARTITIONS))
for partition in PARTITIONS:
    write(source, "orders", 50, partition)
target = MirroringCluster(mirror_settings(os.path.join(TMP, "source.properties"), source, properties=FAST_SOURCE))
with target.cluster:
    target.add_brokers()
    await_copy(source, target.routes, "orders")
    run(a_promotion_outlives_a_coordinator)
    assert not sanitizer_reports(daemon.log for daemon in target.daemons.values())
source.stop()

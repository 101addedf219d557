#!/usr/bin/env -S PYTHONPATH=. python3
"""A node is lost and replaced. Its followers save a topic that is deleted meanwhile, and no broker reports a clone."""
import shutil

from tests.cluster.combined import START_SECONDS, CombinedCluster, wait_for_replicas, write
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.old_buckets import records_of
from tests.harness.penstock import run
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker
from tests.harness.tiering import value_at


def a_lost_node_costs_no_record_and_raises_no_alarm() -> None:
    viewer = BackedUpBroker("viewer")
    with CombinedCluster(["penstock.tier.url=" + viewer.url, "penstock.tier.backup=true", "remote.log.manager.task.interval.ms=200",
                          *KEEP_ROUNDS]) as cluster:
        routes = Routes(cluster)
        viewer.port = cluster.brokers[1].port
        for topic in "stays", "goes":
            routes.create_topic(topic, 3, 3, {})
            wait_for_replicas(routes, topic, 3)
        eventually(lambda: len(viewer.heads()) == 3, START_SECONDS, "a round of each broker")
        write(routes, "stays", value_at(0))
        viewer.cli("produce", "-t", "goes", "-K", ":", stdin="".join("%d:v\n" % key for key in range(30)))
        wanted, lost_heads = records_of(viewer, "goes"), {head.split("-")[0] for head in viewer.heads()}
        cluster.brokers[3].kill()
        shutil.rmtree(cluster.brokers[3].dir)
        eventually(lambda: viewer.client().delete_topic("goes") in (0, 3), START_SECONDS, "the deletion")
        cluster.brokers[3].start()

        def is_taken_over() -> bool:
            runs = {head.split("-")[0] for head in viewer.heads()}
            return len(runs) == 3 and runs != lost_heads

        eventually(is_taken_over, START_SECONDS, "the old head is taken over")
        eventually(lambda: viewer.look("show", "goes", code=1), START_SECONDS, "a round without the topic")
        assert not [node.node_id for node in cluster.brokers.values() if " tier.rival " in node.text()]
        viewer.undelete("goes")
        assert records_of(viewer, "goes") == wanted


if __name__ == "__main__":
    run(a_lost_node_costs_no_record_and_raises_no_alarm)

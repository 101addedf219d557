#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster repairs a segment from its bucket when no replica has it."""
import time
from pathlib import Path

from tests.cluster.combined import START_SECONDS, CombinedCluster, wait_for_replicas, write
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.copying import NEVER_CLEANED
from tests.harness.penstock import run
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import SMALL_SEGMENTS, value_at

TOPICS = {"plain": SMALL_SEGMENTS, "table": {**SMALL_SEGMENTS, **NEVER_CLEANED}}


def all_replicas_get_their_segment_back() -> None:
    viewer = BackedUpBroker("viewer")
    with CombinedCluster(["penstock.tier.url=" + viewer.url, "penstock.tier.backup=true", "penstock.tier.backup.interval.ms=1000",
                          "remote.log.manager.task.interval.ms=200"]) as cluster:
        routes = Routes(cluster)
        for topic, settings in TOPICS.items():
            routes.create_topic(topic, 1, 3, settings)
            wait_for_replicas(routes, topic, 3)
            for index in range(14):
                write(routes, topic, value_at(index))
        due_ms = time.time() * 1000
        for _ in range(2):  # a broker notes one round before it begins the next
            eventually(lambda due=due_ms: all((line["completeUpTo"] or 0) > due for line in viewer.look("show", *TOPICS).of("partition")),
                       START_SECONDS, "a round")
            due_ms = time.time() * 1000
        cluster.stop()
        paths = [sorted(Path(node.dir, topic + "-0").glob("*.log"))[1] for node in cluster.brokers.values() for topic in TOPICS]
        wanted = [path.read_bytes() for path in paths]
        for path in paths:
            path.unlink()
        assert "can be restored" in viewer.offline("recover", "-n", "--from", viewer.url, cluster.brokers[1].dir, code=1).stdout
        cluster.start()
        eventually(lambda: all(path.exists() for path in paths), START_SECONDS, "the repairs")
        assert [path.read_bytes() for path in paths] == wanted
        for topic in TOPICS:
            wait_for_replicas(routes, topic, 3)


if __name__ == "__main__":
    run(all_replicas_get_their_segment_back)

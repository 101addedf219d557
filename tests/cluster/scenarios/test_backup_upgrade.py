#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster's bucket can be restored at each step of a rolling upgrade from the previous release, and gives a deleted topic back."""
import os
import time

from tests.cluster.combined import START_SECONDS, CombinedCluster, wait_for_replicas, write
from tests.cluster.nodes import eventually
from tests.cluster.routes import Routes
from tests.harness.copying import NEVER_CLEANED
from tests.harness.old_buckets import records_of
from tests.harness.penstock import run
from tests.harness.releases import PREVIOUS_RELEASE, build_commit
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import SMALL_SEGMENTS, TIERED, value_at

TOPICS = {"plain": SMALL_SEGMENTS, "tiered": TIERED, "table": NEVER_CLEANED}
viewer = BackedUpBroker("viewer")


def write_and_restore(name: str) -> dict[str, list]:
    viewer.port = cluster.brokers[1].port
    for topic in TOPICS:
        wait_for_replicas(routes, topic, 3)
    viewer.cli("partitions", "elect", "--execute")
    for topic in TOPICS:
        for index in range(5):
            write(routes, topic, value_at(index, name.encode()))
        viewer.cli("produce", "-t", topic, "-K", ":", stdin="".join("%d:%s\n" % (key, name) for key in range(12)))
    wanted, due_ms = {topic: records_of(viewer, topic) for topic in TOPICS}, time.time() * 1000
    eventually(lambda: all((line["completeUpTo"] or 0) > due_ms for line in viewer.look("show", *TOPICS).of("partition")), START_SECONDS, "a round")
    viewer.look("verify")
    trial = BackedUpBroker(name, bucket=viewer.bucket)
    trial.come_back("--rehearse")
    assert {topic: records_of(trial, topic) for topic in TOPICS} == wanted
    trial.stop()
    return wanted


def each_step_can_be_restored() -> None:
    for node_id, node in cluster.brokers.items():
        write_and_restore("before-%d" % node_id)
        node.stop()
        node.program = "penstockd"
        node.start()


def a_deleted_topic_comes_back_into_the_cluster() -> None:
    wanted = write_and_restore("upgraded")
    for group in (groups := ["a", "b", "c"]):
        viewer.cli("groups", "reset-offsets", group, "-t", "tiered", "--to-latest", "--execute")
    viewer.cli("topics", "delete", "tiered", stdin="")
    eventually(lambda: viewer.look("show", "tiered", code=1), START_SECONDS, "a round without the topic")
    routes.forget()
    routes.create_topic("tiered", 1, 3, {})
    viewer.cli("produce", "-t", "tiered", stdin="newer\n")
    outcome = viewer.undelete("tiered", "--merge")
    assert all("restart the members of the group %s " % group in outcome.errors for group in groups) and "may repeat" not in outcome.errors
    merged = outcome.of("undeleted")
    assert (merged[-1]["records"], merged[-1]["keepsOffsets"]) == (1, False)
    assert [record for record in records_of(viewer, "tiered") if "newer" not in str(record)] == wanted["tiered"]
    assert viewer.cli("consume", "tiered", "-p", "0", "-o", "-1", "-e", "-q") == "newer\n"
    wait_for_replicas(routes, "tiered", 3)


if __name__ == "__main__":
    cluster = CombinedCluster(["penstock.tier.url=" + viewer.url, "penstock.tier.backup=true", "penstock.tier.backup.interval.ms=1000",
                               "remote.log.manager.task.interval.ms=200", "log.retention.check.interval.ms=200"])
    old_program = os.path.join(build_commit(PREVIOUS_RELEASE), "penstockd")
    for member in cluster.brokers.values():
        member.program = old_program
    with cluster:
        routes = Routes(cluster)
        for topic_name, settings in TOPICS.items():
            routes.create_topic(topic_name, 3, 3, settings)
        run(each_step_can_be_restored, a_deleted_topic_comes_back_into_the_cluster)

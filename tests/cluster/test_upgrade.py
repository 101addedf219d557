#!/usr/bin/env -S PYTHONPATH=. python3
"""Three combined nodes go from an older build to this one under load, by the procedure of broker/docs/cluster-operations.md.

The argument is the older build's folder or commit. By default the test builds an early commit that has combined nodes."""
import os
import re
import runpy
import subprocess
import sys

from tests.cluster.combined import START_SECONDS, CombinedCluster, CombinedNode, directory_id, has_whole_quorum
from tests.cluster.history import check_replicas, check_writer
from tests.cluster.load import Writer
from tests.cluster.nodes import HERE, eventually
from tests.cluster.routes import Routes
from tests.harness.penstock import BUILD, run

OLDER = sys.argv[1] if len(sys.argv) > 1 else "c00347fc"
TOPIC, PARTITIONS = "orders", 3


def penstock(*words: str) -> str:
    done = subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", cluster.bootstrap()], text=True, capture_output=True, timeout=START_SECONDS)
    assert done.returncode == 0, done
    return done.stdout


def planned_streams_level() -> int:
    """Returns the level that `cluster upgrade` would leave streams.version at."""
    lines = eventually(lambda: penstock("cluster", "upgrade"), START_SECONDS)
    return int(re.search(r"^streams.version +(0 -> )?1", lines, re.M) is not None)


def wait_for_writes(when: str) -> None:
    goals = [writer.successes + 2 for writer in writers]
    eventually(lambda: all(writer.fault or writer.successes >= goal for writer, goal in zip(writers, goals)), START_SECONDS, "writes " + when)
    assert not any(writer.fault for writer in writers), [writer.fault for writer in writers]


def the_older_build_serves() -> None:
    eventually(lambda: routes.create_topic(TOPIC, PARTITIONS, 3) or True, START_SECONDS)
    for writer in writers:
        writer.start()
    wait_for_writes("before the upgrade")
    eventually(lambda: penstock("cluster", "status"), START_SECONDS)


def a_ready_node_lets_the_next_one_stop() -> None:
    """Nothing but /health/ready is awaited between two nodes."""
    planned = planned_streams_level()
    for node in cluster.brokers.values():
        assert planned_streams_level() == planned
        node.stop()
        wait_for_writes("without node %d" % node.node_id)
        node.program = "penstockd"
        node.launch().wait_for_event(" http.listening ").wait_until_healthy()
        assert os.path.samefile("/proc/%d/exe" % node.process.pid, os.path.join(BUILD, "penstockd"))
        routes.forget()
        topic = routes.ask(node.node_id, "Metadata", 9, {"topics": [{"name": TOPIC}], "allowAutoTopicCreation": False})["topics"][0]
        assert [node.node_id in part["isrNodes"] for part in topic["partitions"]] == [True] * PARTITIONS, topic


def the_voters_and_the_records_are_the_same() -> None:
    eventually(lambda: has_whole_quorum(routes, identities), START_SECONDS)
    eventually(lambda: penstock("cluster", "status"), START_SECONDS)
    penstock("partitions", "elect", "--execute")
    penstock("cluster", "upgrade", "--execute")
    assert planned_streams_level() == 1
    wait_for_writes("after the upgrade")
    for writer in writers:
        writer.ending.set()
        writer.join(START_SECONDS)
        assert not writer.is_alive() and not writer.fault, writer.fault
        eventually(lambda writer=writer: check_writer(routes, writer) == [], START_SECONDS, "the acknowledged records")
    eventually(lambda: check_replicas(routes, TOPIC, PARTITIONS, list(cluster.brokers)) == [], START_SECONDS, "equal replicas")


older = os.path.abspath(OLDER) if os.path.isdir(OLDER) else runpy.run_path(os.path.join(HERE, "run"))["build_commit"](OLDER)
cluster = CombinedCluster()
# With a longer session, a busy machine does not fence a node that has just become ready.
settings = ["penstock.http.listener=http://127.0.0.1:0", "min.insync.replicas=2", "broker.session.timeout.ms=9000"]
cluster.brokers = {node_id: CombinedNode(cluster, node_id, settings) for node_id in cluster.ports}
for member in cluster.brokers.values():
    member.program = os.path.join(older, "penstockd")
with cluster:
    routes, writers = Routes(cluster), [Writer(cluster, TOPIC, partition) for partition in range(PARTITIONS)]
    identities = {node_id: directory_id(node.dir) for node_id, node in cluster.brokers.items()}
    run(the_older_build_serves, a_ready_node_lets_the_next_one_stop, the_voters_and_the_records_are_the_same)

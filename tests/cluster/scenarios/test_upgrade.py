#!/usr/bin/env -S PYTHONPATH=. python3
"""Three combined nodes go from an older build to this one under load, by the procedure of broker/docs/operate/cluster-operations.md.

Each build runs the controller that it bundles. The nodes also go back once, before the features are raised.
The argument is the older build's folder or commit, and the default is the previous release."""
import json
import os
import subprocess
import sys

from tests.clients.install import KAFKA_VERSION
from tests.cluster.combined import START_SECONDS, CombinedCluster, CombinedNode, controller_pid, directory_id, has_whole_quorum
from tests.cluster.nodes import eventually
from tests.cluster.readback import check_replicas, check_writer
from tests.cluster.routes import Routes
from tests.cluster.workers import Writer
from tests.harness.penstock import BUILD, run
from tests.harness.releases import PREVIOUS_RELEASE, build_commit

NEWEST_LEVELS = {"metadata.version": 33, "share.version": 2, "streams.version": 1}
TOPIC, PARTITIONS = "orders", 3


def penstock(*words: str) -> str:
    done = subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", cluster.bootstrap()], text=True, capture_output=True, timeout=START_SECONDS)
    assert done.returncode == 0, done
    return done.stdout


def levels(field: str) -> dict[str, int]:
    """Returns each feature's "level", or the "new_level" that `cluster upgrade` would raise it to.
    A feature at level 0 is left out, because only the newer nodes may list it."""
    rows = map(json.loads, eventually(lambda: penstock("cluster", "upgrade", "--json"), START_SECONDS).splitlines())
    return {row["feature"]: row[field] for row in rows if row.get("feature") in NEWEST_LEVELS and row[field] > 0}


def runs_the_newest_controller(node: CombinedNode) -> bool:
    with open("/proc/%d/cmdline" % controller_pid(node)) as f:
        return "/kafka_2.13-%s.jar" % KAFKA_VERSION in f.read()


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


def find_a_registry_through_each_node() -> bool:
    """An older node names none, so the command must ask the others."""
    command = [os.path.join(BUILD, "penstock"), "schemas", "list", "-q", "-b"]
    return all(subprocess.run([*command, "127.0.0.1:%d" % node.port], timeout=START_SECONDS).returncode == 0 for node in cluster.brokers.values())


def replace_each_node(program: str) -> None:
    """Nothing but /health/ready is awaited between two nodes."""
    before = levels("level")
    for node in cluster.brokers.values():
        assert program != "penstockd" or levels("new_level") == before, "a level would be raised while an older node runs"
        node.stop()
        wait_for_writes("without node %d" % node.node_id)
        node.program = program
        node.launch().wait_for_event(" http.listening ").wait_until_healthy()
        assert os.path.samefile("/proc/%d/exe" % node.process.pid, os.path.join(BUILD, program))
        assert program != "penstockd" or runs_the_newest_controller(node)
        routes.forget()
        topic = routes.ask(node.node_id, "Metadata", 9, {"topics": [{"name": TOPIC}], "allowAutoTopicCreation": False})["topics"][0]
        assert [node.node_id in part["isrNodes"] for part in topic["partitions"]] == [True] * PARTITIONS, topic
        if program != "penstockd":  # the older controller registers its levels some time after its start
            eventually(lambda: levels("new_level") == before, START_SECONDS, "the older controller's levels")
        else:
            eventually(find_a_registry_through_each_node, START_SECONDS, "the newer node's registry")
    assert levels("level") == before


def a_ready_node_lets_the_next_one_stop() -> None:
    replace_each_node("penstockd")


def the_nodes_go_back_with_the_changes_of_the_new_controllers() -> None:
    penstock("topics", "create", "later", "-r", "3")
    penstock("configs", "set", "-t", "later", "retention.ms=123456789")
    replace_each_node(older)
    eventually(lambda: has_whole_quorum(routes, identities), START_SECONDS)
    assert '"value":"123456789"' in penstock("configs", "describe", "-t", "later", "retention.ms", "-J")
    wait_for_writes("after going back")


def the_voters_and_the_records_are_the_same() -> None:
    eventually(lambda: has_whole_quorum(routes, identities), START_SECONDS)
    eventually(lambda: penstock("cluster", "status"), START_SECONDS)
    penstock("partitions", "elect", "--execute")
    # The last controller registers its levels some time after its start, and the command raises only what all have registered.
    eventually(lambda: levels("new_level")["metadata.version"] == NEWEST_LEVELS["metadata.version"], START_SECONDS, "the last controller's levels")
    print(penstock("cluster", "upgrade", "--execute"))
    eventually(lambda: levels("level") == NEWEST_LEVELS, START_SECONDS, "the raised features")
    wait_for_writes("after the upgrade")
    for writer in writers:
        writer.ending.set()
        writer.join(START_SECONDS)
        assert not writer.is_alive() and not writer.fault, writer.fault
        eventually(lambda writer=writer: check_writer(routes, writer) == [], START_SECONDS, "the acknowledged records")
    eventually(lambda: check_replicas(routes, TOPIC, PARTITIONS, list(cluster.brokers)) == [], START_SECONDS, "equal replicas")


origin = sys.argv[1] if sys.argv[1:] else PREVIOUS_RELEASE
older = os.path.abspath(os.path.join(origin if os.path.isdir(origin) else build_commit(origin), "penstockd"))
cluster = CombinedCluster()
# With a longer session, a busy machine does not fence a node that has just become ready.
settings = ["penstock.http.listener=http://127.0.0.1:0", "min.insync.replicas=2", "broker.session.timeout.ms=9000"]
cluster.brokers = {node_id: CombinedNode(cluster, node_id, settings) for node_id in cluster.ports}
for member in cluster.brokers.values():
    member.program = older
with cluster:
    routes, writers = Routes(cluster), [Writer(cluster, TOPIC, partition) for partition in range(PARTITIONS)]
    identities = {node_id: directory_id(node.dir) for node_id, node in cluster.brokers.items()}
    run(the_older_build_serves, a_ready_node_lets_the_next_one_stop, the_nodes_go_back_with_the_changes_of_the_new_controllers,
        a_ready_node_lets_the_next_one_stop, the_voters_and_the_records_are_the_same)

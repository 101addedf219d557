#!/usr/bin/env -S PYTHONPATH=. python3
"""Apache Kafka's broker joins a cluster that has copies. Our commands put no copy on it, and a copy that gets there is reported."""
import json
import os
import subprocess

from tests.cluster.nodes import Cluster, eventually
from tests.harness import penstock
from tests.harness.admin import create
from tests.harness.messages import ask
from tests.harness.mirroring import await_copy, mirror_settings

PATIENCE = 120


def command(*arguments: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(penstock.BUILD, "penstock"), *arguments, "-b", "127.0.0.1:%d" % first.port],
                          stdin=subprocess.DEVNULL, text=True, capture_output=True, timeout=180)


def state_of_copy() -> dict:
    lines = map(json.loads, command("mirror", "status", "-J").stdout.splitlines())
    return next((line for line in lines if line["type"] == "copy"), {})


def assign(*replicas: int) -> None:
    """Moves the copy as Kafka's tool does, without any check."""
    request = {"timeoutMs": 60000, "topics": [{"name": "orders", "partitions": [{"partitionIndex": 0, "replicas": list(replicas)}]}]}
    assert ask(first.client(), "AlterPartitionReassignments", 0, request)["responses"][0]["partitions"][0]["errorCode"] == 0


def only_ordinary_topics_move_to_it() -> None:
    eventually(lambda: command("partitions", "replicate", "own", "-r", "2").returncode == 0, PATIENCE, "a plan for the ordinary topic")
    for arguments in ("partitions", "replicate", "orders", "-r", "2"), ("cluster", "drain", "1"):
        done = command(*arguments, "--execute")
        assert done.returncode == 1 and "nothing is moved: broker 2 would let clients write to the mirror's copy orders" in done.stderr, done
    assert state_of_copy()["state"] != "unprotected" and "has a replica" not in command("cluster", "status").stdout


def a_replica_on_it_is_reported() -> None:
    for replicas in (1, 2), (2,):
        assign(*replicas)
        eventually(lambda: state_of_copy().get("state") == "unprotected" and (state_of_copy()["lag_records"] is None) == (1 not in replicas),  # noqa: B023
                   PATIENCE, "the state of the copy")
        done = command("mirror", "status", "orders")
        assert done.returncode == 1 and "orders-0: broker 2 has a replica" in done.stdout, done
        eventually(lambda: "the copy orders-0: broker 2 has a replica" in command("cluster", "status").stdout, PATIENCE, "the health check")


def the_copy_can_move_back() -> None:
    eventually(lambda: command("cluster", "drain", "2", "--execute").returncode == 0, PATIENCE, "the drain")
    eventually(lambda: state_of_copy().get("state") == "caught_up", PATIENCE, "a good state")


source = penstock.Broker("source").start()
create(source.client(), "orders")
with Cluster() as cluster:
    first = cluster.add(1, mirror_settings(source.dir + ".properties", source, properties=("metadata.max.age.ms=200",))).start()
    await_copy(source, first, "orders")
    create(first.client(), "own")
    cluster.add_apache(2)
    penstock.run(only_ordinary_topics_move_to_it, a_replica_on_it_is_reported, the_copy_can_move_back)
source.stop()

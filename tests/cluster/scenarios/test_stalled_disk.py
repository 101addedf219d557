#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker with a stalled disk hands over its leaderships, and every node's health shows what is wrong with another.

Broker 1 has two log directories. Its copy of the metadata is in the first."""
import contextlib
import os
import subprocess

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.batches import batch
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, TMP, run

GOOD, SLOW = (os.path.join(TMP, "disks", name) for name in ("good", "slow"))
HTTP = "penstock.http.listener=http://127.0.0.1:0"


def state(topic: str) -> dict:
    found = routes.ask(2, "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]
    assert found["partitions"], found
    return found["partitions"][0]


def create(topic: str, *replicas: int) -> None:
    routes.create(topic, [replicas], {"min.insync.replicas": "1"}, through=2)


def write(topic: str, value: bytes) -> None:
    eventually(lambda: (leader := state(topic)["leaderId"]) > 0 and cluster.brokers[leader].client().produce(topic, batch([value]))[0] == 0, 60)


def create_in(folder: str, topic: str, *replicas: int) -> None:
    create(topic, *replicas)
    write(topic, b"before")
    assert os.path.isdir("%s/%s-0" % (folder, topic)), "a new replica goes to the working directory with fewer"


def cli(*words: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % cluster.brokers[2].port],
                          capture_output=True, text=True, timeout=120)


def all_views_of_broker_2_show(check: str, words: str) -> None:
    other = cluster.brokers[2]
    eventually(lambda: scrape(other)['penstock_health_problems{check="%s"}' % check] > 0, 60)
    eventually(lambda: any(words in finding["text"] for finding in other.get("/overview")["health"]), 60)
    for command in (("cluster", "status"), ("doctor",)):
        eventually(lambda command=command: (done := cli(*command)).returncode == 1 and words in done.stdout, 60, words)


@contextlib.contextmanager
def stalled(folder: str):
    first.fail("*", folder, "HOLD")
    try:
        yield
    finally:
        first.work()
    eventually(lambda: "\nall is well" in cli("cluster", "status").stdout, 90)
    eventually(lambda: first.send("/health/ready").status == 200)


def only_the_stalled_directory_loses_its_leaderships() -> None:
    create_in(GOOD, "alone", 1)
    create_in(SLOW, "led", 1, 2, 3)
    create_in(GOOD, "kept", 1, 2, 3)
    create_in(SLOW, "followed", 2, 1, 3)
    stuck = first.client()
    with stalled(SLOW):
        stuck.send(0, 3, stuck.produce_body("led", batch([b"stuck"])))  # its thread keeps the log's lock
        eventually(lambda: state("led")["leaderId"] in (2, 3) and 1 not in state("followed")["isrNodes"], 60)
        assert first.send("/health/ready").status == 503
        for topic in ("alone", "led", "kept", "followed"):
            write(topic, b"meanwhile")
            assert 1 not in state("followed")["isrNodes"] + state("led")["isrNodes"], "a stalled replica stays out of the ISR"
        create_in(GOOD, "later", 1)  # so the control thread has not waited for that lock
        assert state("kept")["leaderId"] == 1 and " cluster.stalled " not in first.text()
        all_views_of_broker_2_show("dir_stalled", "stalled")
    elect = {"electionType": 0, "timeoutMs": 10000, "topicPartitions": [{"topic": "led", "partitions": [0]}]}
    eventually(lambda: routes.ask(2, "ElectLeaders", 2, elect) and state("led")["leaderId"] == 1)
    eventually(lambda: first.client().read_all("led") == [b"before", b"meanwhile"])


def a_broker_whose_control_thread_hangs_is_fenced() -> None:
    with stalled(os.path.dirname(GOOD)):
        create("new", 2, 1)  # the control thread creates its folder
        eventually(lambda: state("alone")["leaderId"] == -1 and state("kept")["leaderId"] in (2, 3), 60)
        write("kept", b"fenced")
        all_views_of_broker_2_show("no_leader", "waiting for broker 1")
        assert "  alone 0  replicas 1  in sync" in (text := cli("cluster", "status").stdout) and "  waits for broker 1\n" in text, text
    write("alone", b"after")
    assert first.client().read_all("alone") == [b"before", b"meanwhile", b"after"]


def damage_on_one_broker_shows_on_another() -> None:
    for _ in range(200):
        write("alone", b"v" * 100)
    first.stop()
    with open("%s/alone-0/%020d.log" % (GOOD, 0), "r+b") as segment:
        segment.seek(len(batch([b"before"])))
        segment.write(bytes(100))
    first.start()
    eventually(lambda: first.client().fetch("alone", 1) and " log.damaged " in first.text(), 60)
    all_views_of_broker_2_show("damaged", "1 partition has damaged records")
    assert "  alone 0  on broker 1\n" in cli("cluster", "status").stdout


if __name__ == "__main__":
    with Cluster() as cluster:
        cluster.brokers = {node_id: Broker(cluster, node_id, [HTTP, "replica.lag.time.max.ms=600000"], faults=node_id == 1) for node_id in (1, 2, 3)}
        first = cluster.brokers[1]
        first.dir = GOOD + "," + SLOW
        first.settings += ["penstock.log.dirs.stall.ms=1500", "penstock.log.append.mode=write"]
        for broker in cluster.brokers.values():
            broker.start()
        routes = Routes(cluster)
        run(only_the_stalled_directory_loses_its_leaderships, a_broker_whose_control_thread_hangs_is_fenced,
            damage_on_one_broker_shows_on_another)

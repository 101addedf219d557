#!/usr/bin/env python3
"""What brokers do and say when something is wrong between them and their controller."""
import http.client
import os
import re
import shutil
import signal
import subprocess

from nodes import Broker, Cluster, eventually
from messages import MESSAGES, ask, decode, encode
from penstock import BUILD, batch, run


def the_id_of_a_controller_is_refused() -> None:
    broker = Broker(cluster, 3001, ["initial.broker.registration.timeout.ms=600000"])
    done = subprocess.run(broker.command(), capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and "node.id=3001 is the id of a controller" in done.stderr, done.stderr


def a_pause_does_not_create_a_topic_twice() -> None:
    """An automatic creation times out while an administrator's request waits for the controller."""
    admin = cluster.brokers[1].client(60)
    assert admin.create_topic("first", 1, [], 2)[0] == 0  # the connection to the controller is open now
    controller.signal(signal.SIGSTOP)
    try:
        admin.send(int(MESSAGES["CreateTopicsRequest"].key), 4, encode("CreateTopicsRequest", 4, {
            "timeoutMs": 60000, "topics": [{"name": "wanted", "numPartitions": 1, "replicationFactor": 1}]}))
        ask(cluster.brokers[1].client(), "Metadata", 9, {"topics": [{"name": "automatic"}], "allowAutoTopicCreation": True})
    finally:
        controller.signal(signal.SIGCONT)
    reader = admin.receive()[1]
    result = decode("CreateTopicsResponse", 4, reader.data[reader.at:])["topics"][0]
    assert result["errorCode"] == 0, result


def cli(*arguments: str) -> tuple[int, str]:
    done = subprocess.run([os.path.join(BUILD, "penstock"), *arguments, "-b", cluster.bootstrap()], capture_output=True, text=True, timeout=120)
    return done.returncode, done.stdout + done.stderr


def partition(topic: str) -> dict:
    parts = ask(cluster.brokers[1].client(), "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]["partitions"]
    assert parts
    return parts[0]


def the_default_replication_factor_of_the_broker_counts() -> None:
    eventually(lambda: cli("topics", "create", "plain")[0] == 0)
    assert cli("topics", "create", "single", "-r", "1")[0] == 0
    assert len(eventually(lambda: partition("plain"))["replicaNodes"]) == 2
    assert len(eventually(lambda: partition("single"))["replicaNodes"]) == 1


def an_overridden_minimum_is_reported_with_a_command_that_works() -> None:
    assert "min.insync.replicas=1 " in cli("configs", "describe", "-t", "plain", "min.insync.replicas")[1]
    command = re.search(r'Change that with: penstock ([^"]*)"', cluster.brokers[1].text()).group(1)
    assert cli(*command.split())[0] == 0
    eventually(lambda: "min.insync.replicas=2 " in cli("configs", "describe", "-t", "plain", "min.insync.replicas")[1])
    eventually(lambda: "min.insync.replicas=2 " in cli("configs", "describe", "-n", "default")[1])


with Cluster() as cluster:
    controller = cluster.controllers[0]
    for node_id in (1, 2):
        cluster.add(node_id, ["penstock.http.listener=http://127.0.0.1:0", "default.replication.factor=2", "min.insync.replicas=2"]).start()
    run(the_id_of_a_controller_is_refused,
        a_pause_does_not_create_a_topic_twice,
        the_default_replication_factor_of_the_broker_counts,
        an_overridden_minimum_is_reported_with_a_command_that_works)

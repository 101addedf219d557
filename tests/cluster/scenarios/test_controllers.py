#!/usr/bin/env -S PYTHONPATH=. python3
"""How brokers behave, and what they report, when they have a problem with their controller."""
import http.client
import os
import re
import shutil
import signal
import socket
import subprocess

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.harness.batches import batch
from tests.harness.client import new_topic
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run


def the_id_of_a_controller_is_refused() -> None:
    broker = Broker(cluster, 3001, ["initial.broker.registration.timeout.ms=600000"])
    done = subprocess.run(broker.command(), capture_output=True, text=True, timeout=60)
    assert done.returncode == 1 and "node.id=3001 is the id of a controller" in done.stderr, done.stderr
    assert not os.path.exists(os.path.join(broker.dir, "meta.properties"))  # so the next start only needs another id


def a_pause_does_not_create_a_topic_twice() -> None:
    """An automatic creation times out while an administrator's request waits for the controller."""
    admin = cluster.brokers[1].client(60)
    assert admin.create_topic("first", 1, [], 2)[0] == 0  # the connection to the controller is open now
    controller.signal(signal.SIGSTOP)
    try:
        admin.send_request("CreateTopics", 4, {"timeoutMs": 60000, "topics": [new_topic("wanted")]})
        ask(cluster.brokers[1].client(), "Metadata", 9, {"topics": [{"name": "automatic"}], "allowAutoTopicCreation": True})
    finally:
        controller.signal(signal.SIGCONT)
    result = admin.receive_response("CreateTopics", 4)["topics"][0]
    assert result["errorCode"] == 0, result


def cli(*arguments: str) -> tuple[int, str]:
    done = subprocess.run([os.path.join(BUILD, "penstock"), *arguments, "-b", cluster.bootstrap()], capture_output=True, text=True, timeout=120)
    return done.returncode, done.stdout + done.stderr


def partition(topic: str) -> dict:
    parts = ask(cluster.brokers[1].client(), "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]["partitions"]
    assert parts
    return parts[0]


def the_default_replication_factor_of_the_broker_applies() -> None:
    eventually(lambda: cli("topics", "create", "plain")[0] == 0)
    assert cli("topics", "create", "single", "-r", "1")[0] == 0
    assert len(eventually(lambda: partition("plain"))["replicaNodes"]) == 2
    assert len(eventually(lambda: partition("single"))["replicaNodes"]) == 1
    eventually(lambda: "\nwarning: 2 partitions have only one replica" in (text := cli("cluster", "status")[1]) and "\nworking, with a" in text)
    assert '{"state":"single_replica","partitions":2}' in cli("cluster", "status", "-J")[1]
    eventually(lambda: 'penstock_health_problems{check="single_replica"} 2' in get(cluster.brokers[1], "/metrics")[1])
    for topic in "single", "wanted":
        assert cli("configs", "set", "-t", topic, "min.insync.replicas=1")[0] == 0
    eventually(lambda: "only one replica" not in cli("cluster", "status")[1])
    eventually(lambda: 'penstock_health_problems{check="single_replica"} 0' in get(cluster.brokers[1], "/metrics")[1])


def minimum_of(*resource: str) -> str | None:
    found = re.search(r'"value":"(\d+)"', cli("configs", "describe", "-J", *resource, "min.insync.replicas")[1])
    return found and found[1]


def an_overridden_minimum_is_reported_with_a_command_that_works() -> None:
    assert minimum_of("-t", "plain") == "1"
    command = re.search(r'Change that with: penstock ([^"]*)"', cluster.brokers[1].text()).group(1)
    assert cli(*command.split())[0] == 0
    eventually(lambda: minimum_of("-t", "plain") == "2")
    eventually(lambda: minimum_of("-n", "default") == "2")


def get(broker: Broker, path: str) -> tuple[int, str]:
    port = int(re.findall(r" http.listening address=127.0.0.1:(\d+)", broker.text())[-1])
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=60)
    connection.request("GET", path)
    response = connection.getresponse()
    return response.status, response.read().decode()


def a_broker_is_ready_once_it_is_in_sync() -> None:
    """Broker 1 stays the leader while broker 2 cannot reach it: it advertises a port where nothing accepts."""
    leader, follower = cluster.brokers[1], cluster.brokers[2]
    follower.stop()
    leader.stop()
    with socket.socket() as nobody:
        nobody.bind(("127.0.0.1", 0))
        leader.settings.append("advertised.listeners=PLAINTEXT://127.0.0.1:%d" % nobody.getsockname()[1])
        leader.start()
        eventually(lambda: get(leader, "/health/ready")[0] == 200)  # although the partitions that only broker 2 has are leaderless
        follower.start()
        status, text = get(follower, "/health/ready")
        assert status == 503 and "catching up" in text, (status, text)
        assert get(follower, "/health/live")[0] == 200
        leader.stop()
    leader.settings.pop()
    leader.start()
    eventually(lambda: get(follower, "/health/ready")[0] == get(leader, "/health/ready")[0] == 200)
    assert len(eventually(lambda: partition("plain"))["isrNodes"]) == 2


def an_unregistered_broker_is_not_ready() -> None:
    third = cluster.add(3, ["penstock.http.listener=http://127.0.0.1:0"]).start()
    assert get(third, "/health/ready")[0] == 200
    assert ask(cluster.brokers[1].client(), "UnregisterBroker", 0, {"brokerId": 3})["errorCode"] == 0
    eventually(lambda: get(third, "/health/ready") == (503, "unregistered, or replaced by another broker with this node.id\n"))
    third.kill()


def silence(broker: Broker) -> float:
    return float(re.search(r"^penstock_controller_silence_seconds (\S+)$", get(broker, "/metrics")[1], re.M).group(1))


def a_lost_quorum_shows_in_status_and_metrics() -> None:
    broker = cluster.brokers[1]
    eventually(lambda: "\nall is well" in cli("cluster", "status")[1] and silence(broker) < 2)
    eventually(lambda: "\npenstock_metadata_lag_records 0\n" in get(broker, "/metrics")[1])
    leader = cluster.brokers[partition("plain")["leaderId"]]
    controller.kill()
    code, text = cli("cluster", "status")
    assert code == 1 and "NONE ACTIVE" in text and "not all is well" in text, text
    eventually(lambda: silence(broker) > 5)
    assert "DOES NOT RESPOND" not in text and "start a majority" in text and "recover-quorum" not in text, text
    assert get(broker, "/health/ready")[0] == 200 and leader.client().produce("plain", batch([b"x"]))[0] == 0


def a_controller_without_its_log_is_named_as_the_cause() -> None:
    shutil.rmtree(os.path.join(controller.folder, "data"))
    controller.format(cluster.features)
    controller.start()
    broker = cluster.brokers[1]
    assert broker.process.wait(120) == 1
    (line,) = (line for line in broker.text().splitlines() if " daemon.failed " in line)
    assert "lost metadata that was committed" in line and "Restore" in line, line


with Cluster() as cluster:
    controller = cluster.controllers[0]
    for node_id in (1, 2):
        cluster.add(node_id, ["penstock.http.listener=http://127.0.0.1:0", "default.replication.factor=2", "min.insync.replicas=2"]).start()
    run(the_id_of_a_controller_is_refused,
        a_pause_does_not_create_a_topic_twice,
        the_default_replication_factor_of_the_broker_applies,
        an_overridden_minimum_is_reported_with_a_command_that_works,
        a_broker_is_ready_once_it_is_in_sync,
        an_unregistered_broker_is_not_ready,
        a_lost_quorum_shows_in_status_and_metrics,
        a_controller_without_its_log_is_named_as_the_cause)

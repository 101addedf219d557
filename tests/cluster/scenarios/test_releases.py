#!/usr/bin/env -S PYTHONPATH=. python3
"""Brokers join a controller of each supported Kafka release, formatted as controller.md says, and refuse unsupported ones at once.

Arguments choose among the cases, such as 4.4.0, 3.8.1 or jars."""
import contextlib
import os
import re
import struct
import subprocess
import sys
from collections.abc import Iterator

from tests.clients.kafka import START_SECONDS, free_ports
from tests.cluster.combined import CombinedCluster, controller_settings, write
from tests.cluster.nodes import CLUSTER_ID, Broker, eventually
from tests.cluster.releases import format_flags, java_of
from tests.cluster.routes import Routes
from tests.harness.batches import batch
from tests.harness.client import Client, kafka_responds
from tests.harness.messages import ask
from tests.harness.penstock import TMP, wait_for
from tests.harness.recorded_requests import API_KEYS
from tests.harness.releases import PREVIOUS_RELEASE, build_commit

# release: the metadata.version that it formats with
SUPPORTED = {"3.9.1": 21, "4.0.0": 25, "4.1.0": 27, "4.2.0": 29, "4.3.1": 30, "4.4.0": 33}
INVALID_REQUEST, CONTROLLER_ID_NOT_REGISTERED = 42, 136


class Controller:
    """One controller of this release, in the role of a nodes.Cluster."""
    name = ""

    def __init__(self, release: str, port: int) -> None:
        self.command, self.port = java_of(release), port

    def servers(self) -> str:
        return "127.0.0.1:%d" % self.port

    def java(self, *arguments: str) -> list[str]:
        return [*self.command, *arguments]


@contextlib.contextmanager
def running(case: str, release: str, flags: list[str], settings: str = "") -> Iterator[Controller]:
    controller = Controller(release, free_ports(1)[0])
    folder = os.path.join(TMP, case)
    os.makedirs(folder)
    config = os.path.join(folder, "controller.properties")
    with open(config, "w") as f:
        f.write(f"process.roles=controller\nnode.id=3001\nlisteners=CONTROLLER://{controller.servers()}\n"
                f"controller.listener.names=CONTROLLER\nlog.dirs={folder}/controller\n{settings}")
        if "--standalone" in flags:
            f.write(f"controller.quorum.bootstrap.servers={controller.servers()}\n")
        else:
            f.write(f"controller.quorum.voters=3001@{controller.servers()}\n")
    with open(os.path.join(folder, "controller.log"), "wb") as log:
        quiet = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
        subprocess.run(controller.java("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", config, *flags),
                       check=True, timeout=START_SECONDS, **quiet)
        process = subprocess.Popen(controller.java("kafka.Kafka", config), **quiet)
    try:
        wait_for(lambda: kafka_responds(controller.port), "the controller in " + folder, START_SECONDS)
        yield controller
    finally:
        process.kill()
        process.wait()


def new_broker(case: str, controller: Controller, node_id: int) -> Broker:
    broker = Broker(controller, node_id)
    broker.dir = os.path.join(TMP, case, "b%d" % node_id)
    broker.log = broker.dir + ".log"
    return broker


def partition(broker: Broker) -> dict:
    parts = ask(broker.client(), "Metadata", 9, {"topics": [{"name": "t"}], "allowAutoTopicCreation": False})["topics"][0]["partitions"]
    assert parts
    return parts[0]


def finalized_levels(broker: Broker) -> dict[str, int]:
    features = ask(broker.client(), "ApiVersions", 4, {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})
    return {feature["name"]: feature["maxVersionLevel"] for feature in features["finalizedFeatures"]}


def a_controller_is_unregistered(release: str, controller: Controller, broker: Broker) -> None:
    """A broker advertises the request only if its controllers serve it, so that Kafka's tool can explain why it fails."""
    is_served = SUPPORTED[release] >= SUPPORTED["4.4.0"]
    eventually(lambda: (API_KEYS["UnregisterController"] in broker.client().api_versions()) == is_served)
    if not is_served:
        return
    # ControllerRegistration 0 has no schema here. This one has an id and an incarnation, and neither listeners nor features.
    registration = b"\0" + struct.pack(">i16s?", 3002, b"x" * 16, False) + b"\1\1\0"
    with contextlib.closing(Client(controller.port, 60)) as client:
        client.call(70, 0, registration)
    errors = [ask(broker.client(), "UnregisterController", 0, {"controllerId": node})["errorCode"] for node in (3002, 3002, 3001)]
    assert errors == [0, CONTROLLER_ID_NOT_REGISTERED, INVALID_REQUEST], errors
    eventually(lambda: "cluster.controller.unregistered" in broker.text())


def is_joined(release: str) -> None:
    """Registration, heartbeats, forwarding, producer ids, replication, a change of leader and AlterPartition."""
    with running(release, release, ["--standalone", *format_flags(release)]) as controller:
        brokers = {node_id: new_broker(release, controller, node_id) for node_id in (1, 2)}
        try:
            for broker in brokers.values():
                broker.start()
            levels = finalized_levels(brokers[1])
            assert levels["metadata.version"] == SUPPORTED[release], levels
            a_controller_is_unregistered(release, controller, brokers[1])
            assert brokers[1].client().create_topic("t", 1, [], 2)[0] == 0
            eventually(lambda: ask(brokers[1].client(), "InitProducerId", 4, {"transactionalId": None})["errorCode"] == 0)
            first = eventually(lambda: brokers.get(partition(brokers[1])["leaderId"]))
            second = brokers[3 - first.node_id]
            eventually(lambda: first.client().produce("t", batch([b"before"]))[0] == 0)
            first.stop()
            eventually(lambda: b"before" in second.client().fetch("t", 0)[2])
            first.start()
            eventually(lambda: len(partition(second)["isrNodes"]) == 2, 60)
            second.cli("cluster", "upgrade", "--execute")  # the controller may know fewer levels than the brokers
            assert finalized_levels(second)["metadata.version"] == SUPPORTED[release]
            for broker in brokers.values():
                assert not re.search("does not (serve|support)", broker.text()), broker.text()
        finally:
            for broker in brokers.values():
                if broker.process:
                    broker.kill()


def the_jars_of_the_previous_release_found_a_cluster() -> None:
    """An operator has upgraded penstockd, but not the controller's package."""
    with CombinedCluster(controller_settings(os.path.join(build_commit(PREVIOUS_RELEASE), "penstockd")), count=2) as cluster:
        routes = Routes(cluster)
        eventually(lambda: routes.create_topic("t", 1, 2) or True, START_SECONDS)
        write(routes, "t", b"record")
        cluster.brokers[1].cli("cluster", "upgrade", "--execute")
        levels = finalized_levels(cluster.brokers[1])
        assert (levels["metadata.version"], levels["share.version"]) == (SUPPORTED["4.4.0"], 2), levels


def is_refused(case: str, release: str, flags: list[str], settings: str, *texts: str) -> None:
    with running(case, release, flags, settings) as controller:
        broker = new_broker(case, controller, 1)
        broker.settings.append("initial.broker.registration.timeout.ms=600000")  # the refusal must not be this timeout
        done = subprocess.run(broker.command(), capture_output=True, text=True, timeout=60)
        errors = "".join(line for line in done.stderr.splitlines() if line.startswith("error:"))
        assert done.returncode == 1 and all(text in errors for text in texts), done.stderr


REFUSED = {
    "3.8.1": ("3.8.1", [], "", "Apache Kafka 3.8", "3.9 to 4.4"),
    "later": ("4.4.0", ["--standalone", "--release-version", "4.5-IV0", *format_flags("4.4")], "unstable.feature.versions.enable=true\n",
              "metadata.version is at level 34", "--release-version 4.4"),
}

for name in sys.argv[1:] or [*SUPPORTED, "jars", *REFUSED]:
    if name in SUPPORTED:
        is_joined(name)
    elif name == "jars":
        the_jars_of_the_previous_release_found_a_cluster()
    else:
        is_refused(name, *REFUSED[name])
    print("ok", name, flush=True)

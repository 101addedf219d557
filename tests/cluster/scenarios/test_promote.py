#!/usr/bin/env -S PYTHONPATH=. python3
"""A standalone broker joins Apache Kafka's controllers and keeps all its data and metadata."""
import json
import os
import shutil
import subprocess

from tests.cluster import nodes
from tests.cluster.nodes import Cluster, eventually
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, TMP, Broker, run
from tests.harness.streams_protocol import Member, StreamsClient, subtopology, topology

RECORDS = [b"%d" % number for number in range(100)]
SETTINGS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]


def command(broker: Broker, *arguments: str, text: str | None = None) -> str:
    return subprocess.run([os.path.join(BUILD, "penstock"), *arguments, "-b", "127.0.0.1:%d" % broker.port], timeout=60, check=True,
                          text=True, input=text or "", stdout=subprocess.PIPE).stdout


def security(broker: Broker) -> list[str]:
    return [command(broker, *arguments) for arguments in (("users", "list"), ("acls", "list"), ("quotas", "list"),
                                                        ("configs", "describe", "-t", "orders"))]


def promote(folder: str) -> dict:
    done = subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "promote", "-J", folder], timeout=60, check=True,
                          stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    return json.loads(done.stdout)


class Promoted(Cluster):
    """A cluster whose controllers start from the broker's exported metadata."""

    def start(self) -> "Promoted":
        for node in self.controllers:
            format_node = node.format

            def format_and_bring(features: list[str], cluster_id: str, node: nodes.Node = node, format_node: object = format_node) -> None:
                format_node(features, cluster_id=cluster_id)
                # As the command's steps say, because Kafka 4.4 would start from this snapshot.
                os.remove(os.path.join(node.folder, "data/__cluster_metadata-0/00000000000000000000-0000000000.checkpoint"))
                shutil.copy(said["bootstrap"], os.path.join(node.folder, "data"))

            node.format = format_and_bring
        return super().start()


def everything_is_there() -> None:
    client = cluster.brokers[1].client()
    assert client.read_all("orders") == RECORDS
    client.produce("orders", batch([b"more"]))
    assert len(client.read_all("orders")) == len(RECORDS) + 1
    assert security(cluster.brokers[1]) == before
    eventually(lambda: "streams group" in command(cluster.brokers[1], "groups", "describe", "count"))


def features_can_rise() -> None:
    assert "21 -> 33" in command(cluster.brokers[1], "cluster", "upgrade", "--execute")
    eventually(lambda: len(cluster.brokers[1].client().read_all("orders")) == len(RECORDS) + 1)
    cluster.brokers[1].stop()
    cluster.brokers[1].start()
    eventually(lambda: len(cluster.brokers[1].client().read_all("orders")) == len(RECORDS) + 1)


standalone = Broker("b1", ["node.id=1", "penstock.http.listener=", *SETTINGS]).start()
standalone.client().create_topic("orders")
standalone.client().produce("orders", batch(RECORDS))
command(standalone, "users", "add", "alice", text="a long password\n")
command(standalone, "acls", "allow", "alice", "read", "topic", "orders")
command(standalone, "quotas", "set", "-u", "alice", "producer_byte_rate=1000000")
command(standalone, "configs", "set", "-t", "orders", "retention.ms=123456789")
streams = StreamsClient(standalone.port)
streams.find_coordinator("count")
assert streams.commit("count", {("orders", 0): 1}) == 0
assert Member(streams, "count", "m", topology(subtopology("0", ["orders"]))).beat()["errorCode"] == 0
before = security(standalone)
assert all("alice" in text for text in before[:3]), before
standalone.stop()
said = promote(os.path.join(TMP, "b1"))
nodes.CLUSTER_ID = said["cluster"]
with Promoted() as cluster:
    cluster.add(1, SETTINGS).start()
    run(everything_is_there, features_can_rise)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Controllers, a Penstock broker and an Apache Kafka broker use TLS and SASL between nodes, with an authorizer.

All nodes have the same settings, as in broker/docs/reference/controller.md."""
import functools
import json
import os
import socket
import ssl
import subprocess
from collections.abc import Iterable

from tests.cluster import nodes
from tests.cluster.nodes import Cluster, Node, eventually, free_ports
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask

FOLDER = os.path.join(penstock.TMP, "tls")
PROGRAM = os.path.join(penstock.BUILD, "penstock")
LOGIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="of nodes"'
SECURITY = [
    "listener.security.protocol.map=CONTROLLER:SASL_SSL,NODES:SASL_SSL,PLAINTEXT:PLAINTEXT",
    "inter.broker.listener.name=NODES",
    "sasl.enabled.mechanisms=PLAIN",
    "sasl.mechanism.controller.protocol=PLAIN",
    "sasl.mechanism.inter.broker.protocol=PLAIN",
    'listener.name.controller.plain.sasl.jaas.config=%s user_node="of nodes";' % LOGIN,
    'listener.name.nodes.plain.sasl.jaas.config=%s user_node="of nodes" user_admin="of admin" user_guest="of guest";' % LOGIN,
    "ssl.keystore.type=PEM", "ssl.keystore.location=%s/broker.pem" % FOLDER,
    "ssl.truststore.type=PEM", "ssl.truststore.location=%s/ca.pem" % FOLDER,
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users=User:node;User:admin",
]
TOPIC_AUTHORIZATION_FAILED = 29


def takes_connections(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port), 2).close()
    except OSError:
        return False
    return True


def listeners(ports: Iterable[int]) -> str:
    return "listeners=PLAINTEXT://127.0.0.1:%d,NODES://127.0.0.1:%d" % tuple(ports)


def add_apache(node_id: int) -> Node:
    ports = free_ports(2)
    node = Node(os.path.join(cluster.folder, "a%d" % node_id), "process.roles=broker\nnode.id=%d\n%s\ncontroller.quorum.voters=%s\n" % (
        node_id, listeners(ports), cluster.voters))
    node.port = ports[0]
    node.format(cluster.features)
    node.start()
    cluster.apache[node_id] = node
    return node


def admin(*command: str) -> str:
    """Runs the penstock command as the administrator, over the SASL_SSL listener."""
    settings = ["bootstrap.servers=127.0.0.1:%d" % ours.inner_port, "security.protocol=SASL_SSL", "sasl.mechanism=PLAIN",
                "sasl.username=admin", "sasl.password=of admin", "ssl.ca.location=%s/ca.pem" % FOLDER]
    done = subprocess.run([PROGRAM, *command, *(part for setting in settings for part in ("-X", setting))], timeout=60,
                          input="one\ntwo\n", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    assert done.returncode == 0, done.stdout
    return done.stdout


def partitions() -> list[dict]:
    return json.loads(admin("topics", "describe", "shared", "-J"))["partitions"]


def in_sync() -> int:
    """Returns how many partitions have both replicas in sync."""
    return sum(len(partition["isr"]) == 2 for partition in partitions())


def nodes_replicate_to_each_other() -> None:
    eventually(lambda: len(ask(ours.client(), "DescribeCluster", 0, {})["brokers"]) == 2, 60)
    admin("topics", "create", "shared", "-p", "2", "-r", "2")
    leaders = {partition["leader"] for partition in partitions()}
    assert leaders == {1, 2}, leaders
    for partition in ("0", "1"):
        admin("produce", "-t", "shared", "-p", partition, "-X", "acks=all")
        assert admin("consume", "shared", "-p", partition, "-o", "beginning", "-e", "-q") == "one\ntwo\n"
    eventually(lambda: in_sync() == 2)


def controllers_see_the_forwarded_principal() -> None:
    client = ours.client()
    assert client.create_topic("of-nobody")[0] == TOPIC_AUTHORIZATION_FAILED
    admin("acls", "allow", "ANONYMOUS", "create", "topic", "of-nobody")
    eventually(lambda: client.create_topic("of-nobody")[0] == 0)


def only_cluster_action_makes_a_client_id_a_brokers() -> None:
    def throttle_ms(user: str, client_id: str) -> int:
        client = Client(ours.inner_port)
        client.socket = ssl.create_default_context(cafile=FOLDER + "/ca.pem").wrap_socket(client.socket, server_hostname="127.0.0.1")
        client.frame = functools.partial(client.frame, client=client_id)
        assert ask(client, "SaslHandshake", 1, {"mechanism": "PLAIN"})["errorCode"] == 0
        assert ask(client, "SaslAuthenticate", 2, {"authBytes": ("\0%s\0of %s" % (user, user)).encode()})["errorCode"] == 0
        data = [{"name": "shared", "partitionData": [{"index": 0, "records": batch([b"x" * 50000])}]}]
        return ask(client, "Produce", 9, {"acks": 1, "timeoutMs": 30000, "topicData": data})["throttleTimeMs"]

    admin("quotas", "set", "-u", "*", "producer_byte_rate=100")
    eventually(lambda: throttle_ms("admin", "other") > 0)
    assert throttle_ms("guest", "penstock-2") > 0
    assert throttle_ms("admin", "penstock-2") == 0


subprocess.run([PROGRAM, "certs", FOLDER, "--host", "127.0.0.1", "-q"], check=True)
nodes.COMMON += "\n".join(SECURITY) + "\n"
Cluster.controller_responds = staticmethod(takes_connections)
with Cluster() as cluster:
    ours = cluster.add(1, SECURITY)
    ours.settings.append(listeners([ours.fixed_port, ours.inner_port]))
    ours.start()
    add_apache(2)
    penstock.run(nodes_replicate_to_each_other, controllers_see_the_forwarded_principal, only_cluster_action_makes_a_client_id_a_brokers)

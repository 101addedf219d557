#!/usr/bin/env -S PYTHONPATH=. python3
"""Drives every screen of the console in Chromium (tests/browser/in_cluster.js), on three brokers with TLS, SCRAM and ACLs.

Broker 3 joins last, so it coordinates no group and has no replica of most topics. The browser uses its console.
PENSTOCK_SCREENSHOTS=FOLDER saves each screen at 1366 and 390 pixels, light and dark. An argument selects tests by a regular expression."""
import os
import shutil
import subprocess
import sys

from tests.cluster.nodes import HERE, Broker, Cluster
from tests.cluster.scenarios.web_shop import PROGRAM, Shop
from tests.harness.http_api import AUTHORIZER
from tests.harness.mock_registry import MockRegistry
from tests.harness.penstock import BUILD, TMP

TLS = os.path.join(TMP, "tls")
ACCESS = [AUTHORIZER, "super.users=User:node;User:admin;User:ANONYMOUS"]  # only the controller's listener has no login


def start_broker(node_id: int) -> Broker:
    node = cluster.add(node_id, [
        *ACCESS, "listener.security.protocol.map=CLIENTS:SASL_SSL,NODES:SASL_SSL,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=NODES",
        "ssl.keystore.type=PEM", "ssl.keystore.location=%s/broker.pem" % TLS, "ssl.truststore.type=PEM", "ssl.truststore.location=%s/ca.pem" % TLS,
        "sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.nodes.sasl.enabled.mechanisms=PLAIN",
        'listener.name.nodes.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="node" '
        'password="secret" user_node="secret";',
        "penstock.http.listener=https://127.0.0.1:0", "schema.registry.url=" + registry.url, "schema.registry.timeout.ms=3600000",
        "broker.rack=zone-" + "abc"[node_id - 1],
        "offsets.topic.replication.factor=2", "transaction.state.log.replication.factor=2", "share.coordinator.state.topic.replication.factor=2",
        "group.share.min.heartbeat.interval.ms=500", "group.share.heartbeat.interval.ms=500", "auto.create.topics.enable=false"])
    node.settings.append("listeners=CLIENTS://127.0.0.1:%d,NODES://127.0.0.1:%d" % (node.fixed_port, node.inner_port))
    return node.start()


if not os.environ.get("CHROMIUM") and not any(map(shutil.which, ("chromium", "chromium-browser", "google-chrome"))):
    print("needs Chromium: conf/deps.sh --browser")
    sys.exit(77)
subprocess.run([PROGRAM, "certs", TLS, "--host", "127.0.0.1", "-q"], check=True)
registry = MockRegistry()
cluster = Cluster(session_ms=60000)
cluster.features = ["streams.version=0"]
cluster.controllers[0].configure(ACCESS)
with cluster, Shop(TLS + "/ca.pem", registry) as shop:
    first, second = start_broker(1), start_broker(2)
    shop.open_on_two_brokers(first.fixed_port, first.inner_port)
    shop.grow(start_broker(3).fixed_port)
    environment = dict(os.environ, PENSTOCK_BROWSER_FILE="tests/browser/in_cluster.js", NODE_EXTRA_CA_CERTS=TLS + "/ca.pem",
                       CONSOLES=" ".join("https://127.0.0.1:%d/" % node.http_port for node in cluster.brokers.values()),
                       SECOND_BROKER_PID=str(second.process.pid))
    subprocess.run([os.path.join(os.path.dirname(HERE), "browser/run"), "--build", os.path.abspath(BUILD), *sys.argv[1:]],
                   check=True, timeout=1500, env=environment)

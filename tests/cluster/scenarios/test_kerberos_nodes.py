#!/usr/bin/env -S PYTHONPATH=. python3
"""All nodes log in to each other with Kerberos: two combined nodes, a Penstock broker, and an Apache Kafka broker."""
import os
import signal
import subprocess

from tests.cluster import nodes
from tests.cluster.combined import START_SECONDS, CombinedCluster, wait_for_replicas
from tests.cluster.nodes import eventually, free_ports
from tests.cluster.routes import Routes
from tests.harness import penstock
from tests.harness.kerberos import Kdc, skip_without_kdc

PORTS = dict(enumerate(free_ports(4), 1))  # of the listeners with Kerberos, by node id
written: list[str] = []


def settings(node_id: int, plain_port: int) -> list[str]:
    listeners = f"PLAINTEXT://127.0.0.1:{plain_port},NODES://HOST:{PORTS[node_id]}"
    if node_id in cluster.ports:
        listeners += f",CONTROLLER://HOST:{cluster.ports[node_id]}"
    return ["listeners=" + listeners.replace("HOST", "127.0.0.1"), "advertised.listeners=" + listeners.replace("HOST", "localhost"),
            "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,NODES:SASL_PLAINTEXT,PLAINTEXT:PLAINTEXT", "inter.broker.listener.name=NODES",
            "sasl.kerberos.service.name=kafka", "listener.name.nodes.gssapi.connections.max.reauth.ms=5000",
            "listener.name.controller.gssapi.sasl.jaas.config=" + login, "listener.name.nodes.gssapi.sasl.jaas.config=" + login,
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:kafka;User:alice;User:ANONYMOUS"]


def as_alice(node_id: int, *command: str, stdin: str = "") -> str:
    done = subprocess.run([os.path.join(penstock.BUILD, "penstock"), *command, "-b", f"localhost:{PORTS[node_id]}", "-X", "sasl.mechanism=GSSAPI",
                           "-X", "security.protocol=SASL_PLAINTEXT", "-X", "max.block.ms=120000"], env={**os.environ, **alice}, input=stdin,
                          capture_output=True, text=True, timeout=300)
    assert done.returncode == 0, done.stderr
    return done.stdout


def write_and_read() -> None:
    """Each write needs all three replicas."""
    wait_for_replicas(routes, "orders", 3)
    for partition in range(3):
        written.append(str(len(written)))
        as_alice(partition + 1, "produce", "orders", "-p", str(partition), stdin=written[-1] + "\n")
    assert sorted(as_alice(3, "consume", "orders", "-o", "beginning", "-e").split(), key=int) == written


def each_broker_leads_and_follows() -> None:
    eventually(lambda: routes.create("orders", [[1, 4, 3], [4, 3, 2], [3, 1, 4]], {"min.insync.replicas": "3"}, may_exist=True), START_SECONDS)
    write_and_read()


def our_client_renews_its_session_with_kafka() -> None:
    command = [os.path.join(penstock.BUILD, "penstock"), "consume", "orders", "-p", "2", "-vv", "-b", f"localhost:{PORTS[3]}",
               "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.jaas.config=" + kdc.jaas("alice")]
    renewals = 0
    with subprocess.Popen(["timeout", "120", *command], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as consumer:
        for line in consumer.stderr:
            if f":{PORTS[3]}" in line:
                renewals += ("SaslHandshake" in line) - ("ApiVersions" in line)
            if renewals == 3:
                consumer.terminate()
    assert renewals >= 3


def a_silent_kdc_holds_up_only_a_starting_broker() -> None:
    kdc.process.send_signal(signal.SIGSTOP)
    write_and_read()
    broker_only.stop()
    broker_only.launch().wait_for_event("KDC")
    broker_only.process.terminate()
    broker_only.process.wait(10)
    broker_only.launch().wait_for_event("KDC")
    kdc.process.send_signal(signal.SIGCONT)
    broker_only.wait_until_ready()
    write_and_read()


def a_combined_node_starts_once_the_kdc_is_back() -> None:
    combined.stop()
    kdc.stop()
    combined.launch().wait_for_event("LoginException")
    kdc.start()
    combined.wait_until_ready()
    write_and_read()


skip_without_kdc()
nodes.INSTALL["java"]()
with Kdc() as kdc:
    os.environ.update(kdc.environment)
    login, alice = kdc.jaas("kafka/localhost"), kdc.kinit("alice")
    cluster = CombinedCluster(["broker.session.timeout.ms=9000"], count=2)
    controllers = cluster.servers().replace("127.0.0.1", "localhost")
    for node in cluster.brokers.values():
        node.settings += [*settings(node.node_id, node.port), "controller.quorum.voters=" + cluster.voters().replace("127.0.0.1", "localhost")]
    combined, broker_only = cluster.brokers[1], cluster.add(4, ["controller.quorum.bootstrap.servers=" + controllers])
    broker_only.port, apache_port = free_ports(2)
    broker_only.settings += [*settings(4, broker_only.port), "penstock.cluster.id=" + nodes.CLUSTER_ID]
    broker_only.patience = START_SECONDS
    nodes.COMMON += "".join(line + "\n" for line in settings(3, apache_port))
    apache = nodes.Node(os.path.join(penstock.TMP, "a3"), f"process.roles=broker\nnode.id=3\ncontroller.quorum.bootstrap.servers={controllers}\n",
                        [*nodes.QUICK_JVM, kdc.java_option])
    apache.port = apache_port
    apache.format([])
    with cluster:
        apache.start()
        cluster.apache[3] = apache
        routes = Routes(cluster)
        penstock.run(each_broker_leads_and_follows, our_client_renews_its_session_with_kafka, a_silent_kdc_holds_up_only_a_starting_broker,
                     a_combined_node_starts_once_the_kdc_is_back)

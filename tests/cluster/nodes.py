"""A test cluster: Apache Kafka's controllers, Penstock brokers, and optionally Apache Kafka brokers.

Every node is a process that this test has started, on 127.0.0.1, with its data below one folder."""
import os
import socket
import subprocess
import time
from collections.abc import Iterable

from tests.clients import kafka
from tests.clients.install import INSTALL, QUICK_JVM, Failure, java, tail
from tests.clients.kafka import START_SECONDS
from tests.harness import penstock
from tests.harness.client import Closed, kafka_responds

HERE = os.path.dirname(os.path.abspath(__file__))

CLUSTER_ID = "clusterAAAAAAAAAAAAAAA"
SESSION_MS = 3000  # shorter than Kafka's 9 s, so that tests see failures sooner

COMMON = """controller.listener.names=CONTROLLER
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT
num.network.threads=1
num.io.threads=2
background.threads=2
num.recovery.threads.per.data.dir=1
log.cleaner.dedupe.buffer.size=2097152
"""
# few partitions, so that coordinators are found soon
TOPICS = {"offsets.topic.num.partitions": 4, "transaction.state.log.num.partitions": 4, "transaction.state.log.min.isr": 2,
          "share.coordinator.state.topic.num.partitions": 4, "group.initial.rebalance.delay.ms": 0,
          "default.replication.factor": 1}  # a test that wants more replicas says so

RESERVED: list[socket.socket] = []


def free_ports(count: int) -> list[int]:
    """Ports that stay reserved while their node is down, so that neither this test nor a concurrent one picks them again.

    A server with SO_REUSEADDR can listen on a reserved port. Without a server, connections to it are refused."""
    ports = []
    while len(ports) < count:
        (port,) = kafka.free_ports(1)
        holder = socket.socket()
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", port))
        RESERVED.append(holder)
        ports.append(port)
    return ports


class Node(kafka.KafkaProcess):
    """A controller or broker of Apache Kafka in the test cluster. start() does not wait, because a node may need the others."""
    start, stop = kafka.KafkaProcess.launch, kafka.KafkaProcess.terminate

    def __init__(self, folder: str, settings: str, jvm: Iterable[str] = QUICK_JVM) -> None:
        super().__init__(folder, settings + COMMON + "log.dirs=%s\n" % os.path.join(folder, "data"), jvm, "log")

    def format(self, features: Iterable[str], arguments: Iterable[str] = (), cluster_id: str = CLUSTER_ID) -> None:
        self.format_storage(cluster_id, features, arguments)


class Cluster:
    """Starts the controllers. The test then adds brokers by node id. A `name` gives it an id and folders that differ from another cluster's."""
    controller_responds = staticmethod(kafka_responds)
    name, cluster_id = "", CLUSTER_ID

    def __init__(self, folder: str | None = None, controllers: int = 1, features: Iterable[str] = (),
                 session_ms: int = SESSION_MS, name: str = "") -> None:
        INSTALL["java"]()
        self.name, self.cluster_id = name, name.ljust(len(CLUSTER_ID), "A") if name else CLUSTER_ID
        self.folder = folder or os.path.join(penstock.TMP, name or "cluster")
        self.ports = free_ports(controllers)
        self.features = ["share.version=0", "streams.version=0", *features]
        voters = ",".join("%d@127.0.0.1:%d" % (3001 + i, port) for i, port in enumerate(self.ports))
        self.controllers = [Node(os.path.join(self.folder, "c%d" % (i + 1)), (
            "process.roles=controller\nnode.id=%d\nlisteners=CONTROLLER://127.0.0.1:%d\ncontroller.quorum.voters=%s\n"
            "broker.session.timeout.ms=%d\n") % (3001 + i, port, voters, session_ms)) for i, port in enumerate(self.ports)]
        self.voters = voters
        self.apache: dict[int, Node] = {}
        self.brokers: dict[int, Broker] = {}

    def servers(self) -> str:
        return ",".join("127.0.0.1:%d" % port for port in self.ports)

    def start(self) -> "Cluster":
        for node in self.controllers:
            node.format(self.features, cluster_id=self.cluster_id)
            node.start()
        for node, port in zip(self.controllers, self.ports):
            penstock.wait_for(lambda port=port: self.controller_responds(port), "controller at %d: %s" % (port, tail(node.log)), START_SECONDS)
        return self

    def add(self, node_id: int, settings: Iterable[str] = (), login: str | None = None, faults: bool = False) -> "Broker":
        """Adds a Penstock broker."""
        broker = self.brokers[node_id] = Broker(self, node_id, settings, faults)
        broker.login = login
        return broker

    def add_apache(self, node_id: int, settings: Iterable[str] = (), jvm: Iterable[str] = QUICK_JVM) -> Node:
        (port,) = free_ports(1)
        node = Node(os.path.join(self.folder, "a%d" % node_id), (
            "process.roles=broker\nnode.id=%d\nlisteners=PLAINTEXT://127.0.0.1:%d\ninter.broker.listener.name=PLAINTEXT\n"
            "controller.quorum.voters=%s\n") % (node_id, port, self.voters) +
            "".join("%s=%s\n" % pair for pair in TOPICS.items()) + "".join(line + "\n" for line in settings), jvm)
        node.port = port
        node.format(self.features, cluster_id=self.cluster_id)
        node.start()
        self.apache[node_id] = node
        penstock.wait_for(lambda: kafka_responds(port), "Apache broker %d: %s" % (node_id, tail(node.log)), START_SECONDS)
        return node

    def bootstrap(self) -> str:
        nodes = [b for b in self.brokers.values() if b.process and b.is_alive()]
        return ",".join("127.0.0.1:%d" % node.port for node in [*nodes, *self.apache.values()])

    def tool(self, main: str, *arguments: str, seconds: int = 120) -> str:
        """Runs one of Apache Kafka's tools by its class name, and returns its output."""
        done = subprocess.run(java(main, *arguments), timeout=seconds, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True)
        if done.returncode:
            raise Failure("%s %s: %s" % (main, " ".join(arguments), done.stdout[-2000:]))
        return done.stdout

    def stop(self) -> None:
        """Kills all nodes, because their data is no longer needed."""
        for broker in self.brokers.values():
            if broker.process and broker.is_alive():
                broker.kill()
        for node in [*self.apache.values(), *self.controllers]:
            node.kill()

    def __enter__(self) -> "Cluster":
        try:
            return self.start()
        except BaseException:
            self.stop()
            raise

    def __exit__(self, *_: object) -> None:
        self.stop()


class Broker(penstock.Broker):
    """A penstockd that joins the cluster.  It keeps its port across restarts, because the metadata has it."""

    def __init__(self, cluster: Cluster, node_id: int, settings: Iterable[str] = (), faults: bool = False) -> None:
        super().__init__(os.path.join(cluster.name, "b%d" % node_id), [
            "process.roles=broker", "node.id=%d" % node_id, "controller.quorum.bootstrap.servers=" + cluster.servers(),
            "penstock.http.listener=", "broker.heartbeat.interval.ms=500", *("%s=%s" % pair for pair in TOPICS.items()), *settings], faults=faults)
        self.fixed_port, self.inner_port = free_ports(2)
        self.node_id = node_id


def eventually(check: "callable", seconds: float = 30, what: str = "") -> object:
    """Retries until check() returns something true and raises nothing."""
    end = time.monotonic() + seconds
    while True:
        try:
            value = check()
            if value:
                return value
            problem = "it is %r" % (value,)
        except (AssertionError, OSError, Closed, Failure) as error:
            problem = repr(error)
        if time.monotonic() > end:
            raise AssertionError("%s: %s" % (what or getattr(check, "__name__", "check"), problem))
        time.sleep(0.05)

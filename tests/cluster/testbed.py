"""The cluster of a chaos run: controllers, three brokers, their disks, and a link from each broker to each other one."""
import glob
import itertools
import os
import re
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterable

from tests.clients.install import Failure, Skip, tail
from tests.cluster import combined, nodes
from tests.cluster.links import Link
from tests.cluster.nodes import Cluster, eventually, free_ports
from tests.cluster.routes import RoamingRoutes
from tests.harness import penstock

BROKERS = (1, 2, 3)
WRITING_BROKER = 1  # appends with pwritev; the others copy into mapped files
SLOW_SECONDS = 20  # then a run prints what it waits for
SETTINGS = ["offsets.topic.replication.factor=3", "transaction.state.log.replication.factor=3", "auto.create.topics.enable=false",
            "replica.lag.time.max.ms=3000", "replica.fetch.backoff.ms=200", "initial.broker.registration.timeout.ms=600000",
            "log.retention.check.interval.ms=2000"]
RARE_DELAYS = "coordinator=1-20@5,marker=1-20@5,shard-load=0-50,image=1-10@10"  # during all faults
CLOCKS = {1: "+30m", 2: "-30m"}  # beyond an hour, records are rejected: message.timestamp.after.max.ms
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" user_node="secret";'
SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="secret";'
SANITIZER_REPORT = re.compile(r"^.*(?:(?:WARNING|ERROR): \w+Sanitizer|: runtime error: ).*$", re.M)


class Violation(Exception):
    """The cluster has broken a guarantee."""


def with_clock(node_id: int) -> list[str]:
    """The command prefix that shifts the wall clock of a broker."""
    library = glob.glob("/usr/lib/*/faketime/libfaketime.so.1")
    if not library:
        raise Skip("clocks cannot be set apart without libfaketime: apt-get install libfaketime")
    if node_id not in CLOCKS:
        return []
    # not by the command faketime, which would be killed in place of the broker
    return ["env", "LD_PRELOAD=" + library[0], "FAKETIME=" + CLOCKS[node_id], "FAKETIME_DONT_FAKE_MONOTONIC=1"]


def accepts_connections(port: int) -> bool:
    socket.create_connection(("127.0.0.1", port), 2).close()
    return True


class Daemon(nodes.Broker):
    """A penstockd-faults with several log directories. `expected` says whether its process has to be alive."""

    def __init__(self, cluster: Cluster, node_id: int, disks: int) -> None:
        super().__init__(cluster, node_id, SETTINGS, faults=True)
        self.port, self.expected = self.fixed_port, False
        self.disks = [os.path.join(self.dir, "disk%d" % (i + 1)) for i in range(disks)]
        self.settings.append("log.dirs=" + ",".join(self.disks))
        if node_id == WRITING_BROKER:
            self.settings.append("penstock.log.append.mode=write")
        self.environment["PENSTOCK_DELAYS"] = RARE_DELAYS


class Testbed:
    """Starts, stops and observes the nodes. Every wait ends with a Violation after `patience` seconds, or start_patience().

    Without separate controllers, the nodes are combined: each daemon runs its own controller."""

    def __init__(self, controllers: int, patience: float) -> None:
        self.cluster, self.patience = Cluster(controllers=controllers), patience
        self.routes = RoamingRoutes(self.cluster)
        self.daemons: dict[int, Daemon] = self.cluster.brokers
        self.links: dict[tuple[int, int], Link] = {}  # by the broker that connects and the one that listens
        self.workers: list = []
        self.settings: list[str] = []  # more for every Penstock broker; set them before build()
        self.serves_http = False  # likewise
        self.controller_ports = {} if controllers else dict(zip(BROKERS, free_ports(len(BROKERS))))  # of combined nodes
        self.is_combined = not controllers
        self.has_older_release = False

    def build(self, disks: int, secured: bool, apache: bool, clocks: bool, first_build: str | None) -> None:
        """first_build: the folder of the daemon that the brokers run until they are upgraded."""
        self.has_older_release = first_build is not None
        os.makedirs(self.cluster.folder, exist_ok=True)
        security = self.make_certificates() if secured else []
        for node in self.cluster.controllers:
            # The controllers store this minimum as the default of all topics, the internal ones included.
            node.configure(["min.insync.replicas=2", *security, *(["listener.security.protocol.map=CONTROLLER:SASL_SSL"] if secured else [])])
            node.format(self.cluster.features, ["--add-scram", "SCRAM-SHA-512=[name=node,password=secret]"] if secured else [])
            node.start()
        for port in self.cluster.ports:
            eventually(lambda port=port: accepts_connections(port), 600, "the controller at port %d" % port)
        for node_id in BROKERS[:2] if apache else BROKERS:
            daemon = self.daemons[node_id] = Daemon(self.cluster, node_id, disks)
            daemon.wrapper = with_clock(node_id) if clocks else []
            if first_build:
                daemon.program = os.path.join(first_build, "penstockd")
            if not apache:
                daemon.settings += security + self.listeners(daemon, secured)
            daemon.settings += self.settings + (self.combined_settings(secured) if self.is_combined else [])
            if self.serves_http:
                # The loads go on calling a broker that is down. If its port were not reserved, they could reach another test's broker there.
                daemon.settings += ["penstock.http.listener=http://127.0.0.1:%d" % free_ports(1)[0], "penstock.http.auth.listener=PLAINTEXT"]
            self.prepare(daemon)
        self.start(*self.daemons, seconds=600)
        if apache:
            self.cluster.add_apache(3, SETTINGS)

    def prepare(self, daemon: Daemon) -> None:
        """Runs before the daemon's first start."""

    def combined_settings(self, secured: bool) -> list[str]:
        return ["process.roles=broker,controller", "penstock.cluster.id=" + nodes.CLUSTER_ID, "min.insync.replicas=2",
                "controller.quorum.voters=" + ",".join("%d@127.0.0.1:%d" % pair for pair in self.controller_ports.items()),
                *combined.controller_settings(), *(['penstock.scram.initial.users=node="secret"'] if secured else [])]

    def make_certificates(self) -> list[str]:
        """Returns the settings of all nodes. Kafka's controllers authenticate to each other with PLAIN, so their listener has it."""
        folder = os.path.join(penstock.TMP, "tls")
        subprocess.run([os.path.join(penstock.BUILD, "penstock"), "certs", folder, "--host", "127.0.0.1", "-q"], check=True)
        return ["ssl.keystore.type=PEM", "ssl.keystore.location=%s/broker.pem" % folder,
                "ssl.truststore.type=PEM", "ssl.truststore.location=%s/ca.pem" % folder,
                "sasl.mechanism.controller.protocol=PLAIN", "listener.name.controller.sasl.enabled.mechanisms=PLAIN",
                "listener.name.controller.plain.sasl.jaas.config=" + PLAIN]

    def listeners(self, daemon: Daemon, secured: bool) -> list[str]:
        """Broker N reaches the others on their listener FROMN, so each direction between two brokers has its own link."""
        bound = {"PLAINTEXT": daemon.port}
        advertised = dict(bound)
        for source, port in zip(BROKERS, free_ports(len(BROKERS))):
            bound["FROM%d" % source] = advertised["FROM%d" % source] = port
            if source != daemon.node_id:
                link = self.links[source, daemon.node_id] = Link(port)
                advertised["FROM%d" % source] = link.port
        inner = [name for name in bound if name != "PLAINTEXT"]
        if self.is_combined:
            bound["CONTROLLER"] = self.controller_ports[daemon.node_id]
        settings = ["%s=%s" % (key, ",".join("%s://127.0.0.1:%d" % pair for pair in ports.items()))
                    for key, ports in (("listeners", bound), ("advertised.listeners", advertised))]
        settings += ["inter.broker.listener.name=FROM%d" % daemon.node_id, "listener.security.protocol.map=PLAINTEXT:PLAINTEXT," +
                     ",".join("%s:%s" % (name, "SASL_SSL" if secured else "PLAINTEXT") for name in [*inner, "CONTROLLER"])]
        if secured:
            settings += ["sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512"]
            settings += ["listener.name.%s.scram-sha-512.sasl.jaas.config=%s" % (name.lower(), SCRAM) for name in inner]
        return settings

    # ---- waiting ----

    def watch(self) -> None:
        """Raises a Violation if a broker has exited or a worker has found a fault."""
        for daemon in self.daemons.values():
            if daemon.expected and not daemon.is_alive():
                raise Violation("broker %d has ended by itself with status %d: %s" % (
                    daemon.node_id, daemon.process.returncode, tail(daemon.log, 3)))
        for worker in self.workers:
            if worker.fault:
                raise Violation("%s: %s" % (worker.name, worker.fault))

    def wait(self, check: Callable[[], object], what: str, seconds: float | None = None) -> object:
        """Waits until check() returns something true; assertions and connection errors in it mean "not yet"."""
        report_at = time.monotonic() + SLOW_SECONDS

        def watched() -> object:
            nonlocal report_at
            self.watch()
            try:
                return check()
            except Exception as error:
                if time.monotonic() > report_at:
                    report_at = time.monotonic() + SLOW_SECONDS
                    print("           still waiting for %s: %.400s" % (what, error), flush=True)
                raise
        seconds = seconds or self.patience
        try:
            return eventually(watched, seconds, what)
        except AssertionError as error:
            raise Violation("waited %d s for %s" % (seconds, str(error).replace("AssertionError", ""))) from None

    def start_patience(self) -> float:
        """A combined node starts a JVM, which can take minutes beside the load on a busy machine."""
        return self.patience * (3 if self.is_combined else 1)

    def wait_for_progress(self, workers: Iterable, when: str, excused: Callable[[], bool] = lambda: False) -> None:
        """Waits until each worker has completed an operation that it began after this call, or until excused() is true."""
        goals = {worker: worker.successes + 2 for worker in workers}

        def advanced() -> bool:
            stuck = ["%s (%s)" % (worker.name, worker.problem) for worker, goal in goals.items() if worker.successes < goal]
            assert not stuck or excused(), ", ".join(stuck)
            return True
        self.wait(advanced, "progress " + when)

    def verdict(self, check: Callable[[], list[str]]) -> list[str]:
        """Runs a check of readback.py until it can tell."""
        def attempt() -> tuple[list[str]]:
            self.routes.forget()
            return (check(),)
        try:
            return self.wait(attempt, "the history to be right")[0]
        except Violation as violation:
            return [str(violation)]

    def partitions(self, node_id: int | None = None) -> dict[tuple[str, int], dict]:
        """Returns the metadata of all partitions, from this broker or from any."""
        request = "Metadata", 9, {"topics": None}
        response = self.routes.ask(node_id, *request) if node_id else self.routes.ask_any(*request)
        return {(topic["name"], part["partitionIndex"]): part for topic in response["topics"] for part in topic["partitions"]}

    def wait_until_in_sync(self) -> None:
        """Checks every broker, because the metadata of a single one may be stale."""
        def in_sync() -> bool:
            for node_id in BROKERS:
                behind = ["%s-%d has leader %d, ISR %s, offline %s" % (*key, part["leaderId"], part["isrNodes"], part["offlineReplicas"])
                          for key, part in self.partitions(node_id).items()
                          if len(part["isrNodes"]) < len(part["replicaNodes"]) or part["leaderId"] < 0 or part["offlineReplicas"]]
                assert not behind, "broker %d says: %s" % (node_id, ", ".join(behind[:4]))
            return True
        self.wait(in_sync, "all replicas to be in sync")

    def wait_for_voters(self) -> None:
        """Waits until the controller of each combined node is a voter that has caught up."""
        self.wait(lambda: combined.has_whole_quorum(self.routes, {
            node_id: combined.directory_id(daemon.disks[0]) for node_id, daemon in self.daemons.items()}), "all nodes to be voters",
            self.start_patience())

    # ---- leaders ----

    def active_controller(self) -> int:
        return self.wait(lambda: combined.describe_quorum(self.routes)["leaderId"], "an active controller")

    def elect(self, order: list[int], only: str | None = None) -> bool:
        """Reorders the replicas of one topic or all and asks for a preferred election; returns whether order[0] was the leader already."""
        found = {key: part for key, part in self.partitions().items() if key[0] == only or not only and not key[0].startswith("new")}
        assert found, "the metadata has no such partitions"
        if all(part["leaderId"] == order[0] and part["replicaNodes"] == order for part in found.values()):
            return True
        topics = {topic: [index for name, index in found if name == topic] for topic, _ in found}
        self.routes.ask_any("AlterPartitionReassignments", 0, {"timeoutMs": 5000, "topics": [
            {"name": topic, "partitions": [{"partitionIndex": index, "replicas": order} for index in indexes]} for topic, indexes in topics.items()]})
        self.routes.ask_any("ElectLeaders", 1, {"electionType": 0, "timeoutMs": 5000, "topicPartitions": [
            {"topic": topic, "partitions": indexes} for topic, indexes in topics.items()]})
        return False

    def make_leader(self, node_id: int, only: str | None = None) -> None:
        order = [node_id, *(other for other in BROKERS if other != node_id)]
        self.wait(lambda: self.elect(order, only), "broker %d to become the leader of %s" % (node_id, only or "all partitions"))

    # ---- processes ----

    def node(self, node_id: int) -> Daemon | nodes.Node:
        return self.daemons.get(node_id) or self.cluster.apache[node_id]

    def start(self, *node_ids: int, seconds: float | None = None) -> None:
        """Starts the brokers together and waits until the Penstock brokers are ready.

        A combined node may need both others for a quorum, so the wait comes when the last one starts."""
        for node_id in node_ids:
            if node_id in self.daemons:
                self.daemons[node_id].launch()
                self.daemons[node_id].expected = True
            else:
                self.node(node_id).start()
        if self.is_combined:
            node_ids = BROKERS if all(daemon.expected for daemon in self.daemons.values()) else ()
        for node_id in set(node_ids) & set(self.daemons):
            self.wait_for_start(node_id, seconds)

    def wait_for_start(self, node_id: int, seconds: float | None = None) -> None:
        """The violation names the broker's last events, because a hosted run may keep no log."""
        daemon = self.daemons[node_id]

        def is_ready() -> bool:
            events = [event for event, _ in itertools.groupby(re.findall(r"^\S+ +\w+ +([a-z_.]+)", daemon.text(daemon.log_offset), re.M))]
            assert "daemon.ready" in events, "its last events are " + ", ".join(events[-12:])
            return True
        self.wait(is_ready, "broker %d to start" % node_id, seconds or self.start_patience())

    def kill(self, node_id: int) -> None:
        """A broker that was allowed to exit before must still not have crashed."""
        node = self.node(node_id)
        self.watch()
        node.expected = False
        controller = combined.controller_pid(node) if self.is_combined else None
        node.kill()
        if controller:
            self.wait(lambda: combined.parent_of(controller) is None, "the controller of broker %d to die with it" % node_id)
        if node.process.returncode < 0 and node.process.returncode != -signal.SIGKILL:
            raise Violation("broker %d has crashed with signal %d" % (node_id, -node.process.returncode))

    def stop(self, node_id: int) -> None:
        node = self.node(node_id)
        self.watch()
        node.expected = False
        node.process.send_signal(signal.SIGTERM)
        self.wait(lambda: node.process.poll() is not None, "broker %d to stop" % node_id)
        if node_id in self.daemons and node.process.returncode not in (0, int(node.has_logged("backup.incomplete"))):
            raise Violation("broker %d has stopped with status %d: %s" % (node_id, node.process.returncode, tail(node.log, 3)))

    def restart_controller(self, index: int, seconds: float) -> None:
        self.cluster.controllers[index].kill()
        time.sleep(seconds)
        self.cluster.controllers[index].start()
        try:
            eventually(lambda: accepts_connections(self.cluster.ports[index]), 600, "controller %d" % (index + 1))
        except AssertionError as error:
            raise Failure(str(error)) from None


def say(text: str) -> None:
    print("%s   %s" % (time.strftime("%H:%M:%S", time.gmtime()), text), flush=True)


def sanitizer_reports(logs: Iterable[str]) -> list[str]:
    found = []
    for log in filter(os.path.exists, logs):
        with open(log, errors="replace") as f:
            found += ["%s: %s" % (log, line) for line in SANITIZER_REPORT.findall(f.read())]
    return found

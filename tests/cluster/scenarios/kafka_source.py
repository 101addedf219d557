"""Apache Kafka as the source of a mirror: three brokers with TLS, SCRAM and ACLs, a tiered broker, or a broker with ZooKeeper."""
import re
import subprocess
from pathlib import Path

from tests.clients.install import CACHE, INSTALL, tail
from tests.clients.kafka import START_SECONDS, KafkaProcess
from tests.cluster.nodes import COMMON, TOPICS, eventually, free_ports
from tests.cluster.releases import java_of
from tests.cluster.testbed import accepts_connections
from tests.harness import penstock, seeding
from tests.harness.client import kafka_responds
from tests.harness.mirroring import describe
from tests.harness.permissions import acl_filter, creation

CLUSTER_ID = "sourceAAAAAAAAAAAAAAAA"
PASSWORD = "reads-only"
RIGHTS = ("READ Topic *", "DESCRIBE_CONFIGS Topic *", "DESCRIBE Group *")  # all that a copy of records and offsets needs
DENIAL = re.compile(r"Principal = User:mirror is Denied operation = (\w+) .* on resource = (\w+):.*")
INTERNAL_TOPICS = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
PREFERRED, UNCLEAN = 0, 1


class Process(KafkaProcess):
    """A server of any release. Its log has the requests that the authorizer has denied."""

    def __init__(self, release: str, folder: Path, settings: list[str], main: str = "kafka.Kafka") -> None:
        super().__init__(str(folder), "".join(line + "\n" for line in settings))
        self.java, self.main = [*java_of(release), "-Dorg.slf4j.simpleLogger.log.kafka.authorizer.logger=info"], main

    def run(self, *arguments: str) -> subprocess.Popen:
        with open(self.log, "ab") as log:
            return subprocess.Popen([*self.java, *arguments], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def launch(self) -> "Process":
        self.process = self.run(self.main, self.config)
        return self


class Source(seeding.Brokers):
    """The test is an administrator on the PLAINTEXT listeners."""

    def __init__(self, release: str, name: str) -> None:
        super().__init__({})
        self.release, self.folder, self.helpers = release, Path(penstock.TMP, name), []
        self.folder.mkdir()
        self.properties: tuple[str, ...] = ("metadata.max.age.ms=500",)  # of the mirror

    def __enter__(self) -> "Source":
        try:
            self.set_up()
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        for node in [*self.nodes.values(), *self.helpers]:
            node.kill()

    def start(self, *node_ids: int) -> None:
        for node_id in node_ids:
            self.nodes[node_id].launch()
        for node in map(self.nodes.get, node_ids):
            def responds(node: Process = node) -> bool:
                if node.process.poll() is not None:
                    raise RuntimeError("Kafka has exited: " + tail(node.log, 20))
                return kafka_responds(node.port)
            eventually(responds, 3 * START_SECONDS, node.log)
        self.forget()
        eventually(lambda: {one["nodeId"] for one in self.ask_any("Metadata", 9, {"topics": []})["brokers"]} >= set(node_ids), START_SECONDS)

    def kill(self, *node_ids: int) -> None:
        for node_id in node_ids:
            self.nodes[node_id].kill()
        self.forget()


class KRaftSource(Source):
    """Node 1 is also the only controller. The mirror logs in as the user `mirror`."""
    node_ids = 1, 2, 3

    def set_up(self) -> None:
        subprocess.run([Path(penstock.BUILD, "penstock"), "certs", self.folder / "tls", "--host", "127.0.0.1", "-q"], check=True)
        (controller_port,) = free_ports(1)
        for node_id in self.node_ids:
            self.add(node_id, controller_port)
        formatting = [node.run("kafka.tools.StorageTool", "format", "-t", CLUSTER_ID, "-c", node.config,
                               "--add-scram", "SCRAM-SHA-512=[name=mirror,password=%s]" % PASSWORD) for node in self.nodes.values()]
        assert not any([one.wait(START_SECONDS) for one in formatting]), tail(self.nodes[1].log, 20)
        self.start(*self.nodes)
        self.mirror_ports = [node.tls_port for node in self.nodes.values()]
        self.properties += ("security.protocol=SASL_SSL", "ssl.ca.location=%s/tls/ca.pem" % self.folder, "sasl.mechanism=SCRAM-SHA-512",
                            "sasl.username=mirror", "sasl.password=" + PASSWORD)

    def add(self, node_id: int, controller_port: int) -> None:
        folder, ports = self.folder / str(node_id), free_ports(3)
        listeners = "PLAINTEXT://127.0.0.1:%d,SASL_PLAINTEXT://127.0.0.1:%d,SASL_SSL://127.0.0.1:%d" % tuple(ports)
        node = self.nodes[node_id] = Process(self.release, folder, [
            *COMMON.splitlines(), *seeding.SETTINGS, *("%s=%s" % pair for pair in TOPICS.items()),
            "node.id=%d" % node_id, "log.dirs=%s/data" % folder, "controller.quorum.voters=1@127.0.0.1:%d" % controller_port,
            "process.roles=broker" + (",controller" if node_id == 1 else ""), "advertised.listeners=" + listeners,
            "listeners=" + listeners + (",CONTROLLER://127.0.0.1:%d" % controller_port if node_id == 1 else ""),
            "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL",
            "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
            "ssl.keystore.type=PEM", "ssl.keystore.location=%s/tls/broker.pem" % self.folder,
            *("%s.replication.factor=%d" % (topic, len(self.node_ids)) for topic in INTERNAL_TOPICS),
            *("%s.min.isr=1" % topic for topic in INTERNAL_TOPICS[1:]),
            "broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=1000", "auto.leader.rebalance.enable=false",
            "metadata.max.idle.interval.ms=0", "log.retention.check.interval.ms=1000", "log.cleaner.backoff.ms=500"])
        node.port, node.sasl_port, node.tls_port = ports

    def grant_rights(self, *more: str) -> None:
        creations = [creation(right, "*") | {"principal": "User:mirror"} for right in (*RIGHTS, *more)]
        results = self.ask_any("CreateAcls", 3, {"creations": creations})["results"]
        assert not any(one["errorCode"] for one in results), results

    def revoke_rights(self) -> None:
        (result,) = self.ask_any("DeleteAcls", 3, {"filters": [acl_filter(None) | {"principalFilter": "User:mirror"}]})["filterResults"]
        assert len(result["matchingAcls"]) == len(RIGHTS), result

    def denied_changes(self) -> list[str]:
        """Returns each request of the mirror that needed more than to describe, or to read a topic. With RIGHTS, all that write are among them."""
        denials = [found for node in self.nodes.values() for found in DENIAL.finditer(Path(node.log).read_text(errors="replace"))]
        return [found[0] for found in denials if not found[1].upper().startswith("DESCRIBE") and (found[1].upper(), found[2]) != ("READ", "Topic")]


class TieredSource(KRaftSource):
    """A single node whose remote storage is a folder."""
    node_ids = (1,)

    def add(self, node_id: int, controller_port: int) -> None:
        INSTALL["tiered-plugin"]()
        super().add(node_id, controller_port)
        (self.folder / "remote").mkdir()
        self.nodes[node_id].configure([
            "remote.log.storage.system.enable=true", "remote.log.metadata.manager.listener.name=PLAINTEXT", "remote.log.manager.task.interval.ms=500",
            "remote.log.storage.manager.class.name=org.apache.kafka.server.log.remote.storage.LocalTieredStorage",
            "remote.log.storage.manager.class.path=%s/tiered-plugin/libs/*" % CACHE, "rsm.config.dir=%s/remote" % self.folder,
            *("rlmm.config.remote.log.metadata.topic.%s=1" % name for name in ("replication.factor", "min.isr", "num.partitions"))])


class ZooKeeperSource(Source):
    """With this old protocol between brokers, topics have no ids, and they can have the message formats 0 and 1."""

    def set_up(self) -> None:
        keeper_port, port = free_ports(2)
        self.helpers = [Process(self.release, self.folder / "zookeeper", [
            "dataDir=%s/zookeeper/data" % self.folder, "clientPortAddress=127.0.0.1", "clientPort=%d" % keeper_port, "admin.enableServer=false"],
            "org.apache.zookeeper.server.ZooKeeperServerMain").launch()]
        eventually(lambda: accepts_connections(keeper_port), START_SECONDS, "ZooKeeper")
        self.nodes[1] = Process(self.release, self.folder / "1", [
            "broker.id=1", "zookeeper.connect=127.0.0.1:%d" % keeper_port, "log.dirs=%s/1/data" % self.folder, "listeners=PLAINTEXT://127.0.0.1:%d" % port,
            "inter.broker.protocol.version=2.7", "offsets.topic.replication.factor=1", "offsets.topic.num.partitions=2",
            "log.cleaner.dedupe.buffer.size=2097152"])
        self.nodes[1].port, self.mirror_ports = port, [port]
        self.start(1)


def await_in_sync(side: seeding.Brokers, topic: str, replicas: set[int]) -> None:
    eventually(lambda: all(set(part["isrNodes"]) == replicas for part in describe(side, topic).values()), 120, "the in-sync replicas of " + topic)


def elect(side: seeding.Brokers, topic: str, replicas: list[int], kind: int = PREFERRED) -> None:
    """Makes the first of these replicas the leader of all partitions. It works on Kafka and on Penstock."""
    def has_won() -> bool:
        parts = describe(side, topic)
        if all(part["leaderId"] == replicas[0] and (kind == UNCLEAN or part["replicaNodes"] == replicas) for part in parts.values()):
            return True
        if kind == PREFERRED:
            moves = [{"partitionIndex": index, "replicas": replicas} for index in parts]
            side.ask_any("AlterPartitionReassignments", 0, {"timeoutMs": 5000, "topics": [{"name": topic, "partitions": moves}]})
        side.ask_any("ElectLeaders", 1, {"electionType": kind, "timeoutMs": 5000, "topicPartitions": [{"topic": topic, "partitions": list(parts)}]})
        return False
    eventually(has_won, 120, "broker %d to lead %s" % (replicas[0], topic))

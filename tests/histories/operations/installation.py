"""The nodes of one installation, their settings files and their bucket."""
import os
import re
import time
from pathlib import Path

from tests.harness.admin import GROUP, alter
from tests.harness.client import Client
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.penstock import FREE_HTTP_PORT, Broker, wait_for
from tests.harness.promotion import free_port_range

PATIENCE_SECONDS = 120
# Apache Kafka takes these settings too. Clients of the PLAINTEXT listener are administrators.
COMMON = [AUTHORIZER, "super.users=User:ANONYMOUS", "sasl.enabled.mechanisms=SCRAM-SHA-512",
          "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
          "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
          "group.initial.rebalance.delay.ms=0", "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=0",
          "log.segment.delete.delay.ms=0", "log.cleaner.backoff.ms=200"]
OWN = [FREE_HTTP_PORT, "penstock.http.auth.listener=PLAINTEXT", "remote.log.manager.task.interval.ms=100", "penstock.log.dirs.reserve.bytes=65536",
       "log.cleaner.dedupe.buffer.size=2097152"]


class Node(Broker):
    """A machine with a settings file. Its programs are those that its installation has at each start."""
    patience = 600

    def __init__(self, installation: "Installation", name: str) -> None:
        super().__init__(str(installation.folder / name))
        self.installation, self.file = installation, Path(self.dir + ".properties")
        self.port, self.login_port = free_port_range(), free_port_range()
        self.takes_logins = True
        self.file.touch()

    def configure(self, *lines: str) -> None:
        """Replaces the file's lines that have these keys. A key without a value only removes its line."""
        keys = {line.partition("=")[0] for line in lines}
        kept = [line for line in self.file.read_text().splitlines() if line.partition("=")[0] not in keys]
        self.file.write_text("\n".join([*kept, *(line for line in lines if "=" in line), ""]))

    def command(self, port: int = 0) -> list[str]:
        """`penstock cluster promote` allows one client listener, so the listener for logins is not in the file."""
        command = [os.path.join(self.installation.programs, "penstockd"), "-c", str(self.file), "--set", "log.dirs=" + self.dir]
        logins = ",SASL_PLAINTEXT://127.0.0.1:%d" % self.login_port if self.takes_logins else ""
        for line in re.findall(r"^(?:advertised\.)?listeners=.*", self.file.read_text(), re.M):
            command += ["--set", line.replace("://:", "://127.0.0.1:") + logins]
        for line in re.findall(r"^listener\.security\.protocol\.map=.*", self.file.read_text(), re.M):
            command += ["--set", line if "SASL_PLAINTEXT:" in line else line + ",SASL_PLAINTEXT:SASL_PLAINTEXT"]
        return command

    def start(self, port: int = 0) -> "Node":
        self.installation.disconnect()
        return self.launch().wait_until_ready()

    def is_serving(self) -> bool:
        return self.process is not None and self.is_alive() and self.has_logged("daemon.ready")


class Installation:
    """A single node at first. `node` is the one to which commands and HTTP requests go."""

    def __init__(self, folder: Path, programs: str, settings: list[str], bucket: Path | None = None) -> None:
        self.folder, self.programs, self.bucket = folder, programs, bucket or folder / "bucket"
        folder.mkdir(parents=True)
        self.bucket.mkdir(exist_ok=True)
        self.url = "file://%s" % self.bucket
        self.nodes, self.clients = {1: Node(self, "node1")}, {}
        self.is_kafka = False
        self.own_heads: list[str] = []  # those in the bucket when the broker last stopped
        self.node.configure(*COMMON, *OWN, "listeners=PLAINTEXT://" + self.address, "penstock.tier.url=" + self.url, *settings)

    @property
    def node(self) -> Node:
        return self.nodes[1]

    @property
    def address(self) -> str:
        return "127.0.0.1:%d" % self.node.port

    def client(self, node_id: int = 1) -> Client:
        assert node_id in self.nodes, "the partition has no leader"
        if node_id not in self.clients:
            self.clients[node_id] = self.nodes[node_id].client(PATIENCE_SECONDS)
        return self.clients[node_id]

    def disconnect(self) -> None:
        while self.clients:
            self.clients.popitem()[1].close()

    def coordinator(self, key: str, is_transaction: bool = False) -> Client:
        def find() -> Client | None:
            (found,) = ask(self.client(), "FindCoordinator", 4, {"keyType": int(is_transaction), "coordinatorKeys": [key]})["coordinators"]
            return None if found["errorCode"] else self.client(found["nodeId"])
        return wait_for(find, "the coordinator of " + key, PATIENCE_SECONDS)

    def leaders(self) -> dict[str, list[int]]:
        """Returns the leader of each partition, without the internal topics."""
        topics = ask(self.client(), "Metadata", 9, {"topics": None})["topics"]
        return {topic["name"]: [part["leaderId"] for part in sorted(topic["partitions"], key=lambda part: part["partitionIndex"])]
                for topic in topics if not topic["name"].startswith("__")}

    def hasten_backup(self) -> None:
        """Changes the metadata, so that the next round follows within five seconds at any interval."""
        alter(self.client(), GROUP, "unused", {"streams.initial.rebalance.delay.ms": time.monotonic_ns() % 1000000})

    def await_backup(self) -> str:
        """Waits for a round that began after the call, and returns its time for --at. The first manifest of a start is empty."""
        def later_rounds() -> list[str]:
            time.sleep(0.05)
            return [path.name[:13] for path in self.bucket.glob("*/manifests/*") if int(path.name[:13]) > now_ms and not path.name.endswith("-1")]

        now_ms = time.time() * 1000 - 1
        self.hasten_backup()
        return max(wait_for(later_rounds, "a round of the backup", PATIENCE_SECONDS))

    def close(self) -> None:
        self.disconnect()
        for node in self.nodes.values():
            if node.process:
                node.kill()

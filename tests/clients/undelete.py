"""Follows the guide's steps for a deleted topic: stop its clients, undelete it, and start them again. See README.md."""
import json
import os
import signal
import subprocess
from pathlib import Path

from tests.clients.applications import SECONDS, Processes
from tests.clients.install import HERE, INSTALL, go, java, python
from tests.clients.members import SETTINGS
from tests.cluster.combined import CombinedCluster
from tests.harness import penstock
from tests.harness.groups import GroupClient
from tests.harness.messages import ask

PRODUCERS = [
    lambda *words: python("writer_aiokafka.py", *words),
    lambda *words: go("franz-go", "write", *words),
    lambda *words: java(os.path.join(HERE, "java", "Writer.java"), *words),
]
PARTITIONS, EACH = len(PRODUCERS), 10
CONSUMERS = {
    "aiokafka": lambda *words: python("member_aiokafka.py", *words),
    "franz-go": lambda *words: go("franz-go", "member", *words),
    "assigned": lambda *words: java(os.path.join(HERE, "java", "Assigned.java"), *words),
}


class Application(Processes):
    """Runs a consumer and a producer of each kind. Each consumer has its own group, and each producer its own partition."""

    def __init__(self, suite, broker: penstock.Broker, topic: str) -> None:
        super().__init__(suite)
        self.broker, self.topic, self.end_offset, self.start_count = broker, topic, 0, 0
        self.address = "127.0.0.1:%d" % broker.port
        self.producers: list[subprocess.Popen] = []

    def cli(self, *words: str) -> None:
        self.suite.output([os.path.join(penstock.BUILD, "penstock"), *words, "-b", self.address], b"")

    def send(self) -> None:
        """Each record's value is its offset."""
        values = b"".join(b"%d\n" % (self.end_offset + index) for index in range(EACH))
        for producer in self.producers:
            producer.stdin.write(values)
            producer.stdin.flush()
        self.end_offset += EACH

    def start_all(self) -> None:
        self.start_count += 1
        self.producers = [self.start(program(self.address, self.topic, str(index)), subprocess.PIPE) for index, program in enumerate(PRODUCERS)]
        for name, program in CONSUMERS.items():
            group = self.topic + "-" + name
            self.start(program(self.address, self.topic, group, os.path.join(self.suite.scratch, "%s.%d" % (group, self.start_count)), "classic", "-"))

    def stop_consumers(self) -> None:
        for consumer in [process for process in self.running if process not in self.producers]:
            self.end(consumer, signal.SIGTERM)

    def stop_producers(self) -> None:
        for producer in self.producers:
            producer.stdin.close()
            assert producer.wait(SECONDS) == 0, producer.args
            self.running.remove(producer)

    def has_committed_all(self, group: str) -> bool:
        coordinator = ask(self.broker.client(), "FindCoordinator", 3, {"key": group})
        if coordinator["errorCode"] != 0:
            return False
        found = ask(GroupClient(coordinator["port"]), "OffsetFetch", 7, {"groupId": group, "topics": None})["topics"]
        return [one["committedOffset"] for topic in found for one in topic["partitions"]] == [self.end_offset] * PARTITIONS

    def have_members_left(self) -> bool:
        rows = self.suite.output([os.path.join(penstock.BUILD, "penstock"), "groups", "list", "-J", "-b", self.address], b"")
        return all(json.loads(row)["state"] == "Empty" for row in rows.splitlines())

    def expect_each_record_once(self) -> None:
        wanted = sorted("%d %d %d" % (partition, offset, offset) for partition in range(PARTITIONS) for offset in range(self.end_offset))
        for group in (self.topic + "-" + name for name in CONSUMERS):
            self.wait_for(lambda group=group: self.has_committed_all(group), "the commits of " + group)
            got = sorted(line for file in Path(self.suite.scratch).glob(group + ".*") for line in file.read_text().splitlines())
            assert got == wanted, (group, got)


def groups_continue(suite, broker: penstock.Broker, url: str, replicas: int) -> None:
    """At the first deletion, the clients are running, and the topic is created again. At the second, the consumers are behind."""
    with Application(suite, broker, "orders") as application:
        creation = "topics", "create", "orders", "--if-not-exists", "-p", str(PARTITIONS), "-r", str(replicas)
        application.cli(*creation)
        application.start_all()
        application.send()
        application.expect_each_record_once()
        for is_running in True, False:
            if not is_running:
                application.stop_consumers()
                application.send()
                application.stop_producers()
            application.cli("topics", "delete", "orders")
            if is_running:
                application.cli(*creation)
                application.stop_consumers()
                application.stop_producers()
            application.wait_for(application.have_members_left, "the consumers to leave their groups")
            application.cli("undelete", url, "orders")
            application.start_all()
            application.send()
            application.expect_each_record_once()


def prepared(suite) -> tuple[str, list[str]]:
    """Returns the bucket's URL and the brokers' settings."""
    for client in "python", "go", "java":
        INSTALL[client]()
    bucket = Path(suite.scratch, "bucket")
    bucket.mkdir()
    return bucket.as_uri(), [*SETTINGS, "offsets.topic.num.partitions=3", "penstock.tier.url=" + bucket.as_uri(), "penstock.tier.backup=true"]


def on_one_node(suite) -> None:
    url, settings = prepared(suite)
    suite.test("restarted clients write and read each record once", groups_continue, suite, suite.broker(settings=settings).start(), url, 1)


def on_three_nodes(suite) -> None:
    url, settings = prepared(suite)
    nodes = CombinedCluster([*settings, "default.replication.factor=3"])
    for node in nodes.brokers.values():
        suite.adopt(node, "n%d" % node.node_id)
    with nodes:
        suite.test("restarted clients write and read each record once", groups_continue, suite, nodes.brokers[1], url, 3)

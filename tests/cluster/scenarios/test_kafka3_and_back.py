#!/usr/bin/env -S PYTHONPATH=. python3
"""Kafka 3 and Penstock take turns on one data directory, and each finds all that the other has stored. Arguments choose the releases."""
import re
import sys
from collections.abc import Callable
from pathlib import Path

from tests.clients.kafka import SETTINGS, START_SECONDS
from tests.cluster.nodes import TOPICS, eventually, free_ports
from tests.cluster.routes import Producer, committed_offset
from tests.cluster.scenarios.kafka_source import Process, Source
from tests.harness import admin
from tests.harness.batches import batch
from tests.harness.http_api import AUTHORIZER
from tests.harness.penstock import Broker
from tests.harness.seeding import Brokers

RELEASES = "3.5.2", "3.6.2", "3.9.1"
SHARED = [AUTHORIZER, "super.users=User:ANONYMOUS", *("%s=%s" % pair for pair in TOPICS.items()), "transaction.state.log.min.isr=1"]
# Kafka's heartbeats are late on a busy machine, and Kafka builds the index that Penstock has not written for an empty segment.
HARMLESS = re.compile("[Tt]imed out|Could not find offset index file")
OLD_VERSIONS = {"InitProducerId": 4, "Produce": 9, "EndTxn": 3}


class OldRequests(Brokers):
    def ask(self, node_id: int, name: str, version: int, body: dict) -> dict:
        return super().ask(node_id, name, min(version, OLD_VERSIONS.get(name, version)), body)


class Applications:
    """Each turn has a topic, a group and a user of its own, and leaves a transaction open for the next turn."""

    def __init__(self) -> None:
        self.names, self.producer = [], None

    def check(self, brokers: Brokers) -> None:
        if self.producer:
            self.producer.routes = brokers
            self.producer.end()
        listings = [brokers.cli(kind, "list") for kind in ("acls", "users", "quotas")]
        for name in self.names:
            brokers.await_values(name, [b"plain", b"open"])
            assert committed_offset(brokers, name, name) == 1 and committed_offset(brokers, name + "-txn", name) == 2
            assert admin.own_settings(brokers.any(), admin.TOPIC, name) == {"retention.ms": "-1"}
            assert all(name in text for text in listings), listings

    def take_turn(self, node: Process | Broker) -> None:
        brokers, name = OldRequests({1: node}), "turn%d" % len(self.names)
        self.check(brokers)
        self.names.append(name)
        brokers.create_topic(name, 1, 1, {"retention.ms": "-1"})
        brokers.create_topic(name + "-deleted", 1, 1)
        assert brokers.any().delete_topic(name + "-deleted") == 0
        brokers.write(name, batch([b"plain"]))
        assert brokers.cli("consume", name, "--group", name, "-o", "beginning", "-c", "1") == "plain\n"
        brokers.cli("acls", "allow", name, "read", "topic", name)
        brokers.cli("users", "add", name, stdin="a long password\n")
        brokers.cli("quotas", "set", "-u", name, "producer_byte_rate=1048576")
        self.producer = Producer(brokers, name, epochs=False, timeout_ms=900000)
        self.producer.send(name, 0, [b"aborted"])
        self.producer.end(commit=False)
        self.producer.send(name, 0, [b"open"])
        self.producer.commit_offset(name + "-txn", name, 2)
        brokers.forget()


class Installation(Source):
    def set_up(self) -> None:
        port, controller = free_ports(2)
        self.applications, self.errors = Applications(), []
        kafka = self.nodes[1] = Process(self.release, self.folder, [
            *SETTINGS.format(port=port, controller=controller).splitlines(), *SHARED, "log.dirs=%s/data" % self.folder,
            "broker.session.timeout.ms=18000", "initial.broker.registration.timeout.ms=300000",
            "log.cleaner.dedupe.buffer.size=2097152", "metadata.log.max.record.bytes.between.snapshots=4096"])
        kafka.port = port
        assert kafka.run("kafka.tools.StorageTool", "format", "-t", "MkU3OEVBNTcwNTJENDM2Qk", "-c", kafka.config).wait(START_SECONDS) == 0

    def run_kafka(self) -> None:
        kafka = self.nodes[1]
        Path(kafka.log).write_text("")
        self.start(1)
        self.applications.take_turn(kafka)
        self.errors += [line for line in Path(kafka.log).read_text().splitlines() if " ERROR " in line and not HARMLESS.search(line)]
        kafka.terminate()

    def penstock(self, *settings: str) -> Broker:
        return Broker(self.folder.name + "/data", [*SHARED, *settings])

    def run_penstock(self, end: Callable[[Broker], object], *settings: str) -> None:
        broker = self.penstock(*settings).start()
        self.applications.take_turn(broker)
        queue = self.applications.names[-1] + "-queue"
        broker.cli("queues", "create", queue)
        assert broker.client().produce(queue, batch([b"job"])) == (0, 0)
        broker.cli("consume", "--share", queue, queue, "-c", "1")
        eventually(lambda: broker.cli("cluster", "status"))
        end(broker)


for release in sys.argv[1:] or RELEASES:
    with Installation(release, "kafka-" + release) as installation:
        installation.run_kafka()
        installation.run_penstock(Broker.stop)
        installation.run_kafka()
        installation.run_penstock(Broker.kill, "metadata.log.max.record.bytes.between.snapshots=1024")
        installation.run_kafka()
    assert not installation.errors, installation.errors
    print("ok", release, flush=True)

"""Kafka's own tools and its Java consumer on a topic whose history is only in the object store."""
import json
import os
from typing import Any

from tests.clients.install import INSTALL, java
from tests.harness.batches import batch
from tests.harness.penstock import wait_for
from tests.harness.relaying import HOUR, now_ms
from tests.harness.transactions import Producer

TOPIC = "history"
SETTINGS = {"remote.storage.enable": "true", "local.retention.bytes": "100000", "segment.bytes": "1048576"}
BATCHES, BATCH_RECORDS = 35, 100


class History:
    def __init__(self, suite: Any) -> None:
        store = os.path.join(suite.scratch, "store")
        os.mkdir(store)
        self.suite = suite
        self.broker = suite.broker("broker", ["penstock.tier.url=file://" + store, "penstock.tier.chunk.bytes=300000",
                                              "remote.log.manager.task.interval.ms=50", "log.retention.check.interval.ms=50",
                                              "group.initial.rebalance.delay.ms=0"]).start()
        self.values = [b"%01000d" % number for number in range(BATCHES * BATCH_RECORDS)]
        self.start_ms = now_ms() - HOUR

    def tool(self, name: str, *arguments: str) -> bytes:
        return self.suite.output(java("org.apache.kafka.tools." + name, "--bootstrap-server", "127.0.0.1:%d" % self.broker.port, *arguments))

    def segments(self) -> list[int]:
        return sorted(int(name[:20]) for name in os.listdir(os.path.join(self.broker.dir, TOPIC + "-0")) if name.endswith(".log"))

    def fill(self) -> None:
        """The record at offset 0 is aborted several segments later. Afterwards the disk has only the active segment."""
        self.tool("TopicCommand", "--create", "--topic", TOPIC, *(word for pair in SETTINGS.items() for word in ("--config", "=".join(pair))))
        client = self.broker.client()
        producer = Producer(client, "aborts")
        assert producer.send(TOPIC, [b"aborted"], build=lambda values, **more: batch(values, self.start_ms - 1, **more)) == (0, 0)
        for index in range(BATCHES):
            assert client.produce(TOPIC, batch(self.values[index * BATCH_RECORDS:][:BATCH_RECORDS], self.start_ms + 1000 * index))[0] == 0
        assert producer.end(False) == 0
        wait_for(lambda: len(self.segments()) == 1, "local retention", 120)
        assert self.segments()[0] > 0

    def check_offsets(self) -> None:
        (local_start,) = self.segments()
        expected = {"earliest": 0, "earliest-local": local_start, "latest-tiered": local_start - 1, "earliest-pending-upload": local_start,
                    "latest": len(self.values) + 2, str(self.start_ms + 14500): 1 + 15 * BATCH_RECORDS}
        found = {time: int(self.tool("GetOffsetShell", "--topic", TOPIC, "--time", time).split(b":")[-1]) for time in expected}
        assert found == expected, (found, expected)

    def check_log_dirs(self) -> None:
        described = json.loads(self.tool("LogDirsCommand", "--describe", "--topic-list", TOPIC).splitlines()[-1])
        (partition,) = described["brokers"][0]["logDirs"][0]["partitions"]
        assert 0 < partition["size"] <= int(SETTINGS["segment.bytes"]), partition

    def consume(self, isolation: str, expected: list[bytes]) -> None:
        """The restart empties the cache."""
        self.broker.restart()
        found = self.tool("consumer.ConsoleConsumer", "--topic", TOPIC, "--from-beginning", "--isolation-level", isolation,
                          "--max-messages", str(len(expected))).split()
        assert found == expected, "%d records, beginning with %.20r" % (len(found), found[:1])


def tiered(suite: Any) -> None:
    INSTALL["java"]()
    history = History(suite)
    if suite.test("kafka-topics creates a tiered topic", history.fill):
        suite.test("kafka-get-offsets shows the tiered offsets", history.check_offsets)
        suite.test("kafka-log-dirs counts only the local bytes", history.check_log_dirs)
        suite.test("the consumer reads the history", history.consume, "read_uncommitted", [b"aborted", *history.values])
        suite.test("read_committed skips the aborted record", history.consume, "read_committed", history.values)
    suite.test("the daemon stops cleanly", history.broker.stop)

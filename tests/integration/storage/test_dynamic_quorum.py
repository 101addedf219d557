#!/usr/bin/env -S PYTHONPATH=. python3
"""Kafka can still read the metadata of a directory that it has formatted with --standalone, after Penstock has run on it.

Kafka's start reads the newest snapshot and the log after it, and decodes each LeaderChangeMessage as version 0."""
import os
import signal
import tempfile
from pathlib import Path

from tests.harness.batches import CONTROL, decode_records, raw_batches
from tests.harness.kafka_data import unpack
from tests.harness.messages import decode
from tests.harness.old_situations import left_by
from tests.harness.penstock import TMP, Broker, run

LEADER_CHANGE = b"\0\0\0\2"


def new_broker(name: str, faults: bool = False) -> Broker:
    """The archive's records grow older, and its ACLs do not matter here."""
    return Broker(name, ["node.id=1", "log.retention.ms=-1", "authorizer.class.name="], faults=faults)


def on_kafkas_directory(broker: Broker, archive: str = "dynamic-quorum") -> Broker:
    os.rename(unpack(archive, tempfile.mkdtemp(dir=TMP)), broker.dir)
    return broker


def versions_that_kafka_reads(broker: Broker) -> list[int]:
    folder = Path(broker.dir, "__cluster_metadata-0")
    start = max((int(path.name.split("-")[0]) for path in folder.glob("*.checkpoint")), default=0)
    batches = [raw for path in sorted(folder.glob("*.log")) for raw in raw_batches(path.read_bytes()) if raw.base >= start and raw.attributes & CONTROL]
    values = [record.value for raw in batches for record in decode_records(raw) if record.key == LEADER_CHANGE]
    return [decode("LeaderChangeMessage", value[1], value)["version"] for value in values]


def a_start_writes_the_version_that_kafka_writes() -> None:
    broker = on_kafkas_directory(new_broker("new"))
    broker.start().stop()
    assert versions_that_kafka_reads(broker) == [0, 0]


def kafkas_directory_after_0_5(broker: Broker) -> None:
    on_kafkas_directory(broker).start().stop()


def a_start_hides_the_version_that_an_earlier_release_wrote() -> None:
    broker = left_by(kafkas_directory_after_0_5, new_broker("old"))
    assert versions_that_kafka_reads(broker) == [0, 1]
    broker.start().kill()
    assert versions_that_kafka_reads(broker) == []
    assert broker.start().client().read_all("audit") == [b"login", b"logout"]
    broker.stop()
    assert versions_that_kafka_reads(broker) == [0]


def an_interrupted_repair_loses_nothing() -> None:
    for turn, (operation, path, error) in enumerate((("*", ".checkpoint.part", "ENOSPC"), ("rename", ".checkpoint", "KILL"),
                                                     ("unlink", "__cluster_metadata-0/*.log", "KILL"), ("rename", "metadata.copy", "KILL"))):
        broker, topics = left_by(kafkas_directory_after_0_5, new_broker("interrupted%d" % turn, faults=True)), {"audit": [b"login", b"logout"]}
        assert 1 in versions_that_kafka_reads(broker)
        broker.fail(operation, path, error)
        if error == "KILL":
            assert broker.launch().process.wait(broker.patience) == -signal.SIGKILL
        else:
            broker.start().wait_for_event(" metadata.snapshot ")
            topics["created-without-a-snapshot"] = []
            broker.client().create_topic("created-without-a-snapshot")
            broker.kill()
        broker.work()
        broker.start().stop()
        assert 1 not in versions_that_kafka_reads(broker), (operation, path)
        client = broker.start().client()
        assert {topic: client.read_all(topic) for topic in topics} == topics
        broker.stop()


run(a_start_writes_the_version_that_kafka_writes, a_start_hides_the_version_that_an_earlier_release_wrote,
    an_interrupted_repair_loses_nothing)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Kafka can still read the metadata of a directory that it has formatted with --standalone, after Penstock has run on it.

Kafka's start reads the newest snapshot and the log after it, and decodes each LeaderChangeMessage as version 0."""
import os
import signal
from pathlib import Path

from tests.harness.batches import CONTROL, decode_records, raw_batches
from tests.harness.kafka_data import unpack
from tests.harness.messages import decode
from tests.harness.penstock import TMP, Broker, run
from tests.harness.releases import PROGRAMS, build_commit, needs_earlier_release

LEADER_CHANGE = b"\0\0\0\2"
RELEASE_WITH_VERSION_1 = "0.5.0"


def broker_on_kafkas_directory(name: str, faults: bool = False) -> Broker:
    broker = Broker(name, ["node.id=1", "log.retention.ms=-1"], faults=faults)  # the archive's records grow older
    broker.dir = unpack("dynamic-quorum", os.path.join(TMP, name))
    return broker


def versions_that_kafka_reads(broker: Broker) -> list[int]:
    folder = Path(broker.dir, "__cluster_metadata-0")
    start = max((int(path.name.split("-")[0]) for path in folder.glob("*.checkpoint")), default=0)
    batches = [raw for path in sorted(folder.glob("*.log")) for raw in raw_batches(path.read_bytes()) if raw.base >= start and raw.attributes & CONTROL]
    values = [record.value for raw in batches for record in decode_records(raw) if record.key == LEADER_CHANGE]
    return [decode("LeaderChangeMessage", value[1], value)["version"] for value in values]


def a_start_writes_the_version_that_kafka_writes() -> None:
    broker = broker_on_kafkas_directory("new")
    broker.start().stop()
    assert versions_that_kafka_reads(broker) == [0, 0]


def start_earlier_release(broker: Broker) -> Broker:
    program, broker.program = broker.program, os.path.abspath(os.path.join(build_commit(RELEASE_WITH_VERSION_1, PROGRAMS), "penstockd"))
    broker.start().program = program
    return broker


@needs_earlier_release
def a_start_hides_the_version_that_an_earlier_release_wrote() -> None:
    broker = broker_on_kafkas_directory("old")
    start_earlier_release(broker).stop()
    assert versions_that_kafka_reads(broker) == [0, 1]
    broker.start().kill()
    assert versions_that_kafka_reads(broker) == []
    assert broker.start().client().read_all("audit") == [b"login", b"logout"]
    broker.stop()
    assert versions_that_kafka_reads(broker) == [0]


@needs_earlier_release
def an_interrupted_repair_loses_nothing_and_allows_a_rollback() -> None:
    """Each round begins with the earlier release, which opens what the last round has left, and writes version 1 again."""
    broker, topics = broker_on_kafkas_directory("interrupted", faults=True), ["audit"]
    for operation, path, error in (("*", ".checkpoint.part", "ENOSPC"), ("rename", ".checkpoint", "KILL"),
                                   ("unlink", "__cluster_metadata-0/*.log", "KILL"), ("rename", "metadata.copy", "KILL")):
        start_earlier_release(broker).stop()
        assert 1 in versions_that_kafka_reads(broker)
        broker.fail(operation, path, error)
        if error == "KILL":
            assert broker.launch().process.wait(broker.patience) == -signal.SIGKILL
        else:
            broker.start().wait_for_event(" metadata.snapshot ")
            topics.append("created-without-a-snapshot")
            broker.client().create_topic(topics[-1])
            broker.kill()
        broker.work()
        broker.start().stop()
        assert 1 not in versions_that_kafka_reads(broker), (operation, path)
    client = start_earlier_release(broker).client()
    assert [client.read_all(topic) for topic in topics] == [[b"login", b"logout"], []]
    broker.stop()


run(a_start_writes_the_version_that_kafka_writes, a_start_hides_the_version_that_an_earlier_release_wrote,
    an_interrupted_repair_loses_nothing_and_allows_a_rollback)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Kafka can still read the metadata of a directory that it has formatted with --standalone, after Penstock has run on it.

Kafka's start reads the newest snapshot and the log after it, and decodes each LeaderChangeMessage as version 0."""
import os
from pathlib import Path

from tests.harness.batches import CONTROL, decode_records, raw_batches
from tests.harness.kafka_data import unpack
from tests.harness.messages import decode
from tests.harness.penstock import TMP, Broker, run
from tests.harness.releases import PROGRAMS, build_commit

LEADER_CHANGE = b"\0\0\0\2"
RELEASE_WITH_VERSION_1 = "21c9f605"


def broker_on_kafkas_directory(name: str) -> Broker:
    broker = Broker(name, ["node.id=1"])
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


def a_start_hides_the_version_that_an_earlier_release_wrote() -> None:
    broker = broker_on_kafkas_directory("old")
    broker.program = os.path.abspath(os.path.join(build_commit(RELEASE_WITH_VERSION_1, PROGRAMS), "penstockd"))
    broker.start().stop()
    assert versions_that_kafka_reads(broker) == [0, 1]
    broker.program = Broker.program
    broker.start().kill()
    assert versions_that_kafka_reads(broker) == []
    assert broker.start().client().read_all("audit") == [b"login", b"logout"]
    broker.stop()
    assert versions_that_kafka_reads(broker) == [0]


run(a_start_writes_the_version_that_kafka_writes, a_start_hides_the_version_that_an_earlier_release_wrote)

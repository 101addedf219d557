#!/usr/bin/env python3
"""Runs typical loads on an instrumented daemon, which writes gcc's profile when it stops: train.py PENSTOCKD PENSTOCK

Each command ends after a number of records, so a slow machine changes only the proportions of the profile."""
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import patch

from penstock import Broker, PenstockError

SMALL_REQUESTS = 1500
GROUP_MEMBER = "-X auto.commit.interval.ms=10 -X isolation.level=read_committed -G "


def send_small_requests(broker: Broker, topic: str, partitions: int, acks: str) -> None:
    """Consumers wait at the tail for batches of one record. With acks=all, the producer is idempotent.

    The consumers use fetch sessions only for four or more partitions."""
    broker.create_topic(topic, partitions)
    consumers = ["--uncommitted", "", GROUP_MEMBER + topic + "-classic -X heartbeat.interval.ms=10",
                 GROUP_MEMBER + topic + "-consumer -X group.protocol=consumer"]
    commands = ["consume -o beginning " + options for options in consumers]
    commands.append("perf produce -r 1000 -X linger.ms=0 -X batch.size=0 -X max.in.flight=1 -a " + acks)
    with ThreadPoolExecutor(len(commands)) as pool:
        list(pool.map(lambda command: broker.run(*command.split(), "-t", topic, "-c", str(SMALL_REQUESTS)), commands))


def send_large_batches(broker: Broker, codec: str, count: int, size: int) -> None:
    topic = "%s-%d" % (codec, size)
    broker.create_topic(topic, settings={"segment.bytes": 16 << 20})
    broker.run("perf", "produce", "-t", topic, "-c", str(count), "-s", str(size), "-z", codec, "-X", "batch.size=131072")
    broker.run("perf", "consume", "-t", topic)


def train() -> None:
    with Broker({"num.network.threads": 2}, timeout=600) as broker:
        send_small_requests(broker, "narrow", partitions=1, acks="1")
        send_small_requests(broker, "wide", partitions=8, acks="all")
        send_large_batches(broker, "none", count=40000, size=1000)
        for codec in "none", "gzip", "snappy", "lz4", "zstd":
            send_large_batches(broker, codec, count=10000, size=100)
        broker.stop()


if len(sys.argv) != 3:
    sys.exit(__doc__)
try:
    with patch.multiple("penstock.broker", PENSTOCKD=sys.argv[1], PENSTOCK=sys.argv[2]):
        train()
except (PenstockError, OSError) as error:
    sys.exit("%s\nThe training run has failed. To build without it, run make with PGO=no." % error)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Each kind of bulk writer pauses for a disk that is far behind, while a small synced topic, a commit and a deletion go on beside it.

tests/cluster/scenarios/test_saturated_follower.py does the same for a replica that is catching up."""
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import create
from tests.harness.messages import ask
from tests.harness.mirroring import Target
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.relaying import HOUR, at, now_ms, send
from tests.harness.saturation import MEGABYTE, QUICK_CHECKPOINTS, SMALL_BACKLOG, Bystanders, paused_seconds
from tests.harness.share_client import topic_id

PARTITIONS, RECORDS = 6, 36
LONGEST_PAUSE_SECONDS = 2
SLOW_DISK = {"settings": QUICK_CHECKPOINTS, "environment": SMALL_BACKLOG, "faults": True, "http": True}


def started(name: str) -> Broker:
    return Broker(name, **SLOW_DISK).start()


def produce_all(broker: Broker, topic: str) -> None:
    for number in range(RECORDS):
        assert broker.client().produce(topic, MEGABYTE, number % PARTITIONS)[0] == 0


def check_beside(broker: Broker, write: Callable[[], object], records_per_pause: int = 1, count: Callable[[], int] | None = None) -> None:
    """`write` causes RECORDS of 1 MB in "bulk". Each of them is worth the longest pause. `count` is for a topic that cannot be read."""
    client, bystanders = broker.client(), Bystanders(broker)

    def written() -> int:
        return count() if count else sum(max(client.list_offset("bulk", -1, partition)[2], 0) for partition in range(PARTITIONS))
    bystanders.saturate()
    began, paused = time.monotonic(), paused_seconds(broker)
    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        try:
            wait_for(lambda: written() > records_per_pause, "a write after the first pause", 120)
            seconds = time.monotonic() - began
            assert seconds > LONGEST_PAUSE_SECONDS - 0.1
            assert paused_seconds(broker) - paused > LONGEST_PAUSE_SECONDS - 0.1
            bystanders.check()
            assert written() <= records_per_pause * (2 + (time.monotonic() - began) / LONGEST_PAUSE_SECONDS)
        finally:
            broker.work()
        writing.result()
    wait_for(lambda: written() == RECORDS, "the rest of the records", 120)
    broker.stop()


def a_producer() -> None:
    broker = started("producer")
    client = broker.client()
    create(client, "bulk", partitions=PARTITIONS)
    check_beside(broker, lambda: [client.produce("bulk", MEGABYTE, number % PARTITIONS) for number in range(RECORDS)])


def a_filtered_topic() -> None:
    broker = started("filtered")
    create(broker.client(), "events", partitions=PARTITIONS)
    produce_all(broker, "events")
    check_beside(broker, lambda: create(broker.client(), "bulk", {"penstock.copy.of": "events"}, PARTITIONS))


def due_records() -> None:
    broker = started("due")
    create(broker.client(), "bulk", partitions=PARTITIONS)
    create(broker.client(), "later", {"penstock.deliver.to": "bulk"}, PARTITIONS)
    for number in range(RECORDS):
        send(broker.client(), "later", [at(bytes(1000000), now_ms() + HOUR)], number % PARTITIONS)
    check_beside(broker, lambda: broker.shift_clock(2 * HOUR))


def a_mirror() -> None:
    source = Broker("source").start()
    create(source.client(), "bulk", partitions=PARTITIONS)
    target = Target(source, **SLOW_DISK).start()
    check_beside(target, lambda: produce_all(source, "bulk"), records_per_pause=PARTITIONS)
    source.stop()


def an_undelete() -> None:
    broker = started("undelete")
    client = broker.client()
    create(client, "bulk", {"penstock.undelete": "filling"}, PARTITIONS)
    bulk_id, installed = topic_id(client, "bulk"), []

    def install() -> None:
        for offset in range(RECORDS):
            batches = offset.to_bytes(8, "big") + MEGABYTE[8:]
            response = ask(client, "Produce", 13, {"acks": -1, "timeoutMs": 30000, "install": {"topicId": bulk_id, "batches": batches}})
            assert response["responses"][0]["partitionResponses"][0]["errorCode"] == 0
            installed.append(offset)
    check_beside(broker, install, count=lambda: len(installed))


run(a_producer, a_filtered_topic, due_records, a_mirror, an_undelete)

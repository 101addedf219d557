#!/usr/bin/env -S PYTHONPATH=. python3
"""A small topic's flush.ms and the checkpoints do not wait for a topic whose syncs take long."""
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import produce_request
from tests.harness.penstock import NOT_DURABLE, Broker, run, wait_for
from tests.harness.saturation import MEGABYTE, QUICK_CHECKPOINTS

PARTITIONS = 6  # more than there are syncers, or threads for writeback


def started(name, configs):
    broker = Broker(name, [*QUICK_CHECKPOINTS, NOT_DURABLE], faults=True).start()
    create(broker.client(), "bulk", configs, PARTITIONS)
    create(broker.client(), "ledger", {"flush.ms": "1000"})
    return broker


def write_bulk(broker):
    client = broker.client()
    for partition in range(PARTITIONS):
        assert client.produce("bulk", MEGABYTE, partition)[0] == 0


def await_sync(broker, topic, partition, end):
    checkpoint = Path(broker.dir, "recovery-point-offset-checkpoint")
    wait_for(lambda: checkpoint.exists() and "\n%s %d %d\n" % (topic, partition, end) in checkpoint.read_text(), "a sync of " + topic, 30)


def check_ledger(broker):
    for records in batch([b"paid"]), MEGABYTE:
        error, offset = broker.client().produce("ledger", records)
        assert error == 0
        await_sync(broker, "ledger", 0, offset + 1)


def check_bulk_and_stop(broker, end):
    broker.work()
    for partition in range(PARTITIONS):
        await_sync(broker, "bulk", partition, end)
    broker.stop()


def large_timed_syncs_hold_up_no_others():
    broker = started("timed", {"flush.ms": "1000"})
    broker.fail("fdatasync", "/bulk-*.log", "HOLD")
    write_bulk(broker)
    check_ledger(broker)
    check_bulk_and_stop(broker, 1)


def syncs_for_producers_hold_up_no_timed_ones():
    broker = started("awaited", {"flush.messages": "1"})
    client = broker.client()
    broker.fail("fdatasync", "/bulk-*.log", "HOLD")
    client.send_request("Produce", 3, produce_request("bulk", batch([b"held"]), range(PARTITIONS)))
    check_ledger(broker)
    check_bulk_and_stop(broker, 1)


run(large_timed_syncs_hold_up_no_others, syncs_for_producers_hold_up_no_timed_ones)

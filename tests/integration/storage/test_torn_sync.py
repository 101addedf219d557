"""A power cut in the middle of a sync costs a durable log neither a reported loss nor a gap.

A disk may store the sectors of a write in any order, but ext4 and XFS store a file's new size only after its data. So the torn batches lie
beyond the end of the file, unless the log has allocated its blocks in advance."""
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import Broker, durable_files, run, wait_for

BATCH = batch([b"x" * 100])
SECTOR_BYTES, BLOCK_BYTES = 512, 4096
LOAD_SECONDS = 2.5  # a log measures its rate once a second


def send(client, count):
    client.send_raw(client.frame(0, 3, client.produce_body("t", BATCH)) * count)


def produce(client, count):
    """Returns the end of the log."""
    send(client, count)
    results = [client.read_produce(client.receive()[1]) for _ in range(count)]
    assert not any(error for error, _ in results)
    return results[-1][1] + 1


def a_lost_sector_before_intact_batches_is_no_loss():
    broker = Broker(settings=["log.retention.ms=-1"], faults=True)
    client, segment = broker.start().client(), Path(broker.dir, "t-0", "%020d.log" % 0)
    create(client, "t")
    end, deadline = 0, time.monotonic() + LOAD_SECONDS
    while time.monotonic() < deadline:
        end = produce(client, 50)
        time.sleep(0.05)
    while not 0 < end * len(BATCH) % BLOCK_BYTES <= len(BATCH):
        end = produce(client, 1)
    synced_bytes, stored_size = end * len(BATCH), segment.stat().st_size
    journal = {path: path.read_bytes() for path in Path(broker.dir).glob(".journal.[01]")}
    broker.fail("fdatasync", durable_files("t-0"), "HOLD")
    writers = [broker.client() for _ in range(3)]
    for number, writer in enumerate(writers, 1):
        writer.send_raw(writer.frame(0, 3, writer.produce_body("t", batch([b"y" * 1000 + b"unsynced"]))))
        wait_for(lambda number=number: segment.read_bytes().count(b"unsynced") == number, "the append")
    broker.lose_power()
    broker.work()
    for path, synced in journal.items():
        path.write_bytes(synced)
    with segment.open("r+b") as file:
        file.seek((synced_bytes // SECTOR_BYTES + 1) * SECTOR_BYTES)
        file.write(bytes(SECTOR_BYTES))
        file.truncate(stored_size)
    next_end = produce(broker.start().client(), 1)
    assert next_end == end + 1, (end, next_end)
    broker.stop()


run(a_lost_sector_before_intact_batches_is_no_loss)

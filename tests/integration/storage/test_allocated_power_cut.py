"""A busy log that syncs every batch writes into blocks that it has allocated in advance. A power cut takes nothing from it. Needs root."""
import sys
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.penstock import TMP, Broker, run, wait_for

BATCH = batch([b"x" * 100])


def produce(client, count):
    client.send_raw(client.frame(0, 3, client.produce_body("t", BATCH)) * count)
    results = [client.read_produce(client.receive()[1]) for _ in range(count)]
    assert not any(error for error, _ in results)
    return results[-1][1] + 1


def a_torn_batch_before_the_zeros_is_no_loss():
    broker = Broker("disk/data", ["log.flush.interval.messages=1", "log.retention.ms=-1"])
    broker.log, segment = TMP + "/data.log", Path(broker.dir, "t-0", "%020d.log" % 0)
    create(broker.start().client(), "t")
    for torn_bytes in 0, 30, len(BATCH) - 5:
        client = broker.client()
        wait_for(lambda client=client: produce(client, 200) * len(BATCH) < segment.stat().st_size, "allocated blocks")
        end = produce(client, 50)
        broker.kill()
        disk.cut_power()
        broker.lose_power()
        with segment.open("r+b") as file:
            file.seek((end - 1) * len(BATCH))
            last = file.read(len(BATCH))
            file.write((end.to_bytes(8, "big") + last[8:])[:torn_bytes])
        client = broker.start().client()
        assert produce(client, 1) == end + 1 == len(client.read_all("t"))
    broker.stop()


try:
    enter_mount_namespace()
    disk = Disk("disk", 512, "ext4")
except Unavailable as why:
    print(why)
    sys.exit(77)
run(a_torn_batch_before_the_zeros_is_no_loss)

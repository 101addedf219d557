"""What an idle partition costs in memory, and that the deletion of a topic writes nothing about the others."""
from pathlib import Path

from tests.harness.admin import create
from tests.harness.penstock import Broker, is_sanitized, run, wait_for

PARTITIONS = 1500
BYTES_EACH_MAX = 4400  # about 4,330 are usual, and a longer path of the data directory adds three times its length
MUSL_EXTRA_BYTES = 300  # musl's malloc rounds each size up further than glibc's


def an_idle_partition_takes_little_memory() -> None:
    broker = Broker("idle").start()
    client, sizes = broker.client(300), []
    for name, count in ("first", 300), ("second", PARTITIONS):
        create(client, name, partitions=count)
        wait_for(lambda name=name, count=count: client.list_offset(name, -1, count - 1)[0] == 0, "the last partition", 300)
        sizes.append(broker.heap_bytes())
    print((sizes[1] - sizes[0]) // PARTITIONS, "bytes each")
    has_musl = "-musl" in Path("/proc/%d/maps" % broker.process.pid).read_text()
    assert sizes[1] - sizes[0] < PARTITIONS * (BYTES_EACH_MAX + has_musl * MUSL_EXTRA_BYTES) or is_sanitized()
    broker.kill()


def deletions_and_other_creations_wait_for_no_checkpoint() -> None:
    intervals = "replica.high.watermark", "log.flush.offset", "log.flush.start.offset"
    broker = Broker("deleting", [name + ".checkpoint.interval.ms=3600000" for name in intervals], faults=True).start()
    client = broker.client()
    create(client, "old")
    broker.fail("rename", "offset-checkpoint", "HOLD")
    assert client.delete_topic("old") == 0
    create(client, "new")
    assert client.list_offset("new", -1) == (0, -1, 0)
    broker.work()
    broker.stop()


run(an_idle_partition_takes_little_memory, deletions_and_other_creations_wait_for_no_checkpoint)

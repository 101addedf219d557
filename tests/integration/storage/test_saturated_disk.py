#!/usr/bin/env -S PYTHONPATH=. python3
"""A disk that is behind slows down those who write much, refuses nothing, and loses nothing."""
import re
import time
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import NOT_DURABLE, TMP, Broker, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.saturation import FILL_COUNT, MEGABYTE, SMALL_BACKLOG, VALUE, fill, is_slowed, producer

SMALL_SEGMENTS = [("segment.bytes", str(1 << 20))]


def started(name, configs=(), **more):
    broker = Broker(name, environment=SMALL_BACKLOG, faults=True, **more).start()
    broker.client().create_topic("bulk", configs=configs)
    broker.client().create_topic("other")
    return broker


def check_slowed_until_the_disk_works(broker, write):
    assert is_slowed(write)
    broker.work()
    wait_for(lambda: not is_slowed(write), "the end of the pauses", 60)


def unwritten_records_slow_down_only_large_writers():
    broker = started("unwritten")
    broker.fail("write_back", "/bulk-0/", "HOLD")
    fill(broker, "bulk")
    wait_for(lambda: not is_slowed(producer(broker, "other", b"small")), "a small producer's quick responses")
    broker.wait_for_event("log.dir.saturated")
    check_slowed_until_the_disk_works(broker, producer(broker, "other"))
    broker.stop()


def a_producer_without_acks_is_slowed_and_a_kill_loses_nothing():
    broker = started("killed")
    broker.fail("write_back", "/bulk-0/", "HOLD")
    fill(broker, "bulk")
    client = broker.client()
    assert is_slowed(lambda: (client.send(0, 3, client.produce_body("other", batch([VALUE]), acks=0)), client.api_versions()))
    broker.kill()
    broker.work()
    assert len(broker.start().client().read_all("bulk", check_crc=False)) == FILL_COUNT
    broker.stop()


def waiting_seals_slow_down_producers():
    broker = started("unsealed", SMALL_SEGMENTS, settings=[NOT_DURABLE])  # otherwise a producer waits for the sync itself
    broker.fail("fdatasync", "/bulk-0/", "HOLD")
    fill(broker, "bulk")
    check_slowed_until_the_disk_works(broker, producer(broker, "other"))
    broker.stop()


def late_removals_slow_down_producers():
    broker = started("unfreed", [*SMALL_SEGMENTS, ("file.delete.delay.ms", "0")])
    for _ in range(2):
        broker.client().produce("bulk", MEGABYTE)
    broker.fail("unlink", "/bulk-0/00000000000000000000.log.deleted", "HOLD")
    broker.client().delete_records("bulk", 2)
    write = producer(broker, "other")

    def has_unfreed_bytes():
        write()
        return re.search(r"log.dir.saturated .* unfreed_bytes=[1-9]", broker.text())
    time.sleep(12)  # no removal is late any earlier, and an earlier message would hold the next one back for a minute
    wait_for(has_unfreed_bytes, "the removal to be late", 180)
    fill(broker, "other")
    check_slowed_until_the_disk_works(broker, write)
    broker.stop()


def removals_on_one_disk_do_not_hold_up_those_on_another():
    """With two background threads there is one job for removals. The other disk's producers would pause until that job ends."""
    disks = [Path(TMP, name) for name in ("first-disk", "second-disk")]
    broker = started("disks", settings=["log.dirs=%s,%s" % tuple(disks), "background.threads=2", "log.segment.delete.delay.ms=0",
                                        "log.retention.check.interval.ms=100", "log.segment.bytes=1048576"])
    (healthy,) = (disk for disk in disks if (disk / "other-0").exists() and not (disk / "bulk-0").exists())
    write = producer(broker, "other")
    for _ in range(2):
        broker.client().produce("other", batch([bytes(600000)]))
    broker.fail("rmdir", "/bulk-0.", "HOLD")
    broker.client().delete_topic("bulk")
    wait_for(lambda: list(Path(TMP).glob("*-disk/bulk-0.*-delete")), "the deletion")
    broker.client().delete_records("other", 1)
    wait_for(lambda: list(healthy.glob("other-0/*.log.deleted")), "the expiry")

    def is_removed():
        write()
        time.sleep(0.02)  # bounds the bytes that the test writes
        return not list(healthy.glob("other-0/00000000000000000000.log*"))
    wait_for(is_removed, "the removal on the healthy disk", 60)
    broker.work()
    broker.stop()


def jobs_over_http_are_slowed():
    broker = started("jobs", http=True)
    queue = create_queue(broker, "q")
    queue.put({"body": "first"})
    broker.fail("write_back", "/bulk-0/", "HOLD")
    fill(broker, "bulk")
    check_slowed_until_the_disk_works(broker, lambda: queue.put({"body": VALUE.decode()}))
    broker.stop()


def a_mirror_is_slowed():
    source = Broker("source").start()
    source.client().create_topic("copied")
    write = producer(source, "copied")
    write()
    target = Target(source, environment=SMALL_BACKLOG, faults=True).start()
    await_copy(source, target, "copied")
    target.client().create_topic("bulk")
    target.fail("write_back", "/bulk-0/", "HOLD")
    fill(target, "bulk")

    def copy():
        write()
        wait_for(lambda: target.client().list_offset("copied", -1) == source.client().list_offset("copied", -1), "the copy")
    check_slowed_until_the_disk_works(target, copy)
    await_copy(source, target, "copied")
    target.stop()
    source.stop()


run(unwritten_records_slow_down_only_large_writers, a_producer_without_acks_is_slowed_and_a_kill_loses_nothing, waiting_seals_slow_down_producers,
    late_removals_slow_down_producers, removals_on_one_disk_do_not_hold_up_those_on_another, jobs_over_http_are_slowed, a_mirror_is_slowed)

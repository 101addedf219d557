"""Segments move to the store, expire there, and leave the disk only while the store has them."""
import glob
import os
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import BROKER, TOPIC, alter, create
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS, TieredBroker

HOUR_MS = 3600000


def tiered(name, count=13, settings=None, **more):
    """Returns a broker whose topic t has all but its last record only in the store."""
    broker = TieredBroker(name, **more).start()
    broker.create_tiered("t", settings)
    broker.fill("t", count)
    broker.wait_for_offset("t", EARLIEST_LOCAL, count - 1)
    return broker


def change(broker, settings):
    assert alter(broker.client(), TOPIC, "t", settings)[0] == 0


def wait_for_objects(broker, count):
    wait_for(lambda: len(broker.objects("t")) == count, "%d objects" % count)


def an_object_begins_with_its_segment():
    broker = TieredBroker("bytes").start()
    broker.create_tiered("t", {"local.retention.bytes": "-1"})
    create(broker.client(), "local", SMALL_SEGMENTS)
    broker.fill("local", 9)
    broker.fill("t", 9)
    broker.wait_for_offset("t", EARLIEST_PENDING, 8)
    for segment, uploaded in zip(sorted(glob.glob(broker.dir + "/t-0/*.log"))[:-1], broker.objects("t"), strict=True):
        assert Path(uploaded).read_bytes().startswith(Path(segment).read_bytes())
    before = broker.objects("t")
    broker.let_rounds_pass()
    broker.restart().let_rounds_pass()
    assert broker.objects("t") == before and not broker.objects("local") and broker.offset("t", EARLIEST_LOCAL) == 0
    broker.stop()


def objects_expire_by_request_size_and_time():
    broker = tiered("expiry", 21, faults=True)
    assert broker.client().delete_records("t", 5) == (0, 5)
    wait_for_objects(broker, 4)
    change(broker, {"retention.bytes": 9000})  # two objects and the local record are just above this
    wait_for_objects(broker, 2)
    broker.let_rounds_pass()
    assert broker.offset("t", EARLIEST) == 12
    assert broker.restart().offset("t", EARLIEST) == 12
    assert alter(broker.client(), BROKER, "", {"penstock.log.cleanup.paused": "true"})[0] == 0
    change(broker, {"retention.ms": HOUR_MS})
    broker.shift_clock(2 * HOUR_MS)
    broker.fill("t", 4)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 25)  # local retention closes segments at any offset
    assert broker.offset("t", EARLIEST) == 12 and len(broker.values("t", offset=12)) == 13
    assert alter(broker.client(), BROKER, "", {"penstock.log.cleanup.paused": None})[0] == 0
    broker.wait_for_offset("t", EARLIEST, 25)
    wait_for_objects(broker, 0)
    broker.stop()


def expired_objects_stay_for_the_delay():
    broker = TieredBroker("delay", ["penstock.tier.delete.delay.ms=%d" % HOUR_MS]).start()
    broker.create_tiered("t")
    broker.fill("t", 9)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 8)
    assert broker.client().delete_records("t", 8) == (0, 8)
    broker.let_rounds_pass()
    assert len(broker.objects("t")) == 2
    broker.stop()


def tiering_is_paused_turned_off_and_turned_on():
    broker = tiered("off")
    change(broker, {"remote.log.copy.disable": "true", "local.retention.bytes": None})
    broker.fill("t", 8)
    broker.let_rounds_pass()
    assert len(broker.objects("t")) == 3 and broker.offset("t", EARLIEST) == 0
    change(broker, {"remote.log.copy.disable": None})
    wait_for_objects(broker, 5)
    change(broker, {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    wait_for_objects(broker.restart(), 0)
    assert broker.offset("t", EARLIEST) == 12
    change(broker, {"remote.storage.enable": "true", "local.retention.bytes": 1})
    broker.wait_for_offset("t", EARLIEST_LOCAL, 20)
    assert len(broker.values("t", offset=12)) == 9
    broker.stop()


def a_segment_waits_for_its_copy_lag():
    broker = TieredBroker("lag", faults=True).start()
    broker.create_tiered("t", {"local.retention.bytes": "-2", "remote.copy.lag.ms": str(HOUR_MS)})
    broker.fill("t", 13)
    broker.restart().let_rounds_pass()
    assert not broker.objects("t")
    change(broker, {"remote.copy.lag.bytes": int(SMALL_SEGMENTS["internal.segment.bytes"]) * 3 // 2})
    wait_for_objects(broker, 1)
    broker.let_rounds_pass()
    assert len(broker.objects("t")) == 1
    broker.shift_clock(2 * HOUR_MS)
    wait_for_objects(broker, 3)
    broker.stop()


def a_deleted_topic_leaves_the_store_after_a_kill():
    broker = tiered("deleted")
    assert alter(broker.client(), BROKER, "", {"penstock.log.cleanup.paused": "true"})[0] == 0
    assert broker.restart().client().delete_topic("t") == 0
    broker.restart().create_tiered("t")
    values = broker.fill("t", 5, tag=b"new")
    wait_for_objects(broker, 4)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    broker.restart().resume_cleanup()
    wait_for_objects(broker, 1)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    assert broker.values("t") == values
    broker.stop()


def a_vanished_object_is_uploaded_again_before_its_segment_goes():
    broker = TieredBroker("again").start()
    broker.create_tiered("t", {"local.retention.bytes": "-1"})
    values = broker.fill("t", 13)
    broker.wait_for_offset("t", EARLIEST_PENDING, 12)
    os.remove(broker.objects("t")[1])
    change(broker, {"local.retention.bytes": 1})
    broker.wait_for_offset("t", EARLIEST_LOCAL, 12)
    assert len(broker.objects("t")) == 3 and broker.values("t") == values
    broker.stop()


def a_vanished_object_of_a_backup_is_uploaded_again():
    broker = TieredBroker("relisted", ["penstock.tier.backup=true", "penstock.tier.backup.interval.ms=500"], faults=True).start()
    create(broker.client(), "t", SMALL_SEGMENTS)
    broker.fill("t", 9)
    first = wait_for(lambda: len(broker.objects("t")) >= 2 and broker.objects("t")[0], "two objects")
    broker.wait_for_offset("t", EARLIEST_PENDING, 8)
    broker.wait_for_round()
    os.remove(first)
    broker.shift_clock(7 * HOUR_MS)
    wait_for(lambda: os.path.exists(first), "the second upload")
    broker.stop()


def an_unsynced_object_releases_no_segment():
    broker = TieredBroker("unsynced", faults=True).start()
    broker.create_tiered("t")
    broker.fail("fsync", "/topics/t/", "EIO")
    broker.fill("t", 5)
    wait_for_objects(broker, 1)
    broker.restart().let_rounds_pass()
    assert broker.offset("t", EARLIEST_LOCAL) == 0
    broker.work()
    broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    broker.stop()


def a_lost_object_stops_local_deletion_until_its_records_are_given_up():
    broker = tiered("lost")
    os.remove(broker.objects("t")[1])
    broker.restart().wait_for_event(" tier.objects.missing ").fill("t", 4)
    wait_for_objects(broker, 3)
    broker.let_rounds_pass()
    assert (broker.offset("t", EARLIEST), broker.offset("t", EARLIEST_LOCAL)) == (0, 12)
    broker.wait_for_offset("t", EARLIEST_PENDING, 16)
    assert broker.client().delete_records("t", 8) == (0, 8)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 16)
    os.remove(broker.objects("t")[-1])
    broker.restart().fill("t", 4)
    change(broker, {"retention.ms": 1})
    broker.wait_for_offset("t", EARLIEST, 21)
    broker.stop()


def another_store_gets_nothing():
    broker = tiered("moved")
    broker.stop()
    wrong = TieredBroker("moved", bucket=broker.bucket + "2").start()
    wrong.fill("t", 8)
    wrong.wait_for_event("is not the store that holds")
    assert (wrong.offset("t", EARLIEST), wrong.offset("t", EARLIEST_LOCAL)) == (0, 12)
    wrong.stop()
    assert not os.listdir(wrong.bucket)
    broker.start().wait_for_offset("t", EARLIEST_LOCAL, 20)
    assert len(broker.values("t")) == 21
    broker.stop()


def an_old_copy_of_the_data_deletes_and_serves_no_later_object():
    broker = tiered("old", 9, faults=True)
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".copy")
    broker.start().create_tiered("unknown")
    broker.fill("unknown", 5)
    broker.fill("t", 8, tag=b"lost")
    broker.wait_for_offset("t", EARLIEST_LOCAL, 16)
    broker.wait_for_offset("unknown", EARLIEST_LOCAL, 4)
    assert broker.client().delete_records("t", 4) == (0, 4)
    wait_for_objects(broker, 3)
    broker.stop()
    later = broker.objects("t")[1:]
    shutil.rmtree(broker.dir)
    os.rename(broker.dir + ".copy", broker.dir)
    broker.shift_clock(60000)
    values = broker.start().fill("t", 12, tag=b"new")
    broker.wait_for_offset("t", EARLIEST_LOCAL, 20)
    assert broker.offset("t", EARLIEST) == 4 and broker.values("t", offset=9) == values
    head = broker.logged_lines(" tier.data.old ")[0].split("head=")[1].split()[0]
    broker.resume_cleanup()
    assert broker.client().delete_records("t", 20) == (0, 20)
    broker.restart().let_rounds_pass()
    assert set(broker.objects("t")) >= set(later) and len(broker.objects("unknown")) == 1
    subprocess.run([BUILD + "/penstock", "bucket", "forget", "file://" + broker.bucket, head, "--execute"], check=True, capture_output=True)
    wait_for(lambda: not broker.objects("t") and not broker.objects("unknown"), "the sweep")
    broker.stop()


def an_object_with_another_last_batch_never_counts():
    broker = TieredBroker("twin").start()
    broker.create_tiered("t", {"local.retention.bytes": "-1"})
    values = broker.fill("t", 5)
    broker.wait_for_offset("t", EARLIEST_PENDING, 4)
    broker.stop()
    real, = broker.objects("t")
    Path(real.rsplit("-", 1)[0] + "-0000000000.seg").write_bytes(bytes(os.path.getsize(real)))
    change(broker.start(), {"local.retention.bytes": 1})
    broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    assert broker.restart().values("t") == values
    broker.stop()


run(an_object_begins_with_its_segment, objects_expire_by_request_size_and_time, expired_objects_stay_for_the_delay,
    tiering_is_paused_turned_off_and_turned_on, a_segment_waits_for_its_copy_lag, a_deleted_topic_leaves_the_store_after_a_kill,
    a_vanished_object_is_uploaded_again_before_its_segment_goes, a_lost_object_stops_local_deletion_until_its_records_are_given_up,
    another_store_gets_nothing, a_vanished_object_of_a_backup_is_uploaded_again, an_unsynced_object_releases_no_segment,
    an_old_copy_of_the_data_deletes_and_serves_no_later_object, an_object_with_another_last_batch_never_counts)

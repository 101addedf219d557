"""The broker and its bucket have parted ways before the restore."""
import os
import shutil

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.copying import NEVER_CLEANED
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import EARLIEST_PENDING

HOUR_MS = 3600000


def put_back_an_old_copy(name, restarts, later_ms):
    broker = BackedUpBroker(name, faults=True).start()
    create(broker.client(), "orders")
    wanted = broker.fill("orders", 3)
    broker.stop()
    broker.start().stop()  # takes its epoch from the clock, so the restored one is ahead of the clock
    broker.come_back()
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".old")
    for _ in range(restarts):
        broker.start().stop()
    assert broker.start().client().produce("orders", batch([b"undone"] * 5))[0] == 0  # no roll can split one batch
    broker.stop()
    broker.lose_disk()
    os.rename(broker.dir + ".old", broker.dir)
    broker.shift_clock(later_ms)
    wanted += broker.start().fill("orders", 2, tag=b"new")
    wait_for(lambda: broker.objects("orders", pattern="stray-*"), "the marker")
    broker.stop()
    assert broker.come_back().partition("orders")["divergedObjects"] == 1
    assert broker.values("orders") == wanted
    broker.kill()


def test_an_old_copy_of_a_restored_broker_begins_a_later_epoch():
    put_back_an_old_copy("later", 1, HOUR_MS)


def test_two_histories_with_one_epoch_are_not_joined():
    put_back_an_old_copy("same", 0, 0)


def test_the_manual_brings_back_what_a_lost_folder_held():
    broker = BackedUpBroker("folder").start()
    create(broker.client(), "orders")
    create(broker.client(), "table", NEVER_CLEANED)
    wanted = {topic: broker.fill(topic, 9) for topic in ("orders", "table")}
    broker.stop()
    uploaded = len(broker.objects("orders"))
    for topic in wanted:
        shutil.rmtree("%s/%s-0" % (broker.dir, topic))
    broker.start()
    for topic in wanted:
        broker.fill(topic, 1, tag=b"new")
    wait_for(lambda: len(broker.objects("orders", pattern="stray-*")) == uploaded, "the markers")
    broker.stop()
    shown = broker.look("show")
    assert shown.partition("orders")["divergedObjects"] == uploaded > 0 and shown.partition("table")["keptCopies"] == 1

    def epoch_of(path):
        return int(os.path.basename(path).removeprefix("stray-").split("-")[2])

    (keep,) = broker.in_bucket("topics/table/*/copies/0/keep-*")
    marked = max(map(epoch_of, broker.objects("orders", pattern="stray-*")))
    later = [path for path in broker.objects("orders") if epoch_of(path) > marked]
    later += [path for path in broker.in_bucket("topics/table/*/copies/0/list-*") if path > keep.replace("/keep-", "/list-")]
    for path in later + broker.objects("orders", pattern="st*") + broker.in_bucket("progress/*/*"):
        os.unlink(path)
    broker.come_back()
    assert {topic: broker.values(topic) for topic in wanted} == wanted
    broker.kill()


def test_an_emptied_bucket_is_no_complete_backup():
    broker = BackedUpBroker("emptied", ["penstock.tier.backup.interval.ms=100", "penstock.tier.stop.timeout.ms=200"]).start()
    create(broker.client(), "orders")
    wanted = broker.fill("orders", 3)
    broker.wait_for_offset("orders", EARLIEST_PENDING, 3)
    os.rename(*broker.in_bucket(""), broker.bucket + ".gone")
    broker.wait_for_event("restart the broker to upload everything again").stop()
    assert not broker.has_logged("backup.complete")
    broker.settings.remove("penstock.tier.stop.timeout.ms=200")
    broker.start().stop()
    broker.come_back()
    assert broker.values("orders") == wanted
    broker.kill()


def test_a_rehearsal_with_the_original_url_takes_nothing_over():
    broker = BackedUpBroker("rehearsed").start()
    broker.stop()
    broker.lose_disk()
    broker.offline("restore", "file://" + shutil.copytree(broker.bucket, broker.bucket + ".copy"), broker.dir)
    broker.start().wait_for_event("was restored from another store").kill()
    assert len(broker.in_bucket("owner/*")) == 1


def test_the_old_broker_gets_its_bucket_back():
    old = BackedUpBroker("returned").start()
    create(old.client(), "orders")
    wanted = old.fill("orders", 3)
    old.stop()
    old.offline("restore", old.url, old.dir + ".unused")
    for folder in "owner", "restores":
        os.unlink(old.in_bucket(folder + "/*")[-1])
    wanted += old.start().fill("orders", 3)
    old.stop()
    old.come_back()
    assert old.values("orders") == wanted
    old.kill()


def lose_a_disk_with_a_fixed_cluster_id(name):
    broker = BackedUpBroker(name, ["penstock.cluster.id=shop"]).start()
    create(broker.client(), "orders")
    wanted = broker.fill("orders", 5)
    assert broker.groups().commit("billing", {("orders", 0): 3}) == 0
    broker.stop()
    broker.lose_disk()
    return broker, wanted


def test_a_start_on_an_empty_disk_does_not_hide_the_backup():
    broker, wanted = lose_a_disk_with_a_fixed_cluster_id("restarted")
    create(broker.start().client(), "orders")
    broker.fill("orders", 1, tag=b"new")
    broker.stop()
    broker.lose_disk()
    assert "--timeline 0" in broker.restore(code=1).errors and len(broker.in_bucket("owner/*")) == 1
    assert "no timeline 2" in broker.restore("--timeline", "2", code=1).errors
    assert broker.restore("--timeline", "1", "--dry-run").partition("orders")["endOffset"] == 1
    assert broker.restore("--timeline", "0").partition("orders")["isFinal"]
    broker.start().stop()
    broker.come_back()
    assert broker.values("orders") == wanted and broker.positions("billing") == {("orders", 0): 3}
    broker.kill()


def test_a_longer_metadata_log_does_not_replace_the_backup():
    broker, wanted = lose_a_disk_with_a_fixed_cluster_id("overtaken")
    with broker.running_without_rolls():
        create(broker.client(), "other", {}, 12)
    assert broker.has_logged("backup.metadata.kept")
    broker.start().stop()
    broker.come_back("--timeline", "0")
    assert broker.values("orders") == wanted
    broker.kill()


def test_a_clock_that_was_ahead_hides_no_loss():
    broker = BackedUpBroker("clock", faults=True)
    broker.shift_clock(HOUR_MS)
    create(broker.start().client(), "orders")
    broker.fill("orders", 1)
    broker.stop()
    broker.shift_clock(0)
    broker.start().fill("orders", 1)
    broker.stop()
    os.unlink(broker.objects("orders")[-1])
    assert broker.look("show", code=1).partition("orders")["problems"] == ["offsets 1 to 1 are missing"]


def test_a_deleted_topic_and_a_young_one_need_no_choice():
    broker = BackedUpBroker("choice").start()
    create(broker.client(), "deleted")
    broker.stop()
    with broker.running_without_rolls():
        assert broker.client().delete_topic("deleted") == 0
    broker.start().remember_bucket()
    create(broker.client(), "young")
    broker.fill("young", 1)
    broker.stop()
    broker.turn_back("metadata")
    assert [line["topic"] for line in broker.come_back().of("omitted")] == ["young"]
    broker.kill()


run(test_an_old_copy_of_a_restored_broker_begins_a_later_epoch, test_two_histories_with_one_epoch_are_not_joined,
    test_the_manual_brings_back_what_a_lost_folder_held, test_an_emptied_bucket_is_no_complete_backup,
    test_a_rehearsal_with_the_original_url_takes_nothing_over, test_the_old_broker_gets_its_bucket_back,
    test_a_start_on_an_empty_disk_does_not_hide_the_backup, test_a_longer_metadata_log_does_not_replace_the_backup,
    test_a_clock_that_was_ahead_hides_no_loss,
    test_a_deleted_topic_and_a_young_one_need_no_choice)

"""What was acknowledged before a topic's deletion reaches the bucket before the topic's folders go."""
import glob
import os
from pathlib import Path

from tests.harness.admin import TOPIC, create, own_settings
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, flipped
from tests.harness.tiering import EARLIEST_LOCAL

SELDOM = [*KEEP_ROUNDS, "penstock.tier.backup.interval.ms=3600000"]


def deleted_folders(broker):
    return glob.glob(broker.dir + "/*-delete")


def wait_until_saved(broker):
    """The folders go only after their records have been published, and a restart completes the round that follows."""
    wait_for(lambda: not deleted_folders(broker), "the folders go")
    broker.stop()
    broker.start()


def take_store_away(broker):
    os.rename(broker.bucket, broker.bucket + ".away")


def bring_store_back(broker):
    os.rename(broker.bucket + ".away", broker.bucket)


def test_the_records_since_the_last_round_come_back():
    broker = BackedUpBroker("busy", SELDOM).start()
    broker.create_tiered("orders", partitions=3)
    wanted = broker.fill("orders", 10)
    broker.wait_for_offset("orders", EARLIEST_LOCAL, 8)
    wanted += broker.fill("orders", 2)
    broker.fill("orders", 3, partition=2)
    assert broker.client().delete_topic("orders") == 0
    wait_until_saved(broker)
    broker.undelete("orders")
    assert broker.values("orders") == wanted and broker.offset("orders", -1, 2) == 3
    broker.stop()
    broker.look("verify")


def test_a_topic_that_no_round_has_seen_survives_an_outage_and_a_kill():
    broker = BackedUpBroker("outage", SELDOM).start()
    wait_for(lambda: len(broker.manifests()) >= 2, "the first round")
    take_store_away(broker)
    create(broker.client(), "brief", {"max.message.bytes": "12345"})
    wanted = broker.fill("brief", 5)
    assert broker.groups().commit("billing", {("brief", 0): 3}) == broker.client().delete_topic("brief") == 0
    create(broker.client(), "brief")
    assert broker.client().delete_topic("brief") == 0
    broker.wait_for_event(" backup.failed ")
    broker.kill()
    broker.start()
    assert len(glob.glob(broker.dir + "/brief-0.*-delete/.topic.unsaved")) == 1
    bring_store_back(broker)
    wait_until_saved(broker)
    broker.undelete("brief")
    assert broker.values("brief") == wanted and own_settings(broker.client(), TOPIC, "brief")["max.message.bytes"] == "12345"
    assert broker.positions("billing") == {("brief", 0): 3}


def test_a_damaged_mark_costs_no_record():
    broker = BackedUpBroker("mark", SELDOM).start()
    create(broker.client(), "t")
    broker.stop()
    broker.start()
    take_store_away(broker)
    wanted = broker.fill("t", 3)
    assert broker.client().delete_topic("t") == 0
    broker.kill()
    mark = Path(*deleted_folders(broker), ".topic.unsaved")
    mark.write_bytes(flipped(200)(mark.read_bytes()))
    bring_store_back(broker)
    wait_until_saved(broker.start())
    broker.undelete("t")
    assert broker.values("t") == wanted


def test_a_folder_goes_once_the_backup_is_off_and_stays_if_it_cannot_be_read():
    broker = BackedUpBroker("unsaved", SELDOM).start()
    wait_for(lambda: len(broker.manifests()) >= 2, "the first round")
    for topic in "unreadable", "unwanted":
        take_store_away(broker)
        create(broker.client(), topic)
        broker.fill(topic, 2)
        assert broker.client().delete_topic(topic) == 0
        broker.kill()
        if topic == "unwanted":
            broker.settings.append("penstock.tier.backup=false")
        else:
            Path(*deleted_folders(broker), "partition.metadata").write_text("damaged")
            bring_store_back(broker)
        broker.start()
        wait_for(lambda: not deleted_folders(broker), "the folder goes")
    assert [os.path.basename(path).split(".")[0] for path in glob.glob(broker.dir + "/*-stray")] == ["unreadable-0"]


def test_a_folder_that_cannot_be_marked_goes_with_a_warning():
    broker = BackedUpBroker("unmarked", SELDOM, faults=True).start()
    create(broker.client(), "t")
    broker.fill("t", 2)
    take_store_away(broker)
    broker.fail("open", ".topic.unsaved", "ENOSPC")
    assert broker.client().delete_topic("t") == 0
    broker.wait_for_event(" backup.deleted.unsaved ")
    wait_for(lambda: not deleted_folders(broker), "the folder goes")
    broker.kill()


run(test_the_records_since_the_last_round_come_back, test_a_topic_that_no_round_has_seen_survives_an_outage_and_a_kill,
    test_a_damaged_mark_costs_no_record, test_a_folder_goes_once_the_backup_is_off_and_stays_if_it_cannot_be_read,
    test_a_folder_that_cannot_be_marked_goes_with_a_warning)

"""What was acknowledged before a topic's deletion reaches the bucket before the topic's folders go."""
import glob
import os
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create, own_settings
from tests.harness.batches import batch, parse_batches
from tests.harness.copying import COMPACTED
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.restoring import FREQUENT, KEEP_ROUNDS, BackedUpBroker, flipped
from tests.harness.share_client import ACCEPT, Member, topic_id
from tests.harness.tiering import EARLIEST_LOCAL
from tests.harness.transactions import Producer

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


def set_share_offset(broker, group, offset, topic="t"):
    def alter_offset():
        response = ask(broker.groups(), "AlterShareGroupOffsets", 0, {"groupId": group, "topics": [
            {"topicName": topic, "partitions": [{"partitionIndex": 0, "startOffset": offset}]}]})
        return response["errorCode"] == 0 and response["responses"][0]["partitions"][0]["errorCode"] == 0

    wait_for(alter_offset, "the start offset of " + group)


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


def test_a_segment_that_waited_for_its_seal_is_not_damaged():
    broker = BackedUpBroker("unsealed", FREQUENT, faults=True).start()
    client, wanted = broker.client(), [bytes([number]) * 30000 for number in range(40)]
    create(client, "t", {"segment.bytes": str(1 << 20)})
    wait_for(lambda: len(broker.manifests()) >= 2, "the first round")
    broker.fail("write_back", "/t-0/", "HOLD")
    for value in wanted:
        assert client.produce("t", batch([value]))[0] == 0
    wait_for(lambda: any(line["endOffset"] == len(wanted) for line in broker.look("show").of("partition")), "a round with both segments")
    assert client.delete_topic("t") == 0
    wait_for(lambda: not Path(broker.dir, "t-0").exists(), "the deletion")
    broker.work()
    wait_until_saved(broker)
    assert " log.damaged " not in broker.text() and " log.txnindex.rebuilt " not in broker.text()
    broker.undelete("t")
    assert broker.values("t") == wanted
    broker.stop()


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


def test_a_deleted_group_stays_deleted():
    """No round lies between the deletions. The group "idle" expires only because the topic's deletion has left it without offsets."""
    broker = BackedUpBroker("groups", [*SELDOM, "group.initial.rebalance.delay.ms=0"]).start()
    create(broker.client(), "t")
    broker.fill("t", 3)
    for group, protocol in ("classic", "classic"), ("consumer", "consumer"), ("idle", "classic"):
        broker.cli("consume", "t", "-G", group, "-c", "1", "-X", "auto.offset.reset=earliest", "-X", "group.protocol=" + protocol)
    for group in "classic", "consumer", "never-joined", "idle":
        assert broker.groups().commit(group, {("t", 0): 2}) == 0
    for group in "deleted-sharers", "sharers":
        set_share_offset(broker, group, 2)
    broker.stop()
    broker.start()
    take_store_away(broker)
    broker.cli("groups", "delete", "classic", "consumer", "never-joined", "deleted-sharers", "sharers")
    set_share_offset(broker, "sharers", 1)
    assert broker.client().delete_topic("t") == 0
    wait_for(lambda: not broker.positions("idle"), "the end of the position")
    broker.kill()
    broker.settings.append("offsets.retention.check.interval.ms=50")
    broker.start().wait_for_event(" group.expired ")
    bring_store_back(broker)
    wait_until_saved(broker)
    assert [(line["group"], line["offset"]) for line in broker.undelete("t").of("position")] == [("idle", 2), ("sharers", 1)]
    broker.kill()


def test_deleted_offsets_stay_deleted():
    """No round lies between the deletions. The group "kept" loses only its offset in a later topic of the same name."""
    def delete_offset(group):
        response = ask(broker.groups(), "OffsetDelete", 0, {"groupId": group, "topics": [{"name": "t", "partitions": [{"partitionIndex": 0}]}]})
        assert response["errorCode"] == response["topics"][0]["partitions"][0]["errorCode"] == 0

    broker = BackedUpBroker("offsets", SELDOM).start()
    for topic in "t", "other":
        create(broker.client(), topic)
    broker.fill("t", 3)
    for group in "kept", "deleted", "again":
        assert broker.groups().commit(group, {("t", 0): 2}) == 0
        set_share_offset(broker, "share-" + group, 2)
    set_share_offset(broker, "share-moved", 2)
    broker.stop()
    broker.start()
    take_store_away(broker)
    broker.cli("groups", "delete", "share-moved")
    set_share_offset(broker, "share-moved", 0, "other")
    for group in "deleted", "again":
        delete_offset(group)
        response = ask(broker.groups(), "DeleteShareGroupOffsets", 0, {"groupId": "share-" + group, "topics": [{"topicName": "t"}]})
        assert response["errorCode"] == response["responses"][0]["errorCode"] == 0
    set_share_offset(broker, "share-again", 1)
    assert broker.groups().commit("again", {("t", 0): 1}) == broker.client().delete_topic("t") == 0
    create(broker.client(), "t")
    assert broker.groups().commit("kept", {("t", 0): 0}) == 0
    delete_offset("kept")
    bring_store_back(broker)
    wait_until_saved(broker)
    found = {line["group"]: line["offset"] for line in broker.undelete("t").of("position")}
    assert found == {"kept": 2, "again": 1, "share-kept": 2, "share-again": 1}
    broker.kill()


def test_positions_stay_until_the_backup_knows_of_the_deletion():
    """Otherwise a round could have the topic without them."""
    broker = BackedUpBroker("ordered", FREQUENT, faults=True).start()
    client, groups = broker.client(), broker.groups()
    create(client, "t")
    broker.fill("t", 3)
    assert groups.commit("billing", {("t", 0): 2}) == 0
    broker.fail("rename", ".topic.unsaved", "HOLD")
    client.send_request("DeleteTopics", 1, {"timeoutMs": 30000, "topicNames": ["t"]})
    wait_for(lambda: glob.glob(broker.dir + "/t-0/.topic.unsaved*"), "the mark")
    assert broker.positions("billing") == {("t", 0): 2}
    broker.work()
    client.receive()
    assert [(line["group"], line["offset"]) for line in broker.undelete("t").of("position")] == [("billing", 2)]
    broker.kill()


def test_the_first_groups_may_be_newer_than_the_last_round():
    """That round has all records, but no topic of a coordinator."""
    broker = BackedUpBroker("first", SELDOM).start()
    create(broker.client(), "t")
    broker.fill("t", 3)
    broker.stop()
    broker.start()
    take_store_away(broker)
    assert broker.groups().commit("billing", {("t", 0): 2}) == 0
    set_share_offset(broker, "sharers", 1)
    producer = Producer(broker.client(), "pipeline", timeout_ms=900000)
    assert producer.send_position(broker.client(), "pipeline", "t", 3) == broker.client().delete_topic("t") == 0
    bring_store_back(broker)
    broker.undelete("t", "--dry-run")  # waits for the next round
    assert producer.end() == 0
    assert [(line["group"], line["offset"]) for line in broker.undelete("t").of("position")] == [("billing", 2), ("pipeline", 3), ("sharers", 1)]
    broker.kill()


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


def test_a_folder_that_a_crash_has_left_unmarked_is_saved_too():
    broker = BackedUpBroker("missed", SELDOM).start()
    create(broker.client(), "t", partitions=2)
    broker.stop()
    broker.start()
    take_store_away(broker)
    wanted = broker.fill("t", 1)
    broker.kill()
    shutil.copytree(broker.dir + "/t-0", broker.dir + "/t-0.%s-stray" % ("0" * 32))  # as an earlier reassignment leaves it
    wanted += broker.start().fill("t", 2)
    broker.fill("t", 2, partition=1)
    assert broker.client().delete_topic("t") == 0
    wait_for(lambda: len(deleted_folders(broker)) == 2, "the renames")
    broker.kill()
    (folder,) = glob.glob(broker.dir + "/t-0.*-delete")
    for mark in Path(folder).glob(".topic.*"):
        mark.unlink()
    os.rename(folder, broker.dir + "/t-0")
    bring_store_back(broker)
    wait_until_saved(broker.start())
    broker.undelete("t")
    assert (broker.values("t"), broker.offset("t", -1, 1)) == (wanted, 2)
    assert len(glob.glob(broker.dir + "/t-0.*-stray")) == 2
    broker.kill()


def test_the_last_of_several_deleted_topics_comes_back():
    broker = BackedUpBroker("several", SELDOM).start()
    wait_for(lambda: len(broker.manifests()) >= 2, "the first round")
    take_store_away(broker)
    for number in range(8):
        create(broker.client(), "t")
        wanted = broker.fill("t", 1, tag=b"%d-" % number)
        assert broker.client().delete_topic("t") == 0
    bring_store_back(broker)
    wait_until_saved(broker)
    broker.undelete("t")
    assert broker.values("t") == wanted
    broker.kill()


def test_a_folder_that_is_saved_late_hides_no_later_topic_and_undoes_no_erasure():
    broker = BackedUpBroker("late", SELDOM).start()
    for topic in "t", "people":
        create(broker.client(), topic)
    broker.stop()
    broker.start()
    take_store_away(broker)
    for topic, tag in ("t", b"old"), ("people", b"private"):
        broker.fill(topic, 1, tag=tag)
        assert broker.client().delete_topic(topic) == 0
    wait_for(lambda: len(deleted_folders(broker)) == 2, "the renames")
    broker.kill()
    for folder in deleted_folders(broker):  # as on a replica that is cut off from the store for longer
        shutil.copytree(folder, os.path.join(broker.dir + ".late", os.path.basename(folder)))
    bring_store_back(broker)
    wait_until_saved(broker.start())
    create(broker.client(), "t")
    wanted = broker.fill("t", 1, tag=b"new")
    assert broker.client().delete_topic("t") == 0
    wait_for(lambda: not deleted_folders(broker), "the folder goes")
    broker.stop()
    broker.look("erase", "people", "--execute")
    shutil.copytree(broker.dir + ".late", broker.dir, dirs_exist_ok=True)
    wait_until_saved(broker.start())
    broker.undelete("t")
    assert broker.values("t") == wanted
    broker.stop()
    assert not any(b"private" in content for content in broker.bucket_files().values())


def test_folders_that_are_removed_during_an_outage_never_reach_the_bucket():
    """The steps of services/backup/README.md, "Erase a topic while the store is down"."""
    def is_stored(tag):
        return any(tag in content for content in broker.bucket_files().values())

    broker = BackedUpBroker("destroyed", [*FREQUENT, "penstock.tier.stop.timeout.ms=0"]).start()
    for topic in "cards", "cards-eu":
        create(broker.client(), topic)
    broker.fill("cards", 1, tag=b"earlier")
    broker.wait_for_round()
    take_store_away(broker)
    broker.fill("cards", 1, tag=b"private")
    wanted = broker.fill("cards-eu", 1)
    for topic in "cards", "cards-eu":
        assert broker.client().delete_topic(topic) == 0
    wait_for(lambda: len(deleted_folders(broker)) == 2, "the renames")
    broker.stop()
    shutil.rmtree(*glob.glob(broker.dir + "/cards-0.*-delete"))
    broker.start()
    bring_store_back(broker)
    broker.undelete("cards-eu")
    assert broker.values("cards-eu") == wanted
    broker.wait_for_round()
    assert is_stored(b"earlier") and not is_stored(b"private")
    broker.look("erase", "cards", "--execute")
    broker.stop()
    assert not is_stored(b"earlier")


def test_an_erasure_waits_for_the_latest_deletions():
    broker = BackedUpBroker("awaited", FREQUENT).start()
    for number in range(3):  # the last round shows the first as deleted and the second as in use, and lacks the third
        create(broker.client(), "cards")
        broker.fill("cards", 1, tag=b"private")
        if number < 2:
            broker.wait_for_round()
        if number == 1:
            take_store_away(broker)
        assert broker.client().delete_topic("cards") == 0
    command = [os.path.join(BUILD, "penstock"), "bucket", "erase", broker.url + ".away", "cards", "--wait", "--execute"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as erase:
        try:
            assert "waiting for the next round" in erase.stdout.readline()
            os.symlink(broker.bucket + ".away", broker.bucket)
            status = erase.wait(120)
        finally:
            erase.kill()
        printed = erase.stdout.read()
    assert status == 0 and [line.split()[0] for line in printed.splitlines()] == ["erased"] * 3, printed
    broker.stop()
    files = broker.bucket_files()
    assert files and not any(b"private" in content for content in files.values())


def test_positions_and_job_states_outlast_compaction_during_an_outage():
    broker = BackedUpBroker("held", [*SELDOM, "log.cleaner.backoff.ms=20", "log.cleaner.min.cleanable.ratio=0.01",
                                     "log.cleaner.dedupe.buffer.size=1048576", "share.coordinator.state.topic.prune.interval.ms=20"]).start()
    broker.cli("queues", "create", "mail")
    create(broker.client(), "witness", COMPACTED)
    assert alter(broker.client(), TOPIC, "__consumer_offsets", {"internal.segment.bytes": "2000"})[0] == 0
    broker.stop()
    broker.start()
    take_store_away(broker)
    broker.cli("produce", "-t", "mail", "-X", "linger.ms=1000", stdin="first\nfinished\nlast\n")
    worker = Member(broker.client(), "mail", [(topic_id(broker.client(), "mail"), 0)])
    assert len(worker.take()) == 3 and worker.ack((1, 1, ACCEPT)) == 0
    worker.close()
    groups = broker.groups()
    assert groups.commit("billing", {("mail", 0): 2}) == 0
    broker.cli("queues", "delete", "mail")
    broker.wait_for_event(" backup.failed ")
    for _ in range(2):  # the cleaner has had its chance with the other logs
        assert all(groups.commit("other", {("witness", 0): offset}) == 0 for offset in range(40))
        assert all(broker.client().produce("witness", batch([bytes(1000)], keys=[b"k"]))[0] == 0 for _ in range(12))
        # The test counts records, because the number of emptied batches that stay depends on when the cleaner has run.
        wait_for(lambda: len(parse_batches(b"".join(broker.batches("witness")))) < 8, "a compaction")
    bring_store_back(broker)
    wait_until_saved(broker)
    broker.undelete("mail")
    assert broker.positions("billing") == {("mail", 0): 2} and broker.cli("queues", "receive", "mail", "-e", "--ack", "accept") == "first\nlast\n"
    wait_for(lambda: len(broker.batches("__consumer_offsets")) < 60, "the compaction goes on")
    broker.kill()


run(test_the_records_since_the_last_round_come_back, test_a_topic_that_no_round_has_seen_survives_an_outage_and_a_kill,
    test_a_damaged_mark_costs_no_record, test_a_folder_goes_once_the_backup_is_off_and_stays_if_it_cannot_be_read,
    test_a_folder_that_cannot_be_marked_goes_with_a_warning, test_a_folder_that_a_crash_has_left_unmarked_is_saved_too,
    test_the_last_of_several_deleted_topics_comes_back, test_a_folder_that_is_saved_late_hides_no_later_topic_and_undoes_no_erasure,
    test_folders_that_are_removed_during_an_outage_never_reach_the_bucket, test_positions_and_job_states_outlast_compaction_during_an_outage,
    test_positions_stay_until_the_backup_knows_of_the_deletion, test_deleted_offsets_stay_deleted,
    test_a_deleted_group_stays_deleted, test_the_first_groups_may_be_newer_than_the_last_round,
    test_a_segment_that_waited_for_its_seal_is_not_damaged,
    test_an_erasure_waits_for_the_latest_deletions)

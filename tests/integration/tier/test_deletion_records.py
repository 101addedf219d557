"""The coordinators record what they drop with a topic. Without that record, undelete takes the last round with the topic, and says so."""
import os
import shutil
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch, parse_batches
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.messages import ask
from tests.harness.old_situations import NOTHING_EXPIRES, left_by
from tests.harness.penstock import left_out, run, wait_for
from tests.harness.restoring import FREQUENT, KEEP_ROUNDS, BackedUpBroker, changed, flipped
from tests.harness.share_client import ACCEPT, Member, topic_id
from tests.harness.tiering import EARLIEST_LOCAL, LATEST
from tests.harness.transactions import Producer, patient, read_committed

HOURLY = [*KEEP_ROUNDS, "penstock.tier.backup.interval.ms=3600000"]
LARGE_VALUES = [bytes([index]) * 900000 for index in range(7)]
FILE = "penstock-deletions"
EXACT, OF_LAST_ROUND = ({"billing": 2}, False), ({"billing": 1}, True)


def during_an_outage(name: str, disk: Disk | None = None) -> BackedUpBroker:
    broker = BackedUpBroker(name, HOURLY, faults=True)
    broker.dir = disk.path + "/data" if disk else broker.dir
    return begin_outage(broker)


def begin_outage(broker: BackedUpBroker) -> BackedUpBroker:
    """The last round has the group at 1, and the group has committed 2 since."""
    create(broker.start().client(), "t")
    broker.fill("t", 3)
    assert broker.groups().commit("billing", {("t", 0): 1}) == 0
    broker.stop()
    broker.start()
    os.rename(broker.bucket, broker.bucket + ".away")
    assert broker.groups().commit("billing", {("t", 0): 2}) == 0
    return broker


def delete(broker: BackedUpBroker) -> None:
    assert broker.client().delete_topic("t") == 0
    wait_for(lambda: not broker.positions("billing"), "the end of the position")


def planned(broker: BackedUpBroker) -> tuple[dict[str, int], bool]:
    """Ends the outage. Returns the positions, and whether the command has warned."""
    if os.path.exists(broker.bucket + ".away"):
        os.rename(broker.bucket + ".away", broker.bucket)
    outcome = broker.undelete("t", "--dry-run")
    return {line["group"]: line["offset"] for line in outcome.of("position")}, "may repeat the records" in outcome.errors


def delete_offset(broker: BackedUpBroker) -> None:
    assert broker.groups().commit("former", {("t", 0): 1}) == 0
    assert ask(broker.groups(), "OffsetDelete", 0, {"groupId": "former", "topics": [
        {"name": "t", "partitions": [{"partitionIndex": 0}]}]})["errorCode"] == 0


def test_the_record_outlasts_a_kill_and_goes_with_an_erasure() -> None:
    broker = during_an_outage("killed")
    delete_offset(broker)
    assert len(parse_batches(b"".join(broker.batches("__consumer_offsets")))) == 4  # three commits and one tombstone
    delete(broker)
    broker.kill()
    assert planned(broker.start()) == EXACT
    wait_for(lambda: not Path(broker.dir, FILE).exists(), "the end of the file")
    delete_another(broker)
    assert not broker.has_logged("coordinator.deletion.unsaved")
    (record,) = broker.in_bucket("topics/t/*/deletion-*")
    for damage in flipped(60), lambda data: b"", lambda data: None:
        with changed(record, damage):
            assert planned(broker) == OF_LAST_ROUND
    broker.stop()
    broker.look("erase", "t", "--execute")
    assert not os.path.exists(record)


def test_the_record_outlasts_a_power_cut_that_the_tombstone_survives() -> None:
    """The group's entries are appended to the file. Once the tombstone is on the disk, they are the only copy of the position."""
    try:
        enter_mount_namespace()
        disk = Disk("disk", 128, "ext4")
    except Unavailable as why:
        return left_out(str(why))
    broker = during_an_outage("cut", disk=disk)
    delete(broker)
    wait_for(lambda: len(parse_batches(b"".join(broker.batches("__consumer_offsets")))) == 3, "two commits and the tombstone")
    wait_for(lambda: b"billing" in Path(broker.dir, FILE).read_bytes(), "the group's entries")
    broker.kill()
    for segment in Path(broker.dir).glob("__consumer_offsets-*/*.log"):
        with segment.open("rb") as file:
            os.fsync(file.fileno())
    disk.cut_power()
    broker.lose_power()
    assert planned(broker.start()) == EXACT
    return broker.kill()


def test_a_coordinator_that_was_killed_first_records_after_its_load() -> None:
    """The broker dies when it saves the file for the second time, with the group's entries."""
    broker = during_an_outage("early")
    broker.fail("pwritev", FILE, "KILL", 1)
    client = broker.client()
    client.send_request("DeleteTopics", 1, {"timeoutMs": 30000, "topicNames": ["t"]})
    broker.process.wait(120)
    broker.work()
    assert b"billing" not in Path(broker.dir, FILE).read_bytes() and planned(broker.start()) == EXACT
    broker.kill()


def test_a_deletion_waits_for_no_disk() -> None:
    """The record is still in memory, unless the broker is killed too. The file then lacks the group's entries, or is missing."""
    for error, passed, kills in ("ENOSPC", 0, False), ("HOLD", 0, False), ("ENOSPC", 0, True), ("EIO", 1, True):
        broker = during_an_outage("%s-%s" % (error, kills))
        broker.fail("pwritev", FILE, error, passed)
        delete(broker)
        if kills:
            broker.wait_for_event(" coordinator.deletion.unsaved ")
            broker.kill()
            broker.work()
            broker.start()
        assert planned(broker) == (OF_LAST_ROUND if kills else EXACT)
        broker.kill()


def test_a_stalled_file_delays_only_the_first_deletion() -> None:
    """A second for each would exceed the limit."""
    broker = during_an_outage("stalled")
    client, topics = broker.client(), ["t%d" % index for index in range(20)]
    for topic in topics:
        create(client, topic)
    broker.fail("rename", FILE, "HOLD")
    started = time.monotonic()
    assert all(client.delete_topic(topic) == 0 for topic in topics) and time.monotonic() - started < len(topics) - 1
    broker.kill()


def delete_another(broker: BackedUpBroker) -> None:
    create(broker.client(), "other")
    assert broker.groups().commit("audit", {("other", 0): 0}) == 0 and broker.client().delete_topic("other") == 0
    wait_for(lambda: not broker.positions("audit"), "the end of the position")


def await_saved_group(broker: BackedUpBroker, group: bytes) -> None:
    wait_for(lambda: Path(broker.dir, FILE).exists() and group in Path(broker.dir, FILE).read_bytes(), "the group in the file")


def test_a_deletion_appends_to_the_file_and_a_torn_end_costs_no_earlier_one() -> None:
    broker = during_an_outage("appended")
    delete(broker)
    await_saved_group(broker, b"billing")
    with Path(broker.dir, FILE).open("r+b") as file:
        delete_another(broker)
        await_saved_group(broker, b"audit")
        broker.kill()
        content = file.read()
        assert content.count(b"billing") == content.count(b"audit") == 1
        file.truncate(content.index(b"audit"))
    delete_another(broker.start())
    await_saved_group(broker, b"audit")
    assert planned(broker.restart()) == EXACT and not broker.has_logged("coordinator.deletion.unsaved")
    broker.kill()


def test_the_next_save_makes_up_for_a_failed_append() -> None:
    broker = during_an_outage("repeated")
    broker.fail("pwritev", FILE, "ENOSPC", 1)
    delete(broker)
    broker.wait_for_event(" coordinator.deletion.unsaved ").work()
    delete_another(broker)
    await_saved_group(broker, b"audit")
    assert planned(broker.restart()) == EXACT
    broker.kill()


def test_a_damaged_file_stops_no_start() -> None:
    broker = during_an_outage("damaged")
    delete(broker)
    broker.kill()
    os.truncate(Path(broker.dir, FILE), 100)
    assert planned(broker.start()) == OF_LAST_ROUND
    broker.kill()


def test_the_record_of_another_history_does_not_count() -> None:
    """An old copy of the disk has the topic again, and its group is deleted before the second deletion."""
    broker = during_an_outage("copied")
    broker.kill()
    shutil.copytree(broker.dir, broker.dir + ".old")
    delete(broker.start())
    assert planned(broker) == EXACT
    broker.lose_disk()
    os.rename(broker.dir + ".old", broker.dir)
    broker.start().cli("groups", "delete", "billing")
    broker.stop()
    broker.look("forget", broker.heads()[0], "--execute")
    delete(broker.start())
    assert planned(broker) == ({}, False)
    broker.kill()


def finish_one_job(broker: BackedUpBroker) -> None:
    broker.cli("queues", "create", "mail")
    broker.cli("produce", "-t", "mail", "-X", "linger.ms=1000", stdin="first\nfinished\nlast\n")
    worker = Member(broker.client(), "mail", [(topic_id(broker.client(), "mail"), 0)])
    assert len(worker.take()) == 3 and worker.ack((1, 1, ACCEPT)) == 0
    worker.close()


def test_a_queue_that_a_restore_has_left_out_keeps_its_job_states() -> None:
    broker = BackedUpBroker("restored", FREQUENT).start()
    broker.cli("queues", "create", "other")
    broker.cli("queues", "send", "other", "job")
    broker.cli("queues", "receive", "other", "-c", "1")
    before = broker.wait_for_round()
    finish_one_job(broker)
    assert broker.groups().commit("billing", {("mail", 0): 2}) == 0
    broker.stop()
    broker.come_back("--at", before)
    broker.wait_for_round()
    broker.undelete("mail")
    assert broker.positions("billing") == {("mail", 0): 2} and broker.cli("queues", "receive", "mail", "-e", "--ack", "accept") == "first\nlast\n"
    broker.kill()


def deleted_in_an_outage_by_0_7(broker: BackedUpBroker) -> None:
    begin_outage(broker)
    delete_offset(broker)
    broker.cli("consume", "t", "-G", "gone", "-c", "1", "-X", "auto.offset.reset=earliest", "-X", "group.protocol=consumer")
    broker.cli("groups", "delete", "gone")
    finish_one_job(broker)
    producer = Producer(broker.client(), "pipeline", False, 900000)
    assert patient(lambda: producer.send("t", [b"wrong"]), "a write")[0] == producer.end(False) == 0
    assert patient(lambda: producer.send("t", [b"open"]), "a write")[0] == producer.send_position(broker.client(), "pipeline", "t", 3) == 0
    delete(broker)
    broker.cli("queues", "delete", "mail")
    assert producer.end() == 0
    os.rename(broker.bucket + ".away", broker.bucket)
    broker.stop()


def test_the_state_is_inferred_for_a_deletion_by_release_0_7() -> None:
    broker = left_by(deleted_in_an_outage_by_0_7, BackedUpBroker("inferred", [*HOURLY, *NOTHING_EXPIRES]))
    assert planned(broker.start()) == ({"billing": 2, "pipeline": 3}, False)
    for topic in "t", "mail":
        broker.undelete(topic)
    assert read_committed(broker.client(), "t")[3:] == [b"open"] and broker.cli("queues", "receive", "mail", "-e", "--ack", "accept") == "first\nlast\n"
    broker.kill()


def half_undeleted_by_0_7(broker: BackedUpBroker) -> None:
    """The restore takes the topic's end beyond the gap that the half-filled log gets."""
    broker.start().create_tiered("t", {"internal.segment.bytes": "3000000"})
    assert all(broker.client().produce("t", batch([value]))[0] == 0 for value in LARGE_VALUES)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 6)
    broker.stop()
    broker.come_back("--at", "now")
    assert broker.client().produce("t", batch([b"after the restore"]))[0] == 0
    end = broker.offset("t", LATEST)
    assert broker.client().delete_topic("t") == 0
    broker.undelete("t", "--dry-run")
    with changed(broker.objects("t")[1], flipped(7)):
        broker.undelete("t", code=1)
    broker.stop()
    Path(broker.dir, "t-0", ".unknown-end.deleted").touch()
    broker.start()
    wait_for(lambda: 7 < broker.offset("t", LATEST) < end, "the gap")
    broker.stop()


def test_a_gap_that_release_0_7_has_left_is_not_taken_for_records() -> None:
    broker = BackedUpBroker("half", [*FREQUENT, *NOTHING_EXPIRES])
    broker.keeps_gaps = True
    left_by(half_undeleted_by_0_7, broker)
    assert "delete the topic, and run the command again" in broker.start().undelete("t", code=1).errors
    assert broker.client().delete_topic("t") == 0
    broker.undelete("t")
    assert read_committed(broker.client(), "t") == [*LARGE_VALUES, b"after the restore"]
    broker.kill()


run(test_the_record_outlasts_a_power_cut_that_the_tombstone_survives,
    test_a_stalled_file_delays_only_the_first_deletion, test_a_gap_that_release_0_7_has_left_is_not_taken_for_records,
    test_the_record_outlasts_a_kill_and_goes_with_an_erasure, test_a_coordinator_that_was_killed_first_records_after_its_load,
    test_a_deletion_appends_to_the_file_and_a_torn_end_costs_no_earlier_one, test_the_next_save_makes_up_for_a_failed_append,
    test_a_deletion_waits_for_no_disk, test_a_damaged_file_stops_no_start, test_the_record_of_another_history_does_not_count,
    test_a_queue_that_a_restore_has_left_out_keeps_its_job_states, test_the_state_is_inferred_for_a_deletion_by_release_0_7)

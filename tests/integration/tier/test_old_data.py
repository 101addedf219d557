"""A broker whose own files are old or lost leaves the only copy of the records in the store."""
import json
import os
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import BROKER, TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS, TieredBroker, value_at

HOUR_MS = 3600000


def with_history(name, settings=None, **more):
    """Returns a stopped broker whose topic t has three objects and one local record."""
    broker = TieredBroker(name, faults=True, **more).start()
    broker.create_tiered("t", settings)
    values = broker.fill("t", 13)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 12)
    broker.stop()
    return broker, values


def take_copy(broker):
    shutil.copytree(broker.dir, broker.dir + ".copy")


def put_copy_back(broker):
    shutil.rmtree(broker.dir)
    os.rename(broker.dir + ".copy", broker.dir)


def lose_saved_starts(broker):
    for name in "remote-log-checkpoint", ".manifest.deleted":
        Path(broker.dir, "t-0", name).unlink(missing_ok=True)


def a_log_without_checkpoint_and_manifest_keeps_its_start():
    broker, values = with_history("files")
    lose_saved_starts(broker)
    assert broker.start().offset("t", EARLIEST) == 0
    broker.let_rounds_pass()
    assert broker.restart().values("t") == values
    broker.stop()


def an_emptied_folder_deletes_no_object():
    broker, values = with_history("emptied")
    shutil.rmtree(broker.dir + "/t-0")
    os.mkdir(broker.dir + "/t-0")
    for _ in range(2):
        broker.restart().let_rounds_pass()
        assert len(broker.objects("t")) == 3
    assert broker.cli("consume", "t", "-o", "beginning", "-e", "-q").encode().splitlines() == values[:12]
    broker.stop()


def a_folder_that_was_given_up_is_reported_and_changes_nothing():
    broker, _ = with_history("folder", http=True)
    before = broker.objects("t", pattern="*")
    broker.give_up_folders("t")
    broker.start()
    wait_for(lambda: "stray_objects" in [one["check"] for one in broker.get("/dirs")["store"]["problems"]], "the health check")
    broker.let_rounds_pass()
    assert set(broker.objects("t", pattern="*")) >= set(before) and " backup.copy.kept " in broker.text()
    broker.stop()


def an_outdated_retention_waits_for_the_operator():
    """Only another topic shows that the copy is old."""
    broker, values = with_history("retention", {"retention.ms": str(HOUR_MS)})
    broker.start().create_tiered("busy")
    broker.stop()
    take_copy(broker)
    lost = broker.start().fill("busy", 5)
    broker.wait_for_offset("busy", EARLIEST_LOCAL, 4)
    broker.stop()
    assert " tier.data.old " not in broker.text()
    put_copy_back(broker)
    broker.shift_clock(2 * HOUR_MS)
    broker.start().let_rounds_pass()
    assert broker.offset("t", EARLIEST) == 0
    broker.restart().wait_for_event(" log.cleanup.paused ").let_rounds_pass()
    assert broker.values("t") == values
    exported = subprocess.check_output([BUILD + "/penstock", "dump", "--export", broker.objects("busy")[0]])
    assert [json.loads(line)["payload"].encode() for line in exported.splitlines()] == lost[:4]
    broker.resume_cleanup()
    broker.restart().wait_for_offset("t", EARLIEST, 12)
    broker.stop()


def a_later_manifest_pauses_retention():
    broker, _ = with_history("later")
    take_copy(broker)
    assert broker.start().client().delete_records("t", 1) == (0, 1)
    broker.wait_for_round()
    broker.stop()
    put_copy_back(broker)
    broker.start().wait_for_event(" log.cleanup.paused ").stop()


def a_restored_log_that_is_not_tiered_keeps_its_start():
    broker = BackedUpBroker("restored").start()
    create(broker.client(), "t", SMALL_SEGMENTS)
    values = broker.fill("t", 5)
    broker.wait_for_offset("t", EARLIEST_PENDING, 4)
    broker.stop()
    broker.come_back()
    for backs_up in "true", "false":
        broker.stop()
        lose_saved_starts(broker)
        broker.settings.append("penstock.tier.backup=" + backs_up)
        assert broker.start().offset("t", EARLIEST) == 0 and broker.values("t") == values
    broker.stop()


def restored_in_part(name):
    """Returns a running broker whose first four records are only in the bucket. All records have the same key."""
    broker = BackedUpBroker(name, ["log.cleaner.backoff.ms=20"]).start()
    create(broker.client(), "t", SMALL_SEGMENTS)
    values = [value_at(offset) for offset in range(5)]
    assert all(broker.client().produce("t", batch([value], keys=[b"k"]))[0] == 0 for value in values)
    broker.wait_for_offset("t", EARLIEST_PENDING, 4)
    broker.stop()
    broker.come_back()
    broker.resume_cleanup()
    assert broker.offset("t", EARLIEST_LOCAL) == 4
    return broker, values


def restored_and_then_compacted(name):
    broker, values = restored_in_part(name)
    assert alter(broker.client(), BROKER, "", {"log.cleanup.policy": "compact"})[0] == 0
    return broker, values


def compaction_is_refused_while_records_are_only_in_the_bucket():
    broker, values = restored_in_part("refused")
    for policy, error in ("compact", 40), ("delete,compact", 0), ("compact", 40):
        assert alter(broker.client(), TOPIC, "t", {"cleanup.policy": policy})[0] == error
    refusal = broker.offline("configs", "set", "-b", "127.0.0.1:%d" % broker.port, "-t", "t", "cleanup.policy=compact", code=1).stderr
    assert "penstock restore --download." in refusal
    assert alter(broker.client(), TOPIC, "t", {"cleanup.policy": "delete", "retention.ms": "-1"})[0] == 0
    broker.stop()
    broker.come_back("--download")
    broker.resume_cleanup()
    assert alter(broker.client(), TOPIC, "t", {"cleanup.policy": "compact"})[0] == 0
    wait_for(lambda: values[0] not in broker.batches("t")[0], "the compaction")
    broker.let_rounds_pass()
    untiered = {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true", "cleanup.policy": "compact"}
    assert alter(broker.client(), TOPIC, "witness", untiered)[0] == 0
    broker.stop()


def compaction_beside_retention_begins_when_the_records_in_the_bucket_are_gone():
    broker, values = restored_in_part("both")
    assert alter(broker.client(), TOPIC, "t", {"cleanup.policy": "compact,delete"})[0] == 0
    broker.fill("t", 8)
    assert broker.client().delete_records("t", 4)[0] == 0
    wait_for(lambda: values[4] not in broker.batches("t")[0], "the compaction")
    broker.stop()


def a_restored_topic_that_has_the_policy_already_takes_any_change():
    broker, _ = restored_and_then_compacted("already")
    for change in {"cleanup.policy": "compact"}, {"segment.ms": "3600000"}, {"cleanup.policy": "compact", "segment.ms": None}:
        assert alter(broker.client(), TOPIC, "t", change)[0] == 0
    with open(broker.dir + ".yaml", "w") as file:
        file.write("topics: [{name: t, partitions: 1, config: {cleanup.policy: compact, segment.ms: 7200000}}]")
    broker.cli("apply", file.name, "--execute")
    broker.stop()


def a_restored_log_keeps_its_start_under_compaction():
    broker, values = restored_and_then_compacted("compact")
    broker.stop()
    lose_saved_starts(broker)
    assert broker.start().offset("t", EARLIEST) == 0 and broker.values("t") == values
    broker.stop()


def a_restored_log_that_cannot_be_compacted_is_reported():
    broker, values = restored_and_then_compacted("reported")
    for policy in "compact", "delete", "compact":
        assert alter(broker.client(), BROKER, "", {"log.cleanup.policy": policy})[0] == 0
        wait_for(lambda policy=policy: ("t-0: its oldest records are only in the bucket" in broker.cli("cluster", "status")) == (policy == "compact"),
                 "the status")
    broker.wait_for_event(" log.compaction.failed ").stop()
    broker.come_back("--download")
    broker.resume_cleanup()
    wait_for(lambda: values[0] not in broker.batches("t")[0], "the compaction")
    assert values[4] in broker.batches("t")[-1] and "only in the bucket" not in broker.cli("cluster", "status")
    broker.stop()


def a_tiered_log_keeps_its_start_if_compaction_becomes_the_default():
    broker, values = with_history("default")
    lose_saved_starts(broker)
    broker.settings.append("log.cleanup.policy=compact")
    assert broker.start().offset("t", EARLIEST) == 0 and broker.values("t") == values
    broker.stop()


def a_log_that_was_compacted_looks_for_no_start_in_the_bucket():
    broker = BackedUpBroker("table", ["log.cleaner.backoff.ms=20"]).start()
    create(broker.client(), "t", {**SMALL_SEGMENTS, "cleanup.policy": "compact,delete"})
    broker.stop()
    broker.come_back()
    broker.resume_cleanup()
    broker.fill("t", 5)
    broker.wait_for_event(" log.compacted path=%s/t-0 " % broker.dir)
    assert broker.client().delete_records("t", 4) == (0, 4)
    wait_for(lambda: broker.segment_bases("t") == [4], "the first segment goes")
    broker.stop()
    lose_saved_starts(broker)
    os.remove(broker.dir + "/t-0/leader-epoch-checkpoint")
    assert broker.start().offset("t", EARLIEST) == 4 and not broker.has_logged("log.remote.checkpoint.missing")
    broker.stop()


def a_backup_outlives_the_first_segment_and_the_manifest():
    broker = BackedUpBroker("front").start()
    create(broker.client(), "t", SMALL_SEGMENTS)
    values = broker.fill("t", 5)
    broker.wait_for_offset("t", EARLIEST_PENDING, 4)
    broker.stop()
    lose_saved_starts(broker)
    os.remove(broker.dir + "/t-0/%020d.log" % 0)
    assert broker.start().offset("t", EARLIEST) == 0 and broker.values("t") == values
    broker.stop()


def a_pause_also_holds_back_delete_on_disable():
    broker, values = with_history("paused")
    client = broker.start().client()
    assert alter(client, BROKER, "", {"penstock.log.cleanup.paused": "true"})[0] == 0
    assert alter(client, TOPIC, "t", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})[0] == 0
    broker.create_tiered("witness")
    broker.fill("witness", 5)
    broker.wait_for_offset("witness", EARLIEST_PENDING, 4)
    assert broker.values("t") == values
    assert alter(client, BROKER, "", {"penstock.log.cleanup.paused": None})[0] == 0
    wait_for(lambda: not broker.objects("t"), "the deletion")
    broker.stop()


run(a_log_without_checkpoint_and_manifest_keeps_its_start, an_emptied_folder_deletes_no_object, a_folder_that_was_given_up_is_reported_and_changes_nothing,
    an_outdated_retention_waits_for_the_operator, a_later_manifest_pauses_retention, a_restored_log_that_is_not_tiered_keeps_its_start,
    a_restored_log_keeps_its_start_under_compaction, a_restored_log_that_cannot_be_compacted_is_reported,
    compaction_is_refused_while_records_are_only_in_the_bucket, compaction_beside_retention_begins_when_the_records_in_the_bucket_are_gone,
    a_restored_topic_that_has_the_policy_already_takes_any_change,
    a_log_that_was_compacted_looks_for_no_start_in_the_bucket, a_tiered_log_keeps_its_start_if_compaction_becomes_the_default,
    a_backup_outlives_the_first_segment_and_the_manifest, a_pause_also_holds_back_delete_on_disable)

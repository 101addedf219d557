"""The copies of compacted logs in a backup."""
import os

from tests.harness.admin import BROKER, TOPIC, alter, create
from tests.harness.batches import batch, parse_batches
from tests.harness.copying import COMPACTED, NEVER_CLEANED, SELDOM, WEEK, CopyingBroker
from tests.harness.penstock import run, wait_for
from tests.harness.relaying import now_ms
from tests.harness.schemas import Schemas, avro_record
from tests.harness.tiering import EARLIEST, EARLIEST_PENDING, LATEST, SMALL_SEGMENTS, value_at
from tests.harness.transactions import Producer, read_committed


def damage(path):
    with open(path, "r+b") as f:
        f.seek(500)
        f.write(b"!")


def comes_back_unchanged(broker):
    before = broker.offset("table", EARLIEST), broker.batches("table")
    broker.come_back()
    assert (broker.offset("table", EARLIEST), broker.batches("table")) == before
    assert not broker.has_logged("log.damaged")


def test_unchanged_segments_are_uploaded_once():
    broker = CopyingBroker("once", [SELDOM, WEEK, "penstock.tier.backup=false"]).start()
    create(broker.client(), "table", NEVER_CLEANED)
    broker.update(13)
    broker.stop()
    broker.settings.pop()
    for _ in range(2):
        broker.start()
        wait_for(lambda: broker.backup_age() == 0, "the first round")
        broker.update(6)
        broker.stop_completely()
    assert [broker.packed().count(value_at(offset)) for offset in range(12)] == [1] * 12
    os.unlink(max(broker.in_bucket("packs/*"), key=os.path.getsize))
    broker.start()
    wait_for(lambda: broker.backup_age() == 0, "the first round")
    comes_back_unchanged(broker)
    broker.stop()


def test_small_parts_are_merged():
    broker = CopyingBroker("merged").start_with_table({"cleanup.policy": "compact"}, 1)
    for _ in range(8):
        broker.update(1)
        broker.wait_for_round()
    wait_for(lambda: len(broker.in_bucket("packs/*")) <= 4, "few parts")
    comes_back_unchanged(broker)
    broker.stop()


def test_a_crash_during_compaction_leaves_a_consistent_copy():
    broker = CopyingBroker("compacting").start_with_table(COMPACTED, 30)
    wait_for(lambda: len(broker.batches("table")) < 20, "compaction")
    broker.update(60)
    since = now_ms()
    while all(int(name[:13]) <= since for name in broker.manifests()):
        broker.update(7)
    broker.come_back()
    end = broker.offset("table", LATEST)
    state = {key: value for _, key, value in parse_batches(b"".join(broker.batches("table")))}
    assert end >= 90 and state == {b"k" if offset % 5 else b"%d" % offset: value_at(offset) for offset in range(end)}
    assert not broker.has_logged("log.damaged")
    broker.stop()


def test_a_stop_saves_what_lies_behind_an_open_transaction():
    broker = CopyingBroker("open", [SELDOM]).start()
    client, expected = broker.client(), {}
    for topic, settings in ("table", NEVER_CLEANED), ("plain", SMALL_SEGMENTS):
        create(client, topic, settings)
        producer = Producer(client, topic)
        assert producer.send(topic, [b"aborted"])[0] == 0
        expected[topic] = broker.fill(topic, 5)
        assert producer.end(commit=False) == 0
        expected[topic] += broker.fill(topic, 9)
        assert Producer(client, "open-" + topic).send(topic, [b"open"])[0] == 0
        expected[topic] += broker.fill(topic, 9)
    broker.stop_completely()
    broker.settings.remove(SELDOM)
    assert all(line["isFinal"] for line in broker.come_back().of("partition"))
    for topic, values in expected.items():
        broker.batches(topic)  # waits for the downloads
        assert read_committed(broker.client(), topic) == values, topic
    broker.stop()


def test_damage_does_not_replace_a_good_copy():
    broker = CopyingBroker("damaged").start_with_table(NEVER_CLEANED, 6)
    good = broker.batches("table")
    broker.stop_completely()
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.settings.append("penstock.tier.backup=false")
    broker.start().update(9)
    broker.stop()
    os.rename(broker.bucket + ".away", broker.bucket)
    damage(broker.segments()[2])
    broker.settings.pop()
    assert "table-0 at offset 8" in broker.start().logged_lines(" backup.failed ")[0]
    assert broker.backup_age() is None
    broker.stop()
    assert broker.has_logged("backup.incomplete") and not broker.has_logged("backup.complete") and broker.process.returncode == 1
    assert not broker.come_back().partition("table")["isFinal"]
    assert broker.batches("table") == good
    broker.stop()


def test_an_accepted_loss_keeps_the_good_copy():
    broker = CopyingBroker("accepted").start_with_table(NEVER_CLEANED, 10)
    good = broker.batches("table")
    broker.stop_completely()
    damage(broker.segments()[1])
    broker.offline("recover", "--accept-loss", broker.dir + "/table-0")
    broker.start().update(1)
    kept = broker.manifest_in("stray_objects")
    broker.restart().let_rounds_pass()
    broker.stop()
    replaced = broker.in_bucket("manifests/*")[-1]
    broker.come_back()
    broker.resume_cleanup()
    wait_for(lambda: not os.path.exists(replaced), "the sweep")
    broker.let_rounds_pass()
    assert broker.in_bucket("manifests/*%s*" % kept[:16]) and broker.manifest_in("stray_objects") == kept
    broker.come_back("--head", kept)
    assert broker.batches("table") == good
    broker.stop()


def test_the_cleanup_policy_changes():
    broker = CopyingBroker("policy").start_with_table(NEVER_CLEANED, 6)
    assert alter(broker.client(), TOPIC, "table", {"cleanup.policy": "delete"})[0] == 0
    broker.update(6)
    broker.wait_for_offset("table", EARLIEST_PENDING, 8)
    wait_for(lambda: value_at(0) not in broker.packed(), "objects to replace the copy")
    broker.stop_completely()
    comes_back_unchanged(broker.start())
    assert alter(broker.client(), BROKER, "", {"log.cleanup.policy": "compact"})[0] == 0  # the restored topic itself refuses it
    assert alter(broker.client(), TOPIC, "table", {"cleanup.policy": None})[0] == 0
    broker.update(6)
    broker.wait_for_round()
    comes_back_unchanged(broker)
    broker.stop()


def test_removed_keys_stay_removed_after_the_compaction_has_ended():
    broker = CopyingBroker("uncompacted").start()
    create(broker.client(), "table", {**COMPACTED, "cleanup.policy": "delete"})
    for keys in [b"gone"], [b"gone", b"stays"]:  # compaction drops one batch, and rewrites the other
        assert broker.client().produce("table", batch(keys, keys=keys))[0] == 0
    broker.update(5)
    broker.wait_for_offset("table", EARLIEST_PENDING, 3)
    assert alter(broker.client(), TOPIC, "table", {"cleanup.policy": "compact"})[0] == 0
    assert broker.client().produce("table", batch([None], keys=[b"gone"]))[0] == 0
    wait_for(lambda: broker.update(5) or b"gone" not in b"".join(broker.batches("table")), "the end of the tombstone")
    broker.stop_completely()
    broker.settings.append("log.cleaner.enable=false")
    assert alter(broker.start().client(), TOPIC, "table", {"cleanup.policy": "delete"})[0] == 0
    for _ in range(2):
        broker.update(1)
        broker.let_rounds_pass()
        written = broker.batches("table")
        broker.stop_completely()
        broker.come_back()
        assert broker.batches("table") == written
    assert "tier.data.old" not in broker.text() and "tier.objects.stray" not in broker.text()
    broker.update(1)
    end = broker.offset("table", LATEST)
    assert broker.client().delete_records("table", end - 1)[0] == 0
    broker.update(5)
    broker.wait_for_offset("table", EARLIEST_PENDING, end)
    broker.kill()


def test_idle_partitions_are_reported_as_complete():
    broker = CopyingBroker("idle", [WEEK]).start_with_table(NEVER_CLEANED, 1)
    create(broker.client(), "plain", {}, 2)
    assert broker.client().produce("plain", batch([b"x"]))[0] == 0
    broker.wait_for_round()
    objects, since = broker.in_bucket("packs/*"), now_ms()
    wait_for(lambda: [(line["completeUpTo"] or 0) > since for line in broker.look("show").of("partition")] == [True] * 3, "a later round")
    assert broker.in_bucket("packs/*") == objects
    broker.stop()


def test_metadata_and_schemas_do_not_wait_for_a_round():
    broker = CopyingBroker("metadata", [SELDOM, WEEK]).start()
    wait_for(lambda: broker.backup_age() == 0, "the first round")

    def ends():
        return {line["topic"]: line["endOffset"] for line in broker.look("show").of("partition")}

    create(broker.client(), "new")
    wait_for(lambda: "new" in ends(), "the topic")
    for name in "A", "B":
        Schemas(broker).register(name, avro_record(name, "x"))
        wait_for(lambda: ends().get("_schemas") == broker.offset("_schemas", LATEST), "a copy of the schemas")
    broker.kill()


if __name__ == "__main__":
    run(test_unchanged_segments_are_uploaded_once, test_small_parts_are_merged, test_a_crash_during_compaction_leaves_a_consistent_copy,
        test_a_stop_saves_what_lies_behind_an_open_transaction, test_damage_does_not_replace_a_good_copy, test_the_cleanup_policy_changes,
        test_idle_partitions_are_reported_as_complete, test_an_accepted_loss_keeps_the_good_copy, test_metadata_and_schemas_do_not_wait_for_a_round,
        test_removed_keys_stay_removed_after_the_compaction_has_ended)

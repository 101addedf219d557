"""Clones, old copies, rehearsals and upgrades share a bucket with the original, and cannot harm it."""
import shutil
import time
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.copying import NEVER_CLEANED, SELDOM, WEEK, CopyingBroker
from tests.harness.old_buckets import state_of, unpack
from tests.harness.penstock import run, wait_for
from tests.harness.stores import HELD, S3Mock
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING


def with_copy(name: str, *settings: str) -> tuple[CopyingBroker, CopyingBroker, list[bytes]]:
    """Returns two stopped brokers with the same data, and the values of their tiered topic t."""
    original = CopyingBroker(name, [WEEK]).start_with_table(NEVER_CLEANED, 3)
    original.create_tiered("t")
    values = original.fill("t", 9)
    original.wait_for_offset("t", EARLIEST_LOCAL, 8)
    original.stop_completely()
    copy = CopyingBroker(name + "-copy", settings, bucket=original.bucket)
    shutil.copytree(original.dir, copy.dir)
    return original, copy, values


def a_clone_that_deletes_everything_harms_nobody() -> None:
    original, clone, values = with_copy("clone")
    original.start().wait_for_round()
    clone.start().resume_cleanup()
    clone.fill("t", 8, tag=b"clone")
    clone.wait_for_offset("t", EARLIEST_LOCAL, 16)
    values += original.fill("t", 8)
    original.wait_for_offset("t", EARLIEST_LOCAL, 16)
    assert clone.client().delete_topic("t") == clone.client().delete_topic("table") == 0
    clone.let_rounds_pass()
    assert clone.manifest_in("bucket_taken")[:16] != original.manifest_in("bucket_taken")[:16]
    clone.stop()
    assert original.restart().values("t") == values and " tier.data.old " not in original.text()
    original.offline("bucket", "forget", original.url, original.manifest_in("bucket_taken"), "--execute")
    wait_for(lambda: not original.problems(), "good health")
    original.come_back()
    assert original.values("t") == values and len(original.values("table")) == 3
    original.stop()


def a_clone_does_not_overwrite_a_segment_with_the_same_last_batch() -> None:
    original, clone, common = with_copy("twin", WEEK)
    now_ms = int(time.time() * 1000)

    def replay(broker: CopyingBroker, tag: bytes) -> list[bytes]:
        values = broker.fill("t", 2, tag=tag, timestamp=now_ms) + broker.fill("t", 2, timestamp=now_ms)
        broker.wait_for_offset("t", EARLIEST_PENDING, 12)
        return common + values

    wanted = replay(original.start(), b"o")
    original.wait_for_offset("t", EARLIEST_LOCAL, 12)
    cloned = replay(clone.start(), b"c")
    clone.resume_cleanup()
    clone.wait_for_offset("t", EARLIEST_LOCAL, 12)
    assert original.values("t") == wanted and clone.restart().values("t") == cloned
    original.stop()
    clone.stop()


def simultaneous_uploads_with_one_name_both_survive() -> None:
    store = S3Mock()
    original, clone = (CopyingBroker(name, [*store.settings(), WEEK], environment=store.environment()) for name in ("racing", "racing-copy"))
    original.start().create_tiered("t")
    original.stop_completely()
    shutil.copytree(original.dir, clone.dir)
    now_ms, values = int(time.time() * 1000), {}
    store.fail(HELD, "PUT", ".seg")
    for broker, tag in (original, b"o"), (clone, b"c"):
        values[broker] = broker.start().fill("t", 2, tag=tag, timestamp=now_ms) + broker.fill("t", 3, timestamp=now_ms)
        wait_for(lambda: store.count("PUT", ".seg") == len(values), "the upload")
    store.release()
    clone.resume_cleanup()
    for broker in original, clone:
        broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    for broker in original, clone:
        assert broker.values("t") == values[broker]
    wait_for(lambda: not any("/claims/" in key for key in store.keys()), "the deletion of the claim that has lost")
    original.kill()
    clone.kill()
    store.stop()


def an_unreadable_head_is_not_called_a_copy() -> None:
    broker = CopyingBroker("unreadable", [WEEK]).start_with_table(NEVER_CLEANED, 3)
    broker.stop_completely()
    newest = Path(max(broker.in_bucket("manifests/*")))
    newest.with_name(newest.name.split("-")[0] + "-0123456789abcdef-1-1").write_bytes(b"damaged")
    broker.start()
    wait_for(lambda: " tier.rival " in broker.text(), "the warning")
    assert "0123456789abcdef-1 cannot be read" in broker.text() and "another copy" not in broker.text()
    broker.kill()


def a_period_below_the_interval_does_not_expose_a_running_original() -> None:
    original, clone, values = with_copy("short")
    shutil.rmtree(clone.dir)
    original.settings += [SELDOM, "penstock.tier.delete.delay.ms=0"]
    for path in original.in_bucket("manifests/*"):  # they have the period of a week
        Path(path).unlink()
    original.start()
    wait_for(lambda: original.backup_age() == 0, "the first round")
    with original.suspended():
        shutil.copytree(original.dir, clone.dir)
    assert clone.start().client().delete_topic("t") == 0
    clone.let_rounds_pass()
    assert clone.client().delete_topic("witness") == 0
    clone.wait_for_event(" tier.topic.deleted topic=witness ").stop()
    assert original.values("t") == values
    original.stop_completely()


def an_old_copy_undoes_mistakes_and_both_histories_restore() -> None:
    original, copy, values = with_copy("old", WEEK)
    assert alter(original.start().client(), TOPIC, "t", {"retention.ms": "7"})[0] == original.client().delete_topic("table") == 0
    create(original.client(), "later")
    original.wait_for_offset("t", EARLIEST, 9)
    original.stop_completely()
    head = copy.start().manifest_in("bucket_taken")
    copy.stop_completely()
    original.lose_disk()
    assert original.restore("--head", head, "--rehearse").partition("later")
    copy.offline("bucket", "forget", copy.url, head, "--execute")
    copy.come_back()
    assert copy.values("t") == values and len(copy.values("table")) == 3
    copy.stop()


def an_old_copy_uploads_an_erased_topic_again() -> None:
    original = CopyingBroker("erased", [WEEK, "penstock.tier.backup=false"]).start()
    for topic in "kept", "gone":  # they will share a pack
        create(original.client(), topic)
        original.fill(topic, 2, tag=topic.encode())
    original.settings.pop()
    original.restart().stop_completely()
    copy = CopyingBroker("erased-copy", [WEEK], bucket=original.bucket)
    shutil.copytree(original.dir, copy.dir)
    assert original.start().client().delete_topic("gone") == 0
    original.stop_completely()
    original.look("erase", "gone", "--execute")
    assert b"gone1 " not in copy.packed()
    copy.start().stop_completely()
    assert b"gone1 " in copy.packed()


def kills_need_no_operator() -> None:
    broker = CopyingBroker("kills", [WEEK], faults=True).start_with_table(NEVER_CLEANED, 3)
    for step in range(0, 30, 3):
        broker.fail("*", "[-.]bucket", "KILL", after=step)
        broker.process.wait(30)
        broker.work()
        broker.start().update(1)
    for _ in range(2):
        broker.wait_for_round()
    assert not broker.problems() and " tier.data.old " not in broker.text() and " tier.rival " not in broker.text()
    assert broker.come_back().partition("table")["endOffset"] == 13
    broker.stop()


def a_rehearsal_changes_nothing() -> None:
    original, trial, values = with_copy("rehearsal")

    def contents() -> dict[Path, int]:
        return {path: path.stat().st_mtime_ns for path in Path(original.bucket).rglob("*")}

    before = contents()
    Path(trial.dir, "penstock-rehearsal").touch()
    values += trial.start().fill("t", 8)
    assert trial.restart().values("t") == values and list(trial.problems()) == ["backup_behind"] and trial.backup_age() is None
    assert trial.client().delete_topic("t") == 0
    trial.stop()
    assert contents() == before and " tier.failed " not in trial.text()


def an_upgrade_serves_the_old_objects_and_sweeps_the_old_layout() -> None:
    broker, state = unpack("stopped", "upgraded", ["penstock.tier.delete.delay.ms=0", "penstock.tier.backup.interval.ms=200"])
    segments = broker.objects("tiered") + broker.objects("orders")
    assert state_of(broker.start()) == state
    wait_for(lambda: not any(map(broker.in_bucket, ["metadata/*", "progress/*/*", "topics/*/*/copies/*/*", "topics/deleted/*/*/*"])), "the sweep")
    assert broker.objects("tiered") + broker.objects("orders") == segments and not broker.get("/dirs")["store"]["problems"]
    assert " tier.data.old " not in broker.text()
    broker.come_back()
    assert state_of(broker) == state
    broker.stop()


def an_upgrade_on_an_empty_disk_keeps_the_old_backup() -> None:
    broker, state = unpack("stopped", "emptied", ["penstock.tier.delete.delay.ms=0", "penstock.tier.backup.interval.ms=200", "penstock.cluster.id=shop"])
    broker.lose_disk()
    broker.start().wait_for_event(" backup.metadata.kept ")
    wait_for(lambda: not broker.in_bucket("progress/*/*"), "the sweep")
    broker.stop()
    broker.come_back("--head", "legacy-1-0")
    assert state_of(broker) == state
    broker.stop()


def an_upgrade_completes_a_deletion_that_only_the_disk_knows() -> None:
    broker, _ = unpack("stopped", "noted", ["penstock.tier.delete.delay.ms=0", "penstock.tier.backup.interval.ms=200"])
    Path(*broker.in_bucket("deleted/*")).unlink()
    assert broker.objects("deleted")
    broker.start()
    wait_for(lambda: not broker.objects("deleted"), "the sweep")
    assert not Path(broker.dir, "penstock-tier-deleted-topics").exists()
    broker.stop()


run(a_clone_that_deletes_everything_harms_nobody, an_old_copy_undoes_mistakes_and_both_histories_restore, kills_need_no_operator,
    a_rehearsal_changes_nothing, an_upgrade_serves_the_old_objects_and_sweeps_the_old_layout,
    a_period_below_the_interval_does_not_expose_a_running_original, an_upgrade_on_an_empty_disk_keeps_the_old_backup,
    an_old_copy_uploads_an_erased_topic_again, an_upgrade_completes_a_deletion_that_only_the_disk_knows,
    a_clone_does_not_overwrite_a_segment_with_the_same_last_batch, an_unreadable_head_is_not_called_a_copy,
    simultaneous_uploads_with_one_name_both_survive)

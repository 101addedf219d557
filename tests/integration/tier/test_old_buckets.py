"""Buckets from before the manifests still serve, verify and restore."""
import contextlib
import os
import shutil
import time
from pathlib import Path

from tests.harness.old_buckets import records_of, state_of, unpack
from tests.harness.penstock import run
from tests.harness.restoring import changed, flipped


def check_restore(broker, state, *flags):
    before = broker.bucket_files()
    broker.lose_disk()
    outcome = broker.restore(*flags)
    assert broker.bucket_files() == before
    assert state_of(broker.start()) == state, (state_of(broker), state)
    broker.stop()
    return outcome


def test_an_upgraded_broker_serves_and_continues_its_bucket():
    for fixture in "stopped", "killed":
        broker, state = unpack(fixture, "upgraded-" + fixture)
        assert state_of(broker.start()) == state
        broker.stop()
        assert broker.look("verify").lines[-1]["isOneMoment"]
        assert "only head" in broker.look("forget", broker.heads()[-1], "--execute", code=1).errors
        check_restore(broker, state)


def test_a_restore_gives_everything_back():
    for fixture in "stopped", "killed", "cluster":
        broker, state = unpack(fixture, "restored-" + fixture)
        broker.look("verify")
        check_restore(broker, state)
    check_restore(broker, state)  # from its first manifests


def test_a_download_needs_no_bucket():
    broker, state = unpack("killed", "downloaded", ["penstock.tier.url=", "penstock.tier.backup=false"])
    check_restore(broker, state, "--download")


def test_a_deleted_topic_comes_back():
    broker, state = unpack("stopped", "deleted")
    broker.lose_disk()
    assert [(line["topic"], line["reason"]) for line in broker.restore("--dry-run").of("omitted")] == [("deleted", "deleted")]
    uploaded_ms = int(max(map(os.path.getmtime, broker.objects("deleted"))) * 1000) + 1
    refusal = broker.restore("--at", str(uploaded_ms), code=1).errors
    assert "table-0 has no complete backup" in refusal and "modification times" in refusal
    assert broker.restore("--dry-run", "--at", str(uploaded_ms), "--topic", "deleted").partition("deleted")["endOffset"] == 16
    broker.restore()
    broker.start().undelete("deleted")
    assert records_of(broker, "deleted") == state["records"]["orders"]
    broker.kill()


def test_the_history_that_went_on_is_restored():
    for fixture in "strays", "undone":
        assert check_restore(*unpack(fixture, fixture)).partition("orders")["divergedObjects"] == 1


def test_an_earlier_rehearsal_needs_a_choice():
    broker, state = unpack("rehearsed", "rehearsed")
    broker.lose_disk()
    assert "--head" in broker.restore(code=1).errors and "--head" in broker.look("verify", code=1).errors
    assert broker.heads() == ["legacy-2-0", "legacy-1-0"]
    assert broker.restore("--dry-run", "--head", "legacy-2-0").partition("orders")["endOffset"] == 4
    check_restore(broker, state, "--head", "legacy-1-0")


def test_a_start_on_an_empty_disk_needs_a_choice():
    broker, state = unpack("timelines", "timelines")
    broker.lose_disk()
    assert "--timeline 0" in broker.restore(code=1).errors and "no timeline 2" in broker.restore("--timeline", "2", code=1).errors
    assert broker.restore("--timeline", "1", "--dry-run").partition("orders")["endOffset"] == 1
    assert check_restore(broker, state, "--timeline", "0").partition("orders")["isFinal"]


def test_an_upgrade_on_an_empty_disk_needs_a_choice():
    broker, state = unpack("stopped", "emptied", ["penstock.cluster.id=shop"])
    broker.lose_disk()
    broker.start().stop()
    broker.lose_disk()
    for outcome in broker.restore(code=1), broker.look("verify", code=1), broker.look("show"):
        assert "legacy-1-0" in outcome.errors
    check_restore(broker, state, "--head", "legacy-1-0")


def test_an_upgrade_on_an_old_disk_pauses_the_sweep():
    for later_records in 0, 20:
        broker, _ = unpack("stopped", "behind-%d" % later_records)
        snapshot = broker.in_bucket("metadata/*")[-1]
        start, offset, *rest = snapshot.rsplit("-", 3)
        os.rename(snapshot, "-".join([start, "%020d" % (int(offset) + later_records), *rest]))
        broker.start().stop()
        assert broker.has_logged("tier.data.old") == (later_records > 0)


def test_a_time_before_the_upgrade_needs_the_later_authorizer():
    broker, _ = unpack("cluster", "secured")  # the cluster had no authorizer, and this broker has one
    before = "--dry-run", "--at", str(int(time.time() * 1000))
    assert not broker.come_back().lines[-1]["needsAuthorizer"]
    broker.stop()
    broker.lose_disk()
    summary = broker.restore(*before).lines[-1]
    assert summary["needsAuthorizer"] and not summary["isOneMoment"]


def test_an_upgraded_copy_does_not_hide_the_original():
    broker, _ = unpack("stopped", "copy")
    broker.start().stop()
    broker.lose_disk()
    report = broker.in_bucket("progress/*/*")[-1]
    os.rename(report, "%s-%d-1" % (report.rsplit("-", 2)[0], int(time.time() * 1000) + 1))
    assert "legacy-1-0" in broker.restore(code=1).errors
    assert not broker.restore("--head", "legacy-1-0").lines[-1]["isOneMoment"]


def test_tiered_records_come_back_without_a_backup_or_an_owner():
    broker, state = unpack("tiered", "tiered")
    shutil.rmtree(*broker.in_bucket("owner"))
    broker.lose_disk()
    broker.look("verify")
    assert "--accept-loss" in broker.restore(code=1).errors
    del state["records"]["tiered"][12:]
    check_restore(broker, state, "--unknown-topics")


def test_verify_finds_each_missing_or_changed_object():
    broker, _ = unpack("stopped", "verified")
    broker.lose_disk()
    first, second, *_, last = broker.objects("orders")
    for path in broker.in_bucket("topics/table/*/copies/0/list-*")[:-1]:
        os.unlink(path)
    for path in first, second, last, *broker.in_bucket("topics/table/*/copies/0/*"):
        for verb, change in ("show", lambda _: None), ("verify", flipped(7)), ("verify", flipped(-9)), ("show", lambda data: data[:30]):
            with changed(path, change):
                (line,) = broker.look(verb, "-q", code=1).of("partition")
                assert "/%s/" % line["topic"] in path, line
    shutil.copytree(os.path.dirname(first), os.path.dirname(first) + "7")  # no broker writes the folder 07
    assert len(broker.look("show", "orders").of("partition")) == 2
    for change in flipped(100), lambda _: None:
        with contextlib.ExitStack() as stack:
            for path in broker.in_bucket("metadata/*"):
                stack.enter_context(changed(path, change))
            assert "metadata" in broker.look("verify", code=1).errors and "metadata" in broker.restore(code=1).errors
    report = Path(broker.in_bucket("progress/*/*")[-1])
    report.write_bytes(b"damaged")
    assert "delete that object" in broker.restore(code=1).errors
    report.unlink()
    assert broker.offline("bucket", "verify", "-q", broker.url).stdout == ""


def test_a_loss_takes_only_its_own_records():
    broker, state = unpack("stopped", "gap")
    _, second, _, last = map(Path, broker.objects("orders"))
    second.unlink()
    last.write_bytes(flipped(-9)(last.read_bytes()))
    state["records"]["orders"] = state["records"]["orders"][:4] + state["records"]["orders"][8:12]
    state["positions"]["orders-0"] = 12
    check_restore(broker, state, "--accept-loss")
    check_restore(broker, state)


def test_the_metadata_of_an_earlier_generation_needs_consent():
    broker, _ = unpack("killed", "outdated")
    broker.lose_disk()
    for path in broker.in_bucket("metadata/snapshot-0002-*"):
        os.unlink(path)
    assert "is missing" in broker.look("verify", code=1).errors and "delete progress/" in broker.restore(code=1).errors
    shutil.rmtree(*broker.in_bucket("progress"))
    assert broker.restore().partition("orders")["endOffset"] == 22


def test_a_clock_that_was_ahead_hides_no_loss():
    broker, state = unpack("clock", "clock")
    with changed(broker.objects("orders")[-1], lambda _: None):
        assert broker.look("show", code=1).partition("orders")["problems"] == ["offsets 3 to 3 are missing"]
    check_restore(broker, state)


def test_the_metadata_is_older_than_the_topics():
    broker, state = unpack("grown", "grown")
    broker.lose_disk()
    assert [(line["topic"], line["reason"]) for line in broker.restore("--dry-run").of("omitted")] == [("young", "unknown")]
    check_restore(broker, state, "--unknown-topics")


run(test_an_upgraded_broker_serves_and_continues_its_bucket, test_a_restore_gives_everything_back, test_a_download_needs_no_bucket,
    test_a_deleted_topic_comes_back, test_the_history_that_went_on_is_restored, test_an_earlier_rehearsal_needs_a_choice,
    test_a_start_on_an_empty_disk_needs_a_choice, test_an_upgraded_copy_does_not_hide_the_original,
    test_tiered_records_come_back_without_a_backup_or_an_owner, test_verify_finds_each_missing_or_changed_object,
    test_a_loss_takes_only_its_own_records, test_the_metadata_of_an_earlier_generation_needs_consent,
    test_a_clock_that_was_ahead_hides_no_loss, test_the_metadata_is_older_than_the_topics, test_an_upgrade_on_an_empty_disk_needs_a_choice,
    test_a_time_before_the_upgrade_needs_the_later_authorizer, test_an_upgrade_on_an_old_disk_pauses_the_sweep)

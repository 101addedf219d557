"""Damaged buckets, interrupted restores and wrong command lines."""
import contextlib
import os
import shutil
import signal
import subprocess
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import TMP, run, wait_for
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, changed, flipped
from tests.harness.tiering import EARLIEST_PENDING, SMALL_SEGMENTS
from tests.harness.transactions import Producer, read_committed

original = BackedUpBroker("original", ["penstock.tier.chunk.bytes=3500", "penstock.tier.backup=false"]).start()
create(original.client(), "orders", SMALL_SEGMENTS)
create(original.client(), "table", {"cleanup.policy": "compact"})
original.fill("orders", 18)
assert original.client().produce("table", batch([b"t" * 50000], keys=[b"k"]))[0] == 0
ORDERS = original.batches("orders")
original.stop()
original.settings[-1:] = KEEP_ROUNDS
original.start().wait_for_offset("orders", EARLIEST_PENDING, 16)
original.stop()


def with_that_backup(name):
    return BackedUpBroker(name, bucket=shutil.copytree(original.bucket, os.path.join(TMP, name + ".bucket")))


def damage_packs(broker, text):
    for path in map(Path, broker.in_bucket("packs/*")):
        path.write_bytes(path.read_bytes().replace(text, text.upper()))


def test_verify_finds_each_missing_or_changed_object():
    broker = with_that_backup("verified")
    first, second, *_, last = broker.objects("orders")
    for path in first, second, last:
        for verb, change in ("show", lambda _: None), ("verify", flipped(7)), ("verify", flipped(-9)), ("show", lambda data: data[:30]):
            with changed(path, change):
                assert [line["topic"] for line in broker.look(verb, "-q", code=1).of("partition")] == ["orders"]
    for folder in "manifests/", "packs/":
        for change in lambda data: data[:30], lambda _: None:
            with contextlib.ExitStack() as stack:
                for path in broker.in_bucket(folder + "*"):
                    stack.enter_context(changed(path, change))
                for outcome in broker.look("show", code=1), broker.look("verify", code=1), broker.restore(code=1):
                    assert folder in outcome.errors + str(outcome.lines), outcome.errors
    shutil.rmtree(*broker.in_bucket("owner"))
    assert broker.offline("bucket", "verify", "-q", broker.url).stdout == ""
    damage_packs(broker, b"tttt")
    assert [line["topic"] for line in broker.look("verify", "-q", code=1).of("partition")] == ["table"]


def test_verify_fails_until_a_tiering_broker_has_made_its_first_backup():
    broker = BackedUpBroker("first", [*KEEP_ROUNDS, "penstock.tier.backup=false"]).start()
    create(broker.client(), "orders")
    broker.fill("orders", 1)
    wait_for(lambda: len(broker.in_bucket("manifests/*")) > 1, "a round")
    broker.stop()
    broker.look("verify")
    broker.settings.pop()
    broker.start().stop()
    its_run = broker.heads()[-1][:16]
    with contextlib.ExitStack() as stack:
        for path in broker.in_bucket("manifests/*%s*" % its_run):
            if not path.endswith("-1-1"):  # only the opening has arrived
                stack.enter_context(changed(path, lambda _: None))
        assert "first backup" in broker.look("verify", code=1).errors
        assert broker.offline("bucket", "verify", broker.url, code=1).stdout.endswith("; the first backup is unfinished\n")
    assert broker.look("verify").partition("orders")["endOffset"] == 1


def test_a_loss_needs_consent_and_leaves_a_gap():
    broker = with_that_backup("gap")
    os.unlink(broker.objects("orders")[1])
    damage_packs(broker, b"tttt")
    refused = broker.restore(code=1)
    assert "--accept-loss" in refused.errors and "offsets 4 to 7 are missing" in refused.partition("orders")["problems"]
    assert not os.path.exists(broker.dir)
    assert broker.restore("--accept-loss").partition("orders")["completeUpTo"] is None
    assert broker.start().batches("orders") == ORDERS[:4] + ORDERS[8:]
    assert broker.client().produce("table", batch([b"new"], keys=[b"k"])) == (0, 1)
    broker.stop()
    broker.look("verify")
    broker.come_back()
    assert broker.batches("orders") == ORDERS[:4] + ORDERS[8:] and len(broker.batches("table")) == 1
    broker.kill()


def test_a_lost_part_reveals_no_aborted_record():
    broker = BackedUpBroker("parts", KEEP_ROUNDS).start()
    for topic in "plain", "payments":
        create(broker.client(), topic)
    producer = Producer(broker.client(), "shop")
    values = [b"first" * 10000, b"lost" * 1000, b"last"]  # a part is merged only with one of a similar size
    for value, commit in zip(values, (None, False, True), strict=True):
        producer.client = broker.client()
        assert producer.client.produce("plain", batch([value]))[0] == 0
        wait_for(lambda value=value: producer.send("payments", [value])[0] == 0, "the transaction")
        assert commit is None or producer.end(commit) == 0
        broker.remember_bucket()
    broker.stop()
    damage_packs(broker, b"lost")
    assert broker.come_back("--accept-loss").partition("payments")["endOffset"] == 1
    assert read_committed(broker.client(), "plain") == values[::2] and read_committed(broker.client(), "payments") == []
    broker.kill()


def test_an_interrupted_restore_starts_no_broker():
    broker = with_that_backup("interrupted")
    for handling, code in ("", -signal.SIGXFSZ), ("trap '' XFSZ;", 1):  # killed in a write; a failed write
        broker.restore("--rehearse", "--download", code=code, wrapper=("bash", "-c", handling + 'ulimit -c 0 -f 20; exec "$@"', "-"))
        assert os.path.exists(broker.dir + "/orders-0")
        assert broker.launch().process.wait(60) != 0 and "run penstock restore again" in broker.text(broker.log_offset)
    broker.restore()
    assert broker.segment_bases("orders") == [16]
    assert "not empty" in broker.restore(code=1).errors
    assert broker.start().batches("orders") == ORDERS and len(broker.batches("table")) == 1
    broker.kill()
    subprocess.run("rm -r -- *", shell=True, cwd=broker.dir, check=True)
    assert os.path.exists(broker.dir + "/.reserve")
    broker.restore()


def test_an_interrupted_promotion_can_end_either_way():
    broker = with_that_backup("promoted")
    broker.restore()
    single = sorted(os.listdir(broker.dir))
    broker.lose_disk()
    broker.restore("--promote")
    promoted = sorted(os.listdir(broker.dir))
    for flags in ("--promote",), ():
        Path(broker.dir, "meta.properties").write_text("version=restoring\n")  # as before the last step
        broker.restore(*flags)
        assert sorted(os.listdir(broker.dir)) == (promoted if flags else single)
    assert broker.start().batches("orders") == ORDERS
    broker.kill()


def test_a_promotion_does_not_lift_suspended_acls():
    broker = BackedUpBroker("suspended").start()
    broker.cli("cluster", "defaults", "penstock.acls.suspended=true", "--execute")
    broker.stop()
    broker.lose_disk()
    assert "without --promote" in broker.restore("--promote", code=1).errors and not os.path.exists(broker.dir)
    broker.come_back()
    assert "penstock.acls.suspended" in broker.cli("cluster", "defaults")
    broker.kill()


def test_overlapping_objects_make_one_history():
    broker = with_that_backup("overlapping")
    shutil.copytree(original.dir, broker.dir)
    first, second = sorted(Path(broker.dir, "orders-0").glob("*.log"))[:2]
    for path in broker.objects("orders")[1:]:
        os.unlink(path)
    for path in Path(broker.dir, "orders-0").iterdir():
        if path.suffix not in (".log", ".metadata") and path.name != "leader-epoch-checkpoint":
            path.unlink()
    first.write_bytes(b"".join(ORDERS[:2]))  # a replica that has rolled elsewhere
    second.rename(second.with_name("%020d.log" % 2)).write_bytes(b"".join(ORDERS[2:8]))
    broker.start()
    wait_for(lambda: len(broker.objects("orders")) == 4, "the uploads")
    broker.wait_for_offset("orders", EARLIEST_PENDING, 16)
    broker.stop()
    broker.look("verify")
    for flags in ("--rehearse",), ("--download",):
        broker.come_back(*flags)
        assert broker.batches("orders") == ORDERS
    assert Path(broker.dir, "orders-0", "%020d.log" % 0).read_bytes() == b"".join(ORDERS[:2])
    assert broker.undelete("orders", "--at", "now", "--as", "copy").of("undeleted")[0]["records"] == len(ORDERS)
    broker.kill()


def test_wrong_command_lines():
    broker = with_that_backup("two")
    cluster = broker.look("show").lines[-1]["cluster"]
    broker.start().stop()  # an empty disk begins a second cluster
    broker.lose_disk()
    assert cluster in broker.restore(code=1).errors
    assert "no cluster" in broker.restore("--cluster", "other", code=1).errors
    assert "no topic" in broker.look("show", "other", "--cluster", cluster, code=1).errors
    assert "no broker has written" in BackedUpBroker("empty").restore(code=1).errors
    assert "no head" in broker.restore("--cluster", cluster, "--head", "other", code=1).errors
    assert "no head" in broker.look("forget", "other", "--cluster", cluster, code=1).errors
    assert "--at takes" in broker.restore("--at", "yesterday", code=2).errors
    broker.offline("restore", broker.dir, code=2)
    broker.offline("restore", broker.bucket, broker.dir, code=2)
    assert "(clean stop)" in broker.offline("restore", "--cluster", cluster, broker.url, broker.dir).stdout


run(test_verify_finds_each_missing_or_changed_object, test_a_loss_needs_consent_and_leaves_a_gap, test_a_lost_part_reveals_no_aborted_record,
    test_an_interrupted_restore_starts_no_broker, test_overlapping_objects_make_one_history, test_wrong_command_lines,
    test_an_interrupted_promotion_can_end_either_way, test_a_promotion_does_not_lift_suspended_acls,
    test_verify_fails_until_a_tiering_broker_has_made_its_first_backup)

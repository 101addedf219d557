"""Damaged buckets, interrupted restores and wrong command lines."""
import contextlib
import os
import shutil
import signal
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import TMP, run
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import SMALL_SEGMENTS

original = BackedUpBroker("original")
with original.running_without_rolls():
    create(original.client(), "orders", SMALL_SEGMENTS)
    create(original.client(), "table", {"cleanup.policy": "compact"})
    original.fill("orders", 16)
    assert original.client().produce("table", batch([b"v" * 50000], keys=[b"k"]))[0] == 0
    ORDERS = original.batches("orders")


def with_that_backup(name):
    return BackedUpBroker(name, bucket=shutil.copytree(original.bucket, os.path.join(TMP, name + ".bucket")))


@contextlib.contextmanager
def changed(path, change):
    """`change` returns the new bytes, or None to remove the object."""
    before = Path(path).read_bytes()
    os.unlink(path)
    if change(before) is not None:
        Path(path).write_bytes(change(before))
    yield
    Path(path).write_bytes(before)


def flipped(position):
    return lambda data: data[:position] + bytes([data[position] ^ 1]) + data[position:][1:]


def test_verify_finds_each_missing_or_changed_object():
    broker = with_that_backup("verified")
    first, second, *_, last = broker.objects("orders")
    copied = broker.in_bucket("topics/table/*/copies/0/list-*")[-1:] + broker.in_bucket("topics/table/*/copies/0/part-*")
    for path in first, second, last, *copied:
        for verb, change in ("show", lambda _: None), ("verify", flipped(7)), ("verify", flipped(-9)), ("show", lambda data: data[:30]):
            with changed(path, change):
                (line,) = broker.look(verb, "-q", code=1).of("partition")
                assert "/%s/" % line["topic"] in path, line
    shutil.copytree(os.path.dirname(first), os.path.dirname(first) + "7")  # no broker writes the folder 07
    assert len(broker.look("show", "orders").of("partition")) == 1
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


def test_a_loss_needs_consent():
    broker = with_that_backup("gap")
    _, second, _, last = map(Path, broker.objects("orders"))
    second.unlink()
    last.write_bytes(flipped(-9)(last.read_bytes()))
    os.unlink(broker.in_bucket("topics/table/*/copies/0/part-*")[0])
    refused = broker.restore(code=1)
    assert "--accept-loss" in refused.errors and "offsets 4 to 7 are missing" in refused.partition("orders")["problems"]
    assert not os.path.exists(broker.dir) and len(broker.in_bucket("owner/*")) == 1
    assert broker.restore("--accept-loss").partition("orders")["completeUpTo"] is None
    assert broker.start().batches("orders") == ORDERS[8:12] and broker.batches("table") == []
    broker.fill("orders", 1)
    broker.stop()
    broker.look("verify")


def test_an_interrupted_restore_starts_no_broker():
    broker = with_that_backup("interrupted")
    for handling, code in ("", -signal.SIGXFSZ), ("trap '' XFSZ;", 1):  # killed in a write; a failed write
        broker.restore(code=code, wrapper=("bash", "-c", handling + 'ulimit -c 0 -f 20; exec "$@"', "-"))
        assert os.path.exists(broker.dir + "/orders-0")
        assert broker.launch().process.wait(60) != 0 and "run penstock restore again" in broker.text(broker.log_offset)
    broker.restore()
    assert "not empty" in broker.restore(code=1).errors
    assert broker.start().batches("orders") == ORDERS and len(broker.batches("table")) == 1
    broker.kill()


def test_the_newer_of_two_histories_wins():
    broker = with_that_backup("diverged")
    with contextlib.ExitStack() as late_uploads:
        for path in broker.objects("orders")[2:] + broker.in_bucket("progress/*/*"):
            late_uploads.enter_context(changed(path, lambda _: None))
        broker.restore()
        broker.start().fill("orders", 2, tag=b"new")
        wanted = broker.batches("orders")
        broker.stop()
    assert broker.come_back().partition("orders")["divergedObjects"] == 2
    assert broker.batches("orders") == wanted and len(wanted) == 10
    broker.kill()


def test_overlapping_objects_make_one_history():
    broker = with_that_backup("overlapping")
    shutil.copytree(original.dir, broker.dir)
    first, second = sorted(Path(broker.dir, "orders-0").glob("*.log"))[:2]
    for path in broker.objects("orders"):
        os.unlink(path)
    for path in Path(broker.dir, "orders-0").iterdir():
        if path.suffix not in (".log", ".metadata") and path.name != "leader-epoch-checkpoint":
            path.unlink()
    first.write_bytes(b"".join(ORDERS[:6]))  # a replica that has rolled elsewhere
    second.rename(second.with_name("%020d.log" % 6)).write_bytes(b"".join(ORDERS[6:8]))
    broker.start().stop()
    os.unlink(broker.objects("orders")[1])
    shutil.copy(original.objects("orders")[1], os.path.dirname(broker.objects("orders")[0]))
    broker.look("verify")
    broker.come_back()
    assert broker.batches("orders") == ORDERS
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
    broker.offline("restore", broker.dir, code=2)
    broker.offline("restore", broker.bucket, broker.dir, code=2)
    assert "(clean stop)" in broker.offline("restore", "--cluster", cluster, broker.url, broker.dir).stdout


def test_the_metadata_of_an_earlier_generation_needs_consent():
    broker = with_that_backup("outdated")
    broker.restore()
    broker.start().stop()
    broker.lose_disk()
    for path in broker.in_bucket("metadata/snapshot-0002-*"):
        os.unlink(path)
    assert "is missing" in broker.look("verify", code=1).errors and "delete progress/" in broker.restore(code=1).errors
    shutil.rmtree(*broker.in_bucket("progress"))
    assert broker.restore().partition("orders")["endOffset"] == len(ORDERS)


run(test_verify_finds_each_missing_or_changed_object, test_a_loss_needs_consent, test_an_interrupted_restore_starts_no_broker,
    test_the_newer_of_two_histories_wins, test_overlapping_objects_make_one_history, test_wrong_command_lines,
    test_the_metadata_of_an_earlier_generation_needs_consent)

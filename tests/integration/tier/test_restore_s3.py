"""Restores from an S3 server that fails, is slow, or lists in its own order."""
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, flipped
from tests.harness.stores import FLIPPED_BIT, HALF_BODY, HELD, SLOW_DOWN, S3Mock
from tests.harness.tiering import EARLIEST_PENDING

store = S3Mock()
store.page_size, store.order = 3, lambda key: key.replace("/", "\0")


def broker_named(name):
    broker = BackedUpBroker(name, [*store.settings(), *KEEP_ROUNDS], environment=store.environment())
    broker.url = store.url
    return broker


old = broker_named("old").start()
for topic in "orders", "orders-dlq":
    old.create_tiered(topic, {"local.retention.bytes": "-2"})
    old.fill(topic, 18)
    old.wait_for_offset(topic, EARLIEST_PENDING, 16)
create(old.client(), "table", {"cleanup.policy": "compact"})
assert old.client().produce("table", batch([b"v"], keys=[b"k"]))[0] == 0
ORDERS = old.batches("orders")
old.stop()
OBJECTS = sorted(key for key in store.objects if key.endswith(".seg"))


def test_a_failed_transfer_is_not_taken_for_damage():
    broker = broker_named("patient")
    for fault, key in (FLIPPED_BIT, ".seg"), (FLIPPED_BIT, "manifests/"), (FLIPPED_BIT, "packs/"), (HALF_BODY, ".seg"), (SLOW_DOWN, ""):
        store.fail(fault, "GET", key, times=1)
        assert broker.restore("--dry-run", "--download", "--accept-loss").lines[-1]["damagedPartitions"] == 0, (fault, key)
    broker.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"
    assert not broker.restore("--accept-loss", code=1).lines


def test_verify_runs_in_parallel_and_outlasts_a_busy_store():
    store.requests.clear()
    store.fail(HELD, "GET", ".seg")
    with ThreadPoolExecutor() as pool:
        verified = pool.submit(old.look, "verify")
        try:
            wait_for(lambda: store.count("GET", ".seg") == len(OBJECTS), "a request for each object")
        finally:
            store.release()
        verified.result()
    for flags, code in ((), 0), (("--retry-for", "0s"), 1):
        store.fail(SLOW_DOWN, "GET", OBJECTS[0], times=4)
        assert "503" in old.look("verify", *flags, code=code).errors


def test_an_archived_object_is_noticed():
    store.archived.add(OBJECTS[0])
    assert "archive storage class" in old.look("show", code=1).errors
    store.archived.clear()


def test_a_download_continues_where_it_has_failed():
    broker = broker_named("resumed")
    store.requests.clear()
    store.fail((403, "AccessDenied"), "GET", OBJECTS[0])  # is among the last ones
    broker.restore("--download", "--parallel", "1", code=1)
    first = Path(broker.dir, "orders-0", "%020d.log" % 0)
    first.write_bytes(flipped(100)(first.read_bytes()) + b"more")
    store.release()
    before = store.count("GET", "/orders/")
    broker.restore("--download")
    assert store.count("GET", "/orders/") - before == 4 + 1, "the tails, and the chunk that has changed"
    assert store.count("PUT") + store.count("DELETE") == 0
    broker.settings += ["penstock.tier.url=", "penstock.tier.backup=false"]
    assert broker.start().batches("orders") == ORDERS
    broker.stop()


def test_two_restores_share_a_bucket_but_no_directory():
    slow, quick = broker_named("slow"), broker_named("quick")
    before = store.count("GET", "packs/")
    store.fail(HELD, "GET", "packs/", times=1)
    with ThreadPoolExecutor() as pool:
        overtaken = pool.submit(slow.restore)
        wait_for(lambda: store.count("GET", "packs/") > before, "the download")
        assert "in use" in slow.restore(code=1).errors
        quick.restore("--rehearse")
        store.release()
        overtaken.result()
    for broker in slow, quick:
        assert broker.start().batches("orders") == ORDERS
        broker.stop()


try:
    run(test_a_failed_transfer_is_not_taken_for_damage, test_verify_runs_in_parallel_and_outlasts_a_busy_store, test_an_archived_object_is_noticed,
        test_a_download_continues_where_it_has_failed, test_two_restores_share_a_bucket_but_no_directory)
finally:
    store.stop()

"""Restores from an S3 server that fails, and two restores at once."""
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.stores import FLIPPED_BIT, HALF_BODY, HELD, SLOW_DOWN, S3Mock

store = S3Mock()


def broker_named(name):
    broker = BackedUpBroker(name, store.settings(), environment=store.environment())
    broker.url = store.url
    return broker


old = broker_named("old").start()
old.create_tiered("orders", {"local.retention.bytes": "-2"})
old.fill("orders", 6)
create(old.client(), "table", {"cleanup.policy": "compact"})
assert old.client().produce("table", batch([b"v"], keys=[b"k"]))[0] == 0
ORDERS = old.batches("orders")
old.stop()


def test_a_failed_transfer_is_not_taken_for_damage():
    broker = broker_named("patient")
    for fault, key in (FLIPPED_BIT, ".seg"), (FLIPPED_BIT, "list-"), (FLIPPED_BIT, "part-"), (HALF_BODY, ".seg"), (SLOW_DOWN, ""):
        store.fail(fault, "GET", key, times=1)
        assert broker.restore("--dry-run", "--accept-loss").lines[-1]["damagedPartitions"] == 0, (fault, key)
    broker.environment["AWS_SECRET_ACCESS_KEY"] = "wrong"
    assert not broker.restore("--accept-loss", code=1).lines


def test_only_the_later_of_two_restores_finishes():
    slow, quick = broker_named("slow"), broker_named("quick")
    before = store.count("GET", "part-")
    store.fail(HELD, "GET", "part-", times=1)
    with ThreadPoolExecutor() as pool:
        overtaken = pool.submit(slow.restore, code=1)
        wait_for(lambda: store.count("GET", "part-") > before, "the download")
        assert "in use" in slow.restore(code=1).errors
        quick.restore()
        store.release()
        assert "another restore has taken over" in overtaken.result().errors
    assert slow.launch().process.wait(60) != 0
    assert quick.start().batches("orders") == ORDERS
    quick.stop()


try:
    run(test_a_failed_transfer_is_not_taken_for_damage, test_only_the_later_of_two_restores_finishes)
finally:
    store.stop()

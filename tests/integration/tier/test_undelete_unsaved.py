"""A merge deletes the topic that has the name now, so it must refuse unless the bucket has all records of that topic."""
import shutil
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import create
from tests.harness.penstock import run
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, changed, flipped
from tests.harness.tiering import EARLIEST_LOCAL


def check_refusal(name: str) -> None:
    broker = BackedUpBroker(name, KEEP_ROUNDS).start()
    create(broker.client(), "t")
    broker.fill("t", 3)
    assert broker.client().delete_topic("t") == 0
    broker.undelete("t", "--dry-run")
    broker.create_tiered("t")
    wanted = broker.fill("t", 30)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 1)  # so that the broker cannot repair the first object
    broker.stop()
    shutil.copytree(broker.bucket, broker.bucket + ".copy")
    broker.start()
    if name == "stale":
        broker.url += ".copy"
    with changed(broker.objects("t")[0], flipped(70) if name == "damaged" else bytes):
        assert "has not saved the new records" in broker.undelete("t", "--merge", code=1).errors
    wanted += broker.fill("t", 1)
    assert broker.values("t") == wanted
    broker.kill()


def test_a_merge_keeps_the_topic_if_the_bucket_is_damaged_or_gets_no_round() -> None:
    """Each command waits a minute for the backup, so both run at once."""
    with ThreadPoolExecutor() as pool:
        list(pool.map(check_refusal, ("damaged", "stale")))


run(test_a_merge_keeps_the_topic_if_the_bucket_is_damaged_or_gets_no_round)

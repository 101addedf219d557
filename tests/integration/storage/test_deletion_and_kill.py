"""A broker is killed after it has acknowledged a topic's deletion, while a thread still uses the topic's log or the checkpoints list it."""
import contextlib
import os
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.penstock import Broker, run, wait_for


def the_next_start_finishes_the_deletion():
    broker = Broker(faults=True).start()
    for is_created_again in False, True:
        client = broker.client()
        create(client, "orders", {"penstock.index": "key", "internal.segment.bytes": "1024"})
        broker.fail("ftruncate", ".keyindex", "HOLD")
        for _ in range(2):
            assert client.produce("orders", batch([bytes(800)]))[0] == 0
        wait_for(lambda: list(Path(broker.dir).glob("orders-0/*.keyindex*")), "the thread that builds the index")
        assert client.delete_topic("orders") == 0 and os.path.isdir(broker.dir + "/orders-0")
        if is_created_again:
            create(client, "orders")
        broker.kill()
        broker.work()
        broker.start()
        wait_for(lambda: not list(Path(broker.dir).glob("orders-0.*")), "the removal of the old folder")
        assert os.path.isdir(broker.dir + "/orders-0") == is_created_again
    assert " partition.lost " not in broker.text()
    assert broker.client().read_all("orders") == [] and "all is well" in broker.cli("cluster", "status")
    assert broker.client().produce("orders", batch([b"new"])) == (0, 0) and broker.restart().client().read_all("orders") == [b"new"]
    broker.stop()


def a_new_topic_never_inherits_the_checkpoints():
    """The broker dies when it writes the checkpoints without the old topic, or later, when it creates the new folder."""
    for number, (is_restarted, operation, path) in enumerate([(False, "rename", "recovery-point"), (True, "rename", "recovery-point"),
                                                              (False, "mkdir", "orders-0")]):
        broker = Broker("again%d" % number, ["replica.high.watermark.checkpoint.interval.ms=3600000"], faults=True).start()
        create(broker.client(), "orders")
        assert broker.client().produce("orders", batch([b"old"] * 5)) == (0, 0)
        broker.stop()
        assert broker.start().client().delete_topic("orders") == 0
        if is_restarted:
            broker.restart()
        broker.fail(operation, path, "KILL")
        with contextlib.suppress(Closed, ConnectionError):  # the periodic write may come first
            broker.client().create_topic("orders")
        broker.kill()
        broker.work()
        client = broker.start().client()
        client.create_topic("orders")
        assert client.produce("orders", batch([b"new"])) == (0, 0)
        assert broker.restart().client().read_all("orders") == [b"new"]
        broker.stop()


run(the_next_start_finishes_the_deletion, a_new_topic_never_inherits_the_checkpoints)

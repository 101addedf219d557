"""A broker is killed after it has acknowledged a topic's deletion, while a thread still uses the topic's log or the checkpoints list it."""
import contextlib
import os
import shutil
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
            assert client.create_topic("orders", waits=False)[0] == 0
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


def a_topic_that_waited_for_the_old_log_has_lost_nothing():
    """The files become those of a broker that was killed between the late removal of the old folder and the write of the checkpoints."""
    broker = Broker("waited").start()
    create(broker.client(), "orders")
    assert broker.client().produce("orders", batch([b"old"] * 5)) == (0, 0)
    broker.stop()
    old_files = {path: path.read_bytes() for path in Path(broker.dir).glob("re*-offset-checkpoint")}
    client = broker.start().client()
    assert client.delete_topic("orders") == 0
    create(client, "orders")
    wait_for(lambda: client.list_offset("orders", -1) == (0, -1, 0), "the new log")
    broker.kill()
    shutil.rmtree(broker.dir + "/orders-0")
    for path, content in old_files.items():
        path.write_bytes(content)
    assert broker.start().client().produce("orders", batch([b"new"])) == (0, 0)
    assert " partition.lost " not in broker.text() and " log.loss " not in broker.text()
    broker.stop()


def a_deletion_is_acknowledged_after_the_sync_of_its_rename():
    """Otherwise a power cut brings the folder back, as a stray. The broker dies at that sync."""
    broker = Broker("synced", ["replica.high.watermark.checkpoint.interval.ms=3600000"], faults=True).start()
    create(broker.client(), "orders")
    broker.fail("fsync", broker.dir, "KILL", after=1)  # the note of the deletion comes first
    with contextlib.suppress(Closed, ConnectionError):
        raise AssertionError("the broker has answered with %d" % broker.client().delete_topic("orders"))
    broker.kill()
    assert list(Path(broker.dir).glob("orders-0.*-delete"))


def a_deleted_folder_that_the_operator_puts_back_after_a_kill_is_kept():
    """The folder looks like one whose deletion the kill has interrupted."""
    broker = Broker("put-back").start()
    create(broker.client(), "orders")
    assert broker.client().produce("orders", batch([b"old"])) == (0, 0)
    broker.stop()
    copy = shutil.copytree(broker.dir + "/orders-0", broker.dir + ".copy")
    assert broker.start().client().delete_topic("orders") == 0
    broker.kill()
    os.rename(copy, broker.dir + "/orders-0")
    broker.start().stop()
    assert [b"old" in path.read_bytes() for path in Path(broker.dir).glob("orders-0.*-stray/*.log")] == [True]


run(a_deleted_folder_that_the_operator_puts_back_after_a_kill_is_kept, a_deletion_is_acknowledged_after_the_sync_of_its_rename,
    the_next_start_finishes_the_deletion, a_new_topic_never_inherits_the_checkpoints, a_topic_that_waited_for_the_old_log_has_lost_nothing)

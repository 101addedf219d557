"""What a deletion and a stop do with a log that the broker could not open."""
import shutil
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import TMP, Broker, run, wait_for

LATEST = -1


def start_with_unopened_log(name, end=Broker.kill):
    broker = Broker(name, ["log.segment.delete.delay.ms=0"], faults=True).start()
    client = broker.client()
    create(client, "t", partitions=2)
    assert all(client.produce("t", batch([b"old"]), index) == (0, 0) for index in (0, 1))
    end(broker)
    Path(broker.dir, "t-0/partition.metadata").write_text("damaged")
    assert broker.start().client().list_offset("t", LATEST)[0] != 0
    return broker


def a_deletion_removes_all_folders_even_without_room_for_their_new_names():
    for has_room, end in (True, Broker.stop), (False, Broker.kill):
        broker = start_with_unopened_log("deleted-%s" % has_room, end)
        client = broker.client()
        if not has_room:
            broker.fail("rename", "/t-", "ENOSPC")
        assert client.delete_topic("t") == 0
        wait_for(lambda broker=broker: not list(Path(broker.dir).glob("t-*")), "the folders to go")
        broker.work()
        create(client, "t")
        assert client.produce("t", batch([b"new"])) == (0, 0)
        broker.stop()
        assert Path(broker.dir, ".kafka_cleanshutdown").exists()
        assert broker.start().client().read_all("t") == [b"new"] and " log.loss " not in broker.text()
        broker.stop()


def a_deletion_searches_all_directories_and_spares_other_topics():
    root = Path(TMP, "several")
    broker = Broker("several", ["log.segment.delete.delay.ms=0"])
    broker.dir = "%s/a,%s/b" % (root, root)
    client = broker.start().client()
    create(client, "t", partitions=2)
    create(client, "t-0")
    assert client.produce("t-0", batch([b"kept"])) == (0, 0)
    assert all(client.produce("t", batch([b"old"]), index) == (0, 0) for index in (0, 1))
    broker.stop()
    first, second, other = (next(root.glob("*/" + name)) for name in ("t-0", "t-1", "t-0-0"))
    for folder in first, second:
        (folder / "partition.metadata").write_text("damaged")
    client = broker.start().client()
    with broker.suspended():
        foreign = shutil.copytree(other, second.with_name("t-0"))
    assert client.list_offset("t", LATEST)[0] != 0 and client.delete_topic("t") == 0
    wait_for(lambda: set(root.glob("*/t-*")) == {other, foreign}, "only the topic's folders to go")
    assert client.read_all("t-0") == [b"kept"]
    broker.stop()
    assert list(foreign.glob("*.log"))


def a_stop_is_not_clean_while_a_log_awaits_its_recovery():
    for end in Broker.kill, Broker.stop:
        broker = start_with_unopened_log(end.__name__, end)
        broker.stop()
        assert Path(broker.dir, ".kafka_cleanshutdown").exists() == (end is Broker.stop)


run(a_deletion_removes_all_folders_even_without_room_for_their_new_names, a_deletion_searches_all_directories_and_spares_other_topics,
    a_stop_is_not_clean_while_a_log_awaits_its_recovery)

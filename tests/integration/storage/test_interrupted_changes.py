#!/usr/bin/env -S PYTHONPATH=. python3
"""A power cut during a deletion or a creation undoes nothing that was acknowledged, and leaves nothing for the operator to do."""
import contextlib
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.penstock import Broker, run, wait_for

QUICK = ["replica.high.watermark.checkpoint.interval.ms=50", "log.flush.start.offset.checkpoint.interval.ms=50"]


def append(client, count):
    for _ in range(count):
        assert client.produce("t", batch([b"v"]))[0] == 0


def a_new_topic_does_not_inherit_offsets_from_checkpoints_that_cannot_be_written():
    for error in "ENOSPC", "EMFILE":
        broker = Broker("inherit-" + error, QUICK, faults=True).start()
        client = broker.client()
        create(client, "t")
        append(client, 20)
        assert client.delete_records("t", 10) == (0, 10)
        for name, line in ("replication-offset-checkpoint", "t 0 20"), ("log-start-offset-checkpoint", "t 0 10"):
            wait_for(lambda path=Path(broker.dir, name), line=line: path.exists() and line in path.read_text(), name)
        broker.fail("open", "-offset-checkpoint", error)
        assert client.delete_topic("t") == 0
        assert client.create_topic("t", waits=False)[0] == 0
        acknowledged = [b"new"] * (client.produce("t", batch([b"new"]))[0] == 0)
        broker.lose_power()
        broker.work()
        assert broker.start().client().read_all("t") == acknowledged
        assert "all is well" in broker.cli("status")
        broker.stop()


def deleted_records_stay_deleted_if_the_next_deletion_lacks_a_descriptor():
    broker = Broker("start", faults=True).start()
    client = broker.client()
    create(client, "t", {"internal.segment.bytes": "1024"})
    append(client, 40)
    assert client.delete_records("t", 3) == (0, 3)
    broker.fail("open", "/t-0", "EMFILE")
    with contextlib.suppress(Closed, ConnectionError):  # a broker without an online directory stops
        assert client.delete_records("t", 30)[0] != 0
    broker.lose_power()
    broker.work()
    assert broker.start().client().list_offset("t", -2)[2] >= 3
    broker.stop()


def crash_in_deletion(name, operation, path, after=0):
    broker = Broker(name, faults=True).start()
    client = broker.client()
    create(client, "t", partitions=3)
    append(client, 2)
    broker.fail(operation, path, "KILL", after)
    with contextlib.suppress(Closed, ConnectionError):
        raise AssertionError("the broker has answered with %d" % client.delete_topic("t"))
    broker.lose_power()
    broker.work()
    return broker


def the_start_finishes_a_deletion_that_the_metadata_has():
    for renamed in 0, 2:
        broker = crash_in_deletion("finished%d" % renamed, "rename", "/t-[0-2]", renamed)
        assert "all is well: 0 topics" in broker.start().cli("status")
        wait_for(lambda path=Path(broker.dir): not list(path.glob("t-*")), "the removal of the folders")
        assert not Path(broker.dir, ".deleting").exists()
        broker.stop()


def the_topic_stays_if_the_metadata_has_kept_it():
    broker = crash_in_deletion("kept", "pwritev", "__cluster_metadata-0/*.log")
    assert Path(broker.dir, ".deleting").exists()
    assert broker.start().client().read_all("t") == [b"v"] * 2 and not Path(broker.dir, ".deleting").exists()
    broker.stop()


def a_note_that_a_power_cut_has_torn_deletes_nothing():
    broker = crash_in_deletion("torn", "pwritev", "__cluster_metadata-0/*.log")
    note = Path(broker.dir, ".deleting")
    line = note.read_bytes()
    for torn in b"", line[:10], line[:-1] + bytes(4096), line[:-1] + bytes(40) + line:
        note.write_bytes(torn)
        assert broker.start().client().read_all("t") == [b"v"] * 2
        broker.lose_power()


def a_note_that_a_power_cut_brings_back_deletes_nothing():
    broker = crash_in_deletion("back", "unlink", "/.deleting")
    note = Path(broker.dir, ".deleting")
    line = note.read_bytes()
    assert "all is well: 0 topics" in broker.start().cli("status")
    client = broker.client()
    create(client, "t", partitions=3)
    append(client, 5)
    broker.lose_power()
    note.write_bytes(line)
    assert broker.start().client().read_all("t") == [b"v"] * 5
    broker.stop()


def a_note_with_another_id_deletes_nothing():
    broker = crash_in_deletion("other", "rename", "/t-[0-2]")
    note = Path(broker.dir, ".deleting")
    note.write_text("B" * 21 + "A 3 t\n")
    broker.start().stop()
    assert list(Path(broker.dir).glob("t-0.*-stray"))


run(the_start_finishes_a_deletion_that_the_metadata_has, the_topic_stays_if_the_metadata_has_kept_it, a_note_with_another_id_deletes_nothing,
    a_note_that_a_power_cut_has_torn_deletes_nothing, a_note_that_a_power_cut_brings_back_deletes_nothing,
    a_new_topic_does_not_inherit_offsets_from_checkpoints_that_cannot_be_written,
    deleted_records_stay_deleted_if_the_next_deletion_lacks_a_descriptor)

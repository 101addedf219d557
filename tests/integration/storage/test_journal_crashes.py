#!/usr/bin/env -S PYTHONPATH=. python3
"""The journal of a data directory: its replay, damage in it, failures of its disk, the offline tools, and going back."""
import os
import shutil
from pathlib import Path

from tests.harness.admin import TOPIC, alter
from tests.harness.append_methods import appended_bytes, can_map
from tests.harness.batches import batch, parse_batches
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.journal import HEADER, Journaled, rounds_of, skip_in_memory
from tests.harness.penstock import TMP, left_out, run, wait_for
from tests.harness.releases import PREVIOUS_RELEASE, PROGRAMS, build_commit, has_commit, needs_earlier_release
from tests.harness.transactions import Producer, patient, read_committed

STORAGE_ERROR = 56
GAP_END = 2000000
NO_SAVED_END = "replica.high.watermark.checkpoint.interval.ms=3600000"


def losses(broker):
    text = broker.offline("cluster", "losses", "-J", "-b", "127.0.0.1:%d" % broker.port)
    return text if "cause" in text else ""


def values_before_gap(broker):
    return [value for offset, _, value in parse_batches(broker.client().fetch("t", 0)[2]) if offset < 1000]


def change_bit(path, position):
    data = bytearray(path.read_bytes())
    data[position] ^= 4
    path.write_bytes(data)


def damage_round_with(broker, value):
    path = broker.journal_files()[0]
    change_bit(path, path.read_bytes().index(value))


def a_start_replays_what_the_segments_have_lost():
    broker = Journaled("replay", partitions=70).begin().append_numbers(140)  # enough for one sync of the file system
    assert broker.counted("rounds") == 140
    assert broker.cut_power().start().stored() == broker.sent
    assert broker.has_logged("journal.replayed") and not losses(broker)
    assert not broker.journal_files() and not broker.tickets()
    broker.stop()


def a_clean_stop_leaves_no_journal_and_no_ticket():
    for partitions in 2, 70:  # many logs close in a batch
        broker = Journaled("stop%d" % partitions, partitions=partitions).begin()
        assert not broker.journal_files()
        broker.append_numbers(partitions)
        assert len(broker.journal_files()) == 2 and len(broker.tickets()) == partitions
        broker.stop()
        assert not broker.journal_files() and not broker.tickets()
        assert broker.start().stored() == broker.sent and not broker.journal_files()
        broker.stop()


def a_topic_that_is_created_again_gets_nothing_of_the_old_one():
    broker = Journaled("again").begin().append_numbers(20)
    broker.cli("topics", "delete", "t")
    broker.cli("topics", "create", "t")
    broker.sent = [[]]
    for value in b"first", b"new":
        broker.append(value)
    assert broker.cut_power().start().stored() == [[b"first", b"new"]] and not losses(broker)
    broker.stop()


def small_and_medium_batches_are_mapped_at_default_settings():
    if not can_map(TMP):
        left_out("the mapped share needs ext4 or XFS")
        return
    for value_bytes in 200, 16000:
        broker = Journaled("mapped%d" % value_bytes).begin()

        def is_mostly_mapped(broker=broker, value_bytes=value_bytes):
            before = appended_bytes(broker, "write")
            for _ in range(200):
                broker.append(os.urandom(value_bytes))
            return appended_bytes(broker, "write") - before < 10 * value_bytes

        wait_for(is_mostly_mapped, "a mapped share of 95 %")
        assert broker.counted("rounds") == len(broker.sent[0]) - 1 and broker.counted("refusals") == 0
        broker.stop()


def a_changed_bit_in_a_round_is_reported_and_later_rounds_count():
    for name, byte in ("magic", 0), ("number", 31), ("ticket", HEADER + 3), ("position", HEADER + 19), ("record", -1):
        broker = Journaled("bit-" + name, partitions=2).begin().append_numbers(3).cut_power()
        position, length = rounds_of(broker.journal_files()[0])[1]  # the only round of partition 1
        change_bit(broker.journal_files()[0], position + byte % length)
        assert "the journal is damaged" in broker.offline("recover", "--dry-run", broker.dir, status=1)
        assert "the journal is damaged" in broker.offline("dump", "--verify", broker.dir, status=1)
        assert broker.start().stored()[0] == broker.sent[0]
        assert broker.client().read_all("t", 1) == [b"first"]
        assert broker.has_logged("journal.damaged") and "journal_damaged" in losses(broker)
        assert "journal_damaged" in losses(broker.restart())
        assert "records_lost" in broker.offline("cluster", "status", "-J", "-b", "127.0.0.1:%d" % broker.port, status=1)
        broker.stop()


def damage_leaves_a_gap_also_if_another_process_has_replayed_it():
    for replayer in "start", "recover", "killed start":
        broker = Journaled("hole-" + replayer[:4], [NO_SAVED_END], faults=True).begin().append_numbers(10).cut_power()
        damage_round_with(broker, b"record 4")
        if replayer == "recover":
            broker.offline("recover", "--replay", broker.dir)
        if replayer == "killed start":
            broker.fail("unlink", "/.journal-", "KILL")
            broker.launch().process.wait(broker.patience)
            broker.work()
        assert broker.start().client().list_offset("t", -1)[2] == GAP_END, replayer
        broker.stop()


def damage_aborts_the_open_transactions():
    """The lost record is the last of its partition, so no log looks short."""
    broker = Journaled("half", [NO_SAVED_END, "transaction.state.log.num.partitions=1"], partitions=2).begin()
    producer = Producer(broker.client(), "app")
    assert patient(lambda: producer.send("t", [b"debit"], 0), "the coordinator")[0] == 0
    broker.append(b"later", 1)
    damage_round_with(broker.cut_power(), b"debit")
    producer.client = broker.start().client()
    assert patient(lambda: producer.send("t", [b"credit"], 1), "the coordinator")[0] != 0
    assert read_committed(broker.client(), "t", 1) == broker.sent[1]
    broker.stop()


def copy_with_later_journal(name):
    """Like cp, when it comes to the journal some time after the segment. The large batch is only in the original's segment."""
    broker = Journaled(name, [NO_SAVED_END]).begin().append_numbers(5)
    with broker.suspended():
        copy = shutil.copytree(broker.dir, broker.dir + ".copy")
    broker.append(bytes(200000))
    broker.append_numbers(5).kill()
    for path in broker.journal_files():
        shutil.copy(path, copy)
    broker.dir = copy
    return broker


def a_copy_of_a_running_broker_gives_out_no_offset_that_it_has_a_sign_of():
    broker = copy_with_later_journal("copied")
    assert values_before_gap(broker.start()) == broker.sent[0][:6] and broker.client().list_offset("t", -1)[2] == GAP_END
    broker.stop()

    broker = Journaled("rolled", [NO_SAVED_END]).begin()
    assert alter(broker.connection, TOPIC, "t", {"segment.bytes": 1 << 20})[0] == 0
    with broker.suspended():
        copy = shutil.copytree(broker.dir, broker.dir + ".copy")
    for _ in range(2):
        broker.append(bytes(600000))
    broker.kill()
    shutil.copy(broker.segment().with_name("%020d.log" % 2), copy + "/t-0")
    broker.dir = copy
    assert broker.start().client().list_offset("t", -1)[2] == GAP_END
    broker.stop()


def the_check_of_such_a_copy_reads_its_last_segment():
    broker = copy_with_later_journal("checked")
    assert "all is well" in broker.offline("dump", "--verify", broker.dir)
    change_bit(broker.segment(), broker.segment().read_bytes().index(b"first"))
    assert broker.segment().name in broker.offline("dump", "--verify", broker.dir, status=1)


def a_changed_bit_elsewhere_does_no_harm():
    broker = Journaled("padding").begin().append_numbers(3).cut_power()
    first, second = broker.journal_files()
    change_bit(first, rounds_of(first)[0][1] + 5)
    change_bit(first, -1)
    change_bit(second, 0)
    assert broker.start().stored() == broker.sent and not losses(broker)
    broker.stop()


def a_ticket_with_another_name_gets_no_range():
    """The checkpoint of the high watermarks then shows the loss."""
    broker = Journaled("renamed", ["replica.high.watermark.checkpoint.interval.ms=100"]).begin().append_numbers(3)
    checkpoint = Path(broker.dir, "replication-offset-checkpoint")
    wait_for(lambda: checkpoint.exists() and "t 0 4" in checkpoint.read_text(), "the checkpoint")
    ticket, = broker.cut_power().tickets()
    ticket.rename(ticket.with_name(ticket.name[:31] + ("A" if ticket.name[31] != "A" else "B") + ticket.name[32:]))
    assert values_before_gap(broker.start()) == [b"first"] and "end_missing" in losses(broker)
    broker.stop()


def an_io_error_in_a_round_acknowledges_nothing_and_keeps_the_journal():
    for operation in "pwritev", "fdatasync":
        broker = Journaled("eio-" + operation, faults=True).begin().append_numbers(5)
        broker.fail(operation, "/.journal.0", "EIO")
        try:
            assert broker.connection.produce("t", batch([b"refused"]))[0] == STORAGE_ERROR
        except (ConnectionError, EOFError):
            pass  # a broker without an online directory stops
        broker.wait_for_event(" journal.failed ").work()
        assert len(broker.cut_power().journal_files()) == 2
        assert broker.start().stored()[0][:6] == broker.sent[0] and not losses(broker)
        broker.stop()


def a_failed_checkpoint_keeps_the_journal():
    broker = Journaled("checkpoint", faults=True).begin()
    broker.fail("fdatasync", "t-0/*.log", "EIO")
    try:
        for _ in range(1000):
            value = os.urandom(90000)
            if broker.connection.produce("t", batch([value]))[0] != 0:
                break
            broker.sent[0].append(value)
    except (ConnectionError, EOFError):
        pass
    broker.wait_for_event(" log.offline ").work()
    assert broker.cut_power().start().stored()[0][:len(broker.sent[0])] == broker.sent[0] and not losses(broker)
    broker.stop()


def a_failed_replay_refuses_the_start_and_loses_nothing():
    broker = Journaled("unreplayed", faults=True).begin().append_numbers(5).cut_power()
    for operation, error in ("pwritev", "ENOSPC"), ("fdatasync", "EIO"):
        broker.fail(operation, "t-0/*.log", error)
        assert broker.launch().process.wait(broker.patience) == 1
        assert "%s: cannot be written for the replay" % broker.segment() in broker.text(broker.log_offset)
    broker.work()
    assert broker.start().stored() == broker.sent and not losses(broker)
    broker.stop()


def logs_sync_themselves_while_the_journal_has_no_room():
    for operation, path in ("open", "/.journal."), ("pwritev", "/.journal."), ("open", "/.journal-"):
        broker = Journaled("room-%s%s" % (operation, path[-1]), faults=True)
        broker.fail(operation, path, "ENOSPC")
        broker.begin().append_numbers(5)
        assert broker.counted("rounds") == 0
        broker.work()
        broker.append_numbers(5)
        assert broker.counted("rounds") >= 4
        broker.stop()


def a_full_disk_loses_nothing_at_a_power_cut():
    try:
        enter_mount_namespace()
        disk = Disk("small", 128, "ext4")
    except Unavailable as why:
        left_out(str(why))
        return
    broker = Journaled("small/data", partitions=2)
    broker.log = os.path.join(TMP, "small.log")
    broker.begin().append_numbers(10)
    disk.fill()
    while (answer := broker.connection.produce("t", batch([b"squeezed"])))[0] == 0:  # the window still has blocks
        broker.sent[0].append(b"squeezed")
    assert answer[0] == STORAGE_ERROR and not broker.has_logged("journal.failed")
    broker.lose_power()
    disk.cut_power()
    assert broker.start().stored() == broker.sent and not losses(broker)
    disk.free()
    broker.connection = broker.client()
    wait_for(lambda: broker.connection.produce("t", batch([b"again"]))[0] == 0, "room")
    broker.stop()
    disk.unmount()


def tools_that_only_read_say_that_records_wait_in_the_journal():
    broker = Journaled("tools", ["replica.high.watermark.checkpoint.interval.ms=100"]).begin().append_numbers(5)
    checkpoint = Path(broker.dir, "replication-offset-checkpoint")
    wait_for(lambda: checkpoint.exists() and "t 0 6" in checkpoint.read_text(), "the checkpoint")
    assert "journal" not in broker.offline("dump", "--verify", broker.dir + "/t-0")
    broker.cut_power()
    os.truncate(broker.segment(), broker.synced_bytes + 3)  # a torn batch
    assert "t-0: write its newest records back from the journal" in broker.offline("recover", "--dry-run", broker.dir)
    for command in ("recover",), ("dump", "--verify"):
        said = broker.offline(*command, broker.dir)
        assert "still in the journal" in said and "recover --replay " + broker.dir in said and "gone" not in said
    assert "still in the journal" in broker.offline("dump", "--export", broker.dir + "/t-0", status=1)
    assert "would write" in broker.offline("recover", "--dry-run", "--replay", broker.dir)
    assert len(broker.journal_files()) == 2 and broker.segment().stat().st_size == broker.synced_bytes + 3


def a_repair_replays_first_and_takes_no_copy_that_needs_a_replay():
    broker = Journaled("repaired").begin().append_numbers(5).cut_power()
    copy = shutil.copytree(broker.dir, broker.dir + ".copy")
    assert "run `penstock recover --replay %s`" % copy in broker.offline("recover", "--from", copy, broker.dir, status=1)
    assert not broker.journal_files()
    assert "into 1 segment" in broker.offline("recover", "--replay", copy)
    shutil.rmtree(broker.dir + "/t-0")
    broker.offline("recover", "--from", copy, broker.dir)
    assert values_before_gap(broker.start()) == broker.sent[0]
    broker.stop()


@needs_earlier_release
def an_earlier_release_opens_the_directory_and_cancels_the_journal():
    if not has_commit(PREVIOUS_RELEASE):
        left_out("going back needs the commit of release " + PREVIOUS_RELEASE)
        return
    earlier = os.path.abspath(os.path.join(build_commit(PREVIOUS_RELEASE, PROGRAMS), "penstockd"))
    for ending in "stop", "kill", "replay", "cut":
        broker = Journaled("back-" + ending, [NO_SAVED_END]).begin().append_numbers(5)
        {"stop": broker.stop, "kill": broker.kill}.get(ending, broker.cut_power)()
        if ending == "replay":
            broker.offline("recover", "--replay", broker.dir)
        if ending == "cut":  # other records then take the place of those in the journal
            del broker.sent[0][1:]
        broker.program = earlier
        assert broker.start().stored() == broker.sent and not broker.tickets(), ending
        broker.connection = broker.client()
        broker.append(b"from the earlier release")
        broker.kill()
        broker.program = "penstockd"
        assert broker.start().stored() == broker.sent and not broker.has_logged("journal.replayed") and not broker.journal_files()
        broker.stop()


skip_in_memory()
run(a_start_replays_what_the_segments_have_lost, a_clean_stop_leaves_no_journal_and_no_ticket, a_topic_that_is_created_again_gets_nothing_of_the_old_one,
    small_and_medium_batches_are_mapped_at_default_settings, a_changed_bit_in_a_round_is_reported_and_later_rounds_count,
    damage_leaves_a_gap_also_if_another_process_has_replayed_it, damage_aborts_the_open_transactions,
    a_copy_of_a_running_broker_gives_out_no_offset_that_it_has_a_sign_of, the_check_of_such_a_copy_reads_its_last_segment,
    a_changed_bit_elsewhere_does_no_harm, a_ticket_with_another_name_gets_no_range, an_io_error_in_a_round_acknowledges_nothing_and_keeps_the_journal,
    a_failed_checkpoint_keeps_the_journal, a_failed_replay_refuses_the_start_and_loses_nothing, logs_sync_themselves_while_the_journal_has_no_room,
    a_full_disk_loses_nothing_at_a_power_cut, tools_that_only_read_say_that_records_wait_in_the_journal,
    a_repair_replays_first_and_takes_no_copy_that_needs_a_replay, an_earlier_release_opens_the_directory_and_cancels_the_journal)

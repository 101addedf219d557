"""A single node's log goes on above every offset that the broker has on record, and leaves a gap only after a loss."""
import contextlib
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import CONTROL, batch, decode_records, is_intact, raw_batches
from tests.harness.client import Closed
from tests.harness.groups import GroupClient
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.share_client import Queue, acks_of, initialize, offsets, read_records, topic_id
from tests.harness.transactions import Producer

AFTER_GAP = 2000000
KAFKA_STORAGE_ERROR = 56
RECORD = batch([b"old"])
NO_CHECKPOINTS = "replica.high.watermark.checkpoint.interval.ms=3600000"
ONE_SHARD = ["offsets.topic.num.partitions=1", "offsets.topic.replication.factor=1", "share.coordinator.state.topic.num.partitions=1"]


def filled(name: str, *settings: str, **more) -> Broker:
    broker = Broker(name, [*ONE_SHARD, *settings], **more).start()
    client = broker.client()
    create(client, "t")
    for offset in range(10):
        assert client.produce("t", RECORD) == (0, offset)
    return broker


def keep_records(broker: Broker, count: int, topic: str = "t", record: bytes = RECORD) -> None:
    broker.lose_journal()
    os.truncate(Path(broker.dir, topic + "-0", "%020d.log" % 0), count * len(record))


def commit(broker: Broker, offset: int, group: str = "g") -> None:
    client = GroupClient(broker.port)
    client.find_coordinator(group)
    assert client.commit(group, {("t", 0): offset}) == 0


def losses(broker: Broker) -> list[str]:
    return [line.partition(" partition=")[2] for line in broker.text().splitlines() if " log.loss " in line]


def wait_for_checkpoint(broker: Broker, line: str) -> None:
    path = Path(broker.dir, "replication-offset-checkpoint")
    wait_for(lambda: path.exists() and line in path.read_text().splitlines(), "the checkpoint")


def consume(broker: Broker, *flags: str) -> list[str]:
    return broker.cli("consume", "t", "-e", "-q", "-f", "%o=%s ", *flags).split()


def a_group_gets_every_record_that_is_written_after_a_power_loss() -> None:
    broker = filled("group", NO_CHECKPOINTS)
    commit(broker, 9)
    broker.lose_power()
    keep_records(broker, 4)
    client = broker.start().client()
    assert consume(broker, "-o", "9") == [], "a consumer that waits for the end passes the gap"
    assert [client.produce("t", batch([b"new"])) for _ in range(2)] == [(0, AFTER_GAP), (0, AFTER_GAP + 1)]
    assert consume(broker, "-o", "9") == ["%d=new" % AFTER_GAP, "%d=new" % (AFTER_GAP + 1)]
    assert len(consume(broker, "-o", "beginning", "-X", "isolation.level=read_committed")) == 6
    broker.lose_power()
    assert broker.start().client().produce("t", RECORD) == (0, AFTER_GAP + 2)
    assert losses(broker) == ["t-0 first_offset=4 end_offset=9 cause=end_missing"]
    broker.stop()
    subprocess.run([os.path.join(BUILD, "penstock"), "dump", "--verify", broker.dir], check=True, capture_output=True)


def a_checkpoint_is_enough() -> None:
    broker = filled("checkpoint", "replica.high.watermark.checkpoint.interval.ms=20")
    wait_for_checkpoint(broker, "t 0 10")
    broker.lose_power()
    keep_records(broker, 0)
    assert broker.start().client().produce("t", RECORD) == (0, AFTER_GAP)
    assert losses(broker) == ["t-0 first_offset=0 end_offset=10 cause=end_missing"]
    assert "kafka-go" in broker.cli("cluster", "losses")
    broker.kill()


def a_log_start_is_enough_although_a_start_is_killed_before_the_gap() -> None:
    for kept in 0, 4:
        broker = filled("deleted%d" % kept, NO_CHECKPOINTS, faults=True)
        broker.cli("records", "delete", "t", "-p", "0", "-o", "8")
        broker.lose_power()
        keep_records(broker, kept)
        broker.fail("pwritev", "/t-0/*.log", "KILL")
        assert broker.launch().process.wait(60) == -signal.SIGKILL
        broker.work()
        assert broker.start().client().produce("t", batch([b"new"])) == (0, AFTER_GAP)
        assert consume(broker.restart(), "-o", "beginning") == ["%d=new" % AFTER_GAP]
        broker.kill()


def a_log_start_is_enough_although_a_run_has_no_room_for_the_gap() -> None:
    broker = filled("deleted-full", NO_CHECKPOINTS, faults=True)
    broker.cli("records", "delete", "t", "-p", "0", "-o", "8")
    broker.lose_power()
    keep_records(broker, 4)
    broker.fail("pwritev", "/t-0/*.log", "ENOSPC")
    broker.start().stop()  # the stop waits for the seal before the gap, which refreshes the manifest
    for path in Path(broker.dir).glob("*-checkpoint"):  # a crash or a full disk can prevent these
        path.unlink()
    broker.work()
    assert broker.start().client().produce("t", RECORD) == (0, AFTER_GAP)
    broker.kill()


def a_group_that_was_put_beyond_the_end_causes_no_gap() -> None:
    broker = filled("ahead", "replica.high.watermark.checkpoint.interval.ms=20")
    for group, offset in ("near", 11), ("ahead", 500), ("far", 1 << 31), ("farthest", 1 << 60):
        commit(broker, offset, group)
    initialize(broker.client(), "share", (topic_id(broker.client(), "t"), 0), 500)
    broker.lose_power()
    assert broker.start().client().produce("t", RECORD) == (0, 10) and losses(broker) == []
    wait_for_checkpoint(broker, "t 0 11")
    broker.lose_power()
    keep_records(broker, 4)
    assert broker.start().client().produce("t", RECORD) == (0, AFTER_GAP), "nor does it widen the gap of a real loss"
    assert losses(broker) == ["t-0 first_offset=4 end_offset=11 cause=end_missing"]
    broker.kill()


def a_topic_does_not_inherit_the_offsets_of_a_deleted_one() -> None:
    broker = filled("again", "replica.high.watermark.checkpoint.interval.ms=20")
    commit(broker, 10)
    wait_for_checkpoint(broker, "t 0 10")
    broker.client().delete_topic("t")
    create(broker.client(), "t")
    broker.lose_power()
    assert broker.start().client().produce("t", RECORD) == (0, 0) and losses(broker) == []
    broker.kill()


def a_stale_checkpoint_of_the_cleaner_causes_no_gap() -> None:
    broker = filled("cleaner")
    broker.stop()
    Path(broker.dir, "cleaner-offset-checkpoint").write_text("0\n1\nt 0 500\n")
    assert broker.start().client().produce("t", RECORD) == (0, 10) and losses(broker) == []
    broker.kill()


def a_share_group_gets_the_new_records() -> None:
    broker = Broker("share", [*ONE_SHARD, NO_CHECKPOINTS]).start()
    queue = Queue(broker, "q")
    queue.add(1, batches=5)
    member = queue.member()
    member.fetch(acks_of(member.take()))
    broker.lose_power()
    keep_records(broker, 0, "q")
    broker.start()
    queue.reconnect()
    queue.add(2)
    member = queue.member()
    assert offsets(wait_for(member.take, "the new records")) == [AFTER_GAP, AFTER_GAP + 1]
    assert losses(broker) == ["q-0 first_offset=0 end_offset=5 cause=end_missing"] and not broker.has_logged("coordinator.share.cut")
    broker.kill()


def a_filtered_topic_has_its_source_on_record() -> None:
    broker = filled("filtered", NO_CHECKPOINTS)
    create(broker.client(), "copy", {"penstock.copy.of": "t"})
    wait_for(lambda: len(read_records(broker.client(), "copy")) == 10, "the copies")
    broker.lose_power()
    keep_records(broker, 4)
    assert broker.start().client().produce("t", batch([b"new"])) == (0, AFTER_GAP)
    wait_for(lambda: [one.value for one in read_records(broker.client(), "copy")] == [b"old"] * 10 + [b"new"], "the new copy")
    assert not broker.has_logged("relay.rewound")
    broker.kill()


def a_partition_whose_folder_was_deleted_goes_on_above_its_offsets() -> None:
    for has_checkpoints in True, False:
        broker = filled("folder%d" % has_checkpoints)
        commit(broker, 7)
        broker.stop()
        shutil.rmtree(Path(broker.dir, "t-0"))
        for path in [] if has_checkpoints else list(Path(broker.dir).glob("*-checkpoint")):
            path.unlink()
        assert broker.start().client().produce("t", batch([b"new"])) == (0, AFTER_GAP)
        assert consume(broker, "-o", "7") == ["%d=new" % AFTER_GAP]
        assert losses(broker)[-1] == "t-0 first_offset=0 end_offset=%d cause=folder_missing" % (10 if has_checkpoints else 7)
        broker.kill()


def a_folder_that_is_deleted_under_the_broker_is_created_again() -> None:
    broker = filled("running")
    folder = Path(broker.dir, "t-0")
    shutil.rmtree(folder.rename(broker.dir + ".removed"))  # the broker may create the folder again at any moment
    assert broker.client().produce("t", RECORD) == (0, 10)
    (line,) = broker.logged_lines("log.start.missing")
    kept = ["10=old"] if " end_offset=10 " in line else []  # its periodic check came before that record
    assert broker.client().produce("t", batch([b"new"])) == (0, 11)
    broker.restart()
    assert consume(broker, "-o", "beginning") == [*kept, "11=new"] and Path(folder, "partition.metadata").exists()
    broker.stop()


def a_log_is_offline_until_the_disk_has_room_for_its_gap() -> None:
    """Only the group knows of the loss, and the second start no longer knows of the power loss."""
    broker = filled("full", NO_CHECKPOINTS, faults=True)
    commit(broker, 10)
    broker.lose_power()
    keep_records(broker, 4)
    broker.fail("pwritev", "t-0/0", "ENOSPC")
    for _ in range(2):
        client = broker.start().client()
        assert client.produce("t", RECORD)[0] == client.fetch("t", 10)[0] == KAFKA_STORAGE_ERROR
        broker.kill()
    broker.start().work()
    assert wait_for(lambda: (result := broker.client().produce("t", RECORD))[0] == 0 and result, "the gap") == (0, AFTER_GAP)
    broker.kill()


def a_group_inside_a_gap_stays_in_range_until_a_later_record_expires() -> None:
    broker = filled("expiry", "log.retention.check.interval.ms=20", "log.initial.task.delay.ms=0", "log.retention.ms=3600000", faults=True)
    commit(broker, 9)
    broker.lose_power()
    keep_records(broker, 4)
    client = broker.start().client()
    broker.shift_clock(7200000)
    assert wait_for(lambda: client.list_offset("t", -2)[2], "the expiry of the old records") == 4
    broker.shift_clock(0)
    assert client.produce("t", batch([b"new"], int(time.time() * 1000) + 3000000)) == (0, AFTER_GAP)
    assert client.fetch("t", 9)[0] == 0 and consume(broker, "-o", "9") == ["%d=new" % AFTER_GAP]
    broker.shift_clock(14400000)
    wait_for(lambda: client.list_offset("t", -2)[2] == AFTER_GAP + 1, "the expiry of the gap")
    broker.kill()


def kafka_skips_the_markers_among_the_transactions() -> None:
    """Kafka takes a key of version 0 for a transaction's, even in a control batch. Release 0.6.0 has written such keys."""
    broker = filled("txns", "transaction.state.log.num.partitions=1", faults=True)
    folder = Path(broker.dir, "__transaction_state-0")

    def transact_and_stop() -> None:
        producer = Producer(broker.client(), "app")
        assert producer.send("t", [b"x"])[0] == 0 and producer.end() == 0
        broker.stop()

    def markers() -> list:
        return [(path, raw) for path in sorted(folder.glob("*.log")) for raw in raw_batches(path.read_bytes()) if raw.attributes & CONTROL]

    def versions() -> list[bytes]:
        return [next(decode_records(raw)).key[:2] for _, raw in markers() if is_intact(raw)]

    transact_and_stop()
    for reached in 1000, AFTER_GAP + 1000:  # the first marker is the last batch of a closed segment
        Path(broker.dir, "replication-offset-checkpoint").write_text("0\n1\n__transaction_state 0 %d\n" % reached)
        broker.start().stop()
    assert versions() == [b"\x40\0"] * 2
    for path, raw in markers():
        path.write_bytes(path.read_bytes().replace(raw.data, raw.data[:-12] + bytes.fromhex("00000001 0c 000000000000 00")))
    broker.fail("pwritev", ".log.tmp", "ENOSPC")
    broker.start()
    transact_and_stop()
    assert versions() == [b"\0\0"] * 2 and broker.has_logged("log.marker.outdated")
    broker.work()
    for _ in range(2):
        broker.start()
        transact_and_stop()
        assert versions() == [b"\x40\0"] * 2
    assert len(losses(broker)) == 2 and " log.damaged " not in broker.text()
    subprocess.run([os.path.join(BUILD, "penstock"), "dump", "--verify", broker.dir], check=True, capture_output=True)
    Path(broker.dir, "replication-offset-checkpoint").write_text("0\n1\n__transaction_state 0 %d\n" % 2**60)
    broker.start()
    wait_for(lambda: broker.has_logged("log.end.missing"), "the gap")
    broker.stop()
    broker.start().kill()  # the search for markers does not step through the gap


def an_interrupted_creation_is_no_loss() -> None:
    for fault in "KILL", "ENOSPC":
        broker = Broker("creation" + fault, [NO_CHECKPOINTS], faults=True).start()
        broker.fail("mkdir", "orders-0", fault)
        with contextlib.suppress(Closed, ConnectionError):
            broker.client().create_topic("orders")
        broker.kill() if fault == "KILL" else broker.stop()
        broker.work()
        assert not Path(broker.dir, "orders-0").exists()
        for flags in [], ["-n"]:
            subprocess.run([os.path.join(BUILD, "penstock"), "recover", *flags, broker.dir], check=True, stdout=subprocess.DEVNULL)
        assert broker.start().client().produce("orders", RECORD) == (0, 0)
        assert "all is well" in broker.cli("cluster", "status") and " partition.lost " not in broker.text()
        broker.kill()


def a_folder_that_is_set_aside_before_its_first_checkpoint_leaves_a_gap() -> None:
    for replaces_a_topic in False, True:
        broker = filled("early%d" % replaces_a_topic, NO_CHECKPOINTS)
        if replaces_a_topic:
            broker.stop()
            broker.start().cli("topics", "delete", "t", "--execute")
            create(broker.client(), "t")
            assert broker.client().produce("t", RECORD) == (0, 0)
        broker.kill()
        subprocess.run([os.path.join(BUILD, "penstock"), "recover", "--set-aside", broker.dir + "/t-0"], check=True, stdout=subprocess.DEVNULL)
        assert broker.start().client().produce("t", RECORD) == (0, 1000000)
        assert losses(broker) == ["t-0 first_offset=0 end_offset=-1 cause=folder_missing"]
        broker.kill()


def a_lost_folder_is_reported_although_a_start_could_not_open_its_log() -> None:
    """That start writes new checkpoints, and a partition that they omit would pass for an interrupted creation."""
    for case in "restart", "retry", "removed-later", "recreated":
        broker = filled(case, faults=True)
        broker.stop()
        folder = Path(broker.dir, "t-0")
        if case == "removed-later":
            broker.fail("open", "t-0/0", "ENOSPC")
        else:
            shutil.rmtree(folder)
            broker.fail("mkdir", "t-0", "ENOSPC")
        assert broker.start().client().produce("t", RECORD)[0] != 0
        if case == "recreated":
            broker.cli("topics", "delete", "t")
            broker.work()
            create(broker.client(), "t")
            broker.restart()
        elif case == "retry":
            broker.work()
        else:
            broker.stop()
            broker.work()
            shutil.rmtree(folder, ignore_errors=True)
            broker.start()
        client = broker.client()
        _, offset = wait_for(lambda: (result := client.produce("t", RECORD))[0] == 0 and result, "the partition")
        expected = (0, []) if case == "recreated" else (AFTER_GAP, ["t-0 first_offset=0 end_offset=10 cause=folder_missing"])
        assert (offset, losses(broker)) == expected, case
        broker.kill()


run(a_lost_folder_is_reported_although_a_start_could_not_open_its_log, a_log_start_is_enough_although_a_start_is_killed_before_the_gap,
    a_group_inside_a_gap_stays_in_range_until_a_later_record_expires, kafka_skips_the_markers_among_the_transactions, an_interrupted_creation_is_no_loss,
    a_group_gets_every_record_that_is_written_after_a_power_loss, a_checkpoint_is_enough, a_group_that_was_put_beyond_the_end_causes_no_gap,
    a_topic_does_not_inherit_the_offsets_of_a_deleted_one, a_share_group_gets_the_new_records, a_filtered_topic_has_its_source_on_record,
    a_partition_whose_folder_was_deleted_goes_on_above_its_offsets, a_folder_that_is_deleted_under_the_broker_is_created_again,
    a_log_is_offline_until_the_disk_has_room_for_its_gap, a_stale_checkpoint_of_the_cleaner_causes_no_gap,
    a_log_start_is_enough_although_a_run_has_no_room_for_the_gap, a_folder_that_is_set_aside_before_its_first_checkpoint_leaves_a_gap)

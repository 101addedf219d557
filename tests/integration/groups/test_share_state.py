"""The stored state of share groups: Kafka's records, epochs, pruning, kill -9, and disks that fail or lose data.

PENSTOCK_KILLS=100 kills the broker more often."""
import base64
import gzip
import json
import os
import random
import shutil
import signal
import struct
import threading
from collections import defaultdict

from tests import ROOT
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import (ACCEPT, ACKNOWLEDGED, ARCHIVING, AVAILABLE, REJECT, RELEASE, SETTINGS, Queue, find_share_coordinator,
                                        initialize, offsets, read_records, state, stored, topic_id)

STATE_TOPIC = "__share_group_state"
INVALID_REQUEST, NOT_AVAILABLE, FENCED_LEADER, FENCED_STATE = 42, 15, 74, 124
ONE_SHARD = [*SETTINGS, "share.coordinator.state.topic.num.partitions=1", "penstock.log.append.mode=write"]
DEAD_LETTERS = {"errors.deadletterqueue.topic.name": "dlq.all", "errors.deadletterqueue.copy.record.enable": "true"}


def with_target(broker: Broker) -> Broker:
    assert broker.start().client().create_topic("dlq.all", 1, (("errors.deadletterqueue.group.enable", "true"),))[0] == 0
    return broker


def dead_offsets(broker: Broker) -> set[int]:
    return {int(one.headers["__dlq.errors.offset"]) for one in read_records(broker.client(120), "dlq.all")}


def kafkas_records_load_and_ours_equal_them() -> None:
    """The expected state comes from laying the records over one another offset by offset."""
    with gzip.open(os.path.join(ROOT, "tests/vectors/share-state.jsonl.gz")) as f:
        rows = [json.loads(line) for line in f]
    broker = Broker("vectors", ONE_SHARD).start()
    client, ids, expected = broker.client(120), {}, {}
    for number, theirs in enumerate(sorted({row["key"]["TopicId"] for row in rows})):
        assert client.create_topic("t%d" % number, 4)[0] == 0
        ids[theirs] = topic_id(client, "t%d" % number)
    update = next(row for row in rows if row["record"] == "ShareUpdate" and row["value"]["StateBatches"])
    partition = ids[update["key"]["TopicId"]], update["key"]["Partition"]
    initialize(client, update["key"]["GroupId"], partition)
    assert state(client, "ReadShareGroupState", update["key"]["GroupId"], partition, leaderEpoch=0)["errorCode"] == 0
    assert state(client, "WriteShareGroupState", update["key"]["GroupId"], partition, stateEpoch=1, startOffset=update["value"]["StartOffset"],
                 deliveryCompleteCount=update["value"]["DeliveryCompleteCount"], stateBatches=[
                     {name[0].lower() + name[1:]: value for name, value in one.items()} for one in update["value"]["StateBatches"]])["errorCode"] == 0

    def key_of(row: dict) -> bytes:
        return bytes.fromhex(row["key_hex"]).replace(*(base64.urlsafe_b64decode(id + "==") for id in (row["key"]["TopicId"], ids[row["key"]["TopicId"]])))

    value, writer_epoch = bytearray.fromhex(update["value_hex"]), b"\xe8\7\4\0\0\0\0"
    value[-7] += 1  # the number of tagged fields
    assert read_records(client, STATE_TOPIC)[1][1:3] == (key_of(update), value + writer_epoch)
    for row in rows:
        data = batch([row["value_hex"] and bytes.fromhex(row["value_hex"])], keys=[key_of(row)])
        client.send_raw(client.frame(0, 3, client.produce_body(STATE_TOPIC, data), "__admin_client"))
        assert client.read_produce(client.receive()[1])[0] == 0
        key, value = (row["key"]["GroupId"], (ids[row["key"]["TopicId"]], row["key"]["Partition"])), row["value"]
        start, cells = expected.get(key) if row["record"] == "ShareUpdate" else (-1, {})
        for one in value["StateBatches"] if value else []:
            for offset in range(one["FirstOffset"], one["LastOffset"] + 1):
                cells[offset] = max(cells.get(offset, (0, 0)), (one["DeliveryCount"], one["DeliveryState"]))
        expected[key] = value and (start if value["StartOffset"] == -1 else value["StartOffset"], cells)
    client = broker.restart().client(120)
    assert None in expected.values() and any(one and one[1] for one in expected.values())
    for key, one in expected.items():
        if one is None:
            assert state(client, "ReadShareGroupState", *key)["errorCode"] == INVALID_REQUEST
            continue
        start, batches = stored(client, *key)
        assert (start, {offset: (count, kind) for first, last, kind, count in batches for offset in range(first, last + 1)}) == (
            one[0], {offset: cell for offset, cell in one[1].items() if offset >= start}), key
    broker.stop()


def epochs_fence_and_pruning_keeps_the_state() -> None:
    broker = Broker("epochs", [*ONE_SHARD, "share.coordinator.state.topic.prune.interval.ms=20",
                               "share.coordinator.snapshot.update.records.per.snapshot=3"]).start()
    queue = Queue(broker, "epochs")

    def write(start: int, leader: int = 5, epoch: int = 1, first: int = 20, group: str = queue.name) -> int:
        return state(queue.client, "WriteShareGroupState", group, queue.partition, stateEpoch=epoch, leaderEpoch=leader, startOffset=start,
                     deliveryCompleteCount=1, stateBatches=[
                         {"firstOffset": first, "lastOffset": 20, "deliveryState": ACKNOWLEDGED, "deliveryCount": 1}])["errorCode"]

    assert find_share_coordinator(queue.client, "a:b", queue.partition)["port"] == broker.port
    assert find_share_coordinator(queue.client, "", queue.partition)["errorCode"] == INVALID_REQUEST
    assert queue.stored() == (0, []) and write(9) == FENCED_STATE, "no leader has read this state, so the write is a deleted group's"
    assert state(queue.client, "ReadShareGroupState", queue.name, queue.partition, leaderEpoch=5)["errorCode"] == 0
    assert [write(start) for start in (1, 2, 3, 4, 9, 7)] == [0] * 6
    assert [write(10, group="other"), write(10, first=21), write(-2), write(10, epoch=0), write(10, epoch=2)] == [
        INVALID_REQUEST] * 3 + [FENCED_STATE] * 2
    assert state(queue.client, "InitializeShareGroupState", queue.name, queue.partition, stateEpoch=0)["errorCode"] == FENCED_STATE
    gone = Queue(broker, "gone")
    assert gone.client.delete_topic("gone") == 0 and write(9) == 0  # the write comes after the tombstone
    end = queue.client.list_offset(STATE_TOPIC, -1)[2]
    wait_for(lambda: write(9) == 0 and queue.client.list_offset(STATE_TOPIC, -2)[2] >= end, "the log to be pruned", 60)
    broker.stop()
    broker.settings = ONE_SHARD
    broker.start()
    queue.reconnect()
    assert queue.stored() == (9, [(20, 20, ACKNOWLEDGED, 1)]), "a late write does not move the start offset back"
    assert write(10, leader=4) == FENCED_LEADER
    assert state(queue.client, "ReadShareGroupStateSummary", queue.name, queue.partition) == {
        "partition": 0, "errorCode": 0, "errorMessage": None, "stateEpoch": 1, "leaderEpoch": 5, "startOffset": 9, "deliveryCompleteCount": 1}
    data = queue.client.fetch(STATE_TOPIC, queue.client.list_offset(STATE_TOPIC, -2)[2])[2]
    assert struct.unpack_from(">q", data)[0] > 0 and b"\0\4gone" not in data
    broker.stop()


def nothing_acknowledged_returns_after_kill_9() -> None:
    broker = with_target(Broker("killed", [*ONE_SHARD, "share.coordinator.state.topic.prune.interval.ms=10"]))
    queue = Queue(broker, "killed", {**DEAD_LETTERS, "share.delivery.count.limit": 25})
    dice, finished, sent, violations, total = random.Random(1), set(), defaultdict(set), [], 0

    def work(name: str, until_idle: bool = False) -> None:
        try:
            member = queue.member(name)
            while not until_idle or queue.stored() != (total, []):
                before = set(finished)
                taken = offsets(member.fetch(most=7, strict=True, wait_ms=20))
                violations.extend(before.intersection(taken))
                acks = [(offset, offset, dice.choice((ACCEPT, ACCEPT, ACCEPT, RELEASE, REJECT))) for offset in taken]
                for offset, _, kind in acks:
                    sent[offset].add(kind)
                if acks and member.ack(*acks) == 0:
                    finished.update(offset for offset, _, kind in acks if kind != RELEASE)
        except (Closed, OSError):
            assert not until_idle

    for _ in range(int(os.environ.get("PENSTOCK_KILLS", "8"))):
        queue.add(20, batches=5)
        total += 100
        goal = len(finished) + dice.randrange(1, 70)
        workers = [threading.Thread(target=work, args=(name,)) for name in "abc"]
        for worker in workers:
            worker.start()
        while len(finished) < goal:
            assert workers[0].is_alive()
            workers[0].join(0.0005)
        broker.kill()
        for worker in workers:
            worker.join()
        broker.start()
        queue.reconnect()
    work("last", until_idle=True)
    dead = dead_offsets(broker)
    assert not violations, violations
    assert all(ACCEPT in sent[offset] or offset in dead for offset in range(total)), "a record was neither accepted nor a dead letter"
    assert all(REJECT in sent[offset] for offset in dead)
    broker.stop()


def a_dead_letter_survives_a_kill_at_each_step() -> None:
    broker = with_target(Broker("steps", ONE_SHARD, faults=True))
    queue = Queue(broker, "steps", DEAD_LETTERS)
    for offset, (path, after) in enumerate((("/dlq.all-0/*.log", 0), (STATE_TOPIC + "-0/*.log", 1))):
        queue.add(1)
        member = queue.member()
        assert offsets(member.take()) == [offset]
        broker.fail("pwritev", path, "KILL", after)
        try:
            member.ack((offset, offset, REJECT))
        except Closed:
            pass
        assert broker.process.wait(60) == -signal.SIGKILL
        broker.work()
        broker.start()
        queue.reconnect()
        assert queue.stored() == (offset, [(offset, offset, ARCHIVING, 1)]) and (offset in dead_offsets(broker)) == bool(after)
        assert queue.member().fetch() == []
        wait_for(lambda queue=queue, offset=offset: queue.stored() == (offset + 1, []), "the record to be archived", 60)
        assert offset in dead_offsets(broker)
    broker.stop()


def an_acknowledgement_fails_if_it_cannot_be_stored() -> None:
    broker = Broker("full", [*ONE_SHARD, "share.coordinator.write.timeout.ms=20"], faults=True)
    broker.settings.append("log.dirs=%s/a,%s/b" % (broker.dir, broker.dir))
    queue = Queue(broker.start(), "full")
    queue.add(4)
    member = queue.member()
    assert len(member.take()) == 4 and member.ack((0, 1, ACCEPT, RELEASE)) == 0
    broker.fail("pwritev", STATE_TOPIC, "ENOSPC")
    assert member.ack((2, 2, ACCEPT)) == NOT_AVAILABLE
    assert member.fetch() == [] and member.errors == {}, "Java's client would give up after any error of the coordinator"
    broker.work()
    assert [(one.record.offset, one.count) for one in member.take()] == [(1, 2), (2, 1), (3, 1)]
    assert member.ack((2, 2, ACCEPT)) == 0
    broker.fail("*", STATE_TOPIC, "EIO")
    assert member.ack((3, 3, ACCEPT)) != 0
    broker.kill()
    broker.work()
    broker.start()
    queue.reconnect()
    assert queue.stored() == (1, [(1, 1, AVAILABLE, 1), (2, 2, ACKNOWLEDGED, 1)])
    assert offsets(queue.member().take()) == [1, 3]
    broker.stop()


def an_old_copy_of_the_topic_hides_no_new_record() -> None:
    broker = Broker("restored", ONE_SHARD).start()
    queue, folder = Queue(broker, "restored"), os.path.join(broker.dir, "restored-0")
    queue.add(4)
    broker.stop()
    shutil.copytree(folder, broker.dir + ".copy")
    broker.start()
    queue.reconnect()
    queue.add(4)
    member = queue.member()
    assert len(member.take()) == 8 and member.ack((0, 0, ACCEPT), (2, 7, ACCEPT)) == 0
    broker.kill()
    shutil.rmtree(folder)
    shutil.move(broker.dir + ".copy", folder)
    broker.start()
    queue.reconnect()
    member = queue.member()
    assert offsets(member.take()) == [1] and "first_offset=4 end_offset=8 next_offset=2000000 " in broker.text()
    queue.add(2)
    assert offsets(member.take()) == [2000000, 2000001]
    broker.stop()


def a_torn_state_falls_back_to_the_write_before() -> None:
    broker = Broker("torn", ONE_SHARD).start()
    queue = Queue(broker, "torn")
    queue.add(4)
    member = queue.member()
    assert len(member.take()) == 4 and member.ack((0, 0, ACCEPT)) == 0 and member.ack((2, 2, ACCEPT)) == 0
    size = len(queue.client.fetch(STATE_TOPIC, 0)[2])
    broker.kill()
    broker.lose_journal()
    os.truncate(os.path.join(broker.dir, STATE_TOPIC + "-0", "%020d.log" % 0), size - 5)
    broker.start()
    assert offsets(queue.member().take()) == [1, 2, 3]
    broker.stop()


def a_clean_stop_does_not_count_the_interrupted_delivery() -> None:
    """The stop closes the member's connection. Whether a release would still be stored is a race, so there are several stops."""
    broker = Broker("stopped", ONE_SHARD).start()
    queue = Queue(broker, "stopped", {"share.delivery.count.limit": 2})
    queue.add(1)
    member = queue.member()
    assert offsets(member.take()) == [0] and member.ack((0, 0, RELEASE)) == 0
    for _ in range(8):
        member = queue.member()
        assert [one.count for one in member.take()] == [2]
        broker.stop()
        broker.start()
        queue.reconnect()
        assert queue.stored() == (0, [(0, 0, AVAILABLE, 1)]), queue.stored()
    broker.stop()


run(kafkas_records_load_and_ours_equal_them, epochs_fence_and_pruning_keeps_the_state, nothing_acknowledged_returns_after_kill_9,
    a_dead_letter_survives_a_kill_at_each_step, an_acknowledgement_fails_if_it_cannot_be_stored, an_old_copy_of_the_topic_hides_no_new_record,
    a_torn_state_falls_back_to_the_write_before, a_clean_stop_does_not_count_the_interrupted_delivery)

"""A copy of a running broker stays exact through large batches, kills, lost ends, and faults of its own disk."""
import contextlib
import os
from pathlib import Path

from tests.harness.admin import BROKER, TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.mirroring import Target, assert_exact, await_copy, committed_records, read_log
from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.harness.transactions import Producer

STOPPED, READY = 2, 4
QUICK = ("metadata.max.age.ms=100",)
RECORD = batch([b"old"])
source = Broker("source", ["transaction.state.log.num.partitions=1", "message.max.bytes=20000000"]).start()


def await_row(target: Broker, topic: str, condition) -> dict:
    def find():
        with contextlib.closing(target.client()) as client:
            rows = ask(client, "DescribeLogDirs", 4, {"topics": [], "wantsMirror": True}).get("mirrorPartitions", [])
        return next((row for row in rows if row["topic"] == topic and condition(row)), None)
    return wait_for(find, "a state of " + topic, 60)


def produce(topic: str, count: int = 1, data: bytes = RECORD, partition: int = 0) -> None:
    with contextlib.closing(source.client()) as client:
        for _ in range(count):
            assert client.produce(topic, data, partition)[0] == 0


def keep_records(broker: Broker, topic: str, count: int) -> None:
    os.truncate(Path(broker.dir, topic + "-0", "%020d.log" % 0), count * len(RECORD))


def a_batch_above_the_fetch_size_is_copied_beside_others():
    create(source.client(), "large", partitions=3)
    for partition in range(3):
        produce("large", 2, partition=partition)
        source.cli("produce", "-t", "large", "-p", str(partition), "-z", "none", "-X", "max.request.size=20000000", stdin="x" * 1500000 + "\n")
    target = Target(source, "large", topics="large", properties=QUICK).start()
    await_copy(source, target, "large")
    target.restart()  # each position check needs such a batch
    for partition in range(3):
        produce("large", partition=partition)
    await_copy(source, target, "large")
    target.stop()


def a_copy_of_an_emptied_topic_begins_at_its_end():
    create(source.client(), "emptied")
    produce("emptied", 3)
    assert source.client().delete_records("emptied", 3)[0] == 0
    target = Target(source, "emptied", topics="emptied", properties=QUICK).start()
    assert await_copy(source, target, "emptied")[0].start == 3
    target.stop()


def either_side_loses_its_end():
    for topic in ("lost.copied", "lost.later", "lost.here"):
        create(source.client(), topic)
        produce(topic, 5)
    target = Target(source, "lost", topics=r"lost\..*", properties=QUICK).start()
    await_copy(source, target, "lost.copied", "lost.later", "lost.here")
    target.lose_power()
    keep_records(target, "lost.here", 2)
    produce("lost.later", 2)
    source.stop()
    keep_records(source, "lost.copied", 3)
    keep_records(source, "lost.later", 6)
    target.start()
    assert await_row(target, "lost.here", lambda row: row["problem"])["lagMs"] == -1
    source.start()
    for topic in ("lost.copied", "lost.later"):
        produce(topic)
    assert await_copy(source, target, "lost.here", "lost.later")[0].end == 2000001
    row = await_row(target, "lost.copied", lambda row: row["state"] == STOPPED)
    assert row["endOffset"] == 5 and "diverged" in row["problem"], row
    target.stop()


def a_full_or_stalled_disk_holds_up_only_its_own_partitions():
    slow = os.path.join(TMP, "slow")
    target = Target(source, "disks", ["penstock.log.append.mode=write", "penstock.log.dirs.stall.ms=1000"], r"disk\..*", QUICK, faults=True)
    good = target.dir
    target.dir = good + "," + slow
    target.start()
    for topic, cordoned in (("disk.slow", good), ("disk.good", slow)):
        assert alter(target.client(), BROKER, "1", {"cordoned.log.dirs": cordoned})[0] == 0
        create(source.client(), topic)
        produce(topic)
        await_copy(source, target, topic)
    for error, event, words in (("ENOSPC", "the disk of the copy is full", "is full"), ("HOLD", " log.dir.stalled ", "respond")):
        target.fail("pwritev" if error == "ENOSPC" else "*", slow, error)
        produce("disk.slow")
        target.wait_for_event(event)
        produce("disk.good")
        await_copy(source, target, "disk.good")
        assert await_row(target, "disk.slow", lambda row, words=words: words in row["problem"])["lagMs"] == -1
        target.work()
        await_copy(source, target, "disk.slow")
    target.stop()


def the_step_of_a_promotion_needs_no_source_and_can_be_repeated():
    create(source.client(), "moved")
    producer = Producer(source.client(), "open")
    assert producer.send("moved", [b"committed"])[0] == 0 and producer.end() == 0 and producer.send("moved", [b"open"])[0] == 0
    target = Target(source, "moved", topics="moved", properties=QUICK).start()
    await_copy(source, target, "moved")
    target.stop()
    target.settings = [setting for setting in target.settings if not setting.startswith("penstock.mirror.")]
    await_row(target.start(), "moved", lambda row: "has no penstock.mirror.source" in row["problem"])
    resource = {"resourceType": TOPIC, "resourceName": "moved", "configurationKeys": ["penstock.mirror"]}
    value = ask(target.client(), "DescribeConfigs", 4, {"resources": [resource]})["results"][0]["configs"][0]["value"]
    assert alter(target.client(), TOPIC, "moved", {"penstock.mirror": value.replace("copying", "promoting")})[0] == 0
    for _ in range(2):
        await_row(target, "moved", lambda row: row["state"] == READY)
        log = read_log(target, "moved")
        assert log.stable == log.end == 4, "an abort marker follows the three copied offsets"
        target.restart()
    assert [one.value for one in committed_records(target, "moved")] == [b"committed"]
    assert_exact(source, target, "moved", until={0: 3}, committed=False)
    assert own_settings(target.client(), BROKER, "") == {}
    target.stop()


run(a_batch_above_the_fetch_size_is_copied_beside_others, a_copy_of_an_emptied_topic_begins_at_its_end, either_side_loses_its_end,
    a_full_or_stalled_disk_holds_up_only_its_own_partitions, the_step_of_a_promotion_needs_no_source_and_can_be_repeated)
source.stop()

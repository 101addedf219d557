"""Scheduled and copied records arrive exactly once through kill -9, a full disk, an I/O error and lost data.

`test_crashes.py 100` kills the broker that many times under load, instead of 5."""
import base64
import contextlib
import glob
import os
import random
import shutil
import sys

from tests.harness.admin import TOPIC, alter, create, own_settings
from tests.harness.batches import Sent, batch
from tests.harness.client import Client, Closed
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, at, cancel, now_ms, read, read_until, send, values

KILLS = int(sys.argv[1]) if len(sys.argv) > 1 else 5
DAY = 24 * HOUR


def started(name: str) -> tuple[RelayBroker, Client]:
    """Records go from "later" to "target", and from there to "copy"."""
    broker = RelayBroker(name).start()
    client = broker.client(120)
    create(client, "target")
    create(client, "later", {"penstock.deliver.to": "target"})
    create(client, "copy", {"penstock.copy.of": "target"})
    return broker, client


def everything_arrives(broker: RelayBroker, expected: list[bytes]) -> None:
    """The last record is due after all others, so a duplicate would come before it."""
    client = broker.client(120)
    send(client, "later", [at(b"last", now_ms() + broker.shift[0])], timestamp=0)
    for topic in ("target", "copy"):
        found = values(read_until(client, topic, b"last"))
        assert found == [*expected, b"last"], (topic, len(found), len(expected), found[:20])
    broker.stop()


def a_kill_before_each_write_loses_and_repeats_nothing() -> None:
    broker, client = started("points")
    expected = []
    # before the announcement, after it, after the batch, before the copy
    for number, (path, passed) in enumerate((("/later-0/*.log", 0), ("/target-0/*.log", 0), ("/later-0/*.log", 1), ("/copy-0/*.log", 0))):
        due = now_ms() + broker.shift[0] + HOUR
        batch = [b"%d-%d" % (number, index) for index in range(3)]
        offset = send(client, "later", [at(b"cancelled", due), *(at(value, due) for value in batch), at(b"next-%d" % number, due + DAY)], timestamp=0)
        send(client, "later", [cancel(offset), at(b"settled-%d" % number, 0)], timestamp=0)
        expected += [b"settled-%d" % number, *batch, b"next-%d" % number]
        read_until(client, "copy", b"settled-%d" % number)
        broker.fail("pwritev", path, "KILL", passed)
        broker.shift_clock(broker.shift[0] + 2 * HOUR)
        assert broker.process.wait(120) == -9
        broker.work()
        broker.shift_clock(broker.shift[0] + DAY)
        client = broker.start().client(120)
        read_until(client, "copy", b"next-%d" % number)
    everything_arrives(broker, expected)


def an_unconfirmed_batch_is_recognized_after_days() -> None:
    """The broker stays off for longer than producer.id.expiration.ms."""
    broker, client = started("days")
    send(client, "later", [at(b"v", now_ms() + HOUR)])
    broker.await_status("later", waiting=1)
    broker.fail("pwritev", "/later-0/*.log", "ENOSPC", 1)  # the record that would say that the batch has arrived
    broker.shift_clock(2 * HOUR)
    read_until(client, "target", b"v")
    broker.stop()
    broker.work()
    broker.shift_clock(3 * DAY)
    everything_arrives(broker.start(), [b"v"])


def kills_under_load_lose_and_repeat_nothing() -> None:
    broker, client = started("load")
    dice, dues = random.Random(KILLS), {}
    for kill in range(KILLS):
        for turn in range(dice.randrange(5, 25)):
            batch = {b"%d-%d-%d" % (kill, turn, index): now_ms() + dice.randrange(-5, 30) for index in range(20)}
            send(client, "later", [at(value, due) for value, due in batch.items()])
            dues.update(batch)
        client = broker.restart().client(120)
    broker.await_status("later", waiting=0)
    found = read(client, "target")
    assert sorted(values(found)) == sorted(dues) and all(one.timestamp >= dues[one.value] for one in found)
    everything_arrives(broker, values(found))


def records_wait_while_a_disk_is_full() -> None:
    broker, client = started("full")
    expected = []
    cases = (("later", "later", "delivery", "delay topic's disk"), ("target", "later", "delivery", "target's disk"),
             ("copy", "copy", "copy", "target's disk"))
    for hour, (folder, topic, field, text) in enumerate(cases):
        expected.append(folder.encode())
        send(client, "later", [at(expected[-1], now_ms() + (2 * hour + 1) * HOUR)])
        broker.fail("pwritev", "/%s-0/*.log" % folder, "ENOSPC")
        broker.shift_clock((2 * hour + 2) * HOUR)
        broker.await_status(topic, field, problem=text)
        broker.work()
        read_until(client, "copy", expected[-1])
    broker.fail("pwritev", "due-queue", "ENOSPC")
    many = [b"%d" % index for index in range(4000)]
    send(client, "later", [at(value, now_ms() + DAY) for value in many])
    broker.await_status("later", waiting=len(many))
    broker.shift_clock(2 * DAY)
    everything_arrives(broker, expected + many)


def partitions_that_were_created_on_a_full_disk_move_records_later() -> None:
    for topic in "later", "target", "copy":
        broker = RelayBroker("created-" + topic).start()
        client = broker.client(120)
        broker.fail("mkdir", "/%s-0" % topic, "ENOSPC")
        for name, settings in ("target", []), ("later", [("penstock.deliver.to", "target")]), ("copy", [("penstock.copy.of", "target")]):
            client.create_topic(name, 1, settings)
        broker.wait_for_event(" partition.offline ")
        broker.wait_for_event(" relay.blocked ")
        broker.work()
        wait_for(lambda client=client, topic=topic: client.list_offset(topic, -1)[0] == 0, "the log of " + topic, 60)
        everything_arrives(broker, [])


def an_io_error_in_the_target_loses_nothing() -> None:
    broker, client = started("eio")
    send(client, "later", [at(b"v", now_ms() + HOUR)])
    broker.fail("pwritev", "/target-0/*.log", "EIO")
    broker.shift_clock(2 * HOUR)
    assert broker.process.wait(120) != 0, "its only log directory has failed"
    broker.work()
    everything_arrives(broker.start(), [b"v"])


def an_old_copy_of_the_waiting_topic_repeats_records_but_loses_none() -> None:
    """New records get the offsets of lost ones, and must not count as delivered. The copy also ends in a torn batch."""
    broker, client = started("old")
    send(client, "later", [at(b"old", now_ms() + HOUR)])
    (segment,) = glob.glob(os.path.join(broker.dir, "later-0/*.log"))
    old_bytes = os.path.getsize(segment)
    broker.shift_clock(2 * HOUR)
    read_until(client, "target", b"old")
    send(client, "later", [Sent(b"lost", [])])
    read_until(client, "copy", b"lost")
    broker.kill()
    broker.lose_journal()
    os.truncate(segment, old_bytes + 70)
    everything_arrives(broker.start(), [b"old", b"lost", b"old"])


def plain(*texts: bytes) -> list[Sent]:
    return [Sent(text, []) for text in texts]


def outgrow_the_position(broker: RelayBroker, texts: list[bytes]) -> Client:
    """Starts the broker, and lets "target" grow while nothing can be copied. After one more kill, its end tells nothing of a loss."""
    broker.fail("pwritev", "/copy-0/*.log", "ENOSPC")
    send(broker.start().client(120), "target", plain(*texts))
    broker.kill()
    broker.work()
    return broker.start().client(120)


def new_records_at_the_offsets_of_lost_ones_are_copied() -> None:
    """The source loses its end, and then goes back to a copy that, like the metadata, lacks its last two leader epochs."""
    broker, client = started("reused")
    send(client, "target", plain(b"kept"))
    folders = [os.path.join(broker.dir, name) for name in ("target-0", "__cluster_metadata-0")]
    with broker.suspended():
        for folder in folders:
            shutil.copytree(folder, os.path.join(broker.dir + ".old", os.path.basename(folder)))
    (segment,) = glob.glob(folders[0] + "/*.log")
    kept_bytes = os.path.getsize(segment)
    send(client, "target", plain(b"lost", b"lost too"))
    expected = values(read_until(client, "copy", b"lost too"))
    broker.kill()
    broker.lose_journal()
    os.truncate(segment, kept_bytes + 70)
    client = outgrow_the_position(broker, [b"a", b"b", b"c"])
    expected += [b"a", b"b", b"c"]
    assert values(read_until(client, "copy", b"c")) == expected
    client = broker.restart().client(120)
    send(client, "target", plain(b"d"))
    read_until(client, "copy", b"d")
    broker.kill()
    broker.lose_journal()
    os.remove(os.path.join(broker.dir, "metadata.copy"))  # it would bring the epochs back
    for folder in folders:
        shutil.rmtree(folder)
        os.rename(os.path.join(broker.dir + ".old", os.path.basename(folder)), folder)
    last = [b"%d" % number for number in range(6)]
    assert values(read_until(outgrow_the_position(broker, last), "copy", last[-1])) == [*expected, b"d", *last]
    broker.stop()


def a_position_without_a_leader_epoch_still_counts() -> None:
    """Earlier builds wrote such positions. That of "ahead" is beyond the end of the source."""
    broker, client = started("earlier")
    send(client, "target", plain(b"0", b"1", b"2"))
    topic_id = base64.urlsafe_b64decode(ask(client, "Metadata", 12, {"topics": [{"name": "target"}]})["topics"][0]["topicId"] + "==")
    for topic, offset in (("behind", 1), ("ahead", 9)):
        create(client, topic)
        old = batch([b"old"], producer=(3 << 61 | int.from_bytes(topic_id[8:], "big") % (1 << 61), 0, offset))
        assert client.produce(topic, old[:12] + (-0x5053).to_bytes(4, "big", signed=True) + old[16:])[0] == 0  # the brokers' leader epoch
        assert alter(client, TOPIC, topic, {"penstock.copy.of": "target"})[0] == 0
    wait_for(lambda: "relay.rewound topic=ahead" in broker.text(), "the warning", 120)
    send(client, "target", plain(b"3"))
    assert values(read_until(client, "behind", b"3")) == [b"old", b"2", b"3"]
    assert values(read_until(client, "ahead", b"3")) == [b"old", b"3"]
    broker.stop()


def an_interrupted_creation_leaves_no_delay_topic_without_its_target() -> None:
    broker, client = started("interrupted")
    broker.fail("pwritev", "__cluster_metadata-0/*.log", "EIO", after=1)
    with contextlib.suppress(Closed):
        client.create_topic("new", configs=[("penstock.deliver.to", "target")])
    broker.kill()
    broker.work()
    assert own_settings(broker.start().client(120), TOPIC, "new") == {"penstock.deliver.to": "target"}
    broker.stop()


if __name__ == "__main__":
    run(a_kill_before_each_write_loses_and_repeats_nothing, an_unconfirmed_batch_is_recognized_after_days, kills_under_load_lose_and_repeat_nothing,
        records_wait_while_a_disk_is_full, an_io_error_in_the_target_loses_nothing, an_old_copy_of_the_waiting_topic_repeats_records_but_loses_none,
        new_records_at_the_offsets_of_lost_ones_are_copied, a_position_without_a_leader_epoch_still_counts,
        partitions_that_were_created_on_a_full_disk_move_records_later, an_interrupted_creation_leaves_no_delay_topic_without_its_target)

"""Old waiting records move to the end of their log so that retention can go on, and still arrive exactly once."""
import glob
import os

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import Sent, batch_of
from tests.harness.client import Client
from tests.harness.penstock import run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, at, cancel, cancel_id, named, now_ms, read, read_until, reschedule_id, scheduled, send, values
from tests.harness.transactions import Producer, patient

DUE = now_ms() + 365 * 24 * HOUR
OLD = now_ms() - 10 * HOUR
BULK = bytes(20000)


def started(name: str, records: list[Sent]) -> tuple[RelayBroker, Client]:
    """The first segment has the records and a large delivered one. It expires once expire() is called."""
    broker = RelayBroker(name, ["log.retention.check.interval.ms=50", "transaction.state.log.num.partitions=1", "log.retention.ms=-1"]).start()
    client = broker.client(120)
    create(client, "target")
    create(client, "later", {"penstock.deliver.to": "target", "segment.ms": str(HOUR), "penstock.deliver.delay.ms": str(DUE - OLD)})
    send(client, "later", [*records, at(BULK, 0)], timestamp=OLD)
    await_end(client, len(records) + 3)  # with two progress records
    return broker, client


def expire(client: Client) -> None:
    assert alter(client, TOPIC, "later", {"retention.ms": str(HOUR)})[0] == 0


def await_end(client: Client, offset: int) -> None:
    wait_for(lambda: client.list_offset("later", -1)[2] >= offset, "the log to reach offset %d" % offset, 60)


def await_deletion(client: Client, offset: int = 0) -> None:
    wait_for(lambda: client.list_offset("later", -2)[2] > offset, "retention", 60)


def finish(broker: RelayBroker) -> list[tuple[bytes, int]]:
    """Returns the value and the origin's offset of each delivery, after a kill and a year."""
    broker.kill()
    broker.work()
    broker.shift_clock(DUE + 9 * HOUR - now_ms())
    client = broker.start().client(120)
    send(client, "later", [at(b"last", DUE + 8 * HOUR)])
    found = [one for one in read_until(client, "target", b"last")[:-1] if one.value != BULK]
    assert {name for one in found for name, _ in one.headers} <= {"penstock-id", "penstock-origin"}
    broker.stop()
    return [(one.value, int(one.headers[-1][1].split(b"/")[2])) for one in found]


def a_moved_record_keeps_its_offset_id_time_and_order() -> None:
    delayed = Sent(b"delay", [("penstock-delay-ms", b"%d" % (DUE - OLD))])
    broker, client = started("kept", [delayed, Sent(b"default", []), at(b"by offset", DUE), named(b"by id", DUE), named(b"later", DUE)])
    create(client, "derived", {"penstock.copy.of": "later"})
    tie = send(client, "later", [at(b"tie", DUE), reschedule_id(b"later", DUE + 1)], timestamp=now_ms())
    copies = values(read_until(client, "derived", b"tie"))
    expire(client)
    await_deletion(client)
    moved = read(client, "later", offset=tie + 2)[0]
    assert client.produce("later", batch_of([Sent(moved.value, moved.headers)]))[0] == 87, "it would be dropped as an outdated move"
    second = send(client, "later", [at(BULK, 0)] * 30, timestamp=now_ms())
    send(client, "later", [at(BULK, 0)] * 30 + [cancel_id(b"nothing")._replace(value=b"copied")], timestamp=now_ms())
    assert values(read_until(client, "derived", b"copied")) == [*copies, *[BULK] * 60, b"copied"], "a move is not copied"
    broker.await_status("later", waiting=6, delivered=61)
    broker.shift_clock(3 * HOUR)  # they move again, out of the active segment
    await_deletion(client, second)
    client = broker.restart().client(120)
    assert alter(client, TOPIC, "later", {"penstock.deliver.delay.ms": str(DUE - OLD + 2)})[0] == 0
    send(client, "later", [cancel(2), cancel_id(b"by id")])
    wait_for(lambda: {one["offset"]: one["due_ms"] - DUE for one in scheduled(broker, "later")} == {0: 0, 1: 2, 4: 1, tie: 0}, "the list", 60)
    assert [one["state"] for one in scheduled(broker, "later", partition=0, offset=2) + scheduled(broker, "later", id="by id")] == ["cancelled"] * 2
    assert finish(broker) == [(b"delay", 0), (b"tie", tie), (b"later", 4), (b"default", 1)]


def a_change_that_overtakes_a_move_counts() -> None:
    """An open transaction keeps the relay from reading the changes, and its own copies behind them."""
    broker, client = started("overtaken", [named(name, DUE) for name in (b"cancelled", b"later", b"replaced", b"delivered", b"kept")])
    producer = Producer(client, "changer")
    changes = [cancel_id(b"cancelled"), reschedule_id(b"later", DUE + 2), named(b"replaced", DUE + 1)._replace(value=b"new")]
    offset = patient(lambda: producer.send("later", changes, build=batch_of), "the batch")[1]
    expire(client)
    await_end(client, offset + 8)
    send(client, "later", [reschedule_id(b"delivered", 0)])
    read_until(client, "target", b"delivered")
    assert producer.end(True) == 0
    await_deletion(client)
    assert finish(broker) == [(b"delivered", 3), (b"kept", 4), (b"new", offset + 2), (b"later", 1)]


def a_fault_at_each_write_of_a_move_loses_and_repeats_nothing() -> None:
    """The writes are the copies, their confirmation and the new floor."""
    for passed, fault in ((0, "EIO"), (1, "KILL"), (2, "KILL")):
        broker, client = started("fault-%d" % passed, [named(b"a", DUE), at(b"b", DUE)])
        expire_with_fault(broker, client, fault, passed)
        assert broker.process.wait(120) != 0
        broker.work()
        await_deletion(broker.start().client(120))
        broker.fail("pwritev", "/target-0/*.log", "KILL")  # the next start knows the batch only from its progress record
        broker.shift_clock(DUE + HOUR - now_ms())
        assert broker.process.wait(120) == -9
        assert finish(broker) == [(b"a", 0), (b"b", 1)]


def expire_with_fault(broker: RelayBroker, client: Client, fault: str, passed: int, operation: str = "pwritev", file: str = "*.log") -> None:
    broker.shift_clock(-10 * HOUR)
    expire(client)
    broker.fail(operation, "/later-0/" + file, fault, passed)
    broker.shift_clock(0)


def a_move_waits_for_room_on_the_disk() -> None:
    broker, client = started("full", [at(b"a", DUE)])
    expire_with_fault(broker, client, "ENOSPC", 0)
    broker.wait_for_event("relay.retention.held")
    broker.work()
    await_deletion(client)
    assert finish(broker) == [(b"a", 0)]


def the_original_stays_until_its_copy_is_on_the_disk() -> None:
    """The power fails at the first sync, and the segment with the copy is lost."""
    broker, client = started("power", [at(b"a", DUE)])
    original, *_, last = sorted(glob.glob(broker.dir + "/later-0/*.log"))
    size = os.path.getsize(last)
    expire_with_fault(broker, client, "KILL", 0, "fdatasync", os.path.basename(last))
    wait_for(lambda: broker.process.poll() or not os.path.exists(original), "the sync or the deletion", 60)
    broker.kill()
    os.truncate(last, size)
    assert finish(broker) == [(b"a", 0)]


def records_stay_if_a_move_would_free_little() -> None:
    broker, client = started("crowded", [at(BULK + b"!", DUE)])
    expire(client)
    broker.wait_for_event("relay.retention.held")
    assert scheduled(broker, "later")[0]["stored_offset"] == 0
    broker.stop()


if __name__ == "__main__":
    run(a_moved_record_keeps_its_offset_id_time_and_order, a_change_that_overtakes_a_move_counts,
        a_fault_at_each_write_of_a_move_loses_and_repeats_nothing, a_move_waits_for_room_on_the_disk, records_stay_if_a_move_would_free_little,
        the_original_stays_until_its_copy_is_on_the_disk)

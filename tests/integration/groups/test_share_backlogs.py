"""Failing jobs, busy keys and large batches hold up nobody else in a share group."""
import random

from tests.harness.batches import APPEND_TIME, GZIP, Sent, batch_of, parse_batches, split_batches
from tests.harness.metrics import scrape
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import ACCEPT, REJECT, RELEASE, SETTINGS, Member, Queue, acks_of, offsets, read_records

BACKOFF, ORDER, LOCKS = "penstock.share.retry.backoff.ms", "penstock.share.order", "share.partition.max.record.locks"
ENTRIES_FULL, ENTRIES_MAX = 45000, 50000


def gauge(queue: Queue, name: str) -> float:
    return scrape(broker)['penstock_share_%s{group="%s",topic="%s"}' % (name, queue.name, queue.name)]


def acquire(member: Member, most: int) -> tuple[list[int], bytes]:
    """Returns the acquired offsets and the batches, without parsing them."""
    (part,) = member.send("ShareFetch", {}, maxWaitMs=60000, minBytes=1, maxRecords=most).values()
    return [offset for one in part["acquiredRecords"] for offset in range(one["firstOffset"], one["lastOffset"] + 1)], part["records"]


def restart_after_back_offs() -> None:
    broker.kill()
    broker.shift_clock(next(clock_shifts))
    broker.start()


def jobs_in_their_back_off_hold_up_nobody() -> None:
    queue = Queue(broker, "failing", {BACKOFF: 600000, LOCKS: 100})
    queue.add(100, batches=20)
    member = queue.member()
    for first in range(0, 2000, 100):
        assert offsets(member.take()) == list(range(first, first + 100))
        assert member.ack((first, first + 9, RELEASE), (first + 10, first + 99, ACCEPT)) == 0
    assert gauge(queue, "backoff_records") == 200 and gauge(queue, "window_blocked_seconds") == 0
    restart_after_back_offs()
    member, taken = queue.member(), []
    while len(taken) < 200:
        held = member.take()
        assert len(held) <= 100 and member.ack(*acks_of(held)[queue.partition]) == 0
        taken += held
    assert [(one.record.offset, one.count) for one in taken] == [(offset, 2) for offset in range(2000) if offset % 100 < 10]


def a_distant_retry_comes_with_new_records() -> None:
    queue = Queue(broker, "distant")
    queue.add(1000, batches=10)
    member = queue.member()
    assert acquire(member, 1)[0] == [0]
    for _ in range(9):
        taken = acquire(member, 999)[0]
        assert member.ack((taken[0], taken[-1], ACCEPT)) == 0
    assert member.ack((0, 0, RELEASE)) == 0
    taken, data = acquire(member, 3)
    assert taken == [0, 9000, 9001] and [one.base for one in split_batches(data)] == [0, 9000]


def the_stored_state_is_bounded() -> None:
    queue = Queue(broker, "bounded", {BACKOFF: 600000, LOCKS: 4000})
    queue.add(11000, batches=6)
    member, end = queue.member(), 0
    while end < ENTRIES_FULL:
        taken = acquire(member, 11000)[0]
        assert member.ack((end, taken[-1], *[RELEASE, ACCEPT] * (len(taken) // 2))) == 0
        end = taken[-1] + 1
    assert end == ENTRIES_MAX and member.fetch() == []
    assert len(queue.stored()[1]) == ENTRIES_MAX and gauge(queue, "window_blocked_seconds") > 0
    restart_after_back_offs()
    assert acquire(queue.member(), 3)[0] == [0, 2, 4], "the largest snapshot can be written and loaded"


def a_busy_key_keeps_no_other_key_from_an_idle_member() -> None:
    queue = Queue(broker, "busy", {ORDER: "key"})
    queue.add(1000, batches=20)
    queue.add_records([(key, b"v", {}) for key in (b"other", None, b"other")])
    busy, idle = queue.member("busy"), queue.member("idle")
    assert offsets(busy.take()) == [0] and [offsets(idle.take(most=1, strict=True)) for _ in range(2)] == [[20000], [20001]]
    assert gauge(queue, "key_waiting_records") == 20000 and idle.ack((20000, 20001, ACCEPT)) == 0
    broker.restart()
    busy, idle = queue.member("busy"), queue.member("idle")
    assert offsets(busy.take(most=1, strict=True)) == [0] and offsets(idle.take()) == [20002]
    queue.reconnect()
    queue.add(1000, batches=30)
    while gauge(queue, "window_blocked_seconds") == 0:
        assert idle.fetch(wait_ms=10) == [] and idle.epoch < 5000
    queue.configure({ORDER: None})
    assert offsets(idle.take(most=3)) == [1, 2, 3]


def keys_stay_in_order_whatever_the_members_do() -> None:
    dice, queue = random.Random(1), Queue(broker, "random", {ORDER: "key", "share.delivery.count.limit": 25})
    unfinished, held, member = {}, set(), queue.member()
    for first in range(0, 1000, 10):
        keys = [b"%d" % min(dice.randrange(60), dice.randrange(60)) for _ in range(10)]
        queue.add_records([(key, b"v", {}) for key in keys])
        unfinished.update(enumerate(keys, first))
        oldest = set({key: offset for offset, key in reversed(unfinished.items())}.values())
        while held < oldest:
            held.update(offsets(member.take()))
        assert held == oldest
        for offset in dice.sample(sorted(held), len(held) // 2):
            kind = dice.choice((ACCEPT, REJECT, RELEASE))
            assert member.ack((offset, offset, kind)) == 0
            held.remove(offset)
            if kind != RELEASE:
                del unfinished[offset]


def a_large_batch_is_not_sent_again_for_each_step() -> None:
    dice = random.Random(2)
    records = [Sent(dice.randbytes(200), [], b"%d" % (index % 4)) for index in range(400)]
    for name, settings, most, codec, time_type in (("by-key", {ORDER: "key"}, 500, 0, "CreateTime"), ("by-limit", {}, 4, GZIP, "LogAppendTime")):
        queue = Queue(broker, name, settings, configs=(("message.timestamp.type", time_type),))
        assert queue.client.produce(name, batch_of(records, codec))[0] == 0
        whole, member, total = queue.client.fetch(name, 0)[2], queue.member(), 0
        (stored,) = split_batches(whole)
        while queue.stored()[0] < 400:
            taken, data = acquire(member, most)
            (part,) = split_batches(data)
            assert len(taken) <= 12 and part.records == stored.records[taken[0]:taken[-1] + 1]
            assert parse_batches(data, check_crc=True) and (part.base, part.end, part.attributes) == (0, 400, stored.attributes & APPEND_TIME)
            assert member.ack((taken[0], taken[-1], ACCEPT)) == 0
            total += len(data)
        assert total < 1.2 * len(whole)


def a_batch_that_is_too_large_to_keep_is_sent_whole() -> None:
    dice, queue = random.Random(3), Queue(broker, "inflating")
    assert queue.client.produce(queue.name, batch_of([Sent(dice.randbytes(1000) + bytes(200000), []) for _ in range(20)], GZIP))[0] == 0
    member, whole = queue.member(), queue.client.fetch(queue.name, 0)[2]
    assert acquire(member, 2) == ([0, 1], whole) and acquire(member, 2) == ([2, 3], whole)


def finished_batches_make_room_for_other_partitions() -> None:
    """Twenty batches of almost 2 MB are more than the broker keeps."""
    dice, queue = random.Random(4), Queue(broker, "crowded", partitions=6)
    data = batch_of([Sent(b"v", []), *(Sent(dice.randbytes(2000) + bytes(220000), []) for _ in range(9))], GZIP)
    for index in range(24):
        assert queue.client.produce(queue.name, data, index % 6)[0] == 0
    for member in [Member(broker.client(), queue.name, [partition], str(partition[1])) for partition in queue.partitions]:
        for first in range(0, 40, 10):
            assert len(acquire(member, 1)[1]) < 100 and acquire(member, 9)[0] == list(range(first + 1, first + 10))


def each_part_of_a_compacted_batch_has_a_record() -> None:
    queue = Queue(broker, "compacted", configs=(("cleanup.policy", "compact"), ("segment.ms", "1000"), ("min.cleanable.dirty.ratio", "0")))
    queue.add_records([(b"%d" % index if index in (30, 60) else b"k", b"v", {}) for index in range(100)], timestamp=1)
    member = queue.member()
    assert acquire(member, 5)[0] == [0, 1, 2, 3, 4] and member.ack((0, 4, RELEASE)) == 0
    queue.add_records([(b"k", b"v", {})], timestamp=1)
    queue.add(1)
    wait_for(lambda: len(read_records(queue.client, queue.name)) == 4, "the compaction", 60)
    assert [acquire(member, 5)[0][0] for _ in range(3)] == [30, 60, 100]


def a_last_delivery_is_alone_in_its_response() -> None:
    queue = Queue(broker, "poison", {"share.delivery.count.limit": 3}, partitions=4)
    for partition in range(4):
        queue.add(2, partition=partition)
    member = queue.member()
    for _ in range(2):
        held = []
        while len(held) < 8:
            held += member.take()
        assert all(member.ack((0, 1, RELEASE), partition=partition) == 0 for partition in queue.partitions)
    queue.add(1, partition=0)
    counts = sorted([one.count for one in member.take()] for _ in range(9))
    assert counts == [[1]] + [[3]] * 8


clock_shifts = iter((700000, 1400000))
broker = Broker("data", [*SETTINGS, "share.coordinator.snapshot.update.records.per.snapshot=0", "log.cleaner.backoff.ms=100"],
                http=True, faults=True).start()
run(jobs_in_their_back_off_hold_up_nobody, a_distant_retry_comes_with_new_records, the_stored_state_is_bounded,
    a_busy_key_keeps_no_other_key_from_an_idle_member, keys_stay_in_order_whatever_the_members_do, a_large_batch_is_not_sent_again_for_each_step,
    a_batch_that_is_too_large_to_keep_is_sent_whole, finished_batches_make_room_for_other_partitions,
    each_part_of_a_compacted_batch_has_a_record, a_last_delivery_is_alone_in_its_response)
broker.stop()

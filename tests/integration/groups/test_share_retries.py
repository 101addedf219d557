"""A share group drops a failing record only if a limit is set."""
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import ACCEPT, RELEASE, SETTINGS, Member, Queue, offsets

HOUR = 3600000


def fail(member: Member, first: int, last: int) -> None:
    for count in range(first, last + 1):
        assert [(one.record.offset, one.count) for one in member.take()] == [(0, count)]
        assert member.ack((0, 0, RELEASE)) == 0


def a_record_is_retried_with_a_back_off_also_after_a_kill() -> None:
    queue = Queue(broker, "endless")
    queue.add(1)
    member = queue.member()
    fail(member, 1, 5)
    assert queue.stored()[0] == 0, "the record was dropped"
    rules = broker.get("/groups/endless/delivery")["rules"]
    assert (rules["delivery_limit"], rules["backoff_ms"]) == (None, "0,0,0,0,1000,10000,60000,600000")
    fail(member, 6, 6)
    queue.add(1)
    assert [one.record.offset for one in member.take()] == [1] and member.ack((1, 1, ACCEPT)) == 0
    broker.kill()
    broker.shift_clock(HOUR)
    broker.start()
    queue.reconnect()
    member = queue.member()
    assert [(one.record.offset, one.count) for one in member.take()] == [(0, 7)] and member.ack((0, 0, ACCEPT)) == 0
    wait_for(lambda: queue.stored() == (2, []), "the end of the lag", 60)


def a_record_that_ends_its_workers_holds_up_no_other() -> None:
    queue = Queue(broker, "fatal", {"penstock.share.retry.backoff.ms": HOUR})
    queue.add(1)
    for count in range(1, 6):
        member = queue.member("worker-%d" % count)
        assert [(one.record.offset, one.count) for one in member.take()] == [(0, count)]
        member.close()
    queue.add(1)
    assert [one.record.offset for one in queue.member().take()] == [1]
    assert queue.stored()[0] == 0, "the record was dropped"


def failing_records_neither_stop_the_partition_nor_grow_its_state() -> None:
    """More records fail than a partition has locks, and more succeed than its state has entries."""
    queue = Queue(broker, "poison", {"penstock.share.retry.backoff.ms": "0,0,0,0,%d" % HOUR, "share.partition.max.record.locks": 100})
    queue.add(150)
    queue.add(10000, 6)
    member, finished = queue.member(), 0
    while finished < 60000:
        taken = offsets(member.take())
        healthy = [offset for offset in taken if offset >= 150]
        acks = [(offset, offset, RELEASE) for offset in taken if offset < 150] + [(first, healthy[-1], ACCEPT) for first in healthy[:1]]
        assert member.ack(*acks) == 0
        finished += len(healthy)
    start, batches = queue.stored()
    assert start == 0 and len(batches) <= 151, batches


def the_count_goes_beyond_every_limit() -> None:
    queue = Queue(broker, "many", {"penstock.share.retry.backoff.ms": 0})
    queue.add(1)
    fail(queue.member(), 1, 30)


def a_limit_that_was_set_drops_the_record() -> None:
    limited = Broker("limited", [*SETTINGS, "group.share.delivery.count.limit=5"]).start()
    for queue in (Queue(broker, "kafkas", {"share.delivery.count.limit": 5}), Queue(broker, "own", {"penstock.share.max.attempts": 5}),
                  Queue(limited, "brokers")):
        queue.add(1)
        fail(queue.member(), 1, 5)
        assert queue.stored() == (1, []), queue.name
    limited.stop()


broker = Broker("data", SETTINGS, http=True, faults=True).start()
run(a_record_is_retried_with_a_back_off_also_after_a_kill, a_record_that_ends_its_workers_holds_up_no_other,
    failing_records_neither_stop_the_partition_nor_grow_its_state, the_count_goes_beyond_every_limit, a_limit_that_was_set_drops_the_record)
broker.stop()

"""The tagged field DelayMs of ShareAcknowledge, which pst_share_fail sends, in a plain share group."""
from tests.harness.penstock import Broker, run
from tests.harness.share_client import INVALID_RECORD_STATE, RELEASE, Queue, offsets

INVALID_REQUEST, WEEK_MS = 42, 604800000


def release(member, offset, delay_ms):
    parts = member.send("ShareAcknowledge", {member.partitions[0]: [(offset, offset, RELEASE)]}, delayMs=delay_ms)
    return member.error or parts[member.partitions[0]]["errorCode"]


def only_the_holder_delays_a_record_and_for_at_most_a_week():
    queue = Queue(broker, "bounds")
    queue.add(1)
    holder, other = queue.member("holder"), queue.member("other")
    assert offsets(holder.take()) == [0] and other.fetch() == []
    assert release(other, 0, WEEK_MS) == INVALID_RECORD_STATE
    assert [release(holder, 0, delay_ms) for delay_ms in (-2, WEEK_MS + 1, 0)] == [INVALID_REQUEST, INVALID_REQUEST, 0]
    assert [job.count for job in other.take()] == [2]


def a_delay_replaces_the_back_off_and_outlasts_a_kill():
    queue = Queue(broker, "killed", {"penstock.share.retry.backoff.ms": "600000"})
    queue.add(3)
    member = queue.member()
    assert offsets(member.take()) == [0, 1, 2]
    assert [release(member, offset, delay_ms) for offset, delay_ms in enumerate((WEEK_MS, -1, 1))] == [0, 0, 0]
    broker.restart()
    assert [(job.record.offset, job.count) for job in queue.member("next").take()] == [(2, 2)]


broker = Broker("delay", []).start()
run(only_the_holder_delays_a_record_and_for_at_most_a_week, a_delay_replaces_the_back_off_and_outlasts_a_kill)
broker.stop()

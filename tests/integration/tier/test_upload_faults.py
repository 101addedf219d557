"""Uploads survive an unreliable store, a full disk, and a kill at any step."""
import os
import time

from tests.harness.admin import TOPIC, alter, create
from tests.harness.client import Closed
from tests.harness.penstock import run, wait_for
from tests.harness.stores import FAULTS, HELD, SILENCE, S3Mock
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS, TIERED, TieredBroker

DENIED = (403, "AccessDenied")
KILL_STRIDE = int(os.environ.get("PENSTOCK_KILL_STRIDE", "13"))  # 1 tries every step


def with_mock(name, settings=(), **more):
    mock = S3Mock()
    broker = TieredBroker(name, [*mock.settings(), *settings], **more).start()
    broker.create_tiered("t")
    return mock, broker


def segments(mock, topic="t"):
    return [key for key in list(mock.objects) if "/topics/%s/" % topic in key and key.endswith(".seg")]


def wait_for_fault(mock, since=0):
    wait_for(lambda: any(request.fault for request in mock.requests[since:]), "a request with a fault")


def no_fault_of_a_request_loses_a_record():
    mock, broker = with_mock("faults", ["penstock.tier.request.timeout.ms=500"])
    values = broker.fill("t", 1)
    for method in ("PUT", "LIST"):
        for fault in (*FAULTS, DENIED):
            mock.fail(fault, method, "/topics/t/", times=1)
            values += broker.fill("t", 4)
            broker.wait_for_offset("t", EARLIEST_LOCAL, len(values) - 1)
    assert len(segments(mock)) == len(values) // 4 and broker.values("t") == values
    broker.stop()


def a_silent_store_delays_neither_a_start_nor_a_stop():
    mock, broker = with_mock("silent", ["penstock.tier.request.timeout.ms=3600000"])
    values = broker.fill("t", 5)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    for method in ("PUT", ""):
        since = len(mock.requests)
        mock.fail(SILENCE, method)
        values += broker.restart().fill("t", 4)
        wait_for_fault(mock, since)
        assert broker.offset("t", EARLIEST_LOCAL) == 4 and broker.values("t", offset=4) == values[4:]
        began = time.monotonic()
        broker.stop()
        assert time.monotonic() - began < 15
    mock.release()
    broker.start().wait_for_offset("t", EARLIEST_LOCAL, 12)
    broker.stop()


def idle_partitions_send_no_request():
    mock, broker = with_mock("idle")
    broker.create_tiered("empty", partitions=5)
    broker.fill("t", 9)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 8)
    since = len(mock.requests)
    broker.let_rounds_pass()
    assert not [request for request in mock.requests[since:] if "/topics/t/" in request.key] and mock.count("LIST", "/empty/") == 0
    broker.stop()


def a_backlog_does_not_hold_up_another_partition():
    mock, broker = with_mock("fair", ["remote.log.manager.copier.thread.pool.size=1"])
    broker.create_tiered("small")
    mock.fail(HELD, "PUT", ".seg")
    broker.fill("t", 201)
    broker.fill("small", 5)
    wait_for_fault(mock)
    while not segments(mock, "small"):
        held = mock.count("PUT", ".seg")
        with mock.lock:
            mock.release()
            mock.fail(HELD, "PUT", ".seg")
        wait_for(lambda held=held: mock.count("PUT", ".seg") > held, "the next upload")
    assert len(segments(mock)) < 50
    with broker.suspended():
        policies = {os.sched_getscheduler(int(thread)) for thread in os.listdir("/proc/%d/task" % broker.process.pid)}
    assert os.SCHED_BATCH in policies or os.sched_getscheduler(0) != os.SCHED_OTHER
    broker.stop()


def an_upload_that_outlives_its_topic_is_deleted():
    mock, broker = with_mock("late", ["penstock.tier.request.timeout.ms=2000"])  # the rounds wait until the request has failed
    mock.fail(HELD, "PUT", "/topics/t/")
    broker.fill("t", 5)
    wait_for_fault(mock)
    assert broker.client().delete_topic("t") == 0
    broker.let_rounds_pass()
    mock.release()
    wait_for(lambda: mock.count("DELETE", "/topics/t/") and not segments(mock), "the deletion")
    broker.stop()


def a_topic_that_is_deleted_during_an_outage_leaves_the_store():
    mock, broker = with_mock("duty")
    broker.fill("t", 5)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    mock.fail(DENIED)
    assert broker.client().delete_topic("t") == 0
    broker.kill()
    mock.release()
    broker.start()
    wait_for(lambda: not segments(mock), "the deletion")
    broker.stop()


def a_full_disk_is_freed_when_the_store_returns():
    mock, broker = with_mock("full", faults=True)
    values = broker.fill("t", 5)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 4)
    mock.fail(DENIED)
    values += broker.fill("t", 8)
    broker.stop()
    broker.start().fail("pwritev", "/t-0/", "ENOSPC")
    mock.release()
    wait_for(lambda: sum(name.endswith(".log") for name in os.listdir(broker.dir + "/t-0")) == 1, "the deletion of the segments")
    broker.kill()
    broker.work()
    assert broker.start().offset("t", EARLIEST) == 0 and broker.values("t") == values
    broker.stop()


def a_damaged_segment_is_neither_uploaded_nor_deleted():
    broker = TieredBroker("damaged").start()
    create(broker.client(), "t", SMALL_SEGMENTS)
    broker.fill("t", 13)
    with open(broker.dir + "/t-0/%020d.log" % 4, "r+b") as segment:
        segment.seek(1500)
        segment.write(b"!")
    assert alter(broker.client(), TOPIC, "t", TIERED)[0] == 0
    broker.wait_for_event("cannot upload t-0 from offset 4").wait_for_offset("t", EARLIEST_LOCAL, 4)
    broker.let_rounds_pass()
    assert len(broker.objects("t")) == 1 and broker.offset("t", EARLIEST_LOCAL) == 4
    broker.stop()


def a_kill_at_any_step_loses_no_record():
    """Each pass lets more file operations succeed in the log or the store, until one passes the upload, the local deletion and the expiry."""
    broker = TieredBroker("killed", faults=True).start()
    for step in range(0, 1000, KILL_STRIDE):
        topic = "k%d" % step
        create(broker.client(), topic, SMALL_SEGMENTS)
        values = broker.fill(topic, 9)
        broker.fail("*", "/%s[-/]" % topic, "KILL", after=step)
        try:
            alter(broker.client(), TOPIC, topic, TIERED)
            broker.wait_for_offset(topic, EARLIEST_LOCAL, 8)
            broker.client().delete_records(topic, 4)
            wait_for(lambda topic=topic: len(broker.objects(topic)) == 1 or not broker.is_alive(), "the expiry")
        except (OSError, Closed):
            broker.process.wait(20)
        has_survived = broker.is_alive()
        broker.kill()
        broker.work()
        assert alter(broker.start().client(), TOPIC, topic, TIERED)[0] == 0
        broker.wait_for_offset(topic, EARLIEST_PENDING, 8)
        start = broker.offset(topic, EARLIEST)
        assert start in (0, 4) and broker.values(topic, offset=start) == values[start:], step
        assert broker.client().delete_topic(topic) == 0
        if has_survived:
            break
    assert has_survived and step > 10 and " ERROR " not in broker.text(), step
    broker.stop()


run(no_fault_of_a_request_loses_a_record, a_silent_store_delays_neither_a_start_nor_a_stop, idle_partitions_send_no_request,
    a_backlog_does_not_hold_up_another_partition, an_upload_that_outlives_its_topic_is_deleted,
    a_topic_that_is_deleted_during_an_outage_leaves_the_store, a_full_disk_is_freed_when_the_store_returns,
    a_damaged_segment_is_neither_uploaded_nor_deleted, a_kill_at_any_step_loses_no_record)

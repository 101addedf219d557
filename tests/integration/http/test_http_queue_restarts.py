"""What the queue over HTTP stores of locks, retry times and causes, what that costs, and what it reports of dropped jobs."""
import contextlib
import re
import shutil
import time
from pathlib import Path

from tests.harness.admin import GROUP, TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.http_workers import HttpWorker, counts, new_queue
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.share_client import ACCEPT, SETTINGS, Member, initialize, read_records, state, state_call, topic_id

STATE_TOPIC = "__share_group_state"
SMALL = [*SETTINGS, "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "penstock.log.append.mode=write",
         "share.coordinator.snapshot.update.records.per.snapshot=3"]
HOUR, WEEK = 3600000, 604800000
LETTERS = {"errors.deadletterqueue.group.enable": "true"}


def crash(ahead_ms: int = 0) -> None:
    broker.kill()
    broker.shift_clock(ahead_ms)
    broker.start()


def assert_empty(worker: HttpWorker) -> None:
    assert wait_for(lambda: (answer := worker.try_receive())[0] == 200 and answer[1], "the coordinators", 60)["jobs"] == []


def count_writes() -> int:
    return len(read_records(broker.client(), STATE_TOPIC))


def accept_letters(topic: str, is_enabled: bool) -> None:
    assert alter(broker.client(), TOPIC, topic, dict.fromkeys(LETTERS, str(is_enabled).lower()))[0] == 0


def dropped(group: str) -> int:
    return int(re.search(r'share_dropped_records_total{group="%s"} (\d+)' % group, broker.send("/metrics").read().decode())[1])


def a_short_job_costs_one_write() -> None:
    worker = new_queue(broker, "short", {"penstock.share.lock.ms": str(WEEK)})
    worker.add(21)
    worker.settle("accept", worker.take(1))
    before, slow = count_writes(), 0
    for _ in range(20):
        began = time.monotonic()
        worker.settle("accept", worker.take(1))
        slow += time.monotonic() - began > 0.99
    assert 20 <= count_writes() - before <= 20 + slow


def a_clean_restart_repeats_no_job() -> None:
    worker = new_queue(broker, "clean", {"penstock.share.order": "key", "penstock.share.retry.backoff.ms": str(WEEK)})
    worker.add(batch([b"v"] * 4, keys=[b"a", b"b"] * 2))
    worker.settle("release", worker.take(1))
    running = worker.take(1)
    broker.stop()
    broker.start()
    assert_empty(worker)
    broker.stop()
    broker.start()
    worker.settle("accept", running)
    assert worker.send("accept", running)[0] == 409 and counts(worker.take(1)) == [(3, 1)] and worker.receive() == []


def a_stop_waits_for_the_kafka_consumers_of_a_queue() -> None:
    queue, client = create_queue(broker, "mixed", partitions=1).join(), broker.client()
    member = Member(client, "mixed", [(topic_id(client, "mixed"), 0)])
    queue.add(1)
    assert len(member.take()) == 1
    broker.process.terminate()
    last = 0
    while client.produce("mixed", batch([b"v"]))[0] == 0 and member.fetch(wait_ms=100):
        last += 1
    with contextlib.suppress(Closed):  # the broker need not wait until its response has left
        member.ack((0, last, ACCEPT))
    assert broker.process.wait(broker.patience) == 0 and not broker.has_logged("coordinator.share.interrupted")
    member = Member(broker.start().client(), "mixed", member.partitions)
    assert [one.record.offset for one in member.take()] == [last + 1]
    broker.stop()
    assert broker.has_logged("coordinator.share.interrupted")
    broker.start()
    assert counts(HttpWorker(broker, "mixed", "mixed").take(1)) == [(last + 1, 2)], "the interrupted attempt counts"


def long_locks_and_retry_times_outlast_a_crash() -> None:
    worker = new_queue(broker, "crash")
    worker.add(4)
    extended, sooner, later = worker.take(3)
    worker.settle("extend", [extended, later])  # the later writes have to replace this one
    assert worker.send("extend", [extended], lock_ms=WEEK)[1]["lock_ms"] == WEEK
    worker.settle("release", [sooner], delay_ms=HOUR)
    worker.settle("release", [later], delay_ms=3 * HOUR)
    held, client = worker.take(1), broker.client()
    partition = topic_id(client, "crash"), 0
    wait_for(lambda: state(client, "ReadShareGroupState", "crash", partition, leaderEpoch=-1)["stateBatches"][-1]["lastOffset"] == 3, "the stored lock")
    crash()
    assert_empty(worker)
    assert alter(broker.client(), GROUP, "crash", {"penstock.share.lock.ms": "1000"})[0] == 0
    crash(2 * HOUR)
    first = worker.take(1)
    assert counts(first) == [(1, 2)]
    wait_for(lambda: 3 in dict(counts(worker.take(1))), "the lock that has run out")
    assert worker.send("accept", held)[0] == 409
    worker.settle("accept", [extended])


def a_lock_that_ends_in_an_outage_can_still_be_used() -> None:
    worker = new_queue(broker, "outage")
    worker.add(1)
    jobs = worker.take(1)
    worker.settle("extend", jobs)
    crash(4 * HOUR)
    worker.settle("accept", jobs)


def a_clock_that_goes_back_does_not_stretch_a_delay() -> None:
    worker = new_queue(broker, "back")
    worker.add(1)
    worker.settle("release", worker.take(1), delay_ms=100)
    crash(-HOUR)
    assert counts(worker.take(1)) == [(0, 2)]


def new_jobs_after_lost_ones_run() -> None:
    worker, folder = new_queue(broker, "lost"), broker.dir + "/lost-0"
    worker.add(1)
    with broker.suspended():
        shutil.copytree(folder, broker.dir + ".copy")
    worker.add(3)
    kept, accepted, delayed, running = worker.take(4)
    worker.settle("accept", [accepted])
    worker.settle("release", [delayed], delay_ms=WEEK)
    broker.kill()
    shutil.rmtree(folder)
    broker.lose_journal()
    shutil.move(broker.dir + ".copy", folder)
    broker.start()
    worker.add(4)
    jobs = worker.take(4)
    assert counts(jobs) == [(AFTER_GAP + i, 1) for i in range(4)]
    worker.settle("accept", [kept, running, *jobs])


def a_queue_without_a_worker_goes_on_after_lost_jobs() -> None:
    queues = [create_queue(broker, "unseen%d" % unfinished) for unfinished in range(2)]
    for unfinished, queue in enumerate(queues):
        with broker.suspended():
            shutil.copytree("%s/%s-0" % (broker.dir, queue.topic), broker.dir + queue.topic)
        queue.add(2)
        queue.settle("accept", queue.take(2)[unfinished:])
    broker.kill()
    for queue in queues:
        shutil.rmtree(folder := "%s/%s-0" % (broker.dir, queue.topic))
        shutil.move(broker.dir + queue.topic, folder)
    broker.start()
    for queue in queues:
        queue.put({"body": "a"}, {"body": "b"}, {"body": "c"})
    crash()
    assert [queue.finish(3) for queue in queues] == [["a", "b", "c"]] * 2


def a_state_of_this_run_is_not_cut() -> None:
    own = Broker("own", SMALL, http=True, faults=True).start()
    worker, reset = new_queue(own, "own"), new_queue(own, "reset")
    client = own.restart().client()
    reset.add(2)
    initialize(client, "reset", (topic_id(client, "reset"), 0), start=1, epoch=1000)
    assert counts(reset.take(1)) == [(1, 1)]
    worker.add(2)
    partition = topic_id(client, "own"), 0
    assert state(client, "WriteShareGroupState", "own", partition, stateEpoch=-1, leaderEpoch=-1, startOffset=1)["errorCode"] == 0
    assert counts(worker.take(1)) == [(1, 1)]
    initialize(client, "own", partition, start=2, epoch=1000)
    own.fail("pwritev", STATE_TOPIC, "ENOSPC")  # the coordinator then loads its records again
    assert state_call(client, "InitializeShareGroupState", "other", partition, stateEpoch=1, startOffset=0)["errorCode"] != 0
    own.work()
    wait_for(lambda: client.produce("own", batch([b"v"]))[0] == 0, "room")
    assert counts(worker.take(1)) == [(2, 1)]
    own.stop()


def a_release_need_not_use_an_attempt() -> None:
    worker = new_queue(broker, "free", {"share.delivery.count.limit": "2", "penstock.share.retry.backoff.ms": str(WEEK)})
    worker.add(1)
    for more in ({}, {}, {"delay_ms": WEEK}):
        jobs = worker.take(1)
        assert counts(jobs) == [(0, 1)]
        worker.settle("release", jobs, count_attempt=False, **more)
    assert worker.receive() == []
    for action, more in [("extend", {"lock_ms": 999}), ("extend", {"lock_ms": WEEK + 1}), ("release", {"delay_ms": WEEK + 1}),
                         ("accept", {"reason": "x"}), ("reject", {"reason": 1}), ("reject", {"count_attempt": False})]:
        assert worker.send(action, jobs, **more)[0] == 400, more


def a_reason_is_stored_only_in_its_dead_letter() -> None:
    create(broker.client(), "dlq.why", LETTERS)
    worker = new_queue(broker, "why", {"errors.deadletterqueue.topic.name": "dlq.why", "share.delivery.count.limit": "2"})
    accept_letters("dlq.why", False)
    worker.add(5)
    jobs = worker.take(5)
    worker.settle("reject", jobs[:2], reason="no\0such\naddress")
    worker.settle("reject", jobs[2:3], reason="€" * 400)
    worker.settle("reject", jobs[3:4], reason=None)
    worker.settle("release", jobs[4:], reason="first")
    worker.settle("release", worker.take(1), reason="last")
    client = broker.client()
    accept_letters("dlq.why", True)
    assert_empty(worker)
    wait_for(lambda: len(read_records(client, "dlq.why")) == 5, "the dead letters")
    letters = [one.headers for one in read_records(client, "dlq.why")]
    assert [one.get("__dlq.errors.reason") for one in letters] == [*[b"no\0such\naddress"] * 2, "€".encode() * 333, None, b"last"]
    assert [b"rejected by" in one["__dlq.errors.message"] for one in letters] == [True] * 4 + [False]
    accept_letters("dlq.why", False)
    worker.add(1)
    worker.settle("reject", worker.take(1), reason="card 4111")
    crash()
    accept_letters("dlq.why", True)
    assert_empty(worker)
    wait_for(lambda: len(read_records(broker.client(), "dlq.why")) > 5, "the last dead letter")
    last = read_records(broker.client(), "dlq.why")[-1].headers
    assert b"rejected by" in last["__dlq.errors.message"] and "__dlq.errors.reason" not in last and dropped("why") == 0
    with broker.suspended():
        state = b"".join(path.read_bytes() for path in Path(broker.dir).glob("__share_group_state-*/*.log"))
    assert b"why" in state and b"card 4111" not in state and b"such\naddress" not in state


def a_dead_letter_says_that_its_lock_ran_out() -> None:
    queue = create_queue(broker, "silent", max_attempts=2)
    queue.add(1)
    queue.settle("release", queue.take(1), delay_ms=0)
    queue.settle("extend", queue.take(1), lock_ms=1000)
    assert "lock ran out" in str(wait_for(lambda: broker.get("/queues/silent/dead-letters")["dead_letters"], "the dead letter"))


def dropped_jobs_are_logged_and_counted() -> None:
    client, worker = broker.client(), HttpWorker(broker, "drops", "drops")
    create(client, "drops")
    create(client, "dlq.none", LETTERS)
    settings = {"share.auto.offset.reset": "earliest", "share.delivery.count.limit": "2", "errors.deadletterqueue.topic.name": "dlq.none"}
    assert alter(client, GROUP, "drops", settings)[0] == 0
    accept_letters("dlq.none", False)
    worker.add(15)
    client.delete_records("drops", 8)
    worker.settle("reject", worker.take(1))
    assert dropped("drops") == 0
    assert alter(client, GROUP, "drops", {"errors.deadletterqueue.topic.name": None})[0] == 0
    wait_for(lambda: dropped("drops") == 1, "the job that waited for its dead letter")
    worker.settle("reject", worker.take(2))
    for _ in range(2):
        worker.settle("release", worker.take(1), delay_ms=0)
    client.delete_records("drops", 15)
    wait_for(lambda: worker.receive() == [] and dropped("drops") == 7, "all jobs")
    broker.stop()
    broker.start()
    reported = re.findall(r'share.lost group="drops" .* count=(\d+) reason="(\w+ \w+)', broker.text())
    assert sorted(reported) == [("1", "records got"), ("1", "records have"), ("2", "workers have"), ("3", "retention or")], reported
    assert re.search(r'share.skipped group="drops" .* count=8 ', broker.text())


def a_full_disk_stops_deliveries() -> None:
    full = Broker("full", [*SMALL, "share.coordinator.write.timeout.ms=20"], http=True, faults=True).start()
    worker = new_queue(full, "full")
    worker.add(2)
    running = worker.take(1)
    worker.settle("extend", running)
    full.fail("pwritev", STATE_TOPIC, "ENOSPC")
    assert worker.send("accept", running)[0] == 503
    client = full.client()
    state(client, "ReadShareGroupStateSummary", "full", (topic_id(client, "full"), 0))  # waits for the coordinator to load again
    assert not worker.try_receive()[1].get("jobs")
    full.work()
    wait_for(lambda: worker.send("accept", running)[0] == 200, "the receipt to work")
    assert counts(worker.take(1)) == [(1, 1)]
    full.stop()


AFTER_GAP = 2000000
broker = Broker("queue", SMALL, http=True, faults=True).start()
run(a_short_job_costs_one_write, a_clean_restart_repeats_no_job, long_locks_and_retry_times_outlast_a_crash,
    a_lock_that_ends_in_an_outage_can_still_be_used, a_clock_that_goes_back_does_not_stretch_a_delay,
    new_jobs_after_lost_ones_run, a_queue_without_a_worker_goes_on_after_lost_jobs, a_state_of_this_run_is_not_cut,
    a_stop_waits_for_the_kafka_consumers_of_a_queue,
    a_release_need_not_use_an_attempt, a_reason_is_stored_only_in_its_dead_letter, a_dead_letter_says_that_its_lock_ran_out,
    dropped_jobs_are_logged_and_counted, a_full_disk_stops_deliveries)
broker.stop()

"""The queue over HTTP on a single node: its requests, receipts, kinds of batches and faults, and the manual's workers."""
import os
import shutil
import socket
import struct
import subprocess
import time
from dataclasses import replace
from pathlib import Path

from tests.harness import manual
from tests.harness.admin import GROUP, TOPIC, alter, create
from tests.harness.batches import GZIP, Sent, batch, batch_of, parse_records
from tests.harness.http_workers import HttpWorker, answer_of, await_waiting, content, counts, new_queue
from tests.harness.messages import ask
from tests.harness.openapi import Description
from tests.harness.penstock import TMP, Broker, left_out, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.share_client import ACCEPT, INVALID_RECORD_STATE, SETTINGS, Member, offsets, topic_id
from tests.harness.teams import packed
from tests.harness.transactions import Producer

SMALL = [*SETTINGS, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "log.cleaner.backoff.ms=20"]
STATE_TOPIC = "__share_group_state"


def await_finished(worker: HttpWorker) -> None:
    path = "/groups/%s/offsets" % worker.group
    wait_for(lambda: {one["lag"] for one in worker.broker.get(path)["partitions"]} == {0}, "a lag of 0", 60)


def a_job_is_the_whole_record_and_matches_the_description() -> None:
    worker, description = new_queue(broker, "whole"), Description(broker.get("/openapi.json"))
    values = [b"text", None, b"\xff\0" * 50000]
    worker.add(batch_of([Sent(value, [("h", b"1")]) for value in values]))
    answer = worker.try_receive()
    jobs = answer[1]["jobs"]
    assert [content(job["value"]) for job in jobs] == values and answer[1]["lock_ms"] == 600000
    shown = broker.get("/topics/whole/records/0/0")
    assert {name for name in jobs[0] if jobs[0][name] != shown.get(name)} == {"receipt", "delivery_count"}
    for action, one in [("receive", answer), ("receive", worker.try_receive()),
                        *((name, worker.send(name, jobs)) for name in ("extend", "accept", "reject"))]:
        description.check_answer(description.document["paths"]["/groups/{group}/" + action]["post"], one, action)


def jobs_are_accepted_released_and_rejected() -> None:
    create(client, "dlq.life", {"errors.deadletterqueue.group.enable": "true"})
    worker = new_queue(broker, "life", {"errors.deadletterqueue.topic.name": "dlq.life", "share.delivery.count.limit": "2"})
    worker.add(3)
    for offset, action in enumerate(("accept", "reject", "release")):
        jobs = worker.receive(1)
        assert counts(jobs) == [(offset, 1)]
        worker.settle(action, jobs)
    jobs = worker.receive()
    assert counts(jobs) == [(2, 2)]
    worker.settle("release", jobs, delay_ms=600000)
    await_finished(worker)
    assert [dict(one.headers)["__dlq.errors.offset"] for one in parse_records(client.fetch("dlq.life", 0)[2])[0]] == [b"1", b"2"]


def a_delay_replaces_the_back_off() -> None:
    worker = new_queue(broker, "delay", {"penstock.share.retry.backoff.ms": "600000"})
    worker.add(3)
    plain, at_once, later = worker.take(3)
    worker.settle("release", [plain])
    worker.settle("release", [at_once], delay_ms=0)
    assert counts(worker.take(1)) == [(1, 2)]
    began = time.monotonic()
    worker.settle("release", [later], delay_ms=300)
    assert counts(worker.take(1)) == [(2, 2)] and time.monotonic() - began >= 0.3
    began = time.monotonic()
    assert worker.receive(wait_ms=200) == [] and time.monotonic() - began >= 0.19


def extend_restarts_the_lock() -> None:
    worker = new_queue(broker, "extend")
    worker.add(2)
    jobs = worker.take(2)
    assert alter(client, GROUP, "extend", {"share.record.lock.duration.ms": "1000"})[0] == 0
    wait_for(lambda: worker.send("extend", jobs[1:])[1]["lock_ms"] == 1000, "the new duration")
    assert counts(worker.take(1)) == [(1, 2)]
    assert worker.send("accept", jobs[1:])[0] == 409
    assert alter(client, GROUP, "extend", {"share.renew.acknowledge.enable": "false"})[0] == 0
    wait_for(lambda: "share.renew.acknowledge.enable" in worker.send("extend", jobs[1:])[1]["detail"], "the refusal")
    worker.settle("accept", jobs[:1])


def a_receipt_fits_only_its_delivery() -> None:
    worker = new_queue(broker, "stale")
    other = replace(worker, group="other").join()
    worker.add(2)
    old, kept = worker.take(2)
    foreign = other.take(2)
    worker.settle("release", [old])
    new = worker.take(1)
    for action in ("accept", "release", "reject", "extend"):
        status, found = worker.send(action, [old, *foreign])
        assert (status, found["succeeded"]) == (409, 0), found
    status, found = worker.send("accept", [old, kept, kept])
    assert (status, found["succeeded"]) == (409, 1) and [one["receipt"] for one in found["failed"]] == [old["receipt"], kept["receipt"]]
    worker.settle("accept", new)
    assert worker.send("accept", new)[0] == 409
    waiting = worker.begin_waiting()
    await_waiting(broker, 1)
    assert client.delete_topic("stale") == 0 and answer_of(waiting)[0] == 404
    create(client, "stale")
    worker.add(2)
    assert counts(worker.take(2)) == [(0, 1), (1, 1)] and other.send("accept", foreign)[0] == worker.send("accept", new)[0] == 409


def bad_requests_change_nothing() -> None:
    worker = new_queue(broker, "bad")
    worker.add(1)
    jobs = worker.take(1)
    receipt = jobs[0]["receipt"]
    changed = receipt[:39] + "B" + receipt[40:]  # the offset
    for action, body, status, text in [
            ("receive", {}, 400, "topic"), ("receive", {"topic": "none"}, 404, "create it"), ("receive", {"topic": "bad", "limit": 101}, 400, "1 to 100"),
            ("receive", {"topic": "bad", "wait_ms": 2**32}, 400, "60000"), ("accept", {}, 400, "receipts"),
            ("accept", {"receipts": [receipt, changed]}, 400, "receipts[1]"), ("accept", {"receipts": [None]}, 400, "receipts[0]"),
            ("accept", {"receipts": [receipt] * 101}, 400, "100"), ("receive", {"topic": "x" * 20000}, 413, "at most"),
            ("accept", {"receipts": [receipt], "delay_ms": 1}, 400, "field"), ("release", {"receipts": [receipt], "delay_ms": -1}, 400, "604800000")]:
        answer = answer_of(worker.begin(action, **body))
        assert answer[0] == status and text in answer[1]["detail"], (body, answer)
    assert replace(worker, group="%20").try_receive()[0] == 400
    broker.cli("groups", "reset-offsets", "consumers", "-t", "bad", "--to-earliest", "--execute")
    status, found = replace(worker, group="consumers").try_receive(wait_ms=60000)
    assert status == 409 and "not a share group" in found["detail"], found
    worker.settle("accept", [])
    worker.settle("reject", jobs, reason="a long stack trace\n" * 2000)


def workers_share_a_group_with_kafkas_consumers() -> None:
    worker = new_queue(broker, "mixed")
    member = Member(broker.client(), "mixed", [(topic_id(client, "mixed"), 0)])
    worker.add(4)
    jobs = worker.take(2)
    assert offsets(member.take()) == [2, 3] and worker.receive() == []
    assert member.ack((0, 0, ACCEPT)) == INVALID_RECORD_STATE and member.ack((2, 2, ACCEPT)) == 0
    member.close()
    worker.settle("accept", jobs + worker.take(1))
    await_finished(worker)


def a_client_that_leaves_uses_no_delivery() -> None:
    worker = new_queue(broker, "leaving", {"penstock.share.order": "key"})
    closed, reset = worker.begin_waiting(), worker.begin_waiting()
    await_waiting(broker, 2)
    reset.sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    closed.close()
    reset.close()
    await_waiting(broker, 0)
    worker.add(1)
    with broker.suspended():
        early = worker.begin_waiting()
        early.sock.shutdown(socket.SHUT_WR)
    assert b"receipt" not in early.sock.recv(65536)
    assert counts(worker.take(1)) == [(0, 1)]


def a_waiting_receive_keeps_its_own_limit_and_sees_new_partitions() -> None:
    worker = new_queue(broker, "waits")
    large = worker.begin_waiting(10)
    await_waiting(broker, 1)
    small = worker.begin_waiting(1)
    await_waiting(broker, 2)
    large.close()
    await_waiting(broker, 1)
    worker.add(3)
    assert counts(answer_of(small)[1]["jobs"]) == [(0, 1)] and counts(worker.take(2)) == [(1, 1), (2, 1)]
    waiting = worker.begin_waiting()
    await_waiting(broker, 1)
    ask(client, "CreatePartitions", 3, {"timeoutMs": 60000, "topics": [{"name": "waits", "count": 2, "assignments": None}]})
    worker.add(1, partition=1)
    assert answer_of(waiting)[1]["jobs"][0]["partition"] == 1


def compressed_jobs_come_in_bounded_responses() -> None:
    worker, value = new_queue(broker, "packed"), b"x" * (1 << 20)
    worker.add(packed(6, value))
    first = worker.receive(wait_ms=60000)
    assert len(first) == 4
    jobs = first + worker.take(2)
    assert counts(jobs) == [(offset, 1) for offset in range(6)] and all(content(job["value"]) == value for job in jobs)


def a_job_that_is_too_large_holds_up_no_other() -> None:
    worker = new_queue(broker, "huge")
    worker.add(batch_of([Sent(bytes(100 << 20), []), Sent(b"small", [])], GZIP))
    found = worker.try_receive(wait_ms=60000)[1]
    assert counts(found["unreadable"]) == [(0, 1)] and "too large" in found["unreadable"][0]["problem"]
    assert counts(worker.take(1)) == [(1, 1)]


def transactions_follow_the_groups_isolation_level() -> None:
    worker, producer = new_queue(broker, "txn"), Producer(client, "p")
    assert alter(client, GROUP, "eager", {"share.isolation.level": "read_uncommitted"})[0] == 0
    eager = replace(worker, group="eager").join()
    for value, commit in ((b"a", True), (b"aborted", False), (b"b", True), (b"open", None)):
        assert producer.send("txn", [value])[0] == 0
        if commit is not None:
            producer.end(commit)
    assert [content(job["value"]) for job in worker.take(2)] == [b"a", b"b"] and worker.receive() == []
    assert [content(job["value"]) for job in eager.take(4)] == [b"a", b"aborted", b"b", b"open"]


def offsets_that_compaction_has_removed_are_finished() -> None:
    worker = new_queue(broker, "gaps", topic_settings={"segment.ms": "1", "min.cleanable.dirty.ratio": "0"})
    single, now_ms = replace(worker, group="single").join(), int(time.time() * 1000)
    worker.add(batch([b"v"] * 5, now_ms - 9000, keys=[b"a", b"b", b"a", b"c", b"d"]))
    worker.add(batch([b"v"] * 2, now_ms - 6000, keys=[b"a", b"d"]))
    worker.add(batch([b"v"], now_ms - 3000, keys=[b"e"]))
    assert alter(client, TOPIC, "gaps", {"cleanup.policy": "compact"})[0] == 0
    wait_for(lambda: [one.offset for one in parse_records(client.fetch("gaps", 0)[2])[0]][:2] == [1, 3], "compaction", 60)
    jobs = worker.take(5)
    assert [job["offset"] for job in jobs] == [1, 3, 5, 6, 7]
    worker.settle("accept", jobs)
    await_finished(worker)
    assert [counts(single.receive(1, 60000)) for _ in jobs] == [counts([job]) for job in jobs], "a gap must not look like an empty queue"


def a_damaged_job_can_be_rejected() -> None:
    worker = new_queue(broker, "damaged")
    for value in (b"before", b"victim", b"after"):
        worker.add(batch([value]))
    with open(next(Path(broker.dir, "damaged-0").glob("*.log")), "r+b") as file:
        os.pwrite(file.fileno(), b"V", file.read(4096).index(b"victim"))
    found: dict[str, list] = {"jobs": [], "unreadable": []}
    while sum(map(len, found.values())) < 3:
        answer = worker.try_receive(wait_ms=60000)[1]
        found = {name: jobs + answer[name] for name, jobs in found.items()}
    assert counts(found["jobs"]) == [(0, 1), (2, 1)] and "damaged" in found["unreadable"][0]["problem"]
    worker.settle("reject", found["unreadable"])


def the_manuals_worker_goes_on_beside_a_slow_job() -> None:
    if not shutil.which("node"):
        left_out("the manual's worker needs node")
        return
    queue, path = create_queue(broker, "thumbnails", max_attempts=2, backoff_ms=[1]), Path(TMP, "worker.mjs")
    program = manual.read("broker/docs/develop/examples/worker.mjs")
    path.write_text(program.replace("console.log(body);", 'if (body === "slow") await sleep(1e6); console.log(body.trim());'))
    queue.put({"body": "slow"})
    with subprocess.Popen(["node", path, "http://127.0.0.1:%d" % broker.http_port], stdout=subprocess.PIPE) as process:
        try:
            wait_for(lambda: broker.get("/queues/thumbnails")["status"]["running"] == 1, "the slow job", 60)
            queue.put({"body": None}, {"body": "quick"})
            wanted = {"ready": 0, "running": 1, "dead": 1}
            wait_for(lambda: wanted.items() <= broker.get("/queues/thumbnails")["status"].items(), "the end of the other jobs", 60)
        finally:
            process.kill()
        assert process.stdout.read() == b"quick\n"
    await_waiting(broker, 0)


def a_receive_accepts_the_previous_jobs() -> None:
    queue = create_queue(broker, "carried", ordered=True, partitions=1)
    queue.put(*({"body": body, "key": "k"} for body in "abc"))
    first = [queue.take(1)[0]["receipt"]]
    status, found = answer_of(queue.begin("receive", accept=first, wait_ms=60000))
    assert (status, found["succeeded"], found["failed"], [job["body"] for job in found["jobs"]]) == (200, 1, [], ["b"]), found
    second = [found["jobs"][0]["receipt"]]
    status, found = answer_of(queue.begin("receive", accept=first))
    assert (status, found["jobs"], [(one["receipt"], one["status"]) for one in found["failed"]]) == (200, [], [(first[0], 409)]), found
    assert answer_of(queue.begin("receive", accept=[*second, "wrong"]))[1]["field"] == "accept"
    assert answer_of(queue.begin("receive", accept=second * 101))[0] == 400 and queue.receive() == []
    third = [answer_of(queue.begin("receive", accept=second, wait_ms=60000))[1]["jobs"][0]["receipt"]]
    waiting = queue.begin("receive", accept=third, wait_ms=60000)
    wait_for(lambda: broker.get("/queues/carried")["status"]["running"] == 0, "the acknowledgement, which does not wait for a job")
    queue.put({"body": "d"})
    assert answer_of(waiting)[1]["jobs"][0]["body"] == "d"


def only_stored_results_are_confirmed() -> None:
    faulty = Broker("faulty", [*SMALL, "penstock.log.append.mode=write", "share.coordinator.write.timeout.ms=20"], http=True, faults=True)
    faulty.settings.append("log.dirs=%s/a,%s/b" % (faulty.dir, faulty.dir))
    worker = new_queue(faulty.start(), "faults")
    worker.add(3)
    jobs = worker.take(3)
    worker.settle("accept", jobs[:1])
    faulty.fail("pwritev", STATE_TOPIC, "ENOSPC")
    assert worker.send("accept", jobs[1:2])[0] == 503
    status, found = answer_of(worker.begin("receive", topic="faults", accept=[jobs[1]["receipt"]], wait_ms=60000))
    assert (status, found["succeeded"], "jobs" in found) == (503, 0, False), found
    faulty.work()
    wait_for(lambda: worker.send("accept", jobs[1:2])[0] == 200, "the coordinator")
    faulty.fail("*", STATE_TOPIC, "EIO")
    assert worker.send("accept", jobs[2:])[0] == 503
    assert worker.try_receive()[0] == 503, "a queue that cannot be read is not empty"
    faulty.kill()
    faulty.work()
    faulty.start()
    assert worker.join().send("accept", jobs[:2])[1]["succeeded"] == 0
    worker.settle("accept", jobs[2:])
    faulty.stop()


def members_of(group: str) -> list[str]:
    def described() -> dict | None:
        found = ask(broker.client(), "ShareGroupDescribe", 1, {"groupIds": [group]})["groups"][0]
        return None if found["errorCode"] else found

    return [member["memberId"][:5] for member in wait_for(described, "the coordinator")["members"]]


def workers_take_no_partitions_from_consumers() -> None:
    new_queue(broker, "divided", {"share.assignment.interval.ms": "0"}, partitions=4)
    joined = ask(client, "ShareGroupHeartbeat", 1, {"groupId": "divided", "memberId": "java", "memberEpoch": 0, "subscribedTopicNames": ["divided"]})
    assert sorted(joined["assignment"]["topicPartitions"][0]["partitions"]) == [0, 1, 2, 3], joined


def a_plain_group_says_what_it_skips() -> None:
    create(client, "early")
    worker = HttpWorker(broker, "late", "early")
    worker.add(3)
    worker.join()
    wait_for(lambda: any("late" in line and "count=3 " in line for line in broker.logged_lines("coordinator.share.skipped")), "the warning")


def a_worker_begins_a_long_job() -> None:
    """The last test looks at its member, and at one that has handed out more jobs than it has seen finished."""
    worker = new_queue(broker, "long", {"penstock.share.lock.ms": "600000"})
    worker.add(1)
    long_jobs.extend(worker.take(1))
    crashed = new_queue(broker, "crashed", {"penstock.share.lock.ms": "600000"})
    crashed.add(1)
    crashed.settle("extend", crashed.take(1), lock_ms=1000)
    crashed.settle("accept", crashed.take(1))


def members_leave_when_they_are_idle_or_the_broker_stops() -> None:
    wait_for(lambda: members_of("whole") == [], "the first test's member to leave", 40)
    wait_for(lambda: members_of("crashed") == [], "a member without running jobs to leave", 40)
    assert members_of("long") == ["http-"]
    waiting = [HttpWorker(broker, "whole", "whole").join().begin_waiting() for _ in range(2)]
    await_waiting(broker, 2)
    assert members_of("whole") == ["http-"]
    broker.stop()
    assert [answer_of(one)[0] for one in waiting] == [503, 503]
    broker.start()
    wait_for(lambda: members_of("whole") == [], "an empty group", 40)
    wait_for(lambda: HttpWorker(broker, "long", "long").send("extend", long_jobs)[0] == 200, "an extend")
    wait_for(lambda: members_of("long") == ["http-"], "the member of the long job")


broker = Broker("queue", SMALL, http=True).start()
client = broker.client(120)
long_jobs: list[dict] = []
run(a_worker_begins_a_long_job,
    a_job_is_the_whole_record_and_matches_the_description, jobs_are_accepted_released_and_rejected, a_delay_replaces_the_back_off,
    extend_restarts_the_lock, a_receipt_fits_only_its_delivery, bad_requests_change_nothing, workers_share_a_group_with_kafkas_consumers,
    a_client_that_leaves_uses_no_delivery, a_waiting_receive_keeps_its_own_limit_and_sees_new_partitions, compressed_jobs_come_in_bounded_responses,
    a_job_that_is_too_large_holds_up_no_other,
    transactions_follow_the_groups_isolation_level, offsets_that_compaction_has_removed_are_finished, a_damaged_job_can_be_rejected,
    the_manuals_worker_goes_on_beside_a_slow_job,
    a_receive_accepts_the_previous_jobs, workers_take_no_partitions_from_consumers, a_plain_group_says_what_it_skips,
    only_stored_results_are_confirmed, members_leave_when_they_are_idle_or_the_broker_stops)
broker.stop()

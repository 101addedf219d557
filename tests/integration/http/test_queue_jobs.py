"""Sending and receiving below /queues: the form of a job, partial failure, permissions, and bursts."""
import base64
import contextlib
import os
import resource
import select
import subprocess
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace

from tests.harness.admin import TOPIC, alter, create
from tests.harness.file_systems import Unavailable, limit_memory
from tests.harness.http_workers import answer_of
from tests.harness.penstock import NOT_DURABLE, Broker, durable_files, is_sanitized, left_out, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.schemas import Schemas
from tests.harness.teams import TeamBroker, grant

SMALL = [topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
ALICE, BOB, HOUR = "alice:secret", "bob:secret", 3600000


def failures(queue: QueueClient, *jobs: dict) -> list[tuple[int, str]]:
    status, found = queue.try_put(*jobs)
    assert status == found["status"] and found["succeeded"] + len(found["failed"]) == len(jobs), found
    return [(one["index"], one["code"]) for one in found["failed"]]


def a_received_job_can_be_sent_again() -> None:
    queue = create_queue(broker, "a.form", ALICE, partitions=1)
    sent = [{"body": 'a "text"\n\0 ü 😀', "id": "one", "key": "k", "headers": [{"name": "trace", "value": "7"}]},
            {"body": None, "body_base64": "/wA=", "id": None, "key": None, "key_base64": "gA=="},
            {"body": "", "id": None, "key": ""}, {"body": None, "id": "delayed", "key": None}]
    queue.put(*sent[:3], sent[3] | {"delay_ms": 1})
    for _ in range(2):
        jobs = queue.take(4)
        assert jobs == [one | {"attempt": 1, "receipt": job["receipt"]} for one, job in zip(sent, jobs, strict=True)], jobs
        queue.settle("accept", jobs)
        queue.put(*jobs)


def a_wrong_request_stores_nothing() -> None:
    queue = create_queue(broker, "a.wrong", ALICE)
    for job, text in (({}, "needs the field body"), ({"body": {}}, "JSON.stringify"), ({"body": "", "delay": 1}, "'delay'"),
                      ({"body": "", "id": ""}, "1 to 255"), ({"body": "", "delay_ms": -1}, "delay_ms"), ({"body": "", "body_base64": ""}, "once"),
                      ({"body": "", "headers": [{"name": "penstock-cancel", "value": "0"}]}, "id and delay_ms")):
        status, found = queue.try_put({"body": "right"}, job)
        assert status == 400 and text in found["detail"], found
    assert queue.try_put(*[{"body": ""}] * 101)[0] == 400 and queue.receive() == []
    create(admin, "a.topic")
    plain = replace(queue, group="a.topic")
    assert plain.try_put({"body": ""})[0] == plain.try_receive()[0] == 404
    assert queue.receive() == [] and broker.ask("DELETE", "/queues/a.wrong")[0] < 300 and queue.try_put({"body": ""})[0] == 404


def only_the_refused_jobs_of_a_list_fail() -> None:
    queue = create_queue(broker, "a.partial", ALICE, partitions=3)
    assert alter(admin, TOPIC, "a.partial", {"max.message.bytes": "1000"})[0] == 0
    bodies = [str(number).ljust(2000 if number in (3, 17) else 200) for number in range(20)]
    assert failures(queue, *({"body": body, "key": "k"} for body in bodies)) == [(3, "MESSAGE_TOO_LARGE"), (17, "MESSAGE_TOO_LARGE")]
    assert queue.finish(18) == [body for body in bodies if len(body) == 200] and queue.receive() == []


def an_id_replaces_a_delayed_job_unless_it_is_too_large() -> None:
    queue = create_queue(broker, "a.ids", ALICE, partitions=3)
    queue.put(*({"body": "old", "id": name, "delay_ms": HOUR} for name in ("replaced", "kept")))
    assert failures(queue, {"body": "new", "id": "replaced"}, {"body": "x" * 1500000, "id": "kept"}) == [(1, "MESSAGE_TOO_LARGE")]
    queue.put({"body": "last", "delay_ms": 1})
    assert sorted(queue.finish(2)) == ["last", "new"]
    wait_for(lambda: broker.get("/queues/a.ids")["status"]["delayed"] == 1, "one delayed job")


def a_failed_send_keeps_the_delayed_job_with_its_id() -> None:
    queue = create_queue(broker, "keeping")
    queue.put(*({"body": "old", "id": name, "delay_ms": HOUR} for name in ("http", "command", "replaced")))
    assert alter(broker.client(), TOPIC, "keeping", {"max.message.bytes": "1000"})[0] == 0
    assert failures(queue, {"body": "new", "id": "http", "key": "k" * 2000}) == [(0, "MESSAGE_TOO_LARGE")]
    with contextlib.suppress(subprocess.CalledProcessError):
        raise AssertionError(broker.command_of("admin", "queues", "send", "keeping", os.urandom(2000).hex(), "--id", "command"))
    broker.command_of("admin", "queues", "send", "keeping", "new", "--id", "replaced")
    queue.put({"body": "last", "delay_ms": 1})
    assert sorted(queue.finish(2)) == ["last", "new"]
    states = [broker.get("/topics/keeping.later/scheduled?id=" + name)["records"][0]["state"] for name in ("http", "command", "replaced")]
    assert states == ["waiting", "waiting", "cancelled"], states


def a_send_says_that_only_its_cancellation_has_failed() -> None:
    queue = create_queue(broker, "both", partitions=1)
    queue.put(*[{"body": "old", "id": "a", "delay_ms": HOUR}] * 10)
    assert alter(broker.client(), TOPIC, "both.later", {"max.message.bytes": "113"})[0] == 0  # only an offset of one digit fits
    assert "the job is stored" in queue.try_put({"body": "new", "id": "a"})[1]["detail"] and queue.finish(1) == ["new"]


def a_send_does_not_cancel_the_job_that_its_worker_delays() -> None:
    queue, ids = create_queue(broker, "again").join(), list("abcde")
    assert alter(broker.client(), TOPIC, "again", {"flush.messages": "1", "max.message.bytes": "1000"})[0] == 0
    for name in ids:  # the other jobs need a batch each, which keeps the send busy
        first = queue.begin("jobs", jobs=[{"body": "first", "id": name}, *[{"body": "x" * 600}] * 99])
        jobs = queue.take(1)
        queue.put({"body": "next", "id": jobs[0]["id"], "delay_ms": HOUR})
        assert answer_of(first)[0] == 200
        queue.settle("accept", jobs + queue.take(99))
    assert broker.ask("POST", "/queues/again/cancel", {"ids": ids})[1]["jobs"] == [{"id": name, "outcome": "cancelled"} for name in ids]


def the_last_job_of_a_list_has_its_id() -> None:
    queue, now, later = create_queue(broker, "listed"), {"body": "now"}, {"body": "later", "delay_ms": HOUR}
    queue.put(later | {"id": "a"}, now | {"id": "a"}, now | {"id": "b"}, later | {"id": "b"})
    queue.put({"body": "last", "delay_ms": 1})
    assert sorted(queue.finish(3)) == ["last", "now", "now"]
    assert broker.ask("POST", "/queues/listed/cancel", {"ids": ["b"]})[1]["jobs"] == [{"id": "b", "outcome": "cancelled"}]
    wait_for(lambda: broker.get("/queues/listed")["status"]["delayed"] == 0, "no other delayed job")


def no_job_is_sent_if_its_id_cannot_be_cancelled() -> None:
    queue = create_queue(broker, "refusing")
    assert alter(broker.client(), TOPIC, "refusing.later", {"max.message.bytes": "70"})[0] == 0  # no cancellation fits
    assert failures(queue, {"body": "over HTTP", "id": "a"}) == [(0, "MESSAGE_TOO_LARGE")]
    with contextlib.suppress(subprocess.CalledProcessError):
        raise AssertionError(broker.command_of("admin", "queues", "send", "refusing", "from the command line", "--id", "a"))
    queue.put({"body": "last"})
    assert broker.get("/queues/refusing")["status"]["ready"] == 1


def schemas_are_validated() -> None:
    queue = create_queue(broker, "a.typed", ALICE)
    valid = {"body_base64": base64.b64encode(Schemas(broker).register("a.typed-value", '"int"').to_bytes(5, "big") + b"\2").decode()}
    assert alter(admin, TOPIC, "a.typed", {"confluent.value.schema.validation": "true"})[0] == 0
    for more in ({}, {"delay_ms": 1}, {"id": "named"}):
        assert failures(queue, valid | more, {"body": "text"} | more) == [(1, "INVALID_RECORD")], more
    assert "text" not in queue.finish(3)


def permissions_and_quotas_apply() -> None:
    queue = create_queue(broker, "guarded", BOB)
    assert queue.try_put({"body": ""})[0] == 403
    grant(admin, "bob", "WRITE Topic guarded")
    assert queue.try_put({"body": ""}, {"body": "", "delay_ms": 1})[0] == 403 and replace(queue, login=None).receive() == []
    assert broker.ask("PATCH", "/quotas", {"entity": {"user": "bob"}, "set": {"producer_byte_rate": 100}})[0] < 300
    queue.put({"body": "x" * 100000})
    assert queue.try_put({"body": ""})[1]["code"] == "THROTTLING_QUOTA_EXCEEDED"


def only_stored_jobs_are_confirmed() -> None:
    faulty = Broker("faulty", [*SMALL, "penstock.log.append.mode=write"], http=True, faults=True).start()
    queue = create_queue(faulty, "mail", partitions=1)
    queue.put({"body": "stored"})
    faulty.fail("pwritev", "mail-0", "ENOSPC")
    assert queue.try_put({"body": "refused"})[0] == 503
    faulty.kill()
    faulty.work()
    faulty.start()
    assert queue.finish(1) == ["stored"]
    faulty.stop()


def a_thousand_sends_wait_in_little_memory() -> None:
    count = 1000 if files_max >= 8192 else 40  # the broker takes HTTP connections in proportion to its limit on open files
    is_limited = False
    with contextlib.suppress(Unavailable):
        limit_memory(128 << 20)
        is_limited = True
    small = TeamBroker("small", [*SMALL, "penstock.log.append.mode=write", "log.flush.interval.messages=1"]).start()
    grant(small.client(), "alice", "ALL Topic a.", "ALL Group a.")
    queue, tasks = create_queue(small, "a.burst", ALICE), "/proc/%d/task" % small.process.pid
    threads = len(os.listdir(tasks))
    with small.suspended():
        sends = [queue.begin("jobs", jobs=[{"body": str(number)}]) for number in range(count)]
    assert {answer_of(one)[0] for one in sends} == {200} and len(os.listdir(tasks)) < threads + 24
    assert sorted(map(int, queue.finish(count))) == list(range(count))
    with ThreadPoolExecutor(min(count, 300)) as pool:
        list(pool.map(queue.put, [{"body": "x" * 500000}] * min(count, 300)))
    assert small.peak_rss_kb() < 90000 or is_sanitized() or not is_limited, small.peak_rss_kb()
    small.stop()


def a_stalled_queue_leaves_memory_for_other_users() -> None:
    if files_max < 8192:
        left_out("the broker would run out of connections before it runs out of memory")
        return
    try:
        limit_memory(64 << 20)
    except Unavailable as why:
        left_out(why)
        return
    small = TeamBroker("stalled", [*SMALL, NOT_DURABLE], has_authorizer=False).start()
    queue, other = create_queue(small, "held", ALICE, partitions=1), create_queue(small, "other", BOB)
    assert alter(small.client(), TOPIC, "held", {"flush.messages": "1"})[0] == 0
    long_list = [{"body": "", "headers": [{"name": ""}] * 9}] * 100
    for sender, jobs in ((replace(queue, more_headers=(("Cookie", "c" * 60000),)), [{"body": ""}]), (queue, long_list)):
        small.fail("fdatasync", durable_files("held-0"), "HOLD")
        sends, answers = [], select.poll()
        while not answers.poll(0 if len(sends) < 350 else 20000):
            assert len(sends) < 350, "no request was refused"
            sends.append(sender.begin("jobs", jobs=jobs))
            answers.register(sends[-1].sock, select.POLLIN)
        wait_for(lambda: other.try_put(*long_list)[0] == 200, "room for another user")
        small.work()
        assert {answer_of(one)[0] for one in sends} - {200, 503} == {429}  # on a slow machine, the held sends time out
        sender.put(*jobs)
    small.stop()


files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
broker = TeamBroker("data", SMALL).start()
admin = broker.client(120)
grant(admin, "alice", "ALL Topic a.", "ALL Group a.")
run(a_send_does_not_cancel_the_job_that_its_worker_delays, no_job_is_sent_if_its_id_cannot_be_cancelled, the_last_job_of_a_list_has_its_id,
    a_failed_send_keeps_the_delayed_job_with_its_id, a_send_says_that_only_its_cancellation_has_failed,
    a_received_job_can_be_sent_again, a_wrong_request_stores_nothing, only_the_refused_jobs_of_a_list_fail,
    an_id_replaces_a_delayed_job_unless_it_is_too_large, permissions_and_quotas_apply, only_stored_jobs_are_confirmed,
    a_thousand_sends_wait_in_little_memory, a_stalled_queue_leaves_memory_for_other_users, schemas_are_validated)
broker.stop()

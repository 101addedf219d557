"""Permissions, quotas and limits of the queue over HTTP."""
import os
import re
import resource
import select
import socket
from contextlib import ExitStack
from dataclasses import replace

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.http_workers import HttpWorker, answer_of, await_waiting, counts, new_queue
from tests.harness.messages import ask
from tests.harness.penstock import Broker, durable_files, left_out, run, wait_for
from tests.harness.share_client import SETTINGS
from tests.harness.teams import TeamBroker, grant, packed

SMALL = [*SETTINGS, "offsets.topic.num.partitions=1"]
ALICE, BOB = "alice:secret", "bob:secret"
RIGHTS = ["READ Group q.", "READ Topic q."]
CLUSTER_AUTHORIZATION_FAILED = 31


def every_request_needs_read_on_the_group_and_the_topic() -> None:
    worker = new_queue(broker, "q.rights", login=ALICE)
    worker.add(2)
    jobs = worker.take(1)
    for right, code in zip(RIGHTS, ("TOPIC_AUTHORIZATION_FAILED", "GROUP_AUTHORIZATION_FAILED"), strict=True):
        grant(admin, "alice", right)
        answers = [worker.try_receive(), replace(worker, topic="q.none").try_receive(),
                   *(worker.send(action, jobs) for action in ("accept", "release", "reject", "extend"))]
        assert {(status, found["code"]) for status, found in answers} == {(403, code)}, answers
    grant(admin, "alice", *RIGHTS)
    assert replace(worker, login=BOB).send("accept", jobs)[0] == 409, "a receipt belongs to its user"
    worker.settle("accept", jobs)


def only_brokers_may_use_receipts_in_kafkas_protocol() -> None:
    for api in ("ShareFetch", "ShareAcknowledge"):
        response = ask(broker.client_of("alice"), api, 2, {"groupId": "q.rights", "memberId": "m", "shareSessionEpoch": 1, "byReceipt": True})
        assert response["errorCode"] == CLUSTER_AUTHORIZATION_FAILED, response


def a_withdrawn_permission_ends_a_wait() -> None:
    worker = new_queue(broker, "q.withdrawn", login=ALICE)
    for right, has_job in ((RIGHTS[0], True), (RIGHTS[1], True), (RIGHTS[0], False)):
        waiting = replace(worker, timeout=40).begin_waiting()
        await_waiting(broker, 1)
        grant(admin, "alice", right)
        if has_job:
            worker.add(1)
        assert answer_of(waiting)[0] == 403
        grant(admin, "alice", *RIGHTS)
        assert not has_job or worker.take(1)[0]["delivery_count"] == 1


def a_deleted_user_gets_no_job() -> None:
    assert broker.ask("POST", "/users", {"name": "carol", "password": "a long secret"})[0] == 201
    grant(admin, "carol", *RIGHTS)
    worker = new_queue(broker, "q.deleted", login="carol:a long secret")
    waiting = worker.begin_waiting()
    await_waiting(broker, 1)
    assert broker.ask("DELETE", "/users/carol")[0] == 204
    worker.add(1)
    assert answer_of(waiting)[0] == 401 and counts(replace(worker, login=BOB).take(1)) == [(0, 1)]


def the_waiting_requests_of_a_deleted_user_do_not_run() -> None:
    assert broker.ask("POST", "/users", {"name": "dave", "password": "a long secret"})[0] == 201
    grant(admin, "dave", "WRITE Topic q.")
    create(admin, "q.line", {"flush.messages": "1"})
    sender = HttpWorker(broker, "q.line", "q.line", "dave:a long secret")
    sender.ROOT = "topics"
    assert answer_of(sender.begin("records", value=None))[0] == 201
    broker.fail("fdatasync", durable_files("q.line-0"), "HOLD")
    sends = [sender.begin("records", value=None) for _ in range(20)]
    assert broker.ask("DELETE", "/users/dave")[0] == 204
    broker.work()
    assert [answer_of(one)[0] for one in sends].count(401) >= 16, "only four had begun"


def one_user_leaves_room_for_others_and_for_acknowledgements() -> None:
    worker = new_queue(broker, "q.room", login=ALICE)
    worker.add(1)
    jobs = worker.take(1)
    waiting = [worker.begin_waiting() for _ in range(24)]
    await_waiting(broker, 24)
    assert worker.try_receive()[0] == 429 and broker.ask("GET", "/topics", login=ALICE)[0] == 200
    waiting += [replace(worker, login=BOB).begin_waiting() for _ in range(24)]
    await_waiting(broker, 48)
    assert replace(worker, login=None).receive() == []
    await_waiting(broker, 47)
    ended = wait_for(lambda: select.select([one.sock for one in waiting], [], [], 0)[0], "the poll that has made room")
    assert [answer_of(one)[1]["jobs"] for one in waiting if one.sock in ended] == [[]]
    worker.settle("accept", jobs)
    for one in waiting:
        one.close()
    await_waiting(broker, 0)
    worker.join()


def the_quota_also_stops_receives_that_were_waiting() -> None:
    worker = new_queue(broker, "q.quota", login=ALICE)
    broker.cli("quotas", "set", "-u", "alice", "consumer_byte_rate=1024")
    first = worker.begin_waiting()
    await_waiting(broker, 1)
    second = worker.begin_waiting()
    await_waiting(broker, 2)
    worker.add(packed(1, b"x" * 500000))
    jobs = answer_of(first)[1]["jobs"]
    worker.add(1)
    assert answer_of(second)[0] == worker.try_receive()[0] == 429
    worker.settle("accept", jobs)
    assert counts(replace(worker, login=BOB).take(1)) == [(1, 1)]


def the_options_that_restrict_http_apply() -> None:
    for option in ("penstock.http.records", "penstock.http.write"):
        closed = Broker(option, [option + "=false"], http=True).start()
        create(closed.client(), "t")
        status, found = HttpWorker(closed, "g", "t").try_receive()
        assert status == 403 and option in found["detail"], found
        closed.stop()


def connections_leave_descriptors_for_the_logs() -> None:
    """Of 2560 descriptors, 320 are kept for files, and HTTP may have 640."""
    crowded = Broker("crowded", [*SMALL, "socket.listen.backlog.size=4096"], wrapper=["prlimit", "--nofile=2560"], http=True).start()
    worker, client = new_queue(crowded, "crowded"), crowded.client()
    with ExitStack() as stack:
        for _ in range(2300):
            stack.enter_context(socket.create_connection(("127.0.0.1", crowded.port)))
        crowded.wait_for_event(" listener.full ")
        for _ in range(400):
            stack.enter_context(socket.create_connection(("127.0.0.1", crowded.http_port)))
        wait_for(lambda: crowded.has_logged("http.closed"), "the end of the oldest HTTP connection")

        def is_refused() -> bool:
            stack.enter_context(socket.create_connection(("127.0.0.1", crowded.port)))  # takes a descriptor that has become free
            return "open files" in worker.try_receive()[1].get("detail", "")

        wait_for(is_refused, "the refusal of a receive")
        assert crowded.readiness()[0] == 200
        create(client, "new")
        assert client.produce("new", batch([b"v"]))[0] == 0
    worker.join()
    crowded.stop()


def accepting_pauses_without_descriptors() -> None:
    short = Broker("short", http=True).start()
    limits = resource.prlimit(short.process.pid, resource.RLIMIT_NOFILE)
    resource.prlimit(short.process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
    before = short.cpu_seconds("http")
    waiting = HttpWorker(short, "g", "t").begin("none")
    wait_for(lambda: len(re.findall("Too many open files|No file descriptors", short.text())) >= 3, "three attempts to accept")
    resource.prlimit(short.process.pid, resource.RLIMIT_NOFILE, limits)
    assert short.has_logged("http.paused") and short.cpu_seconds("http") - before < 0.1
    assert answer_of(waiting)[0] == 404
    short.stop()


def wrong_passwords_do_not_delay_acknowledgements() -> None:
    """The broker is stopped while the requests arrive, and the CPU time tells how many it has checked before the last."""
    flooded = TeamBroker("flooded", [*SMALL, "listener.name.users.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256"]).start()
    assert flooded.ask("POST", "/users", {"name": "carol", "password": "a long secret"})[0] == 201
    grant(flooded.client(), "carol", *RIGHTS)
    worker = new_queue(flooded, "q.flooded", login="carol:a long secret")
    worker.add(1)
    receipts = [worker.take(1)[0]["receipt"]]
    with flooded.suspended():
        # The broker hashes only a few wrong passwords of one address.
        wrong = [replace(worker, login="nobody:wrong", address="127.0.1.%d" % (1 + i // 2)).begin("accept", receipts=receipts)
                 for i in range(400)]
    assert answer_of(worker.begin("accept", receipts=receipts))[0] == 200
    used = flooded.cpu_seconds("http-queue")
    assert {answer_of(one)[0] for one in wrong} == {401}
    assert used < flooded.cpu_seconds("http-queue") * 0.8
    flooded.stop()


def one_user_gets_half_of_the_members() -> None:
    alone = TeamBroker("members", SMALL).start()
    worker = new_queue(alone, "q.members")
    grant(alone.client(), "bob", *RIGHTS)
    waiting = [worker.begin_waiting(), *(replace(worker, group="q.%d" % number).begin_waiting() for number in range(255))]
    await_waiting(alone, 256)
    status, found = replace(worker, group="q.more").try_receive()
    assert status == 429 and "too many groups" in found["detail"], found
    replace(worker, login=BOB).join()
    alone.stop()
    assert {answer_of(one)[0] for one in waiting} == {503}


def a_thousand_receives_wait_without_threads() -> None:
    count = min(1000, (max(files_max // 4, 256) - 192) * 3 // 8)
    large = TeamBroker("thousand", SMALL).start()
    worker, tasks = new_queue(large, "many", partitions=2), "/proc/%d/task" % large.process.pid
    threads = len(os.listdir(tasks))
    waiting = [worker.begin_waiting() for _ in range(count)]
    await_waiting(large, count)
    assert len(os.listdir(tasks)) < threads + 16 and large.readiness()[0] == 200
    for partition in range(2):
        worker.add(batch([b"v"] * ((count + partition) // 2)), partition)
    jobs = [job for one in waiting for job in answer_of(one)[1]["jobs"]]
    assert len({(job["partition"], job["offset"]) for job in jobs}) == count and {job["delivery_count"] for job in jobs} == {1}
    accepts = [worker.begin("accept", receipts=[job["receipt"]]) for job in jobs]
    assert {answer_of(one)[0] for one in accepts} == {200}
    wait_for(lambda: {one["lag"] for one in large.get("/groups/many/offsets")["partitions"]} == {0}, "a lag of 0")
    large.stop()


files_max = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
broker = TeamBroker("access", [*SMALL, "listener.name.users.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256"])
broker.wrapper = ["prlimit", "--nofile=1024"]  # allows 256 connections, and 48 receives
admin = broker.start().client(120)
grant(admin, "alice", *RIGHTS)
grant(admin, "bob", *RIGHTS)
run(every_request_needs_read_on_the_group_and_the_topic, only_brokers_may_use_receipts_in_kafkas_protocol, a_withdrawn_permission_ends_a_wait,
    a_deleted_user_gets_no_job, the_waiting_requests_of_a_deleted_user_do_not_run,
    one_user_leaves_room_for_others_and_for_acknowledgements, the_quota_also_stops_receives_that_were_waiting,
    the_options_that_restrict_http_apply, accepting_pauses_without_descriptors, a_thousand_receives_wait_without_threads)
if files_max >= 8192:
    run(connections_leave_descriptors_for_the_logs, one_user_gets_half_of_the_members, wrong_passwords_do_not_delay_acknowledgements)
else:
    left_out("three cases need a hard limit of 8192 open files, not %d" % files_max)
broker.stop()

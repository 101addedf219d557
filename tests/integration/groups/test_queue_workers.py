"""A job waits neither for a vanished worker nor for a busy one, and workers may send what their JSON libraries write."""
import fcntl
import socket
import termios

from tests.harness.batches import batch
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.share_client import ACCEPT, SETTINGS, Member, Queue, assignments, topic_id

IP_MINTTL = 21


def vanish(member: Member) -> None:
    """The member's socket drops all that arrives with the usual time to live, so its kernel answers nothing. A socket filter can need root."""
    member.client.socket.setsockopt(socket.IPPROTO_IP, IP_MINTTL, 255)


def a_vanished_worker_loses_its_job_and_a_live_one_keeps_it() -> None:
    """A response is under way to one of the workers, so the kernel sends it no keepalive probes."""
    strict = Broker("strict", SETTINGS).start()
    queues = [Queue(strict, name) for name in ("live", "quiet", "addressed")]
    for queue in queues:
        queue.add(1)
    strict.settings = [*SETTINGS, "connections.max.idle.ms=2000"]
    strict.restart()
    live, quiet, addressed = (member for queue in queues if (member := queue.member()).take())
    addressed.client.send_request("Fetch", 4, {"replicaId": -1, "maxWaitMs": 1000, "minBytes": 1, "maxBytes": 1000, "topics": [
        {"topic": "live", "partitions": [{"partition": 0, "fetchOffset": 1, "partitionMaxBytes": 1000}]}]})
    wait_for(lambda: fcntl.ioctl(addressed.client.socket, termios.TIOCOUTQ, bytes(4)) == bytes(4), "the request's arrival")
    vanish(quiet)
    vanish(addressed)
    for queue in queues[1:]:
        other = queue.member("other")
        wait_for(lambda other=other: other.fetch(wait_ms=500), "the job of the vanished worker", 60)
    assert live.ack((0, 0, ACCEPT)) == 0
    strict.stop()


def each_worker_of_a_queue_gets_all_partitions_and_they_take_turns() -> None:
    create_queue(broker, "wide", partitions=3)
    assert assignments(broker.client(), "bystander", "wide") == [[0], [1], [2]]
    assert assignments(broker.client(), "wide", "wide") == [[0, 1, 2]] * 3
    for index in range(3):
        assert broker.client().produce("wide", batch([b"job"] * 100), index)[0] == 0
    member = Member(broker.client(), "wide", [(topic_id(broker.client(), "wide"), index) for index in range(3)])
    seen = set()
    wait_for(lambda: seen.update(job.partition for job in member.take(most=1, strict=True)) or len(seen) == 3, "all partitions", 60)
    assert {member.take(most=1, strict=True)[0].partition for _ in range(3)} == seen


def a_fetch_takes_only_one_workers_share_of_the_partitions() -> None:
    def add_jobs() -> None:
        for index in range(6):
            assert broker.client().produce("spread", batch([b"job"] * 10), index)[0] == 0

    create_queue(broker, "spread", partitions=6, lock_ms=600000)
    partitions = [(topic_id(broker.client(), "spread"), index) for index in range(6)]
    loader, first, *others = (Member(broker.client(), "spread", partitions, name) for name in "labc")
    add_jobs()
    loaded = set()
    wait_for(lambda: loaded.update(job.partition for job in loader.take()) or len(loaded) == 6, "all partitions", 60)
    assert not any(loader.ack((0, 9, ACCEPT), partition=partition) for partition in partitions)
    loader.close()
    add_jobs()
    assert len(first.take()) == 10, "other workers may be about to connect"
    assert len(first.take()) == 50, "the worker is alone"
    assert not any(member.fetch() for member in others)
    add_jobs()
    assert len(first.take()) == 20
    assert [len(others[0].take()) for _ in range(3)] == [20, 10, 10], "no job waits for the third worker"


def a_worker_that_asks_for_one_job_gets_no_more_of_its_batch() -> None:
    """The Python client cannot ask for a strict limit."""
    create_queue(broker, "single")
    plain = Queue(broker, "plain")
    plain.add(3)
    assert len(plain.member().take(most=1)) == 3
    assert broker.client().produce("single", batch([b"job"] * 3))[0] == 0
    members = [Member(broker.client(), "single", [(topic_id(broker.client(), "single"), 0)], name) for name in "abc"]
    assert all(len(member.take(most=1)) == 1 for member in members)


def null_is_an_absent_field_and_a_float_may_be_whole() -> None:
    queue = create_queue(broker, "lenient", lock_ms=6e5, max_attempts=None, backoff_ms=[1.0], ordered=None)
    queue.put({"body": None, "headers": None, "key": None, "id": None, "delay_ms": 0.0})
    request = {"accept": None, "limit": None, "wait_ms": 1500.0}
    jobs = wait_for(lambda: broker.ask("POST", "/queues/lenient/receive", request)[1].get("jobs"), "the job", 60)
    assert [job["body"] for job in jobs] == [None]
    queue.settle("extend", jobs, lock_ms=None)
    queue.settle("release", jobs, delay_ms=None, count_attempt=None, reason=None)
    assert queue.take(1)[0]["attempt"] == 2


def half_a_character_is_replaced_only_in_a_reason() -> None:
    queue = create_queue(broker, "halves")
    assert queue.try_put({"body": "\ud83d"})[0] == 400
    queue.put({"body": "job"})
    queue.settle("reject", queue.take(1), reason="\ude00 \ud83d\u00e9 \ud83d\U0001f600 \ud83d")
    (letter,) = wait_for(lambda: broker.get("/queues/halves/dead-letters")["dead_letters"], "the dead letter", 60)
    assert "\ufffd \ufffd\u00e9 \ufffd\U0001f600 \ufffd" in str(letter)


def an_error_names_its_field() -> None:
    create_queue(broker, "named")
    for action, body, field in (("jobs", {"jobs": [{"body": "a", "delay_ms": 1.5}]}, "delay_ms"), ("jobs", {"jobs": [{"body": "a"}, 5]}, "jobs"),
                                ("jobs", {"jobs": [{"key": "a"}]}, "jobs"), ("receive", {"limit": 1, "accept": 5}, "accept"),
                                ("release", {"delay_ms": 1}, None), ("redrive", {"positions": None}, "positions"),
                                ("purge", {"ids": None}, "ids")):
        status, problem = broker.ask("POST", "/queues/named/" + action, body)
        assert (status, problem.get("field")) == (400, field) and (field or "receipts") in problem["detail"], problem


broker = Broker("data", [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0"], http=True).start()
run(a_vanished_worker_loses_its_job_and_a_live_one_keeps_it, each_worker_of_a_queue_gets_all_partitions_and_they_take_turns,
    a_fetch_takes_only_one_workers_share_of_the_partitions, a_worker_that_asks_for_one_job_gets_no_more_of_its_batch,
    null_is_an_absent_field_and_a_float_may_be_whole, half_a_character_is_replaced_only_in_a_reason, an_error_names_its_field)
broker.stop()

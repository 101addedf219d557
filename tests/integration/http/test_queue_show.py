"""What has happened to a job, and which jobs wait: `queues show`, `queues peek` and GET /queues/QUEUE/jobs."""
import json
import os
import subprocess
import time
from pathlib import Path
from urllib.parse import quote

from tests.harness.batches import Sent, batch_of
from tests.harness.mock_registry import framed
from tests.harness.penstock import run, wait_for
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.schemas import avro_record
from tests.harness.teams import TeamBroker, grant
from tests.harness.terminal import on_terminal
from tests.harness.transactions import Producer
from tests.integration.cli.pipelines import penstock

SMALL = [topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
HOUR = 3600000


def new_queue(name: str, **rules: object) -> QueueClient:
    return create_queue(broker, name, **{"partitions": 1, "lock_ms": HOUR, **rules})


def show(queue: QueueClient, id: str | None = None, offset: str | None = None) -> list[dict]:
    """The command and the API must agree. The end of a wait is converted from another clock at each question."""
    jobs = broker.get("/queues/%s/jobs?%s" % (queue.group, "id=" + id if id else "offset=%s" % offset))["jobs"]
    line = "queues show %s -J %s" % (queue.group, id or "--offset %s" % offset)
    printed = penstock(line) if jobs else penstock(line, status=1, says="has no job")
    assert [json.loads(one) | {"next_ms": 0} for one in printed.splitlines()] == [job | {"next_ms": 0} for job in jobs], (printed, jobs)
    return jobs


def states(queue: QueueClient, id: str | None = None, offset: str | None = None) -> list[tuple]:
    return [(job["state"], job["attempts"], job["worker_reason"], job["body"]) for job in show(queue, id, offset)]


def await_dead(queue: QueueClient, count: int) -> None:
    wait_for(lambda: len(broker.get("/queues/%s/dead-letters" % queue.group)["dead_letters"]) == count, "the dead letters", 60)


def peek(queue: QueueClient, more: str = "") -> list[tuple]:
    return [(job["state"], job["body"]) for job in map(json.loads, penstock("queues peek %s -J %s" % (queue.group, more)).splitlines())]


def with_ids(values: list[bytes], **more: object) -> bytes:
    return batch_of([Sent(key=None, value=value, headers=[("penstock-id", value)]) for value in values], **more)


def a_job_is_followed_through_its_life() -> None:
    queue = new_queue("life", partitions=3)
    queue.put({"body": "v", "id": "x", "key": "k", "headers": [{"name": "trace", "value": "7"}]})
    assert states(queue, "x") == [("waiting", 0, None, "v")] and show(queue, "y") == []
    queue.settle("release", queue.take(1), reason="busy", delay_ms=0)
    assert states(queue, "x") == [("waiting", 1, "busy", "v")]
    jobs = queue.take(1)
    assert states(queue, "x") == [("running", 2, "busy", "v")]
    queue.settle("reject", jobs, reason="no such \x1b user")
    await_dead(queue, 1)
    assert states(queue, "x") == [("dead", 2, "no such \x1b user", "v")]
    facts = {line[:10].strip(): line[10:] for line in penstock("queues show life x").decode().splitlines()}
    assert facts == {"state": "dead", "attempts": "2", "reason": r"no such \x1b user", "failure": "The record was rejected by a member.",
                     "given up": facts["given up"], "position": facts["position"], "key": "k", "id": "x", "header": "trace=7", "body": "v"}, facts
    penstock("queues redrive life " + facts["position"])
    earlier = ("redriven_or_discarded", 2, "no such \x1b user", "v")
    assert states(queue, "x") == [("waiting", 0, None, "v"), earlier]
    queue.settle("accept", queue.take(1))
    assert states(queue, "x") == [("finished", None, None, "v"), earlier]


def a_retry_has_its_time_and_its_reason() -> None:
    queue = new_queue("retry", ordered=True, backoff_ms=[HOUR])
    queue.put({"body": "first", "id": "1", "key": "k"}, {"body": "second", "id": "2", "key": "k"})
    before = time.time() * 1000
    penstock("queues receive retry -c 1 -D '' --exec 'echo it broke; exit 3'", status=1, says="status 3")
    assert queue.receive() == []
    (job,) = show(queue, "1")
    assert (job["state"], job["attempts"]) == ("retrying", 1) and "it broke" in job["worker_reason"], job
    assert before + HOUR - 1000 < job["next_ms"] < time.time() * 1000 + HOUR + 1000, job
    assert "earlier job with its key" in show(queue, "2")[0]["note"]
    penstock("queues pause retry")
    assert "paused" in show(queue, "2")[0]["note"]


def delayed_jobs_are_replaced_cancelled_and_delivered() -> None:
    queue = new_queue("delay")
    queue.put({"body": "old", "id": "x", "delay_ms": HOUR})
    queue.put({"body": "new", "id": "x", "delay_ms": 2 * HOUR})
    assert states(queue, "x") == [("delayed", 0, None, "new"), ("cancelled", 0, None, "old")]
    assert (job := show(queue, "x")[0])["next_ms"] == job["time_ms"] + 2 * HOUR, job
    penstock("queues cancel delay x")
    assert [job[0] for job in states(queue, "x")] == ["cancelled"] * 2
    queue.put({"body": "due", "id": "y", "delay_ms": 1})
    jobs = queue.take(1)
    assert states(queue, "y") == [("running", 1, None, "due")]
    queue.settle("accept", jobs)
    penstock("records delete delay -p all -o all", says="delay")
    wait_for(lambda: broker.get("/queues/delay/jobs?id=y")["jobs"][0]["state"] != "delayed", "the relay's progress", 60)
    assert states(queue, "y") == [("deleted", None, None, "due")]


def a_job_without_an_id_has_an_offset() -> None:
    queue = new_queue("plain", partitions=2)
    for partition in 0, 1:
        penstock("produce -t plain -p %d" % partition, b"in %d\n" % partition)
    jobs = sorted(queue.take(2), key=lambda job: job["body"])
    queue.settle("accept", jobs[:1])
    queue.settle("reject", jobs[1:], reason="bad")
    await_dead(queue, 1)
    assert states(queue, offset="0:0") == [("finished", None, None, "in 0")] and states(queue, offset="1:0") == [("dead", 1, "bad", "in 1")]
    assert show(queue, offset="0:1") == show(queue, offset="2:0") == []
    penstock("queues show plain 1:0", status=1, says="queues show plain --offset 1:0")
    penstock("queues show plain x --offset 1:0", status=2, says="either")
    assert penstock("queues show plain").split(b"\n\n")[1] == penstock("queues describe plain").split(b"\n\n")[1]
    penstock("records delete plain -p all -o all", says="plain")
    assert states(queue, offset="1:0") == [("dead", 1, "bad", "in 1")] and show(queue, offset="0:0") == []


def send(queue: QueueClient, *ids: str) -> None:
    queue.put(*({"body": id, "id": id} for id in ids))


def ends(queue: QueueClient, *ids: str) -> list[str]:
    return [broker.get("/queues/%s/jobs?id=%s" % (queue.group, id))["jobs"][0]["state"] for id in ids]


def a_purged_job_is_not_finished() -> None:
    queue = new_queue("purged")
    send(queue, "before", "running", "retrying", "accepted")
    jobs = queue.take(4)
    queue.settle("accept", jobs[:1])
    queue.settle("release", jobs[2:3], delay_ms=HOUR)
    queue.settle("accept", jobs[3:])
    penstock("queues purge purged")
    assert ends(queue, "retrying", "accepted") == ["unknown", "finished"]
    send(queue, "waiting")
    penstock("queues purge purged")
    send(queue, "after")
    queue.settle("accept", jobs[1:2] + queue.take(1))
    assert ends(queue, "before", "running", "retrying", "waiting", "after") == ["finished", "finished", "unknown", "unknown", "finished"]
    assert "may never have run" in show(queue, "waiting")[0]["note"] and peek(queue) == []


def a_purge_is_forgotten_with_its_jobs() -> None:
    queue = new_queue("again")
    send(queue, "old")
    penstock("queues purge again")
    penstock("records delete again -p all -o all", says="again")
    send(queue, "between")
    queue.finish(1)
    send(queue, "new")
    penstock("queues purge again")
    assert ends(queue, "between", "new") == ["finished", "unknown"]


def a_job_that_a_reset_or_a_filter_skips_is_not_finished() -> None:
    queue = new_queue("reset")
    send(queue, "before")
    penstock("queues receive reset -c 1")
    send(queue, "skipped")
    broker.cli("groups", "reset-offsets", "reset", "-t", "reset", "--to-latest", "--execute")
    assert ends(queue, "before", "skipped") == ["finished", "unknown"]
    broker.cli("groups", "reset-offsets", "reset", "-t", "reset", "--to-earliest", "--execute")
    assert queue.finish(2) == ["before", "skipped"] and ends(queue, "skipped") == ["finished"]
    queue = new_queue("picky")
    broker.cli("configs", "set", "-G", "picky", "penstock.share.filter=key = 'a'")
    queue.put({"body": "v", "id": "out", "key": "b"}, {"body": "v", "id": "in", "key": "a"})
    queue.finish(1)
    assert ends(queue, "out", "in") == ["unknown", "finished"]


def a_job_whose_dead_letter_is_deleted_is_not_finished() -> None:
    queue = new_queue("gone")
    broker.cli("configs", "set", "-G", "gone", "penstock.share.expiry.enable=true")
    send(queue, "before", "dead")
    jobs = queue.take(2)
    queue.settle("accept", jobs[:1])
    queue.settle("reject", jobs[1:])
    queue.put({"body": "v", "id": "expired", "headers": [{"name": "penstock-ttl-ms", "value": "1"}]})
    wait_for(lambda: time.time() * 1000 > show(queue, "expired")[0]["time_ms"] + 5, "the end of the TTL", 60)
    assert queue.receive() == []
    await_dead(queue, 2)
    penstock("queues discard gone --all")
    assert states(queue, "dead") == [("redriven_or_discarded", 1, None, "dead")]
    penstock("records delete gone.dead -p 0 -o 1")
    wait_for(lambda: time.time() * 1000 > show(queue, "expired")[0]["time_ms"] + 1, "a later timestamp", 60)
    send(queue, "between", "last")
    jobs = queue.take(2)
    queue.settle("accept", jobs[:1])
    queue.settle("reject", jobs[1:])
    await_dead(queue, 1)
    assert ends(queue, "before", "dead", "between", "last") == ["finished", "unknown", "finished", "dead"]
    penstock("records delete gone.dead -p all -o all")
    assert ends(queue, "before", "expired", "last") == ["finished", "unknown", "unknown"]
    assert "may have failed" in show(queue, "dead")[0]["note"]


def transactions_hold_and_abort_jobs() -> None:
    queue, producer = new_queue("txn"), Producer(admin, "sender", epochs=False, timeout_ms=600000)
    assert producer.send("txn", [b"inside"], build=with_ids)[0] == 0
    queue.put({"body": "behind", "id": "behind"})
    assert states(queue, "inside")[0][0] == states(queue, "behind")[0][0] == "held"
    assert peek(queue) == [("held", "inside"), ("held", "behind")]
    producer.end(commit=False)
    wait_for(lambda: peek(queue) == [("waiting", "behind")], "the end of the transaction", 60)
    assert states(queue, "inside") == [("aborted", 0, None, "inside")] and show(queue, offset="0:2") == []
    assert queue.finish(1) == ["behind"] and states(queue, "inside")[0][0] == "aborted"


def an_id_that_is_used_often_shows_its_newest_jobs() -> None:
    queue = new_queue("often")
    penstock("produce -t often -H penstock-id=x", b"".join(b"%d\n" % number for number in range(1105)))
    found = broker.get("/queues/often/jobs?id=x")
    assert found["more"] and [job["body"] for job in found["jobs"]] == [str(number) for number in range(1104, 1084, -1)], found
    penstock("queues show often x", says="older jobs with this id are left out")
    assert len(queue.take(1)) == 1


def a_peek_takes_no_job() -> None:
    queue = new_queue("peek")
    for first in 0, 100, 200:
        queue.put(*({"body": str(number)} for number in range(first, first + 100)))
    jobs = queue.take(250)
    queue.settle("accept", jobs[0:200:2])
    queue.settle("release", jobs[240:242], delay_ms=HOUR)
    for first in 1, 101:
        queue.settle("extend", jobs[first:first + 100:2])
    queue.settle("accept", jobs[200:240:2])
    waiting = [("retrying", "240"), ("retrying", "241")] + [("waiting", str(number)) for number in range(250, 300)]
    assert peek(queue, "-c 99") == waiting and peek(queue, "-c 2 --after 0:240") == waiting[1:3]
    lines = penstock("queues peek peek", says="--after 0:267").decode().splitlines()
    assert len(lines) == 21 and lines[3].split() == ["0:250", "-", "waiting", "0", "-", "250"], lines
    page = broker.get("/queues/peek/jobs?limit=1&after=0:298")
    assert [job["body"] for job in page["jobs"]] == ["299"] and not page["more"] and broker.get("/queues/peek/jobs")["more"], page
    assert [job["attempt"] for job in queue.take(50)] == [1] * 50


def a_large_queue_gets_an_index_beside_the_users_own() -> None:
    queue = new_queue("large")
    penstock("produce -t large", (b"v" * 1000 + b"\n") * 1100)
    queue.put({"body": "v", "id": "x", "key": "k"})
    wait_for(lambda: any(Path(broker.dir, "large-0").glob("*.keyindex")), "the index", 60)
    assert not any(Path(broker.dir, "life-0").glob("*.keyindex"))
    penstock("configs set -t large penstock.index=key")
    assert show(queue, "x")[0]["offset"] == 1100 and penstock("find large k") == b"0\t1100\tv\n"


def a_terminal_gets_decoded_bodies() -> None:
    new_queue("avro")
    flags = ["-X", "schema.registry.url=http://admin:secret@127.0.0.1:%d/registry" % broker.http_port, "-X", "schema.registry.timeout.ms=30s"]
    penstock("schemas register avro-value - --type avro " + " ".join(flags), avro_record("Order", "price", "quantity").encode())
    assert admin.produce("avro", batch_of([Sent(key=None, value=framed(1, b"\x02\x04"), headers=[("penstock-id", b"x")])]))[0] == 0
    for words in ("show", "avro", "x"), ("peek", "avro"):
        assert '{"price":1,"quantity":2}' in on_terminal(broker.port, "queues", *words, *flags)


def only_readers_see_jobs() -> None:
    def is_refused(*words: str) -> bool:
        try:
            return not broker.command_of("alice", "queues", *words)
        except subprocess.CalledProcessError as error:
            return "acls allow" in error.stderr and not error.stdout

    def statuses() -> list[int]:
        return [broker.ask("GET", "/queues/life/jobs" + query, login="alice:secret")[0] for query in ("", "?id=x")]

    rights = ["DESCRIBE Topic life", "DESCRIBE Topic life.", "DESCRIBE Group life"]
    grant(admin, "alice", *rights)
    assert statuses() == [403, 403] and is_refused("peek", "life") and is_refused("show", "life", "x")
    grant(admin, "alice", *rights, "READ Topic life")
    assert statuses() == [200, 403] and is_refused("show", "life", "x")
    grant(admin, "alice", *rights, "READ Topic life", "READ Topic life.")
    assert statuses() == [200, 200] and "finished" in broker.command_of("alice", "queues", "show", "life", "x")


def the_rights_on_a_queue_are_enough_and_a_sender_sees_nothing() -> None:
    grant(admin, "alice")
    broker.cli("acls", "allow", "alice", "write", "queue", "retry")
    for words in ("show", "retry", "1"), ("show", "retry", "--offset", "0:0"), ("peek", "retry"):
        try:
            raise AssertionError(broker.command_of("alice", "queues", *words))
        except subprocess.CalledProcessError as error:
            assert not error.stdout and "it broke" not in error.stderr and "acls allow" in error.stderr, error.stderr
    assert broker.ask("GET", "/queues/retry/jobs?id=1", login="alice:secret")[0] == 403
    grant(admin, "alice")
    broker.cli("acls", "allow", "alice", "read", "queue", "retry")
    broker.cli("acls", "allow", "alice", "read", "queue", "life")
    assert "it broke" in broker.command_of("alice", "queues", "show", "retry", "1") and "first" in broker.command_of("alice", "queues", "peek", "retry")
    assert "redriven_or_discarded" in broker.command_of("alice", "queues", "show", "life", "x")
    assert broker.ask("GET", "/queues/life/jobs?id=x", login="alice:secret")[0] == 200


def an_id_may_have_any_characters() -> None:
    queue, ids = new_queue("odd"), ["a/b", "a b", "a+b", "a%20b", "a&b=c#?", "\x1b[2J\n", "\u00e4"]
    send(queue, *ids)
    for id in ids:
        assert [job["id"] for job in broker.get("/queues/odd/jobs?id=" + quote(id, safe=""))["jobs"]] == [id]
        text = broker.cli("queues", "show", "odd", id)
        assert text.count("waiting") == 1 and "\x1b" not in text, text
    assert b"\x1b" not in penstock("queues peek odd")
    penstock("queues show odd $'\\e[1m'", status=1, says=r"the id \x1b[1m")


def a_subscription_keeps_the_id() -> None:
    broker.cli("topics", "create", "events")
    broker.cli("queues", "create", "copies", "--from", "events")
    penstock("produce -t events -H penstock-id=x", b"v\n")
    queue = QueueClient(broker, "copies", "copies")
    queue.settle("reject", queue.take(1), reason="bad")
    await_dead(queue, 1)
    assert states(queue, "x") == [("dead", 1, "bad", "v")]


def a_wrong_question_is_refused() -> None:
    for query in "id=", "id=" + "x" * 256, "offset=7", "id=x&offset=0:0", "id=x&after=0:0", "limit=0":
        assert broker.ask("GET", "/queues/life/jobs?" + query)[0] == 400, query
    assert broker.ask("GET", "/queues/none/jobs?id=x")[0] == 404
    penstock("queues show none x", status=1, says="none")


def a_restart_keeps_the_states() -> None:
    broker.stop()
    os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.start().port
    (job,) = show(QueueClient(broker, "retry", "retry"), "1")
    assert (job["state"], job["attempts"], job["worker_reason"]) == ("retrying", 1, None) and "restart" in job["note"], job
    assert ends(QueueClient(broker, "purged", "purged"), "before", "waiting", "after") == ["finished", "unknown", "finished"]
    assert ends(QueueClient(broker, "again", "again"), "between", "new") == ["finished", "unknown"]
    assert ends(QueueClient(broker, "gone", "gone"), "before", "dead") == ["finished", "unknown"]


broker = TeamBroker("data", SMALL).start()
os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.port
admin = broker.client(120)
run(a_job_is_followed_through_its_life, a_retry_has_its_time_and_its_reason, delayed_jobs_are_replaced_cancelled_and_delivered,
    a_job_without_an_id_has_an_offset, a_purged_job_is_not_finished, a_purge_is_forgotten_with_its_jobs,
    a_job_that_a_reset_or_a_filter_skips_is_not_finished, a_job_whose_dead_letter_is_deleted_is_not_finished, transactions_hold_and_abort_jobs,
    an_id_that_is_used_often_shows_its_newest_jobs, a_peek_takes_no_job, a_large_queue_gets_an_index_beside_the_users_own,
    a_terminal_gets_decoded_bodies, only_readers_see_jobs, the_rights_on_a_queue_are_enough_and_a_sender_sees_nothing,
    an_id_may_have_any_characters, a_subscription_keeps_the_id, a_wrong_question_is_refused, a_restart_keeps_the_states)
broker.stop()

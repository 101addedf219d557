"""Purging and pausing a queue, choosing dead letters, and the commands of release 0.5.0."""
import json
import os
import subprocess

from tests.harness.http_workers import answer_of, await_waiting
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.queue_status import await_counts
from tests.harness.relaying import HOUR
from tests.harness.share_client import RELEASE, SETTINGS, Queue
from tests.harness.teams import TeamBroker
from tests.harness.transactions import Producer

TOPIC_AUTHORIZATION_FAILED, CLUSTER_AUTHORIZATION_FAILED = 29, 31
INVALID_RECORD_STATE = 121


def queues(line: str) -> str:
    return broker.cli("queues", *line.split())


def refusal(line: str, user: str = "admin", command: str = "queues") -> str:
    try:
        return "accepted: " + broker.command_of(user, command, *line.split())
    except subprocess.CalledProcessError as error:
        return error.stderr


def letters(name: str, query: str = "limit=1000") -> dict[str, str]:
    """Returns the position of each body."""
    return {one["body"]: one["position"] for one in broker.get("/queues/%s/dead-letters?%s" % (name, query))["dead_letters"]}


def queue_with_dead_letters(name: str, count: int, **rules: object) -> QueueClient:
    worker = create_queue(broker, name, broker.login, **rules)
    for first in range(0, count, 100):
        worker.put(*({"body": str(i), "key": str(i)} for i in range(first, min(first + 100, count))))
        worker.settle("reject", worker.take(min(100, count - first)))
    wait_for(lambda: len(letters(name)) == count, "the dead letters", 60)
    await_counts(broker, name, [0, 0, 0, count])
    return worker


def a_purge_spares_only_running_jobs_and_dead_letters() -> None:
    worker = create_queue(broker, "mail", broker.login, partitions=2, ordered=True, lock_ms=HOUR, backoff_ms=[HOUR])
    worker.put(*({"body": key, "key": key} for key in "abc"))
    running, retrying, dead = worker.take(3)
    worker.settle("release", [retrying])
    worker.settle("reject", [dead])
    # The purge then stores the end of this job. Otherwise the kill could repeat its dead letter.
    wait_for(lambda: not any(one["dead_letters_waiting"] for one in broker.get("/groups/mail/delivery")["partitions"]), "the dead letter", 60)
    worker.put({"body": "behind", "key": running["key"]}, {"body": "delayed", "delay_ms": HOUR})
    assert not worker.receive()
    worker.put(*({"body": "ready", "key": str(i)} for i in range(10)))
    assert queues("purge mail") == "purged mail\n"
    worker.put({"body": "next", "key": running["key"]})
    assert not worker.receive(), "the running job still holds its key"
    worker.settle("extend", [running])  # so its partition's state is stored
    await_counts(broker, "mail", [1, 1, 0, 1])
    broker.restart()
    await_counts(broker, "mail", [1, 1, 0, 1])
    worker.settle("accept", [running])
    assert worker.finish(1) == ["next"] and list(letters("mail")) == [dead["body"]]


def a_purge_reaches_partitions_that_no_worker_has_seen() -> None:
    for name in ("alone", "served"):
        worker = create_queue(broker, name, broker.login)
        if name == "served":
            worker.join()
            broker.restart()  # the member stays in the group, but sends no more heartbeats
        assert broker.ask("POST", "/topics/%s/partitions" % name, {"count": 2})[0] < 300
        broker.cli("produce", "-t", name, "-p", "1", stdin="purged")
        queues("purge " + name)
        broker.cli("produce", "-t", name, "-p", "1", stdin="next")
        assert worker.finish(1) == ["next"] and not letters(name)


def a_purge_passes_an_open_transaction() -> None:
    worker = create_queue(broker, "outbox", broker.login)
    producer = Producer(broker.client(), "writer", timeout_ms=600000)
    assert producer.send("outbox", [b"before"])[0] == 0
    worker.put({"body": "behind"})
    queues("purge outbox")
    assert producer.send("outbox", [b"after"])[0] == 0 and not worker.receive()
    await_counts(broker, "outbox", [0, 0, 0, 0])
    broker.restart()
    assert not worker.join().receive()
    producer.client = broker.client()
    wait_for(lambda: producer.end(True) == 0, "the commit", 60)
    assert worker.finish(1) == ["after"]


def a_paused_queue_takes_jobs_and_acknowledgements() -> None:
    worker = create_queue(broker, "held", broker.login, lock_ms=HOUR)
    worker.put({"body": "running"})
    running = worker.take(1)
    assert queues("pause held") == "paused held\n"
    worker.put({"body": "waiting"})
    worker.settle("accept", running)
    assert not worker.receive()
    broker.kill()
    broker.start()
    await_counts(broker, "held", [1, 0, 0, 0])
    assert "(paused)" in queues("list") and json.loads(queues("describe held -J"))["paused"] and broker.get("/queues/held")["paused"]
    assert 'penstock_queue_paused{queue="held"} 1' in broker.send("/metrics", login=broker.login).read().decode()
    waiting = worker.join().begin_waiting()
    await_waiting(broker, 1)
    assert broker.ask("POST", "/queues/held/resume", {})[0] == 204
    assert [job["body"] for job in answer_of(waiting)[1]["jobs"]] == ["waiting"]


def dead_letters_are_paged_and_chosen() -> None:
    worker, at = queue_with_dead_letters("dlq", 12, partitions=2), {}
    while page := letters("dlq", "limit=5" + ("&after=" + list(at.values())[-1] if at else "")):
        assert not page.keys() & at.keys()
        at |= page
    assert at == letters("dlq") and len(queues("dead-letters dlq -J --after " + list(at.values())[8]).splitlines()) == 3
    assert queues("discard dlq %s %s %s" % (at["7"], at["3"], at["7"])) == "discarded 2\n"
    assert "sent 1 " in queues("redrive dlq %s %s" % (at["3"], at["9"])), "a discarded job stays so"
    assert broker.ask("POST", "/queues/dlq/redrive", {"positions": [at["9"], at["0"], at["11"]]})[1]["sent"] == 2
    assert sorted(worker.finish(3)) == ["0", "11", "9"]
    for wrong in ({}, {"positions": []}, {"positions": ["7"]}, {"positions": ["0:-1"]}, {"positions": ["0:1"], "all": True}):
        assert broker.ask("POST", "/queues/dlq/discard", wrong)[0] in (400, 422), wrong
    assert broker.ask("POST", "/queues/dlq/redrive", {"positions": []})[0] == 400
    assert "no dead letter at 0:99" in refusal("discard dlq %s 0:99" % at["1"]) and "--all" in refusal("discard dlq")
    broker.kill()
    broker.start()
    await_counts(broker, "dlq", [0, 0, 0, 7])
    assert "sent 7 " in queues("redrive dlq") and sorted(worker.finish(7)) == sorted(at.keys() - {"7", "3", "9", "0", "11"})


def groups(line: str, status: int = 0) -> subprocess.CompletedProcess:
    done = subprocess.run([os.path.join(BUILD, "penstock"), "groups", *line.split(), "-b", "127.0.0.1:%d" % broker.port],
                          capture_output=True, text=True, timeout=120)
    assert done.returncode == status, done
    return done


def the_progress_of_redrives_is_a_part_of_its_queue() -> None:
    group = "penstock-redrive:kept.dead:kept"
    queue_with_dead_letters("kept", 3)
    broker.command_of("admin", "queues", "discard", "kept", "0:0")
    assert broker.ask("POST", "/queues/kept/redrive", {"count": 1})[1]["sent"] == 1
    for action in ("discard", "redrive"):
        broker.wait_for_event('action="%s" topic="kept"' % action)
    assert all("admin" in line for line in broker.text().splitlines() if " queue.redrive " in line and "kept" in line)
    refusal = groups("delete " + group, status=1).stderr
    assert "delete-offsets %s -t kept.dead" % group in refusal and groups("delete --dry-run " + group, status=1).stderr == refusal
    assert broker.ask("DELETE", "/groups/" + group)[0] == 422
    for version in range(4):
        assert ask(broker.client(), "DeleteGroups", version, {"groupsNames": [group]})["results"][0]["errorCode"] == 0
    broker.wait_for_event("queue.progress_kept")
    assert not any(" group.deleted " in line and group in line for line in broker.text().splitlines())
    assert len(letters("kept")) == 1 and broker.get("/groups/" + group)["queue"] == "kept"
    broker.cli("groups", "reset-offsets", group, "-t", "kept.dead", "--to-earliest", "--execute")
    assert len(letters("kept")) == 3
    assert queues("discard kept --all") == "discarded 3\n"
    assert "runs them again" in groups("delete-offsets %s -t kept.dead" % group).stderr and len(letters("kept")) == 3
    assert groups("delete " + group).stderr == "" and group not in broker.cli("groups", "list")
    assert queues("discard kept --all") == "discarded 3\n"
    queues("delete kept")
    assert group not in broker.cli("groups", "list")


def only_its_holder_can_undo_a_delivery() -> None:
    queue = Queue(broker, "undone", {"share.record.lock.duration.ms": 60000})
    queue.add(1)
    holder, other = queue.member("holder"), queue.member("other")
    assert len(holder.take()) == 1 and not other.fetch()
    for member, error in (other, INVALID_RECORD_STATE), (holder, 0), (holder, INVALID_RECORD_STATE):
        results = member.send("ShareAcknowledge", {queue.partition: [(0, 0, RELEASE)]}, undoesDelivery=True)
        assert results[queue.partition]["errorCode"] == error
    assert [count for _, _, count in other.take()] == [1]


def a_filter_is_shown_with_the_rules() -> None:
    create_queue(broker, "picky", broker.login)
    assert "filter" not in queues("describe picky")
    broker.cli("configs", "set", "-G", "picky", "penstock.share.filter=tag:a")
    assert "tag:a  (all other jobs are dropped" in queues("describe picky")
    assert json.loads(queues("describe picky -J"))["filter"] == broker.get("/queues/picky")["filter"] == "tag:a"


def scattered_choices_leave_the_others() -> None:
    queue_with_dead_letters("many", 262)
    assert queues("discard many " + " ".join("0:%d" % offset for offset in range(1, 262, 2))) == "discarded 131\n"
    await_counts(broker, "many", [0, 0, 0, 131])
    assert queues("discard many 0:0 0:2 0:257") == "discarded 2\n"
    assert broker.ask("POST", "/queues/many/discard", {"all": True})[1] == {"discarded": 129, "more": False}
    await_counts(broker, "many", [0, 0, 0, 0])


def workers_and_senders_see_their_queue_but_cannot_empty_it() -> None:
    queue_with_dead_letters("team", 1).put({"body": "job"})
    for user, right in (("alice", "read"), ("bob", "write")):
        broker.cli("acls", "allow", user, right, "queue", "team")
        assert [json.loads(line)["name"] for line in broker.command_of(user, "queues", "list", "-J").splitlines()] == ["team"]
        for line in ("purge team", "pause team", "discard team --all"):
            assert not refusal(line, user).startswith("accepted"), (user, line)
        for topic in ("team", "team.later"):  # the command stops before it sends this request
            purge = {"topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "offset": 0}]}], "timeoutMs": 30000, "purgesQueue": True}
            result = ask(broker.client_of(user), "DeleteRecords", 2, purge)["topics"][0]["partitions"][0]
            assert result["errorCode"] == TOPIC_AUTHORIZATION_FAILED, (user, topic, result)
        notice = {"replicaId": -1, "keepsJobs": True, "topics": [{"name": "team", "partitions": [{"partitionIndex": 0, "timestamp": -2}]}]}
        assert ask(broker.client_of(user), "ListOffsets", 7, notice)["topics"][0]["partitions"][0]["errorCode"] == CLUSTER_AUTHORIZATION_FAILED
    await_counts(broker, "team", [1, 0, 0, 1])
    broker.cli("acls", "allow", "alice", "all", "queue", "team")
    for line in ("purge team", "pause team", "discard team --all"):
        assert refusal(line, "alice").startswith("accepted")
    await_counts(broker, "team", [0, 0, 0, 0])


broker = TeamBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0",
                             "transaction.state.log.num.partitions=1"]).start()
run(a_purge_spares_only_running_jobs_and_dead_letters, a_purge_reaches_partitions_that_no_worker_has_seen,
    a_paused_queue_takes_jobs_and_acknowledgements, dead_letters_are_paged_and_chosen, only_its_holder_can_undo_a_delivery,
    a_purge_passes_an_open_transaction, the_progress_of_redrives_is_a_part_of_its_queue, a_filter_is_shown_with_the_rules,
    scattered_choices_leave_the_others, workers_and_senders_see_their_queue_but_cannot_empty_it)
broker.stop()

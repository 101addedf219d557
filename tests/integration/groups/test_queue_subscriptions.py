"""Queues that subscribe to a topic, and the headers and times of `queues send`."""
import json
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, own_settings
from tests.harness.batches import Sent
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, TMP, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.queue_status import await_counts
from tests.harness.relaying import HOUR, now_ms, read, scheduled, send, values
from tests.harness.share_client import SETTINGS
from tests.harness.teams import TeamBroker

OFFSET_OUT_OF_RANGE = 1
EU = "header.region = 'eu'"


def queues(*words: str) -> str:
    return broker.cli("queues", *words)


def refusal(*words: str, user: str = "admin") -> str:
    try:
        return "accepted: " + broker.command_of(user, *words)
    except subprocess.CalledProcessError as error:
        return error.stderr


def notes(*words: str) -> str:
    return subprocess.run([Path(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], check=True,
                          capture_output=True, text=True, timeout=120).stderr


def publish(topic: str, *texts: str) -> None:
    """The first two letters are the region."""
    send(broker.client(), topic, [Sent(text.encode(), [("region", text[:2].encode())], text.encode()) for text in texts])


def subscribe(name: str, *flags: str) -> QueueClient:
    broker.cli("topics", "create", name + "-in", "-p", "2")
    assert queues("create", name, "--from", name + "-in", *flags) == "created %s\n" % name
    return QueueClient(broker, name, name, broker.login)


def described(name: str) -> dict:
    answer, description = broker.ask("GET", "/queues/" + name), Description(broker.get("/openapi.json"))
    description.check_answer(description.document["paths"]["/queues/{queue}"]["get"], answer, name)
    return answer[1]


def matching_records_become_jobs_from_the_oldest_on() -> None:
    broker.cli("topics", "create", "orders", "-p", "3")
    publish("orders", "eu1", "us1")
    preview = notes("queues", "create", "ship", "--from", "orders", "--where", EU, "--dry-run")
    assert "up to 2 of them will run as jobs" in preview and broker.ask("GET", "/queues/ship")[0] == 404
    queues("create", "ship", "--from", "orders", "--where", EU)
    before = broker.metadata_log().count(b"penstock.copy.of")
    assert "up to" not in notes("queues", "create", "ship", "--from", "orders", "--where", EU)
    assert before == broker.metadata_log().count(b"penstock.copy.of") > 0
    publish("orders", "us2", "eu2")
    assert QueueClient(broker, "ship", "ship", broker.login).finish(2) == ["eu1", "eu2"]
    rules = described("ship")["rules"]
    assert (rules["from"], rules["where"], rules["partitions"]) == ("orders", EU, 3) and json.loads(queues("describe", "ship", "-J"))["rules"] == rules
    assert queues("describe", "ship").endswith("from                orders\nwhere               %s\n" % EU)


def mistakes_change_nothing() -> None:
    subscribe("one", "--where", EU)
    for words, says in ((["create", "bad", "--from", "absent"], "no topic absent"), (["create", "bad", "--where", EU], "name the topic"),
                        (["create", "bad", "--from", ""], "--unsubscribe"), (["create", "bad", "--from", "one-in", "--where", "total > 5"], "header"),
                        (["create", "bad", "--from", "one-in", "--where", "header.region:eu"], "Invalid value"),
                        (["create", "bad", "--from", "one.later"], "subscribe to one instead"),
                        (["create", "one", "--from", "one.dead", "--lock", "1h"], "queues set one --unsubscribe")):
        assert says in (said := refusal("queues", *words)), said
    assert broker.ask("PUT", "/queues/one", {"from": "one.dead"})[0] == 409 and broker.ask("PUT", "/queues/bad", {"from": "absent"})[0] == 422
    assert broker.ask("GET", "/queues/bad")[0] == 404 and described("one")["rules"]["lock_ms"] < HOUR
    queues("create", "loop")
    assert "cycle" in refusal("queues", "set", "loop", "--from", "loop")


def a_subscription_changes_ends_and_resumes() -> None:
    worker = subscribe("news", "--where", EU)
    publish("news-in", "us1", "eu1")
    assert worker.finish(1) == ["eu1"]
    queues("set", "news", "--where", "key = 'us:2' or key = 'us1'")
    queues("create", "news", "--from", "news-in")
    assert described("news")["rules"]["where"] == "key = 'us:2' or key = 'us1'"
    publish("news-in", "eu2", "us:2")
    assert worker.finish(1) == ["us:2"]
    queues("set", "news", "--unsubscribe")
    assert not [key for key in own_settings(broker.client(), TOPIC, "news") if "copy" in key] and "from" not in described("news")["rules"]
    publish("news-in", "missed")
    assert broker.ask("PUT", "/queues/news", {"from": "news-in"})[0] == 200
    assert worker.finish(1) == ["missed"] and values(read(broker.client(), "news")) == [b"eu1", b"us:2", b"missed"]


def the_queue_works_as_any_other() -> None:
    worker = subscribe("work", "--where", EU, "--max-attempts", "2", "--backoff", "10ms")
    send(broker.client(), "work-in", [Sent(b"eu1", [("region", b"eu"), ("penstock-delay-ms", b"%d" % HOUR)])])
    for _ in range(2):
        worker.settle("release", worker.take(1))
    await_counts(broker, "work", [0, 0, 0, 1])
    queues("redrive", "work", "--where", EU)
    queues("send", "work", "direct")
    queues("send", "work", "later", "--delay", "1ms")
    assert sorted(worker.finish(3)) == ["direct", "eu1", "later"]
    publish("work-in", "eu2")
    await_counts(broker, "work", [1, 0, 0, 0])
    queues("purge", "work")
    broker.kill()
    broker.start()
    publish("work-in", "eu3")
    assert "eu2" not in (bodies := QueueClient(broker, "work", "work", broker.login).finish(1)) and "eu3" in bodies, bodies
    queues("delete", "work")
    assert values(read(broker.client(), "work-in")) == [b"eu1", b"eu2", b"eu3"]


def old_records_wait_as_long_as_new_jobs() -> None:
    broker.cli("topics", "create", "history", "-c", "retention.ms=-1")
    send(broker.client(), "history", [Sent(b"old", [])], timestamp=now_ms() - 30 * 24 * HOUR)
    used = create_queue(broker, "used", broker.login, finished_retention_ms=0)
    used.put({"body": "first"})
    used.finish(1)
    wait_for(lambda: broker.client().fetch("used", 0, 0, 100)[0] == OFFSET_OUT_OF_RANGE, "the deletion of the finished job", 120)
    for name in "used", "unused":
        start_ms = now_ms()
        queues("create", name, "--from", "history")
        await_counts(broker, name, [1, 0, 0, 0])
        assert int(broker.cli("consume", name, "-o", "beginning", "-c", "1", "-f", "%T")) >= start_ms
        assert QueueClient(broker, name, name, broker.login).finish(1) == ["old"]


def a_deleted_topic_is_reported() -> None:
    worker = subscribe("left")
    broker.cli("topics", "delete", "left-in")
    assert "does not exist" in wait_for(lambda: described("left").get("subscription_problem"), "the problem", 60)
    assert "gets no jobs from left-in" in refusal("queues", "describe", "left")
    broker.cli("topics", "create", "left-in")
    publish("left-in", "again")
    assert worker.finish(1) == ["again"]


def only_a_reader_of_the_topic_subscribes() -> None:
    broker.cli("topics", "create", "secret")
    broker.cli("acls", "allow", "alice", "all", "queue", "team")
    for _ in "Describe", "Write":
        assert "permission to read topic secret" in (said := refusal("queues", "create", "team", "--from", "secret", user="alice")), said
        broker.cli("acls", "allow", "alice", "write", "topic", "secret")
    assert broker.ask("GET", "/queues/team")[0] == 404
    broker.cli("acls", "allow", "alice", "read", "topic", "secret")
    broker.command_of("alice", "queues", "create", "team", "--from", "secret", "--where", EU)
    queues("create", "team", "--from", "secret", "--where", EU)  # it must not take the subscription over
    broker.cli("acls", "delete", "alice", "read", "topic", "secret")
    assert "may not read its source" in refusal("queues", "describe", "team")
    assert "permission to read" in refusal("queues", "set", "team", "--where", "", user="alice")
    publish("secret", "us1", "eu1")
    queues("create", "team", "--from", "secret")
    for words in ["queues", "set", "team", "--where", "key = 'us1'"], ["configs", "set", "-t", "team", "penstock.copy.filter="]:
        assert "secret" in (said := refusal(*words, user="alice")), said
    assert QueueClient(broker, "team", "team", broker.login).finish(1) == ["eu1"]


def an_export_restores_the_subscription() -> None:
    subscribe("kept", "--where", "key = 'eu:1'")
    rules, file = described("kept")["rules"], Path(TMP, "exported.yaml")
    file.write_text(broker.cli("export"))
    queues("delete", "kept")
    broker.cli("topics", "delete", "kept-in")
    broker.cli("apply", str(file), "--execute")
    assert described("kept")["rules"] == rules


def a_job_has_headers_and_a_time() -> None:
    worker, due_ms = create_queue(broker, "timed", broker.login), now_ms() + HOUR
    for flags in [], ["--idempotency-key", "k", "--id", "i", "--deliver-at", "2020-01-02T09:00Z"]:
        queues("send", "timed", "now", "-H", "a=1", "-H", "b", "-H", "a=x=y", *flags)
        jobs = worker.take(1)
        assert jobs[0]["headers"] == [{"name": "a", "value": "1"}, {"name": "b", "value": None}, {"name": "a", "value": "x=y"}], jobs
        worker.settle("accept", jobs)
    queues("send", "timed", "command", "--deliver-at", str(due_ms))
    worker.put({"body": "api", "due_ms": due_ms + 1})
    assert [one["due_ms"] for one in scheduled(broker, "timed.later")] == [due_ms, due_ms + 1]
    for flags, says in ((["--delay", "1h", "--deliver-at", "2030-01-02"], "only one"), (["--deliver-at", "soon"], "expected"),
                        (["-H", "penstock-delay-ms=5"], "use --id, --delay"), (["-H", "a:1"], "NAME=VALUE")):
        assert says in refusal("queues", "send", "timed", "x", *flags)
    assert worker.try_put({"body": "x", "due_ms": 1, "delay_ms": 1})[0] == 400
    assert "penstock queues send timed --delay" in refusal("produce", "timed", "--delay", "1h", "/dev/null")


broker = TeamBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0",
                             "log.retention.check.interval.ms=200"]).start()
run(matching_records_become_jobs_from_the_oldest_on, mistakes_change_nothing, a_subscription_changes_ends_and_resumes, the_queue_works_as_any_other,
    old_records_wait_as_long_as_new_jobs, only_a_reader_of_the_topic_subscribes, a_deleted_topic_is_reported,
    an_export_restores_the_subscription, a_job_has_headers_and_a_time)
broker.stop()

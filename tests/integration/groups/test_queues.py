"""A queue as one object: `penstock queues`, /queues, interrupted changes, ids, and a team's permissions."""
import contextlib
import itertools
import json
import os
import queue
import subprocess

from tests.harness.admin import GROUP, TOPIC, alter, create, own_settings
from tests.harness.batches import Sent
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue, tear_off
from tests.harness.redriving import HoldingProxy
from tests.harness.relaying import HOUR, RelayBroker, read, scheduled, send, values
from tests.harness.share_client import SETTINGS, stored, topic_id
from tests.harness.teams import TeamBroker

QUICK = [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0", "log.retention.check.interval.ms=100",
         "offsets.retention.minutes=10080", "offsets.retention.check.interval.ms=100"]
CREATE_TOPICS, DELETE_TOPICS, DELETE_GROUPS, ALTER_CONFIGS, ALTER_SHARE_OFFSETS = 19, 20, 42, 44, 91
SUFFIXES = ("", ".later", ".dead")


def queues(line: str) -> str:
    return broker.cli("queues", *line.split())


def refusal(line: str) -> str:
    try:
        return "accepted: " + broker.cli(*line.split())
    except subprocess.CalledProcessError as error:
        return error.stderr


def checked(method: str, path: str, name: str, body: object = None) -> dict:
    answer, description = broker.ask(method, path.format(queue=name), body), Description(broker.get("/openapi.json"))
    assert answer[0] < 300, answer
    description.check_answer(description.document["paths"][path][method.lower()], answer, path)
    return answer[1]


def parts_of(name: str) -> str:
    """Returns all settings and the group's start, without the name."""
    client = broker.client()
    found = [own_settings(client, GROUP, name), *(own_settings(client, TOPIC, name + suffix) for suffix in SUFFIXES)]
    return json.dumps([found, stored(client, name, (topic_id(client, name), 0))], sort_keys=True).replace(name, "NAME")


def assert_gone(name: str) -> None:
    assert not broker.get("/topics?find=" + name)["topics"] and not broker.get("/groups?find=" + name)["groups"]
    assert own_settings(broker.client(), GROUP, name) == {} and broker.ask("GET", "/queues/" + name)[0] == 404


def dead_letters_have_no_time_limit_unless_one_is_given() -> None:
    for name, flags, expected in ("lasting", "", "-1"), ("brief", "--dead-retention 1h", str(HOUR)):
        queues("create %s %s" % (name, flags))
        queues("set %s --max-attempts 2" % name)
        assert own_settings(broker.client(), TOPIC, name + ".dead")["retention.ms"] == expected
        assert broker.ask("DELETE", "/queues/" + name)[0] < 300


def a_job_is_retried_given_up_and_sent_back() -> None:
    assert queues("create mail --max-attempts 2 --backoff 1ms") == "created mail\n" and queues("create mail") == "unchanged mail\n"
    worker = QueueClient(broker, "mail", "mail")
    worker.put({"body": "\x1b[2J", "id": "one", "headers": [{"name": "trace", "value": "7"}]})
    for _ in range(2):
        worker.settle("release", worker.take(1), reason="no mailbox")
    letter, = wait_for(lambda: checked("GET", "/queues/{queue}/dead-letters", "mail")["dead_letters"], "the dead letter", 60)
    assert (letter["body"], letter["id"], letter["attempts"], letter["headers"]) == ("\x1b[2J", "one", 2, [{"name": "trace", "value": "7"}])
    assert json.loads(queues("dead-letters mail -J")) == letter and "\x1b" not in queues("dead-letters mail")
    assert letter["worker_reason"] == "no mailbox" and "no mailbox" in queues("dead-letters mail")
    headers = broker.get("/topics/mail.dead/dead-letters?topic=mail")["dead_letters"][0]["record"]["headers"]
    assert sorted(header["name"] for header in headers) == ["penstock-id", "trace"]
    assert checked("GET", "/queues", "")["queues"][0]["status"]["dead"] == json.loads(queues("list -J"))["status"]["dead"] == 1
    assert checked("POST", "/queues/{queue}/redrive", "mail", {})["sent"] == 1 and "sent 0" in queues("redrive mail")
    broker.cli("queues", "send", "mail", stdin="\ufeffa\r\n\r\nb\r\n")
    assert worker.finish(3) == ["\x1b[2J", "a", "b"]
    queues("delete mail")  # the worker is still a member
    queues("create mail")
    queues("send mail new")
    assert worker.finish(1) == ["new"] and broker.get("/queues/mail")["rules"]["max_attempts"] == 5


def rules_change_together_or_not_at_all() -> None:
    rules = checked("PUT", "/queues/{queue}", "rules", {"ordered": True, "partitions": 2})["rules"]
    for wrong in ({"max_attempts": 26}, {"max_attempts": "3"}, {"backoff_ms": [1] * 26}, {"retention_ms": 14}, {"partitions": 1}, {"partitions": 3},
                  {"replicas": 2}, {"colour": 1}):
        assert broker.ask("PUT", "/queues/rules", {"dead_retention_ms": HOUR, **wrong})[0] in (400, 422), wrong
    assert "overtake" in refusal("topics partitions rules 3") and "one partition" in refusal("topics partitions rules.later 2")
    queues("set rules --unordered")
    queues("set rules -p 3 --ordered --retention -1")
    assert json.loads(queues("describe rules -J"))["rules"] == rules | {"partitions": 3, "retention_ms": -1}
    assert broker.ask("PUT", "/queues/never", {"replicas": 2})[0] == 422 and "cannot end" in refusal("queues create never.dead")
    for line in ("set never --ordered", "send never x", "receive never", "delete never"):
        assert "no queue never" in refusal("queues " + line)
    assert_gone("never")


def other_topics_and_groups_are_left_alone() -> None:
    client, groups = broker.client(), GroupClient(broker.port)
    for topic in ("t1", "t2.later", "t3.dead"):
        create(client, topic)
    groups.find_coordinator("g1")
    assert groups.commit("g1", {("t1", 0): 0}) == 0 == alter(client, GROUP, "g2", {"penstock.share.order": "key"})[0]
    broker.cli("groups", "reset-offsets", "g3", "--share", "-t", "t1", "--to-earliest", "--execute")
    before = broker.cli("export")
    for name in ("t1", "t2", "t3", "g1", "g2", "g3"):
        assert (broker.ask("PUT", "/queues/" + name, {})[0], broker.ask("DELETE", "/queues/" + name)[0]) == (409, 404), name
    assert broker.cli("export") == before
    queues("create mixed")
    tear_off(broker, "mixed.dead")
    create(client, "mixed.dead")
    assert "incomplete" in refusal("queues send mixed x") and "in use" in refusal("queues create mixed")
    queues("delete mixed")
    assert [topic["name"] for topic in broker.get("/topics?find=mixed")["topics"]] == ["mixed.dead"]


def an_id_names_one_job_whatever_its_key() -> None:
    worker = create_queue(broker, "named", partitions=2)
    for partitions in (3, 6):
        for name in ("kept", "cancelled", "by-command", "hurried"):
            worker.put(*({"body": "%s %d" % (name, i), "id": name, "key": str(i) if i % 2 else None, "delay_ms": HOUR} for i in range(partitions)))
        queues("set named -p %d" % partitions)
    outcomes = checked("POST", "/queues/{queue}/cancel", "named", {"ids": ["cancelled", "cancelled"]})["jobs"]
    assert [job["outcome"] for job in outcomes] == ["cancelled", "not_delayed"]
    assert queues("cancel named by-command") == "cancelled by-command\n" and "no delayed job" in refusal("queues cancel named by-command")
    assert ".later" in refusal("produce -t named -H penstock-cancel-id=kept /dev/null")
    queues("send named now --id hurried")
    assert [job["id"] for job in scheduled(broker, "named.later")] == ["kept"]
    broker.cli("scheduled", "reschedule", "named.later", "kept", "--delay", "0")
    assert sorted(worker.finish(2)) == ["kept 5", "now"]


def delayed_jobs_reach_the_partition_of_their_key_once() -> None:
    def partitions() -> list[list[bytes]]:
        return [values(read(client, "keys", partition)) for partition in range(5)]

    create_queue(broker, "keys", partitions=5)
    broker.cli("produce", "-t", "keys", "-K", ":", stdin="".join("%d:%d\n" % (key, key) for key in range(20)))
    client = broker.client()
    wanted = [[b"%d" % i for i in range(9000) if b"%d" % (i % 20) in keys] for keys in partitions()]
    for first, end in ((20, 3000), (3000, 9000)):
        send(client, "keys.later", [Sent(b"%d" % i, [], b"%d" % (i % 20)) for i in range(first, end)])
        if first > 20:
            broker.kill()
            client = broker.start().client()
        wait_for(lambda end=end: broker.get("/topics/keys")["records_at_most"] >= end, "the deliveries", 60)
    assert partitions() == wanted
    found = ask(client, "DescribeProducers", 0, {"topics": [{"name": "keys", "partitionIndexes": list(range(5))}]})["topics"][0]["partitions"]
    assert len({one["producerId"] for part in found for one in part["activeProducers"]}) <= 3, "the command's, and one for each start"


def an_id_names_one_record_of_a_plain_delay_topic() -> None:
    def post(topic: str, header: str, name: str, **more: object) -> tuple[int, dict]:
        return broker.ask("POST", "/topics/%s/records" % topic, {"headers": [{"name": header, "value": {"text": name}}], **more})

    create(broker.client(), "plain", None, 6)
    create(broker.client(), "plain.later", {"penstock.deliver.to": "plain", "penstock.deliver.delay.ms": str(HOUR)}, 6)
    for partition in range(6):
        assert post("plain.later", "penstock-id", "same")[0] == 201
        broker.cli("produce", "-t", "plain.later", "-H", "penstock-id=same", stdin="v\n")
        for name in ("by-api", "by-command"):
            assert post("plain.later", "penstock-id", name, partition=partition, key={"text": str(partition)})[0] == 201
    post("plain.later", "penstock-cancel-id", "by-api")
    broker.cli("produce", "-t", "plain.later", "-H", "penstock-cancel-id=by-command", stdin="v\n")
    assert [record["id"] for record in scheduled(broker, "plain.later")] == ["same"]
    status, problem = post("plain", "penstock-delay-ms", "5000")
    assert status == 422 and "send it to the delay topic" in problem["detail"]


def a_creation_is_finished_after_any_failed_write_and_a_kill() -> None:
    queues("create sample")
    for count in itertools.count():
        name = "disk%d" % count
        broker.fail("pwritev", "__cluster_metadata-0/*.log", "EIO", after=count)
        with contextlib.suppress(OSError):
            if broker.ask("PUT", "/queues/" + name, {})[0] == 201:
                break
        broker.kill()
        broker.work()
        create_queue(broker.start(), name)
        assert parts_of(name) == parts_of("sample"), count
    broker.work()
    assert count >= 7


def weeks_without_a_worker_lose_no_rule_and_no_job_silently() -> None:
    worker, client = create_queue(broker, "late"), broker.client()
    worker.put({"body": "old"}, {"body": "delayed", "delay_ms": 20 * 24 * HOUR})
    queues("create idle")
    for state in ("incomplete", "ready"):  # an earlier release let users delete the group
        assert alter(client, GROUP, "idle", {"penstock.queue.state": state})[0] == 0
        broker.ask("DELETE", "/groups/idle")
    assert not broker.get("/groups?find=idle")["groups"]
    assert alter(client, GROUP, "unused", {"penstock.share.order": "key"})[0] == 0
    days = itertools.count(15)
    broker.shift_clock(15 * 24 * HOUR)
    wait_for(lambda: broker.get("/topics/late")["records_at_most"] == 0, "retention", 60)
    broker.shift_clock(23 * 24 * HOUR)
    assert worker.finish(1) == ["delayed"]
    letter, = wait_for(lambda: broker.get("/queues/late/dead-letters")["dead_letters"], "the dead letter", 60)
    assert letter["body"] == "old" and broker.has_logged("coordinator.share.lost")
    wait_for(lambda: broker.shift_clock(next(days) * 48 * HOUR) or own_settings(broker.client(), GROUP, "unused") == {}, "settings to expire", 60)
    assert broker.get("/queues/idle")["complete"]


def is_killed_at(api_key: int, number: int, verb: str, name: str) -> bool:
    """Returns False if the command needs fewer such requests."""
    proxy.api_key, proxy.left = api_key, number
    with subprocess.Popen([os.path.join(BUILD, "penstock"), "queues", verb, name, "-q", "-b", "127.0.0.1:%d" % proxy.port]) as process:
        while process.poll() is None:
            with contextlib.suppress(queue.Empty):
                proxy.held.get(timeout=0.02)
                process.kill()
    proxy.api_key = -1
    assert process.returncode == -9 or (process.returncode == 0 and number > 1)
    return process.returncode != 0


def a_command_that_is_killed_at_any_request_is_finished_or_undone() -> None:
    queues("create sample")
    for verb, api_keys in (("create", (ALTER_CONFIGS, CREATE_TOPICS, ALTER_SHARE_OFFSETS)), ("delete", (ALTER_CONFIGS, DELETE_TOPICS, DELETE_GROUPS))):
        for api_key, is_created_next in itertools.product(api_keys, (True, False)):
            for number in itertools.count(1):
                if verb == "delete":
                    create_queue(broker, "cut")
                was_killed = is_killed_at(api_key, number, verb, "cut")
                if is_created_next:
                    assert broker.ask("PUT", "/queues/cut", {})[0] < 300 and parts_of("cut") == parts_of("sample"), (verb, api_key, number)
                broker.ask("DELETE", "/queues/cut")
                assert_gone("cut")
                if not was_killed:
                    break


def one_acl_command_gives_a_team_its_queues() -> None:
    broker.cli("acls", "allow", "alice", "all", "queue", "shop.", "--prefix")
    broker.cli("acls", "allow", "bob", "write", "queue", "shop.mail")
    queues("create secret")
    broker.command_of("alice", "queues", "create", "shop.mail")
    broker.command_of("bob", "queues", "send", "shop.mail", "hello", "--delay", "1ms")
    assert broker.command_of("alice", "queues", "receive", "shop.mail", "-c", "1", "--ack", "reject") == "hello\n"
    wait_for(lambda: "hello" in broker.command_of("alice", "queues", "dead-letters", "shop.mail"), "the copy", 60)
    progress = "penstock-redrive:shop.mail.dead:shop.mail"
    assert "allowed" in broker.cli("acls", "check", "alice", "read", "group", progress)
    assert broker.ask("POST", "/queues/shop.mail/redrive", {}, login="bob:secret")[0] == 403
    assert "sent 1" in broker.command_of("alice", "queues", "redrive", "shop.mail")
    assert broker.ask("DELETE", "/groups/" + progress, login="bob:secret")[0] == 403
    broker.cli("acls", "deny", "alice", "read", "group", progress)
    assert broker.ask("POST", "/queues/shop.mail/redrive", {}, login="alice:secret")[0] == 403
    for words in (("export",), ("queues", "list")):
        assert "shop.mail" in (shown := broker.command_of("alice", *words)) and "secret" not in shown and "?" not in shown, shown
    broker.command_of("alice", "queues", "delete", "shop.mail")
    broker.cli("acls", "delete", "bob", "write", "queue", "shop.mail")
    assert broker.cli("acls", "list", "bob") == ""


broker = RelayBroker("data", QUICK).start()
run(dead_letters_have_no_time_limit_unless_one_is_given,
    a_job_is_retried_given_up_and_sent_back, rules_change_together_or_not_at_all, other_topics_and_groups_are_left_alone,
    an_id_names_one_job_whatever_its_key, delayed_jobs_reach_the_partition_of_their_key_once, an_id_names_one_record_of_a_plain_delay_topic,
    weeks_without_a_worker_lose_no_rule_and_no_job_silently)
broker.stop()
proxy = HoldingProxy()
broker = RelayBroker("held", [*QUICK, "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % proxy.port]).start()
proxy.target = broker.port
run(a_command_that_is_killed_at_any_request_is_finished_or_undone)
broker.stop()
broker = RelayBroker("failing", [*SETTINGS, "offsets.topic.num.partitions=1"]).start()
run(a_creation_is_finished_after_any_failed_write_and_a_kill)
broker.stop()
broker = TeamBroker("teams", QUICK).start()
run(one_acl_command_gives_a_team_its_queues)
broker.stop()

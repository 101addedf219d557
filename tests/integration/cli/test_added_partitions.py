"""Our programs refuse more partitions while a topic has state for its keys. Kafka's request adds them in any case."""
import json
import os
import subprocess

from tests.harness import share_client
from tests.harness.admin import create
from tests.harness.batches import Sent
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, at, named, now_ms, read_until, send
from tests.harness.teams import AUTHORIZER

COMPACT = {"cleanup.policy": "compact"}
broker = RelayBroker("data", [*share_client.SETTINGS, AUTHORIZER, "allow.everyone.if.no.acl.found=true"]).start()
client = broker.client(120)


def penstock(line: str, stdin: str = "") -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), *line.split(), "-b", "127.0.0.1:%d" % broker.port],
                          input=stdin, text=True, capture_output=True, timeout=120)


def count_of(topic: str) -> int:
    return len(ask(client, "Metadata", 12, {"topics": [{"name": topic}]})["topics"][0]["partitions"])


def assert_refused(topic: str, words: str, section: str = "topics") -> None:
    before = count_of(topic)
    line = "topics partitions %s %d" % (topic, before + 1)
    plan = "%s: [{name: %s, partitions: %d}]" % (section, topic, before + 1)
    for done in penstock(line), penstock(line + " --dry-run"), penstock("apply - --execute", plan):
        assert done.returncode == 1 and words in done.stderr and "penstock %s --force" % line in done.stderr, done
    status, problem = broker.ask("POST", "/topics/%s/partitions" % topic, {"count": before + 1})
    assert status >= 400 and words in problem["detail"] and count_of(topic) == before, problem


def a_compacted_topic_grows_only_while_it_is_empty() -> None:
    create(client, "users", COMPACT)
    broker.cli("topics", "partitions", "users", "2")
    send(client, "users", [Sent(b"Ada", [])], 1)
    assert_refused("users", "the compacted topic users")
    broker.cli("topics", "partitions", "users", "3", "--force")
    assert broker.ask("POST", "/topics/users/partitions", {"count": 4, "force": True}) == (200, {"partitions": 4})
    request = {"timeoutMs": 60000, "topics": [{"name": "users", "count": 5, "assignments": None}]}
    assert ask(client, "CreatePartitions", 3, request)["results"][0]["errorCode"] == 0
    assert "--force" not in penstock("topics partitions users 2").stderr


def a_compacted_topic_behind_a_link_counts() -> None:
    create(client, "changes", partitions=2)
    create(client, "table", COMPACT | {"penstock.copy.of": "changes"}, 2)
    create(client, "table.later", {"penstock.deliver.to": "table"}, 2)
    send(client, "changes", [Sent(b"row", [])])
    read_until(client, "table", b"row")
    assert_refused("changes", "the compacted topic table")
    assert_refused("table.later", "the compacted topic table")


def an_ordered_group_must_finish_its_records() -> None:
    for name, order in ("ordered", "key"), ("unordered", "none"):
        create(client, name)
        broker.cli("configs", "set", "-G", name, "penstock.share.order=" + order, "share.auto.offset.reset=earliest")
        send(client, name, [Sent(b"first", [])], timestamp=now_ms())
        broker.cli("consume", "--share", name, name, "-c", "1")
        send(client, name, [Sent(b"second", [])], timestamp=now_ms())
    broker.cli("topics", "partitions", "unordered", "2")
    assert_refused("ordered", "in the share group ordered")
    broker.cli("consume", "--share", "ordered", "ordered", "-c", "1")
    wait_for(lambda: penstock("topics partitions ordered 2").returncode == 0, "the group's progress", 60)


def waiting_ids_must_be_delivered() -> None:
    create(client, "due")
    create(client, "due.later", {"penstock.deliver.to": "due"})
    send(client, "due.later", [at(b"no id", now_ms() + HOUR)] * 600)
    broker.cli("topics", "partitions", "due.later", "2")
    send(client, "due.later", [named(b"reminder", now_ms() + HOUR)])
    assert_refused("due.later", "records with ids wait")
    broker.cli("scheduled", "cancel", "due.later", "reminder")
    broker.cli("topics", "partitions", "due.later", "3")


def a_queue_must_forget_its_idempotency_keys() -> None:
    broker.cli("queues", "create", "mail", "--partitions", "1")
    broker.cli("queues", "send", "mail", "plain")
    broker.cli("queues", "set", "mail", "--partitions", "2")
    broker.cli("queues", "send", "mail", "once", "--idempotency-key", "order-7")
    assert_refused("mail", "idempotency key", "queues")
    assert "idempotency key" in penstock("queues set mail --partitions 3").stderr
    broker.shift_clock(6 * 60000)
    broker.cli("queues", "set", "mail", "--partitions", "3")
    broker.shift_clock(0)
    assert "mail.later" not in broker.cli("topics", "partitions", "mail", "4", "--force")


def hidden_settings_count_as_unsafe() -> None:
    create(client, "hidden")
    broker.cli("acls", "allow", "ANONYMOUS", "alter,write", "topic", "hidden")
    broker.cli("topics", "partitions", "hidden", "2")
    send(client, "hidden", [Sent(b"v", [])])
    done = penstock("topics partitions hidden 3")
    assert done.returncode == 1 and "the settings of hidden cannot be read" in done.stderr and "--force" in done.stderr, done


def the_output_has_both_counts_and_the_linked_topics() -> None:
    create(client, "orders", partitions=2)
    create(client, "orders.later", {"penstock.deliver.to": "orders"}, 2)
    create(client, "orders.eu", {"penstock.copy.of": "orders"}, 6)
    for flags, outcome in (["--dry-run"], "would change"), ([], "changed"):
        first, keys, *links = broker.cli("topics", "partitions", "orders", "3", *flags).splitlines()
        assert first == outcome + " orders from 2 to 3 partitions" and "another partition" in keys
        assert sorted(line.split(";")[0] for line in links) == ["Its delay topic orders.later has 2 partitions",
                                                                "Its filtered topic orders.eu has 6 partitions"]
    assert json.loads(broker.cli("topics", "partitions", "orders", "4", "-J")) == {
        "topic": "orders", "outcome": "changed", "partitions_before": 3, "partitions": 4}


run(a_compacted_topic_grows_only_while_it_is_empty, a_compacted_topic_behind_a_link_counts, an_ordered_group_must_finish_its_records,
    waiting_ids_must_be_delivered, a_queue_must_forget_its_idempotency_keys, the_output_has_both_counts_and_the_linked_topics,
    hidden_settings_count_as_unsafe)
broker.stop()

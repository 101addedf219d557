"""Queues, groups and the status name the open transaction that holds their work, and the command that they print ends it."""
import json
import os
import re
import subprocess

from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.transactions import Producer, read_committed

ROOT, ANN = "root:secret", "ann:secret"
ODD_ID = "-it's $(odd)\033[31m"


def shell(line):
    return subprocess.run(["bash", "-c", line], env={**os.environ, "PATH": BUILD + ":" + os.environ["PATH"]}, capture_output=True, text=True, timeout=120)


def penstock(line, user=None):
    login = " -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN -X sasl.username=%s -X sasl.password=secret" % user
    done = shell("penstock %s -b 127.0.0.1:%d%s" % (line, broker.port_of("USERS") if user else broker.port, login if user else ""))
    return done.stdout + done.stderr


def objects(line, user=None):
    return [json.loads(one) for one in penstock(line + " -J", user).splitlines()]


def follow_advice(text):
    done = shell(re.search("run: (penstock transactions .*)", text)[1])
    assert done.returncode == 0, done


def hold(topic, txn_id):
    producer = Producer(broker.client(), txn_id, timeout_ms=900000)
    assert producer.send(topic, [b"open"])[0] == 0
    return producer


def findings():
    return {one["check"]: one for one in broker.get("/overview", login=ROOT)["health"] if "transaction" in (one["check"] or "")}


def reported():
    return {one["held_by"]["topic"]: one["held_by"] for one in findings().get("open_transaction", {}).get("details", [])}


def begin_long_transactions():
    """These age while the other cases run."""
    assert client.create_topic("shared")[0] == 0
    for queue in "alone", "streams", "ledger":
        broker.cli("queues", "create", queue, "-p", "1")
    for topic in "alone", "shared", "streams", "ledger":
        hold(topic, "long-" + topic)
    hold("streams", "second-thread")
    for topic in "shared", "ledger":
        assert client.produce(topic, batch([b"behind"]))[0] == 0
    assert client.create_topic("lost")[0] == 0
    unknown = Producer(broker.client(), "never-added", epochs=False)
    unknown.added.add(("lost", 0))
    assert unknown.send("lost", [b"open"])[0] == 0 and client.produce("lost", batch([b"behind"]))[0] == 0


def a_queue_counts_held_jobs_and_names_the_transaction():
    broker.cli("queues", "create", "mail", "-p", "1")
    broker.cli("queues", "send", "mail", "before")
    producer = hold("mail", "import")
    broker.cli("queues", "send", "mail", "one", "two")
    listed = [one for one in objects("queues list") + broker.get("/queues", login=ROOT)["queues"] if one["name"] == "mail"]
    assert len(listed) == 2
    for queue in *objects("queues describe mail"), broker.get("/queues/mail", login=ROOT), *listed:
        status = queue["status"]
        assert (status["ready"], status["held"], status["held_by"]["transactional_id"]) == (1, 3, "import"), status
        assert status["held_by"]["command"] == "penstock transactions abort import --execute" and status["held_by"]["producer_id"] == producer.id
    assert re.search(r"(?s)HELD.*\nmail +1 +0 +0 +0 +3 ", penstock("queues list"))
    for verb in "delete", "purge":
        text = penstock("queues %s mail --dry-run" % verb)
        assert "4 jobs" in text and "'import'" in text, text
    assert "'import'" not in penstock("status"), "a short transaction is no alarm"
    text = penstock("queues describe mail")
    assert re.search(r"held by the transaction 'import', which has been open for \d", text), text
    follow_advice(text)
    assert penstock("queues receive mail -c 3") == "before\none\ntwo\n"
    status = objects("queues describe mail")[0]["status"]
    assert status["held"] == 0 and "held_by" not in status and producer.end() != 0, status


def delayed_jobs_are_held_too_and_a_purge_removes_them():
    broker.cli("queues", "create", "timers", "-p", "1")
    hold("timers.later", "reminder")
    broker.cli("queues", "send", "timers", "late", "--delay", "1h")
    status = wait_for(lambda: (found := objects("queues describe timers")[0]["status"])["delayed"] is not None and found, "the delay topic")
    assert (status["delayed"], status["held"], status["held_by"]["transactional_id"]) == (0, 2, "reminder"), status
    hold("timers", "direct")
    assert "3 jobs" in penstock("queues purge timers --dry-run")
    broker.cli("queues", "purge", "timers")
    assert objects("queues describe timers")[0]["status"]["held"] == 0
    broker.cli("transactions", "abort", "reminder", "direct", "--execute")


def a_group_names_it_and_any_id_is_safe_in_a_shell():
    assert client.create_topic("orders")[0] == 0 and client.produce("orders", batch([b"v"] * 5))[0] == 0
    hold("orders", ODD_ID)
    assert client.produce("orders", batch([b"v"] * 2))[0] == 0
    for group, offset in ("billing", 1), ("done", 8):
        groups = GroupClient(broker.port)
        groups.find_coordinator(group)
        assert groups.commit(group, {("orders", 0): offset}) == 0
    (row,), group = objects("groups describe billing"), broker.get("/groups/billing", login=ROOT)
    assert (row["lag"], row["held"], row["held_by"]["transactional_id"]) == (7, 3, ODD_ID), row
    assert (group["held_records"], group["held_by"]["transactional_id"]) == (3, ODD_ID), group
    assert "held" not in penstock("groups describe done")
    text = penstock("groups describe billing")
    assert "held: 3 records" in text and "\033" not in text, text
    follow_advice(text)
    wait_for(lambda: len(read_committed(client, "orders")) == 7, "the abort")
    assert "held" not in penstock("groups describe billing")


def the_status_names_a_long_transaction_that_holds_others():
    held = wait_for(lambda: "ledger" in (found := reported()) and found, "the warning", 90)
    assert held["ledger"]["transactional_id"] == "long-ledger" and held.pop("ledger")["open_ms"] >= 10000
    assert all(one["open_ms"] > 35000 for one in held.values()), "an application may commit every 30 s: %s" % held
    assert findings()["open_transaction"]["level"] == "warn"
    assert re.search(rb'penstock_health_problems{check="open_transaction"} [1-3]', broker.send("/metrics", login=ROOT).read())
    wait_for(lambda: len(reported()) == 3, "the later warnings", 120)
    text = penstock("status")
    assert "'long-ledger'" in text and "long-alone" not in text and "second-thread" not in text, text
    assert sorted(one["held_by"]["topic"] for one in objects("status") if one.get("state") == "open_transaction") == ["ledger", "shared", "streams"]


def of_two_transactions_the_older_is_named_first():
    broker.cli("transactions", "abort", "long-shared", "--execute")
    for txn_id in "long-streams", "second-thread":
        text = wait_for(lambda txn_id=txn_id: "'%s'" % txn_id in (found := penstock("queues describe streams")) and found, txn_id)
        follow_advice(text)
    wait_for(lambda: list(reported()) == ["ledger"], "the end of their warnings")


def an_id_is_shown_only_to_those_who_may_describe_it():
    broker.cli("queues", "create", "secret", "-p", "1")
    hold("secret", "long-secret")
    for resource in "queue secret", "topic ledger", "cluster":
        broker.cli("acls", "allow", "ann", "all" if resource.startswith("queue") else "describe", *resource.split())
    text = penstock("queues describe secret", "ann") + penstock("status", "ann")
    assert text.count("a transaction of producer") == 2 and "permission Describe" in text and "long-" not in text, text
    for path in "/queues/secret", "/overview":
        text = json.dumps(broker.get(path, login=ANN))
        assert '"transactional_id": null' in text and "long-" not in text, text
    broker.cli("acls", "allow", "ann", "describe", "transactional-id", "long-secret")
    assert "'long-secret'" in penstock("queues describe secret", "ann")


def the_remedies_of_the_status_end_its_reports():
    wait_for(lambda: "hanging_transaction" in findings(), "the hanging transaction", 90)
    lines = [line for line in penstock("status").splitlines() if "records are held" in line]
    assert len(lines) == 2 and "a transaction of producer" in lines[0] and "transactions hanging lost" in lines[0], lines
    for line, topic in zip(lines, ("lost", "ledger"), strict=True):
        follow_advice(line)
        wait_for(lambda topic=topic: read_committed(client, topic) == [b"behind"], "the abort")
    assert "open_transaction" not in findings()
    wait_for(lambda: not findings(), "the end of the reports", 60)


broker = Broker("held", ["listeners=PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0", "penstock.http.auth.listener=USERS", AUTHORIZER,
                         "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT", *plain_users("USERS", "root", "ann"),
                         "super.users=User:root;User:ANONYMOUS", "transaction.partition.verification.enable=false",
                         "offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"],
                http=True).start()
client = broker.client()
run(begin_long_transactions, a_queue_counts_held_jobs_and_names_the_transaction, delayed_jobs_are_held_too_and_a_purge_removes_them,
    a_group_names_it_and_any_id_is_safe_in_a_shell, the_status_names_a_long_transaction_that_holds_others,
    of_two_transactions_the_older_is_named_first, an_id_is_shown_only_to_those_who_may_describe_it, the_remedies_of_the_status_end_its_reports)
broker.stop()

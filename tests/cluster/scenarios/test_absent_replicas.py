#!/usr/bin/env -S PYTHONPATH=. python3
"""Records that an unclean election drops are set aside and can be written back. A replica that was away loses no tombstone or marker.

Brokers 1 and 2 are Penstock, and broker 3 is Apache Kafka."""
import base64
import glob
import json
import os
import pathlib
import shutil
import subprocess

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Producer, Routes
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, FREE_HTTP_PORT, run

SECONDS = 120
SETTINGS = ["log.cleaner.backoff.ms=200", "log.initial.task.delay.ms=200", "producer.id.expiration.ms=500",
            "producer.id.expiration.check.interval.ms=200", "transaction.state.log.replication.factor=3",
            "transaction.state.log.min.isr=1"]
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "100"}
RECORDS = [
    {"key": "k", "payload": "text", "ts": 1700000000000, "headers": ["a", "1", "b", None, "a", "2"]},
    {"key_base64": base64.b64encode(b"\xff\0").decode(), "payload": None, "ts": 1700000000001,
     "headers_base64": [base64.b64encode(part).decode() for part in (b"h", b"\xfe")]},
    {"payload": "", "ts": 0}]


def penstock(*words: str, text: str = "") -> str:
    address = () if words[0] == "dump" else ("-b", cluster.bootstrap())
    done = subprocess.run([os.path.join(BUILD, "penstock"), *words, *address], input=text, capture_output=True, text=True, timeout=SECONDS)
    assert done.returncode == 0, (words, done.stderr)
    return done.stdout


def create(topic: str, replicas: list[int], settings: dict[str, str]) -> None:
    routes.create(topic, [replicas], {"min.insync.replicas": "1", **settings}, timeout_ms=60000)
    await_state(topic, replicas[0], replicas)


def await_state(topic: str, leader: int, isr: list[int]) -> None:
    def has_state() -> bool:
        (found,) = routes.ask(leader, "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"]
        return [(part["leaderId"], sorted(part["isrNodes"])) for part in found["partitions"] or []] == [(leader, sorted(isr))]
    eventually(has_state, SECONDS, "%s has the leader %d and the ISR %s" % (topic, leader, isr))


def put(topic: str, key: bytes, value: bytes | None) -> None:
    eventually(lambda: routes.to(routes.leader(topic, 0)).produce(topic, batch([value], keys=[key]))[0] == 0, SECONDS)


def consume(topic: str) -> list[dict]:
    """Returns the committed records, without the fields that say where they are."""
    lines = penstock("consume", topic, "-o", "beginning", "-e", "-J", "-X", "isolation.level=read_committed").splitlines()
    return [{name: value for name, value in json.loads(line).items() if name not in ("topic", "offset", "broker")} for line in lines]


def last_values(topic: str) -> dict[str, str | None]:
    return {record["key"]: record["payload"] for record in consume(topic)}


def folders(broker: object, kind: str) -> list[str]:
    return glob.glob(os.path.join(broker.dir, "*.aside-%s-*-stray" % kind))


def an_unclean_election_sets_records_aside() -> None:
    create("orders", [1, 2], {})
    put("orders", b"k", b"on both")
    producer = Producer(routes, "shop")
    two.stop()
    await_state("orders", 1, [1])
    penstock("produce", "-J", "-t", "orders", text="".join(json.dumps(record) + "\n" for record in RECORDS))
    for value, commit in (b"aborted", False), (b"committed", True):
        producer.send("orders", 0, [value])
        producer.end(commit)
    eventually(lambda: consume("orders")[-1]["payload"] == "committed", SECONDS)
    acknowledged = consume("orders")
    assert len(acknowledged) == 1 + len(RECORDS) + 1, acknowledged
    producer.send("orders", 0, [b"open"])
    one.kill()
    pathlib.Path(one.dir, "replication-offset-checkpoint").write_text("0\n1\norders 0 1\n")  # as it was seconds ago
    two.start()
    eventually(lambda: penstock("partitions", "elect", "orders", "--unclean", "--execute") and routes.leader("orders", 0) == 2, SECONDS)
    one.start()
    await_state("orders", 2, [1, 2])
    (folder,) = folders(one, "committed")
    assert " ERROR log.set_aside.committed path=%s from=1 " % folder in one.text()
    assert json.loads(penstock("dump", "--export", "--open-transactions", folder).splitlines()[-1])["payload"] == "open"
    penstock("produce", "-J", "-t", "orders", text=penstock("dump", "--export", folder))
    eventually(lambda: consume("orders") == acknowledged, SECONDS, "the records are back")


def a_follower_of_kafka_loses_no_tombstone_or_marker() -> None:
    def only_bob_is_left() -> bool:
        put("users", b"filler", b"")
        lines = [json.loads(line) for line in penstock("dump", "-rJ", os.path.join(apache_dir, "users-0")).splitlines()]
        return not any(line.get("key") == "alice" or line.get("control") in ("abort", "commit") for line in lines)
    create("users", [3, 2], COMPACTED)
    put("users", b"alice", b"secret")
    put("users", b"bob", b"1")
    aborting, committing = Producer(routes, "aborting"), Producer(routes, "committing")
    aborting.send("users", 0, [b"aborted"])
    committing.send("users", 0, [b"replaced"])
    two.stop()
    await_state("users", 3, [3])
    put("users", b"alice", None)
    aborting.end(False)
    committing.end(True)
    put("users", b"k", b"last")
    eventually(only_bob_is_left, SECONDS)
    two.start()
    await_state("users", 3, [3, 2])


def a_kafka_follower_loses_no_tombstone() -> None:
    """Apache Kafka starts with a folder of records set aside, and leaves them as they are."""
    def has_compacted_again() -> bool:
        put("accounts", b"filler", b"")
        return one.text().count("log.compacted path=%s/accounts-0 " % one.dir) >= 10
    create("accounts", [1, 3], COMPACTED)
    put("accounts", b"alice", b"secret")
    apache.stop()
    await_state("accounts", 1, [1])
    await_state("users", 2, [2])
    assert last_values("users") == {"bob": "1", "k": "last", "filler": ""}
    put("accounts", b"alice", None)
    eventually(has_compacted_again, SECONDS)
    (folder,) = folders(one, "committed")
    copy = shutil.copytree(folder, os.path.join(apache_dir, os.path.basename(folder)))
    apache.start()
    await_state("accounts", 1, [1, 3])
    assert penstock("dump", "--export", copy) == penstock("dump", "--export", folder)
    one.stop()
    await_state("accounts", 3, [3])
    assert last_values("accounts").get("alice") is None


def only_the_unclean_election_was_reported() -> None:
    one.start()
    assert len(folders(one, "committed")) == 1 and not folders(two, "committed")
    assert "was renamed" not in one.text()


def the_loss_stays_until_it_is_dismissed_through_another_broker() -> None:
    found = eventually(lambda: (listed := two.get("/losses"))["losses"] and listed, SECONDS, "the restarted broker's losses")
    assert [(loss["node"], loss["topic"], loss["cause"], loss["first_offset"]) for loss in found["losses"]] == [(1, "orders", "truncated", 1)]
    eventually(lambda: "--dismiss %s`" % found["digest"] in penstock("cluster", "losses"), SECONDS)
    assert two.ask("DELETE", "/losses/" + found["digest"])[0] == 204
    assert penstock("cluster", "losses") == "no running broker lists a loss\n"


with Cluster() as cluster:
    one, two = (cluster.add(node_id, [*SETTINGS, FREE_HTTP_PORT]).start() for node_id in (1, 2))
    apache = cluster.add_apache(3, SETTINGS)
    apache_dir = os.path.join(apache.folder, "data")
    routes = Routes(cluster)
    run(an_unclean_election_sets_records_aside, a_follower_of_kafka_loses_no_tombstone_or_marker, a_kafka_follower_loses_no_tombstone,
        only_the_unclean_election_was_reported, the_loss_stays_until_it_is_dismissed_through_another_broker)

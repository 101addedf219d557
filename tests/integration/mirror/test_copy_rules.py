#!/usr/bin/env -S PYTHONPATH=. python3
"""What the core does for a topic with penstock.mirror. No mirror runs here: the tests write the records first, and then make the topic a copy."""
import os
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create, own_settings, replace
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.schemas import Schemas, avro_record
from tests.harness.teams import TeamBroker, grant
from tests.harness.transactions import Producer, fetch, patient

SETTING, SOURCE = "penstock.mirror", ":other/cluster/" + "A" * 21 + "Q"
OUT_OF_RANGE, CLUSTER_DENIED, INVALID_CONFIG, POLICY = 1, 31, 40, 44
SMALL = ["transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"]


def set_stage(client: Client, topic: str, stage: str | None) -> int:
    return alter(client, TOPIC, topic, {SETTING: stage and stage + SOURCE})[0]


def make_copy(client: Client, topic: str) -> None:
    assert set_stage(client, topic, "copying") == 0


def stable_and_end(client: Client, topic: str) -> tuple[int, int]:
    part = wait_for(lambda: (found := fetch(client, topic))["errorCode"] == 0 and found, "a fetch of " + topic)
    return part["lastStableOffset"], part["highWatermark"]


def leave_open(client: Client, *topics: str) -> Producer:
    """Leaves a record and an open transaction in each topic."""
    producer = Producer(client, "open")
    for topic in topics:
        create(client, topic)
        assert client.produce(topic, batch([b"plain"]))[0] == 0
        assert patient(lambda topic=topic: producer.send(topic, [b"undecided"]), "a record")[0] == 0
    return producer


def clients_cannot_change_a_copy():
    broker = Broker("refusals", SMALL).start()
    client = broker.client()
    producer = leave_open(client, "copy", "plain")
    create(client, "other")
    make_copy(client, "copy")
    assert client.produce("copy", batch([b"new"]))[0] == POLICY
    assert client.delete_records("copy", 1)[0] == POLICY
    growth = {"topics": [{"name": "copy", "count": 2, "assignments": None}], "timeoutMs": 30000}
    assert ask(client, "CreatePartitions", 3, growth)["results"][0]["errorCode"] == POLICY
    for link in "penstock.deliver.to", "penstock.copy.of":
        assert alter(client, TOPIC, "copy", {link: "other"})[0] == POLICY
    # The copy takes no marker, but the coordinator still ends the transaction, or the next one could not begin.
    assert producer.end(commit=False) == 0
    assert patient(lambda: producer.send("plain", [b"next"]), "the next transaction")[0] == 0
    assert stable_and_end(client, "copy") == (1, 2)
    broker.stop()


def only_a_promotion_opens_a_copy():
    broker = TeamBroker("stages").start()
    admin, owner = broker.client_of("admin"), broker.client_of("alice")
    create(admin, "t")
    grant(admin, "alice", "ALL Topic t")
    assert set_stage(owner, "t", "copying") == CLUSTER_DENIED
    assert alter(admin, TOPIC, "t", {SETTING: "copying"})[0] == INVALID_CONFIG
    assert set_stage(admin, "t", "promoting") == POLICY
    make_copy(admin, "t")
    assert [set_stage(admin, "t", stage) for stage in (None, "promoted")] == [POLICY, POLICY]
    assert set_stage(owner, "t", "promoting") == CLUSTER_DENIED
    assert replace(owner, TOPIC, "t", {"retention.ms": "86400000"}) == 0
    assert owner.produce("t", batch([b"a"]))[0] == POLICY
    assert own_settings(admin, TOPIC, "t") == {"retention.ms": "86400000"}  # tools copy this list to other clusters
    assert SETTING not in broker.command_of("admin", "export")
    assert set_stage(admin, "t", "promoting") == 0
    assert owner.produce("t", batch([b"a"]))[0] == POLICY
    assert set_stage(admin, "t", "promoted") == 0
    assert owner.produce("t", batch([b"a"]))[0] == 0
    assert set_stage(admin, "t", None) == 0
    broker.stop()


def the_transaction_watch_leaves_a_copy_alone():
    broker = Broker("watch", SMALL).start()
    client = broker.client()
    leave_open(client, "copy", "plain")
    make_copy(client, "copy")
    broker.stop()
    for folder in "copy-0", "plain-0":
        Path(broker.dir, folder).rename(Path(broker.dir + "." + folder))
    forgetful = Broker("forgetful", SMALL).start()  # its coordinator has never heard of the transaction
    for topic in "copy", "plain":
        create(forgetful.client(), topic)
    make_copy(forgetful.client(), "copy")
    forgetful.stop()
    for folder in "copy-0", "plain-0":
        for path in Path(forgetful.dir, folder).iterdir():
            if path.name != "partition.metadata":
                path.unlink()
        segment = "%020d.log" % 0
        Path(broker.dir + "." + folder, segment).rename(Path(forgetful.dir, folder, segment))
    client = forgetful.start().client()
    wait_for(lambda: stable_and_end(client, "plain") == (3, 3), "the abort in the ordinary topic")
    assert stable_and_end(client, "copy") == (1, 2)
    assert not [line for line in forgetful.logged_lines(" txn.forgotten ") if "topic=copy" in line]
    forgetful.stop()


def a_lost_end_gets_no_gap_and_consumers_wait_for_it():
    broker = Broker("lost", SMALL).start()
    client, data = broker.client(), batch([b"a"])
    for topic in "copy", "plain":
        create(client, topic)
        assert [client.produce(topic, data)[0] for _ in range(3)] == [0] * 3
    make_copy(client, "copy")
    broker.stop()  # the checkpoints now have offset 3
    broker.start().lose_power()
    for topic in "copy", "plain":
        os.truncate(Path(broker.dir, topic + "-0", "%020d.log" % 0), len(data))
    client = broker.start().client()
    assert stable_and_end(client, "plain")[1] > 1000
    assert stable_and_end(client, "copy") == (1, 1)
    assert client.fetch("copy", 3) == (0, 1, b"")
    assert [set_stage(client, "copy", stage) for stage in ("promoting", "promoted")] == [0, 0]
    assert client.fetch("copy", 3)[0] == OUT_OF_RANGE
    broker.stop()


def a_restore_adds_nothing_to_a_copy():
    broker = BackedUpBroker("restored")
    broker.keeps_gaps = True
    client = broker.start().client()
    leave_open(client, "copy", "plain")
    make_copy(client, "copy")
    before = broker.batches("copy")
    broker.stop()
    broker.come_back("--at", "now")
    client = broker.client()
    assert stable_and_end(client, "plain")[0] > 1000
    assert stable_and_end(client, "copy") == (1, 2) and broker.batches("copy") == before
    assert client.produce("copy", batch([b"new"]))[0] == POLICY
    broker.stop()


def the_registry_reads_a_copy_and_refuses_changes():
    broker = Broker("registry", ["penstock.registry.enable=true", "penstock.http.write=true"], http=True).start()
    first = Schemas(broker).register("a-value", avro_record("A", "x"))
    make_copy(broker.client(), "_schemas")
    broker.stop()
    schemas = Schemas(broker.start())
    assert schemas.get("/subjects/a-value/versions/1")["id"] == first
    assert "penstock mirror promote" in schemas.offer("b-value", avro_record("B", "x"))[1]
    broker.stop()


run(clients_cannot_change_a_copy, only_a_promotion_opens_a_copy, the_transaction_watch_leaves_a_copy_alone,
    a_lost_end_gets_no_gap_and_consumers_wait_for_it, a_restore_adds_nothing_to_a_copy, the_registry_reads_a_copy_and_refuses_changes)

#!/usr/bin/env -S PYTHONPATH=. python3
"""What the core does for a topic with penstock.mirror. No mirror has a source here: the tests write the records first, and then make the topic a copy."""
import json
import os
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create, own_settings, replace
from tests.harness.batches import batch, raw_batches
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.relaying import RelayBroker, read, read_until, values
from tests.harness.restoring import FREQUENT, BackedUpBroker
from tests.harness.schemas import Schemas, avro_record
from tests.harness.teams import TeamBroker, grant
from tests.harness.transactions import Producer, fetch, patient

SETTING, SOURCE = "penstock.mirror", ":other/cluster/" + "A" * 21 + "Q"
OUT_OF_RANGE, CLUSTER_DENIED, INVALID_CONFIG, POLICY = 1, 31, 40, 44
OF_CLIENT, OF_OUTBOX = (batch([b"a"], producer=(producer, 0, 0)) for producer in (7, (2 << 60) + 7))
AFTER_GAP = 2000000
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
    abort = {"producerId": producer.id, "producerEpoch": 100, "transactionResult": False, "coordinatorEpoch": 100,
             "topics": [{"name": "copy", "partitionIndexes": [0]}]}
    assert ask(client, "WriteTxnMarkers", 1, {"markers": [abort]})["markers"][0]["topics"][0]["partitions"][0]["errorCode"] == POLICY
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
    assert set_stage(admin, "t", None) == POLICY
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


def promote(client: Client, topic: str) -> None:
    assert [set_stage(client, topic, stage) for stage in ("copying", "promoting", "promoted")] == [0] * 3


def write_old_producers(client: Client, *topics: str) -> None:
    """The topic "promoted" is promoted while it is empty, so it has no reset record, as if it had lost it."""
    for topic in topics:
        create(client, topic)
        if topic == "promoted":
            promote(client, topic)
        assert [client.produce(topic, data)[0] for data in (OF_CLIENT, OF_OUTBOX, batch([b"lost"]))] == [0] * 3


def assert_only_the_promoted_log_forgets(client: Client) -> None:
    assert stable_and_end(client, "promoted")[1] == stable_and_end(client, "plain")[1] == AFTER_GAP
    assert client.produce("plain", OF_CLIENT) == (0, 0)
    assert client.produce("promoted", OF_OUTBOX) == (0, 1)
    assert client.produce("promoted", OF_CLIENT) == (0, AFTER_GAP)


def a_promoted_log_that_loses_synced_records_forgets_its_producers():
    broker = Broker("shortened", SMALL).start()
    write_old_producers(broker.client(), "promoted", "plain")
    broker.stop()
    broker.start().lose_power()
    for topic in "promoted", "plain":
        os.truncate(Path(broker.dir, topic + "-0", "%020d.log" % 0), len(OF_CLIENT + OF_OUTBOX))
    assert_only_the_promoted_log_forgets(broker.start().client())
    broker.stop()


def a_restored_promoted_log_forgets_its_producers():
    broker = BackedUpBroker("turned-back")
    broker.keeps_gaps = True
    write_old_producers(broker.start().client(), "promoted", "plain")
    broker.stop()
    broker.come_back("--at", "now")
    assert_only_the_promoted_log_forgets(broker.client())
    broker.stop()


def an_undeleted_copy_is_an_ordinary_topic_without_the_sources_producers():
    broker = BackedUpBroker("undeleted", FREQUENT).start()
    write_old_producers(broker.client(), "copy")
    make_copy(broker.client(), "copy")
    broker.wait_for_round()
    assert broker.client().delete_topic("copy") == 0
    broker.wait_for_round()
    broker.undelete("copy")
    assert broker.client().produce("copy", OF_CLIENT) == (0, 3)
    broker.stop()


def is_closed_to_kafka(broker: Broker) -> bool:
    """Kafka's start reads the newest snapshot and the log after it, and fails on a feature that it does not know."""
    folder = Path(broker.dir, "__cluster_metadata-0")
    snapshots = sorted(folder.glob("*.checkpoint"))[-1:]
    start = int(snapshots[0].name.split("-")[0]) if snapshots else 0
    batches = [raw for path in sorted(folder.glob("*.log")) for raw in raw_batches(path.read_bytes()) if raw.base >= start]
    return any(b"penstock.mirroring\0\1" in data for data in (*map(Path.read_bytes, snapshots), *(raw.data for raw in batches)))


def kafka_can_take_the_directory_only_without_copies():
    broker = Broker("closed", SMALL).start()
    write_old_producers(broker.client(), "copy", "deleted")
    for topic in "copy", "deleted":
        make_copy(broker.client(), topic)
    broker.stop()
    assert is_closed_to_kafka(broker)
    for command in ["recover", broker.dir], ["dump", os.path.join(broker.dir, "copy-0")]:
        subprocess.run([Path(BUILD, "penstock"), *command], stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True, timeout=120)
    promote(broker.start().client(), "copy")
    assert broker.client().delete_topic("deleted") == 0
    broker.kill()
    assert is_closed_to_kafka(broker)  # Kafka would replay the log, and ignore the reset record
    broker.start().stop()
    assert not is_closed_to_kafka(broker)


def the_controllers_of_a_grown_node_get_no_unknown_feature():
    broker = Broker("grown", SMALL).start()
    create(broker.client(), "copy")
    make_copy(broker.client(), "copy")
    broker.stop()
    done = subprocess.run([Path(BUILD, "penstock"), "cluster", "promote", "-J", broker.dir], stdout=subprocess.PIPE, check=True, timeout=120)
    bootstrap = Path(json.loads(done.stdout)["bootstrap"]).read_bytes()
    assert b"copying:" in bootstrap and b"penstock.mirroring" not in bootstrap


def a_delayed_record_waits_until_its_target_is_promoted():
    broker = RelayBroker("relay", SMALL).start()
    client = broker.client()
    create(client, "copy")
    create(client, "waiting", {"penstock.deliver.to": "copy"})
    make_copy(client, "copy")
    assert client.produce("waiting", batch([b"due"]))[0] == 0
    broker.wait_for_event("penstock mirror promote")
    assert read(client, "copy") == []
    promote(client, "copy")
    assert values(read_until(client, "copy", b"due")) == [b"due"]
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
    a_lost_end_gets_no_gap_and_consumers_wait_for_it, a_restore_adds_nothing_to_a_copy, a_promoted_log_that_loses_synced_records_forgets_its_producers,
    a_restored_promoted_log_forgets_its_producers, an_undeleted_copy_is_an_ordinary_topic_without_the_sources_producers,
    kafka_can_take_the_directory_only_without_copies, a_delayed_record_waits_until_its_target_is_promoted,
    the_controllers_of_a_grown_node_get_no_unknown_feature, the_registry_reads_a_copy_and_refuses_changes)

#!/usr/bin/env -S PYTHONPATH=. python3
"""A running mirror meets the core's storage: a power loss, a restore, and compaction and a kill after the promotion."""
import os
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.client import produce_request, produce_results
from tests.harness.messages import ask
from tests.harness.mirroring import Target, await_copy, committed_records, end_offsets, mirror_settings, read_log
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.transactions import TRANSACTIONAL, Producer, patient

SETTING = "penstock.mirror"
SMALL = ["transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"]
source = Broker("source", SMALL).start()
source.fixed_port = source.port
writer = source.client()


def send(producer: Producer, topic: str, key: bytes) -> None:
    assert patient(lambda: producer.send(topic, [key], build=lambda values, **more: batch(values, keys=values, **more)), "a record")[0] == 0


def end(producer: Producer, commit: bool) -> None:
    assert patient(lambda: (producer.end(commit),), "the end of a transaction")[0] == 0


def values_of(broker: Broker, topic: str) -> list[bytes]:
    return [one.value for one in committed_records(broker, topic)]


def set_stage(broker: Broker, topic: str, stage: str) -> None:
    resource = {"resourceType": TOPIC, "resourceName": topic, "configurationKeys": [SETTING]}
    value = ask(broker.client(), "DescribeConfigs", 4, {"resources": [resource]})["results"][0]["configs"][0]["value"]
    assert alter(broker.client(), TOPIC, topic, {SETTING: stage + value[value.index(":"):]})[0] == 0


def a_lost_end_is_fetched_again():
    create(writer, "lost")
    data = batch([b"a"])
    assert [writer.produce("lost", data)[0] for _ in range(3)] == [0] * 3
    target = Target(source, "lost", SMALL, "lost").start()
    await_copy(source, target, "lost")
    target.stop()  # the checkpoints now have offset 3
    target.start().lose_power()
    os.truncate(Path(target.dir, "lost-0", "%020d.log" % 0), len(data))
    assert writer.produce("lost", data)[0] == 0
    await_copy(source, target.start(), "lost")
    target.stop()


def the_mirror_goes_on_after_a_restore_with_an_open_transaction():
    create(writer, "restored")
    producer = Producer(writer, "restored")
    send(producer, "restored", b"early")
    target = BackedUpBroker("restored")
    target.keeps_gaps = True
    target.settings += mirror_settings(target.dir + ".properties", source, "restored")
    await_copy(source, target.start(), "restored")
    target.stop()
    send(producer, "restored", b"late")
    target.come_back("--at", "now")
    await_copy(source, target, "restored")
    end(producer, True)
    wait_for(lambda: values_of(source, "restored"), "the commit")
    await_copy(source, target, "restored")
    assert values_of(target, "restored") == [b"early", b"late"]
    target.stop()


def old_producers_hide_nothing_after_compaction_and_a_kill():
    create(writer, "table", {"cleanup.policy": "compact"})
    old = Producer(writer, "old")
    for key, commit in (b"kept", True), (b"aborted", False), (b"open", None):
        send(old, "table", key)
        if commit is not None:
            end(old, commit)
    target = Target(source, "table", [*SMALL, "log.cleaner.backoff.ms=50", "transaction.partition.verification.enable=false"], "table").start()
    await_copy(source, target, "table")
    cut = end_offsets(target, "table")[0]
    set_stage(target, "table", "promoting")
    wait_for(lambda: end_offsets(target, "table")[0] == cut + 2, "the abort marker and the reset record")
    set_stage(target, "table", "promoted")
    client = target.client()
    assert alter(client, TOPIC, "table", {"max.compaction.lag.ms": 1, "delete.retention.ms": 0, "min.cleanable.dirty.ratio": 0})[0] == 0
    wait_for(lambda: not any(b"aborted" in raw.data or b"open" in raw.data for raw in read_log(target, "table").batches), "the compaction", 60)
    target.kill()
    for path in Path(target.dir, "table-0").glob("*.snapshot"):
        path.unlink()
    client = target.start().client()
    # This producer has the old one's id and a lower epoch, which the log would fence if it remembered the old one.
    data = batch([b"new"], keys=[b"new"], producer=(old.id, 0, 0), attributes=TRANSACTIONAL)
    (result,) = produce_results(ask(client, "Produce", 9, {**produce_request("table", data), "transactionalId": "new"}))
    assert (result["errorCode"], result["baseOffset"]) == (0, cut + 2)
    marker = {"producerId": old.id, "producerEpoch": 0, "transactionResult": True, "coordinatorEpoch": 0,
              "topics": [{"name": "table", "partitionIndexes": [0]}]}
    ask(client, "WriteTxnMarkers", 1, {"markers": [marker]})
    assert values_of(target, "table") == [b"kept", b"new"]
    target.stop()


run(a_lost_end_is_fetched_again, the_mirror_goes_on_after_a_restore_with_an_open_transaction, old_producers_hide_nothing_after_compaction_and_a_kill)
source.stop()

#!/usr/bin/env -S PYTHONPATH=. python3
"""A running mirror meets the core's storage: a power loss, a restore, and compaction and a kill after the promotion."""
import json
import os
import re
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.client import produce_request, produce_results
from tests.harness.messages import ask
from tests.harness.mirroring import Target, await_copy, committed_records, end_offsets, mirror_settings, read_log, when_available
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.switching import FAST_SOURCE, NOW, mirror_report
from tests.harness.tiering import EARLIEST_LOCAL, TIERED, TieredBroker, value_at
from tests.harness.transactions import TRANSACTIONAL, Producer, patient

SETTING = "penstock.mirror"
SMALL = ["transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"]
UNVERIFIED = "transaction.partition.verification.enable=false"
source = Broker("source", SMALL).keep_port().start()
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


def deleted_records_leave_the_disk_of_an_idle_copy():
    create(writer, "idle")
    assert writer.produce("idle", batch([b"old"]))[0] == 0
    target = Target(source, "idle", [*SMALL, "log.retention.check.interval.ms=50"], "idle").start()
    await_copy(source, target, "idle")
    segment = Path(target.dir, "idle-0", "%020d.log" % 0)
    assert segment.exists()
    source.cli("records", "delete", "idle", "-p", "0", "-o", "1")
    wait_for(lambda: not segment.exists(), "the deletion of the segment", 60)
    target.kill()
    assert writer.produce("idle", batch([b"new"]))[0] == 0
    await_copy(source, target.start(), "idle")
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


def commit_as(target: Broker, topic: str, producer_id: int, key: bytes) -> int:
    """Writes and commits a transaction in epoch 0, without a coordinator. Returns the record's offset."""
    client, data = target.client(), batch([key], keys=[key], producer=(producer_id, 0, 0), attributes=TRANSACTIONAL)
    (result,) = produce_results(ask(client, "Produce", 9, {**produce_request(topic, data), "transactionalId": "new"}))
    marker = {"producerId": producer_id, "producerEpoch": 0, "transactionResult": True, "coordinatorEpoch": 0,
              "topics": [{"name": topic, "partitionIndexes": [0]}]}
    (ended,) = ask(client, "WriteTxnMarkers", 1, {"markers": [marker]})["markers"][0]["topics"][0]["partitions"]
    assert result["errorCode"] == ended["errorCode"] == 0
    return result["baseOffset"]


def promote_with_an_open_transaction(target: Broker, topic: str) -> int:
    """Returns the offset after the reset record."""
    opens_at = end_offsets(target, topic)[0] + 2
    set_stage(target, topic, "promoting")
    wait_for(lambda: end_offsets(target, topic)[0] == opens_at, "the abort marker and the reset record")
    set_stage(target, topic, "promoted")
    return opens_at


def compact(target: Broker, topic: str, *gone: bytes) -> None:
    assert alter(target.client(), TOPIC, topic, {"max.compaction.lag.ms": 1, "delete.retention.ms": 0, "min.cleanable.dirty.ratio": 0})[0] == 0
    when_available(lambda: not any(key in raw.data for raw in read_log(target, topic).batches for key in gone), "the compaction")


def old_producers_hide_nothing_after_compaction_and_a_kill():
    topics, old = ("table", "mixed"), Producer(writer, "old")
    for topic in topics:
        create(writer, topic, {"cleanup.policy": "compact"})
    for key, commit in (b"kept", True), (b"aborted", False), (b"open", None):
        for topic in topics:
            send(old, topic, key)
        if commit is not None:
            end(old, commit)
    target = Target(source, "table", [*SMALL, "log.cleaner.backoff.ms=50", UNVERIFIED], "table|mixed").share_producer_ids().start()
    await_copy(source, target, *topics)
    opens_at = [promote_with_an_open_transaction(target, topic) for topic in topics]
    # The new producer has the old one's id and a lower epoch, which the log would fence if it remembered the old one.
    assert commit_as(target, "mixed", old.id, b"new") == opens_at[1]
    assert values_of(target, "mixed") == [b"kept", b"new"]
    for topic in topics:
        compact(target, topic, b"aborted", b"open")
    target.kill()
    for path in Path(target.dir, "table-0").glob("*.snapshot"):
        path.unlink()
    assert commit_as(target.start(), "table", old.id, b"new") == opens_at[0]
    assert values_of(target, "table") == values_of(target, "mixed") == [b"kept", b"new"]
    target.stop()


def a_tiered_copy_can_be_promoted():
    create(writer, "tiered")
    old = Producer(writer, "tiered")
    target = TieredBroker("tiered", [*SMALL, UNVERIFIED])
    target.settings += mirror_settings(target.dir + ".properties", source, "tiered")
    await_copy(source, Target.share_producer_ids(target).start(), "tiered")
    assert alter(target.client(), TOPIC, "tiered", TIERED)[0] == 0
    for index in range(12):
        assert patient(lambda index=index: old.send("tiered", [value_at(index)]), "a record")[0] == 0
        if index < 11:
            end(old, index % 2 == 0)
    wait_for(lambda: end_offsets(target, "tiered") == end_offsets(source, "tiered"), "the copy")
    target.wait_for_offset("tiered", EARLIEST_LOCAL, 4)
    opens_at = promote_with_an_open_transaction(target, "tiered")
    assert commit_as(target, "tiered", old.id, b"new") == opens_at
    wanted = [*map(value_at, range(0, 11, 2)), b"new"]
    when_available(lambda: values_of(target, "tiered") == wanted, "the records from the bucket")
    target.stop()


def a_tiered_copy_goes_on_where_the_source_starts():
    def fill(first: int) -> None:
        for index in range(first, first + 12):
            assert writer.produce("overtaken", batch([value_at(index)]))[0] == 0

    create(writer, "overtaken")
    target = TieredBroker("overtaken", SMALL)
    target.settings += mirror_settings(target.dir + ".properties", source, "overtaken")
    await_copy(source, target.start(), "overtaken")
    assert alter(target.client(), TOPIC, "overtaken", TIERED)[0] == 0
    fill(0)
    target.wait_for_offset("overtaken", EARLIEST_LOCAL, 4)
    target.stop()
    fill(12)
    assert writer.delete_records("overtaken", 14) == (0, 14)
    target.start().wait_for_offset("overtaken", EARLIEST_LOCAL, 16)
    target.kill()
    target.start()
    when_available(lambda: values_of(target, "overtaken") == list(map(value_at, range(14, 24))), "the records from the bucket")
    target.stop()


def a_promotion_does_not_turn_tiering_off():
    create(writer, "untiered", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})
    target = TieredBroker("untiered", SMALL)
    target.settings += mirror_settings(target.dir + ".properties", source, "untiered")
    await_copy(source, target.start(), "untiered")
    assert alter(target.client(), TOPIC, "untiered", TIERED)[0] == 0
    for index in range(12):
        assert writer.produce("untiered", batch([value_at(index)]))[0] == 0
    target.wait_for_offset("untiered", EARLIEST_LOCAL, 4)
    warnings = Target.mirror(target, "promote", *NOW).stderr
    when_available(lambda: values_of(target, "untiered") == list(map(value_at, range(12))), "the records from the bucket")
    assert own_settings(target.client(), TOPIC, "untiered")["remote.storage.enable"] == "true"
    assert "not carried over: remote.storage.enable=false" in warnings
    target.stop()


def the_controllers_of_a_grown_node_give_out_no_copied_producer_id():
    create(writer, "grown")
    assert writer.produce("grown", batch([b"a"], producer=(0, 0, 0)))[0] == 0
    target = Target(source, "grown", SMALL, "grown").start()
    await_copy(source, target, "grown")
    target.mirror("promote", *NOW)
    assert end_offsets(target, "grown") == {0: 1}, "without a marker, the log still knows producer 0"
    target.stop()
    done = subprocess.run([Path(BUILD, "penstock"), "cluster", "promote", "-J", target.dir], stdout=subprocess.PIPE, check=True, timeout=120)
    # A ProducerIdsRecord has 24 bytes: the frame's version, the type 15, the version, a broker, its epoch, the next id, and no tags.
    found = re.search(rb"\x30\x01\x0f\x00.{12}(.{8})\x00", Path(json.loads(done.stdout)["bootstrap"]).read_bytes(), re.DOTALL)
    assert found and int.from_bytes(found[1], "big") > 10 ** 15


def a_setting_is_noted_after_a_failed_write():
    create(writer, "noted")
    target = Target(source, "noted", SMALL, "noted", FAST_SOURCE, faults=True).start()
    await_copy(source, target, "noted")
    for error, value in ("KILL", "3600000"), ("EIO", "7200000"):
        target.fail("pwritev", "__cluster_metadata-0/*.log", error)
        assert alter(writer, TOPIC, "noted", {"flush.ms": value})[0] == 0
        wait_for(lambda: target.process.poll() is not None or " metadata.offline " in target.text(), "the failure", 60)
        target.process.kill()
        target.process.wait()
        target.work()
        target.start()
        wait_for(lambda value=value: value in [row["value"] for row in mirror_report(target, wantsSettings=True).get("mirrorSettings", [])],
                 "the note", 60)
    target.stop()


run(a_lost_end_is_fetched_again, the_mirror_goes_on_after_a_restore_with_an_open_transaction, old_producers_hide_nothing_after_compaction_and_a_kill,
    a_tiered_copy_can_be_promoted, a_tiered_copy_goes_on_where_the_source_starts, a_promotion_does_not_turn_tiering_off,
    the_controllers_of_a_grown_node_give_out_no_copied_producer_id, a_setting_is_noted_after_a_failed_write,
    deleted_records_leave_the_disk_of_an_idle_copy)
source.stop()

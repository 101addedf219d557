"""The topic _schemas: no id is given twice, and the records of other registries are understood."""
import gzip
import json
import os
import shutil
import struct
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests import ROOT
from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.penstock import NOT_DURABLE, Broker, durable_files, run, wait_for
from tests.harness.relaying import read
from tests.harness.schemas import Schemas, avro_record, check_responses, compact

SETTINGS = ["penstock.log.append.mode=write", "log.cleaner.backoff.ms=20", "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"]


def start_registry(name, topic_settings=None):
    broker = Broker(name, SETTINGS, http=True, faults=True).start()
    if topic_settings is not None:
        create(broker.client(), "_schemas", {"cleanup.policy": "compact", "flush.messages": "1", **topic_settings})
    return broker, Schemas(broker)


def store(broker, key, value):
    assert broker.client().produce("_schemas", batch([value and compact(value).encode()], keys=[compact(key).encode()]))[0] == 0


def store_version(broker, subject, number, schema, key=None, **more):
    store(broker, key or {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1},
          {"subject": subject, "version": 1, "id": number, "schema": schema, "deleted": False, **more})


def concurrent_registrations_get_one_id_each():
    broker, api = start_registry("concurrent")
    with ThreadPoolExecutor(12) as pool:
        ids = list(pool.map(lambda n: api.register("s", avro_record("R", n=n // 2)), range(40)))
    assert ids[::2] == ids[1::2] and sorted(ids[::2]) == api.get("/subjects/s/versions") == list(range(1, 21))
    broker.stop()


def the_leader_appends_only_at_the_expected_offset():
    """The base offset is one more than the end that the writer has seen."""
    broker, _ = start_registry("conditions", {})
    cases = [(b"a", 0, 0, (0, 0)), (b"late", 0, 0, (0, 1)), (b"early", 2, 0, (0, 1)), (b"epoch", 1, 9, (6, -1)), (b"b", 1, 0, (0, 1))]
    for value, end, epoch, result in cases:
        data = batch([value], keys=[value], base_offset=end + 1)
        assert broker.client().produce("_schemas", data[:12] + struct.pack(">i", epoch) + data[16:]) == result, value
    assert broker.client().read_all("_schemas") == [b"a", b"b"]
    broker.stop()


def nobody_learns_an_id_that_a_power_loss_takes():
    """The broker dies in its next sync, and what it has not synced is cut off."""
    broker, api = start_registry("power", {})
    broker.settings += [NOT_DURABLE, "penstock.log.append.mode=write"]  # the registry must ask for the sync itself
    broker.restart()
    assert api.register("synced", '"int"') == 1
    (segment,) = Path(broker.dir, "_schemas-0").glob("*.log")
    synced_bytes = segment.stat().st_size
    for is_in_log in (False, True):
        assert api.get("/subjects") == ["synced"]
        if is_in_log:
            assert alter(broker.client(), TOPIC, "_schemas", {"flush.messages": None})[0] == 0
            store_version(broker, "lost", 2, '"long"')
        broker.fail("fdatasync", durable_files("_schemas-0"), "KILL")
        with ThreadPoolExecutor(1) as pool:
            assert isinstance(pool.submit(api.offer, "lost", '"long"').exception(), OSError), "the response came before the sync"
        broker.kill()
        broker.work()
        broker.lose_journal()
        os.truncate(segment, synced_bytes)
        broker.start()
    assert api.get("/next-id") == {"nextId": 2}
    broker.stop()


def a_full_or_failed_disk_gives_no_id():
    broker, api = start_registry("disk", {})
    api.register("a", '"int"')
    broker.fail("pwritev", "/_schemas-0/*.log", "ENOSPC")
    assert api.offer("b", '"long"')[0] == api.error("DELETE", "/subjects/a") == 50001
    assert api.get("/subjects") == ["a"] and api.register("a", '"int"') == 1
    broker.work()
    assert wait_for(lambda: api.offer("c", '"float"')[0] == 0, "room") and api.register("c", '"float"') == 2
    broker.fail("fdatasync", durable_files("_schemas-0"), "EIO")
    with ThreadPoolExecutor(1) as pool:
        attempt = pool.submit(api.offer, "d", '"bytes"')
        assert isinstance(attempt.exception(), OSError) or attempt.result()[0] == 50001  # the broker stops without its only directory
    broker.work()
    broker.restart()
    api.register("e", '"double"')
    ids = [version["id"] for version in api.get("/schemas")]
    assert ids in ([1, 2, 3], [1, 2, 3, 4]), ids
    broker.stop()


def await_compaction(broker, subject):
    def is_gone():
        store(broker, {"keytype": "NOOP", "magic": 0}, None)
        return not any(b'"SCHEMA","subject":"%s"' % subject.encode() in one.key for one in read(broker.client(), "_schemas"))

    wait_for(is_gone, "the compaction of " + subject, 60)


def compaction_forgets_no_id_and_no_deletion():
    broker, api = start_registry("compacted", {"segment.ms": "20", "delete.retention.ms": "0", "min.cleanable.dirty.ratio": "0"})
    for number, path in ((1, "/subjects/gone"), (2, "/subjects/gone/versions/1")):
        assert api.register("gone", '"int"') == number
        api.purge(path)
        await_compaction(broker, "gone")
        broker.restart()
    assert api.register("unseen", '"long"') == 3 and api.do("DELETE", "/subjects/unseen")
    store(broker, {"keytype": "SCHEMA", "subject": "unseen", "version": 1, "magic": 1}, None)
    await_compaction(broker, "unseen")
    assert api.get("/subjects?deleted=true") == [], "the tombstone was gone before this broker read it"
    broker.stop()


def the_next_id_can_be_raised_after_a_restore():
    broker, api = start_registry("restored")
    api.register("a", '"int"')
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".copy")
    broker.start()
    assert api.register("b", '"long"') == 2 and alter(broker.client(), TOPIC, "_schemas", {"flush.messages": None})[0] == 0
    assert broker.client().delete_topic("_schemas") == 0
    assert api.get("/subjects") == [] and api.register("c", '"float"') == 3, "a running broker remembers its ids"
    broker.stop()
    broker.dir += ".copy"
    broker.start()
    assert [api.do("PUT", "/next-id", {"nextId": wanted})["nextId"] for wanted in (1000, 5)] == [1000, 1000]
    broker.restart()
    assert api.register("d", '"double"') == 1000
    api.do("PUT", "/next-id", {"nextId": 2**31 - 1})
    assert api.register("e", '"bytes"') == 2**31 - 1 and api.offer("f", '"null"')[0] == 42205
    broker.stop()


def records_of_other_registries_are_understood():
    broker, api = start_registry("foreign", {"flush.messages": "2"})
    reordered = {"subject": "old", "version": 1, "magic": 1, "keytype": "SCHEMA"}
    for subject in ("won", "lost"):
        store_version(broker, subject, 1, '"int"', {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1, "seq": 0, "node": 1})
    store_version(broker, "old", 2, '{"type": "long"}', reordered, ts=5)
    store_version(broker, "clash", 2, '"float"')
    store_version(broker, "cleared", 3, '"null"', deleted=True)
    store_version(broker, "unknown", 9, "<x/>", schemaType="XML")
    store(broker, {"keytype": "CLEAR_SUBJECT", "magic": 0}, {"subject": None})
    store(broker, {"keytype": "CONFIG", "magic": 0}, {"compatibilityLevel": "FULL"})
    store(broker, {"keytype": "CONFIG", "subject": "won", "magic": 0}, {"compatibilityGroup": "major"})
    store(broker, "no object", "neither")
    assert alter(broker.client(), TOPIC, "_schemas", {"flush.messages": "1"})[0] == 0
    assert api.get("/subjects?deleted=true") == ["old", "won"] and api.get("/config") == {"compatibilityLevel": "FULL"}
    assert broker.has_logged("registry.skipped") and api.register("old", '"long"') == 2 and api.offer("won", '"long"')[0] == 42205
    assert api.register("new", '"bytes"') == 10
    api.purge("/subjects/old/versions/1")
    key = b'{"keytype":"SCHEMA","subject":"%s","version":1,"magic":1}'
    assert [(one.key, one.value) for one in read(broker.client(), "_schemas")[10:]] == [
        (key % b"new", rb'{"subject":"new","version":1,"id":10,"schema":"\"bytes\"","deleted":false}'),
        (key % b"old", rb'{"subject":"old","version":1,"id":2,"schema":"{\"type\": \"long\"}","deleted":true,"ts":5}'),
        (b'{"keytype":"NOOP","subject":"penstock.last.id","magic":0}', b'{"id":10}'), (compact(reordered).encode(), None), (key % b"old", None)]
    broker.stop()


def a_topic_that_karapace_wrote_gives_its_responses():
    vector = json.loads(gzip.decompress(Path(ROOT, "tests/vectors/karapace.json.gz").read_bytes()))
    broker, api = start_registry("karapace", {})
    keys, values = zip(*[(key.encode(), None if value is None else value.encode()) for key, value in vector["records"]], strict=True)
    assert broker.client().produce("_schemas", batch(values, keys=keys))[0] == 0
    check_responses(api, vector["responses"])
    assert api.register("next", '"double"') == max(json.loads(value).get("id", 0) for value in values if value) + 1
    assert not broker.has_logged("registry.skipped")
    broker.stop()


def a_stored_schema_is_found_although_a_new_one_would_be_refused():
    """Another registry may check less, and store schemas in another layout than its clients send."""
    broker, api = start_registry("lenient", {})
    texts = {"AVRO": avro_record("R", "total-price"), "PROTOBUF": 'syntax = "proto3"; message R { int32 total = 19000; }'}
    for number, (kind, text) in enumerate(texts.items(), 1):
        store_version(broker, kind, number, text.replace("{", "{\n"), schemaType=kind)
        assert api.register(kind, text, schemaType=kind) == api.do("POST", "/subjects/" + kind, {"schema": text, "schemaType": kind})["id"] == number
        assert api.offer("new", text, schemaType=kind)[0] == 42201
    assert api.register("AVRO", avro_record("R", "total-price", **{"net-price": 0})) == 3, "such names may continue"
    broker.stop()


def another_owner_or_an_unsafe_topic_stops_changes():
    broker, api = start_registry("owned", {"cleanup.policy": "delete"})
    assert "cleanup.policy" in api.offer("a", '"int"')[1]
    assert alter(broker.client(), TOPIC, "_schemas", {"cleanup.policy": "compact"})[0] == 0
    other = GroupClient(broker.port)
    other.find_coordinator("schema-registry")
    member = other.join("schema-registry", kind="sr", session=120000)[4]
    other.join("schema-registry", member, kind="sr", session=120000)
    store_version(broker, "theirs", 1, '"long"')
    assert api.offer("a", '"int"')[0] == api.error("DELETE", "/subjects/theirs") == 42205 and api.register("theirs", '"long"') == 1
    assert other.leave("schema-registry", member) == 0 and api.register("a", '"int"') == 2
    broker.stop()


def the_topic_of_a_stopped_registry_stays_unchanged():
    broker, api = start_registry("stopped")
    create(broker.client(), "_schemas", {"cleanup.policy": "compact"})
    store_version(broker, "theirs", 1, '"long"')
    assert api.offer("a", '"int"')[0] == api.error("DELETE", "/subjects/theirs") == api.error("PUT", "/mode", {"mode": "READONLY"}) == 42205
    assert api.register("theirs", '"long"') == 1
    assert alter(broker.client(), TOPIC, "_schemas", {"flush.messages": "1"})[0] == 0 and api.register("a", '"int"') == 2
    broker.stop()


run(concurrent_registrations_get_one_id_each, the_leader_appends_only_at_the_expected_offset, nobody_learns_an_id_that_a_power_loss_takes,
    a_full_or_failed_disk_gives_no_id, compaction_forgets_no_id_and_no_deletion, the_next_id_can_be_raised_after_a_restore,
    records_of_other_registries_are_understood, a_topic_that_karapace_wrote_gives_its_responses,
    a_stored_schema_is_found_although_a_new_one_would_be_refused, another_owner_or_an_unsafe_topic_stops_changes,
    the_topic_of_a_stopped_registry_stays_unchanged)

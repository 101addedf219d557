"""A changed filter never sees the records that the old one has withheld, and the status knows of stops and losses."""
import contextlib
import glob
import json
import os
import re
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create, own_settings, replace
from tests.harness.batches import Sent
from tests.harness.client import Closed
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, NOT_DURABLE, run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, now_ms, read_until, send, values

COPY_OF, FILTER = "penstock.copy.of", "penstock.copy.filter"


def put(source: str, *texts: bytes, **more: object) -> None:
    """The first letter of a value is its tag."""
    send(broker.client(120), source, [Sent(text, [("tag", text[:1])]) for text in texts], **more)


def change(source: str, settings: dict[str, str | None]) -> None:
    assert alter(broker.client(120), TOPIC, source + ".copy", settings)[0] == 0


def copies(source: str, last: bytes, partition: int = 0) -> list[bytes]:
    return values(read_until(broker.client(120), source + ".copy", last, partition))


def withhold_a_record(source: str) -> None:
    create(broker.client(120), source)
    put(source, b"a1", b"b withheld")
    create(broker.client(120), source + ".copy", {COPY_OF: source, FILTER: "tag:a", "max.message.bytes": "1000"})
    broker.await_status(source + ".copy", "copy", lag=0, copied=1)


def delete_all(topic: str) -> None:
    ask(broker.client(120), "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "offset": -1}]}]})


def cluster(*words: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), "cluster", *words, "-b", "127.0.0.1:%d" % broker.port],
                          capture_output=True, text=True, timeout=120)


def has_loss(source: str) -> bool:
    return any('"%s.copy"' % source in entry and "not_copied" in entry for entry in cluster("losses", "-J").stdout.split("}"))


def metadata_log() -> bytes:
    return b"".join(path.read_bytes() for path in sorted(Path(broker.dir).glob("__cluster_metadata-0/*.log")))


def unlink_and_grow(source: str, source_partitions: int, count: int) -> None:
    """Waits until each task has stored where it has stopped."""
    broker.await_status(source + ".copy", "copy", lag=0, partitions=source_partitions)
    stops = metadata_log().count(b" stopped")
    change(source, {COPY_OF: None})
    wait_for(lambda: metadata_log().count(b" stopped") == stops + source_partitions, "the notes", 60)
    ask(broker.client(120), "CreatePartitions", 2, {"timeoutMs": 60000, "topics": [{"name": source + ".copy", "count": count, "assignments": None}]})


def withheld_records_stay_so_through_changes_and_restarts() -> None:
    withhold_a_record("twice")
    change("twice", {FILTER: "tag:b"})
    put("twice", b"c withheld")
    broker.await_status("twice.copy", "copy", lag=0)
    change("twice", {FILTER: None})
    broker.stop()
    broker.start()
    put("twice", b"d1")
    assert copies("twice", b"d1") == [b"a1", b"d1"]
    broker.restart()
    put("twice", b"d2")
    assert copies("twice", b"d2") == [b"a1", b"d1", b"d2"]


def a_kill_before_the_position_is_stored_reveals_and_skips_nothing() -> None:
    withhold_a_record("killed")
    broker.fail("pwritev", "/twice.copy-0/*.log", "HOLD")
    put("twice", b"holds the relay's thread")
    change("killed", {FILTER: "tag:b"})
    put("killed", b"b1", b"a2", b"b2")
    broker.kill()
    broker.work()
    broker.start()
    assert copies("killed", b"b2") == [b"a1", b"b1", b"b2"]


def many_changes_before_the_position_is_stored_reveal_nothing() -> None:
    withhold_a_record("many")
    broker.fail("pwritev", "/twice.copy-0/*.log", "HOLD")
    put("twice", b"holds the relay's thread")
    for other in "cdefgh":
        change("many", {FILTER: "tag:b|" + other})
    put("many", b"b1")
    broker.kill()
    broker.work()
    broker.start()
    assert copies("many", b"b1") == [b"a1", b"b1"]


def a_change_is_refused_if_it_would_replace_one_that_a_partition_needs() -> None:
    """Each new partition of the source has the next change as its first."""
    withhold_a_record("behind")
    broker.fail("pwritev", "/twice.copy-0/*.log", "HOLD")
    put("twice", b"holds the relay's thread")
    for count in range(2, 6):
        change("behind", {FILTER: "tag:b|%d" % count})
        ask(broker.client(120), "CreatePartitions", 2, {"timeoutMs": 60000, "topics": [{"name": "behind", "count": count, "assignments": None}]})
    assert "four earlier changes" in str(alter(broker.client(120), TOPIC, "behind.copy", {FILTER: "tag:b"}))
    broker.work()
    wait_for(lambda: alter(broker.client(120), TOPIC, "behind.copy", {FILTER: "tag:b"})[0] == 0, "room for the change", 60)


def a_switch_to_another_source_and_back_reveals_nothing() -> None:
    withhold_a_record("first")
    create(broker.client(120), "second")
    change("first", {COPY_OF: "second", FILTER: "tag:b"})
    put("second", b"b1")
    copies("first", b"b1")
    put("first", b"b2")
    change("first", {COPY_OF: "first"})
    assert copies("first", b"b2") == [b"a1", b"b1", b"b2"]


def a_partition_that_is_added_without_the_link_goes_on_where_the_other_has_stopped() -> None:
    for source, settings in ("grown", {FILTER: "tag:a"}), ("unfiltered", {}):
        create(broker.client(120), source, partitions=2)
        put(source, b"a1", b"b1", partition=1)
        create(broker.client(120), source + ".copy", {COPY_OF: source, **settings})
        unlink_and_grow(source, 2, 2)
        put(source, b"b2", partition=1)
        broker.restart()
        change(source, {COPY_OF: source, FILTER: None})
        assert copies(source, b"b2", 1) == [b"b2"] and not has_loss(source)


def a_source_partition_that_returns_to_its_first_partition_reveals_nothing() -> None:
    """Partition 3 of the source is copied to partition 0 of one, 1 of two, and 0 of three."""
    create(broker.client(120), "back", partitions=4)
    put("back", b"a1", partition=3)
    create(broker.client(120), "back.copy", {COPY_OF: "back", FILTER: "tag:a"})
    unlink_and_grow("back", 4, 2)
    for partition in range(4):
        put("back", b"b withheld", partition=partition)
    change("back", {COPY_OF: "back"})
    unlink_and_grow("back", 4, 3)
    change("back", {COPY_OF: "back", FILTER: "tag:b"})
    put("back", b"b1", partition=3)
    assert copies("back", b"b1") == [b"a1", b"b1"] and not has_loss("back")


def a_change_on_a_full_disk_applies_from_the_record_that_waits() -> None:
    withhold_a_record("full")
    broker.fail("pwritev", "/full.copy-0/*.log", "ENOSPC")
    put("full", b"b withheld too", b"a2")
    broker.await_status("full.copy", "copy", problem="disk is full")
    change("full", {FILTER: "tag:a|b"})
    broker.work()
    assert copies("full", b"a2") == [b"a1", b"a2"]


def an_io_error_before_the_note_reveals_nothing() -> None:
    broker.settings.append(NOT_DURABLE)  # so the copies still need a sync
    broker.restart().settings.pop()
    withhold_a_record("failed")
    broker.fail("fdatasync", "/failed.copy-0/*.log", "EIO")
    with contextlib.suppress(Closed):  # the broker may exit before it responds
        change("failed", {FILTER: "tag:b"})
    assert broker.process.wait(60) == 1 and "every log directory has failed" in broker.text()
    broker.work()
    broker.start()
    put("failed", b"b1")
    assert copies("failed", b"b1") == [b"a1", b"b1"]


def the_old_alter_request_keeps_the_link_and_its_filter() -> None:
    withhold_a_record("old")
    replace(broker.client(120), TOPIC, "old.copy", {"segment.ms": "99999999"})
    assert own_settings(broker.client(120), TOPIC, "old.copy") == {COPY_OF: "old", FILTER: "tag:a", "segment.ms": "99999999"}
    replace(broker.client(120), TOPIC, "old.copy", {COPY_OF: ""})
    assert not any(own_settings(broker.client(120), TOPIC, "old.copy").values())


def deleting_examined_records_is_no_loss() -> None:
    withhold_a_record("quiet")
    delete_all("quiet")
    broker.restart()
    put("quiet", b"a2")
    assert copies("quiet", b"a2") == [b"a1", b"a2"] and not has_loss("quiet")


def a_stop_is_a_warning_and_what_it_misses_is_a_loss() -> None:
    withhold_a_record("large")
    put("large", b"a" * 2000, b"a lost")
    create(broker.client(120), "target")
    create(broker.client(120), "later", {"penstock.deliver.to": "target"})
    assert broker.client(120).delete_topic("target") == 0
    wait_for(lambda: "delivery_blocked" in str(broker.get("/overview")["health"]), "the warning", 60)
    assert "the filtered topic large.copy waits: a record is too large" in (status := cluster("status")).stdout and status.returncode == 0
    assert "stopped: a record is too large" in broker.cli("topics", "describe", "large.copy")
    assert "does not exist" in json.loads(broker.cli("topics", "describe", "later", "-J"))["links"][0]["problem"]
    delete_all("large")
    change("large", {"max.message.bytes": "9000"})
    put("large", b"a2")
    assert copies("large", b"a2") == [b"a1", b"a2"] and has_loss("large") and cluster("status").returncode != 0
    wait_for(lambda: "topic=large.copy partition=0 source_partition=0 first_offset=2 end_offset=4" in broker.text(), "the offsets", 60)
    wait_for(lambda: "the delay topic later waits" in cluster("status").stdout, "the other warning", 60)


def a_link_that_returns_after_a_restart_reports_what_it_has_missed() -> None:
    for source in ("paused", "missed"):
        withhold_a_record(source)
        change(source, {COPY_OF: None})
        wait_for(lambda source=source: broker.get("/topics/%s.copy" % source)["copy"] is None, "the end of the task", 60)
    put("missed", b"a lost")
    broker.stop()
    broker.start()
    for source in ("paused", "missed"):
        delete_all(source)
        put(source, b"b1")
        change(source, {COPY_OF: source, FILTER: "tag:b"})
        assert copies(source, b"b1") == [b"a1", b"b1"] and has_loss(source) == (source == "missed")


def records_past_their_ttl_are_logged_and_are_no_loss() -> None:
    create(broker.client(120), "ttl", {"penstock.ttl.ms": str(HOUR)})
    create(broker.client(120), "ttl.copy", {COPY_OF: "ttl"})
    broker.await_status("ttl.copy", "copy", lag=0)
    put("ttl", b"expired", timestamp=now_ms() - 2 * HOUR)
    put("ttl", b"young")
    assert copies("ttl", b"young") == [b"young"] and not has_loss("ttl") and cluster("status").returncode == 0
    wait_for(lambda: "relay.expired topic=ttl.copy partition=0 source_partition=0 first_offset=0 end_offset=1" in broker.text(), "the warning", 60)


def deleted_records_are_a_loss_in_a_source_with_a_ttl_too() -> None:
    change("ttl", {"max.message.bytes": "1000"})
    put("ttl", b"a" * 2000)
    broker.await_status("ttl.copy", "copy", problem="too large")
    delete_all("ttl")
    put("ttl", b"last")
    change("ttl", {"max.message.bytes": "9000"})
    assert copies("ttl", b"last") == [b"young", b"last"] and has_loss("ttl")


def lost_copies_from_before_a_change_are_reported_and_not_made_by_the_new_filter() -> None:
    withhold_a_record("torn")
    (segment,) = glob.glob(broker.dir + "/torn.copy-0/*.log")
    size = os.path.getsize(segment)
    put("torn", b"a lost")
    copies("torn", b"a lost")
    change("torn", {FILTER: "tag:b"})
    put("torn", b"b1")
    copies("torn", b"b1")
    broker.kill()
    broker.lose_journal()
    os.truncate(segment, size)
    broker.start()
    assert copies("torn", b"b1") == [b"a1", b"b1"] and has_loss("torn")


def the_notes_go_with_either_topic() -> None:
    def kept_notes() -> int:
        """In a record of the metadata log, a zero byte after the key stands for a null value."""
        log = metadata_log()
        return sum(first != b"\0" for first in dict(re.findall(rb"(?s)(.{22}\.examined\..{22}\.\w+\.\d)(.)", log)).values())

    before = kept_notes()
    for source in ("one", "other"):
        withhold_a_record(source)
        change(source, {FILTER: "tag:b"})
    wait_for(lambda: kept_notes() == before + 4, "the notes", 60)
    assert broker.client(120).delete_topic("one.copy") == 0
    wait_for(lambda: kept_notes() == before + 2, "the removal of the filtered topic's notes", 60)
    assert broker.client(120).delete_topic("other") == 0
    broker.restart()
    wait_for(lambda: kept_notes() == before, "the removal of the source's notes", 60)
    assert broker.client(120).delete_topic("other.copy") == 0


broker = RelayBroker("data").start()
run(the_notes_go_with_either_topic,
    withheld_records_stay_so_through_changes_and_restarts, a_kill_before_the_position_is_stored_reveals_and_skips_nothing,
    many_changes_before_the_position_is_stored_reveal_nothing, a_change_is_refused_if_it_would_replace_one_that_a_partition_needs,
    a_switch_to_another_source_and_back_reveals_nothing, a_partition_that_is_added_without_the_link_goes_on_where_the_other_has_stopped,
    a_source_partition_that_returns_to_its_first_partition_reveals_nothing,
    a_change_on_a_full_disk_applies_from_the_record_that_waits, an_io_error_before_the_note_reveals_nothing,
    the_old_alter_request_keeps_the_link_and_its_filter, deleting_examined_records_is_no_loss,
    records_past_their_ttl_are_logged_and_are_no_loss, a_stop_is_a_warning_and_what_it_misses_is_a_loss,
    a_link_that_returns_after_a_restart_reports_what_it_has_missed, deleted_records_are_a_loss_in_a_source_with_a_ttl_too,
    lost_copies_from_before_a_change_are_reported_and_not_made_by_the_new_filter)
broker.stop()

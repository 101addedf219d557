#!/usr/bin/env -S PYTHONPATH=. python3
"""`penstock mirror verify` names planted differences, and accepts what compaction, retention and a running mirror do.

To plant a difference, a test writes to both brokers, and then marks the topic of one as a copy."""
import json
import os
import pty
import subprocess
import threading

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.mirroring import Target, await_copy, read_log, records_of
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.transactions import Producer, patient

TIME = 1700000000000
FOREVER = {"retention.ms": "-1"}
NOT_YET_COMPACTED = {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "1", "min.compaction.lag.ms": str(1 << 50)}
COMPACTED = {"cleanup.policy": "compact", "segment.ms": "1", "min.cleanable.dirty.ratio": "0", "delete.retention.ms": "0"}
SETTINGS = ["log.cleaner.backoff.ms=20", "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"]
source = Broker("source", SETTINGS).start()
unmirrored = Broker("target", SETTINGS).start()  # with a source, it would give out other producer ids than that one
assert Producer(source.client(), "writer").id == Producer(unmirrored.client(), "writer").id
unmirrored.stop()
target = Target(source, settings=SETTINGS, topics="live.*", properties=("metadata.max.age.ms=200",)).start()
SOURCE_FILE = target.dir + ".source.properties"


def data(*values: bytes | None, **more) -> bytes:
    return batch(list(values), **{"timestamp": TIME, **more})


def pairs(*items: str) -> bytes:
    """Makes one batch of "KEY=VALUE" and of "KEY", a tombstone."""
    return data(*(item.partition("=")[2].encode() or None for item in items), keys=[item.partition("=")[0].encode() for item in items])


def keyed(values: list[bytes], **more) -> bytes:
    return data(*values, keys=[b"key"], **more)


def fill(broker: Broker, topic: str, batches: list[bytes], settings: dict[str, str]) -> None:
    client = broker.client()
    create(client, topic, settings)
    assert all(client.produce(topic, one)[0] == 0 for one in batches)


def mark(topic: str, stage: str = "copying") -> None:
    assert alter(target.client(), TOPIC, topic, {"penstock.mirror": stage + ":other/" + "A" * 21 + "Q"})[0] == 0


def freeze(topic: str) -> None:
    """The command does not wait for a copy in this stage to reach the source's end."""
    mark(topic, "promoting")


def verify(topic: str) -> dict:
    done = target.mirror("verify", topic, "--source", SOURCE_FILE, "-J", status=None)
    found = json.loads(done.stdout)
    assert done.returncode == (0 if found["equal"] else 1 if "difference" in found else 3), done
    return found


def verdict(topic: str) -> str:
    found = verify(topic)
    return "%(difference_offset)d: %(difference)s" % found if "difference" in found else "equal" if found["equal"] else "incomplete"


def planted(topic: str, theirs: list[bytes], ours: list[bytes], settings: dict[str, str] = FOREVER) -> str:
    fill(source, topic, theirs, settings)
    fill(target, topic, ours, settings)
    mark(topic)
    return verdict(topic)


def compact_away(broker: Broker, topic: str, *offsets: int) -> None:
    """Appends records with a key of their own, which roll the segment, until the offsets are gone."""
    client = broker.client()

    def are_gone() -> bool:
        assert client.produce(topic, batch([b"roll"], keys=[b"roll"]))[0] == 0
        return not {record.offset for record in records_of(read_log(broker, topic).batches)} & set(offsets)
    wait_for(are_gone, "the compaction of " + topic, 60)


def the_first_difference_is_named():
    a, b, c = data(b"a"), data(b"b"), data(b"c")
    assert planted("same", [a, b, c], [a, b, c]) == "equal"
    assert planted("value", [a, b, c], [a, c, b]) == "1: the batches have different records"
    assert planted("time", [a, b], [a, data(b"b", timestamp=TIME + 1)]) == "1: the batches have different records"
    assert planted("producer", [data(b"a", producer=(7, 0, 0))], [data(b"a", producer=(8, 0, 0))]).startswith("0: the batches have different producers")
    assert planted("joined", [a, b], [data(b"a", b"b")]) == "0: the batches end at different offsets"
    assert planted("longer", [a], [a, b]) == "1: the source ends here, and the copy goes on"
    printed = target.mirror("verify", "--source", SOURCE_FILE, status=1).stdout
    assert "same-0: equal from offset 0 to 2\n" in printed and "value-0: DIFFERENT at offset 1" in printed and "no difference" not in printed


def only_the_offsets_that_both_have_are_compared():
    a, b, c = data(b"a"), data(b"b"), data(b"c")
    assert planted("trimmed", [c, b, a], [a, b, a]).startswith("0: ")
    assert source.client().delete_records("trimmed", 1) == (0, 1)
    found = verify("trimmed")
    assert [found[key] for key in ("equal", "first_offset", "end_offset", "batches", "not_copied")] == [True, 1, 3, 2, 0], found
    assert source.client().produce("trimmed", c)[0] == 0
    freeze("trimmed")
    found = verify("trimmed")
    assert [found[key] for key in ("equal", "end_offset", "not_copied")] == [False, 3, 1] and "difference" not in found, found


def a_write_to_the_source_after_a_promotion_is_found():
    for topic, own in ("switched", []), ("switched-and-used", [data(b"own")]):
        assert planted(topic, [data(b"a")], [data(b"a")]) == "equal"
        freeze(topic)
        mark(topic, "promoted")
        for one in own:
            wait_for(lambda topic=topic, one=one: target.client().produce(topic, one)[0] == 0, "a writable topic", 60)
        assert verdict(topic) == "equal"
        assert source.client().produce(topic, data(b"late"))[0] == 0
        assert verdict(topic) == ("1: the batches have different records" if own else "incomplete")


def a_copy_that_has_deleted_all_records_is_not_equal():
    fill(source, "expired", [data(b"a"), data(b"b")], FOREVER)
    fill(target, "expired", [data(b"a"), data(b"b")], FOREVER)
    assert target.client().delete_records("expired", 2) == (0, 2)
    mark("expired")
    printed = target.mirror("verify", "expired", "--source", SOURCE_FILE, status=3).stdout
    assert printed == "expired-0: INCOMPLETE: no offsets to compare; 2 older at the source\n"


def an_empty_copy_is_awaited_with_a_progress_bar_and_is_not_equal():
    fill(source, "empty", [data(b"a")], FOREVER)
    fill(target, "empty", [], FOREVER)
    mark("empty")
    screen, terminal = pty.openpty()
    command = [os.path.join(BUILD, "penstock"), "mirror", "verify", "empty", "--source", SOURCE_FILE, "-b", "127.0.0.1:%d" % target.port]
    with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=terminal, text=True) as process:
        os.close(terminal)
        shown = b""
        while b"see penstock mirror status" not in shown:
            shown += os.read(screen, 4096)
        assert process.stdout.read() == "empty-0: INCOMPLETE: no offsets to compare; 1 more at the source\n" and process.wait() == 3
    os.close(screen)
    assert b"..]   0 %  0 batches" in shown and b"\r\x1b[Kpenstock mirror" in shown, shown


def compaction_may_remove_only_what_is_replaced():
    history = [pairs("a=1", "kept=1"), pairs("b=1"), pairs("a=2"), pairs("b")]
    copies = {"table": history, "behind": history[:2], "changed": [pairs("a=1", "kept=2"), *history[1:]],
              "undeleted": [*history[:3], pairs("a")]}
    for topic, batches in copies.items():
        fill(source, topic, history, COMPACTED)
        fill(target, topic, batches, NOT_YET_COMPACTED)
        mark(topic)
    assert verdict("table") == "equal"
    for topic in copies:
        freeze(topic)
    compact_away(source, "table", 0, 2, 4)
    assert verdict("table") == "incomplete"  # it lacks only the records that have rolled the segment
    compact_away(source, "behind", 0, 2, 4)  # the copy has missed the tombstone for good
    assert verdict("behind").startswith("2: the copy has a record that the source lacks")
    compact_away(source, "changed", 0, 2, 4)
    assert verdict("changed") == "1: the records differ"
    compact_away(source, "undeleted", 0, 2, 4)
    assert verdict("undeleted").startswith("2: the copy has a record that the source lacks")


def the_replacing_record_may_not_be_copied_yet():
    fill(source, "early", [pairs("a=1"), pairs("b=1"), pairs("a=2")], COMPACTED)
    fill(target, "early", [pairs("a=1"), pairs("b=1")], NOT_YET_COMPACTED)
    mark("early")
    freeze("early")
    compact_away(source, "early", 0)
    assert verdict("early") == "incomplete"


def compaction_may_remove_aborted_records():
    """The producer has the same id on both brokers."""
    for broker, settings in (source, COMPACTED), (target, NOT_YET_COMPACTED):
        producer = Producer(broker.client(), "writer")
        for topic, commits in ("aborted", False), ("disputed", broker is target):
            create(broker.client(), topic, settings)
            assert patient(lambda topic=topic, producer=producer: producer.send(topic, [b"value"], build=keyed), "a record")[0] == 0
            assert producer.end(commits) == 0
            wait_for(lambda topic=topic, broker=broker: read_log(broker, topic).stable == 2, "the marker")
    for topic in "aborted", "disputed":
        mark(topic)
    assert verdict("disputed") == "1: one side commits a transaction that the other aborts"  # no later record has rolled the segment
    compact_away(source, "aborted", 0)
    assert verdict("aborted") == "incomplete"  # it lacks only the records that have rolled the segment


def a_running_mirror_is_equal():
    create(source.client(), "live", partitions=2)
    await_copy(source, target, "live")
    done = threading.Event()

    def produce() -> None:
        client = source.client()
        while not done.wait(0.002):
            assert client.produce("live", batch([b"x" * 1000] * 3))[0] == 0
    producer = threading.Thread(target=produce)
    producer.start()
    try:
        ends = set()
        while len(ends) < 4:
            ends.add(json.loads(target.mirror("verify", "live", "--source", SOURCE_FILE, "-J").stdout.splitlines()[0])["end_offset"])
            assert producer.is_alive()
    finally:
        done.set()
        producer.join()
    assert target.mirror("verify", "live", "--source", SOURCE_FILE).stdout.endswith("found no difference in 2 partitions\n")


def what_was_not_compared_is_no_success():
    assert "--source FILE" in target.mirror("verify", status=2).stderr
    fill(target, "own", [], FOREVER)
    assert "own is not a copy" in target.mirror("verify", "own", "--source", SOURCE_FILE, status=1).stderr
    mark("own")
    assert "own was not compared: at the source" in target.mirror("verify", "own", "--source", SOURCE_FILE, status=1).stderr
    assert "own" not in source.cli("topics", "list", "-q").split()
    create(source.client(), "own", partitions=2)
    assert "2 partitions at the source, and 1 here" in target.mirror("verify", "own", "--source", SOURCE_FILE, status=1).stderr
    with open(target.dir + ".self.properties", "w") as file:
        file.write("bootstrap.servers=127.0.0.1:%d\n" % target.port)
    assert "the same cluster" in target.mirror("verify", "--source", file.name, status=1).stderr


run(the_first_difference_is_named, only_the_offsets_that_both_have_are_compared, a_copy_that_has_deleted_all_records_is_not_equal,
    a_write_to_the_source_after_a_promotion_is_found,
    an_empty_copy_is_awaited_with_a_progress_bar_and_is_not_equal, compaction_may_remove_only_what_is_replaced,
    the_replacing_record_may_not_be_copied_yet, compaction_may_remove_aborted_records, a_running_mirror_is_equal, what_was_not_compared_is_no_success)
target.stop()
source.stop()

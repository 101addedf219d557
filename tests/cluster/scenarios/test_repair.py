#!/usr/bin/env -S PYTHONPATH=. python3
"""Replicas repair damaged batches from each other and never lose the records after the damage.  Tiered topics are refused."""
import contextlib
import glob
import os
import struct

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import GROUP, Routes, committed_offset
from tests.harness.batches import batch, parse_batches, raw_batches
from tests.harness.file_systems import can_evict, evict
from tests.harness.penstock import run

VALUES = [b"%04d" % i * 250 for i in range(40)]
HEADER, VALUE = 16, 100  # where a batch is damaged: the broker sees the first, only a CRC shows the second
SETTINGS = ["offsets.topic.num.partitions=1", "log.cleaner.backoff.ms=200", "penstock.log.scrub.interval.ms=1000",
            "penstock.log.append.mode=write" if can_evict() else "penstock.log.verify.reads=always"]  # mapped pages cannot be evicted
OFFSET_OUT_OF_RANGE, CORRUPT_MESSAGE, KAFKA_STORAGE_ERROR = 1, 2, 56


def create(topic: str, replicas: list[int], settings: dict[str, str] | None = None) -> None:
    routes.create(topic, [replicas], settings)


def produce(topic: str, value: bytes, key: bytes = b"k") -> None:
    eventually(lambda: routes.to(routes.leader(topic, 0)).produce(topic, batch([value], keys=[key]))[0] == 0)


def filled(topic: str, replicas: list[int], settings: dict[str, str] | None = None) -> bytes:
    """Returns the bytes of the healthy segment."""
    create(topic, replicas, settings)
    for value in VALUES:
        produce(topic, value, value[:4])
    return stored(replicas[0], topic)


def first_segment(node: int, topic: str) -> str:
    return os.path.join(cluster.brokers[node].dir, topic + "-0", "0" * 20 + ".log")


def positions(data: bytes) -> list[int]:
    """Returns where each batch begins and where the last one ends. An active segment may continue with zeros."""
    return [0, *(raw.position + len(raw.data) for raw in raw_batches(data))]


def stored(node: int, topic: str) -> bytes:
    with open(first_segment(node, topic), "rb") as f:
        data = f.read()
    return data[:positions(data)[-1]]


def damage(node: int, topic: str, index: int, at: int) -> None:
    data = stored(node, topic)
    position = positions(data)[index] + at
    with open(first_segment(node, topic), "r+b") as f:
        f.seek(position)
        f.write(bytes([data[position] ^ 0x40]))


def logged(node: int, event: str, topic: str) -> bool:
    return " %s topic=%s " % (event, topic) in cluster.brokers[node].text()


def in_sync(topic: str) -> set[int]:
    return set(routes.ask_any("Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"][0]["isrNodes"])


def read(node: int, topic: str, offset: int) -> int:
    """Fetches one batch as a consumer, from the disk of any replica.  Returns the error code."""
    with contextlib.suppress(FileNotFoundError):
        evict(first_segment(node, topic))
    response = routes.ask(node, "Fetch", 11, {"replicaId": -1, "maxBytes": 1 << 20, "sessionEpoch": -1, "topics": [
        {"topic": topic, "partitions": [{"partition": 0, "currentLeaderEpoch": -1, "fetchOffset": offset, "partitionMaxBytes": 1}]}]})
    return response["responses"][0]["partitions"][0]["errorCode"]


def is_repaired(node: int, topic: str, offset: int, healthy: bytes) -> bool:
    read(node, topic, offset)
    return stored(node, topic) == healthy


def everything(topic: str) -> list[bytes]:
    return eventually(lambda: routes.to(routes.leader(topic, 0)).read_all(topic))


def reassign(topic: str, replicas: list[int]) -> None:
    response = routes.ask_any("AlterPartitionReassignments", 0, {"timeoutMs": 10000, "topics": [
        {"name": topic, "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]})
    assert response["responses"][0]["partitions"][0]["errorCode"] == 0, response


def a_follower_repairs_itself_after_a_read() -> None:
    healthy = filled("follower", [1, 2])
    damage(2, "follower", 3, HEADER)
    eventually(lambda: is_repaired(2, "follower", 3, healthy))
    produce("follower", b"more")
    eventually(lambda: in_sync("follower") == {1, 2})


def a_new_follower_waits_for_its_leaders_repair() -> None:
    healthy = filled("copied", [1, 2])
    damage(1, "copied", 20, VALUE)
    reassign("copied", [1, 2, 3])
    eventually(lambda: in_sync("copied") == {1, 2, 3} and stored(1, "copied") == healthy)
    assert stored(3, "copied") == healthy


def replicas_damaged_in_different_places_repair_each_other() -> None:
    healthy = filled("both", [1, 2])
    damage(1, "both", 5, VALUE)
    damage(2, "both", 6, VALUE)
    eventually(lambda: is_repaired(1, "both", 5, healthy) & is_repaired(2, "both", 6, healthy))
    assert everything("both") == VALUES


def damage_without_a_good_copy_costs_no_other_record() -> None:
    filled("lost", [1, 2])
    for node in 1, 2:
        damage(node, "lost", 5, VALUE)
    damaged = stored(1, "lost")
    eventually(lambda: [read(node, "lost", 5) for node in (1, 2)] and all(logged(node, "replica.repair.failed", "lost") for node in (1, 2)))
    eventually(lambda: read(1, "lost", 5) == CORRUPT_MESSAGE)
    produce("lost", b"more")
    assert stored(1, "lost") == stored(2, "lost") == damaged
    assert eventually(lambda: routes.to(routes.leader("lost", 0)).read_all("lost", offset=6))[:34] == VALUES[6:]


def a_kill_before_the_repair_truncates_nothing() -> None:
    healthy = filled("killed", [1, 2])
    damage(1, "killed", 5, VALUE)
    damage(2, "killed", 5, VALUE)
    eventually(lambda: [read(1, "killed", 5)] and logged(1, "replica.repair.failed", "killed"))
    cluster.brokers[1].kill()
    damage(2, "killed", 5, VALUE)  # the same bit again: this copy is healthy now
    routes.forget()
    cluster.brokers[1].start()
    assert len(stored(1, "killed")) == len(healthy)
    eventually(lambda: is_repaired(1, "killed", 5, healthy))
    assert everything("killed") == VALUES


def segments(node: int, topic: str) -> dict[str, bytes]:
    """Returns the closed segments by name."""
    found = {}
    for path in sorted(glob.glob(os.path.join(cluster.brokers[node].dir, topic + "-0", "*.log")))[:-1]:
        with open(path, "rb") as f:
            found[os.path.basename(path)] = f.read()
    return found


def with_three_closed_segments(topic: str) -> dict[str, bytes]:
    create(topic, [1, 2], {"segment.bytes": "1048576"})
    for i in range(7):
        produce(topic, b"%d" % i * 400000)
    for node in 1, 2:
        eventually(lambda: is_in_manifest(node, topic, 6))
    return segments(1, topic)


def is_in_manifest(node: int, topic: str, offset: int) -> bool:
    with open(os.path.join(cluster.brokers[node].dir, topic + "-0", ".manifest.deleted")) as f:
        return "\n%d " % offset in f.read()


def the_scrub_repairs_a_follower_that_nobody_reads() -> None:
    healthy = with_three_closed_segments("scrubbed")
    damage(2, "scrubbed", 1, VALUE)
    os.unlink(os.path.join(cluster.brokers[2].dir, "scrubbed-0", sorted(healthy)[2]))
    eventually(lambda: segments(2, "scrubbed") == healthy)


def replicas_that_lost_different_segments_repair_each_other() -> None:
    healthy = with_three_closed_segments("holes")
    cluster.brokers[1].kill()
    os.unlink(first_segment(1, "holes"))
    os.truncate(os.path.join(cluster.brokers[2].dir, "holes-0", sorted(healthy)[1]), 0)
    eventually(lambda: logged(2, "replica.repair.failed", "holes"))
    assert read(2, "holes", 2) == KAFKA_STORAGE_ERROR  # the absent replica may have the records, so consumers retry
    routes.forget()
    cluster.brokers[1].start()
    eventually(lambda: segments(1, "holes") == segments(2, "holes") == healthy, 90)
    assert len(everything("holes")) == 7
    eventually(lambda: in_sync("holes") == {1, 2})


def a_segment_lost_with_the_manifest_is_repaired() -> None:
    healthy = with_three_closed_segments("unlisted")
    cluster.brokers[1].kill()
    for name in sorted(healthy)[1], ".manifest.deleted":
        os.unlink(os.path.join(cluster.brokers[1].dir, "unlisted-0", name))
    routes.forget()
    cluster.brokers[1].start()
    eventually(lambda: segments(1, "unlisted") == healthy, 90)
    assert len(everything("unlisted")) == 7
    eventually(lambda: in_sync("unlisted") == {1, 2})


def oldest_segments_that_no_replica_has_are_skipped() -> None:
    """Broker 1 lacks more than broker 2, and broker 3 begins with nothing."""
    names = sorted(with_three_closed_segments("pruned"))
    for node, count in (2, 1), (1, 2):
        cluster.brokers[node].stop()
        for name in names[:count]:
            os.unlink(os.path.join(cluster.brokers[node].dir, "pruned-0", name))
    routes.forget()
    cluster.brokers[1].start()
    reassign("pruned", [1, 2, 3])
    eventually(lambda: cluster.brokers[1].text().count(" replica.repair.failed topic=pruned ") > 2, 90)
    assert " log.start.missing " not in cluster.brokers[1].text()  # the absent replica may have the records
    cluster.brokers[2].start()
    eventually(lambda: in_sync("pruned") == {1, 2, 3}, 120)
    for node in 1, 2, 3:
        eventually(lambda node=node: [read(node, "pruned", offset) for offset in (1, 2, 6)] == [OFFSET_OUT_OF_RANGE, 0, 0], 90)


def compaction_continues_after_a_repair() -> None:
    filled("compacted", [2, 3], {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "segment.bytes": "1048576"})
    damage(3, "compacted", 5, VALUE)
    for _ in range(25):
        produce("compacted", b"x" * 50000, b"0007")
    eventually(lambda: logged(3, "replica.repaired", "compacted") and len(stored(3, "compacted")) < 200000)
    assert [value for _, _, value in parse_batches(stored(3, "compacted"))][:39] == VALUES[:7] + VALUES[8:]


def a_coordinator_loads_the_repaired_offsets() -> None:
    routes.ask_coordinator("g", GROUP, "OffsetCommit", 7, {"groupId": "g", "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [
        {"name": "both", "partitions": [{"partitionIndex": 0, "committedOffset": 7, "committedLeaderEpoch": -1}]}]},
        lambda response: response["topics"][0]["partitions"][0]["errorCode"])
    first = routes.coordinator("g", GROUP)
    eventually(lambda: len(in_sync("__consumer_offsets")) == 3 and len({stored(node, "__consumer_offsets") for node in (1, 2, 3)}) == 1)
    at = stored(first, "__consumer_offsets").index(struct.pack(">qi", 7, -1)) + 7
    for node in {1, 2, 3} - {first}:
        damage(node, "__consumer_offsets", 0, at)
    cluster.brokers[first].stop()
    routes.forget()
    cluster.brokers[first].start()
    assert eventually(lambda: committed_offset(routes, "g", "both"), 90) == 7


def a_replica_that_cannot_be_opened_may_leave_and_return() -> None:
    healthy, node = filled("unopened", [1, 2]), cluster.brokers[2]
    node.stop()
    with open(node.dir + "/unopened-0/partition.metadata", "w") as f:
        f.write("damaged")
    routes.forget()
    node.start()
    for replicas in [1, 3], [1, 2]:
        routes.ask_any("AlterPartitionReassignments", 0, {"timeoutMs": 30000, "topics": [
            {"name": "unopened", "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]})
        eventually(lambda replicas=replicas: in_sync("unopened") == set(replicas) and glob.glob(node.dir + "/unopened-0.*-stray/*.log"))
    assert stored(2, "unopened") == healthy


def a_tiered_topic_gets_no_log() -> None:
    create("tiered", [1], {"remote.storage.enable": "true"})
    eventually(lambda: logged(1, "topic.tiered", "tiered"))
    assert not glob.glob(os.path.join(cluster.brokers[1].dir, "tiered-*"))


def apache_kafka_supplies_the_batches() -> None:
    cluster.add_apache(4)
    healthy = filled("mixed", [1, 4])
    eventually(lambda: in_sync("mixed") == {1, 4})
    damage(1, "mixed", 5, VALUE)
    eventually(lambda: is_repaired(1, "mixed", 5, healthy))


cluster = Cluster()
with open(cluster.controllers[0].config, "a") as config:
    config.write("remote.log.storage.system.enable=true\n")
with cluster:
    for node_id in 1, 2, 3:
        cluster.add(node_id, SETTINGS).start()
    routes = Routes(cluster)
    run(oldest_segments_that_no_replica_has_are_skipped, a_follower_repairs_itself_after_a_read, a_new_follower_waits_for_its_leaders_repair,
        replicas_damaged_in_different_places_repair_each_other, damage_without_a_good_copy_costs_no_other_record,
        a_kill_before_the_repair_truncates_nothing, the_scrub_repairs_a_follower_that_nobody_reads,
        replicas_that_lost_different_segments_repair_each_other, a_segment_lost_with_the_manifest_is_repaired,
        compaction_continues_after_a_repair, a_coordinator_loads_the_repaired_offsets, a_tiered_topic_gets_no_log,
        a_replica_that_cannot_be_opened_may_leave_and_return, apache_kafka_supplies_the_batches)

"""On a disk without free bytes or inodes, the broker starts, and retention, compaction and deletion free space.

Each case fills the same disk several times, so it also needs the reserve to come back. Needs root."""
import contextlib
import itertools
import os
import re
import shutil
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, command, enter_mount_namespace
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, left_out, run, wait_for
from tests.harness.transactions import Producer

EARLIEST, RECORDS = -2, 60
DATA = batch([bytes(100000)], keys=[b"same"])
try:
    enter_mount_namespace()
except Unavailable as why:
    print(why)
    sys.exit(77)


def start_on(disk, *settings):
    broker = Broker(os.path.basename(disk.path) + "-data", ["offsets.topic.num.partitions=1", "log.cleaner.backoff.ms=100", *settings])
    broker.dir = disk.path + "/data"
    return broker.start()


def fill_until_freed(broker, disk, free):
    """Another program takes all space, and `free` makes the broker give up a topic's 6 MB."""
    def is_full():
        disk.fill()
        return broker.client().produce("probe", DATA)[0] != 0 and broker.text().rfind(" log.dir.full ") > broker.text().rfind(" log.dir.space ")

    wait_for(is_full, "a full disk", 60)
    disk.fill()
    free(broker.client())
    wait_for(lambda: broker.client().produce("probe", batch([b"x"]))[0] == 0, "room on " + disk.path, 60)


def free_space_in_every_way(kind):
    try:
        disk = Disk(kind, 300 if kind == "xfs" else 128, kind)
    except Unavailable as why:
        return left_out(str(why))
    broker = start_on(disk)
    client = broker.client()
    create(client, "probe")
    for topic in "expired", "compacted", "emptied", "deleted":
        create(client, topic)
        assert all(client.produce(topic, DATA)[0] == 0 for _ in range(RECORDS))
    broker.restart()  # which frees the blocks that were allocated ahead
    fill_until_freed(broker, disk, lambda client: alter(client, TOPIC, "expired", {"retention.ms": "1"}))
    for _ in range(5):
        broker.kill()
        disk.fill()
        broker.start()
    fill_until_freed(broker, disk, lambda client: alter(client, TOPIC, "compacted", {"cleanup.policy": "compact"}))
    fill_until_freed(broker, disk, lambda client: client.delete_records("emptied", -1))
    fill_until_freed(broker, disk, lambda client: client.delete_topic("deleted"))
    wait_for(lambda: Path(broker.dir, ".reserve").stat().st_size == 2 << 20, "the whole reserve", 60)
    client = broker.restart().client()
    assert client.list_offset("expired", EARLIEST)[2] == client.list_offset("emptied", EARLIEST)[2] == RECORDS
    assert len(client.read_all("compacted", offset=RECORDS - 1, check_crc=False)) == 1
    assert "offline" not in broker.text() and " log.loss " not in broker.text(), broker.text()[-3000:]
    return broker.stop()


def space_is_freed_on_ext4_and_xfs():
    with ThreadPoolExecutor() as pool:
        list(pool.map(free_space_in_every_way, ["ext4", "xfs"]))


def a_log_that_has_lost_its_end_frees_space():
    disk = Disk("short", 128)
    broker = start_on(disk)
    client = broker.client()
    create(client, "probe")
    create(client, "short")
    assert all(client.produce("short", DATA)[0] == 0 for _ in range(RECORDS))
    broker.stop()
    os.truncate(broker.dir + "/short-0/%020d.log" % 0, (RECORDS - 1) * len(DATA))
    disk.fill()
    broker.start()
    fill_until_freed(broker, disk, lambda client: alter(client, TOPIC, "short", {"retention.ms": "1"}))
    assert broker.has_logged("log.end.missing")
    broker.kill()


def commits_use_all_free_space_and_the_status_names_the_topics():
    disk = Disk("commits", 32)
    broker = start_on(disk, "penstock.log.cleanup.paused=true", "penstock.log.append.mode=write")
    client = GroupClient(broker.port)
    create(client, "events")
    create(client, "orders", partitions=2)
    client.find_coordinator("billing")
    assert client.commit("billing", {("events", 0): 0}) == 0
    assert all(client.produce("orders", batch([bytes(200000)]), partition)[0] == 0 for partition in (0, 1))
    request = {"groupId": "billing", "generationIdOrMemberEpoch": -1,
               "topics": [{"name": "events", "partitions": [{"partitionIndex": 0, "committedOffset": 1, "committedMetadata": "m" * 4000}]}]}

    def commit():
        return ask(client, "OffsetCommit", 7, request)["topics"][0]["partitions"][0]["errorCode"]

    with open(disk.path + "/other", "wb") as other:
        os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(disk.path).free - 300000)
    broker.wait_for_event(" log.dir.full ")
    assert commit() == 0 and any(commit() for _ in range(200))
    assert shutil.disk_usage(disk.path).free < 8192 and Path(broker.dir, ".reserve").stat().st_size > 600000
    status = subprocess.run([BUILD + "/penstock", "cluster", "status", "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True, timeout=60)
    assert "largest topics: orders (0.4 MB), __consumer_offsets (" in status.stdout and "records delete orders" in status.stdout, status
    broker.kill()


def a_group_may_fill_the_last_block_of_its_log():
    disk = Disk("block", 32)
    broker = start_on(disk, "group.initial.rebalance.delay.ms=0")
    client = GroupClient(broker.port)
    create(client, "events")
    client.find_coordinator("billing")
    assert client.commit("billing", {("events", 0): 0}) == 0
    disk.fill()
    broker.wait_for_event(" log.dir.full ")
    assert client.commit("billing", {("events", 0): 1}) == 0
    error, generation, _, _, member, _ = client.join("billing", session=300000)
    assert error == 0 and client.sync("billing", generation, member, {member: b"all"}) == (0, b"all")
    broker.kill()


def a_broker_without_inodes_starts_and_frees_some():
    disk, numbers = Disk("inodes", 64), itertools.count()
    command("mount", "-o", "remount,nr_inodes=150", disk.path)

    def take_all_inodes():
        with contextlib.suppress(OSError):
            for number in numbers:
                Path(disk.path, str(number)).touch()

    broker = start_on(disk)
    client = broker.client()
    create(client, "expired")
    create(client, "deleted", partitions=20)
    assert client.produce("expired", DATA)[0] == 0
    assert "space" in client.create_topic("too-many", 40)[1]
    for _ in range(6):
        broker.kill()
        take_all_inodes()
        client = broker.start().client()
    take_all_inodes()
    assert alter(client, TOPIC, "expired", {"retention.ms": "1"})[0] == 0
    wait_for(lambda: client.list_offset("expired", EARLIEST)[2] == 1, "retention", 60)
    take_all_inodes()
    client.delete_topic("deleted")
    wait_for(lambda: client.create_topic("new")[0] == 0, "free inodes", 60)
    broker.kill()


def deleted_records_stay_deleted_after_a_kill():
    disk = Disk("deletion", 32)
    broker = start_on(disk, "penstock.log.append.mode=write")
    client = broker.client()
    create(client, "t")
    assert client.produce("t", batch([b"deleted", b"kept"]))[0] == 0
    disk.fill()
    broker.cli("records", "delete", "t", "-p", "0", "-o", "1")
    assert broker.restart().client().list_offset("t", EARLIEST)[2] == 1
    broker.kill()


def deletions_that_free_nothing_leave_room_for_those_that_do():
    disk, count = Disk("deletions", 32), 200  # their manifests are larger than the reserve
    broker = start_on(disk, "penstock.log.append.mode=write")
    client = broker.client()
    create(client, "wide", partitions=count)
    create(client, "large")
    assert all(client.produce("wide", batch([b"deleted", b"kept"]), index)[0] == 0 for index in range(count))
    assert all(client.produce("large", DATA)[0] == 0 for _ in range(RECORDS))
    client = broker.restart().client()
    disk.fill()
    broker.wait_for_event(" log.dir.full ")
    disk.fill()
    partitions = [{"partitionIndex": index, "offset": 1} for index in range(count)]
    ask(client, "DeleteRecords", 2, {"topics": [{"name": "wide", "partitions": partitions}], "timeoutMs": 30000})
    assert Path(broker.dir, ".reserve").stat().st_size > 300000
    assert client.delete_records("large", -1) == (0, RECORDS)
    wait_for(lambda: shutil.disk_usage(disk.path).free > 2 << 20, "room", 60)
    broker.kill()


def commits_that_took_the_last_byte_are_compacted():
    disk = Disk("offsets", 32)
    broker = start_on(disk, "penstock.log.cleanup.paused=true", "penstock.log.append.mode=write")
    client = GroupClient(broker.port)
    create(client, "events")
    client.find_coordinator("billing")
    with open(disk.path + "/other", "wb") as other:
        os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(disk.path).free - (1 << 20))

    def commit(offset):
        partitions = [{"partitionIndex": 0, "committedOffset": offset, "committedMetadata": "m" * 4000}]
        request = {"groupId": "billing", "generationIdOrMemberEpoch": -1, "topics": [{"name": "events", "partitions": partitions}]}
        return ask(client, "OffsetCommit", 7, request)["topics"][0]["partitions"][0]["errorCode"]

    wait_for(lambda: commit(0) == 0, "the coordinator")
    refused = next(offset for offset in itertools.count(1) if commit(offset) != 0)
    broker.kill()
    disk.fill()
    broker = start_on(disk)
    client = GroupClient(broker.port)
    wait_for(lambda: shutil.disk_usage(disk.path).free > 500000 and client.produce("events", batch([b"x"]))[0] == 0, "the compaction")
    assert client.committed("billing")["events", 0][0] == refused - 1
    broker.kill()


def compactions_that_free_nothing_leave_half_of_the_held_files():
    disk, count = Disk("useless", 32), 150  # the files of their rolls and rounds are larger than the reserve
    broker = start_on(disk, "penstock.log.append.mode=write")
    client = broker.client()
    create(client, "probe")
    create(client, "large")
    create(client, "wide", {"cleanup.policy": "compact"}, partitions=count)
    assert all(client.produce("wide", batch([bytes(40000)], keys=[b"only"]), index)[0] == 0 for index in range(count))
    assert all(client.produce("large", DATA)[0] == 0 for _ in range(RECORDS))
    wait_for(lambda: disk.fill() or broker.has_logged("log.compaction.failed"), "a round without room", 60)
    assert min(map(int, re.findall(r"left_bytes=(\d+)", broker.text()))) > 300000
    fill_until_freed(broker, disk, lambda client: alter(client, TOPIC, "large", {"retention.ms": "1"}))
    broker.kill()


def starts_leave_the_held_files_alone():
    disk = Disk("held", 32)
    broker = start_on(disk, "penstock.log.append.mode=write")
    client = broker.client()
    create(client, "t")
    assert client.produce("t", DATA)[0] == 0
    for _ in range(3):
        broker.kill()
        disk.fill()
        broker.start()
    assert "reserved space is released" not in broker.text()
    broker.kill()


def a_start_writes_the_copy_of_the_metadata_again():
    disk = Disk("copy", 32)
    broker = start_on(disk)
    broker.kill()
    os.remove(broker.dir + "/metadata.copy")
    disk.fill()
    assert not broker.start().has_logged("metadata.unprotected") and Path(broker.dir, "metadata.copy").exists()
    broker.kill()


def an_unopened_log_that_the_backup_lacks_goes_only_if_the_disk_is_full():
    disk = Disk("unsaved", 32)
    os.mkdir(disk.path + ".bucket")
    broker = start_on(disk, "penstock.tier.url=file://%s.bucket" % disk.path, "penstock.tier.backup=true")
    for topic in "kept", "removed":
        create(broker.client(), topic)
        assert broker.client().produce(topic, batch([b"the only copy"]))[0] == 0
    broker.kill()
    for topic in "kept", "removed":
        Path(broker.dir, topic + "-0/partition.metadata").write_text("damaged")
    assert broker.start().client().delete_topic("kept") == 0
    broker.wait_for_event(" partition.deleted topic=kept ")
    disk.fill()
    assert broker.wait_for_event(" log.dir.full ").client().delete_topic("removed") == 0
    wait_for(lambda: not list(Path(broker.dir).glob("removed-*")), "the folder to go")
    assert [b"the only copy" in path.read_bytes() for path in Path(broker.dir).glob("kept-0.*-stray/*.log")] == [True]
    broker.kill()


def a_broker_whose_held_files_are_empty_starts_and_deletes_a_topic():
    for kind in "ext4", "xfs":
        try:
            disk = Disk("empty-" + kind, 300 if kind == "xfs" else 128, kind)
        except Unavailable as why:
            return left_out(str(why))
        broker = start_on(disk, "transaction.state.log.num.partitions=1", "penstock.log.append.mode=write")
        client = broker.client()
        create(client, "probe")
        create(client, "large")
        producer = Producer(client, "app")
        assert producer.send("large", [b"aborted"])[0] == 0 and producer.end(False) == 0
        assert all(client.produce("large", DATA)[0] == 0 for _ in range(RECORDS))
        broker.kill()
        os.truncate(broker.dir + "/.reserve", 0)
        disk.sync()
        disk.fill()
        fill_until_freed(broker.start(), disk, lambda client: client.delete_topic("large"))
        broker.kill()
    return None


run(space_is_freed_on_ext4_and_xfs, commits_use_all_free_space_and_the_status_names_the_topics, a_broker_without_inodes_starts_and_frees_some,
    a_log_that_has_lost_its_end_frees_space, a_group_may_fill_the_last_block_of_its_log, deleted_records_stay_deleted_after_a_kill,
    deletions_that_free_nothing_leave_room_for_those_that_do, commits_that_took_the_last_byte_are_compacted,
    compactions_that_free_nothing_leave_half_of_the_held_files, starts_leave_the_held_files_alone,
    a_start_writes_the_copy_of_the_metadata_again, a_broker_whose_held_files_are_empty_starts_and_deletes_a_topic,
    an_unopened_log_that_the_backup_lacks_goes_only_if_the_disk_is_full)

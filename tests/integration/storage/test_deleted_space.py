"""What a full disk answers to an idempotent producer, and what becomes of the space of deleted records. Needs root."""
import json
import os
import re
import shutil
import sys

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.full_disks import run_printed
from tests.harness.penstock import Broker, run, wait_for

OUT_OF_ORDER_SEQUENCE, STORAGE_ERROR = 45, 56
DATA = batch([bytes(500000)])


def start_on(disk: Disk, *settings: str) -> Broker:
    broker = Broker(os.path.basename(disk.path) + "-data", ["penstock.log.append.mode=write", "log.segment.delete.delay.ms=3600000", *settings])
    broker.dir = disk.path + "/data"
    return broker.start()


def printed(broker: Broker, words: str) -> str:
    done = run_printed("penstock %s -b 127.0.0.1:%d" % (words, broker.port))
    assert done.returncode == 0, done
    return done.stdout + done.stderr


def a_full_disk_gives_no_sequence_error() -> None:
    disk = Disk("sequences", 32)
    broker = start_on(disk)
    client = broker.client()

    def send(sequence: int) -> tuple[int, int]:
        return tuple(client.produce("t", batch([b"x"], producer=(7, 0, sequence)))[:2])

    create(client, "t")
    assert send(0) == (0, 0) and send(2)[0] == OUT_OF_ORDER_SEQUENCE
    disk.fill()
    broker.wait_for_event(" log.dir.full ")
    assert "penstock.log.dir.retention.bytes=80%" in run_printed("penstock cluster status -b 127.0.0.1:%d" % broker.port).stdout
    assert [send(1)[0], send(2)[0]] == [STORAGE_ERROR] * 2
    assert send(0) == (0, 0), "a duplicate is still acknowledged"
    disk.free()
    broker.wait_for_event(" log.dir.space ")
    assert send(2)[0] == OUT_OF_ORDER_SEQUENCE, "a client whose batch has expired needs this error"
    assert [send(1), send(2)] == [(0, 1), (0, 2)]
    broker.kill()


def a_limit_that_is_set_is_not_advised() -> None:
    disk = Disk("limited", 32)
    broker = start_on(disk, "penstock.log.dir.retention.bytes=80%")
    create(broker.client(), "t")
    disk.fill()
    broker.wait_for_event(" log.dir.full ")
    text = run_printed("penstock cluster status -b 127.0.0.1:%d" % broker.port).stdout
    assert "look for other files first" in text and "penstock.log.dir.retention.bytes" not in text, text
    broker.kill()


def the_commands_name_the_space_that_deleted_records_hold() -> None:
    broker = start_on(Disk("named", 32))
    client = broker.client()
    for topic in "emptied", "kept":
        create(client, topic, partitions=2)
        assert all(client.produce(topic, DATA, partition)[0] == 0 for partition in (0, 0, 1))
    text = printed(broker, "records delete emptied -p 0 -o 1")
    assert "still hold 0.5 MB" in text and "are deleted, but keeps" in text, text
    assert "still hold 1.5 MB" in printed(broker, "records delete emptied -p all -o all")
    assert printed(broker, "records delete emptied -p all -o all -q") == ""
    assert printed(broker, "records delete kept -p 0 -o 0") == "kept 0 now starts at 0\n"
    assert re.search(r"DELETED\nemptied .* 1.5 MB\n", printed(broker, "du emptied")) and "DELETED" not in printed(broker, "du kept")
    assert client.produce("emptied", DATA)[0] == 0
    usage = json.loads(printed(broker.restart(), "du emptied -J"))
    assert (usage["bytes"], usage["deleted_bytes"]) == (4 * len(DATA), 3 * len(DATA)), usage
    broker.kill()


def a_deletion_frees_all_partitions_although_the_first_have_made_room() -> None:
    disk, count = Disk("freed", 32), 20
    broker = start_on(disk)
    client = broker.client()
    create(client, "wide", partitions=count)
    assert all(client.produce("wide", DATA, partition)[0] == 0 for partition in range(count))
    disk.fill()
    broker.wait_for_event(" log.dir.full ")
    for partition in range(count // 2):
        printed(broker, "records delete wide -p %d -o all" % partition)
    broker.wait_for_event(" log.dir.space ")
    assert "still hold" not in printed(broker, "records delete wide -p all -o all")
    wait_for(lambda: shutil.disk_usage(disk.path).free > (count - 2) * len(DATA), "the space of all partitions", 60)
    broker.kill()


try:
    enter_mount_namespace()
except Unavailable as why:
    print(why)
    sys.exit(77)
run(a_full_disk_gives_no_sequence_error, a_limit_that_is_set_is_not_advised, the_commands_name_the_space_that_deleted_records_hold,
    a_deletion_frees_all_partitions_although_the_first_have_made_room)

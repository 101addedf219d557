"""File systems whose reported space is not what they can store: a thin volume that fails a sync, a quota, and tmpfs without a size. Needs root."""
import contextlib
import os
import subprocess
import sys
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.file_systems import Disk, ThinDisk, Unavailable, enter_mount_namespace
from tests.harness.groups import GroupClient
from tests.harness.penstock import BUILD, Broker, left_out, run, wait_for
from tests.harness.transactions import read_committed

LARGE = b"x" * 300000  # the log syncs itself for such a batch, and a small one goes through the journal


def send(broker, value):
    assert broker.client().produce("t", batch([value]))[0] == 0


def commit(broker, group, partitions):
    client = GroupClient(broker.port)
    client.find_coordinator(group)
    assert client.commit(group, {("wide", partition): 1 for partition in range(partitions)}) == 0


def change_settings(broker, number):
    assert alter(broker.client(), TOPIC, "wide", {"leader.replication.throttled.replicas": ",".join("%d:%d" % (n, number) for n in range(3000))})[0] == 0


WRITES = {"records": ("t-0", lambda broker, _: send(broker, LARGE)),
          "commits": ("__consumer_offsets-0", lambda broker, _: commit(broker, "g" * 20000, 10)),
          "metadata": ("__cluster_metadata-0", change_settings)}


def fail_a_sync_and_go_on(kind, what):
    folder, write = WRITES[what]
    disk = ThinDisk(kind + what, kind)
    broker = Broker(kind + what + ".broker", ["offsets.topic.num.partitions=1", "log.retention.ms=-1"])
    broker.dir = disk.path + "/data"
    create(broker.start().client(), "t")
    create(broker.client(), "wide", {}, 10)
    send(broker, b"first")
    send(broker, b"journaled")
    commit(broker, "small", 1)
    with disk.exhausted():
        with contextlib.suppress(AssertionError, Closed, ConnectionError):
            for number in range(100):  # the first ones may fit into blocks that were allocated in advance
                disk.pool.fill()
                write(broker, number)
        wait_for(lambda: " ERROR " in broker.text(), "a failed sync of %s on %s" % (what, kind))
        broker.kill()
    for path in Path(broker.dir).glob("*/*.log"):  # an error that the broker has not seen yet would fail one start
        with path.open("rb") as file, contextlib.suppress(OSError):
            os.fdatasync(file.fileno())
    send(broker.start(), b"last")
    commit(broker, "small", 2)
    values = read_committed(broker.client(), "t")
    assert values[:2] + values[-1:] == [b"first", b"journaled", b"last"]
    broker.stop()
    cached = {path: path.read_bytes() for path in Path(broker.dir).glob("*/*.log")}
    disk.unmount()
    disk.mount()
    assert [path for path, content in cached.items() if path.read_bytes() != content] == []
    assert any(folder in line for line in broker.text().splitlines() if " log.rewritten " in line), "the case has lost no write"
    assert read_committed(broker.start().client(), "t") == values
    broker.stop()
    disk.unmount()


def a_restart_writes_again_what_a_failed_sync_has_left_in_the_cache():
    for kind in "ext4", "xfs":
        try:
            for what in WRITES:
                fail_a_sync_and_go_on(kind, what)
        except Unavailable as why:
            left_out(str(why))


def a_file_system_without_a_size_takes_topics():
    broker = Broker("unlimited")
    broker.dir = Disk("unlimited", 0).path + "/data"
    create(broker.start().client(), "t")
    send(broker, LARGE)
    assert "all is well" in broker.cli("cluster", "status")
    broker.stop()


def a_hidden_quota_counts_as_full_until_it_is_raised():
    broker = Broker("quota", ["penstock.log.append.mode=write"], faults=True)
    broker.dir = Disk("quota.disk", 64).path + "/data"
    create(broker.start().client(), "t")
    send(broker, b"first")
    broker.fail("pwritev", "/t-0/*.log", "ENOSPC")
    assert broker.client().produce("t", batch([b"refused"]))[0] != 0
    broker.wait_for_event(" log.dir.full ")
    command = [BUILD + "/penstock", "cluster", "status", "-b", "127.0.0.1:%d" % broker.port]
    status = subprocess.run(command, text=True, capture_output=True, timeout=60).stdout
    assert "check its quota" in status and "other files" not in status and "80%" not in status, status
    broker.work()
    send(broker, b"last")
    broker.wait_for_event(" log.dir.space ")
    assert read_committed(broker.client(), "t") == [b"first", b"last"]
    broker.stop()


try:
    enter_mount_namespace()
except Unavailable as why:
    print(why)
    sys.exit(77)
run(a_file_system_without_a_size_takes_topics, a_hidden_quota_counts_as_full_until_it_is_raised,
    a_restart_writes_again_what_a_failed_sync_has_left_in_the_cache)

"""Health shows lost and stray folders, unenforced ACLs and a lack of inodes, and its advice works on a disk that another program has filled."""
import contextlib, itertools, os, shutil, subprocess
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, command, enter_mount_namespace
from tests.harness.http_api import AUTHORIZER
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, Broker, left_out, run, wait_for
from tests.harness.tables import table_rows
from tests.harness.teams import grant


def fails(broker, check):
    return scrape(broker)['penstock_health_problems{check="%s"}' % check] > 0


def status(broker):
    return subprocess.run([BUILD + "/penstock", "cluster", "status", "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True,
                          timeout=60).stdout


def lost_and_stray_folders_are_reported():
    broker = Broker("folders", http=True).start()
    assert broker.client().create_topic("t")[0] == 0 and broker.client().produce("t", batch([b"v"]))[0] == 0
    broker.stop()
    os.rename(broker.dir + "/t-0", broker.dir + "/unknown-0")
    text = status(broker.start())
    stray, = Path(broker.dir).glob("*-stray")
    assert "such as t-0" in text and "`penstock recover --discard %s`" % stray in text, text
    assert fails(broker, "partition_lost") and fails(broker, "stray_folders")
    assert ["(stray folders)", str(len(batch([b"v"]))), "0"] in table_rows(broker.cli("du", "-B"), "TOPIC")
    shutil.rmtree(stray)
    wait_for(lambda: not fails(broker, "stray_folders"), "the next sweep", 60)
    assert fails(broker.restart(), "partition_lost"), "a loss stays until it is dismissed"
    broker.stop()


def acls_without_an_authorizer_are_reported():
    broker = Broker("acls", [AUTHORIZER, "super.users=User:ANONYMOUS"], http=True).start()
    grant(broker.client(), "alice", "READ Topic t")
    assert "ACLs" not in status(broker)
    broker.settings.append("authorizer.class.name=")
    text = status(broker.restart())
    assert "warning: 1 broker does not enforce the stored ACLs" in text and fails(broker, "acls_unenforced"), text
    assert "not enforce the stored ACLs" in str(broker.get("/overview"))
    broker.stop()


def on_a_small_disk(name):
    disk, broker = Disk(name + "-disk", 64), Broker(name, http=True)
    broker.dir = disk.path + "/data"
    return disk, broker.start()


def a_lack_of_inodes_is_reported():
    if no_mounts:
        return left_out(no_mounts)
    disk, broker = on_a_small_disk("inodes")
    command("mount", "-o", "remount,nr_inodes=100", disk.path)
    assert not fails(broker, "no_inodes") and not fails(broker, "inodes_low")
    os.mkdir(disk.path + "/other")
    with contextlib.suppress(OSError):
        for number in itertools.count():
            Path(disk.path, "other", str(number)).touch()
    assert "out of inodes" in status(broker) and fails(broker, "no_inodes")
    command("mount", "-o", "remount,nr_inodes=1000", disk.path)
    for number in range(850):
        Path(disk.path, "other", "more%d" % number).touch()
    assert "of 1000 inodes left" in status(broker) and fails(broker, "inodes_low") and not fails(broker, "no_inodes")
    assert "10 % free inodes" in str(broker.get("/overview"))
    inodes = {name.split("{")[0]: value for name, value in scrape(broker).items()}
    assert inodes["penstock_log_dir_total_inodes"] == 1000 and 8 < inodes["penstock_log_dir_free_inodes"] < 100
    shutil.rmtree(disk.path + "/other")
    assert not fails(broker, "no_inodes") and not fails(broker, "inodes_low")
    broker.stop()


def the_metadata_changes_on_a_full_disk():
    if no_mounts:
        return left_out(no_mounts)
    disk, broker = on_a_small_disk("full")

    def fill():
        with contextlib.suppress(OSError), open(disk.path + "/other", "ab", buffering=0) as other:
            while True:
                other.write(bytes(1 << 16))

    assert broker.client().create_topic("t")[0] == 0
    for number in range(12):  # more than the blocks that are allocated ahead
        fill()
        broker.cli("configs", "set", "-t", "t", "leader.replication.throttled.replicas=" + ",".join("%d:%d" % (i, number) for i in range(2000)))
    assert broker.has_logged("metadata.reserve")
    broker.kill()
    fill()
    broker.start()
    fill()
    broker.cli("topics", "delete", "t")
    assert not fails(broker, "metadata_unprotected")
    broker.kill()


no_mounts = None
try:
    enter_mount_namespace()
except Unavailable as why:
    no_mounts = str(why)
run(lost_and_stray_folders_are_reported, acls_without_an_authorizer_are_reported, a_lack_of_inodes_is_reported,
    the_metadata_changes_on_a_full_disk)

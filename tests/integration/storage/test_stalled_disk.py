"""A stalled disk is noticed, stops only its own partitions, and loses nothing.

The broker has one event loop, one worker and one syncer, so one thread that hangs would stop all. The file operations
of penstockd-faults hang for any user; fsfreeze needs root."""
import contextlib, os, re, subprocess
from pathlib import Path

from tests.harness.admin import BROKER, alter
from tests.harness.batches import batch
from tests.harness.client import Closed, produce_request
from tests.harness.file_systems import Disk, Unavailable, command, enter_mount_namespace
from tests.harness.mapping import produce_until_mapped
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, NOT_DURABLE, TMP, Broker, left_out, run, wait_for
from tests.harness.processes import thread_files

STALL_MS = 1000
ISOLATING_KERNEL = (6, 12)  # the oldest tested one on which a page fault locks only its own mapping
PARTITIONS = 300  # more than a pool can have threads


class Node(Broker):
    def __init__(self, name, slow_dir, *settings):
        super().__init__(name, ["num.network.threads=1", "num.io.threads=1",
                                "background.threads=1", "penstock.log.dirs.stall.ms=%d" % STALL_MS, *settings], http=True, faults=True)
        self.slow_dir, self.good_dir = slow_dir, self.dir
        self.dir = "%s,%s" % (self.good_dir, slow_dir)

    def cli(self, *words):
        return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % self.port], capture_output=True, text=True,
                              timeout=60)

    def create(self, topic, where, partitions=1, configs=()):
        other = self.good_dir if where == self.slow_dir else self.slow_dir
        assert alter(self.client(), BROKER, "1", {"cordoned.log.dirs": other})[0] == 0
        assert self.client().create_topic(topic, partitions, configs)[0] == 0
        assert os.path.isdir("%s/%s-0" % (where, topic))


def start_producing(client, topic, value, timeout_ms=600000, **more):
    """Does not wait for the response."""
    client.send_request("Produce", 3, produce_request(topic, batch([value], **more), timeout_ms=timeout_ms))
    return client


def outcome(client):
    """Returns the error, or None if the broker has closed the connection."""
    try:
        return client.read_produce(client.receive()[1])[0]
    except (Closed, ConnectionError):
        return None


def only_the_stalled_directory_waits(broker, stall, can_evict=False):
    broker.start().create("cold", broker.slow_dir)
    assert broker.client().produce("cold", batch([b"cold"]))[0] == 0
    broker.restart()  # syncs it
    broker.create("good", broker.good_dir, configs=[("flush.messages", "1")])
    broker.create("many", broker.slow_dir, PARTITIONS, [("flush.ms", "500")])
    for topic in "abcd":
        broker.create(topic, broker.slow_dir)
    sent = [b"old"]
    assert broker.client().produce("a", batch(sent))[0] == 0
    if "penstock.log.append.mode=write" not in broker.settings:
        produce_until_mapped(broker, broker.client(), "a", sent)
    early = [broker.client() for _ in range(3)]
    for partition in range(PARTITIONS):  # each leaves a sync for later
        assert early[0].produce("many", batch([b"v"]), partition)[0] == 0

    with stall():
        early = [start_producing(client, topic, b"early", timeout_ms=1) for client, topic in zip(early, "abc")]
        # On a busy machine, the log can already have a real stall that has ended.
        wait_for(lambda: " log.dir.stalled " in broker.text() and "stalled" in broker.readiness()[1], "the stall", 60)
        assert broker.readiness()[0] == 503
        assert [outcome(client) for client in early] == [None] * 3, "the clients of a stuck loop are told to connect again"
        late = [start_producing(broker.client(), "d", b"late", producer=(7 + i, 0, 0)) for i in range(8)]
        client = broker.client()
        assert client.produce("good", batch([b"meanwhile"])) == (0, 0) and client.read_all("good") == [b"meanwhile"]
        assert client.read_all("a") == sent, "cached records are still served"
        if can_evict:
            with open("%s/cold-0/%020d.log" % (broker.slow_dir, 0), "rb") as segment:
                os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert client.fetch("cold", 0) == (0, 1, b""), "a read that needs the disk waits"
        status = broker.cli("cluster", "status")
        assert status.returncode == 1 and "%s of broker 1  STALLED" % broker.slow_dir in status.stdout, status
        assert "stalled" in broker.cli("doctor", "-q").stdout and "stalled" in broker.get("/overview")["health"][0]["text"]
        metrics = scrape(broker)
        assert metrics['penstock_health_problems{check="dir_stalled"}'] == metrics['penstock_log_dir_stalled{dir="%s"}' % broker.slow_dir] == 1
        assert outcome(start_producing(broker.client(), "d", b"given up", timeout_ms=1)) is None

    assert [outcome(client) for client in late] == [0] * 8
    wait_for(lambda: broker.readiness() == (200, "ok\n") and " log.dir.responds " in broker.text(), "readiness")
    client = broker.client()
    assert client.produce("a", batch([b"after"]))[0] == 0 and client.read_all("cold") == [b"cold"]
    client = broker.restart().client()
    assert [value for value in client.read_all("a") if value != b"early"] == [*sent, b"after"]
    assert client.read_all("d") == [b"late"] * 8
    assert "offline" not in broker.text()
    broker.stop()


@contextlib.contextmanager
def holding(broker):
    broker.fail("*", broker.slow_dir, "HOLD")
    try:
        yield
    finally:
        broker.work()


def calls_that_hang():
    broker = Node("held", os.path.join(TMP, "slow"), "penstock.log.append.mode=write")
    only_the_stalled_directory_waits(broker, lambda: holding(broker))


def producers_go_on_while_only_syncs_hang():
    broker = Node("device", os.path.join(TMP, "hanging"), NOT_DURABLE).start()
    broker.create("cached", broker.slow_dir)
    broker.create("synced", broker.slow_dir, configs=[("flush.messages", "1")])
    broker.fail("fdatasync", broker.slow_dir, "HOLD")
    wait_for(lambda: " log.dir.stalled " in broker.text(), "the stall", 60)
    waiting = start_producing(broker.client(), "synced", b"v")
    assert [broker.client().produce("cached", batch([b"v"])) for _ in range(3)] == [(0, 0), (0, 1), (0, 2)]
    wait_for(lambda: broker.readiness()[0] == 200, "readiness")
    assert "STALLED" in broker.cli("cluster", "status").stdout
    broker.work()
    assert outcome(waiting) == 0
    broker.stop()


def folders_of(directory, topic):
    return sorted(name for name in os.listdir(directory) if name.startswith(topic + "-") and not name.endswith("-delete"))


def topics_are_created_beside_a_hanging_disk():
    """The disk hangs at the first folder, before the broker can know it. The second topic has the name of a deleted one."""
    broker = Node("creating", os.path.join(TMP, "sudden")).start()
    broker.create("again", broker.slow_dir)
    assert broker.client().produce("again", batch([b"old"]))[0] == 0
    broker.create("again-too", broker.good_dir)
    broker.stop()
    broker.start().cli("configs", "delete", "-n", "1", "cordoned.log.dirs")
    assert broker.client().delete_topic("again") == 0
    for topic, undo in ("first", broker.work), ("killed", broker.restart):
        broker.fail("*", broker.slow_dir, "HOLD")
        client = broker.client(60)
        for name in topic, "again":
            assert client.create_topic(name, 4)[0] == 0
            assert [client.produce(name, batch([b"v"]), partition) for partition in range(4)] == [(0, 0)] * 4
        assert len(folders_of(broker.good_dir, topic)) == 4 and not broker.has_logged("control.behind")
        if undo == broker.restart:
            broker.kill()
        broker.work()
        undo()
        assert broker.client().delete_topic("again") == 0
        broker.stop()  # waits for the abandoned creation
        assert not folders_of(broker.slow_dir, topic)
        assert [broker.start().client().read_all(topic, 0), broker.client().read_all(topic, 3)] == [[b"v"]] * 2
    broker.stop()


def listed_in_checkpoints(directory):
    return "".join(path.read_text() for path in Path(directory).glob("*-offset-checkpoint"))


def topics_are_deleted_beside_a_hanging_disk():
    """The periodic checkpoints hang too. No later creation may wait behind a deletion."""
    broker = Node("deleting", os.path.join(TMP, "deleting-slow"), "replica.high.watermark.checkpoint.interval.ms=50").start()
    for topic, where in ("early", broker.good_dir), ("late", broker.good_dir), ("stuck", broker.slow_dir), ("reused", broker.slow_dir):
        broker.create(topic, where)
        assert broker.client().produce(topic, batch([b"old"]))[0] == 0
    broker.stop()
    broker.start().cli("configs", "delete", "-n", "1", "cordoned.log.dirs")
    broker.fail("*", broker.slow_dir, "HOLD")
    assert broker.client().delete_topic("early") == 0
    client = broker.wait_for_event(" log.dir.stalled ").client()
    for topic in "late", "stuck", "reused":
        assert client.delete_topic(topic) == 0
    assert client.create_topic("late", 1)[0] == 0
    assert "late 0 1" not in listed_in_checkpoints(broker.good_dir), "the new topic has the old one's offset"
    assert client.produce("late", batch([b"new"])) == (0, 0)
    assert client.create_topic("reused", 1, waits=False)[0] == 0
    broker.work()
    wait_for(lambda: broker.client().produce("reused", batch([b"new"]))[0] == 0, "the successor of the log on the hanging disk")
    wait_for(lambda: not folders_of(broker.slow_dir, "stuck") and "stuck" not in listed_in_checkpoints(broker.slow_dir), "the deletion")
    assert [broker.restart().client().read_all("late"), broker.client().read_all("reused")] == [[b"new"]] * 2
    assert "-stray" not in broker.text()
    broker.stop()


def disk_to_freeze(name):
    """Returns None if this user cannot make one."""
    if no_mounts:
        return left_out(no_mounts)
    try:
        return Disk(name, 128, "ext4")
    except Unavailable as why:
        return left_out(why)


@contextlib.contextmanager
def frozen(disk):
    command("fsfreeze", "-f", disk.path)
    try:
        yield
    finally:
        command("fsfreeze", "-u", disk.path)


def a_frozen_file_system():
    if tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) < ISOLATING_KERNEL:
        left_out("on this kernel, a mapped append that hangs can stop all threads")
    elif disk := disk_to_freeze("frozen"):
        only_the_stalled_directory_waits(Node("beside", disk.path + "/data"), lambda: frozen(disk), can_evict=True)


def a_frozen_file_system_with_written_appends():
    if disk := disk_to_freeze("frozen-written"):
        broker = Node("writing", disk.path + "/data", "penstock.log.append.mode=write")
        only_the_stalled_directory_waits(broker, lambda: frozen(disk), can_evict=True)


def mapped_appends_go_on_after_a_thaw():
    """This holds also on the kernels on which the whole broker hangs until then."""
    if not (disk := disk_to_freeze("thawed")):
        return
    broker, sent = Node("mapping", disk.path + "/data", "penstock.log.dirs.stall.ms=600000").start(), []
    broker.create("a", broker.slow_dir)
    client = broker.client()
    produce_until_mapped(broker, client, "a", sent)
    with frozen(disk):
        start_producing(client, "a", b"frozen")
        wait_for(lambda: any(re.search(r"(?s)^Name:\tloop.*State:\tD", text) for text in thread_files(broker.process.pid, "status").values()),
                 "the hanging append")
    assert outcome(client) == 0
    sent.append(b"frozen")
    produce_until_mapped(broker, client, "a", sent)
    assert broker.readiness()[0] == 200 and broker.restart().client().read_all("a") == sent
    broker.stop()


def an_idle_disk_is_noticed_and_the_broker_stops_cleanly_afterwards():
    broker = Node("idle", os.path.join(TMP, "unused")).start()
    with holding(broker):
        wait_for(lambda: broker.readiness()[0] == 503, "the stall", 60)
        broker.process.terminate()
        wait_for(lambda: " daemon.stopping " in broker.text(), "the stop")
    assert broker.process.wait(60) == 0


no_mounts = None
try:
    enter_mount_namespace()
except Unavailable as why:
    no_mounts = str(why)
run(calls_that_hang, producers_go_on_while_only_syncs_hang, topics_are_created_beside_a_hanging_disk,
    topics_are_deleted_beside_a_hanging_disk, a_frozen_file_system, a_frozen_file_system_with_written_appends, mapped_appends_go_on_after_a_thaw,
    an_idle_disk_is_noticed_and_the_broker_stops_cleanly_afterwards)

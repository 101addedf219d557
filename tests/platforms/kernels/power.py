"""Kills a guest under load, so that its page cache is really lost, and checks the promises of broker/docs/start/concepts.md after the next boot.

The guest runs one broker on ext4 and one on XFS. The producers run outside, and reach the brokers through serial ports. A write that the
guest has handed to its disk survives, so this test does not notice a missing flush of a disk's own cache."""
import concurrent.futures
import contextlib
import random
import socket
import threading
import time
from pathlib import Path

from tests.harness.batches import CONTROL, batch, decode_records, is_intact, raw_batches
from tests.harness.client import Client, Closed
from tests.harness.waiting import wait_for
from tests.platforms.kernels.guest import STATUS_LINE, booted, make_disk

PATIENCE_SECONDS = 900
# The kernel writes a page after 30 s, and looks every 5 s. The rest is for the file system's journal.
LOST_SECONDS_MAX = 45
UNNOTICED_SECONDS_MAX = 10  # five between two checkpoints, and five for writing one in an emulator
GAP_MIN = 1000000
SERVE = """
serve() {
    mkdir /run/$1
    /run/busybox mount -t $1 $2 /run/$1
    $PENSTOCK_BUILD/penstockd --set log.dirs=/run/$1/data --set listeners=PLAINTEXT://127.0.0.1:$3 \\
        --set penstock.http.listener=http://127.0.0.1:0 2>&1 | while read -r line; do
        echo "$1: $line"
        case $line in *" daemon.ready "*) /run/busybox nc 127.0.0.1 $3 <>"$4" >&0 & ;; esac
    done
}
serve ext4 /dev/vdb 7001 /dev/vport*p1 &
serve xfs /dev/vdc 7002 /dev/vport*p2 &
wait
"""


class SerialClient(Client):
    def __init__(self, path):
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.settimeout(PATIENCE_SECONDS)
        self.socket.connect(str(path))
        self.correlation = 0


class Topic:
    """What the producer knows about one partition."""

    def __init__(self, name, is_synced):
        self.name, self.is_synced = name, is_synced
        self.survivors = []  # (offset, value) of the records that an earlier boot has found on the disk
        self.acknowledged = []  # (offset, value, time) since then
        self.unanswered = None

    def create(self, client):
        assert client.create_topic(self.name, 1, [("segment.bytes", "1048576"), *[("flush.messages", "1")] * self.is_synced])[0] == 0

    def produce(self, client):
        self.unanswered = random.randbytes(random.choice((100, 1000, 9000)))
        error, offset = client.produce(self.name, batch([self.unanswered]))
        assert error == 0, (self.name, error)
        self.acknowledged.append((offset, self.unanswered, time.monotonic()))
        self.unanswered = None

    def read(self, client, offset):
        """Returns the records from the offset on, and the end of the log."""
        records = []
        while True:
            error, end, data = client.fetch(self.name, offset)
            assert error == 0, (self.name, offset, error)
            if offset == end:
                return records, end
            for raw in raw_batches(data):
                assert is_intact(raw), (self.name, raw.base)
                records += [(one.offset, one.value) for one in decode_records(raw) if not raw.attributes & CONTROL]
                offset = raw.end

    def check(self, client, killed_at, is_reported):
        """Compares the log with the acknowledgements, and returns a summary."""
        found, end = self.read(client, self.survivors[-1][0] + 1 if self.survivors else 0)
        count = len(self.acknowledged)
        assert found[:count] == [one[:2] for one in self.acknowledged[:len(found)]], self.name + " has a hole or a wrong record"
        assert [value for _, value in found[count:]] in ([], [self.unanswered]), self.name + " has a record that nobody sent"
        lost = self.acknowledged[len(found):]
        seconds = killed_at - lost[0][2] if lost else 0
        summary = "%s lost %d of %d (%.1f s%s)" % (self.name, len(lost), count, seconds, ", reported" * is_reported)
        assert not self.is_synced or not (lost or is_reported), summary
        assert seconds <= (LOST_SECONDS_MAX if is_reported else UNNOTICED_SECONDS_MAX), summary
        assert not (lost and is_reported) or end >= lost[0][0] + GAP_MIN, summary + ", and left no gap"
        self.survivors += found
        self.acknowledged = []
        return summary


class Node:
    """The broker on one file system."""

    def __init__(self, scratch, kind, port):
        self.kind, self.path, self.client = kind, scratch / (kind + ".socket"), None
        self.disk = make_disk(scratch / kind, kind, 4)
        self.options = ["-chardev", "socket,id=%s,path=%s,server=on,wait=off" % (kind, self.path),
                        "-device", "virtserialport,chardev=%s,nr=%d" % (kind, port)]
        self.topics = [Topic("synced", True), Topic("unsynced", False)]

    def connect(self):
        with contextlib.suppress(FileNotFoundError, ConnectionRefusedError):
            self.client = SerialClient(self.path)
            return True
        return False

    def has_logged(self, console, *words):
        text = console.read_text(errors="replace")
        assert STATUS_LINE not in text and "Kernel panic" not in text, text
        return any(line.startswith(self.kind + ": ") and all(word in line for word in words) for line in text.splitlines())

    def check(self, console, killed_at):
        return ", ".join(topic.check(self.client, killed_at, self.has_logged(console, " log.end.missing ", "/%s-0" % topic.name)) for topic in self.topics)

    def produce_until(self, killed, hurries):
        try:
            while True:
                for topic in self.topics:
                    topic.produce(self.client)
                hurries.wait(0.25)
        except (Closed, ConnectionError):
            assert killed.is_set(), "the broker on %s has closed the connection" % self.kind


def load_and_kill(guest, nodes, seconds):
    """Produces slowly for the seconds, and then at full speed, so that the kill interrupts a write. Returns the time of the kill."""
    killed, hurries = threading.Event(), threading.Event()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        loads = [pool.submit(node.produce_until, killed, hurries) for node in nodes]
        try:
            concurrent.futures.wait(loads, seconds)
            hurries.set()
            goals = {topic: len(topic.acknowledged) + random.randint(20, 60) for node in nodes for topic in node.topics}
            wait_for(lambda: any(load.done() for load in loads) or all(len(topic.acknowledged) >= goal for topic, goal in goals.items()),
                     "the last records", PATIENCE_SECONDS)
        finally:
            killed.set()
            guest.kill()
        killed_at = time.monotonic()
        for load in loads:
            load.result()
    return killed_at


@contextlib.contextmanager
def serving(kernel, build, nodes, console):
    options = ["-device", "virtio-serial-pci", *(word for node in nodes for word in node.options)]
    with open(console, "w") as out, booted(kernel, build, SERVE, disks=[node.disk for node in nodes], options=options, console=out) as guest:
        for node in nodes:
            wait_for(node.connect, "qemu's socket", PATIENCE_SECONDS)
        wait_for(lambda: all(node.has_logged(console, " daemon.ready ") for node in nodes), "the brokers; see %s" % console, PATIENCE_SECONDS)
        yield guest


def cut_power(kernel, build, scratch, kills):
    """Each boot checks the previous kill, and then runs the next load. Every tenth load outlasts the kernel's delay of writeback."""
    nodes, killed_at = [Node(Path(scratch), "ext4", 1), Node(Path(scratch), "xfs", 2)], None
    (build / "test-logs").mkdir(exist_ok=True)
    for boot in range(kills + 1):
        console = build / ("test-logs/power-%d.log" % boot)
        with serving(kernel, build, nodes, console) as guest:
            for node in nodes:
                if boot > 0:
                    print("kill %d, %s: %s" % (boot, node.kind, node.check(console, killed_at)), flush=True)
                for topic in node.topics:
                    if boot == 0:
                        topic.create(node.client)
                    elif boot == kills:
                        assert topic.read(node.client, 0)[0] == topic.survivors, "%s has lost older records on %s" % (topic.name, node.kind)
            if boot < kills:
                killed_at = load_and_kill(guest, nodes, random.uniform(50, 70) if boot % 10 == 1 else random.uniform(0, 12))

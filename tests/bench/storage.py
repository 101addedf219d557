#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures storage: start-up, recovery, compaction, and acknowledgements that wait for a flush.

  tests/bench/storage.py [--build build/release] [--dir DIR] [--scale 1.0] [starts partitions recovery compaction flushes ...]

Prints one line per measurement; CPU time is the broker's.  Compaction and flushes are also measured on Apache Kafka if the
machine has JDK 17 and Maven.  --scale 0.1 runs a tenth of every load.  DIR selects the disk to measure (default: the
directory for temporary files)."""
import argparse, functools, os, select, shutil, subprocess, tempfile, threading, time

from tests.bench.shared.brokers import Clock
from tests.bench.shared.method import Series
from tests.clients import install
from tests.clients.kafka import Kafka
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.penstock import Broker, wait_for


def started(broker):
    """Starts the broker.  Returns the seconds until it is ready, and its CPU time until then in milliseconds."""
    began = time.monotonic()
    broker.start()
    return time.monotonic() - began, Clock(broker.process.pid).total() * 1000


def fill(client, topic, partition, total_bytes, keys=1000):
    """Produces 1 MB batches of 1,000-byte values, cycling through `keys` keys (a multiple of 1,000)."""
    ready = [batch([b"x" * 1000] * 1000, keys=[b"%d" % (first + i) for i in range(1000)]) for first in range(0, keys, 1000)]
    for n in range(max(1, total_bytes // 1000000)):
        error, _ = client.produce(topic, ready[n % len(ready)], partition)
        assert error == 0, error


def starts(scale):
    """Measures a clean start for several segment counts, in 100 partitions."""
    for segments in (100, 1000, 10000):
        each = max(1, int(segments * scale) // 100)
        broker = Broker("starts-%d" % segments).start()
        client = broker.client()
        assert client.create_topic("s", 100, [("segment.ms", "1000")])[0] == 0
        now = int(time.time() * 1000) - each * 2000
        for i in range(each):  # timestamps are more than segment.ms apart, so each record rolls a segment
            data = batch([b"x"], now + i * 2000)
            for partition in range(100):
                assert client.produce("s", data, partition)[0] == 0
        broker.stop()
        seconds, cpu = started(broker)
        print("start     %6d segments: ready after %4.0f ms, %4.0f ms of CPU time" % (each * 100, seconds * 1e3, cpu))
        broker.stop()


def partitions(scale):
    """Measures what idle partitions cost: memory, disk space, a clean start, and a start after a kill."""
    for count in (1000, 10000):
        count = max(1, int(count * scale))
        broker = Broker("partitions-%d" % count).start()
        client = broker.client(300)
        for first in range(0, count, 1000):
            assert client.create_topic("p%d" % first, min(1000, count - first))[0] == 0
        broker.stop()
        disk = int(subprocess.run(["du", "-sk", broker.dir], check=True, capture_output=True).stdout.split()[0])
        clean, cpu = started(broker)
        memory = broker.rss_kb()
        broker.kill()
        killed, cpu_killed = started(broker)
        print("idle      %6d partitions: %.0f MB of memory, %.0f MB of disk; ready after %4.0f ms, %4.0f ms of CPU time, "
              "after a kill %4.0f and %4.0f ms" %
              (count, memory / 1024, disk / 1024, clean * 1e3, cpu, killed * 1e3, cpu_killed))
        broker.stop()


def recovery(scale):
    """Measures recovery after a kill.  The recovery points are deleted, so the broker verifies every segment."""
    broker = Broker("recovery").start()
    client = broker.client()
    assert client.create_topic("r", 4)[0] == 0
    for partition in range(4):
        fill(client, "r", partition, int(500e6 * scale))
    broker.kill()
    size = sum(os.path.getsize(os.path.join(folder, name)) for folder, _, names in os.walk(broker.dir) for name in names
               if name.endswith(".log") and "/r-" in folder)
    path = os.path.join(broker.dir, "recovery-point-offset-checkpoint")
    if os.path.exists(path):
        os.remove(path)
    seconds, cpu = started(broker)
    print("recovery  %6.0f MB in 4 partitions: %.2f GB/s, %.2f s of CPU time per GB" %
          (size / 1e6, size / 1e9 / seconds, cpu / 1e3 / (size / 1e9)))
    broker.stop()


def kafka(name, settings=(), data=None):
    """Returns an Apache Kafka broker for comparison, or None if this machine cannot run one."""
    try:
        install.INSTALL["java"]()
    except install.Skip as why:
        print("%-9s not measured with Kafka: %s" % (name, why))
        return None
    return Kafka(os.path.join(penstock.TMP, name + "-kafka"), settings, data=data, jvm=install.SERVER_JVM)


TABLES = 8


def compacted_up_to(data):
    """Returns the first dirty offset of each partition."""
    try:
        with open(os.path.join(data, "cleaner-offset-checkpoint")) as f:
            rows = [line.split() for line in f.read().splitlines()[2:]]
    except FileNotFoundError:
        return {}
    return {int(partition): int(offset) for topic, partition, offset in rows if topic == "c"}


def compact(server, name, data, size_mb):
    """The first half of the partitions is not counted, because the broker is still starting and Kafka's JVM is warming up."""
    ends = {p: max(int(f[:-4]) for f in os.listdir(os.path.join(data, "c-%d" % p)) if f.endswith(".log")) for p in range(TABLES)}
    done = {}

    def more_done():
        now, cpu = time.monotonic(), clock.seconds()
        done.update({p: (now, cpu) for p, offset in compacted_up_to(data).items() if p not in done and offset >= ends[p]})
        return len(done) == TABLES

    server.process = None
    start = threading.Thread(target=server.start)  # compaction begins before the broker serves requests
    start.start()
    clock = Clock(wait_for(lambda: server.process, "the server's process", 60).pid)
    wait_for(more_done, "compaction", 600)
    start.join()
    server.stop()
    moments = sorted(done.values())
    (first, first_cpu), (last, last_cpu) = moments[TABLES // 2 - 1], moments[-1]
    counted = size_mb * (TABLES - TABLES // 2)
    kept = sum(os.path.getsize(os.path.join(data, "c-0", f)) for f in os.listdir(os.path.join(data, "c-0")) if f.endswith(".log"))
    print("compaction %-8s %5.0f MB of %.0f MB tables to %.0f MB: %4.0f MB/s, %.2f s of CPU time per GB" %
          (name, counted, size_mb, kept / 1e6, counted / (last - first), (last_cpu - first_cpu) * 1e3 / counted))


def compaction(scale):
    """Compacts partitions in which nine of ten records are obsolete.  Both brokers start from the same data."""
    broker = Broker("compaction", ["log.cleaner.enable=false"]).start()
    client = broker.client()
    total = int(250e6 * scale)
    segment = max(1 << 20, total // 10)  # the last one is never compacted
    assert client.create_topic("c", TABLES, [("cleanup.policy", "compact"), ("segment.bytes", str(segment))])[0] == 0
    for partition in range(TABLES):
        fill(client, "c", partition, total, keys=max(1, total // 10000000) * 1000)
    broker.stop()
    copy = broker.dir + "-copy"
    shutil.copytree(broker.dir, copy)
    broker.settings = ["log.cleaner.backoff.ms=1"]
    compact(broker, "penstock", broker.dir, total / 1e6)
    peer = kafka("compaction", ["log.cleaner.backoff.ms=1"], copy)
    if peer:
        compact(peer, "kafka", copy, total / 1e6)


def flush_each(server, name, producers, seconds):
    """Each producer sends its next 1,000 bytes once the previous ones are durable."""
    clients = [Client(server.port, 60) for _ in range(producers)]
    frame = clients[0].frame(0, 3, clients[0].produce_body("f", batch([b"x" * 1000])))
    sockets, waits, sent = {c.socket: c for c in clients}, [], {}
    clock, began = Clock(server.process.pid), time.monotonic()
    for sock in sockets:
        sock.sendall(frame)
        sent[sock] = began
    while time.monotonic() - began < seconds:
        for sock in select.select(list(sockets), [], [], 10)[0]:
            sockets[sock].receive()
            now = time.monotonic()
            waits.append(now - sent[sock])
            sock.sendall(frame)
            sent[sock] = now
    took, cpu = time.monotonic() - began, clock.seconds()
    for client in clients:
        client.receive()
        client.close()
    waits.sort()
    if name:
        print("flushes   %-8s %3d producers: %6.0f acknowledged a second, half within %.1f ms, 99 %% within %.1f ms, "
              "%.0f µs of CPU time each" % (name, producers, len(waits) / took, waits[len(waits) // 2] * 1e3,
                                                  waits[len(waits) * 99 // 100] * 1e3, cpu * 1e6 / len(waits)))
    return {"flushes": {"us": cpu * 1e6 / len(waits)}}


def flushes(scale):
    """Measures flush.messages=1, alternating between the brokers."""
    servers = {"penstock": Broker("flushes"), "kafka": kafka("flushes")}
    for server in servers.values():
        if server is None:
            continue
        server.start()
        client = Client(server.port, 60)
        assert client.create_topic("f", 1, [("flush.messages", "1")])[0] == 0
        wait_for(lambda: client.produce("f", batch([b"x"]))[0] == 0, "a leader", 60)
        client.close()
        flush_each(server, None, 64, 10 * scale)  # not counted
    if servers["kafka"] is not None:
        series = Series()
        series.warm_up({"flushes": lambda: flush_each(servers["kafka"], None, 64, 10 * scale)})
        print("flushes  ", *series.notes)
    for producers in (1, 8, 64):
        for name, server in servers.items():
            if server is not None:
                flush_each(server, name, producers, 5 * scale)
    for server in servers.values():
        if server is not None:
            server.stop()


print = functools.partial(print, flush=True)
PARTS = {part.__name__: part for part in (starts, partitions, recovery, compaction, flushes)}

parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
parser.add_argument("--build", default="build/release")
parser.add_argument("--dir")
parser.add_argument("--scale", type=float, default=1)
parser.add_argument("parts", nargs="*", choices=[[], *PARTS])
options = parser.parse_args()
penstock.BUILD = os.path.abspath(options.build)
penstock.TMP = tempfile.mkdtemp(prefix="penstock-bench-", dir=options.dir)
try:
    for name in options.parts or PARTS:
        PARTS[name](options.scale)
finally:
    shutil.rmtree(penstock.TMP, ignore_errors=True)

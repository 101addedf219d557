#!/usr/bin/env -S PYTHONPATH=. python3
"""Compares mmap appends with write() appends in mappings, disk space, dirty memory and device writes.  Needs root.

  tests/bench/mapping_bounds.py                    10,000 partitions with a record every 2 s each; about 3 minutes
  tests/bench/mapping_bounds.py --partitions 100 --rate 20

Each mode gets a fresh file system on a loop device, whose counters give the bytes written, and a memory cgroup of its own.  After the
load the script waits until every mapped window is released.  It exits with status 1 if a bound is exceeded."""
import argparse, contextlib, glob, os, shutil, sys, time

from tests.bench.shared.tables import number, table
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.cgroups import MemoryCgroup
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.mapping import HTTP, appended_bytes, produce_to_all, segment_mappings

PER_TOPIC = 100
WRITE_AMPLIFICATION_MAX = 1.2
MB = 1e6


def read(path):
    with open(path) as f:
        return f.read()


def bytes_beyond(files, size_bytes):
    """Returns, for each file, the number of bytes after its last batch."""
    return [os.stat(path).st_size - size_bytes for path in files]


def load(broker, disk, cgroup, topics, arguments):
    """Returns the peaks seen, the segments, and the bytes of batches in each."""
    client, data = broker.client(120), batch([os.urandom(arguments.record_bytes)])
    rounds, began, sampled = int(arguments.seconds * arguments.rate), time.monotonic(), 0
    peaks, files = dict.fromkeys(("mappings", "ahead", "window", "dirty"), 0), []
    for done in range(rounds):
        for index, (topic, count) in enumerate(topics):
            time.sleep(max(0, began + (done + index / len(topics)) / arguments.rate - time.monotonic()))
            produce_to_all(client, topic, range(count), data)
            peaks["dirty"] = max(peaks["dirty"], cgroup.dirty_bytes())
        if time.monotonic() - sampled >= 2:
            sampled = time.monotonic()
            if arguments.sync:
                disk.sync()
            files = files or glob.glob(broker.dir + "/t*/*.log")
            ahead = bytes_beyond(files, (done + 1) * len(data))
            now = {"mappings": read("/proc/%d/maps" % broker.process.pid).count("\n"), "ahead": sum(ahead), "window": max(ahead)}
            peaks.update({name: max(peaks[name], value) for name, value in now.items()})
    return dict(peaks, seconds=time.monotonic() - began), files, rounds * len(data)


def measure(mode, arguments):
    topics = [("t%d" % first, min(PER_TOPIC, arguments.partitions - first)) for first in range(0, arguments.partitions, PER_TOPIC)]
    with contextlib.ExitStack() as stack:
        disk = Disk(mode, 16384, arguments.file_system)
        stack.callback(os.unlink, disk.image)
        stack.callback(disk.unmount)
        cgroup = stack.enter_context(MemoryCgroup(arguments.memory_mb * 1000000))
        broker = penstock.Broker(mode, [HTTP, penstock.NOT_DURABLE, "penstock.log.append.mode=" + mode], wrapper=cgroup.wrapper)
        broker.dir = disk.path + "/data"
        stack.callback(broker.start().kill)
        client = broker.client(120)
        for topic, count in topics:
            assert client.create_topic(topic, count)[0] == 0
        disk.sync()
        written_before = disk.written_bytes()
        result, files, size_bytes = load(broker, disk, cgroup, topics, arguments)
        ended = time.monotonic()
        while segment_mappings(broker) or any(bytes_beyond(files, size_bytes)):
            assert time.monotonic() < ended + 300, "idle partitions still have mapped windows, or zeros in their files"
            time.sleep(1)
        result["quiet"] = time.monotonic() - ended
        disk.sync()
        result.update(appended_bytes(broker), device=disk.written_bytes() - written_before)
        assert "log.offline" not in broker.text()
        return result


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=penstock.BUILD)
    parser.add_argument("--partitions", type=int, default=10000)
    parser.add_argument("--rate", type=float, default=0.5, help="records a second in each partition")
    parser.add_argument("--record-bytes", type=int, default=1000)
    parser.add_argument("--seconds", type=float, default=40)
    parser.add_argument("--memory-mb", type=int, default=4096, help="the limit of the broker's cgroup")
    parser.add_argument("--sync", action="store_true", help="every 2 s, like the writeback of a machine with many dirty pages")
    parser.add_argument("--file-system", choices=("ext4", "xfs"), default="ext4")
    arguments = parser.parse_args()
    penstock.BUILD = arguments.build
    try:
        enter_mount_namespace()
        written, auto = (measure(mode, arguments) for mode in ("write", "auto"))
    except Unavailable as why:
        return str(why)
    finally:
        shutil.rmtree(penstock.TMP, ignore_errors=True)
    rows = [("appended through the mapping, MB", "mmap", MB), ("appended by writes, MB", "write", MB), ("duration of the load, s", "seconds", 1),
            ("mappings of the process, peak", "mappings", 1), ("allocated ahead, peak, MB", "ahead", MB),
            ("largest window, KB", "window", 1e3), ("dirty memory, peak, MB", "dirty", MB), ("written to the device, MB", "device", MB),
            ("until all files were cut, s", "quiet", 1)]
    print(table([["", "`write`", "`auto`"]] + [[title, number(written[key] / unit), number(auto[key] / unit)] for title, key, unit in rows]))
    if auto["mappings"] > int(read("/proc/sys/vm/max_map_count")) // 2:
        return "the broker used more than half of vm.max_map_count"
    if auto["device"] > WRITE_AMPLIFICATION_MAX * written["device"] + arguments.partitions * auto["window"]:
        return "auto wrote more than %.1f times the bytes of write plus a window per partition" % WRITE_AMPLIFICATION_MAX
    return 0


if __name__ == "__main__":
    sys.exit(main())

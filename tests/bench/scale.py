#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures whether memory and CPU time follow the traffic, and not what a single node stores.

  tests/bench/scale.py                     all rows, in about 4 minutes; the table goes to standard output
  tests/bench/scale.py --record            and into tests/bench/DETAILS.md
  tests/bench/scale.py --kafka             beside Apache Kafka, where it can run the row; takes much longer
  tests/bench/scale.py --divide 10 idle    one row, at a tenth of its size

The rows `stored` and `keys` need root for their memory limit, and 12 GB in $TMPDIR. The others keep their files in /dev/shm, and need 4 GB there."""
import argparse
import contextlib
import itertools
import os
import random
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Clock, Conditions, Kafka, evict
from tests.bench.shared.tables import number, record, table
from tests.harness import penstock
from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch, raw_batches
from tests.harness.cgroups import MemoryCgroup
from tests.harness.client import Client, new_topic, produce_request, produce_results
from tests.harness.messages import ask, encode
from tests.harness.penstock import Broker, wait_for

LIMIT_BYTES = 128 << 20
PATIENCE = 900  # seconds
DAY_MS = 86_400_000
Figures = dict[str, str]  # by the name of the table's row


class Run:
    """Starts the brokers of one column."""

    def __init__(self, conditions: Conditions, divide: int, is_kafka: bool) -> None:
        self.conditions, self.divide, self.is_kafka = conditions, divide, is_kafka

    @contextlib.contextmanager
    def broker(self, settings: tuple[str, ...] = (), in_memory: bool = True) -> Iterator[Broker | Kafka]:
        with tempfile.TemporaryDirectory(prefix="penstock-bench-", dir="/dev/shm" if in_memory else self.conditions.folder) as folder:
            broker = Kafka(self.conditions, settings) if self.is_kafka else Broker(folder + "/data", [penstock.NOT_DURABLE, *settings])
            broker.folder, broker.patience = folder, PATIENCE
            try:
                broker.start()
                yield broker
            finally:
                broker.kill()


def connect(broker: Broker | Kafka) -> Client:
    return Client(broker.port, PATIENCE)


def memory_mb(broker: Broker | Kafka, field: str) -> float:
    return int(Path("/proc/%d/status" % broker.process.pid).read_text().split(field + ":")[1].split()[0]) * 1024 / 1e6


def cpu_ms_each(broker: Broker | Kafka, count: int, step: Callable[[int], object]) -> float:
    clock = Clock(broker.process.pid)
    for i in range(count):
        step(i)
    return clock.seconds() * 1000 / count


def expect(found: object, wanted: object) -> None:
    assert found == wanted, (found, wanted)


def create_topics(client: Client, names: list[str], partitions: int, settings: dict[str, str]) -> None:
    at_once = max(1, 1000 // partitions)
    for first in range(0, len(names), at_once):
        topics = [new_topic(name, partitions, settings.items()) for name in names[first:first + at_once]]
        results = ask(client, "CreateTopics", 5, {"topics": topics, "timeoutMs": PATIENCE * 1000})["topics"]
        expect({result["errorCode"] for result in results}, {0})
        wait_for(lambda name=topics[-1]["name"]: client.list_offset(name, -1, partitions - 1)[0] == 0, "the new partitions", PATIENCE)


def wait_for_compactions(broker: Broker, partitions: int, offset: int) -> None:
    path = Path(broker.dir, "cleaner-offset-checkpoint")
    wait_for(lambda: path.exists() and path.read_text().count(" 0 %d\n" % offset) == partitions, "the compactions", PATIENCE)


@contextlib.contextmanager
def restarted_under_limit(broker: Broker) -> Iterator[None]:
    """The page cache of the broker's files counts too, so it is emptied first."""
    evict({path.stat().st_ino: path for path in Path(broker.dir).glob("*/0*")}.values())
    with MemoryCgroup(LIMIT_BYTES) as cgroup:
        broker.wrapper = cgroup.wrapper
        try:
            broker.start()
            yield
        finally:
            broker.kill()


def link_partition(source: Path, target: Path) -> None:
    """Hard links stand for the files that the broker does not change in place."""
    shutil.rmtree(target)
    target.mkdir()
    for path in source.iterdir():
        (os.link if path.suffix in (".log", ".index", ".timeindex") else shutil.copy)(path, target / path.name)


def stored(run: Run) -> Figures:
    partitions, segment_bytes = 100, (1 << 30) // run.divide
    one = batch([bytes(4100)])
    count = 10 * (segment_bytes // len(one)) // 100 * 100 - 1000  # the active segment is nearly full
    with run.broker(in_memory=False) as broker:
        client = connect(broker)
        create(client, "t", {"segment.bytes": str(segment_bytes), "message.timestamp.type": "LogAppendTime"}, partitions)
        hundred, first_ms = client.frame(0, 3, client.produce_body("t", one, acks=0)) * 100, int(time.time() * 1000)
        for _ in range(count // 100):
            client.send_raw(hundred)
        last_ms = int(time.time() * 1000)
        expect(client.produce("t", one), (0, count))
        broker.stop()
        folders = [Path(broker.dir, "t-%d" % i) for i in range(partitions)]
        link_partition(folders[0], folders[1])
        active = max(folders[1].glob("*.log"))
        active.unlink()
        shutil.copy(folders[0] / active.name, active)  # partition 0 is written again
        for folder in folders[2:]:
            link_partition(folders[1], folder)
        os.sync()
        began = time.monotonic()
        with restarted_under_limit(broker):
            start_seconds, client, places = time.monotonic() - began, connect(broker), random.Random(1)

            def follow_tail(i: int) -> None:
                expect(client.produce("t", one), (0, count + 1 + i))
                expect(len(client.fetch("t", count + 1 + i)[2]), len(one))

            def read_anywhere(i: int) -> None:
                offset = places.randrange(count)
                expect(next(raw_batches(client.fetch("t", offset, i % partitions, 1 << 16, max_wait=30000)[2])).base, offset)

            def search(i: int) -> None:
                wanted_ms = places.randrange(first_ms, last_ms)
                error, found_ms, _ = client.list_offset("t", wanted_ms, i % partitions)
                expect((error, found_ms >= wanted_ms), (0, True))

            times = [cpu_ms_each(broker, 300, step) for step in (follow_tail, read_anywhere, search)]
            name = "%s GB in 100 partitions, under 128 MiB: " % number(partitions * count * len(one) / 1e9)
            return {name + "the start, s": number(start_seconds),
                    "a record at the tail; a read anywhere; a search by time, CPU ms": "; ".join(map(number, times)),
                    "heap after these, MB": number(memory_mb(broker, "RssAnon"))}


def keys(run: Run) -> Figures:
    count = 10_000_000 // run.divide
    with run.broker(("log.cleaner.backoff.ms=1000", "log.segment.delete.delay.ms=0"), in_memory=False) as broker:
        create(connect(broker), "t", {"min.cleanable.dirty.ratio": "0"})
        with subprocess.Popen(["seq", "-f", "%.0f:v", str(count)], stdout=subprocess.PIPE) as lines:
            subprocess.run([os.path.join(penstock.BUILD, "penstock"), "produce", "-b", "127.0.0.1:%d" % broker.port, "-t", "t", "-K", ":"],
                           stdin=lines.stdout, check=True, timeout=PATIENCE)
        expect(alter(connect(broker), TOPIC, "t", {"segment.ms": 1})[0], 0)
        expect(connect(broker).produce("t", batch([b"last"], timestamp=int(time.time() * 1000) + 1000)), (0, count))
        broker.stop()
        with restarted_under_limit(broker):
            expect(alter(connect(broker), TOPIC, "t", {"cleanup.policy": "compact"})[0], 0)
            wait_for_compactions(broker, 1, count)
            figures = Clock(broker.process.pid).total(), memory_mb(broker, "VmHWM")
            return {"compacting {:,} keys under 128 MiB: CPU s; peak memory, MB".format(count): "; ".join(map(number, figures))}


def segments(run: Run) -> Figures:
    count, first_ms = 10_000 // run.divide, int(time.time() * 1000) - DAY_MS
    with run.broker() as broker:
        client = connect(broker)
        create_topics(client, ["t"], 1, {"segment.ms": "1", "segment.index.bytes": "1024"})
        for i in range(count):
            expect(client.produce("t", batch([b"v"], timestamp=first_ms + 1000 * i)), (0, i))
        broker.stop()
        broker.start()
        client = connect(broker)
        wait_for(lambda: client.list_offset("t", -1)[0] == 0, "the partition", PATIENCE)

        def search(i: int) -> None:
            expect(client.list_offset("t", first_ms + 1000 * (count - 1 - i))[2], count - 1 - i)

        figures = {"a search by time in {:,} segments, CPU ms".format(count): number(cpu_ms_each(broker, 100, search))}
        if run.is_kafka:
            return figures

        def pass_expired(i: int) -> None:
            expect(alter(client, TOPIC, "t", {"penstock.ttl.ms": DAY_MS - 1000 * (count - 100 - i)})[0], 0)
            expect(next(raw_batches(client.fetch("t", 0, max_wait=30000)[2])).base > count // 2, True)

        return figures | {"a new `penstock.ttl.ms` and a fetch there, CPU ms": number(cpu_ms_each(broker, 100, pass_expired))}


def compaction_ms_each(broker: Broker, names: list[str]) -> float:
    """Starts the broker again, because a change of the back-off while it runs would reconfigure all partitions."""
    client, now_ms = connect(broker), int(time.time() * 1000)
    for name in names:
        for i in range(3):
            expect(client.produce(name, batch([b"v"], timestamp=now_ms + 10 * i)), (0, i))
    broker.stop()
    broker.settings.append("log.cleaner.backoff.ms=4000")
    broker.start()
    clock, left = Clock(broker.process.pid), len(names) - broker.text().count(" log.compacted ")
    wait_for_compactions(broker, len(names), 2)
    return clock.seconds() * 1000 / left


def create_queue(broker: Broker, number_in_name: int) -> None:
    expect(broker.ask("PUT", "/queues/queue-%d" % number_in_name, {"partitions": 1})[0] < 300, True)


def operations_among(run: Run, count: int) -> dict[str, float]:
    """Each topic is compacted and has a setting of its own. After the restart the logs are idle, so periodic work adds little.
    The deletions include the checkpoints, which the broker writes later."""
    setting, used = "retention.ms" if run.is_kafka else "penstock.ttl.ms", 500 // run.divide
    with run.broker(() if run.is_kafka else ("log.cleaner.backoff.ms=%d" % DAY_MS,)) as broker:
        names = ["topic-%d" % i for i in range(count)]
        create_topics(connect(broker), names, 1, {"cleanup.policy": "compact", "segment.ms": "1", setting: str(DAY_MS)})
        costs = {} if run.is_kafka else {"compacting a partition": compaction_ms_each(broker, names[:used])}
        client = connect(broker)

        def delete_topic(i: int) -> None:
            expect(client.delete_topic(names[i]), 0)
            if i + 1 == used and not run.is_kafka:
                wait_for_compactions(broker, 0, 2)

        costs["changing a setting"] = cpu_ms_each(broker, used, lambda i: expect(alter(client, TOPIC, names[i], {setting: 2 * DAY_MS})[0], 0))
        costs["deleting a topic"] = cpu_ms_each(broker, used, delete_topic)
        if not run.is_kafka:
            create_queue(broker, count)  # also creates the internal topics
            costs["creating a queue"] = cpu_ms_each(broker, used // 10, lambda i: create_queue(broker, i))
        return costs


def operations(run: Run) -> Figures:
    counts = 1000 // run.divide, 10_000 // run.divide
    few, many = (operations_among(run, count) for count in counts)
    return {"{} among {:,}; {:,} topics, CPU ms".format(name, *counts): "%s; %s" % (number(few[name]), number(many[name])) for name in few}


def queues(run: Run) -> Figures:
    """Each step creates as many queues as the smaller count has."""
    step, serial_numbers = max(30 // run.divide, 2), itertools.count()
    with run.broker() as broker:
        costs = [cpu_ms_each(broker, step, lambda _: create_queue(broker, next(serial_numbers))) for _ in range(11)]
        return {"creating a queue among %d; %d queues, CPU ms" % (step, 10 * step): "%s; %s" % (number(costs[1]), number(costs[10]))}


def idle(run: Run) -> Figures:
    """Two brokers get the same records at the same time, and only one has the idle partitions."""
    each, seconds, one = 100, 60, batch([bytes(100)])
    names = ["topic-%d" % i for i in range(1000 // run.divide)]
    written = names[:max(1, len(names) // 100)]
    with run.broker() as small, run.broker() as large:
        for broker, topics in (small, written), (large, names):
            client = connect(broker)
            create_topics(client, topics, each, {})
            for name in topics:
                expect({result["errorCode"] for result in produce_results(ask(client, "Produce", 3, produce_request(name, one, range(each))))}, {0})
            broker.stop()
            broker.start()
        clients = connect(small), connect(large)
        requests = [encode("ProduceRequest", 3, produce_request(name, one, range(each))) for name in written]
        for second in range(-6, seconds):
            began = time.monotonic()
            if second == 0:
                clocks = Clock(small.process.pid), Clock(large.process.pid)
            for client in clients:
                for request in requests:
                    error = client.read_produce(client.call(0, 3, request))[0]
                    expect(error if second >= 0 else 0, 0)
            time.sleep(max(0.0, began + 1 - time.monotonic()))
        alone, beside = (clock.seconds() * 100 / seconds for clock in clocks)
        name = "{:,} partitions, of which {:,} get a record a second: ".format(len(names) * each, len(written) * each)
        return {name + "heap; resident with the mapped windows, MB": "; ".join(number(memory_mb(large, field)) for field in ("RssAnon", "VmRSS")),
                "the written ones; the idle ones, % of a CPU": "%s; %s" % (number(alone, 2), number(beside - alone, 2))}


ROWS = {row.__name__: row for row in (stored, keys, segments, operations, queues, idle)}
KAFKA_ROWS = segments, operations, idle  # its heap alone exceeds the limit of the others


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("rows", nargs="*", metavar="ROW", help="some of: " + ", ".join(ROWS))
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--divide", type=int, default=1, choices=range(1, 21), metavar="N", help="divide the sizes by N, at most 20")
    parser.add_argument("--kafka", action="store_true")
    parser.add_argument("--record", action="store_true")
    options = parser.parse_args()
    if set(options.rows) - set(ROWS) or (options.rows and options.record):
        parser.error("the rows are %s, and --record needs all of them" % ", ".join(ROWS))
    penstock.BUILD = os.path.abspath(options.build)
    columns: dict[str, Figures] = {"Penstock": {}, "Kafka": {}} if options.kafka else {"Penstock": {}}
    with Conditions(tune=False) as conditions:
        for row in (ROWS[name] for name in options.rows or ROWS):
            for column, figures in columns.items():
                if column == "Kafka" and row not in KAFKA_ROWS:
                    continue
                began = time.monotonic()
                found = row(Run(conditions, options.divide, column == "Kafka"))
                print("# %s, %s, %.0f s: %s" % (row.__name__, column, time.monotonic() - began, found), file=sys.stderr, flush=True)
                figures.update(found)
        lines = [[name, *(figures.get(name, "") for figures in columns.values())] for name in columns["Penstock"]]
        text = "%s\n\n%s; one pass." % (table([["", *columns], *lines]), conditions.describe())
    print(text)
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "scale figures", text, "tests/bench/scale.py")


if __name__ == "__main__":
    main()

#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures what it costs that every acknowledged record is on the disk, beside Kafka with and without syncs, and beside Valkey.

  tests/bench/durable.py --record                   everything; README.md describes the loads
  tests/bench/durable.py --previous                 also the previous release with flush.messages=1, and the footprint of both
  tests/bench/durable.py --only keys --no-kafka --also old=FILE       some loads, beside another build
  tests/bench/durable.py --only bulk --no-kafka --passes 1 --profile  where the CPU time goes

Valkey is measured if valkey-server is on the PATH."""
import argparse
import contextlib
import functools
import mmap
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from tests import ROOT
from tests.bench.generators import loads, replay
from tests.bench.shared import footprint
from tests.bench.shared.brokers import BENCH, Broker, Conditions, Kafka, Penstock, Unavailable, Valkey, build, level_ground, slow_syncs
from tests.bench.shared.method import Failed, Meter, Series, add_arguments
from tests.bench.shared.tables import median, number, record_comparison, spread, table
from tests.bench.shared.workloads import QUICK_DIVISOR
from tests.clients import install
from tests.harness.append_methods import metrics
from tests.harness.batches import batch
from tests.harness.client import Client, produce_request
from tests.harness.messages import encode_request
from tests.harness.releases import PREVIOUS_RELEASE, build_commit

OURS, KAFKA, SYNCED_KAFKA, VALKEY = "Penstock", "kafka", "kafka, synced", "Valkey"
RECORD_BYTES = 1000
SYNCED = (("flush.messages", "1"),)
SLOW_SYNC_US = 2500
WAITING_SECONDS, CHECKPOINT_SECONDS = 2, 5
BALLAST_WRITERS, BALLAST_BYTES = 2, 4 << 20
WARM_UP_PASSES = 5
UNITS = {"rate": "records a second", "MB/s": "MB/s", "p50": "p50, ms", "p99": "p99, ms", "p99 / p50": "p99 / p50", "checkpoints": "checkpoints"}
Figures = dict[str, float]


class Side(NamedTuple):
    """A column of the tables."""
    name: str
    server: Broker | Valkey
    configs: tuple = ()  # of its topics


class Load(NamedTuple):
    name: str
    run: Callable[..., Figures]  # takes a side, a new topic, the number of its partitions, and the arguments
    partitions: int
    arguments: tuple
    peers: tuple[str, ...] = ()
    keys: tuple[str, ...] = ()  # of UNITS, for the second table


def written_bytes(server: Broker | Valkey) -> int:
    """Returns how much the disk has written for anybody, or 0 if the file system does not name its disk."""
    device = os.stat(server.conditions.folder).st_dev
    path = Path("/sys/dev/block/%d:%d/stat" % (os.major(device), os.minor(device)))
    return int(path.read_text().split()[6]) * 512 if path.exists() else 0


def counters(server: Broker | Valkey) -> Figures:
    """Returns those of the journal and of the append methods that the server has."""
    found = metrics(server.server) if isinstance(server, Penstock) else {}
    patterns = {"rounds": "journal_rounds_total", "checkpoints": "journal_checkpoints_total", "mmap": 'appended_bytes_total{method="mmap"',
                "write": 'appended_bytes_total{method="write"'}
    return {key: value for key, pattern in patterns.items() for name, value in found.items() if name.startswith("penstock_log_" + pattern)}


def waits(p50: float, p99: float) -> Figures:
    return {"p50": p50, "p99": p99, "p99 / p50": p99 / p50}


@contextlib.contextmanager
def saturated_disk(folder: str) -> Iterator[None]:
    """Threads overwrite files as fast as the disk allows, and bypass the page cache."""
    def overwrite(index: int) -> None:
        file = os.open(os.path.join(folder, "ballast%d" % index), os.O_WRONLY | os.O_CREAT | os.O_DIRECT)
        with mmap.mmap(-1, BALLAST_BYTES) as aligned:
            while not is_over.is_set():
                os.pwrite(file, aligned, 0)
        os.close(file)

    is_over = threading.Event()
    with ThreadPoolExecutor(BALLAST_WRITERS) as pool:
        writers = pool.map(overwrite, range(BALLAST_WRITERS))
        try:
            yield
        finally:
            is_over.set()
        list(writers)  # raises their errors


class Bench:
    def __init__(self, options: argparse.Namespace, conditions: Conditions) -> None:
        self.options, self.conditions, self.series = options, conditions, Series(options.quick, options.passes, options.minutes)
        self.clients, self.scale = loads.Clients(options.build, conditions), 1 / QUICK_DIVISOR if options.quick else 1
        self.waiting_load, errors = build.compiled(conditions.folder, "waiting_load", [os.path.join(BENCH, "generators/waiting_load.c")])
        assert self.waiting_load, errors
        programs = {OURS: os.path.join(options.build, "penstockd"), **dict(also.split("=", 1) for also in options.also)}
        self.builds = [Side(name, Penstock(name, program, conditions, is_durable=True), () if name == OURS else SYNCED)
                       for name, program in programs.items()]
        self.peers: list[Side] = []
        self.small: dict[str, list[float]] = {}
        self.serial = 0
        kafkas = (KAFKA, SYNCED_KAFKA)
        self.loads = [load for load in (
            Load("one waiting producer", self.librdkafka, 1, ("waiting", 6000), kafkas),
            Load("32 waiting producers", self.librdkafka, 32, ("waiting", 25600), kafkas),
            Load("keys, 30 partitions", self.librdkafka, 30, ("steady", 30000), kafkas),
            Load("keys, 300 partitions", self.librdkafka, 300, ("steady", 30000), kafkas),
            Load("Java's producer", self.java, 3, (400000,), kafkas),
            Load("bulk", self.librdkafka, 3, ("bulk", 400000), kafkas),
            Load("one light client", self.light, 1, (1,), (VALKEY,), ("rate", "p99")),
            Load("32 light clients", self.light, 32, (1,), (VALKEY,), ("rate", "p99")),
            Load("Java's producer, syncs of %g ms" % (SLOW_SYNC_US / 1000), self.java_on_slow_disk, 1, (150000,), keys=("MB/s",)),
            Load("a small producer during checkpoints", self.during_checkpoints, 1, (), keys=("p50", "p99", "p99 / p50", "checkpoints")),
            Load("one light client, saturated disk", self.on_saturated_disk, 1, (1,), keys=("rate", "p99")),
            Load("32 light clients, saturated disk", self.on_saturated_disk, 32, (1,), keys=("rate", "p99")),
            Load("32 light clients with 16 KB, saturated disk", self.on_saturated_disk, 32, (16,), keys=("rate", "p99")),
        ) if re.search(options.only, load.name, re.I)]

    # ---- the loads ----

    def metered(self, side: Side, send: Callable[[], Figures]) -> Figures:
        """`send` returns at least the records and the seconds. CPU times are in µs a record."""
        level_ground(400 << 20)
        before, written = counters(side.server), written_bytes(side.server)
        with loads.profiled(side.server, "profile") if self.options.profile and side.name == OURS else contextlib.nullcontext():
            meter = Meter(side.server)
            sent = send()
            records, seconds = sent.pop("records"), sent.pop("seconds")
            costs = meter.stop(1e6 / records)
        grown = {key: value - before[key] for key, value in counters(side.server).items()}
        figures = {"total": costs["total"], **costs, "rate": records / seconds, "MB/s": records * RECORD_BYTES / 1e6 / seconds, **sent,
                   "written": (written_bytes(side.server) - written) / records / RECORD_BYTES}
        if "rounds" in grown:
            figures |= {"rounds": grown["rounds"] / seconds, "checkpoints": grown["checkpoints"],
                        "mapped": 100 * grown["mmap"] / (grown["mmap"] + grown["write"])}
        return figures

    @contextlib.contextmanager
    def producers(self, side: Side, topic: str, partitions: int, kind: str, records: int) -> Iterator[Callable[[], Figures]]:
        """Yields a function that makes the connected producers send."""
        records = max(int(records * self.scale) // partitions, 1) * partitions
        command = [install.python("")[0], os.path.join(BENCH, "generators/durable_client.py"), side.server.address(), topic, kind]
        with subprocess.Popen([*command, str(partitions), str(records)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as client:
            def send() -> Figures:
                began = time.monotonic()
                print(file=client.stdin, flush=True)
                if not client.stdout.readline():
                    raise Failed("not all records went through")
                return {"records": records, "seconds": time.monotonic() - began}

            try:
                client.stdout.readline()
                yield send
            finally:
                client.kill()

    def librdkafka(self, side: Side, topic: str, partitions: int, kind: str, records: int) -> Figures:
        with self.producers(side, topic, partitions, kind, records) as send:
            return self.metered(side, send)

    def java(self, side: Side, topic: str, _partitions: int, records: int) -> Figures:
        records = int(records * self.scale)
        return self.metered(side, lambda: {"records": records,
                                           "seconds": self.clients.java(side.server, topic, records, "--record-size", str(RECORD_BYTES))})

    def java_on_slow_disk(self, side: Side, topic: str, partitions: int, records: int) -> Figures:
        slow = Penstock("slow", side.server.program, self.conditions, is_durable=True, environment=slow_syncs(self.conditions.folder, SLOW_SYNC_US))
        try:
            slow.start()
            loads.create(slow, topic, partitions, side.configs)
            return self.java(side._replace(server=slow), topic, partitions, records)
        finally:
            slow.kill()
            slow.erase()

    def light_clients(self, side: Side, topic: str, partitions: int, batch_records: int) -> Figures:
        """Each client has a partition, or a stream of Valkey."""
        values = [os.urandom(RECORD_BYTES)] * batch_records
        paths = [Path(self.conditions.folder, "%s.%d" % (topic, index)) for index in range(partitions)]
        with contextlib.closing(Client(side.server.port)) as client:
            for index, path in enumerate(paths):
                path.write_bytes(Valkey.request(b"XADD", path.name.encode(), b"*", b"v", values[0]) if side.name == VALKEY else
                                 client.frame(*encode_request("Produce", 7, produce_request(topic, batch(values), [index]))))
            command = [self.waiting_load, str(side.server.port), str(WAITING_SECONDS * self.scale), *paths]
            count, seconds, p50, p99 = map(float, self.clients.run(command).split())
            stored = sum(int(side.server.call(b"XLEN", path.name.encode())) if side.name == VALKEY else client.list_offset(topic, -1, index)[2]
                         for index, path in enumerate(paths))
        if stored != count * batch_records:
            raise Failed("%d of %d records were stored" % (stored, count * batch_records))
        return {"records": stored, "seconds": seconds, **waits(p50, p99)}

    def light(self, side: Side, topic: str, partitions: int, batch_records: int) -> Figures:
        return self.metered(side, lambda: self.light_clients(side, topic, partitions, batch_records))

    def during_checkpoints(self, side: Side, topic: str, _partitions: int) -> Figures:
        """The other producers fill a file of the journal about once a second. The small one counts from the time a record was due."""
        records, data = int(1000 * CHECKPOINT_SECONDS * self.scale), batch([os.urandom(RECORD_BYTES)] * 16)

        def send() -> Figures:
            with ThreadPoolExecutor(1) as pool:
                others = pool.submit(replay.produce, senders, CHECKPOINT_SECONDS * self.scale)
                report = self.clients.perf(side.server, "produce", topic, records, RECORD_BYTES, "-r", "1000", "-X", "linger.ms=0")
                others.result()
            return {"records": records, "seconds": report["seconds"], **waits(report["latency_ms"]["p50"], report["latency_ms"]["p99"])}

        with self.topic(side, 30) as other:
            senders = [replay.Sender(side.server.port, other, [data], index, rate=60) for index in range(30)]
            return self.metered(side, send)

    def on_saturated_disk(self, side: Side, topic: str, partitions: int, batch_records: int) -> Figures:
        def send() -> Figures:
            with saturated_disk(self.conditions.folder):
                return self.light_clients(side, topic, partitions, batch_records)

        return self.metered(side, send)

    # ---- measuring ----

    @contextlib.contextmanager
    def topic(self, side: Side, partitions: int) -> Iterator[str]:
        self.serial += 1
        name = "bench-%d" % self.serial
        if side.name == VALKEY:
            yield name
            side.server.call(b"FLUSHALL")
            return
        loads.create(side.server, name, partitions, side.configs)
        yield name
        loads.delete(side.server, [name])

    def run(self, side: Side, load: Load) -> dict[str, Figures]:
        with self.topic(side, load.partitions) as topic:
            figures = load.run(side, topic, load.partitions, *load.arguments)
        if side.name != VALKEY:
            side.server.wait_for_deletions()
        return {load.name: figures}

    def start(self, stack: contextlib.ExitStack) -> None:
        brokers, wanted = [side.server for side in self.builds], {name for load in self.loads for name in load.peers}
        for broker in brokers:
            stack.callback(broker.kill)
        self.small = {"first response, ms": footprint.starts_ms(brokers, anew=True), "idle memory, MB": [broker.rss_mb() for broker in brokers]}
        if VALKEY in wanted and shutil.which("valkey-server"):
            self.peers.append(Side(VALKEY, stack.enter_context(Valkey(shutil.which("valkey-server"), self.conditions, "always"))))
            self.series.notes.append(self.peers[-1].server.version() + ".")
        if KAFKA in wanted and not self.options.no_kafka:
            kafka = Kafka(self.conditions)
            stack.callback(kafka.kill)
            kafka.start()
            self.peers += [Side(KAFKA, kafka), Side(SYNCED_KAFKA, kafka, SYNCED)]
            self.series.warm_up({load.name: functools.partial(self.run, self.peers[-2], load) for load in self.loads if KAFKA in load.peers},
                                passes_max=WARM_UP_PASSES)

    def measure(self) -> None:
        for _ in self.series.turns():
            for load in self.loads:
                for side in self.series.in_order([*self.builds, *(peer for peer in self.peers if peer.name in load.peers)]):
                    self.series.measure(side.name, load.name, functools.partial(self.run, side, load))
            if self.options.record:
                record_comparison(os.path.join(BENCH, "README.md"), "durable figures", self.tables, [side.name for side in self.builds],
                                  "tests/bench/durable.py")

    # ---- tables ----

    def cpu_table(self, builds: list[str]) -> Iterator[list[str]]:
        series, names = self.series, [*builds, KAFKA, SYNCED_KAFKA]
        yield ["load", *(name + ", µs" for name in names), *("%s / %s" % (OURS, name) for name in names[1:]),
               "rounds a second", "mapped, %", "disk bytes for a byte"]
        for load in self.loads:
            if KAFKA in load.peers:
                yield [load.name, *(series.cost(load.name, name) for name in names), *(series.ratio(load.name, name, "total") for name in names[1:]),
                       *(median(series.values(load.name, OURS, key)) for key in ("rounds", "mapped", "written"))]

    def rates_table(self, builds: list[str]) -> Iterator[list[str]]:
        series, names = self.series, [*builds, VALKEY]
        yield ["load", "", *names, *("%s / %s" % (OURS, name) for name in names[1:])]
        for load in self.loads:
            for key in load.keys:
                yield [load.name, UNITS[key], *(spread(series.values(load.name, name, key)) for name in names),
                       *(series.ratio(load.name, name, key) for name in names[1:])]

    def footprint_table(self, builds: list[str]) -> Iterator[list[str]]:
        """`run` records the footprint, so this table only compares builds."""
        yield ["footprint", *builds]
        if len(builds) > 1:
            yield from ([key, *map(number, values)] for key, values in self.small.items())

    def tables(self, left_out: Sequence[str] = ()) -> str:
        builds = [side.name for side in self.builds if side.name not in left_out]
        made = [list(make(builds)) for make in (self.cpu_table, self.rates_table, self.footprint_table)]
        return "\n\n".join([*(table(cells) for cells in made if len(cells) > 1), self.series.describe(self.conditions, left_out)])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=5)
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--also", action="append", default=[], metavar="NAME=PENSTOCKD", help="another build; its topics get flush.messages=1")
    parser.add_argument("--previous", action="store_true", help="build the previous release from git, and measure it too")
    parser.add_argument("--profile", action="store_true", help="print a profile of each load, by perf(1)")
    options = parser.parse_args()
    if options.record and (options.only or options.profile):
        parser.error("--record rewrites all tables: leave out --only and --profile")
    if options.previous:
        options.also.append("previous=" + os.path.join(build_commit(PREVIOUS_RELEASE, optimized=True), "penstockd"))
    with Conditions(tune=not options.quick) as conditions, contextlib.ExitStack() as stack:
        bench = Bench(options, conditions)
        conditions.on_client_cpu()
        try:
            install.INSTALL["python"]()
            bench.start(stack)
        except (install.Skip, Unavailable) as why:
            sys.exit(str(why))
        bench.measure()
        print(bench.tables())
    return 1 if bench.series.failures else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures what thousands of partitions cost the brokers of a cluster when only ten are in use.

  tests/bench/partitions.py                        10 and 20,000 partitions, about 5 minutes; the table goes to standard output
  tests/bench/partitions.py --record               and into tests/bench/DETAILS.md
  tests/bench/partitions.py --count 2000 --also before=/tmp/before
                                                   alternate with the build in another folder

Two brokers run with an Apache Kafka controller, and every partition has two replicas.  Records go to ten partitions with acks=all.
CPU time is the sum of both brokers."""
import argparse
import json
import os
import resource
import statistics
import subprocess
import sys
import time

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Clock, Conditions
from tests.bench.shared.tables import number, record_comparison, table
from tests.clients import install
from tests.cluster import nodes
from tests.harness import penstock

BUSY = 10         # partitions that get records
EACH = 100        # partitions per topic
AT_ONCE = 50      # topics per request; a controller accepts 10,000 partitions in one
REST_SECONDS = 10
FILES = 1024      # an ordinary user's limit of open files
RATE = 500        # records a second


class Pair:
    """Two brokers of one build, and their controller."""

    def __init__(self, name: str, build: str, conditions: Conditions) -> None:
        self.tool = os.path.join(build, "penstock")
        penstock.BUILD = build
        penstock.TMP = os.path.join(conditions.folder, name)
        self.conditions = conditions
        self.cluster = nodes.Cluster(os.path.join(penstock.TMP, "cluster"), session_ms=9000).start()
        for node in (1, 2):
            self.cluster.add(node, [penstock.NOT_DURABLE]).start()
        self.brokers = list(self.cluster.brokers.values())

    def run(self, *command: str) -> str:
        done = subprocess.run([self.tool, *command, "-b", self.cluster.bootstrap()], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, timeout=600, text=True, check=False, preexec_fn=self.conditions.on_client_cpu)
        if done.returncode:
            raise install.Failure("%s: %s" % (" ".join(command[:3]), done.stdout.strip()[-400:]))
        return done.stdout

    def wait_in_sync(self) -> None:
        def all_is_well() -> bool:
            try:
                return "all is well" in self.run("cluster", "status")
            except install.Failure:
                time.sleep(0.2)
                raise

        nodes.eventually(all_is_well, 600, "all replicas in sync")

    def create(self, count: int) -> None:
        self.run("topics", "create", "busy", "-p", str(BUSY), "-r", "2", "-q")
        topics = ["idle-%d" % i for i in range((count - BUSY) // EACH)]
        for first in range(0, len(topics), AT_ONCE):
            self.run("topics", "create", *topics[first:first + AT_ONCE], "-p", str(EACH), "-r", "2", "-q")

    def cpu(self) -> list:
        return [Clock(broker.process.pid) for broker in self.brokers]

    def produce(self, count: int) -> dict:
        out = self.run("perf", "produce", "-J", "-q", "-t", "busy", "-c", str(count), "-s", "100", "-r", str(RATE), "-X", "linger.ms=0")
        return json.loads(out.strip().splitlines()[-1])["latency_ms"]


def seconds_of(clocks: list) -> float:
    return sum(clock.seconds() for clock in clocks)


def descriptors(broker: nodes.Broker) -> int:
    return len(os.listdir("/proc/%d/fd" % broker.process.pid))


MEASURES = [("created, all in sync", "s"), ("the same", "CPU-s"), ("memory of a broker", "MB"), ("descriptors of a broker", ""),
            ("at rest", "% of a processor"), ("a record, acks=all", "CPU-us"), ("acknowledged, p50", "ms"), ("acknowledged, p99", "ms"),
            ("a broker stops", "s"), ("and starts, until all are in sync", "s"), ("the same, both brokers", "CPU-s")]


def measure(pair: Pair, count: int, records: int) -> list[float]:
    clocks, began = pair.cpu(), time.monotonic()
    pair.create(count)
    pair.wait_in_sync()
    found = [time.monotonic() - began, seconds_of(clocks)]
    time.sleep(3)
    found += [max(broker.rss_kb() for broker in pair.brokers) * 1024 / 1e6, max(map(descriptors, pair.brokers))]
    clocks = pair.cpu()
    time.sleep(REST_SECONDS)
    found.append(seconds_of(clocks) / REST_SECONDS * 100)
    pair.produce(records // 10)
    clocks = pair.cpu()
    latency = pair.produce(records)
    found += [seconds_of(clocks) * 1e6 / records, latency["p50"], latency["p99"]]
    other, broker = pair.brokers
    clock, began = Clock(other.process.pid), time.monotonic()
    broker.stop()
    found.append(time.monotonic() - began)
    began = time.monotonic()
    broker.start()
    pair.wait_in_sync()
    return [*found, time.monotonic() - began, clock.seconds() + Clock(broker.process.pid).total()]


def heading(count: int, name: str) -> str:
    return "{:,} partitions".format(count) + ("" if name == "Penstock" else ", " + name)


def rows(results: dict, left_out: list[str]) -> list:
    columns = {heading(count, name): passes for (count, name), passes in results.items() if name not in left_out}
    lines = [["", "unit", *columns]]
    for i, (name, unit) in enumerate(MEASURES):
        lines.append([name, unit, *(number(statistics.median(values[i] for values in passes)) for passes in columns.values())])
    return lines


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--also", metavar="NAME=DIR", action="append", default=[], help="another build to measure in alternation")
    parser.add_argument("--record", action="store_true")
    parser.add_argument("--count", type=int, action="append", help="partitions; may be repeated")
    parser.add_argument("--passes", type=int, default=1)
    parser.add_argument("--records", type=int, default=5000)
    options = parser.parse_args()
    builds = {"Penstock": options.build, **dict(also.split("=", 1) for also in options.also)}
    results: dict = {}
    with Conditions() as conditions:
        resource.setrlimit(resource.RLIMIT_NOFILE, (FILES, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
        for turn in range(options.passes):
            for count in options.count or [BUSY, 20000]:
                for name, build in builds.items():
                    pair = Pair("%s-%d-%d" % (name, count, turn), build, conditions)
                    try:
                        values = measure(pair, count, options.records)
                    finally:
                        pair.cluster.stop()
                    print("# %s: %s" % (heading(count, name), ", ".join(map(number, values))), file=sys.stderr, flush=True)
                    results.setdefault((count, name), []).append(values)
        label = "%s; %d passes of %s records." % (conditions.describe(), options.passes, "{:,}".format(options.records))

    def text(left_out: list[str]) -> str:
        return "%s\n\n%s" % (table(rows(results, left_out)), label)

    print(text([]))
    if options.record:
        record_comparison(os.path.join(BENCH, "DETAILS.md"), "partition figures", text, builds, "tests/bench/partitions.py")


if __name__ == "__main__":
    main()

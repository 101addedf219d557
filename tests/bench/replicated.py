#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the cost of replication factor 3, compared with three Apache Kafka brokers.

  tests/bench/replicated.py cost         CPU time and latency
  tests/bench/replicated.py failures     failover and catching up, which take about two minutes a pass
  tests/bench/replicated.py --record     both, into tests/bench/README.md

Each cluster has three brokers and one Apache Kafka controller. The clusters run side by side and take turns. Records are produced with
acks=all to topics of three replicas, min.insync.replicas=2. CPU time is that of all three brokers together."""
import argparse
import functools
import json
import os
import re
import signal
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from tests import ROOT
from tests.bench.shared.brokers import BENCH, JIT_RECORDS_FACTOR, RDKAFKA_SETTINGS, SMALL_BATCHES, Conditions, build, level_ground
from tests.bench.shared.method import APPEND_WRITE, Failed, Meter, Series, add_arguments
from tests.bench.shared.tables import record, spread, table
from tests.clients import install
from tests.cluster import nodes
from tests.cluster.routes import Routes
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.client import Client, Closed

RECORD_BYTES = 1024
REPLICATED = ["-r", "3", "-c", "min.insync.replicas=2"]
HEARTBEATS = "broker.heartbeat.interval.ms=2000"  # the default of both brokers; a session expires 9 s after the last heartbeat
DEATHS = [(signal.SIGKILL, True), (signal.SIGKILL, False), (signal.SIGSTOP, False)]


class Three:
    """One of the clusters: Penstock, write (Penstock with that append mode), or kafka."""

    def __init__(self, name: str, conditions: Conditions, tool: str) -> None:
        self.name, self.conditions, self.tool = name, conditions, tool
        os.environ["PENSTOCK_TMP"] = penstock.TMP = os.path.join(conditions.folder, name)
        self.cluster = nodes.Cluster(os.path.join(penstock.TMP, "cluster"), session_ms=9000)
        self.routes, self.topics = Routes(self.cluster), 0

    def start(self) -> None:
        penstock.TMP = os.path.join(self.conditions.folder, self.name)
        self.cluster.start()
        for node in (1, 2, 3):
            if self.name != "kafka":
                self.cluster.add(node, [HEARTBEATS, penstock.NOT_DURABLE, *([APPEND_WRITE] if self.name == "write" else [])]).start()
            else:
                self.cluster.add_apache(node, jvm=install.SERVER_JVM)

    def brokers(self) -> dict:
        return self.cluster.brokers if self.name != "kafka" else self.cluster.apache

    def run(self, *command: str, seconds: int = 90) -> str:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=seconds,
                              text=True, errors="replace", preexec_fn=self.conditions.on_client_cpu, check=False)
        if done.returncode:
            raise Failed("%s, %s: %s" % (self.name, " ".join(command[:3]), done.stdout.strip()[-400:]))
        return done.stdout

    def create(self, partitions: int) -> str:
        self.topics += 1
        topic = "bench-%d" % self.topics
        self.run(self.tool, "topics", "create", topic, "-b", self.cluster.bootstrap(), "-p", str(partitions), *REPLICATED, "-q")
        nodes.eventually(lambda: self.in_sync(topic), 60, "all replicas of %s in sync" % topic)
        return topic

    def describe(self, topic: str) -> list:
        return json.loads(self.run(self.tool, "topics", "describe", topic, "-J", "-b", self.cluster.bootstrap()))["partitions"]

    def in_sync(self, topic: str) -> bool:
        """Sends a Metadata request, because starting a program for each check would disturb the producers."""
        found = self.routes.ask_any("Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]
        return found["errorCode"] == 0 and all(len(partition["isrNodes"]) == 3 for partition in found["partitions"])


def produce(three: Three, rdkafka: str, topic: str, count: int, *settings: str) -> None:
    out = three.run(rdkafka, "-b", three.cluster.bootstrap(), "-t", topic, "-q", "-c", str(count), "-P", "-s", str(RECORD_BYTES), "-a", "-1",
                    *RDKAFKA_SETTINGS, *settings)
    found = re.search(r"(\d+) delivered \(offset -?\d+, 0 failed\)", out)
    if not found or int(found[1]) < count:
        raise Failed("not all records went through: " + out.strip()[-300:])


def latency(three: Three, topic: str, count: int, bootstrap: str = "", rate: int = 500) -> dict:
    out = three.run(three.tool, "perf", "produce", "-J", "-q", "-b", bootstrap or three.cluster.bootstrap(), "-t", topic, "-c", str(count),
                    "-s", "1024", "-r", str(rate), "-X", "linger.ms=0")
    return json.loads(out.strip().splitlines()[-1])["latency_ms"]


def acknowledges(port: int, topic: str) -> bool:
    try:
        client = Client(port, 1)
    except OSError:
        return False
    try:
        error, _ = client.produce(topic, batch([b"x"]))
        return error == 0
    except (OSError, Closed, struct.error):
        return False
    finally:
        client.close()


def failover(three: Three, topic: str, death: signal.Signals, restarts: bool = False) -> float:
    """Returns the milliseconds from the leader's death to the next acks=all acknowledgement.  SIGSTOP simulates a power loss: the
    broker neither responds nor refuses connections.  With `restarts`, it is restarted at once, as by a service manager."""
    leader = three.describe(topic)[0]["leader"]
    dead = three.brokers()[leader]
    # skip the dead broker: while it restarts it accepts connections but responds late, which would stall this loop
    ports = [broker.port for node, broker in three.brokers().items() if node != leader]
    dead.process.send_signal(death)
    began = time.monotonic()
    restart = threading.Thread(target=dead.start)
    if restarts:
        dead.process.wait()
        restart.start()
    nodes.eventually(lambda: any(acknowledges(port, topic) for port in ports), 60, "another leader")
    taken = (time.monotonic() - began) * 1000
    if not restarts:
        dead.process.kill()
        dead.process.wait()
        restart.start()
    restart.join()
    nodes.eventually(lambda: three.in_sync(topic), 90, "the killed broker in sync again")
    return taken


def p99_beside(three: Three, topic: str, work: Callable[[], object]) -> tuple[float, float]:
    """Returns the seconds that the work takes, and the median of the half-second p99 produce latencies during it."""
    bootstrap = ",".join("127.0.0.1:%d" % three.brokers()[node].port for node in (1, 2))
    with ThreadPoolExecutor(1) as pool:
        began = time.monotonic()
        ended = pool.submit(lambda: (work(), time.monotonic())[1])
        latencies = [latency(three, topic, 250, bootstrap)["p99"]]
        while not ended.done():
            latencies.append(latency(three, topic, 250, bootstrap)["p99"])
        return ended.result() - began, statistics.median(latencies)


def write_bare(folder: str, size: int) -> None:
    """Writes `size` bytes with dd, to show how much any program that writes this much slows down the others."""
    with tempfile.NamedTemporaryFile(dir=folder) as file:
        subprocess.run(["dd", "if=/dev/zero", "of=" + file.name, "bs=1M", "count=%d" % (size >> 20), "conv=fdatasync", "status=none"],
                       check=True)


def catch_up(three: Three, rdkafka: str, topic: str, other: str, count: int) -> list[float]:
    """Returns the catch-up rate in MB/s of a broker that was down, and other producers' p99 during the catch-up and during dd."""
    broker = three.brokers()[3]
    broker.stop()
    produce(three, rdkafka, topic, count)
    level_ground()
    broker.start()
    seconds, p99 = p99_beside(three, other, lambda: nodes.eventually(lambda: three.in_sync(topic), 300, "caught up"))
    level_ground()
    _, bare = p99_beside(three, other, lambda: write_bare(three.conditions.folder, count * RECORD_BYTES))
    return [count * RECORD_BYTES / 1e6 / seconds, p99, bare]


BULK, STEADY, FAILURES = "produce 1 KB, acks=all", "500 records a second", "failures"
FAILURE_FIGURES = ["kill -9 to the next acknowledgement, ms", "the same if the broker is not restarted, ms",
                   "SIGSTOP to the next acknowledgement, ms", "catching up, MB/s", "p99 of other producers meanwhile, ms",
                   "the same while `dd` writes as much instead, ms"]


def bulk_load(three: Three, rdkafka: str, count: int) -> dict:
    """No wait is needed after the load: all replicas have every record once the last one is acknowledged."""
    topic = three.create(3)
    level_ground(3 * count * RECORD_BYTES)
    meter = Meter(*three.brokers().values())
    produce(three, rdkafka, topic, count)
    return {BULK: meter.stop(1e9 / (count * RECORD_BYTES))}


def steady_load(three: Three, count: int, rate: int = 500) -> dict:
    topic = three.create(1)
    level_ground(0)
    meter = Meter(*three.brokers().values())
    found = latency(three, topic, count, rate=rate)
    return {STEADY: {**meter.stop(1e6 / count), "p50": found["p50"], "p99": found["p99"]}}


def failures_load(three: Three, rdkafka: str, count: int) -> dict:
    topic, other = three.create(3), three.create(1)
    values = [*(failover(three, other, *death) for death in DEATHS), *catch_up(three, rdkafka, topic, other, 3 * count)]
    return {FAILURES: dict(zip(FAILURE_FIGURES, values))}


def cost_table(series: Series, names: list[str]) -> list:
    rows = [["", *names, "Penstock / kafka", "Penstock / write"]]
    for row, unit in ((BULK, "CPU-s/GB"), (STEADY, "µs of CPU time a record")):
        rows.append(["%s, %s" % (row, unit), *(series.cost(row, name) for name in names), series.ratio(row, "kafka", "total"),
                     series.ratio(row, "write", "total")])
    for key in ("p50", "p99"):
        rows.append(["%s, %s until acknowledged, ms" % (STEADY, key), *(spread(series.values(STEADY, name, key)) for name in names),
                     series.ratio(STEADY, "kafka", key), series.ratio(STEADY, "write", key)])
    return rows


def failures_table(series: Series, names: list[str]) -> list:
    return [["", *names], *([key, *(spread(series.values(FAILURES, name, key)) for name in names)] for key in FAILURE_FIGURES)]


def measure(part: str, options: argparse.Namespace, conditions: Conditions, rdkafka: str, clusters: list[Three]) -> int:
    """Prints the part's table, and returns how many loads failed.  The caller stops the clusters."""
    series, count = Series(options.quick, options.passes, options.minutes), options.records
    for name in ["Penstock", *(["write"] if part == "cost" else []), *([] if options.no_kafka else ["kafka"])]:
        clusters.append(Three(name, conditions, os.path.join(options.build, "penstock")))
        clusters[-1].start()
    loads = {BULK: lambda three: bulk_load(three, rdkafka, count), STEADY: lambda three: steady_load(three, count // 200)}
    if not options.no_kafka:
        for _ in range(JIT_RECORDS_FACTOR):
            series.attempt("kafka, small batches", produce, clusters[-1], rdkafka, clusters[-1].create(3), count, *SMALL_BATCHES)
        series.attempt("kafka, a fast steady load", steady_load, clusters[-1], count // 20, 3000)
        series.warm_up({name: functools.partial(load, clusters[-1]) for name, load in loads.items()})
    if part == FAILURES:
        loads = {FAILURES: lambda three: failures_load(three, rdkafka, count)}
        series.notes.append("A broker that was killed comes back cold.")
    text = ""
    for _ in series.turns():
        for name, load in loads.items():
            for three in series.in_order(clusters):
                series.measure(three.name, name, functools.partial(load, three))
        rows = (cost_table if part == "cost" else failures_table)(series, [three.name for three in clusters])
        text = "%s\n\n%s A pass has %s records." % (table(rows), series.describe(conditions), format(count, ","))
        if options.record:
            record(os.path.join(BENCH, "README.md"), "cluster %s figures" % part, text, "tests/bench/replicated.py " + part)
    print(text)
    return series.failures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=5)
    parser.add_argument("--records", type=int, default=300000, help="1 KB records per pass")
    parser.add_argument("part", nargs="?", choices=["cost", FAILURES], help="default: both")
    options = parser.parse_args()
    os.environ["PENSTOCK_BUILD"] = penstock.BUILD = options.build = os.path.abspath(options.build)
    if options.quick:
        options.records = 10000
    failures = 0
    for part in [options.part] if options.part else ["cost", FAILURES]:
        with Conditions(tune=not options.quick) as conditions:
            rdkafka, why_not = build.rdkafka_performance(conditions.folder)
            if why_not:
                sys.exit(why_not)
            clusters: list[Three] = []
            try:
                failures += measure(part, options, conditions, rdkafka, clusters)
            except install.Skip as why:
                sys.exit(str(why))
            finally:
                for three in clusters:
                    three.cluster.stop()
    return 1 if failures else 0


sys.exit(main())

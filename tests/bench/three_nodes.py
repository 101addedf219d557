#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures three combined nodes (broker and controller), compared with three combined Apache Kafka nodes.

  tests/bench/three_nodes.py cost         start, memory and CPU time; about eight minutes
  tests/bench/three_nodes.py failover     kill -9 and SIGSTOP of each kind of node; about ten minutes
  tests/bench/three_nodes.py saturated    counts false failovers under saturating load, for 30 minutes (--minutes, --servers)

Both clusters have their default timeouts. Records are produced with acks=all to topics of three replicas, min.insync.replicas=2.
A Penstock node's memory and CPU time include its controller's."""
import argparse
import contextlib
import functools
import glob
import json
import os
import random
import re
import shutil
import signal
import statistics
import subprocess
import sys
import threading
import time
import types
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

from tests import ROOT
from tests.bench.shared.brokers import DELETE_SOON, BENCH, RDKAFKA_SETTINGS, Conditions, Penstock, build, level_ground
from tests.bench.shared.method import Failed, Meter, Series, add_arguments
from tests.bench.shared.tables import number, record, spread, table
from tests.clients import install
from tests.cluster import nodes
from tests.cluster.combined import START_SECONDS, CombinedCluster, controller_pid, describe_quorum, signal_node, wait_for_replicas, write
from tests.cluster.routes import Routes
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.client import Client

RECORD_BYTES = 1024
SETTINGS = ["default.replication.factor=3", "min.insync.replicas=2", DELETE_SOON]
FIRST_START, RESTART = "first start to the first acknowledgement, s", "start of all three after kill -9, s"
IDLE, LOADED = "resident memory of a node after its start, MB", "the same after the load, MB"
LARGE, SMALL = "batches of 1 MB, CPU-s/GB of all three", "batches of 16 KB, CPU-s/GB of all three"
BATCH_BYTES = {LARGE: 1000000, SMALL: 16384}  # the defaults of librdkafka and of Java's producer
RETAIN_OFTEN = ("log.retention.check.interval.ms=1000",)
DEATHS = {"%s of %s, s" % (name, "the active controller's node" if active else "another node"): (death, active)
          for active in (False, True) for name, death in (("kill -9", signal.SIGKILL), ("SIGSTOP", signal.SIGSTOP))}


class Ours:
    name = "Penstock"

    def __init__(self, folder: str, quick: bool, settings: tuple[str, ...] = ()) -> None:
        """A measured cluster begins without a class archive. A quick run takes that of the tests, if there is one."""
        penstock.TMP, self.cache = folder, None if quick else os.path.join(folder, "cache")
        self.cluster = CombinedCluster([*SETTINGS, penstock.NOT_DURABLE, *(["penstock.controller.cache.dir=" + self.cache] if self.cache else []),
                                        *settings])
        self.nodes, self.routes, self.topics = self.cluster.brokers, Routes(self.cluster), 0

    def format(self) -> None:
        """penstockd formats by itself."""

    def launch(self, node_id: int) -> None:
        self.nodes[node_id].launch()

    def signal(self, node_id: int, death: signal.Signals) -> None:
        signal_node(self.nodes[node_id], death)

    def pids(self) -> list[int]:
        return [pid for node in self.nodes.values() for pid in (node.process.pid, controller_pid(node))]

    def settle(self) -> None:
        """Waits for the class archive, so that its making disturbs no measurement."""
        nodes.eventually(lambda: not self.cache or glob.glob(self.cache + "/*.jsa"), START_SECONDS, "the class archive")


class Theirs(Ours):
    name = "kafka"

    def __init__(self, folder: str, settings: tuple[str, ...] = ()) -> None:
        self.cluster = nodes.Cluster(os.path.join(folder, "kafka"), controllers=0)
        ports = dict(enumerate(nodes.free_ports(3), 1))
        voters = ",".join("%d@127.0.0.1:%d" % pair for pair in ports.items())
        for node_id, port in zip(ports, nodes.free_ports(3)):
            node = self.cluster.apache[node_id] = nodes.Node(os.path.join(self.cluster.folder, str(node_id)), "\n".join([
                "process.roles=broker,controller", "node.id=%d" % node_id, "controller.quorum.voters=" + voters,
                "listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d" % (port, ports[node_id]), *SETTINGS, *settings, ""]),
                install.SERVER_JVM)
            node.port = port
        self.nodes, self.routes, self.topics = self.cluster.apache, Routes(self.cluster), 0

    def format(self) -> None:
        with ThreadPoolExecutor(3) as pool:
            list(pool.map(lambda node: node.format([]), self.nodes.values()))

    def launch(self, node_id: int) -> None:
        self.nodes[node_id].start()

    def signal(self, node_id: int, death: signal.Signals) -> None:
        self.nodes[node_id].signal(death)

    def pids(self) -> list[int]:
        return [node.process.pid for node in self.nodes.values()]

    def settle(self) -> None:
        """Kafka does no such work after its start."""


def create(three: Ours, leaders: list[int], settings: dict[str, str] | None = None) -> str:
    """Creates a topic with one partition for each leader."""
    three.topics += 1
    topic = "bench-%d" % three.topics
    replicas = [[leader, *(other for other in three.nodes if other != leader)] for leader in leaders]
    nodes.eventually(lambda: three.routes.create(topic, replicas, settings, may_exist=True), START_SECONDS, "a new topic")
    return topic


def partitions(three: Ours, topic: str) -> list[dict]:
    found = three.routes.ask_any("Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]
    assert found["errorCode"] == 0, found
    return found["partitions"]


def wait_until_whole(three: Ours, topic: str) -> None:
    """Waits until all replicas are in sync and all voters have caught up."""
    def whole() -> bool:
        quorum = describe_quorum(three.routes)
        return (all(len(part["isrNodes"]) == 3 for part in partitions(three, topic)) and
                all(voter["logEndOffset"] >= quorum["highWatermark"] for voter in quorum["currentVoters"]))
    nodes.eventually(whole, START_SECONDS, "all three nodes")


def start(three: Ours, topic: str | None) -> tuple[float, str]:
    """Returns the seconds to the first acknowledgement. Without a topic the nodes are new: they are formatted, and a topic is created."""
    began = time.monotonic()
    if not topic:
        three.format()
    for node_id in three.nodes:
        three.launch(node_id)
    topic = topic or create(three, [1])
    write(three.routes, topic, b"x")
    seconds = time.monotonic() - began
    wait_until_whole(three, topic)
    return seconds, topic


def resident_mb(three: Ours) -> float:
    total = 0
    for pid in three.pids():
        with open("/proc/%d/status" % pid) as f:
            total += int(re.search(r"^VmRSS:\s+(\d+)", f.read(), re.M)[1])
    return total * 1024 / 1e6 / 3


def starts(three: Ours) -> dict:
    first, topic = start(three, None)
    three.settle()
    three.cluster.stop()
    three.routes.forget()
    again, _ = start(three, topic)
    return {FIRST_START: {"total": first}, RESTART: {"total": again}, IDLE: {"total": resident_mb(three)}}


def bulk_load(three: Ours, conditions: Conditions, rdkafka: str, row: str, count: int) -> dict:
    topic = create(three, [1, 2, 3])
    write(three.routes, topic, b"x")
    wait_until_whole(three, topic)
    level_ground(3 * count * RECORD_BYTES)
    meter = Meter(*(types.SimpleNamespace(process=types.SimpleNamespace(pid=pid)) for pid in three.pids()))
    out = subprocess.run([rdkafka, "-b", three.cluster.bootstrap(), "-t", topic, "-q", "-c", str(count), "-P", "-s", str(RECORD_BYTES), "-a", "-1",
                          *RDKAFKA_SETTINGS, "-X", "batch.size=%d" % BATCH_BYTES[row]], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                         stderr=subprocess.STDOUT, timeout=90, text=True, preexec_fn=conditions.on_client_cpu, check=False).stdout
    if not re.search(r"\b%d delivered \(offset -?\d+, 0 failed\)" % count, out):
        raise Failed("not all records went through: " + out.strip()[-300:])
    rows = {row: meter.stop(1e9 / (count * RECORD_BYTES)), LOADED: {"total": resident_mb(three)}}
    three.routes.ask_any("DeleteTopics", 4, {"timeoutMs": 5000, "topicNames": [topic]})
    # or the next load would pay for the deletion
    nodes.eventually(lambda: not glob.glob(os.path.join(conditions.folder, "**", topic + "-*"), recursive=True), 90, "the deletion")
    return rows


def bare_load(floor: str, folder: str, count: int) -> dict:
    """Measures only the system calls that replicate the large batches, and the writeback."""
    path, batches = os.path.join(folder, "floor.data"), count * RECORD_BYTES // BATCH_BYTES[LARGE]
    scale = 1e9 / (batches * BATCH_BYTES[LARGE])
    level_ground(3 * count * RECORD_BYTES)
    meter = Meter()
    try:
        process = scale * float(subprocess.check_output([floor, "replicate", str(BATCH_BYTES[LARGE]), str(batches), path], timeout=90))
        writeback = meter.stop(scale)["writeback"]
    finally:
        for name in glob.glob(path + "*"):
            os.remove(name)
    return {LARGE: {"process": process, "writeback": writeback, "total": process + writeback}}


def measure_cost(clusters: list[Ours], series: Series, options: argparse.Namespace, conditions: Conditions) -> str:
    rdkafka, why_not = build.rdkafka_performance(conditions.folder)
    if why_not:
        sys.exit(why_not)
    for three in clusters:
        series.measure(three.name, "starts", functools.partial(starts, three))
    floor, counts = build.floor(conditions.folder), {LARGE: options.records, SMALL: options.records // 3}

    def load(three: Ours, row: str) -> dict:
        return bulk_load(three, conditions, rdkafka, row, counts[row])
    if not options.no_kafka:
        series.warm_up({row: lambda row=row: {row: load(clusters[-1], row)[row]} for row in counts})
    for _ in series.turns():
        for row in (SMALL, LARGE):  # the second one's memory is reported
            for three in series.in_order(clusters):
                series.measure(three.name, row, functools.partial(load, three, row))
        series.measure("bare", LARGE, functools.partial(bare_load, floor, conditions.folder, options.records))
    rows = [["", "Penstock", "Kafka", "ratio"]]
    for row in (FIRST_START, RESTART, IDLE, LOADED, SMALL, LARGE):
        cells = [series.cost(row, name) if row in counts else spread(series.values(row, name, "total")) for name in ("Penstock", "kafka")]
        rows.append([row, *cells, series.ratio(row, "kafka", "total")])
    rows.append(["the same with bare system calls", series.cost(LARGE, "bare"), "", spread(series.ratios(LARGE, "bare", "kafka", "total"), 2)])
    return "%s\n\n%s A pass has %s records in large batches, and a third of that in small ones. Each start was measured once." % (
        table(rows), series.describe(conditions), format(options.records, ","))


def acknowledges(port: int, topic: str) -> bool:
    with contextlib.closing(Client(port, 0.5)) as client:
        return client.produce(topic, batch([b"x"]), acks=-1)[0] == 0


def failover(three: Ours, row: str) -> dict:
    """Measures from the death of a partition's leader to the next acknowledgement by another node."""
    death, is_active = DEATHS[row]
    active = describe_quorum(three.routes)["leaderId"]
    victim = active if is_active else active % 3 + 1
    topic = create(three, [victim])
    write(three.routes, topic, b"x")
    wait_until_whole(three, topic)
    time.sleep(random.uniform(0, 2))  # any moment between two heartbeats
    if three.routes.leader(topic, 0) != victim or describe_quorum(three.routes)["leaderId"] != active:
        raise Failed("a leader has changed before the fault")
    three.signal(victim, death)
    began = time.monotonic()
    try:
        nodes.eventually(lambda: any(acknowledges(node.port, topic) for node_id, node in three.nodes.items() if node_id != victim), 120, "a leader")
        return {row: {"total": time.monotonic() - began}}
    finally:
        three.nodes[victim].kill()
        three.routes.forget()
        three.launch(victim)
        wait_until_whole(three, topic)


def measure_failover(clusters: list[Ours], series: Series, options: argparse.Namespace, conditions: Conditions) -> str:
    for three in clusters:
        start(three, None)
    clusters[0].settle()
    for _ in series.turns():
        for three in series.in_order(clusters):
            for row in DEATHS:
                series.measure(three.name, row, functools.partial(failover, three, row))
    rows = [["From the fault to the next acknowledgement", "Penstock", "Kafka"]]
    for row in DEATHS:
        ours = series.values(row, "Penstock", "total")
        rows.append([row, spread(ours, 2), spread(series.values(row, "kafka", "total"), 2)])
    return "%s\n\n%s" % (table(rows), series.describe(conditions))


def saturate(command: list[str], ending: threading.Event) -> tuple[list[dict], int]:
    """Repeats a producer's run. Returns the reports, and the number of runs that failed."""
    reports, failed = [], 0
    while not ending.is_set():
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=600, check=False)
        if done.returncode:
            failed += 1
            print("# a producer has failed: " + done.stderr.strip()[-300:], file=sys.stderr, flush=True)
            ending.wait(1)
        else:
            reports.append(json.loads(done.stdout.splitlines()[-1]))
    return reports, failed


def watch_disk(folder: str, ending: threading.Event) -> list[tuple[int, float]]:
    """Twice a second, samples the bytes that the file system has filled since the start, and the seconds of a small sync like a controller's."""
    samples, used = [], shutil.disk_usage(folder).used
    with open(os.path.join(folder, "synced"), "wb", buffering=0) as file:
        while len(samples) < 2 or not ending.wait(0.5):
            began = time.monotonic()
            file.write(bytes(100))
            os.fsync(file.fileno())
            samples.append((shutil.disk_usage(folder).used - used, time.monotonic() - began))
    return samples


def saturated_table(target: list[str], counts: Callable[[], dict[str, int]], series: Series, options: argparse.Namespace,
                    conditions: Conditions) -> str:
    """`target` has the producers' options for the servers and the topic. `counts` returns the figures that must not rise."""
    before, ending, began = counts(), threading.Event(), time.monotonic()
    command = [os.path.join(options.build, "penstock"), "perf", "produce", "-J", "-q", *target, "-c", str(options.records), "-s", str(RECORD_BYTES),
               "-a", "all"]

    def risen() -> dict[str, int]:
        (now,) = nodes.eventually(lambda: [counts()], 120)
        return {name: count - before[name] for name, count in now.items()}
    with ThreadPoolExecutor(4) as pool:
        disk = pool.submit(watch_disk, conditions.folder, ending)
        producers = [pool.submit(saturate, command, ending) for _ in range(3)]
        try:
            while (left := began + options.minutes * 60 - time.monotonic()) > 0:
                time.sleep(min(left, 60))
                series.say("%.1f GB free, %s" % (shutil.disk_usage(conditions.folder).free / 1e9, risen()))
        finally:
            ending.set()
    seconds, reports = time.monotonic() - began, [report for producer in producers for report in producer.result()[0]]
    faults = {**risen(), "failed producers": sum(producer.result()[1] for producer in producers)}
    series.failures += any(faults.values()) or not reports
    used, syncs = zip(*disk.result())
    cells = {"minutes": number(seconds / 60), "MB/s acknowledged": number(len(reports) * options.records * RECORD_BYTES / 1e6 / seconds),
             "p99, ms": number(statistics.median(report["latency_ms"]["p99"] for report in reports)) if reports else "",
             "most GB in use, in each half": "%.1f, %.1f" % (max(used[:len(used) // 2]) / 1e9, max(used[len(used) // 2:]) / 1e9),
             "a small sync, median and longest, s": "%.2f, %.2f" % (statistics.median(syncs), max(syncs)),
             **{name: str(count) for name, count in faults.items()}}
    return "%s\n\n%s. Three producers and all nodes shared the CPUs and one disk." % (table([list(cells), list(cells.values())]), conditions.describe())


def saturate_single_node(series: Series, options: argparse.Namespace, conditions: Conditions) -> str:
    node = Penstock("single", os.path.join(options.build, "penstockd"), conditions, RETAIN_OFTEN)
    try:
        node.start()
        subprocess.run([os.path.join(options.build, "penstock"), "topics", "create", "-b", node.address(), "bench-1", "-p", "6",
                        *("--config=%s=%s" % pair for pair in retention_of(options).items())], stdout=subprocess.DEVNULL, check=True)
        return saturated_table(["-b", node.address(), "-t", "bench-1"], dict, series, options, conditions)
    finally:
        node.kill()


def retention_of(options: argparse.Namespace) -> dict[str, str]:
    """Retention keeps 128 MB of each replica, and up to a segment and two seconds of load more."""
    return {"retention.bytes": str(128 << 20), "segment.bytes": str(options.segment_mb << 20)}


def measure_saturated(clusters: list[Ours], series: Series, options: argparse.Namespace, conditions: Conditions) -> str:
    if options.servers == "single":
        return saturate_single_node(series, options, conditions)
    is_kafka = options.servers == "kafka"
    three = Theirs(conditions.folder, RETAIN_OFTEN) if is_kafka else Ours(conditions.folder, options.quick, RETAIN_OFTEN)
    clusters.append(three)
    start(three, None)
    topic = create(three, [1, 2, 3] * 2, retention_of(options))
    wait_until_whole(three, topic)
    wait_for_replicas(three.routes, topic, 3)

    def counts() -> dict[str, int]:
        found = {"partition elections": sum(part["leaderEpoch"] for part in partitions(three, topic)),
                 "controller elections": describe_quorum(three.routes)["leaderEpoch"]}
        if is_kafka:
            return found
        logs = "".join(node.text() for node in three.nodes.values())
        return {"fenced brokers": logs.count(" cluster.fenced "), **found, "controller restarts": logs.count(" controller.ended ")}
    return saturated_table(["-b", three.cluster.bootstrap(), "-t", topic], counts, series, options, conditions)


PARTS = {"cost": measure_cost, "failover": measure_failover, "saturated": measure_saturated}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=5)
    parser.add_argument("--records", type=int, default=600000, help="1 KB records per pass; more would exceed the reserve of warm memory")
    parser.add_argument("--servers", choices=("penstock", "kafka", "single"), default="penstock",
                        help="what `saturated` loads; single is one Penstock node")
    parser.add_argument("--segment-mb", type=int, default=64, help="the segment size for `saturated`")
    parser.add_argument("part", choices=PARTS)
    options = parser.parse_args()
    penstock.BUILD = options.build = os.path.abspath(options.build)
    is_saturated = options.part == "saturated"
    if is_saturated and options.minutes == float("inf"):
        options.minutes = 0.05 if options.quick else 30
    if options.quick:
        options.records = 10000
    series, clusters = Series(options.quick, options.passes, options.minutes), []
    with Conditions(tune=not options.quick) as conditions:
        try:
            if not is_saturated:
                clusters.append(Ours(conditions.folder, options.quick))
            if not options.no_kafka and not is_saturated:
                clusters.append(Theirs(conditions.folder))
            text = PARTS[options.part](clusters, series, options, conditions)
        except install.Skip as why:
            sys.exit(str(why))
        finally:
            for three in clusters:
                three.cluster.stop()
    print(text)
    if options.record:
        record(os.path.join(BENCH, "README.md"), "combined %s figures" % options.part, text, "tests/bench/three_nodes.py " + options.part)
    return 1 if series.failures else 0


sys.exit(main())

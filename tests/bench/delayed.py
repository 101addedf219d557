#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures delayed delivery: throughput beside Apache RocketMQ, lateness, the effect on producers, and the memory for waiting records.

DETAILS.md describes the loads. Needs librdkafka-dev, and for RocketMQ JDK 17 and Maven."""
import argparse
import glob
import json
import os
import random
import re
import subprocess
import sys
import time
import urllib.request
from collections.abc import Callable

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Conditions, Penstock, Unavailable, build, level_ground
from tests.bench.shared.method import Failed, Series, add_arguments
from tests.bench.shared.tables import record, spread, table
from tests.clients import install, kafka
from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch, parse_records
from tests.harness.client import Client
from tests.harness.penstock import wait_for
from tests.harness.relaying import HOUR, at, now_ms, send

PARTITIONS = 4  # as in delayed_load.c, and RocketMQ's default
SPREAD_MS = 100


def sleep_until(ms: int) -> None:
    time.sleep(max(0, ms - now_ms()) / 1000)


def count_delivered(client: Client) -> int:
    return sum(client.list_offset("target", -1, index)[2] for index in range(PARTITIONS))


def produce_p99_ms(client: Client, is_done: Callable[[int], bool]) -> float:
    """Sends a record each millisecond until is_done(records sent). A slow response also counts against the records that it holds up."""
    data, taken, free_at, began = batch([bytes(100)]), [], 0.0, time.monotonic()
    while not taken or not is_done(len(taken)):
        planned = began + len(taken) / 1000
        if planned > began + 300:
            raise Failed("the records were not delivered in five minutes")
        time.sleep(max(0.0, planned - time.monotonic()))
        sent = time.monotonic()
        if client.produce("steady", data)[0] != 0:
            raise Failed("the steady producer got an error")
        free_at = max(free_at, planned) + time.monotonic() - sent  # leaves out this program's own delays
        taken.append(free_at - planned)
    return sorted(taken)[len(taken) * 99 // 100] * 1000


class Ours(Penstock):
    def __init__(self, program: str, conditions: Conditions) -> None:
        self.http_port = kafka.free_ports(1)[0]
        super().__init__("penstock", program, conditions, ["penstock.http.listener=http://127.0.0.1:%d" % self.http_port])
        self.load, errors = build.compiled(conditions.folder, "delayed_load", [os.path.join(BENCH, "generators/delayed_load.c"), "-lrdkafka"])
        if self.load is None:
            sys.exit("delayed_load.c does not compile; it needs librdkafka-dev:\n" + errors)

    def begin(self) -> Client:
        """Starts with an empty broker."""
        self.kill()
        self.erase()
        self.start()
        client = Client(self.port, 120)
        create(client, "target", partitions=PARTITIONS)
        create(client, "later", {"penstock.deliver.to": "target"}, PARTITIONS)
        return client

    def fill(self, count: int, due_ms: int, spread_ms: int) -> float:
        """Returns the seconds that it took."""
        began = time.monotonic()
        subprocess.run([self.load, self.address(), "later", str(count), str(due_ms), str(spread_ms)], check=True, timeout=600)
        return time.monotonic() - began

    def await_waiting(self, count: int) -> None:
        def has_them() -> bool:
            time.sleep(0.02)
            with urllib.request.urlopen("http://127.0.0.1:%d/api/v1/topics/later" % self.http_port, timeout=60) as response:
                return (json.load(response)["delivery"] or {}).get("waiting") == count
        wait_for(has_them, "%d waiting records" % count, 300)

    def anonymous_mb(self) -> float:
        with open("/proc/%d/status" % self.process.pid) as file:
            return int(re.search(r"^RssAnon:\s+(\d+)", file.read(), re.M)[1]) * 1024 / 1e6

    def schedule(self, count: int) -> tuple[Client, int, float]:
        """Sends records that fall due together. Returns a client, the first due time in ms, and the seconds that sending took."""
        client = self.begin()
        level_ground(count * 400)
        due_ms = now_ms() + 2000 + count // 250
        sending = self.fill(count, due_ms, SPREAD_MS)
        if now_ms() > due_ms:
            raise Failed("the records were due before the last one was sent")
        return client, due_ms, sending

    def throughput(self, count: int) -> dict:
        client, due_ms, sending = self.schedule(count)
        sleep_until(due_ms)
        wait_for(lambda: count_delivered(client) == count, "the deliveries", 300)
        return {"throughput": {"delivered": count / (time.time() - due_ms / 1000), "accepted": count / sending}}

    def producers(self, count: int, seconds: int) -> dict:
        """The p99 of a steady producer while the records are delivered, and afterwards."""
        client, due_ms, _ = self.schedule(count)
        create(client, "steady")
        produce_p99_ms(client, lambda sent: sent >= 100)  # opens the segment
        sleep_until(due_ms)
        if count_delivered(client) > count // 2:
            raise Failed("the records were delivered before the producer began")
        busy = produce_p99_ms(client, lambda sent: sent % 20 == 0 and count_delivered(client) == count)
        level_ground(count * 400)
        idle = produce_p99_ms(client, lambda sent: sent >= 1000 * seconds)
        return {"producers": {"busy": busy, "idle": idle}}

    def outage(self, count: int, seconds: int) -> dict:
        """The same after a restart, with records that fell due during the last day and are not in the page cache."""
        client = self.begin()
        create(client, "steady")
        assert alter(client, TOPIC, "later", {"penstock.deliver.to": None})[0] == 0
        self.fill(count, now_ms() - 24 * HOUR, 24 * HOUR)
        self.stop()
        level_ground(count * 400)
        for path in glob.glob(self.folder + "/later-*/*"):
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        self.start()
        client, began = Client(self.port, 120), time.monotonic()
        assert alter(client, TOPIC, "later", {"penstock.deliver.to": "target"})[0] == 0
        busy = produce_p99_ms(client, lambda sent: sent % 20 == 0 and count_delivered(client) == count)
        taken = time.monotonic() - began
        level_ground(count * 400)
        return {"outage": {"busy": busy, "idle": produce_p99_ms(client, lambda sent: sent >= 1000 * seconds), "seconds": taken}}

    def lateness(self, seconds: int) -> dict:
        client, first_ms, late, offset = self.begin(), now_ms() + 1000, [], 0
        dues = [first_ms + random.randrange(seconds * 1000) for _ in range(200 * seconds)]
        send(client, "later", [at(b"%0100d" % due, due) for due in dues])
        while len(late) < len(dues):
            data = client.fetch("target", offset, max_wait=5000)[2]
            received_ms = time.time() * 1000
            records, offset = parse_records(data)
            if not records:
                raise Failed("no record arrived for five seconds")
            late += [received_ms - int(one.value) for one in records]
        late.sort()
        return {"lateness": {"p50": late[len(late) // 2], "p99": late[len(late) * 99 // 100], "max": late[-1]}}

    def memory(self, count: int) -> dict:
        self.begin()
        self.await_waiting(0)
        empty = self.anonymous_mb()
        self.fill(count, now_ms() + HOUR, 24 * HOUR)
        self.await_waiting(count)
        grown = self.anonymous_mb() - empty
        self.stop()
        began = time.monotonic()
        self.start()
        self.await_waiting(count)
        return {"memory": {"MB": max(grown, self.anonymous_mb() - empty), "load": time.monotonic() - began}}


class RocketMQ:
    """A name server and one broker with its default settings, which acknowledge from the page cache."""

    def __init__(self, conditions: Conditions) -> None:
        self.conditions, self.processes, self.topics, self.lead_ms = conditions, [], 0, 0
        self.home = os.path.join(conditions.folder, "rocketmq")
        self.jars = os.path.join(install.CACHE, "rocketmq")
        pom, *sources = (os.path.join(BENCH, "generators/rocketmq", name) for name in ("pom.xml", "Timers.java", "NoReplication.java"))
        install.need("java", "javac", "mvn")
        install.installed("rocketmq", [pom, *sources], [(["mvn", "-B", "-q", "-f", pom, "dependency:copy-dependencies",
                                                          "-DoutputDirectory=" + self.jars + "/libs"], None)],
                          (["javac", "-cp", self.jars + "/libs/*", "-d", self.jars, *sources], None))

    def java(self, heap: str, *arguments: str) -> list[str]:
        return ["java", "-Xms" + heap, "-Xmx" + heap, "-XX:+UseG1GC", "-Duser.home=" + self.home, "-Drocketmq.home.dir=" + self.home,
                "-cp", "%s:%s:%s/libs/*" % (self.home, self.jars, self.jars), *arguments]

    def launch(self, main: str, heap: str, settings: dict[str, object]) -> None:
        path = os.path.join(self.home, main)
        with open(path + ".properties", "w") as file:
            file.writelines("%s=%s\n" % pair for pair in {"bindAddress": "127.0.0.1", **settings}.items())
        with open(path + ".log", "wb") as log:
            process = subprocess.Popen(self.java(heap, "org.apache.rocketmq." + main, "-c", path + ".properties"), stdin=subprocess.DEVNULL,
                                       stdout=log, stderr=log, preexec_fn=self.conditions.on_broker_cpu)
        self.processes.append(process)
        wait_for(lambda: process.poll() is not None or "boot success" in install.tail(path + ".log", 50), main, 180)
        if process.poll() is not None:
            raise Unavailable("RocketMQ does not start: " + install.tail(path + ".log", 5))

    def start(self) -> None:
        os.makedirs(self.home + "/META-INF/service")
        with open(self.home + "/META-INF/service/org.apache.rocketmq.store.ha.HAService", "w") as file:
            file.write("NoReplication\n")
        names, port, replication = kafka.free_ports(3)
        self.names = "127.0.0.1:%d" % names
        self.launch("namesrv.NamesrvStartup", "128m", {"listenPort": names})
        self.launch("broker.BrokerStartup", "1g", {"namesrvAddr": self.names, "brokerIP1": "127.0.0.1", "listenPort": port,
                                                   "haListenPort": replication, "storePathRootDir": self.home + "/store"})

    def kill(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()

    def throughput(self, count: int) -> dict:
        """The records are due soon after the time that sending took last."""
        for _ in range(3):
            self.topics += 1
            level_ground(count * 1000)
            done = subprocess.run(self.java("256m", "Timers", self.names, "timers%d" % self.topics, str(count), str(self.lead_ms or count // 4 + 2000),
                                            str(SPREAD_MS)), capture_output=True, text=True, timeout=600)
            found = re.search(r"^(?:late|seconds) (\S+) ?(\S*)$", done.stdout, re.M)
            if not found:
                raise Failed(done.stderr)
            self.lead_ms = int(float(found[1]) * 1300) + 1000
            if found[2]:
                return {"throughput": {"delivered": count / float(found[2]), "accepted": count / float(found[1])}}
        raise Failed("the records were due before the last one was sent")


def report(series: Series, due: int, waiting: int) -> str:
    def row(title: str, name: str, key: str) -> list[str]:
        ours, ratios = series.values(name, "penstock", key), series.ratios(name, "penstock", "rocketmq", key)
        return [title, spread(ours), spread(series.values(name, "rocketmq", key)), spread(ratios)]
    return table([["", "Penstock", "RocketMQ", "ratio"],
                  row("records accepted a second", "throughput", "accepted"), row("records delivered a second", "throughput", "delivered"),
                  row("lateness, median, ms", "lateness", "p50"), row("lateness, p99, ms", "lateness", "p99"),
                  row("lateness, largest, ms", "lateness", "max"),
                  row("a producer's p99 while {:,} records fall due, ms".format(due), "producers", "busy"),
                  row("the same producer's p99 afterwards, ms", "producers", "idle"),
                  row("memory for {:,} waiting records, MB".format(waiting), "memory", "MB"),
                  row("from a restart until they are loaded, s", "memory", "load")])


def measure_outage(options: argparse.Namespace) -> int:
    count, seconds = (20000, 1) if options.quick else (1000000, 3)
    series = Series(options.quick, options.passes, min(options.minutes, 1.75))
    with Conditions(tune=not options.quick) as conditions:
        ours = Ours(os.path.join(os.path.abspath(options.build), "penstockd"), conditions)
        try:
            conditions.on_client_cpu()
            for _ in series.turns():
                series.measure("penstock", "outage", lambda: ours.outage(count, seconds))
        finally:
            ours.kill()
        rows = (("a producer's p99 while {:,} overdue records are loaded and delivered, ms".format(count), "busy"),
                ("the same producer's p99 afterwards, ms", "idle"), ("until the last record is delivered, s", "seconds"))
        text = table([["", "Penstock"], *([title, spread(series.values("outage", "penstock", key))] for title, key in rows)])
        text += "\n\n" + series.describe(conditions)
    print(text)
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "outage figures", text, "tests/bench/delayed.py --outage")
    return 1 if series.failures else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=3, kafka=False)
    parser.add_argument("--no-rocketmq", action="store_true")
    parser.add_argument("--outage", action="store_true", help="measure only a broker that was off for a day, in under two minutes")
    options = parser.parse_args()
    if options.outage:
        return measure_outage(options)
    our_count, their_count, seconds, waiting = (20000, 500, 1, 100000) if options.quick else (1000000, 50000, 8, 10000000)
    series, theirs = Series(options.quick, options.passes, options.minutes), None
    with Conditions(tune=not options.quick) as conditions:
        ours = Ours(os.path.join(os.path.abspath(options.build), "penstockd"), conditions)
        try:
            theirs = None if options.no_rocketmq else RocketMQ(conditions)
            conditions.on_client_cpu()
            if theirs:
                theirs.start()
            if theirs and not options.quick:
                series.run("warm-up", "rocketmq", "throughput", lambda: theirs.throughput(their_count))
            for _ in series.turns():
                series.measure("penstock", "throughput", lambda: ours.throughput(our_count))
                if theirs:
                    series.measure("rocketmq", "throughput", lambda: theirs.throughput(their_count))
            if theirs:
                theirs.kill()  # the other loads need an idle machine
            for repeat in range(series.passes):
                series.measure("penstock", "lateness", lambda: ours.lateness(seconds), repeat)
                series.measure("penstock", "producers", lambda: ours.producers(our_count, min(seconds, 3)), repeat)
            series.measure("penstock", "memory", lambda: ours.memory(waiting))
        except (install.Skip, Unavailable) as why:
            sys.exit("%s; --no-rocketmq leaves RocketMQ out" % why)
        finally:
            ours.kill()
            if theirs:
                theirs.kill()
        text = report(series, our_count, waiting) + "\n\n" + series.describe(conditions)
    print(text)
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "delayed figures", text, "tests/bench/delayed.py")
    return 1 if series.failures else 0


sys.exit(main())

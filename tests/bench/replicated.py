#!/usr/bin/env python3
"""What three replicas cost, beside three brokers of Apache Kafka: processor time, latency, failover, catching up.

  tests/bench/replicated.py              3 passes, 6 minutes; the table goes to standard output
  tests/bench/replicated.py --record     and into tests/bench/README.md
  tests/bench/replicated.py --quick      does it all work? Figures to be thrown away

Two clusters, each of one controller of Apache Kafka's and three brokers, run side by side and take turns. Records are produced with
acks=all to topics of three replicas, min.insync.replicas=2. Processor time is that of all three brokers together."""
import argparse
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

from brokers import HERE, ROOT, Clock, Conditions, Unavailable, build, level_ground
from tables import number, record, table

sys.path.insert(0, os.path.join(ROOT, "tests", "cluster"))
import install
import nodes
import penstock
from routes import Routes

RECORD_BYTES = 1024
REPLICATED = ["-r", "3", "-c", "min.insync.replicas=2"]
HEARTBEATS = "broker.heartbeat.interval.ms=2000"  # the default of both: a session ends 9 s after the last one
DEATHS = [(signal.SIGKILL, True), (signal.SIGKILL, False), (signal.SIGSTOP, False)]


class Failed(install.Failure):
    """A client did not do what was asked."""


class Three:
    """One of the two clusters."""

    def __init__(self, name: str, conditions: Conditions, tool: str) -> None:
        self.name, self.conditions, self.tool = name, conditions, tool
        os.environ["PENSTOCK_TMP"] = penstock.TMP = os.path.join(conditions.folder, name)
        self.cluster = nodes.Cluster(os.path.join(penstock.TMP, "cluster"), session_ms=9000)
        self.routes = Routes(self.cluster)

    def start(self) -> None:
        penstock.TMP = os.path.join(self.conditions.folder, self.name)
        self.cluster.start()
        for node in (1, 2, 3):
            if self.name == "penstock":
                self.cluster.add(node, [HEARTBEATS]).start()
            else:
                self.cluster.add_apache(node, jvm=install.SERVER_JVM)

    def brokers(self) -> dict:
        return self.cluster.brokers if self.name == "penstock" else self.cluster.apache

    def run(self, *command: str, seconds: int = 300) -> str:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=seconds,
                              text=True, errors="replace", preexec_fn=self.conditions.on_client_cpu, check=False)
        if done.returncode:
            raise Failed("%s, %s: %s" % (self.name, " ".join(command[:3]), done.stdout.strip()[-400:]))
        return done.stdout

    def create(self, topic: str, partitions: int) -> None:
        self.run(self.tool, "topics", "create", topic, "-b", self.cluster.bootstrap(), "-p", str(partitions), *REPLICATED, "-q")
        nodes.eventually(lambda: self.in_sync(topic), 60, "all replicas of %s in sync" % topic)

    def describe(self, topic: str) -> list:
        return json.loads(self.run(self.tool, "topics", "describe", topic, "-J", "-b", self.cluster.bootstrap()))["partitions"]

    def in_sync(self, topic: str) -> bool:
        """Without starting a program each time, which producers would notice."""
        found = self.routes.ask_any("Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]
        return found["errorCode"] == 0 and all(len(partition["isrNodes"]) == 3 for partition in found["partitions"])


def produce(three: Three, rdkafka: str, topic: str, count: int) -> None:
    out = three.run(rdkafka, "-b", three.cluster.bootstrap(), "-t", topic, "-q", "-c", str(count), "-P", "-s", str(RECORD_BYTES), "-a", "-1",
                    "-X", "log_level=2", "-X", "broker.address.family=v4")
    found = re.search(r"(\d+) delivered \(offset -?\d+, 0 failed\)", out)
    if not found or int(found[1]) < count:
        raise Failed("not all records went through: " + out.strip()[-300:])


def cost(three: Three, rdkafka: str, topic: str, count: int) -> float:
    """CPU-seconds a GB, of all brokers; replicas have everything when the last record is acknowledged"""
    clocks = [Clock(broker.process.pid) for broker in three.brokers().values()]
    produce(three, rdkafka, topic, count)
    return sum(clock.seconds() for clock in clocks) * 1e9 / (count * RECORD_BYTES)


def latency(three: Three, topic: str, count: int, bootstrap: str = "") -> dict:
    out = three.run(three.tool, "perf", "produce", "-J", "-q", "-b", bootstrap or three.cluster.bootstrap(), "-t", topic, "-n", str(count),
                    "-s", "1024", "-r", "500", "-X", "linger.ms=0")
    return json.loads(out.strip().splitlines()[-1])["latency_ms"]


def acknowledges(port: int, topic: str) -> bool:
    try:
        client = penstock.Client(port, 1)
    except OSError:
        return False
    try:
        error, _ = client.produce(topic, penstock.batch([b"x"]))
        return error == 0
    except (OSError, penstock.Closed, struct.error):
        return False
    finally:
        client.close()


def failover(three: Three, topic: str, death: signal.Signals, restarts: bool = False) -> float:
    """Milliseconds from the leader's death to the next record that all replicas in sync have.  SIGSTOP stands for a loss of power:
    nothing answers, and nothing is refused.  restarts: a service manager starts the dead process again at once."""
    leader = three.describe(topic)[0]["leader"]
    dead = three.brokers()[leader]
    # not of the dead one: while it starts again it takes connections and answers late, which would hold up this loop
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
    """The seconds that the work takes; and p99 of the acknowledgements meanwhile, the median of half seconds"""
    bootstrap = ",".join("127.0.0.1:%d" % three.brokers()[node].port for node in (1, 2))
    with ThreadPoolExecutor(1) as pool:
        began = time.monotonic()
        ended = pool.submit(lambda: (work(), time.monotonic())[1])
        latencies = [latency(three, topic, 250, bootstrap)["p99"]]
        while not ended.done():
            latencies.append(latency(three, topic, 250, bootstrap)["p99"])
        return ended.result() - began, statistics.median(latencies)


def write_bare(folder: str, size: int) -> None:
    """What any program costs others on this machine by putting so much into a file."""
    with tempfile.NamedTemporaryFile(dir=folder) as file:
        subprocess.run(["dd", "if=/dev/zero", "of=" + file.name, "bs=1M", "count=%d" % (size >> 20), "conv=fdatasync", "status=none"],
                       check=True)


def catch_up(three: Three, rdkafka: str, topic: str, count: int) -> list[float]:
    """MB/s that a broker takes which was away while the records were written; p99 of others' records meanwhile, and beside dd"""
    broker = three.brokers()[3]
    broker.stop()
    produce(three, rdkafka, topic, count)
    level_ground()
    broker.start()
    seconds, p99 = p99_beside(three, topic + "-one", lambda: nodes.eventually(lambda: three.in_sync(topic), 300, "caught up"))
    level_ground()
    _, bare = p99_beside(three, topic + "-one", lambda: write_bare(three.conditions.folder, count * RECORD_BYTES))
    return [count * RECORD_BYTES / 1e6 / seconds, p99, bare]


MEASURES = [("produce 1 KB, acks=all", "CPU-s/GB", 0.33), ("acknowledged, p50", "ms", None), ("acknowledged, p99", "ms", None),
            ("kill -9 to the next acknowledgement", "ms", None), ("the same, and nobody starts it again", "ms", None),
            ("a machine falls silent, to the next acknowledgement", "ms", None),
            ("catching up", "MB/s", None), ("acknowledged meanwhile, p99", "ms", None),
            ("the same while `dd` writes as much instead", "ms", None)]


def one_pass(three: Three, rdkafka: str, options: argparse.Namespace, turn: int) -> list[float]:
    topic = "bench-%d" % turn
    three.create(topic, 3)
    three.create(topic + "-one", 1)
    level_ground()
    cpu = cost(three, rdkafka, topic, options.records)
    steady = latency(three, topic + "-one", options.records // 100)
    return [cpu, steady["p50"], steady["p99"], *(failover(three, topic + "-one", *death) for death in DEATHS),
            *catch_up(three, rdkafka, topic, 3 * options.records)]


def rows(results: dict) -> list:
    lines = [["", "unit", *results, *(["of Kafka's", "goal"] if "kafka" in results else [])]]
    for i, (name, unit, goal) in enumerate(MEASURES):
        passes = [[values[i] for values in results[who]] for who in results]
        lines.append([name, unit, *("%s (%s–%s)" % (number(statistics.median(v)), number(min(v)), number(max(v))) for v in passes)])
        if "kafka" in results:
            share = statistics.median(passes[0]) / statistics.median(passes[1])
            lines[-1] += [number(share), "" if goal is None else "%s (%s)" % ("reached" if share <= goal else "not reached", goal)]
    return lines


def measure(options: argparse.Namespace, conditions: Conditions, clusters: list) -> str:
    tool = os.path.join(options.build, "penstock")
    rdkafka, why_not = build.rdkafka_performance(conditions.folder)
    if why_not:
        raise Unavailable(why_not)
    clusters += [Three(name, conditions, tool) for name in (["penstock"] if options.no_kafka else ["penstock", "kafka"])]
    for three in clusters:
        three.start()
    results: dict = {three.name: [] for three in clusters}
    for turn in range(0 if options.quick else -1, options.passes):  # one is discarded: Kafka's compiler warms up
        for three in clusters:
            values = one_pass(three, rdkafka, options, turn + 1)
            print("# pass %d, %s: %s" % (turn + 1, three.name, ", ".join(map(number, values))), file=sys.stderr, flush=True)
            if turn >= 0:
                results[three.name].append(values)
    return "%s\n\n%s; %d passes of %s records." % (table(rows(results)), conditions.describe(), options.passes, "{:,}".format(options.records))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--record", action="store_true")
    parser.add_argument("--no-kafka", action="store_true", help="our three brokers alone")
    parser.add_argument("--passes", type=int, default=3)
    parser.add_argument("--records", type=int, default=300000, help="of 1 KB, in one pass")
    options = parser.parse_args()
    os.environ["PENSTOCK_BUILD"] = penstock.BUILD = options.build
    if options.quick:
        options.passes, options.records = 1, 50000
    with Conditions() as conditions:
        clusters: list[Three] = []
        try:
            text = measure(options, conditions, clusters)
        except (Unavailable, Failed, install.Skip) as why:
            sys.exit(str(why))
        finally:
            for three in clusters:
                three.cluster.stop()
    print(text + ("\nA quick run: nothing was warm, the figures say nothing." if options.quick else ""))
    if options.record:
        record(os.path.join(HERE, "README.md"), "cluster figures", text, "tests/bench/replicated.py")


main()

#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures what monitoring costs the broker: an open console, Prometheus scrapes, and a search that runs beside producers.

  tests/bench/console.py              4 minutes; the table goes to standard output
  tests/bench/console.py --record     and into tests/bench/DETAILS.md
  tests/bench/console.py --quick      a smoke test; the figures are meaningless

The script sends the same requests as a visible console page. CPU time is that of the broker's process, so other programs affect
it little. Producer latency is measured alternately with and without a search, and does depend on what else runs."""
import argparse, glob, http.client, json, os, statistics, subprocess, sys, threading, time

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Clock, Conditions, Penstock, Unavailable, evict
from tests.bench.shared.tables import number, record, table
from tests.clients import kafka

POLL_S = 5  # the same interval as in broker/services/admin/console/api.js
CHARTS = "series?names=written_bytes,read_bytes,produce_p99,flush_p99,errors,broker_errors,busy&minutes=60"
SCREENS = {"nobody looks": [], "overview open": ["overview", CHARTS], "topics open, by size": ["overview", "topics?sort=-bytes&limit=100"]}
TOPICS, PARTITIONS = 4000, 10
RECORD_BYTES = 16384


class Failed(Exception):
    """A client failed to run its load."""


class WatchedPenstock(Penstock):
    def __init__(self, program, conditions):
        super().__init__("penstock", program, conditions)
        self.http_port = kafka.free_ports(1)[0]
        self.settings += ["penstock.http.listener=http://127.0.0.1:%d" % self.http_port]

    def get(self, path, packed=True):
        """Returns the size of the response body in bytes."""
        connection = http.client.HTTPConnection("127.0.0.1", self.http_port, timeout=120)
        connection.request("GET", path, headers={"Accept-Encoding": "gzip"} if packed else {})
        response = connection.getresponse()
        length = len(response.read())
        connection.close()
        if response.status != 200:
            raise Failed("%s: status %d" % (path, response.status))
        return length


def penstock(options, conditions, broker, *arguments):
    done = subprocess.run([os.path.join(options.build, "penstock"), *arguments, "-b", broker.address()], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=600, preexec_fn=conditions.on_client_cpu, check=False)
    if done.returncode:
        raise Failed(" ".join(arguments[:3]) + ": " + done.stdout.strip()[-400:])
    return done.stdout


def open_screens(broker, seconds):
    """Yields (screen, percent of one CPU)."""
    for screen, paths in SCREENS.items():
        clock, began = Clock(broker.process.pid), time.monotonic()
        while time.monotonic() < began + seconds:
            for path in paths:
                broker.get("/api/v1/" + path)
            time.sleep(POLL_S)
        yield screen, clock.seconds() / (time.monotonic() - began) * 100


def scrapes(broker, times, packed):
    """Returns the median CPU time and latency of a scrape in milliseconds, and its size in bytes."""
    costs, waits, length = [], [], 0
    for _ in range(times):
        clock, began = Clock(broker.process.pid), time.monotonic()
        length = broker.get("/metrics", packed)
        waits.append((time.monotonic() - began) * 1000)
        costs.append(clock.seconds() * 1000)
    return statistics.median(costs), statistics.median(waits), length


class Searches:
    """Repeats a search that matches no record until the `with` block ends."""

    def __init__(self, broker, topic="large", query="value=nowhere"):
        self.path = "/api/v1/topics/%s/records?from=oldest&%s" % (topic, query)
        self.broker, self.ended, self.read_bytes = broker, False, 0
        self.thread = threading.Thread(target=self.run)

    def run(self):
        while not self.ended:
            connection = http.client.HTTPConnection("127.0.0.1", self.broker.http_port, timeout=120)
            connection.request("GET", self.path)
            response = connection.getresponse()
            for line in response:
                found = json.loads(line)
                if self.ended:
                    break
            self.read_bytes += found.get("end", found.get("progress", {})).get("read_bytes", 0)
            connection.close()

    def __enter__(self):
        self.thread.start()
        time.sleep(0.5)
        return self

    def __exit__(self, *_):
        self.ended = True
        self.thread.join()


def produce_p99(options, conditions, broker):
    out = penstock(options, conditions, broker, "perf", "produce", "-t", "steady", "-c", str(options.records), "-r", "1000", "-s", "1024",
                   "-a", "1", "-J", "-X", "linger.ms=0")
    return json.loads(out)["latency_ms"]["p99"]


def cached_mb(files):
    """Returns the MB of these files that are in the page cache.  Debian has fincore in util-linux-extra."""
    return sum(map(int, subprocess.check_output(["fincore", "--bytes", "--noheadings", "--output", "RES", *files]).split())) / 1e6


def beside_searches(options, conditions, broker):
    penstock(options, conditions, broker, "topics", "create", "large", "steady", "-p", "1", "-q")
    penstock(options, conditions, broker, "perf", "produce", "-t", "large", "-c", str(int(options.gigabytes * 1e9 / RECORD_BYTES)),
             "-s", str(RECORD_BYTES), "-q")
    os.sync()
    segments = sorted(glob.glob(os.path.join(broker.folder, "large-0", "*.log")))
    evict(segments[:-1])  # as for a topic that is larger than memory
    alone, beside, read_bytes, cached = [], [], 0, cached_mb(segments)
    for _ in range(options.passes):
        alone.append(produce_p99(options, conditions, broker))
        with Searches(broker) as searches:
            beside.append(produce_p99(options, conditions, broker))
        read_bytes += searches.read_bytes
    return alone, beside, read_bytes, (cached, cached_mb(segments))


def spread(values):
    return "%s (%s–%s)" % (number(statistics.median(values)), number(min(values)), number(max(values)))


def measure(options, conditions, broker):
    rows = [["what", "unit", "a small broker", "{:,} partitions".format(options.topics * PARTITIONS)]]
    broker.start()
    alone, beside, read_bytes, cached = beside_searches(options, conditions, broker)
    columns = []
    for large in (False, True):
        if large:
            names = ["topic-%05d" % i for i in range(options.topics)]
            for at in range(0, len(names), 500):
                penstock(options, conditions, broker, "topics", "create", *names[at:at + 500], "-p", str(PARTITIONS), "-q")
            time.sleep(10)  # background work after topic creation must not count as the console's cost
        column = {("console: " + screen, "% of a processor"): number(share) for screen, share in open_screens(broker, options.seconds)}
        for packed in (False, True):
            cpu_ms, wait_ms, length = scrapes(broker, options.passes, packed)
            name = "/metrics" + (", packed" if packed else "")
            column.update({(name, "CPU-ms"): number(cpu_ms), (name, "ms until it is there"): number(wait_ms), (name, "KB"): number(length / 1000)})
        columns.append(column)
    rows += [[*key, columns[0][key], columns[1][key]] for key in columns[0]]
    rows += [["producers' p99 at 1,000/s, alone", "ms", spread(alone), ""], ["the same beside a search", "ms", spread(beside), ""],
             ["of the searched topic in the page cache, before / after", "MB", " / ".join(map(number, cached)), ""]]
    return "%s\n\n%s. Searches read %.1f GB in %d passes of %d s." % (table(rows), conditions.describe(), read_bytes / 1e9, options.passes,
                                                                    options.records // 1000)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--record", action="store_true")
    parser.add_argument("--passes", type=int, default=5)
    options = parser.parse_args()
    options.topics, options.seconds, options.records, options.gigabytes = (100, 5, 1000, 0.2) if options.quick else (TOPICS, 20, 10000, 2)
    with Conditions() as conditions:
        broker = WatchedPenstock(os.path.join(options.build, "penstockd"), conditions)
        try:
            text = measure(options, conditions, broker)
        except (Unavailable, Failed) as why:
            sys.exit(str(why))
        finally:
            broker.stop()
    print(text + ("\nThis was a smoke test: the figures are meaningless." if options.quick else ""))
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "console figures", text, "tests/bench/console.py")


if __name__ == "__main__":
    main()

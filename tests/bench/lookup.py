#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures lookup by key among 100 million records in one partition, while the log and its index are cached.

  tests/bench/lookup.py              2 minutes and 4 GB of disk; the table goes to standard output
  tests/bench/lookup.py --record     and into tests/bench/DETAILS.md
  tests/bench/lookup.py --quick      a smoke test; the figures are meaningless

A lookup's time is that of a request to the JSON API on an open connection, including the reading of the record."""
import argparse, glob, http.client, json, os, random, statistics, subprocess, sys, time

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Clock, Conditions, Penstock, Unavailable
from tests.bench.shared.tables import number, record, table
from tests.clients import kafka

FIRST_KEY = 10 ** 9  # so that all keys have the same length


def find(connection: http.client.HTTPConnection, key: int) -> tuple[float, int]:
    """Returns the time in milliseconds and the number of records."""
    began, count, position = time.perf_counter(), 0, ""
    while position is not None:
        connection.request("GET", "/api/v1/topics/t/find?key=%d&from=%s" % (key, position))
        page = json.load(connection.getresponse())
        if page.get("partitions_left_out") != 0:
            sys.exit("the lookup has failed: %s" % page)
        count, position = count + len(page["records"]), page["next"]
    return (time.perf_counter() - began) * 1000, count


def size_of(broker: Penstock, suffix: str) -> int:
    return sum(os.path.getsize(path) for path in glob.glob(broker.folder + "/t-0/*." + suffix))


def measure(options: argparse.Namespace, conditions: Conditions, broker: Penstock, http_port: int) -> str:
    records = options.records
    program = [os.path.join(options.build, "penstock")]
    broker.start()
    address = ["-q", "-b", broker.address()]
    subprocess.run([*program, "topics", "create", "t", "-p", "1", *address], check=True)
    with subprocess.Popen(["bash", "-c", "seq %d %d | paste -d: - /dev/null" % (FIRST_KEY, FIRST_KEY + records - 1)], stdout=subprocess.PIPE) as keys:
        subprocess.run([*program, "produce", "-t", "t", "-K", ":", *address], stdin=keys.stdout, check=True)

    clock, began = Clock(broker.process.pid), time.monotonic()
    subprocess.run([*program, "configs", "set", "-t", "t", "penstock.index=key", *address], check=True)
    while size_of(broker, "keyindex") < 8 * records:  # the entries alone; the buckets are 1 to 2 % more
        if time.monotonic() > began + 600:
            sys.exit("the index was not built within 10 minutes")
        time.sleep(0.05)
    time.sleep(2)  # for the last run
    cpu_s = clock.seconds()

    connection, chance = http.client.HTTPConnection("127.0.0.1", http_port, timeout=120), random.Random(1)
    rows = [["key", "median, ms", "p99, ms"]]
    for name, first, expected in (("present", FIRST_KEY, 1), ("absent", FIRST_KEY + records, 0)):
        keys = [first + chance.randrange(records) for _ in range(options.lookups)]
        for _ in range(2):  # the first pass fills the cache
            results = [find(connection, key) for key in keys]
        if {count for _, count in results} != {expected}:
            sys.exit("a lookup of a key that is %s has found %s records" % (name, {count for _, count in results}))
        times = sorted(ms for ms, _ in results)
        p99 = times[len(times) * 99 // 100]
        rows.append([name, number(statistics.median(times)), number(p99)])
    return "%s\n\n%s. %s lookups each among %s records. The log has %s MB and the index %s MB; building it took %s s of CPU time." % (
        table(rows), conditions.describe(), number(options.lookups), number(records), number(size_of(broker, "log") / 1e6),
        number(size_of(broker, "keyindex") / 1e6), number(cpu_s))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--record", action="store_true")
    options = parser.parse_args()
    options.records, options.lookups = (2_500_000, 100) if options.quick else (100_000_000, 2000)
    with Conditions(tune=False) as conditions:
        http_port = kafka.free_ports(1)[0]
        broker = Penstock("penstock", os.path.join(options.build, "penstockd"), conditions, ["penstock.http.listener=http://127.0.0.1:%d" % http_port])
        try:
            text = measure(options, conditions, broker, http_port)
        except (Unavailable, subprocess.CalledProcessError) as why:
            sys.exit(str(why))
        finally:
            broker.stop()
    print(text + ("\nThis was a smoke test: the figures are meaningless." if options.quick else ""))
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "lookup figures", text, "tests/bench/lookup.py")


main()

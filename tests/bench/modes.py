#!/usr/bin/env -S PYTHONPATH=. python3
"""Compares the values of penstock.log.append.mode, in many short pairs of measurements.

  tests/bench/modes.py auto --record     auto against write in the workloads of `run`; the table is in tests/bench/DETAILS.md
  tests/bench/modes.py mmap --record     mmap against write by batch size and rate; the table is in broker/core/log/README.md
  tests/bench/modes.py auto --only '16 KB' --against /tmp/penstockd       this build against another one, both in the same mode

Each measurement has a new broker with an empty directory, and no other broker runs meanwhile.  The two contenders alternate in going
first.  A ratio is taken within each pair."""
import argparse, collections, functools, itertools, os, sys, time

from tests import ROOT
from tests.bench.generators import loads
from tests.bench.shared.brokers import Conditions, Penstock
from tests.bench.shared.method import APPEND_WRITE, Series, add_arguments
from tests.bench.shared.tables import estimate, median, record, table
from tests.bench.shared.workloads import STEADY, WORKLOADS, Driver, Workload, matching, rows

SECONDS_A_PASS = 3  # a workload is repeated within a pass for at least this long
SHORTER = {"java": 2, "produce": 2, "latency": 3}  # divides the records of a slow kind of load
ONE_A_REQUEST = ["batch.num.messages=1", "linger.ms=0"]
MMAP_WORKLOADS = [
    Workload("100 partitions, 20 records a second each", "trickle", 1024, 8000, "", 100),
    *(Workload("batches of %d KB" % kb, "bulk", 1024, 300000, "", 1, ["batch.size=%d" % (kb * 1000)]) for kb in (16, 64, 128, 1000)),
    Workload("`flush.messages=1`, one record a request", "durable", 1024, 1000, "", 1, [*ONE_A_REQUEST, "max.in.flight=1"]),
    Workload("one record for each of 500 idle partitions", "sporadic", 1024, 500, "", 500),
]


def auto_table(series, workloads, ours, other):
    yield ["workload", "pairs", "%s, µs" % ours, "%s, µs" % other, "ratio of total CPU time", "ratio of MB/s"]
    for w in rows(workloads):
        costs, speeds = (series.ratios(w.name, ours, other, key) for key in ("total", "MB/s"))
        yield [w.name, str(len(costs)), series.cost(w.name, ours), series.cost(w.name, other),
               estimate(costs), estimate([] if w.kind in STEADY else speeds)]


def mmap_table(series, workloads, ours, other):
    yield ["load", "pairs", *("%s: total (event loop), µs a record" % who for who in (ours, other)), "ratio of totals"]
    for w in workloads:
        costs = series.ratios(w.name, ours, other, "total")
        yield [w.name, str(len(costs)), *("%s (%s)" % tuple(median(series.values(w.name, who, key)) for key in ("total", "event loop"))
                                          for who in (ours, other)), estimate(costs)]


Comparison = collections.namedtuple("Comparison", "workloads table page")
COMPARISONS = {"auto": Comparison(WORKLOADS, auto_table, "tests/bench/DETAILS.md"),
               "mmap": Comparison(MMAP_WORKLOADS, mmap_table, "broker/core/log/README.md")}


def on_new_broker(driver, broker, w):
    try:
        broker.start()
        return driver.load(broker, w._replace(count=w.count // SHORTER.get(w.kind, 1)), "bench")
    finally:
        broker.kill()
        broker.erase()


def compare(options, conditions):
    """Prints the table, and returns how many loads failed."""
    comparison, series = COMPARISONS[options.mode], Series(options.quick, options.passes, options.minutes)
    workloads = matching(comparison.workloads, options.only)
    program, setting = os.path.join(options.build, "penstockd"), ["penstock.log.append.mode=" + options.mode]
    brokers = [Penstock(options.mode, program, conditions, setting),
               Penstock("other", options.against, conditions, setting) if options.against else Penstock("write", program, conditions, [APPEND_WRITE])]
    names = [broker.name for broker in brokers]
    driver = Driver(loads.Clients(options.build, conditions), options.quick, names if options.profile else ())
    orders = {w.name: itertools.cycle([brokers, brokers[::-1]]) for w in workloads}
    series.notes += [driver.clients.why_not] if driver.clients.why_not else []
    conditions.on_client_cpu()
    text = ""
    for _ in series.turns():
        for w in workloads:
            end, failures = time.monotonic() + SECONDS_A_PASS, series.failures
            for repeat in itertools.count():
                for broker in next(orders[w.name]):
                    series.measure(broker.name, w.name, functools.partial(on_new_broker, driver, broker, w), repeat)
                if options.quick or options.profile or series.failures > failures or time.monotonic() > end:
                    break
        text = "%s\n\n%s" % (table(list(comparison.table(series, workloads, *names))), series.describe(conditions))
        if options.record:
            record(os.path.join(ROOT, comparison.page), "mode figures", text, "tests/bench/modes.py " + options.mode)
    print(text)
    return series.failures


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=6, kafka=False)
    parser.add_argument("mode", choices=COMPARISONS)
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--against", metavar="PENSTOCKD", help="another build, in place of the mode `write`")
    parser.add_argument("--profile", action="store_true", help="print a profile of each load, by perf(1)")
    options = parser.parse_args()
    if options.record and (options.only or options.against or options.profile):
        parser.error("--record rewrites the whole table: leave out --only, --against and --profile")
    with Conditions(tune=not options.quick) as conditions:
        return 1 if compare(options, conditions) else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the broker of broker/docs/operate/production.md under whole applications, beside Apache Kafka with the same security and syncs.

  tests/bench/production.py --record                                        the table goes into tests/bench/README.md
  tests/bench/production.py --no-kafka --also old=/tmp/penstockd            beside another build
  tests/bench/production.py --no-kafka --only Java --passes 1 --profile     where the CPU time goes; needs perf"""
import argparse, collections, contextlib, functools, itertools, os, re, sys, time
from pathlib import Path

from tests import ROOT
from tests.bench.generators.loads import profiled
from tests.bench.shared.brokers import BENCH, Clock, Conditions, Unavailable, floor_seconds, level_ground
from tests.bench.shared.method import Failed, Meter, Series, add_arguments, thread_seconds
from tests.bench.shared.production_setup import CLIENTS, PREFIX, Application, ProductionKafka, ProductionPenstock
from tests.bench.shared.tables import median, record_comparison, spread, table
from tests.harness.certificates import make_self_signed

LOADS = {"{}, {}, {:,}/s".format(client, kind, rate): (client, kind, rate)
         for rate in (1000, 10000) for client in CLIENTS for kind in ("commits", "transactions")}
WHOLE = "all loads together"
STORED_BYTES = 2 * 1024  # a record and its copy
COMMIT_MS = 100  # as Kafka Streams does with transactions
BACKUP_SETTINGS = ["penstock.tier.backup.interval.ms=1000"]
BACKUP_THREADS = re.compile("backup|copier|tier|upload")
COMPILER_THREADS = re.compile("C[12] Compiler")
JIT_RATE, JIT_COMMIT_MS, JIT_SECONDS = 1000, 2, 20
CLIENT_JVM = ("-XX:+UseSerialGC", "-Xmx256m")  # without its optimizing compiler, Java is too slow for the higher rate
COUNTERS = {"requests": "request_seconds_count", "produces": 'request_seconds_count{api="Produce"', "fetches": 'request_seconds_count{api="Fetch"',
            "syncs": "log_flush_seconds_count", "written": "log_appended_bytes_total", "sent": "sent_bytes_total"}
NAMES = (PREFIX + str(number) for number in itertools.count())


def seconds_of(broker, threads):
    """Returns the CPU time of these threads, and that of all others. The search is slow, so both are read after it."""
    folders = thread_seconds("/proc/%d/task/*" % broker.process.pid, threads)
    named = sum(sum(thread_seconds(folder, threads).values()) for folder in folders)
    return named, Clock(broker.process.pid).total() - named


def work_of(broker):
    """Returns what a Penstock broker has done since its start, by its metrics."""
    lines = broker.server.send("/metrics", login=broker.server.login).read().decode().splitlines()
    return collections.Counter({key: sum(int(line.split()[-1]) for line in lines if line.startswith("penstock_" + name))
                                for key, name in COUNTERS.items()})


@functools.cache
def floor_key(folder):
    path = Path(folder, "floor.pem")
    path.write_text("".join(Path(part).read_text() for part in make_self_signed(Path(folder, "floor-tls"))))
    return path


def bound_seconds(conditions, work, seconds):
    """Returns the CPU time of floor.c for as many requests, bytes and syncs in the same time."""
    return work["requests"] * floor_seconds(
        conditions, "mixed", work["written"] // work["produces"], work["requests"], WRITES=work["produces"], SYNCS=work["syncs"],
        READS=work["fetches"], READ_BYTES=work["sent"] // work["fetches"], MILLISECONDS=int(seconds * 1000), TLS_KEY=floor_key(conditions.folder))


@contextlib.contextmanager
def connected(application, broker, *load):
    name = next(NAMES)
    broker.create_topics(name)
    application.connect(broker, name, *load)
    try:
        yield
    finally:
        if application.process.poll() is None:
            application.disconnect()
    broker.delete_topics(name)


def run_load(options, applications, broker, row):
    """Returns microseconds for each record. Penstock's time lasts until its backup has the last record.

    On one CPU, Kafka's compiler is busy for longer than a run may take, so its time does not count."""
    client, kind, rate = LOADS[row]
    application, bucket, count = applications[client], broker.bucket, int(rate * options.seconds)
    part, threads = ("backup", BACKUP_THREADS) if bucket else ("compiler", COMPILER_THREADS)
    with connected(application, broker, kind, rate, options.seconds, COMMIT_MS):
        work_before = bucket and work_of(broker)
        level_ground(2 * count * STORED_BYTES)
        with profiled(broker, row) if options.profile and bucket else contextlib.nullcontext():
            uploaded_before = bucket and bucket.uploaded_bytes
            meter, before, began = Meter(broker), seconds_of(broker, threads), time.monotonic()
            application.run()
            seconds = time.monotonic() - began
            if bucket:
                bucket.wait_for_backup()
            figures = meter.stop(1e6 / count) | {"seconds": seconds}
            figures[part], rest = ((now - then) * 1e6 / count for now, then in zip(seconds_of(broker, threads), before, strict=True))
        if bucket:
            figures["uploads"] = (bucket.uploaded_bytes - uploaded_before) / (count * STORED_BYTES)
            if figures["uploads"] < 1:
                raise Failed("the backup has not uploaded all records within the measured time")
            work = work_of(broker) - work_before
            figures |= {"without backup": rest, "requests": work["requests"], "syncs": work["syncs"]}
            if broker.name == "Penstock":
                figures["bound"] = bound_seconds(broker.conditions, work, seconds) * 1e6 / count
        else:
            figures |= {"process": rest, "total": rest + figures["writeback"]}
    return {row: figures}


def commit_often(applications, broker, rows, seconds):
    """The JVM optimizes a path only after thousands of requests, and a load makes only ten commits a second."""
    for client, kind in dict.fromkeys(LOADS[row][:2] for row in rows):
        with connected(applications[client], broker, kind, JIT_RATE, seconds, JIT_COMMIT_MS):
            applications[client].run()


def add_up(series, who, rows):
    """Adds a row with the CPU time of this pass's loads, divided by their records."""
    found = [(series.results.get((row, who), {}).get((series.passes, 0)), LOADS[row][2]) for row in rows]
    if all(figures for figures, _ in found):
        series.keep(who, {WHOLE: {key: sum(figures[key] * rate for figures, rate in found) / sum(rate for _, rate in found) for key in found[0][0]}})


def bound_cells(series, row):
    bounds = series.values(row, "Penstock", "bound")
    return [median(bounds), *(spread([cost / bound for cost, bound in zip(series.values(row, "Penstock", key), bounds, strict=True)], 2)
                              for key in ("process", "without backup"))]


def text_of(series, conditions, names, rows, seconds, left_out=()):
    others = [name for name in names if name != "Penstock" and name not in left_out]
    head = ["application", "Penstock, µs", "of that, the backup", "lower bound, µs", "Penstock / lower bound", "the same without the backup",
            *(name + ", µs" for name in others), *("Penstock / " + name for name in others)]
    body = [[row, series.cost(row, "Penstock"), median(series.values(row, "Penstock", "backup"), 2), *bound_cells(series, row),
             *(series.cost(row, name) for name in others), *(series.ratio(row, name, "total") for name in others)] for row in [*rows, WHOLE]]
    compiler = median(series.values(WHOLE, "kafka", "compiler"), 2)
    return "%s\n\n%s A load sends records for %g s. The backup uploaded each byte %s times.%s" % (
        table([head, *body]), series.describe(conditions, left_out), seconds, spread(series.values(WHOLE, "Penstock", "uploads"), 2),
        compiler and " Kafka's compiler took another %s µs a record." % compiler)


def measure(options, conditions, cleanup):
    """Prints the table, and returns how many loads failed."""
    series, tool = Series(options.quick, options.passes, options.minutes), os.path.join(options.build, "penstock")
    rows = [row for row in LOADS if re.search(options.only, row)]
    if not rows:
        raise Failed("--only matches none of these loads: " + "; ".join(LOADS))
    conditions.on_client_cpu()  # the applications and the bucket's threads inherit this
    programs = {"Penstock": os.path.join(options.build, "penstockd"), **dict(pair.split("=", 1) for pair in options.also)}
    brokers = [ProductionPenstock(name, program, tool, conditions, BACKUP_SETTINGS) for name, program in programs.items()]
    if not options.no_kafka:
        brokers.append(ProductionKafka(tool, conditions))
    applications = {client: Application(client, conditions.folder, CLIENT_JVM) for client in {LOADS[row][0] for row in rows}}
    for each in [*brokers, *applications.values()]:
        cleanup.callback(each.kill)
    for broker in brokers:
        broker.start()

    def load_of(broker, row):
        return functools.partial(run_load, options, applications, broker, row)

    if not options.no_kafka:
        commit_often(applications, brokers[-1], rows, options.seconds if options.quick else JIT_SECONDS)
        series.warm_up({row: load_of(brokers[-1], row) for row in rows}, passes_max=options.warm_ups)
    names = [broker.name for broker in brokers]
    text = functools.partial(text_of, series, conditions, names, rows, options.seconds)
    for _ in series.turns():
        for row in rows:
            for broker in series.in_order(brokers):
                series.measure(broker.name, row, load_of(broker, row))
        for broker in brokers:
            add_up(series, broker.name, rows)
        if options.record:
            record_comparison(os.path.join(BENCH, "README.md"), "production figures", text, names, "tests/bench/production.py")
    print(text())
    return series.failures


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=3)
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--also", action="append", default=[], metavar="NAME=PENSTOCKD", help="measure another build too")
    parser.add_argument("--profile", action="store_true", help="print Penstock's CPU time by system call and by function")
    parser.add_argument("--seconds", type=float, default=2, help="the length of a load (default %(default)s)")
    parser.add_argument("--warm-ups", type=int, default=4, help="the maximum number of Kafka's warm-up passes (default %(default)s)")
    options = parser.parse_args()
    if options.quick:
        options.seconds = 0.2
    with Conditions(tune=not options.quick) as conditions, contextlib.ExitStack() as cleanup:
        try:
            return 1 if measure(options, conditions, cleanup) else 0
        except (Unavailable, Failed) as why:
            return str(why)


if __name__ == "__main__":
    sys.exit(main())

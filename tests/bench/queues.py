#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures share groups of 1, 10 and 100 members beside Apache Kafka: CPU time per record, and throughput.
Also measures what failing jobs and a busy key cost the other jobs. DETAILS.md describes the loads."""
import argparse
import itertools
import json
import os
import subprocess
import sys
import time

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Broker, Conditions, Kafka, Penstock, Unavailable, build, level_ground
from tests.bench.shared.method import Failed, Meter, Series, add_arguments
from tests.bench.shared.tables import record, spread, table
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.penstock import wait_for
from tests.harness.share_client import Member, offsets, topic_id

PARTITIONS, BATCH_RECORDS, SIZES, TOPIC = 10, 100, (1, 10, 100), "jobs"
SETTINGS = ["group.share.min.heartbeat.interval.ms=1000", "group.share.heartbeat.interval.ms=1000"]
FAIL_EVERY, KEY_BACKLOG = 1000, 20000
FAILING_LOADS = {"%d at a time, back-off %s" % load: load for load in itertools.product((500, 10), ("1000,5000,30000", "1,5,30"))}
NUMBERS = itertools.count()


class Bench:
    def __init__(self, broker: Broker, programs: str, load: str, records: int) -> None:
        self.broker, self.programs, self.load, self.records = broker, programs, load, records
        broker.start()
        self.client = Client(broker.port, 120)
        self.fill(TOPIC, PARTITIONS, records)

    def fill(self, topic: str, partitions: int, records: int, key: bytes | None = None) -> None:
        self.cli("topics", "create", topic, "-p", str(partitions))
        data = batch([b"v" * 100] * BATCH_RECORDS, keys=[key] * BATCH_RECORDS)
        for turn in range(records // BATCH_RECORDS):
            wait_for(lambda turn=turn: self.client.produce(topic, data, turn % partitions)[0] == 0, "a leader")

    def cli(self, *words: str) -> list[dict]:
        done = subprocess.run([os.path.join(self.programs, "penstock"), *words, "-J", "-b", self.broker.address()],
                              capture_output=True, text=True, timeout=120)
        if done.returncode != 0:
            raise Failed(done.stderr)
        return [json.loads(line) for line in done.stdout.splitlines()]

    def is_settled(self, group: str, size: int, partitions: int) -> bool:
        time.sleep(0.2)
        counts = [len(member["partitions"]) for member in self.cli("groups", "members", group)]
        return counts == [max(partitions // size, 1)] * size

    def new_group(self, topic: str, *settings: str) -> str:
        group = "workers-%d" % next(NUMBERS)
        self.cli("groups", "reset-offsets", group, "--share", "-t", topic, "--to-earliest", "--execute")
        if settings:
            self.cli("configs", "set", "-G", group, *settings)
        return group

    def work(self, group: str, topic: str, size: int, room: int = 500, fail_every: int = 0) -> dict:
        good = self.records - (self.records // fail_every if fail_every else 0)
        with subprocess.Popen([self.load, self.broker.address(), group, topic, *map(str, (good, size, room, fail_every))],
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
            wait_for(lambda: self.is_settled(group, size, PARTITIONS if topic == TOPIC else 1), "the assignment", 60)
            self.broker.cache(topic)
            level_ground(50 << 20)
            meter = Meter(self.broker)
            print(file=process.stdin, flush=True)
            seconds = float(process.stdout.readline())
            cost = meter.stop(1e6 / good)
        if any(row["lag"] > self.records - good for row in self.cli("groups", "describe", group)):
            raise Failed("the group has not finished every record")
        return {"total": cost["total"], **cost, "rate": good / seconds}

    def run(self, size: int) -> dict:
        return {"%d member%s" % (size, "s" * (size > 1)): self.work(self.new_group(TOPIC), TOPIC, size)}

    def fill_for_rules(self) -> None:
        self.fill("single", 1, self.records)
        self.fill("keyed", 1, KEY_BACKLOG, b"busy")
        assert self.client.produce("keyed", batch([b"v"], keys=[b"other"]))[0] == 0

    def run_with_failures(self, name: str) -> dict:
        room, backoff = FAILING_LOADS[name]
        usual, failing = (self.work(self.new_group("single", "penstock.share.retry.backoff.ms=" + backoff), "single", 1, room, every)["rate"]
                          for every in (0, FAIL_EVERY))
        return {name: {"ratio": failing / usual, "usual": usual, "failing": failing}}

    def run_with_busy_key(self) -> dict:
        group = self.new_group("keyed", "penstock.share.order=key")
        busy, idle = (Member(Client(self.broker.port, 120), group, [(topic_id(self.client, "keyed"), 0)], name) for name in ("busy", "idle"))
        busy.take(most=1, strict=True)
        began = time.monotonic()
        if offsets(idle.fetch(wait_ms=10000)) != [KEY_BACKLOG]:
            raise Failed("the busy key keeps the other key from the idle member")
        return {"busy key": {"ms": 1000 * (time.monotonic() - began)}}


def report_rules(series: Series) -> str:
    rows = [["the member takes", "no failures, jobs/s", "one in %d fails, other jobs/s" % FAIL_EVERY, "ratio"]]
    for row in FAILING_LOADS:
        usual, failing, ratios = (series.values(row, "rules", key) for key in ("usual", "failing", "ratio"))
        rows.append([row, spread(usual), spread(failing), spread(ratios, 2)])
    return table(rows) + "\n\nThe idle member got the other key after %s ms." % spread(series.values("busy key", "rules", "ms"))


def report(series: Series) -> str:
    rows = [["group", "Penstock, µs", "Kafka, µs", "ratio", "Penstock, records/s", "Kafka, records/s", "ratio"]]
    for row in dict.fromkeys(row for row, who in series.results if who != "rules"):
        rows.append([row, series.cost(row, "Penstock"), series.cost(row, "kafka"), series.ratio(row, "kafka", "total"),
                     *(spread(series.values(row, who, "rate")) for who in ("Penstock", "kafka")), series.ratio(row, "kafka", "rate")])
    return table(rows)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=3)
    options = parser.parse_args()
    programs, records = os.path.abspath(options.build), 5000 if options.quick else 1000000
    series = Series(options.quick, options.passes, options.minutes)
    with Conditions(tune=not options.quick) as conditions:
        load, errors = build.compiled(conditions.folder, "queues_load", [
            os.path.join(BENCH, "generators/queues_load.c"), "-I", os.path.join(ROOT, "client/include"), "-L", programs, "-Wl,-rpath," + programs,
            "-lpenstock", "-pthread"])
        if load is None:
            sys.exit("queues_load.c does not compile; it needs libpenstock.so in the build:\n" + errors)
        brokers: list[Broker] = [Penstock("Penstock", os.path.join(programs, "penstockd"), conditions, SETTINGS)]
        try:
            brokers += [] if options.no_kafka else [Kafka(conditions, SETTINGS)]
            conditions.on_client_cpu()
            benches = [Bench(broker, programs, load, records) for broker in brokers]
            benches[0].fill_for_rules()
            series.warm_up({str(size): lambda bench=bench, size=size: bench.run(size) for bench in benches[1:] for size in SIZES})
            for _ in series.turns():
                for size, bench in itertools.product(SIZES, series.in_order(benches)):
                    series.measure(bench.broker.name, str(size), lambda bench=bench, size=size: bench.run(size))
                for name in FAILING_LOADS:
                    series.measure("rules", "failing jobs", lambda name=name: benches[0].run_with_failures(name))
                series.measure("rules", "busy key", benches[0].run_with_busy_key)
        except Unavailable as why:
            sys.exit("%s; --no-kafka leaves Kafka out" % why)
        finally:
            for broker in brokers:
                broker.kill()
        sizes, rules = (text + "\n\n" + series.describe(conditions) for text in (report(series), report_rules(series)))
    print(sizes, rules, sep="\n\n")
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "failing job figures", rules, "tests/bench/queues.py")
    if options.record and not options.no_kafka:
        record(os.path.join(BENCH, "DETAILS.md"), "queue figures", sizes, "tests/bench/queues.py")
    return 1 if series.failures else 0


sys.exit(main())

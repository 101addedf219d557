#!/usr/bin/env -S PYTHONPATH=. python3
"""Splits the difference between the broker's CPU time and the lower bound, for three loads of `run`. Needs root and perf(1).

  tests/bench/distance.py             about five minutes; the table goes to standard output
  tests/bench/distance.py --record    and into tests/bench/DETAILS.md

Each load is measured with floor.c, with the broker and clients as simple as those of floor.c, and with the broker and the real clients of `run`.
Sampling costs CPU time, so the profiles come from passes of their own, which give only the shares."""
import argparse
import collections
import contextlib
import functools
import itertools
import multiprocessing
import os
import re
import statistics
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from tests import ROOT
from tests.bench.generators import loads
from tests.bench.generators.replay import FETCH_VERSION, PRODUCE_VERSION
from tests.bench.shared.brokers import Broker, Conditions, Penstock, floor_seconds, level_ground
from tests.bench.shared.method import Failed, Meter, Series, add_arguments
from tests.bench.shared.tables import estimate, record, table
from tests.bench.shared.traffic import GROUPS, RECORD_BYTES, Traffic
from tests.bench.shared.workloads import QUICK_DIVISOR, RECENT_SECONDS, WORKLOADS, Driver, matching
from tests.harness.batches import batch
from tests.harness.client import Client, fetch_request, produce_request
from tests.harness.messages import encode_request

(BULK,) = matching(WORKLOADS, "produce 1 KB")
PRODUCE, BACKLOG, TAIL = COLUMNS = "large produces", "a cached backlog", "%d groups at the tail" % GROUPS
BOUND, SIMPLE, REAL = "lower bound", "simple clients", "real clients"
CRC, OWN, WAKE_UPS, TRANSFERS, FURTHER = PARTS = ("the CRC", "Penstock's other code and its libraries", "waiting and wake-ups",
                                                  "receiving, writing and sending", "further system calls and page faults")
BULK_UNIT = 1000  # records
REQUEST_BYTES, BATCH_RECORDS = 10 ** 6, 967  # librdkafka's full batch
IN_FLIGHT = 5  # as in floor.c
TAIL_RATE = 200
PROFILED_PASSES = 3


def part_of(stack: str) -> str:
    """Each line of the stack has an address and a function, the innermost first."""
    address, function = stack.split()[:2]
    if int(address, 16) < 1 << 63:
        return CRC if "crc32c" in function else OWN
    if re.search(r"epoll_p?wait|futex|wake_up|\bschedule\b", stack):
        return WAKE_UPS
    return TRANSFERS if re.search(r"sys_(recv|send|pwrite)", stack) else FURTHER


def stacks_during(load: Callable[[], float], broker: Broker, is_floor: bool) -> list[str]:
    """Samples the broker's CPU, on which the server of floor.c runs too."""
    data = broker.folder + ".perf"
    with subprocess.Popen(["perf", "record", "-q", "-g", "-N", "-B", "--no-bpf-event", "-e", "cpu-clock:I", "-F", "4999", "-o", data,
                           "-C", str(broker.conditions.broker_cpu), "--", "sh", "-c", "echo; exec cat"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        if not perf.stdout or not perf.stdout.readline():
            raise Failed("perf cannot sample the kernel: run as root")
        load()
    only = "--comms=floor" if is_floor else "--pid=%d" % broker.process.pid
    text = subprocess.check_output(["perf", "script", "-i", data, "-F", "ip,sym", "--no-inline", only], text=True)
    stacks = [stack for stack in text.split("\n\n") if stack.strip()]
    traffic = [index for index, stack in enumerate(stacks) if re.search("sys_(recv|send)", stack)]
    if not traffic:
        raise Failed("the profile has no system call: check that perf can read the kernel's symbols")
    return stacks[traffic[0]:traffic[-1] + 1]  # without the filling and the removal of floor.c's file


class SimpleClient:
    """Sends prepared requests, and looks only at the length of each response."""

    def __init__(self, port: int, api: str, requests: list[dict[str, Any]], response_bytes_min: int = 0) -> None:
        self.client, self.response_bytes_min = Client(port, None), response_bytes_min
        version = PRODUCE_VERSION if api == "Produce" else FETCH_VERSION
        self.frames = [self.client.frame(*encode_request(api, version, request)) for request in requests]

    def run(self, count: int, in_flight: int = 1, rate: int = 0) -> None:
        with self.client.socket as connection, connection.makefile("rb") as responses:
            buffer, began = memoryview(bytearray(self.response_bytes_min + 4096)), time.monotonic()
            for index in range(count + in_flight - 1):
                if rate:
                    time.sleep(max(began + (index + 1) / rate - time.monotonic(), 0))
                if index < count:
                    connection.sendall(self.frames[index % len(self.frames)])
                if index >= in_flight - 1 and responses.readinto(buffer[:int.from_bytes(responses.read(4), "big")]) <= self.response_bytes_min:
                    raise Failed("a response is missing or has no records")


class Loads:
    """Each load returns the µs of the server's process for BULK_UNIT records, or at the tail for one record."""

    def __init__(self, broker: Broker, driver: Driver) -> None:
        self.broker, self.driver, self.divisor = broker, driver, QUICK_DIVISOR if driver.quick else 1
        self.traffic, self.serials = Traffic(driver, self.new_topic, self.floor), itertools.count()
        self.topics: list[str] = []
        self.backlogs: dict[str, tuple[str, float]] = {}  # by the kind of client: the topic, and when it was written
        self.large, self.small = (batch(values, int(time.time() * 1000)) for values in ([b"x" * BULK.size] * BATCH_RECORDS, [b"x" * RECORD_BYTES]))
        self.batches = BULK.count // BATCH_RECORDS // self.divisor

    def by_column(self) -> dict[str, dict[str, Callable[[], float]]]:
        """The backlog comes last, so that its records age meanwhile."""
        return {PRODUCE: {BOUND: lambda: self.bulk_bound("produce"), SIMPLE: self.simple_produce, REAL: self.real_produce},
                TAIL: {BOUND: lambda: self.traffic.groups_bound()["total"], SIMPLE: self.simple_tail,
                       REAL: lambda: self.traffic.groups(self.broker)["process"]},
                BACKLOG: {BOUND: lambda: self.bulk_bound("consume"), SIMPLE: self.simple_backlog, REAL: self.real_backlog}}

    def new_topic(self, _: Broker) -> str:
        self.topics.append("bench-%d" % next(self.serials))
        return self.topics[-1]

    def delete_topics(self) -> None:
        loads.delete(self.broker, self.topics)
        self.topics.clear()
        self.broker.wait_for_deletions()

    def floor(self, kind: str, size: int, requests: int, **variables: int) -> float:
        return floor_seconds(self.broker.conditions, kind, size, requests // self.divisor, **variables)

    def bulk_bound(self, kind: str) -> float:
        return self.floor(kind, REQUEST_BYTES, BULK.count // BATCH_RECORDS) * 1e6 * BULK_UNIT * BULK.size / REQUEST_BYTES

    def real_produce(self) -> float:
        rows = self.driver.load(self.broker, BULK._replace(consumed=None), self.new_topic(self.broker))
        self.backlogs[REAL] = self.topics[-1], time.monotonic()
        return rows[BULK.name]["process"] * BULK_UNIT

    def real_backlog(self) -> float:
        return self.driver.read_back(self.broker, BULK, *self.backlogs[REAL])[BULK.consumed]["process"] * BULK_UNIT

    def producer(self, topic: str, data: bytes) -> SimpleClient:
        return SimpleClient(self.broker.port, "Produce", [produce_request(topic, data, acks=1)])

    def consumer(self, topic: str, data: bytes, offsets: range) -> SimpleClient:
        """Each response has one batch of the size of `data`."""
        requests = [fetch_request(topic, offset, 0, len(data), 10000) for offset in offsets]
        return SimpleClient(self.broker.port, "Fetch", requests, len(data))

    def simple_bulk(self, client: SimpleClient, in_flight: int) -> float:
        meter = Meter(self.broker)
        client.run(self.batches, in_flight)
        return meter.stop(1e6 * BULK_UNIT / (self.batches * BATCH_RECORDS))["process"]

    def simple_produce(self) -> float:
        """simple_backlog fails if the broker has refused a batch."""
        topic = self.traffic.topic(self.broker)
        level_ground(self.batches * REQUEST_BYTES)
        cost = self.simple_bulk(self.producer(topic, self.large), IN_FLIGHT)
        self.backlogs[SIMPLE] = topic, time.monotonic()
        return cost

    def simple_backlog(self) -> float:
        topic, written_at = self.backlogs[SIMPLE]
        time.sleep(max(written_at + RECENT_SECONDS / self.divisor - time.monotonic(), 0))
        level_ground(0)
        self.broker.cache(topic)
        return self.simple_bulk(self.consumer(topic, self.large, range(0, self.batches * BATCH_RECORDS, BATCH_RECORDS)), 1)

    def simple_tail(self) -> float:
        topic, count, consumers = self.traffic.topic(self.broker), TAIL_RATE // self.divisor, []
        for _ in range(GROUPS + 1):  # the real load has one more consumer too, which measures the latency
            consumer = self.consumer(topic, self.small, range(count))
            with contextlib.closing(consumer.client):
                consumers.append(multiprocessing.get_context("fork").Process(target=consumer.run, args=(count,), daemon=True))
                consumers[-1].start()
        level_ground(0)
        meter = Meter(self.broker)
        self.producer(topic, self.small).run(count, rate=TAIL_RATE)
        for process in consumers:
            process.join()
        if any(process.exitcode for process in consumers):
            raise Failed("a consumer has not read all records")
        return meter.stop(1e6 / count)["process"]


class Account:
    def __init__(self, series: Series) -> None:
        self.series = series
        self.profiles: dict[tuple[str, str], list[list[str]]] = collections.defaultdict(list)  # a profile has the part of each sample

    def measure(self, work: Loads) -> None:
        def figures(column: str, load: Callable[[], float]) -> dict[str, dict[str, float]]:
            return {column: {"µs": load()}}
        for _ in range(min(PROFILED_PASSES, self.series.passes_max)):
            for (column, ways), who in itertools.product(work.by_column().items(), (SIMPLE, BOUND)):
                self.profiles[column, who].append([part_of(stack) for stack in stacks_during(ways[who], work.broker, who == BOUND)])
            work.delete_topics()
        for _ in self.series.turns():
            for column, ways in work.by_column().items():
                for who in self.series.in_order(list(ways)):
                    self.series.measure(who, column, functools.partial(figures, column, ways[who]))
            work.delete_topics()

    def cost(self, column: str, who: str, part: str | None = None) -> float:
        total = statistics.median(self.series.values(column, who, "µs"))
        if part is None:
            return total
        shares = {name: statistics.median(profile.count(name) / len(profile) for profile in self.profiles[column, who]) for name in PARTS}
        return total * shares[part] / sum(shares.values())

    def rows(self) -> Iterator[list[str]]:
        yield ["µs", *COLUMNS]
        yield ["**the lower bound**", *("%.0f" % self.cost(column, BOUND) for column in COLUMNS)]
        for part in PARTS:
            yield [part, *("%+d" % round(self.cost(column, SIMPLE, part) - self.cost(column, BOUND, part)) for column in COLUMNS)]
        yield ["real clients instead of simple ones", *("%+d" % round(self.cost(column, REAL) - self.cost(column, SIMPLE)) for column in COLUMNS)]
        yield ["**Penstock**", *("%.0f" % self.cost(column, REAL) for column in COLUMNS)]
        for who in (SIMPLE, REAL):
            yield ["ratio to the bound, with " + who, *(estimate(self.series.ratios(column, who, BOUND, "µs")) for column in COLUMNS)]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=15, kafka=False)
    options = parser.parse_args()
    series = Series(options.quick, options.passes, options.minutes)
    account = Account(series)
    with Conditions(tune=not options.quick) as conditions:
        clients = loads.Clients(options.build, conditions)
        series.notes += [clients.why_not] if clients.why_not else []
        broker = Penstock("Penstock", os.path.join(options.build, "penstockd"), conditions, ["group.initial.rebalance.delay.ms=0"])
        conditions.on_client_cpu()
        broker.start()
        try:
            series.attempt("measuring", account.measure, Loads(broker, Driver(clients, options.quick)))
        finally:
            broker.kill()
        if series.failures:
            return 1
        text = table(list(account.rows())) + "\n\n" + series.describe(conditions)
    print(text)
    if options.record:
        record(os.path.join(ROOT, "tests/bench/DETAILS.md"), "distance figures", text, "tests/bench/distance.py")
    return 0


if __name__ == "__main__":
    sys.exit(main())

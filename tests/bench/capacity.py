#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures how many records one CPU handles, with the defaults and with the set-up of broker/docs/operate/production.md.

  tests/bench/capacity.py --record              the table goes into tests/bench/README.md
  tests/bench/capacity.py --only production     the rows whose name matches"""
import argparse
import contextlib
import functools
import itertools
import os
import re
import ssl
import sys
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from tests import ROOT
from tests.bench.generators import events, loads
from tests.bench.shared.brokers import BENCH, Clock, Conditions, Penstock, level_ground
from tests.bench.shared.method import Failed, Meter, Series, add_arguments
from tests.bench.shared.production_setup import PATIENCE_SECONDS, PREFIX, ProductionPenstock
from tests.bench.shared.tables import median, record, table
from tests.harness.batches import batch
from tests.harness.client import Client, fetch_request, produce_request
from tests.harness.messages import ask, encode_request
from tests.harness.scram_client import scram
from tests.harness.waiting import wait_for

DEFAULTS, PRODUCTION, TWO_CPUS = "defaults", "production", "defaults, two CPUs"
TOPIC, PARTITIONS, CONNECTIONS = PREFIX + "capacity", 8, 32
BATCHES_PER_FETCH, DIFFERENT_FETCHES = 16, 64
MECHANISM = "SCRAM-SHA-512"
Figures = dict[str, float]


class Shape(NamedTuple):
    name: str
    record_bytes: int
    records: int  # in a batch
    codec: str = ""

    def batches(self) -> list[bytes]:
        if self.codec:
            return events.pool(self.codec, self.records).batches
        return [batch([os.urandom(self.record_bytes) for _ in range(self.records)])]


PLAIN = [Shape("100 B, single", 100, 1), Shape("1 KB, single", 1024, 1), Shape("100 B, batched", 100, 145), Shape("1 KB, batched", 1024, 15)]
GZIP = Shape("380 B, batched, gzip", 380, 40, "gzip")
LOADS = {"%s, %s" % (setup, shape.name): (setup, shape)
         for setup, shapes in ((DEFAULTS, [*PLAIN, GZIP]), (TWO_CPUS, [GZIP]), (PRODUCTION, PLAIN)) for shape in shapes}


@contextlib.contextmanager
def started(build: str, conditions: Conditions, setup: str) -> Iterator[Penstock]:
    """Each load has a new broker, so that it pays for no deletion or backup of an earlier one."""
    program, name = os.path.join(build, "penstockd"), "broker-%d" % time.monotonic_ns()
    with contextlib.ExitStack() as cleanup:
        if setup == PRODUCTION:
            broker = ProductionPenstock(name, program, os.path.join(build, "penstock"), conditions, ["penstock.tier.backup.interval.ms=1000"])
            cleanup.callback(broker.bucket.objects.clear)
            cleanup.callback(broker.bucket.stop)
        else:
            broker = Penstock(name, program, conditions, ["num.network.threads=2"] if setup == TWO_CPUS else [], is_durable=True)
        cleanup.callback(broker.erase)
        cleanup.callback(broker.kill)
        broker.start()
        if setup == PRODUCTION:
            broker.admin("topics", "create", TOPIC, "-p", str(PARTITIONS))
        else:
            loads.create(broker, TOPIC, PARTITIONS)
        if setup == TWO_CPUS:
            for thread in os.listdir("/proc/%d/task" % broker.process.pid):
                os.sched_setaffinity(int(thread), {conditions.broker_cpu, conditions.client_cpu})
        yield broker


def connect(broker: Penstock) -> Client:
    """The socket has no timeout, which would cost a poll for each call."""
    client = Client(broker.port, None)
    if isinstance(broker, ProductionPenstock):
        folder = Path(broker.folder + "-shop")
        client.socket = ssl.create_default_context(cafile=folder / "ca.pem").wrap_socket(client.socket, server_hostname="127.0.0.1")
        password = re.search("sasl.password=(.*)", (folder / "shop.kcat").read_text())[1]
        ask(client, "SaslHandshake", 1, {"mechanism": MECHANISM})
        if not scram(lambda token: ask(client, "SaslAuthenticate", 0, {"authBytes": token})["authBytes"], MECHANISM, "shop", password):
            raise Failed("the login has failed")
    return client


def exchange(broker: Penstock, clients: list[Client], frames: list[list[bytes]], seconds: float, least_bytes: int = 0) -> tuple[int, Figures]:
    """Each client repeats its frames, with one in flight. Returns the number of requests, their seconds and the broker's share of a CPU."""
    turns = [(client.socket.recv_into, client.socket.sendall, itertools.cycle(own)) for client, own in zip(clients, frames, strict=True)]
    buffer, count, goes_on = bytearray(1 << 20), 0, True
    clock, began = Clock(broker.process.pid), time.monotonic()
    for _, send, own in turns:
        send(next(own))
    while goes_on:
        goes_on = time.monotonic() < began + seconds
        for receive, send, own in turns:
            have = got = receive(buffer)
            size = 4 + int.from_bytes(buffer[:4], "big")
            while got and have < size:
                got = receive(buffer)
                have += got
            if have != size or size < least_bytes:
                raise Failed("a response is incomplete, or lacks its records")
            if goes_on:
                send(next(own))
        count += len(turns)
    seconds = time.monotonic() - began
    return count, {"seconds": seconds, "busy": 100 * clock.seconds() / seconds}


def rates(meter: Meter, shape: Shape, records: int, timing: Figures) -> Figures:
    rate, cpu_rate = records / timing["seconds"], records / meter.stop(1)["total"]
    return {"records/s": rate, "MB/s": rate * shape.record_bytes / 1e6, "busy, %": timing["busy"],
            "records per CPU second": cpu_rate, "MB per CPU second": cpu_rate * shape.record_bytes / 1e6}


def produce(broker: Penstock, clients: list[Client], shape: Shape, seconds: float) -> Figures:
    batches = shape.batches()
    frames = [[client.frame(*encode_request("Produce", 7, produce_request(TOPIC, data, [index % PARTITIONS])))
               for data in batches[index:] + batches[:index]] for index, client in enumerate(clients)]
    level_ground(int(seconds * 1e9) if shape.records > 1 else 0)
    meter = Meter(broker)
    count, timing = exchange(broker, clients, frames, seconds)
    if sum(clients[0].list_offset(TOPIC, -1, index)[2] for index in range(PARTITIONS)) != count * shape.records:
        raise Failed("the broker has not stored every record")
    if isinstance(broker, ProductionPenstock):
        wait_for(lambda: broker.bucket.uploaded_bytes >= count * len(batches[0]), "the backup", PATIENCE_SECONDS)
        broker.bucket.wait_for_backup()
    return rates(meter, shape, count * shape.records, timing)


def consume(broker: Penstock, clients: list[Client], shape: Shape, seconds: float) -> Figures:
    """The fetches are spread over all that was produced."""
    stored = clients[0].list_offset(TOPIC, -1)[2] // shape.records
    wanted = min(BATCHES_PER_FETCH, stored) if shape.records > 1 else 1
    size, places = wanted * len(shape.batches()[0]), DIFFERENT_FETCHES * len(clients)
    offsets = [(stored - wanted) * place // places * shape.records for place in range(places)]
    frames = [[client.frame(*encode_request("Fetch", 11, fetch_request(TOPIC, offset, index % PARTITIONS, size)))
               for offset in offsets[index * DIFFERENT_FETCHES:][:DIFFERENT_FETCHES]] for index, client in enumerate(clients)]
    meter = Meter(broker)
    count, timing = exchange(broker, clients, frames, seconds, size)
    return rates(meter, shape, count * wanted * shape.records, timing)


def run_load(options: argparse.Namespace, conditions: Conditions, name: str) -> dict[str, Figures]:
    setup, shape = LOADS[name]
    with started(options.build, conditions, setup) as broker, contextlib.ExitStack() as cleanup:
        clients = [cleanup.enter_context(contextlib.closing(connect(broker))) for _ in range(CONNECTIONS)]
        wait_for(lambda: not loads.unready(clients[0], TOPIC, range(PARTITIONS)), "the partitions")
        rows = {"produce: " + name: produce(broker, clients, shape, options.seconds)}
        if not shape.codec:
            rows["consume: " + name] = consume(broker, clients, shape, options.seconds / 2)
    return rows


def text_of(series: Series, conditions: Conditions) -> str:
    keys = ["records/s", "MB/s", "busy, %", "records per CPU second", "MB per CPU second"]
    rows = sorted((row for row, _ in series.results), key=lambda row: row.startswith("consume"))
    body = [[row, *(median([float("%.3g" % value) for value in series.values(row, "Penstock", key)]) for key in keys)] for row in rows]
    return table([["load", *keys], *body]) + "\n\n" + series.describe(conditions)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=3, kafka=False)
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--seconds", type=float, default=1, help="how long a load produces (default %(default)s)")
    options = parser.parse_args()
    names = [name for name in LOADS if re.search(options.only, name)]
    if not names:
        parser.error("--only matches none of these loads: " + "; ".join(LOADS))
    if options.record and options.only:
        parser.error("--record rewrites the whole table: leave out --only")
    if options.quick:
        options.seconds = 0.05
    series = Series(options.quick, options.passes, options.minutes)
    with Conditions(tune=not options.quick) as conditions:
        conditions.on_client_cpu()
        for _ in series.turns():
            for name in names:
                series.measure("Penstock", name, functools.partial(run_load, options, conditions, name))
            if options.record:
                record(os.path.join(BENCH, "README.md"), "capacity figures", text_of(series, conditions), "tests/bench/capacity.py")
        print(text_of(series, conditions))
    return 1 if series.failures else 0


if __name__ == "__main__":
    sys.exit(main())

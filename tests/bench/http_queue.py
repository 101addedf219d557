#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the queue over HTTP on one CPU: jobs per second, and how soon a job reaches a waiting worker. DETAILS.md describes the load."""
import argparse
import functools
import gc
import itertools
import os
import re
import selectors
import socket
import sys
import time

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Conditions, Penstock
from tests.bench.shared.method import Failed, Meter, Series, add_arguments
from tests.bench.shared.tables import record, spread, table
from tests.harness.admin import GROUP, alter, create
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.penstock import reserve_port

PARTITIONS, VALUE = 4, b"v" * 100
RECEIPT = re.compile(rb'"receipt":("[^"]+")')
NUMBERS = itertools.count()

Rows = dict[str, dict[str, float]]


class Worker:
    """One connection. It parses no JSON, so that the client is not the limit."""
    ROOT = b"groups"

    def __init__(self, port: int, name: str) -> None:
        self.socket, self.name = socket.create_connection(("127.0.0.1", port), 70), name.encode()
        self.held = 0  # the jobs whose acceptance is under way

    def post(self, action: bytes, body: bytes) -> None:
        self.socket.sendall(b"POST /api/v1/%s/%s/%s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                            b"Content-Length: %d\r\n\r\n%s" % (self.ROOT, self.name, action, len(body), body))

    def receive(self, wait_ms: int = 60000) -> None:
        self.held = 0
        self.post(b"receive", b'{"topic":"%s","limit":10,"wait_ms":%d}' % (self.name, wait_ms))

    def accept(self, receipts: list[bytes]) -> None:
        self.held = len(receipts)
        self.post(b"accept", b'{"receipts":[%s]}' % b",".join(receipts))

    def read(self) -> list[bytes]:
        """Returns the receipts of the next response."""
        data = b""
        while not data.endswith(b"}\n") and (more := self.socket.recv(65536)):
            data += more
        if not data.startswith(b"HTTP/1.1 200"):
            raise Failed(data.decode())
        return RECEIPT.findall(data)


class Bench:
    def __init__(self, broker: Penstock, port: int) -> None:
        self.broker, self.port, self.client = broker, port, Client(broker.port, 120)

    def new_queue(self) -> str:
        name = "jobs-%d" % next(NUMBERS)
        create(self.client, name, partitions=PARTITIONS)
        alter(self.client, GROUP, name, {"share.auto.offset.reset": "earliest"})
        worker = Worker(self.port, name)
        worker.receive(0)
        worker.read()
        return name

    def start_workers(self, name: str, count: int) -> selectors.BaseSelector:
        workers = selectors.DefaultSelector()
        for _ in range(count):
            worker = Worker(self.port, name)
            worker.receive()
            workers.register(worker.socket, selectors.EVENT_READ, worker)
        return workers

    def throughput(self, count: int, batch_records: int, jobs: int) -> Rows:
        name, data, finished = self.new_queue(), batch([VALUE] * batch_records), 0
        for turn in range(jobs // batch_records):
            self.client.produce(name, data, turn % PARTITIONS)
        os.sync()
        meter, began = Meter(self.broker), time.monotonic()
        with self.start_workers(name, count) as workers:
            while finished < jobs:
                for key, _ in workers.select():
                    if receipts := key.data.read():
                        key.data.accept(receipts)
                    elif key.data.held:
                        finished += key.data.held
                        key.data.receive()
                    else:
                        raise Failed("only %d of %d jobs have arrived" % (finished, jobs))
            rate = jobs / (time.monotonic() - began)
        return {"%d, batches of %d" % (count, batch_records): {"rate": rate, **meter.stop(1e6 / jobs)}}

    def latency(self, count: int, jobs: int) -> Rows:
        name, data, delays_ms = self.new_queue(), batch([VALUE]), []
        with self.start_workers(name, count) as workers:
            time.sleep(0.5)
            for turn in range(jobs):
                time.sleep(0.003)  # the broker becomes idle
                began = time.monotonic()
                self.client.produce(name, data, turn % PARTITIONS)
                worker = workers.select()[0][0].data
                receipts = worker.read()
                delays_ms.append((time.monotonic() - began) * 1000)
                if len(receipts) != 1:
                    raise Failed("a job has not arrived")
                worker.accept(receipts)
                worker.read()
                worker.receive()
        delays_ms.sort()
        return {str(count): {"median": delays_ms[jobs // 2], "p99": delays_ms[jobs * 99 // 100]}}


def report(series: Series) -> str:
    rates, delays = [["workers and produced batches", "µs per job", "jobs/s"]], [["waiting workers", "median, ms", "p99, ms"]]
    for row, who in series.results:
        values = functools.partial(series.values, row, who)
        if values("rate"):
            rates.append([row, series.cost(row, who), spread(values("rate"))])
        else:
            delays.append([row, spread(values("median")), spread(values("p99"))])
    return table(rates) + "\n\n" + table(delays)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add_arguments(parser, ROOT, passes=3, kafka=False)
    options = parser.parse_args()
    series = Series(options.quick, options.passes, options.minutes)
    jobs, samples, crowd = (10000, 20, 10) if options.quick else (100000, 1000, 1000)
    gc.disable()
    with Conditions(tune=not options.quick) as conditions, reserve_port() as holder:
        port = holder.getsockname()[1]
        broker = Penstock("Penstock", os.path.join(os.path.abspath(options.build), "penstockd"), conditions,
                          ["penstock.http.listener=http://127.0.0.1:%d" % port])
        try:
            broker.start()
            conditions.on_client_cpu()
            bench = Bench(broker, port)
            for _ in series.turns():
                for count, batch_records in ((1, 100), (16, 100), (16, 5000)):
                    series.measure("Penstock", "throughput", functools.partial(bench.throughput, count, batch_records, jobs))
                for count in (1, crowd):
                    series.measure("Penstock", "latency", functools.partial(bench.latency, count, samples))
        finally:
            broker.kill()
        text = report(series) + "\n\n" + series.describe(conditions)
    print(text)
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "HTTP queue figures", text, "tests/bench/http_queue.py")
    return 1 if series.failures else 0


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env -S PYTHONPATH=. python3
"""Compares the server's CPU time for a job that is sent, received and accepted with that of BullMQ on Redis or Valkey.
It needs Node.js, and redis-server or valkey-server. README.md describes the load."""
import argparse
import contextlib
import functools
import gc
import json
import os
import selectors
import shutil
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

from tests import ROOT
from tests.bench.http_queue import VALUE, Worker
from tests.bench.shared.brokers import BENCH, Conditions, Penstock, Valkey
from tests.bench.shared.method import Failed, Meter, Series, add_arguments
from tests.bench.shared.tables import median, record, table
from tests.harness import manual
from tests.harness.penstock import wait_for
from tests.harness.queue_client import create_queue

DURABILITIES = {"written": "no", "synced": "always"}  # what has happened to a change when the server confirms it, and Redis's appendfsync
# The durability, the senders, the jobs in a list, all jobs, and whether the manual's worker takes the place of one worker for each sender
LOADS = [("written", 16, 10, 20000, False), ("written", 1, 10, 10000, False), ("written", 16, 1, 4000, False), ("written", 16, 1, 6000, True),
         ("synced", 16, 10, 8000, False), ("synced", 16, 1, 4000, False)]
MANUAL_PLACES = 10  # the jobs that the manual's worker runs at a time


class QueueWorker(Worker):
    ROOT = b"queues"

    def accept_and_receive(self, receipts: list[bytes], limit: int, wait_ms: int) -> None:
        self.post(b"receive", b'{"accept":[%s],"limit":%d,"wait_ms":%d}' % (b",".join(receipts), limit, wait_ms))


class QueueServer:
    name = "Penstock"
    QUEUE = "thumbnails"  # as in the manual

    def __init__(self, broker: Penstock, folder: str) -> None:
        self.http, self.process, self.program = broker.server, broker.process, Path(folder, "worker.mjs")
        self.queue = create_queue(self.http, self.QUEUE).join()
        self.program.write_text(manual.read("broker/docs/develop/examples/worker.mjs"))

    def connect(self, stack: contextlib.ExitStack, ready: selectors.BaseSelector, is_sender: bool) -> QueueWorker:
        client = QueueWorker(self.http.http_port, self.QUEUE)
        ready.register(stack.enter_context(client.socket), selectors.EVENT_READ, (client, is_sender))
        return client

    @contextlib.contextmanager
    def manual_worker(self, ready: selectors.BaseSelector) -> Iterator[None]:
        with subprocess.Popen(["node", self.program, "http://127.0.0.1:%d" % self.http.http_port], stdout=subprocess.PIPE) as worker:
            try:
                ready.register(worker.stdout, selectors.EVENT_READ, (None, False))
                self.queue.put({"body": "first"})
                worker.stdout.readline()  # the worker has started
                yield
            finally:
                worker.kill()

    def run(self, clients: int, list_jobs: int, jobs: int, is_manual: bool) -> float:
        """Returns the seconds until all jobs were accepted."""
        body, sent, received = json.dumps({"jobs": [{"body": VALUE.decode()}] * list_jobs}).encode(), clients * list_jobs, 0
        with selectors.DefaultSelector() as ready, contextlib.ExitStack() as stack:
            if is_manual:
                stack.enter_context(self.manual_worker(ready))
            began = time.monotonic()
            for _ in range(clients):
                self.connect(stack, ready, True).post(b"jobs", body)
                if not is_manual:
                    self.connect(stack, ready, False).accept_and_receive([], list_jobs, 60000)
            while received < jobs:
                for key, _ in ready.select():
                    client, is_sender = key.data
                    if client is None:  # the manual's worker prints a line for each job
                        if not (lines := os.read(key.fd, 1 << 20)):
                            raise Failed("the manual's worker has ended")
                        received += lines.count(b"\n")
                    elif receipts := client.read():
                        received += len(receipts)
                        client.accept_and_receive(receipts, list_jobs, 60000)
                    elif not is_sender:
                        raise Failed("only %d of %d jobs have arrived" % (received, jobs))
                    elif sent < jobs:
                        sent += list_jobs
                        client.post(b"jobs", body)
                    else:
                        ready.unregister(client.socket)
            wait_for(lambda: self.http.get("/queues/" + self.QUEUE)["status"]["running"] == 0, "the last acknowledgements")
            return time.monotonic() - began


class Redis(Valkey):
    name = "bullmq"

    def run(self, clients: int, list_jobs: int, jobs: int, is_manual: bool) -> float:
        places, load = MANUAL_PLACES if is_manual else clients * list_jobs, Path(self.conditions.folder, "bullmq/load.mjs")
        return float(subprocess.check_output(["node", load, *map(str, (self.port, clients, list_jobs, jobs, places))], timeout=120))


@contextlib.contextmanager
def servers(durability: str, build: str, redis_program: str, conditions: Conditions) -> Iterator[list[QueueServer | Redis]]:
    broker = Penstock(durability, os.path.join(build, "penstockd"), conditions, ["penstock.http.listener=127.0.0.1:0"], is_durable=durability == "synced")
    try:
        broker.start()
        broker.server.wait_until_ready()
        with Redis(redis_program, conditions, DURABILITIES[durability]) as redis:
            yield [QueueServer(broker, conditions.folder), redis]
    finally:
        broker.kill()


def install_bullmq(conditions: Conditions) -> str:
    """Returns its version."""
    folder = shutil.copytree(Path(BENCH, "generators/bullmq"), Path(conditions.folder, "bullmq"))
    subprocess.run(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund", "--silent"], cwd=folder, check=True)
    return json.loads((folder / "package.json").read_text())["dependencies"]["bullmq"]


def measure(server: QueueServer | Redis, row: str, clients: int, list_jobs: int, jobs: int, is_manual: bool) -> dict[str, dict[str, float]]:
    os.sync()
    meter = Meter(server)
    return {row: {"rate": jobs / server.run(clients, list_jobs, jobs, is_manual), **meter.stop(1e6 / jobs)}}


def report(series: Series) -> str:
    return table([["durability, clients × list", "Penstock, µs per job", "BullMQ, µs per job", "ratio", "Penstock, jobs/s", "BullMQ, jobs/s"], *(
        [row, series.cost(row, "Penstock"), series.cost(row, "bullmq"), series.ratio(row, "bullmq", "total"),
         *(median(series.values(row, name, "rate")) for name in ("Penstock", "bullmq"))] for row, who in series.results if who == "Penstock")])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    add_arguments(parser, ROOT, passes=5, kafka=False)
    options = parser.parse_args()
    redis = shutil.which("valkey-server") or shutil.which("redis-server")
    if redis is None or shutil.which("npm") is None:
        parser.error("install npm, and valkey-server or redis-server")
    series = Series(options.quick, options.passes, options.minutes)
    gc.disable()
    with Conditions(tune=not options.quick) as conditions, contextlib.ExitStack() as stack:
        pairs = {name: stack.enter_context(servers(name, options.build, redis, conditions)) for name in DURABILITIES}
        series.notes.append("BullMQ %s on %s." % (install_bullmq(conditions), pairs["synced"][1].version()))
        conditions.on_client_cpu()
        for _ in series.turns():
            for durability, clients, list_jobs, jobs, is_manual in LOADS:
                for server in series.in_order(pairs[durability]):
                    row = "%s, %d × %d%s" % (durability, clients, list_jobs, ", the manual's worker" if is_manual else "")
                    load = functools.partial(measure, server, row, clients, list_jobs, 500 if options.quick else jobs, is_manual)
                    series.measure(server.name, row, load)
        text = report(series) + "\n\n" + series.describe(conditions)
    print(text)
    if options.record:
        record(os.path.join(BENCH, "README.md"), "BullMQ figures", text, "tests/bench/queue_cost.py")
    return 1 if series.failures else 0


if __name__ == "__main__":
    sys.exit(main())

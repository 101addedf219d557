#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures how the schema registry loads 10,000 schemas and serves lookups.

  tests/bench/registry.py                       the table goes to standard output
  tests/bench/registry.py --karapace PYTHON     beside Karapace 6, given an interpreter that has it"""
import argparse, contextlib, itertools, json, os, random, re, socket, sys, time
from collections.abc import Iterator
from functools import partial

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Broker, Clock, Conditions, Penstock
from tests.bench.shared.method import Failed, Series, add_arguments
from tests.bench.shared.tables import record, spread, table
from tests.clients.karapace import SETTINGS, Karapace
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.schemas import MEDIA_TYPE, Schemas, avro_record, compact

CONNECTIONS, BATCH_RECORDS = 8, 100
FIELDS = ["field_%d" % n for n in range(20)]
CONTENT_LENGTH = re.compile(rb"content-length: *(\d+)", re.I)
START = "start with all schemas"


def schema(number: int) -> str:
    return avro_record("Record%d" % number, *FIELDS)


def fill(broker: Penstock, count: int) -> None:
    """Gives each schema a subject of its own."""
    with contextlib.closing(Client(broker.port)) as client:
        create(client, "_schemas", {"cleanup.policy": "compact", "flush.messages": "1"})
        for first in range(1, count + 1, BATCH_RECORDS):
            ids = range(first, first + BATCH_RECORDS)
            keys = [compact({"keytype": "SCHEMA", "subject": "s%d" % n, "version": 1, "magic": 1}).encode() for n in ids]
            values = [compact({"subject": "s%d" % n, "version": 1, "id": n, "schema": schema(n), "deleted": False}).encode() for n in ids]
            assert client.produce("_schemas", batch(values, keys=keys))[0] == 0


class OtherRegistry(Broker):
    def __init__(self, python: str, broker: Penstock) -> None:
        super().__init__("Karapace", broker.conditions)
        self.python, self.broker = python, broker

    def load(self) -> None:
        self.api = Karapace(self.python, self.broker.server, preexec_fn=self.conditions.on_broker_cpu)
        self.process = self.api.process
        self.api.wait_until("/master_available", "master_available")


class OwnRegistry(Penstock):
    def load(self) -> None:
        self.start()
        self.server.port, self.api = self.port, Schemas(self.server)


def start(registry: OwnRegistry | OtherRegistry, count: int) -> dict:
    began = time.monotonic()
    registry.load()
    assert json.loads(registry.api.get("/schemas/ids/%d" % count)["schema"]) == json.loads(schema(count))
    return {START: {"s": time.monotonic() - began, "CPU s": Clock(registry.process.pid).total(), "resident MB": registry.rss_mb()}}


def requests(prefix: str, count: int) -> dict[str, Iterator[bytes]]:
    """Returns endless requests of each kind, which cover all schemas in a random order."""
    def encode(method: str, path: str, body: str = "") -> bytes:
        headers = "Host: 127.0.0.1\r\nContent-Type: %s\r\nContent-Length: %d\r\n" % (MEDIA_TYPE, len(body))
        return ("%s %s%s HTTP/1.1\r\n%s\r\n%s" % (method, prefix, path, headers, body)).encode()

    ids = random.Random(1).sample(range(1, count + 1), count)
    return {"by id": itertools.cycle([encode("GET", "/schemas/ids/%d" % n) for n in ids]),
            "latest version": itertools.cycle([encode("GET", "/subjects/s%d/versions/latest" % n) for n in ids]),
            "by text": itertools.cycle([encode("POST", "/subjects/s%d" % n, compact({"schema": schema(n)})) for n in ids])}


def receive(connection: socket.socket) -> None:
    """http.client would be slower than the registry."""
    data = b""
    while more := connection.recv(65536):
        data += more
        head, separator, body = data.partition(b"\r\n\r\n")
        if separator and not head.startswith(b"HTTP/1.1 200"):
            break
        if separator and len(body) == int(CONTENT_LENGTH.search(head)[1]):
            return
    raise Failed("a lookup got %r" % data)


def look_up(registry: OwnRegistry | OtherRegistry, row: str, source: Iterator[bytes], seconds: float) -> dict:
    """Keeps one request in flight on each connection."""
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(socket.create_connection(("127.0.0.1", registry.api.port), 60)) for _ in range(CONNECTIONS)]
        clock, began, count = Clock(registry.process.pid), time.monotonic(), 0
        while time.monotonic() < began + seconds or count == 0:
            for connection in connections:
                if count:
                    receive(connection)
                connection.sendall(next(source))
            count += CONNECTIONS
        for connection in connections:
            receive(connection)
        return {row: {"lookups/s": count / (time.monotonic() - began), "CPU µs": clock.seconds() / count * 1e6}}


def measure(series: Series, registries: list) -> None:
    count, seconds = (100, 0.05) if series.quick else (10000, 0.7)
    registries[0].start()
    fill(registries[0], count)
    registries[0].stop()
    for registry in registries:
        series.keep(registry.name, start(registry, count))
    sources = {registry: requests(registry.api.prefix, count) for registry in registries}
    for _ in series.turns():
        for row, registry in itertools.product(sources[registries[0]], series.in_order(registries)):
            series.measure(registry.name, row, partial(look_up, registry, row, sources[registry][row], seconds))
    for registry in registries:
        series.keep(registry.name, {"after the lookups": {"resident MB": registry.rss_mb()}})


def figures_table(series: Series) -> str:
    names = ["Penstock", "Karapace"]
    rows = dict.fromkeys((row, key) for (row, _), passes in series.results.items() for figures in passes.values() for key in figures)
    return table([["", *names, "ratio"], *[["%s, %s" % (row, key), *[spread(series.values(row, name, key)) for name in names],
                                            spread(series.ratios(row, *names, key), 2)] for row, key in rows]])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=5, kafka=False)
    parser.add_argument("--karapace", metavar="PYTHON")
    options = parser.parse_args()
    series = Series(options.quick, options.passes, options.minutes)
    with Conditions(tune=not options.quick) as conditions:
        conditions.on_client_cpu()
        own = OwnRegistry("Penstock", os.path.join(options.build, "penstockd"), conditions, [*SETTINGS, "penstock.http.listener=http://127.0.0.1:0"])
        registries = [own, OtherRegistry(options.karapace, own)] if options.karapace else [own]
        try:
            measure(series, registries)
        finally:
            for registry in reversed(registries):
                registry.kill()
        text = "%s\n\n%s" % (figures_table(series), series.describe(conditions))
    print(text)
    if options.record:
        record(os.path.join(BENCH, "README.md"), "registry figures", text, "tests/bench/registry.py --karapace PYTHON")
    sys.exit(1 if series.failures else 0)


if __name__ == "__main__":
    main()

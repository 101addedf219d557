"""The loads of `run` with compressed batches, cold data and busy neighbours, and their lower bounds."""
import contextlib
import itertools
import os
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

from tests.bench.generators import events, loads, replay
from tests.bench.shared.brokers import Broker, evict, level_ground
from tests.bench.shared.method import Failed, Meter
from tests.bench.shared.workloads import QUICK_DIVISOR, RECENT_SECONDS, Driver
from tests.harness.client import Client
from tests.harness.penstock import wait_for

RECORDS_IN_64_KB, RECORDS_IN_1_MB, RECORD_BYTES, SMALL_REQUEST_BYTES = 160, 2500, 400, 520
BACKLOG, BACKLOG_BATCHES, BACKLOG_RATE = "backlog", 6000, 500000
GROUPS = 20
GZIP_RECORDS = 200000
GZIP, JAVA_GZIP = "gzip from librdkafka at its defaults", "gzip from Java at its defaults"
UNITS = {"total": "µs of CPU time a record", "p99": "p99, ms"}
Figures = dict[str, float]


class Load(NamedTuple):
    name: str
    keys: tuple[str, ...]  # of UNITS
    run: Callable[..., Figures]  # takes a broker, and the arguments
    bound: Callable[..., Figures] | None = None
    arguments: tuple = ()


class Traffic:
    """`floor` runs floor.c, and returns its seconds per request."""

    def __init__(self, driver: Driver, new_topic: Callable[[Broker], str], floor: Callable[..., float]) -> None:
        self.driver, self.new_topic, self.floor = driver, new_topic, floor
        self.scale = 1 / QUICK_DIVISOR if driver.quick else 1
        self.backlog_times: dict[Broker, float] = {}

    def loads(self) -> list[Load]:
        return [*(Load(codec + ", batches of 64 KB", ("total",), self.compressed, self.compressed_bound, (codec, RECORDS_IN_64_KB))
                  for codec in ("gzip", "zstd", "snappy")),
                Load(GZIP, ("total",), self.gzip_from_kcat, lambda: self.compressed_bound("gzip", RECORDS_IN_1_MB)),
                Load(JAVA_GZIP, ("total",), self.gzip_from_java),
                Load("small requests alone", ("p99",), self.small_requests),
                Load("small requests beside 1 MB of gzip", ("p99",), self.small_requests, None, ("gzip",)),
                Load("small requests beside 1 MB uncompressed", ("p99",), self.small_requests, None, ("uncompressed",)),
                Load("a cold backlog", ("total",), self.cold, self.cold_bound),
                Load("the tail beside a cold backlog", ("p99",), self.tail_beside_cold),
                Load("%d groups at the tail" % GROUPS, ("total", "p99"), self.groups, self.groups_bound)]

    def topic(self, broker: Broker, partitions: int = 1) -> str:
        topic = self.new_topic(broker)
        loads.create(broker, topic, partitions)
        return topic

    def produce(self, broker: Broker, senders: list[replay.Sender], seconds: float, records: int = 1) -> Figures:
        level_ground(200 << 20)
        meter = Meter(broker)
        seconds = replay.produce(senders, seconds * self.scale)
        count = records * sum(len(sender.latencies) for sender in senders)
        return {**meter.stop(1e6 / count), "rate": count / seconds}

    def compressed(self, broker: Broker, codec: str, records: int) -> Figures:
        return self.produce(broker, [replay.Sender(broker.port, self.topic(broker), events.pool(codec, records).batches, in_flight=5)], 1, records)

    def compressed_bound(self, codec: str, records: int) -> Figures:
        size = int(statistics.mean(map(len, events.pool(codec, records).batches)))
        return {"total": self.floor("produce", size, 10 ** 8 // size, CHECKSUM=1) * 1e6 / records + events.codec_us(codec, records)}

    def from_file(self, broker: Broker, send: Callable[[str, str, int], object]) -> Figures:
        """`send` gets a topic, a file with a record in each line, and the number of its lines."""
        topic, path, count = self.topic(broker), Path(broker.conditions.folder, "events"), int(GZIP_RECORDS * self.scale)
        if not path.exists():
            path.write_bytes(b"".join(event + b"\n" for event in itertools.islice(itertools.cycle(events.events()), count)))
        level_ground(200 << 20)
        meter = Meter(broker)
        send(topic, str(path), count)
        return meter.stop(1e6 / count)

    def gzip_from_kcat(self, broker: Broker) -> Figures:
        return self.from_file(broker, lambda topic, path, _: self.driver.clients.run(
            ["kcat", "-P", "-b", broker.address(), "-t", topic, "-z", "gzip", "-l", path]))

    def gzip_from_java(self, broker: Broker) -> Figures:
        return self.from_file(broker, lambda topic, path, count: self.driver.clients.java(
            broker, topic, count, "--payload-file", path, "--command-property", "compression.type=gzip"))

    def small_requests(self, broker: Broker, codec: str | None = None) -> Figures:
        topic = self.topic(broker, 7)
        small = [replay.Sender(broker.port, topic, events.pool("uncompressed", 1).batches, index, rate=333) for index in range(6)]
        large = [replay.Sender(broker.port, topic, events.pool(codec, RECORDS_IN_1_MB).batches, 6, rate=20)] if codec else []
        figures = self.produce(broker, small + large, 2)
        percentiles = statistics.quantiles([seconds * 1000 for sender in small for seconds in sender.latencies], n=100)
        return {**figures, "p50": percentiles[49], "p99": percentiles[98]}

    def evict_backlog(self, broker: Broker) -> int:
        """Returns the number of its records. The first call writes them."""
        count, batches = int(BACKLOG_BATCHES * self.scale), events.pool("uncompressed", RECORDS_IN_64_KB).batches
        if broker not in self.backlog_times:
            loads.create(broker, BACKLOG, 1)
            with contextlib.closing(Client(broker.port)) as client:
                if any(client.produce(BACKLOG, batches[index % len(batches)])[0] for index in range(count)):
                    raise Failed("the backlog was not written")
            self.backlog_times[broker] = time.monotonic()
        time.sleep(max(self.backlog_times[broker] + RECENT_SECONDS * self.scale - time.monotonic(), 0))
        level_ground(count * len(batches[0]))
        evict(broker.segments(BACKLOG))
        return count * RECORDS_IN_64_KB

    def cold(self, broker: Broker) -> Figures:
        count = self.evict_backlog(broker)
        meter, began = Meter(broker), time.monotonic()
        replay.consume(broker.port, BACKLOG, count)
        rate = count / (time.monotonic() - began)
        return {**meter.stop(1e6 / count), "rate": rate}

    def cold_bound(self) -> Figures:
        size = int(statistics.mean(map(len, events.pool("uncompressed", RECORDS_IN_64_KB).batches)))
        return {"total": self.floor("cold", 16 * size, BACKLOG_BATCHES // 16, CHECKSUM=1) * 1e6 / (16 * RECORDS_IN_64_KB)}

    def tail(self, broker: Broker, topic: str, rate: int) -> Figures:
        count, meter = int(2 * rate * self.scale), Meter(broker)
        report = self.driver.clients.perf(broker, "latency", topic, count, RECORD_BYTES, "-r", str(rate), "-X", "linger.ms=0")
        return {**meter.stop(1e6 / count), "p50": report["latency_ms"]["p50"], "p99": report["latency_ms"]["p99"]}

    def tail_beside_cold(self, broker: Broker) -> Figures:
        topic, count = self.topic(broker), self.evict_backlog(broker)
        with ThreadPoolExecutor(1) as pool:
            tail = pool.submit(self.tail, broker, topic, 1000)
            replay.consume(broker.port, BACKLOG, count, BACKLOG_RATE, lambda: not tail.done())
            return tail.result()

    @contextlib.contextmanager
    def group_member(self, broker: Broker, topic: str, index: int) -> Iterator[str]:
        """Yields the name of a file that grows by one byte for each record."""
        name = os.path.join(broker.conditions.folder, "group-%d" % index)
        command = [self.driver.clients.penstock, "consume", "-q", "-b", broker.address(), "-G", "%s-%d" % (topic, index), topic,
                   "-o", "beginning", "-f", "\\n"]
        with open(name, "wb") as out, subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out) as member:
            try:
                yield name
            finally:
                member.kill()

    def groups(self, broker: Broker) -> Figures:
        topic = self.topic(broker)
        with contextlib.closing(Client(broker.port)) as client, contextlib.ExitStack() as stack:
            def await_groups() -> None:
                end = client.list_offset(topic, -1)[2]
                wait_for(lambda: all(os.path.getsize(name) == end for name in outputs), "the groups to read all records", loads.LOAD_SECONDS_MAX)
            client.produce(topic, events.pool("uncompressed", 1).batches[0])
            outputs = [stack.enter_context(self.group_member(broker, topic, index)) for index in range(GROUPS)]
            await_groups()
            level_ground(0)
            figures = self.tail(broker, topic, 200)
            await_groups()
            return figures

    def groups_bound(self) -> Figures:
        return {"total": self.floor("relay", SMALL_REQUEST_BYTES, 200, CLIENTS=GROUPS + 1, CLIENT_RATE=200) * 1e6}

"""The workloads of `run` and `modes.py`, and how one of them is measured."""
import collections, contextlib, re, time

from tests.bench.generators import loads
from tests.bench.shared.brokers import level_ground
from tests.bench.shared.method import Meter

# consumed: the name of the row for reading the records back
Workload = collections.namedtuple("Workload", "name kind size count what partitions settings consumed", defaults=(1, (), None))
JAVA, END_TO_END, SLOW, CREATE = "Java's producer", "end to end 1,000/s", "100 slow partitions", "creating 1,000 partitions"
WORKLOADS = [
    Workload(JAVA, "java", 1000, 600000, "its defaults, 1 KB records, 3 partitions", 3),
    Workload("produce 100 B", "bulk", 100, 1500000, "librdkafka's batching, acks=1", consumed="consume 100 B"),
    Workload("produce 1 KB", "bulk", 1024, 500000, "librdkafka's batching, acks=1", consumed="consume 1 KB"),
    Workload("16 KB batches", "bulk", 1024, 300000, "1 KB records, librdkafka with batch.size=16384", 1, ["batch.size=16384"]),
    Workload("produce 16 KB", "bulk", 16384, 30000, "librdkafka's batching, acks=1"),
    Workload("single 1 KB", "bulk", 1024, 50000, "one record a request", 1, ["batch.num.messages=1", "linger.ms=0"]),
    Workload("produce 1,000/s", "produce", 1024, 2500, "1 KB records, acks=1, no linger"),
    Workload(END_TO_END, "latency", 1024, 4000, "the same, on to a consumer"),
    Workload(SLOW, "trickle", 1024, 10000, "20 records of 1 KB a second each", 100),
    Workload("1,000 partitions", "bulk", 1024, 100000, "each record to a random one, linger.ms=1000", 1000,
             ["sticky.partitioning.linger.ms=0", "linger.ms=1000"]),
]
STEADY = ("produce", "latency", "trickle", "sporadic")  # the client sets the rate
QUICK_DIVISOR = 20
WINDOW_CLOSED_SECONDS = 6.5  # a partition releases its mapped window within this time after its last append
RECENT_SECONDS = 6.5  # after this time, the broker no longer assumes that a record is in the page cache


def row_names(w):
    return [w.name, *([w.consumed] if w.consumed else []), *([CREATE] if w.partitions == 1000 else [])]


def matching(workloads, pattern):
    return [w for w in workloads if any(re.search(pattern, row, re.I) for row in row_names(w))]


def rows(workloads):
    """A workload that is read back has a second row."""
    for w in workloads:
        yield w
        if w.consumed:
            yield w._replace(name=w.consumed, what="the same records, cached, older than 5 s")


class Driver:
    """Runs workloads against brokers.  `profiled` names the brokers whose profiles are printed."""

    def __init__(self, clients, quick, profiled=()):
        self.clients, self.quick, self.profiled = clients, quick, profiled

    def drive(self, broker, w, kind, topic, count):
        """Returns the load's duration in seconds, and its latencies."""
        if kind in ("produce", "latency"):
            report = self.clients.perf(broker, kind, topic, count, w.size, "-r", "1000", "-X", "linger.ms=0")
            return report["seconds"], {key: report["latency_ms"][key] for key in ("p50", "p99", "p99.9")}
        if kind == "java":
            return self.clients.java(broker, topic, count, "--payload-file", self.clients.payload_file(w.size)), {}
        if kind in ("trickle", "sporadic"):
            seconds = loads.trickle(broker, topic, count, w.size, w.partitions)
            time.sleep(WINDOW_CLOSED_SECONDS if kind == "sporadic" and not self.quick else 0)
            return seconds, {}
        return self.clients.bulk(broker, "consume" if kind == "consume" else "produce", topic, count, w.size, w.partitions, w.settings), {}

    def profile(self, broker, row):
        return loads.profiled(broker, row) if broker.name in self.profiled else contextlib.nullcontext()

    def read_back(self, broker, w, topic, produced_at):
        time.sleep(0 if self.quick else max(produced_at + RECENT_SECONDS - time.monotonic(), 0))
        return self.metered(broker, w, w.consumed, "consume", topic)

    def metered(self, broker, w, row, kind, topic):
        count = w.count // QUICK_DIVISOR if self.quick else w.count
        level_ground(count * w.size)
        if kind == "consume":
            broker.cache(topic)
        with self.profile(broker, row):
            meter = Meter(broker)
            seconds, latency = self.drive(broker, w, kind, topic, count)
            return {row: {**meter.stop(1e6 / count), "MB/s": count * w.size / 1e6 / seconds, **latency}}

    def load(self, broker, w, topic):
        """Creates the topic and measures the workload.  Returns {row: {figure: value}}; CPU times are in µs a record."""
        if w.partitions == 1000:
            level_ground(0)
        seconds = loads.create(broker, topic, min(w.partitions, 100) if self.quick else w.partitions,
                               [("flush.messages", "1")] if w.kind == "durable" else [])
        rows = self.metered(broker, w, w.name, w.kind, topic)
        if w.consumed:
            rows |= self.read_back(broker, w, topic, time.monotonic())
        return rows | ({CREATE: {"s": seconds}} if w.partitions == 1000 else {})

#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the mirror, beside MirrorMaker 2 into the same broker, and beside a follower. It takes up to four minutes, and 12 GB of disk.

  tests/bench/mirror.py --record     into tests/bench/README.md

The source is a broker of a Penstock cluster. It gets the same lz4 batches for three topics in turn. The target's mirror copies the first,
MirrorMaker copies the second into the same target, and another broker of the cluster follows the third."""
import argparse
import bisect
import contextlib
import functools
import itertools
import json
import os
import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests import ROOT
from tests.bench.generators import loads
from tests.bench.shared.brokers import BENCH, Clock, Conditions, Penstock, level_ground
from tests.bench.shared.method import APPEND_WRITE, Failed, Series, add_arguments
from tests.bench.shared.tables import number, record, spread, table
from tests.clients import install
from tests.cluster import nodes
from tests.cluster.scenarios.migration_steps import MIRROR_LIBS, install_mirror_maker
from tests.cluster.routes import Routes
from tests.harness import penstock
from tests.harness.batches import RawBatch, raw_batches
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.mirroring import mirror_settings

MIRROR, MIRROR_MAKER, FOLLOWER = "mirror", "kafka", "follower"  # also the topics' names
PARTITIONS, BATCH_RECORDS, IN_FLIGHT = 4, 500, 4
MANY_PARTITIONS, BATCHES_EACH = 1000, 3
BULK, STEADY = "at the top rate", "at half of the top rate"
WARM_UP_PASSES_MAX, STEADY_SECONDS, COPY_SECONDS_MAX = 6, 2, 120
# MirrorMaker copies only records, and compresses them again into batches that are as large as the source's.
MIRROR_MAKER_SETTINGS = """clusters=old,new
old.bootstrap.servers={source}
new.bootstrap.servers={target}
old->new.enabled=true
old->new.topics={topic}
new.producer.compression.type=lz4
new.producer.batch.size=131072
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
sync.topic.acls.enabled=false
sync.topic.configs.enabled=false
offset-syncs.topic.location=target
replication.factor=1
""" + "".join("%s.replication.factor=1\n" % name for name in (
    "checkpoints.topic", "heartbeats.topic", "offset-syncs.topic", "config.storage", "offset.storage", "status.storage"))


def sample_batch(broker: penstock.Broker) -> RawBatch:
    """Returns a batch of JSON events that our client has compressed."""
    chance = random.Random(1)
    events = [{"id": "%032x" % chance.getrandbits(128), "type": chance.choice(("order.created", "order.paid", "order.shipped")),
               "customer": "customer-%d" % chance.randrange(100000), "currency": "EUR", "country": chance.choice(("DE", "FR", "IT", "NL")),
               "items": [{"sku": "sku-%d" % chance.randrange(5000), "quantity": chance.randint(1, 4), "cents": chance.randrange(20000)}
                         for _ in range(2)]} for _ in range(BATCH_RECORDS)]
    broker.cli("produce", "-t", "sample", "-z", "lz4", "-X", "enable.idempotence=false", "-X", "batch.size=1000000", "-X", "linger.ms=5000",
               stdin="".join(json.dumps(event) + "\n" for event in events))
    (sample,) = raw_batches(broker.client().fetch("sample", 0)[2])
    assert sample.count == BATCH_RECORDS and sample.producer == -1
    return sample._replace(data=sample.data[:12] + b"\xff" * 4 + sample.data[16:])  # a producer sends no leader epoch


def records_in(client: Client, topic: str, partitions: int = PARTITIONS) -> int:
    """Returns -1 until the broker has all partitions. Replica id -2 gets the end of a follower's log too."""
    topics = [{"name": topic, "partitions": [{"partitionIndex": index, "timestamp": -1} for index in range(partitions)]}]
    found = ask(client, "ListOffsets", 1, {"replicaId": -2, "topics": topics})["topics"][0]["partitions"]
    return -1 if any(part["errorCode"] for part in found) else sum(part["offset"] for part in found)


def await_records(client: Client, topic: str, count: int, partitions: int = PARTITIONS) -> None:
    deadline = time.monotonic() + COPY_SECONDS_MAX
    while (found := records_in(client, topic, partitions)) < count:
        if time.monotonic() > deadline:
            raise Failed("the copy of %s has %d of %d records" % (topic, found, count))
        time.sleep(0.01)


def send(client: Client, topic: str, data: bytes, batches: int, rate: float | None = None, partitions: int = PARTITIONS) -> list[float]:
    """Writes to the partitions in turn, with acks=1. Returns the time at which each batch was sent. `rate` is in batches a second."""
    bodies, sent, began = [client.produce_body(topic, data, index, acks=1) for index in range(partitions)], [], time.monotonic()

    def receive() -> None:
        if error := client.read_produce(client.receive()[1])[0]:
            raise Failed("producing to %s: error %d" % (topic, error))
    for index, body in zip(range(batches), itertools.cycle(bodies)):
        if rate:
            time.sleep(max(began + index / rate - time.monotonic(), 0))
        sent.append(time.monotonic())
        client.send(0, 3, body)
        if index >= IN_FLIGHT:
            receive()
    for _ in range(min(batches, IN_FLIGHT)):
        receive()
    return sent


class Copier:
    """One way to copy a topic. `destination` gets the records, and the CPU time is that of all `processes`."""

    def __init__(self, topic: str, source: penstock.Broker, sample: RawBatch, destination: int, processes: list[subprocess.Popen]) -> None:
        self.topic, self.sample, self.processes = topic, sample, processes
        self.source, self.destination = source.client(), Client(destination)
        self.top_rate = 0.0  # batches a second, in the latest pass

    def bulk(self, batches: int) -> dict:
        goal, size = records_in(self.source, self.topic) + batches * BATCH_RECORDS, batches * len(self.sample.data)
        level_ground(size)
        clocks, began = [Clock(process.pid) for process in self.processes], time.monotonic()
        send(self.source, self.topic, self.sample.data, batches)
        await_records(self.destination, self.topic, goal)
        seconds, self.top_rate = sum(clock.seconds() for clock in clocks), batches / (time.monotonic() - began)
        return {BULK: {"CPU": seconds * 1e9 / size, "rate": self.top_rate * len(self.sample.data) / 1e6}}

    def steady(self, seconds: float) -> dict:
        """The lag is the age of the oldest batch that the destination lacks, which is looked up every 10 ms."""
        before, batches = records_in(self.source, self.topic), max(int(self.top_rate / 2 * seconds), 1)
        level_ground(batches * len(self.sample.data))
        seen, deadline = [], time.monotonic() + COPY_SECONDS_MAX
        with ThreadPoolExecutor(1) as pool:
            sending = pool.submit(send, self.source, self.topic, self.sample.data, batches, self.top_rate / 2)
            while not seen or seen[-1][0] < batches:
                if time.monotonic() > deadline or sending.done() and sending.exception():
                    raise Failed("the steady load has not arrived: %s" % sending.exception())
                time.sleep(0.01)
                seen.append(((records_in(self.destination, self.topic) - before) // BATCH_RECORDS, time.monotonic()))
        lag = max(seen[bisect.bisect_left(seen, (count,))][1] - sent for count, sent in enumerate(sending.result(), 1))
        return {STEADY: {"lag": lag * 1000}}


def added_memory(conditions: Conditions, program: str, sample: RawBatch, partitions: int) -> float:
    """Returns by how many MB the peak of a broker that mirrors the partitions exceeds that of their source, before anybody has read them.

    The source appends with write calls, as a copy does, because mapped segments would count as memory."""
    plain = Penstock("plain", program, conditions, [APPEND_WRITE])
    with contextlib.ExitStack() as cleanup:
        plain.start()
        cleanup.callback(plain.kill)
        loads.create(plain, "many", partitions)
        send(Client(plain.port), "many", sample.data, partitions * BATCHES_EACH, partitions=partitions)
        without = plain.server.peak_rss_kb()
        copy = Penstock("copy", program, conditions, mirror_settings(plain.folder + ".properties", plain))
        copy.start()
        cleanup.callback(copy.kill)
        await_records(Client(copy.port), "many", partitions * BATCHES_EACH * BATCH_RECORDS, partitions)
        return (copy.server.peak_rss_kb() - without) * 1024 / 1e6


def start_mirror_maker(conditions: Conditions, source: str, target: str) -> subprocess.Popen:
    settings = Path(conditions.folder, "mirror-maker.properties")
    settings.write_text(MIRROR_MAKER_SETTINGS.format(source=source, target=target, topic=MIRROR_MAKER))
    with open(settings.with_suffix(".log"), "w") as log:
        return subprocess.Popen(["java", *install.SERVER_JVM, "-cp", MIRROR_LIBS + "/*", "org.apache.kafka.connect.mirror.MirrorMaker", settings],
                                stdin=subprocess.DEVNULL, stdout=log, stderr=log, preexec_fn=conditions.on_broker_cpu)


def start_copiers(options: argparse.Namespace, conditions: Conditions, cleanup: contextlib.ExitStack) -> list[Copier]:
    """The source shares a CPU with this program. Whatever copies has the other one."""
    cluster = cleanup.enter_context(nodes.Cluster(session_ms=30000))
    source, follower = (cluster.add(node, ["broker.heartbeat.interval.ms=2000", penstock.NOT_DURABLE]) for node in (1, 2))
    for broker, pin in (source, conditions.on_client_cpu), (follower, conditions.on_broker_cpu):
        broker.port = broker.launch(preexec_fn=pin).wait_until_ready().fixed_port
    routes = Routes(cluster)
    for topic, replicas in {"sample": [[1]], MIRROR: [[1]] * PARTITIONS, MIRROR_MAKER: [[1]] * PARTITIONS, FOLLOWER: [[1, 2]] * PARTITIONS}.items():
        nodes.eventually(functools.partial(routes.create, topic, replicas, may_exist=True))
        await_records(source.client(), topic, 0, len(replicas))
    sample = sample_batch(source)
    target = Penstock("target", os.path.join(options.build, "penstockd"), conditions,
                      mirror_settings(os.path.join(conditions.folder, "source.properties"), source, MIRROR))
    target.start()
    cleanup.callback(target.kill)
    copiers = [Copier(MIRROR, source, sample, target.port, [target.process]), Copier(FOLLOWER, source, sample, follower.port, [follower.process])]
    if not options.no_kafka:
        mirror_maker = cleanup.enter_context(start_mirror_maker(conditions, "127.0.0.1:%d" % source.port, target.address()))
        cleanup.callback(mirror_maker.kill)
        copiers.append(Copier(MIRROR_MAKER, source, sample, target.port, [target.process, mirror_maker]))
    for copier in copiers:
        await_records(copier.destination, copier.topic, 0)
    return copiers


def figures(series: Series) -> str:
    def row(label: str, load: str, key: str) -> list[str]:
        return [label, *(spread(series.values(load, name, key)) for name in (MIRROR, MIRROR_MAKER, FOLLOWER)),
                *(spread(series.ratios(load, MIRROR, other, key), 2) for other in (MIRROR_MAKER, FOLLOWER))]
    return table([["", "mirror", "MirrorMaker and the target", "follower", "mirror / MirrorMaker", "mirror / follower"],
                  row("CPU-s/GB", BULK, "CPU"), row("top rate, MB/s", BULK, "rate"), row("highest lag at half of that rate, ms", STEADY, "lag")])


def measure(options: argparse.Namespace, conditions: Conditions, cleanup: contextlib.ExitStack) -> int:
    """Prints the table, and returns how many loads failed."""
    series, batches = Series(options.quick, options.passes, options.minutes), options.records // BATCH_RECORDS
    copiers = start_copiers(options, conditions, cleanup)
    conditions.on_client_cpu()
    sample, partitions = copiers[0].sample, MANY_PARTITIONS // (20 if options.quick else 1)
    memory = series.attempt("the memory", added_memory, conditions, os.path.join(options.build, "penstockd"), sample, partitions)
    if not options.no_kafka:
        series.warm_up({BULK: functools.partial(copiers[-1].bulk, batches)}, passes_max=WARM_UP_PASSES_MAX)
    text = ""
    for _ in series.turns():
        for copier in series.in_order(copiers):
            series.measure(copier.topic, BULK, functools.partial(copier.bulk, batches))
            if copier.topic != FOLLOWER:
                series.measure(copier.topic, STEADY, functools.partial(copier.steady, STEADY_SECONDS / (10 if options.quick else 1)))
        text = "%s\n\nThe mirror of %s partitions adds %s MB.\n\n%s A pass has %s records, in batches of %s bytes." % (
            figures(series), format(partitions, ","), number(memory), series.describe(conditions), format(options.records, ","),
            format(len(sample.data), ","))
        if options.record:
            record(os.path.join(BENCH, "README.md"), "mirror figures", text, "tests/bench/mirror.py")
    print(text)
    return series.failures


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=5)
    parser.add_argument("--records", type=int, default=2000000, help="per pass (default %(default)s)")
    parser.set_defaults(minutes=4)
    options = parser.parse_args()
    penstock.BUILD = options.build = os.path.abspath(options.build)
    if options.quick:
        options.records = 20000
    with Conditions(tune=not options.quick) as conditions, contextlib.ExitStack() as cleanup:
        penstock.TMP = conditions.folder
        try:
            if not options.no_kafka:
                install_mirror_maker()
            return 1 if measure(options, conditions, cleanup) else 0
        except install.Skip as why:
            sys.exit(str(why))


if __name__ == "__main__":
    sys.exit(main())

#!/usr/bin/env python3
"""Measures share groups of 1, 10 and 100 of Java's share consumers, on Penstock and on Apache Kafka.

The members keep their default settings, and accept records of 100 bytes, in batches of 100, from four partitions. Each broker has its own
JVM of members, which lasts for all passes. The measurement covers reading and acknowledging, but not joining or producing."""
import argparse
import contextlib
import os
import subprocess

from brokers import HERE, ROOT, Broker, Client, Conditions, Kafka, Penstock, install, level_ground
from loads import create
from messages import ask
from method import Failed, Meter, Series, add_arguments
from penstock import batch, wait_for
from share_client import GROUP, alter
from tables import median, record, table

PARTITIONS, BATCH_RECORDS, RECORD_BYTES = 4, 100, 100
SETTINGS = ["share.coordinator.state.topic.replication.factor=1", "share.coordinator.state.topic.min.isr=1"]


class Group:
    def __init__(self, broker: Broker, members: int, count: int, stack: contextlib.ExitStack) -> None:
        self.broker, self.members, self.count, self.name = broker, members, count, "queue-%d" % members
        self.client = stack.enter_context(contextlib.closing(Client(broker.port, 90)))
        create(broker, self.name, PARTITIONS)
        assert alter(self.client, GROUP, self.name, {"share.auto.offset.reset": "earliest"}) == 0
        self.process = stack.enter_context(subprocess.Popen(
            install.java(os.path.join(HERE, "ShareLoad.java"), broker.address(), self.name, str(members), options=("-Xmx768m",)),
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, preexec_fn=broker.conditions.on_client_cpu))
        stack.callback(self.process.kill)

    def read(self, count: int) -> float:
        print(count, file=self.process.stdin, flush=True)
        lines = []
        for line in self.process.stdout:
            if line.startswith("seconds "):
                return float(line.split()[1])
            lines.append(line)
        raise Failed("the members ended: " + "".join(lines[-20:]))

    def is_assigned(self) -> bool:
        self.read(0)
        group = ask(self.client, "ShareGroupDescribe", 1, {"groupIds": [self.name]})["groups"][0]
        return sum(member["memberEpoch"] == group["assignmentEpoch"] and bool(member["assignment"]["topicPartitions"])
                   for member in group["members"]) == self.members

    def measure(self) -> dict[str, dict[str, float]]:
        data = batch([b"x" * RECORD_BYTES] * BATCH_RECORDS)
        for number in range(self.count // BATCH_RECORDS):
            assert self.client.produce(self.name, data, number % PARTITIONS, acks=1)[0] == 0
        level_ground(self.count * RECORD_BYTES)
        meter = Meter(self.broker)
        seconds = self.read(self.count)
        return {str(self.members): {**meter.stop(1e6 / self.count), "records/s": self.count / seconds}}


def measure(series: Series, brokers: list[Broker], members: int, passes: int) -> None:
    with contextlib.ExitStack() as stack:
        groups = [Group(broker, members, 20000 if series.quick else 500000, stack) for broker in brokers]
        for group in groups:
            wait_for(group.is_assigned, "the assignment", 180)
        for _ in range(0 if series.quick else 3):  # for the JVM of Penstock's members
            groups[0].measure()
        series.warm_up({"%d members" % members: groups[1].measure} if groups[1:] else {})
        series.passes, series.passes_max = 0, passes
        for _ in series.turns():
            for group in series.in_order(groups):
                series.measure(group.broker.name, "%d members" % members, group.measure)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, 3)
    options = parser.parse_args()
    series, sizes = Series(options.quick, options.passes, options.minutes), (1, 10) if options.quick else (1, 10, 100)
    install.INSTALL["java"]()
    with Conditions(not options.quick) as conditions, contextlib.ExitStack() as stack:
        conditions.on_client_cpu()
        brokers = [Penstock("auto", os.path.join(options.build, "penstockd"), conditions, SETTINGS)]
        brokers += [] if options.no_kafka else [Kafka(conditions, SETTINGS)]
        for broker in brokers:
            stack.callback(broker.kill)
            broker.start()
        for members in sizes:
            series.attempt("%d members" % members, measure, series, brokers, members, series.passes_max)
        rows = [["members", "auto, µs", "kafka, µs", "auto / kafka", "target", "auto, records/s", "kafka, records/s", "auto / kafka", "target"]]
        rows += [[row, series.cost(row, "auto"), series.cost(row, "kafka"), *series.judged(row, "kafka", "total", 1 / 3),
                  *(median(series.values(row, who, "records/s")) for who in ("auto", "kafka")),
                  *series.judged(row, "kafka", "records/s", 1, at_least=True)] for row in map(str, sizes)]
        text = "%s\n\n%s" % (table(rows), series.describe(conditions))
    print(text)
    if options.record:
        record(os.path.join(HERE, "README.md"), "share groups", text, "tests/bench/share_groups.py")
    raise SystemExit(series.failures > 0)


if __name__ == "__main__":
    main()

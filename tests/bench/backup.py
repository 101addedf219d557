#!/usr/bin/env -S PYTHONPATH=. python3
"""Counts what the backup sends to an S3 mock, and prints it per hour. It takes about five minutes.

  tests/bench/backup.py [--build BUILD]"""
import argparse
import collections
import os
import time

from tests import ROOT
from tests.bench.shared.brokers import Conditions, Penstock
from tests.bench.shared.tables import number, table
from tests.bench.tiered import random_batch, running, wait_until
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.stores import KEY_CHECK, Request, S3Mock
from tests.harness.unreliable_store import drop_cloud_variables

METHODS = ["PUT", "LIST", "GET", "DELETE"]
ROUND_MS, PERIOD_ROUNDS, COUNTED_ROUNDS = 2000, 24, 12  # each of these rounds stands for ten minutes
SMALL_PARTITIONS, SMALL_SECONDS = 12, 60


def row_of(label: str, requests: list[Request], hours: float) -> list[str]:
    counts = collections.Counter("GET" if request.method == KEY_CHECK else request.method for request in requests)
    sent_bytes = sum(int(request.headers.get("content-length", 0)) for request in requests)
    return [label, *(number(value / hours) for value in (*(counts[method] for method in METHODS), len(requests), sent_bytes / 1e6))]


def rounds_of(store: S3Mock) -> int:
    return store.count("PUT", "/manifests/")


def wait_for_round(store: S3Mock) -> None:
    seen = rounds_of(store)
    wait_until(lambda: rounds_of(store) > seen, "a round")


def busy_broker(program: str, conditions: Conditions, partitions: int) -> list[str]:
    """Every round has a record for each partition, ten commits and ten new log starts. The count begins once rounds expire."""
    store = S3Mock()
    broker = Penstock("busy", program, conditions, [
        *store.settings(), "penstock.tier.backup=true", "penstock.tier.backup.interval.ms=%d" % ROUND_MS,
        "penstock.tier.delete.delay.ms=%d" % (PERIOD_ROUNDS * ROUND_MS)])
    topics = {"delete": partitions - partitions // 10, "compact": partitions // 10}

    def write_until(rounds: int) -> None:
        while rounds_of(store) < rounds:
            data = batch([b"value"], keys=[b"key"])
            written = ask(client, "Produce", 9, {"acks": 1, "timeoutMs": 60000, "topicData": [
                {"name": topic, "partitionData": [{"index": index, "records": data} for index in range(count)]} for topic, count in topics.items()]})
            results = [result for topic in written["responses"] for result in topic["partitionResponses"]]
            assert not any(result["errorCode"] for result in results)
            assert all(client.delete_records("delete", results[0]["baseOffset"], partition=index)[0] == 0 for index in range(10))
            assert all(groups.commit("group-%d" % group, {("delete", 0): rounds_of(store)}) == 0 for group in range(10))
            wait_for_round(store)

    with running(broker):
        client, groups = Client(broker.port, 300), GroupClient(broker.port)
        for policy, count in topics.items():
            create(client, policy, {"cleanup.policy": policy}, count)
        groups.find_coordinator("any")
        write_until(rounds_of(store) + PERIOD_ROUNDS * 5 // 4)
        first_request, first_round = len(store.requests), rounds_of(store)
        write_until(first_round + COUNTED_ROUNDS)
    store.stop()
    return row_of("{:,} partitions, every ten minutes".format(partitions), store.requests[first_request:], (rounds_of(store) - first_round) / 6)


def small_broker(program: str, conditions: Conditions) -> tuple[list[str], str]:
    """Each partition gets 1 KiB a second. Returns the row, and a sentence about the CPU time."""
    store = S3Mock()
    brokers = [Penstock("small", program, conditions, [*store.settings(), "penstock.tier.backup=true", "penstock.tier.backup.interval.ms=10000"]),
               Penstock("plain", program, conditions)]
    with running(*brokers):
        clients = [Client(broker.port) for broker in brokers]
        for client in clients:
            create(client, "orders", {}, SMALL_PARTITIONS)
        for _ in range(2):
            wait_for_round(store)
        first_request, began, before = len(store.requests), time.monotonic(), [broker.server.cpu_seconds("") for broker in brokers]
        for second in range(1, SMALL_SECONDS + 1):
            data = random_batch(1)
            assert all(client.produce("orders", data, index)[0] == 0 for client in clients for index in range(SMALL_PARTITIONS))
            time.sleep(max(0, began + second - time.monotonic()))
        shares = tuple(100 * (broker.server.cpu_seconds("") - start) / SMALL_SECONDS for broker, start in zip(brokers, before))
    store.stop()
    return (row_of("%d partitions, every ten seconds" % SMALL_PARTITIONS, store.requests[first_request:], SMALL_SECONDS / 3600),
            "The small broker used %.2f %% of a CPU, and %.2f %% without a bucket." % shares)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    program = os.path.join(parser.parse_args().build, "penstockd")
    drop_cloud_variables(os.environ)
    with Conditions(tune=False) as conditions:
        rows = [busy_broker(program, conditions, partitions) for partitions in (200, 2000)]
        small, sentence = small_broker(program, conditions)
        print("%s\n\n%s %s." % (table([["each hour", *METHODS, "all", "MB sent"], *rows, small]), sentence, conditions.describe()))


if __name__ == "__main__":
    main()

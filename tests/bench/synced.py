#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures how long one producer waits for the syncs of a durable broker.

  tests/bench/synced.py transactions     single records and transactions on one node, beside a node that syncs nothing
  tests/bench/synced.py replicas         three brokers and three replicas
  tests/bench/synced.py slow-disks       the same, but each sync is replaced by a pause of 1 ms

The brokers run side by side and take short turns, because the time of a sync drifts.  A client reads lines of the form
"SERVERS plain|transaction|offsets PARTITIONS SECONDS".  It sends a record of 100 bytes to each of these partitions, waits for the
acknowledgements or the commit, and repeats that.  Then it prints the mean milliseconds of a repetition."""
import argparse
import contextlib
import functools
import os
import subprocess
import sys

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Conditions, slow_syncs
from tests.bench.shared.method import Series, add_arguments
from tests.bench.shared.tables import estimate, median, other_builds, record_comparison, table
from tests.clients import install
from tests.cluster import nodes
from tests.harness import penstock

SYNCED = "log.flush.interval.messages=1"  # makes an earlier release durable too
PARTITIONS = 24
TURN_SECONDS = 0.25
JIT_SECONDS = 2
OURS, UNSYNCED = "Penstock", "without syncs"
KINDS = {"plain": "a record", "transaction": "a transaction", "offsets": "a transaction with offsets"}
# The loads of each part, as {row: (client, kind, partitions)}.
LOADS = {"transactions": {"%s, %s" % (client, text): (client, kind, 1) for client in ("librdkafka", "Java") for kind, text in KINDS.items()},
         "replicas": {"a record": ("librdkafka", "plain", 1),
                      "a record for each of 6 partitions": ("librdkafka", "plain", 6),
                      "a record for each of %d partitions" % PARTITIONS: ("librdkafka", "plain", PARTITIONS),
                      "a transaction": ("librdkafka", "transaction", 1)}}
LOADS["slow-disks"] = LOADS["replicas"]


def start_client(name, python, stack):
    if name == "Java":
        install.INSTALL["java"]()
        command = install.java(os.path.join(BENCH, "generators/SyncedClient.java"))
    else:
        if not python:
            install.INSTALL["python"]()
        command = [python or install.python("")[0], os.path.join(BENCH, "generators/synced_client.py")]
    client = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.callback(client.kill)
    return client


def start_node(folder, program, settings, stack):
    broker = penstock.Broker(folder, settings)
    broker.program = program
    stack.callback(broker.start().kill)
    broker.cli("topics", "create", "bench")
    return "127.0.0.1:%d" % broker.port


def start_cluster(folder, program, settings, stack):
    cluster = stack.enter_context(nodes.Cluster(name=folder, session_ms=9000))
    for node in 1, 2, 3:
        broker = cluster.add(node, settings)
        broker.program = program
        broker.start()
    broker.cli("topics", "create", "bench", "-p", str(PARTITIONS), "-r", "3", "-c", "min.insync.replicas=2")
    return cluster.bootstrap()


def run_load(clients, servers, row, load, seconds):
    name, kind, partitions = load
    print(servers, kind, partitions, seconds, file=clients[name].stdin, flush=True)
    return {row: {"ms": float(clients[name].stdout.readline())}}


def result_rows(series, loads, names):
    others = other_builds(names)
    yield ["", *(name + ", ms" for name in names), *("%s / %s" % (OURS, name) for name in others)]
    for row in loads:
        yield [row, *(median(series.values(row, name, "ms")) for name in names), *(estimate(series.ratios(row, OURS, name, "ms")) for name in others)]


def compare(options, conditions, stack):
    """Prints the table, and returns how many loads failed."""
    series, loads = Series(options.quick, options.passes, options.minutes), LOADS[options.part]
    programs = {OURS: os.path.join(options.build, "penstockd"), **dict(other.split("=", 1) for other in options.against)}
    if options.part == "transactions":
        programs[UNSYNCED] = programs[OURS]
    if options.part == "slow-disks":
        os.environ.update(slow_syncs(conditions.folder, 1000))
    start = start_node if options.part == "transactions" else start_cluster
    servers = {name: start("bench%d" % number, os.path.abspath(program), [penstock.NOT_DURABLE if name == UNSYNCED else SYNCED], stack)
               for number, (name, program) in enumerate(programs.items())}
    clients = {name: start_client(name, options.python, stack) for name in {load[0] for load in loads.values()}}
    for row, load in loads.items():
        if load[0] == "Java" and not options.quick:
            run_load(clients, servers[UNSYNCED], row, load, JIT_SECONDS)
    os.sync()
    for _ in series.turns():
        for row, load in loads.items():
            for name in series.in_order(list(servers)):
                series.measure(name, row, functools.partial(run_load, clients, servers[name], row, load, TURN_SECONDS))

    def text(left_out=()):
        names = [name for name in servers if name not in left_out]
        return "%s\n\n%s" % (table(list(result_rows(series, loads, names))), series.describe(conditions, left_out))

    if options.record:
        record_comparison(os.path.join(BENCH, "DETAILS.md"), "synced %s figures" % options.part, text, servers,
                          "tests/bench/synced.py " + options.part)
    print(text())
    return series.failures


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=15, kafka=False)
    parser.add_argument("part", choices=LOADS)
    parser.add_argument("--against", action="append", default=[], metavar="NAME=PENSTOCKD", help="another optimized build; may be repeated")
    parser.add_argument("--python", help="an interpreter that has confluent-kafka (default: install one below build/clients)")
    options = parser.parse_args()
    with Conditions(tune=not options.quick) as conditions, contextlib.ExitStack() as stack:
        penstock.BUILD, penstock.TMP = options.build, conditions.folder
        try:
            return 1 if compare(options, conditions, stack) else 0
        except install.Skip as why:
            sys.exit(str(why))


if __name__ == "__main__":
    sys.exit(main())

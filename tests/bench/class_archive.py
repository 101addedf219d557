#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the start of a combined node's controller with and without its class archive.

  tests/bench/class_archive.py              about three minutes; the table goes to standard output
  tests/bench/class_archive.py --record     and into tests/bench/DETAILS.md

Two clusters restart by turns after kill -9. The figures are those of one controller's process when the nodes are ready."""
import argparse
import glob
import os
import re
import statistics
import sys

from tests import ROOT
from tests.bench.shared.brokers import BENCH, Clock, Conditions
from tests.bench.shared.method import Failed, Series, add_arguments
from tests.bench.shared.tables import number, record, spread, table
from tests.clients import install
from tests.cluster import nodes
from tests.cluster.combined import START_SECONDS, CombinedCluster, controller_pid
from tests.harness import penstock

WITH, WITHOUT = "with the archive", "without it"
CPU, RESIDENT, ANONYMOUS = "CPU time, s", "resident memory, MB", "anonymous memory, MB"
# This controller lists no classes, so it never gets an archive. It still has the JDK's own archive of Java's classes.
NO_CLASS_LIST = "penstock.controller.java.options=-XX:DumpLoadedClassList="


class Quorum:
    """Two combined nodes. A node that is the only voter would run no controller."""

    def __init__(self, name: str, folder: str, settings: list[str]) -> None:
        penstock.TMP = folder
        os.makedirs(folder)
        self.name, self.cache = name, os.path.join(folder, "cache")
        self.cluster = CombinedCluster(["penstock.controller.cache.dir=" + self.cache, *settings], count=2)

    def archives(self) -> list[str]:
        return glob.glob(os.path.join(self.cache, "*.jsa"))

    def found(self) -> None:
        """The first start founds the quorum, and makes the archive."""
        self.cluster.start()
        if self.name == WITH:
            nodes.eventually(self.archives, START_SECONDS, "the class archive")
        self.cluster.stop()

    def cost(self, pid: int) -> dict[str, float]:
        seconds = Clock(pid).total()
        with open("/proc/%d/status" % pid) as status, open("/proc/%d/maps" % pid) as maps:
            kilobytes = dict(re.findall(r"^(\w+):\s+(\d+) kB", status.read(), re.M))
            is_mapped = self.cache in maps.read()
        if is_mapped != (self.name == WITH):
            raise Failed("a controller %s the archive" % ("uses" if is_mapped else "does not use"))
        return {CPU: seconds, RESIDENT: int(kilobytes["VmRSS"]) * 1024 / 1e6, ANONYMOUS: int(kilobytes["RssAnon"]) * 1024 / 1e6}

    def restart(self) -> dict:
        try:
            costs = [self.cost(controller_pid(node)) for node in self.cluster.start().brokers.values()]
        finally:
            self.cluster.stop()
        return {row: {"total": statistics.mean(cost[row] for cost in costs)} for row in costs[0]}


def measure(pair: list[Quorum], series: Series, conditions: Conditions) -> str:
    for quorum in pair:
        quorum.found()
    for _ in series.turns():
        for quorum in series.in_order(pair):
            series.measure(quorum.name, "a start", quorum.restart)
    rows = [["a controller, when the nodes are ready", WITH, WITHOUT, "ratio"]]
    for row in (CPU, RESIDENT, ANONYMOUS):
        cells = [spread(series.values(row, quorum.name, "total")) for quorum in pair]
        rows.append([row, *cells, spread(series.ratios(row, WITH, WITHOUT, "total"), 2)])
    megabytes = sum(map(os.path.getsize, pair[0].archives())) / 1e6
    return "%s\n\n%s The archive has %s MB." % (table(rows), series.describe(conditions), number(megabytes, 2))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=5, kafka=False)
    options = parser.parse_args()
    penstock.BUILD = os.path.abspath(options.build)
    series, pair = Series(options.quick, options.passes, options.minutes), []
    with Conditions(tune=False) as conditions:
        try:
            pair.append(Quorum(WITH, os.path.join(conditions.folder, "with"), []))
            pair.append(Quorum(WITHOUT, os.path.join(conditions.folder, "without"), [NO_CLASS_LIST]))
            text = measure(pair, series, conditions)
        except install.Skip as why:
            sys.exit(str(why))
        finally:
            for quorum in pair:
                quorum.cluster.stop()
    print(text)
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "class archive figures", text, "tests/bench/class_archive.py")
    return 1 if series.failures else 0


if __name__ == "__main__":
    sys.exit(main())

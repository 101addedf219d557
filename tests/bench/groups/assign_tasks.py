#!/usr/bin/env -S PYTHONPATH=. python3
"""Compares the assignors of Streams groups in Penstock and Apache Kafka: their CPU time, balance and moved tasks.

  tests/bench/groups/assign_tasks.py [--build build/release] [--quick] [--record]"""
import argparse, functools, itertools, os, random, statistics, subprocess, sys, uuid

from tests import ROOT
from tests.bench.shared.brokers import Conditions, build
from tests.bench.shared.method import Series, add_arguments
from tests.bench.shared.tables import median, record, spread, table
from tests.clients import install

HERE = os.path.dirname(os.path.abspath(__file__))
SUBTOPOLOGIES, THREADS, TIMED_MS, QUALITY_GROUPS = 10, 4, 100, 20
CASES = list(itertools.product((100, 1000), (0, 1, 2), ("first", "join", "leave")))  # members, standbys, event
NOTHING = (frozenset(), frozenset())


class Assignor:
    """One of the two programs.  A group is {(member id, process id): (active tasks, standbys)}.

    The program reads words: the numbers of subtopologies, partitions, standbys, milliseconds to repeat for, and members; then each member's two
    ids and two counted lists of tasks.  It prints the CPU nanoseconds per call, and two lines of tasks for each member."""

    def __init__(self, name, command):
        self.name, self.process = name, subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.timed_groups = {case: self.group_before(case, 0) for case in CASES}

    def read_tasks(self):
        words = self.process.stdout.readline().split()
        return set(zip(words[::2], map(int, words[1::2]), strict=True))

    def assign(self, case, group, ms=0):
        """Returns the microseconds per call, and the new group."""
        size, standbys, _ = case
        words = [SUBTOPOLOGIES, size, standbys, ms, len(group)]
        for ids, roles in group.items():
            words += ids
            for tasks in roles:
                words += [len(tasks), *itertools.chain(*sorted(tasks))]
        print(" ".join(map(str, words)), file=self.process.stdin, flush=True)
        us = int(self.process.stdout.readline()) / 1000
        after = {ids: (self.read_tasks(), self.read_tasks()) for ids in group}
        assert sum(len(active | standby) for active, standby in after.values()) == SUBTOPOLOGIES * size * (1 + standbys), "tasks are missing"
        return us, after

    def group_before(self, case, seed):
        """A member joins or leaves the assignment that this assignor has made."""
        size, _, event = case
        chance = random.Random(seed)
        ids = [str(uuid.UUID(int=chance.getrandbits(128))) for _ in range(size + 1)]
        members = [(member, ids[i // THREADS]) for i, member in enumerate(ids)]
        group = dict.fromkeys(chance.sample(members[:size], size), NOTHING)
        if event != "first":
            group = self.assign(case, group)[1]
        if event == "join":
            group[members[size]] = NOTHING
        elif event == "leave":
            group.popitem()
        return group

    def time(self, case, ms):
        return {str(case): {"us": self.assign(case, self.timed_groups[case], ms)[0]}}

    def quality(self, case, groups):
        befores = [self.group_before(case, seed) for seed in range(groups)]
        return map(statistics.mean, zip(*(judge(before, self.assign(case, before)[1]) for before in befores), strict=True))


def judge(before, after):
    """Returns the figures of the quality table."""
    state = {}
    for (_, process), (active, standby) in before.items():
        state.setdefault(process, set()).update(active, standby)
    actives = [len(active) for active, _ in after.values()]
    loads = [len(active | standby) for active, standby in after.values()]
    return (max(actives) - min(actives), max(loads) - min(loads), sum(len(after[ids][0] - before[ids][0]) for ids in after),
            *(sum(len(roles[role] - state[process]) for (_, process), roles in after.items()) for role in (0, 1)))


def quality_table(sides, groups):
    rows = [["standbys", "event", "imbalance, active", "imbalance, all", "moved active tasks", "active tasks to restore", "standbys to restore"]]
    for case in CASES:
        if case[0] == 100:
            pairs = zip(*(side.quality(case, groups) for side in sides), strict=True)
            rows.append([str(case[1]), case[2], *("%g / %g" % (round(ours, 1), round(theirs, 1)) for ours, theirs in pairs)])
    return table(rows)


def time_table(sides, series):
    ms = 0 if series.quick else TIMED_MS
    series.warm_up({str(case): functools.partial(sides[1].time, case, 3 * ms) for case in CASES})
    for _ in series.turns():
        for case, side in itertools.product(CASES, series.in_order(sides)):
            series.measure(side.name, str(case), functools.partial(side.time, case, ms))
    rows = [["tasks", "members", "standbys", "event", "penstock CPU us", "kafka CPU us", "CPU / Kafka's"]]
    for case in CASES:
        size, standbys, event = case
        costs = [median(series.values(str(case), side.name, "us")) for side in sides]
        rows.append([f"{SUBTOPOLOGIES * size:,}", f"{size:,}", str(standbys), event, *costs,
                     spread(series.ratios(str(case), "penstock", "kafka", "us"), 2)])
    return table(rows)


def compile_ours(folder, tree):
    sources = [HERE + "/assign_tasks.c", os.path.join(ROOT, "tests/harness/c/topologies.c"), tree + "/libbroker.a", tree + "/libbase.a"]
    program, errors = build.compiled(folder, "assign_tasks", ["-I", ROOT, "-I", tree + "/gen", *sources, "-Wl,--gc-sections", "-lcrypto", "-pthread"])
    return program or sys.exit(errors)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add_arguments(parser, ROOT, passes=7, kafka=False)
    options = parser.parse_args()
    install.INSTALL["java"]()
    with Conditions(tune=False) as conditions:
        sides = [Assignor("penstock", [compile_ours(conditions.folder, options.build)]),
                 Assignor("kafka", install.java(HERE + "/AssignTasks.java", options=("-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:+AlwaysPreTouch")))]
        quality = quality_table(sides, 3 if options.quick else QUALITY_GROUPS)
        series = Series(options.quick, options.passes, options.minutes)
        tables = {"assignor times": time_table(sides, series) + "\n\n" + series.describe(conditions), "assignor quality": quality}
        for side in sides:
            side.process.communicate()
    for mark, text in tables.items():
        print(text + "\n")
        if options.record:
            record(HERE + "/README.md", mark, text, "assign_tasks.py")
    return series.failures > 0


if __name__ == "__main__":
    sys.exit(main())

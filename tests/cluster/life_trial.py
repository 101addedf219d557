"""One run with --life: the lives of installations, each with a verdict after every step."""
import argparse
import collections
import glob
import os
import random
import re
import shutil
import signal
import time
import tomllib
import traceback
from collections.abc import Iterator
from pathlib import Path

from tests.cluster import life_history
from tests.cluster.accident_trial import without_interruption
from tests.cluster.cluster_faults import say
from tests.cluster.drives import can_mount, copy_folder
from tests.cluster.life_accidents import Accidents
from tests.cluster.life_apps import PARTITIONS, Apps
from tests.cluster.life_history import ACCIDENTS, Step
from tests.cluster.life_judge import Finding, Judge
from tests.cluster.life_move import Move
from tests.cluster.life_operator import LifeOperator
from tests.cluster.life_site import Site
from tests.cluster.testbed import Violation, sanitizer_reports
from tests.harness.releases import PREVIOUS_RELEASE, PROGRAMS, build_commit

IN_CI = (2, 33)  # together they have every step of a single node
LOOKS_FOR_A_LOSS = 6  # half a second apart, because the status may lag behind
SECOND_CHANCES = 2  # for a seed that has missed its known fault, because timing can hide one
KNOWN = tomllib.loads(Path(__file__).with_name("life_known.toml").read_text())


def known_fault(step: str, finding: Finding) -> str | None:
    """Returns the name of the entry in life_known.toml that describes the finding."""
    return next((name for name, entry in KNOWN.items() if re.fullmatch(entry["step"], step)
                 and any(rule == finding.rule and re.fullmatch(symptom, finding.symptom, re.S) for rule, symptom in entry["findings"])), None)


class Life:
    def __init__(self, seed: int, patience: float, has_loop_devices: bool, has_seaweedfs: bool) -> None:
        self.seed = seed
        self.site = Site("life%d" % seed, build_commit(PREVIOUS_RELEASE, PROGRAMS), patience, has_loop_devices, has_seaweedfs)
        self.apps = Apps(self.site)
        self.judge = Judge(self.site.routes, self.apps)
        self.site.add_node(1)
        self.operator = LifeOperator(self.site, self.apps, self.judge)
        self.is_over = False

    def describe(self, step: Step) -> str:
        state = [word for word, is_so in (("backed up", self.site.has_backup), ("secured", self.site.is_secured)) if is_so]
        return "%s (%s)" % (step, ", ".join(["cluster" if self.site.is_combined else "single node", *state]))

    def take(self, step: Step, chance: random.Random) -> list[Finding]:
        """If the installation or its operator is stuck, the life is over."""
        self.operator.begin_step()
        try:
            actor = Accidents(self.operator, chance) if step.name in ACCIDENTS else Move(self.operator) if step.name == "move" else self.operator
            getattr(actor, step.name)(**step.arguments)
            return self.settle()
        except Violation as violation:
            self.is_over = True
            self.operator.read_status()
            if self.operator.findings or not any(node.is_alive() for node in self.site.daemons.values() if node.process):
                return [Finding("record", "stuck: %s; the status says: %s" % (violation, " ".join(self.operator.findings) or "nothing"))]
            return [Finding("status", "stuck although all is well: %s" % violation)]

    def settle(self) -> list[Finding]:
        """The operator attends to the status until all applications have made progress."""
        site, apps, operator, since = self.site, self.apps, self.operator, time.monotonic_ns()

        def has_settled() -> tuple[dict]:
            apps.keep_running()
            apps.run_batch_jobs()
            time.sleep(0.5)
            operator.look()
            self.judge.demand_progress(since)
            committed = operator.committed()
            self.judge.examine(since)
            return (committed,)
        (committed,) = site.wait(has_settled, "progress of all applications")
        for _ in range(LOOKS_FOR_A_LOSS):
            if any(self.judge.missing(partition, since) and not operator.knows_of_loss(partition) for partition in PARTITIONS):
                time.sleep(0.5)
                operator.read_status()
        site.wait(lambda: not any(app.is_running() for app in apps.batch_jobs), "the end of the batch jobs")
        return list(self.judge.verdict(since, committed, operator.knows_of_loss))

    def close(self, keep: bool) -> list[str]:
        """Returns the reports of sanitizers."""
        self.apps.stop(self.apps.all, signal.SIGKILL)
        self.site.close(keep)
        reports = sanitizer_reports(node.log for node in self.site.machines)
        for path in [] if keep or reports else [self.site.folder, *glob.glob(self.site.folder + "-node*")]:
            (shutil.rmtree if os.path.isdir(path) else os.remove)(path)
        return reports


class LifeTrial:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.has_loop_devices = options, not options.plain_folders and can_mount()
        self.injected: collections.Counter[str] = collections.Counter()
        self.counts: collections.Counter[str] = collections.Counter()
        self.known: dict[str, set[int]] = collections.defaultdict(set)  # the seeds that have met each known fault

    def seeds(self) -> Iterator[int]:
        """A seed has the same history with and without --single, which passes over the seeds whose lives have a promotion."""
        seed, end = self.options.seed, time.monotonic() + self.options.seconds
        yield from IN_CI if self.options.ci else []
        while not self.counts["lives"] or time.monotonic() < end:
            if not (self.options.single and any(step.name == "promote" for step in life_history.draw(seed))):
                yield seed
            seed = random.Random("after %d" % seed).randrange(1 << 32)

    def run(self) -> list[str]:
        """Returns the violations. A life goes on after one, unless it is stuck."""
        found = [violation for seed in self.seeds() for violation in self.live(seed)]
        if self.options.ci and not found:
            found = self.outdated_entries()
        for name in sorted(KNOWN):
            print("known: %s (%s)" % (name, "seeds " + ", ".join(map(str, sorted(self.known[name]))) if self.known[name] else "not met"))
        return found

    def outdated_entries(self) -> list[str]:
        """An entry that outlives its fault would hide the fault's return, so it is a violation."""
        def missed() -> dict[str, int]:
            return {name: entry["seed"] for name, entry in KNOWN.items() if "seed" in entry and not self.known[name]}
        for _ in range(SECOND_CHANCES):
            if found := [violation for seed in set(missed().values()) for violation in self.live(seed)]:
                return found
        return ["seed %d no longer finds %s; if the fault is fixed, delete its entry in life_known.toml" % (seed, name)
                for name, seed in missed().items()]

    def summary(self) -> dict[str, int]:
        return dict(self.counts)

    def live(self, seed: int) -> list[str]:
        life, found, is_interrupted = Life(seed, self.options.patience, self.has_loop_devices, self.options.seaweedfs), [], True
        self.counts["lives"] += 1
        try:
            for number, step in enumerate([Step("install", {}), *life_history.draw(seed)]):
                found += [] if life.is_over else self.play(life, number, step)
            is_interrupted = False
        except Exception as error:  # a mistake of the test must not cost a long run its other lives, or its summary
            traceback.print_exc()
            found.append("seed %d: the test itself has failed: %r" % (seed, error))
        finally:
            with without_interruption():
                found += life.close(keep=is_interrupted or bool(found))
        self.counts.update(life.judge.counts)
        return found

    def play(self, life: Life, number: int, step: Step) -> list[str]:
        where, violations = life.describe(step), []
        print("%s seed %d, step %d: %s" % (time.strftime("%H:%M:%S", time.gmtime()), life.seed, number, where), flush=True)
        life.site.note("step %d: %s" % (number, where))
        self.injected[step.name] += 1
        for finding in life.take(step, random.Random("%d %d" % (life.seed, number))):
            if name := known_fault(where, finding):
                self.known[name].add(life.seed)
            else:
                violations.append("seed %d, %s: rule %s: %s" % (life.seed, where, *finding))
            say("%s: rule %s: %s" % ("known as " + name if name else "violation", *finding))
        for node in life.site.daemons.values() if violations else []:
            copy_folder(node.disks[0], life.site.path("after-step-%d/node%d" % (number, node.node_id)))
        return violations

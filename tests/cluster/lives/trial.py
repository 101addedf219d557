"""One run with --life: the lives of installations, each with a verdict after every step."""
import argparse
import collections
import glob
import os
import pickle
import random
import shutil
import signal
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

from tests.cluster.accidents.cluster_trial import without_interruption
from tests.cluster.drives import can_mount, copy_folder
from tests.cluster.lives import steps
from tests.cluster.lives.accidents import Accidents
from tests.cluster.lives.apps import Apps
from tests.cluster.lives.history import History, verdict
from tests.cluster.lives.move import Move
from tests.cluster.lives.operator import LifeOperator
from tests.cluster.lives.site import DEFAULT_CHECKPOINTS, Site
from tests.cluster.lives.steps import ACCIDENTS, Step
from tests.cluster.testbed import Violation, sanitizer_reports, say
from tests.harness.releases import PREVIOUS_RELEASE, PROGRAMS, build_commit
from tests.histories import known
from tests.histories.checks import Finding

# Seeds, and how many of their steps CI takes: every step of a single node, a promotion, and short lives for the known findings.
IN_CI = {2: 10, 43839: 6, 6848: 4, 10832: 2}
LOOKS_FOR_A_LOSS = 6  # half a second apart, because the status may lag behind
SECOND_CHANCES = 2  # for a seed that has missed its known fault, because timing can hide one
KNOWN = known.load("lives")


def has_promotion(history: list[Step]) -> bool:
    return any(step.name == "promote" for step in history)


class Life:
    def __init__(self, seed: int, patience: float, has_loop_devices: bool, has_seaweedfs: bool) -> None:
        self.seed = seed
        self.site = Site("life%d" % seed, build_commit(PREVIOUS_RELEASE, PROGRAMS), patience, has_loop_devices, has_seaweedfs)
        if seed % 4 == 0:  # frequent checkpoints understate what the report of a loss can leave out
            self.site.timers = DEFAULT_CHECKPOINTS
        self.apps = Apps(self.site)
        self.history = History(self.apps.new_lines)
        self.site.add_node(1)
        self.operator = LifeOperator(self.site, self.apps, self.history)
        self.is_over = False

    def describe(self, step: Step) -> str:
        state = [word for word, is_so in (("backed up", self.site.has_backup), ("secured", self.site.is_secured)) if is_so]
        return "%s (%s)" % (step, ", ".join(["cluster" if self.site.is_combined else "single node", *state]))

    def take(self, number: int, step: Step) -> list[Finding]:
        """If the installation or its operator is stuck, the life is over."""
        self.operator.begin_step()
        chance = random.Random("%d %d" % (self.seed, number))
        try:
            actor = Accidents(self.operator, chance) if step.name in ACCIDENTS else Move(self.operator) if step.name == "move" else self.operator
            getattr(actor, step.name)(**step.arguments)
            return self.settle(number)
        except Violation as violation:
            self.is_over = True
            self.operator.read_status()
            if self.operator.findings or not any(node.is_alive() for node in self.site.daemons.values() if node.process):
                return [Finding("stuck", "%s; the status says: %s" % (violation, " ".join(self.operator.findings) or "nothing"))]
            return [Finding("stuck", "%s, although the status says that all is well" % violation)]

    def settle(self, number: int) -> list[Finding]:
        """The operator attends to the status until all applications have made progress."""
        site, apps, operator, since = self.site, self.apps, self.operator, time.monotonic_ns()

        def has_settled() -> bool:
            apps.keep_running()
            apps.run_batch_jobs()
            time.sleep(0.5)
            operator.look()
            self.history.demand_progress(since)
            self.history.examine(site.routes, since, operator.committed())
            return True
        site.wait(has_settled, "progress of all applications")
        for _ in range(LOOKS_FOR_A_LOSS):
            if self.history.has_unreported_loss(operator.reports):
                time.sleep(0.5)
                operator.read_status()
        found = operator.check_calm()
        site.wait(lambda: not any(app.is_running() for app in apps.batch_jobs), "the end of the batch jobs")
        facts = dict(self.history), operator.reports, operator.alarms
        Path(site.path("step-%d.pickle" % number)).write_bytes(pickle.dumps(facts))
        return [*verdict(*facts), *found]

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
        for fixed in IN_CI if self.options.ci else []:
            if not (self.options.single and has_promotion(steps.draw(fixed)[:IN_CI[fixed]])):
                yield fixed
        while not self.counts["lives"] or time.monotonic() < end:
            if not (self.options.single and has_promotion(steps.draw(seed))):
                yield seed
            seed = random.Random("after %d" % seed).randrange(1 << 32)

    def run(self) -> list[str]:
        """Returns the violations. A life goes on after one, unless it is stuck."""
        found = [violation for seed in self.seeds() for violation in self.live(seed)]
        if self.options.ci and not found:
            found = self.outdated_entries()
        for name in sorted(entry.name for entry in KNOWN):
            print("known: %s (%s)" % (name, "seeds " + ", ".join(map(str, sorted(self.known[name]))) if self.known[name] else "not met"))
        return found

    def outdated_entries(self) -> list[str]:
        """An entry that outlives its fault would hide the fault's return, so it is a violation."""
        def missed() -> dict[str, int]:
            return {entry.name: int(entry.met_by) for entry in KNOWN if not self.known[entry.name]}
        for _ in range(SECOND_CHANCES):
            if found := [violation for seed in set(missed().values()) for violation in self.live(seed)]:
                return found
        return ["seed %d no longer finds %s; if the fault is fixed, delete its entry in tests/histories/known.ini" % (seed, name)
                for name, seed in missed().items()]

    def summary(self) -> dict[str, int]:
        return dict(self.counts)

    def live(self, seed: int) -> list[str]:
        life, found, is_interrupted = Life(seed, self.options.patience, self.has_loop_devices, self.options.seaweedfs), [], True
        self.counts["lives"] += 1
        try:
            for number, step in enumerate([Step("install", {}), *steps.draw(seed)[:IN_CI.get(seed) if self.options.ci else None]]):
                found += [] if life.is_over else self.play(life, number, step)
            is_interrupted = False
        except Exception as error:  # a mistake of the test must not cost a long run its other lives, or its summary
            traceback.print_exc()
            found.append("seed %d: the test itself has failed: %r" % (seed, error))
        finally:
            with without_interruption():
                found += life.close(keep=self.options.keep or is_interrupted or bool(found))
        for one in life.history.values():
            self.counts.update({"records acknowledged": len(one.acknowledged()), "records destroyed by accidents": one.destroyed})
        if found:
            flags = " --plain-folders" * (not self.has_loop_devices) + " --seaweedfs" * self.options.seaweedfs
            print("repeat: tests/cluster/run --life --build %s --seed %d%s" % (self.options.build, seed, flags), flush=True)
        return found

    def play(self, life: Life, number: int, step: Step) -> list[str]:
        where, violations = life.describe(step), []
        print("%s seed %d, step %d: %s" % (time.strftime("%H:%M:%S", time.gmtime()), life.seed, number, where), flush=True)
        life.site.note("step %d: %s" % (number, where))
        self.injected[step.name] += 1
        for finding in life.take(number, step):
            if name := known.match(KNOWN, where, finding):
                self.known[name].add(life.seed)
            else:
                violations.append("seed %d, %s: %s" % (life.seed, where, finding))
            say("%s: %s" % ("known as " + name if name else "violation", finding))
        for node in life.site.daemons.values() if violations else []:
            copy_folder(node.disks[0], life.site.path("after-step-%d/node%d" % (number, node.node_id)))
        return violations

"""Compares Penstock's results with Kafka's, stores Kafka's, and shortens the histories that differ."""
import json
import lzma
import re
from dataclasses import dataclass
from typing import NamedTuple

from tests.harness.recorded_requests import differences
from tests.harness.shrinking import shrink
from tests.histories.kafka.known import KNOWN
from tests.histories.kafka.running import run_histories


class Difference(NamedTuple):
    index: int
    step: str
    arguments: dict
    path: str
    kafka: object
    ours: object

    def kind(self):
        """Differences of one kind probably have one cause."""
        codes = f": {self.kafka} in Kafka, {self.ours} in Penstock" if self.path.endswith("rrorCode") else ""
        return self.step + re.sub(r"\.\[\d+\]", "", self.path) + codes


@dataclass
class Case:
    seed: int
    steps: list
    kafka: list
    ours: list

    def __post_init__(self):
        self.known = set()  # the rules that have applied
        self.compared = 0  # steps
        self.difference = self.first_difference()

    def differences_at(self, index):
        kafka, ours = self.kafka[index], self.ours[index]
        if any(isinstance(result, dict) and "failure" in result for result in (kafka, ours)):
            return [Difference(index, *self.steps[index], ".failure", kafka, ours)]
        return [] if kafka == ours else [Difference(index, *self.steps[index], *found) for found in differences(kafka, ours)]

    def first_difference(self):
        for index in range(min(len(self.kafka), len(self.ours))):
            for difference in self.differences_at(index):
                rule = next((rule for rule in KNOWN if rule.applies(self, difference)), None)
                if rule is None:
                    return difference
                self.known.add(rule)
                if rule.is_lasting:
                    return None
            self.compared += 1
        return None

    def report(self):
        index = self.difference.index
        lines = [f"seed {self.seed}: {self.difference.kind()}"]
        lines += [f"  {name} {json.dumps(arguments)}" for name, arguments in self.steps[:index + 1]]
        lines += [f"    {one.path}: Kafka {one.kafka!s:.300}, Penstock {one.ours!s:.300}" for one in self.differences_at(index)[:4]]
        return "\n".join(lines)


def save(path, cases):
    with lzma.open(path, "wt", preset=2) as out:
        out.writelines(json.dumps([case.seed, case.steps, case.kafka], separators=(",", ":")) + "\n" for case in cases)


def load(path):
    """Returns (seed, steps, Kafka's results) for each history."""
    with lzma.open(path, "rt") as lines:
        return [json.loads(line) for line in lines]


def replay(penstock, recorded):
    ours = run_histories(penstock, [steps for _, steps, _ in recorded], [results for _, _, results in recorded])
    return [Case(*history, results) for history, results in zip(recorded, ours)]


def compare(kafka, penstock, histories):
    """Runs each (seed, steps) on both brokers."""
    results = run_histories(kafka, [steps for _, steps in histories])
    return replay(penstock, [(*history, found) for history, found in zip(histories, results)])


def without_one_step(case):
    steps = case.steps[:case.difference.index + 1]
    return [steps[:index] + steps[index + 1:] for index in range(len(steps) - 1)]


def promising_sublists(case, removable):
    """Returns the sublists that shrink() would accept if the steps that are removable one by one were removable together."""
    indexes, found = range(case.difference.index + 1), []
    needed = set(indexes) - removable

    def probably_differs(kept):
        if needed.issubset(kept):
            found.append([case.steps[index] for index in kept])
        return needed.issubset(kept)

    shrink(indexes, probably_differs)
    return found


def shorten(kafka, penstock, cases):
    """Returns a shorter case for each, if there is one. A restart of Kafka is slow, so all candidates run side by side, in two rounds."""
    def still_differing(candidates):
        tried = iter(compare(kafka, penstock, [(case.seed, steps) for case, some in zip(cases, candidates) for steps in some]))
        return [{index: one for index, one in zip(range(len(some)), tried) if one.difference and one.difference.kind() == case.difference.kind()}
                for case, some in zip(cases, candidates)]

    first = still_differing([without_one_step(case) for case in cases])
    second = still_differing([promising_sublists(case, set(found)) for case, found in zip(cases, first)])
    return [min([case, *some.values(), *more.values()], key=lambda one: one.difference.index) for case, some, more in zip(cases, first, second)]

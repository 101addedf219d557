"""Splits tests into cases, and learns which mutants each case reaches and what it costs."""
import hashlib
import json
import os
import re
import tempfile
from typing import NamedTuple

from tests.mutants.tree import command_of

CPU_SECONDS_MAX = 8  # a case that needs more in one process is left out
SECONDS_MAX = 120
SIMULATION = {"PENSTOCK_SEED": "1", "PENSTOCK_CRASHES": "300"}


class Case(NamedTuple):
    test: str
    name: str  # empty: the whole test
    version: str
    in_memory: bool = True
    cpu_seconds: float = CPU_SECONDS_MAX
    seconds: float = SECONDS_MAX
    reached: frozenset = frozenset()

    def __str__(self):
        return ("%s %s" % (self.test, self.name)).strip()

    @property
    def key(self):
        return "%s %s" % (self, self.version)

    def run(self, tree, **variables):
        variables.update({"PENSTOCK_CASE": self.name} if self.name else {})
        variables.update(SIMULATION if "/sim/" in self.test else {})
        return tree.run(command_of(self.test), variables, min(25 + 5 * self.seconds, SECONDS_MAX),
                        CPU_SECONDS_MAX + (self.cpu_seconds if self.reached else 0), self.in_memory)


def digest(data):
    return hashlib.sha256(data).hexdigest()[:12]


def case_names(tree, test):
    if test.startswith("tests/fuzz/"):
        return []
    return list(dict.fromkeys(re.findall(r"^case: (.*)", Case(test, "?", "").run(tree).output, re.M)))


def measure(tree, case, mutant_count):
    """Returns the case with its measurements, or None if it does not pass. Some cases need a real file system."""
    for attempt in case, case._replace(in_memory=False):
        with tempfile.NamedTemporaryFile() as marks:
            marks.truncate(mutant_count)
            os.chmod(marks.name, 0o666)
            outcome = attempt.run(tree, PENSTOCK_MUTANTS_REACHED=marks.name)
            reached = [match.start() for match in re.finditer(b"\1", marks.read())]
        if outcome.status == 0 and "[  SKIPPED ]" not in outcome.output:
            return attempt._replace(cpu_seconds=outcome.cpu_seconds, seconds=outcome.seconds, reached=reached)
        if outcome.timed_out or outcome.cpu_seconds > CPU_SECONDS_MAX / 2:
            break
    print("%-11s %s (it does not pass alone, or not within the limits)" % ("left out", case), flush=True)
    return None


def measure_script(tree, whole, mutant_count):
    """One run measures all cases, because Python and a broker are slow to start. Returns those before the first failure."""
    with tempfile.NamedTemporaryFile() as marks, tempfile.NamedTemporaryFile() as notes:
        marks.truncate(mutant_count)
        for file in marks, notes:
            os.chmod(file.name, 0o666)
        outcome = tree.run(["python3", "-m", "tests.mutants.each_case", whole.test, notes.name], {"PENSTOCK_MUTANTS_REACHED": marks.name},
                           2 * SECONDS_MAX, 4 * CPU_SECONDS_MAX, whole.in_memory)
        parts = [json.loads(line) for line in notes]
        if outcome.status == 0:
            parts.append(["", outcome.seconds - sum(part[1] for part in parts), [match.start() for match in re.finditer(b"\1", marks.read())]])
        elif whole.in_memory and not outcome.timed_out:
            return measure_script(tree, whole._replace(in_memory=False), mutant_count)
        else:
            print("%-11s the rest of %s (%.200s)" % ("left out", whole, outcome.output.strip().rpartition("\n")[2]), flush=True)

    def case_of(name):
        own = [part for part in parts if part[0] in ("", name) or not name]
        return whole._replace(name=name, cpu_seconds=outcome.cpu_seconds * sum(part[1] for part in own) / outcome.seconds,
                              seconds=sum(part[1] for part in own), reached=sorted({number for part in own for number in part[2]}))

    return [case_of(name) for name in dict.fromkeys(part[0] for part in parts) if name or outcome.status == 0]


def version_of(tree, test):
    return digest((tree.folder / test).read_bytes())


def file_of_cases(tree, test, store):
    return store / ("%s-%s.json" % (os.path.basename(test), version_of(tree, test)))


def cases_of(tree, test, mutant_count, store):
    """The result is kept in the folder `store` until the test's source changes."""
    version, saved = version_of(tree, test), file_of_cases(tree, test, store)
    if not saved.exists():
        if test.endswith(".py"):
            cases = measure_script(tree, Case(test, "", version), mutant_count)
        else:
            cases = [measure(tree, Case(test, name, version), mutant_count) for name in case_names(tree, test) or [""]]
        saved.write_text(json.dumps([case for case in cases if case is not None]))
    return [Case(*row[:-1], frozenset(row[-1])) for row in json.loads(saved.read_text())]

"""Splits tests into cases, and learns which mutants each case reaches and what it costs."""
import ast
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
                        min(2 + 3 * self.cpu_seconds, self.cpu_seconds + CPU_SECONDS_MAX) if self.reached else CPU_SECONDS_MAX, self.in_memory)


def digest(data):
    return hashlib.sha256(data).hexdigest()[:12]


def case_names(tree, test):
    if test.endswith(".py"):
        calls = [node.value for node in ast.walk(ast.parse((tree.folder / test).read_text())) if isinstance(node, ast.Expr)]
        listed = [item for call in calls if isinstance(call, ast.Call) and ast.unparse(call.func) == "run" for item in call.args]
        return [item.id for item in listed] if all(isinstance(item, ast.Name) for item in listed) else []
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


def version_of(tree, test):
    return digest((tree.folder / test).read_bytes())


def file_of_cases(tree, test, store):
    return store / ("%s-%s.json" % (os.path.basename(test), version_of(tree, test)))


def cases_of(tree, test, mutant_count, store):
    """The result is kept in the folder `store` until the test's source changes."""
    version, saved = version_of(tree, test), file_of_cases(tree, test, store)
    if not saved.exists():
        cases = [measure(tree, Case(test, name, version), mutant_count) for name in case_names(tree, test)]
        if not cases or None in cases and test.endswith(".py"):  # a case may need what earlier ones left in the broker
            cases.append(measure(tree, Case(test, "", version), mutant_count))
        saved.write_text(json.dumps([case for case in cases if case is not None]))
    return [Case(*row[:-1], frozenset(row[-1])) for row in json.loads(saved.read_text())]

"""Plants the bugs of bugs.py, one at a time, and runs the test that must catch each."""
import re
import sys

from tests.mutants.bugs import BUGS, Chaos
from tests.mutants.tree import BUILD, PROGRAMS, ROOT, Tree, command_of, program_of

SECONDS_MAX = 1800
CRASHES = 10000


def text_with(bug):
    """Ignores differences in whitespace, because clang-format decides where lines break."""
    text = (ROOT / bug.source).read_text()
    for old, new in filter(None, [(bug.old, bug.new), bug.also]):
        text, count = re.subn(r"\s+".join(re.escape(word) for word in old.split()), lambda _: new, text)
        if count != 1:
            sys.exit("%s contains this %d times instead of once; update tests/mutants/bugs.py: %s" % (bug.source, count, old))
    return text


def run_chaos(tree, chaos, options):
    """Like run_test, returns whether the run passed, whether it caught the bug, and its last words."""
    for name in "build/clients", "build/controller":  # downloads
        if (ROOT / name).exists() and not (tree.folder / name).exists():
            (tree.folder / name).symlink_to(ROOT / name)
    mode = ["--accidents", *chaos.options] if chaos.is_accident else ["--controllers", "1", "--loads", chaos.loads]
    outcome = tree.run(["tests/cluster/run", "--build", BUILD, *mode, "--seed", str(options.seed), "--faults", chaos.fault,
                        "--patience", str(options.patience)], {}, SECONDS_MAX)
    violations = "; ".join(re.findall(r"^VIOLATION: (.*)", outcome.output, re.M)) or outcome.output.strip().rpartition("\n")[2]
    return outcome.status == 0, outcome.status == 1 and re.search(chaos.symptom, violations) is not None, violations


def run_test(tree, test, options):
    variables = {"PENSTOCK_SEED": str(options.seed), "PENSTOCK_CRASHES": str(CRASHES)} if "/sim/" in test else {}
    outcome = tree.run(command_of(test), variables, SECONDS_MAX)
    reasons = re.findall(r"^(?:PENSTOCK_SEED=|seed \d+: |AssertionError|\[   LINE   \]).*", outcome.output, re.M)
    return outcome.status == 0, outcome.status not in (0, 77) and not outcome.timed_out, "; ".join(reasons[-2:])


def run_listed(options):
    chosen = {name: (bug, text_with(bug)) for name, bug in BUGS.items() if any(word in name for word in options.names or [""])}
    if not chosen:
        sys.exit("no bug in tests/mutants/bugs.py has such a name")
    tree, wrong = Tree(options.folder / "listed"), 0
    for name, (bug, text) in chosen.items():
        is_chaos = isinstance(bug.test, Chaos)
        tree.update({} if options.control else {bug.source: text})
        tree.make("-f", "Makefile", "-f", "tests/mutants/mutants.mk", "MUTATED=" + bug.source,
                  *(PROGRAMS if is_chaos or bug.test.endswith(".py") else [program_of(bug.test)]))
        passed, caught, reason = (run_chaos if is_chaos else run_test)(tree, bug.test, options)
        verdict = ("passed" if passed else "FAILED") if options.control else ("caught" if caught else "NOT CAUGHT")
        wrong += not (passed if options.control else caught)
        print("%-11s %s\n            %s" % (verdict, name, reason[:250]), flush=True)
    return 1 if wrong else 0

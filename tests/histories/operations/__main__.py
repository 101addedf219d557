"""Fills an installation, applies operations to it, and compares all that a user can observe before and after each."""
import argparse
import concurrent.futures
import functools
import itertools
import multiprocessing
import os
import shutil
import sys
import tempfile
import time
import traceback
from collections.abc import Iterator
from pathlib import Path

from tests.harness.penstock import BUILD, TMP
from tests.harness.promotion import RESERVED
from tests.harness.releases import PREVIOUS_RELEASE, PROGRAMS, allows_earlier_releases, build_commit, report_left_out
from tests.harness.shards import shard
from tests.harness.skips import print_counts
from tests.histories import known
from tests.histories.checks import Finding
from tests.histories.operations import applications, matrix
from tests.histories.operations.case import CONDITIONS, Abandoned, Case, Options
from tests.histories.operations.filling import fill
from tests.histories.operations.matrix import OPERATIONS, Plan


def take_step(case: Case, done: Plan) -> None:
    """Applies the last operation of `done`."""
    operation = OPERATIONS[done.operations[-1]]
    case.where, case.conditions, case.may_change, case.output = str(done), set(done.conditions), operation.may_change, ""
    if case.conditions & {"clone", "disk-image"}:
        case.may_change += ("status: (bucket_taken|cleanup_paused|stray_objects) ",)
    case.note("---- " + case.where)
    case.start_applications()
    operation.apply(case)
    case.stop_applications()
    case.apps.end_transaction()
    case.compare()
    case.may_change, case.output = tuple(pattern for pattern in case.may_change if pattern.startswith("status")), ""
    case.use()
    case.compare()


def run_case(plan: Plan, seed: int, options: Options, keep: bool) -> tuple[dict, Path, float]:
    """Returns the findings, the folder and the CPU seconds. The folder stays if a finding is not known."""
    began, folder = sum(os.times()[:4]), Path(tempfile.mkdtemp(prefix="case-", dir=TMP)).resolve()
    applications.NUMBERS = itertools.count()
    case = Case(folder, options, set(plan.conditions), seed, plan.has_short_period)
    try:
        if plan.operations[0] == "upgrade":
            case.site.programs = options.previous()
        fill(case)
        for count in range(1, len(plan.operations) + 1):
            take_step(case, plan._replace(operations=plan.operations[:count]))
        if len(case.site.nodes) == 1:
            case.site.node.stop()
    except Abandoned:
        pass
    except Exception as error:
        case.note(traceback.format_exc())
        case.report([Finding("stuck", str(error) if isinstance(error, AssertionError) and error.args else traceback.format_exc(-2))])
    finally:
        for site in case.installations:
            site.close()
        while RESERVED:
            RESERVED.pop().close()
    if all(case.findings.values()) and not keep:
        shutil.rmtree(folder, ignore_errors=True)
    return case.findings, folder, sum(os.times()[:4]) - began


def read_arguments() -> argparse.Namespace:
    epilog = "operations: %s\n\nconditions:\n%s" % (", ".join(OPERATIONS), "\n".join("  %-12s %s" % pair for pair in CONDITIONS.items()))
    parser = argparse.ArgumentParser("tests/histories/operations/run", description=__doc__, epilog=epilog, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("cases", nargs="*", type=matrix.parse, metavar="CASE", help="such as undelete,restore+busy+twice (default: random cases)")
    parser.add_argument("--ci", action="store_true", help="the fixed selection")
    parser.add_argument("--singles", action="store_true", help="each operation three times in a row, and under each condition")
    parser.add_argument("--pairs", action="store_true", help="each operation after each other one, in an order that depends on the seed")
    parser.add_argument("--java", action="store_true", help="the cases with a cluster or Apache Kafka")
    parser.add_argument("--shard", type=shard, default=slice(None), metavar="I/N", help="run only the Ith of N equal shares of these cases")
    parser.add_argument("--build", default=BUILD, help="the folder with penstockd and penstock (default: %(default)s)")
    parser.add_argument("--seed", type=int, default=1, help="chooses the first random case, the damage and the times of the kills")
    parser.add_argument("--seconds", type=float, help="begin no case after this time (default: 60 for random cases)")
    parser.add_argument("--jobs", type=int, default=2, help="the cases that run at once (default: %(default)s)")
    parser.add_argument("--patience", type=float, default=60, help="the seconds that a difference may last (default: %(default)s)")
    parser.add_argument("--strict", action="store_true", help="fail for known findings too")
    parser.add_argument("--keep", action="store_true", help="keep the folders of the cases that pass")
    return parser.parse_args()


def chosen_cases(arguments: argparse.Namespace) -> Iterator[tuple[Plan, int]]:
    plans = [*arguments.cases, *map(matrix.parse, matrix.CI_CASES * arguments.ci + matrix.JAVA_CASES * arguments.java),
             *(matrix.single_cases() if arguments.singles else ()), *(matrix.pairs(arguments.seed) if arguments.pairs else ())]
    end = time.monotonic() + (arguments.seconds or (float("inf") if plans else 60))
    random_cases = ((matrix.random_case(seed), seed) for seed in itertools.count(arguments.seed))
    cases = [(plan, arguments.seed) for plan in plans[arguments.shard]] if plans else random_cases
    for plan, seed in itertools.takewhile(lambda _: time.monotonic() < end, cases):
        if plan.needs_earlier_release and not allows_earlier_releases():
            report_left_out(str(plan))
        else:
            yield plan, seed


def print_result(plan: Plan, seed: int, options: Options, findings: dict, folder: Path, seconds: float) -> bool:
    """Returns whether the case has passed."""
    met = sorted(set(filter(None, findings.values())))
    problems = ["after %s: %s" % pair for pair, name in findings.items() if not name]
    problems += ["the case no longer finds [%s]; if that fault is fixed, delete it from known.ini" % entry.name
                 for entry in options.known if entry.met_by == str(plan) and entry.name not in met]
    print("%-6s %s (%.1f CPU s)%s" % ("FAILED" if problems else "ok", plan, seconds, "; known: " + ", ".join(met) if met else ""))
    for line in problems + ["files: %s" % folder] * folder.exists():
        print("    " + line)
    if problems:
        print("repeat: tests/histories/operations/run --build %s --seed %d %s" % (os.path.relpath(options.programs), seed, plan))
    sys.stdout.flush()
    return not problems


def main() -> int:
    arguments = read_arguments()
    options = Options(os.path.abspath(arguments.build), functools.partial(build_commit, PREVIOUS_RELEASE, PROGRAMS),
                      [] if arguments.strict else known.load("operations"), arguments.patience)
    cases, running, results = chosen_cases(arguments), {}, []
    with concurrent.futures.ProcessPoolExecutor(arguments.jobs, multiprocessing.get_context("fork")) as pool:
        while True:
            running |= {pool.submit(run_case, *one, options, arguments.keep): one for one in itertools.islice(cases, arguments.jobs - len(running))}
            if not running:
                break
            done = next(concurrent.futures.as_completed(running))
            results.append(print_result(*running.pop(done), options, *done.result()))
    print_counts(results.count(True), results.count(False))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())

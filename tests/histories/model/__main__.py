"""Compares a single penstockd with a reference model on random histories, and shortens a history that shows a difference.

It needs penstockd-faults in $PENSTOCK_BUILD (default: build/assertions). Exit status: 0 no difference, 1 a difference."""
import argparse
import concurrent.futures
import functools
import json
import multiprocessing
import os
import sys
import time
from collections import Counter

from tests.harness.penstock import BUILD, TMP
from tests.harness.shrinking import shrink
from tests.harness.skips import print_counts
from tests.histories.model.comparison import compare
from tests.histories.model.exclusions import EXCLUSIONS
from tests.histories.model.histories import Step, generate
from tests.histories.model.logs import Difference


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/histories/model/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--seed", type=int, nargs="+", default=[1], help="the seed of the first history, or several seeds (default: 1)")
    parser.add_argument("--histories", type=int, default=1, help="how many consecutive seeds to run from each --seed (default: 1)")
    parser.add_argument("--steps", type=int, default=60, help="the approximate length of a history (default: 60)")
    parser.add_argument("--tiered", action="store_true", help="add tiered topics and an object store that fails at random")
    parser.add_argument("--disk-limit", action="store_true", help="add steps in which a disk limit deletes records")
    parser.add_argument("--jobs", type=int, default=1, help="histories that run at once (default: 1)")
    parser.add_argument("--replay", metavar="FILE", help="run the steps in this file, one JSON object a line, and keep the broker's files")
    parser.add_argument("--patience", type=float, default=60, metavar="SECONDS", help="how long to wait for a missing record (default: 60)")
    parser.add_argument("--shrink", type=float, default=300, metavar="SECONDS", help="how long to shorten a failing history (default: 300)")
    parser.add_argument("--keep-going", action="store_true", help="do not stop at the first history that fails")
    parser.add_argument("--include", choices=EXCLUSIONS, action="append", default=[], help="do not avoid this known fault")
    return parser.parse_args()


def shorten(name: str, steps: list[Step], difference: Difference, options: argparse.Namespace) -> tuple[list[Step], Difference]:
    """Removes steps, and then records and settings, while the same rule is broken."""
    end = time.monotonic() + options.shrink

    def still_fails(candidate: list[Step]) -> bool:
        nonlocal difference
        found = compare(name, candidate, min(options.patience, 3), options.include)[0] if time.monotonic() < end else None
        if found is None or found.args[0] != difference.args[0]:
            return False
        difference = found
        return True

    steps = shrink(steps, still_fails)
    for index, step in enumerate(steps):
        def with_parts(parts: list) -> list[Step]:
            return [*steps[:index], step | {field: type(step[field])(parts)}, *steps[index + 1:]]

        if field := {"produce": "records", "create": "settings"}.get(step["do"]):
            parts = step[field] if field == "records" else list(step[field].items())
            steps = with_parts(shrink(parts, lambda kept: bool(kept or field == "settings") and still_fails(with_parts(kept))))
    return steps, difference


def run_seed(options: argparse.Namespace, seed: int) -> tuple[str | None, Counter]:
    """Returns the report of a difference, and counts of what has happened."""
    name, steps = "seed-%d" % seed, generate(seed, options.steps, options.tiered, options.disk_limit)
    difference, position, counts = compare(name, steps, options.patience, options.include)
    if difference is None:
        return None, counts
    steps, difference = shorten(name, steps[:position + 1], difference, options)
    path, text = os.path.join(TMP, name + ".jsonl"), "".join(json.dumps(step) + "\n" for step in steps)
    with open(path, "w") as file:
        file.write(text)
    command = "tests/histories/model/run" + " --tiered" * options.tiered + " --disk-limit" * options.disk_limit
    command += "".join(" --include " + one for one in options.include)
    return "seed %d, step %d: %s: %s\n%sThe whole history: %s --seed %d --steps %d\nThese %d steps: %s --replay %s\n" % (
        seed, position + 1, *difference.args, text, command, seed, options.steps, len(steps), command, path), counts


def replay(options: argparse.Namespace) -> int:
    with open(options.replay) as file:
        steps = [json.loads(line) for line in file if line.strip()]
    name = "replay-%d" % os.getpid()
    difference, position, _ = compare(name, steps, options.patience, options.include, keeps_files=True)
    print("no difference" if difference is None else "step %d: %s: %s" % (position + 1, *difference.args))
    print("The broker's data and log: %s*" % os.path.join(TMP, name))
    return int(difference is not None)


def run_seeds(options: argparse.Namespace) -> int:
    seeds = [first + index for first in options.seed for index in range(options.histories)]
    total, passed, failed = Counter(), 0, 0
    with concurrent.futures.ProcessPoolExecutor(options.jobs, multiprocessing.get_context("fork")) as pool:
        for report, counts in pool.map(functools.partial(run_seed, options), seeds):
            total, passed, failed = total + counts, passed + (report is None), failed + (report is not None)
            if report is not None:
                print(report, flush=True)
                if not options.keep_going:
                    pool.shutdown(cancel_futures=True)
                    break
    print(", ".join("%s %d" % one for one in sorted(total.items())))
    print_counts(passed, failed)
    return int(failed > 0)


def main() -> int:
    try:
        options = parse_options()
        if not os.path.exists(os.path.join(BUILD, "penstockd-faults")):
            sys.exit("run make ASSERTIONS=yes %s first" % os.path.join(BUILD, "penstockd-faults"))
        return replay(options) if options.replay else run_seeds(options)
    finally:
        if "PENSTOCK_TMP" not in os.environ and not os.listdir(TMP):
            os.rmdir(TMP)


if __name__ == "__main__":
    sys.exit(main())

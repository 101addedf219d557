#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures how long one user's work waits while another does the worst that the limits allow, on three secured nodes.

    tests/bench/two_teams.py [--target-ms MS]

It runs the scenario of tests/cluster/scenarios/test_two_teams.py, and exits with 1 if a wait exceeds the target. Needs Java and an idle machine."""
import argparse
import os
import statistics
import sys

from tests.cluster.scenarios.test_two_teams import run_scenario, waits_ms


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--target-ms", type=float, default=100, help="for the longest wait (default: 100)")
    target_ms, load = parser.parse_args().target_ms, os.getloadavg()[0]
    run_scenario()
    print("\n| work | median, ms | longest, ms |\n|---|--:|--:|")
    for name, all_ms in waits_ms.items():
        print("| %s | %.0f | %.0f |" % (name, statistics.median(all_ms), max(all_ms)))
    is_met = max(map(max, waits_ms.values())) <= target_ms
    print("\nThe target of %g ms is %s. %s CPUs, load %.1f before the run." % (target_ms, "met" if is_met else "missed", os.cpu_count(), load))
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())

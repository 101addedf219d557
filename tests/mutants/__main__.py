"""Plants small bugs in a copy of the broker and the library, one at a time, and reports those that no test catches.

  make mutants                                                   10 random mutants of each area
  make mutants MUTANTS="--seed 2 --count 50 relay share"         another, larger sample of two areas
  make mutants MUTANTS="--count 999 broker/core/partition/isr.c" every mutant of a file
  make mutants MUTANTS="--match time_to_save relay"              mutants of one function
  make mutants MUTANTS="--listed sim:"                           the listed bugs that the simulations must catch"""
import argparse
import os
import sys
from pathlib import Path

from tests.mutants.listed import run_listed
from tests.mutants.sample import run_sample
from tests.mutants.tree import ROOT


def parse_options():
    parser = argparse.ArgumentParser("python3 -m tests.mutants", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("names", nargs="*", help="areas, files or folders; with --listed, parts of the bugs' names (default: all)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--count", type=int, default=10, help="mutants for each name (default: 10)")
    parser.add_argument("--match", action="append", help="only the mutants whose description contains this; may be repeated")
    parser.add_argument("--since", metavar="COMMIT", help="only the functions that have changed since this commit")
    parser.add_argument("--reach", action="store_true", help="run each test once, and only say which mutants no test reaches")
    parser.add_argument("--budget", type=float, default=10, help="CPU seconds of tests after which each further test runs only one case (default: 10)")
    parser.add_argument("--tests", action="append", help="a pattern below tests/ that replaces the usual tests; may be repeated")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="tests that run at once")
    parser.add_argument("--folder", type=Path, default=ROOT / "build/mutants", help="holds the copies of the tree and the results")
    parser.add_argument("--listed", action="store_true", help="plant the bugs of bugs.py, and fail unless each is caught")
    parser.add_argument("--control", action="store_true", help="with --listed, plant nothing: every run has to pass")
    parser.add_argument("--patience", type=int, default=25, help="with --listed, passed on to the chaos run")
    return parser.parse_args()


options = parse_options()
sys.exit(run_listed(options) if options.listed else run_sample(options))

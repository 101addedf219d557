"""Runs a Python test once, and notes which mutants each of its cases reaches: each_case.py TEST NOTES

Each line of NOTES has a case's name, seconds and mutants. An empty name stands for the code between the cases."""
import json
import mmap
import os
import re
import runpy
import sys
import time

from tests.harness import penstock


def note(name):
    global started
    reached = [match.start() for match in re.finditer(b"\1", marks[:])]
    for number in reached:
        marks[number] = 0
    print(json.dumps([name, time.monotonic() - started, reached]), file=notes, flush=True)
    started = time.monotonic()


def run_and_note(*cases):
    note("")
    for case in cases:
        case()
        note(case.__name__)


_, test, notes_path = sys.argv
with open(os.environ["PENSTOCK_MUTANTS_REACHED"], "r+b") as file, open(notes_path, "r+") as notes:
    marks, started = mmap.mmap(file.fileno(), 0), time.monotonic()
    penstock.run, sys.argv = run_and_note, [test]
    runpy.run_path(test, run_name="__main__")

"""Compares the broker with the reference model in tests/model on a few histories."""
import os
import subprocess

from penstock import ROOT

SEEDS = [1, 2, 3]

subprocess.run([os.path.join(ROOT, "tests/model/run"), "--jobs", "3", "--shrink", "60", "--seed", *map(str, SEEDS)], check=True)

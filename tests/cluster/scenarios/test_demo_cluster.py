#!/usr/bin/env -S PYTHONPATH=. python3
"""`make demo-cluster` gets every line back after it has killed a node, and leaves neither files nor processes behind."""
import glob
import os
import subprocess

from tests import ROOT
from tests.cluster.combined import controller_settings
from tests.cluster.nodes import eventually
from tests.harness.penstock import BUILD, TMP


def mentions_folder(path: str) -> bool:
    try:
        with open(path, "rb") as f:
            return folder.encode() in f.read()
    except OSError:
        return False


controller_settings()  # fetches the jars
folder = os.path.join(TMP, "demo")
os.mkdir(folder)
done = subprocess.run(["tests/demo-cluster.sh", BUILD], cwd=ROOT, env=dict(os.environ, TMPDIR=folder), capture_output=True, text=True, timeout=900)
print(done.stdout, done.stderr)
assert done.returncode == 0, done.returncode
for words in ("three nodes ready", "killed node", "every byte is the same", "stopped cleanly"):
    assert words in done.stdout, words
assert os.listdir(folder) == []
eventually(lambda: not any(map(mentions_folder, glob.glob("/proc/[0-9]*/cmdline"))), 60, "the end of all processes")

#!/usr/bin/env -S PYTHONPATH=. python3
"""The commands of broker/docs/operate/cluster-operations.md start a cluster of three combined nodes, and its procedures work on it."""
import glob
import os

from tests.clients.install import tail
from tests.cluster import combined
from tests.harness.reader import Reader

# With a longer session, a busy machine does not fence a broker in the middle of a procedure.
reader = Reader("tests/cluster/scenarios/test_manual.py", [*combined.controller_settings(), "broker.session.timeout.ms=9000"])
try:
    reader.follow("broker/docs/operate/cluster-operations.md", combined.START_SECONDS)
except AssertionError:
    for log in sorted(glob.glob(os.path.join(reader.home, "node*.log"))):
        print(log, tail(log, 15))
    raise
print("ok")

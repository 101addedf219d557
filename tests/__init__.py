"""The Python tests. Run their commands in the repository's root; README.md describes them."""
import contextlib
import importlib
import os
import sys

ROOT = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))

# The programs that a test starts import this package too, from any working directory.
os.environ["PYTHONPATH"] = ROOT

# Python 3.10 has no tomllib. conf/deps.sh installs tomli there, which is the same parser.
if sys.version_info < (3, 11):
    with contextlib.suppress(ImportError):
        sys.modules["tomllib"] = importlib.import_module("tomli")

"""The programs of earlier commits, built from git below build/. As a command, this builds the release that the tests compare with.

With PENSTOCK_EARLIER_RELEASES=no, the cases that are marked with @needs_earlier_release are left out, and building a commit is an error."""
import argparse
import fcntl
import functools
import os
import re
import subprocess
from collections.abc import Callable
from pathlib import Path

from tests import ROOT
from tests.harness.skips import left_out

# No other file names the commit of a release. The releases wrote formats 1 to 10, in this order, and tests/vectors has data of each.
RELEASES = {"0.1.0": "af1d173", "0.2.0": "6e35cba", "0.3.0": "60a87a8a", "0.4.0": "c1aefc54", "0.5.0": "21c9f605", "0.6.0": "13cff411",
            "0.7.0": "29fbaf41", "0.8.0": "8101eefe", "0.9.0": "1b58ec66", "1.0.0": "0be51c41"}
PREVIOUS_RELEASE = "1.0.0"  # the only one whose programs the tests run
PROGRAMS = ("penstockd", "penstock", "libpenstock.so")


def allows_earlier_releases() -> bool:
    return os.environ.get("PENSTOCK_EARLIER_RELEASES") != "no"


def report_left_out(case: str) -> None:
    left_out("%s needs an earlier release, and PENSTOCK_EARLIER_RELEASES is no" % case)


def needs_earlier_release(case: Callable[[], None]) -> Callable[[], None]:
    """Marks a test function that builds an earlier release or starts one of its programs."""
    return case if allows_earlier_releases() else functools.wraps(case)(lambda: report_left_out(case.__name__))


def marked_tests() -> list[str]:
    """Returns the unit and integration tests that have a marked case, as paths from the repository's root."""
    paths = [path for folder in ("unit", "integration") for path in Path(ROOT, "tests", folder).rglob("test_*.py")]
    return sorted(str(path.relative_to(ROOT)) for path in paths if re.search(r"(?m)^ *@(\w+\.)*needs_earlier_release\b", path.read_text()))


def commit_of(name: str) -> str:
    """All functions of this module take the version of a release in place of a commit."""
    return RELEASES.get(name, name)


def has_commit(commit: str) -> bool:
    """A shallow clone and a source archive lack the earlier commits."""
    return subprocess.run(["git", "cat-file", "-e", commit_of(commit)], cwd=ROOT, capture_output=True).returncode == 0


def commit_tree(commit: str) -> str:
    return os.path.join(ROOT, "build", "commit-" + commit_of(commit))


def build_commit(commit: str, programs: tuple[str, ...] = ("penstockd",), optimized: bool = False) -> str:
    """Builds these programs of a commit, and returns their folder. Only a benchmark needs `optimized`, which takes three times as long.

    Tests that run at the same time share one build."""
    if not allows_earlier_releases():
        raise RuntimeError("PENSTOCK_EARLIER_RELEASES=no forbids building %s; mark the test's case with @needs_earlier_release" % commit)
    tree = commit_tree(commit)
    config, flags = ("release", "") if optimized else ("debug", "-O0 -g1")
    os.makedirs(tree, exist_ok=True)
    with open(os.path.join(tree, "lock"), "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not os.path.exists(os.path.join(tree, "unpacked")):
            archive = subprocess.run(["git", "archive", commit_of(commit)], cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout
            subprocess.run(["tar", "-x", "-C", tree], input=archive, check=True)
            open(os.path.join(tree, "unpacked"), "w").close()
        # If make runs this test, its variables must not reach the other commit's make.
        environment = {name: value for name, value in os.environ.items() if name not in ("MAKEFLAGS", "MFLAGS", "CC", "LDFLAGS", "WERROR")}
        environment["PATH"] = "/usr/lib/ccache:" + environment["PATH"]
        subprocess.run(["make", "-s", "-j%d" % len(os.sched_getaffinity(0)), "-C", tree, "CONFIG=" + config, "BUILD=build/" + config, "CFLAGS=" + flags,
                        *("build/%s/%s" % (config, program) for program in programs)], stdout=subprocess.DEVNULL, env=environment, check=True)
    return os.path.join(tree, "build", config)


def main() -> None:
    parser = argparse.ArgumentParser("python3 -m tests.harness.releases", description=__doc__)
    parser.add_argument("--list-tests", action="store_true", help="build nothing, and print the unit and integration tests that have marked cases")
    if parser.parse_args().list_tests:
        print(*marked_tests(), sep="\n")
        return
    if has_commit(PREVIOUS_RELEASE):
        build_commit(PREVIOUS_RELEASE, PROGRAMS)


if __name__ == "__main__":
    main()

"""Builds and runs the tests that cover a change. `make test` calls this.

  make test                        the files that are not committed, or else those of the last commit
  make test SINCE=origin/main      the files that differ from a commit
  make test DIR=broker/core/log    a folder or a file

tests/areas.py says which tests cover which code. A changed test runs itself, and changed test code runs the tests that use it."""
import argparse
import functools
import os
import re
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

from tests.areas import ROOT, all_tests, files_matching, tests_of

SOURCE_FOLDERS = ["broker", "client", "common", "conf", "protocol", "tests"]
USES = re.compile(r'^#include "([^"]+)\.[ch]"|^\s*(?:from|import) (tests[\w.]*)(?: import ([\w, ]+))?', re.M)


def git(*words):
    if not shutil.which("git") or not (ROOT / ".git").exists():  # git would otherwise answer for a repository further up
        sys.exit("Only git can say what has changed, and it is missing or this tree is no clone. Name a folder with DIR=FOLDER.")
    done = subprocess.run(["git", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True)
    if done.returncode != 0:
        sys.exit("git cannot say what has changed. Name a commit with SINCE=COMMIT, or a folder with DIR=FOLDER.")
    return done.stdout.split("\0")[:-1]


def changed_files(since):
    """Includes the deleted files, and the new ones that git does not track yet."""
    return git("diff", "-z", "--name-only", "--no-renames", since, "--") + git("ls-files", "-z", "--others", "--exclude-standard")


def modules_used_by(path):
    """Returns the paths, without a suffix, of what the file includes or imports."""
    used = set()
    for header, package, names in USES.findall((ROOT / path).read_text(errors="replace")):
        folder = package.replace(".", "/")
        used |= {header} if header else {folder, *(folder + "/" + name for name in names.replace(",", " ").split())}
    return used


@functools.cache
def uses_of_test_code():
    return {path: modules_used_by(path) for path in files_matching(["tests/**/*.py", "tests/**/*.[ch]"])}


def users_of(files):
    """Returns the tests that include or import one of these files, directly or through other test code."""
    reached, added = set(), set(files)
    while added:
        reached |= added
        modules = {os.path.splitext(path)[0] for path in added if path.startswith("tests/") or path.endswith(".h")}
        added = {path for path, used in uses_of_test_code().items() if used & modules} - reached
    return reached.intersection(all_tests())


def stand_ins(path):
    """Returns the files whose tests cover this one.

    A deleted file is in no area, so its nearest remaining neighbors stand in for it. A test's data has the scripts beside it that name it."""
    parts = Path(path).parts
    if parts[:3] == ("tests", "fuzz", "corpus"):
        return ["tests/fuzz/fuzz_%s.c" % parts[3]]
    if path.endswith(".md"):
        return ["README.md"]
    if parts[0] == "tests" and not path.endswith(".py"):
        scripts = (ROOT / path).parent.glob("*.py") if len(parts) > 2 else []
        return [path, *(str(script.relative_to(ROOT)) for script in scripts if parts[-1] in script.read_text())]
    if (ROOT / path).exists() or parts[0] == "tests":
        return [path]
    folder = next(parent for parent in Path(path).parents if (ROOT / parent).is_dir())
    below = [file for file in files_matching([str(folder)]) if not file.endswith(".md")] if folder.parts else []
    return [file for file in below if (Path(file).parent, Path(file).suffix) == (folder, Path(path).suffix)] or below


def select_tests(files):
    files = {stand_in for path in files for stand_in in stand_ins(path)}
    return sorted({*tests_of(files), *users_of(files)})


def files_to_test(options):
    if options.dir:
        folder = os.path.relpath(options.dir, ROOT)
        files = [] if folder.startswith("..") else files_matching(SOURCE_FOLDERS if folder == "." else [folder])
        if not files:
            sys.exit("%s is no folder or file of this repository. Try DIR=broker/core/log." % options.dir)
        return [path for path in files if not path.endswith(".md")] or files
    files = changed_files(options.since or "HEAD")
    if not files and not options.since:
        print("Everything is committed, so the files of the last commit are tested.", file=sys.stderr)
        return changed_files("HEAD~1")
    return files


def main():
    parser = argparse.ArgumentParser("python3 -m tests.changed", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default="build/release", help="the build directory")
    parser.add_argument("--since", help="the commit to compare with")
    parser.add_argument("--dir", help="test this folder or file, whatever has changed")
    parser.add_argument("--make", default="make", help="the command that builds, with its flags")
    parser.add_argument("--list", action="store_true", help="print the source files of the tests, and run nothing")
    options, for_runner = parser.parse_known_args()
    files = files_to_test(options)
    tests = select_tests(files)
    if options.list:
        return print("\n".join(tests))
    if not tests:
        return print("No test without Java covers the %d changed files. tests/README.md lists the other suites." % len(files))
    print("%d files select %d tests." % (len(files), len(tests)), flush=True)
    programs = ["%s/%s" % (options.build, test.removesuffix(".c")) for test in tests if test.endswith(".c")]
    programs += ["test-programs"] if any(test.startswith("tests/integration/") for test in tests) else []
    programs += ["package-programs"] if any(test.startswith("tests/integration/packaging/") for test in tests) else []
    programs += ["earlier-releases"] if any(test.startswith("tests/integration/releases/") for test in tests) else []
    if subprocess.run([*shlex.split(options.make), *programs], cwd=ROOT, close_fds=False).returncode != 0:  # make's job server needs its descriptors
        return 2
    return subprocess.run(["tests/run", "--build", options.build, *for_runner, "--exact", *tests], cwd=ROOT).returncode


if __name__ == "__main__":
    sys.exit(main())

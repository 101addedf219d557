#!/usr/bin/env -S PYTHONPATH=. python3
"""Fails for a test that the release check does not run: a test file, a runner, a client suite, or a function that its test file never uses.

The compiler reports the unused functions of C tests."""
import ast, re, shlex, subprocess, sys
from pathlib import Path

from tests.clients.suites import LONG_SUITES, SUITES

TEST_FILE = re.compile(r"/(test_\w+\.\w+|\w+[._]test\.(c|js|py|sh)|fuzz_\w+\.c|run)$")
# These runners measure or search, and have no fixed result. tests/run replays the inputs that fuzzing has saved.
NOT_TESTS = ("tests/bench/", "tests/fuzz/run", "tests/mutants/run")


def output_of(*command):
    return subprocess.run(command, stdout=subprocess.PIPE, text=True, check=True).stdout.splitlines()


def tests_of(command):
    """Returns the runner, and the files or suites that this call of it selects."""
    if command[0] == "tests/isolated":
        return tests_of(command[1:])
    if command[0] in ("tests/run", "tests/clients/run"):
        return [command[0], *output_of(*command, "--list")]
    if command[0] == "tests/browser/run":
        return [command[0], *map(str, Path("tests/browser").glob("*.test.js"))]
    return [command[0]]


def unused_functions(path):
    tree = ast.parse(Path(path).read_text())
    used = {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}
    return [node.name for node in tree.body if isinstance(node, ast.FunctionDef) and not node.decorator_list and node.name not in used]


def main():
    # The part `ci` only selects among the tests of other parts.
    parts = [part for scope in ("--release", "--search") for part in output_of(".ci/run", scope, "--list") if part != "ci"]
    in_ci = {test for line in output_of(".ci/run", "--dry-run", *parts) for test in tests_of(shlex.split(line))}
    files = [path for path in output_of("git", "ls-files") if TEST_FILE.search(path) and not path.startswith((".ci/", *NOT_TESTS))]
    problems = ["%s: no part of the release check runs this test; add it in .ci/steps.sh, or move it to where tests/run finds it" % test
                for test in [*files, *SUITES, *LONG_SUITES] if test not in in_ci]
    problems += ["%s: nothing calls %s; add it to run(...), or delete it" % (path, name)
                 for path in files if path.endswith(".py") for name in unused_functions(path)]
    sys.exit("\n".join(problems) or None)


if __name__ == "__main__":
    main()

#!/usr/bin/env -S PYTHONPATH=. python3
"""Checks that tests/areas.py covers every source file, selects every test, and has no pattern that matches nothing."""
import sys

from tests.areas import AREAS, all_tests, files_matching, files_of, find_tests, tests_of


def problems():
    covered = frozenset().union(*map(files_of, AREAS))
    sources = [path for path in files_matching(["broker", "client", "common", "protocol"]) if path.endswith((".c", ".h"))]
    for folder in sorted({path.rpartition("/")[0] for path in sources if path not in covered}):
        yield "%s belongs to no area" % folder
    for test in sorted(set(all_tests()) - set(tests_of(covered))):
        yield "no area has the test %s" % test
    for name, area in AREAS.items():
        unmatched = [pattern for pattern in area.sources.split() if not files_matching([pattern])]
        for pattern in unmatched + [pattern for pattern in area.tests.split() if not find_tests([pattern])]:
            yield "the pattern %s of the area %s matches nothing" % (pattern, name)


sys.exit("\n".join(problem + ": correct tests/areas.py" for problem in problems()) or None)

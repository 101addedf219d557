"""The mutation tool (tests/mutants) changes only what it says, and its listed bugs still fit the code."""
import os
import subprocess
from unittest.mock import Mock

from tests import ROOT
from tests.harness.penstock import TMP, run
from tests.mutants.areas import AREAS, find_sources, find_tests, sources_of
from tests.mutants.bugs import BUGS
from tests.mutants.cases import Case
from tests.mutants.listed import text_with
from tests.mutants.operators import find_mutants, with_mutants
from tests.mutants.sample import Experiment, confirmed_failure

SOURCE = """int main(void)
{
    int sizes[1 + 1] = {2, 0}; /* a < b */

    if (sizes[0] < 2 || sizes[1])
        return 9;
    sizes[1] = sizes[0] + 1;
    return sizes[1];
}
"""
RESULTS = {"`sizes[0] < 2 || sizes[1]` is always true": 9, "`sizes[0] < 2` uses <=": 9, "`sizes[0] < 2` is always false": 3,
           "`sizes[1]` is always false": 3, "`sizes[1] = sizes[0] + 1` is removed": 0, "`sizes[0] + 1` lacks the + 1": 2}


def each_mutant_acts_only_when_it_is_switched_on():
    numbered, program = list(enumerate(find_mutants("main.c", SOURCE))), os.path.join(TMP, "mutated")
    subprocess.run(["cc", "-I.", "-include", "tests/mutants/switch.h", "-o", program, "tests/mutants/switch.c", "-xc", "-"],
                   input=with_mutants(SOURCE, numbered), text=True, cwd=ROOT, check=True)
    assert subprocess.call(program, env={}) == 3
    assert {mutant.change: subprocess.call(program, env={"PENSTOCK_MUTANT": str(number)}) for number, mutant in numbered} == RESULTS


def a_broken_or_flaky_test_catches_nothing():
    def verdict(*failures):
        remaining = iter(failures)
        return confirmed_failure(lambda is_on: next(remaining))

    assert confirmed_failure(lambda is_on: "a" if is_on else "") == verdict("a", "", "b", "", "c", "", "d") == "a"
    assert not verdict("") and not verdict("a", "a") and not verdict("a", "", "") and not verdict("a", "", "b", "", "")


def the_budget_leaves_out_no_test():
    mutant = next(iter(find_mutants("main.c", SOURCE)))
    cases = {test: [Case(test, name, "", reached=frozenset([0])) for name in "12345"] for test in "abc"}
    experiment = Mock(numbers={mutant: 0}, neighbors={mutant.path: {0}, (mutant.path, mutant.function): {0}}, measured_cases=cases.get,
                      known_cases=lambda: sum(cases.values(), []))
    assert {str(case) for case in Experiment.cases_for(experiment, mutant, "abc", lambda: False)} == {"a 1", "a 2", "a 3", "b 1", "c 1"}
    assert len(set(Experiment.cases_for(experiment, mutant, "abc", lambda: True))) == 15


def every_service_and_the_library_have_an_area():
    wanted = set(find_sources(["broker/services/*/**/*.c", "client"])) - set(find_sources(["client/cli", "client/examples"]))
    assert wanted and not wanted.difference(*map(sources_of, AREAS)), "add the folder to tests/mutants/areas.py"


def every_pattern_of_an_area_matches():
    for area in AREAS.values():
        assert not [pattern for pattern in area.sources.split() if not find_sources([pattern])]
        assert not [pattern for pattern in area.tests.split() if not find_tests([pattern])]


def the_listed_bugs_fit_the_code():
    for bug in BUGS.values():
        text_with(bug)


run(each_mutant_acts_only_when_it_is_switched_on, a_broken_or_flaky_test_catches_nothing, every_service_and_the_library_have_an_area,
    the_budget_leaves_out_no_test, every_pattern_of_an_area_matches, the_listed_bugs_fit_the_code)

"""`make test` selects the tests of a change, and tests/run refuses stale programs and repeats tests."""
import os
import subprocess
import sys
from pathlib import Path

from tests import ROOT
from tests.changed import select_tests
from tests.harness.penstock import BUILD, TMP, run

CRASH_LOG, FETCH = "tests/sim/test_crash_log.c", "tests/integration/protocol/test_fetch.py"
MAKEFILE = """$(BUILD)/tests/unit/test_toy: tests/unit/test_toy.c
\tmkdir -p $(@D) && cp $< $@ && chmod +x $@
"""


def a_source_file_selects_its_folder_and_its_simulations():
    selected = select_tests(["broker/core/log/roll.c"])
    assert {CRASH_LOG, FETCH, "tests/unit/broker/core/log/test_log.c"} <= set(selected)
    assert not [test for test in selected if "/registry/" in test]
    assert select_tests(["broker/core/log/deleted.c"]) == selected


def shared_code_of_tests_selects_the_tests_that_use_it():
    assert select_tests([FETCH]) == [FETCH] and select_tests(["tests/unit/test_deleted.c"]) == []
    assert FETCH in select_tests(["tests/harness/crc.py"])  # through tests.harness.batches
    assert "tests/unit/broker/core/log/test_log.c" in select_tests(["tests/harness/c/log_fixture.c"])
    assert select_tests(["tests/fuzz/corpus/regex/new"]) == ["tests/fuzz/fuzz_regex.c"]


def deleted_files_and_the_data_of_tests_select_tests_too():
    assert "tests/integration/releases/test_release_chart.py" in select_tests(["conf/helm/penstock/deleted.yaml"])
    assert FETCH not in select_tests(["conf/helm/penstock/deleted.yaml"])
    assert "tests/integration/http/test_api.py" in select_tests(["broker/services/deleted/service.c"])
    assert "tests/integration/releases/test_release_http.py" in select_tests(["tests/integration/releases/differences.toml"])
    assert select_tests(["tests/integration/releases/library_calls.c"]) == ["tests/integration/releases/test_release_library.py"]


def odd_requests_get_an_answer():
    def listing(*words, **variables):
        return subprocess.run([sys.executable, "-m", "tests.changed", "--list", *words], cwd=ROOT, env=os.environ | variables,
                              capture_output=True, text=True)
    assert FETCH in listing("--dir", ".").stdout
    for done, advice in (listing("--dir", ".."), "Try DIR="), (listing(PATH=TMP), "DIR=FOLDER"):
        assert done.returncode == 1 and advice in done.stderr, done


def a_page_selects_only_the_tests_of_the_manual():
    assert select_tests(["broker/core/log/README.md", "broker/docs/health.md"]) == ["tests/integration/packaging/test_docs.py",
                                                                                    "tests/integration/packaging/test_migration_guide.py"]


class ToyProject:
    """A copy of tests/run with one test program, which is a shell script."""

    def __init__(self, name, script):
        self.root = Path(TMP, name)
        self.source = self.root / "tests/unit/test_toy.c"
        self.source.parent.mkdir(parents=True)
        for path, text in {"tests/run": Path(ROOT, "tests/run").read_text(), "tests/slow.txt": "", "tests/expected-skips.txt": "",
                           "Makefile": MAKEFILE, self.source: "#!/bin/sh\n" + script}.items():
            (self.root / path).write_text(text)
        self.call("make", "BUILD=build").check_returncode()

    def call(self, *command, **variables):
        return subprocess.run(command, cwd=self.root, env={"PATH": os.environ["PATH"], **variables}, capture_output=True, text=True)

    def run_tests(self, *words, **variables):
        return self.call("python3", "tests/run", "--build", "build", *words, **variables)


def a_stale_program_is_refused():
    toy = ToyProject("stale", "exit 0")
    assert toy.run_tests().returncode == 0
    os.utime(toy.root / "build/tests/unit/test_toy", (0, 0))
    refused = toy.run_tests()
    assert (refused.returncode, refused.stdout) == (1, "") and "build/tests/unit/test_toy" in refused.stderr
    assert toy.run_tests("--as-built").returncode == 0


def the_flags_of_a_build_do_not_make_it_stale():
    environment = dict(os.environ, CFLAGS="-DOTHER_FLAGS")
    subprocess.run(["tests/run", "--build", BUILD, "--exact", "packaging/test_assertions"], cwd=ROOT, env=environment, check=True)


def one_failure_among_repetitions_fails_the_run():
    toy = ToyProject("repeated", "! mkdir failed-once")
    done = toy.run_tests("--repeat", "3")
    assert done.returncode == 1 and done.stdout.endswith("2 passed, 1 failed, 0 skipped\n")
    assert len(list((toy.root / "build/test-logs").iterdir())) == 3


def a_test_that_passes_alone_still_counts_as_failed():
    for name, script, verdict in ("flaky", "! mkdir failed-once", "passed when it ran alone"), ("broken", "false", "failed again"):
        done = ToyProject(name, script).run_tests(PENSTOCK_RERUN="1")
        assert done.returncode == 1 and verdict in done.stdout and done.stdout.endswith("0 passed, 1 failed, 0 skipped\n")


run(a_source_file_selects_its_folder_and_its_simulations, shared_code_of_tests_selects_the_tests_that_use_it, a_page_selects_only_the_tests_of_the_manual,
    deleted_files_and_the_data_of_tests_select_tests_too, odd_requests_get_an_answer,
    a_stale_program_is_refused, the_flags_of_a_build_do_not_make_it_stale, one_failure_among_repetitions_fails_the_run,
    a_test_that_passes_alone_still_counts_as_failed)

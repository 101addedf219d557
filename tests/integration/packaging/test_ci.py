"""The release check remembers which parts have passed on which source, and only CI gives a test a second try."""
import os
import shutil
import subprocess
from pathlib import Path

from tests import ROOT
from tests.harness.penstock import TMP, left_out, run

TOY_STEPS = """
without_manual=(long)
note() { echo "$1${PENSTOCK_RETRY:+ with retries}" >>build/ran && [ ! -e "build/break-$1" ]; }
stage first note first
stage second note second
part short note short
shards long 2 note
"""
# Scripts and habits use these names.
STEPS = """style gcc clang lint asan core tsan debian13 oldest musl kernel cluster combined chart browser operations life accidents clients streams kafka
    schemas librdkafka histories search endurance arm64 toolchains release scenarios chaos tiered deploy matrix""".split()


class ToyProject:
    """A repository with a copy of .ci/run, whose stages and parts only note that they have run."""

    def __init__(self, name):
        self.root = Path(TMP, name)
        shutil.copytree(Path(ROOT, ".ci"), self.root / ".ci")
        self.results = self.root / ".ci/release-check.txt"
        for path, text in {".ci/steps.sh": TOY_STEPS, self.results: "", ".gitignore": "/build/", "code.c": "", "page.md": ""}.items():
            (self.root / path).write_text(text)
        (self.root / "build").mkdir()
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit -qm first", shell=True, cwd=self.root,
                       env={"PATH": os.environ["PATH"]}, check=True)

    def ci(self, *words):
        """Returns the exit status, and what has run."""
        (self.root / "build/ran").write_text("")
        done = subprocess.run([".ci/run", *words], cwd=self.root, env={"PATH": os.environ["PATH"], "PENSTOCK_RETRY": "1"}, capture_output=True, text=True)
        self.output = done.stdout + done.stderr
        return done.returncode, (self.root / "build/ran").read_text().splitlines()


def only_the_stages_of_ci_get_a_second_try():
    toy = ToyProject("retries")
    assert toy.ci() == (0, ["first with retries", "second with retries"]) and toy.results.read_text() == ""
    assert toy.output.endswith("2 passed, 0 failed\n")
    assert toy.ci("--all") == (0, ["first with retries", "second with retries", "short", "1/2", "2/2"])
    assert toy.ci("long") == (0, ["1/2", "2/2"])
    (toy.root / "build/break-first").touch()
    assert toy.ci() == (1, ["first with retries"])


def a_part_runs_again_when_its_source_has_changed():
    toy = ToyProject("source")
    assert toy.ci("--release", "--status") == (1, []) and "0 of 3 parts" in toy.output
    assert toy.ci("--release") == (0, ["short", "1/2", "2/2"])
    assert toy.ci("--release") == (0, []) and toy.ci("--release", "--status") == (0, [])
    (toy.root / "page.md").write_text("more")
    assert toy.ci("--release") == (0, ["short"])
    (toy.root / "new.c").write_text("not committed")
    assert toy.ci("--release", "--status") == (1, []) and toy.output.count("passed on other source") == 3
    assert toy.ci("--release") == (0, ["short", "1/2", "2/2"])
    assert [line.split()[:2] for line in toy.results.read_text().splitlines()[2:]] == [["short", "passed"], ["long-1", "passed"], ["long-2", "passed"]]


def a_failed_part_stays_unfinished_and_does_not_hold_up_the_others():
    toy = ToyProject("failure")
    (toy.root / "build/break-short").touch()
    assert toy.ci("short") == (1, ["short"])
    assert toy.ci("--release") == (1, ["1/2", "2/2", "short"])
    assert toy.ci("--release", "--status") == (1, []) and "FAILED on this source" in toy.output and "2 of 3 parts" in toy.output


def a_run_begins_only_the_parts_that_fit_into_its_time():
    toy = ToyProject("time")
    toy.results.write_text("short passed 1300 2026-01-01 abc old\r\nlong-1 passed 30 2026-01-01 abc old\r\n")
    assert toy.ci("--release", "--minutes", "10") == (0, ["1/2"])
    assert toy.ci("--release", "--minutes", "10") == (0, []) and "No part fits" in toy.output
    assert toy.ci("--release", "--minutes", "20") == (0, ["2/2"])
    assert toy.ci("--release", "--status") == (1, []) and "so split it" in toy.output


def a_missing_or_malformed_result_is_no_pass():
    toy = ToyProject("malformed")
    toy.results.unlink()
    assert toy.ci("--release", "--status") == (1, []) and toy.output.count("has never run") == 3
    assert toy.ci("--release") == (0, ["short", "1/2", "2/2"])
    toy.results.write_text(toy.results.read_text().replace("short ", "short FAILED\n# ").replace("long-1", "long-1 passed 5m a b c\n#"))
    assert toy.ci("--release", "--status") == (1, []) and toy.output.count("has never run") == 2
    shutil.rmtree(toy.root / ".git")
    assert toy.ci("short") == (2, [])


def wrong_arguments_run_nothing():
    toy = ToyProject("arguments")
    for words in ["lon"], ["short", "absent"], ["--minutes", "5"], ["--release", "--minutes", "soon"], ["--release", "--minutes"], ["--fast"]:
        assert toy.ci(*words) == (2, []), words


def each_step_has_parts_and_each_part_has_a_line():
    def names(*words):
        return subprocess.run([".ci/run", "--list", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.split()
    lines = [line.split()[0] for line in Path(ROOT, ".ci/release-check.txt").read_text().splitlines() if not line.startswith("#")]
    assert sorted(names(*STEPS)) == sorted(names("--release"))
    assert lines == names("--release"), "the next part that runs corrects the file; .ci/run style is the quickest"


if shutil.which("git"):
    run(only_the_stages_of_ci_get_a_second_try, a_part_runs_again_when_its_source_has_changed,
        a_failed_part_stays_unfinished_and_does_not_hold_up_the_others, a_run_begins_only_the_parts_that_fit_into_its_time,
        a_missing_or_malformed_result_is_no_pass, wrong_arguments_run_nothing)
else:
    left_out("the release check needs git")
run(each_step_has_parts_and_each_part_has_a_line)

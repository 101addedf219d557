"""The release check remembers which parts have passed or failed on which commit, accepts only named skips, and only CI gives a test a second try."""
import os
import re
import shutil
import subprocess
from pathlib import Path

from tests import ROOT
from tests.harness.penstock import TMP, left_out, run

PASS = "echo '2 passed, 0 failed, 0 skipped'\n"
SUMMARY, SKIPS = ".ci/release-check.txt", "tests/expected-skips.txt"
LEFTOVERS = {"PENSTOCK_RETRY": "1", "PENSTOCK_CASE": "one", "PENSTOCK_FILES": ".index"}
TOY_STEPS = """
gate=(short long)
note() { echo "$1${PENSTOCK_RETRY:+ with retries}" >>build/ran && [ ! -e "build/break-$1" ] && sh build/tests; }
stage first note first
stage second note second
part short note short
shards long 2 note
part wide note wide
shortcut strict all_stages
"""
# Scripts and habits use these names.
STEPS = """style gcc clang lint asan core tsan debian13 oldest musl kernel cluster combined chart browser operations life accidents clients streams kafka
    schemas librdkafka histories search endurance arm64 toolchains release scenarios chaos tiered deploy matrix""".split()


class ToyProject:
    """A repository with a copy of .ci/run, whose stages and parts note that they have run, and then run the script build/tests."""

    def __init__(self, name):
        self.root = Path(TMP, name)
        shutil.copytree(Path(ROOT, ".ci"), self.root / ".ci")
        self.state = Path(TMP, name + "-state")
        self.results = self.state / "penstock/release-check-9.0.0.txt"
        for path, text in {SUMMARY: "", SKIPS: "", "Makefile": "VERSION := 9.0.0\n", ".gitignore": "/build/", "code.c": "", "build/tests": PASS}.items():
            self.write(path, text)
        self.commit(".ci/steps.sh", TOY_STEPS)

    def write(self, path, text):
        (self.root / path).parent.mkdir(exist_ok=True)
        (self.root / path).write_text(text)

    def commit(self, path, text):
        self.write(path, text)
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@example.com commit --allow-empty -qm edit",
                       shell=True, cwd=self.root,
                       env={"PATH": os.environ["PATH"]}, check=True)

    def has_finished(self, part):
        return self.ci("--release", "--status", part)[0] == 0

    def summary(self, status):
        assert self.ci("--summary") == (status, []), self.output
        return (self.root / SUMMARY).read_text()

    def ci(self, *words):
        """Returns the exit status, and what has run."""
        (self.root / "build/ran").write_text("")
        done = subprocess.run([".ci/run", *words], cwd=self.root, env={"PATH": os.environ["PATH"], "XDG_STATE_HOME": self.state, **LEFTOVERS},
                              capture_output=True, text=True, start_new_session=True)
        self.output = done.stdout + done.stderr
        return done.returncode, (self.root / "build/ran").read_text().splitlines()


def only_the_stages_of_ci_get_a_second_try():
    toy = ToyProject("retries")
    assert toy.ci() == (0, ["first with retries", "second with retries"]) and not toy.results.exists()
    assert toy.output.endswith("2 passed, 0 failed\n")
    assert toy.ci("--all") == (0, ["first with retries", "second with retries", "short", "1/2", "2/2", "wide"])
    assert toy.ci("strict") == (0, ["first", "second"]) and "strict" not in toy.results.read_text()
    assert toy.ci("long") == (0, ["1/2", "2/2"])
    (toy.root / "build/break-first").touch()
    assert toy.ci() == (1, ["first with retries"]) and toy.ci("strict") == (1, ["first"])


def the_gate_runs_on_one_commit_and_changes_no_file():
    toy = ToyProject("commit")
    assert toy.ci("--release", "--status") == (1, []) and "0 of 3 parts" in toy.output
    assert toy.ci("--release") == (0, ["short", "1/2", "2/2"])
    assert subprocess.check_output(["git", "status", "--porcelain"], cwd=toy.root, env={"PATH": os.environ["PATH"]}) == b""
    assert toy.ci("--release") == (0, []) and toy.ci("--release", "--status") == (0, [])
    assert toy.ci("--search", "--status") == (1, []) and "0 of 1 parts" in toy.output
    toy.commit(SUMMARY, toy.summary(0))
    assert toy.ci("--release", "--status") == (0, [])
    toy.commit("page.md", "more")
    assert toy.ci("long-1") == (0, ["1/2"]) and toy.ci("--release") == (0, ["short", "2/2"])


def changes_that_are_not_committed_have_no_result():
    toy = ToyProject("uncommitted")
    toy.write("new.c", "not committed")
    for words in ["--release"], ["--search"], ["--release", "--status"], ["--summary"]:
        assert toy.ci(*words) == (2, []) and "runs on one commit" in toy.output, words
    assert toy.ci("short") == (0, ["short"]) and "not recorded" in toy.output and not toy.results.exists()
    toy.write("build/tests", PASS + "echo 'skip  a: b'")
    assert toy.ci("short") == (1, ["short"])


def the_summary_has_every_failure_and_skip():
    toy = ToyProject("summary")
    fixed = fail_once(toy)
    assert toy.ci("wide")[0] == 0
    toy.commit(SKIPS, "long-*  test_toy: no xfs *  # This kernel lacks it.\n")
    excused = fail_once(toy)
    assert toy.ci("short")[0] == 1
    assert re.findall(r"(?m)^(short|long-1|wide) +(\S+)", toy.summary(1)) == [("short", "FAILED"), ("long-1", "not-run"), ("wide", "passed")]
    assert toy.ci("--excuse", excused, "The disk was full.")[0] == 0
    toy.write("build/tests", PASS + "echo 'skip  test_toy: no xfs here'")
    assert toy.ci("--release") == (0, ["1/2", "2/2"])
    summary = toy.summary(0)
    assert "3 of 3 parts" in summary and re.search(r"(?m)^long-1 +passed .* 2 +0 +1\n    skipped: test_toy: no xfs here$", summary)
    assert re.search(r"(?m)^%s \w+ FAILED FAIL unit test_toy \(1\)$" % fixed, summary)
    assert re.search(r"(?m)^%s \w+ excused FAIL unit test_toy \(1\); the excuse: The disk was full.$" % excused, summary)
    toy.commit(SUMMARY, summary)
    assert toy.summary(0) == summary
    toy.results.unlink()  # as on another machine
    toy.write("build/tests", PASS)
    assert toy.ci("--release")[0] == 0 and toy.summary(0).partition("# Each failure")[2] == summary.partition("# Each failure")[2]
    toy.commit("Makefile", "VERSION := 9.0.1\n")
    assert fixed not in toy.summary(1)


def a_failed_part_stays_unfinished_and_does_not_hold_up_the_others():
    toy = ToyProject("failure")
    (toy.root / "build/break-short").touch()
    assert toy.ci("short") == (1, ["short"])
    assert toy.ci("--release") == (1, ["1/2", "2/2"]) and "short has not run" in toy.output
    assert toy.ci("--release", "--status") == (1, []) and re.search("short +FAILED", toy.output) and "2 of 3 parts" in toy.output


def fail_once(toy):
    """Returns the failure's id."""
    toy.write("build/tests", "echo 'FAIL  unit   test_toy (1), log: /some/where'; false")
    assert toy.ci("short") == (1, ["short"])
    toy.write("build/tests", PASS)
    return re.search(r"no excuse: (short@\S+): FAIL unit test_toy \(1\)\n", toy.output)[1]


def a_failure_outlasts_a_second_run_and_a_commit_with_the_same_files():
    toy = ToyProject("second-run")
    fail_once(toy)
    assert toy.ci("short") == (1, ["short"]) and not toy.has_finished("short")
    toy.commit("code.c", "a fix")
    assert toy.ci("short") == (0, ["short"]) and toy.has_finished("short")
    toy.commit("code.c", "")
    assert toy.ci("short") == (1, ["short"]) and not toy.has_finished("short")


def an_excuse_covers_one_failure():
    toy = ToyProject("excuse")
    assert toy.ci("--release")[0] == 0
    failure = fail_once(toy)
    for words in [failure], [failure, " "], ["short", "The disk was full."], []:
        assert toy.ci("--excuse", *words) == (2, []), words
    assert toy.ci("--release") == (1, [])
    assert toy.ci("--excuse", failure, "The disk was full.") == (0, []) and not toy.has_finished("short")
    assert toy.ci("--release") == (0, ["short"]) and toy.has_finished("short")
    assert fail_once(toy) != failure and toy.ci("short") == (1, ["short"])


def a_killed_part_keeps_its_failure():
    toy = ToyProject("killed")
    toy.write("build/tests", "echo 'FAIL  unit test_toy'; kill -KILL 0")  # the toy's run has a process group of its own
    assert toy.ci("short") == (-9, ["short"])
    toy.write("build/tests", PASS)
    assert toy.ci("short") == (1, ["short"]) and "it was interrupted" in toy.output


def a_part_fails_without_a_test_or_with_a_failed_one():
    toy = ToyProject("no-test")
    toy.commit(SKIPS, "*  *  # any\n")
    for part, script, cause in [("short", "true", "ran no test"), ("wide", "echo 'skip  a: b'; echo '0 passed, 0 failed, 1 skipped'", "ran no test"),
                                ("long-1", PASS + "echo '0 passed, 1 failed, 0 skipped'", "although a test had failed")]:
        toy.write("build/tests", script)
        assert toy.ci(part)[0] == 1 and cause in toy.output, part


def a_pass_during_an_edit_does_not_count():
    toy = ToyProject("edit")
    toy.write("build/tests", PASS + "echo more >code.c")
    assert toy.ci("short") == (1, ["short"]) and "was changed during the run" in toy.output
    toy.write("code.c", "")
    assert not toy.has_finished("short")


def a_skip_fails_a_part_until_a_committed_line_names_it():
    toy = ToyProject("skip")
    toy.commit(SKIPS, "short  test_toy: no ext4 *  # another case\nstages,stages-without-root,long-*  *  # other places\nshort  *\n# short  *  # no\n")
    toy.write("build/tests", PASS + "echo 'skip  test_toy: no xfs here'")
    assert toy.ci("short") == (1, ["short"]) and "does not name this skip: test_toy: no xfs here" in toy.output
    assert not toy.has_finished("short") and "no xfs here" in toy.summary(1)
    toy.commit(SKIPS, "wide,sh*  test_toy: no xfs *  # This kernel lacks it.\n")
    assert toy.ci("short", "wide") == (0, ["short", "wide"])


def a_skip_without_a_reason_counts_too():
    toy = ToyProject("no-reason")
    toy.write("build/tests", PASS + "echo 'left out: '")
    assert toy.ci("short")[0] == 1 and not toy.has_finished("short")


def the_summary_counts_what_each_runner_prints():
    toy = ToyProject("counts")
    toy.write("build/tests", PASS + r"printf '3 passed, 0 failed, 1 skipped\r\nskip  a: b\r\nleft out: c\n    ok 7 - d # SKIP e\n# pass 4\n'")
    assert toy.ci("short")[0] == 1 and re.findall("(?m)^REFUSED: tests.* this skip: (.*)", toy.output) == ["a: b", "c", "d: e"]
    assert re.search(r"(?m)^short +FAILED .* 9 +0 +3$", toy.summary(1))


def the_stages_have_skips_of_their_own():
    toy = ToyProject("stages")
    toy.write("build/tests", "echo 'skip  test_toy: needs root'")
    for place, status in ("short", 1), ("stages", 0), ("stages-without-root", int(os.geteuid() == 0)):
        toy.write(SKIPS, place + "  *: needs root  # a reason\n")
        assert toy.ci()[0] == status, place


def the_real_list_lets_ci_skip_only_what_a_machine_or_a_user_cannot_run():
    def refused(skips, *places):
        script = 'source .ci/logs.sh; unnamed_skips "$(cat %s)" "$@"' % SKIPS
        return subprocess.check_output(["bash", "-c", script, "bash", *places], cwd=ROOT, input="\n".join([*skips, ""]), text=True).splitlines()
    no_mounts = ": no mount namespace (Operation not permitted): needs root"
    for_all = ["storage/test_full_disk" + no_mounts]
    for_users = ["storage/test_node_health" + no_mounts, "cli/test_ownership: only root can act as another user"]
    for_none = ["storage/test_new" + no_mounts, "daemon/test_start: no strace on this machine", "storage/test_lost_markers: strace cannot run"]
    skips = for_all + for_users + for_none
    assert refused(skips, "stages", "stages-without-root") == for_none
    assert refused(skips, "stages") == for_users + for_none
    assert refused(skips, "ci", "gcc-1", "asan-1") == skips


def a_leftover_variable_selects_no_case():
    toy = ToyProject("variable")
    toy.write("build/tests", PASS + '[ -z "$PENSTOCK_CASE$PENSTOCK_FILES" ]')
    assert toy.ci("short")[0] == 0


def a_run_begins_only_the_parts_that_fit_into_its_time():
    toy = ToyProject("time")
    toy.commit(SUMMARY, "short passed 1300 abc 1 0 0\nlong-1 passed 30 abc 1 0 0\n")
    assert toy.ci("--release", "--minutes", "10") == (0, ["1/2"])
    assert toy.ci("--release", "--minutes", "10") == (0, []) and "No part fits" in toy.output
    assert toy.ci("--release", "--minutes", "20") == (0, ["2/2"])
    assert toy.ci("--release", "--status") == (1, []) and "so split it" in toy.output


def a_missing_or_malformed_result_is_no_pass():
    toy = ToyProject("malformed")
    assert toy.ci("--release") == (0, ["short", "1/2", "2/2"])
    toy.results.write_text(toy.results.read_text().removesuffix("sed\n"))  # as after a full disk
    assert toy.ci("short")[0] == 0 and toy.has_finished("short") and not toy.has_finished("long-2")
    toy.results.unlink()
    assert toy.ci("--release", "--status") == (1, []) and toy.output.count("to run") == 3
    shutil.rmtree(toy.root / ".git")
    assert toy.ci("short") == (2, [])


def wrong_arguments_run_nothing():
    toy = ToyProject("arguments")
    for words in ["lon"], ["short", "absent"], ["--minutes", "5"], ["--release", "--minutes", "soon"], ["--release", "--minutes"], ["--fast"]:
        assert toy.ci(*words) == (2, []), words


def each_step_has_parts():
    def names(*words):
        return subprocess.run([".ci/run", "--list", *words], cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout.split()
    parts = names("--release") + names("--search")
    assert sorted(names(*STEPS, "ci", "seeds")) == sorted([*parts, "style", "lint"]) and names("asan-releases")
    gate = re.search(r"(?m)^gate=\(([^)]*)\)", Path(ROOT, ".ci/steps.sh").read_text())[1].replace("\n", " ")
    assert sorted(names(*subprocess.check_output(["bash", "-c", "echo " + gate], text=True).split())) == sorted(names("--release"))
    assert not [part for part in names("--search") if re.fullmatch(r"scenarios-\d+", part)]


def each_named_skip_has_a_reason_and_an_existing_test():
    for line in re.findall(r"(?m)^[^#\n].*", Path(ROOT, SKIPS).read_text()):
        assert re.fullmatch(r"\S+ +\S.* # \S.*", line), line
        if test := re.match(r"\S+ +(\S*/test_\S+):", line):
            assert list(Path(ROOT, "tests").glob("*/%s.*" % test[1])), line


if shutil.which("git"):
    run(only_the_stages_of_ci_get_a_second_try, the_gate_runs_on_one_commit_and_changes_no_file, changes_that_are_not_committed_have_no_result,
        the_summary_has_every_failure_and_skip, a_failed_part_stays_unfinished_and_does_not_hold_up_the_others,
        a_run_begins_only_the_parts_that_fit_into_its_time, a_missing_or_malformed_result_is_no_pass, wrong_arguments_run_nothing,
        a_failure_outlasts_a_second_run_and_a_commit_with_the_same_files, an_excuse_covers_one_failure, a_killed_part_keeps_its_failure,
        a_part_fails_without_a_test_or_with_a_failed_one, a_pass_during_an_edit_does_not_count, a_skip_fails_a_part_until_a_committed_line_names_it,
        the_summary_counts_what_each_runner_prints, the_stages_have_skips_of_their_own, a_leftover_variable_selects_no_case,
        a_skip_without_a_reason_counts_too)
else:
    left_out("the release check needs git")
run(each_step_has_parts, each_named_skip_has_a_reason_and_an_existing_test,
    the_real_list_lets_ci_skip_only_what_a_machine_or_a_user_cannot_run)

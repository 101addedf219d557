"""The history of `tests/cluster/run --life` applies every check, and each of its excuses has a bound."""
from types import SimpleNamespace
from unittest import mock

from tests.cluster.lives import steps, trial
from tests.cluster.lives.apps import Line
from tests.cluster.lives.history import RECENT_NS, RETRY_NS, PartitionHistory, Remains, verdict
from tests.cluster.lives.operator import LifeOperator
from tests.cluster.lives.readback import Log
from tests.harness.penstock import run
from tests.histories import known
from tests.histories.checks import ABORTED, ACKNOWLEDGED

KNOWN = known.load("lives")

FOUND = "  1  2026-01-01T00:00:00Z"  # in the table of losses, the broker and the time follow the first and the last offset


class Story:
    """The records 1 to 5 have been acknowledged with these offsets. A value is the time at which it was sent."""

    def __init__(self, topic="orders", delivered="12345"):
        self.partition, self.history = (topic, 0), PartitionHistory((topic, 0))
        for number in range(1, 6):
            self.write(number, number)
        self.deliver(delivered)

    def write(self, offset, value, outcome=ACKNOWLEDGED, time=0):
        self.history.note(None, Line(self.partition, offset, str(value), outcome, time))
        return self

    def deliver(self, values):
        for value in values:
            self.history.note("group", Line(self.partition, -1, value))
        return self

    def leave(self, values, time=6, **more):
        self.history.remains, self.history.is_harmed = Remains(set(values), time=time, **more), True
        return self

    def findings(self, served="12345", committed=0, report="", where=""):
        """`served` has a value or a dot for each offset from 1 on. Returns the known fault of each finding, or else its check."""
        log = {offset: value for offset, value in enumerate(served, 1) if value != "."}
        self.history.fix_due(10)
        self.history.log, self.history.committed = Log(log, log), committed
        lines = {self.history.name + report}
        return [known.match(KNOWN, where, finding) or finding.check for finding in verdict({self.partition: self.history}, lines, lines)]


def wrong_records_are_findings():
    assert Story().findings() == []
    assert Story("payments").write(-1, 6, ABORTED).findings("123456") == ["aborted"]
    assert Story("payments").write(-1, 6, ABORTED).deliver("6").findings() == ["aborted"]
    assert Story().findings("123455") == Story("payments").write(5, 5, time=2 * RETRY_NS).findings("123455") == ["doubled"]
    assert Story().write(5, 5, time=2 * RETRY_NS).findings("123455") == []
    assert Story("mail").write(-1, 6).write(-1, 7).findings("1234576") == ["reordered"]
    assert Story().findings("1234.5") == ["moved"]
    assert Story().findings("123459") == ["invented"]


def only_a_report_of_its_offset_excuses_a_destroyed_record():
    for report in "  3  3" + FOUND, "  2  -" + FOUND, ": gave up offsets 3 to 3", "   0   3   989 B":
        assert Story().leave("1245").findings("12.45", report=report) == []
    for report in "", "  4  9" + FOUND, "  -  2" + FOUND, ": restored offsets 3 to 3", ": offsets 3 to 33 can be restored":
        assert Story().leave("1245").findings("12.45", report=report) == ["unreported"]
    assert Story().leave("1245").findings("12..5", report="  3  4" + FOUND) == ["missing"]
    assert Story().leave("1234").findings("1234", report="  5  5" + FOUND) == ["reused"]


def a_false_alarm_is_a_finding():
    assert Story().findings(report="  3  3" + FOUND) == ["false alarm"]
    for line, count in ("warning: 1 broker is down", 1), ("warning: 1 log directory has less than 10 % free space", 0):
        assert len(LifeOperator.check_calm(SimpleNamespace(findings=[line], site=SimpleNamespace(patience=0)))) == count


def a_power_cut_excuses_nothing():
    assert Story().findings("123", where="power_cut node=1 (single node)") == ["missing"]
    assert Story().findings("123", report="  4  5" + FOUND, where="power_cut node=1 (single node)") == ["missing", "false alarm"]


def a_lost_folder_excuses_only_the_last_seconds_after_its_report():
    where, report = "lost_folder node=1 topic=orders after=kill operator=starts (single node)", "  1  4" + FOUND
    assert "reported-loss-ends-too-early" in Story().leave("").write(6, 7).findings(".....7", report=report, where=where)
    assert "unreported" in Story().leave("", time=2 * RECENT_NS).write(6, 7).findings(".....7", report=report, where=where)


def a_damaged_marker_excuses_only_the_reported_records_after_it():
    where = "changed_byte node=1 topic=payments after=kill operator=starts (single node)"
    for served, report, is_known in ("12..5", "  1  4" + FOUND, True), ("1...5", "  1  4" + FOUND, False), ("12..5", "", False):
        assert (Story("payments").leave("12345", damaged_marker=4).findings(served, report=report, where=where) != ["missing"]) == is_known


def a_group_must_not_skip_a_record():
    assert Story(delivered="12").findings(committed=3) == Story("mail", "124").findings(committed=3) == []
    assert Story(delivered="124").findings(committed=3) == Story("mail", "124").findings(committed=5) == ["skipped"]


def a_group_goes_back_only_to_its_surviving_commit():
    for value, commit, found in ("4", 4, []), ("3", 4, ["repeated"]), ("3", 3, []), ("2", 3, ["repeated"]):
        story = Story()
        assert story.findings(committed=4) == []
        story.history.allow_going_back(commit)
        assert story.deliver(value).findings(committed=4) == found


def an_entry_that_outlives_its_fault_fails_the_run():
    trial.KNOWN = [SimpleNamespace(name=name, met_by=seed) for name, seed in (("fixed", "2"), ("shy", "33"))]
    runner, lives = trial.LifeTrial(SimpleNamespace(plain_folders=True, ci=True, single=False, seed=1, seconds=0)), []

    def live(seed):
        runner.counts["lives"] += 1
        lives.append(seed)
        if lives.count(33) == 2:
            runner.known["shy"].add(33)
        return []
    runner.live = live
    with mock.patch.object(trial, "IN_CI", {2: 1, 33: 1}):
        (violation,) = runner.run()
    assert "seed 2 no longer finds fixed" in violation and sorted(lives) == [2, 2, 2, 33, 33]


def the_lives_of_ci_have_every_step_of_a_single_node_and_a_cluster():
    taken = {step.name for seed, count in trial.IN_CI.items() for step in steps.draw(seed)[:count]}
    assert taken == {"move", "promote", *steps.possible([], False), *steps.possible(["upgrade", "back_up"], False)}
    assert {int(entry.met_by) for entry in KNOWN} <= set(trial.IN_CI)


run(wrong_records_are_findings, only_a_report_of_its_offset_excuses_a_destroyed_record, a_false_alarm_is_a_finding,
    a_power_cut_excuses_nothing, a_lost_folder_excuses_only_the_last_seconds_after_its_report,
    a_damaged_marker_excuses_only_the_reported_records_after_it, a_group_must_not_skip_a_record,
    a_group_goes_back_only_to_its_surviving_commit, an_entry_that_outlives_its_fault_fails_the_run,
    the_lives_of_ci_have_every_step_of_a_single_node_and_a_cluster)

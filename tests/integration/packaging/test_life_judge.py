"""Each rule of the judge of `tests/cluster/run --life` can fail, and the list of known faults excuses only what it describes."""
import time
from types import SimpleNamespace
from unittest import mock

from tests.cluster import life_accidents, life_history, life_trial
from tests.cluster.life_apps import PARTITIONS, Line
from tests.cluster.life_judge import Finding, Judge, Log, Remains
from tests.harness.penstock import run

ORDERS, MAIL = ("orders", 0), ("mail", 0)


class Story:
    """Five records of one partition have been acknowledged. Their values are the times at which they were sent."""

    def __init__(self, partition=ORDERS, delivered=range(5)):
        self.partition, self.records = partition, {offset: str(100 + offset) for offset in range(5)}
        self.apps = SimpleNamespace(all=[])
        self.judge = Judge(None, self.apps)
        self.tell(None, self.records)
        self.tell("group", delivered)

    def tell(self, group, offsets):
        lines = [Line(self.partition, offset, self.records[offset]) for offset in offsets]
        self.apps.all = [SimpleNamespace(group=group, new_lines=lambda: lines)]
        self.judge.listen()

    def broken_rules(self, served=None, committed=0, is_reported=False):
        judge, log = self.judge, self.records if served is None else served
        judge.due = {partition: dict(owed) for partition, owed in judge.owed.items()}
        judge.logs = dict.fromkeys(PARTITIONS, Log({0: "1"}, {})) | {self.partition: Log(log, log)}
        return [finding.rule for finding in judge.verdict(time.monotonic_ns(), {self.partition: committed}, lambda _: is_reported)]

    def without(self, *offsets):
        return {offset: value for offset, value in self.records.items() if offset not in offsets}

    def destroy(self, offset):
        self.judge.remains[self.partition] = Remains(set(self.without(offset).values()))
        return self


def only_a_reported_accident_excuses_a_missing_record():
    story = Story()
    assert story.broken_rules() == []
    assert story.broken_rules(story.without(2), is_reported=True) == ["record"]
    assert Story().destroy(2).broken_rules(story.without(2), is_reported=True) == []
    assert Story().destroy(2).broken_rules(story.without(2)) == ["status"]
    assert Story().destroy(2).broken_rules(story.without(2, 3), is_reported=True) == ["record"]


def a_reported_loss_does_not_excuse_an_offset_that_returns():
    story = Story()
    assert Story().destroy(4).broken_rules(story.without(4), is_reported=True) == ["offset"]
    assert story.destroy(4).broken_rules(story.records | {4: "200"}, is_reported=True) == ["offset"]


def a_group_must_not_skip_a_record():
    assert Story(delivered=[0, 1]).broken_rules(committed=2) == []
    assert Story(delivered=[0, 1, 3]).broken_rules(committed=2) == ["group"]
    assert Story(MAIL, delivered=[0, 1, 3]).broken_rules(committed=2) == []
    assert Story(MAIL, delivered=[0, 1, 3]).broken_rules(committed=4) == ["group"]


def a_group_goes_back_only_with_a_reason():
    for offset, has_reason, rules in (3, False, []), (2, False, ["group"]), (2, True, []):
        story = Story()
        assert story.broken_rules(committed=3) == []
        if has_reason:
            story.judge.allow_going_back(ORDERS, 2)
        story.tell("group", [offset])
        assert story.broken_rules(committed=3) == rules


def the_survey_notices_lost_offsets_that_no_application_has_seen():
    """The logs end at 5 after the power cut. An aborted transaction may have had the next two offsets."""
    def logs_ending_at(end):
        return mock.patch.multiple(life_accidents, read_log=lambda *_: [SimpleNamespace(end=end)], records_of=lambda _: [], outcomes=lambda _: {},
                                   commits_on_disk=lambda *_: {}, checkpointed=lambda *_: 0, disks=mock.Mock(segments=lambda _: []))

    for former_end, circumstance in (5, ""), (7, life_accidents.NOT_ON_RECORD):
        judge, node = Story().judge, SimpleNamespace(disks=["disk"])
        site = SimpleNamespace(is_combined=False, has_backup=False)
        accidents = life_accidents.Accidents(SimpleNamespace(site=site, apps=None, judge=judge, saved_ends=dict), None)
        accidents.has_lost_newest = lambda *_: False
        with logs_ending_at(former_end):
            accidents.note_ends(node)
        with logs_ending_at(5):
            accidents.survey(node, True)
        assert judge.remains[ORDERS].circumstance == circumstance


def a_known_fault_needs_its_step_its_rule_and_its_symptom():
    life_trial.KNOWN = {"it": {"step": "kill .*", "findings": [["group", "orders-0 has .*"]]}}
    assert life_trial.known_fault("kill node=1", Finding("group", "orders-0 has skipped")) == "it"
    for step, *finding in ("restore", "group", "orders-0 has x"), ("kill node=1", "record", "orders-0 has x"), ("kill node=1", "group", "mail-0 has x"):
        assert life_trial.known_fault(step, Finding(*finding)) is None


def an_entry_that_outlives_its_fault_fails_the_run():
    life_trial.KNOWN = {"fixed": {"seed": 2}, "shy": {"seed": 33}, "rare": {}}
    trial, lives = life_trial.LifeTrial(SimpleNamespace(plain_folders=True, ci=True, seed=1, seconds=0)), []

    def live(seed):
        trial.counts["lives"] += 1
        lives.append(seed)
        if lives.count(33) == 2:
            trial.known["shy"].add(33)
        return []
    trial.live = live
    (violation,) = trial.run()
    assert "seed 2 no longer finds fixed" in violation and sorted(lives) == [2, 2, 2, 33, 33]


def the_seeds_of_ci_have_every_step_of_a_single_node():
    steps = {step.name for seed in life_trial.IN_CI for step in life_history.draw(seed)}
    assert steps == {"move", *life_history.possible([], False), *life_history.possible(["upgrade", "back_up"], False)}


run(only_a_reported_accident_excuses_a_missing_record, a_reported_loss_does_not_excuse_an_offset_that_returns, a_group_must_not_skip_a_record,
    the_survey_notices_lost_offsets_that_no_application_has_seen,
    a_group_goes_back_only_with_a_reason, a_known_fault_needs_its_step_its_rule_and_its_symptom, an_entry_that_outlives_its_fault_fails_the_run,
    the_seeds_of_ci_have_every_step_of_a_single_node)

"""Replays random histories, and compares the responses with those that Apache Kafka gave. See tests/histories/kafka."""
import os

from tests import ROOT
from tests.harness.penstock import run
from tests.harness.streams_protocol import task_list
from tests.histories.kafka.comparison import Case, load, replay
from tests.histories.kafka.known import KNOWN
from tests.histories.kafka.running import STEPS
from tests.histories.kafka.servers import PenstockServer
from tests.histories.kafka.streams import is_equally_good

RECORDED = load(os.path.join(ROOT, "tests/vectors/histories.jsonl.xz"))


def the_recording_has_every_kind_of_step():
    assert {name for _, steps, _ in RECORDED for name, _ in steps} == {*STEPS, "restart"}


def the_manual_lists_every_known_difference():
    with open(os.path.join(ROOT, "broker/core/api/DIFFERENCES.md")) as page:
        rows = {line.split("|")[1].strip() for line in page if line.startswith("|")}
    missing = {rule.row for rule in KNOWN} - rows
    assert not missing, missing


def the_rules_do_not_hide_faults():
    deletion = ("delete_records", {"topic": "a", "partition": 0}), {"errorCode": 0, "lowWatermark": 5}
    commit = ("commit", {"topic": "a", "partition": 0}), {"errorCode": 0}
    skipped = [{"partitionIndex": 0, "startOffset": 6, "lag": 4}]
    for (first, result), step, kafka, ours in (
            (commit, ("describe_group", {}), {"errorCode": 0}, {"errorCode": 69}),
            (deletion, ("list_offsets", {"topic": "a", "partition": 0, "time": -3}), {"errorCode": 0, "offset": 2}, {"errorCode": 0, "offset": 1}),
            (deletion, ("share_offsets", {}), [{"partitionIndex": 0, "startOffset": 1, "lag": 9}], skipped),
            (deletion, ("share_offsets", {}), [{"partitionIndex": 0, "startOffset": -1, "lag": -1}], skipped),
            (deletion, ("share_fetch", {"partition": 0}), {"errorCode": 0, "records": []}, {"errorCode": 0, "records": [[5, 1, "x"]]})):
        assert Case(0, [first, step], [result, kafka], [result, ours]).difference, (step, kafka, ours)


def a_wrong_task_assignment_is_a_difference():
    def targets(*members):
        return {name: {"processId": name, "warmupTasks": [], "activeTasks": task_list({("0", index) for index in active}),
                       "standbyTasks": task_list({("0", index) for index in standby})} for name, (active, standby) in zip("ab", members)}

    kafka = targets(([0], [1]), ([1], [0]))
    assert is_equally_good(kafka, targets(([1], [0]), ([0], [1])))
    for wrong in (([0], [1]), ([0], [1])), (([0], [0]), ([1], [1])), (([0], []), ([1], [0])), (([0, 1], []), ([], [0, 1])):
        assert not is_equally_good(kafka, targets(*wrong)), wrong


def the_responses_are_those_of_kafka():
    broker = PenstockServer().start()
    try:
        cases = replay(broker, RECORDED)
    finally:
        broker.stop()
    for case in cases:
        assert not case.difference, case.report()
        compared = 12 if case.seed == 121 else len(case.steps)  # that step deletes share.isolation.level, whose default differs
        assert case.compared == compared, f"seed {case.seed} has a lasting difference at {case.steps[case.compared]}"


run(the_recording_has_every_kind_of_step, the_manual_lists_every_known_difference, the_rules_do_not_hide_faults,
    a_wrong_task_assignment_is_a_difference, the_responses_are_those_of_kafka)

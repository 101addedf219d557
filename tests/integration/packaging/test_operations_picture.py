"""The installation of tests/histories/operations has every topic setting and service, and its comparison notices each kind of change."""
import re
from pathlib import Path

from tests import ROOT
from tests.harness.admin import GROUP, TOPIC, alter
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, TMP, run, wait_for
from tests.harness.schemas import Schemas
from tests.histories import known
from tests.histories.checks import Finding
from tests.histories.operations import matrix
from tests.histories.operations.case import Case, Options, is_named
from tests.histories.operations.contents import SERVICES, SET_BY_COMMANDS, TOPICS
from tests.histories.operations.filling import fill


def some_topic_has_each_setting():
    rows = Path(ROOT, "broker/core/metadata/configs/config_rows.def").read_text()
    settings = set(re.findall(r'^CONFIG\(\w+, TOPIC, [^"]*"([^"]+)"', rows, re.M))
    different = settings ^ SET_BY_COMMANDS.union(*(topic.settings for topic in TOPICS.values()))
    assert not different, "give a topic of tests/histories/operations/contents.py the settings %s" % different


def the_fixed_cases_have_each_operation():
    used = {name for text in matrix.CI_CASES + matrix.JAVA_CASES for name in matrix.parse(text).operations}
    assert used == set(matrix.OPERATIONS)
    assert {entry.met_by for entry in known.load("operations")} <= set(matrix.CI_CASES)


def a_command_must_name_the_topic_and_the_setting():
    finding = Finding("setting", "synced flush.ms is absent, and not 1")
    assert is_named(finding, "synced loses flush.ms.")
    assert not is_named(finding, "promoted synced\nplain loses flush.ms") and not is_named(finding, "synced loses flush.messages")


def the_picture_shows_each_service_and_each_change():
    case = Case(Path(TMP, "case").resolve(), Options(BUILD, lambda: BUILD, [], 60), set(), 1, False)
    fill(case)
    assert not case.findings
    services = {path.name for path in Path(ROOT, "broker/services").iterdir() if path.is_dir()}
    assert services == set(SERVICES), "use the service in tests/histories/operations, and add it to SERVICES"
    assert not [sign for sign in SERVICES.values() if sign not in matrix.OPERATIONS and case.expected.facts.get(sign) in (None, False, "false", [])]

    client, node = case.site.client(), case.site.node
    assert alter(client, TOPIC, "tuned", {"max.message.bytes": None})[0] == alter(client, GROUP, "billing", {"consumer.session.timeout.ms": None})[0] == 0
    assert client.produce("synced", batch([b"stranger"]))[0] == client.delete_records("debits", 1)[0] == client.delete_topic("expiring") == 0
    Schemas(node).do("DELETE", "/config/Note")
    for line in ("groups delete archive", "queues purge mail", "queues discard mail --all", "queues resume reports", "users delete alice",
                 "acls allow bob read topic plain", "quotas set -u alice producer_byte_rate=9999",
                 "cluster defaults penstock.log.cleanup.paused=true --execute"):
        case.must(*line.split())
    unseen = {"setting: tuned max.message.bytes", "probe: tuned too-large", "group-setting: billing", "invented: synced-0", "topic: expiring",
              "missing: debits-0 with read_uncommitted", "missing: expiring-0", "schema: Note config", "commit: archive plain 1", "queue: mail count due",
              "queue: mail delayed", "queue: mail dead", "queue: reports paused", "user: alice", "probe: login", "acl: ", "quota: ",
              "status: cleanup_paused"}

    def has_seen_all() -> bool:
        findings = [str(one) for one in case.expected.differences(case.picture())]
        unseen.difference_update([start for start in unseen if any(text.startswith(start) for text in findings)])
        print("not seen yet:", unseen)
        return not unseen
    wait_for(has_seen_all, "a finding for each change", 60)
    assert "jobs: mail lacks 2 of due-job" in map(str, case.expected.wrong_jobs(case.apps.finish_jobs()))
    node.stop()


run(some_topic_has_each_setting, the_fixed_cases_have_each_operation, a_command_must_name_the_topic_and_the_setting,
    the_picture_shows_each_service_and_each_change)

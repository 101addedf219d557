#!/usr/bin/env -S PYTHONPATH=. python3
"""What an operator sees of the mirror: `penstock mirror status`, the health checks, the metrics and the JSON API."""
import json
import os
import subprocess

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.http_api import AUTHORIZER
from tests.harness.metrics import scrape
from tests.harness.mirroring import Target, await_copy, mirror_settings
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.switching import groups_of, mirror_report
from tests.harness.tables import assert_json_has_table
from tests.harness.teams import SECURITY, TeamBroker, grant

QUICK = ("metadata.max.age.ms=200", "reconnect.backoff.max.ms=100")
SMALL = ["offsets.topic.num.partitions=1"]
SECURED = [*SMALL, *SECURITY, AUTHORIZER]
LOGIN = ("security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=alice", "sasl.password=secret")


def status_lines(target: Target, *arguments: str) -> tuple[int, list[dict]]:
    done = target.mirror("status", "-J", *arguments, status=None)
    return done.returncode, [json.loads(line) for line in done.stdout.splitlines()]


def await_state(target: Target, topic: str, state: str) -> dict:
    def copy_in_state() -> dict | None:
        return next((line for line in status_lines(target, topic)[1] if line["type"] == "copy" and line["state"] == state), None)
    return wait_for(copy_in_state, "the state %s of %s" % (state, topic), 60)


def samples(target: Broker) -> dict[str, float]:
    return {name: value for name, value in scrape(target).items() if "mirror" in name}


def failed_checks(target: Broker) -> set[str]:
    return {name.split('"')[1] for name, value in samples(target).items() if name.startswith("penstock_health_problems") and value}


def a_broker_without_a_mirror_says_so():
    broker = Broker("plain", http=True).start()
    assert "set penstock.mirror.source" in Target.mirror(broker, "status", status=1).stdout
    assert not any(name.startswith("penstock_mirror") for name in samples(broker)) and not failed_checks(broker)
    assert broker.get("/mirror")["source"] is None and not broker.get("/overview")["has_mirror"]
    broker.stop()


def each_state_reaches_the_operator():
    source = Broker("source", SMALL).start()
    create(source.client(), "orders", partitions=2)
    create(source.client(), "gone")
    assert source.client().produce("orders", batch([b"a", b"b"]))[0] == 0
    target = Target(source, settings=SMALL, properties=QUICK, http=True).start()
    create(target.client(), "own")
    await_copy(source, target, "orders", "gone")
    wait_for(lambda: status_lines(target, "--max-lag", "0s")[0] == 0, "a good status", 60)
    copy = await_state(target, "orders", "caught_up")
    assert [copy[key] for key in ("partitions", "lag_records", "lag_ms", "problem")] == [2, 0, 0, None]
    assert_json_has_table(target.mirror("status", "orders", status=None).stdout, [copy], "TOPIC", "topic partitions lag_records lag_ms state")
    wait_for(lambda: samples(target).get('penstock_mirror_lag_records{topic="orders"}') == 0 and not failed_checks(target), "good metrics")
    assert samples(target)["penstock_mirror_source_up"] == 1
    assert {topic["name"]: topic["mirrored"] for topic in target.get("/topics")["topics"]} == {"gone": True, "orders": True, "own": False}
    assert "own is not a copy" in target.mirror("status", "own", status=1).stderr

    source.cli("queues", "create", "jobs")
    wait_for(lambda: any(line["type"] == "refused" and line["topic"] == "jobs" for line in status_lines(target)[1]), "the refusal", 60)
    assert "jobs: it is part of a queue" in target.mirror("status", "jobs", status=1).stdout
    assert "mirror_incomplete" not in failed_checks(target) and "jobs" in [topic["topic"] for topic in target.get("/mirror")["refused"]]
    wait_for(lambda: status_lines(target)[0] == 0, "a good status of the other topics")
    create(source.client(), "expiring", {"penstock.ttl.ms": "60000"})
    wait_for(lambda: "mirror_incomplete" in failed_checks(target) and status_lines(target)[0] == 1, "the refusal that can be corrected", 60)

    source.cli("topics", "delete", "gone")
    create(source.client(), "gone")
    stopped = await_state(target, "gone", "stopped")
    assert stopped["stop_cause"] and stopped["problem_partition"] == 0 and stopped["lag_records"] is None
    assert "gone-0: " + stopped["problem"] in target.mirror("status", "gone", status=1).stdout
    assert samples(target)['penstock_mirror_stopped_partitions{topic="gone"}'] == 1 and "mirror_stopped" in failed_checks(target)
    assert "#/mirror" in [finding["link"] for finding in target.get("/overview")["health"]]
    Description(target.get("/openapi.json")).check(target.get("/mirror"), {"$ref": "#/components/schemas/Mirror"}, "/mirror")
    assert target.get("/mirror")["copies"][0] == {key: value for key, value in stopped.items() if key != "type"}

    source.stop()
    wait_for(lambda: await_state(target, "orders", "waiting")["lag_records"] is None, "an unknown lag", 60)
    wait_for(lambda: samples(target)["penstock_mirror_source_up"] == 0, "the source's failure", 60)
    printed = target.mirror("status", status=1).stdout
    assert "the source cannot be read" in printed and "missing ACLs: unknown (at the source: no response)" in printed
    assert 'penstock_mirror_lag_seconds{topic="orders"}' not in samples(target) and "mirror_waiting" in failed_checks(target)

    target.mirror("promote", "orders", "--force", "--execute")
    await_state(target, "orders", "promoted")
    assert not target.get("/topics/orders")["mirrored"]
    target.stop()


def a_new_cluster_reports_only_lasting_failures_of_the_groups():
    """The first round of the groups' copy fails, because it has to create the topic of the offsets."""
    source = Broker("group-source", SMALL).start()
    source.cli("produce", "-t", "orders", stdin="one\n")
    assert groups_of(source).commit("billing", {("orders", 0): 1}) == 0
    target = Target(source, "group-target", SMALL, properties=QUICK).start()

    def has_copied_the_group() -> bool:
        report = mirror_report(target)
        assert "does not exist here yet" not in report["mirrorGroupsProblem"]
        return bool(report["mirrorGroups"])
    wait_for(has_copied_the_group, "a round with the group", 60)
    wait_for(lambda: status_lines(target)[0] == 0, "a good status", 60)
    source.stop()

    def names_the_failure() -> bool:
        mirror_report(target, refreshesMirror=True)
        return "the offsets of groups are not copied" in target.mirror("status", status=None).stdout
    wait_for(names_the_failure, "the second failure", 60)
    target.stop()


def a_compacted_copy_warns_while_the_source_is_away():
    source = Broker("table-source", SMALL).start()
    create(source.client(), "table", {"cleanup.policy": "compact", "delete.retention.ms": "20000"})
    assert source.client().produce("table", batch([b"a"], keys=[b"a"]))[0] == 0
    target = Target(source, "table-target", SMALL, properties=QUICK, http=True).start()
    assert not await_state(target, "table", "caught_up")["at_risk"] and "mirror_behind" not in failed_checks(target)
    source.stop()
    wait_for(lambda: {"mirror_behind", "mirror_waiting"} <= failed_checks(target), "the warning", 60)
    assert "table: the copy is behind by half of delete.retention.ms" in target.mirror("status", status=1).stdout
    assert target.get("/mirror")["copies"][0]["at_risk"]
    target.stop()


def missing_acls_and_users_are_named():
    source = Broker("secured-source", SECURED).start()
    create(source.client(), "t")
    reads = ("READ Topic t", "DESCRIBE_CONFIGS Topic t")
    grant(source.client(), "alice", *reads)
    grant(source.client(), "bob", "WRITE Topic t", "READ Topic t")
    for user in "carol", "dave":
        source.cli("users", "add", user, stdin="a long password\n")
    settings = mirror_settings(source.dir + ".properties", [source.port_of("USERS")], properties=LOGIN + QUICK)
    target = Broker("secured-target", SECURED + settings).start()
    grant(target.client(), "bob", "READ Topic t")
    target.cli("users", "add", "carol", stdin="a long password\n")
    await_copy(source, target, "t")
    printed = Target.mirror(target, "status", status=None).stdout
    for kind in "ACLs", "users":
        assert "missing %s: unknown (at the source: the mirror's user needs DESCRIBE on the cluster)" % kind in printed, printed

    grant(source.client(), "alice", *reads, "DESCRIBE Cluster")
    lines = [json.loads(line) for line in Target.mirror(target, "status", "-J", status=None).stdout.splitlines()]
    assert [line["operation"] for line in lines if line["type"] == "missing_acl" and line["principal"] == "User:bob"] == ["WRITE"]
    assert [line["user"] for line in lines if line["type"] == "missing_user"] == ["dave"]
    assert "  allow bob write topic t --host 127.0.0.1\n" in Target.mirror(target, "status", status=None).stdout

    grant(source.client(), "eve\x1b[2J", "READ Topic t")
    printed = Target.mirror(target, "status", status=None).stdout
    assert "eve" in printed and "\x1b" not in printed, printed

    try:
        raise AssertionError(TeamBroker.command_of(target, "bob", "mirror", "status"))
    except subprocess.CalledProcessError as refusal:
        assert "you need DESCRIBE on the cluster" in refusal.stderr and not refusal.stdout
    target.stop()
    source.stop()


def the_examples_of_the_help_work():
    source = Broker("example-source", SMALL).start()
    source.cli("produce", "-t", "orders", stdin="one\n")
    target = Target(source, "example-target", SMALL, properties=QUICK).start()
    await_copy(source, target, "orders")
    wait_for(lambda: status_lines(target)[0] == 0, "a good status", 60)
    examples = target.mirror("--help").stdout.split("Examples:\n")[1].replace("source.properties", target.dir + ".source.properties")
    environment = dict(os.environ, PENSTOCK_BROKER="127.0.0.1:%d" % target.port, PATH=os.path.abspath(BUILD) + ":" + os.environ["PATH"])
    for line in examples.splitlines():
        if " attach " in line:  # the broker offers the topic after its next look at the source
            wait_for(lambda: "would attach" in target.mirror("attach", "orders", status=None).stdout, "the offer", 60)
        done = subprocess.run(["bash", "-ec", line], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=180)
        assert done.returncode == 0, done
    target.stop()
    source.stop()


run(a_broker_without_a_mirror_says_so, each_state_reaches_the_operator, a_compacted_copy_warns_while_the_source_is_away,
    a_new_cluster_reports_only_lasting_failures_of_the_groups, missing_acls_and_users_are_named, the_examples_of_the_help_work)

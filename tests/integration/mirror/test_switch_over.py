#!/usr/bin/env -S PYTHONPATH=. python3
"""penstock mirror promote switches over when nothing can be lost, or when it is forced. penstock mirror attach is the way back."""
import json
import signal
import subprocess

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.groups import encode_subscription
from tests.harness.messages import ask
from tests.harness.mirroring import Target, assert_exact, await_copy, committed_records, end_offsets, mirror_settings
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, Promotion, copy_groups, groups_of, mirror_report, write
from tests.harness.teams import TeamBroker, grant
from tests.harness.transactions import Producer

POLICY_VIOLATION = 44
source = Broker("source", FAST_GROUPS).keep_port().start()
target = Target(source, settings=FAST_GROUPS, properties=FAST_SOURCE).share_producer_ids().keep_port().start()


def new_copy(topic: str, partitions: int = 1) -> None:
    create(source.client(), topic, partitions=partitions)
    write(source, topic, 10)
    await_copy(source, target, topic)


def setting_of(broker: Broker, topic: str) -> str:
    resource = {"resourceType": TOPIC, "resourceName": topic, "configurationKeys": ["penstock.mirror"]}
    return "".join(one["value"] for one in ask(broker.client(), "DescribeConfigs", 4, {"resources": [resource]})["results"][0]["configs"])


def is_closed(broker: Broker, topic: str) -> bool:
    return broker.client().produce(topic, batch([b"refused"]))[0] == POLICY_VIOLATION


def values(broker: Broker, topic: str, partition: int = 0) -> list[bytes]:
    return [one.value for one in committed_records(broker, topic, partition)]


def row_of(broker: Broker, topic: str) -> dict:
    rows = {(row["topic"], row["partitionIndex"]): row for row in mirror_report(broker)["mirrorPartitions"]}
    return rows.get((topic, 0), {"stopCause": "", "state": 0})


def a_plan_and_a_wrong_topic_change_nothing():
    assert "has no copies" in target.mirror("promote", *NOW, status=1).stderr
    new_copy("plan")
    create(target.client(), "own")
    assert "would promote plan" in target.mirror("promote").stdout
    assert "plan-0: is cut at offset 10" in target.mirror("promote", "--force").stdout
    assert "own is not a copy" in target.mirror("promote", "plan", "own", *NOW, status=1).stderr
    assert "no such topic" in target.mirror("promote", "plan", "absent", *NOW, status=1).stderr
    target.mirror("promote", "--force", *NOW, status=2)
    assert setting_of(target, "plan").startswith("copying:") and is_closed(target, "plan")


def a_planned_switch_waits_for_transactions_and_members():
    new_copy("orders", 2)
    there = groups_of(source)
    error, generation, _, _, member, _ = there.join("billing", offers=(("range", encode_subscription(["orders"])),), session=300000)
    assert error == 0 and there.sync("billing", generation, member)[0] == 0
    assert there.commit("billing", {("orders", 0): 3}, generation, member) == 0
    producer = Producer(source.client(), "pay", timeout_ms=600000)
    assert producer.send("orders", [b"debit"], 0)[0] == 0 and producer.send("orders", [b"credit"], 1)[0] == 0
    await_copy(source, target, "orders")
    assert "kafka-go and kafka-python" in target.mirror("promote", "orders").stderr
    promotion = Promotion(target.port, "orders", *NOW)
    assert "since offset 10" in promotion.waits_for("transaction")
    promotion.process.send_signal(signal.SIGINT)
    assert promotion.process.wait() == -signal.SIGINT and setting_of(target, "orders").startswith("copying:")

    assert producer.end() == 0
    promotion = Promotion(target.port, "orders", *NOW)
    assert "billing" in promotion.waits_for("members")
    target.restart()
    assert there.commit("billing", {("orders", 0): 9}, generation, member) == 0 and is_closed(target, "orders")
    assert there.leave("billing", member) == 0
    assert promotion.finish()[-1] == {"topic": "orders", "outcome": "promoted"}
    assert target.client().produce("orders", batch([b"new"], producer=(producer.id, 0, 0)))[0] == 0
    assert groups_of(target).committed("billing") == {("orders", 0): (9, "")}
    assert values(target, "orders")[10:] == [b"debit", b"new"] and values(target, "orders", 1) == [b"credit"]
    assert_exact(source, target, "orders", until=end_offsets(source, "orders"))
    assert "promoted orders" in target.mirror("promote", "orders", *NOW).stdout and is_closed(target, "plan")


def the_last_records_offsets_and_partitions_come_along():
    new_copy("busy")
    promotion = Promotion(target.port, "busy", "--execute", "--idle", "1h")
    promotion.waits_for("idle")
    write(source, "busy", 1)
    assert "busy-0" in promotion.waits_for("producer")
    promotion.process.kill()
    grown = ask(source.client(), "CreatePartitions", 2, {"topics": [{"name": "busy", "count": 2, "assignments": None}], "timeoutMs": 30000})
    assert grown["results"][0]["errorCode"] == 0
    write(source, "busy", 4, 1)
    write(source, "busy", 5)
    assert groups_of(source).commit("last", {("busy", 0): 16, ("busy", 1): 4}) == 0
    target.mirror("promote", "busy", *NOW)
    assert_exact(source, target, "busy")
    assert groups_of(target).committed("last") == {("busy", 0): (16, ""), ("busy", 1): (4, "")}


def an_interrupted_promotion_goes_on_without_the_source():
    new_copy("halfway")
    new_copy("lost")
    producer = Producer(source.client(), "open", timeout_ms=600000)
    assert producer.send("lost", [b"uncommitted"])[0] == 0
    await_copy(source, target, "lost")
    copy_groups(target)
    source.kill()
    assert alter(target.client(), TOPIC, "halfway", {"penstock.mirror": setting_of(target, "halfway").replace("copying", "promoting")})[0] == 0
    assert "would finish promoting halfway" in target.mirror("promote", "halfway").stdout and is_closed(target, "halfway")

    assert "run the command again" in target.mirror("promote", "lost", *NOW, "--timeout", "1s", status=1).stderr and is_closed(target, "lost")
    plan = target.mirror("promote", "lost", "--force")
    assert "lost-0: is cut at offset 11; the source was 0 records ahead" in plan.stdout and "groups may read records again" in plan.stderr
    assert "producer %d from offset 10 is open" % producer.id in plan.stdout
    lines = list(map(json.loads, target.mirror("promote", "lost", "--force", "--execute", "--json").stdout.splitlines()))
    cuts = [(line["is_cut"], line["cut_offset"], line["source_offset"], line["aborted"], line["transactions"]) for line in lines if "is_cut" in line]
    assert cuts == [(is_cut, 11, 11, 1, [{"producer_id": producer.id, "first_offset": 10}]) for is_cut in (False, True)]
    write(target, "lost", 1)
    assert values(target, "lost")[10:] == [b"v0"]

    target.restart()
    target.mirror("promote", "halfway", *NOW)
    assert write(target, "halfway", 1) == 10
    source.start()


def a_stopped_copy_needs_force():
    new_copy("gone")
    assert source.client().delete_topic("gone") == 0
    wait_for(lambda: row_of(target, "gone")["stopCause"], "the stop", 60)
    for arguments in (), NOW:
        assert "gone-0 has stopped" in target.mirror("promote", *arguments, status=1).stderr
    assert is_closed(target, "gone") and is_closed(target, "plan")
    assert "the copy has stopped" in target.mirror("promote", "gone", "--force", "--execute").stdout
    assert write(target, "gone", 1) == 10


def the_way_back_copies_only_new_records():
    def attach(broker: Broker) -> None:
        wait_for(lambda: "would attach trips" in Target.mirror(broker, "attach", status=None).stdout, "the other side's topic", 60)
        assert not setting_of(broker, "trips").startswith("copying:")
        Target.mirror(broker, "attach", "trips", "--execute")

    first = Broker("first", FAST_GROUPS).keep_port().start()
    create(first.client(), "trips")
    second = Target(first, "second", FAST_GROUPS, properties=FAST_SOURCE).keep_port().start()
    first.settings += mirror_settings(first.dir + ".properties", second, properties=FAST_SOURCE)
    first.stop()
    first.start()
    active, standby, expected = first, second, []
    for turn in range(4):
        producer = Producer(active.client(), "trip")
        expected.append(b"trip %d" % turn)
        assert producer.send("trips", expected[-1:])[0] == 0 and producer.end() == 0
        wait_for(lambda active=active: values(active, "trips") == expected, "the marker")
        end = end_offsets(active, "trips")[0]
        assert groups_of(active).commit("riders", {("trips", 0): end}) == 0
        assert groups_of(active).commit("replay", {("trips", 0): 1 - turn % 2}) == 0  # it was reset while the other side had no copy
        if turn > 0:
            attach(standby)
        await_copy(active, standby, "trips")
        assert "cannot be attached" in Target.mirror(active, "attach", "trips", status=1).stderr
        Target.mirror(standby, "promote", *NOW)
        assert values(standby, "trips") == expected and groups_of(standby).committed("riders") == {("trips", 0): (end, "")}
        assert groups_of(standby).committed("replay") == {("trips", 0): (1 - turn % 2, "")}
        active, standby = standby, active

    attach(standby)
    await_copy(active, standby, "trips")
    standby.stop()
    cut = write(active, "trips", 1)
    active.stop()
    Target.mirror(standby.start(), "promote", "--force", "--execute")
    write(standby, "trips", 7)
    assert groups_of(standby).commit("riders", {("trips", 0): cut + 7}) == 0
    active.start()
    wait_for(lambda: "the offsets %d to %d here" % (cut, cut) in Target.mirror(active, "attach", "--execute", status=1).stderr, "the refusal", 60)
    Target.mirror(active, "attach", "trips", "--force", "--execute")
    wait_for(lambda: row_of(active, "trips")["stopCause"] == "diverged", "the stop", 60)
    copy_groups(active)
    assert values(active, "trips") == [*expected, b"v0"] and groups_of(active).committed("riders") == {("trips", 0): (end, "")}
    first.stop()
    second.stop()


def the_commands_take_a_new_look_at_the_source():
    first = Broker("old", FAST_GROUPS).keep_port().start()
    second = Broker("new", FAST_GROUPS).keep_port().start()
    for broker, other, retention in (first, second, "-1"), (second, first, "5000000"):
        create(broker.client(), "namesake", {"retention.ms": retention})
        write(broker, "namesake", 3)
        broker.settings += mirror_settings(broker.dir + ".properties", other, "namesake" if broker is first else None)
        broker.restart()
    wait_for(lambda: "--force" in Target.mirror(first, "attach", "namesake", "--execute", status=1).stderr, "the refusal", 60)
    assert "no topic to attach" in Target.mirror(first, "attach", "--execute").stdout and not setting_of(first, "namesake")
    wait_for(lambda: "would attach" in Target.mirror(second, "attach", "--force", status=None).stdout, "the offer", 60)
    Target.mirror(second, "attach", "namesake", "--force", "--execute")
    assert "cannot be attached" in Target.mirror(first, "attach", "namesake", "--force", "--execute", status=1).stderr
    Target.mirror(second, "promote", "--force", "--execute")
    assert values(second, "namesake") == [b"v0", b"v1", b"v2"]

    create(first.client(), "early")
    producer = Producer(first.client(), "slow", timeout_ms=600000)
    assert producer.send("early", [b"open"])[0] == 0
    await_copy(first, second, "early")
    promotion = Promotion(second.port, *NOW, stderr=subprocess.PIPE)
    promotion.waits_for("transaction")
    for broker, topic in (second, "clash"), (first, "late"):
        create(broker.client(), topic)
        write(broker, topic, 2)
    create(first.client(), "clash")
    assert producer.end() == 0
    promotion.finish()
    assert "warning: clash: " in promotion.process.stderr.read()
    assert write(second, "late", 1) == 2
    first.stop()
    second.stop()


def only_an_administrator_promotes():
    def refusal() -> str:
        try:
            return guarded.command_of("bob", "mirror", "promote", "plan", *NOW)
        except subprocess.CalledProcessError as failure:
            return failure.stderr

    guarded = TeamBroker("guarded", mirror_settings(source.dir + ".guarded", source, "plan", FAST_SOURCE)).start()
    await_copy(source, guarded, "plan")
    rights = ["DESCRIBE Topic plan"]
    for missing, words in (("DESCRIBE_CONFIGS Topic plan", "DESCRIBE_CONFIGS on the topic"), ("DESCRIBE Cluster kafka-cluster", "DESCRIBE on the cluster"),
                           ("ALTER_CONFIGS Topic plan", "ALTER_CONFIGS on the topic"), ("ALTER Cluster kafka-cluster", "ALTER on the cluster")):
        grant(guarded.client(), "bob", *rights)
        assert words in refusal() and is_closed(guarded, "plan")
        rights.append(missing)
    grant(guarded.client(), "bob", *rights)
    assert "promoted plan" in refusal()
    guarded.stop()


run(a_plan_and_a_wrong_topic_change_nothing, a_planned_switch_waits_for_transactions_and_members, the_last_records_offsets_and_partitions_come_along,
    an_interrupted_promotion_goes_on_without_the_source, a_stopped_copy_needs_force, the_way_back_copies_only_new_records,
    the_commands_take_a_new_look_at_the_source, only_an_administrator_promotes)
target.stop()
source.stop()

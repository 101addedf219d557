#!/usr/bin/env -S PYTHONPATH=. python3
"""After a promotion, a filtered topic goes on with the first record that it lacks, or the command says why its link stays behind."""
import re

from tests.harness.admin import GROUP, TOPIC, alter, create, own_settings
from tests.harness.batches import batch, record
from tests.harness.messages import ask
from tests.harness.mirroring import Target, await_copy, committed_records, mirror_settings
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, promote_by_force_and_resume, resume_commands
from tests.harness.teams import TeamBroker, grant

COPY_OF, LETTERS_TO = "penstock.copy.of", "errors.deadletterqueue.topic.name"
PAUSED = "penstock.share.dead.letters.paused"
RESUME = ["configs", "set", "-t", "view", COPY_OF + "=orders"]
WIDEN = ["configs", "set", "-t", "view", "penstock.copy.filter=tag:a|b"]
LARGE = b"x" * 1000  # it waits until the filtered topic's limit is raised


def first_node(name: str, partitions: int = 1) -> Broker:
    node = Broker(name, FAST_GROUPS).keep_port()
    create(node.start().client(), "orders", {}, partitions)
    create(node.client(), "view", {COPY_OF: "orders", "max.message.bytes": "500"})
    send(node, b"first")
    return node


def tagged(value: bytes, tag: bytes) -> bytes:
    return batch([value], records=record(0, None, value, headers={"tag": tag}))


def send(node: Broker, value: bytes, partition: int = 0) -> list[bytes]:
    """Returns the values of the filtered topic, once it has this one."""
    assert node.client().produce("orders", tagged(value, b"a"), partition)[0] == 0
    return wait_for(lambda: value in (values := [one.value for one in committed_records(node, "view")]) and values, "the copy", 60)


def attach(node: Broker) -> None:
    wait_for(lambda: Target.mirror(node, "attach", "orders", "view", "--execute", status=None).returncode == 0, "the attach", 60)


def await_settings(node: Broker) -> None:
    wait_for(lambda: Target.mirror(node, "status", "--max-lag", "0s", status=None).returncode == 0, "the settings", 60)


def switch(active: Broker, standby: Broker | str, *, is_forced: bool = False) -> Broker:
    """Stops `active`, and returns the promoted node. `standby` is a stopped node, or the name of a new one."""
    node = Broker(standby, FAST_GROUPS).keep_port() if isinstance(standby, str) else standby
    node.settings = [one for one in node.settings if not one.startswith("penstock.mirror.")]
    node.settings += mirror_settings(node.dir + ".properties", active, properties=FAST_SOURCE)
    node.start()
    if node is standby:
        attach(node)
    await_copy(active, node, "orders", "view")
    if is_forced:
        await_settings(node)
        active.stop()
        promote_by_force_and_resume(node)
    else:
        Target.mirror(node, "promote", *NOW)
        active.stop()
    return node


def fail_over_while_behind(active: Broker, standby: Broker | str, partition: int) -> None:
    assert active.client().produce("orders", batch([LARGE]), partition)[0] == 0
    node = switch(active, standby, is_forced=True)
    assert alter(node.client(), TOPIC, "view", {"max.message.bytes": "5000"})[0] == 0
    assert send(node, b"last", partition) == [b"first", LARGE, b"last"]
    node.stop()


def a_source_partition_without_copies_is_not_skipped():
    fail_over_while_behind(first_node("wide", 2), "wide-standby", 1)


def the_way_back_skips_nothing():
    home = first_node("home")
    fail_over_while_behind(switch(home, "away"), home, 0)


def the_copies_of_a_third_cluster_are_not_repeated():
    a = first_node("a")
    b = switch(a, "b")
    send(b, b"second")
    c = switch(switch(b, a), "c")
    assert send(c, b"last") == [b"first", b"second", b"last"]
    c.stop()


def the_copies_of_a_third_cluster_are_not_repeated_from_several_partitions():
    first = first_node("narrow", 2)
    send(first, b"second")
    send(first, b"third", 1)
    second = switch(first, "narrow-second")
    node = standby_of(second, "narrow-third")
    promote_without_link(node, "its position in a partition", "--idle", "0s")
    second.stop()
    node.cli(*RESUME)
    assert send(node, b"last") == [b"first", b"second", b"third", b"last"]
    node.stop()


def a_failover_right_after_an_attach_keeps_the_link():
    old = first_node("old")
    new = switch(old, "new")
    old.settings += mirror_settings(old.dir + ".properties", new)
    attach(old.start())
    new.kill()
    promote_by_force_and_resume(old)
    assert own_settings(old.client(), TOPIC, "view").get(COPY_OF) == "orders"
    assert send(old, b"last") == [b"first", b"last"]
    old.stop()


def standby_of(active: Broker, name: str) -> Target:
    node = Target(active, name, FAST_GROUPS, properties=FAST_SOURCE).start()
    await_copy(active, node, "orders", "view")
    await_settings(node)
    return node


def promote_without_link(node: Target, reason: str, *arguments: str) -> None:
    plan, result = (node.mirror("promote", *arguments, *more).stderr for more in ([], ["--execute"]))
    assert COPY_OF not in own_settings(node.client(), TOPIC, "view")
    assert "of the topic view: " + reason in plan and "of the topic view: " + reason in result
    assert RESUME in resume_commands(plan)


def paused_groups(node: Target) -> list[str]:
    return re.findall(r"dead letters of the group (\S+) may be written", node.mirror("promote").stderr)


def a_link_that_the_source_has_stopped_stays_behind():
    source = TeamBroker("strict", FAST_GROUPS).start()
    admin, alice = source.client(120), source.client_of("alice")
    create(admin, "orders")
    create(admin, "dlq.all", {"errors.deadletterqueue.group.enable": "true"})
    grant(admin, "alice", "READ Topic orders", "ALL Topic view", "WRITE Topic dlq.all", "ALL Group view")
    for user, name, origin in (alice, "view", "orders"), (admin, "allowed", "view"):
        create(user, name, {COPY_OF: origin, "penstock.copy.filter": "tag:a"})
        assert alter(user, GROUP, name, {LETTERS_TO: "dlq.all"})[0] == 0
    node = standby_of(source, "strict-standby")
    grant(admin, "alice", "ALL Topic view")
    source.await_status("view", "copy", problem="may not read its source")
    for value, tag in (b"other", b"b"), (b"withheld", b"a"):
        assert admin.produce("orders", tagged(value, tag))[0] == 0
    await_copy(source, node, "orders", "allowed", "dlq.all")
    wait_for(lambda: node.mirror("promote").stderr.count("the source has stopped") == 1 and paused_groups(node) == ["view"], "the warnings", 60)
    source.stop()
    promote_without_link(node, "the source has stopped", "--force")
    assert not committed_records(node, "view") and COPY_OF not in own_settings(node.client(), TOPIC, "allowed")
    for group in "view", "allowed":
        assert own_settings(node.client(), GROUP, group) == {LETTERS_TO: "dlq.all", PAUSED: "true"}
    assert alter(node.client(), TOPIC, "view", {COPY_OF: "orders"})[0] == 0
    assert [one.value for one in wait_for(lambda: committed_records(node, "view"), "the copy", 60)] == [b"withheld"]
    node.stop()


def a_hidden_group_with_a_stopped_link_holds_back_no_other():
    """The mirror's user may read the settings of both groups, but may describe only one."""
    source = TeamBroker("hiding", FAST_GROUPS).start()
    admin = source.client(120)
    create(admin, "dlq.all", {"errors.deadletterqueue.group.enable": "true"})
    grant(admin, "alice", "WRITE Topic dlq.all", "ALL Group hidden")
    for user, group in (source.client_of("alice"), "hidden"), (admin, "visible"):
        assert alter(user, GROUP, group, {LETTERS_TO: "dlq.all"})[0] == 0
    grant(admin, "alice", "ALL Group hidden")
    grant(admin, "bob", "ALL Topic dlq.all", "ALL Group visible", "DESCRIBE_CONFIGS Group hidden", "ALL Cluster kafka-cluster")
    login = "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=bob", "sasl.password=secret"
    node = Target([source.port_of("USERS")], "hiding-standby", FAST_GROUPS, properties=(*FAST_SOURCE, *login)).start()
    await_copy(source, node, "dlq.all")
    wait_for(lambda: paused_groups(node) == ["hidden"], "the warning", 60)
    node.mirror("promote", *NOW)
    assert own_settings(node.client(), GROUP, "visible") == {LETTERS_TO: "dlq.all"} and PAUSED in own_settings(node.client(), GROUP, "hidden")
    node.stop()
    source.stop()


def a_link_stays_behind_if_the_mirror_has_missed_the_deleted_copies():
    source = first_node("emptied")
    away = standby_of(source, "away-meanwhile")
    away.stop()
    send(source, b"second")
    present = standby_of(source, "present")
    assert source.client().delete_records("view", 2)[0] == 0
    late = standby_of(source, "late")
    promote_without_link(late, "the mirror has missed", "--idle", "0s")
    for node in away.start(), present:
        wait_for(lambda node=node: node.client().list_offset("view", -2)[2] == 2, "the deletion", 60)
    source.stop()
    promote_without_link(away, "the mirror has missed", "--force")
    present.stop()
    promote_by_force_and_resume(present.start())
    assert send(present, b"last") == [b"last"]
    for node in away, present, late:
        node.stop()


def a_link_stays_behind_while_the_topic_that_it_reads_is_a_copy():
    source = switch(first_node("earliest"), "early")  # so the last copy is a third cluster's
    node = standby_of(source, "early-standby")
    promote_without_link(node, "that topic is still a copy", "view", "--idle", "0s")
    send(source, b"second")
    node.mirror("promote", "orders", *NOW)
    source.stop()
    assert alter(node.client(), TOPIC, "view", {COPY_OF: "orders"})[0] == 0
    assert send(node, b"last") == [b"first", b"second", b"last"]
    node.stop()


def a_link_is_carried_over_after_the_topic_that_it_reads():
    source = first_node("in-order")
    node = standby_of(source, "in-order-standby")
    for topic in "orders", "view":
        node.mirror("promote", topic, *NOW)
    source.stop()
    assert send(node, b"last") == [b"first", b"last"]
    node.stop()


def a_stop_that_the_mirror_has_not_seen_lasts():
    """In two cases a forced promotion is interrupted after the cut, and finished without --force."""
    source = first_node("unseen")
    forced, unreached, reached = nodes = [standby_of(source, "unseen-%d" % index) for index in range(3)]
    for node in unreached, reached:
        resource = {"resourceType": TOPIC, "resourceName": "view", "configurationKeys": ["penstock.mirror"]}
        value = ask(node.client(), "DescribeConfigs", 4, {"resources": [resource]})["results"][0]["configs"][0]["value"]
        node.mirror("promote", "orders", *NOW)
        assert alter(node.client(), TOPIC, "view", {"penstock.mirror": value.replace("copying", "promoting")})[0] == 0
    for node in nodes:
        node.stop()
    source.cli("configs", "delete", "-t", "view", COPY_OF)
    reached.start().mirror("promote", *NOW)
    source.stop()
    promote_without_link(forced.start(), "the source may have stopped", "--force")
    assert RESUME in resume_commands(unreached.start().mirror("promote", *NOW).stderr)
    for node in nodes:
        assert COPY_OF not in own_settings(node.client(), TOPIC, "view")
        node.stop()


def withhold_a_record(source: Broker) -> Broker:
    source.cli("configs", "set", "-t", "view", "penstock.copy.filter=tag:a")
    # Both records are in one batch, so the copy of the first shows that the second was examined.
    records = record(0, None, b"second", headers={"tag": b"a"}) + record(1, None, b"withheld", headers={"tag": b"b"})
    assert source.client().produce("orders", batch([b"second", b"withheld"], records=records))[0] == 0
    wait_for(lambda: len(committed_records(source, "view")) == 2, "the copy", 60)
    return source


def no_switch_applies_a_new_filter_to_withheld_records():
    source = withhold_a_record(first_node("changed"))
    source.cli(*WIDEN)
    node = switch(switch(source, "changed-second").restart(), "changed-third", is_forced=True).restart()
    assert send(node, b"last") == [b"first", b"second", b"last"]
    node.stop()


def a_filter_that_is_changed_before_the_topic_resumes_gets_no_withheld_record():
    source = withhold_a_record(first_node("corrected"))
    assert source.client().produce("orders", tagged(LARGE, b"a"))[0] == 0
    for name, commands in ("together", [WIDEN + RESUME[-1:]]), ("twice", [WIDEN, [*WIDEN[:-1], WIDEN[-1] + "|c"], RESUME]):
        node = standby_of(source, "corrected-" + name)
        node.mirror("promote", "--force", "--execute")
        for command in commands:
            node.restart().cli(*command, "max.message.bytes=5000")
        assert send(node, b"last") == [b"first", b"second", LARGE, b"last"]
        node.stop()
    source.stop()


def a_link_whose_topic_the_source_has_deleted_gets_no_withheld_record():
    """Without that topic, the source cannot say where the wider filter begins."""
    source = withhold_a_record(first_node("orphaned"))
    source.cli(*WIDEN)
    node = standby_of(source, "orphaned-standby")
    source.cli("topics", "delete", "orders")
    wait_for(lambda: "the source does not tell" in node.mirror("promote", "--force").stderr, "the warning", 60)
    source.stop()
    promote_by_force_and_resume(node)
    assert send(node, b"last") == [b"first", b"second", b"last"]
    node.stop()


run(a_link_whose_topic_the_source_has_deleted_gets_no_withheld_record, a_filter_that_is_changed_before_the_topic_resumes_gets_no_withheld_record,
    a_stop_that_the_mirror_has_not_seen_lasts, no_switch_applies_a_new_filter_to_withheld_records,
    a_source_partition_without_copies_is_not_skipped, the_way_back_skips_nothing, the_copies_of_a_third_cluster_are_not_repeated,
    a_failover_right_after_an_attach_keeps_the_link, a_link_that_the_source_has_stopped_stays_behind,
    a_hidden_group_with_a_stopped_link_holds_back_no_other,
    a_link_stays_behind_if_the_mirror_has_missed_the_deleted_copies, a_link_stays_behind_while_the_topic_that_it_reads_is_a_copy,
    a_link_is_carried_over_after_the_topic_that_it_reads, the_copies_of_a_third_cluster_are_not_repeated_from_several_partitions)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Delayed delivery, filtered topics and TTL through changes of leader at the dangerous points, and extra settings with controllers.

Arguments select the scenarios whose names contain them."""
import glob
import os
import subprocess
import sys

from tests.cluster.loads.relay import DERIVED, EXPIRING, NAMED, TARGET, WAITING, Load, alter_topic, first_offset, records_of
from tests.cluster.nodes import CLUSTER_ID, free_ports
from tests.cluster.testbed import BROKERS, SETTINGS as BROKER_SETTINGS, Testbed, sanitizer_reports
from tests.harness.admin import BROKER, GROUP, TOPIC, alter, own_settings
from tests.harness.batches import Sent, batch_of
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run
from tests.harness.permissions import CALLER, SETTINGS, creation
from tests.harness.relaying import HOUR, at, cancel, named, now_ms, scheduled, values
from tests.integration.relay.test_derived_topics import check_added_partitions
from tests.integration.relay.test_extra_configs import SCENARIOS
from tests.integration.relay.test_groups_command import check_figures, groups


def chain(name: str, waiting_on: int, target_on: int, copy_on: int) -> None:
    """Records go from NAME-later to NAME, and from there to NAME-copy."""
    for topic, settings, leader in ((name, {}, target_on), (name + "-later", {"penstock.deliver.to": name}, waiting_on),
                                    (name + "-copy", {"penstock.copy.of": name}, copy_on)):
        bed.routes.create_topic(topic, 1, 3, settings)
        bed.make_leader(leader, topic)
    deliver(name, b"first")


def place(topic: str, replicas: list[list[int]], settings: dict[str, str]) -> None:
    """Creates a topic with these replicas for each partition."""
    bed.wait(lambda: bed.routes.create(topic, replicas, {"min.insync.replicas": "1", **settings}, timeout_ms=5000, may_exist=True), "the topic " + topic)


def send(topic: str, records: list[Sent], partition: int = 0, **more: object) -> int:
    """There is one attempt, so call it only while the leader is settled."""
    bed.wait(lambda: bed.routes.to(bed.routes.leader(topic, partition)).list_offset(topic, -1, partition)[0] == 0, "the leader of " + topic)
    error, offset = bed.routes.to(bed.routes.leader(topic, partition)).produce(topic, batch_of(records, **more), partition)
    assert error == 0, error
    return offset


def arrived(topic: str, last: bytes) -> list[bytes]:
    return bed.wait(lambda: (lambda found: last in found and found)(values(records_of(bed.routes, topic, 0))), "%r in %s" % (last, topic))


def deliver(name: str, value: bytes) -> list[bytes]:
    """Returns the target's values up to this one, which the copy must have too."""
    send(name + "-later", [at(value, 0)])
    found = arrived(name, value)
    assert arrived(name + "-copy", value) == found
    return found


def has_announced(node_id: int, topic: str, end_offset: int) -> bool:
    return bed.routes.to(node_id).list_offset(topic, -1)[2] >= end_offset


def register_absent_broker(node_id: int, own_features: list[str]) -> int:
    """The broker stays fenced. Returns the error code."""
    kafka = [name + ".version" for name in ("metadata", "kraft", "transaction", "group", "eligible.leader.replicas", "share")]
    return ask(Client(bed.cluster.ports[0], 120), "BrokerRegistration", 4, {
        "brokerId": node_id, "clusterId": CLUSTER_ID, "incarnationId": "i%020dA" % node_id, "logDirs": ["d%020dA" % node_id],
        "listeners": [{"name": "PLAINTEXT", "host": "127.0.0.1", "port": free_ports(1)[0]}], "rack": None,
        "features": [{"name": name, "maxSupportedVersion": 100} for name in kafka + own_features]})["errorCode"]


def a_changed_filter_and_a_stop_outlast_a_change_of_leader() -> None:
    def tagged(*texts: bytes) -> list[Sent]:
        return [Sent(text, [("tag", text[:1])]) for text in texts]

    place("tags", [[1]], {})
    place("tags-copy", [[2, 3]], {"penstock.copy.of": "tags", "penstock.copy.filter": "tag:a", "max.message.bytes": "1000"})
    send("tags", tagged(b"a1", b"b withheld"))
    arrived("tags-copy", b"a1")
    assert alter(bed.daemons[3].client(120), TOPIC, "tags-copy", {"penstock.copy.filter": "tag:a|b"})[0] == 0
    bed.make_leader(3, "tags-copy")
    send("tags", tagged(b"a2", b"b1", b"a" * 2000))
    assert arrived("tags-copy", b"b1") == [b"a1", b"a2", b"b1"]
    bed.wait(lambda: "stopped: a record is too large" in bed.daemons[1].cli("topics", "describe", "tags-copy"), "the leader's problem")


def records_move_only_when_all_replicas_are_upgraded() -> None:
    """Broker 9 registers as an earlier release does, and then as this one."""
    def is_held() -> bool:
        return any("topic=mixed-later" in line and "upgrade it" in line for one in bed.daemons.values() for line in one.text().splitlines())

    def has_moved() -> bool:
        return bed.routes.to(bed.routes.leader("mixed-later", 0)).list_offset("mixed-later", -2)[2] > 0
    assert register_absent_broker(9, []) == 0
    place("mixed", [[1]], {})
    place("mixed-later", [[1, 2, 9]], {"penstock.deliver.to": "mixed", "segment.ms": str(HOUR), "retention.ms": "-1"})
    send("mixed-later", [at(b"far", now_ms() + HOUR), at(bytes(20000), 0)], timestamp=now_ms() - 10 * HOUR)
    arrived("mixed", bytes(20000))
    assert alter(bed.routes.to(1), TOPIC, "mixed-later", {"retention.ms": str(HOUR)})[0] == 0
    bed.wait(lambda: is_held() or has_moved(), "the decision")
    assert not has_moved()
    assert register_absent_broker(9, ["penstock.moved.records"]) == 0
    bed.wait(has_moved, "the move")
    assert bed.routes.to(1).delete_topic("mixed-later") == 0
    assert ask(bed.routes.to(1), "UnregisterBroker", 0, {"brokerId": 9})["errorCode"] == 0


def a_condition_needs_brokers_that_know_its_operators() -> None:
    """Broker 9 registers as 1.0.0 does, which would give the group every record, and then as this release."""
    def set_filter(text: str) -> tuple:
        return alter(bed.routes.to(1), GROUP, "picky", {"penstock.share.filter": text})

    earlier = ["penstock.moved.records", "penstock.mirroring"]
    assert register_absent_broker(9, earlier) == 0
    bed.wait(lambda: set_filter("key in ('a', '%d')" % now_ms())[0] != 0, "the registration")
    for text in "key not between 'a' and 'b'", "header.tag is null", ":key = 'a:1' or key <> 'b'":
        assert "broker 9" in set_filter(text)[1], text
    assert set_filter("key != 'a <> b' and not header.in exists")[0] == set_filter("tag:in|between")[0] == 0
    assert register_absent_broker(9, [*earlier, "penstock.sql.conditions"]) == 0
    bed.wait(lambda: set_filter("key in ('a', 'b')")[0] == 0, "the upgrade")
    assert alter(bed.routes.to(1), GROUP, "picky", {"penstock.share.filter": None})[0] == 0  # a later scenario lists the groups that have settings
    assert ask(bed.routes.to(1), "UnregisterBroker", 0, {"brokerId": 9})["errorCode"] == 0


def a_new_leader_does_not_repeat_the_batch_that_the_old_one_has_sent() -> None:
    """The old leader cannot write that the batch has arrived."""
    chain("sent", 1, 2, 3)
    bed.wait(lambda: has_announced(1, "sent-later", 3), "the progress record after the first batch")
    offset = send("sent-later", [at(b"cancelled", now_ms() + HOUR), at(b"waiting", now_ms() + HOUR)])
    bed.daemons[1].expected = False
    bed.daemons[1].fail("pwritev", "/sent-later-0/*.log", "KILL", 2)
    send("sent-later", [cancel(offset), at(b"in doubt", 0)])
    bed.wait(lambda: not bed.daemons[1].is_alive(), "the kill")
    bed.daemons[1].work()
    bed.routes.forget()
    assert arrived("sent", b"in doubt") == [b"first", b"in doubt"]
    bed.start(1)
    bed.wait_until_in_sync()
    bed.make_leader(3, "sent-later")
    assert deliver("sent", b"last") == [b"first", b"in doubt", b"last"]


def the_late_request_of_an_old_leader_is_a_duplicate() -> None:
    """Its request is held up on the network until the new leader has delivered more batches than a log remembers of one producer."""
    chain("late", 1, 2, 3)
    bed.links[1, 2].drop()
    offset = send("late-later", [at(b"held up", 0)])
    bed.wait(lambda: has_announced(1, "late-later", offset + 2), "the announcement")
    assert values(records_of(bed.routes, "late", 0)) == [b"first"]
    bed.make_leader(3, "late-later")
    assert arrived("late", b"held up") == [b"first", b"held up"]
    more = [b"%d" % number for number in range(6)]
    for value in more:
        deliver("late", value)
    bed.links[1, 2].mend()
    bed.wait_until_in_sync()
    bed.make_leader(1, "late-later")  # its next request follows the late one on the same connection
    assert deliver("late", b"last") == [b"first", b"held up", *more, b"last"]


def a_late_request_does_not_reach_a_new_topic_with_the_name_of_its_target() -> None:
    def target_ends_at(offset: int) -> bool:
        error, _, end = bed.routes.to(2).list_offset("reborn", -1)[:3]
        return (error, end) == (0, offset)
    place("reborn", [[2]], {})
    bed.routes.create_topic("reborn-later", 1, 3, {"penstock.deliver.to": "reborn"})
    bed.make_leader(1, "reborn-later")
    send("reborn-later", [at(b"first", 0)])
    bed.wait(lambda: has_announced(1, "reborn-later", 3), "the progress record after the first batch")
    bed.links[1, 2].drop()
    offset = send("reborn-later", [at(b"held up", 0)])
    bed.wait(lambda: has_announced(1, "reborn-later", offset + 2), "the announcement")
    bed.make_leader(3, "reborn-later")
    bed.wait(lambda: has_announced(3, "reborn-later", offset + 3), "the new leader to confirm the batch")
    assert bed.daemons[2].client(120).delete_topic("reborn") == 0
    place("reborn", [[2]], {})
    bed.wait(lambda: target_ends_at(0), "the new target's leader")
    bed.links[1, 2].mend()
    bed.wait_until_in_sync()
    bed.make_leader(1, "reborn-later")  # its next request follows the late one on the same connection
    send("reborn-later", [at(b"last", 0)])
    assert arrived("reborn", b"last") == [b"last"]


def a_batch_whose_response_is_lost_is_not_repeated_to_the_next_leader_of_the_target() -> None:
    """Broker 3 does not fetch, so the target's leader has the batch but cannot acknowledge it."""
    chain("lost", 1, 2, 2)
    bed.links[3, 2].drop()
    send("lost-later", [at(b"unacknowledged", 0)])
    (segment,) = glob.glob(os.path.join(bed.daemons[1].dir, "*/lost-0/*.log"))
    bed.wait(lambda: b"unacknowledged" in open(segment, "rb").read(4096), "broker 1 to replicate the batch")
    bed.kill(2)
    bed.links[3, 2].mend()
    bed.routes.forget()
    arrived("lost-copy", b"unacknowledged")
    bed.start(2)
    bed.wait_until_in_sync()
    assert deliver("lost", b"last") == [b"first", b"unacknowledged", b"last"]


def a_derived_topic_skips_what_a_remote_source_has_deleted() -> None:
    bed.routes.create_topic("trimmed", 1, 3)
    bed.make_leader(1, "trimmed")
    send("trimmed", [Sent(b"deleted", []), Sent(b"kept", [])])
    bed.routes.ask(1, "DeleteRecords", 2, {"timeoutMs": 5000, "topics": [{"name": "trimmed", "partitions": [{"partitionIndex": 0, "offset": 1}]}]})
    place("rest", [[2]], {"penstock.copy.of": "trimmed"})
    assert arrived("rest", b"kept") == [b"kept"]


def stop(node_id: int) -> None:
    bed.stop(node_id)
    bed.routes.forget()


def records_after_an_unclean_election_are_copied() -> None:
    """The new leader lacks the end of one leader epoch and all of another. It has passed the lost offsets when the copy next asks."""
    def elect_uncleanly() -> bool:
        bed.routes.ask(2, "ElectLeaders", 1, {"electionType": 1, "timeoutMs": 5000, "topicPartitions": [{"topic": "forked", "partitions": [0]}]})
        return bed.routes.leader("forked", 0) == 2
    place("forked", [[1, 2]], {})
    place("forked-copy", [[3]], {"penstock.copy.of": "forked"})
    old, new = [b"kept", b"lost", b"lost too"], [b"%d" % number for number in range(4)]
    send("forked", [Sent(old[0], [])])
    stop(2)
    send("forked", [Sent(old[1], [])])
    stop(1)
    bed.start(1)
    send("forked", [Sent(old[2], [])])
    assert arrived("forked-copy", old[2]) == old
    stop(3)
    stop(1)
    bed.start(2)
    bed.wait(elect_uncleanly, "the unclean election")
    assert send("forked", [Sent(value, []) for value in new]) == 1
    bed.start(1, 3)
    assert arrived("forked-copy", new[-1]) == old + new
    bed.wait_until_in_sync()


def records_wait_while_the_target_has_no_leader() -> None:
    place("offline", [[3]], {})
    place("offline-later", [[1]], {"penstock.deliver.to": "offline"})
    send("offline-later", [at(b"first", 0)])
    arrived("offline", b"first")
    stop(3)
    send("offline-later", [at(b"waits", 0)])
    bed.wait(lambda: "relay.blocked topic=offline-later" in bed.daemons[1].text(), "the warning")
    bed.start(3)
    assert arrived("offline", b"waits") == [b"first", b"waits"]
    bed.wait_until_in_sync()


def each_leader_hides_expired_records_and_each_follower_has_them() -> None:
    """Broker 3 is down while they are written, so it has to fetch records that have expired."""
    place("aged", [[1, 2, 3]], {"penstock.ttl.ms": str(2 * HOUR)})
    stop(3)
    for hours in (4, 3, 1, 0):
        send("aged", [Sent(b"%d" % hours, [])], timestamp=now_ms() - hours * HOUR)
    bed.start(3)
    bed.wait_until_in_sync()
    for node_id in (3, 2, 1):
        bed.make_leader(node_id, "aged")
        bed.wait(lambda: first_offset(bed.routes, node_id, "aged") == 2, "broker %d to hide two batches" % node_id)
    bed.make_leader(3, "aged")
    bed.wait(lambda: alter_topic(bed.routes, "aged", {"penstock.ttl.ms": "-1"}), "the end of the TTL")
    assert arrived("aged", b"4") == [b"4", b"3", b"1", b"0"]


def any_broker_leads_the_groups_command_to_all_waiting_partitions() -> None:
    place("shown", [[2], [3], [1]], {})
    place("shown.later", [[1], [2], [3]], {"penstock.deliver.to": "shown"})
    bed.wait_until_in_sync()
    check_figures((daemon.port for daemon in bed.daemons.values()), lambda partition, records: send("shown.later", records, partition))


def await_figures(node_id: int, **wanted: object) -> dict:
    """A text stands for every text that contains it."""
    def matches() -> dict:
        found = bed.daemons[node_id].get("/topics/summed-later")["delivery"]
        assert found and all(value in (found[key] or "") if isinstance(value, str) else found[key] == value for key, value in wanted.items()), found
        return found
    return bed.wait(matches, "broker %d to show %s" % (node_id, wanted))


def the_json_api_of_any_broker_sums_all_waiting_partitions() -> None:
    """Broker 1 leads no partition, and broker 2 leads two."""
    place("summed", [[2]], {})
    place("summed-later", [[2], [3], [2]], {"penstock.deliver.to": "summed"})
    due = now_ms() + 1000 * HOUR
    for partition, (first_due, hours_late) in enumerate(((due + 1, 1), (due, 5), (due + 2, 3))):
        send("summed-later", [at(b"waits", first_due)] * (1 << partition) + [at(b"late", now_ms() - hours_late * HOUR)], partition)
    whole = {"partitions": 3, "waiting": 7, "delivered": 3, "next_due_ms": due, "problem": None}
    for node_id in BROKERS:
        assert await_figures(node_id, **whole)["lateness_ms"] // HOUR == 5
        assert bed.daemons[node_id].get("/topics/summed")["delivery"] is None
    unknown = {"partitions": 2, "waiting": None, "delivered": 2, "next_due_ms": None, "lateness_ms": None}
    bed.links[1, 3].drop()
    await_figures(1, **unknown, problem="broker 3 does not respond")
    await_figures(2, **whole)
    bed.links[1, 3].mend()
    await_figures(1, **whole)
    stop(3)
    await_figures(1, **unknown, problem="partition 1 has no leader")
    assert bed.daemons[2].client(120).delete_topic("summed") == 0
    assert "partition 1 has no leader" in await_figures(1, problem="target topic does not exist")["problem"]
    bed.start(3)
    await_figures(1, partitions=3, waiting=7, problem="target topic does not exist")
    bed.wait_until_in_sync()
    bed.routes.ask(1, "CreateAcls", 3, {"creations": [creation("ALL Topic summed-later", CALLER)]})
    bed.wait(lambda: bed.daemons[1].ask("GET", "/topics/summed-later")[0] == 403, "the refusal of all other callers")


def any_broker_lists_and_changes_scheduled_records() -> None:
    """Broker 1 has no replica."""
    place("listed", [[2]], {})
    place("listed-later", [[2, 3], [3, 2]], {"penstock.deliver.to": "listed"})
    for partition, name in ((0, b"a"), (0, b"b"), (1, b"c")):
        send("listed-later", [named(name, now_ms() + HOUR)], partition)
    for daemon in bed.daemons.values():
        bed.wait(lambda: [one["id"] for one in scheduled(daemon, "listed-later", limit=1)] == ["a", "b", "c"], "the list")
    assert bed.daemons[1].ask("POST", "/topics/listed-later/scheduled/cancel", {"id": "a"})[0] == 200
    bed.daemons[1].cli("scheduled", "reschedule", "listed-later", "c", "--delay", "0s")
    assert arrived("listed", b"c") == [b"c"]
    bed.make_leader(3, "listed-later")
    bed.wait(lambda: [scheduled(bed.daemons[1], "listed-later", id=name)[0]["state"] for name in "abc"] == ["cancelled", "waiting", "delivered"],
             "the states at the new leader")


def alter_at_controller(settings: dict[str, str | None]) -> None:
    controller = Client(bed.cluster.ports[0], 60)
    assert alter(controller, BROKER, "", settings)[0] == 0
    controller.close()


def store_unchecked(settings: dict[tuple[str, str], str | None]) -> None:
    """Sends the settings, by topic and name, straight to the controller."""
    def key(topic: str, name: str) -> str:
        found = bed.routes.ask_any("Metadata", 12, {"topics": [{"name": topic}]})["topics"][0]
        assert found["errorCode"] == 0, found
        return "penstock.config.topic.%s.%s" % (found["topicId"], name)
    alter_at_controller(bed.wait(lambda: {key(*setting): value for setting, value in settings.items()}, "the topics' ids"))


def await_line(*words: str) -> None:
    bed.wait(lambda: any(all(word in line for word in words) for line in bed.daemons[1].text().splitlines()), "a line with %s" % (words,))


def invalid_settings_from_a_controller_hold_the_records() -> None:
    """Their defaults would let retention delete waiting records, deliver them early, and copy what the filter keeps out."""
    brief = {"retention.ms": "1", "segment.ms": "1"}
    for topic, settings in (("held", {}), ("held-to", {"penstock.deliver.to": "held", **brief}),
                            ("held-delay", {"penstock.deliver.to": "held", "penstock.deliver.delay.ms": str(1000 * HOUR)}),
                            ("held-filter", {"penstock.copy.of": "held", "penstock.copy.filter": "tag:public"}), ("held-of", {}), ("witness", brief)):
        place(topic, [[1]], settings)
    invalid = {("held-to", "penstock.deliver.to"): "__consumer_offsets", ("held-delay", "penstock.deliver.delay.ms"): "soon",
               ("held-filter", "penstock.copy.filter"): "public", ("held-of", "penstock.copy.of"): "__consumer_offsets",
               ("held", "penstock.ttl.ms"): "1s", ("__consumer_offsets", "penstock.deliver.to"): "held"}
    bed.wait(lambda: bed.routes.coordinator("any", 0), "the topic __consumer_offsets")
    before = bed.daemons[1].text().count("configs.ignored topic=")
    store_unchecked(invalid)
    for topic, name in invalid:
        await_line("configs.ignored topic=%s name=%s " % (topic, name))
    for topic in ("held-to", "held-delay", "held-filter", "held-of"):
        await_line("relay.blocked topic=%s " % topic, "invalid")
    send("held-to", [at(b"kept", 0)], timestamp=1000)
    send("held-delay", [Sent(b"early", [])])
    send("held", [Sent(b"private", [])], timestamp=now_ms() - HOUR)
    for offset in (1, 2):  # two passes of retention
        send("witness", [Sent(b"v", [])], timestamp=1000)
        bed.wait(lambda: bed.routes.to(1).list_offset("witness", -2)[2] == offset, "retention")
    store_unchecked({("witness", "penstock.ttl.ms"): "5"})
    bed.wait(lambda: own_settings(bed.routes.to(1), TOPIC, "witness").get("penstock.ttl.ms"), "a valid setting")
    assert bed.daemons[1].text().count("configs.ignored topic=") == before + len(invalid)
    store_unchecked({**dict.fromkeys(invalid), ("held-to", "penstock.deliver.to"): "held", ("held-filter", "penstock.copy.filter"): "tag:public",
                     ("held-delay", "penstock.deliver.delay.ms"): str(1000 * HOUR)})
    assert arrived("held", b"kept") == [b"private", b"kept"]
    send("held", [Sent(b"public", [("tag", b"public")])])
    assert arrived("held-filter", b"public") == [b"public"] and records_of(bed.routes, "held-of", 0) == []


def dead_letters_wait_while_the_name_of_their_topic_is_invalid() -> None:
    port, name = bed.daemons[1].port, "errors.deadletterqueue.topic.name"
    place("jobs", [[1]], {})
    place("dlq.jobs", [[1]], {"errors.deadletterqueue.group.enable": "true"})
    alter_at_controller({"penstock.config.group.rejecters." + name: "__consumer_offsets"})
    await_line("configs.ignored group=rejecters name=" + name)
    send("jobs", [Sent(b"rejected", [])])
    groups(port, "reset-offsets", "rejecters", "--share", "-t", "jobs", "--to-earliest", "--execute")
    subprocess.run([os.path.join(BUILD, "penstock"), "consume", "--share", "rejecters", "jobs", "-c", "1", "--ack", "reject",
                    "-b", "127.0.0.1:%d" % port], check=True, timeout=120)
    await_line("coordinator.share.dead_letters", "rejecters")
    assert alter(bed.routes.to(1), GROUP, "rejecters", {name: "dlq.jobs"})[0] == 0
    bed.wait(lambda: records_of(bed.routes, "dlq.jobs", 0), "the dead letter")
    assert alter(bed.routes.to(1), GROUP, "rejecters", {name: None})[0] == 0


def a_cycle_from_a_controller_holds_the_records() -> None:
    for topic in ("ring-a", "ring-b", "ring-self"):
        place(topic, [[1]], {})
    store_unchecked({("ring-a", "penstock.deliver.to"): "ring-b", ("ring-a", "penstock.copy.of"): "ring-b",
                     ("ring-self", "penstock.copy.of"): "ring-self"})
    for topic in ("ring-a", "ring-self"):
        await_line("relay.blocked topic=%s " % topic, "cycle")
        send(topic, [at(b"once", 0)])
    bed.wait(lambda: alter_topic(bed.routes, "ring-a", {"penstock.copy.of": ""}), "the end of the cycle")
    assert arrived("ring-b", b"once") == arrived("ring-a", b"once") == arrived("ring-self", b"once") == [b"once"]


def a_broker_does_not_forward_partitions_that_would_repeat_copies() -> None:
    check_added_partitions(bed.daemons[2].client(120))


def elections_under_load_lose_and_repeat_nothing() -> None:
    load = Load(bed)
    bed.workers += load.set_up()
    for worker in bed.workers:
        worker.start()
    for turn in range(16):
        bed.make_leader(BROKERS[turn % 3], (WAITING, TARGET, DERIVED, EXPIRING, NAMED)[turn % 5])
        bed.wait_for_progress(bed.workers, "after an election")
    for worker in bed.workers:
        worker.ending.set()
        worker.join()
    assert [fault for check in load.checks() for fault in bed.verdict(check)] == []
    print(load.summary())


def our_settings_work_with_controllers() -> None:
    def stored_names() -> list[str]:
        """Asks a controller, which does not hide them."""
        controller = type(client)(bed.cluster.ports[0], 60)
        configs = ask(controller, "DescribeConfigs", 4, {"resources": [{"resourceType": 4, "resourceName": "", "configurationKeys": None}]})
        controller.close()
        return [one["name"] for one in configs["results"][0]["configs"] if one["name"].endswith("penstock.deliver.to")]
    client = bed.daemons[2].client(120)
    for scenario in SCENARIOS:
        scenario(client)
    bed.wait(lambda: own_settings(bed.daemons[3].client(), TOPIC, "b") == {"penstock.deliver.to": "c"}, "another broker to show the setting")
    before = len(stored_names())
    assert client.delete_topic("b") == 0
    bed.wait(lambda: len(stored_names()) == before - 1, "the setting of the deleted topic to be removed")


if __name__ == "__main__":
    BROKER_SETTINGS.extend([*SETTINGS[:2], "log.retention.check.interval.ms=200", "penstock.http.listener=http://127.0.0.1:0"])
    scenarios = (a_new_leader_does_not_repeat_the_batch_that_the_old_one_has_sent, the_late_request_of_an_old_leader_is_a_duplicate,
                 a_late_request_does_not_reach_a_new_topic_with_the_name_of_its_target,
                 a_batch_whose_response_is_lost_is_not_repeated_to_the_next_leader_of_the_target, a_derived_topic_skips_what_a_remote_source_has_deleted,
                 a_broker_does_not_forward_partitions_that_would_repeat_copies, elections_under_load_lose_and_repeat_nothing,
                 a_changed_filter_and_a_stop_outlast_a_change_of_leader,
                 records_after_an_unclean_election_are_copied, records_wait_while_the_target_has_no_leader,
                 each_leader_hides_expired_records_and_each_follower_has_them, any_broker_leads_the_groups_command_to_all_waiting_partitions,
                 the_json_api_of_any_broker_sums_all_waiting_partitions, any_broker_lists_and_changes_scheduled_records,
                 invalid_settings_from_a_controller_hold_the_records, dead_letters_wait_while_the_name_of_their_topic_is_invalid,
                 records_move_only_when_all_replicas_are_upgraded, a_condition_needs_brokers_that_know_its_operators,
                 a_cycle_from_a_controller_holds_the_records, our_settings_work_with_controllers)
    bed = Testbed(1, 120)
    bed.cluster.features[bed.cluster.features.index("share.version=0")] = "share.version=1"
    try:
        bed.cluster.controllers[0].configure(SETTINGS[:2])
        bed.build(1, False, False, False, None)
        run(*(one for one in scenarios if not sys.argv[1:] or any(word in one.__name__ for word in sys.argv[1:])))
        for node_id in BROKERS:
            bed.stop(node_id)
    finally:
        bed.cluster.stop()
    assert sanitizer_reports(daemon.log for daemon in bed.daemons.values()) == []

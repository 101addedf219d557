"""All users share the room for extra settings."""
from tests.harness.admin import GROUP, TOPIC, alter, create, own_settings
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.relaying import HOUR
from tests.harness.teams import TeamBroker, grant

POLICY_VIOLATION, UNKNOWN_TOPIC = 44, 3
ORDER = {"penstock.share.order": "key"}
WEEK = 7 * 24 * HOUR


def fill(client: Client, prefix: str, count: int) -> int:
    """Returns how many groups got a setting."""
    results = ask(client, "IncrementalAlterConfigs", 1, {"resources": [
        {"resourceType": GROUP, "resourceName": "%s%05d" % (prefix, i), "configs": [{"name": "penstock.share.order", "value": "key"}]}
        for i in range(count)]})["responses"]
    assert {one["errorCode"] for one in results} <= {0, POLICY_VIOLATION}
    return sum(one["errorCode"] == 0 for one in results)


def is_refused(client: Client, topic: str) -> str:
    error, text = client.create_topic(topic, 1, [("penstock.ttl.ms", "5")])[:2]
    assert error == POLICY_VIOLATION and alter(broker.client(120), TOPIC, topic, {})[0] == UNKNOWN_TOPIC, text
    return text


def a_user_gets_half_of_what_is_free() -> None:
    admin, alice, bob = broker.client(120), broker.client_of("alice"), broker.client_of("bob")
    grant(admin, "alice", "ALL Group a.", "ALL Topic a.")
    grant(admin, "bob", "ALL Group b.", "ALL Topic b.")
    assert fill(alice, "a.", 10010) == 10000
    assert "you have 10000" in is_refused(alice, "a.topic")
    assert alter(alice, GROUP, "a.00000", {"penstock.share.order": "none"})[0] == 0, "a change needs no room"
    assert alter(alice, GROUP, "a.00000", {"penstock.share.order": None})[0] == 0
    create(alice, "a.topic", {"penstock.ttl.ms": "5"})
    assert fill(bob, "b.", 5010) == 5000
    assert fill(admin, "c.", 5010) == 5000
    assert "10000 of them are from User:alice" in is_refused(admin, "full")
    assert alice.delete_topic("a.topic") == 0
    wait_for(lambda: admin.create_topic("full", 1, [("penstock.ttl.ms", "5")])[0] == 0, "the room of the deleted topic", 60)
    broker.stop()


def the_settings_of_groups_that_are_gone_expire() -> None:
    """Each check ends with one change of the metadata, so the group that expires shows that the others were checked too."""
    def await_notes(group: str, count: int) -> None:
        wait_for(lambda: short.metadata_log().count(b"group.%s.penstock.share.order.unused.since" % group.encode()) >= count, "a note", 60)

    def commit(group: str) -> None:
        ask(admin, "FindCoordinator", 3, {"key": group})
        wait_for(lambda: ask(admin, "OffsetCommit", 8, {"groupId": group, "generationIdOrMemberEpoch": -1, "topics": [
            {"name": "t", "partitions": [{"partitionIndex": 0}]}]})["topics"][0]["partitions"][0]["errorCode"] == 0, "the commit", 60)
    short = TeamBroker("short", ["offsets.topic.num.partitions=3", "offsets.retention.minutes=10080", "offsets.retention.check.interval.ms=50"]).start()
    admin = short.client(120)
    create(admin, "t")
    commit("used")
    for group in ("used", "late", "renewed", "gone"):
        assert alter(admin, GROUP, group, ORDER)[0] == 0
    await_notes("gone", 1)
    commit("late")
    short.shift_clock(WEEK // 2)
    assert alter(admin, GROUP, "renewed", {"penstock.share.order": "none"})[0] == 0
    await_notes("renewed", 3)
    commit("used")
    commit("late")
    admin = short.restart().client(120)
    assert own_settings(admin, GROUP, "gone") == ORDER
    short.shift_clock(WEEK + HOUR)
    wait_for(lambda: own_settings(admin, GROUP, "gone") == {}, "the settings to expire", 60)
    assert 'configs.expired group="gone" name=penstock.share.order value="key"' in short.text()
    assert all("penstock.share.order" in own_settings(admin, GROUP, group) for group in ("used", "late", "renewed"))
    short.stop()


def a_group_that_exists_only_between_two_checks_is_in_use() -> None:
    def notes() -> int:
        return rare.metadata_log().count(b"group.nightly.penstock.share.order.unused.since")
    rare = TeamBroker("rare", ["offsets.topic.num.partitions=1", "offsets.retention.check.interval.ms=2000"]).start()
    admin = rare.client(120)
    create(admin, "t")
    ask(admin, "FindCoordinator", 3, {"key": "nightly"})
    assert alter(admin, GROUP, "nightly", ORDER)[0] == 0
    before = wait_for(notes, "a note", 60)
    wait_for(lambda: ask(admin, "OffsetCommit", 8, {"groupId": "nightly", "generationIdOrMemberEpoch": -1, "topics": [
        {"name": "t", "partitions": [{"partitionIndex": 0}]}]})["topics"][0]["partitions"][0]["errorCode"] == 0, "the commit", 60)
    assert ask(admin, "DeleteGroups", 2, {"groupsNames": ["nightly"]})["results"][0]["errorCode"] == 0
    wait_for(lambda: notes() > before, "the removal of the note", 20)
    rare.stop()


broker = TeamBroker("data").start()
run(a_user_gets_half_of_what_is_free, the_settings_of_groups_that_are_gone_expire, a_group_that_exists_only_between_two_checks_is_in_use)

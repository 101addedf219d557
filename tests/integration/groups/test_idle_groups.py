"""Offsets and the settings of groups do not expire by default, but the longest idle ones make room."""
import re

from tests.harness.admin import GROUP, alter, create, own_settings
from tests.harness.client import Client
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.share_client import SETTINGS as SHARES
from tests.harness.share_client import state, topic_id
from tests.harness.teams import TeamBroker, grant

DAY = 86400000
ORDER, FILTER = {"penstock.share.order": "key"}, {"penstock.share.filter": "tag:a"}
QUICK = ["offsets.topic.num.partitions=3", "offsets.retention.check.interval.ms=100", "offset.metadata.max.bytes=32000"]


def groups_of(broker: TeamBroker) -> GroupClient:
    client = GroupClient(broker.port)
    client.find_coordinator("any")
    return client


def await_note(broker: TeamBroker, group: str) -> None:
    """The broker notes since when the group is missing."""
    wait_for(lambda: b"group.%s.penstock.share.order.unused.since" % group.encode() in broker.metadata_log(), "the note of " + group, 60)


def await_checks(broker: TeamBroker, name: str) -> None:
    """The second note comes from a check that has begun after this call."""
    for group in name + "-1", name + "-2":
        assert alter(broker.client(), GROUP, group, ORDER)[0] == 0
        await_note(broker, group)


def a_group_keeps_its_offsets_and_settings_for_years() -> None:
    broker = TeamBroker("resting", QUICK).start()
    create(broker.client(), "t")
    assert groups_of(broker).commit("billing", {("t", 0): 0}) == 0
    assert alter(broker.client(), GROUP, "later", ORDER)[0] == 0
    await_note(broker, "later")
    broker.shift_clock(1000 * DAY)
    await_checks(broker, "witness")
    assert groups_of(broker).committed("billing") and own_settings(broker.client(), GROUP, "later") == ORDER
    broker.stop()


def the_longest_idle_groups_make_room_in_memory() -> None:
    """Together the groups take more than the 64 MiB that idle groups may have on any machine."""
    broker = TeamBroker("crowded", QUICK).start()
    create(broker.client(), "t", None, 30)
    names, groups = ["random-%02d" % number for number in range(75)], groups_of(broker)
    for number, name in enumerate(names):
        broker.shift_clock(number * 60000)
        assert groups.commit(name, {("t", partition): 0 for partition in range(30)}, metadata="x" * 32000) == 0
    broker.shift_clock(6 * DAY)
    assert groups.commit(names[0], {("t", 0): 0}) == 0
    await_checks(broker, "early")
    assert "group.evicted" not in broker.text()
    broker.shift_clock(8 * DAY)
    await_checks(broker, "late")
    evicted = sorted(re.findall(r'group.evicted group="(\S+)" idle_days=7', broker.text()))
    assert evicted == names[1:1 + len(evicted)] and 0 < len(evicted) < 74, evicted
    assert groups.commit("last", {("t", 0): 0}) == 0
    groups = groups_of(broker.restart())
    assert [name for name in names if groups.committed(name, [("t", 0)])["t", 0][0] < 0] == evicted
    broker.stop()


def fill_settings(client: Client, prefix: str, count: int) -> None:
    results = ask(client, "IncrementalAlterConfigs", 1, {"resources": [
        {"resourceType": GROUP, "resourceName": "%s.%04d" % (prefix, number), "configs": [{"name": "penstock.share.order", "value": "key"}]}
        for number in range(count)]})["responses"]
    assert not any(one["errorCode"] for one in results)


def the_longest_unused_settings_make_room() -> None:
    """A user may have as many settings as remain free, and the broker keeps room for 1,000 more."""
    broker = TeamBroker("settings", QUICK).start()
    client = broker.client(120)
    grant(client, "alice", "ALL Group new.")
    for day, group in enumerate(("renewed", "oldest", "older", "old")):
        broker.shift_clock(day * DAY)
        assert alter(client, GROUP, group, ORDER | FILTER)[0] == 0
        await_note(broker, group)
    broker.shift_clock(20 * DAY)
    assert alter(client, GROUP, "renewed", {"penstock.share.lock.ms": 5000})[0] == 0
    fill_settings(broker.client_of("alice"), "new", 8997)
    wait_for(lambda: own_settings(client, GROUP, "older") == {}, "room for three settings", 60)
    assert [len(own_settings(client, GROUP, group)) for group in ("renewed", "oldest", "old", "new.0000")] == [3, 0, 2, 1]
    assert 'configs.expired group="oldest" name=penstock.share.filter value="tag:a" reason=room' in broker.text()
    broker.stop()


def heartbeat(client: Client, group: str, epoch: int) -> None:
    request = {"groupId": group, "memberId": "m", "memberEpoch": epoch, "subscribedTopicNames": ["t"] if epoch == 0 else None}
    wait_for(lambda: ask(client, "ShareGroupHeartbeat", 1, request)["errorCode"] == 0, "a heartbeat", 60)


def create_share_group(client: Client, group: str, partitions: int = 1) -> None:
    starts = [{"partitionIndex": index, "startOffset": 0} for index in range(partitions)]
    request = {"groupId": group, "topics": [{"topicName": "t", "partitions": starts}]}

    def has_succeeded() -> bool:
        response = ask(client, "AlterShareGroupOffsets", 0, request)
        return response["errorCode"] == 0 and not any(one["errorCode"] for one in response["responses"][0]["partitions"])
    wait_for(has_succeeded, "the group " + group, 60)


def listed(broker: TeamBroker) -> set[str]:
    return {one["groupId"] for one in ask(broker.client(), "ListGroups", 4, {})["groups"]}


def evicted_by(broker: TeamBroker) -> set[str]:
    return set(re.findall(r'group.evicted group="(\S+)"', broker.text()))


def idle_groups_give_up_their_settings_before_the_next_regular_check() -> None:
    broker = TeamBroker("shares", [*QUICK, *SHARES]).start()
    client, groups = broker.client(120), groups_of(broker)
    create(client, "t")
    grant(client, "alice", "ALL Group new.")
    broker.command_of("admin", "queues", "create", "jobs")
    assert groups.commit("consumer", {("t", 0): 0}) == 0
    for group in "idle", "visited", "joined", "renewed":
        create_share_group(client, group)
    for group in "idle", "visited", "joined", "renewed", "consumer":
        assert alter(client, GROUP, group, ORDER | FILTER)[0] == 0
    broker.shift_clock(DAY)
    await_checks(broker, "early")
    broker.shift_clock(30 * DAY)
    fill_settings(client, "admins", 9500)
    await_checks(broker, "roomy")
    assert not evicted_by(broker) and "configs.expired" not in broker.text(), "nobody lacks room yet"

    broker.stop()
    broker.settings.append("offsets.retention.check.interval.ms=600000")
    client = broker.start().client(120)
    heartbeat(client, "visited", 0)
    heartbeat(client, "visited", -1)
    heartbeat(client, "joined", 0)
    assert alter(client, GROUP, "renewed", {"penstock.share.filter": "tag:b"})[0] == 0
    wait_for(lambda: len(listed(broker)) == 6, "the groups to load", 60)
    queue_settings = own_settings(client, GROUP, "jobs")
    fill_settings(broker.client_of("alice"), "new", 4400)
    wait_for(lambda: own_settings(client, GROUP, "idle") == own_settings(client, GROUP, "consumer") == {}, "room", 60)
    assert evicted_by(broker) == {"idle", "consumer"}
    starts = [state(client, "ReadShareGroupStateSummary", group, (topic_id(client, "t"), 0))["startOffset"] for group in ("idle", "visited")]
    assert starts == [-1, 0]
    broker.kill()
    client = broker.start().client(120)
    wait_for(lambda: listed(broker) == {"visited", "joined", "renewed", "jobs"}, "the remaining groups", 60)
    assert [len(own_settings(client, GROUP, group)) for group in ("visited", "joined", "renewed")] == [2, 2, 2]
    assert queue_settings and own_settings(client, GROUP, "jobs") == queue_settings
    broker.stop()


def idle_share_groups_make_room_in_memory() -> None:
    """The long ids make the groups large. The option delays their eviction, but does not rule it out."""
    broker = TeamBroker("states", [*QUICK, *SHARES, "offsets.retention.minutes=%d" % (10 * 24 * 60)]).start()
    client, names = broker.client(120), ["%02d" % number + "x" * 32000 for number in range(36)]
    create(client, "t", None, 30)
    broker.command_of("admin", "queues", "create", "jobs")
    for number, name in enumerate(names):
        broker.shift_clock((1 + number) * 60000)
        create_share_group(client, name, 30)
    broker.shift_clock(8 * DAY)
    await_checks(broker, "early")
    assert "group.evicted" not in broker.text()
    broker.shift_clock(11 * DAY)
    await_checks(broker, "late")
    count = broker.text().count("group.evicted")
    assert 0 < count < len(names) and listed(broker) == {"jobs", *names[count:]}, count
    broker.stop()


def idle_groups_leave_their_charts_to_a_new_one() -> None:
    def samples(group: str) -> int:
        return sum(one is not None for one in broker.get("/series?names=lag:" + group)["series"]["lag:" + group])

    broker = TeamBroker("charts", QUICK[:1]).start()
    create(broker.client(), "t")
    groups = groups_of(broker)
    for number in range(2000):
        assert groups.commit("random-%d" % number, {("t", 0): 0}) == 0
    seen = samples("random-0")
    wait_for(lambda: samples("random-0") > seen, "a sample of all groups", 60)
    broker.shift_clock(DAY)
    assert groups.commit("new", {("t", 0): 0}) == 0
    wait_for(lambda: samples("new"), "a chart", 60)
    broker.stop()


run(a_group_keeps_its_offsets_and_settings_for_years, the_longest_idle_groups_make_room_in_memory, the_longest_unused_settings_make_room,
    idle_groups_give_up_their_settings_before_the_next_regular_check, idle_share_groups_make_room_in_memory,
    idle_groups_leave_their_charts_to_a_new_one)

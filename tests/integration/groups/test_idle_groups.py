"""Offsets and the settings of groups do not expire by default, but the longest idle ones make room."""
import re

from tests.harness.admin import GROUP, alter, create, own_settings
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.teams import TeamBroker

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


def the_longest_unused_settings_make_room() -> None:
    broker = TeamBroker("settings", QUICK).start()
    client = broker.client(120)
    for day, group in enumerate(("renewed", "oldest", "older", "old")):
        broker.shift_clock(day * DAY)
        assert alter(client, GROUP, group, ORDER | FILTER)[0] == 0
        await_note(broker, group)
    broker.shift_clock(20 * DAY)
    assert alter(client, GROUP, "renewed", {"penstock.share.lock.ms": 5000})[0] == 0
    results = ask(client, "IncrementalAlterConfigs", 1, {"resources": [
        {"resourceType": GROUP, "resourceName": "new-%04d" % number, "configs": [{"name": "penstock.share.order", "value": "key"}]}
        for number in range(9003 - 9)]})["responses"]
    assert not any(one["errorCode"] for one in results)
    wait_for(lambda: own_settings(client, GROUP, "older") == {}, "room for three settings", 60)
    assert [len(own_settings(client, GROUP, group)) for group in ("renewed", "oldest", "old", "new-0000")] == [3, 0, 2, 1]
    assert 'configs.expired group="oldest" name=penstock.share.filter value="tag:a" reason=room' in broker.text()
    broker.stop()


run(a_group_keeps_its_offsets_and_settings_for_years, the_longest_idle_groups_make_room_in_memory, the_longest_unused_settings_make_room)

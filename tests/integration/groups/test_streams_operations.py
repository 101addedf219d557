"""Streams groups with an earlier release's options, a full disk, a restore and expiring offsets."""
from tests.harness.admin import BROKER, alter, create
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.streams_example import SETTINGS, fill_topics, start_members
from tests.harness.streams_protocol import StreamsClient, settle


def wrong_options_are_refused():
    for wrong in "max.size=0", "num.standby.replicas=many", "session.timeout.ms=3000", "assignment.interval.ms=20000":
        refused = Broker("refused", ["group.streams." + wrong])
        assert refused.launch().process.wait(60) == 2 and "group.streams." + wrong.split("=")[0] in refused.text(refused.log_offset), wrong
    broker = Broker("running").start()
    client = broker.client()
    for value in "soon", -1, 30000:
        assert alter(client, BROKER, "", {"group.streams.assignment.interval.ms": value})[0] != 0, value
    broker.stop()


def a_join_on_a_full_disk_changes_nothing():
    client = members[0].client
    before = client.streams_describe("count")
    broker.fail("pwritev", "__consumer_offsets", "ENOSPC")
    join = dict(groupId="count", memberId="c", memberEpoch=0, activeTasks=[], standbyTasks=[], warmupTasks=[], **members[0].joining)
    assert ask(client, "StreamsGroupHeartbeat", 0, join)["errorCode"] in (15, 16)
    broker.work()
    settle(*members)
    assert client.streams_describe("count") == before


def a_restore_keeps_the_group_and_its_offsets():
    before = broker.positions("count")
    broker.stop()
    broker.come_back()
    assert broker.positions("count") == before
    for member in members:
        member.client = StreamsClient(broker.port, 120)
    settle(*members)
    assert sum(len(member.active) for member in members) == 4


def the_offsets_of_inputs_stay_while_the_group_has_members():
    client, before = members[0].client, broker.positions("count")
    create(client, "other")
    assert client.commit("count", {("other", 0): 0}, members[0].epoch, members[0].id, version=9) == 0
    topics = [{"name": name, "partitions": [{"partitionIndex": 0}]} for name in ("words", "count-repartition")]
    response = ask(client, "OffsetDelete", 0, {"groupId": "count", "topics": topics})
    assert [topic["partitions"][0]["errorCode"] for topic in response["topics"]] == [86, 86]
    assert alter(client, BROKER, "", {"penstock.log.cleanup.paused": "false"})[0] == 0  # the restore has set it
    broker.shift_clock(8 * 86400000)
    wait_for(lambda: broker.positions("count") == before, "the expiry of the other offset", 120)
    for member in members:
        member.leave()
    wait_for(lambda: client.streams_describe("count")["errorCode"] == 69, "the expiry of the group", 120)


broker = BackedUpBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1", "offsets.retention.check.interval.ms=200",
                                 "offsets.retention.minutes=10080", "penstock.log.append.mode=write"], faults=True).start()
fill_topics(broker.cli)
members = start_members(broker.port)
run(a_join_on_a_full_disk_changes_nothing, a_restore_keeps_the_group_and_its_offsets, the_offsets_of_inputs_stay_while_the_group_has_members,
    wrong_options_are_refused)
broker.stop()

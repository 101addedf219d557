"""What Kafka 4.4 added to streams groups, over the wire: static members, task offsets, settings, and the description of a topology."""

from tests.harness.admin import GROUP, alter, create
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run
from tests.harness.streams_example import SETTINGS, TOPOLOGY
from tests.harness.streams_protocol import MISSING_CLIENT_TAGS, Member, StreamsClient, settle
from tests.harness.teams import SECURITY, grant, log_in

UNKNOWN_MEMBER_ID, TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, INVALID_REQUEST, GROUP_ID_NOT_FOUND = 25, 29, 30, 42, 69
UNRELEASED_INSTANCE_ID, UPDATE_FAILED = 111, 135
NOT_REQUESTED, NOT_STORED, AVAILABLE = 0, 1, 3
SOURCE, PROCESSOR, SINK = 1, 2, 3


def connect():
    global client
    client = StreamsClient(broker.port, 120)
    client.find_coordinator("count")


def restart():
    broker.kill()
    broker.start()
    connect()


def node(name, kind, reads=(), writes=None, stores=(), successors=()):
    return dict(name=name, nodeType=kind, sourceTopics=list(reads), sinkTopic=writes, stores=list(stores), successors=list(successors))


def description(processor="sum", kind=PROCESSOR):
    """Kafka Streams names the topic count-repartition without the application's id."""
    nodes = [node("read", SOURCE, ["repartition"], successors=[processor]), node(processor, kind, stores=["sums"]), node("write", SINK, writes="out")]
    return dict(subtopologies=[dict(subtopologyId="10", nodes=nodes)],
                globalStores=[dict(source=node("load", SOURCE, ["rates"]), processor=node("keep", PROCESSOR, stores=["rates"]))])


def send(described, through=None, **more):
    request = dict(groupId="count", memberId="a", topologyEpoch=0, topologyDescription=described) | more
    return ask(through or client, "StreamsGroupTopologyDescriptionUpdate", 0, request)["errorCode"]


def stored():
    group = client.streams_describe("count", 1, includeTopologyDescription=1)
    return group["topologyDescriptionStatus"], group["topologyDescription"]


def is_asked(member):
    member.client = client
    response = member.beat(version=1)
    assert response["errorCode"] == 0, response
    return response["topologyDescriptionRequired"]


def each_member_is_asked_for_the_description_and_the_latest_is_shown():
    a, b = (Member(client, "count", name, TOPOLOGY) for name in "ab")
    settle(a)
    assert is_asked(a) and stored() == (NOT_STORED, None)
    assert send(description()) == 0 and not is_asked(a) and stored() == (AVAILABLE, description())
    plain = client.streams_describe("count", 1)
    assert (plain["topologyDescriptionStatus"], plain["topologyDescription"], plain["assignorName"]) == (NOT_REQUESTED, None, "sticky")
    assert is_asked(b) and send(description("new"), memberId="b") == 0 and stored() == (AVAILABLE, description("new"))
    restart()
    assert stored() == (NOT_STORED, None) and is_asked(a) and send(description()) == 0


def a_wrong_description_is_refused():
    assert send(description(), groupId="none") == GROUP_ID_NOT_FOUND
    assert send(description(), memberId="stranger") == UNKNOWN_MEMBER_ID
    assert send(description("new"), topologyEpoch=1) == send(description(kind=4)) == INVALID_REQUEST
    assert send(dict(globalStores=[dict(source=node("x", SINK), processor=node("y", PROCESSOR))])) == INVALID_REQUEST
    assert stored() == (AVAILABLE, description())
    assert send(dict(subtopologies=[dict(nodes=[node("n" * 25000, PROCESSOR)] * 40)])) == UPDATE_FAILED
    assert stored() == (NOT_STORED, None) and send(description()) == 0


def a_description_is_shown_only_to_those_who_may_see_all_its_topics():
    def error(includes):
        group, = ask(alice, "StreamsGroupDescribe", 1, dict(groupIds=["count"], includeTopologyDescription=includes))["groups"]
        assert (group["topologyDescription"] is not None) == (includes and group["errorCode"] == 0)
        return group["errorCode"]

    alice = log_in(broker.port_of("USERS"), "alice")
    rights = ["DESCRIBE Group count", *("DESCRIBE Topic " + topic for topic in ("words", "more", "count-repartition", "count-changelog"))]
    for only in "out", "rates":
        grant(client, "alice", *rights, "DESCRIBE Topic " + only)
        assert (error(False), error(True)) == (0, TOPIC_AUTHORIZATION_FAILED)
    grant(client, "alice", *rights, "DESCRIBE Topic out", "DESCRIBE Topic rates")
    assert error(True) == 0 and send(description("new"), alice) == GROUP_AUTHORIZATION_FAILED


def the_settings_reach_the_members_and_their_offsets_are_described():
    def seen():
        response = member.beat(version=1)
        return response["taskOffsetIntervalMs"], response["acceptableRecoveryLag"], MISSING_CLIENT_TAGS in member.status

    offsets = [dict(subtopologyId="10", partition=partition, offset=5 + partition) for partition in range(2)]
    member = Member(client, "tagged", "a", TOPOLOGY, taskOffsets=offsets[::-1], taskEndOffsets=offsets[1:])
    assert seen() == (60000, 10000, False)
    assert alter(client, GROUP, "tagged", {"streams.task.offset.interval.ms": 20000, "streams.acceptable.recovery.lag": 1 << 40,
                                           "streams.rack.aware.assignment.tags": "zone", "streams.assignor.name": "sticky"})[0] == 0
    assert seen() == (20000, 1 << 40, True) and "client.tag.zone" in member.status[MISSING_CLIENT_TAGS]
    assert alter(client, GROUP, "tagged", {"streams.assignor.name": "other"})[0] != 0
    described, = client.streams_describe("tagged")["members"]
    assert (described["taskOffsets"], described["taskEndOffsets"]) == (offsets, offsets[1:])


def a_static_member_is_replaced_after_a_kill():
    group = "static"

    def static_member(name, instance):
        return Member(client, group, name, TOPOLOGY, instanceId=instance, processId=instance)

    first, other = static_member("a", "one"), static_member("b", "two")
    settle(first, other)
    assert client.commit(group, {("words", 0): 1}, first.epoch, first.id, version=9) == 0
    assert static_member("a2", "one").beat()["errorCode"] == UNRELEASED_INSTANCE_ID
    assert first.stop()["memberEpoch"] == -2
    before = client.streams_describe(group)
    assert [(one["instanceId"], one["memberEpoch"]) for one in before["members"]] == [("one", -2), ("two", other.epoch)]
    restart()
    successor = static_member("a2", "one")
    successor.beat()
    assert (successor.epoch, successor.active, successor.standby) == (first.epoch, first.active, first.standby)
    assert [client.commit(group, {("words", 0): 2}, first.epoch, name, version=9) for name in ("a", "a2")] == [UNKNOWN_MEMBER_ID, 0]


broker = Broker("data", [*SETTINGS, *SECURITY, AUTHORIZER, "offsets.topic.num.partitions=1"]).start()
connect()
create(client, "words", partitions=2)
create(client, "more")
run(each_member_is_asked_for_the_description_and_the_latest_is_shown, a_wrong_description_is_refused,
    a_description_is_shown_only_to_those_who_may_see_all_its_topics, the_settings_reach_the_members_and_their_offsets_are_described,
    a_static_member_is_replaced_after_a_kill)
broker.stop()

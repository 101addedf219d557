"""The broker creates a streams group's internal topics in the member's name, under the rules of CreateTopics.

tests/cluster/scenarios/test_streams_api.py runs the check_ functions in a cluster."""
import time

from tests.harness.admin import TOPIC, create, own_settings
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.streams_protocol import (MISSING_INTERNAL_TOPICS, NO_DELAYS, STALE_TOPOLOGY, Member, StreamsClient, internal_topic, settle,
                                            subtopology, topology)
from tests.harness.teams import TeamBroker, grant


def streams_client(port, user):
    client = StreamsClient(port, 120)
    ask(client, "SaslHandshake", 1, {"mechanism": "PLAIN"})
    assert ask(client, "SaslAuthenticate", 1, {"authBytes": b"\0%s\0secret" % user.encode()})["errorCode"] == 0
    return client


def member_of(client, group, *changelogs, name="m", epoch=0):
    """The topic "in" has three partitions."""
    return Member(client, group, name, topology(subtopology("0", ["in"], changelogs), epoch=epoch))


def await_status(member, words):
    wait_for(lambda: member.beat() and words in member.status.get(MISSING_INTERNAL_TOPICS, ""), "a status with " + words, 120)
    return member.status[MISSING_INTERNAL_TOPICS]


def partitions_of(admin, topic):
    return ask(admin, "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": 0})["topics"][0]["partitions"]


def check_creation_needs_permission(admin, client, user):
    rights = ["READ Group *", "READ Topic in", "DESCRIBE Topic app."]
    grant(admin, user, *rights, "CREATE Topic app.one")
    member = member_of(client, "app", "app.one", internal_topic("app.two", configs={"cleanup.policy": "compact"}))
    await_status(member, "; Unauthorized to CREATE on topics app.two.")
    assert not partitions_of(admin, "app.one") and not member.active
    grant(admin, user, *rights, "CREATE Topic app.")
    wait_for(lambda: member.beat() and len(member.active) == 3, "tasks", 120)
    assert len(partitions_of(admin, "app.two")) == 3 and own_settings(admin, TOPIC, "app.two") == {"cleanup.policy": "compact"}


def check_refusals_match_create_topics(admin, client):
    """The user may create the topics that begin with "app.", and has no permission for the topic "secret"."""
    for number, (replicas, configs) in enumerate([(9, {}), (0, {"no.such": "1"}), (0, {"penstock.copy.of": "secret"}),
                                                  (0, {"penstock.deliver.to": "secret"})]):
        name = "app.refused%d" % number
        error, reason = client.create_topic(name, 3, list(configs.items()), replicas or -1)
        assert error != 0
        await_status(member_of(client, name, internal_topic(name, 0, replicas, configs)), "; Creation failed: %s (%s)." % (name, reason))
        assert not partitions_of(admin, name)


def the_feature_is_stored_at_the_first_join():
    def mentions():
        return broker.metadata_log().count(b"streams.version")

    before = mentions()
    features = ask(admin, "ApiVersions", 4, {"clientSoftwareName": "a", "clientSoftwareVersion": "1"})["finalizedFeatures"]
    assert {one["name"]: one["maxVersionLevel"] for one in features}["streams.version"] == 1
    assert member_of(alice, "plain").beat()["errorCode"] == 30 and mentions() == before
    settle(member_of(admin, "plain"), member_of(admin, "plain", name="n"))
    assert mentions() == before + 1


def topics_are_created_in_the_members_name():
    check_creation_needs_permission(admin, alice, "alice")
    wait_for(lambda: any("created" in line and "alice" in line for line in broker.logged_lines('"app.two"')), "the audit line")
    check_refusals_match_create_topics(admin, alice)


def many_heartbeats_cause_one_attempt_a_second():
    def attempts():
        lines = broker.send("/metrics", login=broker.login).read().decode().splitlines()
        return sum(float(line.split()[-1]) for line in lines if "CreateTopics" in line and "INVALID_REPLICATION_FACTOR" in line)

    before, began = attempts(), time.monotonic()
    members = [member_of(admin, "storm", *(internal_topic("storm%d" % i, replicas=9) for i in range(5)), name=name) for name in "abcd"]
    for member in members * 25:
        assert await_status(member, "Creation failed").endswith(" and 2 more.")
    assert wait_for(lambda: attempts() - before, "a counted attempt") <= 5 * (time.monotonic() - began + 1)


def a_stale_member_does_not_create_the_topics_of_another():
    grant(admin, "bob", "READ Group shared", "DESCRIBE Topic in", "DESCRIBE Topic planted")
    bob = streams_client(broker.port_of("USERS"), "bob")
    await_status(member_of(bob, "shared", internal_topic("planted"), epoch=5), "Unauthorized")
    stale = member_of(admin, "shared", name="stale")
    assert stale.beat()["errorCode"] == 0 and STALE_TOPOLOGY in stale.status
    settle(member_of(admin, "later", "later-changelog"))  # topics are created in order
    assert not partitions_of(admin, "planted")


def the_mutation_quota_applies():
    def set_quota(**change):
        entry = {"entity": [{"entityType": "user", "entityName": "bob"}], "ops": [{"key": "controller_mutation_rate", **change}]}
        assert ask(admin, "AlterClientQuotas", 1, {"entries": [entry]})["entries"][0]["errorCode"] == 0

    grant(admin, "bob", "READ Group limited", "DESCRIBE Topic in", "ALL Topic limited.")
    set_quota(value=0.001)
    member = member_of(streams_client(broker.port_of("USERS"), "bob"), "limited", "limited.a", "limited.b")
    assert "quota" in await_status(member, "Creation failed: limited.b (")
    set_quota(remove=1)
    settle(member)


if __name__ == "__main__":
    broker = TeamBroker("data", [*NO_DELAYS, "offsets.topic.num.partitions=1"]).start()
    admin, alice = StreamsClient(broker.port, 120), streams_client(broker.port_of("USERS"), "alice")
    for topic in "in", "secret":
        create(admin, topic, partitions=3)
    admin.find_coordinator("plain")
    run(the_feature_is_stored_at_the_first_join, topics_are_created_in_the_members_name, many_heartbeats_cause_one_attempt_a_second,
        a_stale_member_does_not_create_the_topics_of_another, the_mutation_quota_applies)
    broker.stop()

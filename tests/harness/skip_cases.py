"""Cases for skipping a record, which the command and the JSON API must both pass. They need the brokers of group_cases.py."""
import json
from collections.abc import Callable
from typing import NamedTuple

from tests.harness import consumer_protocol, streams_protocol
from tests.harness.group_cases import Api, Command, Site, Way, refusal_of
from tests.harness.groups import GroupClient, encode_assignment, encode_subscription
from tests.harness.messages import ask
from tests.harness.penstock import wait_for

UNKNOWN_MEMBER_ID = 25


class Skip(NamedTuple):
    shown: tuple[str, int, int, str]  # the topic, the partition, the offset and the value
    first_offset: int
    members: int
    execute: Callable[[], object]


def plan_skip(way: Way, group: str, topic: str | None = None, partition: int | None = None, offset: int | None = None, user: str = "root") -> Skip:
    if isinstance(way, Api):
        def post(**body: object) -> dict:
            return way.call("POST", group, "/groups/%s/skip" % group, body, user)
        plan = post(topic=topic, partition=partition, offset=offset)
        record = plan["record"]
        return Skip((plan["topic"], record["partition"], record["offset"], record["value"]["text"]), plan["first_offset"], plan["members"],
                    lambda: post(execute=True, digest=plan["digest"]))
    line = "skip -J " + group + (" -t " + topic if topic else "") + ("" if partition is None else ":%d" % partition)
    line += "" if offset is None else " --offset %d" % offset
    plan = json.loads(way.call(line, user))
    return Skip((plan["topic"], plan["partition"], plan["offset"], plan["payload"]), plan["first_offset"], plan["members"],
                lambda: way.call(line + " --execute --digest " + plan["digest"], user))


def only_the_record_that_was_shown_is_skipped(site: Site, way: Way, name: str) -> None:
    site.fill(name, 0, 2, 0)
    site.must("produce -t %s -p 0 -z zstd" % name, "good\npoison\nnext\nlast\n")
    site.commit(name, {(name, 0): 1, (name, 1): 1})
    assert "name one: %s:0, %s:1" % (name, name) in refusal_of(lambda: plan_skip(way, name))
    assert "past offset 0 already" in refusal_of(lambda: plan_skip(way, name, name, 0, 0))
    assert "no unread record" in refusal_of(lambda: plan_skip(way, name, name, 2))
    assert "no partition" in refusal_of(lambda: plan_skip(way, name, name, 3))
    assert "no such group" in refusal_of(lambda: plan_skip(way, name + "-typo", name, 0))
    site.commit(name, {(name, 1): 2})
    assert "past offset 1 already" in refusal_of(lambda: plan_skip(way, name, name, 1, 1))
    skip = plan_skip(way, name)
    assert skip.shown == (name, 0, 1, "poison") and site.committed(name)[name, 0] == 1
    site.produce(name, 0, 1)
    skip.execute()
    assert "new plan" in refusal_of(skip.execute) and site.committed(name) == {(name, 0): 2, (name, 1): 2}
    skip = plan_skip(way, name, name, 0)
    for moved in 3, 4, 0:
        site.commit(name, {(name, 0): moved})
        assert "new plan" in refusal_of(skip.execute) and site.committed(name)[name, 0] == moved


def a_later_record_takes_the_uncommitted_ones_with_it(site: Site, way: Way, name: str) -> None:
    site.fill(name, 0)
    site.must("produce -t %s -z zstd" % name, "committed\ngood\nfine\npoison\nnext\n")
    site.commit(name, {(name, 0): 1})
    for beyond in 5, 2**63 - 1:
        assert "no readable record at offset %d" % beyond in refusal_of(lambda beyond=beyond: plan_skip(way, name, name, 0, beyond))
    skip = plan_skip(way, name, name, 0, 3)
    assert (skip.shown, skip.first_offset) == ((name, 0, 3, "poison"), 1), skip
    site.commit(name, {(name, 0): 0})
    assert "new plan" in refusal_of(skip.execute) and site.committed(name) == {(name, 0): 0}
    site.commit(name, {(name, 0): 1})
    skip.execute()
    assert site.committed(name) == {(name, 0): 4}


def a_group_without_an_offset_must_name_the_partition(site: Site, way: Way, name: str) -> None:
    site.fill(name, 1, 3)
    site.commit(name, {(name, 0): 1})
    assert "no committed offset in %s:1" % name in refusal_of(lambda: plan_skip(way, name))
    plan_skip(way, name, name, 1).execute()
    assert site.committed(name) == {(name, 0): 1, (name, 1): 1}
    site.must("records delete %s -p 1 -o 2 --execute" % name)
    assert "has been deleted" in refusal_of(lambda: plan_skip(way, name))
    assert plan_skip(way, name, name, 1, 2).shown == (name, 1, 2, "record")


def a_recreated_topic_has_other_records(site: Site, way: Way, name: str) -> None:
    site.fill(name, 2)
    site.fill(name + "-kept", 0)
    site.commit(name, {(name, 0): 0, (name + "-kept", 0): 0})
    skip = plan_skip(way, name)
    site.must("topics delete " + name)
    wait_for(lambda: (name, 0) not in site.committed(name), "the deletion of the offsets", 120)
    site.fill(name, 2)
    site.commit(name, {(name, 0): 0})
    assert "new plan" in refusal_of(skip.execute) and site.committed(name)[name, 0] == 0


def members_of_every_protocol_are_removed_and_cannot_commit(site: Site, way: Way, name: str) -> None:
    """Each function joins, and returns the member's id, its generation and its instance id."""
    def classic(client: GroupClient, group: str, instance: str | None) -> tuple[str, int, str | None]:
        request = {"groupId": group, "sessionTimeoutMs": 600000, "rebalanceTimeoutMs": 600000, "groupInstanceId": instance, "protocolType": "consumer",
                   "protocols": [{"name": "range", "metadata": encode_subscription([name])}]}
        joined = ask(client, "JoinGroup", 5, request)
        joined = joined if instance else ask(client, "JoinGroup", 5, request | {"memberId": joined["memberId"]})
        member, generation = joined["memberId"], joined["generationId"]
        assert client.sync(group, generation, member, {member: encode_assignment({name: [0]})})[0] == 0
        return member, generation, instance

    def consumer(client: streams_protocol.StreamsClient, group: str, instance: str | None) -> tuple[str, int, str | None]:
        member = consumer_protocol.Member(client, group, "m", names=[name], instance=instance)
        consumer_protocol.settle(member)
        return "m", member.epoch, instance

    def streams(client: streams_protocol.StreamsClient, group: str, instance: str | None) -> tuple[str, int, str | None]:
        member = streams_protocol.Member(client, group, "m", streams_protocol.topology(streams_protocol.subtopology("0", [name])), instanceId=instance)
        streams_protocol.settle(member)
        return "m", member.epoch, instance

    site.fill(name, 3)
    for join in classic, consumer, streams:
        for instance in None, "static":
            group = "%s-%s-%s" % (name, join.__name__, instance)
            client = streams_protocol.StreamsClient(site.coordinator(group).port)
            member, generation, _ = join(client, group, instance)
            assert client.commit(group, {(name, 0): 1}, generation, member, version=9, instance=instance) == 0
            skip = plan_skip(way, group)
            assert (skip.shown, skip.members) == ((name, 0, 1, "record"), 1), skip
            skip.execute()
            assert client.commit(group, {(name, 0): 1}, generation, member, version=9, instance=instance) == UNKNOWN_MEMBER_ID
            assert join(client, group, instance)[1] > generation
            assert client.commit(group, {(name, 0): 1}, generation, member, version=9, instance=instance) != 0
            assert site.committed(group) == {(name, 0): 2}, group


def a_skip_needs_to_read_the_group_and_the_topic(site: Site, way: Way, name: str) -> None:
    def change(rule: str) -> None:
        site.must("acls " + rule)
        for broker in site.brokers.values():
            wait_for(lambda broker=broker: len(broker.get("/acls?limit=1000", login="root:secret")["acls"]) ==
                     len(site.must("acls list -J").splitlines()), "the ACL", 120)
    site.fill(name, 0)
    site.must("produce -t " + name, "classified\n")
    for group, on_group in (name + "-describe", "describe"), (name, "read"):
        site.commit(group, {(name, 0): 0})
        change("allow reader %s group %s" % (on_group, group))
    change("allow reader describe topic " + name)
    assert "classified" not in refusal_of(lambda: plan_skip(way, name, user="reader"))
    change("allow reader read topic " + name)
    assert "classified" not in refusal_of(lambda: plan_skip(way, name + "-describe", user="reader"))
    skip = plan_skip(way, name, user="reader")
    change("deny reader read topic " + name)
    assert "classified" not in refusal_of(skip.execute) and site.committed(name) == {(name, 0): 0}


def a_queue_is_refused(site: Site, way: Way, name: str) -> None:
    site.must("queues create %s -p 1" % name)
    site.must("queues send %s first second" % name)
    site.must("queues receive %s -c 1" % name)
    assert "share group" in refusal_of(lambda: plan_skip(way, name, name, 0))


SKIP_CASES = (only_the_record_that_was_shown_is_skipped, a_group_without_an_offset_must_name_the_partition, a_recreated_topic_has_other_records,
              members_of_every_protocol_are_removed_and_cannot_commit, a_skip_needs_to_read_the_group_and_the_topic, a_queue_is_refused,
              a_later_record_takes_the_uncommitted_ones_with_it)


def skip_cases_at(site: Site) -> list[Callable[[], None]]:
    def bind(number: int, way: Way) -> Callable[[], None]:
        def case() -> None:
            SKIP_CASES[number](site, way, "skip-%s%d" % (way.name, number))
        case.__name__ = "%s (%s)" % (SKIP_CASES[number].__name__, way.name)
        return case
    return [bind(number, way) for number in range(len(SKIP_CASES)) for way in (Command(site), Api(site))]

"""Cases for the operations on groups, which the command and the JSON API must both pass, on one node and in a cluster.

The brokers need SETTINGS, and a listener with the PLAIN users root and reader, which also checks the logins over HTTP."""
import json
import os
import re
import subprocess
from collections.abc import Callable
from typing import Any, NamedTuple

from tests.harness.groups import GroupClient, encode_assignment, encode_subscription
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, wait_for

SETTINGS = [AUTHORIZER, "super.users=User:ANONYMOUS;User:root"]
Offsets = dict[tuple[str, int], int | None]


class Site(NamedTuple):
    brokers: dict[int, Any]  # by node id
    users_port: int

    def run(self, line: str, data: str = "", user: str = "root") -> subprocess.CompletedProcess:
        login = ["-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=" + user, "-X", "sasl.password=secret"]
        return subprocess.run([os.path.join(BUILD, "penstock"), *line.split(), "-b", "127.0.0.1:%d" % self.users_port, *login],
                              input=data, capture_output=True, text=True, timeout=180)

    def must(self, line: str, data: str = "") -> str:
        done = self.run(line, data)
        assert done.returncode == 0, done
        return done.stdout

    def coordinator(self, group: str) -> Any:
        def find() -> Any:
            found = ask(next(iter(self.brokers.values())).client(), "FindCoordinator", 4, {"coordinatorKeys": [group]})
            return self.brokers.get(found["coordinators"][0]["nodeId"])
        return wait_for(find, "a coordinator", 120)

    def produce(self, topic: str, *counts: int) -> None:
        for partition, count in enumerate(counts):
            self.must("produce -t %s -p %d" % (topic, partition), "record\n" * count)

    def fill(self, topic: str, *counts: int) -> None:
        self.must("topics create %s -p %d" % (topic, len(counts)))
        for broker in self.brokers.values():
            wait_for(lambda broker=broker: broker.ask("GET", "/topics/" + topic, login="root:secret")[0] == 200, "the topic", 120)
        self.produce(topic, *counts)

    def commit(self, group: str, offsets: Offsets) -> None:
        assert GroupClient(self.coordinator(group).port).commit(group, offsets) == 0

    def committed(self, group: str) -> Offsets:
        return {partition: offset for partition, (offset, _) in GroupClient(self.coordinator(group).port).committed(group).items()}


class Refused(Exception):
    pass


class Plan(NamedTuple):
    offsets: Offsets
    again: int
    skipped: int
    execute: Callable[[], Offsets]


class Command:
    name = "command"

    def __init__(self, site: Site) -> None:
        self.site = site

    def call(self, line: str, user: str = "root") -> str:
        done = self.site.run("groups " + line, user=user)
        if done.returncode != 0:
            raise Refused(done.stderr)
        return done.stdout

    def plan(self, group: str, to: str, value: int | None = None, topics: dict | None = None, user: str = "root") -> Plan:
        def offsets(text: str) -> Offsets:
            return {(topic, int(partition)): int(offset) for topic, partition, offset in re.findall(r"^(\S+) +(\d+) +(\d+)$", text, re.M)}
        where = {"offset": "--to-offset %s" % value, "shift": "--shift-by %s" % value}.get(to, "--to-" + to)
        chosen = " ".join("-t " + name + (":" + ",".join(map(str, some)) if some else "") for name, some in (topics or {}).items())
        line = "reset-offsets %s %s %s " % (group, where, chosen or "--all-topics")
        text = self.call(line, user)
        again, skipped = map(int, re.findall(r"repeat (\d+) records? and skip (\d+)", text)[0])
        return Plan(offsets(text), again, skipped, lambda: offsets(self.call(line + text.splitlines()[-1], user)))

    def lag(self, group: str) -> tuple[Offsets, int | None, bool]:
        """Returns the lag by partition, the total, and whether that is exact."""
        rows = [json.loads(line) for line in self.call("describe -J " + group).splitlines()]
        (listed,) = (row for row in map(json.loads, self.call("list -J").splitlines()) if row["group"] == group)
        assert (listed["lag"], listed["lag_exact"]) == (rows[0]["total_lag"], rows[0]["total_lag_exact"]), (listed, rows)
        return {(row["topic"], row["partition"]): row["lag"] for row in rows}, listed["lag"], listed["lag_exact"]

    def delete_offsets(self, group: str, topic: str, user: str = "root") -> bool:
        return " 0 partitions" not in self.call("delete-offsets %s -t %s" % (group, topic), user)

    def delete(self, group: str, user: str = "root") -> None:
        self.call("delete " + group, user)


class Api:
    name = "api"

    def __init__(self, site: Site) -> None:
        self.site = site

    def call(self, method: str, group: str, path: str, body: dict | None = None, user: str = "root") -> Any:
        """Asks a broker that is not the group's coordinator, if there is one."""
        coordinator = self.site.coordinator(group)
        broker = next((one for one in self.site.brokers.values() if one is not coordinator), coordinator)
        status, response = broker.ask(method, path, body, login=user + ":secret")
        if status >= 400:
            assert status == 409 or "new plan" not in response["detail"], response
            raise Refused(response["detail"])
        return response

    def plan(self, group: str, to: str, value: int | None = None, topics: dict | None = None, user: str = "root") -> Plan:
        def post(**more: object) -> dict:
            return self.call("POST", group, "/groups/%s/offsets" % group, {"to": to, "value": value, "topics": topics, **more}, user)

        def offsets(response: dict) -> Offsets:
            assert len({(one["topic"], one["partition"]) for one in response["partitions"]}) == len(response["partitions"]), response
            return {(one["topic"], one["partition"]): one["new"] for one in response["partitions"]}
        plan = post()
        return Plan(offsets(plan), plan["again"], plan["skipped"], lambda: offsets(post(execute=True, digest=plan["digest"])))

    def lag(self, group: str) -> tuple[Offsets, int | None, bool]:
        rows = self.call("GET", group, "/groups/%s/offsets" % group)["partitions"]
        (listed,) = (one for one in self.call("GET", group, "/groups?sort=-lag")["groups"] if one["group"] == group)
        is_exact = listed["lag_records"] is not None and listed["lag_complete"] and listed["uncommitted_records"] == 0
        return {(row["topic"], row["partition"]): row["lag"] for row in rows}, listed["lag_records"], is_exact

    def delete_offsets(self, group: str, topic: str, user: str = "root") -> bool:
        try:
            self.call("DELETE", group, "/groups/%s/offsets" % group, {"topic": topic}, user)
        except Refused as refusal:
            if "has no offsets" not in str(refusal):
                raise
            return False
        return True

    def delete(self, group: str, user: str = "root") -> None:
        self.call("DELETE", group, "/groups/" + group, user=user)


Way = Command | Api


def refusal_of(action: Callable[[], object]) -> str:
    try:
        result = action()
    except Refused as refusal:
        return str(refusal)
    raise AssertionError("it was not refused: %r" % (result,))


def all_topics_include_the_partitions_without_a_commit(site: Site, way: Way, name: str) -> None:
    site.fill(name, 6, 6, 5, 0)
    site.commit(name, {(name, 0): 1, (name, 1): 1})
    assert way.lag(name) == ({(name, 0): 5, (name, 1): 5, (name, 2): None}, 10, False)
    assert way.plan(name, "shift", 1).offsets == {(name, 0): 2, (name, 1): 2}
    plan = way.plan(name, "earliest")
    assert plan.offsets == plan.execute() == site.committed(name) == {(name, partition): 0 for partition in range(4)}
    assert way.lag(name)[1:] == (17, True)


def a_reset_skips_only_what_its_plan_showed(site: Site, way: Way, name: str) -> None:
    site.fill(name, 26, 3, 3)
    site.commit(name, {(name, 0): 1})
    plan = way.plan(name, "latest", topics={name: [0, 0]})
    assert (plan.offsets, plan.again, plan.skipped) == ({(name, 0): 26}, 0, 25), plan
    site.produce(name, 50)
    assert plan.execute() == site.committed(name) == {(name, 0): 26}
    assert "new plan" in refusal_of(plan.execute)


def a_plan_that_is_no_longer_possible_changes_nothing(site: Site, way: Way, name: str) -> None:
    def recreate() -> None:
        site.must("topics delete " + name)
        wait_for(lambda: (name, 0) not in site.committed(name), "the deletion of the offsets", 120)
        site.fill(name, 9, 9, 9, 9)
        site.commit(name, {(name, 0): 8})
    site.fill(name, 9, 9, 9)
    site.commit(name, {(name, 0): 9})
    for change in (lambda: site.commit(name, {(name, 0): 8}), lambda: site.must("records delete %s -p 1 -o 3 --execute" % name),
                   lambda: site.must("topics partitions %s 4" % name), recreate):
        plan = way.plan(name, "offset", 2) if change is not recreate else way.plan(name, "offset", 2, {name: [0]})
        change()
        wait_for(lambda plan=plan: change is recreate or way.plan(name, "offset", 2)[:3] != plan[:3], "the change", 120)
        assert "new plan" in refusal_of(plan.execute) and site.committed(name) == {(name, 0): 8}


def a_member_that_has_joined_stops_every_change(site: Site, way: Way, name: str) -> None:
    site.fill(name, 4)
    site.commit(name, {(name, 0): 4})
    plan = way.plan(name, "earliest")
    client = GroupClient(site.coordinator(name).port)
    _, generation, _, _, member, _ = client.join(name, offers=[("range", encode_subscription([name]))], session=600000)
    assert client.sync(name, generation, member, {member: encode_assignment({name: [0]})})[0] == 0
    assert "has 1 member (" in refusal_of(plan.execute) and "has 1 member (" in refusal_of(lambda: way.delete(name))
    assert name in refusal_of(lambda: way.delete_offsets(name, name)) and site.committed(name) == {(name, 0): 4}


def permissions_are_checked_before_the_first_step(site: Site, way: Way, name: str) -> None:
    def allow(verb: str, rule: str) -> None:
        site.must("acls %s reader %s" % (verb, rule))
        for broker in site.brokers.values():
            wait_for(lambda broker=broker: len(broker.get("/acls?limit=1000", login="root:secret")["acls"]) ==
                     len(site.must("acls list -J").splitlines()), "the ACL", 120)
    other = name + "-clicks"
    before: Offsets = {(name, 0): 3, (other, 0): 3}
    for topic in name, other:
        site.fill(topic, 5)
    site.commit(name, before)
    for rule in "describe group " + name, "read topic " + name, "describe topic " + other:
        allow("allow", rule)
    refusal_of(lambda: way.plan(name, "earliest", topics={name: None}, user="reader"))
    allow("allow", "read group " + name)
    assert other in refusal_of(lambda: way.plan(name, "earliest", user="reader"))
    allow("allow", "read topic " + other)
    plan = way.plan(name, "earliest", user="reader")
    allow("deny", "read topic " + other)
    assert other in refusal_of(plan.execute)
    refusal_of(lambda: way.delete_offsets(name, name, "reader"))
    refusal_of(lambda: way.delete(name, "reader"))
    assert site.committed(name) == before
    assert way.plan(name, "earliest", topics={name: None}, user="reader").execute() == {(name, 0): 0}


def deletions_say_what_they_did(site: Site, way: Way, name: str) -> None:
    for topic in name, name + "-kept":
        site.fill(topic, 1, 1)
        site.commit(name, {(topic, 1): 1})
    assert way.delete_offsets(name, name) and not way.delete_offsets(name, name)
    assert site.committed(name) == {(name + "-kept", 1): 1}
    way.delete(name)
    assert "no such group" in refusal_of(lambda: way.delete(name))


def a_share_group_is_reset_in_the_same_way(site: Site, way: Way, name: str) -> None:
    site.fill(name, 8, 2)
    site.must("groups reset-offsets %s --share -t %s:0 --to-offset 3 --execute" % (name, name))
    plan = way.plan(name, "latest")
    assert (plan.offsets, plan.skipped) == ({(name, 0): 8, (name, 1): 2}, 7), plan
    site.produce(name, 4, 1)
    assert plan.execute() == plan.offsets and way.lag(name) == ({(name, 0): 4, (name, 1): 1}, 5, True)
    assert way.delete_offsets(name, name) and not way.delete_offsets(name, name)
    way.delete(name)


def the_progress_of_redrives_drops_no_dead_letters(site: Site, way: Way, name: str) -> None:
    def dead() -> int:
        return len(site.must("queues dead-letters -q " + name).split())
    group = "penstock-redrive:%s.dead:%s" % (name, name)
    site.must("queues create %s -p 1" % name)
    site.must("queues send " + name, "job\n" * 5)
    site.must("queues receive %s -c 5 --ack reject" % name)
    wait_for(lambda: dead() == 5, "the dead letters", 120)
    site.must("queues discard %s 0:0" % name)
    assert way.lag(group)[1] is None
    assert "queues discard " + name in refusal_of(lambda: way.plan(group, "latest"))
    assert "keeps this group" in refusal_of(lambda: way.delete(group)) and dead() == 4
    way.plan(group, "earliest").execute()
    assert dead() == 5


CASES = (all_topics_include_the_partitions_without_a_commit, a_reset_skips_only_what_its_plan_showed, a_plan_that_is_no_longer_possible_changes_nothing,
         a_member_that_has_joined_stops_every_change, permissions_are_checked_before_the_first_step, deletions_say_what_they_did,
         a_share_group_is_reset_in_the_same_way, the_progress_of_redrives_drops_no_dead_letters)


def cases_at(site: Site) -> list[Callable[[], None]]:
    """Returns each case for the command and for the API."""
    def bind(number: int, way: Way) -> Callable[[], None]:
        def case() -> None:
            CASES[number](site, way, "%s%d" % (way.name, number))
        case.__name__ = "%s (%s)" % (CASES[number].__name__, way.name)
        return case
    return [bind(number, way) for number in range(len(CASES)) for way in (Command(site), Api(site))]

#!/usr/bin/env -S PYTHONPATH=. python3
"""Links, the room for extra settings and a new topic's defaults, with a controller and during a rolling upgrade.

Broker 1 checks no user at first. An argument names the penstockd of an earlier release, which it then runs instead."""
import collections
import sys
from concurrent.futures import ThreadPoolExecutor

from tests.cluster.nodes import Cluster, eventually
from tests.harness.admin import BROKER, GROUP, TOPIC, alter, create, own_settings
from tests.harness.batches import Sent, batch_of
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.permissions import ADMINISTRATOR, CALLER, SETTINGS, acl_filter, creation
from tests.harness.relaying import read, values

COPY_OF = "penstock.copy.of"
POLICY_VIOLATION = 44


def place(client: Client, topic: str, settings: dict[str, str] | None = None) -> None:
    """Broker 2 leads the topic."""
    create(client, topic, settings, [[2]])


def write(topic: str, value: bytes) -> None:
    eventually(lambda: admin.produce(topic, batch_of([Sent(value, [])]))[0] == 0, 60)


def await_values(topic: str, *expected: bytes) -> None:
    eventually(lambda: values(read(admin, topic)) == list(expected), 60)


def await_stop(topic: str, reason: str) -> None:
    eventually(lambda: any("relay.blocked topic=%s " % topic in line and reason in line for line in new.text().splitlines()), 60)


def grant(host: str, *rights: str) -> None:
    ask(admin, "DeleteAcls", 3, {"filters": [acl_filter(host)]})
    ask(admin, "CreateAcls", 3, {"creations": [creation(right, host) for right in rights]})
    eventually(lambda: sum(len(one["acls"]) for one in ask(admin, "DescribeAcls", 3, acl_filter(host))["resources"]) == len(rights), 60)


def an_automatic_topic_gets_the_defaults_of_any_other() -> None:
    def partitions(topic: str) -> int:
        return len(ask(admin, "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": True})["topics"][0]["partitions"])
    assert admin.create_topic("requested", -1, [], -1)[0] == 0
    assert eventually(lambda: partitions("automatic"), 60) == eventually(lambda: partitions("requested"), 60) == 3


def a_link_without_a_user_keeps_to_its_topic() -> None:
    def is_bound() -> bool:
        """A controller does not hide the notes."""
        result = ask(Client(cluster.ports[0], 60), "DescribeConfigs", 4, {"resources": [
            {"resourceType": BROKER, "resourceName": "", "configurationKeys": None}]})["results"][0]
        return any(one["name"].endswith(COPY_OF + ".topic.id") for one in result["configs"])
    place(admin, "orders")
    place(old.client(120), "legacy", {COPY_OF: "orders"})
    write("orders", b"first")
    await_values("legacy", b"first")
    eventually(is_bound, 60)
    assert admin.delete_topic("orders") == 0
    place(admin, "orders")
    write("orders", b"secret")
    await_stop("legacy", "set the link again")
    assert values(read(admin, "legacy")) == [b"first"]


def a_link_stops_when_its_user_loses_the_permission() -> None:
    grant(ADMINISTRATOR, "ALL Cluster", "ALL Topic *", "ALL Group *")
    grant(CALLER, "ALL Topic view", "READ Topic orders")
    place(Client(new.port, 120, CALLER), "view", {COPY_OF: "orders"})
    await_values("view", b"secret")
    eventually(lambda: own_settings(old.client(), TOPIC, "view") == {COPY_OF: "orders"}, 60)
    assert not [name for name in own_settings(old.client(), BROKER, "") if "penstock" in name]
    grant(CALLER, "ALL Topic view")
    await_stop("view", "may not read its source")
    write("orders", b"later")
    assert values(read(admin, "view")) == [b"secret"]
    assert alter(admin, TOPIC, "view", {COPY_OF: "orders"})[0] == 0
    await_values("view", b"secret", b"later")


def requests_at_several_brokers_at_once_leave_room_for_others() -> None:
    old.stop()
    old.program, old.settings = new.program, [*old.settings, *SETTINGS[:2]]
    grant(CALLER, "ALL Group *")
    old.start()
    callers = [Client(broker.port, 120, CALLER) for broker in (old, new) for _ in range(4)]
    with ThreadPoolExecutor(len(callers)) as pool:
        results = pool.map(lambda index: ask(callers[index], "IncrementalAlterConfigs", 1, {"resources": [
            {"resourceType": GROUP, "resourceName": "%d-%d" % (index, i), "configs": [{"name": "penstock.share.order", "value": "key"}]}
            for i in range(3000)]})["responses"], range(len(callers)))
    errors = collections.Counter(one["errorCode"] for result in results for one in result)
    assert set(errors) == {0, POLICY_VIOLATION} and 4000 <= errors[0] <= 15000, errors
    place(admin, "expiring", {"penstock.ttl.ms": "5"})


cluster = Cluster()
cluster.controllers[0].configure([*SETTINGS[:2], "num.partitions=3"])
with cluster:
    old = cluster.add(1, SETTINGS[:2] if sys.argv[1:] else [])
    old.program = sys.argv[1] if sys.argv[1:] else old.program
    old.start()
    new = cluster.add(2, [*SETTINGS[:2], "num.partitions=1"]).start()
    admin = new.client(120)
    run(an_automatic_topic_gets_the_defaults_of_any_other, a_link_without_a_user_keeps_to_its_topic,
        a_link_stops_when_its_user_loses_the_permission, requests_at_several_brokers_at_once_leave_room_for_others)

"""One user's thousands of topics, links and settings cost linear time, and other users are served in between. The tests compare the CPU
time of two inputs of one size."""
import time
from collections.abc import Callable

from tests.harness.admin import GROUP, SET, TOPIC, alter, create
from tests.harness.batches import GZIP, Sent
from tests.harness.messages import ask, encode_request
from tests.harness.penstock import run, wait_for
from tests.harness.permissions import acl_filter
from tests.harness.relaying import send
from tests.harness.teams import TeamBroker, grant

COPY_OF, DELIVER_TO = "penstock.copy.of", "penstock.deliver.to"
SUBTRACT = 3
NAMES = ["a.%d" % index for index in range(2000)]
NOISE_SECONDS = 0.03


def seconds_of(thread: str, work: Callable[[], object]) -> float:
    before = broker.cpu_seconds(thread)
    work()
    return broker.cpu_seconds(thread) - before


def check_cost(hard: Callable[[], object], easy: Callable[[], object]) -> None:
    seconds = [min(seconds_of("control", work) for _ in range(2)) for work in (hard, easy)]
    assert seconds[0] < 5 * seconds[1] + NOISE_SECONDS, seconds


def alter_all(setting: str, values: dict[str, str], validate: bool = True, operation: int = SET) -> None:
    resources = [{"resourceType": TOPIC, "resourceName": name, "configs": [{"name": setting, "value": value, "configOperation": operation}]}
                 for name, value in values.items()]
    results = ask(alice, "IncrementalAlterConfigs", 1, {"validateOnly": validate, "resources": resources})["responses"]
    assert [(one["resourceName"], one["errorCode"]) for one in results] == [(name, 0) for name in values], results[:3]


def create_all(topics: list[dict], validate: bool = True) -> set[int]:
    wanted = [{"numPartitions": 1, "replicationFactor": 1} | one for one in topics]
    return {one["errorCode"] for one in ask(alice, "CreateTopics", 4, {"timeoutMs": 120000, "validateOnly": validate, "topics": wanted})["topics"]}


def chain() -> dict[str, str]:
    return dict(zip(NAMES[1:], NAMES, strict=False))


def a_chain_of_links_is_checked_in_linear_time() -> None:
    for links in (chain(), dict(reversed(chain().items()))):
        check_cost(lambda links=links: alter_all(DELIVER_TO, links), lambda: alter_all("penstock.ttl.ms", dict.fromkeys(NAMES, "1000")))


def new_names_are_checked_in_linear_time() -> None:
    """Only a name with a dot or an underscore can collide with another."""
    grant(admin, "alice", "ALL Topic a.", "ALL Group a.", "CREATE Topic *")
    check_cost(lambda: create_all([{"name": "n.%d" % index} for index in range(10000)]),
               lambda: create_all([{"name": "n-%d" % index} for index in range(10000)]))


def manual_assignments_are_checked_in_linear_time() -> None:
    node = ask(alice, "Metadata", 9, {"topics": []})["brokers"][0]["nodeId"]

    def assign(topics: int, partitions: int) -> None:
        one = {"numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": at, "brokerIds": [node]} for at in range(partitions)]}
        assert create_all([one | {"name": "a.new%d" % index} for index in range(topics)]) == {44}  # too many for one request

    check_cost(lambda: assign(1, 30000), lambda: assign(300, 100))


def lists_are_edited_in_linear_time() -> None:
    setting = "leader.replication.throttled.replicas"

    def subtraction(names: list[str], items: int) -> Callable[[], None]:
        stored, others = (dict.fromkeys(names, ",".join("%d:%d" % (index, node) for index in range(items))) for node in (1, 2))
        alter_all(setting, stored, validate=False)
        return lambda: alter_all(setting, others, operation=SUBTRACT)

    check_cost(subtraction(NAMES[:4], 4000), subtraction(NAMES[4:164], 100))


def a_setting_reconfigures_only_its_own_topic() -> None:
    def change(setting: str) -> None:
        for value in range(10**9, 10**9 + 20):
            assert alter(bob, TOPIC, "b.source", {setting: str(value)})[0] == 0

    check_cost(lambda: change("penstock.ttl.ms"), lambda: change("retention.ms"))


def group_changes(prefix: str, count: int, setting: str, value: str, validate: bool) -> tuple[int, int, bytes]:
    change = [{"name": setting, "value": value, "configOperation": SET}]
    resources = [{"resourceType": GROUP, "resourceName": "%s%d" % (prefix, index), "configs": change} for index in range(count)]
    return encode_request("IncrementalAlterConfigs", 0, {"resources": resources, "validateOnly": validate})


def the_administrator_is_served_during_a_large_request() -> None:
    def overtakes(key: int, version: int, body: bytes) -> bool:
        """May be false by chance, if this process gets no CPU for a while."""
        before = broker.cpu_seconds("control")
        alice.send(key, version, body)
        wait_for(lambda: broker.cpu_seconds("control") > before + 0.01, "the request to begin", 120)
        ask(admin, "DeleteAcls", 3, {"filters": [acl_filter(None) | {"principalFilter": "User:nobody"}]})
        early = broker.cpu_seconds("control") - before
        alice.receive()
        return early < 0.7 * (broker.cpu_seconds("control") - before)

    described = {"resourceType": TOPIC, "resourceName": "a.9", "configurationKeys": ["penstock.nothing"] * 10}
    for request in (group_changes("a.", 60000, "consumer.session.timeout.ms", "50000", True),
                    encode_request("DescribeConfigs", 1, {"resources": [described] * 60000})):
        wait_for(lambda request=request: overtakes(*request), "a response during request %d" % request[0], 60)


def await_plan() -> None:
    """A new link gets its task at the end of a plan."""
    name = "b.mark%d" % next(marks)
    create(bob, name, {COPY_OF: "b.source"})
    broker.await_status(name, "copy", lag=0)


def a_change_hurries_only_the_tasks_of_its_topics() -> None:
    """Each attempt of a copy that is too large compresses the record again. Without a change there is one every ten seconds."""
    create(bob, "b.large")
    create(bob, "b.small", {COPY_OF: "b.large", "max.message.bytes": "2000"})
    send(bob, "b.large", [Sent(bytes(2 << 20), [])], attributes=GZIP)
    broker.await_status("b.small", "copy", problem="too large for the target")
    once, began = broker.cpu_seconds("packer"), time.monotonic()
    for index in range(40):
        assert alter(alice, TOPIC, "a.0", {"retention.ms": str(10**9 + index)})[0] == 0
        await_plan()
    assert broker.cpu_seconds("packer") < (8 + (time.monotonic() - began) / 5) * once
    assert bob.delete_topic("b.small") == 0


def a_chain_of_links_is_planned_in_linear_time() -> None:
    def seconds_to_plan(links: dict[str, str]) -> float:
        alter_all(DELIVER_TO, links, validate=False)
        return min(seconds_of("relay", await_plan) for _ in range(4))

    star, row = seconds_to_plan(dict.fromkeys(NAMES[1:], NAMES[0])), seconds_to_plan(chain())
    assert row < 3 * star + NOISE_SECONDS, (row, star)
    assert "cycle" in alter(alice, TOPIC, NAMES[0], {DELIVER_TO: NAMES[-1]})[1]


def requests_that_take_turns_keep_to_the_users_room() -> None:
    """Of 20,000 settings a user may have half."""
    clients, stored = [broker.client_of("alice") for _ in range(3)], len(NAMES) - 1
    requests = [group_changes("a.%d." % index, 7000, "penstock.share.filter", "tag:a", False) for index in range(3)]
    for client, request in zip(clients, requests, strict=True):
        client.send(*request)
    for client in clients:
        stored += sum(one["errorCode"] == 0 for one in client.receive_response("IncrementalAlterConfigs", 0)["responses"])
    assert 9900 < stored <= 10000, stored


if __name__ == "__main__":
    broker = TeamBroker("data").start()
    admin, alice, bob, marks = broker.client(120), broker.client_of("alice"), broker.client_of("bob"), iter(range(1000))
    grant(admin, "alice", "ALL Topic a.", "ALL Group a.")
    grant(admin, "bob", "ALL Topic b.")
    create(bob, "b.source")
    assert create_all([{"name": name} for name in NAMES], validate=False) == {0}
    run(a_chain_of_links_is_checked_in_linear_time, new_names_are_checked_in_linear_time, manual_assignments_are_checked_in_linear_time,
        a_setting_reconfigures_only_its_own_topic,
        lists_are_edited_in_linear_time, the_administrator_is_served_during_a_large_request, a_change_hurries_only_the_tasks_of_its_topics,
        a_chain_of_links_is_planned_in_linear_time, requests_that_take_turns_keep_to_the_users_room)
    broker.stop()

"""Topic and group settings that Kafka's controllers do not know. tests/cluster/scenarios/test_relay.py runs the SCENARIOS in a cluster."""
import glob
import os

from tests.harness.admin import APPEND, BROKER, GROUP, TOPIC, alter, create, own_settings, replace
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.permissions import ADMINISTRATOR, CALLER, SETTINGS, acl_filter, creation
from tests.harness.relaying import RelayBroker

INVALID_CONFIG, TOPIC_DENIED, GROUP_DENIED = 40, 29, 30


def shows(client: Client, kind: int, name: str, expected: dict[str, str]) -> None:
    """In a cluster, a broker learns of Kafka's own settings a moment after the response."""
    def matches() -> bool:
        try:
            return own_settings(client, kind, name) == expected
        except AssertionError:
            return False
    wait_for(matches, "%s to have %s" % (name, expected), 60)


def create_known(client: Client, topic: str, settings: dict[str, str] | None = None) -> None:
    create(client, topic, settings)
    shows(client, TOPIC, topic, settings or {})


def they_behave_like_other_settings(client: Client) -> None:
    response = ask(client, "CreateTopics", 7, {"timeoutMs": 60000, "topics": [
        {"name": name, "numPartitions": 1, "replicationFactor": 1,
         "configs": [{"name": "penstock.ttl.ms", "value": ttl}, {"name": "retention.ms", "value": "9"}]}
        for name, ttl in (("t", "5"), ("bad", "soon"))]})
    results = {one["name"]: one for one in response["topics"]}
    assert results["bad"]["errorCode"] == INVALID_CONFIG and "penstock.ttl.ms" in results["bad"]["errorMessage"]
    assert {one["name"]: one["value"] for one in results["t"]["configs"] if one["configSource"] == 1} == {"penstock.ttl.ms": "5", "retention.ms": "9"}
    assert own_settings(client, TOPIC, "t") == {"penstock.ttl.ms": "5", "retention.ms": "9"}
    assert client.create_topic("t", 1, [("penstock.ttl.ms", "6")])[0] == 36
    create_known(client, "bad")
    assert alter(client, TOPIC, "t", {"penstock.index": "key"}, validate=True)[0] == 0
    assert alter(client, TOPIC, "t", {"penstock.index": "key", "retention.ms": "x"})[0] == INVALID_CONFIG
    assert alter(client, TOPIC, "t", {"penstock.index": "x", "retention.ms": "1"})[0] == INVALID_CONFIG
    assert alter(client, TOPIC, "t", {"penstock.share.priority": "3", "segment.ms": "7"})[0] == 0
    shows(client, TOPIC, "t", {"penstock.ttl.ms": "5", "retention.ms": "9", "penstock.share.priority": "3", "segment.ms": "7"})
    assert replace(client, TOPIC, "t", {"penstock.index": "[key,header:id]", "segment.ms": "8"}) == 0
    shows(client, TOPIC, "t", {"penstock.index": "[key,header:id]", "segment.ms": "8"})
    for group in ("g", "g.penstock"):
        assert alter(client, GROUP, group, {"penstock.share.order": "key", "penstock.share.filter": "tag:" + group})[0] == 0
    assert alter(client, GROUP, "g", {"penstock.share.order": None})[0] == 0
    assert own_settings(client, GROUP, "g") == {"penstock.share.filter": "tag:g"}
    listed = ask(client, "ListConfigResources", 1, {"resourceTypes": [GROUP]})["configResources"]
    assert sorted(one["resourceName"] for one in listed) == ["g", "g.penstock"]


def bad_values_are_refused(client: Client) -> None:
    create_known(client, "v")
    create_known(client, "dlq.v")
    for kind, name, bad in ((TOPIC, "penstock.ttl.ms", ("", "-2", "1e3", "9" * 20)),
                            (TOPIC, "penstock.deliver.to", ("a b", "__consumer_offsets", "v", "x" * 250)),
                            (TOPIC, "penstock.copy.filter", ("tag", ":a", "tag:", "tag:a||b", "tag:" + "x" * 2000, "tag:${file:/a:b}")),
                            (TOPIC, "penstock.index", ("header:", "key,,key", "value", "header:${env:A}")),
                            (TOPIC, "errors.deadletterqueue.group.enable", ("yes",)),
                            (GROUP, "penstock.share.retry.backoff.ms", ("1,x", "604800001", "1," * 32 + "1")), (GROUP, "penstock.share.order", ("value",)),
                            (GROUP, "errors.deadletterqueue.topic.name", ("v", "dlq.missing", "dlq.v")),
                            (GROUP, "penstock.share.filter", ("tag:${file:/a:b}", "${env:A}")),
                            (GROUP, "penstock.ttl.ms", ("1",)), (TOPIC, "penstock.other", ("1",))):
        for value in bad:
            error, text = alter(client, kind, "v", {name: value})
            assert error == INVALID_CONFIG and name in text, (name, value, error, text)
    assert alter(client, TOPIC, "v", {"penstock.index": "key"}, operation=APPEND)[0] == INVALID_CONFIG
    assert alter(client, GROUP, "g" * 256, {"penstock.share.order": "key"})[0] == INVALID_CONFIG
    assert alter(client, TOPIC, "missing", {"penstock.ttl.ms": "1"})[0] == 3
    assert own_settings(client, TOPIC, "v") == own_settings(client, GROUP, "v") == {}


def a_compacted_topic_is_filtered_only_by_its_key(client: Client) -> None:
    by_key, compact = {"penstock.copy.of": "rows", "penstock.copy.filter": "not (key = 'a' or key.id > 7)"}, {"cleanup.policy": "compact"}
    create_known(client, "rows")
    create_known(client, "by-key", by_key | compact)
    create_known(client, "by-tag", by_key | {"penstock.copy.filter": "tag:a"})
    for text in "tag:a", "key = 'a' and not header.tag exists":
        assert "tombstones" in client.create_topic("stale", 1, list((by_key | compact | {"penstock.copy.filter": text}).items()))[1]
        assert "tombstones" in alter(client, TOPIC, "by-key", {"penstock.copy.filter": text})[1]
    assert alter(client, TOPIC, "by-tag", compact)[0] == alter(client, TOPIC, "by-tag", compact, operation=APPEND)[0] == INVALID_CONFIG
    assert replace(client, TOPIC, "by-tag", compact) == INVALID_CONFIG
    assert alter(client, TOPIC, "by-key", {"penstock.copy.filter": "tag:a", "cleanup.policy": None})[0] == 0


def cycles_and_compacted_waiting_topics_are_refused(client: Client) -> None:
    create_known(client, "c")
    create_known(client, "b", {"penstock.deliver.to": "c"})
    create_known(client, "d", {"penstock.copy.of": "c"})
    for topic, setting, value in (("c", "penstock.deliver.to", "b"), ("d", "penstock.deliver.to", "b"), ("b", "penstock.copy.of", "d")):
        assert "cycle" in alter(client, TOPIC, topic, {setting: value})[1]
    both = ask(client, "IncrementalAlterConfigs", 1, {"validateOnly": True, "resources": [
        {"resourceType": TOPIC, "resourceName": one, "configs": [{"name": "penstock.deliver.to", "value": other}]} for one, other in ("tv", "vt")]})
    assert [one["errorCode"] for one in both["responses"]] == [0, INVALID_CONFIG]
    assert "compacted" in alter(client, TOPIC, "b", {"cleanup.policy": "compact"}, operation=APPEND)[1]
    assert "compacted" in client.create_topic("e", 1, [("cleanup.policy", "compact"), ("penstock.deliver.to", "c")])[1]


def broker_settings_neither_show_nor_change_them(client: Client) -> None:
    before = own_settings(client, TOPIC, "b")
    assert not [name for name in own_settings(client, BROKER, "") if "penstock" in name]
    key = "penstock.config.group.g.penstock.share.filter"
    assert alter(client, BROKER, "", {key: "tag:x"})[0] == alter(client, BROKER, "", {key: None})[0] == INVALID_CONFIG
    assert replace(client, BROKER, "", {key: "tag:x"}) == INVALID_CONFIG
    for settings in ({"log.retention.ms": "99999999"}, {"log.roll.ms": "88888888"}):
        assert replace(client, BROKER, "", {"min.insync.replicas": "1", **settings}) == 0
        shows(client, BROKER, "", {"min.insync.replicas": "1", **settings})
    assert own_settings(client, TOPIC, "b") == before and own_settings(client, GROUP, "g") == {"penstock.share.filter": "tag:g"}


def a_link_needs_the_permissions_to_read_and_write(client: Client) -> None:
    def grant(rights: list[str], host: str) -> None:
        ask(client, "DeleteAcls", 3, {"filters": [acl_filter(host)]})
        ask(client, "CreateAcls", 3, {"creations": [creation(right, host) for right in rights]})
        wanted = sorted((one["resourceName"], one["operation"]) for one in (creation(right, host) for right in rights))
        wait_for(lambda: sorted((resource["resourceName"], acl["operation"]) for resource in ask(client, "DescribeAcls", 3, acl_filter(host))["resources"]
                                for acl in resource["acls"]) == wanted, "the ACLs", 60)
    create_known(client, "secret")
    create_known(client, "dlq.mine", {"errors.deadletterqueue.group.enable": "true"})
    create_known(client, "view", {"penstock.copy.of": "secret", "penstock.copy.filter": "tag:public"})
    grant(["ALL Cluster", "ALL Topic *", "ALL Group *"], ADMINISTRATOR)
    caller = Client(client.socket.getpeername()[1], 60, CALLER)
    for rights, change in (
            (["ALTER_CONFIGS Topic view", "READ Topic secret", "WRITE Topic view"], lambda: alter(caller, TOPIC, "view", {"penstock.copy.filter": None})),
            (["ALTER_CONFIGS Topic dlq.mine", "READ Topic dlq.mine", "WRITE Topic secret"],
             lambda: alter(caller, TOPIC, "dlq.mine", {"penstock.deliver.to": "secret"})),
            (["CREATE Topic new", "READ Topic secret", "WRITE Topic new"], lambda: caller.create_topic("new", 1, [("penstock.copy.of", "secret")])),
            (["ALTER_CONFIGS Group w", "WRITE Topic dlq.mine"], lambda: alter(caller, GROUP, "w", {"errors.deadletterqueue.topic.name": "dlq.mine"}))):
        for missing in rights:
            grant([right for right in rights if right != missing], CALLER)
            assert change()[0] == (GROUP_DENIED if "Group" in missing else TOPIC_DENIED), (rights, missing)
        grant(rights, CALLER)
        assert change()[0] == 0, rights


SCENARIOS = (they_behave_like_other_settings, bad_values_are_refused, cycles_and_compacted_waiting_topics_are_refused,
             a_compacted_topic_is_filtered_only_by_its_key,
             broker_settings_neither_show_nor_change_them, a_link_needs_the_permissions_to_read_and_write)


def they_are_served_by_a_standalone_broker() -> None:
    for scenario in SCENARIOS:
        scenario(broker.client(120))
    assert "create it first" in alter(broker.client(120), TOPIC, "t", {"penstock.deliver.to": "missing"})[1]


def they_survive_a_kill_and_end_with_their_topic() -> None:
    def mentions() -> int:
        return sum(open(path, "rb").read().count(b"penstock.deliver.to") for path in glob.glob(os.path.join(broker.dir, "__cluster_metadata-0/*.log")))
    client = broker.restart().client(120)
    assert own_settings(client, TOPIC, "b") == {"penstock.deliver.to": "c"}
    before = mentions()
    assert client.delete_topic("b") == 0
    wait_for(lambda: mentions() == before + 2, "the records that remove the setting and its user", 60)
    create_known(client, "b")


def a_full_disk_refuses_the_change() -> None:
    client = broker.client(120)
    broker.fail("pwritev", "__cluster_metadata-0", "ENOSPC")
    assert alter(client, TOPIC, "b", {"penstock.ttl.ms": "1"})[0] == 56
    broker.work()
    assert own_settings(client, TOPIC, "b") == {}


def a_request_can_ask_for_only_the_own_settings() -> None:
    client, own = broker.client(), {"penstock.ttl.ms": "5", "retention.ms": "9", "errors.deadletterqueue.group.enable": "true"}
    create(client, "own", own)
    create(client, "plain")
    resources = [{"resourceType": TOPIC, "resourceName": name, "configurationKeys": None} for name in ("own", "plain")]
    results = ask(client, "DescribeConfigs", 4, {"resources": resources, "onlyOwn": True})["results"]
    assert [{one["name"]: one["value"] for one in result["configs"]} for result in results] == [own, {}]


def the_json_api_lists_and_changes_them() -> None:
    assert broker.ask("POST", "/topics", {"name": "j", "settings": {"penstock.ttl.ms": "5"}})[0] == 201
    status, changed = broker.ask("PATCH", "/topics/j/settings", {"set": {"penstock.deliver.to": "c"}, "reset": ["penstock.ttl.ms"], "execute": True})
    assert status == 200 and [(one["value"], one["source"]) for one in changed["settings"]] == [("c", "topic"), ("-1", "default")], changed
    listed = {one["name"]: one for one in broker.get("/topics/j/settings")["settings"]}
    assert listed["penstock.ttl.ms"]["unit"] == "ms" and "retention.ms" in listed and "penstock.share.order" not in listed


if __name__ == "__main__":
    broker = RelayBroker("data", SETTINGS).start()
    run(they_are_served_by_a_standalone_broker, they_survive_a_kill_and_end_with_their_topic, a_full_disk_refuses_the_change,
        the_json_api_lists_and_changes_them, a_request_can_ask_for_only_the_own_settings)
    broker.stop()

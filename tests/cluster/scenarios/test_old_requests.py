#!/usr/bin/env -S PYTHONPATH=. python3
"""Old request versions and Kafka 3's topic settings work even though the controllers reject them, and the broker that
forwards a change logs it. That broker also checks what the controllers do not."""
from tests.cluster.nodes import Cluster
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for

AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]
RETIRED = [{"name": "message.format.version", "value": "3.0-IV1"}, {"name": "segment.bytes", "value": "500000"}]


def expect_line(event: str, details: str) -> None:
    assert ' %s principal="User:ANONYMOUS" host=127.0.0.1 %s' % (event, details) in broker.text(), event


def overrides(topic: str) -> dict[str, str]:
    result = ask(client, "DescribeConfigs", 0, {"resources": [
        {"resourceType": 2, "resourceName": topic, "configurationKeys": None}]})["results"][0]
    return {entry["name"]: entry["value"] for entry in result["configs"] if not entry["isDefault"]}


def old_versions_are_advertised() -> None:
    served = client.api_versions()
    assert [served[key][0] for key in (19, 20, 30, 31)] == [0, 0, 0, 0], served


def topics_are_managed() -> None:
    for version in (0, 1):
        name = "v%d" % version
        created = ask(client, "CreateTopics", version, {"topics": [{"name": name, "numPartitions": 1, "replicationFactor": 1,
                      "configs": [*RETIRED, {"name": "cleanup.policy", "value": "compact"}]}]})
        assert created["topics"][0]["errorCode"] == 0, created
        expect_line("topic.created", 'topic="%s"' % name)
        wait_for(lambda name=name: overrides(name) == {"cleanup.policy": "compact", "segment.bytes": "1048576"}, "the topic")
    for api, value in (("IncrementalAlterConfigs", "7000000"), ("AlterConfigs", "8000000")):
        altered = ask(client, api, 0, {"resources": [
            {"resourceType": 9, "resourceName": "refused by the broker"},
            {"resourceType": 2, "resourceName": "v0", "configs": [*RETIRED, {"name": "retention.ms", "value": value}]},
            {"resourceType": 2, "resourceName": "refused-by-the-controller"}]})
        assert [one["errorCode"] for one in altered["responses"]] == [42, 0, 3], altered
        expect_line("config.changed", 'resource=topic name="v0" operation=set setting="retention.ms" value="%s"' % value)
        wait_for(lambda value=value: overrides("v0").get("retention.ms") == value, "the setting")
    deleted = ask(client, "DeleteTopics", 0, {"topicNames": ["v0"], "timeoutMs": 30000})
    assert deleted["responses"] == [{"name": "v0", "errorCode": 0}], deleted
    expect_line("topic.deleted", 'topic="v0"')


def acls_and_passwords_are_managed() -> None:
    entry = {"resourceType": 2, "resourceName": "a", "principal": "User:old", "host": "*", "operation": 3, "permissionType": 3}
    everything = {"resourceTypeFilter": 1, "resourceNameFilter": None, "principalFilter": None, "hostFilter": None,
                  "operation": 1, "permissionType": 1}
    assert ask(client, "CreateAcls", 0, {"creations": [entry]})["results"][0]["errorCode"] == 0
    assert len(ask(client, "DeleteAcls", 0, {"filters": [everything]})["filterResults"][0]["matchingAcls"]) == 1
    for event in ("acl.created", "acl.deleted"):
        expect_line(event, 'entry="ALLOW READ on TOPIC LITERAL a for User:old from *"')
    ask(client, "AlterUserScramCredentials", 0, {"upsertions": [
        {"name": "bob", "mechanism": 1, "iterations": 4096, "salt": b"salt", "saltedPassword": bytes(32)}]})
    expect_line("user.password.set", 'user="bob"')


def no_deny_is_ignored() -> None:
    """The controllers would accept the first deny, and a broker without an authorizer would ignore the second."""
    deny = {"resourceType": 2, "resourcePatternType": 3, "principal": "User:eve", "host": "*", "operation": 3, "permissionType": 2}
    for name, error in ("pay*", 42), ("pay", 0):
        assert ask(client, "CreateAcls", 3, {"creations": [deny | {"resourceName": name}]})["results"][0]["errorCode"] == error
    newcomer = cluster.add(2, []).launch()
    assert newcomer.process.wait(newcomer.patience) == 1 and "authorizer.class.name is missing" in newcomer.text()


cluster = Cluster()
cluster.controllers[0].configure(AUTHORIZER)
with cluster:
    broker = cluster.add(1, AUTHORIZER).start()
    client = broker.client()
    run(old_versions_are_advertised, topics_are_managed, acls_and_passwords_are_managed, no_deny_is_ignored)

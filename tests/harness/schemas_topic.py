"""The requests that would harm the built-in registry's topic, for a single node and a cluster."""
from tests.harness.admin import TOPIC, alter, create, replace
from tests.harness.client import Client
from tests.harness.messages import ask

POLICY_VIOLATION, INVALID_PARTITIONS = 44, 37
APPEND, SUBTRACT = 2, 3


def check_refusals(client: Client) -> None:
    create(client, "other")
    for change in ({"cleanup.policy": "delete"}, {"cleanup.policy": "compact,delete"}, {"cleanup.policy": None}, {"flush.messages": "100"},
                   {"flush.messages": None, "cleanup.policy": "delete"}, {"penstock.ttl.ms": "5"}, {"penstock.copy.of": "other"},
                   {"unclean.leader.election.enable": "true"}, {"errors.deadletterqueue.group.enable": "true"}):
        assert alter(client, TOPIC, "_schemas", change)[0] == POLICY_VIOLATION, change
    for operation, policy in (APPEND, "delete"), (SUBTRACT, "compact"):
        assert alter(client, TOPIC, "_schemas", {"cleanup.policy": policy}, operation=operation)[0] == POLICY_VIOLATION
    assert replace(client, TOPIC, "_schemas", {"cleanup.policy": "compact"}) == POLICY_VIOLATION
    assert alter(client, TOPIC, "other", {"penstock.deliver.to": "_schemas"})[0] == POLICY_VIOLATION
    assert alter(client, TOPIC, "_schemas", {"max.message.bytes": "2000000", "cleanup.policy": "compact"})[0] == 0
    growth = {"topics": [{"name": "_schemas", "count": 3, "assignments": None}], "timeoutMs": 30000}
    assert ask(client, "CreatePartitions", 3, growth)["results"][0]["errorCode"] == INVALID_PARTITIONS
    (topic,) = ask(client, "Metadata", 12, {"topics": [{"name": "_schemas"}]})["topics"]
    by_id = ask(client, "DeleteTopics", 6, {"topics": [{"name": None, "topicId": topic["topicId"]}], "timeoutMs": 30000})
    assert by_id["responses"][0]["errorCode"] == POLICY_VIOLATION
    both = ask(client, "DeleteTopics", 5, {"topicNames": ["_schemas", "other"], "timeoutMs": 30000})
    assert {one["name"]: one["errorCode"] for one in both["responses"]} == {"_schemas": POLICY_VIOLATION, "other": 0}

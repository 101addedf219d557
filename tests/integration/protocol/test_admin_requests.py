"""Admin requests: release upgrades, group deletion, group configs that are only stored, and many topics at once."""
import os, signal

from tests.harness.admin import alter
from tests.harness.batches import batch
from tests.harness.client import new_topic
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for

NONE, INVALID_CONFIG, INVALID_UPDATE = 0, 40, 95
GROUP = 32


def features(client, *wanted):
    return ask(client, "UpdateFeatures", 1, {"timeoutMs": 9000, "featureUpdates": [
        {"feature": name, "maxVersionLevel": level, "upgradeType": 1} for name, level in wanted]})


def a_release_is_finalized_as_a_whole():
    """Sends the same request as `kafka-features upgrade --release-version 4.3`."""
    client = broker.client()
    release = [("metadata.version", 30), ("kraft.version", 1), ("transaction.version", 2), ("group.version", 1),
               ("eligible.leader.replicas.version", 1), ("share.version", 1), ("streams.version", 1)]
    assert features(client, *release)["errorCode"] == NONE
    assert features(client, *release)["errorCode"] == NONE
    assert features(client, ("share.version", 3))["errorCode"] == INVALID_UPDATE
    broker.restart()


def share_version_rises_to_2_only_on_request():
    def level():
        found = ask(broker.client(), "ApiVersions", 4, {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})
        return {one["name"]: one["maxVersionLevel"] for one in found["finalizedFeatures"]}["share.version"]

    assert level() == 1
    assert features(broker.client(), ("metadata.version", 33), ("share.version", 2))["errorCode"] == NONE
    broker.restart()
    assert level() == 2


def a_group_named_twice_is_deleted_and_reported_once():
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    wait_for(lambda: ask(client, "FindCoordinator", 4, {"keyType": 0, "coordinatorKeys": ["g"]})
             ["coordinators"][0]["errorCode"] == 0, "a coordinator")
    commit = {"groupId": "g", "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [
        {"name": "t", "partitions": [{"partitionIndex": 0, "committedOffset": 1, "committedMetadata": ""}]}]}
    wait_for(lambda: ask(client, "OffsetCommit", 8, commit)["topics"][0]["partitions"][0]["errorCode"] == 0, "a commit")
    results = ask(client, "DeleteGroups", 2, {"groupsNames": ["g", "g"]})["results"]
    assert results == [{"groupId": "g", "errorCode": NONE}], results


def share_group_configs_are_stored():
    client = broker.client()
    assert alter(client, GROUP, "s", {"share.auto.offset.reset": "earliest"})[0] == NONE
    assert alter(client, GROUP, "s", {"share.auto.offset.reset": "first"})[0] == INVALID_CONFIG
    assert alter(client, GROUP, "s", {"streams.num.standby.replicas": "1"})[0] == NONE
    assert alter(client, GROUP, "s", {"streams.num.standby.replicas": "x"})[0] == INVALID_CONFIG
    assert alter(client, GROUP, "s", {"share.nothing": "1"})[0] == INVALID_CONFIG
    shown = ask(client, "DescribeConfigs", 4, {"includeSynonyms": True, "resources": [
        {"resourceType": GROUP, "resourceName": "s", "configurationKeys": None}]})["results"][0]["configs"]
    own = {entry["name"]: entry["value"] for entry in shown if entry["configSource"] == 8}
    assert own == {"share.auto.offset.reset": "earliest", "streams.num.standby.replicas": "1"}, own


def many_topics_are_created_while_others_are_served():
    """Both requests are waiting when the daemon resumes, the large one first. The metadata log shows the order of work."""
    many, other = broker.client(120), broker.client(120)
    names = ["many-%03d" % i for i in range(300)]
    topic = lambda name: {"name": name, "numPartitions": 1, "replicationFactor": 1}
    assert many.api_versions() and other.api_versions()
    os.kill(broker.process.pid, signal.SIGSTOP)
    for client, wanted in ((many, names), (other, ["between"])):
        client.send_request("CreateTopics", 4, {"timeoutMs": 99000, "topics": [topic(name) for name in wanted]})
    os.kill(broker.process.pid, signal.SIGCONT)
    assert other.receive() and many.receive()
    with open(os.path.join(broker.dir, "__cluster_metadata-0", "%020d.log" % 0), "rb") as file:
        log = file.read()
    assert 0 < log.index(b"between") < log.index(names[-1].encode())
    results = ask(many, "DeleteTopics", 5, {"timeoutMs": 99000, "topicNames": names})["responses"]
    assert [result["name"] for result in results if result["errorCode"] == NONE] == names


def a_topic_with_many_partitions_is_created_while_others_are_served():
    many, other = broker.client(120), broker.client(120)
    assert many.api_versions() and other.api_versions()
    os.kill(broker.process.pid, signal.SIGSTOP)
    for client, name, count in (many, "wide", 1500), (other, "narrow", 1):
        client.send_request("CreateTopics", 4, {"timeoutMs": 99000, "topics": [new_topic(name, count)]})
    os.kill(broker.process.pid, signal.SIGCONT)
    assert other.receive() and many.receive()
    assert many.produce("wide", batch([b"x"]), partition=1499) == (0, 0), "all partitions exist when the response is sent"
    made = [os.stat(os.path.join(broker.dir, name, "partition.metadata")).st_mtime_ns for name in ("narrow-0", "wide-1499")]
    assert made == sorted(made), made


broker = Broker().start()
run(a_release_is_finalized_as_a_whole, share_version_rises_to_2_only_on_request,
    a_group_named_twice_is_deleted_and_reported_once, share_group_configs_are_stored,
    many_topics_are_created_while_others_are_served, a_topic_with_many_partitions_is_created_while_others_are_served)
broker.stop()

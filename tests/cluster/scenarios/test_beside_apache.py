#!/usr/bin/env -S PYTHONPATH=. python3
"""A Penstock broker and an Apache Kafka broker give the same responses when they have the same roles in a cluster.

Broker 1 is Apache Kafka; 2 and 3 are Penstock. For each partition that broker 1 leads, follows or lacks, broker 2 has a counterpart.
Then Apache Kafka's tools manage the cluster through either broker."""
import json
import os
import re

from tests.cluster.nodes import Cluster, eventually
from tests.harness.batches import batch
from tests.harness.penstock import run
from tests.harness.recorded_requests import Requester, differences, plain_batches

MIRROR = {0: 1, 1: 0, 2: 3, 3: 2, 4: 5, 5: 4}  # pairs of partitions in which brokers 1 and 2 swap roles
LAYOUT = {"single": [[1], [2], [3], [3]], "double": [[1, 2], [2, 1], [1, 3], [2, 3], [3, 1], [3, 2]]}
MISSING = 9
PARTITION_FIELDS = {"partitionIndex", "partition", "index"}
BROKER_FIELDS = {"leaderId", "nodeId", "brokerId", "leader", "replicaNodes", "isrNodes", "offlineReplicas"}
OWN_FIELDS = {"port", "controllerId", "timestamp", "logDir", "usableBytes", "totalBytes", "abortedTransactions"}


def as_if_1(value: object, ours: bool, field: str = "") -> object:
    """Normalizes a response. If it comes from broker 2, translates it to what broker 1 would have sent."""
    if isinstance(value, dict):
        return {name: as_if_1(part, ours, name) for name, part in value.items()}
    if isinstance(value, list):
        parts = [as_if_1(part, ours, field) for part in value]
        return parts if field == "replicaNodes" else sorted(parts, key=json.dumps)
    if isinstance(value, bytes):
        return plain_batches(value)
    if field in OWN_FIELDS:
        return None
    if ours and field in PARTITION_FIELDS:
        return MIRROR.get(value, value)
    return {1: 2, 2: 1}.get(value, value) if ours and field in BROKER_FIELDS else value


def compare(api: str, values: dict, versions: tuple = ()) -> None:
    common = set(apache.versions(api)) & set(ours.versions(api))
    for version in versions or (max(common),):
        responses = [as_if_1(requester.call(api, version, values), requester is ours) for requester in (apache, ours)]
        assert not differences(*responses), "%s %d: %s" % (api, version, differences(*responses)[:5])


def topics(name: str, partitions: str, partition: "callable") -> list:
    """Lists every partition of both topics, and one that does not exist."""
    return [{name: topic, partitions: [partition(i) for i in [*range(len(layout)), MISSING]]}
            for topic, layout in LAYOUT.items()]


def responses_depend_only_on_the_role() -> None:
    names = {"topics": [{"name": topic} for topic in LAYOUT]}
    compare("Metadata", names, (0, 1, 5, 12))
    compare("DescribeTopicPartitions", dict(names, responsePartitionLimit=100))
    compare("DescribeCluster", {"endpointType": 1})
    ids = {topic["name"]: topic["topicId"] for topic in apache.call("Metadata", 12, names)["topics"]}
    for acks, versions in ((1, (3, 9, 11, 13)), (-1, (9, 11, 13)), (5, (11, 13))):
        compare("Produce", {"acks": acks, "timeoutMs": 30000, "topicData": [
            {"name": topic, "topicId": ids[topic],
             "partitionData": [{"index": i, "records": batch([b"v"])} for i in [*range(len(layout)), MISSING]]}
            for topic, layout in LAYOUT.items()]}, versions)
    for epoch in (-1, 0, 7):
        for time in (-1, -2, -3):
            compare("ListOffsets", {"replicaId": -1, "topics": topics("name", "partitions", lambda i: {
                "partitionIndex": i, "timestamp": time, "currentLeaderEpoch": epoch})})  # noqa: B023
        compare("OffsetForLeaderEpoch", {"replicaId": -1, "topics": topics("topic", "partitions", lambda i: {
            "partition": i, "currentLeaderEpoch": epoch, "leaderEpoch": 0})})  # noqa: B023
    compare("DescribeProducers", {"topics": topics("name", "partitionIndexes", int)})
    for offset in (1, 100):
        compare("DeleteRecords", {"timeoutMs": 30000, "topics": topics("name", "partitions", lambda i: {
            "partitionIndex": i, "offset": offset})})  # noqa: B023
    compare("AlterReplicaLogDirs", {"dirs": [{"path": "/nowhere", "topics": topics("name", "partitions", int)}]})
    compare("ElectLeaders", {"electionType": 0, "timeoutMs": 30000, "topicPartitions": topics("topic", "partitions", int)})


def same_output(tool: str, *arguments: str) -> str:
    """Runs an Apache Kafka tool against both brokers, checks that the outputs are equal, and returns one."""
    texts = [re.sub(r"^\d{4}-\d\d-\d\d [\d:,]+ ", "", cluster.tool("org.apache.kafka.tools." + tool, "--bootstrap-server",
                                                                    "127.0.0.1:%d" % port, *arguments), flags=re.M)
             for port in (apache.port, ours.port)]
    assert texts[0] == texts[1], texts
    return texts[1]


def kafka_tools_manage_the_cluster_through_penstock() -> None:
    wanted = os.path.join(cluster.folder, "wanted.json")
    with open(wanted, "w") as file:
        json.dump({"version": 1, "partitions": [{"topic": "single", "partition": 0, "replicas": [3, 2]}]}, file)
    move = ("reassign.ReassignPartitionsCommand", "--reassignment-json-file", wanted)
    cluster.tool("org.apache.kafka.tools." + move[0], "--bootstrap-server", "127.0.0.1:%d" % ours.port, *move[1:], "--execute")
    eventually(lambda: "single-0 is completed" in same_output(*move, "--verify"), 60)
    assert "Isr: 2,3" in same_output("TopicCommand", "--describe", "--topic", "single")
    third.kill()
    eventually(lambda: "Replicas: 3,2\tIsr: 2\t" in same_output("TopicCommand", "--describe", "--under-replicated-partitions"), 60)
    third.start()
    eventually(lambda: same_output("TopicCommand", "--describe", "--under-replicated-partitions").strip() == "", 60)
    elected = cluster.tool("org.apache.kafka.tools.LeaderElectionCommand", "--bootstrap-server", "127.0.0.1:%d" % ours.port,
                           "--election-type", "preferred", "--topic", "single", "--partition", "0")
    assert "Successfully completed leader election" in elected, elected
    eventually(lambda: "Partition: 0\tLeader: 3\t" in same_output("TopicCommand", "--describe", "--topic", "single"), 30)


def make_topics() -> None:
    made = ours.call("CreateTopics", 7, {"timeoutMs": 30000, "topics": [
        {"name": topic, "numPartitions": -1, "replicationFactor": -1,
         "assignments": [{"partitionIndex": i, "brokerIds": replicas} for i, replicas in enumerate(layout)]}
        for topic, layout in LAYOUT.items()]})["topics"]
    assert [topic["errorCode"] for topic in made] == [0] * len(LAYOUT), made


def serves_what_it_leads(requester: Requester, node_id: int) -> bool:
    """A broker's metadata may show a leadership shortly before the broker serves it."""
    for topic in requester.call("Metadata", 12, {"topics": [{"name": topic} for topic in LAYOUT]})["topics"]:
        parts = topic["partitions"] or []
        led = [{"partitionIndex": part["partitionIndex"], "timestamp": -1} for part in parts if part["leaderId"] == node_id]
        if not led or any(part["errorCode"] or len(part["isrNodes"]) < len(part["replicaNodes"]) for part in parts):
            return False
        ends = requester.call("ListOffsets", 1, {"replicaId": -1, "topics": [{"name": topic["name"], "partitions": led}]})["topics"][0]
        if any(part["errorCode"] for part in ends["partitions"]):
            return False
    return True


with Cluster() as cluster:
    apache_port = cluster.add_apache(1).port
    second, third = cluster.add(2).start(), cluster.add(3).start()
    apache, ours = Requester(apache_port), Requester(second.port)
    make_topics()
    eventually(lambda: serves_what_it_leads(apache, 1) and serves_what_it_leads(ours, 2))
    run(responses_depend_only_on_the_role, kafka_tools_manage_the_cluster_through_penstock)

"""Requests that compare Penstock with Apache Kafka: Kafka's responses are recorded, and Penstock must respond in the same way.

A group of requests is a function that takes a Requester. Groups are independent of each other and of their order. Every
request is sent in every supported version. tests/clients/README.md describes how to record the responses."""
import gzip, json, re, struct, time

from tests.harness.batches import batch, record, varint
from tests.harness.client import Client, Closed
from tests.harness.messages import MESSAGES, ask
from tests.harness.penstock import wait_for
from tests.harness.txn_requests import offsets_of_a_member, transactions

API_KEYS = {message.name[:-len("Request")]: int(message.key) for message in MESSAGES.values()
            if message.kind == "request"}
NO_ID, UNKNOWN_ID = "A" * 22, "x" * 21 + "A"
# Penstock also serves older versions, which Kafka 4 has dropped; test_old_clients.py tests them.
KAFKA_4_OLDEST = {"OffsetCommit": 2, "OffsetFetch": 1, "CreateTopics": 2, "DeleteTopics": 1, "DescribeConfigs": 1,
                  "ListOffsets": 1, "DescribeAcls": 1, "CreateAcls": 1, "DeleteAcls": 1, "DescribeLogDirs": 1,
                  "AlterReplicaLogDirs": 1}
LAST_INT64 = (1 << 63) - 1


class Requester:
    """Sends requests to one broker, and stores the responses without the values that must differ: ids, ports and times."""

    def __init__(self, port, versions=None):
        self.port, self.client = port, Client(port, 60)
        self.served = {row["apiKey"]: range(row["minVersion"], row["maxVersion"] + 1)
                       for row in ask(self.client, "ApiVersions", 0, {})["apiKeys"]}
        self.names = {}  # maps strings that differ between brokers to placeholders
        self.responses = {}
        self.names[self.call("DescribeCluster", 0, {})["clusterId"]] = "<cluster>"

    def close(self):
        self.client.close()

    def call(self, api, version, values):
        return ask(self.client, api, version, values)

    def versions(self, api, least=0, most=99):
        return [v for v in self.served.get(API_KEYS[api], ()) if max(least, KAFKA_4_OLDEST.get(api, 0)) <= v <= most]

    def plain(self, value, field="", sort=True):
        """Normalizes a response for comparison. Most lists are sorted, because Kafka builds them from unordered sets."""
        if isinstance(value, dict):
            return {name: self.plain(part, name, sort) for name, part in value.items()}
        if isinstance(value, list):
            parts = [self.plain(part, field, sort) for part in value]
            return sorted(parts, key=json.dumps) if sort and field != "synonyms" else parts
        if isinstance(value, bytes):
            return plain_batches(value)
        if isinstance(value, str):
            for text in sorted(self.names, key=len, reverse=True):
                value = value.replace(text, self.names[text])
            if field == "documentation":
                return "<text>"
            value = re.sub(r"-?\b1\d{12}\b|-922337\d{13}\b", "<time>", value)
            is_new_id = field == "topicId" and value not in (NO_ID, UNKNOWN_ID) and "<" not in value
            return "<new id>" if is_new_id else value
        if field == "port" and value > 0:
            return "<port>"
        if re.search("time", field, re.I) and value > 1 << 40 and value != LAST_INT64:
            return "<time>"
        return "<id>" if field in ("producerId", "sessionId") and value >= 0 + (field == "sessionId") else value

    def note(self, title, response):
        assert title not in self.responses, title
        self.responses[title] = response

    def one(self, title, api, version, values):
        """Sends the request in one version. Returns the response, or None if the connection was closed."""
        try:
            response = self.call(api, version, values)
        except Closed:
            response = None
            self.client.close()
            self.client = Client(self.port, 60)
        self.note("%s %d: %s" % (api, version, title), "closed" if response is None else
                  self.plain(response, sort=api not in ORDERED))
        return response

    def all(self, title, api, values, least=0, most=99):
        """Sends the request in all versions; `values` may be a function of the version."""
        for version in self.versions(api, least, most):
            self.one(title, api, version, values(version) if callable(values) else values)
            if api in CHANGES:
                self.settle()

    def settle(self):
        """Waits until the broker has applied the changes that its controller has acknowledged; Kafka does so a little later."""
        if API_KEYS["DescribeQuorum"] not in self.served:
            return
        quorum = self.call("DescribeQuorum", 0, {"topics": [{"topicName": "__cluster_metadata", "partitions": [{}]}]})
        end = quorum["topics"][0]["partitions"][0]["highWatermark"]
        wait_for(lambda: self.call("ApiVersions", 3, {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})
                 ["finalizedFeaturesEpoch"] >= end - 1, "metadata up to %d" % end)

    def topic(self, name, partitions=1, **configs):
        """Creates a topic and returns its id."""
        pairs = [{"name": key.replace("_", "."), "value": str(value)} for key, value in configs.items()]
        result = self.call("CreateTopics", 7, {"topics": [{"name": name, "numPartitions": partitions,
                                                           "replicationFactor": 1, "configs": pairs}]})["topics"][0]
        assert result["errorCode"] == 0, result
        self.names[result["topicId"]] = "<id of %s>" % name
        self.settle()
        request = {"replicaId": -1, "topics": [{"name": name, "partitions": [
            {"partitionIndex": i, "timestamp": -1} for i in range(partitions)]}]}
        wait_for(lambda: all(part["errorCode"] == 0 for part in self.call("ListOffsets", 1, request)["topics"][0][
            "partitions"]), "leaders of " + name)
        return result["topicId"]

    def named(self, topic):
        """Names a topic by name and by id, for every version of a request. A topic that `topic` has not created gets an unknown id."""
        ids = [id for id, name in self.names.items() if name == "<id of %s>" % topic]
        return {"name": topic, "topicId": ids[-1] if ids else UNKNOWN_ID}

    def produce(self, topic, data, partition=0):
        response = self.call("Produce", 9, {"acks": -1, "timeoutMs": 30000, "topicData": [
            {"name": topic, "partitionData": [{"index": partition, "records": data}]}]})
        result = response["responses"][0]["partitionResponses"][0]
        assert result["errorCode"] == 0, result
        return result["baseOffset"]


ORDERED = {"DescribeTopicPartitions", "Fetch"}
CHANGES = {"CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "IncrementalAlterConfigs"}


def plain_batches(data):
    """Returns only the batch headers' fields, because compressors may produce different bytes."""
    found, at = [], 0
    while at + 61 <= len(data):
        base, length = struct.unpack_from(">qi", data, at)
        attributes, = struct.unpack_from(">h", data, at + 21)
        count, = struct.unpack_from(">i", data, at + 57)
        found.append("batch at %d: %d records, attributes %d, %s bytes" % (
            base, count, attributes, "some" if attributes & 7 else length))
        at += 12 + length
    return found


# ---- ApiVersions, Metadata, DescribeCluster, DescribeTopicPartitions, FindCoordinator ----

def api_versions(k):
    """Compares only the errors; the caller compares the supported APIs."""
    for name, version in (("", "1"), ("-a", "1"), ("a b", "1"), ("good", "1.2-x"), ("good", "v_1")):
        for v in k.versions("ApiVersions", 3):
            response = k.call("ApiVersions", v, {"clientSoftwareName": name, "clientSoftwareVersion": version})
            k.note("ApiVersions %d: client %s %s" % (v, name, version), response["errorCode"])
    here = k.call("DescribeCluster", 0, {})["clusterId"]
    for cluster, node in ((here, 1), (here, 2), (here, -2), (here, -1), (None, 1), (UNKNOWN_ID, 1), ("", 1)):
        for name in ("good", "a b"):
            for v in k.versions("ApiVersions", 5):
                response = k.call("ApiVersions", v, {"clientSoftwareName": name, "clientSoftwareVersion": "1", "clusterId": cluster, "nodeId": node})
                k.note("ApiVersions %d: client %s expects node %d of %s" % (v, name, node, cluster and k.plain(cluster)),
                       [response["errorCode"], bool(response["apiKeys"])])


def metadata(k):
    first = k.topic("meta.one", 2)
    k.topic("meta.two")
    names = lambda *topics, **more: dict({"topics": [{"name": name} for name in topics]}, **more)
    k.all("nothing", "Metadata", names(), 1)
    k.all("two topics", "Metadata", names("meta.two", "meta.one"))
    k.all("a topic twice", "Metadata", names("meta.two", "meta.two"))
    k.all("an unknown topic", "Metadata", names("meta.none", allowAutoTopicCreation=0), 4)
    k.all("an impossible name", "Metadata", names("a b", "", ".", "x" * 250, allowAutoTopicCreation=0), 4)
    k.all("what may be done", "Metadata", names("meta.one", "meta.none", includeTopicAuthorizedOperations=1,
                                                includeClusterAuthorizedOperations=1, allowAutoTopicCreation=0), 8)
    k.all("by id", "Metadata", {"topics": [{"name": None, "topicId": first}]}, 10)
    k.all("by an unknown id", "Metadata", {"topics": [{"name": None, "topicId": UNKNOWN_ID}]}, 10)
    k.all("by id and name", "Metadata", {"topics": [{"name": "meta.two", "topicId": first}]}, 10)


def describe_cluster(k):
    k.all("brokers", "DescribeCluster", {})
    k.all("operations", "DescribeCluster", {"includeClusterAuthorizedOperations": 1})
    k.all("controllers", "DescribeCluster", {"endpointType": 2}, 1)
    k.all("endpoint type 9", "DescribeCluster", {"endpointType": 9}, 1)


def describe_topic_partitions(k):
    for name in ("dtp-a", "dtp-b", "dtp-c"):
        k.topic(name, 3)
    topics = [{"name": name} for name in ("dtp-c", "dtp-a", "dtp-none", "dtp-b", "dtp-a", "b/ad")]
    for limit in (-1, 0, 1, 4, 7, 2000):
        k.all("limit %d" % limit, "DescribeTopicPartitions", {"topics": topics, "responsePartitionLimit": limit})
    for topic, partition in (("dtp-a", 1), ("dtp-b", 0), ("dtp-b", 3), ("dtp-b", 9), ("dtp-aa", 2), ("dtp-x", 0),
                             ("dtp-b", -1)):
        k.all("from %s-%d" % (topic, partition), "DescribeTopicPartitions", {
            "topics": topics, "responsePartitionLimit": 4, "cursor": {"topicName": topic, "partitionIndex": partition}})


# ---- topics ----

BAD_TOPICS = {
    "no partitions": {"numPartitions": 0, "replicationFactor": 1},
    "partitions -2": {"numPartitions": -2, "replicationFactor": 1},
    "replication 0": {"numPartitions": 1, "replicationFactor": 0},
    "replication 3": {"numPartitions": 1, "replicationFactor": 3},
    "replication -2": {"numPartitions": 1, "replicationFactor": -2},
    "defaults": {"numPartitions": -1, "replicationFactor": -1},
    "assigned and counted": {"numPartitions": 2, "replicationFactor": 1,
                             "assignments": [{"partitionIndex": 0, "brokerIds": [1]}]},
    "assigned": {"numPartitions": -1, "replicationFactor": -1, "assignments": [
        {"partitionIndex": 0, "brokerIds": [1]}, {"partitionIndex": 1, "brokerIds": [1]}]},
    "assigned with a gap": {"numPartitions": -1, "replicationFactor": -1, "assignments": [
        {"partitionIndex": 0, "brokerIds": [1]}, {"partitionIndex": 2, "brokerIds": [1]}]},
    "assigned to nobody": {"numPartitions": -1, "replicationFactor": -1,
                           "assignments": [{"partitionIndex": 0, "brokerIds": []}]},
    "assigned to an unknown broker": {"numPartitions": -1, "replicationFactor": -1,
                                      "assignments": [{"partitionIndex": 0, "brokerIds": [77]}]},
    "assigned twice to one broker": {"numPartitions": -1, "replicationFactor": -1,
                                     "assignments": [{"partitionIndex": 0, "brokerIds": [1, 1]}]},
    "a partition assigned twice": {"numPartitions": -1, "replicationFactor": -1, "assignments": [
        {"partitionIndex": 0, "brokerIds": [1]}, {"partitionIndex": 0, "brokerIds": [1]}]},
    "a null value": {"numPartitions": 1, "replicationFactor": 1, "configs": [{"name": "retention.ms", "value": None}]},
    "an unknown config": {"numPartitions": 1, "replicationFactor": 1, "configs": [{"name": "no.such", "value": "1"}]},
    "a config twice": {"numPartitions": 1, "replicationFactor": 1, "configs": [
        {"name": "retention.ms", "value": "5"}, {"name": "retention.ms", "value": "6"}]},
}


def create_topics(k):
    for title, topic in BAD_TOPICS.items():
        for only in (1, 0):
            k.all(title + (", only checked" if only else ""), "CreateTopics", lambda v: {
                "topics": [dict(topic, name="ct-%s-%d" % (title.replace(" ", "-"), v))], "validateOnly": only,
                "timeoutMs": 60000})
    simple = {"numPartitions": 1, "replicationFactor": 1}
    k.all("the same name twice", "CreateTopics", {"topics": [dict(simple, name="ct-twice"), dict(simple, name="ct-ok"),
                                                             dict(simple, name="ct-twice")], "validateOnly": 1})
    k.topic("ct.exists")
    for name in ("ct.exists", "ct_exists", "", ".", "..", "a/b", "x" * 250, "__consumer_offsets_no", "\u00e4"):
        k.all("named %.20s" % name, "CreateTopics", {"topics": [dict(simple, name=name)], "validateOnly": 1})
    k.all("nothing", "CreateTopics", {"topics": []})


def delete_topics(k):
    k.all("by name", "DeleteTopics", lambda v: {"topicNames": ["dt-none", "a b"], "timeoutMs": 9000}, 1, 5)
    k.all("a name twice", "DeleteTopics", lambda v: {"topicNames": ["dt-none", "dt-none"], "timeoutMs": 9000}, 1, 5)
    k.all("nothing", "DeleteTopics", {})
    for version in k.versions("DeleteTopics"):
        name = "dt-%d" % version
        k.topic(name)
        k.one("one that exists", "DeleteTopics", version,
              {"topicNames": [name], "timeoutMs": 9000} if version < 6 else
              {"topics": [{"name": name}], "timeoutMs": 9000})
        k.settle()
    one, two = k.topic("dt-one"), k.topic("dt-two")
    k.all("bad ones", "DeleteTopics", {"timeoutMs": 9000, "topics": [
        {"name": None}, {"name": None, "topicId": UNKNOWN_ID}, {"name": "dt-none"}, {"name": "dt-one", "topicId": one},
        {"name": "dt-none", "topicId": UNKNOWN_ID}]}, 6)
    k.all("by id and name", "DeleteTopics", {"timeoutMs": 9000, "topics": [
        {"name": "dt-one"}, {"name": None, "topicId": two}]}, 6)
    k.all("twice", "DeleteTopics", {"timeoutMs": 9000, "topics": [{"name": "dt-x"}, {"name": "dt-x"}]}, 6)


def create_partitions(k):
    for version in k.versions("CreatePartitions"):
        name = "cp-%d" % version
        k.topic(name, 2)
        for title, topic in (
                ("fewer", {"count": 1}), ("as many", {"count": 2}), ("none", {"count": 0}), ("-1", {"count": -1}),
                ("too few assigned", {"count": 4, "assignments": [{"brokerIds": [1]}]}),
                ("too many assigned", {"count": 3, "assignments": [{"brokerIds": [1]}, {"brokerIds": [1]}]}),
                ("assigned to another", {"count": 3, "assignments": [{"brokerIds": [7]}]}),
                ("assigned to two", {"count": 3, "assignments": [{"brokerIds": [1, 7]}]}),
                ("assigned to nobody", {"count": 3, "assignments": [{"brokerIds": []}]}),
                ("one more, only checked", {"count": 3, "assignments": None, "only": 1}),
                ("one more", {"count": 3, "assignments": None}),
                ("one more, assigned", {"count": 4, "assignments": [{"brokerIds": [1]}]})):
            only = topic.pop("only", 0)
            topic.setdefault("assignments", None)
            k.one(title, "CreatePartitions", version, {"topics": [dict(topic, name=name)], "timeoutMs": 9000,
                                                       "validateOnly": only})
            k.settle()
        k.one("unknown and twice", "CreatePartitions", version, {"timeoutMs": 9000, "topics": [
            {"name": "cp-none", "count": 3, "assignments": None}, {"name": "cp-x", "count": 3, "assignments": None},
            {"name": "cp-x", "count": 3, "assignments": None}]})


# ---- configurations ----

VALUES = ["", " ", "abc", "-3", "-2", "-1", "0", "1", " 7 ", "1.5", "+5", "0x10", "1e3", "14", "1048576", "2147483647",
          "2147483648", "9223372036854775807", "9223372036854775808", "true", "FALSE", "yes", "compact", "delete",
          "compact,delete", "delete, compact", "delete,delete", "Delete", "compact,", "gzip", "GZIP", "producer", "none",
          "uncompressed", "CreateTime", "LogAppendTime", "createtime", "0:1", "*", "0:1,1:1", "0", "a:b", "none:none"]


def topic_config_names(k):
    k.topic("names")
    result = k.call("DescribeConfigs", 4, {"resources": [{"resourceType": 2, "resourceName": "names",
                                                          "configurationKeys": None}]})["results"][0]
    return [entry["name"] for entry in result["configs"]]


def topic_config_values(k):
    """Tries every value for every topic setting, in one validate-only request each."""
    for name in sorted(topic_config_names(k)):
        response = k.call("CreateTopics", 7, {"validateOnly": 1, "timeoutMs": 9000, "topics": [
            {"name": "tcv-%d" % i, "numPartitions": 1, "replicationFactor": 1,
             "configs": [{"name": name, "value": value}]} for i, value in enumerate(VALUES)]})
        outcome = {topic["name"]: (topic["errorCode"], topic["errorMessage"]) for topic in response["topics"]}
        for i, value in enumerate(VALUES):
            title = "%s=%s" % (name, value)
            if title not in k.responses:
                k.note(title, list(outcome["tcv-%d" % i]))


def resource(name, kind=2, **more):
    return dict({"resourceType": kind, "resourceName": name}, **more)


def describe_configs(k):
    k.topic("dc", cleanup_policy="compact,delete", retention_ms=77, compression_type="zstd")
    for title, more in (("all", {}), ("synonyms", {"includeSynonyms": 1}), ("documentation", {"includeDocumentation": 1})):
        k.all(title, "DescribeConfigs", dict({"resources": [resource("dc", configurationKeys=None)]}, **more), 1)
    some = lambda *keys: {"resources": [resource("dc", configurationKeys=list(keys))], "includeSynonyms": 1}
    k.all("some", "DescribeConfigs", some("retention.ms", "retention.ms", "no.such", "segment.bytes"))
    k.all("none", "DescribeConfigs", some())
    for name, kind in (("dc-none", 2), ("a b", 2), ("", 2), ("77", 4), ("x", 4), ("dc", 9), ("dc", 0), ("dc", 1)):
        k.all("resource %s of type %d" % (name, kind), "DescribeConfigs", {"resources": [resource(name, kind)]})
    k.topic("dc-odd", retention_ms=" +7 ", preallocate="TRUE", min_cleanable_dirty_ratio="1",
            cleanup_policy="delete , compact", compression_type=" gzip ", flush_messages="007",
            leader_replication_throttled_replicas="0:1 , 1:1")
    k.all("odd spellings", "DescribeConfigs", {"resources": [resource("dc-odd", configurationKeys=None)]})


def alter_configs(k):
    pair = lambda name, value: {"name": name, "value": value}
    for v in k.versions("AlterConfigs"):
        name = "ac-%d" % v
        k.topic(name, retention_ms=5)
        show = lambda title: k.one("%s after AlterConfigs %d" % (title, v), "DescribeConfigs", 4, {"resources": [
            resource(name, configurationKeys=["retention.ms", "segment.ms"])], "includeSynonyms": 1})
        for title, only, configs in (
                ("only checked", 1, [pair("segment.ms", "1000000")]), ("replaces", 0, [pair("segment.ms", "1000000")]),
                ("a bad value", 0, [pair("segment.ms", "x")]), ("an unknown name", 0, [pair("no.such", "x")]),
                ("null", 0, [pair("segment.ms", None)]),
                ("one twice", 0, [pair("segment.ms", "7777777"), pair("segment.ms", "8888888")]), ("empties", 0, [])):
            k.one(title, "AlterConfigs", v, {"resources": [resource(name, configs=configs)], "validateOnly": only})
            k.settle()
            show(title)
        k.one("bad resources", "AlterConfigs", v, {"resources": [
            resource("ac-none", configs=[]), resource("77", 4, configs=[]), resource("x", 4, configs=[]),
            resource(name, configs=[]), resource("y", 9, configs=[]), resource("", configs=[])]})


def incremental_alter_configs(k):
    change = lambda name, value, operation=0: {"name": name, "value": value, "configOperation": operation}
    for v in k.versions("IncrementalAlterConfigs"):
        name = "iac-%d" % v
        k.topic(name, retention_ms=5)
        for title, changes in (
                ("set", [change("segment.ms", "1000000")]), ("set again", [change("segment.ms", "1000000")]),
                ("delete", [change("retention.ms", None, 1)]), ("delete what is not set", [change("flush.ms", None, 1)]),
                ("append", [change("cleanup.policy", "compact", 2)]),
                ("append what is there", [change("cleanup.policy", "compact", 2)]),
                ("subtract", [change("cleanup.policy", "delete", 3)]),
                ("subtract what is not there", [change("cleanup.policy", "delete", 3)]),
                ("append to no list", [change("segment.ms", "5", 2)]),
                ("subtract from no list", [change("segment.ms", "5", 3)]),
                ("append a bad value", [change("cleanup.policy", "shred", 2)]),
                ("set to null", [change("segment.ms", None)]),
                ("append null", [change("cleanup.policy", None, 2)]),
                ("one twice", [change("segment.ms", "5"), change("segment.ms", "6")]),
                ("unknown", [change("no.such", "5")]), ("delete unknown", [change("no.such", None, 1)]),
                ("good and bad", [change("segment.ms", "5"), change("flush.ms", "x")]),
                ("throttled", [change("leader.replication.throttled.replicas", "0:1", 2)]),
                ("throttled badly", [change("leader.replication.throttled.replicas", "zero", 2)]), ("nothing", [])):
            k.one(title, "IncrementalAlterConfigs", v, {"resources": [resource(name, configs=changes)]})
            k.settle()
            response = k.call("DescribeConfigs", 1, {"resources": [resource(name, configurationKeys=None)]})
            k.note("%s afterwards, IncrementalAlterConfigs %d" % (title, v),
                   {entry["name"]: entry["value"] for entry in response["results"][0]["configs"]
                    if entry["configSource"] == 1})
        k.one("bad resources", "IncrementalAlterConfigs", v, {"resources": [
            resource("iac-none", configs=[]), resource("77", 4, configs=[]), resource("x", 4, configs=[]),
            resource(name, configs=[]), resource(name, configs=[]), resource("y", 9, configs=[]),
            resource("", configs=[])]})


BROKER_KEYS = """default.replication.factor auto.create.topics.enable delete.topic.enable socket.request.max.bytes
    connections.max.idle.ms max.connections max.connections.per.ip message.max.bytes fetch.max.bytes log.segment.bytes
    max.incremental.fetch.session.cache.slots log.roll.ms log.roll.hours log.roll.jitter.ms log.roll.jitter.hours
    log.index.size.max.bytes log.index.interval.bytes log.retention.ms log.retention.minutes log.retention.hours
    log.retention.bytes log.retention.check.interval.ms log.cleanup.policy log.segment.delete.delay.ms
    log.flush.interval.messages log.flush.interval.ms log.flush.scheduler.interval.ms compression.gzip.level
    log.flush.offset.checkpoint.interval.ms log.flush.start.offset.checkpoint.interval.ms compression.lz4.level
    replica.high.watermark.checkpoint.interval.ms log.preallocate log.message.timestamp.type compression.zstd.level
    log.message.timestamp.before.max.ms log.message.timestamp.after.max.ms compression.type log.local.retention.bytes
    log.local.retention.ms unclean.leader.election.enable min.insync.replicas producer.id.expiration.ms
    offsets.topic.num.partitions offsets.topic.segment.bytes offsets.retention.minutes offset.metadata.max.bytes
    offsets.retention.check.interval.ms group.min.session.timeout.ms group.max.session.timeout.ms group.max.size
    group.initial.rebalance.delay.ms num.partitions""".split()


def broker_configs(k):
    change = lambda name, value, operation=0: {"name": name, "value": value, "configOperation": operation}

    def is_applied():
        """Kafka shows an altered value in the synonyms first, and a moment later as the value."""
        entries = k.call("DescribeConfigs", 4, {"resources": [resource("1", 4, configurationKeys=BROKER_KEYS)],
                                                "includeSynonyms": 1})["results"][0]["configs"]
        return all(not entry["synonyms"] or entry["value"] == entry["synonyms"][0]["value"] for entry in entries)

    show = lambda title, name, keys: k.one("%s, %r" % (title, name), "DescribeConfigs", 4, {
        "resources": [resource(name, 4, configurationKeys=keys)], "includeSynonyms": 1})
    k.all("a broker", "DescribeConfigs", {"resources": [resource("1", 4, configurationKeys=BROKER_KEYS)],
                                          "includeSynonyms": 1, "includeDocumentation": 1})
    k.topic("bc")
    names = []
    for name in ("", "1"):
        for changes in (
                [("log.retention.ms", "5000000")], [("node.id", "5")], [("broker.id", "1")],
                [("log.retention.ms", "x")], [("log.retention.ms", "-5")], [("no.such", "x")], [("num.io.threads", "0")],
                [("message.max.bytes", "2000000")], [("log.cleanup.policy", "compact", 2)], [("compression.type", "x")],
                [("log.cleanup.policy", "delete", 3)], [("log.cleanup.policy", "shred")], [("max.connections", "1000")],
                [("log.retention.hours", "5")], [("log.roll.ms", "50000"), ("node.id", "6")], [("log.roll.ms", "70000")],
                [("log.roll.ms", "1"), ("log.roll.ms", "2")], [("log.roll.ms", None)], [("max.connections", "7", 2)],
                [("log.preallocate", "maybe")], [("producer.id.expiration.ms", "50000")]):
            title = "%s on %r" % (changes, name)
            k.one(title, "IncrementalAlterConfigs", 1, {"resources": [resource(name, 4, configs=[
                change(*one) for one in changes])]})
            k.settle()
            wait_for(is_applied, "broker settings")
            keys = [one[0] for one in changes if one[0] not in ("node.id", "num.io.threads", "broker.id")]
            names += [one[0] for one in changes]
            if keys:
                show(title, "1", keys)
                show(title, "", keys)
        k.all("topics below %r" % name, "DescribeConfigs", {"resources": [resource("bc", configurationKeys=[
            "retention.ms", "max.message.bytes", "cleanup.policy", "segment.ms", "segment.jitter.ms"])],
                                                            "includeSynonyms": 1})
    for name in ("1", ""):
        k.one("deleting on %r" % name, "IncrementalAlterConfigs", 1, {"resources": [resource(name, 4, configs=[
            change(one, None, 1) for one in sorted(set(names))])]})
        k.settle()
        wait_for(is_applied, "broker settings")
        show("nothing left", name, ["log.retention.ms", "message.max.bytes", "no.such"])


GROUP_KEYS = ["consumer.session.timeout.ms", "consumer.heartbeat.interval.ms", "consumer.assignment.interval.ms"]


def group_configs(k):
    session, heartbeat, assignment = GROUP_KEYS
    show = lambda title, name: k.all("group %s %s" % (name, title), "DescribeConfigs", {"includeSynonyms": 1, "resources": [
        resource(name, 32, configurationKeys=GROUP_KEYS)]})
    show("before", "g")
    show("before", "")
    for changes in ([(session, "50000")], [(session, "5")], [(session, "5000000")], [(session, "x")], [("no.such", "x")],
                    [(heartbeat, "60000")], [(assignment, "70000")], [(session, "1", 2)], [(heartbeat, "6000"), (session, "x")],
                    [(heartbeat, "6000"), (assignment, "0")], [(session, None, 1)]):
        for name in ("g", "")[:2 - len(changes[0][2:])]:
            k.one("%s of group %r" % (changes, name), "IncrementalAlterConfigs", 1, {"resources": [resource(name, 32, configs=[
                dict(zip(("name", "value", "configOperation"), one)) for one in changes])]})
        k.settle()
        show("after %s" % changes, "g")
    k.all("group", "AlterConfigs", {"resources": [resource("g", 32, configs=[{"name": session, "value": "46000"}])]})
    show("after AlterConfigs", "g")
    k.all("group, empty", "AlterConfigs", {"resources": [resource("g", 32, configs=[])]})


def client_metrics(k):
    show = lambda title, *names: k.all("metrics %s" % title, "DescribeConfigs", {"includeSynonyms": 1, "resources": [
        resource(name, 16, **more) for name in names for more in ({}, {"configurationKeys": ["match", "no.such"]})]})
    change = lambda *changes: [dict(zip(("name", "value", "configOperation"), one)) for one in changes]
    show("before", "m", "")
    for changes in ([("interval.ms", "1000")], [("interval.ms", "99")], [("interval.ms", "3600001")], [("interval.ms", "x")],
                    [("interval.ms", "")], [("no.such", "x")], [("match", "client_id=a.*, client_source_port = 9")],
                    [("match", "client_id=a", 2)], [("match", "planet=x")], [("match", "client_id")], [("match", "client_id=a=b")],
                    [("match", "client_id=(")], [("match", "client_id=")], [("match", "client_id=a,,client_id=b")], [("match", "")],
                    [("metrics", "a.b,c")], [("metrics", "d", 2)], [("metrics", "c", 3)], [("metrics", "*")], [("metrics", "a, ,b")], [("metrics", "a,a")],
                    [("interval.ms", "5", 2)], [("interval.ms", None, 1), ("match", None, 1)], []):
        k.one("%s of metrics" % changes, "IncrementalAlterConfigs", 1, {"resources": [
            resource(name, 16, configs=change(*changes)) for name in ("m", "")[:1 + (not changes or changes[0][2:] in ((), (1,)))]]})
        k.settle()
        show("after %s" % changes, "m")
    k.one("metrics", "ListConfigResources", 1, {"resourceTypes": [16]})
    k.all("metrics", "AlterConfigs", {"resources": [resource("m", 16, configs=[{"name": "match", "value": "client_id=x"}])]})
    show("after AlterConfigs", "m")
    k.all("metrics, empty", "AlterConfigs", {"resources": [resource("m", 16, configs=[])]})
    show("after all", "m")


def replication_quotas(k):
    """Settings that have no value until they are altered."""
    keys = ["leader.replication.throttled.rate", "follower.replication.throttled.rate",
            "replica.alter.log.dirs.io.max.bytes.per.second"]
    values = lambda: [entry["value"] for entry in k.call("DescribeConfigs", 4, {"resources": [
        resource("1", 4, configurationKeys=keys)]})["results"][0]["configs"]]
    for value, now in (("5", ["5"] * 3), ("0", ["0"] * 3), ("-1", ["0"] * 3), ("x", ["0"] * 3), (None, [])):
        for key in keys:
            k.one("%s=%s" % (key, value), "IncrementalAlterConfigs", 1, {"resources": [resource("1", 4, configs=[
                {"name": key, "value": value, "configOperation": int(value is None)}])]})
        wait_for(lambda: values() == now, "throttles")
        for name in ("1", ""):
            k.all("of replication, %s, %r" % (value, name), "DescribeConfigs", {
                "resources": [resource(name, 4, configurationKeys=keys)], "includeSynonyms": 1})


def broker_loggers(k):
    """Each broker has its own logger names, so the test picks one and replaces its name with a placeholder."""
    describe = lambda *keys: k.call("DescribeConfigs", 4, {"resources": [resource("1", 8, configurationKeys=keys)]})[
        "results"][0]["configs"]
    logger = next(entry["name"] for entry in describe() if entry["name"] != "root")
    k.names[logger] = "<logger>"
    change = lambda name, value, operation=0: {"name": name, "value": value, "configOperation": operation}
    for name in ("", "2", "x"):
        k.one("loggers of %r" % name, "DescribeConfigs", 4, {"resources": [resource(name, 8, configurationKeys=["root"])]})
        k.one("loggers of %r" % name, "IncrementalAlterConfigs", 1, {"resources": [resource(name, 8, configs=[])]})
    for i, changes in enumerate((
            [("root", "INFO")], [(logger, "DEBUG")], [(logger, "debug")], [(logger, None)], [("no.such", "INFO")],
            [(logger, None, 1)], [("root", None, 1)], [("no.such", None, 1)], [(logger, "INFO", 2)], [(logger, "INFO", 3)],
            [("root", "FATAL")], [("root", "OFF")], [("root", "TRACE")], [("root", "WARN")], [],
            [(logger, "WARN"), ("no.such", "INFO")], [(logger, "WARN"), (logger, "INFO")], [(logger, "ERROR")],
            [(logger, None, 1)], [("root", "ERROR")])):
        for only in (1, 0):
            k.one("loggers, change %d%s" % (i, ", only checked" * only), "IncrementalAlterConfigs", 1, {
                "resources": [resource("1", 8, configs=[change(*one) for one in changes])], "validateOnly": only})
        k.one("loggers after change %d" % i, "DescribeConfigs", 4, {
            "resources": [resource("1", 8, configurationKeys=["root", logger])], "includeSynonyms": 1})


# ---- the cluster ----

def elections(k):
    k.topic("el", 3)
    want = lambda kind, *topics: {"electionType": kind, "timeoutMs": 9000, "topicPartitions": [
        {"topic": name, "partitions": list(partitions)} for name, partitions in topics]}
    for kind in (0, 1):
        k.all("kind %d" % kind, "ElectLeaders", want(kind, ("el", (0, 2, 2)), ("el", (9, -1)), ("none", (0,)), ("a b", (0,))))
        k.all("kind %d, nothing" % kind, "ElectLeaders", want(kind))
    k.all("kind 7", "ElectLeaders", want(7, ("el", (0,))), 1)
    for version in k.versions("ElectLeaders"):
        response = k.call("ElectLeaders", version, {"topicPartitions": None, "timeoutMs": 9000})
        k.note("ElectLeaders %d: all" % version, [result for result in response["replicaElectionResults"]
                                                  if result["topic"] == "el"])


def reassignments(k):
    k.topic("re", 3)
    for topics in (None, [("re", [0, 7]), ("none", [0])], []):
        k.all("%s" % topics, "ListPartitionReassignments", {"timeoutMs": 9000, "topics": topics and [
            {"name": name, "partitionIndexes": partitions} for name, partitions in topics]})
    for topic, index, replicas in (("re", 0, [1]), ("re", 0, [2]), ("re", 0, [1, 2]), ("re", 0, [1, 1]), ("re", 0, []),
                                   ("re", 0, [-1]), ("re", 0, None), ("re", 9, [1]), ("none", 0, [1]), ("re", -1, None)):
        for allowed in (1, 0):
            k.all("%s-%d to %s, factor may change: %d" % (topic, index, replicas, allowed), "AlterPartitionReassignments", {
                "timeoutMs": 9000, "allowReplicationFactorChange": allowed, "topics": [
                    {"name": topic, "partitions": [{"partitionIndex": index, "replicas": replicas}]}]}, 1 - allowed)


def quorum(k):
    """Ignores offsets, epochs and addresses, which differ between brokers."""
    for topic, partition in (("__cluster_metadata", 0), ("__cluster_metadata", 1), ("none", 0)):
        for version in k.versions("DescribeQuorum"):
            response = k.call("DescribeQuorum", version, {"topics": [
                {"topicName": topic, "partitions": [{"partitionIndex": partition}]}]})
            part = response["topics"][0]["partitions"][0]
            for voter in part["currentVoters"]:
                assert voter["logEndOffset"] == part["highWatermark"]
                voter["logEndOffset"] = part["highWatermark"] = part["leaderEpoch"] = "<number>"
            for node in response.get("nodes", []):
                assert node["listeners"]
                node["listeners"] = "<listeners>"
            k.note("DescribeQuorum %d: %s-%d" % (version, topic, partition), k.plain(response))
    k.all("nothing", "DescribeQuorum", {"topics": []})
    k.all("a broker that is not there", "UnregisterBroker", {"brokerId": 7})
    k.all("a controller that is not there", "UnregisterController", {"controllerId": 7})
    k.all("the active controller", "UnregisterController", {"controllerId": k.call("DescribeQuorum", 0, {"topics": [
        {"topicName": "__cluster_metadata", "partitions": [{}]}]})["topics"][0]["partitions"][0]["leaderId"]})
    # A new Kafka begins at its highest level, and a new Penstock may begin at a lower one.
    finalized = k.call("ApiVersions", 3, {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})["finalizedFeatures"]
    level = next(feature["maxVersionLevel"] for feature in finalized if feature["name"] == "metadata.version")
    for features in ([("metadata.version", 99)], [("metadata.version", 8)], [("metadata.version", 8, 2)],
                     [("metadata.version", 8, 3)], [("metadata.version", 0, 2)], [("no.such", 1)], [("no.such", 0)], [],
                     [("metadata.version", level, 9)], [("metadata.version", -1)], [("metadata.version", level), ("x", 1)]):
        for version in k.versions("UpdateFeatures", 1):
            response = k.call("UpdateFeatures", version, {"timeoutMs": 9000, "validateOnly": 1, "featureUpdates": [
                dict(zip(("feature", "maxVersionLevel", "upgradeType"), feature)) for feature in features]})
            response["errorMessage"] = re.sub(r"from \d+ to", "from <level> to", response["errorMessage"] or "")
            response["errorMessage"] = response["errorMessage"].replace("version %d " % level, "version <level> ")
            k.note("UpdateFeatures %d: %s" % (version, str(features).replace(str(level), "<level>")), response)
    k.all("not only checked", "UpdateFeatures", {"timeoutMs": 9000, "featureUpdates": [
        {"feature": "metadata.version", "maxVersionLevel": level}]})


def config_resources(k):
    k.topic("lcr")
    own = lambda response: [entry for entry in response["configResources"] if entry["resourceName"] in ("lcr", "1")]
    for types in ([], [2], [4], [8], [16], [32], [2, 8], [0], [9], [1]):
        for version in k.versions("ListConfigResources"):
            response = k.call("ListConfigResources", version, {"resourceTypes": types} if version else {})
            k.note("ListConfigResources %d: %s" % (version, types), k.plain([response["errorCode"]] + own(response)))


def scram_credentials(k):
    for names in (None, [], ["none"], ["none", "other", "none"], [""]):
        k.all("%s" % names, "DescribeUserScramCredentials", {"users": names and [{"name": name} for name in names]})


def acls(k):
    """ACL requests to a broker without an authorizer."""
    everything = {"resourceTypeFilter": 1, "patternTypeFilter": 1, "operation": 1, "permissionType": 1}
    one = {"resourceType": 2, "resourceName": "t", "principal": "User:a", "host": "*", "operation": 3, "permissionType": 3}
    k.all("all", "DescribeAcls", everything)
    for count in (0, 1, 2):
        k.all("%d" % count, "CreateAcls", {"creations": [one] * count})
        k.all("%d" % count, "DeleteAcls", {"filters": [everything] * count})


def client_quotas(k):
    entity = lambda **parts: [{"entityType": kind.replace("_", "-"), "entityName": name} for kind, name in parts.items()]
    rate, consumer, mutation = "producer_byte_rate", "consumer_byte_rate", "controller_mutation_rate"
    connections, everybody = "connection_creation_rate", []
    for parts, changes in (
            (entity(user="u"), [(rate, 1000.0)]), (entity(user="u", client_id="c"), [(consumer, 7), ("request_percentage", 50.5)]),
            (entity(user=None), [(rate, 5)]), (entity(client_id=None), [(rate, 6)]), (entity(client_id="c"), [(rate, 7)]),
            (entity(ip="1.2.3.4"), [(connections, 10)]), (entity(ip="::1"), [(connections, 10)]), (entity(ip=None), [(connections, 3)]),
            (entity(ip="1.2.3.4"), [(rate, 10)]), (entity(ip="no good"), [(connections, 10)]),
            (entity(ip="1.2.3.4", user="u"), [(connections, 10)]), (entity(ip=None), [(connections, 10.5)]),
            (entity(ip=None), [(connections, 3e9)]), (entity(user="u"), [(connections, 10)]), (entity(user="u"), [("no.such", 1)]),
            (entity(user="u"), [(rate, 0)]), (entity(user="u"), [(rate, -1)]), (entity(user="u"), [(rate, 10.5)]),
            (entity(user="u"), [(rate, 1e30)]), (entity(user="u"), [(mutation, 1.5)]), (entity(planet="u"), [(rate, 10)]),
            ([], [(rate, 10)]), (entity(user=""), [(rate, 10)]), (entity(user="u") + entity(user="w"), [(rate, 10)]),
            (entity(user="u"), [(rate, 10), (rate, 20)]), (entity(user="gone"), [(rate, 0, 1)]),
            (entity(user="u"), [("no.such", 0, 1)]), (entity(user="u"), []), (entity(user="u"), [(mutation, 0, 1)]),
            (entity(user="u"), [(rate, 11), ("no.such", 1)])):
        entry = {"entity": parts, "ops": [dict(zip(("key", "value", "remove"), (key, float(value), *more)))
                                          for key, value, *more in changes]}
        title = "%s %s" % (", ".join("%(entityType)s=%(entityName)s" % part for part in parts), changes)
        k.all(title + ", only checked", "AlterClientQuotas", {"entries": [entry], "validateOnly": 1})
        k.all(title, "AlterClientQuotas", {"entries": [entry]})
        everybody.append(entry)
    k.all("an entity twice", "AlterClientQuotas", {"entries": [everybody[0], everybody[2], everybody[0]]})
    k.settle()
    for strict in (0, 1):
        for parts in ([], [("user", 0, "u")], [("user", 0, "none")], [("user", 1, None)], [("user", 2, None)],
                      [("user", 2, None), ("client-id", 2, None)], [("user", 0, None)], [("user", 1, "x")], [("ip", 2, None)],
                      [("user", 2, "x")], [("user", 7, None)], [("planet", 2, None)], [("", 2, None)],
                      [("user", 2, None), ("user", 2, None)], [("ip", 2, None), ("user", 2, None)]):
            k.all("%s, strict: %d" % (parts, strict), "DescribeClientQuotas", {"strict": strict, "components": [
                dict(zip(("entityType", "matchType", "match"), part)) for part in parts]})
    for entry in everybody:
        k.call("AlterClientQuotas", 1, {"entries": [dict(entry, ops=[dict(op, remove=1) for op in entry["ops"]])]})
    k.settle()
    k.all("none left", "DescribeClientQuotas", {})


# ---- records ----

def producing(k):
    k.topic("p", 2)
    k.topic("p-compact", cleanup_policy="compact")
    k.topic("p-log-time", message_timestamp_type="LogAppendTime")
    k.topic("p-small", max_message_bytes=200)
    k.topic("p-strict", message_timestamp_before_max_ms=1000, message_timestamp_after_max_ms=1000)
    now = int(time.time() * 1000)
    good = batch([b"v"])
    flipped = good[:-1] + bytes([good[-1] ^ 1])
    cases = [
        ("good", "p", good), ("an unknown partition", "p", good, 7), ("partition -1", "p", good, -1),
        ("an unknown topic", "p-none", good), ("acks 5", "p", good, 0, 5), ("acks -2", "p", good, 0, -2),
        ("acks 5 and an unknown topic", "p-none", good, 0, 5), ("acks 5 and an unknown partition", "p", good, 7, 5),
        ("acks 5 and two batches", "p", good * 2, 0, 5),
        ("acks 1", "p", good, 0, 1), ("no records", "p", b""), ("two batches", "p", good * 2),
        ("magic 1", "p", batch([b"v"], magic=1)), ("magic 3", "p", batch([b"v"], magic=3)), ("a bad CRC", "p", flipped),
        ("half a batch", "p", good[:-3]), ("half a header", "p", good[:40]), ("base offset 5", "p", batch([b"v"], base_offset=5)),
        ("a control batch", "p", batch([b"v"], attributes=0x20)),
        ("transactional without producer", "p", batch([b"v"], attributes=0x10)),
        ("a wrong count", "p", batch([b"v"], count=2)), ("count and delta differ", "p", batch([b"v"], last_delta=4)),
        ("no record in it", "p", batch([])), ("a null key", "p-compact", batch([b"v"], keys=[None])),
        ("some null keys", "p-compact", batch([b"v"] * 4, keys=[b"k", None, b"k", None])),
        ("too large", "p-small", batch([b"v" * 200])), ("log append time", "p-log-time", good),
        ("log append time claimed", "p", batch([b"v"], attributes=8)),
        ("log append time claimed there", "p-log-time", batch([b"v"], attributes=8)),
        ("too old", "p-strict", batch([b"v"], timestamp=now - 600000)),
        ("too new", "p-strict", batch([b"v"], timestamp=now + 600000)),
        ("far in the future", "p", batch([b"v"], timestamp=now + 9000000)),
        ("no timestamp", "p", batch([b"v"], timestamp=-1)),
        ("an unknown codec", "p", batch([b"v"], attributes=5)), ("garbage as gzip", "p", batch([b"v"], attributes=1)),
        ("a producer without sequence", "p", batch([b"v"], producer=(5, 0, -1))),
        ("records out of order", "p", batch([b"v"] * 2, records=record(1, b"k", b"v") + record(0, b"k", b"v"))),
        ("a record cut short", "p", batch([b"v"], records=record(0, b"k", b"v")[:-2])),
        ("bytes behind the records", "p", batch([b"v"], records=record(0, b"k", b"v") + b"xx")),
        ("a record with a wrong length", "p", batch([b"v"], records=varint(60) + record(0, b"k", b"v")[1:])),
    ]
    for title, topic, data, *more in cases:
        partition, acks = (more + [0, -1][len(more):])[:2]
        for v in k.versions("Produce", 3):
            response = k.call("Produce", v, {"acks": acks, "timeoutMs": 30000, "topicData": [
                dict(k.named(topic), partitionData=[{"index": partition, "records": data}])]})
            for result in response["responses"][0]["partitionResponses"]:
                if result["errorCode"] == 0:
                    result["baseOffset"] = "<offset>"  # depends on the versions that were sent before
            k.note("Produce %d: %s" % (v, title), k.plain(response))
    k.all("nothing", "Produce", {"acks": -1, "timeoutMs": 1000}, 3)


def producing_by_id(k):
    def to(*ids):
        return {"acks": -1, "timeoutMs": 30000, "topicData": [
            {"topicId": id, "partitionData": [{"index": i, "records": batch([b"v"])} for i in (0, 1)]} for id in ids]}

    other, old = k.topic("pi-other", 2), k.topic("pi")
    k.names[old] = "<old id of pi>"
    k.all("no id", "Produce", to(NO_ID), 13)
    k.all("several ids", "Produce", to(old, UNKNOWN_ID, other), 13)
    assert k.call("DeleteTopics", 5, {"topicNames": ["pi"], "timeoutMs": 30000})["responses"][0]["errorCode"] == 0
    k.settle()
    k.all("the id of a deleted topic", "Produce", to(old), 13)
    new = k.topic("pi")
    k.all("the id of an earlier topic of that name", "Produce", to(old), 13)
    k.all("the old and the new id", "Produce", to(old, new), 13)


def converting(k):
    """Batches that are produced with one codec and stored with another."""
    plain = record(0, b"k", b"v" * 50) + record(1, b"k", b"w" * 50)
    for codec in ("producer", "uncompressed", "gzip", "snappy", "lz4", "zstd"):
        name = "conv-" + codec
        k.topic(name, compression_type=codec)
        for data in (batch([b"v"] * 2, records=plain), batch([b"v"] * 2, records=gzip.compress(plain), attributes=1),
                     batch([b"v"] * 2, records=plain, producer=(9999, 0, 0)), batch([b"v"] * 2, records=plain, attributes=8)):
            k.produce(name, data)
        k.one(name, "Fetch", 11, {"maxWaitMs": 0, "minBytes": 0, "maxBytes": 1 << 22, "topics": [
            {"topic": name, "partitions": [{"partition": 0, "fetchOffset": 0, "partitionMaxBytes": 1 << 20}]}]})


def sequences(k):
    k.topic("seq")
    new = lambda: k.call("InitProducerId", 4, {"transactionalId": None, "transactionTimeoutMs": 60000})
    wait_for(lambda: new()["errorCode"] == 0, "producer ids")  # Kafka allocates its first block of ids on the first request
    producer = new()["producerId"]
    for title, epoch, sequence, count in (
            ("first", 0, 0, 3), ("next", 0, 3, 1), ("again", 0, 3, 1), ("the first again", 0, 0, 3), ("a gap", 0, 6, 1),
            ("half of one before", 0, 2, 2), ("a new epoch in the middle", 1, 4, 1), ("a new epoch", 1, 0, 1),
            ("the old epoch", 0, 4, 1), ("six more", 1, 1, 1), ("six more 2", 1, 2, 1), ("six more 3", 1, 3, 1),
            ("six more 4", 1, 4, 1), ("six more 5", 1, 5, 1), ("six more 6", 1, 6, 1), ("too old to know", 1, 0, 1),
            ("an unknown producer in the middle", None, 9, 1)):
        identity = (producer + 500, 0, sequence) if epoch is None else (producer, epoch, sequence)
        k.one(title, "Produce", 9, {"acks": -1, "timeoutMs": 30000, "topicData": [{"name": "seq", "partitionData": [
            {"index": 0, "records": batch([b"v"] * count, producer=identity)}]}]})
    for topics in ([("seq", [0, 5])], [("seq-none", [0])], [("a b", [0])], []):
        response = k.call("DescribeProducers", 0, {"topics": [{"name": name, "partitionIndexes": partitions}
                                                            for name, partitions in topics]})
        k.note("DescribeProducers 0: %s" % topics, k.plain(response))
    k.all("a new one", "InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 60000})
    k.all("timeout 0", "InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 0})
    k.all("a half given identity", "InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 60000,
                                                      "producerId": 5}, 3)
    k.all("an identity", "InitProducerId", {"transactionalId": None, "transactionTimeoutMs": 60000, "producerId": 5,
                                            "producerEpoch": 2}, 3)
    k.all("an empty transactional id", "InitProducerId", {"transactionalId": "", "transactionTimeoutMs": 60000})


def fetching(k):
    identity = k.topic("f", 3)
    for i in range(3):
        k.produce("f", batch([b"v%d" % i] * 4))
    k.produce("f", batch([b"w"]), 1)

    def request(v, topic="f", offset=0, partition=0, **more):
        part = {"partition": partition, "fetchOffset": offset, "partitionMaxBytes": more.pop("most", 1 << 20)}
        for name in ("currentLeaderEpoch", "lastFetchedEpoch"):
            if name in more:
                part[name] = more.pop(name)
        which = {"topicId": more.pop("topic_id", identity if topic == "f" else UNKNOWN_ID)} if v > 12 else {"topic": topic}
        return dict({"maxWaitMs": 0, "minBytes": 0, "maxBytes": 1 << 22, "topics": [dict(which, partitions=[part])]},
                    **more)

    for title, more in (
            ("from the start", {}), ("from the middle of a batch", {"offset": 6}), ("at the end", {"offset": 12}),
            ("behind the end", {"offset": 13}), ("offset -1", {"offset": -1}), ("an unknown topic", {"topic": "f-none"}),
            ("an unknown partition", {"partition": 9}), ("partition -1", {"partition": -1}),
            ("one byte", {"most": 1}), ("one byte in all", {"maxBytes": 1}), ("no bytes", {"most": 0, "maxBytes": 0}),
            ("read committed", {"isolationLevel": 1}), ("an older epoch", {"currentLeaderEpoch": -5}), ("a newer epoch", {"currentLeaderEpoch": 9}),
            ("epoch 0", {"currentLeaderEpoch": 0}),
            ("another last epoch", {"lastFetchedEpoch": 7, "offset": 3}), ("last epoch 0", {"lastFetchedEpoch": 0}),
            ("an unknown session", {"sessionId": 4242, "sessionEpoch": 3}),
            ("an unknown session to close", {"sessionId": 4242, "sessionEpoch": -1}),
            ("a session that cannot be", {"sessionId": 0, "sessionEpoch": 5}),
            ("replica 5", {"replicaId": 5}), ("the consumer -2", {"replicaId": -2})):
        k.all(title, "Fetch", lambda v: request(v, **dict(more)) if "replicaId" not in more or v < 15 else request(
            v, replicaState=dict(replicaId=more["replicaId"], replicaEpoch=-1)))


def fetch_sessions(k):
    for v in k.versions("Fetch", 7):
        name = "fs-%d" % v
        identity = k.topic(name, 3)
        which = {"topicId": identity} if v > 12 else {"topic": name}
        k.produce(name, batch([b"v"] * 12))
        part = lambda partition, offset: {"partition": partition, "fetchOffset": offset, "partitionMaxBytes": 1 << 20}
        step = lambda title, session, epoch, parts, forgotten=(): k.one(title, "Fetch", v, {
            "maxWaitMs": 0, "minBytes": 0, "maxBytes": 1 << 22, "sessionId": session, "sessionEpoch": epoch,
            "topics": [dict(which, partitions=parts)] if parts else [],
            "forgottenTopicsData": [dict(which, partitions=list(forgotten))] if forgotten else []})
        session = step("made", 0, 0, [part(0, 0), part(1, 0), part(2, 0)])["sessionId"]
        step("nothing new asked", session, 1, [])
        step("moved on", session, 2, [part(0, 12)])
        step("nothing to tell", session, 3, [])
        k.produce(name, batch([b"later"]), 2)
        step("something came", session, 4, [], (1,))
        step("a wrong epoch", session, 9, [])
        step("an unknown partition joins", session, 5, [part(8, 0)])
        step("closed", session, -1, [part(0, 12)])
        step("gone", session, 6, [])


def list_offsets(k):
    k.topic("lo", 2)
    start = int(time.time() * 1000) - 100000
    k.names[str(start)] = "<time>"
    for i in range(4):
        k.produce("lo", batch([b"v"], timestamp=start + 1000 * i))

    def request(topic, partitions, **more):
        return dict({"replicaId": -1, "timeoutMs": 9000, "topics": [{"name": topic, "partitions": [
            dict({"partitionIndex": partition, "timestamp": timestamp}, **part)
            for partition, timestamp, part in partitions]}]}, **more)

    for timestamp in (-1, -2, -3, -4, -5, -6, -7, 0, LAST_INT64):
        k.all("timestamp %d" % timestamp, "ListOffsets", request("lo", [(0, timestamp, {}), (1, timestamp, {})]))
    for delta in (0, 1, 1500, 3000, 3001):
        k.all("after %d ms" % delta, "ListOffsets", request("lo", [(0, start + delta, {})]))
    k.all("read committed", "ListOffsets", request("lo", [(0, -1, {})], isolationLevel=1), 2)
    k.all("partitions that are not there", "ListOffsets", request("lo", [(5, -1, {}), (-1, -1, {})]))
    k.all("an unknown topic", "ListOffsets", request("lo-none", [(0, -1, {})]))
    k.all("a partition twice", "ListOffsets", request("lo", [(0, -1, {}), (0, -2, {})]))
    for epoch in (-5, 0, 9):
        k.all("epoch %d" % epoch, "ListOffsets", request("lo", [(0, -1, {"currentLeaderEpoch": epoch})]), 4)
    k.all("nothing", "ListOffsets", {"replicaId": -1, "topics": []})


def offset_for_leader_epoch(k):
    k.topic("ole")
    k.produce("ole", batch([b"v"] * 3))
    for topic, partition in (("ole", 0), ("ole", 4), ("ole-none", 0)):
        for current, epoch in ((-1, 0), (0, 0), (-1, -1), (-1, 5), (9, 0), (-3, 0)):
            k.all("%s-%d, current epoch %d, epoch %d" % (topic, partition, current, epoch), "OffsetForLeaderEpoch", {
                "replicaId": -1, "topics": [{"topic": topic, "partitions": [
                    {"partition": partition, "currentLeaderEpoch": current, "leaderEpoch": epoch}]}]})


def delete_records(k):
    for v in k.versions("DeleteRecords"):
        name = "dr-%d" % v
        k.topic(name, 2)
        k.produce(name, batch([b"v"] * 5))
        k.produce(name, batch([b"v"] * 5))
        for offset in (0, 3, 3, 2, 11, -2, 7, -1, 10):
            k.one("before %d, %d" % (offset, len(k.responses)), "DeleteRecords", v, {"timeoutMs": 30000, "topics": [
                {"name": name, "partitions": [{"partitionIndex": 0, "offset": offset}]}]})
        k.one("all of an empty one, and others", "DeleteRecords", v, {"timeoutMs": 30000, "topics": [
            {"name": name, "partitions": [{"partitionIndex": 1, "offset": -1}, {"partitionIndex": 9, "offset": 0}]},
            {"name": "dr-none", "partitions": [{"partitionIndex": 0, "offset": 0}]}]})


    for policy in ("compact", "compact,delete"):
        k.topic("dr-" + policy.replace(",", "-"), cleanup_policy=policy)
        k.produce("dr-" + policy.replace(",", "-"), batch([b"v"] * 5))
        for offset in (2, 99):
            k.all("policy %s, offset %d" % (policy, offset), "DeleteRecords", {"timeoutMs": 30000, "topics": [
                {"name": "dr-" + policy.replace(",", "-"), "partitions": [{"partitionIndex": 0, "offset": offset}]}]})


def describe_log_dirs(k):
    k.topic("dld", 2)
    k.produce("dld", batch([b"v"] * 5))
    for title, topics in (("two partitions", [{"topic": "dld", "partitions": [0, 1]}]),
                          ("unknown ones", [{"topic": "dld", "partitions": [7]}, {"topic": "none", "partitions": [0]}]),
                          ("no topics", [])):
        for v in k.versions("DescribeLogDirs"):
            response = k.call("DescribeLogDirs", v, {"topics": topics})
            response.pop("hint", None)  # Penstock's advice about slow syncs depends on the load of the machine's disk
            for result in response["results"]:
                result["logDir"] = "<dir>"
                for part in ("totalBytes", "usableBytes"):
                    if part in result:
                        result[part] = "<bytes>" if result[part] > 0 else result[part]
                for replica in (replica for topic in result["topics"] for replica in topic["partitions"]):
                    replica.pop("isMapped", None)  # only Penstock has these fields
                    replica.pop("deletedBytes", None)
            k.note("DescribeLogDirs %d: %s" % (v, title), k.plain(response))


def find_coordinator(k):
    old = lambda key, kind=0: {"key": key, "keyType": kind}
    new = lambda *keys, kind=0: {"keyType": kind, "coordinatorKeys": list(keys)}
    k.call("FindCoordinator", 4, new("g"))  # creates __consumer_offsets
    ready = lambda: k.call("FindCoordinator", 4, new("g"))["coordinators"][0]["errorCode"] == 0
    wait_for(ready, "a coordinator", 60)
    k.all("a group", "FindCoordinator", old("g"), 0, 3)
    k.all("an empty group", "FindCoordinator", old(""), 0, 3)
    k.all("key type 7", "FindCoordinator", old("g", 7), 1, 3)
    k.all("groups", "FindCoordinator", new("g", "h", "g", ""), 4)
    k.all("key type 7", "FindCoordinator", new("g", kind=7), 4)
    k.all("nothing", "FindCoordinator", new(), 4)
    for key in ("", "g", "g:x", "%s:0" % UNKNOWN_ID, "g:%s:x" % UNKNOWN_ID, "g:%s:-1" % UNKNOWN_ID):
        k.all("a share partition %s" % key.replace(UNKNOWN_ID, "ID"), "FindCoordinator", new(key, kind=2), 4, 5)


def group_offsets(k):
    """Offset requests for groups without members."""
    k.topic("o", 3)
    k.call("FindCoordinator", 4, {"coordinatorKeys": ["g"]})
    ready = lambda group: k.call("OffsetFetch", 2, {"groupId": group, "topics": None})["errorCode"] == 0
    wait_for(lambda: all(ready(group) for group in ("og", "none", "", "mg", "sg")), "coordinators", 60)
    partition = lambda index, offset=5, metadata="": {"partitionIndex": index, "committedOffset": offset,
                                                      "committedMetadata": metadata}
    commit = lambda group, topic, *partitions, **more: dict({"groupId": group, "generationIdOrMemberEpoch": -1, "memberId": "",
                                                             "topics": [dict(k.named(topic), partitions=list(partitions))]}, **more)
    k.all("an unknown group with a generation", "OffsetCommit", commit("og", "o", partition(0), generationIdOrMemberEpoch=1))
    k.all("two partitions, two others", "OffsetCommit", commit("og", "o", partition(0), partition(1, 7, "words"), partition(3),
                                                               partition(-1)))
    k.all("an unknown topic", "OffsetCommit", commit("og", "none", partition(0)))
    k.all("no metadata", "OffsetCommit", commit("og", "o", partition(2, 9, None)))
    k.all("a member", "OffsetCommit", commit("og", "o", partition(0, 1), memberId="m"))
    k.all("a member with a generation", "OffsetCommit", commit("og", "o", partition(0, 1), memberId="m",
                                                               generationIdOrMemberEpoch=1))
    k.all("long metadata", "OffsetCommit", commit("og", "o", partition(0, 1, "x" * 4097), partition(1, 8, "\u00fc" * 4096)))
    k.all("an instance", "OffsetCommit", commit("og", "o", partition(0, 1), groupInstanceId="i"), 7)
    k.all("a group without a name", "OffsetCommit", commit("", "o", partition(0, 1)))
    for title, topics in (("three partitions", [{"name": "o", "partitionIndexes": [0, 1, 2]}]),
                          ("what is not there", [{"name": "o", "partitionIndexes": [3]}, {"name": "no", "partitionIndexes": [0]}]),
                          ("nothing", []), ("everything", None)):
        for group in ("og", "none", ""):
            k.all("%s of group '%s'" % (title, group), "OffsetFetch", {"groupId": group, "topics": topics},
                  1 if topics is not None else 2, 7)
    k.all("several groups", "OffsetFetch", {"requireStable": 1, "groups": [
        {"groupId": group, "topics": topics} for group in ("og", "none")
        for topics in (None, [dict(k.named("o"), partitionIndexes=[0, 7])])]}, 8)
    delete = lambda group, topic, *partitions: {"groupId": group, "topics": [
        {"name": topic, "partitions": [{"partitionIndex": p} for p in partitions]}]}
    k.all("an offset and none", "OffsetDelete", delete("og", "o", 0, 3))
    k.all("an unknown topic", "OffsetDelete", delete("og", "none", 0))
    k.all("an unknown group", "OffsetDelete", delete("none", "o", 0))
    k.all("left", "OffsetFetch", {"groupId": "og", "topics": None}, 2, 7)
    k.all("groups", "DescribeGroups", {"groups": ["og", "none", ""], "includeAuthorizedOperations": 1}, 3)
    k.all("groups", "DescribeGroups", {"groups": ["og", "none"]}, 0, 2)
    k.all("groups", "ConsumerGroupDescribe", {"groupIds": ["og", "none", ""], "includeAuthorizedOperations": 1})
    k.one("groups", "DeleteGroups", 2, {"groupsNames": ["og", "none", ""]})
    k.all("no such groups", "DeleteGroups", {"groupsNames": ["og", "none", ""]}, 3)
    k.one("groups again", "DeleteGroups", 0, {"groupsNames": ["og"]})
    offsets_of_a_recreated_topic(k)


def offsets_of_a_recreated_topic(k):
    def commit(title, offset, *topics, least=10, **more):
        partitions = [{"partitionIndex": index, "committedOffset": offset} for index in (0, 7)]
        k.all(title, "OffsetCommit", {"groupId": "og", "topics": [dict(topic, partitions=partitions) for topic in topics], **more}, least)

    def fetch(title, *topics):
        for which, wanted in (("some", [dict(topic, partitionIndexes=[0, 7]) for topic in topics]), ("all", None)):
            k.all("%s, %s topics" % (title, which), "OffsetFetch", {"groups": [{"groupId": "og", "topics": wanted}]}, 9)

    k.topic("again")
    old, other, unknown, zero = k.named("again"), k.named("o"), k.named("none"), {"name": "zero", "topicId": NO_ID}
    k.names[old["topicId"]] = "<old id>"
    commit("known and unknown topics", 1, unknown, old, zero, other)
    commit("known and unknown topics of an unknown member", 2, unknown, old, least=2, memberId="m", generationIdOrMemberEpoch=1)
    commit("only an unknown topic of an unknown member", 2, unknown, least=2, memberId="m", generationIdOrMemberEpoch=1)
    fetch("before the deletion", unknown, old, zero, other)
    k.call("DeleteTopics", 5, {"topicNames": ["again"], "timeoutMs": 30000})
    wait_for(lambda: len(k.call("OffsetFetch", 7, {"groupId": "og", "topics": None})["topics"]) == 1, "the deletion of the offsets")
    k.topic("again")
    commit("the id of a deleted topic", 3, old, other)
    fetch("created again", old, k.named("again"))
    commit("the old and the new id", 4, old, k.named("again"))
    fetch("committed again", old, k.named("again"))
    k.call("DeleteGroups", 2, {"groupsNames": ["og"]})


def group_members(k):
    """Members of the classic protocol, each in its own group."""
    k.topic("m", 3)
    subscription = bytes.fromhex("00000000000100016dffffffff")  # version 0, topic m
    protocol = {"name": "range", "metadata": subscription}
    join = lambda **more: dict({"groupId": "mg", "sessionTimeoutMs": 30000, "rebalanceTimeoutMs": 30000, "memberId": "",
                                "protocolType": "consumer", "protocols": [protocol]}, **more)
    for title, fault in (("no group", {"groupId": ""}), ("a short session", {"sessionTimeoutMs": 5999}),
                         ("a long session", {"sessionTimeoutMs": 1800001}), ("an unknown member", {"memberId": "who"}),
                         ("no protocol", {"protocols": []}), ("no type", {"protocolType": ""})):
        k.all(title, "JoinGroup", join(**fault))

    def enter(version, **more):
        """Joins the group as a client does, and returns the member's id."""
        response = k.call("JoinGroup", version, join(**more))
        if response["errorCode"] == 79:
            k.names[response["memberId"]] = "<member>"
            k.note("JoinGroup %d: new %s" % (version, more), k.plain(response))
            response = k.call("JoinGroup", version, join(memberId=response["memberId"], **more))
        k.names[response["memberId"]] = "<member %d>" % len(k.names)
        k.note("JoinGroup %d: %s" % (version, {name: k.plain(value) for name, value in more.items()}), k.plain(response))
        return response["memberId"]
    member = enter(9)
    agreed = {"protocolType": "consumer", "protocolName": "range"}
    who = lambda **more: dict({"groupId": "mg", "generationId": 1, "memberId": member}, **more)
    faults = (("no group", {"groupId": ""}), ("an unknown group", {"groupId": "none"}), ("a wrong generation", {"generationId": 2}),
              ("an unknown member", {"memberId": "who"}))
    commit = lambda offset, **more: dict({"groupId": "mg", "generationIdOrMemberEpoch": 1, "memberId": member, "topics": [
        dict(k.named("m"), partitions=[{"partitionIndex": 0, "committedOffset": offset, "committedMetadata": ""}])]}, **more)
    k.all("before the assignment", "OffsetCommit", commit(1))
    k.all("before the assignment", "Heartbeat", who())
    k.all("again before the assignment", "JoinGroup", join(memberId=member), 4)
    k.all("groups that wait", "DescribeGroups", {"groups": ["mg"]})
    for title, fault in faults:
        k.all(title, "SyncGroup", dict(agreed, **who(**fault)))
        k.all(title, "Heartbeat", who(**fault))
    k.all("no protocol", "SyncGroup", dict(agreed, **who(protocolName=None)), 5)
    k.all("another type", "SyncGroup", dict(agreed, **who(protocolType="connect")), 5)
    k.all("another protocol", "SyncGroup", dict(agreed, **who(protocolName="sticky")), 5)
    assignment = bytes.fromhex("00000000000100016d00000001 00000000 ffffffff")
    k.all("the assignment", "SyncGroup", dict(agreed, **who(assignments=[{"memberId": member, "assignment": assignment}])))
    k.all("the member", "Heartbeat", who())
    k.all("an instance it has not", "Heartbeat", who(groupInstanceId="i"), 3)
    k.all("the member", "OffsetCommit", commit(2))
    for title, fault in (("a wrong generation", {"generationIdOrMemberEpoch": 2}), ("an unknown member", {"memberId": "who"}),
                         ("nobody", {"memberId": "", "generationIdOrMemberEpoch": -1}),
                         ("no generation", {"generationIdOrMemberEpoch": -1})):
        k.all(title, "OffsetCommit", commit(3, **fault))
    k.all("a topic in use", "OffsetDelete", {"groupId": "mg", "topics": [{"name": "m", "partitions": [{"partitionIndex": 0}]}]})
    k.all("a group at work", "DescribeGroups", {"groups": ["mg"]})
    k.all("a group at work", "DeleteGroups", {"groupsNames": ["mg"]})
    for states, types in ((["stable"], []), (["Empty"], ["Classic"]), ([], ["consumer"])):
        k.all("%s %s" % (states, types), "ListGroups", {"statesFilter": states, "typesFilter": types}, 5)
    k.all("all", "ListGroups", {})
    k.all("another type", "JoinGroup", join(protocolType="connect"))
    k.all("another protocol", "JoinGroup", join(protocols=[{"name": "other", "metadata": b""}]))
    leave = lambda *members: {"groupId": "mg", "memberId": "who", "members": [{"memberId": m, "groupInstanceId": i}
                                                                             for m, i in members]}
    k.all("an unknown member", "LeaveGroup", leave(("who", None), ("", "i"), ("", None)))
    k.all("an unknown group", "LeaveGroup", dict(leave(("who", None)), groupId="none"))
    k.all("no group", "LeaveGroup", dict(leave(("who", None)), groupId=""))
    k.one("the member", "LeaveGroup", 4, leave((member, None)))
    k.all("an empty group", "DescribeGroups", {"groups": ["mg"]})
    k.all("after it left", "Heartbeat", who())
    k.all("after it left", "SyncGroup", dict(agreed, **who()))
    k.all("after it left", "OffsetCommit", commit(4))
    k.one("an empty group", "DeleteGroups", 2, {"groupsNames": ["mg"]})

    first = enter(9, groupId="sg", groupInstanceId="i")
    who = lambda member, **more: dict({"groupId": "sg", "generationId": 1, "memberId": member, "groupInstanceId": "i"}, **more)
    k.one("a static member", "SyncGroup", 5, dict(agreed, **who(first, assignments=[{"memberId": first, "assignment": assignment}])))
    second = enter(8, groupId="sg", groupInstanceId="i", reason="back")
    third = enter(9, groupId="sg", groupInstanceId="i", reason="again")
    for title, member in (("fenced", first), ("replaced", second), ("there", third)):
        k.all("%s" % title, "Heartbeat", who(member), 3)
        k.all("%s" % title, "SyncGroup", dict(agreed, **who(member)), 3)
        k.all("%s" % title, "OffsetCommit", dict(commit(1), groupId="sg", memberId=member, groupInstanceId="i"), 7)
    k.all("fenced", "JoinGroup", join(groupId="sg", memberId=first, groupInstanceId="i"), 5)
    k.all("a group with a static member", "DescribeGroups", {"groups": ["sg"]}, 4)
    k.one("static members", "LeaveGroup", 5, dict(leave((first, "i"), ("", "j"), ("", "i")), groupId="sg"))
    k.one("a group without its static member", "DescribeGroups", 5, {"groups": ["sg"]})


def consumer_group(k):
    """One member of a group with the consumer protocol, as administrators see it."""
    k.topic("cg", 3)
    k.call("FindCoordinator", 4, {"keyType": 0, "coordinatorKeys": ["cg"]})
    member, group = "m" * 21 + "A", {"groupId": "cg"}
    beat = lambda epoch, **more: k.call("ConsumerGroupHeartbeat", 1, dict(group, memberId=member, memberEpoch=epoch, **more))
    entered = wait_for(lambda: (lambda response: response["errorCode"] == 0 and response)(beat(
        0, instanceId="i", rackId="r", rebalanceTimeoutMs=9000, subscribedTopicNames=["cg"], subscribedTopicRegex="c.*",
        serverAssignor="range", topicPartitions=[])), "the coordinator")
    epoch = [entered["memberEpoch"]]
    matching = {topic["name"] for topic in k.call("Metadata", 12, {"topics": None})["topics"] if topic["name"][0] == "c"}

    def has_all():
        response = beat(epoch[0], topicPartitions=[{"topicId": id, "partitions": [0, 1, 2]} for id, name in k.names.items()
                                                 if name == "<id of cg>"])
        epoch[0] = response["memberEpoch"]
        described = k.call("ConsumerGroupDescribe", 1, {"groupIds": ["cg"]})["groups"][0]
        return described["groupState"] == "Stable" and matching == {
            topic["topicName"] for topic in described["members"][0]["assignment"]["topicPartitions"]}

    def describe(title):
        for version in k.versions("ConsumerGroupDescribe"):
            response = k.call("ConsumerGroupDescribe", version, dict(groupIds=["cg"], includeAuthorizedOperations=1))
            for part in (response["groups"][0], *response["groups"][0]["members"]):
                part.update({name: "<epoch>" for name in part if name.endswith("Epoch")})
            k.note("ConsumerGroupDescribe %d: %s" % (version, title), k.plain(response))
        k.all(title, "DescribeGroups", {"groups": ["cg"]})
        for states, types in (([], []), (["stable"], []), (["Empty"], ["consumer"]), ([], ["classic"])):
            listed = k.call("ListGroups", 5, {"statesFilter": states, "typesFilter": types})["groups"]
            k.note("ListGroups 5: %s, %s %s" % (title, states, types), [one for one in listed if one["groupId"] == "cg"])

    wait_for(has_all, "the assignment", 60)
    describe("with a member")
    offsets_of_a_member(k, "cg", member, epoch[0])
    k.all("with a member", "DeleteGroups", {"groupsNames": ["cg"]})
    beat(-1)
    describe("without")
    k.all("without", "DeleteGroups", {"groupsNames": ["cg"]})


GROUPS = [api_versions, metadata, describe_cluster, describe_topic_partitions, create_topics, delete_topics,
          create_partitions, topic_config_values, describe_configs, alter_configs, incremental_alter_configs, broker_configs,
          group_configs, client_metrics, replication_quotas, broker_loggers, elections, reassignments, quorum,
          config_resources, client_quotas, acls,
          scram_credentials, producing, producing_by_id,
          converting, sequences, fetching, fetch_sessions, list_offsets, offset_for_leader_epoch, delete_records, describe_log_dirs,
          find_coordinator, group_offsets, group_members, consumer_group, transactions]


def responses(port):
    """Sends all requests to the broker at that port. Returns {group: {request: response}}."""
    found = {}
    for group in GROUPS:
        k = Requester(port)
        group(k)
        k.close()
        found[group.__name__] = json.loads(json.dumps(k.responses))
    return found


# ---- comparing ----

GENERAL_TEXT = "This most likely occurs because of a request being malformed by the client library"
# Intentional differences from Kafka: the request, the path in the response, and the reason.
KNOWN_DIFFERENCES = [
    (r"segment\.bytes=14$", r"", "a size that Kafka 3 took is raised to the minimum"),
    (r"Produce \d+: (an unknown codec|garbage as gzip)", r"", "INVALID_RECORD; Kafka says UNKNOWN_SERVER_ERROR"),
    (r"Produce \d+: records out of order", r"", "refused; Kafka appends records nobody can find by their offsets"),
    (r"Produce \d+: log append time claimed there", r"rrors|errorMessage", "one text for the batch"),
    (r"Produce \d+: magic 3", r"errorMessage", "the error code says it"),
    (r"FindCoordinator \d+: a share partition", r"errorMessage", "the text says what a key must be"),
    (r"DescribeConfigs \d+: a broker", r"\.offsets.retention.minutes\..*value$", "offsets do not expire by default"),
    (r"DescribeConfigs \d+: ", r"\.(max.compaction.lag.ms|min.compaction.lag.ms|delete.retention.ms|"
     r"min.cleanable.dirty.ratio)\.synonyms", "log.cleaner.* are not options yet"),
]


def by_name(values):
    """Turns a list of named items into a dictionary, so that a reported difference has the item's name."""
    names = [value.get("name") if isinstance(value, dict) else None for value in values]
    if None in names or len(set(names)) != len(names):
        return {"[%d]" % i: value for i, value in enumerate(values)}
    return dict(zip(names, values))


def differences(kafka, ours, path=""):
    """Finds every difference, as (path, Kafka's value, Penstock's value)."""
    if isinstance(kafka, list) and isinstance(ours, list):
        kafka, ours = by_name(kafka), by_name(ours)
    if isinstance(kafka, dict) and isinstance(ours, dict):
        return [difference for name in dict(kafka, **ours) for difference in
                differences(kafka.get(name, "(not there)"), ours.get(name, "(not there)"), path + "." + name)]
    if path.endswith("rrorMessage") and (kafka is None or str(kafka).startswith(GENERAL_TEXT)):
        return []  # Penstock's message is more detailed
    if path in (".reportsHealth", ".hasController") and kafka == "(not there)":
        return []  # tagged fields that Penstock adds to DescribeLogDirs
    return [] if kafka == ours else [(path, kafka, ours)]


def changes(before, after):
    """Finds every difference between two sets of responses from one broker."""
    return ["%s%s: before %.200s, now %.200s" % (request, place, old, new) for group in dict(before, **after)
            for request in dict(before.get(group, {}), **after.get(group, {}))
            for place, old, new in differences(before.get(group, {}).get(request),
                                               after.get(group, {}).get(request))]


def compare(kafka, ours):
    """Returns a line for every unintended difference. Compares only the versions that both brokers serve."""
    lines, compared = [], 0
    for group, by_request in ours.items():
        for request, response in by_request.items():
            if request not in kafka[group]:
                lines.append("%s: Kafka's response is not recorded: %s" % (group, request))
                continue
            compared += 1
            for place, expected, got in differences(kafka[group][request], response):
                if not any(re.match(title, request) and re.search(where, place) for title, where, _ in KNOWN_DIFFERENCES):
                    lines.append("%s%s: Kafka %.300s, Penstock %.300s" % (request, place, expected, got))
    assert compared > 3000, "only %d responses to compare" % compared
    return lines

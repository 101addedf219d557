"""The permissions of every API: a table of requests and the ACLs that Apache Kafka requires for them.

Each request is sent without permissions, with all of them, and with each one missing in turn. Kafka's responses are
recorded, and Penstock must respond in the same way. The client connects from 127.0.0.2, whose ACLs are set first. 127.0.0.1
may do everything, because Kafka's own nodes connect from there."""
import collections, json

from tests.harness.batches import batch
from tests.harness.client import Client, Closed
from tests.harness.messages import ask
from tests.harness.penstock import wait_for
from tests.harness.recorded_requests import UNKNOWN_ID, Requester
from tests.harness.streams_protocol import subtopology, topology
from tests.harness.txn_requests import TRANSACTIONAL, Producer

SETTINGS = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "allow.everyone.if.no.acl.found=true", "group.initial.rebalance.delay.ms=0"]
CALLER, ADMINISTRATOR = "127.0.0.2", "127.0.0.1"
RESOURCES = {"Topic": 2, "Group": 3, "Cluster": 4, "TransactionalId": 5}
OPERATIONS = {name: code for code, name in enumerate(
    "ALL READ WRITE CREATE DELETE ALTER DESCRIBE CLUSTER_ACTION DESCRIBE_CONFIGS ALTER_CONFIGS IDEMPOTENT_WRITE".split(), 2)}
LITERAL, ALLOW, ANY = 3, 3, 1
REFUSALS = (29, 30, 31, 53)
MEMBER = "AAAAAAAAAAAAAAAAAAAAAQ"

Row = collections.namedtuple("Row", "api rights values title least most exact")
ROWS = []


def row(api, rights, values, title="", least=0, most=99, exact=True):
    """`rights` is "READ Topic t, ...".  `values` is the request, or a function of the stage and the version that returns it
    and may prepare state first.  `exact` means that these permissions are sufficient and that each of them is needed."""
    ROWS.append(Row(api, [right.strip() for right in rights.split(",") if right], values, title, least, most, exact))


def cases(row):
    """The cases of a row: (name, granted permissions)."""
    yield "nothing", []
    for one in row.rights if len(row.rights) > 1 else []:
        yield "all but " + one, [right for right in row.rights if right != one]
    if row.rights:
        yield "all", row.rights


def request_title(row, version, case):
    return "%s %d%s: %s" % (row.api, version, row.title and ", " + row.title, case)


# ---- the fixture ----

def creation(right, host):
    operation, resource, name = (right + " kafka-cluster").split()[:3]
    return {"resourceType": RESOURCES[resource], "resourceName": name, "resourcePatternType": LITERAL,
            "principal": "User:ANONYMOUS", "host": host, "operation": OPERATIONS[operation], "permissionType": ALLOW}


def acl_filter(host):
    return {"patternTypeFilter": ANY, "resourceTypeFilter": ANY, "resourceNameFilter": None, "principalFilter": None,
            "hostFilter": host, "operation": ANY, "permissionType": ANY}


class Stage(Requester):
    """`ports` lists every node that checks permissions; Kafka's controller is a separate one."""

    def __init__(self, ports):
        super().__init__(ports[0])
        self.deciding = [Client(port, 60) for port in ports]
        self.caller = Client(self.port, 60, CALLER)
        self.grant(["ALL Cluster", "ALL Topic *", "ALL Group *", "ALL TransactionalId *"], ADMINISTRATOR)
        for name in ("t", "u", "p"):
            self.topic(name)
        self.id_of_t = next(id for id, name in self.names.items() if name == "<id of t>")
        for key_type in (0, 1):
            find = {"keyType": key_type, "coordinatorKeys": ["g"]}
            wait_for(lambda: self.call("FindCoordinator", 4, find)["coordinators"][0]["errorCode"] == 0, "coordinators", 60)
        wait_for(lambda: self.commit("g", "t", "u")["topics"][0]["partitions"][0]["errorCode"] == 0, "committed offsets", 60)
        Producer(self, "x")

    def grant(self, rights, host=CALLER):
        if rights:
            results = self.call("CreateAcls", 3, {"creations": [creation(right, host) for right in rights]})["results"]
            assert all(result["errorCode"] == 0 for result in results), results
        found = lambda client: sum(len(resource["acls"]) for resource in ask(client, "DescribeAcls", 3, acl_filter(host))["resources"])
        wait_for(lambda: all(found(client) == len(rights) for client in self.deciding), "permissions")

    def withdraw(self):
        assert self.call("DeleteAcls", 3, {"filters": [acl_filter(CALLER)]})["filterResults"][0]["errorCode"] == 0

    def commit(self, group, *topics):
        return self.call("OffsetCommit", 8, {"groupId": group, "generationIdOrMemberEpoch": -1, "topics": [
            {"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": 5}]} for topic in topics]})

    def ask_as_caller(self, api, version, values):
        try:
            if values.get("acks") == 0:  # there is no response, so the next request shows whether the connection is still open
                self.caller.send_request(api, version, values)
                api, version, values = "ApiVersions", 0, {}
            return plain_errors(self.plain(ask(self.caller, api, version, values)))
        except (Closed, BrokenPipeError):
            self.caller.close()
            self.caller = Client(self.port, 60, CALLER)
            return "closed"


    def assigned_by_pattern(self):
        """Sets up a member that may describe only one of two topics."""
        self.grant(["READ Group patterns", "DESCRIBE Topic t"])
        joining = {"groupId": "patterns", "memberId": MEMBER, "rebalanceTimeoutMs": 60000, "topicPartitions": [],
                   "subscribedTopicNames": None, "subscribedTopicRegex": "t|u"}

        def assigned():
            response = ask(self.caller, "ConsumerGroupHeartbeat", 1, joining)
            assert response["errorCode"] == 0, response
            return [self.names[part["topicId"]] for part in response["assignment"]["topicPartitions"]]

        topics = wait_for(assigned, "an assignment")
        self.withdraw()
        return topics


# Fields that differ between brokers and have nothing to do with permissions.
LEFT_OUT = {"errorMessage", "configs", "timestamp", "baseOffset", "logAppendTimeMs", "host", "clientHost", "memberEpoch",
            "groupEpoch", "assignmentEpoch", "producerId", "producerEpoch", "throttleTimeMs", "rack", "logDir", "totalBytes",
            "usableBytes", "apiKeys", "supportedFeatures", "finalizedFeatures", "finalizedFeaturesEpoch", "endOffset",
            "highWatermark", "voters", "lastStableOffset", "transactionStartTimeMs"}


def plain_errors(response):
    if isinstance(response, dict):
        return {name: plain_errors(value) for name, value in response.items() if name not in LEFT_OUT}
    return [plain_errors(value) for value in response] if isinstance(response, list) else response


def responses(ports):
    """Returns {request: response} for the whole table."""
    stage, found = Stage(ports), {}
    for one in ROWS:
        for case, granted in cases(one):
            stage.grant(granted)
            for version in stage.versions(one.api, one.least, one.most):
                title = request_title(one, version, case)
                assert title not in found, title
                wanted = one.values(stage, version) if callable(one.values) else one.values
                found[title] = stage.ask_as_caller(one.api, version, wanted)
            stage.withdraw()
    found["topics that a pattern matches"] = stage.assigned_by_pattern()
    stage.close()
    return json.loads(json.dumps(found))


# ---- records ----

def produce(k, *topics, acks=-1, **more):
    return dict({"acks": acks, "timeoutMs": 30000, "topicData": [
        dict(k.named(topic), partitionData=[{"index": 0, "records": batch([b"v"])}]) for topic in topics]}, **more)


def produce_in_transaction(k, version):
    epochs = version > 11
    producer = Producer(k, "x", epochs)
    if not epochs:
        k.call("AddPartitionsToTxn", 3, producer.partitions("p"))
    data = batch([b"v"], producer=(producer.id, producer.epoch, 0), attributes=TRANSACTIONAL)
    return dict(produce(k), transactionalId="x", topicData=[dict(k.named("p"), partitionData=[{"index": 0, "records": data}])])


def fetch(*topics):
    return {"maxWaitMs": 0, "minBytes": 0, "maxBytes": 1 << 20, "topics": [
        dict(topic, partitions=[{"partition": 0, "partitionMaxBytes": 1 << 20}]) for topic in topics]}


def parts(*names, field="partitions", **part):
    return [{"name": name, field: [part]} for name in names]


row("Produce", "WRITE Topic p, WRITE Topic none", lambda k, v: produce(k, "p", "none"), "", 3, 12)
row("Produce", "WRITE Topic p", lambda k, v: produce(k, "p", "none"), least=13)
row("Produce", "WRITE TransactionalId x, WRITE Topic p", produce_in_transaction, "in a transaction", 3)
row("Produce", "WRITE Topic p", lambda k, v: produce(k, "p", acks=0), "acks 0", least=9, most=9)
row("Produce", "WRITE Topic p", lambda k, v: produce(k, "p", acks=0), "acks 0", least=13)
row("Produce", "WRITE Topic p", lambda k, v: produce(k, "none", acks=0), "acks 0 and an unknown id", least=13, exact=False)
row("Produce", "WRITE Topic p", lambda k, v: produce(k, "p", acks=5), "acks 5", least=12)
row("Fetch", "READ Topic t, READ Topic none", fetch({"topic": "t"}, {"topic": "none"}), most=12)
row("Fetch", "READ Topic t", lambda k, v: fetch({"topicId": k.id_of_t}, {"topicId": UNKNOWN_ID}), least=13)
row("ListOffsets", "DESCRIBE Topic t, DESCRIBE Topic none",
    {"replicaId": -1, "topics": parts("t", "none", partitionIndex=0, timestamp=-1)})
row("OffsetForLeaderEpoch", "DESCRIBE Topic t, DESCRIBE Topic none", lambda k, v: {
    "replicaId": -1, "topics": [{"topic": name, "partitions": [{"partition": 0, "leaderEpoch": 0}]} for name in ("t", "none")]})
row("OffsetForLeaderEpoch", "CLUSTER_ACTION Cluster", {"replicaId": -1, "topics": [
    {"topic": name, "partitions": [{"partition": 0, "leaderEpoch": 0}]} for name in ("t", "none")]}, "a broker")
row("DeleteRecords", "DELETE Topic t, DELETE Topic none",
    {"timeoutMs": 30000, "topics": parts("t", "none", partitionIndex=0, offset=0)})
row("DescribeProducers", "READ Topic t, READ Topic none",
    {"topics": [{"name": name, "partitionIndexes": [0]} for name in ("t", "none", "a b")]})

# ---- the cluster ----


def metadata(*names, **more):
    return dict({"topics": [{"name": name} for name in names], "allowAutoTopicCreation": 0}, **more)


def create_by_metadata(k, version):
    """This request may auto-create the topic; the next one shows whether it did."""
    k.call("DeleteTopics", 1, {"topicNames": ["auto"], "timeoutMs": 30000})
    k.settle()
    return {"topics": [{"name": "auto"}], "allowAutoTopicCreation": 1}


row("ApiVersions", "", {"clientSoftwareName": "test", "clientSoftwareVersion": "1"})
row("Metadata", "DESCRIBE Topic t, DESCRIBE Topic none", metadata("t", "none"), least=4)
row("Metadata", "DESCRIBE Topic t", {"topics": None}, "all topics", least=1)
row("Metadata", "READ Topic t, DESCRIBE Topic none", metadata("t", "none", includeTopicAuthorizedOperations=1), "operations", 8)
row("Metadata", "DESCRIBE Cluster", metadata(includeClusterAuthorizedOperations=1), "operations on the cluster", 8, 10)
row("Metadata", "DESCRIBE Topic t", lambda k, v: {"topics": [
    {"name": None, "topicId": k.id_of_t}, {"name": None, "topicId": UNKNOWN_ID}], "includeTopicAuthorizedOperations": 1}, "by id", least=12)
row("Metadata", "DESCRIBE Topic auto, CREATE Topic auto", create_by_metadata, "creation", least=4)
row("Metadata", "DESCRIBE Topic auto, CREATE Cluster", create_by_metadata, "creation anywhere", least=4)
row("DescribeTopicPartitions", "DESCRIBE Topic t, DESCRIBE Topic none", {
    "topics": [{"name": "t"}, {"name": "none"}], "responsePartitionLimit": 100})
row("DescribeTopicPartitions", "DESCRIBE Topic t", {"topics": [], "responsePartitionLimit": 100}, "all topics")
row("DescribeCluster", "ALTER Cluster", {"includeClusterAuthorizedOperations": 1})
row("DescribeQuorum", "DESCRIBE Cluster", {"topics": [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 7}]}]})
row("UpdateFeatures", "ALTER Cluster", {"timeoutMs": 30000, "featureUpdates": [{"feature": "no.such", "maxVersionLevel": 1, "upgradeType": 1}],
                                        "validateOnly": 1}, least=1)
row("UnregisterBroker", "ALTER Cluster", {"brokerId": 77})
row("UnregisterController", "ALTER Cluster", {"controllerId": 77})
row("FindCoordinator", "DESCRIBE Group g", {"key": "g"}, "a group", most=3)
row("FindCoordinator", "DESCRIBE TransactionalId x", {"key": "x", "keyType": 1}, "a transactional id", 1, 3)
row("FindCoordinator", "DESCRIBE Group g, DESCRIBE Group h", {"coordinatorKeys": ["g", "h"]}, "groups", least=4)
row("FindCoordinator", "DESCRIBE TransactionalId x, DESCRIBE TransactionalId y", {"coordinatorKeys": ["x", "y"], "keyType": 1},
    "transactional ids", least=4)

# ---- topics and settings ----


def topic_to_delete(k, version):
    k.call("CreateTopics", 2, {"topics": [{"name": "d", "numPartitions": 1, "replicationFactor": 1}], "timeoutMs": 30000})
    k.settle()
    names = ["d", "none"]
    return {"timeoutMs": 30000, "topicNames": names} if version < 6 else {"timeoutMs": 30000, "topics": [{"name": name} for name in names]}


def topic_to_delete_by_id(k, version):
    topic_to_delete(k, version)
    found = wait_for(lambda: k.call("Metadata", 12, metadata("d"))["topics"][0], "the topic")
    k.names[found["topicId"]] = "<id of d>"
    return {"timeoutMs": 30000, "topics": [{"name": None, "topicId": found["topicId"]}, {"name": None, "topicId": UNKNOWN_ID}]}


NEW = {"topics": [{"name": "new", "numPartitions": 1, "replicationFactor": 1}], "validateOnly": 1, "timeoutMs": 30000}
row("CreateTopics", "CREATE Topic new", NEW, most=4)
row("CreateTopics", "CREATE Topic new, DESCRIBE_CONFIGS Topic new", NEW, least=5)
row("CreateTopics", "CREATE Cluster, DESCRIBE_CONFIGS Topic new", NEW, "anywhere", 5)
row("DeleteTopics", "DELETE Topic d, DESCRIBE Topic none", topic_to_delete)
row("DeleteTopics", "DESCRIBE Topic d, DESCRIBE Topic none", topic_to_delete, "described", exact=False)
row("DeleteTopics", "DELETE Cluster", topic_to_delete, "anywhere")
row("DeleteTopics", "DELETE Topic d", topic_to_delete_by_id, "by id", least=6)
row("DeleteTopics", "DESCRIBE Topic d", topic_to_delete_by_id, "described, by id", least=6, exact=False)
row("CreatePartitions", "ALTER Topic t, ALTER Topic none", {
    "topics": [{"name": name, "count": 3, "assignments": None} for name in ("t", "none")], "validateOnly": 1, "timeoutMs": 30000})

RESOURCE = [(2, "t"), (2, "none"), (32, "g"), (4, "1"), (4, ""), (8, "1"), (16, "m")]
resources = lambda **more: [dict({"resourceType": kind, "resourceName": name}, **more) for kind, name in RESOURCE]
row("DescribeConfigs", "DESCRIBE_CONFIGS Topic t, DESCRIBE_CONFIGS Topic none, DESCRIBE_CONFIGS Group g, DESCRIBE_CONFIGS Cluster",
    {"resources": resources(configurationKeys=[])})
row("AlterConfigs", "ALTER_CONFIGS Topic t, ALTER_CONFIGS Topic none, ALTER_CONFIGS Group g, ALTER_CONFIGS Cluster",
    {"resources": [one for one in resources() if one["resourceType"] != 8], "validateOnly": 1})
row("IncrementalAlterConfigs", "ALTER_CONFIGS Topic t, ALTER_CONFIGS Topic none, ALTER_CONFIGS Group g, ALTER_CONFIGS Cluster",
    {"resources": resources(), "validateOnly": 1})
row("ListConfigResources", "DESCRIBE_CONFIGS Cluster", {"resourceTypes": [16]})
row("DescribeClientQuotas", "DESCRIBE_CONFIGS Cluster", {})
row("AlterClientQuotas", "ALTER_CONFIGS Cluster", {"validateOnly": 1, "entries": [
    {"entity": [{"entityType": "user", "entityName": name}], "ops": [{"key": "producer_byte_rate", "value": 1000.0}]} for name in ("a", "b")]})

# ---- partitions on disks and brokers ----

row("AlterReplicaLogDirs", "ALTER Cluster",
    {"dirs": [{"path": "/no/such", "topics": [{"name": "t", "partitions": [0]}, {"name": "none", "partitions": [3]}]}]})
row("DescribeLogDirs", "DESCRIBE Cluster", {"topics": []})
row("ElectLeaders", "ALTER Cluster", {"topicPartitions": [{"topic": "t", "partitions": [0]}], "timeoutMs": 30000})
row("ElectLeaders", "ALTER Cluster", {"topicPartitions": None, "timeoutMs": 30000}, "all")
row("AlterPartitionReassignments", "ALTER Cluster", {"timeoutMs": 30000, "topics": parts("t", partitionIndex=0, replicas=[77])})
row("ListPartitionReassignments", "DESCRIBE Cluster", {"timeoutMs": 30000, "topics": None})

# ---- permissions and passwords ----

row("DescribeAcls", "DESCRIBE Cluster", dict(acl_filter("10.0.0.1")))
row("CreateAcls", "ALTER Cluster", {"creations": [creation("READ Topic t", "10.0.0.2"), creation("READ Topic u", "10.0.0.2")]})
row("DeleteAcls", "ALTER Cluster", {"filters": [acl_filter("10.0.0.3"), acl_filter("10.0.0.4")]})
row("DescribeUserScramCredentials", "DESCRIBE Cluster", {"users": [{"name": "a"}, {"name": "b"}]})
row("AlterUserScramCredentials", "ALTER Cluster", {"deletions": [{"name": "b", "mechanism": 1}, {"name": "a", "mechanism": 1}]})
row("SaslHandshake", "", {"mechanism": "PLAIN"})
row("SaslAuthenticate", "", {"authBytes": b""})

# ---- groups ----

member = lambda **more: dict({"groupId": "g", "memberId": "nobody"}, **more)
row("JoinGroup", "READ Group g", lambda k, v: member(sessionTimeoutMs=30000, rebalanceTimeoutMs=30000, protocolType="consumer",
                                                     protocols=[{"name": "range"}]))
row("SyncGroup", "READ Group g", member(generationId=1, protocolType="consumer", protocolName="range"))
row("Heartbeat", "READ Group g", member(generationId=1))
row("LeaveGroup", "READ Group g", lambda k, v: member() if v < 3 else {"groupId": "g", "members": [{"memberId": "nobody"}]})
row("DescribeGroups", "DESCRIBE Group g, DESCRIBE Group none", lambda k, v: dict({"groups": ["g", "none"]}, **(
    {"includeAuthorizedOperations": 1} if v > 2 else {})))
row("ListGroups", "DESCRIBE Group g", {}, "one")
row("ListGroups", "DESCRIBE Cluster", {}, "all")


def group_to_delete(k, version):
    k.commit("gone", "t")
    return {"groupsNames": ["gone", "none"]}


row("DeleteGroups", "DELETE Group gone, DELETE Group none", group_to_delete)
row("OffsetCommit", "READ Group g, READ Topic t, READ Topic none", {
    "groupId": "g", "generationIdOrMemberEpoch": -1, "topics": parts("t", "none", partitionIndex=0, committedOffset=5)}, most=9)
row("OffsetCommit", "READ Group g, READ Topic t, READ Topic u", {
    "groupId": "g", "generationIdOrMemberEpoch": 5, "memberId": "nobody",
    "topics": parts("t", "u", partitionIndex=0, committedOffset=5)}, "by nobody", most=9)
THREE = [{"name": name, "partitionIndexes": [0, 7]} for name in ("t", "u", "none")]
row("OffsetFetch", "DESCRIBE Group g, DESCRIBE Topic t, DESCRIBE Topic u, DESCRIBE Topic none", {"groupId": "g", "topics": THREE}, most=7)
row("OffsetFetch", "DESCRIBE Group g, DESCRIBE Topic t", {"groupId": "g", "topics": None}, "all", 2, 7)
row("OffsetFetch", "DESCRIBE Group g, DESCRIBE Group h, DESCRIBE Topic t, DESCRIBE Topic u, DESCRIBE Topic none", {"groups": [
    {"groupId": "g", "topics": THREE}, {"groupId": "h", "topics": THREE}]}, "groups", 8, 9)
row("OffsetFetch", "DESCRIBE Group g, DESCRIBE Topic t", {"groups": [{"groupId": "g", "topics": None}]}, "all of groups", 8)
by_id = lambda k, **fields: [dict(k.named(name), **fields) for name in ("none", "t", "u")]
row("OffsetCommit", "READ Group g, READ Topic t, READ Topic u", lambda k, v: {
    "groupId": "g", "topics": by_id(k, partitions=[{"committedOffset": 5}])}, "by id", 10)
row("OffsetCommit", "READ Group g, READ Topic t, READ Topic u", lambda k, v: {
    "groupId": "g", "generationIdOrMemberEpoch": 5, "memberId": "nobody",
    "topics": by_id(k, partitions=[{"partitionIndex": 0}, {"partitionIndex": 7}])}, "by id and nobody", 10)
row("OffsetFetch", "DESCRIBE Group g, DESCRIBE Group h, DESCRIBE Topic t, DESCRIBE Topic u", lambda k, v: {"groups": [
    {"groupId": group, "topics": by_id(k, partitionIndexes=[0, 7])} for group in "gh"]}, "by id", 10)
row("OffsetDelete", "DELETE Group g, READ Topic t, READ Topic none", {"groupId": "g", "topics": parts("t", "none", partitionIndex=7)})
row("OffsetDelete", "DELETE Group none", {"groupId": "none", "topics": parts("t", partitionIndex=0)}, "no group")

def describe_members(k, version):
    """Describes a group whose one member owns t-0."""
    wait_for(lambda: k.call("ConsumerGroupHeartbeat", 1, {
        "groupId": "new-g", "memberId": MEMBER, "memberEpoch": 0, "rebalanceTimeoutMs": 60000, "subscribedTopicNames": ["t"],
        "topicPartitions": []})["assignment"]["topicPartitions"], "an assignment")
    return {"groupIds": ["new-g", "none"], "includeAuthorizedOperations": 1}


row("ConsumerGroupHeartbeat", "READ Group h, DESCRIBE Topic t, DESCRIBE Topic none", {
    "groupId": "h", "memberId": MEMBER, "memberEpoch": 3, "subscribedTopicNames": ["t", "none"]})
row("ConsumerGroupDescribe", "DESCRIBE Group new-g, DESCRIBE Topic t, DESCRIBE Group none", describe_members)

# ---- the records and the state of share groups ----


def share_member(k):
    """Names a new member."""
    k.share_members = getattr(k, "share_members", 0) + 1
    return {"groupId": "queue", "memberId": "member-%d" % k.share_members}


def share_acknowledgement(k, version):
    """Opens a session as the administrator, and then acknowledges a record of a partition that does not exist."""
    who = share_member(k)
    assert k.call("ShareFetch", 1, who)["errorCode"] == 0
    return dict(who, shareSessionEpoch=1, topics=[{"topicId": k.id_of_t, "partitions": [{"partitionIndex": 7, "acknowledgementBatches": [
        {"firstOffset": 0, "lastOffset": 0, "acknowledgeTypes": [1]}]}]}])


row("ShareFetch", "READ Group queue, READ Topic t", lambda k, v: dict(share_member(k), maxRecords=1, topics=[
    {"topicId": k.id_of_t, "partitions": [{"partitionIndex": 7}]}]))
row("ShareAcknowledge", "READ Group queue, READ Topic t", share_acknowledgement)


def share_state(k, version):
    """Waits for the share coordinator, and then names a partition that cannot exist."""
    key = {"keyType": 2, "coordinatorKeys": ["queue:%s:-1" % k.id_of_t]}
    request = {"groupId": "queue", "topics": [{"topicId": k.id_of_t, "partitions": [{"partition": -1}]}]}
    wait_for(lambda: k.call("FindCoordinator", 6, key)["coordinators"][0]["errorCode"] == 0 and
             k.call("ReadShareGroupState", 0, request)["results"][0]["partitions"][0]["errorCode"] == 42, "the share coordinator", 60)
    return request


for share_api in ("InitializeShareGroupState", "ReadShareGroupState", "WriteShareGroupState", "DeleteShareGroupState",
                  "ReadShareGroupStateSummary"):
    row(share_api, "CLUSTER_ACTION Cluster", share_state)
row("FindCoordinator", "CLUSTER_ACTION Cluster", {"coordinatorKeys": ["queue"], "keyType": 2}, "a share partition", least=6)

# ---- the members and the offsets of share groups ----


def describe_share_members(k, version):
    """Describes a share group whose one member has t-0."""
    wait_for(lambda: (k.call("ShareGroupHeartbeat", 1, {
        "groupId": "share-g", "memberId": MEMBER, "memberEpoch": 0, "subscribedTopicNames": ["t"]})["assignment"] or {}).get("topicPartitions"),
        "an assignment", 60)
    return {"groupIds": ["share-g", "none"], "includeAuthorizedOperations": 1}


def with_share_offsets(values):
    """Gives the share group idle-g, which has no members, a start offset in t-0 and u-0."""
    def prepare(k, version):
        def altered():
            response = k.call("AlterShareGroupOffsets", 0, {"groupId": "idle-g", "topics": [
                {"topicName": name, "partitions": [{"partitionIndex": 0, "startOffset": 0}]} for name in ("t", "u")]})
            return response["errorCode"] == 0 and all(topic["partitions"][0]["errorCode"] == 0 for topic in response["responses"])

        wait_for(altered, "start offsets", 60)
        return values
    return prepare


row("ShareGroupHeartbeat", "READ Group h, DESCRIBE Topic t, DESCRIBE Topic none", {
    "groupId": "h", "memberId": MEMBER, "memberEpoch": 3, "subscribedTopicNames": ["t", "none"]})
row("ShareGroupDescribe", "DESCRIBE Group share-g, DESCRIBE Topic t, DESCRIBE Group none", describe_share_members)
row("DescribeShareGroupOffsets", "DESCRIBE Group idle-g, DESCRIBE Topic u, DESCRIBE Topic none", with_share_offsets({"groups": [
    {"groupId": "idle-g", "topics": [{"topicName": name, "partitions": [0]} for name in ("u", "none")]}]}))
row("DescribeShareGroupOffsets", "DESCRIBE Group idle-g, DESCRIBE Topic u", with_share_offsets({"groups": [
    {"groupId": "idle-g", "topics": None}]}), "all topics", exact=False)
row("AlterShareGroupOffsets", "READ Group idle-g, READ Topic t, READ Topic none", with_share_offsets({"groupId": "idle-g", "topics": [
    {"topicName": name, "partitions": [{"partitionIndex": 0, "startOffset": 0}]} for name in ("t", "none")]}))
row("DeleteShareGroupOffsets", "DELETE Group idle-g, READ Topic t, READ Topic none", with_share_offsets({
    "groupId": "idle-g", "topics": [{"topicName": "t"}, {"topicName": "none"}]}))

# ---- streams groups ----


def streams_join(group, *subtopologies, **more):
    return dict(groupId=group, memberId=MEMBER, rebalanceTimeoutMs=60000, topology=topology(*subtopologies), processId="p", clientTags=[],
                activeTasks=[], standbyTasks=[], warmupTasks=[], **more)


def describe_streams_group(k, version):
    """Describes a streams group without members that reads t and has its changelog in u."""
    request = {"groupIds": ["streams-g", "none"], "includeAuthorizedOperations": 1}
    if k.call("StreamsGroupDescribe", 0, request)["groups"][0]["errorCode"] != 0:
        join = streams_join("streams-g", subtopology("0", ["t"], ["u"]))
        wait_for(lambda: k.call("StreamsGroupHeartbeat", 0, join)["errorCode"] == 0, "a member", 60)
        k.call("StreamsGroupHeartbeat", 0, {"groupId": "streams-g", "memberId": MEMBER, "memberEpoch": -1})
    return request


row("StreamsGroupHeartbeat", "READ Group h", {"groupId": "h", "memberId": MEMBER, "memberEpoch": 3})
row("StreamsGroupHeartbeat", "READ Group h, DESCRIBE Topic t, DESCRIBE Topic u, DESCRIBE Topic new, DESCRIBE Topic none",
    streams_join("h", subtopology("0", ["t"], ["u"], ["new"], ["none"]), memberEpoch=3), "a topology")
row("StreamsGroupHeartbeat", "READ Group h", streams_join("h", subtopology("0", ["t", "__consumer_offsets"])), "an internal topic")
row("StreamsGroupDescribe", "DESCRIBE Group streams-g, DESCRIBE Topic t, DESCRIBE Topic u, DESCRIBE Group none", describe_streams_group)
row("StreamsGroupTopologyDescriptionUpdate", "READ Group h", {"groupId": "h", "memberId": MEMBER, "topologyDescription": {}})

# ---- transactions ----

producer = lambda make_request: lambda k, version: make_request(Producer(k, "x"))
row("InitProducerId", "IDEMPOTENT_WRITE Cluster", {"transactionalId": None, "transactionTimeoutMs": 60000}, "idempotent")
row("InitProducerId", "WRITE Topic none", {"transactionalId": None, "transactionTimeoutMs": 60000}, "a topic's writer")
row("InitProducerId", "WRITE TransactionalId x", producer(lambda p: {"transactionalId": "x", "transactionTimeoutMs": 60000}), "transactional")
row("InitProducerId", "WRITE TransactionalId x", producer(
    lambda p: {"transactionalId": "x", "transactionTimeoutMs": 60000, "producerId": 5}), "half an identity", 3)
row("AddPartitionsToTxn", "WRITE TransactionalId x, WRITE Topic t, WRITE Topic u", producer(lambda p: p.partitions(v3AndBelowTopics=[
    {"name": name, "partitions": [0]} for name in ("t", "u")])), most=3)
row("AddPartitionsToTxn", "WRITE TransactionalId x, WRITE Topic t, WRITE Topic none, WRITE Topic __consumer_offsets", producer(
    lambda p: p.partitions(v3AndBelowTopics=[{"name": name, "partitions": [0]} for name in ("t", "none", "__consumer_offsets")])),
    "others", most=3, exact=False)
row("AddOffsetsToTxn", "WRITE TransactionalId x, READ Group g", producer(lambda p: p.who(groupId="g")))
row("EndTxn", "WRITE TransactionalId x", producer(lambda p: p.who(committed=0)), most=4)
row("TxnOffsetCommit", "WRITE TransactionalId x, READ Group g, READ Topic t, READ Topic u, READ Topic none", producer(
    lambda p: p.who(groupId="g", topics=parts("t", "u", "none", partitionIndex=0, committedOffset=5))), most=5)
row("TxnOffsetCommit", "WRITE TransactionalId x, READ Group g, READ Topic t, READ Topic u", producer(lambda p: p.who(groupId="g", topics=[
    dict(p.k.named(name), partitions=[{"partitionIndex": 0, "committedOffset": 5}]) for name in ("t", "none", "u")])), least=6)
marker = {"markers": [{"producerId": 5, "producerEpoch": 0, "topics": [{"name": "none", "partitionIndexes": [0, 1]}]}]}
row("WriteTxnMarkers", "CLUSTER_ACTION Cluster", marker)
row("WriteTxnMarkers", "ALTER Cluster", marker, "an administrator")


def open_transaction(k, version):
    producer = Producer(k, "x")
    k.call("AddPartitionsToTxn", 3, producer.partitions(v3AndBelowTopics=[{"name": name, "partitions": [0]} for name in ("t", "u")]))
    return {"transactionalIds": ["x", "none"]}


row("DescribeTransactions", "DESCRIBE TransactionalId x, DESCRIBE Topic t, DESCRIBE TransactionalId none", open_transaction)
row("ListTransactions", "DESCRIBE TransactionalId x", {})

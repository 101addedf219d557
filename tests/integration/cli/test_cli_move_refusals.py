"""Plans and upgrades that are refused. A mock of two brokers reports a nearly full disk, thousands of partitions and differing settings."""
import os
import socketserver
import struct
import subprocess
import threading

from tests.harness.messages import MESSAGES, decode, encode
from tests.harness.penstock import BUILD, run

VERSIONS = {"ApiVersions": 3, "Metadata": 9, "DescribeCluster": 0, "DescribeLogDirs": 5, "DescribeConfigs": 4, "ListPartitionReassignments": 0,
            "IncrementalAlterConfigs": 1, "AlterPartitionReassignments": 0, "DescribeAcls": 2, "UpdateFeatures": 1}  # all have flexible headers
NAMES = {int(MESSAGES[name + "Request"].key): name for name in VERSIONS}
LISTS = ("leader.replication.throttled.replicas", "follower.replication.throttled.replicas")
CLEANUP = {"cleanup.policy": "delete", "retention.ms": "1000", "retention.bytes": "-1", "min.compaction.lag.ms": "10", "delete.retention.ms": "10"}
AUTHORIZER, ALLOW = {"authorizer.class.name": "StandardAuthorizer"}, "allow.everyone.if.no.acl.found"
TOPIC, BROKER = 2, 4


class Cluster:
    """Broker 1 has all partitions of the one topic. The controller refuses every move."""

    def __init__(self, partitions: int, partition_bytes: int, free_bytes: list[int], settings: dict[str, str] | None = None) -> None:
        self.partitions, self.partition_bytes, self.free_bytes = range(partitions), partition_bytes, free_bytes
        self.settings = {"min.insync.replicas": "1", **CLEANUP, **(settings or {})}
        self.own: dict[int, dict] = {1: {}, 2: {}}  # what one broker reports differently; None is a hidden value
        self.errors: dict[tuple[int, int], int] = {}  # of DescribeConfigs, by broker and resource type
        self.topic, self.replicas, self.acls = "t", [1], []
        self.moves, self.set_names = 0, set()
        self.limit_bytes = self.used_bytes = self.spared_bytes = 0  # of broker 2

    def describe(self, node_id: int, resource: dict) -> dict:
        code = self.errors.get((node_id, resource["resourceType"]), 0)
        settings = {} if code else {**self.settings, **self.own[node_id]}
        return {"resourceType": resource["resourceType"], "resourceName": resource["resourceName"], "errorCode": code,
                "configs": [{"name": key, "value": value} for key, value in settings.items()]}

    def log_dirs(self, node_id: int) -> list[dict]:
        if node_id == 2:
            return [{"logDir": "/%d" % i, "usableBytes": free, "limitBytes": self.limit_bytes, "limitUsedBytes": self.used_bytes,
                     "limitSparedBytes": self.spared_bytes} for i, free in enumerate(self.free_bytes)]
        return [{"logDir": "/0", "usableBytes": 0, "topics": [{"name": self.topic, "partitions": [
            {"partitionIndex": i, "partitionSize": self.partition_bytes} for i in self.partitions]}]}]

    def respond(self, node_id: int, name: str, request: dict) -> dict:
        def brokers(id_field: str) -> list[dict]:
            return [{id_field: one.node_id, "host": "127.0.0.1", "port": one.server_address[1]} for one in servers]

        if name == "ApiVersions":
            return {"apiKeys": [{"apiKey": key, "minVersion": VERSIONS[api], "maxVersion": VERSIONS[api]} for key, api in NAMES.items()]}
        if name == "DescribeCluster":
            return {"clusterId": "mock", "controllerId": 1, "brokers": brokers("brokerId")}
        if name == "Metadata":
            return {"controllerId": 1, "brokers": brokers("nodeId"), "topics": [] if request["topics"] == [] else [{"name": self.topic, "partitions": [
                {"partitionIndex": i, "leaderId": 1, "replicaNodes": self.replicas, "isrNodes": self.replicas} for i in self.partitions]}]}
        if name == "DescribeLogDirs":
            return {"results": self.log_dirs(node_id)}
        if name == "DescribeConfigs":
            return {"results": [self.describe(node_id, one) for one in request["resources"]]}
        if name == "DescribeAcls":
            return {"resources": self.acls}
        if name == "IncrementalAlterConfigs":
            self.set_names |= {config["name"] for one in request["resources"] for config in one["configs"] if config["configOperation"] == 0}
            return {"responses": [{"resourceType": one["resourceType"], "resourceName": one["resourceName"]} for one in request["resources"]]}
        if name == "AlterPartitionReassignments":
            self.moves += 1
            return {"errorCode": 31}
        return {}


class DrainedCluster(Cluster):
    """Moves complete at once. A second partition lands on broker 1 just before its cordon takes effect."""

    def __init__(self, refusal: int = 0) -> None:
        super().__init__(1, 1, [10 ** 9])
        self.refusal, self.holders, self.changes = refusal, [1], []

    def log_dirs(self, node_id: int) -> list[dict]:
        return [{"logDir": "/0", "usableBytes": 10 ** 9, "isCordoned": node_id == 1 and "cordoned.log.dirs=*" in self.changes}]

    def respond(self, node_id: int, name: str, request: dict) -> dict:
        response = super().respond(node_id, name, request)
        if name == "Metadata" and response["topics"]:
            response["topics"][0]["partitions"] = [
                {"partitionIndex": i, "leaderId": holder, "replicaNodes": [holder], "isrNodes": [holder]} for i, holder in enumerate(self.holders)]
        if name == "IncrementalAlterConfigs":
            response["responses"][0]["errorCode"] = self.refusal
            self.holders.append(1)
            self.changes += ["%(name)s=%(value)s" % config for config in request["resources"][0]["configs"] if not self.refusal]
        if name == "AlterPartitionReassignments":
            moved = request["topics"][0]["partitions"]
            for one in moved:
                (self.holders[one["partitionIndex"]],) = one["replicas"]
                self.changes.append("move %d" % one["partitionIndex"])
            return {"responses": [{"name": "t", "partitions": [{"partitionIndex": one["partitionIndex"]} for one in moved]}]}
        return response


class EmptiedCluster(Cluster):
    """Broker 2 is cordoned. The controller learns of the cordon's end only after it has refused one more move."""

    def __init__(self, *settings: str) -> None:
        super().__init__(1, 1, [10 ** 9])
        self.dynamic, self.is_controller_behind = set(settings), True

    def log_dirs(self, node_id: int) -> list[dict]:
        return [{"logDir": "/0", "usableBytes": 10 ** 9, "isCordoned": node_id == 2 and bool(self.dynamic)}]

    def describe(self, node_id: int, resource: dict) -> dict:
        result = super().describe(node_id, resource)
        result["configs"] += [{"name": key, "value": "*", "configSource": 2} for key in self.dynamic if resource["resourceName"] == "2"]
        return result

    def respond(self, node_id: int, name: str, request: dict) -> dict:
        if name == "IncrementalAlterConfigs":
            self.dynamic -= {config["name"] for config in request["resources"][0]["configs"]}
        if name == "Metadata":
            response = super().respond(node_id, name, request)
            for topic in response["topics"]:
                topic["partitions"][0]["leaderId"] = self.replicas[0]
            return response
        if name != "AlterPartitionReassignments":
            return super().respond(node_id, name, request)
        outcome = {"errorCode": 39, "errorMessage": "all its log directories are cordoned"} if self.dynamic or self.is_controller_behind else {}
        self.is_controller_behind = False
        if not outcome:
            self.replicas = request["topics"][0]["partitions"][0]["replicas"]
        return {"responses": [{"name": "t", "partitions": [{"partitionIndex": 0, **outcome}]}]}


class RefilledCluster(EmptiedCluster):
    """Broker 1 has two partitions, so a rebalance has one to move. Moves complete at once."""

    def __init__(self, *settings: str) -> None:
        super().__init__(*settings)
        self.placed = [[1], [1]]

    def respond(self, node_id: int, name: str, request: dict) -> dict:
        if name == "IncrementalAlterConfigs" and request["resources"][0]["resourceName"] == "1":
            return {"responses": [{"resourceType": BROKER, "resourceName": "1", "errorCode": 31}]}
        if name == "AlterPartitionReassignments" and not self.dynamic:
            moved = request["topics"][0]["partitions"]
            for one in moved:
                self.placed[one["partitionIndex"]] = one["replicas"]
            return {"responses": [{"name": "t", "partitions": [{"partitionIndex": one["partitionIndex"]} for one in moved]}]}
        response = super().respond(node_id, name, request)
        if name == "Metadata" and response["topics"]:
            response["topics"][0]["partitions"] = [
                {"partitionIndex": i, "leaderId": nodes[0], "replicaNodes": nodes, "isrNodes": nodes} for i, nodes in enumerate(self.placed)]
        return response


class HeldBackCluster(Cluster):
    """The brokers support a higher metadata.version than this node of the cluster does."""

    def __init__(self, node: str) -> None:
        super().__init__(1, 1, [10 ** 9])
        self.refusal = {"errorCode": 95, "errorMessage": "Invalid update version 31 for feature metadata.version. %s only supports versions 7-30" % node}

    def respond(self, node_id: int, name: str, request: dict) -> dict:
        if name == "UpdateFeatures":
            return self.refusal
        response = super().respond(node_id, name, request)
        if name == "ApiVersions":
            response |= {"supportedFeatures": [{"name": "metadata.version", "minVersion": 7, "maxVersion": 31}], "finalizedFeaturesEpoch": 1,
                         "finalizedFeatures": [{"name": "metadata.version", "minVersionLevel": 30, "maxVersionLevel": 30}]}
        return response


class Connection(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        while prefix := self.rfile.read(4):
            frame = self.rfile.read(int.from_bytes(prefix, "big"))
            key, version, correlation_id, id_bytes = struct.unpack_from(">hhih", frame)
            name = NAMES[key]
            response = self.server.cluster.respond(self.server.node_id, name, decode(name + "Request", version, frame[11 + max(id_bytes, 0):]))
            body = struct.pack(">i", correlation_id) + (b"" if name == "ApiVersions" else b"\0") + encode(name + "Response", version, response)
            self.wfile.write(struct.pack(">i", len(body)) + body)


def penstock(cluster: Cluster, *words: str) -> subprocess.CompletedProcess:
    for server in servers:
        server.cluster = cluster
    return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % servers[0].server_address[1]],
                          capture_output=True, text=True, timeout=300)


def move(cluster: Cluster, *flags: str) -> str:
    """Returns standard error."""
    result = penstock(cluster, "partitions", "move", cluster.topic, "--replicas", "2", "--execute", *flags)
    assert result.returncode == 1, result
    return result.stderr


def a_broker_without_room_receives_nothing() -> None:
    short, enough = Cluster(3, 10 ** 9, [10 ** 9, 10 ** 9]), Cluster(3, 10 ** 9, [2 * 10 ** 9, 10 ** 9])
    errors = move(short, "--throttle", "1MB")
    assert "broker 2 would receive" in errors and "free some space" in errors and not short.moves and not short.set_names, errors
    assert "would receive" not in move(enough) and enough.moves


def a_throttle_that_cannot_list_the_replicas_moves_nothing() -> None:
    wide, listed = Cluster(5000, 1, [10 ** 9]), Cluster(5000, 1, [10 ** 9], dict.fromkeys(LISTS, "*"))
    errors = move(wide, "--throttle", "1MB")
    assert all(words in errors for words in ("too many partitions", *LISTS, "no partition was moved")), errors
    assert not wide.moves and not wide.set_names
    assert "too many partitions" not in move(listed, "--throttle", "1MB") and listed.moves  # the advice works
    assert listed.set_names == {"leader.replication.throttled.rate", "follower.replication.throttled.rate"}


def differing(source: dict, target: dict) -> Cluster:
    cluster = Cluster(2, 1, [10 ** 9])
    cluster.own = {1: source, 2: target}
    return cluster


def assert_refused(cluster: Cluster, words: str) -> None:
    errors = move(cluster, "--throttle", "1MB")
    assert "nothing is moved: " in errors and words in errors and not cluster.moves and not cluster.set_names, (cluster.own, errors)


def assert_moved(cluster: Cluster, unchecked: str = "") -> None:
    """A move with settings that cannot be compared needs --force."""
    if unchecked:
        assert_refused(cluster, unchecked)
    errors = move(cluster, *["--force"] * bool(unchecked))
    assert cluster.moves and unchecked in errors and ("not checked" in errors) == bool(unchecked), (cluster.own, errors)


def a_broker_that_would_delete_receives_nothing() -> None:
    compact = {"cleanup.policy": "compact"}
    for source, target, words in (
            ({}, {"retention.ms": "999"}, "retention.ms is 999 instead of 1000"),
            ({}, {"retention.bytes": "5"}, "retention.bytes is 5 instead of -1"),
            (compact, {}, "cleanup.policy includes delete"),
            ({}, {"cleanup.policy": "delete,compact"}, "cleanup.policy includes compact"),
            (compact, {**compact, "min.compaction.lag.ms": "0"}, "min.compaction.lag.ms is 0"),
            (compact, {**compact, "delete.retention.ms": "0"}, "delete.retention.ms is 0")):
        assert_refused(differing(source, target), "broker 2 would delete records of t that broker 1 keeps, because its " + words)
    offsets = differing({"offsets.retention.minutes": "9"}, {"offsets.retention.minutes": "8"})
    offsets.topic = "__consumer_offsets"
    assert_refused(offsets, "would delete committed offsets")
    beside_kafka = differing({"offsets.retention.minutes": "2147483647"}, {"offsets.retention.minutes": "10080"})
    beside_kafka.topic = "__consumer_offsets"
    assert_moved(beside_kafka)


def a_difference_that_deletes_nothing_stops_no_move() -> None:
    compact = {"cleanup.policy": "compact"}
    for source, target in (({}, {"retention.ms": "1001"}), ({}, {"retention.ms": "-1"}), ({"retention.bytes": "5"}, {}),
                           (compact, {**compact, "retention.ms": "1"}), ({}, {"delete.retention.ms": "0"}), ({}, {"cleanup.policy": ""}),
                           (compact, {"retention.ms": "-1"}), ({"offsets.retention.minutes": "9"}, {"offsets.retention.minutes": "8"})):
        assert_moved(differing(source, target))


def a_broker_that_would_expose_receives_nothing() -> None:
    allowed, denied, hidden = ({**AUTHORIZER, ALLOW: value} for value in ("true", "false", None))
    assert_refused(differing(AUTHORIZER, {"authorizer.class.name": ""}), "broker 2 would open t to every client")
    for source, target in (AUTHORIZER, allowed), (denied, allowed), (AUTHORIZER, hidden):
        assert_refused(differing(source, target), ALLOW)
    for source, target in ({}, AUTHORIZER), (AUTHORIZER, denied), (allowed, allowed), (allowed, hidden), (hidden, AUTHORIZER):
        assert_moved(differing(source, target))
    assert_moved(differing(hidden, hidden), "hides its value")
    assert_moved(differing({"authorizer.class.name": "Other"}, AUTHORIZER), "different authorizers")
    protected = differing(AUTHORIZER, allowed)
    protected.acls = [{"resourceType": 2, "resourceName": "t", "patternType": 3,
                       "acls": [{"principal": "User:a", "host": "*", "operation": 3, "permissionType": 3}]}]
    assert_moved(protected)


def settings_that_cannot_be_read() -> None:
    def failing(errors: dict[tuple[int, int], int], target: dict = AUTHORIZER) -> Cluster:
        cluster = differing(AUTHORIZER, target)
        cluster.errors = errors
        return cluster

    assert_moved(failing({(1, BROKER): 31, (2, BROKER): 31}), "DESCRIBE_CONFIGS on the cluster")
    assert_moved(failing({(1, TOPIC): 29, (2, TOPIC): 29}), "DESCRIBE_CONFIGS on the topic")
    assert_refused(failing({(1, BROKER): 31}, {}), "would open t")  # only a broker with an authorizer refuses
    assert_refused(failing({(1, BROKER): 31, (2, BROKER): 31}, {"retention.ms": "1"}), "would delete")
    assert_refused(failing({(2, BROKER): -1}), "broker 2 does not describe its settings")
    assert_refused(failing({(2, TOPIC): -1}), "broker 2 does not describe its settings")
    assert_refused(failing({(2, TOPIC): 3}), "broker 2 does not know the topic t")


def every_command_that_moves_replicas_compares() -> None:
    for replicas, words in (([1], "cluster drain 1"), ([1], "partitions rebalance"), ([1], "partitions replicate t -r 2"),
                            ([1], "partitions move t --to 2"), ([1, 2], "partitions move t --replicas 2,1")):
        cluster = differing(AUTHORIZER, {})
        cluster.replicas = replicas
        result = penstock(cluster, *words.split(), "--execute")
        assert result.returncode == 1 and "would open t" in result.stderr and not cluster.moves and not cluster.set_names, result
        assert "would open t" in penstock(cluster, *words.split(), "--execute", "--force").stderr and not cluster.moves
        cluster.own[2] = {"authorizer.class.name": "Other"}
        result = penstock(cluster, *words.split(), "--execute")
        assert result.returncode == 1 and "add --force" in result.stderr and not cluster.moves and not cluster.set_names, result
        assert penstock(cluster, *words.split(), "--force").returncode == 0
    cluster = differing(AUTHORIZER, {})
    cluster.replicas = [1, 2]
    assert penstock(cluster, "partitions", "move", "t", "--replicas", "1").returncode == 0  # the way off the open broker


def the_status_names_the_broker_that_differs() -> None:
    result = penstock(differing({"retention.ms": "5", **AUTHORIZER}, {}), "cluster", "status")
    lines = [line.split(" because")[0] for line in result.stdout.splitlines() if "SETTINGS DIFFER" in line]
    assert lines == ["broker 2  SETTINGS DIFFER  broker 2 would open the topics to every client,",
                     "broker 1  SETTINGS DIFFER  broker 1 would delete records of t that broker 2 keeps,"], result
    assert result.returncode == 0 and "working, with a warning" in result.stdout, result
    assert '{"node":2,"state":"settings_differ"' in penstock(differing({}, {"retention.ms": "5"}), "cluster", "status", "-J").stdout
    assert "differ" not in penstock(differing(AUTHORIZER, AUTHORIZER), "cluster", "status").stdout.lower()


def the_status_warns_of_unequal_disk_limits() -> None:
    key = "penstock.log.dir.retention.bytes"
    for first, second, named in (("80GB", "70GB", "2"), ("70%", "80%", "1"), ("-1", "80%", "2"), ("80GB", "80%", "1"),
                                 ("1GB", "1000MB", ""), ("-1", None, "")):
        lines = penstock(differing({key: first}, {key: second}), "cluster", "status").stdout.splitlines()
        assert "".join(line.split()[1] for line in lines if "SETTINGS DIFFER" in line and key in line) == named, (first, second, lines)


def a_move_must_fit_under_the_disk_limit() -> None:
    cluster = Cluster(2, 10 ** 7, [10 ** 9])
    for cluster.limit_bytes, fits in (2 * 10 ** 7, True), (10 ** 7, False):
        result = penstock(cluster, "partitions", "move", "t", "--replicas", "2")
        assert (result.returncode == 0) == fits != ("only 10.0 MB left under its disk limit" in result.stderr), result
    cluster.limit_bytes, cluster.used_bytes = 10 ** 8, 99 * 10 ** 6
    for cluster.spared_bytes, status, text in (8 * 10 ** 7, 0, "would delete about 19.0 MB of its oldest records"), (9 * 10 ** 7, 1, "only 10.0 MB left"):
        result = penstock(cluster, "partitions", "move", "t", "--replicas", "2")
        assert result.returncode == status and text in result.stderr, result


def a_drain_cordons_first_and_moves_what_came_meanwhile() -> None:
    cluster = DrainedCluster()
    assert penstock(cluster, "cluster", "drain", "1").returncode == 0 and not cluster.changes
    for action in "cluster drain 1", "partitions move t --to 2", "partitions replicate t -r 2":
        assert "Nothing was changed" in penstock(cluster, *action.split(), "--execute", "--dry-run").stdout and not cluster.changes, action
    result = penstock(cluster, "cluster", "drain", "1", "--execute")
    assert result.returncode == 0 and cluster.changes == ["cordoned.log.dirs=*", "penstock.drained=true", "move 0", "move 1"], result
    assert "drain 1 --undo" in penstock(cluster, "partitions", "rebalance", "--execute").stderr and cluster.holders == [2, 2]


def a_user_who_may_not_cordon_can_still_drain() -> None:
    cluster = DrainedCluster(refusal=31)
    result = penstock(cluster, "cluster", "drain", "1", "--execute")
    assert result.returncode == 0 and "may still get new partitions" in result.stderr and cluster.holders == [2, 2], result


def a_move_to_a_drained_broker_needs_undo_first() -> None:
    for flag in "--to", "--replicas":
        cluster = EmptiedCluster("cordoned.log.dirs", "penstock.drained")
        result = penstock(cluster, "partitions", "move", "t", flag, "2", "--execute")
        assert result.returncode == 1 and "drain 2 --undo" in result.stderr and len(cluster.dynamic) == 2, result
        assert penstock(cluster, "cluster", "drain", "2", "--undo", "--execute").returncode == 0 and not cluster.dynamic
        cluster.is_controller_behind = True
        result = penstock(cluster, "partitions", "move", "t", flag, "2", "--execute")
        assert result.returncode == 0 and cluster.replicas == [2], result


def no_plan_fills_a_drained_broker() -> None:
    for words in ("partitions", "rebalance"), ("partitions", "replicate", "t", "-r", "2"), ("cluster", "drain", "1"):
        cluster = RefilledCluster("cordoned.log.dirs", "penstock.drained")
        result = penstock(cluster, *words, "--execute")
        assert "drain 2 --undo" in result.stderr and len(cluster.dynamic) == 2 and cluster.placed == [[1], [1]], result


def an_upgrade_names_only_a_node_that_is_older_than_the_active_controller() -> None:
    for node, is_named in ("Local controller 3001", False), ("Broker 2", True):
        result = penstock(HeldBackCluster(node), "cluster", "upgrade", "--execute")
        assert result.returncode == 0 and "30" in result.stdout and ("refuse" in result.stdout) == is_named, result


servers = [socketserver.ThreadingTCPServer(("127.0.0.1", 0), Connection) for _ in range(2)]
for number, started in enumerate(servers, 1):
    started.node_id, started.daemon_threads = number, True
    threading.Thread(target=started.serve_forever, daemon=True).start()
run(a_broker_without_room_receives_nothing, a_throttle_that_cannot_list_the_replicas_moves_nothing, a_broker_that_would_delete_receives_nothing,
    a_difference_that_deletes_nothing_stops_no_move, a_broker_that_would_expose_receives_nothing, settings_that_cannot_be_read,
    every_command_that_moves_replicas_compares, the_status_names_the_broker_that_differs,
    the_status_warns_of_unequal_disk_limits, a_move_must_fit_under_the_disk_limit, a_drain_cordons_first_and_moves_what_came_meanwhile,
    a_user_who_may_not_cordon_can_still_drain, a_move_to_a_drained_broker_needs_undo_first, no_plan_fills_a_drained_broker,
    an_upgrade_names_only_a_node_that_is_older_than_the_active_controller)

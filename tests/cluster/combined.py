"""A test cluster of combined nodes: each is one penstockd with process.roles=broker,controller, which runs its own controller."""
import fcntl
import os
import re
import signal
import subprocess
from collections.abc import Iterable

from tests import ROOT
from tests.clients.install import JARS, KAFKA_VERSION, Skip, kafka_version_in
from tests.cluster import nodes
from tests.cluster.nodes import CLUSTER_ID, TOPICS, eventually, free_ports
from tests.cluster.routes import Routes
from tests.harness import penstock
from tests.harness.batches import batch

START_SECONDS = 600
HOME = os.path.join(ROOT, "build", "controller")
QUORUM = {"topics": [{"topicName": "__cluster_metadata", "partitions": [{"partitionIndex": 0}]}]}


def controller_settings(program: str = "penstockd") -> list[str]:
    """Fetches the jars if they are missing. All nodes with the same jars share one class archive.

    If `program` is the path of an earlier commit's daemon, it gets the jars that its own source tree pins."""
    jars = os.path.normpath(os.path.join(program, "../../../conf/controller/jars.txt"))
    if not os.path.isabs(program) or not os.path.exists(jars):
        jars = JARS
    version = kafka_version_in(jars)
    home = HOME if version == KAFKA_VERSION else HOME + "-" + version
    os.makedirs(home, exist_ok=True)
    with open(JARS) as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # another test may be fetching them
        if not os.path.exists(os.path.join(home, "libs", "kafka_2.13-%s.jar" % version)):
            done = subprocess.run([os.path.join(os.path.dirname(JARS), "fetch.sh"), os.path.join(home, "libs"), jars],
                                  stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
            if done.returncode:
                raise Skip("the controller's jars could not be fetched: " + done.stdout[-500:])
    return ["penstock.controller.dir=" + home, "penstock.controller.cache.dir=" + home + "-cache"]


def parent_of(pid: int) -> int | None:
    """Returns None if the process has ended."""
    try:
        with open("/proc/%d/stat" % pid) as f:
            state, parent = f.read().rpartition(")")[2].split()[:2]
    except OSError:
        return None
    return None if state == "Z" else int(parent)


def controller_pid(node: penstock.Broker) -> int | None:
    """Returns the pid of the node's controller while that runs."""
    pids = re.findall(r" controller\.started pid=(\d+)", node.text())
    return int(pids[-1]) if pids and parent_of(int(pids[-1])) == node.process.pid else None


def signal_node(node: penstock.Broker, number: signal.Signals) -> None:
    """Signals both processes, as if it happened to the machine."""
    pid = controller_pid(node)
    if pid:
        os.kill(pid, number)
    node.process.send_signal(number)


def directory_id(data: str) -> str:
    """Returns the identity of the controller below this log directory."""
    with open(os.path.join(data, "controller", "meta.properties")) as f:
        return re.search(r"directory\.id=(\S+)", f.read())[1]


class CombinedNode(penstock.Broker):
    """Keeps its ports across restarts. start() needs a quorum, so launch() the first nodes and then wait_until_ready()."""
    patience = START_SECONDS

    def __init__(self, cluster: "CombinedCluster", node_id: int, settings: Iterable[str] = (), roles: str = "broker,controller") -> None:
        (port,) = free_ports(1)
        listeners = ["PLAINTEXT://127.0.0.1:%d" % port] if "broker" in roles else []
        listeners += ["CONTROLLER://127.0.0.1:%d" % cluster.ports[node_id]] if "controller" in roles else []
        super().__init__("n%d" % node_id, [
            "process.roles=" + roles, "node.id=%d" % node_id, "controller.quorum.voters=" + cluster.voters(), "penstock.cluster.id=" + CLUSTER_ID,
            "listeners=" + ",".join(listeners), "penstock.http.listener=", *("%s=%s" % pair for pair in TOPICS.items()), *settings])
        self.port, self.node_id = port, node_id

    def command(self, port: int = 0) -> list[str]:
        """The jars change with the program, as in an upgrade. The node's own settings take precedence."""
        own = {line.partition("=")[0] for line in self.settings}
        added = [line for line in controller_settings(self.program) if line.partition("=")[0] not in own]
        return [*super().command(port), *(word for line in added for word in ("--set", line))]

    def start(self, port: int = 0) -> "CombinedNode":
        return self.launch().wait_until_ready()

    def wait_until_healthy(self) -> None:
        eventually(lambda: self.readiness()[0] == 200, START_SECONDS)


class CombinedCluster(nodes.Cluster):
    """`with CombinedCluster() as cluster` starts cluster.brokers[1] to [3], which routes.Routes can use.

    `settings` apply to all of them; a node's own can be appended to its `settings` before cluster.start(). cluster.add(4) makes a
    node that is only a broker."""

    def __init__(self, settings: Iterable[str] = (), count: int = 3) -> None:
        self.folder, self.controllers, self.apache = penstock.TMP, [], {}
        self.ports = dict(enumerate(free_ports(count), 1))  # of the controllers, by node id
        self.brokers = {node_id: CombinedNode(self, node_id, list(settings)) for node_id in self.ports}

    def voters(self) -> str:
        return ",".join("%d@127.0.0.1:%d" % pair for pair in self.ports.items())

    def servers(self) -> str:
        return ",".join("127.0.0.1:%d" % port for port in self.ports.values())

    def start(self) -> "CombinedCluster":
        for node in self.brokers.values():
            node.launch()
        for node in self.brokers.values():
            node.wait_until_ready()
        return self


def describe_quorum(routes: Routes) -> dict:
    """Returns leaderId, leaderEpoch, highWatermark, currentVoters and observers."""
    response = routes.ask_any("DescribeQuorum", 2, QUORUM)
    assert response["errorCode"] == 0 and response["topics"][0]["partitions"][0]["errorCode"] == 0, response
    return response["topics"][0]["partitions"][0]


def has_whole_quorum(routes: Routes, identities: dict[int, str]) -> bool:
    """Asserts that the voters are exactly these node ids with these directory ids, and that all have caught up."""
    voters = describe_quorum(routes)["currentVoters"]
    found = {voter["replicaId"]: voter["replicaDirectoryId"] for voter in voters}
    assert found == identities, "the voters are %s, not %s" % (found, identities)
    # The record that adds a voter can be above the high watermark, and the new voter takes part only once it has fetched it.
    before = max(voter["logEndOffset"] for voter in voters)
    voters = describe_quorum(routes)["currentVoters"]
    assert before > 0 and all(voter["logEndOffset"] >= before for voter in voters), "a voter is behind: %s" % voters
    return True


def wait_for_whole_quorum(routes: Routes, members: Iterable[penstock.Broker]) -> None:
    members = list(members)
    eventually(lambda: has_whole_quorum(routes, {node.node_id: directory_id(node.dir) for node in members}), START_SECONDS, "the quorum")


def write(routes: Routes, topic: str, value: bytes) -> None:
    """Returns once partition 0 has acknowledged the value with acks=all. A retry may write it twice."""
    def acknowledged() -> bool:
        response = routes.ask(routes.leader(topic, 0), "Produce", 9, {"acks": -1, "timeoutMs": 5000, "topicData": [
            {"name": topic, "partitionData": [{"index": 0, "records": batch([value])}]}]})
        return response["responses"][0]["partitionResponses"][0]["errorCode"] == 0
    eventually(acknowledged, START_SECONDS, "a write to " + topic)


def wait_for_values(routes: Routes, topic: str, values: Iterable[bytes]) -> None:
    wanted = set(values)
    eventually(lambda: set(routes.to(routes.leader(topic, 0)).read_all(topic)) == wanted, START_SECONDS, "the records of " + topic)


def wait_for_replicas(routes: Routes, topic: str, count: int) -> None:
    """Waits until every running broker knows of `count` replicas in sync."""
    def in_sync(node_id: int) -> bool:
        found = routes.ask(node_id, "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]
        return found["errorCode"] == 0 and all(len(part["isrNodes"]) == count for part in found["partitions"])
    running = [node_id for node_id, node in routes.cluster.brokers.items() if node.process and node.is_alive()]
    eventually(lambda: all(map(in_sync, running)), START_SECONDS, "%d replicas of %s in sync" % (count, topic))

"""Streams groups (KIP-1071) with a real application, with Kafka's tool, and in turns with Apache Kafka. See README.md."""
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

from tests.clients import comparisons
from tests.clients.applications import SECONDS, Counting
from tests.clients.install import HERE, INSTALL, java
from tests.clients.kafka import Kafka
from tests.cluster.combined import CombinedCluster, signal_node, wait_for_replicas
from tests.cluster.nodes import eventually, free_ports
from tests.cluster.routes import GROUP, Routes
from tests.harness import admin
from tests.harness.batches import batch
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.permissions import creation
from tests.harness.recorded_requests import differences
from tests.harness.streams_protocol import NO_DELAYS, Member, StreamsClient, internal_topic, key_values, settle, subtopology, task_set, topology
from tests.harness.teams import SECURITY, grant

GROUP_ID_NOT_FOUND, UNRELEASED_INSTANCE_ID, STALE_MEMBER_EPOCH = 69, 111, 113
NEW_PROTOCOL = "group.protocol=streams"
CHANGELOG, REPARTITION = "counts-counts-changelog", "counts-digits-repartition"
SETTINGS = ["group.streams.num.standby.replicas=1", "group.streams.min.heartbeat.interval.ms=500", "group.streams.heartbeat.interval.ms=500",
            "auto.create.topics.enable=false", "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2"]
SHORT_SESSIONS = ["group.streams.min.session.timeout.ms=10000", "group.streams.session.timeout.ms=10000"]
NO_TIMERS = [*NO_DELAYS, "group.streams.max.session.timeout.ms=3600000", "group.streams.session.timeout.ms=3600000"]
RIGHTS = ["READ Group counts", "READ Topic numbers", "WRITE Topic counts", "WRITE TransactionalId *",
          *(operation + " Topic " + topic for operation in ("READ", "WRITE", "DELETE") for topic in (CHANGELOG, REPARTITION))]


def await_stable(counting, describe, threads):
    """Each of the two subtopologies has a task for each partition. Those of the second get a standby if there is another process."""
    def tasks(group, role):
        return sorted(task for member in group["members"] for task in task_set(member["assignment"][role]))

    def stable_group():
        group = describe()
        return group["groupState"] == "Stable" and len(group["members"]) == threads and group

    group = counting.wait_for(stable_group, "a stable group of %d threads" % threads)
    stateless, stateful = ([(id, partition) for partition in range(Counting.PARTITIONS)] for id in "01")
    assert tasks(group, "activeTasks") == stateless + stateful, group
    assert tasks(group, "standbyTasks") == (stateful if len({member["processId"] for member in group["members"]}) > 1 else []), group


def as_alice(*brokers):
    """A stream thread whose transaction has timed out makes a new producer, which needs a bootstrap server that runs."""
    servers = ",".join("127.0.0.1:%d" % broker.port_of("USERS") for broker in brokers)
    return [NEW_PROTOCOL, "bootstrap.servers=" + servers, "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
            'sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="alice" password="secret";']


def permit_internal_topics(counting, client, describe):
    """The application waits until its user may create them."""
    counting.wait_for(lambda: describe()["members"], "a member")
    assert describe()["groupState"] == "NotReady" and CHANGELOG not in counting.cli("topics", "list")
    added = [creation("CREATE Topic " + topic, "*") | {"principal": "User:alice"} for topic in (CHANGELOG, REPARTITION)]
    assert not any(one["errorCode"] for one in ask(client, "CreateAcls", 3, {"creations": added})["results"])


def count_on_one_node(suite):
    broker = suite.broker("broker", [*SETTINGS, *SHORT_SESSIONS, *SECURITY, AUTHORIZER]).start()
    client = StreamsClient(broker.port, SECONDS)
    client.find_coordinator("counts")
    grant(client, "alice", *RIGHTS)

    def describe():
        return client.streams_describe("counts")

    with Counting(suite, "127.0.0.1:%d" % broker.port, "exactly_once_v2", as_alice(broker)) as counting:
        first, _ = counting.add_instance(), counting.add_instance("num.stream.threads=2")
        permit_internal_topics(counting, client, describe)
        await_stable(counting, describe, 3)
        assert admin.own_settings(client, admin.TOPIC, CHANGELOG)["cleanup.policy"] == "compact"
        counting.send_and_wait("counts of two instances")
        counting.send()
        counting.end(first, signal.SIGKILL)
        counting.send_and_wait("counts after one was killed")
        await_stable(counting, describe, 2)
    broker.stop()


def restart_static_instance(suite):
    def members():
        return {one["instanceId"]: one for one in describe()["members"]}

    def describe():
        return client.streams_describe("counts", 1, includeTopologyDescription=1)

    def tasks(found):
        return {instance: task_set(one["assignment"]["activeTasks"]) for instance, one in found.items()}

    broker = suite.broker("static", [*SETTINGS, *NO_TIMERS]).start()
    client = StreamsClient(broker.port, SECONDS)
    client.find_coordinator("counts")
    with Counting(suite, "127.0.0.1:%d" % broker.port, "exactly_once_v2", [NEW_PROTOCOL]) as counting:
        first, _ = counting.add_instance("group.instance.id=one"), counting.add_instance("group.instance.id=two")
        await_stable(counting, describe, 2)
        counting.send_and_wait("counts of two static instances")
        before = members()
        counting.end(first, signal.SIGTERM)
        assert members()["one-1"]["memberEpoch"] == -2 and tasks(members()) == tasks(before), members()
        counting.add_instance("group.instance.id=one")
        counting.send_and_wait("counts after one has restarted")
        await_stable(counting, describe, 2)
        assert members()["one-1"]["memberId"] != before["one-1"]["memberId"] and tasks(members()) == tasks(before), members()
        counting.wait_for(lambda: describe()["topologyDescription"], "the description of the topology")
        printed = suite.output(java("org.apache.kafka.tools.streams.StreamsGroupCommand", "--bootstrap-server", counting.servers,
                                    "--describe", "--group", "counts", "--topology")).decode()
        assert all(words in printed for words in ("(topics: [numbers])", "(stores: [counts])", "(topic: counts)")), printed
    broker.stop()


def single_node(suite):
    INSTALL["java"]()
    suite.test("exact counts with standbys and ACLs, while an instance is killed", count_on_one_node, suite)
    suite.test("a static instance restarts with its tasks, and Kafka's tool prints the topology", restart_static_instance, suite)


# ---- a cluster ----

@contextmanager
def steady_input(counting):
    """Keeps transactions open during the block."""
    def send():
        while not is_over.wait(0.1):
            counting.send()

    is_over = threading.Event()
    counting.send()
    with ThreadPoolExecutor() as pool:
        sending = pool.submit(send)
        try:
            yield
        finally:
            is_over.set()
        sending.result()


def count_in_cluster(suite, nodes):
    routes = Routes(nodes)
    grant(routes.to(1), "alice", *RIGHTS)

    def describe():
        def attempt():
            group, = routes.ask(routes.coordinator("counts", GROUP), "StreamsGroupDescribe", 0, {"groupIds": ["counts"]})["groups"]
            return group["errorCode"] in (0, GROUP_ID_NOT_FOUND) and group
        return eventually(attempt, SECONDS, "the coordinator")

    def kill_coordinator(threads, instance=None):
        node = nodes.brokers[eventually(lambda: routes.coordinator("counts", GROUP), SECONDS)]
        for topic in "numbers", "counts", CHANGELOG, REPARTITION, "__consumer_offsets", "__transaction_state":
            wait_for_replicas(routes, topic, 3)
        with steady_input(counting):
            signal_node(node, signal.SIGKILL)
            node.process.wait()
            if instance:
                counting.end(instance, signal.SIGKILL)
            await_stable(counting, describe, threads)
        counting.send_and_wait("counts after node %d was killed" % node.node_id)
        node.start()

    with Counting(suite, nodes.bootstrap(), "exactly_once_v2", as_alice(*nodes.brokers.values())) as counting:
        first, _ = counting.add_instance(), counting.add_instance("num.stream.threads=2", "group.instance.id=static")
        permit_internal_topics(counting, routes.to(1), describe)
        await_stable(counting, describe, 3)
        counting.send_and_wait("the first counts")
        kill_coordinator(3)
        kill_coordinator(2, first)
        counting.send_and_wait("counts with all nodes")


def cluster(suite):
    INSTALL["java"]()
    nodes = CombinedCluster([*SETTINGS, *SHORT_SESSIONS, "default.replication.factor=3", AUTHORIZER, "super.users=User:ANONYMOUS",
                             "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
                             *plain_users("USERS", "alice")])
    for node, port in zip(nodes.brokers.values(), free_ports(3)):
        node.settings = [one + ",USERS://127.0.0.1:%d" % port if one.startswith("listeners=") else one for one in node.settings]
        suite.adopt(node, "n%d" % node.node_id)
    with nodes:
        suite.test("exact counts while the coordinator is killed, alone and with an instance", count_in_cluster, suite, nodes)


# ---- groups in every state ----

def new_member(client, group, name, source="two", **more):
    """Kafka refuses a member with an endpoint while the source is missing."""
    repartition, changelog = group + "-by-repartition", internal_topic(group + "-sum-changelog", configs={"cleanup.policy": "compact"})
    parts = subtopology("0", [source], sinks=[repartition]), subtopology("1", [], [changelog], repartitions=[repartition], copartitioned=[([], [0])])
    return Member(client, group, name, topology(*parts, epoch=2), rebalanceTimeoutMs=3600000, rackId="east",
                  userEndpoint={"host": name, "port": 40000} if source == "two" else None, clientTags=key_values({"zone": name}), **more)


def commit(member, epoch=None):
    return member.client.commit(member.group, {("two", 0): 3, ("two", 1): 7}, epoch or member.epoch, member.id, version=9)


def working_member(client, group):
    member = new_member(client, group, "first")
    settle(member)
    assert commit(member) == 0
    return member


def create_input(client):
    client.find_coordinator("any")
    for topic, partitions in ("one", 1), ("two", 2):
        admin.create(client, topic, partitions=partitions)
        for partition in range(partitions):
            eventually(lambda: client.produce(topic, batch([b"v"] * 10), partition)[0] == 0, SECONDS)


# ---- kafka-streams-groups ----

def prepare_for_tool(port):
    """No group here leaves the assignor a choice."""
    with closing(StreamsClient(port, SECONDS)) as client:
        create_input(client)
        working_member(client, "busy")
        for group in "idle", "done", "kept":
            working_member(client, group).leave()
        new_member(client, "waiting", "first", "missing").beat()
        pair = [Member(client, "pair", name, topology(subtopology("0", ["one"], ["pair-sum-changelog"]))) for name in ("first", "second")]
        settle(pair[0])
        settle(*pair)
        assert client.commit("plain", {("two", 0): 1}) == 0


def tool(suite):
    comparisons.tools(suite, os.path.join(HERE, "streams_tool_calls.txt"), SETTINGS + NO_TIMERS, prepare_for_tool)


# ---- Apache Kafka and Penstock on one data directory ----

def in_order(value):
    if isinstance(value, dict):
        return {name: in_order(item) for name, item in value.items()}
    return sorted(map(in_order, value), key=repr) if isinstance(value, list) else value


def all_groups(client):
    listed = eventually(lambda: (found := ask(client, "ListGroups", 5, {}))["errorCode"] == 0 and found, SECONDS)["groups"]
    return {one["groupId"]: in_order(one | client.streams_describe(one["groupId"])) for one in listed}


def is_unconfigured(path, before, after):
    """Kafka derives the partition counts of a loaded group's internal topics only at the next heartbeat."""
    return ".topology." in path and path.endswith(".partitions") and 0 in (before, after)


def is_not_stored(path, before, after):
    """Neither broker writes the offsets that members report to its log."""
    return ".taskOffsets" in path or ".taskEndOffsets" in path


class StoredGroups:
    """One broker leaves these groups behind, and their members continue with the other broker."""

    def __init__(self, client, prefix):
        self.prefix = prefix
        self.stable = [working_member(client, prefix + "stable"), new_member(client, prefix + "stable", "second")]
        settle(*self.stable)
        self.moving = [working_member(client, prefix + "moving"), new_member(client, prefix + "moving", "second")]
        for member in reversed(self.moving):  # the first member has yet to confirm that it has given up tasks
            member.beat()
        self.alone = working_member(client, prefix + "alone")
        self.tasks_epoch = self.alone.epoch
        assert self.alone.beat(rackId="west")["memberEpoch"] > self.tasks_epoch
        self.waiting = new_member(client, prefix + "waiting", "first", prefix + "late")
        self.waiting.beat()
        self.static = [new_member(client, prefix + "static", name, instanceId=name) for name in ("first", "second")]
        settle(*self.static)
        assert self.static[0].stop()["errorCode"] == 0
        assert new_member(client, prefix + "static", "replaced", instanceId="first", processId="process-first").beat()["errorCode"] == 0
        assert self.static[1].stop()["errorCode"] == 0
        for name in "empty", "deleted", "deleted-later":
            working_member(client, prefix + name).leave()
        assert client.delete_group(prefix + "deleted") == 0

    def carry_on(self, client):
        for member in *self.stable, *self.moving, self.alone, self.waiting:
            member.client = client
        for member in *self.stable, self.moving[1], self.alone, self.waiting:
            epoch, response = member.epoch, member.beat()
            assert (response["errorCode"], response["memberEpoch"], response["activeTasks"]) == (0, epoch, None), (member.group, epoch, response)
        assert (commit(self.alone, self.tasks_epoch), commit(self.alone, self.tasks_epoch - 1)) == (0, STALE_MEMBER_EPOCH)
        assert new_member(client, self.prefix + "static", "third", instanceId="first").beat()["errorCode"] == UNRELEASED_INSTANCE_ID
        successor = new_member(client, self.prefix + "static", "successor", instanceId="second")
        assert successor.beat()["errorCode"] == 0 and successor.active == self.static[1].active
        settle(*self.moving)
        assert [len(member.active) for member in self.moving] == [2, 2]
        admin.create(client, self.prefix + "late")
        settle(self.waiting)
        assert client.committed(self.prefix + "empty") == {("two", 0): (3, ""), ("two", 1): (7, "")}
        working_member(client, self.prefix + "empty")  # its topology must equal the stored one
        assert client.delete_group(self.prefix + "deleted-later") == 0


def interchange(suite):
    """Both brokers use one port, so that the application keeps running."""
    INSTALL["java"]()
    settings = [*SETTINGS, *NO_TIMERS, "offsets.topic.num.partitions=1"]
    ours = suite.broker("broker", settings)
    kafka = Kafka(os.path.join(suite.scratch, "kafka"), settings, data=ours.dir)
    ours.fixed_port = kafka.port

    def hand_over(prefix, end, successor):
        with closing(StreamsClient(kafka.port, SECONDS)) as client:
            groups = StoredGroups(client, prefix)
            await_stable(counting, lambda: client.streams_describe("counts"), 2)
            before = all_groups(client)
        end()
        with closing(StreamsClient(successor.start().port, SECONDS)) as client:
            client.streams_describe("counts")  # waits until the groups are loaded
            changed = [found for found in differences(before, all_groups(client)) if not is_unconfigured(*found) and not is_not_stored(*found)]
            assert not changed, changed
            groups.carry_on(client)
            counting.send_and_wait("counts with the other broker")

    with closing(StreamsClient(ours.start().port, SECONDS)) as client:
        create_input(client)
    try:
        with Counting(suite, "127.0.0.1:%d" % kafka.port, "exactly_once_v2", [NEW_PROTOCOL]) as counting:
            counting.add_instance("num.stream.threads=2")
            plan = [("an application counts with Penstock", counting.send_and_wait, "the first counts"),
                    ("Penstock stops, and Kafka continues its groups", hand_over, "a-", ours.stop, kafka),
                    ("Kafka is killed, and Penstock continues its groups", hand_over, "b-", kafka.kill, ours),
                    ("Penstock is killed, and Kafka continues its groups", hand_over, "c-", ours.kill, kafka),
                    ("Kafka stops, and Penstock continues its groups", hand_over, "d-", kafka.stop_cleanly, ours)]
            all(suite.test(*step) for step in plan)
    finally:
        kafka.stop()

#!/usr/bin/env -S PYTHONPATH=. python3
"""Two teams on three combined nodes with SASL and ACLs: alice does the worst that the limits allow, and bob's work must go on.

Everything that bob does has to end within PATIENCE_SECONDS, which suits a busy machine. tests/bench/two_teams.py reports how
long he waits. As root, the nodes believe that they have 256 MB."""
import collections
import contextlib
import functools
import http.client
import itertools
import json
import statistics
import threading
import time
from collections.abc import Callable, Iterator

from tests.cluster.combined import CombinedCluster, CombinedNode
from tests.cluster.nodes import eventually
from tests.harness.admin import GROUP, alter
from tests.harness.batches import batch, parse_records
from tests.harness.client import Client, Closed, new_topic
from tests.harness.file_systems import Unavailable, limit_memory
from tests.harness.http_api import AUTHORIZER, next_line
from tests.harness.messages import ask
from tests.harness.penstock import is_sanitized, run
from tests.harness.permissions import acl_filter
from tests.harness.pipelines import batches_request, lookup_request
from tests.harness.relaying import at, now_ms, send, values
from tests.harness.scram_client import scram
from tests.harness.share_client import ACCEPT, Member, find_share_coordinator, records_batch, state_call, topic_id
from tests.harness.teams import SLOW_SEARCH, SLOW_VALUE, grant, log_in, packed

PATIENCE_SECONDS = 20
SETUP_SECONDS = 120
ROUNDS = 5
MB = 1 << 20
SHARE_SESSIONS, FETCH_SESSIONS = 200, 20
TOPIC_AUTHORIZATION_FAILED, POLICY_VIOLATION, SESSION_LIMIT = 29, 44, 133
ALICE, BOB = "alice:secret", "bob:secret"
LOGIN = ('org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="secret" '
         'user_node="secret" user_admin="secret";')
SETTINGS = [
    "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,USERS:SASL_PLAINTEXT", "inter.broker.listener.name=USERS",
    "sasl.mechanism.controller.protocol=PLAIN", "sasl.mechanism.inter.broker.protocol=PLAIN", "sasl.enabled.mechanisms=PLAIN",
    "listener.name.users.sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512",
    "listener.name.controller.plain.sasl.jaas.config=" + LOGIN, "listener.name.users.plain.sasl.jaas.config=" + LOGIN,
    AUTHORIZER, "super.users=User:node;User:admin", "penstock.http.listener=http://127.0.0.1:0",
    "group.share.max.share.sessions=%d" % SHARE_SESSIONS, "max.incremental.fetch.session.cache.slots=%d" % FETCH_SESSIONS,
    "share.coordinator.write.timeout.ms=60000", "broker.session.timeout.ms=60000",
    "controller.quorum.fetch.timeout.ms=60000", "controller.quorum.request.timeout.ms=30000"]  # a busy machine causes no election

numbers = itertools.count()
held: list[object] = []  # alice's connections, which stay open
waits_ms: dict[str, list[float]] = {}  # bob's, for the benchmark


class Node(CombinedNode):
    login = "admin:secret"

    def __init__(self, cluster: CombinedCluster, node_id: int) -> None:
        super().__init__(cluster, node_id, SETTINGS)
        self.settings.append("listeners=USERS://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d" % (self.port, cluster.ports[node_id]))

    def client_of(self, user: str) -> Client:
        def exchange(token: bytes) -> bytes:
            response = ask(client, "SaslAuthenticate", 1, {"authBytes": token})
            if response["errorCode"]:
                raise PermissionError(response["errorMessage"])
            return response["authBytes"]

        client = Client(self.port, SETUP_SECONDS)
        ask(client, "SaslHandshake", 1, {"mechanism": "SCRAM-SHA-512"})
        assert scram(exchange, "SCRAM-SHA-512", user, "secret")
        return client

    def open_console(self, user: str) -> http.client.HTTPResponse:
        return self.send("/api/v1/session", "POST", {"Content-Type": "application/json", "X-Requested-With": "test"},
                         body=json.dumps({"user": user, "password": "secret"}))


class Stopwatch:
    """Collects durations by name, and fails at one that exceeds PATIENCE_SECONDS."""

    def __init__(self) -> None:
        self.ms: dict[str, list[float]] = collections.defaultdict(list)

    def add(self, name: str, ms: float) -> None:
        self.ms[name].append(ms)
        assert ms < PATIENCE_SECONDS * 1000, "%s took %.0f ms" % (name, ms)

    @contextlib.contextmanager
    def measure(self, name: str) -> Iterator[None]:
        began = time.monotonic()
        yield
        self.add(name, (time.monotonic() - began) * 1000)

    def show(self) -> None:
        for name, all_ms in self.ms.items():
            print("    %-32s median %6.0f ms, longest %6.0f ms" % (name, statistics.median(all_ms), max(all_ms)), flush=True)


def create(user: dict[int, Client], leader: int, names: list[str], settings: dict[str, str] | None = None, replicas: int = 1) -> None:
    """Returns once the leader serves the last topic to this user, and all nodes know it."""
    brokers = [(leader + index - 1) % 3 + 1 for index in range(replicas)]
    topics = [new_topic(name, [brokers], (settings or {}).items()) for name in names]
    results = ask(user[leader], "CreateTopics", 4, {"timeoutMs": 60000, "topics": topics})["topics"]
    assert not any(result["errorCode"] for result in results), results
    eventually(lambda: user[leader].list_offset(names[-1], -1)[0] == 0, SETUP_SECONDS, names[-1])
    eventually(lambda: all(node.ask("GET", "/topics/%s/settings" % names[-1])[0] == 200 for node in nodes.values()), SETUP_SECONDS, names[-1])


def produce(client: Client, topic: str, data: bytes) -> None:
    assert client.produce(topic, data)[0] == 0


def start_share_group(user: dict[int, Client], name: str) -> list[tuple[str, int]]:
    """The group reads the topic of the same name, and gets only records with the tag "a"."""
    def is_initialized() -> bool:
        found = find_share_coordinator(admin[1], name, partition)
        assert found["errorCode"] == 0, found
        return state_call(admin[found["nodeId"]], "InitializeShareGroupState", name, partition, stateEpoch=1, startOffset=0)["errorCode"] == 0

    assert alter(user[1], GROUP, name, {"penstock.share.filter": "tag:a"})[0] == 0
    create(user, 1, [name])
    partition = (topic_id(user[1], name), 0)
    eventually(is_initialized, SETUP_SECONDS)
    return [partition]


def open_fetch_session(client: Client, topic: str) -> int:
    """Returns the session's id, or 0 if it has got none."""
    return ask(client, "Fetch", 12, {"replicaId": -1, "sessionId": 0, "sessionEpoch": 0, "maxBytes": 1, "topics": [
        {"topic": topic, "partitions": [{"partition": 0, "fetchOffset": client.list_offset(topic, -1)[2]}]}]})["sessionId"]


# ---- what bob does ----

def await_due_record(watch: Stopwatch, name: str, waiting: str, target: str, reader: Client) -> None:
    offset, due_ms = reader.list_offset(target, -1)[2], now_ms() + 50
    send(bob[1], waiting, [at(b"due", due_ms)])
    due_ms = max(due_ms, now_ms())
    data = reader.fetch(target, offset, max_wait=PATIENCE_SECONDS * 1000)[2]
    watch.add(name, now_ms() - due_ms)
    assert values(parse_records(data)[0]) == [b"due"]


def bob_works_once(watch: Stopwatch) -> None:
    number, node = next(numbers), nodes[1]
    await_due_record(watch, "due record", "b.later", "b.due", bob[1])
    await_due_record(watch, "due record on another broker", "b.later.far", "b.due.far", bob[2])
    produce(bob[1], "b.jobs", records_batch([(None, b"job", {"tag": b"a"})]))
    member = Member(bob[1], "b.jobs", jobs, str(number))
    with watch.measure("share fetch"):
        assert [one.record.offset for one in member.take()] == [number]
    with watch.measure("acknowledgement"):
        assert member.ack((number, number, ACCEPT)) == 0
    member.close()
    with watch.measure("produce to three replicas"):
        produce(bob[1], "b.orders", batch([b"order %d." % number]))
    with watch.measure("search"):
        assert node.get("/topics/b.orders/records?from=oldest&value=order%%20%d." % number, login=BOB)[-1]["end"]["found"] == 1
    with watch.measure("search in a record of 8 MB"):
        assert node.get("/topics/b.large/records?from=oldest&max_bytes=10", login=BOB)[-1]["end"]["found"] == 1
    with watch.measure("login"):
        node.client_of("bob").close()
        assert node.open_console("bob").status < 300
    with watch.measure("new setting"):
        assert alter(bob[number % 3 + 1], GROUP, "b.%d" % number, {"penstock.share.order": "key"})[0] == 0
    with watch.measure("readiness"):
        assert [one.send("/health/ready").status for one in nodes.values()] == [200] * 3


def bob_works(rounds: int = ROUNDS) -> Stopwatch:
    watch = Stopwatch()
    try:
        for _ in range(rounds):
            bob_works_once(watch)
    finally:
        watch.show()
    return watch


# ---- what alice does ----

def fill_shared_tables() -> None:
    def add_settings() -> set[int]:
        return {one["errorCode"] for one in ask(alice[1], "IncrementalAlterConfigs", 1, {"resources": [
            {"resourceType": GROUP, "resourceName": "a.%d" % next(groups), "configs": [{"name": "penstock.share.order", "value": "key"}]}
            for _ in range(1000)]})["responses"]}

    groups = itertools.count()
    eventually(lambda: POLICY_VIOLATION in add_settings(), 3 * SETUP_SECONDS, "the end of her room for settings")
    assert [open_fetch_session(alice[1], "a.heavy") for _ in range(FETCH_SESSIONS + 1)][-1] == 0
    assert all(nodes[1].open_console("alice").status < 300 for _ in range(20))
    while (follower := nodes[1].send("/api/v1/topics/a.due/records?follow=1&value=none", login=ALICE)).status == 200:
        held.append(follower)
    assert follower.status == 429
    fill_share_sessions()


def fill_share_sessions() -> None:
    members = [Member(alice[1], "a.idle", [], str(number)) for number in range(SHARE_SESSIONS)]
    for member in members:
        member.fetch()
    assert members[-1].error == SESSION_LIMIT


def leave_downloads_unread() -> None:
    """Together they need nearly all of the budget of 64 MB."""
    for offset in (0, 1, 1, 1, 1):
        held.append(eventually(lambda offset=offset: (one := nodes[1].send(
            "/api/v1/topics/a.keys/records/0/%d/%s" % (offset, "value" if offset else "key"), login=ALICE)).status == 200 and one, SETUP_SECONDS))


def start_slow_search() -> None:
    held.append(nodes[1].send("/api/v1" + SLOW_SEARCH.format("a.documents"), login=ALICE))
    assert held[-1].status == 200


@contextlib.contextmanager
def repeating(action: Callable[[], object], stop: threading.Event | None = None) -> Iterator[None]:
    def repeat() -> None:
        try:
            while not stop.is_set():
                action()
        except Exception as error:
            errors.append(error)

    stop, errors, thread = stop or threading.Event(), [], threading.Thread(target=repeat, daemon=True)
    thread.start()
    try:
        yield
    finally:
        stop.set()
    thread.join()
    assert not errors, errors


# ---- the stages ----

def the_teams_move_in() -> None:
    for user in ("alice", "bob"):
        assert nodes[1].ask("POST", "/users", {"name": user, "password": "secret"})[0] == 201
        grant(admin[1], user, "ALL Topic %s." % user[0], "ALL Group %s." % user[0])
    create(admin, 1, ["last.change"])  # all nodes know the users once they know this topic
    for node_id, node in nodes.items():
        alice[node_id], bob[node_id] = node.client_of("alice"), node.client_of("bob")
    create(bob, 1, ["b.due", "b.large"])
    create(bob, 1, ["b.orders"], replicas=3)
    create(bob, 2, ["b.due.far"])
    create(bob, 1, ["b.later"], {"penstock.deliver.to": "b.due"})
    create(bob, 1, ["b.later.far"], {"penstock.deliver.to": "b.due.far"})
    produce(bob[1], "b.large", packed(1, bytes(8 * MB)))
    for user, rate in (("alice", 1 << 30), (None, 10000)):
        assert nodes[1].ask("PATCH", "/quotas", {"entity": {"user": user}, "set": {"producer_byte_rate": rate}})[0] == 204
    jobs.extend(start_share_group(bob, "b.jobs"))
    eventually(lambda: all(node.send("/health/ready").status == 200 for node in nodes.values()), 120, "the first readiness of all nodes")
    bob_works(2)


def bob_does_not_notice_what_alice_does() -> None:
    filtered = Member(nodes[1].client_of("alice"), "a.heavy", start_share_group(alice, "a.heavy"))
    create(alice, 1, ["a.documents", "a.keys"])
    create(alice, 2, ["a.due"])
    create(alice, 1, ["a.later"], {"penstock.deliver.to": "a.due"})
    produce(alice[1], "a.documents", packed(100, SLOW_VALUE))
    for one in (packed(1, b"", bytes(40 * MB)), packed(1, bytes(50 * MB), bytes(4 * MB))):
        produce(alice[1], "a.keys", one)
    copies = ["a.copy.%d" % index for index in range(80)]
    for leader, names in ((1, copies[:60]), (2, copies[60:])):
        create(alice, leader, names, {"penstock.copy.of": "a.heavy", "penstock.copy.filter": "tag:none"})
    filtered.fetch()  # opens the session while there is room
    fill_shared_tables()
    for _ in range(10):
        produce(alice[1], "a.heavy", HEAVY)
    leave_downloads_unread()
    for _ in range(8):
        start_slow_search()
    produce(alice[1], "a.later", packed(200, bytes(100000), timestamp=1))
    assert open_fetch_session(bob[1], "b.orders") != 0
    with repeating(lambda: filtered.fetch(wait_ms=500)):
        watch = bob_works()
    assert nodes[1].get("/topics/" + copies[0])["copy"]["lag"] != 0, "her copies have ended before his work"
    for name in ("due record", "due record on another broker", "share fetch", "search"):
        waits_ms[name] = watch.ms[name]


def bob_does_not_wait_for_her_large_batches() -> None:
    """She has more such requests in progress than the broker has workers."""
    watch, stop = Stopwatch(), threading.Event()
    create(alice, 1, ["a.checked"])
    for user, topic in ((alice, "a.recompressed"), (bob, "b.recompressed")):
        create(user, 1, [topic], {"compression.type": "zstd"})
    loads = [("Produce", 12, batches_request("a.checked", [HEAVY] * 2)), ("Produce", 12, batches_request("a.recompressed", [HEAVY])),
             ("ListOffsets", 7, lookup_request("a.keys", 5))]
    with contextlib.ExitStack() as running:
        for load in loads * 4:
            running.enter_context(repeating(functools.partial(ask, nodes[1].client_of("alice"), *load), stop))
        eventually(lambda: alice[1].list_offset("a.checked", -1)[2] > 0, SETUP_SECONDS)
        for _ in range(ROUNDS):
            with watch.measure("produce beside her batches"):
                produce(bob[1], "b.orders", batch([b"beside"]))
            with watch.measure("produce with recompression"):
                produce(bob[1], "b.recompressed", batch([b"beside"]))
            with watch.measure("search by time"):
                assert bob[1].list_offset("b.orders", 0)[2] == 0
        stop.set()
    watch.show()
    waits_ms.update(watch.ms)


def her_access_ends_at_once_although_she_deletes_a_topic_under_a_search() -> None:
    def is_locked_out(node_id: int) -> bool:
        with contextlib.suppress(Closed, ConnectionError):
            assert alice[node_id].fetch("a.heavy", 0)[0] == TOPIC_AUTHORIZATION_FAILED
        with contextlib.suppress(PermissionError):
            nodes[node_id].client_of("alice")
            return False
        return nodes[node_id].ask("GET", "/topics", login=ALICE)[0] == 401

    watch = Stopwatch()
    start_slow_search()
    follower = nodes[3].send("/api/v1/topics/a.due/records?follow=1&value=none", login=ALICE)
    with watch.measure("deletion of her topic"):
        assert alice[1].delete_topic("a.documents") == 0
    with watch.measure("end of her access"):
        ask(admin[1], "DeleteAcls", 3, {"filters": [acl_filter(None) | {"principalFilter": "User:alice"}]})
        assert nodes[2].ask("DELETE", "/users/alice")[0] == 204
        eventually(lambda: all(map(is_locked_out, nodes)), PATIENCE_SECONDS)
        assert next_line(follower, "end")["end"]["reason"] == "denied"
    watch.show()
    bob_works(1)


def no_broker_has_fallen_behind_or_exceeded_its_memory() -> None:
    peaks_mb = [node.peak_rss_kb() >> 10 for node in nodes.values()]
    print("    peak memory: %s MB of %d" % (peaks_mb, memory_mb))
    assert max(peaks_mb) < memory_mb or is_sanitized()
    assert not [node.log for node in nodes.values() if " control.behind " in node.text()]


def bob_sees_only_his_own_partitions_with_problems() -> None:
    def topics(login: str) -> set[str]:
        return {one["topic"] for one in nodes[1].get("/cluster/partitions?find=.offline", login=login)["partitions"]}

    create(admin, 3, ["a.offline", "b.offline"])
    nodes[3].stop()
    eventually(lambda: topics(Node.login) == {"a.offline", "b.offline"}, SETUP_SECONDS)
    assert topics(BOB) == {"b.offline"}


def run_scenario() -> None:
    global HEAVY, admin, alice, bob, cluster, jobs, memory_mb, nodes
    try:
        limit_memory(256 * MB)
        memory_mb = 256
    except Unavailable:
        memory_mb = 1024  # the largest budget
    HEAVY = packed(1000, bytes(100000))
    cluster = CombinedCluster()
    nodes = cluster.brokers = {node_id: Node(cluster, node_id) for node_id in cluster.ports}
    with cluster:
        admin, alice, bob, jobs = {node_id: log_in(node.port, "admin") for node_id, node in nodes.items()}, {}, {}, []
        run(the_teams_move_in, bob_does_not_notice_what_alice_does, bob_does_not_wait_for_her_large_batches,
            her_access_ends_at_once_although_she_deletes_a_topic_under_a_search, no_broker_has_fallen_behind_or_exceeded_its_memory,
            bob_sees_only_his_own_partitions_with_problems)


if __name__ == "__main__":
    run_scenario()

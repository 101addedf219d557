#!/usr/bin/env -S PYTHONPATH=. python3
"""The JSON API of any broker shows the groups, records and sizes of the whole cluster, with the caller's permissions."""
import functools
import glob
import os
import signal
import subprocess

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.harness.batches import batch
from tests.harness.client import Client, new_topic
from tests.harness.consumer_protocol import ConsumerClient
from tests.harness.groups import GroupClient, encode_assignment, encode_subscription
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run
from tests.harness.transactions import Producer

SECURITY = [AUTHORIZER, "super.users=User:ANONYMOUS;User:root"]  # the nodes use PLAINTEXT
GROUPS = ["g%d" % i for i in range(4)]  # one for each partition of __consumer_offsets
READER = "reader:secret"


def brokers() -> list[Broker]:
    return list(cluster.brokers.values())


def coordinator(name: str, kind: int = 0) -> Broker:
    def find() -> Broker | None:
        found = ask(brokers()[0].client(), "FindCoordinator", 4, {"keyType": kind, "coordinatorKeys": [name]})
        return cluster.brokers.get(found["coordinators"][0]["nodeId"])
    return eventually(find, 120)


def create(topic: str, leaders: list[int]) -> None:
    """Each partition has one replica."""
    request = {"timeoutMs": 60000, "topics": [new_topic(topic, [[leader] for leader in leaders])]}
    assert ask(brokers()[0].client(), "CreateTopics", 7, request)["topics"][0]["errorCode"] == 0
    for broker in brokers():
        eventually(lambda broker=broker: broker.get("/topics/" + topic)["records_at_most"] == 0, 120)


def search(broker: Broker, topic: str, query: str) -> list[str]:
    lines = broker.get("/topics/%s/records?%s" % (topic, query))
    assert lines[-1]["end"]["partitions_left_out"] == 0, lines
    return [line["record"]["value"]["text"] for line in lines if "record" in line]


def fill() -> None:
    create("open", [1, 2, 3])
    create("closed", [1])
    for partition, leader in enumerate(brokers()):
        for i in range(3):
            data = batch([b"p%d-%d" % (partition, i)], timestamp=1000 * (i + 1) + partition, keys=[b"key%d" % i])
            assert leader.client().produce("open", data, partition)[0] == 0
    assert brokers()[0].client().produce("closed", batch([b"secret"]))[0] == 0
    for group in GROUPS:
        assert GroupClient(coordinator(group).port).commit(group, {("open", 0): 1, ("closed", 0): 0}) == 0
    assert len({coordinator(group) for group in GROUPS}) == 3
    brokers()[0].cli("acls", "allow", "reader", "read", "topic", "open")
    brokers()[0].cli("acls", "allow", "reader", "read", "group", "g1")
    for broker in brokers():
        eventually(lambda broker=broker: broker.get("/groups/g1", login=READER), 120)


def every_broker_shows_all_sizes() -> None:
    size = len(batch([b"p0-0"], keys=[b"key0"])) * 3
    for broker in brokers():
        topic = broker.get("/topics/open")
        assert (topic["bytes"], topic["records_at_most"], topic["written_ms"], topic["replication_factor"]) == (3 * size, 9, 3002, 1), topic
        assert topic["end_offsets_total"] == 9 and broker.get("/topics/closed")["cleanup"] == "delete"
        for order in ("-bytes", "-records"):
            assert [one["name"] for one in broker.get("/topics?sort=" + order)["topics"]] == ["open", "closed"]
        assert [(one["start"], one["end"], one["bytes"]) for one in broker.get("/topics/open/partitions")["partitions"]] == [(0, 3, size)] * 3
        assert all(one["bytes"] >= size for one in broker.get("/cluster")["brokers"])


def every_broker_shows_all_records() -> None:
    for broker in brokers():
        assert search(broker, "open", "limit=4") == ["p2-2", "p1-2", "p0-2", "p2-1"]
        assert sorted(search(broker, "open", "from=t2001")) == ["p0-2", "p1-1", "p1-2", "p2-1", "p2-2"]
        for partition in range(3):
            record = broker.get("/topics/open/records/%d/1" % partition)
            assert (record["value"]["text"], record["previous"], record["next"]) == ("p%d-1" % partition, 0, 2), record
            status, problem = broker.ask("GET", "/topics/open/records/%d/7" % partition)
            assert status == 404 and "yet" in problem["detail"], problem


def every_broker_finds_records_by_key() -> None:
    brokers()[0].cli("configs", "set", "-t", "open", "penstock.index=key")
    for broker in brokers():
        eventually(lambda broker=broker: [record["value"]["text"] for record in broker.get("/topics/open/find?key=key1", login=READER)["records"]]
                   == ["p0-1", "p1-1", "p2-1"], 120)
        assert broker.ask("GET", "/topics/closed/find?key=k", login=READER)[0] == 403
    command = [os.path.join(BUILD, "penstock"), "find", "open", "key2", "-b", cluster.bootstrap()]
    assert subprocess.check_output(command, text=True, timeout=120) == "0\t2\tp0-2\n1\t2\tp1-2\n2\t2\tp2-2\n"


def followers_have_the_index_when_they_become_leaders() -> None:
    assert brokers()[0].client().create_topic("copied", 1, [("penstock.index", "key")], 3)[0] == 0
    leader = cluster.brokers[eventually(lambda: brokers()[0].get("/topics/copied/partitions")["partitions"][0]["leader"], 120)]
    eventually(lambda: leader.client().produce("copied", batch([b"v"]))[0] == 0, 120)
    others = [broker for broker in brokers() if broker is not leader]
    eventually(lambda: all(glob.glob(broker.dir + "/copied-0/*.keyindex") for broker in others), 120)
    leader.stop()
    for broker in others:
        eventually(lambda broker=broker: len(broker.get("/topics/copied/find?key=k")["records"]) == 1, 120)


def transactions_and_deletions_look_the_same_everywhere() -> None:
    owner = coordinator("t", 1)
    create("txn", [owner.node_id])
    producer = Producer(owner.client(), "t")
    for value, commits in ((b"deleted", True), (b"aborted", False), (b"committed", True), (b"pending", None)):
        eventually(lambda value=value: producer.send("txn", [value])[0] == 0, 120)
        assert commits is None or producer.end(commits) == 0
    assert owner.ask("DELETE", "/topics/txn/records", {"before": {"0": 2}})[0] == 200
    for broker in brokers():
        assert search(broker, "txn", "from=oldest") == ["committed"]
        assert search(broker, "txn", "from=oldest&isolation=read_uncommitted") == ["aborted", "committed", "pending"]
        for offset, word in ((0, "deleted"), (2, "aborted"), (6, "open transaction")):
            assert word in broker.ask("GET", "/topics/txn/records/0/%d" % offset)[1]["detail"], (broker.node_id, offset)


def every_broker_shows_all_groups() -> None:
    client = GroupClient(coordinator("g0").port)
    _, generation, _, _, member, _ = client.join("g0", offers=[("range", encode_subscription(["open"]))], session=600000)
    assignment = encode_assignment({"open": [0, 1]})
    assert client.sync("g0", generation, member, {member: assignment})[0] == 0
    for broker in brokers():
        listed = broker.get("/groups?sort=-lag")
        found = {one["group"]: (one["members"], one["lag_records"], one["uncommitted_records"]) for one in listed["groups"]}
        assert listed["complete"] and found == {"g0": (1, 2, 3), **{group: (0, 3, 6) for group in GROUPS[1:]}}, listed
        assert [one["member"] for one in broker.get("/groups/g0/offsets")["partitions"]] == [None, member, member]
        assert broker.get("/overview")["groups"] == 4 and broker.ask("GET", "/groups/none")[0] == 404


def the_callers_permissions_hold_on_every_broker() -> None:
    for broker in brokers():
        assert [one["group"] for one in broker.get("/groups", login=READER)["groups"]] == ["g1"]
        assert [one["topic"] for one in broker.get("/groups/g1/offsets", login=READER)["partitions"]] == ["open"] * 3
        assert broker.get("/topics/open/records/2/0", login=READER)
        for method, path in (("GET", "/groups/g2"), ("GET", "/groups/g2/offsets"), ("DELETE", "/groups/g1"), ("GET", "/topics/closed/records"),
                             ("GET", "/topics/closed/records/0/0"), ("GET", "/topics/closed")):
            assert broker.ask(method, path, login=READER)[0] == 403, (broker.node_id, path)
        assert broker.ask("DELETE", "/groups/g1/offsets", {"topic": "open"}, login=READER)[0] == 403


def a_group_that_reads_a_hidden_topic_is_refused_by_every_broker() -> None:
    client = ConsumerClient(coordinator("new").port)
    state = client.beat("new", "member", 0, rebalance_ms=60000, names=["closed"], owned=[])
    eventually(lambda: state["assignment"] or state.update(client.beat("new", "member", state["epoch"])), 120)
    brokers()[0].cli("acls", "allow", "reader", "describe", "group", "new")
    for broker in brokers():
        assert broker.get("/groups/new")["members"][0]["partitions"] == 1
        eventually(lambda broker=broker: broker.ask("GET", "/groups/new", login=READER)[1]["code"] == "TOPIC_AUTHORIZATION_FAILED", 120)


def any_broker_changes_a_group_and_logs_the_user() -> None:
    other = next(broker for broker in brokers() if broker is not coordinator("g1"))
    reset = {"to": "latest", "topics": {"open": [0]}}
    plan = other.ask("POST", "/groups/g1/offsets", reset, login=READER)[1]
    assert other.ask("POST", "/groups/g1/offsets", {**reset, "execute": True, "digest": plan["digest"]}, login=READER)[0] == 200
    assert GroupClient(coordinator("g1").port).committed("g1")["open", 0][0] == 3
    assert 'http.forwarded principal="User:reader"' in other.text()
    assert other.ask("DELETE", "/groups/g1")[0] == 204 and coordinator("g1").ask("GET", "/groups/g1")[0] == 404


def any_broker_produces_and_deletes_records_for_those_who_may() -> None:
    create("edited", [1, 2, 3, 2])
    first = brokers()[0]
    first.cli("acls", "allow", "reader", "read", "topic", "edited")
    eventually(lambda: first.get("/topics/edited", login=READER), 120)
    for partition in range(4):
        record = {"partition": partition, "value": {"text": "v%d" % partition}}
        assert first.ask("POST", "/topics/edited/records", record, login=READER)[0] == 403
        assert [first.ask("POST", "/topics/edited/records", record)[1]["offset"] for _ in range(2)] == [0, 1]
    assert first.ask("DELETE", "/topics/edited/records", {"before": {"1": 1}}, login=READER)[0] == 403
    starts = first.ask("DELETE", "/topics/edited/records", {"before": {"1": 1, "0": 2, "2": 2, "3": 1}})[1]["partitions"]
    assert {one["partition"]: one["start"] for one in starts} == {0: 2, 1: 1, 2: 2, 3: 1}
    assert sorted(search(first, "edited", "from=oldest")) == ["v1", "v3"]
    assert first.ask("DELETE", "/topics/edited/records", {"before": {"2": 9}})[1]["code"] == "OFFSET_OUT_OF_RANGE"
    assert 'http.forwarded principal="User:root"' in first.text()

    first.cli("acls", "allow", "reader", "write", "topic", "edited")
    first.cli("quotas", "set", "-u", "reader", "producer_byte_rate=1")
    large = {"partition": 1, "value": {"text": "v" * 10000}}
    eventually(lambda: first.ask("POST", "/topics/edited/records", large, login=READER)[0] == 429, 120)


def default_quotas_spare_the_brokers_requests_and_no_users() -> None:
    def throttle_ms(client: Client, client_id: str) -> int:
        client.frame = functools.partial(Client.frame, client, client=client_id)
        data = [{"name": "rationed", "partitionData": [{"index": 0, "records": batch([b"x" * 50000])}]}]
        response = ask(client, "Produce", 9, {"acks": 1, "timeoutMs": 30000, "topicData": data})
        assert response["responses"][0]["partitionResponses"][0]["errorCode"] == 0, response
        return response["throttleTimeMs"]

    def log_in(port: int, user: str) -> Client:
        client = Client(port)
        assert ask(client, "SaslHandshake", 1, {"mechanism": "PLAIN"})["errorCode"] == 0
        assert ask(client, "SaslAuthenticate", 2, {"authBytes": b"\0%s\0secret" % user.encode()})["errorCode"] == 0
        return client

    first, second = brokers()[:2]
    for topic, leader in (("rationed", 2), ("rationed.later", 1), ("rationed.copy", 1)):
        create(topic, [leader])
    first.cli("configs", "set", "-t", "rationed.later", "penstock.deliver.to=rationed")
    first.cli("configs", "set", "-t", "rationed.copy", "penstock.copy.of=rationed")
    first.cli("quotas", "set", "-c", "*", "producer_byte_rate=1", "consumer_byte_rate=1")
    first.cli("quotas", "set", "-c", "console", "producer_byte_rate=100000000", "consumer_byte_rate=100000000")
    eventually(lambda: throttle_ms(second.client(), "other") > 0, 120)
    assert throttle_ms(log_in(second.inner_port, "root"), "penstock-1") > 0  # not the inter-broker listener
    for i in range(3):  # a throttled connection would be muted for an hour after the first
        value = "%d" % i * 50000
        for topic in ("rationed", "rationed.later"):
            assert "offset" in first.ask("POST", "/topics/%s/records" % topic, {"value": {"text": value}})[1]
        for topic in ("rationed", "rationed.copy"):
            eventually(lambda topic=topic, value=value: sum(value.startswith(one) for one in search(first, topic, "limit=2")) == 2, 60)
    for name in ("*", "console"):
        first.cli("quotas", "delete", "-c", name, "producer_byte_rate", "consumer_byte_rate")


def looking_at_groups_adds_no_errors() -> None:
    """A broker asks the coordinator at once, with the request for the group's protocol."""
    def count_errors() -> list[int]:
        return [sum(one["count"] for one in broker.get("/errors")["totals"] if one["error"] in ("NOT_COORDINATOR", "GROUP_ID_NOT_FOUND"))
                for broker in brokers()]

    before = count_errors()
    for broker in brokers():
        assert {one["protocol"] for one in broker.get("/groups")["groups"]} == {"classic", "consumer"}
        assert [broker.get("/groups/" + group)["protocol"] for group in ("g0", "new")] == ["classic", "consumer"]
    assert count_errors() == before


def a_broker_whose_acls_may_be_outdated_does_not_act_at_other_brokers() -> None:
    create("guarded", [2])
    first, record = brokers()[0], {"partition": 0, "value": {"text": "v"}}
    eventually(lambda: "offset" in first.ask("POST", "/topics/guarded/records", record)[1], 120)
    create("guarded.later", [2])
    first.cli("configs", "set", "-t", "guarded.later", "penstock.deliver.to=guarded")
    eventually(lambda: (first.get("/topics/guarded.later")["delivery"] or {}).get("waiting") == 0, 120)
    cluster.controllers[0].signal(signal.SIGSTOP)
    eventually(lambda: "ACLs may be outdated" in first.ask("POST", "/topics/guarded/records", record)[1].get("detail", ""), 60)
    assert first.get("/topics/open/records")[-1]["end"]["partitions_left_out"] == 2 and not first.get("/groups")["complete"]
    assert first.ask("GET", "/topics/guarded/records")[0] == 503
    assert [first.get("/topics/guarded")[name] for name in ("bytes", "end_offsets_total")] == [None, None]
    assert [one["bytes"] is None for one in first.get("/cluster")["brokers"]] == [False, True, True]
    delivery = first.get("/topics/guarded.later")["delivery"]
    assert delivery["waiting"] is None and "ACLs may be outdated" in delivery["problem"], delivery
    status, refusal = first.ask("GET", "/topics/guarded.later/scheduled")[:2]
    assert (status, refusal["code"]) == (503, "NETWORK_EXCEPTION"), refusal  # nothing was sent, so nothing has timed out
    assert first.get("/topics/open/find?key=key1")["error"] == "NETWORK_EXCEPTION"
    cluster.controllers[0].signal(signal.SIGCONT)
    eventually(lambda: all("offset" in broker.ask("POST", "/topics/guarded/records", record)[1] for broker in brokers()), 120)


def what_a_silent_broker_has_is_unknown_and_not_zero() -> None:
    silent = coordinator("g2")
    other = next(broker for broker in brokers() if broker is not silent)
    silent.process.send_signal(signal.SIGSTOP)
    assert not other.get("/groups")["complete"] and other.ask("GET", "/groups/g2")[0] == 503
    assert [other.get("/topics/open")[name] for name in ("bytes", "end_offsets_total")] == [None, None]
    assert other.get("/topics/open/records")[-1]["end"]["partitions_left_out"] == 1
    assert other.get("/topics/open/find?key=key1")["partitions_left_out"] == 1
    silent.process.send_signal(signal.SIGCONT)


if __name__ == "__main__":
    cluster = Cluster(session_ms=600000)  # a stopped broker stays the leader
    cluster.controllers[0].configure(SECURITY)
    with cluster:
        for node_id in (1, 2, 3):
            node = cluster.add(node_id, [*SECURITY, *plain_users("USERS", "root", "reader")], login="root:secret")
            node.settings += ["listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (node.fixed_port, node.inner_port),
                              "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
                              "penstock.http.listener=http://127.0.0.1:0", "penstock.http.auth.listener=USERS", "log.retention.ms=-1"]
            node.start()
        run(fill, every_broker_shows_all_sizes, every_broker_shows_all_records, transactions_and_deletions_look_the_same_everywhere,
            every_broker_shows_all_groups, the_callers_permissions_hold_on_every_broker, any_broker_changes_a_group_and_logs_the_user,
            a_group_that_reads_a_hidden_topic_is_refused_by_every_broker, looking_at_groups_adds_no_errors,
            any_broker_produces_and_deletes_records_for_those_who_may, every_broker_finds_records_by_key,
            default_quotas_spare_the_brokers_requests_and_no_users,
            a_broker_whose_acls_may_be_outdated_does_not_act_at_other_brokers, what_a_silent_broker_has_is_unknown_and_not_zero,
            followers_have_the_index_when_they_become_leaders)

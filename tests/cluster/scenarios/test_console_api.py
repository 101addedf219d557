#!/usr/bin/env -S PYTHONPATH=. python3
"""Every broker of a cluster serves the same users, ACLs, quotas, transactions and topic charts, with the caller's permissions."""
from tests.cluster.nodes import Broker, Cluster, eventually
from tests.harness.batches import batch
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.transactions import Producer, read_committed

SUPER_USERS = "super.users=User:ANONYMOUS;User:root"
ROOT_USER, EVE = "root:secret", "eve:secret"


def start_brokers(cluster: Cluster) -> list[Broker]:
    for node_id in (1, 2, 3):
        node = cluster.add(node_id, [
            "penstock.http.listener=http://127.0.0.1:0", AUTHORIZER, SUPER_USERS, "inter.broker.listener.name=PLAINTEXT",
            "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512"], login=ROOT_USER)
        node.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,SASL_PLAINTEXT://127.0.0.1:%d" % (node.fixed_port, node.inner_port))
        node.start()
    cluster.brokers[1].cli("users", "add", "root", stdin="secret\n")
    eventually(lambda: all(node.get("/overview") for node in cluster.brokers.values()), 60)
    return list(cluster.brokers.values())


def open_transaction(node: Broker, txn_id: str, topic: str) -> tuple[Producer, Broker]:
    """Returns the producer and its coordinator. The topic has one partition."""
    def coordinator() -> Broker | None:
        found = ask(node.client(), "FindCoordinator", 4, {"keyType": 1, "coordinatorKeys": [txn_id]})["coordinators"][0]
        return node_by_id(found["nodeId"])

    def node_by_id(node_id: int) -> Broker | None:
        return next((one for one in brokers if one.node_id == node_id), None)

    home = eventually(coordinator, 60)
    producer = Producer(home.client(), txn_id, timeout_ms=600000)
    producer.client = node_by_id(node.get("/topics/%s/partitions" % topic)["partitions"][0]["leader"]).client()
    eventually(lambda: producer.send(topic, [b"pending"])[0] == 0, 60)
    return producer, home


def a_change_is_visible_with_its_response() -> None:
    first = brokers[0]
    acl = {"principal": "User:eve", "permission": "ALLOW", "operation": "DESCRIBE", "resource": "TRANSACTIONAL_ID", "name": "pay",
           "pattern": "LITERAL", "host": "*"}
    quota = {"entity": {"user": "batch"}, "values": {"producer_byte_rate": 1000}}
    assert first.ask("POST", "/users", {"name": "eve", "password": "secret"})[0] == 201
    assert len(first.get("/users?find=eve")["users"][0]["mechanisms"]) == 2
    assert first.ask("POST", "/acls", {"acls": [acl]})[0] == 201 and first.get("/acls")["acls"] == [acl]
    assert first.ask("PATCH", "/quotas", {"entity": quota["entity"], "set": quota["values"]})[0] == 204 and first.get("/quotas")["quotas"] == [quota]
    for node in brokers:
        eventually(lambda node=node: node.get("/quotas")["total"] == 1, 60)
        assert node.get("/acls/check?principal=User:eve&operation=DESCRIBE&resource=TRANSACTIONAL_ID&resource_name=pay")["acl"] == acl
        assert node.ask("POST", "/acls", {"acls": [acl]}, login=EVE)[0] == node.ask("DELETE", "/users/root", login=EVE)[0] == 403


def a_password_change_elsewhere_ends_a_session() -> None:
    script = {"X-Requested-With": "test", "Content-Type": "application/json"}
    cookie = brokers[1].send("/api/v1/session", "POST", script, body='{"user":"eve","password":"secret"}').headers["Set-Cookie"].split(";")[0]
    assert [node.send("/api/v1/topics", headers={"Cookie": cookie, **script}).status for node in brokers] == [401, 200, 401]
    assert brokers[2].ask("PATCH", "/users/eve", {"password": "secret"})[0] == 204
    eventually(lambda: brokers[1].send("/api/v1/topics", headers={"Cookie": cookie, **script}).status == 401, 60)


def any_broker_lists_and_aborts_a_transaction() -> None:
    assert brokers[0].ask("POST", "/topics", {"name": "txn", "partitions": 1, "replication_factor": 3})[0] == 201
    producer, home = open_transaction(brokers[0], "pay", "txn")
    open_transaction(brokers[0], "hidden", "txn")
    for node in brokers:
        eventually(lambda node=node: sorted(one["id"] for one in node.get("/transactions")["transactions"]) == ["hidden", "pay"], 60)
        assert [(one["id"], one["topics"]) for one in node.get("/transactions", login=EVE)["transactions"]] == [("pay", [])]
        assert node.ask("DELETE", "/transactions/pay", login=EVE)[0] == 403
    other = next(node for node in brokers if node is not home)
    assert [other.ask("DELETE", "/transactions/" + name)[0] in (202, 204) for name in ("pay", "hidden")] == [True, True]
    eventually(lambda: other.get("/transactions")["total"] == 0, 60)
    assert producer.send("txn", [b"late"])[0] != 0 and producer.client.produce("txn", batch([b"later"]))[0] == 0
    eventually(lambda: read_committed(producer.client, "txn") == [b"later"], 60)


def every_broker_draws_the_same_chart() -> None:
    assert brokers[0].ask("POST", "/topics", {"name": "spread", "partitions": 3, "replication_factor": 1})[0] == 201
    eventually(lambda: all(node.get("/topics/spread") for node in brokers), 60)
    for partition in range(3):
        brokers[0].cli("produce", "-t", "spread", "-p", str(partition), stdin="a\nb\n")
    for node in brokers:
        eventually(lambda node=node: round(sum(node.get("/topics/spread/rates")["records_per_s"]) * 60) == 6, 60)


def a_missing_coordinator_is_not_taken_for_no_transactions() -> None:
    _, home = open_transaction(brokers[0], "pay", "txn")
    other = next(node for node in brokers if node is not home)
    home.kill()

    def has_failed_over() -> bool:
        found = other.get("/transactions")
        if found["complete"] and found["total"] == 0:
            raise RuntimeError("an open transaction is missing from a list that claims to be complete")
        return found["complete"]

    eventually(has_failed_over, 120)


def secured_cluster() -> Cluster:
    cluster = Cluster()
    cluster.controllers[0].configure([AUTHORIZER, SUPER_USERS])
    return cluster


if __name__ == "__main__":
    with secured_cluster() as running:
        brokers = start_brokers(running)
        run(a_change_is_visible_with_its_response, a_password_change_elsewhere_ends_a_session, any_broker_lists_and_aborts_a_transaction,
            every_broker_draws_the_same_chart, a_missing_coordinator_is_not_taken_for_no_transactions)

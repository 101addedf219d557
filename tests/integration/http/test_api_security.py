"""The JSON API for users, ACLs, quotas, transactions, failed requests and a topic's activity, and the permission that each route needs."""
import json, re, time
from typing import Any

from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.http_api import AUTHORIZER
from tests.harness.openapi import Description
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import RELEASE, SETTINGS, Queue
from tests.harness.transactions import Producer, read_committed

ROOT_USER, EVE = "root:secret", "eve:secret"
broker = Broker("data", ["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", AUTHORIZER, "super.users=User:ANONYMOUS;User:root",
                         "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512", "transaction.state.log.num.partitions=2",
                         "offsets.topic.num.partitions=2", *SETTINGS], http=True).start()
broker.login = ROOT_USER
for name in ("root", "eve"):
    broker.cli("users", "add", name, stdin="secret\n")
client = broker.client()
description = Description(broker.get("/openapi.json"))


def get(path: str, login: str = ROOT_USER) -> Any:
    """Also checks the response against openapi.json."""
    found = broker.get(path, login=login)
    described = re.sub(r"^/(topic|group)s/[^/]+", r"/\1s/{\1}", path.split("?")[0])
    description.check_answer(description.document["paths"][described]["get"], (200, found), path)
    return found


def status(method: str, path: str, body: Any = None, login: str = ROOT_USER) -> int:
    return broker.ask(method, path, body, login=login)[0]


def acl(operation: str, resource: str, name: str = "kafka-cluster", **more: str) -> dict[str, str]:
    return {"principal": "User:eve", "permission": "ALLOW", "operation": operation, "resource": resource, "name": name,
            "pattern": "LITERAL", "host": "*", **more}


def users_are_created_changed_and_deleted() -> None:
    name = "u/<b>"
    assert status("POST", "/users", {"name": name, "password": "pässword"}) == 201
    assert status("POST", "/users", {"name": name, "password": "other"}) == 409
    assert get("/overview", name + ":pässword")["user"] == name
    user, = get("/users?find=%3Cb")["users"]
    assert [one["mechanism"] for one in user["mechanisms"]] == ["SCRAM-SHA-256", "SCRAM-SHA-512"]
    path = "/users/u%2F%3Cb%3E"
    assert status("PATCH", path, {"password": "new"}) == 204
    assert [status("GET", "/overview", login=name + ":" + password) for password in ("new", "pässword")] == [200, 401]
    assert [status("DELETE", path), status("DELETE", path), status("PATCH", path, {"password": "x"})] == [204, 404, 404]
    for body in ({"name": "*", "password": "x"}, {"name": "", "password": "x"}, {"name": "a", "password": ""}):
        assert status("POST", "/users", body) == 422, body
    first = get("/users?limit=1")
    assert [page["users"][0]["name"] for page in (first, get("/users?after=" + first["next"]))] == ["eve", "root"]
    log = broker.text()
    assert log.count(' user.password.set principal="User:root" ') == 4 and " user.password.deleted " in log and "pässword" not in log


def acls_are_changed_one_by_one_and_explained() -> None:
    def check(name: str, more: str = "", principal: str = "User:eve") -> tuple[Any, ...]:
        return tuple(get("/acls/check?principal=%s&operation=DESCRIBE&resource=TOPIC&resource_name=%s%s" % (principal, name, more)).values())

    read, denied = acl("READ", "TOPIC", "shop.", pattern="PREFIXED"), acl("ALL", "TOPIC", "shop.cards", permission="DENY")
    local = acl("WRITE", "TOPIC", "local", host="0:0:0:0:0:0:0:1")
    assert status("POST", "/acls", {"acls": [read, denied, local]}) == 201
    assert get("/acls")["acls"] == [local, read, denied] and get("/acls?find=deny")["acls"] == [denied]
    assert check("shop.orders") == (True, "acl", read, False) and check("shop.cards") == (False, "acl", denied, False)
    assert check("local") == (False, "no_acl", None, True) and check("local", "&host=::1") == (True, "acl", local, False)
    assert check("other") == (False, "no_acl", None, False) and check("other", principal="User:root") == (True, "super_user", None, False)
    assert [status("GET", "/topics/" + name, login=EVE) for name in ("shop.orders", "shop.cards")] == [404, 403]  # as the check says
    for wrong in ("principal=eve&operation=READ&resource=CLUSTER", "principal=User:eve&operation=ALL&resource=CLUSTER",
                  "principal=User:eve&operation=READ&resource=TOPIC", "principal=User:eve&operation=READ&resource=CLUSTER&host=name"):
        assert status("GET", "/acls/check?" + wrong) == 400, wrong
    for filters in ({**read, "operation": "ANY"}, {**read, "pattern": "MATCH"}, {**read, "name": None}, {**read, "host": None}, {"principal": "User:eve"}):
        assert status("DELETE", "/acls", {"acls": [filters]}) == 400, filters
    assert status("POST", "/acls", {"acls": [read] * 101}) == 400
    refused = broker.ask("POST", "/acls", {"acls": [read, {**read, "principal": "eve"}]})
    assert refused[0] == 422 and "No ACL was created, because of acls[1]" in refused[1]["detail"], refused
    assert status("POST", "/acls", {"acls": [{**denied, "name": "a, b"}]}) == 422
    assert broker.ask("DELETE", "/acls", {"acls": [read, {**denied, "name": "*"}]}) == (200, {"deleted": 1})
    assert broker.ask("DELETE", "/acls", {"acls": [denied, local]}) == (200, {"deleted": 2})
    assert ' acl.created principal="User:root" ' in broker.text() and ' acl.deleted principal="User:root" ' in broker.text()


def quotas_keep_their_entities_and_digits() -> None:
    quotas = [{"entity": {"ip": None}, "values": {"connection_creation_rate": 100000}},
              {"entity": {"user": "a", "client-id": None}, "values": {"producer_byte_rate": 10737418241, "request_percentage": 12.5}}]
    for one in quotas:
        assert status("PATCH", "/quotas", {"entity": one["entity"], "set": one["values"]}) == 204
    assert get("/quotas")["quotas"] == quotas
    for wrong, expected in (({"set": {"producer_byte_rate": -1}}, 422), ({"set": {"speed": 1}}, 422),
                            ({"set": {"producer_byte_rate": "1"}}, 400), ({}, 400)):
        assert status("PATCH", "/quotas", {"entity": {"user": "a"}, **wrong}) == expected, wrong
    for one in quotas:
        assert status("PATCH", "/quotas", {"entity": one["entity"], "reset": list(one["values"])}) == 204
    assert get("/quotas")["total"] == 0 and ' quota.set principal="User:root" ' in broker.text()


def an_aborted_transaction_cannot_be_committed() -> None:
    assert get("/transactions") == {"total": 0, "next": None, "complete": True, "brokers_left_out": [], "transactions": []}
    assert status("DELETE", "/transactions/none") == 404
    assert client.create_topic("txn")[0] == 0
    for epochs in (True, False):
        producer = Producer(client, "pay/1", epochs, 600000)
        assert producer.send("txn", [b"aborted"])[0] == 0
        wait_for(lambda: get("/transactions")["complete"], "all transaction coordinators to load", 60)
        seen, = get("/transactions")["transactions"]
        assert (seen["id"], seen["state"], seen["producer_id"], seen["topics"]) == ("pay/1", "Ongoing", producer.id, [{"topic": "txn", "partitions": [0]}])
        assert status("DELETE", "/transactions/pay%%2F1?started_ms=%d" % (seen["started_ms"] - 1)) == 409
        assert producer.send("txn", [b"also aborted"])[0] == 0
        assert status("DELETE", "/transactions/pay%%2F1?started_ms=%d" % seen["started_ms"]) in (202, 204)
        wait_for(lambda: get("/transactions")["total"] == 0, "the markers", 60)
        assert producer.send("txn", [b"late"])[0] != 0 and producer.end() != 0
        assert [status("DELETE", "/transactions/" + name) for name in ("pay%2F1", "none")] == [409, 404]
    assert client.produce("txn", batch([b"later"]))[0] == 0 and read_committed(client, "txn") == [b"later"]
    assert ' txn.abort.requested principal="User:root" host=127.0.0.1 id="pay/1" ' in broker.text()


def each_route_needs_the_permission_of_its_kafka_request() -> None:
    assert Producer(client, "open", timeout_ms=600000).send("txn", [b"v"])[0] == 0
    entry = {"acls": [acl("READ", "GROUP", "g", principal="User:other")]}
    routes = {("DESCRIBE", "CLUSTER"): [("GET", "/users", None), ("GET", "/acls", None), ("GET", "/errors", None),
                                        ("GET", "/acls/check?principal=User:a&operation=READ&resource=CLUSTER", None)],
              ("ALTER", "CLUSTER"): [("POST", "/users", {"name": "n", "password": "p"}), ("PATCH", "/users/n", {"password": "q"}),
                                     ("DELETE", "/users/n", None), ("POST", "/acls", entry), ("DELETE", "/acls", entry)],
              ("DESCRIBE_CONFIGS", "CLUSTER"): [("GET", "/quotas", None)],
              ("ALTER_CONFIGS", "CLUSTER"): [("PATCH", "/quotas", {"entity": {"user": "n"}, "reset": ["producer_byte_rate"]})],
              ("DESCRIBE", "TOPIC", "txn"): [("GET", "/topics/txn/rates", None)],
              ("WRITE", "TRANSACTIONAL_ID", "open"): [("DELETE", "/transactions/open", None)]}
    assert get("/transactions", EVE)["total"] == 0 and get("/overview", EVE)["cluster_operations"] == []
    sees = {"acls": [acl("DESCRIBE", "TRANSACTIONAL_ID", "open")]}
    assert status("POST", "/acls", sees) == 201
    assert [(one["can_abort"], one["topics"]) for one in get("/transactions", EVE)["transactions"]] == [(False, [])]
    assert status("DELETE", "/acls", sees) == 200
    for needed, requests in routes.items():
        all_but = {"acls": [acl("ALL", *needed[1:]), acl(*needed, permission="DENY")]}
        for acls, allowed in ((all_but, False), ({"acls": [acl(*needed)]}, True)):
            assert status("POST", "/acls", acls) == 201
            for request in requests:
                answer = status(*request, login=EVE)
                assert answer < 300 if allowed else answer == 403, (needed, allowed, request, answer)
            assert status("DELETE", "/acls", acls) == 200


def failed_requests_name_their_clients_within_a_bound() -> None:
    def fail(*client_ids: str) -> None:
        body = client.produce_body("txn", batch([b"v"]), 9)
        for one in client_ids:
            client.send_raw(client.frame(0, 3, body, one))
            assert client.read_produce(client.receive()[1])[0] == 3

    fail("lost", "lost", "é" * 200)
    one, = get("/errors?find=lost")["errors"]
    assert [one[name] for name in ("request", "error", "user", "host", "count")] == ["Produce", "UNKNOWN_TOPIC_OR_PARTITION", None, "127.0.0.1", 2]
    assert get("/errors?find=%C3%A9")["errors"][0]["client_id"] == "é" * 63
    fail(*("flood-%d" % i for i in range(700)))
    found = get("/errors?limit=1000")
    assert 256 < found["total"] <= 512 and "flood-699" in json.dumps(found)
    assert [total["count"] for total in found["totals"] if (total["request"], total["error"]) == ("Produce", one["error"])] == [703]


def a_topic_shows_its_growth_and_its_readers() -> None:
    def counts() -> list[int | None]:
        found = get("/topics/grown/rates?minutes=3600")  # an hour for each step
        return [None if rate is None else round(rate * found["step_s"]) for rate in found["records_per_s"]]

    assert client.create_topic("grown", 3, [("retention.ms", "-1")])[0] == 0
    for partition, hours, count in ((0, 3.5, 4), (0, 1.5, 2), (1, 1.5, 5), (0, 0.5, 1)):
        assert client.produce("grown", batch([b"v"] * count, int((time.time() - hours * 3600) * 1000)), partition)[0] == 0
    assert wait_for(lambda: (found := counts())[0] is not None and found, "a response with every step", 60) == [0] * 56 + [4, 0, 7, 1]
    assert status("DELETE", "/topics/grown/records", {"before": {"0": 2}}) == 200
    # Deleted records are unknown, not zero. So are the older steps of a response that has run out of time.
    wait_for(lambda: counts() == [None] * 57 + [0, 7, 1], "the steps after the deleted records", 60)
    for group, offsets in (("both", {("grown", 1): 1, ("txn", 0): 0}), ("other", {("txn", 0): 0})):
        GroupClient(broker.port).find_coordinator(group)
        wait_for(lambda group=group, offsets=offsets: GroupClient(broker.port).commit(group, offsets) == 0, "a commit", 60)
    assert [(one["group"], one["lag_records"]) for one in get("/groups?topic=grown")["groups"]] == [("both", 4)]
    assert get("/groups?topic=txn&sort=-lag")["total"] == 2 and get("/groups?topic=grown", EVE)["total"] == 0


def a_share_groups_delivery_shows_only_what_acls_allow() -> None:
    assert client.create_topic("dlq.jobs", 1, [("errors.deadletterqueue.group.enable", "true")])[0] == 0
    queue = Queue(broker, "jobs", {"penstock.share.retry.backoff.ms": 600000, "errors.deadletterqueue.topic.name": "dlq.jobs"})
    queue.add(5)
    member = queue.member()
    assert len(member.take()) == 5 and member.ack((0, 1, RELEASE)) == 0
    found = get("/groups/jobs/delivery")
    assert (found["rules"]["backoff_ms"], found["rules"]["dead_letter_topic"]) == ("600000", "dlq.jobs")
    assert [(one["topic"], one["acquired"], one["in_backoff"]) for one in found["partitions"]] == [("jobs", 3, 2)]
    assert get("/groups/other/delivery")["partitions"] == [] and status("GET", "/groups/jobs/delivery", login=EVE) == 403
    assert status("POST", "/acls", {"acls": [acl("DESCRIBE", "GROUP", "jobs")]}) == 201
    assert get("/groups/jobs/delivery", EVE) == {"rules": None, "partitions": []}


run(users_are_created_changed_and_deleted, acls_are_changed_one_by_one_and_explained, quotas_keep_their_entities_and_digits,
    an_aborted_transaction_cannot_be_committed, each_route_needs_the_permission_of_its_kafka_request,
    failed_requests_name_their_clients_within_a_bound, a_topic_shows_its_growth_and_its_readers,
    a_share_groups_delivery_shows_only_what_acls_allow)
broker.stop()

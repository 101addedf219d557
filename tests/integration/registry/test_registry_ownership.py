"""The broker protects the topic _schemas, a deny always wins, and readers get the schemas that their records need."""
from tests.harness.admin import GROUP, TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.schemas import Schemas, avro_record, compact
from tests.harness.schemas_topic import POLICY_VIOLATION, check_refusals
from tests.harness.teams import TeamBroker, grant

DENIED, TOPIC_DENIED, INVALID_RECORD = 40301, 29, 87
BROKEN = 'penstock_health_problems{check="registry_broken"} 1'


def version_record(subject: str, value: object) -> bytes:
    key = {"keytype": "SCHEMA", "subject": subject, "version": 1, "magic": 1}
    return batch([value and compact(value).encode()], keys=[compact(key).encode()])


def metrics(broker: Broker) -> str:
    return broker.send("/metrics").read().decode()


def deny(broker: Broker, operation: str, topic: str) -> None:
    acl = {"principal": "User:alice", "permission": "DENY", "operation": operation, "resource": "TOPIC", "name": topic}
    assert broker.ask("POST", "/acls", {"acls": [acl]})[0] == 201


def harmful_requests_are_refused_until_the_topic_is_handed_over() -> None:
    broker = Broker("owned", http=True).start()
    api, client = Schemas(broker), broker.client()
    api.register("a", '"int"')
    check_refusals(client)
    assert "cannot be deleted" in broker.ask("DELETE", "/topics/_schemas")[1]["detail"]
    for stray in (batch([b"v"], keys=[b"k"]), version_record("a", None), version_record("a", {"id": 1, "schema": '"long"'})):
        assert client.produce("_schemas", stray)[0] == INVALID_RECORD
    mirrored = {"id": 7, "schema": '"long"'}
    for value in mirrored, mirrored, mirrored | {"deleted": True}, None:
        assert client.produce("_schemas", version_record("b", value))[0] == 0
    assert api.get("/subjects") == ["a"] and BROKEN not in metrics(broker)
    assert {"penstock_registry_subjects 1", "penstock_registry_changes_total 1"} <= set(metrics(broker).splitlines())
    assert alter(client, TOPIC, "_schemas", {"flush.messages": None})[0] == 0
    wait_for(lambda: BROKEN in metrics(broker), "the report of the handover")
    assert alter(client, TOPIC, "_schemas", {"flush.messages": "1"})[0] == 0
    wait_for(lambda: BROKEN not in metrics(broker), "the end of that report")
    assert alter(client, TOPIC, "_schemas", {"flush.messages": None})[0] == client.delete_topic("_schemas") == 0
    assert api.get("/subjects") == []
    wait_for(lambda: BROKEN in metrics(broker), "the report of the loss")
    broker.stop()


def a_topic_with_unsafe_settings_keeps_its_schemas_and_can_be_repaired() -> None:
    broker = Broker("unsafe", http=True).start()
    api, client = Schemas(broker), broker.client()
    create(client, "_schemas", {"flush.messages": "1"}, partitions=3)
    assert client.produce("_schemas", version_record("a", {"id": 1, "schema": '"int"'}))[0] == 0
    cut = ask(client, "DeleteRecords", 2, {"topics": [{"name": "_schemas", "partitions": [{"partitionIndex": 0, "offset": 1}]}], "timeoutMs": 30000})
    assert cut["topics"][0]["partitions"][0]["errorCode"] == POLICY_VIOLATION and api.offer("b", '"long"')[0] == 50001
    wait_for(lambda: {BROKEN, "penstock_registry_failures_total 1"} <= set(metrics(broker).splitlines()), "the finding")
    assert alter(client, TOPIC, "_schemas", {"cleanup.policy": "compact"})[0] == 0 and api.register("b", '"long"') == 2
    wait_for(lambda: BROKEN not in metrics(broker), "the end of the finding")
    api.do("PUT", "/config/b", {"compatibility": "NONE"})
    api.purge("/subjects/b/versions/1")
    assert api.error("GET", "/config/b") == 40408
    broker.stop()


def check_payments_are_closed(alice: Schemas) -> None:
    for subject in "payments-value", "payments-shop.Paid", "payments-my-db.Paid":
        path = "/subjects/" + subject
        assert alice.error("GET", path + "/versions/1") == alice.error("DELETE", path) == alice.offer(subject, '"long"')[0] == DENIED
    assert alice.error("GET", "/schemas/ids/1") == alice.error("GET", "/schemas/ids/2") == DENIED and alice.register("own-value", '"string"')
    assert alice.offer("payments-my-db.New", avro_record("my-db.New"))[0] == DENIED
    assert alice.get("/schemas/ids/%d" % alice.register("payments-eu-db.Paid", avro_record("db.Paid")))


def a_deny_wins_over_wildcards_and_open_rules() -> None:
    for is_open in "false", "true":
        broker = TeamBroker("open-" + is_open, ["allow.everyone.if.no.acl.found=" + is_open]).start()
        alice, client = Schemas(broker, "alice:secret"), broker.client_of("alice")
        if is_open == "false":
            grant(broker.client(), "alice", "ALL Topic *")
        assert alice.register("payments-value", '"int"') == alice.register("payments-shop.Paid", '"int"') == 1
        assert alice.register("payments-my-db.Paid", avro_record("my-db.Paid")) == 2
        assert client.fetch("_schemas", 0)[0] == alice.error("PUT", "/config", {"compatibility": "NONE"}) == 0
        if is_open == "false":
            deny(broker, "ALL", "payments")
        else:
            grant(broker.client(), "bob", "READ Topic payments")
        check_payments_are_closed(alice)
        assert alice.error("PUT", "/mode", {"mode": "READONLY"}) == DENIED
        assert client.fetch("_schemas", 0)[0] == client.produce("_schemas", version_record("x", None))[0] == TOPIC_DENIED
        assert alter(client, TOPIC, "_schemas", {"flush.messages": None})[0] == TOPIC_DENIED
        grant(broker.client(), "alice", "ALL Topic _schemas")
        deny(broker, "ALL", "payments")
        check_payments_are_closed(alice)
        assert client.fetch("_schemas", 0)[0] == 0
        broker.stop()


def a_similar_topic_name_opens_no_subject() -> None:
    broker = TeamBroker("similar", ["allow.everyone.if.no.acl.found=true"]).start()
    admin, alice, client = Schemas(broker), Schemas(broker, "alice:secret"), broker.client_of("alice")
    records = {"orders-eu.events": "Event", "orders-db.Value": "orders-db.Value", "pay-paid": "paid", "team-b.Money": "b.Money"}
    grant(broker.client(), "bob", *("ALL Topic " + name for name in ("orders-eu.events", "orders-db.Value", "pay", "team-b.Money")))
    grant(broker.client(), "alice", "ALL Topic orders")
    for topic in "pay-paid", "team":
        create(client, topic)
        create(client, topic + ".copy", {"penstock.copy.of": topic})
    errors = {subject: (alice.error("GET", "/schemas/ids/%d" % admin.register(subject, avro_record(name))), alice.error("DELETE", "/subjects/" + subject))
              for subject, name in records.items()}
    assert set(errors.values()) == {(DENIED, DENIED)}, errors
    broker.stop()


def referring(name: str, other: str) -> dict:
    return {"schema": compact({"type": "record", "name": name, "fields": [{"name": "f", "type": other}]}),
            "references": [{"name": other, "subject": other, "version": 1}]}


def a_reader_gets_the_versions_that_its_records_need() -> None:
    broker = TeamBroker("needed").start()
    admin, alice, client = Schemas(broker), Schemas(broker, "alice:secret"), broker.client()
    money, newer = avro_record("Money"), avro_record("Money", secret=1)
    assert [admin.register("Money", money), admin.register("Money", newer), admin.register("Price", **referring("Price", "Money")),
            admin.register("orders-value", **referring("Order", "Price"))] == [1, 2, 3, 4]
    create(client, "orders", {"penstock.queue": "orders"})
    create(client, "filtered", {"penstock.copy.of": "orders"})
    create(client, "dlq.orders", {"errors.deadletterqueue.group.enable": "true"})
    create(client, "unrelated", {"penstock.queue": "orders"})
    assert alter(client, GROUP, "orders", {"errors.deadletterqueue.topic.name": "dlq.orders", "errors.deadletterqueue.copy.record.enable": "true"})[0] == 0
    grant(client, "alice", "READ Topic orders", "ALL Topic mine")
    create(broker.client_of("alice"), "mine", {"penstock.copy.of": "orders"})
    for topic, error in ("mine", DENIED), ("unrelated", DENIED), ("filtered", 0), ("dlq.orders", 0), ("orders", 0):
        grant(client, "alice", "READ Topic " + topic)
        for path in "/schemas/ids/4", "/subjects/Price/versions/1", "/subjects/Money/versions/1/schema":
            assert alice.error("GET", path) == error, (topic, path)
    assert {alice.error("GET", "/subjects/Money/versions" + end) for end in ("", "/2", "/3", "/latest")} == {DENIED}
    assert alice.error("GET", "/schemas/ids/2") == DENIED
    assert alice.register("Money", money) == 1 and alice.offer("Money", newer)[0] == alice.offer("Money", avro_record("Money", n=1))[0] == DENIED
    grant(client, "alice", "WRITE Topic orders")
    assert alice.register("orders-shop.Created", **referring("shop.Created", "Price")) == 5
    assert {alice.offer(subject, '"int"')[0] for subject in ("orders-eu", "orders-eu-value", "orders-common.proto")} == {DENIED}
    assert money in alice.get("/schemas/ids/4?format=resolved")["schema"]
    deny(broker, "READ", "Money")
    assert alice.error("GET", "/schemas/ids/4?format=resolved") == alice.error("GET", "/subjects/Money/versions/1") == DENIED
    guess = referring("Order", "Price")["schema"].replace('"Price"', referring("Price", "Money")["schema"].replace('"Money"', avro_record("Money", "n")))
    assert alice.error("POST", "/compatibility/subjects/orders-value/versions?verbose=true", {"schema": guess}) == DENIED
    grant(client, "alice", "DELETE Topic Money")
    assert alice.get("/subjects/Money/versions/1/referencedby") == [3] and "Schema 3, which" in alice.request("DELETE", "/subjects/Money")[1]
    broker.stop()


def quotas_do_not_fail_serializers() -> None:
    broker = TeamBroker("quotas").start()
    api = Schemas(broker)
    limits = [{"key": "request_percentage", "value": 0.001}, {"key": "producer_byte_rate", "value": 1}]
    ask(broker.client(), "AlterClientQuotas", 1, {"entries": [{"entity": [{"entityType": "user", "entityName": "admin"}], "ops": limits}]})
    api.register("a", '"int"')
    wait_for(lambda: api.error("POST", "/compatibility/subjects/a/versions", {"schema": '"int"'}) == 429, "the quota")
    assert api.register("a", '"int"') == api.get("/subjects/a/versions/latest")["id"] == 1 and api.get("/schemas/ids/1") and api.register("b", '"long"')
    wide = {"schema": compact({"type": "record", "name": "R", "fields": [
        {"name": "f%d" % n, "type": {"type": "enum", "name": "E%d" % n, "symbols": list("ABCDEFGHIJKLMNOP")}} for n in range(3000)]})}
    wait_for(lambda: api.error("POST", "/subjects/a", wide) == 429, "the end of the allowance", 120)
    broker.stop()


run(harmful_requests_are_refused_until_the_topic_is_handed_over, a_topic_with_unsafe_settings_keeps_its_schemas_and_can_be_repaired,
    a_deny_wins_over_wildcards_and_open_rules, a_similar_topic_name_opens_no_subject, a_reader_gets_the_versions_that_its_records_need,
    quotas_do_not_fail_serializers)

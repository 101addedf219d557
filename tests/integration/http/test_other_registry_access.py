"""The broker has one login at another registry, but each user gets only the schemas that the ACLs allow."""
import json
import uuid

from tests.harness.mock_registry import PATIENT, MockRegistry, avro_text, framed, spaced_batch
from tests.harness.penstock import run, wait_for
from tests.harness.teams import TeamBroker, grant

ALICE, BOB = "alice:secret", "bob:secret"


def register(subject: str, field: str, name: str = "Row") -> dict:
    return registry.add(json.dumps({"type": "record", "name": name, "fields": [{"name": field, "type": "string"}]}), subject=subject)


def by_id(version: dict) -> bytes:
    return framed(version["id"], avro_text("x"))


def fill(topic: str, *values: bytes) -> None:
    broker.cli("topics", "create", topic, "-p", "1")
    wait_for(lambda: broker.client().produce(topic, spaced_batch([(None, value) for value in values]))[0] == 0, "the topic")


def fields_seen(topic: str, login: str) -> list[str | None]:
    lines = broker.get("/topics/%s/records?from=oldest" % topic, login=login)
    values = [line["record"]["value"] for line in lines if "record" in line]
    assert all("decoded" in value or "you need the permission" in value["problem"] for value in values), values
    return [next(iter(json.loads(value["decoded"]["json"]))) if "decoded" in value else None for value in values]


def a_record_with_another_teams_id_is_not_decoded() -> None:
    by_guid = [b"\1" + uuid.UUID(version["guid"]).bytes + avro_text("x") for version in (orders, payroll)]
    fill("orders", by_id(orders), by_id(payroll), *by_guid, by_id(register("orders-shop.Created", "created", "shop.Created")),
         by_id(register("orders-plan.Secret", "plan")), by_id(register(":.eu:orders-value", "euro")))
    everything = ["item", "salary", "item", "salary", "created", "plan", "euro"]
    assert fields_seen("orders", broker.login) == everything  # which also fills the cache
    asked = len(registry.requests)
    assert fields_seen("orders", ALICE) == ["item", None, "item", None, "created", None, "euro"] and len(registry.requests) == asked
    assert "salary" not in str(broker.get("/topics/orders/records?from=oldest&where=salary%3D'x'", login=ALICE)[:-1])
    grant(broker.client(), "bob", "READ Topic orders", "DESCRIBE Topic payroll")
    assert fields_seen("orders", BOB)[:2] == ["item", "salary"]
    grant(broker.client(), "bob", "READ Topic orders")
    assert fields_seen("orders", BOB)[:2] == ["item", None]


def an_encoding_error_names_no_foreign_field() -> None:
    def produce(**value: object) -> tuple[int, dict]:
        return broker.ask("POST", "/topics/orders/records", {"value": value}, login=ALICE)

    for choice in {"schema_id": payroll["id"]}, {"subject": "payroll-value"}:
        status, problem = produce(json={}, **choice)
        assert status == 400 and "you need the permission" in problem["detail"] and "salary" not in str(problem), problem
    for choice in {}, {"schema_id": orders["id"]}:
        assert produce(json={"item": "x"}, **choice)[0] == 201


def the_reader_of_a_filtered_topic_gets_the_sources_schemas() -> None:
    fill("payroll", by_id(payroll))
    broker.cli("topics", "create", "audited", "-p", "1", "-c", "penstock.copy.of=payroll")
    grant(broker.client(), "bob", "READ Topic audited")
    wait_for(lambda: fields_seen("audited", BOB) == ["salary"], "the decoded copy")


def a_registry_that_names_no_subjects_serves_only_administrators() -> None:
    version = register("old-value", "age")
    registry.fixed["/schemas/ids/%d/versions?deleted=true&subject=old-value" % version["id"]] = None
    fill("old", by_id(version))
    grant(broker.client(), "bob", "READ Topic old")
    assert fields_seen("old", BOB) == [None] and fields_seen("old", broker.login) == ["age"]
    grant(broker.client(), "bob", "READ Topic old", "READ Topic _schemas")
    assert fields_seen("old", BOB) == ["age"]


registry = MockRegistry()
orders, payroll = register("orders-value", "item"), register("payroll-value", "salary")
broker = TeamBroker("teams", ["schema.registry.url=" + registry.url, PATIENT]).start()
grant(broker.client(), "alice", "READ Topic orders", "WRITE Topic orders")
run(a_record_with_another_teams_id_is_not_decoded, an_encoding_error_names_no_foreign_field, the_reader_of_a_filtered_topic_gets_the_sources_schemas,
    a_registry_that_names_no_subjects_serves_only_administrators)
broker.stop()

"""Checks openapi.json against the broker: every path and method exists, and every response matches, whatever the request."""
import json, os, random, re
from urllib.parse import quote

from tests import ROOT
from tests.harness import http_routes
from tests.harness.batches import batch
from tests.harness.openapi import Description
from tests.harness.penstock import Broker, run

NOWHERE = {"title": "Not Found", "status": 404, "detail": "path not found"}
TEXTS = ["t", "none", "", "a/b", "../..", "%", "\0", "é日本", "\"<script>", "__consumer_offsets", "x" * 300, "null", "-1", "-bytes"]


def described_in_the_source():
    with open(os.path.join(ROOT, "broker/services/admin/rest/openapi.json")) as file:
        return Description(json.load(file))


def any_value(random, schema, description, depth=0):
    """Returns a random value that often matches the schema and sometimes does not."""
    schema = description.resolve(schema)
    if random.random() < 0.1 or depth > 4:
        return random.choice([None, True, -1, 2**70, 1.5, [], {}, [[{}]], *TEXTS])
    if "oneOf" in schema:
        return any_value(random, random.choice(schema["oneOf"]), description, depth)
    if "enum" in schema:
        return random.choice(schema["enum"])
    kind = schema.get("type", "string")
    kind = random.choice(kind) if isinstance(kind, list) else kind
    if kind == "object":
        made = {name: any_value(random, one, description, depth + 1) for name, one in schema.get("properties", {}).items()
                if random.random() < 0.7}
        if schema.get("additionalProperties"):
            name = random.choice(["retention.ms", "segment.bytes", *TEXTS])
            made[name] = any_value(random, schema["additionalProperties"], description, depth + 1)
        return made
    if kind == "array":
        return [any_value(random, schema.get("items", {}), description, depth + 1) for _ in range(random.randrange(3))]
    return {"integer": lambda: random.choice([0, 1, 2, 3, 7, -1, 2**31, 2**63]), "number": lambda: 0.5, "null": lambda: None,
            "boolean": lambda: random.random() < 0.5}.get(kind, lambda: random.choice(TEXTS))()


def every_response_matches_the_description():
    broker = Broker("schema", http=True).start()
    client = broker.client()
    description = Description(broker.get("/openapi.json"))
    assert description.document == described_in_the_source().document
    seed = int(os.environ.get("SEED", "1"))
    rounds = int(os.environ.get("ROUNDS", "60"))
    chance = random.Random(seed)
    for turn in range(rounds):
        client.create_topic("t", 2)
        client.produce("t", batch([b"v"]))
        for method, path, operation, parameters in description.operations():
            if method == "GET" or turn % 4 == 0:
                query, where = [], path
                for parameter in parameters:
                    if parameter["name"] in ("follow", "export") or parameter["in"] == "header":  # an endless response, and a file
                        continue
                    value = any_value(chance, parameter["schema"], description)
                    if parameter["in"] == "path":
                        there = "0" if parameter["schema"]["type"] == "integer" else "t"
                        text = there if not turn or chance.random() < 0.5 else str(value)
                        where = where.replace("{%s}" % parameter["name"], quote(text, safe="") or there)
                    elif turn and chance.random() < 0.5:
                        query.append("%s=%s" % (parameter["name"], quote(str(value), safe="")))
                body = None
                if "requestBody" in operation:
                    body = any_value(chance, operation["requestBody"]["content"]["application/json"]["schema"], description)
                    if path.startswith("/settings"):
                        body = dict(body, execute=False) if isinstance(body, dict) else body
                what = "%s %s?%s %r (SEED=%d, turn %d)" % (method, where, "&".join(query), body, seed, turn)
                answer = broker.ask(method, where + "?" + "&".join(query), body)
                assert answer[0] != 405 and answer[1] != NOWHERE, (what, answer)
                description.check_answer(operation, answer, what)
    broker.stop()


def the_console_fixtures_match_the_description():
    description = described_in_the_source()
    with open(os.path.join(ROOT, "tests/browser/cluster.json")) as file:
        shown = json.load(file)
    for path, answer in shown.items():
        item = description.document["paths"]["/" + path.replace("/orders/", "/{topic}/")]
        description.check_answer(item["get"], (200, answer), path)


def object_schemas(part, path=()):
    if isinstance(part, dict) and "properties" in part and "type" in part:
        yield path
    if isinstance(part, dict | list):
        for name, inner in part.items() if isinstance(part, dict) else enumerate(part):
            yield from object_schemas(inner, (*path, name))


def operations_and_objects_have_names_for_generated_clients():
    description = described_in_the_source()
    names = [operation["operationId"] for _, _, operation, _ in description.operations()]
    assert len(set(names)) == len(names), sorted(names)
    assert not (inline := [path for path in object_schemas(description.document) if path[:-1] != ("components", "schemas")]), inline


def variants(value, schema, description):
    """Yields values that differ from a valid one in one place. It invents no strings, since their meaning is not in the schema."""
    schema = description.resolve(schema)
    schema = description.resolve(schema.get("oneOf", [schema])[0])
    yield None
    yield from schema.get("enum", [])
    if "integer" in schema.get("type", ""):
        yield schema.get("minimum", -2)
    if "boolean" in schema.get("type", ""):
        yield from (False, True)
    if isinstance(value, str | list | dict):
        yield type(value)()
    if isinstance(value, list) and value:
        yield from ([one] for one in variants(value[0], schema.get("items", {}), description))
    if isinstance(value, dict) and "properties" in schema:
        assert schema.get("additionalProperties") is False, "the broker refuses unknown fields, but this schema allows them: %s" % schema
        for name, field in schema["properties"].items():
            yield {other: item for other, item in value.items() if other != name}
            yield from (value | {name: one} for one in variants(value.get(name), field, description))


def no_body_that_the_description_allows_is_a_bad_request():
    description = described_in_the_source()
    broker = http_routes.RouteBroker("bodies").start().prepare()
    schemas = {"%s /api/v1%s" % (method, re.sub(r"\{.*?\}", "{}", path)): operation["requestBody"]["content"]["application/json"]["schema"]
               for method, path, operation, _ in description.operations() if "requestBody" in operation}
    refused = []
    for row in http_routes.QUEUE + http_routes.JSON_API:
        if (schema := schemas.pop(row.route(), None)) is None:
            continue
        valid = row.body(broker) if callable(row.body) else row.body
        description.check(valid, schema, row.request)
        for body in [valid, *variants(valid, schema, description)]:
            if not description.objection(body, schema):
                status, text = broker.sender_of(row._replace(body=body))("alice:secret")
                if status == 400:
                    refused.append("%s %s: %s" % (row.request, body, text))
    assert not refused, "\n".join(refused)
    assert not schemas, "not tried: %s" % list(schemas)
    broker.stop()


run(every_response_matches_the_description, the_console_fixtures_match_the_description,
    operations_and_objects_have_names_for_generated_clients, no_body_that_the_description_allows_is_a_bad_request)

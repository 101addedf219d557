"""Checks openapi.json against the broker: every path and method exists, and every response matches, whatever the request."""
import json, os, random
from urllib.parse import quote

from tests import ROOT
from tests.harness.batches import batch
from tests.harness.openapi import Description
from tests.harness.penstock import Broker, run

NOWHERE = {"title": "Not Found", "status": 404, "detail": "path not found"}
TEXTS = ["t", "none", "", "a/b", "../..", "%", "\0", "é日本", "\"<script>", "__consumer_offsets", "x" * 300, "null", "-1", "-bytes"]


def any_value(random, schema, description, depth=0):
    """Returns a random value that often matches the schema and sometimes does not."""
    schema = description.resolve(schema)
    if random.random() < 0.1 or depth > 4:
        return random.choice([None, True, -1, 2**70, 1.5, [], {}, [[{}]], *TEXTS])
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
    with open(os.path.join(ROOT, "broker/services/admin/rest/openapi.json")) as file:
        assert description.document == json.load(file)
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
    with open(os.path.join(ROOT, "broker/services/admin/rest/openapi.json")) as file:
        description = Description(json.load(file))
    with open(os.path.join(ROOT, "tests/browser/cluster.json")) as file:
        shown = json.load(file)
    for path, answer in shown.items():
        item = description.document["paths"]["/" + path.replace("/orders/", "/{topic}/")]
        description.check_answer(item["get"], (200, answer), path)


run(every_response_matches_the_description, the_console_fixtures_match_the_description)

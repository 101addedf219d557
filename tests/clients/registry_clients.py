"""The suite `registry-clients`: other projects' serializers and clients use the built-in schema registry. See README.md."""
import json, os, re, subprocess, sys
from pathlib import Path
from typing import Any

from tests import ROOT
from tests.clients.decoders import python_with_judges
from tests.clients.install import CACHE, HERE, copied, installed, need_go, need_node
from tests.harness import penstock
from tests.harness.reader import Reader
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.schemas import ADDRESS_SUBJECTS, FORMATS, Schemas, address_schema, order_schema

NODE_FOLDER = os.path.join(CACHE, "registry")
ORDER = {"total": 7, "address": {"city": "Zürich"}, "notes": {"floor": "2"}}
CONFLUENT_TESTS = {"client": 8, "avro": 11, "json": 4}


def node_program(script: str) -> list[str]:
    need_node()
    os.makedirs(NODE_FOLDER, exist_ok=True)
    copied("registry", "package.json", "package-lock.json", script)
    installed("registry", ["registry/package-lock.json"], [(["npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund"], NODE_FOLDER)])
    return ["node", os.path.join(NODE_FOLDER, script)]


SERIALIZERS = {"confluent-kafka": lambda: ["env", "PYTHONPATH=" + ROOT, python_with_judges(), os.path.join(HERE, "python", "registry_confluent.py")],
               "confluent-javascript": lambda: node_program("confluent.js"),
               "kafkajs": lambda: node_program("kafkajs.js")}


def start(suite: Any, name: str) -> tuple[penstock.Broker, str]:
    broker = suite.broker(name, ["penstock.http.listener=http://127.0.0.1:0"]).start()
    return broker, "http://127.0.0.1:%d/registry" % broker.http_port


def prepare_topic(broker: penstock.Broker, kind: str) -> dict:
    """Registers the schemas as text, as Java does. Returns them, and a value that the broker has encoded."""
    Schemas(broker).register(ADDRESS_SUBJECTS[kind], **address_schema(kind))
    Schemas(broker).register(kind + "-value", **order_schema(kind))
    create(broker.client(), kind, {"confluent.value.schema.validation": "true"})
    status, found = broker.ask("POST", "/topics/%s/records" % kind, {"value": {"json": ORDER}})
    assert status == 201, found
    return {"address": address_schema(kind), "order": order_schema(kind), "hex": broker.client().read_all(kind)[0].hex()}


def serializers(suite: Any, client: str) -> None:
    """For each format, the program decodes the broker's value, registers the schema in its own way, and prints its own value."""
    program = SERIALIZERS[client]()
    broker, url = start(suite, client)
    plan = {"url": url, "value": ORDER, "formats": {kind: prepare_topic(broker, kind) for kind in FORMATS}}
    values = suite.output(program, json.dumps(plan).encode()).decode().split()
    for kind, value in zip(FORMATS, values, strict=True):
        assert broker.client().produce(kind, batch([bytes.fromhex(value)])) == (0, 1), kind
        shown = broker.get("/topics/%s/records?from=oldest" % kind)[1]["record"]["value"]
        assert "decoded" in shown and json.loads(shown["decoded"]["json"]) == ORDER, (kind, shown)
        assert Schemas(broker).get("/subjects/%s-value/versions" % kind) == [1], Schemas(broker).get("/schemas?subjectPrefix=" + kind)
    broker.stop()


def franz_go(suite: Any) -> None:
    need_go("go")
    folder, program = os.path.join(HERE, "go"), os.path.join(CACHE, "go-registry", "registry")
    installed("go-registry", ["go/go.sum", "go/registry/main.go"], [(["go", "list", "-mod=readonly", "-deps", "./registry"], folder)],
              (["go", "build", "-mod=readonly", "-o", program, "./registry"], folder))
    broker, url = start(suite, "franz-go")
    suite.run([program, url])
    broker.stop()


def confluent_tests(suite: Any, part: str) -> None:
    program = node_program("confluent_tests.js")
    environment = ["PYTHONPATH=" + ROOT, "PENSTOCK_BUILD=" + penstock.BUILD, "PENSTOCK_TMP=" + suite.scratch]
    suite.run(["env", *environment, os.path.join(ROOT, "tests/isolated"), sys.executable, "-m", __name__, *program, part])
    assert int(re.findall(r" pass (\d+)$", Path(suite.log).read_text(), re.M)[-1]) == CONFLUENT_TESTS[part], "some tests did not run"


def guide() -> None:
    wrapper = {"BASH_FUNC_python3%%": '() { "%s" "$@"; }' % python_with_judges()}
    Reader("tests/clients/registry_clients.py", variables=wrapper).follow("broker/docs/develop/schemas.md")


def registry_clients(suite: Any) -> None:
    for client in SERIALIZERS:
        suite.test(client + " and the broker read each other's values", serializers, suite, client)
    suite.test("the guide's producer works", guide)
    suite.test("franz-go manages subjects, levels and modes", franz_go, suite)
    for part in CONFLUENT_TESTS:
        suite.test("the %s tests of @confluentinc/schemaregistry" % part, confluent_tests, suite, part)


def run_with_default_ports(arguments: list[str]) -> None:
    """Call this only in a network namespace."""
    settings = ["penstock.registry.listener=127.0.0.1:8081", "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"]
    broker = penstock.Broker(arguments[-1], settings).start(9092).wait_for_event(" registry.listening ")
    try:
        subprocess.run(arguments, check=True)
    finally:
        broker.stop()


if __name__ == "__main__":
    run_with_default_ports(sys.argv[1:])

"""Writes tests/vectors/schemas-0.4.0.json.gz. Run it as a module, with the programs of that release in $PENSTOCK_BUILD."""
import gzip
import json
from pathlib import Path

from tests import ROOT
from tests.harness.penstock import Broker
from tests.harness.relaying import read
from tests.harness.schemas import ADDRESS_SUBJECTS, FORMATS, NEW_FIELDS, Schemas, address_schema, order_schema

VECTOR = Path(ROOT, "tests/vectors/schemas-0.4.0.json.gz")
CONTRACTS: list[dict] = [{"metadata": {"properties": {"b": "1", "a": "é"}}}, {"metadata": {"properties": {"a": "é", "b": "1"}}},
                         {"metadata": {"tags": ["pii"]}}, {"metadata": {"properties": {"confluent:version": "9"}}},
                         {"ruleSet": {"domainRules": [{"type": "CEL", "name": "n"}]}}]


def record() -> None:
    broker = Broker(http=True).start()
    api, registrations = Schemas(broker, headers=NEW_FIELDS), []

    def register(subject: str, request: dict) -> int:
        registrations.append((subject, request, api.do("POST", "/subjects/%s/versions" % subject, request)))
        return registrations[-1][2]["id"]
    for kind in FORMATS:
        register(ADDRESS_SUBJECTS[kind], address_schema(kind))
        number = register(kind, order_schema(kind))
    register("descriptor", api.get("/schemas/ids/%d?format=serialized" % number))
    register("AVRO", {"schema": order_schema("AVRO")["schema"].replace('"shop.Address"', address_schema("AVRO")["schema"])})
    for contract in CONTRACTS:
        register("rules" if "ruleSet" in contract else "contracts", {"schema": '{"type": "int"}', **contract})
    register("contracts", {"schema": '"long"'})
    register("empty", {"schema": '"int"', "metadata": {}})
    records = [(one.key.decode(), one.value.decode()) for one in read(broker.client(), "_schemas")]
    VECTOR.write_bytes(gzip.compress(json.dumps({"records": records, "registrations": registrations}).encode(), mtime=0))
    broker.stop()


if __name__ == "__main__":
    record()

"""The example that the broker makes up for a topic's schema has the schema's fields, and can be produced as it is."""
import json

from tests.harness.admin import create
from tests.harness.penstock import Broker, run
from tests.harness.schemas import Schemas


def record_of(name, **fields):
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def example_for(topic, kind, schema):
    create(broker.client(), topic)
    assert broker.get("/topics/%s/examples" % topic) == {"key": None, "value": None}
    Schemas(broker).register(topic + "-value", schema if kind == "PROTOBUF" else json.dumps(schema), schemaType=kind)
    found = broker.get("/topics/%s/examples" % topic)
    assert found["key"] is None and found["value"]["schema_type"] == kind
    return found["value"]["json"]


def produced_example(topic, kind, schema):
    example = example_for(topic, kind, schema)
    response = broker.ask("POST", "/topics/%s/records" % topic, {"value": {"json": example}})
    assert response[0] == 201, (response, example)
    return json.loads(example)


def avro():
    logical = {"date": "int", "time-millis": "int", "timestamp-micros": "long", "local-timestamp-millis": "long", "uuid": "string", "decimal": "bytes"}
    fields = {name.replace("-", "_"): {"type": kind, "logicalType": name, "precision": 4, "scale": 2} for name, kind in logical.items()}
    fields |= {"a_" + kind: kind for kind in ("null", "boolean", "int", "long", "float", "double", "bytes", "string")}
    fields |= {"f%d" % size: {"type": "fixed", "name": "F%d" % size, "size": size, "logicalType": "duration"} for size in (3, 4, 5, 12)}
    fields |= {"note": ["null", "string"], "next": ["null", "Order"], "parts": {"type": "array", "items": "Order"},
               "tags": {"type": "map", "values": "int"},
               "state": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}, "event": [record_of("A", x="int"), record_of("B", x="int")]}
    found = produced_example("avro", "AVRO", record_of("Order", **fields))
    assert list(found) == list(fields)
    assert [found[name] for name in ("note", "next", "parts", "tags", "event")] == ["text", None, [], {"key": 0}, {"@type": "A", "x": 0}]


def protobuf():
    imports = "".join('import "google/protobuf/%s.proto";' % name for name in ("timestamp", "duration", "struct", "wrappers", "any", "field_mask"))
    known = ["Timestamp", "Duration", "Struct", "Value", "ListValue", "Int64Value", "Any", "FieldMask"]
    found = produced_example("protobuf", "PROTOBUF", """syntax = "proto3"; %s
        message Order { repeated Item items = 1; Order next = 2; oneof payment { string card = 3; bool cash = 4; } map<int32, Item> by_id = 5;
                        State state = 6; optional bytes photo = 7; %s }
        message Item { int64 cents = 1; } enum State { NEW = 0; }""" % (
        imports, "".join("google.protobuf.%s a%s = %d;" % (name, name, at) for at, name in enumerate(known, 10))))
    assert list(found) == ["items", "card", "by_id", "state", "photo", *("a" + name for name in known)] and found["items"] == [{"cents": 0}]


def json_schema():
    properties = {"id": {"type": "integer", "minimum": 100}, "price": {"type": "number", "exclusiveMinimum": 0}, "state": {"enum": ["new"]},
                  "code": {"type": "string", "minLength": 6}, "sku": {"type": "string", "pattern": "^A-", "examples": ["A-1"]},
                  "items": {"type": "array", "minItems": 2, "items": {"$ref": "#/definitions/item"}},
                  "parent": {"oneOf": [{"$ref": "#"}, {"type": "null"}]},
                  "both": {"allOf": [{"$ref": "#/definitions/item"}, {"properties": {"n": {"const": 3}}}]}}
    found = produced_example("json", "JSON", {"type": "object", "properties": properties | {"next": {"$ref": "#"}}, "required": list(properties),
                                              "definitions": {"item": {"type": "object", "properties": {"gift": {"type": "boolean"}}}}})
    assert list(found) == list(properties) and found["both"] == {"gift": False, "n": 3}


def an_example_stays_small_if_every_value_is_huge():
    schema = record_of("R0", x="int")
    for level in range(1, 20):
        schema = record_of("R%d" % level, a=schema, b=schema["name"], c=schema["name"])
    assert 100 < len(example_for("huge", "AVRO", schema)) < 100000


broker = Broker("examples", http=True).start()
run(avro, protobuf, json_schema, an_example_stays_small_if_every_value_is_huge)
broker.stop()

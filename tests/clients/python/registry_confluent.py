"""confluent-kafka's serializers with the built-in registry. registry_clients.py writes the input and checks the output."""
import json, sys, tempfile
from functools import partial

from confluent_kafka.schema_registry import Schema, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.message_factory import GetMessageClass

from tests.clients.python.random_protobuf import compile_files

SETTINGS = [{"schema.id.serializer": header_schema_id_serializer}, {"auto.register.schemas": False}, {"normalize.schemas": True},
            {"auto.register.schemas": False, "use.latest.version": True},
            {"auto.register.schemas": False, "use.latest.version": True, "schema.id.serializer": header_schema_id_serializer}, {}]


def classes(kind: str, given: dict, value: dict) -> tuple:
    """Returns the constructors of the serializer and the deserializer, and the value in their form."""
    schema = Schema.from_dict(given["order"])
    if kind == "AVRO":
        return partial(AvroSerializer, schema_str=schema), AvroDeserializer, value
    if kind == "JSON":
        return partial(JSONSerializer, schema), partial(JSONDeserializer, None), value
    with tempfile.TemporaryDirectory() as folder:
        pool, _ = compile_files(folder, {name + ".proto": given[name]["schema"] for name in ("address", "order")})
    order = GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    return partial(ProtobufSerializer, order), partial(ProtobufDeserializer, order), order(**value)


def main() -> None:
    plan = json.load(sys.stdin)
    uncached = partial(SchemaRegistryClient, {"url": plan["url"]})
    for kind, given in plan["formats"].items():
        serializer, deserializer, value = classes(kind, given, plan["value"])
        assert deserializer(schema_registry_client=uncached())(bytes.fromhex(given["hex"]), SerializationContext(kind, MessageField.VALUE)) == value
        for settings in SETTINGS:
            context = SerializationContext(kind, MessageField.VALUE, [])
            data = serializer(schema_registry_client=uncached(), conf=settings)(value, context)
            assert deserializer(schema_registry_client=uncached())(data, context) == value, (kind, settings)
        print(data.hex())
    avro = plan["formats"]["AVRO"]
    whole = avro["order"]["schema"].replace('"shop.Address"', avro["address"]["schema"])
    data = AvroSerializer(uncached(), whole, conf={"auto.register.schemas": False})(plan["value"], SerializationContext("AVRO", MessageField.VALUE))
    assert data.hex() == avro["hex"], "a schema in one piece finds the version with references"


main()

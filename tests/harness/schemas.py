"""A client of the built-in schema registry."""
import base64
import contextlib
import http.client
import json
from urllib.parse import quote

from tests.harness.penstock import Broker

MEDIA_TYPE = "application/vnd.schemaregistry.v1+json"
NEW_FIELDS = {"Confluent-Accept-Unknown-Properties": "true"}
FORMATS = ("AVRO", "JSON", "PROTOBUF")
ADDRESS_SUBJECTS = {"AVRO": "shop.Address", "JSON": "address.json", "PROTOBUF": "address.proto"}


def compact(value: object) -> str:
    return json.dumps(value, separators=(",", ":"))


def avro_record(name: str, *required: str, **defaults: int) -> str:
    """Returns the canonical text of a record whose fields are ints."""
    fields = [{"name": field, "type": "int"} for field in required]
    fields += [{"name": field, "type": "int", "default": value} for field, value in defaults.items()]
    return compact({"type": "record", "name": name, "fields": fields})


class Schemas:
    prefix = "/registry"

    def __init__(self, broker: Broker, login: str | None = None, headers: dict[str, str] | None = None, timeout: float = 60) -> None:
        self.broker, self.timeout = broker, timeout
        self.headers = {"Content-Type": MEDIA_TYPE, **(headers or {})}
        if login := login or broker.login:
            self.headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()

    @property
    def port(self) -> int:
        return self.broker.http_port

    def check_media_type(self, response: http.client.HTTPResponse) -> None:
        assert response.headers["Content-Type"] == MEDIA_TYPE, response.headers

    def request(self, method: str, path: str, body: object = None) -> tuple[int, object]:
        """Returns 0 and the parsed body, or the registry's error code and message."""
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=self.timeout)) as connection:
            connection.request(method, self.prefix + path, body if body is None or isinstance(body, bytes) else json.dumps(body).encode(), self.headers)
            response = connection.getresponse()
            found = json.loads(response.read())
        self.check_media_type(response)
        if response.status == 200:
            return 0, found
        assert str(found["error_code"])[:3] == str(response.status), found
        return found["error_code"], found["message"]

    def error(self, method: str, path: str, body: object = None) -> int:
        return self.request(method, path, body)[0]

    def do(self, method: str, path: str, body: object = None) -> object:
        error, found = self.request(method, path, body)
        assert error == 0, (method, path, error, found)
        return found

    def get(self, path: str) -> object:
        return self.do("GET", path)

    def offer(self, subject: str, schema: str, **fields: object) -> tuple[int, object]:
        return self.request("POST", "/subjects/%s/versions" % quote(subject, safe=""), {"schema": schema, **fields})

    def register(self, subject: str, schema: str, **fields: object) -> int:
        error, found = self.offer(subject, schema, **fields)
        assert error == 0, (subject, error, found)
        return found["id"]

    def purge(self, path: str) -> None:
        self.do("DELETE", path)
        self.do("DELETE", path + "?permanent=true")


def address_schema(kind: str) -> dict:
    """Returns the request that registers what order_schema() refers to."""
    return {"schemaType": kind, "schema": {
        "AVRO": compact({"type": "record", "name": "Address", "namespace": "shop", "fields": [{"name": "city", "type": "string"}]}),
        "JSON": compact({"type": "object", "$id": "address.json", "properties": {"city": {"type": "string"}}}),
        "PROTOBUF": 'syntax = "proto3"; package shop; message Address { string city = 1; }'}[kind]}


def order_schema(kind: str) -> dict:
    """Returns the request that registers a schema with a reference and a map."""
    fields = {"total": "int", "address": "shop.Address", "notes": {"type": "map", "values": "string"}}
    text = {"AVRO": compact({"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": name, "type": fields[name]} for name in fields]}),
            "JSON": compact({"type": "object", "title": "Order", "properties": {"total": {"type": "integer"}, "address": {"$ref": "address.json"}}}),
            "PROTOBUF": 'syntax = "proto3"; package shop; import "address.proto"; '
                        'message Order { int32 total = 1; Address address = 2; map<string, string> notes = 3; }'}[kind]
    return {"schemaType": kind, "schema": text, "references": [{"name": ADDRESS_SUBJECTS[kind], "subject": ADDRESS_SUBJECTS[kind], "version": 1}]}


def comparable(method: str, path: str, error: int, found: object) -> object:
    """Leaves out what differs between registries: the text of an error, the order of a list, the layout of a schema, and added fields."""
    if error or isinstance(found, list):
        return error or sorted(found)
    if path.startswith("/subjects/") and path.endswith("/versions"):
        return found["id"]
    if "schema" not in found:
        return found
    schema = found["schema"].split() if found.get("schemaType") == "PROTOBUF" else json.loads(found["schema"])
    references = found.get("references") if method == "GET" else None  # Karapace's lookup by text omits them
    return schema, references, found.get("schemaType", "AVRO"), [found.get(name) for name in ("subject", "version", "id")]


def check_responses(api: Schemas, responses: list[tuple]) -> None:
    """Repeats requests that another registry has answered. Each entry is (request, error code, response)."""
    pairs = [(request, comparable(*request[:2], *expected), comparable(*request[:2], *api.request(*request))) for request, *expected in responses]
    differences = ["%s: expected %s, but found %s" % pair for pair in pairs if pair[1] != pair[2]]
    assert not differences, "\n".join(differences)

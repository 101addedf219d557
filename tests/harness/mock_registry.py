"""A small schema registry on 127.0.0.1, with the routes that serializers and Penstock call.

Its responses to GET have the fields, the order of keys in Avro schemas and the error codes of Karapace 6.2.0. Unlike Karapace, it has
Confluent's GUIDs and references for JSON Schema, and it serves Protobuf in the form in which it was registered."""
import hashlib, http.server, json, ssl, struct, threading, uuid
from urllib.parse import parse_qs, unquote, urlsplit

from tests.harness.batches import Sent, batch_of, varint
from tests.harness.penstock import reserve_port

PATIENT = "schema.registry.timeout.ms=3600000"  # no lookup fails because the machine stalls


def framed(schema_id: int, payload: bytes) -> bytes:
    return struct.pack(">bi", 0, schema_id) + payload


def avro_text(text: str) -> bytes:
    return varint(len(text.encode())) + text.encode()


def spaced_batch(records: list[tuple], timestamp: int | None = None) -> bytes:
    """Builds a batch from (key, value) or (key, value, {header: value}), with timestamps 1 ms apart."""
    return batch_of([Sent(value, dict(*headers), key) for key, value, *headers in records], step_ms=1, timestamp=timestamp)


class Handler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *arguments: object) -> None:
        pass

    def respond(self, status: int, body: dict | list | None) -> None:
        data = json.dumps(body or {"error_code": status, "message": "HTTP %d" % status}).encode()
        self.send_response(status)
        self.send_header("Content-Type", "application/vnd.schemaregistry.v1+json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self) -> None:
        registry, url = self.server, urlsplit(self.path)
        registry.requests.append(self.path)
        registry.is_open.wait()
        if registry.authorization not in (None, self.headers["Authorization"]):
            return self.respond(401, None)
        if self.path in registry.fixed:
            return self.respond(200 if registry.fixed[self.path] else 404, registry.fixed[self.path])
        parts = [unquote(part) for part in url.path.split("/")[1:]]
        if parts[0] == "schemas" and len(parts) == 4 and (found := registry.find(parts[:3])):
            same = [one for one in registry.versions if one["id"] == found["id"]]
            return self.respond(200, [{"context": ".", "id": found["id"]}] if parts[3] == "ids" else
                                [{"subject": one["subject"], "version": one["version"]} for one in same])
        found = registry.find(parts)
        if found and parse_qs(url.query).get("format") == ["serialized"] and found["id"] in registry.descriptors:
            found = dict(found, schema=registry.descriptors[found["id"]])
        by_id = url.path.startswith("/schemas/")
        if not found:
            return self.respond(404, {"error_code": 40403, "message": "Schema not found"} if by_id else
                                {"error_code": 40401, "message": "Subject not found."} if url.path.startswith("/subjects/") else None)
        if "schemaType" not in found:
            found = dict(found, schema=json.dumps(json.loads(found["schema"]), sort_keys=True, separators=(",", ":")))
        names = ["schema", "references", "schemaType"] if by_id else ["subject", "version", "id", "schema", "references", "schemaType"]
        return self.respond(200, {name: found[name] for name in names if found.get(name)})

    def do_POST(self) -> None:
        parts = [unquote(part) for part in urlsplit(self.path).path.split("/")[1:]]
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.respond(200, self.server.add(body["schema"], body.get("schemaType"), parts[1], body.get("references")))


class MockRegistry(http.server.ThreadingHTTPServer):
    """`authorization` is the header that GET requests must have. They wait while `is_open` is cleared."""

    def __init__(self, authorization: str | None = None, tls: ssl.SSLContext | None = None) -> None:
        self.holder = reserve_port()  # no other program gets the port after stop()
        super().__init__(self.holder.getsockname(), Handler)
        self.authorization = authorization
        self.versions: list[dict] = []
        self.descriptors: dict[int, str] = {}  # what format=serialized returns
        self.fixed: dict[str, dict | None] = {}  # responses by path and query; None is status 404
        self.requests: list[str] = []
        self.is_open = threading.Event()
        self.is_open.set()
        self.url = "%s://127.0.0.1:%d" % ("https" if tls else "http", self.server_port)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, request: object, client_address: object) -> None:
        """Clients give up, and refuse certificates."""

    def add(self, schema: str, kind: str | None = None, subject: str = "s", references: list[dict] | None = None) -> dict:
        same = [one for one in self.versions if one["subject"] == subject]
        for one in same:
            if one["schema"] == schema:
                return one
        number = len(self.versions) + 1
        self.versions.append({"subject": subject, "version": len(same) + 1, "id": number, "schema": schema, "references": references or [],
                              "guid": str(uuid.UUID(bytes=hashlib.md5(b"%d" % number).digest())),
                              **({"schemaType": kind} if kind not in (None, "AVRO") else {})})
        return self.versions[-1]

    def find(self, parts: list[str]) -> dict | None:
        for one in reversed(self.versions):
            if parts in (["schemas", "ids", str(one["id"])], ["schemas", "guids", one["guid"]], ["subjects", one["subject"], "versions", "latest"],
                         ["subjects", one["subject"], "versions", str(one["version"])]):
                return one
        return None

    def stop(self) -> None:
        self.is_open.set()
        self.shutdown()
        self.server_close()

"""`penstock produce` and the JSON API encode JSON with a schema, and an export that is produced again has the same bytes."""
import base64, json, os, struct, subprocess, uuid
from urllib.parse import urlencode

from tests.harness.admin import create
from tests.harness.batches import varint
from tests.harness.mock_registry import PATIENT, MockRegistry, avro_text, framed, spaced_batch
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, Broker, run

TIME_MS = 1714568400000


def record_of(name: str, **fields: object) -> dict:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


def add(subject: str, schema: object, kind: str | None = None, references: list[dict] | None = None) -> int:
    return registry.add(json.dumps(schema), kind, subject, references)["id"]


def fill(topic: str, records: list[tuple]) -> None:
    create(client, topic)
    assert client.produce(topic, spaced_batch(records, TIME_MS)) == (0, 0)


def produce(topic: str, lines: str, *flags: str) -> tuple[int, str]:
    done = subprocess.run([os.path.join(BUILD, "penstock"), "produce", "-q", "-t", topic, "-b", "127.0.0.1:%d" % broker.port, *REGISTRY, *flags],
                          input=lines, capture_output=True, text=True, timeout=120)
    return done.returncode, done.stderr


def consume(topic: str, *flags: str) -> str:
    return broker.cli("consume", topic, "-o", "beginning", "-e", *REGISTRY, *flags)


def search(topic: str, **query: object) -> list[dict]:
    return [line["record"] for line in broker.get("/topics/%s/records?%s" % (topic, urlencode({"from": "oldest", **query}))) if "record" in line]


def export(topic: str, form: str = "jsonl", **query: object) -> str:
    return broker.send("/api/v1/topics/%s/records?%s" % (topic, urlencode({"export": form, **query}))).read().decode()


def the_command_encodes_three_formats() -> None:
    for line, flags in (('{"id": 2}', ["-r", registry.url]), ('{"id": 3}', ["--value-schema", "orders-value@1"]),
                        ('{"sku": "A"}', ["--value-schema", str(ITEM), "--message", "Item"]),
                        ('{"n": 1}', ["-s", "value=json", "--value-schema", "counts"]), ('"k"|', ["-s", "avro", "-K", "|", "-Z"]),
                        (json.dumps({"payload": '{"id": 4}'}), ["-J", "-s", "value=avro"])):
        assert produce("orders", line + "\n", *flags) == (0, ""), flags
    assert client.read_all("orders") == [framed(NEW, b"\4"), framed(OLD, b"\6"), framed(ITEM, b"\2\2\n\1A"), framed(COUNT, b'{"n":1}'), None,
                                         framed(NEW, b"\x08")]
    assert search("orders")[4]["key"]["decoded"]["json"] == '"k"'


def the_command_stops_at_the_first_mismatch() -> None:
    status, text = produce("stops", '{"id":1}\n{"id":"x"}\n{"id":3}\n', "--value-schema", "orders-value")
    assert status == 1 and 'line 2: value: it does not match schema %d: id: expected an integer of 64 bits, but found "x"' % NEW in text, text
    for flags, message in ((["-s", "value=avro"], "subject stops-value: the registry does not have it"), (["-s", "int64"], "expected avro"),
                           (["-s", "value=avro", "--value-schema", "items"], "its format is protobuf"),
                           (["--value-schema", "counts"], "n: expected at least 0"), (["--value-schema", "a@0"], "SUBJECT@VERSION")):
        status, text = produce("stops", '{"n":-1}\n', *flags)
        assert status != 0 and message in text, text
    assert client.read_all("stops") == [framed(NEW, b"\2")]


def the_api_encodes_and_names_the_field() -> None:
    post = lambda value, **more: broker.ask("POST", "/topics/api/records", {"value": value, **more})
    create(client, "api")
    for value, message in (({"json": {}}, "subject api-value: the registry does not"), ({"json": {}, "schema_id": OLD}, "id: the field is missing"),
                           ({"json": "{", "schema_id": OLD}, "not JSON"), ({"text": "{}", "schema_id": OLD}, "is encoded with a schema"),
                           ({"json": {}, "subject": ".."}, "a subject must be"), ({"json": {}, "schema_id": 1, "version": 1}, "give either")):
        status, body = post(value)
        assert status == 400 and message in str(body), body
    own = add("api-value", "long")
    assert post({"json": "9007199254740993"})[1]["value_schema_id"] == own
    for value in ({"json": {"id": 1}, "subject": "orders-value", "version": 1}, {"json": {"sku": "A"}, "schema_id": ITEM, "type": "Item"}):
        Description(broker.get("/openapi.json")).check(value, {"$ref": "#/components/schemas/NewPart"})
        assert post(value, headers=[{"name": "__value_schema_id", "value": {"base64": "AAAAAAk="}}])[0] == 201
    assert client.read_all("api") == [framed(own, varint(2 ** 53 + 1)), framed(OLD, b"\2"), framed(ITEM, b"\2\2\n\1A")]
    assert [record["headers"] for record in search("api")] == [[]] * 3


def the_api_leaves_the_schema_in_its_header() -> None:
    def post(value: dict, *headers: bytes) -> tuple[int, dict]:
        return broker.ask("POST", "/topics/headed/records", {"value": {**value, "schema_in_header": True}, "headers": [
            {"name": "__value_schema_id", "value": {"base64": base64.b64encode(header).decode()}} for header in headers]})

    create(client, "headed")
    version = registry.add('syntax = "proto3"; message A {} message B { int32 n = 1; }', "PROTOBUF", "headed")
    guid = b"\1" + uuid.UUID(version["guid"]).bytes
    for value, headers, message in (({"json": {}}, [], "needs a header"), ({"json": {}}, [guid[:9]], "needs a header"),
                                    ({"json": {}}, [b""], "needs a header"),
                                    ({"json": {}}, [b"\1" * 17], "schema 01010101-"), ({"json": {"x": 1}}, [guid], "match schema " + version["guid"]),
                                    ({"json": {}, "version": 1}, [guid], "only the header"), ({"text": "{}"}, [guid], "is encoded with a schema")):
        status, body = post(value, *headers)
        assert status == 400 and message in str(body), body
    for value, header in (({"json": {"n": 5}, "type": "B"}, guid + b"\0"), ({"json": {}}, guid + b"\2\2"), ({"json": {"id": 1}}, framed(OLD, b""))):
        status, body = post(value, header)
        assert status == 201 and "value_schema_id" not in body, body
    assert consume("headed", "-f", "%s{hex},") == "0805,,02,"
    headers = [base64.b64decode(json.loads(line)["headers_base64"][1]) for line in consume("headed", "-J").splitlines()[:2]]
    assert headers == [guid + b"\2\2", guid + b"\0"], headers
    assert [record["value"]["decoded"]["json"] for record in search("headed")] == ['{"n":5}', "{}", '{"id":1}']


def an_export_gives_the_same_bytes() -> None:
    guid = b"\1" + uuid.UUID(registry.versions[OLD - 1]["guid"]).bytes
    values = [framed(OLD, b"\2"), framed(ITEM, b"\2\2\n\1A"), framed(COUNT, b'{"n": 1}'), framed(add("nothing", "null"), b""), framed(999, b"a"),
              b"\n\4anna\x10\5", b'{"a":\r\n1}', b"[1] ", b"[1]", b'["\\ud800"]', b'"text"', b"null", b"\xef\xbb\xbf{}", b"\x81\xa1n\1", b"", None]
    fill("mixed", [(struct.pack(">q", 42), value) for value in values] + [(b"", b"\2", {"__value_schema_id": guid, "note": b"text"})])
    for form in ("auto", "json", "avro"):
        assert produce("copy-" + form, export("mixed", value_format=form), "-J", "-X", "enable.idempotence=false") == (0, "")
        assert search("copy-" + form) == search("mixed"), form
    lines = [json.loads(line) for line in export("mixed").splitlines()]
    assert (lines[0]["key_guess"], lines[0]["value"], lines[-1]["headers"][2:]) == ("int64", {"id": 1}, ["note", "text"])
    assert "value_base64" not in lines[8] and "key: guessed to be int64" in export("mixed", "csv")


def a_decoded_record_can_be_corrected() -> None:
    fill("wrong", [(struct.pack(">q", 42), value) for value in (framed(OLD, b"\2"), framed(ITEM, b"\2\2\n\1A"), None)])
    printed = consume("wrong", "-s", "auto", "-J")
    assert "add -s value=auto" in produce("right", printed, "-J")[1]
    for lines in (printed, export("wrong")):
        assert produce("right", lines.replace('"sku":"A"', '"sku":"B"'), "-J", "-s", "value=auto") == (0, "")
    assert client.read_all("right") == [framed(OLD, b"\2"), framed(ITEM, b"\2\2\n\1B"), None] * 2
    assert {record["key"]["base64"] for record in search("right")} == {"AAAAAAAAACo="}


def a_corrected_record_keeps_its_schema_in_the_header() -> None:
    def named(schema: int, indexes: bytes = b"") -> dict[str, bytes]:
        return {"__value_schema_id": b"\1" + uuid.UUID(registry.versions[schema - 1]["guid"]).bytes + indexes}

    for topic, item in ("by-guid", b"\n\1A"), ("corrected", b"\n\1B"):
        fill(topic, [(None, b"\2", named(OLD)), (None, item, named(ITEM, b"\2\2")), (None, b"\2", {"__value_schema_id": framed(OLD, b"")})])
    printed = consume("by-guid", "-s", "auto", "-J")
    assert produce("by-guid-again", printed.replace('"sku":"A"', '"sku":"B"'), "-J", "-s", "value=auto") == (0, "")
    assert export("by-guid-again", value_format="raw") == export("corrected", value_format="raw").replace("corrected", "by-guid-again")


def a_guid_of_another_registry_gives_way_to_the_latest_version() -> None:
    fill("foreign", [(None, b"\2", {"__value_schema_id": b"\1" + uuid.UUID(registry.versions[OLD - 1]["guid"]).bytes})] * 2)
    lines = [json.loads(line) for line in consume("foreign", "-s", "auto", "-J").splitlines()]
    for line in lines:
        line["headers_base64"][1] = base64.b64encode(b"\1" * 17).decode()
    printed = "".join(json.dumps(line) + "\n" for line in lines)
    assert "subject moved-value: the registry does not have it" in produce("moved", printed, "-J", "-s", "value=auto")[1]
    latest = add("arrived-value", record_of("Arrival", id="long"))
    assert produce("arrived", printed, "-J", "-s", "value=auto") == (0, "")
    assert client.read_all("arrived") == [framed(latest, b"\2")] * 2
    assert [record["headers"] for record in search("arrived")] == [[]] * 2


def a_union_of_records_names_the_event() -> None:
    events = add("events-value", [record_of("shop.Paid", id="int"), record_of("shop.Cancelled", id="int")])
    fill("events", [(None, framed(events, data)) for data in (b"\0\2", b"\2\2")])
    for query in ({"value": "Cancelled"}, {"where": "@type = 'shop.Cancelled' and id = 1"}):
        assert [record["value"]["decoded"]["type"] for record in search("events", **query)] == ["shop.Cancelled"], query


def debeziums_values_are_readable() -> None:
    row = add("rows-value", record_of("Row", day={"type": "int", "connect.name": "io.debezium.time.Date"},
                                      at={"type": "long", "connect.name": "io.debezium.time.MicroTimestamp"},
                                      amount=["null", record_of("io.debezium.data.VariableScaleDecimal", scale="int", value="bytes")]))
    value = framed(row, b"\2" + varint(TIME_MS * 1000) + b"\2\4\4" + struct.pack(">h", 12345))
    fill("rows", [(None, value)])
    shown = [record["value"]["decoded"]["json"] for record in search("rows", where="amount > 100")]
    assert shown == ['{"day":"1970-01-02","at":"2024-05-01T13:00:00.000000","amount":123.45}'], shown
    assert produce("rows", shown[0], "-s", "value=avro") == (0, "") and client.read_all("rows") == [value] * 2


def other_frameworks_records_are_explained() -> None:
    key, start = framed(KEY, avro_text("k")), {"key": "k", "window_start": "2024-05-01T13:00:00.000Z"}
    fill("others", [(key + struct.pack(">q", TIME_MS), b"", {"kafka_dlt-original-offset": struct.pack(">q", 300)}),
                    (key + struct.pack(">qq", TIME_MS + 1, TIME_MS), b"\2\4ab", {"apicurio.value.globalId": struct.pack(">q", 1)}),
                    (key + b"leftover", b"")])
    first, second, third = search("others")
    assert json.loads(first["key"]["decoded"]["json"]) == start and "left over" in third["key"]["problem"]
    assert json.loads(second["key"]["decoded"]["json"]) == {**start, "window_end": "2024-05-01T13:00:00.001Z"}
    assert first["headers"][0]["value"]["decoded"]["json"] == "300" and "Apicurio" in second["value"]["problem"]
    assert search("others", where="header.kafka_dlt-original-offset > 299") == [first]


def each_context_has_its_own_ids() -> None:
    """The reference is softly deleted, and lies in the context of the schema that refers to it."""
    registry.fixed["/schemas/ids/%d?subject=payments-value" % OLD] = {
        "subject": ":.billing:payments-value", "schema": '"Cents"', "references": [{"name": "Cents", "subject": "cents", "version": 1}]}
    registry.fixed["/subjects/%3A.billing%3Acents/versions/1?deleted=true"] = {"schema": json.dumps(record_of("Cents", cents="int"))}
    registry.fixed["/schemas/ids/%d?subject=dead-value" % OLD] = None
    for topic, value in (("dead", '{"id":1}'), ("payments", '{"cents":1}')):
        fill(topic, [(framed(OLD, b"\2"),) * 2])
        assert [search(topic)[0][part]["decoded"]["json"] for part in ("key", "value")] == ['{"id":1}', value]
    assert sorted(consume("dead", "payments", "-G", "both", "--commit-unread", "-s", "avro").split()) == ['{"cents":1}', '{"id":1}']


def the_built_in_registry_encodes_too() -> None:
    own = Broker("built-in", http=True).start()
    create(own.client(), "t")
    post = lambda: own.ask("POST", "/topics/t/records", {"value": {"json": {"id": 1}}})
    assert post()[0] == 400
    for number, kind in enumerate(("int", "long"), 1):
        body = json.dumps({"schema": json.dumps(record_of("T", id=kind))}).encode()
        assert own.send("/registry/subjects/t-value/versions", "POST", {"Content-Type": "application/json"}, body=body).status == 200
        assert post()[1]["value_schema_id"] == number
    own.cli("produce", "-t", "t", "-r", "http://127.0.0.1:%d/registry" % own.http_port, "-X", PATIENT, stdin='{"id":2}')
    assert own.client().read_all("t") == [framed(1, b"\2"), framed(2, b"\2"), framed(2, b"\4")]
    own.stop()


def nothing_is_produced_while_the_registry_is_down() -> None:
    create(client, "down")
    registry.stop()
    assert broker.ask("POST", "/topics/down/records", {"value": {"json": 1}})[0] == 503
    assert "cannot be reached" in produce("down", "1\n", "-s", "value=avro")[1] and search("down") == []


registry = MockRegistry()
REGISTRY = ["-X", PATIENT, "-X", "schema.registry.url=" + registry.url]
OLD, NEW = (add("orders-value", record_of("Order", id=kind)) for kind in ("int", "long"))
KEY = add("orders-key", "string")
ITEM = registry.add('syntax = "proto3"; message Other {} message Item { string sku = 1; }', "PROTOBUF", "items")["id"]
add("natural", {"minimum": 0}, "JSON")
COUNT = add("counts", {"properties": {"n": {"$ref": "natural.json"}}}, "JSON", [{"name": "natural.json", "subject": "natural", "version": 1}])
broker = Broker("encoding", [*REGISTRY[1::2], "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0", "log.retention.ms=-1"],
                http=True).start()
client = broker.client()
run(the_command_encodes_three_formats, the_command_stops_at_the_first_mismatch, the_api_encodes_and_names_the_field, an_export_gives_the_same_bytes,
    a_decoded_record_can_be_corrected, a_corrected_record_keeps_its_schema_in_the_header, a_guid_of_another_registry_gives_way_to_the_latest_version,
    a_union_of_records_names_the_event, debeziums_values_are_readable, other_frameworks_records_are_explained,
    the_api_leaves_the_schema_in_its_header, each_context_has_its_own_ids, the_built_in_registry_encodes_too,
    nothing_is_produced_while_the_registry_is_down)
broker.stop()

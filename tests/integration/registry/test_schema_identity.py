"""When two schemas are the same, and which schemas and requests of Confluent's users the registry accepts."""
import base64
import gzip
import hashlib
import json
import uuid

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.mock_registry import framed
from tests.harness.old_schemas import VECTOR
from tests.harness.penstock import Broker, run
from tests.harness.schemas import Schemas, avro_record, compact

EVENT = "message Event { map<string, string> labels = 1; message Paid { int64 paid = 1; } %s }"
OWNED = {"schema": avro_record("K", a=0), "metadata": {"properties": {"owner": "a"}}}
CONFLUENTS_GUID = "406a6b61-6b2d-c84e-2346-7e1a8a0d630e"  # of OWNED, from its registry 8.1.0
OLD = json.loads(gzip.decompress(VECTOR.read_bytes()))


def start() -> Broker:
    """The topic begins with the records of release 0.4.0 and of Confluent's registry."""
    broker = Broker(http=True).start()
    foreign = {"owned": {"id": 50, **OWNED}, ":.billing:pay-value": {"id": 1, "schema": '"long"'}, ":.billing:AVRO": {"id": 2, "schema": '"int"'}}
    records = OLD["records"] + [(compact({"keytype": "SCHEMA", "subject": name, "version": 1, "magic": 1}), compact(foreign[name])) for name in foreign]
    create(broker.client(), "_schemas", {"cleanup.policy": "compact"})
    assert broker.client().produce("_schemas", batch([value.encode() for _, value in records], keys=[key.encode() for key, _ in records]))[0] == 0
    assert alter(broker.client(), TOPIC, "_schemas", {"flush.messages": "1"})[0] == 0
    return broker


def proto(text: str, **fields: object) -> dict:
    return {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; ' + text, **fields}


def post(subject: str, query: str = "", **fields: object) -> dict:
    return api.do("POST", "/subjects/%s/versions%s" % (subject, query), fields)


def reasons(subject: str, **fields: object) -> str:
    verdict = api.do("POST", "/compatibility/subjects/%s/versions?verbose=true" % subject, fields)
    assert verdict["is_compatible"] == (not verdict["messages"])
    return "\n".join(verdict["messages"])


def cli(*arguments: str, stdin: str = "") -> str:
    return broker.cli(*arguments, "-r", "http://127.0.0.1:%d/registry" % broker.http_port, stdin=stdin)


def the_ids_and_guids_of_the_last_release_stay_valid() -> None:
    for subject, request, response in OLD["registrations"]:
        assert api.do("POST", "/subjects/" + subject, request)["id"] == response["id"], request
        assert api.register(subject, **request) == response["id"], request
    api.do("DELETE", "/subjects/contracts/versions/2")
    broker.restart()
    for _, _, response in OLD["registrations"]:
        for found in api.get("/schemas/ids/%(id)d" % response), api.get("/schemas/guids/%(guid)s" % response):
            assert all(found.get(name) == response.get(name) for name in ("schema", "references", "metadata", "ruleSet")), (found, response)


def proto2(fields: str) -> dict:
    return {"schemaType": "PROTOBUF", "schema": 'syntax = "proto2"; message M { %s }' % fields}


def only_descriptors_have_a_plus_sign_in_exponents() -> None:
    path = "/schemas/ids/%d" % api.register("exponents", **proto2(
        'optional float a = 1 [default = 1000000]; optional double b = 2 [default = -1.5e+20]; optional float c = 3 [default = 1e-9];'
        'optional string d = 4 [default = "2e+06"];'))
    text = api.get(path)["schema"]
    assert all("= %s]" % value in text for value in ("1e06", "-1.5e20", "1e-09", '"2e+06"')), text
    assert b"1e+06" in base64.b64decode(api.get(path + "?format=serialized")["schema"])


def a_schema_that_is_stored_with_a_plus_sign_keeps_its_id() -> None:
    a, b = "optional float a = 1 [default = 1e+06];", "optional int32 b = 2;"
    forms = [(700, "", (b, a)), (701, "?normalize=true", (a, b))]
    sent = proto2(b + a.replace("1e+06", "1000000"))
    api.do("PUT", "/mode/signed", {"mode": "IMPORT"})
    for id, _, fields in forms:
        post("signed", id=id, schemaType="PROTOBUF", schema='syntax = "proto2";\n\nmessage M {\n  %s\n  %s\n}\n' % fields)
    api.do("PUT", "/mode/signed", {"mode": "READWRITE"})
    assert post("signed", **sent)["id"] == 700
    for id, query, _ in forms:
        assert post("signed-%d" % id, query, **sent)["id"] == id


def the_default_of_bytes_may_lack_its_quotes() -> None:
    bare, quoted = (api.register("bytes", **proto2("optional bytes a = 1 [default = %s];" % text)) for text in ("abc", '"abc"'))
    assert bare == quoted and '[default = "abc"]' in api.get("/schemas/ids/%d" % bare)["schema"]
    assert api.offer("string", **proto2("optional string a = 1 [default = abc];"))[0] == 42201


def guids_are_confluents() -> None:
    assert api.get("/schemas/guids/" + CONFLUENTS_GUID)["metadata"] == OWNED["metadata"] and api.register("owned-too", **OWNED) == 50
    found = post("hashed", schema='"int"', metadata={"sensitive": ["s"], "properties": {"q": 2, "p": "1"}, "tags": {"t": ["y", "x", "y"]}},
                 ruleSet={"domainRules": [{"disabled": True, "params": {"k": "v"}, "type": "CEL", "name": "n"}]})
    assert uuid.UUID(found["guid"]).bytes == hashlib.md5(b'"int"\1txyp1q2s\1nTRANSFORMWRITEREADCELkv\1').digest()
    colliding = [post("colliding", schema='"int"', metadata={"properties": properties}) for properties in ({"ab": "c"}, {"a": "bc"})]
    api.do("PUT", "/mode/imported", {"mode": "IMPORT"})
    guid = str(uuid.UUID(int=7))
    api.register("imported", '"float"', id=100, guid=guid)
    assert api.offer("imported", '"double"', id=101, guid=CONFLUENTS_GUID)[0] == 42205
    broker.restart()
    assert api.get("/schemas/guids/" + guid)["schema"] == '"float"' and api.register("not-imported", '"float"') == 100
    assert Schemas(broker, headers={"User-Agent": "Java/17"}).get("/subjects/imported/versions/latest")["guid"] == guid, "Java cannot compute it"
    assert all(api.get("/schemas/guids/" + one["guid"])["metadata"] == one["metadata"] for one in colliding)


def an_id_of_a_context_never_gives_another_schema() -> None:
    for query, error in {"1?subject=:.billing:pay-value": 42208, "1?subject=pay-value": 42208, "1/schema?subject=:.other:": 42208,
                         "1?subject=:.:x": 0, "2?subject=pay-value": 0, "2?subject=AVRO": 0}.items():
        assert api.error("GET", "/schemas/ids/" + query) == error, query


def an_id_is_shared_only_with_equal_message_positions() -> None:
    text = api.register("events", **proto(EVENT % "message Refunded { int64 refunded = 1; }"))
    descriptor = api.get("/schemas/ids/%d?format=serialized" % text)
    own = post("normalized", "?normalize=true", **descriptor)
    assert api.register("events", **descriptor) == api.register("paid-value", **descriptor) == own["id"] != text
    create(broker.client(), "paid")
    assert broker.client().produce("paid", batch([framed(own["id"], b"\4\0\2\10\5"), framed(text, b"\4\0\0\10\5")]))[0] == 0
    assert cli("consume", "paid", "-o", "beginning", "-e", "-s", "value=protobuf").split() == ['{"paid":5}'] * 2
    assert post("events", "?normalize=true", schema=own["schema"], schemaType="PROTOBUF")["id"] == text, "Java then skips the entries"
    text = api.register("one-event", **proto(EVENT % ""))
    descriptor = api.get("/schemas/ids/%d?format=serialized" % text)
    api.do("PUT", "/mode/one-event", {"mode": "READONLY"})
    assert api.register("one-event", **descriptor) == text
    api.do("DELETE", "/mode/one-event")
    assert api.do("POST", "/subjects/one-event", descriptor)["id"] == text != api.register("one-event", **descriptor)


def a_lookup_keeps_the_latest_version() -> None:
    """A producer with use.latest.version writes the positions of its descriptor, whichever form is the latest."""
    file = proto(EVENT % "message Lost { int64 lost = 1; }")
    text, = {api.register(subject, **file) for subject in ("as-text", "event.proto")}
    descriptor = api.get("/schemas/ids/%d?format=serialized" % text)
    api.register("looked-value", **descriptor)
    answers = [api.request("POST", "/subjects/looked-value", file)[1], api.request("POST", "/subjects/as-text", descriptor)[1]]
    latest = api.get("/subjects/looked-value/versions/latest")["id"]
    create(broker.client(), "looked")
    assert broker.client().produce("looked", batch([framed(latest, b"\4\0\2\10\5")]))[0] == 0
    assert (read := cli("consume", "looked", "-o", "beginning", "-e", "-s", "value=protobuf").split()) == ['{"paid":5}'], read
    assert all("follow a map" in answer for answer in answers) and api.get("/subjects/as-text/versions") == [1]
    assert api.do("POST", "/subjects/event.proto", descriptor)["id"] == text


def avro_in_one_piece_finds_the_version_with_references() -> None:
    names = ["E%d" % n for n in range(101)]
    for name in names:
        api.register(name, avro_record(name, "n"))
    again = {"type": "array", "items": "E0"}
    number = api.register("union", compact([*names, again]), references=[{"name": name, "subject": name, "version": 1} for name in names[::-1]])
    whole = compact([*(json.loads(avro_record(name, "n")) for name in names), again])
    assert api.do("POST", "/subjects/union", {"schema": whole})["id"] == api.register("union", whole) == number
    assert api.get("/schemas/ids/%d?format=resolved" % number)["schema"] == whole
    assert api.error("POST", "/subjects/union", {"schema": whole.replace("int", "long", 1)}) == 40403


def contracts_are_parsed_amended_and_removed() -> None:
    bare = post("m", schema='"int"')
    owned = post("m", metadata={"properties": {"team": "x", "owner": "y"}}, ruleSet={"domainRules": [{"name": "n"}]})
    assert (owned["version"], owned["schema"]) == (2, '"int"')
    assert post("m", schema='"int"', metadata={"tags": None, "sensitive": [], "properties": {"team": "x", "owner": "y"}}) == owned
    assert post("m", schema='"int"', metadata={}, ruleSet={}) == bare | {"version": 3}
    post("n", schema='"string"', metadata={"properties": {"confluent:version": "1"}})
    assert post("n", schema='"bytes"')["metadata"] == {"properties": {"confluent:version": "2"}}
    assert [post("n", schema='"string"', version=number)["version"] for number in (0, -1, -1)] == [1, 3, 3]
    for wrong in ({"metadata": {"tags": ["pii"]}}, {"metadata": {"properties": {"a": None}}}, {"metadata": {"sensitive": "a"}},
                  {"ruleSet": {"domainRules": [{"mode": "x"}]}}, {"ruleSet": {"domainRules": [1]}}):
        assert api.offer("m", '"int"', **wrong)[0] == 42201, wrong
    assert api.error("POST", "/subjects/none/versions", {"metadata": OWNED["metadata"]}) == 42201


def the_schemas_of_connectors_work_and_evolve() -> None:
    cases = [({"schema": avro_record("my-pg.2024.Value", "id").replace("]", "@]")}, ',{"name":"n","type":"int","default":0}')]
    cases += [(proto(text), "optional int32 n = 9;") for text in (
        "package my-pg.2024db.t; message Value { int32 id = 1; .my-pg.2024db.t.Value before = 2; @ }",
        "message Value { int32 id = 1; optional string address_1 = 2; optional string address1 = 3; @ }",
        'import "gogoproto/gogo.proto"; message Value { int32 id = 1 [(gogoproto.nullable) = false]; @ }')]
    for index, (request, column) in enumerate(cases):
        topic = "table%d" % index
        for addition in "", column:
            number = post(topic + "-value", "?normalize=true", **request | {"schema": request["schema"].replace("@", addition)})["id"]
        assert reasons(topic + "-value", **api.get("/schemas/ids/%d?format=serialized" % number)) == ""
        cli("produce", "-t", topic, "-s", "value=auto", stdin='\n{"id":1,"n":2}\r\n \r\n\n')
        assert cli("consume", topic, "-o", "beginning", "-e", "-s", "value=auto") == '{"id":1,"n":2}\n'


def an_imported_message_may_change_its_package() -> None:
    def order(*packages: str) -> dict:
        return proto("".join('import "%s";' % name for name in set(packages)) + "message Order { %s.Money a = 1; %s.Money b = 2; }" % packages,
                     references=[{"name": name, "subject": name, "version": 1} for name in set(packages)])
    for package, kind in ("v1", "int64"), ("v2", "int64"), ("v3", "string"):
        api.register(package, **proto("package %s; message Money { %s cents = 1; }" % (package, kind)))
    api.register("order", **order("v1", "v1"))
    assert reasons("order", **order("v2", "v2")) == "" and "v3.Money.cents" in reasons("order", **order("v2", "v3"))


def errors_name_their_place() -> None:
    def union(kind: str) -> dict:
        branches = [{"type": "object", "properties": {"kind": {"const": tag}, "cents": {"type": cents}}}
                    for tag, cents in (("paid", "number"), ("refunded", kind))]
        return {"schemaType": "JSON", "schema": compact({"oneOf": branches})}
    api.register("tagged", **union("number"))
    assert all(part in reasons("tagged", **union("string")) for part in ("branch refunded", "at cents"))
    assert "line 3, column 7" in reasons("s", schema='/* a\nb */[\n"int",]') and "line 2, column 1" in reasons("s", schema='{"a":1,\n}', schemaType="JSON")


def patterns_are_ecmascripts() -> None:
    cases = [(r"^[\u00e0-\u00ff]+$", "é", "e"), ("^a{1,2000}$", "a" * 2000, "a" * 2001), ("^(?=a)(a+)+$", "a", "a" * 60 + "b")]
    for index, (pattern, good, bad) in enumerate(cases):
        create(broker.client(), "p%d" % index)
        api.register("p%d-value" % index, compact({"pattern": pattern}), schemaType="JSON")
        classes = [broker.ask("POST", "/topics/p%d/records" % index, {"value": {"json": json.dumps(text)}})[0] // 100 for text in (good, bad)]
        assert classes == [2, 4], pattern


def requests_are_served_or_refused_but_not_misread() -> None:
    assert api.get("/contexts/./subjects/owned/versions/LATEST")["id"] == 50 and api.error("GET", "/contexts/.billing/schemas/ids/1") == 404
    assert "does not support contexts" in api.request("GET", "/contexts/.billing/subjects")[1]
    assert len(api.get("/v1/metadata/id")["scope"]["clusters"]["kafka-cluster"]) == 22
    untyped = Schemas(broker)
    del untyped.headers["Content-Type"]
    assert untyped.register("owned", **OWNED) == 50
    untyped.headers["Origin"] = "http://other.example"
    assert untyped.offer("owned", **OWNED)[0] == 403
    for fields, error in ({"compatibilityPolicy": "LOGICAL"}, 42203), ({"validateFields": True}, 42203), ({"validateFields": False}, 0):
        assert api.error("PUT", "/config/c", {"compatibility": "FULL", **fields}) == error, fields
    assert api.error("GET", "/schemas?ruleType=CEL") == api.error("GET", "/schemas/ids/1?findTags=PII") == 400
    assert "force=true is not" in api.request("POST", "/subjects/owned/versions?force=true", {"schema": '"int"'})[1]
    assert api.offer("owned", **OWNED, schemaTagsToAdd=[{"tags": ["PII"]}])[0] == 42201


broker = start()
api = Schemas(broker)
run(the_ids_and_guids_of_the_last_release_stay_valid, guids_are_confluents, an_id_of_a_context_never_gives_another_schema,
    an_id_is_shared_only_with_equal_message_positions, avro_in_one_piece_finds_the_version_with_references, contracts_are_parsed_amended_and_removed,
    the_schemas_of_connectors_work_and_evolve, an_imported_message_may_change_its_package, errors_name_their_place, patterns_are_ecmascripts,
    requests_are_served_or_refused_but_not_misread, a_lookup_keeps_the_latest_version, only_descriptors_have_a_plus_sign_in_exponents,
    a_schema_that_is_stored_with_a_plus_sign_keeps_its_id, the_default_of_bytes_may_lack_its_quotes)
broker.stop()

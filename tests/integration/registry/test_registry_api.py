"""The schema registry's REST API on one broker."""
import json
import urllib.error
import urllib.request
from pathlib import Path

from tests.harness.penstock import Broker, run
from tests.harness.schemas import NEW_FIELDS, Schemas, avro_record, compact

STRING_GUID = "095d71cf-1255-6b9d-5e33-0ad575b3df5d"


def an_unused_registry_has_no_thread_and_no_topic():
    assert "http-registry-0" not in broker.thread_names().values()
    assert [api.get(path) for path in ("", "/", "/subjects/", "/contexts")] == [{}, {}, [], ["."]]
    assert api.get("/config") == {"compatibilityLevel": "BACKWARD"} and api.get("/mode") == {"mode": "READWRITE"}
    assert api.request("GET", "/associations/resources/-/t?resourceType=topic") == (404, "HTTP 404 Not Found")
    assert api.offer("s", "{")[0] == 42201 and not Path(broker.dir, "_schemas-0").exists()


def a_url_without_the_root_is_explained():
    for path, body in ("/subjects", None), ("/schemas/ids/1", None), ("/subjects/s/versions?normalize=false", b"{}"):
        request = urllib.request.Request("http://127.0.0.1:%d%s" % (broker.http_port, path), body,
                                         {"Content-Type": "application/vnd.schemaregistry.v1+json"})
        try:
            answer = json.load(urllib.request.urlopen(request))
        except urllib.error.HTTPError as error:
            answer = json.load(error)
        assert answer["error_code"] == 404 and "URL ends with /registry" in answer["message"], answer


def equal_schemas_share_an_id():
    content = {"schema": '"string"', "guid": STRING_GUID, "schemaType": "AVRO"}
    version = {"subject": "a/b", "version": 1, "id": 1, "deleted": False, **content}
    assert api.offer("a/b", '{"type": "string"}', references=None, unknown={"x": []}) == (0, version)
    assert api.register("a/b", '"string"') == api.register("c", '"string"') == 1
    assert api.get("/subjects/a%2Fb/versions/latest") == api.do("POST", "/subjects/a%2Fb?normalize=False", {"schema": ' "string"'}) == version
    assert api.get("/schemas/ids/1?subject=other") == api.get("/schemas/guids/" + STRING_GUID) == content
    assert api.get("/schemas/ids/1/subjects") == api.get("/subjects") == ["a/b", "c"]
    assert api.get("/schemas/ids/1/versions?offset=1") == [{"subject": "c", "version": 1}]
    assert api.get("/schemas?limit=1") == api.get("/schemas?subjectPrefix=a&latestOnly=true") == [version]
    assert api.get("/schemas/ids/1/schema") == api.get("/subjects/:.:c/versions/1/schema") == "string"
    assert api.get("/schemas/ids/1?fetchMaxId=TRUE")["maxId"] == 1


def errors_have_confluents_codes():
    for path, error in {"/subjects/x/versions": 40401, "/subjects/c/versions/2": 40402, "/subjects/c/versions/0": 42202, "/schemas/ids/9": 40403,
                        "/schemas/ids/x": 40403, "/config/c": 40408, "/mode/c": 40409, "/config/:.:": 42208}.items():
        assert api.error("GET", path) == error, path
    assert [api.error("POST", "/subjects/" + subject, {"schema": '"int"'}) for subject in "xc"] == [40401, 40403]
    assert [api.error("POST", "/subjects/c/versions", body) for body in (b"", b"[]", b'{"schema":"\xff"}', {}, {"schema": 1})] == [400] * 3 + [42201] * 2
    assert {api.offer(subject, '"int"')[0] for subject in ("a\nb", "x" * 1025, ":.context:s")} == {42208}
    assert [api.offer("n", '"int"', **more)[0] for more in ({"schemaType": "XML"}, {"id": 7}, {"version": 2})] == [42201, 42205, 42201]
    assert api.offer("n", compact({"type": "int", "x": "x" * 1100000}))[0] == 42209
    assert api.error("PUT", "/config", {"compatibility": "x"}) == api.error("PUT", "/config/c", {"alias": "d"}) == 42203
    assert api.error("PUT", "/mode", {}) == 42204 and api.error("PATCH", "/mode") == 405
    assert Schemas(broker, headers={"Content-Type": "text/plain"}).offer("n", '"int"')[0] == 415
    assert Schemas(broker, headers={"Origin": "http://other.example"}).offer("n", '"int"')[0] == 403


def each_level_checks_its_directions_and_versions():
    api.register("levels", avro_record("R", "kept", "old"))
    api.register("levels", avro_record("R", "kept", old=0, new=0))
    candidates = [avro_record("R", *fields.split()) for fields in ("kept old other", "old", "kept old new", "kept")]
    for level, wanted in {"NONE": "1111", "BACKWARD": "0111", "BACKWARD_TRANSITIVE": "0101", "FORWARD": "1011", "FORWARD_TRANSITIVE": "1010",
                          "FULL": "0011", "FULL_TRANSITIVE": "0000"}.items():
        assert api.do("PUT", "/config/levels", {"compatibility": level.lower()}) == {"compatibility": level}
        found = [api.do("POST", "/compatibility/subjects/levels/versions", {"schema": text})["is_compatible"] for text in candidates]
        assert "".join("%d" % one for one in found) == wanted, (level, found)
    assert api.do("DELETE", "/config/levels") == {"compatibilityLevel": "FULL_TRANSITIVE"}
    error, message = api.offer("levels", candidates[0])
    assert error == 409 and "READER_FIELD_MISSING_DEFAULT_VALUE at other" in message, message
    assert len(api.do("POST", "/compatibility/subjects/levels/versions/1?verbose=true", {"schema": candidates[2]})["messages"]) == 1
    assert api.do("POST", "/compatibility/subjects/none/versions/latest", {"schema": '"int"'}) == {"is_compatible": True}
    assert api.offer("levels", "{}", schemaType="JSON")[0] == 409


def deletion_is_soft_first():
    first, second = (api.register("d", avro_record("D", n=n)) for n in range(2))
    assert api.error("DELETE", "/subjects/d/versions/2?permanent=true") == 40407 and api.error("DELETE", "/subjects/d?permanent=true") == 40405
    assert api.do("DELETE", "/subjects/d/versions/latest") == 2 and api.error("DELETE", "/subjects/d/versions/2") == 40406
    assert api.get("/subjects/d/versions") == [1] and api.get("/subjects/d/versions/2?deleted=true")["id"] == second
    assert api.register("d", avro_record("D", n=1)) == second and api.get("/subjects/d/versions?deleted=true") == [1, 3]
    api.do("PUT", "/config/d", {"compatibility": "NONE"})
    assert api.do("DELETE", "/subjects/d") == [1, 3] and api.error("DELETE", "/subjects/d") == 40404
    assert api.get("/subjects?deletedOnly=true") == ["d"] and "d" not in api.get("/subjects") and api.get("/schemas/ids/%d" % first)
    assert api.do("DELETE", "/subjects/d?permanent=true") == [1, 3]
    assert api.error("GET", "/schemas/ids/%d" % first) == 40403 and api.error("GET", "/config/d") == 40408
    assert api.register("d", avro_record("D", n=0)) == second + 1 and api.get("/subjects/d/versions") == [1]


def avro_defaults_are_checked_only_with_normalization():
    for kind, default in ((["null", "int"], "null"), ("string", None), ("double", "none")):
        subject, text = "default-%s" % default, compact({"type": "record", "name": "R", "fields": [{"name": "n", "type": kind, "default": default}]})
        assert api.error("POST", "/subjects/%s/versions?normalize=true" % subject, {"schema": text}) == 42201
        assert api.get("/schemas/ids/%d" % api.register(subject, text))["schema"] == text
        api.purge("/subjects/" + subject)


def a_reference_keeps_its_target():
    references = [{"name": "Part", "subject": "part", "version": -1}]
    assert api.offer("whole", '["null","Part"]', references=references)[0] == 42201
    api.register("part", avro_record("Part"))
    whole = api.register("whole", '["null","Part"]', references=references)
    assert api.get("/schemas/ids/%d" % whole)["references"] == [{**references[0], "version": 1}]
    assert api.register("whole", '["null","Part"]', references=references) == whole
    assert api.get("/subjects/part/versions/1/referencedby") == [whole]
    assert api.error("DELETE", "/subjects/part") == api.error("DELETE", "/subjects/part/versions/1") == 42206
    api.do("DELETE", "/subjects/whole")
    api.do("DELETE", "/subjects/part")
    assert api.error("DELETE", "/subjects/part?permanent=true") == 42206


def protobuf_is_the_same_as_text_and_as_a_descriptor():
    number = api.register("p", 'syntax = "proto3"; package p; message A { map<string, B> b = 1; } message B {}', schemaType="PROTOBUF")
    descriptor = api.get("/schemas/ids/%d?format=serialized" % number)
    assert descriptor["schemaType"] == "PROTOBUF" and " " not in descriptor["schema"]
    assert api.register("p", **descriptor) == number and api.get("/subjects/p/versions") == [1]


def normalize_changes_the_stored_text():
    api.do("PUT", "/config/j", {"normalize": True})
    api.do("PUT", "/config/j", {"compatibility": "FULL"})
    assert api.get("/config/j") == {"compatibilityLevel": "FULL", "normalize": True}
    for subject, order in (("j", ["title", "type"]), ("k", ["type", "title"])):
        assert list(api.get("/schemas/ids/%d/schema" % api.register(subject, '{"type":"string","title":"t"}', schemaType="JSON"))) == order


def a_version_inherits_metadata_and_rules():
    rule = {"name": "encrypt", "kind": "TRANSFORM", "mode": "WRITEREAD", "disabled": False}
    extras = {"metadata": {"properties": {"owner": "me"}}, "ruleSet": {"domainRules": [rule]}}
    assert api.register("m", avro_record("M"), **extras) == api.register("m", avro_record("M")) != api.register("bare", avro_record("M"))
    assert api.get("/schemas/ids/%d" % api.register("m", avro_record("M", n=0))).items() >= extras.items()
    assert api.get("/subjects/m/metadata?key=owner&value=me")["version"] == 2 and api.error("GET", "/subjects/m/metadata?key=owner&value=x") == 40403


def modes_limit_changes():
    api.do("PUT", "/mode/c", {"mode": "READONLY"})
    assert api.register("c", '"string"') == 1 and api.offer("c", '"bytes"')[0] == api.error("DELETE", "/subjects/c") == 42205
    assert api.do("DELETE", "/mode/c") == {"mode": "READONLY"} and api.error("PUT", "/mode", {"mode": "IMPORT"}) == 42205
    api.do("PUT", "/mode?force=true", {"mode": "IMPORT"})
    assert [api.register("i", '{"type": "long"}', id=500, version=7) for _ in range(2)] == [500, 500]
    assert api.get("/subjects/i/versions/7")["schema"] == '{"type": "long"}'
    assert [api.offer("i", '"int"', **more)[0] for more in ({}, {"id": 500}, {"id": 501, "version": 7})] == [42205, 42205, 42207]
    api.do("PUT", "/mode", {"mode": "READWRITE"})
    assert api.register("i", '"long"') == 500 and api.register("i", '"double"') == 501


def everything_survives_a_kill():
    paths = ("/schemas?deleted=true", "/schemas", "/config/j", "/next-id")
    before = [api.get(path) for path in paths]
    broker.settings += ["penstock.http.write=false", "penstock.registry.listener=127.0.0.1:0"]
    broker.restart()
    assert [api.get(path) for path in paths] == before
    assert api.register("c", '"string"') == 1 and api.offer("c", '"bytes"')[0] == 40301


def old_clients_can_be_spared_the_new_fields():
    java = Schemas(broker, headers={"User-Agent": "Java/17.0.2"})
    assert java.offer("c", '"string"') == (0, {"id": 1}) and java.get("/schemas/ids/1?fetchMaxId=false") == {"schema": '"string"'}
    assert set(java.get("/subjects/c/versions/latest")) == {"subject", "version", "id", "schema"}
    assert java.do("POST", "/subjects/c/versions?normalize=false", {"schema": '"string"'})["guid"] == STRING_GUID
    broker.settings += ["penstock.registry.old.clients=true"]
    broker.restart()
    assert api.offer("c", '"string"') == (0, {"id": 1}) and api.get("/schemas/ids/1") == {"schema": '"string"'}
    assert Schemas(broker, headers=NEW_FIELDS).get("/schemas/ids/1")["guid"] == STRING_GUID


def the_registry_has_three_addresses():
    own = "http://127.0.0.1:%d" % broker.logged_port(" registry.listening ")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    assert json.load(opener.open(own + "/subjects")) == json.load(broker.send("/api/v1/registry/subjects")) == api.get("/subjects")
    assert json.load(opener.open(own)) == {}, "the console is not there"
    broker.stop()
    broker.settings += ["penstock.registry.enable=false"]
    broker.start()
    assert api.error("GET", "/schemas/ids/1") == 403


broker = Broker(http=True).start()
api = Schemas(broker)
run(an_unused_registry_has_no_thread_and_no_topic, a_url_without_the_root_is_explained, equal_schemas_share_an_id, errors_have_confluents_codes,
    each_level_checks_its_directions_and_versions, deletion_is_soft_first, a_reference_keeps_its_target,
    avro_defaults_are_checked_only_with_normalization,
    protobuf_is_the_same_as_text_and_as_a_descriptor, normalize_changes_the_stored_text, a_version_inherits_metadata_and_rules,
    modes_limit_changes, everything_survives_a_kill, old_clients_can_be_spared_the_new_fields, the_registry_has_three_addresses)
broker.stop()

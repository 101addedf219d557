"""The compatibility policy for JSON Schema, and what a check says about closed schemas and unfit defaults."""
import itertools, json, os, subprocess

from tests.harness.penstock import BUILD, Broker, run
from tests.harness.schemas import Schemas, avro_record, compact

TEXT, NUMBER = {"type": "string"}, {"type": "number"}
CLOSED, NEEDS_B = {"additionalProperties": False}, {"required": ["b"]}
numbers = itertools.count()


def having(**properties: object) -> dict:
    return {"type": "object", "properties": properties}


def alert(**properties: object) -> dict:
    """Returns a closed schema that extends a shared one."""
    return having(**properties) | {"$schema": "https://json-schema.org/draft/2020-12/schema", "$defs": {"core": having(id=TEXT)},
                                   "allOf": [{"$ref": "#/$defs/core"}], "unevaluatedProperties": False}


def subject_with(schema: dict) -> str:
    subject = "s%d" % next(numbers)
    api.register(subject, compact(schema), schemaType="JSON")
    return subject


def reasons(subject: str, schema: dict) -> str:
    verdict = api.do("POST", "/compatibility/subjects/%s/versions?verbose=true" % subject, {"schema": compact(schema), "schemaType": "JSON"})
    assert verdict["is_compatible"] == (verdict["messages"] == [])
    return "\n".join(verdict["messages"])


def url_of(node: Broker) -> str:
    return "http://127.0.0.1:%d/registry" % node.http_port


def command(*arguments: str, stdin: str = "") -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), "schemas", *arguments, "-r", url_of(broker)],
                          input=stdin, capture_output=True, text=True, timeout=60)


A, AB = having(a=TEXT), having(a=TEXT, b=NUMBER)
ONLY_LENIENT = [(A, AB), (A, having(a=TEXT, b=NUMBER | {"default": 0}) | NEEDS_B), (AB | CLOSED, A | CLOSED), (A, A | CLOSED),
                (A, A | {"additionalProperties": TEXT}), (A | {"additionalProperties": True}, AB), (having(x=A), having(x=AB)),
                ({"type": "array", "items": A}, {"type": "array", "items": AB}), ({"oneOf": [TEXT, A]}, {"oneOf": [AB, TEXT]}),
                ({"allOf": [A, having(c=TEXT)]}, {"allOf": [AB, having(c=TEXT)]}), (alert(a=TEXT), alert(a=TEXT, b=NUMBER)),
                ({"anyOf": [A, having(c=TEXT)]}, {"anyOf": [AB, having(a=NUMBER, c=TEXT)]}), (A, A | NEEDS_B)]
NEVER = [(A, AB | NEEDS_B), (A, having(a=NUMBER)), (A | {"additionalProperties": TEXT}, AB), (AB, A | {"additionalProperties": TEXT}),
         (A | {"additionalProperties": {}}, AB), (alert(a=TEXT), alert(a=NUMBER)), ({"allOf": [A]}, {"allOf": [having(a=NUMBER)]}),
         ({"oneOf": [A, having(b=TEXT)]}, {"oneOf": [A]}), ({"oneOf": [A, having(b=TEXT)]}, A),
         ({"oneOf": [A, having(b=TEXT) | NEEDS_B]}, {"oneOf": [A, having(b=NUMBER) | NEEDS_B]}), ({"type": "array"}, {"type": "array", "items": [TEXT]}),
         (AB, AB | NEEDS_B), (AB, {"allOf": [AB, A | NEEDS_B]}), (A, {"allOf": [AB, NEEDS_B]}), ({"allOf": [A, AB]}, {"allOf": [A, AB | NEEDS_B]})]


def strict_is_the_default() -> None:
    assert api.get("/config") == {"compatibilityLevel": "BACKWARD"}
    assert "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL at b" in reasons(subject_with(A), AB) and not reasons(subject_with(A | CLOSED), AB | CLOSED)


def lenient_allows_only_changes_of_optional_properties() -> None:
    for old, new in ONLY_LENIENT + NEVER:
        subject = subject_with(old)
        assert reasons(subject, new), (old, new)
        api.do("PUT", "/config/" + subject, {"compatibilityPolicy": "LENIENT"})
        assert bool(reasons(subject, new)) == ((old, new) in NEVER), (old, new)


def a_subject_inherits_the_policy() -> None:
    subject = subject_with(A | CLOSED)
    assert api.do("PUT", "/config", {"compatibilityPolicy": "lenient"}) == {"compatibilityPolicy": "LENIENT"}
    for config, passes in (({"compatibility": "FULL"}, True), ({"compatibilityPolicy": "STRICT"}, False), ({"compatibility": "FORWARD"}, False),
                           ({"compatibility": "FULL", "compatibilityPolicy": None}, False)):
        api.do("PUT", "/config/" + subject, config)
        assert (not reasons(subject, AB | CLOSED)) == passes, config
    assert [api.error("PUT", "/config/" + subject, {"compatibilityPolicy": value}) for value in (None, False)] == [42203] * 2
    api.do("DELETE", "/config/" + subject)
    api.do("PUT", "/config/" + subject, {"compatibility": "FORWARD"})
    broker.restart()
    api.register(subject, compact(AB | CLOSED), schemaType="JSON")
    api.register("avro", avro_record("R", "a"))
    assert api.offer("avro", avro_record("R", "a", "b"))[0] == 409 and api.error("PUT", "/config", {"compatibilityPolicy": "LAX"}) == 42203
    api.do("DELETE", "/config")


def the_command_sets_and_imports_the_policy() -> None:
    subject = subject_with(A)
    assert command("compatibility", subject, "--policy", "lax").returncode == 2
    assert command("compatibility", subject, "--policy", "lenient", "--dry-run").returncode == 0 and reasons(subject, AB)
    assert command("compatibility", subject, "--policy", "lenient").stdout == "BACKWARD\n" and not reasons(subject, AB)
    target = Broker("target", http=True).start()
    target.cli("schemas", "import", url_of(broker), "-r", url_of(target))
    assert json.loads(target.cli("schemas", "compatibility", subject, "-J", "-r", url_of(target)))["policy"] == "LENIENT"
    target.stop()


def a_closed_schema_is_not_called_open() -> None:
    for new in (alert(a=TEXT, b=NUMBER), AB | CLOSED):
        said = reasons(subject_with(alert(a=TEXT)), new)
        assert "cannot be proved safe" in said and "OPEN" not in said and "allows a" not in said


def an_unfit_default_gets_a_warning() -> None:
    api.register("counts", avro_record("R", "a"))
    for verb in ("check", "register"):
        good, bad = (command(verb, "counts", "-", "--type", "avro", stdin=avro_record("R", "a", b=default)) for default in (0, "null"))
        assert (good.returncode, good.stderr, bad.returncode) == (0, "", 0)
        assert 'b: the default "null" does not fit the type int' in bad.stderr


broker = Broker("policy", http=True).start()
api = Schemas(broker)
run(strict_is_the_default, the_command_sets_and_imports_the_policy, lenient_allows_only_changes_of_optional_properties, a_subject_inherits_the_policy,
    a_closed_schema_is_not_called_open, an_unfit_default_gets_a_warning)
broker.stop()

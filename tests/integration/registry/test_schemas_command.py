"""penstock schemas: the everyday verbs, the import of another registry, and the next id after a loss."""
import base64
import http.server
import json
import os
import subprocess
import threading
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from tests import ROOT
from tests.harness.mock_registry import framed
from tests.harness.penstock import BUILD, TMP, Broker, run
from tests.harness.schemas import Schemas, avro_record
from tests.harness.tables import assert_json_has_table
from tests.harness.teams import TeamBroker

PENSTOCK = os.path.join(BUILD, "penstock")
EVERYTHING = "/schemas?deleted=true"


def url_of(broker):
    return "http://127.0.0.1:%d/registry" % broker.http_port


def schemas(broker, line, stdin="", status=0):
    registry = [] if " -r " in line else ["-r", url_of(broker)]
    done = subprocess.run([PENSTOCK, "schemas", "-b", "127.0.0.1:%d" % broker.port, *registry, *line.split()],
                          input=stdin, text=True, capture_output=True, timeout=120)
    assert done.returncode == status, done
    return done.stdout + done.stderr


class Proxy(http.server.HTTPServer):
    """Stands before a registry and notes the logins. `interfere` may return a status and a body in place of the registry's.
    Like other registries, it knows no batches."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def respond(self):
            self.server.logins.add(base64.b64decode(self.headers.get("Authorization", "")[6:]).decode())
            body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
            error, found = (404, "not found") if self.path == "/batch" else (
                self.server.interfere(self.command, self.path) or self.server.registry.request(self.command, self.path, body or None))
            self.send_response(int(str(error or 200)[:3]))
            self.end_headers()
            self.wfile.write(json.dumps({"error_code": error, "message": found} if error else found).encode())

        do_GET = do_PUT = do_POST = do_DELETE = respond

        def log_message(self, *_):
            pass

    def __init__(self, registry, interfere=lambda method, path: None):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.registry, self.interfere, self.logins = registry, interfere, set()
        self.url = "http://127.0.0.1:%d" % self.server_port
        threading.Thread(target=self.serve_forever, daemon=True).start()


def a_schema_is_checked_registered_shown_and_compared():
    assert "id 1" in schemas(old, "register orders-value - --type avro", avro_record("Order", "total"))
    for verb in "check", "register":
        assert "tax" in schemas(old, verb + " orders-value - --type avro", avro_record("Order", "total", "tax"), status=1)
    file = Path(TMP, "order.avsc")
    file.write_text(avro_record("Order", "total", tax=0))
    assert json.loads(schemas(old, "check orders-value %s -J" % file))["compatible"]
    assert json.loads(schemas(old, "register orders-value %s -J" % file)) == {"subject": "orders-value", "id": 2}
    for name in "2", "orders-value", "orders-value@2":
        assert json.loads(schemas(old, "show " + name)) == json.loads(file.read_text())
    assert schemas(old, "list orders-value").split() == "SUBJECT VERSION ID TYPE orders-value 1 1 AVRO orders-value 2 2 AVRO".split()
    assert schemas(old, "list orders-value -q") == "orders-value@1\norders-value@2\n"
    for line, fields in ("list", "subject"), ("list orders-value", "subject version id type"):
        assert_json_has_table(schemas(old, line), schemas(old, line + " -J"), "SUBJECT", fields)
    assert [line for line in schemas(old, "compare orders-value").splitlines() if line[0] != " "] == ['+     {"name":"tax","type":"int","default":0}']
    assert "tax" in json.loads(schemas(old, "compare 2 1 -J"))["removed"]
    assert [schemas(old, "compatibility orders-value --set " + level) for level in ("none", "default", "FULL")] == ["NONE\n", "BACKWARD\n", "FULL\n"]
    assert "--type" in schemas(old, "register s -", status=2)
    assert "number" in schemas(old, "delete orders-value@latest", status=2)
    assert "not found" in schemas(old, "delete orders-value@0", status=1)


def an_interrupted_import_is_completed_by_the_next():
    schemas(old, "register a/b.proto - --type protobuf", 'syntax = "proto3"; message B {}')
    schemas(old, "register user - --type protobuf --reference b.proto=a/b.proto", 'syntax = "proto3"; import "b.proto"; message A { B b = 1; }')
    assert source.register("gone", '"int"') == 5
    for what in "user", "a/b.proto", "orders-value@1", "gone", "gone --permanent":
        schemas(old, "delete " + what)
    assert schemas(old, "list -q") == "orders-value\n" and schemas(old, "list -q --deleted").count("\n") == 3
    source.do("PUT", "/config", {"compatibility": "NONE", "normalize": True})
    source.do("PUT", "/mode/orders-value", {"mode": "READONLY"})

    line = "import -J " + url_of(old)
    assert json.loads(schemas(new, line + " --dry-run"))["copied"] == 4
    assert target.get("/next-id") == {"nextId": 1}
    failing = Proxy(target, lambda method, path: method == "DELETE" and (50001, "the disk is full"))
    assert "run it again" in schemas(new, line + " -r " + failing.url, status=1)
    schemas(new, line)
    for path in EVERYTHING, "/config", "/config/orders-value", "/mode/orders-value", "/mode/user", "/next-id":
        assert target.request("GET", path) == source.request("GET", path), path
    reading = Proxy(target, lambda method, path: method != "GET" and (50001, "a repeated import writes nothing"))
    assert json.loads(schemas(new, line + " -r " + reading.url)) == {"copied": 0, "deleted": 0, "settings": 0, "present": 4, "skipped": 0}


def each_login_goes_only_to_its_registry():
    file = Path(TMP, "source.properties")
    there, here = Proxy(source), Proxy(target)
    for text, sent in ("", ""), ("basic.auth.user.info=key:1", "key:1"), ("basic.auth.user.info=key:1\nschema.registry.url=" + here.url, ""):
        file.write_text(text)
        there.logins.clear()
        schemas(new, "import %s --source %s -r %s -X basic.auth.user.info=admin:2" % (there.url, file, here.url))
        assert (there.logins, here.logins) == ({sent}, {"admin:2"})


def long_lists_throttling_and_contexts_of_a_hosted_registry():
    names = [":.test:%d" % n for n in range(2000)]
    refusals = [(429, "slow down")]

    def page(_, path):
        if path.startswith("/subjects?"):
            offset = int(parse_qs(urlsplit(path).query)["offset"][0])
            return refusals.pop() if refusals else (0, names[offset:offset + 1000])
        return None
    assert schemas(new, "import --dry-run " + Proxy(source, page).url, status=1).count("does not support contexts") == 2000
    assert schemas(new, "list -q -r " + Proxy(source, lambda *_: (0, names[:1000])).url).split() == names[:1000]


def the_ids_of_a_skipped_context_are_refused():
    responses = {"subjects": [":.billing:pay-value"], "versions": [1], "1": {"id": 1}}
    hosted = Proxy(source, lambda _, path: path.startswith("/subjects") and (0, responses[urlsplit(path).path.split("/")[-1]]))
    schemas(new, "import " + hosted.url, status=1)
    new.restart()
    assert [target.error("GET", "/schemas/ids/%d?subject=pay-value" % number) for number in (1, 2)] == [42208, 0]


def a_secured_broker_needs_only_its_own_login():
    """127.1 stands for a host name that leads to this machine."""
    broker = TeamBroker("secured").start()
    broker.settings += ["penstock.http.listener=http://127.0.0.1:%d" % broker.http_port]
    broker.restart()
    login = ["-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=admin", "-X", "sasl.password=secret"]
    Schemas(broker, "admin:secret").register("s", '"int"')
    assert subprocess.check_output([PENSTOCK, "schemas", "list", "-q", "-b", "127.1:%d" % broker.port_of("USERS"), *login]) == b"s\n"
    own = Proxy(source, lambda _, path: (0, Schemas(broker, "admin:secret").get(path.removeprefix("/registry").split("?")[0])))
    other = Proxy(source, lambda *_: (0, []))
    for url, sent in (own.url + "/registry", {"", "admin:secret"}), (own.url, {""}), (other.url + "/registry", {""}):
        own.logins.clear()
        other.logins.clear()
        subprocess.check_output([PENSTOCK, "schemas", "list", "-r", url, "-b", "127.0.0.1:%d" % broker.port_of("USERS"), *login])
        assert own.logins | other.logins == sent, url
    broker.settings += ["penstock.http.listener=http://127.0.0.2:%d" % other.server_port]
    broker.restart()
    other.logins.clear()
    assert subprocess.check_output([PENSTOCK, "schemas", "list", "-q", "-b", "127.0.0.1:%d" % broker.port_of("USERS"), *login]) == b"s\n"
    assert not other.logins, "another program has the port on 127.0.0.1"
    broker.stop()


def a_conflict_stops_the_import_before_any_change():
    assert source.register("z", '"long"') == target.register("y", '"string"')
    source.register("a", '"float"')
    before = target.get(EVERYTHING)
    assert "z@1 has the id 6" in schemas(new, "import " + url_of(old), status=1)
    assert target.get(EVERYTHING) == before


def the_next_id_rises_above_those_in_records():
    new.cli("topics", "create", "a", "b", "-p", "2")
    new.cli("produce", "-J", "-t", "a", "-p", "1", stdin=json.dumps({"key": framed(70, b"k").decode(), "payload": framed(9, b"v").decode()}))
    new.cli("produce", "-J", "-t", "b", stdin=json.dumps({"key": "\0text", "payload": "v", "headers": ["__value_schema_id", framed(90, b"").decode()]}))
    assert json.loads(schemas(new, "next-id --scan -t a -J")) == {"next_id": 1070, "highest_in_records": 70}
    assert "b: ignored" in schemas(new, "next-id --scan")
    assert schemas(new, "next-id 5") == "the next id is 1090\n"
    schemas(new, "next-id --scan -t missing", status=1)
    assert target.register("fresh", '"double"') == 1090


def completion_offers_subjects_and_runs_none():
    target.register("$(echo${IFS}for-the-shell)", '"int"')
    script = '. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _penstock; echo "${COMPREPLY[@]}"'
    words = [PENSTOCK, "schemas", "show", "-r", url_of(new), "f"]
    assert subprocess.check_output(["bash", "-c", script, os.path.join(ROOT, "conf/completion/penstock.bash"), *words], text=True) == "fresh\n"


old, new = Broker("old", http=True).start(), Broker("new", http=True).start()
source, target = Schemas(old), Schemas(new)
run(a_schema_is_checked_registered_shown_and_compared, an_interrupted_import_is_completed_by_the_next, each_login_goes_only_to_its_registry,
    long_lists_throttling_and_contexts_of_a_hosted_registry, a_conflict_stops_the_import_before_any_change,
    the_next_id_rises_above_those_in_records, completion_offers_subjects_and_runs_none, the_ids_of_a_skipped_context_are_refused,
    a_secured_broker_needs_only_its_own_login)
old.stop()
new.stop()

"""A new subject with one version is imported by one write, without a change of its mode."""
import http.client
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.harness.journal import skip_in_memory
from tests.harness.penstock import Broker, run
from tests.harness.schemas import Schemas, avro_record
from tests.harness.sync_gate import GatedBroker
from tests.harness.teams import TeamBroker, grant

SUBJECTS = 30
EVERYTHING = "/schemas?deleted=true"
NOT_PERMITTED = 42205


def url_of(broker):
    return "http://127.0.0.1:%d/registry" % broker.http_port


def a_subject_takes_one_sync():
    def copy():
        new.cli("schemas", "import", url_of(old), "-r", url_of(new))

    old, new = Broker("old", http=True).start(), GatedBroker("new").start()
    source, target = Schemas(old), Schemas(new)
    source.register("first", '"int"')
    copy()
    for number in range(SUBJECTS):
        source.register("s%d" % number, avro_record("R%d" % number))
    syncs = new.syncs_of(copy)
    assert SUBJECTS <= len(syncs) <= SUBJECTS + 10, syncs  # the next id needs some too
    assert target.get(EVERYTHING) == source.get(EVERYTHING)

    source.register("closed", '"long"')
    target.do("PUT", "/mode/closed", {"mode": "READONLY"})
    assert target.error("POST", "/subjects/closed/versions?import=true", {"schema": '"long"', "id": 500}) == NOT_PERMITTED
    copy()
    assert target.get(EVERYTHING) == source.get(EVERYTHING) and target.get("/mode/closed") == {"mode": "READONLY"}
    old.stop()
    new.stop()


def the_write_needs_the_permissions_of_an_import_and_of_the_mode():
    broker = TeamBroker("teams").start()
    rights = ["WRITE Topic a", "WRITE Topic _schemas", "ALTER_CONFIGS Topic a"]

    def error_with(*granted):
        grant(broker.client(), "alice", *granted)
        return Schemas(broker, "alice:secret").error("POST", "/subjects/a-value/versions?import=true", {"schema": '"int"', "id": 7})

    assert [error_with(*rights[:2]), error_with(*rights[::2]), error_with(*rights)] == [NOT_PERMITTED, 40301, 0]
    assert Schemas(broker, "admin:secret").get("/subjects/a-value/versions/1")["id"] == 7
    broker.stop()


def an_earlier_release_that_responds_with_another_version_has_not_imported():
    class EarlierRelease(BaseHTTPRequestHandler):
        """Ignores the parameter, and lets a serializer register the schema just before."""

        def forward(self):
            if self.path.endswith("?import=true"):
                assert target.register("late", '"int"') == 40
            connection = http.client.HTTPConnection("127.0.0.1", new.http_port, timeout=120)
            connection.request(self.command, self.path.removesuffix("?import=true"), self.rfile.read(int(self.headers["Content-Length"] or 0)),
                               {"Content-Type": "application/json"})
            response = connection.getresponse()
            body = response.read()
            connection.close()
            self.send_response(response.status)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        do_GET = do_PUT = do_POST = do_DELETE = forward

    old, new = Broker("source", http=True).start(), Broker("earlier", http=True).start()
    source, target = Schemas(old), Schemas(new)
    source.do("POST", "/subjects/late/versions?import=true", {"schema": '"int"', "id": 40, "version": 5})
    target.do("POST", "/subjects/other/versions?import=true", {"schema": '"int"', "id": 40})
    with ThreadingHTTPServer(("127.0.0.1", 0), EarlierRelease) as proxy:
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        new.cli("schemas", "import", url_of(old), "-r", "http://127.0.0.1:%d/registry" % proxy.server_port)
        proxy.shutdown()
    assert target.get("/subjects/late/versions") == [1, 5]
    old.stop()
    new.stop()


skip_in_memory()
run(a_subject_takes_one_sync, the_write_needs_the_permissions_of_an_import_and_of_the_mode,
    an_earlier_release_that_responds_with_another_version_has_not_imported)

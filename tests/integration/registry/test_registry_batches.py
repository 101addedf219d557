"""POST /batch runs many requests with one sync, and `penstock schemas import` uses it."""
import subprocess

from tests.harness.journal import skip_in_memory
from tests.harness.penstock import Broker, run
from tests.harness.schemas import Schemas, avro_record, compact
from tests.harness.sync_gate import JOURNAL, ROOT, GatedBroker
from tests.harness.teams import TeamBroker, grant

EVERYTHING = "/schemas?deleted=true"
DENIED = 40301


def url_of(broker):
    return "http://127.0.0.1:%d/registry" % broker.http_port


def codes_of(api, *requests):
    """Each request is a method, a path and perhaps a body. A batch may end early, so this sends the rest until a change fails."""
    codes = []
    while len(codes) < len(requests) and (not codes or codes[-1] == 0 or requests[len(codes) - 1][0] == "GET"):
        body = {"requests": [dict(zip(("method", "path", "body"), request, strict=False)) for request in requests[len(codes):]]}
        codes += [0 if one["status"] == 200 else one["body"]["error_code"] for one in api.do("POST", "/batch", body)["responses"]]
    return codes


def registration(subject, schema):
    return "POST", "/subjects/%s/versions" % subject, {"schema": schema}


def requests_see_earlier_changes_and_end_at_a_failed_one():
    broker = Broker("order", http=True).start()
    api = Schemas(broker)
    assert codes_of(api, ("GET", "/subjects/a/versions"), registration("a", '"int"'), ("GET", "/subjects/a/versions/1"), registration("b", '"long"'),
                    registration("a", '"string"'), registration("c", '"float"')) == [40401, 0, 0, 0, 409]
    assert len(broker.logged_lines(" schema.registered ")) == 2 and broker.has_logged('subject="b" version=1 id=2')
    for request, code in ((("POST", "/batch", {"requests": []}), 400), (("GET", "/schemas/ids/1/schema"), 400), (("GET", "/missing"), 400),
                          (("GET",), 400), (("HEAD", "/subjects"), 400), (("PUT", "/config"), 400), (registration("%00", '"int"'), 42208)):
        assert codes_of(api, request) == [code], request
    assert api.error("POST", "/batch", {}) == 400
    broker.lose_power()
    broker.start()
    assert [(one["subject"], one["id"]) for one in api.get(EVERYTHING)] == [("a", 1), ("b", 2)]
    broker.stop()


def each_request_needs_its_permission_and_a_change_also_that_for_the_registry():
    broker = TeamBroker("teams").start()
    Schemas(broker, "admin:secret").register("b-value", '"long"')

    def codes_with(*rights):
        grant(broker.client(), "alice", *rights)
        return codes_of(Schemas(broker, "alice:secret"), ("GET", "/subjects/b-value/versions"), registration("a-value", '"int"'),
                        ("PUT", "/mode/a-value", {"mode": "READWRITE"}))

    assert codes_with("WRITE Topic a") == [DENIED, DENIED]
    assert codes_with("WRITE Topic a", "WRITE Topic _schemas") == [DENIED, 0, DENIED]
    assert codes_with("WRITE Topic _schemas", "ALTER_CONFIGS Topic a", "DESCRIBE Topic *") == [0, 0, 0]
    broker.stop()


def the_subjects_of_an_import_share_their_syncs():
    old, new = Broker("old", http=True).start(), GatedBroker("new").start()
    source, target = Schemas(old), Schemas(new)
    assert not any(codes_of(source, *(registration("s%d" % number, avro_record("R%d" % number)) for number in range(100))))
    target.do("PUT", "/mode/s1", {"mode": "READONLY"})
    syncs = new.syncs_of(lambda: new.cli("schemas", "import", url_of(old), "-r", url_of(new)))
    assert 0 < syncs.count(JOURNAL) < 30, syncs  # 3, unless the broker is so slow that it ends batches early
    assert target.get(EVERYTHING) == source.get(EVERYTHING)
    assert target.get("/mode/s1") == {"mode": "READONLY"} and target.error("GET", "/mode/s2") == 40409
    old.stop()
    new.stop()


def a_registration_waits_for_the_syncs_of_its_record_and_of_the_last_id():
    """Otherwise a power cut and a damaged record together would let another schema take the id."""
    broker = GatedBroker("single", ["penstock.log.dirs.stall.ms=0"]).start()  # or it would stop waiting by itself
    api = Schemas(broker)
    api.register("first", '"int"')
    api.register("second", '"long"')
    assert broker.expect_turns(lambda: api.register("third", '"float"'), [JOURNAL], ["penstock-last-schema-id.tmp"], [ROOT]) == 3
    broker.stop()


def an_import_is_split_to_fit_the_limits():
    old, new = Broker("large", http=True).start(), Broker("limited", http=True).start()
    source, target = Schemas(old), Schemas(new)
    for number, size in enumerate([60000] * 20 + [600000]):
        source.register("s%02d" % number, compact({"type": "record", "name": "R", "doc": "%d" % number + "x" * size, "fields": []}))
    target.do("PUT", "/config", {"compatibility": "BACKWARD"})
    new.cli("configs", "set", "-t", "_schemas", "max.message.bytes=100000")
    try:
        new.cli("schemas", "import", url_of(old), "-r", url_of(new))
    except subprocess.CalledProcessError as failure:
        assert "/subjects/s20/versions: The change is too large" in failure.stderr, failure.stderr
    assert len(target.get("/subjects")) == 20 and target.error("GET", "/mode/s20") == 40409
    new.cli("configs", "set", "-t", "_schemas", "max.message.bytes=1000000")
    new.cli("schemas", "import", url_of(old), "-r", url_of(new))
    assert target.get(EVERYTHING) == source.get(EVERYTHING)
    old.stop()
    new.stop()


skip_in_memory()
run(requests_see_earlier_changes_and_end_at_a_failed_one, each_request_needs_its_permission_and_a_change_also_that_for_the_registry,
    the_subjects_of_an_import_share_their_syncs, an_import_is_split_to_fit_the_limits,
    a_registration_waits_for_the_syncs_of_its_record_and_of_the_last_id)

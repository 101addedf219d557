"""Every HTTP route needs exactly the permissions that this file names, and a route that it does not name fails the test.

A request must succeed with its permissions alone. For each of them, it must be refused to a user who may do everything else."""
import json
import re
from pathlib import Path
from typing import NamedTuple

from tests import ROOT
from tests.harness.admin import create
from tests.harness.batches import Sent
from tests.harness.groups import GroupClient
from tests.harness.http_workers import new_queue
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.permissions import creation
from tests.harness.relaying import HOUR, named, now_ms, scheduled, send
from tests.harness.schemas import NEW_FIELDS, Schemas
from tests.harness.teams import TeamBroker, grant
from tests.harness.transactions import Producer

DENY = 2
EVERYTHING = ["ALL Topic *", "ALL Group *", "ALL TransactionalId *", "ALL Cluster"]
PUBLIC, ANY_USER = None, ""


class Row(NamedTuple):
    request: str  # the method and the path; braces surround the value of a variable part
    rights: str | None  # separated by commas; "A or B" means that either is enough
    body: object = None  # or a function that returns it
    hides: str = ""  # without the permission, the response lacks this text instead of being a refusal

    def route(self):
        return re.sub(r"\{.*?\}", "{}", self.request.partition("?")[0])


def below(prefix, *rows):
    return [row._replace(request=row.request.replace(" ", " " + prefix, 1)) for row in rows]


def new_receipt():
    worker.add(1)
    grant(admin, "alice", *EVERYTHING)
    return {"receipts": [worker.take(1)[0]["receipt"]]}


def planned_reset():
    reset = {"to": "latest", "topics": {"t": None}}
    return reset | {"execute": True, "digest": broker.ask("POST", "/groups/readers/offsets", reset)[1]["digest"]}


ACLS = {"acls": [{"principal": "User:eve", "permission": "ALLOW", "operation": "READ", "resource": "TOPIC", "name": "t", "pattern": "LITERAL", "host": "*"}]}
OUTSIDE_THE_API = [
    *(Row("GET " + path, PUBLIC) for path in ("/", "/console/{index.html}", "/health", "/health/live", "/health/ready")),
    *(Row("GET " + path, "DESCRIBE Cluster") for path in ("/metrics", "/metrics/partitions"))]
JSON_API = below(
    "/api/v1",
    Row("POST /session", PUBLIC, {"user": "bob", "password": "secret"}),
    Row("DELETE /session", PUBLIC),
    Row("GET /openapi.json", ANY_USER),
    Row("GET /cluster/partitions", ANY_USER),  # empty on a single node; test_two_teams.py checks what it leaves out
    Row("GET /overview", "DESCRIBE Cluster", hides='"disk":{'),
    *(Row("GET " + path, "DESCRIBE Cluster") for path in (
        "/series?names=records", "/dirs", "/cluster", "/cluster/controllers", "/connections", "/users", "/acls", "/errors",
        "/acls/check?principal=User:eve&operation=READ&resource=CLUSTER")),
    Row("DELETE /connections/{$connection}", "ALTER Cluster"),
    Row("GET /settings", "DESCRIBE_CONFIGS Cluster"),
    Row("PATCH /settings", "ALTER_CONFIGS Cluster", {"set": {"message.max.bytes": "2000000"}, "execute": True}),
    Row("POST /users", "ALTER Cluster", {"name": "eve", "password": "a long secret"}),
    Row("PATCH /users/{eve}", "ALTER Cluster", {"password": "another secret"}),
    Row("DELETE /users/{eve}", "ALTER Cluster"),
    Row("POST /acls", "ALTER Cluster", ACLS),
    Row("DELETE /acls", "ALTER Cluster", ACLS),
    Row("GET /quotas", "DESCRIBE_CONFIGS Cluster"),
    Row("PATCH /quotas", "ALTER_CONFIGS Cluster", {"entity": {"user": "eve"}, "set": {"producer_byte_rate": 5000}}),
    Row("GET /topics", "DESCRIBE Topic t", hides='"name":"t"'),
    Row("POST /topics", "CREATE Topic new or CREATE Cluster", {"name": "new"}),
    Row("POST /topics/{new}/partitions", "ALTER Topic new", {"count": 2}),
    Row("DELETE /topics/{new}", "DELETE Topic new or DELETE Cluster"),
    *(Row("GET /topics/{t}" + path, "DESCRIBE Topic t") for path in ("", "/partitions", "/rates")),
    Row("POST /topics/{t}/partitions/{0}", "ALTER Cluster", lambda: {"dir": broker.dir}),
    Row("GET /topics/{t}/settings", "DESCRIBE_CONFIGS Topic t"),
    Row("PATCH /topics/{t}/settings", "ALTER_CONFIGS Topic t", {"set": {"max.message.bytes": "5000"}, "execute": True}),
    *(Row("GET /topics/{t}" + path, "READ Topic t") for path in (
        "/records?from=oldest", "/find?key=k", "/records/{0}/{0}", "/records/{0}/{0}/key", "/records/{0}/{0}/value", "/records/{0}/{0}/headers/{0}")),
    Row("POST /topics/{t}/records", "WRITE Topic t", {"value": {"text": "v"}}),
    Row("DELETE /topics/{t}/records", "DELETE Topic t", {"before": {"0": 1}}),
    Row("GET /groups", "DESCRIBE Group readers or DESCRIBE Cluster", hides='"readers"'),
    *(Row("GET /groups/{readers}" + path, "DESCRIBE Group readers") for path in ("", "/offsets")),
    Row("GET /groups/{readers}/offsets", "DESCRIBE Group readers, DESCRIBE Topic t", hides='"t"'),
    Row("GET /groups/{jobs}/delivery", "DESCRIBE Group jobs"),
    Row("POST /groups/{readers}/offsets", "READ Group readers, READ Topic t", planned_reset),
    Row("DELETE /groups/{readers}/offsets", "DELETE Group readers, READ Topic t", {"topic": "t"}),
    Row("DELETE /groups/{readers}", "DELETE Group readers"),
    Row("GET /transactions", "DESCRIBE TransactionalId writer", hides='"writer"'),
    Row("DELETE /transactions/{writer}", "WRITE TransactionalId writer"))
QUEUE = below(
    "/api/v1",
    Row("POST /groups/{jobs}/receive", "READ Group jobs, READ Topic jobs", {"topic": "jobs", "wait_ms": 0}),
    *(Row("POST /groups/{jobs}/" + verb, "READ Group jobs, READ Topic jobs", new_receipt) for verb in ("accept", "reject", "extend", "release")),
    Row("GET /topics/{later}/scheduled", "READ Topic later"),
    Row("POST /topics/{later}/scheduled/reschedule", "READ Topic later, WRITE Topic later", {"id": "first", "delay_ms": HOUR}),
    Row("POST /topics/{later}/scheduled/cancel", "READ Topic later, WRITE Topic later", {"id": "second"}),
    Row("GET /topics/{dead}/dead-letters?topic=jobs&progress_group=p", "READ Topic dead, DESCRIBE Topic jobs, DESCRIBE Group p"),
    Row("POST /topics/{dead}/redrive", "READ Topic dead, WRITE Topic jobs, READ Group p", {"topic": "jobs", "progress_group": "p"}))
SCHEMA = {"schema": '"int"', "metadata": {"properties": {"k": "v"}}}
SEES = "DESCRIBE Topic a or READ Topic _schemas"
WRITES, CONFIGURES, DELETES = ("%s Topic a or %s Topic _schemas" % (operation, operation) for operation in ("WRITE", "ALTER_CONFIGS", "DELETE"))
REGISTRY = below(
    "/registry",
    *(Row("GET " + path, ANY_USER) for path in ("", "/schemas/types", "/contexts", "/config", "/mode", "/next-id")),
    *(Row("GET " + path, SEES, hides='"a-value"') for path in ("/schemas", "/subjects")),
    *(Row("GET /schemas" + path, SEES) for path in ("/ids/{1}", "/guids/{$guid}", "/ids/{1}/schema", "/ids/{1}/subjects", "/ids/{1}/versions")),
    *(Row("GET /subjects/{a-value}" + path, SEES) for path in (
        "/versions", "/versions/{1}", "/versions/{1}/schema", "/versions/{1}/referencedby", "/metadata?key=k&value=v")),
    *(Row("POST " + path, SEES, SCHEMA) for path in (
        "/subjects/{a-value}", "/subjects/{a-value}/versions", "/compatibility/subjects/{a-value}/versions",
        "/compatibility/subjects/{a-value}/versions/{1}")),
    Row("POST /subjects/{a-value}/versions", WRITES, {"schema": '"long"'}),
    *(row for path, body in (("/config", {"compatibility": "NONE"}), ("/mode", {"mode": "READONLY"})) for row in (
        Row("PUT %s/{a-value}" % path, CONFIGURES, body), Row("GET %s/{a-value}" % path, SEES), Row("DELETE %s/{a-value}" % path, CONFIGURES),
        Row("PUT " + path, "ALTER_CONFIGS Topic _schemas", body), Row("DELETE " + path, "ALTER_CONFIGS Topic _schemas"))),
    Row("PUT /next-id", "WRITE Topic _schemas", {"nextId": 100}),
    Row("DELETE /subjects/{a-value}/versions/{2}", DELETES),
    Row("DELETE /subjects/{a-value}", DELETES))


def routes_in_the_source():
    """Reads every table below broker/, wherever it is. A row that has another form than these is an error."""
    routes = set()
    for path in Path(ROOT, "broker").rglob("*.c"):
        for table in re.findall(r"struct http_route \w+\[\w*\] = \{(.*?)\};", path.read_text(), re.S):
            if included := re.search(r'#include "(.*schema_routes.def)"', table):
                table = Path(ROOT, included[1]).read_text()
                rows = [(method, "/registry" + rest) for method, rest in re.findall(r'^ROUTE\((\w+),\s*"(.*?)",', table, re.M)]
                assert len(rows) == table.count("\nROUTE"), path
            else:
                rows = re.findall(r'\{HTTP_(\w+),\s*"(.*?)",', table)
                assert 0 < len(rows) == table.count("HTTP_FOR_"), path
            routes.update(map(" ".join, rows))
    return routes


def problems_of(row, values):
    def response_to(login):
        with broker.send(path, method, {"Content-Type": "application/json", "X-Requested-With": "test"}, login, body=body and json.dumps(body)) as response:
            return response.status, response.read().decode(errors="replace")

    method, path = re.sub(r"\{(.*?)\}", lambda part: values.get(part[1], part[1]), row.request).split()
    body = row.body() if callable(row.body) else row.body
    needs = [right.split(" or ") for right in row.rights.split(", ")] if row.rights else []
    if row.rights is not PUBLIC and (status := response_to(None)[0]) != 401:
        yield "without a login: %d" % status
    for choices in needs:
        grant(admin, "alice", *EVERYTHING)
        ask(admin, "CreateAcls", 3, {"creations": [creation(right, "*") | {"principal": "User:alice", "permissionType": DENY} for right in choices]})
        status, text = response_to("alice:secret")
        if status != 403 and not (row.hides and status == 200 and row.hides not in text):
            yield "without %s: %d %.200s" % (choices[0], status, text)
    grant(admin, "alice", *(choices[0] for choices in needs))
    status, text = response_to(None if row.rights is PUBLIC else "alice:secret")
    if status >= 300 or row.hides not in text:
        yield "with its permissions: %d %.200s" % (status, text)


def check(rows, values=None):
    problems = ["%s %s" % (row.request, problem) for row in rows for problem in problems_of(row, values or {})]
    assert not problems, "\n".join(problems)


def every_route_has_a_row():
    served, known = routes_in_the_source(), {row.route() for row in OUTSIDE_THE_API + JSON_API + QUEUE + REGISTRY}
    assert not served - known and not known - served


def the_console_health_and_metrics():
    check(OUTSIDE_THE_API)


def the_json_api():
    send(admin, "t", [Sent(b"v", [("h", b"v")], b"k")])
    groups = GroupClient(broker.port)
    groups.find_coordinator("readers")
    groups.commit("readers", {("t", 0): 0, ("dead", 0): 0})
    create(admin, "written")
    assert Producer(admin, "writer", timeout_ms=600000).send("written", [b"v"])[0] == 0
    bob = broker.client_of("bob")
    check(JSON_API, {"$connection": broker.get("/connections?find=bob")["connections"][0]["id"]})
    bob.close()


def the_queue():
    create(admin, "later", {"penstock.deliver.to": "t"})
    send(admin, "later", [named(name, now_ms() + HOUR) for name in (b"first", b"second")])
    wait_for(lambda: len(scheduled(broker, "later")) == 2, "the scheduled records")
    check(QUEUE)


def the_schema_registry():
    check(REGISTRY, {"$guid": Schemas(broker, headers=NEW_FIELDS).do("POST", "/subjects/a-value/versions", SCHEMA)["guid"]})


broker = TeamBroker("data", [name + ".num.partitions=1" for name in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")])
admin = broker.start().client()
create(admin, "t", {"penstock.index": "key"})
create(admin, "dead")
grant(admin, "alice", *EVERYTHING)
worker = new_queue(broker, "jobs", login="alice:secret")
run(every_route_has_a_row, the_console_health_and_metrics, the_json_api, the_queue, the_schema_registry)
broker.stop()

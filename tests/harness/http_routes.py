"""A valid request for every HTTP route, with the permissions that it needs. A table's requests succeed in their order."""
import contextlib
import json
import re
from typing import NamedTuple

from tests.harness.admin import create
from tests.harness.batches import Sent
from tests.harness.groups import GroupClient
from tests.harness.http_workers import new_queue
from tests.harness.penstock import wait_for
from tests.harness.queue_client import create_queue
from tests.harness.relaying import HOUR, named, now_ms, scheduled, send
from tests.harness.schemas import NEW_FIELDS, Schemas
from tests.harness.teams import TeamBroker, grant
from tests.harness.transactions import Producer

EVERYTHING = ["ALL Topic *", "ALL Group *", "ALL TransactionalId *", "ALL Cluster"]
PUBLIC, ANY_USER = None, ""


class Row(NamedTuple):
    request: str  # the method and the path; braces surround the value of a variable part
    rights: str | None  # separated by commas; "A or B" means that either is enough
    body: object = None  # or a function that makes it for a broker
    hides: str = ""  # without the permission, the response lacks this text instead of being a refusal

    def route(self):
        return re.sub(r"\{.*?\}", "{}", self.request.partition("?")[0])


def below(prefix, *rows):
    return [row._replace(request=row.request.replace(" ", " " + prefix, 1)) for row in rows]


def new_receipt(broker):
    broker.worker.add(1)
    grant(broker.admin, "alice", *EVERYTHING)
    return {"receipts": [broker.worker.take(1)[0]["receipt"]]}


def new_job_receipt(broker):
    grant(broker.admin, "alice", *EVERYTHING)
    broker.queue.put({"body": "v"})
    return {"receipts": [broker.queue.take(1)[0]["receipt"]]}


def planned_reset(broker):
    reset = {"to": "latest", "topics": {"t": None}}
    return reset | {"execute": True, "digest": broker.ask("POST", "/groups/readers/offsets", reset)[1]["digest"]}


def planned_skip(broker):
    broker.cli("produce", "-t", "t", "-p", "0", stdin="poison\n")
    broker.cli("groups", "reset-offsets", "readers", "-t", "t:0", "--to-earliest", "--execute")
    return {"execute": True, "digest": broker.ask("POST", "/groups/readers/skip", {"topic": "t", "partition": 0})[1]["digest"]}


ACLS = {"acls": [{"principal": "User:eve", "permission": "ALLOW", "operation": "READ", "resource": "TOPIC", "name": "t"}]}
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
        "/series?names=records", "/dirs", "/losses", "/cluster", "/cluster/controllers", "/connections", "/users", "/acls", "/errors",
        "/mirror", "/acls/check?principal=User:eve&operation=READ&resource=CLUSTER")),
    Row("DELETE /connections/{$connection}", "ALTER Cluster"),
    Row("DELETE /losses/{0}", "ALTER Cluster"),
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
    Row("POST /topics/{t}/partitions/{0}", "ALTER Cluster", lambda broker: {"dir": broker.dir}),
    Row("GET /topics/{t}/deletion", "DELETE Topic t"),
    Row("GET /topics/{t}/settings", "DESCRIBE_CONFIGS Topic t"),
    Row("PATCH /topics/{t}/settings", "ALTER_CONFIGS Topic t", {"set": {"max.message.bytes": "5000"}, "execute": True}),
    *(Row("GET /topics/{t}" + path, "READ Topic t") for path in (
        "/records?from=oldest", "/find?key=k", "/records/{0}/{0}", "/records/{0}/{0}/key", "/records/{0}/{0}/value", "/records/{0}/{0}/headers/{0}")),
    Row("GET /topics/{t}/examples", "WRITE Topic t"),
    Row("POST /topics/{t}/records", "WRITE Topic t", {"value": {"text": "v"}}),
    Row("DELETE /topics/{t}/records", "DELETE Topic t", {"before": {"0": 1}}),
    Row("GET /groups", "DESCRIBE Group readers or DESCRIBE Cluster", hides='"readers"'),
    *(Row("GET /groups/{readers}" + path, "DESCRIBE Group readers") for path in ("", "/offsets")),
    Row("GET /groups/{readers}/offsets", "DESCRIBE Group readers, DESCRIBE Topic t", hides='"t"'),
    Row("GET /groups/{jobs}/delivery", "DESCRIBE Group jobs"),
    Row("POST /groups/{readers}/skip", "READ Group readers, READ Topic t", planned_skip),
    Row("POST /groups/{readers}/offsets", "READ Group readers, READ Topic t", planned_reset),
    Row("DELETE /groups/{readers}/offsets", "DELETE Group readers, READ Topic t", {"topic": "t"}),
    Row("DELETE /groups/{readers}", "DELETE Group readers"),
    Row("GET /transactions", "DESCRIBE TransactionalId writer", hides='"writer"'),
    Row("DELETE /transactions/{writer}", "WRITE TransactionalId writer"))
QUEUE = below(
    "/api/v1",
    Row("POST /groups/{jobs}/receive", "READ Group jobs, READ Topic jobs", {"topic": "jobs", "wait_ms": 0}),
    *(Row("POST /groups/{jobs}/" + verb, "READ Group jobs, READ Topic jobs", new_receipt) for verb in ("accept", "reject", "extend", "release")),
    Row("PUT /queues/{made}", "ALL Group made, ALL Topic made, ALL Topic made.later, ALL Topic made.dead", {"max_attempts": 3}),
    Row("GET /queues", "DESCRIBE Topic made", hides='"made"'),
    Row("GET /queues/{made}", "DESCRIBE Topic made"),
    Row("POST /queues/{made}/cancel", "READ Topic made.later, WRITE Topic made.later", {"ids": ["a"]}),
    Row("GET /queues/{made}/dead-letters", "READ Topic made.dead, DESCRIBE Topic made"),
    Row("GET /queues/{made}/jobs", "READ Topic made, DESCRIBE Group made"),
    Row("POST /queues/{made}/redrive", "READ Topic made.dead, WRITE Topic made", {"count": 1}),
    Row("POST /queues/{made}/discard", "READ Topic made.dead, WRITE Topic made", {"all": True}),
    Row("POST /queues/{made}/purge", "DELETE Topic made, DELETE Topic made.later", {}),
    *(Row("POST /queues/{made}/" + verb, "ALTER_CONFIGS Group made", {}) for verb in ("pause", "resume")),
    Row("DELETE /queues/{made}", "ALL Group made, ALL Topic made, ALL Topic made.later, ALL Topic made.dead"),
    Row("POST /queues/{work}/jobs", "WRITE Topic work, WRITE Topic work.later", {"jobs": [{"body": "v", "delay_ms": HOUR}]}),
    Row("POST /queues/{work}/receive", "READ Group work, READ Topic work", {"wait_ms": 0}),
    *(Row("POST /queues/{work}/" + verb, "READ Group work, READ Topic work", new_job_receipt) for verb in ("accept", "reject", "extend", "release")),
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
    *(Row("GET " + path, ANY_USER) for path in ("", "/schemas/types", "/contexts", "/v1/metadata/id", "/config", "/mode", "/next-id")),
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
    Row("POST /batch", SEES, {"requests": [{"method": "GET", "path": "/subjects"}]}, hides='"a-value"'),
    Row("PUT /context-ids", "WRITE Topic _schemas", {"subject": ":.other:s", "id": 1}),
    Row("PUT /next-id", "WRITE Topic _schemas", {"nextId": 100}),
    Row("DELETE /subjects/{a-value}/versions/{2}", DELETES),
    Row("DELETE /subjects/{a-value}", DELETES))


class RouteBroker(TeamBroker):
    def __init__(self, name):
        small = [topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
        super().__init__(name, [*small, "group.initial.rebalance.delay.ms=0"])

    def prepare(self):
        """Creates all that the rows name."""
        admin = self.admin = self.client()
        for topic, settings in {"t": {"penstock.index": "key"}, "dead": {}, "written": {}, "later": {"penstock.deliver.to": "t"}}.items():
            create(admin, topic, settings)
        send(admin, "t", [Sent(b"v", [("h", b"v")], b"k")])
        send(admin, "later", [named(name, now_ms() + HOUR) for name in (b"first", b"second")])
        grant(admin, "alice", *EVERYTHING)
        self.worker, self.bob = new_queue(self, "jobs", login="alice:secret"), self.client_of("bob")
        self.queue = create_queue(self, "work", "alice:secret", partitions=1).join()
        groups = GroupClient(self.port)
        groups.find_coordinator("readers")
        groups.commit("readers", {("t", 0): 0, ("dead", 0): 0})
        assert Producer(admin, "writer", timeout_ms=600000).send("written", [b"v"])[0] == 0
        wait_for(lambda: len(scheduled(self, "later")) == 2, "the scheduled records")
        self.variables = {"$connection": self.get("/connections?find=bob")["connections"][0]["id"],
                          "$guid": Schemas(self, headers=NEW_FIELDS).do("POST", "/subjects/a-value/versions", SCHEMA)["guid"]}
        return self

    def sender_of(self, row, **headers):
        """Returns a function that sends the row's request with a login, and returns the status and the text."""
        def response_to(login):
            response = self.send(path, method, {"Content-Type": "application/json", "X-Requested-With": "test", **headers}, login,
                                 body=None if body is None else json.dumps(body))
            with contextlib.closing(response.connection):
                return response.status, response.read().decode(errors="replace")

        method, path = re.sub(r"\{(.*?)\}", lambda part: self.variables.get(part[1], part[1]), row.request).split()
        body = row.body(self) if callable(row.body) else row.body
        return response_to

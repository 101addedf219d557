"""The same HTTP requests with the previous release and this build: the API, queues, the registry and the metrics.

Each release gets the requests of its own table, which has one for each of its routes. This build gets those of the previous release."""
import collections
import json
import re
import runpy
from fnmatch import fnmatchcase
from pathlib import Path

from tests import ROOT
from tests.harness.penstock import wait_for
from tests.harness.releases import PREVIOUS_RELEASE, commit_tree, needs_earlier_release
from tests.integration.releases.comparison import THIS_BUILD, compare, mark_varying, observe
from tests.integration.releases.installation import PATIENCE, home_of, programs_of

ADMIN, WORKER = "admin:secret", "alice:secret"
# The request, its body, and the login.
REFUSED = [
    ("GET /api/v1/topics", None, None), ("GET /api/v1/topics", None, "admin:wrong"), ("GET /api/v1/users", None, "bob:secret"),
    ("GET /registry/subjects", None, None), ("GET /metrics", None, "bob:secret"),
    *((request, None, ADMIN) for request in (
        "GET /api/v1/nonsense", "PUT /api/v1/topics", "GET /api/v1/topics?nonsense=1", "GET /api/v1/topics/missing", "GET /api/v1/groups/missing",
        "GET /api/v1/queues/missing", "GET /api/v1/topics/t/records/0/99", "GET /registry/subjects/missing/versions", "GET /registry/schemas/ids/99")),
    ("POST /api/v1/topics", {"name": "t"}, ADMIN), ("POST /api/v1/topics", {"name": "bad name"}, ADMIN), ("POST /api/v1/topics", [], ADMIN),
    ("POST /api/v1/queues/work/accept", {"receipts": ["nonsense"]}, ADMIN), ("PUT /api/v1/queues/bad", {"max_attempts": -1}, ADMIN),
    ("POST /registry/subjects/b-value/versions", {"schema": "nonsense"}, ADMIN)]
# The fields that differ from run to run or are prose, by the paths that have them.
VARYING = {
    "*": "detail message receipt cluster_id kafka-cluster *_s started_ms now_ms time_ms due_ms written_ms from_ms open_ms oldest_ms newest_ms",
    "/api/v1/overview": "version bytes health disk connections groups_behind port",
    "/api/v1/series*": "series", "/api/v1/dirs": "*_bytes topics", "/api/v1/cluster": "address bytes",
    "/api/v1/connections": "connections total", "/api/v1/errors": "errors total totals", "*/settings": "text",
    "/api/v1/topics": "id bytes", "/api/v1/topics/t": "id", "/api/v1/groups*": "word trend digest", "/api/v1/queues": "status"}
KEEPS_DEAD_LETTERS = {"rules": {"dead_retention_ms": -1}}
INHERITED = {"log.flush.interval.ms": "9223372036854775807", "log.retention.minutes": "10080", "log.retention.ms": "604800000",
             "log.roll.jitter.ms": "0", "log.roll.ms": "604800000"}
STORE_SETTINGS = """crl.location key.password keystore.certificate.chain keystore.key keystore.location keystore.password keystore.type
                    truststore.certificates truststore.location truststore.password truststore.type""".split()
TOPIC_DEFAULTS = {"follower.replication.throttled.replicas": "", "leader.replication.throttled.replicas": "", "remote.log.copy.disable": "false",
                  "remote.log.delete.on.disable": "false", "remote.storage.enable": "false"}
RIGHT = {"GET /api/v1/settings": {"body": {"settings": {"errors.deadletterqueue.topic.name.prefix": {"read_only": False, "dynamic": True},
                                                        **{name: {"value": value, "default": value} for name, value in INHERITED.items()},
                                                        **{"ssl." + name: {"read_only": True, "dynamic": False} for name in STORE_SETTINGS},
                                                        "penstock.log.map.landing.enable": "(missing)",
                                                        "penstock.log.set.aside.retention.days": {"value": "-1", "default": "-1"},
                                                        "penstock.tier.backup.interval.ms": {"value": "60000", "default": "60000"},
                                                        "offsets.retention.minutes": {"value": "2147483647", "default": "2147483647"}}}},
         "GET /api/v1/topics/t/settings": {"body": {"settings": {name: {"default": value} for name, value in TOPIC_DEFAULTS.items()}}},
         "PUT /api/v1/queues/made": {"body": KEEPS_DEAD_LETTERS}, "GET /api/v1/queues/made": {"body": KEEPS_DEAD_LETTERS},
         "GET /api/v1/queues": {"body": {"queues": [KEEPS_DEAD_LETTERS] * 2}},
         "GET /api/v1/topics": {"body": {"topics": [*[{}] * 6, {"name": "work.dead", "retention_ms": -1}, *[{}] * 2]}},
         "GET /api/v1/groups": {"body": {"groups": [{}, {"group": "penstock-redrive:work.dead:work", "queue": "work", "lag_records": None}, {}, {}]}},
         "GET /api/v1/groups/jobs/delivery": {"body": {"rules": {"delivery_limit": None, "backoff_ms": "0,0,0,0,1000,10000,60000,600000"}}}}


def parse_body(text):
    try:
        return json.loads(text)
    except ValueError:
        return [json.loads(line) for line in text.splitlines()] if text.startswith("{") else text


def offered_routes(document):
    """Returns the parameters of each route."""
    return {"%s %s" % (method.upper(), path): {each.get("name") or each["$ref"].split("/")[-1]: "a parameter"
                                               for each in operation.get("parameters", [])}
            for path, methods in document["paths"].items() for method, operation in methods.items() if isinstance(operation, dict)}


def body_of(request, status, text):
    if request in ("GET /", "GET /console/index.html"):
        return None
    if request.startswith("GET /metrics") and status == 200:
        return dict(re.findall(r"(?m)^# TYPE (\S+) (\S+)", text))
    body = parse_body(text)
    if request.endswith("/openapi.json"):
        return offered_routes(body)
    if request.endswith("/settings") and status == 200:
        body["settings"] = {each["name"]: each for each in body["settings"]}
    return mark_varying(body, {field for pattern, fields in VARYING.items() if fnmatchcase(request.split()[1], pattern) for field in fields.split()})


def result_of(broker, row, login):
    status, text = broker.sender_of(row)(login)
    return {"status": status, "body": body_of(re.sub("[{}]", "", row.request), status, text.replace(broker.dir, "DATA"))}


def life_of_a_job(broker):
    """The table's receives find no job, so this follows one until it is a dead letter and comes back."""
    queue = broker.queue
    queue.put({"body": "mail", "key": "ann", "headers": [{"name": "h", "value": "v"}]})
    yield "a job", (200, jobs := queue.take(1))
    yield "a job is rejected", queue.send("reject", jobs)
    wait_for(lambda: broker.get("/queues/work/dead-letters")["dead_letters"], "the dead letter", PATIENCE)
    yield "its dead letter", broker.ask("GET", "/queues/work/dead-letters")
    yield "it is redriven", broker.ask("POST", "/queues/work/redrive", {})
    yield "it comes back", (200, jobs := queue.take(1))
    yield "it is accepted", queue.send("accept", jobs)


def documented_metrics(tree):
    """A metric without samples shows no labels. tests.harness.metrics checks that the manual has the labels that a broker sends."""
    page = Path(tree, "broker/docs/reference/generated/metrics.md")
    rows = re.findall(r"(?m)^- `(\w+)(?:\{(.*?)\})?` \((\w+)", page.read_text())
    assert rows
    return {name: {"type": kind} | dict.fromkeys(re.findall(r"\w+", labels), "a label") for name, labels, kind in rows}


def run_cases(release):
    programs_of(PREVIOUS_RELEASE)
    table = runpy.run_path(commit_tree(PREVIOUS_RELEASE) + "/tests/harness/http_routes.py")
    broker = table["RouteBroker"](str(home_of(release) / "data"))
    broker.program = programs_of(release) + "/penstockd"
    broker.start().prepare()
    results = {case: mark_varying({"status": status, "body": body}, {"receipt", "time_ms", "reason"}) for case, (status, body) in life_of_a_job(broker)}
    for request, body, login in REFUSED:
        case = "%s%s as %s" % (request, "" if body is None else " " + json.dumps(body), login or "anonymous")
        results[case] = result_of(broker, table["Row"](request, None, body), login)
    counts = collections.Counter()
    for name, login in ("JSON_API", ADMIN), ("QUEUE", WORKER), ("REGISTRY", ADMIN), ("OUTSIDE_THE_API", ADMIN):
        for row in table[name]:
            request = re.sub("[{}]", "", row.request)
            results[request + " again" * counts[request]] = result_of(broker, row, login)
            counts[request] += 1
    results["the manual's metrics"] = documented_metrics(ROOT if release == THIS_BUILD else commit_tree(release))
    broker.stop()
    return results


@needs_earlier_release
def the_responses_agree():
    compare("http", observe(run_cases), RIGHT)


the_responses_agree()

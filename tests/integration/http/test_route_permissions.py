"""Every HTTP route needs exactly the permissions that harness/http_routes.py names, and a route that it does not name fails the test.

A request must succeed with its permissions alone. For each of them, it must be refused to a user who may do everything else."""
import re
from pathlib import Path

from tests import ROOT
from tests.harness.http_routes import EVERYTHING, JSON_API, OUTSIDE_THE_API, PUBLIC, QUEUE, REGISTRY, RouteBroker
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.permissions import creation
from tests.harness.teams import grant

DENY = 2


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


def problems_of(row):
    admin, response_to = broker.admin, broker.sender_of(row)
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


def check(rows):
    problems = ["%s %s" % (row.request, problem) for row in rows for problem in problems_of(row)]
    assert not problems, "\n".join(problems)


def every_route_has_a_row():
    served, known = routes_in_the_source(), {row.route() for row in OUTSIDE_THE_API + JSON_API + QUEUE + REGISTRY}
    assert not served - known and not known - served, "update tests/harness/http_routes.py"


def the_console_health_and_metrics():
    check(OUTSIDE_THE_API)


def the_json_api():
    check(JSON_API)


def the_queue():
    check(QUEUE)


def the_schema_registry():
    check(REGISTRY)


broker = RouteBroker("data").start().prepare()
run(every_route_has_a_row, the_console_health_and_metrics, the_json_api, the_queue, the_schema_registry)
broker.stop()

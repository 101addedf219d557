"""The allocations of each HTTP handler fail, one at a time. The broker keeps running, and reports an error instead of a wrong result."""
import http.client
import json

from tests.harness.http_routes import JSON_API, OUTSIDE_THE_API, QUEUE, REGISTRY, RouteBroker
from tests.harness.penstock import run

HANDLER_THREADS = "@(http-work|http-metr|http-regi|http-queu|search)*"


def responses_to(row):
    """The last response met no fault. Status 0 stands for a closed connection."""
    response_to, responses = broker.sender_of(row), []
    for _ in broker.failing_allocations(HANDLER_THREADS):
        try:
            responses.append(response_to(broker.login))
        except (ConnectionError, http.client.IncompleteRead):
            responses.append((0, "closed"))
    assert responses[-1][0] != 0, (row.request, broker.text()[-1000:])
    return responses


def check(rows, is_json=True, is_stable=False):
    fault_count = 0
    for row in rows:
        *faulty, last = responses_to(row)
        fault_count += len(faulty)
        is_read = row.request.startswith("GET")
        assert last[0] == 200 or not is_read and last[0] < 500, (row.request, last)  # a failed change may have taken effect
        for text in (text for status, text in faulty if status == 200):
            assert text == last[1] or not (is_read and is_stable), row.request
            for line in text.splitlines() if is_json and text != last[1] else ():
                json.loads(line)
    assert fault_count > 0


def the_metrics():
    check(OUTSIDE_THE_API, is_json=False)


def the_json_api():
    check(JSON_API)


def the_queue():
    check(QUEUE)


def the_schema_registry():
    check(REGISTRY, is_stable=True)


broker = RouteBroker("data").start().prepare()
run(the_metrics, the_json_api, the_queue, the_schema_registry)
broker.stop()

"""The allocations of each HTTP handler fail, one at a time. The broker keeps running, and reports an error instead of a wrong result."""
import contextlib
import http.client
import json

from tests.harness.http_routes import JSON_API, OUTSIDE_THE_API, QUEUE, REGISTRY, RouteBroker
from tests.harness.penstock import run
from tests.harness.schemas import Schemas

HANDLER_THREADS = "http-work http-metr http-regi http-queu search"


def responses_to(row):
    """The last response met no fault. Status 0 stands for a closed connection."""
    response_to, responses = broker.sender_of(row, Cookie="a=b"), []  # a cookie keeps the request off the server's thread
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
        assert 401 not in dict(faulty), (row.request, faulty)
        is_read = row.request.startswith("GET")
        assert last[0] == 200 or not is_read and last[0] < 500, (row.request, last)  # a failed change may have taken effect
        for text in (text for status, text in faulty if status == 200):
            assert text == last[1] or not (is_read and is_stable), row.request
            for line in text.splitlines() if is_json and text != last[1] else ():
                json.loads(line)
    assert fault_count > 0


def a_login_without_memory_is_no_wrong_login():
    def log_in():
        return broker.send("/api/v1/session", "POST", headers, body=json.dumps({"user": "alice", "password": "secret"}))

    headers = {"Content-Type": "application/json", "X-Requested-With": "test"}
    cookie = {"Cookie": log_in().headers["Set-Cookie"].partition(";")[0], "X-Requested-With": "test"}
    for send in (lambda: broker.send("/api/v1/topics", "GET", {}, "alice:secret"), lambda: broker.send("/api/v1/topics", "GET", cookie, "alice:outdated"),
                 log_in):
        statuses = []
        for _ in broker.failing_allocations(HANDLER_THREADS):
            with contextlib.suppress(ConnectionError):
                statuses.append(send().status)
        assert statuses[-1] < 300 and 500 in statuses and not {401, 403} & set(statuses), statuses


def a_schema_without_memory_is_no_wrong_schema():
    api = Schemas(broker)
    for _ in broker.failing_allocations(HANDLER_THREADS):
        with contextlib.suppress(ConnectionError):
            response = broker.send("/registry/compatibility/subjects/new/versions", "POST", api.headers, body=json.dumps({"schema": '"int"'}))
            text = response.read().decode()
            assert text == '{"is_compatible":true}' or "memory" in text or "too large" in text or response.status == 429, text


def the_metrics():
    check(OUTSIDE_THE_API, is_json=False)


def the_json_api():
    check(JSON_API)


def the_queue():
    check(QUEUE)


def the_schema_registry():
    check(REGISTRY, is_stable=True)


broker = RouteBroker("data").start().prepare()
run(a_login_without_memory_is_no_wrong_login, a_schema_without_memory_is_no_wrong_schema, the_metrics, the_json_api, the_queue, the_schema_registry)
broker.stop()

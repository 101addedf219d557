"""A registration on a stalled disk gets an error, and one id once the disk responds. The cases mostly wait, so they run together."""
from concurrent.futures import ThreadPoolExecutor

from tests.harness.penstock import Broker, durable_files, wait_for
from tests.harness.schemas import Schemas

SETTINGS = ["penstock.log.append.mode=write", "penstock.log.dirs.stall.ms=1000"]
STORE_FAILED, TIMED_OUT = 50001, 50002


def start_registry(name):
    broker = Broker(name, SETTINGS, http=True, faults=True).start()
    return broker, Schemas(broker, timeout=30)


def register_patiently(api, subject, schema):
    wait_for(lambda: api.offer(subject, schema)[0] == 0, "a registration", 60)
    return api.register(subject, schema)


def resume(broker, api, ids):
    broker.work()
    assert register_patiently(api, "stalled", '"long"') == ids[-1]
    assert [version["id"] for version in api.get("/schemas")] == ids
    broker.stop()


def the_log_hangs(name, operation, path):
    broker, api = start_registry(name)
    assert register_patiently(api, "known", '"int"') == 1
    broker.fail(operation, path, "HOLD")
    assert api.offer("stalled", '"long"')[0] in (STORE_FAILED, TIMED_OUT)
    assert api.get("/schemas/ids/1")["schema"] == '"int"'
    if operation == "*":
        broker.wait_for_event(" log.dir.stalled ")
        assert api.offer("refused", '"float"')[0] == STORE_FAILED
    resume(broker, api, [1, 2])


def the_creation_of_the_topic_hangs():
    broker, api = start_registry("creation")
    broker.fail("*", "/__cluster_metadata-0/", "HOLD")
    with ThreadPoolExecutor(48) as clients:  # if each waited its own second, the last would reach the client's timeout
        assert set(clients.map(lambda _: api.offer("stalled", '"long"')[0], range(48))) == {TIMED_OUT}
    resume(broker, api, [1])


with ThreadPoolExecutor(4) as pool:
    cases = [pool.submit(the_log_hangs, "write", "pwritev", "/_schemas-0/"), pool.submit(the_log_hangs, "sync", "fdatasync", durable_files("_schemas-0")),
             pool.submit(the_log_hangs, "disk", "*", "/"), pool.submit(the_creation_of_the_topic_hangs)]
for case in cases:
    case.result()
print("ok")

"""One user cannot take all API requests, all memory for responses, or all share sessions."""
import concurrent.futures
import contextlib

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.file_systems import Unavailable, limit_memory
from tests.harness.mock_registry import PATIENT, MockRegistry, avro_text, framed
from tests.harness.penstock import run, wait_for
from tests.harness.share_client import SESSION_NOT_FOUND, SETTINGS, Member
from tests.harness.teams import TeamBroker, grant, packed

OWN_REQUESTS_MAX, OWN_HANDLERS_MAX, SESSION_LIMIT = 56, 4, 133


def slow_api_requests_leave_threads_for_others() -> None:
    """A record's page waits for the registry."""
    create(admin, "a.slow")
    assert admin.produce("a.slow", batch([framed(registry.add('"string"')["id"], avro_text("late"))]))[0] == 0
    registry.is_open.clear()
    with concurrent.futures.ThreadPoolExecutor(60) as pool:
        pages = [pool.submit(broker.ask, "GET", "/topics/a.slow/records/0/0", login="alice:secret") for _ in range(60)]
        try:
            wait_for(lambda: sum(page.done() for page in pages) == 60 - OWN_REQUESTS_MAX, "the refusal of her further requests", 40)
            assert broker.ask("GET", "/topics", login="bob:secret")[0] == 200
            assert len(registry.requests) <= OWN_HANDLERS_MAX
        finally:
            registry.is_open.set()
    assert sorted(page.result()[0] for page in pages) == [200] * OWN_REQUESTS_MAX + [429] * (60 - OWN_REQUESTS_MAX)


def unread_responses_leave_memory_for_others() -> None:
    """Each response has 17 MB."""
    for topic in ("a.large", "b.large"):
        create(admin, topic, {"penstock.index": "key"})
        assert admin.produce(topic, packed(20, b"x" * 1000000, b"k"))[0] == 0
    path, unread = "/api/v1/topics/%s/find?key=k&max_bytes=1048576", []
    while not unread or unread[-1].status == 200:
        assert len(unread) < 100
        unread.append(broker.send(path % "a.large", login="alice:secret"))
    assert b"waiting for slow clients" in unread[-1].read()
    assert broker.send(path % "b.large", login="bob:secret").status == 200
    for one in unread:
        one.close()
        one.connection.close()
    wait_for(lambda: broker.send(path % "a.large", login="alice:secret").status == 200, "room for her")


def the_user_with_the_most_share_sessions_gives_way() -> None:
    def open_sessions(user: str, count: int) -> list[Member]:
        client = broker.client_of(user)
        members = [Member(client, "%s.%d" % (user[0], number // 100), [], str(number)) for number in range(count)]
        for member in members:
            member.fetch()
        return members

    of_alice, of_bob = open_sessions("alice", 2001), open_sessions("bob", 1001)
    assert [member.error for member in of_alice] == [0] * 2000 + [SESSION_LIMIT]
    assert [member.error for member in of_bob] == [0] * 1000 + [SESSION_LIMIT]
    for member in of_alice[999:1001]:
        member.fetch()
    assert [member.error for member in of_alice[999:1001]] == [0, SESSION_NOT_FOUND]


if __name__ == "__main__":
    with contextlib.suppress(Unavailable):
        limit_memory(256 << 20)  # two unread responses then reach the limit, long before they time out
    registry = MockRegistry()
    broker = TeamBroker("data", [*SETTINGS, "schema.registry.url=" + registry.url, PATIENT])
    broker.wrapper = ["prlimit", "--nofile=1024"]  # 64 requests may wait
    broker.start()
    admin = broker.client(120)
    grant(admin, "alice", "ALL Topic a.", "ALL Group a.")
    grant(admin, "bob", "ALL Topic b.", "ALL Group b.")
    run(slow_api_requests_leave_threads_for_others, unread_responses_leave_memory_for_others, the_user_with_the_most_share_sessions_gives_way)
    broker.stop()
    registry.stop()

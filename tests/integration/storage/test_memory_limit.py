"""In a container of 256 MB, no feature that looks into records may decompress a batch of 200 MB into memory. The broker sees the
limit through a cgroup directory in a mount namespace, and the test checks the broker's peak memory. Needs root."""
import concurrent.futures
import gzip
import sys

from file_systems import Unavailable, command, enter_mount_namespace
from messages import ask
from penstock import batch, is_sanitized, record, run, wait_for
from relaying import GZIP, TOPIC, RelayBroker, Sent, alter, create, read_until, send, values
from share_client import SETTINGS, Queue
from teams import TeamBroker, grant

MB = 1 << 20
MESSAGE_TOO_LARGE = 10


def limit_memory(size: int) -> None:
    enter_mount_namespace()
    command("mount", "-t", "tmpfs", "tmpfs", "/sys/fs/cgroup")
    command("mkdir", "/sys/fs/cgroup/memory")
    for name in ("memory.max", "memory/memory.limit_in_bytes"):
        with open("/sys/fs/cgroup/" + name, "w") as file:
            file.write("%d\n" % size)


def packed(key: bytes | None, value: bytes, **more: object) -> bytes:
    return batch([b""], attributes=GZIP, records=gzip.compress(record(0, key, value), 1), **more)


def check_peak_memory() -> None:
    with open("/proc/%d/status" % broker.process.pid) as status:
        peak_mb = int(next(line for line in status if line.startswith("VmHWM")).split()[1]) >> 10
    assert peak_mb < 128 or is_sanitized(), peak_mb


def at_once(paths: list[str]) -> list[tuple[int, int]]:
    """Returns the status and the length of each response."""
    def get(path: str) -> tuple[int, int]:
        response, length = broker.send("/api/v1/topics/" + path), 0
        while piece := response.read(MB):
            length += len(piece)
        assert response.headers["Content-Length"] in (None, str(length))
        return response.status, length

    with concurrent.futures.ThreadPoolExecutor(len(paths)) as pool:
        return list(pool.map(get, paths))


def a_value_of_any_size_is_downloaded_and_indexed() -> None:
    create(client, "t", {"penstock.index": "key"})
    for one in (HUGE, packed(b"medium", bytes(30 * MB)), batch([b"small"], keys=[b"small"])):
        assert client.produce("t", one)[0] == 0
    assert at_once(["t/records/0/0/value"] * 2) == [(200, 200 * MB)] * 2
    assert [one["offset"] for one in broker.get("/topics/t/find?key=small")["records"]] == [2]
    check_peak_memory()


def pages_and_searches_share_the_memory() -> None:
    status, problem = broker.ask("GET", "/topics/t/records/0/0")
    assert status == 503 and "too large for this broker's memory" in problem["detail"], problem
    assert {status for status, _ in at_once(["t/records/0/1", "t/find?key=medium"] * 6)} <= {200, 503}
    wait_for(lambda: broker.ask("GET", "/topics/t/records/0/1")[1].get("offset") == 1, "the others to give their memory back")
    lines = broker.get("/topics/t/records?from=oldest")
    assert [line["record"]["offset"] for line in lines if "record" in line] == [1, 2] and lines[-1]["end"]["partitions_left_out"] == 1
    check_peak_memory()


def the_relay_reports_what_it_cannot_hold() -> None:
    create(client, "all", {"penstock.copy.of": "t"})
    broker.await_status("all", "copy", problem="too large for this broker's memory")
    create(client, "tagged", {"penstock.copy.of": "t", "penstock.copy.filter": "tag:a"})
    broker.await_status("tagged", "copy", problem=None, lag=0)
    check_peak_memory()


def a_share_group_delivers_what_it_cannot_filter() -> None:
    queue = Queue(broker, "jobs", {"penstock.share.filter": "tag:a"})
    for one in (HUGE, packed(bytes(60 * MB), b"v")):
        assert client.produce("jobs", one)[0] == 0
    parts = queue.member().send("ShareFetch", {}, maxWaitMs=100000, minBytes=1, maxBytes=MB, maxRecords=10, batchSize=10)
    assert [one["firstOffset"] for one in parts[queue.partition]["acquiredRecords"]] == [1], parts
    assert "coordinator.share.unread" in broker.text()
    check_peak_memory()


def producers_and_the_cleaner_keep_to_the_limit() -> None:
    create(client, "recompressed", {"compression.type": "lz4"})
    create(client, "waiting", {"penstock.deliver.to": "t"})
    assert [client.produce(topic, HUGE)[0] for topic in ("recompressed", "waiting")] == [MESSAGE_TOO_LARGE] * 2
    create(client, "table", {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"})
    for one in (HUGE, batch([b"new"], keys=[b"huge"])):
        assert client.produce("table", one)[0] == 0
    assert alter(client, TOPIC, "table", {"max.compaction.lag.ms": "1"})[0] == 0
    wait_for(lambda: len(client.fetch("table", 0, max_bytes=1)[2]) < 1000, "the compaction", 120)
    assert values(read_until(client, "table", b"new")) == [b"new"]
    check_peak_memory()


def derived_topics_have_a_share_of_the_memory() -> None:
    """A user may have 8,192 tasks beyond the partitions of the derived topics, and each copy here needs 499."""
    def running(count: int) -> set[str]:
        def settled() -> set[str] | None:
            states = {name: broker.get("/topics/" + name)["copy"] or {"lag": None, "problem": None} for name in names}
            found = {name for name, state in states.items() if state["lag"] == 0}
            is_settled = all("too many source partitions" in (states[name]["problem"] or "") for name in names - found)
            return found if is_settled and len(found) == count else None
        return wait_for(settled, "%d copies to run, and the others to say why not" % count, 120)

    def copy(user: str, name: str) -> None:
        create(broker.client_of(user), name, {"penstock.copy.of": "wide"})

    admin, names = broker.client(120), {"a.%d" % index for index in range(100)}
    grant(admin, "alice", "ALL Topic a.", "READ Topic wide")
    grant(admin, "bob", "ALL Topic b.", "READ Topic wide")
    create(admin, "wide", partitions=500)
    order = sorted(names, reverse=True)
    for name in order[:16]:
        copy("alice", name)
    broker.await_status(order[15], "copy", lag=0)
    for name in order[16:]:
        copy("alice", name)
    check_peak_memory()
    assert running(16) == set(order[:16])
    copy("bob", "b.copy")
    create(broker.client_of("alice"), "a.wide", {"penstock.copy.of": "wide"}, partitions=500)
    send(admin, "wide", [Sent(b"v", [])], 499)
    read_until(admin, "b.copy", b"v")
    read_until(admin, "a.wide", b"v", 499)
    assert ask(admin, "CreatePartitions", 1, {"timeoutMs": 120000, "topics": [{"name": "wide", "count": 600, "assignments": None}]})["results"][0]["errorCode"] == 0
    fewer = running(13)
    assert fewer < set(order[:16])
    check_peak_memory()
    names.remove(min(fewer))
    assert admin.delete_topic(min(fewer)) == 0
    (started,) = running(13) - fewer
    assert values(read_until(admin, started, b"v")) == [b"v"]
    broker.restart()
    running(13)
    check_peak_memory()


if __name__ == "__main__":
    try:
        limit_memory(256 * MB)
    except Unavailable as why:
        print(why)
        sys.exit(77)
    HUGE = packed(b"huge", bytes(200 * MB))
    broker = RelayBroker("data", [*SETTINGS, "log.cleaner.backoff.ms=50", "log.retention.check.interval.ms=100"]).start()
    client = broker.client(120)
    run(a_value_of_any_size_is_downloaded_and_indexed, pages_and_searches_share_the_memory, the_relay_reports_what_it_cannot_hold,
        a_share_group_delivers_what_it_cannot_filter, producers_and_the_cleaner_keep_to_the_limit)
    broker.stop()
    broker = TeamBroker("teams").start()
    run(derived_topics_have_a_share_of_the_memory)
    broker.stop()

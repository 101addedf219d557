"""In a container of 256 MB, no feature that looks into records may decompress a batch of 200 MB into memory. The broker sees the
limit through a cgroup directory in a mount namespace, and the test checks the broker's peak memory. Needs root."""
import concurrent.futures
import contextlib
import http.client
import socket
import sys
import time

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import Sent, batch, record
from tests.harness.client import Closed
from tests.harness.file_systems import Unavailable, limit_memory
from tests.harness.messages import ask, uvarint
from tests.harness.penstock import is_sanitized, run, wait_for
from tests.harness.pipelines import batches_request, errors_and_offsets, has_response, send_together
from tests.harness.relaying import RelayBroker, read_until, send, values
from tests.harness.share_client import SETTINGS, Queue
from tests.harness.teams import TeamBroker, grant, packed

MB = 1 << 20
MESSAGE_TOO_LARGE, NOT_ENOUGH_REPLICAS = 10, 19
SNAPPY, ZSTD = 2, 4


def check_peak_memory() -> None:
    assert broker.peak_rss_kb() < 128 << 10 or is_sanitized(), broker.peak_rss_kb()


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
    for one in (HUGE, packed(1, bytes(30 * MB), b"medium"), batch([b"small"], keys=[b"small"])):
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


def offsets_found(query: str, start: str | None) -> list[int]:
    """Resumes a search that has run out of time on a busy machine."""
    offsets = []
    while start:
        *lines, last = broker.get("/topics/%s&from=%s" % (query, start))
        assert last["end"]["reason"] in ("end", "time") and last["end"]["partitions_left_out"] == 0, last
        offsets += [line["record"]["offset"] for line in lines if "record" in line]
        start = last["end"]["resume"]
    return offsets


def search_results_count_too() -> None:
    """JSON needs two bytes for each of these tabs, and six for each boolean."""
    create(client, "escaped")
    for _ in range(10):
        assert client.produce("escaped", packed(4, b"\t" * MB))[0] == 0
    assert offsets_found("escaped/records?limit=500&max_bytes=1048576", "newest") == list(reversed(range(40)))
    check_peak_memory()
    create(client, "decoded")
    booleans = b"\xdd" + MB.to_bytes(4, "big") + b"\xc2" * MB
    assert client.produce("decoded", packed(2, booleans, booleans))[0] == 0
    with concurrent.futures.ThreadPoolExecutor(16) as pool:
        found = list(pool.map(offsets_found, ["decoded/records?key_format=msgpack&value_format=msgpack"] * 16, ["oldest"] * 16))
    assert found == [[0, 1]] * 16, found
    check_peak_memory()


def slow_downloads_give_way_and_go_on() -> None:
    """The key takes most of the budget. The value's download holds little, but has to find its place again too."""
    def read_slowly_until_copied() -> bool:
        due_bytes = int((time.monotonic() - began) * MB)  # fast enough to keep the connections open
        for download, part in zip(downloads, received, strict=True):
            part.extend(download.read(due_bytes - len(part)))
        return client.list_offset("wanted.copy", -1)[2] == 1

    def start(part: str) -> http.client.HTTPResponse:
        return wait_for(lambda: (one := broker.send("/api/v1/topics/slow/records/0/" + part)).status == 200 and one, "the download", 60)

    content = b"".join(b"%08d" % index * 4096 for index in range(1280))  # 40 MB
    create(client, "slow")
    create(client, "wanted")
    for topic, one in (("slow", packed(1, b"", content)), ("slow", packed(1, content)), ("wanted", packed(1, bytes(12 * MB)))):
        assert client.produce(topic, one)[0] == 0
    downloads = [start("1/value"), start("0/key")]
    received, began = [bytearray(), bytearray()], time.monotonic()
    create(client, "wanted.copy", {"penstock.copy.of": "wanted"})
    wait_for(read_slowly_until_copied, "the copy", 120)
    assert len(received[1]) < 28 * MB, "the copy has waited for the end of the download"
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        rests = list(pool.map(http.client.HTTPResponse.read, downloads))
    assert all(part + rest == content for part, rest in zip(received, rests, strict=True))
    check_peak_memory()


def the_relay_reports_what_it_cannot_hold() -> None:
    create(client, "all", {"penstock.copy.of": "t"})
    broker.await_status("all", "copy", problem="too large for this broker's memory")
    create(client, "tagged", {"penstock.copy.of": "t", "penstock.copy.filter": "tag:a"})
    broker.await_status("tagged", "copy", problem=None, lag=0)
    check_peak_memory()


def a_share_group_delivers_what_it_cannot_filter() -> None:
    queue = Queue(broker, "jobs", {"penstock.share.filter": "tag:a"})
    for one in (HUGE, packed(1, b"v", bytes(60 * MB))):
        assert client.produce("jobs", one)[0] == 0
    parts = queue.member().send("ShareFetch", {}, maxWaitMs=100000, minBytes=1, maxBytes=MB, maxRecords=10, batchSize=10)
    assert [one["firstOffset"] for one in parts[queue.partition]["acquiredRecords"]] == [1], parts
    assert "coordinator.share.unread" in broker.text()
    check_peak_memory()


def producers_and_the_cleaner_keep_to_the_limit() -> None:
    create(client, "recompressed", {"compression.type": "uncompressed"})
    create(client, "waiting", {"penstock.deliver.to": "t"})
    assert [client.produce(topic, HUGE)[0] for topic in ("recompressed", "waiting")] == [MESSAGE_TOO_LARGE] * 2
    create(client, "table", {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"})
    for one in (HUGE, batch([b"new"], keys=[b"huge"])):
        assert client.produce("table", one)[0] == 0
    assert alter(client, TOPIC, "table", {"max.compaction.lag.ms": "1"})[0] == 0
    wait_for(lambda: len(client.fetch("table", 0, max_bytes=1)[2]) < 1000, "the compaction", 120)
    assert values(read_until(client, "table", b"new")) == [b"new"]
    check_peak_memory()


def zstd_batch(megabytes: int) -> bytes:
    """Returns one record of zeros in a frame with a window of 128 MB."""
    def block(kind: int, size: int) -> bytes:
        return (size << 3 | kind).to_bytes(3, "little")

    raw, last_raw, repeated = 0, 1, 2
    head = record(0, b"k", bytes(megabytes * MB))[:-megabytes * MB - 1]
    zeros = (block(repeated, MB // 8) + b"\0") * 8 * megabytes
    return batch([b""], attributes=ZSTD, records=b"\x28\xb5\x2f\xfd\0\x88" + block(raw, len(head)) + head + zeros + block(last_raw, 1) + b"\0")


def snappy_batch(megabytes: int) -> bytes:
    """Returns one record of zeros in one block."""
    head = record(0, b"k", bytes(megabytes * MB))[:-megabytes * MB]
    literal, copies = bytes([len(head) - 1 << 2]) + head, b"\xfe\1\0" * (megabytes * MB // 64)
    return batch([b""], attributes=SNAPPY, records=uvarint(len(head) + megabytes * MB) + literal + copies)


def errors_of_producers(topic: str, data: bytes, count: int) -> set[int]:
    producers = [broker.client(120) for _ in range(count)]
    for producer in producers:
        send_together(producer, "Produce", 12, [batches_request(topic, [data])])
    return {errors_and_offsets(producer.receive_response("Produce", 12))[0][0] for producer in producers}


def recompression_streams_within_the_budget() -> None:
    create(client, "densest", {"compression.type": "zstd", "compression.zstd.level": "22"})
    assert errors_of_producers("densest", packed(10, bytes(MB)), 2) == {0}
    check_peak_memory()
    create(client, "lz4", {"compression.type": "lz4", "max.message.bytes": str(1 << 30)})
    create(client, "plain", {"compression.type": "uncompressed", "max.message.bytes": str(1 << 30)})
    assert [client.produce(topic, HUGE)[0] for topic in ("lz4", "plain")] == [0, MESSAGE_TOO_LARGE]
    assert errors_of_producers("lz4", zstd_batch(130), 1) == {MESSAGE_TOO_LARGE}
    for data in (zstd_batch(30), snappy_batch(30)):
        assert errors_of_producers("lz4", data, 1) == {0}
        assert errors_of_producers("lz4", data, 8) <= {0, NOT_ENOUGH_REPLICAS}
    check_peak_memory()


def large_responses_do_not_add_up() -> None:
    def describe(count: int) -> dict:
        return {"includeSynonyms": True, "resources": [{"resourceType": TOPIC, "resourceName": "described", "configurationKeys": None}] * count}

    def is_answered(count: int) -> bool:
        with contextlib.suppress(Closed, ConnectionError):
            return not any(one["errorCode"] for one in ask(broker.client(120), "DescribeConfigs", 4, describe(count))["results"])
        return False

    create(client, "described")
    unread = [broker.client(120) for _ in range(12)]
    for one in unread:
        send_together(one, "DescribeConfigs", 4, [describe(5000)])
    wait_for(lambda: all(map(has_response, unread)), "the responses", 120)
    assert broker.peak_rss_kb() < 192 << 10 or is_sanitized(), broker.peak_rss_kb()
    assert is_answered(10)
    for one in unread:
        one.close()
    wait_for(lambda: is_answered(600), "the memory to be free again")


def unread_responses_leave_room_for_other_users() -> None:
    def describe(megabytes: int) -> dict:
        """The response repeats the names, and needs no permission."""
        return {"topics": [{"name": "%30000d" % index} for index in range(megabytes * 30)]}

    hers = []
    for megabytes in [16] * 4 + [8] * 2 + [4] * 8 + [2] * 2:
        hers.append(broker.client_of("alice"))
        hers[-1].socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        hers[-1].send_request("Metadata", 12, describe(megabytes))
        wait_for(lambda: has_response(hers[-1]), "her response", 120)
    assert len(ask(broker.client_of("bob"), "Metadata", 12, describe(8))["topics"]) == 240
    for one in hers:
        one.close()


def requests_that_wait_for_workers_do_not_add_up() -> None:
    def limit_alice(percentage: float) -> None:
        assert broker.ask("PATCH", "/quotas", {"entity": {"user": "alice"}, "set": {"request_percentage": percentage}})[0] == 204

    admin = broker.client(120)
    create(admin, "queued")
    for user in ("alice", "bob"):
        grant(admin, user, "WRITE Topic queued")
    late, *hers = [broker.client_of("alice") for _ in range(31)]
    limit_alice(0.001)
    slow = batches_request("queued", [packed(1, bytes(4 * MB))] * 20 + [bytes(12 * MB)])
    with contextlib.suppress(TimeoutError):  # the broker has stopped reading
        for one in hers:
            one.socket.settimeout(2)
            one.send_request("Produce", 12, slow)
    check_peak_memory()
    large = batch([bytes(MB // 2)])
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(late.produce, "queued", large)
        assert broker.client_of("bob").produce("queued", large)[0] == 0
        limit_alice(10000)
        assert waiting.result()[0] == 0


def requests_of_many_connections_do_not_add_up() -> None:
    """Each request fits into the loop's buffer. The work goes on until the broker stops."""
    admin = broker.client(120)
    create(admin, "queued")
    request = batches_request("queued", [packed(1, bytes(40 * MB))])
    clients = [broker.client(120) for _ in range(500)]
    for one in clients:
        one.socket.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, MB)
        one.send_request("Produce", 12, request)
    end = admin.list_offset("queued", -1)[2]
    wait_for(lambda: admin.list_offset("queued", -1)[2] >= min(end + 4, 500), "more batches", 120)
    assert ask(admin, "Metadata", 12, {"topics": [{"name": "?" * 30000}]})["topics"], "other requests do not wait"
    assert broker.peak_rss_kb() < 80 << 10 or is_sanitized(), broker.peak_rss_kb()


def derived_topics_have_a_share_of_the_memory() -> None:
    """A user may have 8,192 tasks beyond the partitions of the filtered topics, and each copy here needs 499."""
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
    growth = {"timeoutMs": 120000, "topics": [{"name": "wide", "count": 600, "assignments": None}]}
    assert ask(admin, "CreatePartitions", 1, growth)["results"][0]["errorCode"] == 0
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
    HUGE = packed(1, bytes(200 * MB), b"huge")
    broker = RelayBroker("data", [*SETTINGS, "log.cleaner.backoff.ms=50", "log.retention.check.interval.ms=100"]).start()
    client = broker.client(120)
    run(a_value_of_any_size_is_downloaded_and_indexed, pages_and_searches_share_the_memory, search_results_count_too,
        slow_downloads_give_way_and_go_on, the_relay_reports_what_it_cannot_hold, a_share_group_delivers_what_it_cannot_filter,
        producers_and_the_cleaner_keep_to_the_limit)
    broker.stop()
    broker = RelayBroker("requests").start()
    client = broker.client(120)
    run(recompression_streams_within_the_budget, large_responses_do_not_add_up)
    broker.stop()
    broker = TeamBroker("users").start()
    run(requests_that_wait_for_workers_do_not_add_up, unread_responses_leave_room_for_other_users)
    broker.stop()
    broker = RelayBroker("connections", ["queued.max.request.bytes=%d" % (16 * MB)]).start()
    run(requests_of_many_connections_do_not_add_up)
    broker.stop()
    broker = TeamBroker("teams").start()
    run(derived_topics_have_a_share_of_the_memory)
    broker.stop()

"""Counts what a produce and a fetch cost: system calls, the bytes that they copy, and hand-overs to other threads. It times nothing.

A change that needs a higher limit here changes the design."""
import collections
import itertools
import os
import re
import shutil
import socket
import ssl
import sys
from collections.abc import Callable
from pathlib import Path

from tests.harness.batches import batch, raw_batches
from tests.harness.certificates import make_self_signed
from tests.harness.client import Client, fetch_request, fetch_result, produce_request, produce_results
from tests.harness.file_systems import command, counts_cached_pages, locking_pages
from tests.harness.messages import ask, encode_request
from tests.harness.penstock import BUILD, NOT_DURABLE, TMP, Broker, is_sanitized, run

REQUESTS, BATCH, FETCHED_BATCHES = 100, batch([b"v" * 25000]), 10
FETCHED_BYTES = FETCHED_BATCHES * len(BATCH)
HEADERS = 1000  # bytes of a request, of a response, and of the batches' headers that locate an offset
JOURNAL_BLOCK = 4096
SMALL_BATCH = batch([b"v" * 50] * 3)
# Without cachestat, a fetch checks the page cache by reading samples: a byte for each 128 KB, and the last one.
SAMPLING_CALLS = 0 if counts_cached_pages() else 9
TRACE = Path(TMP, "trace")
COPIES = {"recvfrom": "received", "recvmsg": "received", "sendto": "sent", "sendmsg": "sent", "pread64": "read", "preadv2": "read",
          "pwrite64": "written", "pwritev": "written", "pwritev2": "written", "sendfile": "sendfile"}
# clock_gettime is a system call only on some machines, and musl's malloc maps each large block anew.
UNCOUNTED = {"clock_gettime"} if b"GLIBC_2" in Path(BUILD, "penstockd").read_bytes() else {"clock_gettime", "mmap", "munmap"}


def cost_of(request: Callable[[], None]) -> collections.Counter:
    """Returns the averages for one request. Bytes count in all threads, and calls in the event loop, which wakes others by futex or eventfd."""
    for _ in range(20):  # the socket's buffers grow
        request()
    began, cost = TRACE.stat().st_size, collections.Counter()
    for _ in range(REQUESTS):
        request()
    for thread, call, result in re.findall(r"^(\d+) +(?:<\.\.\. )?(\w+).* = (-?\d+)", TRACE.read_text()[began:], re.M):
        if call in COPIES:
            cost[COPIES[call]] += max(int(result), 0) / REQUESTS
        if thread == loop and call not in UNCOUNTED:
            cost["calls"] += 1 / REQUESTS
            cost["sends"] += (COPIES.get(call) == "sent") / REQUESTS
            cost["hand_overs"] += (call in ("futex", "write", "read")) / REQUESTS
    return cost


def assert_at_most(cost: collections.Counter, appended: int = 0, **limits: float) -> None:
    """A durable append may also cost a hand-over, and a copy into whole blocks of the journal, which grows by writing zeros."""
    limits = {**dict.fromkeys(COPIES.values(), HEADERS), "hand_overs": 0.5, **limits}
    if appended and NOT_DURABLE not in broker.settings:
        for name, more in ("calls", 1), ("hand_overs", 1), ("read", appended), ("written", 2 * (appended + JOURNAL_BLOCK)):
            limits[name] += more
    print({name: round(value, 1) for name, value in cost.items()})
    assert cost["calls"] >= 2, "the trace lacks the event loop"
    for name, limit in limits.items():
        assert cost[name] <= limit, "%s: %.1f for each request, and the limit is %.1f" % (name, cost[name], limit)


def produce(client: Client) -> None:
    """Sends small pieces, as librdkafka does. The cork makes them arrive together."""
    frame = client.frame(*encode_request("Produce", 7, produce_request("new", BATCH)))
    client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)
    for at in range(0, len(frame), 1000):
        client.send_raw(frame[at:at + 1000])
    client.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 0)
    assert produce_results(client.receive_response("Produce", 7))[0]["errorCode"] == 0


def fetch(client: Client) -> None:
    assert len(client.fetch("old", 5, max_bytes=FETCHED_BYTES)[2]) == FETCHED_BYTES


def encrypted_client() -> Client:
    client = Client(broker.port_of("SSL"))
    client.socket = ssl.create_default_context(cafile=certificate).wrap_socket(client.socket, server_hostname="127.0.0.1")
    return client


def a_cached_fetch_copies_nothing() -> None:
    client = broker.client()
    assert_at_most(cost_of(lambda: fetch(client)), calls=8.5 + SAMPLING_CALLS, sendfile=1.03 * FETCHED_BYTES)


def the_next_fetch_of_a_consumer_reads_one_header() -> None:
    client = broker.client()
    *_, last = raw_batches(client.fetch("small", 0, max_bytes=20000)[2])

    def fetch_next() -> None:
        assert next(iter(raw_batches(client.fetch("small", last.end, max_bytes=20000)[2]))).end == last.end + 3
    assert_at_most(cost_of(fetch_next), calls=8.5 + SAMPLING_CALLS, read=70, sendfile=20000)


def consumers_at_the_tail_share_a_read() -> None:
    """One request appends to two partitions, whose batches differ only in their files and their values."""
    producer, consumers, values = broker.client(), [broker.client() for _ in range(10)], [b"a" * 1500, b"b" * 1500]
    request, offsets = produce_request("tail", b"", (0, 1)), itertools.count(producer.list_offset("tail", -1)[2])
    for part, value in zip(request["topicData"][0]["partitionData"], values):
        part["records"] = batch([value])

    def relay() -> None:
        offset = next(offsets)
        for index, consumer in enumerate(consumers):
            consumer.send_request("Fetch", 6, fetch_request("tail", offset, index % 2, max_wait=60000))
        for _ in range(2):  # the loop has had a whole turn since the fetches arrived
            producer.api_versions()
        assert not any(part["errorCode"] for part in produce_results(ask(producer, "Produce", 7, request)))
        for index, consumer in enumerate(consumers):
            assert values[index % 2] in fetch_result(consumer.receive_response("Fetch", 6))["records"]
    assert_at_most(cost_of(relay), appended=2 * 1700, calls=50, read=2 * 1700, written=2 * 1700, received=5000, sent=20000)


def a_tls_fetch_reads_once_and_sends_many_records_with_a_call() -> None:
    client, once = encrypted_client(), 1.03 * FETCHED_BYTES
    assert_at_most(cost_of(lambda: fetch(client)), calls=13 + SAMPLING_CALLS, read=once, sent=once, sendfile=once)  # sendfile is for kernel TLS
    assert client.socket.cipher()[0] == "TLS_AES_128_GCM_SHA256"


def a_tls_fetch_of_several_tails_is_one_send() -> None:
    client, batches = encrypted_client(), [batch([bytes([index]) * 5000]) for index in range(3)]
    assert client.create_topic("tails", 3)[0] == 0
    assert all(client.produce("tails", data, index)[0] == 0 for index, data in enumerate(batches))
    request = fetch_request("tails", 0)
    request["topics"][0]["partitions"] = [fetch_request("tails", 0, index)["topics"][0]["partitions"][0] for index in range(3)]

    def fetch_tails() -> None:
        parts = ask(client, "Fetch", 6, request)["responses"][0]["partitions"]
        assert [part["records"][16:] for part in parts] == [data[16:] for data in batches]
    cost = cost_of(fetch_tails)
    assert cost["sendfile"] > 0 or cost["sends"] < 1.5, cost  # sendfile is for kernel TLS


def a_produce_is_received_once_and_stays_on_its_loop() -> None:
    for client in broker.client(), encrypted_client():
        assert_at_most(cost_of(lambda client=client: produce(client)), appended=len(BATCH), calls=4.9,
                       received=1.05 * len(BATCH), written=1.05 * len(BATCH))


if __name__ == "__main__":
    if is_sanitized():
        print("a sanitizer makes system calls of its own")
        sys.exit(77)
    if not counts_cached_pages() and command("stat", "-f", "-c", "%T", TMP) not in ("ext2/ext3", "xfs"):
        print("where the kernel does not count cached pages, the limits hold only on ext4 and XFS")
        sys.exit(77)
    if not shutil.which("strace"):
        print("no strace on this machine")
        sys.exit(77)
    certificate, key = make_self_signed(TMP)
    Path(TMP, "broker.pem").write_text(Path(key).read_text() + Path(certificate).read_text())
    broker = Broker(settings=["num.network.threads=1", "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.type=PEM",
                              "ssl.keystore.location=" + os.path.join(TMP, "broker.pem")]).start()
    writer = broker.client()
    assert writer.create_topic("old")[0] == writer.create_topic("new")[0] == writer.create_topic("small")[0] == 0
    assert writer.create_topic("tail", 2)[0] == 0
    assert all(writer.produce("small", SMALL_BATCH)[0] == 0 for _ in range(300))
    assert all(writer.produce("old", BATCH)[0] == 0 for _ in range(100))
    broker.stop()  # after which the records are not recent
    broker.wrapper = ["strace", "--daemonize", "--follow-forks", "--string-limit=0", "--output", str(TRACE)]
    appends = [consumers_at_the_tail_share_a_read, a_produce_is_received_once_and_stays_on_its_loop]
    fetches = [a_cached_fetch_copies_nothing, the_next_fetch_of_a_consumer_reads_one_header, a_tls_fetch_reads_once_and_sends_many_records_with_a_call,
               a_tls_fetch_of_several_tails_is_one_send]
    for settings, tests in ([], fetches + appends), ([NOT_DURABLE], appends):
        broker.settings += settings
        broker.start()
        (loop,) = (str(thread) for thread, name in broker.thread_names().items() if name.startswith("loop"))
        old, small = ("%s/%s-0/%020d.log" % (broker.dir, topic, 0) for topic in ("old", "small"))
        with locking_pages(old) as lock_old, locking_pages(small) as lock_small:
            lock_old(os.path.getsize(old))
            lock_small(os.path.getsize(small))
            run(*tests)
        broker.stop()

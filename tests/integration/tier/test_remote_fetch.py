"""Fetch and ListOffsets serve what only the store has, whatever the store and the cache's disk do."""
import contextlib
import glob
import os
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.harness.batches import batch, parse_batches
from tests.harness.certificates import make_self_signed
from tests.harness.client import Client, fetch_request, fetch_result
from tests.harness.messages import ask
from tests.harness.penstock import TMP, run, wait_for
from tests.harness.relaying import now_ms
from tests.harness.remote_reads import DENIED, ONE_CHUNK, consume, fill_store, push_to_store, start_with_mock, wait_for_faults
from tests.harness.stores import FAULTS, HELD, SILENCE, flip
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, LATEST_TIERED, value_at
from tests.harness.transactions import Producer, read_committed

PATIENT = "remote.fetch.max.wait.ms=60000"
LARGE_CHUNKS = "penstock.tier.chunk.bytes=4000"
MAX_TIMESTAMP = -3


def chunk_files(broker):
    targets = []
    for link in glob.glob("/proc/%d/fd/*" % broker.process.pid):
        with contextlib.suppress(FileNotFoundError):
            targets.append(os.readlink(link))
    return [target for target in targets if "/#" in target or "memfd:chunk" in target]


def time_request(timestamp, timeout_ms):
    partitions = [{"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": timestamp}]
    return {"replicaId": -1, "timeoutMs": timeout_ms, "topics": [{"name": "t", "partitions": partitions}]}


def each_chunk_is_downloaded_once_and_ahead():
    mock, broker = start_with_mock("once", PATIENT, LARGE_CHUNKS)
    broker.create_tiered("t")
    values, client = fill_store(broker, "t", 24), broker.client()
    assert [at for at, _, _ in parse_batches(client.fetch("t", 0, max_bytes=2500)[2])] == [0, 1]
    wait_for(lambda: mock.count("GET", ".seg") > 3, "reading ahead")
    with ThreadPoolExecutor() as pool:
        assert list(pool.map(lambda _: broker.client().read_all("t"), range(4))) == [values] * 4
    for offset, value in enumerate(values):
        assert [found for _, _, found in parse_batches(client.fetch("t", offset, max_bytes=1)[2])] == [value]
    ranges = [(request.key, request.headers["range"]) for request in mock.requests if request.method == "GET" and ".seg" in request.key]
    assert len(ranges) == len(set(ranges))
    broker.stop()


def history_is_read_over_tls():
    certificate, key = make_self_signed(TMP + "/tls")
    Path(TMP, "both.pem").write_text(Path(key).read_text() + Path(certificate).read_text())
    _, broker = start_with_mock("tls", "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.type=PEM",
                                "ssl.keystore.location=%s/both.pem" % TMP)
    broker.create_tiered("t")
    values, client = fill_store(broker, "t", 8), Client(broker.port_of("SSL"))
    client.socket = ssl.create_default_context(cafile=certificate).wrap_socket(client.socket, server_hostname="127.0.0.1")
    assert consume(client, "t", len(values)) == values
    broker.stop()


def an_abort_three_segments_later_hides_its_records():
    _, broker = start_with_mock("aborts", PATIENT)
    broker.create_tiered("t")
    producer = Producer(broker.client(), "x")
    producer.send("t", [b"aborted"])
    values = broker.fill("t", 13)
    producer.end(False)
    producer.send("t", [b"committed"])
    producer.end(True)
    values += [b"committed", *push_to_store(broker, "t")]
    wait_for(lambda: values[-1] in read_committed(broker.client(), "t"), "the commit")
    assert read_committed(broker.client(), "t") == values
    broker.stop()


def a_session_gets_local_records_while_a_download_waits():
    mock, broker = start_with_mock("session", PATIENT)
    broker.create_tiered("t", partitions=2)
    fill_store(broker, "t", 4)
    broker.fill("t", 1, 1)
    mock.fail(HELD, "GET", ".seg")
    client, request = broker.client(), fetch_request("t", 0)
    request["topics"][0]["partitions"] += fetch_request("t", 0, 1)["topics"][0]["partitions"]
    response = ask(client, "Fetch", 12, dict(request, sessionEpoch=0))
    assert [(part["errorCode"], bool(part["records"])) for part in response["responses"][0]["partitions"]] == [(0, False), (0, True)]
    mock.release()
    part = fetch_result(ask(client, "Fetch", 12, dict(fetch_request("t", 1, 1), sessionId=response["sessionId"], sessionEpoch=1)))
    assert (part["partitionIndex"], part["logStartOffset"], parse_batches(part["records"])[0][2]) == (0, 0, value_at(0))
    broker.stop()


def no_fault_of_the_store_resets_a_consumer():
    mock, broker = start_with_mock("faults", ONE_CHUNK, "penstock.tier.request.timeout.ms=500")
    broker.create_tiered("t")
    values, client = fill_store(broker, "t", 4), broker.client()
    for fault in (*FAULTS, DENIED):
        mock.fail(fault, "GET", ".seg", times=1)
        assert consume(client, "t", len(values)) == values
    key = min(key for key in list(mock.objects) if key.endswith(".seg"))
    intact = mock.objects[key]
    for damaged in (flip(intact[:1000]) + intact[1000:], intact[:-8] + flip(intact[-8:]), None):
        broker.stop()
        mock.objects[key] = damaged
        if damaged is None:
            del mock.objects[key]
        broker.start()
        assert wait_for(lambda: (found := broker.client().fetch("t", 0))[0] or found[2], "an error") == 56
        assert broker.client().list_offset("t", 0)[0] == 56 and not broker.has_logged("log.damaged")
        assert consume(broker.client(), "t", len(values), 4) == values[4:]
        mock.objects[key] = intact
    assert consume(broker.restart().client(), "t", len(values)) == values
    broker.stop()


def a_cache_of_one_chunk_serves_six_readers():
    _, broker = start_with_mock("tiny", ONE_CHUNK, "remote.log.reader.threads=2")
    broker.create_tiered("t", partitions=6)
    values = [fill_store(broker, "t", 8, partition) for partition in range(6)]
    with ThreadPoolExecutor(6) as pool:
        assert list(pool.map(lambda partition: consume(broker.client(), "t", 13, partition=partition), range(6))) == values
    assert len(chunk_files(broker)) == 1
    broker.stop()


def a_client_that_reads_no_response_stops_no_other():
    _, broker = start_with_mock("stalled", ONE_CHUNK, PATIENT, "socket.send.buffer.bytes=4096")
    broker.create_tiered("t", {"internal.segment.bytes": "500100"})
    stalled = broker.client()
    stalled.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    large = batch([bytes(500000)])
    for _ in range(3):
        assert broker.client().produce("t", large)[0] == 0
    broker.wait_for_offset("t", EARLIEST_LOCAL, 2)
    stalled.send_request("Fetch", 12, fetch_request("t", 0))
    stalled.socket.recv(1)
    assert len(broker.client().fetch("t", 1)[2]) == len(large) and len(chunk_files(broker)) == 2
    stalled.close()
    broker.stop()


def many_chunks_take_few_descriptors():
    _, broker = start_with_mock("files", wrapper=["prlimit", "--nofile=256"])
    broker.create_tiered("t")
    values = fill_store(broker, "t", 64)
    assert consume(broker.client(), "t", len(values)) == values and 0 < len(chunk_files(broker)) <= 32
    broker.stop()


def a_failing_cache_disk_takes_nothing_offline():
    _, broker = start_with_mock("disk", "penstock.tier.cache.dir=%s/chunks" % TMP, faults=True)
    broker.create_tiered("t")
    values = fill_store(broker, "t", 4)
    for operation, error in (("open", "EIO"), ("pwritev", "ENOSPC"), ("pwritev", "EIO")):
        broker.restart().fail(operation, "/chunks", error)
        assert consume(broker.client(), "t", len(values)) == values
        assert any("memfd" in name for name in chunk_files(broker)), (operation, error)
        broker.wait_for_event("tier.cache.failed")
        values += broker.fill("t", 1)
    broker.kill()
    assert os.listdir(TMP + "/chunks") == []


def times_are_found_in_both_tiers():
    _, broker = start_with_mock("times", ONE_CHUNK, LARGE_CHUNKS)
    broker.create_tiered("t")
    assert [broker.offset("t", time) for time in (EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING)] == [0, -1, -1]
    base, client = now_ms() - 1000, broker.client()
    times = [base + step for step in (90, 10, 20, 30, 5, 70, 70, 40, 50, 60, 15, 25, 65)]
    for time in times:
        assert client.produce("t", batch([value_at(0)], time))[0] == 0
    broker.wait_for_offset("t", EARLIEST_LOCAL, 12)
    assert [broker.offset("t", time) for time in (EARLIEST, LATEST_TIERED, EARLIEST_PENDING)] == [0, 11, 12]
    for start in (0, 1, 6, 7):
        client.delete_records("t", start)
        assert broker.offset("t", MAX_TIMESTAMP) == times.index(max(times[start:]), start)
        for wanted in (0, base + 25, base + 55, base + 61, base + 80):
            assert broker.offset("t", wanted) == next((at for at in range(start, 13) if times[at] >= wanted), -1), (start, wanted)
    broker.stop()


def a_silent_store_delays_neither_a_deletion_nor_a_stop():
    mock, broker = start_with_mock("silent", PATIENT, "penstock.tier.request.timeout.ms=3600000")
    readers = {topic: broker.client() for topic in "tu"}
    mock.fail(SILENCE, "GET", ".seg")
    for topic, reader in readers.items():
        broker.create_tiered(topic)
        fill_store(broker, topic, 4)
        reader.send_request("Fetch", 12, fetch_request(topic, 0))
    wait_for_faults(mock, 2)
    searchers = [broker.client() for _ in range(20)]
    for searcher in searchers:
        searcher.send_request("ListOffsets", 11, time_request(0, 3600000))
    assert ask(broker.client(), "ListOffsets", 11, time_request(0, 1))["topics"][0]["partitions"][0]["errorCode"] == 7
    broker.client().delete_topic("u")
    assert fetch_result(readers["u"].receive_response("Fetch", 12))["errorCode"] == 3
    broker.stop()


run(each_chunk_is_downloaded_once_and_ahead, history_is_read_over_tls, an_abort_three_segments_later_hides_its_records,
    a_session_gets_local_records_while_a_download_waits, no_fault_of_the_store_resets_a_consumer, a_cache_of_one_chunk_serves_six_readers,
    many_chunks_take_few_descriptors, a_failing_cache_disk_takes_nothing_offline, times_are_found_in_both_tiers,
    a_client_that_reads_no_response_stops_no_other, a_silent_store_delays_neither_a_deletion_nor_a_stop)

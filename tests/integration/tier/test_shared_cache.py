"""The readers of one topic cannot keep the chunk cache from the others, and health reports downloads that hang."""
import socket

from tests.harness.admin import BROKER, alter
from tests.harness.batches import batch
from tests.harness.client import fetch_request
from tests.harness.penstock import run, wait_for
from tests.harness.remote_reads import ONE_CHUNK, consume, fill_store, start_with_mock, wait_for_faults
from tests.harness.stores import HELD
from tests.harness.tiering import EARLIEST_LOCAL, TieredBroker

RATE = "remote.log.manager.fetch.max.bytes.per.second"


def topics_take_turns_to_download():
    mock, broker = start_with_mock("turns", "remote.log.reader.threads=1", "remote.fetch.max.wait.ms=1", "penstock.tier.request.timeout.ms=600000")
    for topic, count in (("many", 24), ("few", 4)):
        broker.create_tiered(topic)
        fill_store(broker, topic, count)
    mock.requests.clear()
    mock.fail(HELD, "GET", ".seg")
    client = broker.client()
    for offset in range(0, 24, 4):
        client.fetch("many", offset)
        wait_for_faults(mock)  # the first download has begun before the others are queued
    client.fetch("few", 0)
    mock.release()
    wait_for(lambda: mock.count("GET", ".seg") == 7, "the downloads")
    order = ["/few/" in request.key for request in mock.requests if request.method == "GET" and ".seg" in request.key]
    assert order.index(True) == 2, order
    broker.stop()


def unread_responses_of_one_topic_stop_no_other_topic():
    """One chunk exceeds the cache and the 64 MiB that it may grow by."""
    broker = TieredBroker("unread", [ONE_CHUNK, "penstock.tier.chunk.bytes=70000000", "remote.fetch.max.wait.ms=600000",
                                     "remote.log.reader.threads=1", "socket.send.buffer.bytes=4096"]).start()
    broker.create_tiered("large", {"internal.segment.bytes": "68100000"})
    broker.create_tiered("small")
    values, client, large = fill_store(broker, "small", 4), broker.client(), batch([bytes(1000000)])
    for _ in range(69):
        assert client.produce("large", large)[0] == 0
    broker.wait_for_offset("large", EARLIEST_LOCAL, 68)
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
    client.send_request("Fetch", 12, fetch_request("large", 0))
    client.socket.recv(1)
    assert consume(broker.client(), "small", len(values)) == values
    client.close()
    broker.stop()


def a_download_that_hangs_is_reported():
    """The rate limit stands in for a stalled disk or NFS server, which no timeout ends either."""
    _, broker = start_with_mock("hangs", "penstock.tier.request.timeout.ms=1000", RATE + "=1", http=True)
    broker.create_tiered("t")
    values, client = fill_store(broker, "t", 4), broker.client()
    wait_for(lambda: client.fetch("t", 0) and "no download" in str(broker.get("/dirs")["store"]["problems"]), "the problem")
    assert alter(client, BROKER, "", {RATE: 1 << 30})[0] == 0
    assert consume(client, "t", len(values)) == values
    wait_for(lambda: not broker.get("/dirs")["store"]["problems"], "the end of the problem")
    broker.stop()


run(topics_take_turns_to_download, unread_responses_of_one_topic_stop_no_other_topic, a_download_that_hangs_is_reported)

"""Partitions that do not use the journal sync at the same time but each for itself, and a large write leaves the event loop if other clients need it."""
import contextlib

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Client, Closed
from tests.harness.messages import ask
from tests.harness.penstock import Broker, durable_files, run, wait_for
from tests.harness.pipelines import has_response

PARTITIONS = 12
DEBUGGER = -2  # gets the log end instead of the high watermark


def send_to_all(broker: Broker, topic: str) -> list[Client]:
    clients = [broker.client() for _ in range(PARTITIONS)]
    for index, client in enumerate(clients):
        client.send(0, 3, client.produce_body(topic, batch([b"x"]), index))
    return clients


def errors_of(clients: list[Client]) -> list[int]:
    return [client.read_produce(client.receive()[1])[0] for client in clients]


def syncs_overlap_and_none_stands_in_for_another() -> None:
    broker = Broker("synced", ["background.threads=2", "penstock.log.dirs.stall.ms=600000"], faults=True).start()
    client = broker.client()
    for topic in ("held", "free"):
        create(client, topic, {"flush.messages": "1"}, PARTITIONS)
        assert errors_of(send_to_all(broker, topic)) == [0] * PARTITIONS
    broker.stop()
    client = broker.start().client()  # the first sync after a start is a log's own
    broker.fail("fdatasync", "/held-", "HOLD")
    held = send_to_all(broker, "held")
    ends = {"replicaId": DEBUGGER, "topics": [{"name": "held", "partitions": [{"partitionIndex": i, "timestamp": -1} for i in range(PARTITIONS)]}]}
    wait_for(lambda: all(one["offset"] == 2 for one in ask(client, "ListOffsets", 1, ends)["topics"][0]["partitions"]), "the appends")
    assert errors_of(send_to_all(broker, "free")) == [0] * PARTITIONS
    assert not any(has_response(one) for one in held)
    broker.work()
    assert errors_of(held) == [0] * PARTITIONS
    broker.stop()


def a_failed_sync_reaches_every_producer() -> None:
    broker = Broker("failing", ["background.threads=2"], faults=True).start()
    create(broker.client(), "t", {"flush.messages": "1"}, PARTITIONS)
    clients = send_to_all(broker, "t")
    assert errors_of(clients) == [0] * PARTITIONS
    broker.fail("fdatasync", durable_files("t-*"), "EIO")
    for index, client in enumerate(clients):
        with contextlib.suppress(OSError):  # the broker stops when its only directory has failed
            client.send(0, 3, client.produce_body("t", batch([b"x"]), index))
    for client in clients:
        with contextlib.suppress(Closed):
            assert errors_of([client]) != [0]
    broker.kill()


def a_large_write_leaves_only_a_busy_loop() -> None:
    def has_left_beside(neighbour: Client) -> bool:
        client.send_raw(frame[:-1])
        neighbour.call(18, 0, b"")
        client.send_raw(frame[-1:])
        assert errors_of([client]) == [0]
        return broker.cpu_seconds("user-worker") > before + 0.001
    broker = Broker("large", ["num.network.threads=1"]).start()
    client, data = broker.client(), batch([bytes(1000000)])
    create(client, "t")
    frame, before = client.frame(0, 3, client.produce_body("t", data)), broker.cpu_seconds("user-worker")
    assert [client.produce("t", data) for _ in range(20)] == [(0, offset) for offset in range(20)]
    assert broker.cpu_seconds("user-worker") < before + 0.001
    other = broker.client()
    assert any(has_left_beside(other) for _ in range(200))
    broker.stop()


if __name__ == "__main__":
    run(syncs_overlap_and_none_stands_in_for_another, a_failed_sync_reaches_every_producer, a_large_write_leaves_only_a_busy_loop)

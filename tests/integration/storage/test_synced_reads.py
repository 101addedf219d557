"""No reader gets a record while its acknowledgement waits for a sync. The unit test test_following has the followers."""
import contextlib
import select
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.client import Closed, fetch_request, fetch_result, produce_request
from tests.harness.penstock import Broker, durable_files, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.transactions import Producer, read_committed

SMALL = [topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
SYNCED = {"flush.messages": "1"}
LATEST = -1


def send_while_syncs_hang(topic, value, acks=-1, **fields):
    """Returns the producer's connection once the broker has appended the record."""
    producer = broker.client()
    if not broker.order[0]:
        broker.fail("fdatasync", durable_files(topic + "-0"), "HOLD")
    producer.send_request("Produce", 3, produce_request(topic, batch([value], **fields), acks=acks))
    wait_for(lambda: any(value in path.read_bytes() for path in Path(broker.dir, topic + "-0").glob("*.log")), "the append")
    broker.client().api_versions()  # the only loop has now finished the append
    return producer


def a_consumer_is_woken_after_the_sync():
    for acks in -1, 1, 0:
        topic, client, waiting = "acks%d" % acks, broker.client(), broker.client()
        create(client, topic, SYNCED)
        assert client.produce(topic, batch([b"first"], 1000)) == (0, 0)
        waiting.send_request("Fetch", 4, fetch_request(topic, 1, max_wait=600000))
        with send_while_syncs_hang(topic, b"second", acks).socket:
            assert client.read_all(topic) == [b"first"] and client.list_offset(topic, LATEST)[2] == 1
            assert client.list_offset(topic, 2000)[2] == -1
            broker.work()
            assert b"second" in fetch_result(waiting.receive_response("Fetch", 4))["records"]


def a_producer_without_acks_may_leave_at_once():
    client, producer = broker.client(), broker.client()
    create(client, "left", SYNCED)
    producer.send_raw(producer.frame(0, 3, producer.produce_body("left", batch([bytes(100)]), acks=0)) * 3000)
    producer.close()
    wait_for(lambda: client.list_offset("left", LATEST)[2] == 3000, "all records", 60)


def queues_http_and_filtered_topics_wait_too():
    client, queue = broker.client(), create_queue(broker, "jobs", partitions=1)
    assert alter(client, TOPIC, "jobs", SYNCED)[0] == 0
    create(client, "copy", {"penstock.copy.of": "jobs"})
    queue.put({"body": "first"})
    assert queue.finish(1) == ["first"]
    wait_for(lambda: client.list_offset("copy", LATEST)[2] == 1, "the first copy")
    with send_while_syncs_hang("jobs", b"second").socket:
        assert not queue.receive(wait_ms=200) and client.list_offset("copy", LATEST)[2] == 1
        assert broker.ask("GET", "/topics/jobs/records/0/1")[0] == 404
        broker.work()
    assert queue.finish(1) == ["second"] and broker.get("/topics/jobs/records/0/1")
    wait_for(lambda: client.list_offset("copy", LATEST)[2] == 2, "the second copy")


def a_change_of_the_setting_neither_hides_nor_reveals():
    client = broker.client()
    create(client, "changed")
    assert client.produce("changed", batch([b"unsynced"])) == (0, 0)
    assert alter(client, TOPIC, "changed", SYNCED)[0] == 0
    producers = [send_while_syncs_hang("changed", b"waiting")]
    broker.cli("configs", "delete", "-t", "changed", "flush.messages")
    producers.append(send_while_syncs_hang("changed", b"later"))
    assert client.read_all("changed") == [b"unsynced"]
    assert not select.select([producer.socket for producer in producers], [], [], 0)[0], "an acknowledged record must be readable"
    broker.work()
    assert [producer.read_produce(producer.receive()[1]) for producer in producers] == [(0, 1), (0, 2)]
    assert len(client.read_all("changed")) == 3


def a_transaction_ends_with_the_sync_of_its_marker():
    create(broker.client(), "ledger", SYNCED)
    producer = Producer(broker.client(), "writer")
    assert producer.send("ledger", [b"paid"]) == (0, 0) and producer.end() == 0
    wait_for(lambda: read_committed(broker.client(), "ledger") == [b"paid"], "the commit")


def a_start_syncs_what_a_kill_has_left():
    create(broker.client(), "killed", SYNCED)
    with send_while_syncs_hang("killed", b"waiting").socket:
        broker.kill()
    broker.fail("fdatasync", "/killed-0/*.log", "KILL")
    broker.launch()
    wait_for(lambda: not broker.is_alive() or broker.has_logged("daemon.ready"), "the sync", 60)
    assert not broker.has_logged("daemon.ready")
    broker.work()
    assert broker.start().client().read_all("killed") == [b"waiting"]


def a_schema_from_another_broker_needs_its_own_sync():
    """Such a batch has its expected offset plus 1 as its base offset. It must be synced, whatever flush.messages is."""
    create(broker.client(), "_schemas", {"cleanup.policy": "compact"})
    producers = [send_while_syncs_hang("_schemas", b"change %d" % n, base_offset=n, keys=[b'{"keytype":"NOOP","magic":0}']) for n in (1, 2)]
    at = broker.order.find(b"HOLD")
    broker.order[at:at + 4] = b"EIO "  # the sync that hangs succeeds, and the next one fails
    with contextlib.suppress(Closed):  # a broker stops when its only disk has failed
        assert producers[1].read_produce(producers[1].receive()[1])[0] != 0
    broker.kill()
    broker.work()
    broker.start()


broker = Broker(settings=[*SMALL, "num.network.threads=1", "log.retention.ms=-1"], http=True, faults=True).start()
run(a_consumer_is_woken_after_the_sync, queues_http_and_filtered_topics_wait_too, a_change_of_the_setting_neither_hides_nor_reveals,
    a_transaction_ends_with_the_sync_of_its_marker, a_start_syncs_what_a_kill_has_left, a_producer_without_acks_may_leave_at_once,
    a_schema_from_another_broker_needs_its_own_sync)
broker.stop()

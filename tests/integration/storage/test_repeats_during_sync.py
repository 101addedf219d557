"""A client that has lost its connection repeats its request. The broker then has nothing left to write, but must not confirm the request
while the first attempt waits for its sync. The simulation test_repeats has the followers and the syncs that fail."""
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import Broker, durable_files, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.share_client import ACCEPT, INVALID_RECORD_STATE, Queue
from tests.harness.transactions import CONCURRENT, Producer

SETTINGS = ["num.network.threads=1", "log.retention.ms=-1",
            "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"]
GROUP_ID_NOT_FOUND = 69
EARLY_SECONDS = 0.2  # a response that does not wait needs about a millisecond; a correct broker passes with any value


def attempts(topic, first, repeat=None, files="*.log", call="fdatasync", refusal=None):
    """Holds the syncs of these files, makes both attempts, and returns their results. Only `refusal` may come before the sync."""
    def contents():
        return [path.read_bytes().rstrip(b"\0") for path in Path(broker.dir, topic + "-0").glob(files)]

    before = contents()
    with ThreadPoolExecutor() as pool:
        broker.fail(call, durable_files(topic + "-0") if files == "*.log" else "/%s-0/%s" % (topic, files), "HOLD")
        try:
            running = [pool.submit(first)]
            wait_for(lambda: contents() != before, "the write of the first attempt")
            running.append(pool.submit(repeat or first))
            broker.client().api_versions()
            early = [attempt.result() for attempt in wait(running, EARLY_SECONDS).done]
        finally:
            broker.work()
    assert early == [] or refusal is not None and early == [refusal]
    return [attempt.result() for attempt in running]


def a_batch_of_an_idempotent_producer():
    create(broker.client(), "orders")
    for sequence, acks in enumerate([-1, 1]):
        data = batch([b"order"], producer=(3, 0, sequence))
        assert attempts("orders", lambda: broker.client().produce("orders", data, acks=acks)) == [(0, sequence)] * 2
    assert broker.client().read_all("orders") == [b"order"] * 2


def a_job_with_an_idempotency_key():
    queue = create_queue(broker, "jobs", partitions=1)
    attempts("jobs", lambda: queue.put({"body": "job", "idempotency_key": "key"}),
             lambda: broker.cli("queues", "send", "jobs", "job", "--idempotency-key", "key"))
    assert len(broker.client().read_all("jobs")) == 1


def the_end_of_a_transaction():
    create(broker.client(), "ledger")
    for version in 4, 5:
        producer = Producer(broker.client(), "version %d" % version, epochs=version == 5)
        assert producer.send("ledger", [b"entry"])[0] == 0
        results = attempts("__transaction_state", lambda: ask(broker.client(), "EndTxn", version, {**producer.who(), "committed": True})["errorCode"],
                           refusal=CONCURRENT)
        assert results in ([0, 0], [0, CONCURRENT])


def a_commit_of_an_offset_and_the_deletion_of_its_group():
    def commit(offset):
        return GroupClient(broker.port).commit("readers", {("news", 0): offset})

    create(broker.client(), "news")
    GroupClient(broker.port).find_coordinator("readers")
    assert commit(1) == 0
    assert attempts("__consumer_offsets", lambda: commit(2)) == [0, 0]
    attempts("__consumer_offsets", lambda: commit(3), lambda: GroupClient(broker.port).committed("readers"))
    assert attempts("__consumer_offsets", lambda: GroupClient(broker.port).delete_group("readers")) == [0, GROUP_ID_NOT_FOUND]


def an_acknowledgement_in_a_share_group():
    queue = Queue(broker, "shared")
    queue.add(3)
    member, again = queue.member(), queue.member()
    assert len(member.take()) == 3 and member.ack((0, 0, ACCEPT)) == 0
    again.epoch = member.epoch + 1
    results = attempts("__share_group_state", lambda: member.ack((1, 1, ACCEPT)), lambda: again.ack((1, 1, ACCEPT)), refusal=INVALID_RECORD_STATE)
    assert results in ([0, 0], [0, INVALID_RECORD_STATE])


def a_deletion_of_records():
    create(broker.client(), "private")
    assert broker.client().produce("private", batch([b"a", b"b"])) == (0, 0)
    assert attempts("private", lambda: broker.client().delete_records("private", 1), files=".manifest*", call="fsync") == [(0, 1)] * 2


broker = Broker(settings=SETTINGS, http=True, faults=True).start()
run(a_batch_of_an_idempotent_producer, a_job_with_an_idempotency_key, the_end_of_a_transaction, a_commit_of_an_offset_and_the_deletion_of_its_group,
    an_acknowledgement_in_a_share_group, a_deletion_of_records)
broker.stop()

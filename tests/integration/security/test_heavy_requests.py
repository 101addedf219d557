"""Work whose length a user controls stays off the threads that all users share. The tests compare the CPU time of threads, which a
busy machine does not change."""
import contextlib
import gzip
import select
import signal
import socket
import struct
from collections.abc import Iterator

from tests.harness.admin import TOPIC, create
from tests.harness.batches import GZIP, batch, raw_batches, record
from tests.harness.client import Client
from tests.harness.messages import ask, encode_request
from tests.harness.penstock import run, wait_for
from tests.harness.pipelines import batches_request, errors_and_offsets, has_response, lookup_request, send_together
from tests.harness.relaying import now_ms
from tests.harness.teams import TeamBroker, grant, packed
from tests.harness.transactions import TRANSACTIONAL, Producer

MB = 1 << 20
CORRUPT_MESSAGE, UNKNOWN_TOPIC_OR_PARTITION, NOT_LEADER_OR_FOLLOWER, INVALID_RECORD = 2, 3, 6, 87
HEAVY = packed(1, bytes(32 * MB))


@contextlib.contextmanager
def on_user_workers() -> Iterator[None]:
    before = {name: broker.cpu_seconds(name) for name in ("user-worker", "loop", "worker", "txn")}
    yield
    used = {name: broker.cpu_seconds(name) - seconds for name, seconds in before.items()}
    assert used["user-worker"] > sum(used.values()) * 2 / 3, used


def reset(clients: list[Client]) -> None:
    for client in clients:
        client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
    wait_for(lambda: b"\npenstock_workers_backlog 0\n" in broker.send("/metrics", login=broker.login).read(), "their work to be dropped", 120)


def large_batches_leave_the_loop_whatever_size_they_declare() -> None:
    modest = batch([b""], attributes=GZIP, records=gzip.compress(record(0, b"k", bytes(32 * MB))) + bytes(4))
    for data in (HEAVY, modest):
        with on_user_workers():
            assert [alice.produce("a.t", data)[0] for _ in range(4)] == [0] * 4


def small_batches_stay_on_the_loop() -> None:
    before = broker.cpu_seconds("user-worker")
    for data in (packed(16, bytes(1000)), batch([bytes(1000)] * 100)) * 100:
        assert alice.produce("a.t", data)[0] == 0
    assert broker.cpu_seconds("user-worker") - before < 0.001


def many_small_batches_in_one_request_leave_it() -> None:
    with on_user_workers():
        results = errors_and_offsets(ask(alice, "Produce", 12, batches_request("a.t", [packed(1, bytes(40000))] * 3000)))
    assert results == [(0, results[0][1] + index) for index in range(3000)]


def large_batches_are_checked_as_strictly() -> None:
    body = gzip.compress(record(0, b"k", bytes(MB)) + b"trailing")
    assert alice.produce("a.t", batch([b""], attributes=GZIP, records=body))[0] == INVALID_RECORD
    assert alice.produce("a.t", packed(1, bytes(MB), crc=1))[0] == CORRUPT_MESSAGE


def pipelined_batches_of_all_sizes_keep_their_order() -> None:
    create(admin, "a.ordered", {"message.timestamp.type": "LogAppendTime"})
    producer = alice.init_producer_id()
    batches = [packed(1, bytes(size), producer=(*producer, index)) for index, size in enumerate([1, MB, 1, 40000, 40000] * 8)]
    stored = gzip.compress(record(0, b"k", bytes(300000)), 0)  # too large for the loop's buffer
    for index in (10, 11, 30):
        batches[index] = batch([b""], attributes=GZIP, records=stored, producer=(*producer, index))
    send_together(alice, "Produce", 12, [batches_request("a.ordered", [data]) for data in batches])
    assert [errors_and_offsets(alice.receive_response("Produce", 12)) for _ in batches] == [[(0, index)] for index in range(len(batches))]


def nothing_overtakes_the_first_batches_of_a_transaction() -> None:
    for version, size in ((11, 1), (12, 1), (11, MB), (12, MB)):
        topic = "txn.%d.%d" % (version, size)
        create(admin, topic)
        assert admin.produce(topic, batch([b"opens the file"])) == (0, 0)
        producer = Producer(admin, topic, epochs=version == 12)
        assert producer.epochs or producer.add(topic, [0]) == 0
        batches = [batch([b""], attributes=GZIP | TRANSACTIONAL, records=gzip.compress(record(0, b"k", bytes(length))),
                         producer=(producer.id, producer.epoch, index)) for index, length in enumerate((size, 1, size, 1))]
        batches.insert(2, batch([b"outside the transaction"]))
        send_together(admin, "Produce", version, [batches_request(topic, [data], transactionalId=topic) for data in batches])
        results = [errors_and_offsets(admin.receive_response("Produce", version)) for _ in batches]
        assert results == [[(0, offset)] for offset in range(1, 6)], results
        assert producer.end() == 0


def the_transaction_coordinator_checks_no_large_batch() -> None:
    producer = Producer(admin, "heavy")
    body = gzip.compress(record(0, b"k", bytes(100 * MB)))
    with on_user_workers():
        assert producer.send("a.t", [b""], attributes=GZIP, build=lambda values, **more: batch(values, records=body, **more))[0] == 0
    assert producer.end() == 0


def searches_by_time_leave_the_workers() -> None:
    with on_user_workers():
        topics = ask(alice, "ListOffsets", 7, lookup_request("a.t", 5))["topics"]
    assert [one["partitions"][0]["offset"] for one in topics] == [0] * 5


def the_search_for_unexpired_records_leaves_them_too() -> None:
    create(admin, "a.ttl", {"penstock.ttl.ms": "3600000"})
    assert alice.produce("a.ttl", packed(1, bytes(100 * MB)))[0] == 0
    with on_user_workers():
        assert alice.fetch("a.ttl", 0, max_wait=60000)[2]


def bob_is_served_while_alice_has_hours_of_work() -> None:
    hers = [broker.client_of("alice") for _ in range(20)]
    for client in hers:
        send_together(client, "ListOffsets", 7, [lookup_request("a.t", 5000)])
    bob = broker.client_of("bob")
    create(bob, "b.t", {"compression.type": "zstd"})
    assert bob.produce("b.t", packed(1, bytes(MB))) == (0, 0)
    assert bob.list_offset("b.t", 0)[2] == 0
    assert alice.list_offset("a.ordered", 0)[2] == 0, "her own requests take turns too"
    assert not any(map(has_response, hers))
    reset(hers)


def without_logins_writes_do_not_wait_for_searches() -> None:
    searching = [broker.client(120) for _ in range(400)]
    large = packed(1, bytes(MB))
    for client in searching:
        send_together(client, "ListOffsets", 7, [lookup_request("a.ttl", 1)])
    wait_for(lambda: any(map(has_response, searching)), "the first search", 120)
    assert admin.produce("a.t", large)[0] == 0
    assert sum(map(has_response, searching)) < 300
    reset(searching)


def producers_without_acks_may_close_at_once() -> None:
    create(admin, "a.unanswered")
    batches = [packed(1, bytes(MB)), batch([b"small"]), batch([bytes(300000)])] * 10
    client = broker.client_of("alice")
    send_together(client, "Produce", 12, [batches_request("a.unanswered", [data], acks=0) for data in batches])
    client.close()
    wait_for(lambda: admin.list_offset("a.unanswered", -1)[2] == len(batches), "all batches", 120)
    stored = raw_batches(admin.fetch("a.unanswered", 0, max_bytes=8 * MB)[2])
    assert [len(one.data) for one in stored] == [len(data) for data in batches]


def waiting_batches_learn_that_their_topic_is_deleted() -> None:
    create(admin, "a.deleted")
    send_together(alice, "Produce", 12, [batches_request("a.deleted", [HEAVY] * 200)])
    wait_for(lambda: admin.list_offset("a.deleted", -1)[2] > 0, "the first batch")
    assert ask(admin, "DeleteTopics", 5, {"topicNames": ["a.deleted"], "timeoutMs": 120000})["responses"][0]["errorCode"] == 0
    errors = {error for error, _ in errors_and_offsets(alice.receive_response("Produce", 12))}
    assert errors - {NOT_LEADER_OR_FOLLOWER} == {0, UNKNOWN_TOPIC_OR_PARTITION}, errors  # a batch may have been waiting for its sync


def users_take_turns_with_large_descriptions() -> None:
    def request(topic: str) -> tuple:
        resource = {"resourceType": TOPIC, "resourceName": topic, "configurationKeys": None}
        return encode_request("DescribeConfigs", 4, {"resources": [resource] * 600})

    hers, bob = [broker.client_of("alice") for _ in range(100)], broker.client_of("bob")
    create(bob, "b.described")
    her_request, his_request = request("a.t"), request("b.described")
    broker.process.send_signal(signal.SIGSTOP)
    for client in hers:
        client.send_raw(client.frame(*her_request))
    bob.send_raw(bob.frame(*his_request))
    broker.process.send_signal(signal.SIGCONT)
    bob.socket.recv(1)
    broker.process.send_signal(signal.SIGSTOP)
    served = sum(map(has_response, hers))
    broker.process.send_signal(signal.SIGCONT)
    assert served < 60, served
    reset([*hers, bob])


def a_request_pauses_while_its_user_is_over_the_quota() -> None:
    assert broker.ask("PATCH", "/quotas", {"entity": {"user": "alice"}, "set": {"request_percentage": 0.001}})[0] == 204
    began_ms = now_ms()
    assert ask(alice, "Produce", 12, batches_request("a.t", [HEAVY] * 2))["throttleTimeMs"] > 0
    assert now_ms() - began_ms >= 900


def records_are_deleted_in_steps() -> None:
    """Only a request in steps can pause for the quota."""
    for topic in ("b.first", "b.last"):
        create(admin, topic)
        assert admin.produce(topic, batch([b"v"])) == (0, 0)
    bob, part = broker.client_of("bob"), {"partitionIndex": 0, "offset": 1}
    counts = {"b.first": 1, "b.empty": 0, "b.none": 30000, "b.last": 1}
    broker.cli("quotas", "set", "-u", "bob", "request_percentage=0.001")
    bob.send_request("DeleteRecords", 2, {"topics": [{"name": name, "partitions": [part] * count} for name, count in counts.items()]})
    assert not select.select([bob.socket], [], [], 0.9)[0], "the request did not pause"
    broker.cli("quotas", "set", "-u", "bob", "request_percentage=1000")
    topics = bob.receive_response("DeleteRecords", 2)["topics"]
    assert [{one["lowWatermark"] for one in topic["partitions"]} for topic in topics] == [{1}, set(), {-1}, {1}]


def the_broker_stops_without_finishing_the_work() -> None:
    end = admin.list_offset("a.t", -1)[2]
    clients = [broker.client(120) for _ in range(3)]
    send_together(clients[0], "ListOffsets", 7, [lookup_request("a.t", 50000)])
    send_together(clients[1], "Produce", 12, [batches_request("a.t", [HEAVY] * 100)])
    send_together(clients[2], "Produce", 12, [batches_request("a.t", [packed(1, bytes(4 * MB))])] * 10)
    wait_for(lambda: admin.list_offset("a.t", -1)[2] > end, "the first batch")
    broker.stop()


if __name__ == "__main__":
    broker = TeamBroker("data", ["num.io.threads=2", "transaction.state.log.num.partitions=1"]).start()
    admin = broker.client(120)
    grant(admin, "alice", "ALL Topic a.")
    grant(admin, "bob", "ALL Topic b.")
    alice = broker.client_of("alice")
    create(admin, "a.t")
    run(large_batches_leave_the_loop_whatever_size_they_declare, small_batches_stay_on_the_loop,
        many_small_batches_in_one_request_leave_it, large_batches_are_checked_as_strictly, pipelined_batches_of_all_sizes_keep_their_order,
        nothing_overtakes_the_first_batches_of_a_transaction, the_transaction_coordinator_checks_no_large_batch,
        searches_by_time_leave_the_workers, the_search_for_unexpired_records_leaves_them_too, bob_is_served_while_alice_has_hours_of_work,
        without_logins_writes_do_not_wait_for_searches, producers_without_acks_may_close_at_once,
        waiting_batches_learn_that_their_topic_is_deleted, users_take_turns_with_large_descriptions,
        a_request_pauses_while_its_user_is_over_the_quota, records_are_deleted_in_steps, the_broker_stops_without_finishing_the_work)

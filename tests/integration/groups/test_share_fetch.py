"""Share sessions, acquisition and acknowledgement on a single node."""
import socket
import struct
import time

from tests.harness.admin import GROUP, alter
from tests.harness.batches import batch
from tests.harness.messages import ask, encode, uvarint
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import (ACCEPT, ACKNOWLEDGED, ARCHIVED, AVAILABLE, GAP, INVALID_RECORD_STATE, REJECT, RELEASE, RENEW,
                                        SESSION_NOT_FOUND, SETTINGS, Member, Queue, acks_of, initialize, offsets, state, topic_id)
from tests.harness.transactions import Producer, patient

UNKNOWN_PARTITION, INVALID_REQUEST, UNKNOWN_TOPIC_ID, INVALID_SESSION_EPOCH, SESSION_LIMIT = 3, 42, 100, 123, 133


def share_threads() -> int:
    return sum(name.startswith("share") for name in broker.thread_names().values())


def park(member: Member, **fields: int) -> None:
    """Sends a fetch that waits, without reading its response."""
    member.client.send_request("ShareFetch", 2, {
        "groupId": member.group, "memberId": member.name, "shareSessionEpoch": member.epoch, "maxWaitMs": 600000, "minBytes": 1,
        "maxRecords": 500, **fields})
    member.epoch += 1


def the_thread_starts_with_the_first_use() -> None:
    assert broker.client().create_topic("plain")[0] == 0
    assert share_threads() == 0
    Queue(broker, "first")
    assert share_threads() == 1


def each_record_goes_to_one_member() -> None:
    queue = Queue(broker, "split")
    queue.add(10, batches=3)
    a, b = queue.member("a"), queue.member("b")
    assert offsets(a.take(most=4)) == list(range(10)), "up to three times the limit, to finish a batch"
    assert offsets(b.take(most=3) + b.take(most=1)) == [10, 11, 12, 13]
    assert b.fetch(maxBytes=0, wait_ms=600000) == []
    assert offsets(a.take()) == list(range(14, 30))
    assert b.fetch() == []
    assert b.ack((0, 0, ACCEPT)) == INVALID_RECORD_STATE
    assert a.ack((0, 9, ACCEPT), (13, 14, ACCEPT)) == INVALID_RECORD_STATE and queue.stored() == (0, []), "all or nothing"
    assert a.ack((0, 3, ACCEPT, RELEASE, REJECT, GAP), (4, 9, ACCEPT)) == 0
    assert queue.stored() == (1, [(1, 1, AVAILABLE, 1), (2, 3, ARCHIVED, 1), (4, 9, ACKNOWLEDGED, 1)])
    assert a.ack((0, 0, ACCEPT)) == 0, "below the start offset"
    assert [(one.record.offset, one.count) for one in b.take()] == [(1, 2)]
    a.client.close()
    assert offsets(b.take()) == list(range(14, 30)), "a closed connection releases its records"
    b.close()
    assert offsets(queue.member().take()) == [1, *range(10, 30)]


def bad_requests_change_nothing() -> None:
    queue = Queue(broker, "bad")
    queue.add(10)
    member = queue.member()
    assert member.ack((0, 0, ACCEPT)) == INVALID_SESSION_EPOCH
    assert member.fetch({queue.partition: [(0, 0, ACCEPT)]}) == [] and member.error == INVALID_REQUEST
    member.epoch = 1
    assert member.fetch() == [] and member.error == SESSION_NOT_FOUND
    member.epoch = 0
    assert len(member.take()) == 10
    for batches in ([(0, 3, ACCEPT, ACCEPT)], [(0, 3, ACCEPT), (3, 4, ACCEPT)], [(3, 2, ACCEPT)], [(0, 0)], [(0, 0, 5)], [(0, 0, -1)],
                    [(0, 10, ACCEPT)], [(-5, 2, ACCEPT)], [(0, 2 ** 63 - 1, ACCEPT, ACCEPT)]):
        assert member.ack(*batches) == INVALID_REQUEST, batches
    member.fetch({queue.partition: [(0, 0, RENEW)]})
    assert member.ack_errors == {queue.partition: INVALID_REQUEST}, "a renewal must be announced"
    member.fetch(isRenewAck=True)
    assert member.error == INVALID_REQUEST
    member.epoch += 1
    assert member.ack((0, 0, ACCEPT)) == INVALID_SESSION_EPOCH
    member.epoch -= 1
    assert member.ack((0, 9, ACCEPT)) == 0
    for group, name in ((None, "m"), ("", "m"), ("g" * 32767, ""), ("bad", "m" * 37)):
        odd = Member(queue.client, group, queue.partitions, name)
        assert odd.fetch() == [] and odd.error == INVALID_REQUEST


def missing_partitions_take_no_room_from_real_ones() -> None:
    queue, client = Queue(broker, "room"), broker.client(120)
    queue.add(1)
    parts = b"".join(struct.pack(">i", index) + b"\1\0" for index in range(100000))
    for name in range(11):  # the codec would take many seconds
        head = encode("ShareFetchRequest", 1, {"groupId": "hog", "memberId": str(name), "maxRecords": 1})[:-3]
        response = client.call(78, 1, b"\0" + head + b"\2" + b"no such topic id" + uvarint(100001) + parts + b"\0\1\0")
        assert struct.unpack_from(">bih", response)[2] == 0
    for name, error in (("9", INVALID_SESSION_EPOCH), ("10", SESSION_NOT_FOUND)):
        hog = Member(client, "hog", [], name)
        hog.epoch = 7
        assert hog.fetch() == [] and hog.error == error
    member = Member(broker.client(), "room", [("A" * 21 + "Q", 0), queue.partition])
    assert len(member.take()) == 1 and member.fetch() == [] and member.error == 0
    client.close()


def a_bad_partition_does_not_fail_the_others() -> None:
    queue = Queue(broker, "mixed")
    nowhere, beyond, stateless = ("A" * 21 + "Q", 0), (queue.partition[0], 7), (topic_id(queue.client, "plain"), 0)
    queue.add(1)
    member = Member(broker.client(), "mixed", [nowhere, beyond, queue.partition])
    assert len(member.take()) == 1 and member.errors == {nowhere: UNKNOWN_TOPIC_ID, beyond: UNKNOWN_PARTITION}
    member.fetch(forgottenTopicsData=[{"topicId": id, "partitions": [index]} for id, index in (nowhere, beyond)])
    assert member.response["responses"] == []
    member.fetch({stateless: []}, wait_ms=60000)
    assert member.errors == {stateless: UNKNOWN_PARTITION}


def a_waiting_fetch_ends_with_records() -> None:
    queue = Queue(broker, "waits", partitions=2)
    queue.add(1)
    a, b = queue.member("a"), queue.member("b")
    assert len(a.take()) == 1 and b.fetch() == []
    park(b)
    queue.add(1, partition=1)
    b.client.receive()
    assert b.ack((0, 0, ACCEPT), partition=queue.partitions[1]) == 0
    park(b)
    assert a.ack((0, 0, RELEASE)) == 0
    b.client.receive()
    assert b.ack((0, 0, ACCEPT)) == 0
    park(b, minBytes=1000)
    queue.add(1)
    assert offsets(a.take()) == [1], "too little for the waiting member"
    queue.add(200)
    b.client.receive()
    assert b.ack((2, 201, ACCEPT)) == 0


def a_member_that_disconnects_during_a_fetch_keeps_nothing() -> None:
    queue = Queue(broker, "gone")
    queue.add(1)
    gone, other = queue.member("gone"), queue.member("other")
    assert len(gone.take()) == 1
    park(gone)
    gone.client.close()
    assert [(one.record.offset, one.count) for one in other.take()] == [(0, 2)]
    queue.add(1)
    assert [(one.record.offset, one.count) for one in other.take()] == [(1, 1)]


def a_member_that_disconnects_with_pipelined_requests_keeps_nothing() -> None:
    queue = Queue(broker, "pipelined")
    queue.add(2)
    gone, other = queue.member("gone"), queue.member("other")
    assert len(gone.take()) == 2
    park(gone)
    park(gone, topics=[{"topicId": queue.partition[0], "partitions": [{"acknowledgementBatches": [{"acknowledgeTypes": [ACCEPT]}]}]}])
    park(gone)
    park(gone)
    gone.client.socket.shutdown(socket.SHUT_WR)
    assert offsets(other.take()) == [1], "the acknowledgement in the pipeline counts"


def partitions_take_turns_within_the_byte_limit() -> None:
    queue = Queue(broker, "turns", partitions=3)
    for partition in range(3):
        queue.add(5, batches=20, partition=partition)
    member, seen = queue.member(), set()
    while len(seen) < 3:
        taken = member.take(maxBytes=1)
        assert len(taken) == 5, "one batch, whatever its size"
        seen.add(taken[0].partition)


def a_lock_runs_out_unless_it_is_renewed() -> None:
    queue = Queue(broker, "locks")
    queue.add(2)
    a, b = queue.member("a"), queue.member("b")
    assert len(a.take()) == 2
    queue.configure({"share.record.lock.duration.ms": 1000})
    renewed = time.monotonic()
    assert a.ack((1, 1, RENEW)) == 0 and a.response["acquisitionLockTimeoutMs"] == 1000
    queue.configure({"share.record.lock.duration.ms": None, "share.renew.acknowledge.enable": "false"})
    assert [(one.record.offset, one.count) for one in b.take()] == [(1, 2)] and time.monotonic() - renewed > 0.99
    assert a.ack((1, 1, ACCEPT)) == INVALID_RECORD_STATE
    assert a.ack((0, 0, RENEW)) == INVALID_RECORD_STATE and a.ack((0, 0, ACCEPT)) == 0


def a_failing_record_is_isolated_and_then_archived() -> None:
    for limit, sizes in ((2, [16, 16]), (5, [16, 16, 16, 8, 1]), (25, [16] * 13 + [8, 4, 2] + [1] * 9)):
        queue = Queue(broker, "poison-%d" % limit, {"share.delivery.count.limit": limit})
        queue.add(16)
        member = queue.member()
        for count, size in enumerate(sizes, 1):
            taken = member.take()
            assert (len(taken), taken[0].record.offset, taken[0].count) == (size, 0, count), (limit, count, taken)
            assert member.ack((0, size - 1, RELEASE)) == 0
        assert queue.stored()[0] == sizes[-1]


def only_unfinished_records_use_up_the_locks() -> None:
    queue = Queue(broker, "window", {"share.partition.max.record.locks": 100})
    queue.add(50, batches=4)
    holder, other = queue.member("holder"), queue.member("other")
    assert offsets(holder.take(most=1, strict=True)) == [0]
    assert offsets(other.take()) == list(range(1, 100))
    assert other.fetch() == [] and other.ack((1, 99, ACCEPT)) == 0
    assert offsets(other.take(strict=True)) == list(range(100, 199))
    assert other.fetch() == [] and holder.ack((0, 0, ACCEPT)) == 0
    assert offsets(other.take()) == [199]


def a_huge_batch_comes_in_parts() -> None:
    queue = Queue(broker, "huge", configs=(("max.message.bytes", "2000000"),))
    assert queue.client.produce("huge", batch([b""] * 100000, keys=[None] * 100000))[0] == 0
    member, start = queue.member(), 0
    while start < 100000:
        parts = member.send("ShareFetch", {}, maxWaitMs=60000, minBytes=1, maxRecords=100000)
        (taken,) = parts[queue.partition]["acquiredRecords"]
        assert taken["firstOffset"] == start and taken["lastOffset"] - start < 30000
        types = [ACCEPT, REJECT] * 11000 if start == 0 else [ACCEPT]
        assert member.ack((start, taken["lastOffset"], *types)) == 0
        start = taken["lastOffset"] + 1
    assert queue.stored() == (100000, [])


def a_slow_reader_delays_no_other_member() -> None:
    queue = Queue(broker, "slow")
    data = batch([bytes(1 << 17)])
    for _ in range(60):
        assert queue.client.produce("slow", data)[0] == 0
    queue.add(1)
    slow, other = queue.member("slow"), queue.member("other")
    assert len(slow.take(most=1)) == 1
    slow.client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    park(slow, maxRecords=59)
    slow.client.socket.recv(1, socket.MSG_PEEK)
    assert offsets(other.take()) == [60]
    slow.client.close()
    assert offsets(other.take(most=1)) == [0]


def transactions_follow_the_isolation_level() -> None:
    queue = Queue(broker, "txn")
    assert alter(queue.client, GROUP, "uncommitted", {"share.isolation.level": "read_uncommitted"})[0] == 0
    initialize(queue.client, "uncommitted", queue.partition)
    x, y = Producer(broker.client(), "x"), Producer(broker.client(), "y")
    for producer, value, commit in ((x, b"aborted", None), (y, b"a", None), (x, b"aborted", False), (x, b"b", True), (y, b"c", True),
                                    (x, b"aborted", False), (y, b"open", None)):
        error, offset = patient(lambda producer=producer, value=value: producer.send("txn", [value]), "an append")
        assert error == 0 and (commit is None or producer.end(commit) == 0)
        if commit is not None:  # the response to EndTxn waits only briefly for the marker
            wait_for(lambda offset=offset: queue.client.list_offset("txn", -1)[2] == offset + 2, "the marker", 60)
    member = queue.member()
    wait_for(lambda: ask(queue.client, "ListOffsets", 2, {"replicaId": -1, "isolationLevel": 1, "topics": [
        {"name": "txn", "partitions": [{"timestamp": -1}]}]})["topics"][0]["partitions"][0]["offset"] == 10, "the last stable offset", 60)
    taken = member.take()
    assert [one.record.value for one in taken] == [b"a", b"b", b"c"]
    assert len(Member(queue.client, "uncommitted", queue.partitions).take()) == 7
    assert member.fetch(acks_of(taken)) == [] and y.end(True) == 0
    taken = member.take()
    assert [one.record.value for one in taken] == [b"open"]
    assert member.fetch(acks_of(taken)) == [] and queue.stored() == (12, []), "markers leave no lag"


def deleted_and_compacted_offsets_are_passed_over() -> None:
    queue = Queue(broker, "trimmed")
    queue.add(5, batches=3)
    member = queue.member()
    assert len(member.take(most=5)) == 5 and member.ack((0, 3, RELEASE)) == 0
    assert ask(queue.client, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": "trimmed", "partitions": [
        {"offset": 7}]}]})["topics"][0]["partitions"][0]["errorCode"] == 0
    assert offsets(member.take()) == list(range(7, 15))
    assert member.ack((4, 4, ACCEPT), (7, 14, ACCEPT)) == 0 and queue.stored() == (15, [])

    queue = Queue(broker, "compacted", configs=(("cleanup.policy", "compact"), ("segment.ms", "1"), ("min.cleanable.dirty.ratio", "0")))
    old = int(time.time() * 1000) - 10000
    for step, keys in enumerate(([b"a"], [b"a", b"b", b"c"], [b"a", b"c"], [b"z"])):
        assert queue.client.produce("compacted", batch(keys, old + step * 1000, keys=keys))[0] == 0
    wait_for(lambda: queue.client.fetch("compacted", 0)[2][:8] != bytes(8), "compaction", 60)
    member, seen = queue.member(), []
    while 6 not in seen:
        seen += offsets(member.take())
    assert member.ack(*[(offset, offset, ACCEPT if offset in seen else GAP) for offset in range(1, 7)]) == 0
    assert {2, 4, 5, 6} <= set(seen) and 0 not in seen and queue.stored() == (7, [])


def the_first_start_offset_is_stored_at_once() -> None:
    now = int(time.time() * 1000)
    for reset, start in (("latest", 2), ("earliest", 0), ("by_duration:PT1H", 1), ("by_duration:PT0S", 2)):
        queue = Queue(broker, "reset-" + reset.replace(":", "-"), {"share.auto.offset.reset": reset}, start=-1)
        for age in (7200000, 60000):
            assert queue.client.produce(queue.name, batch([b"v"], now - age))[0] == 0
        member = queue.member()
        member.fetch()
        wait_for(lambda queue=queue, start=start: queue.stored()[0] == start, reset, 60)
        member.close()
        queue.add(1)
        assert offsets(queue.member().take()) == list(range(start, 3))


def an_open_session_follows_a_reset_and_a_deletion() -> None:
    queue = Queue(broker, "moved")
    queue.add(10)
    member = queue.member()
    assert len(member.take()) == 10 and member.ack((0, 7, ACCEPT)) == 0
    initialize(queue.client, "moved", queue.partition, start=3, epoch=2)
    assert member.ack((8, 9, ACCEPT)) == INVALID_RECORD_STATE
    assert [(one.record.offset, one.count) for one in member.take()] == [(offset, 1) for offset in range(3, 10)]
    initialize(queue.client, "moved", queue.partition, start=500, epoch=3)
    member.fetch()
    wait_for(lambda: queue.stored() == (10, []), "a start offset beyond the log to be cut back", 60)
    park(member)
    assert state(queue.client, "DeleteShareGroupState", "moved", queue.partition)["errorCode"] == 0
    member.client.receive()
    queue.add(1)
    assert member.fetch(wait_ms=60000) == [] and member.errors == {queue.partition: UNKNOWN_PARTITION}


def a_new_topic_of_the_same_name_starts_afresh() -> None:
    old = Queue(broker, "again")
    old.add(5)
    member = old.member()
    assert len(member.take()) == 5 and member.ack((0, 3, ACCEPT)) == 0
    park(member)
    assert old.client.delete_topic("again") == 0
    member.client.receive()
    new = Queue(broker, "again")
    new.add(2)
    assert member.ack((4, 4, ACCEPT)) == UNKNOWN_TOPIC_ID
    assert offsets(new.member("n").take()) == [0, 1]


def a_quota_throttles_the_member() -> None:
    queue = Queue(broker, "quota")
    assert queue.client.produce("quota", batch([bytes(20000)]))[0] == 0
    entry = {"entity": [{"entityType": "client-id", "entityName": "test"}], "ops": [{"key": "consumer_byte_rate", "value": 100.0}]}
    assert ask(queue.client, "AlterClientQuotas", 1, {"entries": [entry]})["entries"][0]["errorCode"] == 0
    member = queue.member()
    assert len(member.take()) == 1 and member.response["throttleTimeMs"] > 0


def sessions_are_limited() -> None:
    limited = Broker("limited", SETTINGS).start()
    client = limited.client()
    members = [Member(client, "g%d" % (number // 100), [], str(number)) for number in range(2001)]
    for member in members:
        member.fetch()
    assert [member.error for member in members] == [0] * 2000 + [SESSION_LIMIT]
    members[0].close()
    assert members[-1].fetch() == [] and members[-1].error == 0
    park(members[-1])
    limited.stop()


def a_connection_that_holds_a_lock_is_not_idle() -> None:
    strict = Broker("strict", SETTINGS).start()
    long, short = Queue(strict, "long"), Queue(strict, "short", {"share.record.lock.duration.ms": 5000})
    long.add(1)
    short.add(1)
    strict.settings = [*SETTINGS, "connections.max.idle.ms=2000"]
    strict.restart()
    assert len((working := long.member()).take()) == 1
    assert (jobless := long.member("jobless")).fetch() == []
    assert len((vanished := short.member()).take()) == 1
    assert jobless.client.socket.recv(1) == b"", "another member's lock does not count"
    assert vanished.client.socket.recv(1) == b"", "a lock that has ended does not count"
    assert working.ack((0, 0, ACCEPT)) == 0
    assert working.client.socket.recv(1) == b""
    strict.stop()


broker = Broker(settings=SETTINGS + ["log.cleaner.backoff.ms=20", "transaction.state.log.num.partitions=1"]).start()
run(the_thread_starts_with_the_first_use, each_record_goes_to_one_member, bad_requests_change_nothing,
    missing_partitions_take_no_room_from_real_ones, a_bad_partition_does_not_fail_the_others, a_waiting_fetch_ends_with_records,
    a_member_that_disconnects_during_a_fetch_keeps_nothing, a_member_that_disconnects_with_pipelined_requests_keeps_nothing,
    partitions_take_turns_within_the_byte_limit,
    a_lock_runs_out_unless_it_is_renewed, a_failing_record_is_isolated_and_then_archived, only_unfinished_records_use_up_the_locks,
    a_huge_batch_comes_in_parts, a_slow_reader_delays_no_other_member, transactions_follow_the_isolation_level,
    deleted_and_compacted_offsets_are_passed_over, the_first_start_offset_is_stored_at_once,
    an_open_session_follows_a_reset_and_a_deletion, a_new_topic_of_the_same_name_starts_afresh, a_quota_throttles_the_member,
    sessions_are_limited, a_connection_that_holds_a_lock_is_not_idle)
broker.stop()

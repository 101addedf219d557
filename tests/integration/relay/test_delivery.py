"""Delayed delivery: order, cancellation, transactions, bad input, clock jumps, retention and targets that refuse."""
import functools
import glob
import os
import random
import subprocess
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import GZIP, Sent, batch_of
from tests.harness.messages import ask
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, at, cancel, now_ms, read, read_until, send, values
from tests.harness.transactions import TRANSACTIONAL, Producer, patient


def pair(name: str, target: dict | None = None, waiting: dict | None = None) -> str:
    """Creates the topic and its delay topic, and returns the name of the latter."""
    broker.shift_clock(0)
    create(client, name, target)
    create(client, name + ".later", {"penstock.deliver.to": name, **(waiting or {})})
    return name + ".later"


def refusal(topic: str, records: list[Sent], **more: object) -> tuple[int, list[int], str]:
    result = ask(client, "Produce", 9, {"acks": -1, "timeoutMs": 60000, "topicData": [
        {"name": topic, "partitionData": [{"index": 0, "records": batch_of(records, **more)}]}]})["responses"][0]["partitionResponses"][0]
    return result["errorCode"], [one["batchIndex"] for one in result["recordErrors"]], result["errorMessage"]


def there_is_no_thread_before_the_first_waiting_topic() -> None:
    def has_thread() -> bool:
        return "relay" in broker.thread_names().values()
    create(client, "plain")
    send(client, "plain", [Sent(b"only data", [("penstock-delay-ms", b"soon")])])
    assert not has_thread() and broker.get("/topics/plain")["delivery"] is None
    pair("first")
    wait_for(has_thread, "the thread", 60)


def a_record_arrives_whole_and_not_early() -> None:
    later, sent_ms = pair("whole"), now_ms()
    headers = [("a", b"1"), ("penstock-delay-ms", b"150"), ("a", None), ("penstock-origin", b"forged")]
    offset = send(client, later, [Sent(b"v", headers, b"key"), Sent(None, [], None), Sent(b"", [], b"")], timestamp=sent_ms)
    null, empty, full = read_until(client, "whole", b"v")
    assert (null.key, null.value, empty.key, empty.value, full.key) == (None, None, b"", b"", b"key")
    assert full.headers == [("a", b"1"), ("a", None), ("penstock-origin", b"whole.later/0/%d" % offset)]
    assert full.timestamp >= sent_ms + 150
    assert values(read(client, later)) == [b"v", None, b""], "consumers of the delay topic see ordinary records"


def records_arrive_by_due_time_and_then_by_offset() -> None:
    """There are enough of them for several runs on disk, in small, large and compressed batches."""
    later, base, dice = pair("order"), now_ms() + HOUR, random.Random(1)
    dues = [base + dice.randrange(400) * 10000 for _ in range(6000)]
    records = [at(b"%d" % index, due) for index, due in enumerate(dues)]
    for start, end, attributes in ((0, 10, 0), (10, 4000, 0), (4000, 6000, GZIP)):
        send(client, later, records[start:end], attributes=attributes)
    assert broker.await_status(later, waiting=6000)["next_due_ms"] == min(dues) and read(client, "order") == []
    assert scrape(broker)['penstock_delivery_waiting_records{topic="order.later"}'] == 6000
    broker.shift_clock(HOUR + 20000)  # few are due, so each is read alone
    wait_for(lambda: read(client, "order"), "the first records", 60)
    broker.shift_clock(3 * HOUR)
    broker.await_status(later, waiting=0, delivered=6000)
    found = read(client, "order")
    assert [int(one.value) for one in found] == sorted(range(6000), key=lambda index: dues[index])
    assert all(one.timestamp >= dues[int(one.value)] for one in found)
    assert scrape(broker)["penstock_delivery_lateness_seconds_count"] >= 6000


def a_clock_that_goes_back_delays_and_never_repeats() -> None:
    later, base = pair("clock"), now_ms()
    send(client, later, [at(b"1h", base + HOUR), at(b"3h", base + 3 * HOUR), at(b"100y", base + 876000 * HOUR)])
    broker.shift_clock(2 * HOUR)
    read_until(client, "clock", b"1h")
    broker.shift_clock(-2 * HOUR)
    send(client, later, [at(b"-1h", base - HOUR), at(b"past", 0)], timestamp=base - 2 * HOUR)
    assert values(read_until(client, "clock", b"past")) == [b"1h", b"past"]
    broker.shift_clock(4 * HOUR)
    assert values(read_until(client, "clock", b"3h")) == [b"1h", b"past", b"-1h", b"3h"]
    broker.await_status(later, waiting=1, next_due_ms=base + 876000 * HOUR)


def a_leap_second_repeats_nothing_and_delivers_nothing_early() -> None:
    """Linux inserts one by repeating the last second of the day, and deletes one by skipping it."""
    later, midnight = pair("leap"), now_ms() + HOUR
    dues = {b"23:59:59.999": midnight - 1, b"23:59:60.100": midnight - 900, b"00:00:00.000": midnight}
    first, repeated, last = (at(value, due) for value, due in dues.items())
    send(client, later, [first])
    broker.shift_clock(midnight - now_ms())
    read_until(client, "leap", first.value)
    broker.shift_clock(midnight - 1000 - now_ms())
    send(client, later, [last, repeated])
    read_until(client, "leap", repeated.value)
    broker.shift_clock(broker.shift[0] + 1000)
    found = read_until(client, "leap", last.value)
    assert values(found) == list(dues) and all(one.timestamp >= dues[one.value] for one in found), found


def a_cancellation_that_arrives_with_its_due_record_counts() -> None:
    later = pair("tie")
    send(client, later, [at(b"cancelled", 0), cancel(0), at(b"kept", 0)])
    assert values(read_until(client, "tie", b"kept")) == [b"kept"]


def a_cancelled_record_is_not_delivered() -> None:
    later, due = pair("cancel"), now_ms() + HOUR
    done = send(client, later, [at(b"done", 0)])
    read_until(client, "cancel", b"done")
    first = send(client, later, [at(b"cancelled", due), at(b"kept", due)])
    other = broker.client()
    send(other, later, [cancel(first), cancel(first), cancel(done), *(cancel(first + ahead) for ahead in range(9, 14))])
    assert send(client, later, [at(b"newer than its cancellation", due + 1)]) - first in range(9, 14)
    broker.await_status(later, waiting=2)
    broker.shift_clock(2 * HOUR)
    assert values(read_until(client, "cancel", b"newer than its cancellation")) == [b"done", b"kept", b"newer than its cancellation"]


def only_committed_records_and_cancellations_count() -> None:
    later, producer = pair("txn"), Producer(client, "scheduler")
    kept = send(client, later, [at(b"kept", now_ms() + HOUR)])

    def write(records: list[Sent]) -> None:
        data = batch_of(records, TRANSACTIONAL, producer=(producer.id, producer.epoch, 0))
        wait_for(lambda: ask(client, "Produce", 12, {"transactionalId": "scheduler", "acks": -1, "timeoutMs": 60000, "topicData": [
            {"name": later, "partitionData": [{"index": 0, "records": data}]}]})["responses"][0]["partitionResponses"][0]["errorCode"] == 0,
            "the transactional batch", 60)
    write([at(b"aborted", 0), cancel(kept)])
    assert producer.end(False) == 0
    write([at(b"committed", 0)])
    assert broker.await_status(later, waiting=1)["delivered"] == 0
    assert producer.end(True) == 0
    read_until(client, "txn", b"committed")
    broker.shift_clock(2 * HOUR)
    assert values(read_until(client, "txn", b"kept")) == [b"committed", b"kept"]


def a_transaction_counts_as_a_whole_across_segments() -> None:
    later, producer, sent_ms = pair("spanning", waiting={"segment.ms": "1"}), Producer(client, "spanner"), now_ms()
    broker.await_status(later, waiting=0)
    for index, record in enumerate([at(b"cancelled", 0), at(b"second", 2), cancel(0), at(b"first", 1)]):
        build = functools.partial(batch_of, timestamp=sent_ms + 10 * index)
        assert patient(lambda build=build, record=record: producer.send(later, [record], build=build), "the batch") == (0, index)
    assert producer.end(True) == 0
    assert values(read_until(client, "spanning", b"second")) == [b"first", b"second"]


def bad_records_are_refused_at_produce() -> None:
    later = pair("strict", {"cleanup.policy": "compact", "max.message.bytes": "2000"})
    good = Sent(b"good", [])
    for name in ("penstock-delay-ms", "penstock-deliver-at", "penstock-cancel"):
        for text in (b"", None, b"soon", b"-1", b"1.5", b"5 ", b"9223372036854775807", b"9" * 30, b"\0\0\0\x05"):
            error, indexes, message = refusal(later, [good, Sent(b"v", [(name, text)])], attributes=GZIP)
            assert (error, indexes) == (87, [1]) and name in message, (name, text, message)
    assert "only one" in refusal(later, [Sent(b"v", [("penstock-delay-ms", b"1"), ("penstock-deliver-at", b"1")])])[2]
    assert refusal(later, [good, good, Sent(b"v", [], None)])[:2] == (87, [2])
    assert refusal(later, [Sent(bytes(1488), [])], attributes=GZIP)[:2] == (10, [0])
    assert "timestamp" in refusal(later, [good], timestamp=-1)[2]
    assert read(client, later) == []
    send(client, later, [Sent(bytes(1487), [])] * 3 + [good])
    assert len(read_until(client, "strict", b"good")) == 4, "the largest records fit, one in each batch"
    assert alter(client, TOPIC, "strict", {"max.message.bytes": "3000"})[0] == 0
    send(client, later, [Sent(bytes(2000), [])])


def a_record_that_the_target_refuses_holds_up_no_other() -> None:
    later, due = pair("narrow"), now_ms() + HOUR
    send(client, later, [at(bytes(5000), due), at(b"small", due + 1)])
    assert alter(client, TOPIC, "narrow", {"max.message.bytes": "1000"})[0] == 0
    broker.shift_clock(2 * HOUR)
    assert values(read_until(client, "narrow", b"small")) == [b"small"]
    broker.await_status(later, waiting=1, problem="max.message.bytes")
    assert alter(client, TOPIC, "narrow", {"max.message.bytes": None})[0] == 0
    broker.shift_clock(3 * HOUR)
    assert values(read_until(client, "narrow", bytes(5000))) == [b"small", bytes(5000)]


def records_wait_while_the_target_is_gone() -> None:
    later = pair("gone")
    assert client.delete_topic("gone") == 0
    send(client, later, [at(b"v", 1)])
    broker.await_status(later, waiting=1, problem="does not exist")
    found = scrape(broker)
    assert found['penstock_delivery_blocked{topic="gone.later"}'] == 1 and found['penstock_delivery_overdue_seconds{topic="gone.later"}'] > 1e9
    create(client, "gone")
    assert values(read_until(client, "gone", b"v")) == [b"v"]
    broker.await_status(later, waiting=0, problem=None)
    send(client, later, [at(b"never", now_ms() + HOUR)])
    assert client.delete_topic(later) == 0


def a_client_cannot_stop_the_delivery_by_using_its_producer_id() -> None:
    later = pair("fenced")
    send(client, later, [at(b"1", 0)])
    forged = batch_of([Sent(b"client", [])], producer=(read_until(client, "fenced", b"1")[0].producer, 5, 0))
    assert client.produce("fenced", forged)[0] == 31  # CLUSTER_AUTHORIZATION_FAILED
    send(client, later, [at(b"2", 0)])
    assert values(read_until(client, "fenced", b"2")) == [b"1", b"2"]


def chains_default_delays_and_fewer_partitions_work() -> None:
    broker.shift_clock(0)
    create(client, "end", partitions=2)
    create(client, "middle", {"penstock.deliver.to": "end", "penstock.deliver.delay.ms": str(HOUR)}, 3)
    create(client, "start", partitions=3)
    send(client, "start", [Sent(b"before the setting", [("penstock-delay-ms", b"not a number")])], 2)
    assert alter(client, TOPIC, "start", {"penstock.deliver.to": "middle"})[0] == 0
    broker.await_status("middle", waiting=1, partitions=3)
    assert alter(client, TOPIC, "middle", {"penstock.deliver.delay.ms": "0"})[0] == 0
    assert read_until(client, "end", b"before the setting")[0].headers[-1] == ("penstock-origin", b"middle/2/0")


def a_chain_accepts_only_what_its_last_topic_accepts() -> None:
    last_but_one = pair("table")
    create(client, "head", {"penstock.deliver.to": last_but_one})
    assert alter(client, TOPIC, "table", {"cleanup.policy": "compact", "max.message.bytes": "3000"})[0] == 0
    assert refusal("head", [Sent(b"v", [], None)])[0] == 87 and refusal("head", [Sent(bytes(1976), [])])[0] == 10
    send(client, "head", [Sent(bytes(1975), [])])
    read_until(client, "table", bytes(1975))


def waiting_records_follow_their_log_to_another_directory() -> None:
    def folder() -> str:
        return glob.glob(broker.dir + "*/moved.later-0")[0]
    later, due = pair("moved"), now_ms() + HOUR
    send(client, later, [at(b"before", due)])
    broker.await_status(later, waiting=1)
    old = folder()
    new = broker.dir + ("" if os.path.dirname(old).endswith("2") else "2")
    ask(client, "AlterReplicaLogDirs", 2, {"dirs": [{"path": new, "topics": [{"name": later, "partitions": [0]}]}]})
    wait_for(lambda: not os.path.exists(old), "the move", 60)
    send(client, later, [at(b"after", due)] * 3000)
    broker.await_status(later, waiting=3001)
    files = subprocess.run(["ls", "-l", "/proc/%d/fd" % broker.process.pid], capture_output=True, text=True).stdout
    assert folder() + "/due-queue.tmp" in files, "the queue is on the new disk, and not in memory"
    broker.shift_clock(2 * HOUR)
    broker.await_status(later, waiting=0)
    assert values(read(client, "moved")) == [b"before"] + [b"after"] * 3000


def retention_keeps_undelivered_records() -> None:
    """Each batch is a segment, because their timestamps are further apart than segment.ms."""
    later = pair("kept", waiting={"retention.ms": "1", "retention.bytes": "1", "segment.ms": "1"})
    start = lambda: client.list_offset(later, -2)[2]
    due = now_ms() + HOUR
    send(client, later, [at(b"early", 0)], timestamp=1000)
    read_until(client, "kept", b"early")
    broker.shift_clock(60000)
    waiting = send(client, later, [at(b"late", due)], timestamp=now_ms() + 30000)
    send(client, later, [at(b"behind", 0)], timestamp=now_ms() + 31000)
    wait_for(lambda: start() > 0, "the delivered record to be deleted", 60)
    create(client, "witness", {"retention.ms": "1"})
    for offset in (1, 2):  # two passes of retention
        send(client, "witness", [Sent(b"v", [])], timestamp=1000)
        wait_for(lambda offset=offset: client.list_offset("witness", -2)[2] == offset, "retention", 60)
    assert start() <= waiting
    broker.shift_clock(2 * HOUR)
    assert values(read_until(client, "kept", b"late")) == [b"early", b"behind", b"late"]
    wait_for(lambda: start() == client.list_offset(later, -1)[2], "the delay topic to become empty", 60)


def deleted_records_stop_waiting() -> None:
    later, due = pair("purged"), now_ms() + HOUR
    send(client, later, [at(b"deleted", due + 1), at(b"kept", due)])
    broker.await_status(later, waiting=2)
    ask(client, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": later, "partitions": [{"partitionIndex": 0, "offset": 1}]}]})
    broker.shift_clock(2 * HOUR)
    broker.await_status(later, waiting=0)
    assert values(read(client, "purged")) == [b"kept"]


def deleted_records_stay_deleted_after_a_kill() -> None:
    crashing = RelayBroker("crashing").start()
    writer = crashing.client(120)
    create(writer, "now")
    create(writer, "later", {"penstock.deliver.to": "now"})
    send(writer, "later", [at(b"deleted", now_ms() + HOUR), at(b"kept", now_ms() + HOUR)])
    ask(writer, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": "later", "partitions": [{"partitionIndex": 0, "offset": 1}]}]})
    crashing.kill()
    crashing.shift_clock(2 * HOUR)
    assert values(read_until(crashing.start().client(120), "now", b"kept")) == [b"kept"]
    crashing.stop()


def the_command_line_schedules_records() -> None:
    def produce(topic: str, *flags: str) -> subprocess.CompletedProcess:
        return subprocess.run([os.path.join(BUILD, "penstock"), "produce", "-b", "127.0.0.1:%d" % broker.port, "-t", topic, *flags],
                              input="line\n", text=True, capture_output=True, timeout=120)
    later = pair("cli")
    assert produce(later, "--delay", "1h30m").returncode == produce(later, "--deliver-at", "2100-01-01").returncode == 0
    assert [one.headers for one in read(client, later)] == [[("penstock-delay-ms", b"5400000")], [("penstock-deliver-at", b"4102444800000")]]
    for topic, flags, text in (("cli", ("--delay", "1h"), "penstock.deliver.to=cli"), (later, ("--delay", "soon"), "expected a duration"),
                               (later, ("--delay", "1h", "--deliver-at", "2100-01-01"), "only one"), (later, ("-J", "--delay", "1h"), "-J")):
        result = produce(topic, *flags)
        assert result.returncode != 0 and text in result.stderr, result
    assert read(client, "cli") == []


def a_change_of_settings_causes_no_false_warning() -> None:
    """The log and the relay learn of a change one after the other. The delay widens that gap."""
    slow = RelayBroker("slow")
    slow.environment["PENSTOCK_DELAYS"] = "image=15"
    writer = slow.start().client(120)
    create(writer, "now")
    create(writer, "later", {"penstock.deliver.to": "now"})
    send(writer, "later", [at(b"first", 0)])
    read_until(writer, "now", b"first")
    with ThreadPoolExecutor() as pool:
        change = pool.submit(alter, slow.client(120), TOPIC, "later", {"penstock.deliver.to": None})
        while not change.done():
            send(writer, "later", [at(b"due", 0)])
    assert change.result()[0] == 0
    slow.stop()
    with open(slow.log) as log:
        assert "too large" not in log.read()


if __name__ == "__main__":
    broker = RelayBroker("data", ["log.retention.check.interval.ms=50", "transaction.state.log.num.partitions=1"])
    broker.settings.append("log.dirs=%s,%s2" % (broker.dir, broker.dir))
    broker.start()
    client = broker.client(120)
    run(there_is_no_thread_before_the_first_waiting_topic, a_record_arrives_whole_and_not_early, records_arrive_by_due_time_and_then_by_offset,
        a_leap_second_repeats_nothing_and_delivers_nothing_early, a_cancellation_that_arrives_with_its_due_record_counts,
        a_clock_that_goes_back_delays_and_never_repeats, a_cancelled_record_is_not_delivered, only_committed_records_and_cancellations_count,
        bad_records_are_refused_at_produce, a_record_that_the_target_refuses_holds_up_no_other, records_wait_while_the_target_is_gone,
        a_client_cannot_stop_the_delivery_by_using_its_producer_id, chains_default_delays_and_fewer_partitions_work,
        a_chain_accepts_only_what_its_last_topic_accepts, waiting_records_follow_their_log_to_another_directory,
        retention_keeps_undelivered_records, deleted_records_stop_waiting, the_command_line_schedules_records,
        a_transaction_counts_as_a_whole_across_segments, deleted_records_stay_deleted_after_a_kill,
        a_change_of_settings_causes_no_false_warning)
    broker.stop()

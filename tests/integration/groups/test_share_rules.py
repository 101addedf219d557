"""Dead letters, retry back-off, the filter, expiry, ordering by key and priority in share groups, and their metrics."""
import gzip
import json
import os
import subprocess
import time

from tests.harness.admin import GROUP, TOPIC, alter, own_settings
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, read
from tests.harness.share_client import (ACCEPT, ARCHIVING, REJECT, RELEASE, SETTINGS, Member, Queue, Record, acks_of, initialize, offsets,
                                        read_records, records_batch, topic_id)

TARGET, COPY, CONSENT = ("errors.deadletterqueue." + name for name in ("topic.name", "copy.record.enable", "group.enable"))
BROKER = 4
UNKNOWN_TOPIC, INVALID_CONFIG = 3, 40


def with_dead_letters(name: str, settings: dict[str, object], configs: tuple[tuple[str, str], ...] = ()) -> Queue:
    assert broker.client().create_topic("dlq." + name, 1, ((CONSENT, "true"), *configs))[0] == 0
    return Queue(broker, name, {TARGET: "dlq." + name, **settings})


def dead_letters(queue: Queue, count: int) -> list[Record]:
    wait_for(lambda: len(read_records(queue.client, "dlq." + queue.name)) >= count, "dead letters", 60)
    return read_records(queue.client, "dlq." + queue.name)


def gauge(queue: Queue, name: str) -> float:
    return scrape(broker)['penstock_share_%s{group="%s",topic="%s"}' % (name, queue.name, queue.name)]


def rejected_and_exhausted_records_become_dead_letters() -> None:
    assert scrape(broker)["penstock_share_sessions"] == 0
    queue = with_dead_letters("orders", {COPY: "true", "share.delivery.count.limit": 2})
    queue.add_records([(b"k%d" % i, b"v%d" % i, {"own": b"x", "__dlq.errors.group": b"earlier"}) for i in range(3)])
    member = queue.member()
    assert len(member.take()) == 3 and member.ack((0, 2, ACCEPT, REJECT, RELEASE)) == 0
    assert offsets(member.take()) == [2] and member.ack((2, 2, RELEASE)) == 0
    rejected, exhausted = dead_letters(queue, 2)
    assert len(rejected.headers.pop("__dlq.errors.topic.id")) == 22
    assert rejected[1:] == (b"k1", b"v1", {"own": b"x", **{"__dlq.errors." + name: text for name, text in {
        "topic": b"orders", "partition": b"0", "offset": b"1", "group": b"orders", "delivery.count": b"1",
        "message": b"The record was rejected by a member."}.items()}})
    assert exhausted.headers["__dlq.errors.delivery.count"] == b"2" and b"limit" in exhausted.headers["__dlq.errors.message"]
    wait_for(lambda: queue.stored() == (3, []), "the records to be archived", 60)
    metrics = {name.removeprefix("penstock_share_"): value for name, value in scrape(broker).items()}
    assert [metrics[name] for name in ("sessions", "deliveries_total", "redeliveries_total", "dead_letters_total")] == [1, 4, 1, 2]
    assert [metrics['records_total{outcome="%s"}' % name] for name in ("accepted", "rejected", "released", "exhausted")] == [1, 1, 2, 1]

    queue.configure({COPY: None})
    queue.add(1)
    assert member.ack((offsets(member.take())[0], 3, REJECT)) == 0
    assert dead_letters(queue, 3)[2][1:3] == (None, None), "only the headers by default"


def records_wait_while_their_target_is_unusable() -> None:
    queue = with_dead_letters("stuck", {COPY: "true", "share.partition.max.record.locks": 100}, (("max.message.bytes", "1000"),))
    queue.add_records([(None, bytes(2000), {})])
    queue.add(99, batches=2)
    member = queue.member()
    assert len(member.take()) == 100 and queue.client.delete_topic("dlq.stuck") == 0
    assert member.fetch({queue.partition: [(0, 99, REJECT)]}) == []
    wait_for(lambda: "the dead letter topic does not exist" in broker.text(), "the first error", 60)
    assert queue.stored()[1][0] == (0, 99, ARCHIVING, 1)
    assert gauge(queue, "dead_letters_waiting") == 100 and gauge(queue, "dead_letters_failing_partitions") == 1
    wait_for(lambda: gauge(queue, "window_blocked_seconds") > 0, "the blocked window to show", 60)
    assert queue.client.create_topic("dlq.stuck", 1, (("max.message.bytes", "100"),))[0] == 0
    wait_for(lambda: "set errors.deadletterqueue.group.enable=true" in broker.text(), "the second error", 60)
    assert alter(queue.client, TOPIC, "dlq.stuck", {CONSENT: "true"})[0] == 0
    wait_for(lambda: "raise max.message.bytes" in broker.text(), "the third error", 60)
    assert alter(queue.client, TOPIC, "dlq.stuck", {"max.message.bytes": None})[0] == 0
    assert [one.value for one in dead_letters(queue, 100)] == [bytes(2000)] + [b"v"] * 99
    assert offsets(member.take())[0] == 100 and gauge(queue, "window_blocked_seconds") == 0

    assert queue.client.delete_topic("dlq.stuck") == 0 and member.ack((100, 198, REJECT)) == 0
    queue.configure({TARGET: None})
    wait_for(lambda: queue.stored() == (199, []), "the records to be archived without a target", 60)


def a_missing_target_is_created_if_the_broker_allows_it() -> None:
    client, option = broker.client(120), "errors.deadletterqueue.auto.create.topics.enable"
    assert client.create_topic("dlq.closed")[0] == 0 and alter(client, GROUP, "made", {TARGET: "dlq.made"})[0] == INVALID_CONFIG
    assert alter(client, BROKER, "", {option: "true"})[0] == 0
    assert [alter(client, GROUP, "made", {TARGET: name})[0] for name in ("dlq.closed", "elsewhere")] == [INVALID_CONFIG] * 2
    queue = Queue(broker, "made", {TARGET: "dlq.made"})
    queue.add(3)
    member = queue.member()
    assert len(member.take()) == 3
    for offset in (0, 1):
        assert member.ack((offset, offset, REJECT)) == 0
        wait_for(lambda offset=offset: queue.stored()[0] == offset + 1, "the record to be archived", 60)
        assert [int(one.headers["__dlq.errors.offset"]) for one in dead_letters(queue, 1)] == [offset]
        assert own_settings(client, TOPIC, "dlq.made")["retention.ms"] == "-1"
        assert client.delete_topic("dlq.made") == 0
    assert alter(client, BROKER, "", {option: None})[0] == 0 and member.ack((2, 2, REJECT)) == 0
    wait_for(lambda: gauge(queue, "dead_letters_failing_partitions") == 1, "the dead letter to wait", 60)
    assert client.fetch("dlq.made", 0)[0] == UNKNOWN_TOPIC


def a_target_that_cannot_be_created_is_reported() -> None:
    client, option = broker.client(120), "errors.deadletterqueue.auto.create.topics.enable"
    assert client.create_topic("dlq.col.lides")[0] == 0 and alter(client, BROKER, "", {option: "true"})[0] == 0
    queue = Queue(broker, "collides", {TARGET: "dlq.col_lides"})
    queue.add(1)
    member = queue.member()
    assert len(member.take()) == 1 and member.ack((0, 0, REJECT)) == 0
    wait_for(lambda: "target=dlq.col_lides error=UNKNOWN_TOPIC_OR_PARTITION" in broker.text(), "the log event", 60)
    assert " coordinator.topic topic=dlq.col_lides " in broker.text() and alter(client, BROKER, "", {option: None})[0] == 0


def dead_letters_fit_a_small_target_and_outlive_their_records() -> None:
    queue = with_dead_letters("small", {COPY: "true"}, (("max.message.bytes", "500"),))
    queue.add(10, batches=2)
    member = queue.member()
    assert len(member.take()) == 20
    assert ask(queue.client, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": "small", "partitions": [
        {"offset": 3}]}]})["topics"][0]["partitions"][0]["errorCode"] == 0
    assert member.ack((0, 19, *[REJECT, ACCEPT] * 10)) == 0
    assert [(int(one.headers["__dlq.errors.offset"]), one.value) for one in dead_letters(queue, 10)] == [
        (offset, None if offset < 3 else b"v") for offset in range(0, 20, 2)]


def a_large_record_is_compressed_or_not_copied() -> None:
    queue = with_dead_letters("large", {COPY: "true"}, (("max.message.bytes", "2000"),))
    queue.add_records([(b"k", b"first", {}), (b"k", bytes(1900), {})])
    for value in (bytes(50000), os.urandom(3000)):
        assert queue.client.produce("large", batch([b""], attributes=1, records=gzip.compress(batch([value])[61:])))[0] == 0
    queue.add(1)
    member = queue.member()
    wait_for(lambda: any(part["acquiredRecords"] for part in member.send(
        "ShareFetch", {}, maxWaitMs=1000, minBytes=1, maxBytes=1 << 20, maxRecords=5, batchSize=5).values()), "the records", 60)
    assert member.ack((0, 4, REJECT)) == 0
    wait_for(lambda: queue.stored() == (5, []), "the records to be archived", 60)
    written = read(queue.client, "dlq.large")
    assert [one.value for one in written] == [b"first", None, bytes(50000), None, b"v"]
    assert b"too large to be copied" in dict(written[1].headers)["__dlq.errors.message"]
    wait_for(lambda: "its dead letter has no copy" in broker.text(), "the log event", 60)


def a_record_older_than_the_ttl_of_its_topic_still_becomes_a_dead_letter() -> None:
    queue = with_dead_letters("aged", {COPY: "true"})
    now_ms = int(time.time() * 1000)
    for value, timestamp in ((b"old", now_ms - 7200000), (b"young", now_ms)):
        assert queue.client.produce("aged", batch([value], timestamp=timestamp))[0] == 0
    member = queue.member()
    assert len(member.take()) == 2 and alter(queue.client, TOPIC, "aged", {"penstock.ttl.ms": "3600000"})[0] == 0
    assert member.ack((0, 1, REJECT)) == 0
    wait_for(lambda: queue.stored() == (2, []), "the records to be archived", 60)
    assert [one.value for one in dead_letters(queue, 1)] == [b"old", b"young"]


def redrive_sends_dead_letters_back_once() -> None:
    def redrive(*words: str, status: int = 0) -> str:
        done = subprocess.run([os.path.join(BUILD, "penstock"), "redrive", "-b", "127.0.0.1:%d" % broker.port, *words],
                              capture_output=True, text=True, timeout=120)
        assert done.returncode == status, done
        return done.stdout + done.stderr

    queue = with_dead_letters("again", {COPY: "true"})
    queue.add_records([(b"k", b"v%d" % i, {"own": b"x"}) for i in range(4)])
    member = queue.member()
    assert len(member.take()) == 4 and member.ack((0, 0, REJECT)) == 0 and dead_letters(queue, 1)
    queue.configure({COPY: None})
    assert member.ack((1, 3, REJECT)) == 0 and dead_letters(queue, 4)
    assert queue.client.produce("dlq.again", batch([b"not a dead letter"]))[0] == 0
    assert ask(queue.client, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": "again", "partitions": [
        {"offset": 2}]}]})["topics"][0]["partitions"][0]["errorCode"] == 0
    assert "again 0 no longer has offset 1" in redrive("dlq.again", "again", status=1)
    assert redrive("dlq.again", "again", "--skip-missing") == "sent 2 back to again, skipped 2\n"
    assert json.loads(redrive("dlq.again", "again", "-J")) == {"topic": "again", "sent": 0, "skipped": 0}
    assert [one.record[1:] for one in member.take()] == [(b"k", b"v%d" % i, {"own": b"x"}) for i in (0, 2, 3)]
    assert "missing" in redrive("dlq.again", "missing", status=1) and redrive("again", status=2)


def a_released_record_waits_for_its_back_off() -> None:
    queue = Queue(broker, "backoff", {"penstock.share.retry.backoff.ms": "[0,150,600000]"})
    queue.add(1)
    member = queue.member()
    assert len(member.take()) == 1
    assert offsets(member.fetch({queue.partition: [(0, 0, RELEASE)]})) == [0]
    released = time.monotonic()
    assert member.ack((0, 0, RELEASE)) == 0
    member.close()
    member = queue.member()
    assert member.take()[0].count == 3 and time.monotonic() - released >= 0.149  # the broker counts whole milliseconds
    queue.add(1)
    assert offsets(member.fetch({queue.partition: [(0, 0, RELEASE)]})) == [1] and gauge(queue, "backoff_records") == 1


def the_filter_selects_by_header() -> None:
    queue = Queue(broker, "tags", {"penstock.share.filter": "tag:a|b", "share.partition.max.record.locks": 100})
    records = [(None, b"v", headers) for headers in ({"tag": b"a"}, {"tag": b"ab"}, {}, {"other": b"a"}, {"tag": b"b"})]
    queue.add_records(records)
    queue.add(300, batches=3)
    assert queue.client.produce("tags", batch([b""] * 5, attributes=1, records=gzip.compress(records_batch(records)[61:])))[0] == 0
    member = queue.member()
    part = member.send("ShareFetch", {}, maxWaitMs=60000, minBytes=1, maxRecords=500)[queue.partition]
    assert [one["firstOffset"] for one in part["acquiredRecords"]] == [0, 4, 905, 909], "skipped records do not fill the window"
    assert all(one["firstOffset"] == one["lastOffset"] for one in part["acquiredRecords"])
    queue.configure({"penstock.share.filter": "tag:b"})
    assert member.ack((0, 0, RELEASE), (4, 4, RELEASE), (905, 909, ACCEPT)) == 0
    assert offsets(member.take()) == [4] and member.ack((4, 4, ACCEPT)) == 0 and queue.stored() == (910, [])


def expired_records_are_not_delivered() -> None:
    queue = with_dead_letters("expiry", {"penstock.share.expiry.enable": "true"})
    initialize(queue.client, "no-expiry", queue.partition)
    queue.add_records([(None, b"v", {"penstock-ttl-ms": ttl}) for ttl in (b"1000", b"7200000", b"soon", b"9" * 30, b"%d" % (2 ** 63 - 1))],
                      timestamp=int(time.time() * 1000) - 60000)
    assert offsets(queue.member().take()) == [1, 2, 3, 4]
    assert dead_letters(queue, 1)[0].headers["__dlq.errors.message"] == b"The record expired."
    wait_for(lambda: "penstock-ttl-ms must be a number" in broker.text(), "the warning", 60)
    assert len(Member(queue.client, "no-expiry", queue.partitions).take()) == 5, "without the setting, a header is only data"

    queue = Queue(broker, "topic-ttl", configs=(("penstock.ttl.ms", "3600000"),))
    queue.add_records([(None, b"old", {})], timestamp=int(time.time() * 1000) - 7200000)
    queue.add(1)
    queue.add_records([(None, b"old, but not at the start", {})], timestamp=int(time.time() * 1000) - 7200000)
    assert offsets(queue.member().take()) == [1, 2], "the group gets what a consumer gets"


def outcome_count(outcome: str) -> float:
    return scrape(broker)['penstock_share_records_total{outcome="%s"}' % outcome]


def wait_for_loss(group: str, topic: str, count: int) -> None:
    wait_for(lambda: 'coordinator.share.lost group="%s" topic=%s partition=0 count=%d ' % (group, topic, count) in broker.text(), "the log event", 60)


def the_ttl_of_a_topic_makes_dead_letters_of_the_groups_records() -> None:
    for name, rule, lost in (("stale", None, range(300)), ("stale-tags", "tag:0", range(0, 300, 2))):
        queue = with_dead_letters(name, {COPY: "true", "penstock.share.filter": rule, "share.partition.max.record.locks": 100})
        before = outcome_count("expired")
        for _ in range(6):
            queue.add_records([(None, b"old", {"tag": b"%d" % (index % 2)}) for index in range(50)], timestamp=int(time.time() * 1000) - 2 * HOUR)
        member = queue.member()
        assert offsets(member.take(most=1)) == [0] and member.ack((0, 0, RELEASE)) == 0
        assert alter(queue.client, TOPIC, name, {"penstock.ttl.ms": HOUR})[0] == 0
        wait_for(lambda queue=queue, member=member: member.fetch() or queue.stored() == (300, []), "the group to reach the end", 60)
        assert [(int(one.headers["__dlq.errors.offset"]), one.value) for one in dead_letters(queue, len(lost))] == [(at, b"old") for at in lost]
        assert outcome_count("expired") == before + len(lost)
    initialize(queue.client, "no-letters", queue.partition)
    member = Member(broker.client(120), "no-letters", queue.partitions)
    wait_for(lambda: member.fetch() or outcome_count("expired") == before + 450, "the count", 60)
    wait_for_loss("no-letters", queue.name, 300)
    assert subprocess.run([os.path.join(BUILD, "penstock"), "consume", "stale", "-b", "127.0.0.1:%d" % broker.port, "-o", "beginning", "-e"],
                          capture_output=True, timeout=60, check=True).stdout == b"", "a consumer reaches the end too"


def removed_records_are_counted_and_become_dead_letters() -> None:
    def delete_below(offset: int) -> None:
        assert ask(queue.client, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": "removed", "partitions": [
            {"offset": offset}]}]})["topics"][0]["partitions"][0]["errorCode"] == 0

    queue, before = with_dead_letters("removed", {COPY: "true"}), outcome_count("removed")
    queue.add(1000, batches=12)
    member = queue.member()
    assert len(member.take(most=3)) == 3 and member.ack((0, 1, RELEASE, ACCEPT)) == 0
    delete_below(5)
    assert offsets(member.take(most=1)) == [5] and member.ack((2, 2, ACCEPT), (5, 5, ACCEPT)) == 0
    letters = [one.headers for one in dead_letters(queue, 3)]
    assert [int(one["__dlq.errors.offset"]) for one in letters] == [0, 3, 4] and b"was removed" in letters[0]["__dlq.errors.message"]
    wait_for_loss("removed", "removed", 3)
    wait_for(lambda: queue.stored() == (6, []), "the records to be archived", 60)
    member.close()
    subprocess.run([os.path.join(BUILD, "penstock"), "groups", "reset-offsets", "removed", "--share", "-t", "removed", "--to-offset", "6", "--execute",
                    "-b", "127.0.0.1:%d" % broker.port], capture_output=True, timeout=120, check=True)
    delete_below(11006)
    wait_for(lambda: scrape(broker).get('penstock_share_removed_offsets{group="removed",topic="removed"}') == 11000, "the loss of a stopped group", 60)
    assert offsets(queue.member().take(most=1)) == [11006] and outcome_count("removed") == before + 11003
    wait_for(lambda: queue.stored()[0] == 11006, "the records to be archived", 60)
    assert queue.client.list_offset("dlq.removed", -1)[2] == 10003, "the letters of one loss are limited"


def a_filter_in_a_foreign_syntax_is_refused() -> None:
    client = broker.client(120)
    for rule, error in (("tag:*", INVALID_CONFIG), ("tag:a,b", INVALID_CONFIG), ("tag:a || b", INVALID_CONFIG), ("tag:a,b|a,b", 0), ("tag:*|*", 0)):
        assert alter(client, GROUP, "syntax", {"penstock.share.filter": rule})[0] == error, rule
    for rule in ("tag:a and region:eu", "tag:a|b OR region:eu", "tag:a && region:eu", "tag:a and header.size > 3"):
        error, message = alter(client, GROUP, "syntax", {"penstock.share.filter": rule})
        assert error == INVALID_CONFIG and "header.tag = 'a' and header.region = 'eu'" in message, rule
    for rule in ("genre:rock and roll", "at:12:00 or later", "tag:a and b|urn:c", ":header.tag = 'a and region:eu'"):
        assert alter(client, GROUP, "syntax", {"penstock.share.filter": rule})[0] == 0, rule


def a_clock_that_jumps_moves_only_the_expiry() -> None:
    queue = Queue(broker, "jumps", {"penstock.share.expiry.enable": "true", "penstock.share.retry.backoff.ms": "600000"})
    queue.add(2)
    queue.add_records([(None, b"v", {"penstock-ttl-ms": b"%d" % ttl}) for ttl in (HOUR // 2, 2 * HOUR)])
    holder, other = queue.member("holder"), queue.member("other")
    assert offsets(holder.take(most=2, strict=True)) == [0, 1] and holder.ack((1, 1, RELEASE)) == 0
    broker.shift_clock(HOUR)
    assert offsets(other.take()) == [3], "the lock and the back-off go on"
    queue.configure({"penstock.share.retry.backoff.ms": "20"})
    assert other.ack((3, 3, RELEASE)) == 0
    broker.shift_clock(-HOUR)
    assert offsets(other.take()) == [3], "the back-off is not longer, and the expired record does not return"
    broker.shift_clock(0)
    assert holder.ack((0, 0, ACCEPT)) == 0


def a_key_has_one_record_in_delivery() -> None:
    queue = Queue(broker, "ordered", {"penstock.share.order": "key"})
    queue.add_records([(key, b"v", {}) for key in (b"x", b"y", b"x", None, None)])
    queue.add_records([(key, b"v", {}) for key in (b"y", b"x", b"z")])
    a, b = queue.member("a"), queue.member("b")
    assert offsets(a.take()) == [0, 1, 3, 4, 7] and b.fetch() == []
    assert a.ack((0, 1, RELEASE, REJECT)) == 0
    assert offsets(b.take()) == [0, 5]
    assert offsets(b.fetch({queue.partition: [(0, 0, ACCEPT)]})) == [2]
    a.close()
    b.close()
    member = queue.member()
    taken = member.take()
    assert offsets(taken) == [2, 3, 4, 5, 7], "the order holds when the state is loaded again"
    assert offsets(member.fetch(acks_of(taken))) == [6]


def higher_priority_comes_first() -> None:
    client, partitions = broker.client(120), {}
    for name, priority in (("low", -1), ("normal", None), ("high", 5)):
        assert client.create_topic(name, 1, [("penstock.share.priority", str(priority))] if priority else [])[0] == 0
        partitions[topic_id(client, name), 0] = name
        initialize(client, "priority", (topic_id(client, name), 0))
        assert client.produce(name, batch([b"v"] * 3))[0] == 0
    low, *others = partitions
    member = Member(broker.client(120), "priority", [low])
    assert len(member.take(most=1, strict=True)) == 1
    order = [partitions[member.take(acks=dict.fromkeys(others, []), most=1, strict=True)[0].partition] for _ in range(8)]
    assert order == ["high"] * 3 + ["normal"] * 3 + ["low"] * 2, "the low topic waits until the others are loaded: %s" % order


broker = RelayBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1"]).start()
run(rejected_and_exhausted_records_become_dead_letters, records_wait_while_their_target_is_unusable,
    a_missing_target_is_created_if_the_broker_allows_it, a_target_that_cannot_be_created_is_reported, a_clock_that_jumps_moves_only_the_expiry,
    dead_letters_fit_a_small_target_and_outlive_their_records, a_record_older_than_the_ttl_of_its_topic_still_becomes_a_dead_letter,
    a_large_record_is_compressed_or_not_copied, redrive_sends_dead_letters_back_once,
    a_released_record_waits_for_its_back_off, the_filter_selects_by_header,
    the_ttl_of_a_topic_makes_dead_letters_of_the_groups_records, removed_records_are_counted_and_become_dead_letters,
    a_filter_in_a_foreign_syntax_is_refused,
    expired_records_are_not_delivered, a_key_has_one_record_in_delivery, higher_priority_comes_first)
broker.stop()

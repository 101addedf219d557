"""Scheduled records by id and offset: cancelling, rescheduling and listing them, and the mistakes that a delay topic catches."""
import json
import os
import subprocess
from urllib.parse import urlencode

from tests.harness.admin import TOPIC, alter, create, own_settings, replace
from tests.harness.batches import GZIP, Sent, batch_of, split_batches
from tests.harness.messages import ask
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, run
from tests.harness.relaying import HOUR, at, cancel, cancel_id, named, now_ms, read, read_until, reschedule_id, scheduled, send, values
from tests.harness.share_client import REJECT, SETTINGS, Queue
from tests.harness.teams import TeamBroker, grant
from tests.harness.transactions import Producer, patient

YEAR_2100 = 4102444800000
INVALID_RECORD = 87


def pair(name: str, partitions: int = 1, settings: dict[str, str] | None = None) -> str:
    broker.shift_clock(0)
    create(client, name, partitions=partitions)
    create(client, name + ".later", {"penstock.deliver.to": name, **(settings or {})}, partitions)
    return name + ".later"


def delivered_after(name: str, hours: int) -> list[bytes]:
    """Returns all that partition 0 has delivered when the clock is so far ahead."""
    broker.shift_clock(hours * HOUR)
    send(client, name + ".later", [at(b"end %d" % hours, now_ms() + hours * HOUR)])
    return [value for value in values(read_until(client, name, b"end %d" % hours)) if not value.startswith(b"end")]


def restart() -> None:
    global client
    client = broker.restart().client(120)


def states(topic: str, **query: object) -> list[str]:
    return [one["state"] for one in scheduled(broker, topic, **query)]


def change(topic: str, verb: str, **body: object) -> tuple[int, list[str]]:
    status, found = broker.ask("POST", "/topics/%s/scheduled/%s" % (topic, verb), body)
    description = Description(broker.get("/openapi.json"))
    description.check_answer(description.document["paths"]["/topics/{topic}/scheduled/" + verb]["post"], (status, found), verb)
    return status, [one["state"] for one in found.get("records", [])]


def ids_cancel_replace_and_reschedule_across_a_kill() -> None:
    later, due = pair("ids"), now_ms() + HOUR
    send(client, later, [cancel_id(b"kept"), *(named(name, due) for name in (b"kept", b"cancelled", b"replaced", b"later", b"sooner", b"back"))])
    send(client, later, [cancel_id(b"cancelled"), named(b"replaced", 0)._replace(value=b"new"), reschedule_id(b"later", due + 2 * HOUR),
                         reschedule_id(b"sooner", 1), reschedule_id(b"back", 0), reschedule_id(b"back", due), reschedule_id(b"cancelled", 0)],
         attributes=GZIP)
    assert delivered_after("ids", 0) == [b"new", b"sooner"]
    assert read(client, "ids")[1].headers == [("penstock-id", b"sooner"), ("penstock-origin", b"ids.later/0/5")]
    send(client, later, [reschedule_id(b"sooner", due), cancel_id(b"replaced")])
    restart()
    assert delivered_after("ids", 2) == [b"new", b"sooner", b"kept", b"back"]
    assert delivered_after("ids", 4)[4:] == [b"later"]
    restart()
    assert [states(later, id=name) for name in ("cancelled", "replaced", "later", "unknown")] == [["cancelled"], ["delivered"], ["delivered"], []]
    assert [states(later, partition=0, offset=offset) for offset in (0, 1, 3, 999)] == [[], ["delivered"], ["cancelled"], []]


def an_offset_with_another_key_changes_nothing() -> None:
    later, due = pair("keys"), now_ms() + HOUR
    send(client, later, [at(b"other key", due, b"a"), at(b"no key", due, None), at(b"same key", due), at(b"any key", due, b"a")])
    send(client, later, [cancel(0), cancel(1), cancel(2), cancel(3)._replace(key=None),
                         Sent(None, [("penstock-reschedule", b"0"), ("penstock-deliver-at", b"%d" % YEAR_2100)])], attributes=GZIP)
    assert delivered_after("keys", 2) == [b"other key", b"no key"]
    broker.wait_for_event("relay.change.ignored")


def an_offset_without_a_key_is_not_sent_to_a_random_partition() -> None:
    def results(topic: str, **place: object) -> tuple[int, int]:
        command = [os.path.join(BUILD, "penstock"), "produce", "-t", topic, "-H", "penstock-cancel=0", "-b", "127.0.0.1:%d" % broker.port]
        done = subprocess.run(command + ["--%s=%s" % one for one in place.items()], input=b"\n", capture_output=True, timeout=120)
        body = {"headers": [{"name": "penstock-cancel", "value": {"text": "0"}}], "partition": place.get("partition"),
                "key": {"text": place["key"]} if "key" in place else None}
        return done.returncode, broker.ask("POST", "/topics/%s/records" % topic, body)[0]
    later = pair("several", 2)
    assert results(later) == (2, 400), results(later)
    create(client, "unlinked", partitions=2)
    assert results(later, partition=1) == results(later, key="k") == results("unlinked") == results(pair("single")) == (0, 201)


def a_target_refuses_delay_headers() -> None:
    def errors() -> set[int]:
        return {client.produce("direct", batch_of([record]))[0] for record in (at(b"v", YEAR_2100), cancel_id(b"a"), cancel(0))}
    later = pair("direct")
    assert errors() == {INVALID_RECORD}
    restart()
    assert errors() == {INVALID_RECORD}
    send(client, "direct", [Sent(b"an id is only data", [("penstock-id", b"a")])])
    status, problem = broker.ask("POST", "/topics/direct/records", {"headers": [{"name": "penstock-delay-ms", "value": {"text": "5"}}]})
    assert status == 422 and "delay topic" in problem["detail"], problem
    create(client, "direct.copy", {"penstock.copy.of": "direct"})
    assert errors() == {INVALID_RECORD}
    create(client, "direct.obeying", {"penstock.copy.of": "direct.copy", "penstock.deliver.to": pair("elsewhere")})
    assert errors() == {0}
    assert client.delete_topic("direct.obeying") == 0 and errors() == {INVALID_RECORD}
    assert alter(client, TOPIC, later, {"penstock.deliver.to": None})[0] == 0 and errors() == {0}


def with_several_partitions_an_id_needs_a_key() -> None:
    def errors(record: Sent) -> list[int]:
        return sorted(client.produce(later, batch_of([record]), index)[0] for index in range(3))
    later, keyless = pair("spread"), named(b"a", YEAR_2100)._replace(key=None)
    send(client, later, [keyless, cancel_id(b"a")])
    broker.cli("topics", "partitions", later, "3")
    assert errors(cancel_id(b"a")) == errors(reschedule_id(b"a", YEAR_2100)) == [INVALID_RECORD] * 3
    assert errors(keyless) == [0, INVALID_RECORD, INVALID_RECORD]
    assert errors(named(b"b", YEAR_2100)) == errors(cancel_id(b"b")._replace(key=b"k")) == [0] * 3
    broker.cli("produce", "-t", later, "-H", "penstock-id=a", "--delay", "1h", stdin="replacement\n")
    assert [one["due_ms"] < YEAR_2100 for one in scheduled(broker, later)] == [True]
    broker.cli("produce", "-t", later, "-H", "penstock-cancel-id=a", stdin="x\n")
    assert states(later) == []
    for header, left in ("penstock-id", ["waiting"]), ("penstock-cancel-id", []):
        headers = [(header, "c")] + [("penstock-delay-ms", str(HOUR))] * len(left)
        body = {"headers": [{"name": name, "value": {"text": text}} for name, text in headers]}
        assert broker.ask("POST", "/topics/%s/records" % later, body)[0] == 201 and states(later) == left


def our_changes_reach_a_record_that_another_partitioner_has_placed() -> None:
    def post(name: str) -> None:
        body = {"key": {"text": "k"}, "headers": [{"name": "penstock-cancel-id", "value": {"text": name}}]}
        assert broker.ask("POST", "/topics/%s/records" % later, body)[0] == 201
    later = pair("mixed", 3)
    for cancel_by in (post, lambda name: broker.cli("produce", "-t", later, "-k", "k", "-H", "penstock-cancel-id=" + name, stdin="x\n"),
                      lambda name: broker.cli("scheduled", "cancel", later, name)):
        for index in range(3):
            assert client.produce(later, batch_of([named(b"%d" % index, YEAR_2100)._replace(key=b"k")]), index)[0] == 0
        for index in range(3):
            cancel_by(str(index))
        assert states(later) == []


def cancellations_of_earlier_releases_keep_their_effect() -> None:
    """They have no topic id, like those from before the setting."""
    later = pair("earlier", settings={"penstock.deliver.to": ""})
    send(client, later, [at(b"cancelled", 0, b"a"), at(b"kept", 0), at(b"seconds", 1800000000), cancel(0)])
    assert alter(client, TOPIC, later, {"penstock.deliver.to": "earlier"})[0] == 0
    assert delivered_after("earlier", 0) == [b"kept", b"seconds"]


def in_a_copy_only_ids_cancel() -> None:
    later, copy, due = pair("original"), pair("copy"), now_ms() + HOUR
    send(client, later, [at(b"by offset", due), named(b"by id", due), cancel(0), cancel_id(b"by id")])
    send(client, copy, [at(b"innocent", due)])
    broker.cli("produce", "-J", "-t", copy, stdin=broker.cli("consume", later, "-J", "-o", "beginning", "-e"))
    assert delivered_after("copy", 2) == [b"innocent", b"by offset"] and delivered_after("original", 2) == []


def changes_count_behind_an_open_transaction() -> None:
    later, due, first, second = pair("open"), now_ms() + HOUR, Producer(client, "first"), Producer(client, "second")
    send(client, later, [at(b"by offset", due), *(named(name, due) for name in (b"by id", b"by API", b"sooner", b"kept"))])
    assert patient(lambda: first.send(later, [named(b"inside", 0), named(b"unread", 0), at(b"committed", 1)], build=batch_of), "a batch")[0] == 0
    assert patient(lambda: second.send(later, [cancel_id(b"kept")], build=batch_of), "a batch")[0] == 0
    send(client, later, [cancel(0), cancel_id(b"by id"), cancel_id(b"inside"), reschedule_id(b"sooner", 0)])
    read_until(client, "open", b"sooner")
    broker.await_status(later, waiting=2)
    assert change(later, "cancel", id="by API") == (200, ["cancelled"]) and change(later, "cancel", id="unread") == (202, [])
    assert first.end(True) == 0
    assert values(read_until(client, "open", b"committed")) == [b"sooner", b"committed"]
    page = broker.get("/topics/%s/scheduled?id=sooner" % later)
    assert page["incomplete"] and page["records"][0]["state"] == "delivered", page
    assert second.end(False) == 0
    assert delivered_after("open", 2) == [b"sooner", b"committed", b"kept"]


def the_api_lists_and_changes_records_in_all_partitions() -> None:
    later, due = pair("api", 3), now_ms() + HOUR
    send(client, later, [named(b"%d" % number, due + number) for number in range(120)], 1, attributes=GZIP)
    send(client, later, [at(b"v", YEAR_2100, b"\xff" * 999), named(b"7", due)], 2)
    found = scheduled(broker, later)
    assert [(one["id"], one["due_ms"]) for one in found] == [*((str(number), due + number) for number in range(120)), (None, YEAR_2100), ("7", due)]
    assert found[0]["key"] == {"text": "k"} and len(found[120]["key"]["base64"]) == 344
    assert change(later, "cancel", id="7") == (200, ["cancelled"] * 2) and change(later, "cancel", id="7")[0] == 404
    assert change(later, "reschedule", partition=2, offset=0, due_ms=due) == (200, ["waiting"])
    assert [one["due_ms"] for one in scheduled(broker, later, partition=2)] == [due]
    assert change(later, "reschedule", id="8", delay_ms=0)[0] == 200 and values(read_until(client, "api", b"8", 1)) == [b"8"]
    assert change(later, "reschedule", id="9", due_ms=due // 1000)[0] == 422 and change("api", "cancel", id="9")[0] == 409
    for body in ({}, {"offset": 1}, {"id": ""}, {"id": "9", "partition": 3}, {"id": "9", "partition": 1, "offset": 9}, {"id": "9", "due_ms": due}):
        assert change(later, "cancel", **body)[0] == 400, body
    for query in ({"from": "1.3.0.0.0.0.0"}, {"from": "2.0.0.0.0.0.0"}, {"from": "x"}, {"offset": 1}, {"id": "x" * 256}):
        assert broker.ask("GET", "/topics/%s/scheduled?%s" % (later, urlencode(query)))[0] == 400, query


def a_record_on_its_way_cannot_be_cancelled() -> None:
    later = pair("leaving")
    send(client, later, [named(b"b", now_ms() + HOUR)])
    broker.fail("pwritev", "/leaving-0/*.log", "ENOSPC")
    broker.shift_clock(2 * HOUR)
    broker.await_status(later, problem="disk")
    restart()
    assert states(later) == ["delivering"] and change(later, "cancel", id="b")[0] == 409
    broker.work()
    broker.await_status(later, waiting=0)
    assert states(later, id="b") == ["delivered"] and values(read(client, "leaving")) == [b"b"]


def listing_needs_read_and_changing_also_write() -> None:
    later = pair("guarded")
    send(client, later, [named(b"secret", YEAR_2100)])
    request = {"replicaId": -1, "scheduledMode": 1, "scheduledCursor": [0, -1, -1, -1], "topics": [{"name": later, "partitions": [{}]}]}
    for rights, expected in ((["WRITE"], (29, 403, 403)), (["READ"], (0, 200, 403)), (["READ", "WRITE"], (0, 200, 200))):
        grant(client, "alice", *("%s Topic %s" % (right, later) for right in rights))
        assert (ask(broker.client_of("alice"), "ListOffsets", 7, request)["topics"][0]["partitions"][0]["errorCode"],
                broker.ask("GET", "/topics/%s/scheduled" % later, login="alice:secret")[0],
                broker.ask("POST", "/topics/%s/scheduled/cancel" % later, {"id": "secret"}, login="alice:secret")[0]) == expected, rights


def the_command_line_lists_and_changes_records() -> None:
    later = pair("cli", 2)
    send(client, later, [named(b"a\x1b", YEAR_2100), named(b"b", YEAR_2100)], 1)
    assert broker.cli("scheduled", "list", later, "-c", "1").split()[6:] == ["1", "0", "waiting", "2100-01-01T00:00:00Z", "a\\x1b", "k"]
    assert json.loads(broker.cli("scheduled", "cancel", later, "-p", "1", "-o", "0", "-J"))["state"] == "cancelled"
    broker.cli("scheduled", "reschedule", later, "b", "--deliver-at", "now")
    broker.await_status(later, waiting=0)
    assert "delivered" in broker.cli("scheduled", "describe", later, "b") and values(read(client, "cli", 1)) == [b"b"]
    for words, code, text in ((("cancel", later, "b"), 1, "no such record waits"), (("describe", later, "c"), 1, "no such record"),
                              (("list", "cli"), 1, "penstock.deliver.to"), (("cancel", later, "-o", "0"), 2, "-p and -o"),
                              (("reschedule", later, "b"), 2, "--delay")):
        result = subprocess.run([os.path.join(BUILD, "penstock"), "scheduled", *words, "-b", "127.0.0.1:%d" % broker.port],
                                text=True, capture_output=True, timeout=120)
        assert result.returncode == code and text in result.stderr, result


def wrong_units_and_misspelled_headers_are_refused() -> None:
    def error_of(headers: dict[str, object]) -> int:
        return client.produce(later, batch_of([Sent(b"v", [(name, str(value).encode()) for name, value in headers.items()])], timestamp=now))[0]
    later, now = pair("units"), now_ms()
    for headers in (*({"penstock-deliver-at": due} for due in (now // 1000, now * 1000, now * 1000000)), {"penstock-delay-ms": now + HOUR},
                    {"penstock-delay": 5}, {"Penstock-Delay-Ms": 5}, {"penstock_id": 5}, {"penstock-id": ""}, {"penstock-id": "x" * 256},
                    {"penstock-cancel-below": "1"}, {"penstock-reschedule-id": "a"}, {"penstock-id": "a", "penstock-cancel-id": "b"}):
        assert error_of(headers) == INVALID_RECORD, headers
    assert error_of({"penstock-deliver-at": YEAR_2100, "penstock-ttl-ms": 5}) == error_of({"penstock-delay-ms": 10000 * HOUR}) == 0
    assert alter(client, TOPIC, later, {"penstock.deliver.max.delay.ms": str(2 * HOUR)})[0] == 0
    assert (error_of({"penstock-delay-ms": HOUR}), error_of({"penstock-delay-ms": 3 * HOUR})) == (0, INVALID_RECORD)
    now += HOUR // 2
    assert error_of({"penstock-delay-ms": 2 * HOUR}) == 0, "the clock of the producer is ahead"


def the_headers_of_a_job_do_not_block_dead_letters_or_chains() -> None:
    create(client, "dlq.jobs", {"errors.deadletterqueue.group.enable": "true", "penstock.deliver.to": pair("retried")})
    queue = Queue(broker, "jobs", {"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"})
    jobs = [Sent(name.encode(), [(name, b"")]) for name in ("penstock-team", "penstock-id", "penstock-delay-ms")]
    send(client, "jobs", jobs, timestamp=now_ms())
    member = queue.member()
    member.send("ShareFetch", {}, maxWaitMs=100000, minBytes=1, maxBytes=1 << 20, maxRecords=10, batchSize=10)
    assert member.ack((0, 2, REJECT)) == 0
    letters = read_until(client, "retried", jobs[-1].value)
    assert values(letters) == values(jobs)
    retry = Sent(b"v", [*letters[-1].headers, ("penstock-deliver-at", b"%d" % (now_ms() // 1000))])
    assert client.produce("retried.later", batch_of([retry]))[0] == INVALID_RECORD


def a_waiting_topic_gets_the_partitions_of_its_target() -> None:
    create(client, "six", partitions=6)
    broker.cli("topics", "create", "six.later", "-c", "penstock.deliver.to=six")
    create(client, "one.later", {"penstock.deliver.to": "six"})
    assert len(ask(client, "Metadata", 12, {"topics": [{"name": "six.later"}]})["topics"][0]["partitions"]) == 6
    broker.await_status("six.later", partitions=6, warning=None)
    broker.await_status("one.later", warning="different numbers of partitions")


def a_delivery_keeps_the_codec_if_that_saves_space() -> None:
    later = pair("packed")
    for value in (bytes(50000), os.urandom(5000)):
        send(client, later, [at(value, 0)], attributes=GZIP)
        read_until(client, "packed", value)
    assert [one.attributes & 7 for one in split_batches(client.fetch("packed", 0, 0, 1 << 20)[2])] == [GZIP, 0]


def alter_configs_ends_the_delivery_only_if_it_says_so() -> None:
    later = pair("altered", settings={"penstock.deliver.delay.ms": str(HOUR)})
    before = own_settings(client, TOPIC, later)
    send(client, later, [Sent(b"v", [])], timestamp=now_ms())
    assert replace(client, TOPIC, later, {"retention.ms": "5"}) == 0 and own_settings(client, TOPIC, later) == before | {"retention.ms": "5"}
    broker.await_status(later, waiting=1)
    assert replace(client, TOPIC, later, {"penstock.deliver.to": ""}) == 0
    broker.wait_for_event("relay.stopped")


def a_new_target_does_not_get_the_last_batch_again() -> None:
    later = pair("again")
    send(client, later, [at(b"once", 0)])
    read_until(client, "again", b"once")
    assert alter(client, TOPIC, later, {"penstock.deliver.to": None})[0] == client.delete_topic("again") == 0
    create(client, "again")
    assert alter(client, TOPIC, later, {"penstock.deliver.to": "again"})[0] == 0
    assert delivered_after("again", 0) == []


if __name__ == "__main__":
    broker = TeamBroker("data", [*SETTINGS, "transaction.state.log.num.partitions=1"]).start()
    client = broker.client(120)
    run(ids_cancel_replace_and_reschedule_across_a_kill, an_offset_with_another_key_changes_nothing, cancellations_of_earlier_releases_keep_their_effect,
        an_offset_without_a_key_is_not_sent_to_a_random_partition, the_headers_of_a_job_do_not_block_dead_letters_or_chains,
        a_target_refuses_delay_headers, with_several_partitions_an_id_needs_a_key, our_changes_reach_a_record_that_another_partitioner_has_placed,
        in_a_copy_only_ids_cancel, changes_count_behind_an_open_transaction, the_api_lists_and_changes_records_in_all_partitions,
        listing_needs_read_and_changing_also_write, the_command_line_lists_and_changes_records, wrong_units_and_misspelled_headers_are_refused,
        a_waiting_topic_gets_the_partitions_of_its_target, a_delivery_keeps_the_codec_if_that_saves_space,
        alter_configs_ends_the_delivery_only_if_it_says_so, a_new_target_does_not_get_the_last_batch_again, a_record_on_its_way_cannot_be_cancelled)
    broker.stop()

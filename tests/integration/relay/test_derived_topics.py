"""Filtered topics (penstock.copy.of) and the TTL of a topic."""
from tests.harness.admin import TOPIC, alter, create, own_settings
from tests.harness.batches import GZIP, Sent, parse_records
from tests.harness.client import Client, fetch_request, fetch_result
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.relaying import HOUR, RelayBroker, now_ms, read, read_until, send, values
from tests.harness.transactions import Producer, fetch

INVALID_PARTITIONS = 37


def tagged(value: bytes, *tags: bytes | None, key: bytes | None = b"k") -> Sent:
    return Sent(value, [("tag", tag) for tag in tags], key)


def matching_records_are_copied_with_their_timestamps() -> None:
    client, stamp = broker.client(120), now_ms() - 1000
    create(client, "all", partitions=3)
    send(client, "all", [tagged(b"a", b"a"), tagged(b"ab", b"ab"), tagged(b"none"), tagged(b"null", None), tagged(b"second", b"c", b"b"),
                         Sent(b"other header", [("Tag", b"a")])], timestamp=stamp, attributes=GZIP)
    create(client, "some", {"penstock.copy.of": "all", "penstock.copy.filter": "tag:a|b"}, 2)
    first, second = read_until(client, "some", b"second")
    assert (first.value, first.timestamp, second.headers) == (b"a", stamp, [("tag", b"c"), ("tag", b"b"), ("penstock-origin", b"all/0/4")])
    send(client, "all", [tagged(b"from 1", b"b")], 1)
    send(client, "all", [tagged(b"from 2", b"a"), tagged(b"skipped", b"c")], 2)
    assert values(read_until(client, "some", b"from 1", 1)) == [b"from 1"]
    assert values(read_until(client, "some", b"from 2")) == [b"a", b"second", b"from 2"]
    broker.await_status("some", "copy", lag=0, copied=4, partitions=3)
    assert alter(client, TOPIC, "some", {"penstock.copy.filter": "tag:z"})[0] == 0
    send(client, "all", [tagged(b"no longer", b"a"), tagged(b"z", b"z")], 1)
    assert values(read_until(client, "some", b"z", 1)) == [b"from 1", b"z"]


def aborted_records_are_not_copied() -> None:
    client = broker.client(120)
    create(client, "txn")
    create(client, "committed", {"penstock.copy.of": "txn"})
    producer = Producer(client, "writer")
    for value, commit in ((b"aborted", False), (b"1", True), (b"aborted too", False), (b"2", True)):
        wait_for(lambda value=value: producer.send("txn", [value])[0] == 0, "the transactional batch", 60)
        assert producer.end(commit) == 0
    assert values(read_until(client, "committed", b"2")) == [b"1", b"2"]
    # Now one read has an abort marker and the same producer's next transaction.
    create(client, "later", {"penstock.copy.of": "txn"})
    send(client, "txn", [tagged(b"end")])
    assert values(read_until(client, "later", b"end")) == [b"1", b"2", b"end"]
    lines = broker.get("/topics/txn/records?from=oldest")
    assert [line["record"]["offset"] for line in lines if "record" in line] == [2, 6, 8], lines


def a_large_backlog_fits_the_batch_limit_of_a_compacted_target() -> None:
    client = broker.client(120)
    create(client, "backlog")
    expected = [b"%d" % index * 20 for index in range(300)]
    send(client, "backlog", [tagged(b"no key", key=None), *(tagged(value, key=value) for value in expected)])
    create(client, "table", {"penstock.copy.of": "backlog", "cleanup.policy": "compact", "max.message.bytes": "2000"})
    assert values(read_until(client, "table", expected[-1])) == expected
    assert len(client.fetch("table", 0, max_bytes=1)[2]) <= 2000


def the_position_survives_the_deletion_of_all_copies() -> None:
    client = broker.client(120)
    create(client, "long")
    create(client, "short", {"penstock.copy.of": "long"})
    send(client, "long", [tagged(b"1")])
    read_until(client, "short", b"1")
    ask(client, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [{"name": "short", "partitions": [{"partitionIndex": 0, "offset": 1}]}]})
    broker.stop()
    broker.shift_clock(48 * HOUR)
    client = broker.start().client(120)
    send(client, "long", [tagged(b"2")])
    assert values(wait_for(lambda: read(client, "short", 0, 1), "the next copy", 60)) == [b"2"]
    broker.shift_clock(0)


def a_source_that_is_created_again_is_copied_from_its_start() -> None:
    client = broker.client(120)
    create(client, "again")
    create(client, "both", {"penstock.copy.of": "again"})
    send(client, "again", [tagged(b"1"), tagged(b"2")])
    read_until(client, "both", b"2")
    assert client.delete_topic("again") == 0
    broker.await_status("both", "copy", problem="does not exist")
    create(client, "again")
    send(client, "again", [tagged(b"3")])
    assert values(read_until(client, "both", b"3")) == [b"1", b"2", b"3"]
    assert client.delete_topic("both") == 0


def check_added_partitions(client: Client) -> None:
    """A cluster runs this too."""
    def grow(counts: dict[str, int], validate: bool = False) -> dict[str, tuple[int, str | None]]:
        results = ask(client, "CreatePartitions", 3, {"timeoutMs": 60000, "validateOnly": validate, "topics": [
            {"name": name, "count": count, "assignments": None} for name, count in counts.items()]})["results"]
        assert len(results) == len(counts), results
        return {one["name"]: (one["errorCode"], one["errorMessage"]) for one in results}

    def partition_counts() -> list[int]:
        topics = ask(client, "Metadata", 12, {"topics": [{"name": "narrow"}, {"name": "equal"}]})["topics"]
        return sorted(len(topic["partitions"]) for topic in topics)

    create(client, "wide", partitions=2)
    create(client, "narrow", {"penstock.copy.of": "wide"})
    create(client, "equal", {"penstock.copy.of": "wide"}, 2)
    wait_for(lambda: own_settings(client, TOPIC, "equal"), "the broker to know the settings", 60)
    refusal = grow({"narrow": 2}, validate=True)["narrow"]
    assert refusal[0] == INVALID_PARTITIONS and "penstock.copy.of" in refusal[1], refusal
    assert grow({"narrow": 2, "equal": 3}) == {"narrow": refusal, "equal": (0, None)}
    wait_for(lambda: partition_counts() == [1, 3], "only one topic to grow", 60)
    assert "penstock.copy.of" not in grow({"narrow": 1})["narrow"][1]


def partitions_are_not_added_if_records_would_be_copied_again() -> None:
    check_added_partitions(broker.client(120))


def consumers_skip_expired_batches() -> None:
    client, now = broker.client(120), now_ms()
    create(client, "ttl", {"penstock.ttl.ms": str(10 * HOUR)})
    for age in (12, 11, 5, 1):
        send(client, "ttl", [tagged(b"%d" % age)], timestamp=now - age * HOUR)
    wait_for(lambda: values(read(client, "ttl")) == [b"5", b"1"], "two batches to be left", 60)
    assert values(read(client, "ttl", 0, 3)) == [b"1"] and client.fetch("ttl", 5)[0] == 1 and client.list_offset("ttl", -2)[2] == 0
    assert alter(client, TOPIC, "ttl", {"penstock.ttl.ms": str(2 * HOUR)})[0] == 0
    assert values(read(client, "ttl")) == [b"1"]
    broker.shift_clock(2 * HOUR)
    wait_for(lambda: parse_records(fetch(client, "ttl")["records"]) == ([], 4), "an empty batch in place of the expired ones", 60)
    assert fetch(client, "ttl", 4)["records"] == b""
    assert fetch_result(ask(client, "Fetch", 10, fetch_request("ttl", 0)))["records"] == b"", "kafka-go cannot handle the empty batch"
    send(client, "ttl", [tagged(b"new")], timestamp=now + 2 * HOUR)
    assert values(read_until(client, "ttl", b"new")) == [b"new"]
    assert alter(client, TOPIC, "ttl", {"penstock.ttl.ms": None})[0] == 0
    assert len(read(client, "ttl")) == 5, "nothing was deleted"


def a_replica_that_repairs_itself_gets_expired_batches() -> None:
    """It would take their absence for the work of compaction."""
    client, now = broker.client(120), now_ms() + broker.shift[0]
    create(client, "repaired", {"penstock.ttl.ms": str(HOUR)})
    send(client, "repaired", [tagged(b"expired")], timestamp=now - 2 * HOUR)
    send(client, "repaired", [tagged(b"young")], timestamp=now)
    assert values(read_until(client, "repaired", b"young")) == [b"young"]
    response = ask(client, "Fetch", 12, {"replicaId": -2, "maxBytes": 1 << 20, "topics": [
        {"topic": "repaired", "partitions": [{"partition": 0, "partitionMaxBytes": 1 << 20}]}]})
    assert values(parse_records(response["responses"][0]["partitions"][0]["records"])[0]) == [b"expired", b"young"]


if __name__ == "__main__":
    broker = RelayBroker("data", ["transaction.state.log.num.partitions=1"]).start()
    run(matching_records_are_copied_with_their_timestamps, aborted_records_are_not_copied, a_large_backlog_fits_the_batch_limit_of_a_compacted_target,
        the_position_survives_the_deletion_of_all_copies, a_source_that_is_created_again_is_copied_from_its_start, consumers_skip_expired_batches,
        a_replica_that_repairs_itself_gets_expired_batches, partitions_are_not_added_if_records_would_be_copied_again)
    broker.stop()

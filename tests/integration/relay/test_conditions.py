"""Share groups and filtered topics select records by a condition on the headers and the key."""

from tests.harness.admin import BROKER, GROUP, TOPIC, alter, create
from tests.harness.batches import Sent
from tests.harness.penstock import run
from tests.harness.relaying import RelayBroker, read_until, send, values
from tests.harness.share_client import SETTINGS, Queue, offsets
from tests.harness.waiting import wait_for

SHARE, COPY, SOURCE = "penstock.share.filter", "penstock.copy.filter", "penstock.copy.of"
INVALID_CONFIG = 40
RECORDS = [(b"eu-1", {"region": b"eu", "total": b"99.5"}), (b"eu-2", {"region": b"eu", "total": b"100"}), (b"us-1", {"region": b"us", "total": b"1e3"}),
           (None, {}), (b"user:7", {"region": b"eu", "total": b"many"}), (b'{"tenant":7}', {"test": b""}), ((7).to_bytes(8, "big"), {})]
SELECTED = {"header.region = 'eu' and header.total >= 100": [1], "header.region = 'us' OR header.test exists": [2, 5], "header.region != 'eu'": [2],
            "not header.region exists": [3, 5, 6], "key >= 'eu-' and key < 'eu.'": [0, 1], ":key = 'user:7'": [4], "key = null || key = 7": [3, 6],
            "key contains '{' and key.tenant = 7": [5], "region:us|asia": [2]}


def both_select_the_same_records() -> None:
    for number, (condition, wanted) in enumerate(SELECTED.items()):
        queue = Queue(broker, "source-%d" % number, {SHARE: condition})
        queue.add_records([(key, b"%d" % index, headers) for index, (key, headers) in enumerate(RECORDS)])
        assert offsets(queue.member().take()) == wanted, condition
        create(queue.client, "copy-%d" % number, {SOURCE: queue.name, COPY: condition})
        broker.await_status("copy-%d" % number, "copy", lag=0, copied=len(wanted))
        assert values(read_until(queue.client, "copy-%d" % number, b"%d" % wanted[-1])) == [b"%d" % index for index in wanted], condition


def a_bad_or_expensive_condition_is_refused_with_its_remedy() -> None:
    client = broker.client(120)
    create(client, "refused")
    for condition, words in (("region = 'eu'", "expected header.NAME or key"), ("value contains 'x'", "only a search"),
                             ("header.a = eu", "text in quotes"),
                             ("key matches 'a+'", "too expensive"), (" or ".join(["key = 1"] * 33), "too many parts"), (":", "at the end"),
                             ("key = 'user:7'", "Put a colon in front"), ("key = 'user:7' andd", "Put a colon in front"),
                             ("header.a:b exists", "Put a colon in front"), ("key = 'a:b' || key = 1", "Put a colon in front"),
                             ("key = user:7", "Put a colon in front"), ("not (header.at>12:30)", "Put a colon in front"),
                             ("key in ('a:b')", "Put a colon in front"), ("header.at between 1:30 and 2:30", "Put a colon in front"),
                             ("header.url contains http://a", "Put a colon in front"), (" :key = 'user:7'", "Expected a header")):
        for kind, setting in ((GROUP, SHARE), (TOPIC, COPY)):
            error, text = alter(client, kind, "refused", {setting: condition})
            assert error == INVALID_CONFIG and words in text, (condition, text)
    for tags in "header.kind:a", "key:a", "my tag:it's", "a=b:c", "keyword=1:a", "key name:a", "header.url:a=b":
        assert alter(client, GROUP, "refused", {SHARE: tags})[0] == 0, tags


def a_group_gets_the_records_that_cannot_be_tested() -> None:
    queue = Queue(broker, "undecided", {SHARE: "key.tenant = 7" + " or header.a contains 'y'" * 8})
    queue.add_records([(b'{"tenant":8}', b"v" * 200000, {}), (b"guest", b"", {}), (None, b"", {"a": b"x" * 1000}), (None, b"", {"a": b"x" * 200000})])
    assert offsets(queue.member().take()) == [1, 3]
    assert "is delivered" in broker.logged_lines('coordinator.share.undecided group="undecided"')[0]


def a_filtered_topic_waits_at_such_a_record() -> None:
    client = broker.client(120)
    create(client, "tenants")
    send(client, "tenants", [Sent(b"first", [], b'{"tenant":7}'), Sent(b"secret", [], b"guest"), Sent(b"last", [], b'{"tenant":7}')])
    create(client, "seven", {SOURCE: "tenants", COPY: "key.tenant = 7"})
    broker.await_status("seven", "copy", problem="cannot be evaluated", lag=2)
    assert values(read_until(client, "seven", b"first")) == [b"first"] and "offset=1" in broker.logged_lines(" relay.undecided ")[0]
    assert alter(client, TOPIC, "seven", {COPY: "key contains '{' and key.tenant = 7"})[0] == 0
    assert values(read_until(client, "seven", b"last")) == [b"first", b"last"]


def a_topic_that_is_compacted_later_waits_at_a_tombstone_without_its_header() -> None:
    client = broker.client(120)
    create(client, "rows")
    filters = {"by-tag": "region:eu", "by-condition": "header.region = 'eu'", "by-key": "key = 'eu-1'", "not-compacted": "region:eu"}
    for name, text in filters.items():
        create(client, name, {SOURCE: "rows", COPY: text} | ({"cleanup.policy": "delete"} if name == "not-compacted" else {}))
    assert alter(client, BROKER, "", {"log.cleanup.policy": "compact"})[0] == 0
    eu = [("region", b"eu")]
    send(client, "rows", [Sent(None, [("region", b"us")], b"us-1"), Sent(b"no tombstone", [], b"us-2"), Sent(b"first", eu, b"eu-1"),
                          Sent(None, [("trace", b"7")], b"us-2"), Sent(None, [], b"eu-1"), Sent(b"last", eu, b"eu-1")])
    assert values(read_until(client, "not-compacted", b"last")) == [b"first", b"last"]
    assert values(read_until(client, "by-key", b"last")) == [b"first", None, b"last"]
    for name in "by-tag", "by-condition":
        wait_for(lambda name=name: "tombstone" in (broker.get("/topics/" + name)["copy"]["problem"] or ""), "the problem")
        assert values(read_until(client, name, b"first")) == [b"first"]
    assert alter(client, TOPIC, "by-tag", {COPY: "key = 'eu-1'"})[0] == alter(client, TOPIC, "by-condition", {"cleanup.policy": "delete"})[0] == 0
    assert values(read_until(client, "by-tag", b"last")) == [b"first", None, b"last"]
    assert values(read_until(client, "by-condition", b"last")) == [b"first", b"last"]


if __name__ == "__main__":
    broker = RelayBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1"]).start()
    run(both_select_the_same_records, a_bad_or_expensive_condition_is_refused_with_its_remedy, a_group_gets_the_records_that_cannot_be_tested,
        a_filtered_topic_waits_at_such_a_record, a_topic_that_is_compacted_later_waits_at_a_tombstone_without_its_header)
    broker.stop()

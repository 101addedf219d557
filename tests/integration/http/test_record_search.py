"""A search finds the records that are there, and says what it could not search."""
import struct
from urllib.parse import urlencode

from tests.harness.batches import Sent, batch, batch_of
from tests.harness.http_api import next_line
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.transactions import Producer

VALUES = ['{"level":"ERROR","city":"Zürich"}'.encode(),
          rb'{"name":"M\u00fcller","url":"https:\/\/example.org\/a"}',
          b'\0\0\0\0\x07{"items":[{"sku":"A"},{"sku":"B"}],"total":10.50}',
          b'\xef\xbb\xbf{"items":[{"sku":"B"}]}',
          b"\0\0\0\0\x09\x08WARN\xff\xfe\x80",
          struct.pack(">q", 42)]


def search(topic, **query):
    """Returns the records and the "end" line."""
    lines = broker.get("/topics/%s/records?%s" % (topic, urlencode({"from": "oldest", **query})))
    return [line["record"] for line in lines if "record" in line], lines[-1]["end"]


def offsets(topic="t", **query):
    return [record["offset"] for record in search(topic, **query)[0]]


def a_header_is_found_by_its_name_and_value():
    headers = [[("trace", b"a:1")], [("other", b"a:1"), ("trace", b"b")], [("trace", None)], [("traces", b"a:1")], []]
    assert client.create_topic("headers")[0] == 0 and client.produce("headers", batch_of([Sent(b"v", one) for one in headers]))[0] == 0
    for wanted, expected in ("trace", [0, 1, 2]), ("trace:a:1", [0]), ("trace:b", [1]), ("other:b", []), ("trac", []):
        assert offsets("headers", header=wanted) == expected, wanted


def patterns_match_in_any_bytes():
    for pattern, expected in (("ERROR|WARN", [0, 4]), ("Z.rich", [0]), ("(?i)zÜrich", [0]), (r"\xff\xfe", [4]), ("^WARN", []),
                              (r"\bM.ller\b", [1]), (r"\Q10.5", [2])):
        assert offsets(match="regex", value=pattern) == expected, pattern
    assert broker.ask("GET", "/topics/t/records?match=regex&value=a)(b")[0] == 400


def text_is_found_behind_json_escapes():
    for text in ("Müller", '"url":"https://example.org/a"', r"M\u00fcller"):
        assert offsets(value=text) == [1], text


def paths_reach_into_arrays_and_behind_prefixes():
    for path, value, expected in (("$.items[0].sku", "B", [3]), ("$.items[*].sku", "B", [2, 3]), ("$..sku", "A", [2]),
                                  ("$['total']", "10.5", [2])):
        assert offsets(path=path, equals=value) == expected, path
    for query in ({"path": "$.items[?(@.sku)]", "equals": "A"}, {"equals": "A"}):
        assert broker.ask("GET", "/topics/t/records?" + urlencode(query))[0] == 400, query


def records_that_cannot_be_searched_are_counted():
    assert search("t", path="$.level", equals="DEBUG")[1]["records_not_searched"] == 1  # the Avro record; the int64 is decoded
    assert search("t", path="$.level", equals="DEBUG", value="WARN")[1]["records_not_searched"] == 1
    assert client.create_topic("long")[0] == 0 and client.produce("long", batch([b"a" * 20000]))[0] == 0
    records, end = search("long", match="regex", value="(a|b){1000}(a|c){1000}(a|d){1000}!")
    assert (records, end["records_not_searched"]) == ([], 1), end


def a_number_is_not_taken_for_a_schema():
    assert [record.get("schema_id") for record in search("t")[0]] == [None, None, 7, None, 9, None]


def transactions_that_hide_records_are_named():
    assert client.create_topic("held")[0] == 0
    producer = Producer(broker.client(), "open")
    assert producer.send("held", [b"first"]) == (0, 0) and client.produce("held", batch([b"plain"])) == (0, 1)
    states = lambda **query: [(record["offset"], record.get("transaction")) for record in search("held", **query)[0]]
    assert states() == [] and search("held")[1]["held_back_by_transactions"] == 2
    assert "open transaction" in broker.ask("GET", "/topics/held/records/0/1")[1]["detail"]
    assert broker.get("/topics/held/records/0/1/value?isolation=read_uncommitted") == b"plain"
    assert states(isolation="read_uncommitted") == [(0, "pending"), (1, None)]
    assert producer.end(commit=False) == 0
    wait_for(lambda: search("held")[1]["held_back_by_transactions"] == 0, "the marker")
    assert states() == [(1, None)] and "aborted" in broker.ask("GET", "/topics/held/records/0/0")[1]["detail"]
    assert wait_for(lambda: producer.send("held", [b"second"]) == (0, 3), "the next transaction")
    assert states(isolation="read_uncommitted", **{"from": "newest"}) == [(3, "pending"), (1, None), (0, "aborted")]
    assert broker.ask("GET", "/topics/held/records?isolation=none")[0] == 400
    assert producer.end(commit=True) == 0
    wait_for(lambda: search("held")[1]["held_back_by_transactions"] == 0, "the second marker")
    assert states() == [(1, None), (3, None)], "an abort hides the producer's next transaction"


def hidden_records_cannot_be_filtered():
    hidden = Broker("hidden", ["penstock.http.records=false"], http=True).start()
    writer = hidden.client()
    assert writer.create_topic("t")[0] == 0 and writer.produce("t", batch(VALUES)) == (0, 0)
    for query in ("key=k", "value=ERROR", "match=regex&value=E", "header=h", "path=%24.level&equals=ERROR"):
        status, problem = hidden.ask("GET", "/topics/t/records?" + query)
        assert status == 403 and "penstock.http.records" in problem["detail"], (query, status)
    assert hidden.get("/topics/t/records?value=")[0]["record"]["value"] == {"bytes": 8, "cut": True}
    hidden.stop()


def aborted_records_count_for_the_quota():
    assert client.create_topic("aborted")[0] == 0
    producer = Producer(broker.client(), "aborts")
    for _ in range(6):
        assert producer.send("aborted", [b"v" * 200_000])[0] == 0
    assert producer.end(commit=False) == 0 and client.produce("aborted", batch([b"plain"]))[0] == 0
    wait_for(lambda: offsets("aborted"), "the marker")
    broker.cli("quotas", "set", "-u", "*", "consumer_byte_rate=1024")
    stream = broker.send("/api/v1/topics/aborted/records?from=oldest")
    assert "progress" in next_line(stream, "progress", "record", "end")  # the search waits inside the transaction
    broker.cli("quotas", "set", "-u", "*", "consumer_byte_rate=100000000")
    assert next_line(stream, "record", "end")["record"]["value"]["text"] == "plain"
    assert next_line(stream, "record", "end")["end"]["reason"] == "end"


broker = Broker("search", ["transaction.state.log.num.partitions=1"], http=True).start()
client = broker.client()
assert client.create_topic("t")[0] == 0 and client.produce("t", batch(VALUES)) == (0, 0)
run(a_header_is_found_by_its_name_and_value,
    patterns_match_in_any_bytes, text_is_found_behind_json_escapes, paths_reach_into_arrays_and_behind_prefixes,
    records_that_cannot_be_searched_are_counted, a_number_is_not_taken_for_a_schema, transactions_that_hide_records_are_named,
    hidden_records_cannot_be_filtered, aborted_records_count_for_the_quota)

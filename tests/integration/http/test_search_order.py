"""A search returns records in order of time across partitions, and finds what the console's table shows."""
import json, random
from urllib.parse import quote

from tests.harness.batches import batch
from tests.harness.penstock import Broker, run

KEEP = [("retention.ms", "-1")]


def pages(broker, topic, query, place):
    """Returns all records of a search, and the sum of its records_not_searched."""
    records, not_searched = [], 0
    while place:
        lines = broker.get("/topics/%s/records?%s&from=%s" % (topic, query, quote(place)))
        records += [line["record"] for line in lines if "record" in line]
        assert lines[-1]["end"]["is_in_order"]
        place, not_searched = lines[-1]["end"]["resume"], not_searched + lines[-1]["end"]["records_not_searched"]
    return records, not_searched


def the_newest_match_comes_first_however_deep_it_lies():
    broker = Broker("deep", http=True).start()
    client = broker.client()
    assert client.create_topic("t", 2, KEEP)[0] == 0
    assert client.produce("t", batch([b"junk"] * 7 + [b'{"failed":true}'] * 100, 1000), 0)[0] == 0
    assert client.produce("t", batch([b"{}"] * 3000 + [b'{"failed":true}'] + [b"{}"] * 2000, 900000), 1)[0] == 0
    query = "where=" + quote("failed = true")
    first = next(line["record"] for line in broker.get("/topics/t/records?" + query) if "record" in line)
    assert (first["partition"], first["offset"]) == (1, 3000), first
    records, not_searched = pages(broker, "t", query + "&limit=500", "newest")
    assert (len(records), not_searched) == (101, 7)  # although partition 0 is read twice
    broker.stop()


def pages_are_in_order_of_time_in_both_directions():
    broker = Broker("pages", http=True).start()
    client, dice = broker.client(), random.Random(2)
    assert client.create_topic("t", 4, KEEP)[0] == 0  # the last partition stays empty
    written = []
    for step in range(1, 91):
        partition = dice.choice((0, 0, 0, 1, 2))
        values = [b"hit" if dice.random() < 0.02 else b"v" for _ in range((150, 20, 2)[partition])]
        error, base = client.produce("t", batch(values, step * 1000), partition)
        assert error == 0
        written += [(step, partition, base + i, value) for i, value in enumerate(values)]
    for query in ("limit=7&value=hit", "limit=500&value=hit", "limit=500"):
        wanted = [one for one in written if one[3] == b"hit" or "hit" not in query]
        for start, expected in (("newest", wanted[::-1]), ("oldest", wanted), ("t45000", [one for one in wanted if one[0] >= 45])):
            seen = [(record["partition"], record["offset"]) for record in pages(broker, "t", query, start)[0]]
            assert seen == [one[1:3] for one in expected], (query, start, len(seen), len(expected))
    broker.stop()


def pages_miss_nothing_if_a_partition_is_out_of_order():
    broker = Broker("mixed", http=True).start()
    client, dice = broker.client(), random.Random(1)
    assert client.create_topic("t", 3, KEEP)[0] == 0
    for i in range(60):
        assert client.produce("t", batch([b"v"], 1000 + dice.randrange(30)), i % 3)[0] == 0
    for query in ("limit=1", "limit=7", "limit=7&value=v"):
        records = pages(broker, "t", query, "oldest")[0]
        for partition in range(3):
            assert [one["offset"] for one in records if one["partition"] == partition] == list(range(20)), query
    broker.stop()


def a_search_that_ends_in_its_first_round_says_that_it_is_out_of_order():
    broker = Broker("early", http=True).start()
    client = broker.client()
    assert client.create_topic("t", 2, KEEP)[0] == 0
    assert client.produce("t", batch([b"v" * 900_000], 1000), 0)[0] == 0 and client.produce("t", batch([b"newer"], 9000), 1)[0] == 0
    broker.cli("quotas", "set", "-u", "*", "consumer_byte_rate=1024")
    stream = broker.send("/api/v1/topics/t/records")
    assert "progress" in json.loads(stream.readline())  # the search waits between the partitions
    broker.cli("topics", "delete", "t")  # ends it as its time limit would, but sooner
    broker.cli("quotas", "set", "-u", "*", "consumer_byte_rate=100000000")
    lines = [json.loads(line) for line in stream]
    assert [line["record"]["partition"] for line in lines if "record" in line] == [0] and lines[-1]["end"]["is_in_order"] is False, lines[-1]
    broker.stop()


def json_is_found_as_the_console_shows_it():
    broker = Broker("shown", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    values = [b'{"id":31337,"to":"Z\\u00fcrich"}', b'{\n "id" : 31337,\n "to" : "Oslo"\n}', b'{"note":"a\\",b:c"}', b"id:31337"]
    assert client.produce("t", batch(values))[0] == 0
    for text, offsets in (('"id": 31337', [0, 1]), ('37, "to": "Zürich"', [0]), ('7, "to": "Oslo"}', [1]), (", b: c", []), ("id: 3", [])):
        assert [one["offset"] for one in pages(broker, "t", "value=" + quote(text), "oldest")[0]] == offsets, text
    for where in ("timestamp > 'Monday'", "offset = 'first'"):
        status, problem = broker.ask("GET", "/topics/t/records?where=" + quote(where))
        assert status == 400 and "expected a " in problem["detail"], problem
    assert len(pages(broker, "t", "where=" + quote("offset >= '2'"), "oldest")[0]) == 2
    broker.stop()


def a_missing_topic_is_told_from_a_missing_partition():
    broker = Broker("missing", http=True).start()
    assert broker.client().create_topic("t", 2, [("cleanup.policy", "compact")])[0] == 0
    for path, body, detail in (("none/records/0/0", None, "there is no topic none"), ("none/records", {}, "there is no topic none"),
                               ("t/records/2/0", None, "the topic has no partition 2; its last one is 1"),
                               ("t/records", {"partition": 2}, "the topic has no partition 2; its last one is 1")):
        status, problem = broker.ask("GET" if body is None else "POST", "/topics/" + path, body)
        assert (status, problem["code"], problem["detail"]) == (404, "UNKNOWN_TOPIC_OR_PARTITION", detail), problem
    assert broker.ask("POST", "/topics/t/records", {})[1]["detail"].startswith("Compacted topic cannot accept message without key")
    broker.stop()


run(the_newest_match_comes_first_however_deep_it_lies, pages_are_in_order_of_time_in_both_directions,
    pages_miss_nothing_if_a_partition_is_out_of_order, a_search_that_ends_in_its_first_round_says_that_it_is_out_of_order,
    json_is_found_as_the_console_shows_it, a_missing_topic_is_told_from_a_missing_partition)

"""Records and groups at /api/v1: searching, producing and deleting records, and describing and resetting groups."""
import http.client, json, random, time
from urllib.parse import quote

from tests.harness.batches import batch
from tests.harness.groups import GroupClient, encode_assignment, encode_subscription
from tests.harness.penstock import Broker, run, wait_for


def found(lines):
    assert "end" in lines[-1] and all("end" not in line for line in lines[:-1]), lines
    return [line["record"] for line in lines if "record" in line], lines[-1]["end"]


def offsets(records):
    return [(record["partition"], record["offset"]) for record in records]


def records_are_found():
    broker = Broker("found", http=True).start()
    client = broker.client()
    assert client.create_topic("t", 2)[0] == 0
    for i in range(20):
        value = b'{"n":%d,"in":{"id":"x%d"}}' % (i, i)
        assert client.produce("t", batch([value], 1000 + i), i % 2) == (0, i // 2)
    records, end = found(broker.get("/topics/t/records?limit=3"))
    assert offsets(records) == [(1, 9), (0, 9), (1, 8)] and end["reason"] == "limit"
    seen, place = offsets(records), end["resume"]
    while place:
        records, end = found(broker.get("/topics/t/records?limit=3&from=" + quote(place)))
        seen, place = seen + offsets(records), end["resume"]
    assert seen == [(i % 2, i // 2) for i in reversed(range(20))], seen

    records, end = found(broker.get("/topics/t/records?from=oldest&partition=1&limit=500"))
    assert offsets(records) == [(1, i) for i in range(10)] and (end["reason"], end["resume"]) == ("end", None)
    records, _ = found(broker.get("/topics/t/records?from=oldest&path=%24.in.id&equals=x7"))
    assert offsets(records) == [(1, 3)]
    assert offsets(found(broker.get("/topics/t/records?from=oldest&path=%24.n&equals=8"))[0]) == [(0, 4)]
    assert offsets(found(broker.get("/topics/t/records?value=x7"))[0]) == [(1, 3)]
    assert offsets(found(broker.get("/topics/t/records?match=regex&value=x1%5B3-4%5D"))[0]) == [(0, 7), (1, 6)]
    assert offsets(found(broker.get("/topics/t/records?from=t1016"))[0]) == [(0, 8), (1, 8), (0, 9), (1, 9)]
    assert offsets(found(broker.get("/topics/t/records?from=8&until=9"))[0]) == [(0, 8), (1, 8)]
    assert offsets(found(broker.get("/topics/t/records?from=oldest&until=t1001"))[0]) == [(0, 0), (1, 0)]
    assert found(broker.get("/topics/t/records?from=end"))[0] == []
    for query in ("from=x", "until=x", "limit=0", "limit=501", "match=x", "match=regex&value=(", "path=a&equals=1", "path=%24.a",
                  "max_bytes=-1", "from=at:1", "from=newest:x=1", "from=at:0=1,0=2", "from=kept:x"):
        assert broker.ask("GET", "/topics/t/records?" + query)[0] == 400, query
    assert broker.ask("GET", "/topics/t/records?partition=7")[0] == 404
    assert broker.ask("GET", "/topics/none/records")[0] == 404
    broker.stop()


def newest_first_pages_miss_nothing_with_unordered_timestamps():
    broker = Broker("times", http=True).start()
    client, dice = broker.client(), random.Random(1)
    assert client.create_topic("t", 3, [("retention.ms", "-1")])[0] == 0
    for i in range(60):
        assert client.produce("t", batch([b"v"], 1000 + dice.randrange(30)), i % 3)[0] == 0
    for query in ("limit=1", "limit=7", "limit=7&value=v"):
        seen, place = [], "newest"
        while place:
            records, end = found(broker.get("/topics/t/records?%s&from=%s" % (query, quote(place))))
            seen, place = seen + offsets(records), end["resume"]
        for partition in range(3):
            assert [offset for p, offset in seen if p == partition] == list(reversed(range(20))), (query, len(seen), seen)
    broker.stop()


def a_follower_sees_the_last_records_and_then_each_new_one_once():
    broker = Broker("follow", http=True).start()
    client = broker.client()
    assert client.create_topic("t", 2, [("retention.ms", "-1")])[0] == 0
    assert client.produce("t", batch([b"rare"] + [b"v"] * 5000, 1), 1) == (0, 0)  # further back than the first round reads
    for i in range(4):
        assert client.produce("t", batch([b"v"], 100000 + i), i % 2)[0] == 0
    for query, last in (("limit=3", [(1, 5001), (0, 1), (1, 5002)]), ("limit=3&value=rare&partition=1", [(1, 0)])):
        connection = http.client.HTTPConnection("127.0.0.1", broker.http_port, timeout=60)
        connection.request("GET", "/api/v1/topics/t/records?follow=1&" + query)
        lines = map(json.loads, connection.getresponse())
        records = (line["record"] for line in lines if "record" in line)
        assert offsets(next(records) for _ in last) == last
        partition = 1 if "partition" in query else 0
        error, base = client.produce("t", batch([b"rare"] * 4), partition)
        new, end = found(list(lines))
        assert offsets(new) == [(partition, base + i) for i in range(3)] and end["reason"] == "limit", (error, new, end)
        assert offsets(found(broker.get("/topics/t/records?from=" + quote(end["resume"])))[0]) == [(partition, base + 3)]
    broker.stop()


def a_search_over_many_partitions_resumes():
    broker = Broker("many", http=True).start()
    client, count = broker.client(), 700
    assert client.create_topic("t", count)[0] == 0 and client.create_topic("other")[0] == 0
    for partition in range(count):
        assert client.produce("t", batch([b"v"]), partition) == (0, 0)
    for first in ("newest", "oldest"):
        seen, places = [], [first]
        while places[-1]:
            records, end = found(broker.get("/topics/t/records?limit=100&from=" + quote(places[-1])))
            seen, places = seen + offsets(records), places + [end["resume"]]
        assert sorted(seen) == [(partition, 0) for partition in range(count)], (first, len(seen))
    kept = places[1]
    assert kept.startswith("kept:") and broker.ask("GET", "/topics/other/records?from=" + kept)[0] == 410
    assert found(broker.get("/topics/t/records?limit=1&from=" + kept))[0][0]["partition"] == 100
    for _ in range(16):
        broker.get("/topics/t/records?limit=1&from=oldest")
    assert broker.ask("GET", "/topics/t/records?from=" + kept)[0] == 410
    broker.stop()


def a_search_reports_damage():
    broker = Broker("damage", http=True).start()
    client, size = broker.client(), len(batch([b"v" * 5000]))
    assert client.create_topic("t", 3)[0] == 0
    for partition in [0, 1, 2] * 4:
        assert client.produce("t", batch([b"v" * 5000]), partition)[0] == 0
    for partition, position in ((0, size + 16), (1, size + 61)):  # the magic of a batch, the length of a record
        with open("%s/t-%d/%020d.log" % (broker.dir, partition, 0), "r+b") as segment:
            segment.seek(position)
            segment.write(b"\x7f")
    for first in ("oldest", "newest"):
        records, end = found(broker.get("/topics/t/records?from=" + first))
        assert end["partitions_left_out"] == 2, (first, end)
        assert [sorted(offset for p, offset in offsets(records) if p == partition) for partition in (1, 2)] == [[0, 2, 3], [0, 1, 2, 3]]
    broker.stop()


def a_changed_value_is_not_shown():
    broker = Broker("changed", http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    for value in (b"pay 100", b"pay 200", b"pay 300"):
        assert client.produce("t", batch([value]))[0] == 0
    with open("%s/t-0/%020d.log" % (broker.dir, 0), "r+b") as segment:
        segment.seek(segment.read(1000).index(b"pay 200"))
        segment.write(b"pay 900")
    records, end = found(broker.get("/topics/t/records?from=oldest"))
    assert offsets(records) == [(0, 0), (0, 2)] and end["partitions_left_out"] == 1, (records, end)
    for path in ("records/0/1", "records/0/1/value"):
        assert broker.ask("GET", "/topics/t/" + path)[0] == 503, path
    broker.stop()


def a_produced_record_is_shown_unchanged():
    broker = Broker("shown", http=True).start()
    assert broker.client().create_topic("t")[0] == 0
    markup = "<img src=x onerror=alert(1)> =1+1 日本 \u202e"
    record = {"key": {"text": markup}, "value": {"base64": "AP8="}, "time_ms": 77,
              "headers": [{"name": "h", "value": None}, {"name": "h", "value": {"text": ""}}]}
    assert broker.ask("POST", "/topics/t/records", record) == (201, {"partition": 0, "offset": 0, "time_ms": 77})
    assert broker.ask("POST", "/topics/t/records", {"value": None})[1]["offset"] == 1
    one = broker.get("/topics/t/records/0/0")
    assert one["key"] == {"text": markup, "bytes": len(markup.encode()), "cut": False}
    assert one["value"] == {"base64": "AP8=", "bytes": 2, "cut": False} and one["time_ms"] == 77
    assert [header["value"] for header in one["headers"]] == [None, {"text": "", "bytes": 0, "cut": False}]
    other = broker.get("/topics/t/records/0/1")
    assert other["value"] is None and (one["previous"], one["next"], other["previous"], other["next"]) == (None, 1, 0, None)
    assert broker.get("/topics/t/records/0/0/value") == b"\0\xff" and broker.get("/topics/t/records/0/0/headers/1") == b""
    assert broker.ask("GET", "/topics/t/records/0/1/value")[0] == 404 and broker.ask("GET", "/topics/t/records/0/2")[0] == 404
    assert broker.ask("POST", "/topics/t/records", {"partition": 5})[1]["code"] == "UNKNOWN_TOPIC_OR_PARTITION"
    for body in ({"value": "x"}, {"value": {"text": 1}}, {"value": {"base64": "?"}}, {"headers": [{}]}, {"colour": 1}, []):
        assert broker.ask("POST", "/topics/t/records", body)[0] == 400, body
    assert broker.ask("DELETE", "/topics/t/records", {"before": {"0": 1}}) == (200, {"records": 1, "partitions": [{"partition": 0, "start": 1}]})
    assert "deleted" in broker.ask("GET", "/topics/t/records/0/0")[1]["detail"]
    assert broker.ask("DELETE", "/topics/t/records", {"before": {"0": 99}})[0] == 422
    assert broker.ask("DELETE", "/topics/t/records", {})[0] == 400
    broker.stop()


def a_large_record_is_truncated():
    broker = Broker("large", ["message.max.bytes=6000000"], http=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    assert client.produce("t", batch([("é" * 2_500_000).encode()])) == (0, 0)
    records, _ = found(broker.get("/topics/t/records?max_bytes=101"))
    assert records[0]["value"] == {"text": "é" * 50, "bytes": 5_000_000, "cut": True}
    assert len(broker.get("/topics/t/records/0/0")["value"]["text"]) == 32768
    assert len(broker.get("/topics/t/records/0/0/value")) == 5_000_000
    broker.stop()


def groups_are_described_and_reset():
    broker = Broker("groups", http=True).start()
    client = broker.client()
    reader = GroupClient(broker.port)
    name = "a/b <i>"
    path = "/groups/" + quote(name, safe="")
    assert client.create_topic("t", 2)[0] == 0
    for partition in (0, 1):
        assert client.produce("t", batch([b"v"] * 10, int(time.time() * 1000) - 60000), partition) == (0, 0)
    assert broker.get("/groups") == {"total": 0, "next": None, "complete": True, "groups": []}
    assert broker.ask("GET", path)[0] == 404
    reader.find_coordinator(name)
    reader.commit(name, {("t", 0): 4, ("t", 1): 10})
    group = broker.get("/groups?sort=-lag")["groups"][0]
    assert (group["group"], group["members"], group["word"], group["lag_records"]) == (name, 0, "stopped", 6), group
    assert 60 <= group["lag_s"] < 600
    assert [(p["committed"], p["lag"]) for p in broker.get(path + "/offsets")["partitions"]] == [(4, 6), (10, 0)]

    plan = broker.ask("POST", path + "/offsets", {"to": "shift", "value": -3})[1]
    assert [(p["old"], p["new"]) for p in plan["partitions"]] == [(4, 1), (10, 7)] and plan["again"] == 6
    assert broker.get(path + "/offsets")["partitions"][0]["committed"] == 4
    done = {"to": "shift", "value": -3, "execute": True}
    assert broker.ask("POST", path + "/offsets", done)[0] == 409
    assert broker.ask("POST", path + "/offsets", {**done, "digest": plan["digest"]})[0] == 200
    assert [p["committed"] for p in broker.get(path + "/offsets")["partitions"]] == [1, 7]
    assert broker.ask("POST", path + "/offsets", {**done, "digest": plan["digest"]})[0] == 409
    for to, value, offset in (("earliest", None, 0), ("latest", None, 10), ("offset", 99, 10), ("time", 1, 0), ("shift", -99, 0)):
        plan = broker.ask("POST", path + "/offsets", {"to": to, "value": value})[1]
        assert [p["new"] for p in plan["partitions"]] == [offset, offset], (to, plan)
    plan = broker.ask("POST", path + "/offsets", {"to": "latest", "topics": {"t": [1]}})[1]
    assert [(p["partition"], p["new"]) for p in plan["partitions"]] == [(1, 10)]
    assert broker.ask("POST", path + "/offsets", {"to": "latest", "topics": {"t": [7]}})[1]["field"] == "topics"
    assert broker.ask("POST", path + "/offsets", {"to": "offset"})[1]["field"] == "value"
    assert broker.ask("POST", path + "/offsets", {"to": "there"})[1]["field"] == "to"
    plan = broker.ask("POST", path + "/offsets", {"to": "latest"})[1]
    assert client.produce("t", batch([b"v"])) == (0, 10)  # producers keep writing while the user reads the plan
    assert broker.ask("POST", path + "/offsets", {"to": "earliest", "execute": True, "digest": plan["digest"]})[0] == 409
    assert broker.ask("POST", path + "/offsets", {"to": "latest", "execute": True, "digest": plan["digest"]})[0] == 200
    assert [p["committed"] for p in broker.get(path + "/offsets")["partitions"]] == [10, 10]

    member = reader.join(name)
    refused = broker.ask("POST", path + "/offsets", {"to": "earliest"})
    assert refused[0] == 409 and refused[1]["code"] == "NON_EMPTY_GROUP", (refused, member)
    assert len(broker.get(path)["members"]) == 1
    part = encode_assignment({"t": [1]})
    reader.sync(name, member[1], member[4], {member[4]: part})
    assert [p["member"] for p in broker.get(path + "/offsets")["partitions"]] == [None, member[4]]
    assert broker.ask("DELETE", path)[0] == 409
    broker.stop()


def many_groups_are_sorted_by_lag_and_by_name():
    broker = Broker("ranks", http=True).start()
    client, reader = broker.client(), GroupClient(broker.port)
    assert client.create_topic("t")[0] == 0 and client.produce("t", batch([b"v"] * 1000)) == (0, 0)
    lags = {"g%03d" % i: i * 7 % 450 for i in range(450)}
    reader.find_coordinator("g000")
    for name, lag in lags.items():
        wait_for(lambda name=name, lag=lag: reader.commit(name, {("t", 0): 1000 - lag}) == 0, "a commit")
    for query, first in (("sort=-lag", sorted(lags, key=lags.get, reverse=True)), ("sort=name", sorted(lags)),
                         ("sort=-lag&find=g44", sorted((name for name in lags if "g44" in name), key=lags.get, reverse=True))):
        page = broker.get("/groups?limit=300&" + query)["groups"]
        assert [(one["group"], one["lag_records"]) for one in page] == [(name, lags[name]) for name in first[:300]], query
    broker.stop()


def a_topic_that_a_group_has_left_adds_no_lag():
    broker = Broker("left", ["group.initial.rebalance.delay.ms=0"], http=True).start()
    client, reader = broker.client(), GroupClient(broker.port)
    for topic in ("old", "new"):
        assert client.create_topic(topic)[0] == 0 and client.produce(topic, batch([b"v"] * 10)) == (0, 0)
    reader.find_coordinator("g")
    reader.commit("g", {("old", 0): 1, ("new", 0): 10})
    assert broker.get("/groups/g")["lag_records"] == 9
    member = reader.join("g", offers=[("range", encode_subscription(["new"]))], session=600000)
    assert reader.sync("g", member[1], member[4], {member[4]: b""})[0] == 0
    for group in (broker.get("/groups/g"), broker.get("/groups?sort=-lag")["groups"][0]):
        assert (group["word"], group["lag_records"], group["lag_s"]) == ("keeping up", 0, 0), group
    assert {p["topic"]: p["lag"] for p in broker.get("/groups/g/offsets")["partitions"]} == {"old": 9, "new": 0}
    broker.stop()


def a_partition_moves_to_another_disk():
    broker = Broker("moves", http=True)
    other = broker.dir + "-2"
    broker.settings.append("log.dirs=%s,%s" % (broker.dir, other))
    broker.start()
    assert broker.client().create_topic("t")[0] == 0
    assert broker.client().produce("t", batch([b"v"])) == (0, 0)
    place = lambda: broker.get("/topics/t/partitions")["partitions"][0]["dir"]
    to = other if place() == broker.dir else broker.dir
    assert broker.ask("POST", "/topics/t/partitions/0", {"dir": "/none"})[1]["code"] == "LOG_DIR_NOT_FOUND"
    assert broker.ask("POST", "/topics/t/partitions/7", {"dir": to})[0] == 404
    assert broker.ask("POST", "/topics/t/partitions/0", {})[0] == 400
    assert broker.ask("POST", "/topics/t/partitions/0", {"dir": to})[0] == 202
    wait_for(lambda: place() == to, "the partition to move", 60)
    assert broker.client().read_all("t") == [b"v"]
    broker.stop()


run(a_partition_moves_to_another_disk, records_are_found, a_produced_record_is_shown_unchanged, a_large_record_is_truncated,
    groups_are_described_and_reset, a_topic_that_a_group_has_left_adds_no_lag, newest_first_pages_miss_nothing_with_unordered_timestamps,
    a_follower_sees_the_last_records_and_then_each_new_one_once, a_search_over_many_partitions_resumes, a_search_reports_damage,
    a_changed_value_is_not_shown,
    many_groups_are_sorted_by_lag_and_by_name)

"""/api/v1: what operators can see and change over HTTP."""
import os, tempfile, time
from urllib.parse import quote

from tests.harness.batches import batch
from tests.harness.client import Closed, new_topic
from tests.harness.groups import by_partition, commit_request
from tests.harness.messages import ask, encode_request
from tests.harness.penstock import Broker, run, wait_for

ANY_TEXT = "\"<b>\\&"  # not a legal topic name, but a request can contain it


def refused(response, status, code=None, field=None):
    assert response[0] == status and response[1]["status"] == status and response[1]["detail"], response
    assert response[1].get("code") == code and response[1].get("field") == field, response


def topics_are_created_described_and_deleted():
    broker = Broker("topics", http=True).start()
    assert broker.get("/topics") == {"total": 0, "next": None, "hidden_internal": 0, "topics": []}
    status, made = broker.ask("POST", "/topics", {"name": "orders", "partitions": 3,
                                                  "settings": {"retention.ms": "1000s", "cleanup.policy": "compact"}})
    assert status == 201, made
    assert (made["name"], made["partitions"], made["cleanup"], made["retention_ms"]) == ("orders", 3, "compact", 1000000)
    assert broker.ask("POST", "/topics", {"name": "plain"})[1]["partitions"] == 1
    refused(broker.ask("POST", "/topics", {"name": "orders"}), 409, "TOPIC_ALREADY_EXISTS", "name")
    refused(broker.ask("POST", "/topics", {"name": ANY_TEXT}), 422, "INVALID_TOPIC_EXCEPTION", "name")
    refused(broker.ask("POST", "/topics", {"name": "x", "partitions": 0}), 422, "INVALID_PARTITIONS", "partitions")
    refused(broker.ask("POST", "/topics", {"name": "x", "settings": {"no.such": "1"}}), 422, "INVALID_CONFIG", "settings")
    for body in ("", "{", "[]", "{}", '{"name":null}', '{"name":"x","colour":"red"}', '{"name":"x"} {}', '{"name":7}'):
        refused(broker.ask("POST", "/topics", body), 400, field="colour" if "colour" in body else "name" if "7" in body else None)

    now = int(time.time() * 1000)
    assert broker.client().produce("plain", batch([b"a", b"b"], now)) == (0, 0)
    plain = broker.get("/topics/plain")
    assert plain["records_at_most"] == 2 and plain["written_ms"] == now and plain["bytes"] > 0, plain
    assert "ALTER" in plain["operations"] and plain["offline_partitions"] == 0
    assert broker.get("/topics/orders")["written_ms"] is None
    refused(broker.ask("GET", "/topics/none"), 404, "UNKNOWN_TOPIC_OR_PARTITION")
    refused(broker.ask("GET", "/topics/" + quote(ANY_TEXT, safe="")), 404, "UNKNOWN_TOPIC_OR_PARTITION")
    assert broker.ask("DELETE", "/topics/plain") == (204, None)
    assert [topic["name"] for topic in broker.get("/topics")["topics"]] == ["orders"]
    broker.stop()


def partitions_show_their_offsets_and_sizes():
    broker = Broker("partitions", http=True).start()
    client = broker.client()
    assert client.create_topic("t", 5)[0] == 0
    now = int(time.time() * 1000)
    for at in (now - 5000, now):
        assert client.produce("t", batch([b"v"] * 3, at), 1)[0] == 0
    found = broker.get("/topics/t/partitions")
    one, empty = found["partitions"][1], found["partitions"][0]
    assert found["total"] == 5 and found["next"] is None and [p["partition"] for p in found["partitions"]] == list(range(5))
    assert (one["start"], one["end"], one["last_stable"], one["online"], one["dir"]) == (0, 6, 6, True, broker.dir)
    assert (one["oldest_ms"], one["newest_ms"], one["open_transaction_ms"]) == (now - 5000, now, None)
    assert (empty["end"], empty["bytes"], empty["oldest_ms"], empty["newest_ms"]) == (0, 0, None, None)

    pages, after = [], ""
    while after is not None:
        page = broker.get("/topics/t/partitions?limit=2&after=" + after)
        pages.append([p["partition"] for p in page["partitions"]])
        after = page["next"]
    assert pages == [[0, 1], [2, 3], [4]], pages
    assert broker.ask("POST", "/topics/t/partitions", {"count": 7}) == (200, {"partitions": 7})
    assert broker.get("/topics/t/partitions")["total"] == 7
    refused(broker.ask("POST", "/topics/t/partitions", {"count": 2}), 422, "INVALID_PARTITIONS", "count")
    refused(broker.ask("POST", "/topics/t/partitions", {}), 400)
    refused(broker.ask("GET", "/topics/t/partitions?limit=0"), 400, field="limit")
    broker.stop()


def settings_are_planned_and_then_changed():
    broker = Broker("settings", ["log.retention.hours=24"], http=True).start()
    client = broker.client()
    assert client.create_topic("t", 1, [("segment.bytes", "1048576")])[0] == 0
    for _ in range(3):
        assert client.produce("t", batch([b"v" * 900000], int(time.time() * 1000) - 3600000))[0] == 0

    def setting(name, path="/topics/t/settings"):
        return next(one for one in broker.get(path)["settings"] if one["name"] == name)

    before = setting("retention.ms")
    assert (before["value"], before["source"], before["unit"], before["type"]) == ("86400000", "broker", "ms", "number"), before
    assert before["text"] and not before["sensitive"] and not before["read_only"]
    plan = {"set": {"retention.ms": "1000"}}
    assert setting("penstock.ttl.ms")["default"] == "-1"
    status, planned = broker.ask("PATCH", "/topics/t/settings", plan)
    assert status == 200 and planned["settings"][0]["value"] == "1000" and planned["settings"][0]["source"] == "topic"
    assert planned["warnings"] == ["retention.ms=1000 lets the next cleanup delete about 3 records of t: that is all of them"], planned["warnings"]
    assert setting("retention.ms") == before  # it was only a dry run
    status, done = broker.ask("PATCH", "/topics/t/settings", dict(plan, execute=True))
    assert status == 200 and done["settings"] == [setting("retention.ms")], done
    assert (setting("retention.ms")["value"], setting("retention.ms")["default"]) == ("1000", "86400000")
    planned = broker.ask("PATCH", "/topics/t/settings", {"set": {"retention.ms": "1h30m", "retention.bytes": "1.5GB"}})[1]
    assert [one["value"] for one in planned["settings"]] == ["5400000", "1500000000"], planned
    refused(broker.ask("PATCH", "/topics/t/settings", {"set": {"retention.ms": "7GB"}}), 422, "INVALID_CONFIG", "retention.ms")
    status, planned = broker.ask("PATCH", "/topics/t/settings", {"reset": ["retention.ms"]})
    assert (planned["settings"][0]["value"], planned["settings"][0]["source"]) == ("86400000", "broker"), planned
    assert broker.ask("PATCH", "/topics/t/settings", {"reset": ["retention.ms"], "execute": True})[0] == 200
    assert setting("retention.ms") == before
    for change in ({"set": {"retention.ms": "soon"}}, {"set": {"segment.bytes": "2000000", "retention.ms": "x"}}):
        refused(broker.ask("PATCH", "/topics/t/settings", change), 422, "INVALID_CONFIG", "retention.ms")
    for change, field in (({}, None), ({"set": {"retention.ms": None}}, "retention.ms"), ({"reset": [None]}, "reset"), ({"set": {"a": {}}}, "a"),
                          ({"execute": 1}, "execute")):
        refused(broker.ask("PATCH", "/topics/t/settings", change), 400, field=field)
    refused(broker.ask("GET", "/topics/none/settings"), 404, "UNKNOWN_TOPIC_OR_PARTITION")

    ours = setting("num.partitions", "/settings")
    assert (ours["value"], ours["source"], ours["dynamic"]) == ("1", "default", not ours["read_only"])
    assert setting("log.retention.hours", "/settings")["source"] == "file"
    assert client.create_topic("own", 1, [("retention.ms", "-1")])[0] == 0 and client.produce("own", batch([b"v" * 900000], 1))[0] == 0
    assert broker.ask("PATCH", "/settings", {"set": {"log.retention.ms": "1000"}})[1]["warnings"] == [
        "log.retention.ms=1000 lets the next cleanup delete about 3 records of t: that is all of them"]
    change = {"set": {"log.retention.ms": "5000000"}, "execute": True}
    status, done = broker.ask("PATCH", "/settings", change)
    assert status == 200 and done["settings"][0]["source"] == "dynamic", done
    assert setting("retention.ms")["value"] == "5000000"
    planned = broker.ask("PATCH", "/settings", {"reset": ["log.retention.ms"]})[1]  # falls back to 24 hours, not 24 ms
    assert (planned["settings"][0]["value"], planned["settings"][0]["default"], planned["warnings"]) == ("86400000", "86400000", []), planned
    assert broker.ask("PATCH", "/settings", {"reset": ["log.retention.ms"], "execute": True})[0] == 200
    assert setting("retention.ms")["value"] == "86400000"
    refused(broker.ask("PATCH", "/settings", {"set": {"log.dirs": "/"}}), 422, "INVALID_REQUEST", "log.dirs")
    broker.stop()


def a_standalone_broker_is_a_healthy_cluster():
    broker = Broker("alone", ["node.id=7", "broker.rack=r1"], http=True).start()
    client = broker.client()
    assert client.create_topic("t", 3)[0] == 0 and client.produce("t", batch([b"v" * 100]), 1)[0] == 0
    found = broker.get("/cluster")
    assert (found["node_id"], found["alone"], found["partitions"]) == (7, True, 3), found
    assert found["no_leader"] == found["under_replicated"] == found["reassigned"] == 0
    (node,) = found["brokers"]
    assert (node["id"], node["state"], node["rack"], node["leads"], node["replicas"]) == (7, "online", "r1", 3, 3), node
    assert node["address"] == "127.0.0.1:%d" % broker.port and node["bytes"] > 100
    assert broker.get("/cluster/controllers") == {"answered": True, "controllers": [{"id": 7, "state": "active", "behind": 0}]}
    assert broker.get("/cluster/partitions") == {"total": 0, "next": None, "partitions": []}
    refused(broker.ask("GET", "/cluster/partitions?after=x"), 400, field="after")
    partition = broker.get("/topics/t/partitions")["partitions"][1]
    assert (partition["leader"], partition["isr"], partition["adding"], partition["removing"]) == (7, [7], [], [])
    assert partition["replicas"] == [{"broker": 7, "state": "leader", "lag": None, "caught_up_ms": None}]
    overview = broker.get("/overview")
    assert overview["alone"] and [finding["level"] for finding in overview["health"]] == ["ok"], overview
    broker.stop()


def the_overview_reports_health():
    broker = Broker("overview", http=True).start()
    found = broker.get("/overview")
    assert [one["level"] for one in found["health"]] == ["ok"] and found["topics"] == 0 and len(found["first_steps"]) == 3
    assert (found["node_id"], found["user"], found["can_write"], found["shows_records"]) == (1, None, True, True)
    assert found["started_ms"] <= found["now_ms"] and found["disk"]["free_bytes"] > 0
    client = broker.client()
    assert client.create_topic("t", 3)[0] == 0
    assert client.produce("t", batch([b"v" * 1000]))[0] == 0
    found = broker.get("/overview")
    assert (found["topics"], found["partitions"], found["offline_partitions"]) == (1, 3, 0) and found["bytes"] > 1000
    assert "first_steps" not in found

    directory, = broker.get("/dirs")["dirs"]
    assert (directory["path"], directory["online"], directory["reason"]) == (broker.dir, True, None)
    assert directory["topics"] == [{"name": "t", "bytes": found["bytes"]}] and directory["used_bytes"] == found["bytes"]

    refused(broker.ask("GET", "/series?names=records,colours"), 400, field="names")
    names = "lag:a%22,b&names=lag:none&names=records,connections,written_bytes,read_bytes,requests,busy,log_bytes"
    assert broker.get("/series") == {"series": {}, "step_s": 10, "from_ms": None}

    def commit():
        ask(client, "FindCoordinator", 0, {"key": 'a",b'})  # creates __consumer_offsets
        response = ask(client, "OffsetCommit", 2, commit_request('a",b', {("t", 0): 0}, None))
        return by_partition(response)["t", 0]["errorCode"] == 0

    wait_for(commit, "the coordinator")
    series = wait_for(lambda: [one for one in [broker.get("/series?names=" + names + "&minutes=1")]
                               if one["series"]["connections"]], "a step of ten seconds")[0]
    assert series["series"]["connections"] == [1] and series["series"]["records"][0] > 0, series
    assert series["series"]["log_bytes"][0] > 0, series
    assert series["series"]["written_bytes"][0] > 100 and series["series"]["requests"][0] > 0.1, series
    assert 0 < series["series"]["busy"][0] < 1 and series["series"]["read_bytes"][0] > 1, series
    assert (series["series"]["lag:a\",b"][-1], series["series"]["lag:none"][-1]) == (1, None), series
    assert broker.get("/overview")["groups"] == 1
    assert series["from_ms"] >= found["started_ms"]
    assert broker.get("/topics/t")["records_per_s"] > 0
    broker.stop()


def ten_thousand_topics_are_paged():
    broker = Broker("many", http=True)
    with tempfile.TemporaryDirectory(dir="/dev/shm" if os.path.isdir("/dev/shm") else None) as memory:
        broker.dir = memory  # creating so many files takes a minute on a disk
        read_ten_thousand_topics(broker.start())


def read_ten_thousand_topics(broker):
    client = broker.client(300)
    names = ["Topic-%04d" % at for at in range(10000)]
    for start in range(0, len(names), 1000):
        topics = [new_topic(name) for name in names[start:start + 1000]]
        assert len(ask(client, "CreateTopics", 2, {"timeoutMs": 300000, "topics": topics})["topics"]) == 1000
    largest = ["Topic-%04d" % at for at in (7, 4444, 9999)]
    for at, name in enumerate(largest):
        assert client.produce(name, batch([b"v"] * (at + 1)))[0] == 0

    def pages(query):
        found, after = [], None
        while True:
            page = broker.get("/topics?" + query + ("&after=" + quote(after, safe="") if after else ""))
            found += [topic["name"] for topic in page["topics"]]
            after = page["next"]
            if after is None:
                return found, page["total"]

    assert pages("limit=1000") == (names, 10000)
    assert pages("find=pic-12&limit=7") == ([name for name in names if "ic-12" in name], 100)
    for order in ("-records", "-bytes"):
        found, total = pages("limit=1000&sort=" + order)
        assert found == largest[::-1] + [name for name in names if name not in largest] and total == 10000, found[:10]
    assert len(broker.get("/topics")["topics"]) == 100
    for query, field in (("limit=1001", "limit"), ("sort=size", "sort"), ("sort=-bytes&after=x", "after")):
        refused(broker.ask("GET", "/topics?" + query), 400, field=field)
    broker.stop()


def connections_are_listed_and_closed():
    broker = Broker("connections", ["num.network.threads=2"], http=True).start()
    clients = [broker.client() for _ in range(5)]
    for at, client in enumerate(clients):
        client.send_raw(client.frame(18, 0, b"", client="worker <%d>" % at))
        client.receive()
    request = encode_request("ApiVersions", 3, {"clientSoftwareName": "java", "clientSoftwareVersion": "4.3"})
    clients[0].send_raw(clients[0].frame(*request, client="worker <0>"))
    clients[0].receive()

    def listed(limit=100):
        found, after = [], ""
        while after is not None:
            page = broker.get("/connections?limit=%d&after=%s" % (limit, after))
            assert page["total"] == len(clients) and len(page["connections"]) <= limit, page
            found += page["connections"]
            after = page["next"]
        return found

    found = listed()
    assert sorted(one["client_id"] for one in found) == ["worker <%d>" % at for at in range(5)], found
    assert [one["id"] for one in listed(2)] == [one["id"] for one in found]
    first = next(one for one in found if one["client_id"] == "worker <0>")
    assert first["address"] == "%s:%d" % clients[0].socket.getsockname() and first["listener"] == "PLAINTEXT"
    assert (first["software"], first["version"], first["requests"], first["user"]) == ("java", "4.3", 2, None), first
    assert first["received_bytes"] > 50 and first["sent_bytes"] > 100 and first["waiting_bytes"] == 0
    for text, total in (("WORKER", 5), ("<0>", 1), ("java", 1), (first["address"], 1), ("nobody", 0)):
        page = broker.get("/connections?limit=3&find=" + quote(text))
        rest = broker.get("/connections?find=%s&after=%s" % (quote(text), page["next"]))["connections"] if page["next"] else []
        assert page["total"] == len(page["connections"] + rest) == total, (text, page)
    assert broker.ask("DELETE", "/connections/" + first["id"]) == (204, None)
    try:
        clients.pop(0).receive()
        raise AssertionError("the connection goes on")
    except Closed:
        pass
    assert wait_for(lambda: broker.get("/connections")["total"] == 4, "the end of the connection")
    assert first["id"] not in [one["id"] for one in listed()]
    for name in (first["id"], "99-1", "0-0", "x", "-1--1"):
        refused(broker.ask("DELETE", "/connections/" + name), 404)
    assert all(client.api_versions() for client in clients)  # the id of a closed connection closes no other
    refused(broker.ask("GET", "/connections?after=x"), 400, field="after")
    broker.stop()


run(connections_are_listed_and_closed, a_standalone_broker_is_a_healthy_cluster,
    the_overview_reports_health, ten_thousand_topics_are_paged, topics_are_created_described_and_deleted,
    partitions_show_their_offsets_and_sizes, settings_are_planned_and_then_changed)

"""The search, the JSON API and `penstock consume` decode records, and show the bytes and the reason if they cannot."""
import base64, csv, io, json, os, ssl, struct, subprocess, threading, uuid
from urllib.parse import quote, urlencode

from tests.harness.batches import varint
from tests.harness.mock_registry import PATIENT, MockRegistry, avro_text, framed, spaced_batch
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

PASSWORD = "pa:ss/w@rd"
LOGIN = "Basic " + base64.b64encode(b"reader:" + PASSWORD.encode()).decode()
ADDRESS = '{"type":"record","name":"shop.Address","fields":[{"name":"city","type":"string"}]}'
ORDER = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": [
    {"name": "id", "type": "long"}, {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["NEW", "PAID"]}},
    {"name": "total", "type": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}},
    {"name": "to", "type": ["null", "Address"]}]})
TIME_MS = 1714568400000


def order(number: int, state: int, cents: int, city: str | None) -> bytes:
    return varint(number) + varint(state) + varint(4) + struct.pack(">i", cents) + (b"\2" + avro_text(city) if city else b"\0")


def fill(target: Broker, topic: str, records: list[tuple]) -> None:
    client = target.client()
    assert client.create_topic(topic)[0] == 0 and client.produce(topic, spaced_batch(records, TIME_MS)) == (0, 0)


def search(topic: str = "orders", at: Broker | None = None, **query: object) -> tuple[list[dict], dict]:
    lines = (at or broker).get("/topics/%s/records?%s" % (topic, urlencode({"from": "oldest", **query})))
    return [line["record"] for line in lines if "record" in line], lines[-1]["end"]


def offsets(topic: str = "orders", **query: object) -> list[int]:
    return [record["offset"] for record in search(topic, **query)[0]]


def shown(part: dict) -> str | None:
    return part["decoded"]["json"] if "decoded" in part else part.get("problem")


def consume(topic: str, *flags: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), "consume", topic, "-b", "127.0.0.1:%d" % broker.port, "-o", "beginning", "-e",
                           "-X", PATIENT, *flags], capture_output=True, timeout=120, encoding="utf-8", errors="replace")


def export(topic: str, **query: object) -> str:
    response = broker.send("/api/v1/topics/%s/records?%s" % (topic, urlencode(query)))
    assert response.status == 200 and response.headers["Content-Disposition"] == 'attachment; filename="%s.%s"' % (topic, query["export"])
    return response.read().decode("utf-8-sig")


def the_registry_is_asked_once_for_each_schema() -> None:
    assert registry.requests == []
    assert [shown(record["value"]) for record in search()[0][:6]] == VALUES
    assert search(**{"from": "newest"})[0] == search()[0][::-1]
    by_id, address = "/schemas/ids/%d?subject=orders-value", "/subjects/shop%2Faddress/versions/1?deleted=true"
    assert [path for path in registry.requests if "/99" not in path] == [
        by_id % 2, address, "/schemas/guids/" + guid, address, by_id % 3, by_id % 4], registry.requests


def what_cannot_be_decoded_keeps_its_bytes_and_gets_a_reason() -> None:
    records, end = search()
    assert [shown(record["value"]) for record in records[6:8]] == [
        "schema 99: the registry does not have it", "the data does not match schema 2: it ends in the middle of a value"]
    assert base64.b64decode(records[6]["value"]["base64"]) == RECORDS[6][1]
    assert (len(records), end["reason"]) == (len(RECORDS), "end")
    assert shown(search(value_format="protobuf")[0][0]["value"]) == "schema 2: its format is avro"
    assert shown(search(key_format="uuid")[0][0]["key"]) == "not a UUID: it has 8 bytes instead of 16"
    assert "decoded" not in search(value_format="raw")[0][0]["value"]


def responses_match_the_description() -> None:
    description = Description(broker.get("/openapi.json"))
    record = broker.get("/topics/orders/records/0/0?fields=total,to.street")
    assert record["value"]["decoded"] == {"format": "avro", "type": "shop.Order", "json": VALUES[0], "cut": False}
    assert record["key"]["decoded"] == {"format": "int64", "guessed": True, "json": "41", "cut": False}
    assert record["fields"] == [{"json": "10.50", "cut": False}, None]
    for one in [record, *search(fields="id")[0]]:
        description.check(one, {"$ref": "#/components/schemas/Record"})
    assert search(max_bytes=52)[0][0]["value"]["decoded"]["json"] == VALUES[0][:VALUES[0].index("ü")]


def filters_see_the_decoded_record() -> None:
    for query, expected in (({"value": "Zürich"}, [0]), ({"value": "PAID"}, [1, 2]), ({"value": "10.5"}, [0]), ({"key": "42"}, [1]),
                            ({"value": '"city":"Oslo"'}, [2]), ({"value": r'"total":-\d', "match": "regex"}, [2]),
                            ({"path": "$.to.city", "equals": "Oslo"}, [2]),
                            ({"where": "total > 10.4 and not state = 'NEW'"}, [1]),
                            ({"where": "(id = 1 or id >= 9007199254740993) and header.trace.id exists"}, [1]),
                            ({"where": "key = 41 or tags[*] = 'b' or offset = 7"}, [0, 3, 7]),
                            ({"where": "id exists", "until": "t%d" % (TIME_MS + 1)}, [0, 1])):
        assert offsets(**query) == expected, (query, offsets(**query))
    assert search(where="total < 0")[1]["records_not_searched"] == 3  # two cannot be decoded, and one is not JSON
    assert [search(where=where)[1]["absent_field"] for where in ("total < 0", "total < 0 or totl < 0")] == [None, "totl"]
    assert search(value="PAID")[1]["records_not_searched"] == 2
    for query in ({"where": "total >"}, {"fields": "a[?]"}, {"key_format": "xml"}, {"export": "xls"}, {"export": "csv", "follow": 1},
                  {"export": "csv", "from": "newest"}):
        assert broker.ask("GET", "/topics/orders/records?" + urlencode(query))[0] == 400, query


def exports_keep_text_as_text() -> None:
    texts = ["=cmd|' /C calc'!A0", "+1", "-1", "@SUM(A1)", "  =1", "\t=1", 'a "b",\r\nc', "Grüße"]
    fill(broker, "texts", [(text.encode(), json.dumps({"n": -1, "t": text}, indent=1).encode(), {"h": text.encode()}) for text in texts] +
         [(b"\xfb\xff\xfe", None)])
    rows = list(csv.DictReader(io.StringIO(export("texts", export="csv", fields="n,t"), newline="")))
    safe = ["'" + text for text in texts[:6]] + texts[6:]
    assert [(row["key"], row["t"], row["n"]) for row in rows] == [(text, text, "-1") for text in safe] + [("base64:+//+", "", "")]
    assert (rows[1]["time"], json.loads(rows[6]["headers"])) == ("2024-05-01T13:00:00.001Z", ["h", texts[6]])
    lines = export("texts", export="jsonl").split("\n")[:-1]
    assert [json.loads(line)["value"] for line in lines] == [{"n": -1, "t": text} for text in texts] + [None]
    raw = export("orders", export="jsonl", key_format="raw", value_format="raw")
    assert broker.client().create_topic("copy")[0] == 0
    broker.cli("produce", "-J", "-t", "copy", stdin=raw)
    assert export("copy", export="jsonl", key_format="raw", value_format="raw") == raw


def an_incomplete_export_says_so() -> None:
    first, last = [json.loads(line) for line in export("orders", export="jsonl", limit=1).splitlines()]
    assert first["value"]["to"] == {"city": "Zürich"} and last == {"incomplete": "the export stopped early (limit), and from=at:0=1 continues it"}
    rows = list(csv.DictReader(io.StringIO(export("orders", export="csv", where="id = 1"))))
    assert [(row["partition"], row["note"]) for row in rows] == [("0", "key: guessed to be int64"),
                                                                 ("incomplete", "records that the filter could not test: 3")]


def large_results_and_lookalike_ids_lose_no_record() -> None:
    """Both end a piece in the middle of its batch."""
    wide = registry.add(json.dumps({"type": "array", "items": {"type": "enum", "name": "E", "symbols": ["x" * 500]}}))["id"]
    fill(broker, "wide", [(struct.pack(">q", (1000 + i) << 24), framed(wide, varint(200) + bytes(201))) for i in range(100)])
    before = len(registry.requests)
    lines = [json.loads(line) for line in export("wide", export="jsonl").splitlines()]
    assert [(line["offset"], line["key"], len(line["value"])) for line in lines] == [(i, (1000 + i) << 24, 200) for i in range(100)]
    assert sum("subject=" in path for path in registry.requests[before:]) <= 2 * 32 + 1


def internal_topics_are_decoded() -> None:
    broker.cli("consume", "-G", "billing", "-o", "beginning", "-c", "1", "texts")
    found, _ = search("__consumer_offsets", where="key.type = 'OffsetCommitKey' and key.data.group = 'billing'", fields="data.offset")
    assert found[-1]["fields"][0]["json"] == "1"
    assert '"data":{"group":"billing","topic":"texts","partition":0}' in consume("__consumer_offsets", "-s", "auto", "-f", "%k\\n").stdout


def the_command_line_has_the_flags_of_kcat() -> None:
    url = registry.url.replace("//", "//reader:%s@" % quote(PASSWORD, safe=""))
    done = consume("orders", "-s", "value=avro", "-s", "key=>q", "-r", url, "-K", " ", "-c", "2")
    assert (done.returncode, done.stdout.splitlines(), done.stderr) == (0, ["41 " + VALUES[0], "42 " + VALUES[1]], ""), done
    assert consume("orders", "-s", "key=i <Hbc$", "-f", "%k", "-c", "1").stdout == "0 00)"
    settings = os.path.join(TMP, "client.properties")
    with open(settings, "w") as file:
        file.write("schema.registry.url=%s\nbasic.auth.user.info=reader:%s\n" % (registry.url, PASSWORD))
    done = consume("orders", "-s", "auto", "-F", settings, "-J")
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    assert [line["payload"] for line in lines[:6]] == [json.loads(value) for value in VALUES]
    assert (lines[0]["value_schema_id"], lines[2]["value_schema_guid"], lines[8]["payload"]) == (2, guid, "plain")
    assert lines[6]["payload_error"] == "schema 99: the registry does not have it" and done.returncode == 1
    assert base64.b64decode(lines[7]["payload_base64"]) == RECORDS[7][1] and "offset 7: the value is printed as it is" in done.stderr
    done = consume("orders", "-r", registry.url.replace("//", "//reader:wrong-password@"), "-c", "1")
    assert "HTTP status 401" in done.stderr and "wrong-password" not in done.stderr
    for flags, message in ((["-s", "value=xml"], "expected auto"), (["-r", "u:hunter2@host"], "expected http://"),
                           (["-r", registry.url, "-X", "schema.registry.timeout.ms=0"], "expected a time from 1ms to 1h")):
        done = consume("orders", *flags)
        assert done.returncode == 2 and message in done.stderr and "hunter2" not in done.stderr, done


def a_saved_login_goes_only_to_its_own_registry() -> None:
    other, settings = MockRegistry(LOGIN), os.path.join(TMP, "saved.properties")
    login = "basic.auth.user.info=reader:" + PASSWORD
    with open(settings, "w") as file:
        file.write("%s\nschema.registry.url=%s\n" % (login, registry.url))
    for flags, message in ((["-r", other.url], "status 401"), (["-X", "schema.registry.url=" + other.url], "status 401"),
                           (["-X", login, "-r", other.url], "does not have it")):
        assert message in consume("orders", "-s", "auto", "-c", "1", "-F", settings, *flags).stderr, flags
    assert consume("orders", "-c", "1", "-F", settings, "-r", registry.url).returncode == 0


def searches_and_deletions_go_on_during_a_lookup() -> None:
    """The lookups last until the registry opens, so whatever waits for them fails by its own timeout."""
    fill(broker, "slow", [(None, framed(registry.add('"string"')["id"], avro_text("late")))])
    registry.is_open.clear()
    before, results = len(registry.requests), []
    waiters = [threading.Thread(target=lambda: results.append(search("slow")), daemon=True) for _ in range(3)]  # more than there are turns
    for waiter in waiters:
        waiter.start()
    wait_for(lambda: len(registry.requests) >= before + 3, "the lookups", 60)
    assert offsets("texts", limit=1) == [0] and broker.client().delete_topic("slow") == 0
    assert results == []
    registry.is_open.set()
    for waiter in waiters:
        waiter.join()
    assert [(records, end["reason"]) for records, end in results] == [([], "deleted")] * 3, results


def a_silent_registry_times_out() -> None:
    silent = MockRegistry()
    silent.is_open.clear()
    settings = ["schema.registry.url=" + silent.url, "schema.registry.timeout.ms=20"]
    hasty = Broker("hasty", settings, http=True).start()
    fill(hasty, "t", RECORDS[:1])
    assert "cannot be reached" in shown(search("t", hasty)[0][0]["value"])
    assert "cannot be reached" in consume("orders", "-s", "value=avro", "-c", "1", "-X", settings[0], "-X", settings[1]).stderr
    hasty.stop()
    silent.stop()


def a_registry_that_is_down_does_not_end_the_listing() -> None:
    fill(broker, "down", [(None, framed(5000 + i, b"\2a")) for i in range(50)] + [RECORDS[0]])
    broker.get("/topics/down/records/0/50")  # schemas are cached for each topic
    registry.stop()
    records, end = search("down", limit=100)
    assert shown(records[49]["value"]).startswith("schema 5049: the registry cannot be reached: ")
    assert shown(records[50]["value"]) == VALUES[0] and end["reason"] == "end"
    assert "cannot be reached" in broker.get("/topics/down/records/0/0")["value"]["problem"]


def the_password_is_never_shown() -> None:
    assert PASSWORD not in broker.text() + json.dumps(broker.get("/settings"))
    for setting, message in (("url=http://u:hunter2@127.0.0.1", "move the user and the password"), ("url=127.0.0.1:8081", "expected http://"),
                             ("basic.auth.user.info=hunter2", "expected USER:PASSWORD")):
        done = subprocess.run(Broker("refused", ["schema.registry." + setting]).command() + ["--check-config"], capture_output=True, text=True)
        assert done.returncode != 0 and message in done.stderr and "hunter2" not in done.stdout + done.stderr, done


def tls_verifies_both_sides() -> None:
    files = {name: os.path.join(TMP, name + ".pem") for name in ("key", "certificate", "both")}
    subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=registry", "-addext",
                    "subjectAltName=IP:127.0.0.1", "-keyout", files["key"], "-out", files["certificate"]], check=True, capture_output=True)
    with open(files["both"], "w") as both, open(files["key"]) as key, open(files["certificate"]) as certificate:
        both.write(key.read() + certificate.read())
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=files["certificate"])
    context.load_cert_chain(files["both"])
    context.verify_mode = ssl.CERT_REQUIRED
    secure, gone = MockRegistry("Bearer t0ken", context), MockRegistry()
    gone.stop()
    settings = ["schema.registry.url=%s,%s" % (gone.url, secure.url), "schema.registry.bearer.auth.token=t0ken",
                "schema.registry.ssl.keystore.location=" + files["both"], "schema.registry.ssl.truststore.location=" + files["certificate"]]
    other = Broker("tls", [*settings, PATIENT], http=True).start()
    records = [(None, framed(secure.add('"string"')["id"], avro_text("secret")))]
    fill(other, "t", records)
    wait_for(lambda: shown(search("t", other)[0][0]["value"]) == '"secret"', "the schema", 60)
    other.stop()
    fill(broker, "tls", records)
    before = len(secure.requests)
    done = consume("tls", "-s", "avro", *[word for setting in settings[:3] for word in ("-X", setting)])
    assert "cannot be reached" in done.stderr and len(secure.requests) == before, done


def hidden_records_are_not_decoded_or_exported() -> None:
    hidden = Broker("hidden", ["penstock.http.records=false"], http=True).start()
    fill(hidden, "t", [(struct.pack(">q", 1), b'{"a":1}')])
    record = search("t", hidden, fields="a")[0][0]
    assert record["key"] == {"bytes": 8, "cut": True} and "fields" not in record
    assert [hidden.ask("GET", "/topics/t/records?" + query)[0] for query in ("export=csv", "where=a=1")] == [403, 403]
    hidden.stop()


registry = MockRegistry(LOGIN)
registry.add(ADDRESS, subject="shop/address")
guid = registry.add(ORDER, references=[{"name": "shop.Address", "subject": "shop/address", "version": 1}])["guid"]
registry.add('syntax = "proto3"; message Other {} message Item { string sku = 1; repeated string tags = 2; }', "PROTOBUF")
registry.add('{"type":"object"}', "JSON")
RECORDS = [(struct.pack(">q", 41), framed(2, order(1, 0, 1050, "Zürich"))),
           (struct.pack(">q", 42), framed(2, order(2**53 + 1, 1, 99900, None)), {"trace.id": b"abc"}),
           (None, order(3, 1, -5, "Oslo"), {"__value_schema_id": b"\1" + uuid.UUID(guid).bytes}),
           (b"k", framed(3, b"\2\2\n\1A\x12\1a\x12\1b")), (b"k", framed(4, b'{"n": 1}')), (b"k", b"\x81\xa1n\x92\1\xc0"),
           (b"k", framed(99, b"\2a")), (b"k", framed(2, b"\x80\x80")), (b"k", b"plain")]
VALUES = ['{"id":1,"state":"NEW","total":10.50,"to":{"city":"Zürich"}}', '{"id":9007199254740993,"state":"PAID","total":999.00,"to":null}',
          '{"id":3,"state":"PAID","total":-0.05,"to":{"city":"Oslo"}}', '{"sku":"A","tags":["a","b"]}', '{"n": 1}', '{"n":[1,null]}']
broker = Broker("decoding", ["schema.registry.url=%s/" % registry.url, "schema.registry.basic.auth.user.info=reader:" + PASSWORD, PATIENT,
                             "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"], http=True).start()
fill(broker, "orders", RECORDS)
run(the_registry_is_asked_once_for_each_schema, what_cannot_be_decoded_keeps_its_bytes_and_gets_a_reason, responses_match_the_description,
    filters_see_the_decoded_record, exports_keep_text_as_text, an_incomplete_export_says_so, large_results_and_lookalike_ids_lose_no_record,
    internal_topics_are_decoded, the_command_line_has_the_flags_of_kcat, searches_and_deletions_go_on_during_a_lookup,
    a_silent_registry_times_out, a_saved_login_goes_only_to_its_own_registry, a_registry_that_is_down_does_not_end_the_listing,
    the_password_is_never_shown, tls_verifies_both_sides, hidden_records_are_not_decoded_or_exported)
broker.stop()

#!/usr/bin/env -S PYTHONPATH=. python3
"""Measures the broker's CPU time for searches of Avro and of JSON, and what a search leaves in the page cache.

  tests/bench/decoding.py              2 minutes; the tables go to standard output
  tests/bench/decoding.py --record     and into tests/bench/DETAILS.md
  tests/bench/decoding.py --latency    1 minute; the latency of producers during a search instead, which needs an idle machine
  tests/bench/decoding.py --quick      a smoke test; the figures are meaningless"""
import argparse, datetime, glob, json, os, random, struct, sys, time, urllib.request
from urllib.parse import urlencode

from tests import ROOT
from tests.bench.console import Failed, Searches, WatchedPenstock, cached_mb, penstock, produce_p99
from tests.bench.shared.brokers import BENCH, Clock, Conditions, Unavailable, evict
from tests.bench.shared.tables import estimate, median, record, spread, table
from tests.harness.batches import varint
from tests.harness.client import Client
from tests.harness.mock_registry import MockRegistry, avro_text, framed, spaced_batch

BATCH_RECORDS, BATCHES = 500, 20
STATES = ["NEW", "PAID", "SHIPPED"]
CITIES = ["Oslo", "Zürich", "San Francisco", "Kyoto", "Buenos Aires"]
SEARCHES = {"a word": {"value": "Reykjavik"}, "digits": {"value": "98765432109"}, "a date": {"value": "2031-05-01"},
            "a filter on two fields": {"where": "total > 100 and customer.city = 'Reykjavik'"}}


def avro_record(name: str, **fields: object) -> dict:
    return {"type": "record", "name": name, "fields": [{"name": field, "type": kind} for field, kind in fields.items()]}


SCHEMA = avro_record("Order", id="long", reference="string", state={"type": "enum", "name": "State", "symbols": STATES}, total="double",
                     placed={"type": "long", "logicalType": "timestamp-millis"}, customer=avro_record("Customer", email="string", city="string"),
                     items={"type": "array", "items": avro_record("Item", sku="string", quantity="int")}, note=["null", "string"])


def order(chance: random.Random) -> dict[str, bytes]:
    """Returns one order in both formats."""
    number, state, total, ms = chance.randrange(10 ** 9), chance.randrange(3), chance.randrange(10 ** 5) / 100, 1714568400000 + chance.randrange(10 ** 9)
    reference, note = chance.randbytes(12).hex(), chance.choice([None, None, "Please leave the parcel with the neighbour."])
    customer = {"email": "customer%d@example.com" % chance.randrange(10 ** 6), "city": chance.choice(CITIES)}
    items = [{"sku": "SKU-%d" % chance.randrange(10 ** 5), "quantity": chance.randint(1, 9)} for _ in range(chance.randint(1, 3))]
    placed = datetime.datetime.fromtimestamp(ms / 1000, datetime.timezone.utc).isoformat(timespec="milliseconds").replace("+00:00", "Z")
    text = json.dumps({"id": number, "reference": reference, "state": STATES[state], "total": total, "placed": placed, "customer": customer,
                       "items": items, "note": note}, separators=(",", ":"), ensure_ascii=False)
    binary = [varint(number), avro_text(reference), varint(state), struct.pack("<d", total), varint(ms), *map(avro_text, customer.values()),
        varint(len(items)),
              *[avro_text(item["sku"]) + varint(item["quantity"]) for item in items], b"\0", b"\2" + avro_text(note) if note else b"\0"]
    return {"json": text.encode(), "avro": framed(1, b"".join(binary))}


def fill(broker: WatchedPenstock, topic: str, total_bytes: float) -> tuple[int, int]:
    """Repeats a few batches. Returns the records and the bytes."""
    chance, client = random.Random(1), Client(broker.port)
    batches = [spaced_batch([(None, order(chance)[topic]) for _ in range(BATCH_RECORDS)]) for _ in range(BATCHES)]
    rounds = max(1, round(total_bytes / sum(map(len, batches))))
    for batch in batches * rounds:
        if client.produce(topic, batch)[0] != 0:
            raise Failed("the broker refused a batch")
    client.close()
    return rounds * BATCHES * BATCH_RECORDS, rounds * sum(map(len, batches))


def search(broker: WatchedPenstock, topic: str, query: dict[str, object]) -> list[dict]:
    url = "http://127.0.0.1:%d/api/v1/topics/%s/records?%s" % (broker.http_port, topic, urlencode({"from": "oldest", **query}))
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=120) as response:
        return [json.loads(line) for line in response]


def search_seconds(broker: WatchedPenstock, topic: str, query: dict[str, object]) -> float:
    clock = Clock(broker.process.pid)
    end = search(broker, topic, query)[-1]["end"]
    if (end["reason"], end["found"], end["records_not_searched"]) != ("end", 0, 0):
        raise Failed("the search did not test every record: %s" % end)
    return clock.seconds()


def cold_table(options: argparse.Namespace, broker: WatchedPenstock) -> str:
    """Searches a topic that is only on the disk."""
    segments, costs, left = glob.glob(os.path.join(broker.folder, "json-0", "*.log")), [], []
    size_bytes = sum(map(os.path.getsize, segments))
    for _ in range(options.passes):
        evict(segments)
        costs.append(search_seconds(broker, "json", SEARCHES["a word"]) / size_bytes * 1e9)
        left.append(cached_mb(segments))
    return table([["search from the disk", "CPU s/GB", "MB left in the page cache"],
                  ["a word in %d MB of JSON" % (size_bytes / 1e6), spread(costs), spread(left)]])


def cached_search_seconds(broker: WatchedPenstock, topic: str, query: dict[str, object]) -> float:
    broker.cache(topic)
    return search_seconds(broker, topic, query)


def latency_table(options: argparse.Namespace, conditions: Conditions, broker: WatchedPenstock) -> str:
    places = {"the page cache": lambda: broker.cache("avro"), "the disk": lambda: evict(glob.glob(os.path.join(broker.folder, "avro-0", "*.log")))}
    alone, beside, rates = [], {place: [] for place in places}, {place: [] for place in places}
    for _ in range(options.passes):
        alone.append(produce_p99(options, conditions, broker))
        for place, prepare in places.items():
            prepare()
            began = time.monotonic()
            with Searches(broker, "avro", urlencode(SEARCHES["digits"])) as searches:
                beside[place].append(produce_p99(options, conditions, broker))
            rates[place].append(searches.read_bytes / 1e6 / (time.monotonic() - began))
    return table([["producers at 1,000/s", "p99, ms", "ratio", "searched, MB/s"], ["alone", spread(alone), "", ""],
                  *[["beside a search for digits in Avro from " + place, spread(values), estimate([b / a for a, b in zip(alone, values)]),
                     median(rates[place])] for place, values in beside.items()]])


def measure(options: argparse.Namespace, conditions: Conditions, broker: WatchedPenstock) -> str:
    broker.start()
    penstock(options, conditions, broker, "topics", "create", "avro", "json", "steady", "-p", "1", "-q")
    if options.latency:
        fill(broker, "avro", options.gigabytes * 1e9)
        os.sync()
        return "%s\n\n%s." % (latency_table(options, conditions, broker), conditions.describe())
    sizes = [fill(broker, topic, options.gigabytes * 1e9) for topic in ("avro", "json")]
    first = [search(broker, topic, {"limit": 1})[0]["record"]["value"] for topic in ("avro", "json")]
    if first[0]["decoded"]["json"] != first[1]["text"]:
        raise Failed("the topics differ: %s" % first)
    os.sync()
    rows = [["search for", "Avro, CPU s/GB", "JSON, CPU s/GB", "ratio, same records", "ratio, same bytes"]]
    for name, query in SEARCHES.items():
        passes = [[cached_search_seconds(broker, topic, query) for topic in ("avro", "json")] for _ in range(options.passes)]
        rows.append([name, *[median([one[side] / sizes[side][1] * 1e9 for one in passes]) for side in (0, 1)]])
        for unit in (0, 1):
            ratios = [avro / sizes[0][unit] / (plain / sizes[1][unit]) for avro, plain in passes]
            rows[-1] += [spread(ratios)]
    return "%s\n\n%s\n\n%s. A record takes %d bytes in Avro and %d in JSON. %d passes of each search." % (
        table(rows), cold_table(options, broker), conditions.describe(), *[size / records for records, size in sizes], options.passes)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--quick", action="store_true")
    choice = parser.add_mutually_exclusive_group()
    choice.add_argument("--record", action="store_true")
    choice.add_argument("--latency", action="store_true")
    options = parser.parse_args()
    options.passes, options.gigabytes = (3, 1) if options.latency else (5, 0.25)
    options.records = 4000
    if options.quick:
        options.passes, options.gigabytes, options.records = 1, 0.005, 300
    registry = MockRegistry()
    registry.add(json.dumps(SCHEMA))
    with Conditions(tune=not options.quick) as conditions:
        broker = WatchedPenstock(os.path.join(options.build, "penstockd"), conditions)
        broker.settings.append("schema.registry.url=" + registry.url)
        try:
            text = measure(options, conditions, broker)
        except (Unavailable, Failed) as why:
            sys.exit(str(why))
        finally:
            broker.stop()
    print(text + ("\nThis was a smoke test: the figures are meaningless." if options.quick else ""))
    if options.record:
        record(os.path.join(BENCH, "DETAILS.md"), "decoding figures", text, "tests/bench/decoding.py")


if __name__ == "__main__":
    main()

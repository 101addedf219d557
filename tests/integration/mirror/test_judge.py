#!/usr/bin/env -S PYTHONPATH=. python3
"""The comparison of tests/harness/mirroring.py finds planted differences. No mirror runs here: the test writes to both brokers."""
from tests.harness.admin import create
from tests.harness.batches import batch, raw_batches
from tests.harness.mirroring import Different, assert_exact, await_copy, committed_records, compare_logs, read_log
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.transactions import Producer

TIME = 1700000000000
FOREVER = {"retention.ms": "-1"}
source, copy = Broker("source").start(), Broker("copy").start()


def difference(compare, *arguments, **rules) -> str:
    try:
        compare(*arguments, **rules)
    except Different as found:
        return str(found)
    return "none"


def data(*values: bytes, **more) -> bytes:
    return batch(list(values), **{"timestamp": TIME, **more})


def planted(topic: str, theirs: list[bytes], ours: list[bytes], settings: dict[str, str] = FOREVER) -> str:
    for broker, batches in (source, theirs), (copy, ours):
        client = broker.client()
        create(client, topic, settings)
        assert all(client.produce(topic, one)[0] == 0 for one in batches)
    return difference(assert_exact, source, copy, topic)


def batches_must_be_equal():
    a, b = data(b"a"), data(b"b")
    assert planted("equal", [a, b], [a, b]) == "none"
    assert await_copy(source, copy, "equal")[0].end == 2
    assert "offset 1 differs at byte" in planted("value", [a, b], [a, data(b"c")])
    assert "offset 1 differs at byte" in planted("time", [a, b], [a, data(b"b", timestamp=TIME + 1)])
    assert "offset 0 differs at byte" in planted("producer", [data(b"a", producer=(7, 0, 0))], [data(b"a", producer=(8, 0, 0))])
    assert "the end of the batch at offset 0" in planted("joined", [a, b], [data(b"a", b"b")])
    assert "ends at offset 1" in planted("short", [a, b], [a])
    assert "ends at offset 3" in planted("long", [a, b], [a, b, b])
    assert difference(assert_exact, source, copy, "long", until={0: 2}) == "none"
    assert "differs at byte" in difference(await_copy, source, copy, "value")
    assert copy.client().delete_records("equal", 1) == (0, 1)
    assert "starts at offset 1" in difference(assert_exact, source, copy, "equal")
    create(source.client(), "wide", partitions=2)
    create(copy.client(), "wide")
    assert "2 partitions" in difference(assert_exact, source, copy, "wide")


def only_the_epoch_is_masked():
    log = read_log(source, "joined")
    for position in (*range(8), *range(12, len(log.batches[1].data))):
        changed = bytearray(log.batches[1].data)
        changed[position] ^= 1
        other = log._replace(epoch=1 << 30, batches=[log.batches[0], *raw_batches(bytes(changed))])
        assert (difference(compare_logs, log, other) == "none") == (12 <= position <= 15), position
    assert "has epoch 5" in difference(compare_logs, log, log._replace(batches=[raw._replace(epoch=5) for raw in log.batches]))


def consumers_must_get_the_same_transactions():
    create(source.client(), "paid")
    first, second = Producer(source.client(), "first"), Producer(source.client(), "second")
    for producer, value in (first, b"aborted"), (second, b"committed"):
        assert producer.send("paid", [value])[0] == 0
    assert first.end(False) == 0 and second.end() == 0
    wait_for(lambda: read_log(source, "paid").stable == 4, "the markers")
    log = read_log(source, "paid")
    assert [one.value for one in committed_records(source, "paid")] == [b"committed"] and difference(compare_logs, log, log) == "none"
    assert "committed batch at offset 0" in difference(compare_logs, log, log._replace(committed=log.batches[:2]))
    assert "last stable offset" in difference(compare_logs, log, log._replace(stable=0))


def compaction_may_remove_only_replaced_records():
    batches = [data(b"old", keys=[b"a"]), data(b"gone", keys=[b"b"]), data(b"new", keys=[b"a"]), data(None, keys=[b"b"]), data(b"last", keys=[b"c"])]
    settings = {"cleanup.policy": "compact"}
    assert planted("table", batches, batches, settings) == "none"
    assert "the record at offset 0" in planted("other-table", batches, [data(b"odd", keys=[b"a"]), *batches[1:]], settings)
    log = read_log(source, "table")

    def keeping(*offsets: int):
        kept = [log.batches[offset] for offset in offsets]
        return log._replace(batches=kept, committed=kept)
    assert difference(compare_logs, keeping(2, 4), log, True) == difference(compare_logs, log, keeping(2, 3, 4), True) == "none"
    assert "key b'a'" in difference(compare_logs, log, keeping(0, 1, 3, 4), True)
    assert "key b'b'" in difference(compare_logs, keeping(2, 4), keeping(0, 1, 2, 4), True)  # a tombstone was never copied


run(batches_must_be_equal, only_the_epoch_is_masked, consumers_must_get_the_same_transactions, compaction_may_remove_only_replaced_records)
source.stop()
copy.stop()

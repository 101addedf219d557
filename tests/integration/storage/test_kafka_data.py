"""Apache Kafka's data directories open after a clean shutdown and after a kill, and then accept appends."""
import json, os, subprocess, time

from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.kafka_data import GROUP, consumed, expected, unpack
from tests.harness.penstock import BUILD, TMP, Broker, wait_for

EXPECTED = expected()
TOPICS = sorted({topic for topic, _ in EXPECTED})
MARKERS = {("txn", 0): 6, ("txn", 1): 6}  # four committed and two aborted transactions
OPEN = "txn-open"  # an open transaction, which has timed out and is aborted when the directory is opened
CONFIGS = {
    "append-time": {"message.timestamp.type": "LogAppendTime", "retention.ms": "-1"},
    "codec-gzip": {"index.interval.bytes": "1024", "retention.ms": "-1", "segment.bytes": "1048576"},
    "compacted": {"cleanup.policy": "compact", "delete.retention.ms": "1000", "min.cleanable.dirty.ratio": "0.01",
                  "segment.bytes": "1048576", "segment.ms": "3000"},
    "txn": {"retention.ms": "-1"},
    "empty": {},
}


def own_configs(topic):
    done = subprocess.run([os.path.join(BUILD, "penstock"), "configs", "describe", "-b", "127.0.0.1:%d" % broker.port,
                           "-t", topic, "-J"], capture_output=True, text=True, timeout=60, check=True)
    return {row["name"]: row["value"] for row in map(json.loads, done.stdout.splitlines()) if row["source"] == "topic"}


def end_of(topic, partition):
    return EXPECTED[topic, partition][2] + (topic == OPEN)


def open_transaction_is_aborted():
    wait_for(lambda: client.list_offset(OPEN, -1)[2] >= end_of(OPEN, 0), "the end of the open transaction", 60)


def everything_is_there(more):
    """`more` records were added to every partition: a consumer gets the old records, then these."""
    for topic in TOPICS:
        committed = consumed(BUILD, broker.port, topic)
        everything = consumed(BUILD, broker.port, topic, uncommitted=True)
        for (name, partition), (begin, _, _, records) in EXPECTED.items():
            if name != topic:
                continue
            got, all_got, end = committed.get(partition, []), everything.get(partition, []), end_of(topic, partition)
            assert got[:len(records)] == records, (topic, partition)
            assert len(got) == len(records) + more, (topic, partition, len(got))
            assert set(got) <= set(all_got)
            assert client.list_offset(topic, -2, partition)[2] == begin
            assert client.list_offset(topic, -1, partition)[2] == end + more
            if topic != "compacted":
                assert len(all_got) == end + more - MARKERS.get((topic, partition), topic == OPEN), (topic, partition)
    assert client.committed(GROUP) == offsets


def add(value):
    for topic, partition in EXPECTED:
        assert client.produce(topic, batch([value]), partition)[0] == 0, (topic, partition)


offsets = None
for state in ("clean", "killed"):
    # delay compaction, which would remove records that the test compares
    broker = Broker(state, ["log.cleaner.enable=false"])
    broker.dir = unpack(state, os.path.join(TMP, state))
    client = GroupClient(broker.start().port)
    assert "log.damaged" not in broker.text() and "distrust" not in broker.text(), broker.text()
    offsets = offsets or client.committed(GROUP)
    assert {topic for topic, _ in offsets} == {"codec-gzip", "txn"}, offsets
    open_transaction_is_aborted()
    everything_is_there(0)
    for topic, configs in CONFIGS.items():
        assert own_configs(topic) == configs, (topic, own_configs(topic))
    for turn, end in enumerate(() if state == "clean" else (broker.stop, broker.kill), 1):
        add(b"turn %d" % turn)
        end()
        client = GroupClient(broker.start().port)
        everything_is_there(turn)
    broker.settings = ["log.cleaner.backoff.ms=10"]
    before = consumed(BUILD, broker.port, "compacted")[0]
    broker.stop()
    client = GroupClient(broker.start().port)
    client.produce("compacted", batch([b"new"], keys=[b"k92"], timestamp=int(time.time() * 1000) + 10000))
    wait_for(lambda: "log.compacted path=" + os.path.join(broker.dir, "compacted-0") in broker.text(), "compaction", 60)
    after = consumed(BUILD, broker.port, "compacted")[0]
    assert set(after[:-1]) < set(before), "compaction made something up"
    broker.stop()

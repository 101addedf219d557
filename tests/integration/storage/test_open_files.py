"""A broker with far more segments than descriptors: nearly every request finds its file closed, and clients do not notice."""
import os, random, threading, time

from tests.harness.admin import TOPIC, alter
from tests.harness.batches import batch, parse_batches
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import records_batch

DESCRIPTORS, PARTITIONS, SEGMENTS = 100, 150, 200

broker = Broker(wrapper=["prlimit", "--nofile=%d:%d" % (DESCRIPTORS, DESCRIPTORS)],
                settings=["num.io.threads=4", "num.network.threads=2", "log.segment.delete.delay.ms=0", "log.cleaner.backoff.ms=100"])


def open_files():
    return len(os.listdir("/proc/%d/fd" % broker.process.pid))


def everything_is_there(extra):
    """Each partition of `many` has as many records as rounds of appends, and `long` has one per segment."""
    client = broker.client(60)
    for partition in random.sample(range(PARTITIONS), PARTITIONS):
        found = client.read_all("many", partition)
        assert found == [b"%d of %d" % (i, partition) for i in range(extra)], (partition, found)
    start = client.list_offset("long", -2)[2]
    assert [v[0] for v in read_long(client, start)] == list(range(start, SEGMENTS))
    client.close()


def read_long(client, offset):
    records = []
    while offset < SEGMENTS:
        error, _, data = client.fetch("long", offset)
        assert error == 0, error
        for at, _, value in parse_batches(data):
            assert (at, value) == (offset, b"segment %d" % offset), (at, value, offset)
            records.append((at, value))
            offset += 1
    return records


def append_to_all(number):
    client = broker.client(60)
    for partition in random.sample(range(PARTITIONS), PARTITIONS):
        produced = client.produce("many", batch([b"%d of %d" % (number, partition)]), partition)
        assert produced == (0, number), (produced, partition, open_files())
    client.close()


def more_partitions_than_descriptors_are_made_and_written():
    client = broker.start().client(60)
    assert client.create_topic("many", PARTITIONS)[0] == 0
    assert client.create_topic("long", 1, [("segment.ms", "1000")])[0] == 0
    now = int(time.time() * 1000) - SEGMENTS * 2000
    for i in range(SEGMENTS):  # each record is one segment.ms later, so it gets its own segment
        produced = client.produce("long", batch([b"segment %d" % i], now + i * 2000))
        assert produced == (0, i), (produced, i, open_files())
    client.close()
    append_to_all(0)
    everything_is_there(1)


def many_read_anywhere_while_others_write():
    failures = []

    def read():
        try:
            client = broker.client(60)
            for _ in range(8):
                read_long(client, random.randrange(SEGMENTS))
            client.close()
        except BaseException as error:
            failures.append(repr(error))

    readers = [threading.Thread(target=read) for _ in range(4)]
    for reader in readers:
        reader.start()
    append_to_all(1)
    for reader in readers:
        reader.join()
    assert not failures, failures
    wait_for(lambda: open_files() <= DESCRIPTORS * 3 // 4, "idle files to be closed", 60)


def a_clean_stop_and_a_kill_leave_the_same():
    broker.stop()
    broker.start()
    everything_is_there(2)
    append_to_all(2)
    broker.kill()
    broker.start()
    everything_is_there(3)


def old_segments_are_given_up():
    client = broker.client(60)
    assert client.delete_records("long", SEGMENTS // 2) == (0, SEGMENTS // 2)
    client.close()
    everything_is_there(3)


def more_segments_than_descriptors_are_compacted():
    client = broker.client(60)
    lags = [("min.compaction.lag.ms", "1"), ("max.compaction.lag.ms", "86400000")]
    assert client.create_topic("table", 1, [("segment.ms", "1000"), *lags])[0] == 0
    now = int(time.time() * 1000) - SEGMENTS * 2000
    for i in range(SEGMENTS):
        assert client.produce("table", records_batch([(b"key", b"%d" % i, {})], timestamp=now + i * 2000)) == (0, i)
    assert alter(client, TOPIC, "table", {"cleanup.policy": "compact"})[0] == 0
    wait_for(lambda: "log.compact" in broker.text(), "the compaction", 60)
    assert "log.compacted" in broker.text(), broker.text()[-1000:]
    client.close()


run(more_partitions_than_descriptors_are_made_and_written, many_read_anywhere_while_others_write,
    a_clean_stop_and_a_kill_leave_the_same, old_segments_are_given_up, more_segments_than_descriptors_are_compacted)
broker.stop()
assert "offline" not in broker.text() and "Too many" not in broker.text(), broker.text()[-3000:]

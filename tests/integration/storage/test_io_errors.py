"""An I/O error takes its log directory offline until the next start, and affects nothing else."""
import os, re, signal

from tests.harness.batches import batch
from tests.harness.penstock import TMP, Broker, durable_files, run, wait_for

STORAGE_ERROR = 56
SYNCED = [("flush.messages", "1")]


def dirs_of(broker):
    return [os.path.join(TMP, broker.dir, name) for name in ("a", "b")]


def two_directories(name, settings=()):
    broker = Broker(name, settings, faults=True)
    broker.settings.append("log.dirs=" + ",".join(dirs_of(broker)))
    return broker.start()


def place_of(broker, topic, partition):
    return next(d[-1] for d in dirs_of(broker) if os.path.isdir("%s/%s-%d" % (d, topic, partition)))


def a_failed_directory_takes_no_other_with_it():
    for operation in ("fdatasync", "pwritev"):
        broker = two_directories("error-" + operation)
        client = broker.client()
        assert client.create_topic("t", partitions=4, configs=SYNCED)[0] == 0
        places = [place_of(broker, "t", i) for i in range(4)]
        assert sorted(places) == ["a", "a", "b", "b"], places
        for i in range(4):
            assert client.produce("t", batch([b"kept"]), i) == (0, 0)
        broker.fail(operation, "/b/", "EIO")
        bad = places.index("b")
        assert client.produce("t", batch([b"lost?"]), bad)[0] == STORAGE_ERROR
        broker.work()  # an error is never retried into success
        for i in range(4):
            expected = STORAGE_ERROR if places[i] == "b" else 0
            assert client.produce("t", batch([b"more"]), i)[0] == expected, (operation, i)
            assert client.fetch("t", 0, i)[0] == expected, (operation, i)
        assert client.create_topic("new", partitions=2, configs=SYNCED)[0] == 0
        assert [place_of(broker, "new", i) for i in range(2)] == ["a", "a"]
        assert client.produce("new", batch([b"v"]), 1) == (0, 0)
        assert any("/b" in line for line in broker.text().splitlines() if " log.offline " in line or " journal.failed " in line)
        broker.restart()
        client = broker.client()
        for i in range(4):
            values = client.read_all("t", i)
            assert values[0] == b"kept" and (places[i] == "b" or values == [b"kept", b"more"]), (operation, i, values)
            assert client.produce("t", batch([b"again"]), i) == (0, len(values))
        broker.stop()
        assert re.search(r"log.flushes dir=\S*/b count=[2-9]\d* p50_us=\d+ p99_us=\d+ max_us=\d+", broker.text())


OFTEN = [name + ".interval.ms=20" for name in ("log.flush.offset.checkpoint", "log.flush.start.offset.checkpoint",
                                               "replica.high.watermark.checkpoint", "log.retention.check")]
KINDS = ["t-%d/*.log", "t-%d/*.index", "t-%d/*.timeindex", "t-%d/*.snapshot", "t-%d/*.deleted", "recovery-point-offset-checkpoint",
         "log-start-offset-checkpoint", "replication-offset-checkpoint"]


def whatever_file_fails_nothing_acknowledged_is_lost():
    """Segments roll after five batches and are deleted soon, so that every kind of file is written all the time."""
    broker = two_directories("kinds", OFTEN)
    client, data = broker.client(), batch([os.urandom(50) * 100])
    small = [("segment.index.bytes", "60"), ("index.interval.bytes", "1"), ("retention.bytes", "100000"), ("file.delete.delay.ms", "0")]
    assert client.create_topic("t", 2, SYNCED + small)[0] == 0
    places = [place_of(broker, "t", i) for i in range(2)]
    well, bad = places.index("a"), places.index("b")
    ends = {well: 0, bad: 0}

    def produce(partition, count):
        """Returns the responses that were errors."""
        refused = set()
        for _ in range(count):
            error, offset = client.produce("t", data, partition)
            if error == 0:
                assert offset >= ends[partition], (offset, ends)
                ends[partition] = offset + 1
            else:
                refused.add(error)
        return refused

    for kind in KINDS:
        path = "/b/" + (kind % bad if "%" in kind else kind)
        broker.fail("pwritev", path, "ENOSPC")
        assert produce(bad, 12) <= {STORAGE_ERROR}, kind
        broker.work()
        wait_for(lambda: not produce(bad, 1), "room for " + kind, 60)
        broker.fail("*", path, "EIO")
        wait_for(lambda: produce(bad, 1) == {STORAGE_ERROR}, "the directory to fail by " + kind, 60)
        broker.work()
        assert not produce(well, 2) and produce(bad, 1), kind
        broker.restart()
        client = broker.client()
        for partition in (well, bad):
            assert client.list_offset("t", -1, partition)[2] >= ends[partition], (kind, partition, ends)
            assert not produce(partition, 1), kind
    broker.fail("*", "/b/*leader-epoch-checkpoint", "EIO")
    assert client.create_topic("new", 2, SYNCED)[0] == 0
    errors = {place_of(broker, "new", i): client.produce("new", data, i)[0] for i in range(2)}
    assert errors == {"a": 0, "b": STORAGE_ERROR}, errors
    broker.kill()


def metadata_that_cannot_be_written_stops_changes_only():
    broker = Broker("metadata", faults=True).start()
    client = broker.client()
    assert client.create_topic("t")[0] == 0
    broker.fail("fdatasync", "__cluster_metadata", "EIO")
    error, text = client.create_topic("refused")
    assert error == STORAGE_ERROR, (error, text)
    broker.work()
    assert client.create_topic("refused-too")[0] == STORAGE_ERROR
    assert client.produce("t", batch([b"v"])) == (0, 0)
    assert client.read_all("t") == [b"v"]
    broker.restart()
    client = broker.client()
    assert client.read_all("t") == [b"v"]
    assert client.create_topic("refused-too")[0] == 0
    broker.stop()


def a_stop_with_a_failed_directory_ends():
    broker = two_directories("stop")
    client = broker.client()
    assert client.create_topic("t", partitions=2, configs=SYNCED)[0] == 0
    for i in range(2):
        assert client.produce("t", batch([b"v"]), i) == (0, 0)
    broker.fail("*", "/b/", "EIO")
    assert client.produce("t", batch([b"w"]), [place_of(broker, "t", i) for i in range(2)].index("b"))[0] == STORAGE_ERROR
    broker.process.send_signal(signal.SIGTERM)
    assert broker.process.wait(60) == 1  # so that a supervisor notices
    assert "clean=false" in broker.text()
    broker.work()
    broker.start()
    client = broker.client()
    assert [client.read_all("t", i)[0] for i in range(2)] == [b"v", b"v"]
    broker.stop()


def without_any_directory_the_daemon_ends():
    broker = Broker("last", faults=True).start()
    client = broker.client()
    assert client.create_topic("t", configs=SYNCED)[0] == 0
    assert client.produce("t", batch([b"v"])) == (0, 0)
    broker.fail("fdatasync", durable_files("t-0"), "EIO")
    assert client.produce("t", batch([b"w"]))[0] == STORAGE_ERROR
    assert broker.process.wait(60) == 1
    assert "every log directory has failed" in broker.text()
    broker.work()
    broker.start()
    assert broker.client().read_all("t")[0] == b"v"
    broker.stop()


run(a_failed_directory_takes_no_other_with_it, whatever_file_fails_nothing_acknowledged_is_lost, metadata_that_cannot_be_written_stops_changes_only,
    a_stop_with_a_failed_directory_ends, without_any_directory_the_daemon_ends)

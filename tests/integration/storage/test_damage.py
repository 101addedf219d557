"""Files that were damaged or lost while the daemon was down. The broker rebuilds what it can, reports the rest,
and never silently serves wrong records."""
import glob, os, shutil, struct, subprocess, time

from tests.harness.batches import batch, parse_batches, raw_batches
from tests.harness.penstock import BUILD, Broker, run, wait_for

CORRUPT_MESSAGE = 2
SEGMENTS = [("segment.bytes", "1048576"), ("index.interval.bytes", "4096")]
VALUES = [b"%04d" % i * 10000 for i in range(60)]  # 26 per segment
NOW = int(time.time() * 1000)
BATCHES = [batch([value], NOW + i) for i, value in enumerate(VALUES)]


def filled(name):
    """Returns a stopped broker with three segments, and the partition's directory."""
    broker = Broker(name).start()
    client = broker.client()
    assert client.create_topic("t", configs=SEGMENTS)[0] == 0
    for i, data in enumerate(BATCHES):
        assert client.produce("t", data) == (0, i)
    broker.stop()
    folder = os.path.join(broker.dir, "t-0")
    assert len(glob.glob(folder + "/*.log")) == 3
    return broker, folder


def positions(path):
    """Returns the position of each batch in a segment, by offset."""
    with open(path, "rb") as f:
        return {raw.base: raw.position for raw in raw_batches(f.read())}


def change(path, position, data):
    with open(path, "r+b") as f:
        f.seek(position)
        f.write(data)


def consume(broker, *more):
    return subprocess.run([os.path.join(BUILD, "penstock"), "consume", "-q", "-b", "127.0.0.1:%d" % broker.port, "-t", "t", "-e",
                           "-f", "%o ", "-o", *more], capture_output=True, text=True, timeout=120)


def command(*words):
    return subprocess.run([os.path.join(BUILD, "penstock"), *words], capture_output=True, text=True, timeout=120)


def is_damaged(broker):
    return "damaged" in command("cluster", "status", "-b", "127.0.0.1:%d" % broker.port).stdout


def a_damaged_record_reaches_no_client():
    broker, folder = filled("record")
    path = sorted(glob.glob(folder + "/*.log"))[1]
    change(path, positions(path)[30] + 5000, b"\xff")
    broker.start()
    got = consume(broker, "beginning")
    assert got.returncode != 0 and got.stdout.split() == [str(i) for i in range(30)], got
    assert "t 0 is damaged at offset 30" in got.stderr, got.stderr
    client = broker.client()
    assert [offset for offset, _, _ in parse_batches(client.fetch("t", 26)[2])] == [26, 27, 28, 29]
    assert client.fetch("t", 30)[0] == CORRUPT_MESSAGE and is_damaged(broker)
    assert consume(broker, "31").stdout.split() == [str(i) for i in range(31, 60)]
    broker.stop()
    checked = subprocess.run([os.path.join(BUILD, "penstock"), "dump", "--verify", broker.dir], capture_output=True, text=True)
    assert checked.returncode == 1 and "%s: at byte %d: " % (path, positions(path)[30]) in checked.stderr, checked.stderr


def a_damaged_header_is_reported_with_file_and_position():
    broker, folder = filled("header")
    path = sorted(glob.glob(folder + "/*.log"))[1]
    at = positions(path)[30]
    change(path, at + 8, b"\x7f\xff\xff\xff")
    broker.start()
    client = broker.client()
    for i in range(len(VALUES)):
        error, _, data = client.fetch("t", i, max_bytes=50000)
        assert error == (CORRUPT_MESSAGE if i == 30 else 0), (i, error)
        assert i == 30 or parse_batches(data)[0][2] == VALUES[i], i
    assert "log.damaged file=%s position_bytes=%d" % (path, at) in broker.text(), broker.text()
    assert all("penstock recover" in line for line in broker.text().splitlines() if " log.damaged " in line), broker.text()
    broker.stop()


def a_lost_segment_stops_consumers_until_the_operator_gives_it_up():
    broker, folder = filled("lost")
    broker.start()
    broker.kill()
    os.unlink(sorted(glob.glob(folder + "/*.log"))[1])
    dry_run = command("recover", "--dry-run", broker.dir)
    assert dry_run.returncode == 1 and "t-0: report missing or damaged records" in dry_run.stdout, dry_run
    broker.start()
    assert is_damaged(broker) and 'reason="the file is missing" first_offset=26 end_offset=52' in broker.text(), broker.text()
    got = consume(broker, "beginning")
    assert got.returncode != 0 and got.stdout.split() == [str(i) for i in range(26)], got
    assert "stop it first" in command("recover", "--accept-loss", folder).stderr
    broker.stop()
    assert "is not a partition" in command("recover", "--accept-loss", broker.dir + "/__cluster_metadata-0").stderr
    assert command("recover", "--accept-loss", folder).stdout == "t-0: gave up offsets 26 to 51\n"
    assert command("recover", "--accept-loss", folder).stdout == "t-0: no record is missing or damaged\n"
    broker.start()
    assert consume(broker, "beginning").stdout.split() == [str(i) for i in [*range(26), *range(52, 60)]]
    assert not is_damaged(broker)
    broker.stop()


def the_log_starts_after_oldest_segments_that_were_removed():
    broker, folder = filled("oldest")
    first, second, _ = sorted(glob.glob(folder + "/*.log"))
    os.rename(first, broker.dir + ".moved")
    broker.start()
    assert broker.has_logged("log.start.missing") and not is_damaged(broker), broker.text()
    os.unlink(second)  # while it runs
    wait_for(lambda: consume(broker, "beginning").stdout.split() == [str(i) for i in range(52, 60)], "the remaining records")
    broker.kill()
    assert not is_damaged(broker.start()) and not broker.has_logged("log.damaged")
    broker.stop()
    os.rename(broker.dir + ".moved", first)  # retention would delete this only copy
    assert not is_damaged(broker.start())
    broker.stop()
    assert len(command("dump", "--export", first + ".damaged").stdout.splitlines()) == 26


def a_compacted_topic_does_not_skip_its_oldest_segments():
    broker, folder = filled("table")
    os.unlink(sorted(glob.glob(folder + "/*.log"))[0])
    broker.settings.append("log.cleanup.policy=compact,delete")
    assert is_damaged(broker.start())
    broker.stop()


def a_lost_partition_is_reported():
    broker, folder = filled("gone")
    broker.start()
    assert broker.client().create_topic("new")[0] == 0
    broker.stop()
    assert "partition.lost" not in broker.text(), broker.text()
    shutil.rmtree(folder)
    broker.start()
    assert broker.text().count("partition.lost") == 1 and "ERROR partition.lost topic=t partition=0 " in broker.text(), broker.text()
    broker.stop()


def what_can_be_rebuilt_is():
    """Indexes, snapshots and leader epochs, missing or full of garbage, after a clean shutdown and after a kill."""
    broker, folder = filled("rebuilt")
    producer = None
    for clean in (True, False):
        for damage in (os.unlink, lambda path: change(path, 0, b"\xff" * 50), lambda path: os.truncate(path, 5)):
            files = [path for path in glob.glob(folder + "/*") if path.endswith(("index", "snapshot", "checkpoint"))]
            assert len(files) >= 3, files
            for path in files:
                damage(path)
            broker.start()
            client = broker.client()
            assert client.read_all("t", check_crc=False)[:len(VALUES)] == VALUES
            for i in (0, 24, 25, 26, 59):
                assert client.list_offset("t", NOW + i) == (0, NOW + i, i)
            if producer:  # a retry is recognized as a duplicate
                assert client.produce("t", producer[0]) == (0, producer[1])
            data = batch([b"v"], NOW + 100, client.init_producer_id() + (0,))
            error, offset = client.produce("t", data)
            assert error == 0
            producer = data, offset
            broker.stop() if clean else broker.kill()


def records_later_than_the_metadata_begin_a_new_epoch():
    """As when the metadata was restored from an old copy: leader epoch 7 is in the log, the metadata says 0."""
    broker, folder = filled("epochs")
    path = sorted(glob.glob(folder + "/*.log"))[-1]
    for at in positions(path).values():
        change(path, at + 12, struct.pack(">i", 7))  # not covered by the CRC
    os.unlink(folder + "/leader-epoch-checkpoint")
    for turn in range(3):
        broker.start()
        client = broker.client()
        assert client.produce("t", batch([b"%d" % turn])) == (0, len(VALUES) + turn)
        assert client.read_all("t", check_crc=False) == VALUES + [b"%d" % i for i in range(turn + 1)]
        broker.kill() if turn < 2 else broker.stop()
    with open(folder + "/leader-epoch-checkpoint") as f:
        assert f.read() == "0\n5\n0 0\n7 %d\n8 60\n9 61\n10 62\n" % min(positions(path)), "leader epochs"
    assert broker.text().count("partition.epoch topic=t partition=0 metadata=0 records=7") == 1, broker.text()


run(a_damaged_record_reaches_no_client, a_damaged_header_is_reported_with_file_and_position,
    a_lost_segment_stops_consumers_until_the_operator_gives_it_up, a_lost_partition_is_reported,
    the_log_starts_after_oldest_segments_that_were_removed, a_compacted_topic_does_not_skip_its_oldest_segments,
    what_can_be_rebuilt_is, records_later_than_the_metadata_begin_a_new_epoch)

"""Disk space is freed as the topic's settings require: by age, by size, on request, and together with compaction."""
import glob, os, re, time

from tests.harness.admin import TOPIC, replace
from tests.harness.batches import batch, parse_batches
from tests.harness.penstock import Broker, run, wait_for

KB50 = [os.urandom(25) * 2000 for _ in range(2)]
HOUR = 3600 * 1000
NOW = int(time.time() * 1000)
broker = Broker(settings=["log.retention.check.interval.ms=50", "log.cleaner.backoff.ms=50", "log.cleaner.min.cleanable.ratio=0.01",
                          "log.flush.start.offset.checkpoint.interval.ms=50"]).start()
client = broker.client()


def files(topic, ending):
    return sorted(os.path.basename(path) for path in glob.glob("%s/%s-0/*%s" % (broker.dir, topic, ending)))


def start(topic):
    error, _, offset = client.list_offset(topic, -2)
    assert error == 0
    return offset


def create(topic, *configs):
    assert client.create_topic(topic, configs=[("segment.bytes", "1048576"), *configs])[0] == 0


def fill(topic, count, timestamp=NOW):
    data = batch(KB50, timestamp)
    first = client.produce(topic, data)[1]
    for i in range(1, count // 2):
        assert client.produce(topic, data) == (0, first + 2 * i)


def old_segments_go_by_age():
    create("age", ("retention.ms", str(HOUR)))
    fill("age", 40, NOW - 2 * HOUR)  # two segments
    wait_for(lambda: start("age") == 40, "everything old to go, the active segment as well", 60)
    fill("age", 60, NOW - HOUR // 2)
    assert start("age") == 40
    assert replace(client, TOPIC, "age", {"retention.ms": "60000"}) == 0
    wait_for(lambda: start("age") == 100, "what a shorter time makes old", 60)
    assert client.produce("age", batch([b"next"])) == (0, 100)


def old_segments_go_by_size():
    create("size", ("retention.bytes", "3000000"))
    fill("size", 200)
    held = lambda: (200 - start("size")) // 2 * len(batch(KB50))
    segment = 1048576 // len(batch(KB50)) * len(batch(KB50))
    wait_for(lambda: held() < 3000000 + segment, "the size to come down until another segment less would be too little", 60)
    assert held() >= 3000000
    wait_for(lambda: start("size") == int(files("size", ".log")[0][:-4]), "the files in front to go", 60)
    assert len(client.read_all("size", offset=start("size"), check_crc=False)) == 200 - start("size")


def deleted_files_wait_for_their_delay():
    create("delay", ("retention.bytes", "0"), ("file.delete.delay.ms", str(HOUR)))
    create("soon", ("retention.bytes", "0"), ("file.delete.delay.ms", "0"))
    for topic in ("delay", "soon"):
        fill(topic, 60)
        wait_for(lambda: start(topic) >= 40, topic, 60)
    wait_for(lambda: not files("soon", ".deleted"), "files without a delay to go", 60)
    gone = files("delay", ".deleted")
    assert any(".log" in name for name in gone), gone  # an index only where it was written before


def records_are_deleted_on_request():
    create("requested")
    fill("requested", 60)

    assert client.delete_records("requested", 50) == (0, 50)
    assert client.delete_records("requested", 7) == (0, 50)  # the log start never goes back
    assert client.delete_records("requested", 61) == (1, -1)
    assert client.fetch("requested", 49)[0] == 1 and start("requested") == 50
    wait_for(lambda: len(files("requested", ".log")) == 1, "the segments below to go", 60)


def compaction_and_age_work_together():
    """Only each key's newest record stays, and only until it expires."""
    create("both", ("cleanup.policy", "compact,delete"), ("retention.ms", str(HOUR)), ("segment.ms", "1000"))
    for i in range(10):  # each in its own segment
        assert client.produce("both", batch([b"old"], NOW - 3 * HOUR + i * 2000, keys=[b"%d" % i])) == (0, i)
    wait_for(lambda: start("both") == 10, "old records to go", 60)
    for i in range(10):
        assert client.produce("both", batch([b"%d" % i], NOW - HOUR // 2 + i * 2000, keys=[b"k"])) == (0, 10 + i)

    def left():
        found, offset = [], start("both")
        while True:
            got = [r for r in parse_batches(client.fetch("both", offset)[2]) if r[0] >= offset]
            if not got:
                return found
            found += got
            offset = got[-1][0] + 1

    wait_for(lambda: [r[0] for r in left()] == [18, 19], "old values to go", 60)


def what_is_gone_stays_gone():
    before = {topic: start(topic) for topic in ("age", "size", "both", "requested")}
    path = os.path.join(broker.dir, "log-start-offset-checkpoint")
    wait_for(lambda: "requested 0 50" in open(path).read(), "the checkpoint", 60)
    broker.restart()
    again = broker.client()
    assert {topic: again.list_offset(topic, -2)[2] for topic in before} == before
    broker.stop()


def partitions_take_turns_while_old_segments_are_checked():
    """After an upgrade, retention reads each segment before it deletes it. Sparse files stand for full segments."""
    node = Broker("upgraded", ["log.retention.check.interval.ms=3600000"]).start()
    for topic in "a", "b":
        assert node.client().create_topic(topic, configs=[("segment.ms", "1000"), ("retention.ms", str(HOUR))])[0] == 0
        for age in 4, 3, 2, 0:
            assert node.client().produce(topic, batch([b"x"], NOW - age * HOUR))[0] == 0
    node.stop()
    for topic in "a", "b":
        for name in ".manifest.deleted", ".summaries.deleted":
            os.unlink("%s/%s-0/%s" % (node.dir, topic, name))
        for offset in range(3):
            os.truncate("%s/%s-0/%020d.log" % (node.dir, topic, offset), 1 << 30)
    node.settings = ["log.retention.check.interval.ms=50"]
    node.start()
    deletions = lambda: re.findall(r"log.segments.deleted path=\S*/(.)-0 ", node.text())
    wait_for(lambda: len(deletions()) == 6, "the deletions")
    assert "".join(deletions()) in ("ababab", "bababa"), deletions()
    node.stop()


run(old_segments_go_by_age, old_segments_go_by_size, deleted_files_wait_for_their_delay, records_are_deleted_on_request,
    compaction_and_age_work_together, what_is_gone_stays_gone, partitions_take_turns_while_old_segments_are_checked)

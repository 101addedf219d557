"""Data directories of earlier releases, a broker's responses about them, and the code that created them.

`PENSTOCK_BUILD=FOLDER python3 -m tests.harness.old_directories N` creates those of format N, if FOLDER has the daemon of the Nth release. Never
replace the ones in tests/vectors/format-N, because every later release must open them."""
import gzip, hashlib, json, os, shutil, subprocess, sys, tarfile

from tests import ROOT
from tests.harness.batches import batch
from tests.harness.consumer_protocol import ConsumerClient, Member, settle
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, wait_for
from tests.harness.transactions import Producer, patient

VECTORS = os.path.join(ROOT, "tests/vectors/format-%d")
FORMATS = 1, 2, 3, 10  # The directories of the others are in the archives of old_buckets.py.
STATES = ("stopped", "killed")
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")
NEVER = [("retention.ms", "-1")]
GROUPS = ("committed", "classic", "consumer", "transactional")
OPEN = "txn-open"  # a transaction that stays open
BUSY = "busy"  # written so fast that its active segment has preallocated space when the broker is killed
# nothing may expire or be compacted before the comparison, although the directories may be years old
SETTINGS = ["log.cleaner.enable=false", "offsets.retention.minutes=2000000000", "group.consumer.max.session.timeout.ms=1800000",
            "group.consumer.session.timeout.ms=1800000"]


def data_broker(name, folder, settings=()):
    """A broker whose two log directories are FOLDER/a and FOLDER/b."""
    broker = Broker(name, [*SETTINGS, *settings])
    broker.dir = ",".join(os.path.join(folder, part) for part in "ab")
    return broker


def unpack(number, state, folder):
    with tarfile.open(os.path.join(VECTORS % number, state + ".tar.xz")) as archive:
        archive.extractall(folder)
    return os.path.join(folder, "data")


def expected(number, state):
    with gzip.open(os.path.join(VECTORS % number, state + ".json.gz"), "rt") as f:
        return json.load(f)


def consumed(port, topic, *options):
    done = subprocess.run([os.path.join(BUILD, "penstock"), "consume", "-b", "127.0.0.1:%d" % port, topic, "-o", "beginning",
                           "-e", "-J", "-q", *options], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, (topic, done.stderr)
    records = sorted([r["partition"], r["offset"], r["ts"], r["tstype"], r["key"], r["payload"], r["headers"]]
                     for r in map(json.loads, done.stdout.splitlines()))
    return records if topic != BUSY else [len(records), hashlib.sha256(json.dumps(records).encode()).hexdigest()]


def answers(port):
    """Returns all that a client can learn about the directory, as JSON, without broker addresses and directory names."""
    client = ConsumerClient(port, 60)
    topics = sorted((t["name"], t["topicId"], len(t["partitions"])) for t in
                    ask(client, "Metadata", 12, {"topics": None})["topics"])
    told = {"topics": topics, "cluster": ask(client, "Metadata", 12, {"topics": []})["clusterId"]}
    for name, _, count in topics:
        if name.startswith("__"):
            continue
        told["records " + name] = consumed(port, name)
        told["with open and aborted " + name] = consumed(port, name, "--uncommitted")
        told["offsets " + name] = [[client.list_offset(name, when, p)[2] for when in (-2, -1)] for p in range(count)]
        settings = ask(client, "DescribeConfigs", 4, {"resources": [
            {"resourceType": 2, "resourceName": name, "configurationKeys": None}]})["results"][0]["configs"]
        told["settings " + name] = sorted((c["name"], c["value"]) for c in settings if c["configSource"] == 1)
    told["groups"] = sorted(client.list_groups().items())
    for group in GROUPS:
        told["committed " + group] = sorted([t, p, *found] for (t, p), found in client.committed(group).items())
    error, state, kind, protocol, members = client.describe_group("classic")
    told["classic group"] = [error, state, kind, protocol, sorted((m, a.hex()) for m, a in members.items())]
    told["consumer group"] = client.describe("consumer")
    told["quotas"] = ask(client, "DescribeClientQuotas", 1, {"components": [
        {"entityType": "user", "matchType": 2, "match": None}]})["entries"]
    patient(lambda: (ask(client, "DescribeTransactions", 0, {"transactionalIds": ["done"]})["transactionStates"][0]["errorCode"],),
            "the transactions")
    told["transaction"] = ask(client, "DescribeTransactions", 0, {"transactionalIds": ["done"]})["transactionStates"]
    return json.loads(json.dumps(told))


# ---- creating the directories ----

def write_topics(broker, client):
    tool = lambda *words, **more: subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port],
                                                 check=True, timeout=120, **more)
    for codec in CODECS:
        assert client.create_topic("codec-" + codec, 2, NEVER + [("index.interval.bytes", "1024")])[0] == 0
        for part in range(2):
            lines = "".join("key %d:value %d of %s\n" % (i, i, codec) for i in range(200))
            tool("produce", "-t", "codec-" + codec, "-p", str(part), "-K", ":", "-H", "codec=" + codec, "-z", codec,
                 "-X", "batch.size=2000", input=lines.encode())
    assert client.create_topic("own-codec", 1, NEVER + [("compression.type", "zstd"),
                                                       ("message.timestamp.type", "LogAppendTime")])[0] == 0
    assert client.create_topic("rolled", 1, NEVER + [("segment.bytes", "1048576")])[0] == 0
    for i in range(50):
        assert client.produce("own-codec", batch([b"own %d" % i]))[0] == 0
        assert client.produce("rolled", batch([b"%d " % i + b"." * 60000]))[0] == 0
    ask(client, "DeleteRecords", 2, {"timeoutMs": 10000, "topics": [
        {"name": "rolled", "partitions": [{"partitionIndex": 0, "offset": 20}]}]})
    assert client.create_topic("compacted", 1, [("cleanup.policy", "compact"), ("segment.bytes", "1048576"),
                                                ("min.cleanable.dirty.ratio", "0.01")])[0] == 0
    for i in range(60):
        keys = [b"key %d" % (i % 7), b"once %d" % i]
        assert client.produce("compacted", batch([b"%d " % i + b"-" * 50000, None if i % 5 == 0 else b"kept"], keys=keys))[0] == 0
    wait_for(lambda: "log.compacted" in broker.text() and "compacted-0" in broker.text(), "a compaction", 60)
    assert client.create_topic("empty", 3, NEVER)[0] == 0
    assert client.create_topic("deleted", 2, NEVER)[0] == 0
    assert client.delete_topic("deleted") == 0


def write_busily(broker, client):
    assert client.create_topic(BUSY, 1, NEVER)[0] == 0
    data, sent = batch([b"busy" * 10000] * 5), 0
    path = os.path.join(next(d for d in broker.dir.split(",") if os.path.isdir(d + "/busy-0")), "busy-0/" + "0" * 20 + ".log")

    def is_prepared():
        nonlocal sent
        assert client.produce(BUSY, data)[0] == 0
        sent += len(data)
        return os.path.getsize(path) > sent
    wait_for(is_prepared, "room after the records", 60)


def write_groups(client):
    assert client.find_coordinator("committed")[0] == 0
    assert client.commit("committed", {("codec-gzip", 0): 77, ("codec-gzip", 1): 11}, metadata="by hand") == 0
    error, generation, _, leader, member, _ = client.join("classic", session=1800000)
    assert error == 0 and leader == member
    assert client.sync("classic", generation, member, {member: b"\0\0\0\0\0\0\0\0\0\0"})[0] == 0
    assert client.commit("classic", {("codec-lz4", 1): 120}, generation, member) == 0
    members = [Member(client, "consumer", "m" * 21 + str(i), names=["codec-zstd", "codec-none"]) for i in range(2)]
    settle(*members)
    ids = client.topic_ids("codec-zstd")
    topic, partition = next((t, p) for t, p in sorted(members[0].partitions()) if t == ids["codec-zstd"])
    answer = ask(client, "OffsetCommit", 9, {"groupId": "consumer", "generationIdOrMemberEpoch": members[0].epoch,
                                              "memberId": members[0].id, "topics": [{"name": "codec-zstd", "partitions": [
                                                  {"partitionIndex": partition, "committedOffset": 42}]}]})
    assert answer["topics"][0]["partitions"][0]["errorCode"] == 0, answer


def write_transactions(client):
    assert client.create_topic("txn", 2, NEVER)[0] == 0 and client.create_topic(OPEN, 1, NEVER)[0] == 0
    producer = Producer(client, "done")
    for turn in range(6):
        for partition in range(2):
            assert producer.send("txn", [b"turn %d record %d" % (turn, i) for i in range(5)], partition)[0] == 0
        offset = {"partitionIndex": 0, "committedOffset": turn, "committedMetadata": ""}
        assert patient(lambda: (ask(client, "TxnOffsetCommit", 5, {**producer.who(), "groupId": "transactional", "topics": [
            {"name": "txn", "partitions": [offset]}]})["topics"][0]["partitions"][0]["errorCode"],), "the offset")[0] == 0
        assert producer.end(turn % 3 != 2) == 0
    assert client.produce(OPEN, batch([b"before"] * 5))[0] == 0
    opened = Producer(client, "open", timeout_ms=60000)
    assert opened.send(OPEN, [b"open %d" % i for i in range(20)])[0] == 0


def write_cluster(client):
    entity = [{"entityType": "user", "entityName": "alice"}]
    assert ask(client, "AlterClientQuotas", 1, {"entries": [
        {"entity": entity, "ops": [{"key": "producer_byte_rate", "value": 1048576.0}]}]})["entries"][0]["errorCode"] == 0


def make(number, state):
    folder = os.path.join(TMP, state, "data")
    os.makedirs(folder)
    mapped = "penstock.log.map.landing.enable=true" if number <= 3 else "penstock.log.append.mode=mmap"
    broker = data_broker(state + "-made", folder, ["log.cleaner.enable=true", "log.cleaner.backoff.ms=100", *[mapped] * (state == "killed")])
    client = ConsumerClient(broker.start().port)
    for write in (lambda c: write_topics(broker, c), write_groups, write_transactions, write_cluster):
        write(client)
    if state == "killed":
        write_busily(broker, client)
    told = answers(broker.port)
    broker.stop() if state == "stopped" else broker.kill()
    os.makedirs(VECTORS % number, exist_ok=True)
    subprocess.run(["tar", "-C", os.path.dirname(folder), "-S", "--sort=name", "--owner=0", "--group=0", "-cJf",
                    os.path.join(VECTORS % number, state + ".tar.xz"), "data"], check=True)
    with gzip.GzipFile(os.path.join(VECTORS % number, state + ".json.gz"), "wb", mtime=0) as f:
        f.write(json.dumps(told, indent=0).encode())


if __name__ == "__main__":
    for each in STATES:
        make(int(sys.argv[1]), each)
    shutil.rmtree(TMP)

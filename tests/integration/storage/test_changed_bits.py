"""One bit changes in each kind of file of a data directory in turn, after a clean stop and after a kill.

The broker repairs or reports every case. None deletes a record, and none gives a client a wrong answer.
$PENSTOCK_BITS adds that many random bits for each file, and $PENSTOCK_FILES selects the files whose pattern contains it."""
import os
import random
import re
import shutil
import string
import subprocess
import time
from fnmatch import fnmatch
from pathlib import Path

from tests.harness.admin import TOPIC, create, own_settings
from tests.harness.batches import CONTROL, batch, is_intact, parse_batches, raw_batches
from tests.harness.groups import GroupClient, by_partition
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.schemas import Schemas
from tests.harness.share_client import initialize, topic_id
from tests.harness.tiering import EARLIEST_LOCAL
from tests.harness.transactions import TRANSACTIONAL, Producer, fetch, patient

BEGAN_MS = (int(time.time() * 1000) - 3600 * 1000) & ~0xffff  # the low bytes of the timestamps are the same in every run
ID_ALPHABET = (string.ascii_letters + string.digits + "-_").encode()
SEGMENTED = {"segment.ms": "1000"}  # a batch that is this much later starts a segment
TOPICS = ("events", "ledger", "table", "tiered", "headless", "holed", "_schemas")
LOADING = (14, 15, 16)
METADATA = "__cluster_metadata-0/"


def at(position, bit=0):
    return lambda data: (position % len(data), bit)


def after(text, distance=0, bit=0):
    """Chooses a byte that follows the last occurrence of the text."""
    return lambda data: (data.rindex(text) + len(text) + distance, bit)


def in_id(name):
    """An id is random, so the same bit may or may not leave it valid. Returns one choice that does, and one that does not."""
    def other_id(data):
        position = after(name, 3)(data)[0]
        return position, next(bit for bit in range(7) if data[position] ^ 1 << bit in ID_ALPHABET)

    return [other_id, after(name, 3, bit=7)]


def middle(data):
    """Only for a file whose layout is the same in every run."""
    return len(data.rstrip(b"\0")) // 2, 0


def lower_epoch(data):
    bit = next(raw_batches(data)).epoch.bit_length() - 1
    return 15 - bit // 8, bit % 8


def in_batch(index, position, bit=0):
    return lambda data: (list(raw_batches(data))[index].position + position, bit)


def in_last_batch(position, bit=0):
    return in_batch(-1, position, bit)


# The number and the sizes of a coordinator's batches depend on timing, and their values hold times and random ids. Byte 70 is in a key.
IN_KEYS = [in_batch(0, 70), in_last_batch(70)]
# The pattern of a file, which of its matches is changed, and the bits that do the most harm there.
# A batch has its base offset at byte 0, its length at 8, its leader epoch at 12 and its newest timestamp at 35.
CASES = [
    ("events-0/*.log", 1, [at(7), at(11, 2), at(37), in_last_batch(7, 6), at(-3)]),
    ("events-0/*.log", -1, [at(7, 6), at(12, 6), lower_epoch, at(37), in_last_batch(7, 6), in_last_batch(70)]),
    ("events-0/*.index", 1, [at(3), at(7)]),
    ("events-0/*.timeindex", 0, [at(-10)]),
    ("events-0/*.keyindex", 1, [middle]),
    ("events-0/leader-epoch-checkpoint", 0, [after(b" 7\n", -2), after(b" 12\n", -5), after(b" 12\n", -2, 2)]),
    ("events-0/partition.metadata", 0, [*in_id(b"topic_id: "), at(0)]),
    ("events-0/.manifest.deleted", 0, [at(2, 2)]),
    ("events-0/.summaries.deleted", 0, [at(34)]),
    ("ledger-0/*.log", 0, [in_last_batch(69)]),  # turns the abort into a commit
    ("ledger-0/*.txnindex", 0, [at(9)]),
    ("ledger-0/*.txnindex", -1, [at(9)]),
    ("ledger-0/*.snapshot", -1, [at(-3)]),
    ("table-0/*.log", 0, [at(-3)]),
    ("table-0/cleaned-offset", 0, [at(0), at(0, 2), at(0, 6)]),
    ("tiered-0/remote-log-checkpoint", 0, [at(2, 2)]),
    ("headless-0/.skipped-start", 0, [at(0, 2)]),
    ("holed-0/*.log.damaged", 0, [middle]),
    ("__consumer_offsets-0/*.log", -1, IN_KEYS),
    ("__transaction_state-0/*.log", -1, IN_KEYS[:1]),  # without its last record, the coordinator rightly repeats a marker
    ("__share_group_state-0/*.log", -1, IN_KEYS),
    ("_schemas-0/*.log", -1, IN_KEYS),
    ("log-start-offset-checkpoint", 0, [after(b"events 0 ", bit=2)]),
    ("recovery-point-offset-checkpoint", 0, [after(b"events 0 ", bit=2)]),
    ("replication-offset-checkpoint", 0, [after(b"events 0 ", bit=2)]),
    ("cleaner-offset-checkpoint", 0, [after(b"table 0 ")]),
    ("scrub-offset-checkpoint", 0, [at(2)]),
    ("meta.properties", 0, [*in_id(b"\ncluster.id="), after(b"node.id=", bit=1), *in_id(b"directory.id=")]),
    (".kafka_cleanshutdown", 0, [at(-2)]),
    ("last-boot", 0, [at(5)]),
    ("boot-id", 0, [at(5)]),
    ("metadata.copy", 0, [at(200)]),
    ("penstock-bucket", 0, [at(5), at(30)]),
    ("penstock-last-schema-id", 0, [at(0, 1)]),
    ("penstock-losses", 0, [at(5)]),
    (METADATA + "*.log", -1, [in_batch(0, 70)]),
    (METADATA + "*.checkpoint", -1, [in_batch(1, 70)]),
    (METADATA + "quorum-state", 0, [after(b'"leaderEpoch":', bit=1)]),
    (METADATA + "leader-epoch-checkpoint", 0, [at(-4, 2)]),
    (METADATA + "partition.metadata", 0, [at(-5, 1)]),
    (METADATA + ".synced-end", 0, [at(7)]),
]
# The files that the broker of this test does not have, or whose bytes nothing reads.
LEFT_OUT = {
    ".lock": "is empty",
    ".journal.*": "its rounds depend on timing; test_journal_crashes.py changes each field",
    "TOPIC-N/.journal-*.deleted": "counts by its name, which test_journal_crashes.py changes",
    ".deleting": "exists only during a deletion; test_interrupted_changes.py changes it",
    ".log-dirs": "needs two directories, and has a test below",
    ".reserve*": "only takes space",
    "needs-authorizer": "counts by its name",
    "settings-files": "is written again at each start, and only printed",
    "penstock-rehearsal": "counts by its name",
    "TOPIC-N/.topic.deleted": "counts by its name",
    "TOPIC-N/.unknown-end.deleted": "exists only until the log has its gap",
    ".clean-start": "counts by its name",
    "TOPIC-N/.topic.unsaved": "exists only in a deleted folder; tier/test_deleted_topics.py changes it",
    "penstock-limit-history": "exists only under a disk limit, and decides no deletion",
    "penstock-bucket-restored": "has the format of penstock-bucket",
    "penstock-deletions": "exists only until the next round; tier/test_deletion_records.py damages it",
    METADATA + "incarnation": "exists only in a cluster",
    METADATA + "absences": "exists only in a cluster",
    "controller/*": "exists only in a cluster",
}


def kind_of(path):
    """Files of the same kind differ only in their partition and their offsets."""
    folder, _, name = path.rpartition("/")
    if folder + "/" != METADATA and re.fullmatch(r"[^/]+-\d+", folder):
        folder = "TOPIC-N"
    return (folder + "/" + re.sub(r"^[\d-]+\.", "*.", name)).lstrip("/")


def is_known(path):
    return any(fnmatch(kind_of(path), kind_of(pattern)) for pattern in [case[0] for case in CASES] + list(LEFT_OUT))


class Node(BackedUpBroker):
    def __init__(self, name="data", settings=()):
        super().__init__(name, [
            "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
            "metadata.log.max.record.bytes.between.snapshots=1500", "log.cleaner.backoff.ms=20", "log.cleaner.min.cleanable.ratio=1",
            "log.index.interval.bytes=1",
            "log.flush.start.offset.checkpoint.interval.ms=200", "replica.high.watermark.checkpoint.interval.ms=200",
            "log.flush.offset.checkpoint.interval.ms=200", "penstock.log.scrub.interval.ms=1000", *settings], http=True)

    def files(self):
        return sorted(str(path.relative_to(self.dir)) for path in Path(self.dir).rglob("*") if path.is_file() and path.suffix != ".tmp")

    def saves(self, name, text):
        path = Path(self.dir, name)
        wait_for(lambda: path.exists() and text in path.read_text(), "%r in %s" % (text, name))

    def keep_as(self, name):
        for folder in self.dir, self.bucket:
            shutil.copytree(folder, folder + "." + name)

    def go_back_to(self, name):
        for folder in self.dir, self.bucket:
            shutil.rmtree(folder)
            shutil.copytree(folder + "." + name, folder)

    def append(self, topic, first, count, keys=None):
        """Each segment gets five batches."""
        client = self.client()
        for i in range(first, first + count):
            data = batch([b"%s %d" % (topic.encode(), i)], BEGAN_MS + i // 5 * 2000 + i, keys=[b"key %d" % (i % (keys or 1000))])
            assert client.produce(topic, data) == (0, i)

    def let_retention_pass(self):
        """The second deletion shows that a whole pass has begun and ended."""
        client = self.client()
        for _ in range(2):
            error, offset = client.produce("expiring", batch([b"old"], 1000))
            if error != 0:
                return
            wait_for(lambda: client.list_offset("expiring", -2)[2] > offset or self.has_logged("log.cleanup.paused"), "retention")


def transact(broker, producer, step):
    for value in b"committed", b"aborted":
        def build(values, **more):
            return batch(values, int(time.time() * 1000) + step * 600000, **more)

        assert patient(lambda: producer.send("ledger", [value], build=build), "the record")[0] == 0
        assert patient(lambda: (producer.end(value == b"committed"),), "the end")[0] == 0
    wait_for(lambda: fetch(broker.client(), "ledger")["lastStableOffset"] == 4 * step + 4, "the markers")


def write_directory(broker):
    """Leaves the copies "stop" and "kill". Three runs give the logs three leader epochs."""
    broker.settings.append("penstock.tier.backup=false")  # a backup would repair the first two losses
    client = broker.start().client()
    create(client, "events", {**SEGMENTED, "penstock.index": "key"})
    create(client, "ledger", {"segment.ms": "300000"})
    create(client, "table", {**SEGMENTED, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"})
    create(client, "expiring", {"retention.ms": "86400000"})
    broker.create_tiered("tiered")
    for topic in "headless", "holed":
        create(client, topic, SEGMENTED)
        broker.append(topic, 0, 11)
    broker.append("events", 0, 7)
    broker.append("table", 0, 12, keys=3)
    broker.fill("tiered", 9)
    broker.wait_for_offset("tiered", EARLIEST_LOCAL, 8)
    broker.saves("cleaner-offset-checkpoint", "table 0 10")
    broker.stop()
    os.truncate(Path(broker.dir, "holed-0", "%020d.log" % 5), 100)
    subprocess.run([os.path.join(BUILD, "penstock"), "recover", "--accept-loss", broker.dir + "/holed-0"], check=True, capture_output=True)
    Path(broker.dir, "headless-0", "%020d.log" % 0).unlink()
    broker.start().append("events", 7, 5)
    broker.settings.pop()
    broker.restart().append("events", 12, 7)
    client = broker.client()
    assert client.delete_records("events", 2) == (0, 2)
    producer = Producer(client, "bank")
    for step in range(2):
        transact(broker, producer, step)
    wait_for(lambda: ask(client, "DescribeTransactions", 0, {"transactionalIds": ["bank"]})["transactionStates"][0]["transactionState"] ==
             "CompleteAbort", "the end of the transaction")  # otherwise a start would write the marker again
    for offset in 3, 9:
        assert broker.groups().commit("app", {("events", 0): offset}) == 0
    initialize(client, "jobs", (topic_id(client, "events"), 0), start=4)
    for name in "int", "long":
        Schemas(broker).register(name, '"%s"' % name)
    wait_for(lambda: len(list(Path(broker.dir).glob("events-0/*.keyindex"))) == 4, "the key indexes")
    broker.saves("events-0/.manifest.deleted", "0\n2\n4\n")
    broker.saves("log-start-offset-checkpoint", "events 0 2")
    broker.saves("replication-offset-checkpoint", "events 0 19")
    broker.saves("recovery-point-offset-checkpoint", "events 0 1")
    broker.saves("recovery-point-offset-checkpoint", "_schemas 0 2")  # in a copy, a bad batch above that point rightly ends the log
    broker.saves("scrub-offset-checkpoint", "0\n")
    wait_for(Path(broker.dir, "penstock-bucket").exists, "the first round")
    broker.kill()
    broker.keep_as("kill")
    broker.start().stop()
    broker.keep_as("stop")
    broker.epochs = [int(epoch) for epoch in Path(broker.dir, "events-0/leader-epoch-checkpoint").read_text().split()[2::2]]


def read_records(client, topic, start, end):
    """Returns what a consumer with read_committed gets for each offset: a value, None for no record, or no entry after an error."""
    found, offset = {}, start
    while offset < end:
        part = wait_for(lambda: (one := fetch(client, topic, offset))["errorCode"] != 0 and one or one["records"] and one, "records")
        aborted = {(txn["producerId"], txn["firstOffset"]) for txn in part["abortedTransactions"] or []}
        first, offset = offset, offset + 1
        for raw in raw_batches(part["records"] or b""):
            assert is_intact(raw), "%s serves a damaged batch at offset %d" % (topic, raw.base)
            found |= dict.fromkeys(range(max(first, min(offset, raw.base)), raw.end))
            if not raw.attributes & CONTROL and not (raw.attributes & TRANSACTIONAL and (raw.producer, raw.base) in aborted):
                found |= {its_offset: value for its_offset, _, value in parse_batches(raw.data) if its_offset >= first}
            offset = max(offset, raw.end)
    return found


def committed_offset(broker):
    client = GroupClient(broker.port)
    request = {"groupId": "app", "topics": [{"name": "events", "partitionIndexes": [0]}]}

    def settled():
        response = ask(client, "OffsetFetch", 2, request)
        return (response["errorCode"] not in LOADING or broker.has_logged("coordinator.load.failed")) and response

    response = wait_for(settled, "the group coordinator")
    return None if response["errorCode"] else by_partition(response)["events", 0]["committedOffset"]


def observe(broker):
    """Returns the answers that are no errors."""
    client, answers = broker.client(), {}
    broker.let_retention_pass()
    answers["cluster id"] = ask(client, "Metadata", 4, {"topics": []})["clusterId"]
    answers["settings"] = own_settings(client, TOPIC, "table")
    answers["committed offset"] = committed_offset(broker)
    for topic in TOPICS:
        error, _, start = client.list_offset(topic, -2)
        if error == 0:
            answers[topic, "start"] = start
            answers[topic, "end"] = end = fetch(client, topic, client.list_offset(topic, -1)[2])["lastStableOffset"]
            answers |= {(topic, offset): value or b"" for offset, value in read_records(client, topic, start, end).items()}
    for i in 4, 7, 17:
        error, _, offset = client.list_offset("events", BEGAN_MS + i // 5 * 2000 + i)
        answers["time", i] = None if error else offset
    for epoch in broker.epochs:
        topics = [{"topic": "events", "partitions": [{"partition": 0, "currentLeaderEpoch": -1, "leaderEpoch": epoch}]}]
        found = ask(client, "OffsetForLeaderEpoch", 3, {"replicaId": -1, "topics": topics})["topics"][0]["partitions"][0]
        answers["epoch", epoch] = None if found["errorCode"] else (found["leaderEpoch"], found["endOffset"])
    status, page = broker.ask("GET", "/topics/events/find?key=key%206")
    answers["lookup"] = [record["offset"] for record in page["records"]] if status == 200 and not page["partitions_left_out"] else None
    return {question: answer for question, answer in answers.items() if answer is not None}


def complaints(broker):
    return set(re.findall(r" (?:WARN|ERROR) +(\S+)", broker.text(broker.log_offset)))


def stored_batches(folder):
    """Returns the bytes of all segments outside the metadata, also of those that were set aside."""
    return {path: path.read_bytes() for path in Path(folder).glob("*/*.log") if path.parent.name not in (METADATA[:-1], "expiring-0")}


def change_bit(path, position, bit):
    data = bytearray(path.read_bytes())
    data[position] ^= 1 << bit
    path.write_bytes(data)


def run_case(broker, bit_in_file, healthy, usual_complaints):
    """Returns what the broker did."""
    intact = stored_batches(broker.dir)
    change_bit(*bit_in_file)
    before = stored_batches(broker.dir)
    broker.launch()
    wait_for(lambda: broker.has_logged("daemon.ready") or not broker.is_alive(), "the start")
    if not broker.has_logged("daemon.ready"):
        assert broker.process.returncode == 1 and broker.dir in broker.text(broker.log_offset), "the refusal names no file"
        assert stored_batches(broker.dir) == before, "a refused start has changed records"
        return "refused"
    broker.port = broker.logged_port(" daemon.ready ")
    try:
        answers = observe(broker)
    finally:
        broker.kill()
    wrong = {question: (answer, healthy.get(question)) for question, answer in answers.items() if healthy.get(question) != answer}
    assert not wrong, "wrong answers, beside the right ones: %s" % wrong
    kept = b"".join(stored_batches(broker.dir).values())
    for segment, data in intact.items():
        for raw in raw_batches(data):  # the bucket may have repaired the changed one
            changed = before[segment][raw.position:raw.position + len(raw.data)]
            assert raw.data in kept or changed in kept, "%s has lost offset %d" % (segment, raw.base)
    is_reported = bool(complaints(broker) - usual_complaints)
    assert is_reported or answers == healthy, "no report, and no answer to %s" % (healthy.keys() - answers.keys())
    return "reported" if answers != healthy else "repaired" if is_reported else "harmless"


def every_kind_of_file_has_a_case():
    table = Path("broker/core/README.md").read_text().split("## State files")[1].split("\n## ")[0]
    listed = [name.replace("METADATA/", METADATA) for row in re.findall(r"^\| (`.*?) \|", table, re.MULTILINE) for name in re.findall("`(.*?)`", row)]
    assert len(listed) > 10 and not is_known("events-0/other") and not is_known("other")
    for ending in "stop", "kill":
        broker.go_back_to(ending)
        unknown = sorted({kind_of(path) for path in broker.files() + listed if not is_known(path)})
        assert not unknown, "add these files to CASES: %s" % unknown


def check_all_cases(ending):
    broker.go_back_to(ending)
    healthy = observe(broker.start())
    usual_complaints = complaints(broker)
    broker.kill()
    assert healthy["events", 2] == b"events 2" and healthy["ledger", 4] == b"committed" and healthy["ledger", 6] == b""
    assert healthy["committed offset"] == 9 and healthy["lookup"] == [6] and healthy["epoch", 0] == (0, 7)
    dice, failures = random.Random(os.environ.get("PENSTOCK_SEED", ending)), []
    for pattern, index, choices in CASES:
        if os.environ.get("PENSTOCK_FILES", "") not in pattern or (pattern, ending) == (".kafka_cleanshutdown", "kill"):
            continue
        broker.go_back_to(ending)
        path = Path(broker.dir, [name for name in broker.files() if fnmatch(name, pattern)][index])
        data = path.read_bytes()
        more = [(dice.randrange(len(data.rstrip(b"\0")) or 1), dice.randrange(8)) for _ in range(int(os.environ.get("PENSTOCK_BITS", 0)))]
        for position, bit in [choose(data) for choose in choices] + more:
            broker.go_back_to(ending)
            case = "after a %s, bit %d of byte %d of %s" % (ending, bit, position, path.relative_to(broker.dir))
            try:
                print("%s: %s" % (case, run_case(broker, (path, position, bit), healthy, usual_complaints)), flush=True)
            except AssertionError as error:
                failures.append("%s: %s" % (case, error))
                print("FAILED", failures[-1], flush=True)
    assert not failures, "\n".join(failures)


def no_bit_does_harm_after_a_clean_stop():
    check_all_cases("stop")


def no_bit_does_harm_after_a_kill():
    check_all_cases("kill")


def no_bit_does_harm_with_two_directories():
    """The start then decides earlier which folders are strays."""
    node = Broker("two")
    node.settings.append("log.dirs=%s/a,%s/b" % (node.dir, node.dir))
    create(node.start().client(), "events")
    assert node.client().produce("events", batch([b"one"])) == (0, 0)
    node.stop()
    home = next(Path(node.dir).glob("*/events-0")).parent
    other_id, no_id = in_id(b"directory.id=")
    for name, choices in (("events-0/partition.metadata", in_id(b"topic_id: ")), (".log-dirs", [at(1), at(-3)]), ("meta.properties", [other_id])):
        for choose in choices:
            change_bit(home / name, *choose((home / name).read_bytes()))
            assert node.start().client().read_all("events") == [b"one"], name
            node.stop()
    # The broker does not guess the id of a directory. It refuses to start, and the operator's repair loses nothing.
    bit = home / "meta.properties", *no_id((home / "meta.properties").read_bytes())
    change_bit(*bit)
    assert node.launch().process.wait(node.patience) == 1 and "%s: meta.properties: directory.id" % home in node.text(node.log_offset)
    change_bit(*bit)
    assert node.start().client().read_all("events") == [b"one"]
    node.stop()


def summaries_come_along_in_a_restore_and_a_move():
    def expect_summary(folder):
        """The broker logs this event for a changed index only if the segment has a summary."""
        change_bit(Path(folder, "events-0", "%020d.timeindex" % 0), -5, 3)
        assert len(node.start().client().read_all("events")) == 12 and node.has_logged("log.index.rebuilt")

    node = Node("restored", ["penstock.log.scrub.bytes.per.second=0"]).start()
    create(node.client(), "events", SEGMENTED)
    node.append("events", 0, 12)
    wait_for(lambda: len(node.objects("events")) == 2, "the uploads")
    node.stop()
    node.lose_disk()
    node.restore("--download")
    expect_summary(node.dir)
    node.stop()
    other = node.dir + ".other"
    node.settings.append("log.dirs=%s,%s" % (node.dir, other))
    ask(node.start().client(), "AlterReplicaLogDirs", 1, {"dirs": [{"path": other, "topics": [{"name": "events", "partitions": [0]}]}]})
    wait_for(lambda: not Path(node.dir, "events-0").exists(), "the move")
    node.stop()
    expect_summary(other)
    node.stop()


broker = Node()
write_directory(broker)
run(every_kind_of_file_has_a_case, no_bit_does_harm_after_a_clean_stop, no_bit_does_harm_after_a_kill, no_bit_does_harm_with_two_directories,
    summaries_come_along_in_a_restore_and_a_move)

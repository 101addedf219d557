"""penstock recover --accept-loss gives a new marker to each transaction that ended in the offsets that it gives up."""
import functools
import itertools
import re
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import CONTROL, batch, raw_batches
from tests.harness.penstock import BUILD, Broker, left_out, run, wait_for
from tests.harness.transactions import Producer, fetch, read_committed

DAY_MS = 86400000
MARKER_TYPE_AT = 69


def write(broker, topic, history, epochs=True):
    """Each word takes one offset: "a" is a record of producer a, "a+" commits, "a-" aborts, and "|" is a plain record that begins a segment."""
    client, producers, time_ms = broker.client(), {}, 4 * 10 ** 12
    create(client, topic, {"segment.ms": str(DAY_MS), "retention.ms": "-1", "index.interval.bytes": "1", "message.timestamp.after.max.ms": str(2 ** 62)})
    for offset, word in enumerate(history.split()):
        if word == "|":
            time_ms += 2 * DAY_MS
            assert client.produce(topic, batch([b"|"], time_ms))[0] == 0
            continue
        if word[0] not in producers:
            producers[word[0]] = Producer(client, topic + word[0], epochs, 900000)
        if len(word) == 1:
            assert producers[word].send(topic, [b"%d" % offset], build=functools.partial(batch_at, time_ms)) == (0, offset)
        else:
            assert producers[word[0]].end(word[1] == "+") == 0
            wait_for(lambda offset=offset: client.fetch(topic, 0)[1] > offset, "the marker")
    return producers


def batch_at(time_ms, values, **more):
    return batch(values, time_ms, **more)


def damage(folder, losses):
    """A number changes a bit of that batch, which in a marker is the outcome. A pattern removes files."""
    for path in folder.glob("*.log"):
        data = bytearray(path.read_bytes())
        for raw in raw_batches(bytes(data)):
            data[raw.position + (MARKER_TYPE_AT if raw.attributes & CONTROL else 30)] ^= raw.base in losses
        path.write_bytes(data)
    for pattern in (loss for loss in losses if isinstance(loss, str)):
        assert [path.unlink() for path in folder.glob(pattern)], pattern


def recover(broker, *flags):
    done = subprocess.run([BUILD + "/penstock", "recover", *flags, broker.dir], capture_output=True, text=True, timeout=120)
    assert done.returncode == 0, done
    return done.stdout


def committed(broker, topic):
    return [int(value) for value in read_committed(broker.client(), topic) if value != b"|"]


def markers(broker, topic):
    """Returns words such as "3-" for an abort marker at offset 3."""
    client, found, offset = broker.client(), [], 0
    while more := list(raw_batches(fetch(client, topic, offset, committed=False)["records"] or b"")):
        found += ["%d%s" % (raw.base, "-+"[raw.data[MARKER_TYPE_AT]]) for raw in more if raw.attributes & CONTROL]
        offset = more[-1].end
    return " ".join(found)


def started(name):
    return Broker(name, ["transaction.state.log.num.partitions=1"]).start()


def check(name, cases, starts_first=False):
    """A case has a history, its losses, and then the markers, the visible records and the number of transactions with an unknown outcome."""
    broker = started(name)
    topics = {"t%d.%d" % (number, epochs): case for number, case in enumerate(cases) for epochs in (0, 1)}
    for topic, case in topics.items():
        write(broker, topic, case[0], topic.endswith("1"))
    broker.stop()
    for topic, case in topics.items():
        damage(Path(broker.dir, topic + "-0"), case[1])
    if starts_first:
        broker.start().stop()
    text = recover(broker, "--accept-loss")
    assert "Nothing needs a repair" in recover(broker)
    for _ in "with the repair's indexes", "with rebuilt indexes":
        broker.start()
        for topic, case in topics.items():
            found = markers(broker, topic), committed(broker, topic), text.count(topic + "-0: the transaction of")
            assert found == case[2:], (topic, case, found)
        broker.stop()
        for path in Path(broker.dir).glob("t*/*index"):
            path.unlink()


def the_index_tells_how_each_transaction_ended():
    check("indexed", [
        ("a a+ a a- a a+ a a+ |", [3], "1+ 3- 5+ 7+", [0, 4, 6], 0),
        ("a a+ a a- a a+", [1], "1+ 3- 5+", [0, 4], 0),
        ("a a+ a a- a a+ |", [1, 2, 3], "1+ 3- 5+", [0, 4], 0),
        ("a b c b+ a+ c- |", [3], "3+ 4+ 5-", [0, 1], 0),
        ("a b b+ b a+ b- |", [2, 4], "2+ 4+ 5-", [0, 1], 0),
        ("a b | a- b+ b | b- a a+", ["*02.log"], "2+ 3- 7- 9+", [1, 8], 0),
        ("a | a+ | a a-", ["*01.*", "*03.snapshot"], "1+ 5-", [0], 0)])


def a_transaction_without_an_outcome_is_aborted_and_named():
    cases = [("a | a- | a a+", ["*01.*"], "1- 5+", [4], 1),
             ("a a- b b+ c c+ a a+ |", [1, 4, "*.txnindex"], "1- 3+ 5+ 7+", [2, 6], 1),
             ("a | a | a- | a a+", ["*01.*", "*03.*"], "3- 7+", [6], 1)]
    check("unknown", cases)
    check("unknown-started", cases, starts_first=True)


def served(broker, topic):
    """Returns the offset at which a read_committed consumer stops with an error."""
    offset = 0
    while (part := fetch(broker.client(), topic, offset))["errorCode"] == 0:
        assert part["records"], "the consumer has reached the end"
        offset = list(raw_batches(part["records"]))[-1].end
    return offset


def committed_reads_stop_at_a_transaction_whose_marker_and_index_are_damaged():
    """A case has a history, its damaged markers, the first offset of the first such transaction, and the committed records."""
    cases = {"type": ("a a+ a a- a a+ |", [3], 2, [0, 4]), "header": ("a a+ a a- a a+ |", [], 2, [0, 4]),
             "earlier": ("b b+ a | b b+ a- |", [6], 2, [0, 4]), "twice": ("a a+ a a- a a+ a a- a a+ |", [3, 7], 2, [0, 4, 8])}
    broker = started("unindexed")
    for topic, case in cases.items():
        write(broker, topic, case[0])
    broker.stop()
    backup = shutil.copytree(broker.dir, broker.dir + ".backup")
    for topic, case in cases.items():
        damage(Path(broker.dir, topic + "-0"), case[1])
        for path in Path(broker.dir, topic + "-0").glob("*.txnindex"):
            path.write_bytes(path.read_bytes()[:-3])
    with Path(broker.dir, "header-0", "%020d.log" % 0).open("r+b") as file:
        file.seek(list(raw_batches(file.read()))[3].position + 16)
        file.write(b"\xff" * 8)
    for end in broker.stop, broker.kill, broker.stop:
        broker.start()
        assert {topic: served(broker, topic) for topic in cases} == {topic: case[2] for topic, case in cases.items()}
        assert fetch(broker.client(), "earlier", 2, committed=False)["errorCode"] == 0
        end()
    recover(broker, "--from", backup)
    broker.start()
    assert {topic: committed(broker, topic) for topic in cases} == {topic: case[3] for topic, case in cases.items()}
    broker.stop()


def the_same_damage_in_the_active_segment_ends_the_log():
    broker = started("active")
    write(broker, "t", "a a+ a a- a a+")
    broker.stop()
    damage(Path(broker.dir, "t-0"), [3, ".summaries.deleted"])
    Path(broker.dir, "t-0", "%020d.txnindex" % 0).write_bytes(b"torn")
    assert broker.start().has_logged("log.loss") and committed(broker, "t") == [0]
    broker.stop()


def a_transaction_that_outlasts_the_loss_gets_no_marker():
    check("outlasting", [("a a a a+ |", [1], "3+", [0, 2], 0), ("a a a a- a a+ |", [1], "3- 5+", [4], 0),
                         ("a a a | a-", [1], "4-", [], 0), ("a a a", [1], "", [], 0), ("a | b b- | a+", ["*01.*"], "5+", [0], 0)])


def a_backup_supplies_the_batches_before_a_lost_marker():
    broker = started("backup")
    write(broker, "t", "| | a a+ a a- | a a+")
    broker.stop()
    backup = shutil.copytree(broker.dir, broker.dir + ".backup")
    damage(Path(backup, "t-0"), [3])
    damage(Path(broker.dir, "t-0"), ["*01.log"])
    assert "restored offsets 1 to 2 " in recover(broker, "--accept-loss", "--from", backup)
    assert (markers(broker.start(), "t"), committed(broker, "t")) == ("3+ 5- 8+", [2, 7])
    broker.stop()


def the_producer_goes_on_and_its_backup_still_fits():
    broker = started("going-on")
    producer = write(broker, "t", "a a-")["a"]
    broker.stop()
    backup = shutil.copytree(broker.dir, broker.dir + ".backup")
    damage(Path(broker.dir, "t-0"), [1])
    recover(broker, "--accept-loss")
    assert "not used" not in recover(broker, "--from", backup)
    producer.client = broker.start().client()
    wait_for(lambda: producer.send("t", [b"2"]) == (0, 2), "the coordinator")
    assert producer.end() == 0 and wait_for(lambda: committed(broker, "t"), "the marker") == [2]
    broker.stop()


def an_interruption_changes_no_outcome():
    """The repair of the first damage changes the segment's size, and the second damage is a marker."""
    if subprocess.run("strace -o /dev/null true", shell=True, capture_output=True).returncode != 0:
        return left_out("strace cannot run")
    cases = [("fsync:signal=KILL", "c c- a a a+ b b+ |", [3, 6], [2, 5]), ("fsync:signal=KILL", "a a a+ b b+ |", [1, 4], [0, 3]),
             ("fdatasync:error=ENOSPC", "a a a+ b b- b b+ |", [1, 4, "*.txnindex"], [0, 5])]
    for number, (fault, history, losses, visible) in enumerate(cases):
        broker = started("interrupted-%d" % number)
        write(broker, "t", history)
        broker.stop()
        damage(Path(broker.dir, "t-0"), losses)
        damaged, trace = shutil.copytree(broker.dir, broker.dir + ".damaged"), Path(broker.dir + ".trace")
        for count in itertools.count(1):
            shutil.rmtree(broker.dir)
            shutil.copytree(damaged, broker.dir)
            subprocess.run(["strace", "-o", trace, "-e", "trace=fsync,fdatasync", "-e", "inject=%s:when=%d" % (fault, count),
                            BUILD + "/penstock", "recover", "--accept-loss", broker.dir], capture_output=True, timeout=120)
            recover(broker, "--accept-loss")
            assert committed(broker.start(), "t") == visible, (history, fault, count)
            broker.stop()
            if not re.search("INJECTED|SIGKILL", trace.read_text()):
                break
        assert count > 3, (history, fault)


run(a_transaction_that_outlasts_the_loss_gets_no_marker, the_producer_goes_on_and_its_backup_still_fits, the_index_tells_how_each_transaction_ended,
    a_transaction_without_an_outcome_is_aborted_and_named, a_backup_supplies_the_batches_before_a_lost_marker, an_interruption_changes_no_outcome,
    committed_reads_stop_at_a_transaction_whose_marker_and_index_are_damaged, the_same_damage_in_the_active_segment_ends_the_log)

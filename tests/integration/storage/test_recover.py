"""penstock recover examines a single node's directories, repairs them from a backup, and destroys nothing."""
import itertools, json, os, re, shlex, shutil, subprocess, tempfile
from pathlib import Path

from tests.harness.batches import batch, parse_batches, raw_batches
from tests.harness.penstock import BUILD, TMP, Broker, left_out, run, wait_for
from tests.harness.transactions import Producer, read_committed

SMALL = ["transaction.state.log.num.partitions=1", "log.cleaner.dedupe.buffer.size=4194304"]
DAY_MS = 86400000


def command(*words, status=0, wrapper=()):
    done = subprocess.run([*wrapper, os.path.join(BUILD, "penstock"), *map(str, words)], capture_output=True, text=True, timeout=120,
                          env=dict(os.environ, TMPDIR=TMP, **({"ASAN_OPTIONS": "detect_leaks=0"} if wrapper else {})))
    assert status in (None, done.returncode), done
    return done.stdout + done.stderr


def recover(*words, **more):
    return command("recover", *words, **more)


def remedies(text, backup=None):
    return [[backup if word == "BACKUP" else word for word in shlex.split(line)] for line in re.findall("`penstock recover (.*?)`", text)]


def contents(folder):
    return {path: path.read_bytes() for path in Path(folder).rglob("*") if path.is_file()}


def value(offset):
    return b"value %03d;" % offset * 20


def started(name, *settings):
    """The topic t begins a segment at every tenth offset of write()."""
    broker = Broker(name, [*SMALL, *settings]).start()
    assert broker.client().create_topic("t", configs=[("segment.ms", str(DAY_MS)), ("retention.ms", "-1"), ("index.interval.bytes", "1")])[0] == 0
    return broker


def write(broker, offsets, make=value):
    client = broker.client()
    for offset in offsets:
        assert client.produce("t", batch([make(offset)], (1 + offset // 10) * 2 * DAY_MS)) == (0, offset)


def back_up(broker):
    broker.stop()
    return shutil.copytree(broker.dir, broker.dir + " backup")


def filled(name, backed_up=25, end=35):
    broker = started(name)
    write(broker, range(backed_up))
    backup = back_up(broker)
    write(broker.start(), range(backed_up, end))
    broker.stop()
    return broker, backup


def segment(folder, base, name="t-0"):
    return Path(folder, name, "%020d.log" % base)


def spoil(path, offset, at=100):
    data = bytearray(path.read_bytes())
    position, = [raw.position for raw in raw_batches(path.read_bytes()) if raw.base == offset]
    data[position + at] ^= 0x40
    path.write_bytes(data)


def served(broker, topic="t"):
    """Starts the broker, which must report no damage, and returns the values by offset."""
    lines = broker.start().cli("consume", topic, "-o", "beginning", "-e", "-f", "%o=%s\\n").splitlines()
    assert not broker.has_logged("log.damaged"), broker.text()
    broker.stop()
    return {int(offset): text.encode() for offset, text in (line.split("=") for line in lines)}


def expect(broker, offsets):
    found = served(broker)
    assert found == {offset: value(offset) for offset in offsets}, sorted(found)


def the_printed_remedies_lose_only_what_no_copy_has():
    broker, backup = filled("remedies")
    assert "Nothing needs a repair" in recover(broker.dir)
    spoil(segment(broker.dir, 0), 3)
    segment(broker.dir, 10).unlink()
    os.truncate(segment(broker.dir, 20), 0)
    for offset in (33, 31):  # without their lengths, only the index leads to the next batches
        spoil(segment(broker.dir, 30), offset, at=8)
    before, backed_up = contents(broker.dir), contents(backup)
    text = recover(broker.dir, status=1)
    assert re.findall(r"offsets (\d+ to \d+) are missing", text) == ["3 to 3", "10 to 19", "20 to 29", "31 to 31", "33 to 33"], text
    plan = [json.loads(line) for line in recover("-nJ", "--from", backup, broker.dir, status=1).splitlines()]
    assert [(line["firstOffset"], line["lastOffset"]) for line in plan if line["outcome"] == "repairable"] == [(3, 3), (10, 19), (20, 24)], plan
    assert contents(broker.dir) == before
    text = recover(*remedies(text, backup)[0], status=1)
    assert "restored offsets 10 to 19" in text and "gave up" not in text, text
    text = recover(*remedies(text)[-1])
    assert re.findall("gave up offsets (.*)", text) == ["25 to 29", "31 to 31", "33 to 33"], text
    assert {data for path, data in before.items() if path.suffix == ".log"} <= set(contents(broker.dir).values())
    assert contents(backup) == backed_up and "Nothing needs a repair" in recover(broker.dir)
    command("dump", "--verify", broker.dir)
    expect(broker, [*range(25), 30, 32, 34])


def can_trace():
    if subprocess.run("strace -o /dev/null true", shell=True, capture_output=True).returncode == 0:
        return True
    left_out("strace cannot run")
    return False


def interrupted_repairs(broker, state, fault, *words):
    """For each sync of the repair, puts the directory into this state, lets the sync meet the fault, and yields the repair's output."""
    trace = Path(TMP, "trace")
    for count in itertools.count(1):
        shutil.rmtree(broker.dir)
        shutil.copytree(state, broker.dir)
        strace = ["strace", "-o", trace, "-e", "trace=fsync,fdatasync", "-e", "inject=%s:when=%d" % (fault, count)]
        yield recover(*words, broker.dir, status=None, wrapper=strace)
        if not re.search("INJECTED|SIGKILL", trace.read_text()):
            break
    assert count > 3, (fault, count)


def one_failed_read_makes_no_batch_count_as_damaged():
    if not can_trace():
        return
    broker, state = filled("misread", 25, 25)
    spoil(segment(state, 0), 3)
    path, trace = segment(broker.dir, 0), Path(TMP, "trace")
    for call in "pread64", "preadv2":
        for count in itertools.count(1):
            shutil.rmtree(broker.dir)
            shutil.copytree(state, broker.dir)
            strace = ["strace", "-o", trace, "-P", path, "-e", "trace=" + call, "-e", "inject=%s:error=EIO:when=%d" % (call, count)]
            text = recover("--accept-loss", broker.dir, status=None, wrapper=strace)
            if "INJECTED" not in trace.read_text():
                break
            assert {raw.base for raw in raw_batches(path.read_bytes())} >= set(range(10)) - {3}, (call, count, text)
        assert count > 1


def a_repair_can_be_killed_or_fail_at_any_sync():
    if not can_trace():
        return
    broker, backup = filled("interrupted", 25, 25)
    spoil(segment(broker.dir, 0), 3)
    segment(broker.dir, 10).unlink()
    os.truncate(segment(broker.dir, 20), len(batch([value(0)])))
    damaged = shutil.copytree(broker.dir, broker.dir + ".damaged")
    emptied = shutil.copytree(broker.dir, broker.dir + ".emptied", ignore=shutil.ignore_patterns("t-0"))
    for state, fault in (damaged, "fsync:signal=KILL"), (damaged, "fdatasync:error=ENOSPC"), (emptied, "fsync:signal=KILL"):
        for text in interrupted_repairs(broker, state, fault, "--accept-loss", "--from", backup):
            assert "gave up" not in text + recover("--from", backup, broker.dir)
            for base in (0, 10, 20):
                assert segment(broker.dir, base).read_bytes() == segment(backup, base).read_bytes(), (fault, base, text)
        expect(broker, range(25))


def a_killed_repair_remembers_where_a_lost_folder_ended():
    """A complete backup must leave no gap. With an older one, the offsets of the lost records must not be given out again."""
    if not can_trace():
        return
    for end, next_offset in (25, 25), (35, 2000000):
        broker, backup = filled("remembered-%d" % end, 25, end)
        emptied = shutil.copytree(broker.dir, broker.dir + ".emptied", ignore=shutil.ignore_patterns("t-0"))
        for _ in interrupted_repairs(broker, emptied, "fsync:signal=KILL", "--from", backup):
            text = recover("--from", backup, broker.dir)
            assert broker.start().client().produce("t", batch([b"new"])) == (0, next_offset), text
            assert broker.has_logged("log.end.missing") == (end > 25)
            broker.kill()


def a_backup_does_not_roll_back_a_compacted_topic():
    broker = Broker("compacted", [*SMALL, "log.cleaner.backoff.ms=50"]).start()
    configs = [("segment.ms", str(DAY_MS)), ("retention.ms", "-1"), ("min.cleanable.dirty.ratio", "0")]
    assert broker.client().create_topic("t", configs=configs)[0] == 0

    def put(day, keys):
        for key in keys:
            assert broker.client().produce("t", batch([b"day%d" % day * 20], 2 * day * DAY_MS, keys=[key.encode()]))[0] == 0
    put(1, "aaakaaaa")
    put(2, "b")
    backup = back_up(broker)
    broker.start()
    put(2, "a")
    put(3, "c")
    broker.cli("configs", "set", "-t", "t", "cleanup.policy=compact")
    wait_for(lambda: not segment(broker.dir, 8).exists(), "the compaction")
    broker.stop()
    current = served(broker)
    spoil(segment(broker.dir, 0), 3)  # compaction has kept this batch as it was
    assert "restored offsets" in recover("--from", backup, broker.dir) and served(broker) == current
    shutil.copy(segment(backup, 0), segment(broker.dir, 0))
    assert "from another state of the log" in command("dump", "--verify", broker.dir, status=1)
    assert "could bring back deleted keys" in recover("--from", backup, broker.dir, status=1)
    assert "gave up offsets 0 to 9" in recover("--accept-loss", "--from", backup, broker.dir)
    assert list(served(broker)) == [10]


def a_smaller_file_from_before_a_compaction_is_not_served():
    broker = started("smaller", "log.cleaner.backoff.ms=50")
    for day, key in (1, b"a"), (2, b"a"), (2, b"b"), (3, b"c"):
        assert broker.client().produce("t", batch([b"day%d" % day], 2 * day * DAY_MS, keys=[key]))[0] == 0
    backup = back_up(broker)
    broker.start().cli("configs", "set", "-t", "t", "cleanup.policy=compact")
    wait_for(lambda: not segment(broker.dir, 1).exists(), "the compaction")
    broker.stop()
    assert segment(backup, 0).stat().st_size < segment(broker.dir, 0).stat().st_size
    shutil.copy(segment(backup, 0), segment(broker.dir, 0))
    assert broker.start().client().fetch("t", 0)[0] == 2 and broker.has_logged("log.segment.stale")  # CORRUPT_MESSAGE
    broker.stop()
    assert "gave up offsets 0 to 2" in recover("--accept-loss", broker.dir) and list(served(broker)) == [3]


def a_dry_run_agrees_with_the_start():
    broker = started("forecast")
    broker.stop()  # the checkpoints now list the topic
    broker.start()
    log, = Path(broker.dir, "__cluster_metadata-0").glob("*.log")
    size = log.stat().st_size
    assert broker.client().create_topic("late")[0] == 0
    broker.kill()
    log.write_bytes(log.read_bytes() + b"torn")
    assert "; 4 bytes to truncate" in recover("-n", broker.dir, status=1)
    os.truncate(log, size)
    Path(broker.dir, "metadata.copy").unlink()
    shutil.rmtree(Path(broker.dir, "t-0"))
    outcomes = {line["partition"]: line["outcome"] for line in map(json.loads, re.findall("{.*}", recover("-nJ", broker.dir, status=1)))}
    assert outcomes == {"__cluster_metadata-0": "changed", "t-0": "changed", "late-0": "refused"}, outcomes
    assert broker.start().has_logged("partition.lost") and list(Path(broker.dir).glob("late-0.*-stray"))
    broker.stop()


def root_leaves_no_files_of_its_own_in_a_volume():
    if os.geteuid() != 0:
        left_out("needs root")
        return
    broker, _ = filled("volume", 25, 25)
    segment(broker.dir, 10).unlink()
    with tempfile.TemporaryDirectory(dir="/tmp") as volume:
        shutil.copytree(broker.dir, volume, dirs_exist_ok=True)
        if subprocess.run(["chown", "-R", "65534:65534", volume]).returncode != 0:
            left_out("there is no other user")
            return
        os.chown(volume, 0, 65534)
        os.chmod(volume, 0o770)
        assert "gave up" in recover("--accept-loss", volume)
        assert {path.stat().st_uid for path in Path(volume).rglob("*")} == {65534}


def a_partial_backup_shows_no_undecided_transaction():
    broker = started("transactions")
    first, second = Producer(broker.client(), "first"), Producer(broker.client(), "second")
    assert first.send("t", [b"committed"])[0] == 0 and first.end() == 0
    assert first.send("t", [b"aborted"])[0] == 0 and second.send("t", [b"open"])[0] == 0 and first.end(False) == 0
    wait_for(lambda: broker.client().fetch("t", 0)[1] == 5, "the marker")
    backup = back_up(broker)
    Producer(broker.start().client(), "second")  # aborts the open transaction
    assert broker.client().produce("t", batch([b"lost"]))[0] == 0
    broker.stop()
    for path in Path(broker.dir, "t-0").glob("%020d.*" % 0):
        path.unlink()
    assert "restored offsets 0 to 1 " in recover("--accept-loss", "--from", backup, broker.dir)
    assert broker.start().client().produce("t", batch([b"new"]))[0] == 0
    assert read_committed(broker.client(), "t") == [b"committed", b"new"]
    broker.stop()


def the_end_of_a_lost_segment_comes_from_the_backup():
    broker, backup = filled("guessed", 5, 5)
    broker.start().kill()
    for path in (segment(broker.dir, 0), *Path(broker.dir).glob("t-0/*.snapshot"), *Path(broker.dir).glob("*-checkpoint")):
        path.unlink()
    broker.start().stop()  # it knows only that there was a record
    assert "restored the partition from the backup, which ends before offset 5" in recover("--from", backup, broker.dir)
    expect(broker, range(5))


def a_backup_fills_the_gap_that_a_start_has_left():
    """The lost records have two leader epochs and an aborted transaction, and a new record follows the gap."""
    for name, lose in ("end", lambda folder: os.truncate(folder / ("%020d.log" % 0), 0)), ("folder", shutil.rmtree):
        broker = started("gap-" + name)
        assert broker.client().produce("t", batch([b"first"]))[0] == 0
        producer = Producer(broker.restart().client(), "app")
        assert producer.send("t", [b"aborted"])[0] == producer.end(False) == producer.send("t", [b"second"])[0] == producer.end() == 0
        wait_for(lambda broker=broker: broker.client().fetch("t", 0)[1] == 5, "the marker")
        backup = back_up(broker)
        lose(Path(broker.dir, "t-0"))
        assert broker.start().client().produce("t", batch([b"new"])) == (0, 2000000)
        broker.stop()
        text = recover(broker.dir)
        assert "t-0: has a gap from offset 0 on" in text and "Nothing needs a repair" not in text, text
        assert "restored offsets 0 to 4 " in recover(*remedies(text, backup)[0])
        text = recover(broker.dir)
        assert "has a gap" not in text and "Nothing needs a repair" in text, text
        assert read_committed(broker.start().client(), "t") == [b"first", b"second", b"new"] and not broker.has_logged("log.damaged")
        broker.stop()


def a_partly_filled_gap_is_named_until_its_loss_is_dismissed():
    broker, backup = filled("partly", 3, 5)
    os.truncate(segment(broker.dir, 0), 0)
    assert broker.start().client().produce("t", batch([b"new"])) == (0, 2000000)
    broker.stop()
    assert "restored offsets 0 to 2 " in recover("--from", backup, broker.dir)
    assert "t-0: has a gap from offset 3 on" in recover(broker.dir)
    address = "127.0.0.1:%d" % broker.start().port
    digest = re.search(r"--dismiss (\w+)`", command("cluster", "status", "-b", address, status=1))[1]
    assert "would dismiss" in broker.cli("cluster", "losses", "--dismiss", digest, "--dry-run") and digest in broker.cli("cluster", "losses")
    broker.cli("cluster", "losses", "--dismiss", digest)
    broker.stop()
    assert "has a gap" not in recover(broker.dir)


def a_folder_is_restored_after_a_start_without_it():
    broker, backup = filled("late", 25, 25)
    shutil.rmtree(Path(broker.dir, "t-0"))
    broker.start().stop()
    assert "restored the partition" in recover("--from", backup, broker.dir)
    expect(broker, range(25))
    assert broker.start().client().produce("t", batch([b"new"])) == (0, 2000000) and broker.text().count(" log.loss ") == 1
    broker.stop()


def a_repair_keeps_the_bytes_that_recovery_cuts():
    broker, backup = filled("cut", 5, 5)
    broker.start().kill()
    spoil(segment(broker.dir, 0), 4, at=8)
    damaged = segment(broker.dir, 0).read_bytes()
    assert "restored offsets 4 to 4 " in recover("--from", backup, broker.dir) and damaged in contents(broker.dir).values()
    segment(broker.dir, 0).write_bytes(segment(broker.dir, 0).read_bytes() + b"torn")
    recover("--accept-loss", Path(broker.dir, "t-0"))
    recover("--dry-run", broker.dir)
    expect(broker, range(5))


def erase_all_traces(broker):
    """Lets the next start use lost offsets again, as earlier releases did."""
    for pattern in "*-checkpoint", "t-0/*.snapshot", "t-0/leader-epoch-checkpoint":
        for path in Path(broker.dir).glob(pattern):
            path.unlink()


def a_wrong_backup_is_not_used():
    broker, backup = filled("wrong", 5, 5)
    os.truncate(segment(broker.dir, 0), 0)
    erase_all_traces(broker)
    write(broker.start(), range(3), lambda offset: value(offset + 100))
    broker.stop()
    spoil(segment(broker.dir, 0), 1)
    text = recover("--from", backup, broker.dir, status=1)
    assert "given those offsets to other records" in text and "restored" not in text, text
    assert "its own backup" in recover("-n", "--from", broker.dir, broker.dir, status=1)
    assert "whole data directory" in recover("--from", Path(backup, "t-0"), broker.dir, status=1)
    Path(backup, "meta.properties").write_text("version=1\nnode.id=1\ncluster.id=other\n")
    assert "another cluster" in recover("--accept-loss", "--from", backup, broker.dir, status=1)


def a_backup_with_another_kind_of_batch_at_an_offset_is_not_used():
    broker, backup = filled("reused", 8, 8)
    broker.start().kill()
    os.truncate(segment(broker.dir, 0), 3 * len(batch([value(0)])))
    erase_all_traces(broker)
    broker.start().cli("produce", "-t", "t", "-z", "gzip", stdin=value(3).decode())
    broker.stop()
    text = recover("--from", backup, broker.dir, status=None)
    assert "restored" not in text and "input/output error" not in text, text
    expect(broker, range(4))


def small_files_and_metadata_are_repaired():
    broker, backup = filled("small", 15, 15)
    Path(broker.dir, "t-0", "partition.metadata").write_text("?")
    index = segment(broker.dir, 0).with_suffix(".index")
    index.write_bytes(index.read_bytes()[:-1] + bytes([index.read_bytes()[-1] ^ 8]))
    text = recover(broker.dir, status=1)
    assert "wrong index" in text and "partition.metadata is unreadable" in text and "lose nothing" in text, text
    recover(*remedies(text)[0])
    Path(broker.dir, "meta.properties").write_text("version=1\n")
    recover("--from", backup, broker.dir)
    expect(broker, range(15))
    shutil.rmtree(Path(broker.dir, "__cluster_metadata-0"))
    Path(broker.dir, "metadata.copy").unlink()
    text = recover("--accept-loss", broker.dir, status=1)  # this could be a second disk
    assert not Path(broker.dir, "__cluster_metadata-0").exists()
    recover(*remedies(text)[-1])
    expect(broker, range(15))


def dump_notices_missing_segments():
    broker, _ = filled("dump", 35, 35)
    broker.start().kill()
    for base in (0, 30):
        segment(broker.dir, base).unlink()
    text = command("dump", "--verify", broker.dir, status=1)
    assert "offsets 0 to 9 is missing" in text and "the last segment is missing" in text, text


def with_two_disks(name):
    second = os.path.join(TMP, name + "-second")
    broker = Broker(name, [*SMALL, "log.dirs=%s,%s" % (os.path.join(TMP, name), second)]).start()
    assert broker.client().create_topic("first")[0] == 0 and broker.client().create_topic("t", configs=[("retention.ms", "-1")])[0] == 0
    write(broker, range(3))
    broker.stop()
    assert Path(second, "t-0").exists()
    os.rename(second, second + ".disk")
    return broker, second


def an_empty_disk_waits_for_the_operator():
    broker, second = with_two_disks("replaced")
    for turn in range(2):
        assert broker.start().client().produce("t", batch([b"x"]))[0] != 0
        assert broker.client().create_topic("new%d" % turn)[0] == 0
        broker.stop()
    assert not list(Path(second).glob("*-0")), "mounting the disk would hide these"
    shutil.rmtree(second)
    shutil.copytree(second + ".disk", second)
    expect(broker, range(3))
    for choice, offsets in (0, range(3)), (-1, []):
        shutil.rmtree(second)
        broker.start().stop()
        line = next(line for line in broker.text().splitlines() if "partition.offline" in line)
        recover(*remedies(recover(*remedies(line)[0], status=1), second + ".disk")[choice])
        expect(broker, offsets)


def a_disk_that_leaves_log_dirs_is_given_up_and_can_return():
    broker, second = with_two_disks("removed")
    both = broker.settings.pop()
    assert broker.start().client().produce("t", batch([b"new"])) == (0, 1000000)
    assert broker.has_logged("partition.lost")
    broker.stop()
    os.rename(second + ".disk", second)
    broker.settings.append(both)
    assert served(broker) == {1000000: b"new"}
    stray, = Path(second).glob("t-0.*-stray")
    assert "--accept-loss" in recover("--adopt", stray, broker.dir, second, status=1)
    recover("--adopt", "--accept-loss", stray, broker.dir, second)
    expect(broker, range(3))
    replaced, = Path(broker.dir).glob("t-0.*-stray")
    assert parse_batches(segment(broker.dir, 0, replaced.name).read_bytes())[-1][2] == b"new"


def a_directory_that_is_left_out_by_mistake_is_awaited():
    broker, second = with_two_disks("forgotten")
    os.rename(second + ".disk", second)
    for is_meant in False, True:
        both = broker.settings.pop()
        assert broker.start().client().produce("t", batch([b"x"]))[0] != 0
        broker.stop()
        line = next(line for line in broker.text().splitlines() if "partition.offline" in line and second in line)
        if is_meant:
            recover(*remedies(recover(*remedies(line)[0], status=1))[-1])
            expect(broker, [])
        broker.settings.append(both)
        expect(broker, range(3))


def a_disk_that_returns_wins_over_a_blank_folder():
    broker, second = with_two_disks("returned")
    both = broker.settings.pop()
    expect(broker, [])
    os.rename(second + ".disk", second)
    broker.settings.append(both)
    expect(broker, range(3))


def folders_are_set_aside_moved_and_discarded():
    broker, _ = filled("folders", 15, 15)
    folder, target = Path(broker.dir, "t-0"), Path(TMP, "metadata-disk")
    for path in (folder, broker.dir, segment(broker.dir, 0)):
        assert "was not set aside" in recover("--discard", path, status=1)
    recover("--set-aside", Path(broker.dir, "__cluster_metadata-0"), status=1)
    recover("--set-aside", folder)
    stray, = Path(broker.dir).glob("t-0.*-stray")
    other = started("other")
    assert "stop it first" in recover("--adopt", stray, other.dir, status=1)
    other.stop()
    recover("--adopt", stray, other.dir)
    expect(other, range(15))
    recover("--discard", stray)
    assert not stray.exists()
    prepared = Path(broker.dir, "controller", "new-quorum")
    prepared.mkdir(parents=True)
    recover("--discard", prepared)
    assert not prepared.exists()
    target.mkdir()
    for _ in range(2):
        recover("--move-metadata", target, other.dir)
    other.settings.append("metadata.log.dir=%s" % target)
    expect(other, range(15))
    assert not other.has_logged("metadata.dir") and "Nothing needs a repair" in recover(other.dir, target)


run(the_printed_remedies_lose_only_what_no_copy_has, a_repair_can_be_killed_or_fail_at_any_sync, a_backup_does_not_roll_back_a_compacted_topic,
    a_killed_repair_remembers_where_a_lost_folder_ended,
    a_partial_backup_shows_no_undecided_transaction, the_end_of_a_lost_segment_comes_from_the_backup, a_wrong_backup_is_not_used,
    a_backup_with_another_kind_of_batch_at_an_offset_is_not_used, a_backup_fills_the_gap_that_a_start_has_left,
    a_partly_filled_gap_is_named_until_its_loss_is_dismissed,
    a_folder_is_restored_after_a_start_without_it,
    small_files_and_metadata_are_repaired, dump_notices_missing_segments, an_empty_disk_waits_for_the_operator,
    a_disk_that_leaves_log_dirs_is_given_up_and_can_return, folders_are_set_aside_moved_and_discarded, a_repair_keeps_the_bytes_that_recovery_cuts,
    a_smaller_file_from_before_a_compaction_is_not_served, a_dry_run_agrees_with_the_start, root_leaves_no_files_of_its_own_in_a_volume,
    a_directory_that_is_left_out_by_mistake_is_awaited, a_disk_that_returns_wins_over_a_blank_folder, one_failed_read_makes_no_batch_count_as_damaged)

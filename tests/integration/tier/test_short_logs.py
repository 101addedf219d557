"""A log that has lost its end or its folder takes the records from the bucket before it accepts new ones."""
import contextlib
import itertools
import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.crc import crc32c
from tests.harness.groups import GroupClient
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, left_out, run, wait_for
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, changed, flipped
from tests.harness.saturation import FILL_COUNT, SMALL_BACKLOG, fill, paused_seconds
from tests.harness.tiering import EARLIEST_PENDING, SMALL_SEGMENTS, value_at
from tests.harness.transactions import Producer, read_committed

AFTER_GAP = 2000000
KAFKA_STORAGE_ERROR = 56
NOTE_CHECKED = slice(256, -4)  # what penstock-bucket says about the checked manifest
SETTINGS = [*KEEP_ROUNDS, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]


def produce_when_online(broker: BackedUpBroker, topic: str) -> int:
    return wait_for(lambda: (result := broker.client().produce(topic, batch([b"new"])))[0] == 0 and result, "the partition")[1]


def lose_folder(broker: BackedUpBroker, topic: str) -> None:
    shutil.rmtree(Path(broker.dir, topic + "-0"))


def test_lost_folders_come_back() -> None:
    broker = BackedUpBroker("folders", SETTINGS).start()
    broker.create_tiered("tiered")
    create(broker.client(), "plain", SMALL_SEGMENTS)
    create(broker.client(), "trimmed", SMALL_SEGMENTS)
    create(broker.client(), "table", {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.compaction.lag.ms": "86400000"})
    values = {topic: broker.fill(topic, 14) for topic in ("tiered", "plain", "trimmed", "table")}
    broker.wait_for_offset("tiered", EARLIEST_PENDING, 12)
    broker.client().delete_records("trimmed", 6)
    group = GroupClient(broker.port)
    group.find_coordinator("g")
    assert group.commit("g", {("plain", 0): 9}) == 0
    broker.stop()
    for topic in *values, "__consumer_offsets":
        lose_folder(broker, topic)
    broker.start()
    for topic, old in values.items():
        start = 6 if topic == "trimmed" else 0
        result = wait_for(lambda topic=topic: (result := broker.client().produce(topic, batch([b"new"], keys=[b"new"])))[0] == 0 and result, topic)
        assert result == (0, 14) and broker.values(topic, start) == [*old[start:], b"new"], topic
    assert broker.offset("trimmed", -2) == 6 and broker.segment_bases("tiered")[0] == 12, "the objects stay in the store"
    assert GroupClient(broker.port).committed("g")["plain", 0][0] == 9
    broker.stop()
    assert not broker.has_logged("log.loss") and not broker.has_logged("backup.copy.kept") and broker.has_logged("backup.complete")
    broker.come_back()
    assert broker.values("tiered") == [*values["tiered"], b"new"]
    broker.stop()


def test_the_refill_pauses_for_a_saturated_disk() -> None:
    broker = BackedUpBroker("saturated", SETTINGS, http=True, faults=True).start()
    create(broker.client(), "t")
    fill(broker, "t")
    broker.stop()
    lose_folder(broker, "t")
    broker.environment |= SMALL_BACKLOG
    broker.fail("write_back", "/t-0/", "HOLD")
    broker.start().wait_for_event("backup.repaired")
    assert paused_seconds(broker) >= 2
    broker.work()
    assert produce_when_online(broker, "t") == FILL_COUNT
    broker.stop()


def test_deleted_records_do_not_come_back_with_the_end() -> None:
    broker = BackedUpBroker("deleted", SETTINGS).start()
    create(broker.client(), "t")
    values = broker.fill("t", 10)
    broker.stop()
    broker.start()
    assert broker.client().delete_records("t", 8)[0] == 0
    broker.lose_power()
    os.truncate(Path(broker.dir, "t-0", "%020d.log" % 0), 4 * len(batch(values[:1])))
    assert produce_when_online(broker.start(), "t") == 10
    assert broker.offset("t", -2) == 8 and broker.values("t", 8) == [*values[8:], b"new"]
    broker.stop()


def test_an_emptied_folder_keeps_the_records_below_its_local_start() -> None:
    """The checkpoint of the log starts has only the local start."""
    broker = BackedUpBroker("local-start", SETTINGS).start()
    broker.create_tiered("t")
    values = broker.fill("t", 14)
    wait_for(lambda: broker.segment_bases("t") == [12], "local retention")
    broker.stop()
    for path in Path(broker.dir, "t-0").iterdir():
        if path.name != "partition.metadata":
            path.unlink()
    assert produce_when_online(broker.start(), "t") == 14
    assert broker.offset("t", -2) == 0 and broker.values("t") == [*values, b"new"]
    broker.stop()


def test_a_killed_start_loses_nothing() -> None:
    """The first start hangs at a FIFO while it opens the logs."""
    broker = BackedUpBroker("interrupted", SETTINGS).start()
    for topic in "t", "hangs":
        create(broker.client(), topic)
    broker.fill("t", 3)
    broker.stop()
    lose_folder(broker, "t")
    with changed(fifo := broker.dir + "/hangs-0/partition.metadata", lambda data: None):
        os.mkfifo(fifo)
        broker.launch()
        wait_for(lambda: not Path(broker.dir, ".kafka_cleanshutdown").exists(), "the opening of the logs")
        broker.kill()
        os.unlink(fifo)
    assert produce_when_online(broker.start(), "t") == 3 and not broker.has_logged("log.loss")
    broker.kill()


def test_aborted_records_stay_hidden() -> None:
    broker = BackedUpBroker("aborts", SETTINGS).start()
    create(broker.client(), "t")
    producer = Producer(broker.client(), "shop")
    for index in range(6):
        assert producer.send("t", [value_at(index)])[0] == producer.end(commit=index % 2 == 0) == 0
    broker.stop()
    os.truncate(Path(broker.dir, "t-0", "%020d.log" % 0), len(value_at(0)) + 200)
    assert produce_when_online(broker.start(), "t") == 12
    assert read_committed(broker.client(), "t") == [*map(value_at, range(0, 6, 2)), b"new"]
    broker.stop()


def test_what_the_bucket_lacks_becomes_a_gap() -> None:
    broker = BackedUpBroker("partly", SETTINGS).start()
    create(broker.client(), "t")
    values = broker.fill("t", 5)
    broker.stop()
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.settings.append("penstock.tier.stop.timeout.ms=1")
    broker.start().fill("t", 3)
    broker.stop()
    os.rename(broker.bucket + ".away", broker.bucket)
    lose_folder(broker, "t")
    assert produce_when_online(broker.start(), "t") == AFTER_GAP and read_committed(broker.client(), "t") == [*values, b"new"]
    assert "partition=t-0 first_offset=5 end_offset=8 cause=end_missing" in broker.text()
    broker.stop()


def killed_after_a_round(name: str) -> tuple[BackedUpBroker, list[bytes]]:
    """The bucket and the checkpoints have the five records that this returns, but the log has three more."""
    broker = BackedUpBroker(name, [*SETTINGS, "replica.high.watermark.checkpoint.interval.ms=3600000"]).start()
    create(broker.client(), "t")
    values = broker.fill("t", 5)
    broker.stop()
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.settings.append("penstock.tier.stop.timeout.ms=1")
    broker.start().fill("t", 3)
    broker.kill()
    os.rename(broker.bucket + ".away", broker.bucket)
    for name in "replication", "recovery-point":  # a round that fails may still have saved them
        Path(broker.dir, name + "-offset-checkpoint").write_text("0\n1\nt 0 5\n")
    return broker, values


def test_files_that_are_lost_after_a_kill_leave_a_gap() -> None:
    for steps in "folder", "segment", "folder recover", "segment recover", "folder outage", "folder outage recover", "folder accept":
        broker, values = killed_after_a_round(steps.replace(" ", "-"))
        if "folder" in steps:
            lose_folder(broker, "t")
        else:
            broker.lose_journal()
            os.truncate(Path(broker.dir, "t-0", "%020d.log" % 0), 0)
        if "outage" in steps:  # the clean stop must not make the broker forget the kill
            os.rename(broker.bucket, broker.bucket + ".away")
            broker.start().wait_for_event("backup.repair.failed").stop()
            os.rename(broker.bucket + ".away", broker.bucket)
        if "recover" in steps:
            broker.offline("recover", "--from", broker.url, broker.dir)
        if "accept" in steps:
            broker.offline("recover", "--accept-loss", broker.dir)
        assert produce_when_online(broker.start(), "t") == AFTER_GAP, steps
        assert read_committed(broker.client(), "t") == [*values, b"new"], steps
        assert "partition=t-0 first_offset=5 end_offset=-1 cause=end_missing" in broker.text(), steps
        broker.kill()
        assert produce_when_online(broker.start(), "t") == AFTER_GAP + 1, steps
        broker.kill()


def killed_before_the_check(name: str, restarts: bool) -> tuple[BackedUpBroker, list[bytes]]:
    """The last round has reached the bucket with three new records, but the note still calls an earlier one the last that was checked."""
    broker = BackedUpBroker(name, SETTINGS).start()
    note = Path(broker.dir, "penstock-bucket")
    create(broker.client(), "t")
    values = broker.fill("t", 5)
    broker.stop()
    if not restarts:
        checked = note.read_bytes()[NOTE_CHECKED]
        broker.start()
        wait_for(lambda: note.read_bytes()[NOTE_CHECKED] != checked, "the first round")
    checked = note.read_bytes()[NOTE_CHECKED]
    values += (broker.start() if restarts else broker).fill("t", 3)
    broker.stop()
    content = note.read_bytes()[:NOTE_CHECKED.start] + checked
    note.write_bytes(content + crc32c(content).to_bytes(4, "big"))
    return broker, values


def test_a_round_counts_although_a_kill_has_prevented_its_check() -> None:
    for steps in "start", "recover", "restart recover", "restart round":
        broker, values = killed_before_the_check("unchecked-" + steps.replace(" ", "-"), "restart" in steps)
        lose_folder(broker, "t")
        if "recover" in steps:
            assert "ends before offset 8" in broker.offline("recover", "--from", broker.url, broker.dir).stdout, steps
        if "round" in steps:  # a round that precedes the repair repeats the entry of the checked one
            broker.settings.append("penstock.tier.stop.timeout.ms=500")
            note, packs = Path(broker.dir, "penstock-bucket"), broker.in_bucket("packs/*")
            checked = note.read_bytes()[NOTE_CHECKED]
            with contextlib.ExitStack() as damage:
                for pack in packs:
                    damage.enter_context(changed(pack, lambda data: bytes(len(data))))
                broker.start()
                wait_for(lambda note=note, checked=checked: note.read_bytes()[NOTE_CHECKED] != checked, "a round")
                broker.kill()
        produce_when_online(broker.start(), "t")
        assert read_committed(broker.client(), "t") == [*values, b"new"], steps
        broker.kill()


def test_recover_keeps_the_records_that_only_the_bucket_had() -> None:
    broker = BackedUpBroker("history", SETTINGS).start()
    broker.create_tiered("t")
    values = broker.fill("t", 14)
    for source in broker.url, broker.url, broker.dir + ".restored":
        wait_for(lambda: broker.segment_bases("t")[0] >= 12, "local retention")
        broker.stop()
        lose_folder(broker, "t")
        if source != broker.url:
            broker.offline("restore", "--rehearse", "--download", broker.url, source)
        broker.offline("recover", "--from", source, broker.dir)
        assert produce_when_online(broker.start(), "t") == len(values)
        values.append(b"new")
        assert broker.offset("t", -2) == 0 and broker.values("t") == values, source
    broker.stop()


def test_a_log_with_a_gap_is_tiered_restored_and_undeleted() -> None:
    broker = BackedUpBroker("gap", SETTINGS).start()
    broker.create_tiered("t")
    values = broker.fill("t", 2)
    broker.stop()
    checkpoint = Path(broker.dir, "replication-offset-checkpoint")
    checkpoint.write_text("0\n1\nt 0 5\n")
    assert produce_when_online(broker.start(), "t") == AFTER_GAP
    broker.stop()
    broker.come_back()
    assert read_committed(broker.client(), "t") == [*values, b"new"]
    values += [b"new", *broker.fill("t", 10)]
    wait_for(lambda: broker.segment_bases("t")[0] > AFTER_GAP, "local retention")
    assert broker.cli("consume", "t", "-o", "beginning", "-e", "-q").encode().splitlines() == values
    broker.stop()
    broker.look("verify")
    broker.start().client().delete_topic("t")
    broker.undelete("t")
    assert broker.cli("consume", "t", "-o", "beginning", "-e", "-q").encode().splitlines() == values
    broker.stop()


def test_a_gap_in_the_store_expires_only_with_a_later_record() -> None:
    broker = BackedUpBroker("expiry", SETTINGS).start()
    broker.create_tiered("t")
    broker.fill("t", 2)
    assert alter(broker.client(), TOPIC, "t", {"segment.ms": "60000"})[0] == 0
    broker.stop()
    Path(broker.dir, "replication-offset-checkpoint").write_text("0\n1\nt 0 5\n")
    client = broker.start().client()
    assert client.produce("t", batch([b"new"], int(time.time() * 1000) + 3000000)) == (0, AFTER_GAP)  # it begins a new segment
    wait_for(lambda: broker.segment_bases("t")[0] >= AFTER_GAP, "local retention")
    assert alter(client, TOPIC, "t", {"retention.ms": "1", "local.retention.ms": "1"})[0] == 0
    assert wait_for(lambda: client.list_offset("t", -2)[2], "the expiry of the old records") == 2
    assert broker.cli("consume", "t", "-o", "5", "-e", "-q") == "new\n"
    broker.stop()


def test_a_folder_that_was_given_up_keeps_its_tiered_records() -> None:
    """The operator may repeat the command, for example after an interruption."""
    for runs in 1, 2:
        broker = BackedUpBroker("accepted-%d" % runs, [*SETTINGS, "penstock.tier.backup=false"]).start()
        broker.create_tiered("t")
        values = broker.fill("t", 14)
        wait_for(lambda broker=broker: broker.segment_bases("t") == [12], "local retention")
        broker.stop()
        lose_folder(broker, "t")
        for _ in range(runs):
            broker.offline("recover", "--accept-loss", broker.dir)
        broker.offline("recover", broker.dir)
        assert produce_when_online(broker.start(), "t") == AFTER_GAP
        assert broker.cli("consume", "t", "-o", "beginning", "-e", "-q").encode().splitlines() == [*values[:12], b"new"], runs
        broker.stop()


def killed_broker(name: str, checkpoints: str) -> tuple[BackedUpBroker, list[bytes]]:
    """Its checkpoints are "missing", as on a replaced disk, or "old", from before the first record. Its bucket has the returned values."""
    broker = BackedUpBroker(name, SETTINGS).start()
    create(broker.client(), "t")
    create(broker.client(), "unused")
    values = broker.fill("t", 5)
    broker.stop()
    broker.start().kill()
    for file in "replication-offset-checkpoint", "recovery-point-offset-checkpoint":
        Path(broker.dir, file).unlink()
        if checkpoints == "old":
            Path(broker.dir, file).write_text("0\n1\nt 0 0\n")
    return broker, values


def test_a_folder_without_segments_is_given_up_like_a_missing_one() -> None:
    for number, (checkpoints, lost) in enumerate(itertools.product(("missing", "old"), ("0*", "*"))):
        broker, values = killed_broker("emptied-%d" % number, checkpoints)
        for file in Path(broker.dir, "t-0").glob(lost):
            file.unlink()
        broker.offline("recover", "--accept-loss", broker.dir)
        assert produce_when_online(broker.start(), "t") == AFTER_GAP, (checkpoints, lost)
        assert read_committed(broker.client(), "t") == [*values, b"new"], (checkpoints, lost)
        assert produce_when_online(broker, "unused") == 0
        broker.kill()


def test_recover_names_the_backup_for_a_folder_without_segments() -> None:
    for number, lost in enumerate(("*.log", "0*", "*")):
        broker, values = killed_broker("examined-%d" % number, "missing")
        assert "--from" not in broker.offline("recover", broker.dir).stdout
        for file in Path(broker.dir, "t-0").glob(lost):
            file.unlink()
        for flags in [], ["--accept-loss", "--dry-run"]:
            advice = [line for line in broker.offline("recover", *flags, broker.dir).stdout.splitlines() if "--from" in line]
            assert len(advice) == 1 and "t-0" in advice[0], (lost, flags, advice)
        broker.offline("recover", "--from", broker.url, broker.dir)
        produce_when_online(broker.start(), "t")
        assert read_committed(broker.client(), "t") == [*values, b"new"], lost
        broker.kill()


def lose_files(broker: BackedUpBroker, *patterns: str) -> None:
    for pattern in patterns:
        for file in list(Path(broker.dir).glob(pattern)):
            file.unlink()


def test_the_round_of_a_clean_stop_does_not_replace_lost_checkpoints() -> None:
    """A later run has used offset 5. In the first case, neither the directory nor the bucket shows that run."""
    for is_old_copy, reaches_bucket in (True, False), (True, True), (False, False):
        broker = BackedUpBroker("final-%d-%d" % (is_old_copy, reaches_bucket), SETTINGS).start()
        create(broker.client(), "t")
        values = broker.fill("t", 5)
        broker.stop()
        shutil.copytree(broker.dir, broker.dir + ".copy")
        settings = broker.settings
        if not reaches_bucket:
            broker.settings = [*settings, "penstock.tier.backup=false", "penstock.tier.url="]
        assert produce_when_online(broker.start(), "t") == 5
        broker.stop()
        broker.settings = settings
        if is_old_copy:
            shutil.rmtree(broker.dir)
            os.rename(broker.dir + ".copy", broker.dir)
        lose_files(broker, "*-offset-checkpoint", "t-0/0*")
        broker.offline("recover", "--from", broker.url, broker.dir)
        assert produce_when_online(broker.start(), "t") == AFTER_GAP, (is_old_copy, reaches_bucket)
        assert read_committed(broker.client(), "t") == [*values, b"new"] and broker.has_logged("log.end.missing")
        broker.kill()


def test_a_clean_stop_can_hide_an_offline_partition_from_the_checkpoints() -> None:
    broker = BackedUpBroker("offline-at-stop", SETTINGS).start()
    create(broker.client(), "other")
    create(broker.client(), "t")
    values = broker.fill("t", 5)
    broker.stop()
    lose_files(broker, "*-offset-checkpoint")
    Path(broker.dir, "t-0", "partition.metadata").write_text("damaged")
    assert broker.start().client().produce("t", batch([b"refused"]))[0] == KAFKA_STORAGE_ERROR
    broker.stop()
    lose_files(broker, "t-0/*")
    broker.offline("recover", "--accept-loss", broker.dir)
    assert produce_when_online(broker.start(), "t") == AFTER_GAP and read_committed(broker.client(), "t") == [*values, b"new"]
    broker.kill()


def test_a_crash_can_hide_a_young_partition_from_the_checkpoints() -> None:
    """The folder of "t" and the checkpoints look as they do when the creation of that topic is interrupted."""
    broker = BackedUpBroker("young", SETTINGS).start()
    create(broker.client(), "earlier")
    broker.stop()
    checkpoints = {file: file.read_bytes() for file in Path(broker.dir).glob("*checkpoint*")}
    create(broker.start().client(), "t")
    broker.fill("t", 5)
    broker.stop()
    broker.start().kill()
    lose_files(broker, "t-0/[!p]*")
    for file, content in checkpoints.items():
        file.write_bytes(content)
    broker.offline("recover", "--accept-loss", broker.dir)
    assert produce_when_online(broker.start(), "t") == AFTER_GAP and len(read_committed(broker.client(), "t")) == 6
    broker.kill()


def test_the_advice_for_a_tiered_folder_does_not_contradict_itself() -> None:
    broker = BackedUpBroker("advice", SETTINGS).start()
    broker.create_tiered("t")
    broker.fill("t", 14)
    wait_for(lambda: broker.segment_bases("t") == [12], "local retention")
    broker.stop()
    lose_files(broker, "*-offset-checkpoint", "t-0/0*")
    examined, given_up = (broker.offline("recover", *flags, broker.dir).stdout for flags in ([], ["--accept-loss"]))
    assert "--from" in examined and "--accept-loss" not in examined and "Nothing needs a repair" not in examined, (examined, given_up)
    assert "gone with the last segment" in given_up and "--accept-loss" not in given_up, given_up


def test_a_folder_that_is_given_up_asks_the_bucket_after_a_kill_too() -> None:
    """The command is killed at each of its syncs in turn."""
    if subprocess.run("strace -o /dev/null true", shell=True, capture_output=True).returncode != 0:
        left_out("strace cannot run")
        return
    for checkpoints in "missing", "old":
        for count in itertools.count(1):
            broker, values = killed_broker("killed-%s-%d" % (checkpoints, count), checkpoints)
            lose_folder(broker, "t")
            strace = ["strace", "-o", "/dev/null", "-e", "trace=fsync", "-e", "inject=fsync:signal=KILL:when=%d" % count]
            done = subprocess.run([*strace, os.path.join(BUILD, "penstock"), "recover", "--accept-loss", broker.dir], capture_output=True,
                                  env=dict(broker.environment, ASAN_OPTIONS="detect_leaks=0"), timeout=120)
            assert produce_when_online(broker.start(), "t") == AFTER_GAP, (checkpoints, count)
            assert read_committed(broker.client(), "t") == [*values, b"new"], (checkpoints, count)
            broker.kill()
            if done.returncode != -signal.SIGKILL:
                break
        assert count > 2 and done.returncode == 0, done


def test_the_partition_waits_for_an_intact_copy() -> None:
    broker = BackedUpBroker("waiting", SETTINGS).start()
    create(broker.client(), "t")
    create(broker.client(), "other")
    values = broker.fill("t", 5)
    broker.stop()
    lose_folder(broker, "t")
    broker.settings.append("penstock.tier.stop.timeout.ms=500")
    pack = max(broker.in_bucket("packs/*"), key=os.path.getmtime)
    with changed(pack, flipped(100)):
        for end in broker.kill, broker.stop:
            failures = broker.text().count("backup.repair.failed")
            client = broker.start().client()
            wait_for(lambda failures=failures: broker.text().count("backup.repair.failed") > failures, "an attempt")
            assert client.produce("t", batch([b"new"]))[0] == client.fetch("t", 5)[0] == KAFKA_STORAGE_ERROR
            assert client.produce("other", batch([b"new"]))[0] == 0
            end()
    assert produce_when_online(broker.start(), "t") == 5 and broker.values("t") == [*values, b"new"]
    broker.stop()


def test_the_operator_need_not_wait_for_the_store() -> None:
    broker = BackedUpBroker("outage", SETTINGS).start()
    create(broker.client(), "t")
    broker.fill("t", 5)
    broker.stop()
    lose_folder(broker, "t")
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.start().wait_for_event("backup.repair.failed").kill()
    assert "to go on without them, use --accept-loss" in broker.offline("recover", broker.dir).stdout
    broker.offline("recover", "--accept-loss", broker.dir)
    assert broker.start().client().produce("t", batch([b"new"])) == (0, AFTER_GAP)
    broker.kill()


def test_the_bucket_fills_a_gap_later() -> None:
    broker = BackedUpBroker("later", SETTINGS).start()
    create(broker.client(), "t")
    values = broker.fill("t", 5)
    broker.stop()
    os.truncate(Path(broker.dir, "t-0", "%020d.log" % 0), 0)
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.offline("recover", "--accept-loss", broker.dir)
    assert produce_when_online(broker.start(), "t") == AFTER_GAP
    broker.kill()
    os.rename(broker.bucket + ".away", broker.bucket)
    assert "restored offsets 0 to 4 " in broker.offline("recover", "--from", broker.url, broker.dir).stdout
    assert read_committed(broker.start().client(), "t") == [*values, b"new"]
    broker.kill()


def test_a_log_that_awaits_its_repair_is_no_failure_of_the_backup() -> None:
    """Unreadable packs delay the repair until a round has left the log out."""
    broker = BackedUpBroker("awaiting", [*SETTINGS, "penstock.tier.backup.interval.ms=100"]).start()
    note = Path(broker.dir, "penstock-bucket")
    create(broker.client(), "t")
    broker.fill("t", 5)
    broker.stop()
    lose_folder(broker, "t")
    with contextlib.ExitStack() as damage:
        for pack in broker.in_bucket("packs/*"):
            damage.enter_context(changed(pack, lambda data: bytes(len(data))))
        broker.start()
        for topic in "first", "second":  # a round reports its problem before the next one begins
            checked = note.read_bytes()[NOTE_CHECKED]
            create(broker.client(), topic)
            wait_for(lambda checked=checked: note.read_bytes()[NOTE_CHECKED] != checked, "a round")
        assert scrape(broker).get("penstock_backup_age_seconds") != 0
    assert "log cannot be read" not in broker.text(), broker.text()
    broker.kill()


def test_a_power_loss_needs_no_store() -> None:
    broker = BackedUpBroker("power", [*SETTINGS, "replica.high.watermark.checkpoint.interval.ms=20"])
    broker.settings.append("penstock.tier.backup.interval.ms=100")  # the first round may come before the last record
    broker.start()
    create(broker.client(), "t")
    broker.fill("t", 5)
    wait_for(lambda: (path := Path(broker.dir, "recovery-point-offset-checkpoint")).exists() and "t 0 5\n" in path.read_text(), "a round's checkpoint")
    broker.stop()
    broker.settings.pop()
    segment = Path(broker.dir, "t-0", "%020d.log" % 0)
    synced = segment.read_bytes()
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.start().fill("t", 3)
    wait_for(lambda: "t 0 8\n" in Path(broker.dir, "replication-offset-checkpoint").read_text(), "the checkpoint")
    broker.lose_power()
    segment.write_bytes(synced)
    assert broker.start().client().produce("t", batch([b"new"])) == (0, AFTER_GAP)
    broker.kill()


run(test_a_killed_start_loses_nothing, test_an_emptied_folder_keeps_the_records_below_its_local_start,
    test_a_folder_that_is_given_up_asks_the_bucket_after_a_kill_too,
    test_a_gap_in_the_store_expires_only_with_a_later_record, test_deleted_records_do_not_come_back_with_the_end,
    test_lost_folders_come_back, test_aborted_records_stay_hidden, test_what_the_bucket_lacks_becomes_a_gap, test_the_partition_waits_for_an_intact_copy,
    test_a_log_with_a_gap_is_tiered_restored_and_undeleted, test_a_folder_that_was_given_up_keeps_its_tiered_records, test_a_power_loss_needs_no_store,
    test_the_operator_need_not_wait_for_the_store, test_files_that_are_lost_after_a_kill_leave_a_gap,
    test_recover_keeps_the_records_that_only_the_bucket_had, test_a_round_counts_although_a_kill_has_prevented_its_check,
    test_a_folder_without_segments_is_given_up_like_a_missing_one, test_recover_names_the_backup_for_a_folder_without_segments,
    test_the_round_of_a_clean_stop_does_not_replace_lost_checkpoints, test_a_clean_stop_can_hide_an_offline_partition_from_the_checkpoints,
    test_a_crash_can_hide_a_young_partition_from_the_checkpoints, test_the_advice_for_a_tiered_folder_does_not_contradict_itself,
    test_the_bucket_fills_a_gap_later, test_a_log_that_awaits_its_repair_is_no_failure_of_the_backup, test_the_refill_pauses_for_a_saturated_disk)

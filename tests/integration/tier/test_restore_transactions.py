"""Restored transactions are whole, and groups agree with their output, also if the partitions end at different moments, as a cluster's do."""
import contextlib
import itertools
import shutil
import threading
from pathlib import Path

from tests.harness.admin import BROKER, TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.copying import NEVER_CLEANED
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, KEEP_ROUNDS, BackedUpBroker, flipped
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, LATEST, SMALL_SEGMENTS, value_at
from tests.harness.transactions import Producer, read_committed

INPUT_RECORDS = 100000
EAGER_CLEANER = ["log.cleaner.backoff.ms=20", "log.cleaner.dedupe.buffer.size=1048576"]
SLOW_CLEANER = {"log.cleaner.io.max.bytes.per.second": "20000"}
RESUMED_CLEANUP = {"penstock.log.cleanup.paused": "false", "log.cleaner.io.max.bytes.per.second": "1000000000"}


def counting_broker(name, *settings, **more):
    broker = BackedUpBroker(name, settings, **more).start()
    create(broker.client(), "input")
    create(broker.client(), "counter", NEVER_CLEANED)
    create(broker.client(), "output", SMALL_SEGMENTS)
    broker.cli("produce", "-t", "input", "-z", "zstd", stdin="x\n" * INPUT_RECORDS)
    return broker


def count(producer, number, commit=True):
    value = b"%d" % number if commit else b"aborted"
    assert producer.send("counter", [value])[0] == producer.send("output", [value])[0] == 0
    assert producer.send_position(producer.client, "job", "input", number) == 0
    assert producer.end(commit) == 0


def agreed_count(broker):
    position = broker.positions("job").get(("input", 0), 0)
    for topic in "counter", "output":
        broker.batches(topic)  # downloads them
        assert read_committed(broker.client(), topic) == [b"%d" % (index + 1) for index in range(position)], (topic, position)
    return position


def test_a_counter_survives_kills():
    broker, position = counting_broker("killed", *FREQUENT), 0

    def work(producer, done):
        with contextlib.suppress(OSError, Closed):
            for number in itertools.count(done[-1] + 1):
                count(producer, number, commit=False)
                count(producer, number)
                done.append(number)

    for flags in (), ("--download",), ():
        done = [position]
        worker = threading.Thread(target=work, args=(Producer(broker.groups(), "job"), done))
        worker.start()
        wait_for(lambda done=done: len(done) > 20, "some transactions")
        due = done[-1]
        broker.wait_for_round()
        assert worker.is_alive()
        outcome = broker.come_back(*flags)
        worker.join()
        position = agreed_count(broker)
        assert position >= due and outcome.lines[-1]["isOneMoment"] and not outcome.of("position")
    broker.kill()


def test_a_decided_transaction_gets_its_missing_markers():
    for commit in True, False:
        broker = counting_broker("decided-%s" % commit)
        producer, older = Producer(broker.groups(), "job"), Producer(broker.client(), "older", epochs=False)
        count(producer, 1)
        assert older.send("counter", [b"undecided"])[0] == 0
        count(producer, 2, commit)
        broker.stop()
        for topic in "__transaction_state", "__consumer_offsets", "output":
            broker.edit_last_round("batch", topic)
        moment = str(broker.look("show").lines[-1]["metadataTime"])
        summary = broker.come_back().lines[-1]
        assert (summary["committedTransactions"], summary["abortedTransactions"]) == ((2, 1) if commit else (0, 3))
        assert agreed_count(broker) == 1 + commit
        assert broker.undelete("output", "--at", moment, "--as", "copy").of("undeleted")[0]["records"] == 1 + commit
        broker.kill()


def test_an_older_client_gets_its_marker_too():
    broker = counting_broker("older")
    producer = Producer(broker.client(), "job", epochs=False)
    assert producer.send("output", [b"decided"])[0] == producer.end() == 0
    broker.stop()
    for topic in "__transaction_state", "output":
        broker.edit_last_round("batch", topic)
    broker.come_back()
    assert read_committed(broker.client(), "output") == [b"decided"]
    broker.kill()


def count_around_a_round(name, epochs, *settings):
    """Only the first three of six commits are in the remembered round."""
    broker = counting_broker(name, *KEEP_ROUNDS, *settings)
    for numbers in (1, 2, 3), (4, 5, 6):
        if numbers[0] > 1:
            broker.remember_bucket()
        producer = Producer(broker.groups(), "job", epochs=epochs)
        for number in numbers:
            count(producer, number, commit=False)
            count(producer, number)
    broker.stop()
    return broker


def test_the_commits_that_one_partition_lacks_are_undone_in_all():
    for epochs in True, False:
        for behind in "output", "__consumer_offsets", "__transaction_state":
            broker = count_around_a_round("behind-%s-%s" % (epochs, behind), epochs)
            broker.turn_back(behind)
            summary = broker.come_back().lines[-1]
            assert agreed_count(broker) == 3 and summary["hasWholeTransactions"], (behind, epochs)
            count(Producer(broker.groups(), "job"), 4)
            assert agreed_count(broker.restart()) == 4
            broker.kill()


def test_a_commit_whose_marker_came_just_after_a_round_is_undone():
    for epochs in True, False:
        broker = count_around_a_round("unmarked-%s" % epochs, epochs)
        broker.edit_last_round("batch", "output")  # drops the marker
        broker.turn_back("input")  # it has not changed, but the round is no longer from one moment
        broker.come_back()
        assert agreed_count(broker) == 5
        broker.kill()


def test_a_commit_long_before_a_round_gets_its_missing_marker():
    for epochs in True, False:
        broker = counting_broker("slow-%s" % epochs, *KEEP_ROUNDS, faults=True)
        broker.remember_bucket()
        producer = Producer(broker.groups(), "job", epochs=epochs)
        count(producer, 1)
        count(producer, 2)
        broker.shift_clock(60000)
        broker.stop()
        for topic in "__transaction_state", "output":  # the completion, and the marker
            broker.edit_last_round("batch", topic)
        broker.turn_back("input")
        assert broker.come_back().lines[-1]["committedTransactions"] == 1 and agreed_count(broker) == 2
        broker.kill()


def test_undone_commits_in_uploaded_segments_stay_undone():
    broker = BackedUpBroker("uploaded", KEEP_ROUNDS).start()
    create(broker.client(), "behind")
    create(broker.client(), "ahead", SMALL_SEGMENTS)
    wanted = broker.fill("ahead", 9)
    broker.remember_bucket()
    late, aborting = Producer(broker.client(), "late"), Producer(broker.client(), "aborting")
    for commit in range(2):
        assert late.send("behind", [b"late"])[0] == late.send("ahead", [value_at(commit, b"late")])[0] == aborting.send("ahead", [b"no"])[0] == 0
        wanted += broker.fill("ahead", 5)
        assert late.end() == aborting.end(commit=False) == 0
    wanted += broker.fill("ahead", 5)
    broker.wait_for_offset("ahead", EARLIEST_PENDING, 28)
    broker.stop()
    broker.turn_back("behind")
    broker.lose_disk()
    assert "--partial-transactions keeps them" in broker.offline("restore", "--dry-run", broker.url, broker.dir).stdout
    for flags, values in (("--rehearse", "--partial-transactions"), len(wanted) + 2), (("--rehearse", "--download"), len(wanted)):
        broker.come_back(*flags)
        broker.batches("ahead")  # downloads them
        assert len(read_committed(broker.client(), "ahead")) == values
    for undone in 2, 0:  # the second restore has the new broker's objects
        assert broker.come_back().lines[-1]["undoneCommits"] == undone
        broker.batches("ahead")
        assert read_committed(broker.client(), "ahead") == wanted and broker.offset("ahead", EARLIEST_LOCAL) >= (8 if undone else 28)
        broker.wait_for_offset("ahead", EARLIEST_PENDING, 28)
        broker.stop()


def test_a_commit_that_only_an_object_shows_in_part_is_undone():
    broker = BackedUpBroker("object", KEEP_ROUNDS).start()
    create(broker.client(), "cut", SMALL_SEGMENTS)
    wanted, producer = broker.fill("cut", 2), Producer(broker.client(), "job")
    assert all(producer.send("cut", [value_at(index, b"txn")])[0] == 0 for index in range(4)) and producer.end() == 0
    broker.wait_for_offset("cut", EARLIEST_PENDING, 4)
    broker.stop()
    broker.edit_last_round("object", "cut")
    broker.come_back()
    broker.batches("cut")  # downloads them
    assert read_committed(broker.client(), "cut") == wanted
    broker.kill()


def keyed(values, **more):
    return batch(values, keys=[b"k"], **more)


def table_broker(name, shares_batch=False):
    broker = BackedUpBroker(name, [*KEEP_ROUNDS, *EAGER_CLEANER]).start()
    create(broker.client(), "behind")
    create(broker.client(), "table", NEVER_CLEANED)
    assert broker.client().produce("table", batch([b"old", b"other"], keys=[b"k", b"other"]) if shares_batch else keyed([b"old"]))[0] == 0
    return broker


def roll_table(broker, count=5):
    client, first = broker.client(), broker.offset("table", LATEST)
    for offset in range(first, first + count):
        assert client.produce("table", batch([value_at(offset)], keys=[b"%d" % offset]))[0] == 0


def compact_table_once(broker):
    """Removes a record, and leaves the old value in the compacted part."""
    assert broker.client().produce("table", batch([b"replaced", b"replacing"], keys=[b"r", b"r"]))[0] == 0
    roll_table(broker)
    assert alter(broker.client(), TOPIC, "table", {"min.compaction.lag.ms": "0"})[0] == 0
    broker.logged_lines(" log.compacted ")
    assert alter(broker.client(), TOPIC, "table", NEVER_CLEANED)[0] == 0
    assert b"replaced" not in read_committed(broker.client(), "table")


def leave_gap(broker):
    """A restore leaves a gap in a log whose end it does not know."""
    broker.remember_bucket()
    broker.stop()
    broker.turn_back("table")
    broker.come_back()
    assert broker.offset("table", LATEST) > 1


def commit_new_value(broker):
    """The remembered round lacks this commit."""
    broker.remember_bucket()
    producer = Producer(broker.client(), "job")
    assert producer.send("behind", [b"late"])[0] == producer.send("table", [b"new"], build=keyed)[0] == producer.end() == 0


def back_up_without_cleaned_offsets(broker, keeps_checkpoint=False):
    """Backs up the compacted logs as a replica does that has fetched them, or with the checkpoint as after an upgrade from 1.0.0."""
    broker.stop()
    for path in Path(broker.dir).glob("*/cleaned-offset"):
        path.unlink()
    if not keeps_checkpoint:
        Path(broker.dir, "cleaner-offset-checkpoint").unlink(missing_ok=True)
    broker.settings.append("log.cleaner.threads=0")
    broker.start().stop()


def compact_old_value(broker):
    """Returns at the first swap, so the round may still be running."""
    assert alter(broker.client(), TOPIC, "table", {"min.compaction.lag.ms": "0"})[0] == 0
    wait_for(lambda: b"old" not in read_committed(broker.client(), "table"), "the compaction")


def values_of_key(broker):
    return [value for value in read_committed(broker.client(), "table") if value.startswith((b"old", b"new"))]


def test_a_commit_on_which_compaction_has_relied_stops_the_restore():
    for ending in "finished", "stopped", "switched-off", "earlier-release":
        broker = table_broker(ending)
        compact_table_once(broker)
        commit_new_value(broker)
        roll_table(broker, 20)
        if ending != "finished":
            assert alter(broker.client(), BROKER, "", SLOW_CLEANER)[0] == 0
        compact_old_value(broker)
        if ending == "finished":
            broker.logged_lines(" log.compacted ")
        elif ending == "switched-off":
            assert alter(broker.client(), TOPIC, "table", {"cleanup.policy": "delete"})[0] == 0
            broker.restart()
        if ending == "earlier-release":
            back_up_without_cleaned_offsets(broker, keeps_checkpoint=True)
        else:
            broker.stop()
        broker.turn_back("behind")
        broker.lose_disk()
        assert "compaction may have removed the values of table-0" in broker.restore(code=1).errors


def test_a_log_from_the_bucket_finishes_its_compaction():
    for command in "restore", "recover":
        broker = table_broker(command)
        roll_table(broker, 20)
        assert broker.client().produce("table", keyed([b"new"]))[0] == broker.client().produce("table", keyed([b"newer"]))[0] == 0
        roll_table(broker)
        assert alter(broker.client(), BROKER, "", SLOW_CLEANER)[0] == 0
        compact_old_value(broker)
        broker.stop()
        cleaned_offset = Path(broker.dir, "table-0", "cleaned-offset")
        before = cleaned_offset.read_text()
        if command == "restore":
            broker.lose_disk()
            broker.restore()
        else:
            shutil.rmtree(cleaned_offset.parent)
            broker.offline("recover", broker.dir, "--from", broker.url, "--execute")
        assert cleaned_offset.read_text() == before
        assert alter(broker.start().client(), BROKER, "", RESUMED_CLEANUP)[0] == 0
        wait_for(lambda broker=broker: values_of_key(broker) == [b"newer"], "the rest of the compaction")
        broker.kill()


def test_missing_records_show_a_compaction_that_the_backup_does_not_name():
    for case in "whole-batch", "part-of-batch", "before-gap":
        broker = table_broker(case, shares_batch=case == "part-of-batch")
        if case == "before-gap":
            leave_gap(broker)
        commit_new_value(broker)
        roll_table(broker)
        assert alter(broker.client(), TOPIC, "table", {"internal.segment.bytes": "100000"})[0] == 0  # merges the gap's segment too
        assert alter(broker.client(), BROKER, "", RESUMED_CLEANUP)[0] == 0
        compact_old_value(broker)
        back_up_without_cleaned_offsets(broker)
        broker.turn_back("behind")
        broker.lose_disk()
        assert "compaction may have removed the values of table-0" in broker.restore(code=1).errors
        assert not broker.come_back("--partial-transactions").lines[-1]["hasWholeTransactions"]
        assert values_of_key(broker) == [b"new"]
        broker.kill()


def test_a_commit_that_compaction_has_not_used_is_undone():
    for case in "compacted", "active", "gap":
        broker = table_broker("unused-" + case)
        (leave_gap if case == "gap" else compact_table_once)(broker)
        commit_new_value(broker)
        if case == "active":
            back_up_without_cleaned_offsets(broker)
        else:
            roll_table(broker)
            broker.stop()
        broker.turn_back("behind")
        assert broker.come_back().lines[-1]["undoneCommits"] == 1 and values_of_key(broker) == [b"old"]
        broker.kill()


def test_commits_whose_decisions_compaction_has_removed_are_undone():
    broker = count_around_a_round("decisions", True, *EAGER_CLEANER).start()
    assert alter(broker.client(), TOPIC, "__transaction_state", {"max.compaction.lag.ms": "1"})[0] == 0
    broker.logged_lines(" log.compacted ")
    back_up_without_cleaned_offsets(broker)
    broker.turn_back("output")
    assert broker.come_back().lines[-1]["hasWholeTransactions"] and agreed_count(broker) <= 3
    broker.kill()


def test_undoing_hours_of_commits_needs_consent():
    broker = counting_broker("hours", *KEEP_ROUNDS, faults=True)
    count(Producer(broker.groups(), "job"), 1)
    broker.remember_bucket()
    for number in 2, 3:
        broker.shift_clock(number * 7200000)
        count(Producer(broker.groups(), "job"), number)
    broker.stop()
    broker.turn_back("output")
    broker.lose_disk()
    assert "add --accept-loss to abort them" in broker.restore(code=1).errors
    outcome = broker.come_back("--accept-loss")
    assert outcome.partition("output")["completeUpTo"] < outcome.lines[-1]["undoneFrom"] < outcome.partition("counter")["completeUpTo"] - 7200000
    assert agreed_count(broker) == 1
    broker.kill()


def test_deleted_input_of_undone_commits_is_reported():
    """Kafka Streams deletes what it has processed from its repartition topics."""
    for start, lost in (3, None), (5, "3 to 4"), (9, "3 to 5"):
        broker = count_around_a_round("purged-%d" % start, True).start()
        assert broker.client().delete_records("input", start) == (0, start)
        broker.stop()
        broker.turn_back("output")
        broker.lose_disk()
        errors = broker.restore().errors
        assert "input-0: group job cannot process offsets %s again" % lost in errors if lost else "cannot process" not in errors, errors


def test_an_undone_commit_repairs_no_original_log():
    for is_member in False, True:
        broker = count_around_a_round("repair-%s" % is_member, True)
        broker.turn_back("output")
        if is_member:
            Path(broker.dir, "__cluster_metadata-0", "incarnation").touch()
        path = max(Path(broker.dir).glob("counter-0/*.log"))
        original = path.read_bytes()
        path.write_bytes(flipped(len(original) - 2)(original))  # the last commit marker
        broker.offline("restore", "--download", broker.url, broker.dir + ".whole")
        assert "the backup cannot supply" in broker.offline("recover", "--from", broker.dir + ".whole", broker.dir, code=1).stdout
        broker.offline("restore", "--download", "--partial-transactions", broker.url, broker.dir + ".partial")
        broker.offline("recover", "--from", broker.dir + ".partial", broker.dir)
        assert path.read_bytes() == original


BackedUpBroker.keeps_gaps = True
run(test_a_counter_survives_kills, test_a_decided_transaction_gets_its_missing_markers, test_an_older_client_gets_its_marker_too,
    test_the_commits_that_one_partition_lacks_are_undone_in_all, test_a_commit_whose_marker_came_just_after_a_round_is_undone,
    test_undone_commits_in_uploaded_segments_stay_undone, test_a_commit_that_only_an_object_shows_in_part_is_undone,
    test_a_commit_on_which_compaction_has_relied_stops_the_restore, test_a_commit_that_compaction_has_not_used_is_undone,
    test_missing_records_show_a_compaction_that_the_backup_does_not_name, test_a_log_from_the_bucket_finishes_its_compaction,
    test_commits_whose_decisions_compaction_has_removed_are_undone, test_a_commit_long_before_a_round_gets_its_missing_marker,
    test_undoing_hours_of_commits_needs_consent, test_deleted_input_of_undone_commits_is_reported, test_an_undone_commit_repairs_no_original_log)

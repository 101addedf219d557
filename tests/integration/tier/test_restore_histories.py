"""Rehearsals, clones, old copies and earlier rounds: a bucket has more than one state to restore."""
import os
import shutil
import socket
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import raw_batches
from tests.harness.copying import NEVER_CLEANED
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker, changed, flipped
from tests.harness.tables import assert_json_has_table
from tests.harness.teams import AUTHORIZER
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, LATEST, TIERED

HOUR_MS = 3600000


def with_orders(name, *settings, **more):
    broker = BackedUpBroker(name, [*FREQUENT, *settings], **more).start()
    create(broker.client(), "orders")
    assert broker.groups().commit("billing", {("orders", 0): 2}) == 0
    return broker, broker.fill("orders", 3)


def test_a_rehearsal_changes_nothing_in_the_bucket():
    broker, _ = with_orders("rehearsed")
    broker.create_tiered("tiered")
    wanted = broker.fill("tiered", 10)
    broker.wait_for_offset("tiered", EARLIEST_LOCAL, 8)
    broker.stop()
    before, trial = broker.bucket_files(), BackedUpBroker("trial", bucket=broker.bucket)
    trial.restore("--rehearse")
    assert trial.start().values("tiered") == wanted
    trial.resume_cleanup()
    trial.fill("tiered", 10)
    assert trial.client().delete_topic("orders") == 0
    trial.stop()
    assert broker.bucket_files() == before


def test_a_trial_on_a_second_bucket_does_not_freeze_it():
    broker, wanted = with_orders("first")
    broker.stop()
    second = BackedUpBroker("second", bucket=shutil.copytree(broker.bucket, broker.bucket + ".second"))
    second.restore()
    second.start().fill("orders", 1, tag=b"trial")
    second.stop()
    second.lose_disk()
    wanted += broker.start().fill("orders", 3)
    broker.stop()
    shutil.copytree(broker.bucket, second.bucket, dirs_exist_ok=True)
    assert "--head" in second.restore(code=1).errors and "--head" in second.look("verify", code=1).errors
    assert [(line["state"], line["host"]) for line in second.look("show").of("head")] == [("rival", socket.gethostname())] * 2
    trial, original = second.heads()
    assert "same history" in second.restore("--head", trial + "," + original, code=1).errors
    assert "orders-0: no other head has the offsets 4 to 5" in second.look("forget", original).errors
    assert "no other head" not in second.look("forget", trial).errors
    with changed(*second.in_bucket("manifests/*-%s-*" % original), flipped(9)):
        assert "only head" in second.look("forget", trial, "--execute", code=1).errors
        assert second.look("show", "--rounds", code=1).of("round")
    assert second.heads() == [trial, original]
    second.offline("bucket", "forget", second.url, trial, "--execute")
    assert "only head" in second.look("forget", original, "--execute", code=1).errors
    assert second.restore("--dry-run", "--head", trial).partition("orders")["endOffset"] == 4, "it stays for its period"
    second.come_back()
    assert second.values("orders") == wanted
    second.kill()


def test_an_original_outlives_its_clone():
    broker, wanted = with_orders("original")
    broker.stop()
    clone = BackedUpBroker("clone", bucket=broker.bucket)
    shutil.copytree(broker.dir, clone.dir)
    broker.start().wait_for_round()
    clone.start().fill("orders", 3, tag=b"clone")
    clone.stop()
    broker.wait_for_round()
    assert "--head" in broker.look("verify", code=1).errors, "the clients may have moved to the clone"
    wanted += broker.fill("orders", 1)
    broker.wait_for_round()
    assert "--head" in broker.look("verify", code=1).errors, "all but one may have moved"
    wanted += broker.fill("orders", 3)
    broker.stop()
    assert "gone on longest" in broker.come_back().errors and broker.values("orders") == wanted
    broker.kill()


def test_a_mistake_that_was_undone_is_not_repeated():
    broker, wanted = with_orders("undone")
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".old")
    broker.start().cli("configs", "set", "-t", "orders", "retention.ms=7")
    broker.wait_for_offset("orders", EARLIEST, 3)
    broker.fill("orders", 1)
    broker.stop()
    broker.lose_disk()
    os.rename(broker.dir + ".old", broker.dir)
    broker.start().stop()
    broker.lose_disk()
    assert "--head" in broker.restore(code=1).errors
    broker.come_back("--head", broker.heads()[-1])
    assert broker.values("orders") == wanted
    broker.kill()


def test_an_earlier_round_undoes_mistakes():
    broker, wanted = with_orders("earlier", faults=True)
    broker.create_tiered("tiered")
    tiered = broker.fill("tiered", 10)
    broker.wait_for_offset("tiered", EARLIEST_LOCAL, 8)
    before = broker.wait_for_round()
    broker.stop()
    broker.shift_clock(HOUR_MS)
    broker.settings += [AUTHORIZER, "super.users=User:ANONYMOUS"]
    broker.start().fill("orders", 1)
    undone = next(raw_batches(broker.batches("orders")[-1]))
    assert broker.client().delete_records("orders", 4)[0] == broker.client().delete_topic("tiered") == 0
    broker.stop()
    assert int(before) in [line["time"] for line in broker.look("show", "--rounds").of("round")]
    text, shown = broker.offline("bucket", "show", "--rounds", broker.url).stdout, broker.look("show", "--rounds")
    assert_json_has_table(text, shown.of("head"), "HEAD", "id state broker rounds firstTime lastTime host")
    assert_json_has_table(text, shown.of("round"), "ROUND", "id broker time host")
    assert_json_has_table(text, [one for one in shown.of("partition") if one["endOffset"] or not one["topic"].startswith("__")], "TOPIC",
                          "topic partition startOffset endOffset bytes completeUpTo")

    one = BackedUpBroker("one", [*broker.settings[-2:], "penstock.tier.url=", "penstock.tier.backup=false"], bucket=broker.bucket)
    assert "--at" in one.restore("--topic", "tiered", code=1).errors and "no round" in one.restore("--at", "2020-01-01", code=1).errors
    outcome = one.restore("--at", before, "--topic", "tiered", "--download")
    assert outcome.lines[-1]["needsAuthorizer"] and outcome.lines[-1]["isRehearsal"] and not outcome.of("position")
    assert one.start().values("tiered") == tiered and "orders" not in one.cli("topics", "list")
    one.kill()

    broker.shift_clock(0)
    broker.come_back("--at", before)
    wanted += broker.fill("orders", 1, tag=b"new")
    assert next(raw_batches(broker.batches("orders")[-1])).epoch > undone.epoch
    broker.stop()
    broker.come_back()
    assert (broker.values("orders"), broker.values("tiered")) == (wanted, tiered)
    broker.kill()


def test_a_kept_round_has_what_a_lost_folder_held():
    broker, orders = with_orders("folder")
    create(broker.client(), "table", NEVER_CLEANED)
    wanted = {"orders": orders, "table": broker.fill("table", 9)}
    broker.stop()
    broker.give_up_folders(*wanted)
    broker.start()
    for topic in wanted:
        broker.fill(topic, 1, tag=b"new")
    broker.stop()
    (kept,) = [line["id"] for line in broker.look("show").of("head") if line["state"] == "kept"]
    broker.come_back("--head", kept)
    assert {topic: broker.values(topic) for topic in wanted} == wanted
    broker.kill()


def test_an_emptied_bucket_is_filled_again():
    broker, wanted = with_orders("emptied")
    broker.wait_for_round()
    os.rename(*broker.in_bucket(""), broker.bucket + ".gone")
    broker.stop()
    if not broker.has_logged("backup.complete"):
        broker.start().stop()
    broker.come_back()
    assert broker.values("orders") == wanted
    broker.kill()


def test_a_start_on_an_empty_disk_does_not_hide_the_backup():
    broker, wanted = with_orders("restarted", "penstock.cluster.id=shop")
    broker.stop()
    broker.lose_disk()
    create(broker.start().client(), "orders", {}, 12)  # makes its metadata log the longer one
    broker.fill("orders", 1, tag=b"new")
    broker.stop()
    broker.lose_disk()
    assert "--head" in broker.restore(code=1).errors and "no timeline 2" in broker.restore("--timeline", "2", code=1).errors
    assert broker.restore("--timeline", "1", "--dry-run").partition("orders")["endOffset"] == 1
    assert broker.come_back("--timeline", "0").partition("orders")["isFinal"]
    assert broker.values("orders") == wanted and broker.positions("billing") == {("orders", 0): 2}
    broker.kill()


def test_tiered_records_come_back_without_a_backup():
    broker = BackedUpBroker("tiered", ["penstock.tier.backup=false"]).start()
    broker.create_tiered("orders")
    wanted = broker.fill("orders", 10)
    broker.wait_for_offset("orders", EARLIEST_LOCAL, 8)
    broker.lose_disk()
    broker.look("verify")
    assert "--accept-loss" in broker.restore(code=1).errors
    broker.come_back("--accept-loss")
    assert broker.values("orders") == wanted[:8]
    broker.kill()


def test_a_second_restore_gives_out_no_offset_twice():
    """The first restored broker has deleted one topic, and the other is empty in the round. A kill has left the file that asks for the gap."""
    broker, _ = with_orders("again")
    broker.keeps_gaps = True
    create(broker.client(), "empty")
    moment = broker.wait_for_round()
    broker.come_back("--at", moment)
    assert broker.fill("orders", 1) and broker.fill("empty", 1) and broker.offset("orders", LATEST) == 2000001
    assert broker.client().delete_topic("orders") == 0
    broker.stop()
    broker.lose_disk()
    broker.restore("--at", moment)
    mark = Path(broker.dir, "orders-0", ".unknown-end.deleted")
    content = mark.read_bytes()
    for _ in range(2):
        mark.write_bytes(content)
        assert (broker.start().offset("orders", LATEST), broker.offset("empty", LATEST)) == (5000000, 3000000) and not broker.has_logged("log.loss")
        broker.kill()


def test_an_empty_partition_gets_a_gap_unless_the_broker_stopped_cleanly():
    broker = BackedUpBroker("sparse", FREQUENT).start()
    broker.keeps_gaps = True
    create(broker.client(), "sparse", partitions=3)
    create(broker.client(), "unused")
    broker.fill("sparse", 1, partition=1)
    broker.stop()
    broker.come_back()
    assert [broker.offset("sparse", LATEST, index) for index in range(3)] == [0, 1, 0]  # a clean stop loses nothing
    broker.wait_for_round()
    broker.come_back()
    assert [broker.offset("sparse", LATEST, index) for index in range(3)] == [1000000, 2000000, 1000000]
    assert broker.offset("unused", LATEST) == 1000000 and not broker.has_logged("log.loss")
    broker.kill()


def test_a_topic_whose_records_are_all_gone_gives_out_no_offset_twice():
    broker = BackedUpBroker("drained", FREQUENT).start()
    broker.keeps_gaps = True
    topics = {"deleted": {}, "compacted": {"cleanup.policy": "compact,delete"}, "tiered": TIERED, "expired": {"retention.ms": "1"}}
    for topic, settings in topics.items():
        create(broker.client(), topic, settings)
        broker.fill(topic, 5)
        assert topic == "expired" or broker.client().delete_records(topic, 5) == (0, 5)
        broker.wait_for_offset(topic, EARLIEST, 5)
    broker.stop()
    for flags, end in ((), 5), ((), 2000000), (("--download",), 4000000):  # only the first restore follows a clean stop
        broker.come_back(*flags)
        assert [broker.offset(topic, LATEST) for topic in topics] == [end] * 4
        assert all(broker.client().delete_records(topic, end) == (0, end) for topic in topics)
        broker.wait_for_round()
    broker.kill()


def test_a_later_round_without_the_logs_end_does_not_widen_the_gap():
    broker, _ = with_orders("endless")
    broker.keeps_gaps = True
    moment = broker.wait_for_round()
    broker.stop()
    broker.edit_last_round("unreadable", "orders")
    broker.come_back("--at", moment)
    assert (end := broker.offset("orders", LATEST)) == 2000000, end
    broker.kill()


def test_gaps_in_the_bucket_count_as_no_dead_letters():
    broker = BackedUpBroker("counted", FREQUENT, http=True).start()
    broker.keeps_gaps = True
    broker.cli("queues", "create", "mail")
    for count in 1, 2, 3:
        broker.fill("mail.dead", 1)
        if count > 1:  # a restore leaves a segment in the bucket only if the broker knew of its upload when the round began
            broker.wait_for_offset("mail.dead", EARLIEST_PENDING, broker.segment_bases("mail.dead")[-1])
        broker.wait_for_round()
        broker.come_back()
        assert count < 3 or broker.offset("mail.dead", EARLIEST_LOCAL) >= 2000000
        dead = wait_for(lambda: broker.get("/queues/mail")["status"]["dead"], "the count", 60)
        assert dead == count, dead
    broker.kill()


def test_a_queue_is_restored_with_all_its_topics():
    broker, _ = with_orders("parts")
    broker.cli("queues", "create", "mail")
    broker.stop()
    broker.lose_disk()
    assert {line["topic"] for line in broker.restore("--topic", "mail").of("partition") if line["topic"][0] != "_"} == {"mail", "mail.later", "mail.dead"}


run(test_a_later_round_without_the_logs_end_does_not_widen_the_gap, test_an_empty_partition_gets_a_gap_unless_the_broker_stopped_cleanly,
    test_a_topic_whose_records_are_all_gone_gives_out_no_offset_twice,
    test_a_second_restore_gives_out_no_offset_twice, test_gaps_in_the_bucket_count_as_no_dead_letters, test_a_queue_is_restored_with_all_its_topics,
    test_a_rehearsal_changes_nothing_in_the_bucket, test_a_trial_on_a_second_bucket_does_not_freeze_it, test_an_original_outlives_its_clone,
    test_a_mistake_that_was_undone_is_not_repeated, test_an_earlier_round_undoes_mistakes, test_a_kept_round_has_what_a_lost_folder_held,
    test_an_emptied_bucket_is_filled_again, test_a_start_on_an_empty_disk_does_not_hide_the_backup, test_tiered_records_come_back_without_a_backup)

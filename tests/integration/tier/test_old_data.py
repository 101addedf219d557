"""A broker whose own files are old or lost leaves the only copy of the records in the store."""
import os
import shutil

from tests.harness.admin import BROKER, TOPIC, alter, create
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, TieredBroker

HOUR_MS = 3600000


def with_history(name, settings=None, **more):
    """Returns a stopped broker whose topic t has three objects and one local record."""
    broker = TieredBroker(name, faults=True, **more).start()
    broker.create_tiered("t", settings)
    values = broker.fill("t", 13)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 12)
    broker.stop()
    return broker, values


def take_copy(broker):
    shutil.copytree(broker.dir, broker.dir + ".copy")


def put_copy_back(broker):
    shutil.rmtree(broker.dir)
    os.rename(broker.dir + ".copy", broker.dir)


def a_log_without_checkpoint_and_manifest_keeps_its_start():
    broker, values = with_history("files")
    for name in "remote-log-checkpoint", ".manifest.deleted":
        os.remove(broker.dir + "/t-0/" + name)
    assert broker.start().offset("t", EARLIEST) == 0
    broker.let_rounds_pass()
    assert broker.restart().values("t") == values
    broker.stop()


def an_emptied_folder_deletes_no_object():
    broker, _ = with_history("emptied")
    shutil.rmtree(broker.dir + "/t-0")
    os.mkdir(broker.dir + "/t-0")
    for _ in range(2):
        broker.restart().let_rounds_pass()
        assert len(broker.objects("t")) == 3
        broker.wait_for_event(" tier.objects.stray ")
    broker.stop()


def a_lost_folder_is_reported_and_changes_nothing():
    broker, _ = with_history("folder", http=True)
    before = broker.objects("t", pattern="*")
    shutil.rmtree(broker.dir + "/t-0")
    broker.start()
    wait_for(lambda: "stray_objects" in [one["check"] for one in broker.get("/dirs")["store"]["problems"]], "the health check")
    broker.let_rounds_pass()
    assert broker.objects("t", pattern="*") == before
    broker.stop()


def an_outdated_retention_can_be_undone_within_the_delay():
    broker, values = with_history("retention", {"retention.ms": str(HOUR_MS)})
    take_copy(broker)
    broker.start().fill("t", 4)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 16)
    broker.stop()
    put_copy_back(broker)
    take_copy(broker)
    broker.shift_clock(2 * HOUR_MS)
    broker.settings.append("penstock.tier.delete.delay.ms=%d" % HOUR_MS)
    before = set(broker.objects("t"))
    broker.start().wait_for_offset("t", EARLIEST, 12)
    broker.let_rounds_pass()
    broker.stop()
    assert before <= set(broker.objects("t"))
    put_copy_back(broker)
    broker.shift_clock(3 * HOUR_MS)
    broker.settings[-1] = "penstock.log.cleanup.paused=true"
    assert broker.start().values("t") == values
    assert alter(broker.client(), TOPIC, "t", {"retention.ms": -1})[0] == 0
    broker.settings.pop()
    broker.restart().let_rounds_pass()
    assert before <= set(broker.objects("t")) and broker.values("t") == values
    broker.stop()


def a_pause_also_holds_back_delete_on_disable():
    broker, values = with_history("paused")
    client = broker.start().client()
    assert alter(client, BROKER, "", {"penstock.log.cleanup.paused": "true"})[0] == 0
    assert alter(client, TOPIC, "t", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})[0] == 0
    broker.create_tiered("witness")
    broker.fill("witness", 5)
    broker.wait_for_offset("witness", EARLIEST_PENDING, 4)
    assert broker.values("t") == values
    assert alter(client, BROKER, "", {"penstock.log.cleanup.paused": None})[0] == 0
    wait_for(lambda: not broker.objects("t"), "the deletion")
    broker.stop()


def deleted_topics_that_an_old_copy_brings_back_are_restored():
    broker = BackedUpBroker("undeleted", faults=True).start()
    for topic in "t", "u":
        create(broker.client(), topic, {})
    values = broker.fill("t", 3)
    broker.stop()
    take_copy(broker)
    create(broker.start().client(), "gone", {})
    for topic in "t", "u", "gone":
        assert broker.client().delete_topic(topic) == 0
    wait_for(lambda: len(broker.in_bucket("deleted/*")) == 3, "the markers")
    broker.stop()
    put_copy_back(broker)
    broker.shift_clock(60000)
    values += broker.start().fill("t", 2)
    wait_for(lambda: len(broker.in_bucket("deleted/*")) == 1, "the removal of two markers")
    broker.stop()
    broker.come_back()
    assert broker.values("t") == values
    broker.stop()


run(a_log_without_checkpoint_and_manifest_keeps_its_start, an_emptied_folder_deletes_no_object, a_lost_folder_is_reported_and_changes_nothing,
    an_outdated_retention_can_be_undone_within_the_delay, a_pause_also_holds_back_delete_on_disable,
    deleted_topics_that_an_old_copy_brings_back_are_restored)

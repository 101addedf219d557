"""Counts, lag and `consume -o -N` leave out the gaps that two restores have left."""
import json
import shutil

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker
from tests.harness.transactions import fetch
from tests.integration.cli.actions import penstock

WAITING_JOBS = 300  # more batches than the count of a backlog reads


def produce(topic, *numbers):
    client = broker.client()
    for number in numbers:
        assert client.produce(topic, batch([b"%d" % number], keys=[b"%d" % number]))[0] == 0


def queue_status():
    return json.loads(broker.cli("queues", "describe", "mail", "-J"))["status"]


def lags_of(group):
    return json.loads(broker.cli("groups", "describe", group, "-J"))["lag"], broker.get("/groups/" + group)["lag_records"]


def two_restores_leave_gaps():
    create(broker.client(), "orders")
    produce("orders", 0, 1, 2, 3)
    assert broker.groups().commit("billing", {("orders", 0): 1}) == 0
    broker.cli("queues", "create", "mail", "--partitions", "1")
    produce("mail", 0, 1, 2)
    broker.cli("queues", "receive", "mail", "-c", "3", "--ack", "reject")
    wait_for(lambda: broker.get("/topics/mail.dead")["records_at_most"] == 3 and lags_of("mail") == (0, 0), "the dead letters")
    produce("mail", *range(WAITING_JOBS))
    for numbers in (4, 5), (6, 7):
        broker.wait_for_round()
        broker.kill()
        broker.come_back()
        produce("orders", *numbers)
    assert broker.client().list_offset("orders", -1)[2] > 4000000


def a_groups_lag_leaves_them_out():
    assert broker.positions("billing") == {("orders", 0): 1}
    assert lags_of("billing") == (7, 7)
    assert broker.ask("POST", "/groups/billing/offsets", {"to": "latest", "topics": {"orders": None}})[1]["skipped"] == 7


def the_counts_of_a_topic_leave_them_out():
    assert broker.cli("offsets", "orders").split()[-1] == "8"
    assert broker.get("/topics/orders")["records_at_most"] == 8


def previews_and_warnings_leave_them_out():
    for line, count in (("topics delete orders", 8), ("records delete orders -p all -o all", 8), ("records delete orders -p 0 -o 2000001", 5),
                        ("consume -G new orders -o beginning", 8), ("configs set -t orders retention.ms=1", 8),
                        ("configs set -t orders retention.bytes=1", 8)):
        done = penstock(line + " --dry-run", broker.port)
        assert " %d records" % count in done.stdout + done.stderr, line
    broker.stop()
    stray = shutil.copytree(broker.dir + "/orders-0", broker.dir + "/orders-0.%s-stray" % ("0" * 32))
    lines = penstock("dump " + stray, broker.port).stdout.splitlines()  # a restore may leave the older records in the bucket
    count = sum(line.startswith("batch ") and not line.endswith("control") for line in lines)
    assert ": %d records" % count in penstock("recover --dry-run --discard " + stray, broker.port).stdout
    shutil.rmtree(stray)
    broker.start()


def consume_steps_back_over_them():
    for count in 1, 2, 3, 4, 5, 8, 9:
        assert broker.cli("consume", "orders", "-o", "-%d" % count, "-e", "-q").split() == list("01234567")[-count:]


def the_counts_of_a_queue_leave_them_out():
    wait_for(lambda: None not in queue_status().values(), "the queue's state")
    assert (queue_status()["ready"], queue_status()["dead"]) == (WAITING_JOBS, 3)
    assert lags_of("mail") == (WAITING_JOBS, WAITING_JOBS)
    assert json.loads(broker.cli("groups", "describe", "mail", "-J"))["dead_letters"] == 3


def a_deleted_gap_is_no_missed_record():
    assert lags_of("billing") == (7, 7)  # the broker has restarted, and can find the gap only while it is on the disk
    assert broker.client().delete_records("orders", 2000001)[0] == 0
    assert lags_of("billing") == (3, 3) and broker.get("/groups/billing")["missed_records"] == 4


def a_gap_is_found_after_compaction_has_removed_its_marker():
    settings = {"cleanup.policy": "compact", "delete.retention.ms": 0, "max.compaction.lag.ms": 1, "min.cleanable.dirty.ratio": 0}
    client = broker.client()
    last_gap_end = client.list_offset("orders", -1)[2] - 2
    assert "up to 3 records" in penstock("configs set -t orders cleanup.policy=compact --dry-run", broker.port).stderr
    assert alter(client, TOPIC, "orders", settings)[0] == 0
    broker.resume_cleanup()

    def has_lost_marker():
        produce("orders", client.list_offset("orders", -1)[2])  # gives the cleaner work
        return int.from_bytes(fetch(client, "orders", last_gap_end - 1)["records"][:8], "big") == last_gap_end

    wait_for(has_lost_marker, "the marker's removal", 60)
    count = 1 + client.list_offset("orders", -1)[2] - last_gap_end
    broker.restart()
    assert broker.cli("offsets", "orders").split()[-1] == str(count)


broker = BackedUpBroker("gaps", [*FREQUENT, "log.cleaner.backoff.ms=100"], http=True).start()
broker.keeps_gaps = True
run(two_restores_leave_gaps, a_groups_lag_leaves_them_out, the_counts_of_a_topic_leave_them_out, consume_steps_back_over_them,
    previews_and_warnings_leave_them_out,
    the_counts_of_a_queue_leave_them_out, a_deleted_gap_is_no_missed_record, a_gap_is_found_after_compaction_has_removed_its_marker)
broker.stop()

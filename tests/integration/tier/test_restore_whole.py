"""A single node loses its disk, and comes back from its bucket."""
import glob
import os
import threading

from tests.harness.admin import BROKER, create, own_settings
from tests.harness.batches import batch, raw_batches
from tests.harness.client import Closed
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker
from tests.harness.share_client import ACCEPT, Queue
from tests.harness.teams import AUTHORIZER
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS, value_at
from tests.harness.transactions import read_committed

SECURED = ["super.users=User:ANONYMOUS", AUTHORIZER]


def test_a_clean_stop_keeps_every_batch_and_position():
    broker = BackedUpBroker("clean", [*SECURED, "penstock.tier.backup.interval.ms=2000"], http=True).start()  # its last round stays for three intervals
    client = broker.client()
    broker.create_tiered("tiered")
    create(client, "plain", SMALL_SEGMENTS, 2)
    create(client, "emptied")
    create(client, "table", {**SMALL_SEGMENTS, "cleanup.policy": "compact"})
    for topic in "tiered", "plain", "emptied":
        broker.fill(topic, 14)
    for index in range(14):
        assert client.produce("table", batch([value_at(index)], keys=[b"%d" % index]))[0] == 0
    assert client.delete_records("plain", 5)[0] == client.delete_records("emptied", 14)[0] == 0
    broker.wait_for_offset("tiered", EARLIEST_LOCAL, 8)
    assert broker.groups().commit("billing", {("plain", 0): 14, ("tiered", 0): 3}, metadata="note") == 0
    queue = Queue(broker, "jobs", {"share.record.lock.duration.ms": 45000})
    queue.add(6)
    member = queue.member()
    member.take()
    assert member.ack((0, 1, ACCEPT), (4, 4, ACCEPT)) == 0
    member.close()
    broker.cli("acls", "allow", "alice", "read", "topic", "plain")

    def everything():
        queue.reconnect()
        partitions = [("tiered", 0), ("plain", 0), ("plain", 1), ("emptied", 0), ("table", 0), ("jobs", 0)]
        return [[(broker.offset(t, -2, p), broker.offset(t, -1, p), broker.batches(t, p)) for t, p in partitions],
                broker.groups().committed("billing"), queue.stored(),
                [broker.groups().committed_by_id("billing", *place) for place in broker.positions("billing")]]

    before = everything()
    broker.stop()
    broker.look("verify")
    broker.lose_disk()
    outcome = broker.restore()
    assert all(line["isFinal"] for line in outcome.of("partition")) and not outcome.of("position"), outcome.lines
    assert sum(map(os.path.getsize, glob.glob(broker.dir + "/tiered-0/*.log"))) < 4500, "the history is not downloaded"

    broker.settings.remove(AUTHORIZER)
    assert broker.launch().process.wait(60) != 0 and "would be open to every client" in broker.text(broker.log_offset)
    broker.settings.append(AUTHORIZER)
    broker.start()
    for old, new in zip(before, everything(), strict=True):
        assert old == new, (old, new)
    assert " ERROR " not in broker.text(broker.log_offset).upper(), broker.text(broker.log_offset)
    assert "penstock.log.cleanup.paused" in own_settings(broker.client(), BROKER, "")
    broker.cli("cluster", "defaults", "penstock.log.cleanup.paused=", "--execute")
    broker.cli("configs", "set", "-t", "plain", "retention.ms=1")
    wait_for(lambda: not broker.objects("plain"), "the restored records expire")
    broker.stop()
    broker.offline("recover", "--dry-run", broker.dir)
    broker.offline("cluster", "promote", broker.dir)


def test_the_disk_is_lost_twice_under_load():
    broker = BackedUpBroker("load", ["penstock.tier.backup.interval.ms=100"]).start()
    broker.create_tiered("orders")
    kept, used_ids = [], set()

    def write(client, tag, sent):
        try:
            while True:
                sent.append(batch([value_at(len(sent), tag)]))
                client.produce("orders", sent[-1])
                client.commit("billing", {("orders", 0): len(sent)})
        except (OSError, Closed):
            pass

    for tag in b"a", b"b":
        sent = list(kept)
        used_ids.add(broker.client().init_producer_id())
        assert broker.groups().commit("billing", {("orders", 0): len(kept)}) == 0
        writer = threading.Thread(target=write, args=(broker.groups(), tag, sent))
        writer.start()
        broker.wait_for_offset("orders", EARLIEST_PENDING, len(kept) + 40)
        broker.wait_for_round()
        end = broker.come_back().partition("orders")["endOffset"]
        writer.join()
        found = broker.batches("orders")
        assert len(found) == end >= len(kept) + 40 and found[:len(kept)] == kept
        assert [one[16:] for one in found] == [one[16:] for one in sent[:end]]  # after the offset and the epoch
        assert broker.positions("billing")["orders", 0] <= end
        assert broker.client().init_producer_id() not in used_ids
        kept = found
    first, *_, last = raw_batches(b"".join(kept))
    assert last.epoch >= first.epoch + 1000
    broker.stop()
    broker.look("verify")


def test_the_old_broker_cannot_spoil_the_new_backup():
    old = BackedUpBroker("old", KEEP_ROUNDS).start()
    old.create_tiered("orders")
    values = old.fill("orders", 6)
    old.remember_bucket()
    new = BackedUpBroker("new", [*KEEP_ROUNDS, "node.id=7"], bucket=old.bucket)
    assert new.restore("--dry-run").partition("orders")["endOffset"] == 6 and not os.path.exists(new.dir)
    new.restore("--node-id", "7")
    values += new.start().fill("orders", 7, tag=b"new")
    new.stop()
    new.lose_disk()
    old.fill("orders", 20, tag=b"old")
    old.stop()
    assert "--head" in new.restore(code=1).errors
    new.come_back("--head", new.heads()[0])
    assert new.values("orders") == values
    new.stop()


def test_no_lost_offset_is_given_out_again():
    def next_offset_after_restore(*flags):
        broker.lose_disk()
        broker.offline("restore", broker.url, broker.dir, *flags)
        broker.offline("recover", "--dry-run", broker.dir)
        error, offset = broker.start().client().produce("orders", batch([b"new"]))
        assert error == 0
        return offset

    broker = BackedUpBroker("gaps", [*KEEP_ROUNDS, "penstock.tier.backup.interval.ms=100"]).start()
    broker.create_tiered("orders")
    values = broker.fill("orders", 2)
    broker.stop()
    assert next_offset_after_restore("--rehearse") == next_offset_after_restore() == 2, "a clean stop has left nothing out"
    broker.stop()
    before = broker.start().wait_for_round()
    broker.fill("orders", 1, tag=b"lost")
    assert next_offset_after_restore() == 2000000
    assert "lost" not in broker.cli("cluster", "status"), "the restore has told the operator"
    assert broker.has_logged("log.end.restored") and not broker.has_logged("log.end.missing")
    found = read_committed(broker.client(), "orders")
    assert found[:3] == [*values, b"new"] and found[-1] == b"new"
    broker.wait_for_round()
    assert next_offset_after_restore("--at", before) == 5000000
    assert read_committed(broker.client(), "orders") == [*values, b"new", b"new"], "the start takes no later record from the bucket"
    broker.kill()


run(test_no_lost_offset_is_given_out_again, test_a_clean_stop_keeps_every_batch_and_position, test_the_disk_is_lost_twice_under_load,
    test_the_old_broker_cannot_spoil_the_new_backup)

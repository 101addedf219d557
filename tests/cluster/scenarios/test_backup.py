#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster with penstock.tier.backup stops in turn, stops at once, and loses every disk under load. Each time its bucket is restored.

With --combined, each node runs its own controller, so the quorum ends during a stop."""
import contextlib
import os
import shutil
import signal
import sys
import threading

from tests.cluster.routes import GROUP, Producer, Routes
from tests.cluster.testbed import BROKERS, Testbed, sanitizer_reports
from tests.harness.batches import CONTROL, batch, raw_batches
from tests.harness.client import Closed
from tests.harness.copying import NEVER_CLEANED
from tests.harness.groups import by_partition, commit_request
from tests.harness.penstock import TMP, run
from tests.harness.relaying import now_ms
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import SMALL_SEGMENTS, TIERED
from tests.harness.transactions import read_committed

BUCKET = os.path.join(TMP, "bucket")
TOPICS = {"plain": SMALL_SEGMENTS, "tiered": TIERED, "table": NEVER_CLEANED}
PARTITIONS = [(topic, index) for topic in TOPICS for index in range(3)]
GROUPS = ["a", "b", "c", "d"]  # one in each partition of __consumer_offsets
SENT_FROM = 16  # the broker sets a batch's offset and epoch, which come before this byte

sent = set()
acknowledged = {key: {} for key in PARTITIONS}  # offset: (time, bytes)
commits = {group: [] for group in GROUPS}  # (time or None, positions) of each attempt


class Writer(threading.Thread):
    """Produces to all partitions in turn, and commits the ends for one group after another."""

    def __init__(self) -> None:
        super().__init__(daemon=True)
        self.routes, self.ended, self.turns = Routes(bed.cluster), threading.Event(), 0
        self.start()
        self.wait_for_turns(8)

    def wait_for_turns(self, count: int) -> None:
        goal = self.turns + count
        bed.wait(lambda: self.turns >= goal, "the load")

    def produce(self, topic: str, index: int) -> None:
        data = batch([(b"%d" % len(sent)).ljust(400)])
        sent.add(data[SENT_FROM:])
        error, offset = self.routes.to(self.routes.leader(topic, index)).produce(topic, data, index)
        assert error == 0
        acknowledged[topic, index][offset] = now_ms(), data[SENT_FROM:]

    def commit(self, group: str) -> None:
        positions = {key: max(offsets) + 1 for key, offsets in acknowledged.items()}
        commits[group].append((None, positions))
        response = self.routes.ask(self.routes.coordinator(group, GROUP), "OffsetCommit", 2, commit_request(group, positions))
        assert not any(part["errorCode"] for part in by_partition(response).values())
        commits[group][-1] = now_ms(), positions

    def run(self) -> None:
        while not self.ended.wait(0.02):
            try:
                for key in PARTITIONS:
                    self.produce(*key)
                self.commit(GROUPS[self.turns % len(GROUPS)])
                self.turns += 1
            except (AssertionError, OSError, Closed):
                self.routes.forget()

    def end(self) -> None:
        self.ended.set()
        self.join()


def check_partition(broker: BackedUpBroker, key: tuple[str, int], complete_ms: int) -> int:
    """Returns the end of the partition."""
    batches = list(raw_batches(b"".join(broker.batches(*key))))
    assert [raw.base for raw in batches] == list(range(len(batches))), key
    assert all(raw.data[SENT_FROM:] in sent or raw.attributes & CONTROL or b"open" in raw.data for raw in batches), key
    for offset, (time_ms, data) in acknowledged[key].items():
        if offset < len(batches):
            assert batches[offset].data[SENT_FROM:] == data, (key, offset)
        else:
            assert time_ms >= complete_ms, (key, offset, time_ms, complete_ms)
    return len(batches)


def check_group(broker: BackedUpBroker, group: str, ends: dict, complete_ms: int) -> None:
    last_due = max(index for index, (time_ms, _) in enumerate(commits[group]) if time_ms and time_ms < complete_ms)
    allowed = [{key: min(offset, ends[key]) for key, offset in positions.items()} for _, positions in commits[group][last_due:]]
    assert broker.positions(group) in allowed, (group, broker.positions(group), allowed)


def restore_and_compare(name: str, due_ms: int) -> None:
    """The bucket must have all that was acknowledged before due_ms, or before the time that the restore gives."""
    broker = BackedUpBroker(name, bucket=shutil.copytree(BUCKET, BUCKET + "." + name))
    broker.look("verify")
    outcome = broker.restore()
    broker.start()
    ends = {key: check_partition(broker, key, max(due_ms, outcome.partition(*key)["completeUpTo"])) for key in PARTITIONS}
    for group in GROUPS:
        check_group(broker, group, ends, max(due_ms, outcome.partition("__consumer_offsets", ord(group) % 4)["completeUpTo"]))
    broker.stop()


def check_clean_stop(name: str) -> None:
    for daemon in bed.daemons.values():
        assert daemon.has_logged("backup.complete"), daemon.text(daemon.log_offset)
    restore_and_compare(name, now_ms() + 1)


def start_again() -> None:
    bed.start(*BROKERS)
    bed.wait_until_in_sync()
    for node_id, topic in zip(BROKERS, TOPICS):
        bed.make_leader(node_id, topic)


def the_nodes_stop_at_once() -> None:
    writer = Writer()
    for daemon in bed.daemons.values():
        daemon.expected = False
        daemon.process.send_signal(signal.SIGTERM)
    assert [daemon.process.wait(120) for daemon in bed.daemons.values()] == [0, 0, 0]
    writer.end()
    check_clean_stop("at-once")


def the_nodes_stop_in_turn_with_an_open_transaction() -> None:
    start_again()
    Producer(bed.routes, "open").send("plain", 0, [b"open"])
    writer = Writer()
    bed.stop(1)
    writer.wait_for_turns(4)
    bed.stop(2)
    bed.stop(3)
    writer.end()
    check_clean_stop("in-turn")


def restored_transactions_are_whole() -> None:
    """The bucket is copied under load, which leaves it as the loss of every disk would."""
    def transact(producer: Producer, done: list[int]) -> None:
        while not ended.is_set():
            for index in range(3):
                producer.send("ledger", index, [b"%s %d" % (producer.txn_id.encode(), len(done))])
            producer.end(True)
            done.append(now_ms())

    for daemon in bed.daemons.values():
        daemon.settings.append("penstock.tier.backup.interval.ms=500")
    start_again()
    Producer(bed.routes, "open")  # aborts the open transaction
    bed.routes.create_topic("ledger", 3, 3, SMALL_SEGMENTS)
    ended, done = threading.Event(), {"new": [], "old": []}
    workers = [threading.Thread(target=transact, args=(Producer(Routes(bed.cluster), name, name == "new"), done[name]), daemon=True) for name in done]
    for worker in workers:
        worker.start()
    bed.wait(lambda: min(map(len, done.values())) >= 10, "some transactions")
    due_ms, viewer = now_ms(), BackedUpBroker("watcher", bucket=BUCKET)
    bed.wait(lambda: all((line["completeUpTo"] or 0) > due_ms for line in viewer.look("show").of("partition")), "a round of each broker")
    with contextlib.ExitStack() as stack:
        for daemon in bed.daemons.values():
            stack.enter_context(daemon.suspended())
        broker = BackedUpBroker("whole", bucket=shutil.copytree(BUCKET, BUCKET + ".whole"))
    ended.set()
    for worker in workers:
        worker.join()
    broker.restore("--download")
    client = broker.start().client()
    values = [sorted(read_committed(client, "ledger", index)) for index in range(3)]
    assert values[0] == values[1] == values[2] and {b"new 8", b"old 8"} <= set(values[0]), list(map(len, values))
    broker.stop()


def every_disk_is_lost_under_load() -> None:
    writer = Writer()
    bed.kill(3)
    writer.wait_for_turns(8)
    due_ms, viewer = now_ms(), BackedUpBroker("viewer", bucket=BUCKET)
    bed.wait(lambda: all((line["completeUpTo"] or 0) > due_ms for line in viewer.look("show").of("partition")), "a round of the new leaders")
    bed.cluster.stop()
    writer.end()
    for folder in bed.cluster.folder, *(folder for daemon in bed.daemons.values() for folder in daemon.dir.split(",")):
        shutil.rmtree(folder)
    assert [line["state"] for line in viewer.look("show").of("head")] == ["current"] * 3
    restore_and_compare("lost", due_ms)


def the_oldest_listed_round_is_whole_after_one_brokers_rounds_have_expired() -> None:
    viewer = BackedUpBroker("expired", bucket=shutil.copytree(BUCKET, BUCKET + ".expired"))
    rounds = viewer.look("show", "--rounds").of("round")
    own = [line for line in rounds if line["broker"] == rounds[0]["broker"]]
    for run_id in {line["id"][:16] for line in own} - {own[-1]["id"][:16]}:
        for path in viewer.in_bucket("manifests/*-%s-*" % run_id):
            os.unlink(path)
    listed = viewer.look("show", "--rounds")
    assert "leaves out" in listed.errors and listed.of("round")[0]["id"][:16] == own[-1]["id"][:16]
    viewer.look("verify", "--at", str(listed.of("round")[0]["time"]))


if __name__ == "__main__":
    os.makedirs(BUCKET)
    bed = Testbed(0 if "--combined" in sys.argv else 1, 120)
    bed.settings = ["penstock.tier.url=file://" + BUCKET, "penstock.tier.backup=true", "remote.log.manager.task.interval.ms=200",
                    "log.retention.check.interval.ms=200"]
    try:
        for controller in bed.cluster.controllers:
            controller.configure(["remote.log.storage.system.enable=true"])
        bed.build(1, False, False, False, None)
        for name, settings in TOPICS.items():
            bed.routes.create_topic(name, 3, 3, settings)
        run(the_nodes_stop_at_once, the_nodes_stop_in_turn_with_an_open_transaction, restored_transactions_are_whole, every_disk_is_lost_under_load,
            the_oldest_listed_round_is_whole_after_one_brokers_rounds_have_expired)
    finally:
        bed.cluster.stop()
    assert sanitizer_reports(daemon.log for daemon in bed.daemons.values()) == []

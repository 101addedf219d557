#!/usr/bin/env -S PYTHONPATH=. python3
"""One cluster mirrors another, through kills, power cuts and elections on both sides.

Each round has two topics of its own, one with transactions and one compacted. The seed draws its faults. Then the round promotes its
topics, with a fault at one step of the promotion. Every replica must be exact, and new producers must lose nothing, although they have
the ids of old ones. $PENSTOCK_SEED is the seed, and $PENSTOCK_CASE selects a round."""
import atexit
import os
import random
import signal
import subprocess
import time
from collections.abc import Callable, Iterable

from tests.cluster import readback
from tests.cluster.chaos.faults import others
from tests.cluster.drives import FolderDrive
from tests.cluster.nodes import Cluster
from tests.cluster.routes import RETRIABLE, Producer, RoamingRoutes
from tests.cluster.testbed import BROKERS, Daemon, Testbed, sanitizer_reports, say
from tests.cluster.workers import Transactions, Worker, Writer
from tests.harness import mirroring
from tests.harness.admin import TOPIC, alter
from tests.harness.batches import CONTROL, RawBatch, batch, raw_batches
from tests.harness.penstock import BUILD, NOT_DURABLE, TMP, run

SEED = int(os.environ.get("PENSTOCK_SEED", "1"))
PATIENCE, FAULTS_PER_ROUND, KEYS = 60, 3, 10
SETTINGS = ["default.replication.factor=3", "min.insync.replicas=2", "log.cleaner.backoff.ms=500", "log.cleaner.dedupe.buffer.size=4194304",
            "replica.high.watermark.checkpoint.interval.ms=500"]
COMPACTED = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000", "min.cleanable.dirty.ratio": "0.01"}  # the lag also rolls segments
OLD_PRODUCERS = range(900000, 900005)  # each writes one batch to the source, and later a namesake writes one to the promoted copy
POLICY_VIOLATION = 44


class Side(Testbed):
    """Three brokers with one drive each, and a controller."""

    def __init__(self, name: str) -> None:
        self.cluster, self.patience, self.workers, self.is_combined = Cluster(name=name), PATIENCE, [], False
        self.name, self.routes, self.daemons = name, RoamingRoutes(self.cluster), self.cluster.brokers

    def add_brokers(self, settings: Iterable[str] = ()) -> None:
        for node_id in BROKERS:
            self.daemons[node_id] = Daemon(self.cluster, node_id, 1)
            self.daemons[node_id].settings += [*SETTINGS, NOT_DURABLE, *settings]  # a power cut takes records
        self.start(*BROKERS)

    def retry(self, action: Callable[[], object], what: str) -> object:
        """Returns the action's result. A difference between the sides ends the test at once."""
        def attempt() -> tuple[object]:
            self.routes.forget()
            try:
                return (action(),)
            except mirroring.Different as difference:
                raise RuntimeError("%s: %s" % (what, difference)) from None
        return self.wait(attempt, what)[0]

    def leader(self, topic: str) -> int:
        return self.retry(lambda: self.routes.leader(topic, 0), "the leader of " + topic)

    def cut_power(self, node_ids: Iterable[int], chance: random.Random) -> None:
        for node_id in node_ids:
            self.kill(node_id)
        for node_id in node_ids:
            FolderDrive(self.daemons[node_id], "no synced topic").restore_power(chance)


class TableWriter(Writer):
    def batch_of(self, values: list[bytes]) -> bytes:
        first = len(self.acknowledged)
        return batch(values, producer=(*self.producer, first), keys=[b"k%d" % ((first + i) % KEYS) for i in range(len(values))])


def produce(side: Side, topic: str, data: bytes, acks: int = -1) -> tuple[int, int]:
    """Returns the first error that is not retriable, and the offset."""
    def attempt() -> tuple[int, int]:
        result = side.routes.to(side.routes.leader(topic, 0)).produce(topic, data, acks=acks)
        assert result[0] not in RETRIABLE, result
        return result
    return side.retry(attempt, "a write to " + topic)


def only_batch_of(producer: int, value: bytes) -> bytes:
    return batch([value], producer=(producer, 0, 0), keys=[value])


def finish(side: Side, workers: list[Worker]) -> None:
    for worker in workers:
        worker.ending.set()
    side.wait(lambda: not any(worker.is_alive() for worker in workers), "the clients to finish")
    side.watch()
    side.workers = []


class Round:
    def __init__(self, name: str) -> None:
        self.name, self.chance = name, random.Random("%d %s" % (SEED, name))
        self.ledger, self.table = self.topics = name + ".ledger", name + ".table"
        self.command: subprocess.Popen | None = None
        self.cuts: dict[str, dict[int, int]] = {}  # the offsets up to which the copies must equal the source
        self.namesakes, self.owed = iter(OLD_PRODUCERS), {topic: {} for topic in self.topics}  # the new producers' values, by offset
        self.is_forced = False
        source.routes.create_topic(self.ledger, 2, 3)
        source.routes.create_topic(self.table, 1, 3, COMPACTED)
        self.transactions = self.start_transactions(source, 0)
        source.workers.append(TableWriter(source.cluster, self.table, 0))
        source.workers[-1].start()
        self.await_progress()

    def start_transactions(self, side: Side, first_number: int) -> list[Transactions]:
        """One producer has each version of the protocol."""
        side.workers = [Transactions(side.cluster, self.ledger, 2, first_number + number, bool(number)) for number in (0, 1)]
        for worker in side.workers:
            worker.name = worker.group = "%s.%s" % (self.name, worker.name)
            worker.start()
        return list(side.workers)

    # ---- while the mirror copies ----

    def ends(self, side: Side) -> dict[str, dict[int, int]]:
        return side.retry(lambda: {topic: mirroring.end_offsets(side.routes, topic) for topic in self.topics}, "the ends in the " + side.name)

    def await_copy_of(self, ends: dict[str, dict[int, int]]) -> None:
        def has_them() -> None:
            for topic, wanted in ends.items():
                found = mirroring.end_offsets(target.routes, topic)
                assert all(found.get(index, -1) >= end for index, end in wanted.items()), "%s ends at %s, not at %s" % (topic, found, wanted)
        target.retry(has_them, "the mirror")

    def await_progress(self) -> None:
        source.wait_for_progress(source.workers, "in the source")
        self.await_copy_of(self.ends(source))

    def suffer(self) -> None:
        """The mirror must go on while one broker is down. The target may also lose all its unsynced data at once, because the source has it."""
        faults = [(target, "outage"), *((side, fault) for side in (source, target) for fault in ("kill", "power cut", "elections"))]
        for side, fault in self.chance.sample(faults, FAULTS_PER_ROUND):
            topic = self.chance.choice(self.topics)
            leader = side.leader(topic)
            say("%s: %s in the %s, where broker %d leads %s" % (self.name, fault, side.name, leader, topic))
            if fault == "elections":
                for node_id in (*others(leader), leader):
                    side.make_leader(node_id, topic)
            elif fault == "outage":
                side.cut_power(BROKERS, self.chance)
                side.start(*BROKERS)
            else:
                side.kill(leader) if fault == "kill" else side.cut_power([leader], self.chance)
                self.await_progress()
                side.start(leader)
            side.wait_until_in_sync()
            self.await_progress()

    def stop_producers(self) -> None:
        finish(source, source.workers)
        for topic in self.topics:
            assert all(produce(source, topic, only_batch_of(producer, b"old %d" % producer))[0] == 0 for producer in OLD_PRODUCERS)
        assert source.verdict(lambda: readback.check_transactions(source.routes, self.transactions)) == []
        self.await_copy_of(self.ends(source))

    # ---- the promotion ----

    def begin_promotion(self, *flags: str) -> None:
        self.output = os.path.join(TMP, self.name + ".promote.log")
        with open(self.output, "a") as output:
            self.command = subprocess.Popen(
                [os.path.join(BUILD, "penstock"), "mirror", "promote", *self.topics, "--execute", *(flags or ("--idle", "500ms")),
                 "-b", target.cluster.bootstrap()], stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        atexit.register(self.command.kill)

    def end_promotion(self) -> None:
        """The command must get past the fault without the operator."""
        target.wait(lambda: self.command.poll() is not None, "the promotion")
        with open(self.output) as output:
            assert self.command.returncode == 0, output.read()[-2000:]
        self.await_state("promoted")

    def await_state(self, state: str) -> None:
        request = {"resources": [{"resourceType": TOPIC, "resourceName": topic, "configurationKeys": ["penstock.mirror"]} for topic in self.topics]}

        def is_known_everywhere() -> None:
            for node_id in (node_id for node_id, daemon in target.daemons.items() if daemon.expected):
                found = [result["configs"][0]["value"] for result in target.routes.ask(node_id, "DescribeConfigs", 4, request)["results"]]
                assert all(value.startswith(state) for value in found), found
        target.retry(is_known_everywhere, "the state " + state)

    def demand_replicas(self, count: int) -> None:
        def change() -> None:
            for topic in self.topics:
                assert alter(target.routes.to(target.routes.leader(topic, 0)), TOPIC, topic, {"min.insync.replicas": count})[0] == 0
        target.retry(change, "a new min.insync.replicas")

    def hold_at_reset(self) -> int:
        """Begins a promotion whose reset records cannot be committed, because a broker is missing. Returns that broker."""
        self.stop_producers()
        # Without the broker, no high watermark rises. A new leader's may be below its end, so the broker must lead nothing when it stops.
        leader = target.leader(self.ledger)
        for topic in self.topics:
            target.make_leader(leader, topic)
        self.await_copy_of(self.ends(source))
        self.demand_replicas(3)
        absent = self.chance.choice(others(leader))
        target.stop(absent)
        self.begin_promotion()
        self.await_state("promoting")
        assert produce(target, self.ledger, batch([b"too early"]), acks=1)[0] == POLICY_VIOLATION
        return absent

    def hold_after_reset(self) -> None:
        """The command is suspended while the reset records are committed."""
        absent = self.hold_at_reset()
        self.command.send_signal(signal.SIGSTOP)
        target.start(absent)
        self.await_copy_of({topic: {index: end + 1 for index, end in ends.items()} for topic, ends in self.ends(source).items()})
        target.wait_until_in_sync()

    def disturb(self, side: Side, fault: str) -> None:
        leader = side.leader(self.ledger)
        say("%s: %s of broker %d in the %s" % (self.name, fault, leader, side.name))
        if fault == "move":
            successor = self.chance.choice([node_id for node_id in others(leader) if side.daemons[node_id].expected])
            for topic in self.topics:
                side.make_leader(successor, topic)
        else:
            side.cut_power([leader], self.chance)
            side.start(leader)

    # ---- afterwards ----

    def compare_replicas(self) -> None:
        """Each broker becomes the leader in turn, so that the judge gets its batches, and its own view of the transactions."""
        target.wait_until_in_sync()
        for node_id in BROKERS:
            for topic in self.topics:
                target.make_leader(node_id, topic)
                target.retry(lambda topic=topic: self.compare_leader(topic), "%s at broker %d" % (topic, node_id))
        assert target.verdict(lambda: readback.check_replicas(target.routes, self.ledger, 2, list(BROKERS))) == []

    def compare_leader(self, topic: str) -> None:
        source.routes.forget()
        found = mirroring.end_offsets(target.routes, topic)
        assert all(found[index] >= cut for index, cut in self.cuts[topic].items()), "the new leader's high watermark is behind"
        logs = mirroring.assert_exact(source.routes, target.routes, topic, until=self.cuts[topic], committed=not self.is_forced)
        assert all(log.stable == log.end for log in logs.values()), "a transaction is open"
        values = {record.offset: record.value for record in mirroring.records_of(logs[0].committed)}
        assert all(values.get(offset) == value for offset, value in self.owed[topic].items()), "a new producer's record is missing"

    def write_as_namesake(self, when: str) -> None:
        """A broker that remembers the old producer takes this batch for a repetition, and acknowledges it with the old offset."""
        producer = next(self.namesakes)
        for topic in self.topics:
            error, offset = produce(target, topic, only_batch_of(producer, when.encode()))
            assert error == 0 and offset >= self.cuts[topic][0], "%s, %s gives error %d and offset %d" % (when, topic, error, offset)
            self.owed[topic][offset] = when.encode()

    def compact(self) -> None:
        """Returns when each replica has compacted a record that follows the promotion."""
        first = produce(target, self.table, batch([b"first"], keys=[b"filler"]))[1]

        def is_gone() -> None:
            time.sleep(0.3)
            produce(target, self.table, batch([b"later"], keys=[b"filler"]))
            for node_id in BROKERS:
                kept = list(raw_batches(readback.read_replica(target.routes, node_id, self.table, 0, first)))
                assert kept and kept[0].base > first, "broker %d has not compacted offset %d" % (node_id, first)
        target.retry(is_gone, "a compaction")

    def replace_replicas(self, node_id: int) -> None:
        """The broker gives up its replicas, gets new ones, and leads them."""
        for order in others(node_id), [node_id, *others(node_id)]:
            for topic in self.topics:
                target.wait(lambda order=order, topic=topic: target.elect(order, topic), "%s to have the replicas %s" % (topic, order))

    def judge(self) -> None:
        self.end_promotion()
        self.demand_replicas(2)
        self.cuts = self.cuts or self.ends(source)
        if not self.is_forced:
            assert target.verdict(lambda: readback.check_transactions(target.routes, self.transactions)) == []
        self.write_as_namesake("at once")
        self.compare_replicas()
        self.write_as_namesake("after a leader change")
        self.compact()
        self.write_as_namesake("after a compaction")
        self.replace_replicas(self.chance.choice(BROKERS))
        self.write_as_namesake("on a new replica")
        target.wait_until_in_sync()
        self.restart_leader()
        self.write_as_namesake("after a kill")
        workers = self.start_transactions(target, 2)
        for _ in range(2):
            target.wait_for_progress(workers, "of new transactions")
        finish(target, workers)
        assert target.verdict(lambda: readback.check_transactions(target.routes, workers)) == []
        self.compare_replicas()

    def restart_leader(self) -> None:
        """The leader is killed, rebuilds its producers from its files, and leads again."""
        leader = target.leader(self.ledger)
        target.kill(leader)
        target.start(leader)
        target.wait_until_in_sync()
        for topic in self.topics:
            target.make_leader(leader, topic)


def copied_round(name: str) -> Round:
    this = Round(name)
    this.suffer()
    return this


def faults_while_the_promotion_waits_for_a_transaction() -> None:
    this = copied_round("waiting")
    this.stop_producers()
    straggler = Producer(source.routes, "straggler", timeout_ms=600000)
    straggler.send(this.ledger, 0, [b"late"])
    this.await_copy_of(this.ends(source))
    this.begin_promotion()
    for side, fault in (target, "power cut"), (target, "move"), (source, "power cut"):
        this.disturb(side, fault)
        side.wait_until_in_sync()
    this.await_state("copying")
    straggler.end()
    this.judge()


def a_fault_before_the_reset_is_committed(fault: str) -> None:
    this = copied_round("before-" + fault.replace(" ", "-"))
    absent = this.hold_at_reset()
    this.disturb(target, fault)
    target.start(absent)
    this.judge()


def a_power_cut_before_the_reset_is_committed() -> None:
    a_fault_before_the_reset_is_committed("power cut")


def a_leader_move_before_the_reset_is_committed() -> None:
    a_fault_before_the_reset_is_committed("move")


def faults_after_the_reset_is_committed() -> None:
    this = copied_round("after")
    this.hold_after_reset()
    this.disturb(target, "move")
    this.disturb(target, "power cut")
    this.command.send_signal(signal.SIGCONT)
    this.judge()


def a_killed_command_is_run_again() -> None:
    this = copied_round("again")
    absent = this.hold_at_reset()
    this.command.kill()
    this.command.wait()
    target.start(absent)
    target.wait_until_in_sync()
    this.begin_promotion()
    this.end_promotion()
    this.disturb(target, "power cut")
    this.judge()


def first_own_batch(copy: list[RawBatch], original: list[RawBatch]) -> int:
    """Returns the offset of the first marker that the promotion has written. No record may follow it."""
    same = {(raw.base, raw.crc) for raw in original}
    last = max(index for index, raw in enumerate(copy) if not raw.attributes & CONTROL)
    return next(raw.base for raw in copy[last:] if raw.attributes & CONTROL and (raw.base, raw.crc) not in same)


def the_source_is_lost_under_load() -> None:
    """The source comes back only for the judge. The copy keeps all that it had, and its open transaction is aborted."""
    this = copied_round("forced")
    this.is_forced = True
    assert all(produce(source, this.ledger, only_batch_of(producer, b"old %d" % producer))[0] == 0 for producer in OLD_PRODUCERS)
    Producer(source.routes, "unfinished", timeout_ms=600000).send(this.ledger, 0, [b"unfinished"])
    this.await_progress()
    for node_id in BROKERS:
        source.kill(node_id)
    had = this.ends(target)
    this.begin_promotion("--force")
    this.disturb(target, "move")
    this.end_promotion()
    source.start(*BROKERS)
    source.wait_until_in_sync()
    finish(source, source.workers)

    def find_cuts() -> dict[str, dict[int, int]]:
        source.routes.forget()
        return {topic: {index: first_own_batch(*(mirroring.read_log(side.routes, topic, index).batches for side in (target, source)))
                        for index in had[topic]} for topic in this.topics}
    this.cuts = target.retry(find_cuts, "the offsets of the promotion")
    assert all(this.cuts[topic][index] >= end for topic in had for index, end in had[topic].items()), (this.cuts, had)
    this.judge()
    assert b"unfinished" not in [record.value for record in target.retry(lambda: mirroring.committed_records(target.routes, this.ledger), "records")]


source, target = Side("source"), Side("target")
with source.cluster, target.cluster:
    print("seed %d" % SEED)
    source.add_brokers()
    target.add_brokers(mirroring.mirror_settings(os.path.join(TMP, "source.properties"), source.routes, properties=("metadata.max.age.ms=1000",)))
    run(faults_while_the_promotion_waits_for_a_transaction, a_power_cut_before_the_reset_is_committed, a_leader_move_before_the_reset_is_committed,
        faults_after_the_reset_is_committed, a_killed_command_is_run_again, the_source_is_lost_under_load)
    assert not sanitizer_reports(daemon.log for side in (source, target) for daemon in side.daemons.values())

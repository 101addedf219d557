"""One run with --accidents: rounds of an accident, an operator who follows the manual, and the checks."""
import argparse
import collections
import contextlib
import glob
import os
import random
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterable, Iterator
from types import ModuleType

from tests.cluster import combined, disks
from tests.cluster.accidents import cluster_catalog, excuses, health, readback
from tests.cluster.accidents.cluster_catalog import Accident
from tests.cluster.accidents.ledger import LEDGERS, LedgerCheck, Transfers
from tests.cluster.accidents.single_operator import dismissal
from tests.cluster.accidents.workers import (PARTITIONS, SYNCED, TOPICS, Commits, PipelinedWriter, Reader, Record, SlowTransactions, Surveys,
                                             TableWriter, abandon)
from tests.cluster.drives import FolderDrive, LoopDrive, can_mount, copy_folder
from tests.cluster.nodes import free_ports
from tests.cluster.readback import check_transactions
from tests.cluster.survey import OFFSETS, Batch, Survey, group_of, intact_batches, read_log, records_of
from tests.cluster.testbed import BROKERS, Daemon, Testbed, Violation, sanitizer_reports, say
from tests.cluster.workers import TRANSIENT, Worker
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.processes import is_suspended

ROUNDS_PER_TOPIC = 4  # then new topics take over, so that a long run does not slow down
BULK_BATCHES = 24  # of almost 1 MB each, in the topic that the operator deletes on a full cluster
SETTINGS = ["replica.high.watermark.checkpoint.interval.ms=500", "log.flush.offset.checkpoint.interval.ms=1000", "log.cleaner.backoff.ms=500",
            "log.cleaner.dedupe.buffer.size=4194304", "log.segment.delete.delay.ms=500", "log.roll.ms=20000", "penstock.log.scrub.interval.ms=3000",
            "offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3"]


@contextlib.contextmanager
def without_interruption() -> Iterator[None]:
    """A signal must not interrupt the end of a run, or nodes would go on running and drives would stay frozen."""
    handlers = {number: signal.signal(number, lambda *_: None) for number in (signal.SIGINT, signal.SIGTERM)}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)


def schedule(options: argparse.Namespace, catalog: ModuleType) -> Iterator:
    """catalog: cluster_catalog or single_catalog."""
    chance, end = random.Random(options.seed), time.monotonic() + options.seconds
    if not options.seconds:
        yield from options.faults or map(catalog.Accident.parse, catalog.IN_CI if options.ci else catalog.NAMED)
    while time.monotonic() < end:
        yield chance.choice(options.faults) if options.faults else catalog.draw(chance)


class AccidentBed(Testbed):
    """Combined nodes with one drive each and an HTTP port, which reach each other without proxies."""

    def __init__(self, patience: float, has_loop_devices: bool, is_durable: bool) -> None:
        super().__init__(0, patience)
        self.synced_prefix = "" if is_durable else SYNCED  # of the topics that sync every record
        self.has_loop_devices, self.http_ports = has_loop_devices, dict(zip(BROKERS, free_ports(len(BROKERS))))
        self.drives: dict[int, LoopDrive | FolderDrive] = {}
        self.settings += SETTINGS if is_durable else [*SETTINGS, penstock.NOT_DURABLE]
        if not has_loop_devices:  # the device goes on writing for others, and a broker then waits much longer before it reports a stall
            self.settings.append("penstock.log.dirs.stall.ms=1500")

    def listeners(self, daemon: Daemon, secured: bool) -> list[str]:
        return ["listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d" % (daemon.port, self.controller_ports[daemon.node_id]),
                "penstock.http.listener=127.0.0.1:%d" % self.http_ports[daemon.node_id]]

    def prepare(self, daemon: Daemon) -> None:
        self.drives[daemon.node_id] = LoopDrive(daemon) if self.has_loop_devices else FolderDrive(daemon, self.synced_prefix)

    def running(self) -> list[int]:
        return [node_id for node_id, daemon in self.daemons.items() if daemon.is_alive()]

    def suspend(self, node_ids: Iterable[int]) -> None:
        """A process that saw its disk fail would still tell the others, which a machine without power cannot do."""
        for node_id in node_ids:
            combined.signal_node(self.daemons[node_id], signal.SIGSTOP)
        for node_id in node_ids:
            self.drives[node_id].resume()
            self.wait(lambda: is_suspended(self.daemons[node_id].process.pid), "node %d to be suspended" % node_id)

    def leaderless(self) -> list[str]:
        return sorted({"%s-%d" % key for node_id in self.running() for key, part in self.partitions(node_id).items() if part["leaderId"] < 0})

    def wait_for_leaders(self, when: str, remedy: Callable[[], None] = lambda: None) -> None:
        def all_have_leaders() -> bool:
            leaderless = self.leaderless()
            if leaderless:
                remedy()
            assert not leaderless, "no leader: " + ", ".join(leaderless)
            return True
        self.wait(all_have_leaders, "leaders " + when)

    def close(self, keep: bool) -> None:
        """A process that waits for a frozen file system cannot be killed, so the drives resume first."""
        with contextlib.ExitStack() as steps:
            for drive in self.drives.values():
                steps.callback(drive.close, keep)
            steps.callback(self.cluster.stop)
            for drive in self.drives.values():
                steps.callback(drive.resume)


class AccidentTrial:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.is_durable = options, not options.not_durable
        self.bed = AccidentBed(options.patience, not options.plain_folders and can_mount(), self.is_durable)
        self.health = health.HealthWatch(self.bed, self.bed.http_ports)
        self.injected: collections.Counter[str] = collections.Counter()  # accidents, by their combination of kinds
        self.counts: collections.Counter[str] = collections.Counter()
        self.writers: list[PipelinedWriter] = []
        self.readers: list[Reader] = []  # only while no accident has been able to lose records
        self.commits: list[Commits] = []
        self.transactions: list[SlowTransactions] = []
        self.ledgers: list[Transfers] = []
        self.interrupted: list[SlowTransactions] = []  # by an accident that can lose records
        self.round, self.is_forced = 0, False
        self.can_lose = False  # this round's accident may take acknowledged records
        self.is_strict = False  # the nodes are durable, and keep their disks
        self.log_offsets: dict[int, int] = {}  # of the nodes' logs, when the round began

    def run(self) -> list[str]:
        """Returns the violations."""
        found = ["the run was interrupted"]
        try:
            self.bed.build(1, False, False, False, None)
            self.bed.wait_for_voters()
            self.health.start()
            found = next(filter(None, map(self.play, schedule(self.options, cluster_catalog))), [])
        except Violation as violation:
            found = [str(violation)]
        finally:
            self.end(has_failed=bool(found))
        return found + sanitizer_reports(daemon.log for daemon in self.bed.daemons.values())

    @without_interruption()
    def end(self, has_failed: bool) -> None:
        try:
            self.health.ending.set()
            self.retire(self.clients())
            if has_failed:
                self.save_status()
        finally:
            self.bed.close(keep=has_failed)

    def save_status(self) -> None:
        if self.bed.daemons:
            with open(os.path.join(penstock.TMP, "status"), "w") as f:
                f.write(health.command(self.bed, "cluster", "status", seconds=10).stdout)

    def summary(self) -> dict[str, int]:
        return {"accidents": self.round, **self.counts, "overviews that were well": self.health.verdicts[True],
                "that were not": self.health.verdicts[False]}

    # ---- the load ----

    def clients(self) -> list[Worker]:
        return [*self.writers, *self.readers, *self.commits, *self.transactions, *self.ledgers]

    def topics(self) -> set[str]:
        return {worker.topic for worker in self.clients()}

    def busiest_writers(self) -> list[PipelinedWriter]:
        return [writer for writer in self.writers if writer.topic.startswith("plain")]

    def create_topic(self, kind: str) -> str:
        topic = "%s%d" % (kind, self.round)
        self.bed.wait(lambda: self.bed.routes.create_topic(topic, PARTITIONS, 3, (TOPICS | LEDGERS).get(kind)) or True, "the topic " + topic)
        return topic

    def delete_topics(self, topics: Iterable[str]) -> None:
        def deleted() -> bool:
            results = self.bed.routes.ask_any("DeleteTopics", 4, {"timeoutMs": 5000, "topicNames": sorted(topics)})["responses"]
            assert all(result["errorCode"] in (0, 3) for result in results), results
            return True
        if topics:
            self.bed.wait(deleted, "the deletion of " + ", ".join(sorted(topics)))

    def retire(self, workers: list[Worker]) -> None:
        self.bed.workers = [worker for worker in self.bed.workers if worker not in workers]
        for worker in workers:
            abandon(worker)
            if isinstance(worker, PipelinedWriter):
                self.counts["records acknowledged"] += len(worker.acknowledged)
                self.counts["sequence numbers refused"] += worker.refusals
            elif isinstance(worker, Reader):
                self.counts["records consumed"] += len(worker.consumed)
            else:
                self.counts["offsets committed" if isinstance(worker, Commits) else "transactions ended"] += worker.successes

    def renew_load(self) -> None:
        cluster, old_topics, new = self.bed.cluster, self.topics(), []
        if self.round % ROUNDS_PER_TOPIC == 1:
            self.retire(self.clients())
            topics = {kind: self.create_topic(kind) for kind in TOPICS if kind != "txn"}
            self.writers = [(TableWriter if kind == "table" else PipelinedWriter)(cluster, topic, partition)
                            for kind, topic in topics.items() for partition in range(PARTITIONS)]
            self.readers = [Reader(cluster, writer) for writer in self.busiest_writers() if self.is_durable]
            self.commits, self.transactions = [Commits(cluster, topics["plain"])], []
            self.ledgers = [Transfers(cluster, topic, epochs) for topic in map(self.create_topic, LEDGERS) for epochs in (False, True)]
            new += self.clients()
        if not self.transactions:
            topic = self.create_topic("txn")
            self.transactions = [SlowTransactions(cluster, topic, 2 * self.round + index) for index in range(2)]
            new += self.transactions
        self.delete_topics(old_topics - self.topics())
        self.bed.workers = [*self.clients(), self.health]
        for worker in new:
            worker.start()

    def serving(self, when: str) -> None:
        self.bed.wait_for_progress(self.clients(), when)

    # ---- one round ----

    def play(self, accident: Accident) -> list[str]:
        begun, self.round = time.monotonic(), self.round + 1
        print("%s round %d: %s" % (time.strftime("%H:%M:%S", time.gmtime()), self.round, accident), flush=True)
        self.injected["+".join(accident.kinds())] += 1
        self.chance, self.is_forced = random.Random("%d %s" % (self.options.seed, accident)), False
        self.can_lose, self.is_strict = accident.can_lose_records(self.is_durable), self.is_durable and accident.spares_disks()
        self.log_offsets = {node_id: os.path.getsize(daemon.log) for node_id, daemon in self.bed.daemons.items()}
        self.renew_load()
        if self.can_lose:
            self.retire(self.readers)
            self.readers = []
        self.prepare(accident)
        self.take_away(accident)
        self.fill_disks(accident)
        self.stall_disk(accident)
        with self.full_load():
            self.strike(accident)
        promised = self.promised_records()
        survey = self.take_survey(accident)
        for name, records in promised.items():
            for violation in readback.check_disks(name, records, survey):
                raise Violation(violation)
        spoiled = self.spoil_segments(accident, survey)
        self.keep_disks()
        self.recover(accident)
        self.wait_for_repairs(spoiled)
        found = self.check(accident, survey)
        say("%s after %.1f s" % ("failed" if found else "recovered", time.monotonic() - begun))
        return found

    def prepare(self, accident: Accident) -> None:
        bed = self.bed
        bed.wait(lambda: bed.routes.ask_any("ElectLeaders", 1, {"electionType": 0, "timeoutMs": 5000, "topicPartitions": None}), "an election")
        self.serving("before the accident")
        if accident.full and accident.room == "delete":
            self.write_bulk()
        for node_id in accident.old:
            self.back_up(bed.daemons[node_id])
            self.serving("after the backup")
        if accident.spoiled:
            folders = self.folders_to_spoil(accident)
            bed.wait(lambda: all(len(disks.segments(folder)) > (1 if accident.topic == "table" else 3) for folder in folders), "closed segments")
        bed.wait_until_in_sync()

    def write_bulk(self) -> None:
        routes, topic, data = self.bed.routes, self.create_topic("bulk"), batch([bytes(900_000)])
        for _ in range(BULK_BATCHES):
            self.bed.wait(lambda: routes.ask(routes.leader(topic, 0), "Produce", 9, {"acks": -1, "timeoutMs": 5000, "topicData": [
                {"name": topic, "partitionData": [{"index": 0, "records": data}]}]})["responses"][0]["partitionResponses"][0]["errorCode"] == 0,
                "a write to " + topic)

    def back_up(self, daemon: Daemon) -> None:
        """Like a snapshot of the running node."""
        self.bed.suspend([daemon.node_id])
        for disk in daemon.disks:
            copy_folder(disk, disk + ".backup")
        combined.signal_node(daemon, signal.SIGCONT)
        self.bed.drives[daemon.node_id].sync()

    def take_away(self, accident: Accident) -> None:
        for node_id in accident.away:
            say("%s node %d" % (accident.leaves, node_id))
            with self.full_load():
                self.bed.wait_for_progress(self.busiest_writers(), "at full load")
                (self.bed.stop if accident.leaves == "stop" else self.bed.kill)(node_id)
            self.serving("while only node %d is away" % node_id)
            time.sleep(self.chance.uniform(1, 4))  # the others roll and compact segments

    def change_metadata(self) -> None:
        """Makes the controllers' logs need new blocks. The changes may fail."""
        for number in range(self.chance.randint(4, 8)):
            time.sleep(0.5)
            value = ",".join("%d:%d" % (self.round + number, 1000 + index) for index in range(500))
            with contextlib.suppress(*TRANSIENT):
                self.bed.routes.ask_any("IncrementalAlterConfigs", 1, {"resources": [{
                    "resourceType": 2, "resourceName": self.writers[0].topic,
                    "configs": [{"name": "follower.replication.throttled.replicas", "configOperation": 0, "value": value}]}]})

    def fill_disks(self, accident: Accident) -> None:
        if not accident.full:
            return
        say("the disks of nodes %s are full" % list(accident.full))
        for node_id in accident.full:
            self.bed.drives[node_id].fill()
        self.change_metadata()
        if len({*accident.full, *accident.away}) == 1:
            self.serving("while only the disk of node %d is full" % accident.full)
        if accident.room == "delete":
            say("the operator deletes a topic")
            self.delete_topics(["bulk%d" % self.round])
        if accident.room == "free" or accident.room == "delete" and not self.bed.has_loop_devices:
            self.free_disks(accident)
        if accident.room != "late":
            self.serving("without a restart, once the disks have room")
        if accident.room == "delete":
            self.free_disks(accident)

    def free_disks(self, accident: Accident) -> None:
        for node_id in accident.full:
            self.bed.drives[node_id].free()

    def stall_disk(self, accident: Accident) -> None:
        """The stall lasts until the node goes down, if it does."""
        for node_id in accident.stall:
            say("the disk of node %d stalls" % node_id)
            self.bed.drives[node_id].stall()
            time.sleep(self.chance.uniform(2, 5))
            if not accident.away and not (accident.full and accident.room == "late"):
                self.serving("while only the disk of node %d is stalled" % node_id)
            if node_id not in (*accident.power, *accident.kill):
                self.bed.drives[node_id].resume()

    def write_back(self, accident: Accident) -> None:
        """Each kernel has last written at another time. The worst case is that the late node keeps most."""
        for node_id in sorted(self.chance.sample(accident.power, len(accident.power)), key=accident.late.__contains__):
            if (self.chance.random() < 0.8 or node_id in accident.late) and node_id not in accident.stall:
                self.bed.drives[node_id].sync()
            time.sleep(self.chance.uniform(0.4, 0.9))
        for node_id in sorted(set(accident.power) - set(accident.stall)):
            disks.write_back_some(self.bed.daemons[node_id].disks, random.Random(self.options.seed + self.round))

    @contextlib.contextmanager
    def full_load(self) -> Iterator[None]:
        """Without pauses, the accident finds records at every step between the producer and the disks."""
        pauses = {writer: writer.pause for writer in self.busiest_writers()}
        for writer in pauses:
            writer.pause = 0
        yield
        for writer, pause in pauses.items():
            writer.pause = pause

    def promised_records(self) -> dict[str, list[tuple[int, Record]]]:
        """Returns what must be on two disks now, by partition."""
        return {reader.writer.name: reader.consumed + [(entry.offset, entry.record) for entry in reader.writer.acknowledged.copy()]
                for reader in self.readers if self.is_strict}

    def strike(self, accident: Accident) -> None:
        bed = self.bed
        self.write_back(accident)
        for node_id in accident.leader:
            say("node %d takes over" % node_id)
            bed.make_leader(node_id, self.busiest_writers()[0].topic)
        victims = [node_id for node_id in bed.running() if node_id in (*accident.power, *accident.kill)]
        if victims:
            say("nodes %s go down, %s without power" % (victims, list(accident.power) or "none"))
        bed.suspend(victims)
        for node_id in accident.power:
            bed.drives[node_id].cut_power()
        for node_id in victims:
            bed.kill(node_id)
        for node_id in accident.power:
            bed.wait(lambda: bed.drives[node_id].restore_power(self.chance) or True, "the disk of node %d" % node_id)
        for node_id in sorted(accident.down() & set(bed.running())):
            say("stop node %d" % node_id)
            bed.stop(node_id)
        for node_id in accident.empty:
            disks.wipe(bed.daemons[node_id].disks)
        for node_id in accident.old:
            disks.restore(bed.daemons[node_id].disks)

    def take_survey(self, accident: Accident) -> Survey:
        Surveys.count += 1
        folders = {node_id: daemon.disks for node_id, daemon in self.bed.daemons.items()}
        return self.bed.wait(lambda: Survey(folders, [*self.topics(), OFFSETS], accident.power), "a survey of the disks")

    def folders_to_spoil(self, accident: Accident) -> list[str]:
        return [folder for node_id in accident.spoiled for folder in disks.partition_folders(self.bed.daemons[node_id].disks, accident.topic + "*")
                if os.path.basename(folder) in (writer.name for writer in self.writers)]

    def spoil_segments(self, accident: Accident, survey: Survey) -> dict[str, set]:
        """Spoils only segments whose records another disk holds. Returns those records by folder."""
        spoiled = {}
        for folder in self.folders_to_spoil(accident):
            elsewhere = survey.held(os.path.basename(folder), without=accident.spoiled[0])
            closed = {segment: set(records_of(intact_batches(segment))) for segment in disks.sealed_segments(folder)}
            fit = [segment for segment, records in closed.items() if records and records <= elsewhere]
            if fit:
                segment = fit[0 if accident.place == "first" else len(fit) // 2]
                say("%s is %s" % (os.path.relpath(segment, penstock.TMP), accident.segment))
                disks.spoil_segment(segment, accident.segment)
                spoiled[folder] = closed[segment]
        self.counts["segments spoiled"] += len(spoiled)
        if accident.topic == "table":  # compaction may remove the records meanwhile, so only the last check can tell
            return {}
        self.health.damaged = {folder: (accident.spoiled[0], records) for folder, records in spoiled.items()}
        return spoiled

    def keep_disks(self) -> None:
        """The analysis of a violation needs the disks as they were before the restart."""
        folder = os.path.join(penstock.TMP, "after-accident")
        shutil.rmtree(folder, ignore_errors=True)
        for node_id, daemon in self.bed.daemons.items():
            copy_folder(daemon.disks[0], os.path.join(folder, "b%d" % node_id))

    # ---- the operator ----

    def operate(self, *words: str) -> subprocess.CompletedProcess:
        done = health.command(self.bed, *words)
        with open(os.path.join(penstock.TMP, "operator.log"), "a") as f:
            f.write("%s penstock %s: status %d\n%s" % (time.strftime("%H:%M:%S", time.gmtime()), " ".join(words), done.returncode, done.stdout))
        return done

    def launch(self, node_ids: Iterable[int]) -> None:
        for node_id in node_ids:
            say("start node %d" % node_id)
            self.bed.daemons[node_id].launch()
            self.bed.daemons[node_id].expected = True
            time.sleep(self.chance.choice([0, 0, 0.5, 2]))

    def wait_until_ready(self) -> None:
        for node_id in self.bed.running():
            self.bed.wait_for_start(node_id)

    def recover(self, accident: Accident) -> None:
        bed = self.bed
        if accident.hits_one_node() and accident.down():
            self.serving("while only node %d is down" % min(accident.down()))
        if self.can_lose:  # their transactions may be torn
            self.interrupted, self.transactions = self.transactions, []
        if len(accident.new_voters()) > 1:
            self.found_quorum(accident)
        self.launch(node_id for node_id in accident.order if node_id not in (*bed.running(), *accident.late))
        if accident.full and accident.room == "late":
            time.sleep(self.chance.uniform(4, 8))
            say("the operator frees space")
            self.free_disks(accident)
        if accident.late:
            self.manage_without_late_node(accident)
            self.launch(node_id for node_id in accident.late if node_id not in bed.running())
        self.wait_until_ready()
        bed.wait_for_leaders("while all nodes run")
        bed.wait_for_voters()
        if len(accident.new_voters()) > 1:
            say("the operator resumes retention and compaction")
            bed.wait(lambda: self.operate("cluster", "defaults", "penstock.log.cleanup.paused=", "--execute").returncode == 0, "the new default")

    def found_quorum(self, accident: Accident) -> None:
        say("the operator founds a new quorum")
        for node_id in self.bed.running():
            self.bed.stop(node_id)
        for node_id in sorted(set(BROKERS) - set(accident.empty)):
            done = self.operate("cluster", "recover-quorum", *self.bed.daemons[node_id].disks)
            if done.returncode and node_id not in accident.old:  # a backup without the controller's folder may have no metadata
                raise Violation("no quorum: recover-quorum has failed on node %d: %s" % (node_id, done.stdout[:300]))
        self.counts["quorums founded"] += 1

    def manage_without_late_node(self, accident: Accident) -> None:
        bed = self.bed
        if accident.new_voters() - set(accident.late):  # the other two have no quorum
            time.sleep(self.chance.uniform(2, 5))
            return
        self.wait_until_ready()
        bed.wait(lambda: all(part["leaderId"] not in accident.late for node_id in bed.running() for part in bed.partitions(node_id).values()),
                 "the controller to fence node %d" % accident.late)
        end = time.monotonic() + self.chance.uniform(4, 7)
        bed.wait(lambda: not bed.leaderless() or time.monotonic() > end, "metadata")
        if accident.operator == "forces":
            bed.wait_for_leaders("after a forced election", self.force_election)
        if not bed.wait(lambda: [bed.leaderless()], "metadata")[0] and not accident.spoiled:
            bed.wait_for_progress(self.writers, "with leaders and without node %d" % accident.late)

    def force_election(self) -> None:
        self.operate("partitions", "elect", "--unclean", "--execute")
        if not self.is_forced:
            say("the operator forces an election")
            self.counts["forced elections"] += 1
        self.is_forced = True
        time.sleep(1)

    # ---- the checks ----

    def wait_for_repairs(self, spoiled: dict[str, set]) -> None:
        """No client reads the segments, so the node has to find the damage by itself. A forced election may remove their records."""
        def repaired() -> bool:
            for folder in [folder for folder, records in spoiled.items() if self.is_forced or health.holds(folder, records)]:
                del spoiled[folder], self.health.damaged[folder]
            assert not spoiled, "not repaired: " + ", ".join(spoiled)
            return True
        self.bed.wait(repaired, "repairs")

    def aside_folders(self, partition: str, kind: str = "*") -> list[str]:
        return [folder for daemon in self.bed.daemons.values() for folder in glob.glob("%s/%s.aside-%s-*-stray" % (daemon.disks[0], partition, kind))]

    def batches_set_aside(self, partition: str) -> set[Batch]:
        """Returns what any node has set aside, markers included. It counts only after a forced election."""
        return {batch for folder in self.aside_folders(partition) for batch in read_log(folder)} if self.is_forced else set()

    def set_aside(self, partition: str) -> set[Record]:
        return {record for _, record in records_of(self.batches_set_aside(partition))}

    def check(self, accident: Accident, survey: Survey) -> list[str]:
        bed, routes = self.bed, self.bed.routes
        bed.wait_until_in_sync()
        may_lose = self.can_lose or self.is_forced and not self.is_durable
        for ledger in self.ledgers if may_lose else []:
            if not ledger.topic.startswith(SYNCED) or accident.new_voters() or self.is_forced:  # only a coordinator's leader syncs
                ledger.excuse()
        self.serving("after the accident")
        if self.can_lose:
            self.counts["records on no disk"] += sum(excuses.excuse_records(writer, survey) for writer in self.writers)
            self.counts["offsets on no disk"] += excuses.excuse_commits(self.commits[0], survey)
        if self.is_forced and may_lose:
            self.excuse_set_aside(accident, survey)
        checks = [lambda writer=writer: readback.check_records(routes, writer, survey) for writer in self.writers]
        checks += [lambda: readback.check_commits(routes, self.commits[0]), lambda: readback.check_controllers(bed)]
        checks += [LedgerCheck(routes, ledger) for ledger in self.ledgers]
        checks += [lambda reader=reader: readback.check_consumed(routes, reader) for reader in self.readers]
        checks += [lambda: readback.check_silence(bed, self.log_offsets)] if self.is_strict and accident.only_stops_nodes() and not self.is_forced else []
        found = next(filter(None, map(bed.verdict, checks)), []) or self.check_transactions(accident, survey)
        if found:
            return found
        for folder in [] if self.is_strict and not self.is_forced else self.aside_folders("*", "committed"):  # as the operator does after reading them
            shutil.rmtree(folder)
        return bed.verdict(self.check_status)

    def excuse_set_aside(self, accident: Accident, survey: Survey) -> None:
        for writer in self.writers:
            aside = self.set_aside(writer.name)
            for found in readback.check_export(self.bed, self.aside_folders(writer.name), aside) if aside else []:
                raise Violation(found)
            self.counts["records set aside"] += excuses.excuse_set_aside(writer, survey, accident.late[0], aside)
        groups = {group_of(record) for index in range(PARTITIONS) for record in self.set_aside("%s-%d" % (OFFSETS, index))}
        excuses.excuse([entry for entry in excuses.excusable(self.commits[0].acknowledged) if entry.record[0] in groups])

    def check_transactions(self, accident: Accident, survey: Survey) -> list[str]:
        bed = self.bed
        if self.transactions:
            with contextlib.ExitStack() as suspended:
                for worker in self.transactions:
                    bed.wait(lambda: self.suspend_between_transactions(worker), "the end of a transaction")
                    suspended.callback(worker.busy.release)
                return bed.verdict(self.check_whole_transactions)
        found = bed.verdict(lambda: readback.check_surviving_transactions(
            bed.routes, self.interrupted, survey, lambda name: survey.held_only_by(name, accident.late) & self.batches_set_aside(name)))
        self.retire(self.interrupted)
        if not found:
            self.delete_topics([self.interrupted[0].topic])
        return found

    @staticmethod
    def suspend_between_transactions(worker: SlowTransactions) -> bool:
        """A worker without a producer has left a transaction open."""
        if not worker.busy.acquire(timeout=1):
            return False
        if worker.producer is None:
            worker.busy.release()
        return worker.producer is not None

    def check_whole_transactions(self) -> list[str]:
        found = check_transactions(self.bed.routes, self.transactions, are_alone=True)
        assert not found, "; ".join(found[:5])
        return []

    def check_status(self) -> list[str]:
        """Health that is never well would pass the other checks."""
        done = health.command(self.bed, "cluster", "status")
        if (words := dismissal(done.stdout)) and (self.can_lose or self.is_forced):
            health.command(self.bed, *words)
        assert done.returncode == 0, "health stays bad: " + done.stdout[-600:]
        return []

"""One run with --accidents --single: rounds of an accident on a single node, its operator, and the checks."""
import argparse
import collections
import glob
import os
import random
import shutil
import signal
import time
from types import SimpleNamespace

from tests.cluster import disks
from tests.cluster.accidents import excuses, health, readback, single_catalog
from tests.cluster.accidents.cluster_trial import SETTINGS, AccidentBed, schedule, without_interruption
from tests.cluster.accidents.ledger import LEDGERS, LedgerCheck, Transfers
from tests.cluster.accidents.single_catalog import Accident
from tests.cluster.accidents.single_operator import NODE, Operator
from tests.cluster.accidents.workers import PARTITIONS, SYNCED, TOPICS, Commits, PipelinedWriter, Surveys, TableWriter
from tests.cluster.drives import FolderDrive, LoopDrive, can_mount, copy_folder
from tests.cluster.nodes import free_ports
from tests.cluster.routes import Routes
from tests.cluster.survey import OFFSETS, Survey
from tests.cluster.testbed import Violation, sanitizer_reports, say
from tests.harness import file_systems, penstock
from tests.harness.admin import TOPIC, alter
from tests.harness.processes import is_suspended
from tests.harness.skips import left_out

LONG_RETENTION = "987654321987"  # the run finds the change in the metadata by this value
HARMLESS = {"backup", "full", "full_delete", "stall", "kill", "stop"}
KINDS = {kind: TOPICS[kind] for kind in ("plain", SYNCED, "table")} | LEDGERS | {"small": {"segment.ms": "500", "retention.ms": LONG_RETENTION}}


class SingleNode(penstock.Broker):
    """A standalone broker with two log directories. For the clients it also stands in for a Cluster."""

    def __init__(self) -> None:
        super().__init__("node", [*SETTINGS, "node.id=%d" % NODE, "auto.create.topics.enable=false", "log.retention.check.interval.ms=1000",
                                  "replica.high.watermark.checkpoint.interval.ms=500"],
                         faults=True)
        self.node_id, self.expected = NODE, False
        self.port = self.fixed_port = free_ports(1)[0]
        self.brokers, self.apache = {NODE: self}, {}

    def bootstrap(self) -> str:
        return "127.0.0.1:%d" % self.port

    def stop(self) -> None:
        if self.process:
            self.kill()


class SingleBed(AccidentBed):
    """Has the waits of a cluster's testbed, but needs no Java."""

    def __init__(self, patience: float, has_loop_devices: bool, is_durable: bool) -> None:
        self.cluster = self.daemon = SingleNode()
        self.daemon.settings += [] if is_durable else [penstock.NOT_DURABLE]
        self.synced_prefix = "" if is_durable else SYNCED
        self.daemons, self.routes, self.patience, self.has_loop_devices = self.daemon.brokers, Routes(self.daemon), patience, has_loop_devices
        self.workers, self.drives, self.is_combined = [], {}, False

    def add_drives(self, seed: int) -> None:
        """One drive has XFS, if the machine has it. The seed decides which."""
        daemon = self.daemon
        daemon.disks = [os.path.join(penstock.TMP if self.has_loop_devices else daemon.dir, "drive%d" % number, "data") for number in (1, 2)]
        daemon.settings.append("log.dirs=" + ",".join(daemon.disks))
        if not self.has_loop_devices:
            self.drives[0] = FolderDrive(daemon, self.synced_prefix)
            return
        for index, disk in enumerate(daemon.disks):
            place = SimpleNamespace(dir=os.path.dirname(disk), disks=[disk])
            try:
                self.drives[index] = LoopDrive(place, "xfs" if index == seed % 2 else "ext4")
            except file_systems.Unavailable as reason:
                left_out("%s; the drive gets ext4" % reason)
                os.rmdir(place.dir)
                self.drives[index] = LoopDrive(place)

    def suspend_node(self) -> None:
        self.daemon.process.send_signal(signal.SIGSTOP)
        for drive in self.drives.values():
            drive.resume()
        self.wait(lambda: not self.daemon.is_alive() or is_suspended(self.daemon.process.pid), "the node to be suspended")

    def cut_power(self, chance: random.Random) -> None:
        self.suspend_node()
        for drive in self.drives.values():
            drive.cut_power()
        self.kill(NODE)
        for drive in self.drives.values():
            self.wait(lambda: drive.restore_power(chance) or True, "the drive")


class SingleTrial:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options, self.round, self.is_durable = options, 0, not options.not_durable
        self.bed = SingleBed(options.patience, not options.plain_folders and can_mount(), self.is_durable)
        self.daemon = self.bed.daemon
        self.injected: collections.Counter[str] = collections.Counter()  # by part
        self.counts: collections.Counter[str] = collections.Counter()

    def run(self) -> list[str]:
        """Returns the violations."""
        found = ["the run was interrupted"]
        try:
            self.bed.add_drives(self.options.seed)
            self.bed.start(NODE)
            found = next(filter(None, map(self.play, schedule(self.options, single_catalog))), [])
        except Violation as violation:
            found = [str(violation)]
        finally:
            with without_interruption():
                self.bed.close(keep=bool(found))
        return found + sanitizer_reports([self.daemon.log])

    def summary(self) -> dict[str, int]:
        return {"accidents": self.round, **self.counts}

    def play(self, accident: Accident) -> list[str]:
        begun, self.round = time.monotonic(), self.round + 1
        print("%s round %d: %s" % (time.strftime("%H:%M:%S", time.gmtime()), self.round, accident), flush=True)
        self.injected.update(accident)
        self.chance = random.Random("%d %d" % (self.options.seed, self.round))
        self.begin_load(accident)
        backups = self.back_up() if "backup" in accident else []
        self.trouble_drives(accident)
        self.strike(accident)
        before = self.survey(self.daemon.disks, accident)
        self.spoil_metadata(accident)
        self.spoil_records(accident)
        after = self.survey(self.daemon.disks)
        self.on_record = readback.checkpointed_ends(self.daemon.disks)
        self.copy_disks("after-accident")
        operator = self.recover(accident, backups)
        self.excuse(accident, operator, before, after)
        self.serving("although health says that all is well")
        self.end_load()
        found = self.check(after)
        for kind in [] if found else KINDS:
            self.delete(kind)
        say("%s after %.1f s" % ("failed" if found else "recovered", time.monotonic() - begun))
        return found

    # ---- the load; each round has its own topics ----

    def topic(self, kind: str) -> str:
        return "%s%d" % (kind, self.round)

    def folders(self, kind: str) -> list[str]:
        return disks.partition_folders(self.daemon.disks, self.topic(kind))

    def change(self, kind: str, settings: dict[str, str]) -> None:
        result = alter(self.bed.routes.to(NODE), TOPIC, self.topic(kind), settings)
        if result[0]:
            raise Violation("the settings of %s cannot be changed: error %d, %s" % (self.topic(kind), *result))

    def restore_settings(self) -> None:
        for kind, settings in KINDS.items():
            self.bed.routes.create(self.topic(kind), PARTITIONS, may_exist=True)
            self.change(kind, settings)

    def delete(self, kind: str) -> None:
        if error := self.bed.routes.ask_any("DeleteTopics", 4, {"timeoutMs": 5000, "topicNames": [self.topic(kind)]})["responses"][0]["errorCode"]:
            raise Violation("%s cannot be deleted: error %d" % (self.topic(kind), error))

    def serving(self, when: str) -> None:
        self.bed.wait_for_progress(self.bed.workers, when)

    def begin_load(self, accident: Accident) -> None:
        """The topic "small" keeps its records only because of a later change in the metadata."""
        bed = self.bed
        for kind, settings in KINDS.items():
            bed.routes.create_topic(self.topic(kind), PARTITIONS, 1, settings | ({"retention.ms": "1"} if kind == "small" else {}))
        self.change("small", KINDS["small"])
        self.change("plain", {"max.message.bytes": "1000000"})
        self.writers = [(TableWriter if kind == "table" else PipelinedWriter)(self.daemon, self.topic(kind), partition)
                        for kind in KINDS if kind not in LEDGERS for partition in range(PARTITIONS)]
        self.ledgers = [Transfers(self.daemon, self.topic(kind), epochs) for kind in LEDGERS for epochs in (False, True)]
        self.commits = Commits(self.daemon, self.topic("plain"))
        bed.workers = [*self.writers, *self.ledgers, self.commits]
        for worker in bed.workers:
            worker.start()
        self.serving("before the accident")
        if any(part.startswith(("segment", "table", "oldest")) for part in accident):
            bed.wait(lambda: all(len(disks.sealed_segments(folder)) >= count for kind, count in (("small", 3), ("table", 1))
                                 for folder in self.folders(kind)), "closed segments")

    def end_load(self) -> None:
        for worker in self.bed.workers:
            worker.ending.set()
        for worker in self.bed.workers:
            self.bed.wait(lambda: not worker.is_alive(), "the last turn of " + worker.name)
            worker.routes.forget()
        self.counts["records acknowledged"] += sum(len(writer.acknowledged) for writer in self.writers)
        self.counts["transfers"] += sum(ledger.ended for ledger in self.ledgers)

    # ---- the accident ----

    def copy_disks(self, name: str) -> list[str]:
        shutil.rmtree(os.path.join(penstock.TMP, name), ignore_errors=True)
        copies = [os.path.join(penstock.TMP, name, "drive%d" % number) for number in (1, 2)]
        for disk, copy in zip(self.daemon.disks, copies):
            copy_folder(disk, copy)
        return copies

    def back_up(self) -> list[str]:
        """Like a snapshot of the running node, which then goes on to roll and compact segments."""
        self.bed.suspend_node()
        backups = self.copy_disks("backup")
        self.daemon.process.send_signal(signal.SIGCONT)
        time.sleep(self.chance.uniform(1.5, 3))
        return backups

    def trouble_drives(self, accident: Accident) -> None:
        bed, drives = self.bed, list(self.bed.drives.values())
        if accident & {"full", "full_delete"}:
            bed.routes.create_topic(self.topic("spare"), 1, 1)
            for drive in drives:
                drive.fill()
            time.sleep(self.chance.uniform(0.5, 2))
            deletes_first = "full_delete" in accident and bed.has_loop_devices  # an injected error would also hit reserved space
            if deletes_first:
                bed.wait(lambda: "shorten retention or delete topics" in health.command(bed, "cluster", "status").stdout, "advice for the full disk")
                for hours in range(100, 0, -1):
                    self.change("spare", {"retention.ms": str(hours * 3600000)})
                self.delete("spare")
            for drive in drives:
                drive.free()
            self.serving("without a restart, once the drives have room")
            if not deletes_first:
                self.delete("spare")
        if "stall" in accident:
            drive = self.chance.choice(drives)
            drive.stall()
            time.sleep(self.chance.uniform(2, 5))
            drive.resume()
            self.serving("after the stall")

    def metadata_files(self, pattern: str) -> list[str]:
        return sorted(glob.glob(os.path.join(self.daemon.disks[0], "__cluster_metadata-0", pattern)))

    def strike(self, accident: Accident) -> None:
        if "metadata_deleted" in accident:
            for path in self.metadata_files("*.log"):
                os.remove(path)
        for _ in range(2 * accident.loses_power()):
            disks.write_back_some(self.daemon.disks, self.chance)
            time.sleep(self.chance.uniform(0, 0.7))
        if accident.loses_power():
            self.bed.cut_power(self.chance)
        else:
            (self.bed.kill if "kill" in accident else self.bed.stop)(NODE)
        if "power_twice" in accident:
            self.excuse_unsynced(self.survey(self.daemon.disks, accident))
            self.daemon.launch()
            time.sleep(self.chance.uniform(0, 0.7) ** 2)
            self.bed.cut_power(self.chance)

    def spoil_metadata(self, accident: Accident) -> None:
        """Only metadata_lost also hits the second copy."""
        files = self.metadata_files("*.log") + self.metadata_files("*.checkpoint")
        if "metadata_lost" in accident:
            files += glob.glob(os.path.join(self.daemon.disks[0], "metadata.copy"))
        for path in files:
            position = disks.content(path).rfind(LONG_RETENTION.encode())
            if position >= 0 and "metadata_short" in accident:
                os.truncate(path, position)
            elif position >= 0 and accident & {"metadata_damaged", "metadata_lost"}:
                disks.overwrite(path, position, b"0")

    def spoil_records(self, accident: Accident) -> None:
        for folder in self.folders("small"):
            sealed = disks.sealed_segments(folder)
            for how in ("missing", "empty", "damaged"):
                if "segment_" + how in accident:
                    disks.spoil_segment(sealed[1], how)
            for segment in sealed[:2] if "oldest_removed" in accident else []:
                disks.spoil_segment(segment, "missing")
        for folder in self.folders("table") if "table_damaged" in accident else []:
            for segment in list(filter(os.path.getsize, disks.sealed_segments(folder)))[:1]:
                disks.spoil_segment(segment, "damaged")
        if "active_emptied" in accident:
            disks.spoil_segment(disks.segments(self.chance.choice(self.folders(SYNCED)))[-1], "empty")
        if "folder_lost" in accident:
            shutil.rmtree(self.chance.choice(self.folders(SYNCED)))
        if "disk_replaced" in accident:
            disks.wipe(self.daemon.disks[1:])

    def survey(self, folders: list[str], accident: Accident | None = None) -> Survey:
        Surveys.count += 1
        return Survey({NODE: folders}, [*map(self.topic, KINDS), OFFSETS], [NODE] if accident and accident.loses_power() else [])

    # ---- the recovery and the checks ----

    def recover(self, accident: Accident, backups: list[str]) -> Operator:
        """Consumers read everything meanwhile, so the node gets to know of any damage."""
        bed, operator = self.bed, Operator(self.bed, backups, self.restore_settings)
        self.backup = self.survey(backups)

        def is_well() -> bool:
            operator.look()
            bed.routes.forget()
            for writer in self.writers:
                readback.fetch_log(bed.routes, NODE, writer.topic, writer.partition)
            return True
        operator.start()
        bed.wait(is_well, "good health and readable partitions")
        self.counts["commands of the operator"] += len(operator.commands)
        if operator.commands and not accident.may_need_operator():
            raise Violation("the node needed its operator: penstock " + " ".join(operator.commands[0]))
        if operator.has_dismissed_loss and accident <= HARMLESS | ({"power", "power_twice"} if self.is_durable else set()):
            raise Violation("health has reported a loss, although the accident has destroyed nothing")
        if "folder_lost" in accident and not operator.commands and not operator.has_dismissed_loss:
            raise Violation("health has not reported the lost folder")
        return operator

    def excuse_unsynced(self, survey: Survey) -> None:
        if self.is_durable:
            return
        self.counts["unsynced records lost"] += sum(excuses.excuse_records(writer, survey) for writer in self.writers
                                                    if not writer.topic.startswith(SYNCED))
        excuses.excuse_commits(self.commits, survey)

    def excuse(self, accident: Accident, operator: Operator, before: Survey, after: Survey) -> None:
        """A destroyed record may be missing only if the operator has accepted that, has removed it, or was told so by the repair.

        A backup must have been used."""
        if accident.loses_power():
            self.excuse_unsynced(before)
        if "disk_replaced" in accident:
            excuses.excuse_commits(self.commits, after)
        for ledger in self.ledgers:
            if "disk_replaced" in accident or accident.loses_power() and not ledger.topic.startswith(self.bed.synced_prefix):
                ledger.excuse()
        is_by_hand = accident & {"oldest_removed", "active_emptied", "folder_lost"}
        for writer in self.writers:
            if operator.was_told_of_loss(writer.name):
                self.counts["records destroyed"] += excuses.excuse_records(writer, self.backup)
        for writer in self.writers if is_by_hand or operator.has_accepted_loss() else []:
            destroyed = before.held(writer.name) - after.held(writer.name)
            if not is_by_hand and not isinstance(writer, TableWriter):
                destroyed -= self.backup.held(writer.name)
            keys = {key for _, (key, _) in destroyed}
            self.counts["records destroyed"] += excuses.excuse([entry for entry in excuses.excusable(writer.acknowledged) if entry.record[0] in keys])

    def check(self, survey: Survey) -> list[str]:
        routes = self.bed.routes
        checks = [lambda writer=writer: readback.check_records(routes, writer, survey) for writer in self.writers]
        checks += [lambda writer=writer: readback.check_offsets(writer, self.on_record.get(writer.name, 0)) for writer in self.writers]
        checks += [lambda: readback.check_commits(routes, self.commits), *(LedgerCheck(routes, ledger) for ledger in self.ledgers)]
        return next(filter(None, map(self.bed.verdict, checks)), [])

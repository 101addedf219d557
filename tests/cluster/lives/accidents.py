"""The accidents of a run with --life. Each notes what it has left on a single node; in a cluster, other replicas have everything."""
import itertools
import os
import random
import shutil
import signal
import struct
import time

from tests.cluster import disks
from tests.cluster.drives import FolderDrive
from tests.cluster.lives.apps import GROUPS, PARTITIONS, QUEUES, Partition
from tests.cluster.lives.history import Remains
from tests.cluster.lives.operator import LifeOperator
from tests.cluster.lives.site import Node
from tests.cluster.survey import CONTROL, OFFSETS, TRANSACTIONAL, group_of, outcomes, read_log, records_of
from tests.harness import messages

ATTRIBUTES_AT = 21  # in a batch
OUTAGE_SECONDS = 1


def folder_of(node: Node, partition: Partition) -> str:
    return os.path.join(node.disks[0], "%s-%d" % partition)


def checkpointed(node: Node, partition: Partition) -> int:
    """Returns the highest offset that a checkpoint has for the partition."""
    files = [os.path.join(node.disks[0], name + "-offset-checkpoint") for name in ("replication", "recovery-point")]
    rows = [line.split() for path in filter(os.path.exists, files) for line in disks.content(path).decode(errors="replace").splitlines()]
    return max((int(row[2]) for row in rows if len(row) == 3 and row[:2] == [partition[0], str(partition[1])]), default=0)


def commits_on_disk(node: Node, lost_power: bool) -> dict[Partition, int]:
    found = {}
    for folder in disks.partition_folders(node.disks, OFFSETS):
        commits = dict(record for _, record in records_of(read_log(folder, lost_power)))
        for partition in PARTITIONS:
            group = next(name for name, topics in GROUPS.items() if partition[0] in topics)
            names = b"".join(struct.pack(">h", len(name)) + name.encode() for name in (group, partition[0]))
            if value := commits.get(struct.pack(">h", 1) + names + struct.pack(">i", partition[1])):
                found[partition] = struct.unpack_from(">q", value, 2)[0]
    return found


def queue_starts_on_disk(node: Node, lost_power: bool) -> dict[Partition, int]:
    """Returns the offset below which each queue has stored that all jobs are finished."""
    found = {}
    for folder in disks.partition_folders(node.disks, "__share_group_state"):
        for _, (key, value) in records_of(read_log(folder, lost_power)):
            start = messages.decode(("ShareSnapshotValue", "ShareUpdateValue")[key[1]], 0, value[2:])["startOffset"] if value else 0
            if start >= 0:
                found[group_of((key, value)).decode(), 0] = start
    return found


class Accidents:
    def __init__(self, operator: LifeOperator, chance: random.Random) -> None:
        self.operator, self.site, self.apps, self.history, self.chance = operator, operator.site, operator.apps, operator.history, chance
        self.former_ends: dict[Partition, int] = {}  # of the logs, just before a power cut

    def note_ends(self, node: Node) -> None:
        """No application gets to know the offsets of an aborted transaction, but a consumer's position passes them.

        A round of the backup syncs what it uploads, which a drive that only imitates the power cut has to be told."""
        if isinstance(node.drive, FolderDrive):
            node.drive.synced_ends = {"%s-%d" % partition: end for partition, end in self.operator.saved_ends().items()}
        if not self.site.is_combined:
            self.former_ends = {partition: log[-1].end for partition in PARTITIONS if (log := read_log(folder_of(node, partition)))}

    def survey(self, node: Node, lost_power: bool) -> None:
        """After a power cut the broker owes what its disk has. After other accidents the operator also has the bucket to repair from."""
        if self.site.is_combined:
            return
        self.history.listen()
        saved, commits = self.operator.saved_ends(), commits_on_disk(node, lost_power) | queue_starts_on_disk(node, lost_power)
        former_ends, self.former_ends = self.former_ends, {}
        for partition, one in self.history.items():
            folder = folder_of(node, partition)
            log = read_log(folder, lost_power)
            is_committed, start = outcomes(log), min(map(disks.base_offset, disks.segments(folder)), default=0)
            values = {record[1].decode() for batch in log for _, record in records_of([batch])
                      if is_committed.get(record, not batch.attributes & TRANSACTIONAL)}
            in_bucket = saved.get(partition, 0) - one.marker_distance if self.site.has_backup else 0
            one.remains = Remains(values, start if lost_power else max(start, in_bucket))
            if lost_power:
                on_record = max(checkpointed(node, partition), saved.get(partition, 0), commits.get(partition, 0))
                one.note_power_cut(former_ends.get(partition, 0), max(log[-1].end if log else 0, start), on_record)
                one.allow_going_back(commits.get(partition, 0))

    def come_back(self, node: Node, operator: str = "starts") -> None:
        time.sleep(OUTAGE_SECONDS)
        if operator == "examines" and not self.site.is_combined:
            self.operator.recover()
        self.operator.start_node(node.node_id)

    def kill(self, node: int) -> None:
        self.site.kill(node)
        self.come_back(self.site.daemons[node])

    def power_cut(self, node: int, consumers: str) -> None:
        """Consumers on the same machine fail too, and are back later than the producers."""
        self.site.cut_power(self.site.daemons[node], self.chance, lambda: self.note_ends(self.site.daemons[node]))
        if consumers == "fail":
            self.apps.stop([app for app in self.apps.services if app.group], signal.SIGKILL)
        self.survey(self.site.daemons[node], True)
        for one in self.history.values():
            one.remains.has_running_consumer = consumers == "survive" and one.topic not in QUEUES
        self.come_back(self.site.daemons[node])
        time.sleep(2 * (consumers == "fail"))

    def lost_folder(self, node: int, topic: str, after: str, operator: str) -> None:
        machine = self.site.daemons[node]
        (self.site.kill if after == "kill" else self.site.stop)(node)
        shutil.rmtree(folder_of(machine, (topic, 0)), ignore_errors=self.site.is_combined)
        self.survey(machine, False)
        self.history[topic, 0].is_harmed |= not self.site.is_combined
        self.come_back(machine, operator)

    def changed_byte(self, node: int, topic: str, after: str, operator: str) -> None:
        """The byte is in a batch that is not the partition's last. The seed decides whether that is a marker, if the partition has any."""
        machine = self.site.daemons[node]
        (self.site.kill if after == "kill" else self.site.stop)(node)
        contents = {segment: disks.content(segment) for segment in disks.segments(folder_of(machine, (topic, 0)))}
        batches = [(segment, start, end, bool(struct.unpack_from(">h", content, start + ATTRIBUTES_AT)[0] & CONTROL))
                   for segment, content in contents.items() for start, end in itertools.pairwise(disks.batch_positions(segment))][:-1]
        place, wants_marker, is_marker = self.chance.random(), self.chance.random() < 0.5, False
        if batches := [batch for batch in batches if batch[3] == wants_marker] or batches:
            segment, start, end, is_marker = batches[int(place * len(batches))]
            disks.overwrite(segment, end - 2, bytes([contents[segment][end - 2] ^ 1]))
        self.survey(machine, False)
        self.history[topic, 0].is_harmed |= not self.site.is_combined
        if is_marker and not self.site.is_combined:
            self.history[topic, 0].remains.damaged_marker = struct.unpack_from(">q", contents[segment], start)[0]
        self.come_back(machine, operator)

    def full_disk(self, node: int) -> None:
        """Another program fills the disk. The operator removes its file once the status has a finding."""
        machine, since = self.site.daemons[node], time.monotonic_ns()
        if not machine.can_fill_up():
            return

        def is_reported_or_harmless() -> bool:
            time.sleep(0.5)
            self.operator.read_status()
            if set(self.operator.findings) - self.operator.old_status:
                return True
            self.apps.run_batch_jobs()
            return self.history.demand_progress(since)
        machine.drive.fill()
        try:
            time.sleep(2)
            self.site.wait(is_reported_or_harmless, "progress, or a finding about the full disk")
        finally:
            machine.drive.free()

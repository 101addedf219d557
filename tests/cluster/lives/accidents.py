"""The accidents of a run with --life. Each notes what it has left on a single node; in a cluster, other replicas have everything."""
import itertools
import os
import random
import shutil
import signal
import struct
import time

from tests.cluster import disks
from tests.cluster.lives.apps import Partition
from tests.cluster.lives.history import Remains
from tests.cluster.lives.operator import LifeOperator
from tests.cluster.lives.site import Node
from tests.cluster.survey import CONTROL, TRANSACTIONAL, outcomes, read_log, records_of

ATTRIBUTES_AT = 21  # in a batch
OUTAGE_SECONDS = 1


def folder_of(node: Node, partition: Partition) -> str:
    return os.path.join(node.disks[0], "%s-%d" % partition)


class Accidents:
    def __init__(self, operator: LifeOperator, chance: random.Random) -> None:
        self.operator, self.site, self.apps, self.history, self.chance = operator, operator.site, operator.apps, operator.history, chance

    def survey(self, node: Node) -> None:
        """The broker owes what its disk has, and the operator also has the bucket to repair from."""
        if self.site.is_combined:
            return
        self.history.listen()
        saved = self.operator.saved_ends()
        for partition, one in self.history.items():
            folder = folder_of(node, partition)
            log = read_log(folder)
            is_committed, start = outcomes(log), min(map(disks.base_offset, disks.segments(folder)), default=0)
            values = {record[1].decode() for batch in log for _, record in records_of([batch])
                      if is_committed.get(record, not batch.attributes & TRANSACTIONAL)}
            in_bucket = saved.get(partition, 0) - one.marker_distance if self.site.has_backup else 0
            one.remains = Remains(values, max(start, in_bucket))

    def come_back(self, node: Node, operator: str = "starts") -> None:
        time.sleep(OUTAGE_SECONDS)
        if operator == "examines" and not self.site.is_combined:
            self.operator.recover()
        self.operator.start_node(node.node_id)

    def kill(self, node: int) -> None:
        self.site.kill(node)
        self.come_back(self.site.daemons[node])

    def power_cut(self, node: int, consumers: str) -> None:
        """It excuses nothing. Consumers on the same machine fail too, and are back later than the producers."""
        self.site.cut_power(self.site.daemons[node], self.chance)
        if consumers == "fail":
            self.apps.stop([app for app in self.apps.services if app.group], signal.SIGKILL)
        self.come_back(self.site.daemons[node])
        time.sleep(2 * (consumers == "fail"))

    def lost_folder(self, node: int, topic: str, after: str, operator: str) -> None:
        machine = self.site.daemons[node]
        (self.site.kill if after == "kill" else self.site.stop)(node)
        shutil.rmtree(folder_of(machine, (topic, 0)), ignore_errors=self.site.is_combined)
        self.survey(machine)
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
        self.survey(machine)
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

"""Redrives for the chaos run. One producer writes dead letters of two groups, and `penstock redrive` sends them back.

Runs have a random group and count. Some are killed, and some are taken over by the next one. A run may fail, but it must never
distrust its progress or call a batch in doubt. In the end the topic must have each record exactly once, in its own partition, and in
the order of its group's dead letters. The load is off with --apache."""
import random
import subprocess
from collections.abc import Callable

from tests.cluster.readback import first_difference
from tests.cluster.testbed import SANITIZER_REPORT, Testbed
from tests.cluster.workers import Fault, Worker, Writer
from tests.harness.batches import batch_of
from tests.harness.redriving import dead_letter, start_redrive
from tests.harness.relaying import read, values

TOPIC, PARTITIONS, GROUPS = "redriven", 2, ("even", "odd")
NEEDS_OPERATOR = ("--in-doubt", "--skip-missing", "use --share", "reset the")


def number_of(value: bytes) -> int:
    return int(value.split(b"-")[1])


def partition_of(value: bytes) -> int:
    return number_of(value) // 10 % PARTITIONS


def group_of(value: bytes) -> str:
    return GROUPS[number_of(value) % len(GROUPS)]


class DeadLetterWriter(Writer):
    def __init__(self, bed: Testbed) -> None:
        super().__init__(bed.cluster, "dlq." + TOPIC, 0)
        self.name, self.pause = "dead-letter-writer", 0.2

    def batch_of(self, values: list[bytes]) -> bytes:
        letters = [dead_letter(TOPIC, number_of(value), value, partition_of(value), group_of(value)) for value in values]
        return batch_of(letters, producer=(*self.producer, len(self.acknowledged)))


class Redriver(Worker):
    def __init__(self, bed: Testbed) -> None:
        super().__init__(bed.cluster, "redriver", 0.3)
        self.bed, self.random = bed, random.Random(self.name)
        self.killed = self.taken_over = 0

    def launch(self, *flags: str) -> subprocess.Popen:
        return start_redrive([daemon.port for daemon in self.bed.daemons.values()], TOPIC, *flags)

    def choose_flags(self) -> list[str]:
        return [*self.random.choice([(), *(("--share", group) for group in GROUPS)]), *self.random.choice([(), ("-c", "3")])]

    def succeeds(self, process: subprocess.Popen) -> bool:
        """Waits for the end of a run."""
        output = process.communicate()[0]
        if process.returncode not in (0, 1, -9) or SANITIZER_REPORT.search(output) or any(text in output for text in NEEDS_OPERATOR):
            raise Fault("a redrive has ended with status %d: %s" % (process.returncode, output))
        self.killed += process.returncode == -9
        self.taken_over += "has taken over" in output
        if process.returncode != -9:
            self.problem = output[-200:]
        return process.returncode == 0

    def turn(self) -> None:
        with self.launch("--rate", "19", *self.choose_flags()) as first:  # one record in each batch
            self.ending.wait(self.random.uniform(0, 0.2))
            if self.random.random() < 0.5:
                first.kill()
            try:
                self.successes += self.succeeds(self.launch(*self.choose_flags()))
            finally:
                first.kill()
            self.succeeds(first)


class Load:
    def __init__(self, bed: Testbed) -> None:
        self.bed, self.writer, self.redriver = bed, DeadLetterWriter(bed), Redriver(bed)

    def set_up(self) -> list[Worker]:
        if self.bed.cluster.apache:
            return []
        for topic, count in ((TOPIC, PARTITIONS), (self.writer.topic, 1)):
            self.bed.wait(lambda topic=topic, count=count: self.bed.routes.create_topic(topic, count, 3, {"segment.ms": "60000"}) or True,
                          "the topic " + topic)
        return [self.writer, self.redriver]

    def check_records(self) -> list[str]:
        """A new leader may hide its last records for a moment, so only a lasting difference counts."""
        routes = self.bed.routes
        try:
            assert self.redriver.succeeds(self.redriver.launch()), self.redriver.problem
        except Fault as fault:
            return [str(fault)]
        for partition in range(PARTITIONS):
            found = sorted(values(read(routes.to(routes.leader(TOPIC, partition)), TOPIC, partition)), key=group_of)
            wanted = sorted((value for value in self.writer.acknowledged if partition_of(value) == partition), key=group_of)
            assert found == wanted, "%s-%d differs from its dead letters: %s" % (TOPIC, partition, first_difference(found, wanted))
        return []

    def checks(self) -> list[Callable[[], list[str]]]:
        return [] if self.bed.cluster.apache else [self.check_records]

    def summary(self) -> dict[str, int]:
        return {"dead letters to redrive": len(self.writer.acknowledged), "redrives killed": self.redriver.killed,
                "redrives taken over": self.redriver.taken_over}

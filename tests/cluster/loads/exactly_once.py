"""An exactly-once service with a worker pool for the chaos run: client/examples/exactly_once_pool.c, which `make examples` builds.

- Two groups, one of each protocol, copy the same input to topics of their own.
- Each group has one member that stays, and one that keeps joining and leaving. Every third time it is killed instead.
- A `read_committed` consumer of each output must get every input record exactly once."""
import atexit
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.cluster.loads.commands import SETTINGS, Command
from tests.cluster.testbed import Testbed, sanitizer_reports
from tests.cluster.workers import Fault, Worker, Writer
from tests.harness.penstock import BUILD
from tests.harness.transactions import read_committed

PROGRAM = os.path.join(BUILD, "examples", "exactly_once_pool")
INPUT, PARTITIONS = "once", 3
STAY_SECONDS, AWAY_SECONDS = 12, 3
GROUPS = {"once-classic": ["session.timeout.ms=6000", "heartbeat.interval.ms=1000"], "once-consumer": ["group.protocol=consumer"]}


class Instance:
    """One member of the service. It keeps its transactional.id, so a new process aborts what the last one has left open."""

    def __init__(self, bed: Testbed, group: str, number: int) -> None:
        self.cluster, self.group, self.name = bed.cluster, group, "%s-%d" % (group, number)
        self.log = os.path.join(bed.cluster.folder, self.name)
        self.process: subprocess.Popen | None = None
        self.is_leaving = False
        atexit.register(lambda: self.process and self.process.kill())

    def join(self) -> None:
        brokers = ",".join("127.0.0.1:%d" % node.port for node in [*self.cluster.brokers.values(), *self.cluster.apache.values()])
        with open(self.log, "ab") as errors:
            self.process = subprocess.Popen([PROGRAM, brokers, INPUT, self.group, self.name, "group.id=" + self.group,
                                             "request.timeout.ms=10000", *GROUPS[self.group]], stderr=errors)
        self.is_leaving = False

    def leave(self, is_killed: bool) -> None:
        self.is_leaving = True
        (self.process.kill if is_killed else self.process.terminate)()

    def is_running(self) -> bool:
        """A member that is told to leave during an outage gives up with status 1."""
        status = self.process.poll()
        if status is not None and not (self.is_leaving and status in (0, 1, -9, -15)):
            raise Fault("%s has ended with status %d; see %s" % (self.name, status, self.log))
        return status is None


class Service(Command):
    """Runs the members of one group. The command reads their output."""

    def __init__(self, bed: Testbed, group: str, writers: list[Writer]) -> None:
        super().__init__(bed, group, "consume %s -o beginning -X isolation.level=read_committed" % group)
        self.writers = writers
        self.staying, self.moving = self.instances = [Instance(bed, group, number) for number in range(2)]
        self.copied: set[bytes] = set()
        self.change_at, self.departures = 0.0, 0

    def begin(self) -> None:
        self.launch()
        for instance in self.instances:
            instance.join()
        self.change_at = time.monotonic() + STAY_SECONDS

    def check_output(self) -> None:
        self.expect(None)
        self.staying.is_running()
        for (value,) in self.new_lines():
            if value in self.copied:
                raise Fault("%s has copied the record %r twice" % (self.name, value))
            self.copied.add(value)
            self.successes += 1

    def turn(self) -> None:
        self.check_output()
        is_running = self.moving.is_running()
        if time.monotonic() < self.change_at:
            return
        if not is_running:
            self.moving.join()
            self.change_at = time.monotonic() + STAY_SECONDS
        elif not self.moving.is_leaving:
            self.departures += 1
            self.moving.leave(is_killed=self.departures % 3 == 2)
            self.change_at = time.monotonic() + AWAY_SECONDS

    def input(self) -> set[bytes]:
        return {value for writer in self.writers for value in writer.acknowledged}

    def finish(self) -> None:
        for writer in self.writers:
            writer.join()
        while not self.input() <= self.copied:
            self.check_output()
            if not self.moving.is_running():
                self.moving.join()
            time.sleep(self.pause)
        for instance in self.instances:
            instance.leave(is_killed=False)
        for instance in self.instances:
            instance.process.wait()
            instance.is_running()
        self.process.kill()


class Load:
    def __init__(self, bed: Testbed) -> None:
        if not os.path.exists(PROGRAM):
            raise SystemExit("%s is missing: run make examples" % PROGRAM)
        self.bed = bed
        self.writers: list[Writer] = []
        self.services = [Service(bed, group, self.writers) for group in GROUPS]
        bed.settings += [setting for setting in SETTINGS if setting not in bed.settings]

    def set_up(self) -> list[Worker]:
        for topic in INPUT, *GROUPS:
            self.bed.wait(lambda topic=topic: self.bed.routes.create_topic(topic, PARTITIONS, 3, {}) or True, "the topic " + topic)
        for daemon in self.bed.daemons.values():  # a consumer without a group fails if its broker lacks the topic
            describe = [os.path.join(BUILD, "penstock"), "offsets", topic, "-b", "127.0.0.1:%d" % daemon.port]
            self.bed.wait(lambda describe=describe: subprocess.run(describe, capture_output=True).returncode == 0, "the topics at each broker")
        for partition in range(PARTITIONS):
            self.writers.append(Writer(self.bed.cluster, INPUT, partition))
            self.writers[-1].name, self.writers[-1].pause = "once-writer-%d" % partition, 0.2
        return [*self.writers, *self.services]

    def check_copies(self) -> list[str]:
        """A new leader may hide its last records for a moment, so only a lasting difference counts."""
        routes = self.bed.routes
        for service in self.services:
            found = [value for partition in range(PARTITIONS)
                     for value in read_committed(routes.to(routes.leader(service.name, partition)), service.name, partition)]
            assert sorted(found) == sorted(service.input()), "%s has %d records, of which %d differ, and its input has %d" % (
                service.name, len(found), len(set(found)), len(service.input()))
        return sanitizer_reports(part.log for service in self.services for part in (service, *service.instances))

    def checks(self) -> list[Callable[[], list[str]]]:
        return [self.check_copies]

    def summary(self) -> dict[str, int]:
        logs = [Path(instance.log) for service in self.services for instance in service.instances]
        return {"records copied exactly once": sum(service.successes for service in self.services),
                "departures of their copiers": sum(service.departures for service in self.services),
                "transactions that a rebalance has failed": sum(log.read_text().count("rebalance") for log in logs if log.exists())}

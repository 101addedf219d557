"""Penstock's own producer and consumer for the chaos run, as `penstock produce` and `penstock consume`.

- One producer runs through all faults. Each of its records must be in the log once, in order, at the offset that it printed.
- One consumer without a group runs through all faults, and must print exactly those records.
- Two groups, one of each protocol, have a member that is restarted now and then. They may repeat a record, but must not skip one.
  Nor may they repeat one that a run with the exit status 0 has printed.
- Short runs of the producer send one transaction each. All of its records are visible or none, and all after the exit status 0."""
import atexit
import collections
import os
import re
import subprocess
import time
from collections.abc import Callable

from tests.cluster.readback import first_difference
from tests.cluster.testbed import Testbed, sanitizer_reports
from tests.cluster.workers import Fault, Worker
from tests.harness.penstock import BUILD
from tests.harness.relaying import read, values
from tests.harness.transactions import read_committed

TOPIC, ATOMIC_TOPIC, PARTITIONS = "commands", "commands-atomic", 3
RESTART_SECONDS = 20
LOG_LINES = 60  # CI repeats the last 80 lines of a failure
# A member that ends during an outage cannot leave its group, so the next run gets no partition until the session has expired.
SETTINGS = ["group.consumer.min.session.timeout.ms=10000", "group.consumer.session.timeout.ms=10000",
            "group.consumer.min.heartbeat.interval.ms=1000", "group.consumer.heartbeat.interval.ms=1000"]


class Command(Worker):
    """Runs one process at a time, whose output goes to a file."""

    def __init__(self, bed: Testbed, name: str, line: str, pause: float = 0.2) -> None:
        super().__init__(bed.cluster, name, pause)
        self.cluster, self.line = bed.cluster, line
        self.log = os.path.join(bed.cluster.folder, name)
        self.process: subprocess.Popen | None = None
        self.position = 0
        atexit.register(lambda: self.process and self.process.kill())

    def launch(self) -> None:
        """It names the stopped brokers too, because those that run now may be the next to stop."""
        brokers = ",".join("127.0.0.1:%d" % node.port for node in [*self.cluster.brokers.values(), *self.cluster.apache.values()])
        with open(self.log + ".out", "ab") as out, open(self.log, "ab") as errors:
            self.process = subprocess.Popen(
                [os.path.join(BUILD, "penstock"), *self.line.split(), "-v", "-b", brokers, "-X", "request.timeout.ms=10000"],
                stdin=subprocess.PIPE, stdout=out, stderr=errors, bufsize=0)
        self.problem = "see " + self.log

    def new_lines(self) -> list[list[bytes]]:
        with open(self.log + ".out", "rb") as out:
            out.seek(self.position)
            lines = out.read().split(b"\n")[:-1]  # a loop over the growing file could return one line in two parts
        self.position += sum(len(line) + 1 for line in lines)
        return [line.split() for line in lines]

    def expect(self, *statuses: int | None) -> None:
        if self.process.poll() not in statuses:
            raise Fault("%s has ended with status %d; see %s" % (self.name, self.process.returncode, self.log))


class CommandProducer(Command):
    """Each partition's records have the values 0, 1, 2 and so on, which must equal their offsets."""

    def __init__(self, bed: Testbed) -> None:
        super().__init__(bed, "command-producer", "produce %s -f %%p:%%s --offsets -z lz4 -X delivery.timeout.ms=1h" % TOPIC, 0.05)
        self.count = 0  # in each partition

    def begin(self) -> None:
        self.launch()

    def turn(self) -> None:
        self.expect(None)
        self.process.stdin.write(b"".join(b"%d:%d\n" % (partition, self.count) for partition in range(PARTITIONS)))
        self.count += 1
        self.check_offsets()

    def check_offsets(self) -> None:
        for _, partition, offset, number in self.new_lines():
            wanted = divmod(int(number) - 1, PARTITIONS)
            if int(partition) != wanted[1] or int(offset) not in (wanted[0], -1):  # the response to a duplicate may have no offset
                raise Fault("record %d was reported at offset %d of partition %d" % (int(number), int(offset), int(partition)))
            self.successes += 1

    def finish(self) -> None:
        self.process.communicate()
        self.expect(0)
        self.check_offsets()
        if self.successes != self.count * PARTITIONS:
            raise Fault("%d of %d records were reported" % (self.successes, self.count * PARTITIONS))


class CommandConsumer(Command):
    def __init__(self, bed: Testbed, producer: CommandProducer, name: str, group_flags: str = "") -> None:
        super().__init__(bed, name, r"consume %s -o beginning -f %%p\t%%o\t%%s\n %s" % (TOPIC, group_flags))
        self.producer, self.is_member = producer, bool(group_flags)
        self.ends, self.floors = [0] * PARTITIONS, [0] * PARTITIONS  # the next offset lies between these
        self.positions: dict[int, int] = {}  # of this run
        self.restart_at = self.restarts = 0

    def note(self, text: str) -> None:
        with open(self.log, "a") as log:
            print("=== %s run %d %s" % (time.strftime("%H:%M:%S", time.gmtime()), self.restarts + 1, text), file=log)

    def log_tail(self) -> str:
        """Leaves out the events of connections, because an outage causes hundreds of them."""
        with open(self.log, errors="replace") as log:
            lines = [line.rstrip() for line in log if not re.match(r"penstock consume: [\d.]+ (dis)?connected: ", line)]
        return "".join("\n      | " + line for line in lines[-LOG_LINES:])

    def begin(self) -> None:
        self.note("begins")
        self.launch()
        self.positions, self.restart_at = {}, time.monotonic() + RESTART_SECONDS

    def check_output(self) -> None:
        for line in self.new_lines():
            partition, offset, value = map(int, line)
            low, high = (self.floors if self.is_member else self.ends)[partition], self.ends[partition]
            if value != offset or not low <= offset <= high:
                self.note("has printed up to %s so far" % self.positions)
                raise Fault("partition %d: record %d at offset %d, but expected %d to %d%s" % (
                    partition, value, offset, low, high, self.log_tail()))
            self.positions[partition] = offset + 1
            self.ends[partition] += offset == high
            self.successes += offset == high

    def end_run(self) -> None:
        self.note("gets SIGTERM")
        self.process.terminate()
        self.process.communicate()
        self.expect(0, int(self.is_member))
        self.check_output()
        self.note("has ended with status %d, and has printed up to %s" % (self.process.returncode, self.positions))
        for partition, offset in self.positions.items() if self.process.returncode == 0 else ():
            self.floors[partition] = offset

    def turn(self) -> None:
        self.check_output()
        if self.positions or not self.is_member:  # a member may start while the cluster is down
            self.expect(None)
        if self.is_member and (self.process.poll() is not None or self.positions and time.monotonic() > self.restart_at):
            self.end_run()
            self.restarts += 1
            self.begin()

    def finish(self) -> None:
        self.producer.join()
        self.restart_at = float("inf")
        while self.ends != [self.producer.count] * PARTITIONS and not self.producer.fault:
            self.turn()
            time.sleep(self.pause)
        if self.positions:  # otherwise it may not catch signals yet
            self.end_run()
        self.process.kill()


class CommandTransactions(Command):
    def __init__(self, bed: Testbed) -> None:
        super().__init__(bed, "command-transactions", "produce %s -f %%p:%%s -X transactional.id=commands" % ATOMIC_TOPIC, 0.5)
        self.statuses: list[int] = []

    def turn(self) -> None:
        self.launch()
        self.process.communicate(b"".join(b"%d:%d\n" % (partition, len(self.statuses)) for partition in range(PARTITIONS)))
        self.expect(0, 1)
        self.statuses.append(self.process.returncode)
        self.successes += self.process.returncode == 0


class Load:
    def __init__(self, bed: Testbed) -> None:
        self.bed, self.producer, self.transactions = bed, CommandProducer(bed), CommandTransactions(bed)
        self.consumers = [CommandConsumer(bed, self.producer, *arguments) for arguments in (
            ("command-consumer",), ("command-classic", "-G commands-classic -X session.timeout.ms=10000"),
            ("command-member", "-G commands -X group.protocol=consumer"))]
        self.workers = [self.producer, self.transactions, *self.consumers]
        bed.settings += SETTINGS

    def set_up(self) -> list[Worker]:
        for topic in TOPIC, ATOMIC_TOPIC:
            self.bed.wait(lambda topic=topic: self.bed.routes.create_topic(topic, PARTITIONS, 3, {"segment.ms": "60000"}) or True,
                          "the topic " + topic)
        for daemon in self.bed.daemons.values():  # a consumer without a group fails if its broker lacks the topic
            describe = [os.path.join(BUILD, "penstock"), "offsets", TOPIC, "-b", "127.0.0.1:%d" % daemon.port]
            self.bed.wait(lambda describe=describe: subprocess.run(describe, capture_output=True).returncode == 0, "the topic at each broker")
        return self.workers

    def check_logs(self) -> list[str]:
        """A new leader may hide its last records for a moment, so only a lasting difference counts."""
        routes, visible = self.bed.routes, collections.Counter()
        wanted = [b"%d" % number for number in range(self.producer.count)]
        for partition in range(PARTITIONS):
            found = values(read(routes.to(routes.leader(TOPIC, partition)), TOPIC, partition))
            assert found == wanted, "%s-%d differs from its input: %s" % (TOPIC, partition, first_difference(found, wanted))
            visible.update(read_committed(routes.to(routes.leader(ATOMIC_TOPIC, partition)), ATOMIC_TOPIC, partition))
        for number, status in enumerate(self.transactions.statuses):
            count = visible[b"%d" % number]
            assert count == PARTITIONS or (count, status) == (0, 1), "transaction %d has status %d and %d records" % (number, status, count)
        return sanitizer_reports(worker.log for worker in self.workers)

    def checks(self) -> list[Callable[[], list[str]]]:
        return [self.check_logs]

    def summary(self) -> dict[str, int]:
        return {"records of penstock produce": self.producer.successes, "transactions of penstock produce": self.transactions.successes,
                "restarts of penstock consume": sum(consumer.restarts for consumer in self.consumers)}

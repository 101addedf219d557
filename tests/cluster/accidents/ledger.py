"""A ledger of transfers, by which the accident runs judge transactions."""
import time

from tests.cluster.accidents.readback import fetch_offsets
from tests.cluster.accidents.workers import PARTITIONS, SYNCED, AbandonableRoutes
from tests.cluster.nodes import Cluster
from tests.cluster.routes import Producer, Refused, Routes
from tests.cluster.workers import Worker
from tests.harness.transactions import fetch, read_committed
from tests.histories.checks import ABORTED, ACKNOWLEDGED, IN_DOUBT, NO_OFFSET, Sent, check_log, check_whole

LEDGERS = {"ledger": {"segment.ms": "3600000"}, SYNCED + "ledger": {"segment.ms": "3600000", "flush.messages": "1"}}


class Transfers(Worker):
    """Each transfer is a debit in one partition, a credit in the next, and an offset of a group of its own. Every third is aborted.

    A transfer is open most of the time. After an error, the application starts again with the same transactional id."""

    def __init__(self, cluster: Cluster, topic: str, epochs: bool) -> None:
        super().__init__(cluster, "%s-v%d" % (topic, 1 + epochs), 0.05)
        self.routes, self.topic, self.epochs = AbandonableRoutes(cluster), topic, epochs
        self.producer: Producer | None = None
        self.outcomes: list[str] = []
        self.ended = 0  # the coordinator has ended all transfers before this one
        self.excused = 0  # the transfers before this one may have lost records

    def label(self, number: int) -> str:
        return "%s-%d" % (self.name, number)

    def entries(self, number: int) -> list[bytes]:
        return [b"%s %+d" % (self.label(number).encode(), amount) for amount in (-1 - number, 1 + number)]

    def excuse(self) -> None:
        self.excused = len(self.outcomes) + 1

    def turn(self) -> None:
        number, outcome = len(self.outcomes), ABORTED
        commits = number % 3 != 2
        try:
            self.producer = self.producer or Producer(self.routes, self.name, self.epochs)
            for account, entry in enumerate(self.entries(number), number):
                self.producer.send(self.topic, account % PARTITIONS, [entry])
                time.sleep(0.15)
            self.producer.commit_offset(self.label(number), self.topic, number)
            outcome = IN_DOUBT if commits else ABORTED
            self.producer.end(commits)
        except (Refused, AssertionError) as error:
            self.producer, self.problem = None, repr(error)[:200]
            self.outcomes.append(outcome)
        else:
            self.outcomes.append(ACKNOWLEDGED if commits else ABORTED)
            self.ended = number
            self.successes += 1

    def finish(self) -> None:
        """Leaves no transaction open."""
        while self.producer is None:
            self.turn()


class LedgerCheck:
    """Checks the transfers that have ended by now, while the worker goes on. Call it until it raises no AssertionError."""

    def __init__(self, routes: Routes, worker: Transfers) -> None:
        self.routes, self.worker, self.count = routes, worker, worker.ended
        self.ends: dict[int, int] = {}

    def read(self, partition: int) -> list[bytes]:
        topic = self.worker.topic
        client = self.routes.to(self.routes.leader(topic, partition))
        start = client.list_offset(topic, -2, partition)[2]
        part = fetch(client, topic, start, partition)
        assert part["errorCode"] == 0, "error %d for %s-%d" % (part["errorCode"], topic, partition)
        end = self.ends.setdefault(partition, part["highWatermark"])
        assert part["lastStableOffset"] >= end, "hanging: a transaction stays open in %s-%d at offset %d" % (topic, partition, part["lastStableOffset"])
        return read_committed(client, topic, partition, start=start)

    def __call__(self) -> list[str]:
        """The offset of a transfer counts as a third record. Only the entries of one partition have an order."""
        worker, sent, found = self.worker, {}, []
        visible = [entry for partition in range(PARTITIONS) for entry in self.read(partition)]
        labels = [worker.label(number) for number in range(self.count)]
        offsets = fetch_offsets(self.routes, labels, worker.topic)
        visible += [label for number, label in enumerate(labels) if offsets[label] == number]
        for number, (label, outcome) in enumerate(zip(labels, worker.outcomes)):
            (debit, credit), is_excused = worker.entries(number), number < worker.excused
            for value, place in (debit, number % PARTITIONS), (credit, (number + 1) % PARTITIONS), (label, "offsets"):
                sent[value] = Sent(value, outcome=outcome, producer=place, is_excused=is_excused)
            if not is_excused:
                found += check_whole("transfer " + label, {"its debit": debit in visible, "its credit": credit in visible, "its offset": label in visible})
        return list(map(str, check_log(worker.name, sent.values(), ((NO_OFFSET, value) for value in visible if value in sent)) + found))

"""A ledger of transfers, by which the accident runs judge transactions."""
import time

from tests.cluster.accident_judge import fetch_offsets
from tests.cluster.accident_load import PARTITIONS, SYNCED, AbandonableRoutes
from tests.cluster.load import Worker
from tests.cluster.nodes import Cluster
from tests.cluster.routes import Producer, Refused, Routes
from tests.harness.transactions import fetch, read_committed

LEDGERS = {"ledger": {"segment.ms": "3600000"}, SYNCED + "ledger": {"segment.ms": "3600000", "flush.messages": "1"}}
COMMITTED, ABORTED, UNKNOWN = "committed", "not committed", "in doubt"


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
            outcome = UNKNOWN if commits else ABORTED
            self.producer.end(commits)
        except (Refused, AssertionError) as error:
            self.producer, self.problem = None, repr(error)[:200]
            self.outcomes.append(outcome)
        else:
            self.outcomes.append(COMMITTED if commits else ABORTED)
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
        worker, found = self.worker, []
        visible = [entry for partition in range(PARTITIONS) for entry in self.read(partition)]
        offsets = fetch_offsets(self.routes, [worker.label(number) for number in range(self.count)], worker.topic)
        for number, outcome in enumerate(worker.outcomes[:self.count]):
            parts = [*map(visible.count, worker.entries(number)), int(offsets[worker.label(number)] == number)]
            allowed = {COMMITTED: [{1}], ABORTED: [{0}], UNKNOWN: [{0}, {1}]}[outcome]
            if set(parts) not in allowed and not (number < worker.excused and outcome != ABORTED and max(parts) <= 1):
                found.append("unbalanced: transfer %s was %s, and has %d debits, %d credits and %d offsets" % (worker.label(number), outcome, *parts))
        return found

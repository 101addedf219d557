"""The clients of a run with --accidents. Unlike those of ../workers.py, they go on after the cluster has lost acknowledged records."""
import dataclasses
import time

from tests.cluster.nodes import Cluster
from tests.cluster.routes import GROUP, RETRIABLE, RoamingRoutes
from tests.cluster.survey import Record, decode, records_of
from tests.cluster.workers import TRANSIENT, Fault, Transactions, Worker
from tests.harness.batches import batch, raw_batches
from tests.harness.client import Client, Closed, produce_request
from tests.harness.transactions import fetch

PARTITIONS = 3
IN_FLIGHT = 5
OUT_OF_ORDER, UNKNOWN_PRODUCER = 45, 59
SYNCED = "synced"
TOPICS = {
    "plain": {"segment.ms": "3600000"},
    "small": {"segment.ms": "1000"},
    SYNCED: {"segment.ms": "3600000", "flush.messages": "1"},
    "table": {"segment.ms": "1000", "cleanup.policy": "compact", "delete.retention.ms": "500", "min.cleanable.dirty.ratio": "0.01"},
    "txn": {"segment.ms": "5000"},
}


@dataclasses.dataclass
class Acknowledged:
    record: Record
    offset: int
    surveys: int  # how many surveys of the disks had begun when the request was sent
    is_excused: bool = False  # it may be missing, and its offset may be given out again


class Surveys:
    """Counts the surveys of the disks. A survey can excuse only what was requested before it."""
    count = 0


class Abandoned(Exception):
    """Ends a worker in the middle of its retries."""


class AbandonableRoutes(RoamingRoutes):
    is_abandoned = False

    def to(self, node_id: int) -> Client:
        if self.is_abandoned:
            self.forget()
            raise Abandoned()
        return super().to(node_id)

    def ask_any(self, name: str, version: int, body: dict) -> dict:
        """Backs off while a whole cluster is down. On a busy machine, the retries would take the CPU from the starting controllers."""
        try:
            return super().ask_any(name, version, body)
        except Closed:
            if len(self.cluster.brokers) > 1:
                time.sleep(1)
            raise


def abandon(worker: Worker) -> None:
    worker.routes.is_abandoned = True
    worker.ending.set()


class PipelinedWriter(Worker):
    """An idempotent producer with up to five requests in flight, and the only one of its partition.

    When the leader refuses a sequence number, it raises its epoch and sends the unacknowledged records again, as Java's does."""

    def __init__(self, cluster: Cluster, topic: str, partition: int) -> None:
        super().__init__(cluster, "%s-%d" % (topic, partition), 0.25)
        self.routes, self.topic, self.partition = AbandonableRoutes(cluster), topic, partition
        self.sent: list[Record] = []
        self.acknowledged: list[Acknowledged] = []
        self.refusals = 0  # of sequence numbers
        self.failures = 0  # attempts since the last acknowledgement
        self.leader: int | None = None
        self.epoch = self.sequence = 0

    def begin(self) -> None:
        def initialize() -> int:
            response = self.routes.ask_any("InitProducerId", 4, {"transactionalId": None, "transactionTimeoutMs": 60000})
            assert response["errorCode"] == 0, response
            return response["producerId"]
        self.producer_id = self.persist(initialize)

    def record(self, number: int) -> Record:
        return b"%d" % number, self.name.encode()

    def number(self, records: list[Record]) -> dict[Record, bytes]:
        """Returns a batch for each record, with the next sequence numbers."""
        first, self.sequence = self.sequence, self.sequence + len(records)
        return {(key, value): batch([value], keys=[key], producer=(self.producer_id, self.epoch, sequence))
                for sequence, (key, value) in enumerate(records, first)}

    def exchange(self, leader: int, batches: list[bytes]) -> list[tuple[int, int]]:
        """Sends all batches before it reads a response. Returns the error and the offset of each."""
        client = self.routes.to(leader)
        try:
            for data in batches:
                client.send_request("Produce", 3, produce_request(self.topic, data, [self.partition], timeout_ms=5000))
            return [client.read_produce(client.receive()[1]) for _ in batches]
        except TRANSIENT:
            self.routes.forget()
            raise

    def send_pending(self) -> None:
        """After an error it sends one batch alone: a leader that does not know the producer would accept any of them as the first."""
        records = list(self.pending)[:IN_FLIGHT if self.leader else 1]
        self.failures += 1
        leader, self.leader = self.leader or self.routes.leader(self.topic, self.partition), None
        surveys = Surveys.count
        results = self.exchange(leader, [self.pending[record] for record in records])
        for record, (error, offset) in zip(records, results):
            if error in (OUT_OF_ORDER, UNKNOWN_PRODUCER):
                self.refusals, self.epoch, self.sequence = self.refusals + 1, self.epoch + 1, 0
                self.pending = self.number(list(self.pending))
            elif error not in (0, *RETRIABLE):
                raise Fault("broker %d returned error %d for %r" % (leader, error, record))
            assert error == 0, "error %d from broker %d" % (error, leader)
            self.acknowledged.append(Acknowledged(record, offset, surveys))
            self.failures = 0
            del self.pending[record]
        self.leader = leader

    def turn(self) -> None:
        records = [self.record(len(self.sent) + index) for index in range(1 + self.successes % IN_FLIGHT)]
        self.sent += records
        self.pending = self.number(records)
        while self.pending:
            self.persist(self.send_pending)
        self.successes += 1


class Reader(Worker):
    """Follows the end of a writer's partition, and notes each record as soon as its leader shows it."""

    def __init__(self, cluster: Cluster, writer: PipelinedWriter) -> None:
        super().__init__(cluster, "reader-" + writer.name, 0)
        self.routes, self.writer, self.topic = AbandonableRoutes(cluster), writer, writer.topic
        self.consumed: list[tuple[int, Record]] = []
        self.leader: int | None = None
        self.offset = 0

    def read(self) -> None:
        topic, partition = self.writer.topic, self.writer.partition
        leader, self.leader = self.leader or self.routes.leader(topic, partition), None
        try:
            part = fetch(self.routes.to(leader), topic, self.offset, partition, committed=False, max_wait=500)
        except TRANSIENT:
            self.routes.forget()
            raise
        assert part["errorCode"] == 0, "error %d from broker %d" % (part["errorCode"], leader)
        for one in map(decode, raw_batches(part["records"] or b"")):
            self.consumed += records_of([one])
            self.offset = one.end
            self.successes += 1
        self.leader = leader

    def turn(self) -> None:
        self.persist(self.read)


class TableWriter(PipelinedWriter):
    """Writes each key twice, and deletes every second key some seconds later. It never uses a key again, so no later record hides a loss."""

    def record(self, number: int) -> Record:
        step, kind = divmod(number, 3)
        if kind == 0:
            return b"%d" % step, b"first"
        if kind == 1:
            return b"%d" % (step - 2), b"second"
        return (b"%d" % (step - 12), None) if step % 2 else (b"single-%d" % step, b"only")


class Commits(Worker):
    """Commits one offset for each of ever new groups, so that no later commit hides a loss."""

    def __init__(self, cluster: Cluster, topic: str) -> None:
        super().__init__(cluster, "commits-" + topic, 0.2)
        self.routes, self.topic = AbandonableRoutes(cluster), topic
        self.acknowledged: list[Acknowledged] = []  # the key is the group

    def commit(self, group: str) -> None:
        surveys = Surveys.count
        response = self.routes.ask(self.routes.coordinator(group, GROUP), "OffsetCommit", 8, {
            "groupId": group, "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [
                {"name": self.topic, "partitions": [{"partitionIndex": 0, "committedOffset": self.successes}]}]})
        error = response["topics"][0]["partitions"][0]["errorCode"]
        assert error not in RETRIABLE, "error %d" % error
        if error:
            raise Fault("error %d for the group %s" % (error, group))
        self.acknowledged.append(Acknowledged((group.encode(), None), self.successes, surveys))

    def turn(self) -> None:
        self.persist(lambda: self.commit("%s-%d" % (self.name, self.successes)))
        self.successes += 1


class SlowTransactions(Transactions):
    def __init__(self, cluster: Cluster, topic: str, number: int) -> None:
        super().__init__(cluster, topic, PARTITIONS, number, number % 2 == 0)
        self.routes, self.pause = AbandonableRoutes(cluster), 0.3

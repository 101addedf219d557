"""Clients that keep a history: what they sent, what was acknowledged, and which outcomes are unknown.

Each worker is a thread with its own connections. It retries for ever, as clients do; the test decides when it has to make
progress. A worker records a fault when a response already breaks a guarantee. readback.py finds the rest at the end."""
import collections
import os
import subprocess
import threading
import time
from collections.abc import Callable

from tests.cluster.nodes import Cluster
from tests.cluster.routes import DUPLICATE, GROUP, RETRIABLE, Producer, Refused, RoamingRoutes
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.client import Client, Closed, produce_request, produce_results
from tests.harness.transactions import read_committed

TRANSIENT = (OSError, Closed, AssertionError)
UNKNOWN_TOPIC = 3


class Fault(Exception):
    """A response that breaks a guarantee."""


class Worker(threading.Thread):
    """Calls turn() until `ending` is set. `successes` counts completed operations; `problem` is the latest reason for a retry."""

    def __init__(self, cluster: Cluster, name: str, pause: float = 0.02) -> None:
        super().__init__(name=name, daemon=True)
        self.routes, self.pause, self.ending = RoamingRoutes(cluster), pause, threading.Event()
        self.fault: str | None = None
        self.problem = "no error"
        self.successes = 0
        self.busy = threading.Lock()  # held during a turn; another thread that holds it suspends the worker

    def run(self) -> None:
        try:
            self.begin()
            while not self.ending.wait(self.pause):
                with self.busy:
                    self.turn()
            self.finish()
        except Exception as error:  # the main thread reports it
            self.fault = "%s: %s" % (type(error).__name__, error)

    def begin(self) -> None:
        """Runs before the first turn."""

    def turn(self) -> None:
        raise NotImplementedError

    def finish(self) -> None:
        """Runs after the last turn."""

    def persist(self, attempt: Callable[[], object]) -> object:
        """Retries until attempt() raises no transient error."""
        while True:
            try:
                return attempt()
            except TRANSIENT as error:
                self.problem = repr(error)[:200]
            time.sleep(0.1)


class Writer(Worker):
    """An idempotent producer, the only one of its partition. It sends one batch at a time with acks=all, and retries until the ack."""

    def __init__(self, cluster: Cluster, topic: str, partition: int) -> None:
        super().__init__(cluster, "writer-%d" % partition)
        self.topic, self.partition = topic, partition
        self.acknowledged: list[bytes] = []
        self.leader: int | None = None

    def begin(self) -> None:
        def initialize() -> tuple[int, int]:
            response = self.routes.ask_any("InitProducerId", 4, {"transactionalId": None, "transactionTimeoutMs": 60000})
            assert response["errorCode"] == 0, response
            return response["producerId"], response["producerEpoch"]
        self.producer = self.persist(initialize)

    def batch_of(self, values: list[bytes]) -> bytes:
        return batch(values, producer=(*self.producer, len(self.acknowledged)))

    def turn(self) -> None:
        sequence = len(self.acknowledged)
        values = [b"%d-%d" % (self.partition, sequence + i) for i in range(1 + self.successes % 3)]
        data = self.batch_of(values)

        def produce() -> None:
            leader, self.leader = self.leader or self.routes.leader(self.topic, self.partition), None
            result = self.routes.ask(leader, "Produce", 9, {
                "transactionalId": None, "acks": -1, "timeoutMs": 5000,
                "topicData": [{"name": self.topic, "partitionData": [{"index": self.partition, "records": data}]}]}
            )["responses"][0]["partitionResponses"][0]
            error = result["errorCode"]
            assert error not in RETRIABLE, "error %d from broker %d" % (error, leader)
            if error not in (0, DUPLICATE):
                raise Fault("broker %d returned error %d for sequence %d" % (leader, error, sequence))
            if error == 0 and result["baseOffset"] != sequence:
                raise Fault("%d records were acknowledged, but broker %d put the next at offset %d" % (sequence, leader, result["baseOffset"]))
            self.leader = leader

        self.persist(produce)
        self.acknowledged += values
        self.successes += 1


class Flood(Worker):
    """Keeps one broker saturated with pipelined acks=all requests for all partitions of a topic, whether it leads them or not.

    The producer is not idempotent and never retries. Every request has its own value, and all batches have the same size."""

    PARTITIONS = 32

    def __init__(self, cluster: Cluster, topic: str, node_id: int, in_flight: int) -> None:
        super().__init__(cluster, "flood-%d" % node_id, 0.01)
        self.topic, self.node_id, self.in_flight, self.sent = topic, node_id, in_flight, 0
        self.acknowledged: list[list[tuple[int, bytes]]] = [[] for _ in range(self.PARTITIONS)]  # offset and value

    def value(self, number: int) -> bytes:
        return b"%d-%09d" % (self.node_id, number)

    def send(self, client: Client) -> bytes:
        self.sent += 1
        value = self.value(self.sent)
        data = batch([value])
        client.send_request("Produce", 3, produce_request(self.topic, data, range(self.PARTITIONS), timeout_ms=5000))
        return value

    def receive(self, client: Client, value: bytes) -> bool:
        """Returns whether any partition has acknowledged the value."""
        results = produce_results(client.receive_response("Produce", 3))
        accepted = [(one["index"], one["baseOffset"]) for one in results if one["errorCode"] == 0]
        for index, offset in accepted:
            self.acknowledged[index].append((offset, value))
        self.successes += bool(accepted)
        return bool(accepted)

    def turn(self) -> None:
        """Probes with one request, and keeps the pipeline full for as long as the broker accepts records."""
        try:
            client = self.routes.to(self.node_id)
            pending = collections.deque([self.send(client)])
            while pending:
                if self.receive(client, pending.popleft()) and not self.ending.is_set():
                    pending.extend([self.send(client) for _ in range(self.in_flight - len(pending))])
        except (OSError, Closed) as error:
            self.problem = repr(error)
            self.routes.forget()


class Transactions(Worker):
    """A transactional producer that writes the number of its transaction into every partition, and as an offset of its group."""

    def __init__(self, cluster: Cluster, topic: str, partitions: int, number: int, epochs: bool) -> None:
        super().__init__(cluster, "txn-%d" % number, 0.05)
        self.topic, self.partitions, self.number, self.epochs = topic, partitions, number, epochs
        self.group = "txn-%d" % number
        self.committed: list[int] = []
        self.doubtful: list[int] = []
        self.aborted: list[int] = []
        self.next = 0
        self.producer: Producer | None = None

    def turn(self) -> None:
        number, self.next, ends = self.next, self.next + 1, False
        commit = number % 2 == 0  # alternate, so that the next marker exposes a lost one
        try:
            if self.producer is None:
                self.producer = Producer(self.routes, self.name, self.epochs)
            for partition in range(self.partitions):
                self.producer.send(self.topic, partition, [b"%d-%d" % (self.number, number)])
            self.producer.commit_offset(self.group, self.topic, number)
            ends = True
            self.producer.end(commit)
        except (Refused, AssertionError) as error:  # a new producer aborts it, unless this was the response to a repeated EndTxn
            self.producer, self.problem = None, repr(error)[:200]
            (self.doubtful if ends and commit else self.aborted).append(number)
        else:
            (self.committed if commit else self.aborted).append(number)
            self.successes += 1

    def finish(self) -> None:
        """Leaves no transaction open."""
        while self.producer is None:
            self.turn()


class NewTopics(Worker):
    """Creates a topic, writes to it in a transaction at once, commits, reads the record as read_committed, and deletes the topic.

    Every third topic is deleted before the commit, which must not block the next transaction."""

    def __init__(self, cluster: Cluster, name: str, pause: float, assignment: list[list[int]] | None = None) -> None:
        super().__init__(cluster, name, pause)
        self.assignment, self.next = assignment, 0
        self.producer: Producer | None = None

    def create(self, topic: str) -> None:
        self.routes.create(topic, self.assignment or 2, replicas=3, timeout_ms=5000, may_exist=True)

    def delete(self, topic: str) -> None:
        result = self.routes.ask_any("DeleteTopics", 4, {"timeoutMs": 5000, "topicNames": [topic]})["responses"][0]
        assert result["errorCode"] in (0, UNKNOWN_TOPIC), result

    def read(self, topic: str) -> None:
        try:
            values = read_committed(self.routes.to(self.routes.leader(topic, 0)), topic, 0)
        except (OSError, Closed):
            self.routes.forget()
            raise
        assert values == [topic.encode()], "a transaction in %s was committed, but read_committed returns %s" % (topic, values)

    def turn(self) -> None:
        topic, self.next = "%s-%d" % (self.name, self.next), self.next + 1
        try:
            self.producer = self.producer or Producer(self.routes, self.name)
            self.persist(lambda: self.create(topic))
            self.producer.send(topic, 0, [topic.encode()])
            if self.next % 3 == 0:
                self.persist(lambda: self.delete(topic))
            self.producer.end()
            if self.next % 3 != 0:
                self.persist(lambda: self.read(topic))
            self.successes += 1
        except (Refused, AssertionError) as error:
            self.producer, self.problem = None, repr(error)[:200]
        self.persist(lambda: self.delete(topic))


class Offsets(Worker):
    """Commits ever higher offsets of a group without members, and reads each back before it commits the next."""

    def __init__(self, cluster: Cluster, topic: str, number: int) -> None:
        super().__init__(cluster, "offsets-%d" % number)
        self.topic, self.group, self.committed = topic, "offsets-%d" % number, -1

    def turn(self) -> None:
        offset = self.committed + 1
        self.persist(lambda: self.routes.ask_coordinator(self.group, GROUP, "OffsetCommit", 8, {
            "groupId": self.group, "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [
                {"name": self.topic, "partitions": [{"partitionIndex": 0, "committedOffset": offset}]}]},
            lambda a: a["topics"][0]["partitions"][0]["errorCode"]))
        self.committed = offset
        self.persist(self.verify)  # a deposed coordinator may return an old offset for a while; a lost commit never comes back
        self.successes += 1

    def verify(self) -> bool:
        response = self.routes.ask_coordinator(self.group, GROUP, "OffsetFetch", 7, {
            "groupId": self.group, "topics": [{"name": self.topic, "partitionIndexes": [0]}]})
        found = response["topics"][0]["partitions"][0]["committedOffset"]
        assert found == self.committed, "offset %d was committed, but %d is read" % (self.committed, found)
        return True


class Member:
    """`penstock consume` as a member of a group: a process, and a thread that collects its output."""

    def __init__(self, cluster: Cluster, topic: str, group: str, number: int) -> None:
        self.name, self.seen = "member-%d" % number, set()
        self.log = os.path.join(cluster.folder, self.name)
        self.errors = open(self.log, "ab")
        self.process = subprocess.Popen(
            [os.path.join(penstock.BUILD, "penstock"), "consume", "-b", cluster.bootstrap(), "-G", group, "-o", "beginning", topic,
             "--commit-unread", "-X", "session.timeout.ms=10000", "-X", "auto.commit.interval.ms=500"],
            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=self.errors)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self) -> None:
        for line in self.process.stdout:
            self.seen.add(line.rstrip(b"\n"))

    def stop(self) -> None:
        self.process.kill()
        self.process.wait()
        self.errors.close()

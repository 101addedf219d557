"""Routes requests to the right broker: the leader of a partition, or the coordinator of a group or transactional id."""
import time

from tests.cluster.nodes import Cluster, eventually
from tests.harness.batches import batch
from tests.harness.client import Client, Closed, new_topic
from tests.harness.messages import ask
from tests.harness.transactions import TRANSACTIONAL, read_committed

GROUP, TXN = 0, 1
RESPONSE_SECONDS = 8  # a paused broker causes no connection error
PATIENCE_SECONDS = 90
# Retriable errors: loading, not available, not the coordinator; not the leader, no topic yet; timed out, storage, too few
# replicas; concurrent transactions; fenced or unknown leader epoch; replica not available, network error
RETRIABLE = (14, 15, 16, 6, 3, 5, 7, 56, 19, 20, 51, 74, 75, 9, 13)
TOPIC_EXISTS, DUPLICATE = 36, 46


class Refused(Exception):
    """A response with an error that is not retriable."""


class Routes:
    """A connection to each broker of a cluster, Penstock or Apache Kafka."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster, self.clients, self.last = cluster, {}, 0

    def to(self, node_id: int) -> Client:
        client = self.clients.get(node_id)
        if client is None:
            node = self.cluster.brokers.get(node_id) or self.cluster.apache[node_id]
            client = self.clients[node_id] = Client(node.port, RESPONSE_SECONDS)
        return client

    def forget(self) -> None:
        """Closes all connections. Call it after a broker has died or moved."""
        for client in self.clients.values():
            client.close()
        self.clients = {}

    def ask(self, node_id: int, name: str, version: int, body: dict) -> dict:
        client = self.to(node_id)
        try:
            return ask(client, name, version, body)
        except Exception:  # a late response would be mistaken for that of the next request
            client.close()
            del self.clients[node_id]
            raise

    def ask_any(self, name: str, version: int, body: dict) -> dict:
        """Sends the request to the broker that responded last, or to the next one that responds."""
        nodes = sorted([*self.cluster.brokers, *self.cluster.apache])
        for node_id in nodes[self.last:] + nodes[:self.last]:
            try:
                return self.ask(node_id, name, version, body)
            except (OSError, Closed):
                self.last = (nodes.index(node_id) + 1) % len(nodes)
        raise Closed("no broker responds")

    def create(self, name: str, partitions: int | list[list[int]], settings: dict[str, str] | None = None, *, replicas: int = 1,
               through: int | None = None, timeout_ms: int = 10000, may_exist: bool = False) -> bool:
        """Sends one CreateTopics request, which must succeed. `partitions` is a count, or the list of each partition's replicas."""
        request = "CreateTopics", 5, {"timeoutMs": timeout_ms, "topics": [new_topic(name, partitions, (settings or {}).items(), replicas)]}
        (result,) = (self.ask_any(*request) if through is None else self.ask(through, *request))["topics"]
        assert result["errorCode"] == 0 or may_exist and result["errorCode"] == TOPIC_EXISTS, result
        return True

    def create_topic(self, name: str, partitions: int, replicas: int, settings: dict[str, str] | None = None) -> None:
        """Retries until the topic exists and has leaders."""
        eventually(lambda: self.create(name, partitions, settings, replicas=replicas, may_exist=True))
        eventually(lambda: all(self.leader(name, index) >= 0 for index in range(partitions)))

    def leader(self, topic: str, partition: int) -> int:
        found = self.ask_any("Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]
        assert found["errorCode"] == 0, found
        leader = next(part["leaderId"] for part in found["partitions"] if part["partitionIndex"] == partition)
        assert leader >= 0, "%s-%d has no leader" % (topic, partition)
        return leader

    def coordinator(self, key: str, kind: int) -> int:
        found = self.ask_any("FindCoordinator", 4, {"keyType": kind, "coordinatorKeys": [key]})["coordinators"][0]
        assert found["errorCode"] == 0, found
        return found["nodeId"]

    def ask_coordinator(self, key: str, kind: int, name: str, version: int, body: dict, error_of: "callable" = None) -> dict:
        """Retries until success or a non-retriable error. error_of extracts the error code from the response."""
        def attempt() -> dict:
            response = self.ask(self.coordinator(key, kind), name, version, body)
            error = error_of(response) if error_of else response["errorCode"]
            assert error not in RETRIABLE, error
            if error != 0:
                raise Refused("%s for %s: error %d" % (name, key, error))
            return response
        return eventually(attempt, PATIENCE_SECONDS, "%s for %s" % (name, key))


class RoamingRoutes(Routes):
    """Routes that behave like a real client during faults.

    They ask a different broker for metadata every two seconds, and ignore a leader whose epoch is older than one seen before.
    The caller must not reuse the name of a deleted topic."""

    def __init__(self, cluster: Cluster) -> None:
        super().__init__(cluster)
        self.epochs: dict[tuple[str, int], int] = {}
        self.moved, self.asked = time.monotonic(), 0

    def ask_any(self, name: str, version: int, body: dict) -> dict:
        if time.monotonic() - self.moved > 2:
            self.last = (self.last + 1) % (len(self.cluster.brokers) + len(self.cluster.apache))
        response = super().ask_any(name, version, body)
        if self.asked != self.last:
            self.moved, self.asked = time.monotonic(), self.last
        return response

    def leader(self, topic: str, partition: int) -> int:
        found = self.ask_any("Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]
        assert found["errorCode"] == 0, found
        part = next(part for part in found["partitions"] if part["partitionIndex"] == partition)
        assert part["leaderId"] >= 0, "%s-%d has no leader" % (topic, partition)
        assert part["leaderEpoch"] >= self.epochs.get((topic, partition), -1), "the metadata of %s-%d is stale" % (topic, partition)
        self.epochs[topic, partition] = part["leaderEpoch"]
        return part["leaderId"]


class Producer:
    """A transactional producer. With epochs=True it uses transaction.version 2."""

    def __init__(self, routes: Routes, txn_id: str, epochs: bool = True, timeout_ms: int = 60000) -> None:
        self.routes, self.txn_id, self.epochs = routes, txn_id, epochs
        response = self.ask("InitProducerId", 5, {"transactionalId": txn_id, "transactionTimeoutMs": timeout_ms})
        self.id, self.epoch, self.sequences, self.added = response["producerId"], response["producerEpoch"], {}, set()

    def ask(self, name: str, version: int, body: dict, error_of: "callable" = None) -> dict:
        return self.routes.ask_coordinator(self.txn_id, TXN, name, version, body, error_of)

    def who(self) -> dict:
        return {"transactionalId": self.txn_id, "producerId": self.id, "producerEpoch": self.epoch}

    def add(self, topic: str, partition: int) -> None:
        if not self.epochs and (topic, partition) not in self.added:
            self.ask("AddPartitionsToTxn", 3, {
                "v3AndBelowTransactionalId": self.txn_id, "v3AndBelowProducerId": self.id,
                "v3AndBelowProducerEpoch": self.epoch, "v3AndBelowTopics": [{"name": topic, "partitions": [partition]}]},
                lambda a: a["resultsByTopicV3AndBelow"][0]["resultsByPartition"][0]["partitionErrorCode"])
            self.added.add((topic, partition))

    def send(self, topic: str, partition: int, values: list[bytes]) -> None:
        self.add(topic, partition)
        sequence = self.sequences.setdefault((topic, partition), 0)

        def produce() -> bool:
            data = batch(values, producer=(self.id, self.epoch, sequence), attributes=TRANSACTIONAL)
            response = self.routes.ask(self.routes.leader(topic, partition), "Produce", 12 if self.epochs else 11, {
                "transactionalId": self.txn_id, "acks": -1, "timeoutMs": 5000,
                "topicData": [{"name": topic, "partitionData": [{"index": partition, "records": data}]}]})
            error = response["responses"][0]["partitionResponses"][0]["errorCode"]
            assert error not in RETRIABLE, error
            if error not in (0, DUPLICATE):
                raise Refused("Produce to %s-%d: error %d" % (topic, partition, error))
            return True
        eventually(produce, PATIENCE_SECONDS, "Produce to %s-%d" % (topic, partition))
        self.sequences[topic, partition] += len(values)

    def commit_offset(self, group: str, topic: str, offset: int) -> None:
        if not self.epochs:
            self.ask("AddOffsetsToTxn", 3, {**self.who(), "groupId": group})
        self.routes.ask_coordinator(group, GROUP, "TxnOffsetCommit", 5 if self.epochs else 3, {
            **self.who(), "groupId": group, "generationId": -1, "memberId": "",
            "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": offset}]}]},
            lambda a: a["topics"][0]["partitions"][0]["errorCode"])

    def end(self, commit: bool = True) -> None:
        response = self.ask("EndTxn", 5 if self.epochs else 4, {**self.who(), "committed": commit})
        if self.epochs:
            if (self.id, self.epoch) != (response["producerId"], response["producerEpoch"]):
                self.sequences = {}
            self.id, self.epoch = response["producerId"], response["producerEpoch"]
        self.added = set()


def committed_offset(routes: Routes, group: str, topic: str) -> int:
    """Returns the committed offset, after waiting for open transactions."""
    def fetched() -> dict:
        response = routes.ask_coordinator(group, GROUP, "OffsetFetch", 7, {
            "groupId": group, "requireStable": True, "topics": [{"name": topic, "partitionIndexes": [0]}]})
        part = response["topics"][0]["partitions"][0]
        assert part["errorCode"] == 0, part
        return part
    return eventually(fetched)["committedOffset"]


def await_committed(routes: Routes, topic: str, partition: int, wanted: list[bytes]) -> None:
    def is_read() -> bool:
        routes.forget()
        found = read_committed(routes.to(routes.leader(topic, partition)), topic, partition)
        assert found == wanted, (topic, partition, found)
        return True
    eventually(is_read, 90)

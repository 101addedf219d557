"""Apache Kafka and Penstock with equal settings, behind one interface."""
import os
import threading
import time
from contextlib import closing

from tests.clients.kafka import Kafka
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker
from tests.harness.admin import TOPIC, alter
from tests.harness.streams_protocol import NO_DELAYS

PATIENCE = 120  # seconds
HOUR_MS = 3600 * 1000
COORDINATOR_ERRORS = (14, 15, 16)
# No timer may expire during a run.
SETTINGS = [
    "auto.create.topics.enable=false", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
    "share.coordinator.state.topic.num.partitions=1", "share.coordinator.write.timeout.ms=120000", "group.initial.rebalance.delay.ms=0",
    "group.consumer.assignment.interval.ms=0", "group.share.assignment.interval.ms=0", "group.share.max.share.sessions=20000",
    "log.cleaner.backoff.ms=300", "log.cleaner.dedupe.buffer.size=2097152", "log.cleaner.min.cleanable.ratio=0",
    "log.index.size.max.bytes=4096", "log.index.interval.bytes=200", f"log.message.timestamp.after.max.ms={10000 * HOUR_MS}", *NO_DELAYS,
    *(f"{name}={HOUR_MS}" for name in (
        "log.retention.check.interval.ms", "offsets.retention.check.interval.ms", "transaction.max.timeout.ms", "connections.max.idle.ms",
        "group.max.session.timeout.ms", "group.consumer.session.timeout.ms", "group.consumer.max.session.timeout.ms",
        "group.share.session.timeout.ms", "group.share.max.session.timeout.ms", "group.share.record.lock.duration.ms",
        "group.share.max.record.lock.duration.ms", "group.streams.session.timeout.ms", "group.streams.max.session.timeout.ms"))]
KAFKA_SETTINGS = [
    "group.coordinator.append.linger.ms=0", "share.coordinator.append.linger.ms=0", "offsets.commit.timeout.ms=120000",
    "log.initial.task.delay.ms=0", "log.flush.start.offset.checkpoint.interval.ms=1000", "broker.heartbeat.interval.ms=500",
    "num.network.threads=1", "num.io.threads=2", "group.coordinator.threads=1", "socket.listen.backlog.size=1000"]
JVM = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xms1500m", "-Xmx1500m")


def poll(request, is_final):
    """Repeats the request until its result is final, and returns that. The pauses grow, because many threads poll at once."""
    pause, end = 0.005, time.monotonic() + PATIENCE
    while not is_final(result := request()):
        if time.monotonic() > end:
            raise TimeoutError(f"the last result was {result}")
        time.sleep(pause)
        pause = min(2 * pause, 0.5)
    return result


def await_coordinators(client):
    """Creates the three internal topics, and waits until their coordinators have loaded them.

    It also uses up the producer id 0. Error responses have that id too, so no history may give it a name."""
    some_id = "B" * 21 + "A"
    for key_type, key in enumerate(("none", "none", f"none:{some_id}:0")):
        poll(lambda: ask(client, "FindCoordinator", 6, {"keyType": key_type, "coordinatorKeys": [key]}),
             lambda response: response["coordinators"][0]["errorCode"] == 0)
    summary = {"groupId": "none", "topics": [{"topicId": some_id, "partitions": [{}]}]}
    for request in (lambda: ask(client, "Heartbeat", 4, {"groupId": "none"}),
                    lambda: ask(client, "DescribeGroups", 5, {"groups": ["none"]})["groups"][0],
                    lambda: ask(client, "DescribeTransactions", 0, {"transactionalIds": ["none"]})["transactionStates"][0],
                    lambda: ask(client, "InitProducerId", 4, {"transactionalId": None}),
                    lambda: ask(client, "ReadShareGroupStateSummary", 1, summary)["results"][0]["partitions"][0]):
        poll(request, lambda response: response["errorCode"] not in COORDINATOR_ERRORS)


def await_start_checkpoint(directory):
    """Both brokers store a log start within a segment only periodically. The first checkpoint may have begun too early."""
    path = os.path.join(directory, "log-start-offset-checkpoint")

    def written():
        return os.path.exists(path) and os.stat(path).st_mtime_ns

    for _ in range(2):
        if written():  # Penstock does not write an unchanged checkpoint again, but it renews an old file time
            os.utime(path, (1, 1))
        before = written()
        poll(written, lambda now, before=before: now != before)


class PenstockServer(Broker):
    threads = 16
    share_wait_ms = 10
    creation_pause = 3  # seconds; Penstock tries to create the same internal topics only once a second
    creates_for_stale_topology = False

    def __init__(self):
        super().__init__("penstock", [*SETTINGS, "log.flush.start.offset.checkpoint.interval.ms=200"])

    def start(self):
        super().start()
        with closing(self.client(PATIENCE)) as client:
            await_coordinators(client)
        return self

    def restart_by(self, how):
        if how == "kill":
            await_start_checkpoint(self.dir)
            self.kill()
        else:
            self.stop()
        self.start()

    def await_metadata(self):
        """Does not wait, because a standalone broker must have applied a change when it responds."""


class KafkaServer(Kafka):
    threads = 128
    share_wait_ms = 300
    creation_pause = 0
    creates_for_stale_topology = True

    def __init__(self):
        super().__init__(os.path.join(TMP, "kafka"), SETTINGS + KAFKA_SETTINGS, jvm=JVM)
        self.lock, self.client = threading.Lock(), None
        self.barriers = 0  # how many have begun

    def start(self):
        super().start()
        self.client = Client(self.port, PATIENCE)
        await_coordinators(self.client)
        self.client.create_topic("barrier")
        self.await_metadata()
        return self

    def restart_by(self, how):
        self.client.close()
        if how == "kill":
            await_start_checkpoint(self.dirs[0])
            self.stop()
        else:
            self.stop_cleanly()
        self.start()

    def await_metadata(self):
        """Waits until the logs and coordinators have all earlier changes. Kafka shows a set of changes before it applies them,
        but one set at a time. So two further changes, made one after the other, prove it. Waiting threads share them."""
        needed = self.barriers + 2
        with self.lock:
            while self.barriers < needed:
                self.barriers += 1
                assert alter(self.client, TOPIC, "barrier", {"retention.bytes": str(self.barriers)})[0] == 0
                poll(self.visible_barrier, lambda values: values == [str(self.barriers)])

    def visible_barrier(self):
        resource = {"resourceType": TOPIC, "resourceName": "barrier", "configurationKeys": ["retention.bytes"]}
        return [one["value"] for one in ask(self.client, "DescribeConfigs", 4, {"resources": [resource]})["results"][0]["configs"]]

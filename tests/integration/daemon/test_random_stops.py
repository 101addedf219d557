"""Stops the broker at random moments, also during its start, while all services are busy.

Every stop must be clean and free of sanitizer reports, and everything that was acknowledged must survive.
$PENSTOCK_STOPS sets the number of rounds. $PENSTOCK_SEED chooses the moments, but the scheduler still varies between runs."""
import http.client
import itertools
import os
import random
import re
import signal
import threading
import time
import traceback
from collections.abc import Callable, Iterator

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.groups import GroupClient
from tests.harness.http_workers import HttpWorker, new_queue
from tests.harness.messages import ask
from tests.harness.penstock import TMP, wait_for
from tests.harness.relaying import at, now_ms, read, send, values
from tests.harness.schemas import Schemas, avro_record
from tests.harness.tiering import SMALL_SEGMENTS, TieredBroker, value_at
from tests.harness.transactions import Producer, patient, read_committed

ROUNDS = int(os.environ.get("PENSTOCK_STOPS", "4"))
SEED = int(os.environ.get("PENSTOCK_SEED", "1"))
ROUNDS_PER_BROKER = 10  # keeps the data small in a long run
REPORT = re.compile(r"Sanitizer|runtime error:|penstock bug:")
SETTINGS = ["penstock.tier.backup=true", "penstock.tier.backup.interval.ms=200", "penstock.create.topics=applied:1",
            "offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=2", "share.coordinator.state.topic.num.partitions=1",
            "log.cleaner.backoff.ms=50"]
# These threads start on first use, so they show that the load reaches their services.
BUSY_THREADS = {"relay", "indexer", "share", "user-worker", "http-registry", "http-member"}
Steps = Iterator[None]


class Scene:
    """A broker, its clients, and what it has acknowledged to them. Each client is a generator that yields after each step."""

    def __init__(self, name: str) -> None:
        self.dirs = [os.path.join(TMP, name), os.path.join(TMP, name + "-second")]
        self.broker = TieredBroker(name, [*SETTINGS, "log.dirs=" + ",".join(self.dirs)], http=True)
        self.numbers = itertools.count(1)
        self.records: dict[str, dict[int, bytes]] = {"tiered": {}, "synced": {}, "moving": {}, "jobs": {}}
        self.scheduled: set[bytes] = set()
        self.committed: set[bytes] = set()
        self.schemas: dict[int, str] = {}
        self.position = -1
        self.is_stopping = False
        self.failures: list[str] = []
        self.start_seconds = 0.0
        self.start()
        self.broker.create_tiered("tiered")
        topics: dict[str, dict[str, str]] = {
            "synced": {"flush.messages": "1", "penstock.index": "key", **SMALL_SEGMENTS}, "copy": {"penstock.copy.of": "synced"},
            "due": {}, "waiting": {"penstock.deliver.to": "due"}, "txn": {}, "moving": {},
            "compacted": {"cleanup.policy": "compact", "compression.type": "gzip", **SMALL_SEGMENTS}}
        for topic, settings in topics.items():
            create(self.broker.client(60), topic, settings)
        new_queue(self.broker, "jobs")

    # ---- the clients ----

    def produce(self, topic: str) -> Steps:
        client = self.broker.client(60)
        for number in self.numbers:
            value = value_at(number)[:300]
            error, offset = client.produce(topic, batch([value]))
            assert error == 0, (topic, error)
            if self.records[topic].setdefault(offset, value) != value:
                self.failures.append(f"offset {offset} of {topic} was acknowledged twice")
            yield

    def compact(self) -> Steps:
        client, data = self.broker.client(60), batch([bytes(300000)])
        while True:
            assert client.produce("compacted", data)[0] == 0
            yield

    def read_old_records(self) -> Steps:
        client = self.broker.client(60)
        for number in self.numbers:
            assert client.fetch("tiered", number % (len(self.records["tiered"]) + 1), max_wait=100)[0] == 0
            yield

    def schedule(self) -> Steps:
        client = self.broker.client(60)
        for number in self.numbers:
            send(client, "waiting", [at(b"%d" % number, now_ms() + number % 100)])
            self.scheduled.add(b"%d" % number)
            yield

    def transact(self) -> Steps:
        producer = Producer(self.broker.client(60), "txn")

        def commit(value: bytes) -> None:
            assert patient(lambda: producer.send("txn", [value]), "a write")[0] == 0
            assert patient(lambda: (producer.end(),), "a commit")[0] == 0
            self.committed.add(value)

        for number in self.numbers:
            commit(b"%d" % number)
            yield

    def commit_offsets(self) -> Steps:
        client = GroupClient(self.broker.port, 60)
        client.find_coordinator("readers")
        for number in self.numbers:
            assert client.commit("readers", {("synced", 0): number}) == 0
            self.position = number
            yield

    def register_schemas(self) -> Steps:
        for number in self.numbers:
            schema = avro_record(f"R{number}", "a")
            schema_id = Schemas(self.broker).register(f"s{number}", schema)
            if self.schemas.setdefault(schema_id, schema) != schema:
                self.failures.append(f"schema id {schema_id} was acknowledged twice")
            yield

    def work_on_jobs(self) -> Steps:
        worker = HttpWorker(self.broker, "jobs", "jobs")
        while True:
            status, found = worker.try_receive(10, 60000)
            assert status in (200, 503), found  # the group may be loading
            if found.get("jobs"):
                worker.settle("accept", found["jobs"])
                yield

    def browse(self) -> Steps:
        while True:
            for path in ("/metrics", "/api/v1/topics/synced/find?key=k", "/api/v1/topics/tiered/records?from=oldest&value=none",
                         "/api/v1/topics/waiting/scheduled", "/api/v1/groups"):
                with self.broker.send(path) as response:
                    body = response.read()
                assert response.status in (200, 503), (path, body)
            yield

    def follow(self) -> Steps:
        for _ in self.broker.send("/api/v1/topics/copy/records?follow=1"):
            yield

    def administer(self) -> Steps:
        client = self.broker.client(60)
        for folder in itertools.cycle(self.dirs):
            ask(client, "AlterReplicaLogDirs", 2, {"dirs": [{"path": folder, "topics": [{"name": "moving", "partitions": [0]}]}]})
            topic = f"short-{next(self.numbers)}"
            create(client, topic)
            assert alter(client, TOPIC, topic, {"penstock.copy.of": "synced"})[0] == 0
            assert client.delete_topic(topic) == 0
            yield

    def run_client(self, steps: Steps, has_worked: threading.Event) -> None:
        try:
            for _ in steps:
                has_worked.set()
        except Exception as error:
            # A stopping broker may refuse a request or close the connection.
            if not self.is_stopping or not isinstance(error, (AssertionError, Closed, OSError, http.client.HTTPException)):
                self.failures.append(traceback.format_exc())
        has_worked.set()

    # ---- starts and stops ----

    def start(self) -> None:
        began = time.monotonic()
        self.broker.start()
        self.start_seconds = time.monotonic() - began
        wait_for(lambda: self.broker.readiness()[0] == 200, "readiness", 60)

    def stop(self, may_be_starting: bool = False) -> None:
        self.is_stopping = True
        self.broker.process.send_signal(signal.SIGTERM)
        code = self.broker.process.wait(self.broker.patience)
        log = self.broker.text(self.broker.log_offset)
        report = REPORT.search(log)
        assert report is None, log[report.start():][:8000]
        if may_be_starting and code in (-signal.SIGTERM, 128 + signal.SIGTERM):
            return  # the next start recovers, as after a crash
        assert code == 0, (code, log[-3000:])
        assert "clean=true" in log.splitlines()[-1], log[-3000:]

    def thread_names(self) -> set[str]:
        return {re.sub(r"-\d+$", "", name) for name in self.broker.thread_names().values()}

    def stop_under_load(self, chance: random.Random, awaits_all: bool) -> None:
        """Unless it awaits all clients, the stop finds the services loading their state and starting their threads."""
        others: list[Callable[[], Steps]] = [self.compact, self.read_old_records, self.schedule, self.transact, self.commit_offsets,
                                             self.register_schemas, self.work_on_jobs, self.browse, self.follow, self.administer]
        clients = [(steps, threading.Event()) for steps in [*map(self.produce, self.records), *(other() for other in others)]]
        chance.shuffle(clients)
        threads = [threading.Thread(target=self.run_client, args=client, daemon=True) for client in clients]
        self.is_stopping = False
        for thread in threads:
            thread.start()
        if awaits_all:
            for steps, has_worked in clients:
                assert has_worked.wait(120), steps
            wait_for(lambda: self.failures or self.thread_names() >= BUSY_THREADS, f"the threads {BUSY_THREADS}", 60)
        time.sleep(chance.uniform(0, 0.5 if awaits_all else 0.1))
        self.stop()
        for thread in threads:
            thread.join(60)
            assert not thread.is_alive()
        assert not self.failures, "\n".join(self.failures)

    def stop_while_starting(self, chance: random.Random) -> None:
        self.broker.launch()
        time.sleep(chance.uniform(0, 1.2) * self.start_seconds)
        self.stop(may_be_starting=True)

    def check_acknowledged(self) -> None:
        client = GroupClient(self.broker.port, 60)
        for topic, acknowledged in self.records.items():
            lost = acknowledged.items() - enumerate(self.broker.values(topic))
            assert not lost, (topic, sorted(offset for offset, _ in lost))
        wait_for(lambda: self.scheduled <= set(values(read(client, "due"))), "the scheduled records", 60)
        wait_for(lambda: set(self.records["synced"].values()) <= set(values(read(client, "copy"))), "the copies", 60)
        wait_for(lambda: self.committed <= set(read_committed(client, "txn")), "the committed transactions", 60)
        assert client.committed("readers")["synced", 0][0] >= self.position
        for schema_id, schema in self.schemas.items():
            found = Schemas(self.broker).get(f"/schemas/ids/{schema_id}")
            assert isinstance(found, dict)
            assert found["schema"] == schema, (schema_id, found)


def main() -> None:
    chance = random.Random(SEED)
    print(f"PENSTOCK_SEED={SEED}", flush=True)
    for first in range(0, ROUNDS, ROUNDS_PER_BROKER):
        scene = Scene(f"data-{first}")
        for index in range(min(ROUNDS_PER_BROKER, ROUNDS - first)):
            scene.stop_under_load(chance, awaits_all=index % 2 == 0)
            scene.stop_while_starting(chance)
            scene.start()
        scene.check_acknowledged()
        scene.stop()
        print(f"kept {sum(map(len, scene.records.values()))} records, {len(scene.committed)} transactions and {len(scene.schemas)} schemas")


main()

"""Shuts down a real ext4 and XFS without a flush, while clients of every kind are writing and reading. Needs root."""
import contextlib
import http.client
import itertools
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import create
from tests.harness.batches import batch, parse_batches
from tests.harness.client import Closed
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.groups import GroupClient
from tests.harness.penstock import TMP, Broker, left_out, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.schemas import Schemas, avro_record
from tests.harness.transactions import Producer, patient, read_committed

PARTITIONS = 3
STEPS_BEFORE_CUT = 20  # of each client
GAP_OFFSETS = 1000000
DISCONNECTED = (Closed, ConnectionError, http.client.HTTPException)


class Clients:
    """Each load yields after a response, and notes what it was told. The notes outlast the broker's restarts."""

    def __init__(self, broker):
        self.broker, self.numbers = broker, itertools.count(1)
        self.acknowledged, self.consumed = {}, {}  # values by partition and offset
        self.commit, self.transactions, self.schemas = -1, [], {}
        self.sent_jobs, self.received_jobs, self.accepted_jobs = set(), set(), set()
        for topic, partitions in ("orders", PARTITIONS), ("debits", 1), ("credits", 1):
            create(broker.client(), topic, partitions=partitions)
        create_queue(broker, "mail", lock_ms=1000, max_attempts=10, backoff_ms=[0])

    def produce(self, acks, size):
        client = self.broker.client()
        for number in self.numbers:
            value = b"%d." % number + b"x" * size
            error, offset = client.produce("orders", batch([value]), number % PARTITIONS, acks)
            assert error == 0
            self.acknowledged[number % PARTITIONS, offset] = value
            yield

    def produce_without_acks(self):
        """Nothing is promised for these records until the consumer has read them."""
        client = self.broker.client()
        for number in self.numbers:
            client.send(0, 3, client.produce_body("orders", batch([b"%d" % number]), 0, 0))
            client.api_versions()
            yield

    def consume(self):
        client = self.broker.client()
        position = client.list_offset("orders", -1)[2]
        while True:
            error, _, data = client.fetch("orders", position, max_wait=100)
            assert error == 0
            for offset, _, value in parse_batches(data, False):
                self.consumed[0, offset], position = value, offset + 1
            yield

    def commit_offsets(self):
        client = GroupClient(self.broker.port)
        client.find_coordinator("readers")
        for number in self.numbers:
            assert client.commit("readers", {("orders", 0): number}) == 0
            self.commit = number
            yield

    def transact(self):
        producer = Producer(GroupClient(self.broker.port), "app")
        producer.client.find_coordinator("app")
        for number in self.numbers:
            for topic in "debits", "credits":
                assert patient(lambda topic=topic, number=number: producer.send(topic, [b"%d" % number]), "the coordinator")[0] == 0
            assert producer.send_position(producer.client, "app", "debits", number) == 0
            assert patient(lambda: (producer.end(),), "the commit") == (0,)
            self.transactions.append(number)
            yield

    def send_jobs(self):
        for number in self.numbers:
            self.queue().put({"body": str(number)}, {"body": str(-number)})
            self.sent_jobs |= {str(number), str(-number)}
            yield

    def work(self):
        """A lock can expire on a busy machine, so an accept may fail."""
        while True:
            for job in self.queue().receive(1, 100):
                assert job["body"] not in self.accepted_jobs
                self.received_jobs.add(job["body"])
                if self.queue().send("accept", [job])[1].get("succeeded") == 1:
                    self.accepted_jobs.add(job["body"])
                    yield

    def register_schemas(self):
        for number in self.numbers:
            self.schemas[number] = Schemas(self.broker).register("s%d" % number, avro_record("R%d" % number, "a"))
            yield

    def queue(self):
        return QueueClient(self.broker, "mail", "mail")

    def run_until_power_cut(self, disk):
        """The kill stops all acknowledgements at once, as a power cut does, and syncs nothing."""
        loads = [self.produce(-1, 10), self.produce(1, 100), self.produce(-1, 9000), self.produce_without_acks(), self.consume(),
                 self.commit_offsets(), self.transact(), self.send_jobs(), self.work(), self.register_schemas()]
        steps, is_cut = dict.fromkeys(loads, 0), threading.Event()

        def drive(load):
            try:
                for _ in load:
                    steps[load] += 1
            except DISCONNECTED:
                assert is_cut.is_set()

        with ThreadPoolExecutor(len(loads)) as pool:
            runs = [pool.submit(drive, load) for load in loads]
            try:
                wait_for(lambda: min(steps.values()) >= STEPS_BEFORE_CUT or any(one.done() for one in runs), "all clients", 120)
            finally:
                is_cut.set()
                self.broker.kill()
        for one in runs:
            one.result()
        disk.cut_power()
        self.broker.lose_power()

    def find_lost_records(self):
        client, stored = self.broker.client(), {}
        if any(client.list_offset("orders", -1, partition)[2] >= GAP_OFFSETS for partition in range(PARTITIONS)):
            return {"gap"}
        for partition in range(PARTITIONS):
            stored |= {(partition, offset): value for offset, value in enumerate(client.read_all("orders", partition, check_crc=False))}
        return {name for name, told in (("acknowledged", self.acknowledged), ("consumed", self.consumed)) if not told.items() <= stored.items()}

    def check_commits_and_transactions(self):
        client = GroupClient(self.broker.port)
        assert client.committed("readers")["orders", 0][0] >= self.commit
        Producer(client, "app")  # ends the open transaction
        debits, credits = ([int(value) for value in read_committed(client, topic)] for topic in ("debits", "credits"))
        assert debits == credits and set(self.transactions) <= set(debits)
        assert client.committed("app")["debits", 0][0] == debits[-1]

    def check_jobs(self):
        """Every job that has not been received must still come, and none that was accepted."""
        def has_received_all():
            jobs = self.queue().receive(wait_ms=100)
            bodies = {job["body"] for job in jobs}
            assert not bodies & self.accepted_jobs
            self.received_jobs |= bodies
            if jobs and self.queue().send("accept", jobs)[1].get("succeeded") == len(jobs):
                self.accepted_jobs |= bodies
            return self.sent_jobs <= self.received_jobs

        wait_for(has_received_all, "all jobs", 60)

    def check_schemas(self):
        for number, schema_id in self.schemas.items():
            found = Schemas(self.broker).get("/subjects/s%d/versions/1" % number)
            assert (found["id"], found["schema"]) == (schema_id, avro_record("R%d" % number, "a"))


@contextlib.contextmanager
def broker_on(kind, name, *settings):
    """Yields the disk and the clients."""
    disk = Disk(name, 512, kind)
    broker = Broker(name + "/data", ["offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1",
                                     "share.coordinator.state.topic.num.partitions=1", *settings], http=True)
    broker.log = "%s/%s.log" % (TMP, name)
    yield disk, Clients(broker.start())
    broker.stop()
    disk.unmount()


def lose_nothing(kind):
    with broker_on(kind, kind) as (disk, clients):
        for _ in range(2):
            clients.run_until_power_cut(disk)
            clients.broker.start()
            assert clients.find_lost_records() == set()
            clients.check_commits_and_transactions()
            clients.check_jobs()
            clients.check_schemas()
            assert "all is well" in clients.broker.cli("status")
        assert " ERROR " not in clients.broker.text()


def lose_records_without_durability(kind):
    """Another program's sync can save the records, so there are several attempts."""
    def loses_records(attempt):
        with broker_on(kind, "%s-%d" % (kind, attempt), "penstock.log.durable=false") as (disk, clients):
            clients.run_until_power_cut(disk)
            clients.broker.start()
            return clients.find_lost_records()

    assert any(loses_records(attempt) for attempt in range(5))


def on_each_file_system(check):
    for kind in "ext4", "xfs":
        try:
            check(kind)
        except Unavailable as why:
            left_out(str(why))


def nothing_that_was_acknowledged_or_read_is_lost():
    on_each_file_system(lose_nothing)


def the_same_cut_takes_records_with_the_option_off():
    on_each_file_system(lose_records_without_durability)


try:
    enter_mount_namespace()
except Unavailable as why:
    print(why)
    sys.exit(77)
run(nothing_that_was_acknowledged_or_read_is_lost, the_same_cut_takes_records_with_the_option_off)

"""HTTP workers for the chaos run. They read the topic `plain` in one share group with a member that uses Kafka's protocol.

Each request goes to a random broker, and some receives are abandoned. Besides the checks of share.py, a receipt that has succeeded
must never succeed again, and no job may be delivered while an HTTP worker has its lock, whichever broker leads it.
With Apache Kafka among the brokers this load does nothing, because Kafka may lead all partitions."""
import collections
import http.client
import random
import time
from collections.abc import Callable

from tests.cluster.loads import share
from tests.cluster.loads.share import AT, Attempt, Place, ShareWorker, configure
from tests.cluster.testbed import Testbed
from tests.cluster.workers import TRANSIENT, Fault, Worker
from tests.harness.admin import GROUP
from tests.harness.batches import Record
from tests.harness.http_workers import HttpWorker, Job, content
from tests.harness.share_client import ACCEPT, REJECT, RELEASE, Delivery, topic_id

LOCK_SECONDS = 15
ACTIONS = {ACCEPT: "accept", RELEASE: "release", REJECT: "reject"}


class RoamingWorker(Worker):
    def __init__(self, load: "Load", name: str) -> None:
        super().__init__(load.bed.cluster, name, 0.04)
        self.load, self.random = load, random.Random(name)
        self.used: collections.deque[Job] = collections.deque(maxlen=100)

    def anywhere(self) -> HttpWorker:
        return HttpWorker(self.random.choice(list(self.load.bed.daemons.values())), self.load.group, self.load.topic, timeout=10)

    def turn(self) -> None:
        try:
            if self.random.random() < 0.05:
                self.anywhere().begin_waiting().close()
            self.work()
        except (*TRANSIENT, http.client.HTTPException) as error:
            self.problem = repr(error)[:200]

    def note_delivery(self, job: Job, began: float) -> Attempt:
        load, place = self.load, (job["offset"], job["partition"])
        record = Record(job["offset"], job["time_ms"], content(job["key"]), content(job["value"]), [], None)
        delivery = Delivery(load.partitions[job["partition"]], record, job["delivery_count"])
        attempt = Attempt(began, time.monotonic(), job["delivery_count"], None, load.choose(delivery, self.random))
        load.check_delivery(place, delivery, attempt)
        load.history[place].append(attempt)
        return attempt

    def work(self) -> None:
        began, self.problem = time.monotonic(), "no jobs"
        jobs = self.anywhere().receive(self.random.choice((5, 100)), 500)
        attempts = {job["receipt"]: self.note_delivery(job, began) for job in jobs}
        if self.anywhere().send("accept", list(self.used))[1].get("succeeded"):
            raise Fault("a receipt has succeeded twice")
        if jobs and self.random.random() < 0.02:  # the worker forgets one job, which stays locked
            job = jobs.pop()
            attempts[job["receipt"]].kind = RELEASE
            self.load.locked[job["offset"], job["partition"]] = attempts[job["receipt"]]
        for kind, action in ACTIONS.items():
            for job in self.settle(action, [job for job in jobs if attempts[job["receipt"]].kind == kind]):
                attempts[job["receipt"]].confirmed = time.monotonic()
                self.used.append(job)
                self.successes += 1

    def settle(self, action: str, jobs: list[Job]) -> list[Job]:
        """Returns the jobs for which the action is confirmed."""
        if not jobs:
            return []
        found = self.anywhere().send(action, jobs, **({"delay_ms": self.random.choice((0, 100))} if action == "release" else {}))[1]
        assert "failed" in found, found
        failed = {one["receipt"] for one in found["failed"]}
        return [job for job in jobs if job["receipt"] not in failed]


class Load(share.Load):
    group = "http"

    def __init__(self, bed: Testbed) -> None:
        super().__init__(bed)
        self.workers = [RoamingWorker(self, "http-%d" % number) for number in range(2)]
        self.locked: dict[Place, Attempt] = {}
        bed.serves_http = True

    def set_up(self) -> list[Worker]:
        return [] if self.bed.cluster.apache else super().set_up()

    def checks(self) -> list[Callable[[], list[str]]]:
        return [] if self.bed.cluster.apache else super().checks()

    def check_delivery(self, place: Place, delivery: Delivery, attempt: Attempt) -> None:
        """A new leader's clock may differ, but it keeps a stored lock for at least ten seconds."""
        super().check_delivery(place, delivery, attempt)
        holder = None if self.bed.has_older_release else self.locked.get(place)
        if holder and holder.received < attempt.began and attempt.received < holder.began + 9.9:
            raise Fault(AT % place + " was delivered while a worker had its lock")

    def start_members(self) -> list[Worker]:
        """The group coordinator creates the group's state when the first HTTP worker joins."""
        bed = self.bed
        configure(bed, 1, GROUP, self.group, {"share.auto.offset.reset": "earliest", "share.record.lock.duration.ms": str(LOCK_SECONDS * 1000)})
        found = bed.wait(lambda: topic_id(bed.routes.to(bed.routes.leader(self.topic, 0)), self.topic), "the id of " + self.topic)
        self.partitions = [(found, index) for index in range(self.partition_count)]
        return [*self.workers, ShareWorker(self, "http-kafka")]

    def summary(self) -> dict[str, int]:
        return {**super().summary(), "receipts confirmed": sum(worker.successes for worker in self.workers)}

"""The model of the routes below /queues, with histories of its own: python3 -m tests.histories.model.jobs [FIRST_SEED [COUNT]]

It knows jobs and their states, and nothing of topics or partitions."""
import itertools
import random
import sys
import time
from dataclasses import dataclass, field
from typing import Any

from tests.harness.penstock import wait_for
from tests.harness.queue_client import create_queue
from tests.harness.relaying import HOUR, RelayBroker
from tests.harness.share_client import SETTINGS
from tests.histories.model.logs import require
from tests.histories.model.queues import WEEK_MS

ATTEMPTS, IDS = 2, "abc"
REPEAT_SECONDS = 170  # later in a history, a slow machine could let a key expire during its repeat
hours = itertools.count(1)


@dataclass
class Job:
    body: str
    id: str | None
    key: str | None
    state: str  # scheduled, ready, running, retrying, dead or gone
    hours_left: int = 0  # while it is scheduled or retrying
    attempts: int = 0
    reason: str = ""
    delivery: dict[str, Any] = field(default_factory=dict)


class History:
    def __init__(self, broker: RelayBroker, seed: int) -> None:
        self.broker, self.random, self.path = broker, random.Random(seed), "/queues/q%d" % seed
        self.worker = create_queue(broker, "q%d" % seed, max_attempts=ATTEMPTS, backoff_ms=[HOUR // 2], partitions=self.random.choice((1, 3)))
        self.jobs: list[Job] = []
        self.stale: list[dict[str, Any]] = []
        self.is_paused = False
        self.begun = time.monotonic()
        self.repeatable: list[dict[str, Any]] = []  # the sent jobs whose idempotency keys the queue must still know
        self.has_keys = False  # including those that a new partition has moved

    def having(self, *states: str) -> list[Job]:
        return [job for job in self.jobs if job.state in states]

    def ask(self, method: str, path: str, body: dict[str, Any] | None = None) -> dict[str, Any]:
        status, found = wait_for(lambda: (answer := self.broker.ask(method, self.path + path, body))[0] != 503 and answer, self.path + path, 60)
        require(status in (200, 204), "a request fails", self.path + path, found)
        return found

    def forget_scheduled(self, id: str | None) -> bool:
        named = [job for job in self.having("scheduled") if id is not None and job.id == id]
        for job in named:
            job.state = "gone"
        return bool(named)

    def send(self) -> None:
        sent = []
        for _ in range(self.random.randint(1, 4)):
            delay = self.random.choice((0, 0, 1, 2))
            id, key = self.random.choice([None, *IDS]), self.random.choice([None, "x", "y"])
            job = Job(str(len(self.jobs)), id, key, "scheduled" if delay else "ready", delay)
            self.forget_scheduled(job.id)
            self.jobs.append(job)
            sent.append({"body": job.body, "id": job.id, "key": job.key, "delay_ms": max(delay * HOUR - HOUR // 2, 0),
                         "idempotency_key": self.random.choice([None, job.body, job.body])})
        self.worker.put(*sent)
        self.repeatable += [one for one in sent if one["idempotency_key"]]
        self.has_keys |= bool(self.repeatable)

    def repeat(self) -> None:
        """A repeat changes nothing, whatever has become of the job or of its id. Another job with its key is refused."""
        for sent in self.random.sample(self.repeatable, min(len(self.repeatable), 4)):
            if time.monotonic() - self.begun > REPEAT_SECONDS:
                return
            for job, wanted in ((sent, 200), (sent | {"body": "another"}, 422)):
                status, found = wait_for(lambda job=job: (answer := self.worker.try_put(job))[0] != 503 and answer, "a repeat", 60)
                require(status == wanted, "a job with a known idempotency key gets the wrong status", self.path, job, found)

    def cancel(self) -> None:
        id = self.random.choice(IDS)
        outcome = self.ask("POST", "/cancel", {"ids": [id]})["jobs"][0]["outcome"]
        require(outcome in ("pending", "cancelled" if self.forget_scheduled(id) else "not_delayed"), "a cancellation has the wrong outcome", id, outcome)

    def receive_once(self) -> bool:
        deliveries = self.ask("POST", "/receive", {"limit": 5})["jobs"]
        for delivery in deliveries:
            job = self.jobs[int(delivery["body"])]
            job.attempts += 1
            require(not self.is_paused, "a paused queue delivers a job", self.path, job)
            require((job.state, job.id, job.key, job.attempts) == ("ready", delivery["id"], delivery["key"], delivery["attempt"]),
                    "a worker gets a job that it must not get", self.path, job, delivery)
            job.state, job.delivery = "running", delivery
        self.worker.settle("extend", deliveries, lock_ms=WEEK_MS)
        return not deliveries and (self.is_paused or not self.having("ready"))

    def receive(self) -> None:
        wait_for(self.receive_once, "the ready jobs of " + self.path, 60)

    def finish(self, job: Job) -> None:
        way, job.reason = self.random.choice(["accept", "reject", "back off", "retry", "hand back"]), "failure %d" % len(self.stale)
        action, more, job.state = {"accept": ("accept", {}, "gone"),
                                   "reject": ("reject", {"reason": job.reason}, "dead"),
                                   "back off": ("release", {"reason": job.reason}, "retrying"),
                                   "retry": ("release", {"reason": job.reason, "delay_ms": 0}, "ready"),
                                   "hand back": ("release", {"count_attempt": False}, "ready")}[way]
        self.worker.settle(action, [job.delivery], **more)
        self.stale.append(job.delivery)
        job.attempts -= way == "hand back"
        job.hours_left = 1
        if action == "release" and job.attempts == ATTEMPTS:
            job.state = "dead"

    def work(self) -> None:
        require(self.worker.send("accept", self.stale[-100:])[1]["succeeded"] == 0, "a stale receipt succeeds", self.path)
        for job in self.having("running"):
            if self.random.random() < 0.7:
                self.finish(job)

    def dead_letters(self) -> dict[str, Job]:
        """Returns the jobs by their positions, which it reads in pages."""
        wanted = sorted((job.body, job.id, job.key, job.reason, job.attempts) for job in self.having("dead"))
        wait_for(lambda: wanted == sorted(tuple(one[name] for name in ("body", "id", "key", "worker_reason", "attempts"))
                                          for one in self.ask("GET", "/dead-letters?limit=100")["dead_letters"]), "the dead letters %s" % wanted, 60)
        found: dict[str, Job] = {}
        while page := self.ask("GET", "/dead-letters?limit=2" + ("&after=" + list(found)[-1] if found else ""))["dead_letters"]:
            require(not any(one["position"] in found for one in page), "a page repeats a dead letter", self.path, page)
            found |= {one["position"]: self.jobs[int(one["body"])] for one in page}
        require(len(found) == len(wanted), "the pages lack a dead letter", self.path, found)
        return found

    def redrive(self) -> None:
        letters = self.dead_letters()
        require(self.ask("POST", "/redrive", {})["sent"] == len(letters), "a redrive reports the wrong count", self.path)
        for job in letters.values():
            job.state, job.attempts = "ready", 0

    def choose_dead_letters(self) -> None:
        letters = sorted(self.dead_letters().items(), key=lambda item: item[1].body)
        chosen = {position: job for position, job in letters if self.random.random() < 0.5}
        path, field, state = self.random.choice([("/redrive", "sent", "ready"), ("/discard", "discarded", "gone")])
        if chosen:
            require(self.ask("POST", path, {"positions": list(chosen)})[field] == len(chosen), "the wrong dead letters are taken", self.path, chosen)
        for job in chosen.values():
            job.state, job.attempts = state, 0

    def purge(self) -> None:
        self.ask("POST", "/purge", {})
        for job in self.having("scheduled", "ready", "retrying"):
            job.state = "gone"

    def pause_or_resume(self) -> None:
        self.is_paused = not self.is_paused and self.random.random() < 0.5
        self.ask("POST", "/pause" if self.is_paused else "/resume", {})

    def delete_a_part(self) -> None:
        path = self.random.choice(["/groups/%s", "/topics/%s.dead", "/topics/%s.later"]) % self.worker.group
        require(self.broker.ask("DELETE", path)[0] >= 400, "a part of a queue can be deleted", path)

    def add_partition(self) -> None:
        """The queue refuses while the repeat of a job could go to another partition. Only force may cause that."""
        count = self.ask("GET", "")["rules"]["partitions"] + 1
        status, found = wait_for(lambda: (answer := self.broker.ask("PUT", self.path, {"partitions": count}))[0] != 503 and answer, self.path, 60)
        if status == 200:
            return
        require(status == 422 and "idempotency key" in found["detail"] and self.has_keys, "a partition is refused", self.path, found)
        status, found = self.broker.ask("POST", "/topics/%s/partitions" % self.worker.group, {"count": count, "force": True})
        require(status in (200, 204), "a partition cannot be forced", self.path, found)
        self.repeatable = [one for one in self.repeatable if one["delay_ms"]]

    def are_letters_written(self) -> bool:
        return not any(one["dead_letters_waiting"] for one in self.broker.get("/groups/%s/delivery" % self.worker.group)["partitions"])

    def restart(self) -> None:
        """An hour may pass meanwhile. A dead letter that is being written could be repeated, so the restart waits for it."""
        wait_for(self.are_letters_written, "the dead letters", 60)
        self.require_status()
        self.random.choice([self.broker.kill, self.broker.stop])()
        if self.random.random() < 0.6:
            self.broker.shift_clock(next(hours) * HOUR)
            self.repeatable, self.has_keys = [], False
            for job in self.having("scheduled", "retrying"):
                job.hours_left -= 1
                job.state = job.state if job.hours_left else "ready"
        self.broker.start()

    def require_status(self) -> None:
        wanted = {state: len(self.having(state)) for state in ("ready", "running", "dead")} | {"delayed": len(self.having("scheduled", "retrying"))}
        try:
            wait_for(lambda: wanted.items() <= self.ask("GET", "")["status"].items(), "the status", 60)
        except AssertionError:
            require(False, "the status is wrong", self.ask("GET", ""), "instead of", wanted)

    def run(self) -> int:
        """Returns the number of acknowledgements."""
        weights = {self.send: 8, self.receive: 8, self.work: 10, self.cancel: 2, self.redrive: 2, self.restart: 4, self.add_partition: 1,
                   self.choose_dead_letters: 3, self.purge: 1, self.pause_or_resume: 2, self.delete_a_part: 1, self.repeat: 5}
        for step in [*self.random.choices(list(weights), list(weights.values()), k=50), self.redrive, self.receive]:
            step()
            self.require_status()
        return len(self.stale)


def compare(first_seed: int = 1, count: int = 2) -> None:
    broker = RelayBroker("jobs", [*SETTINGS, "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]).start()
    total = sum(History(broker, seed).run() for seed in range(first_seed, first_seed + count))
    print("%d histories had %d acknowledgements" % (count, total))
    broker.stop()


if __name__ == "__main__":
    compare(*map(int, sys.argv[1:]))

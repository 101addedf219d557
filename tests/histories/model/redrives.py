"""The model of redrives (broker/docs/develop/queues.md), with histories of its own: python3 -m tests.histories.model.redrives [FIRST_SEED [COUNT]]

Three share groups reject records of one topic. The command and the JSON API send them back, between kills of the command and of the broker,
a topic that is created again, and jumps of the clock."""
import itertools
import json
import random
import sys
from collections import Counter
from dataclasses import dataclass

from tests.harness.admin import GROUP, alter, create
from tests.harness.batches import Sent
from tests.harness.penstock import wait_for
from tests.harness.redriving import OFFSET_COMMIT, PRODUCE, HoldingProxy, output_of, start_redrive
from tests.harness.relaying import HOUR, RelayBroker, read, send
from tests.harness.share_client import ACCEPT, REJECT, SETTINGS, Member, initialize, stored, topic_id
from tests.histories.model.logs import header, require

COPIES = {"a": True, "b": False, "c": False}  # by group
PARTITIONS = range(2)


@dataclass(eq=False)
class Job:
    partition: int
    content: Sent
    is_gone: bool = False


@dataclass(eq=False)
class DeadLetter:
    group: str
    job: Job
    is_dealt_with: bool = False


def plan(dead_letters: list[DeadLetter], group: str | None, count: int | None) -> dict[DeadLetter, str]:
    """Returns the dead letters that a run comes to, with their states."""
    earlier, states = [one for one in dead_letters if one.is_dealt_with], {}
    for one in dead_letters:
        if one.is_dealt_with or group not in (None, one.group) or Counter(states.values())["ready"] == count:
            continue
        is_only_copy = COPIES[one.group] and one.job.is_gone
        if any(other.job is one.job and (COPIES[other.group] or not is_only_copy) for other in earlier):
            states[one] = "duplicate"
        else:
            states[one] = "ready" if COPIES[one.group] or not one.job.is_gone else "missing"
        earlier.append(one)
    return states


class History:
    def __init__(self, broker: RelayBroker, proxy: HoldingProxy, seed: int) -> None:
        self.broker, self.proxy, self.random = broker, proxy, random.Random(seed)
        self.client, self.topic, self.numbers = broker.client(120), "jobs%d" % seed, itertools.count()
        self.dead_letters: list[DeadLetter] = []
        self.sent = 0
        create(self.client, "dlq." + self.topic, {"errors.deadletterqueue.group.enable": "true"})
        for group, copies in COPIES.items():
            alter(self.client, GROUP, group, {"errors.deadletterqueue.topic.name": "dlq." + self.topic,
                                              "errors.deadletterqueue.copy.record.enable": str(copies).lower()})
        self.create_topic()

    def create_topic(self) -> None:
        create(self.client, self.topic, partitions=len(PARTITIONS))
        self.id = topic_id(self.client, self.topic)
        self.logs: list[list[Job]] = [[] for _ in PARTITIONS]
        self.finished: Counter[tuple[str, int]] = Counter()
        for group, index in itertools.product(COPIES, PARTITIONS):
            initialize(self.client, group, (self.id, index))

    # ---- steps ----

    def produce(self) -> None:
        index = self.random.choice(PARTITIONS)
        records = [Sent(b"%d" % next(self.numbers), [("own", b"x")], self.random.choice([None, b"k"])) for _ in range(4)]
        send(self.client, self.topic, records, index)
        self.logs[index] += [Job(index, one) for one in records]

    def work(self) -> None:
        group, index = self.random.choice(list(COPIES)), self.random.choice(PARTITIONS)
        if self.finished[group, index] == len(self.logs[index]):
            return
        stored(self.client, group, (self.id, index))  # waits for the coordinator
        member = Member(self.broker.client(120), group, [(self.id, index)])
        kinds = {one.record.offset: self.random.choice([ACCEPT, REJECT]) for one in member.take()}
        assert member.ack(*((offset, offset, kind) for offset, kind in kinds.items())) == 0
        self.finished[group, index] = max(kinds) + 1
        wait_for(lambda: stored(self.client, group, (self.id, index))[0] > max(kinds), "the dead letters", 60)
        member.close()
        for record in read(self.client, "dlq." + self.topic, 0, len(self.dead_letters)):
            self.dead_letters.append(DeadLetter(group, self.logs[index][int(header(record, "__dlq.errors.offset"))]))

    def create_again(self) -> None:
        for job in itertools.chain(*self.logs):
            job.is_gone = True
        assert self.client.delete_topic(self.topic) == 0
        self.create_topic()

    def kill_broker(self) -> None:
        self.broker.kill()
        self.client = self.broker.start(self.broker.port).client(120)

    def pass_a_month(self) -> None:
        self.broker.shift_clock(next(months) * 30 * 24 * HOUR)

    def redrive(self) -> None:
        way = self.random.choice(["command", "api", "killed"])
        group, count = self.random.choice([None, *COPIES]), None if way == "killed" else self.random.choice([None, 1, 3])
        flags = ["--skip-missing", "-J", *(["--share", group] if group else []), *(["-c", str(count)] if count else [])]
        states = plan(self.dead_letters, group, count)
        ready = [one for one, state in states.items() if state == "ready"]
        *listed, _ = map(json.loads, output_of(start_redrive(self.broker.port, self.topic, "--dry-run", *flags)).splitlines())
        require([(self.dead_letters[one["offset"]], one["state"] == "ready") for one in listed] == [(one, one in ready) for one in states],
                "a dry run lists the wrong dead letters", self.topic, listed, states)
        if way == "killed" and ready:
            self.proxy.kill_at(*self.random.choice([(PRODUCE, 1), (OFFSET_COMMIT, 1), (OFFSET_COMMIT, 2)]), self.topic, *flags)
            self.random.choice([self.kill_broker, self.pass_a_month])()
        if way == "api":
            body = {"topic": self.topic, "share_group": group, "count": count, "skip_missing": True}
            result = self.broker.ask("POST", "/topics/dlq.%s/redrive" % self.topic, body)[1]
            require(result.get("sent") == len(ready), "a redrive reports the wrong count", self.topic, result)
        else:
            output_of(start_redrive(self.broker.port, self.topic, *flags))
        for one in states:
            one.is_dealt_with = True
        self.require_sent([one.job for one in ready])

    def require_sent(self, jobs: list[Job]) -> None:
        for index, log in enumerate(self.logs):
            wanted = [job.content for job in jobs if job.partition == index]
            found = [Sent(one.value, one.headers, one.key) for one in read(self.client, self.topic, index, len(log))]
            require(found == wanted, "a redrive sends the wrong records", self.topic, found, "instead of", wanted)
            log += [Job(index, one) for one in wanted]
        self.sent += len(jobs)

    def run(self) -> int:
        """Returns the number of records that were sent back."""
        weights = {self.produce: 8, self.work: 16, self.redrive: 8, self.create_again: 2, self.kill_broker: 1, self.pass_a_month: 1}
        for step in self.random.choices(list(weights), list(weights.values()), k=60):
            step()
        return self.sent


months = itertools.count(1)


def compare(first_seed: int = 1, count: int = 3) -> None:
    proxy = HoldingProxy()
    broker = RelayBroker("redrives", [*SETTINGS, "offsets.topic.num.partitions=1", "log.retention.ms=-1", "offsets.retention.check.interval.ms=20",
                                      "offsets.retention.minutes=10080", "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % proxy.port]).start()
    proxy.target = broker.port
    sent = sum(History(broker, proxy, seed).run() for seed in range(first_seed, first_seed + count))
    print("%d histories sent %d records back" % (count, sent))
    broker.stop()


if __name__ == "__main__":
    compare(*map(int, sys.argv[1:]))

"""The producers, consumers and workers of the installation. They note in the expectation what the broker has acknowledged."""
import itertools
import struct
import zlib

from tests.harness import batches
from tests.harness.client import Client
from tests.harness.groups import by_partition, commit_request
from tests.harness.messages import ask
from tests.harness.penstock import wait_for
from tests.harness.queue_client import QueueClient
from tests.harness.transactions import Producer, patient
from tests.histories.checks import ABORTED, ACKNOWLEDGED, IN_DOUBT, NO_OFFSET, Sent
from tests.histories.operations.contents import DAY_MS, QUEUE, QUEUES, TOPICS, TRANSACTIONAL
from tests.histories.operations.expectation import DELAYED, DUE, FINISHED, Expectation
from tests.histories.operations.installation import PATIENCE_SECONDS, Installation

NUMBERS = itertools.count()
SCHEMA_PREFIX = struct.pack(">bi", 0, 1)
KEYS = [b"customer-%d" % number for number in range(4)]  # of the compacted topic; all other keys are used once


def new_value(kind: str) -> str:
    return "<%s#%d>" % (kind, next(NUMBERS))


def wait_for_producer_id(client: Client) -> tuple[int, int]:
    """A broker that has just started may first have to ask the controller for ids."""
    def attempt() -> tuple[int, int, int]:
        response = ask(client, "InitProducerId", 0, {"transactionalId": None, "transactionTimeoutMs": 60000})
        return response["errorCode"], response["producerId"], response["producerEpoch"]
    return patient(attempt, "a producer id")[1:]


class Applications:
    def __init__(self, site: Installation) -> None:
        self.site, self.expected = site, Expectation()
        self.deleted: set[str] = set()  # the topics that are about to come back, which may move the records that they get meanwhile
        self.producer, self.in_transaction = None, []

    # ---- records ----

    def write(self, topic: str, leaders: list[int], value: bytes | None, key: bytes, tag: bytes = b"urgent") -> bool:
        """Sends one record as an idempotent producer, to the partition of its key. Returns whether it was acknowledged."""
        index = zlib.crc32(key) % len(leaders)
        client, content = self.site.client(leaders[index]), (value, key, (("tag", tag),))
        data = batches.batch_of([batches.Sent(value, content[2], key)], producer=(*wait_for_producer_id(client), 0))
        error, offset = client.produce(topic, data, index)
        sent = Sent(content, NO_OFFSET, IN_DOUBT if error else ACKNOWLEDGED)
        if topic != "delayed":
            self.expected.add((topic, index), sent if error or topic in self.deleted else sent._replace(offset=offset))
        if target := self.expected.setting(topic, "penstock.deliver.to"):
            self.expected.add((target, 0), sent)
        if self.expected.setting("filtered", "penstock.copy.of") == topic and tag == b"urgent":
            self.expected.add(("filtered", index), sent)
        return not error

    def write_to(self, topic: str, leaders: list[int]) -> bool:
        prefix = SCHEMA_PREFIX if topic == "validated" else b""
        keys = [None, *KEYS] if topic == "compacted" else [None] * (2 if topic in ("tagged", "plain") else 1)
        return all([self.write(topic, leaders, prefix + new_value(topic).encode(), key or prefix + b"key-%d" % next(NUMBERS), tag)
                    for key, tag in zip(keys, itertools.cycle((b"urgent", b"normal")))])

    def write_everywhere(self) -> list[str]:
        """Returns the topics that have refused a record. Nobody knows where a record goes while its topic's links are deleted."""
        unlinked = {"tagged", "delayed"} if self.deleted & {"filtered", "delayed"} else set()
        return [topic for topic, leaders in self.site.leaders().items()
                if topic in TOPICS and TOPICS[topic].is_written and topic not in unlinked and not self.write_to(topic, leaders)]

    def delete_keys(self, topic: str) -> None:
        leaders = self.site.leaders()[topic]
        contents = sorted((content for place, content in self.expected.records() if place[0] == topic and content[0]), key=lambda one: one[1])
        deleted = {content[1] for _, content in self.expected.records() if content[0] is None}
        for value, key, _ in contents:
            if key not in KEYS and key not in deleted:
                assert self.write(topic, leaders, None, key), "%s has refused a tombstone" % topic
                self.expected.destroyed.add(value)

    def commit(self, group: str, *topics: str) -> None:
        """The group has read all but the last record."""
        offsets = {place: max(0, *(one.offset for one in sent.values())) for place, sent in self.expected.sent.items()
                   if sent and place[0] in topics and place[0] not in self.deleted}
        note = "note %d" % next(NUMBERS)
        response = ask(self.site.coordinator(group), "OffsetCommit", 8, commit_request(group, offsets, note) | {"generationIdOrMemberEpoch": -1})
        self.expected.facts |= {"commit %s %s %d" % (group, *place): (offsets[place], note)
                                for place, part in by_partition(response).items() if not part["errorCode"]}

    def create_missing(self) -> None:
        """A producer creates its topic with the broker's defaults, and a worker repeats the creation of its queue."""
        missing = [name for name, topic in TOPICS.items() if topic.is_written and name in self.deleted]
        ask(self.site.client(), "Metadata", 9, {"topics": [{"name": name} for name in missing], "allowAutoTopicCreation": True})
        if QUEUE in self.deleted and QUEUE not in self.site.leaders():
            self.site.node.ask("PUT", "/queues/" + QUEUE, QUEUES[QUEUE])

    # ---- transactions ----

    def begin_transaction(self) -> None:
        leaders = self.site.leaders()
        if self.producer or self.deleted.intersection(TRANSACTIONAL):
            return
        self.producer = Producer(self.site.coordinator("transfers", True), "transfers", timeout_ms=900000)
        for topic in TRANSACTIONAL:
            self.producer.client = self.site.client(leaders[topic][0])
            record = batches.Sent(new_value(topic).encode(), (), b"key-%d" % next(NUMBERS))
            error, offset = patient(lambda topic=topic, record=record: self.producer.send(topic, [record], build=batches.batch_of), "a write")
            content = record.value, record.key, ()
            self.expected.add((topic, 0), Sent(content, offset, ABORTED, is_excused=bool(error)))
            assert not error, "%s has refused a transaction's record with error %d" % (topic, error)
            self.in_transaction.append(((topic, 0), content))

    def end_transaction(self, commit: bool = True) -> None:
        """If the broker refuses the commit, the records must stay hidden."""
        def end() -> tuple[int]:
            self.producer.client = self.site.coordinator("transfers", True)
            return (self.producer.end(commit),)

        if self.producer and patient(end, "the end of a transaction") == (0,) and commit:
            self.expected.amend(self.in_transaction, outcome=ACKNOWLEDGED)
        self.producer, self.in_transaction = None, []

    # ---- jobs ----

    @property
    def queue(self) -> QueueClient:
        return QueueClient(self.site.node, QUEUE, QUEUE)

    def send_jobs(self, state: str, count: int = 1, kind: str = "") -> list[str]:
        bodies = [new_value((kind or state) + "-job") for _ in range(count)]
        self.expected.jobs |= dict.fromkeys(bodies, IN_DOUBT)
        status, found = self.queue.try_put(*({"body": body} | ({"id": body, "delay_ms": DAY_MS} if state == DELAYED else {}) for body in bodies))
        if status == 200 and not found["failed"]:
            self.expected.jobs |= dict.fromkeys(bodies, state)
        return bodies

    def take_new_jobs(self, kind: str, count: int = 1) -> list[dict]:
        bodies, jobs = self.send_jobs(DUE, count, kind), self.queue.take(count)
        assert [job["body"] for job in jobs] == bodies, (jobs, bodies)
        return jobs

    def finish_jobs(self) -> list[str]:
        """Accepts every job that is due, and returns their bodies. A worker whose lock is lost gets its job again."""
        bodies = [job["body"] for job in self.expected.running if self.queue.send("accept", [job])[1].get("succeeded")]
        self.expected.running = []

        def is_empty() -> bool:
            while jobs := self.queue.receive():
                self.queue.settle("accept", jobs)
                bodies.extend(job["body"] for job in jobs)
            counts = self.site.node.get("/queues/" + QUEUE)["status"]
            return counts["ready"] == counts["running"] == 0
        wait_for(is_empty, "the end of the queue", PATIENCE_SECONDS)
        return bodies

    def fill_queue(self) -> None:
        """Gives a queue without due jobs a job in each state. The finished one comes after a running one, and the dead one before the others."""
        self.queue.settle("reject", rejected := self.take_new_jobs("dead", 3))
        self.expected.running = self.take_new_jobs("running")
        self.queue.settle("accept", finished := self.take_new_jobs(FINISHED))
        self.queue.settle("release", self.take_new_jobs("retried"))
        self.expected.jobs |= {job["body"]: FINISHED for job in rejected + finished}
        self.expected.dead |= {job["body"] for job in rejected}
        self.send_jobs(DUE, 2)
        self.send_jobs(DELAYED)
        (cancelled,) = self.send_jobs(DELAYED, kind="cancelled")
        assert (answer := self.site.node.ask("POST", "/queues/%s/cancel" % QUEUE, {"ids": [cancelled]}))[0] == 200, answer
        self.expected.jobs[cancelled] = FINISHED
        self.move_dead_letter("redrive", rejected[1]["body"], DUE)
        self.move_dead_letter("discard", rejected[2]["body"], FINISHED)

    def move_dead_letter(self, action: str, body: str, state: str) -> None:
        """If the broker refuses to list the dead letters, the next picture shows that."""
        def positions() -> list[str | None]:
            status, found = self.site.node.ask("GET", "/queues/%s/dead-letters?limit=100" % QUEUE)
            return [one["position"] for one in found["dead_letters"] if one["body"] == body] if status == 200 else [None]

        if position := wait_for(positions, "a dead letter", PATIENCE_SECONDS)[0]:
            assert (answer := self.site.node.ask("POST", "/queues/%s/%s" % (QUEUE, action), {"positions": [position]}))[0] == 200, answer
            self.expected.jobs[body] = state
            self.expected.dead.remove(body)

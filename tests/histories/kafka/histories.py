"""Generates histories. A step is [name of a function, its arguments], and any sublist of a history is a history too."""
import random

from tests.harness.admin import APPEND, DELETE, SET
from tests.harness.share_client import ACCEPT, REJECT, RELEASE, RENEW
from tests.histories.kafka.reading import EARLIEST, LATEST, MAX_TIMESTAMP

SUBTRACT = 3
TOPIC_SETTINGS = {"message.timestamp.type": ["LogAppendTime", "CreateTime", "never"], "compression.type": ["gzip", "uncompressed", "producer"],
                  "max.message.bytes": ["100", "100000", "-1"], "min.insync.replicas": ["1", "2", "0"], "retention.ms": ["-1", "soon"],
                  "message.timestamp.before.max.ms": ["1000", "86400000"], "flush.messages": ["1", "3"]}
SHARE_SETTINGS = {"share.isolation.level": ["read_committed", "read_uncommitted", "all"], "share.delivery.count.limit": ["2", "3", "99"],
                  "share.renew.acknowledge.enable": ["true", "false"]}


class Generator:
    """Each history uses only some features, so that its steps meet each other often."""

    def __init__(self, seed):
        self.random, self.steps = random.Random(seed), []
        self.topics = self.pick("a", "a", "aab")
        self.producers = self.random.sample(["plain", "idempotent", "txn1", "txn2", "txn2b"], self.pick(1, 2, 3))
        self.transactional = [name for name in self.producers if name.startswith("txn")]
        self.group = self.pick("simple", "classic", "consumer", "share")
        self.weights = {self.produce: 8, self.read: 4}
        for feature, weight in ((self.retry, 3), (self.restart_producer, 1), (self.change_topic, 1.5), (self.configure, 1),
                                (self.delete_records, 1), (self.compact, 0.7), (self.offsets, 0 if self.group == "share" else 6)):
            self.weights[feature] = weight * self.chance(0.65)
        self.weights[self.transaction] = 5 * bool(self.transactional)
        self.weights[{"simple": self.offsets, "classic": self.classic, "consumer": self.consumer, "share": self.share}[self.group]] = 10

    def pick(self, *choices):
        return self.random.choice(choices)

    def chance(self, probability):
        return self.random.random() < probability

    def add(self, step, **arguments):
        self.steps.append([step, arguments])

    def topic(self):
        return self.pick(*self.topics)

    def partition(self):
        return self.random.choices((0, 1, 2), (16, 4, 1))[0]

    def place(self):
        return {"topic": self.topic(), "partition": self.partition()}

    def offset(self):
        return self.random.randrange(2 + len(self.steps) // 2)

    def member(self):
        return self.pick("m1", "m1", "m2", "static")

    def stale(self):
        return {"stale": True} if self.chance(0.12) else {}

    def write(self):
        write = {"partition": self.partition(), "keys": "".join(self.random.choices("wxyzwxyzXY-", k=self.pick(1, 1, 2, 4))),
                 "time": self.random.randrange(1000)}
        if self.chance(0.2):
            write["gzip"] = True
        if self.chance(0.07):
            write["flaw"] = self.pick("gap", "stale", "outside", "crc")
        return write

    def produce(self):
        producer, topic = self.pick(*self.producers), self.topic()
        writes = [self.write() for _ in range(self.pick(1, 1, 2, 3, 5))]
        if producer == "txn1" and self.chance(0.9):
            self.add("add_to_transaction", producer=producer, topic=topic, partitions=sorted({one["partition"] for one in writes}), **self.stale())
        versions = {"txn1": (7, 9, 11), "txn2": (12, 13)}.get(producer[:4], (3, 8, 12, 13))
        self.add("produce", producer=producer, topic=topic, version=self.pick(*versions), writes=writes)

    def retry(self):
        self.add("retry", producer=self.pick(*self.producers), count=self.pick(1, 1, 2, 5, 8))

    def restart_producer(self):
        producer = self.pick(*self.producers)
        if producer == "idempotent" and self.chance(0.5):
            self.add("bump_epoch", producer=producer)
        elif producer != "plain":
            self.add("init_producer", producer=producer, resume=self.chance(0.4), **self.stale())

    def transaction(self):
        if self.chance(0.15):
            self.add("describe_transaction", producer=self.pick(*self.transactional))
        else:
            self.add("end_transaction", producer=self.pick(*self.transactional), commit=self.chance(0.6), **self.stale())

    def end_transactions(self):
        for producer in self.transactional:
            self.add("end_transaction", producer=producer, commit=self.chance(0.6))

    def read(self):
        match self.pick("fetch", "fetch", "fetch", "list", "list", "newest", "producers", "metadata"):
            case "fetch":
                self.add("fetch", **self.place(), offset=self.offset(), isolation=self.pick(0, 1), version=self.pick(4, 11, 12, 17),
                         max_bytes=self.pick(1, 300, 1 << 20, 1 << 20))
            case "list":
                self.add("list_offsets", **self.place(), time=self.pick(LATEST, EARLIEST, *self.random.sample(range(1100), 2)),
                         isolation=self.pick(0, 1), version=self.pick(2, 5, 9))
            case "newest":
                self.add("list_offsets", **self.place(), time=MAX_TIMESTAMP)
            case "producers":
                self.add("describe_producers", **self.place())
            case "metadata":
                self.add("metadata", topic=self.topic(), version=self.pick(4, 12))

    def create_topic(self, topic):
        names = ["message.timestamp.type", "compression.type"]
        configs = {name: self.pick(*TOPIC_SETTINGS[name][:2]) for name in names if self.chance(0.15)}
        self.add("create_topic", topic=topic, partitions=self.pick(1, 2, 2), configs=configs)

    def change_topic(self):
        topic = self.topic()
        if self.chance(0.3):
            self.add("add_partitions", topic=topic, count=self.pick(2, 3))
            return
        if self.chance(0.9):
            self.add("delete_topic", topic=topic, by_id=self.chance(0.5))
            self.random_steps(self.pick(0, 0, 1, 3))
        self.create_topic(topic)

    def configure(self):
        name, settings = ("share", SHARE_SETTINGS) if self.group == "share" and self.chance(0.5) else (self.topic(), TOPIC_SETTINGS)
        changes = []
        for key in self.random.sample(sorted(settings), self.pick(1, 1, 2)):
            operation = self.random.choices((SET, DELETE, APPEND, SUBTRACT), (20, 6, 1, 1))[0]
            changes.append([key, operation, None if operation == DELETE else self.pick(*settings[key])])
        self.add("configure", name=name, changes=changes)

    def delete_records(self):
        self.add("delete_records", **self.place(), offset=-1 if self.chance(0.2) else self.offset())

    def compact(self):
        self.end_transactions()
        self.add("compact", topic=self.topic())

    def offsets(self):
        group, member = self.group, self.pick(None, self.member(), self.member())
        match self.pick(*["commit", "in transaction", "fetch"] * 3, "delete", "delete group", "describe"):
            case "in transaction" if self.transactional:
                self.add("commit_in_transaction", producer=self.pick(*self.transactional), group=group, member=member, **self.place(),
                         offset=len(self.steps), add=self.chance(0.9), **self.stale())
            case "commit" | "in transaction":
                self.add("commit", group=group, member=member, **self.place(), offset=len(self.steps), version=self.pick(2, 8, 9, 10, 10),
                         first_id=self.chance(0.4), **self.stale())
            case "fetch":
                self.add("fetch_offsets", group=group, topic=self.pick(None, self.topic()), stable=self.chance(0.5), version=self.pick(5, 7, 9, 10, 10),
                         first_id=self.chance(0.4))
            case "delete":
                self.add("delete_offset", group=group, **self.place())
            case "delete group":
                self.add("delete_group", group=group)
            case "describe":
                self.add("describe_group", group=group)

    def classic(self):
        match self.pick("join", "join", "heartbeat", "leave", "describe"):
            case "join":
                self.add("join", member=self.member(), topics=self.pick("a", "b", "ab"), restarted=self.chance(0.5))
                if self.chance(0.8):
                    self.add("sync")
            case "heartbeat":
                self.add("heartbeat", member=self.member(), **self.stale())
            case "leave":
                self.add("leave", member=self.member())
            case "describe":
                self.add("describe_group", group="classic")

    def consumer(self):
        if self.chance(0.15):
            self.add("describe_group", group="consumer")
        elif self.chance(0.2):
            self.add("consumer_heartbeat", member=self.member(), epoch=self.pick(0, -1, -1, -2))
        else:
            self.add("consumer_heartbeat", member=self.member(), topics=self.pick(None, None, None, "a", "b", "ab"), **self.stale())

    def share_fetch(self, member, partition):
        self.add("share_fetch", member=member, partition=partition, most=self.pick(3, 500, 500), strict=self.chance(0.3))

    def share(self):
        member = self.pick("m1", "m1", "m2")
        match self.pick(*["fetch", "acknowledge"] * 4, "any offset", "share_join", "share_close", "offsets", "administer"):
            case "fetch":
                self.share_fetch(member, self.partition())
            case "acknowledge":
                types = self.random.choices((ACCEPT, RELEASE, REJECT, RENEW, None), (8, 8, 2, 1, 2), k=self.pick(1, 3, 8))
                self.add("share_acknowledge", member=member, types=types)
            case "any offset":
                self.add("share_acknowledge", member=member, types=[ACCEPT], offset=self.offset())
            case "offsets":
                self.add("share_offsets")
            case "administer":
                if self.chance(0.8):
                    self.add("share_leave")
                reset = ["share_reset", {"partition": self.partition(), "offset": self.offset()}]
                self.steps.append(self.pick(reset, reset, ["share_delete_offsets", {}], ["delete_group", {"group": "share"}]))
            case step:
                self.add(step, member=member)

    def random_steps(self, count):
        for feature in self.random.choices(list(self.weights), list(self.weights.values()), k=count):
            feature()

    def final_reads(self):
        self.end_transactions()
        for topic in sorted(set(self.topics)):
            self.add("read_topic", topic=topic, isolation=0)
            self.add("read_topic", topic=topic, isolation=1)
        if self.group == "share":
            self.add("share_leave")
            self.share_fetch("m1", 0)
        else:
            self.add("fetch_offsets", group=self.group)


def generate(seed, with_restarts=True, kind=Generator):
    generator = kind(seed)
    for topic in sorted(set(generator.topics)):
        generator.create_topic(topic)
    if generator.group == "share":
        isolation = generator.pick("read_committed", "read_uncommitted")
        generator.add("configure", name="share", changes=[["share.auto.offset.reset", SET, "earliest"], ["share.isolation.level", SET, isolation]])
    restarts = generator.pick([], ["kill"], ["stop"], ["kill", "stop"], ["stop", "kill"])
    for how in [None, *restarts]:
        if how and with_restarts:
            generator.add("restart", how=how)
        generator.random_steps(36 // (len(restarts) + 1))
    generator.final_reads()
    return generator.steps

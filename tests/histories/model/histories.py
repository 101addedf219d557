"""Generates a history from a seed. A step is a method of Comparison with its arguments, and can be stored as JSON.

The generator never sees the broker, so it only guesses which steps make sense. Comparison skips the others."""
import random

from tests.harness.relaying import HOUR
from tests.histories.model.logs import CONDITION
from tests.histories.model.queues import BACKOFF, COPY_RECORD, LETTER_TOPIC, ORDER, WEEK_MS
from tests.histories.model.reference import COPY_OF, DELIVER_TO

# Records move only towards the end of this list.
TOPICS = ["feed", "later", "sooner", "main", "copy", "subset", "dlq.all"]
TARGETS = {"later": ["sooner", "main", "main"], "sooner": ["main"]}
SOURCES = {"sooner": ["feed"], "copy": ["main", "main", "main", "later"], "subset": ["copy", "main"]}
LAYOUTS = [["later", "main"], ["later", "main"], ["main", "copy"], ["main", "copy", "subset"], ["main", "dlq.all"], ["main", "dlq.all"],
           ["later", "sooner", "main"], ["feed", "sooner", "main"], ["later", "main", "copy", "dlq.all"], TOPICS]
KEYS = ["k1", "k1", "k2", "k2", "k12", "", None]
TAGS = ["a", "a", "b", "c", "ab", "", None]
FILTERS = ["tag:a", "tag:a|b", CONDITION, None]
INDEXES = ["key", "key,header:tag", "key,header:tag", "header:tag,header:penstock-origin", None]
WEIGHTS = {"produce": 10, "transaction": 4, "end": 3, "cancel": 5, "clock": 3, "configure": 4, "restart": 2, "recreate": 1, "grow": 1,
           "delete_records": 1, "compact": 1, "work": 6, "configure_group": 2, "lookup": 3, "search": 2, "mistake": 0.5, "stalled_cancel": 1,
           "pause": 2, "list_scheduled": 2}
TIER_WEIGHTS = {"offload": 8, "store_errors": 2, "find_time": 2}
TIERED = {"remote.storage.enable": "true", "local.retention.bytes": "1", "segment.ms": "1"}

Step = dict


def half_past(hours: int) -> str:
    return str(hours * HOUR + HOUR // 2)


class Generator:
    def __init__(self, seed: int, is_tiered: bool, is_limited: bool) -> None:
        self.is_tiered, self.is_limited = is_tiered, is_limited
        self.random = random.Random(seed)
        self.pick, self.steps = self.random.choice, []
        self.names = self.pick(LAYOUTS)
        self.settings: dict[str, dict] = {}  # of the topics that exist
        self.counts: dict[str, int] = {}
        self.groups: dict[str, str] = {}
        self.scheduled: list[dict] = []  # the records that were sent to delay topics
        self.last_id = 0
        self.uses_ttl = self.chance(0.35)

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability

    def add(self, do: str, **arguments: object) -> None:
        self.steps.append({"do": do, **{name: value for name, value in arguments.items() if value is not None}})

    def topic(self) -> str:
        """Prefers the topics from which records move on."""
        names = [name for name in self.names if name != "dlq.all"]
        return self.pick(names[:1] * 2 + names)

    def features(self, name: str) -> dict[str, str | None]:
        """Returns a value for each setting that may change at any time."""
        found = {"penstock.index": self.pick(INDEXES)}
        if self.uses_ttl and name != "dlq.all":
            found["penstock.ttl.ms"] = self.pick([half_past(0), half_past(1), half_past(2), None])
        if targets := [one for one in TARGETS.get(name, []) if one in self.names]:
            found |= {DELIVER_TO: self.pick(targets), "penstock.deliver.delay.ms": self.pick([None, None, half_past(0), half_past(1)])}
        if sources := [one for one in SOURCES.get(name, []) if one in self.names]:
            found |= {COPY_OF: self.pick(sources), "penstock.copy.filter": self.pick(FILTERS)}
        return found

    def create(self, name: str) -> None:
        settings = {key: value for key, value in self.features(name).items() if value is not None and self.chance(0.8)}
        for probability, key, value in [(0.5, "segment.ms", "1"), (0.15, "message.timestamp.type", "LogAppendTime"),
                                        (0.3, "compression.type", self.pick(["uncompressed", "gzip", "snappy", "lz4", "zstd"])),
                                        (0.25 * (name in ("feed", "main", "copy", "subset")), "cleanup.policy", "compact"),
                                        (name == "dlq.all", "errors.deadletterqueue.group.enable", "true")]:
            if self.chance(probability):
                settings[key] = value
        if self.is_limited and self.chance(0.75):
            settings["retention.ms"] = str(WEEK_MS)
        if "cleanup.policy" in settings:
            settings["segment.ms"] = "1"
            settings.pop("penstock.copy.filter", None)
        elif self.is_tiered and name not in TARGETS and self.chance(0.6):
            settings |= TIERED
        links = {key: settings.pop(key) for key in (DELIVER_TO, COPY_OF) if key in settings and settings[key] not in self.settings}
        self.settings[name], self.counts[name] = settings | links, self.pick([1, 1, 1, 2, 3])
        self.add("create", topic=name, partitions=self.counts[name], settings=settings)

    def record(self, topic: str) -> dict:
        self.last_id += 1
        record = {"id": self.last_id, "key": self.pick(KEYS if self.chance(0.3) else KEYS[:-1]),
                  "tags": [self.pick(TAGS) for _ in range(self.pick([0, 1, 1, 1, 2]))]}
        if self.chance(0.08):
            record["tombstone"] = True
        if self.chance(0.2) and "dlq.all" in self.names:
            record["ttl"] = self.pick([0, 1])
        if topic in ("feed", "later", "sooner") and self.chance(0.7):
            record[self.pick(["delay", "due"])] = self.pick([0, 0, 1, 2])
            if "due" in record and self.chance(0.3):
                record["due"] = self.pick([-1, -2])
        if topic in TARGETS:
            if self.chance(0.5):
                record["name"] = self.pick("abcdefgh")
            self.scheduled.append(record)
        return record

    def produce(self, topic: str | None = None, partition: int | None = None, producer: str | None = None) -> None:
        topic = topic or self.topic()
        self.add("produce", topic=topic, partition=self.pick([0, 0, 1, 2]) if partition is None else partition, producer=producer,
                 records=[self.record(topic) for _ in range(self.pick([1, 1, 2, 3, 5]))], gzip=self.chance(0.3) or None,
                 age=self.pick([None, None, None, 1, 3]))

    def cancel(self, producer: str | None = None, among: int = 6) -> None:
        if self.scheduled:
            record = self.pick(self.scheduled[-among:])
            self.add("cancel", id=record["id"], producer=producer, key=self.pick([record["key"], record["key"], None, "k1"]),
                     name=record.get("name") if self.chance(0.7) else None, due=self.pick([None, None, None, -1, 0, 2]),
                     shift=self.pick([None, None, None, 1]))

    def list_scheduled(self) -> None:
        if names := [name for name in self.names if name in TARGETS]:
            self.add("list_scheduled", topic=self.pick(names), partition=self.pick([0, 0, 1]))

    def stalled_cancel(self) -> None:
        if names := [name for name in self.names if name in TARGETS]:
            topic = self.pick(names)
            record = {name: value for name, value in self.record(topic).items() if name != "delay"} | {"due": 0}
            self.add("produce", topic=topic, partition=0, records=[record])
            self.add("cancel", id=record["id"], stalled_hours=1)

    def transaction(self) -> None:
        producer, topic, partition = self.pick("pq"), self.topic(), self.pick([0, 0, 1])
        for _ in range(self.pick([1, 1, 2, 3])):
            before = len(self.scheduled)
            for _ in range(self.pick([1, 1, 2, 3])):
                self.produce(*(topic, partition) if self.chance(0.8) else (None, None), producer if self.chance(0.85) else None)
            if self.chance(0.6):
                self.cancel(self.pick([producer, producer, None]), len(self.scheduled) - before + 1)
            if self.chance(0.75):
                self.end(producer)

    def end(self, producer: str | None = None) -> None:
        self.add("end", producer=producer or self.pick("pq"), commit=self.chance(0.6))

    def clock(self) -> None:
        self.add("clock", hours=self.pick([1, 1, 1, 2, -1]))

    def configure(self) -> None:
        name = self.pick(self.names)
        features = self.features(name)
        links = [key for key in (DELIVER_TO, COPY_OF) if key in features]
        key = self.pick([key for key in links if not self.settings.get(name, {}).get(key)] or list(features))
        value = None if key in links and self.settings.get(name, {}).get(key) and self.chance(0.6) else features[key]
        self.settings.get(name, {})[key] = value
        self.add("configure", topic=name, settings={key: value})

    def pause(self) -> None:
        """Removes a link for some steps, so that the broker continues from what it has stored, and finds a backlog."""
        if links := [(name, key, value) for name, settings in self.settings.items() for key, value in settings.items()
                     if key in (DELIVER_TO, COPY_OF) and value]:
            name, key, other = self.pick(links)
            self.add("configure", topic=name, settings={key: None})
            self.produce(name if key == DELIVER_TO else other, 0)
            self.pick([self.transaction, self.transaction, self.clock, self.cancel, self.compact, self.delete_records])()
            if self.is_tiered:
                self.offload()
            self.add("configure", topic=name, settings={key: other})

    def restart(self) -> None:
        if self.chance(0.5):
            self.pick([self.produce, self.end, self.clock, self.work])()
            self.add("restart", kill=self.chance(0.8), at_once=True)
        else:
            self.add("restart", kill=self.chance(0.5), hours=self.pick([None, None, 1, 2]))

    def recreate(self) -> None:
        name = self.pick(self.names)
        self.add("delete", topic=name)
        self.settings.pop(name, None)
        for _ in range(self.pick([0, 0, 1, 2])):
            self.pick([self.produce, self.clock, self.restart, self.work])()
        self.create(name)

    def grow(self) -> None:
        self.add("grow", topic=self.pick(self.names))

    def delete_records(self) -> None:
        self.add("delete_records", topic=self.pick(self.names), partition=self.pick([0, 0, 1]), percent=self.pick([20, 50, 80, 100]))

    def compact(self) -> None:
        if names := [name for name, settings in self.settings.items() if "cleanup.policy" in settings]:
            self.add("compact", topic=self.pick(names))

    def limit_disk(self) -> None:
        self.add("limit_disk", percent=self.pick([20, 60, 100, 100]))

    def offload(self) -> None:
        if names := [name for name, settings in self.settings.items() if name not in TARGETS and "cleanup.policy" not in settings]:
            self.add("offload", topic=self.pick(names))

    def store_errors(self) -> None:
        self.add("store_errors", percent=self.pick([0, 5, 20]))

    def find_time(self) -> None:
        self.add("find_time", topic=self.topic(), partition=self.pick([0, 0, 1]), percent=self.random.randrange(101))

    def group_features(self) -> dict[str, str | None]:
        return {"penstock.share.filter": self.pick(FILTERS), "penstock.share.expiry.enable": self.pick(["true", "true", "false"]),
                LETTER_TOPIC: "dlq.all"}

    def work(self) -> None:
        if "dlq.all" not in self.names:
            return
        group = self.pick("ggh")
        if group not in self.groups:
            self.groups[group] = self.pick([name for name in self.names if name in ("main", "copy")])
            settings = {key: value for key, value in self.group_features().items() if value is not None and self.chance(0.7)}
            settings |= {key: value for key, value in ((ORDER, "key"), (BACKOFF, str(WEEK_MS))) if self.chance(0.25)}
            self.add("create_group", group=group, topic=self.groups[group], http=group == "h", settings=settings | {
                "share.delivery.count.limit": self.pick("223"), COPY_RECORD: self.pick(["true", "true", "false"]),
                "share.isolation.level": self.pick(["read_committed", "read_committed", "read_uncommitted"])})
        self.add("take", group=group)
        if self.chance(0.3):
            self.pick([self.produce, self.clock, self.compact, self.delete_records, self.configure_group])()
        if self.chance(0.85):
            kinds = [self.pick(["accept", "release", "release", "reject", "keep"]) for _ in range(self.pick([1, 2, 3]))]
            self.add("acknowledge", group=group, kinds=kinds)

    def configure_group(self) -> None:
        if self.groups:
            self.add("configure_group", group=self.pick(list(self.groups)), settings=dict([self.pick(list(self.group_features().items()))]))

    def query(self, **more: object) -> dict:
        query = {"limit": self.pick([1, 3, 500]), "isolation": self.pick([None, None, "read_uncommitted"]),
                 "partition": self.pick([None, None, None, 0]), **more}
        return {name: value for name, value in query.items() if value is not None}

    def lookup(self) -> None:
        wanted = self.pick([{"key": self.pick(KEYS[:-1])}] * 3 + [{"header": "tag", "value": self.pick(TAGS[:-1])}] * 2 +
                           [{"header": "penstock-origin", "value": "%s/0/%d" % (self.names[0], self.random.randrange(4))}])
        self.add("lookup", topic=self.pick(self.names), query=self.query(**wanted), indexed=self.chance(0.3) or None)

    def search(self) -> None:
        digit = self.pick("123")
        filters = [{}, {"key": "k1"}, {"value": digit}, {"value": digit + "}$", "match": "regex"}, {"header": "tag"}, {"header": "tag:a"},
                   {"where": "%s %s %d" % (self.pick(["id", "offset"]), self.pick(["=", "!=", "<", ">="]), self.random.randrange(self.last_id + 1))}]
        self.add("search", topic=self.pick(self.names), query=self.query(**self.pick(filters), **{"from": self.pick(["oldest", "newest"])}))

    def mistake(self) -> None:
        """Adds a request that the broker must refuse."""
        name = self.topic()
        if self.chance(0.5):
            bad = self.pick(["text", "twice", "misspelled", "seconds", "microseconds"])
            self.add("produce", topic=name, partition=0, records=[self.record(name), self.record(name) | {"bad": bad}])
        else:
            self.add("configure", topic=name, settings={self.pick([DELIVER_TO, COPY_OF]): self.pick(["absent", name])})

    def generate(self, length: int) -> list[Step]:
        for name in ["main"] + [one for one in reversed(self.names) if one in TARGETS] + [one for one in self.names if one not in TARGETS]:
            if name not in self.settings:
                self.create(name)
        for name, settings in self.settings.items():  # the links to topics that did not exist yet
            created = next(step["settings"] for step in self.steps if step["topic"] == name)
            if links := {key: value for key, value in settings.items() if key not in created}:
                self.add("configure", topic=name, settings=links)
        if self.is_tiered:
            self.steps.insert(0, {"do": "use_store", "seed": self.random.randrange(1 << 32), "backup": self.chance(0.3)})
        kinds = WEIGHTS | (TIER_WEIGHTS if self.is_tiered else {}) | ({"limit_disk": 4} if self.is_limited else {})
        weights = [weight * self.pick([0.2, 1, 1, 3]) for weight in kinds.values()]  # so that histories differ in their mix
        while len(self.steps) < length:
            getattr(self, self.random.choices(list(kinds), weights)[0])()
        for producer in "pq":
            self.end(producer)
        self.add("restart", kill=self.chance(0.5), hours=4)
        for group in self.groups:
            self.add("take", group=group)
        return self.steps


def generate(seed: int, length: int, is_tiered: bool = False, is_limited: bool = False) -> list[Step]:
    return Generator(seed, is_tiered, is_limited).generate(length)

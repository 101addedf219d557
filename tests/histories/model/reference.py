"""The whole model: topics, the links between them, and share groups."""
from collections import Counter

from tests.harness.batches import Batch, Record, Sent
from tests.histories.model.logs import CANCEL, Clock, Partition, Topic, header, require
from tests.histories.model.queues import LETTER, LETTER_TOPIC, Queue
from tests.histories.model.relays import CANCEL_ID, DELAY, DELIVER_AT, ID, ORIGIN, RESCHEDULE_ID, Copy, Delivery, is_change

INVALID_PARTITIONS, INVALID_CONFIG, INVALID_RECORD = 37, 40, 87
DELIVER_TO, COPY_OF = "penstock.deliver.to", "penstock.copy.of"
REMOTE = "remote.storage.enable"


def partition_of_id(name: bytes, count: int) -> int:
    """Kafka's murmur2, for the one byte that an id has here."""
    (byte,) = name
    value = (0x9747B28C ^ 1 ^ byte) * 0x5BD1E995 % 2**32
    value = (value ^ value >> 13) * 0x5BD1E995 % 2**32
    return (value ^ value >> 15) % 2**31 % count


def may_miss_its_partition(log: Partition, record: Sent) -> bool:
    count = len(log.topic.partitions)
    if record.key is not None or count == 1:
        return False
    name = header(record, ID)
    return partition_of_id(name, count) != log.index if name else bool(header(record, CANCEL_ID) or header(record, RESCHEDULE_ID))


class Model:
    def __init__(self, start_ms: int) -> None:
        self.clock = Clock(start_ms)
        self.topics: dict[str, Topic] = {}
        self.has_store = False
        self.groups: dict[str, dict[str, str]] = {}
        self.deliveries: dict[Partition, Delivery] = {}
        self.copies: dict[tuple[Partition, Partition], Copy] = {}
        self.queues: dict[tuple[str, Partition], Queue] = {}
        self.counts: Counter[str] = Counter()  # of the records that the broker has written

    def linked(self, topic: Topic, setting: str) -> Topic | None:
        return self.topics.get(topic.settings.get(setting))

    def needs_key(self, topic: Topic | None) -> bool:
        """Every topic of a chain of deliveries must accept the record."""
        return topic is not None and (topic.is_compacted or self.needs_key(self.linked(topic, DELIVER_TO)))

    # ---- the error codes of requests ----

    def error_of_settings(self, name: str, changes: dict[str, str | None], settings: dict[str, str]) -> int:
        """`settings` are those that the topic would have."""
        if REMOTE in settings and (not self.has_store or DELIVER_TO in settings):
            return INVALID_CONFIG
        edges = {(other.name, other.settings.get(DELIVER_TO)) for other in self.topics.values() if other.name != name}
        edges |= {(other.settings.get(COPY_OF), other.name) for other in self.topics.values() if other.name != name}
        edges |= {(name, settings.get(DELIVER_TO)), (settings.get(COPY_OF), name)}
        reached = {name}
        for _ in edges:
            reached |= {to for source, to in edges if source in reached and to is not None}
        has_cycle = any(source in reached and to == name for source, to in edges)
        is_missing = any(changes.get(link) is not None and changes[link] not in self.topics for link in (DELIVER_TO, COPY_OF))
        forbids_compaction = DELIVER_TO in settings or {COPY_OF, "penstock.copy.filter"} <= settings.keys()  # each filter tests a header
        return INVALID_CONFIG if has_cycle or is_missing or (forbids_compaction and settings.get("cleanup.policy") == "compact") else 0

    def error_of_growth(self, topic: Topic) -> int:
        source = self.linked(topic, COPY_OF)
        return INVALID_PARTITIONS if source is not None and len(topic.partitions) < len(source.partitions) else 0

    def error_of_produce(self, log: Partition, records: list[Sent]) -> int:
        topic = log.topic
        is_target = any(other.settings.get(DELIVER_TO) == topic.name for other in self.topics.values())
        for record in records:
            schedule = [value for name, value in record.headers if name in (DELAY, DELIVER_AT, CANCEL)]
            if DELIVER_TO in topic.settings and (len(schedule) > 1 or not all(value.isdigit() for value in schedule)):
                return INVALID_RECORD
            if may_miss_its_partition(log, record) if DELIVER_TO in topic.settings else is_target and (schedule or is_change(record)):
                return INVALID_RECORD
            due_ms = int(header(record, DELIVER_AT) or 0)
            if DELIVER_TO in topic.settings and (header(record, "penstock-delay") or 10**9 <= due_ms < 10**11 or due_ms > 10**15):
                return INVALID_RECORD
            if record.key is None and self.needs_key(topic) and (topic.is_compacted or not is_change(record)):
                return INVALID_RECORD
        return 0

    # ---- changes ----

    def delete_topic(self, name: str) -> None:
        for partition in self.topics.pop(name).partitions:
            self.deliveries.pop(partition, None)
        self.queues = {key: queue for key, queue in self.queues.items() if queue.source.topic.name != name}

    def restart(self, was_settled: bool) -> None:
        for queue in self.queues.values():
            queue.restart()
        for copy in self.copies.values() if was_settled else []:
            if len(copy.links) == 1:
                copy.passed.clear()

    def update(self) -> None:
        """Works out what the broker has to do after a change."""
        links = set()
        for topic in self.topics.values():
            target, source = self.linked(topic, DELIVER_TO), self.linked(topic, COPY_OF)
            for partition in topic.partitions:
                partition.seen_expired = min(partition.seen_expired, partition.unexpired_start())
                if DELIVER_TO in topic.settings or partition in self.deliveries:
                    self.deliveries.setdefault(partition, Delivery(partition)).update(
                        target and target.partitions[partition.index % len(target.partitions)], self.needs_key(target))
            links |= {(one, topic.partitions[one.index % len(topic.partitions)]) for one in (source.partitions if source else [])}
        for link in links - self.copies.keys():
            self.copies[link] = Copy(*link)
        for (source, target), other in self.copies.items():
            current = source, target.topic.partitions[source.index % len(target.topic.partitions)]
            if current in links and current[1] is not target:
                self.copies[current].take_over(other)
        for link, copy in self.copies.items():
            copy.update(link in links)

    # ---- what the broker does ----

    def append(self, partition: Partition, batch: Batch) -> None:
        if not partition.append(batch):
            for record in batch.records:
                self.find_cause(partition, batch, record)

    def find_cause(self, partition: Partition, batch: Batch, record: Record) -> None:
        if header(record, LETTER + "group") is not None:
            group, topic, index = (header(record, LETTER + name).decode() for name in ("group", "topic", "partition"))
            queue = next((one for one in self.queues.values() if (one.group, str(one.source)) == (group, topic + "/" + index)), None)
            require(queue is not None and queue.settings.get(LETTER_TOPIC) == partition.topic.name, "a dead letter has no cause", partition, record)
            self.counts["dead letters"] += 1
            return queue.arrive(record)
        source, _, offset = (header(record, ORIGIN) or b"").decode().rpartition("/")
        for copy in reversed(self.copies.values()):  # a topic that was created again comes first
            if copy.target is partition and str(copy.source) == source:
                self.counts["copies"] += 1
                return copy.arrive(batch, record, int(offset))
        delivery = next((one for one in self.deliveries.values() if str(one.source) == source), None)
        require(delivery is not None, "a record has no cause", partition, record)
        self.counts["deliveries"] += 1
        return delivery.arrive(partition, record, int(offset))

    def require_complete(self) -> None:
        """Requires that the broker has done all that it must do."""
        partitions = [partition for topic in self.topics.values() for partition in topic.partitions]
        queues = [queue for queue in self.queues.values() if queue.settings.get(LETTER_TOPIC) in self.topics]
        for one in [*partitions, *self.deliveries.values(), *self.copies.values(), *queues]:
            one.require_complete()

    def note_settled(self) -> None:
        for delivery in self.deliveries.values():
            delivery.settled_end = delivery.source.end
        for copy in self.copies.values():
            copy.note_settled()

    def require_status(self, topic: Topic, status: dict) -> None:
        """Checks the objects `delivery` and `copy` of the JSON API."""
        if DELIVER_TO in topic.settings:
            deliveries, found = [self.deliveries[partition] for partition in topic.partitions], status["delivery"] or {}
            due_times = [one.due_ms(record) for one in deliveries for record in one.waiting.values()]
            optional = sum(len(one.changed_late & one.waiting.keys()) for one in deliveries)
            require(found.get("waiting") in range(len(due_times) - optional, len(due_times) + 1), "the count of waiting records is wrong",
                    topic.name, found, "instead of", len(due_times))
            require(optional or any(one.refused.keys() & one.waiting.keys() for one in deliveries) or
                    found["next_due_ms"] == min(due_times, default=None), "the next due time is wrong", topic.name, found, due_times)
            require(self.linked(topic, DELIVER_TO) or found["problem"], "a missing target is not reported", topic.name, found)
        if COPY_OF in topic.settings:
            source, found = self.linked(topic, COPY_OF), status["copy"] or {}
            require(bool(found.get("problem")) == (source is None), "a filtered topic reports the wrong problem", topic.name, found)
            if source is not None:
                require((found.get("lag"), found.get("partitions")) == (0, len(source.partitions)), "a filtered topic keeps a lag", topic.name, found)

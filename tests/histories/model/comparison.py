"""Performs the steps of a history on a new broker and on the model. A step that makes no sense where it stands is skipped."""
import functools
import os
import shutil
import traceback
from collections import Counter
from pathlib import Path

from tests.harness import share_client
from tests.harness.admin import GROUP, TOPIC, alter, partition_sizes
from tests.harness.batches import GZIP, Sent, batch_of, parse_records
from tests.harness.disk_limit import VALUE, fill, set_limit
from tests.harness.http_workers import HttpWorker
from tests.harness.messages import ask
from tests.harness.relaying import HOUR, RelayBroker, now_ms, scheduled
from tests.harness.share_client import GAP, Member
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, QUICK, listed_offset
from tests.harness.transactions import Producer, patient
from tests.harness.unreliable_store import UnreliableStore, drop_cloud_variables
from tests.harness.waiting import wait_for
from tests.histories.model.disk_limit import accept_start, must_yield
from tests.histories.model.exclusions import EXCLUSIONS
from tests.histories.model.histories import TIERED, Step, half_past
from tests.histories.model.logs import ABORT, CANCEL, COMMIT, RESCHEDULE, Difference, Partition, Topic, header, require
from tests.histories.model.observing import Observer
from tests.histories.model.queries import is_indexed, require_hits
from tests.histories.model.queues import KINDS, WEEK_MS, Queue
from tests.histories.model.receipts import Receipts
from tests.histories.model.reference import COPY_OF, DELIVER_TO, Model
from tests.histories.model.relays import DELAY, DELIVER_AT, ID, is_change

NEVER_MS = 2**31 - 1  # far beyond the hours by which a history moves the clock
SETTINGS = [*share_client.SETTINGS, "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
            "offsets.topic.num.partitions=1",
            "log.retention.ms=-1", "log.cleaner.backoff.ms=20", "log.cleaner.min.cleanable.ratio=0", "log.flush.start.offset.checkpoint.interval.ms=200",
            *("%s=%d" % (name, NEVER_MS) for name in ("transaction.max.timeout.ms", "transactional.id.expiration.ms", "producer.id.expiration.ms",
                                                      "log.cleaner.delete.retention.ms", "log.cleaner.min.compaction.lag.ms"))]
STORE_SETTINGS = [*QUICK, "penstock.tier.chunk.bytes=128", "penstock.tier.cache.bytes=16384",
                  "penstock.tier.request.timeout.ms=500", "penstock.tier.backup.interval.ms=500", "penstock.tier.stop.timeout.ms=1000"]


def encoded(text: str | None) -> bytes | None:
    return None if text is None else text.encode()


class Comparison:
    def __init__(self, name: str, patience_s: float, included: list[str]) -> None:
        self.excluded = EXCLUSIONS.keys() - included
        self.broker = RelayBroker(name, SETTINGS)
        self.model = Model(now_ms())
        self.observer = Observer(self.broker, self.model, patience_s)
        self.producers: dict[str, Producer] = {}
        self.in_transaction: set[str] = set()
        self.group_topics: dict[str, str] = {}
        self.members: dict[str, Member] = {}
        self.receipts: dict[str, Receipts] = {}  # of the groups that have HTTP workers instead
        self.keys: dict[Partition, share_client.Partition] = {}
        self.places: dict[int, tuple[Partition, int]] = {}  # of the produced records, by their id
        self.store: UnreliableStore | None = None
        self.last_ms = 0
        self.counts: Counter[str] = Counter()
        self.position = 0

    def run(self, steps: list[Step]) -> None:
        self.start()
        for self.position, step in enumerate(steps):
            arguments = dict(step)
            if "topic" in step and step["do"] not in ("create", "create_group"):
                arguments["topic"] = self.model.topics.get(step["topic"])
            if arguments.get("topic", "") is not None and getattr(self, arguments.pop("do"))(**arguments) is not False:
                self.counts[step["do"]] += 1
            self.model.update()
            if step["do"] == "restart" or not any(following.get("at_once") for following in steps[self.position + 1:self.position + 2]):
                self.observer.settle(step["do"] == "restart")
        self.observer.settle(True)
        self.broker.stop()
        self.observer.client.close()
        self.counts["faults of the store"] += self.store.injected if self.store else 0

    def close(self, keeps_files: bool) -> None:
        if self.broker.process is not None:
            self.broker.kill()
        if self.store:
            self.store.stop()
        if not keeps_files:
            shutil.rmtree(self.broker.dir, ignore_errors=True)
            for suffix in (".log", ".clock", ".faults"):
                os.remove(self.broker.dir + suffix)

    # ---- the broker and its clock ----

    def start(self) -> None:
        self.client = self.observer.client = self.broker.start().client(120)
        for producer in self.producers.values():
            producer.client = self.client

    def clock(self, hours: int) -> None:
        self.model.clock.hour += hours
        self.broker.shift_clock(self.model.clock.hour * HOUR)

    def restart(self, kill: bool, hours: int = 0, at_once: bool = False) -> None:
        """With `at_once` the broker has no time to finish what the step before has caused. `hours` pass while it is down."""
        for group, receipts in self.receipts.items() if kill else []:
            receipts.extend_all([queue for (name, _), queue in self.model.queues.items() if name == group])
        self.broker.kill() if kill else self.broker.stop()
        self.members.clear()
        self.model.restart(not at_once)
        self.clock(hours)
        self.broker.settings[0] = "penstock.log.append.mode=" + ("write", "mmap")[self.counts["restart"] % 2 == 0]
        self.start()

    # ---- topics ----

    def create(self, topic: str, partitions: int, settings: dict[str, str]) -> bool:
        if topic in self.model.topics:
            return False
        error, expected = self.client.create_topic(topic, partitions, list(settings.items())), self.model.error_of_settings(topic, settings, settings)
        require(error[0] == expected, "CreateTopics has the wrong result", error, "instead of", expected)
        if expected == 0:
            self.model.topics[topic] = Topic(topic, dict(settings), self.model.clock)
            self.add_partitions(self.model.topics[topic], partitions)
        return True

    def add_partitions(self, topic: Topic, count: int) -> None:
        topic.grow(count)
        self.model.update()
        self.observer.until(lambda: self.observer.require_ready(topic))

    def delete(self, topic: Topic) -> None:
        require(self.client.delete_topic(topic.name) == 0, "a topic cannot be deleted")
        self.model.delete_topic(topic.name)
        for producer in self.producers.values():
            producer.sequences = {key: sequence for key, sequence in producer.sequences.items() if key[0] != topic.name}
            producer.added = {key for key in producer.added if key[0] != topic.name}
        for group in [group for group in self.members if self.group_topics[group] == topic.name]:
            self.members.pop(group).close()

    def configure(self, topic: Topic, settings: dict[str, str | None]) -> None:
        changed = {key: value for key, value in (topic.settings | settings).items() if value is not None}
        error, expected = alter(self.client, TOPIC, topic.name, settings), self.model.error_of_settings(topic.name, settings, changed)
        require(error[0] == expected, "IncrementalAlterConfigs has the wrong result", error, "instead of", expected)
        if expected == 0:
            topic.settings = changed

    def grow(self, topic: Topic) -> None:
        count, expected = len(topic.partitions) + 1, self.model.error_of_growth(topic)
        result = ask(self.client, "CreatePartitions", 3, {"timeoutMs": 60000, "topics": [{"name": topic.name, "count": count, "assignments": None}]})
        require(result["results"][0]["errorCode"] == expected, "CreatePartitions has the wrong result", result, "instead of", expected)
        if expected == 0:
            self.add_partitions(topic, count)

    def delete_records(self, topic: Topic, partition: int, percent: int) -> bool:
        log = topic.partitions[partition % len(topic.partitions)]
        records = log.records(False)
        if topic.is_compacted or not records:
            return False
        log.start = records[(len(records) - 1) * percent // 100].offset + 1
        result = ask(self.client, "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [
            {"name": topic.name, "partitions": [{"partitionIndex": log.index, "offset": log.start}]}]})["topics"][0]["partitions"][0]
        require((result["errorCode"], result["lowWatermark"]) == (0, log.start), "DeleteRecords fails", result)
        return True

    def segments(self, log: Partition, suffix: str) -> list[Path]:
        return sorted(Path(self.broker.dir, "%s-%d" % (log.topic.name, log.index)).glob("*" + suffix))

    def compact(self, topic: Topic) -> bool:
        """Lets compaction run until it has removed the superseded records of the closed segments."""
        doomed = {log: log.superseded(int(self.segments(log, ".log")[-1].stem)) for log in topic.partitions if not log.open}
        if not any(doomed.values()):
            return False

        def check() -> None:
            for log, offsets in doomed.items():
                require(all(record.offset not in offsets for record in log.records(False)), "compaction leaves superseded records", log, offsets)

        for log in topic.partitions:
            log.compacted_end = log.end
        self.configure(topic, {"min.compaction.lag.ms": "0"})
        self.observer.until(check, lambda: self.observer.compare_log(topic))
        self.configure(topic, {"min.compaction.lag.ms": None})
        return True

    def limit_disk(self, percent: int) -> None:
        """Sets a disk limit that takes this share of what may go, and removes it again.

        Two topics are outside the model. `ballast` is spared, and fills the smallest limit. `newest` goes last, so at 100 percent the
        broker first deletes all else that it takes to be free."""
        if self.client.create_topic("ballast")[0] == 0:
            self.client.create_topic("newest", configs=[("retention.ms", str(NEVER_MS))])
            fill(self.broker, "ballast", 20, 0)
        fill(self.broker, "newest", 1, now_ms() + self.model.clock.hour * HOUR)
        logs, sizes = [log for topic in self.model.topics.values() for log in topic.partitions], partition_sizes(self.client)
        excess = sum(sizes[log.topic.name, log.index] for log in logs if must_yield(self.model, log)) * percent // 100
        limit = sum(sizes.values()) - excess - (len(VALUE) // 2 if percent == 100 else 0)
        limit += limit // 50  # for the journal, which counts too
        set_limit(self.broker, str(limit))
        wait_for(lambda: sum(partition_sizes(self.client).values()) <= limit, "the records to meet the disk limit", self.observer.patience_s)
        set_limit(self.broker, None)
        self.restart(False)  # which ends a deletion that is still running
        require(listed_offset(self.client, "ballast", EARLIEST) == 0, "the disk limit deletes a spared record", "ballast")
        for log in logs:
            accept_start(self.model, log, listed_offset(self.client, log.topic.name, EARLIEST, log.index))
        self.observer.settle(True)

    # ---- tiered storage, which must change nothing that the model sees ----

    def use_store(self, seed: int, backup: bool) -> None:
        self.store, self.model.has_store = UnreliableStore(seed), True
        drop_cloud_variables(self.broker.environment)
        self.broker.settings += [*self.store.settings(), *STORE_SETTINGS, "penstock.tier.backup=" + str(backup).lower()]
        self.restart(False)

    def store_errors(self, percent: int) -> bool:
        if self.store:
            self.store.error_rate = percent / 100
        return self.model.has_store

    def offload(self, topic: Topic) -> bool:
        """Switches tiering on, and waits until the disk has only the last segment with stable records and those after it."""
        if not self.store or topic.is_compacted or DELIVER_TO in topic.settings:
            return False

        def check() -> None:
            for log in topic.partitions:
                bases = [int(path.stem) for path in self.segments(log, ".log")]
                require(all(base >= min(log.open.values(), default=log.end) for base in bases[1:]), "a segment stays on the disk", log, bases)

        self.configure(topic, TIERED)
        self.observer.until(check)
        for log in topic.partitions:
            local_start = listed_offset(self.client, topic.name, EARLIEST_LOCAL, log.index)
            require(not log.open or local_start <= log.stable_end, "an open transaction has left the disk", log, local_start)
            self.counts["remote offsets"] += local_start - log.start
        self.observer.settle(True)
        return True

    def find_time(self, topic: Topic, partition: int, percent: int) -> bool:
        log = topic.partitions[partition % len(topic.partitions)]
        records = [record for batch in log.batches for record in batch.records if record.offset >= log.start]
        if not records or topic.is_compacted or DELIVER_TO in topic.settings:
            return False
        time_ms = records[(len(records) - 1) * percent // 100].timestamp
        expected = next((0, record.timestamp, record.offset) for record in records if record.timestamp >= time_ms)
        found = []
        self.observer.until(lambda: require(found[-1][0] == 0, "a search by time fails", log, found[-1]),
                            lambda: found.append(self.client.list_offset(topic.name, time_ms, log.index)))
        require(found[-1] == expected, "a search by time has the wrong result", log, time_ms, found[-1], "instead of", expected)
        return True

    # ---- producers ----

    def record(self, id: int, key: str | None, tags: list[str | None], tombstone: bool = False, delay: int | None = None, due: int | None = None,
               ttl: int | None = None, bad: str | None = None, name: str | None = None) -> Sent:
        """`delay`, `due` and `ttl` are in hours, to which half an hour is added. `due` counts from now."""
        this_hour = self.model.clock.start_ms + self.model.clock.hour * HOUR
        times = {DELAY: delay is not None and half_past(delay), DELIVER_AT: due is not None and str(this_hour + int(half_past(due))),
                 "penstock-ttl-ms": ttl is not None and half_past(ttl), ID: name}
        headers = [(name, text) for name, text in times.items() if text] + [("tag", tag) for tag in tags]
        headers += {None: [], "text": [(DELAY, "soon")], "twice": [(DELAY, "1"), (DELIVER_AT, "1")], "misspelled": [("penstock-delay", "1")],
                    "seconds": [(DELIVER_AT, str(this_hour // 1000))], "microseconds": [(DELIVER_AT, str(this_hour * 1000))]}[bad]
        return Sent(None if tombstone else b'{"id":%d}' % id, [(name, encoded(text)) for name, text in headers], encoded(key))

    def send(self, log: Partition, records: list[Sent], producer: str | None, attributes: int = 0, age: int = 0) -> int | None:
        """Returns the first offset, or None if the broker rightly refuses the batch."""
        self.last_ms = max(now_ms(), self.last_ms + 2)  # with segment.ms=1 the batch begins a segment
        timestamp = self.last_ms + (self.model.clock.hour - age) * HOUR
        build = functools.partial(batch_of, timestamp=timestamp)
        if producer is None:
            error, offset = self.client.produce(log.topic.name, build(records, attributes), log.index)
        else:
            if producer not in self.producers:
                self.producers[producer] = Producer(self.client, producer, epochs=producer == "p", timeout_ms=NEVER_MS)
            error, offset = patient(lambda: self.producers[producer].send(log.topic.name, records, log.index, build, attributes), "the batch")
            self.in_transaction |= {producer} if error == 0 else set()
        expected = self.model.error_of_produce(log, records)
        require(error == expected, "Produce has the wrong result", log, records, error, "instead of", expected)
        if error == 0:
            log.acknowledged[offset] = records, timestamp
        return None if error else offset

    def produce(self, topic: Topic, partition: int, records: list[dict], producer: str | None = None, gzip: bool = False, age: int = 0) -> bool:
        if any("bad" in record for record in records) and DELIVER_TO not in topic.settings:
            return False
        log = topic.partitions[partition % len(topic.partitions)]
        offset = self.send(log, [self.record(**record) for record in records], producer, GZIP * gzip, age)
        if offset is not None:
            self.places |= {record["id"]: (log, offset + index) for index, record in enumerate(records)}
        return True

    def cancel(self, id: int, producer: str | None = None, stalled_hours: int = 0, key: str | None = None, name: str | None = None,
               due: int | None = None, shift: int = 0) -> bool:
        """Names the record by its offset, or by `name`. With `due` it reschedules it. `shift` chooses a wrong partition.

        With `stalled_hours` the broker gets no chance to read the cancellation before these hours have passed."""
        log, offset = self.places.get(id, (None, 0))
        if log is None or self.model.topics.get(log.topic.name) is not log.topic:
            return False
        log = log.topic.partitions[(log.index + shift) % len(log.topic.partitions)]
        if stalled_hours:
            self.stall_relay()
            for _ in range(3):  # they cancel nothing, but have to be read first
                self.send(log, [Sent(None, [(CANCEL, b"%d" % NEVER_MS)])], producer)
        verb = (CANCEL if due is None else RESCHEDULE) + ("-id" if name else "")
        self.send(log, [Sent(None, [(verb, encoded(name or str(offset))), *self.record(id, key, [], due=due).headers], encoded(key))], producer)
        if stalled_hours:
            self.observer.read_new_batches()
            self.clock(stalled_hours)
            self.broker.work()
        return True

    def stall_relay(self) -> None:
        """Holds the thread that delivers and copies in a write to a topic outside the model, until broker.work()."""
        self.client.create_topic("stall")
        self.client.create_topic("stalled", configs=[(COPY_OF, "stall")])
        self.broker.fail("pwritev", "/stalled-0/*.log", "HOLD")
        require(self.client.produce("stall", batch_of([Sent(b"", [])], timestamp=0))[0] == 0, "Produce fails")

    def end(self, producer: str, commit: bool) -> bool:
        if producer not in self.in_transaction:
            return False
        self.in_transaction.remove(producer)
        identity = self.producers[producer].id
        error, = patient(lambda: (self.producers[producer].end(commit),), "the end of the transaction")
        require(error == 0, "a transaction cannot be ended", error)
        for log in (log for topic in self.model.topics.values() for log in topic.partitions if identity in log.open):
            log.outcomes[identity] = COMMIT if commit else ABORT
        return True

    # ---- share groups ----

    def create_group(self, group: str, topic: str, settings: dict[str, str], http: bool = False) -> None:
        self.group_topics[group], self.model.groups[group] = topic, {}
        if http:
            self.receipts[group] = Receipts(HttpWorker(self.broker, group, topic))
            self.configure_group(group, {"share.auto.offset.reset": "earliest", "penstock.share.lock.ms": str(WEEK_MS)})
        for key, value in settings.items():
            self.configure_group(group, {key: value})

    def configure_group(self, group: str, settings: dict[str, str | None]) -> bool:
        if group not in self.model.groups or any(value == "dlq.all" and value not in self.model.topics for value in settings.values()):
            return False
        error = alter(self.client, GROUP, group, settings)
        require(error[0] == 0, "a group's settings are refused", error)
        self.model.groups[group].update(settings)
        return True

    def queues(self, group: str) -> dict[share_client.Partition, Queue]:
        """Starts the group at offset 0 of the partitions that are new to it."""
        topic = self.model.topics.get(self.group_topics.get(group))
        for log in topic.partitions if topic else []:
            if (group, log) not in self.model.queues:
                self.keys[log] = share_client.topic_id(self.client, topic.name), log.index
                if group not in self.receipts:
                    share_client.initialize(self.client, group, self.keys[log])
                self.model.queues[group, log] = Queue(group, self.model.groups[group], log)
                self.model.queues[group, log].keeps_locks = group in self.receipts
        return {self.keys[log]: queue for (name, log), queue in self.model.queues.items() if name == group}

    def fetch_once(self, member: Member, queues: dict[share_client.Partition, Queue], errors: list[int]) -> bool:
        """Returns whether the member has acquired anything, and puts the partitions' error codes into `errors`."""
        wait_ms = 200 if any(queue.awaited() for queue in queues.values()) else 0
        parts = member.send("ShareFetch", dict.fromkeys(queues, []), maxWaitMs=wait_ms, minBytes=1, maxBytes=50 << 20, maxRecords=500, batchSize=500)
        require(member.error == 0, "ShareFetch fails", member.response)
        errors[:] = [part["errorCode"] for part in parts.values() if part["errorCode"]]
        for key, part in parts.items():
            records = {record.offset: record for record in parse_records(part["records"] or b"")[0]}
            acquired = {offset: one["deliveryCount"] for one in part["acquiredRecords"] for offset in range(one["firstOffset"], one["lastOffset"] + 1)}
            for offset in sorted(acquired.keys() & records.keys()):
                queues[key].receive(records[offset], acquired[offset])
            if gaps := sorted(acquired.keys() - records.keys()):
                require(member.ack(*((gap, gap, GAP) for gap in gaps), partition=key) == 0, "ShareAcknowledge fails", member.response)
        return any(part["acquiredRecords"] for part in parts.values())

    def take(self, group: str) -> bool:
        """Fetches all that the group can get, and holds it."""
        if not (queues := self.queues(group)):
            return False
        if group not in self.members and group not in self.receipts:
            self.members[group] = Member(self.broker.client(120), group, [], "member-%d" % self.position)
        errors = []

        def fetch() -> None:
            while group in self.receipts and self.receipts[group].receive(list(queues.values())):
                pass
            while group in self.members and self.fetch_once(self.members[group], queues, errors):  # a response ends with its segment
                pass

        def check() -> None:
            require(not errors, "ShareFetch fails", errors)
            for queue in queues.values():
                queue.require_received()
            self.model.require_complete()

        for queue in queues.values():
            queue.begin_fetching()
        self.observer.until(check, fetch)
        self.observer.until(check, fetch)  # once more, for a record that the group must not get
        return True

    def acknowledge_receipts(self, group: str, kinds: list[str]) -> bool:
        queues = list(self.queues(group).values())
        self.receipts[group].require_stale_refused(queues)
        for queue in queues:
            held = sorted(offset for offset in queue.held if offset >= queue.source.start)
            for offset, kind in zip(held, kinds * len(held), strict=False):
                self.receipts[group].acknowledge(queue, offset, kind)
        return True

    def acknowledge(self, group: str, kinds: list[str]) -> bool:
        """Applies the kinds in turn to the records that the member holds."""
        if group in self.receipts:
            return self.acknowledge_receipts(group, kinds)
        if group not in self.members:
            return False
        for key, queue in self.queues(group).items():
            held = sorted(offset for offset in queue.held if offset >= queue.source.start)
            acks = [(offset, offset, KINDS[kind]) for offset, kind in zip(held, kinds * len(held)) if kind in KINDS]
            require(not acks or self.members[group].ack(*acks, partition=key) == 0, "ShareAcknowledge fails", acks, self.members[group].response)
            for offset, _, kind in acks:
                queue.acknowledge(offset, kind)
        return True

    # ---- lookup and search ----

    def lookup(self, topic: Topic, query: dict, indexed: bool = False) -> None:
        """With `indexed` it first waits for an index file. Without one the broker scans the records."""
        def check() -> None:
            for log in topic.partitions:
                require(not log.records(True) or self.segments(log, ".keyindex"), "a log gets no index", log)

        if indexed and is_indexed(topic, query):
            self.observer.until(check)
        hits = self.observer.look_up(topic.name, query)
        require((hits is not None) == is_indexed(topic, query), "a lookup does not follow penstock.index", query, topic.settings, hits)
        if hits is not None:
            require_hits(topic, query, hits, True)
            self.counts["hits"] += len(hits)

    def list_scheduled(self, topic: Topic, partition: int) -> bool:
        """Compares the list of waiting records, and the state of each record by its offset and by its id."""
        log = topic.partitions[partition % len(topic.partitions)]
        if DELIVER_TO not in topic.settings or log.open:  # behind an open transaction, each request would wait for seconds
            return False

        def check() -> None:
            delivery, records = self.model.deliveries[log], [record for record in log.records(True) if not is_change(record)]
            found = {one["offset"]: one["due_ms"] for one in scheduled(self.broker, topic.name, partition=log.index, limit=3)}
            expected = {offset: delivery.due_ms(record) for offset, record in delivery.waiting.items()}
            require({offset for offset, _ in found.items() ^ expected.items()} <= delivery.changed_late, "the list is wrong", log, found, expected)
            queries = {("offset", record.offset): record.offset for record in records[-10:]}
            queries |= {("id", header(record, ID)): record.offset for record in records if header(record, ID)}
            for (field, value), offset in queries.items():
                shown = [(one["offset"], one["state"]) for one in scheduled(self.broker, topic.name, partition=log.index, **{field: value})]
                require(shown in [[(offset, state)] for state in delivery.states(offset)], "a record has the wrong state", log, value, shown)

        self.observer.until(check)
        return True

    def search(self, topic: Topic, query: dict) -> None:
        hits = self.observer.search(topic.name, query)
        require_hits(topic, query, hits, False)
        self.counts["hits"] += len(hits)


def compare(name: str, steps: list[Step], patience_s: float, included: list[str], keeps_files: bool = False) -> tuple[Difference | None, int, Counter]:
    """Returns the first difference, the position of its step, and counts of what has happened."""
    comparison = Comparison(name, patience_s, included)
    try:
        comparison.run(steps)
        return None, len(steps), comparison.counts + comparison.model.counts
    except Difference as difference:
        return difference, comparison.position, comparison.counts
    except Exception as error:  # the broker has crashed, or has sent something that the model cannot read
        return Difference(type(error).__name__, traceback.format_exc() + comparison.broker.text()[-3000:]), comparison.position, comparison.counts
    finally:
        comparison.close(keeps_files)

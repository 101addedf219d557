"""Reads a broker's logs, status and query results, and gives them to the model."""
import base64
import time
from collections.abc import Callable
from urllib.parse import urlencode

from tests.harness.batches import CONTROL, Batch, Record, split_batches
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.relaying import RelayBroker
from tests.harness.transactions import TRANSACTIONAL
from tests.histories.model.histories import TOPICS
from tests.histories.model.logs import Difference, Partition, Topic, require
from tests.histories.model.queries import Hit
from tests.histories.model.reference import COPY_OF, DELIVER_TO, REMOTE, Model

CONSUMER, DEBUGGING_CONSUMER = -1, -2  # replica ids; the TTL does not apply to the second
NOT_READY = (3, 5, 6, 100)  # errors of a partition that was created a moment ago
STORAGE_ERROR = 56


def bytes_of(field: dict | None) -> bytes | None:
    return None if field is None else field["text"].encode() if "text" in field else base64.b64decode(field["base64"])


def hit_of(found: dict) -> Hit:
    headers = [(one["name"], bytes_of(one["value"])) for one in found["headers"]]
    return found["partition"], Record(found["offset"], found["time_ms"], bytes_of(found["key"]), bytes_of(found["value"]), headers, None), \
        found.get("transaction")


class Observer:
    def __init__(self, broker: RelayBroker, model: Model, patience_s: float) -> None:
        self.broker, self.model, self.patience_s = broker, model, patience_s
        self.client: Client

    def until(self, check: Callable[[], None], act: Callable[[], None] = lambda: None) -> None:
        """Reads the logs until `check` finds no difference. A record that the model does not allow is a difference at once."""
        end, pause_s = time.monotonic() + self.patience_s, 0.001
        while True:
            is_last = time.monotonic() > end
            act()
            self.read_new_batches()
            try:
                return check()
            except Difference:
                if is_last:
                    raise
            time.sleep(pause_s)
            pause_s = min(2 * pause_s, 0.1)

    def fetch(self, partition: Partition, offset: int, replica: int, committed: bool = False) -> dict:
        """While the store fails, a fetch from a tiered topic may be empty or have a storage error."""
        end = time.monotonic() + self.patience_s
        while True:
            part = self.fetch_once(partition, offset, replica, committed)
            is_early = part["errorCode"] == 0 and not part["records"] and offset < part["lastStableOffset" if committed else "highWatermark"]
            if REMOTE not in partition.topic.settings or not (is_early or part["errorCode"] == STORAGE_ERROR) or time.monotonic() > end:
                return part
            time.sleep(0.01)

    def fetch_once(self, partition: Partition, offset: int, replica: int, committed: bool) -> dict:
        return ask(self.client, "Fetch", 12, {"replicaId": replica, "maxBytes": 4 << 20, "isolationLevel": int(committed), "topics": [
            {"topic": partition.topic.name, "partitions": [{"partition": partition.index, "fetchOffset": offset, "partitionMaxBytes": 4 << 20}]}
        ]})["responses"][0]["partitions"][0]

    def require_ready(self, topic: Topic) -> None:
        for partition in topic.partitions:
            require(self.fetch(partition, partition.start, CONSUMER)["errorCode"] == 0, "a partition cannot be read", partition)

    def stored(self, partition: Partition, offset: int) -> list[Batch]:
        batches = []
        while True:
            part = self.fetch(partition, offset, DEBUGGING_CONSUMER)
            if part["errorCode"] in NOT_READY and partition.end == 0:
                return batches
            require(part["errorCode"] == 0, "a partition cannot be read", partition, offset, part["errorCode"])
            require(part["logStartOffset"] == partition.start, "a log has the wrong start", partition, part["logStartOffset"], partition.start)
            found = split_batches(part["records"] or b"")
            batches += found
            if not found or found[-1].end >= part["highWatermark"]:
                return batches
            offset = found[-1].end

    def read_new_batches(self) -> None:
        """Reads targets before their sources, so that the model knows the cause of every record that it gets."""
        topics = [self.model.topics[name] for name in TOPICS if name in self.model.topics]
        new = {partition: self.stored(partition, partition.end) for topic in reversed(topics) for partition in topic.partitions}
        for partition in (partition for topic in topics for partition in topic.partitions if new[partition]):
            for batch in new[partition]:
                self.model.append(partition, batch)
            self.model.update()

    def compare_log(self, topic: Topic) -> None:
        for partition in topic.partitions:
            partition.compare(self.stored(partition, partition.start))
        self.model.update()

    def consume(self, partition: Partition, committed: bool) -> list[Record]:
        """Returns what a consumer gives its application."""
        records, offset = [], partition.start
        while True:
            part = self.fetch(partition, offset, CONSUMER, committed)
            require(part["errorCode"] == 0, "a partition cannot be read", partition, offset, part["errorCode"])
            batches = split_batches(part["records"] or b"")
            if not batches:
                end = part["lastStableOffset" if committed else "highWatermark"]
                require(offset >= end, "a consumer does not reach the end", partition, offset, end)
                return records
            aborted, dropped = {(one["firstOffset"], one["producerId"]) for one in part["abortedTransactions"] or []}, set()
            for batch in batches:
                begun = {one for one in aborted if one[0] < batch.end}
                aborted, dropped = aborted - begun, dropped | {producer for _, producer in begun}
                if batch.attributes & CONTROL:
                    dropped -= {batch.producer} if batch.records and batch.records[0].key == bytes(4) else set()
                elif not (batch.attributes & TRANSACTIONAL and batch.producer in dropped):
                    records += [record for record in batch.records if record.offset >= offset]
            offset = batches[-1].end

    def compare_consumers(self, topic: Topic) -> None:
        if any(partition.compacted_end for partition in topic.partitions):
            self.compare_log(topic)
        for partition in topic.partitions:
            start = partition.unexpired_start()
            for committed in (False, True):
                found, expected = self.consume(partition, committed), partition.records(committed, start)
                require(found == expected, "a consumer gets the wrong records", partition, "committed" * committed, "\nexpected", expected,
                        "\nfound   ", found)
            partition.seen_expired = partition.seen_start = start

    def settle(self, is_thorough: bool = False) -> None:
        """Waits until the broker has done all that it must do."""
        def check() -> None:
            self.model.require_complete()
            for topic in self.model.topics.values():
                if DELIVER_TO in topic.settings or COPY_OF in topic.settings:
                    self.model.require_status(topic, self.broker.get("/topics/" + topic.name))
                if is_thorough:
                    self.compare_log(topic)
                if is_thorough or any(one.seen_start != one.unexpired_start() for one in topic.partitions):
                    self.compare_consumers(topic)

        self.model.update()
        self.until(check)
        self.model.note_settled()

    def look_up(self, topic: str, query: dict) -> list[Hit] | None:
        """Returns the records of all pages, or None if the broker refuses the lookup."""
        hits, page = [], {}
        while len(hits) < 10000:
            status, found = self.broker.ask("GET", "/topics/%s/find?%s" % (topic, urlencode(query | page)))
            if status in (400, 409, 422):
                return None
            require(status == 200 and found["partitions_left_out"] == 0 and len(found["records"]) <= query["limit"], "a lookup fails", query, found)
            hits += map(hit_of, found["records"])
            if found["next"] is None:
                break
            page = {"from": found["next"]}
        return hits

    def search(self, topic: str, query: dict) -> list[Hit]:
        hits, page = [], {}
        while len(hits) < 10000:
            status, lines = self.broker.ask("GET", "/topics/%s/records?%s" % (topic, urlencode(query | page)))
            require(status == 200 and lines[-1]["end"]["reason"] in ("end", "limit"), "a search fails", query | page, lines)
            hits += [hit_of(line["record"]) for line in lines if "record" in line]
            if lines[-1]["end"]["resume"] is None:
                break
            page = {"from": lines[-1]["end"]["resume"]}
        return hits

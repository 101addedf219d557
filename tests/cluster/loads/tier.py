"""Tiered topics and the backup for the chaos run, with an object store that fails at random. Only --tiered or --loads adds this load.

A reader of old offsets gets the right records or an error that it can retry, and is never told to reset its position. In the end every
replica serves every acknowledged record and committed transaction, retention has deleted no more than it may, a new replica copies only
the local tail, and no broker reports a problem with the store."""
import json
import os
import random
import time
from collections.abc import Callable

from tests.cluster import disks
from tests.cluster.readback import check_replicas, check_transactions, check_writer, read_replica
from tests.cluster.routes import RETRIABLE
from tests.cluster.testbed import BROKERS, Testbed
from tests.cluster.workers import Fault, Transactions, Worker, Writer
from tests.harness.admin import TOPIC, alter
from tests.harness.batches import parse_batches
from tests.harness.client import fetch_request, fetch_result
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, listed_offset
from tests.harness.unreliable_store import UnreliableStore, drop_cloud_variables

KEPT, TRANSACTED, EXPIRING = "tiered", "tiered-txn", "tiered-expiring"
PARTITIONS, RETAINED_BYTES = 2, 8000
SETTINGS = ["remote.log.manager.task.interval.ms=500", "penstock.tier.chunk.bytes=1024", "penstock.tier.cache.bytes=65536",
            "penstock.tier.delete.delay.ms=2000", "penstock.tier.request.timeout.ms=2000",
            "penstock.tier.backup=true", "penstock.tier.backup.interval.ms=15000", "penstock.tier.stop.timeout.ms=3000"]
TIERED = {"remote.storage.enable": "true", "segment.ms": "1000", "local.retention.bytes": "1000"}
OUT_OF_RANGE, NOT_AVAILABLE = 1, 78


class Outages(Worker):
    """Changes the store's error rate every few seconds, and leaves it working."""

    def __init__(self, load: "Load") -> None:
        super().__init__(load.bed.cluster, "store-outages", 0.1)
        self.store, self.due = load.store, 0.0

    def turn(self) -> None:
        if time.monotonic() > self.due:
            self.store.error_rate = random.choice([0, 0, 0.1, 0.1, 0.4, 1])
            self.due = time.monotonic() + random.uniform(1, 5)
        self.successes += 1

    def finish(self) -> None:
        self.store.error_rate = 0


class HistoryReader(Worker):
    """Fetches the first offset and then a random one, from the leader or from any replica."""

    def __init__(self, load: "Load", partition: int) -> None:
        super().__init__(load.bed.cluster, "history-reader-%d" % partition, 0.1)
        self.partition = partition

    def fetch(self, node_id: int, offset: int, is_in_range: bool) -> int:
        """Returns the high watermark."""
        part = fetch_result(self.routes.ask(node_id, "Fetch", 12, fetch_request(KEPT, offset, self.partition, 2000, 500)))
        error, place = part["errorCode"], "offset %d at broker %d" % (offset, node_id)
        assert error not in (*RETRIABLE, NOT_AVAILABLE) and (is_in_range or error != OUT_OF_RANGE), "error %d for %s" % (error, place)
        if error or part["logStartOffset"] != 0:
            raise Fault("error %d and log start %d for %s" % (error, part["logStartOffset"], place))
        try:
            found = {at: value for at, _, value in parse_batches(part["records"] or b"")}
        except AssertionError as damage:
            raise Fault("a damaged batch for " + place) from damage
        assert found, "no records for " + place
        if offset not in found or any(value != b"%d-%d" % (self.partition, at) for at, value in found.items()):
            raise Fault("the wrong records for %s: %s" % (place, found))
        return part["highWatermark"]

    def read(self) -> None:
        leader = self.routes.leader(KEPT, self.partition)
        node_id = random.choice([leader, leader, *BROKERS])
        end = self.fetch(node_id, 0, True)
        self.fetch(node_id, random.randrange(end), node_id == leader)  # a follower may have truncated its log meanwhile

    def turn(self) -> None:
        self.persist(self.read)
        self.successes += 1


class Load:
    def __init__(self, bed: Testbed) -> None:
        self.bed, self.store = bed, UnreliableStore()
        drop_cloud_variables(os.environ)
        bed.serves_http = True
        bed.settings += self.store.settings() + SETTINGS
        for controller in bed.cluster.controllers:
            controller.configure(["remote.log.storage.system.enable=true"])
        self.writers = [Writer(bed.cluster, KEPT, partition) for partition in range(PARTITIONS)]
        self.expiring = Writer(bed.cluster, EXPIRING, 0)
        for writer in [*self.writers, self.expiring]:
            writer.name = "writer-%s-%d" % (writer.topic, writer.partition)
        self.transactions = [Transactions(bed.cluster, TRANSACTED, PARTITIONS, number, number % 2 == 0) for number in (20, 21)]
        self.readers = [HistoryReader(self, partition) for partition in range(PARTITIONS)]

    def set_up(self) -> list[Worker]:
        for topic, more in ((KEPT, {}), (TRANSACTED, {}), (EXPIRING, {"retention.bytes": str(RETAINED_BYTES)})):
            self.bed.wait(lambda: self.bed.routes.create_topic(topic, PARTITIONS, 3, TIERED | more) or True, "the topic " + topic)
        return [*self.writers, self.expiring, *self.transactions, *self.readers, Outages(self)]

    def offset(self, topic: str, timestamp: int, partition: int = 0) -> int:
        return listed_offset(self.bed.routes.to(self.bed.routes.leader(topic, partition)), topic, timestamp, partition)

    def check_local_retention(self) -> list[str]:
        for daemon in self.bed.daemons.values():
            for folder in disks.partition_folders(daemon.disks, KEPT):
                segments = disks.segments(folder)
                later_bytes = sum(disks.batch_positions(segment)[-1] for segment in segments[1:])
                assert later_bytes < int(TIERED["local.retention.bytes"]), "%s keeps %d segments" % (folder, len(segments))
        return []

    def check_records(self) -> list[str]:
        routes = self.bed.routes
        found = [violation for writer in self.writers for violation in check_writer(routes, writer)]
        found += check_transactions(routes, self.transactions)
        return found + [violation for topic in (KEPT, TRANSACTED) for violation in check_replicas(routes, topic, PARTITIONS, list(BROKERS))]

    def check_expiry(self) -> list[str]:
        start = self.offset(EXPIRING, EARLIEST)
        data = read_replica(self.bed.routes, self.bed.routes.leader(EXPIRING, 0), EXPIRING, 0, start)
        assert [value for _, _, value in parse_batches(data)] == self.expiring.acknowledged[start:], EXPIRING + " has the wrong records"
        assert len(data) < 3 * RETAINED_BYTES, "%s keeps %d bytes" % (EXPIRING, len(data))
        return ["retention has left only %d bytes of %s" % (len(data), EXPIRING)] if start > 0 and len(data) < RETAINED_BYTES else []

    def check_new_replica(self) -> list[str]:
        """Local retention is off, so that the new replica's disk shows what it has copied. Then it leads, for the checks that follow."""
        bed, daemon = self.bed, self.bed.daemons[BROKERS[-1]]
        bed.make_leader(BROKERS[0])
        assert alter(bed.routes.to(BROKERS[0]), TOPIC, KEPT, {"local.retention.bytes": None})[0] == 0
        local_starts = [self.offset(KEPT, EARLIEST_LOCAL, partition) for partition in range(PARTITIONS)]
        bed.stop(daemon.node_id)
        for topic in (KEPT, TRANSACTED, EXPIRING):
            disks.remove_partitions(daemon.disks, topic)
        bed.start(daemon.node_id)
        bed.wait_until_in_sync()
        bed.make_leader(daemon.node_id)
        copied = {int(folder[-1]): disks.base_offset(disks.segments(folder)[0]) for folder in disks.partition_folders(daemon.disks, KEPT)}
        return ["a new replica of %s-%d begins at offset %d, and the leader's disk at %d" % (KEPT, partition, copied[partition], start)
                for partition, start in enumerate(local_starts) if not 0 < start <= copied[partition]]

    def check_health(self) -> list[str]:
        for node_id in BROKERS:
            problems = self.bed.routes.ask(node_id, "DescribeLogDirs", 4, {"topics": []}).get("storeProblems")
            assert not problems, "broker %d reports %s" % (node_id, problems)
        return []

    def check_sizes(self) -> list[str]:
        """Followers report the leader's figure, and `penstock du` does not count it for each replica."""
        sizes = [daemon.get("/topics/" + KEPT)["remote_bytes"] for daemon in self.bed.daemons.values()]
        sizes.append(json.loads(self.bed.daemons[BROKERS[0]].cli("du", "-J", KEPT)).get("remote_bytes"))
        stored = sum(len(data) for key, data in self.store.objects.copy().items() if "/topics/%s/" % KEPT in key)
        assert len(set(sizes)) == 1 and sizes[0] and sizes[0] < stored, "the store has %d bytes, and the reports are %s" % (stored, sizes)
        return []

    def checks(self) -> list[Callable[[], list[str]]]:
        return [self.check_local_retention, self.check_records, self.check_new_replica, self.check_records, self.check_expiry,
                self.check_health, self.check_sizes]

    def summary(self) -> dict[str, int]:
        return {"tiered records": sum(len(writer.acknowledged) for writer in self.writers),
                "reads of history": sum(reader.successes for reader in self.readers), "faults of the store": self.store.injected}

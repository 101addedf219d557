"""The disks of a broker and of its store lose power, fill up and stall under transactions. Both are ext4 on loop devices.

$PENSTOCK_SEED chooses the accidents and their moments, and $PENSTOCK_ROUNDS their number. The broker's threads do not repeat exactly."""
import contextlib
import itertools
import os
import random
import re
import signal
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace

from tests.cluster.drives import LoopDrive
from tests.harness.admin import create
from tests.harness.batches import batch, parse_batches
from tests.harness.client import Closed
from tests.harness.file_systems import Unavailable, enter_mount_namespace
from tests.harness.metrics import scrape
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, changed, flipped
from tests.harness.stores import HELD, S3Mock
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, LATEST, SMALL_SEGMENTS, listed_offset
from tests.harness.transactions import AGAIN, Producer, fetch, read_committed

SEED = int(os.environ.get("PENSTOCK_SEED", "1"))
ROUNDS = int(os.environ.get("PENSTOCK_ROUNDS", "2"))
SETTINGS = ["penstock.tier.backup.interval.ms=300", "remote.fetch.max.wait.ms=20000", "penstock.tier.chunk.bytes=65536"]
TOPICS = "synced", "unsynced", "untiered"
RECORDS_PER_TRANSACTION = 3  # in each topic
# What happens to the broker's disk, and to the store's. Each run begins with the first.
ACCIDENTS = [("power", "power"), ("power", ""), ("full power", ""), ("power", "full power"), ("full power", "dead"), ("power", "stall"),
             ("full", "full"), ("", "dead"), ("full power tight", "full")]

try:
    enter_mount_namespace()
    DATA, STORE = (LoopDrive(SimpleNamespace(dir=name)) for name in ("data", "store"))
except Unavailable as why:
    print(why)
    sys.exit(77)


class Trial:
    def __init__(self, name, settings=()):
        self.chance = random.Random("%s %d" % (name, SEED))
        self.broker = BackedUpBroker(name, [*SETTINGS, *settings], bucket=os.path.join(STORE.disk.path, name))
        self.broker.dir = os.path.join(DATA.disk.path, name)
        STORE.sync()
        self.acknowledged = {topic: {} for topic in TOPICS}
        self.durable_end = {"synced": sys.maxsize, "unsynced": 0, "untiered": 0}
        self.committing, self.committed = set(), set()
        self.transactions = self.writes = 0
        self.is_full = False
        self.broker.start().create_tiered("synced", {"flush.messages": "1"})
        self.broker.create_tiered("unsynced")
        create(self.broker.client(), "untiered", SMALL_SEGMENTS)
        create(self.broker.client(), "probe")

    def send(self, producer, topic, value):
        error, offset = producer.send(topic, [value])
        while error in AGAIN and not self.is_full:
            error, offset = producer.send(topic, [value])
        return error, offset

    def transact(self, producer):
        """Returns False after an error. Every third transaction is aborted."""
        self.transactions += 1
        for topic in TOPICS * RECORDS_PER_TRANSACTION:
            self.writes += 1
            value = (b"%d %d " % (self.transactions, self.writes)).ljust(1000, b".")
            error, offset = self.send(producer, topic, value)
            if error:
                return False
            self.acknowledged[topic][offset] = value
        if self.transactions % 3 == 0:
            return producer.end(commit=False) == 0
        self.committing.add(self.transactions)
        if producer.end() != 0:
            return False
        self.committed.add(self.transactions)
        return True

    def produce(self, producer, stop):
        with contextlib.suppress(OSError, Closed):
            while self.transact(producer) and not stop.wait(0.01):
                self.durable_end["unsynced"] = max(self.durable_end["unsynced"], listed_offset(producer.client, "unsynced", EARLIEST_PENDING))

    @contextlib.contextmanager
    def under_load(self):
        """Yields a function that waits for a random number of writes, or for one that fails."""
        def let_writes_pass():
            wanted = self.writes + self.chance.randrange(15, 40)
            wait_for(lambda: self.writes >= wanted or load.done(), "more writes", 60)

        stop = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            load = pool.submit(self.produce, Producer(self.broker.client(), "load"), stop)
            try:
                let_writes_pass()
                assert not load.done(), load.result()
                yield let_writes_pass
            finally:
                stop.set()
                STORE.resume()
            load.result()

    def cut_power(self, *drives):
        assert self.broker.is_alive()
        self.broker.process.send_signal(signal.SIGSTOP)
        STORE.resume()
        os.waitid(os.P_PID, self.broker.process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
        for drive in drives:
            drive.cut_power()
        if DATA in drives:  # the coordinator's log is not synced, and the last markers may not have been written
            self.committed.discard(max(self.committed, default=0))
        self.broker.kill()
        for drive in DATA, STORE:
            wait_for(lambda drive=drive: self.try_restoring_power(drive), "the kernel to release " + drive.disk.path)

    def try_restoring_power(self, drive):
        with contextlib.suppress(AssertionError):
            drive.restore_power(self.chance)
            return True
        return False

    def start_with_one_free_megabyte(self):
        DATA.fill()
        ballast = os.path.join(DATA.disk.path, "ballast")
        os.truncate(ballast, os.path.getsize(ballast) - (1 << 20))
        DATA.sync()
        self.broker.start()

    def suffer(self, of_data, of_store):
        restarts = "power" in of_data or "dead" in of_store
        with self.under_load() as let_writes_pass:
            for word, strike in ("full", STORE.fill), ("dead", STORE.cut_power), ("stall", STORE.stall):
                if word in of_store:
                    strike()
            if "full" in of_data:
                self.is_full = True
                DATA.fill()
            let_writes_pass()
            if restarts:
                self.cut_power(*(drive for drive, words in ((DATA, of_data), (STORE, of_store)) if "power" in words))
            if "tight" in of_data:
                self.start_with_one_free_megabyte()
            DATA.free()
            STORE.free()
        self.is_full = False
        if restarts and "tight" not in of_data:
            self.broker.start()
        wait_for(lambda: self.broker.client().produce("probe", batch([b"x"]))[0] == 0, "room on the disk")

    def check_records(self, topic, may_lose_tail):
        assert self.broker.offset(topic, EARLIEST) == 0
        found = {offset: value for data in self.broker.batches(topic) for offset, _, value in parse_batches(data, False)}
        after_gaps = [later for earlier, later in itertools.pairwise([-1, *sorted(found)]) if later != earlier + 1]
        assert all("log.end.missing path=%s/%s-0 " % (self.broker.dir, topic) in self.broker.text() and
                   " next_offset=%d " % (marker + 1) in self.broker.text() for marker in after_gaps), (topic, after_gaps)
        for offset, value in list(self.acknowledged[topic].items()):
            if found.get(offset) != value:
                assert may_lose_tail and offset >= self.durable_end[topic], (topic, offset)
                del self.acknowledged[topic][offset]

    def committed_values(self, topic):
        def is_stable():
            end = fetch(client, topic, self.broker.offset(topic, LATEST))
            return end["lastStableOffset"] == end["highWatermark"]

        client = self.broker.client()
        wait_for(is_stable, "the end of the transactions in " + topic)
        values = read_committed(client, topic, max_wait=1)
        counts = Counter(int(value.split()[0]) for value in values)
        assert len(set(values)) == len(values) and set(counts) <= self.committing, (topic, counts)
        if topic == "synced":
            assert all(counts[number] == RECORDS_PER_TRANSACTION for number in self.committed), (counts, self.committed)
        return values

    def check(self, may_lose_tail=False):
        """Returns the committed values of each topic."""
        Producer(self.broker.client(), "load")
        for topic in TOPICS:
            self.check_records(topic, may_lose_tail)
        return [self.committed_values(topic) for topic in TOPICS]

    def survive_accidents(self):
        order = ACCIDENTS[:1] + self.chance.sample(ACCIDENTS[1:], len(ACCIDENTS) - 1)
        for of_data, of_store in (order * ROUNDS)[:ROUNDS]:
            print("seed %d: data [%s], store [%s]" % (SEED, of_data, of_store), flush=True)
            self.suffer(of_data, of_store)
            values = self.check(may_lose_tail="power" in of_data)
            self.broker.wait_for_offset("synced", EARLIEST_LOCAL, self.broker.segment_bases("synced")[-1] - 9)
            assert not re.search("tier.objects|tier.data.old|remote.checkpoint", self.broker.text())
        self.broker.stop()
        return values


def no_synced_or_uploaded_record_is_lost():
    Trial("tiered", ["penstock.tier.backup=false"]).survive_accidents()


def a_backup_and_its_restore_survive_too():
    trial = Trial("backup")
    before = trial.survive_accidents()
    trial.broker.look("verify")
    trial.broker.come_back()
    trial.cut_power(DATA, STORE)
    trial.broker.start()
    assert trial.check() == before
    with trial.under_load():
        trial.cut_power(STORE)
    trial.broker.come_back()
    trial.durable_end = dict.fromkeys(TOPICS, 0)
    trial.committed.clear()
    for earlier, later in zip(before, trial.check(may_lose_tail=True), strict=True):
        assert later[:len(earlier)] == earlier
    trial.broker.stop()


def with_backup(name: str) -> tuple[BackedUpBroker, list[bytes]]:
    broker = BackedUpBroker(name, KEEP_ROUNDS, faults=True, http=True)
    broker.dir = os.path.join(DATA.disk.path, name)
    create(broker.start().client(), "t", SMALL_SEGMENTS)
    values = broker.fill("t", 14)
    broker.wait_for_offset("t", EARLIEST_PENDING, 12)
    broker.stop()
    return broker, values


def lose_unsynced_data() -> None:
    """The journal is committed first, so that files keep their names and lose their bytes."""
    def remount() -> bool:
        with contextlib.suppress(AssertionError):
            DATA.restore_power(random.Random(SEED))
            return True
        return False

    with open(os.path.join(DATA.disk.path, "journal"), "ab", buffering=0) as file:
        file.write(b".")
        os.fsync(file.fileno())
    DATA.cut_power()
    wait_for(remount, "the kernel to release the disk")


def a_restore_survives_in_its_middle_and_at_its_end() -> None:
    broker, values = with_backup("restore")
    broker.lose_disk()
    broker.restore("--download", code=-signal.SIGXFSZ, wrapper=("bash", "-c", 'ulimit -c 0 -f 3; exec "$@"', "-"))
    lose_unsynced_data()
    assert broker.launch().process.wait(60) != 0 and "run penstock restore again" in broker.text(broker.log_offset)
    broker.restore("--download")
    lose_unsynced_data()
    broker.offline("recover", broker.dir)
    assert broker.start().values("t") == values
    broker.stop()


def a_repair_survives_at_each_step() -> None:
    broker, values = with_backup("repair")
    segment = Path(broker.dir, "t-0", "%020d.log" % 4)
    wanted = segment.read_bytes()
    for step in itertools.count():
        segment.unlink()
        with changed(broker.objects("t")[1], flipped(-9)):
            broker.start().wait_for_event(".seg is damaged")
            broker.fail("*", "backup.tmp", "KILL", after=step)
        wait_for(lambda: not broker.is_alive() or broker.has_logged("backup.repaired"), "the repair")
        is_done = broker.has_logged("backup.repaired")
        broker.kill()
        broker.work()
        lose_unsynced_data()
        if is_done or segment.exists():
            assert segment.read_bytes() == wanted
        broker.start()
        wait_for(lambda: scrape(broker)["penstock_damaged_replicas"] == 0, "the second repair")
        assert broker.values("t") == values
        broker.stop()
        if is_done:
            assert step > 0
            return


def a_deleted_topic_survives_a_power_cut_and_leaves_a_full_disk():
    """The store hangs, so no round fails."""
    store = S3Mock()
    broker = BackedUpBroker("deleting", [*store.settings(), *KEEP_ROUNDS, "penstock.tier.request.timeout.ms=600000"], environment=store.environment())
    broker.dir = os.path.join(DATA.disk.path, "deleting")
    broker.start()
    wait_for(lambda: store.count("PUT", "/manifests/") >= 2, "the first round")
    store.fail(HELD)
    create(broker.client(), "t", {"flush.messages": "1"})
    broker.fill("t", 3)
    assert broker.client().delete_topic("t") == 0
    DATA.cut_power()
    broker.kill()
    DATA.restore_power(random.Random(SEED))
    broker.start()
    assert len(list(Path(broker.dir).glob("t-0.*-delete/.topic.unsaved"))) == 1
    DATA.fill()
    wait_for(lambda: not list(Path(broker.dir).glob("*-delete")), "the folder goes")
    assert broker.has_logged("backup.deleted.unsaved")
    DATA.free()
    broker.kill()
    store.stop()


def an_undelete_survives_with_its_positions() -> None:
    """The broker has no backup by then, because a round would save the positions too."""
    broker, values = with_backup("undelete")
    create(broker.start().client(), "other")
    assert broker.groups().commit("billing", {("t", 0): 5}) == broker.client().delete_topic("t") == 0
    broker.stop()
    broker.settings.append("penstock.tier.backup=false")
    assert broker.start().groups().commit("first", {("other", 0): 0}) == 0  # the first write to a block would go with the journal
    DATA.sync()
    broker.undelete("t")
    broker.kill()
    DATA.disk.cut_power()
    assert broker.start().positions("billing") == {("t", 0): 5} and read_committed(broker.client(), "t") == values
    broker.kill()


run(no_synced_or_uploaded_record_is_lost, a_backup_and_its_restore_survive_too, a_restore_survives_in_its_middle_and_at_its_end,
    a_repair_survives_at_each_step, a_deleted_topic_survives_a_power_cut_and_leaves_a_full_disk, an_undelete_survives_with_its_positions)
for each in DATA, STORE:
    each.close(keep=False)

"""Fills a real volume, runs the command that `penstock cluster status` prints, and checks that the broker recovers. Needs root.

A case is a file system, the kind of topic that takes the space, who fills the disk, and what happens meanwhile."""
import contextlib
import itertools
import os
import re
import shutil
import subprocess
import time
import traceback
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import CONTROL, batch, decode_records, raw_batches
from tests.harness.file_systems import Disk
from tests.harness.groups import GroupClient
from tests.harness.mirroring import mirror_settings
from tests.harness.penstock import BUILD, TMP, Broker, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.transactions import Producer, patient, read_committed

EARLIEST, STORAGE_ERROR, HOUR = -2, 56, 3600000
VOLUME_MB = {"ext4": 128, "xfs": 300}  # XFS has no smaller size
ROOM_BYTES, VALUE_BYTES = 7 << 20, 100000  # the room is what producers get
COMMIT_BYTES = 128 << 10  # a file system refuses writes a little before its last block
POLL_SECONDS = 0.1
KEPT = [b"kept %d" % number for number in range(20)]
SETTINGS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
            "group.share.assignment.interval.ms=0", "log.cleaner.backoff.ms=500"]


def numbers_of(values):
    return [int(value[:8]) for value in values]


class Plain:
    """The topic `large`, whose values begin with their numbers."""
    settings, advice, target = {}, "records delete large", "large"

    def __init__(self, broker):
        self.broker, self.client, self.count = broker, None, 0
        self.seen, self.position = [], 0

    def create(self):
        create(self.client, "large", self.settings)

    def send(self, value):
        return self.client.produce(self.target, batch([value], keys=[value[:8]]))[0]

    def write(self):
        """Returns whether the record was acknowledged."""
        error = self.send((b"%8d" % self.count).ljust(VALUE_BYTES))
        assert error in (0, STORAGE_ERROR), error
        self.count += error == 0
        return error == 0

    def rewind(self):
        error, _, self.position = self.client.list_offset("large", EARLIEST)
        assert error == 0, "large has error %d" % error
        self.seen = []

    def read(self):
        """Returns the numbers of all records since the last rewind."""
        error, _, data = self.client.fetch("large", self.position, max_bytes=16 << 20)
        assert error == 0, "large has error %d" % error
        for raw in raw_batches(data):
            if not raw.attributes & CONTROL:
                self.seen += numbers_of(one.value for one in decode_records(raw))
            self.position = raw.end
        return self.seen

    def stored_count(self):
        return self.count

    def given_up_count(self):
        """Returns how many records the advised command may have removed."""
        return self.count

    def work_while_full(self):
        pass

    def resume(self):
        pass

    def close(self):
        self.broker.kill()


class Synced(Plain):
    settings = {"flush.messages": "1"}


class Compacted(Plain):
    settings, advice = {"cleanup.policy": "compact"}, "topics delete large"

    def resume(self):
        self.create()


class Transactional(Plain):
    """Has an aborted transaction, and one that is open when the disk fills."""

    def create(self):
        super().create()
        self.producer = Producer(self.client, "app")
        assert self.producer.send("large", [b"-1"])[0] == 0 and self.producer.end(False) == 0

    def send(self, value):
        self.producer.client = self.client
        return patient(lambda: self.producer.send("large", [value]), "the last transaction to end")[0]

    def read(self):
        return [number for number in super().read() if number >= 0]

    def work_while_full(self):
        if shutil.disk_usage(self.broker.dir).free >= COMMIT_BYTES:
            assert self.producer.end() == 0
            wait_for(lambda: numbers_of(read_committed(self.client, "large")) == list(range(self.count)), "the commit's marker")

    def resume(self):
        self.producer = Producer(self.client, "app")


class Tiered(Plain):
    settings, advice = {"remote.storage.enable": "true"}, "configs set -t large local.retention.ms"

    def __init__(self, broker):
        super().__init__(broker)
        os.mkdir(broker.log + ".bucket")
        broker.settings += ["penstock.tier.url=file://%s.bucket" % broker.log, "remote.log.manager.task.interval.ms=500"]

    def given_up_count(self):
        return 0


class Copied(Plain):
    """The broker copies the records into `large`, so the producer stays just ahead of it."""
    first = 0

    def resume(self):
        self.first = self.count

    def write(self):
        return self.count - max(self.read(), default=self.first) < 5 and super().write()

    def stored_count(self):
        return len(self.seen)


class Filtered(Copied):
    settings, target = {"penstock.copy.of": "source"}, "source"

    def create(self):
        create(self.client, "source", {"compression.type": "lz4"})  # so that its copy is the largest topic
        create(self.client, "large", {**self.settings, "compression.type": "uncompressed"})

    def given_up_count(self):
        return len(self.seen)


class Mirrored(Copied):
    def __init__(self, broker):
        super().__init__(broker)
        self.source = Broker(os.path.basename(broker.log) + ".source", SETTINGS).start()
        self.source_client = self.source.client()
        create(self.source_client, "large")
        broker.settings += mirror_settings(broker.log + ".properties", self.source, "large", ())

    def create(self):
        wait_for(lambda: self.client.fetch("large", 0)[0] == 0, "the copy", 60)

    def send(self, value):
        return self.source_client.produce("large", batch([value]))[0]

    def resume(self):
        """A full copy that is behind first deletes its own records. It moves on to the source's start only when it has space again."""
        super().resume()
        wait_for(lambda: self.client.list_offset("large", EARLIEST)[2] == self.count, "the source's start", 60)

    def close(self):
        super().close()
        self.source.kill()


class Queue(Plain):
    """Has delayed jobs, and its first job fails while the disk is full."""
    advice = "queues purge large"

    def create(self):
        self.worker = create_queue(self.broker, "large", lock_ms=HOUR)
        self.worker.put(*[{"body": "delayed", "delay_ms": HOUR}] * 3)
        assert self.write()
        self.running = self.worker.take(1)

    def work_while_full(self):
        self.worker.settle("reject", self.running)

    def resume(self):
        letters = raw_batches(self.client.fetch("large.dead", 0)[2])
        assert {one.value for raw in letters for one in decode_records(raw)} == {(b"%8d" % 0).ljust(VALUE_BYTES)}
        assert self.write() and numbers_of(job["body"] for job in self.worker.take(1)) == [self.count - 1]


TOPICS = {kind.__name__.lower(): kind for kind in (Plain, Synced, Compacted, Transactional, Tiered, Filtered, Queue, Mirrored)}
CASES = ["-".join(case) for case in itertools.product(VOLUME_MB, TOPICS, ("producers", "program"), ("nothing", "kill", "restarts"))]


def run_printed(line):
    return subprocess.run(line, shell=True, env={**os.environ, "PATH": os.path.abspath(BUILD)}, stdin=subprocess.DEVNULL, capture_output=True, text=True,
                          timeout=120)


class Case:
    def __init__(self, name, daemon, seconds):
        file_system, kind, self.filler, self.event = name.split("-")
        self.disk, self.seconds, self.commits = Disk(name, VOLUME_MB[file_system], file_system), seconds, 0
        self.broker = Broker(name + "/data", SETTINGS, http=True)
        self.broker.log, self.broker.program = os.path.join(TMP, name + ".log"), daemon
        self.topic = TOPICS[kind](self.broker)

    def wait_for(self, condition, what):
        return wait_for(lambda: condition() or time.sleep(POLL_SECONDS), what, self.seconds)

    def start(self):
        self.client = self.topic.client = GroupClient(self.broker.start().port)

    def free_bytes(self):
        return shutil.disk_usage(self.disk.path).free

    def topic_bytes(self):
        """Includes the renamed folder of a deleted topic. A file may vanish while du runs."""
        folders = list(Path(self.broker.dir).glob("large-0*"))
        return int(subprocess.run(["du", "-scB1", os.devnull, *folders], capture_output=True, text=True).stdout.split()[-2])

    def consume(self):
        assert self.client.read_all("kept") == KEPT
        if self.free_bytes() >= COMMIT_BYTES:
            self.commits += 1
            assert self.client.commit("readers", {("kept", 0): self.commits}, metadata="m" * 4000) == 0  # needs a new block
        assert self.client.committed("readers")["kept", 0][0] == self.commits

    def expect_records(self, first, end):
        self.topic.rewind()
        self.wait_for(lambda: end - 1 in self.topic.read(), "record %d" % (end - 1))
        assert self.topic.read()[:end - first] == list(range(first, end)), (first, end, self.topic.seen)

    def prepare(self):
        self.start()
        create(self.client, "kept")
        assert self.client.produce("kept", batch(KEPT))[0] == 0
        self.client.find_coordinator("readers")
        self.consume()
        self.topic.create()
        with open(self.disk.path + "/unused", "wb") as unused:
            os.posix_fallocate(unused.fileno(), 0, self.free_bytes() - shutil.disk_usage(self.disk.path).total // 100 - ROOM_BYTES)
        for _ in range(45):
            wait_for(self.topic.write, "the first records", self.seconds)

    def is_full(self):
        text = self.broker.text(self.broker.log_offset)
        return text.rfind(" log.dir.full ") > text.rfind(" log.dir.space ")

    def take_space(self):
        """The broker gives back blocks that it had allocated ahead, so one call may not be enough."""
        if self.filler == "program":
            self.disk.fill()
        while self.filler == "producers" and self.topic.write():
            pass
        return self.is_full()

    def fill(self):
        self.wait_for(self.take_space, "a full disk")
        self.consume()
        self.expect_records(0, self.topic.stored_count())

    def interrupt(self):
        for _ in range({"nothing": 0, "kill": 1, "restarts": 3}[self.event]):
            self.broker.process.kill() if self.event == "kill" else self.broker.process.terminate()
            self.broker.process.wait(60)
            if self.filler == "program":
                self.disk.fill()
            self.start()
            self.fill()

    def follow_advice(self):
        def find_advice():
            return self.take_space() and re.search(r"(?m)^  to .*, run `(.*)`( at the source)?$",
                                                   run_printed("penstock cluster status -b 127.0.0.1:%d" % self.broker.port).stdout)

        command, at_source = self.wait_for(find_advice, "the advice").groups()
        assert self.topic.advice in command, command
        self.topic.read()
        done = run_printed(command + (" -b 127.0.0.1:%d" % self.topic.source.port if at_source else ""))
        assert done.returncode == 0, done

    def check_recovery(self):
        first = self.topic.given_up_count()
        self.wait_for(lambda: self.client.read_all("kept") == KEPT and not self.is_full() and self.topic_bytes() < ROOM_BYTES // 4, "the space to return")
        self.consume()
        self.topic.resume()
        self.topic.rewind()
        self.wait_for(self.topic.write, "a new record")
        self.expect_records(first, self.topic.count)
        self.broker.kill()
        self.start()
        self.consume()
        self.expect_records(first, self.topic.count)
        assert " log.loss " not in self.broker.text()

    def run(self):
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(os.remove, self.disk.image)
            cleanup.callback(self.disk.unmount)
            cleanup.callback(self.topic.close)
            self.prepare()
            self.fill()
            self.topic.work_while_full()
            self.interrupt()
            self.follow_advice()
            self.check_recovery()


def failing_cases(names, daemon="penstockd", seconds=60):
    """Prints each result. The command line is always that of this build, so an earlier daemon gets the same advice."""
    def fails(name):
        case = Case(name, daemon, seconds)
        try:
            case.run()
        except (AssertionError, OSError):
            print("FAILED %s\n%s" % (name, traceback.format_exc(-3)[-1500:]), flush=True)
            return True
        print("ok     " + name, flush=True)
        return False

    with ThreadPoolExecutor(6) as pool:
        return list(itertools.compress(names, pool.map(fails, names)))

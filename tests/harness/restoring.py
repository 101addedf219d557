"""A broker that backs itself up into a directory, and the commands that read that directory."""
import contextlib
import glob
import json
import os
import shutil
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

from tests.harness.batches import raw_batches
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, wait_for
from tests.harness.store_driver import Store
from tests.harness.tiering import TieredBroker
from tests.harness.transactions import Producer, fetch, patient

# No regular round disturbs a test that has not asked for one.
BACKUP = ["penstock.tier.backup=true", "penstock.tier.backup.interval.ms=600000", "offsets.topic.num.partitions=1",
          "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1"]
KEEP_ROUNDS = ["penstock.tier.delete.delay.ms=604800000"]
FREQUENT = [*KEEP_ROUNDS, "penstock.tier.backup.interval.ms=100"]


@contextlib.contextmanager
def changed(path: str, change: Callable[[bytes], bytes | None]) -> Iterator[None]:
    """`change` returns the new bytes, or None to remove the object."""
    before = Path(path).read_bytes()
    os.unlink(path)
    if (after := change(before)) is not None:
        Path(path).write_bytes(after)
    yield
    Path(path).write_bytes(before)


def flipped(position: int) -> Callable[[bytes], bytes]:
    return lambda data: data[:position] + bytes([data[position] ^ 1]) + data[position:][1:]


def commit_in_transaction(producer: Producer, group: str, offset: int, *topics: str) -> None:
    request = {**producer.who(), "groupId": group, "topics": [
        {"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": offset}]} for topic in topics]}
    assert patient(lambda: (ask(producer.client, "TxnOffsetCommit", 5, request)["topics"][0]["partitions"][0]["errorCode"],), "a commit")[0] == 0


class Outcome:
    """The result of a command with -J. Its last line is the summary."""

    def __init__(self, done: subprocess.CompletedProcess) -> None:
        self.errors = done.stderr
        self.lines = [json.loads(line) for line in done.stdout.splitlines()]

    def of(self, kind: str) -> list[dict]:
        return [line for line in self.lines if line["type"] == kind]

    def partition(self, topic: str, index: int = 0) -> dict:
        (found,) = [line for line in self.of("partition") if (line["topic"], line["partition"]) == (topic, index)]
        return found


class BackedUpBroker(TieredBroker):
    keeps_gaps = False  # after a restore; without them, a test can compare each log with what it was

    def __init__(self, name, settings=(), **more):
        super().__init__(name, [*BACKUP, *settings], **more)
        self.url = "file://" + self.bucket
        self.remembered_round = ""

    def offline(self, *words: str, code: int = 0, wrapper: tuple[str, ...] = ()) -> subprocess.CompletedProcess:
        done = subprocess.run([*wrapper, os.path.join(BUILD, "penstock"), *words], env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=120)
        assert done.returncode == code, done
        return done

    def restore(self, *flags: str, **more) -> Outcome:
        outcome = Outcome(self.offline("restore", "-J", self.url, self.dir, *flags, **more))
        for path in [] if self.keeps_gaps else glob.glob(glob.escape(self.dir) + "/*/.unknown-end.deleted"):
            os.unlink(path)
        return outcome

    def look(self, verb: str, *flags: str, code: int = 0) -> Outcome:
        return Outcome(self.offline("bucket", verb, "-J", self.url, *flags, code=code))

    def undelete(self, topic: str, *flags: str, code: int = 0) -> Outcome:
        return Outcome(self.offline("undelete", "-J", "-b", "127.0.0.1:%d" % self.port, "-X", "compression.type=none", self.url, topic, *flags, code=code))

    def heads(self) -> list[str]:
        """Returns their ids, the latest one last."""
        return [line["id"] for line in sorted(self.look("show").of("head"), key=lambda line: line["lastTime"])]

    def lose_disk(self) -> None:
        if self.process:
            self.kill()
        if os.path.exists(self.dir):
            shutil.rmtree(self.dir)

    def come_back(self, *flags: str) -> Outcome:
        self.lose_disk()
        outcome = self.restore(*flags)
        self.start()
        return outcome

    def in_bucket(self, pattern: str) -> list[str]:
        return sorted(glob.glob(os.path.join(self.bucket, "*", pattern)))

    def bucket_files(self) -> dict[str, bytes]:
        with self.suspended():
            return {path: Path(path).read_bytes() for path in glob.glob(self.bucket + "/**", recursive=True) if os.path.isfile(path)}

    def remember_bucket(self) -> None:
        """Completes the backup with a restart, and notes that round for turn_back(). Needs KEEP_ROUNDS."""
        self.stop()
        self.remembered_round = self.heads()[-1]
        self.start()

    def edit_last_round(self, edit: str, topic: str = "") -> None:
        """The broker must be stopped. tests/harness/faults/manifest_edits.h lists the edits."""
        topic_id = topic and Path(self.dir, topic + "-0", "partition.metadata").read_text().split()[-1]
        last = self.heads()[-1]
        with Store(self.url) as store:
            store.call("edit", Path(*self.in_bucket("")).name, last, edit, self.remembered_round or last, topic_id)

    def turn_back(self, *topics: str) -> None:
        """Makes the last round look as if these topics were on a broker that has published nothing since remember_bucket()."""
        for topic in topics:
            self.edit_last_round("log", topic)

    def groups(self) -> GroupClient:
        client = GroupClient(self.port)
        client.find_coordinator("any")
        return client

    def positions(self, group: str) -> dict[tuple[str, int], int]:
        return {key: offset for key, (offset, _) in self.groups().committed(group).items()}

    def batches(self, topic: str, partition: int = 0) -> list[bytes]:
        """Returns all batches as they are stored."""
        client, found = self.client(), []
        offset, end = self.offset(topic, -2, partition), self.offset(topic, -1, partition)

        def read_more() -> list:
            return list(raw_batches(fetch(client, topic, offset, partition, committed=False, max_wait=500)["records"] or b""))

        while offset < end:
            more = wait_for(read_more, "offset %d of %s" % (offset, topic))
            found += [raw.data for raw in more]
            offset = more[-1].end
        return found

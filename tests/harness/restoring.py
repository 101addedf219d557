"""A broker that backs itself up into a directory, and the commands that read that directory."""
import contextlib
import glob
import json
import os
import shutil
import subprocess
from collections.abc import Iterator

from tests.harness.batches import raw_batches
from tests.harness.groups import GroupClient
from tests.harness.penstock import BUILD, wait_for
from tests.harness.tiering import TieredBroker
from tests.harness.transactions import fetch

BACKUP = ["penstock.tier.backup=true", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1",
          "share.coordinator.state.topic.num.partitions=1"]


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
    def __init__(self, name, settings=(), **more):
        super().__init__(name, [*BACKUP, *settings], **more)
        self.url = "file://" + self.bucket

    def offline(self, *words: str, code: int = 0, wrapper: tuple[str, ...] = ()) -> subprocess.CompletedProcess:
        done = subprocess.run([*wrapper, os.path.join(BUILD, "penstock"), *words], env=self.environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=120)
        assert done.returncode == code, done
        return done

    def restore(self, *flags: str, **more) -> Outcome:
        return Outcome(self.offline("restore", "-J", self.url, self.dir, *flags, **more))

    def look(self, verb: str, *flags: str, code: int = 0) -> Outcome:
        return Outcome(self.offline("bucket", verb, "-J", self.url, *flags, code=code))

    def lose_disk(self) -> None:
        self.kill()
        shutil.rmtree(self.dir)

    def come_back(self, *flags: str) -> Outcome:
        self.lose_disk()
        outcome = self.restore(*flags)
        self.start()
        return outcome

    @contextlib.contextmanager
    def running_without_rolls(self) -> Iterator[None]:
        """Runs the broker, and makes the backup afterwards. Otherwise its first round would cut a segment at a random offset."""
        self.settings.append("penstock.tier.backup=false")
        self.start()
        yield
        self.stop()
        self.settings.pop()
        self.start().stop()

    def in_bucket(self, pattern: str) -> list[str]:
        return sorted(glob.glob(os.path.join(self.bucket, "*", pattern)))

    def snapshots(self) -> Iterator[bytes]:
        for path in self.in_bucket("metadata/snapshot-*"):
            with contextlib.suppress(FileNotFoundError), open(path, "rb") as file:
                yield file.read()

    def wait_for_snapshot(self, topic: str) -> None:
        """A new topic's records may reach the bucket before its metadata."""
        wait_for(lambda: any(topic.encode() in content for content in self.snapshots()), "a snapshot with " + topic)

    def remember_bucket(self) -> None:
        """Completes the backup with a restart, and keeps a copy of it for turn_back()."""
        self.stop()
        shutil.copytree(self.bucket, self.bucket + ".earlier")
        self.start()

    def turn_back(self, *folders: str) -> None:
        """Makes the bucket look as if these folders, and the reports, had got no upload since remember_bucket()."""
        (cluster,) = self.in_bucket("")
        for folder in "progress", *folders:
            earlier = cluster.replace(self.bucket, self.bucket + ".earlier") + folder
            shutil.rmtree(cluster + folder)
            if os.path.exists(earlier):
                shutil.copytree(earlier, cluster + folder)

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

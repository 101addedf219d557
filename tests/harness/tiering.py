"""A broker that tiers within milliseconds, and waits for what it does."""
import glob
import os
import shutil
import subprocess
import time

from tests.harness.admin import BROKER, alter, create
from tests.harness.batches import batch, parse_batches
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, wait_for

LATEST, EARLIEST, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING = -1, -2, -4, -5, -6
QUICK = ["remote.log.manager.task.interval.ms=20", "log.retention.check.interval.ms=20", "log.segment.delete.delay.ms=0",
         "penstock.tier.delete.delay.ms=0", "penstock.tier.chunk.bytes=2048"]
# A segment holds four values of value_at(), each in its own batch. The active segment stays local.
SMALL_SEGMENTS = {"internal.segment.bytes": "4500"}
TIERED = {**SMALL_SEGMENTS, "remote.storage.enable": "true", "local.retention.bytes": "1"}


def value_at(offset: int, tag: bytes = b"v") -> bytes:
    return (b"%s%d " % (tag, offset)).ljust(1000, b".")


def listed_offset(client, topic: str, timestamp: int, partition: int = 0) -> int:
    topics = [{"name": topic, "partitions": [{"partitionIndex": partition, "currentLeaderEpoch": -1, "timestamp": timestamp}]}]
    result = ask(client, "ListOffsets", 11, {"replicaId": -1, "timeoutMs": 30000, "topics": topics})["topics"][0]["partitions"][0]
    assert result["errorCode"] == 0, result
    return result["offset"]


class TieredBroker(Broker):
    """Its store is the directory `bucket`, unless the settings name another."""

    def __init__(self, name="data", settings=(), bucket=None, **more):
        self.bucket = bucket or os.path.join(TMP, name + ".bucket")
        os.makedirs(self.bucket, exist_ok=True)
        super().__init__(name, ["penstock.tier.url=file://" + self.bucket, *QUICK, *settings], **more)
        for variable in os.environ:
            is_inherited = variable not in (more.get("environment") or {})
            if is_inherited and (variable.startswith("AWS_") or variable.lower().endswith("_proxy")):
                self.environment.pop(variable, None)

    def create_tiered(self, topic: str, settings: dict[str, str] | None = None, partitions: int = 1) -> None:
        create(self.client(), topic, {**TIERED, **(settings or {})}, partitions)

    def fill(self, topic: str, count: int, partition: int = 0, tag: bytes = b"v", timestamp: int | None = None) -> list[bytes]:
        """Appends the value_at() of the next offsets, and returns those values."""
        client = self.client()
        first = listed_offset(client, topic, LATEST, partition)
        values = [value_at(offset, tag) for offset in range(first, first + count)]
        for value in values:
            assert client.produce(topic, batch([value], timestamp), partition)[0] == 0
        return values

    def values(self, topic: str, offset: int = 0) -> list[bytes]:
        """Reads partition 0 to its end. On a busy machine, a response may be empty until a download has ended."""
        client, found = self.client(), []

        def has_read_all():
            error, end, data = client.fetch(topic, offset + len(found))
            assert error == 0, error
            for its_offset, _, value in parse_batches(data):
                if its_offset == offset + len(found):
                    found.append(value)
            return offset + len(found) == end

        wait_for(has_read_all, "the end of " + topic, 60)
        return found

    def offset(self, topic: str, timestamp: int, partition: int = 0) -> int:
        return listed_offset(self.client(), topic, timestamp, partition)

    def wait_for_offset(self, topic: str, timestamp: int, at_least: int, partition: int = 0) -> None:
        """With EARLIEST_PENDING, this waits until all below `at_least` is uploaded; with EARLIEST_LOCAL, until it is only in the store."""
        client = self.client()

        def is_reached() -> bool:
            if listed_offset(client, topic, timestamp, partition) < at_least:
                return False
            # The local start moves before the files go, and a kill in between would bring them back.
            return timestamp != EARLIEST_LOCAL or all(base > at_least for base in self.segment_bases(topic, partition)[1:])

        wait_for(is_reached, "offset %d of %s reaches %d" % (timestamp, topic, at_least))

    def segment_bases(self, topic: str, partition: int = 0) -> list[int]:
        return sorted(int(os.path.basename(path)[:20]) for path in glob.glob("%s/%s-%d/*.log" % (self.dir, topic, partition)))

    def objects(self, topic: str, partition: int = 0, pattern: str = "[0-9]*.seg") -> list[str]:
        """Returns the paths in `bucket`, oldest first."""
        return sorted(glob.glob(os.path.join(self.bucket, "*", "topics", topic, "*", str(partition), pattern)))

    def manifests(self) -> list[str]:
        """Returns their names, oldest first."""
        return sorted(map(os.path.basename, glob.glob(self.bucket + "/*/manifests/*")))

    def wait_for_round(self) -> str:
        """Waits for a manifest that was begun after the call, and returns its time for --at. A run's first one is empty."""
        now_ms = time.time() * 1000
        later = wait_for(lambda: [name for name in self.manifests() if int(name[:13]) > now_ms and not name.endswith("-1")], "a round")
        return later[0][:13]

    def give_up_folders(self, *topics: str) -> None:
        """The stopped broker loses partition 0 of these topics. After the second command, it no longer asks the bucket for them."""
        for topic in topics:
            shutil.rmtree(os.path.join(self.dir, topic + "-0"))
        accept_loss = [os.path.join(BUILD, "penstock"), "recover", "--accept-loss", self.dir]
        subprocess.run(accept_loss, check=True, capture_output=True)
        for topic in topics:  # a start that waits for the store leaves this file
            open(os.path.join(self.dir, topic + "-0", "%020d.log" % 0), "x").close()
        subprocess.run(accept_loss, check=True, capture_output=True)

    def resume_cleanup(self) -> None:
        self.wait_for_event(" log.cleanup.paused ")
        assert alter(self.client(), BROKER, "", {"penstock.log.cleanup.paused": None})[0] == 0

    def let_rounds_pass(self) -> None:
        """Waits until the topic "witness" has moved two segments to the store, so that the broker has had its chance with the others."""
        self.client().create_topic("witness", 1, list(TIERED.items()))
        for _ in range(2):
            end = self.offset("witness", LATEST)
            self.fill("witness", 5)
            self.wait_for_offset("witness", EARLIEST_LOCAL, end + 1)

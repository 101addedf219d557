"""A broker that backs up compacted topics within milliseconds, and what its bucket holds of them."""
import contextlib
import glob
import re
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.metrics import scrape
from tests.harness.penstock import wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.tiering import LATEST, SMALL_SEGMENTS, value_at

OFTEN = ["penstock.tier.backup.interval.ms=100", "log.cleaner.backoff.ms=20", "log.cleaner.dedupe.buffer.size=1048576"]
SELDOM = "penstock.tier.backup.interval.ms=600000"
WEEK = "penstock.tier.delete.delay.ms=604800000"
COMPACTED = {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01", "delete.retention.ms": "0"}
NEVER_CLEANED = {**COMPACTED, "min.compaction.lag.ms": "86400000"}


class CopyingBroker(BackedUpBroker):
    def __init__(self, name, settings=(), **more):
        super().__init__(name, [*OFTEN, *settings], http=True, **more)

    def start_with_table(self, settings: dict[str, str], count: int) -> "CopyingBroker":
        create(self.start().client(), "table", settings)
        self.update(count)
        self.wait_for_round()
        return self

    def update(self, count: int, tag: bytes = b"v") -> None:
        """Appends to "table". Every fifth record has a key of its own, and the others share one."""
        client, first = self.client(), self.offset("table", LATEST)
        for offset in range(first, first + count):
            assert client.produce("table", batch([value_at(offset, tag)], keys=[b"k" if offset % 5 else b"%d" % offset]))[0] == 0

    def segments(self) -> list[str]:
        return sorted(glob.glob(self.dir + "/table-0/*.log"))

    def problems(self) -> dict[str, str]:
        return {one["check"]: one["detail"] for one in self.get("/dirs")["store"]["problems"]}

    def manifest_in(self, check: str) -> str:
        """Waits until the health check fails, and returns the manifest that it names."""
        return re.findall(r"[0-9a-f]{16}-\d+", wait_for(lambda: self.problems().get(check), check))[0]

    def packed(self) -> bytes:
        content = b""
        for path in self.in_bucket("packs/*"):
            with contextlib.suppress(FileNotFoundError):
                content += Path(path).read_bytes()
        return content

    def backup_age(self) -> float | None:
        return scrape(self).get("penstock_backup_age_seconds")

    def stop_completely(self) -> None:
        self.stop()
        assert self.has_logged("backup.complete"), self.text(self.log_offset)

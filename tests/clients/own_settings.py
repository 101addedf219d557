"""Topics with all extra settings, beside those of a suite. Each client also reads one of them. See README.md."""
from typing import Any

from tests.harness.admin import create
from tests.harness.batches import Record, Sent
from tests.harness.penstock import wait_for
from tests.harness.relaying import HOUR, at, now_ms, read, read_until, send, values

RUN = "queue"
VALUES = [b"delivered", b"waiting"]  # what a consumer of the topic gets


class Queue:
    """The delay topic PREFIX-queue, which also has a TTL and an index. Its target has a filtered topic."""

    def __init__(self, broker: Any, prefix: str) -> None:
        self.topic, self.client = "%s-%s" % (prefix, RUN), broker.client(120)
        self.expired_ms, self.never_ms = now_ms() - 3 * HOUR, now_ms() + 1000 * HOUR
        create(self.client, "queue-target", {"errors.deadletterqueue.group.enable": "true", "penstock.share.priority": "1"})
        create(self.client, "queue-copy", {"penstock.copy.of": "queue-target", "penstock.copy.filter": "tag:a"})
        create(self.client, self.topic, {"penstock.deliver.to": "queue-target", "penstock.deliver.delay.ms": "1", "penstock.ttl.ms": str(HOUR),
                                         "penstock.index": "key,header:tag"})
        for _ in range(2):
            send(self.client, self.topic, [at(b"expired", self.never_ms)], timestamp=self.expired_ms)
        send(self.client, self.topic, [Sent(VALUES[0], [("tag", b"a")])])

    def complete(self) -> list[Record]:
        """Appends a record after the broker's two progress records, and returns those that a consumer gets from offset 0."""
        read_until(self.client, "queue-copy", VALUES[0])
        wait_for(lambda: self.client.list_offset(self.topic, -1)[2] == 5, "the progress records", 120)
        send(self.client, self.topic, [at(VALUES[1], self.never_ms)])
        return wait_for(lambda: (lambda found: values(found) == VALUES and found)(read(self.client, self.topic)), "two batches to expire", 120)

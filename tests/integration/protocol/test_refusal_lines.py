"""A batch that is refused for its size or its timestamp leaves a log line with the topic and the limit."""
import time

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import Broker, run

MESSAGE_TOO_LARGE, INVALID_TIMESTAMP = 10, 32


def many_refusals_leave_one_line_in_ten_seconds() -> None:
    broker = Broker().start()
    client, began = broker.client(), time.monotonic()
    create(client, "strict", {"max.message.bytes": "500", "message.timestamp.before.max.ms": "7000"})
    for _ in range(20):
        assert client.produce("strict", batch([b"x" * 600]))[0] == MESSAGE_TOO_LARGE
        assert client.produce("strict", batch([b"old"], 1))[0] == INVALID_TIMESTAMP
    broker.stop()
    for event, limit in ("too_large", "max_message_bytes=500 "), ("timestamp", "before_max_ms=7000 "):
        lines = [line for line in broker.text().splitlines() if " api.produce.%s topic=strict " % event in line]
        assert 1 <= len(lines) <= 1 + (time.monotonic() - began) / 10 and limit in lines[0]


run(many_refusals_leave_one_line_in_ten_seconds)

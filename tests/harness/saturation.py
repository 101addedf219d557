"""Puts a penstockd-faults far behind its writers, and tells whether it slows one of them down."""
import contextlib
import time
from collections.abc import Callable

from tests.harness.batches import batch

SMALL_BACKLOG = {"PENSTOCK_BACKLOG_BYTES": str(4 << 20)}
MEGABYTE = batch([bytes(1000000)])
FILL_COUNT = 17  # four times the limit
VALUE = b"x" * 50000  # after a fill, a producer pauses 0.6 to 0.9 s for this much
PAUSE_SECONDS = 0.5


def fill(broker, topic: str) -> None:
    """A pause follows the response, so the first request of a connection never waits."""
    for _ in range(FILL_COUNT):
        with contextlib.closing(broker.client()) as client:
            assert client.produce(topic, MEGABYTE)[0] == 0


def is_slowed(write: Callable[[], object]) -> bool:
    """A busy machine can make this true by mistake, but never false."""
    began = time.monotonic()
    write()
    write()
    return time.monotonic() - began >= PAUSE_SECONDS


def producer(broker, topic: str, value: bytes = VALUE) -> Callable[[], None]:
    client, data = broker.client(), batch([value])

    def write() -> None:
        assert client.produce(topic, data)[0] == 0
    return write

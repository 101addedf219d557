"""Clients that send prepared requests, so that they spend no time on building or compressing batches."""
import collections
import contextlib
import itertools
import select
import socket
import struct
import time
from collections.abc import Callable

from tests.bench.generators.loads import LOAD_SECONDS_MAX
from tests.bench.shared.method import Failed
from tests.harness.batches import raw_batches
from tests.harness.client import Client, fetch_request, produce_request
from tests.harness.messages import encode_request

PRODUCE_VERSION, FETCH_VERSION = 7, 4
# The positions in those responses, apart from the topic's name.
PRODUCE_ERROR_AT, FETCH_RECORDS_AT = 18, 48
SEND_STEP_BYTES = 64 << 10  # a longer send would delay the timing of the other connections


class Sender:
    """One connection that produces to one partition, at `rate` requests a second or as fast as it can."""

    def __init__(self, port: int, topic: str, batches: list[bytes], partition: int = 0, rate: float = 0, in_flight: int = 1) -> None:
        self.client, self.error_at = Client(port, None), PRODUCE_ERROR_AT + len(topic)
        self.frames = itertools.cycle([self.client.frame(*encode_request("Produce", PRODUCE_VERSION, produce_request(topic, data, [partition], 1)))
                                       for data in batches])
        self.gap, self.in_flight, self.due = 1 / rate if rate else 0, in_flight, 0.0
        self.unsent = memoryview(b"")
        self.sent_at: collections.deque[float] = collections.deque()
        self.latencies: list[float] = []

    def fileno(self) -> int:
        return self.client.socket.fileno()

    def has_room(self) -> bool:
        return not self.unsent and len(self.sent_at) < self.in_flight

    def begin(self) -> None:
        self.unsent = memoryview(next(self.frames))
        self.due += self.gap
        self.sent_at.append(time.monotonic())
        self.send()

    def send(self) -> None:
        with contextlib.suppress(BlockingIOError):
            self.unsent = self.unsent[self.client.socket.send(self.unsent[:SEND_STEP_BYTES], socket.MSG_DONTWAIT):]

    def receive(self, now: float) -> None:
        (error,) = struct.unpack_from(">h", self.client.receive()[1], self.error_at - 4)
        if error:
            raise Failed("producing: error %d" % error)
        self.latencies.append(now - self.sent_at.popleft())


def produce(senders: list[Sender], seconds: float) -> float:
    """Runs and closes the senders. Returns the seconds until the last response."""
    began = now = time.monotonic()
    end = began + seconds
    for index, sender in enumerate(senders):
        sender.due = began + sender.gap * index / len(senders)
    while now < end or any(sender.sent_at for sender in senders):
        if now > end + LOAD_SECONDS_MAX:
            raise Failed("a Produce request got no response")
        for sender in senders:
            if sender.due <= now < end and sender.has_room():
                sender.begin()
        wake = min((sender.due for sender in senders if now < end and sender.has_room()), default=now + 1)
        readable, writable, _ = select.select(senders, [sender for sender in senders if sender.unsent], [], max(wake - time.monotonic(), 0))
        now = time.monotonic()
        for sender in readable:
            sender.receive(now)
        for sender in writable:
            sender.send()
    for sender in senders:
        sender.client.close()
    return now - began


def consume(port: int, topic: str, end: int, rate: float = 0, goes_on: Callable[[], bool] = lambda: True, max_wait: int = 0,
            max_bytes: int = 1 << 20, replica: int = -1) -> None:
    """Fetches up to the offset `end` in steps of `max_bytes`, at `rate` records a second or as fast as it can.

    With `max_wait` (ms), a response may be empty, as while the broker downloads the records."""
    with contextlib.closing(Client(port, LOAD_SECONDS_MAX)) as client, client.socket.makefile("rb") as responses:
        buffer, offset, began = memoryview(bytearray(2 << 20)), 0, time.monotonic()
        while offset < end and goes_on():
            if rate:
                time.sleep(max(began + offset / rate - time.monotonic(), 0))
            client.send_request("Fetch", FETCH_VERSION, {**fetch_request(topic, offset, 0, max_bytes, max_wait), "replicaId": replica})
            size = responses.readinto(buffer[:int.from_bytes(responses.read(4), "big")])
            ends = [raw.end for raw in raw_batches(buffer[FETCH_RECORDS_AT + len(topic):size])]
            if not ends and (not max_wait or time.monotonic() > began + LOAD_SECONDS_MAX):
                raise Failed("no records of %s at offset %d" % (topic, offset))
            offset = ends[-1] if ends else offset

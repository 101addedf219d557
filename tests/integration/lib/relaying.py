"""Records with headers, and settings, for the tests of delayed delivery and derived topics."""
import collections
import gzip
import mmap
import os
import struct
import time
from collections.abc import Iterable
from pathlib import Path

from decompression import CODECS, decompress
from faults import FaultyBroker
from http_api import HttpBroker
from messages import ask
from penstock import TMP, Client, batch, read_varint, varint, wait_for

TOPIC, BROKER, GROUP = 2, 4, 32
SET, DELETE, APPEND = 0, 1, 2
CONTROL, APPEND_TIME, GZIP = 0x20, 8, 1
HOUR = 3600000

Record = collections.namedtuple("Record", "offset timestamp key value headers producer")
Batch = collections.namedtuple("Batch", "base end attributes producer records")
Sent = collections.namedtuple("Sent", "value headers key", defaults=[b"k"])


def now_ms() -> int:
    return int(time.time() * 1000)


def at(value: bytes | None, due_ms: int, key: bytes | None = b"k") -> Sent:
    return Sent(value, [("penstock-deliver-at", b"%d" % due_ms)], key)


def cancel(offset: int) -> Sent:
    return Sent(None, [("penstock-cancel", b"%d" % offset)])


def sized(part: bytes | None) -> bytes:
    return varint(-1) if part is None else varint(len(part)) + part


def batch_of(records: list[Sent], attributes: int = 0, **more: object) -> bytes:
    body = b"".join(sized(b"\0" + varint(0) + varint(index) + sized(one.key) + sized(one.value) + varint(len(one.headers)) +
                          b"".join(sized(name.encode()) + sized(value) for name, value in one.headers))
                    for index, one in enumerate(records))
    return batch(records, records=gzip.compress(body) if attributes & 7 == GZIP else body, attributes=attributes, **more)


def send(client: Client, topic: str, records: list[Sent], partition: int = 0, **more: object) -> int:
    """Returns the offset of the first record."""
    error, offset = client.produce(topic, batch_of(records, **more), partition)
    assert error == 0, error
    return offset


def read_sized(data: bytes, position: int) -> tuple[bytes | None, int]:
    size, position = read_varint(data, position)
    return None if size < 0 else data[position:position + size], position + max(size, 0)


def split_batches(data: bytes) -> list[Batch]:
    """Returns the complete batches, also those of control records."""
    batches, start = [], 0
    while start + 61 <= len(data):
        base, length, attributes, delta, first_ms, last_ms, producer, count = struct.unpack_from(">qi9xhiqqq6xi", data, start)
        if start + 12 + length > len(data):
            break
        plain = decompress(CODECS[attributes & 7], data[start + 61:start + 12 + length]) if count else b""
        records, position, start = [], 0, start + 12 + length
        for _ in range(count):
            body, position = read_sized(plain, position)
            later, here = read_varint(body, 1)
            index, here = read_varint(body, here)
            key, here = read_sized(body, here)
            value, here = read_sized(body, here)
            header_count, here = read_varint(body, here)
            headers = []
            for _ in range(header_count):
                name, here = read_sized(body, here)
                text, here = read_sized(body, here)
                headers.append((name.decode(), text))
            records.append(Record(base + index, last_ms if attributes & APPEND_TIME else first_ms + later, key, value, headers, producer))
        batches.append(Batch(base, base + delta + 1, attributes, producer, records))
    return batches


def parse_records(data: bytes) -> tuple[list[Record], int]:
    """Returns the records without control records, and the offset after the last batch."""
    batches = split_batches(data)
    return [record for one in batches if not one.attributes & CONTROL for record in one.records], batches[-1].end if batches else 0


def read(client: Client, topic: str, partition: int = 0, offset: int = 0) -> list[Record]:
    """Returns the records from `offset` to the high watermark."""
    records = []
    while True:
        error, _, data = client.fetch(topic, offset, partition, 4 << 20)
        assert error == 0, error
        found, end = parse_records(data or b"")
        if end <= offset:
            return records
        records += [one for one in found if one.offset >= offset]
        offset = end


def values(records: Iterable[Record]) -> list[bytes]:
    return [one.value for one in records]


def read_until(client: Client, topic: str, last: bytes, partition: int = 0) -> list[Record]:
    """Waits for the value `last`, and returns all records."""
    return wait_for(lambda: (lambda found: last in values(found) and found)(read(client, topic, partition)), "%r in %s" % (last, topic), 120)


def create(client: Client, topic: str, settings: dict[str, str] | None = None, partitions: int = 1) -> None:
    result = client.create_topic(topic, partitions, list((settings or {}).items()))
    assert result[0] == 0, result


def alter(client: Client, kind: int, name: str, settings: dict[str, str | None], validate: bool = False, operation: int = SET) -> tuple[int, str]:
    """IncrementalAlterConfigs; None deletes a setting."""
    configs = [{"name": key, "value": value, "configOperation": DELETE if value is None else operation} for key, value in settings.items()]
    result = ask(client, "IncrementalAlterConfigs", 1, {
        "validateOnly": validate, "resources": [{"resourceType": kind, "resourceName": name, "configs": configs}]})["responses"][0]
    return result["errorCode"], result["errorMessage"]


def replace(client: Client, kind: int, name: str, settings: dict[str, str]) -> int:
    """AlterConfigs."""
    configs = [{"name": key, "value": value} for key, value in settings.items()]
    return ask(client, "AlterConfigs", 2, {"resources": [{"resourceType": kind, "resourceName": name, "configs": configs}]})["responses"][0]["errorCode"]


def own_settings(client: Client, kind: int, name: str) -> dict[str, str]:
    """Returns the settings that were made for this resource."""
    result = ask(client, "DescribeConfigs", 4, {"resources": [{"resourceType": kind, "resourceName": name, "configurationKeys": None}]})["results"][0]
    assert result["errorCode"] == 0, result
    return {one["name"]: one["value"] for one in result["configs"] if one["configSource"] == {TOPIC: 1, BROKER: 3, GROUP: 8}[kind]}


class RelayBroker(FaultyBroker, HttpBroker):
    """A broker with an HTTP port whose file operations fail on command, and whose wall clock can be moved."""

    def __init__(self, name: str, settings: Iterable[str] = ()) -> None:
        FaultyBroker.__init__(self, name, ["penstock.log.append.mode=write", *settings])
        path = self.environment["PENSTOCK_CLOCK"] = os.path.join(TMP, name + ".clock")
        with open(path, "w+b") as file:
            file.truncate(8)
            self.shift = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")

    def shift_clock(self, ms: int) -> None:
        self.shift[0] = ms

    def cpu_seconds(self, thread: str) -> float:
        """Returns the CPU time of the threads whose names begin with `thread`."""
        tasks = [task for task in Path("/proc/%d/task" % self.process.pid).iterdir() if (task / "comm").read_text().startswith(thread)]
        return sum(int((task / "schedstat").read_text().split()[0]) for task in tasks) / 1e9

    def await_status(self, topic: str, field: str = "delivery", **wanted: object) -> dict:
        """Waits until the topic's status has these values; a text stands for every text that contains it."""
        def matches() -> dict | None:
            found = self.get("/topics/" + topic)[field]
            fits = found and all(value in (found[key] or "") if isinstance(value, str) else found[key] == value for key, value in wanted.items())
            return found if fits else None
        return wait_for(matches, "%s of %s: %s" % (field, topic, wanted), 120)

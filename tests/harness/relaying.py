"""Helpers for the tests of delayed delivery and filtered topics."""
import time
from collections.abc import Iterable
from urllib.parse import urlencode

from tests.harness.batches import Record, Sent, batch_of, parse_records
from tests.harness.client import Client
from tests.harness.penstock import Broker, wait_for

HOUR = 3600000


def now_ms() -> int:
    return int(time.time() * 1000)


def at(value: bytes | None, due_ms: int, key: bytes | None = b"k") -> Sent:
    return Sent(value, [("penstock-deliver-at", b"%d" % due_ms)], key)


def cancel(offset: int) -> Sent:
    return Sent(None, [("penstock-cancel", b"%d" % offset)])


def named(name: bytes, due_ms: int) -> Sent:
    """Its value is its id."""
    return Sent(name, [("penstock-id", name), ("penstock-deliver-at", b"%d" % due_ms)])


def cancel_id(name: bytes) -> Sent:
    return Sent(None, [("penstock-cancel-id", name)], None)


def reschedule_id(name: bytes, due_ms: int) -> Sent:
    return Sent(None, [("penstock-reschedule-id", name), ("penstock-deliver-at", b"%d" % due_ms)], None)


def scheduled(broker: Broker, topic: str, **query: object) -> list[dict]:
    """Returns the records of all pages. It waits for a partition that is loading."""
    def page_from(place: str) -> dict | None:
        status, page = broker.ask("GET", "/topics/%s/scheduled?%s" % (topic, urlencode(query | {"from": place})))
        assert status in (200, 503), page
        return page if status == 200 else None
    records, place = [], ""
    while place is not None:
        page = wait_for(lambda place=place: page_from(place), "the scheduled records", 120)
        records, place = records + page["records"], page["next"]
    return records


def send(client: Client, topic: str, records: list[Sent], partition: int = 0, **more: object) -> int:
    """Returns the offset of the first record."""
    error, offset = client.produce(topic, batch_of(records, **more), partition)
    assert error == 0, error
    return offset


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


class RelayBroker(Broker):
    """A broker with an HTTP port whose file operations fail on command, and whose wall clock can be moved."""

    def __init__(self, name: str, settings: Iterable[str] = ()) -> None:
        super().__init__(name, ["penstock.log.append.mode=write", *settings], http=True, faults=True)

    def await_status(self, topic: str, field: str = "delivery", **wanted: object) -> dict:
        """Waits until the topic's status has these values; a text stands for every text that contains it."""
        def matches() -> dict | None:
            found = self.get("/topics/" + topic)[field]
            fits = found and all(value in (found[key] or "") if isinstance(value, str) else found[key] == value for key, value in wanted.items())
            return found if fits else None
        return wait_for(matches, "%s of %s: %s" % (field, topic, wanted), 120)

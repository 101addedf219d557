"""Topics whose records only a mock store has."""
from tests.harness.batches import parse_batches
from tests.harness.penstock import wait_for
from tests.harness.stores import S3Mock
from tests.harness.tiering import EARLIEST_LOCAL, LATEST, TieredBroker

DENIED = (403, "AccessDenied")
ONE_CHUNK = "penstock.tier.cache.bytes=1024"


def start_with_mock(name: str, *settings: str, **more) -> tuple[S3Mock, TieredBroker]:
    mock = S3Mock()
    return mock, TieredBroker(name, [*mock.settings(), *settings], **more).start()


def push_to_store(broker: TieredBroker, topic: str, partition: int = 0, timestamp: int | None = None) -> list[bytes]:
    """Appends five values, so that all earlier records leave the disk, and returns them."""
    end = broker.offset(topic, LATEST, partition)
    values = broker.fill(topic, 5, partition, timestamp=timestamp)
    broker.wait_for_offset(topic, EARLIEST_LOCAL, end, partition)
    return values


def fill_store(broker: TieredBroker, topic: str, count: int, partition: int = 0) -> list[bytes]:
    return broker.fill(topic, count, partition) + push_to_store(broker, topic, partition)


def wait_for_faults(mock: S3Mock, count: int = 1) -> None:
    wait_for(lambda: sum(request.fault is not None for request in list(mock.requests)) >= count, "requests with a fault")


def consume(client, topic: str, end: int, offset: int = 0, partition: int = 0) -> list[bytes]:
    """Tries again after a storage error, as consumers do, and accepts no other."""
    def fetch() -> bytes:
        error, _, data = client.fetch(topic, offset + len(values), partition, max_wait=200)
        assert error in (0, 56), error
        return data

    values: list[bytes] = []
    while offset + len(values) < end:
        values += [value for _, _, value in parse_batches(wait_for(fetch, "records of " + topic, 60))]
    return values

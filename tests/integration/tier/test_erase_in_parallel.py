"""The round trips decide how long a large erasure takes, so it sends more requests at a time, as far as its memory allows."""
from concurrent.futures import ThreadPoolExecutor

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.copying import WEEK, CopyingBroker
from tests.harness.penstock import run, wait_for
from tests.harness.stores import HELD, S3Mock

PARTITIONS = 22  # a round would merge a partition's new records with its earlier ones


def bucket_with_packs(name: str, rounds: int, sizes: list[int]) -> tuple[S3Mock, CopyingBroker]:
    """The store holds each manifest until the next round's records are written, so both topics share each pack."""
    store = S3Mock()
    broker = CopyingBroker(name, [*store.settings(), WEEK, "penstock.tier.backup.interval.ms=10"], environment=store.environment())
    broker.url, client = store.url, broker.start().client()
    create(client, "cards")
    create(client, "public", partitions=PARTITIONS)
    for number in range(rounds):
        store.requests.clear()
        store.fail(HELD, "PUT", "/manifests/")
        wait_for(lambda: any(request.fault == HELD for request in store.requests), "a round")
        assert client.produce("cards", batch([b"private"]))[0] == 0
        assert all(client.produce("public", batch([bytes(size)]), number % PARTITIONS)[0] == 0 for size in sizes)
        store.release()
    broker.cli("topics", "delete", "cards")
    broker.stop_completely()
    store.requests.clear()
    return store, broker


def erase(store: S3Mock, broker: CopyingBroker, uploads: int, *flags: str) -> set[str]:
    """Holds back the packs' uploads until there are so many. Returns the packs that had been downloaded by then."""
    parallel = {key for key, content in store.objects.items() if "/packs/" in key and len(content) <= 2 << 20}
    store.choose_fault = lambda method, key: HELD if method == "PUT" and key in parallel else None
    with ThreadPoolExecutor() as pool:
        erasure = pool.submit(broker.look, "erase", "cards", "--execute", *flags)
        try:
            wait_for(lambda: len({request.key for request in store.requests if request.fault == HELD}) >= uploads, "%d uploads at a time" % uploads, 60)
            downloaded = {request.key for request in store.requests if request.method == "GET" and "range" not in request.headers}
        finally:
            store.release()
        erasure.result()
    assert not any(b"private" in content for content in store.objects.values())
    broker.look("verify")
    return downloaded & parallel


def many_small_packs_get_more_than_16_uploads_at_a_time() -> None:
    store, broker = bucket_with_packs("small", 150, [10])
    erase(store, broker, 17)


def large_packs_wait_for_memory() -> None:
    """A worker holds a pack of 1.9 MB twice, so 64 MiB have room for 17."""
    store, broker = bucket_with_packs("large", PARTITIONS, [950000] * 2)
    large = {key for key, content in store.objects.items() if 1900000 < len(content) <= 2 << 20 and b"private" in content}
    assert len(large) > 17, list(map(len, store.objects.values()))
    assert len(erase(store, broker, 17, "--parallel", "64") & large) <= 17


run(many_small_packs_get_more_than_16_uploads_at_a_time, large_packs_wait_for_memory)

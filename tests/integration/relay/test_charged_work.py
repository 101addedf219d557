"""Work on the packer, the share thread, the workers and the indexer counts against the user's quota. In each test, the user's other work
stays far below the quota."""
import itertools
import random
from collections.abc import Callable
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import Sent
from tests.harness.penstock import run, wait_for
from tests.harness.relaying import send
from tests.harness.share_client import SETTINGS, Member, Queue
from tests.harness.teams import TeamBroker, grant, packed

PARTITIONS = 10


def start(name: str) -> TeamBroker:
    broker = TeamBroker(name, SETTINGS).start()
    grant(broker.client(120), "alice", "ALL Topic a.", "ALL Group a.")
    broker.cli("quotas", "set", "-u", "alice", "request_percentage=1")
    return broker


def await_pause(broker: TeamBroker, meanwhile: Callable[[], object] = lambda: None) -> None:
    def has_paused() -> bool:
        meanwhile()
        lines = broker.send("/metrics", login=broker.login).read().decode().splitlines()
        return any(float(line.split()[-1]) > 0 for line in lines if line.startswith("penstock_quota_waits_total"))

    wait_for(has_paused, "a pause for the quota", 60)


def fill(broker: TeamBroker, topic: str) -> None:
    """Appends 2 GB of records, compressed."""
    heavy = packed(1000, bytes(100000), b"k")
    admin = broker.client(120)
    for _ in range(20):
        assert admin.produce(topic, heavy)[0] == 0


def packing_counts() -> None:
    """Level 9 of gzip is very slow on a text of two letters."""
    broker = start("packing")
    alice = broker.client_of("alice")
    create(broker.client(120), "a.source")
    for _ in range(6):
        send(broker.client(120), "a.source", [Sent(bytes(random.Random(1).choices(b"ab", k=500000)), [])])
    create(alice, "a.copy", {"penstock.copy.of": "a.source", "compression.type": "gzip", "compression.gzip.level": "9"})
    await_pause(broker)
    broker.stop()


def filtering_counts() -> None:
    broker = start("filtering")
    queue = Queue(broker, "a.jobs", {"penstock.share.filter": "tag:a"})
    fill(broker, "a.jobs")
    member = Member(broker.client_of("alice"), "a.jobs", queue.partitions)
    await_pause(broker, lambda: member.fetch(wait_ms=1000))
    broker.stop()


def fill_for_searches(broker: TeamBroker, topic: str) -> None:
    """Appends 100 MB, compressed, to each partition."""
    heavy = packed(1, bytes(100 << 20))
    admin = broker.client(120)
    for partition in range(PARTITIONS):
        assert admin.produce(topic, heavy, partition)[0] == 0


def fetch_after_searches(broker: TeamBroker, queue: Queue) -> None:
    fill_for_searches(broker, queue.name)
    member = Member(broker.client_of("alice"), queue.name, queue.partitions)
    limits = {"maxWaitMs": 1000, "minBytes": 1, "maxBytes": 1 << 20, "maxRecords": 1, "batchSize": 1}
    received = set()

    def has_all() -> bool:
        received.update(key for key, part in member.send("ShareFetch", {}, **limits).items() if part["acquiredRecords"])
        return len(received) == PARTITIONS

    await_pause(broker, has_all)
    broker.cli("quotas", "set", "-u", "alice", "request_percentage=1000")
    wait_for(has_all, "the record of each partition", 60)
    broker.stop()


def the_search_for_a_groups_start_counts() -> None:
    broker = start("start")
    fetch_after_searches(broker, Queue(broker, "a.jobs", {"share.auto.offset.reset": "by_duration:PT1H"}, PARTITIONS, start=-1))


def a_groups_search_for_unexpired_records_counts() -> None:
    broker = start("expiry")
    fetch_after_searches(broker, Queue(broker, "a.jobs", None, PARTITIONS, (("penstock.ttl.ms", "3600000"),)))


def a_links_search_for_unexpired_records_counts() -> None:
    """Alice takes the link over behind the large record. Each change of the TTL causes another search."""
    broker = start("link")
    admin, ttls = broker.client(120), itertools.count(3600000)

    def copy_one() -> None:
        end = admin.list_offset("a.copy", -1)[2]
        assert alter(admin, TOPIC, "a.source", {"penstock.ttl.ms": str(next(ttls))})[0] == 0
        send(admin, "a.source", [Sent(b"v", [("tag", b"a")])])
        wait_for(lambda: admin.list_offset("a.copy", -1)[2] > end, "the copy", 60)

    create(admin, "a.source")
    assert admin.produce("a.source", packed(1, bytes(100 << 20)))[0] == 0
    create(admin, "a.copy", {"penstock.copy.of": "a.source", "penstock.copy.filter": "tag:a"})
    copy_one()
    assert alter(broker.client_of("alice"), TOPIC, "a.copy", {"penstock.copy.of": "a.source", "penstock.copy.filter": "tag:a|b"})[0] == 0
    for _ in range(10):
        copy_one()
    await_pause(broker)
    broker.stop()


def indexing_counts_and_takes_turns() -> None:
    def index_bytes(topic: str) -> int:
        return sum(path.stat().st_size for path in Path(broker.dir, topic + "-0").glob("*.keyindex"))

    broker = start("indexing")
    admin = broker.client(120)
    create(admin, "a.large")
    create(admin, "small")
    fill(broker, "a.large")
    send(admin, "small", [Sent(b"v", [])])
    assert alter(broker.client_of("alice"), TOPIC, "a.large", {"penstock.index": "key"})[0] == 0
    await_pause(broker)
    assert alter(admin, TOPIC, "small", {"penstock.index": "key"})[0] == 0
    wait_for(lambda: index_bytes("small") > 0, "the small index", 60)
    size = index_bytes("a.large")
    wait_for(lambda: index_bytes("a.large") > size, "the large index to go on", 60)
    broker.stop()


if __name__ == "__main__":
    run(packing_counts, filtering_counts, the_search_for_a_groups_start_counts, a_groups_search_for_unexpired_records_counts,
        a_links_search_for_unexpired_records_counts, indexing_counts_and_takes_turns)

"""Records are verified on their way from the disk, once. Damage reaches no consumer, whichever of the broker's reads has loaded it."""
import os
import re
import socket
from collections.abc import Callable
from pathlib import Path

from tests.harness.batches import batch, raw_batches
from tests.harness.client import fetch_request
from tests.harness.file_systems import Unavailable, can_evict, counts_cached_pages, enter_mount_namespace, evict, locking_pages, mount_overlay
from tests.harness.penstock import Broker, left_out, run, wait_for
from tests.harness.share_client import SETTINGS, Member, Queue, acks_of

CORRUPT_MESSAGE = 2
BATCH, COUNT, DAMAGED = batch([b"v" * 50000]), 120, 90
TOPICS = ("written", "cold", "ahead", "middle", "searched", "reloaded", "stalled")
SMALL = batch([b"v" * 100])


def segment(topic: str) -> str:
    return "%s/%s-0/%020d.log" % (broker.dir, topic, 0)


def copied_bytes(of: Broker) -> int:
    """sendfile counts as read and as written."""
    counts = dict(re.findall(r"(\w+): (\d+)", Path("/proc/%d/io" % of.process.pid).read_text()))
    return int(counts["rchar"]) - int(counts["wchar"])


def consume(topic: str, offset: int = 0, lock: Callable[[int], None] | None = None) -> tuple[int, int, int]:
    """Returns the offset at which the consumer stops, its error, and how many times the broker has copied the topic for it.
    `lock` keeps the fetched bytes in the page cache."""
    client, before, error = broker.client(), copied_bytes(broker), 0
    while offset < COUNT and not error:
        error, _, data = client.fetch(topic, offset, max_bytes=300000)
        offset += len(list(raw_batches(data)))
        if lock:
            lock(offset * len(BATCH))
    return offset, error, round((copied_bytes(broker) - before) / (COUNT * len(BATCH)))


def damage(topic: str, position: int = DAMAGED * len(BATCH) + 30000) -> None:
    with open(segment(topic), "r+b") as file:
        os.pwrite(file.fileno(), b"?", position)


def wait_until_records_are_old() -> None:
    """A broker that verifies every read shows when its records, which are younger than all others, no longer count as recent."""
    def is_verified() -> bool:
        before = copied_bytes(strict)
        return client.fetch("t", 0)[0] == 0 and copied_bytes(strict) - before >= len(BATCH) // 2
    strict = Broker("strict", ["penstock.log.verify.reads=always"]).start()
    client = strict.client()
    for _ in range(2):  # the ticks of the two brokers are not in step
        client.delete_topic("t")
        assert client.create_topic("t")[0] == 0 and client.produce("t", BATCH) == (0, 0)
        wait_for(is_verified, "the records to be verified", 60)
    strict.stop()


def written_records_are_not_copied() -> None:
    with locking_pages(segment("written")) as lock:
        lock(COUNT * len(BATCH))
        assert consume("written") == (COUNT, 0, 0)
        queue, before, jobs = queues["written"], copied_bytes(broker), []
        member = Member(queue.client, queue.name, queue.partitions)
        while not jobs or jobs[-1].record.offset < COUNT - 1:
            jobs = member.fetch(acks_of(jobs), most=10, wait_ms=1000)
        assert copied_bytes(broker) - before < COUNT * len(BATCH) / 10


def assert_copied_for_first_consumer_only(topic: str) -> None:
    with locking_pages(segment(topic)) as lock:
        assert consume(topic, lock=lock) == (COUNT, 0, 1)
        assert consume(topic) == (COUNT, 0, 0)


def cold_records_are_copied_for_their_first_consumer_only() -> None:
    evict(segment("cold"))
    assert_copied_for_first_consumer_only("cold")


def what_the_kernel_reads_ahead_is_verified() -> None:
    damage("ahead")
    evict(segment("ahead"))
    assert broker.client().fetch("ahead", DAMAGED - 3, max_bytes=1)[0] == 0
    Path(segment("ahead")).read_bytes()  # as a read-ahead of any size would
    assert consume("ahead", DAMAGED)[:2] == (DAMAGED, CORRUPT_MESSAGE)


def an_evicted_part_is_verified() -> None:
    damage("middle")
    evict(segment("middle"), 4 << 20)
    assert consume("middle")[:2] == (DAMAGED, CORRUPT_MESSAGE)


def what_a_search_loads_is_verified() -> None:
    damage("searched")
    evict(segment("searched"))
    assert broker.client().list_offset("searched", 1)[0] == 0
    Path(segment("searched")).read_bytes()
    assert consume("searched")[:2] == (DAMAGED, CORRUPT_MESSAGE)


def what_an_append_loads_is_verified() -> None:
    """The kernel reads the last page before it writes a part of it."""
    damage("quiet", len(SMALL) - 10)
    evict(segment("quiet"))
    assert broker.client().produce("quiet", SMALL) == (0, 1)
    assert broker.client().fetch("quiet", 0)[0] == CORRUPT_MESSAGE


def what_a_stalled_response_loads_is_verified_for_others() -> None:
    Path(segment("stalled")).read_bytes()
    slow = broker.client()
    slow.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 100000)
    slow.send_request("Fetch", 6, fetch_request("stalled", 0, max_bytes=COUNT * len(BATCH)))
    slow.socket.recv(1, socket.MSG_PEEK)
    damage("stalled")
    evict(segment("stalled"), 4 << 20)
    slow.receive()
    assert consume("stalled")[:2] == (DAMAGED, CORRUPT_MESSAGE)


def a_new_process_trusts_nothing() -> None:
    broker.stop()
    damage("reloaded")
    broker.start()
    assert consume("reloaded")[:2] == (DAMAGED, CORRUPT_MESSAGE)
    if counts_cached_pages():
        assert_copied_for_first_consumer_only("written")


def start_with_records(name: str) -> tuple[Broker, dict[str, Queue]]:
    # Pages cannot be evicted while they are mapped or in a socket.
    started = Broker(name, [*SETTINGS, "penstock.log.append.mode=write", "socket.send.buffer.bytes=100000"]).start()
    made = {topic: Queue(started, topic) for topic in TOPICS}
    assert all(queue.client.produce(topic, BATCH)[0] == 0 for topic, queue in made.items() for _ in range(COUNT))
    assert started.client().create_topic("quiet")[0] == 0 and started.client().produce("quiet", SMALL) == (0, 0)
    return started, made


if __name__ == "__main__":
    names = ["data"]
    try:
        enter_mount_namespace()
        names.append(os.path.join(mount_overlay("overlay"), "data"))
    except Unavailable as why:
        left_out(why)
    if not counts_cached_pages():
        left_out("the kernel does not count cached pages here")
    if not can_evict():
        left_out("tmpfs cannot evict pages")
    prepared = [start_with_records(name) for name in names]
    wait_until_records_are_old()
    while prepared:
        broker, queues = prepared.pop(0)
        print("in " + broker.dir)
        if counts_cached_pages():
            run(written_records_are_not_copied)
        if counts_cached_pages() and can_evict():
            run(cold_records_are_copied_for_their_first_consumer_only)
        if can_evict():
            run(what_the_kernel_reads_ahead_is_verified, an_evicted_part_is_verified, what_a_search_loads_is_verified,
                what_an_append_loads_is_verified, what_a_stalled_response_loads_is_verified_for_others)
        run(a_new_process_trusts_nothing)
        broker.stop()

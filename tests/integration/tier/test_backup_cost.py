"""The requests, local files and memory of a backup depend neither on the number of partitions nor on the number of rounds."""
import glob

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.copying import SELDOM, WEEK, CopyingBroker
from tests.harness.penstock import is_sanitized, run, wait_for
from tests.harness.stores import S3Mock

ROUNDS_PER_HOUR = 6


def a_busy_broker_sends_few_requests_and_rolls_nothing() -> None:
    store = S3Mock()
    broker = CopyingBroker("busy", [*store.settings(), WEEK, "penstock.tier.backup.interval.ms=500", "remote.log.manager.task.interval.ms=30000"])
    client = broker.start().client()
    topics = {"plain": 180, "table": 20}
    create(client, "plain", {}, topics["plain"])
    create(client, "table", {"cleanup.policy": "compact"}, topics["table"])
    for offset in range(5):
        if offset == 1:
            requests, rounds = len(store.requests), store.count("PUT", "/manifests/")
        for topic, count in topics.items():
            assert all(client.produce(topic, batch([b"x"], keys=[b"k"]), index)[0] == 0 for index in range(count))
        assert all(broker.groups().commit("g%d" % group, {("plain", 0): offset}) == 0 for group in range(10))
        assert client.delete_records("plain", offset)[0] == 0
        seen = store.count("PUT", "/manifests/")
        wait_for(lambda seen=seen: store.count("PUT", "/manifests/") > seen, "a round", 60)
    hourly = ROUNDS_PER_HOUR * (len(store.requests) - requests) / (store.count("PUT", "/manifests/") - rounds)
    print("%.0f requests an hour" % hourly)
    assert hourly < 100 and len(glob.glob(broker.dir + "/[pt]*/*.log")) == 200
    broker.kill()


def a_large_part_goes_straight_from_its_file() -> None:
    broker = CopyingBroker("large", ["penstock.tier.backup=false"]).start()
    create(broker.client(), "t", {}, 4)
    record = batch([bytes(1000000)])
    for partition, count in enumerate((9, 6, 6, 6)):
        assert all(broker.client().produce("t", record, partition)[0] == 0 for _ in range(count))
    broker.stop()
    broker.settings.pop()
    broker.start().stop_completely()
    assert len(broker.in_bucket("packs/*")) == 3
    assert [line["endOffset"] for line in broker.look("verify").of("partition")] == [9, 6, 6, 6]


def a_backlog_of_segments_waits_for_no_tick() -> None:
    broker = CopyingBroker("backlog", [WEEK, SELDOM, "remote.log.manager.task.interval.ms=3600000", "penstock.tier.backup=false"]).start()
    create(broker.client(), "t", {"segment.bytes": str(8 << 20)})
    broker.settings.pop()
    broker.restart()
    wait_for(lambda: broker.backup_age() == 0, "the first round")
    client, record = broker.client(), batch([bytes(1000000)])
    assert all(client.produce("t", record)[0] == 0 for _ in range(75))
    broker.stop_completely()
    assert broker.look("show").partition("t")["endOffset"] == 75


def the_memory_of_packs_is_returned() -> None:
    broker = CopyingBroker("memory", [WEEK, "penstock.tier.backup.interval.ms=500"]).start()
    client, record, sizes = broker.client(), batch([bytes(100000)]), []
    create(client, "t", {}, 8)
    for partition, count in enumerate([1] + [70] * 7):
        assert all(client.produce("t", record, partition)[0] == 0 for _ in range(count))
        wait_for(lambda: broker.backup_age() == 0, "a complete backup", 60)
        sizes.append(broker.heap_bytes())
    print(sizes)
    wait_for(lambda: broker.heap_bytes() < sizes[0] + 6000000 or is_sanitized(), "the memory of the first round")
    broker.kill()


run(a_busy_broker_sends_few_requests_and_rolls_nothing, a_large_part_goes_straight_from_its_file, a_backlog_of_segments_waits_for_no_tick,
    the_memory_of_packs_is_returned)

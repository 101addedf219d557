"""Which batches each penstock.log.append.mode appends through a mapping, and what the metrics and penstock du report."""
import json, os, subprocess

from tests.harness.append_methods import appended_bytes, can_map, metrics
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, NOT_DURABLE, TMP, Broker, left_out, run, wait_for

SMALL = batch([os.urandom(200)])
LARGE = batch([os.urandom(300000)])
MAPS = can_map(TMP)


def start(name, *settings):
    broker = Broker(name, settings, http=True).start()
    client = broker.client(60)
    for topic in ("t", "idle"):
        assert client.create_topic(topic)[0] == 0
    return broker, client


def segment_bytes(name):
    return os.path.getsize(os.path.join(TMP, name, "t-0", "%020d.log" % 0))


def produce_until_mapped(broker, client, data):
    """Returns the bytes produced."""
    def produce_one():
        assert client.produce("t", data)[0] == 0
        return appended_bytes(broker, "mmap") > 0

    wait_for(produce_one, "an append through the mapping", 60)
    return appended_bytes(broker, "mmap") + appended_bytes(broker, "write")


def mapped_by_du(broker):
    out = subprocess.run([os.path.join(BUILD, "penstock"), "du", "-J", "-b", "127.0.0.1:%d" % broker.port], check=True, capture_output=True)
    return {row["topic"]: row["mapped"] for row in map(json.loads, out.stdout.splitlines())}


def a_slow_partition_is_mapped_by_default_and_trimmed_when_it_goes_quiet():
    broker, client = start("default")

    def is_shown_as_mapped():
        assert client.produce("t", SMALL)[0] == 0
        return metrics(broker)['penstock_partition_mapped{topic="t",partition="0"}'] == 1 and mapped_by_du(broker) == {"t": 1, "idle": 0}

    wait_for(is_shown_as_mapped, "a mapped partition", 60)
    produced = client.produce("t", SMALL)[1] * len(SMALL) + len(SMALL)
    assert appended_bytes(broker, "mmap") > 0
    assert appended_bytes(broker, "mmap") + appended_bytes(broker, "write") == produced
    wait_for(lambda: segment_bytes("default") == produced, "a file that ends with its last batch", 90)
    found = metrics(broker)
    assert found["penstock_log_windows"] == found["penstock_log_window_bytes"] == 0, found
    assert mapped_by_du(broker) == {"t": 0, "idle": 0}
    with open("/proc/%d/maps" % broker.process.pid) as maps:
        assert "/t-0/" not in maps.read()
    broker.stop()


def mode_mmap_maps_large_batches():
    broker, client = start("mmap", "penstock.log.append.mode=mmap")
    produced = produce_until_mapped(broker, client, LARGE)
    broker.stop()
    assert segment_bytes("mmap") == produced


def these_are_written():
    for name, data, settings in (("write", SMALL, ["penstock.log.append.mode=write"]),
                                 ("synced", SMALL, [NOT_DURABLE, "log.flush.interval.messages=2"]),
                                 ("large", LARGE, [])):
        broker, client = start(name, *settings)
        for _ in range(10):
            assert client.produce("t", data)[0] == 0
        assert metrics(broker)["penstock_log_windows"] == 0, name
        assert (appended_bytes(broker, "mmap"), appended_bytes(broker, "write")) == (0, 10 * len(data)), name
        assert segment_bytes(name) == 10 * len(data), name
        broker.stop()


def the_sendfile_counter_counts_what_consumers_get():
    broker, client = start("sendfile")
    assert client.produce("t", LARGE)[0] == 0
    assert metrics(broker)["penstock_sendfile_bytes_total"] == 0
    subprocess.run([os.path.join(BUILD, "penstock"), "consume", "-t", "t", "-o", "beginning", "-e", "-b", "127.0.0.1:%d" % broker.port],
                   check=True, capture_output=True)
    wait_for(lambda: metrics(broker)["penstock_sendfile_bytes_total"] == len(LARGE), "the counter", 60)
    broker.stop()


MAPPED_TESTS = (a_slow_partition_is_mapped_by_default_and_trimmed_when_it_goes_quiet, mode_mmap_maps_large_batches)
if not MAPS:
    left_out("the broker maps nothing on the file system of " + TMP)
run(these_are_written, the_sendfile_counter_counts_what_consumers_get, *(MAPPED_TESTS if MAPS else ()))

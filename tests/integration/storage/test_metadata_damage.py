"""A single node does not start without metadata that it has acknowledged, but needs no help after a torn append."""
import os, subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, Broker, run, wait_for


def killed(name):
    """Returns the broker, its metadata segment, and the segment's size and the synced end before the last change."""
    broker = Broker(name).start()
    segment = Path(broker.dir, "__cluster_metadata-0", "%020d.log" % 0)
    assert broker.client().create_topic("first")[0] == 0
    size, hidden = segment.stat().st_size, {path: path.read_bytes() for path in segment.parent.glob(".*")}
    assert broker.client().create_topic("second")[0] == 0
    broker.kill()
    return broker, segment, size, hidden


def refusal(broker):
    broker.launch()
    wait_for(lambda: broker.process.poll() is not None or broker.has_logged("daemon.ready"), "the outcome of the start")
    assert broker.process.poll() == 1 and not list(Path(broker.dir).glob("*-stray")), broker.text(broker.log_offset)
    return broker.text(broker.log_offset)


def expect_only_the_first_topic(broker):
    topics = broker.start().cli("topics", "list")
    broker.kill()
    assert "first" in topics and "second" not in topics, topics


def a_changed_byte_in_the_last_batch_stops_the_start():
    broker, segment, size, _ = killed("byte")
    intact = segment.read_bytes()
    for position in (size + 9, size + 16, len(intact) - 1):  # the length, the magic and a record
        damaged = bytearray(intact)
        damaged[position] ^= 1
        segment.write_bytes(damaged)
        assert "damaged at byte %d" % size in refusal(broker) and segment.read_bytes() == damaged
    dry_run = subprocess.run([os.path.join(BUILD, "penstock"), "recover", "--dry-run", broker.dir], capture_output=True, text=True)
    assert "damaged at byte %d" % size in dry_run.stdout, dry_run
    os.truncate(segment, size)  # as the manual says
    expect_only_the_first_topic(broker)
    assert broker.has_logged("metadata.end.missing")


def a_torn_append_is_cut_whatever_it_holds():
    broker, segment, _, hidden = killed("torn")
    segment.write_bytes(segment.read_bytes().replace(b"second", b"secomd"))
    for path, content in hidden.items():
        path.write_bytes(content)
    expect_only_the_first_topic(broker)


def a_copy_from_the_middle_of_an_append_opens_even_after_a_power_loss():
    broker, segment, size, _ = killed("copy")
    whole, synced = segment.stat().st_size, segment.with_name(".synced-end")
    ahead = synced.read_bytes()
    os.truncate(segment, whole - 10)
    expect_only_the_first_topic(broker)
    segment.write_bytes(segment.read_bytes()[:size] + bytes(whole))  # that start's first append is torn
    synced.write_bytes(ahead)
    expect_only_the_first_topic(broker)


def a_lost_segment_stops_the_start():
    broker, segment, _, _ = killed("lost")
    for path in segment.parent.glob(".*"):  # as an earlier release leaves the folder
        path.unlink()
    os.truncate(segment, 0)
    assert "no directory has __cluster_metadata-0 with records" in refusal(broker)
    segment.unlink()
    assert "no directory has __cluster_metadata-0 with records" in refusal(broker)


def a_lost_segment_after_a_snapshot_stops_the_start():
    broker = Broker("snapshot", ["metadata.log.max.record.bytes.between.snapshots=1"]).start()
    assert broker.client().create_topic("first")[0] == 0
    broker.kill()
    broker.settings.pop()
    assert broker.start().client().create_topic("second")[0] == 0
    broker.kill()
    segment, = Path(broker.dir).glob("__cluster_metadata-0/*.log")
    os.truncate(segment, 0)
    assert segment.name + " is missing or empty" in refusal(broker)
    segment.unlink()
    assert segment.name + " is missing or empty" in refusal(broker)
    segment.with_name(".synced-end").unlink()  # as the manual says
    expect_only_the_first_topic(broker)


run(a_changed_byte_in_the_last_batch_stops_the_start, a_torn_append_is_cut_whatever_it_holds,
    a_copy_from_the_middle_of_an_append_opens_even_after_a_power_loss, a_lost_segment_stops_the_start,
    a_lost_segment_after_a_snapshot_stops_the_start)

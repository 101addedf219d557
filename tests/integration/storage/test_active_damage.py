"""The active segment of a single node is lost or damaged while the broker is down."""
import os, subprocess
from pathlib import Path

from tests.harness.batches import batch, parse_batches
from tests.harness.penstock import BUILD, Broker, run
from tests.harness.transactions import read_committed

CORRUPT_MESSAGE = 2
VALUES = [b"value %d " % i * 5 for i in range(3)]
BATCH_BYTES = len(batch([VALUES[0]]))
AFTER_GAP = 2000000


def written(name, *ends):
    """Returns a broker with three synced batches, and their segment. Each of `ends` ends one run of the broker."""
    broker = Broker("-".join((name, *ends)), ["replica.high.watermark.checkpoint.interval.ms=3600000"]).start()
    client = broker.client()
    assert client.create_topic("t", configs=[("flush.messages", "1")])[0] == 0
    for i, value in enumerate(VALUES):
        assert client.produce("t", batch([value])) == (0, i)
    getattr(broker, ends[0])()
    for end in ends[1:]:
        getattr(broker.start(), end)()
    broker.lose_journal()
    return broker, Path(broker.dir, "t-0", "%020d.log" % 0)


def command(*words):
    return subprocess.run([os.path.join(BUILD, "penstock"), *words], capture_output=True, text=True, timeout=120).stdout


def health(broker):
    return command("cluster", "status", "-b", "127.0.0.1:%d" % broker.port)


def expect_damage(broker, segment, first, last, end):
    """The damage outlasts a kill, offsets go on from `end`, and the operator can give up `first` to `last`."""
    assert "report missing or damaged records" in command("recover", "--dry-run", broker.dir)
    for turn in range(2):
        client = broker.start().client()
        assert broker.has_logged("log.damaged") and "damaged" in health(broker), broker.text()
        assert client.fetch("t", first)[0] == CORRUPT_MESSAGE
        assert client.produce("t", batch([b"new"])) == (0, end + turn)
        broker.kill()
    assert command("recover", "--accept-loss", segment.parent) == "t-0: gave up offsets %d to %d\n" % (first, last)
    records = parse_batches(broker.start().client().fetch("t", first)[2])
    assert [offset for offset, _, _ in records] == list(range(last + 1, end + 2)) and "damaged" not in health(broker)
    broker.kill()


def flip(segment, position):
    data = bytearray(segment.read_bytes())
    data[position] ^= 1
    segment.write_bytes(data)


def expect_gap(broker, first, end):
    """The broker reports the loss once, and goes on above it."""
    for turn in range(2):
        client = broker.start().client()
        assert client.produce("t", batch([b"new"])) == (0, AFTER_GAP + turn)
        assert read_committed(client, "t") == VALUES[:first] + [b"new"] * (turn + 1) and not broker.has_logged("log.damaged")
        broker.kill()
    (line,) = [line for line in broker.text().splitlines() if " log.loss " in line and "end_missing" in line]
    assert "partition=t-0 first_offset=%d end_offset=%d " % (first, end) in line


def the_only_segment_is_missing():
    for ends in (["stop"], ["stop", "kill"]):
        broker, segment = written("missing", *ends)
        segment.unlink()
        assert "report missing or damaged records" in command("recover", "--dry-run", broker.dir)
        assert "offsets 0 to 2 are missing or damaged" in command("recover", broker.dir)
        expect_gap(broker, 0, 3)
    broker, segment = written("missing", "kill")
    for path in (segment, *Path(broker.dir).glob("*-checkpoint")):  # only the leader epoch is left
        path.unlink()
    expect_gap(broker, 0, 1)


def the_active_segment_is_empty_or_short():
    for ends in (["stop"], ["stop", "kill"]):
        for kept in range(2):
            broker, segment = written("short%d" % kept, *ends)
            os.truncate(segment, kept * BATCH_BYTES)
            expect_gap(broker, kept, 3)


def the_operator_can_give_up_the_end_before_the_start():
    broker, segment = written("given-up", "stop")
    os.truncate(segment, 0)
    assert command("recover", "--accept-loss", segment.parent) == "t-0: gave up offsets 0 to 2\n"
    assert broker.start().client().produce("t", batch([b"new"])) == (0, AFTER_GAP) and not broker.has_logged("log.loss")
    broker.kill()


def a_changed_batch_below_the_recovery_point_is_damage():
    for offset, position in (1, BATCH_BYTES - 5), (2, BATCH_BYTES - 5), (1, 9):  # a record, and the length
        broker, segment = written("synced%d-%d" % (offset, position), "stop", "lose_power")
        flip(segment, offset * BATCH_BYTES + position)
        expect_damage(broker, segment, offset, offset, 3)


def without_a_power_loss_a_changed_batch_is_damage():
    broker, segment = written("unsynced", "kill")
    flip(segment, 2 * BATCH_BYTES - 5)
    assert "set aside" not in command("recover", "--dry-run", broker.dir)
    expect_damage(broker, segment, 1, 1, 3)


def expect_last_batch_aside(broker):
    assert "t-0: set aside" in command("recover", "--dry-run", broker.dir)
    expect_gap(broker, 1, 3)
    folder, = Path(broker.dir).glob("t-0.aside-committed-*")
    assert VALUES[2].decode() in command("dump", "--export", folder)


def the_batches_after_a_cut_are_set_aside():
    for position in (9, BATCH_BYTES - 5):  # the length and a record
        broker, segment = written("cut%d" % position, "lose_power")
        flip(segment, BATCH_BYTES + position)
        expect_last_batch_aside(broker)


def a_batch_that_was_copied_before_or_during_its_write_is_no_damage():
    broker, segment = written("zeros", "stop", "lose_power")
    segment.write_bytes(segment.read_bytes().replace(VALUES[1], bytes(len(VALUES[1]))))
    expect_last_batch_aside(broker)
    broker, segment = written("in-place", "stop", "kill")
    data = segment.read_bytes()
    segment.write_bytes(data[:BATCH_BYTES] + bytes(BATCH_BYTES) + data[2 * BATCH_BYTES:])
    expect_last_batch_aside(broker)


run(the_only_segment_is_missing, the_active_segment_is_empty_or_short, the_operator_can_give_up_the_end_before_the_start,
    a_changed_batch_below_the_recovery_point_is_damage, without_a_power_loss_a_changed_batch_is_damage, the_batches_after_a_cut_are_set_aside,
    a_batch_that_was_copied_before_or_during_its_write_is_no_damage)

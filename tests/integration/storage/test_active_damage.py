"""The active segment of a single node is lost or damaged while the broker is down."""
import os, subprocess
from pathlib import Path

from tests.harness.batches import batch, parse_batches
from tests.harness.penstock import BUILD, Broker, run

CORRUPT_MESSAGE = 2
VALUES = [b"value %d " % i * 5 for i in range(3)]
BATCH_BYTES = len(batch([VALUES[0]]))


def written(name, *ends):
    """Returns a broker with three synced batches, and their segment. Each of `ends` ends one run of the broker."""
    broker = Broker("-".join((name, *ends))).start()
    client = broker.client()
    assert client.create_topic("t", configs=[("flush.messages", "1")])[0] == 0
    for i, value in enumerate(VALUES):
        assert client.produce("t", batch([value])) == (0, i)
    getattr(broker, ends[0])()
    for end in ends[1:]:
        getattr(broker.start(), end)()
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


def the_only_segment_is_missing():
    for ends in (["stop"], ["stop", "kill"]):
        broker, segment = written("missing", *ends)
        segment.unlink()
        expect_damage(broker, segment, 0, 2, 3)
    broker, segment = written("missing", "kill")
    for path in (segment, *Path(broker.dir).glob("*-checkpoint")):  # only the leader epoch is left
        path.unlink()
    expect_damage(broker, segment, 0, 0, 1)


def the_active_segment_is_empty():
    for ends in (["stop"], ["stop", "kill"]):
        broker, segment = written("empty", *ends)
        os.truncate(segment, 0)
        expect_damage(broker, segment, 0, 2, 3)


def the_offsets_of_a_segment_that_is_emptied_after_a_kill_are_not_used_again():
    broker, segment = written("emptied-synced", "kill")
    Path(broker.dir, "recovery-point-offset-checkpoint").write_text("0\n1\nt 0 3\n")
    os.truncate(segment, 0)
    expect_damage(broker, segment, 0, 2, 3)
    broker, segment = written("emptied-unsynced", "kill")  # a power cut can do the same, so this is no damage
    os.truncate(segment, 0)
    Path(broker.dir, "recovery-point-offset-checkpoint").unlink(missing_ok=True)
    Path(broker.dir, "replication-offset-checkpoint").write_text("0\n1\nt 0 3\n")
    for turn in range(2):
        assert "damaged" not in health(broker.start()) and "the log ends at offset 0, but had reached 3" in broker.text()
        assert broker.client().produce("t", batch([b"new"])) == (0, 3 + turn)
        broker.kill()


def a_segment_that_was_copied_while_it_was_empty_is_no_damage():
    broker, segment = written("copied-empty", "kill")
    os.truncate(segment, 0)
    os.utime(segment, (0, os.path.getmtime(segment) - 2))
    Path(broker.dir, "recovery-point-offset-checkpoint").write_text("0\n1\nt 0 3\n")
    assert "damaged" not in health(broker.start()) and broker.client().produce("t", batch([b"new"])) == (0, 3)
    broker.kill()


def a_segment_that_may_be_an_early_copy_is_only_reported():
    broker, segment = written("early", "kill")
    os.truncate(segment, BATCH_BYTES)
    checkpoint = Path(broker.dir, "recovery-point-offset-checkpoint")
    checkpoint.write_text("0\n1\nt 0 3\n")
    assert "damaged" not in health(broker.start()) and "the log ends at offset 1, but had reached 3" in broker.text()
    assert "t 0 1" in checkpoint.read_text(), "new records would count as synced"
    broker.kill()


def a_changed_batch_below_the_recovery_point_is_damage():
    for offset in (1, 2):
        broker, segment = written("synced%d" % offset, "stop", "kill")
        flip(segment, (offset + 1) * BATCH_BYTES - 5)
        expect_damage(broker, segment, offset, offset, 3)


def expect_last_batch_aside(broker, kind):
    assert "t-0: set aside" in command("recover", "--dry-run", broker.dir)
    assert broker.start().client().read_all("t") == VALUES[:1] and "damaged" not in health(broker)
    broker.kill()
    folder, = Path(broker.dir).glob("t-0.aside-%s-*" % kind)
    assert VALUES[2].decode() in command("dump", "--export", folder)


def the_batches_after_a_cut_are_set_aside():
    for position in (9, BATCH_BYTES - 5):  # the length and a record
        broker, segment = written("cut%d" % position, "kill")
        Path(broker.dir, "recovery-point-offset-checkpoint").unlink(missing_ok=True)
        flip(segment, BATCH_BYTES + position)
        expect_last_batch_aside(broker, "committed")


def a_batch_that_was_copied_during_its_write_is_no_damage():
    broker, segment = written("zeros", "stop", "kill")
    segment.write_bytes(segment.read_bytes().replace(VALUES[1], bytes(len(VALUES[1]))))
    expect_last_batch_aside(broker, "uncertain")


run(the_only_segment_is_missing, the_active_segment_is_empty, a_segment_that_may_be_an_early_copy_is_only_reported,
    a_changed_batch_below_the_recovery_point_is_damage, the_batches_after_a_cut_are_set_aside,
    a_batch_that_was_copied_during_its_write_is_no_damage, the_offsets_of_a_segment_that_is_emptied_after_a_kill_are_not_used_again,
    a_segment_that_was_copied_while_it_was_empty_is_no_damage)

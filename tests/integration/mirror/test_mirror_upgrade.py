"""This build continues the mirrors of earlier releases. 0.6.0 was the first to have one."""

from tests.harness.batches import batch
from tests.harness.mirroring import await_copy, committed_records
from tests.harness.old_mirrors import FIXTURES, SOURCE_PRODUCER, WITH_MARKER, unpack
from tests.harness.penstock import run

POLICY_VIOLATION = 44


def check_continued(source, target, has_marker):
    await_copy(source, target, "copied")
    assert target.client().produce("copied", batch([b"refused"]))[0] == POLICY_VIOLATION
    # A marker has made the log forget the source's producer, and without one a new producer gets another id. So this batch is no duplicate.
    producer = SOURCE_PRODUCER if has_marker else (*target.client().init_producer_id(), 0)
    assert target.client().produce("promoted", batch([b"second"], producer=producer))[0] == 0
    for topic in "copied", "promoted":
        assert [record.value for record in committed_records(target, topic)] == [b"first", b"second"]


def stored_mirrors_continue():
    for fixture in FIXTURES:
        source, target = unpack(fixture)
        check_continued(source, target.start(), fixture in WITH_MARKER)
        for topic in "copied", "replaced", "overtaken":
            assert source.client().produce(topic, batch([b"later"]))[0] == 0
        stopped = ["replaced", "overtaken"] if fixture.startswith("format_6_") else ["replaced"]
        await_copy(source, target, *{"copied", "overtaken"}.difference(stopped))
        for topic in stopped:
            target.wait_for_event(" mirror.stopped topic=%s " % topic)
            assert "the records that the source lacks" in target.mirror("status", topic, status=1).stdout, (fixture, topic)
            assert target.client().read_all(topic) == [b"first"], (fixture, topic)
        target.stop()
        source.stop()


run(stored_mirrors_continue)

"""This build continues the mirrors of earlier releases. 0.6.0 was the first to have one."""
import os

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.mirroring import Target, await_copy, committed_records
from tests.harness.old_mirrors import FIXTURES, SOURCE_PRODUCER, WITH_MARKER, has_noted, unpack
from tests.harness.penstock import Broker, left_out, run, wait_for
from tests.harness.releases import COMPARED_RELEASES, PROGRAMS, build_commit, has_commit, needs_earlier_release
from tests.harness.transactions import Producer

POLICY_VIOLATION = 44
SMALL = ["transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"]
WITH_MIRROR = COMPARED_RELEASES[COMPARED_RELEASES.index("0.6.0"):]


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


def upgrade_after(end, release):
    name = "%s-%s" % (release, end.__name__)
    source = Broker("source-" + name, SMALL).start()
    assert source.client().init_producer_id() == SOURCE_PRODUCER[:2]
    for topic in "copied", "promoted":
        create(source.client(), topic)
        assert source.client().produce(topic, batch([b"first"], producer=SOURCE_PRODUCER))[0] == 0
    producer = Producer(source.client(), "open", timeout_ms=900000)
    assert producer.send("copied", [b"second"])[0] == 0
    target = Target(source, "target-" + name, SMALL)
    newest, target.program = target.program, os.path.join(build_commit(release, PROGRAMS), "penstockd")
    await_copy(source, target.start(), "copied", "promoted")
    target.mirror("promote", "promoted", "--execute")
    end(target)

    target.program = newest
    assert producer.end() == 0
    check_continued(source, target.start(), has_marker=release == "0.6.0")
    target.stop()
    source.stop()


@needs_earlier_release
def the_copies_outlast_a_stop():
    for release in WITH_MIRROR:
        upgrade_after(Broker.stop, release)


@needs_earlier_release
def the_copies_outlast_a_kill():
    for release in WITH_MIRROR:
        upgrade_after(Broker.kill, release)


@needs_earlier_release
def a_stopped_copy_keeps_its_records_and_gets_safe_advice():
    source = Broker("overtaking", SMALL).start()
    create(source.client(), "t")
    assert source.client().produce("t", batch([b"only here"]))[0] == 0
    target = Target(source, "overtaken", SMALL)
    newest, target.program = target.program, os.path.join(build_commit("0.6.0", PROGRAMS), "penstockd")
    await_copy(source, target.start(), "t")
    target.stop()
    assert source.client().produce("t", batch([b"a", b"b"]))[0] == 0 and source.client().delete_records("t", 3)[0] == 0
    target.start()
    wait_for(lambda: has_noted(target, "records_deleted"), "the stop", 60)
    target.stop()
    target.program = newest
    target.start().wait_for_event(" mirror.stopped ")
    assert "save the records that the source lacks" in target.mirror("status", status=1).stdout
    assert target.client().read_all("t") == [b"only here"]
    target.stop()
    source.stop()


run(stored_mirrors_continue)
if all(map(has_commit, WITH_MIRROR)):
    run(the_copies_outlast_a_stop, the_copies_outlast_a_kill, a_stopped_copy_keeps_its_records_and_gets_safe_advice)
else:
    left_out("the upgrades need the history of the repository")

"""This build continues the mirror of release 0.6.0, which was the first to have one."""
import os
import sys
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.mirroring import Target, await_copy, committed_records
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.releases import PROGRAMS, build_commit, has_commit
from tests.harness.transactions import Producer

POLICY_VIOLATION = 44
SMALL = ["transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1"]


def upgrade_after(end):
    source = Broker("source-" + end.__name__, SMALL).start()
    for topic in "copied", "promoted":
        create(source.client(), topic)
        assert source.client().produce(topic, batch([b"first"], producer=(7000, 0, 0)))[0] == 0
    producer = Producer(source.client(), "open", timeout_ms=900000)
    assert producer.send("copied", [b"second"])[0] == 0
    target = Target(source, "target-" + end.__name__, SMALL)
    newest, target.program = target.program, os.path.join(build_commit("0.6.0", PROGRAMS), "penstockd")
    await_copy(source, target.start(), "copied", "promoted")
    target.mirror("promote", "promoted", "--execute")
    end(target)

    target.program = newest
    assert producer.end() == 0
    await_copy(source, target.start(), "copied")
    assert target.client().produce("copied", batch([b"refused"]))[0] == POLICY_VIOLATION
    # The promotion made the log forget the source's producers, so this batch is no duplicate.
    assert target.client().produce("promoted", batch([b"second"], producer=(7000, 0, 0)))[0] == 0
    for topic in "copied", "promoted":
        assert [record.value for record in committed_records(target, topic)] == [b"first", b"second"]
    target.stop()
    source.stop()


def the_copies_outlast_a_stop():
    upgrade_after(Broker.stop)


def the_copies_outlast_a_kill():
    upgrade_after(Broker.kill)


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
    wait_for(lambda: any(b"records_deleted" in log.read_bytes() for log in Path(target.dir).glob("__cluster_metadata-0/*.log")), "the stop", 60)
    target.stop()
    target.program = newest
    target.start().wait_for_event(" mirror.stopped ")
    assert "save the records that the source lacks" in target.mirror("status", status=1).stdout
    assert target.client().read_all("t") == [b"only here"]
    target.stop()
    source.stop()


if not has_commit("0.6.0"):
    print("needs the history of the repository")
    sys.exit(77)
run(the_copies_outlast_a_stop, the_copies_outlast_a_kill, a_stopped_copy_keeps_its_records_and_gets_safe_advice)

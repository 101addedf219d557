"""The data directories of an earlier release's mirror and of its source, and the code that created them.

`PENSTOCK_BUILD=FOLDER python3 -m tests.harness.old_mirrors NAME...` creates them again, if FOLDER has the programs of the Nth release for the names
that begin with format_N_. Never replace the ones in tests/vectors/mirrors, because every later release must read them."""
import os
import sys
import tarfile
from pathlib import Path

from tests import ROOT
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.mirroring import Target, await_copy
from tests.harness.old_buckets import without_owner
from tests.harness.penstock import TMP, Broker, wait_for
from tests.harness.transactions import Producer

VECTORS = os.path.join(ROOT, "tests/vectors/mirrors")
FIXTURES = tuple("format_%d_%s" % (number, end) for number in range(6, 11) for end in ("stopped", "killed"))
# Nothing may expire, although the files may be years old.
SETTINGS = ["log.retention.ms=-1", "transaction.state.log.num.partitions=1", "offsets.topic.num.partitions=1", "log.index.size.max.bytes=4096"]
SOURCE_PRODUCER = 0, 0, 0  # the first id that a broker gives out, with its epoch and sequence
# 0.6.0 ends the source's producers with a marker in each promoted log.
# Later releases give out higher ids, unless they have given out the same ones before.
WITH_MARKER = "format_6_stopped", "format_6_killed", "format_7_stopped", "format_8_stopped", "format_9_stopped", "format_10_stopped"


def unpack(fixture: str) -> tuple[Broker, Target]:
    """Returns the running source and the stopped mirror."""
    with tarfile.open(os.path.join(VECTORS, fixture + ".tar.xz")) as archive:
        archive.extractall(Path(TMP, fixture))
    source = Broker(fixture + "/source", SETTINGS).start()
    return source, Target(source, fixture + "/target", SETTINGS)


def has_noted(target: Target, kind: str) -> bool:
    return any(kind.encode() in log.read_bytes() for log in Path(target.dir).glob("__cluster_metadata-0/*.log"))


def record(fixture: str) -> None:
    """Each topic begins with the record "first". The mirror has promoted "promoted".

    The copy of "copied" ends with "second", in a transaction that the source has committed after the mirror's end.
    The source has created "replaced" again, so that copy has stopped.
    The source has deleted offsets 1 and 2 of "overtaken" before they were copied. 0.6.0 has stopped that copy, and later releases have skipped them."""
    os.mkdir(Path(TMP, fixture))
    source, topics = Broker(fixture + "/source", SETTINGS).start(), ("copied", "promoted", "replaced", "overtaken")
    assert source.client().init_producer_id() == SOURCE_PRODUCER[:2]
    for topic in topics:
        create(source.client(), topic)
        assert source.client().produce(topic, batch([b"first"], producer=SOURCE_PRODUCER))[0] == 0
    target = Target(source, fixture + "/target", SETTINGS)
    if fixture in WITH_MARKER:
        target.share_producer_ids()
    await_copy(source, target.start(), *topics)
    target.stop()
    assert source.client().produce("overtaken", batch([b"a", b"b"]))[0] == source.client().delete_records("overtaken", 3)[0] == 0
    assert source.client().delete_topic("replaced") == 0
    create(source.client(), "replaced")
    target.start()
    wait_for(lambda: has_noted(target, "source_changed"), "the stop of the replaced topic", 60)
    wait_for(lambda: has_noted(target, "records_deleted") or target.has_logged("mirror.skipped"), "the overtaken copy", 60)
    producer = Producer(source.client(), "open", timeout_ms=900000)
    assert producer.send("copied", [b"second"])[0] == 0
    await_copy(source, target, "copied")
    target.mirror("promote", "promoted", "--execute")
    (target.kill if fixture.endswith("_killed") else target.stop)()
    assert producer.end() == 0
    source.stop()
    with tarfile.open(os.path.join(VECTORS, fixture + ".tar.xz"), "w:xz") as archive:
        for broker in source, target:
            archive.add(broker.dir, os.path.basename(broker.dir), filter=without_owner)


if __name__ == "__main__":
    for wanted in set(FIXTURES) & set(sys.argv):
        record(wanted)

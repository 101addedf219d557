"""Buckets of earlier releases, their data directories, and the code that created them.

`PENSTOCK_BUILD=FOLDER python3 -m tests.harness.old_buckets NAME...` creates them again, if FOLDER has the programs of 0.4.0, of 0.5.0
for the names that begin with manifests_, or of the Nth release for those that begin with format_N_. Never replace the ones in
tests/vectors/buckets, because every later release must read them."""
import json
import os
import shutil
import sys
import tarfile
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests import ROOT
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import TMP, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.schemas import Schemas, avro_record
from tests.harness.teams import AUTHORIZER
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, SMALL_SEGMENTS, TIERED, value_at
from tests.harness.transactions import Producer

VECTORS = os.path.join(ROOT, "tests/vectors/buckets")
# Nothing may expire, although the files may be years old.
SETTINGS = ["log.retention.ms=-1", "offsets.retention.minutes=2000000000", "penstock.tier.delete.delay.ms=604800000",
            "super.users=User:ANONYMOUS", AUTHORIZER, "penstock.cluster.id=shop"]
WITH_QUEUE = tuple(release + end for release in ("manifests", *("format_%d" % number for number in range(6, 11))) for end in ("_stopped", "_killed"))
State = dict[str, Any]


def unpack(fixture: str, name: str, settings: Sequence[str] = (), age_days: int = 0) -> tuple[BackedUpBroker, State]:
    """Returns a stopped broker with that bucket and data directory, and the state_of() that a restore must give.

    The bucket's modification times say that it was last written `age_days` ago."""
    folder = Path(TMP, name)
    with tarfile.open(os.path.join(VECTORS, fixture + ".tar.xz")) as archive:
        archive.extractall(folder)
    age = time.time() - age_days * 86400 - (folder / "state.json").stat().st_mtime
    for path in (folder / "bucket").rglob("*"):  # or the sweep would take the old layout for expired
        os.utime(path, (path.stat().st_mtime + age,) * 2)
    broker = BackedUpBroker(name + "/data", [*SETTINGS[:-1], "log.cleaner.enable=false", *settings], bucket=str(folder / "bucket"), http=True)
    return broker, json.loads((folder / "state.json").read_text())


def records_of(broker: BackedUpBroker, topic: str) -> list[list[Any]]:
    """Returns the partition, offset, key and value of each committed record."""
    lines = broker.cli("consume", topic, "-o", "beginning", "-e", "-J", "-q", "-X", "isolation.level=read_committed").splitlines()
    return sorted([one["partition"], one["offset"], one["key"], one["payload"].rstrip(". ")] for one in map(json.loads, lines))


def state_of(broker: BackedUpBroker) -> State:
    topics = [topic["name"] for topic in ask(broker.client(), "Metadata", 12, {"topics": None})["topics"]]
    return {"records": {topic: records_of(broker, topic) for topic in topics if not topic.startswith("_")},
            "positions": {"%s-%d" % key: offset for key, offset in broker.positions("billing").items()},
            "schemas": [one["schema"] for one in Schemas(broker).get("/schemas")] if "_schemas" in topics else [],
            "alice": ["alice" in broker.cli(kind, "list") for kind in ("users", "acls")]}


def without_owner(member: tarfile.TarInfo) -> tarfile.TarInfo:
    member.uid, member.gid, member.uname, member.gname = 0, 0, "", ""
    return member


def pack(fixture: str, broker: BackedUpBroker, state: State) -> None:
    Path(TMP, "state.json").write_text(json.dumps(state))
    with tarfile.open(os.path.join(VECTORS, fixture + ".tar.xz"), "w:xz") as archive:
        for path, name in (broker.bucket, "bucket"), (broker.dir, "data"), (os.path.join(TMP, "state.json"), "state.json"):
            archive.add(path, name, filter=without_owner)


def stop_and_pack(fixture: str, broker: BackedUpBroker) -> None:
    state = state_of(broker)
    broker.stop()
    pack(fixture, broker, state)


def new_broker(name: str, *settings: str) -> BackedUpBroker:
    return BackedUpBroker(name, [*SETTINGS, "log.cleaner.backoff.ms=50", "log.index.size.max.bytes=4096", *settings], http=True)


def fill_everything(broker: BackedUpBroker) -> None:
    """The backup comes afterwards, so each segment has four records."""
    broker.settings.append("penstock.tier.backup=false")
    client = broker.start().client()
    broker.create_tiered("tiered")
    broker.create_tiered("payments")
    create(client, "orders", SMALL_SEGMENTS, 2)
    create(client, "deleted", SMALL_SEGMENTS)
    create(client, "table", {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0"})
    for topic in "tiered", "orders", "deleted":
        broker.fill(topic, 16)
    for index in range(14):
        assert client.produce("table", batch([value_at(index)], keys=[b"%d" % (index % 3)]))[0] == 0
    committing, aborting = Producer(client, "committing"), Producer(client, "aborting")
    for index in range(5):
        assert committing.send("payments", [value_at(index)])[0] == aborting.send("payments", [value_at(index, b"no")])[0] == 0
    assert committing.end() == aborting.end(commit=False) == client.delete_records("tiered", 2)[0] == 0
    assert broker.groups().commit("billing", {("orders", 0): 14, ("tiered", 0): 3}) == 0
    Schemas(broker).register("orders-value", avro_record("Order", "id"))
    broker.cli("users", "add", "alice", stdin="only-for-tests\n")
    broker.cli("acls", "allow", "alice", "read", "topic", "orders")
    for topic in "tiered", "payments":
        broker.wait_for_offset(topic, EARLIEST_LOCAL, 8)
    wait_for(lambda: len(records_of(broker, "table")) == 5, "the compaction")
    broker.stop()
    broker.settings.pop()
    broker.start().stop()
    assert broker.start().client().delete_topic("deleted") == 0
    wait_for(lambda: broker.manifests() or broker.in_bucket("deleted/*"), "the marker")


def stopped() -> None:
    broker = new_broker("stopped")
    fill_everything(broker)
    stop_and_pack("stopped", broker)


def killed() -> None:
    """The broker was restored once, and is killed with an open transaction."""
    broker = new_broker("killed", "penstock.tier.backup.interval.ms=500")
    fill_everything(broker)
    broker.stop()
    broker.come_back()
    for topic in "tiered", "orders":
        broker.fill(topic, 6, tag=b"second")
    state, due_ms = state_of(broker), time.time() * 1000
    wait_for(lambda: all((line["completeUpTo"] or 0) > due_ms for line in broker.look("show").of("partition")), "a round")
    assert Producer(broker.client(), "open").send("payments", [b"open"])[0] == 0
    broker.kill()
    pack("killed", broker, state)


def tiered() -> None:
    """There is no backup. The bucket has the offsets 0 to 11."""
    broker = new_broker("tiered", "penstock.tier.backup=false").start()
    broker.create_tiered("tiered")
    broker.fill("tiered", 14)
    broker.wait_for_offset("tiered", EARLIEST_LOCAL, 12)
    stop_and_pack("tiered", broker)


def with_orders(name: str) -> BackedUpBroker:
    broker = new_broker(name).start()
    create(broker.client(), "orders")
    broker.fill("orders", 3)
    assert broker.groups().commit("billing", {("orders", 0): 2}) == 0
    return broker


def timelines() -> None:
    """The broker has started on an empty disk. The state is that from before."""
    broker = with_orders("timelines")
    state = state_of(broker)
    broker.stop()
    broker.lose_disk()
    create(broker.start().client(), "orders")
    broker.fill("orders", 1, tag=b"new")
    broker.stop()
    pack("timelines", broker, state)


def return_to_the_old_copy(broker: BackedUpBroker) -> None:
    broker.stop()
    broker.lose_disk()
    os.rename(broker.dir + ".old", broker.dir)
    broker.start()


def strays() -> None:
    """An old copy of a restored broker has used a leader epoch a second time."""
    broker = with_orders("strays")
    broker.stop()
    broker.start().stop()
    broker.come_back()
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".old")
    assert broker.start().client().produce("orders", batch([b"undone"] * 5))[0] == 0
    return_to_the_old_copy(broker)
    broker.fill("orders", 2, tag=b"new")
    wait_for(lambda: broker.in_bucket("topics/orders/*/0/stray-*"), "the marker")
    stop_and_pack("strays", broker)


def undone() -> None:
    """A topic was emptied by mistake, and an old copy of the data has brought its records back."""
    broker = with_orders("undone")
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".old")
    broker.start().cli("configs", "set", "-t", "orders", "retention.ms=7")
    broker.wait_for_offset("orders", EARLIEST, 3)
    broker.cli("configs", "set", "-t", "orders", "retention.ms=-1")
    broker.fill("orders", 1, tag=b"undone")
    return_to_the_old_copy(broker)
    wait_for(lambda: broker.in_bucket("topics/orders/*/0/stray-*"), "the marker")
    stop_and_pack("undone", broker)


def rehearsed() -> None:
    """A second bucket has served for a trial restore, and has then received more objects from the first."""
    broker, trial = with_orders("rehearsed"), new_broker("trial")
    broker.stop()
    shutil.copytree(broker.bucket, trial.bucket, dirs_exist_ok=True)
    trial.restore()
    trial.start().fill("orders", 1, tag=b"trial")
    trial.stop()
    broker.start().fill("orders", 3)
    state = state_of(broker)
    broker.stop()
    shutil.copytree(broker.bucket, trial.bucket, dirs_exist_ok=True)
    broker.bucket = trial.bucket
    pack("rehearsed", broker, state)


def clock() -> None:
    """The clock was an hour ahead until the last start."""
    broker = BackedUpBroker("clock", SETTINGS, http=True, faults=True)
    broker.shift_clock(-23 * 3600000)
    create(broker.start().client(), "orders")
    broker.fill("orders", 3, timestamp=1)
    broker.stop()
    broker.shift_clock(-24 * 3600000)
    broker.start().fill("orders", 1, timestamp=1)
    stop_and_pack("clock", broker)


def grown() -> None:
    """The last metadata in the bucket lacks a topic, and two partitions of another."""
    broker = with_orders("grown")
    broker.stop()
    earlier = shutil.copytree(broker.in_bucket("metadata")[0], broker.bucket + ".metadata")
    create(broker.start().client(), "young")
    ask(broker.client(), "CreatePartitions", 1, {"timeoutMs": 30000, "topics": [{"name": "orders", "count": 3, "assignments": None}]})
    broker.fill("young", 2)
    broker.fill("orders", 2, partition=2)
    state = state_of(broker)
    broker.stop()
    (folder,) = broker.in_bucket("metadata")
    shutil.rmtree(folder)
    os.rename(earlier, folder)
    pack("grown", broker, state)


def cluster() -> None:
    """Three brokers have stopped in turn. The data directory is empty."""
    from tests.cluster.combined import CombinedCluster, write
    from tests.cluster.routes import Routes
    viewer = BackedUpBroker("cluster", SETTINGS[:-1], http=True)
    with CombinedCluster(["penstock.tier.url=" + viewer.url, "penstock.tier.backup=true"]) as nodes:
        routes = Routes(nodes)
        for topic, settings in ("tiered", TIERED), ("orders", SMALL_SEGMENTS), ("payments", {}):
            routes.create_topic(topic, 2, 3, settings)
            for index in range(10):
                write(routes, topic, value_at(index))
        viewer.port = nodes.brokers[1].port
        records = {topic: records_of(viewer, topic) for topic in ("tiered", "orders", "payments")}
        for node in nodes.brokers.values():
            node.stop()
    os.mkdir(viewer.dir)
    pack("cluster", viewer, {"records": records, "positions": {}, "schemas": [], "alice": [False, False]})


def with_queue(name: str) -> BackedUpBroker:
    """Of the jobs in the queue mail, "done" is finished, "dead" is a dead letter, and "ready" waits."""
    broker = new_broker(name, "penstock.tier.backup.interval.ms=1000")
    fill_everything(broker)
    broker.cli("queues", "create", "mail", "--retention", "-1", "--dead-retention", "-1")
    for job, outcome in ("done", "accept"), ("dead", "reject"):
        broker.cli("queues", "send", "mail", job)
        broker.cli("queues", "receive", "mail", "-c", "1", "--ack", outcome)
    wait_for(lambda: broker.cli("queues", "dead-letters", "mail"), "the dead letter")
    broker.cli("queues", "send", "mail", "ready")
    return broker


def stopped_with_queue(fixture: str) -> None:
    stop_and_pack(fixture, with_queue(fixture))


def killed_with_queue(fixture: str) -> None:
    """The broker was restored once, and is killed with an open transaction."""
    broker = with_queue(fixture)
    broker.stop()
    broker.come_back()
    for topic in "tiered", "orders":
        broker.fill(topic, 6, tag=b"second")
    assert Producer(broker.client(), "open").send("payments", [b"open"])[0] == 0
    state = state_of(broker)
    broker.wait_for_round()
    broker.kill()
    pack(fixture, broker, state)


if __name__ == "__main__":
    for maker in stopped, killed, tiered, timelines, strays, undone, rehearsed, clock, grown, cluster:
        if maker.__name__ in sys.argv:
            maker()
    for wanted in set(WITH_QUEUE) & set(sys.argv):
        (killed_with_queue if wanted.endswith("_killed") else stopped_with_queue)(wanted)

"""A broker and penstock recover repair segments from the bucket, but never with records of another history or an earlier state."""
import contextlib
import shutil
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.metrics import scrape
from tests.harness.penstock import TMP, run, wait_for
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, changed, flipped
from tests.harness.stores import HELD, SLOW_DOWN, S3Mock
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS, TieredBroker, value_at
from tests.harness.transactions import Producer, read_committed

TABLE = {**SMALL_SEGMENTS, "cleanup.policy": "compact", "min.compaction.lag.ms": "86400000", "min.cleanable.dirty.ratio": "0"}
SETTINGS = [*KEEP_ROUNDS, "log.cleaner.backoff.ms=20"]


def segment(broker: TieredBroker, topic: str, base: int) -> Path:
    return Path(broker.dir, topic + "-0", "%020d.log" % base)


def lose(broker: TieredBroker, topic: str, base: int) -> None:
    for path in Path(broker.dir, topic + "-0").glob("%020d.*" % base):
        path.unlink()


def flip(path: Path, position: int) -> None:
    path.write_bytes(flipped(position)(path.read_bytes()))


def wait_until_intact(broker: BackedUpBroker) -> None:
    wait_for(lambda: scrape(broker)["penstock_damaged_replicas"] == 0, "the repairs")


def recover(broker: BackedUpBroker, *flags: str, code: int = 0) -> str:
    done = broker.offline("recover", "--from", broker.url, broker.dir, *flags, code=code)
    return done.stdout + done.stderr


def filled(name: str, store: S3Mock | None = None) -> tuple[BackedUpBroker, list[bytes]]:
    """The closed segments of "plain" are in objects, and those of "table" in packs. The broker is stopped."""
    broker = BackedUpBroker(name, SETTINGS + (store.settings() if store else []), environment=store and store.environment(), http=True).start()
    broker.create_tiered("plain", {"local.retention.bytes": "-2"})
    create(broker.client(), "table", TABLE)
    broker.fill("table", 14)
    values = broker.fill("plain", 14)
    broker.wait_for_offset("plain", EARLIEST_PENDING, 12)
    broker.stop()
    return broker, values


def without_store(broker: BackedUpBroker) -> TieredBroker:
    """Starts the same data directory with a store that is away."""
    away = TieredBroker(Path(broker.dir).name, [*SETTINGS, "penstock.tier.url=file://%s/absent" % Path(TMP).absolute()])
    return away.start()


def test_the_broker_repairs_from_objects_and_packs() -> None:
    broker, values = filled("running")
    for topic in "plain", "table":
        lose(broker, topic, 4)
        flip(segment(broker, topic, 8), 500)
        flip(segment(broker, topic, 8), 2700)
    broker.start()
    for topic in "plain", "table":
        broker.client().fetch(topic, 8)
        broker.wait_for_event("backup.repaired topic=%s partition=0 first_offset=10 " % topic)
    wait_until_intact(broker)
    assert broker.values("plain") == broker.values("table") == values
    broker.stop()
    broker.offline("recover", broker.dir)
    assert broker.has_logged("backup.complete") and not broker.has_logged("backup.copy.kept")


def test_aborted_records_stay_hidden() -> None:
    broker = BackedUpBroker("aborts", SETTINGS, http=True).start()
    create(broker.client(), "t", SMALL_SEGMENTS)
    producer = Producer(broker.client(), "shop")
    for index in range(12):
        assert producer.send("t", [value_at(index)])[0] == producer.end(commit=index % 2 == 0) == 0
    broker.stop()
    lose(broker, "t", broker.segment_bases("t")[1])
    wait_until_intact(broker.start())
    lines = broker.cli("consume", "t", "-o", "beginning", "-e", "-q", "-X", "isolation.level=read_committed").splitlines()
    assert lines == [value_at(index).decode() for index in range(0, 12, 2)]
    broker.stop()


def test_a_coordinator_loads_after_the_repair() -> None:
    broker = BackedUpBroker("groups", SETTINGS).start()
    create(broker.client(), "t", {})
    groups = broker.groups()
    assert alter(broker.client(), TOPIC, "__consumer_offsets", {**TABLE, "internal.segment.bytes": "1024"})[0] == 0
    for index in range(30):
        assert groups.commit("g%d" % index, {("t", 0): index}) == 0
    broker.stop()
    lose(broker, "__consumer_offsets", 0)
    broker.start().wait_for_event("backup.repaired")
    assert broker.positions("g1") == {("t", 0): 1}
    broker.stop()


def test_recover_repairs_segments_ends_and_folders() -> None:
    broker, values = filled("stopped")
    bucket = broker.bucket_files()
    for topic in "plain", "table":
        lose(broker, topic, 4)
        flip(segment(broker, topic, 8), 500)
        segment(broker, topic, 12).write_bytes(b"")
    assert "bucket" in broker.offline("recover", broker.dir, code=1).stdout
    assert "offsets 4 to 7 can be restored" in recover(broker, "--dry-run", code=1) and not segment(broker, "plain", 4).exists()
    with changed(broker.objects("plain")[1], lambda _: None):
        assert "gave up" not in recover(broker, "--accept-loss", code=1)
    recover(broker)
    assert broker.bucket_files() == bucket
    assert broker.start().values("plain") == broker.values("table") == values and not broker.has_logged("log.damaged")
    broker.stop()
    head = broker.heads()[-1]
    shutil.rmtree(broker.dir + "/plain-0")
    recover(broker)
    broker.give_up_folders("table")
    broker.start().stop()
    recover(broker, "--head", head)
    assert broker.start().values("plain") == read_committed(broker.client(), "table") == values
    broker.stop()


def test_recover_leaves_a_restored_tiered_partition_alone() -> None:
    """Its disk has only the marker of the gap, as that of a lost folder has."""
    broker = BackedUpBroker("restored", SETTINGS).start()
    broker.keeps_gaps = True
    broker.create_tiered("t")
    values = broker.fill("t", 6)
    broker.stop()
    broker.come_back("--at", "now")
    broker.resume_cleanup()
    broker.wait_for_offset("t", EARLIEST_LOCAL, 6)
    broker.stop()
    folders = sorted(Path(broker.dir).glob("t-0*"))
    assert "t-0" not in recover(broker) and sorted(Path(broker.dir).glob("t-0*")) == folders
    assert [value in stored for value, stored in zip(values, broker.start().batches("t")[:-1], strict=True)] == [True] * 6
    broker.stop()


def test_a_damaged_object_is_not_used() -> None:
    broker, values = filled("twice")
    lose(broker, "plain", 4)
    with changed(broker.objects("plain")[1], flipped(7)):
        broker.start().wait_for_event(".seg is damaged")
        assert not segment(broker, "plain", 4).exists()
    wait_until_intact(broker)
    assert broker.values("plain") == values
    broker.stop()


def test_a_round_follows_a_repair() -> None:
    broker, _ = filled("followed")
    lose(broker, "table", 0)
    with contextlib.ExitStack() as stack:
        for pack in broker.in_bucket("packs/*"):
            stack.enter_context(changed(pack, lambda data: bytes(len(data))))
        broker.start().wait_for_event(" backup.failed ")
    wait_for(lambda: scrape(broker).get("penstock_backup_age_seconds") == 0, "a complete backup")
    broker.stop()


def test_a_repair_outlasts_an_outage_and_a_kill() -> None:
    store = S3Mock()
    broker, values = filled("outage", store)
    lose(broker, "plain", 4)
    unfinished = segment(broker, "plain", 4).with_suffix(".backup.tmp")
    store.choose_fault = lambda _method, _key: SLOW_DOWN
    broker.start().wait_for_event("backup.repair.failed")
    store.choose_fault = lambda _method, key: HELD if key.endswith(".seg") and unfinished.exists() else None
    wait_for(unfinished.exists, "the first chunk")
    broker.kill()
    assert not segment(broker, "plain", 4).exists()
    store.choose_fault = lambda _method, _key: None
    wait_until_intact(broker.start())
    assert broker.values("plain") == values and not unfinished.exists()
    broker.stop()


def test_a_repair_outlasts_a_full_or_failing_disk() -> None:
    stopped, values = filled("disk")
    broker = BackedUpBroker("disk", SETTINGS, http=True, faults=True)
    for error in "ENOSPC", "EIO":
        lose(broker, "plain", 4)
        with changed(stopped.objects("plain")[1], flipped(7)):
            broker.start().wait_for_event(".seg is damaged")
            broker.fail("*", "backup.tmp", error, after=3)
        if error == "ENOSPC":
            broker.wait_for_event("make room for one segment")
        else:
            broker.process.wait(60)
        assert not segment(broker, "plain", 4).exists()
        broker.work()
        wait_until_intact(broker if error == "ENOSPC" else broker.start())
        assert broker.values("plain") == values
        broker.stop()


def assert_refused(broker: BackedUpBroker, topic: str, base: int, reason: str) -> None:
    lose(broker, topic, base)
    assert "the backup cannot supply them" in recover(broker, code=1)
    broker.start().wait_for_event(reason)
    broker.stop()
    assert not segment(broker, topic, base).exists()


def test_a_clone_and_an_old_copy_get_only_their_own_records() -> None:
    broker, values = filled("original")
    clone = BackedUpBroker("clone", SETTINGS, bucket=broker.bucket)
    shutil.copytree(broker.dir, clone.dir, dirs_exist_ok=True)
    clone.start().fill("plain", 8, tag=b"c")
    clone.wait_for_offset("plain", EARLIEST_PENDING, 20)
    clone.stop()
    lose(broker, "plain", 4)
    assert "is not a round" in recover(broker, "--head", clone.heads()[-1], code=1)
    recover(broker)
    away = without_store(broker)
    assert away.values("plain") == values
    away.fill("plain", 8)
    away.stop()
    assert_refused(broker, "plain", 16, "lacks some of these records")


def test_a_new_topic_gets_nothing_from_its_namesake() -> None:
    broker, _ = filled("namesake")
    away = without_store(broker)
    assert away.client().delete_topic("table") == 0
    create(away.client(), "table", TABLE)
    away.fill("table", 14, tag=b"n")
    away.stop()
    assert_refused(broker, "table", 4, "lacks some of these records")


def test_compaction_is_not_undone() -> None:
    broker = BackedUpBroker("compacted", SETTINGS, http=True).start()
    for topic in "current", "outdated":
        create(broker.client(), topic, TABLE)
        for offset in range(14):
            assert broker.client().produce(topic, batch([value_at(offset)], keys=[b"%d" % (9 if offset == 7 else offset)]))[0] == 0

    def compact(running: TieredBroker, topic: str) -> None:
        assert alter(running.client(), TOPIC, topic, {"min.compaction.lag.ms": "0"})[0] == 0
        wait_for(lambda: b"v7 " not in running.client().fetch(topic, 7)[2], "the compaction")
        running.stop()

    compact(broker, "current")
    wanted = segment(broker, "current", 4).read_bytes()
    lose(broker, "current", 4)
    wait_until_intact(broker.start())
    broker.stop()
    assert segment(broker, "current", 4).read_bytes() == wanted
    compact(without_store(broker), "outdated")
    assert_refused(broker, "outdated", 4, "as after a compaction")


def test_lost_metadata_comes_from_a_download_and_newer_records_stay() -> None:
    broker = BackedUpBroker("metadata", SETTINGS).start()
    create(broker.client(), "orders")
    broker.fill("orders", 2)
    broker.stop()
    away = without_store(broker)
    assert away.client().produce("orders", batch([b"newer"]))[0] == 0
    away.stop()
    shutil.rmtree(Path(broker.dir, "__cluster_metadata-0"))
    for name in "metadata.copy", "penstock-bucket":
        Path(broker.dir, name).unlink()
    assert "penstock restore --download URL BACKUP" in broker.offline("recover", broker.dir, code=1).stdout
    steps = broker.offline("restore", "--download", "--at", "now", broker.url, broker.dir + ".download").stdout
    assert "start no broker on this copy" in steps and "penstock recover --from %s.download " % broker.dir in steps, steps
    done = broker.offline("recover", "--accept-loss", "--new-metadata", "--from", broker.dir + ".download", broker.dir)
    assert "from its folders" not in done.stdout and b"newer" in broker.start().batches("orders")[-1]
    broker.kill()


run(test_the_broker_repairs_from_objects_and_packs, test_aborted_records_stay_hidden, test_recover_repairs_segments_ends_and_folders,
    test_a_damaged_object_is_not_used, test_a_repair_outlasts_an_outage_and_a_kill, test_a_clone_and_an_old_copy_get_only_their_own_records,
    test_a_new_topic_gets_nothing_from_its_namesake, test_a_round_follows_a_repair, test_a_repair_outlasts_a_full_or_failing_disk,
    test_compaction_is_not_undone, test_a_coordinator_loads_after_the_repair, test_lost_metadata_comes_from_a_download_and_newer_records_stay,
    test_recover_leaves_a_restored_tiered_partition_alone)

"""What was deleted leaves the bucket, whatever it shares an object with, and whatever the broker's host is called."""
import re
import shutil
import socket
import time
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.copying import COMPACTED, NEVER_CLEANED, SELDOM, WEEK, CopyingBroker
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.stores import HELD, S3Mock, isolate
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, SMALL_SEGMENTS, TIERED

NO_BACKUP = "penstock.tier.backup=false"


def has(broker: CopyingBroker, value: bytes) -> bool:
    time.sleep(0.05)  # a caller that polls must leave the broker time to run
    with broker.suspended():
        return any(value in path.read_bytes() for path in Path(broker.bucket).rglob("*") if not path.is_dir())


def test_an_expired_record_leaves_the_pack_of_a_quiet_topic():
    broker = CopyingBroker("pack", [NO_BACKUP]).start()
    for topic in "quiet", "large", "visits":
        create(broker.client(), topic)
    wanted = broker.fill("quiet", 9)
    large = batch([b"large" * 60000])
    assert all(broker.client().produce("large", large)[0] == 0 for _ in range(4))
    broker.fill("visits", 1, tag=b"private")
    broker.settings.pop()
    broker.restart()
    wait_for(lambda: b"private" in broker.packed(), "the first round")
    assert alter(broker.client(), TOPIC, "visits", {"retention.ms": "1"})[0] == 0
    wait_for(lambda: not has(broker, b"private"), "the sweep")
    broker.stop_completely()
    assert max(Path(path).stat().st_size for path in broker.in_bucket("packs/*")) == 4 * len(large), "the large part would move again"
    broker.come_back()
    assert broker.values("quiet") == wanted
    broker.stop()


def test_the_segments_from_before_a_compaction_expire():
    for is_tiered_later in False, True:
        broker = CopyingBroker("compacted-%d" % is_tiered_later).start()
        create(broker.client(), "table", {**COMPACTED, "cleanup.policy": "delete"})
        assert broker.client().produce("table", batch([b"private"], keys=[b"k"]))[0] == 0
        broker.update(10)
        broker.wait_for_offset("table", EARLIEST_PENDING, 5)
        old = Path(broker.objects("table")[0])
        content = old.read_bytes()
        assert b"private" in content and alter(broker.client(), TOPIC, "table", {"cleanup.policy": "compact"})[0] == 0
        wait_for(lambda broker=broker: not has(broker, b"private"), "the sweep")
        if is_tiered_later:
            assert alter(broker.client(), TOPIC, "table", {**TIERED, "cleanup.policy": "delete"})[0] == 0
            broker.wait_for_offset("table", EARLIEST_LOCAL, 9)
            old.write_bytes(content)  # as if the tiering had begun within the period
            wait_for(lambda old=old: not old.exists(), "the sweep")
        broker.stop_completely()
        broker.come_back()
        stored = b"".join(broker.batches("table"))
        assert b"v5 " in stored and b"v10 " in stored and b"private" not in stored
        broker.stop()


def test_the_records_that_a_restore_has_abandoned_expire():
    for flags in ["--download"], []:
        broker = CopyingBroker("abandoned-%d" % len(flags), ["penstock.log.cleanup.paused=true"]).start()
        broker.keeps_gaps = True
        create(broker.client(), "t", SMALL_SEGMENTS)
        broker.fill("t", 6)
        broker.wait_for_offset("t", EARLIEST_PENDING, 4)
        wanted, at = broker.batches("t"), broker.wait_for_round()
        assert ask(broker.client(), "CreatePartitions", 1, {"topics": [{"name": "t", "count": 2, "assignments": None}]})["results"][0]["errorCode"] == 0
        for partition in 0, 1:
            broker.fill("t", 9, partition, tag=b"private")
            broker.wait_for_offset("t", EARLIEST_PENDING, 8, partition)
        broker.stop()
        broker.settings.pop()
        broker.come_back("--at", at, *flags)
        assert has(broker, b"private")
        broker.resume_cleanup()
        wait_for(lambda broker=broker: not has(broker, b"private"), "the sweep")
        broker.stop_completely()
        broker.come_back("--download")
        assert broker.batches("t")[:-1] == wanted
        broker.stop()


def test_a_deletion_ends_the_upload_of_a_segment():
    broker = CopyingBroker("slow", [NO_BACKUP, WEEK, "remote.log.manager.copy.max.bytes.per.second=5000"]).start()
    broker.create_tiered("t", {"internal.segment.bytes": "1000000"})
    assert all(broker.client().produce("t", batch([b"private" * 140000]))[0] == 0 for _ in range(2))
    for _ in range(3):
        broker.wait_for_round()
    assert broker.client().delete_topic("t") == 0
    broker.wait_for_round()  # the whole upload would take three minutes
    assert not has(broker, b"private") and not broker.has_logged("tier.failed")
    broker.stop()


def test_no_segment_arrives_after_an_erasure():
    store = S3Mock()
    store.fail(HELD, "PUT", ".seg")
    broker = CopyingBroker("late", [*store.settings(), NO_BACKUP, WEEK], environment=store.environment()).start()
    broker.create_tiered("t")
    broker.fill("t", 5, tag=b"private")
    wait_for(lambda: store.count("PUT", ".seg"), "the upload")
    rounds = store.count("PUT", "/manifests/")
    wait_for(lambda: store.count("PUT", "/manifests/") > rounds + 1, "rounds beside the upload")
    assert broker.client().delete_topic("t") == 0
    with ThreadPoolExecutor() as pool:
        erasure = pool.submit(broker.offline, "bucket", "erase", store.url, "t", "--wait", "--execute")
        wait([erasure], 3)  # for the time of 30 rounds, the command must not succeed
        is_early = erasure.done() and not erasure.exception()
        store.release()
    assert not is_early
    broker.offline("bucket", "erase", store.url, "t", "--wait", "--execute")
    broker.stop()
    assert not any(b"private" in content for content in store.objects.values())
    store.stop()


def test_a_stop_completes_the_backup_while_a_deleted_topics_upload_hangs():
    store = S3Mock()
    store.fail(HELD, "PUT", ".seg")
    broker = CopyingBroker("hanging", [*store.settings(), WEEK], environment=store.environment()).start()
    broker.url = store.url
    broker.create_tiered("t")
    create(broker.client(), "other")
    broker.fill("t", 5)
    wait_for(lambda: store.count("PUT", ".seg"), "the upload")
    assert broker.client().delete_topic("t") == 0
    wanted = broker.fill("other", 3)
    broker.stop_completely()
    store.release()
    broker.come_back()
    assert broker.values("other") == wanted
    broker.stop()
    store.stop()


def test_an_erasure_finds_a_topic_that_has_left_only_its_groups_positions():
    broker = CopyingBroker("trace", [WEEK]).start()
    groups = broker.groups()
    broker.wait_for_round()
    away = Path(broker.bucket).rename(broker.bucket + ".away")
    create(broker.client(), "t")
    assert groups.commit("billing", {("t", 0): 0}) == 0 and broker.client().delete_topic("t") == 0
    away.rename(broker.bucket)
    broker.stop_completely()
    assert broker.in_bucket("topics/t/*/deletion-*")
    broker.look("erase", "t", "--execute")
    assert not broker.in_bucket("topics/t/*/*")


def test_the_preview_of_an_erasure_counts_abandoned_records_and_no_gap():
    broker = CopyingBroker("preview", [WEEK]).start()
    broker.keeps_gaps = True
    topics = {"plain": {}, "tiered": TIERED, "table": NEVER_CLEANED}

    def fill_all(count: int) -> str:
        for topic in topics:
            broker.fill(topic, count)
        return broker.wait_for_round()

    for topic, settings in topics.items():
        create(broker.client(), topic, settings)
    for _ in range(2):
        at = fill_all(5)
        fill_all(2)
        broker.come_back("--at", at)
    fill_all(1)
    assert all(broker.client().delete_topic(topic) == 0 for topic in topics)
    broker.stop_completely()
    for topic in topics:
        assert "up to 15 records" in broker.look("erase", topic).errors, topic


def test_an_erasure_takes_a_whole_queue_and_no_namesake():
    broker = CopyingBroker("queue", [WEEK]).start()
    broker.cli("queues", "create", "mail")
    broker.cli("queues", "send", "mail", "private", "--delay", "1h")
    broker.fill("mail.dead", 1, tag=b"private")
    for topic in "plain", "plain.dead":
        create(broker.client(), topic)
        broker.fill(topic, 1, tag=b"in " + topic.encode())
        assert broker.client().delete_topic(topic) == 0
    broker.cli("queues", "delete", "mail")
    broker.stop_completely()
    assert "up to 2 records of mail" in broker.look("erase", "mail").errors and has(broker, b"private")
    assert ["reasons" in broker.look("erase", name).errors for name in ("mail", "plain")] == [True, False]
    assert [len(broker.look("erase", name, "--execute").lines) for name in ("mail", "plain")] == [3, 1]
    assert not has(broker, b"private") and has(broker, b"in plain.dead")


def test_the_warning_about_changing_host_names_has_a_remedy_that_works():
    broker = CopyingBroker("hosts")

    def run_on(host: str) -> None:
        socket.sethostname(host)
        broker.start().client().create_topic("cards", 1)
        broker.fill("cards", 1, tag=b"private")
        if host in ("ip-2", "ip-3"):
            broker.wait_for_event(" backup.kept ")
        broker.stop_completely()

    run_on("ip-1")
    run_on("ip-2")
    broker.settings.append(re.findall(r"penstock\.tier\.writer=\w+", broker.text())[-1])
    run_on("ip-3")
    command = re.findall("`penstock (bucket forget .*?)`", broker.text())[-1]
    assert broker.offline(*command.split()).stdout.count("forgot") == 2
    run_on("ip-4")
    assert broker.start().client().delete_topic("cards") == 0
    wait_for(lambda: not has(broker, b"private") and not broker.problems(), "the sweep")
    broker.stop()
    socket.sethostname("localhost")


def test_a_restore_asks_whether_another_writer_was_a_copy():
    broker = CopyingBroker("writers", [WEEK]).start()
    create(broker.client(), "orders")
    broker.stop_completely()
    for writer in "shop/penstock-0", "staging/penstock-0":  # the first name continues the history without one
        broker.settings.append("penstock.tier.writer=" + writer)
        broker.start().fill("orders", 1)
        broker.stop_completely()
    heads = broker.look("show").of("head")
    assert sorted((head["state"], head["host"]) for head in heads) == [("current", "localhost"), ("kept", "localhost")]
    broker.lose_disk()
    for head, end in zip(re.findall(r"--head ([-\w]+)", broker.restore(code=1).errors), (2, 1), strict=True):
        assert broker.restore("--head", head).partition("orders")["endOffset"] == end
        shutil.rmtree(broker.dir)


def test_a_second_backup_is_reported_until_the_first_one_goes_on():
    first = CopyingBroker("first", [SELDOM]).start()
    first.stop_completely()
    second = CopyingBroker("second", bucket=first.bucket).start()
    assert "penstock restore --cluster" in wait_for(lambda: second.problems().get("stray_objects"), "the warning")
    first.start()
    wait_for(lambda: not second.problems(), "good health")
    first.stop()
    second.stop()


isolate()
run(test_an_expired_record_leaves_the_pack_of_a_quiet_topic, test_the_segments_from_before_a_compaction_expire,
    test_the_records_that_a_restore_has_abandoned_expire, test_a_deletion_ends_the_upload_of_a_segment, test_no_segment_arrives_after_an_erasure,
    test_a_stop_completes_the_backup_while_a_deleted_topics_upload_hangs, test_an_erasure_finds_a_topic_that_has_left_only_its_groups_positions,
    test_the_preview_of_an_erasure_counts_abandoned_records_and_no_gap,
    test_an_erasure_takes_a_whole_queue_and_no_namesake, test_the_warning_about_changing_host_names_has_a_remedy_that_works,
    test_a_restore_asks_whether_another_writer_was_a_copy, test_a_second_backup_is_reported_until_the_first_one_goes_on)

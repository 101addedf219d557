"""What the disk limit deletes and spares in a running broker. All topics have the default segment size."""
import glob
import os
import time

from tests.harness.admin import BROKER, alter, create
from tests.harness.batches import batch
from tests.harness.disk_limit import KEY, VALUE, await_limit, fill, set_limit, start_of
from tests.harness.messages import ask
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.tiering import EARLIEST_LOCAL, TieredBroker
from tests.harness.transactions import Producer

LIMITED = [KEY + "=10MB"]
HOUR_MS = 3600000
POLICY_VIOLATION = 44


def now_ms() -> int:
    return int(time.time() * 1000)


def overfill(broker: Broker) -> None:
    """The records are newer than all others, and some of them go."""
    create(broker.client(), "busy")
    fill(broker, "busy", 30, now_ms())
    await_limit(broker)
    assert 10 < start_of(broker, "busy") < 20


def assert_suffix(broker: Broker) -> None:
    start = start_of(broker, "busy")
    assert broker.client().read_all("busy", offset=start, check_crc=False) == [VALUE] * (30 - start)


def only_records_that_expire_anyway_are_deleted() -> None:
    source = Broker("source").start()
    create(source.client(), "copy")
    assert source.client().produce("copy", batch([b"old"]))[0] == 0
    broker = Target(source, "spared", LIMITED, "copy", http=True).start()
    await_copy(source, broker, "copy")
    client = broker.client()
    kept = {"for-ever": {"retention.ms": "-1"}, "table": {"cleanup.policy": "compact"}, "both": {"cleanup.policy": "compact,delete"},
            "schema-history": {"retention.ms": str(2**63 - 1)}, "any-size": {"retention.ms": "-1", "retention.bytes": str(2**63 - 1)},
            "_schemas": {}, "dlq.plain": {"errors.deadletterqueue.group.enable": "true"}}
    for topic, settings in {**kept, "quiet": {}}.items():
        create(client, topic, settings)
        assert client.produce(topic, batch([b"old"], keys=[b"key"]))[0] == 0
    create(client, "open")
    assert Producer(client, "app", timeout_ms=600000).send("open", [b"old"])[0] == 0
    queue = create_queue(broker, "jobs")
    queue.put({"body": "fails"})
    queue.settle("reject", queue.take(1))
    wait_for(lambda: client.fetch("jobs.dead", 0)[2], "the dead letter")
    queue.put({"body": "waits"}, {"body": "later", "delay_ms": HOUR_MS})

    overfill(broker)
    wait_for(lambda: start_of(broker, "quiet") == 1, "the quiet topic to lose its history")
    for topic in *kept, "copy", "open", "jobs", "jobs.dead", "jobs.later":
        assert start_of(broker, topic) == 0, topic
    assert broker.logged_lines("reason=%s limit=10000000 " % KEY)
    wait_for(lambda: not glob.glob(broker.dir + "/*/*.deleted"), "the files to go without the usual delay")
    assert_suffix(broker.restart())
    broker.stop()
    source.stop()


def finished_jobs_go_without_waiting_for_retention() -> None:
    broker = Broker("finished", LIMITED, http=True).start()
    queue = create_queue(broker, "jobs")
    fill(broker, "jobs", 22)
    assert "jobs, which has unfinished jobs" in broker.logged_lines("log.dir.limit.exceeded")[0]
    assert len(queue.finish(22)) == 22
    await_limit(broker)
    broker.stop()


def restart_with_finished_jobs(name: str) -> Broker:
    broker = Broker(name, [*LIMITED, "log.segment.bytes=1048576"], http=True).start()
    create_queue(broker, "jobs")
    fill(broker, "jobs", 16)
    broker.cli("queues", "purge", "jobs", "--execute")
    create(broker.restart().client(), "busy")
    return broker


def old_jobs_go_first_after_a_restart_but_not_after_a_reset() -> None:
    broker = restart_with_finished_jobs("reset")
    fill(broker, "busy", 6, now_ms())
    await_limit(broker)
    assert (start_of(broker, "jobs"), start_of(broker, "busy")) == (4, 0)
    broker.cli("groups", "reset-offsets", "jobs", "-t", "jobs", "--to-earliest", "--execute")
    fill(broker, "busy", 2, now_ms())
    await_limit(broker)
    assert (start_of(broker, "jobs"), start_of(broker, "busy")) == (4, 2)
    broker.stop()


def a_paused_broker_deletes_nothing_and_says_why() -> None:
    broker = Broker("paused", [*LIMITED, "penstock.log.cleanup.paused=true"], http=True).start()

    def is_reported() -> bool:
        return any(finding["check"] == "disk_limit_exceeded" for finding in broker.get("/overview")["health"])

    create(broker.client(), "busy")
    fill(broker, "busy", 22)
    wait_for(is_reported, "the warning")
    assert "11.0 MB of the topic busy, which has its cleanup paused" in broker.cli("cluster", "status")
    assert alter(broker.client(), BROKER, "", {KEY: "20MB", "penstock.log.cleanup.paused": "false"})[0] == 0
    wait_for(lambda: not is_reported(), "the warning to end")
    assert start_of(broker, "busy") == 0
    broker.stop()


def start_with_store(name: str, *settings: str) -> TieredBroker:
    """Only the limit can cause a round of uploads within the test's time."""
    slow = ["remote.log.manager.task.interval.ms=300000", "log.retention.check.interval.ms=300000", "penstock.tier.chunk.bytes=1048576"]
    return TieredBroker(name, [*LIMITED, *slow, *settings]).start()


def tiered_segments_go_first() -> None:
    broker = start_with_store("tiered")
    create(broker.client(), "quiet")
    fill(broker, "quiet", 2, now_ms() - HOUR_MS)
    create(broker.client(), "busy", {"remote.storage.enable": "true"})
    fill(broker, "busy", 30)
    await_limit(broker)
    assert broker.offset("busy", EARLIEST_LOCAL) > 10 and start_of(broker, "quiet") == 0
    assert broker.values("busy") == [VALUE] * 30
    broker.stop()


def the_backup_gets_each_segment_first() -> None:
    broker = start_with_store("backed-up", "penstock.tier.backup=true", "penstock.tier.delete.delay.ms=%d" % HOUR_MS)
    create(broker.client(), "quiet")
    fill(broker, "quiet", 1, now_ms() - HOUR_MS)
    overfill(broker)
    wait_for(lambda: broker.objects("quiet"), "the quiet topic's only segment to be closed and uploaded")
    assert sum(map(os.path.getsize, broker.objects("busy"))) > start_of(broker, "busy") * len(VALUE)
    broker.stop()


def a_move_must_fit_under_the_limit() -> None:
    broker = Broker("moves", LIMITED)
    broker.settings.append("log.dirs=%s/a,%s/b" % (broker.dir, broker.dir))
    client = broker.start().client()

    def move(topic: str) -> int:
        other = broker.dir + ("/b" if os.path.exists("%s/a/%s-0" % (broker.dir, topic)) else "/a")
        response = ask(client, "AlterReplicaLogDirs", 2, {"dirs": [{"path": other, "topics": [{"name": topic, "partitions": [0]}]}]})
        return response["results"][0]["partitions"][0]["errorCode"]

    for topic, count in ("one", 12), ("two", 12), ("small", 1):
        create(client, topic)
        fill(broker, topic, count)
    assert (move("one"), move("small")) == (POLICY_VIOLATION, 0)
    assert start_of(broker, "one") == start_of(broker, "two") == 0
    broker.stop()


def a_failed_deletion_leaves_a_whole_suffix() -> None:
    for error in "ENOSPC", "EIO":
        broker = Broker("fails-" + error, [KEY + "=20MB"], faults=True).start()
        create(broker.client(), "busy")
        fill(broker, "busy", 30)
        broker.fail("rename", "00.log", error)
        set_limit(broker, "10MB")
        broker.wait_for_event("log.segments.deleted" if error == "ENOSPC" else "log.offline")
        broker.kill()
        broker.work()
        await_limit(broker.start())
        assert_suffix(broker)
        broker.stop()


run(only_records_that_expire_anyway_are_deleted, finished_jobs_go_without_waiting_for_retention, a_paused_broker_deletes_nothing_and_says_why,
    tiered_segments_go_first, the_backup_gets_each_segment_first, a_move_must_fit_under_the_limit, a_failed_deletion_leaves_a_whole_suffix,
    old_jobs_go_first_after_a_restart_but_not_after_a_reset)

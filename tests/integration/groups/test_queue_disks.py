"""A queue's retention with a power loss, with jobs that are only in the bucket, and on a full disk."""
import contextlib
import os
import shutil
import signal
from http.client import HTTPException
from pathlib import Path

from tests.harness.admin import TOPIC, alter
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker, durable_files, left_out, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue
from tests.harness.queue_status import await_blocked_queue, await_counts
from tests.harness.relaying import HOUR, RelayBroker
from tests.harness.share_client import SETTINGS
from tests.harness.stores import SLOW_DOWN, S3Mock
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, TIERED, TieredBroker, value_at

REQUEST_TIMED_OUT, KAFKA_STORAGE_ERROR = 7, 56
SMALL = [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0"]
RARE_CHECKS = [*SMALL, "log.retention.check.interval.ms=%d" % HOUR]
try:
    enter_mount_namespace()
    why_no_mounts = None
except Unavailable as why:
    why_no_mounts = str(why)


def copy_folders(patterns: tuple[str, ...], source: str, to: str) -> None:
    for folder in (found for pattern in patterns for found in Path(source).glob(pattern)):
        shutil.rmtree(Path(to, folder.name), ignore_errors=True)
        shutil.copytree(folder, Path(to, folder.name))


def a_job_is_deleted_only_after_its_end_is_synced() -> None:
    broker = RelayBroker("power", [*SMALL, "log.retention.check.interval.ms=100"]).start()

    def has_died_or_deleted(name: str) -> bool:
        try:
            return broker.get("/topics/" + name)["records_at_most"] == 0
        except (OSError, HTTPException):
            broker.process.wait(60)
            return True

    for name, synced in (("letter", "letter.dead-*"), ("state", "__share_group_state-*")):
        unsynced = (name + ".dead-*", "__share_group_state-*")
        worker = create_queue(broker, name, finished_retention_ms=0, lock_ms=HOUR)
        worker.put({"body": "job"})
        broker.stop()
        copy_folders(unsynced, broker.dir, os.path.join(TMP, name))
        broker.start()
        jobs = worker.take(1)
        broker.fail("fdatasync", synced + "/*.log", "KILL")
        with contextlib.suppress(OSError, HTTPException):  # the kill can come before the response
            worker.settle("reject", jobs)
        wait_for(lambda name=name: has_died_or_deleted(name), "the keeper", 60)
        assert broker.process.poll() is not None, "the job was deleted before %s was synced" % synced
        broker.work()
        broker.lose_power()
        copy_folders(unsynced, os.path.join(TMP, name), broker.dir)
        broker.start()
        assert worker.finish(1) == ["job"]
        wait_for(lambda name=name: has_died_or_deleted(name), "the finished job to go", 60)
    broker.stop()


def a_sync_of_the_group_that_a_kill_has_interrupted_is_repeated() -> None:
    broker = RelayBroker("interrupted", RARE_CHECKS).start()
    # The second sync is for the record that says that the queue's partition has a state.
    broker.fail("fdatasync", "/__consumer_offsets-0/*.log", "KILL", 1)
    with contextlib.suppress(OSError, HTTPException):
        create_queue(broker, "mail")
    broker.process.wait(60)
    # If a power cut could still take that record, the next worker would reset the state and repeat all finished jobs.
    broker.fail("fdatasync", "/__consumer_offsets-0/*.log", "KILL")
    assert broker.launch().process.wait(60) == -signal.SIGKILL
    broker.work()
    assert broker.start().ask("PUT", "/queues/mail", {})[0] in (200, 201)
    worker = QueueClient(broker, "mail", "mail")
    worker.put({"body": "job"})
    assert worker.finish(1) == ["job"]
    broker.stop()


def the_bucket_keeps_unfinished_jobs() -> None:
    broker = TieredBroker("tiered", SMALL, http=True, faults=True).start()
    worker = create_queue(broker, "cold", retention_ms=HOUR, lock_ms=24 * HOUR, finished_retention_ms=-1)
    assert alter(broker.client(), TOPIC, "cold", {**TIERED, "retention.bytes": 1})[0] == 0
    bodies = [value_at(i).decode() for i in range(20)]
    worker.put({"body": bodies[0]})
    running = worker.take(1)
    for body in bodies[1:]:
        worker.put({"body": body})
    broker.wait_for_offset("cold", EARLIEST_LOCAL, 12)
    broker.shift_clock(2 * HOUR)

    def dead_bodies() -> list[str]:
        return [one["body"] for one in broker.get("/queues/cold/dead-letters")["dead_letters"]]

    wait_for(lambda: dead_bodies() == bodies[1:], "dead letters with their bodies", 60)
    broker.let_rounds_pass()
    assert broker.offset("cold", EARLIEST) == 0, "the running job holds the log"
    worker.settle("reject", running)
    broker.wait_for_offset("cold", EARLIEST, 12)
    assert dead_bodies() == [*bodies[1:], bodies[0]]
    broker.stop()


def a_job_in_the_bucket_waits_for_the_end_of_an_outage() -> None:
    store = S3Mock()
    broker = TieredBroker("outage", [*SMALL, *store.settings()], http=True, environment=store.environment()).start()
    worker = create_queue(broker, "cold", lock_ms=24 * HOUR, finished_retention_ms=0)
    worker.put({"body": "job"})
    jobs = worker.take(1)
    store.fail(SLOW_DOWN, "GET", ".seg")
    assert alter(broker.client(), TOPIC, "cold", TIERED)[0] == 0
    for i in range(10):
        worker.put({"body": value_at(i).decode()})
    broker.wait_for_offset("cold", EARLIEST_LOCAL, 1)
    worker.settle("reject", jobs)
    assert "object store" in await_blocked_queue(broker)
    store.release()
    assert wait_for(lambda: broker.get("/queues/cold/dead-letters")["dead_letters"], "the dead letter", 120)[0]["body"] == "job"
    broker.stop()
    store.stop()


def delete_records(broker: Broker, topic: str) -> None:
    broker.cli("records", "delete", topic, "-p", "0", "-o", "all")


def a_queue_that_has_filled_the_disk_can_free_it_at_once() -> None:
    if why_no_mounts:
        left_out(why_no_mounts)
        return
    ballast = Path(Disk("disk", 32).path, "ballast")
    ballast.write_bytes(bytes(1 << 20))
    broker = Broker("disk/data", RARE_CHECKS, http=True)
    broker.log = os.path.join(TMP, "disk.log")
    worker = create_queue(broker.start(), "mail")
    assert alter(broker.client(), TOPIC, "mail", {"segment.bytes": 1 << 20})[0] == 0

    def takes_job(client: Client) -> bool:
        return client.produce("mail", batch([bytes(100000)]))[0] == 0

    def is_full() -> bool:
        text = broker.text(broker.log_offset)
        return text.rfind(" log.dir.full ") > text.rfind(" log.dir.space ")

    # A restart frees a little space, after which the disk may not count as full. The ballast makes that certain.
    for restarts in (True, False):
        client = broker.client()
        wait_for(lambda client=client: not takes_job(client) and is_full(), "a full disk", 120)
        if restarts:
            broker.kill()
            ballast.unlink()
            broker.start()
            assert not is_full()
        assert broker.get("/topics/mail")["records_at_most"] > 0, "the jobs are not finished"
        broker.cli("queues", "purge", "mail")
        delete_records(broker, "mail")
        wait_for(lambda: worker.try_put({"body": "next"})[1].get("succeeded"), "room", 60)
        assert worker.finish(1) == ["next"]
        client = broker.client()
        for _ in range(30):
            wait_for(lambda client=client: takes_job(client), "more room than the ballast has left", 60)
    broker.stop()


def queues_are_emptied_on_a_disk_that_another_program_has_filled() -> None:
    if why_no_mounts:
        left_out(why_no_mounts)
        return
    disk = Disk("shared", 32)
    broker = Broker("shared/data", [*RARE_CHECKS, "penstock.log.append.mode=write"], http=True)
    broker.log = os.path.join(TMP, "shared.log")
    worker = create_queue(broker.start(), "mail", lock_ms=HOUR)
    worker.put(*[{"body": "job"}] * 100)
    create_queue(broker, "other").put({"body": "job"})
    disk.fill()
    broker.wait_for_event(" log.dir.full ")
    assert broker.cli("queues", "receive", "other", "-c", "1") == "job\n"
    for job in worker.take(60):  # the results need several new blocks
        worker.settle("accept", [job])
    broker.cli("queues", "purge", "mail")
    await_counts(broker, "mail", [0, 0, 0, 0])
    for name in "mail", "other":
        broker.cli("queues", "delete", name)
    broker.kill()


def a_purge_fails_until_it_has_stored_the_removal_of_the_delayed_jobs() -> None:
    broker = RelayBroker("unsaved", RARE_CHECKS).start()
    create_queue(broker, "mail").put({"body": "job", "delay_ms": HOUR})
    purge = {"topics": [{"name": "mail.later", "partitions": [{"partitionIndex": 0, "offset": 0}]}], "timeoutMs": 30000, "purgesQueue": True}
    broker.fail("pwritev", "/mail.later-0/.manifest", "ENOSPC")
    for _ in range(2):
        assert ask(broker.client(), "DeleteRecords", 2, purge)["topics"][0]["partitions"][0]["errorCode"] == KAFKA_STORAGE_ERROR
    broker.work()
    broker.cli("queues", "purge", "mail")
    assert broker.restart().client().list_offset("mail.later", EARLIEST)[2] > 0
    broker.stop()


def a_purge_or_a_deletion_does_not_wait_for_the_next_check() -> None:
    broker = Broker("early", RARE_CHECKS, http=True).start()
    for name in ("restarted", "purged", "other"):
        worker = create_queue(broker, name, finished_retention_ms=0)
        worker.put({"body": "job"})
    worker.finish(1)
    broker.cli("queues", "purge", "restarted")
    broker.restart()
    delete_records(broker, "restarted")
    await_counts(broker, "restarted", [0, 0, 0, 0])  # a purged job leaves no dead letter
    broker.cli("queues", "purge", "purged")
    wait_for(lambda: broker.get("/topics/purged")["records_at_most"] == 0, "the purged job to go", 60)
    assert broker.get("/topics/other")["records_at_most"] == 1, "other queues keep their distance of one check"
    broker.stop()


def a_purge_waits_for_due_jobs_that_are_on_their_way() -> None:
    broker = RelayBroker("due", [*RARE_CHECKS, "penstock.log.dirs.stall.ms=0"]).start()
    worker = create_queue(broker, "mail")
    assert alter(broker.client(), TOPIC, "mail", {"flush.messages": 1})[0] == 0
    worker.put({"body": "falling due", "delay_ms": HOUR})
    broker.restart()  # so the log is certain to have the setting
    worker.put({"body": "ready"})
    broker.fail("fdatasync", durable_files("mail-0"), "HOLD")
    broker.shift_clock(2 * HOUR)
    wait_for(lambda: any(b"falling due" in log.read_bytes() for log in Path(broker.dir).glob("mail-0/*.log")), "the unsynced job", 60)
    purge = {"topics": [{"name": "mail.later", "partitions": [{"partitionIndex": 0, "offset": 0}]}], "timeoutMs": 0, "purgesQueue": True}
    result = ask(broker.client(), "DeleteRecords", 2, purge)["topics"][0]["partitions"][0]
    broker.work()
    assert result["errorCode"] == REQUEST_TIMED_OUT
    broker.cli("queues", "purge", "mail")
    worker.put({"body": "next"})
    assert worker.finish(1) == ["next"]
    broker.stop()


run(a_job_is_deleted_only_after_its_end_is_synced, the_bucket_keeps_unfinished_jobs, a_job_in_the_bucket_waits_for_the_end_of_an_outage,
    a_queue_that_has_filled_the_disk_can_free_it_at_once, a_purge_or_a_deletion_does_not_wait_for_the_next_check,
    a_purge_waits_for_due_jobs_that_are_on_their_way, queues_are_emptied_on_a_disk_that_another_program_has_filled,
    a_sync_of_the_group_that_a_kill_has_interrupted_is_repeated, a_purge_fails_until_it_has_stored_the_removal_of_the_delayed_jobs)

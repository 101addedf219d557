"""A queue owns its jobs: what it refuses, its retention, and what the status says about it."""
import os
import pty
import shutil
import subprocess
from pathlib import Path

from tests.harness.admin import APPEND, GROUP, TOPIC, alter, create, replace
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue, tear_off
from tests.harness.queue_status import await_counts
from tests.harness.relaying import HOUR, RelayBroker
from tests.harness.share_client import SETTINGS, Member, topic_id

POLICY_VIOLATION = 44
DAY = 24 * HOUR
clock = [0]


def command(line: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), *line.split(), "-b", "127.0.0.1:%d" % broker.port],
                          capture_output=True, text=True, timeout=120)


def warning_of(line: str) -> str:
    done = command(line)
    assert done.returncode == 0, done
    return done.stderr


def status() -> str:
    return command("cluster status").stdout


def pass_time(ms: int) -> None:
    clock[0] += ms
    broker.shift_clock(clock[0])


def stored_jobs(name: str) -> int:
    return broker.get("/topics/" + name)["records_at_most"]


def dead_bodies(name: str) -> list[str]:
    return sorted(one["body"] for one in broker.get("/queues/%s/dead-letters?limit=1000" % name)["dead_letters"])


def await_keeper() -> None:
    """Returns when retention has had its chance in every queue, which a finished job of another one shows."""
    witness.put({"body": "done"})
    witness.finish(1)
    wait_for(lambda: stored_jobs("witness") == 0, "two rounds of the keeper", 60)


def general_commands_name_the_command_to_use() -> None:
    broker.cli("queues", "create", "mail")
    broker.cli("queues", "send", "mail", "done", "waiting")
    broker.cli("queues", "send", "mail", "delayed", "--delay", "1000d")
    broker.cli("queues", "receive", "mail", "-c", "1")
    wait_for(lambda: broker.get("/groups/mail")["state"] == "Empty", "the worker to leave", 60)
    for line, advice in {"groups delete mail": "purge", "groups delete-offsets mail -t mail": "purge",
                         "topics delete mail.dead": "discard", "topics delete mail.later": "purge",
                         "configs set -t mail cleanup.policy=compact": "set", "configs set -t mail retention.ms=1000": "purge",
                         "configs set -t mail.dead retention.ms=1": "discard", "configs set -t mail penstock.queue=other": "delete",
                         "configs set -t mail.later penstock.deliver.to=witness": "pause", "configs set -t mail penstock.deliver.to=witness": "send",
                         "configs set -t mail.dead errors.deadletterqueue.group.enable=false": "set",
                         "configs set -G mail errors.deadletterqueue.copy.record.enable=false": "set",
                         "configs set -G mail share.auto.offset.reset=latest": "purge", "configs set -G mail penstock.queue.state=none": "delete"}.items():
        done = command(line)
        assert done.returncode == 1 and "penstock queues %s mail" % advice in done.stderr, (line, done)
    for path in ("/groups/mail", "/topics/mail.dead"):
        assert "penstock queues" in broker.ask("DELETE", path)[1]["detail"]
    client = broker.client()
    (result,) = ask(client, "DeleteGroups", 3, {"groupsNames": ["mail"]})["results"]
    assert result["errorCode"] == POLICY_VIOLATION and "penstock queues purge mail" in result["errorMessage"], result
    for topic in ("mail.later", "mail.dead"):
        by_id = {"topics": [{"name": None, "topicId": topic_id(client, topic)}], "timeoutMs": 30000}
        assert ask(client, "DeleteTopics", 6, by_id)["responses"][0]["errorCode"] == POLICY_VIOLATION
    assert alter(client, TOPIC, "mail", {"cleanup.policy": "compact"}, operation=APPEND)[0] == POLICY_VIOLATION
    assert alter(client, GROUP, "mail", {"errors.deadletterqueue.topic.name": None})[0] == POLICY_VIOLATION
    assert replace(client, GROUP, "mail", {}) == POLICY_VIOLATION
    assert alter(client, TOPIC, "mail", {"flush.messages": 1, "retention.ms": -1})[0] == 0
    await_counts(broker, "mail", [1, 0, 1, 0])
    assert broker.get("/topics/mail.dead")["queue"] == broker.get("/groups/mail")["queue"] == "mail"


def a_reset_repeats_or_skips_jobs_with_a_warning() -> None:
    def reset(where: str) -> None:
        wait_for(lambda: broker.get("/groups/replay")["state"] == "Empty", "the worker to leave", 60)
        for flag in "", "--execute":
            assert "penstock queues purge replay`" in warning_of("groups reset-offsets replay -t replay %s %s" % (where, flag))

    broker.cli("queues", "create", "replay")
    broker.cli("queues", "send", "replay", "done", "waiting")
    broker.cli("queues", "receive", "replay", "-c", "1")
    await_keeper()
    assert " queue.reset " not in broker.text()
    reset("--to-earliest")
    broker.wait_for_event(" queue.reset ")
    await_counts(broker, "replay", [2, 0, 0, 0])
    assert alter(broker.client(), GROUP, "replay", {"penstock.queue.finished.retention.ms": 0})[0] == 0
    await_keeper()
    assert broker.cli("queues", "receive", "replay", "-c", "1") == "done\n", "the job is unfinished again, so it was kept"
    reset("--to-latest")
    broker.cli("queues", "send", "replay", "new")
    assert broker.cli("queues", "receive", "replay", "-c", "1") == "new\n"


def its_records_can_be_deleted_with_a_warning() -> None:
    worker = create_queue(broker, "cut")
    worker.put({"body": "waiting"}, {"body": "delayed", "delay_ms": 1000 * DAY})
    await_counts(broker, "cut", [1, 0, 1, 0])
    for topic in ("cut", "cut.later"):
        assert "penstock queues purge cut`" in warning_of("records delete %s -p 0 -o all" % topic)
        broker.wait_for_event(" queue.records_deleted topic=%s " % topic)
    worker.put({"body": "new"})
    assert worker.finish(1) == ["new"]
    await_counts(broker, "cut", [0, 0, 0, 1])  # a dead letter stands for the waiting job
    broker.cli("queues", "delete", "cut")


def other_topics_and_groups_get_no_warning() -> None:
    create(broker.client(), "ordinary")
    for line in ("records delete ordinary -p 0 -o all", "records delete witness.dead -p 0 -o all",
                 "groups reset-offsets ordinary --share -t ordinary --to-earliest", "groups reset-offsets ordinary --share -t witness --to-earliest"):
        assert warning_of(line) == "", line


def deleting_its_topic_spares_the_delayed_jobs_and_the_dead_letters() -> None:
    worker = create_queue(broker, "gone")
    worker.put({"body": "dead"})
    worker.settle("reject", worker.take(1))
    worker.put({"body": "waiting"}, {"body": "delayed", "delay_ms": 1000 * DAY})
    await_counts(broker, "gone", [1, 0, 1, 1])
    broker.cli("topics", "delete", "gone")
    assert "penstock queues create gone" in status()
    broker.cli("queues", "create", "gone")
    await_counts(broker, "gone", [0, 0, 1, 1])
    for commands in (["gone", "gone.later", "gone.dead"], ["gone.dead gone gone.later"]):
        broker.cli("queues", "create", "gone")
        for topics in commands:
            broker.cli("topics", "delete", *topics.split())
        assert not broker.get("/topics?find=gone")["topics"]
        wait_for(lambda: "gone" not in status(), "a status without the queue", 60)


def a_new_queue_takes_no_setting_that_an_earlier_release_has_left() -> None:
    broker.cli("configs", "set", "-G", "again", "penstock.queue.paused=true", "penstock.queue.finished.retention.ms=0")
    create_queue(broker, "again")
    found = broker.get("/queues/again")
    assert (found["paused"], found["rules"]["finished_retention_ms"]) == (False, DAY)


def retention_passes_no_unfinished_job() -> None:
    worker = create_queue(broker, "slow", retention_ms=HOUR, lock_ms=7 * DAY, backoff_ms=[7 * DAY], max_running=100)
    worker.put(*({"body": body} for body in ("finished", "running", "retrying")))
    finished, running, retrying = worker.take(3)
    worker.settle("accept", [finished])
    worker.settle("release", [retrying])
    waiting = ["waiting %03d" % i for i in range(250)]  # more than may be in flight
    broker.cli("queues", "send", "slow", *waiting)
    pass_time(2 * HOUR)
    wait_for(lambda: dead_bodies("slow") == ["retrying", *waiting], "dead letters with their bodies", 60)
    await_keeper()
    assert stored_jobs("slow") >= 252, "the running job holds the log"
    worker.settle("reject", [running])
    wait_for(lambda: "running" in dead_bodies("slow") and stored_jobs("slow") == 0, "the last dead letter, and retention", 60)


def a_size_limit_and_a_restart_delete_no_waiting_job() -> None:
    worker = create_queue(broker, "small")
    worker.put({"body": "waiting"})
    assert alter(broker.client(), TOPIC, "small", {"retention.bytes": 0})[0] == 0
    broker.kill()
    broker.start()
    await_keeper()
    assert worker.finish(1) == ["waiting"]


def finished_jobs_go_sooner_unless_the_queue_is_older() -> None:
    for name in ("new", "older"):
        worker = create_queue(broker, name)
        worker.put({"body": "finished"})
        worker.finish(1)
        worker.put({"body": "waiting"})
    assert alter(broker.client(), GROUP, "older", {"penstock.queue.finished.retention.ms": None})[0] == 0
    broker.cli("queues", "create", "older")
    await_keeper()
    assert stored_jobs("new") == 2
    pass_time(2 * DAY)
    wait_for(lambda: stored_jobs("new") == 1, "the finished job to go", 60)
    await_keeper()
    assert (stored_jobs("new"), stored_jobs("older"), dead_bodies("new")) == (1, 2, [])


def the_status_names_a_queue_that_holds_up_jobs() -> None:
    assert "queue" not in status()
    busy, large = create_queue(broker, "busy", max_running=100, lock_ms=7 * DAY), create_queue(broker, "large")
    for _ in range(2):
        busy.put(*[{"body": "job"}] * 60)
    busy.take(100)
    assert not busy.receive()
    assert alter(broker.client(), TOPIC, "large.dead", {"max.message.bytes": 1000})[0] == 0
    large.put({"body": (body := "x" * 2000)})
    large.settle("reject", large.take(1))
    create_queue(broker, "torn")
    tear_off(broker, "torn.dead")
    wanted = ("penstock queues set busy --max-running", "the queue large cannot write its dead letters", "penstock queues create torn")
    wait_for(lambda: len([one for one in broker.get("/overview")["health"] if "queue" in str(one)]) == 3, "three problems", 60)
    assert all(text in status() for text in wanted), status()
    for line in ("set busy --max-running 5000", "create large", "create torn"):
        broker.cli("queues", *line.split())
    busy.take(20)
    wait_for(lambda: dead_bodies("large") == [body] and "queue" not in status(), "the repairs", 60)


def the_status_names_a_delayed_job_that_is_too_large() -> None:
    create_queue(broker, "narrow").put({"body": "x" * 5000, "delay_ms": HOUR})
    assert alter(broker.client(), TOPIC, "narrow", {"max.message.bytes": 2000})[0] == 0
    pass_time(HOUR)
    wait_for(lambda: "queue narrow refuses a delayed job" in status(), "the problem", 60)
    broker.cli("queues", "purge", "narrow")
    wait_for(lambda: "narrow" not in status(), "the end of the problem", 60)


def crash_with(worker: QueueClient, jobs: list[dict]) -> None:
    worker.settle("extend", jobs, lock_ms=1000)
    wait_for(lambda: broker.get("/queues/" + worker.group)["status"]["running"] == 0, "the end of the locks", 60)


def the_jobs_of_a_lost_worker_take_their_last_attempts_in_turns() -> None:
    worker = create_queue(broker, "crash", max_attempts=3, backoff_ms=[0], lock_ms=7 * DAY, partitions=2)
    worker.put(*({"body": str(i), "key": str(i)} for i in range(4)))
    worker.settle("release", worker.take(4))
    crash_with(worker, worker.take(4))
    for turn in range(4):
        jobs = worker.take(1)
        assert [job["attempt"] for job in jobs] == [3], jobs
        if turn == 0:
            assert not worker.receive()
            wait_for(lambda: "queue" in str(broker.get("/overview")["health"]), "the problem", 60)
            assert "the queue crash runs" in status()
            broker.kill()
            broker.start()
        worker.put({"body": "new"})
        assert worker.finish(1) == ["new"] and not worker.receive(), "only new jobs run beside the suspects"
        if turn == 1:
            crash_with(worker, jobs)
        else:
            worker.settle("accept", jobs)
    await_counts(broker, "crash", [0, 0, 0, 1])
    assert "queue crash" not in status()


def every_lost_attempt_counts_and_one_attempt_gets_a_warning() -> None:
    worker = create_queue(broker, "twice", max_attempts=2, backoff_ms=[0], lock_ms=7 * DAY)
    worker.put({"body": "harmless"}, {"body": "crashes"}, {"body": "harmless"})
    for _ in range(2):
        crash_with(worker, worker.take(3))
    await_counts(broker, "twice", [0, 0, 0, 3])
    assert "--max-attempts 3" in command("queues set twice --max-attempts 1").stderr
    assert command("queues set twice --max-attempts 2").stderr == ""


def consumer_of(name: str) -> Member:
    return Member(broker.client(120), name, [(topic_id(broker.client(), name), 0)])


def an_ended_connection_gives_a_backoff_and_a_proper_close_none() -> None:
    create_queue(broker, "cut", backoff_ms=[HOUR], lock_ms=HOUR, partitions=1).put(*[{"body": "job"}] * 3)
    assert len((consumer := consumer_of("cut")).take()) == 3
    consumer.close()
    assert len((consumer := consumer_of("cut")).take()) == 3
    consumer.client.close()
    await_counts(broker, "cut", [0, 0, 3, 0])


def an_attempt_that_a_restart_interrupts_counts() -> None:
    create_queue(broker, "interrupted", max_attempts=2, lock_ms=HOUR, partitions=1).put({"body": "job"})
    for attempt in (1, 2):
        consumer = consumer_of("interrupted")
        assert [job.count for job in consumer.take()] == [attempt]
        broker.kill()
        broker.start()
    await_counts(broker, "interrupted", [0, 0, 0, 1])


def a_long_lock_is_stored_before_its_job_leaves() -> None:
    worker = create_queue(broker, "long", lock_ms=HOUR)
    worker.put({"body": "job"})
    jobs = worker.take(1)
    broker.kill()
    broker.start()
    await_counts(broker, "long", [0, 1, 0, 0])
    worker.settle("accept", jobs)


def attempts_reach_beyond_kafkas_limits() -> None:
    worker = create_queue(broker, "once", max_attempts=1)
    worker.put({"body": "job"})
    worker.settle("release", worker.take(1))
    await_counts(broker, "once", [0, 0, 0, 1])
    assert alter(broker.client(), GROUP, "once", {"share.delivery.count.limit": 3})[0] == POLICY_VIOLATION, "it would have no effect"
    for attempts in (17, 3):
        assert broker.ask("PUT", "/queues/once", {"max_attempts": attempts})[1]["rules"]["max_attempts"] == attempts


def a_duration_without_a_unit_is_spelled_out() -> None:
    done = command("queues create units --retention 345600 --backoff 30,1m --lock 1m --dead-retention -1")
    assert done.returncode == 0 and done.stderr.count("warning") == 2 and "5m45" in done.stderr and "345600s" in done.stderr, done
    assert broker.get("/queues/units")["rules"]["retention_ms"] == 345600


def a_terminal_gets_no_escape_sequence_of_a_job() -> None:
    broker.cli("queues", "send", "units", *["é\x1b[2J\tend"] * 2)
    assert broker.cli("queues", "receive", "units", "-c", "1") == "é\x1b[2J\tend\n"
    ours, theirs = pty.openpty()
    subprocess.run([os.path.join(BUILD, "penstock"), "queues", "receive", "units", "-c", "1", "-b", "127.0.0.1:%d" % broker.port],
                   stdout=theirs, check=True, timeout=120)
    assert os.read(ours, 100).startswith("é\\x1b[2J\tend".encode())


def groups_that_have_lost_their_state_go_on_and_say_so() -> None:
    def copy_states(source: str, to: str) -> None:
        for folder in Path(source).glob("__share_group_state-*"):
            shutil.rmtree(Path(to, folder.name), ignore_errors=True)
            shutil.copytree(folder, Path(to, folder.name))

    broker.stop()
    copy_states(broker.dir, TMP + "/states")
    worker = create_queue(broker.start(), "lost")
    worker.put({"body": "welcome"})
    create(broker.client(), "events")
    broker.cli("produce", "-t", "events", stdin="event")
    broker.cli("configs", "set", "-G", "plain", "share.auto.offset.reset=earliest")
    broker.cli("groups", "reset-offsets", "plain", "--share", "-t", "events", "--to-earliest", "--execute")
    broker.kill()
    copy_states(TMP + "/states", broker.dir)
    broker.start()
    assert wait_for(lambda: worker.try_receive(wait_ms=1000)[1].get("jobs"), "the job", 60)[0]["body"] == "welcome"
    assert broker.cli("consume", "events", "--share", "plain", "-c", "1") == "event\n"
    assert command("cluster losses -J").stdout.count("share_state_missing") == 2 and "lost its progress" in status()


broker = RelayBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0",
                              "log.retention.check.interval.ms=200"]).start()
witness: QueueClient = create_queue(broker, "witness", finished_retention_ms=0)
run(general_commands_name_the_command_to_use, a_reset_repeats_or_skips_jobs_with_a_warning, its_records_can_be_deleted_with_a_warning,
    other_topics_and_groups_get_no_warning, deleting_its_topic_spares_the_delayed_jobs_and_the_dead_letters,
    a_new_queue_takes_no_setting_that_an_earlier_release_has_left, retention_passes_no_unfinished_job,
    a_size_limit_and_a_restart_delete_no_waiting_job, finished_jobs_go_sooner_unless_the_queue_is_older, the_status_names_a_queue_that_holds_up_jobs,
    the_jobs_of_a_lost_worker_take_their_last_attempts_in_turns,
    every_lost_attempt_counts_and_one_attempt_gets_a_warning, the_status_names_a_delayed_job_that_is_too_large,
    an_ended_connection_gives_a_backoff_and_a_proper_close_none, an_attempt_that_a_restart_interrupts_counts,
    a_long_lock_is_stored_before_its_job_leaves, attempts_reach_beyond_kafkas_limits,
    a_duration_without_a_unit_is_spelled_out, a_terminal_gets_no_escape_sequence_of_a_job, groups_that_have_lost_their_state_go_on_and_say_so)
broker.stop()

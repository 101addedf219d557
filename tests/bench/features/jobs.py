"""Queues: sending, finishing and delaying jobs, and their dead letters."""
import functools
import math
import shutil
import time
from types import SimpleNamespace

from confluent_kafka import Producer, ShareConsumer

from tests.bench import queue_cost
from tests.bench.features.trial import API, COMMAND, EVERY_INTERFACE, KAFKA, LIBRARY, PATIENCE_S, VALUE, item_names, scenario
from tests.harness.penstock import wait_for

LIST_JOBS = 100  # the most that a request of the JSON API takes
RUNNING_JOBS_MAX = 2000  # a queue's default, so a worker needs a sync for so many
CLIENTS = 16


def prepare(trial):
    """The first job also creates the coordinator's topic."""
    trial.start()
    trial.command("queues", "create", "mail")
    trial.command("queues", "send", "mail", VALUE)
    trial.command("queues", "receive", "mail", "-c", 1)


def await_status(trial, queue="mail", **counts):
    wanted = {"ready": 0, "running": 0, "delayed": 0, "dead": 0, **counts}
    wait_for(lambda: wanted.items() <= trial.api("GET", "/queues/" + queue)["status"].items(), "the status %s" % wanted, PATIENCE_S)


def post_jobs(trial, jobs):
    for first in range(0, len(jobs), LIST_JOBS):
        assert trial.api("POST", "/queues/mail/jobs", {"jobs": jobs[first:first + LIST_JOBS]})["failed"] == []


def sender(trial, topic, count, is_delayed=False):
    """Returns the function that sends the records, and the work that it needs. A delayed record is due at once."""
    headers = {"penstock-deliver-at": "%d" % (time.time() * 1000)} if is_delayed else {}
    work = {"syncs": math.ceil(count / LIST_JOBS) if trial.interface == API else 1, "written": count * len(VALUE)}
    if trial.interface == API:
        return functools.partial(post_jobs, trial, [{"body": VALUE, **({"delay_ms": 1} if is_delayed else {})}] * count), work
    if trial.interface == COMMAND:
        return functools.partial(trial.command, "queues", "send", "mail", *["--delay", "1ms"] * is_delayed, stdin=(VALUE + "\n") * count), work
    if trial.interface == LIBRARY:
        return functools.partial(trial.library, "produce", count, topic, VALUE, *sum(headers.items(), ())), work
    producer = Producer(trial.kafka_settings())
    producer.list_topics(topic, PATIENCE_S)

    def send():
        for _ in range(count):
            producer.produce(topic, VALUE, headers=headers)
        assert producer.flush(PATIENCE_S) == 0

    return send, work


def finish_by_kafka(trial, count):
    consumer = ShareConsumer(trial.kafka_settings(group_id="mail"))
    trial.callback(consumer.close)
    consumer.subscribe(["mail"])
    while count > 0:
        count -= len(consumer.poll(PATIENCE_S))
    consumer.commit_sync(PATIENCE_S)


def finish_by_api(trial, count):
    receipts = []
    while count > 0:
        receipts = [job["receipt"] for job in trial.api("POST", "/queues/mail/receive", {"accept": receipts, "limit": LIST_JOBS, "wait_ms": 1000})["jobs"]]
        count -= len(receipts)
    trial.api("POST", "/queues/mail/accept", {"receipts": receipts})


FINISH = {KAFKA: finish_by_kafka, API: finish_by_api,
          COMMAND: lambda trial, count: trial.command("queues", "receive", "mail", "-c", count),
          LIBRARY: lambda trial, count: trial.run(trial.bench.queues_load, trial.address, "mail", "mail", count, 1, 500, 0, stdin="\n")}


@scenario(50000, *EVERY_INTERFACE)
def jobs(trial, count):
    prepare(trial)
    send, work = sender(trial, "mail", count)
    with trial.row("send jobs", count, **work):
        send()
    await_status(trial, ready=count)
    lists = math.ceil(count / (LIST_JOBS if trial.interface == API else RUNNING_JOBS_MAX))
    with trial.row("receive and accept jobs", count, syncs=lists, trips=lists, sent=count * len(VALUE)):
        FINISH[trial.interface](trial, count)
    await_status(trial)


@scenario(200, COMMAND)
def jobs_with_exec(trial, count):
    """The acknowledgements need not wait for each other."""
    prepare(trial)
    trial.fill("mail", count)
    with trial.row("run a command for each job", count, starts=count, syncs=1):
        trial.command("queues", "receive", "mail", "-c", count, "-D", "", "--exec", "true")
    await_status(trial)


@functools.cache
def install_bullmq(conditions):
    queue_cost.install_bullmq(conditions)


@scenario(8000, API)
def single_jobs(trial, count):
    """The load of queue_cost.py. Each client waits for a sync, and the senders can share theirs with the workers."""
    row, load, broker = "single jobs of 16 senders and 16 workers", (CLIENTS, 1, count, False), trial.start()
    server = queue_cost.QueueServer(SimpleNamespace(server=broker, process=broker.process), trial.folder)
    with trial.row(row, count, syncs=count / CLIENTS, trips=count / CLIENTS):
        server.run(*load)
    await_status(trial, server.QUEUE)
    if not trial.bench.options.no_peers and shutil.which("valkey-server") and shutil.which("npm"):
        install_bullmq(trial.bench.conditions)
        with queue_cost.Redis("valkey-server", trial.bench.conditions, "always") as valkey, trial.row(row, count, "BullMQ") as figures:
            figures["wall"] = valkey.run(*load)  # without the start of Node.js


@scenario(50000, *EVERY_INTERFACE)
def delayed_jobs(trial, count):
    """Each record is written twice, one after the other."""
    prepare(trial)
    send, work = sender(trial, "mail.later", count, is_delayed=True)
    with trial.row("send delayed jobs, until all are delivered", count, syncs=work["syncs"] + 1, written=2 * work["written"]):
        send()
        trial.await_end("mail", 1 + count)
    await_status(trial, ready=count)


@scenario(20000, COMMAND, API)
def waiting_jobs(trial, count):
    prepare(trial)
    ids = item_names(count)
    post_jobs(trial, [{"body": VALUE, "id": name, "delay_ms": 86400000} for name in ids])
    await_status(trial, delayed=count)
    if trial.interface == COMMAND:
        with trial.row("list delayed jobs", count, starts=1, lines=count):
            shown = trial.command("scheduled", "list", "mail.later")
        assert shown.count("item-") == count
    cancelled = ids[::200]
    with trial.row("cancel every 200th delayed job", len(cancelled), syncs=1, starts=trial.interface == COMMAND):
        if trial.interface == COMMAND:
            trial.command("queues", "cancel", "mail", *cancelled)
        else:
            trial.api("POST", "/queues/mail/cancel", {"ids": cancelled})
    await_status(trial, delayed=count - len(cancelled))


@scenario(20000, COMMAND, API)
def dead_letters(trial, count):
    """A rejection first writes the dead letter, and then the job's state. A redrive writes the job, and then its progress."""
    prepare(trial)
    trial.fill("mail", count)
    reject = functools.partial(trial.command, "queues", "receive", "mail", "-c", count, "--ack", "reject")
    if trial.interface == COMMAND:
        with trial.row("reject jobs, until all are dead letters", count, syncs=2 * math.ceil(count / RUNNING_JOBS_MAX), written=count * len(VALUE)):
            reject()
            await_status(trial, dead=count)
        with trial.row("list dead letters", count, starts=1, lines=count, sent=count * len(VALUE)):
            shown = trial.command("queues", "dead-letters", "mail", "-c", count, "-J")
        assert shown.count(VALUE) == count
    else:
        reject()
        await_status(trial, dead=count)
    with trial.row("redrive dead letters", count, syncs=2, written=count * len(VALUE)):
        if trial.interface == COMMAND:
            trial.command("queues", "redrive", "mail")
        while trial.interface == API and trial.api("POST", "/queues/mail/redrive", {"dry_run": False})["more"]:
            pass
    await_status(trial, ready=count)

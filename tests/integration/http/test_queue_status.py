"""A queue has one status in the JSON API, the command line and the metrics."""
import json

from tests.harness.batches import Sent, batch
from tests.harness.http_workers import HttpWorker
from tests.harness.penstock import run, wait_for
from tests.harness.queue_status import await_counts, figures, in_api, in_metrics
from tests.harness.relaying import HOUR, at, now_ms, send
from tests.harness.teams import TeamBroker, grant
from tests.harness.transactions import Producer


def create(name, partitions=1):
    assert broker.ask("PUT", "/queues/" + name, {"partitions": partitions})[0] == 201
    return HttpWorker(broker, name, name)


def add_old_job(name, hours, partition=0):
    broker.shift_clock(-hours * HOUR)
    send(broker.client(), name, [Sent(b"v", [], None)], partition)
    broker.shift_clock(0)


def expect(name, counts, hours=0):
    """bob scrapes the metrics, and may describe only the cluster."""
    await_counts(broker, name, counts)
    for found in (in_api(broker, name), figures(broker.get("/queues?find=" + name)["queues"][0]), in_metrics(broker, name, "bob:secret"),
                  figures(json.loads(broker.cli("queues", "describe", name, "-J")))):
        assert found[:4] == counts and found[4] // HOUR == hours, found


def before_the_first_worker():
    create("fresh", 2)
    expect("fresh", [0, 0, 0, 0])
    assert in_api(broker, "fresh")[4] == 0
    for hours, partition in ((2, 0), (1, 0), (3, 1)):
        add_old_job("fresh", hours, partition)
    send(broker.client(), "fresh.later", [at(b"v", now_ms() + HOUR)])
    expect("fresh", [3, 0, 1, 0], 3)


def through_a_restart_and_a_redrive():
    worker = create("mail")
    for hours in range(10, 0, -1):
        add_old_job("mail", hours)
    jobs = worker.take(9)
    worker.settle("reject", jobs[:4])
    worker.settle("release", jobs[4:5], delay_ms=600000)
    worker.settle("accept", jobs[5:7])
    worker.settle("extend", jobs[7:], lock_ms=600000)
    wait_for(lambda: broker.get("/topics/mail.dead")["records_at_most"] == 4 and in_api(broker, "mail")[3] == 4, "the dead letters")
    expect("mail", [1, 2, 1, 4], 6)
    broker.restart()
    expect("mail", [1, 2, 1, 4], 6)
    assert broker.ask("POST", "/queues/mail/redrive", {"count": 1})[0] == 200
    expect("mail", [2, 2, 1, 3], 6)
    assert broker.ask("POST", "/topics/mail.dead/redrive", {"topic": "mail", "share_group": "mail", "count": 1})[0] == 200
    expect("mail", [3, 2, 1, 2], 6)
    for topic, offset in (("mail.dead", 3), ("mail", 7)):
        assert broker.ask("DELETE", "/topics/%s/records" % topic, {"before": {"0": offset}})[0] == 200
    expect("mail", [3, 2, 0, 1], 3)
    grant(broker.client(), "alice", "ALL Topic mail", "ALL Topic mail.", "ALL Group mail")
    assert in_api(broker, "mail", "alice:secret")[:4] == [3, 2, 0, 1]


def only_committed_jobs_count():
    worker = create("outbox")
    producer = Producer(broker.client(), "writer", timeout_ms=600000)
    for count, commits in ((5, False), (2, True), (1, True)):
        assert producer.send("outbox", [b"v"] * count)[0] == 0
        producer.end(commits)
    assert producer.send("outbox", [b"open"])[0] == 0
    expect("outbox", [3, 0, 0, 0])
    worker.settle("accept", worker.take(3))
    assert in_api(broker, "outbox")[:4] == [0] * 4 and broker.get("/queues/outbox")["status"]["held"] == 1
    assert producer.end(False) == 0
    wait_for(lambda: in_api(broker, "outbox") == [0] * 5, "the abort")


def a_backlog_beyond_the_headers_that_are_read():
    create("large")
    client = broker.client()
    for _ in range(300):
        assert client.produce("large", batch([b"v"] * 10))[0] == 0
    await_counts(broker, "large", [3000, 0, 0, 0])


def what_cannot_be_known_is_not_zero():
    create("partial")
    send(broker.client(), "partial", [Sent(b"v", [], None)])
    await_counts(broker, "partial", [1, 0, 0, 0])
    grant(broker.client(), "alice", "ALL Topic *", "DESCRIBE_CONFIGS Group partial")
    assert in_api(broker, "partial", "alice:secret") == [None] * 5


SMALL = [topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")]
broker = TeamBroker("status", SMALL).start()
grant(broker.client(), "bob", "DESCRIBE Cluster")
run(before_the_first_worker, through_a_restart_and_a_redrive, only_committed_jobs_count, a_backlog_beyond_the_headers_that_are_read,
    what_cannot_be_known_is_not_zero)
broker.stop()

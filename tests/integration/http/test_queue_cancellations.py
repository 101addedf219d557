"""Cancelling many delayed jobs at once: they share a sync, and each id gets its own outcome."""
import os
import subprocess

from tests.harness.journal import skip_in_memory
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.sync_gate import JOURNAL, GatedBroker
from tests.harness.transactions import Producer

HOUR = 3600000


def delay(queue, ids):
    for first in range(0, len(ids), 50):
        queue.put(*({"body": "x", "id": name, "delay_ms": HOUR} for name in ids[first:first + 50]))


def by_api(broker, ids):
    status, body = broker.ask("POST", "/queues/mail/cancel", {"ids": ids})[:2]
    assert status == 200 and [job["id"] for job in body["jobs"]] == ids, body
    return [job["outcome"] for job in body["jobs"]]


def run_command(broker, ids):
    return subprocess.run([os.path.join(BUILD, "penstock"), "queues", "cancel", "mail", *ids, "-b", "127.0.0.1:%d" % broker.port],
                          text=True, capture_output=True, timeout=120)


def by_command(broker, ids):
    done = run_command(broker, ids)
    cancelled = [line.removeprefix("cancelled ") for line in done.stdout.splitlines()]
    outcomes = ["cancelled" if name in cancelled and name not in ids[:at] else "not_delayed" for at, name in enumerate(ids)]
    assert len(cancelled) == outcomes.count("cancelled") == len(ids) - done.stderr.count("no delayed job"), done
    assert done.returncode == ("not_delayed" in outcomes), done
    return outcomes


def waiting(broker):
    return broker.cli("scheduled", "list", "mail.later", "-q").split()


def cancellations_share_a_sync():
    broker = GatedBroker("shared").start()
    queue = create_queue(broker, "mail")
    delay(queue, ["kept"])
    for cancel, count in (by_api, 97), (by_command, 97), (by_command, 197):
        ids, outcomes = ["job-%d" % number for number in range(count)], []
        delay(queue, ids)
        asked = ["unknown", *ids, ids[-1], ids[0]]
        syncs = broker.syncs_of(lambda cancel=cancel, asked=asked, outcomes=outcomes: outcomes.extend(cancel(broker, asked)))
        assert outcomes == ["not_delayed", *["cancelled"] * count, "not_delayed", "not_delayed"]
        assert 1 <= syncs.count(JOURNAL) <= 5, syncs  # the relay's progress and a producer id need some too
        assert waiting(broker) == ["kept"]
    broker.stop()


def a_small_limit_on_batches_refuses_no_cancellation():
    broker = GatedBroker("small").start()
    queue = create_queue(broker, "mail")
    ids = ["%0200d" % number for number in range(12)]
    delay(queue, ids)
    broker.cli("configs", "set", "-t", "mail.later", "max.message.bytes=1000")
    assert by_api(broker, ids[:6]) + by_command(broker, ids[6:]) == ["cancelled"] * 12 and waiting(broker) == []
    broker.stop()


def a_refused_write_confirms_no_cancellation():
    broker = GatedBroker("refused").start()
    ids = ["%0200d" % number for number in range(12)]
    delay(create_queue(broker, "mail", partitions=3), ids)
    broker.cli("configs", "set", "-t", "mail.later", "max.message.bytes=200")
    assert broker.ask("POST", "/queues/mail/cancel", {"ids": ids})[0] == 422
    done = run_command(broker, ids)
    assert (done.returncode, done.stdout, done.stderr.count("may still be delayed")) == (1, "", 12), done
    assert sorted(waiting(broker)) == ids
    broker.cli("configs", "set", "-t", "mail.later", "max.message.bytes=10000")
    assert by_api(broker, ids[:6]) + by_command(broker, ids[6:]) == ["cancelled"] * 12 and waiting(broker) == []
    broker.stop()


def a_job_behind_an_open_transaction_is_pending():
    broker = GatedBroker("pending", ["transaction.state.log.num.partitions=1"]).start()
    queue = create_queue(broker, "mail", partitions=1)
    delay(queue, ["before", "kept"])
    producer = Producer(broker.client(), "open")
    assert producer.send("mail.later", [b"x"])[0] == 0
    delay(queue, ["behind"])
    assert by_api(broker, ["before", "behind", "behind"]) == ["cancelled", "pending", "pending"]
    producer.end(commit=False)
    wait_for(lambda: waiting(broker) == ["kept"], "the cancellations", 60)
    broker.stop()


skip_in_memory()
run(cancellations_share_a_sync, a_small_limit_on_batches_refuses_no_cancellation, a_refused_write_confirms_no_cancellation,
    a_job_behind_an_open_transaction_is_pending)

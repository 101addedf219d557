"""A running broker frees what loses nothing before its disk limit deletes a record."""
import os

from tests.harness.admin import create
from tests.harness.disk_limit import KEY, await_limit, fill, start_of
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.queue_client import create_queue

MONTH_MS = 30 * 86400000


def start_with_orders(name: str) -> Broker:
    """The orders are the oldest records, and no periodic cleanup runs within the test's time."""
    broker = Broker(name, [KEY + "=10MB", "log.cleaner.backoff.ms=300000"], http=True).start()
    create(broker.client(), "orders")
    fill(broker, "orders", 6)
    return broker


def assert_orders_stay(broker: Broker) -> None:
    await_limit(broker)
    assert start_of(broker, "orders") == 0
    broker.stop()


def old_values_go_first() -> None:
    broker = start_with_orders("table")
    create(broker.client(), "table", {"cleanup.policy": "compact"})
    fill(broker, "table", 18)
    assert_orders_stay(broker)


def finished_jobs_go_first() -> None:
    broker = start_with_orders("finished")
    queue = create_queue(broker, "jobs")
    fill(broker, "jobs", 12)
    assert len(queue.finish(12)) == 12
    fill(broker, "orders", 6)
    assert_orders_stay(broker)


def a_delayed_job_does_not_keep_the_delivered_ones() -> None:
    broker = start_with_orders("delayed")
    queue = create_queue(broker, "mail")
    queue.put({"body": "reminder", "delay_ms": MONTH_MS})
    for _ in range(12):
        queue.put({"body": "x" * 400000, "delay_ms": 1})
    assert len(queue.finish(12)) == 12
    wait_for(lambda: start_of(broker, "mail.later") > 0 or start_of(broker, "mail") > 0, "the first cleanup")
    fill(broker, "orders", 8)
    wait_for(lambda: start_of(broker, "mail.later") > 0, "the reminder to move")
    assert "reminder" in broker.cli("consume", "mail.later", "-o", "beginning", "-e")
    assert_orders_stay(broker)


def the_status_names_dead_letters() -> None:
    broker = Broker("dead", [KEY + "=10MB"]).start()
    create(broker.client(), "dlq.plain", {"errors.deadletterqueue.group.enable": "true"})
    fill(broker, "dlq.plain", 22)
    broker.wait_for_event("log.dir.limit.exceeded")
    assert "dlq.plain, which holds dead letters; redrive or discard them" in broker.cli("cluster", "status")
    broker.stop()


def the_limits_of_one_disk_are_added_up() -> None:
    broker = Broker("shared", [KEY + "=45%"])
    broker.settings.append("log.dirs=%s,%s" % (os.path.join(broker.dir, "a"), os.path.join(broker.dir, "b")))
    broker.start().wait_for_event("log.dir.limit.high")
    assert "to 40% or less" in broker.logged_lines("log.dir.limit.high")[0]
    broker.stop()


run(old_values_go_first, finished_jobs_go_first, a_delayed_job_does_not_keep_the_delivered_ones, the_status_names_dead_letters,
    the_limits_of_one_disk_are_added_up)

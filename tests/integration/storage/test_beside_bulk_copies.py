#!/usr/bin/env -S PYTHONPATH=. python3
"""A copy that pauses for a saturated disk holds up neither its user's due records nor the copies on another disk."""
from collections.abc import Callable
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import Sent
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.mirroring import Target
from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.harness.relaying import at, send
from tests.harness.saturation import MEGABYTE, SMALL_BACKLOG
from tests.harness.teams import log_in

RECORDS = 40
RECORDS_TO_SATURATE = 10  # each further one is worth the longest pause


def two_disks(name: str) -> str:
    return "log.dirs=%s,%s" % (Path(TMP, name + "-first"), Path(TMP, name + "-second"))


def disk_of(name: str, topic: str) -> Path:
    return wait_for(lambda: list(Path(TMP).glob("%s-*/%s-0" % (name, topic))), "the folder of " + topic, 60)[0].parent


def check_overtakes(broker: Broker, write_bulk: Callable[[], object], write_small: Callable[[], object]) -> None:
    """If each record of "small" waited for a pause of "bulk", then "bulk" would be complete first."""
    client = broker.client()

    def await_count(topic: str, count: int) -> None:
        wait_for(lambda: client.list_offset(topic, -1)[2] >= count, "%d records in %s" % (count, topic), 120)
    broker.fail("write_back", "/bulk-0/", "HOLD")
    try:
        for _ in range(RECORDS):
            write_bulk()
        await_count("bulk", RECORDS_TO_SATURATE)
        for _ in range(RECORDS):
            count = client.list_offset("small", -1)[2]
            write_small()
            await_count("small", count + 1)
        assert client.list_offset("bulk", -1)[2] < RECORDS
    finally:
        broker.work()
    await_count("bulk", RECORDS)
    broker.stop()


def due_records_of_the_same_user() -> None:
    settings = [two_disks("user"), "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", *plain_users("SASL_PLAINTEXT", "alice"),
                AUTHORIZER, "allow.everyone.if.no.acl.found=true"]
    broker = Broker("user", settings, environment=SMALL_BACKLOG, faults=True).start()
    alice = log_in(broker.port_of("SASL_PLAINTEXT"), "alice")
    create(alice, "events")
    create(alice, "bulk", {"penstock.copy.of": "events"})
    create(alice, "small")
    create(alice, "later", {"penstock.deliver.to": "small"})
    check_overtakes(broker, lambda: broker.client().produce("events", MEGABYTE), lambda: send(alice, "later", [at(b"due", 1)]))


def a_filtered_topic_of_the_same_source_on_another_disk() -> None:
    broker = Broker("filtered", [two_disks("filtered")], environment=SMALL_BACKLOG, faults=True).start()
    client = broker.client()
    create(client, "events")
    create(client, "bulk", {"penstock.copy.of": "events"})
    create(client, "small", {"penstock.copy.of": "events"})
    assert disk_of("filtered", "bulk") != disk_of("filtered", "small")
    check_overtakes(broker, lambda: broker.client().produce("events", MEGABYTE), lambda: send(client, "events", [Sent(b"x", [])]))


def a_mirrored_topic_on_another_disk() -> None:
    source = Broker("source").start()
    client = source.client()
    create(client, "bulk")
    create(client, "small")
    target = Target(source, settings=[two_disks("target")], environment=SMALL_BACKLOG, faults=True).start()
    assert disk_of("target", "bulk") != disk_of("target", "small")
    check_overtakes(target, lambda: client.produce("bulk", MEGABYTE), lambda: send(client, "small", [Sent(b"x", [])]))
    source.stop()


run(due_records_of_the_same_user, a_filtered_topic_of_the_same_source_on_another_disk, a_mirrored_topic_on_another_disk)

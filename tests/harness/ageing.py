"""Records of a given age, and what retention and the status make of them."""
import contextlib
import glob
import os
import re
import shlex
import subprocess
import time

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, Broker, wait_for

DAY_MS = 86400000
NINETY_DAYS = "log.retention.hours=2160"
FREQUENT_CHECKS = "log.retention.check.interval.ms=20"


def days_ago(days: float) -> int:
    return int(time.time() * 1000 - days * DAY_MS)


def write_aged(broker: Broker, topic: str, *ages_in_days: float) -> None:
    """Ages that are over a week apart get a segment each."""
    for days in ages_in_days:
        data = batch([b"%g" % days], days_ago(days))
        wait_for(lambda data=data: broker.client().produce(topic, data)[0] == 0, "a leader of " + topic)


def backdate(paths: list[str], days: float) -> None:
    for path in paths:
        with contextlib.suppress(FileNotFoundError):  # retention has been faster
            os.utime(path, (days_ago(days) / 1000,) * 2)


def arrive_long_ago(broker: Broker, topic: str, days: float = 500) -> None:
    """Makes the local records of partition 0 look as if they had arrived then, so that their timestamps alone decide."""
    backdate(glob.glob("%s/%s-0/*.log" % (broker.dir, topic)), days)


def first_offset(broker: Broker, topic: str) -> int:
    return broker.client().list_offset(topic, -2)[-1]


def let_retention_run(broker: Broker, partitions: int | list[list[int]] = 1) -> None:
    """A new topic loses a record twice, so a whole pass over all logs has run in between."""
    topic = "witness-%d" % time.monotonic_ns()
    create(broker.client(), topic, {"retention.ms": "1"}, partitions)
    for end in 1, 2, 3:
        write_aged(broker, topic, 1)
        wait_for(lambda end=end: first_offset(broker, topic) == end, "a pass of retention")


def missing_defaults(broker: Broker) -> list[str]:
    """Returns the lines of `penstock cluster status` about a default that has gone missing."""
    status = subprocess.run([BUILD + "/penstock", "cluster", "status", "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True, timeout=60)
    assert status.stdout, status
    return [line for line in status.stdout.splitlines() if " is not set, but " in line]


def confirm_as_the_status_says(broker: Broker) -> None:
    (command,) = re.findall("`penstock (.*?)`", missing_defaults(broker)[0])
    broker.cli(*shlex.split(command))

#!/usr/bin/env -S PYTHONPATH=. python3
"""A power cut during a topic's deletion or creation loses no record, and leaves nothing for the operator to do."""
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.penstock import Broker, run, wait_for

QUICK = ["replica.high.watermark.checkpoint.interval.ms=50", "log.flush.start.offset.checkpoint.interval.ms=50"]


def append(client, count):
    for _ in range(count):
        assert client.produce("t", batch([b"v"]))[0] == 0


def a_new_topic_does_not_inherit_offsets_from_checkpoints_that_cannot_be_written():
    for error in "ENOSPC", "EMFILE":
        broker = Broker("inherit-" + error, QUICK, faults=True).start()
        client = broker.client()
        create(client, "t")
        append(client, 20)
        assert client.delete_records("t", 10) == (0, 10)
        for name, line in ("replication-offset-checkpoint", "t 0 20"), ("log-start-offset-checkpoint", "t 0 10"):
            wait_for(lambda path=Path(broker.dir, name), line=line: path.exists() and line in path.read_text(), name)
        broker.fail("open", "-offset-checkpoint", error)
        assert client.delete_topic("t") == 0
        assert client.create_topic("t", waits=False)[0] == 0
        acknowledged = [b"new"] * (client.produce("t", batch([b"new"]))[0] == 0)
        broker.lose_power()
        broker.work()
        assert broker.start().client().read_all("t") == acknowledged
        assert "all is well" in broker.cli("status")
        broker.stop()


run(a_new_topic_does_not_inherit_offsets_from_checkpoints_that_cannot_be_written)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Apache Kafka opens a data directory with key indexes, and lookups are exact after it has appended there."""
import glob
import os
import subprocess

from tests.clients.install import INSTALL
from tests.clients.kafka import Kafka
from tests.cluster.nodes import eventually
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.penstock import BUILD, TMP, Broker


def find(port: int) -> subprocess.CompletedProcess[str]:
    return subprocess.run([os.path.join(BUILD, "penstock"), "find", "t", "k", "-f", "%s ", "-b", "127.0.0.1:%d" % port], capture_output=True,
                          text=True, timeout=120)


INSTALL["java"]()
broker = Broker().start()
kafka = Kafka(os.path.join(TMP, "kafka"), data=broker.dir)
try:
    assert broker.client().create_topic("t", 1, [("penstock.index", "key")])[0] == 0
    assert broker.client().produce("t", batch([b"ours"]))[0] == 0
    eventually(lambda: [path for path in glob.glob(broker.dir + "/t-0/*.keyindex") if os.path.getsize(path) > 0], 120)
    broker.stop()

    kafka.start()
    eventually(lambda: Client(kafka.port).read_all("t") == [b"ours"], 120)
    assert Client(kafka.port).produce("t", batch([b"theirs"]))[0] == 0
    refused = find(kafka.port)
    assert refused.returncode == 1 and "cannot look up records" in refused.stderr, refused
    kafka.stop_cleanly()

    assert find(broker.start().port).stdout == "ours theirs "
finally:
    kafka.stop()
    broker.kill()

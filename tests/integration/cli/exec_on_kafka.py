"""The histories of --exec on Apache Kafka. The client suite queues-kafka runs this."""
import os

from tests.clients.install import INSTALL
from tests.clients.kafka import Kafka
from tests.harness.penstock import TMP, run
from tests.integration.cli.exec_histories import History
from tests.integration.cli.pipelines import QUICK_BROKER, fill, numbers, penstock

SEED = int(os.environ.get("PENSTOCK_SEED", 1))
INSTALL["java"]()
kafka = Kafka(os.path.join(TMP, "exec-kafka"), [*QUICK_BROKER, "offsets.topic.num.partitions=1"])
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % kafka.port)


def restart():
    kafka.stop_cleanly()
    kafka.start()


def an_empty_partition_is_done():
    fill("half", 0, 2)
    penstock("configs set -G half share.auto.offset.reset=earliest")
    penstock("produce half -p 0", numbers(4))
    penstock("consume --share half half -D '' --exec 'exit 127'", status=1, says="stopping")
    assert sorted(penstock("consume --ack accept --share half half -e").split()) == numbers(4).split()


def a_group_that_starts_at_the_end_is_done():
    fill("older", 4, 2)
    assert penstock("consume --ack accept --share late older -e") == b""


def histories_hold():
    History(SEED, "server").run()
    for kind in "range", "share":
        History(SEED, kind, restart).run()


try:
    kafka.start()
    run(an_empty_partition_is_done, a_group_that_starts_at_the_end_is_done, histories_hold)
finally:
    kafka.stop()

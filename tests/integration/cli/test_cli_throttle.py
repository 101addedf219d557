"""What penstock partitions does with a throttle that a killed run has left. tests/cluster/scenarios/test_moves.py has the real moves."""
import os
import subprocess

from tests.harness.penstock import BUILD, Broker, run
from tests.harness.tables import settings_in

RATE = "leader.replication.throttled.rate"
LISTS = ["leader.replication.throttled.replicas=*", "follower.replication.throttled.replicas=*"]


def penstock(*words: str) -> str:
    return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], text=True,
                          stdout=subprocess.PIPE, timeout=120, check=True).stdout


def wait_and_cancel_remove_the_rate_of_a_topic_that_lists_all_replicas() -> None:
    penstock("topics", "create", "wide")
    penstock("configs", "set", "-t", "wide", *LISTS)
    for words in ("wait",), ("cancel", "--execute"):
        penstock("configs", "set", "-n", "1", RATE + "=1000")
        penstock("partitions", "rebalance", "--execute")
        assert RATE in penstock("configs", "describe", "-n", "1")
        penstock("partitions", *words)
        assert RATE not in penstock("configs", "describe", "-n", "1")
        assert set(LISTS) <= set(map("=".join, settings_in(penstock("configs", "describe", "-t", "wide", "-J")).items()))


broker = Broker("throttle", []).start()
try:
    run(wait_and_cancel_remove_the_rate_of_a_topic_that_lists_all_replicas)
finally:
    broker.kill()

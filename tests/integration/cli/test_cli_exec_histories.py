"""Random histories of --exec. $PENSTOCK_SEED chooses others, and $PENSTOCK_ROUNDS longer ones."""
import os, random

from tests.harness.penstock import Broker, reserve_port, run
from tests.integration.cli.exec_histories import History
from tests.integration.cli.pipelines import ASSIGNORS, QUICK_BROKER

SEED, ROUNDS = int(os.environ.get("PENSTOCK_SEED", 1)), int(os.environ.get("PENSTOCK_ROUNDS", 1))
holder, choices = reserve_port(), random.Random(SEED)
broker = Broker("histories", QUICK_BROKER).start(holder.getsockname()[1])
os.environ.update(PENSTOCK_BROKER="127.0.0.1:%d" % broker.port)


def restart():
    choices.choice((broker.kill, broker.stop))()
    broker.start(broker.port)


def changes_of_members_repeat_nothing():
    History(SEED, "range").run(ROUNDS)


def failures_and_restarts_lose_nothing():
    for kind in list(ASSIGNORS)[SEED % len(ASSIGNORS)], "share", "queue":
        History(SEED, kind, restart).run(ROUNDS)


try:
    run(changes_of_members_repeat_nothing, failures_and_restarts_lose_nothing)
    broker.stop()
finally:
    broker.kill()

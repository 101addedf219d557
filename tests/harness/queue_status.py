"""Reads a queue's status as [ready, running, delayed, dead, oldest_age_ms], with None for an unknown figure."""
import os
import re
import subprocess
import time

from tests.harness.penstock import BUILD, Broker, wait_for

STATES = ("ready", "running", "delayed", "dead")
Figures = list[float | None]


def figures(queue: dict) -> Figures:
    return [queue["status"][name] for name in (*STATES, "oldest_age_ms")]


def in_api(broker: Broker, name: str, login: str | None = None) -> Figures:
    return figures(broker.get("/queues/" + name, login=login))


def in_metrics(broker: Broker, name: str, login: str | None = None) -> Figures:
    text = broker.send("/metrics", login=login or broker.login).read().decode()
    samples = {state: float(value) for state, value in re.findall(r'^penstock_queue_\w*job\w+\{queue="%s"(?:,state="(\w+)")?\} (\S+)$' % name, text, re.M)}
    return [*map(samples.get, STATES), samples[""] * 1000 if "" in samples else None]


def await_counts(broker: Broker, name: str, counts: Figures, login: str | None = None) -> None:
    try:
        wait_for(lambda: in_api(broker, name, login)[:4] == counts, "the status", 60)
    except AssertionError:
        assert (found := in_api(broker, name, login)[:4]) == counts, (found, counts)


def await_blocked_queue(broker: Broker) -> str:
    """Waits until `penstock cluster status` says that dead letters cannot be written, and returns its output."""
    def report() -> str:
        time.sleep(0.25)  # the status takes five seconds to report it, and each command costs CPU time
        text = subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "status", "-b", "127.0.0.1:%d" % broker.port],
                              capture_output=True, text=True, timeout=120).stdout
        return text if "cannot write its dead letters" in text else ""

    return wait_for(report, "a blocked queue", 90)

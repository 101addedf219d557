"""Reads a queue's status as [ready, running, delayed, dead, oldest_age_ms], with None for an unknown figure."""
import re

from tests.harness.penstock import Broker, wait_for

STATES = ("ready", "running", "delayed", "dead")
Figures = list[float | None]


def figures(queue: dict) -> Figures:
    return [queue["status"][name] for name in (*STATES, "oldest_age_ms")]


def in_api(broker: Broker, name: str, login: str | None = None) -> Figures:
    return figures(broker.get("/queues/" + name, login=login))


def in_metrics(broker: Broker, name: str, login: str | None = None) -> Figures:
    text = broker.send("/metrics", login=login or broker.login).read().decode()
    samples = {state: float(value) for state, value in re.findall(r'^penstock_queue_\w+\{queue="%s"(?:,state="(\w+)")?\} (\S+)$' % name, text, re.M)}
    return [*map(samples.get, STATES), samples[""] * 1000 if "" in samples else None]


def await_counts(broker: Broker, name: str, counts: Figures, login: str | None = None) -> None:
    try:
        wait_for(lambda: in_api(broker, name, login)[:4] == counts, "the status", 60)
    except AssertionError:
        assert (found := in_api(broker, name, login)[:4]) == counts, (found, counts)

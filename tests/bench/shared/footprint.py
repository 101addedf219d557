"""Measures the memory and start-up time of an idle broker."""
import os, statistics, time

from tests.bench.shared.brokers import Clock
from tests.harness.client import Client

CONNECTIONS = 5000
PARTITIONS = 1000
STARTS = 7


def with_connections(broker, count):
    held = []
    try:
        for _ in range(count):
            held.append(Client(broker.port))
            held[-1].call(18, 0, b"")
        return broker.rss_mb()
    finally:
        for client in held:
            client.close()


def starts_ms(brokers, anew=False):
    """Returns each broker's median start-up time.  The brokers alternate and repeat, because a single start can be off by half."""
    times = [[] for _ in brokers]
    for _ in range(STARTS):
        for broker, taken in zip(brokers, times):
            broker.stop()
            if anew:
                broker.erase()
            os.sync()
            taken.append(broker.start())
    return [statistics.median(taken) for taken in times]


def idle_percent(brokers):
    clocks = [Clock(broker.process.pid) for broker in brokers]
    time.sleep(2)
    return [clock.seconds() / 2 * 100 for clock in clocks]


def of_penstocks(brokers, clients, gigabytes):
    """Every restart follows a clean stop.  The figures show whether data and partitions slow down the start."""
    found = {"first response ms": starts_ms(brokers, anew=True), "idle MB": [broker.rss_mb() for broker in brokers],
             "idle CPU %": idle_percent(brokers),
             "MB with %d connections" % CONNECTIONS: [with_connections(broker, CONNECTIONS) for broker in brokers]}
    for broker in brokers:
        broker.stop()
        broker.start()
        clients.create(broker, "many", PARTITIONS)
    found["MB with %d partitions" % PARTITIONS] = [broker.rss_mb() for broker in brokers]
    found["first response ms with %d partitions" % PARTITIONS] = starts_ms(brokers)
    for broker in brokers:
        clients.create(broker, "large", 1)
        clients.perf(broker, "produce", "large", int(gigabytes * 1e9 / 16384), 16384)
    found["first response ms with %g GB of data more" % gigabytes] = starts_ms(brokers)
    for broker in brokers:
        broker.stop()
        broker.erase()
    return {broker.name: {key: values[i] for key, values in found.items()} for i, broker in enumerate(brokers)}


def of_kafka(broker):
    """Leaves the broker running."""
    found = {"first response ms": broker.start()}
    time.sleep(2)
    found["idle MB"] = broker.rss_mb()
    return found

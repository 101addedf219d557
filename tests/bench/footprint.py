"""Memory and start-up of an idle broker."""
import os, statistics, time

from brokers import Clock, Client

CONNECTIONS = 5000
PARTITIONS = 1000
STARTS = 9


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


def restart_ms(broker):
    """The median: one start alone is off by half now and then."""
    times = []
    for _ in range(STARTS):
        broker.stop()
        os.sync()
        times.append(broker.start())
    return statistics.median(times)


def of_penstock(broker, clients, gigabytes):
    """A clean stop between all of them: what counts is that data and partitions cost no time at the start."""
    firsts = []
    for _ in range(STARTS):
        broker.stop()
        broker.erase()
        firsts.append(broker.start())
    found = {"first answer ms": statistics.median(firsts), "idle MB": broker.rss_mb()}
    clock = Clock(broker.process.pid)
    time.sleep(2)
    found["idle CPU %"] = clock.seconds() / 2 * 100
    found["MB with %d connections" % CONNECTIONS] = with_connections(broker, CONNECTIONS)
    broker.stop()
    broker.start()
    clients.create(broker, "many", PARTITIONS)
    found["MB with %d partitions" % PARTITIONS] = broker.rss_mb()
    found["first answer ms with %d partitions" % PARTITIONS] = restart_ms(broker)
    clients.create(broker, "large", 1)
    clients.measure(broker, "produce", "large", 16384, int(gigabytes * 1e9 / 16384), 1, [])
    found["first answer ms with %g GB of data more" % gigabytes] = restart_ms(broker)
    broker.stop()
    broker.erase()
    return found


def of_kafka(broker):
    found = {"first answer ms": broker.start()}
    time.sleep(2)
    found["idle MB"] = broker.rss_mb()
    broker.stop()
    broker.erase()
    return found


def footprint(brokers, clients, quick):
    return {broker.name: of_kafka(broker) if broker.name == "kafka" else of_penstock(broker, clients, 0.5 if quick else 10) for broker in brokers}

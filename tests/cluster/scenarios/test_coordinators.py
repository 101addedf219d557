#!/usr/bin/env -S PYTHONPATH=. python3
"""Groups and transactions in a cluster: coordinators on all brokers, transactions over the partitions of several.

The brokers are not durable, so only some topics are synced. With the argument "apache", one of the brokers is Apache Kafka."""
import itertools
import os
import select
import sys
from collections.abc import Iterator

from tests.cluster import disks
from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.routes import TXN, Producer, Routes, await_committed, committed_offset
from tests.harness.penstock import NOT_DURABLE, run
from tests.harness.transactions import fetch, read_committed

PARTITIONS, TRANSACTIONS = 4, 8
ONE_REPLICA = ["offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]


def transactions_span_brokers() -> None:
    """Each producer commits a transaction with an offset and records in every partition, aborts a second, and commits a third."""
    routes.create_topic("t", PARTITIONS, 1)
    assert len({routes.leader("t", index) for index in range(PARTITIONS)}) == 2
    homes = set()
    for number in range(TRANSACTIONS):
        producer, group = Producer(routes, "x%d" % number, epochs=number % 2 == 0), "g%d" % number
        homes.add(routes.coordinator(producer.txn_id, 1))
        for turn in range(3):
            for partition in range(PARTITIONS):
                producer.send("t", partition, [b"%d-%d" % (number, turn)])
            producer.commit_offset(group, "t", 10 * number + turn)
            producer.end(commit=turn != 1)
        assert committed_offset(routes, group, "t") == 10 * number + 2
    assert len(homes) == 2, homes
    wanted = [b"%d-%d" % (number, turn) for number in range(TRANSACTIONS) for turn in (0, 2)]
    for partition in range(PARTITIONS):
        client = routes.to(routes.leader("t", partition))
        eventually(lambda client=client, partition=partition: read_committed(client, "t", partition) == wanted)


def ids_of_broker_1(prefix: str) -> Iterator[str]:
    return filter(lambda name: routes.coordinator(name, TXN) == 1, (prefix + str(number) for number in itertools.count()))


def a_synced_commit_waits_for_the_other_broker() -> None:
    """Apache Kafka ignores the request to sync, and must not take it for a marker."""
    routes.create("synced", [[1]], {"flush.messages": "1"})
    routes.create("plain", [[2]])
    for passing in (0, 1):  # the sync of the records, and that of the marker
        producer = Producer(routes, next(ids_of_broker_1("synced")), epochs=False)
        for topic in ("synced", "plain"):
            producer.send(topic, 0, [b"entry"])
        if 2 in cluster.brokers:
            client = cluster.brokers[1].client()
            cluster.brokers[2].fail("fdatasync", "plain-0/*.log", "HOLD", after=passing)
            client.send_request("EndTxn", 4, {**producer.who(), "committed": True})
            assert bool(select.select([client.socket], [], [], 30 if passing else 1)[0]) == bool(passing)
            (state,) = routes.ask(1, "DescribeTransactions", 0, {"transactionalIds": [producer.txn_id]})["transactionStates"]
            assert state["transactionState"] == ("PrepareCommit" if passing else "Ongoing"), state
            cluster.brokers[2].work()
        producer.end()
        await_committed(routes, "plain", 0, [b"entry"] * (passing + 1))


def a_commit_covers_only_its_own_records_after_an_outage() -> None:
    """The other broker is down when the coordinator decides. One of its partitions loses the transaction, and the abort before it."""
    producers = {"outage%d" % epochs: Producer(routes, name, epochs) for epochs, name in zip((False, True), ids_of_broker_1("outage"))}
    for topic, producer in producers.items():
        routes.create(topic, [[2], [2]])
        for value in (b"aborted", b"committed"):
            for partition in (0, 1):
                producer.send(topic, partition, [value])
            if value == b"aborted":
                producer.end(commit=False)
    cluster.brokers[2].kill()
    for topic, producer in producers.items():
        producer.end()
        (segment,) = disks.segments(os.path.join(cluster.brokers[2].dir, topic + "-1"))
        os.truncate(segment, disks.batch_positions(segment)[1])
    cluster.brokers[1].restart()
    cluster.brokers[2].start()
    for topic, producer in producers.items():
        await_committed(routes, topic, 0, [b"committed"])
        again = Producer(routes, producer.txn_id, producer.epochs)
        again.send(topic, 1, [b"again"])
        again.end()
        await_committed(routes, topic, 1, [b"again"])


def a_transaction_in_doubt_waits_for_its_coordinator() -> None:
    routes.create("waiting", [[2]])
    producer = Producer(routes, eventually(lambda: next(ids_of_broker_1("waiting"))), timeout_ms=900000)
    producer.send("waiting", 0, [b"entry"])
    cluster.brokers[1].kill()
    cluster.brokers[2].restart().wait_for_event(" txn.hanging ")
    cluster.brokers[1].start()
    routes.forget()
    producer.end()
    await_committed(routes, "waiting", 0, [b"entry"])


def the_next_transaction_of_an_epoch_does_not_adopt_aborted_records() -> None:
    routes.create("adopted", [[2]])
    producer = Producer(routes, eventually(lambda: next(ids_of_broker_1("adopted"))), epochs=False, timeout_ms=900000)
    producer.send("adopted", 0, [b"aborted"])
    producer.end(commit=False)
    producer.add("adopted", 0)
    cluster.brokers[2].kill()
    (segment,) = disks.segments(os.path.join(cluster.brokers[2].dir, "adopted-0"))
    os.truncate(segment, disks.batch_positions(segment)[1])
    client = cluster.brokers[2].start().client()
    # Either the leader or the coordinator, which fences the producer, writes the marker first.
    eventually(lambda: fetch(client, "adopted", 0)["lastStableOffset"] > 0, 90)
    assert read_committed(client, "adopted") == []


with Cluster() as cluster:
    cluster.add(1, [*ONE_REPLICA, NOT_DURABLE]).start()
    if "apache" in sys.argv:
        cluster.add_apache(2, ONE_REPLICA)
    else:
        cluster.brokers[2] = Broker(cluster, 2, [*ONE_REPLICA, NOT_DURABLE, "replica.high.watermark.checkpoint.interval.ms=3600000"], faults=True)
        cluster.brokers[2].start()
    routes = Routes(cluster)
    run(transactions_span_brokers, a_synced_commit_waits_for_the_other_broker)
    if not cluster.apache:
        run(a_commit_covers_only_its_own_records_after_an_outage, a_transaction_in_doubt_waits_for_its_coordinator,
            the_next_transaction_of_an_epoch_does_not_adopt_aborted_records)

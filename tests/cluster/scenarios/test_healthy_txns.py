#!/usr/bin/env -S PYTHONPATH=. python3
"""The rules for transactions after a power loss without durability must leave healthy transactions alone. Broker 1 is the preferred coordinator."""
from pathlib import Path

from tests.cluster.links import Link
from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.routes import TXN, Producer, Routes, await_committed
from tests.harness.penstock import NOT_DURABLE, run

STATE = "__transaction_state"
PATIENCE_SECONDS = 90
TIMEOUT_MS = 900000


def restart_second(*settings: str) -> None:
    second.stop()
    second.settings = [*usual_settings, *settings]
    second.start()
    routes.forget()


def await_state_replicas() -> None:
    eventually(lambda: len(routes.ask(1, "Metadata", 9, {"topics": [{"name": STATE}]})["topics"][0]["partitions"][0]["isrNodes"]) == 2, PATIENCE_SECONDS)


def lose_power(*brokers: Broker) -> None:
    for broker in brokers:
        broker.kill()
        path = Path(broker.dir, "last-boot")
        path.write_text(path.read_text().replace("boot ", "boot 0"))
    routes.forget()


def a_deposed_leader_fences_no_producer() -> None:
    """It never sees the marker, so the transaction stays open in its log."""
    restart_second("transaction.max.timeout.ms=8000")  # it logs txn.hanging soon after that
    routes.create("deposed", [[2, 1]])
    producer = Producer(routes, "deposed", False, TIMEOUT_MS)
    producer.send("deposed", 0, [b"first"])
    to_controller.cut()
    try:
        eventually(lambda: routes.leader("deposed", 0) == 1, PATIENCE_SECONDS)
        producer.end()
        eventually(lambda: second.has_logged("txn.hanging") or second.has_logged("txn.forgotten"), PATIENCE_SECONDS)
    finally:
        to_controller.mend()
    producer.send("deposed", 0, [b"second"])
    producer.end()
    await_committed(routes, "deposed", 0, [b"first", b"second"])


def a_commit_stays_whole_when_a_restart_switches_verification_on() -> None:
    restart_second("transaction.partition.verification.enable=false")
    routes.create("unverified", [[1], [2]])
    producer = Producer(routes, "unverified", False, TIMEOUT_MS)
    for partition in (0, 1):
        producer.send("unverified", partition, [b"entry"])
    second.stop()
    producer.end()
    restart_second()
    for partition in (0, 1):
        await_committed(routes, "unverified", partition, [b"entry"])


def the_power_loss_of_one_replica_aborts_nothing() -> None:
    def is_coordinator_again() -> bool:
        routes.ask(1, "ElectLeaders", 2, {"electionType": 0, "topicPartitions": [{"topic": STATE, "partitions": [0]}], "timeoutMs": 10000})
        return routes.coordinator("one", TXN) == 1
    restart_second()
    await_state_replicas()
    routes.create("one", [[2, 1]])
    producer = Producer(routes, "one", True, TIMEOUT_MS)
    producer.send("one", 0, [b"entry"])
    lose_power(first)
    eventually(lambda: routes.coordinator("one", TXN) == 2, PATIENCE_SECONDS)
    first.start()
    await_state_replicas()  # broker 1 must see itself in the ISR before it sees the election, or it aborts to be safe
    eventually(is_coordinator_again, PATIENCE_SECONDS)
    producer.end()
    await_committed(routes, "one", 0, [b"entry"])


def the_power_loss_of_all_replicas_aborts_an_open_transaction() -> None:
    await_state_replicas()
    routes.create("all", [[2, 1]])
    Producer(routes, "all", True, TIMEOUT_MS).send("all", 0, [b"entry"])
    lose_power(first, second)
    first.launch()
    second.start()
    eventually(lambda: first.has_logged("txn.interrupted") or second.has_logged("txn.interrupted"), PATIENCE_SECONDS)


with Cluster() as cluster:
    to_controller = Link(cluster.ports[0])
    first = cluster.add(1, [NOT_DURABLE]).start()
    second = cluster.add(2, [NOT_DURABLE, "controller.quorum.bootstrap.servers=127.0.0.1:%d" % to_controller.port]).start()
    usual_settings = second.settings
    routes = Routes(cluster)
    routes.create(STATE, [[1, 2]], {"cleanup.policy": "compact"})
    run(a_deposed_leader_fences_no_producer, a_commit_stays_whole_when_a_restart_switches_verification_on,
        the_power_loss_of_one_replica_aborts_nothing, the_power_loss_of_all_replicas_aborts_an_open_transaction)

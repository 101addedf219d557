#!/usr/bin/env -S PYTHONPATH=. python3
"""Every procedure of the migration guide keeps what tests/harness/seeding.py has put into Apache Kafka. The commands and files come from the page."""
import contextlib
import itertools
import os
import re
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

from tests.clients.install import INSTALL
from tests.cluster.nodes import CLUSTER_ID, TOPICS, eventually
from tests.cluster.scenarios import migration_steps
from tests.cluster.scenarios.migration_steps import PATIENCE_SECONDS, Machine, Step
from tests.harness import seeding
from tests.harness.ageing import NINETY_DAYS
from tests.harness.batches import batch
from tests.harness.penstock import run
from tests.harness.seeding import Brokers, Queue, Seed

START_KAFKA, START_PENSTOCK = "kafka-server-start.sh server.properties", "penstockd --config server.properties"


# ---- the installations before the migration ----

def broker_settings(machine: Machine, replicas: int) -> list[str]:
    listeners = "PLAINTEXT://127.0.0.1:%d,SASL_PLAINTEXT://127.0.0.1:%d" % (machine.port, machine.sasl_port)
    internal = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
    return ["listeners=" + listeners, "advertised.listeners=" + listeners, *("%s=%s" % pair for pair in TOPICS.items()),
            *("%s.replication.factor=%d" % (topic, replicas) for topic in internal), *("%s.min.isr=1" % topic for topic in internal[1:])]


def launch_kafka(machine: Machine, node_id: int, roles: str, controller: Machine, replicas: int = 1) -> None:
    """Formats the directory with the default feature levels."""
    settings = broker_settings(machine, replicas) if "broker" in roles else []
    if "controller" in roles:
        listener = "CONTROLLER://127.0.0.1:%d" % machine.controller_port
        settings[:1] = [settings[0] + "," + listener if settings else "listeners=" + listener]
    machine.configure([*settings, *seeding.SETTINGS, "process.roles=" + roles, "node.id=%d" % node_id, "log.dirs=%s/var/lib/kafka" % machine.folder,
                       "controller.quorum.bootstrap.servers=127.0.0.1:%d" % controller.controller_port, "controller.listener.names=CONTROLLER",
                       "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
                       "log.cleaner.dedupe.buffer.size=2097152"])
    machine.run("kafka-storage.sh format -t %s -c server.properties %s" % (CLUSTER_ID, "--standalone" if "controller" in roles else ""))
    machine.launch(START_KAFKA)


def seeded_node(machine: Machine) -> Seed:
    launch_kafka(machine, 1, "broker,controller", machine)
    machine.wait_until_serving()
    return Seed(Brokers({1: machine}))


def addresses(kafka: Machine, broker: Machine) -> dict[str, str]:
    return {"kafka.example.com:9092": "127.0.0.1:%d" % kafka.port, "broker.example.com:9092": "127.0.0.1:%d" % broker.port,
            "broker.example.com:9094": "127.0.0.1:%d" % broker.sasl_port}


@contextlib.contextmanager
def steady_writes(brokers: Brokers) -> Iterator[None]:
    """Writes numbers while the body runs. Each acknowledged number must be there afterwards, and a retry may have repeated it."""
    def write() -> int:
        own = Brokers({})
        for number in itertools.count():
            own.nodes.update(brokers.nodes.copy())  # the metadata may still name a broker that the test has just dropped
            own.write("steady", batch([b"%d" % number]))
            if is_over.wait(0.1):
                return number + 1

    brokers.create_topic("steady", 1, 2)
    is_over = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        count = pool.submit(write)
        try:
            yield
        finally:
            is_over.set()
    assert list(dict.fromkeys(brokers.values("steady"))) == [b"%d" % number for number in range(count.result())]


# ---- the procedures: each keyword-only parameter is a code block of the page ----

def take_over(machine: Machine, *, check_config: Step, stop_kafka: Step, copy_directory: Step, start_penstock: Step, status: Step) -> None:
    check_config.run(machine)
    stop_kafka.run(machine)
    machine.wait_until_ended()
    copy_directory.run(machine)
    assert list(machine.folder.glob("srv/*/history-0/*.log"))
    start_penstock.launch(machine)
    machine.wait_until_serving()
    status.run(machine)
    assert " configs.no_effect " not in machine.log.read_text()


def go_back(machine: Machine, *, allow_any_dead_topic: Step, start_kafka: Step) -> None:
    allow_any_dead_topic.run(machine)
    assert machine.stop() == 0
    start_kafka.launch(machine)
    machine.wait_until_serving()


def replace_broker(brokers: Brokers, old_id: int, new_id: int, new: Machine, *,
                   configure: Step, start_penstock: Step, drain: Step, stop_kafka: Step, remove: Step) -> None:
    old = brokers.nodes[old_id]
    # All machines of the test share one IP address, so the copied file needs other ports to listen on.
    new.configure([*(old.folder / "server.properties").read_text().splitlines(), broker_settings(new, 2)[0]])
    configure.run(new)
    start_penstock.launch(new)
    new.wait_until_serving()
    brokers.nodes[new_id] = new
    drain.run(new)
    del brokers.nodes[old_id]
    stop_kafka.run(old)
    old.wait_until_ended()
    remove.run(new)


def move_back(brokers: Brokers, old_id: int, new_id: int, new: Machine, *, configure: Step, start_kafka: Step, drain: Step, remove: Step) -> None:
    assert CLUSTER_ID in brokers.cli("cluster", "describe")
    configure.run(new, CLUSTER_ID=CLUSTER_ID)
    start_kafka.launch(new)
    new.wait_until_serving()
    brokers.nodes[new_id] = new
    drain.run(new)
    assert brokers.nodes.pop(old_id).stop() == 0
    remove.run(new)


def mirror(seed: Seed, copy: Brokers, machine: Machine, *, pause_cleanup: Step, copy_access: Step, add_users: Step, settings_file: Step,
           start_mirror_maker: Step, list_transactions: Step, compare: Step, copy_settings: Step, show_defaults: Step, resume_cleanup: Step,
           start_share_group: Step) -> None:
    def lacking_records() -> dict[str, int]:
        return {topic: int(count) for topic, count in re.findall(r"(?m)^(\S+) lacks (\d+) records$", compare.run(machine, may_fail=True))}

    def await_copy(condition: Callable[[], bool], what: str) -> None:
        def is_met() -> bool:
            with contextlib.suppress(subprocess.TimeoutExpired):  # the second also spaces out the attempts, which start many commands
                raise RuntimeError("MirrorMaker has ended with status %d; see %s" % (machine.server.wait(1), machine.log))
            return condition()
        eventually(is_met, PATIENCE_SECONDS, what)

    pause_cleanup.run(machine)
    copy_access.run(machine)
    assert "alice" in add_users.run(machine, PENSTOCK_PASSWORD=seeding.PASSWORD)
    settings_file.save(machine, "mirror.properties")
    start_mirror_maker.launch(machine)
    await_copy(lambda: copy.topic_names() >= seeding.TOPICS.keys() and copy.values("payments"), "the first payment")
    assert copy.values("payments") == seed.payments

    assert "checkout" in list_transactions.run(machine)
    with frozen(machine):
        seed.end_open_transaction(commit=False)
        assert "checkout" not in list_transactions.run(machine)
        assert lacking_records()["payments"] == 1, "the check must notice a record that has not arrived"
    await_copy(lambda: min(seeding.group_offsets(copy).values()) >= 0, "the groups' offsets")
    await_copy(lambda: lacking_records() == dict.fromkeys(seeding.TOPICS, 0), "the last records")
    printed = compare.run(machine)
    assert all(group in printed for group in seeding.GROUP_OFFSETS)
    machine.stop()

    copy_settings.run(machine)
    assert re.search(r"log\.retention\.hours .* 2160$", show_defaults.run(machine), re.M)
    resume_cleanup.run(machine)
    start_share_group.run(machine)


@contextlib.contextmanager
def frozen(machine: Machine) -> Iterator[None]:
    machine.server.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        machine.server.send_signal(signal.SIGCONT)


PROCEDURES = {"Take over a data directory": take_over, "Go back to Kafka": go_back, "Replace brokers one by one": replace_broker,
              "Move the replicas back": move_back, "Copy with MirrorMaker 2": mirror}
FOLLOWED = set()


def follow(procedure: Callable, names: dict[str, str], *arguments: object) -> None:
    (heading,) = (heading for heading, known in PROCEDURES.items() if known is procedure)
    migration_steps.follow(heading, procedure, names, *arguments)
    FOLLOWED.add(heading)


# ---- the tests ----

def penstock_takes_over_a_directory_and_gives_it_back() -> None:
    with contextlib.ExitStack() as cleanup:
        machine = Machine("single", cleanup)
        seed = seeded_node(machine)
        follow(take_over, addresses(machine, machine), machine)
        seed.check_and_go_on(commit=True)
        seed.queues.append(Queue(seed.brokers, "mail", "mail", "mail.dead", 1))  # dead letters that are set up on Penstock must work on Kafka too
        follow(go_back, addresses(machine, machine), machine)
        seed.check_and_go_on(commit=False)


def penstock_replaces_the_brokers_and_kafka_replaces_them_again() -> None:
    def exchange(procedure: Callable, old_id: int, new_id: int, new: Machine, example_ids: tuple[int, int]) -> None:
        ids = {"%s%d" % (words, example): "%s%d" % (words, real)
               for words, example, real in (("drain ", example_ids[0], old_id), ("remove ", example_ids[0], old_id), ("node.id=", example_ids[1], new_id))}
        follow(procedure, addresses(new, new) | ids, brokers, old_id, new_id, new)

    with contextlib.ExitStack() as cleanup:
        controller, *machines = (Machine(name, cleanup) for name in ("controller", "kafka-1", "kafka-2", "penstock-1", "penstock-2"))
        launch_kafka(controller, 3000, "controller", controller)
        brokers = Brokers({1: machines[0], 2: machines[1]})
        for node_id, machine in brokers.nodes.items():
            launch_kafka(machine, node_id, "broker", controller, 2)
        for machine in brokers.nodes.values():
            machine.wait_until_serving()
        seed = Seed(brokers, 2)
        with steady_writes(brokers):
            for index in 0, 1:
                exchange(replace_broker, 1 + index, 4 + index, machines[2 + index], (1, 4))
                seed.check_and_go_on(commit=index == 0)
            seed.queues.append(Queue(brokers, "mail", "mail", "dlq.mail", 2))
            for index in 0, 1:
                exchange(move_back, 4 + index, 7 + index, machines[index], (4, 7))
            seed.check_and_go_on(commit=True)


def mirror_maker_copies_what_is_committed() -> None:
    migration_steps.install_mirror_maker()
    with contextlib.ExitStack() as cleanup:
        source, target, third = (Machine(name, cleanup) for name in ("source", "target", "mirror-maker"))
        seed = seeded_node(source)
        target.configure([*broker_settings(target, 1), *(line for line in seeding.SETTINGS if line != NINETY_DAYS), "log.dirs=%s/data" % target.folder])
        target.launch(START_PENSTOCK)
        target.wait_until_serving()
        copy, topics = Brokers({1: target}), seed.brokers.topic_names()
        follow(mirror, addresses(source, target), seed, copy, third)

        copy.let_retention_run()
        assert seed.brokers.topic_names() == topics
        seeding.assert_equal(contents(copy), contents(seed.brokers))
        assert copy.values("payments") == seed.payments and copy.records("history")[0].offset == 0
        seeding.assert_equal(seeding.settings_and_access(copy), seed.settings)
        seeding.check_alice(copy)
        for group, offset in seeding.group_offsets(copy).items():
            print("%s reads %d records again" % (group, seeding.GROUP_OFFSETS[group] - seeding.FIRST_OFFSET - offset))
            assert 0 <= offset <= seeding.GROUP_OFFSETS[group] - seeding.FIRST_OFFSET
        seed.queues[0].reject_one(copy)


def contents(brokers: Brokers) -> dict:
    """Returns the records without their offsets and producers."""
    return {key: [record[1:5] for record in records] for key, records in seeding.all_records(brokers).items()}


if __name__ == "__main__":
    INSTALL["java"]()
    run(penstock_takes_over_a_directory_and_gives_it_back, penstock_replaces_the_brokers_and_kafka_replaces_them_again,
        mirror_maker_copies_what_is_committed)
    assert "PENSTOCK_CASE" in os.environ or FOLLOWED == PROCEDURES.keys(), "no test follows %s" % (PROCEDURES.keys() - FOLLOWED)

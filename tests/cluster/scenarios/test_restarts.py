#!/usr/bin/env -S PYTHONPATH=. python3
"""Which process may fence a broker, and what a broker does when the controllers have lost their metadata."""
import glob
import os
import shutil
import subprocess

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, TMP, Broker, run

PREDECESSOR = " cluster.predecessor "


def unfenced() -> list[int]:
    return sorted(node["nodeId"] for node in routes.ask(2, "Metadata", 9, {"topics": []})["brokers"])


def second_process_gives_up(directory: str) -> None:
    """Broker 1 runs meanwhile, and must not notice."""
    command = [*one.command(), "--set", "log.dirs=" + directory, "--set", "initial.broker.registration.timeout.ms=3000"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60)
    assert done.returncode != 0 and "another broker with this node.id" in done.stderr, done.stderr
    assert PREDECESSOR not in done.stderr and unfenced() == [1, 2]


def a_copy_does_not_fence_the_original() -> None:
    with one.suspended():
        copy = shutil.copytree(one.dir, os.path.join(TMP, "copy"))
    second_process_gives_up(copy)


def a_restart_after_a_crash_fences_the_predecessor() -> None:
    one.kill()
    one.start()
    assert one.text().count(PREDECESSOR) == 1
    epochs = [line.split("epoch=")[1] for line in one.text().splitlines() if " cluster.registered " in line]
    assert len(set(epochs)) == 2, epochs
    one.stop()
    one.start()
    assert one.text().count(PREDECESSOR) == 1


def a_replaced_lock_file_proves_nothing() -> None:
    os.remove(os.path.join(one.dir, ".lock"))
    second_process_gives_up(one.dir)


def records_survive_controllers_that_lost_their_metadata() -> None:
    """Follows the recovery procedure of broker/docs/repair/recovery.md."""
    routes.create_topic("orders", 1, 2)
    eventually(lambda: routes.to(routes.leader("orders", 0)).produce("orders", batch([b"before"]))[0] == 0)
    one.stop()
    eventually(lambda: routes.to(2).produce("orders", batch([b"later epoch"]))[0] == 0)
    two.stop()
    cluster.controllers[0].kill()
    shutil.rmtree(os.path.join(cluster.controllers[0].folder, "data"))
    cluster.start()
    two.start().stop()
    assert "partition orders-0 was renamed to orders-0." in two.text() and " partition.strays " in two.text()

    standalone = Broker("standalone", ["penstock.http.listener="]).start()
    assert standalone.client().create_topic("orders")[0] == 0
    standalone.stop()
    stray, = glob.glob(os.path.join(two.dir, "orders-0.*-stray"))
    subprocess.run([os.path.join(BUILD, "penstock"), "recover", "--adopt", stray, standalone.dir], check=True, timeout=60)
    try:
        client = standalone.start().client()
        assert client.produce("orders", batch([b"after"]))[0] == 0
        assert client.read_all("orders") == [b"before", b"later epoch", b"after"]
    finally:
        standalone.stop()


with Cluster() as cluster:
    one, two = cluster.add(1).start(), cluster.add(2).start()
    routes = Routes(cluster)
    run(a_copy_does_not_fence_the_original, a_restart_after_a_crash_fences_the_predecessor, a_replaced_lock_file_proves_nothing,
        records_survive_controllers_that_lost_their_metadata)

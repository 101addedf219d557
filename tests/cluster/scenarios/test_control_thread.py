#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker whose control thread hangs says so, gives up its leaderships, and sends its clients to the new leaders."""
import contextlib
import ctypes
import os
import re
import signal
import subprocess
from pathlib import Path

from tests.cluster.nodes import Cluster, eventually
from tests.harness import teams
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Client, Closed
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_ALL = 17, 0x4206, 0x4207, 0x40000000
libc = ctypes.CDLL(None, use_errno=True)


def trace(request: int, thread: int) -> None:
    assert libc.ptrace(request, thread, None, None) == 0, os.strerror(ctypes.get_errno())


def thread_of(pool: str) -> int:
    thread, = (number for number, name in node.thread_names().items() if name == pool + "-0")
    return thread


def await_wake_ups(thread: int, count: int) -> None:
    def wake_ups() -> int:
        return int(re.search(r"^voluntary_ctxt_switches:\s*(\d+)", Path(f"/proc/{thread}/status").read_text(), re.MULTILINE)[1])

    before = wake_ups()
    eventually(lambda: wake_ups() >= before + count, 60)


@contextlib.contextmanager
def stopped_controller():
    controller, = cluster.controllers
    controller.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        controller.signal(signal.SIGCONT)


@contextlib.contextmanager
def stopped_control_thread():
    thread = thread_of("control")
    trace(PTRACE_SEIZE, thread)
    trace(PTRACE_INTERRUPT, thread)
    os.waitpid(thread, WAIT_ALL)
    try:
        yield
    finally:
        trace(PTRACE_DETACH, thread)


@contextlib.contextmanager
def consumer_at_node():
    """Yields the file of its output, once that has the first record."""
    output = Path(TMP, "consumed")
    command = [BUILD + "/penstock", "consume", "read", "-o", "beginning", "-b", "127.0.0.1:%d" % node.port]
    with output.open("w") as file, subprocess.Popen(command, stdout=file) as consumer:
        try:
            eventually(output.read_text)
            yield output
        finally:
            consumer.kill()


def log_in(user: str) -> Client:
    return teams.log_in(node.port_of("USERS"), user)


def is_served(client: Client) -> bool:
    try:
        return bool(client.api_versions())
    except (Closed, ConnectionError):
        return False


def broker_ids() -> set[int]:
    return {broker["nodeId"] for broker in ask(other.client(), "Metadata", 9, {"topics": []})["brokers"]}


def clients_are_sent_away_until_the_thread_responds() -> None:
    eventually(lambda: node.send("/health/ready").status == 200 and broker_ids() == {1, 2})
    alice, admin = log_in("alice"), log_in("admin")
    assert is_served(alice) and node.ask("GET", "/topics", login="alice:secret")[0] == 200
    create(admin, "read", partitions=[[1, 2]])
    eventually(lambda: admin.fetch("read", 0)[0] == 0)
    assert admin.produce("read", batch([b"early"]))[0] == 0
    with consumer_at_node() as output, stopped_control_thread():
        eventually(lambda: node.send("/health/ready").read().startswith(b"behind"), 60)
        eventually(lambda: not is_served(alice) and " control.behind " in node.text() and broker_ids() == {2})
        assert not is_served(admin) and not is_served(node.client())
        assert [node.ask("GET", "/topics", login=user + ":secret")[0] for user in ("alice", "admin")] == [503, 503]
        assert [node.send(path).status for path in ("/health/ready", "/health/live")] == [503, 200]
        eventually(lambda: other.client().produce("read", batch([b"late"]))[0] == 0)
        eventually(lambda: output.read_text() == "early\nlate\n", 60)
    eventually(lambda: node.send("/health/ready").status == 200 and broker_ids() == {1, 2} and " control.responds " in node.text())
    assert is_served(log_in("alice"))


def clients_stay_away_until_the_new_leaders_are_known() -> None:
    with stopped_controller():
        with stopped_control_thread():
            eventually(lambda: not is_served(node.client()), 60)
        await_wake_ups(thread_of("control"), 20)  # it has answered several pings
        assert not is_served(node.client())
    eventually(lambda: node.send("/health/ready").status == 200 and broker_ids() == {1, 2}, 60)
    assert is_served(node.client())


def links_pause_while_no_controller_is_heard() -> None:
    client = node.client()
    for name, settings in ("source", {}), ("copy", {"penstock.copy.of": "source"}):
        create(client, name, settings, [[1]])
        eventually(lambda name=name: client.produce("source", batch([name.encode()]))[0] == 0)
    eventually(lambda: client.list_offset("copy", -1)[2] == 2)
    with stopped_controller():
        eventually(lambda: "ACLs may be out of date" in str(node.get("/topics/copy", login="admin:secret")["copy"]), 60)
        assert client.produce("source", batch([b"later"]))[0] == 0
        assert not client.fetch("copy", 2, max_wait=500)[2]
    eventually(lambda: client.list_offset("copy", -1)[2] == 3, 60)


def clients_stay_away_during_a_stop() -> None:
    with stopped_control_thread():
        eventually(lambda: not is_served(node.client()), 60)
        node.process.terminate()
        eventually(lambda: " daemon.stopping " in node.text())
        await_wake_ups(thread_of("disk-watch"), 4)
        assert not is_served(node.client())
    assert node.process.wait(60) == 0


if __name__ == "__main__":
    with Cluster() as cluster:
        node = cluster.add(1, [
            "penstock.http.listener=http://127.0.0.1:0", "penstock.http.auth.listener=USERS", *plain_users("USERS", "alice", "admin"),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
            AUTHORIZER, "super.users=User:ANONYMOUS;User:admin"])
        node.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (node.fixed_port, node.inner_port))
        node.start()
        other = cluster.add(2).start()
        run(clients_are_sent_away_until_the_thread_responds, clients_stay_away_until_the_new_leaders_are_known,
            links_pause_while_no_controller_is_heard, clients_stay_away_during_a_stop)

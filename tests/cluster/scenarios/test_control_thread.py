#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker whose control thread hangs says so, gives up its leaderships, and stops serving users whose ACLs it cannot know."""
import contextlib
import ctypes
import os
import signal

from tests.cluster.nodes import Cluster, eventually
from tests.harness import teams
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import Client, Closed
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.share_client import Member, topic_id

PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_ALL = 17, 0x4206, 0x4207, 0x40000000
NOT_LEADER_OR_FOLLOWER = 6
libc = ctypes.CDLL(None, use_errno=True)


def trace(request: int, thread: int) -> None:
    assert libc.ptrace(request, thread, None, None) == 0, os.strerror(ctypes.get_errno())


@contextlib.contextmanager
def stopped_control_thread():
    thread, = (number for number, name in node.thread_names().items() if name == "control-0")
    trace(PTRACE_SEIZE, thread)
    trace(PTRACE_INTERRUPT, thread)
    os.waitpid(thread, WAIT_ALL)
    try:
        yield
    finally:
        trace(PTRACE_DETACH, thread)


def log_in(user: str) -> Client:
    return teams.log_in(node.port_of("USERS"), user)


def is_served(client: Client) -> bool:
    try:
        return bool(client.api_versions())
    except (Closed, ConnectionError):
        return False


def broker_ids() -> set[int]:
    return {broker["nodeId"] for broker in ask(other.client(), "Metadata", 9, {"topics": []})["brokers"]}


def ordinary_users_are_sent_away_until_the_thread_responds() -> None:
    eventually(lambda: node.send("/health/ready").status == 200 and broker_ids() == {1, 2})
    alice, admin = log_in("alice"), log_in("admin")
    assert is_served(alice) and node.ask("GET", "/topics", login="alice:secret")[0] == 200
    create(admin, "read", partitions=[[1, 2]])
    eventually(lambda: admin.fetch("read", 0)[0] == 0)
    partition = (topic_id(admin, "read"), 0)
    with stopped_control_thread():
        eventually(lambda: node.send("/health/ready").read().startswith(b"behind"), 60)
        eventually(lambda: not is_served(alice) and " control.behind " in node.text() and broker_ids() == {2})
        assert not is_served(log_in("alice")) and node.ask("GET", "/topics", login="alice:secret")[0] == 503
        assert admin.fetch("read", 0)[0] == NOT_LEADER_OR_FOLLOWER
        worker = Member(log_in("admin"), "workers", [partition])
        assert (worker.fetch(), worker.errors) == ([], {partition: NOT_LEADER_OR_FOLLOWER}), worker.response
        assert is_served(admin) and node.send("/health/ready").status == 503
    eventually(lambda: node.send("/health/ready").status == 200 and broker_ids() == {1, 2} and " control.responds " in node.text())
    assert is_served(log_in("alice"))


def links_pause_while_no_controller_is_heard() -> None:
    client = node.client()
    for name, settings in ("source", {}), ("copy", {"penstock.copy.of": "source"}):
        create(client, name, settings, [[1]])
        eventually(lambda name=name: client.produce("source", batch([name.encode()]))[0] == 0)
    eventually(lambda: client.list_offset("copy", -1)[2] == 2)
    controller, = cluster.controllers
    controller.signal(signal.SIGSTOP)
    try:
        eventually(lambda: "ACLs may be out of date" in str(node.get("/topics/copy", login="admin:secret")["copy"]), 60)
        assert client.produce("source", batch([b"later"]))[0] == 0
        assert not client.fetch("copy", 2, max_wait=500)[2]
    finally:
        controller.signal(signal.SIGCONT)
    eventually(lambda: client.list_offset("copy", -1)[2] == 3, 60)


if __name__ == "__main__":
    cluster = Cluster()
    cluster.features[0] = "share.version=1"
    with cluster:
        node = cluster.add(1, [
            "penstock.http.listener=http://127.0.0.1:0", "penstock.http.auth.listener=USERS", *plain_users("USERS", "alice", "admin"),
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
            AUTHORIZER, "super.users=User:ANONYMOUS;User:admin"])
        node.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (node.fixed_port, node.inner_port))
        node.start()
        other = cluster.add(2).start()
        run(ordinary_users_are_sent_away_until_the_thread_responds, links_pause_while_no_controller_is_heard)

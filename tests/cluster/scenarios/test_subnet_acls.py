#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster of 0.5.0 takes ACLs for subnets before `penstock cluster upgrade`, and still enforces them if it goes back."""
from tests.cluster.combined import START_SECONDS, CombinedCluster
from tests.cluster.nodes import eventually, free_ports
from tests.cluster.routes import Routes
from tests.harness.client import Client
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.permissions import creation
from tests.harness.releases import build_commit

DENY, TOPIC_AUTHORIZATION_FAILED, INVALID_REQUEST = 2, 29, 42


def switch_to(program: str) -> None:
    for node in cluster.brokers.values():
        node.kill()
        node.program = program
    cluster.start()


def create_acl(**fields: object) -> int:
    acl = creation("READ Topic payroll", "*") | {"principal": "User:*"} | fields
    return ask(cluster.brokers[1].client(START_SECONDS), "CreateAcls", 3, {"creations": [acl]})["results"][0]["errorCode"]


def fetch_error(source: str) -> int:
    client = Client(login_ports[1], source=source)
    assert ask(client, "SaslHandshake", 1, {"mechanism": "PLAIN"})["errorCode"] == 0
    assert ask(client, "SaslAuthenticate", 1, {"authBytes": b"\0alice\0secret"})["errorCode"] == 0
    return client.fetch("payroll", 0)[0]


def is_enforced() -> bool:
    errors = fetch_error("127.1.0.1"), fetch_error("127.2.0.1")
    assert errors == (0, TOPIC_AUTHORIZATION_FAILED), errors
    return True


def the_new_controllers_take_a_subnet() -> None:
    switch_to("penstockd")
    eventually(lambda: Routes(cluster).create("payroll", [[1]], may_exist=True), START_SECONDS)
    assert create_acl() == 0
    assert create_acl(host="127.2.0.0/16", permissionType=DENY) == 0
    assert create_acl(host="127.2.0.0/99", permissionType=DENY) == INVALID_REQUEST
    eventually(is_enforced, START_SECONDS)


def the_earlier_release_enforces_it() -> None:
    switch_to(older)
    eventually(is_enforced, START_SECONDS)


older = build_commit("0.5.0") + "/penstockd"
cluster = CombinedCluster([AUTHORIZER, "super.users=User:ANONYMOUS", *plain_users("SASL_PLAINTEXT", "alice"),
                           "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"], count=2)
login_ports = dict(enumerate(free_ports(2), 1))
for member in cluster.brokers.values():
    member.program = older
    member.settings = [line + ",SASL_PLAINTEXT://127.0.0.1:%d" % login_ports[member.node_id] if line.startswith("listeners=") else line
                       for line in member.settings]
with cluster:
    run(the_new_controllers_take_a_subnet, the_earlier_release_enforces_it)

#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster of 0.5.0 takes ACLs for subnets before `penstock cluster upgrade`, and still has them if it goes back."""
from tests.cluster.combined import START_SECONDS, CombinedCluster
from tests.cluster.nodes import eventually
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.permissions import acl_filter, creation
from tests.harness.releases import build_commit

DENY, INVALID_REQUEST = 2, 42


def switch_to(program: str) -> None:
    for node in cluster.brokers.values():
        node.kill()
        node.program = program
    cluster.start()


def create_acl(**fields: object) -> int:
    acl = creation("READ Topic payroll", "*") | {"principal": "User:*"} | fields
    return ask(cluster.brokers[1].client(START_SECONDS), "CreateAcls", 3, {"creations": [acl]})["results"][0]["errorCode"]


def is_stored() -> bool:
    resources = ask(cluster.brokers[1].client(), "DescribeAcls", 3, acl_filter(None))["resources"]
    return [acl["host"] for one in resources for acl in one["acls"]] == ["127.2.0.0/16"]


def the_new_controllers_take_a_subnet() -> None:
    switch_to("penstockd")
    assert create_acl(host="127.2.0.0/16", permissionType=DENY) == 0
    assert create_acl(host="127.2.0.0/99", permissionType=DENY) == INVALID_REQUEST
    eventually(is_stored, START_SECONDS)


def the_earlier_release_reads_it() -> None:
    switch_to(older)
    eventually(is_stored, START_SECONDS)


older = build_commit("0.5.0") + "/penstockd"
cluster = CombinedCluster([AUTHORIZER, "super.users=User:ANONYMOUS"], count=2)
for member in cluster.brokers.values():
    member.program = older
with cluster:
    run(the_new_controllers_take_a_subnet, the_earlier_release_reads_it)

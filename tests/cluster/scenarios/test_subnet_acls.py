#!/usr/bin/env -S PYTHONPATH=. python3
"""A cluster below metadata.version 4.4-IV1 holds an ACL for a subnet, which its controllers of Kafka 4.4 would refuse.

Kafka 4.3 and the controllers of Penstock 1.0.0 have stored such ACLs. The ACL must go on denying, and each refusal of a new one must be loud."""
import subprocess
from pathlib import Path

from tests.cluster.combined import START_SECONDS, CombinedCluster
from tests.cluster.nodes import eventually, free_ports
from tests.cluster.releases import java_of
from tests.cluster.routes import Routes
from tests.harness.client import Client
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run
from tests.harness.permissions import creation

DENY, TOPIC_AUTHORIZATION_FAILED, UNSUPPORTED_VERSION = 2, 29, 35


def restart() -> None:
    for node in cluster.brokers.values():
        node.kill()
    cluster.start()


def create_acl(**fields: object) -> int:
    acl = creation("READ Topic payroll", "*") | {"principal": "User:*"} | fields
    return ask(cluster.brokers[1].client(START_SECONDS), "CreateAcls", 3, {"creations": [acl]})["results"][0]["errorCode"]


def fetch_error(source: str) -> int:
    client = Client(login_ports[1], source=source)
    assert ask(client, "SaslHandshake", 1, {"mechanism": "PLAIN"})["errorCode"] == 0
    assert ask(client, "SaslAuthenticate", 1, {"authBytes": b"\0alice\0secret"})["errorCode"] == 0
    return client.fetch("payroll", 0)[0]


def denies(*denied: int) -> bool:
    """The arguments are the second numbers of the subnets 127.N.0.0/16."""
    errors = {number: fetch_error("127.%d.0.1" % number) for number in (1, 2, 3)}
    assert errors == {number: TOPIC_AUTHORIZATION_FAILED if number in denied else 0 for number in errors}, errors
    return True


def the_older_controllers_store_a_subnet() -> None:
    eventually(lambda: Routes(cluster).create("payroll", [[1]], may_exist=True), START_SECONDS)
    assert create_acl() == create_acl(host="127.2.0.0/16", permissionType=DENY) == 0
    eventually(lambda: denies(2), START_SECONDS)


def it_outlasts_the_new_controllers_and_their_snapshot() -> None:
    for node in cluster.brokers.values():
        node.settings.remove(older_jars)
        node.settings.append("metadata.log.max.record.bytes.between.snapshots=1024")
    restart()
    eventually(lambda: denies(2), START_SECONDS)
    snapshots = Path(cluster.brokers[1].dir, "controller", "__cluster_metadata-0")
    eventually(lambda: any(b"127.2.0.0/16" in path.read_bytes() for path in snapshots.glob("*.checkpoint")), START_SECONDS, "a snapshot with the ACL")
    restart()
    eventually(lambda: denies(2), START_SECONDS)


def a_new_one_is_refused_with_the_remedy() -> None:
    assert create_acl(host="127.3.0.0/16", permissionType=DENY) == UNSUPPORTED_VERSION
    done = subprocess.run([BUILD + "/penstock", "acls", "deny", "alice", "read", "topic", "payroll", "--host", "127.3.0.0/16", "-b", cluster.bootstrap()],
                          capture_output=True, text=True, timeout=START_SECONDS)
    assert done.returncode == 1 and "penstock cluster upgrade" in done.stderr, done
    assert denies(2)


def a_node_does_not_serve_without_a_deny_of_its_file() -> None:
    node, file = cluster.brokers[1], Path(TMP, "apply.yaml")
    node.stop()
    node.settings.append("penstock.apply.file=%s" % file)
    file.write_text('acls: [{deny: alice, operations: read, topic: payroll, host: 127.3.0.0/16}]')
    assert node.launch().process.wait(START_SECONDS) == 1 and "penstock cluster upgrade" in node.text(node.log_offset)
    file.write_text('acls: [{deny: "*", operations: read, topic: payroll, host: 127.2.0.0/16}]')  # which is stored already
    node.start()
    eventually(lambda: denies(2), START_SECONDS)


def the_upgrade_allows_new_ones() -> None:
    def is_taken() -> bool:
        cluster.brokers[1].cli("cluster", "upgrade", "--execute")
        return create_acl(host="127.3.0.0/16", permissionType=DENY) == 0

    eventually(is_taken, START_SECONDS, "the levels of all controllers")
    eventually(lambda: denies(2, 3), START_SECONDS)


older_jars = "penstock.controller.dir=%s" % Path(java_of("4.3.1")[-1]).parents[1]
cluster = CombinedCluster([AUTHORIZER, "super.users=User:ANONYMOUS", *plain_users("SASL_PLAINTEXT", "alice"),
                           "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT"], count=2)
login_ports = dict(enumerate(free_ports(2), 1))
for member in cluster.brokers.values():
    member.settings.append(older_jars)
    member.settings = [line + ",SASL_PLAINTEXT://127.0.0.1:%d" % login_ports[member.node_id] if line.startswith("listeners=") else line
                       for line in member.settings]
with cluster:
    run(the_older_controllers_store_a_subnet, it_outlasts_the_new_controllers_and_their_snapshot, a_new_one_is_refused_with_the_remedy,
        a_node_does_not_serve_without_a_deny_of_its_file, the_upgrade_allows_new_ones)

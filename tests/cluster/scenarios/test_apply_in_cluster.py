#!/usr/bin/env -S PYTHONPATH=. python3
"""All nodes of a cluster apply the same file, although its topics need nodes that start later. A new deny precedes the first client."""
import json
from pathlib import Path

from tests.cluster.nodes import Cluster, eventually
from tests.harness.http_api import AUTHORIZER
from tests.harness.penstock import TMP

SECURED = [AUTHORIZER, "super.users=User:ANONYMOUS"]
path = Path(TMP, "cluster.yaml")
path.write_text("""
topics:
  - {name: copy, partitions: 2, replicas: 3, config: {penstock.copy.of: orders}}
  - {name: orders, partitions: 2, replicas: 3, config: {retention.ms: 7d}}
acls:
  - {deny: eve, operations: all, topic: orders}
quotas:
  - {user: alice, producer_byte_rate: 1MB}
""")
cluster = Cluster()
cluster.controllers[0].configure(SECURED)
with cluster:
    first, *others = brokers = [cluster.add(node, [*SECURED, "penstock.apply.file=%s" % path, "penstock.create.topics=listed:2:3"]) for node in (1, 2, 3)]
    first.start().wait_for_event("INVALID_REPLICATION_FACTOR")
    assert "ACL deny" in first.text().partition(" daemon.ready ")[0]
    first.stop()
    for broker in others:
        broker.launch()
    first.start()
    for broker in brokers:
        broker.wait_for_event(" apply.done ")
    eventually(lambda: first.cli("apply", str(path)) == "The cluster matches the file.\n")
    eventually(lambda: "- name: listed\n  partitions: 2\n  replicas: 3\n" in first.cli("export"))
    path.write_text(path.read_text().replace("partitions: 2", "partitions: 4"))
    first.cli("apply", str(path), "--execute")
    eventually(lambda: first.cli("export").count("partitions: 4") == 2)

    def users_with_acls():
        return {json.loads(line)["principal"] for line in first.cli("acls", "list", "-J").splitlines()}

    def restart(nodes, acls):
        path.write_text("acls: [{deny: eve, operations: all, topic: orders}, %s]" % acls)
        for node in nodes:
            node.stop()
            node.start().wait_for_event(" apply.done ")

    # A dropped allow goes with the first node, and a dropped deny with the last. Those of commands stay.
    first.cli("acls", "allow", "dave", "read", "topic", "orders")
    kept = {"User:eve", "User:dave", "User:carol"}
    restart(brokers, "{allow: [alice, carol], operations: read, topic: orders}, {deny: mallory, operations: read, topic: orders}")
    restart([first], "{allow: carol, operations: read, topic: orders}")
    assert users_with_acls() == kept | {"User:mallory"}
    restart(others, "{allow: carol, operations: read, topic: orders}")
    eventually(lambda: users_with_acls() == kept)

    # Where a resource without ACLs is open, its last allow leaves a deny behind, although other nodes still list that allow.
    first.settings.append("allow.everyone.if.no.acl.found=true")
    restart([others[0], first], "{allow: carol, operations: read, topic: [orders, copy]}")
    restart([first], "")
    eventually(lambda: users_with_acls() == {"User:eve", "User:dave", "User:penstock.apply.file"})

    # The controller does not know this super user, so it refuses the new ACLs.
    for broker, kind, is_open in zip(brokers, ("allow", "allow", "deny"), ("false", "true", "false"), strict=True):
        broker.stop()
        path = Path(broker.dir + ".yaml")
        path.write_text("acls: [{deny: eve, operations: all, topic: orders}, {%s: bob, operations: read, topic: copy}]" % kind)
        broker.settings += ["super.users=User:stranger;User:ANONYMOUS", "penstock.apply.file=%s" % path, "allow.everyone.if.no.acl.found=" + is_open]
        broker.launch()
    first.wait_until_ready().wait_for_event("CLUSTER_AUTHORIZATION_FAILED")
    for broker in others:
        broker.wait_for_event("CLUSTER_AUTHORIZATION_FAILED")
        assert not broker.has_logged("daemon.ready") and broker.process.wait(120) == 1
print("ok")

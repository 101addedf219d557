#!/usr/bin/env -S PYTHONPATH=. python3
"""A start deletes the ACLs that penstock.apply.file has created and no longer lists. test_apply_in_cluster.py has the cluster."""
import json
import subprocess
from pathlib import Path

from tests.harness.http_api import AUTHORIZER
from tests.harness.penstock import Broker, run
from tests.harness.teams import log_in

USERS, GUARD = {"alice", "bob", "eve"}, "penstock.apply.file"
PLAIN_USERS = "org.apache.kafka.common.security.plain.PlainLoginModule required " + " ".join('user_%s="secret"' % user for user in USERS)


class FileBroker(Broker):
    def __init__(self, name, *settings):
        super().__init__(name, [AUTHORIZER, "super.users=User:ANONYMOUS", *settings], faults=True)
        self.file = Path(self.dir + ".yaml")
        self.settings.append("penstock.apply.file=%s" % self.file)

    def write(self, *rules):
        """A rule is such as "allow: alice". Without one, the file has no section for ACLs."""
        acls = ", ".join("{%s, operations: read, topic: payroll}" % rule for rule in rules)
        self.file.write_text("topics: [{name: payroll}]\n" + ("acls: [%s]\n" % acls if rules else ""))
        return self

    def users(self):
        return {json.loads(line)["principal"].removeprefix("User:") for line in self.cli("acls", "list", "-J").splitlines()}

    def allow_by_hand(self, user):
        self.cli("acls", "allow", user, "read", "topic", "payroll")


def a_file_removes_only_the_acls_that_it_has_created():
    broker = FileBroker("own").write("allow: alice", "allow: bob", "deny: eve").start()
    for user in "carol", "dave":
        broker.allow_by_hand(user)
    broker.kill()
    assert broker.write("allow: bob", "allow: carol", "deny: eve").start().users() == {"bob", "carol", "dave", "eve"}
    assert "action=delete" in broker.text().rpartition(" daemon.ready ")[0]
    broker.allow_by_hand("alice")
    broker.kill()
    assert broker.write().start().users() == {"alice", "carol", "dave"}
    assert "applied" not in broker.cli("export") + broker.cli("cluster", "defaults")
    broker.stop()


def the_last_allow_of_a_topic_does_not_open_it_to_everybody():
    def readers():
        return {user for user in USERS if log_in(broker.port_of("SASL_PLAINTEXT"), user).fetch("payroll", 0)[0] == 0}

    broker = FileBroker("open", "allow.everyone.if.no.acl.found=true", "listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0",
                        "sasl.enabled.mechanisms=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config=%s;" % PLAIN_USERS)
    for rules, wanted in ((["deny: eve"], set()), ([], USERS), (["allow: [alice, bob]"], {"alice", "bob"}), (["allow: bob"], {"bob"})):
        assert broker.write(*rules).start() and readers() == wanted and GUARD not in broker.users(), rules
        broker.stop()
    for rules, wanted in (([], set()), ([], set()), (["allow: bob"], {"bob"}), ([], set())):
        assert broker.write(*rules).start() and readers() == wanted and broker.users() == {GUARD, *wanted}, rules
        broker.kill()
    broker.start().cli("acls", "delete", GUARD, "--deny")
    broker.stop()
    assert broker.start() and readers() == USERS
    broker.stop()


def a_long_file_loses_exactly_what_it_drops():
    names = ["user%d" % index for index in range(2100)]
    broker = FileBroker("long").write("allow: [%s]" % ", ".join(names)).start()
    for kept in names[600:1700], names[700:701]:
        broker.stop()
        assert broker.write("allow: [%s]" % ", ".join(kept)).start().users() == set(kept)
    broker.stop()


def a_broker_does_not_serve_with_a_dropped_allow():
    """Each start gets one write further, until one succeeds."""
    broker = FileBroker("failing").keep_port().write("allow: alice", "allow: bob").start()
    broker.stop()
    broker.write("allow: bob", "allow: carol")
    refusals = 0
    for writes in range(50):
        broker.fail("pwritev", "/__cluster_metadata-0/*.log", ("ENOSPC", "EIO")[writes % 2], after=writes // 2)
        broker.launch()
        while not broker.has_logged("daemon.ready"):
            try:
                broker.process.wait(0.05)
                break
            except subprocess.TimeoutExpired:
                pass
        if broker.has_logged("daemon.ready"):
            break
        refusals += 1
    broker.work()
    assert refusals > 0 and broker.users() == {"bob", "carol"}
    broker.kill()
    assert broker.write("allow: bob").start().users() == {"bob"}
    broker.stop()


run(a_file_removes_only_the_acls_that_it_has_created, the_last_allow_of_a_topic_does_not_open_it_to_everybody, a_long_file_loses_exactly_what_it_drops,
    a_broker_does_not_serve_with_a_dropped_allow)

"""Each kind of change to the metadata reaches the backup by itself, without another change that carries it along.

The test uses only commands and requests, so it does not depend on the backup's format."""
import itertools
import os
import subprocess

from tests.harness.http_api import AUTHORIZER
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.restoring import BackedUpBroker

DENY = {"acls": [{"principal": "User:bob", "permission": "DENY", "operation": "READ", "resource": "TOPIC", "name": "t"}]}
numbers = itertools.count()


def wait_until_idle(broker):
    """Creates an empty topic and waits until a restore has it. The backup then has no earlier reason left to copy the metadata."""
    def is_restored():
        command = [os.path.join(BUILD, "penstock"), "restore", "-J", broker.url, "%s.trial-%d" % (broker.dir, next(numbers)), "--dry-run"]
        return topic in subprocess.run(command, env=broker.environment, capture_output=True, text=True, timeout=120).stdout

    topic = "marker-%d" % next(numbers)
    broker.create_tiered(topic)
    wait_for(is_restored, "the backup of " + topic, 60)


def check_changes(name, view, *requests):
    broker = BackedUpBroker(name, [AUTHORIZER, "super.users=User:ANONYMOUS", "penstock.tier.backup.interval.ms=1000"], http=True).start()
    broker.create_tiered("t")
    for request in requests:
        wait_until_idle(broker)
        before = view(broker)
        assert broker.ask(*request)[0] < 300, request
        after = view(broker)
        broker.stop()
        broker.come_back()
        assert view(broker) == after != before, request
    broker.stop()


def an_acl():
    check_changes("acl", lambda broker: broker.get("/acls")["acls"], ("POST", "/acls", DENY), ("DELETE", "/acls", DENY))


def a_user():
    check_changes("user", lambda broker: broker.cli("users", "list"), ("POST", "/users", {"name": "bob", "password": "a long secret"}),
                  ("DELETE", "/users/bob"))


def a_quota():
    check_changes("quota", lambda broker: broker.cli("quotas", "list"),
                  ("PATCH", "/quotas", {"entity": {"user": "bob"}, "set": {"producer_byte_rate": 5000}}))


def a_setting():
    check_changes("setting", lambda broker: broker.get("/topics/t/settings")["settings"],
                  ("PATCH", "/topics/t/settings", {"set": {"max.message.bytes": "5000"}, "execute": True}))


run(an_acl, a_user, a_quota, a_setting)

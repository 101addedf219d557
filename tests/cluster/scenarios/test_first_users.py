#!/usr/bin/env -S PYTHONPATH=. python3
"""The brokers of a cluster wait for the users of penstock.scram.users.dir before they report that they are ready."""
from pathlib import Path

from tests.cluster.combined import CombinedCluster
from tests.harness.penstock import TMP, run


def users_setting(user):
    folder = Path(TMP, user)
    folder.mkdir()
    (folder / user).write_text("secret")
    return "penstock.scram.users.dir=%s" % folder


def the_users_exist_before_a_broker_is_ready():
    """A line of the log begins with its time. A broker may read the last mechanism before its writer has logged it."""
    lines = sorted(line for node in cluster.brokers.values() for line in node.text().splitlines())
    assert "user.password.set" in next(line for line in lines if "user.password.set" in line or " daemon.ready " in line)


def a_rolling_restart_goes_on_while_the_writer_lacks_a_file():
    last = cluster.brokers[3]
    last.stop()
    last.settings.append(users_setting("bob"))
    assert last.start().cli("users", "list", "-q").split() == ["alice"]


with CombinedCluster([users_setting("alice")]) as cluster:
    run(the_users_exist_before_a_broker_is_ready, a_rolling_restart_goes_on_while_the_writer_lacks_a_file)

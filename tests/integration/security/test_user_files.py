#!/usr/bin/env -S PYTHONPATH=. python3
"""SCRAM users follow the files in penstock.scram.users.dir. tests/deploy/test_kubernetes.py has the same for a cluster."""
import subprocess
from pathlib import Path

from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512")
SECONDS = 120


class FileBroker(Broker):
    def __init__(self, name, files):
        self.users = Path(TMP, name + "-users")
        self.users.mkdir()
        for user, password in files.items():
            (self.users / user).write_text(password)
        super().__init__(name, ["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "penstock.scram.users.dir=%s" % self.users,
                                "sasl.enabled.mechanisms=" + ",".join(MECHANISMS), "penstock.http.listener="], faults=True)

    def logs_in(self, user, password):
        command = [BUILD + "/penstock", "cluster", "ping", "-b", "127.0.0.1:%d" % self.port_of("SASL_PLAINTEXT"),
                   "-X", "security.protocol=SASL_PLAINTEXT", "-X", "sasl.username=" + user, "-X", "sasl.password=" + password]
        return all(subprocess.run([*command, "-X", "sasl.mechanism=" + name], capture_output=True).returncode == 0 for name in MECHANISMS)

    def wait_for_change(self, kind, user, count=1):
        line = 'user.password.%s principal="Option:penstock.scram.users.dir" host=- user="%s" mechanism=SCRAM-SHA-512' % (kind, user)
        wait_for(lambda: self.text().count(line) == count, line, SECONDS)

    def names(self):
        return set(self.cli("users", "list", "-q").split())


def files_decide_about_their_users_and_no_others():
    broker = FileBroker("follow", {"alice": "\ufefffirst\r\n", "bob": 'a "b"', "carol": "kept\n", ".hidden": "x", "bob~": "x"}).start()
    assert 'user="carol" mechanism=SCRAM-SHA-512' in broker.text().split("daemon.ready")[0], "the broker is ready before its users"
    assert broker.logs_in("alice", "first")
    (broker.users / "alice").write_text("second")
    broker.cli("users", "add", "dave", stdin="manual")
    broker.cli("users", "add", "bob", "-m", MECHANISMS[1], stdin="manual")
    broker.wait_for_change("set", "alice", 2)
    broker.wait_for_change("set", "bob", 2)
    assert broker.logs_in("alice", "second") and not broker.logs_in("alice", "first") and broker.logs_in("bob", 'a "b"')
    broker.kill()
    (broker.users / "alice").unlink()
    broker.start().wait_for_change("deleted", "alice")
    assert broker.names() == {"bob", "carol", "dave"} and broker.text().count('user="carol"') == len(MECHANISMS)
    broker.stop()


def unusable_files_delete_nobody():
    broker = FileBroker("unusable", {"empty": "old", "long": "old", "dangling": "old"}).start()
    broker.wait_for_change("set", "long")
    broker.stop()
    for file in broker.users.iterdir():
        file.unlink()
    broker.start().wait_for_event("the directory is empty")
    broker.stop()
    broker.users.rmdir()
    assert "one file for each user" in subprocess.run(broker.command(), capture_output=True, text=True, timeout=SECONDS).stderr
    broker.users.mkdir()
    for user, password in {"empty": "\n", "long": "x" * 5000, "new": "new"}.items():
        (broker.users / user).write_text(password)
    (broker.users / "dangling").symlink_to("nowhere")
    broker.start().wait_for_change("set", "new")
    assert all(broker.logs_in(user, "old") for user in ("empty", "long", "dangling"))
    broker.stop()


def a_wrong_name_creates_no_user_but_an_existing_one_follows_its_file():
    broker = FileBroker("misnamed", {"alice": "a", "bob ": "b", "User:old": "first"}).start()
    assert broker.names() == {"alice"} and "the prefix User: is only for ACLs" in broker.text()
    stored = {"name": "User:old", "mechanism": 1, "iterations": 4096, "salt": b"salt", "saltedPassword": bytes(32)}
    assert ask(broker.client(), "AlterUserScramCredentials", 0, {"upsertions": [stored]})["results"][0]["errorCode"] == 0
    broker.wait_for_change("set", "User:old")
    (broker.users / "User:old").write_text("second")
    broker.wait_for_change("set", "User:old", 2)
    assert broker.logs_in("User:old", "second") and broker.names() == {"alice", "User:old"}
    broker.stop()


def a_deletion_is_repeated_after_a_full_disk():
    broker = FileBroker("full", {"alice": "a", "bob": "b"}).start()
    broker.wait_for_change("set", "bob")
    broker.fail("pwritev", "/__cluster_metadata-0/*.log", "ENOSPC")
    (broker.users / "bob").unlink()
    broker.wait_for_event("users.file")
    broker.work()
    broker.wait_for_change("deleted", "bob")
    wait_for(lambda: broker.names() == {"alice"}, "both mechanisms", SECONDS)
    broker.stop()


def listed_users_follow_their_setting():
    broker = FileBroker("listed", {})
    settings = [one for one in broker.settings if not one.startswith("penstock.scram.users.dir")]
    broker.settings = [*settings, "penstock.scram.users=alice=first bob=kept carol=gone"]
    broker.start().cli("users", "create", "dave", stdin="manual")
    broker.kill()
    broker.settings = [*settings, "penstock.scram.users=alice=second bob=kept"]
    assert broker.start().names() == {"alice", "bob", "dave"}
    assert broker.logs_in("alice", "second") and not broker.logs_in("alice", "first") and broker.logs_in("bob", "kept")
    broker.stop()


run(files_decide_about_their_users_and_no_others, listed_users_follow_their_setting, unusable_files_delete_nobody,
    a_wrong_name_creates_no_user_but_an_existing_one_follows_its_file, a_deletion_is_repeated_after_a_full_disk)

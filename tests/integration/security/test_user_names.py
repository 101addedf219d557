"""The name of a user or of a quota gets the same verdict wherever it is entered."""
import subprocess
from pathlib import Path

from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run


def command(*words, stdin=""):
    """Returns the error, or None."""
    server = "--bootstrap-server" if words[0].startswith("kafka-") else "-b"
    done = subprocess.run([BUILD + "/penstock", *words, server, "127.0.0.1:%d" % broker.port], input=stdin, text=True, capture_output=True,
                          timeout=60)
    return done.stderr if done.returncode else None


def api(method, path, body):
    status, response = broker.ask(method, path, body)
    return response["detail"] if status >= 400 else None


def applied(text):
    Path(TMP, "file.yaml").write_text(text)
    return command("apply", "--execute", TMP + "/file.yaml")


def create_user(name):
    yield api("POST", "/users", {"name": name, "password": "secret"})
    yield command("users", "create", name, stdin="secret\n")
    yield command("kafka-configs", "--alter", "--entity-type", "users", "--entity-name", name, "--add-config", "SCRAM-SHA-512=[password=secret]")
    for key in "penstock.scram.initial.users", "penstock.scram.users":
        yield check_setting(key, name)


def check_setting(key, name):
    setting = "%s=first='a' \"%s\"='secret'" % (key, name)
    done = subprocess.run([*broker.command(), "--set", setting, "--check-config"], text=True, capture_output=True, timeout=60)
    assert "secret" not in done.stderr
    return done.stderr if done.returncode else None


def set_quota(kind, name):
    yield api("PATCH", "/quotas", {"entity": {kind: name}, "set": {"producer_byte_rate": 1000}})
    yield command("kafka-configs", "--alter", "--entity-type", "users" if kind == "user" else "clients", "--entity-name", name,
                  "--add-config", "producer_byte_rate=2000")
    if name != "*":  # these two write the default in this way
        yield command("quotas", "set", "--" + kind, name, "producer_byte_rate=3000")
        yield applied('quotas:\n  - {%s: "%s", producer_byte_rate: 4000}\n' % (kind, name))


def users_need_a_name_that_can_log_in_and_get_acls():
    for name, reason in (("bob ", "ends with a space"), (" ", "ends with a space"), ("User:bob", "only for ACLs"), ("user:bob", "only for ACLs"),
                         ("*", 'is not "*"'), ("b\tb", "printable ASCII"), ("böb", "printable ASCII"), ("b" * 4097, "4096 bytes")):
        errors = list(create_user(name))
        assert all(reason in (error or "") for error in errors), (name, errors)
    for name in ("bob", "svc:billing", "Bob Smith"):
        assert list(create_user(name)) == [None] * 5, name
    assert sorted(user["name"] for user in broker.get("/users")["users"]) == ["Bob Smith", "bob", "svc:billing"]


def quotas_need_a_name_that_matches_somebody():
    for kind, name, reason in (("user", "*", "no patterns"), ("user", "team-*", "no patterns"), ("client-id", "app*", "no patterns"),
                               ("user", "User:alice", "only for ACLs"), ("user", "alice ", "ends with a space")):
        errors = list(set_quota(kind, name))
        assert all(reason in (error or "") for error in errors), (name, errors)
    assert broker.get("/quotas")["quotas"] == []
    for kind, name in (("user", "alice"), ("user", "CN=*.example.com"), ("client-id", "user:1")):
        assert list(set_quota(kind, name)) == [None] * 4, name


def a_quota_under_a_wrong_name_can_be_exported_and_deleted():
    ops = [{"key": key, "value": 5} for key in ("producer_byte_rate", "consumer_byte_rate")]
    entry = {"entity": [{"entityType": "user", "entityName": "User:old"}], "ops": ops}
    assert ask(broker.client(), "AlterClientQuotas", 1, {"entries": [entry]})["entries"][0]["errorCode"] == 0
    assert applied(broker.cli("export")) is None
    assert api("PATCH", "/quotas", {"entity": {"user": "User:old"}, "reset": ["producer_byte_rate"]}) is None
    assert command("quotas", "delete", "-u", "User:old") is None
    assert "User:old" not in broker.cli("quotas", "list")


broker = Broker(http=True).start()
run(users_need_a_name_that_can_log_in_and_get_acls, quotas_need_a_name_that_matches_somebody,
    a_quota_under_a_wrong_name_can_be_exported_and_deleted)
broker.stop()

"""The overview and `penstock users add` both say which listeners ask for no login."""
import os, subprocess

from tests.harness.http_api import AUTHORIZER
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, TMP, Broker, run

PROGRAM = os.path.join(BUILD, "penstock")
SCRAM = "sasl.enabled.mechanisms=SCRAM-SHA-512"


def add_user(broker: Broker, name: str) -> str:
    """Returns standard error."""
    done = subprocess.run([PROGRAM, "users", "add", name, "-b", "127.0.0.1:%d" % broker.port], input="secret\n", capture_output=True,
                          text=True, timeout=60)
    assert (done.returncode, done.stdout) == (0, "created %s\n" % name), done
    return done.stderr


def overview(broker: Broker, login: str | None = None) -> dict:
    found = broker.get("/overview", login=login)
    description = Description(broker.get("/openapi.json", login=login))
    description.check_answer(description.document["paths"]["/overview"]["get"], (200, found), "/overview")
    return found


def a_new_broker_asks_for_no_login() -> None:
    broker = Broker("new", ["penstock.http.anonymous=true"], http=True).start()
    assert "warning: no listener asks for a login" in add_user(broker, "alice")
    found = overview(broker)
    assert found["listeners"] == [{"name": "PLAINTEXT", "needs_login": False, "loopback": True, "own": True}] and found["http_is_open"] is True
    broker.stop()


def only_the_open_listeners_are_named() -> None:
    tls = os.path.join(TMP, "tls")
    subprocess.run([PROGRAM, "certs", "-q", tls], check=True)
    protocols = {"OLD": "PLAINTEXT", "APPS": "SASL_PLAINTEXT", "MUTUAL": "SSL", "OPTIONAL": "SSL", "BOTH": "SASL_SSL",
                 "CONTROLLER": "PLAINTEXT"}
    broker = Broker("mixed", [
        "listeners=" + ",".join(name + "://127.0.0.1:0" for name in protocols), "inter.broker.listener.name=OLD", SCRAM,
        "listener.security.protocol.map=" + ",".join("%s:%s" % pair for pair in protocols.items()),
        "ssl.keystore.type=PEM", "ssl.keystore.location=%s/broker.pem" % tls, "ssl.truststore.type=PEM",
        "ssl.truststore.location=%s/ca.pem" % tls, "ssl.client.auth=required", "listener.name.optional.ssl.client.auth=requested",
        "penstock.http.auth.listener=APPS", "penstock.http.anonymous=true"], http=True).start()
    assert "warning: the listeners OLD, OPTIONAL ask for no login" in add_user(broker, "alice")
    found = overview(broker, "alice:secret")
    # A single node does not open the controller's listener.
    assert {one["name"]: one["needs_login"] for one in found["listeners"]} == {
        "OLD": False, "APPS": True, "MUTUAL": True, "OPTIONAL": False, "BOTH": True}
    assert found["http_is_open"] is False
    broker.stop()


def users_with_few_permissions_learn_only_what_they_know() -> None:
    broker = Broker("guarded", ["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", SCRAM, AUTHORIZER,
                                "allow.everyone.if.no.acl.found=true"], http=True).start()
    assert "warning: the listener PLAINTEXT asks for no login" in add_user(broker, "alice")
    broker.cli("acls", "allow", "ANONYMOUS", "alter", "cluster")  # this ACL excludes all other access to the cluster
    assert "warning: the listener that this command has used asks for no login" in add_user(broker, "bob")
    found = overview(broker, "bob:secret")
    assert found["listeners"] is None and found["http_is_open"] is None
    broker.stop()


run(a_new_broker_asks_for_no_login, only_the_open_listeners_are_named, users_with_few_permissions_learn_only_what_they_know)

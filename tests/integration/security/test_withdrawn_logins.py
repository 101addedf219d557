#!/usr/bin/env -S PYTHONPATH=. python3
"""A changed password, a deleted user and a revoked certificate end their connections, allows and links. Bob keeps all of his."""
import json
import os
import re
import ssl
import subprocess
from pathlib import Path

from tests.harness.admin import GROUP, alter, create
from tests.harness.batches import batch
from tests.harness.client import Client, Closed, fetch_request
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.relaying import RelayBroker, read_until, values
from tests.harness.scram_client import scram
from tests.harness.teams import grant

SHA_256, SHA_512 = MECHANISMS = "SCRAM-SHA-256", "SCRAM-SHA-512"
HOUR_MS = 3600000
CLUSTER_AUTHORIZATION_FAILED = 31


class ScramBroker(RelayBroker):
    """Clients of the first listener are super users, and so is root."""
    login = "root:secret"

    def __init__(self, name, *settings):
        super().__init__(name, ["listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=" + ",".join(MECHANISMS),
                                "penstock.scram.initial.users=root=secret alice=secret bob=secret carol=secret", AUTHORIZER,
                                "super.users=User:ANONYMOUS;User:root;User:carol", *settings])
        self.admin = self.start().client()
        create(self.admin, "payroll")
        for user in "alice", "bob":
            grant(self.admin, user, "ALL Topic payroll")

    def log_in(self, user, password="secret", mechanism=SHA_512):
        client = Client(self.port_of("SASL_PLAINTEXT"), 60)
        ask(client, "SaslHandshake", 1, {"mechanism": mechanism})
        assert scram(lambda token: ask(client, "SaslAuthenticate", 1, {"authBytes": token})["authBytes"], mechanism, user, password)
        return client

    def command_of(self, user, *words, password="secret", mechanism=SHA_512, stdin=""):
        path = Path(TMP, "login.properties")
        path.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\nsasl.username=%s\nsasl.password=%s\n" % (mechanism, user, password))
        return subprocess.run([BUILD + "/penstock", *words, "-F", path, "-b", "127.0.0.1:%d" % self.port_of("SASL_PLAINTEXT")],
                              input=stdin, capture_output=True, text=True, timeout=120)

    def acls(self):
        return {(one["principal"], one["permission"].lower(), one["name"]) for one in map(json.loads, self.cli("acls", "list", "-J").splitlines())}


def is_served(client):
    try:
        return bool(client.api_versions())
    except (Closed, ConnectionError, ssl.SSLError):
        return False


def begin_fetch(client):
    client.send_request("Fetch", 4, fetch_request("payroll", 0, max_wait=HOUR_MS))
    return client


def await_end(client):
    assert client.socket.recv(1) == b""


def a_changed_password_closes_its_connections_and_no_others():
    broker = ScramBroker("changed")
    busy, other_mechanism = broker.log_in("alice"), broker.log_in("alice", mechanism=SHA_256)
    waiting, bob = begin_fetch(broker.log_in("alice")), begin_fetch(broker.log_in("bob"))
    broker.cli("users", "create", "alice", "-m", SHA_512, stdin="new")
    assert not is_served(busy) and is_served(other_mechanism) and is_served(broker.log_in("alice", "new"))
    await_end(waiting)
    assert broker.admin.produce("payroll", batch([b"salary"]))[0] == 0
    assert bob.receive_response("Fetch", 4) and is_served(bob)
    broker.stop()


def a_login_that_began_before_the_change_gets_nothing():
    broker = ScramBroker("overlap")
    client = Client(broker.port_of("SASL_PLAINTEXT"))

    def send(token):
        if token.startswith(b"c="):
            broker.cli("users", "create", "alice", stdin="new")
        return ask(client, "SaslAuthenticate", 1, {"authBytes": token})["authBytes"]
    ask(client, "SaslHandshake", 1, {"mechanism": SHA_512})
    scram(send, SHA_512, "alice", "secret")
    assert not is_served(client)
    broker.stop()


def an_administrator_changes_both_of_her_own_passwords():
    broker = ScramBroker("own")
    old = "secret"
    for mechanism in MECHANISMS:
        result = broker.command_of("root", "users", "create", "root", password=old, mechanism=mechanism, stdin=mechanism)
        assert result.returncode == 0 and not result.stderr, result
        old = mechanism
        assert all(is_served(broker.log_in("root", old, one)) for one in MECHANISMS)
    broker.stop()


def a_deleted_user_loses_her_connections_and_allows():
    broker = ScramBroker("deleted")
    broker.cli("acls", "deny", "alice", "read", "topic", "audit")
    kept = {("User:alice", "deny", "audit"), ("User:bob", "allow", "payroll")}
    bob = broker.log_in("bob")
    for delete in (lambda: broker.cli("users", "delete", "alice"), lambda: broker.ask("DELETE", "/users/alice")):
        broker.cli("acls", "allow", "alice", "all", "topic", "payroll", "-G", "clerks")
        before, alice = broker.acls(), broker.log_in("alice")
        broker.cli("users", "delete", "alice", "--dry-run")
        broker.cli("users", "delete", "alice", "-m", SHA_256)
        assert broker.acls() == before and is_served(alice)
        delete()
        assert broker.acls() == kept and not is_served(alice)
        broker.cli("users", "create", "alice", stdin="secret")
        assert broker.log_in("alice").produce("payroll", batch([b"x"]))[0] != 0 and bob.produce("payroll", batch([b"x"]))[0] == 0
    broker.stop()


def a_deletion_that_would_leave_allows_changes_nothing():
    broker = ScramBroker("refused")
    grant(broker.admin, "alice", "ALL Cluster kafka-cluster")
    before = broker.acls()
    assert "another administrator" in broker.command_of("alice", "users", "delete", "alice").stderr
    assert "another administrator" in str(broker.ask("DELETE", "/users/alice", login="alice:secret"))
    broker.fail("pwritev", "/__cluster_metadata-0/*.log", "ENOSPC")
    assert "not deleted" in broker.command_of("root", "users", "delete", "alice").stderr
    broker.work()
    broker.stop()
    offline = subprocess.run([BUILD + "/penstock", "users", "delete", "alice", "carol", "--data", broker.dir], capture_output=True, text=True)
    assert offline.stdout == "deleted carol\n" and "only a running broker" in offline.stderr, offline
    assert broker.start().acls() == before and is_served(broker.log_in("alice"))
    broker.stop()


def the_last_allow_of_a_topic_does_not_open_it_to_everybody():
    broker = ScramBroker("open", "allow.everyone.if.no.acl.found=true")
    create(broker.admin, "hers")
    for delete in (lambda: broker.cli("users", "delete", "alice"), lambda: broker.ask("DELETE", "/users/alice")):
        grant(broker.admin, "alice", "ALL Topic payroll", "ALL Topic hers")
        delete()
        assert broker.acls() == {("User:alice", "deny", "hers"), ("User:bob", "allow", "payroll")}
        assert [broker.log_in("bob").produce(topic, batch([b"x"]))[0] == 0 for topic in ("hers", "payroll")] == [False, True]
        broker.cli("users", "create", "alice", stdin="secret")
    broker.stop()


def the_links_of_a_deleted_user_stop():
    """Carol is a super user, so her links depend on no ACL."""
    broker = ScramBroker("links")
    create(broker.admin, "dlq.all", {"errors.deadletterqueue.group.enable": "true"})
    for user in "alice", "bob", "carol":
        grant(broker.admin, user, *([] if user == "carol" else ["ALL Topic payroll", "ALL Topic " + user]))
        create(broker.log_in(user), user, {"penstock.copy.of": "payroll"})
    assert alter(broker.log_in("carol"), GROUP, "clerks", {"errors.deadletterqueue.topic.name": "dlq.all"})[0] == 0
    broker.cli("users", "create", "bob", stdin="new")
    broker.cli("users", "delete", "alice", "carol")
    for user in "alice", "carol":
        broker.await_status(user, "copy", problem="was deleted")
    assert "was deleted" in broker.cli("topics", "describe", "dlq.all")
    assert broker.admin.produce("payroll", batch([b"salary"]))[0] == 0
    assert values(read_until(broker.admin, "bob", b"salary")) and not broker.admin.read_all("alice") and not broker.admin.read_all("carol")
    broker.cli("configs", "set", "-t", "carol", "penstock.copy.of=payroll")
    assert values(read_until(broker.admin, "carol", b"salary")) == [b"salary"]
    broker.stop()


def a_client_cannot_write_with_the_producer_id_of_a_link():
    broker = ScramBroker("forged")
    bob = broker.log_in("bob")
    for producer in 2 << 61, 3 << 61 | 7:
        forged = bytearray(batch([b"forged"], producer=(producer, 0, 0)))
        for epoch in -1, -0x5053:  # the second is the brokers' mark
            forged[12:16] = epoch.to_bytes(4, "big", signed=True)
            assert bob.produce("payroll", bytes(forged))[0] == CLUSTER_AUTHORIZATION_FAILED
    assert bob.produce("payroll", batch([b"own"], producer=((2 << 61) - (1 << 60) - 1, 0, 0)))[0] == 0
    assert broker.admin.read_all("payroll") == [b"own"]
    broker.stop()


def openssl(words):
    subprocess.run(["openssl", *words.split()], cwd=TMP, check=True, capture_output=True)


def publish(name, *parts):
    Path(TMP, "next").write_bytes(b"".join(Path(TMP, part).read_bytes() for part in parts))
    Path(TMP, "next").replace(Path(TMP, name))


def certify(name, issuer=None, is_ca=False):
    openssl("req -x509 -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -days 60 -subj /CN={0} -keyout {0}.key -out {0}.crt".format(name) +
            " -addext basicConstraints=critical,CA:%s" % str(is_ca).lower() + (" -CA {0}.crt -CAkey {0}.key".format(issuer) if issuer else ""))
    publish(name + ".pem", name + ".key", name + ".crt", *([issuer + ".crt"] if issuer else []))


def crl_of(issuer, *revoked):
    Path(TMP, "index").write_text("")
    Path(TMP, "ca.cnf").write_text("[ca]\ndefault_ca=it\n[it]\ndatabase=index\ndefault_md=sha256\n")
    for step in [*("-revoke %s.crt" % name for name in revoked), "-gencrl -crldays 30 -out %s.crl" % issuer]:
        openssl("ca -config ca.cnf -cert {0}.crt -keyfile {0}.key {1}".format(issuer, step))
    return issuer + ".crl"


def a_revoked_certificate_closes_its_connections_and_no_others():
    for name, issuer in ("ca", None), ("partner", None), ("middle", "ca"):
        certify(name, issuer, is_ca=True)
    for name, issuer in ("server", "ca"), ("alice", "ca"), ("bob", "ca"), ("carol", "middle"), ("dave", "partner"):
        certify(name, issuer)
    others = crl_of("middle"), crl_of("partner")
    publish("crls", crl_of("ca"), *others)
    publish("trusted", "ca.crt", "partner.crt")
    broker = Broker("revoked", ["listeners=SSL://127.0.0.1:0", "inter.broker.listener.name=SSL", "ssl.client.auth=required",
                                "ssl.crl.location=%s/crls" % TMP, "ssl.keystore.location=%s/server.pem" % TMP,
                                "ssl.truststore.location=%s/trusted" % TMP]).start()
    clients = {name: broker.client() for name in ("alice", "bob", "carol", "dave")}
    for name, client in clients.items():
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.load_verify_locations(Path(TMP, "ca.crt"))
        context.load_cert_chain(Path(TMP, name + ".pem"))
        client.socket = context.wrap_socket(client.socket)
        assert is_served(client)
    publish("crls", crl_of("ca", "alice", "middle"), *others)
    for name in "alice", "carol":
        await_end(clients[name])
    assert is_served(clients["bob"]) and is_served(clients["dave"])
    openssl("x509 -in ca.crt -key ca.key -days 90 -out renewed.crt")
    publish("trusted", "renewed.crt")
    await_end(clients["dave"])
    assert is_served(clients["bob"])
    broker.stop()
    assert broker.text().count("certificate was revoked") == 3


def the_manual_rotates_a_password_without_an_outage():
    begin, end = re.findall(r"test_withdrawn_logins.py -->\n *```sh\n(.*?)```", Path("broker/docs/operate/secure-a-broker.md").read_text(), re.S)
    broker = ScramBroker("rotated")
    environment = os.environ | {"PATH": os.path.abspath(BUILD) + ":" + os.environ["PATH"], "XDG_CONFIG_HOME": TMP + "/profiles"}

    def shell(script):
        subprocess.run(["bash", "-e", "-c", script.replace("sudo ", "")], cwd=TMP, env=environment, check=True)
    Path(TMP, "root.properties").write_text("bootstrap.servers=127.0.0.1:%d\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=%s\n"
                                            "sasl.username=root\nsasl.password=secret\n" % (broker.port_of("SASL_PLAINTEXT"), SHA_512))
    shell("penstock profiles save production -F root.properties; penstock profiles use production; penstock topics create payouts")
    shell("penstock acls allow alice read,write topic payouts -G payroll")
    old = broker.log_in("alice")
    shell(begin)
    new = broker.log_in("alice-2", re.search(r'password="(.*)";', Path(TMP, "alice-2/alice-2.properties").read_text())[1])
    assert all(client.produce("payouts", batch([b"both"]))[0] == 0 for client in (old, new))
    shell(end)
    wait_for(lambda: not is_served(old), "the end of the old login")
    assert new.produce("payouts", batch([b"last"]))[0] == 0 and broker.admin.read_all("payouts") == [b"both", b"both", b"last"]
    broker.stop()


run(a_changed_password_closes_its_connections_and_no_others, a_login_that_began_before_the_change_gets_nothing,
    an_administrator_changes_both_of_her_own_passwords, a_deleted_user_loses_her_connections_and_allows,
    a_deletion_that_would_leave_allows_changes_nothing, the_last_allow_of_a_topic_does_not_open_it_to_everybody, the_links_of_a_deleted_user_stop,
    a_client_cannot_write_with_the_producer_id_of_a_link, a_revoked_certificate_closes_its_connections_and_no_others,
    the_manual_rotates_a_password_without_an_outage)

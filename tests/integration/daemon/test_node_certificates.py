#!/usr/bin/env -S PYTHONPATH=. python3
"""A node refuses a certificate that the other nodes would refuse: at a renewal, and in --check-config."""
import functools
import shlex
import subprocess
import time
from pathlib import Path

from tests.harness.certificates import AUTHORITY
from tests.harness.idle_controllers import IdleNode
from tests.harness.penstock import TMP, Broker, reserve_port, run, wait_for

NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
SERVER_ONLY = {"purpose": "serverAuth"}
FLAWS = {
    "does not allow clientAuth": SERVER_ONLY,
    "does not allow serverAuth": {"purpose": "clientAuth"},
    "lacks digitalSignature": {"usage": "keyAgreement"},
    "has expired": {"dates": "-startdate 20200101000000Z -enddate 20200102000000Z"},
    "is not valid before": {"dates": "-startdate 20900101000000Z -enddate 20900102000000Z"},
    "is for elsewhere": {"host": "DNS:elsewhere"},
    "not in the trust store": {"ca": "stranger"},
    "User:CN=Node, who is not in super.users": {"name": "Node"},
}
SECURED = ["listener.security.protocol.map=CONTROLLER:SSL,NODES:SSL", "ssl.truststore.location=%s/ca.pem" % TMP, "ssl.client.auth=required",
           "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin; User:CN=node",
           "ssl.allow.san.changes=true"]
absent = reserve_port()
ABSENT_PORT = absent.getsockname()[1]


def openssl(command: str) -> str:
    return subprocess.run(["openssl", *shlex.split(command)], cwd=TMP, check=True, capture_output=True, text=True).stdout


@functools.cache
def issue(name: str = "node", purpose: str = "serverAuth,clientAuth", usage: str = "digitalSignature", host: str = "IP:127.0.0.1", ca: str = "ca",
          dates: str = "-days 30") -> str:
    Path(TMP, "expired.index").write_text("")
    openssl("req %s -keyout key.pem -subj /CN=%s -addext subjectAltName=%s -addext extendedKeyUsage=%s -addext keyUsage=%s -out request.pem" % (
        NEW_KEY, name, host, purpose, usage))
    return Path(TMP, "key.pem").read_text() + openssl(
        "ca -batch -config ca.conf -name authority -cert %s.pem -keyfile %s-key.pem -md sha256 -create_serial %s -notext -outdir . -in request.pem" % (
            ca, ca, dates))


def store(name: str, content: str) -> str:
    Path(TMP, "new.pem").write_text(content)
    return "ssl.keystore.location=%s" % Path(TMP, "new.pem").rename(Path(TMP, name + ".pem"))


def check(node: Broker) -> subprocess.CompletedProcess:
    return subprocess.run([*node.command(), "--check-config"], capture_output=True, text=True)


def combined(name: str, content: str, *settings: str) -> IdleNode:
    node = IdleNode(name, ABSENT_PORT, *SECURED, store(name, content), *settings)
    node.settings += ["process.roles=broker,controller", "inter.broker.listener.name=NODES", "listeners=NODES://127.0.0.1:0," + node.listener]
    return node


def check_config_names_each_flaw() -> None:
    done = check(combined("checked", issue()))
    assert done.returncode == 0 and "refuse" not in done.stderr, done
    for text, flaw in FLAWS.items():
        done = check(combined("checked", issue(**flaw)))
        assert done.returncode != 0 and text in done.stderr, (text, done)
    done = check(combined("checked", issue(**SERVER_ONLY), "listener.name.controller.ssl.client.auth=none"))
    assert done.returncode != 0 and "listener NODES: the other nodes would refuse" in done.stderr, done


def check_config_accepts_what_works() -> None:
    server_only, nodes = issue(**SERVER_ONLY), "listener.name.nodes."
    single = Broker("single", [*SECURED, store("single", server_only), "listeners=NODES://127.0.0.1:0", "inter.broker.listener.name=NODES"])
    controller = IdleNode("controller", ABSENT_PORT, *SECURED, store("controller", issue()))
    for node in (single, controller, combined("anonymous", server_only, "ssl.client.auth=none"),
                 combined("any-host", issue(host="DNS:elsewhere"), "ssl.endpoint.identification.algorithm="),
                 combined("mapped", issue(name="Node"), "ssl.principal.mapping.rules=RULE:CN=N(.*)/CN=n$1/")):
        done = check(node)
        assert done.returncode == 0 and "refuse" not in done.stderr, done
    done = check(combined("with-acl", issue(), nodes + store("with-acl-nodes", issue(name="Node"))))
    assert done.returncode == 0 and "may refuse" in done.stderr, done


def check_config_reads_the_crl() -> None:
    authority = "ca -config ca.conf -name authority -cert ca.pem -keyfile ca-key.pem -md sha256 "
    good, revoked = issue(), issue(dates="-days 31")
    store("revoked", revoked)
    openssl(authority + "-revoke revoked.pem")
    openssl(authority + "-gencrl -crldays 30 -out revocations.pem")
    done = check(combined("crl", good, "listener.name.nodes.ssl.crl.location=%s/revocations.pem" % TMP))
    assert done.returncode == 0 and "refuse" not in done.stderr, done
    done = check(combined("crl", revoked, "listener.name.nodes.ssl.crl.location=%s/revocations.pem" % TMP))
    assert done.returncode != 0 and "would refuse" in done.stderr and "revoked" in done.stderr, done


def running(name: str, content: str, *settings: str) -> IdleNode:
    """The node founds its quorum alone, and then starts again with a second controller in its list."""
    node = IdleNode(name, ABSENT_PORT, *SECURED, store(name, content), *settings)
    node.settings.append("controller.quorum.voters=1@127.0.0.1:%d" % node.controller_port)
    node.launch().wait_for_starts(1)
    node.kill()
    node.settings.pop()
    node.launch().wait_for_starts(1)
    return node


def a_controller_keeps_its_certificate_instead_of_a_flawed_one() -> None:
    nodes = {text: running("flaw%d" % i, issue()) for i, text in enumerate(FLAWS)}
    tolerant = running("tolerant", issue(), "ssl.client.auth=none")
    store("tolerant", issue(**SERVER_ONLY))
    for i, flaw in enumerate(FLAWS.values()):
        store("flaw%d" % i, issue(**flaw))
    for text, node in nodes.items():
        wait_for(lambda node=node: node.has_logged("tls.renewal.refused") or node.has_logged("controller.renewal"), text, node.patience)
        assert text in node.text() and not node.has_logged("controller.renewal"), node.text()
        node.kill()
    tolerant.wait_for_event(" controller.renewal ").kill()


def a_new_ca_must_be_trusted_first() -> None:
    trust = Path(TMP, "trust.pem")
    store("trust", Path(TMP, "ca.pem").read_text())
    node = running("new-ca", issue(), "ssl.truststore.location=%s" % trust)
    store("new-ca", issue(ca="stranger"))
    store("trust", Path(TMP, "ca.pem").read_text() + Path(TMP, "stranger.pem").read_text())
    node.wait_for_event("add the new CA to every node's trust store").kill()


def a_certificate_is_taken_once_it_is_valid() -> None:
    node = running("early", issue())
    store("early", issue(dates=time.strftime("-startdate %Y%m%d%H%M%SZ -days 30", time.gmtime(time.time() + 4))))
    node.wait_for_event(" controller.renewal ").kill()


Path(TMP, "ca.conf").write_text(AUTHORITY)
for authority in "ca", "stranger":
    openssl("req -x509 %s -keyout %s-key.pem -subj /CN=%s -out %s.pem" % (NEW_KEY, authority, authority, authority))
run(check_config_names_each_flaw, check_config_accepts_what_works, check_config_reads_the_crl,
    a_controller_keeps_its_certificate_instead_of_a_flawed_one, a_new_ca_must_be_trusted_first, a_certificate_is_taken_once_it_is_valid)

"""Runs Java's client and librdkafka with tickets of MIT's KDC, against a daemon with TLS and ACLs."""
import os, subprocess

from tests.clients.install import INSTALL, QUICK_JVM, Skip, java, need
from tests.clients.secured import Certificates
from tests.harness.kerberos import Kdc, has_kdc
from tests.harness.messages import ask

TOPIC, GROUP, LITERAL, ALLOW, READ, WRITE = 2, 3, 3, 3, 3, 4
ACLS = (("alice", READ, TOPIC), ("writer", WRITE, TOPIC), ("*", READ, GROUP))


def start_broker(suite, kdc, certificates):
    broker = suite.broker("broker", [
        "listeners=PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0", "advertised.listeners=SASL_SSL://localhost:0",
        "ssl.keystore.location=" + certificates("broker.pem"), "listener.name.sasl_ssl.gssapi.sasl.jaas.config=" + kdc.jaas("kafka/localhost"),
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"])
    broker.environment.update(kdc.environment)
    broker.start().cli("topics", "create", "secured")
    ask(broker.client(), "CreateAcls", 2, {"creations": [
        {"resourceType": kind, "resourceName": "*", "resourcePatternType": LITERAL, "principal": "User:" + user, "host": "*",
         "operation": operation, "permissionType": ALLOW} for user, operation, kind in ACLS]})
    return broker


def run_java(suite, kdc, ca, bootstrap):
    def tool(user, name, *arguments):
        config = os.path.join(suite.scratch, "client.properties")
        with open(config, "w") as file:
            file.write(f"security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location={ca}\n"
                       f"sasl.kerberos.service.name=kafka\nsasl.jaas.config={kdc.jaas(user)}\n")
        command = java("org.apache.kafka.tools." + name, "--bootstrap-server", bootstrap, "--topic", "secured", "--command-config", config,
                       *arguments, options=[*QUICK_JVM, kdc.java_option])
        return subprocess.run(command, input="from Java\n", stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=120).stdout

    INSTALL["java"]()
    written = tool("writer/host", "ConsoleProducer", "--sync")
    for user, expected in (("alice", "from Java"), ("writer", "TopicAuthorizationException"), ("alice/a/b", "SaslAuthenticationException")):
        read = tool(user, "consumer.ConsoleConsumer", "--partition", "0", "--offset", "0", "--max-messages", "1")
        assert expected in read, (user, written, read)


def run_kcat(kdc, ca, bootstrap):
    def kcat(user, *arguments):
        command = ["kcat", "-b", bootstrap, "-t", "secured", "-X", "security.protocol=SASL_SSL", "-X", "ssl.ca.location=" + ca,
                   "-X", "broker.address.family=v4", "-X", "sasl.kerberos.min.time.before.relogin=0", *arguments]
        return subprocess.run(command, env=os.environ | kdc.kinit(user), input="from " + user, capture_output=True, text=True, timeout=60)

    need("kcat")
    written, denied, read = kcat("writer/host", "-P"), kcat("stranger", "-P"), kcat("alice", "-C", "-e", "-o", "beginning")
    assert written.returncode == 0 and "from writer/host" in read.stdout, (written, read)
    assert "authorization failed" in denied.stderr and "from stranger" not in read.stdout, denied


def kerberos(suite):
    if not has_kdc():
        raise Skip("needs MIT's KDC; run conf/deps.sh --develop")
    certificates = Certificates(os.path.join(suite.scratch, "tls"))
    with Kdc() as kdc:
        broker = start_broker(suite, kdc, certificates)
        target = kdc, certificates("ca.pem"), "localhost:%d" % broker.port_of("SASL_SSL")
        suite.test("Java", run_java, suite, *target)
        suite.test("kcat", run_kcat, *target)
        suite.test("the daemon stops cleanly", broker.stop)

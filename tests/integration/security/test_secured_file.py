"""An unchanged, secured server.properties from Apache Kafka: authentication, authorization and dynamic settings."""
import os, signal, ssl, subprocess

from tests.harness.admin import BROKER, alter
from tests.harness.client import Client, Closed
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for

PENSTOCK = os.path.join(BUILD, "penstock")
CERTS = os.path.join(TMP, "tls")


def make_certificates(*options):
    subprocess.run([PENSTOCK, "certs", "-q", CERTS, "--host", "127.0.0.1,localhost", *options], check=True)


make_certificates()
make_certificates("--broker", "second")
make_certificates("--client", "bob")
with open(os.path.join(TMP, "secrets"), "w") as f:
    f.write("admin=admin-secret\n")

FILE = """
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@127.0.0.1:9093
listeners=CLIENTS://127.0.0.1:0,BROKERS://127.0.0.1:0,CONTROLLER://127.0.0.1:0
listener.security.protocol.map=CLIENTS:SASL_SSL,BROKERS:SSL,CONTROLLER:SSL
inter.broker.listener.name=BROKERS
controller.listener.names=CONTROLLER
log.dirs=%(dir)s

ssl.keystore.type=PEM
ssl.keystore.location=%(tls)s/broker.pem
ssl.truststore.type=PEM
ssl.truststore.location=%(tls)s/ca.pem
ssl.client.auth=required
ssl.protocol=TLSv1.3
ssl.endpoint.identification.algorithm=
ssl.principal.mapping.rules=RULE:^CN=([^,]*)$/$1/,DEFAULT

config.providers=file
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512
sasl.mechanism.inter.broker.protocol=PLAIN
listener.name.clients.ssl.client.auth=none
listener.name.clients.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required \\
    username="admin" password="${file:%(secrets)s:admin}" \\
    user_admin="${file:%(secrets)s:admin}" user_alice="alice-secret";
listener.name.clients.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;

authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:admin;User:client
allow.everyone.if.no.acl.found=false
offsets.topic.replication.factor=1
"""
path = os.path.join(TMP, "server.properties")
with open(path, "w") as f:
    f.write(FILE % {"dir": os.path.join(TMP, "data"), "tls": CERTS, "secrets": os.path.join(TMP, "secrets")})
broker = Broker()
broker.command = lambda port=0: [os.path.join(BUILD, "penstockd"), "-c", path, "--set", "penstock.http.listener="]
broker.start()


def command(user, password, *words):
    result = subprocess.run([
        PENSTOCK, *words, "-b", "127.0.0.1:%d" % broker.port_of("CLIENTS"), "-X", "security.protocol=SASL_SSL",
        "-X", "ssl.truststore.type=PEM", "-X", "ssl.truststore.location=%s/ca.pem" % CERTS, "-X", "sasl.mechanism=PLAIN",
        "-X", "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
        "username=\"%s\" password=\"%s\";" % (user, password)], capture_output=True, text=True, timeout=60)
    return result.returncode, result.stdout + result.stderr


class Encrypted(Client):
    """A client of the BROKERS listener, with a certificate."""

    def __init__(self, certificate="client"):
        super().__init__(broker.port_of("BROKERS"), 60)
        context = ssl.create_default_context(cafile=os.path.join(CERTS, "ca.pem"))
        if certificate:
            context.load_cert_chain(os.path.join(CERTS, certificate + ".pem"))
        self.socket = context.wrap_socket(self.socket, server_hostname="localhost")

    def serial(self):
        return self.socket.getpeercert()["serialNumber"]


def the_file_causes_no_warning():
    said = [line for line in broker.text().splitlines() if line.startswith(("warning", "error"))]
    assert said == [], said


def authenticated_users_get_the_configured_permissions():
    code, said = command("admin", "admin-secret", "topics", "create", "orders")
    assert code == 0, said
    code, said = command("alice", "alice-secret", "topics", "create", "more")
    assert code == 1 and "uthoriz" in said, said
    code, said = command("alice", "wrong", "topics", "list")
    assert code == 1 and "orders" not in said, said
    client = Encrypted()
    assert client.create_topic("by-certificate")[0] == 0  # super.users has its name
    client.close()
    try:
        Encrypted(certificate=None).api_versions()
        raise AssertionError("served without a certificate")
    except (OSError, Closed):
        pass


def settings_of(client):
    result = ask(client, "DescribeConfigs", 4, {"resources": [
        {"resourceType": 4, "resourceName": "1", "configurationKeys": None}]})["results"][0]
    assert result["errorCode"] == 0 and "secret" not in str([entry["value"] for entry in result["configs"]]), result
    return {entry["name"]: (entry["value"], entry["isSensitive"], entry["configSource"]) for entry in result["configs"]}


def settings_are_shown_as_kafka_shows_them():
    client = Encrypted()
    settings = settings_of(client)
    expected = {
        "ssl.keystore.location": (CERTS + "/broker.pem", False, 4), "ssl.keystore.password": (None, True, 5),
        "listener.name.clients.ssl.client.auth": ("none", False, 4), "super.users": (None, True, 4),
        "listener.name.clients.plain.sasl.jaas.config": (None, True, 4), "sasl.jaas.config": (None, True, 5),
        "ssl.truststore.certificates": (None, True, 5), "sasl.enabled.mechanisms": ("PLAIN,SCRAM-SHA-512", False, 4),
        "advertised.listeners": (None, False, 5), "security.inter.broker.protocol": ("PLAINTEXT", False, 5)}
    assert {name: settings[name] for name in expected} == expected, {name: settings[name] for name in expected}
    client.close()


KEYSTORE = "listener.name.brokers.ssl.keystore.location"


def invalid_values_are_reported_before_missing_permissions():
    client = Encrypted("bob")
    assert alter(client, BROKER, "1", {"log.retention.ms": "0"})[0] == 42
    assert alter(client, BROKER, "1", {"log.retention.ms": "1000"}) == (31, "Cluster authorization failed.")
    assert alter(client, BROKER, "1", {KEYSTORE: "/none.pem"})[0] == 31  # the response reveals nothing about files
    client.close()


def a_certificate_is_changed_while_it_runs():
    client = Encrypted()
    first = client.serial()
    code, text = alter(client, BROKER, "1", {KEYSTORE: "/none.pem"})
    assert code == 42 and text, text
    assert alter(client, BROKER, "1", {KEYSTORE: CERTS + "/second.pem"})[0] == 42  # another subject
    assert Encrypted().serial() == first
    make_certificates("--replace", "--broker", "broker")
    broker.process.send_signal(signal.SIGHUP)
    wait_for(lambda: Encrypted().serial() != first, "the new certificate")
    client.api_versions()  # open connections stay
    client.close()


run(the_file_causes_no_warning, authenticated_users_get_the_configured_permissions,
    settings_are_shown_as_kafka_shows_them, invalid_values_are_reported_before_missing_permissions,
    a_certificate_is_changed_while_it_runs)
broker.stop()

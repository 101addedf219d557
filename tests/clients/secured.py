"""Runs other projects' clients and Kafka's tools against a daemon with all four security protocols and ACLs. See README.md."""
import base64, concurrent.futures, json, os, re, shlex, subprocess, sys, time

from tests import ROOT
from tests.clients.install import INSTALL, Failure, command, go, java, need, node, python, tail
from tests.harness import penstock

PASSWORD = "changeit"  # for all users and all key stores
USERS = ["alice", "writer", "stranger"]  # alice may produce and consume, writer may only produce, stranger has no ACLs
KAFKA = "org.apache.kafka.common.security."
UNSECURED = KAFKA + "oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler"
CLIENT_SECONDS = 100

MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]
CLIENTS = {  # name: (installer, program, supported SASL mechanisms)
    "kafka-python": ("python", lambda *arguments: python("secured_kafka_python.py", *arguments), MECHANISMS),
    "confluent-kafka": ("python", lambda *arguments: python("secured_confluent.py", *arguments), MECHANISMS),
    "aiokafka": ("python", lambda *arguments: python("secured_aiokafka.py", *arguments), MECHANISMS),
    "Java": ("java", lambda *arguments: java("Secured", *arguments), MECHANISMS),
    "franz-go": ("go", lambda *arguments: go("secured", "franz-go", *arguments), MECHANISMS),
    "sarama": ("go", lambda *arguments: go("secured", "sarama", *arguments), MECHANISMS),
    "kafka-go": ("go", lambda *arguments: go("secured", "kafka-go", *arguments), MECHANISMS[:3]),
    "kafkajs": ("node", lambda *arguments: node("secured_kafkajs.js", *arguments), MECHANISMS),
    "platformatic": ("node", lambda *arguments: node("secured_platformatic.js", *arguments), MECHANISMS),
}

# These clients ignore the error response to a rejected token. They fail on their next request, and the broker closes the connection.
TOKEN_REFUSED = {"aiokafka": "Unable to bootstrap", "kafkajs": "Closed connection",
                 "platformatic": "Request is not valid given the current SASL state"}


def token(user, lasts_s=3600):
    """Returns an unsigned JWT, as used by Kafka's unsecured OAUTHBEARER handlers for tests."""
    part = lambda claims: base64.urlsafe_b64encode(json.dumps(claims).encode()).decode().rstrip("=")
    now_s = int(time.time())
    return "%s.%s." % (part({"alg": "none"}), part({"sub": user, "iat": now_s - 7200, "exp": now_s + lasts_s}))


class Certificates:
    """Certificates for the broker and all users, from `penstock certs`. make_stores() adds PKCS12 and JKS stores for alice and the CA."""

    def __init__(self, folder):
        self.folder = folder
        certs = [os.path.join(penstock.BUILD, "penstock"), "certs", "-q", folder]
        self.run(*certs, "--host", "127.0.0.1,localhost")
        for user in USERS:
            self.run(*certs, "--client", user)

    def __call__(self, name):
        return os.path.join(self.folder, name)

    @staticmethod
    def run(*arguments):
        subprocess.run(arguments, check=True, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)

    def make_stores(self):
        self.run("openssl", "pkcs12", "-export", "-in", self("alice.pem"), "-inkey", self("alice.pem"), "-name", "alice",
                 "-out", self("alice.p12"), "-passout", "pass:" + PASSWORD)
        self.run("keytool", "-importkeystore", "-srckeystore", self("alice.p12"), "-srcstorepass", PASSWORD,
                 "-destkeystore", self("alice.jks"), "-deststoretype", "JKS", "-deststorepass", PASSWORD)
        for kind, name in (("PKCS12", "ca.p12"), ("JKS", "ca.jks")):
            self.run("keytool", "-importcert", "-noprompt", "-alias", "ca", "-file", self("ca.pem"), "-keystore", self(name),
                     "-storetype", kind, "-storepass", PASSWORD)


def settings(certificates):
    users = " ".join('user_%s="%s"' % (user, PASSWORD) for user in ["admin", *USERS])
    found = ["listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0,SASL_SSL://127.0.0.1:0",
             "ssl.keystore.type=PEM", "ssl.keystore.location=" + certificates("broker.pem"),
             "ssl.truststore.type=PEM", "ssl.truststore.location=" + certificates("ca.pem"),
             "listener.name.ssl.ssl.client.auth=required", "ssl.principal.mapping.rules=RULE:^CN=([^,]*)$/$1/,DEFAULT",
             "sasl.enabled.mechanisms=" + ",".join(MECHANISMS),
             "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:admin",
             "group.initial.rebalance.delay.ms=0"]
    for listener in ("sasl_plaintext", "sasl_ssl"):
        prefix = "listener.name.%s." % listener
        found += [prefix + "plain.sasl.jaas.config=%splain.PlainLoginModule required %s;" % (KAFKA, users),
                  prefix + "oauthbearer.sasl.jaas.config=%soauthbearer.OAuthBearerLoginModule required;" % KAFKA,
                  prefix + "oauthbearer.sasl.server.callback.handler.class=" + UNSECURED]
    return found


# ---- Kafka's own tools ----

def tool_calls():
    """Yields (user, tool class, arguments, expected exit status, pattern that the output must match).
    TopicCommand's status is not checked, because it mistakes the exit of another tool in the same JVM for an error."""
    configs, acls, topics = "org.apache.kafka.tools.ConfigCommand", "org.apache.kafka.tools.AclCommand", "org.apache.kafka.tools.TopicCommand"
    for user in USERS:
        for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):  # Kafka accepts only one mechanism per user in a request
            yield "admin", configs, ["--alter", "--entity-type", "users", "--entity-name", user, "--add-config",
                                     "%s=[iterations=4096,password=%s]" % (mechanism, PASSWORD)], 0, r"Completed updating"
    yield "admin", configs, ["--describe", "--entity-type", "users", "--entity-name", "alice"], 0, \
        r"SCRAM-SHA-256=iterations=4096.*SCRAM-SHA-512=iterations=4096|SCRAM-SHA-512=iterations=4096.*SCRAM-SHA-256=iterations=4096"
    yield "admin", topics, ["--create", "--topic", "secured"], None, r"Created topic secured"
    yield "stranger", topics, ["--create", "--topic", "other"], None, r"(?i)authoriz"
    yield "admin", topics, ["--list"], None, r"(?m)^secured$"
    yield "stranger", topics, ["--list"], None, r"(?s)^(?!.*secured)"
    for user, role in (("alice", ["--producer", "--consumer", "--group", "*"]), ("writer", ["--producer"])):
        yield "admin", acls, ["--add", "--allow-principal", "User:" + user, *role, "--topic", "secured"], 0, r"Adding ACLs"
    yield "admin", acls, ["--add", "--allow-principal", "User:writer", "--operation", "Read", "--group", "*"], 0, r"Adding ACLs"
    yield "admin", acls, ["--add", "--deny-principal", "User:gone", "--operation", "All", "--topic", "sec",
                          "--resource-pattern-type", "prefixed"], 0, r"principal=User:gone"
    yield "admin", acls, ["--remove", "--force", "--deny-principal", "User:gone", "--operation", "All", "--topic", "sec",
                          "--resource-pattern-type", "prefixed"], 0, r""
    yield "admin", acls, ["--list"], 0, r"(?s)^(?!.*gone).*User:alice.*operation=READ"
    yield "stranger", acls, ["--list"], 1, r"(?i)authoriz"
    for kind, name, quota in (("users", "alice", "producer_byte_rate=5000000.0"), ("clients", "app", "request_percentage=150.0"),
                              ("ips", "127.0.0.9", "connection_creation_rate=20.0")):
        entity = ["--entity-type", kind, "--entity-name", name]
        yield "admin", configs, ["--alter", *entity, "--add-config", quota], 0, r"Completed updating"
        yield "admin", configs, ["--describe", *entity], 0, re.escape(quota)
        yield "admin", configs, ["--alter", *entity, "--delete-config", quota.split("=")[0]], 0, r"Completed updating"
        yield "admin", configs, ["--describe", *entity], 0, r"(?s)^(?!.*%s)" % quota.split("=")[0]


def run_tools(suite, certificates, bootstrap):
    """Runs all tool calls in one JVM. They authenticate with SASL/PLAIN over TLS."""
    for user in ("admin", "stranger"):
        with open(certificates(user + ".properties"), "w") as f:
            f.write("security.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=%s\nsasl.mechanism=PLAIN\n"
                    'sasl.jaas.config=%splain.PlainLoginModule required username="%s" password="%s";\n' % (
                        certificates("ca.pem"), KAFKA, user, PASSWORD))
    calls = list(tool_calls())
    lines = ["\t".join([tool, "--bootstrap-server", bootstrap, "--command-config", certificates(user + ".properties"), *words])
             for user, tool, words, _, _ in calls]
    out, at = suite.output(java("Tools", bootstrap, certificates("admin.properties")), "".join(line + "\n" for line in lines).encode()), 0
    for user, _, words, expected, pattern in calls:
        end = out.index(b"\n", at)
        status, length = map(int, out[at:end].split())
        at = end + 1 + length
        text = out[end + 1:at].decode()
        if expected not in (None, status) or not re.search(pattern, text):
            raise Failure("%s as %s: status %d, expected %s and %s in: %.600s" % (" ".join(words), user, status, expected, pattern, text))


# ---- clients ----

def cases(certificates, name, mechanisms):
    """Yields (mechanism, user, secret, expected outcome): each mechanism with valid and invalid credentials, then denied operations."""
    for mechanism in mechanisms:
        has_token = mechanism == "OAUTHBEARER"
        yield mechanism, "alice", token("alice") if has_token else PASSWORD, "ok"
        if name == "kafka-python":  # see README.md
            continue
        yield mechanism, "alice", token("alice", -3600) if has_token else "wrong", \
            has_token and TOKEN_REFUSED.get(name) or "produce authentication"
    yield "SCRAM-SHA-512", "stranger", PASSWORD, "produce authorization"
    yield "SCRAM-SHA-512", "writer", PASSWORD, "consume authorization"
    for key in ["alice.pem", "alice.p12", "alice.jks"] if name == "Java" else ["alice.pem"]:
        yield "CERTIFICATE", "alice", certificates(key), "ok"
    yield "CERTIFICATE", "stranger", certificates("stranger.pem"), "produce authorization"


def run_client(suite, certificates, broker, name):
    needed, program, mechanisms = CLIENTS[name]
    INSTALL[needed]()
    wanted = list(cases(certificates, name, mechanisms))
    port = {True: broker.port_of("SSL"), False: broker.port_of("SASL_SSL")}
    lines = ["127.0.0.1:%d\t%s\t%s\t%s\tsecured\n" % (port[mechanism == "CERTIFICATE"], mechanism, user, secret)
             for mechanism, user, secret, _ in wanted]
    path = os.path.join(suite.logs, "secured-%s.log" % name)
    with open(path, "wb") as log:
        process = subprocess.Popen(program(certificates("ca.pem")), stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, cwd=suite.scratch)
        try:
            out, _ = process.communicate("".join(lines).encode(), CLIENT_SECONDS)
        except subprocess.TimeoutExpired:
            process.kill()
            out, _ = process.communicate()
    got = out.decode().splitlines()
    got += ["no output"] * (len(wanted) - len(got))
    wrong = ["%s as %s: %s, not %s" % (mechanism, user, have[:300], expected)
             for (mechanism, user, _, expected), have in zip(wanted, got) if expected not in have]
    if wrong:
        raise Failure("; ".join(wrong) + ", log: " + path)
    os.remove(path)


def run_kcat(suite, broker):
    """Tests the SASL_PLAINTEXT listener with PLAIN."""
    need("kcat")
    kcat = lambda password, *arguments: [
        "kcat", "-b", "127.0.0.1:%d" % broker.port_of("SASL_PLAINTEXT"), "-t", "secured", "-X", "security.protocol=SASL_PLAINTEXT",
        "-X", "sasl.mechanism=PLAIN", "-X", "sasl.username=alice", "-X", "sasl.password=" + password, *arguments]
    suite.output(kcat(PASSWORD, "-P", "-p", "0"), b"from kcat")
    if b"from kcat" not in suite.output(kcat(PASSWORD, "-C", "-e", "-q", "-o", "beginning")).splitlines():
        raise Failure("the message did not come back")
    refused = subprocess.run(kcat("wrong", "-L"), capture_output=True, text=True, timeout=60, check=False)
    if refused.returncode == 0 or "uthentication fail" not in refused.stderr:
        raise Failure("with a wrong password: status %d, %s" % (refused.returncode, refused.stderr))


def secured(suite):
    INSTALL["java"]()
    certificates = Certificates(os.path.join(suite.scratch, "tls"))
    certificates.make_stores()
    broker = suite.broker("broker", settings(certificates)).start()
    if suite.test("Kafka's tools: users, ACLs, quotas, topics", run_tools, suite, certificates,
                  "127.0.0.1:%d" % broker.port_of("SASL_SSL")):
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            running = [pool.submit(suite.test, name, run_client, suite, certificates, broker, name) for name in CLIENTS]
            running.append(pool.submit(suite.test, "kcat, not encrypted", run_kcat, suite, broker))
            for one in running:
                one.result()
    suite.test("the daemon stops cleanly", broker.stop)


def guide(suite):
    """Runs the test of broker/docs/operate/secure-a-broker.md with Kafka's console consumer on the PATH, so that it includes the Java step."""
    INSTALL["java"]()
    script = os.path.join(suite.scratch, "kafka-console-consumer.sh")
    with open(script, "w") as file:
        file.write('#!/bin/sh\nexec %s "$@"\n' % shlex.join(java("org.apache.kafka.tools.consumer.ConsoleConsumer")))
    os.chmod(script, 0o755)

    def run_guide():
        environment = {"PATH": suite.scratch + ":" + os.environ["PATH"], "PYTHONPATH": ROOT,
                       "PENSTOCK_BUILD": penstock.BUILD, "PENSTOCK_TMP": suite.scratch}
        if command([sys.executable, "tests/integration/security/test_secure_path.py"], suite.log, 300, ROOT, environment) != 0:
            raise Failure(tail(suite.log))

    suite.test("Java follows the guide to a secured broker", run_guide)

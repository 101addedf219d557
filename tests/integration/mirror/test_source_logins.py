"""The mirror reads a client's properties, logs in to its source, and reports what keeps it out."""
import base64
import http.server
import json
import subprocess
import threading
import time
from pathlib import Path

from tests.harness.admin import create
from tests.harness.kerberos import Kdc, has_kdc
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import BUILD, TMP, Broker, left_out, reserve_port, run, wait_for

SECRET = "hunter2-secret"
CERTS = Path(TMP, "tls")
MODULES = "org.apache.kafka.common.security."
subprocess.run([Path(BUILD, "penstock"), "certs", "-q", "-H", "127.0.0.1", CERTS], check=True)
source = Broker("source", [
    "listeners=OPEN://127.0.0.1:0,USERS://127.0.0.1:0,CERTS://127.0.0.1:0", "inter.broker.listener.name=OPEN",
    "listener.security.protocol.map=OPEN:PLAINTEXT,USERS:SASL_SSL,CERTS:SSL", "listener.name.certs.ssl.client.auth=required",
    "ssl.keystore.type=PEM", f"ssl.keystore.location={CERTS}/broker.pem", "ssl.truststore.type=PEM", f"ssl.truststore.location={CERTS}/ca.pem",
    "sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER", "connection.failed.authentication.delay.ms=0",
    f'listener.name.users.plain.sasl.jaas.config={MODULES}plain.PlainLoginModule required user_reader="{SECRET}" user_limited="{SECRET}";',
    f"listener.name.users.oauthbearer.sasl.jaas.config={MODULES}oauthbearer.OAuthBearerLoginModule required;",
    f"listener.name.users.oauthbearer.sasl.server.callback.handler.class={MODULES}oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]).start()
SASL_SSL = ("security.protocol=SASL_SSL", f"ssl.ca.location={CERTS}/ca.pem")


def allow(user: str, operation: str) -> None:
    source.cli("acls", "allow", user, operation, "topic", "orders")


create(source.client(), "orders")
source.cli("produce", "-t", "orders", stdin="1\n2\n")
source.cli("users", "add", "reader", stdin=SECRET + "\n")
for reader in ("reader", "CN=client"):
    allow(reader, "read")
    allow(reader, "describe-configs")


def target_of(name: str, listener: str, *properties: str) -> Target:
    return Target([source.port_of(listener)], name, properties=("metadata.max.age.ms=100", *properties))


def await_status(target: Target, words: str) -> None:
    wait_for(lambda: words in target.mirror("status", "--json", status=None).stdout, f"'{words}' in the status", 60)


def assert_copies(target: Target, side: Broker = source) -> None:
    await_copy(side, target.start(), "orders")
    target.stop()
    assert SECRET not in target.text()


def check_config(text: str | bytes | None) -> tuple[int, str]:
    target = Target([1], "checked")
    path = Path(target.dir + ".source.properties")
    if text is None:
        path.unlink()
    else:
        path.write_bytes(text.encode() if isinstance(text, str) else text)
    done = subprocess.run([*target.command(), "--check-config"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=60)
    assert SECRET not in done.stdout
    return done.returncode, done.stdout


def a_certificate_logs_in():
    assert_copies(target_of("certificate", "CERTS", "security.protocol=SSL", "ssl.truststore.location=tls/ca.pem", "ssl.keystore.location=tls/client.pem"))


def librdkafka_s_settings_log_in():
    for mechanism in ("PLAIN", "SCRAM-SHA-256"):
        assert_copies(target_of(mechanism, "USERS", *SASL_SSL, "sasl.mechanisms=" + mechanism, "sasl.username=reader", "sasl.password=" + SECRET,
                                "queued.min.messages=5"))


def a_java_application_s_file_logs_in():
    target = target_of("java", "USERS", *SASL_SSL, "sasl.mechanism : SCRAM-SHA-512  ", "group.id=billing", "acks=1", "enable.idempotence=true",
                       f"sasl.jaas.config={MODULES}scram.ScramLoginModule required \\", '  username="reader" \\', f'  password="{SECRET}";',
                       "key.deserializer=org.apache.kafka.common.serialization.StringDeserializer", "ssl.protocol=TLSv1.3", "our.app.colour=red")
    path = Path(target.dir + ".source.properties")
    path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b"\n", b"\r\n"))
    assert_copies(target)
    assert "unknown and ignored" not in target.text()


class IdentityProvider(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        parts = ({"alg": "none"}, {"sub": "reader", "iat": int(time.time()) - 5, "exp": int(time.time()) + 3600})
        token = "".join(base64.urlsafe_b64encode(json.dumps(part).encode()).decode().rstrip("=") + "." for part in parts)
        text = json.dumps({"access_token": token, "expires_in": 3600}).encode()
        self.send_response(200 if self.headers["Authorization"] == "Basic " + base64.b64encode(b"mirror:" + SECRET.encode()).decode() else 401)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


def a_token_of_an_identity_provider_logs_in():
    server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), IdentityProvider)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    assert_copies(target_of("oauth", "USERS", *SASL_SSL, "sasl.mechanism=OAUTHBEARER", "sasl.oauthbearer.client.id=mirror",
                            "sasl.oauthbearer.client.secret=" + SECRET, f"sasl.oauthbearer.token.endpoint.url=http://127.0.0.1:{server.server_port}/token"))
    server.shutdown()


def a_keytab_logs_in():
    if not has_kdc():
        left_out("Kerberos, because MIT's KDC is not installed")
        return
    with Kdc() as kdc, reserve_port() as holder:
        port = holder.getsockname()[1]
        secured = Broker("kerberos-source", [
            f"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:{port}",
            f"advertised.listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://localhost:{port}",
            "listener.name.sasl_plaintext.gssapi.sasl.jaas.config=" + kdc.jaas("kafka/localhost")], kdc.environment).start()
        create(secured.client(), "orders")
        secured.cli("produce", "-t", "orders", stdin="1\n")
        assert_copies(Target([port], "kerberos", environment=kdc.environment, properties=(
            f"bootstrap.servers=localhost:{port}", "security.protocol=SASL_PLAINTEXT", "sasl.kerberos.keytab=" + kdc.keytab("reader"))), secured)
        secured.stop()


def a_refused_login_is_reported_until_the_source_accepts_it():
    allow("late", "read")
    allow("late", "describe-configs")
    target = target_of("late", "USERS", *SASL_SSL, "sasl.mechanism=SCRAM-SHA-512", "sasl.username=late", "sasl.password=" + SECRET).start()
    await_status(target, "uthentication")
    assert SECRET not in target.mirror("status", status=None).stdout
    source.cli("users", "add", "late", stdin=SECRET + "\n")
    await_copy(source, target, "orders")
    target.stop()
    assert SECRET not in target.text()


def missing_permissions_are_reported_until_they_are_given():
    target = target_of("limited", "USERS", *SASL_SSL, "sasl.mechanism=PLAIN", "sasl.username=limited", "sasl.password=" + SECRET).start()
    await_status(target, "has no permission")
    allow("limited", "read")
    await_status(target, "DescribeConfigs")
    assert target.cli("topics", "list", "-q") == ""
    allow("limited", "describe-configs")
    await_copy(source, target, "orders")
    wait_for(lambda: "DescribeConfigs" not in target.mirror("status", "--json", status=None).stdout, "the end of the problem", 60)
    target.stop()


def a_missing_source_is_reported_and_another_address_is_tried():
    with reserve_port() as dead, reserve_port() as holder:
        port = holder.getsockname()[1]
        target = Target([dead.getsockname()[1], port], "early", properties=("metadata.max.age.ms=100",)).start()
        await_status(target, "refused")
        late = Broker("late-source").start(port)
        create(late.client(), "orders")
        late.cli("produce", "-t", "orders", stdin="1\n")
        await_copy(late, target, "orders")
        target.stop()
        late.stop()


def a_broker_does_not_mirror_itself():
    with reserve_port() as holder:
        port = holder.getsockname()[1]
        target = Target([port], "itself", properties=("metadata.max.age.ms=100",)).start(port)
        create(target.client(), "orders")
        await_status(target, "this very cluster")
        target.cli("produce", "-t", "orders", stdin="1\n")
        target.stop()


def check_config_reads_the_file_and_shows_no_secret():
    start = "bootstrap.servers=127.0.0.1:1\n"
    sasl = start + "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
    assert check_config(start)[0] == 0
    status, text = check_config(start + f"sasl.pasword={SECRET}\n{SECRET}\nssl.{SECRET}=1\n")
    assert status == 0 and ":2: " in text and "did you mean sasl.password?" in text and ":4: " in text
    for text, words in ((None, "not found"), ("", "bootstrap.servers is not set"), (start.encode("utf-16"), "UTF-8"),
                        (start + "security.protocol=TLS\n", ":2: security.protocol=TLS"),
                        (start + f"sasl.password={SECRET}\n", "security.protocol is not"),
                        (start + "security.protocol=SSL\nssl.ca.location=missing.pem\n", "missing.pem"),
                        (sasl + f'sasl.jaas.config={MODULES}plain.PlainLoginModule required username="u" password="{SECRET}\n', "sasl.jaas.config"),
                        (sasl + f'sasl.jaas.config={MODULES}plain.PlainLoginModule required username="u" "{SECRET}";\n', "sasl.jaas.config")):
        status, said = check_config(text)
        assert status != 0 and "penstock.mirror.source" in said and words in said, (words, said)


run(a_certificate_logs_in, librdkafka_s_settings_log_in, a_java_application_s_file_logs_in, a_token_of_an_identity_provider_logs_in, a_keytab_logs_in,
    a_refused_login_is_reported_until_the_source_accepts_it, missing_permissions_are_reported_until_they_are_given,
    a_missing_source_is_reported_and_another_address_is_tried, a_broker_does_not_mirror_itself, check_config_reads_the_file_and_shows_no_secret)
source.stop()

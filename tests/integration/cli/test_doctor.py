"""The diagnoses of `penstock doctor`, and the commands with which a new user secures a broker."""
import json, os, socket, ssl, subprocess, threading

from tests.harness import chroot
from tests.harness.certificates import make_crl, make_expired
from tests.harness.penstock import BUILD, TMP, Broker, left_out, run

# a handshake's thread may still hold OpenSSL memory when the program exits
os.environ["ASAN_OPTIONS"] = os.environ.get("ASAN_OPTIONS", "") + ":detect_leaks=0"
PROGRAM = os.path.join(BUILD, "penstock")
CERTS, FOREIGN = os.path.join(TMP, "tls"), os.path.join(TMP, "foreign")
SECONDS = 60
for folder, hosts in ((CERTS, "localhost,127.0.0.1"), (FOREIGN, "kafka.example")):
    subprocess.run([PROGRAM, "certs", "-q", "--host", hosts, folder], check=True)

broker = Broker(settings=[
    "listeners=" + ",".join(name + "://127.0.0.1:0" for name in ("OPEN", "TLS", "LOGIN", "BOTH", "OTHER", "STRICT")),
    "listener.security.protocol.map=OPEN:PLAINTEXT,TLS:SSL,LOGIN:SASL_PLAINTEXT,BOTH:SASL_SSL,OTHER:SSL,STRICT:SSL",
    "inter.broker.listener.name=OPEN", "ssl.keystore.type=PEM", "ssl.keystore.location=%s/broker.pem" % CERTS,
    "ssl.truststore.type=PEM", "ssl.truststore.location=%s/ca.pem" % CERTS, "listener.name.strict.ssl.client.auth=required",
    "listener.name.other.ssl.keystore.location=%s/broker.pem" % FOREIGN, "sasl.enabled.mechanisms=SCRAM-SHA-512",
    "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:root",
    "connection.failed.authentication.delay.ms=10"])
for user in "root", "alice":
    subprocess.run([PROGRAM, "users", "add", user, "-q", "--data", broker.dir], input=b"secret", check=True)
broker.start()
TRUST = "ssl.truststore.location=%s/ca.pem" % CERTS


def login(user, password="secret"):
    return ["sasl.mechanism=SCRAM-SHA-512", "sasl.username=" + user, "sasl.password=" + password]


def doctor(where, *settings, words=(), status=0):
    """Returns every step with its message. Only the last steps may have failed."""
    address = where if ":" in where else "127.0.0.1:%d" % broker.port_of(where)
    command = [PROGRAM, "doctor", "-J", "-b", address, *words] + [word for pair in settings for word in ("-X", pair)]
    result = subprocess.run(command, capture_output=True, text=True, timeout=SECONDS)
    assert result.returncode == status and result.stderr == "", result
    steps = [json.loads(line) for line in result.stdout.splitlines()]
    assert all(step["ok"] for step in steps) == (status == 0), steps
    return steps


def failure(where, *settings, words=()):
    step = doctor(where, *settings, words=words, status=1)[-1]
    assert not step["ok"], step
    return step["step"], step["text"]


def expect(found, step, *parts):
    assert found[0] == step and all(part in found[1] for part in parts), found


def a_working_client_passes_every_step():
    secured = ["security.protocol=SASL_SSL", TRUST, *login("root")]
    steps = [step["step"] for step in doctor("BOTH", *secured)]
    assert steps == ["settings", "name", "port", "protocol", "certificate", "login", "versions", "advertised", "permission", "registry"], steps
    assert doctor("BOTH", *secured, words=["-q"]) == []
    expect(failure("BOTH", *secured, words=["missing"]), "permission", "missing")


def a_protocol_mismatch_is_reported():
    expect(failure("TLS"), "protocol", "security.protocol=SSL, not PLAINTEXT")
    expect(failure("OPEN", "security.protocol=SSL"), "protocol", "not encrypted", "security.protocol=PLAINTEXT, not SSL")
    expect(failure("LOGIN"), "protocol", "security.protocol=SASL_PLAINTEXT", "SCRAM-SHA-512")
    expect(failure("BOTH"), "protocol", "security.protocol=SASL_SSL", "SCRAM-SHA-512")
    expect(failure("TLS", "security.protocol=SASL_SSL", TRUST, *login("root")), "protocol", "without SASL", "security.protocol=SSL,")
    expect(failure("LOGIN", "security.protocol=SASL_PLAINTEXT", *login("root"), "sasl.mechanism=PLAIN"), "protocol",
           "sasl.mechanism=PLAIN", "one of SCRAM-SHA-512")


def certificate_errors_are_distinguished():
    expect(failure("TLS", "security.protocol=SSL"), "certificate", "ssl.truststore.location")
    expect(failure("OTHER", "security.protocol=SSL", "ssl.truststore.location=%s/ca.pem" % FOREIGN), "certificate", "kafka.example",
           "127.0.0.1", "--host")
    expect(failure("STRICT", "security.protocol=SSL", TRUST), "certificate", "ssl.keystore.location", "--client")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)  # a broker would warn, but serve it anyway
    context.load_cert_chain(*make_expired(CERTS))
    with socket.create_server(("127.0.0.1", 0)) as server:
        def serve():
            while True:
                try:
                    with context.wrap_socket(server.accept()[0], server_side=True) as connection:
                        connection.recv(1)
                except ssl.SSLError:
                    pass
                except OSError:
                    return
        threading.Thread(target=serve, daemon=True).start()
        found = failure("127.0.0.1:%d" % server.getsockname()[1], "security.protocol=SSL", TRUST)
    expect(found, "certificate", "expired", "--replace")
    with open(os.path.join(CERTS, "expired.crl"), "w") as crl:
        crl.write(make_crl(CERTS, 1577836800, 1577923200))
    found = failure("TLS", "security.protocol=SSL", TRUST, "ssl.crl.location=" + crl.name)
    expect(found, "certificate", "the CRL in ssl.crl.location has expired; get a new one")
    assert "--replace" not in found[1], found


def a_wrong_password_is_reported_but_not_shown():
    for user, password in (("root", "wr0ng"), ("nobody", "wr0ng")):
        found = failure("LOGIN", "security.protocol=SASL_PLAINTEXT", *login(user, password))
        expect(found, "login", user, "password")
        assert password not in found[1], found


def a_user_without_acls_gets_advice():
    expect(failure("LOGIN", "security.protocol=SASL_PLAINTEXT", *login("alice")), "permission", "penstock acls allow alice read topic")
    expect(failure("LOGIN", "security.protocol=SASL_PLAINTEXT", *login("alice"), words=["orders"]), "permission", "alice read topic orders")


def a_port_without_a_broker_is_reported():
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        threading.Thread(target=lambda: [server.accept()[0].close() for _ in range(3)], daemon=True).start()
        expect(failure("127.0.0.1:%d" % port), "protocol", "another program")
    expect(failure("127.0.0.1:%d" % port), "port", "refused", "running")
    expect(failure("a..b:1"), "name", "a..b")
    expect(failure("OPEN", "security.protocol=SSL", "ssl.truststore.location=missing"), "settings", "missing")
    result = subprocess.run([PROGRAM, "doctor", "-X", "acks=some"], capture_output=True, timeout=SECONDS)
    assert result.returncode == 2 and b"acks" in result.stderr, result


def the_first_user_is_made_once():
    def certs(*words):
        done = subprocess.run([PROGRAM, "certs", *words], capture_output=True, text=True, timeout=SECONDS)
        return done.returncode, done.stderr + done.stdout
    place = os.path.join(TMP, "first")
    assert certs(place, "--user", "admin")[0] == 0
    with open(os.path.join(place, "admin.properties")) as f:
        before = f.read()
    for words, code, why in ((["--user", "admin"], 1, "--replace"), (["--broker", "b2", "--user", "admin"], 1, "admin.properties already exists"),
                             (["--user", "a", "--client", "b"], 2, "not both"), (["--user", "a b"], 2, "the name"),
                             (["--user", "broker"], 2, "different names")):
        found = certs(place, *words)
        assert found[0] == code and why in found[1], found
    with open(os.path.join(place, "admin.properties")) as f:
        assert f.read() == before and "password=" in before
    assert certs(place, "--user", "admin", "--replace")[0] == 0
    with open(os.path.join(place, "admin.properties")) as f:
        assert f.read() != before


FIRST_STEPS = """penstock certs safe --user admin
penstockd -c safe/broker.properties &
until penstock cluster ping -q -F safe/admin.properties 2>/dev/null; do :; done
echo hello | penstock produce -t greetings -F safe/admin.properties
penstock consume greetings -o beginning -e -F safe/admin.properties
"""

FROM_ELSEWHERE = """ip address add 10.77.0.1/32 dev lo
! penstock topics list -b localhost:9093 -q
! penstock doctor -b 10.77.0.1:9093 -F safe/admin.properties -X ssl.endpoint.identification.algorithm=
stat -c '%a' safe/admin.properties safe/broker.pem safe/ca-key.pem
"""


def three_commands_secure_a_broker():
    """Runs in a network namespace, where the default port is free and extra addresses can be added."""
    if chroot.why_unavailable():
        left_out(chroot.why_unavailable())
        return
    place = os.path.join(TMP, "place")
    os.makedirs(os.path.join(place, "proc"))
    out = chroot.Chroot(place).run("cd $ROOT\n" + FIRST_STEPS + FROM_ELSEWHERE, PATH=os.path.abspath(BUILD) + ":" + os.environ["PATH"])
    lines = out.splitlines()
    assert "hello" in lines and lines[-3:] == ["600"] * 3, out
    told = next(line for line in lines if line.startswith("FAILED"))
    assert "advertised" in told and "advertised.listeners" in told, out


try:
    run(a_working_client_passes_every_step, a_protocol_mismatch_is_reported, certificate_errors_are_distinguished,
        a_wrong_password_is_reported_but_not_shown, a_user_without_acls_gets_advice, a_port_without_a_broker_is_reported,
        the_first_user_is_made_once, three_commands_secure_a_broker)
finally:
    broker.kill()

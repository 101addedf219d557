"""The library and the command line log in with Kerberos, with a real KDC."""
import contextlib
import itertools
import os
import signal
import socket
import struct
import subprocess
import threading
from pathlib import Path

from tests.harness.kerberos import MODULE, REALM, Kdc, skip_without_kdc
from tests.harness.penstock import BUILD, TMP, Broker, reserve_port, run, wait_for

PROGRAM = os.path.abspath(os.path.join(BUILD, "penstock"))
SASL, GSSAPI = "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=GSSAPI"
SASL_AUTHENTICATE = 36
numbers = itertools.count()


class KerberosBroker(Broker):
    """The first listener needs no login. The second keeps its port across restarts."""

    def __init__(self, service: str = "kafka", *settings: str, host: str = "localhost"):
        self.holder = reserve_port()
        self.kerberos_port = self.holder.getsockname()[1]
        self.address = f"localhost:{self.kerberos_port}"
        super().__init__(service, [
            f"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:{self.kerberos_port}",
            f"advertised.listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://{self.address}", "connection.failed.authentication.delay.ms=0",
            "listener.name.sasl_plaintext.gssapi.sasl.jaas.config=" + kdc.jaas(f"{service}/{host}"), *settings])

    def __enter__(self):
        return self.start()

    def __exit__(self, *_):
        self.stop()


def flags(*settings: str) -> list[str]:
    return [word for setting in (SASL, "max.block.ms=60000", *settings) for word in ("-X", setting)]


def with_keytab(principal: str) -> str:
    return "sasl.kerberos.keytab=" + kdc.keytab(principal)


def penstock(*arguments: str, fails: bool = False, environment=None) -> str:
    done = subprocess.run([PROGRAM, *arguments], env={**os.environ, **(environment or {})}, stdin=subprocess.DEVNULL, text=True, timeout=120,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert done.returncode in ((1, 2) if fails else (0,)), (done.returncode, done.stdout)
    return done.stdout


def topics(*settings: str, address: str = "", **more) -> str:
    """Only alice can see the topic "private"."""
    return penstock("topics", "list", "-b", address or broker.address, *flags(*settings), **more)


def write(name: str, text: str) -> str:
    Path(TMP, name).write_text(text)
    return os.path.abspath(os.path.join(TMP, name))


class Producer:
    """One client of the library, which stays open."""

    def __init__(self, target: KerberosBroker, *settings: str):
        self.target, self.topic = target, f"topic-{next(numbers)}"
        target.cli("topics", "create", self.topic)
        self.log = Path(TMP, self.topic + ".log")
        with self.log.open("w") as log:
            self.process = subprocess.Popen([PROGRAM, "produce", self.topic, "-v", "-b", target.address, *flags("reconnect.backoff.max.ms=50", *settings)],
                                            stdin=subprocess.PIPE, stderr=log, bufsize=0)

    def delivers(self) -> None:
        value = b"%d" % next(numbers)
        self.process.stdin.write(value + b"\n")
        client = self.target.client()
        wait_for(lambda: self.process.poll() is not None or value in client.read_all(self.topic), "the record", 60)
        assert self.process.poll() is None, self.log.read_text()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        if failure:
            self.process.kill()
        self.process.stdin.close()
        assert self.process.wait(60) == 0, self.log.read_text()


@contextlib.contextmanager
def silent_kdc():
    kdc.process.send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        kdc.process.send_signal(signal.SIGCONT)


def tickets_of(user: str) -> int:
    return sum("TGS_REQ" in line and "ISSUE" in line and f" {user}@{REALM} for" in line for line in kdc.log().splitlines())


def librdkafkas_settings_choose_the_user():
    both = os.path.join(TMP, "both.keytab")
    kdc.keytab("bob", both)
    kdc.keytab("alice", both)
    assert "private" in topics(GSSAPI, environment=alice)
    assert "private" not in topics("sasl.kerberos.keytab=" + both, environment=alice)
    assert "private" in topics("sasl.kerberos.keytab=" + both, "sasl.kerberos.principal=alice", f"sasl.kerberos.kinit.cmd=touch {TMP}/ran")
    assert not Path(TMP, "ran").exists() and not Path(kdc.folder, "default.ccache").exists()
    assert "run kinit" in topics("sasl.kerberos.principal=bob", environment=alice, fails=True)
    relative = write("kcat.conf", f"{SASL}\nsasl.mechanisms=GSSAPI\nsasl.kerberos.keytab=both.keytab\nsasl.kerberos.principal=alice\n")
    assert "private" in penstock("topics", "list", "-b", broker.address.upper(), "-F", relative)


def the_mechanism_is_the_default():
    assert "private" in topics(environment=alice)
    assert "sasl.mechanism" in topics(fails=True)


def the_client_keytab_replaces_a_missing_ticket():
    of_alice, of_bob = ({"KRB5_CLIENT_KTNAME": kdc.keytab(user)} for user in ("alice", "bob"))
    assert "private" in topics(GSSAPI, environment=of_alice) and "private" not in topics(GSSAPI, environment=of_bob)
    assert "private" in topics(GSSAPI, environment={**alice, **of_bob}), "the ticket cache comes first"
    assert "no suitable keys for alice" in topics("sasl.kerberos.principal=alice", environment=of_bob, fails=True)
    assert "run kinit" in topics(GSSAPI, environment={"KRB5_CLIENT_KTNAME": os.path.join(TMP, "missing.keytab")}, fails=True)


def javas_settings_choose_the_user():
    cached = f'sasl.jaas.config={MODULE} required useTicketCache=true ticketCache="{alice["KRB5CCNAME"]}" serviceName=kafka'
    assert "private" in topics("sasl.jaas.config=" + kdc.jaas("alice"))
    assert "private" in topics(cached + ";")
    assert "does not belong to bob" in topics(cached + " principal=bob;", fails=True)
    assert "private" not in topics(cached + f' principal=bob useKeyTab=true keyTab="{kdc.keytab("bob")}";')


def kafkas_tools_read_the_jaas_file():
    def listed(jaas: str, more: str = "", fails: bool = False) -> str:
        options = f"-Xmx1g {kdc.java_option}  -Djava.security.auth.login.config={write('jaas.conf', jaas)}"
        return penstock("kafka-topics", "--list", "--bootstrap-server", broker.address, "--command-config",
                        write("java.properties", f"{SASL}\r\nsasl.kerberos.service.name=kafka\r\n{more}"), fails=fails,
                        environment={"KAFKA_OPTS": options, "KRB5_CONFIG": write("broken.conf", "[broken")})

    server, client = "KafkaServer { %s };\n" % kdc.jaas("bob"), "KafkaClient {\r\n%s\r\n};" % kdc.jaas("alice")
    assert "private" in listed(server + client)
    assert "private" not in listed(client, "sasl.jaas.config=" + kdc.jaas("bob"))
    assert "add a KafkaClient section" in listed(server, fails=True)


def the_canonical_name_is_the_second_choice():
    qualifying = {"KRB5_CONFIG": write("qualifying.conf", Path(kdc.config).read_text().replace('shortname = ""', "shortname = example.test"))}
    topics(with_keytab("alice"), environment=qualifying)
    with KerberosBroker("long", host="localhost.example.test") as other:
        topics(with_keytab("alice"), "sasl.kerberos.service.name=long", address=other.address, environment=qualifying)


def errors_name_the_cause_and_the_remedy():
    outdated = with_keytab("carol")
    kdc.admin("cpw", "-randkey", "carol")
    kdc.keytab("web/localhost")
    for settings, words in (
            ([GSSAPI], ["No credentials cache", "run kinit"]),
            ([outdated], ["current key"]),
            ([outdated, "sasl.kerberos.principal=alice"], ["no suitable keys for alice"]),
            (["sasl.kerberos.keytab=" + write("text.keytab", "text")], ["kinit -k -t"]),
            ([with_keytab("alice"), "sasl.kerberos.service.name=typo"], [f"typo/localhost@{REALM} not found", "sasl.kerberos.service.name"]),
            ([with_keytab("alice"), "sasl.kerberos.service.name=web"], [f"refuses user alice@{REALM}", "clocks"])):
        text = topics(*settings, fails=True)
        assert all(word in text for word in words), text
    assert "KRB5_CONFIG" in topics(GSSAPI, environment={"KRB5_CONFIG": write("broken.conf", "[broken")}, fails=True)


def relay(listener: socket.socket, target: int, change) -> None:
    """Relays one connection, and changes the SaslAuthenticate response with the given number."""
    def frame(stream) -> bytes:
        return stream.read(int.from_bytes(stream.read(4), "big"))

    with listener.accept()[0] as client, socket.create_connection(("127.0.0.1", broker.kerberos_port)) as server:
        requests, responses, count = client.makefile("rb"), server.makefile("rb"), 0
        while request := frame(requests):
            server.sendall(struct.pack(">i", len(request)) + request)
            response = frame(responses)
            if request[1] == SASL_AUTHENTICATE and (count := count + 1) == target:
                response = change(response)
            client.sendall(struct.pack(">i", len(response)) + response)


def the_broker_must_prove_its_identity():
    def damaged(response: bytes) -> bytes:
        return response[:-10] + bytes([response[-10] ^ 1]) + response[-9:]

    def emptied(response: bytes) -> bytes:
        return response[:7] + b"\0\1" + response[-9:]

    for (target, words), change in itertools.product(((1, "impostor"), (2, "offer cannot be verified")), (damaged, emptied)):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            threading.Thread(target=relay, args=(listener, target, change), daemon=True).start()
            text = topics(GSSAPI, address="localhost:%d" % listener.getsockname()[1], environment=alice, fails=True)
            assert words in text and ("offer" in text) == (target == 2), text


def a_ticket_outlasts_a_silent_kdc():
    with Producer(broker, with_keytab("alice")) as producer:
        producer.delivers()
        with silent_kdc():
            broker.restart()
            producer.delivers()


def a_silent_kdc_is_named_and_costs_one_thread():
    keytab = with_keytab("alice")
    with contextlib.ExitStack() as stack:
        with silent_kdc():
            patient = stack.enter_context(Producer(broker, keytab))
            hasty = Producer(broker, keytab, "socket.connection.setup.timeout.ms=50", "socket.connection.setup.timeout.max.ms=50")
            stack.callback(hasty.process.kill)
            topics(keytab, "max.block.ms=500", fails=True)
            wait_for(lambda: "KDC" in patient.log.read_text(), "an error that names the KDC", 60)
            wait_for(lambda: len(os.listdir(f"/proc/{hasty.process.pid}/task")) <= 7, "the threads of earlier attempts to end")
        patient.delivers()


def tickets_are_replaced_with_a_rotated_keytab():
    keytab = kdc.keytab("erin")
    kdc.admin("modprinc", "-maxlife", "10 seconds", "erin")
    with Producer(broker, "sasl.kerberos.keytab=" + keytab) as producer:
        producer.delivers()
        wait_for(lambda: tickets_of("erin") > 2, "a new ticket without a new login", 60)  # the command has two clients
        os.rename(kdc.keytab("erin", keytab + ".new", new_key=True), keytab)
        expiring = kdc.kinit("erin")
        kdc.admin("modprinc", "-maxlife", "1 hour", "erin")
        wait_for(lambda: subprocess.run(["klist", "-s"], env={**kdc.tool_environment, **expiring}).returncode != 0, "the ticket to expire", 60)
        broker.restart()
        producer.delivers()
    text = topics(GSSAPI, environment=expiring, fails=True)
    assert "expired" in text and "run kinit" in text, text


def a_refused_ticket_is_replaced():
    with KerberosBroker("rekeyed") as other, Producer(other, with_keytab("frank"), "sasl.kerberos.service.name=rekeyed") as producer:
        producer.delivers()
        os.remove(kdc.keytab("rekeyed/localhost"))
        kdc.keytab("rekeyed/localhost", new_key=True)
        other.restart()
        producer.delivers()


def sessions_are_renewed():
    with KerberosBroker("brief", "connections.max.reauth.ms=2000") as other:
        with Producer(other, with_keytab("alice"), "sasl.kerberos.service.name=brief", "debug=protocol") as producer:
            producer.delivers()
            wait_for(lambda: (log := producer.log.read_text()).count("SaslHandshake") >= log.count("ApiVersions") + 3, "re-authentications", 60)
            producer.delivers()


skip_without_kdc()
with Kdc() as kdc:
    os.environ.update(kdc.environment)
    alice = kdc.kinit("alice")
    with KerberosBroker("kafka", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                        "super.users=User:ANONYMOUS;User:alice;User:erin") as broker:
        broker.cli("topics", "create", "private")
        run(librdkafkas_settings_choose_the_user, javas_settings_choose_the_user, kafkas_tools_read_the_jaas_file,
            the_canonical_name_is_the_second_choice, errors_name_the_cause_and_the_remedy, the_broker_must_prove_its_identity,
            a_ticket_outlasts_a_silent_kdc, a_silent_kdc_is_named_and_costs_one_thread, tickets_are_replaced_with_a_rotated_keytab,
            a_refused_ticket_is_replaced, sessions_are_renewed, the_mechanism_is_the_default, the_client_keytab_replaces_a_missing_ticket)

"""The broker accepts SASL/GSSAPI, with tickets from MIT's KDC."""
import contextlib, fcntl, itertools, os, shutil, signal, socket, struct, subprocess
from pathlib import Path

from tests.harness import manual
from tests.harness.client import Client, Closed
from tests.harness.gssapi_client import SPNEGO, Initiator
from tests.harness.kerberos import MODULE, REALM, Kdc, jaas, skip_without_kdc
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker, run, wait_for

SERVICE = "kafka/localhost"
JAAS = "listener.name.sasl_plaintext.gssapi.sasl.jaas.config="
LISTENER = "listeners=SASL_PLAINTEXT://127.0.0.1:0"
RULES = "sasl.kerberos.principal.to.local.rules="
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_carol="c";'
NO_LAYER = b"\1\0\0\0"
CLOSED = "closed"
numbers = itertools.count()


def new_broker(*settings, keytab=None):
    return Broker(f"data-{next(numbers)}", [
        LISTENER, JAAS + jaas(SERVICE, keytab or service_keytab), "connection.failed.authentication.delay.ms=0", "super.users=User:alice",
        "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "num.network.threads=1", *settings], kdc.environment)


@contextlib.contextmanager
def running(broker):
    try:
        yield broker.start()
        broker.stop()
    finally:
        broker.kill()


def handshake(client, version=1, mechanism="GSSAPI"):
    assert ask(client, "SaslHandshake", version, {"mechanism": mechanism})["errorCode"] == 0
    return client


def send(client, token):
    try:
        return ask(client, "SaslAuthenticate", 2, {"authBytes": token})
    except (Closed, ConnectionResetError):
        return {"errorCode": CLOSED}


def log_in(client, initiator, choice=NO_LAYER):
    """Returns the last response."""
    response = send(handshake(client), initiator.ticket)
    if response["errorCode"] == 0 and initiator.mutual:
        response = send(client, initiator.step(response["authBytes"]))
    if response["errorCode"] != 0:
        return response
    assert initiator.unwrap(response["authBytes"]) == NO_LAYER, "without a security layer, RFC 4752 demands the size 0"
    return send(client, initiator.wrap(choice))


def is_super_user(client):
    return {0: True, 31: False}[ask(client, "DescribeUserScramCredentials", 0, {"users": None})["errorCode"]]


def accepted(broker, user, **options):
    client = broker.client()
    assert log_in(client, Initiator(user, SERVICE, **options))["errorCode"] == 0, broker.text()
    return client


def refusal(broker, initiator, error=58, choice=NO_LAYER):
    """Returns the line in the log. The log limits those lines, so no broker here gets more than five refusals."""
    client = broker.client()
    response = log_in(client, initiator, choice)
    assert response["errorCode"] == error, broker.text()
    assert error == CLOSED or response["errorMessage"].endswith("invalid credentials with SASL mechanism GSSAPI")
    assert client.socket.recv(1) == b""
    return broker.logged_lines("login.refused peer=127.0.0.1:%d " % client.socket.getsockname()[1])[-1]


def the_ticket_alone_decides_the_user():
    with running(new_broker()) as broker:
        assert is_super_user(accepted(broker, alice)) and is_super_user(accepted(broker, alice, mutual=True))
        assert is_super_user(accepted(broker, kdc.kinit("alice/laptop")))
        client = broker.client()
        assert log_in(client, Initiator(bob, SERVICE), NO_LAYER + b"alice@" + REALM.encode())["errorCode"] == 0
        assert not is_super_user(client)
        assert "security layer" in refusal(broker, Initiator(alice, SERVICE), choice=b"\4\0\1\0")
        assert "security layer" in refusal(broker, Initiator(alice, SERVICE), choice=b"\1")
        stolen = Initiator(alice, SERVICE)
        stolen.wrap = Initiator(bob, SERVICE).wrap
        assert "alice@" in refusal(broker, stolen)


def rules_map_principals():
    with running(new_broker(RULES + "RULE:[1:$1](bob)s/bob/ALICE//L,RULE:[2:$1/$2]")) as broker:
        assert is_super_user(accepted(broker, bob))
        assert f'user="alice@{REALM}" reason="no rule' in refusal(broker, Initiator(alice, SERVICE))
        assert "one with / or @" in refusal(broker, Initiator(kdc.kinit("alice/laptop"), SERVICE))
        assert "anonymous" in refusal(broker, Initiator(kdc.kinit("WELLKNOWN/OTHER"), SERVICE))


def a_trusted_realm_needs_a_rule():
    with Kdc("OTHER.TEST") as other, running(new_broker()) as broker:
        for realm in (kdc, other):
            realm.admin("addprinc", "-pw", "shared", f"krbtgt/{REALM}@OTHER.TEST")
        namesake = {**other.kinit("alice"), "KRB5_CONFIG": f"{other.config}:{kdc.config}"}
        assert 'user="alice@OTHER.TEST" reason="no rule' in refusal(broker, Initiator(namesake, f"{SERVICE}@{REALM}"))


def raw_tokens_follow_the_first_handshake_version():
    def send_raw(token):
        client.send_raw(struct.pack(">i", len(token)) + token)

    def exchange(token):
        send_raw(token)
        return bytes(client.receive_exactly(*struct.unpack(">i", client.receive_exactly(4))))

    with running(new_broker()) as broker:
        client, initiator = handshake(broker.client(), 0), Initiator(alice, SERVICE, mutual=True)
        initiator.unwrap(exchange(initiator.step(exchange(initiator.ticket))))
        send_raw(initiator.wrap(NO_LAYER))
        assert is_super_user(client)


def reauthentication_keeps_the_user():
    with running(new_broker("connections.max.reauth.ms=600000")) as broker:
        client = accepted(broker, alice)
        assert log_in(client, Initiator(alice, SERVICE))["sessionLifetimeMs"] == 600000 and is_super_user(client)
        assert "Cannot change principals" in log_in(accepted(broker, bob), Initiator(alice, SERVICE))["errorMessage"]


def initiator_at(clock_offset_s):
    """MIT's client takes the time from the KDC."""
    kdc.stop()
    kdc.start(clock_offset_s)
    initiator = Initiator(kdc.kinit("traveller"), SERVICE)
    kdc.stop()
    kdc.start()
    return initiator


def the_log_names_wrong_times_and_replays():
    with running(new_broker()) as broker:
        assert "Ticket expired" in refusal(broker, initiator_at(-3 * 86400))
        assert "Clock skew too great" in refusal(broker, initiator_at(-3600))
        assert "Ticket not yet valid" in refusal(broker, initiator_at(3600), CLOSED)
        initiator = Initiator(alice, SERVICE)
        assert log_in(broker.client(), initiator)["errorCode"] == 0
        assert "replay" in refusal(broker, initiator, CLOSED)
        assert not list(Path(kdc.folder).glob("*rcache*")), "the replay cache must need no disk"


def only_kerberos_tickets_for_this_service_count():
    keytab = kdc.keytab("HTTP/localhost", shutil.copy(service_keytab, TMP + "/two.keytab"))
    with running(new_broker(keytab=keytab)) as broker:
        assert "HTTP/localhost" in refusal(broker, Initiator(alice, "HTTP/localhost"))
        assert "not a Kerberos 5 ticket" in refusal(broker, Initiator(alice, SERVICE, mechanism=SPNEGO))
        initiator = Initiator(alice, SERVICE)
        for token in (b"", b"\0alice\0password", initiator.ticket[:100]):
            initiator.ticket = token
            assert "not a Kerberos 5 ticket" in refusal(broker, initiator)


def keytabs_change_without_a_restart():
    service = "rotated/localhost"
    keytab = kdc.keytab(service)
    with running(new_broker(JAAS + jaas(service, keytab))) as broker:
        old_tickets = [Initiator(alice, service) for _ in range(2)]
        both = kdc.keytab(service, shutil.copy(keytab, TMP + "/both.keytab"), new_key=True)
        assert "kvno 2" in refusal(broker, Initiator(bob, service))
        os.remove(keytab)
        assert keytab in refusal(broker, Initiator(bob, service), CLOSED)
        shutil.copy(both, keytab)
        assert [log_in(broker.client(), one)["errorCode"] for one in (Initiator(bob, service), old_tickets[0])] == [0, 0]
        os.remove(keytab)
        kdc.keytab(service)
        assert "kvno 1" in refusal(broker, old_tickets[1])


def block_step(broker, keytab):
    """Returns a client whose step waits in open(), and the file whose lease holds it there."""
    signals = []
    signal.signal(signal.SIGIO, lambda *_: signals.append(True))
    lease = os.open(keytab, os.O_RDWR)
    fcntl.fcntl(lease, fcntl.F_SETLEASE, fcntl.F_WRLCK)
    client = submit(broker, Initiator(alice, SERVICE).ticket)
    wait_for(lambda: signals, "the broker to open the keytab")
    return client, lease


def submit(broker, token, source=None):
    client = handshake(Client(broker.port, source=source))
    client.send_request("SaslAuthenticate", 2, {"authBytes": token})
    return client


def outcome(client):
    try:
        return client.receive_response("SaslAuthenticate", 2)["errorCode"]
    except (Closed, ConnectionResetError):
        return CLOSED


def reset(client):
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()


def a_hanging_keytab_delays_nothing_else():
    keytab = shutil.copy(service_keytab, TMP + "/hanging.keytab")
    with running(new_broker("sasl.enabled.mechanisms=GSSAPI,PLAIN", JAAS.replace("gssapi", "plain") + PLAIN, keytab=keytab)) as broker:
        session, ticket = accepted(broker, alice), Initiator(bob, SERVICE).ticket
        blocked, lease = block_step(broker, keytab)
        reset(blocked)
        flood = [submit(broker, bytes(500000)) for _ in range(9)]
        broker.wait_for_event("too many logins are waiting")
        # Two addresses share their limit in one process of 256, so one of these may be turned away.
        other_hosts = [submit(broker, bytes(500000), f"127.0.0.{number}") for number in range(2, 6)]
        waiting = submit(broker, ticket)
        for client in flood:
            reset(client)
        assert is_super_user(session)
        assert send(handshake(broker.client(), mechanism="PLAIN"), b"\0carol\0c")["errorCode"] == 0
        os.close(lease)
        assert 58 in [outcome(client) for client in other_hosts] and outcome(waiting) == 0
        accepted(broker, alice)
        assert send(handshake(broker.client()), bytes(500000))["errorCode"] == 58


def a_hanging_step_neither_keeps_its_connection_nor_delays_the_stop():
    keytab = shutil.copy(service_keytab, TMP + "/stuck.keytab")
    with running(new_broker(keytab=keytab)) as broker:
        os.remove(keytab)
        os.mkfifo(keytab)
        assert "not checked in time" in refusal(broker, Initiator(alice, SERVICE), CLOSED)
        waiting = submit(broker, b"")
        handshake(broker.client())
    waiting.close()


def check_config(broker):
    broker.environment["LSAN_OPTIONS"] = "detect_leaks=0"  # MIT's library 1.20 leaks the principal if the keytab lacks it
    result = subprocess.run([*broker.command(), "--check-config"], env=broker.environment, capture_output=True, text=True, timeout=60)
    return result.returncode, result.stdout + result.stderr


def wrong_settings_are_refused_before_the_start():
    assert check_config(new_broker())[0] == 0
    for setting, cause in ((JAAS + jaas(SERVICE, TMP + "/missing"), TMP + "/missing"),
                           (JAAS + jaas(SERVICE, kdc.keytab("bob")), "No key table entry found for " + SERVICE),
                           (JAAS + MODULE + " required useTicketCache=true;", "a broker needs useKeyTab=true"),
                           (RULES + "RULE:[1:$2]", "RULE:[1:$2]")):
        status, text = check_config(new_broker(setting))
        assert status == 2 and cause in text, text
    broker = new_broker(keytab=TMP + "/missing")
    assert check_config(broker)[0] == 2 and broker.launch().process.wait(60) != 0 and TMP + "/missing" in broker.text()


def javas_options_name_the_files():
    Path(TMP, "jaas.conf").write_text("KafkaServer { %s };" % jaas(SERVICE, service_keytab))
    broker = Broker("java", [LISTENER], {"KAFKA_OPTS": f"-Djava.security.auth.login.config={TMP}/jaas.conf {kdc.java_option}"},
                    wrapper=["sh", "-c", 'unset KRB5_CONFIG; exec "$0" --environment "$@"'])
    with running(broker):
        accepted(broker, alice)


def the_manuals_example_works():
    example = manual.read("broker/docs/reference/security.md").split("### Kerberos")[1].split("```")[1].replace("\\\n", "")
    for theirs, ours in (("sasl_ssl", "sasl_plaintext"), ("/etc/penstock/kafka.keytab", service_keytab),
                         ("broker1.example.com@EXAMPLE.COM", "localhost@" + REALM), ("PARTNER.ORG", REALM)):
        example = example.replace(theirs, ours)
    with running(new_broker(*example.splitlines()[1:], "super.users=User:bob-partner", keytab=TMP + "/missing")) as broker:
        assert is_super_user(accepted(broker, bob))


def http_stays_closed():
    with running(new_broker()) as broker:
        for login in (None, "alice:", "alice:alice"):
            status, problem = broker.ask("GET", "/topics", login=login)
            assert status == 403 and "HTTP has no Kerberos" in problem["detail"], problem
        assert broker.has_logged("http.unusable") and broker.readiness()[0] == 200
        assert "libgssapi" in Path(f"/proc/{broker.process.pid}/maps").read_text()


def unused_kerberos_settings_load_nothing():
    Path(TMP, "unused.conf").write_text("KafkaServer { %s %s };" % (jaas(SERVICE, "${user.home}/keytab"), PLAIN))
    for settings in (["sasl.enabled.mechanisms=GSSAPI"], [LISTENER, "sasl.enabled.mechanisms=PLAIN", f"penstock.jaas.file={TMP}/unused.conf"]):
        with running(Broker("unused", [*settings, RULES + "wrong,,wrong", "sasl.kerberos.service.name=kafka"])) as broker:
            assert "krb5" not in Path(f"/proc/{broker.process.pid}/maps").read_text()


skip_without_kdc()
with Kdc() as kdc:
    service_keytab, alice, bob = kdc.keytab(SERVICE), kdc.kinit("alice"), kdc.kinit("bob")
    run(the_ticket_alone_decides_the_user, rules_map_principals, raw_tokens_follow_the_first_handshake_version, reauthentication_keeps_the_user,
        the_log_names_wrong_times_and_replays, only_kerberos_tickets_for_this_service_count, keytabs_change_without_a_restart,
        a_hanging_keytab_delays_nothing_else, wrong_settings_are_refused_before_the_start, javas_options_name_the_files, http_stays_closed,
        unused_kerberos_settings_load_nothing, a_hanging_step_neither_keeps_its_connection_nor_delays_the_stop, the_manuals_example_works,
        a_trusted_realm_needs_a_rule)

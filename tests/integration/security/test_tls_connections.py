"""The daemon's TLS connections: data arrives intact, and misbehaving peers do no harm."""
import os, resource, select, socket, ssl, struct, subprocess, time

from tests.harness.batches import batch, parse_batches
from tests.harness.certificates import make_expired
from tests.harness.client import Client, Closed, fetch_request, fetch_result
from tests.harness.penstock import BUILD, TMP, Broker, is_sanitized, run, wait_for

HOSTILE = min(300, resource.getrlimit(resource.RLIMIT_NOFILE)[1] // 5)  # the daemon has no more descriptors
CERTS, FOREIGN = os.path.join(TMP, "tls"), os.path.join(TMP, "foreign")
for folder in (CERTS, FOREIGN):
    subprocess.run([os.path.join(BUILD, "penstock"), "certs", "-q", folder], check=True)

broker = Broker(settings=[
    "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0,STRICT://127.0.0.1:0,LOGIN://127.0.0.1:0",
    "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,STRICT:SSL,LOGIN:SASL_SSL",
    "ssl.keystore.type=PEM", "ssl.keystore.location=" + os.path.join(CERTS, "broker.pem"),
    "ssl.truststore.type=PEM", "ssl.truststore.location=" + os.path.join(CERTS, "ca.pem"),
    "listener.name.strict.ssl.client.auth=required",
    "listener.name.login.sasl.enabled.mechanisms=PLAIN",
    "listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required "
    "user_alice=\"secret\";",
    "connection.failed.authentication.delay.ms=200"]).start()
port = broker.port_of("SSL")


def settings(certificate=None, version=None):
    context = ssl.create_default_context(cafile=os.path.join(CERTS, "ca.pem"))
    if certificate:
        context.load_cert_chain(*certificate)
    if version:
        context.minimum_version = context.maximum_version = version
    return context


class Encrypted(Client):
    def __init__(self, to=None, context=None, receive_buffer=None):
        self.correlation = 0
        plain = socket.socket()
        plain.settimeout(60)
        if receive_buffer:
            plain.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, receive_buffer)
        plain.connect(("127.0.0.1", to or port))
        plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        try:
            self.socket = (context or settings()).wrap_socket(plain, server_hostname="localhost")
        except OSError:
            plain.close()
            raise


def is_refused(to, context):
    """With TLS 1.3 a client learns only after the handshake that its certificate was refused."""
    try:
        Encrypted(to, context).api_versions()
        return False
    except (OSError, Closed):
        return True


def hangs_up(peer, seconds=60):
    while select.select([peer], [], [], seconds)[0]:
        try:
            if not peer.recv(4096):
                return True
        except ConnectionResetError:
            return True
    raise AssertionError("still open after %d s" % seconds)


def all_bytes_arrive():
    plain = broker.client(60)
    assert plain.create_topic("t")[0] == 0
    values = []
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        client = Encrypted(context=settings(version=version))
        for length in (0, 1, 100, 4000, 16384, 70000, 900000):
            values.append(os.urandom(length))
            error, offset = client.produce("t", batch([values[-1]]))
            assert (error, offset) == (0, len(values) - 1)
        assert client.read_all("t", check_crc=False) == values
    assert plain.read_all("t") == values


def a_request_may_come_with_the_end_of_the_handshake():
    client = broker.client()
    client.socket.close()
    plain = socket.create_connection(("127.0.0.1", port), 60)
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    inside = settings().wrap_bio(incoming, outgoing, server_hostname="localhost")
    while True:
        try:
            inside.do_handshake()
            break
        except ssl.SSLWantReadError:
            plain.sendall(outgoing.read())
            incoming.write(plain.recv(65536))
    inside.write(client.frame(18, 0, b""))
    plain.sendall(outgoing.read())  # all at once, and nothing after it
    incoming.write(plain.recv(65536))
    assert struct.unpack(">ii", inside.read(8))[1] == client.correlation


def small_batches_are_written_to_the_mapped_tail():
    client = Encrypted()
    assert client.create_topic("busy")[0] == 0
    values = [b"%d " % i * (i % 50) for i in range(5000)]
    # Two threads must not share a TLS socket: OpenSSL would now and then tell the reader that an open connection has ended.
    # So one thread sends the requests in groups, and stays four groups ahead of the responses.
    responses = []
    for i in range(0, len(values), 100):
        client.send_raw(b"".join(client.frame(0, 3, client.produce_body("busy", batch([v]))) for v in values[i:i + 100]))
        responses += [client.read_produce(client.receive()[1]) for _ in range(len(responses), i - 300)]
    responses += [client.read_produce(client.receive()[1]) for _ in range(len(responses), len(values))]
    assert responses == [(0, i) for i in range(len(values))]
    assert broker.client().read_all("busy") == values


def is_waiting_for_the_reader(client):
    """Whether the daemon's end of the connection is probing a closed window: timer 4 in /proc/net/tcp."""
    ends = [":%04X" % client.socket.getpeername()[1], ":%04X" % client.socket.getsockname()[1]]
    with open("/proc/net/tcp") as table:
        return any([row[1][-5:], row[2][-5:]] == ends and row[5].startswith("04:") for row in map(str.split, table))


def a_slow_reader_gets_a_large_response():
    assert broker.client().create_topic("large")[0] == 0
    data = [os.urandom(900000) for _ in range(6)]
    fast = Encrypted()
    for value in data:
        assert fast.produce("large", batch([value]))[0] == 0
    slow = Encrypted(receive_buffer=65536)
    slow.send_request("Fetch", 6, fetch_request("large", 0, max_bytes=50 << 20))
    wait_for(lambda: is_waiting_for_the_reader(slow), "the daemon's socket to fill up")
    assert fast.api_versions()
    records = fetch_result(slow.receive_response("Fetch", 6))["records"]
    assert [value for _, _, value in parse_batches(records, False)] == data


def protocols_that_meet_the_wrong_port_are_told_apart():
    lost = broker.client()
    hello = Client(port)
    hello.send_request("ApiVersions", 0, {})
    assert hangs_up(hello.socket)
    wait_for(lambda: " conn.handshake " in broker.text(), "a line about plain text")
    try:
        settings().wrap_socket(lost.socket, server_hostname="localhost")
        raise AssertionError("a handshake in plain text")
    except OSError:
        wait_for(lambda: "the peer starts TLS" in broker.text(), "a line about TLS")


def half_open_handshakes_do_not_block_other_clients():
    client = Encrypted()
    before = broker.rss_kb()
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    try:
        settings().wrap_bio(incoming, outgoing, server_hostname="localhost").do_handshake()
    except ssl.SSLWantReadError:
        hello = outgoing.read()
    silent, cut, idle = ([socket.create_connection(("127.0.0.1", port)) for _ in range(HOSTILE)] for _ in range(3))
    for peer in cut:
        peer.sendall(hello[:100])
    for peer in idle:  # each receives the broker's handshake messages and then stays silent
        peer.sendall(hello)
    assert client.api_versions() and Encrypted().api_versions()
    if not is_sanitized():
        assert broker.rss_kb() - before < 3 * HOSTILE * 80
    for peer in silent + cut + idle:
        peer.close()
    assert Encrypted().api_versions()


def certificates_of_clients_are_checked():
    strict = broker.port_of("STRICT")
    mine = os.path.join(CERTS, "client.pem"), None
    theirs = os.path.join(FOREIGN, "client.pem"), None
    assert Encrypted(strict, settings(mine)).api_versions()
    since = len(broker.text())
    for _ in range(20):
        assert is_refused(strict, settings()) and is_refused(strict, settings(theirs))
    assert is_refused(strict, settings(make_expired(CERTS)))
    wait_for(lambda: "expired" in broker.text()[since:], "a line about the certificate that has ended")
    lines = [line for line in broker.text()[since:].splitlines() if " conn.handshake " in line and "certificate" in line]
    assert len(lines) == 3, lines  # one for each cause


def frames_are_limited_before_authentication():
    stranger = Encrypted(broker.port_of("LOGIN"))
    started = time.monotonic()
    stranger.send_raw(struct.pack(">i", 600000))
    assert hangs_up(stranger.socket)
    assert time.monotonic() - started > 0.19


def shutdown_does_not_wait_for_clients():
    peers = [socket.create_connection(("127.0.0.1", port)) for _ in range(20)]
    client = Encrypted()
    assert client.api_versions()
    broker.stop()
    assert all(hangs_up(peer) for peer in peers)


run(all_bytes_arrive, a_request_may_come_with_the_end_of_the_handshake, small_batches_are_written_to_the_mapped_tail,
    a_slow_reader_gets_a_large_response, protocols_that_meet_the_wrong_port_are_told_apart,
    half_open_handshakes_do_not_block_other_clients, certificates_of_clients_are_checked,
    frames_are_limited_before_authentication, shutdown_does_not_wait_for_clients)

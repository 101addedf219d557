"""Commands ask the broker for its registry, and give it a password only if it is verified. The test has a network of its own, because it needs
the default ports and listeners on all addresses."""
import http.server, json, os, re, subprocess, sys, threading
from pathlib import Path

from tests.harness import network
from tests.harness.penstock import BUILD, TMP, Broker, left_out, run, wait_for
from tests.harness.terminal import on_terminal
from tests.integration.cli.pipelines import PROGRAM, committed, content, penstock

USUAL_HTTP = "penstock.http.listener=http://127.0.0.1:9644"
REGISTRY = " -r http://127.0.0.1:9644/registry"
ADMIN, SHOP = " -F safe/admin.properties", " -F shop/shop.properties -X ssl.truststore.location=shop/ca.pem"
HOST = "192.0.2.1"  # an address of this test's own network


class Stranger(http.server.HTTPServer):
    """Another program on a port that the broker names. It notes the logins that it gets."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.logins.append(self.headers.get("Authorization"))
            self.send_response(401)
            self.end_headers()
            self.wfile.write(self.server.body.encode())

        def log_message(self, *_):
            pass

    def __init__(self, body):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.body, self.logins = body, []
        threading.Thread(target=self.serve_forever, daemon=True).start()


class SecuredBroker(Broker):
    """Has the settings that penstock certs has written into the folder of this name."""

    def command(self, port=0):
        return [os.path.join(BUILD, "penstockd"), "-c", self.dir + "/broker.properties", *(word for one in self.settings for word in ("--set", one))]

    def restart_with(self, *settings):
        self.stop()
        self.settings = list(settings)
        self.start()


def each_broker_names_its_own_registry() -> None:
    """The second broker has no HTTP setting, so it moves to a free port."""
    other, broker = Broker("other", [USUAL_HTTP]).start(), Broker("second")
    broker.command = lambda port=0: [os.path.join(BUILD, "penstockd"), "--set", "log.dirs=" + broker.dir]
    broker.start()
    penstock("schemas register counts-value - --type avro" + REGISTRY, b'"string"')
    penstock("schemas register counts-value - --type avro", b'"int"')
    penstock("produce -q counts -s value=avro", b"7\n")
    assert content("counts") == b"\0\0\0\0\1\x0e\n"
    assert content("counts", "-s value=avro") == content("counts", "-s value=auto") == b"7\n"
    assert on_terminal(9092, "consume", "counts", "-o", "beginning", "-e", "-X", "schema.registry.timeout.ms=30s") == "7\n"
    assert b":%d/registry accepts this user" % broker.http_port in penstock("doctor")
    penstock("schemas delete counts-value")
    assert penstock("schemas list -q -b 127.0.0.1:%d" % other.port) == b"counts-value\n"
    other.stop()
    broker.stop()
    for line in "schemas list", "produce counts -s value=avro", "consume counts -s value=avro":
        penstock(line + " -X max.block.ms=100", status=1, says="No broker responds at 127.0.0.1:9092")


def a_broker_without_a_registry_is_read_as_before() -> None:
    for setting in "penstock.http.listener=", "penstock.registry.enable=false":
        broker = Broker(setting[9:13], [setting]).start(9092)
        penstock("produce -q counts", b"\0\0\0\0\1\x0e\n")
        penstock("consume counts -e -s value=avro", status=2, says="the broker names none")
        assert on_terminal(9092, "consume", "counts", "-q", "-o", "beginning", "-e") == r"\x00\x00\x00\x00\x01\x0e" + "\n"
        assert b"registry" not in penstock("doctor")
        broker.stop()


def a_password_without_tls_goes_only_to_the_brokers_own_port() -> None:
    secured.start()
    for flags in "", REGISTRY, " -r http://localhost:9644/registry/":
        penstock("schemas list" + ADMIN + flags)
    password = json.loads(Path(TMP, "safe/admin.json").read_text())["sasl_plain_password"]
    penstock("schemas list -X basic.auth.user.info=admin:" + password + ADMIN + REGISTRY)
    penstock("users create early --client-files early" + ADMIN)
    assert "registry" not in Path(TMP, "early/early.properties").read_text()

    stranger = Stranger("in cluster " + re.search("cluster.id=(.*)", next(Path(TMP, "safe").rglob("meta.properties")).read_text())[1])
    penstock("schemas list -r http://127.0.0.1:%d/registry" % stranger.server_port + ADMIN, status=1, says="would travel without TLS")
    assert stranger.logins == [None]


def an_application_needs_only_its_files() -> None:
    secured.restart_with("penstock.http.listener=https://:9644", "group.initial.rebalance.delay.ms=0")
    penstock("topics create sales -p 1" + ADMIN)
    penstock("schemas register sales-value - --type avro" + ADMIN, b'"int"')
    penstock("users create shop --client-files shop" + ADMIN)
    penstock("acls allow shop read,write topic sales -G till" + ADMIN)
    assert "schema.registry.url=https://%s:9644/registry\n" % host in Path(TMP, "shop/shop.properties").read_text()
    for flags in SHOP, SHOP + " -X schema.registry.url=":
        penstock("produce sales -s value=avro" + flags, b"7\n")
        assert content("sales", "-s value=auto" + flags).endswith(b"7\n")
        assert b"9644/registry accepts this user" in penstock("doctor sales" + flags)
    assert b"WARN   registry" in penstock("doctor -X schema.registry.url=https://%s:9645/registry" % host + SHOP)

    secured.restart_with("penstock.registry.listener=https://:8081")
    screen = on_terminal(9093, "users", "create", "shop", "--client-files", TMP + "/shop", "-F", TMP + "/safe/admin.properties")
    assert "had a password" in screen and "the schema registry is at https://%s:8081," % host in screen, screen
    assert "schema.registry.url=https://%s:8081\n" % host in Path(TMP, "shop/shop.properties").read_text()
    for flags in SHOP, SHOP + " -X schema.registry.url=":
        assert content("sales", "-s value=avro" + flags) == b"7\n7\n"


def another_machine_finds_it_too() -> None:
    if host != HOST:
        left_out("a second network needs root and ip")
        return
    with subprocess.Popen(["unshare", "-n", "cat"], stdin=subprocess.PIPE) as machine:
        wait_for(lambda: os.readlink("/proc/%d/ns/net" % machine.pid) != os.readlink("/proc/thread-self/ns/net"), "the second network")
        there = ["nsenter", "-t", str(machine.pid), "-n"]

        def consume(flags: str = "") -> subprocess.CompletedProcess:
            """The machines are linked only meanwhile, because a broker may take default ports only in a network without routes."""
            subprocess.check_call("ip link add near type veth peer name far netns %d && ip link set near up && ip route add 192.0.2.2 dev near"
                                  % machine.pid, shell=True)
            subprocess.check_call([*there, "sh", "-c", "ip address add 192.0.2.2/24 dev far && ip link set far up && ip link set lo up"])
            done = subprocess.run([*there, PROGRAM, *"consume sales -o beginning -e -s value=avro -F shop.properties -X schema.registry.url=".split(),
                                   *flags.split()],
                                  cwd=TMP + "/shop", capture_output=True, text=True, timeout=60)
            subprocess.check_call(["ip", "link", "delete", "near"])
            return done

        assert consume().stdout == "7\n7\n"
        secured.restart_with()
        assert "serves it only to its own machine" in consume().stderr
        secured.restart_with("penstock.http.listener=http://:9644")
        assert "would travel without TLS" in consume().stderr

        subprocess.check_call("ip address add 192.0.2.3/32 dev lo", shell=True)
        secured.restart_with("listeners=SASL_PLAINTEXT://:9093", "advertised.listeners=SASL_PLAINTEXT://%s:9093" % HOST,
                             "security.inter.broker.protocol=SASL_PLAINTEXT", "penstock.http.listener=https://:9644")
        plain = "-X security.protocol=SASL_PLAINTEXT -X schema.registry.ssl.truststore.location=ca.pem -b "
        assert "its address came over a connection without TLS" in consume(plain + "192.0.2.3:9093").stderr
        assert consume(plain + HOST + ":9093").stdout == consume(plain + "192.0.2.3:9093 -r https://%s:9644/registry" % HOST).stdout == "7\n7\n"


def an_address_of_another_cluster_is_not_used() -> None:
    """The advertised name leads to the port of another broker's registry, as a wrong mapping of ports would."""
    penstock("certs mapping --host 127.0.0.1")
    keys = ["ssl.keystore.type=PEM", "ssl.keystore.location=%s/mapping/broker.pem" % TMP]
    trust = " -X schema.registry.ssl.truststore.location=mapping/ca.pem"
    named = " -r https://127.0.0.1:9644/registry" + trust
    other = Broker("mapped", ["penstock.http.listener=https://127.0.0.1:9644", *keys]).start()
    broker = Broker("behind", ["penstock.http.listener=https://127.0.0.2:9644", "group.initial.rebalance.delay.ms=0", *keys]).start(9092)
    penstock("schemas register shapes-value - --type protobuf" + named, b'syntax = "proto3"; message Shape { int32 sides = 1; }')
    for line in "produce shapes -s value=protobuf", "consume shapes -e -s value=avro", "schemas delete shapes-value":
        penstock(line + trust, b"{}\n", 1, "https://127.0.0.1:9644/registry is not used: it does not have the broker's cluster id")
    assert penstock("schemas list -q" + named) == b"shapes-value\n"

    penstock("produce -q shapes", b"\x08\x03\n")
    penstock("produce shapes -s value=protobuf" + named, b'{"sides":4}\n')
    printed = penstock("consume shapes -G shapes -o beginning -e --commit-unread -s value=protobuf" + trust, status=1, says="is not used: ")
    assert len(printed.splitlines()) == 1 and committed("shapes") == [1], "a record that needs the registry stays for the next run"
    other.stop()
    broker.stop()


def a_certificate_is_a_login_too() -> None:
    penstock("certs mutual --host localhost")
    penstock("certs mutual --client ann")
    broker = SecuredBroker("mutual", ["penstock.http.listener=https://:9644", "log.dirs=" + os.path.join(TMP, "mutual/data")]).start()
    penstock("schemas register s - --type avro -F mutual/ann.properties", b'"int"')
    assert penstock("schemas list -q -F mutual/ann.kcat") == b"s\n"
    broker.stop()


if not network.prepare():
    print("this machine allows no network namespace")
    sys.exit(77)
network.enter_network_namespace()
PREPARE = "ip link add near type veth peer name far && ip link delete near && nsenter -V && ip address add %s/32 dev lo" % HOST
host = HOST if os.geteuid() == 0 and subprocess.run(PREPARE, shell=True, capture_output=True).returncode == 0 else "localhost"
os.environ |= {"PENSTOCK_BROKER": "127.0.0.1:9092", "no_proxy": "*"}
penstock("certs safe --user admin --host " + host)
secured = SecuredBroker("safe")
run(each_broker_names_its_own_registry, a_broker_without_a_registry_is_read_as_before,
    a_password_without_tls_goes_only_to_the_brokers_own_port, an_application_needs_only_its_files, another_machine_finds_it_too, secured.stop,
    an_address_of_another_cluster_is_not_used, a_certificate_is_a_login_too)

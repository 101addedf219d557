#!/usr/bin/env python3
"""What encryption and logins cost the broker, beside Apache Kafka: records over TLS, and connections.

  tests/bench/secured.py              5 passes, 8 minutes; the table goes to standard output
  tests/bench/secured.py --record     and into tests/bench/README.md
  tests/bench/secured.py --quick      does it all work? Figures to be thrown away

Both brokers run all the time, with the same certificate, and take turns in each workload.  Only the processor time of the
broker's process counts, so that others on the machine disturb little.  The table has medians, and the lowest and highest pass."""
import argparse, base64, functools, hashlib, hmac, os, re, ssl, statistics, struct, subprocess, sys, time

from brokers import HERE, ROOT, Clock, Conditions, Kafka, Penstock, Unavailable, build, level_ground
import install, kafka
from penstock import Client, string
from tables import number, record, table

USER, PASSWORD, MECHANISM = "bench", "changeit", "SCRAM-SHA-512"
RECORD_BYTES = 1024
LISTENERS = ("SSL", "SASL_PLAINTEXT", "SASL_SSL")
RECORDS = {"produce": ["-P", "-s", str(RECORD_BYTES), "-a", "1"],
           "consume": ["-C", "-o", "beginning", "-X", "fetch.max.bytes=1048576", "-X", "fetch.message.max.bytes=1048576",
                       "-X", "queued.min.messages=10000000", "-X", "queued.max.messages.kbytes=2097151"]}
WORKLOADS = [  # name, kind, listener, share of Kafka's processor time to stay below
    ("produce, plain text", "produce", "PLAINTEXT", None),
    ("consume, plain text", "consume", "PLAINTEXT", None),
    ("produce, TLS", "produce", "SSL", 0.5),
    ("consume, TLS", "consume", "SSL", 0.5),
    ("connect, plain text", "connect", "PLAINTEXT", None),
    ("connect, TLS", "connect", "SSL", None),
    ("connect, TLS with P-384", "connect", "SSL", None),
    ("connect, SCRAM", "connect", "SASL_PLAINTEXT", None),
    ("connect, TLS and SCRAM", "connect", "SASL_SSL", None)]
CURVES = {"connect, TLS with P-384": "secp384r1"}  # for the exchange of keys; the client's only offer
USUAL_CURVE = "prime256v1"
WARM_UP_PASSES = 3  # for Kafka alone: after one its connections still cost twice what they do later, records over TLS, too


class Failed(Exception):
    """A client did not do what was asked."""


# ---- brokers with every kind of listener ----

def listener_settings(ports, certificates, controller=None):
    addresses = ["%s://127.0.0.1:%d" % pair for pair in ports.items()]
    names = [*ports, "CONTROLLER"] if controller else [*ports]
    return ["listeners=" + ",".join(addresses + (["CONTROLLER://127.0.0.1:%d" % controller] if controller else [])),
            "advertised.listeners=" + ",".join(addresses),
            "listener.security.protocol.map=" + ",".join("%s:%s" % (n, "PLAINTEXT" if n == "CONTROLLER" else n) for n in names),
            "ssl.keystore.type=PEM", "ssl.keystore.location=" + os.path.join(certificates, "broker.pem"),
            "sasl.enabled.mechanisms=" + MECHANISM,
            *("listener.name.%s.%s.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;" % (
                name.lower(), MECHANISM.lower()) for name in ports if name.startswith("SASL"))]


class SecuredPenstock(Penstock):
    def __init__(self, program, conditions, certificates):
        super().__init__("penstock", program, conditions)
        self.port, *others = kafka.free_ports(1 + len(LISTENERS))
        self.ports = {"PLAINTEXT": self.port, **dict(zip(LISTENERS, others))}
        self.settings += listener_settings(self.ports, certificates)


class SecuredKafka(Kafka):
    def __init__(self, conditions, certificates):
        super().__init__(conditions)
        self.certificates, self.ports = certificates, {}

    def prepare(self):
        made = kafka.Kafka(self.folder, self.settings)
        self.port = made.port
        self.ports = {"PLAINTEXT": self.port, **dict(zip(LISTENERS, kafka.free_ports(len(LISTENERS))))}
        with open(made.config, "a") as f:  # the last one of a key counts
            f.writelines(line + "\n" for line in listener_settings(self.ports, self.certificates, made.controller))
        made.format()
        return install.java("kafka.Kafka", made.config, options=install.SERVER_JVM)


# ---- loads ----

def run(conditions, command, environment=None):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=300, text=True,
                          errors="replace", env=dict(os.environ, **(environment or {})), preexec_fn=conditions.on_client_cpu, check=False)
    if done.returncode:
        raise Failed(" ".join(command[:4]) + ": " + done.stdout.strip()[-400:])
    return done.stdout


class Load:
    """What the clients need: programs, and whom they trust."""

    def __init__(self, conditions, tool, certificates):
        self.tool, self.authority, self.ciphers = tool, os.path.join(certificates, "ca.pem"), {}
        run(conditions, [tool, "certs", "-q", certificates, "--host", "127.0.0.1"])
        self.rdkafka, why_not = build.rdkafka_performance(conditions.folder)
        if why_not:
            raise Unavailable(why_not)


def topic_of(listener):
    return "bench-" + listener


def transfer(conditions, load, broker, kind, listener, count):
    out = run(conditions, [load.rdkafka, "-b", "127.0.0.1:%d" % broker.ports[listener], "-t", topic_of(listener), "-p", "0", "-q",
                           "-c", str(count), *RECORDS[kind], "-X", "log_level=2", "-X", "broker.address.family=v4",
                           "-X", "security.protocol=" + listener, "-X", "ssl.ca.location=" + load.authority])
    found = re.search(r"% (\d+) messages \(\d+ bytes\) consumed" if kind == "consume" else r"(\d+) delivered \(offset -?\d+, 0 failed\)", out)
    if not found or int(found[1]) < count:
        raise Failed("not all records went through: " + out.strip()[-300:])


@functools.lru_cache
def salted(salt, iterations):
    """Once for all connections: this is the client's work, not the broker's."""
    return hashlib.pbkdf2_hmac("sha512", PASSWORD.encode(), salt, iterations)


def authenticate(client, data):
    answer = client.call(36, 0, struct.pack(">i", len(data)) + data)
    error, message = answer.take("h"), answer.string()
    if error:
        raise Failed("login refused: %s" % message)
    return answer.bytes()


def log_in(client):
    if client.call(17, 1, string(MECHANISM)).take("h"):
        raise Failed("%s is refused" % MECHANISM)
    first = "n=%s,r=%s" % (USER, base64.b64encode(os.urandom(18)).decode())
    challenge = authenticate(client, b"n,," + first.encode()).decode()
    nonce, salt, iterations = (part[2:] for part in challenge.split(",")[:3])
    key = hmac.digest(salted(base64.b64decode(salt), int(iterations)), b"Client Key", "sha512")
    last = "c=biws,r=" + nonce
    signature = hmac.digest(hashlib.sha512(key).digest(), ",".join((first, challenge, last)).encode(), "sha512")
    proof = bytes(a ^ b for a, b in zip(key, signature))
    if not authenticate(client, ("%s,p=%s" % (last, base64.b64encode(proof).decode())).encode()).startswith(b"v="):
        raise Failed("no signature of the broker")


def connect(broker, listener, count, context):
    """One after the other: connect, encrypt, ask for the versions, log in, and go.  Returns what encrypts."""
    cipher = None
    for _ in range(count):
        client = Client(broker.ports[listener])
        if listener.endswith("SSL"):
            client.socket = context.wrap_socket(client.socket, server_hostname="127.0.0.1")  # a full handshake: no session is offered
            cipher = "%s, %s" % (client.socket.version(), client.socket.cipher()[0])
        client.api_versions()
        if listener.startswith("SASL"):
            log_in(client)
        client.close()
    return cipher


# ---- measuring ----

def cost(conditions, load, broker, workload, options):
    """CPU-seconds a GB, or milliseconds a connection"""
    name, kind, listener, _ = workload
    if kind == "produce":
        run(conditions, [load.tool, "topics", "create", topic_of(listener), "-b", broker.address(), "-p", "1", "-r", "1", "-q"])
        level_ground()
    elif kind == "consume":
        broker.cache(topic_of(listener))
    clock = Clock(broker.process.pid)
    if kind == "connect":
        context = ssl.create_default_context(cafile=load.authority)
        context.set_ecdh_curve(CURVES.get(name, USUAL_CURVE))
        cipher = connect(broker, listener, options.connections, context)
        if cipher:
            load.ciphers[broker.name] = cipher
        return clock.seconds() * 1000 / options.connections
    transfer(conditions, load, broker, kind, listener, options.records)
    return clock.seconds() * 1e9 / (options.records * RECORD_BYTES)


def spread(values):
    return "%s (%s–%s)" % (number(statistics.median(values)), number(min(values)), number(max(values)))


def verdict(shares, target):
    """Only what all passes agree about is certain."""
    if target is None:
        return ""
    return "%s (%s)" % ("yes" if max(shares) <= target else "no" if min(shares) > target else "unclear", target)


def rows(workloads, results):
    yield ["workload", "unit", "penstock", "kafka", "of Kafka's", "target reached"]
    for name, kind, _, target in workloads:
        ours, theirs = (results.get((name, broker), []) for broker in ("penstock", "kafka"))
        cells = [name, "ms a connection" if kind == "connect" else "CPU-s/GB", spread(ours)]
        if theirs:
            shares = [our / their for our, their in zip(ours, theirs)]  # of one pass, where both met the same neighbours
            cells += [spread(theirs), spread(shares), verdict(shares, target)]
        yield cells + [""] * (6 - len(cells))


def measure(options, conditions, brokers):
    """The text to be shown.  Whoever is in `brokers` is stopped by the caller."""
    workloads = [workload for workload in WORKLOADS if re.search(options.only, workload[0])]
    certificates = os.path.join(conditions.folder, "certificates")
    load = Load(conditions, os.path.join(options.build, "penstock"), certificates)
    brokers.append(SecuredPenstock(os.path.join(options.build, "penstockd"), conditions, certificates))
    if not options.no_kafka:
        brokers.append(SecuredKafka(conditions, certificates))
    for broker in brokers:
        broker.start()
        run(conditions, [load.tool, "users", "add", USER, "-m", MECHANISM, "-q", "-b", broker.address()], {"PENSTOCK_PASSWORD": PASSWORD})
    conditions.on_client_cpu()
    results, loads = {}, []
    for turn in range(0 if options.quick else -WARM_UP_PASSES, options.passes):
        running = brokers if turn >= 0 else brokers[1:]
        for workload in workloads:
            for broker in running:
                value = cost(conditions, load, broker, workload, options)
                print("# pass %d, %s, %s: %s" % (turn + 1, workload[0], broker.name, number(value)), file=sys.stderr, flush=True)
                if turn >= 0:
                    results.setdefault((workload[0], broker.name), []).append(value)
                    loads.append(os.getloadavg()[0])
        topics = [topic_of(listener) for _, kind, listener, _ in workloads if kind == "produce"]
        for broker in running if topics else []:
            run(conditions, [load.tool, "topics", "delete", *topics, "-b", broker.address(), "-q"])
        time.sleep(2)  # Kafka deletes topics behind one's back
    return "%s\n\n%s; while measuring %.1f to %.1f; %d passes of %s records and %d connections. %s" % (
        table(list(rows(workloads, results))), conditions.describe(), min(loads), max(loads), options.passes, "{:,}".format(options.records),
        options.connections, "; ".join("%s: %s" % pair for pair in load.ciphers.items()))


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--build", default=os.path.join(ROOT, "build/release"))
    parser.add_argument("--quick", action="store_true")
    parser.add_argument("--record", action="store_true")
    parser.add_argument("--no-kafka", action="store_true")
    parser.add_argument("--only", default="", metavar="REGEX")
    parser.add_argument("--passes", type=int, default=5)
    parser.add_argument("--records", type=int, default=400000, help="of 1 KB, in one pass")
    parser.add_argument("--connections", type=int, default=500, help="in one pass")
    options = parser.parse_args()
    if options.quick:
        options.passes, options.records, options.connections = 1, 50000, 100
    with Conditions() as conditions:
        brokers = []
        try:
            text = measure(options, conditions, brokers)
        except (Unavailable, Failed) as why:
            sys.exit(str(why))
        finally:
            for broker in brokers:
                broker.stop()
    print(text + ("\nA quick run: nothing was warm, the figures say nothing." if options.quick else ""))
    if options.record:
        record(os.path.join(HERE, "README.md"), "secured figures", text, "tests/bench/secured.py")


main()

"""The broker of broker/docs/operate/production.md, a Kafka with the same security and syncs, and applications for both.

An application sends numbered records of 1 KB to the topic NAME at a fixed rate. Its consumer copies them to NAME-copy, reads the copies too,
and ends the process if one is missing or repeated. The kind `commits` flushes the copies and then commits the offsets, and `transactions` puts both
into a transaction. Java also has the kind `queue`, whose share consumer retries some jobs and rejects others."""
import functools, os, select, ssl, subprocess
from pathlib import Path

from tests.bench.shared.brokers import BENCH, Kafka, Penstock, Unavailable, build
from tests.bench.shared.method import Failed
from tests.clients import install, kafka
from tests.harness.certificates import make_self_signed
from tests.harness.stores import S3Mock, clean_environment
from tests.harness.waiting import wait_for

GUIDE_SETTINGS = ["auto.create.topics.enable=false"]
JOIN_AT_ONCE = "group.initial.rebalance.delay.ms=0"
PREFIX = "bench-"  # of all names that the applications' user may use
PARTITIONS = 3  # the applications have the same constant
CLIENTS = ("Java", "librdkafka")
PATIENCE_SECONDS = 120


class Bucket(S3Mock):
    """Like Amazon S3, it has TLS and takes a CRC-32C. Python is too slow to verify more than the broker's probe."""

    def __init__(self, folder):
        self.ca_file, key = make_self_signed(folder)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(self.ca_file, key)
        self.rounds = self.uploaded_bytes = 0
        super().__init__(tls=context)

    def put(self, request, body):
        self.checks_crc = request.key.startswith(".uploads/")
        self.rounds += "/manifests/" in request.key
        self.uploaded_bytes += len(body)
        return super().put(request, body)

    def wait_for_backup(self):
        """The next manifest may be that of a round that has already begun, so only the one after it has all records."""
        wanted = self.rounds + 2
        wait_for(lambda: self.rounds >= wanted, "two rounds of the backup", PATIENCE_SECONDS)


class Secured:
    """The guide's steps, which are the same for both brokers. A subclass sets `tool`, the path of the command line."""

    def command(self, *arguments, **options):
        done = subprocess.run([self.tool, *arguments], capture_output=True, text=True, timeout=PATIENCE_SECONDS, check=False, **options)
        if done.returncode:
            raise Failed("penstock %s: %s" % (" ".join(arguments[:3]), done.stdout + done.stderr))
        return done.stdout

    def admin(self, *arguments, **options):
        return self.command(*arguments, "-F", self.folder + "-tls/admin.properties", **options)

    def secure(self, port, data):
        """Returns the settings that `penstock certs` writes, without the listeners and the data directory."""
        self.command("certs", self.folder + "-tls", "--user", "admin", "--host", "127.0.0.1", "--port", str(port), "--data", data)
        self.password = Path(self.folder + "-tls/admin.kcat").read_text().split("sasl.password=")[1].strip()
        lines = Path(self.folder + "-tls/broker.properties").read_text().splitlines()
        return [line for line in lines if line and not line.startswith(("#", "listeners=", "log.dirs="))]

    def add_user(self):
        """The user's files name the CA certificate by a relative path, and one application process serves several brokers."""
        folder = Path(self.folder + "-shop")
        self.admin("users", "create", "shop", "--client-files", str(folder))
        for path in folder.glob("shop.*"):
            path.write_text(path.read_text().replace("=ca.pem", "=%s/ca.pem" % folder))
        for operations, resource in ("read,write", "topic"), ("read", "group"), ("write", "transactional-id"):
            self.admin("acls", "allow", "shop", operations, resource, PREFIX, "--prefix")

    def create_topics(self, name):
        self.admin("topics", "create", name, name + "-copy", "-p", str(PARTITIONS))

    def delete_topics(self, name):
        self.admin("topics", "delete", name, name + "-copy")


class ProductionPenstock(Secured, Penstock):
    def __init__(self, name, program, tool, conditions, settings):
        super().__init__(name, program, conditions, [*GUIDE_SETTINGS, JOIN_AT_ONCE, "penstock.tier.backup=true", *settings], is_durable=True)
        self.tool, self.port, self.bucket = tool, kafka.free_ports(1)[0], Bucket(self.folder + "-bucket")
        self.settings += [*self.secure(self.port, self.folder), "listeners=SASL_SSL://" + self.address(), *self.bucket.settings()]

    def start(self, pinned=True):
        self.server = self.prepare()
        self.server.environment, self.server.login = clean_environment(), "admin:" + self.password
        self.process = self.server.launch(preexec_fn=self.conditions.on_broker_cpu if pinned else None).process
        self.server.wait_until_ready()
        self.add_user()


class ProductionKafka(Secured, Kafka):
    """Kafka reaches its controller and sends transaction markers to itself in plain text, which favors it."""
    bucket = None

    def __init__(self, tool, conditions):
        super().__init__(conditions, [*GUIDE_SETTINGS, JOIN_AT_ONCE, "log.flush.interval.messages=1"])
        self.tool = tool

    def prepare(self):
        made, port = super().prepare(), kafka.free_ports(1)[0]
        listeners = "PLAINTEXT://%s,SASL_SSL://127.0.0.1:%d" % (self.address(), port)
        made.configure([*(line for line in self.secure(port, self.folder + "-unused") if "inter.broker" not in line),
                        "listeners=%s,CONTROLLER://127.0.0.1:%d" % (listeners, made.controller), "advertised.listeners=" + listeners,
                        "listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_SSL:SASL_SSL",
                        "super.users=User:admin;User:ANONYMOUS",
                        *("listener.name.sasl_ssl.scram-sha-%d.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;"
                          % bits for bits in (256, 512))])
        return made

    def start(self):
        super().start()
        self.command("users", "create", "admin", "-b", self.address(), input=self.password)
        wait_for(lambda: "SCRAM-SHA-512" in self.command("users", "list", "-b", self.address()), "Kafka's first user")
        self.add_user()


@functools.cache
def compiled_application(client, folder, jvm):
    """Returns the command that starts it. Kafka 4 refuses the SCRAM login of Debian 12's librdkafka, so the library is confluent-kafka's."""
    try:
        install.INSTALL["java" if client == "Java" else "python"]()
    except install.Skip as why:
        raise Unavailable(str(why)) from None
    if client == "librdkafka":
        [library] = Path(install.CACHE).glob("python/venv/lib/*/site-packages/confluent_kafka.libs/librdkafka*")
        program, errors = build.compiled(folder, "application", [os.path.join(BENCH, "generators/applications/application.c"), library, "-pthread",
                                                                 "-Wl,-rpath,%s" % library.parent])
        if program is None:
            raise Unavailable("application.c does not compile (Debian: librdkafka-dev): " + errors[-400:])
        return [program]
    subprocess.run(["javac", "-proc:none", "-cp", install.JAVA_FOLDER + "/libs/*", "-d", folder,
                    os.path.join(BENCH, "generators/applications/Application.java")], check=True)
    return install.java("Application", options=jvm, before=folder + ":")


class Application:
    """A process that runs one load after another, each with new clients, so that a JVM stays warm. Its errors go to standard error."""

    def __init__(self, client, folder, jvm=install.QUICK_JVM):
        self.client = client
        self.process = subprocess.Popen(compiled_application(client, folder, jvm), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        bufsize=0, cwd=folder)

    def step(self, line, reply, seconds=0):
        self.process.stdin.write(line.encode() + b"\n")
        if not select.select([self.process.stdout], [], [], seconds + PATIENCE_SECONDS)[0] or self.process.stdout.readline().strip() != reply:
            self.kill()
            raise Failed("the %s application has failed or hung before it was %s" % (self.client, reply.decode()))

    def connect(self, broker, name, kind, rate, seconds, commit_ms):
        """Returns when one record has passed through each partition."""
        self.seconds = seconds
        self.step("%s-shop/shop %s %s %d %d %d" % (broker.name, name, kind, rate * seconds, rate, commit_ms), b"ready")

    def run(self):
        self.step("", b"done", self.seconds)

    def disconnect(self):
        self.step("", b"closed")

    def kill(self):
        self.process.kill()
        self.process.wait()

"""Runs Kafka Streams and Kafka Connect against the daemon, and starts and kills their processes. See README.md."""
import json, os, signal, subprocess, tempfile, time, urllib.request

from tests.clients.install import CACHE, INSTALL, Failure, java, tail
from tests.clients.kafka import free_ports
from tests.harness import penstock
from tests.harness.penstock import wait_for

SECONDS = 180


class Processes:
    """Several processes of one program. Leaving the `with` block kills the remaining ones."""

    def __init__(self, suite):
        self.suite, self.running = suite, []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for process in self.running:
            process.kill()
            process.wait()

    def start(self, arguments, stdin=subprocess.DEVNULL):
        with open(self.suite.log, "ab") as log:
            self.running.append(subprocess.Popen(arguments, stdin=stdin, stdout=log, stderr=log))
        return self.running[-1]

    def end(self, process, how):
        process.send_signal(how)
        process.wait(SECONDS)
        self.running.remove(process)

    def wait_for(self, condition, what):
        def check():
            time.sleep(0.2)  # a check may start a process, and the JVMs need the CPU
            if any(process.poll() is not None for process in self.running):
                raise Failure("a process has exited: " + tail(self.suite.log))
            return condition()
        return wait_for(check, what, SECONDS)


# ---- Kafka Streams ----

class Counting(Processes):
    """Instances of java/Counts.java, with their input and their results. The test itself connects to `servers`."""
    PARTITIONS = 4

    def __init__(self, suite, servers, guarantee, settings=()):
        super().__init__(suite)
        self.servers, self.is_exact = servers, guarantee == "exactly_once_v2"
        self.settings = ["processing.guarantee=" + guarantee, *settings]
        self.sent = 0  # of each digit
        self.cli("topics", "create", "numbers", "-p", str(self.PARTITIONS))
        self.cli("topics", "create", "counts", "-p", "1")

    def cli(self, *words, stdin=b""):
        return self.suite.output([os.path.join(penstock.BUILD, "penstock"), *words, "-b", self.servers], stdin).decode()

    def add_instance(self, *settings):
        return self.start(java("Counts", self.servers, tempfile.mkdtemp(dir=self.suite.scratch), *self.settings, *settings))

    def send(self):
        for partition in range(self.PARTITIONS):
            self.cli("produce", "-t", "numbers", "-p", str(partition), stdin=b"".join(b"%d\n" % i for i in range(1000)))
            self.sent += 100

    def counts(self):
        """Returns the latest count of each digit."""
        lines = self.cli("consume", "-t", "counts", "-o", "beginning", "-e").splitlines()
        return {digit: int(count) for digit, count in map(str.split, lines)}

    def send_and_wait(self, what):
        def are_counted():
            found = self.counts()
            return len(found) == 10 and min(found.values()) >= self.sent

        self.send()
        self.wait_for(are_counted, what)
        if self.is_exact and set(self.counts().values()) != {self.sent}:
            raise Failure("%s: %s instead of %d each" % (what, self.counts(), self.sent))


def count_numbers(suite, guarantee):
    """Another instance restores a killed instance's counts from the changelog. No number is lost, and with
    exactly_once_v2 no number is counted twice."""
    broker = suite.broker(guarantee, ["group.initial.rebalance.delay.ms=500"]).start()
    with Counting(suite, "127.0.0.1:%d" % broker.port, guarantee) as counting:
        first, second = counting.add_instance(), counting.add_instance()
        counting.send_and_wait("counts of two instances")
        counting.end(first, signal.SIGKILL)
        counting.send_and_wait("counts after one was killed")
        counting.add_instance()
        counting.end(second, signal.SIGTERM)
        counting.send_and_wait("counts after another has left")
    broker.stop()


def streams(suite):
    INSTALL["java"]()
    for guarantee in ("at_least_once", "exactly_once_v2"):
        suite.test("counts survive instances that are killed and leave (%s)" % guarantee, count_numbers, suite, guarantee)


# ---- Kafka Connect ----

WORKER = """bootstrap.servers=127.0.0.1:{broker}
listeners=HTTP://127.0.0.1:{port}
group.id=workers
key.converter=org.apache.kafka.connect.storage.StringConverter
value.converter=org.apache.kafka.connect.storage.StringConverter
config.storage.topic=configs
offset.storage.topic=offsets
status.storage.topic=statuses
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
offset.flush.interval.ms=200
scheduled.rebalance.max.delay.ms=0
session.timeout.ms=6000
heartbeat.interval.ms=500
plugin.discovery=service_load
"""


def configure(port, name, **settings):
    """Returns True if the worker accepted the connector. A worker refuses while its group rebalances."""
    request = urllib.request.Request("http://127.0.0.1:%d/connectors/%s/config" % (port, name), method="PUT",
                                     data=json.dumps(dict(settings, name=name)).encode(),
                                     headers={"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=SECONDS):
            return True
    except OSError:
        return False


def copy_lines(suite):
    """Copies lines from a file through a topic to another file. No line may be lost when a worker is killed."""
    broker = suite.broker("connect", ["group.initial.rebalance.delay.ms=0"]).start()
    source, sink = os.path.join(suite.scratch, "source"), os.path.join(suite.scratch, "sink")
    sent = set()

    def start(port):
        path = os.path.join(suite.scratch, "worker-%d.properties" % port)
        with open(path, "w") as f:
            f.write(WORKER.format(broker=broker.port, port=port))
        return workers.start(java("org.apache.kafka.connect.cli.ConnectDistributed", path, folder=os.path.join(CACHE, "connect")))

    def write_and_wait(what):
        lines = ["%s %d" % (what, i) for i in range(500)]
        sent.update(lines)
        with open(source, "a") as f:
            f.writelines(line + "\n" for line in lines)

        def have_arrived():
            with open(sink) as f:
                return sent <= set(f.read().splitlines())
        workers.wait_for(have_arrived, what)

    open(source, "w").close()
    open(sink, "w").close()
    with Processes(suite) as workers:
        ports = free_ports(2)
        first, _ = [start(port) for port in ports]
        for name, settings in (("source", {"file": source, "topic": "lines"}), ("sink", {"file": sink, "topics": "lines"})):
            kind = "org.apache.kafka.connect.file.FileStream%sConnector" % name.title()
            workers.wait_for(lambda: configure(ports[0], name, **{"connector.class": kind}, **settings), "a connector")
        write_and_wait("lines with two workers")
        workers.end(first, signal.SIGKILL)
        write_and_wait("lines after one was killed")
    broker.stop()


def connect(suite):
    INSTALL["connect"]()
    suite.test("lines are copied while a worker is killed", copy_lines, suite)

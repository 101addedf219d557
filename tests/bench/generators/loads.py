"""The client loads that `run` applies to a broker."""
import contextlib, json, os, re, subprocess, time
from pathlib import Path

from tests.bench.shared.brokers import RDKAFKA_SETTINGS, build
from tests.bench.shared.method import Failed
from tests.clients import install
from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask

# 1 MB fetches, and a queue that never makes the client pause
CONSUME = [word for option in ("fetch.max.bytes=1048576", "fetch.message.max.bytes=1048576", "queued.min.messages=10000000",
                               "queued.max.messages.kbytes=2097151") for word in ("-X", option)]
LOAD_SECONDS_MAX = 90
RATE_PER_PARTITION = 20


def unready(client, topic, partitions):
    """Returns the partitions that do not serve ListOffsets yet."""
    topics = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": -1} for partition in partitions]}]
    response = ask(client, "ListOffsets", 1, {"replicaId": -1, "topics": topics})
    return [part["partitionIndex"] for part in response["topics"][0]["partitions"] if part["errorCode"]]


def create(broker, topic, partitions, configs=()):
    """Returns the seconds until every partition serves requests.  Kafka responds to CreateTopics before its logs exist."""
    with contextlib.closing(Client(broker.port, LOAD_SECONDS_MAX)) as client:
        began = time.monotonic()
        error, message = client.create_topic(topic, partitions, configs)
        if error:
            raise Failed("creating %s: error %d, %s" % (topic, error, message))
        waiting = list(range(partitions))
        while unready(client, topic, waiting[-1:]) or (waiting := unready(client, topic, waiting)):
            if time.monotonic() > began + LOAD_SECONDS_MAX:
                raise Failed("%s has partitions without a leader" % topic)
            time.sleep(0.01)
        return time.monotonic() - began


def delete(broker, topics):
    with contextlib.closing(Client(broker.port, LOAD_SECONDS_MAX)) as client:
        for topic in topics:
            client.delete_topic(topic)


def trickle(broker, topic, count, size, partitions):
    """Sends one record per request to each partition in turn, at a fixed rate.  A client's own partitioner would stick to one partition."""
    with contextlib.closing(Client(broker.port, LOAD_SECONDS_MAX)) as client:
        data = batch([b"x" * size], int(time.time() * 1000))
        bodies = [client.produce_body(topic, data, partition, acks=1) for partition in range(partitions)]
        began = time.monotonic()
        for i in range(count):
            time.sleep(max(began + i / (partitions * RATE_PER_PARTITION) - time.monotonic(), 0))
            error, _ = client.read_produce(client.call(0, 3, bodies[i % partitions]))
            if error:
                raise Failed("producing to %s: error %d" % (topic, error))
        return time.monotonic() - began


class Clients:
    """Each load returns its duration in seconds."""

    create = staticmethod(create)

    def __init__(self, build_dir, conditions):
        self.penstock, self.conditions = os.path.join(build_dir, "penstock"), conditions
        self.rdkafka, self.why_not = build.rdkafka_performance(conditions.folder)

    def run(self, command):
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=LOAD_SECONDS_MAX,
                              text=True, errors="replace", preexec_fn=self.conditions.on_client_cpu, check=False)
        if done.returncode:
            raise Failed(os.path.basename(command[0]) + ": " + done.stdout.strip()[-400:])
        return done.stdout

    def perf(self, broker, test, topic, count, size, *options):
        """Returns the report of `penstock perf`."""
        out = self.run([self.penstock, "perf", test, "-J", "-q", "-b", broker.address(), "-t", topic, "-c", str(count), "-s", str(size),
                        "-a", "1", "-p", "0", *options])
        return json.loads(out.strip().splitlines()[-1])

    def payload_file(self, size: int) -> str:
        """Without a file, ProducerPerformance spends its time on random bytes, and a slower client costs the broker more for each record."""
        path = Path(self.conditions.folder, "payloads")
        path.write_text("".join(os.urandom(size).hex()[:size] + "\n" for _ in range(100)), encoding="ascii")
        return str(path)

    def java(self, broker, topic, count, *options):
        """Runs Kafka's own ProducerPerformance. The options say what it sends."""
        try:
            install.INSTALL["java"]()
        except install.Skip as why:
            raise Failed(str(why)) from None
        out = self.run(install.java("org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server", broker.address(), "--topic", topic,
                                    "--num-records", str(count), *options, "--throughput", "-1", options=("-Xmx512m",)))
        found = re.search(r"^(\d+) records sent, ([\d.]+) records/sec.* 99th", out, re.M)
        if not found or int(found[1]) < count:
            raise Failed("not all records went through: " + out.strip()[-300:])
        return count / float(found[2])

    def bulk(self, broker, test, topic, count, size, partitions=1, settings=()):
        """Runs librdkafka's rdkafka_performance.  Falls back to `penstock perf` if the load needs no librdkafka setting."""
        if self.rdkafka is None:
            if settings:
                raise Failed("needs rdkafka_performance")
            return self.perf(broker, test, topic, count, size)["seconds"]
        command = [self.rdkafka, "-b", broker.address(), "-t", topic, "-q", "-c", str(count), *(["-p", "0"] if partitions == 1 else []),
                   *RDKAFKA_SETTINGS, *(word for setting in settings for word in ("-X", setting))]
        if test == "consume":
            out = self.run(command + ["-C", "-o", "beginning", *CONSUME])
            found = re.search(r"% (\d+) messages \(\d+ bytes\) consumed in (\d+)ms", out)
        else:
            out = self.run(command + ["-P", "-s", str(size), "-a", "1"])
            found = re.search(r"(\d+) delivered \(offset -?\d+, 0 failed\) in (\d+)ms", out)
        if not found or int(found[1]) < count:
            raise Failed("not all records went through: " + out.strip()[-300:])
        return max(int(found[2]), 1) / 1000


@contextlib.contextmanager
def profiled(broker, title):
    """Profiles the broker during the block, and prints its CPU time by system call and by function.  Needs perf(1)."""
    data = broker.folder + ".perf"
    # perf starts the command once it has attached, and ends with it
    with subprocess.Popen(["perf", "record", "-q", "-g", "-N", "-e", "cpu-clock", "-o", data, "-p", str(broker.process.pid), "--",
                           "sh", "-c", "echo; exec cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE) as perf:
        if not perf.stdout.readline():
            raise Failed("perf cannot attach to the broker: run as root, or leave out --profile")
        try:
            yield
        finally:
            perf.communicate()
    for heading, how, pattern, most in (("system calls", "--children", r"__(x64|arm64)_sys_", 10), ("functions", "--no-children", r"%", 25)):
        out = subprocess.run(["perf", "report", "-i", data, "--stdio", "-q", "-g", "none", "--sort", "symbol", how],
                             stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True, check=True).stdout
        lines = [line.split() for line in out.splitlines() if re.search(pattern, line)]
        print("\n%s, %s: %s" % (title, broker.name, heading), *("%8s %s" % (words[0], words[3 if how == "--children" else 2])
                                                                for words in lines[:most]), sep="\n", flush=True)

"""Starts the brokers under test, tunes the machine for a run, and builds the helper programs."""
import atexit, functools, glob, os, platform, re, resource, shutil, signal, socket, subprocess, sys, tempfile, time
from pathlib import Path

from tests import ROOT
from tests.bench.shared import warm_memory
from tests.clients import install, kafka
from tests.harness import penstock
from tests.harness.client import kafka_responds

BENCH = os.path.join(ROOT, "tests/bench")

CONGESTION = "/proc/sys/net/ipv4/tcp_congestion_control"
DELETE_SOON = "log.segment.delete.delay.ms=1000"  # one pass's data must not fill the disk or cause I/O in the next pass
SPARE_BYTES = 1 << 30  # of warm memory, for the client and for whatever else runs
RDKAFKA_SOURCE = "/usr/share/doc/librdkafka-dev/examples/rdkafka_performance.c"
# rdkafka_performance lingers for a second, which would distort every throughput figure; 5 ms is the library's default.
RDKAFKA_SETTINGS = ["-X", "linger.ms=5", "-X", "log_level=2", "-X", "broker.address.family=v4"]
# The JVM optimizes a method after thousands of calls. Large batches make so few requests that Kafka's cost looks flat long before that.
JIT_RECORDS_FACTOR = 4  # a load in small batches comes first, with this many times the records of a pass
SMALL_BATCHES = ["-X", "batch.size=16384"]


class Unavailable(Exception):
    """Something that the benchmark needs is not available on this machine; the message says why."""


class Clock:
    """The CPU time of a process, including threads that have exited."""

    def __init__(self, pid):
        self.clock = (~pid << 3) | 2  # the kernel's ID for the CPU-time clock of another process
        self.began = self.total()

    def seconds(self):
        """Returns the CPU seconds since this clock was created."""
        return self.total() - self.began

    def total(self):
        """Returns the CPU seconds since the process started."""
        return time.clock_gettime(self.clock)


def level_ground(load_bytes=warm_memory.RESERVE_BYTES_MAX):
    """Call this right before a load, so that the load pays neither for earlier dirty pages nor for cold memory."""
    os.sync()
    warm_memory.supply(2 * load_bytes + SPARE_BYTES)


def evict(files):
    for name in files:
        with open(name, "rb") as f:
            os.posix_fadvise(f.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class Conditions:
    """Chooses one CPU for the broker and one for the clients, sets a congestion control that suits loopback (bbr costs up to 13 times
    as much), and creates a temporary folder.  On exit it restores the congestion control and removes the folder."""

    def __init__(self, tune=True):
        """tune=False leaves the machine's congestion control unchanged."""
        self.tune = tune

    def __enter__(self):
        cpus = sorted(os.sched_getaffinity(0))
        self.client_cpu, self.broker_cpu = cpus[0], cpus[-1]
        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 65536), hard))
        self.folder = tempfile.mkdtemp(prefix="penstock-bench-")
        with open(CONGESTION) as f:
            self.congestion = self.before = f.read().strip()
        self.set_congestion("cubic")
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))
        return self

    def __exit__(self, *_):
        self.set_congestion(self.before)
        shutil.rmtree(self.folder, ignore_errors=True)

    def set_congestion(self, name):
        if not self.tune:
            return
        try:
            with open(CONGESTION, "w") as f:
                f.write(name)
            self.congestion = name
        except OSError:
            pass  # describe() reports the congestion control in use

    def on_client_cpu(self):
        os.sched_setaffinity(0, {self.client_cpu})

    def on_broker_cpu(self):
        os.sched_setaffinity(0, {self.broker_cpu})

    def describe(self):
        with open("/proc/cpuinfo") as f:
            found = re.search(r"^model name\s*: (.*)", f.read(), re.M)
        return "%s, %d CPUs, Linux %s, %s, load %.1f" % (found[1] if found else platform.machine(), os.cpu_count(), platform.release(),
                                                         self.congestion, os.getloadavg()[0])


class Broker:
    """A broker under measurement. prepare() returns the penstock.Broker or kafka.Kafka that starts its process."""

    def __init__(self, name, conditions, settings=()):
        self.name, self.conditions, self.process, self.port = name, conditions, None, None
        self.settings, self.server = [DELETE_SOON, *settings], None
        self.folder = os.path.join(conditions.folder, name)

    def address(self):
        return "127.0.0.1:%d" % self.port

    def start(self):
        """Returns the milliseconds from exec to the first response."""
        self.server = self.server or self.prepare()
        began = time.monotonic()
        self.process = self.server.launch(preexec_fn=self.conditions.on_broker_cpu).process
        while not kafka_responds(self.port):
            if self.process.poll() is not None or time.monotonic() > began + 90:
                self.stop()
                raise Unavailable("%s does not start: %s" % (self.name, install.tail(self.server.log)))
            time.sleep(0.0005)
        return (time.monotonic() - began) * 1000

    def stop(self):
        if self.process:
            self.process.terminate()
            try:
                self.process.wait(120)
            except subprocess.TimeoutExpired:
                self.kill()
        self.process = None

    def kill(self):
        """Use this for a broker whose data will be discarded."""
        if self.process:
            self.process.kill()
            self.process.wait()
        self.process = None

    def erase(self):
        self.server = None
        shutil.rmtree(self.folder, ignore_errors=True)

    def segments(self, topic):
        return glob.glob(os.path.join(self.folder, "**", topic + "-[0-9]*", "*.log"), recursive=True)

    def cache(self, topic):
        """Reads the topic into the page cache.  Call this right before consuming: some machines evict pages after seconds without use."""
        for name in self.segments(topic):
            with open(name, "rb", buffering=0) as segment:
                while segment.read(1 << 20):
                    pass

    def wait_for_deletions(self, seconds=8):
        """Brokers remove the files of deleted topics in the background, and that work must not overlap the next load."""
        end = time.monotonic() + seconds
        patterns = [os.path.join(self.folder, *below, name) for below in ([], ["*"]) for name in ("*-delete", "bench-*")]
        while time.monotonic() < end and any(glob.glob(pattern) for pattern in patterns):
            time.sleep(0.1)

    def rss_mb(self):
        with open("/proc/%d/status" % self.process.pid) as f:
            return int(re.search(r"^VmRSS:\s+(\d+)", f.read(), re.M)[1]) * 1024 / 1e6


class Penstock(Broker):
    """Like Kafka, it acknowledges without a sync, unless `is_durable` gives it the default."""

    def __init__(self, name, program, conditions, settings=(), is_durable=False, environment=None):
        super().__init__(name, conditions, settings if is_durable else [penstock.NOT_DURABLE, *settings])
        self.program, self.environment = program, environment

    def prepare(self):
        self.port = self.port or kafka.free_ports(1)[0]
        server = penstock.Broker(os.path.abspath(self.folder), self.settings, self.environment)
        server.program, server.fixed_port = os.path.abspath(self.program), self.port
        return server


class Kafka(Broker):
    def __init__(self, conditions, settings=()):
        super().__init__("kafka", conditions, settings)
        try:
            install.INSTALL["java"]()
        except install.Skip as why:
            raise Unavailable(str(why)) from None

    def prepare(self):
        made = kafka.Kafka(self.folder, self.settings, jvm=install.SERVER_JVM)
        made.format()
        self.port = made.port
        return made


class Valkey:
    """Valkey or Redis, with an append-only file that is never rewritten. It runs during a `with` block."""

    def __init__(self, program: str, conditions: Conditions, appendfsync: str) -> None:
        self.program, self.conditions, self.appendfsync, self.port = program, conditions, appendfsync, kafka.free_ports(1)[0]

    def __enter__(self) -> "Valkey":
        folder = tempfile.mkdtemp(dir=self.conditions.folder)
        log = Path(folder, "log")
        self.process = subprocess.Popen(
            [self.program, "--bind", "127.0.0.1", "--port", str(self.port), "--dir", folder, "--logfile", log, "--save", "", "--appendonly", "yes",
             "--appendfsync", self.appendfsync, "--auto-aof-rewrite-percentage", "0"], preexec_fn=self.conditions.on_broker_cpu)
        atexit.register(self.process.kill)
        penstock.wait_for(lambda: log.exists() and "Ready to accept" in log.read_text(), "the start of " + self.program)
        return self

    def __exit__(self, *_: object) -> None:
        self.process.kill()
        self.process.wait()

    def version(self) -> str:
        return subprocess.check_output([self.program, "--version"], text=True).split(" sha=")[0].replace("server v=", "")

    @staticmethod
    def request(*words: bytes) -> bytes:
        return b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words)

    def call(self, *words: bytes) -> bytes:
        """Returns a response of one line, without the sign of its type."""
        with socket.create_connection(("127.0.0.1", self.port)) as connection, connection.makefile("rb") as responses:
            connection.sendall(self.request(*words))
            return responses.readline()[1:]


def slow_syncs(folder: str, microseconds: int) -> dict[str, str]:
    """Returns the environment in which each fdatasync of a program is a pause instead."""
    library, errors = build.compiled(folder, "slow_sync.so", ["-shared", "-fPIC", os.path.join(BENCH, "shared/slow_sync.c")])
    assert library, errors
    return {"LD_PRELOAD": library, "SYNC_US": str(microseconds)}


def floor_seconds(conditions, kind, size, requests, **variables):
    """Runs floor.c, and returns its seconds per request."""
    program = build.floor(conditions.folder)
    environment = dict(os.environ, CLIENT_CPU=str(conditions.client_cpu), **{name: str(value) for name, value in variables.items()})
    level_ground(size * requests)
    done = subprocess.run([program, kind, str(size), str(requests), os.path.join(conditions.folder, "floor.data")],
                          stdout=subprocess.PIPE, check=True, timeout=60, env=environment, preexec_fn=conditions.on_broker_cpu)
    return float(done.stdout) / requests


class build:
    """Small programs, compiled into the run's folder."""

    @staticmethod
    def compiled(folder, name, arguments):
        program = os.path.join(folder, name)
        done = subprocess.run([*os.environ.get("CC", "cc").split(), "-O2", "-D_GNU_SOURCE", "-o", program, *arguments],
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        return (program, None) if done.returncode == 0 else (None, done.stdout)

    @staticmethod
    @functools.cache
    def floor(folder):
        program, errors = build.compiled(folder, "floor", ["-std=c11", "-Wall", "-I", ROOT, os.path.join(BENCH, "shared/floor.c"),
                                                           os.path.join(ROOT, "common/crc32c.c"), "-lssl", "-lcrypto"])
        if program is None:
            raise SystemExit(errors)
        return program

    @staticmethod
    def rdkafka_performance(folder):
        """Returns (program, None) or (None, reason).  RDKAFKA_PERFORMANCE may name an existing binary."""
        given = os.environ.get("RDKAFKA_PERFORMANCE")
        if given:
            return given, None
        if not os.path.exists(RDKAFKA_SOURCE):
            return None, "Loads by penstock perf, some left out: no %s (Debian: librdkafka-dev)." % RDKAFKA_SOURCE
        for name in ("examples", "src"):
            os.makedirs(os.path.join(folder, name), exist_ok=True)
        shutil.copy(os.path.join(BENCH, "generators/rdkafka/rd.h"), os.path.join(folder, "src/rd.h"))
        open(os.path.join(folder, "src/rdtime.h"), "w").close()
        source = shutil.copy(RDKAFKA_SOURCE, os.path.join(folder, "examples"))
        program, errors = build.compiled(folder, "rdkafka_performance", ["-w", "-I" + os.path.join(folder, "src"), "-I/usr/include/librdkafka",
                                                                        source, "-lrdkafka", "-lm", "-pthread"])
        return program, None if program else "Loads by penstock perf, some left out: rdkafka_performance.c does not compile: " + errors[-200:]

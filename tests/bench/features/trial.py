"""A trial runs one scenario at one size, on one build and one kind of disk, with brokers of its own."""
import contextlib
import http.client
import json
import mmap
import os
import re
import resource
import select
import subprocess
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

from tests.bench.features.bounds import SLOW_SYNC_S, bound_seconds
from tests.bench.generators.loads import profiled
from tests.bench.shared import warm_memory
from tests.bench.shared.brokers import Clock
from tests.bench.shared.method import Failed
from tests.harness.client import kafka_responds
from tests.harness.penstock import Broker, wait_for
from tests.harness.terminal import on_terminal

KAFKA, COMMAND, API, LIBRARY, BROKER = "Kafka", "command", "JSON API", "C library", "broker"
EVERY_INTERFACE = (KAFKA, COMMAND, API, LIBRARY)
VALUE = "v" * 100
PATIENCE_S = 300
WARMED_BYTES_MIN = 10_000_000
QUIET_S, QUIET_CPU_S, SETTLING_S_MAX = 0.02, 0.001, 5
SYNC_NS_MIN, RUNNING_SYNCS, SYNCS, SYNCS_IN_TURN, PEAK_KB = range(5)  # the fields of meter.c
SCENARIOS = []  # (name, function, interface, large size)


def scenario(size, *interfaces):
    """Registers `function(trial, size)` for each of the interfaces. It also runs with a tenth of that size."""
    def register(function):
        SCENARIOS.extend(("%s, %s" % (function.__name__.replace("_", " "), interface), function, interface, size) for interface in interfaces)
        return function

    return register


def item_names(count):
    return ["item-%05d" % number for number in range(count)]


def children_cpu_s():
    return sum(resource.getrusage(resource.RUSAGE_CHILDREN)[:2])


class Trial(contextlib.ExitStack):
    """`bench` has what all trials share: the conditions, the steps' times, and the command line's options."""

    def __init__(self, bench, build, interface, is_slow):
        super().__init__()
        self.bench, self.build, self.interface, self.is_slow = bench, build, interface, is_slow
        self.folder = self.enter_context(tempfile.TemporaryDirectory(dir=bench.conditions.folder))
        self.rows, self.servers, self.ended_cpu_s = {}, [], 0.0
        self.broker = self.connection = None
        with open(self.path("meter"), "w+b") as file:
            file.truncate(mmap.PAGESIZE)
            self.meter = memoryview(mmap.mmap(file.fileno(), mmap.PAGESIZE)).cast("q")
        variables = {"BENCH_METER": self.path("meter"), "LD_PRELOAD": bench.meter_library, "LD_LIBRARY_PATH": build}
        self.enter_context(mock.patch.dict(os.environ, variables))

    def path(self, name):
        return os.path.join(self.folder, name)

    # ---- brokers ----

    def start(self, broker=None, settings=(), name="data"):
        """Starts a new broker, or this one again. It is the one to which the interfaces then lead."""
        self.broker = broker or Broker(self.path(name), settings)
        self.broker.program, self.connection = os.path.join(self.build, "penstockd"), None
        if not self.broker.fixed_port:
            self.callback(self.broker.keep_port().port_holder.close)
        self.broker.port, process = self.broker.fixed_port, self.broker.launch().process
        self.servers.append(process)
        self.callback(process.wait)
        self.callback(process.kill)
        while not kafka_responds(self.broker.port):
            assert self.broker.is_alive(), self.broker.text()
            time.sleep(0.0005)
        return self.broker

    def stop(self):
        before = children_cpu_s()
        self.broker.process.terminate()
        assert self.broker.process.wait() == 0, self.broker.text()
        self.ended_cpu_s += children_cpu_s() - before

    @property
    def address(self):
        return "127.0.0.1:%d" % self.broker.port

    # ---- interfaces ----

    def run(self, *words, stdin=""):
        done = subprocess.run(list(map(str, words)), input=stdin, text=True, capture_output=True, check=False)
        if done.returncode != 0:
            raise Failed("%s: %s" % (" ".join(done.args[1:3]), done.stderr or done.stdout))
        return done.stdout

    def offline(self, *words, stdin=""):
        return self.run(os.path.join(self.build, "penstock"), *words, stdin=stdin)

    def command(self, *words, stdin=""):
        return self.offline(*words, "-b", self.address, stdin=stdin)

    def terminal(self, *words):
        return on_terminal(self.broker.port, *words, program=os.path.join(self.build, "penstock"), columns=200)

    def library(self, action, count, *words):
        return int(self.run(self.bench.library_load, self.address, action, count, *words))

    def http(self, method, path, body=None):
        """Returns the response's bytes. Requests share a connection, unless the broker has closed it for being idle."""
        if self.connection is None or select.select([self.connection.sock], [], [], 0)[0]:
            self.connection = self.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.broker.http_port)))
        self.connection.request(method, path, body and json.dumps(body).encode(), {"Content-Type": "application/json"})
        response = self.connection.getresponse()
        content = response.read()
        if response.status >= 300:
            raise Failed("%s %s: %s" % (method, path, content))
        return content

    def api(self, method, path, body=None):
        return json.loads(self.http(method, "/api/v1" + path, body) or "null")

    def kafka_settings(self, **more):
        return {"bootstrap.servers": self.address, "log_level": 2, **{name.replace("_", "."): value for name, value in more.items()}}

    # ---- preparing and checking ----

    def fill(self, topic, count):
        self.command("produce", topic, stdin=(VALUE + "\n") * count)

    def await_end(self, topic, offset):
        with contextlib.closing(self.broker.client()) as client:
            wait_for(lambda: client.list_offset(topic, -1)[2] >= offset, "offset %d of %s" % (offset, topic), PATIENCE_S)

    def check_records(self, topic, count):
        found = self.command("consume", topic, "-o", "beginning", "-e")
        assert found == (VALUE + "\n") * count, "%s has %d records instead of %d" % (topic, found.count("\n"), count)

    # ---- measuring ----

    def live_servers(self):
        return [process for process in self.servers if process.returncode is None]

    def server_cpu_s(self):
        return self.ended_cpu_s + sum(Clock(process.pid).total() for process in self.live_servers())

    def settle(self):
        """Waits until the servers have finished their work in the background."""
        deadline, before = time.monotonic() + SETTLING_S_MAX, None
        while time.monotonic() < deadline:
            now = self.server_cpu_s()
            if before is not None and now - before < QUIET_CPU_S and self.meter[RUNNING_SYNCS] == 0:
                return
            before = now
            time.sleep(QUIET_S)

    def profile(self, row):
        pattern = self.bench.options.profile
        if not (pattern and re.search(pattern, row) and self.live_servers()):
            return contextlib.nullcontext()
        return profiled(SimpleNamespace(name=self.interface, folder=self.broker.dir, process=self.broker.process), row)

    @contextlib.contextmanager
    def row(self, name, size, peer=None, **work):
        """Measures the block. `work` counts the steps of bounds.py that it needs at least.

        With `peer`, the block does the work of an earlier row with that program. It may put its own seconds into the result, as `wall`."""
        if work.get("written", 0) >= WARMED_BYTES_MIN and not self.bench.options.quick:
            warm_memory.supply(2 * work["written"])
        self.settle()
        for process in self.live_servers():
            Path("/proc/%d/clear_refs" % process.pid).write_text("5")  # resets the peak memory
        self.meter[SYNCS] = self.meter[SYNCS_IN_TURN] = self.meter[PEAK_KB] = 0
        self.meter[SYNC_NS_MIN] = int(SLOW_SYNC_S * 1e9) * self.is_slow
        with self.profile(name):
            clocks = lambda: (time.monotonic(), time.thread_time(), time.process_time() + children_cpu_s() - self.ended_cpu_s)
            server_before, before = self.server_cpu_s(), clocks()
            figures = {}
            yield figures
            wall_s, script_s, client_s = (end - start for start, end in zip(before, clocks(), strict=True))
            self.settle()
        self.meter[SYNC_NS_MIN] = 0
        if peer:
            self.rows[name, self.interface]["peer"] = (peer, figures.get("wall", wall_s))
            return
        peaks_kb = [int(re.search(r"VmHWM:\s*(\d+)", Path("/proc/%d/status" % process.pid).read_text())[1]) for process in self.live_servers()]
        self.rows[name, self.interface] = {
            "size": size, "wall": wall_s, "bound": max(bound_seconds(self.bench.steps, work, self.is_slow), script_s),
            "server": self.server_cpu_s() - server_before, "client": client_s, "syncs": self.meter[SYNCS], "in turn": self.meter[SYNCS_IN_TURN],
            "server MB": sum(peaks_kb) / 1024, "program MB": self.meter[PEAK_KB] / 1024}

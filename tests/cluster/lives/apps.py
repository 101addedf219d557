"""The applications of a run with --life: what they are, their processes, and what they have printed."""
import contextlib
import json
import os
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from typing import NamedTuple

from tests.clients.install import Skip
from tests.cluster import disks
from tests.cluster.lives.site import NODES, Site
from tests.harness import manual, penstock
from tests.histories.checks import ABORTED, ACKNOWLEDGED, IN_DOUBT, NO_OFFSET

# The flags of `penstock topics create`. No topic has a retention of its own, so that of the broker's file applies.
TOPICS = {"orders": "-p 2", "payments": "-p 2", "invoices": "", "table": "-c cleanup.policy=compact -c segment.ms=2000",
          "events": "-c remote.storage.enable=true -c local.retention.ms=1000 -c segment.ms=2000"}
QUEUES = ("mail", "reports")
GROUPS = {"billing": ("orders", "payments"), "audit": ("events", "table"), "books": ("invoices",), **{queue: (queue,) for queue in QUEUES}}
PARTITIONS = [(topic, index) for topic in (*TOPICS, *QUEUES) for index in range(2 if "-p 2" in TOPICS.get(topic, "") else 1)]
MONTH_MS = 30 * 86400 * 1000
# The clients keep their defaults, except that their timers are short and a new group begins at the first record.
HASTE = ["reconnect.backoff.max.ms=500"]
GROUP_SETTINGS = ["auto.offset.reset=earliest", "auto.commit.interval.ms=300", "session.timeout.ms=3000", "heartbeat.interval.ms=500"]
RESTART_SECONDS = 1
FORMAT = "%t %p %o %s\n"
ANNOUNCEMENTS = {"begun": ABORTED, "sent": IN_DOUBT}  # the outcome of a record about which its producer prints nothing more

Partition = tuple[str, int]


class Line(NamedTuple):
    """A record that was sent, acknowledged or delivered. The offset is -1 if the application does not get to know it."""
    partition: Partition
    offset: int
    value: str
    outcome: str = ACKNOWLEDGED
    time: int = 0  # the application has printed the line by this time.monotonic_ns()


def sent_at(value: str) -> int:
    """Returns the time.monotonic_ns() at which an application has sent the value."""
    return int(value.rpartition(":")[2])


class App:
    """A process that is started again whenever it has ended. `group` is None for a producer."""

    def __init__(self, site: Site, name: str, group: str | None, words: Callable[[], list[str]]) -> None:
        self.site, self.name, self.group, self.words = site, name, group, words
        self.process: subprocess.Popen | None = None
        self.output, self.position, self.started = site.path(name + ".out"), 0, 0.0
        manual.write(self.output, "")

    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def keep_running(self) -> None:
        if not self.is_running() and time.monotonic() > self.started + RESTART_SECONDS:
            self.started = time.monotonic()
            with open(self.output, "a") as output, open(self.site.path(self.name + ".log"), "a") as log:
                self.process = subprocess.Popen(self.words(), stdin=subprocess.DEVNULL, stdout=output, stderr=log, env=self.site.environment(),
                                                cwd=self.site.folder, process_group=0)

    def signal(self, number: signal.Signals) -> None:
        if self.is_running():
            os.killpg(self.process.pid, number)

    def new_lines(self) -> Iterator[Line]:
        with open(self.output, "rb") as f:
            f.seek(self.position)
            complete = f.read().rpartition(b"\n")[0]
        self.position += len(complete) + bool(complete)
        for topic, index, offset, value, *when in map(str.split, complete.decode().splitlines()):
            yield Line((topic, int(index)), NO_OFFSET if offset in ANNOUNCEMENTS else int(offset), value,
                       ANNOUNCEMENTS.get(offset, ACKNOWLEDGED), int(when[0]) if when else time.monotonic_ns())


class Apps:
    """The services run all the time. The batch jobs are short commands, which a timer would start; run_batch_jobs() stands for that."""

    def __init__(self, site: Site) -> None:
        self.site, python = site, penstock.python_with("confluent_kafka")
        if not python or not shutil.which("kcat"):
            raise Skip("kcat or python3-confluent-kafka is missing; run conf/deps.sh --develop")
        script = [python, "-I", os.path.join(os.path.dirname(os.path.abspath(__file__)), "clients.py")]
        producing, consuming = site.path("producer.kcat"), site.path("consumer.kcat")
        self.services = [
            App(site, "producer", None, lambda: [*script, "produce", producing, "orders-0", "orders-1", "table-0", "events-0"]),
            App(site, "transactions", None, lambda: [*script, "transact", producing, "payments"]),
            App(site, "sender", None, lambda: [*script, "send_jobs", producing, "mail", *self.urls()]),
            App(site, "worker", "mail", lambda: [*script, "work", producing, "mail", *self.urls()]),
            App(site, "billing", "billing", lambda: [*script, "consume", consuming, "billing", *GROUPS["billing"]]),
            App(site, "audit", "audit", lambda: ["kcat", "-F", consuming, "-E", "-u", "-f", FORMAT, "-G", "audit", *GROUPS["audit"]]),
            # Like Java's consumer, this one creates a missing topic when it subscribes, and commits its position even if it has read nothing.
            App(site, "books", "books", lambda: [os.path.join(site.programs, "penstock"), "consume", "-G", "books", "invoices", "-f", FORMAT,
                                                 *(word for line in HASTE + GROUP_SETTINGS for word in ("-X", line)), *self.login()])]
        self.batch_jobs = [App(site, "importer", None, self.import_invoice), App(site, "planner", None, self.plan_report),
                           App(site, "reporter", "reports", self.write_reports)]
        self.all = self.services + self.batch_jobs

    def new_lines(self) -> list[tuple[str | None, Line]]:
        """Returns each line with its group. The producers are read last and returned first, so no delivery precedes its announcement."""
        delivered = [(app.group, line) for app in self.all if app.group for line in app.new_lines()]
        return [(None, line) for app in self.all if not app.group for line in app.new_lines()] + delivered

    def urls(self) -> list[str]:
        return [self.site.http_url(self.site.http_ports[node_id]) for node_id in NODES]

    def login(self) -> list[str]:
        return ["-b", self.site.addresses(), *(["-F", "tls/client.properties"] if self.site.is_secured else [])]

    def import_history(self) -> None:
        """Three topics begin with records that are a month old. The importer's output gets their acknowledgements."""
        records = [{"topic": topic, "partition": 0, "payload": str(time.monotonic_ns()), "ts": int(time.time() * 1000) - MONTH_MS}
                   for topic in ("orders", "events", "invoices") for _ in range(10)]
        manual.write(self.site.path("history.json"), "".join(json.dumps(record) + "\n" for record in records))
        done = self.site.shell("penstock produce -J < history.json")
        assert done.returncode == 0, done
        manual.write(self.batch_jobs[0].output, "".join("%s 0 %d %s\n" % (record["topic"], number % 10, record["payload"])
                                                        for number, record in enumerate(records)))

    def import_invoice(self) -> list[str]:
        return ["sh", "-c", 'echo invoices 0 sent "$0"; echo "$0" | penstock produce -t invoices -O %s | sed "s/[0-9]*$/$0/"' % " ".join(self.login()),
                str(time.monotonic_ns())]

    def plan_report(self) -> list[str]:
        return ["sh", "-c", 'echo reports 0 sent "$0"; penstock queues send reports "$0" %s && echo reports 0 -1 "$0"' % " ".join(self.login()),
                str(time.monotonic_ns())]

    def write_reports(self) -> list[str]:
        return ["sh", "-c", "penstock queues receive reports -e --ack accept %s | sed -u 's/^/reports 0 -1 /'" % " ".join(self.login())]

    def configure(self) -> None:
        lines = disks.content(self.site.path("tls/client.kcat")).decode().splitlines() if self.site.is_secured else []
        lines += ["bootstrap.servers=" + self.site.addresses(), *HASTE]
        manual.write(self.site.path("producer.kcat"), "\n".join(lines) + "\n")
        manual.write(self.site.path("consumer.kcat"), "\n".join(lines + GROUP_SETTINGS) + "\n")

    def keep_running(self) -> None:
        for app in self.services:
            app.keep_running()

    def run_batch_jobs(self) -> None:
        for app in self.batch_jobs:
            app.keep_running()

    def stop(self, apps: list[App], number: signal.Signals = signal.SIGTERM) -> None:
        """Like a service manager, this kills a process that does not stop in time.

        It kills kcat at once. After SIGTERM, kcat drops the record that it is just getting, and then commits the offset after it."""
        for app in apps:
            app.signal(signal.SIGKILL if app.name == "audit" else number)
        for app in (app for app in apps if app.process):
            with contextlib.suppress(subprocess.TimeoutExpired):
                app.process.wait(3)
            app.signal(signal.SIGKILL)
            app.process.wait()

"""The installation of a run with --life: its nodes with their settings files and drives, its bucket, and the operator's shell."""
import contextlib
import os
import random
import re
import shutil
import signal
import ssl
import subprocess
import time
from types import SimpleNamespace

from tests.cluster import combined, disks
from tests.cluster.accidents import cluster_trial
from tests.cluster.drives import FolderDrive, LoopDrive
from tests.cluster.nodes import free_ports
from tests.cluster.routes import Routes
from tests.cluster.testbed import Testbed
from tests.harness import manual, penstock
from tests.harness.client import Client
from tests.harness.processes import is_suspended
from tests.harness.promotion import free_port_range
from tests.harness.real_stores import SeaweedFS

NODES = (1, 2, 3, 4)
# A life takes a minute, so the timers are short. None of these settings decides what a broker keeps.
HASTE = [*cluster_trial.SETTINGS, "share.coordinator.state.topic.num.partitions=3", "log.retention.check.interval.ms=500",
         "remote.log.manager.task.interval.ms=500", "penstock.tier.backup.interval.ms=2000", "group.initial.rebalance.delay.ms=0",
         "group.min.session.timeout.ms=1000", "group.share.min.record.lock.duration.ms=1000"]
DEFAULT_CHECKPOINTS = ["replica.high.watermark.checkpoint.interval.ms=5000", "log.flush.offset.checkpoint.interval.ms=60000"]


class Node(penstock.Broker):
    """A machine. The command line has only what differs between machines on one host, and the file has the rest."""

    def __init__(self, site: "Site", node_id: int, name: str, port: int, http_port: int) -> None:
        super().__init__("%s-%s" % (site.name, name), faults=not site.has_loop_devices)
        self.site, self.node_id, self.expected = site, node_id, False
        self.port, self.fixed_http_port = port, http_port
        self.file, self.disks = site.path(name + ".properties"), [os.path.join(self.dir, "data")]
        self.drive = LoopDrive(self) if site.has_loop_devices else FolderDrive(self, "")
        self.environment.update(site.store_variables)
        os.makedirs(self.disks[0])

    def can_fill_up(self) -> bool:
        return self.site.has_loop_devices or self.daemon().endswith("-faults")

    def daemon(self) -> str:
        program = os.path.join(self.site.programs, self.program)
        return program if os.path.exists(program) else os.path.join(self.site.programs, "penstockd")

    def command(self, port: int = 0) -> list[str]:
        settings = [*HASTE, *self.site.timers, "log.dirs=" + self.disks[0], "penstock.http.listener=" + self.site.http_url(self.fixed_http_port),
                    *(combined.controller_settings(self.daemon()) if self.site.is_combined else [])]
        return [self.daemon(), "-c", self.file, *(word for line in settings for word in ("--set", line))]

    def launch(self, port: int = 0, **options: object) -> "Node":
        """`penstock certs` writes listeners for all addresses, but a test stays on the loopback interface."""
        manual.write(self.file, re.sub(r"://:(?=\d)", "://127.0.0.1:", disks.content(self.file).decode()))
        return super().launch(port, **options)

    def add_settings(self, *lines: str) -> None:
        with open(self.file, "a") as f:
            f.writelines(line + "\n" for line in lines)


class SiteRoutes(Routes):
    def __init__(self, site: "Site") -> None:
        super().__init__(SimpleNamespace(brokers=site.daemons, apache={}))
        self.site = site

    def to(self, node_id: int) -> Client:
        is_new, client = node_id not in self.clients, super().to(node_id)
        if is_new and self.site.is_secured:
            del self.clients[node_id]  # until the handshake has succeeded
            context = ssl.create_default_context(cafile=self.site.path("tls/ca.pem"))
            context.load_cert_chain(self.site.path("tls/client.pem"))
            client.socket = context.wrap_socket(client.socket, server_hostname="127.0.0.1")
            self.clients[node_id] = client
        return client


class Site(Testbed):
    """Has the waits of a cluster's testbed. `programs` is the folder of the release that is installed."""

    def __init__(self, name: str, programs: str, patience: float, has_loop_devices: bool, has_seaweedfs: bool = False) -> None:
        self.name, self.programs, self.patience, self.has_loop_devices = name, programs, patience, has_loop_devices
        self.folder = os.path.join(os.path.realpath(penstock.TMP), name)
        self.ports = {node_id: free_port_range() for node_id in NODES}
        self.http_ports = dict(zip(NODES, free_ports(len(NODES))))
        self.store = SeaweedFS(tls=False).__enter__() if has_seaweedfs else None
        self.bucket = self.store.url if self.store else "file://" + self.path("bucket")
        self.next_bucket = self.bucket + ("/moved" if self.store else "-moved")  # of the installation to which this one may move
        self.store_variables = {name: value for name, value in (self.store.environment() if self.store else {}).items() if name.startswith("AWS_")}
        self.daemons: dict[int, Node] = {}
        self.machines: list[Node] = []  # the daemons, and those of the installation before or after a move
        self.workers, self.routes = [], SiteRoutes(self)
        self.timers: list[str] = []  # replace those of HASTE
        self.is_combined = self.is_secured = False
        os.makedirs(self.path("bucket"))

    def path(self, name: str) -> str:
        return os.path.join(self.folder, name)

    def add_node(self, node_id: int) -> Node:
        self.daemons[node_id] = Node(self, node_id, "node%d" % node_id, self.ports[node_id], self.http_ports[node_id])
        self.machines.append(self.daemons[node_id])
        return self.daemons[node_id]

    def add_successor(self) -> Node:
        """Returns the single node of a new installation. The site's addresses and bucket stay the old ones until move_to()."""
        os.makedirs(self.path("bucket-moved"))
        self.machines.append(Node(self, 1, "node1-moved", free_port_range(), *free_ports(1)))
        return self.machines[-1]

    def move_to(self, node: Node) -> None:
        self.daemons[1], self.ports[1], self.http_ports[1], self.bucket = node, node.port, node.fixed_http_port, self.next_bucket
        node.expected = True
        self.routes.forget()

    @property
    def has_backup(self) -> bool:
        return os.path.exists(self.daemons[1].file) and b"penstock.tier.backup=true" in disks.content(self.daemons[1].file)

    def addresses(self, node_ids: tuple[int, ...] = ()) -> str:
        return ",".join("127.0.0.1:%d" % self.ports[node_id] for node_id in node_ids or self.daemons)

    def http_url(self, port: int) -> str:
        return "%s://127.0.0.1:%d" % ("https" if self.is_secured else "http", port)

    def environment(self) -> dict[str, str]:
        inherited = {name: value for name, value in os.environ.items()
                     if not name.startswith(("KAFKA_", "KCAT_", "XDG_", "AWS_", "PENSTOCK_PROFILE")) and "proxy" not in name.lower()}
        return dict(inherited | self.store_variables, HOME=self.folder, TMPDIR=self.folder,
                    PATH=self.programs + ":" + os.environ["PATH"], PENSTOCK_BROKER=self.addresses())

    def shell(self, line: str, is_logged: bool = True) -> subprocess.CompletedProcess:
        """Runs a command line of the operator. One that takes too long has the status 124."""
        done = subprocess.run(["timeout", str(self.start_patience()), "sh", "-c", line], cwd=self.folder, env=self.environment(),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace")
        if is_logged:
            self.note("%s: status %d\n%s" % (line, done.returncode, done.stdout))
        return done

    def note(self, text: str) -> None:
        with open(self.path("operator.log"), "a") as f:
            f.write("%s %s\n" % (time.strftime("%H:%M:%S", time.gmtime()), text.rstrip()))

    def stop_all(self) -> None:
        for node in self.daemons.values():
            node.expected = False
            node.process.terminate()
        self.wait(lambda: not any(node.is_alive() for node in self.daemons.values()), "the nodes to stop")

    def cut_power(self, node: Node, chance: random.Random) -> None:
        combined.signal_node(node, signal.SIGSTOP)
        self.wait(lambda: is_suspended(node.process.pid), "the node to be suspended")
        disks.write_back_some(node.disks, chance)
        node.drive.cut_power()
        self.kill(node.node_id)
        self.wait(lambda: node.drive.restore_power(chance) or True, "the drive")

    def close(self, keep: bool) -> None:
        self.routes.forget()
        with contextlib.ExitStack() as steps:
            if self.store and not keep:
                steps.callback(shutil.rmtree, self.store.folder)
            if self.store:
                steps.push(self.store)
            for node in self.machines:
                steps.callback(node.drive.close, keep)
                if node.process:
                    steps.callback(node.kill)

"""A step of a run with --life: a single node moves to a new installation, which mirrors it and is then promoted.

The new installation has another machine, address and bucket. Its file has no retention, so the month-old records depend on the mirror."""
import re
import time
from collections.abc import Callable

from tests.cluster import disks
from tests.cluster.lives.apps import QUEUES, TOPICS, App, Partition
from tests.cluster.lives.operator import LifeOperator, in_manual
from tests.cluster.lives.site import Node
from tests.harness import manual


class Move:
    def __init__(self, operator: LifeOperator) -> None:
        self.operator, self.site, self.apps, self.history = operator, operator.site, operator.apps, operator.history
        self.old = operator.daemon

    def move(self, first: str, copy: str) -> None:
        """first: the applications that move first. copy: what happens to the new node while it copies."""
        site, apps, operator = self.site, self.apps, self.operator
        new = self.install_successor()
        self.work_until(lambda: any(disks.segments(folder) for folder in disks.partition_folders(new.disks, "payments")), "the copy to begin")
        if copy == "killed":
            new.kill()
            self.work_for_a_while()
            new.launch().wait_until_ready()
        self.work_for_a_while()
        self.drain_queues()

        consumers = [app for app in apps.services if app.group and app.group not in QUEUES]
        apps.stop(consumers)
        committed = {partition: offset for partition, offset in operator.committed().items() if partition[0] in TOPICS}
        self.history.listen()
        for partition, offset in committed.items():
            self.history[partition].note_commit(offset)
        for one in self.history.values():
            one.is_harmed = False
        site.move_to(new)
        operator.daemon = new
        for name in ("tls/broker.properties", "tls/client.properties", "tls/client.kcat") if site.is_secured else ():
            manual.write(site.path(name), self.readdressed(name, new))
        apps.configure()
        if first == "consumers":
            self.await_offsets(committed)
            self.await_new_records(consumers)
        apps.stop([app for app in apps.services if not app.group])
        self.promote()

    def install_successor(self) -> Node:
        site, new = self.site, self.site.add_successor()
        source = disks.content(site.path("tls/client.properties")).decode() if site.is_secured else ""
        manual.write(site.path("source.properties"), source + "bootstrap.servers=%s\n" % site.addresses())
        new.add_settings("listeners=PLAINTEXT://127.0.0.1:%d" % new.port, "penstock.tier.url=" + site.next_bucket,
                         "penstock.mirror.source=" + site.path("source.properties"), "penstock.mirror.topics=" + "|".join(TOPICS))
        if site.has_backup:
            new.add_settings(in_manual("operate/backup.md", "penstock.tier.backup="))
        if site.is_secured:  # both machines have the address 127.0.0.1, so one certificate serves them
            new.add_settings(self.readdressed("tls/broker.properties", new))
        self.operator.must("penstockd -c %s --check-config" % new.file)
        return new.launch().wait_until_ready()

    def readdressed(self, name: str, new: Node) -> str:
        return disks.content(self.site.path(name)).decode().replace(":%d" % self.old.port, ":%d" % new.port)

    def work_until(self, check: Callable[[], object], what: str) -> None:
        def attempt() -> object:
            self.apps.keep_running()
            self.apps.run_batch_jobs()
            time.sleep(0.2)
            return check()
        self.site.wait(attempt, what)

    def work_for_a_while(self) -> None:
        since = time.monotonic_ns()
        self.work_until(lambda: self.history.demand_progress(since), "progress of all applications")

    def drain_queues(self) -> None:
        """The mirror refuses queues, so the workers finish all jobs on the old node."""
        apps = self.apps
        workers = [app for app in apps.all if app.group in QUEUES]
        apps.stop([app for app in apps.services if app.name == "sender"])
        self.site.wait(lambda: not any(app.is_running() for app in apps.batch_jobs if not app.group), "the end of the batch jobs")

        def are_empty() -> bool:
            for app in workers:
                app.keep_running()
            time.sleep(0.3)
            rows = [row for row in self.operator.objects("penstock queues list") if row["name"] in QUEUES]
            return len(rows) == len(QUEUES) and all(row["status"][state] == 0 for row in rows for state in ("ready", "running", "delayed"))
        self.site.wait(are_empty, "empty queues")
        apps.stop(workers)
        self.history.listen()
        for queue in QUEUES:
            self.history[queue, 0].note_new_queue()

    def await_offsets(self, committed: dict[Partition, int]) -> None:
        def are_copied() -> bool:
            time.sleep(0.3)
            found = self.operator.committed()
            return all(found.get(partition, -1) >= offset for partition, offset in committed.items())
        self.site.wait(are_copied, "the groups' offsets on the new node")

    def await_new_records(self, consumers: list[App]) -> None:
        """The producers still write to the old node, and the consumers get their records through the mirror."""
        since = time.monotonic_ns()

        def have_new_records() -> bool:
            for app in consumers:
                app.keep_running()
            time.sleep(0.2)
            return self.history.demand_progress(since, [(topic, 0) for topic in TOPICS if topic != "invoices"])
        self.site.wait(have_new_records, "the consumers to read the copies")

    def promote(self) -> None:
        operator = self.operator
        operator.insist("penstock mirror status --max-lag 0s")
        operator.follow("operate/mirror.md", "penstock mirror verify")
        operator.must(operator.command_of("operate/mirror.md", "penstock mirror promote --execute") + " --idle 500ms --leave-jobs")
        manual.write(operator.daemon.file, re.sub(r"(?m)^penstock\.mirror\..*\n", "", disks.content(operator.daemon.file).decode()))
        self.site.stop(1)
        operator.start()
        self.old.process.terminate()
        self.site.wait(lambda: not self.old.is_alive(), "the old node to stop")
        operator.create_queues()
        if self.site.has_backup:
            operator.backups = [self.site.bucket]
            operator.wait_for_round()

"""The operator of a run with --life, who types what the manual and the commands print."""
import concurrent.futures
import json
import os
import re
import shlex
import shutil
import signal
import subprocess
import time
from pathlib import Path

from tests.cluster import combined, disks
from tests.cluster.accidents.single_operator import Operator, dismissal
from tests.cluster.lives.apps import GROUPS, QUEUES, TOPICS, Apps, Partition
from tests.cluster.lives.history import History, Remains
from tests.cluster.lives.site import Site
from tests.cluster.testbed import BROKERS, Violation, say
from tests.harness import manual, penstock
from tests.histories.checks import Finding

LOSS = re.compile(r"\b(lost|loss|lacks?|missing|damaged|without a folder|set aside|quarantined)\b")
UNWANTED = re.compile(r"^(dump|bucket)|--discard|cleanup\.confirmed")
# These warnings can stay true while all works. They are about the machine, or about copies that the operator keeps.
LASTING = re.compile(r"^warning: .*(10 % free|at the current rate|set aside|-stray|objects with records|lost the folders)")
WITHOUT_BROKER = ("recover", "restore", "bucket", "certs", "dump", "cluster promote", "cluster join")


def in_manual(page: str, beginning: str) -> str:
    """Returns the first line of the page's code blocks that begins so, without `sudo`."""
    lines = (line.removeprefix("sudo ") for block in manual.blocks("broker/docs/" + page) for line in block.text.replace("\\\n", "").splitlines())
    found = next((line for line in lines if line.startswith(beginning)), None)
    assert found, "%s no longer has `%s`; teach the operator its new steps" % (page, beginning)
    return found


class LifeOperator(Operator):
    def __init__(self, site: Site, apps: Apps, history: History) -> None:
        super().__init__(site, [], lambda: None)
        self.site, self.apps, self.history = site, apps, history
        self.status, self.findings = "", []  # the latest status, and its problems and warnings
        self.begin_step()

    def begin_step(self) -> None:
        self.commands, self.old_status = [], set(self.status.splitlines())
        self.reports: set[str] = set()  # the lines of the status and of commands that have spoken of a loss
        self.alarms: set[str] = set()  # those of the status
        self.backups = [self.site.bucket] if self.site.has_backup else []

    # ---- the shell ----

    def type(self, line: str, is_logged: bool = True) -> subprocess.CompletedProcess:
        if is_logged:
            say(line.replace(os.path.dirname(self.site.folder) + "/", ""))
        if line.startswith("penstock ") and not line.removeprefix("penstock ").startswith(WITHOUT_BROKER):
            line += " " + shlex.join(self.apps.login())
        return self.site.shell(line, is_logged)

    def must(self, line: str) -> str:
        done = self.type(line)
        if done.returncode:
            raise Violation("`%s` has ended with status %d: %s" % (line, done.returncode, done.stdout[-600:]))
        return done.stdout

    def insist(self, line: str) -> str:
        """For a command that fails until the cluster is ready for it."""
        def attempt() -> str:
            done = self.type(line)
            assert done.returncode == 0, time.sleep(1) or done.stdout[-600:]
            return done.stdout or "done"
        return self.site.wait(attempt, "`%s` to succeed" % line)

    def objects(self, line: str) -> list[dict]:
        return [json.loads(text) for text in self.type(line + " -J", False).stdout.splitlines() if text.startswith("{")]

    def command_of(self, page: str, beginning: str, **names: str) -> str:
        """Returns the manual's command with this installation's names and paths."""
        site = self.site
        own = {"file://$PWD/backup": site.bucket, "/var/lib/penstock": self.daemon.disks[0], "$PWD/shop-restored": self.daemon.disks[0],
               "/etc/penstock/penstock.properties": self.daemon.file, "/etc/penstock/tls": site.path("tls"), "broker.example.com": "127.0.0.1",
               "kafka-1,kafka-2,kafka-3": site.addresses((1, 2, 3)), **names}
        return re.sub("|".join(map(re.escape, own)), lambda usual: own[usual[0]], in_manual(page, beginning))

    def follow(self, page: str, beginning: str, **names: str) -> str:
        return self.must(self.command_of(page, beginning, **names))

    def follow_printed(self, output: str) -> None:
        for line in re.findall(r"^ +(penstock .*)", output, re.M):
            self.insist(line)

    def run(self, words: list[str], reason: str) -> subprocess.CompletedProcess:
        """Runs the advice of a message."""
        self.commands.append(words)
        if len(self.commands) > 10:
            raise Violation("the advice does not help: " + reason[-600:])
        done = self.type("penstock " + shlex.join(words))
        if words[0] == "recover" and done.returncode == 0:
            self.reports |= {line for line in done.stdout.splitlines() if "--accept-loss" in words or LOSS.search(line)}
        return done

    # ---- the status ----

    def read_status(self) -> bool:
        """Returns whether the command has succeeded."""
        done = self.type("penstock cluster status", False)
        self.status, findings = done.stdout, re.findall(r"^(?:problem|warning): .*", done.stdout, re.M)
        if findings != self.findings:
            self.site.note("penstock cluster status\n" + self.status)
        self.findings = findings
        if any(map(LOSS.search, findings)):
            self.alarms |= set(self.status.splitlines()) - self.old_status
            self.reports |= self.alarms
        return done.returncode == 0

    def look(self) -> bool:
        """Reads the status, and follows each piece of advice once. Returns whether the command has succeeded.

        The operator wants to keep the records: it discards no copy, and writes down a missing setting instead of confirming the default."""
        is_good = self.read_status()
        advice = [["cluster", "defaults", setting, "--execute"] for setting in re.findall(r"goes on with ([a-z.]+=[\w,-]+)", self.status)]
        advice += [words for words in self.advice("\n".join(self.findings)) if not UNWANTED.search(shlex.join(words))]
        for words in filter(None, [dismissal(self.status), *advice]):
            if words in self.commands or words[0] == "recover" and self.site.is_combined:
                continue
            if words[0] == "recover":
                self.site.stop(1)
                self.repair("`penstock %s`" % shlex.join(words))
                self.start()
            else:
                self.run(words, self.status)
        return is_good

    def check_calm(self) -> list[Finding]:
        """All applications make progress and the operator has followed all advice, so the status has to stop naming problems."""
        def problems() -> list[str]:
            return [line for line in self.findings if not LASTING.search(line)]
        end = time.monotonic() + self.site.patience
        while problems() and time.monotonic() < end:
            time.sleep(0.5)
            self.look()
        return [Finding("false alarm", "all works, but the status keeps saying: " + line) for line in problems()]

    def committed(self) -> dict[Partition, int]:
        rows = self.objects("penstock groups describe " + " ".join(GROUPS))
        return {(row["topic"], row["partition"]): row.get("committed", row.get("start")) or 0 for row in rows if "partition" in row}

    def saved_ends(self) -> dict[Partition, int]:
        """Returns up to which offsets the bucket has the partitions."""
        return {(row["topic"], row["partition"]): row["endOffset"] for row in self.objects("penstock bucket show %s%s" % (self.site.bucket, self.head()))
                if row["type"] == "partition"}

    def head(self) -> str:
        """If the bucket has several histories of a single node, the operator chooses the latest one."""
        heads = [row for row in self.objects("penstock bucket show " + self.site.bucket) if row["type"] == "head" and row["state"] != "kept"]
        return " --head " + max(heads, key=lambda row: row["lastTime"])["id"] if len(heads) > 1 and not self.site.is_combined else ""

    def wait_for_round(self) -> None:
        now_ms = time.time() * 1000

        def has_round() -> bool:
            time.sleep(0.4)
            rows = [row for row in self.objects("penstock bucket show %s%s" % (self.site.bucket, self.head())) if row["type"] == "partition"]
            return bool(rows) and all((row["completeUpTo"] or 0) > now_ms for row in rows if row["topic"] in TOPICS)
        self.site.wait(has_round, "a round of the backup")

    def wait_until_well(self) -> None:
        self.site.wait(lambda: time.sleep(1) or self.look(), "a good status", self.site.start_patience())

    def wait_for_brokers(self) -> None:
        self.site.wait(lambda: time.sleep(0.5) or len(self.objects("penstock cluster describe")) == len(self.site.daemons), "all brokers")

    def start_node(self, node_id: int) -> None:
        if self.site.is_combined:
            self.site.start(node_id)
            self.site.wait_for_start(node_id)
            self.wait_until_well()
        else:
            self.start()

    # ---- the steps ----

    def install(self) -> None:
        self.daemon.add_settings("listeners=PLAINTEXT://" + self.site.addresses(), "log.retention.hours=2160", "penstock.tier.url=" + self.site.bucket)
        self.start()
        for topic, flags in TOPICS.items():
            self.must(("penstock topics create %s %s" % (topic, flags)).strip())
        self.create_queues()
        self.apps.import_history()
        self.apps.configure()

    def create_queues(self) -> None:
        for queue in QUEUES:
            self.must(self.command_of("develop/queues.md", "penstock queues create", **{"mail": queue, "5m": "3s"}) + " --backoff 100ms --max-attempts 10")

    def upgrade(self, after: str) -> None:
        self.site.programs = os.path.abspath(penstock.BUILD)
        self.must("penstockd -c %s --check-config" % self.daemon.file)
        (self.site.kill if after == "kill" else self.site.stop)(1)
        self.start()

    def back_up(self) -> None:
        for node_id, node in self.site.daemons.items():
            node.add_settings(in_manual("operate/backup.md", "penstock.tier.backup="))
            self.site.stop(node_id)
            self.start_node(node_id)
        self.wait_for_round()
        self.follow("operate/backup.md", "penstock bucket verify")

    def secure(self) -> None:
        """This is the manual's variant with certificates. The clients need new settings."""
        site = self.site
        self.apps.stop(self.apps.all)
        site.stop(1)
        self.follow("operate/production.md", "penstock certs /etc", **{"--user admin": "--port %d" % self.daemon.port})
        self.must("sh -c " + shlex.quote(self.command_of("operate/production.md", "cat /etc/penstock/tls")))
        site.is_secured = True
        self.apps.configure()
        self.start()

    def delete_and_undelete(self) -> None:
        """The topic is deleted by mistake. Its consumer and its producer create it again and use it. Only the consumer rests for the undelete."""
        def work() -> None:
            self.apps.keep_running()
            self.apps.run_batch_jobs()
            time.sleep(0.1)

        partition = "invoices", 0
        self.wait_for_round()
        self.history.listen()
        names = dict(self.history[partition].names)
        self.follow("repair/undelete.md", "penstock topics delete", receipts="invoices")
        # Java's consumer would create the topic at once, but ours has to subscribe again.
        self.apps.stop([app for app in self.apps.services if app.group == "books"])
        self.site.wait(lambda: work() or self.committed().get(partition, 0) > 0, "the applications to go on")
        if self.head():  # the flag names one round, which must follow the deletion
            self.wait_for_round()
        self.apps.stop([app for app in self.apps.services if app.group == "books"])
        self.site.wait(lambda: all(row["state"] == "Empty" for row in self.objects("penstock groups list") if row["group"] == "books"),
                       "the consumer to leave its group")
        with concurrent.futures.ThreadPoolExecutor() as pool:
            undelete = pool.submit(self.must, self.command_of("repair/undelete.md", "penstock undelete", receipts="invoices") + " --merge" + self.head())
            while not undelete.done():
                self.apps.run_batch_jobs()
                time.sleep(0.1)
        self.history.listen()
        self.history[partition].note_merge(names)
        self.follow_printed(undelete.result())

    def clean_up_groups(self) -> None:
        """The operator has looked at a topic with a group, and later deletes all groups without members. A refusal is fine."""
        self.must("penstock consume -G trial orders -o beginning -c 1")
        for group in [row["group"] for row in self.objects("penstock groups list") if row["state"] == "Empty"]:
            self.type("penstock groups delete " + group)
            for one in self.history.values():
                if one.group == group and group not in QUEUES:
                    one.allow_going_back(0)
        self.tidy_queues()

    def tidy_queues(self) -> None:
        """The operator tries general commands on the queues, follows the refusals, and purges a queue of tests. No other job may be lost or repeated."""
        for queue in QUEUES:
            for line in ("topics delete %s.dead", "topics delete %s.later", "groups delete %s"):
                self.type("penstock " + line % queue)
            for line in ("pause %s", "discard %s --all", "resume %s"):
                self.insist("penstock queues " + line % queue)
        for line in ("create tests", "send tests unwanted", "purge tests"):
            self.insist("penstock queues " + line)
        self.insist("penstock queues delete tests")

    def recover(self) -> None:
        """The node is down. The operator examines its directory, and repairs what the command finds."""
        done = self.type(self.command_of("repair/recovery.md", "penstock recover /var"))
        if done.returncode:
            self.repair(done.stdout)

    def examine_directory(self) -> None:
        self.site.stop(1)
        self.recover()
        self.start()

    def restore(self) -> None:
        """The node and its disk are lost. A whole round has passed since the last verdict, so no group may go back behind its offsets of then."""
        self.wait_for_round()
        self.wait_for_round()
        time.sleep(0.5)
        self.site.kill(1)
        self.apps.stop(self.apps.all, signal.SIGKILL)
        disks.wipe(self.daemon.disks)
        saved = self.saved_ends()
        self.history.listen()
        for partition, one in self.history.items():
            one.remains, one.is_harmed = Remains(saved_below=saved.get(partition, 0) - one.marker_distance), True
        output = self.must(self.command_of("operate/backup.md", "penstock restore --download") + self.head())
        self.reports |= set(output.splitlines())  # its table says how far each partition reaches
        self.daemon.add_settings(*re.findall(r"^ +([a-z.]+=.*)", output, re.M))
        self.start()
        self.follow_printed(output)

    def promote(self) -> None:
        """No service runs the nodes, so the operator stops and starts them when the commands ask for it."""
        site = self.site
        line = self.command_of("operate/clusters.md", "penstock cluster promote").replace(" --dry-run", "") + " " + self.daemon.disks[0]
        output = Path(site.path("promote.log"))
        output.touch()
        site.is_combined = True
        self.daemon.add_settings(*combined.controller_settings())  # stands for the installed package
        with concurrent.futures.ThreadPoolExecutor(1) as terminal:
            promotion = terminal.submit(self.type, "%s >%s 2>&1" % (line, output))

            def await_line(text: str) -> None:
                site.wait(lambda: promotion.done() or text in output.read_text(), "`%s` from the promotion" % text, site.start_patience())
                if promotion.done():
                    raise Violation("`%s` has ended early: %s" % (line, output.read_text()[-600:]))

            await_line("waiting for node 2")
            for node in site.add_node(2), site.add_node(3):
                self.must("penstock cluster join %s -c %s --set log.dirs=%s" % (site.path("node%d.join" % node.node_id), node.file, node.disks[0]))
                node.launch().expected = True
            await_line("stop this node yourself")
            site.stop(1)
            await_line("start the node yourself")
            site.start(1)
            status = promotion.result().returncode
        site.note(output.read_text())
        if status:
            raise Violation("`%s` has ended with status %d: %s" % (line, status, output.read_text()[-600:]))
        self.wait_until_well()

    def add_node(self) -> None:
        site, node = self.site, self.site.add_node(4)
        if site.is_secured:
            self.must("penstock certs %s --nodes %s" % (site.path("tls"), site.addresses()))
            shutil.copy(site.path("tls/node4.properties"), node.file)
            node.add_settings(*re.findall(r"^penstock\.tier\..*", disks.content(self.daemon.file).decode(), re.M))  # a backup may have begun since
        else:
            shutil.copy(self.daemon.file, node.file)
            listener = "PLAINTEXT://" + site.addresses((4,))
            node.add_settings("process.roles=broker", "node.id=4", "listeners=" + listener, "advertised.listeners=" + listener)
        self.start_node(4)
        self.wait_for_brokers()
        self.follow("operate/cluster-operations.md", "penstock partitions rebalance --throttle")

    def replace_node(self, node: int) -> None:
        self.site.kill(node)
        disks.wipe(self.site.daemons[node].disks)
        self.start_node(node)
        self.site.wait(self.has_voters, "all controllers to be voters", self.site.start_patience())
        self.insist(self.command_of("operate/cluster-operations.md", "penstock partitions elect --execute"))

    def has_voters(self) -> bool:
        return combined.has_whole_quorum(self.site.routes, {node_id: combined.directory_id(self.site.daemons[node_id].disks[0]) for node_id in BROKERS})

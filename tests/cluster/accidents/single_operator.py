"""The operator of a single node, who knows nothing about the accident and runs only the commands that the messages name."""
import os
import re
import shlex
import subprocess
import time
from collections.abc import Callable

from tests.cluster.accidents import health
from tests.cluster.testbed import Testbed, Violation, say
from tests.harness import penstock

NODE = 1
COMMANDS_MAX = 30  # for one accident


def dismissal(status: str) -> list[str]:
    """Returns the arguments of the command that ends the status's report of lost records, or none."""
    found = re.search(r"`penstock (cluster losses --dismiss \w+)`", status)
    return found[1].split() if found else []


class Operator:
    def __init__(self, bed: Testbed, backups: list[str], restore_settings: Callable[[], None]) -> None:
        self.bed, self.daemon, self.backups, self.restore_settings = bed, bed.daemons[NODE], backups, restore_settings
        self.commands: list[list[str]] = []  # without dismissals, which repair nothing
        self.has_dismissed_loss = False

    def was_told_of_loss(self, partition: str) -> bool:
        with open(os.path.join(penstock.TMP, "operator.log"), "a+") as log:
            log.seek(0)
            return any(line.startswith(partition + ": restored") and "any later records are lost" in line for line in log)

    def has_accepted_loss(self) -> bool:
        return any("--accept-loss" in words for words in self.commands)

    def advice(self, text: str) -> list[list[str]]:
        """Returns the commands in the text whose placeholders the operator can fill in. Without a backup, its flag is left out."""
        found = []
        for line in re.findall(r"`penstock ([^`]+)`", text):
            line = re.sub(r"\bDIR(\.\.\.)?(?= |$)", shlex.join(self.daemon.disks), line)
            line = line.replace("--from BACKUP", " ".join("--from " + shlex.quote(backup) for backup in self.backups))
            if not re.search(r"(^| )[A-Z]{3}|^cluster losses", line):
                found.append(shlex.split(line))
        return found

    def run(self, words: list[str], reason: str) -> subprocess.CompletedProcess:
        self.commands.append(words)
        if len(self.commands) > COMMANDS_MAX:
            raise Violation("the advice does not help: " + reason[-600:])
        say("penstock " + shlex.join(words).replace(penstock.TMP + "/", ""))
        done = health.command(self.bed, *words)
        with open(os.path.join(penstock.TMP, "operator.log"), "a") as f:
            f.write("%s penstock %s: status %d\n%s" % (time.strftime("%H:%M:%S", time.gmtime()), shlex.join(words), done.returncode, done.stdout))
        if done.returncode not in (0, 1):
            raise Violation("penstock %s has ended with status %d: %s" % (shlex.join(words), done.returncode, done.stdout[-600:]))
        return done

    def repair(self, text: str) -> None:
        """Follows the first new advice of each message, until a command succeeds. The node is down."""
        tried = []
        while untried := [words for words in self.advice(text) if words[0] == "recover" and words not in tried]:
            tried.append(untried[0])
            done = self.run(untried[0], text)
            if done.returncode == 0:
                return
            text = done.stdout
        raise Violation("the node is down, and no message names a command that helps: " + text[-600:])

    def start(self) -> None:
        daemon = self.daemon
        while True:
            daemon.launch()
            self.bed.wait(lambda: daemon.has_logged("daemon.ready") or not daemon.is_alive(), "the start")
            if daemon.is_alive():
                break
            if daemon.process.returncode < 0:
                raise Violation("the start has crashed with signal %d" % -daemon.process.returncode)
            self.repair(daemon.text(daemon.log_offset))
        daemon.expected = True
        self.bed.routes.forget()

    def look(self) -> None:
        """Dismisses the losses, and follows the first advice of health. Raises AssertionError unless all is well."""
        status = health.command(self.bed, "cluster", "status")
        findings = "\n".join(re.findall(r"^(?:problem|warning): .*", status.stdout, re.M))
        if status.returncode == 0 and not findings:
            return
        if words := dismissal(status.stdout):
            self.has_dismissed_loss = True
            say("penstock " + shlex.join(words))
            health.command(self.bed, *words)
        for words in self.advice(findings)[:1]:
            if words[0] == "recover":
                self.bed.stop(NODE)
                self.repair(findings)
                self.start()
                continue
            if "check the settings" in findings:
                time.sleep(1.5)  # retention gets a turn, in case it is not paused
                self.restore_settings()
            self.run(words, findings)
        time.sleep(0.3)
        raise AssertionError("health stays bad: " + (findings or status.stdout[-600:]))

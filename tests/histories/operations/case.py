"""One case: the operator's commands under the case's conditions, and the comparison of the pictures."""
import collections
import contextlib
import copy
import http.client
import os
import random
import re
import shlex
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import NamedTuple

from tests.cluster.nodes import eventually
from tests.harness.batches import batch
from tests.harness.client import Closed
from tests.harness.penstock import wait_for
from tests.histories import known
from tests.histories.checks import IN_DOUBT, Finding
from tests.histories.operations.applications import Applications, new_value
from tests.histories.operations.contents import QUEUE
from tests.histories.operations.expectation import DUE, FALLING_DUE, FINISHED, VALUE, Expectation, kinds_of
from tests.histories.operations.installation import PATIENCE_SECONDS, Installation
from tests.histories.operations.picture import PROBE, Picture, read_partitions, take_picture

CONDITIONS = {
    "twice": "The operator repeats each command at once.",
    "interrupted": "Each command and each start is killed after ever longer times, until it finishes.",
    "busy": "The applications write, commit and send jobs before and during each command.",
    "transaction": "A transaction is open when each command begins, and is committed later.",
    "creating": "The applications are busy, and create each topic and queue that is missing.",
    "mailing": "Thousands of delayed jobs fall due when the operation begins.",
    "uploading": "The broker is killed while it writes records to the bucket.",
    "slow-backup": "The backup has an interval of ten minutes, or one of five seconds if the case shortens the bucket's period.",
    "clone": "While the broker is stopped, a tester uses a copy of its directory.",
    "disk-image": "While the broker is stopped, a tester uses an image of its disk for longer than the bucket's period.",
}
PERIOD_SECONDS = 1  # for which the bucket keeps a round, in the cases that wait for that
MAILING_JOBS = 30000
COMMAND_SECONDS = 900
UNAVAILABLE = (AssertionError, OSError, Closed, http.client.HTTPException)


class Abandoned(Exception):
    """The case cannot go on after a finding that it has reported."""


class Options(NamedTuple):
    programs: str
    previous: Callable[[], str]  # returns the programs of the previous release
    known: list[known.Known]
    patience: float  # the seconds after which a difference is a finding


class Result(NamedTuple):
    status: int
    text: str


def is_named(finding: Finding, output: str) -> bool:
    """Returns whether one line of a command's output names both the topic or group and what it loses."""
    subject, detail = finding.text.split()[:2]
    if finding.check in ("setting", "group-setting", "split"):
        words = {subject, "keys" if finding.check == "split" else detail}
    elif finding.check == "foreign" and finding.text.startswith(subject + " has 1 records "):
        words = {subject.rpartition("-")[0], "marker", "kafka-python"}
    else:
        return False
    return any(words <= {word.rstrip(".") for word in re.findall(r"[\w.-]+", line)} for line in output.splitlines())


class Case:
    def __init__(self, folder: Path, options: Options, conditions: set[str], seed: int, has_short_period: bool) -> None:
        self.folder, self.options, self.chance = folder, options, random.Random(seed)
        self.settings = ["penstock.tier.delete.delay.ms=%d" % (PERIOD_SECONDS * 1000)] if has_short_period else []
        if "slow-backup" not in conditions:
            self.settings.append("penstock.tier.backup.interval.ms=250")
        elif has_short_period:  # The last round before a restart stays for three intervals, however short the period is.
            self.settings.append("penstock.tier.backup.interval.ms=5000")
        else:
            self.settings.append("penstock.tier.backup.interval.ms=600000")
        self.installations: list[Installation] = []
        self.apps = Applications(self.new_installation())
        self.standby: Installation | None = None
        self.deleted_since_switch: set[str] = set()  # the standby still has the former topics of these names
        self.findings: dict[tuple[str, str], str | None] = {}  # by step and text: the name of the known fault
        self.earlier: tuple[str, Expectation] | None = None  # a round of the backup, and what it has
        self.needs_download = False  # the last restore has warned that Kafka cannot read all its records
        # These belong to the current step.
        self.where, self.conditions, self.may_change, self.output = "fill", set(), (), ""
        self.are_applications_running = False

    @property
    def site(self) -> Installation:
        return self.apps.site

    @property
    def expected(self) -> Expectation:
        return self.apps.expected

    def new_installation(self, *settings: str, bucket: Path | None = None) -> Installation:
        folder = self.folder / ("site%d" % len(self.installations))
        self.installations.append(Installation(folder, self.options.programs, [*self.settings, *settings], bucket))
        return self.installations[-1]

    def remember_round(self) -> None:
        self.earlier = self.site.await_backup(), copy.deepcopy(self.expected)

    def note(self, text: str) -> None:
        with open(self.folder / "operator.log", "a") as log:
            log.write("%s %s\n" % (time.strftime("%H:%M:%S", time.gmtime()), text.rstrip()))

    # ---- the applications ----

    def let_applications_work(self) -> None:
        """The applications work in the operator's thread, so nothing else changes the expectation meanwhile."""
        if not self.are_applications_running or not self.site.node.is_serving():
            return
        try:
            if "creating" in self.conditions:
                self.apps.create_missing()
            if self.conditions & {"busy", "creating"}:
                self.apps.write_everywhere()
                self.apps.commit("billing", "plain", "synced")
                if self.site.node.ask("GET", "/queues/" + QUEUE)[1].get("complete"):
                    self.apps.send_jobs(DUE)
            if "transaction" in self.conditions:
                self.apps.end_transaction()
                self.apps.begin_transaction()
        except UNAVAILABLE as error:
            self.note("the applications have met %r" % error)
            self.site.disconnect()

    def start_applications(self) -> None:
        self.are_applications_running = True
        self.let_applications_work()
        if "mailing" in self.conditions and QUEUE in self.site.leaders():
            self.send_mailing()

    def send_mailing(self) -> None:
        """Returns when the first jobs have fallen due."""
        bodies, before = [new_value(FALLING_DUE + "-job") for _ in range(MAILING_JOBS)], self.site.client().list_offset(QUEUE, -1)
        header = "penstock-deliver-at=%d" % (time.time() * 1000 + 2000)
        assert (result := self.execute(["produce", "-t", QUEUE + ".later", "-H", header], stdin="\n".join(bodies) + "\n")).status == 0, result.text
        self.expected.jobs |= dict.fromkeys(bodies, FALLING_DUE)
        wait_for(lambda: self.site.client().list_offset(QUEUE, -1) != before, "the first job of the mailing", PATIENCE_SECONDS)

    def stop_applications(self) -> None:
        """An open transaction stays open."""
        self.let_applications_work()
        self.are_applications_running = False

    # ---- the operator ----

    def execute(self, words: Iterable[str], site: Installation | None = None, stdin: str = "", seconds: float = COMMAND_SECONDS,
                meanwhile: Callable[[str], None] = lambda output: None) -> Result:
        """Runs `penstock` once, and kills it after `seconds`. `meanwhile` gets its output at ever longer intervals."""
        site, words = site or self.site, list(words)
        environment = os.environ | {"PENSTOCK_BROKER": site.address, "TMPDIR": str(self.folder)}
        with tempfile.TemporaryFile("w+", dir=self.folder) as source, tempfile.TemporaryFile("w+", dir=self.folder) as output:
            source.write(stdin)
            source.seek(0)
            process = subprocess.Popen([os.path.join(site.programs, "penstock"), *words], stdin=source, stdout=output, stderr=output, env=environment)
            end, pause = time.monotonic() + seconds, 0.2
            try:
                while process.poll() is None and (left := end - time.monotonic()) > 0:
                    with contextlib.suppress(subprocess.TimeoutExpired):
                        process.wait(min(pause, left))
                    if process.poll() is None and pause < left:
                        meanwhile(os.pread(output.fileno(), 1 << 20, 0).decode(errors="replace"))
                    pause = min(2 * pause, 3)
            finally:
                process.kill()
            process.wait()
            output.seek(0)
            result = Result(process.returncode, output.read())
        self.note("%s$ penstock %s: status %d\n%s" % (site.folder.name, shlex.join(words), *result))
        return result

    def kill_times(self) -> Iterator[float]:
        seconds = 0.005
        while "interrupted" in self.conditions and seconds < 2:
            seconds *= self.chance.uniform(1.3, 2.5)
            yield seconds

    def run(self, *words: str, done: str = "(?!)", watch: Callable[[str], None] = lambda output: None, **more: object) -> Result:
        """Runs a command under the case's conditions. A repeated command may fail with the pattern `done`, if its work is done."""
        def meanwhile(output: str) -> None:
            watch(output)
            self.let_applications_work()
            if "--wait" in words:
                self.site.hasten_backup()

        self.let_applications_work()
        results = []
        for seconds in *self.kill_times(), COMMAND_SECONDS:
            results.append(self.execute(words, seconds=seconds, meanwhile=meanwhile, **more))
            if results[-1].status != -9:
                break
        if "twice" in self.conditions and results[-1].status == 0:
            results.append(self.execute(words, meanwhile=meanwhile, **more))
        status, text = results[-1].status, "".join(one.text for one in results)
        self.output += text
        return Result(0 if len(results) > 1 and status == 1 and re.search(done, results[-1].text) else status, text)

    def must(self, *words: str, **more: object) -> str:
        result = self.run(*words, **more)
        assert result.status == 0, "penstock %s has ended with %d: %s" % (shlex.join(words), result.status, result.text[-600:])
        return result.text

    def start_node(self) -> None:
        for seconds in self.kill_times():
            node = self.site.node.launch()
            time.sleep(seconds)
            node.kill()
            if node.has_logged("daemon.ready"):
                break
        self.site.node.start()

    # ---- judging ----

    def is_allowed(self, finding: Finding) -> bool:
        return any(re.match(pattern, str(finding)) for pattern in self.may_change) or is_named(finding, self.output)

    def report(self, findings: Iterable[Finding]) -> None:
        for finding in findings:
            self.findings[self.where, str(finding)] = known.match(self.options.known, self.where, finding)

    def await_none(self, find: Callable[[], Iterable[Finding]], known_seconds: float = 0.5) -> list[Finding]:
        """The broker does much in the background, so a difference counts only if it stays. A known one is not waited for as long."""
        began, pause = time.monotonic(), 0.1
        while True:
            waited = time.monotonic() - began
            findings = [one for one in find() if not self.is_allowed(one)]
            are_known = all(known.match(self.options.known, self.where, one) for one in findings)
            if not findings or waited >= (known_seconds if are_known else max(known_seconds, self.options.patience)):
                self.report(findings)
                return findings
            time.sleep(pause := min(2 * pause, 1))

    def picture(self) -> Picture:
        def attempt() -> Picture:
            self.site.disconnect()
            return take_picture(self.site)
        return eventually(attempt, self.options.patience, "the picture")

    def take_first_picture(self) -> None:
        self.expected.accept(self.picture())

    def compare(self) -> None:
        pictures = []

        def differences() -> Iterator[Finding]:
            pictures.append(self.picture())
            return self.expected.differences(pictures[-1])
        self.await_none(differences)
        self.expected.accept(pictures[-1])

    def remains_of(self, values: set[bytes], place: str) -> list[Finding]:
        """Searches all files of the "disk" or the "bucket"."""
        roots = [self.site.bucket] if place == "bucket" else [node.dir for node in self.site.nodes.values()]
        found = collections.defaultdict(set)
        for path in (Path(folder, name) for root in roots for folder, _, names in os.walk(root) for name in names):
            with contextlib.suppress(FileNotFoundError):
                found[path.suffix or path.parent.name] |= values.intersection(VALUE.findall(path.read_bytes()))
        return [Finding("remains", "the %s (%s) has %d values of %s" % (place, files, count, kind))
                for files, remains in found.items() for kind, count in kinds_of(map(bytes.decode, remains))]

    def use(self) -> None:
        """The applications use every part once. The next picture shows whether the filtered topic still fills, for example."""
        apps = self.apps
        self.await_none(lambda: [Finding("refused", "%s takes no record" % topic) for topic in apps.write_everywhere()])
        apps.commit("billing", "plain", "synced")
        for commit in False, True:
            apps.begin_transaction()
            apps.end_transaction(commit)
        self.try_new_topic()
        if QUEUE in self.site.leaders():
            self.report(self.expected.wrong_jobs(apps.finish_jobs()))
            self.expected.jobs |= dict.fromkeys(self.expected.jobs_in(DUE, FALLING_DUE, IN_DOUBT), FINISHED)
            apps.fill_queue()

    def try_new_topic(self) -> None:
        def refusals() -> list[Finding]:
            leader = eventually(lambda: self.site.client(self.site.leaders().get("new", [-1])[0]), PATIENCE_SECONDS)
            error = leader.produce("new", batch([PROBE], keys=[None]))[0]
            return [Finding("refused", "a new topic answers a record without a key with error %d" % error)] if error else []

        assert (result := self.site.client().create_topic("new"))[0] == 0, result
        self.await_none(refusals)
        assert self.site.client().delete_topic("new") == 0

    def await_records(self) -> None:
        """Waits until the broker has delivered and copied the records that were sent."""
        def missing() -> list[Finding]:
            found = read_partitions(self.site)
            return [one for place in (("filtered", 0), ("delivered", 0)) for one in self.expected.changed_records(place, found[place])]
        self.await_none(missing)

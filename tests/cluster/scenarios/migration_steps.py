"""Runs the code blocks of the migration guide on machines that are folders, and checks that a test has each of its procedures."""
import contextlib
import inspect
import os
import re
import shlex
import signal
import subprocess
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path

from tests.clients.install import CACHE, HERE, QUICK_JVM, installed, java, need, tail
from tests.cluster.nodes import free_ports
from tests.harness import manual, penstock
from tests.harness.client import kafka_responds

PAGE, TEST = "broker/docs/operate/migrate.md", "tests/cluster/scenarios/test_migrating.py"
RECIPE = "conf/mirrormaker/README.md"
PATIENCE_SECONDS = 300
MIRROR_LIBS = os.path.join(CACHE, "mirror", "libs")


def sections() -> dict[str, list[manual.Block]]:
    return sections_of(PAGE) | sections_of(RECIPE)


def sections_of(page: str) -> dict[str, list[manual.Block]]:
    """Returns the code blocks of each section that has numbered steps or code, by its heading."""
    text = manual.FENCE.sub(lambda fence: "code" + "\n" * fence[0].count("\n"), manual.read(page))  # a comment in a block is no heading
    blocks = {int(block.where.rsplit(":", 1)[1]): block for block in manual.blocks(page)}
    found, heading = {}, ""
    for number, line in enumerate(text.split("\n"), 1):
        if line.startswith("#"):
            heading = line.lstrip("# ")
        elif number in blocks:
            found.setdefault(heading, []).append(blocks[number])
        elif re.match(r"\d+\. ", line):
            found.setdefault(heading, [])
    return found


def block_names(procedure: Callable) -> list[str]:
    """A procedure has a keyword-only parameter for each code block of its section that is not an output, in the page's order."""
    return inspect.getfullargspec(procedure).kwonlyargs


def untested(procedures: dict[str, Callable]) -> Iterator[str]:
    """Yields what the page and the test's table of procedures do not have in common."""
    found = sections()
    for heading in procedures.keys() - found.keys():
        yield "%s: the page lacks the procedure %r of %s" % (PAGE, heading, TEST)
    for heading, blocks in found.items():
        if heading not in procedures:
            yield "%s: no test runs the procedure %r; add it to PROCEDURES in %s" % (PAGE, heading, TEST)
        elif (count := len(steps_of(blocks, {}))) != len(names := block_names(procedures[heading])):
            yield "%s: %r has %d code blocks, but %s runs these: %s" % (PAGE, heading, count, TEST, ", ".join(names))
        yield from ("%s: the block needs the comment `tested by: %s`" % (block.where, TEST) for block in blocks if block.notes.get("tested by") != TEST)


def install_mirror_maker() -> None:
    need("mvn")
    installed("mirror", ["mirror/pom.xml"], [
        (["rm", "-rf", MIRROR_LIBS], None),
        (["mvn", "-B", "-q", "-f", os.path.join(HERE, "mirror", "pom.xml"), "org.apache.maven.plugins:maven-dependency-plugin:3.11.0:copy-dependencies",
          "-DoutputDirectory=" + MIRROR_LIBS], None)])


def install_programs(folder: Path) -> None:
    """Maven has Kafka's classes but not its scripts. The stop script here signals only the server of its own machine."""
    folder.mkdir(parents=True)
    build = os.path.abspath(penstock.BUILD)
    commands = {"penstock": [build + "/penstock"], "penstockd": [build + "/penstockd", "--set", penstock.FREE_HTTP_PORT],
                "kafka-server-start.sh": java("kafka.Kafka"), "kafka-storage.sh": java("kafka.tools.StorageTool"),
                "connect-mirror-maker.sh": ["java", *QUICK_JVM, "-cp", MIRROR_LIBS + "/*", "org.apache.kafka.connect.mirror.MirrorMaker"]}
    for name, command in commands.items():
        penstock.write_executable(folder / name, '#!/bin/sh\nexec %s "$@"\n' % shlex.join(command))
    penstock.write_executable(folder / "kafka-server-stop.sh", '#!/bin/sh\nkill "$(cat server.pid)"\n')


class Machine:
    """A folder that stands for the root and the working directory of a machine, with its own ports and at most one server."""

    def __init__(self, name: str, cleanup: contextlib.ExitStack) -> None:
        self.folder, self.programs = Path(penstock.TMP, name).absolute(), Path(penstock.TMP, "programs").absolute()
        if not self.programs.exists():
            install_programs(self.programs)
        (self.folder / "srv").mkdir(parents=True)
        self.port, self.sasl_port, self.controller_port = free_ports(3)
        self.log, self.server = self.folder / "server.log", None
        cleanup.callback(self.kill)

    def configure(self, settings: Iterable[str]) -> None:
        (self.folder / "server.properties").write_text("".join(line + "\n" for line in settings))

    def shell(self, text: str, **variables: str) -> dict:
        """Returns the arguments of subprocess.Popen."""
        inherited = {name: value for name, value in os.environ.items() if not name.startswith(("KAFKA_", "XDG_"))}
        inherited["PENSTOCK_BROKER"] = "127.0.0.1:%d" % self.port  # a command without -b must not reach the default address
        return {"args": ["bash", "-e", "-o", "pipefail", "-c", text], "cwd": self.folder, "stdin": subprocess.DEVNULL, "stderr": subprocess.STDOUT,
                "env": dict(inherited, HOME=str(self.folder), PATH="%s:%s" % (self.programs, os.environ["PATH"]), **variables)}

    def run(self, text: str, may_fail: bool = False, **variables: str) -> str:
        with subprocess.Popen(**self.shell(text, **variables), stdout=subprocess.PIPE, text=True, start_new_session=True) as shell:
            try:
                printed = shell.communicate(timeout=PATIENCE_SECONDS)[0]
            except subprocess.TimeoutExpired:
                os.killpg(shell.pid, signal.SIGKILL)
                printed = shell.communicate()[0]
        print("$ %s\n%s" % (text.strip(), printed[-3000:]), flush=True)
        assert may_fail or shell.returncode == 0, "the commands above ended with status %d" % shell.returncode
        return printed

    def launch(self, text: str) -> None:
        """Starts a command that runs until it is stopped."""
        assert self.server is None or self.server.poll() is not None, "the machine's server still runs"
        print("$ %s &" % text.strip(), flush=True)
        with self.log.open("ab") as out:
            self.server = subprocess.Popen(**self.shell("exec " + text), stdout=out)
        (self.folder / "server.pid").write_text(str(self.server.pid))

    def wait_until_serving(self) -> None:
        def responds() -> bool:
            assert self.server.poll() is None, "the server has ended:\n" + tail(self.log, 20)
            return kafka_responds(self.port) and kafka_responds(self.sasl_port)
        penstock.wait_for(responds, "the broker in %s" % self.folder, PATIENCE_SECONDS)

    def wait_until_ended(self) -> int:
        return self.server.wait(PATIENCE_SECONDS)

    def stop(self) -> int:
        self.server.terminate()
        return self.wait_until_ended()

    def kill(self) -> None:
        if self.server:
            self.server.kill()
            self.server.wait()


class Step:
    """A code block of the page. `names` maps the page's example addresses and broker ids to those of the test."""

    def __init__(self, block: manual.Block, names: dict[str, str]) -> None:
        self.block, self.names, self.is_used = block, names, False
        self.outputs: list[Step] = []

    def text_for(self, machine: Machine) -> str:
        self.is_used = True
        text = re.sub("|".join(re.escape(name) + r"\b" for name in self.names), lambda name: self.names[name[0]], self.block.text)
        assert "example.com" not in text, "%s: the test has no server for an address of this block" % self.block.where
        return re.sub(r"(?<![\w.])/(var/lib|srv)/", lambda path: str(machine.folder) + path[0], text)

    def run(self, machine: Machine, may_fail: bool = False, **variables: str) -> str:
        """Unless the commands may fail, they must also print what the page shows."""
        printed = machine.run(self.text_for(machine), may_fail, **variables)
        for output in [] if may_fail else self.outputs:
            manual.check_output(output.block.where, output.text_for(machine), printed)
        return printed

    def launch(self, machine: Machine) -> None:
        machine.launch(self.text_for(machine))

    def save(self, machine: Machine, name: str) -> None:
        (machine.folder / name).write_text(self.text_for(machine))


def steps_of(blocks: list[manual.Block], names: dict[str, str]) -> list[Step]:
    steps = []
    for block in blocks:
        (steps[-1].outputs if "output" in block.notes else steps).append(Step(block, names))
    return steps


def follow(heading: str, procedure: Callable, names: dict[str, str], *arguments: object) -> None:
    """Calls the procedure with the blocks of its section, and fails if it leaves one out."""
    steps = dict(zip(block_names(procedure), steps_of(sections()[heading], names), strict=True))
    procedure(*arguments, **steps)
    unused = [one.block.where for step in steps.values() for one in (step, *step.outputs) if not one.is_used]
    assert not unused, "the test did not run " + ", ".join(unused)

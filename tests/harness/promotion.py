"""Machines for penstock cluster promote and join. A script stands in for systemctl, and the test does what it is asked for."""
import atexit
import os
import re
import shlex
import signal
import socket
import subprocess
from pathlib import Path

from tests.harness.penstock import BUILD, FREE_HTTP_PORT, Broker, reserve_port, wait_for, write_executable

RESERVED: list[socket.socket] = []
SYSTEMCTL = """#!/bin/sh
[ "$1" != show ] || { echo "ExecStart={ path=penstockd ; argv[]=penstockd -c $UNIT_FILE ; }"; exit; }
mkdir "$REQUESTS/$PPID.$1"
while [ -d "$REQUESTS/$PPID.$1" ] && kill -0 $PPID; do sleep 0.02; done
"""


def free_port_range() -> int:
    """Returns the first of three consecutive ports, which stay reserved."""
    while True:
        RESERVED.append(reserve_port())
        port = RESERVED[-1].getsockname()[1]
        try:
            for offset in 1, 2:
                RESERVED.append(socket.socket())
                RESERVED[-1].bind(("127.0.0.1", port + offset))  # without SO_REUSEADDR, so that a reserved port is refused
                RESERVED[-1].setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            return port
        except OSError:
            continue


class Machine(Broker):
    """Has the package's service, which runs penstockd with `file` and `arguments`."""

    def __init__(self, name: str) -> None:
        super().__init__(name)
        self.etc, self.requests = Path(os.path.realpath(self.dir + "-etc")), Path(self.dir + "-requests")
        self.file, self.arguments, self.is_service = self.etc / "penstock.properties", [], True
        self.etc.mkdir()
        self.requests.mkdir()
        write_executable(self.dir + "-bin/systemctl", SYSTEMCTL)
        self.add_settings("listeners=PLAINTEXT://127.0.0.1:0", FREE_HTTP_PORT, "log.dirs=" + self.dir)

    def command(self, port: int = 0) -> list[str]:
        return [os.path.join(BUILD, "penstockd"), "-c", str(self.file), *self.arguments]

    def add_settings(self, *lines: str) -> None:
        with open(self.file, "a") as file:
            file.writelines(line + "\n" for line in lines)

    def join_file(self, node_id: int) -> Path:
        return self.etc / ("node%d.join" % node_id)

    def promote(self, nodes: str, *flags: str) -> "Command":
        return Command(self, "promote", *([] if "-c" in flags else ["-c", str(self.file)]), "--nodes", nodes, *flags)

    def replace(self, node: str, *flags: str) -> "Command":
        return Command(self, "replace", "-c", str(self.file), node, *flags)

    def join(self, file: Path, *flags: str) -> "Command":
        """The machines share one file system, so each names its own paths."""
        return Command(self, "join", "-", "-c", str(self.file), "--set", "log.dirs=" + self.dir, *flags, stdin=file)

    def obey(self, verb: str) -> None:
        is_running = self.process is not None and self.is_alive()
        if verb == "stop" and is_running:
            self.stop()
        elif verb == "start" and not is_running:
            self.launch()


class Command:
    """One run of penstock cluster. Its requests to systemctl are served while the test waits for it."""

    def __init__(self, machine: Machine, *words: str, stdin: Path = Path(os.devnull)) -> None:
        self.machine, self.log, self.verbs = machine, Path(machine.dir + "-command.log"), []
        environment = dict(os.environ, PATH=machine.dir + "-bin:" + os.environ["PATH"], REQUESTS=str(machine.requests),
                           UNIT_FILE=str(machine.file) if machine.is_service else "/another.properties")
        self.log.unlink(missing_ok=True)
        with open(self.log, "w") as log, open(stdin) as source:
            self.process = subprocess.Popen([os.path.join(BUILD, "penstock"), "cluster", *words], stdin=source, stdout=log, stderr=log, env=environment)
        atexit.register(self.process.kill)

    def serve_until(self, pattern: str | None) -> str:
        """Returns the output when it matches or the command has ended. A request that the matching line announces stays open."""
        def poll() -> list[str] | None:
            requests, has_ended = list(self.machine.requests.glob("%d.*" % self.process.pid)), self.process.poll() is not None
            output = self.log.read_text()
            if has_ended or pattern and re.search(pattern, output):
                return [output]
            for request in requests:
                self.verbs.append(request.suffix[1:])
                self.machine.obey(self.verbs[-1])
                request.rmdir()
            return None
        try:
            return wait_for(poll, "%s from %s" % (pattern or "the end", shlex.join(self.process.args)), self.machine.patience)[0]
        except AssertionError as error:
            raise AssertionError("%s\n%s" % (error, self.log.read_text())) from None

    def wait_for(self, pattern: str) -> str:
        output = self.serve_until(pattern)
        assert re.search(pattern, output), output
        return output

    def kill_at(self, pattern: str, number: int = signal.SIGKILL) -> str:
        self.wait_for(pattern)
        self.process.send_signal(number)
        return self.finish(-number)

    def finish(self, code: int = 0) -> str:
        output = self.serve_until(None)
        assert self.process.returncode == code, (self.process.returncode, output)
        return output

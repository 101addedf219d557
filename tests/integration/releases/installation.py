"""The broker and the command line of one release."""
import json
import os
import shlex
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from tests.harness.batches import CONTROL, split_batches
from tests.harness.groups import GroupClient
from tests.harness.penstock import BUILD, TMP, Broker
from tests.harness.releases import PROGRAMS, build_commit
from tests.integration.releases.comparison import THIS_BUILD

PATIENCE = 120  # seconds
TIME = 1700000000000  # of the records that a case prepares
USAGE_ERROR = 2
SETTINGS = ["group.initial.rebalance.delay.ms=0",
            *(topic + ".num.partitions=1" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic"))]


def programs_of(release: str) -> str:
    return os.path.abspath(BUILD) if release == THIS_BUILD else build_commit(release, PROGRAMS)


def home_of(release: str) -> Path:
    """All homes have paths of the same length, so that columns and sizes are equal."""
    home = Path(TMP, release.replace(" ", "-").ljust(len(THIS_BUILD), "-"))
    home.mkdir(exist_ok=True)
    return home


def preloading(release: str, minutes: int) -> dict[str, str]:
    """Compiles preload.c, and returns the variables for a broker whose disk seems to have filled for so many minutes."""
    library = home_of(release) / "preload.so"
    subprocess.run(["cc", "-D_GNU_SOURCE", "-shared", "-fPIC", Path(__file__).with_name("preload.c"), "-ldl", "-o", library], check=True)
    return {"LD_PRELOAD": str(library), "SAMPLED_MINUTES": str(minutes), "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


def parse_output(output: bytes) -> Any:
    """Returns a list of objects if each line is one, and otherwise the bytes."""
    try:
        objects = [json.loads(line) for line in output.splitlines()]
    except ValueError:
        return output
    return objects if output.endswith(b"\n") and all(isinstance(each, dict) for each in objects) else output


class Installation(Broker):
    """A started broker. Shell commands run in `home`, and find the release's programs and that broker by themselves."""

    def __init__(self, release: str, settings: Iterable[str] = (), name: str = "data", environment: dict[str, str] | None = None) -> None:
        self.release, self.home, self.programs = release, home_of(release), programs_of(release)
        super().__init__(str(self.home / name), [*SETTINGS, *settings], environment, http=True)
        self.program = self.programs + "/penstockd"
        self.start()

    @property
    def variables(self) -> dict[str, str]:
        return {name: value for name, value in os.environ.items() if name.endswith("SAN_OPTIONS")} | {
            "PATH": self.programs + ":" + os.environ["PATH"], "HOME": str(self.home), "TZ": "UTC", "PENSTOCK_BROKER": "127.0.0.1:%d" % self.port,
            "REGISTRY": "http://127.0.0.1:%d/registry" % self.http_port}

    def spawn(self, line: str, name: str = "", **streams: Any) -> subprocess.Popen:
        """Runs one command. The line has `name` in $NAME, for a topic and a group of its own."""
        return subprocess.Popen(["sh", "-c", "exec " + line], cwd=self.home, env=self.variables | {"NAME": name},
                                **{"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE} | streams)

    def shell(self, line: str, name: str = "", stdin: bytes = b"") -> dict[str, Any]:
        """Returns the exit status and the output. The wording of errors and hints is free, so they only go to the test's log."""
        process = self.spawn(line, name, stdin=subprocess.PIPE, stderr=subprocess.PIPE)
        output, errors = process.communicate(stdin, PATIENCE)
        if errors:
            print("[%s] %s\n%s" % (self.release, line, errors.decode(errors="replace")), end="", flush=True)
        assert b"Sanitizer" not in errors and b"runtime error" not in errors, line
        for own, general in (self.home, "HOME"), (self.variables["PENSTOCK_BROKER"], "BROKER"), ("127.0.0.1:%d" % self.http_port, "HTTP"):
            output = output.replace(str(own).encode(), general.encode())
        return {"status": process.returncode, "output": parse_output(output) if " -J" in line else output}

    def script(self, lines: str, name: str = "") -> dict[str, Any]:
        """Like `shell`, for several commands."""
        return self.shell("sh -c " + shlex.quote(lines), name)

    def prepare(self, lines: str, name: str = "") -> None:
        """Runs commands that must all succeed."""
        assert self.script("set -e\n" + lines, name)["status"] == 0, (self.release, lines)

    def stored(self, topic: str, partitions: int = 1) -> list[dict]:
        """Reads the topic's records without the release's own client."""
        client, records = self.client(), []
        for partition in range(partitions):
            error, _, data = client.fetch(topic, 0, partition, 16 << 20)
            assert error == 0, (topic, error)
            records += [{"value": one.value, "key": one.key, "headers": one.headers, "partition": partition, "attributes": each.attributes,
                         "time": one.timestamp if one.timestamp < TIME + 60000 else "now"}
                        for each in split_batches(data) if not each.attributes & CONTROL for one in each.records]
        client.close()
        return records

    def committed(self, group: str) -> list[int]:
        """Returns the group's offsets in the order of their partitions."""
        client = GroupClient(self.port)
        client.find_coordinator(group)
        offsets = [offset for _, (offset, _) in sorted(client.committed(group).items())]
        client.close()
        return offsets

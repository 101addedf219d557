"""Reads the command line's table of actions, for the tests that check one rule on all of them."""
import os
import re
import shlex
import subprocess
from pathlib import Path
from typing import NamedTuple

from tests import ROOT
from tests.harness.penstock import BUILD, TMP

PLACE = Path(os.path.realpath(TMP), "place")  # the user's working directory
PLACE.mkdir(exist_ok=True)


class Action(NamedTuple):
    command: str
    verb: str  # empty for a command without verbs, like the example
    effect: str
    example: str

    @property
    def name(self) -> str:
        return (self.command + " " + self.verb).strip()


ROWS = re.findall(r"^(?:ACTION|COMMAND)\((.*)\)$", Path(ROOT, "client/cli/core/actions.def").read_text(), re.M)
ACTIONS = [Action(*re.fullmatch(r'"(\w+)", (?:"([\w-]+)", )?(\w+)(?:, ".+", "(.*)")?', row).groups("")) for row in ROWS]


def penstock(line: str, port: int = 1, status: int | None = 0, stdin: str = "") -> subprocess.CompletedProcess:
    """`port` is that of the default broker. With `status=None`, any exit status is accepted."""
    environment = dict(os.environ, PENSTOCK_BROKER="127.0.0.1:%d" % port, XDG_CONFIG_HOME=str(PLACE / "config"))
    done = subprocess.run([os.path.abspath(os.path.join(BUILD, "penstock")), *shlex.split(line)], cwd=PLACE, env=environment, input=stdin,
                          capture_output=True, text=True, timeout=120)
    assert status in (None, done.returncode), done
    return done

"""Reads known.ini, the list of the faults that the tests of histories are known to find."""
import configparser
import re
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from tests.histories.checks import Finding

LIST = Path(__file__).with_name("known.ini")
KINDS = ("lives", "operations", "simulations")
REQUIRED = {"kind", "fault", "where", "findings", "met_by"}


class Known(NamedTuple):
    name: str
    fault: str
    where: re.Pattern
    findings: list[re.Pattern]
    met_by: str  # the seed, the case or the kinds of steps that must find the fault


def load(kind: str, path: Path = LIST) -> list[Known]:
    """Returns the entries for one kind of test. Raises ValueError if any entry is malformed."""
    parser, entries = configparser.ConfigParser(interpolation=None, delimiters=["="]), {name: [] for name in KINDS}
    parser.read_string(path.read_text(), str(path))
    for name in parser.sections():
        entry = parser[name]
        if set(entry) != REQUIRED or not all(entry.values()) or entry["kind"] not in KINDS:
            raise ValueError("%s: give [%s] the keys %s, and one of the kinds %s" % (path, name, ", ".join(sorted(REQUIRED)), ", ".join(KINDS)))
        findings = [re.compile(line, re.S) for line in entry["findings"].splitlines() if line]
        entries[entry["kind"]].append(Known(name, " ".join(entry["fault"].split()), re.compile(entry["where"]), findings, entry["met_by"]))
    return entries[kind]


def match(entries: Iterable[Known], where: str, finding: Finding | str) -> str | None:
    """Returns the name of the first entry that describes the finding."""
    return next((entry.name for entry in entries
                 if entry.where.fullmatch(where) and any(pattern.fullmatch(str(finding)) for pattern in entry.findings)), None)

"""Runs a broker under callgrind, and reads its counts."""
import re
import subprocess
from pathlib import Path
from typing import NamedTuple

from tests.harness.penstock import TMP, Broker

ALLOCATIONS = re.compile(r"^cfn=(?:malloc|calloc|realloc|aligned_alloc|posix_memalign)\ncalls=(\d+)", re.M)


class Totals(NamedTuple):
    instructions: int
    allocations: int
    system_calls: int


def command(name: str) -> list[str]:
    return ["valgrind", "--tool=callgrind", "--collect-systime=yes", "--compress-strings=no", "--callgrind-out-file=%s/callgrind.%s" % (TMP, name)]


def dump(broker: Broker) -> Path:
    """Returns a file with the counts of all threads since the last call."""
    before = set(Path(TMP).glob("callgrind.*"))
    subprocess.run(["vgdb", "--pid=%d" % broker.process.pid, "dump"], check=True, capture_output=True)
    (new,) = set(Path(TMP).glob("callgrind.*")) - before
    return new


def totals(profile: Path) -> Totals:
    """Valgrind has no vDSO, so each reading of a clock becomes a system call. Those are left out."""
    text = profile.read_text()
    instructions, system_calls = map(int, re.findall(r"^totals: (\d+) (\d+)", text, re.M)[-1])
    clock_readings = re.findall(r"^cfn=_*(?:clock_gettime|gettimeofday|time)(?:_syscall|@\S+)?\ncalls=(\d+)", text, re.M)
    return Totals(instructions, sum(map(int, ALLOCATIONS.findall(text))), system_calls - sum(map(int, clock_readings)))

"""A copy of the source tree in which bugs are planted, built and tested."""
import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

from tests.harness.processes import pidfd_open

ROOT = Path(__file__).resolve().parents[2]
COPIED = ("Makefile", "broker", "client", "common", "conf", "protocol", "tests")
BUILD = "build/release"
PROGRAMS = [BUILD + "/penstockd", BUILD + "/penstockd-faults", BUILD + "/penstock", BUILD + "/store-driver"]
MEMORY_DISK = "/dev/shm"
NOBODY = 65534
BYTES_MAX = 4 << 30  # of one file, and of one process's memory
QUICK_CFLAGS = "-Og -g1 -DXXH_NO_INLINE_HINTS=1 -Wno-maybe-uninitialized -Wno-format-truncation"
# A mutant may connect to the wrong address or signal the wrong process. The shell stays as process 1, which ignores most signals.
ISOLATED = ["tests/isolated", "unshare", "--pid", "--fork", "--mount-proc", "sh", "-c", '"$@"; exit', "-"]
AS_NOBODY = ["setpriv", "--reuid=%d" % NOBODY, "--regid=%d" % NOBODY, "--clear-groups"]


class Outcome(NamedTuple):
    status: int
    output: str
    cpu_seconds: float
    seconds: float
    timed_out: bool


def files_below(root):
    paths = [path for name in COPIED for path in (root / name, *(root / name).rglob("*"))]
    return {str(path.relative_to(root)) for path in paths if not {"__pycache__", "node_modules"} & set(path.parts) and path.is_file()}


def program_of(test):
    return "%s/%s" % (BUILD, test.removesuffix(".c"))


def command_of(test):
    """`test` is the path of a test's source."""
    if test.endswith(".py"):
        return ["python3", test]  # from PATH, because the tests' user may be unable to read our interpreter
    corpus = ["tests/fuzz/corpus/" + Path(test).stem.removeprefix("fuzz_")] if test.startswith("tests/fuzz/") else []
    return [program_of(test), *corpus]


def finish(process, seconds):
    """Waits for the process, and then ends its process group. Returns its CPU seconds, and whether the time ran out."""
    with open(pidfd_open(process.pid)) as ended:
        timed_out = not select.select([ended], [], [], seconds)[0]
    with contextlib.suppress(ProcessLookupError):
        os.killpg(process.pid, signal.SIGKILL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    return usage.ru_utime + usage.ru_stime, timed_out


class Tree:
    def __init__(self, folder):
        self.folder = folder.absolute()

    def update(self, changed):
        """Copies the sources, except that `changed` gives the text of some paths. Files that are up to date keep their times."""
        names = files_below(ROOT)
        for name in files_below(self.folder) - names:
            (self.folder / name).unlink()
        for name in names:
            data, copy = changed[name].encode() if name in changed else (ROOT / name).read_bytes(), self.folder / name
            if not copy.exists() or copy.read_bytes() != data:
                copy.parent.mkdir(parents=True, exist_ok=True)
                copy.write_bytes(data)
                copy.chmod((ROOT / name).stat().st_mode)

    def make(self, *arguments):
        command = [os.environ.get("MAKE", "make"), "-sk", "V=1", "CONFIG=release", "UNITS=no", "BUILD=" + BUILD, "CFLAGS=" + QUICK_CFLAGS, *arguments]
        command += ["CC=ccache cc"] if shutil.which("ccache") and "CC" not in os.environ else []
        command += ["LDFLAGS=-fuse-ld=mold"] if shutil.which("mold") else []
        if subprocess.run(command, cwd=self.folder, close_fds=False).returncode != 0:  # make's job server needs its descriptors
            sys.exit("the copy of the tree in %s does not build" % self.folder)

    def run(self, command, variables, seconds, cpu_seconds=None, in_memory=False):
        """With `cpu_seconds`, which applies to each process, the command also gets limits on space and its own namespaces, and does not run as root."""
        user = AS_NOBODY if cpu_seconds is not None and os.geteuid() == 0 else []
        if cpu_seconds is not None:
            command = [*ISOLATED, *user, "prlimit", "--core=0", "--cpu=%d" % cpu_seconds, "--fsize=%d" % BYTES_MAX, "--data=%d" % BYTES_MAX, *command]
        parent = MEMORY_DISK if in_memory and os.path.isdir(MEMORY_DISK) else None
        with tempfile.TemporaryDirectory(prefix="penstock-mutant-", dir=parent, ignore_cleanup_errors=True) as scratch, \
                tempfile.TemporaryFile(dir=parent) as log:
            if user:
                os.chown(scratch, NOBODY, NOBODY)
                variables = dict(variables, HOME=scratch)
            environment = dict(os.environ, PENSTOCK_BUILD=str(self.folder / BUILD), PENSTOCK_TMP=scratch, TMPDIR=scratch,
                               PYTHONPATH=str(self.folder), PENSTOCK_EARLIER_RELEASES="no", **variables)  # the copy has no Git history
            started = time.monotonic()
            process = subprocess.Popen(command, cwd=self.folder, env=environment, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                       start_new_session=True)
            used, timed_out = finish(process, seconds)
            log.seek(max(0, log.seek(0, os.SEEK_END) - (1 << 20)))
            return Outcome(process.returncode, log.read().decode(errors="replace"), used, time.monotonic() - started, timed_out)

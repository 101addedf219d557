"""Reads the state of a running process, whose threads may end at any moment."""
import contextlib
import ctypes
import os
from pathlib import Path

SYS_PIDFD_OPEN = 434


def pidfd_open(pid: int) -> int:
    """Does what os.pidfd_open does, which a Python that was built with old kernel headers lacks."""
    descriptor = ctypes.CDLL(None, use_errno=True).syscall(SYS_PIDFD_OPEN, pid, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor


def thread_files(pid: int, name: str) -> dict[int, str]:
    """Returns that file of /proc for each thread id. A thread that ends meanwhile is left out."""
    found = {}
    for thread in os.listdir("/proc/%d/task" % pid):
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            found[int(thread)] = Path("/proc/%d/task" % pid, thread, name).read_text().strip()
    return found


def is_suspended(pid: int) -> bool:
    """After SIGSTOP, each thread still finishes its system call."""
    return all(stat.rpartition(")")[2].split()[0] in "TZX" for stat in thread_files(pid, "stat").values())

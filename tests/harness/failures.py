"""Finds the crashes and sanitizer reports of a test's programs, even if the test has not noticed them."""
import re
import signal
import subprocess
import sys
from pathlib import Path

CRASH_SIGNALS = {signal.SIGSEGV, signal.SIGBUS, signal.SIGABRT, signal.SIGILL, signal.SIGFPE, signal.SIGTRAP, signal.SIGSYS}
# The first two are the lines of report_crashes() and of bug_stop().
CRASH = re.compile(r"^crash: .*|^penstock bug: .*|.*(ERROR|WARNING|SUMMARY): \w+Sanitizer.*|^\S+: runtime error: .*", re.M)
# cmocka and the shells report a crash in these words. They are also ordinary text, so they count only after a failure.
CRASH_IN_WORDS = re.compile(r"Test failed with exception: |Segmentation fault|Bus error|Illegal instruction|Floating point exception|\bAborted\b")


def report_crashes():
    """Makes this process print a line for each child that has crashed. A test would otherwise show only a closed connection.

    A test that makes a child crash on purpose sets `may_crash` on its Popen object."""
    class ExitStatus:
        def __set__(self, process, status):
            number = status and (-status if status < 0 else status - 128)  # a shell adds 128 to the signal of its command
            if number in CRASH_SIGNALS and not getattr(process, "may_crash", False):
                print("\ncrash: %s ended with %s" % (process.args, signal.Signals(number).name), file=sys.stderr, flush=True)
            vars(process)["returncode"] = status

    subprocess.Popen.returncode = ExitStatus()


def find_crash(output, scratch):
    """Returns the first sign of a crash or of a sanitizer's report, in a test's output or in the logs of its daemons."""
    logs = [log for pattern in ("*.log", "*/log.[0-9]*") for log in Path(scratch).glob(pattern) if log.is_file()]
    texts = [output, *(log.read_text(errors="replace") for log in logs)]
    suspects = (text for text in texts if any(word in text for word in ("crash: ", "penstock bug: ", "Sanitizer", "runtime error: ")))
    return next((found[0] for found in map(CRASH.search, suspects) if found), None)


def may_have_crashed(status, output):
    """`status` is a failed test's exit status, or a text for a failure that the runner has found. A test that it had to kill could not report a crash."""
    return isinstance(status, str) or status < 0 or bool(CRASH_IN_WORDS.search(output))

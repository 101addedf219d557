"""Decides which failures of a test can never count as chance. tests/run gives the others a second try if it is asked to."""
import re
import signal
import subprocess
import sys
from fnmatch import fnmatch
from pathlib import Path

CRASH_SIGNALS = {signal.SIGSEGV, signal.SIGBUS, signal.SIGABRT, signal.SIGILL, signal.SIGFPE, signal.SIGTRAP, signal.SIGSYS}
# The first two are the lines of report_crashes() and of bug_stop().
CRASH = re.compile(r"^crash: .*|^penstock bug: .*|.*(ERROR|WARNING|SUMMARY): \w+Sanitizer.*|^\S+: runtime error: .*", re.M)
# cmocka and the shells report a crash in these words. They are also ordinary text, so they count only after a failure.
CRASH_IN_WORDS = re.compile(r"Test failed with exception: |Segmentation fault|Bus error|Illegal instruction|Floating point exception|\bAborted\b")
# These tests exist to find lost records or open access, so any failure of theirs is such a finding.
RECORD_TESTS = """*/log/* */partition/* *kill* *crash* *power_loss *_stop *_stops *_restarts *_disk *_disks */test_reserve *damage *losses *lost_*
    */test_changed_bits *io_errors *syncs *synced* *moved_records */test_recover */test_set_aside *_repairs */test_short_logs */test_backup *restore*
    *undelete* */test_deleted_topics *_faults */test_old_* *format_* *kafka_data *model *histories *exactly_once *transactions *switch* *compaction
    */test_share_state */test_offsets *dead_letters */test_real_source *_storage""".split()
ACCESS_TESTS = """security/* */acl/* */sasl/* */auth/* */security/* *access *permissions *_auth *security *ownership *logins *_sessions
    */test_open_listeners""".split()
# In any other test, the failed check decides. These words appear where a test reads records, or expects a refusal.
FINDING = re.compile(r"read_all|read_committed|records|values|consume|batches|assert_exact|\blost|missing|acknowledged|violation|"
                     r"AUTHORIZ|AUTHENTIC|DENIED|\b40[13]\b")
FINDING_OF_HISTORIES = re.compile(r"^VIOLATION: .*|^    after \S+: (?!stuck: ).*", re.M)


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


def failed_checks(output):
    """Returns Python's tracebacks with their messages, and the lines of C at which cmocka's checks have failed."""
    tracebacks = re.sub(r'(?m)^  File ".*', "", output.partition("Traceback (most recent call last):")[2])
    tracebacks = re.sub(r"(?m)^    run\(.*", "", tracebacks)
    places = re.findall(r"^\[   LINE   \] --- (tests/\S+?):(\d+)", output, re.M)
    return "\n".join([tracebacks, *(line for path, number in places for line in Path(path).read_text().splitlines()[int(number) - 1:int(number)])])


def reason_against_retry(name, status, output):
    """Returns why this failure always counts, or None.

    `status` is the exit status, or a text for a failure that the runner has found. A test that it had to kill could not report a crash."""
    if isinstance(status, str):
        return status
    if status < 0 or CRASH_IN_WORDS.search(output):
        return "a program has crashed"
    if name.startswith(("sim/", "fuzz_")):
        return "its input is the same each time"
    if any(fnmatch(name.split()[0], pattern) for pattern in RECORD_TESTS + ACCESS_TESTS):
        return "the test guards records or access"
    if FINDING_OF_HISTORIES.search(output) or FINDING.search(failed_checks(output)):
        return "the failed check is about records or access"
    return None

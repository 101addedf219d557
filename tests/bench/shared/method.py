"""The method that all comparisons share: what counts as CPU time, when Kafka is warm, and how alternating passes are recorded."""
import glob, os, re, subprocess, sys, time

from tests.bench.shared.brokers import Clock, Unavailable
from tests.bench.shared.tables import median, number, spread
from tests.clients import install
from tests.harness.client import Closed

APPEND_WRITE = "penstock.log.append.mode=write"
AGREEMENT = 1.1
WARM_UP_PASSES_MAX = 15
# Unbound workers write pages back and convert extents; the high-priority ones complete block requests.
WRITEBACK_THREADS = re.compile(r"kworker/u|kworker/\d+:\d+H|jbd2/|xfsaild/")
EVENT_LOOPS = re.compile(r"loop-")


class Failed(Exception):
    """A client failed to run its load."""


LOAD_ERRORS = (Failed, Unavailable, Closed, OSError, AssertionError, ValueError, LookupError, subprocess.SubprocessError, install.Failure)


def thread_seconds(folders, names):
    """Returns the CPU time of each thread whose name matches, keyed by its folder in /proc."""
    found = {}
    for folder in glob.glob(folders):
        try:
            with open(folder + "/comm", errors="replace") as name, open(folder + "/schedstat") as times:
                if names.match(name.read()):
                    found[folder] = int(times.read().split()[0]) / 1e9
        except OSError:
            continue  # the thread has exited
    return found


def writeback_seconds():
    """Returns an empty result in a container, which cannot see the kernel's threads."""
    return thread_seconds("/proc/[0-9]*", WRITEBACK_THREADS)


def event_loop_seconds(brokers):
    """Returns 0 for Kafka, whose threads have other names."""
    return sum(sum(thread_seconds("/proc/%d/task/*" % broker.process.pid, EVENT_LOOPS).values()) for broker in brokers)


class Meter:
    """The CPU time of some brokers, and of the kernel's writeback on their behalf.  Start it after a sync."""

    def __init__(self, *brokers):
        self.brokers, self.before, self.loops_before = brokers, writeback_seconds(), event_loop_seconds(brokers)
        self.clocks = [Clock(broker.process.pid) for broker in brokers]

    def stop(self, scale):
        """Syncs what the load has left dirty.  Returns seconds times `scale`."""
        began = time.thread_time()
        os.sync()
        writeback = time.thread_time() - began
        process = sum(clock.seconds() for clock in self.clocks)
        writeback += sum(max(seconds - self.before.get(pid, 0), 0) for pid, seconds in writeback_seconds().items())
        return {"process": process * scale, "writeback": writeback * scale, "total": (process + writeback) * scale,
                "event loop": (event_loop_seconds(self.brokers) - self.loops_before) * scale}


def add_arguments(parser, root, passes, kafka=True):
    parser.add_argument("--build", default=os.path.join(root, "build/release"), help="an optimised build")
    parser.add_argument("--quick", action="store_true", help="a smoke test: tiny loads, one pass, no machine setting changed")
    parser.add_argument("--record", action="store_true", help="rewrite the tables in the READMEs, after every pass")
    if kafka:
        parser.add_argument("--no-kafka", action="store_true")
    parser.add_argument("--passes", type=int, default=passes, help="the maximum number of passes (default %(default)s)")
    parser.add_argument("--minutes", type=float, default=float("inf"), help="start no pass that would end later than this")


class Series:
    """The passes of one run.  A load is a function that returns {row: {figure: value}}; a failed load loses only its own rows."""

    def __init__(self, quick=False, passes=1, minutes=float("inf")):
        self.quick, self.passes_max = quick, 1 if quick else passes
        self.began, self.seconds = time.monotonic(), minutes * 60
        self.results, self.notes, self.failures, self.passes, self.cold_rows = {}, [], 0, 0, set()

    def attempt(self, what, action, *arguments):
        """Runs the action.  If it fails, adds a note and returns None."""
        try:
            return action(*arguments)
        except LOAD_ERRORS as why:
            self.failures += 1
            self.notes.append("Failed: %s: %s." % (what, " ".join(str(why).split())[-200:] or type(why).__name__))
            self.say(self.notes[-1])
            return None

    def say(self, text):
        print("# %3d s: %s" % (time.monotonic() - self.began, text), file=sys.stderr, flush=True)

    def run(self, label, who, name, load):
        rows = self.attempt("%s, %s" % (who, name), load) or {}
        for row, figures in rows.items():
            self.say("%s, %s, %s: %s" % (label, row, who, ", ".join("%s %s" % (key, number(value)) for key, value in figures.items())))
        return rows

    def warm_up(self, loads, after_pass=lambda: None, passes_max=WARM_UP_PASSES_MAX):
        """Repeats each of Kafka's loads ({name: function}) until two passes in a row have agreed in the first figure of each of its rows.
        The run's time limit does not cut this short."""
        last, cold, passes = {}, dict(loads), 0
        while cold and passes < (2 if self.quick else passes_max):
            passes += 1
            for name, load in list(cold.items()):
                costs = {row: next(iter(figures.values())) for row, figures in self.run("warm-up %d" % passes, "kafka", name, load).items()}
                for row, cost in costs.items():
                    if row not in last:
                        self.cold_rows.add(row)
                    elif max(cost, last[row]) <= AGREEMENT * min(cost, last[row]):
                        self.cold_rows.discard(row)
                if not self.cold_rows & costs.keys():  # or the load has failed, which has a note of its own
                    del cold[name]
                last.update(costs)
            self.attempt("cleaning up", after_pass)
        if cold:
            self.notes.append("In %d warm-up passes Kafka never agreed with its previous pass within 10 %% for: %s."
                              % (passes, "; ".join(sorted(self.cold_rows))))
        elif loads and not self.failures:
            self.notes.append("Kafka agreed with its previous pass within 10 %% in every load after at most %d warm-up passes." % passes)

    def turns(self):
        """Yields pass numbers while there is time for another pass."""
        taken = 0
        while self.passes < self.passes_max and (self.passes == 0 or time.monotonic() + taken < self.began + self.seconds):
            began = time.monotonic()
            self.passes += 1
            yield self.passes
            taken = time.monotonic() - began

    def in_order(self, brokers):
        """Rotates the brokers, so that none always runs first."""
        first = self.passes % len(brokers)
        return brokers[first:] + brokers[:first]

    def keep(self, who, rows, repeat=0):
        for row, figures in rows.items():
            self.results.setdefault((row, who), {})[self.passes, repeat] = figures

    def measure(self, who, name, load, repeat=0):
        """`repeat` distinguishes several measurements of a load within one pass."""
        self.keep(who, self.run("pass %d" % self.passes, who, name, load), repeat)

    def values(self, row, who, key):
        return [figures[key] for figures in self.results.get((row, who), {}).values() if key in figures]

    def ratios(self, row, who, other, key):
        """Returns one ratio per pass, because within a pass both brokers ran under the same conditions."""
        ours, theirs = (self.results.get((row, name), {}) for name in (who, other))
        return [ours[n][key] / theirs[n][key] for n in ours if key in ours[n] and theirs.get(n, {}).get(key)]

    def cost(self, row, who):
        """Returns the table cell "process + writeback"."""
        parts = [median(self.values(row, who, "process")), median(self.values(row, who, "writeback"), 2)]
        return " + ".join(part for part in parts if part)

    def ratio(self, row, other, key):
        """Returns the table cell for the ratio of Penstock to `other`."""
        return spread(self.ratios(row, "Penstock", other, key), 2)

    def describe(self, conditions, left_out=()):
        """`left_out` names the brokers that the table does not show."""
        notes = [note for note in dict.fromkeys(self.notes) if not any(note.startswith("Failed: %s, " % name) for name in left_out)]
        if not writeback_seconds():
            notes.append("The kernel's threads were not visible, so writeback is incomplete.")
        if self.quick:
            notes.append("This was a smoke test: the figures are meaningless.")
        return " ".join(["%s; %d pass%s by turns in %d s." % (conditions.describe(), self.passes, "es" * (self.passes != 1),
                                                             time.monotonic() - self.began), *notes])

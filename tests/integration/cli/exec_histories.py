"""Runs --exec with random job lengths, failures, members and restarts of the broker in $PENSTOCK_BROKER.

The seed chooses the jobs and the disturbances. The timing is the machine's, so each check holds for every interleaving."""
import collections, fcntl, json, os, pathlib, random, shlex, signal, subprocess, time

from tests.harness.penstock import TMP, wait_for
from tests.integration.cli.pipelines import ASSIGNORS, command, penstock

SECONDS = 180
TURN_JOBS = 8
# A long job lasts until the test has made its next disturbance. A flaky one fails at its first run.
JOB = """read -r number seconds kind
note() { echo "$1 $WORKER $PENSTOCK_RECORD_KEY $number" >> runs; }
note began
sleep $seconds
if [ $kind = long ]; then flock -s gate.$((number / %d)) true; fi
if [ $kind = flaky ] && mkdir failed.$number; then note failed; exit 1; fi
note succeeded""" % TURN_JOBS


class History:
    """`kind` is one of ASSIGNORS, "share" or "queue". Without `restart`, nothing happens that could excuse a repeat."""

    def __init__(self, seed, kind, restart=None):
        self.name = "%s-%d-%s" % (kind, seed, "rough" if restart else "calm")
        self.random, self.kind, self.restart = random.Random(self.name), kind, restart
        self.folder = pathlib.Path(TMP, self.name)
        self.folder.mkdir()
        (self.folder / "runs").touch()
        self.workers, self.slots, self.active, self.sent = [], [], [], 0
        if kind == "queue":
            penstock("queues create %s -p 2 --ordered --backoff 1ms --max-attempts 10" % self.name)
            self.line = "queues receive " + self.name
            return
        penstock("topics create %s -p 2" % self.name)
        if kind == "share":
            penstock("configs set -G %s share.auto.offset.reset=earliest share.delivery.count.limit=10" % self.name)
            self.line = "consume --share {0} {0}".format(self.name)
        else:
            self.line = "consume -G {0} {0} -o beginning {1}".format(self.name, ASSIGNORS[kind])

    def runs(self):
        return [(event, worker, key, int(number)) for event, worker, key, number in map(str.split, (self.folder / "runs").read_text().split("\n")[:-1])]

    def numbers(self, wanted):
        return {number for event, _, _, number in self.runs() if event == wanted}

    def join(self):
        with open(self.folder / "errors", "a") as errors:
            self.slots.append(self.random.choice((1, 3, 4)))
            line = "%s -j %d -D '\\n' --exec %s" % (self.line, self.slots[-1], shlex.quote(JOB))
            self.workers.append(subprocess.Popen(command(line), cwd=self.folder, stderr=errors, env={**os.environ, "WORKER": str(len(self.workers))}))
        self.active.append(self.workers[-1])

    def replace(self):
        self.active.pop(self.random.randrange(len(self.active))).terminate()
        self.join()

    def wait(self, condition, what):
        """A failure ends a member of a consumer group, so this starts another, as a service manager would."""
        def check():
            for worker in [it for it in self.active if it.poll() is not None]:
                assert self.restart and worker.returncode == 1, (self.folder / "errors").read_text()
                self.active.remove(worker)
                self.join()
            return condition()
        wait_for(check, "%s in %s" % (what, self.folder), SECONDS)

    def send(self, count):
        """Returns the number of the long job."""
        choices = random.Random("%s %d" % (self.name, self.sent))
        long, lines = self.sent + choices.randrange(count), ""
        for number in range(self.sent, self.sent + count):
            kind = "long" if number == long else "flaky" if self.restart and choices.random() < 0.12 else "plain"
            lines += "%s:%d %.3f %s\n" % (choices.choice("abcde"), number, choices.expovariate(30), kind)
        penstock("produce -q -K : -t " + self.name, lines.encode())
        self.sent += count
        return long

    def disturb(self, turn, disturbance):
        with open(self.folder / ("gate.%d" % turn), "w") as gate:
            fcntl.flock(gate, fcntl.LOCK_EX)
            long = self.send(TURN_JOBS)
            self.wait(lambda: long in self.numbers("began"), "the long job")
            disturbance()
            time.sleep(self.random.random() / 2)  # varies how much the workers have noticed when the job ends
        self.wait(lambda: len(self.numbers("succeeded")) == self.sent, "all jobs")

    def check(self):
        running, successes, finished = set(), collections.Counter(), collections.defaultdict(list)
        runs = self.runs()
        for event, worker, key, number in runs:
            where = self.folder, worker, key, number
            if event == "began":
                is_ordered = self.kind == "queue" or self.slots[int(worker)] == 1
                assert (worker, key, number) not in running, ("a worker runs a job beside itself", where)
                # A restart ends a queue's locks, so another worker may finish the job that still runs here.
                may_overlap = self.slots[int(worker)] > 1 and (self.kind != "queue" or self.restart)
                assert may_overlap or all(it[:2] != (worker, key) for it in running), ("a worker runs two jobs of one key", where)
                assert not successes[worker, number], ("a worker repeats its own success", where)
                earlier = {n for _, _, k, n in runs if k == key and n < number}
                assert self.kind == "share" or not is_ordered or earlier <= set(finished[key]), ("a job is out of its key's order", where)
                running.add((worker, key, number))
            else:
                assert (worker, key, number) in running, where
                running.remove((worker, key, number))
            if event == "succeeded":
                successes[worker, number] += 1
                finished[key].append(number)
        assert not running and (self.restart or len(successes) == self.sent), self.folder
        print("%s: %d jobs, %d successes, %d workers" % (self.name, self.sent, len(successes), len(self.workers)), flush=True)

    def is_finished(self):
        done = subprocess.run(command("groups describe -J " + self.name), capture_output=True, timeout=SECONDS)
        rows = [json.loads(line) for line in done.stdout.splitlines()]
        (self.folder / "progress").write_bytes(done.stdout)
        return sum(row["end"] or 0 for row in rows if row["lag"] == 0) == self.sent

    def run(self, rounds=1):
        plan = [self.join, self.replace, self.restart or self.replace] * rounds
        self.random.shuffle(plan)
        try:
            self.join()
            for turn, disturbance in enumerate(plan):
                self.disturb(turn, disturbance)
            self.wait(self.is_finished, "the group's progress")
            for worker in self.active:
                worker.terminate()
            for worker in self.workers:
                assert worker.wait(SECONDS) in (0, 1, -signal.SIGTERM), self.folder
        finally:
            for worker in self.workers:
                worker.kill()
        self.check()

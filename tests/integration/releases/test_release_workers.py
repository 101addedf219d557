"""The same workers, queues and filtered topics with the previous release and this build: what the commands get, and what becomes of the records."""
from tests.harness.admin import create
from tests.harness.batches import Sent, batch, batch_of
from tests.harness.penstock import wait_for
from tests.harness.queue_client import create_queue
from tests.harness.relaying import read_until
from tests.harness.releases import needs_earlier_release
from tests.harness.schemas import Schemas, avro_record
from tests.harness.transactions import Producer
from tests.integration.releases.comparison import compare, observe
from tests.integration.releases.installation import PATIENCE, TIME, Installation

BINARY, FIELDS, AVRO, KEY = b"\1\2\0\xff", b"8=FIX.4.4\x0135=D\x01", b"\0\0\0\0\1\x0e", b"1234"
SCRIPTS = {"lines": 'while read -r job; do printf "<%s>" "$job"; done',
           "store": "cat\ncat /dev/null | while read -r site; do :; done",  # its loop does not read the record
           "choose": "case $PENSTOCK_RECORD_OFFSET in 1) ./missing;; *) cat;; esac"}


def handled(output):
    return {"status": 0, "output": output, "committed": [1]}


# The name, the value of the topic's only record, the arguments of consume -G, and the right result.
GROUPS = [
    ("text", b"a", "-D '' --exec cat", handled(b"a")),
    ("no form of the input", b"a", "--exec cat", {"status": 2, "output": b"", "committed": []}),
    ("a loop and -f", b"a", "-f %s --exec ./lines", {"status": 2, "output": b"", "committed": []}),
    ("a loop and -f with a newline", b"a", r"-f '%s\n' --exec ./lines", handled(b"<a>")),
    ("binary", BINARY, "-D '' --exec cat", handled(BINARY)),
    ("binary beside a loop", BINARY, "-D '' --exec ./store", handled(BINARY)),
    ("binary as a line", BINARY, r"-D '\n' --exec ./store", handled(BINARY + b"\n")),
    ("exact text beside a loop", b"a", "-D '' --exec ./store", handled(b"a")),
    ("a loop", b"a", r"-D '\n' --exec ./lines", handled(b"<a>")),
    ("a loop and Latin-1", b"caf\xe9", r"-D '\n' --exec ./lines", handled(b"<caf\xe9>")),
    ("a loop and control codes", FIELDS, r"-D '\n' --exec ./lines", handled(b"<%s>" % FIELDS)),
    ("a loop and a NUL byte", b"a\0", r"-D '\n' --exec ./lines", handled(b"<a>")),
    ("a quiet worker with -D", b"a", "-q -D '' --exec cat 2>&1", handled(b"a")),
    ("a loop and Avro", AVRO, r"-s value=avro -r $REGISTRY -D '\n' --exec ./lines", handled(b'<{"id":7}>')),
    ("a loop, -f and -D", b"a", r"-f %s -D '\n' --exec ./lines", {"status": 2, "output": b"", "committed": []}),
    ("a text key beside Avro", AVRO, "-s avro -r $REGISTRY -D '' --exec cat", handled(b'{"id":7}')),
    ("a decoded key", b"a", "-s key=int32 -K : -D '' --exec cat", None),
    ("the variable of a decoded key", b"a", "-s key=int32 -D '' --exec 'echo $PENSTOCK_RECORD_KEY'", None),
    ("the sizes of decoded parts", AVRO, "-s key=int32 -s value=avro -r $REGISTRY -f '%K %S %R %s{hex}' -D '' --exec cat", None),
    ("a wrong URL", AVRO, "-s value=avro -r ${REGISTRY%/*} --commit-unread", {"status": 1, "output": b"", "committed": [0]}),
    ("a fallback", b"a", "-D '' --exec 'missing || cat'", handled(b"a")),
    ("a builtin", b"a", "-D '' --exec 'cd / && cat'", handled(b"a")),
    ("an assignment", b"a", "-D '' --exec 'PATH=.:/usr/bin:/bin store'", handled(b"a")),
    ("a missing program in a pipeline", b"a", "-D '' --exec 'missing | cat'", {"status": 1, "committed": []}),
    ("records as scripts", b"echo ran", "-D '' --exec sh", handled(b"ran\n")),
    ("a word after an interpreter", b"echo ran", "-D '' --exec sh worker", {"status": 2, "output": b"", "committed": []}),
]
# The name, shell lines for a queue with two attempts and the jobs a, b and c, and the right result.
QUEUES = [
    ("a tool is missing for one job", "penstock queues receive $NAME -c 3 -D '' --exec ./choose", {"status": 1, "output": b"ac"}),
    ("a missing handler", "penstock queues receive $NAME -c 1 -D '' --exec ./missing; attempts 3", {"output": b"111"}),
    ("a failed output", "penstock queues receive $NAME -c 3 > /dev/full; attempts 3", {"output": b"111"}),
    ("one job of three", "penstock queues receive $NAME -c 1; attempts 2", {"output": b"a\n11"}),
    ("a job stops its worker", "penstock queues receive $NAME -D '' --exec 'kill $PPID; cat' | head -c 1", {"output": b"a"}),
    ("a job stops its worker before the end", "penstock queues receive $NAME -c 4 -D '' --exec 'kill $PPID; cat' > /dev/null; echo $?",
     {"output": b"0\n"}),
    ("a signal without an end", "penstock queues receive $NAME -D '' --exec 'kill $PPID; cat' > /dev/null; echo $?", {"output": b"0\n"}),
    ("a job has a time limit", "penstock queues receive $NAME -c 3 -D '' --exec 'timeout 0.1 sleep 60; cat'", {"status": 0, "output": b"abc"}),
    ("a quiet worker", "penstock queues receive $NAME -q -e -D '' --exec true 2>&1 | wc -l", {"output": b"0\n"}),
    ("a new share group", "penstock consume --share $NAME-new $NAME -e --ack accept", {"status": 0, "output": b""}),
    ("a new share group from an hour ago", "penstock configs set -q -G $NAME-new share.auto.offset.reset=by_duration:PT1H; "
     "penstock consume --share $NAME-new $NAME -e --ack accept", {"status": 0, "output": b"a\nb\nc\n"}),
    ("deleted jobs", "penstock records delete $NAME -p 0 -o 2 -q; penstock queues receive $NAME -c 1", {"status": 0}),
    ("a preview", "penstock queues send $NAME --dry-run -k k x y -J", None),
    ("a preview of a delayed job", "penstock queues send $NAME x --dry-run --id one --delay 1h -J", {"status": 0}),
    ("a preview of too large a job", "head -c 3000000 /dev/zero | penstock queues send $NAME --dry-run > /dev/null", {"status": 1}),
]
ATTEMPTS = "attempts() { penstock queues receive $NAME -c $1 --timeout 1m -D '' --exec 'printf $PENSTOCK_RECORD_ATTEMPT'; }\n"
# The right results of the cases that the functions below yield.
RIGHT = {
    "a killed worker": {"ready": 0, "delayed": 1, "dead": 0},
    "a crashing job with 2 attempts": {"runs": 2, "finished": 0},
    "a crashing job with 3 attempts": {"runs": 3, "finished": 1},
    "locks that expire": {"attempts": [1, 2], "dead": 1},
    "many missing schemas": {"status": 1, "output": b'{"id":7}'},
    **{"a broker's %s %s" % (ending, case): result for ending in ("stop", "kill") for case, result in (
        ("in the only attempt", {"output": b""}), ("in a first attempt", {"output": b"2"}), ("beside an HTTP worker", {"accept": 200}))},
    "a preview of a reader in a transaction": {"output": b"would consume as open: 3 records\n"},
    "a record arrives after its time to live": {"values": [b"last"], "is a loss": False},
    "the link of a stopped topic": {"has a problem": True},
    "examined records are deleted": {"values": [b"last"], "is a loss": False},
    "records are deleted during a stop": {"values": [b"last"], "is a loss": True},
}


def run_group(site, name, value, arguments):
    create(site.client(), name)
    assert site.client().produce(name, batch_of([Sent(value, [], KEY)]))[0] == 0
    return site.shell("penstock consume -G $NAME $NAME -o beginning -e " + arguments, name) | {"committed": site.committed(name)}


def run_queue(site, name, lines):
    site.prepare("penstock queues create $NAME -p 1 --max-attempts 2 --backoff 5s; penstock queues send $NAME a b c", name)
    return site.script(ATTEMPTS + lines, name)


def counts_at_rest(site, name, total):
    """Waits until none of the queue's unfinished jobs is running."""
    def read():
        status = site.get("/queues/" + name)["status"]
        counts = {state: status[state] for state in ("ready", "delayed", "dead")}
        return None not in counts.values() and sum(counts.values()) == total and counts

    return wait_for(read, "the jobs of " + name, PATIENCE)


def busy_worker(site, name):
    """Returns a worker whose command has started."""
    worker = site.spawn("penstock queues receive $NAME --timeout 2m -D '' --exec 'echo; exec sleep 600'", name)
    assert worker.stdout.readline() == b"\n"
    return worker


def run_crashing_job(site, attempts):
    """The worker answers for none of the jobs that it gets together with the bad one."""
    def work():
        jobs = queue.receive(wait_ms=200)
        runs.extend(bodies := [job["body"] for job in jobs])
        if bodies == ["good"]:
            queue.settle("accept", jobs)
            finished.extend(jobs)
        return len(finished) + len(site.stored(queue.topic + ".dead")) == 2

    queue, runs, finished = create_queue(site, "crash-%d" % attempts, max_attempts=attempts, lock_ms=3000, backoff_ms=[0]), [], []
    queue.put({"body": "bad"}, {"body": "good"})
    wait_for(work, "the end of both jobs", PATIENCE)
    return {"runs": runs.count("bad"), "finished": len(finished)}


def kill(worker):
    worker.kill()
    worker.wait()


def crashes(site):
    create_queue(site, "killed", backoff_ms=[3600000]).put({"body": "a"})
    kill(busy_worker(site, "killed"))
    yield "a killed worker", counts_at_rest(site, "killed", 1)
    for attempts in 2, 3:
        yield "a crashing job with %d attempts" % attempts, run_crashing_job(site, attempts)
    queue = create_queue(site, "silent", max_attempts=2, lock_ms=1000, backoff_ms=[100])
    queue.put({"body": "a"})
    yield "locks that expire", {"attempts": [job["attempt"] for job in queue.take(2)]} | counts_at_rest(site, "silent", 1)


def restarts(site):
    for ending, end in ("stop", site.stop), ("kill", site.kill):
        workers = {}
        for attempts in 1, 5:
            name = "%s-%d" % (ending, attempts)
            create_queue(site, name, max_attempts=attempts, lock_ms=300000, backoff_ms=[3600000]).put({"body": "a"})
            workers[name] = busy_worker(site, name)
        queue = create_queue(site, ending + "-http", max_attempts=1, lock_ms=300000)
        queue.put({"body": "a"})
        jobs = queue.take(1)
        end()
        for worker in workers.values():
            kill(worker)
        site.start()
        for name, which in zip(workers, ("the only", "a first"), strict=True):
            yield "a broker's %s in %s attempt" % (ending, which), site.shell(
                "penstock queues receive $NAME -e --timeout 1m -D '' --exec 'printf $PENSTOCK_RECORD_ATTEMPT'", name)
        yield "a broker's %s beside an HTTP worker" % ending, {"accept": queue.send("accept", jobs)[0]}


def missing_schemas(site):
    create_queue(site, "unknown", max_attempts=1)
    assert site.client().produce("unknown", batch([b"\0\0\0\1%c\x0e" % number for number in range(20)] + [AVRO]))[0] == 0
    yield "many missing schemas", site.shell("penstock consume --share unknown unknown -e -s value=avro -r $REGISTRY -D '' --exec cat")


def commands(site):
    site.prepare("penstock topics create open -c retention.ms=-1; seq 3 | penstock produce -t open")
    assert Producer(site.client(), "open", timeout_ms=900000).send("open", [b"a", b"b"])[0] == 0
    for case, line in (("a reader", "consume -G open open -o beginning"), ("an uncommitted reader", "consume -G open open -o beginning --uncommitted"),
                       ("a deletion", "topics delete open")):
        yield "a preview of %s in a transaction" % case, site.shell("penstock %s --dry-run" % line)
    yield "a default that a topic overrides", site.shell("penstock cluster defaults log.retention.ms=999999999 --execute -J")


def filtered_topics(site):
    def outcome(name):
        site.prepare("echo last | penstock produce -t $NAME -H tag=a", name)
        values = [one.value for one in read_until(site.client(), name + "-a", b"last")]
        return {"values": values, "is a loss": name + "-a" in str(site.shell("penstock cluster losses")["output"])}

    for name in "examined", "stopped", "late":
        site.prepare("""penstock topics create $NAME -c penstock.ttl.ms=3600000
                        penstock topics create $NAME-a -c penstock.copy.of=$NAME -c penstock.copy.filter=tag:a -c max.message.bytes=1000
                        test $NAME = late || echo withheld | penstock produce -t $NAME -H tag=b""", name)
        wait_for(lambda name=name: (site.get("/topics/%s-a" % name)["copy"] or {}).get("lag") == 0, "the copying", PATIENCE)
    assert site.client().produce("late", batch_of([Sent(b"old", [("tag", b"a")])], timestamp=TIME))[0] == 0
    yield "a record arrives after its time to live", outcome("late")
    site.prepare("printf %2000s | penstock produce -t stopped -H tag=a")
    wait_for(lambda: site.get("/topics/stopped-a")["copy"]["problem"], "the stop", PATIENCE)
    yield "the link of a stopped topic", {"has a problem": bool(site.shell("penstock topics describe stopped-a -J")["output"][0]["links"][0]["problem"])}
    site.prepare("penstock records delete stopped -p 0 -o 2; penstock records delete examined -p 0 -o 1")
    site.stop()
    site.start()
    yield "examined records are deleted", outcome("examined")
    yield "records are deleted during a stop", outcome("stopped")


def run_cases(release):
    site, results = Installation(release), {}
    Schemas(site).register("avro-value", avro_record("Bill", "id"))
    create(site.client(), "worker")
    for name, text in SCRIPTS.items():
        site.prepare("cat > %s <<'END'\n#!/bin/sh\n%s\nEND\nchmod +x %s" % (name, text, name))
    for run, cases in (run_group, GROUPS), (run_queue, QUEUES):
        for name, *arguments, _ in cases:
            results[name] = run(site, "case-%d" % len(results), *arguments)
    for cases in crashes, missing_schemas, restarts, commands, filtered_topics:
        results |= {case: {"status": 0} | result for case, result in cases(site)}
    site.stop()
    return results


@needs_earlier_release
def the_workers_agree():
    right = RIGHT | {case[0]: case[-1] for case in GROUPS + QUEUES if case[-1]}
    compare("workers", observe(run_cases), right)


the_workers_agree()

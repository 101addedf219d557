"""The same --exec workers and queue commands with earlier releases and this build: what the commands get, and what becomes of the jobs."""
from tests.harness.admin import create
from tests.harness.batches import Sent, batch_of
from tests.harness.releases import needs_earlier_release
from tests.harness.schemas import Schemas, avro_record
from tests.integration.releases.comparison import RELEASES_SINCE_0_6, compare, observe
from tests.integration.releases.installation import Installation, without_later_flags

BINARY, FIELDS, AVRO, KEY = b"\1\2\0\xff", b"8=FIX.4.4\x0135=D\x01", b"\0\0\0\0\1\x0e", b"1234"
SCRIPTS = {"lines": 'while read -r job; do printf "<%s>" "$job"; done',
           "store": "cat\ncat /dev/null | while read -r site; do :; done",  # its loop does not read the record
           "choose": "case $PENSTOCK_RECORD_OFFSET in 1) ./missing;; *) cat;; esac"}


def handled(output):
    return {"status": 0, "output": output, "committed": [1]}


# The name, the value of the topic's only record, the arguments of consume -G, and the right result.
GROUPS = [
    ("text", b"a", "--exec cat", handled(b"a")),
    ("binary", BINARY, "--exec cat", handled(BINARY)),
    ("binary beside a loop", BINARY, "--exec ./store", handled(BINARY)),
    ("binary as a line", BINARY, r"-D '\n' --exec ./store", handled(BINARY + b"\n")),
    ("exact text beside a loop", b"a", "-D '' --exec ./store", handled(b"a")),
    ("a loop", b"a", "--exec ./lines", handled(b"<a>")),
    ("a loop and Latin-1", b"caf\xe9", "--exec ./lines", handled(b"<caf\xe9>")),
    ("a loop and control codes", FIELDS, "--exec ./lines", handled(b"<%s>" % FIELDS)),
    ("a loop and Avro", AVRO, "-s value=avro -r $REGISTRY --exec ./lines", handled(b'<{"id":7}>')),
    ("a loop, -f and -D", b"a", r"-f %s -D '\n' --exec ./lines", handled(b"<a>")),
    ("a text key beside Avro", AVRO, "-s avro -r $REGISTRY --exec cat", handled(b'{"id":7}')),
    ("a decoded key", b"a", "-s key=int32 -K : --exec cat", None),
    ("the variable of a decoded key", b"a", "-s key=int32 --exec 'echo $PENSTOCK_RECORD_KEY'", None),
    ("the sizes of decoded parts", AVRO, "-s key=int32 -s value=avro -r $REGISTRY -f '%K %S %R %s{hex}' --exec cat", None),
    ("a wrong URL", AVRO, "-s value=avro -r ${REGISTRY%/*}", {"status": 1, "output": b"", "committed": [0]}),
    ("a fallback", b"a", "--exec 'missing || cat'", handled(b"a")),
    ("a builtin", b"a", "--exec 'cd / && cat'", handled(b"a")),
    ("an assignment", b"a", "-D '' --exec 'PATH=.:/usr/bin:/bin store'", handled(b"a")),
    ("a missing program in a pipeline", b"a", "--exec 'missing | cat'", {"status": 1, "committed": []}),
    ("records as scripts", b"echo ran", "--exec sh", handled(b"ran\n")),
    ("a word after an interpreter", b"echo ran", "--exec sh worker", {"status": 2, "output": b"", "committed": []}),
]
# The name, shell lines for a queue with two attempts and the jobs a, b and c, and the right result.
QUEUES = [
    ("a tool is missing for one job", "penstock queues receive $NAME -c 3 --exec ./choose", {"status": 1, "output": b"ac"}),
    ("a missing handler", "penstock queues receive $NAME -c 1 --exec ./missing; attempts 3", {"output": b"111"}),
    ("a failed output", "penstock queues receive $NAME -c 3 > /dev/full; attempts 3", {"output": b"111"}),
    ("one job of three", "penstock queues receive $NAME -c 1; attempts 2", {"output": b"a\n11"}),
    ("a job stops its worker", "penstock queues receive $NAME --exec 'kill $PPID; cat' | head -c 1", {"output": b"a"}),
    ("a preview", "penstock queues send $NAME --dry-run -k k x y -J", None),
    ("a preview of a delayed job", "penstock queues send $NAME x --dry-run --id one --delay 1h -J", {"status": 0}),
    ("a preview of too large a job", "head -c 3000000 /dev/zero | penstock queues send $NAME --dry-run > /dev/null", {"status": 1}),
]
ATTEMPTS = "attempts() { penstock queues receive $NAME -c $1 --timeout 1m --exec 'printf $PENSTOCK_RECORD_ATTEMPT'; }\n"


def run_group(site, name, value, arguments):
    create(site.client(), name)
    assert site.client().produce(name, batch_of([Sent(value, [], KEY)]))[0] == 0
    return site.shell("penstock consume -G $NAME $NAME -o beginning -e " + arguments, name) | {"committed": site.committed(name)}


def run_queue(site, name, lines):
    site.prepare("penstock queues create $NAME -p 1 --max-attempts 2 --backoff 5s; penstock queues send $NAME a b c", name)
    return site.script(ATTEMPTS + lines, name)


def run_cases(release):
    site, results = Installation(release), {}
    Schemas(site).register("avro-value", avro_record("Bill", "id"))
    create(site.client(), "worker")
    for name, text in SCRIPTS.items():
        site.prepare("cat > %s <<'END'\n#!/bin/sh\n%s\nEND\nchmod +x %s" % (name, text, name))
    for run, cases in (run_group, GROUPS), (run_queue, QUEUES):
        for name, *arguments, _ in cases:
            results[name] = run(site, "case-%d" % len(results), *arguments)
    site.stop()
    return results


@needs_earlier_release
def the_workers_agree():
    compare("workers", without_later_flags(observe(run_cases, RELEASES_SINCE_0_6)), {case[0]: case[-1] for case in GROUPS + QUEUES if case[-1]})


the_workers_agree()

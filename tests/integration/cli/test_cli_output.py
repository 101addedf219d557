"""What scripts rely on: the fields and types every command prints with -J, and the exit codes.

Fields may be added, but none may be removed or change its type."""
import json, os, subprocess

from tests.harness.penstock import BUILD, Broker, run, wait_for

PROGRAM = os.path.join(BUILD, "penstock")
SECONDS = 120
broker = Broker("output", ["group.initial.rebalance.delay.ms=0"]).keep_port().start()
os.environ["PENSTOCK_BROKER"] = "127.0.0.1:%d" % broker.port


def penstock(*arguments, data=b"", status=0, **options):
    result = subprocess.run([PROGRAM, *arguments], input=data, capture_output=True, timeout=SECONDS, **options)
    assert result.returncode == status, (arguments, result.returncode, result.stdout[-1000:], result.stderr[-1000:])
    return result.stdout


def shape(value):
    """{"a": [1]} as {"a": ["int"]}; a list of several items counts as one with the shape of the first."""
    if isinstance(value, dict):
        return {name: shape(inner) for name, inner in value.items()}
    if isinstance(value, list):
        return [shape(value[0])] if value else []
    return type(value).__name__


def holds(promised, found):
    """Returns whether every expected field is present; "int|NoneType" accepts either type."""
    if isinstance(promised, dict):
        return isinstance(found, dict) and all(name in found and holds(inner, found[name]) for name, inner in promised.items())
    if isinstance(promised, list):
        return isinstance(found, list) and (not promised or not found or holds(promised[0], found[0]))
    return found in promised.split("|")


def check(promised, *arguments, **options):
    """Every line is an object with these fields."""
    lines = penstock(*arguments, "-J", **options).splitlines()
    assert lines, arguments
    for line in lines:
        found = shape(json.loads(line))
        assert holds(promised, found), "%s: promised %s, found %s" % (" ".join(arguments), promised, found)
    return [json.loads(line) for line in lines]


DONE = {"outcome": "str"}
MEASURED = {"test": "str", "records": "int", "failed": "int", "seconds": "float", "records_per_s": "int", "mb_per_s": "float",
            "client_cpu_s": "float"}
LATENCY = {"latency_ms": {"mean": "float", "p50": "float", "p95": "float", "p99": "float", "p99.9": "float", "max": "float"}}
BATCH = {"baseOffset": "int", "lastOffset": "int", "records": "int", "position": "int", "size": "int", "baseTimestamp": "int",
         "maxTimestamp": "int", "compression": "str", "leaderEpoch": "int", "producerId": "int", "producerEpoch": "int",
         "baseSequence": "int", "appendTime": "bool", "transactional": "bool", "control": "bool", "crc": "int"}


def topics_and_records():
    assert check({"topic": "str", **DONE}, "topics", "create", "orders", "-p", "2")[0] == {"topic": "orders", "outcome": "created"}
    check({"topic": "str", **DONE, "partitions_before": "int", "partitions": "int"}, "topics", "partitions", "orders", "3")
    check({"topic": "str", "partitions": "int", "internal": "bool"}, "topics", "list")
    check({"topic": "str", "internal": "bool", "partitions": [{"partition": "int", "leader": "int", "epoch": "int",
                                                                "replicas": ["int"], "isr": ["int"], "error": "str"}]},
          "topics", "describe", "orders")
    penstock("produce", "-t", "orders", "-p", "0", "-K", ":", "-H", "a=1", data=b"key:value\n")
    check({"topic": "str", "partition": "int", "offset": "int", "tstype": "str", "ts": "int", "headers": ["str"], "key": "str",
           "payload": "str"}, "consume", "orders", "-o", "beginning", "-e")
    check({"topic": "str", "partition": "int", "start": "int", "end": "int"}, "offsets", "orders")
    check({"topic": "str", "partition": "int", "offset": "int", "timestamp": "int"}, "offsets", "orders", "--time", "latest")
    check({"name": "str", "value": "str|NoneType", "source": "str", "read_only": "bool", "sensitive": "bool"},
          "configs", "describe", "-t", "orders", "-a")
    check({"topic": "str", **DONE}, "configs", "set", "-t", "orders", "retention.ms=7200000")
    check({"broker": "str", **DONE}, "configs", "set", "-n", "1", "log.retention.ms=7200000", "--validate-only")


def groups():
    member = subprocess.Popen([PROGRAM, "consume", "--commit-unread", "-G", "readers", "-o", "beginning", "orders"], stdout=subprocess.PIPE)
    try:
        assert member.stdout.readline() == b"value\n"
        check({"group": "str", "state": "str", "type": "str", "protocol": "str"}, "groups", "list")
        check({"group": "str", "member": "str", "instance": "str|NoneType", "client": "str", "host": "str",
               "partitions": [{"topic": "str", "partition": "int"}]}, "groups", "members", "readers")
        row = {"group": "str", "state": "str", "topic": "str", "partition": "int", "committed": "int|NoneType",
               "end": "int|NoneType", "lag": "int|NoneType", "member": "str|NoneType"}
        check({**row, "member": "str", "client": "str", "host": "str"}, "groups", "describe", "readers")
        member.terminate()
        assert member.wait(SECONDS) == 0
        check({**row, "committed": "int", "lag": "int", "member": "NoneType"}, "groups", "describe", "readers")
    finally:
        member.kill()
        member.wait()
        member.stdout.close()
    check({"group": "str", "topic": "str", "partition": "int", "offset": "int"},
          "groups", "reset-offsets", "readers", "-t", "orders", "--to-earliest")
    check({"group": "str", "topic": "str", "partition": "int", **DONE}, "groups", "delete-offsets", "readers", "-t", "orders:0")
    check({"group": "str", **DONE}, "groups", "delete", "readers")


def the_cluster_and_its_speed():
    check({"address": "str", "round_trip_ms": "float"}, "cluster", "ping")
    check({"broker": "int", "host": "str", "port": "int"}, "cluster", "describe")
    check({"key": "int", "name": "str", "min": "int", "max": "int"}, "cluster", "api-versions")
    penstock("topics", "create", "speed")
    check({**MEASURED, **LATENCY}, "perf", "produce", "-t", "speed", "-c", "50")
    check(MEASURED, "perf", "consume", "-t", "speed")
    check({**MEASURED, **LATENCY}, "perf", "latency", "-t", "speed", "-c", "50")


def files():
    check({"topic": "str", "bytes": "int", "partitions": "int", "mapped": "int"}, "du")
    check({"partition": "str", "bytes": "int", "partitions": "int"}, "du", "-p", "-d", broker.dir)
    segment = os.path.join(broker.dir, "orders-0", "0" * 20 + ".log")
    lines = [json.loads(line) for line in penstock("dump", "-r", "-J", segment).splitlines()]
    record = {"offset": "int", "timestamp": "int", "key": "str", "value": "str", "headers": {"a": "str"}}
    for promised, line in zip([{"file": "str", "size": "int"}, BATCH, record], lines, strict=True):
        assert holds(promised, shape(line)), line
    check({"files": "int", "bytes": "int", "problems": "int"}, "dump", "--verify", os.path.dirname(segment))
    check({"topic": "str", "partition": "int", "start": "int"}, "records", "delete", "orders", "-p", "0", "-o", "all")
    check({"topic": "str", **DONE}, "topics", "delete", "speed")
    broker.stop()
    check({"partition": "str", "outcome": "str", "cutBytes": "int", "actions": [], "reason": "str|NoneType"},
          "recover", "--dry-run", broker.dir)
    broker.start()


def exit_codes():
    wait_for(lambda: subprocess.run([PROGRAM, "cluster", "ping", "-q"]).returncode == 0, "the broker", SECONDS)
    away = ["-b", "127.0.0.1:1", "-X", "request.timeout.ms=100"]
    for arguments in (["topics", "list"], ["topics", "describe"], ["topics", "create", "x"], ["groups", "list"], ["offsets", "x"],
                      ["configs", "describe", "-t", "x"], ["records", "delete", "x", "-p", "0", "-o", "all"],
                      ["perf", "consume", "-t", "x"], ["consume", "x"], ["produce", "-t", "x"], ["du"], ["cluster", "ping"]):
        penstock(*arguments, *away, status=1)  # no broker
        penstock(*arguments, "--no-such-option", status=2)
        penstock(*arguments, "-h")
    for arguments in (["topics", "describe"], ["topics", "delete"], ["offsets"], ["du"]):  # a partial failure
        assert b"orders" in penstock(*arguments, "orders", "missing", status=1), arguments
        if arguments[-1] == "delete":
            penstock("topics", "create", "orders")
    penstock(status=2)
    penstock("--help")
    penstock("--version")


def output_that_is_lost_is_a_failure():
    penstock("produce", "-t", "orders", data=b"x\n")
    with open("/dev/full", "wb") as full:
        for arguments in (["--help"], ["topics", "--help"], ["topics", "list"], ["offsets", "orders"], ["cluster", "describe"],
                          ["configs", "describe", "-t", "orders", "-a"], ["consume", "orders", "-o", "beginning", "-e"],
                          ["consume", "-G", "full", "orders", "-o", "beginning", "-e"], ["du"], ["dump", broker.dir],
                          ["perf", "consume", "-t", "orders"]):
            result = subprocess.run([PROGRAM, *arguments], stdout=full, stderr=subprocess.PIPE, timeout=SECONDS)
            assert result.returncode == 1 and result.stderr.count(b"No space left") == 1, (arguments, result)


try:
    run(topics_and_records, groups, the_cluster_and_its_speed, files, exit_codes, output_that_is_lost_is_a_failure)
    broker.stop()
finally:
    broker.kill()

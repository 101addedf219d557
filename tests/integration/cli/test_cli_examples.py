"""Runs every example in the help texts, which the manual pages quote, and checks its effect."""
import json, os, re, signal, socket, subprocess
from pathlib import Path

from tests import ROOT
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker

SECONDS = 120
PLACE = os.path.join(TMP, "place")  # the user's working directory
broker = Broker("examples", ["group.initial.rebalance.delay.ms=0", "super.users=User:ANONYMOUS",
                             "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"], http=True).start()
ADDRESS = "127.0.0.1:%d" % broker.port
REGISTRY = socket.socket()  # refuses connections; no record here names a schema
REGISTRY.bind(("127.0.0.1", 0))
ENVIRONMENT = dict(os.environ, PENSTOCK_BROKER=ADDRESS, XDG_CONFIG_HOME=os.path.abspath(os.path.join(TMP, "config")),
                   PATH=PLACE + ":" + os.environ["PATH"])


def shell(line):
    return subprocess.Popen(["bash", "-ec", "set -o pipefail; " + line], cwd=PLACE, env=ENVIRONMENT, start_new_session=True,
                            stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def output(line):
    process = shell(line)
    out, errors = process.communicate(timeout=SECONDS)
    assert process.returncode == 0, "%s\nended with %d: %s%s" % (line, process.returncode, out[-1000:], errors[-1000:])
    return out.decode(errors="replace")


def here(line):
    """Adapts an example to the test's broker and directory, and reduces its data."""
    line = line.replace("127.0.0.1:9092", ADDRESS).replace("/var/lib/penstock", broker.dir)
    line = line.replace("127.0.0.1:8081", "127.0.0.1:%d" % REGISTRY.getsockname()[1])
    line = line.replace("127.0.0.1:9644", "127.0.0.1:%d" % broker.http_port)
    line = line.replace("drain 4 --undo", "drain 1 --undo")  # the broker must be online
    line = line.replace(" -e -D '' --exec ", " -e -c 50 -D '' --exec ")
    own = "http://127.0.0.1:%d/registry" % broker.http_port
    if " -r " not in line:  # only a broker on the default port has a default registry
        line = line.replace("value=avro", "value=avro -r " + own)
    if "penstock schemas " in line:
        line = line.replace("https://registry.example.com", own) + " -r " + own
    return re.sub(r" -c \d{4,}", " -c 50", line)


def examples(text):
    found = [here(line.strip()) for line in text.split("Examples:\n")[1].splitlines() if line.startswith("  ")]
    assert found, text
    return found


def try_reader(line):
    """A consumer without -e prints until it is signalled, and so does --watch."""
    printed = Path(PLACE, "printed")  # a file stands in for the terminal, because a group does not commit into a pipe
    printed.write_bytes(b"")
    process = shell("exec >> printed; exec " + line)
    try:
        def prints():
            assert process.poll() is None, (line, process.stderr.read())
            output("echo more | penstock produce -t orders")
            return printed.stat().st_size > 0
        assert wait_for(prints, line, SECONDS)
        process.send_signal(signal.SIGINT)
        decodes = "=avro" in line or "--proto" in line  # these records are text, which the decoders report
        assert process.wait(SECONDS) == (-signal.SIGINT if "--watch" in line else decodes), line
    finally:
        process.kill()
        process.wait()
        process.stdout.close()
        process.stderr.close()


def prepare():
    """Creates what the examples assume to exist."""
    os.mkdir(PLACE)
    for program in "penstock", "penstockd":
        os.symlink(os.path.abspath(os.path.join(BUILD, program)), os.path.join(PLACE, program))
    os.symlink("/bin/true", os.path.join(PLACE, "systemctl"))
    files = {"users.txt": "ann:1\nbob:2\n", "stock.txt": "nails\nscrews\n", "picture.jpg": "\0\1\n\2",
             "shop.proto": 'syntax = "proto3"; message Order { int64 id = 1; }'}
    for name, text in files.items():
        with open(os.path.join(PLACE, name), "w") as f:
            f.write(text)


def first_steps():
    assert "hello" in [output(line).strip() for line in examples(output("penstock --help"))]


def topics():
    output("penstock topics delete orders")
    for line in examples(output("penstock topics --help")):
        output(line)
    output("penstock topics create payments bench; seq 1200 | penstock produce -t orders -p 0")
    output("penstock topics create orders.later -c penstock.deliver.to=orders")
    bill = json.dumps({"schema": '{"type":"record","name":"Bill","fields":[{"name":"id","type":"long"}]}'}).encode()
    assert broker.send("/registry/subjects/bills-value/versions", "POST", {"Content-Type": "application/json"}, body=bill).status == 200


def everything_with_a_broker():
    commands = re.findall(r"^  ([a-z]+) ", output("penstock help all").split("Commands:")[1].split("\n\n")[0], re.M)
    assert len(commands) > 10
    for command in commands:
        if command in ("topics", "recover", "restore", "undelete", "bucket", "mirror"):  # mirror/test_status.py runs the last
            continue
        for line in examples(output("penstock %s --help" % command)):
            if "cluster promote" in line:
                continue  # the broker must not run
            if "dump --export" in line:
                continue  # test_set_aside has such a folder
            if re.search(r"penstock consume (?!.* -e\b)| --watch\b", line):
                try_reader(line)
            else:
                output(line)


def recovery_without_a_broker():
    broker.stop()
    output("cp -a %s data-backup" % broker.dir)
    for line in examples(output("penstock recover --help")):
        output(line.replace("/srv/backup/penstock", "data-backup"))
    for line in examples(output("penstock cluster --help")):
        if "promote -n" in line:  # test_promote_files.py has the example with -c
            output(line)


def a_bucket_without_a_broker():
    source = BackedUpBroker("backed-up", [*FREQUENT, "penstock.cluster.id=shop"]).start()
    source.stop()
    (discarded,) = source.heads()
    source.lose_disk()
    source.start().create_tiered("orders")
    names = {"/mnt/backup": source.bucket, "/srv/": "restored-", "-2h": source.wait_for_round(), "5f0c2a9e41d7b863-12": discarded,
             "undelete": "undelete -b 127.0.0.1:%d" % source.port, "/etc/penstock/penstock.properties": "backed-up.properties",
             broker.dir: "restored-by-settings"}
    output("echo penstock.tier.url=file://%s > backed-up.properties" % source.bucket)
    assert source.client().delete_topic("orders") == 0
    lines = [line for command in ("undelete", "restore", "bucket") for line in examples(output("penstock %s --help" % command))]
    for line in sorted(lines, key=lambda line: "forget" not in line):
        source.wait_for_round()
        output(re.sub("|".join(names), lambda match: names[match[0]], line))
    source.stop()


def the_daemons_examples():
    """These examples would run forever, so only their settings are checked."""
    with open(os.path.join(ROOT, "conf/man/penstockd.8")) as f:
        manual = re.findall(r"^\.Dl (penstockd .*)", f.read(), re.M)
    assert manual
    for line in manual + examples(output("penstockd --help")):
        line = here(line).replace("/etc/penstock/penstock.properties", os.path.join(ROOT, "conf/penstock.properties"))
        output(line + " --check-config" + ("" if "log.dirs" in line else " --set log.dirs=" + broker.dir))


try:
    run(prepare, first_steps, topics, everything_with_a_broker, recovery_without_a_broker, a_bucket_without_a_broker, the_daemons_examples)
finally:
    broker.kill()

#!/usr/bin/env -S PYTHONPATH=. python3
"""Runs the example of every action that changes something with --dry-run, and checks that nothing changes.

On a running broker, the trace must show no request that writes, and the logs of the metadata and the schemas must stay the same.
On a stopped broker, every file of the data directory, the bucket and the working directory must stay the same."""
import json
import re
import shutil
from pathlib import Path

from tests.harness.http_api import AUTHORIZER
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker
from tests.harness.transactions import Producer
from tests.integration.cli.actions import ACTIONS, PLACE, penstock

READING = r"Describe.*|.*Describe|List.*|ApiVersions|Metadata|FindCoordinator|Fetch|OffsetFetch|OffsetForLeaderEpoch"
# These can be mere checks: apply probes with a DeleteTopics that names no topic. A real change shows in the metadata log.
VALIDATING = r"CreateTopics|CreatePartitions|IncrementalAlterConfigs|AlterClientQuotas|UpdateFeatures|DeleteTopics"
# What the dry run of an action's example prints, if it counts something.
COUNTS = {"topics delete": "orders: 30 records", "records delete": "orders: 10 records", "queues purge": "mail: 3 jobs", "queues delete": "mail: 4 jobs",
          "queues discard": "mail: 1 job", "queues redrive": "would send 1", "queues send": "mail: 1 job", "queues receive": "mail: 1 record",
          "bucket erase": "up to 3 records", "queues cancel": "1 record", "scheduled cancel": "1 record", "perf produce": "1000 records",
          "schemas delete": "1 version"}
ONLINE = {"produce fresh -l three.txt -X transactional.id=import": "fresh: 3 records",
          "consume -G billing orders -D '' --exec 'touch ran'": "billing: 25 records",
          "consume -G new orders -o beginning": "new: 30 records", "consume --share mail mail": "mail: 2 records",
          "consume -G new stock -o beginning": "new: 0 records", "consume -G new stock -o beginning --uncommitted": "new: 1 record",
          "redrive mail.dead mail": "would send 1",
          "consume orders -o stored -X group.id=billing": "25 records", "groups delete-offsets mail -t mail": "would delete",
          "topics delete mail.dead": "part of the queue mail",
          "apply empty.yaml --delete topics --execute": "orders with 30 records", "undelete file:///mnt/backup visits": "visits",
          "users create bob --client-files bob": "would write bob/bob.properties", "schemas compatibility counts-value --set default": "would",
          "configs set -t tiered remote.storage.enable=false remote.log.delete.on.disable=true": "up to 3 records"}
OFFLINE = {"restore file:///mnt/backup restored": "would restore", "recover /var/lib/penstock": "",
           "recover --set-aside /var/lib/penstock/orders-0": "would",
           "recover --discard STRAY": "30 records", "recover --adopt STRAY --accept-loss": "would adopt",
           "recover --move-metadata empty /var/lib/penstock": "would move", "users delete alice --data /var/lib/penstock": "would delete",
           "users create bob --data new/data --password-file password.txt": "would create",
           "certs tls --user admin --host localhost --data /var/lib/penstock": "would create the user",
           "certs tls --user admin --nodes 127.0.0.1,127.0.0.2,127.0.0.3": "would write tls/node3.pem"}
STOPPED = {"bucket erase", "cluster promote", "cluster recover-quorum", "cluster join", "cluster replace"}
# A single node refuses these, so here they only show that they take the flag. test_cli_move_refusals.py has a cluster for the moves,
# and test_promote_files.py has the files for join and replace.
NEED_A_CLUSTER = {"cluster add-voter", "cluster remove-voter", "cluster recover-quorum", "cluster join", "partitions replicate",
                  "partitions move", "cluster replace"}

broker = BackedUpBroker("previewed", [*FREQUENT, AUTHORIZER, "super.users=User:ANONYMOUS", "group.initial.rebalance.delay.ms=0",
                                      "penstock.cluster.id=shop"], http=True)
STRAY = broker.dir + "/orders-0.%s-stray" % ("0" * 32)
names = {"/var/lib/penstock": broker.dir, "/mnt/backup": broker.bucket, "STRAY": STRAY, "kafka-4:9093": "127.0.0.1:1",
         "/etc/penstock": str(PLACE), "kafka-4": "127.0.0.4", "kafka-1,kafka-2,kafka-3": "127.0.0.1,127.0.0.2,127.0.0.3"}
unchecked = {action.name: action for action in ACTIONS if action.effect != "NO_CHANGE"}


def command(line: str, node=broker, **more):
    if line.startswith("schemas"):
        line += " -r https://registry.example.com"
    return penstock(re.sub("|".join(names), lambda match: names[match[0]], line), node.port, **more)


def files(*folders) -> dict[Path, bytes | None]:
    return {path: path.read_bytes() if path.is_file() else None for folder in folders for path in Path(folder).rglob("*")}


def state_of(node) -> dict:
    if not node.is_alive():
        return files(PLACE, node.dir, node.bucket)
    paths = sorted(path for name in ("__cluster_metadata", "_schemas") for path in Path(node.dir).glob(name + "-0/*.log"))
    logs = {path: path.read_bytes().rstrip(b"\0") for path in paths}
    if node is not broker:  # a mirror writes metadata by itself, so only the topic's latest stage counts
        return {"stage": re.findall(rb"(promoting:|promoted:|)shop/", b"".join(logs.values()))[-1]}
    return files(PLACE) | logs


def changes_of(line: str, node=broker, status: int = 0) -> tuple[list, str]:
    """Returns the changed files and the writing requests, and the command's output."""
    before = state_of(node)
    done = command(line + (" -vv" if node.is_alive() else ""), node, status=status)
    after = state_of(node)
    writes = [api for api in re.findall(r": (\w+) v\d+: sent", done.stderr) if not re.fullmatch(READING + "|" + VALIDATING, api)]
    return writes + [path for path in before | after if before.get(path, 0) != after.get(path, 0)], done.stdout + done.stderr


def check_dry_run(line: str, expected: str = "", **more) -> None:
    changes, output = changes_of(line + " --dry-run", **more)
    assert not changes and expected in output, (line, output)
    unchecked.pop(line.split()[0], None)


def check_example(name: str, **more) -> None:
    check_dry_run(name + " " + unchecked.pop(name).example, COUNTS.get(name, ""), status=int(name in NEED_A_CLUSTER), **more)


def a_discarded_disk_stays_in_the_bucket() -> None:
    broker.start().stop()
    (names["5f0c2a9e41d7b863-12"],) = broker.heads()
    broker.lose_disk()
    broker.start().stop()
    check_example("bucket forget")
    assert changes_of("bucket forget file:///mnt/backup 5f0c2a9e41d7b863-12 --execute")[0]


def prepare() -> None:
    broker.start()
    names["https://registry.example.com"] = "http://127.0.0.1:%d/registry" % broker.http_port
    (PLACE / "empty").mkdir()
    for name, text in {"three.txt": "a\nb\nc\n", "thirty.txt": "x\n" * 30, "password.txt": "correct horse\n", "int.avsc": '"int"', "count.avsc": '"long"',
                       "empty.yaml": "topics: []"}.items():
        (PLACE / name).write_text(text)
    for line in ("topics create orders -p 2 -c retention.ms=30d", "topics create stock visits", "topics create tiered -c remote.storage.enable=true",
                 "produce tiered -l three.txt", "produce visits -l three.txt", "produce orders -p 0 -l thirty.txt",
                 "groups reset-offsets billing -t orders --to-offset 5 --execute", "topics create orders.later -c penstock.deliver.to=orders",
                 "produce orders.later three.txt --delay 1d -H penstock-id=order-17", "queues create mail", "queues send mail bad",
                 "queues receive mail -c 1 --ack reject", "queues send mail a b", "queues send mail c --id remind-ann --delay 1d",
                 "schemas register counts-value int.avsc", "schemas compatibility counts-value --set BACKWARD",
                 "users create alice --password-file password.txt",
                 "acls allow alice read topic orders", "quotas set -u alice consumer_byte_rate=5000000"):
        command(line)
    assert Producer(broker.client(), "import", timeout_ms=900_000).send("stock", [b"open"])[0] == 0
    wait_for(lambda: command("queues list").stdout.splitlines()[1].split()[1:5] == ["2", "0", "1", "1"] and
             "2 records" in command("queues receive mail --dry-run").stdout, "the dead letter", 60)
    broker.wait_for_round()
    command("topics delete visits")
    broker.wait_for_round()


def the_other_actions_refuse_the_flag() -> None:
    """A profile must not be deleted by a command that seems to be a dry run."""
    for action in ACTIONS:
        if action.effect == "NO_CHANGE":
            assert "--dry-run does not apply" in command("%s %s --dry-run" % (action.name, action.example), status=2).stderr


def a_running_broker_stays_the_same() -> None:
    for name, action in list(unchecked.items()):
        if action.verb and name not in STOPPED and action.command != "mirror":
            check_example(name)
    for line, expected in ONLINE.items():
        check_dry_run(line, expected)
    preview = json.loads(command("-J --dry-run topics delete orders").stdout)
    assert preview == {"topic": "orders", "outcome": "would delete", "records": 30, "dry_run": True}
    for flags in "--validate-only", "--dry-run --execute", "--execute --dry-run":
        assert not changes_of("topics delete orders " + flags)[0] and not changes_of("transactions abort import " + flags)[0]


def a_dry_run_fails_like_the_real_one() -> None:
    for line in ("topics delete nothing", "records delete orders -p 0 -o 31", "groups delete nobody", "queues purge nothing",
                 "queues delete nothing", "queues cancel mail nothing", "users delete nobody", "acls delete nobody", "schemas delete nothing",
                 "produce orders -p 2 three.txt", "produce orders thirty.txt -X max.request.size=100",
                 "queues send mail -X max.request.size=100 " + "x" * 100,
                 "schemas compatibility --set SOME", "topics create orders", "users delete alice --data /var/lib/penstock"):
        command(line + " --dry-run", status=1)
        command(line, status=1)


def a_mirror_stays_the_same() -> None:
    target = Target(broker, topics="orders", settings=["offsets.topic.num.partitions=1"], properties=("metadata.max.age.ms=200",)).start()
    try:
        await_copy(broker, target, "orders")
        wait_for(lambda: "orders" in command("groups describe billing", target, status=None).stdout, "the group's copy", 60)
        check_example("mirror promote", node=target)
        assert changes_of("mirror promote orders --force --execute", target)[0]
        wait_for(lambda: "would attach" in target.mirror("attach", "orders", status=None).stdout, "the offer", 60)
        check_example("mirror attach", node=target)
        assert changes_of("mirror attach orders --execute", target)[0]
    finally:
        target.kill()


def the_checks_notice_real_changes() -> None:
    for line in ("queues pause mail", "queues purge mail", "topics create payments", "quotas delete -u alice", "schemas next-id 5000",
                 "produce stock three.txt", "transactions abort import --execute",
                 "groups reset-offsets billing -t orders --to-earliest --dry-run --execute"):
        assert changes_of(line)[0], line


def a_stopped_broker_and_its_bucket_stay_the_same() -> None:
    broker.stop()
    for name in sorted(STOPPED):
        check_example(name)
    shutil.copytree(broker.dir + "/orders-0", STRAY)
    for line, expected in OFFLINE.items():
        check_dry_run(line, expected)
    shutil.rmtree(broker.dir + "/stock-0")
    check_dry_run("recover --accept-loss /var/lib/penstock", "stock-0", status=1)
    assert not unchecked


try:
    run(a_discarded_disk_stays_in_the_bucket, prepare, the_other_actions_refuse_the_flag, a_running_broker_stays_the_same,
        a_dry_run_fails_like_the_real_one, a_mirror_stays_the_same, the_checks_notice_real_changes, a_stopped_broker_and_its_bucket_stay_the_same)
finally:
    if broker.process is not None:
        broker.kill()

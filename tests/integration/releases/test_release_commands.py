"""Every family of commands with the previous release and this build. The lines run in order, so the later ones show what the earlier ones did."""
import json
import re
import shutil

from tests.harness.admin import create
from tests.harness.batches import Sent, batch_of
from tests.harness.http_api import AUTHORIZER
from tests.harness.penstock import wait_for
from tests.harness.releases import PREVIOUS_RELEASE, needs_earlier_release
from tests.harness.transactions import Producer
from tests.integration.releases.comparison import compare, mark_varying, observe
from tests.integration.releases.installation import PATIENCE, TIME, USAGE_ERROR, Installation, home_of

BACKUP = "penstock.tier.backup=true"
FILES = {"int.avsc": '"int"', "long.avsc": '"long"', "text.avsc": '"string"', "password": "a long secret\n", "job": "job\n",
         "apply.yaml": "topics: [{name: invoices, partitions: 2, config: {retention.ms: 7d}}]\n", "kcat.conf": "queue.buffering.max.ms=0.5\n"}

# A line is the arguments of penstock. These words may follow a #:
#   until=TEXT   the line is repeated until its output has this text, because the broker does the work later
#   by=FIELD     the lines of the output are found by this field, so further lines are no difference
#   vary=A,B     these fields differ from run to run, so only their types are compared
#   hints        the advice about slow syncs is left out, because it depends on the load of the machine's disk
#   versions     a range of protocol versions may grow
STOPPED = """
dump -r data/orders-0/00000000000000000000.log -J
dump --export data/orders-0
dump --verify data/orders-0 -J  # vary=files
du -d data orders -J  # vary=bytes
recover --dry-run data -J  # by=partition
bucket show file://$HOME/bucket orders -J  # by=type vary=id,rounds,firstTime,lastTime,source,segmentBytes,copyBytes
bucket verify file://$HOME/bucket orders -J  # by=type vary=source,segmentBytes,copyBytes
restore --dry-run file://$HOME/bucket restored -J  # by=type vary=source,segmentBytes,copyBytes
restore file://$HOME/bucket restored -J  # by=type vary=source,segmentBytes,copyBytes
"""
RUNNING = """
topics create spare -p 2 -c retention.ms=7d -c retention.bytes=10GB -J
topics create spare -J
topics create 'bad name' -J
topics partitions spare 3 -J
topics partitions spare 1 -J
topics partitions spare 4 --validate-only -J
topics create checked --validate-only -J
configs set -t spare segment.ms=86400000 --validate-only -J
help all | awk '$1 ~ /^(produce|topics|certs)$/ && /^  [a-z]/ { print $1 }'
topics list | wc -l
topics list -J
topics list -q -F kcat.conf
topics describe orders spare -J
topics describe missing -J
topics nonsense
configs set -t spare max.message.bytes=5000 -J
configs append -t spare cleanup.policy=compact -J
configs delete -t spare retention.bytes -J
configs set -t spare nonsense=1 -J
configs describe -t spare -J
configs describe -t spare --all -J  # by=name
configs set -G workers share.auto.offset.reset=earliest -J
configs describe -G workers -J
offsets orders
offsets orders -J
offsets orders --time 1700000002000 -J
find orders k1 -J
find orders -H h v
find orders absent -J
consume -G billing orders -o beginning -c 3
groups list -J
groups describe billing -J
groups members billing -J
groups describe missing -J
groups reset-offsets billing -t orders --to-earliest -J
groups reset-offsets billing -t orders --shift-by -1 --execute -J
consume -G billing orders -e --commit-unread
groups delete-offsets billing -t orders -J
groups delete billing -J
groups delete billing
consume --share workers orders -c 5 -J
groups describe workers -J
records delete orders -p 0 -o 1 -J
consume orders -o beginning -e
transactions list -J
transactions describe open -J
transactions hanging -J
transactions abort open -J
transactions abort open --execute -J
topics create later -c penstock.deliver.to=spare
produce -t later -k k --deliver-at 2100-01-01T00:00Z -H penstock-id=one < job
scheduled list later -J  # until=one
scheduled describe later one -J
scheduled reschedule later one --deliver-at 2101-01-01T00:00Z -J
scheduled cancel later one -J
scheduled cancel later absent -J
topics create dead
redrive dead orders --dry-run -J
schemas register counts-value int.avsc -r $REGISTRY -J
schemas check counts-value long.avsc -r $REGISTRY -J
schemas check counts-value text.avsc -r $REGISTRY -J
schemas register counts-value long.avsc -r $REGISTRY -J
schemas list -r $REGISTRY -J
schemas show counts-value@1 -r $REGISTRY -J
schemas compare counts-value -r $REGISTRY -J
schemas compatibility counts-value --set FULL -r $REGISTRY -J
schemas delete counts-value@1 -r $REGISTRY -J
schemas next-id -r $REGISTRY -J
users add alice -J < password
users list -J
users delete alice -J
acls allow alice read topic orders -G billing -J
acls deny bob write topic ord --prefix -J
acls list -J
acls check alice read topic orders -J
acls check bob write topic orders -J
acls delete bob -J
quotas set -u alice producer_byte_rate=1048576 consumer_byte_rate=2097152 -J
quotas delete -u alice consumer_byte_rate -J
quotas list -J
topics delete spare later dead -J
apply apply.yaml -J
apply apply.yaml --check
apply apply.yaml --execute -J
export acls quotas
profiles save local -b $PENSTOCK_BROKER -X client.id=ann -J
profiles list -J
profiles show local -J
offsets orders --profile local -J
profiles delete local -J
cluster ping -J  # vary=round_trip_ms
cluster describe -J
cluster status -J  # hints vary=leads,replicas
cluster api-versions -J  # by=name versions
cluster quorum -J  # vary=last_fetch_ms_ago
partitions rebalance -J
partitions replicate orders -r 1 -J
partitions move orders --to 7 -J
partitions elect -J
partitions status -J
du orders -J  # vary=mapped
doctor orders -J  # vary=text
perf produce -t invoices -c 100 -s 10 -J  # vary=seconds,records_per_s,mb_per_s,client_cpu_s,latency_ms
perf consume -t invoices -c 100 -J  # vary=seconds,records_per_s,mb_per_s,client_cpu_s
certs tls --host localhost -J  # vary=goodUntil
queues create mail --max-attempts 3 --backoff 5s,1m -J
queues set mail --max-attempts 4 -J
queues send mail welcome -J
queues send mail remind --id remind --delay 1d -J
queues cancel mail remind -J
queues receive mail -c 1 -J  # vary=ts
queues list -J  # until="ready":0,"running":0,"delayed":0
queues describe mail -J
queues dead-letters mail -J
queues redrive mail -J
queues pause mail -J
queues resume mail -J
queues discard mail --all -J
queues purge mail -J
queues delete mail -J
mirror status -J
topics delete orders ledger
export topics
nonsense
"""
FROM_THE_BUCKET = """
restore --download file://$HOME/bucket whole -J  # by=type vary=source,segmentBytes,copyBytes,generation
dump --export whole/orders-0
undelete file://$HOME/bucket orders --at 2100-01-01T00:00Z --as earlier -J  # vary=source
consume earlier -o beginning -e -J
topics delete earlier
"""
VARYING = {"topic_id", "cluster_id", "cluster", "port", "epoch", "started_ms", "completeUpTo", "metadataTime", "producer_id"}
EXPORTED = b"""topics:
- name: invoices
  partitions: 2
  config:
    retention.ms: 604800000
"""
RIGHT = {"topics list -q -F kcat.conf": {"status": 0, "output": b"__transaction_state\nledger\norders\nspare\n"},
         "topics list | wc -l": {"output": b"5\n"},
         "offsets orders": {"output": b"TOPIC   PARTITION  START  END  RECORDS\norders          0      0    5        5\n"},
         "topics partitions spare 4 --validate-only -J": {"output": [{"outcome": "valid"}]},
         "queues describe mail -J": {"output": [{"rules": {"dead_retention_ms": -1}}]},
         "doctor orders -J": {"status": 0, "output": [{"step": step, "ok": True} for step in
                                                      "settings name port protocol versions advertised permission registry".split()]},
         "export topics": {"output": EXPORTED}}


def run_line(site, line, notes):
    def finished():
        result = site.shell("penstock " + line)
        text = json.dumps(result, default=repr, separators=(",", ":"))
        return (result["status"] == USAGE_ERROR or notes.get("until", "") in text) and result

    result = wait_for(finished, "%s with %s" % (line, site.release), PATIENCE)
    if "hints" in notes:
        result["output"] = [each for each in result["output"] if not (each.keys() == {"node", "hint"} and each["hint"].startswith("a sync in "))]
    if "by" in notes and isinstance(result["output"], list):
        result["output"] = {each.get(notes["by"]): each for each in result["output"]}
    if "versions" in notes:
        for api in result["output"].values():
            api["versions"] = dict.fromkeys(map(str, range(api.pop("min"), api.pop("max") + 1)), "served")
    return mark_varying(result, VARYING | set(notes.get("vary", "").split(",")))


def run_lines(site, script):
    for text in script.strip().splitlines():
        line, _, words = text.partition("  # ")
        yield line, run_line(site, line, dict(word.partition("=")[::2] for word in words.split()))


def check_families(site, lines):
    overview = site.shell("penstock --help")["output"]
    families = re.findall(r"(?m)^  ([a-z]+) ", overview.decode().partition("Options")[0])
    missing = set(families) - {line.split()[0] for line in lines}
    assert families and not missing, "add a line for each of %s" % missing


def run_cases(release):
    bucket = home_of(release) / "live"
    bucket.mkdir()
    site = Installation(release, [AUTHORIZER, "super.users=User:ANONYMOUS", "penstock.tier.url=file://%s" % bucket, BACKUP])
    for name, text in FILES.items():
        (site.home / name).write_text(text)
    create(site.client(), "orders", {"retention.ms": "-1", "penstock.index": "key,header:h"})
    records = [Sent(b"v%d" % number, [("h", b"v")], b"k%d" % number) for number in range(5)]
    assert site.client().produce("orders", batch_of(records, step_ms=1000, timestamp=TIME))[0] == 0
    site.stop()
    shutil.copytree(bucket, site.home / "bucket")  # the running broker does not change this copy
    results = list(run_lines(site, STOPPED))
    site.settings.remove(BACKUP)  # what the commands say of a running backup depends on its progress
    site.start()
    results += run_lines(site, FROM_THE_BUCKET)
    create(site.client(), "ledger")
    assert Producer(site.client(), "open", timeout_ms=900000).send("ledger", [b"v"])[0] == 0
    results += run_lines(site, RUNNING)
    site.stop()
    assert len(dict(results)) == len(results), "two cases have the same line"
    if release == PREVIOUS_RELEASE:
        check_families(site, dict(results))
    return dict(results)


@needs_earlier_release
def the_commands_agree():
    compare("commands", observe(run_cases), RIGHT)


the_commands_agree()

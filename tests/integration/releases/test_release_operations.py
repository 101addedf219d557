"""An operator's work with the previous release and this build. Each function gets a broker of its own, and yields its cases with their results."""
import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor

from tests import ROOT
from tests.harness.admin import TOPIC, create, own_settings, replace
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import wait_for
from tests.harness.releases import commit_tree, needs_earlier_release
from tests.harness.tiering import listed_offset
from tests.integration.releases.comparison import THIS_BUILD, compare, observe
from tests.integration.releases.installation import PATIENCE, Installation, home_of, preloading

EARLIEST = -2
BACKUP = "penstock.tier.backup=true"
RIGHT = {
    "a forecast after six minutes": {"days": 0.5, "warns": False},
    "a deletion during a move": {"error": 0, "start": 2, "after a kill": 2},
    "an unfinished first backup": {"has a time": True},
    "verify without the backup": {"status": 1},
    "the settings after an undelete": {"retention.bytes": "-1"},
    "a wider filter and a restart": {"values": [b"first", b"later"]},
    "AlterConfigs without the link": {"link": "orders"},
    "the counts of the status": {"topics": 2},
    "a new default after a promotion": {"has its own retention": False},
    "a planned promotion": {"status": 0, "link": "planned"},
    "a forced promotion": {"status": 0, "link": None},
    "many wrong passwords": {"statuses": [401]},
    "the staged settings": {"mode": "600"},
    "a first installation": {"closes the folder": True},
    "an installation over another": {"closes the folder": False},
}


def with_bucket(release, name, settings=()):
    bucket = home_of(release) / (name + "-bucket")
    bucket.mkdir()
    return Installation(release, ["penstock.tier.url=file://%s" % bucket, *settings], name)


def disks(release):
    first, second, pause = (home_of(release) / name for name in ("first", "second", "pause"))
    site = Installation(release, ["log.dirs=%s,%s" % (first, second)], "disks", preloading(release, 6) | {"PAUSE_FILE": str(pause)})
    wait_for(lambda: site.get("/overview")["disk"]["used_bytes_per_s"], "the samples", PATIENCE)
    overview = site.get("/overview")
    days = overview["disk"]["full_in_days"]
    yield "a forecast after six minutes", {"days": days and round(days, 1), "cause": overview["disk"]["filled_by"],
                                           "warns": "within a day" in str(overview["health"])}
    client = site.client()
    topics = "resting", "moved"  # the broker logs the first deletion just before it begins the second
    for topic in topics:
        create(client, topic)
        assert client.produce(topic, batch([b"a", b"b", b"c"]))[0] == 0
    target = second if (first / "moved-0").exists() else first
    ask(client, "AlterReplicaLogDirs", 2, {"dirs": [{"path": str(target), "topics": [{"name": "moved", "partitions": [0]}]}]})
    wait_for(pause.exists, "the move's pause", PATIENCE)
    with ThreadPoolExecutor() as pool:
        deletion = pool.submit(ask, site.client(), "DeleteRecords", 2, {
            "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "offset": 2}]} for topic in topics], "timeoutMs": 60000})
        site.wait_for_event("records.deleted")
        pause.unlink()
    result = deletion.result()["topics"][1]["partitions"][0]
    found = {"error": result["errorCode"], "start": result["lowWatermark"]}
    if release == THIS_BUILD:  # the others respond before they have stored the start
        found["after a kill"] = listed_offset(site.restart().client(), "moved", EARLIEST)
    yield "a deletion during a move", found
    site.stop()


def first_backup(release):
    site, data = with_bucket(release, "large"), batch([os.urandom(1000000)])
    create(site.client(), "orders", partitions=3)
    for number in range(30):
        assert site.client().produce("orders", data, number % 3)[0] == 0
    site.settings += [BACKUP, "remote.log.manager.copy.max.bytes.per.second=5000000"]
    site.restart()
    if "backup" in site.get("/overview"):
        backup = wait_for(lambda: (now := site.get("/overview")["backup"])["bytes"] and now, "a round", PATIENCE)
        yield "an unfinished first backup", {"has a time": backup["time_ms"] is not None}
    site.kill()


def backups(release):
    def rounds():
        """A run's first manifest is empty."""
        return {path for path in site.home.glob("small-bucket/*/manifests/[0-9]*") if not path.name.endswith("-1")}

    site, url = with_bucket(release, "small", [BACKUP]), "file://$HOME/small-bucket"
    site.prepare("""penstock topics create orders -c retention.bytes=1000000 -c max.message.bytes=5000
                    seq 5 | penstock produce -t orders
                    penstock consume -G billing orders -o beginning -c 2""")
    site.stop()
    site.start().prepare("penstock consume -G billing orders -c 1; penstock topics delete orders")
    site.stop()
    site.start()
    yield "a preview of an undelete", {"status": site.shell("penstock undelete --dry-run %s orders" % url)["status"]}
    undelete = site.shell("penstock undelete %s orders" % url)
    yield "an undelete", {"status": undelete["status"], "committed": site.committed("billing"), "stored": site.stored("orders")}
    yield "the settings after an undelete", own_settings(site.client(), TOPIC, "orders")
    site.prepare("\n".join(re.findall("penstock configs .*", undelete["output"].decode())))
    yield "the settings after its printed commands", {"all": sorted(own_settings(site.client(), TOPIC, "orders").items())}
    yield "compaction beside a backup", site.shell("penstock configs set -t orders cleanup.policy=compact -J")
    site.stop()
    yield "verify", {"status": site.shell("penstock bucket verify " + url)["status"]}
    site.settings.remove(BACKUP)
    earlier = rounds()
    site.start()
    wait_for(lambda: rounds() - earlier, "a round without the backup", PATIENCE)
    site.stop()
    yield "verify without the backup", {"status": site.shell("penstock bucket verify " + url)["status"]}


def filters(release):
    def copies_up_to(last):
        return wait_for(lambda: last in (values := [one["value"] for one in site.stored("chosen")]) and values, "the copy", PATIENCE)

    site = Installation(release, name="filters")
    site.prepare("""penstock topics create orders
                    penstock topics create chosen -c penstock.copy.of=orders -c penstock.copy.filter=tag:a
                    echo first | penstock produce -t orders -H tag=a
                    echo withheld | penstock produce -t orders -H tag=b
                    penstock consume -G billing orders -o beginning -e > /dev/null""")
    copies_up_to(b"first")
    site.prepare("penstock configs set -t chosen 'penstock.copy.filter=tag:a|b'")
    site.stop()
    site.start().prepare("echo later | penstock produce -t orders -H tag=b")
    yield "a wider filter and a restart", {"values": copies_up_to(b"later")}
    yield "many changes of a filter", site.script("for tag in c d e f g h; do penstock configs set -t chosen penstock.copy.filter=tag:$tag || exit; done")
    yield "the defaults after those changes", site.shell("penstock cluster defaults -J")
    yield "the export after those changes", site.shell("penstock export topics")
    status = site.shell("penstock cluster status")
    yield "the counts of the status", {"status": status["status"], "topics": int(re.search(rb"(\d+) topics, ", status["output"])[1])}
    for case, settings in ("AlterConfigs without the link", {"retention.ms": "-1"}), ("AlterConfigs with an empty link", {"penstock.copy.of": ""}):
        error = replace(site.client(), TOPIC, "chosen", settings)
        yield case, {"error": error, "link": own_settings(site.client(), TOPIC, "chosen").get("penstock.copy.of")}
    site.stop()


def mirrors(release):
    source = Installation(release, name="source")
    for topic in "planned", "forced":
        source.prepare("""penstock topics create $NAME -c max.message.bytes=5000
                          penstock topics create $NAME-a -c penstock.copy.of=$NAME -c penstock.copy.filter=tag:a
                          seq 3 | penstock produce -t $NAME -H tag=a
                          penstock consume -G $NAME $NAME -o beginning -c 2
                          penstock consume $NAME-a -o beginning -c 3""", topic)
    source.prepare("echo bootstrap.servers=$PENSTOCK_BROKER > source.properties")
    site = Installation(release, ["penstock.mirror.source=%s/source.properties" % source.home], "standby")
    for topic, flags in ("planned", "--idle 1s"), ("forced", "--force"):
        wait_for(lambda topic=topic: site.committed(topic) == [2], "the group's copy", PATIENCE)
        status = site.shell("penstock mirror promote $NAME $NAME-a --execute " + flags, topic)["status"]
        yield "a %s promotion" % topic, {"status": status, "stored": site.stored(topic), "committed": site.committed(topic),
                                         "link": own_settings(site.client(), TOPIC, topic + "-a").get("penstock.copy.of")}
    own = own_settings(site.client(), TOPIC, "planned")
    yield "a new default after a promotion", {"has its own retention": "retention.ms" in own, "max.message.bytes": own["max.message.bytes"]}
    site.stop()
    source.stop()


def logins(release):
    def status_of(password):
        return site.ask("GET", "/topics", login="app:" + password)[0]

    settings = ["listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=PLAIN",
                'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_app="right";']
    site = Installation(release, settings, "logins")
    assert status_of("right") == 200
    with ThreadPoolExecutor(20) as pool:
        yield "many wrong passwords", {"statuses": sorted(set(pool.map(status_of, map(str, range(20))))), "the right one": status_of("right")}
    site.stop()


def installing(release):
    """A real installation changes the machine, so this reads the commands that make would run."""
    def commands(*variables):
        return subprocess.run(["make", "-n", "-o", "all", "install", *variables], cwd=ROOT if release == THIS_BUILD else commit_tree(release),
                              env={"PATH": os.environ["PATH"]}, check=True, text=True, stdout=subprocess.PIPE).stdout

    prefix = home_of(release) / "prefix"
    yield "the staged settings", {"mode": re.search(r"install -m (\d+) .*/etc/penstock/", commands("DESTDIR=%s" % prefix))[1]}
    (prefix / "etc/penstock").mkdir(parents=True)
    for case in "a first installation", "an installation over another":
        yield case, {"closes the folder": bool(re.search(r"installed.sh .*/etc/penstock", commands("PREFIX=%s" % prefix)))}
        (prefix / "etc/penstock/penstock.properties").touch()


def run_cases(release):
    return {case: result for cases in (disks, first_backup, backups, filters, mirrors, logins, installing) for case, result in cases(release)}


@needs_earlier_release
def the_operations_agree():
    compare("operations", observe(run_cases), RIGHT)


the_operations_agree()

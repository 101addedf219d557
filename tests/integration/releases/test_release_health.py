"""Alerts, standbys, damaged logs and full disks with the previous release and this build. Each function yields its cases with their results."""
import os
import signal
import time
from pathlib import Path

from tests.harness.admin import TOPIC, create, own_settings
from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.metrics import read_metrics
from tests.harness.mirroring import await_copy, mirror_settings
from tests.harness.penstock import left_out, wait_for
from tests.harness.releases import PREVIOUS_RELEASE, needs_earlier_release
from tests.harness.switching import FAST_SOURCE, groups_of
from tests.harness.tiering import listed_offset
from tests.harness.transactions import Producer
from tests.integration.releases.comparison import compare, observe
from tests.integration.releases.installation import PATIENCE, Installation, home_of, preloading

EARLIEST, MB = -2, 1 << 20
OF_THE_MACHINE = {"disk_low", "inodes_low"}
WELL = {"status": 0, "well": True, "checks": []}
RIGHT = {
    "a restart and a reload": WELL,
    "a certificate for a week": WELL,
    "a certificate's last day": {"status": 0, "well": False, "checks": ["certificate_expiring"]},
    "an hourly job": {"checks": ["disk_filling"]},
    "a standby without a bucket": WELL,
    "a promotion after small segments": {"segment.ms": None},
    "attaching a topic that is ahead": {"status": 1},
    "a deleted topic with an unopened log": {"old records stay": False},
}


def failing_checks(site):
    lines = [line for line in read_metrics(site).splitlines() if line.startswith("penstock_health_problems{")]
    return {line.split('"')[1] for line in lines if float(line.split()[-1])}


def alerts(site):
    """Returns what a script and Prometheus see. If the machine's own disk is nearly full, no status says that all is well."""
    status, checks = site.shell("penstock cluster status"), failing_checks(site)
    own = sorted(checks - OF_THE_MACHINE)
    return {"status": status["status"], "well": not own if checks & OF_THE_MACHINE else b"\nall is well" in status["output"], "checks": own}


def health(release):
    site = Installation(release, name="healthy")
    site.prepare("""penstock topics create orders
                    penstock topics create chosen -c penstock.copy.of=orders -c penstock.copy.filter=tag:a
                    penstock queues create mail
                    seq 3 | penstock produce -t orders -H tag=a
                    penstock consume -G billing chosen -o beginning -c 2
                    penstock cluster defaults log.retention.ms=864000000 --execute""")
    site.restart().process.send_signal(signal.SIGHUP)
    site.wait_for_event(" daemon.reloaded ")
    yield "a restart and a reload", alerts(site) | {"doctor": site.shell("penstock doctor")["status"]}
    for case, days in ("a certificate for a week", 7), ("a certificate's last day", 1):
        site.prepare("penstock certs -q tls%d --days %d" % (days, days))
        secured = Installation(release, ["listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "ssl.keystore.type=PEM",
                                         "ssl.keystore.location=%s/tls%d/broker.pem" % (site.home, days)], "secured")
        yield case, alerts(secured)
        secured.stop()
    site.stop()
    site = Installation(release, name="hourly", environment=preloading(release, 390) | {"SAMPLES_A_JOB": "360"})
    # Until the samples cover an hour, the job's first run also gives a short forecast.
    wait_for(lambda: len(site.get("/series?names=free_bytes&minutes=60")["series"]["free_bytes"]) == 360, "the first hour", PATIENCE)
    wait_for(lambda: (site.get("/overview")["disk"]["full_in_days"] or 1) < 0.22, "the seventh run", PATIENCE)
    yield "an hourly job", {"checks": alerts(site)["checks"]}
    site.stop()


def standbys(release):
    def await_group(offset):
        wait_for(lambda: groups_of(site).committed("billing") == {("orders", 0): (offset, "note")}, "the group's copy", PATIENCE)

    name = "source of " + release  # the standby is upgraded first
    bucket = home_of(release) / "bucket"
    bucket.mkdir()
    source = Installation(PREVIOUS_RELEASE, ["penstock.tier.url=file://%s" % bucket], name.replace(" ", "-"))
    source.prepare("""penstock topics create history -c remote.storage.enable=true
                      penstock topics create orders -c segment.ms=100
                      seq 5 | penstock produce -t orders""")
    assert groups_of(source).commit("billing", {("orders", 0): 2}, metadata="note") == 0
    producer = Producer(source.client(), "app")
    assert producer.send("orders", [b"open"])[0] == 0
    site = Installation(release, mirror_settings("%s/source.properties" % home_of(release), source, properties=FAST_SOURCE), "standby")
    await_group(2)
    yield "a standby without a bucket", alerts(site)
    yield "a wait beside an open transaction", {"status": site.shell("penstock mirror status --max-lag 0s")["status"]}
    site.prepare("penstock configs set -t history segment.bytes=%d" % MB)
    source.prepare("penstock configs delete -t orders segment.ms; penstock records delete orders -p 0 -o 1")
    assert producer.end() == 0 and groups_of(source).commit("billing", {("orders", 0): 3}, metadata="note") == 0
    await_copy(source, site.restart(), "orders")
    await_group(3)
    status = site.shell("penstock mirror promote orders --execute --idle 1s")["status"]
    yield "a promotion after small segments", {"status": status, "segment.ms": own_settings(site.client(), TOPIC, "orders").get("segment.ms"),
                                               "start": listed_offset(site.client(), "orders", EARLIEST), "committed": site.committed("billing")}
    yield "a copy's own segments", {"bytes": own_settings(site.client(), TOPIC, "history")["segment.bytes"]}
    site.prepare("echo new | penstock produce -t orders")
    yield "attaching a topic that is ahead", {"status": site.shell("penstock mirror attach orders --execute")["status"]}
    site.stop()
    source.stop()


def damaged_logs(release):
    site, data = Installation(release, name="damaged"), batch([b"old record"])
    for topic in "repaired", "deleted", "short":
        create(site.client(), topic)
        assert all(site.client().produce(topic, data)[0] == 0 for _ in range(3))
    site.kill()
    path = Path(site.dir, "repaired-0/partition.metadata")
    saved = path.read_text()
    for topic in "repaired", "deleted":
        Path(site.dir, topic + "-0/partition.metadata").write_text("damaged")
    site.settings.append("log.segment.delete.delay.ms=0")
    site.start()
    yield "unopened logs", alerts(site) | {"du": site.shell("penstock du")["status"]}
    site.prepare("penstock topics delete deleted; penstock records delete short -p 0 -o 1")
    site.stop()
    yield "a deleted topic with an unopened log", {"old records stay": Path(site.dir, "deleted-0").exists()}
    path.write_text(saved)
    os.truncate(Path(site.dir, "short-0/%020d.log" % 0), 2 * len(data))
    yield "a repaired log", {"stored": site.start().stored("repaired")}
    site.prepare("echo new | penstock produce -t short")
    yield "a log without its end", site.shell("penstock consume short -o beginning -e") | {"start": listed_offset(site.client(), "short", EARLIEST)}
    site.stop()


def full_disks(release):
    """Another program leaves some of the margin until the last case."""
    def fill(left):
        def is_full():
            disk.fill()
            os.truncate(disk.path + "/ballast", os.path.getsize(disk.path + "/ballast") - left)
            return site.text().rfind(" log.dir.full ") > site.text().rfind(" log.dir.space ") or time.sleep(0.1)
        wait_for(is_full, "a full disk", PATIENCE)

    disk = Disk(home_of(release).name + "/disk", 128)
    site = Installation(release, ["log.dirs=%s/data" % disk.path, "penstock.log.append.mode=write", "log.cleaner.backoff.ms=100",
                                  "log.retention.check.interval.ms=500"], "full")
    ways = {"expired": "configs set -t $NAME retention.ms=1", "compacted": "configs set -t $NAME cleanup.policy=compact segment.ms=1",
            "emptied": "records delete $NAME -p 0 -o 40", "deleted": "topics delete $NAME"}
    for topic in "kept", *ways:
        create(site.client(), topic, {"segment.bytes": str(MB)})
        assert all(site.client().produce(topic, batch([bytes(100000)], keys=[b"same"]))[0] == 0 for _ in range(40))
    assert groups_of(site).commit("billing", {("kept", 0): 1}) == 0
    fill(MB)
    site.restart().wait_for_event(" log.dir.full ")
    yield "a start on a full disk", alerts(site) | {"commit": groups_of(site).commit("billing", {("kept", 0): 2}), "read": len(site.stored("kept"))}
    for topic, line in ways.items():
        fill(MB)
        status = site.shell("penstock " + line, topic)["status"]
        wait_for(lambda: site.client().produce("kept", batch([b"new"]))[0] == 0, "room in %s of %s" % (topic, release), PATIENCE)
        yield "a full disk's %s topic" % topic, {"status": status}
    fill(0)
    yield "a deletion without a free byte", {"status": site.shell("penstock records delete kept -p 0 -o 1")["status"],
                                             "start": listed_offset(site.client(), "kept", EARLIEST)}
    site.kill()
    disk.unmount()


@needs_earlier_release
def the_releases_agree():
    subjects = [health, standbys, damaged_logs]
    try:
        enter_mount_namespace()
        subjects.append(full_disks)
    except Unavailable as reason:
        left_out(str(reason))
    compare("health", observe(lambda release: dict(case for cases in subjects for case in cases(release))), RIGHT)


the_releases_agree()

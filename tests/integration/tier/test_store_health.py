"""What health, metrics, the JSON API and the command line say about the object store."""
import json
import os
import re
import shutil
import subprocess

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.http_api import AUTHORIZER
from tests.harness.metrics import scrape
from tests.harness.openapi import Description
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.teams import SECURITY, grant
from tests.harness.tiering import EARLIEST_LOCAL, SMALL_SEGMENTS, TieredBroker

SEGMENT_BYTES = 4 * 1071


def with_history(name, *settings, **more):
    """The topic t has two segments in the store, and one record on the disk."""
    broker = TieredBroker(name, ["penstock.tier.request.timeout.ms=100", *settings], http=True, **more).start()
    broker.create_tiered("t", {"local.retention.bytes": "100"})
    broker.fill("t", 9)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 8)
    return broker


def command(broker, *words):
    done = subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True, timeout=60)
    return done.returncode, done.stdout


def problems(broker):
    return {one["check"]: one for one in broker.get("/dirs")["store"]["problems"]}


def await_problem(broker, check):
    """Returns the detail, once every view has the problem."""
    problem = wait_for(lambda: problems(broker).get(check), check)
    metrics = scrape(broker)
    assert metrics['penstock_store_problem{check="%s"}' % check] == metrics['penstock_health_problems{check="%s"}' % check] == 1
    assert (problem["text"], "#/disk") in [(one["text"], one["link"]) for one in broker.get("/overview")["health"]]
    assert problem["text"] in command(broker, "cluster", "status")[1]
    assert check in [json.loads(line).get("state") for line in command(broker, "cluster", "status", "-J")[1].splitlines()]
    assert broker.readiness() == (200, "ok\n")
    Description(broker.get("/openapi.json")).check(broker.get("/dirs")["store"], {"$ref": "#/components/schemas/Store"})
    return problem["detail"]


def await_sizes(broker, uploaded, waiting):
    def sizes_in(view):
        return view["remote_bytes"], view["backlog_bytes"]

    expected = uploaded * SEGMENT_BYTES, waiting * SEGMENT_BYTES
    wait_for(lambda: sizes_in(broker.get("/topics/t")) == expected, "the sizes")
    for view in (broker.get("/dirs")["store"], broker.get("/topics")["topics"][0], broker.get("/topics/t/partitions")["partitions"][0],
                 json.loads(broker.cli("du", "-J", "t"))):
        assert sizes_in(view) == expected, view
    metrics = scrape(broker)
    assert (metrics['penstock_topic_remote_bytes{topic="t"}'], metrics['penstock_topic_upload_backlog_bytes{topic="t"}']) == expected


def an_outage_shows_everywhere_and_leaves_the_node_ready():
    broker = with_history("outage", faults=True)
    await_sizes(broker, 2, 0)
    (partition,) = broker.get("/topics/t/partitions")["partitions"]
    assert (partition["start"], partition["local_start"], partition["bytes"]) == (0, 8, SEGMENT_BYTES // 4), partition
    assert not problems(broker) and scrape(broker)["penstock_store_cache_bytes"] == 0
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.fill("t", 4)
    assert broker.bucket in await_problem(broker, "store_failing")
    await_sizes(broker, 2, 1)
    assert re.search(r"IN BUCKET +TO UPLOAD\nt .* 8.6 kB +4.3 kB\n", broker.cli("du", "t"))
    for words in (["cluster", "status"], ["doctor"]):
        code, text = command(broker, *words)
        assert code == 1 and broker.bucket in text, text
    assert scrape(broker)["penstock_store_errors_total"] > 0 and "upload_behind" not in problems(broker)
    broker.shift_clock(16 * 60000)
    assert "t-0" in await_problem(broker, "upload_behind")
    broker.restart()
    await_problem(broker, "store_failing")
    assert broker.get("/topics/t")["remote_bytes"] is None and "unknown" in broker.cli("du", "t")
    assert 'penstock_topic_remote_bytes{topic="t"}' not in scrape(broker)
    os.rename(broker.bucket + ".away", broker.bucket)
    await_sizes(broker, 3, 0)
    wait_for(lambda: not problems(broker), "the end of the problems")
    broker.stop()


def failing_downloads_are_reported():
    broker = with_history("downloads")
    with open(broker.objects("t")[0], "r+b") as file:
        file.write(b"damage" * 20)
    client = broker.client()
    wait_for(lambda: client.fetch("t", 0, max_wait=100) and "store_failing" in problems(broker), "the problem")
    broker.stop()


def missing_objects_and_a_missing_store_are_reported():
    broker = with_history("missing")
    broker.stop()
    os.remove(broker.objects("t")[1])
    assert "t-0 at offset 4" in await_problem(broker.start(), "remote_missing")
    broker.settings.append("penstock.tier.url=")
    assert "set penstock.tier.url" in await_problem(broker.restart(), "remote_missing")
    assert broker.get("/topics/t")["remote_bytes"] is None
    broker.stop()


def stray_objects_and_a_rival_are_reported():
    broker = with_history("stray", faults=True)
    broker.stop()
    shutil.copytree(broker.dir, broker.dir + ".old")
    broker.start().fill("t", 8)
    broker.wait_for_offset("t", EARLIEST_LOCAL, 16)  # a segment leaves the disk only after this run's manifest, which makes the rival
    broker.stop()
    broker.dir += ".old"
    broker.shift_clock(60000)  # leader epochs come from the clock
    assert "another copy of the data" in await_problem(broker.start(), "bucket_taken")
    broker.stop()
    broker.give_up_folders("t")
    await_problem(broker.start(), "stray_objects")
    broker.stop()


def the_age_of_the_backup_grows_while_the_store_fails():
    broker = TieredBroker("backup", ["penstock.tier.backup=true", "penstock.tier.backup.interval.ms=50", "penstock.tier.request.timeout.ms=100"],
                          http=True).start()
    create(broker.client(), "t", SMALL_SEGMENTS)
    wait_for(lambda: "backup of broker 1  complete" in command(broker, "cluster", "status")[1], "the backup")
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.fill("t", 1)
    await_problem(broker, "backup_behind")
    assert scrape(broker)["penstock_backup_age_seconds"] > 0.3 and broker.get("/dirs")["store"]["backup_age_ms"] > 300
    os.rename(broker.bucket + ".away", broker.bucket)
    wait_for(lambda: scrape(broker).get("penstock_backup_age_seconds") == 0 and not problems(broker), "the backup")
    broker.stop()


def permissions_apply_and_a_plan_warns_of_deletions():
    broker = with_history("rights", *SECURITY, AUTHORIZER)
    broker.login = "alice:secret"
    assert broker.ask("GET", "/topics/t")[0] == 403
    grant(broker.client(), "alice", "DESCRIBE Topic t")
    assert broker.ask("GET", "/dirs")[0] == 403 and broker.get("/topics/t")["remote_bytes"] > 0
    grant(broker.client(), "alice", "DESCRIBE Cluster kafka-cluster")
    assert broker.get("/dirs")["store"]["url"] is None
    broker.login = "admin:secret"
    assert broker.get("/dirs")["store"]["url"] == "file://" + broker.bucket
    for settings, warns in (({"retention.bytes": "2000"}, True), ({"retention.ms": "-1"}, False),
                            ({"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"}, True)):
        status, plan = broker.ask("PATCH", "/topics/t/settings", {"set": settings})
        assert status == 200 and any("object store" in text for text in plan["warnings"]) == warns, plan
    broker.stop()


def a_first_backup_that_does_not_end_is_behind():
    broker = TieredBroker("first", ["remote.log.manager.copy.max.bytes.per.second=5000"], http=True, faults=True).start()
    create(broker.client(), "t", {"cleanup.policy": "compact"})
    assert broker.client().produce("t", batch([bytes(500000)]))[0] == 0
    broker.settings.append("penstock.tier.backup=true")
    assert not problems(broker.restart())
    broker.shift_clock(3600000)
    assert "has not been complete" in await_problem(broker, "backup_behind")
    broker.kill()


def a_backup_is_behind_after_three_minutes_by_default():
    broker = TieredBroker("minute", ["penstock.tier.backup=true"], http=True, faults=True).start()
    create(broker.client(), "t")
    broker.restart()
    wait_for(lambda: "backup of broker 1  complete" in command(broker, "cluster", "status")[1], "the backup")
    os.rename(broker.bucket, broker.bucket + ".away")
    broker.fill("t", 1)
    wait_for(lambda: scrape(broker).get("penstock_backup_age_seconds"), "the unsaved record")
    broker.shift_clock(120000)
    assert "backup_behind" not in problems(broker)
    broker.shift_clock(180000)
    assert "backup_behind" in problems(broker)
    await_problem(broker, "backup_behind")
    for words in ("cluster", "status"), ("doctor",):
        output = command(broker, *words)[1]
        assert re.search(r"^(warning:|WARN ).*the backup", output, re.M), output
    broker.kill()


run(an_outage_shows_everywhere_and_leaves_the_node_ready, failing_downloads_are_reported, missing_objects_and_a_missing_store_are_reported,
    stray_objects_and_a_rival_are_reported, the_age_of_the_backup_grows_while_the_store_fails, permissions_apply_and_a_plan_warns_of_deletions,
    a_first_backup_that_does_not_end_is_behind, a_backup_is_behind_after_three_minutes_by_default)

"""How a user sets the disk limit, and what the commands, the JSON API and the metrics show of it."""
import os
import shutil
import subprocess
import time

from tests.harness.admin import create
from tests.harness.disk_limit import KEY, await_limit, fill, first_dir, start_of
from tests.harness.full_disks import run_printed
from tests.harness.manual import blocks
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, TMP, Broker, run, wait_for
from tests.harness.tiering import TieredBroker

HOUR_MS = 3600000
NOW_MS = int(time.time() * 1000)


def printed(broker: Broker, words: str, status: int = 0) -> str:
    done = run_printed("penstock %s -b 127.0.0.1:%d" % (words, broker.port))
    assert done.returncode == status, done
    return done.stdout + done.stderr


def start_filled(name: str, *settings: str) -> Broker:
    """The broker has 13.5 MB, in segments of 1 MB."""
    broker = Broker(name, ["log.segment.bytes=1048576", *settings], http=True).start()
    for topic, count, hours in ("kept", 1, 100), ("quiet", 2, 75), ("busy", 24, 51):
        create(broker.client(), topic, {"retention.ms": "-1"} if topic == "kept" else {})
        fill(broker, topic, count, NOW_MS - hours * HOUR_MS)
    return broker


def assert_plan(text: str) -> None:
    assert "a limit of 10.0 MB" in text and "3.0 MB of busy" in text and "1.0 MB of quiet" in text and "of kept" not in text, text


def a_lower_limit_shows_its_plan_and_needs_execute() -> None:
    broker = start_filled("plan")
    assert_plan(printed(broker, "cluster defaults %s=10MB" % KEY))
    assert_plan(printed(broker, "configs set -n 1 %s=10MB --dry-run" % KEY))
    assert "add --execute" in printed(broker, "configs set -n default %s=10MB" % KEY, 1)
    assert_plan(broker.ask("PATCH", "/settings", {"set": {KEY: "10MB"}, "execute": False})[1]["warnings"][0])
    assert "limit_bytes" not in first_dir(broker) and "limit" not in printed(broker, "du")

    assert "deletes nothing now" in printed(broker, "configs set -n 1 %s=20MB --execute" % KEY)
    wait_for(lambda: "uses 13.5 MB of its limit of 20.0 MB; the records reach back 3d3h\n" in printed(broker, "du"), "the history")
    assert "a limit of" not in printed(broker, "configs set -n 1 %s=30MB" % KEY)
    assert "a limit of" not in printed(broker, "configs set -n default %s=10MB" % KEY), "the broker's own value wins"
    assert_plan(printed(broker, "configs delete -n 1 " + KEY, 1))
    assert_plan(printed(broker, "configs delete -n 1 %s --execute" % KEY))
    await_limit(broker)
    assert [start_of(broker, topic) for topic in ("kept", "quiet", "busy")] == [0, 2, 6]

    wait_for(lambda: "uses 9.5 MB of its limit of 10.0 MB; the records reach back 2d3h\n" in printed(broker, "du -l"), "the shorter history")
    broker.restart()
    wait_for(lambda: first_dir(broker)["history_from_ms"] == NOW_MS - 51 * HOUR_MS, "the history after a restart")
    shown, metrics = broker.get("/dirs")["dirs"][0], scrape(broker)
    assert (shown["limit_bytes"], shown["history_from_ms"]) == (10**7, NOW_MS - 51 * HOUR_MS)
    for name, value in ("bytes", 10**7), ("history_timestamp_seconds", shown["history_from_ms"] // 1000):
        assert metrics['penstock_log_dir_limit_%s{dir="%s"}' % (name, broker.dir)] == value
    assert shown["used_bytes"] <= metrics['penstock_log_dir_limit_used_bytes{dir="%s"}' % broker.dir] <= 10**7
    broker.stop()


def resuming_the_cleanup_shows_what_the_limit_deletes() -> None:
    broker = start_filled("resumed", KEY + "=10MB", "penstock.log.cleanup.paused=true")
    assert_plan(printed(broker, "cluster defaults penstock.log.cleanup.paused=false"))
    printed(broker, "configs set -t busy retention.ms=-1")
    assert "12.0 MB of the topic busy, which has no retention" in printed(broker, "cluster defaults penstock.log.cleanup.paused=false")
    broker.stop()


def a_higher_limit_that_deletes_needs_execute() -> None:
    broker = start_filled("raised")
    fill(broker, "kept", 20)
    assert "cannot meet its limit" in printed(broker, "configs set -n 1 %s=10MB --execute" % KEY)
    assert "11.0 MB of busy" in printed(broker, "configs set -n 1 %s=12MB" % KEY, 1)
    assert "11.0 MB of busy" in broker.ask("PATCH", "/settings", {"set": {KEY: "12MB"}, "execute": False})[1]["warnings"][0]
    assert "a limit of" not in printed(broker, "configs set -n 1 %s=30MB" % KEY)
    assert start_of(broker, "busy") == 0
    broker.stop()


def the_plan_names_restored_records_in_the_bucket() -> None:
    settings, warning = ["penstock.tier.backup=true", "log.segment.bytes=1048576"], "its older records that are only in the bucket"
    lost = TieredBroker("lost", [*settings, "penstock.tier.backup.interval.ms=200"]).start()
    create(lost.client(), "sales")
    fill(lost, "sales", 22)
    lost.wait_for_round()
    assert "MB of sales\n" in printed(lost, "cluster defaults %s=10MB" % KEY)
    lost.stop()
    broker = TieredBroker("restored", settings, bucket=lost.bucket, http=True)
    subprocess.run([BUILD + "/penstock", "restore", "file://" + lost.bucket, broker.dir], check=True, capture_output=True)
    fill(broker.start(), "sales", 22)
    assert warning in printed(broker, "cluster defaults %s=10MB" % KEY)
    assert warning in broker.ask("PATCH", "/settings", {"set": {KEY: "10MB"}, "execute": False})[1]["warnings"][-1]
    broker.stop()


def a_limit_is_a_size_or_a_share() -> None:
    broker = Broker("values").start()
    for value in "80", "0", "80000", "80G", "0.8", "0%", "100%", "%", "-2":
        assert "such as 80GB" in printed(broker, "configs set -n 1 %s=%s --execute" % (KEY, value), 1)
    for value, is_valid in ("80%", True), ("8Gi", True), ("-1", True), ("80", False):
        done = subprocess.run([BUILD + "/penstockd", "--environment", "--check-config"], capture_output=True, text=True,
                              env={**os.environ, "KAFKA_LOG_DIRS": TMP + "/image", "KAFKA_PENSTOCK_LOG_DIR_RETENTION_BYTES": value})
        assert (done.returncode == 0) == is_valid != ("such as 80GB" in done.stdout + done.stderr), done
    step, = (block.text for block in blocks("broker/docs/operate/production.md") if KEY in block.text)
    printed(broker, step.strip().removeprefix("penstock "))
    assert 0.79 < first_dir(broker)["limit_bytes"] / shutil.disk_usage(broker.dir).total < 0.81
    assert not broker.has_logged("log.dir.limit.high")
    printed(broker, "configs set -n default %s=90%%" % KEY)
    broker.wait_for_event("log.dir.limit.high")
    printed(broker, "configs set -n default %s=-1" % KEY)
    assert "limit_bytes" not in first_dir(broker)
    broker.stop()


def an_undeleted_topic_must_fit_under_the_limit() -> None:
    broker = TieredBroker("undelete", [KEY + "=10MB", "penstock.tier.backup=true", "penstock.tier.backup.interval.ms=200",
                                       "penstock.tier.delete.delay.ms=%d" % HOUR_MS]).start()
    create(broker.client(), "gone")
    fill(broker, "gone", 6)
    broker.wait_for_round()
    printed(broker, "topics delete gone")
    create(broker.client(), "other")
    fill(broker, "other", 16)
    broker.wait_for_round()
    undelete = "undelete file://%s gone --execute" % broker.bucket
    assert "2.0 MB left under its disk limit" in printed(broker, undelete, 1)
    printed(broker, "configs set -n 1 %s=20MB" % KEY)
    printed(broker, undelete)
    assert start_of(broker, "gone") == start_of(broker, "other") == 0
    broker.stop()


run(a_lower_limit_shows_its_plan_and_needs_execute, resuming_the_cleanup_shows_what_the_limit_deletes, a_limit_is_a_size_or_a_share,
    a_higher_limit_that_deletes_needs_execute, the_plan_names_restored_records_in_the_bucket, an_undeleted_topic_must_fit_under_the_limit)

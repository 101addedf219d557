"""Resets, lag and deletions through the command and the JSON API.  tests/cluster/scenarios/test_groups_in_cluster.py has the same cases."""
import os
import struct
import subprocess
import time

from tests.harness.batches import Sent, batch_of
from tests.harness.crc import crc32c
from tests.harness.group_cases import SETTINGS, Site, cases_at
from tests.harness.groups import GroupClient
from tests.harness.http_api import plain_users
from tests.harness.penstock import BUILD, Broker, durable_files, run, wait_for

HOUR_MS = 3600 * 1000
ROOT = "root:secret"


def the_time_lag_is_the_age_of_the_first_unread_record() -> None:
    site.fill("backfill", 0)
    first_ms = int(time.time() * 1000) - 10 * HOUR_MS
    records = bytearray(batch_of([Sent(b"v", [])] * 10, step_ms=HOUR_MS, timestamp=first_ms))
    struct.pack_into(">q", records, 35, first_ms + 9 * HOUR_MS)  # the newest timestamp
    struct.pack_into(">I", records, 17, crc32c(bytes(records[21:])))
    assert broker.client().produce("backfill", bytes(records))[0] == 0
    for committed in 0, 4:
        site.commit("backfill", {("backfill", 0): committed})
        assert broker.get("/groups/backfill", login=ROOT)["lag_s"] // 3600 == 10 - committed


def a_file_cannot_give_a_partition_two_offsets() -> None:
    done = site.run("groups reset-offsets backfill --from-file - --execute", "backfill,0,1\nbackfill,0,2\n")
    assert "two different offsets" in done.stderr and site.committed("backfill") == {("backfill", 0): 4}, done


def an_empty_list_selects_no_partition() -> None:
    site.fill("unselected", 1)
    status, plan = broker.ask("POST", "/groups/backfill/offsets", {"to": "latest", "topics": {"backfill": [], "unselected": [0]}}, login=ROOT)
    assert status == 200 and [one["topic"] for one in plan["partitions"]] == ["unselected"], plan
    assert broker.ask("POST", "/groups/backfill/offsets", {"to": "latest", "topics": {"backfill": []}}, login=ROOT)[0] == 422


def a_damaged_digest_changes_nothing() -> None:
    reset = {"to": "latest", "execute": True}
    digest = broker.ask("POST", "/groups/backfill/offsets", {"to": "latest"}, login=ROOT)[1]["digest"]
    for damaged in "", ".", "10", digest[:16], digest[:-1], digest + ".1", digest[:17] + "9", digest[:17] + "9" * 30, digest[:17] + "-1", "x" + digest:
        assert broker.ask("POST", "/groups/backfill/offsets", reset | {"digest": damaged}, login=ROOT)[0] == 409, damaged
    assert broker.ask("POST", "/groups/backfill/offsets", reset, login=ROOT)[0] == 409
    assert site.committed("backfill") == {("backfill", 0): 4}


def a_reset_that_cannot_be_written_is_no_success() -> None:
    def reset() -> tuple[int, dict]:
        return broker.ask("POST", "/groups/backfill/offsets", {"to": "latest", "execute": True, "digest": digest}, login=ROOT)
    digest = broker.ask("POST", "/groups/backfill/offsets", {"to": "latest"}, login=ROOT)[1]["digest"]
    broker.fail("fdatasync", durable_files("__consumer_offsets-*"), "EIO")
    status, problem = reset()
    assert status == 503 and "may still take effect" in problem["detail"], problem
    broker.work()
    broker.restart()
    has_taken_effect = site.committed("backfill") == {("backfill", 0): 10}
    assert reset()[0] == (409 if has_taken_effect else 200)
    broker.restart()
    assert site.committed("backfill") == {("backfill", 0): 10}


def a_time_that_cannot_be_looked_up_skips_nothing() -> None:
    broker.cli("produce", "-t", "unreadable", stdin="record\n" * 5)
    broker.restart()  # the records are then in their segment only
    with open(os.path.join(broker.dir, "unreadable-0", "%020d.log" % 0), "r+b") as segment:
        segment.write(b"\xff" * 64)
    status, problem = broker.ask("POST", "/groups/unreadable/offsets", {"to": "time", "value": 1, "topics": {"unreadable": None}}, login=ROOT)
    assert status >= 500 and "cannot be read now" in problem["detail"], problem


def read_metrics(*words: str) -> list[str]:
    with broker.send("/metrics", login=ROOT) as response:
        return [line for line in response.read().decode().splitlines() if all(word in line for word in words)]


def many_groups_share_their_requests() -> None:
    client = GroupClient(broker.port)
    for number in range(230):
        assert client.commit("many%03d" % number, {("backfill", 0): number % 10}) == 0
    def count_fetches() -> int:
        return int(read_metrics("penstock_request_seconds_count{", '"OffsetFetch"')[0].split()[-1])
    before = count_fetches()
    lags = [10 - number % 10 for number in range(230)]
    assert [one["lag_records"] for one in broker.get("/groups?find=many&limit=1000", login=ROOT)["groups"]] == lags
    assert [int(line.split()[-2]) for line in site.must("groups list").splitlines() if line.startswith("many")] == lags
    assert count_fetches() - before < 10


def word_of(group: str) -> str:
    return broker.get("/groups/" + group, login=ROOT)["word"]


def a_queue_that_is_paused_or_waits_for_a_retry_is_healthy() -> None:
    site.must("queues create mail -p 1 --backoff 10m")
    site.must("queues create reports -p 1")
    site.must("queues send reports monthly")
    site.must("queues pause reports")
    assert word_of("reports") == "paused"
    site.must("queues send mail hello")
    with subprocess.Popen([os.path.join(BUILD, "penstock"), "queues", "receive", "mail", "--ack", "release", "-b", "127.0.0.1:%d" % broker.port],
                          stdout=subprocess.DEVNULL) as worker:
        try:
            wait_for(lambda: broker.get("/queues/mail", login=ROOT)["status"]["delayed"] == 1, "the back-off", 60)
            broker.shift_clock(5 * 60 * 1000)
            wait_for(lambda: word_of("mail") == "retrying", "the state", 60)
        finally:
            worker.kill()


def a_redrive_has_no_lag_in_the_metrics() -> None:
    assert read_metrics("penstock-redrive") and not read_metrics("penstock-redrive", "_lag_")


broker = Broker("data", [*SETTINGS, "listeners=PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0", "penstock.http.auth.listener=USERS",
                         "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT", *plain_users("USERS", "root", "reader"),
                         "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=2", "share.coordinator.state.topic.num.partitions=1"],
                http=True, faults=True).start()
site = Site({1: broker}, broker.port_of("USERS"))
run(*cases_at(site), the_time_lag_is_the_age_of_the_first_unread_record, a_file_cannot_give_a_partition_two_offsets,
    many_groups_share_their_requests, a_queue_that_is_paused_or_waits_for_a_retry_is_healthy, a_redrive_has_no_lag_in_the_metrics,
    an_empty_list_selects_no_partition, a_damaged_digest_changes_nothing, a_reset_that_cannot_be_written_is_no_success,
    a_time_that_cannot_be_looked_up_skips_nothing)
broker.stop()

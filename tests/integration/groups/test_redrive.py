"""`penstock redrive` and its routes in the JSON API: limits, progress, interruptions, concurrent runs and permissions."""
import json
import os
import time

from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import GZIP, Sent, raw_batches
from tests.harness.groups import GroupClient, join_request
from tests.harness.messages import ask
from tests.harness.openapi import Description
from tests.harness.penstock import run, wait_for
from tests.harness.redriving import FETCH, OFFSET_COMMIT, PRODUCE, HoldingProxy, dead_letter, output_of, start_redrive
from tests.harness.relaying import HOUR, RelayBroker, now_ms, read, send, values
from tests.harness.share_client import SETTINGS
from tests.harness.teams import TeamBroker, grant

QUICK = [*SETTINGS, "offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"]
JOBS = [b"%2600d" % i for i in range(250)]  # a batch has room for 100
SMALL_JOBS = [b"%d" % i for i in range(250)]


def fill(topic: str, jobs: list[bytes] = JOBS, settings: dict[str, str] | None = None) -> None:
    client = broker.client()
    create(client, topic, settings)
    create(client, "dlq." + topic)
    if jobs:
        send(client, "dlq." + topic, [dead_letter(topic, offset, job) for offset, job in enumerate(jobs)])


def redrive(topic: str, *flags: str, status: int = 0) -> str:
    return output_of(start_redrive(broker.port, topic, *flags), status)


def arrived(topic: str, offset: int = 0) -> list[bytes]:
    return values(read(broker.client(), topic, 0, offset))


def delete_records(topic: str, offset: int) -> None:
    request = {"timeoutMs": 60000, "topics": [{"name": topic, "partitions": [{"offset": offset}]}]}
    assert ask(broker.client(), "DeleteRecords", 2, request)["topics"][0]["partitions"][0]["errorCode"] == 0


def a_dry_run_lists_and_changes_nothing() -> None:
    fill("dry", JOBS[:2])
    send(broker.client(), "dlq.dry", [dead_letter("dry", 7, group="\x1b[2J\n"), dead_letter("other", 0, b"v")])
    *items, total = map(json.loads, redrive("dry", "--dry-run", "-J").splitlines())
    assert [(one["original_offset"], one["state"]) for one in items] == [(0, "ready"), (1, "ready"), (7, "missing")]
    assert total == {"topic": "dry", "sent": 2, "skipped": 2, "dry_run": True}
    text = redrive("dry", "--dry-run")
    assert "would send 2 back" in text and "--skip-missing" in text and "\x1b" not in text and text.count("\n") == 5, text
    assert arrived("dry") == [] and "dry" not in broker.cli("groups", "list")


def the_count_and_the_rate_limit_a_run() -> None:
    fill("slow")
    began = time.monotonic()
    assert redrive("slow", "-c", "41", "--rate", "100") == "sent 41 back to slow, skipped 0; more are left\n"
    assert time.monotonic() - began >= 0.4 and arrived("slow") == JOBS[:41]
    process = start_redrive(broker.port, "slow", "--rate", "1")
    wait_for(lambda: arrived("slow", 41), "the next record", 60)
    process.terminate()
    assert "more are left" in output_of(process, 1)
    redrive("slow")
    assert arrived("slow") == JOBS


def a_group_in_use_cannot_store_the_progress() -> None:
    fill("taken")
    broker.cli("consume", "--share", "workers", "taken", "-e", "--ack", "accept")
    # Version 3 joins in one step. Between two, the frequent expiry could delete the group, which is still empty.
    assert ask(broker.client(), "JoinGroup", 3, join_request("readers", session=600000))["errorCode"] == 0
    for group in ("workers", "readers"):
        assert "use --share" in redrive("taken", "-G", group, status=1)
    assert arrived("taken") == []


def a_reset_sends_again_and_too_many_groups_are_refused() -> None:
    fill("reset", JOBS[:2])
    statuses = [broker.ask("POST", "/topics/dlq.reset/redrive", {"topic": "reset", "share_group": group})[0]
                for group in ["workers", *map(str, range(64))]]
    assert statuses == [200] * 64 + [409] and "sent 0" in redrive("reset")
    broker.cli("groups", "reset-offsets", "penstock-redrive:dlq.reset:reset", "-t", "dlq.reset", "--to-earliest", "--execute")
    redrive("reset")
    assert arrived("reset") == JOBS[:2] * 2
    assert GroupClient(broker.port).commit("beyond", {("dlq.reset", 0): 3}) == 0
    assert "beyond the end" in redrive("reset", "-G", "beyond", status=1)


def an_original_that_is_newer_than_an_old_dead_letter_is_not_sent() -> None:
    fill("newer", [])
    client = broker.client()
    send(client, "newer", [Sent(b"right", [])], timestamp=now_ms() - 2 * HOUR)
    send(client, "newer", [Sent(b"unrelated", [])])
    send(client, "dlq.newer", [dead_letter("newer", 0), dead_letter("newer", 1)], timestamp=now_ms() - HOUR)
    assert "no longer has offset 1" in redrive("newer", status=1) and arrived("newer", 2) == [b"right"]


def large_records_go_back() -> None:
    fill("large", [])
    client, jobs = broker.client(), [os.urandom(1048400), bytes(1500000)]
    send(client, "large", [Sent(jobs[0], [])])
    send(client, "large", [Sent(jobs[1], [])], attributes=GZIP)
    send(client, "dlq.large", [dead_letter("large", 0), dead_letter("large", 1)])
    redrive("large")
    assert arrived("large", 2) == jobs

    jobs = [*SMALL_JOBS, bytes(5000), os.urandom(5000), b"last"]
    fill("narrow", jobs, {"max.message.bytes": "500"})
    assert "cannot send offset 251 of dlq.narrow 0" in redrive("narrow", status=1) and arrived("narrow") == jobs[:251]
    alter(client, TOPIC, "narrow", {"max.message.bytes": None})
    redrive("narrow")
    assert arrived("narrow") == jobs


def commits_of(*words: str) -> int:
    proxy.api_key, proxy.left = OFFSET_COMMIT, 0  # only counts
    broker.cli(*words)
    return -proxy.left


def a_batch_takes_one_commit_and_a_partition_one_more() -> None:
    fill("three")
    assert commits_of("redrive", "dlq.three", "three") == 4
    fill("one", SMALL_JOBS * 4)
    assert commits_of("redrive", "dlq.one", "one") == 2 and arrived("one") == SMALL_JOBS * 4


def a_record_that_is_too_large_does_not_make_later_ones_go_alone() -> None:
    jobs = [bytes(30000), *SMALL_JOBS]
    for topic, letters in ("first", jobs), ("between", SMALL_JOBS + jobs):
        fill(topic, letters, {"max.message.bytes": "20000"})
        assert commits_of("redrive", "dlq." + topic, topic) <= 8 and arrived(topic) == letters


def at_most_1000_jobs_are_in_doubt() -> None:
    fill("tiny", SMALL_JOBS * 5)
    proxy.kill_at(OFFSET_COMMIT, 2, "tiny")
    delete_records("tiny", -1)
    assert "offsets 0 to 999 " in redrive("tiny", status=1)


def an_unconfirmed_batch_is_planned_and_stays_within_the_count() -> None:
    fill("counted")
    proxy.kill_at(PRODUCE, 1, "counted")
    for flags in (["--dry-run", "-q"], []):
        assert "a count of at least 100" in redrive("counted", "-c", "99", *flags, status=1)
    status, problem = broker.ask("POST", "/topics/dlq.counted/redrive", {"topic": "counted", "count": 1})
    assert (status, problem["field"]) == (409, "count") and arrived("counted") == []
    assert "would send 100 back" in redrive("counted", "--share", "others", "--dry-run", "-q")
    assert "would send 101 back" in redrive("counted", "-c", "101", "--dry-run", "-q")
    assert "sent 101 back" in redrive("counted", "-c", "101") and arrived("counted") == JOBS[:101]


def a_count_that_is_used_up_leaves_an_unconfirmed_batch_alone() -> None:
    client = broker.client()
    create(client, "spent")
    create(client, "dlq.spent", partitions=2)
    send(client, "dlq.spent", [dead_letter("spent", offset, b"old") for offset in range(3)], partition=1)
    proxy.kill_at(PRODUCE, 1, "spent")
    send(client, "dlq.spent", [dead_letter("spent", 3, b"new")])
    for flags in (["--dry-run", "-q"], []):
        output = redrive("spent", "-c", "1", *flags)
        assert " 1 back" in output and "more are left" in output, output
    assert "sent 3 back" in redrive("spent") and arrived("spent") == [b"new", b"old", b"old", b"old"]


def a_run_confirms_its_batch_before_it_waits() -> None:
    def is_confirmed() -> bool:
        offset, metadata = groups.committed("penstock-redrive:dlq.waiting:waiting").get(("dlq.waiting", 0), (0, ""))
        return offset > 0 and metadata.split(",")[4] == "0"  # the end of the unconfirmed batch

    groups = GroupClient(broker.port)
    fill("waiting")
    process = start_redrive(broker.port, "waiting", "--rate", "1")
    try:
        wait_for(is_confirmed, "a progress without an unconfirmed batch", 60)
    finally:
        process.kill()
    output_of(process, -9)


def a_run_that_is_stopped_confirms_its_last_batch() -> None:
    fill("stopped")
    process, release = proxy.hold(PRODUCE, 1, "stopped")
    process.terminate()
    release.set()
    assert "sent 100" in output_of(process, 1)
    delete_records("stopped", 100)  # an unconfirmed batch would now be in doubt
    assert "sent 150" in redrive("stopped") and arrived("stopped", 100) == JOBS[100:]


def a_kill_at_any_request_repeats_and_loses_nothing() -> None:
    points = {"killed-%d-%d" % (key, number): (key, number) for key, count in ((PRODUCE, 3), (OFFSET_COMMIT, 4)) for number in range(1, count + 1)}
    for topic, point in points.items():
        fill(topic)
        proxy.kill_at(*point, topic)
    broker.kill()
    broker.start(broker.port)
    for topic in points:
        left = len(JOBS) - len(arrived(topic))
        assert "would send %d back" % left in redrive(topic, "--dry-run", "-q") and "sent %d back" % left in redrive(topic)
        assert arrived(topic) == JOBS, topic


def a_run_that_was_taken_over_adds_nothing() -> None:
    for key, number in ((PRODUCE, 1), (PRODUCE, 2), (OFFSET_COMMIT, 1), (OFFSET_COMMIT, 2), (OFFSET_COMMIT, 3)):
        topic = "paused-%d-%d" % (key, number)
        fill(topic)
        process, release = proxy.hold(key, number, topic)
        assert broker.ask("POST", "/topics/dlq.%s/redrive" % topic, {"topic": topic})[0] == 200
        release.set()
        assert "has taken over" in output_of(process, 1)
        assert "sent 0" in redrive(topic) and arrived(topic) == JOBS, topic


def a_failed_write_repeats_and_loses_nothing() -> None:
    fill("failing")
    process, release = proxy.hold(PRODUCE, 2, "failing")
    broker.fail("pwritev", "/failing-0/*.log", "ENOSPC")
    proxy.left = 1  # holds the retry
    release.set()
    release = proxy.held.get(timeout=120)
    assert arrived("failing") == JOBS[:100]
    broker.fail("pwritev", "/__consumer_offsets-0/*.log", "EIO")
    release.set()
    wait_for(lambda: broker.has_logged("log.offline"), "the commit to fail", 60)
    broker.kill()
    broker.work()
    broker.start(broker.port)
    assert "sent 250" in output_of(process) and arrived("failing") == JOBS


def a_refused_retry_does_not_repeat_a_batch_that_has_arrived() -> None:
    fill("retried")
    process, release = proxy.hold(PRODUCE, 1, "retried")
    proxy.left, proxy.loses_response = 1, True
    release.set()
    release = proxy.held.get(timeout=120)
    alter(broker.client(), TOPIC, "retried", {"max.message.bytes": "5000"})
    release.set()
    process.communicate(timeout=180)
    redrive("retried")
    assert arrived("retried") == JOBS, len(arrived("retried"))


def the_progress_of_a_deleted_dead_letter_topic_hides_no_new_letters() -> None:
    def create_again() -> None:
        assert client.delete_topic("dlq.again") == 0
        create(client, "dlq.again")
        wait_for(lambda: GroupClient(broker.port).committed(group) == {}, "the progress to be deleted", 60)
        send(client, "dlq.again", [dead_letter("again", offset, job) for offset, job in enumerate(JOBS)])

    client, group = broker.client(), "penstock-redrive:dlq.again:again"
    fill("again")
    redrive("again")
    create_again()
    process, release = proxy.hold(PRODUCE, 1, "again")
    create_again()
    release.set()  # this run goes on to commit its offsets under the same name
    assert "sent 250" in output_of(process) and "an earlier topic" in redrive("again", status=1)
    broker.cli("groups", "reset-offsets", group, "-t", "dlq.again", "--to-earliest", "--execute")
    redrive("again")
    assert arrived("again") == JOBS * 3


def an_original_past_the_ttl_can_still_go_back() -> None:
    fill("expired", [], {"penstock.ttl.ms": str(HOUR)})
    client = broker.client()
    send(client, "expired", [Sent(b"late", [])], timestamp=now_ms() - 2 * HOUR)
    send(client, "dlq.expired", [dead_letter("expired", 0)])
    wait_for(lambda: arrived("expired") == [], "the TTL to apply", 60)
    assert "penstock.ttl.ms" in redrive("expired", status=1)
    alter(client, TOPIC, "expired", {"penstock.ttl.ms": None})
    wait_for(lambda: arrived("expired"), "the TTL to end", 60)
    assert "sent 1" in redrive("expired") and arrived("expired", 1) == [b"late"]


def deleted_originals_do_not_take_a_request_each() -> None:
    fill("removed", [None] * len(JOBS))
    send(broker.client(), "removed", [Sent(job, []) for job in JOBS], timestamp=now_ms() - HOUR)
    delete_records("removed", 249)
    proxy.api_key, proxy.left = FETCH, 0  # only counts
    assert "skipped 249" in redrive("removed", "--skip-missing") and -proxy.left < 10, proxy.left
    assert arrived("removed", 250) == JOBS[249:]


def the_command_compresses_as_it_is_told() -> None:
    fill("packed", [bytes(1000)])
    redrive("packed", "-X", "compression.type=gzip")
    assert [one.attributes for one in raw_batches(broker.client().fetch("packed", 0)[2])] == [GZIP]


def the_user_decides_on_a_batch_that_left_no_trace() -> None:
    for action, wanted in (("send", JOBS), ("skip", JOBS[100:])):
        fill(action)
        proxy.kill_at(OFFSET_COMMIT, 2, action)
        delete_records(action, 100)
        assert "offsets 0 to 99" in redrive(action, status=1)
        status, problem = broker.ask("POST", "/topics/dlq.%s/redrive" % action, {"topic": action})
        assert (status, problem["field"]) == (409, "in_doubt")
        redrive(action, "--in-doubt", action)
        assert arrived(action, 100) == wanted


def a_year_later_nothing_is_sent_again() -> None:
    groups = GroupClient(broker.port)
    for topic in ("old", "own", "arrived", "unsent"):
        fill(topic)
    for group in ("penstock-redrive:dlq.old:old", "ordinary"):  # as an earlier release commits
        assert groups.commit(group, {("dlq.old", 0): 200}) == 0
    redrive("own", "-G", "mine")
    proxy.kill_at(OFFSET_COMMIT, 3, "arrived")
    proxy.kill_at(PRODUCE, 2, "unsent")
    broker.shift_clock(365 * 24 * HOUR)
    wait_for(lambda: groups.committed("ordinary") == {}, "ordinary offsets to expire", 60)
    broker.stop()
    client = broker.start(broker.port).client()  # a start drops the expired producer ids
    request = {"topics": [{"name": topic, "partitionIndexes": [0]} for topic in ("arrived", "unsent")]}
    assert not any(one["partitions"][0]["activeProducers"] for one in ask(client, "DescribeProducers", 0, request)["topics"])
    for topic, flags, wanted in (("old", (), JOBS[200:]), ("own", ("-G", "mine"), JOBS), ("arrived", (), JOBS), ("unsent", (), JOBS)):
        redrive(topic, *flags)
        assert arrived(topic) == wanted, topic


def the_api_needs_each_permission() -> None:
    fill("jobs", [])
    admin, body = broker.client(), {"topic": "jobs"}
    send(admin, "jobs", [Sent(b"secret", [])])
    send(admin, "dlq.jobs", [dead_letter("jobs", 0)])
    rights = ["READ Topic dlq.jobs", "READ Topic jobs", "WRITE Topic jobs"]
    for lacking in rights:
        grant(admin, "alice", *(right for right in rights if right != lacking))
        assert broker.ask("POST", "/topics/dlq.jobs/redrive", body, login="alice:secret")[0] == 403, lacking
        listed = broker.ask("GET", "/topics/dlq.jobs/dead-letters?topic=jobs", login="alice:secret")
        assert listed[0] == (200 if lacking.startswith("WRITE") else 403), (lacking, listed)
    assert listed[1]["dead_letters"][0]["record"]["value"]["text"] == "secret" and arrived("jobs", 1) == []
    grant(admin, "alice", *rights)
    sent = broker.ask("POST", "/topics/dlq.jobs/redrive", body, login="alice:secret")
    assert sent[1]["sent"] == 1 and "sent 0" in broker.command_of("alice", "redrive", "dlq.jobs", "jobs")
    description = Description(broker.get("/openapi.json"))
    description.check_answer(description.document["paths"]["/topics/{topic}/dead-letters"]["get"], listed, "the list")
    description.check_answer(description.document["paths"]["/topics/{topic}/redrive"]["post"], sent, "the redrive")


def a_quota_does_not_hold_a_request_beyond_its_time() -> None:
    fill("limited", JOBS[:101])
    admin = broker.client()
    grant(admin, "alice", "READ Topic dlq.limited", "READ Group penstock-redrive:dlq.limited:limited", "WRITE Topic limited")
    quota = {"entity": [{"entityType": "user", "entityName": "alice"}], "ops": [{"key": "producer_byte_rate", "value": 1000.0}]}
    assert ask(admin, "AlterClientQuotas", 1, {"entries": [quota]})["entries"][0]["errorCode"] == 0
    first, second = (broker.ask("POST", "/topics/dlq.limited/redrive", {"topic": "limited"}, login="alice:secret") for _ in range(2))
    assert (first[1]["sent"], first[1]["more"], second[0]) == (100, True, 429), (first, second)


def the_api_refuses_bad_input() -> None:
    for wrong in ({"topic": ""}, {"topic": "dlq.jobs"}, {"count": 0}, {"rate": -1}, {"share_group": ""}, {"dryrun": True}, {"in_doubt": "maybe"}):
        assert broker.ask("POST", "/topics/dlq.jobs/redrive", {"topic": "jobs", **wrong})[0] == 400, wrong
    assert broker.ask("GET", "/topics/dlq.jobs/dead-letters?topic=none")[0] == 404


proxy = HoldingProxy()
broker = RelayBroker("data", [*QUICK, "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % proxy.port, "log.retention.ms=-1",
                              "offsets.retention.minutes=10080", "offsets.retention.check.interval.ms=100",
                              "group.share.min.heartbeat.interval.ms=200", "group.share.heartbeat.interval.ms=200"]).start()
proxy.target = broker.port
run(a_dry_run_lists_and_changes_nothing, the_count_and_the_rate_limit_a_run, a_group_in_use_cannot_store_the_progress,
    a_reset_sends_again_and_too_many_groups_are_refused, an_original_that_is_newer_than_an_old_dead_letter_is_not_sent, large_records_go_back,
    a_batch_takes_one_commit_and_a_partition_one_more, a_record_that_is_too_large_does_not_make_later_ones_go_alone,
    at_most_1000_jobs_are_in_doubt, an_unconfirmed_batch_is_planned_and_stays_within_the_count,
    a_count_that_is_used_up_leaves_an_unconfirmed_batch_alone, a_run_confirms_its_batch_before_it_waits, a_run_that_is_stopped_confirms_its_last_batch,
    a_kill_at_any_request_repeats_and_loses_nothing, a_run_that_was_taken_over_adds_nothing, a_failed_write_repeats_and_loses_nothing,
    a_refused_retry_does_not_repeat_a_batch_that_has_arrived, the_progress_of_a_deleted_dead_letter_topic_hides_no_new_letters,
    an_original_past_the_ttl_can_still_go_back, deleted_originals_do_not_take_a_request_each, the_command_compresses_as_it_is_told,
    the_user_decides_on_a_batch_that_left_no_trace, a_year_later_nothing_is_sent_again)
broker.stop()
broker = TeamBroker("teams", QUICK).start()
run(the_api_needs_each_permission, a_quota_does_not_hold_a_request_beyond_its_time, the_api_refuses_bad_input)
broker.stop()

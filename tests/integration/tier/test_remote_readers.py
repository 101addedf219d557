"""The broker's own readers get what only the store has, and skip nothing while it fails."""
from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import Sent, parse_batches
from tests.harness.http_workers import new_queue
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.redriving import dead_letter, output_of, start_redrive
from tests.harness.relaying import now_ms, read_until, send
from tests.harness.remote_reads import DENIED, ONE_CHUNK, fill_store, push_to_store, start_with_mock, wait_for_faults
from tests.harness.share_client import REJECT, SETTINGS, Queue, offsets
from tests.harness.stores import HELD
from tests.harness.tiering import EARLIEST_LOCAL, TIERED

HOUR_MS = 3600000
mock, broker = start_with_mock("readers", ONE_CHUNK, "penstock.tier.chunk.bytes=4000", "remote.fetch.max.wait.ms=60000", *SETTINGS, http=True)
client = broker.client()


def tiered_queue(name, settings=None, start=0):
    return Queue(broker, name, settings, configs=tuple(TIERED.items()), start=start)


def fail_downloads(fault=DENIED):
    mock.requests.clear()
    mock.fail(fault, "GET", ".seg")


def a_share_group_and_its_dead_letters_wait_for_the_store():
    create(client, "dlq.jobs", {"errors.deadletterqueue.group.enable": "true"})
    queue = tiered_queue("jobs", {"errors.deadletterqueue.topic.name": "dlq.jobs", "errors.deadletterqueue.copy.record.enable": "true"})
    values, member, taken = fill_store(broker, "jobs", 8), queue.member(), []
    fail_downloads()
    wait_for(lambda: taken.extend(member.fetch(wait_ms=50)) or mock.count("GET", ".seg") >= 2, "two attempts")
    mock.release()
    while len(taken) < len(values):
        taken += member.take(most=2)
    assert [one.record.value for one in taken] == values
    fail_downloads()
    assert member.ack((0, 5, REJECT)) == 0
    wait_for_faults(mock)
    mock.release()
    assert [one.value for one in read_until(client, "dlq.jobs", values[5])] == values[:6]


def a_share_group_starts_at_a_time():
    queue = tiered_queue("since", {"share.auto.offset.reset": "by_duration:PT1H"}, start=-1)
    broker.fill("since", 5, timestamp=now_ms() - 2 * HOUR_MS)
    fill_store(broker, "since", 3)
    member = queue.member()
    fail_downloads()
    wait_for(lambda: member.fetch(wait_ms=50) or mock.count("GET", ".seg") >= 2, "two attempts")
    mock.release()
    assert offsets(wait_for(lambda: member.fetch(wait_ms=100), "records"))[0] == 5


def expired_records_stay_hidden():
    queue = tiered_queue("ttl")
    broker.fill("ttl", 5, timestamp=now_ms() - 4 * HOUR_MS)
    broker.fill("ttl", 3, timestamp=now_ms() - 2 * HOUR_MS)
    push_to_store(broker, "ttl", timestamp=now_ms() - 2 * HOUR_MS)
    broker.fill("ttl", 1)
    for hours, first in ((1, 13), (3, 5)):
        assert alter(client, TOPIC, "ttl", {"penstock.ttl.ms": hours * HOUR_MS})[0] == 0
        assert parse_batches(client.fetch("ttl", 0)[2])[0][0] == first
    assert offsets(queue.member().take())[0] == 5


def a_derived_topic_waits_for_the_store():
    broker.create_tiered("all")
    values = fill_store(broker, "all", 8)
    fail_downloads()
    create(client, "copy", {"penstock.copy.of": "all"})
    broker.wait_for_event("the object store cannot supply")
    mock.release()
    assert [one.value for one in read_until(client, "copy", values[-1])] == values


def searches_and_lookups_cover_both_tiers():
    broker.create_tiered("keys", {"penstock.index": "key"})
    wanted = []
    for _ in range(2):
        wanted.append(send(client, "keys", [Sent(b"x", [], b"other"), Sent(b"x", [], b"mine")]) + 1)
        push_to_store(broker, "keys")
    wanted.append(send(client, "keys", [Sent(b"x", [], b"mine")]))
    for start in ("oldest", "t0", "newest"):
        lines = broker.get("/topics/keys/records?from=" + start)
        assert sorted(line["record"]["offset"] for line in lines if "record" in line) == list(range(15)), lines[-1]
    found, place = [], "0:0"
    while place:
        page = broker.get("/topics/keys/find?key=mine&from=" + place)
        found, place = found + [one["offset"] for one in page["records"]], page["next"]
    assert found == wanted
    assert broker.get("/topics/keys/records/0/1")["offset"] == 1


def a_failed_search_moves_no_group():
    broker.create_tiered("reset")
    fill_store(broker, "reset", 4)
    commit = {"groupId": "g", "generationIdOrMemberEpoch": -1, "topics": [{"name": "reset", "partitions": [{"committedOffset": 2}]}]}
    wait_for(lambda: ask(client, "FindCoordinator", 0, {"key": "g"})["errorCode"] == 0, "a coordinator")
    wait_for(lambda: ask(client, "OffsetCommit", 8, commit)["topics"][0]["partitions"][0]["errorCode"] == 0, "the commit")
    reset = {"to": "time", "value": 1, "topics": {"reset": None}}
    fail_downloads()
    status, problem = broker.ask("POST", "/groups/g/offsets", reset)
    assert status == 503, problem
    status, problem = broker.ask("GET", "/topics/reset/records/0/1")
    assert status == 503 and "object store" in problem["detail"], problem
    mock.release()
    wait_for(lambda: broker.ask("POST", "/groups/g/offsets", reset)[0] == 200, "the reset")


def http_workers_and_redrive_read_history():
    worker = new_queue(broker, "web", topic_settings=TIERED)
    count = len(fill_store(broker, "web", 4))
    assert [job["offset"] for job in worker.take(count)] == list(range(count))
    create(client, "again")
    broker.create_tiered("dlq.again")
    for offset in range(9):
        send(client, "dlq.again", [dead_letter("again", offset, b"%d" % offset * 1000)])
    broker.wait_for_offset("dlq.again", EARLIEST_LOCAL, 3)
    output_of(start_redrive(broker.port, "again"))
    assert len(read_until(client, "again", b"8" * 1000)) == 9


def a_topic_without_local_records_shows_its_last_write():
    broker.create_tiered("idle", {"local.retention.bytes": "0"})
    written_ms = now_ms() - HOUR_MS
    broker.fill("idle", 1, timestamp=written_ms)
    broker.wait_for_offset("idle", EARLIEST_LOCAL, 1)
    wait_for(lambda: broker.get("/topics/idle")["bytes"] == 0, "the deletion")
    assert broker.get("/topics/idle")["written_ms"] == written_ms
    from_peer = {"replicaId": -1, "wantsLastWrite": True, "topics": [{"name": "idle", "partitions": [{"currentLeaderEpoch": -1, "timestamp": -3}]}]}
    assert ask(client, "ListOffsets", 7, from_peer)["topics"][0]["partitions"][0]["timestamp"] == written_ms
    assert mock.count("GET", "/idle/") == 0


def a_stop_ends_all_waits():
    queue = tiered_queue("stop")
    fill_store(broker, "stop", 4)
    fail_downloads(HELD)
    create(client, "stop-copy", {"penstock.copy.of": "stop"})
    assert queue.member().fetch(wait_ms=50) == []
    wait_for_faults(mock)


run(a_share_group_and_its_dead_letters_wait_for_the_store, a_share_group_starts_at_a_time, expired_records_stay_hidden,
    a_derived_topic_waits_for_the_store, searches_and_lookups_cover_both_tiers, a_failed_search_moves_no_group,
    http_workers_and_redrive_read_history, a_topic_without_local_records_shows_its_last_write, a_stop_ends_all_waits)
assert not broker.has_logged("log.damaged")
broker.stop()

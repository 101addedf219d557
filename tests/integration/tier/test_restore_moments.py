"""The parts of a cluster's backup are from different moments, and the restore makes them fit."""
from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.relaying import at, named, now_ms, read_until, scheduled, send, values
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker, commit_in_transaction
from tests.harness.schemas import Schemas, avro_record
from tests.harness.share_client import ACCEPT, Member, Queue, offsets, topic_id
from tests.harness.tiering import EARLIEST_PENDING, LATEST, SMALL_SEGMENTS, value_at
from tests.harness.transactions import Producer, read_committed


def test_readers_that_were_ahead_skip_no_new_record():
    broker = BackedUpBroker("ahead", KEEP_ROUNDS).start()
    queue = Queue(broker, "jobs")
    create(broker.client(), "derived", {"penstock.copy.of": "jobs"})
    queue.add(4)
    broker.remember_bucket()
    queue.reconnect()
    queue.add(6)
    member = queue.member()
    wait_for(lambda: 9 in offsets(member.fetch()), "all jobs")
    assert member.ack((0, 1, ACCEPT), (3, 9, ACCEPT)) == 0
    assert broker.groups().commit("ahead", {("jobs", 0): 10}) == broker.groups().commit("behind", {("jobs", 0): 10}) == 0
    assert broker.groups().commit("behind", {("jobs", 0): 2}) == 0
    broker.wait_for_offset("derived", LATEST, 10)
    broker.stop()
    broker.turn_back("jobs")
    moved = broker.come_back().of("position")
    queue.reconnect()
    queue.add(8)
    assert (broker.positions("ahead"), broker.positions("behind")) == ({("jobs", 0): 4}, {("jobs", 0): 2})
    member, delivered = queue.member(), []
    new = range(2000000, 2000008)  # the filtered topic has the lost offsets on record, so a gap follows them
    while new[-1] not in delivered:
        delivered += offsets(member.take())
    assert sorted(delivered) == [2, *new], delivered
    broker.wait_for_offset("derived", LATEST, 18)
    assert sorted((line["group"], line["offset"]) for line in moved) == [("ahead", 4), ("jobs", 4)]
    broker.kill()


def test_each_restore_of_one_round_gives_new_schema_ids():
    broker = BackedUpBroker("again", KEEP_ROUNDS, http=True).start()
    create(broker.client(), "orders")
    broker.fill("orders", 4)
    assert broker.groups().commit("billing", {("orders", 0): 10}) == 0
    ids = [Schemas(broker).register("a", avro_record("A"))]
    broker.remember_bucket()
    for name in "B", "C", "D":
        ids.append(Schemas(broker).register(name, avro_record(name)))
        broker.stop()
        broker.come_back("--head", broker.remembered_round)
        assert broker.positions("billing") == {("orders", 0): 4}
        broker.fill("orders", 8)
    assert len(set(ids)) == 4, ids
    broker.kill()


def test_open_transactions_end_as_they_did():
    broker = BackedUpBroker("transactions", KEEP_ROUNDS).start()
    create(broker.client(), "cut", SMALL_SEGMENTS)
    create(broker.client(), "open")
    committing, aborting, undecided = (Producer(broker.client(), name) for name in "abc")
    for index in range(3):
        assert committing.send("cut", [value_at(index)])[0] == aborting.send("cut", [value_at(index, b"no")])[0] == 0
    assert committing.end() == aborting.end(commit=False) == undecided.send("open", [b"undecided"])[0] == 0
    behind = broker.fill("open", 1)
    broker.wait_for_offset("cut", EARLIEST_PENDING, 4)
    broker.stop()
    broker.edit_last_round("object", "cut")
    summary = broker.come_back("--partial-transactions").lines[-1]
    assert (summary["committedTransactions"], summary["abortedTransactions"]) == (1, 2), summary
    undecided.client = client = broker.client()
    successor = Producer(client, "a")
    assert undecided.end() != 0 and undecided.send("open", [b"late"])[0] != 0
    assert successor.send("cut", [b"new"])[0] == successor.end() == 0
    for topic, wanted in ("cut", [value_at(0), value_at(1), b"new"]), ("open", behind):
        broker.batches(topic)  # downloads them
        assert read_committed(client, topic) == wanted
    broker.kill()


def process(broker, offset, *more):
    producer = Producer(broker.groups(), "job")
    assert producer.send("output", [b"result"])[0] == 0
    commit_in_transaction(producer, "job", offset, "input", "purged", *more)
    assert producer.end() == 0
    wait_for(lambda: broker.positions("job").get(("input", 0)) == offset, "the marker")


def test_input_is_read_again_if_its_output_may_be_lost():
    broker = BackedUpBroker("pipeline", KEEP_ROUNDS).start()
    for topic in "input", "purged", "new", "output":
        create(broker.client(), topic)
        broker.fill(topic, 9)
    assert broker.groups().commit("plain", {("input", 0): 1}) == 0

    process(broker, 2)
    process(broker, 3)
    broker.stop()
    assert not broker.come_back().of("position")
    broker.remember_bucket()
    process(broker, 6)
    process(broker, 9, "new")
    assert broker.groups().commit("plain", {("input", 0): 9}) == broker.client().delete_records("purged", 5)[0] == 0
    broker.stop()
    broker.turn_back("output")
    assert len(broker.come_back().of("position")) == 3
    assert broker.positions("job") == {("input", 0): 3, ("purged", 0): 5, ("new", 0): 0} and broker.positions("plain") == {("input", 0): 9}
    broker.kill()


def test_the_metadata_is_older_than_a_topic():
    broker = BackedUpBroker("topics", KEEP_ROUNDS).start()
    create(broker.client(), "deleted", SMALL_SEGMENTS)
    broker.fill("deleted", 5)
    broker.wait_for_offset("deleted", EARLIEST_PENDING, 4)
    assert broker.groups().delete_topic("deleted") == 0
    broker.remember_bucket()
    create(broker.client(), "young", SMALL_SEGMENTS)
    broker.fill("young", 5)
    broker.wait_for_offset("young", EARLIEST_PENDING, 4)
    assert broker.groups().commit("billing", {("young", 0): 2}) == 0
    broker.stop()
    broker.edit_last_round("metadata")
    broker.come_back("--rehearse")
    assert broker.positions("billing") == {}
    outcome = broker.come_back("--rehearse", "--head", broker.remembered_round)
    assert {line["topic"]: line["reason"] for line in outcome.of("omitted")} == {"young": "unknown", "deleted": "deleted"}
    broker.come_back("--unknown-topics", "--head", broker.remembered_round)
    assert len(read_committed(broker.client(), "young")) == 4
    broker.kill()


def test_a_share_group_without_its_state_and_a_waiting_record_go_on():
    broker = BackedUpBroker("stateless", KEEP_ROUNDS, faults=True).start()
    create(broker.client(), "jobs")
    create(broker.client(), "later", {"penstock.deliver.to": "jobs"})
    broker.cli("configs", "set", "-G", "workers", "share.auto.offset.reset=earliest")
    assert broker.client().produce("jobs", batch([b"now"]))[0] == 0
    send(broker.client(), "later", [at(b"later", now_ms() + 3600000)])
    broker.remember_bucket()

    def first_job():
        client = broker.groups()
        ask(client, "ShareGroupHeartbeat", 1, {"groupId": "workers", "memberId": "m", "memberEpoch": 0, "subscribedTopicNames": ["jobs"]})
        return Member(client, "workers", [(topic_id(client, "jobs"), 0)]).fetch(wait_ms=100)

    wait_for(first_job, "a job")
    broker.stop()
    broker.turn_back("__share_group_state")
    broker.shift_clock(3600000)
    broker.come_back()
    assert offsets(wait_for(first_job, "the job again"))[0] == 0
    broker.wait_for_offset("jobs", LATEST, 2)
    broker.kill()


def test_a_delivery_that_the_target_lacks_is_repeated_once():
    broker = BackedUpBroker("delivered", KEEP_ROUNDS, http=True).start()
    create(broker.client(), "jobs", SMALL_SEGMENTS)
    create(broker.client(), "later", {"penstock.deliver.to": "jobs"})
    broker.remember_bucket()
    wanted = [*map(value_at, range(6)), b"id", b"last"]
    for value in wanted:
        send(broker.client(), "later", [(named if value == b"id" else at)(value, now_ms())])
        read_until(broker.client(), "jobs", value)
    waiting = send(broker.client(), "later", [named(b"id", now_ms() + 3600000)])
    broker.wait_for_offset("jobs", EARLIEST_PENDING, 4)
    broker.stop()
    broker.edit_last_round("object", "jobs")
    for marker in b"first", b"second":
        broker.come_back()
        broker.batches("jobs")  # downloads them
        send(broker.client(), "later", [at(marker, now_ms())])
        wanted.append(marker)
        assert sorted(values(read_until(broker.client(), "jobs", marker))) == sorted(wanted)
        assert waiting in [record["offset"] for record in scheduled(broker, "later")]
        broker.stop()


def test_offsets_do_not_expire_before_the_cleanup_resumes():
    broker = BackedUpBroker("week", ["offsets.retention.minutes=10080", "offsets.retention.check.interval.ms=20"], faults=True).start()
    create(broker.client(), "orders")
    assert broker.groups().commit("billing", {("orders", 0): 0}) == 0
    broker.stop()
    broker.shift_clock(8 * 86400000)
    broker.come_back()
    create(broker.client(), "deleted")
    assert broker.groups().commit("witness", {("deleted", 0): 0}) == broker.client().delete_topic("deleted") == 0
    wait_for(lambda: "witness" not in str(broker.groups().list_groups()), "a check of the groups")
    assert broker.positions("billing") == {("orders", 0): 0}
    broker.resume_cleanup()
    wait_for(lambda: not broker.positions("billing"), "the expiry")
    broker.kill()


def test_records_in_the_bucket_are_not_scheduled():
    broker, link = BackedUpBroker("scheduled", KEEP_ROUNDS).start(), {"penstock.deliver.to": "jobs"}
    create(broker.client(), "jobs")
    create(broker.client(), "plain", SMALL_SEGMENTS, 2)
    broker.fill("plain", 5, partition=1)
    broker.wait_for_offset("plain", EARLIEST_PENDING, 4, partition=1)
    create(broker.client(), "later", {**SMALL_SEGMENTS, **link})
    broker.remember_bucket()
    assert alter(broker.client(), TOPIC, "later", dict.fromkeys(link))[0] == 0
    broker.stop()
    broker.start().fill("later", 5)
    broker.wait_for_offset("later", EARLIEST_PENDING, 4)
    broker.stop()
    broker.edit_last_round("metadata")
    broker.come_back()
    error, text = alter(broker.client(), TOPIC, "plain", link)
    assert error != 0 and "only in the object store" in text
    assert "only in the object store" in broker.logged_lines(" relay.blocked ")[0]
    send(broker.client(), "later", [at(b"new", now_ms())])
    assert broker.client().delete_records("later", 5)[0] == 0
    read_until(broker.client(), "jobs", b"new")
    broker.kill()


def test_a_first_backup_has_not_finished():
    broker = BackedUpBroker("unfinished", KEEP_ROUNDS).start()
    for topic in "input", "purged", "output":
        create(broker.client(), topic)
        broker.fill(topic, 9)
    process(broker, 9)
    assert broker.groups().commit("reader", {("output", 0): 9}) == 0
    broker.stop()
    broker.edit_last_round("nothing", "output")
    assert [line["topic"] for line in broker.look("verify", "-q", code=1).of("partition")] == ["output"]
    broker.lose_disk()
    assert "from that time" in broker.restore("--at", "now", code=1).errors
    assert "finish the first one" in broker.restore(code=1).errors
    assert broker.come_back("--accept-loss").partition("output")["isUnfinished"]
    assert broker.positions("job") == {("input", 0): 0, ("purged", 0): 0} and broker.positions("reader") == {("output", 0): 0}
    broker.kill()


BackedUpBroker.keeps_gaps = True
run(test_readers_that_were_ahead_skip_no_new_record, test_each_restore_of_one_round_gives_new_schema_ids, test_open_transactions_end_as_they_did,
    test_input_is_read_again_if_its_output_may_be_lost, test_the_metadata_is_older_than_a_topic,
    test_a_share_group_without_its_state_and_a_waiting_record_go_on, test_a_delivery_that_the_target_lacks_is_repeated_once,
    test_offsets_do_not_expire_before_the_cleanup_resumes, test_records_in_the_bucket_are_not_scheduled, test_a_first_backup_has_not_finished)

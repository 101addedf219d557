"""Holds the number of syncs that a client waits for, one after the other."""
import json
import os
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import new_topic
from tests.harness.groups import GroupClient
from tests.harness.journal import skip_in_memory
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.sync_gate import COPY, JOURNAL, LOG, ROOT, GatedBroker
from tests.harness.transactions import TRANSACTIONAL, Producer, read_committed

SEGMENT = "%020d.log" % 0
ITEMS = 16  # a broker takes so many items of a request at once, however slow it is
SETTINGS = ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]


def a_new_topic_and_its_first_record_take_three():
    broker = GatedBroker("first").start()
    client = broker.client()
    broker.expect_turns(lambda: create(client, "t"), [LOG, COPY], [ROOT, "t-0/partition.metadata.tmp"])
    assert broker.expect_turns(lambda: client.produce("t", batch([b"first"])), ["t-0", "t-0/" + SEGMENT, "t-0/leader-epoch-checkpoint.tmp"]) == (0, 0)

    # A power cut may take the name of the epoch file, even after a checkpoint of the recovery point.
    broker.lose_power()
    os.remove(Path(broker.dir, "t-0/leader-epoch-checkpoint"))
    Path(broker.dir, "recovery-point-offset-checkpoint").write_text("0\n1\nt 0 1\n")
    assert broker.start().client().read_all("t") == [b"first"]
    broker.stop()
    assert Path(broker.dir, "t-0/leader-epoch-checkpoint").read_text() == "0\n1\n0 0\n"
    assert " ERROR " not in broker.text()


def no_first_record_is_acknowledged_if_a_sync_beside_it_fails():
    for number, (operation, path) in enumerate([("fsync", "/t-0"), ("fdatasync", SEGMENT), ("fsync", "leader-epoch-checkpoint.tmp")]):
        broker = GatedBroker("failing-%d" % number)
        broker.settings.append("log.dirs={0}/a,{0}/b".format(broker.dir))
        client = broker.start().client()
        create(client, "t")
        broker.fail(operation, path if operation == "fsync" else "/t-0/" + path, "EIO")
        assert client.produce("t", batch([b"first"]))[0] == 56
        broker.kill()


def topics_of_one_request_share_their_syncs():
    broker = GatedBroker("several").start()
    client, names = broker.client(), ["a", "b", "c"]
    broker.expect_turns(lambda: ask(client, "CreateTopics", 2, {"timeoutMs": 60000, "topics": [new_topic(name, 2) for name in names]}),
                        [LOG, COPY], [ROOT, *("%s-%d/partition.metadata.tmp" % (name, index) for name in names for index in (0, 1))])
    growth = {"timeoutMs": 60000, "topics": [{"name": name, "count": 3, "assignments": None} for name in names]}
    broker.expect_turns(lambda: ask(client, "CreatePartitions", 2, growth), [LOG, COPY], [ROOT, *(name + "-2/partition.metadata.tmp" for name in names)])
    assert all(client.produce(name, batch([b"x"]), index) == (0, 0) for name in names for index in range(3))
    broker.expect_turns(lambda: ask(client, "DeleteTopics", 1, {"timeoutMs": 60000, "topicNames": names}),
                        [".deleting", ROOT], [LOG, COPY], [ROOT])
    broker.stop()


def users_of_one_request_share_their_syncs():
    broker = GatedBroker("users").start()
    users = [{"name": "u%d" % number, "mechanism": 1} for number in range(1000)]
    secret = {"iterations": 4096, "salt": b"s" * 16, "saltedPassword": b"p" * 32}
    for request in {"upsertions": [user | secret for user in users], "deletions": []}, {"upsertions": [], "deletions": users}:
        broker.expect_turns(lambda request=request: ask(broker.client(), "AlterUserScramCredentials", 0, request), [LOG, COPY])
    broker.stop()


def apply_syncs_once_for_each_kind_of_change():
    broker = GatedBroker("apply", SETTINGS).start()
    names = ["n%d" % number for number in range(ITEMS)]

    def commits(file, *flags):
        syncs = broker.syncs_of(lambda: broker.cli("apply", "-", "--execute", *flags, stdin=json.dumps(file)))
        assert "matches the file" in broker.cli("apply", "-", *flags, stdin=json.dumps(file))
        return syncs.count(LOG)

    assert commits({"topics": [{"name": name, "partitions": 1} for name in names]}) == 1
    assert commits({"topics": [{"name": name, "partitions": 2, "config": {"retention.ms": "1d"}} for name in names]}) == 2
    assert commits({"groups": [{"name": name, "config": {"share.auto.offset.reset": "earliest"}} for name in names]}) == 1
    assert commits({"quotas": [{"user": name, "producer_byte_rate": 1000, "consumer_byte_rate": 2000} for name in [*names, "*"]]}) == 1
    acls = [{permission: [name], "operations": ["read"], "topic": name + permission} for name in names for permission in ("allow", "deny")]
    assert commits({"acls": acls}) == 2  # the denies come first
    assert commits({"topics": [], "quotas": [], "acls": []}, "--delete", "topics,quotas,acls") == 4
    broker.stop()


def send_to_both_partitions(producer, value):
    data = batch([value], producer=(producer.id, producer.epoch, 0), attributes=TRANSACTIONAL)
    if not producer.epochs:
        assert producer.add("t", [0, 1]) == 0
    answer = ask(producer.client, "Produce", 12 if producer.epochs else 11, {
        "transactionalId": producer.txn_id, "acks": -1, "timeoutMs": 60000,
        "topicData": [{"name": "t", "partitionData": [{"index": index, "records": data} for index in (0, 1)]}]})
    assert [part["errorCode"] for part in answer["responses"][0]["partitionResponses"]] == [0, 0]


def rounds_of_transaction(broker, producer):
    def succeed(error):
        assert error == 0

    succeed(producer.begin_again())  # writes the last completion, which would otherwise follow by itself
    return [broker.syncs_of(step) for step in (lambda: send_to_both_partitions(producer, b"x"),
                                               lambda: succeed(producer.send_position(producer.client, "g", "t", 1)),
                                               lambda: succeed(producer.end()))]


def a_transaction_with_offsets_takes_six():
    """The first transaction gets the tickets. In a later one, a tick or the completion can add a round by chance."""
    for epochs in True, False:
        broker = GatedBroker("transaction-%s" % epochs, SETTINGS)
        broker.environment["PENSTOCK_DELAYS"] = "before-append=5,coordinator=5"  # a round that began early would miss the next append
        client = GroupClient(broker.start().port)
        create(client, "t", partitions=2)
        client.find_coordinator("g")
        producer = Producer(client, "app", epochs)
        rounds_of_transaction(broker, producer)
        attempts = [rounds_of_transaction(broker, producer) for _ in range(10)]
        assert [min(step, key=len) for step in zip(*attempts, strict=True)] == [[JOURNAL] * 2] * 3, attempts
        assert read_committed(client, "t", 1) == [b"x"] * 11
        assert producer.begin_again() == 0
        assert broker.expect_turns(lambda client=client: client.commit("g", {("t", 0): 2}), [JOURNAL]) == 0
        broker.stop()


def a_job_takes_one_to_send_and_one_to_accept():
    broker = GatedBroker("jobs", SETTINGS).start()
    queue = create_queue(broker, "mail")
    for _ in range(2):
        queue.put({"body": "tickets"})
        queue.finish(1)
    broker.expect_turns(lambda: queue.put({"body": "counted"}), [JOURNAL])
    jobs = broker.expect_turns(lambda: wait_for(lambda: queue.receive(1), "the job"))
    broker.expect_turns(lambda: queue.settle("accept", jobs), [JOURNAL])
    broker.stop()


skip_in_memory()
run(a_new_topic_and_its_first_record_take_three, no_first_record_is_acknowledged_if_a_sync_beside_it_fails, topics_of_one_request_share_their_syncs,
    users_of_one_request_share_their_syncs, apply_syncs_once_for_each_kind_of_change, a_transaction_with_offsets_takes_six,
    a_job_takes_one_to_send_and_one_to_accept)

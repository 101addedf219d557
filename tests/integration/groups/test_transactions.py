"""Transactions through a real daemon: what consumers see of them. tests/sim/broker tests them across kills."""
import threading

from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.transactions import ABORTABLE, INVALID_EPOCH, INVALID_STATE, Producer, fetch, patient, read_committed

PARTITIONS = 2
UNKNOWN_TOPIC_ID = 100
broker = Broker().start()
client = GroupClient(broker.port)
assert client.create_topic("t", PARTITIONS)[0] == 0
client.find_coordinator("any")


def readers_see_whole_transactions():
    for epochs in (True, False):
        topic = "whole-%d" % epochs
        assert client.create_topic(topic)[0] == 0
        producer = Producer(client, "whole-%d" % epochs, epochs)
        assert producer.send(topic, [b"a", b"b"]) == (0, 0)
        assert client.produce(topic, batch([b"plain"])) == (0, 2)
        assert read_committed(client, topic) == []
        assert len(client.read_all(topic)) == 3
        assert producer.end() == 0
        assert read_committed(client, topic) == [b"a", b"b", b"plain"]
        assert producer.send(topic, [b"c"])[0] == 0 and producer.end(False) == 0
        assert producer.send(topic, [b"d"])[0] == 0 and producer.end() == 0
        assert read_committed(client, topic) == [b"a", b"b", b"plain", b"d"]


def an_offset_for_a_deleted_topic_does_not_reach_its_successor():
    def create():
        return ask(client, "CreateTopics", 7, {"topics": [{"name": "again", "numPartitions": 1, "replicationFactor": 1}]})["topics"][0]["topicId"]

    def commit(topic_id):
        request = {**producer.who(), "groupId": "again", "topics": [
            {"topicId": topic_id, "partitions": [{"partitionIndex": 0, "committedOffset": 7}]}]}
        return patient(lambda: (ask(client, "TxnOffsetCommit", 6, request)["topics"][0]["partitions"][0]["errorCode"],), "the commit")[0]

    def committed(topic_id):
        request = {"requireStable": True, "groups": [{"groupId": "again", "topics": [{"topicId": topic_id, "partitionIndexes": [0]}]}]}

        def stable():
            return [part for topic in ask(client, "OffsetFetch", 10, request)["groups"][0]["topics"] for part in topic["partitions"]
                    if part["errorCode"] == 0]
        return wait_for(stable, "a stable offset")[0]["committedOffset"]

    producer, old = Producer(client, "again"), create()
    assert commit(old) == 0
    assert ask(client, "DeleteTopics", 5, {"topicNames": ["again"], "timeoutMs": 60000})["responses"][0]["errorCode"] == 0
    new = create()
    assert commit(old) == UNKNOWN_TOPIC_ID
    assert producer.end() == 0 and committed(new) == -1
    assert commit(new) == 0 and producer.end() == 0 and committed(new) == 7


def a_waiting_reader_is_woken_by_the_commit():
    assert client.create_topic("wake")[0] == 0
    producer, found = Producer(client, "wake"), []
    assert producer.send("wake", [b"v"])[0] == 0
    reader = broker.client(120)
    thread = threading.Thread(target=lambda: found.append(fetch(reader, "wake", max_wait=100000)))
    thread.start()
    assert not found
    assert producer.end() == 0
    thread.join(60)
    assert found and found[0]["records"], found


def an_abandoned_transaction_is_aborted():
    assert client.create_topic("late")[0] == 0
    producer = Producer(client, "late", timeout_ms=300)
    assert producer.send("late", [b"v"])[0] == 0
    wait_for(lambda: fetch(client, "late")["lastStableOffset"] == 2, "the abort", 60)
    assert read_committed(client, "late") == []
    assert producer.send("late", [b"late"])[0] == INVALID_EPOCH
    assert producer.end() == INVALID_STATE  # its epoch is that of a transaction that was aborted


def records_come_only_with_their_transaction():
    """A late request must not open a transaction that no coordinator will end."""
    producer = Producer(client, "stray", epochs=False)
    assert producer.send("t", [b"v"])[0] == 0 and producer.end(False) == 0
    producer.added.add(("t", 0))  # so the producer skips AddPartitionsToTxn
    assert producer.send("t", [b"v"])[0] == ABORTABLE
    assert fetch(client, "t")["lastStableOffset"] == client.list_offset("t", -1)[2]


def partition_leaders_verify_and_add_for_their_clients():
    """AddPartitionsToTxn as brokers send it: many transactions at once, to verify or to add."""
    def add_partitions(*wanted):
        response = ask(client, "AddPartitionsToTxn", 5, {"transactions": [{
            "transactionalId": txn_id, "producerId": producer.id, "producerEpoch": producer.epoch, "verifyOnly": verify_only,
            "topics": [{"name": "t", "partitions": partitions}]} for txn_id, producer, verify_only, partitions in wanted]})
        assert response["errorCode"] == 0
        assert [result["transactionalId"] for result in response["resultsByTransaction"]] == [txn_id for txn_id, *_ in wanted]
        return [[part["partitionErrorCode"] for part in result["topicResults"][0]["resultsByPartition"]]
                for result in response["resultsByTransaction"]]

    one, two = Producer(client, "asked-1"), Producer(client, "asked-2")
    assert one.send("t", [b"v"])[0] == 0
    assert add_partitions(("asked-1", one, True, [0, 1]), ("asked-2", two, False, [1]), ("nobody", two, True, [0]),
                 ("asked-1", two, True, [0]), ("asked-2", two, False, [0, 99])) == [
        [0, ABORTABLE], [0], [49], [49], [55, 3]]
    assert add_partitions(("asked-2", two, True, [0, 1])) == [[ABORTABLE, 0]]
    assert one.end(False) == 0 and two.end(False) == 0


def transactions_go_on_when_their_version_is_lowered():
    def set_version(level, kind):
        response = ask(client, "UpdateFeatures", 1, {"timeoutMs": 30000, "featureUpdates": [
            {"feature": "transaction.version", "maxVersionLevel": level, "upgradeType": kind}]})
        assert response["errorCode"] == 0, response

    assert client.create_topic("levels")[0] == 0
    for level, kind in ((1, 2), (0, 2), (2, 1)):
        left = Producer(client, "level-%d" % level)
        assert left.send("levels", [b"left"])[0] == 0
        set_version(level, kind)
        after = Producer(client, "level-%d" % level, epochs=level == 2)  # aborts the open transaction
        assert after.epoch == left.epoch + 2
        assert after.send("levels", [b"after"])[0] == 0 and after.end() == 0
        assert left.send("levels", [b"late"])[0] == INVALID_EPOCH


run(readers_see_whole_transactions, a_waiting_reader_is_woken_by_the_commit, an_abandoned_transaction_is_aborted,
    an_offset_for_a_deleted_topic_does_not_reach_its_successor,
    records_come_only_with_their_transaction, partition_leaders_verify_and_add_for_their_clients,
    transactions_go_on_when_their_version_is_lowered)
broker.stop()

"""The steps of producers. A name gives the kind: plain, idempotent, txn1 (transaction.version 1, which adds its partitions), or txn2."""
import gzip

from tests.harness.batches import GZIP, batch, record
from tests.harness.messages import encode_request
from tests.harness.transactions import TRANSACTIONAL
from tests.histories.kafka.groups import member_of
from tests.histories.kafka.servers import COORDINATOR_ERRORS, HOUR_MS, poll

CONCURRENT_TRANSACTIONS = 51


class Producer:
    def __init__(self, session, name):
        self.txn_id = session.prefix + name if name.startswith("txn") else None
        self.is_version_1 = name.startswith("txn1")
        self.id = self.epoch = -1
        self.sequences = {}
        self.sent = []  # (version, request), for retries

    def adopt(self, producer_id, epoch):
        if (producer_id, epoch) != (self.id, self.epoch):
            self.id, self.epoch, self.sequences = producer_id, epoch, {}

    def epoch_for(self, stale):
        return self.epoch - 1 if stale and self.epoch > 0 else self.epoch

    def identity(self, stale):
        return {"transactionalId": self.txn_id, "producerId": self.id, "producerEpoch": self.epoch_for(stale)}


def producer_of(session, name):
    """Starts a producer at its first use, so that any step can be removed from a history."""
    if name not in session.producers:
        session.producers[name] = Producer(session, name)
        if name != "plain":
            init_producer(session, name)
    return session.producers[name]


def describe_transaction(session, producer):
    """Waits for the markers, which Kafka writes after its response."""
    return poll(lambda: session.ask("DescribeTransactions", 0, transactionalIds=[session.prefix + producer])["transactionStates"][0],
                lambda result: not result["transactionState"].startswith("Prepare"))


def init_producer(session, producer, resume=False, stale=False):
    state = producer_of(session, producer)
    fields = state.identity(stale) if resume else {"transactionalId": state.txn_id}
    response = poll(lambda: session.ask("InitProducerId", 4 if state.is_version_1 else 5, transactionTimeoutMs=HOUR_MS, **fields),
                    lambda response: response["errorCode"] not in (*COORDINATOR_ERRORS, CONCURRENT_TRANSACTIONS))
    if response["errorCode"] == 0:
        session.name_id(response["producerId"], producer)
        state.adopt(response["producerId"], response["producerEpoch"])
    return response


def bump_epoch(session, producer):
    """An idempotent producer does this by itself after a failed batch."""
    state = producer_of(session, producer)
    state.adopt(state.id, state.epoch + 1)


def build_batch(session, state, sequence, write):
    """Each letter of the write's `keys` is a record: a capital is a tombstone, and a hyphen has no key."""
    flaw, body = write.get("flaw"), b""
    for index, key in enumerate(write["keys"]):
        value = None if key.isupper() else b"%d.%d" % (write["time"], index)
        body += record(index, None if key == "-" else key.lower().encode(), value)
    attributes = TRANSACTIONAL if state.txn_id and flaw != "outside" else 0
    if write.get("gzip"):
        body, attributes = gzip.compress(body, mtime=0), attributes | GZIP
    producer = (state.id, state.epoch_for(flaw == "stale"), sequence) if state.id >= 0 else (-1, -1, -1)
    return batch(write["keys"], session.base_ms + write["time"], producer, attributes, records=body, crc=1 if flaw == "crc" else None)


def pipeline(session, requests):
    """Sends the Produce requests in one write, and returns the result of each partition."""
    client = session.connection()
    client.send_raw(b"".join(client.frame(*encode_request("Produce", version, request)) for version, request in requests))
    return tuple(client.receive_response("Produce", version)["responses"][0]["partitionResponses"][0] for version, _ in requests)


def add_to_transaction(session, producer, topic, partitions, stale=False):
    state = producer_of(session, producer)
    return session.ask("AddPartitionsToTxn", 3, v3AndBelowTransactionalId=state.txn_id, v3AndBelowProducerId=state.id,
                       v3AndBelowProducerEpoch=state.epoch_for(stale), v3AndBelowTopics=[{"name": session.prefix + topic, "partitions": partitions}])


def produce(session, producer, topic, version, writes):
    """Pipelines one request for each write. The producer afterwards continues behind its last accepted batch."""
    state = producer_of(session, producer)
    sequences, requests, ends = dict(state.sequences), [], []
    for write in writes:
        place = topic, write["partition"]
        sequence = sequences.get(place, 0) + (write.get("flaw") == "gap")
        sequences[place] = sequence + len(write["keys"])
        ends.append((place, sequences[place]))
        data = [{"index": write["partition"], "records": build_batch(session, state, sequence, write)}]
        requests.append((version, {"transactionalId": state.txn_id, "acks": -1, "timeoutMs": HOUR_MS, "topicData": [
            {"name": session.prefix + topic, "topicId": session.topic_id(topic), "partitionData": data}]}))
    state.sent += requests
    results = pipeline(session, requests)
    state.sequences.update(end for end, result in zip(ends, results) if result["errorCode"] == 0)
    return results


def retry(session, producer, count):
    """Sends the producer's last requests again, unchanged."""
    return pipeline(session, producer_of(session, producer).sent[-count:])


def end_transaction(session, producer, commit, stale=False):
    state = producer_of(session, producer)
    response = session.ask("EndTxn", 3 if state.is_version_1 else 5, committed=commit, **state.identity(stale))
    if response["errorCode"] == 0 and not state.is_version_1:
        state.adopt(response["producerId"], response["producerEpoch"])
    return {**response, "described": describe_transaction(session, producer)}


def commit_in_transaction(session, producer, group, member, topic, partition, offset, stale=False, add=True, behind=0):
    """`stale` lowers the producer's epoch, and `behind` the member's."""
    state, consumer = producer_of(session, producer), member_of(session, group, member)
    fields = {"groupId": session.prefix + group, **state.identity(stale)}
    added = session.ask("AddOffsetsToTxn", 3, **fields) if state.is_version_1 and add else None
    response = session.ask("TxnOffsetCommit", 3 if state.is_version_1 else 5, **fields, generationId=consumer.epoch - behind, memberId=consumer.id,
                           topics=[{"name": session.prefix + topic, "partitions": [{"partitionIndex": partition, "committedOffset": offset}]}])
    return {"added": added, **response["topics"][0]["partitions"][0]}


STEPS = [init_producer, bump_epoch, produce, retry, add_to_transaction, end_transaction, commit_in_transaction, describe_transaction]

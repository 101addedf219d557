"""A minimal Kafka client that can also send invalid requests."""
import contextlib, socket, struct

from tests.harness.batches import parse_batches
from tests.harness.messages import ask, decode, decode_response, encode, encode_request
from tests.harness.waiting import wait_for

# The port and the name of each topic that a Client has created or deleted.
used_topics = set()


def produce_request(topic, data, partitions=(0,), acks=-1, timeout_ms=30000):
    """Returns the fields of a request with the same batches for each partition."""
    parts = [{"index": index, "records": data} for index in partitions]
    return {"acks": acks, "timeoutMs": timeout_ms, "topicData": [{"name": topic, "partitionData": parts}]}


def produce_results(response):
    return response["responses"][0]["partitionResponses"]


def fetch_request(topic, offset, partition=0, max_bytes=1 << 20, max_wait=0, min_bytes=1):
    part = {"partition": partition, "fetchOffset": offset, "partitionMaxBytes": max_bytes}
    return {"maxWaitMs": max_wait, "minBytes": min_bytes, "maxBytes": 50 << 20, "topics": [{"topic": topic, "partitions": [part]}]}


def fetch_result(response):
    (topic,) = response["responses"]
    (part,) = topic["partitions"]
    return part


def new_topic(name, partitions=1, configs=(), replication=1):
    """Returns a topic of CreateTopics. `partitions` is a count, or the list of each partition's replicas. `configs` has pairs."""
    topic = {"name": name, "configs": [{"name": key, "value": value} for key, value in configs]}
    if isinstance(partitions, int):
        return dict(topic, numPartitions=partitions, replicationFactor=replication)
    assignments = [{"partitionIndex": index, "brokerIds": replicas} for index, replicas in enumerate(partitions)]
    return dict(topic, numPartitions=-1, replicationFactor=-1, assignments=assignments)


class Closed(Exception):
    """The broker closed the connection."""


class Client:
    def __init__(self, port, timeout=30, source=None, host="127.0.0.1"):
        self.socket = socket.create_connection((host, port), timeout, source and (source, 0))
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.correlation = 0

    def close(self):
        self.socket.close()

    def send_raw(self, data):
        self.socket.sendall(data)

    def frame(self, key, version, body, client="test"):
        self.correlation += 1
        header = encode("RequestHeader", 1, {"requestApiKey": key, "requestApiVersion": version, "correlationId": self.correlation, "clientId": client})
        return struct.pack(">i", len(header) + len(body)) + header + body

    def send(self, key, version, body):
        self.send_raw(self.frame(key, version, body))
        return self.correlation

    def receive_exactly(self, length):
        data = bytearray()
        while len(data) < length:
            try:
                got = self.socket.recv(length - len(data))
            except ConnectionResetError as error:
                raise Closed() from error
            if not got:
                raise Closed()
            data += got
        return bytes(data)

    def receive(self):
        """Returns the correlation id of the next response, and the bytes after it."""
        data = self.receive_exactly(struct.unpack(">i", self.receive_exactly(4))[0])
        return struct.unpack_from(">i", data)[0], data[4:]

    def call(self, key, version, body):
        sent = self.send(key, version, body)
        correlation, data = self.receive()
        assert correlation == sent, (correlation, sent)
        return data

    # ---- the two halves of ask(), for requests that wait or are pipelined ----

    def send_request(self, api, version, values):
        return self.send(*encode_request(api, version, values))

    def receive_response(self, api, version):
        return decode_response(api, version, self.receive()[1])

    # ---- requests in their simplest versions ----

    def api_versions(self):
        response = ask(self, "ApiVersions", 0, {})
        assert response["errorCode"] == 0, response
        return {row["apiKey"]: (row["minVersion"], row["maxVersion"]) for row in response["apiKeys"]}

    def create_topic(self, name, partitions=1, configs=(), replication=1, waits=True):
        """A topic that is created again has no leader while the log of the deleted one is in use. Real clients retry, and this one waits.

        A test that itself keeps the old log in use passes `waits=False`."""
        was_used = self.note_use(name)
        result = ask(self, "CreateTopics", 2, {"timeoutMs": 30000, "topics": [new_topic(name, partitions, configs, replication)]})["topics"][0]
        if waits and was_used and result["errorCode"] == 0 and isinstance(partitions, int):
            self.await_leaders(name, partitions)
        return result["errorCode"], result["errorMessage"]

    def note_use(self, topic):
        """Returns whether the name was used before."""
        try:
            key = self.socket.getpeername()[1], topic
        except OSError:  # the connection was reset, which the request reports as a ConnectionError
            return False
        was_used = key in used_topics
        used_topics.add(key)
        return was_used

    def await_leaders(self, topic, partitions):
        """Does not wait in a cluster, where another broker may be the leader."""
        if len(ask(self, "Metadata", 1, {"topics": []})["brokers"]) == 1:
            wait_for(lambda: all(self.list_offset(topic, -1, index)[0] not in (3, 5, 6) for index in range(partitions)), "the leaders of " + topic, 60)

    def delete_topic(self, name):
        self.note_use(name)
        return ask(self, "DeleteTopics", 1, {"timeoutMs": 30000, "topicNames": [name]})["responses"][0]["errorCode"]

    def delete_records(self, topic, offset, partition=0):
        """Returns the error and the log's new start."""
        topics = [{"name": topic, "partitions": [{"partitionIndex": partition, "offset": offset}]}]
        result = ask(self, "DeleteRecords", 0, {"timeoutMs": 30000, "topics": topics})["topics"][0]["partitions"][0]
        assert result["partitionIndex"] == partition, result
        return result["errorCode"], result["lowWatermark"]

    def produce_body(self, topic, data, partition=0, acks=-1):
        return encode("ProduceRequest", 3, produce_request(topic, data, [partition], acks))

    def read_produce(self, data):
        result = produce_results(decode("ProduceResponse", 3, data))[0]
        return result["errorCode"], result["baseOffset"]

    def produce(self, topic, data, partition=0, acks=-1):
        return self.read_produce(self.call(0, 3, self.produce_body(topic, data, partition, acks)))

    def fetch(self, topic, offset, partition=0, max_bytes=1 << 20, max_wait=0, min_bytes=1):
        part = fetch_result(ask(self, "Fetch", 6, fetch_request(topic, offset, partition, max_bytes, max_wait, min_bytes)))
        assert not part["abortedTransactions"]
        return part["errorCode"], part["highWatermark"], part["records"]

    def list_offset(self, topic, timestamp, partition=0):
        topics = [{"name": topic, "partitions": [{"partitionIndex": partition, "timestamp": timestamp}]}]
        result = ask(self, "ListOffsets", 1, {"replicaId": -1, "topics": topics})["topics"][0]["partitions"][0]
        return result["errorCode"], result["timestamp"], result["offset"]

    def init_producer_id(self):
        response = ask(self, "InitProducerId", 0, {"transactionalId": None, "transactionTimeoutMs": 60000})
        assert response["errorCode"] == 0, response
        return response["producerId"], response["producerEpoch"]

    def read_all(self, topic, partition=0, offset=0, check_crc=True):
        """Returns every value from `offset` to the end, and checks that the offsets are consecutive."""
        values = []
        while True:
            error, high_watermark, data = self.fetch(topic, offset, partition, 4 << 20)
            assert error == 0, error
            got = [v for v in parse_batches(data, check_crc) if v[0] >= offset]
            if not got:
                assert offset == high_watermark, (offset, high_watermark)
                return values
            for at, _, value in got:
                assert at == offset, "offset %d where %d was expected" % (at, offset)
                values.append(value)
                offset += 1


def kafka_responds(port):
    """Returns whether a server on this port responds to ApiVersions."""
    try:
        with contextlib.closing(Client(port, 2)) as client:
            return len(client.api_versions()) > 0
    except (OSError, Closed):
        return False

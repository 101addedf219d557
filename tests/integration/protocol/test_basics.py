"""Create, produce, fetch and restart against a real daemon."""
import os, struct, subprocess, time

from tests.harness.batches import batch, parse_batches
from tests.harness.client import fetch_request
from tests.harness.messages import ask, decode_response
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.transactions import Producer

LOG_APPEND_TIME = 8
broker = Broker().start()
client = broker.client()


def api_versions_lists_what_is_served():
    served = client.api_versions()
    assert served[0] == (0, 13) and served[1] == (4, 18) and served[18] == (0, 5), served
    for key in (2, 3, 10, 19, 20, 21, 22, 23, 32, 33, 35, 37, 44, 60, 61, 75):
        assert key in served, key


def an_unknown_api_versions_version_gets_a_version_0_response():
    other = broker.client()
    response = decode_response("ApiVersions", 0, other.call(18, 99, b"anything at all"))
    assert response == {"errorCode": 35, "apiKeys": [{"apiKey": 18, "minVersion": 0, "maxVersion": 5}]}
    other.close()


def topics_are_created_and_refused_with_kafkas_codes():
    assert client.create_topic("first")[0] == 0
    assert client.create_topic("first")[0] == 36
    assert client.create_topic("no/slash")[0] == 17
    assert client.create_topic("bad", configs=[("retention.ms", "soon")])[0] == 40
    assert client.create_topic("bad", configs=[("no.such.config", "1")])[0] == 40
    assert client.create_topic("bad", partitions=0)[0] == 37
    assert client.create_topic("bad", replication=3)[0] == 38
    error, text = client.create_topic("bad", configs=[("cleanup.policy", "shred")])
    assert error == 40 and "cleanup.policy" in text, text


def bytes_after_a_request_are_ignored():
    # To request all topics, librdkafka sends four zero bytes where the count in version 12 takes one.
    r = client.call(3, 12, b"\0" + b"\0\0\0\0" + b"\0\0\0")  # header tags; null topics; two flags, tags
    response = decode_response("Metadata", 12, r)
    assert response["throttleTimeMs"] == 0 and len(response["brokers"]) == 1


def produced_records_are_fetched():
    assert client.produce("first", batch([b"one", b"two"])) == (0, 0)
    assert client.produce("first", batch([b"three"]), acks=1) == (0, 2)
    error, high_watermark, data = client.fetch("first", 0)
    assert error == 0 and high_watermark == 3
    assert [v for _, _, v in parse_batches(data)] == [b"one", b"two", b"three"]
    error, _, data = client.fetch("first", 1)
    assert (1, b"k", b"two") in parse_batches(data)
    assert client.fetch("first", 3)[2] == b""
    assert client.fetch("first", 4)[0] == 1
    assert client.fetch("nothing", 0)[0] == 3


def acks_0_is_silent_and_visible():
    client.send_raw(client.frame(0, 3, client.produce_body("first", batch([b"four"]), acks=0)))
    assert wait_for(lambda: client.fetch("first", 3)[2], "the record of acks=0")


def a_fetch_waits_for_data():
    waiting = broker.client()
    waiting.send_request("Fetch", 4, fetch_request("first", 4, max_wait=20000))
    started = time.monotonic()
    assert client.produce("first", batch([b"five"])) == (0, 4)
    _, r = waiting.receive()
    assert time.monotonic() - started < 15
    assert b"five" in r
    waiting.close()


def offsets_are_found_by_time():
    assert client.create_topic("timed")[0] == 0
    now = int(time.time() * 1000)
    for i in range(5):
        assert client.produce("timed", batch([b"x"], timestamp=now - 10000 + i * 1000))[0] == 0
    assert client.list_offset("timed", -1) == (0, -1, 5)
    assert client.list_offset("timed", -2) == (0, -1, 0)
    assert client.list_offset("timed", now - 10000 + 2500) == (0, now - 10000 + 3000, 3)
    assert client.list_offset("timed", now + 1000000) == (0, -1, -1)


def the_earliest_offset_has_the_epoch_of_the_first_record():
    global broker, client
    earliest = lambda topic: (lambda found: (found["offset"], found["leaderEpoch"]))(ask(client, "ListOffsets", 4, {
        "replicaId": -1, "topics": [{"name": topic, "partitions": [
            {"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": -2}]}]})["topics"][0]["partitions"][0])
    assert client.create_topic("epochs")[0] == 0 and client.create_topic("empty")[0] == 0
    assert client.produce("epochs", batch([b"x"]))[0] == 0
    broker.kill()
    client = broker.start().client()  # starts a new leader epoch
    assert client.produce("epochs", batch([b"y"]))[0] == 0
    assert earliest("epochs") == (0, 0)
    assert earliest("empty")[0] == 0 and earliest("empty")[1] >= 0


def an_uncommitted_timestamp_is_not_found():
    assert client.create_topic("open")[0] == 0
    assert client.produce("open", batch([b"earlier"], timestamp=1000))[0] == 0
    assert Producer(client, "open").send("open", [b"uncommitted"])[0] == 0
    find = lambda committed, timestamp: ask(client, "ListOffsets", 7, {
        "replicaId": -1, "isolationLevel": int(committed),
        "topics": [{"name": "open", "partitions": [{"partitionIndex": 0, "timestamp": timestamp}]}]})["topics"][0]["partitions"][0]["offset"]
    for timestamp in 2000, -3:  # -3 finds the record with the largest timestamp
        assert (find(False, timestamp), find(True, timestamp)) == (1, -1)


def a_batch_with_the_brokers_timestamp_type_is_refused_record_by_record():
    """The messages must equal Kafka's, because clients show them."""
    assert client.create_topic("stamped", configs=[("message.timestamp.type", "LogAppendTime")])[0] == 0
    data = batch([b"one", b"three"], timestamp=5, attributes=LOG_APPEND_TIME, keys=[None, b"k"])
    response = ask(client, "Produce", 12, {"acks": -1, "timeoutMs": 3000, "topicData": [
        {"name": "stamped", "partitionData": [{"index": 0, "records": data}]}]})["responses"][0]["partitionResponses"][0]
    assert (response["errorCode"], response["errorMessage"]) == (
        32, "One or more records have been rejected due to invalid timestamp")
    assert [(e["batchIndex"], e["batchIndexErrorMessage"]) for e in response["recordErrors"]] == [
        (i, "Invalid timestamp type in message DefaultRecord(offset=%d, timestamp=5, key=%d bytes, value=%d bytes). "
            "Producer should not set timestamp type to LogAppendTime." % (i, key, value))
        for i, key, value in ((0, 0, 3), (1, 1, 5))]


def a_recompressed_batch_gets_the_brokers_timestamp():
    assert client.create_topic("repacked", configs=[("message.timestamp.type", "LogAppendTime"), ("compression.type", "gzip")])[0] == 0
    response = ask(client, "Produce", 12, {"acks": -1, "timeoutMs": 3000, "topicData": [
        {"name": "repacked", "partitionData": [{"index": 0, "records": batch([b"one", b"two"], timestamp=5)}]}]})
    appended_ms = response["responses"][0]["partitionResponses"][0]["logAppendTimeMs"]
    attributes, max_timestamp_ms = struct.unpack_from(">21xh12xq", client.fetch("repacked", 0)[2])
    assert (attributes, max_timestamp_ms) == (LOG_APPEND_TIME | 1, appended_ms), (attributes, max_timestamp_ms, appended_ms)


def idempotent_retries_get_the_first_offset():
    producer_id, epoch = client.init_producer_id()
    assert client.create_topic("once")[0] == 0
    data = [batch([b"a%d" % i], producer=(producer_id, epoch, i)) for i in range(3)]
    assert [client.produce("once", d) for d in data] == [(0, 0), (0, 1), (0, 2)]
    assert client.produce("once", data[1]) == (0, 1)
    assert client.produce("once", batch([b"z"], producer=(producer_id, epoch, 7)))[0] == 45
    assert client.produce("once", batch([b"z"], producer=(producer_id, epoch - 1, 3)))[0] in (42, 47, 87)
    assert len(client.read_all("once")) == 3


def a_large_backlog_is_read_back_whole():
    assert client.create_topic("large", configs=[("segment.bytes", "1048576")])[0] == 0
    sent = []
    for i in range(60):
        values = [b"%06d-%04d" % (i, k) + b"x" * 900 for k in range(100)]
        error, offset = client.produce("large", batch(values))
        assert (error, offset) == (0, len(sent)), (error, offset)
        sent += values
    assert client.read_all("large") == sent


def a_clean_restart_keeps_everything():
    global client
    before = {t: client.read_all(t) for t in ("first", "timed", "once", "large")}
    broker.stop()
    assert os.path.exists(os.path.join(broker.dir, ".kafka_cleanshutdown"))
    broker.start()
    client = broker.client()
    for topic, values in before.items():
        assert client.read_all(topic) == values, topic
    assert client.produce("first", batch([b"six"])) == (0, 5)


def a_killed_broker_keeps_what_it_acknowledged():
    global client
    before = client.read_all("large")
    error, offset = client.produce("large", batch([b"last"]))
    assert error == 0
    broker.kill()
    broker.start()
    client = broker.client()
    assert client.read_all("large") == before + [b"last"]


def a_deleted_topic_is_gone_and_its_name_free():
    assert client.delete_topic("large") == 0
    assert client.fetch("large", 0)[0] == 3
    assert client.delete_topic("large") == 3
    assert client.create_topic("large")[0] == 0
    assert client.read_all("large") == []


def a_port_in_use_is_refused_with_advice():
    second = Broker("second")
    result = subprocess.run(second.command(broker.port), capture_output=True, text=True, timeout=60)
    assert result.returncode == 1 and "in use" in result.stderr, result.stderr


def a_data_directory_in_use_is_refused():
    second = Broker()
    result = subprocess.run(second.command(), capture_output=True, text=True, timeout=60)
    assert result.returncode == 1 and broker.dir in result.stderr, result.stderr


def bad_options_are_refused_with_what_was_expected():
    result = subprocess.run([os.path.join(BUILD, "penstockd"), "--set", "num.partitions=many"], capture_output=True,
                            text=True, timeout=60)
    assert result.returncode == 2 and "num.partitions=many" in result.stderr and "1 to" in result.stderr
    result = subprocess.run([os.path.join(BUILD, "penstockd"), "--check-config", "--set", "num.partition=3"],
                            capture_output=True, text=True, timeout=60)
    assert result.returncode == 0 and "did you mean 'num.partitions'" in result.stderr, result.stderr


run(api_versions_lists_what_is_served, an_unknown_api_versions_version_gets_a_version_0_response,
    topics_are_created_and_refused_with_kafkas_codes,
    bytes_after_a_request_are_ignored, produced_records_are_fetched, acks_0_is_silent_and_visible,
    a_fetch_waits_for_data, offsets_are_found_by_time,
    the_earliest_offset_has_the_epoch_of_the_first_record,
    an_uncommitted_timestamp_is_not_found, a_batch_with_the_brokers_timestamp_type_is_refused_record_by_record,
    a_recompressed_batch_gets_the_brokers_timestamp, idempotent_retries_get_the_first_offset,
    a_large_backlog_is_read_back_whole, a_clean_restart_keeps_everything,
    a_killed_broker_keeps_what_it_acknowledged, a_deleted_topic_is_gone_and_its_name_free,
    a_port_in_use_is_refused_with_advice, a_data_directory_in_use_is_refused,
    bad_options_are_refused_with_what_was_expected)
broker.stop()

"""The steps that change or describe topics and settings."""
from tests.harness.batches import batch
from tests.harness.admin import DELETE, GROUP, SET, TOPIC
from tests.histories.kafka.reading import fetch, has_open_transaction
from tests.histories.kafka.servers import HOUR_MS, poll


def create_topic(session, topic, partitions, configs):
    result = session.ask("CreateTopics", 7, timeoutMs=HOUR_MS, topics=[{
        "name": session.prefix + topic, "numPartitions": partitions, "replicationFactor": 1,
        "configs": [{"name": name, "value": value} for name, value in configs.items()]}])["topics"][0]
    if result["errorCode"] == 0:
        session.name_id(result["topicId"], topic)
        session.topic_ids[topic], session.partition_counts[topic] = result["topicId"], partitions
        session.server.await_metadata()
    return {**result, "configs": [one for one in result["configs"] or [] if one["name"] in configs]}


def delete_topic(session, topic, by_id, is_internal=False):
    """Spares an internal topic of a streams group until a heartbeat has seen it, because Kafka might not create it again."""
    if is_internal and session.lacks_internal_topics:
        return {"errorCode": "not sent"}
    named = {"name": None, "topicId": session.topic_id(topic)} if by_id else {"name": session.prefix + topic}
    result = session.ask("DeleteTopics", 6, timeoutMs=HOUR_MS, topics=[named])["responses"][0]
    if result["errorCode"] == 0:
        del session.partition_counts[topic]
        session.server.await_metadata()
    return result


def add_partitions(session, topic, count):
    result = session.ask("CreatePartitions", 3, timeoutMs=HOUR_MS,
                         topics=[{"name": session.prefix + topic, "count": count, "assignments": None}])["results"][0]
    if result["errorCode"] == 0:
        session.partition_counts[topic] = count
        session.server.await_metadata()
    return result


def metadata(session, topic, version):
    return session.ask("Metadata", version, topics=[{"name": session.prefix + topic}], allowAutoTopicCreation=False)["topics"]


def configure(session, name, changes):
    """Applies (setting, operation, value) to a topic or to a group, and describes those settings. A topic's name is one letter."""
    resource = {"resourceType": TOPIC if len(name) == 1 else GROUP, "resourceName": session.prefix + name}
    configs = [{"name": key, "configOperation": operation, "value": value} for key, operation, value in changes]
    error = session.ask("IncrementalAlterConfigs", 1, resources=[{**resource, "configs": configs}])["responses"][0]["errorCode"]
    if error == 0:
        session.server.await_metadata()
    described = session.ask("DescribeConfigs", 4, resources=[{**resource, "configurationKeys": [one["name"] for one in configs]}])
    return {"errorCode": error, "described": described["results"][0]}


def delete_records(session, topic, partition, offset):
    return session.ask("DeleteRecords", 2, timeoutMs=HOUR_MS, topics=[
        {"name": session.prefix + topic, "partitions": [{"partitionIndex": partition, "offset": offset}]}])["topics"][0]["partitions"][0]


def roll_segment(session, topic, partition):
    """Appends a record that compaction will remove, and then one that is late enough for a new segment. Returns the first one's offset."""
    client, late_ms = session.connection(), session.base_ms + session.compactions * 200 * HOUR_MS
    error, offset = client.produce(session.prefix + topic, batch([b"old", b"new"], session.base_ms, keys=[b"probe"] * 2), partition)
    assert error == 0, error
    assert client.produce(session.prefix + topic, batch([b"roll"], late_ms, keys=[b"roll"]), partition)[0] == 0
    return offset


def compact(session, topic):
    """Lets the cleaner make exactly one pass over each partition, and reads the result."""
    partitions = range(session.partition_counts.get(topic, 0))
    if not partitions or any(has_open_transaction(session, topic, partition) for partition in partitions):
        return None
    session.compactions += 1
    configure(session, topic, [(name, DELETE, None) for name in ("message.timestamp.type", "message.timestamp.before.max.ms", "max.message.bytes")])
    probes = [roll_segment(session, topic, partition) for partition in partitions]
    configure(session, topic, [("cleanup.policy", SET, "compact")])
    for partition, probe in enumerate(probes):
        poll(lambda: fetch(session, topic, partition, probe)["batches"][0]["records"], lambda records: records[0][0] > probe)
    configure(session, topic, [("cleanup.policy", DELETE, None)])
    return tuple(fetch(session, topic, partition) for partition in partitions)


STEPS = [create_topic, delete_topic, add_partitions, metadata, configure, delete_records, compact]

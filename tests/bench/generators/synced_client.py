"""The librdkafka client of synced.py, which describes the input and the output."""
import functools
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition

VALUE = bytes(100)
SETTINGS = {"log_level": 2, "broker.address.family": "v4"}


@functools.cache
def producer_for(servers, is_transactional):
    producer = Producer({**SETTINGS, "bootstrap.servers": servers, "linger.ms": 0, "enable.idempotence": True,
                         **({"transactional.id": "librdkafka"} if is_transactional else {})})
    if is_transactional:
        producer.init_transactions(60)
    return producer


@functools.cache
def group_for(servers):
    consumer = Consumer({**SETTINGS, "bootstrap.servers": servers, "group.id": "librdkafka"})
    group = consumer.consumer_group_metadata()
    consumer.close()
    return group


def delivered(error, _):
    assert error is None, error


def write(servers, kind, partitions):
    producer = producer_for(servers, kind != "plain")
    if kind != "plain":
        producer.begin_transaction()
    for partition in range(partitions):
        producer.produce("bench", VALUE, partition=partition, on_delivery=delivered)
    if kind == "offsets":
        producer.send_offsets_to_transaction([TopicPartition("bench", 0, 1)], group_for(servers), 60)
    if kind == "plain":
        assert producer.flush(60) == 0
    else:
        producer.commit_transaction(60)


for line in sys.stdin:
    servers, kind, partitions, seconds = line.split()
    write(servers, kind, int(partitions))
    began, count = time.monotonic(), 0
    while time.monotonic() < began + float(seconds):
        write(servers, kind, int(partitions))
        count += 1
    print((time.monotonic() - began) * 1000 / count, flush=True)

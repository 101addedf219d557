"""durable_client.py SERVERS TOPIC waiting|steady|bulk PARTITIONS RECORDS

The librdkafka producers of durable.py. They connect and print a line. After a line on standard input they send the records, and print
another line when all are acknowledged."""
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from confluent_kafka import Producer

VALUE = os.urandom(1000)
STEADY_RATE, STEADY_STEP = 10000, 10  # records a second, and records between two looks at the clock
SERVERS, TOPIC, KIND = sys.argv[1:4]
PARTITIONS, RECORDS = map(int, sys.argv[4:])
errors = []


def connect(settings):
    producer = Producer({"bootstrap.servers": SERVERS, "log_level": 2, "queue.buffering.max.messages": RECORDS,
                         "delivery.report.only.error": True, "on_delivery": lambda error, _: errors.append(error), **settings})
    producer.list_topics(TOPIC, 60)
    return producer


def send_and_wait(producer, partition):
    for _ in range(RECORDS // PARTITIONS):
        producer.produce(TOPIC, VALUE, partition=partition)
        producer.flush()


def send_steadily(producer, _):
    began = time.monotonic()
    for index in range(RECORDS):
        if index % STEADY_STEP == 0:
            time.sleep(max(began + index / STEADY_RATE - time.monotonic(), 0))
        producer.produce(TOPIC, VALUE, b"%d" % index)
    producer.flush()


def send_at_once(producer, _):
    for _ in range(RECORDS):
        producer.produce(TOPIC, VALUE)
    producer.flush()


producers = [connect({"linger.ms": 0}) for _ in range(PARTITIONS)] if KIND == "waiting" else [connect({})]
print(flush=True)
sys.stdin.readline()
with ThreadPoolExecutor(len(producers)) as pool:
    list(pool.map({"waiting": send_and_wait, "steady": send_steadily, "bulk": send_at_once}[KIND], producers, range(PARTITIONS)))
assert not errors, errors[0]
print(flush=True)
sys.stdin.readline()  # the connections close after the measurement

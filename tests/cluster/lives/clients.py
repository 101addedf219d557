"""The applications of a run with --life that use librdkafka or HTTP. Each runs as a process, in a Python that has confluent_kafka.

Usage: clients.py ROLE SETTINGS_FILE ARGUMENT...

An application prints "TOPIC PARTITION OFFSET VALUE TIME" for each record that was acknowledged or delivered to it. A producer also prints
each record before it sends it, with "sent" in place of the offset. In a transaction it prints "begun", and "sent" only before the commit.
It exits after an error that its library calls fatal, and the run starts it again. A value is the time at which it was sent, and begins
with its key if it has one."""
import contextlib
import http.client
import itertools
import json
import os
import signal
import ssl
import sys
import time
import urllib.request

from confluent_kafka import Consumer, KafkaException, Producer

PAUSE_SECONDS = 0.1
KEYS = 20


def report(*fields: object) -> None:
    os.write(1, (" ".join(map(str, (*fields, time.monotonic_ns()))) + "\n").encode())


def report_record(record) -> None:
    report(record.topic(), record.partition(), record.offset(), record.value().decode())


def produce(settings: dict[str, str], *partitions: str) -> None:
    """partitions: TOPIC-N. The records of the topic `table` have keys, and a third of those occur only once."""
    producer = Producer(settings)
    for turn in itertools.count():
        for topic, index in (name.rsplit("-", 1) for name in partitions):
            key = "k%d" % (turn % KEYS if turn % 3 else turn) if topic == "table" else None
            value = "%s%d" % (key + ":" if key else "", time.monotonic_ns())
            report(topic, index, "sent", value)
            producer.produce(topic, value, key, int(index), on_delivery=lambda error, record: error or report_record(record))
        end = time.monotonic() + PAUSE_SECONDS
        while (left := end - time.monotonic()) > 0:
            producer.poll(max(left, 0.001))


def transact(settings: dict[str, str], topic: str) -> None:
    """Each transaction writes to both partitions, and every fourth one is aborted. SIGTERM ends the program between two of them."""
    producer = Producer({**settings, "transactional.id": topic})
    producer.init_transactions()
    signals = []
    signal.signal(signal.SIGTERM, lambda number, _: signals.append(number))
    for turn in itertools.takewhile(lambda _: not signals, itertools.count(1)):
        written, values = [], [str(time.monotonic_ns()) for _ in range(2)]
        producer.begin_transaction()
        try:
            for index, value in enumerate(values):
                report(topic, index, "begun", value)
                producer.produce(topic, value, partition=index, on_delivery=lambda _, record, to=written: to.append(record))
            while producer.flush(0):  # a waiting flush would not notice a signal
                time.sleep(0.01)
            if turn % 4:
                for index, value in enumerate(values):
                    report(topic, index, "sent", value)
                producer.commit_transaction()
                for record in written:
                    report_record(record)
            else:
                producer.abort_transaction()
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            producer.abort_transaction()
        time.sleep(2 * PAUSE_SECONDS)


def consume(settings: dict[str, str], group: str, *topics: str) -> None:
    """By default, librdkafka 2.0.2 has committed past a transaction's record that it never returned, when it was closed at that moment.
    So this consumer stores each offset itself, and leaves only the commits to the library."""
    consumer = Consumer({**settings, "group.id": group, "enable.auto.offset.store": False})
    signal.signal(signal.SIGTERM, lambda *_: topics_left.clear())
    topics_left = list(topics)
    consumer.subscribe(topics_left)
    while topics_left:
        record = consumer.poll(0.2)
        if record is not None and record.error():
            print(record.error(), file=sys.stderr)
        elif record is not None:
            report_record(record)
            with contextlib.suppress(KafkaException):  # the partition has been revoked
                consumer.store_offsets(record)
    consumer.close()


class Queue:
    """Sends each request to one node, and turns to the next node after a failure."""

    def __init__(self, settings: dict[str, str], name: str, urls: tuple[str, ...]) -> None:
        self.name, self.urls, self.context = name, list(urls), None
        if "ssl.ca.location" in settings:
            self.context = ssl.create_default_context(cafile=settings["ssl.ca.location"])
            self.context.load_cert_chain(settings["ssl.certificate.location"])

    def post(self, action: str, **body: object) -> dict:
        request = urllib.request.Request("%s/api/v1/queues/%s/%s" % (self.urls[0], self.name, action), json.dumps(body).encode(),
                                         {"Content-Type": "application/json"})
        try:
            with urllib.request.urlopen(request, timeout=20, context=self.context) as response:
                return json.load(response)
        except (OSError, http.client.HTTPException) as error:
            print(action, error, file=sys.stderr)
            self.urls.append(self.urls.pop(0))
            time.sleep(2 * PAUSE_SECONDS)
            return {}


def send_jobs(settings: dict[str, str], name: str, *urls: str) -> None:
    queue = Queue(settings, name, urls)
    while True:
        value = str(time.monotonic_ns())
        report(name, 0, "sent", value)
        if queue.post("jobs", jobs=[{"body": value}]).get("succeeded"):
            report(name, 0, -1, value)
        time.sleep(3 * PAUSE_SECONDS)


def work(settings: dict[str, str], name: str, *urls: str) -> None:
    queue = Queue(settings, name, urls)
    while True:
        if jobs := queue.post("receive", wait_ms=5000, limit=10).get("jobs"):
            for job in jobs:
                report(name, 0, -1, job["body"])
            queue.post("accept", receipts=[job["receipt"] for job in jobs])


if __name__ == "__main__":
    with open(sys.argv[2]) as file:
        pairs = dict(line.strip().split("=", 1) for line in file if "=" in line and not line.startswith("#"))
    {role.__name__: role for role in (produce, transact, consume, send_jobs, work)}[sys.argv[1]](pairs, *sys.argv[3:])

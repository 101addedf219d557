"""Produces the lines KEY<tab>VALUE of its standard input with confluent-kafka, and fails if one is not acknowledged."""
import sys

from confluent_kafka import Producer

bootstrap, topic = sys.argv[1:]
producer, errors = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 0}), []
for line in sys.stdin:
    key, value = line.split()
    producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if error := errors.pop():
        sys.exit(str(error))

"""first_record.py BROKER TOPIC: prints the first value that confluent-kafka gets from offset 0, and fails instead of resetting the offset."""
import sys

from confluent_kafka import Consumer, KafkaException, TopicPartition

consumer = Consumer({"bootstrap.servers": sys.argv[1], "group.id": "unused", "enable.auto.commit": False, "auto.offset.reset": "error"})
consumer.assign([TopicPartition(sys.argv[2], 0, 0)])
message = consumer.poll(120)
if message is None or message.error():
    raise KafkaException(message and message.error())
print(message.value().decode())

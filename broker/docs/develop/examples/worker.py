import sys
import traceback
from confluent_kafka import AcknowledgeType, KafkaException, ShareConsumer  # type: ignore[import-not-found, unused-ignore]


def work(body: bytes) -> None:
    print(body.decode(), flush=True)


consumer = ShareConsumer({"bootstrap.servers": sys.argv[1], "group.id": "mail", "share.acknowledgement.mode": "explicit",
                          "max.poll.records": 1,
                          "connections.max.idle.ms": 0})  # otherwise a long job loses its lock with the connection
consumer.subscribe(["mail"])
while True:
    for message in consumer.poll(1.0):
        if message.error():
            raise KafkaException(message.error())
        result = AcknowledgeType.ACCEPT
        try:
            if message.value() is None:
                result = AcknowledgeType.REJECT
            else:
                work(message.value())
        except Exception:
            traceback.print_exc()
            result = AcknowledgeType.RELEASE
        consumer.acknowledge(message, result)

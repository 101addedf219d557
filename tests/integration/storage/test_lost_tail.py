"""After a power loss, records that consumers saw may be gone without a trace. A new leader epoch lets consumers detect that."""
import glob, os

from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import NOT_DURABLE, Broker

TOPIC = "t"
FENCED_LEADER_EPOCH = 74


def leader_epoch(client):
    return ask(client, "Metadata", 8, {"topics": [{"name": TOPIC}]})["topics"][0]["partitions"][0]["leaderEpoch"]


def epoch_end(client, epoch):
    topics = [{"topic": TOPIC, "partitions": [{"partition": 0, "currentLeaderEpoch": -1, "leaderEpoch": epoch}]}]
    return ask(client, "OffsetForLeaderEpoch", 4, {"replicaId": -1, "topics": topics})["topics"][0]["partitions"][0]


def fetch(client, offset, current_epoch, last_epoch):
    topics = [{"topic": TOPIC, "partitions": [{"partition": 0, "currentLeaderEpoch": current_epoch, "fetchOffset": offset,
                                               "lastFetchedEpoch": last_epoch, "partitionMaxBytes": 1 << 20}]}]
    return ask(client, "Fetch", 12, {"maxWaitMs": 0, "maxBytes": 1 << 20, "topics": topics})["responses"][0]["partitions"][0]


def main():
    broker = Broker(settings=[NOT_DURABLE, "replica.high.watermark.checkpoint.interval.ms=3600000"]).start()
    client = broker.client()
    assert client.create_topic(TOPIC)[0] == 0
    assert leader_epoch(client) == 0

    broker.stop()
    broker.start()
    assert leader_epoch(broker.client()) == 0, "nothing can be missing after a clean stop"

    client = broker.client()
    for i in range(10):
        assert client.produce(TOPIC, batch([b"value %d" % i])) == (0, i)
    broker.lose_power()
    segment, = glob.glob(os.path.join(broker.dir, TOPIC + "-0", "*.log"))
    whole = 10 * len(batch([b"value 0"]))
    with open(segment, "r+b") as f:  # the records that had not reached the disk
        f.truncate(whole - 3 * whole // 10)
    broker.start()
    client = broker.client()
    assert leader_epoch(client) == 1
    assert fetch(client, 10, 0, 0)["errorCode"] == FENCED_LEADER_EPOCH
    diverging = fetch(client, 10, 1, 0)["divergingEpoch"]
    assert (diverging["epoch"], diverging["endOffset"]) == (0, 7), diverging

    assert client.produce(TOPIC, batch([b"another"] * 5)) == (0, 7)
    end = epoch_end(client, 0)
    assert (end["leaderEpoch"], end["endOffset"]) == (0, 7), end
    assert epoch_end(client, 1)["endOffset"] == 12
    broker.stop()


main()

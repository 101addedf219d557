"""A leader tells a follower that its log has diverged, also if it reads the fetch twice because another partition is cold.

Broker 2 is stopped, and the test fetches in its name."""
import time

from tests.cluster.nodes import Cluster, eventually
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import run

OFFSET_OUT_OF_RANGE = 1


def produce(topic: str, timestamp: int | None = None) -> None:
    eventually(lambda: leader.client(120).produce(topic, batch([b"v"], timestamp), acks=1)[0] == 0, 120)


def fetch(**offsets: tuple[int, int]) -> dict[str, dict]:
    """Takes each topic's fetch offset and last fetched epoch."""
    response = ask(leader.client(120), "Fetch", 12, {"replicaId": 2, "minBytes": 1, "maxBytes": 1 << 20, "topics": [
        {"topic": topic, "partitions": [{"fetchOffset": offset, "lastFetchedEpoch": epoch, "partitionMaxBytes": 1 << 20}]}
        for topic, (offset, epoch) in offsets.items()]})
    return {topic["topic"]: topic["partitions"][0] for topic in response["responses"]}


def a_cold_partition_does_not_hide_the_divergence_of_another() -> None:
    """After the restart the sealed segments of `cold` are not open. Epoch 0 of `split` ends at offset 1, and the follower's at 2."""
    for step in range(3):
        produce("cold", int(time.time() * 1000) - 10000 + step * 1000)
    produce("split")
    leader.stop()
    leader.start()
    for topic in "cold", "split", "split":
        produce(topic)
    found = fetch(cold=(0, -1), split=(2, 0))
    assert found["cold"]["records"] and not found["split"]["records"], found
    assert found["split"]["divergingEpoch"] == {"epoch": 0, "endOffset": 1}, found
    found = fetch(cold=(1, -1), split=(2, 1000))
    assert found["cold"]["records"] and found["split"]["errorCode"] == OFFSET_OUT_OF_RANGE, found


with Cluster() as cluster:
    leader, follower = (cluster.add(node_id).start() for node_id in (1, 2))
    created = ask(leader.client(120), "CreateTopics", 5, {"timeoutMs": 60000, "topics": [
        {"name": name, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"brokerIds": [1, 2]}],
         "configs": [{"name": "segment.ms", "value": "1"}] if name == "cold" else []} for name in ("cold", "split")]})
    assert not any(topic["errorCode"] for topic in created["topics"]), created
    follower.stop()
    run(a_cold_partition_does_not_hide_the_divergence_of_another)

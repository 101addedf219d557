"""A single node takes over a directory of Kafka only if it needs none of Kafka's other brokers."""
import subprocess
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.metadata_log import append_metadata_record
from tests.harness.penstock import Broker, run


def contents(node: Broker) -> dict:
    return {path: path.is_file() and path.read_bytes() for path in Path(node.dir).rglob("*")}


def left_by_kafka(name: str, is_fenced: bool, **partition: object) -> Broker:
    """Returns the stopped node 1, whose metadata has broker 3 and this state of its only partition."""
    node = Broker(name).start()
    node.client().create_topic("orders", 1)
    topic_id = ask(node.client(), "Metadata", 12, {"topics": [{"name": "orders"}]})["topics"][0]["topicId"]
    node.stop()
    append_metadata_record(node, "RegisterBrokerRecord", {"brokerId": 3, "fenced": is_fenced})
    append_metadata_record(node, "PartitionChangeRecord", {"topicId": topic_id, "partitionId": 0, "leader": -1, **partition}, version=2)
    return node


def a_kafka_that_needs_another_broker_is_refused() -> None:
    """A node that has taken over before this check existed must still start."""
    for name, is_fenced, partition in (("running", False, {"isr": [1]}), ("in-sync", True, {"replicas": [1, 3], "isr": [3]}),
                                       ("eligible", True, {"replicas": [1, 3], "isr": [], "eligibleLeaderReplicas": [3]})):
        node = left_by_kafka(name, is_fenced, **partition)
        copy = Path(node.dir, "metadata.copy").rename(node.dir + ".copy")
        before = contents(node)
        done = subprocess.run(node.command(), timeout=60, text=True, capture_output=True)
        assert done.returncode == 1 and "belongs to a Kafka with another broker" in done.stderr, (name, done)
        assert contents(node) == before
        copy.rename(Path(node.dir, "metadata.copy"))
        node.start().stop()


def a_kafka_whose_other_broker_stopped_first_is_taken_over() -> None:
    for name, partition in (("last", {"replicas": [1, 3], "isr": [], "eligibleLeaderReplicas": [1]}), ("only", {"isr": []})):
        node = left_by_kafka(name, True, **partition)
        Path(node.dir, "metadata.copy").unlink()
        assert node.start().client().produce("orders", batch([b"one"])) == (0, 0)
        assert node.restart().client().read_all("orders") == [b"one"]
        node.stop()


run(a_kafka_that_needs_another_broker_is_refused, a_kafka_whose_other_broker_stopped_first_is_taken_over)

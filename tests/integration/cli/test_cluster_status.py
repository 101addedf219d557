"""penstock cluster status with a standalone broker. tests/cluster covers unhealthy clusters."""
import json
import os
import subprocess
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.metadata_log import append_metadata_record
from tests.harness.penstock import BUILD, Broker, run


def status(*arguments: str) -> tuple[int, str]:
    done = subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "status", "-b", "127.0.0.1:%d" % broker.port, *arguments],
                          timeout=60, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    return done.returncode, done.stdout


def all_is_well() -> None:
    code, text = status()
    assert code == 0 and "all is well: 1 topic, 3 partitions" in text, text
    assert "leads 3 of its 3 replicas\n" in text, text


def internal_replicas_are_counted_separately() -> None:
    subprocess.run([os.path.join(BUILD, "penstock"), "groups", "describe", "any", "-b", "127.0.0.1:%d" % broker.port], timeout=60, capture_output=True)
    text = status()[1]
    assert "leads 3 of its 3 replicas, and 50 of 50 internal ones" in text and "1 topic, 3 partitions" in text, text
    assert json.loads(status("-J")[1].splitlines()[1])["replicas"] == 53


def json_has_one_object_per_line() -> None:
    code, text = status("-J")
    assert code == 0
    controller, node = (json.loads(line) for line in text.splitlines())
    assert (controller["controller"], controller["active"], controller["online"]) == (7, True, True), controller
    assert (node["broker"], node["online"], node["leads"], node["replicas"]) == (7, True, 3, 3), node
    assert node["address"] == "127.0.0.1:%d" % broker.port


def a_broker_that_is_only_registered_has_a_remedy() -> None:
    endpoint = {"name": "PLAINTEXT", "host": "127.0.0.1", "port": broker.port}
    broker.stop()
    append_metadata_record(broker, "RegisterBrokerRecord", {"brokerId": 3, "fenced": True, "endPoints": [endpoint]})
    broker.start()
    code, text = status()
    assert code == 1 and "penstock cluster remove 3\n" in text, text
    subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "remove", "3", "--execute", "-b", "127.0.0.1:%d" % broker.port], timeout=60, check=True)
    assert status()[0] == 0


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
        before = {path: path.read_bytes() for path in Path(node.dir, "__cluster_metadata-0").iterdir()}
        done = subprocess.run(node.command(), timeout=60, text=True, capture_output=True)
        assert done.returncode > 0 and "this Kafka had another broker" in done.stderr, (name, done)
        assert {path: path.read_bytes() for path in Path(node.dir, "__cluster_metadata-0").iterdir()} == before
        copy.rename(Path(node.dir, "metadata.copy"))
        node.start().stop()


def a_kafka_whose_other_broker_stopped_first_is_taken_over() -> None:
    for name, partition in (("last", {"replicas": [1, 3], "isr": [], "eligibleLeaderReplicas": [1]}), ("only", {"isr": []})):
        node = left_by_kafka(name, True, **partition)
        Path(node.dir, "metadata.copy").unlink()
        assert node.start().client().produce("orders", batch([b"one"])) == (0, 0)
        assert node.restart().client().read_all("orders") == [b"one"]
        node.stop()


broker = Broker(settings=["node.id=7", "penstock.http.listener="]).start()
broker.client().create_topic("orders", 3)
run(all_is_well, json_has_one_object_per_line, internal_replicas_are_counted_separately, a_broker_that_is_only_registered_has_a_remedy,
    a_kafka_that_needs_another_broker_is_refused, a_kafka_whose_other_broker_stopped_first_is_taken_over)

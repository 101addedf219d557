"""penstock cluster status with a standalone broker. tests/cluster covers unhealthy clusters."""
import json
import os
import subprocess
from pathlib import Path

from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.metadata_log import append_metadata_record
from tests.harness.penstock import BUILD, Broker, run

INVALID_REPLICATION_FACTOR = 38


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


def described() -> dict:
    return ask(broker.client(), "Metadata", 12, {"topics": [{"name": "orders"}]})


def stop_with_partitions(*states: tuple[list[int], list[int]]) -> None:
    """Leaves the metadata as Kafka does if broker 3 is still running. Each state has a partition's replicas and its ISR."""
    topic_id = described()["topics"][0]["topicId"]
    broker.stop()
    append_metadata_record(broker, "RegisterBrokerRecord", {"brokerId": 3, "brokerEpoch": 5, "fenced": False,
                                                            "endPoints": [{"name": "PLAINTEXT", "host": "127.0.0.1", "port": broker.port}]})
    for index, (replicas, isr) in enumerate(states):
        append_metadata_record(broker, "PartitionChangeRecord",
                               {"topicId": topic_id, "partitionId": index, "replicas": replicas, "isr": isr, "leader": isr[0] if isr else -1})


def a_broker_that_ran_when_kafka_stopped_is_fenced() -> None:
    stop_with_partitions(([7, 3], [7, 3]), ([3, 7], [3, 7]), ([7], []))
    answer = ask(broker.start().client(), "CreateTopics", 7, {"topics": [{"name": "two", "numPartitions": 1, "replicationFactor": 2}], "timeoutMs": 30000})
    assert answer["topics"][0]["errorCode"] == INVALID_REPLICATION_FACTOR, answer
    answer = described()
    assert [node["nodeId"] for node in answer["brokers"]] == [7], answer
    assert [(p["leaderId"], p["isrNodes"]) for p in answer["topics"][0]["partitions"]] == [(7, [7])] * 3, answer
    assert [broker.client().produce("orders", batch([b"one"]), index)[0] for index in range(3)] == [0, 0, 0]


def a_partition_whose_newest_records_are_elsewhere_stops_the_start() -> None:
    def metadata_files() -> dict:
        return {path: path.read_bytes() for path in Path(broker.dir, "__cluster_metadata-0").iterdir()}

    stop_with_partitions(([7], [7]), ([7, 3], [3]))
    before = metadata_files()
    done = subprocess.run(broker.command(), timeout=60, text=True, capture_output=True)
    assert done.returncode > 0 and "another broker has the newest records of orders-1" in done.stderr, done
    assert metadata_files() == before


broker = Broker(settings=["node.id=7", "penstock.http.listener="]).start()
broker.client().create_topic("orders", 3)
run(all_is_well, json_has_one_object_per_line, internal_replicas_are_counted_separately, a_broker_that_is_only_registered_has_a_remedy,
    a_broker_that_ran_when_kafka_stopped_is_fenced, a_partition_whose_newest_records_are_elsewhere_stops_the_start)

"""penstock cluster status with a standalone broker. tests/cluster covers unhealthy clusters."""
import json
import os
import subprocess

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


def a_broker_that_ran_when_kafka_stopped_is_fenced() -> None:
    """Broker 3 was in the ISR of two partitions and led one of them. It also had the only replica of the third."""
    def described() -> dict:
        return ask(broker.client(), "Metadata", 12, {"topics": [{"name": "orders"}]})

    topic_id = described()["topics"][0]["topicId"]
    broker.stop()
    append_metadata_record(broker, "RegisterBrokerRecord", {"brokerId": 3, "brokerEpoch": 5, "fenced": False,
                                                            "endPoints": [{"name": "PLAINTEXT", "host": "127.0.0.1", "port": broker.port}]})
    for index, replicas in enumerate(([7, 3], [3, 7], [3])):
        append_metadata_record(broker, "PartitionChangeRecord",
                               {"topicId": topic_id, "partitionId": index, "replicas": replicas, "isr": replicas, "leader": replicas[0]})
    for _ in range(2):
        broker.start()
        answer = described()
        assert [node["nodeId"] for node in answer["brokers"]] == [7], answer
        partitions = sorted((p["partitionIndex"], p["leaderId"], p["isrNodes"]) for p in answer["topics"][0]["partitions"])
        assert partitions == [(0, 7, [7]), (1, 7, [7]), (2, -1, [3])], partitions
        assert [broker.client().produce("orders", batch([b"one"]), index)[0] for index in (0, 1)] == [0, 0]
        assert ask(broker.client(), "CreateTopics", 7, {"topics": [{"name": "two", "numPartitions": 1, "replicationFactor": 2}],
                                                        "timeoutMs": 30000})["topics"][0]["errorCode"] == INVALID_REPLICATION_FACTOR
        broker.stop()


broker = Broker(settings=["node.id=7", "penstock.http.listener="]).start()
broker.client().create_topic("orders", 3)
run(all_is_well, json_has_one_object_per_line, internal_replicas_are_counted_separately, a_broker_that_is_only_registered_has_a_remedy,
    a_broker_that_ran_when_kafka_stopped_is_fenced)

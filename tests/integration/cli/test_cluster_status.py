"""penstock cluster status with a standalone broker. tests/cluster covers unhealthy clusters."""
import json
import os
import subprocess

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


broker = Broker(settings=["node.id=7", "penstock.http.listener="]).start()
broker.client().create_topic("orders", 3)
run(all_is_well, json_has_one_object_per_line, internal_replicas_are_counted_separately, a_broker_that_is_only_registered_has_a_remedy)

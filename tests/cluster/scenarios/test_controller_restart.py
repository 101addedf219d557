#!/usr/bin/env -S PYTHONPATH=. python3
"""A controller that has restarted answers lookups before it has read its log. No admin request may reach it then."""
from tests.cluster.nodes import Cluster
from tests.harness.penstock import run

REQUEST_TIMED_OUT = 7


def a_restarted_quorum_denies_no_topic() -> None:
    """The request waits at the broker while the controllers start, elect a leader and read their logs."""
    admin = cluster.add(1).start().client(120)
    for name in "first", "second", "third":
        assert admin.create_topic(name, 1, [], 1)[0] == 0
        for controller in cluster.controllers:
            controller.kill()
        admin.send_request("DeleteTopics", 1, {"timeoutMs": 60000, "topicNames": [name]})
        for controller in cluster.controllers:
            controller.start()
        assert admin.receive_response("DeleteTopics", 1)["responses"][0]["errorCode"] in (0, REQUEST_TIMED_OUT)


with Cluster(controllers=2) as cluster:
    run(a_restarted_quorum_denies_no_topic)

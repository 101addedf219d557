#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker stops cleanly although it has lost its followers and the controllers, and writes still wait for them."""
import signal
import threading

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.routes import GROUP, Routes
from tests.harness.batches import batch
from tests.harness.penstock import run

REQUEST_TIMED_OUT = 7


def commit(node_id: int) -> int:
    return routes.ask(node_id, "OffsetCommit", 8, {"groupId": "readers", "generationIdOrMemberEpoch": -1, "memberId": "", "topics": [
        {"name": "orders", "partitions": [{"partitionIndex": 0, "committedOffset": 1}]}]})["topics"][0]["partitions"][0]["errorCode"]


def waiting_writes_time_out_during_the_controlled_shutdown() -> None:
    routes.create_topic("orders", 3, 3)
    node_id = eventually(lambda: routes.coordinator("readers", GROUP), 60)
    node = cluster.brokers[node_id]
    partition = eventually(lambda: [index for index in range(3) if routes.leader("orders", index) == node_id], 60)[0]
    eventually(lambda: node.client().produce("orders", batch([b"first"]), partition)[0] == 0 and commit(node_id) == 0, 60)
    cluster.controllers[0].kill()
    for other in cluster.brokers.values():
        if other is not node:
            other.kill()
    assert commit(node_id) != 0  # the coordinator goes on waiting for the followers

    node.process.send_signal(signal.SIGTERM)
    eventually(lambda: " daemon.stopping " in node.text())
    scraper = threading.Thread(target=lambda: node.send("/metrics").read())  # reads the groups
    scraper.start()
    response = routes.ask(node_id, "Produce", 8, {"acks": -1, "timeoutMs": 1, "topicData": [
        {"name": "orders", "partitionData": [{"index": partition, "records": batch([b"second"])}]}]})
    assert response["responses"][0]["partitionResponses"][0]["errorCode"] == REQUEST_TIMED_OUT, response
    assert node.process.wait(60) == 0
    scraper.join()


if __name__ == "__main__":
    with Cluster() as cluster:
        cluster.brokers = {node_id: Broker(cluster, node_id, ["penstock.http.listener=http://127.0.0.1:0"]) for node_id in (1, 2, 3)}
        for broker in cluster.brokers.values():
            broker.start()
        routes = Routes(cluster)
        run(waiting_writes_time_out_during_the_controlled_shutdown)

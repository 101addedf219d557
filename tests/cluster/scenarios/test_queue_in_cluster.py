#!/usr/bin/env -S PYTHONPATH=. python3
"""All nodes create the same queue at once, and its jobs and dead letters outlast the death of a leader."""
import json
from concurrent.futures import ThreadPoolExecutor

from tests.cluster.nodes import Cluster, eventually
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.queue_client import QueueClient
from tests.harness.queue_status import await_counts

HOUR = 3600000
SETTINGS = ["penstock.http.listener=http://127.0.0.1:0", "group.share.assignment.interval.ms=0",
            "log.retention.check.interval.ms=200",
            *(topic + setting for topic in ("offsets.topic", "share.coordinator.state.topic")
              for setting in (".num.partitions=1", ".replication.factor=3"))]


def all_nodes_create_it_at_once() -> None:
    with ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda node: node.ask("PUT", "/queues/mail", {"partitions": 3, "replicas": 3, "ordered": True}), nodes))
    assert all(status in (200, 201, 503) for status, _ in answers) and any(status == 201 for status, _ in answers), answers
    for attempts, node in enumerate(nodes, 2):
        eventually(lambda node=node: node.get("/queues/mail")["complete"], 120)
        assert node.ask("PUT", "/queues/mail", {"max_attempts": attempts})[1]["rules"]["max_attempts"] == attempts
        assert node.ask("POST", "/topics/mail.later/partitions", {"count": 2})[0] == 422


def each_node_sees_the_idempotency_keys_of_all() -> None:
    nodes[0].cli("queues", "create", "keyed", "-p", "1", "-r", "3")
    nodes[1].cli("queues", "set", "keyed", "-p", "3")
    nodes[2].cli("queues", "send", "keyed", "once", "--idempotency-key", "order-7")
    for node in nodes:
        assert "idempotency key" in node.ask("POST", "/topics/keyed/partitions", {"count": 4})[1]["detail"]
    nodes[0].cli("queues", "delete", "keyed")


def a_subscription_and_a_filtered_redrive_span_the_nodes() -> None:
    assert nodes[0].ask("PUT", "/queues/picked", {"from": "events"})[0] == 422
    nodes[0].cli("topics", "create", "events", "-p", "3", "-r", "3")
    eventually(lambda: all(node.ask("GET", "/topics/events")[0] == 200 for node in nodes), 120)
    eventually(lambda: nodes[1].ask("PUT", "/queues/picked", {"from": "events", "where": "key = 'a'", "replicas": 3})[0] in (200, 201), 120)
    eventually(lambda: nodes[2].ask("PUT", "/queues/picked", {"where": "key = 'b:1'"})[0] == 200, 120)
    for partition in "012":
        nodes[0].cli("produce", "events", "-p", partition, "-K", "=", stdin='a={}\nb:1={"n":%s}\n' % partition)
    assert sorted(nodes[1].cli("queues", "receive", "picked", "-c", "3", "--ack", "reject").split()) == ['{"n":%d}' % n for n in range(3)]
    await_counts(nodes[0], "picked", [0, 0, 0, 3])
    assert nodes[2].ask("POST", "/queues/picked/redrive", {"where": "n != 1"})[1]["sent"] == 2
    await_counts(nodes[0], "picked", [2, 0, 0, 1])
    nodes[0].cli("queues", "delete", "picked")
    nodes[0].cli("topics", "delete", "events")


def a_follower_deletes_no_waiting_job() -> None:
    nodes[0].cli("queues", "create", "kept", "-r", "3", "--finished-retention", "0", "--lock", "1h")
    nodes[0].cli("configs", "set", "-t", "kept", "retention.bytes=0")
    nodes[0].cli("queues", "send", "kept", "finished")
    assert nodes[0].cli("queues", "receive", "kept", "-c", "1") == "finished\n"
    nodes[0].cli("queues", "send", "kept", "waiting")
    leader = cluster.brokers[ask(nodes[0].client(), "Metadata", 9, {"topics": [{"name": "kept"}]})["topics"][0]["partitions"][0]["leaderId"]]
    eventually(lambda: leader.get("/topics/kept")["records_at_most"] == 1, 120)
    leader.kill()
    other = next(node for node in nodes if node is not leader)
    assert other.cli("queues", "receive", "kept", "-c", "1") == "waiting\n"
    eventually(lambda: other.get("/topics/kept")["records_at_most"] == 0, 120)
    leader.start()
    eventually(lambda: all(len(partition["isrNodes"]) == len(partition["replicaNodes"]) for node in nodes
                           for topic in ask(node.client(), "Metadata", 9, {"topics": None})["topics"] for partition in topic["partitions"]), 120)


def jobs_outlast_the_leader_of_the_delay_topic() -> None:
    for turn, node in enumerate(nodes):
        QueueClient(node, "mail", "mail").put(*({"body": "%s %d" % (name, turn), "id": name, "key": str(turn), "delay_ms": HOUR} for name in "ab"))
    leader = cluster.brokers[ask(nodes[0].client(), "Metadata", 9, {"topics": [{"name": "mail.later"}]})["topics"][0]["partitions"][0]["leaderId"]]
    first, second = (node for node in nodes if node is not leader)
    assert first.ask("POST", "/queues/mail/cancel", {"ids": ["a"]})[1]["jobs"] == [{"id": "a", "outcome": "cancelled"}]
    leader.kill()
    eventually(lambda: second.get("/queues/mail")["status"]["delayed"] == 1, 120)
    first.cli("scheduled", "reschedule", "mail.later", "b", "--delay", "0")
    assert first.cli("queues", "receive", "mail", "-c", "1", "--ack", "reject") == "b 2\n"
    eventually(lambda: second.get("/queues/mail/dead-letters")["dead_letters"], 120)
    assert json.loads(first.cli("queues", "redrive", "mail", "-J"))["sent"] == 1
    assert QueueClient(second, "mail", "mail").finish(1) == ["b 2"]
    first.cli("queues", "delete", "mail")
    assert first.cli("queues", "create", "mail", "-r", "2") == "created mail\n"


def any_node_operates_it_and_refuses_damage() -> None:
    first, second = (node for node in nodes if node.is_alive())
    first.cli("queues", "set", "mail", "-p", "2", "--lock", "1h")
    worker = QueueClient(second, "mail", "mail")
    eventually(lambda: second.get("/queues/mail")["rules"]["lock_ms"] == HOUR, 120)
    worker.put(*({"body": str(i), "key": str(i)} for i in range(8)), {"body": "delayed", "delay_ms": HOUR})
    jobs = wait_for(lambda: worker.try_receive(1, 1000)[1].get("jobs"), "a job", 120)
    worker.settle("reject", jobs + worker.take(1))
    wait_for(lambda: len(first.get("/queues/mail/dead-letters")["dead_letters"]) == 2, "the dead letters", 120)
    for node in (first, second):
        assert "penstock queues" in node.ask("DELETE", "/topics/mail.dead")[1]["detail"]
    assert first.ask("POST", "/queues/mail/pause", {})[0] == second.ask("POST", "/queues/mail/purge", {})[0] == 204
    kept, discarded = first.get("/queues/mail/dead-letters")["dead_letters"]
    assert first.ask("POST", "/queues/mail/discard", {"positions": [discarded["position"]]})[1]["discarded"] == 1
    second.cli("queues", "redrive", "mail")
    await_counts(first, "mail", [1, 0, 0, 0])
    eventually(lambda: all(node.get("/queues/mail")["paused"] for node in (first, second)), 120)
    assert not worker.receive()
    second.cli("queues", "resume", "mail")
    assert worker.finish(1) == [kept["body"]]
    assert first.ask("DELETE", "/topics/mail")[0] == 204
    eventually(lambda: [one["name"] for one in first.get("/topics?find=mail")["topics"]] == ["mail.dead", "mail.later"], 120)
    first.cli("queues", "delete", "mail")
    eventually(lambda: not first.get("/topics?find=mail")["topics"] and first.ask("GET", "/queues/mail")[0] == 404, 120)


cluster = Cluster()
cluster.features[0] = "share.version=1"
with cluster:
    nodes = [cluster.add(node_id, SETTINGS) for node_id in (1, 2, 3)]
    for added in nodes:
        added.start()
    run(all_nodes_create_it_at_once, each_node_sees_the_idempotency_keys_of_all, a_subscription_and_a_filtered_redrive_span_the_nodes,
        a_follower_deletes_no_waiting_job, jobs_outlast_the_leader_of_the_delay_topic, any_node_operates_it_and_refuses_damage)

#!/usr/bin/env -S PYTHONPATH=. python3
"""Any node redrives with the caller's permissions, and a redrive sends each record once although its leaders and its coordinator are killed."""
from tests.cluster.nodes import Cluster, eventually
from tests.harness.http_api import AUTHORIZER, plain_users
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.redriving import dead_letter, output_of, start_redrive
from tests.harness.relaying import read, send, values

SECURITY = [AUTHORIZER, "super.users=User:ANONYMOUS;User:root"]  # the nodes use PLAINTEXT
JOBS = [b"%d" % i for i in range(200)]


def fill(topic: str) -> None:
    for name in (topic, "dlq." + topic):
        wanted = {"name": name, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": order}]}
        assert ask(first.client(), "CreateTopics", 7, {"timeoutMs": 60000, "topics": [wanted]})["topics"][0]["errorCode"] == 0
        for node in cluster.brokers.values():
            eventually(lambda node=node, name=name: node.get("/topics/" + name)["records_at_most"] == 0, 120)
    eventually(lambda: first.client().fetch("dlq." + topic, 0)[0] == 0, 120)  # a node lists a topic before it leads its partitions
    send(first.client(), "dlq." + topic, [dead_letter(topic, offset, job) for offset, job in enumerate(JOBS)])


def every_node_redrives_for_those_who_may() -> None:
    def post(node: object, **more: object) -> tuple[int, dict]:
        return node.ask("POST", "/topics/dlq.jobs/redrive", {"topic": "jobs", "count": 2, **more}, login="alice:secret")

    def allow(*right: str) -> None:
        first.cli("acls", "allow", "alice", *right)
        query = "/acls/check?principal=User:alice&operation=%s&resource=%s&resource_name=%s" % (right[0].upper(), right[1].upper(), right[2])
        eventually(lambda: all(node.get(query)["allowed"] for node in nodes), 120)

    nodes = cluster.brokers.values()
    fill("jobs")
    for right in (("read", "topic", "dlq.jobs"), ("write", "topic", "jobs")):
        assert [post(node)[0] for node in nodes] == [403] * 3, right
        allow(*right)
    for index, node in enumerate(nodes):
        listed = node.get("/topics/dlq.jobs/dead-letters?topic=jobs&limit=1", login="alice:secret")
        assert listed["more"] and [one["offset"] for one in listed["dead_letters"]] == [2 * index] and post(node)[1]["sent"] == 2
    assert "sent 194" in output_of(start_redrive(first.port, "jobs")) and values(read(first.client(), "jobs")) == JOBS
    send(first.client(), "dlq.jobs", [dead_letter("jobs", 0)])
    assert [post(node, dry_run=True)[0] for node in nodes] == [403] * 3, "alice may not read the original"


def the_leader_is_killed_during_two_redrives() -> None:
    """One command lives on. The other is killed too, and the JSON API finishes its work."""
    for topic in ("lives", "dies"):
        fill(topic)
    lives, dies = (start_redrive(third.port, topic, "--rate", "50") for topic in ("lives", "dies"))
    eventually(lambda: read(first.client(), "lives") and read(first.client(), "dies"), 120)
    first.kill()
    dies.kill()
    output_of(dies, -9)
    assert third.ask("POST", "/topics/dlq.dies/redrive", {"topic": "dies"})[1]["more"] is False
    assert "sent 200" in output_of(lives)
    for topic in ("lives", "dies"):
        assert values(read(second.client(), topic)) == JOBS, topic


cluster = Cluster()
cluster.controllers[0].configure(SECURITY)
with cluster:
    for node_id in (1, 2, 3):
        added = cluster.add(node_id, [*SECURITY, *plain_users("USERS", "root", "alice")], login="root:secret")
        added.settings += ["listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (added.fixed_port, added.inner_port),
                           "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT",
                           "penstock.http.listener=http://127.0.0.1:0", "penstock.http.auth.listener=USERS",
                           "offsets.topic.num.partitions=1", "offsets.topic.replication.factor=3"]
        added.start()
    first = eventually(lambda: cluster.brokers.get(ask(added.client(), "FindCoordinator", 3, {"key": "any"})["nodeId"]), 120)
    order = sorted(cluster.brokers, key=lambda node_id: cluster.brokers[node_id] is not first)
    second, third = (cluster.brokers[node_id] for node_id in order[1:])
    run(every_node_redrives_for_those_who_may, the_leader_is_killed_during_two_redrives)

#!/usr/bin/env -S PYTHONPATH=. python3
"""A combined node is replaced by a machine with another address, as broker/docs/operate/cluster-operations.md describes. penstock cluster adds and
removes the voters of external controllers."""
import json
import os
import subprocess
import sys

from tests.cluster import combined, nodes
from tests.cluster.nodes import eventually, free_ports
from tests.cluster.routes import Routes
from tests.harness.client import kafka_responds
from tests.harness.penstock import BUILD, TMP, run

SECONDS = 300
LINES = ["record %d" % number for number in range(100)]


def penstock(port: int, *words: str, text: str = "", status: int = 0) -> str:
    done = subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % port], input=text, text=True, capture_output=True,
                          timeout=SECONDS)
    assert done.returncode == status, done
    return done.stdout + done.stderr * status


def objects(port: int, *words: str) -> list[dict]:
    return [json.loads(line) for line in penstock(port, *words, "-J").splitlines()]


def voters(port: int) -> dict[int, str]:
    """Returns the addresses of the voters that have caught up."""
    return {row["node"]: row["address"] for row in objects(port, "cluster", "quorum") if row["role"] != "observer" and row["lag"] == 0}


def a_node_is_replaced_at_another_address() -> None:
    with combined.CombinedCluster(["default.replication.factor=3", "min.insync.replicas=2"]) as cluster:
        port = cluster.brokers[1].port
        eventually(lambda: penstock(port, "topics", "create", "orders", "-p", "3"), SECONDS)
        penstock(port, "produce", "-t", "orders", text="\n".join(LINES))
        cluster.brokers[3].kill()
        os.rename(cluster.brokers[3].dir, cluster.brokers[3].dir + ".old")
        (cluster.ports[3],) = free_ports(1)
        new = cluster.brokers[3] = combined.CombinedNode(cluster, 3).start()
        eventually(lambda: voters(port) == {node: "127.0.0.1:%d" % at for node, at in cluster.ports.items()}, SECONDS, "the quorum")
        eventually(lambda: all(len(part["isr"]) == 3 for part in objects(port, "topics", "describe", "orders")[0]["partitions"]), SECONDS)
        eventually(lambda: penstock(port, "cluster", "status"), SECONDS)
        penstock(port, "partitions", "elect", "--execute")

        cluster.brokers[2].kill()  # the quorum and the ISR now depend on the new node
        eventually(lambda: len(objects(new.port, "cluster", "describe")) == 2, SECONDS, "the failover")
        penstock(new.port, "produce", "-t", "orders", text="later")
        assert sorted(penstock(new.port, "consume", "orders", "-o", "beginning", "-e").splitlines()) == sorted([*LINES, "later"])
        eventually(lambda: "no majority" in penstock(port, "cluster", "remove-voter", "1", status=1), SECONDS)

        penstock(port, "partitions", "move", "orders", "--replicas", "1,3", "--execute")
        eventually(lambda: "removed voter 2\nremoved broker 2" in penstock(port, "cluster", "remove", "2", "--execute"), SECONDS)
        assert [row["node"] for row in objects(port, "cluster", "quorum") if row["role"] != "observer"] == [1, 3]


def a_returning_machine_does_not_push_out_its_successor() -> None:
    def has_voter(node: combined.CombinedNode) -> None:
        combined.wait_for_whole_quorum(routes, [one, two, node])

    tls = os.path.join(TMP, "tls")
    subprocess.run([os.path.join(BUILD, "penstock"), "certs", tls, "--host", "127.0.0.1", "-q"], check=True)
    secured = ["listener.security.protocol.map=CONTROLLER:SSL,PLAINTEXT:PLAINTEXT", "ssl.keystore.location=%s/broker.pem" % tls,
               "ssl.truststore.location=%s/ca.pem" % tls, "ssl.client.auth=required"]
    with combined.CombinedCluster(secured) as cluster:
        one, two, old = cluster.brokers.values()
        routes = Routes(cluster)
        has_voter(old)
        old.kill()
        (cluster.ports[3],) = free_ports(1)
        new = cluster.brokers[3] = combined.CombinedNode(cluster, 3, secured)
        new.dir, new.log = new.dir + "-new", new.log + "-new"
        has_voter(new.start())

        # The log also has the lines of the earlier case, whose nodes had the same names.
        starts, registrations = (old.text().count(event) for event in (" controller.started ", " cluster.registered "))
        old.launch()
        eventually(lambda: " controller.replaced " in old.text(), SECONDS)
        new.stop()
        has_voter(new.start())
        assert old.is_alive() and old.text().count(" controller.started ") == starts and old.text().count(" cluster.registered ") == registrations

        # After a power cut, the old machine cannot ask a leader, and has to start its controller.
        for node in old, new, one, two:
            node.kill()
        old.launch()
        eventually(lambda: old.text().count(" controller.started ") > starts, SECONDS)
        one.launch()
        two.launch()
        eventually(lambda: not old.is_alive(), SECONDS, "the old machine to stop")
        assert " controller.replaced " in old.text().rpartition(" controller.started ")[2]
        listed = eventually(lambda: combined.describe_quorum(routes), SECONDS)["currentVoters"]
        assert combined.directory_id(new.dir) in [voter["replicaDirectoryId"] for voter in listed]

        old.launch()
        eventually(lambda: penstock(one.port, "cluster", "remove-voter", "3", "--execute"), SECONDS)
        cluster.brokers[3] = old.wait_until_ready()
        has_voter(old)


class DynamicCluster(nodes.Cluster):
    """Two external controllers, of which only the first is a voter."""

    def __init__(self) -> None:
        super().__init__(controllers=2)
        self.controllers = [nodes.Node(os.path.join(TMP, "dynamic%d" % i), (
            "process.roles=controller\nnode.id=%d\nlisteners=CONTROLLER://127.0.0.1:%d\ncontroller.quorum.bootstrap.servers=%s\n"
        ) % (3001 + i, port, self.servers())) for i, port in enumerate(self.ports)]

    def start(self) -> "DynamicCluster":
        for node, flag in zip(self.controllers, ("--standalone", "--no-initial-controllers")):
            node.format(["streams.version=0"], [flag])
            node.start()
        eventually(lambda: kafka_responds(self.ports[0]), SECONDS, "the first controller")
        return self


def external_voters_are_added_and_removed() -> None:
    with DynamicCluster() as cluster:
        port = cluster.add(1).start().port
        first, second = ("127.0.0.1:%d" % at for at in cluster.ports)
        assert "only voter" in penstock(port, "cluster", "remove-voter", "3001", "--execute", status=1)
        assert "as an observer" in penstock(port, "cluster", "add-voter", "3003", second, "--execute", status=1)
        eventually(lambda: "Nothing was changed" in penstock(port, "cluster", "add-voter", "3002", second), SECONDS)
        eventually(lambda: voters(port) == {3001: first}, SECONDS)
        eventually(lambda: penstock(port, "cluster", "add-voter", "3002", second, "--execute"), SECONDS)
        eventually(lambda: voters(port) == {3001: first, 3002: second}, SECONDS)
        eventually(lambda: "unchanged" in penstock(port, "cluster", "add-voter", "3002", second, "--execute"), SECONDS)
        penstock(port, "cluster", "remove-voter", "3001", "--execute")
        eventually(lambda: voters(port) == {3002: second}, SECONDS)
        cluster.controllers[0].kill()
        assert "removed controller 3001" in eventually(lambda: penstock(port, "cluster", "remove", "3001", "--execute"), SECONDS)
        assert "BROKER_ID_NOT_REGISTERED" in penstock(port, "cluster", "remove", "3001", "--execute", status=1)
        penstock(port, "topics", "create", "orders")


run(*(test for test in (a_node_is_replaced_at_another_address, a_returning_machine_does_not_push_out_its_successor,
                        external_voters_are_added_and_removed)
      if all(word in test.__name__ for word in sys.argv[1:])))

#!/usr/bin/env -S PYTHONPATH=. python3
"""Clusters that penstockd founds: one with TLS, SASL and ACLs, one from a single node's data, and one with a node that is only a controller."""
import os
import shutil
import subprocess
import sys

from tests.cluster.combined import (START_SECONDS, CombinedCluster, CombinedNode, controller_pid, directory_id, wait_for_values,
                                    wait_for_whole_quorum, write)
from tests.cluster.nodes import CLUSTER_ID, eventually
from tests.cluster.routes import Routes
from tests.harness import penstock
from tests.harness.batches import batch

PROGRAM = os.path.join(penstock.BUILD, "penstock")
PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required username="node" password="sécret" user_node="sécret";'
TOPIC_AUTHORIZATION_FAILED = 29


def use_folder(name: str) -> None:
    penstock.TMP = os.path.join(TOP, name)
    os.makedirs(penstock.TMP)


def the_controllers_obey_tls_sasl_and_acls() -> None:
    """The files name no store type, which Kafka alone could not do without."""
    use_folder("secured")
    tls = os.path.join(penstock.TMP, "tls")
    subprocess.run([PROGRAM, "certs", tls, "--host", "127.0.0.1", "-q"], check=True)
    with CombinedCluster([
            "listener.security.protocol.map=CONTROLLER:SASL_SSL,PLAINTEXT:PLAINTEXT", "ssl.keystore.location=%s/broker.pem" % tls,
            "ssl.truststore.location=%s/ca.pem" % tls, "sasl.enabled.mechanisms=SCRAM-SHA-512,PLAIN", "sasl.mechanism.controller.protocol=PLAIN",
            "listener.name.controller.plain.sasl.jaas.config=" + PLAIN, 'penstock.scram.initial.users=admin="secret"', "super.users=User:node",
            "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true"]) as cluster:
        routes = Routes(cluster)
        users = routes.ask_any("DescribeUserScramCredentials", 0, {"users": None})["results"]
        assert [(user["user"], len(user["credentialInfos"])) for user in users] == [("admin", 2)], users

        # An emptied node recognizes the others by their TLS alert.
        node = cluster.brokers[1]
        node.stop()
        shutil.rmtree(node.dir)
        node.start()
        wait_for_whole_quorum(routes, cluster.brokers.values())

        # Only the controller checks the permission to create a topic.
        def create(name: str) -> int:
            return routes.ask_any("CreateTopics", 5, {"timeoutMs": 10000, "topics": [
                {"name": name, "numPartitions": 1, "replicationFactor": 1}]})["topics"][0]["errorCode"]
        eventually(lambda: create("before") in (0, 36), START_SECONDS)
        denials = [{"resourceType": kind, "resourceName": name, "resourcePatternType": 3, "principal": "User:ANONYMOUS", "host": "*",
                    "operation": 5, "permissionType": 2} for kind, name in ((2, "*"), (4, "kafka-cluster"))]
        assert not any(result["errorCode"] for result in routes.ask_any("CreateAcls", 2, {"creations": denials})["results"])
        eventually(lambda: create("after") == TOPIC_AUTHORIZATION_FAILED, START_SECONDS)


def a_promoted_node_founds_the_cluster_with_its_data() -> None:
    """It does not have the lowest id."""
    use_folder("promoted")
    cluster = CombinedCluster()
    single = penstock.Broker("n2", ["node.id=2", "penstock.cluster.id=" + CLUSTER_ID, "penstock.http.listener="]).start()
    assert single.client().create_topic("orders")[0] == 0 and single.client().produce("orders", batch([b"alone"]))[0] == 0
    single.stop()
    subprocess.run([PROGRAM, "cluster", "promote", "-q", single.dir], check=True)
    with cluster:
        routes = Routes(cluster)
        wait_for_whole_quorum(routes, cluster.brokers.values())
        write(routes, "orders", b"together")
        wait_for_values(routes, "orders", [b"alone", b"together"])
        assert [" controller.founded " in node.text() for node in cluster.brokers.values()] == [False, True, False]


def a_node_can_be_only_a_controller() -> None:
    """It is listed without its id, keeps its identity across a restart, and uses the class archive that it has made."""
    use_folder("separate")
    cluster = CombinedCluster(count=1)
    cache = os.path.join(penstock.TMP, "cache")
    controller = cluster.brokers[1] = CombinedNode(cluster, 1, [
        "controller.quorum.voters=", "controller.quorum.bootstrap.servers=" + cluster.servers(), "penstock.controller.cache.dir=" + cache],
        roles="controller")
    with cluster:
        cluster.add(2, ["initial.broker.registration.timeout.ms=600000"]).start()
        routes, identity = Routes(cluster), directory_id(controller.dir)
        routes.create_topic("orders", 1, 1)
        controller.wait_for_event("INFO  controller.archive ").stop()
        controller.start().wait_for_event(" controller.started ")
        eventually(lambda: routes.create_topic("later", 1, 1) or True, START_SECONDS)
        with open("/proc/%d/maps" % controller_pid(controller)) as f:
            assert cache in f.read()
        assert directory_id(controller.dir) == identity and routes.leader("orders", 0) == 2


TOP = penstock.TMP
TESTS = the_controllers_obey_tls_sasl_and_acls, a_promoted_node_founds_the_cluster_with_its_data, a_node_can_be_only_a_controller
penstock.run(*(test for test in TESTS if all(word in test.__name__ for word in sys.argv[1:])))

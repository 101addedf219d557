#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker with controllers responds to every request of recorded_requests.py as Apache Kafka does.

The recorded responses come from a combined node. CLUSTER_DIFFERENCES lists where Kafka itself responds differently in a cluster."""
import gzip
import json
import os

from tests.cluster.nodes import Cluster
from tests.harness.kafka_release import assert_listed, compared_with_cluster
from tests.harness.penstock import run
from tests.harness.recorded_requests import KNOWN_DIFFERENCES, compare, responses

RECORD = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../../vectors/answers.json.gz")
ONE_REPLICA = ["offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]
CLUSTER_DIFFERENCES = [
    (r"", r"min\.insync\.replicas\.(configSource|synonyms)", "the controllers store it as a cluster-wide default"),
    (r"DescribeConfigs \d+: ", r"\.(group\.initial|offsets\.topic|transaction\.state)[a-z.]*\.", "set by nodes.py"),
    (r"DescribeQuorum \d+: ", r"\.(leaderId|replicaId|nodeId|observers|listeners)", "other nodes are the quorum"),
    (r"UpdateFeatures \d+: ", r"errorMessage", "it names the controller"),
    (r"IncrementalAlterConfigs \d+: ", r"errorMessage", "the controller's message for a setting that is not a list"),
]


def responses_match_apache_kafka() -> None:
    with gzip.open(RECORD) as f:
        kafka = json.load(f)
    KNOWN_DIFFERENCES.extend(CLUSTER_DIFFERENCES)
    lines = compare(kafka, responses(broker.port))
    assert not lines, "%d differences:\n%s" % (len(lines), "\n".join(lines[:60]))


def the_versions_are_those_of_kafka() -> None:
    assert_listed(compared_with_cluster(broker.port), in_cluster=True)


with Cluster() as cluster:
    broker = cluster.add(1, ONE_REPLICA)
    broker.settings.remove("default.replication.factor=1")  # the recorded node has none
    broker.start()
    run(responses_match_apache_kafka, the_versions_are_those_of_kafka)

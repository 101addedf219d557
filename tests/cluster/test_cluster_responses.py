#!/usr/bin/env python3
"""A broker beside controllers answers every question of questions.py as Apache Kafka answers it, too.

Where Kafka's own answer is another one there than from a node that is its own controller, ELSEWISE says so."""
import gzip
import json
import os

from nodes import Cluster
from penstock import run
from questions import OTHERWISE, answers, compare

RECORD = os.path.join(os.path.dirname(os.path.abspath(__file__)), "../vectors/answers.json.gz")
ALONE = ["offsets.topic.replication.factor=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1"]
ELSEWISE = [
    (r"", r"min\.insync\.replicas\.(configSource|synonyms)", "the controllers' log begins with it, for all brokers"),
    (r"DescribeConfigs \d+: ", r"\.(group\.initial|offsets\.topic|transaction\.state)[a-z.]*\.", "set by nodes.py"),
    (r"DescribeQuorum \d+: ", r"\.(leaderId|replicaId|nodeId|observers|listeners)", "other nodes are the quorum"),
    (r"UpdateFeatures \d+: ", r"errorMessage", "it names the controller"),
    (r"IncrementalAlterConfigs \d+: ", r"errorMessage", "the controller's words for a list that is none"),
]


def answers_are_those_of_apache_kafka() -> None:
    with gzip.open(RECORD) as f:
        kafka = json.load(f)
    OTHERWISE.extend(ELSEWISE)
    lines = compare(kafka, answers(broker.port))
    assert not lines, "%d differences:\n%s" % (len(lines), "\n".join(lines[:60]))


with Cluster() as cluster:
    broker = cluster.add(1, ALONE).start()
    run(answers_are_those_of_apache_kafka)

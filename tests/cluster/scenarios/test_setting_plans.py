#!/usr/bin/env -S PYTHONPATH=. python3
"""The command and the JSON API plan a change of settings or a deletion alike, on three brokers."""
from tests.cluster.nodes import Cluster
from tests.harness.penstock import run
from tests.harness.setting_plans import Api, both_ways


def the_minimum_of_replicas_is_offered_only_for_the_cluster() -> None:
    setting = next(one for one in brokers[0].get("/settings")["settings"] if one["name"] == "min.insync.replicas")
    assert setting["only_for"] == "cluster" and Api(brokers).settings("cluster", {"min.insync.replicas": "1"}).is_done


if __name__ == "__main__":
    with Cluster() as cluster:
        brokers = [cluster.add(node_id, ["penstock.http.listener=http://127.0.0.1:0"]).start() for node_id in (1, 2, 3)]
        run(*both_ways(brokers), the_minimum_of_replicas_is_offered_only_for_the_cluster)

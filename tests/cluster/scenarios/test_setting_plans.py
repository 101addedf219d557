#!/usr/bin/env -S PYTHONPATH=. python3
"""The command and the JSON API plan a change of settings or a deletion alike, on three brokers."""
from tests.cluster.nodes import Cluster
from tests.harness.disk_limit import KEY
from tests.harness.penstock import run, wait_for
from tests.harness.setting_plans import Api, Command, both_ways, make_topic


def the_minimum_of_replicas_is_offered_only_for_the_cluster() -> None:
    setting = next(one for one in brokers[0].get("/settings")["settings"] if one["name"] == "min.insync.replicas")
    assert setting["only_for"] == "cluster" and Api(brokers).settings("cluster", {"min.insync.replicas": "1"}).is_done


def a_plan_names_a_stopped_broker() -> None:
    make_topic(Api(brokers), "stranded")
    brokers[0].stop()
    for way in Command(brokers), Api(brokers):
        wait_for(lambda way=way: "broker 1 is not running, so the plan lacks" in way.settings("cluster", {KEY: "20MB"}).text, "the warning")


if __name__ == "__main__":
    with Cluster() as cluster:
        brokers = [cluster.add(node_id, ["penstock.http.listener=http://127.0.0.1:0"]).start() for node_id in (1, 2, 3)]
        run(*both_ways(brokers), the_minimum_of_replicas_is_offered_only_for_the_cluster, a_plan_names_a_stopped_broker)

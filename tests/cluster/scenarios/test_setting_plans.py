#!/usr/bin/env -S PYTHONPATH=. python3
"""The command and the JSON API plan a change of settings or a deletion alike, on three brokers."""
from tests.cluster.nodes import Cluster
from tests.harness.disk_limit import KEY
from tests.harness.penstock import run, wait_for
from tests.harness.setting_plans import DAY_MS, Api, Command, both_ways, drop_topics, make_topic, set_on, write


def the_minimum_of_replicas_is_offered_only_for_the_cluster() -> None:
    setting = next(one for one in brokers[0].get("/settings")["settings"] if one["name"] == "min.insync.replicas")
    assert setting["only_for"] == "cluster" and Api(brokers).settings("cluster", {"min.insync.replicas": "1"}).is_done


def a_plan_covers_the_brokers_that_follow_the_changed_one() -> None:
    """A broker without a retention of its own keeps the longest one of the others."""
    key, api = "log.retention.ms", Api(brokers)
    set_on(api, api.broker, key, str(30 * DAY_MS))
    wait_for(lambda: len(planned({key: "31d"})) == 3, "the followers")
    make_topic(api, "followed")
    write(api, "followed", 20, days=10)
    for way in Command(brokers), api:
        for value in None, "1h", "8d":
            assert "about 20 records of followed" in way.settings("broker", {key: value}).text, value
        assert "of followed" not in way.settings("broker", {key: "20d"}).text
    assert planned({key: "1h"}) == {1: str(7 * DAY_MS), 2: str(7 * DAY_MS), 3: "3600000"}
    assert planned({"log.retention.bytes": "1000"}) == {3: "1000"}
    set_on(api, api.broker, key, "3600000")
    wait_for(lambda: planned({key: "2h"}) == {3: "7200000"}, "the end of the following")
    set_on(api, api.broker, key, None)
    drop_topics(api, "followed")


def planned(changes: dict[str, str]) -> dict[int, str]:
    return {one["broker"]: one["after"] for one in brokers[-1].ask("PATCH", "/settings", {"set": changes, "execute": False})[1]["values"]}


def a_plan_names_a_stopped_broker() -> None:
    make_topic(Api(brokers), "stranded")
    brokers[0].stop()
    for way in Command(brokers), Api(brokers):
        wait_for(lambda way=way: "broker 1 is not running, so the plan lacks" in way.settings("cluster", {KEY: "20MB"}).text, "the warning")


if __name__ == "__main__":
    with Cluster() as cluster:
        brokers = [cluster.add(node_id, ["penstock.http.listener=http://127.0.0.1:0"]).start() for node_id in (1, 2, 3)]
        # A broker whose own value has been reset follows no other, so that case comes first.
        run(a_plan_covers_the_brokers_that_follow_the_changed_one, *both_ways(brokers), the_minimum_of_replicas_is_offered_only_for_the_cluster,
            a_plan_names_a_stopped_broker)

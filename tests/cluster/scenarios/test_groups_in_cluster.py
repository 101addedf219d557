#!/usr/bin/env -S PYTHONPATH=. python3
"""The cases of tests/harness/group_cases.py and skip_cases.py on three nodes, and a plan that outlives its coordinator."""
from tests.cluster.nodes import Cluster, eventually
from tests.harness.group_cases import SETTINGS, Api, Command, Site, cases_at
from tests.harness.http_api import plain_users
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.skip_cases import plan_skip, skip_cases_at

LOGINS = ["penstock.http.listener=http://127.0.0.1:0", "penstock.http.auth.listener=USERS", *plain_users("USERS", "root", "reader"),
          "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT", "default.replication.factor=3",
          "group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0"]


def share_and_streams_groups_are_enabled() -> None:
    update = {"timeoutMs": 60000, "featureUpdates": [{"feature": name, "maxVersionLevel": 1, "upgradeType": 1}
                                                     for name in ("share.version", "streams.version")]}
    assert ask(cluster.brokers[1].client(120), "UpdateFeatures", 1, update)["errorCode"] == 0
    for broker in cluster.brokers.values():
        eventually(lambda broker=broker: ask(broker.client(), "ShareGroupDescribe", 1, {"groupIds": ["g"]})["groups"][0]["errorCode"] != 35, 120)
        eventually(lambda broker=broker: ask(broker.client(), "StreamsGroupDescribe", 0, {"groupIds": ["g"]})["groups"][0]["errorCode"] != 35, 120)


def a_plan_outlives_its_coordinator_and_its_leaders() -> None:
    groups = [name for name in ("moved%d" % number for number in range(12)) if site.coordinator(name).node_id != 1]
    victim = site.coordinator(groups[0])
    groups = [name for name in groups if site.coordinator(name) is victim][:2]
    site.fill("moved", 5, 5, 5)
    for group in groups:
        site.commit(group, {("moved", 0): 1})
    plans = [way.plan(group, "latest") for way, group in zip((Command(site), Api(site)), groups, strict=True)]
    stuck = next(name for name in ("stuck%d" % number for number in range(100)) if site.coordinator(name) is victim)
    site.commit(stuck, {("moved", 0): 1})
    skip = plan_skip(Command(site), stuck, "moved", 0)
    site.produce("moved", 2, 2, 2)
    victim.kill()
    del site.brokers[victim.node_id]
    for plan, group in zip(plans, groups, strict=True):
        assert plan.execute() == site.committed(group) == {("moved", partition): 5 for partition in range(3)}
    skip.execute()
    assert site.committed(stuck) == {("moved", 0): 2}


cluster = Cluster()
cluster.controllers[0].configure(SETTINGS)
with cluster:
    for node_id in (1, 2, 3):
        node = cluster.add(node_id, [*SETTINGS, *LOGINS], login="root:secret")
        node.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (node.fixed_port, node.inner_port))
        node.start()
    site = Site(dict(cluster.brokers), cluster.brokers[1].inner_port)
    run(share_and_streams_groups_are_enabled, *cases_at(site), *skip_cases_at(site), a_plan_outlives_its_coordinator_and_its_leaders)

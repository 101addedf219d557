#!/usr/bin/env -S PYTHONPATH=. python3
"""The members of a share group in a cluster: share.version, the JSON API of any broker, and the death of the group's coordinator."""
import os
import subprocess

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.cluster.scenarios.test_whole_cluster import READER, SECURITY
from tests.harness.http_api import plain_users
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run

SETTINGS = ["share.coordinator.state.topic.num.partitions=3", "penstock.http.listener=http://127.0.0.1:0", "penstock.http.auth.listener=USERS",
            "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT", *plain_users("USERS", "root", "reader")]


def command(line: str) -> list[str]:
    return [os.path.join(BUILD, "penstock"), *line.split(), "-b", cluster.bootstrap()]


def cli(line: str, data: str = "", status: int = 0) -> str:
    done = subprocess.run(command(line), input=data, capture_output=True, text=True, timeout=180)
    assert done.returncode == status, done
    return done.stderr if status else done.stdout


def produce(first: int) -> None:
    for partition in range(3):
        cli("produce -t jobs -p %d" % partition, "".join("%d\n" % (first + 10 * partition + i) for i in range(10)))


def coordinator() -> Broker:
    found = ask(cluster.brokers[1].client(), "FindCoordinator", 4, {"coordinatorKeys": ["workers"]})
    return cluster.brokers[found["coordinators"][0]["nodeId"]]


def share_groups_need_the_feature() -> None:
    cli("topics create jobs secret -p 3 -r 3")
    assert "share.version=1" in cli("consume --share workers jobs -c 1", status=1)
    update = {"timeoutMs": 60000, "featureUpdates": [{"feature": "share.version", "maxVersionLevel": 1, "upgradeType": 1}]}
    assert ask(cluster.brokers[1].client(120), "UpdateFeatures", 1, update)["errorCode"] == 0
    for broker in cluster.brokers.values():
        eventually(lambda broker=broker: ask(broker.client(), "ShareGroupDescribe", 1, {"groupIds": ["g"]})["groups"][0]["errorCode"] != 35, 120)
    cli("groups reset-offsets workers --share -t jobs -t secret --to-earliest --execute")


def every_broker_shows_and_resets_the_group() -> None:
    produce(0)
    cli("acls allow reader read topic jobs")
    cli("acls allow reader read group workers")
    for broker in cluster.brokers.values():
        eventually(lambda broker=broker: broker.get("/groups/workers", login=READER)["lag_records"] == 30, 120)
        assert broker.get("/groups/workers")["protocol"] == "share"
        assert {one["topic"] for one in broker.get("/groups/workers/offsets", login=READER)["partitions"]} == {"jobs"}
        assert broker.ask("DELETE", "/groups/workers/offsets", {"topic": "jobs"}, login=READER)[0] == 403
    lag = b'penstock_group_lag_records{group="workers",topic="jobs"} 30\n'
    eventually(lambda: lag in coordinator().send("/metrics", login="root:secret").read(), 120)
    other = next(broker for broker in cluster.brokers.values() if broker is not coordinator())
    reset = {"to": "offset", "value": 5, "topics": {"jobs": [0]}}
    digest = other.ask("POST", "/groups/workers/offsets", reset, login=READER)[1]["digest"]
    assert other.ask("POST", "/groups/workers/offsets", {**reset, "execute": True, "digest": digest}, login=READER)[0] == 200
    assert other.ask("DELETE", "/groups/workers/offsets", {"topic": "secret"})[0] == 204
    assert cli("groups describe workers").endswith("total lag 25\n")


def members_outlive_their_coordinator() -> None:
    path = os.path.join(TMP, "consumed")
    with open(path, "ab") as out:
        members = [subprocess.Popen(command("consume --share workers jobs"), stdout=out) for _ in range(2)]
    try:
        eventually(lambda: cli("groups describe workers").endswith("total lag 0\n") and len(cli("groups members workers -q").splitlines()) == 2, 120)
        ids = cli("groups members workers -q").splitlines()
        coordinator().kill()
        produce(30)
        eventually(lambda: cli("groups describe workers").endswith("total lag 0\n"), 180)
        assert cli("groups members workers -q").splitlines() == ids
    finally:
        for member in members:
            member.terminate()
            member.wait(180)
    with open(path) as f:
        numbers = [int(line) for line in f]
    assert set(numbers) == set(range(5, 60)) and all(numbers.count(number) == 1 for number in range(5, 30)), numbers
    cli("groups delete workers")


cluster = Cluster()
cluster.controllers[0].configure(SECURITY)
with cluster:
    for node_id in (1, 2, 3):
        node = cluster.add(node_id, [*SECURITY, *SETTINGS], login="root:secret")
        node.settings.append("listeners=PLAINTEXT://127.0.0.1:%d,USERS://127.0.0.1:%d" % (node.fixed_port, node.inner_port))
        node.start()
    run(share_groups_need_the_feature, every_broker_shows_and_resets_the_group, members_outlive_their_coordinator)

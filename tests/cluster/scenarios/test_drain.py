#!/usr/bin/env -S PYTHONPATH=. python3
"""penstock cluster drain with real brokers: it refuses a broker whose settings differ, and keeps new partitions off the drained one."""
import json
import os
import shutil
import signal
import subprocess

from tests.cluster.nodes import Cluster, eventually
from tests.harness.admin import BROKER, alter
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run

INVALID_REQUEST = 42
SECONDS = 300
AUTHORIZER = ["authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS"]


def start(*words: str) -> subprocess.Popen:
    return subprocess.Popen([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % cluster.brokers[1].port], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)


def penstock(*words: str, text: str = "", status: int = 0) -> str:
    process = start(*words)
    out, _ = process.communicate(text, timeout=SECONDS)
    assert process.returncode == status, (words, process.returncode, out)
    return out


def checks_of_overview() -> list[str]:
    return [finding["check"] for finding in cluster.brokers[1].get("/overview")["health"]]


def holders(topic: str) -> set[int]:
    return {node for part in json.loads(penstock("topics", "describe", topic, "-J"))["partitions"] for node in part["replicas"]}


def restart_second(*settings: str) -> None:
    second = cluster.brokers[2]
    if second.process:
        second.stop()
    second.settings = [*base_settings, *settings]
    second.start()
    eventually(lambda: "2" in penstock("cluster", "describe", "-q").split(), SECONDS)


def cordon_settings() -> list[str]:
    lines = penstock("configs", "describe", "-n", "2").splitlines()
    return [line.split()[0] for line in lines if line.startswith(("cordoned.log.dirs", "penstock.drained")) and "dynamic" in line]


def can_place_two_replicas() -> bool:
    """Asks the controllers, which learn of a cordon from the broker's heartbeat."""
    request = {"timeoutMs": 30000, "validateOnly": True, "topics": [{"name": "probe", "numPartitions": 1, "replicationFactor": 2}]}
    code = ask(cluster.brokers[1].client(), "CreateTopics", 2, request)["topics"][0]["errorCode"]
    assert code in (0, 38), code
    return code == 0


def a_broker_with_other_settings_gets_nothing() -> None:
    penstock("topics", "create", "old", "-p", "2", "-r", "1")
    penstock("topics", "create", "own", "-p", "2", "-r", "1", "-c", "retention.ms=90d")
    restart_second("log.retention.minutes=129599")
    refusal = penstock("cluster", "drain", "1", "--execute", status=1)
    assert "retention.ms is 7775940000 instead of 7776000000" in refusal and "open old to every client" in refusal, refusal
    assert penstock("cluster", "status").count("broker 2  SETTINGS DIFFER") == 2
    eventually(lambda: "settings_differ" in checks_of_overview(), SECONDS)
    restart_second("log.retention.minutes=129599", *AUTHORIZER, "allow.everyone.if.no.acl.found=true")
    assert "would open own to every user" in penstock("partitions", "move", "own", "--to", "2", status=1)
    restart_second("log.retention.minutes=129599", *AUTHORIZER, "allow.everyone.if.no.acl.found=false")
    assert "not checked" not in penstock("partitions", "move", "own", "--to", "2", "--execute")
    assert holders("old") == {1}


def a_default_that_the_broker_has_taken_over_counts() -> None:
    restart_second(*AUTHORIZER)
    eventually(lambda: "SETTINGS DIFFER" not in penstock("cluster", "status"), SECONDS)
    assert "settings_differ" not in checks_of_overview()
    penstock("partitions", "move", "old:0", "--to", "2", "--execute")


def a_drained_broker_gets_no_new_partitions() -> None:
    assert "Nothing was changed" in penstock("cluster", "drain", "2") and not cordon_settings()
    assert "broker 2 gets no new partitions" in penstock("cluster", "drain", "2", "--execute")
    eventually(lambda: not can_place_two_replicas(), SECONDS)
    remedy = "`penstock cluster drain 2 --undo --execute`"
    assert remedy in penstock("cluster", "status") and remedy in penstock("topics", "create", "both", "-r", "2", status=1)
    penstock("topics", "create", "later", "-p", "6", "-r", "1")
    eventually(lambda: holders("later") == {1}, SECONDS)
    plan = penstock("partitions", "rebalance")
    assert remedy in plan and len(cordon_settings()) == 2, plan


def the_drain_can_be_undone() -> None:
    assert "Nothing was changed" in penstock("cluster", "drain", "2", "--undo") and len(cordon_settings()) == 2
    penstock("cluster", "drain", "2", "--undo", "--execute")
    assert not cordon_settings()
    eventually(can_place_two_replicas, SECONDS)
    assert "not online" in penstock("cluster", "drain", "9", "--undo", "--execute", status=1)


def the_cordon_outlasts_a_restart_and_a_rebalance() -> None:
    penstock("cluster", "drain", "2", "--execute")
    restart_second(*AUTHORIZER)
    penstock("partitions", "rebalance", "--execute")
    assert len(cordon_settings()) == 2 and holders("later") == {1}
    penstock("cluster", "drain", "2", "--undo", "--execute")
    penstock("partitions", "rebalance", "--execute")
    eventually(lambda: holders("later") == {1, 2}, SECONDS)


def a_cancelled_drain_leaves_no_cordon() -> None:
    penstock("topics", "create", "big", "-p", "1", "-r", "1")
    eventually(lambda: penstock("partitions", "move", "big", "--replicas", "2", "--execute"), SECONDS)
    penstock("produce", "-t", "big", text=("x" * 1000 + "\n") * 6000)
    drain = start("cluster", "drain", "2", "--throttle", "1kB", "--execute")
    eventually(lambda: '"topic":"big","partition":0' in penstock("partitions", "status", "-J"), SECONDS)
    drain.send_signal(signal.SIGINT)
    out, _ = drain.communicate(timeout=SECONDS)
    assert "gets new partitions again" in out and not cordon_settings(), out
    eventually(can_place_two_replicas, SECONDS)


def a_later_broker_with_the_same_id_is_not_cordoned() -> None:
    penstock("cluster", "drain", "2", "--execute")
    cluster.brokers[2].stop()
    for key, operation in ("cordoned.log.dirs", 0), ("log.retention.ms", 1):
        assert alter(cluster.brokers[1].client(), BROKER, "2", {key: "*"}, operation=operation)[0] == INVALID_REQUEST
    assert "warning" not in eventually(lambda: penstock("cluster", "remove", "2", "--execute"), SECONDS)
    shutil.rmtree(cluster.brokers[2].dir)
    cluster.brokers[2].start()
    eventually(can_place_two_replicas, SECONDS)


def the_operators_cordon_survives_a_drain_and_a_restart() -> None:
    penstock("configs", "set", "-n", "2", "cordoned.log.dirs=*")
    eventually(lambda: not can_place_two_replicas(), SECONDS)
    penstock("cluster", "drain", "2", "--execute")
    restart_second(*AUTHORIZER)
    assert cordon_settings() == ["cordoned.log.dirs"] and not can_place_two_replicas()


def kafkas_brokers_are_compared_and_cordoned_too() -> None:
    cluster.add_apache(3, ["log.retention.hours=2161"])
    eventually(lambda: "3" in penstock("cluster", "describe", "-q").split(), SECONDS)
    refusal = penstock("partitions", "move", "old", "--to", "3", status=1)
    assert "broker 3 would open old to every client" in refusal and "would delete" not in refusal, refusal
    penstock("configs", "set", "-n", "3", "log.retention.ms=1d")
    eventually(lambda: "retention.ms is 86400000 instead of 7776000000" in penstock("cluster", "status"), SECONDS)
    assert "broker 3 gets no new partitions" in penstock("cluster", "drain", "3", "--execute")
    eventually(lambda: not can_place_two_replicas(), SECONDS)
    penstock("cluster", "drain", "3", "--undo", "--execute")
    eventually(can_place_two_replicas, SECONDS)


with Cluster() as cluster:
    cluster.add(1, ["log.retention.hours=2160", "replica.fetch.max.bytes=65536", "penstock.http.listener=127.0.0.1:0", *AUTHORIZER]).start()
    base_settings = list(cluster.add(2).settings)
    run(a_broker_with_other_settings_gets_nothing, a_default_that_the_broker_has_taken_over_counts, a_drained_broker_gets_no_new_partitions,
        the_drain_can_be_undone,
        the_cordon_outlasts_a_restart_and_a_rebalance, a_cancelled_drain_leaves_no_cordon, a_later_broker_with_the_same_id_is_not_cordoned,
        the_operators_cordon_survives_a_drain_and_a_restart, kafkas_brokers_are_compared_and_cordoned_too)

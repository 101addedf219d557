#!/usr/bin/env -S PYTHONPATH=. python3
"""penstock partitions, and penstock cluster drain and remove: plans, throttles, interruptions and refusals."""
import collections
import json
import os
import re
import signal
import subprocess

from tests.cluster.nodes import Cluster, eventually
from tests.harness.penstock import BUILD, run
from tests.harness.tables import assert_json_has_table

SECONDS = 300
RACKS = {1: "a", 2: "b", 3: "a", 4: "b"}
LINES = ["%05d%s" % (number, "x" * 1000) for number in range(6000)]
SLOW = ("--throttle", "1kB", "--execute")


def start(*words: str) -> subprocess.Popen:
    return subprocess.Popen([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % cluster.brokers[1].port], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def penstock(*words: str, text: str = "", status: int = 0) -> str:
    """Returns standard output, or standard error if a failure is expected."""
    process = start(*words)
    out, errors = process.communicate(text, timeout=SECONDS)
    assert process.returncode == status, (words, process.returncode, out[-2000:], errors)
    return errors if status else out


def objects(*words: str) -> list[dict]:
    return [json.loads(line) for line in penstock(*words, "-J").splitlines()]


def partitions(*topics: str) -> list[dict]:
    return [part for topic in objects("topics", "describe", *topics) for part in topic["partitions"]]


def replicas(topic: str) -> list[list[int]]:
    return [part["replicas"] for part in partitions(topic)]


def online() -> set[int]:
    return {row["broker"] for row in objects("cluster", "describe")}


def throttles() -> list[str]:
    resources = [("-t", "big"), *(("-n", str(broker)) for broker in online())]
    return ["%(name)s=%(value)s  (%(source)s)" % row for resource in resources for row in objects("configs", "describe", *resource)
            if ".throttled." in row["name"]]


def add_broker(node_id: int) -> None:
    cluster.add(node_id, ["broker.rack=" + RACKS[node_id], "replica.fetch.max.bytes=65536"]).start()
    eventually(lambda: node_id in online(), SECONDS)


def start_slow_move(target: int) -> subprocess.Popen:
    process = start("partitions", "move", "big", "--replicas", str(target), *SLOW)
    eventually(lambda: any(row.get("adding") == [target] for row in objects("partitions", "status")), SECONDS, "the move")
    eventually(lambda: len(throttles()) == 2 + 2 * len(online()), SECONDS, "the throttle")
    return process


def a_preview_changes_nothing_and_replicas_span_the_racks() -> None:
    before = replicas("orders")
    assert "Nothing was changed" in penstock("partitions", "replicate", "orders", "-r", "2")
    plan = objects("partitions", "replicate", "orders", "-r", "2")
    assert plan[-1]["copies"] == 12 and plan[-1]["bytes"] > 0 and replicas("orders") == before, plan
    penstock("partitions", "replicate", "orders", "-r", "2", "--throttle", "100MB", "--execute")
    eventually(lambda: replicas("orders") == [row["to"] for row in plan if "to" in row], SECONDS)
    assert all({RACKS[broker] for broker in brokers} == {"a", "b"} for brokers in replicas("orders"))


def a_new_broker_gets_its_share_of_replicas_and_leaders() -> None:
    add_broker(4)
    done = objects("partitions", "rebalance", "--execute")
    assert [row["copies"] for row in done if "copies" in row] == [6], done

    def is_even() -> bool:
        found = partitions()
        return (list(collections.Counter(broker for part in found for broker in part["replicas"]).values()) == [6] * 4 and
                list(collections.Counter(part["leader"] for part in found).values()) == [3] * 4)
    eventually(is_even, SECONDS)
    eventually(lambda: penstock("partitions", "rebalance") == "no replica needs to move\n", SECONDS)


def ctrl_c_cancels_the_move_and_removes_the_throttle() -> None:
    penstock("topics", "create", "big", "-r", "1", "-p", "1")
    penstock("produce", "-t", "big", text="\n".join(LINES))
    penstock("partitions", "move", "big", "--to", "1", "--execute")
    process = start_slow_move(2)
    assert "being moved already" in penstock("partitions", "rebalance", status=1)
    process.send_signal(signal.SIGINT)
    out, errors = process.communicate(timeout=SECONDS)
    assert process.returncode == -signal.SIGINT and "cancelled the moves of 1 partition" in out, (out, errors)
    eventually(lambda: replicas("big") == [[1]] and not throttles(), SECONDS)


def a_later_run_removes_the_throttle_of_a_killed_one() -> None:
    for words, target, result in (("cancel", "--execute"), 3, 1), (("wait", "--throttle", "1GB"), 4, 4):
        process = start_slow_move(target)
        process.kill()
        process.communicate()
        assert "Nothing was changed" in penstock("partitions", "cancel")
        moving = objects("partitions", "status")[:1]
        assert_json_has_table(re.sub(r"[\d.]+ \w?B\n", "size\n", penstock("partitions", "status")), [moving[0] | {"left": "size"}], "TOPIC",
                              "topic partition replicas adding left")
        assert moving[0]["bytes_left"] > 0, "it shrinks meanwhile"
        assert objects("partitions", "status")[-1] == {"throttled_topics": 1}
        penstock("partitions", *words)
        eventually(lambda result=result: replicas("big") == [[result]] and not throttles(), SECONDS)


def the_operators_own_throttle_stays() -> None:
    penstock("configs", "set", "-t", "big", "leader.replication.throttled.replicas=*")
    eventually(throttles, SECONDS)
    penstock("partitions", "move", "big", "--replicas", "4,1", "--throttle", "1GB", "--execute")
    eventually(lambda: throttles() == ["leader.replication.throttled.replicas=*  (topic)"], SECONDS)


def unsafe_plans_are_refused() -> None:
    penstock("configs", "set", "-t", "orders", "min.insync.replicas=2")
    eventually(lambda: "min.insync.replicas=2" in penstock("partitions", "replicate", "orders", "-r", "1", status=1), SECONDS)
    assert "too few brokers" in penstock("partitions", "replicate", "orders", "-r", "5", status=1)
    assert "broker 9 is not online" in penstock("partitions", "move", "orders", "--to", "1,9", status=1)
    assert "orders:12" in penstock("partitions", "move", "orders:12", "--to", "1,2", status=1)
    assert "drain 4 first" in penstock("cluster", "remove", "4", "--execute", status=1)


def a_restarted_broker_leads_again_after_an_election() -> None:
    cluster.brokers[3].stop()
    eventually(lambda: "broker 3, which is not online" in penstock("partitions", "replicate", "orders", "-r", "3", status=1), SECONDS)
    cluster.brokers[3].start()
    eventually(lambda: [row["new_leader"] for row in objects("partitions", "elect")] == [3] * 3, SECONDS)
    penstock("partitions", "elect", "--execute")
    eventually(lambda: all(part["leader"] == part["replicas"][0] for part in partitions()), SECONDS)


def a_live_and_a_dead_broker_are_drained_and_removed() -> None:
    penstock("cluster", "drain", "4", "--execute")
    eventually(lambda: "stop it first" in penstock("cluster", "remove", "4", "--execute", status=1), SECONDS)
    assert all({RACKS[broker] for broker in brokers} == {"a", "b"} for brokers in replicas("orders") + replicas("big"))
    cluster.brokers[4].stop()
    cluster.brokers[3].kill()
    eventually(lambda: online() == {1, 2}, SECONDS)
    penstock("cluster", "drain", "3", "--throttle", "1GB", "--execute")
    for node in "34":
        eventually(lambda node=node: "removed broker " + node in penstock("cluster", "remove", node, "--execute"), SECONDS)
    assert "BROKER_ID_NOT_REGISTERED" in penstock("cluster", "remove", "3", "--execute", status=1)
    for topic, lines in ("orders", LINES[:600]), ("big", LINES):
        assert sorted(penstock("consume", topic, "-o", "beginning", "-e").splitlines()) == lines


def an_unclean_election_gives_a_partition_a_leader() -> None:
    penstock("topics", "create", "risky", "-r", "2", "-p", "1", "-c", "min.insync.replicas=1")
    add_broker(3)
    penstock("partitions", "move", "risky", "--replicas", "2,3", "--execute")
    cluster.brokers[3].stop()
    eventually(lambda: partitions("risky")[0]["isr"] == [2], SECONDS)
    cluster.brokers[2].stop()
    refused = eventually(lambda: penstock("partitions", "elect", "risky", "--unclean", "--execute", status=1), SECONDS)
    assert "no election can help 1 " in refused and "elected" not in refused, refused
    cluster.brokers[3].start()
    eventually(lambda: "has no leader" in penstock("partitions", "move", "risky", "--to", "1,3", status=1), SECONDS)
    assert "broker 2  absent" in penstock("partitions", "elect")
    penstock("partitions", "elect", "--unclean", "--execute")
    eventually(lambda: partitions("risky")[0]["leader"] == 3, SECONDS)


def features_are_raised_and_defaults_are_set() -> None:
    def level() -> int:
        return next(row["level"] for row in objects("cluster", "upgrade") if row["feature"] == "metadata.version")
    assert level() == level() == 27
    penstock("cluster", "upgrade", "--execute")
    eventually(lambda: level() == 33, SECONDS)
    assert "-> 2592000000" in penstock("cluster", "defaults", "log.retention.ms=30d")
    assert "log.retention.ms" not in penstock("cluster", "defaults")
    penstock("cluster", "defaults", "log.retention.ms=30d", "--execute")
    eventually(lambda: objects("configs", "describe", "-t", "big", "retention.ms")[0]["value"] == "2592000000", SECONDS)


with Cluster(features=["metadata.version=27"]) as cluster:
    for broker_id in 1, 2, 3:
        add_broker(broker_id)
    penstock("topics", "create", "orders", "-p", "12", "-r", "1")
    penstock("produce", "-t", "orders", "-K", "|", text="\n".join("%d|%s" % pair for pair in enumerate(LINES[:600])))
    run(a_preview_changes_nothing_and_replicas_span_the_racks, a_new_broker_gets_its_share_of_replicas_and_leaders,
        ctrl_c_cancels_the_move_and_removes_the_throttle, a_later_run_removes_the_throttle_of_a_killed_one,
        the_operators_own_throttle_stays, unsafe_plans_are_refused, a_restarted_broker_leads_again_after_an_election,
        a_live_and_a_dead_broker_are_drained_and_removed, an_unclean_election_gives_a_partition_a_leader,
        features_are_raised_and_defaults_are_set)

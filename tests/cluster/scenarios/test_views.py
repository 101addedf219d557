#!/usr/bin/env -S PYTHONPATH=. python3
"""The console, the metrics, `penstock cluster status` and Apache Kafka's kafka-topics all show the same cluster state."""
import json
import os
import re
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.harness.batches import batch
from tests.harness.metrics import scrape
from tests.harness.penstock import BUILD, run

TOOLS = "org.apache.kafka.tools."
MISSING = 3
Partition = tuple[str, int]


def folders() -> list[str]:
    """Returns the log directories of the broker that the tests take down."""
    return [os.path.join(cluster.folder, name) for name in ("disk-a", "disk-b")]


def listed_by_apache(option: str) -> set[Partition]:
    said = cluster.tool(TOOLS + "TopicCommand", "--bootstrap-server", cluster.bootstrap(), "--describe", option)
    return {(topic, int(partition)) for topic, partition in re.findall(r"Topic: (\S+)\s+Partition: (\d+)", said)}


def listed_by_cli(broker: Broker) -> dict[Partition, str]:
    done = subprocess.run([os.path.join(BUILD, "penstock"), "cluster", "status", "-J", "-b", "127.0.0.1:%d" % broker.port],
                          timeout=60, text=True, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)
    lines = [json.loads(line) for line in done.stdout.splitlines()]
    found = {(line["topic"], line["partition"]): line["problem"] for line in lines if "topic" in line}
    for place, one in found.items():
        moved = next(line for line in lines if (line.get("topic"), line.get("partition")) == place)
        assert (one == "reassigned") <= bool(moved["adding"] or moved["removing"]), moved
    missing = [line["broker"] for line in lines if "broker" in line and not line["online"]]
    assert done.returncode == (1 if missing or set(found.values()) - {"reassigned"} else 0), done.stdout
    return found


def listed_by_page(broker: Broker) -> dict[Partition, dict]:
    found, after = {}, ""
    while after is not None:
        page = broker.get("/cluster/partitions?limit=2&after=" + after.replace(" ", "%20"))
        found.update({(one["topic"], one["partition"]): one for one in page["partitions"]})
        after = page["next"]
    assert len(found) == page["total"]
    return found


def problems(broker: Broker) -> dict[Partition, str]:
    return {place: one["problem"] for place, one in listed_by_page(broker).items()}


def living() -> list[Broker]:
    return [broker for broker in cluster.brokers.values() if broker.is_alive()]


def summed(name: str) -> float:
    return sum(scrape(broker)["penstock_" + name] for broker in living())


def replica(one: dict, broker: int) -> dict:
    return next(found for found in one["replicas"] if found["broker"] == broker)


def all_is_well() -> None:
    client = cluster.brokers[1].client()
    assert client.create_topic("orders", 6, [("min.insync.replicas", "2")], 3)[0] == 0
    assert client.create_topic("strict", 2, [("min.insync.replicas", "3")], 3)[0] == 0
    assert client.create_topic("single", 6, (), 1)[0] == 0
    eventually(lambda: all(len(broker.get("/topics")["topics"]) == 3 for broker in living()))
    eventually(lambda: all(listed_by_page(broker) == {} == listed_by_cli(broker) for broker in living()))
    assert listed_by_apache("--under-replicated-partitions") == set()
    for broker in living():
        found = broker.get("/cluster")
        assert [(one["id"], one["state"], one["rack"]) for one in found["brokers"]] == [(i, "online", "rack%d" % i) for i in (1, 2, 3)]
        assert sum(one["leads"] for one in found["brokers"]) == 14 and sum(one["replicas"] for one in found["brokers"]) == 30
        assert not found["alone"] and [one["state"] for one in broker.get("/cluster/controllers")["controllers"]] == ["active"]
    assert summed('replicas{role="leader"}') == 14 and summed("at_min_isr_partitions") == 8, "the partitions of strict and of single"


def all_views_show_a_missing_broker() -> None:
    cluster.brokers[MISSING].kill()
    # leaderless partitions have an empty ISR, so they are under-replicated too
    # The tool asks for the topics and then for the brokers, so its first list may still have the former leaders.
    eventually(lambda: listed_by_apache("--unavailable-partitions"))
    leaderless = listed_by_apache("--unavailable-partitions")
    lost = listed_by_apache("--under-replicated-partitions")
    assert {topic for topic, _ in leaderless} == {"single"} and leaderless < lost and len(lost - leaderless) == 8, (leaderless, lost)
    expected = {(topic, i): "no_leader" if topic == "single" else "under_replicated" if topic == "orders" else "under_min_insync"
                for topic, i in lost}
    for broker in living():
        eventually(lambda broker=broker: problems(broker) == expected == listed_by_cli(broker))
        found = broker.get("/cluster")
        assert (found["under_replicated"], found["no_leader"]) == (len(lost), len(leaderless)), found
        assert found["brokers"][MISSING - 1]["state"] == "fenced"
        assert scrape(broker)["penstock_leaderless_partitions"] == len(leaderless)
        assert scrape(broker)['penstock_brokers{state="fenced"}'] == 1
    assert summed("under_replicated_partitions") == 8 and summed("under_min_isr_partitions") == 2
    for broker in living():
        assert [scrape(broker)['penstock_health_problems{check="%s"}' % check] for check in ("broker_down", "no_leader")] == [1, len(leaderless)]
        assert scrape(broker)['penstock_health_problems{check="under_min_insync"}'] == 2
        assert broker.get("/overview")["health"][0]["level"] == "bad"
    assert summed("isr_shrinks_total") > 0


def leaders_report_the_lag_of_the_missing_broker() -> None:
    leader = cluster.brokers[1]
    place, one = next((place, one) for place, one in listed_by_page(leader).items() if place[0] == "orders" and one["leader"] == 1)
    assert leader.client().produce("orders", batch([b"v"] * 10), place[1])[0] == 0
    other = next(broker for broker in living() if broker is not leader)
    eventually(lambda: replica(listed_by_page(leader)[place], other.node_id)["lag"] == 0)
    missed = replica(listed_by_page(leader)[place], MISSING)
    assert missed["state"] == "down" and missed["lag"] in (10, None), missed  # None: it has not fetched from this leader
    assert replica(listed_by_page(other)[place], MISSING)["lag"] is None, "only the leader knows"
    partition = leader.get("/topics/orders/partitions")["partitions"][place[1]]
    assert partition["leader"] == 1 and sorted(partition["isr"]) == sorted({1, 2, 3} - {MISSING}), partition


def all_views_show_its_return() -> None:
    cluster.brokers[MISSING].start()
    eventually(lambda: all(listed_by_page(broker) == {} == listed_by_cli(broker) for broker in living()), 60)
    assert listed_by_apache("--under-replicated-partitions") == set()
    assert summed("under_replicated_partitions") == summed("leaderless_partitions") == 0
    assert summed("isr_expands_total") >= 8
    eventually(lambda: summed("replica_lag_max_records") == 0)


def all_views_show_a_reassignment_in_progress() -> None:
    assert cluster.brokers[1].client().create_topic("moves", 1, (), 1)[0] == 0
    before = eventually(lambda: cluster.brokers[1].get("/topics/moves/partitions")["partitions"][0]["leader"])
    for _ in range(30):  # more than one fetch: the throttle does not apply to a follower that has caught up
        assert eventually(lambda: cluster.brokers[before].client().produce("moves", batch([b"x" * 100000]))[0] == 0)
    to = before % 3 + 1
    plan = os.path.join(cluster.folder, "plan.json")
    with open(plan, "w") as f:
        json.dump({"version": 1, "partitions": [{"topic": "moves", "partition": 0, "replicas": [to]}]}, f)
    command = [TOOLS + "reassign.ReassignPartitionsCommand", "--bootstrap-server", cluster.bootstrap(), "--reassignment-json-file", plan]
    cluster.tool(*command, "--execute", "--throttle", "50000")
    for broker in living():
        moved = eventually(lambda broker=broker: listed_by_page(broker))[("moves", 0)]
        assert (moved["problem"], moved["adding"], moved["removing"]) == ("reassigned", [to], [before]), moved
        assert replica(moved, to)["state"] == "copying"
        assert listed_by_cli(broker) == {("moves", 0): "reassigned"}
    assert summed("reassigning_partitions") == 1 and summed("under_replicated_partitions") == 0
    leader = cluster.brokers[before]
    assert eventually(lambda: replica(listed_by_page(leader)[("moves", 0)], to)["lag"]) <= 30
    assert scrape(leader)['penstock_follower_lag_records{broker="%d"}' % to] > 0
    assert listed_by_apache("--under-replicated-partitions") == set()
    cluster.tool(*command, "--execute", "--additional", "--throttle", "100000000")
    eventually(lambda: all(listed_by_page(broker) == {} for broker in living()), 60)


def unresponsive_controllers_are_reported_and_block_nothing() -> None:
    broker = cluster.brokers[1]
    (controller,) = cluster.controllers
    controller.signal(signal.SIGSTOP)
    try:
        with ThreadPoolExecutor(8) as pages:
            asked = [pages.submit(broker.get, "/cluster/controllers") for _ in range(8)]
            assert all(one.result(30) == {"answered": False, "controllers": []} for one in asked)
        assert len(broker.get("/cluster")["brokers"]) == 3 and listed_by_page(broker) == {}
    finally:
        controller.signal(signal.SIGCONT)
    eventually(lambda: broker.get("/cluster/controllers")["answered"], 60)
    eventually(lambda: all(listed_by_page(broker) == {} for broker in living()), 60)


def a_change_by_http_is_visible_with_its_response() -> None:
    broker = cluster.brokers[1]
    for name in ("by-http-%d" % i for i in range(10)):
        topic = "/topics/" + name
        assert broker.ask("POST", "/topics", {"name": name, "partitions": 1})[0] == 201
        assert broker.ask("POST", topic + "/partitions", {"count": 2})[0] == 200 and broker.get(topic)["partitions"] == 2
        for change, value in (({"set": {"retention.ms": "12345678"}}, "12345678"), ({"reset": ["retention.ms"]}, "604800000")):
            assert broker.ask("PATCH", topic + "/settings", {**change, "execute": True})[1]["settings"][0]["value"] == value
            assert [one["value"] for one in broker.get(topic + "/settings")["settings"] if one["name"] == "retention.ms"] == [value]
        assert broker.ask("DELETE", topic)[0] == 204 and broker.ask("GET", topic)[0] == 404


def a_failed_directory_is_named_as_the_reason() -> None:
    broker, folder = cluster.brokers[MISSING], folders()[1]
    lost = {(name.rsplit("-", 1)[0], int(name.rsplit("-", 1)[1])) for name in os.listdir(folder) if re.search("-[0-9]+$", name)}
    assert lost
    broker.stop()
    os.rename(folder, folder + "-away")
    with open(folder, "w", encoding="utf-8"):
        pass  # a file is no log directory
    broker.start()
    other = cluster.brokers[1]
    eventually(lambda: set(listed_by_page(other)) == lost == set(listed_by_cli(other)), 60)
    assert {replica(one, MISSING)["state"] for one in listed_by_page(other).values()} == {"failed"}


if __name__ == "__main__":
    with Cluster() as cluster:
        for node_id in (1, 2, 3):
            settings = ["broker.rack=rack%d" % node_id, "penstock.http.listener=http://127.0.0.1:0"]
            if node_id == MISSING:
                settings.append("log.dirs=" + ",".join(folders()))
            cluster.add(node_id, settings)
            cluster.brokers[node_id].start()
        run(all_is_well, a_change_by_http_is_visible_with_its_response,
            all_views_show_a_missing_broker, leaders_report_the_lag_of_the_missing_broker, all_views_show_its_return,
            all_views_show_a_reassignment_in_progress, unresponsive_controllers_are_reported_and_block_nothing,
            a_failed_directory_is_named_as_the_reason)

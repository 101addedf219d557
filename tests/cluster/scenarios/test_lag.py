#!/usr/bin/env -S PYTHONPATH=. python3
"""Group lag, offset reset and search, on a broker that has only one of three partitions.  An Apache Kafka broker has another."""
import signal

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.metrics import scrape
from tests.harness.penstock import run

GROUPS = []  # two groups that broker 1 coordinates, with offsets for the same partitions
PARTITION_OF_LEADER = {}  # broker -> partition


def reset(**body: object) -> tuple[int, dict]:
    return ours.ask("POST", "/groups/%s/offsets" % GROUPS[0], body)


def lag_includes_the_partitions_of_other_brokers() -> None:
    routes = Routes(cluster)
    routes.create_topic("t", 3, 1, {"retention.ms": "-1"})
    PARTITION_OF_LEADER.update({eventually(lambda p=p: routes.leader("t", p)): p for p in range(3)})
    for node, partition in PARTITION_OF_LEADER.items():
        for i in range(10):
            eventually(lambda node=node, partition=partition, i=i: routes.to(node).produce("t", batch([b"v"], 1000 + i), partition) == (0, i))
    GROUPS.extend([name for name in "abcdefgh" if eventually(lambda name=name: routes.coordinator(name, 0)) == 1][:2])
    for group, offset in zip(GROUPS, (4, 9), strict=True):
        assert GroupClient(ours.port).commit(group, {("t", p): offset for p in range(3)}) == 0
    assert [(one["group"], one["lag_records"]) for one in ours.get("/groups?sort=-lag")["groups"]] == list(zip(GROUPS, (18, 3)))
    assert [scrape(ours)['penstock_group_lag_records{group="%s",topic="t"}' % group] for group in GROUPS] == [18, 3]
    assert ours.get("/groups/" + GROUPS[0])["lag_s"] > 0
    chart = "lag:" + GROUPS[0]
    eventually(lambda: 18 in ours.get("/series?names=" + chart)["series"][chart], 60)


def a_local_replica_gives_the_age_that_kafka_does_not_report() -> None:
    routes = Routes(cluster)
    routes.create("followed", [[3, 1]], {"retention.ms": "-1"})
    eventually(lambda: routes.to(3).produce("followed", batch([b"v"], 1000)) == (0, 0))
    assert GroupClient(ours.port).commit(GROUPS[1], {("followed", 0): 0}) == 0
    eventually(lambda: ours.get("/groups?topic=followed")["groups"][0]["lag_s"])
    eventually(lambda: [bool(one["lag_s"]) for one in ours.get("/groups/%s/offsets" % GROUPS[1])["partitions"] if one["topic"] == "followed"] == [True])
    assert routes.leader("followed", 0) == 3


def a_reset_moves_all_partitions() -> None:
    for to, value, offset in (("earliest", None, 0), ("latest", None, 10), ("time", 5000, 10), ("time", -1, 0), ("time", 1007, 7)):
        plan = reset(to=to, value=value)[1]
        assert [one["new"] for one in plan["partitions"]] == [offset] * 3, (to, value, plan)
    assert reset(to="time", value=1007, execute=True, digest=plan["digest"])[0] == 200
    assert ours.get("/groups/" + GROUPS[0])["lag_records"] == 9


def records_are_deleted_and_produced_at_their_leaders() -> None:
    status, deleted = ours.ask("DELETE", "/topics/t/records", {"before": {str(partition): 2 for partition in range(3)}})
    assert status == 200 and [one["start"] for one in deleted["partitions"]] == [2] * 3, deleted
    end = ours.get("/topics/t/records")[-1]["end"]
    assert (end["found"], end["partitions_left_out"]) == (24, 0), end
    assert ours.ask("POST", "/topics/t/records", {"partition": PARTITION_OF_LEADER[3]})[1]["offset"] == 10
    assert {ours.ask("POST", "/topics/t/records", {"time_ms": ms})[1]["partition"] for ms in (1, 2, 3)} == {PARTITION_OF_LEADER[1]}


def an_unresponsive_leader_prevents_a_partial_reset() -> None:
    cluster.brokers[2].process.send_signal(signal.SIGSTOP)
    status, problem = reset(to="earliest")
    assert status == 503 and "t %d: " % PARTITION_OF_LEADER[2] in problem["detail"], problem
    assert reset(to="earliest", topics={"t": [PARTITION_OF_LEADER[1], PARTITION_OF_LEADER[3]]})[1]["again"] == 10
    lags = {one["partition"]: one["lag"] for one in ours.get("/groups/%s/offsets" % GROUPS[0])["partitions"]}
    assert lags == {PARTITION_OF_LEADER[1]: 6, PARTITION_OF_LEADER[2]: None, PARTITION_OF_LEADER[3]: 4}, lags


if __name__ == "__main__":
    with Cluster(session_ms=9000) as cluster:
        ours = cluster.add(1, ["penstock.http.listener=http://127.0.0.1:0"])
        ours.start()
        cluster.add(2).start()
        cluster.add_apache(3)
        run(lag_includes_the_partitions_of_other_brokers, a_reset_moves_all_partitions, records_are_deleted_and_produced_at_their_leaders,
            a_local_replica_gives_the_age_that_kafka_does_not_report, an_unresponsive_leader_prevents_a_partial_reset)

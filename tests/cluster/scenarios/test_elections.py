#!/usr/bin/env -S PYTHONPATH=. python3
"""After an outage the most complete replica leads, with and without the controllers' eligible leader replicas.

Brokers 1 to 3 have the replicas, and broker 4 has none. Broker 1 is the last leader, which Kafka would elect."""
import base64
import glob
import json
import os
import subprocess
from types import SimpleNamespace

from tests.cluster import disks
from tests.cluster.accidents.readback import check_surviving_transactions, fetch_log
from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Producer, Routes
from tests.cluster.survey import Survey, outcomes, read_log
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, TMP, run

SECONDS = 120
VALUES = [b"%03d" % i for i in range(30)]
CLI = os.path.join(BUILD, "penstock")


def command(*words: str) -> str:
    return subprocess.run([CLI, *words, "-b", "127.0.0.1:%d" % cluster.brokers[4].port], capture_output=True, text=True).stdout


def state(topic: str, asked: int = 4) -> dict:
    found = routes.ask(asked, "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]
    assert found["partitions"], found
    return found["partitions"][0]


def wait_for_state(topic: str, leader: int, in_sync: int | None = None) -> None:
    def is_reached() -> bool:
        found = state(topic)
        assert found["leaderId"] == leader and in_sync in (None, len(found["isrNodes"])), found
        return True
    eventually(is_reached, SECONDS, "the leader of " + topic)


def create(topic: str, configs: dict[str, str] | None = None) -> None:
    routes.create(topic, [[1, 3, 2]], {"min.insync.replicas": "1", **(configs or {})}, through=4, timeout_ms=30000)
    wait_for_state(topic, 1, 3)


def write(topic: str, values: list[bytes]) -> None:
    for value in values:
        eventually(lambda value=value: routes.to(1).produce(topic, batch([value]))[0] == 0, SECONDS)


def kill_followers_then_leader(topic: str) -> None:
    running = [node_id for node_id in (2, 3) if cluster.brokers[node_id].is_alive()]
    for node_id in running:
        cluster.brokers[node_id].kill()
    wait_for_state(topic, 1, 1)
    cluster.brokers[1].kill()
    wait_for_state(topic, -1)


def keep_records(node_id: int, topic: str, count: int) -> None:
    (segment,) = disks.segments(os.path.join(cluster.brokers[node_id].dir, topic + "-0"))
    os.truncate(segment, disks.batch_positions(segment)[count])
    cluster.brokers[node_id].lose_journal()


def start(*node_ids: int) -> None:
    routes.forget()
    for node_id in node_ids:
        cluster.brokers[node_id].start()


def has_records(topic: str, leader: int, values: list[bytes]) -> None:
    wait_for_state(topic, leader, 3)
    eventually(lambda: routes.to(leader).read_all(topic) == values, SECONDS, "the records of " + topic)


def a_power_cut_elects_neither_the_last_leader_nor_a_stale_replica() -> None:
    create("cut")
    create("unclean", {"unclean.leader.election.enable": "true"})
    write("cut", VALUES[:5])
    cluster.brokers[3].stop()
    write("cut", VALUES[5:])
    write("unclean", VALUES)
    kill_followers_then_leader("cut")
    keep_records(1, "cut", 20)
    keep_records(2, "cut", 25)
    keep_records(1, "unclean", 0)
    start(3, 1, 2)
    has_records("cut", 2, VALUES[:25])
    has_records("unclean", 2, VALUES)


def a_tail_that_a_clean_election_had_replaced_is_no_loss() -> None:
    """The leader dies with a record that it has not replicated, and later the others die together."""
    create("tail")
    write("tail", VALUES[:2])
    cluster.brokers[1].kill()
    (segment,) = disks.segments(os.path.join(cluster.brokers[1].dir, "tail-0"))
    start_of_last, end = disks.batch_positions(segment)[-2:]
    disks.overwrite(segment, end, (2).to_bytes(8, "big") + disks.content(segment)[start_of_last + 8:end])
    wait_for_state("tail", 3)
    eventually(lambda: routes.to(3).produce("tail", batch([VALUES[2]]))[0] == 0, SECONDS)
    for node_id in 2, 3:
        cluster.brokers[node_id].kill()
    wait_for_state("tail", -1)
    start(2, 3, 1)
    eventually(lambda: len(state("tail")["isrNodes"]) == 3, SECONDS)
    assert [os.path.basename(folder).split("-")[2] for folder in glob.glob(os.path.join(cluster.brokers[1].dir, "tail-0.aside-*"))] == ["uncertain"]


def an_empty_disk_is_not_elected() -> None:
    create("empty")
    write("empty", VALUES)
    kill_followers_then_leader("empty")
    keep_records(3, "empty", 29)
    disks.wipe([cluster.brokers[1].dir])
    start(1, 3, 2)
    has_records("empty", 2, VALUES)


def a_partition_waits_for_an_absent_replica_until_an_election_is_forced() -> None:
    create("forced")
    write("forced", VALUES)
    eventually(lambda: all(b"forced 0 30\n" in disks.content(path) for path in glob.glob(os.path.join(
        cluster.brokers[1].dir, "replication-offset-checkpoint"))), SECONDS, "the leader's checkpoint")
    kill_followers_then_leader("forced")
    keep_records(2, "forced", 20)
    keep_records(3, "forced", 10)
    waits = cluster.brokers[2].text().count(" partition.waits ")
    start(3, 2)
    eventually(lambda: cluster.brokers[2].text().count(" partition.waits ") > waits, SECONDS, "the warning")
    plan = json.loads(command("partitions", "elect", "forced", "--unclean", "-J"))
    assert plan["new_leader"] == 2, plan
    assert [(one["state"], one.get("end_offset")) for one in plan["replicas"]] == [("absent", None), ("present", 10), ("present", 20)], plan
    assert "records that it has from offset 20 on" in command("partitions", "elect")
    assert state("forced")["leaderId"] == -1
    response = routes.ask(4, "ElectLeaders", 2, {"electionType": 1, "timeoutMs": 60000, "topicPartitions": [{"topic": "forced", "partitions": [0]}]})
    assert response["replicaElectionResults"][0]["partitionResult"][0]["errorCode"] == 0, response
    assert state("cut")["leaderId"] == -1  # it was not named
    start(1)
    has_records("forced", 2, VALUES[:20])
    saved = subprocess.check_output([CLI, "dump", "--export", *glob.glob(os.path.join(cluster.brokers[1].dir, "forced-0.aside-committed-*"))])
    assert [json.loads(line)["payload"].encode() for line in saved.splitlines()] == VALUES[20:], saved


def an_election_for_all_partitions_lists_those_that_got_a_leader() -> None:
    create("listed")
    kill_followers_then_leader("listed")
    start(2)
    # Broker 4 asks only the replicas that it knows to be back, and it may learn of that later than broker 2 does.
    eventually(lambda: 2 in [one["nodeId"] for one in routes.ask(4, "Metadata", 9, {"topics": []})["brokers"]], SECONDS)
    response = routes.ask(4, "ElectLeaders", 2, {"electionType": 1, "timeoutMs": 60000, "topicPartitions": None})
    results = {topic["topic"]: topic["partitionResult"] for topic in response["replicaElectionResults"]}
    assert [(one["partitionId"], one["errorCode"]) for one in results["listed"]] == [(0, 0)], response
    start(1, 3)


def a_partition_does_not_wait_for_a_broker_that_left_before_the_outage() -> None:
    def notes(node_id: int) -> str:
        return os.path.join(cluster.brokers[node_id].dir, "__cluster_metadata-0", "absences")

    topics = "whole", "short", "idle"
    for topic in topics:
        create(topic)
    write("whole", VALUES[:10])
    write("short", VALUES[:10])
    cluster.brokers[3].kill()
    for topic in topics:
        topic_id = base64.urlsafe_b64decode(routes.ask(4, "Metadata", 12, {"topics": [{"name": topic}]})["topics"][0]["topicId"] + "==")
        eventually(lambda topic_id=topic_id: all(topic_id in disks.content(notes(node_id)) for node_id in (1, 2)), SECONDS, "the notes")
    write("whole", VALUES[10:])
    kill_followers_then_leader("whole")
    for node_id in 1, 2:
        keep_records(node_id, "whole", 20)
        keep_records(node_id, "short", 9)
    start(1, 2)
    wait_for_state("idle", 1, 2)
    wait_for_state("whole", 1, 2)
    eventually(lambda: routes.to(1).read_all("whole") == VALUES[:20], SECONDS)
    assert " partition.not_awaited " in cluster.brokers[1].text() and state("short")["leaderId"] == -1
    start(3)
    has_records("short", 3, VALUES[:10])


def a_commit_marker_on_one_disk_is_kept_unless_the_election_is_forced() -> None:
    """It also checks the judge of the accident run, which has to excuse exactly this loss."""
    def is_accepted(topic: str, absent: list[int], aside: set) -> bool:
        worker = SimpleNamespace(topic=topic, number=7, committed=[26])
        try:
            return not check_surviving_transactions(routes, [worker], survey, lambda name: survey.held_only_by(name, absent) & aside)
        except AssertionError as error:
            assert "lacks the marker" in str(error), error
            return False

    commits = {"kept": True, "torn": False}
    producer = Producer(routes, "marked", epochs=False)
    for topic in commits:
        routes.create(topic, [[1, 3, 2]] * 3, {"min.insync.replicas": "3"}, through=4, timeout_ms=30000)
        producer.send(topic, 0, [b"7-26"])
    producer.end()
    Producer(routes, "marked")  # waits until the coordinator has completed the transaction
    kill_followers_then_leader("torn")
    for topic in commits:
        for node_id in 2, 3:
            keep_records(node_id, topic, 1)
    survey = Survey({node_id: [cluster.brokers[node_id].dir] for node_id in (1, 2, 3)}, commits, [])
    start(2, 3)
    eventually(lambda: command("partitions", "elect", "torn", "--unclean", "--execute") and state("torn")["leaderId"] > 1, SECONDS)
    start(1)
    eventually(lambda: all(outcomes(fetch_log(routes, node_id, topic, 0)) == {(b"k", b"7-26"): commits[topic]}
                           for topic in commits for node_id in (1, 2, 3)), SECONDS, "the markers")
    aside = {one for folder in glob.glob(os.path.join(cluster.brokers[1].dir, "torn-0.aside-*")) for one in read_log(folder)}
    eventually(lambda: is_accepted("kept", [], set()) and is_accepted("torn", [1], aside), SECONDS, "the judge's consent")
    eventually(lambda: not is_accepted("torn", [1], set()), SECONDS, "the judge's objection to a marker that is destroyed")
    eventually(lambda: not is_accepted("torn", [3], aside), SECONDS, "the judge's objection to the loss of a present node's marker")


for level in (1, 0):
    with Cluster(os.path.join(TMP, "cluster%d" % level), features=["eligible.leader.replicas.version=%d" % level]) as cluster:
        for node_id in (1, 2, 3, 4):
            broker = cluster.add(node_id, ["replica.high.watermark.checkpoint.interval.ms=200"])
            broker.dir += "-%d" % level
            broker.start()
        routes = Routes(cluster)
        run(a_power_cut_elects_neither_the_last_leader_nor_a_stale_replica, a_tail_that_a_clean_election_had_replaced_is_no_loss,
            an_empty_disk_is_not_elected, a_partition_waits_for_an_absent_replica_until_an_election_is_forced)
        if level == 1:
            run(an_election_for_all_partitions_lists_those_that_got_a_leader, a_partition_does_not_wait_for_a_broker_that_left_before_the_outage,
                a_commit_marker_on_one_disk_is_kept_unless_the_election_is_forced)

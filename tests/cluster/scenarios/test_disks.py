#!/usr/bin/env -S PYTHONPATH=. python3
"""A broker that restarts with missing data never becomes the leader of that data, and restores its replicas without help.

Broker 1 has two log directories, and is the preferred leader of every topic."""
import os
import shutil

from tests.cluster import disks
from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.batches import batch
from tests.harness.penstock import TMP, run

DISKS = [os.path.join(TMP, name) for name in ("disk-a", "disk-b")]
VALUES = [b"%04d" % i + b"x" * 100000 for i in range(30)]  # three segments
BATCHES = [batch([value]) for value in VALUES]
UNCLEAN = 1


def state(topic: str, asked: int = 1) -> dict:
    found = routes.ask(asked, "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"][0]
    assert found["partitions"], found
    return found["partitions"][0]


def is_healthy(topic: str) -> bool:
    found = state(topic)
    return len(found["isrNodes"]) == len(found["replicaNodes"]) and not found["offlineReplicas"]


def create(topic: str, replicas: tuple[int, ...] = (1, 2, 3)) -> None:
    configs = {"min.insync.replicas": str(min(2, len(replicas))), "segment.bytes": str(1 << 20)}
    routes.create(topic, [replicas], configs, through=1)
    eventually(lambda: state(topic)["leaderId"] == 1 and is_healthy(topic))
    for data in BATCHES:
        eventually(lambda data=data: routes.to(1).produce(topic, data)[0] == 0)


def elect(topic: str, kind: int = 0) -> None:
    routes.ask(1, "ElectLeaders", 2, {"electionType": kind, "timeoutMs": 10000, "topicPartitions": [{"topic": topic, "partitions": [0]}]})


def leads_with_all_records(topic: str) -> None:
    """Broker 1 catches up, can be elected, and then serves everything."""
    eventually(lambda: is_healthy(topic), 60, topic + " is healthy")
    eventually(lambda: elect(topic) or state(topic)["leaderId"] == 1)
    eventually(lambda: routes.to(1).read_all(topic, check_crc=False) == VALUES, what="the records of " + topic)


def folder(topic: str) -> str:
    return disks.partition_folders(DISKS, topic)[0]


def segments(topic: str) -> list[str]:
    return disks.segments(folder(topic))


def stop(*node_ids: int) -> None:
    for node_id in node_ids:
        cluster.brokers[node_id].stop()
    routes.forget()


def start(*node_ids: int) -> None:
    for node_id in node_ids:
        cluster.brokers[node_id].start()


def damage_after_a_clean_stop_does_not_spread() -> None:
    topics = ("zeros", "short", "middle", "folder", "garbled")
    for topic in topics:
        create(topic)
    stop(3, 2, 1)
    disks.overwrite(segments("zeros")[-1], disks.batch_positions(segments("zeros")[-1])[-2], bytes(512))
    os.truncate(segments("short")[-1], 0)
    os.remove(segments("middle")[1])
    shutil.rmtree(folder("folder"))
    topic_id = os.path.join(folder("garbled"), "partition.metadata")
    shutil.copy(topic_id, os.path.join(TMP, "topic-id"))
    disks.garble_topic_ids(DISKS, "garbled")
    start(1)
    assert " cluster.unclean " in one.text()
    assert [state(topic)["leaderId"] for topic in topics] == [-1] * len(topics)
    start(2, 3)
    eventually(lambda: routes.to(2).read_all("garbled", check_crc=False) == VALUES)
    shutil.copy(os.path.join(TMP, "topic-id"), topic_id)
    for topic in topics:
        leads_with_all_records(topic)


def an_old_copy_is_not_elected() -> None:
    create("old")
    stop(1)
    disks.back_up(DISKS)
    start(1)
    leads_with_all_records("old")
    assert routes.to(1).produce("old", batch([b"later"]))[0] == 0
    stop(3, 1, 2)
    disks.restore(DISKS)
    start(1)
    assert state("old")["leaderId"] == -1
    start(2, 3)
    eventually(lambda: is_healthy("old"))
    eventually(lambda: routes.to(routes.leader("old", 0)).read_all("old", check_crc=False) == [*VALUES, b"later"])


def replicas_are_restored_after_a_disk_is_replaced_or_removed() -> None:
    topics = ("new-a", "new-b", "new-c", "new-d")  # enough for both disks to get one
    for topic in topics:
        create(topic)
    for change in (lambda: disks.wipe(DISKS[1:]), lambda: disks.wipe(DISKS), lambda: one.settings.append("log.dirs=" + DISKS[0])):
        assert disks.partition_folders(DISKS[1:], "new-?")
        stop(1)
        change()
        start(1)
        for topic in topics:
            leads_with_all_records(topic)


def the_last_leader_with_an_empty_disk_waits_for_the_other_replica() -> None:
    """All brokers have crashed, so the controllers know of no complete replica and would choose the last leader."""
    create("last", (1, 2))
    cluster.brokers[2].kill()
    eventually(lambda: state("last")["isrNodes"] == [1])
    one.kill()
    routes.forget()
    eventually(lambda: state("last", 3)["leaderId"] == -1)
    disks.wipe(DISKS[:1])
    start(1)
    stop(1)
    start(1)  # the metadata remembers the loss
    assert state("last")["leaderId"] == -1
    start(2)
    eventually(lambda: state("last")["leaderId"] == 2)
    leads_with_all_records("last")


def an_operator_can_accept_the_loss() -> None:
    """The other replica's broker never comes back."""
    create("gone", (1, 2))
    cluster.brokers[2].kill()
    eventually(lambda: state("gone")["isrNodes"] == [1])
    stop(1)
    kept = disks.base_offset(segments("gone")[-1])
    os.truncate(segments("gone")[-1], 0)
    start(1)
    assert state("gone")["leaderId"] == -1
    eventually(lambda: elect("gone", UNCLEAN) or state("gone")["leaderId"] == 1)
    eventually(lambda: routes.to(1).read_all("gone", check_crc=False) == VALUES[:kept])


with Cluster() as cluster:
    one = cluster.add(1, ["log.dirs=" + ",".join(DISKS)]).start()
    cluster.add(2).start()
    cluster.add(3).start()
    routes = Routes(cluster)
    run(damage_after_a_clean_stop_does_not_spread, an_old_copy_is_not_elected, replicas_are_restored_after_a_disk_is_replaced_or_removed,
        the_last_leader_with_an_empty_disk_waits_for_the_other_replica, an_operator_can_accept_the_loss)

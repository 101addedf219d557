#!/usr/bin/env -S PYTHONPATH=. python3
"""Combined nodes on small ext4 file systems, which producers and other programs fill. Needs root."""
import glob
import os
import signal
import subprocess
import sys

from tests.cluster.combined import CombinedCluster, CombinedNode, controller_pid, directory_id, wait_for_replicas, wait_for_whole_quorum, write
from tests.cluster.nodes import eventually
from tests.cluster.routes import Producer, Routes, committed_offset
from tests.harness import penstock
from tests.harness.batches import batch
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace

NOT_ENOUGH_REPLICAS, STORAGE_ERROR = 19, 56
# Nothing in this test may wait for one of these.
NEVER = ["replica.lag.time.max.ms=3600000", "log.retention.check.interval.ms=3600000", "log.segment.delete.delay.ms=3600000"]
SECONDS = 120
BATCH = batch([bytes(100000)])


def free_bytes(disk: Disk) -> int:
    info = os.statvfs(disk.path)
    return info.f_bavail * info.f_frsize


def leave_free(disk: Disk, megabytes: int) -> None:
    with open(os.path.join(disk.path, "other"), "wb") as f:
        os.posix_fallocate(f.fileno(), 0, free_bytes(disk) - (megabytes << 20))


def produce(topic: str, acks: int = -1) -> int:
    response = routes.ask(routes.leader(topic, 0), "Produce", 9, {"acks": acks, "timeoutMs": 3000, "topicData": [
        {"name": topic, "partitionData": [{"index": 0, "records": BATCH}]}]})
    return response["responses"][0]["partitionResponses"][0]["errorCode"]


def in_sync(topic: str) -> set[int]:
    return set(routes.ask_any("Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"][0]["isrNodes"])


def command(*words: str) -> None:
    arguments = [os.path.join(penstock.BUILD, "penstock"), *words, "-q", "-b", "127.0.0.1:%d" % cluster.brokers[1].port]
    eventually(lambda: subprocess.run(arguments).returncode == 0, SECONDS, " ".join(words))


def delete(topic: str) -> None:
    """A deletion that has timed out may still take effect before the next try."""
    command("topics", "delete", "--if-exists", topic)


def create_on_all_nodes(topic: str) -> None:
    """Node 3 leads."""
    eventually(lambda: routes.create(topic, [[3, 2, 1]], may_exist=True), SECONDS)
    wait_for_replicas(routes, topic, 3)


def is_full(node: CombinedNode) -> bool:
    text = node.text()
    return text.rfind(" log.dir.full ") > text.rfind(" log.dir.space ")


def fill_the_followers(topic: str) -> bool:
    """Node 3 has the most room. It gives up a new topic if it has not yet noticed that its disk has room again, so it must be elected."""
    routes.ask_any("ElectLeaders", 1, {"electionType": 0, "timeoutMs": 5000, "topicPartitions": [{"topic": topic, "partitions": [0]}]})
    assert routes.leader(topic, 0) == 3
    error = next(filter(None, (produce(topic) for _ in range(20))), 0)
    assert error == NOT_ENOUGH_REPLICAS, (error, in_sync(topic), [free_bytes(disk) for disk in disks.values()])
    return True


def fill_all_disks(topic: str) -> None:
    """The last disk takes only writes that do not wait for the ISR."""
    eventually(lambda: fill_the_followers(topic), SECONDS, "two full disks")
    eventually(lambda: any(produce(topic, 1) == STORAGE_ERROR for _ in range(20)) and all(map(is_full, cluster.brokers.values())), SECONDS,
               "three full disks")


def restart_controller(node: CombinedNode) -> None:
    node.log_offset = os.path.getsize(node.log)
    os.kill(eventually(lambda: controller_pid(node), SECONDS), signal.SIGKILL)


def a_full_follower_leaves_the_isr_and_stays_out() -> None:
    eventually(lambda: produce("large") is not None and in_sync("large") == {2, 3}, SECONDS, "an ISR without the full node")
    for _ in range(10):
        assert produce("large") == 0 and in_sync("large") == {2, 3}
    assert free_bytes(disks[1]) > 0


def a_full_cluster_commits_offsets_and_transactions() -> None:
    fill_all_disks("large")
    producer.commit_offset("readers", "large", 7)
    producer.end()
    assert committed_offset(routes, "readers", "large") == 7
    eventually(lambda: routes.ask_coordinator("writer", 1, "DescribeTransactions", 0, {"transactionalIds": ["writer"]},
                                              lambda _: 0)["transactionStates"][0]["transactionState"] == "CompleteCommit", SECONDS)
    assert routes.to(routes.leader("large", 0)).read_all("large")


def create_queue_with_a_job() -> None:
    """The dead letters get another leader than the jobs, so they travel as Produce requests."""
    command("queues", "create", "mail", "-p", "1", "-r", "3")
    command("queues", "send", "mail", "finished")
    command("queues", "receive", "mail", "-c", "1")
    command("queues", "send", "mail", "failing")

    def is_led_by(topic: str, replicas: list[int]) -> bool:
        routes.ask_any("AlterPartitionReassignments", 0, {"topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "replicas": replicas}]}]})
        routes.ask_any("ElectLeaders", 1, {"electionType": 0, "timeoutMs": 5000, "topicPartitions": [{"topic": topic, "partitions": [0]}]})
        return routes.leader(topic, 0) == replicas[0] and in_sync(topic) == set(replicas)

    eventually(lambda: is_led_by("mail", [1]) and is_led_by("mail.dead", [3, 2]), SECONDS, "different leaders")


def a_full_cluster_stores_dead_letters() -> None:
    command("queues", "receive", "mail", "-c", "1", "--ack", "reject")
    eventually(lambda: b"failing" in routes.to(routes.leader("mail.dead", 0)).fetch("mail.dead", 0)[2], SECONDS, "the dead letter")
    assert all(map(is_full, cluster.brokers.values()))


def a_lower_retention_makes_room() -> None:
    command("configs", "set", "-t", "large", "retention.ms=1")
    eventually(lambda: all(free_bytes(disk) > 6 << 20 for disk in disks.values()), SECONDS, "room on all disks")
    write(routes, "small", b"after retention")
    wait_for_replicas(routes, "large", 3)


def deleting_a_topic_makes_room() -> None:
    create_on_all_nodes("doomed")
    fill_all_disks("doomed")
    delete("doomed")
    eventually(lambda: all(free_bytes(disk) > 6 << 20 for disk in disks.values()), SECONDS, "room on all disks")
    write(routes, "small", b"after deletion")
    wait_for_replicas(routes, "small", 3)
    assert not any(" controller.ended " in node.text() for node in cluster.brokers.values())


def controllers_restart_on_disks_that_another_program_has_filled() -> None:
    for node_id, node in cluster.brokers.items():
        disks[node_id].fill()
        restart_controller(node)
    delete("large")
    wait_for_whole_quorum(routes, cluster.brokers.values())


def a_controller_without_any_room_waits() -> None:
    node, disk = cluster.brokers[1], disks[1]
    eventually(lambda: disk.fill() or os.path.getsize(node.dir + "/controller/reserve") == 0 == free_bytes(disk), SECONDS, "an empty reserve")
    restart_controller(node)
    node.wait_for_event("the controller's reserve is used up")
    for disk in disks.values():
        disk.free()
    node.wait_for_event(" controller.started ")
    wait_for_whole_quorum(routes, cluster.brokers.values())
    write(routes, "small", b"with room")
    assert identities == [directory_id(node.dir) for node in cluster.brokers.values()]


def a_shortened_log_ends_the_identity() -> None:
    node = cluster.brokers[2]
    (segment,) = glob.glob(node.dir + "/controller/__cluster_metadata-0/*.log")
    os.kill(controller_pid(node), signal.SIGSTOP)
    os.truncate(segment, os.path.getsize(segment) // 2)
    restart_controller(node)
    node.wait_for_event(" controller.joins ")
    assert directory_id(node.dir) not in identities and glob.glob(node.dir + "/controller/old-log-*/*.log")
    wait_for_whole_quorum(routes, cluster.brokers.values())


try:
    enter_mount_namespace()
    disks = {node_id: Disk("disk%d" % node_id, 300, "ext4") for node_id in (1, 2, 3)}
except Unavailable as why:
    print(why)
    sys.exit(77)
cluster = CombinedCluster([*NEVER, "min.insync.replicas=2"])
for number, member in cluster.brokers.items():
    member.dir = os.path.join(disks[number].path, "data")
with cluster:
    routes = Routes(cluster)
    for name in ("large", "small"):
        create_on_all_nodes(name)
    producer = Producer(routes, "writer")
    producer.commit_offset("readers", "large", 1)
    producer.send("small", 0, [b"in a transaction"])
    create_queue_with_a_job()
    wait_for_whole_quorum(routes, cluster.brokers.values())
    identities = [directory_id(member.dir) for member in cluster.brokers.values()]
    # The leader goes on appending, and allocates ahead, until the controllers have shrunk the ISR. Its disk must not be full by then.
    for number, free_megabytes in {1: 8, 2: 16, 3: 48}.items():
        leave_free(disks[number], free_megabytes)
    penstock.run(a_full_follower_leaves_the_isr_and_stays_out, a_full_cluster_commits_offsets_and_transactions, a_full_cluster_stores_dead_letters,
                 a_lower_retention_makes_room, deleting_a_topic_makes_room, controllers_restart_on_disks_that_another_program_has_filled,
                 a_controller_without_any_room_waits, a_shortened_log_ends_the_identity)

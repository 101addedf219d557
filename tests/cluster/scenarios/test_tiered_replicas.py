"""Replicas of a tiered topic copy only the local tail, and agree on the history after every kind of election."""
import glob
import os
import shutil

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import run
from tests.harness.stores import HELD, S3Mock, clean_environment
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, EARLIEST_PENDING, QUICK, TIERED, listed_offset, value_at

PATIENCE = 120
FIRST_BATCH = batch([value_at(0)], producer=(77, 0, 0))
values: list[bytes] = []


def client(node_id: int):
    return cluster.brokers[node_id].client(PATIENCE)


def has_state(leader: int, in_sync: list[int]) -> bool:
    part = ask(client(leader), "Metadata", 9, {"topics": [{"name": "t"}]})["topics"][0]["partitions"][0]
    assert (part["leaderId"], sorted(part["isrNodes"])) == (leader, sorted(in_sync)), part
    return listed_offset(client(leader), "t", -1) == len(values)


def elect(replicas: list[int], is_unclean: bool = False) -> None:
    def attempt() -> bool:
        ask(client(replicas[0]), "ElectLeaders", 1, {"electionType": int(is_unclean), "topicPartitions": [{"topic": "t", "partitions": [0]}]})
        return has_state(replicas[0], replicas)
    eventually(attempt, PATIENCE)


def assign(*replicas: int) -> None:
    """The first replica becomes the leader."""
    request = {"topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "replicas": list(replicas)}]}]}
    result = ask(client(replicas[0]), "AlterPartitionReassignments", 0, request)["responses"][0]["partitions"][0]
    assert result["errorCode"] == 0, result
    elect(list(replicas))


def fill(leader: int, count: int, tag: bytes = b"v") -> None:
    connection = client(leader)
    for _ in range(count):
        values.append(value_at(len(values), tag))
        assert connection.produce("t", batch(values[-1:]), acks=-1)[:2] == (0, len(values) - 1)


def local_start(node_id: int) -> int:
    return min(int(os.path.basename(path)[:20]) for path in glob.glob(cluster.brokers[node_id].dir + "/t-0/*.log"))


def wait_until_tiered(*node_ids: int) -> None:
    """Replicas roll at different offsets, so each may keep one closed segment."""
    eventually(lambda: all(local_start(node_id) >= len(values) - 8 for node_id in node_ids), PATIENCE, "local retention")


def expect_history(leader: int, start: int = 0) -> None:
    connection = client(leader)
    assert listed_offset(connection, "t", EARLIEST) == start < listed_offset(connection, "t", EARLIEST_LOCAL)
    assert eventually(lambda: connection.read_all("t", offset=start), PATIENCE) == values[start:]


def every_replica_deletes_what_the_leader_has_uploaded() -> None:
    Routes(cluster).create("t", [[1, 2]], TIERED)
    eventually(lambda: has_state(1, [1, 2]), PATIENCE)
    assert client(1).produce("t", FIRST_BATCH)[0] == 0
    values.append(value_at(0))
    fill(1, 20)
    wait_until_tiered(1, 2)
    assign(2, 1)
    fill(2, 20)
    wait_until_tiered(1, 2)
    expect_history(2)


def a_replaced_disk_gets_only_the_tail_but_knows_the_producers() -> None:
    one.stop()
    shutil.rmtree(one.dir)
    downloads = store.count("GET", ".seg")
    one.start()
    eventually(lambda: one.has_logged("partition.tiered.skipped") and has_state(2, [1, 2]), PATIENCE)
    assert local_start(1) >= 32 and store.count("GET", ".seg") - downloads <= 2
    one.kill()
    one.start()
    assign(1, 2)
    assert client(1).produce("t", FIRST_BATCH)[:2] == (0, 0)
    expect_history(1)


def a_new_broker_waits_for_the_store_and_takes_the_leaders_start() -> None:
    request = {"timeoutMs": 60000, "topics": [{"name": "t", "partitions": [{"partitionIndex": 0, "offset": 6}]}]}
    assert ask(client(1), "DeleteRecords", 1, request)["topics"][0]["partitions"][0]["lowWatermark"] == 6
    store.fail((403, "AccessDenied"), "GET", ".seg", times=2)
    three.start()
    assign(3, 1)
    assert three.has_logged("tier.tail.failed")
    two.stop()
    expect_history(3, 6)


def the_uploads_of_a_deposed_leader_do_not_count() -> None:
    """Broker 3 has tiered some of the lost records, and one more upload arrives after the election."""
    kept = len(values)
    one.stop()
    eventually(lambda: has_state(3, [3]), PATIENCE)
    fill(3, 16, b"lost")
    wait_until_tiered(3)
    store.fail(HELD, "PUT", ".seg", times=1)
    fill(3, 8, b"lost")
    held = eventually(lambda: [request.key for request in store.requests if request.fault == HELD], PATIENCE)[0]
    three.kill()
    del values[kept:]
    one.start()
    elect([1], is_unclean=True)
    store.release()
    eventually(lambda: held in store.objects, PATIENCE)
    fill(1, 40)
    wait_until_tiered(1)
    expect_history(1, 6)
    three.start()
    assign(3, 1)
    expect_history(3, 6)
    assert glob.glob(three.dir + "/t-0.aside-committed-*/*.log")
    lost = b"".join(store.objects.values())
    assert all(value_at(offset, b"lost") in lost for offset in range(kept, kept + 12))


def a_lost_object_does_not_keep_a_new_replica_out() -> None:
    eventually(lambda: listed_offset(client(3), "t", EARLIEST_PENDING) >= len(values) - 4, PATIENCE)
    with store.lock:
        for key in [key for key, content in store.objects.items() if value_at(14) in content]:
            del store.objects[key]
    assign(1, 3)
    two.start()
    assign(2, 1)


store = S3Mock()
cluster = Cluster()
cluster.controllers[0].configure(["remote.log.storage.system.enable=true"])
with cluster:
    one, two, three = (cluster.add(node_id, [*QUICK, *store.settings(), "remote.log.manager.task.interval.ms=100"]) for node_id in (1, 2, 3))
    for broker in one, two, three:
        broker.environment = clean_environment()
    one.start()
    two.start()
    run(every_replica_deletes_what_the_leader_has_uploaded, a_replaced_disk_gets_only_the_tail_but_knows_the_producers,
        a_new_broker_waits_for_the_store_and_takes_the_leaders_start, the_uploads_of_a_deposed_leader_do_not_count,
        a_lost_object_does_not_keep_a_new_replica_out)

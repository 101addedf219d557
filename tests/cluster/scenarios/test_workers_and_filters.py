#!/usr/bin/env -S PYTHONPATH=. python3
"""On three nodes, no job waits behind a busy worker, a changed filter is confirmed, a new replica repeats no copy, and no delay topic lacks its link."""
import contextlib
import itertools
import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.cluster.nodes import Broker, Cluster, eventually
from tests.harness.admin import TOPIC, alter, create
from tests.harness.batches import Sent, batch
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run
from tests.harness.relaying import read, send, values
from tests.harness.share_client import assignments

COPY_OF, FILTER, DELIVER_TO = "penstock.copy.of", "penstock.copy.filter", "penstock.deliver.to"
NOT_LEADER, NOT_ENOUGH_REPLICAS, TOPIC_ALREADY_EXISTS, INVALID_REPLICA_ASSIGNMENT = 6, 19, 36, 39
SETTINGS = ["penstock.http.listener=http://127.0.0.1:0", "group.share.assignment.interval.ms=0",
            *(topic + setting for topic in ("offsets.topic", "share.coordinator.state.topic")
              for setting in (".num.partitions=1", ".replication.factor=3"))]


def command_line(*words: str) -> list[str]:
    return [os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % nodes[1].port]


def leaders(topic: str) -> dict[int, int]:
    (found,) = ask(nodes[1].client(), "Metadata", 9, {"topics": [{"name": topic}], "allowAutoTopicCreation": False})["topics"]
    return {part["partitionIndex"]: part["leaderId"] for part in found["partitions"]}


def put(topic: str, *texts: bytes, partition: int = 0) -> None:
    """The first letter of a value is its tag."""
    client = nodes[eventually(lambda: leaders(topic).get(partition), 120)].client(120)
    eventually(lambda: client.list_offset(topic, -1, partition)[0] == 0, 120)
    send(client, topic, [Sent(text, [("tag", text[:1])]) for text in texts], partition)


def arrived(node_id: int, topic: str, last: bytes, offset: int = 0) -> list[bytes]:
    return eventually(lambda: last in (found := values(read(nodes[node_id].client(), topic, offset=offset))) and found, 120)


@contextlib.contextmanager
def worker(queue: str, script: str) -> Iterator[None]:
    with subprocess.Popen([*command_line("queues", "receive", queue), "-D", "\\n", "--exec", script], cwd=TMP) as process:
        try:
            yield
        finally:
            process.kill()


def a_busy_worker_gives_spare_jobs_back_and_starves_no_broker() -> None:
    """With one attempt, a job would die if giving it back counted. The busy worker's Nth job lasts until the file goN exists."""
    def await_single_job(count: int) -> None:
        eventually(lambda: len(started.read_text().split()) == count and nodes[1].get("/queues/mail")["status"]["running"] == 1, 60)

    nodes[1].cli("queues", "create", "mail", "-p", "3", "-r", "1", "--lock", "1h", "--max-attempts", "1")
    eventually(lambda: set(leaders("mail").values()) == {1, 2, 3}, 120)
    for partition in range(3):
        put("mail", *[b"%d" % partition] * 10, partition=partition)
    started, done = Path(TMP, "started"), Path(TMP, "done")
    started.touch()
    done.touch()
    with worker("mail", "cat >> started; until [ -e go$(wc -l < started) ]; do sleep 0.05; done"):
        count = 1
        await_single_job(count)
        while len(set(started.read_text().split())) < 3:
            assert count < 9, started.read_text()
            Path(TMP, "go%d" % count).touch()
            await_single_job(count := count + 1)
        with worker("mail", "cat >> done"):
            eventually(lambda: len(done.read_text().split()) == 30 - count, 120)
        assert sorted((started.read_text() + done.read_text()).split()) == sorted("012" * 10)


def a_kafka_client_need_not_ask_every_broker() -> None:
    """Java and librdkafka wait at each of their brokers in turn, so with all partitions they would drain a single full one slowly."""
    nodes[1].cli("queues", "create", "spread", "-p", "3", "-r", "1")
    coordinator = eventually(lambda: nodes.get(ask(nodes[1].client(), "FindCoordinator", 3, {"key": "spread"})["nodeId"]), 120)
    assert assignments(coordinator.client(120), "spread", "spread") == [[0], [1], [2]]


def a_repeated_creation_warns_of_a_missing_link() -> None:
    def creation(topic: str, node_id: int) -> int:
        return nodes[node_id].client(120).create_topic(topic, [[1]], [(DELIVER_TO, "target")])[0]

    create(nodes[1].client(120), "target", partitions=[[1]])
    with ThreadPoolExecutor() as pool:
        assert sorted(pool.map(creation, ["raced"] * 3, nodes)) == [0, TOPIC_ALREADY_EXISTS, TOPIC_ALREADY_EXISTS]
    create(nodes[1].client(120), "interrupted", partitions=[[1]])
    assert creation("interrupted", 1) == TOPIC_ALREADY_EXISTS
    nodes[1].wait_for_event("relay.unlinked topic=interrupted ")
    eventually(lambda: nodes[1].client(120).produce("interrupted", batch([b"plain"]))[0] == 0, 60)
    assert not any("relay.unlinked topic=raced " in node.text() for node in nodes.values())


def interrupt_creation(prefix: str) -> str:
    """Kills node 4 after it has created a delay topic, and before it has stored the link. Other changes keep its control thread busy."""
    def exists(topic: str) -> bool:
        assert alter(nodes[1].client(120), TOPIC, "due", {"segment.ms": next(numbers)})[0] == 0
        return bool(leaders(topic))

    numbers = itertools.count(3600000)
    for attempt in range(5):
        name = "%s-%d" % (prefix, attempt)
        client = slow_node.start().client(120)
        exists(name)
        client.send_request("CreateTopics", 5, {"timeoutMs": 60000, "topics": [{
            "name": name, "numPartitions": -1, "replicationFactor": -1, "assignments": [{"partitionIndex": 0, "brokerIds": [1]}],
            "configs": [{"name": DELIVER_TO, "value": "due"}]}]})
        eventually(lambda name=name: exists(name), 120)
        slow_node.kill()
        exists(name)
        if DELIVER_TO not in nodes[1].cli("configs", "describe", "-t", name):
            return name
    raise AssertionError("the node has always stored the link in time")


def a_delay_topic_takes_no_records_until_it_has_its_link() -> None:
    def produce(topic: str) -> int:
        return nodes[1].client(120).produce(topic, batch([b"job"]))[0]

    def status() -> str:
        return subprocess.run(command_line("cluster", "status"), capture_output=True, text=True, timeout=120).stdout

    create(nodes[1].client(120), "due", partitions=[[1]])
    names = resumed, plain = interrupt_creation("resumed"), interrupt_creation("plain")
    eventually(lambda: all(nodes[1].client().list_offset(name, -1)[0] != NOT_LEADER for name in names), 60)
    assert [produce(name) for name in names] == [NOT_ENOUGH_REPLICAS] * 2
    assert " is closed, because its creation" in status()
    nodes[1].cli("configs", "set", "-t", resumed, DELIVER_TO + "=due")
    nodes[1].cli("configs", "delete", "-t", plain, DELIVER_TO)
    eventually(lambda: " is closed" not in status(), 60)
    for name in names:
        eventually(lambda name=name: produce(name) == 0, 60)
    assert arrived(1, "due", b"job") == [b"job"]


def a_refused_or_raced_creation_leaves_the_name_free() -> None:
    assert nodes[1].client(120).create_topic("refused", [[9]], [(DELIVER_TO, "target")])[0] == INVALID_REPLICA_ASSIGNMENT
    assert nodes[1].client(120).delete_topic("raced") == 0
    for name in "refused", "raced":
        create(nodes[1].client(120), name, partitions=[[1]])
        put(name, b"plain")


def a_new_replica_does_not_copy_again_what_was_deleted() -> None:
    create(nodes[1].client(120), "source", partitions=[[2]])
    create(nodes[1].client(120), "emptied", {COPY_OF: "source"}, [[2]])
    put("source", b"a1", b"a2")
    arrived(2, "emptied", b"a2")
    ask(nodes[2].client(120), "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [
        {"name": "emptied", "partitions": [{"partitionIndex": 0, "offset": -1}]}]})
    ask(nodes[1].client(120), "AlterPartitionReassignments", 0, {"timeoutMs": 60000, "topics": [
        {"name": "emptied", "partitions": [{"partitionIndex": 0, "replicas": [3]}]}]})
    eventually(lambda: leaders("emptied") == {0: 3}, 120)
    put("source", b"a3")
    assert arrived(3, "emptied", b"a3", 2) == [b"a3"] and "relay.lost" not in nodes[3].text()


def a_change_of_the_filter_fails_unless_it_is_confirmed() -> None:
    def failure_of(*words: str) -> str:
        done = subprocess.run(command_line(*words), capture_output=True, text=True, timeout=120)
        assert done.returncode == (1 if done.stderr else 0), done
        return done.stderr

    def apply_file(flag: str) -> str:
        return failure_of("apply", os.path.join(TMP, "topics.yaml"), flag)

    def set_filter(tag: str) -> str:
        return failure_of("configs", "set", "-t", "chosen", FILTER + "=tag:" + tag)

    create(nodes[1].client(120), "tagged", partitions=[[2]])
    create(nodes[1].client(120), "chosen", {COPY_OF: "tagged"}, [[3]])
    put("tagged", b"c")
    arrived(3, "chosen", b"c")
    nodes[3].stop()
    assert "not all partitions have confirmed" in set_filter("a")
    status, response = nodes[1].ask("PATCH", "/topics/chosen/settings", {"set": {FILTER: "tag:a"}, "execute": True})
    assert status >= 500 and "not all partitions have confirmed" in response["detail"], (status, response)
    Path(TMP, "topics.yaml").write_text("topics:\n  - name: chosen\n    config:\n      %s: tagged\n      %s: 'tag:z'\n" % (COPY_OF, FILTER))
    for flag in "--execute", "--execute", "--check":  # only the first has something to change
        assert "not all partitions have confirmed" in apply_file(flag)
    assert failure_of("configs", "set", "-t", "chosen", "segment.ms=1d") == ""
    nodes[3].start()
    eventually(lambda: apply_file("--execute") == "", 60)
    expected = [b"c"]
    for turn, tag in enumerate("ababab"):
        eventually(lambda tag=tag: set_filter(tag) == "", 120)
        put("tagged", b"a%d" % turn, b"b%d" % turn)
        expected.append(b"%s%d" % (tag.encode(), turn))
        assert arrived(3, "chosen", expected[-1]) == expected


cluster = Cluster()
cluster.features[0] = "share.version=1"
with cluster:
    nodes = {node_id: cluster.add(node_id, SETTINGS) for node_id in (1, 2, 3)}
    slow_node = cluster.brokers[4] = Broker(cluster, 4, SETTINGS, faults=True)
    slow_node.environment["PENSTOCK_DELAYS"] = "image=60"
    for added in nodes.values():
        added.start()
    run(a_busy_worker_gives_spare_jobs_back_and_starves_no_broker, a_kafka_client_need_not_ask_every_broker, a_repeated_creation_warns_of_a_missing_link,
        a_new_replica_does_not_copy_again_what_was_deleted, a_change_of_the_filter_fails_unless_it_is_confirmed,
        a_refused_or_raced_creation_leaves_the_name_free, a_delay_topic_takes_no_records_until_it_has_its_link)

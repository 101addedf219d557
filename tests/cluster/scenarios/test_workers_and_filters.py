#!/usr/bin/env -S PYTHONPATH=. python3
"""On three nodes, no job waits behind a busy worker, a changed filter is confirmed, and a new replica repeats no copy."""
import contextlib
import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.cluster.nodes import Cluster, eventually
from tests.harness.admin import create
from tests.harness.batches import Sent
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, TMP, run
from tests.harness.relaying import read, send, values
from tests.harness.share_client import assignments

COPY_OF, FILTER, DELIVER_TO = "penstock.copy.of", "penstock.copy.filter", "penstock.deliver.to"
TOPIC_ALREADY_EXISTS = 36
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
    assert not any("relay.unlinked topic=raced " in node.text() for node in nodes.values())


def a_new_replica_does_not_copy_again_what_was_deleted() -> None:
    def count_notes() -> int:
        return sum(path.read_bytes().count(b".position.0") for path in Path(cluster.controllers[0].folder).glob("**/__cluster_metadata-0/*.log"))

    create(nodes[1].client(120), "source", partitions=[[2]])
    create(nodes[1].client(120), "emptied", {COPY_OF: "source"}, [[2]])
    put("source", b"a1", b"a2")
    arrived(2, "emptied", b"a2")
    before = count_notes()
    ask(nodes[2].client(120), "DeleteRecords", 2, {"timeoutMs": 60000, "topics": [
        {"name": "emptied", "partitions": [{"partitionIndex": 0, "offset": -1}]}]})
    eventually(lambda: count_notes() > before, 60)
    ask(nodes[1].client(120), "AlterPartitionReassignments", 0, {"timeoutMs": 60000, "topics": [
        {"name": "emptied", "partitions": [{"partitionIndex": 0, "replicas": [3]}]}]})
    eventually(lambda: leaders("emptied") == {0: 3}, 120)
    put("source", b"a3")
    assert arrived(3, "emptied", b"a3", 2) == [b"a3"] and "relay.lost" not in nodes[3].text()


def a_change_of_the_filter_is_confirmed_or_says_that_it_is_not() -> None:
    def warning_of(*words: str) -> str:
        return subprocess.run(command_line(*words), check=True, capture_output=True, text=True, timeout=120).stderr

    def set_filter(tag: str) -> str:
        return warning_of("configs", "set", "-t", "chosen", FILTER + "=tag:" + tag)

    create(nodes[1].client(120), "tagged", partitions=[[2]])
    create(nodes[1].client(120), "chosen", {COPY_OF: "tagged"}, [[3]])
    put("tagged", b"c")
    arrived(3, "chosen", b"c")
    nodes[3].stop()
    assert "not all partitions have confirmed" in set_filter("a")
    status, response = nodes[1].ask("PATCH", "/topics/chosen/settings", {"set": {FILTER: "tag:a"}, "execute": True})
    assert status == 200 and "not all partitions have confirmed" in response["warnings"][0]
    Path(TMP, "topics.yaml").write_text("topics:\n  - name: chosen\n    config:\n      %s: tagged\n      %s: 'tag:z'\n" % (COPY_OF, FILTER))
    assert "not all partitions have confirmed" in warning_of("apply", os.path.join(TMP, "topics.yaml"), "--execute")
    assert warning_of("configs", "set", "-t", "chosen", "segment.ms=1d") == ""
    nodes[3].start()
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
    for added in nodes.values():
        added.start()
    run(a_busy_worker_gives_spare_jobs_back_and_starves_no_broker, a_kafka_client_need_not_ask_every_broker, a_repeated_creation_warns_of_a_missing_link,
        a_new_replica_does_not_copy_again_what_was_deleted, a_change_of_the_filter_is_confirmed_or_says_that_it_is_not)

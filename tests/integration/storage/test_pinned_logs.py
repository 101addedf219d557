#!/usr/bin/env -S PYTHONPATH=. python3
"""The control thread goes on while a request uses the log of a partition that is deleted or moved.

A delayed append keeps the log pinned. An attempt counts only if the other requests end within that delay, so the tests repeat."""
import itertools
import os
import select

from tests.harness.batches import batch
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker, run, wait_for

NAMES = ("t%d" % i for i in itertools.count())
DIRS = [os.path.join(TMP, name) for name in ("first", "second")]


def folders(topic: str) -> list[str]:
    return [path for path in DIRS if os.path.isdir("%s/%s-0" % (path, topic))]


def begin_produce() -> str:
    topic = next(NAMES)
    assert admin.create_topic(topic)[0] == 0
    producer.send(0, 3, producer.produce_body(topic, batch([b"old"])))
    admin.api_versions()
    return topic


def end_produce() -> bool:
    """Returns whether the append was still running."""
    was_running = not select.select([producer.socket], [], [], 0)[0]
    producer.receive()
    return was_running


def move(client: Client, topic: str, path: str) -> int:
    response = ask(client, "AlterReplicaLogDirs", 2, {"dirs": [{"path": path, "topics": [{"name": topic, "partitions": [0]}]}]})
    return response["results"][0]["partitions"][0]["errorCode"]


def a_topic_is_deleted_and_created_again() -> None:
    def attempt() -> bool:
        topic = begin_produce()
        assert admin.delete_topic(topic) == 0 and admin.create_topic(topic, waits=False)[0] == 0
        was_running = end_produce()
        wait_for(lambda: admin.list_offset(topic, -1)[0] == 0, "the new partition")
        if was_running:
            assert admin.read_all(topic) == [] and len(folders(topic)) == 1
        return was_running

    wait_for(attempt, "a deletion beside the append", 60)


def begin_move() -> tuple[str, bool]:
    """Returns the topic, and whether its old folder is waiting for the append."""
    topic = begin_produce()
    source, = folders(topic)
    target, = set(DIRS) - {source}
    assert move(admin, topic, target) == 0
    wait_for(lambda: target in folders(topic), "the switch")
    return topic, move(admin, topic, source) == 9  # REPLICA_NOT_AVAILABLE


def a_partition_is_moved() -> None:
    def attempt() -> bool:
        topic, is_waiting = begin_move()
        end_produce()
        wait_for(lambda: len(folders(topic)) == 1, "the removal of the old folder")
        return is_waiting

    wait_for(attempt, "a move beside the append", 60)


def a_partition_is_moved_and_deleted_and_the_broker_stops() -> None:
    def attempt() -> str | None:
        topic, is_waiting = begin_move()
        if is_waiting and admin.delete_topic(topic) == 0:
            return topic
        end_produce()
        return None

    topic = wait_for(attempt, "a move beside the append", 60)
    broker.stop()
    assert folders(topic) == []


broker = Broker(settings=["num.network.threads=2", "log.dirs=" + ",".join(DIRS)],
                environment={"PENSTOCK_DELAYS": "before-append=1500"}, faults=True).start()
producer, admin = broker.client(), broker.client()
run(a_topic_is_deleted_and_created_again, a_partition_is_moved, a_partition_is_moved_and_deleted_and_the_broker_stops)

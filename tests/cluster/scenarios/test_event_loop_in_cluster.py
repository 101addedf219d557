"""Two instances of client/examples/event_loop.c copy each record once while their coordinators die, and a job's delay outlasts its leader."""
import contextlib
import itertools
import os
import subprocess
from collections.abc import Iterator
from pathlib import Path

from tests.cluster.nodes import Cluster, eventually
from tests.cluster.routes import Routes
from tests.harness.penstock import BUILD, TMP, run, wait_for
from tests.harness.share_client import RELEASE, Member, offsets, topic_id

PATIENCE, ROUND, HOUR_MS = 180, 3000, 3600000
GROUP, TRANSACTION = 0, 1  # kinds of coordinators
SETTINGS = ["group.share.assignment.interval.ms=0",
            *(topic + ".replication.factor=3" for topic in ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic"))]


@contextlib.contextmanager
def service(name: str) -> Iterator[subprocess.Popen]:
    """It turns the records of the topic `orders` into jobs of the queue NAME-jobs, and prints those."""
    command = [os.path.join(BUILD, "examples", "event_loop"), cluster.bootstrap(), "orders", name + "-jobs", name]
    with Path(TMP, name).open("w") as out, subprocess.Popen(command, stdout=out) as process:
        try:
            yield process
        finally:
            process.kill()


def await_replicas() -> None:
    eventually(lambda: all(len(partition["isrNodes"]) == 3 for topic in routes.ask_any("Metadata", 9, {"topics": None})["topics"]
                           for partition in topic["partitions"]), PATIENCE)


def each_record_becomes_one_job() -> None:
    """A round of records needs many transactions, so a commit is pending when its first job appears."""
    def await_jobs(count: int, wanted: list[str]) -> None:
        def has_printed() -> bool:
            assert all(process.poll() is None for process in processes), "a service has exited"
            return all(len(set(Path(TMP, name).read_text().split())) >= count for name in wanted)
        wait_for(has_printed, "%d jobs" % count, PATIENCE)

    names, total = ["first", "second"], 0
    routes.create_topic("orders", 3, 3)
    for name in names:
        nodes[0].cli("queues", "create", name + "-jobs", "-p", "3", "-r", "3", "--backoff", "10ms", "--max-attempts", "10")
    with service(names[0]) as first, service(names[1]) as second:
        processes = first, second
        for name, kind in itertools.product(names, (TRANSACTION, GROUP)):
            victim = cluster.brokers[eventually(lambda name=name, kind=kind: routes.coordinator(name, kind), PATIENCE)]
            nodes[0].cli("produce", "orders", stdin="".join("%d\n" % number for number in range(total, total + ROUND)))
            await_jobs(total + 1, [name])
            victim.kill()
            total += ROUND
            await_jobs(total, names)
            victim.start()
            await_replicas()
        for process in processes:
            process.terminate()
            assert process.wait(PATIENCE) == 0
    for name in names:
        assert sorted(map(int, nodes[0].cli("consume", "-t", name + "-jobs", "-o", "beginning", "-e").split())) == list(range(total))


def a_delay_outlasts_the_leader() -> None:
    nodes[0].cli("queues", "create", "mail", "-p", "1", "-r", "3", "--backoff", "10ms")
    for body in "delayed", "repeated":
        nodes[0].cli("queues", "send", "mail", body)
    leader = cluster.brokers[routes.leader("mail", 0)]
    partition = topic_id(leader.client(), "mail"), 0
    member = Member(leader.client(PATIENCE), "mail", [partition])
    assert offsets(member.take()) == [0, 1]
    for offset, delay_ms in (0, HOUR_MS), (1, 0):
        assert member.send("ShareAcknowledge", {partition: [(offset, offset, RELEASE)]}, delayMs=delay_ms)[partition]["errorCode"] == 0
    leader.kill()
    jobs = eventually(lambda: Member(cluster.brokers[routes.leader("mail", 0)].client(PATIENCE), "mail", [partition], "next").fetch(wait_ms=1000),
                      PATIENCE)
    assert [(job.record.offset, job.count) for job in jobs] == [(1, 2)], jobs


cluster = Cluster()
cluster.features[0] = "share.version=1"
with cluster:
    nodes, routes = [cluster.add(node_id, SETTINGS) for node_id in (1, 2, 3)], Routes(cluster)
    for added in nodes:
        added.start()
    run(each_record_becomes_one_job, a_delay_outlasts_the_leader)

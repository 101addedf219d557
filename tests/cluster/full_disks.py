"""Fills one, two or three disks of a cluster, runs the command that the status prints, and checks that all nodes recover. Needs root.

In every case the first full disk is the leader's, and has a tail that the followers lack and that is too large to be set aside."""
import os
import re
import shutil
import signal
import subprocess
import time
import traceback
from collections.abc import Callable
from pathlib import Path

from tests.cluster.combined import CombinedCluster, wait_for_replicas, wait_for_values, write
from tests.cluster.nodes import eventually
from tests.cluster.routes import Producer, Routes
from tests.harness.batches import batch
from tests.harness.file_systems import Disk
from tests.harness.full_disks import EARLIEST, run_printed
from tests.harness.transactions import TRANSACTIONAL, read_committed

CLUSTER_CASES = ["cluster-%s-%d" % (kind, count) for kind in ("plain", "transactional") for count in (1, 2, 3)]
TIMED_OUT, NOT_ENOUGH_REPLICAS, STORAGE_ERROR = 7, 19, 56
VALUE = bytes(500000)
LEFT_BYTES = 1800 << 10  # below the margin of 1 %, even with the followers' quarter, but enough for markers and the controller
# The stopped followers must stay in the ISR, and no case may wait for a timer of the cleanup.
SETTINGS = ["min.insync.replicas=2", "broker.session.timeout.ms=600000", "replica.lag.time.max.ms=3600000", "log.retention.check.interval.ms=3600000",
            "log.segment.delete.delay.ms=0", "penstock.log.append.mode=write", "controller.quorum.fetch.timeout.ms=10000"]


class ClusterCase:
    def __init__(self, name: str, routes: Routes, disks: dict[int, Disk], seconds: int) -> None:
        self.topic, self.routes, self.disks, self.seconds = name, routes, disks, seconds
        self.nodes, self.full_count = routes.cluster.brokers, int(name[-1])
        self.producer = Producer(routes, name, timeout_ms=900000) if "transactional" in name else None

    def wait_for(self, condition: Callable[[], object], what: str) -> object:
        return eventually(lambda: condition() or time.sleep(0.2), self.seconds, what)

    def produce(self, node_id: int, records: bytes, timeout_ms: int, txn_id: str | None = None) -> int:
        response = self.routes.ask(node_id, "Produce", 12, {"transactionalId": txn_id, "acks": -1, "timeoutMs": timeout_ms, "topicData": [
            {"name": self.topic, "partitionData": [{"index": 0, "records": records}]}]})
        return response["responses"][0]["partitionResponses"][0]["errorCode"]

    def write(self, value: bytes) -> None:
        if self.producer:
            self.producer.send(self.topic, 0, [value])
        else:
            write(self.routes, self.topic, value)

    def is_full(self, node_id: int) -> bool:
        text = self.nodes[node_id].text()
        return text.rfind(" log.dir.full ") > text.rfind(" log.dir.space ")

    def fill(self, node_id: int) -> None:
        path = self.disks[node_id].path
        with open(path + "/ballast", "wb") as ballast:
            os.posix_fallocate(ballast.fileno(), 0, shutil.disk_usage(path).free - LEFT_BYTES)
        self.wait_for(lambda: self.is_full(node_id), "a full disk on node %d" % node_id)

    def topic_bytes(self, node_id: int) -> int:
        """Includes the folders of records that were set aside."""
        folders = Path(self.nodes[node_id].dir).glob(self.topic + "-0*")
        return int(subprocess.run(["du", "-scB1", os.devnull, *folders], capture_output=True, text=True).stdout.split()[-2])

    def leader_known_to_node_1(self) -> int:
        return self.routes.ask(1, "Metadata", 9, {"topics": [{"name": self.topic}]})["topics"][0]["partitions"][0]["leaderId"]

    def elect_node_1(self) -> None:
        def leads() -> bool:
            self.routes.ask(1, "ElectLeaders", 1, {"electionType": 0, "timeoutMs": 5000, "topicPartitions": [{"topic": self.topic, "partitions": [0]}]})
            return self.leader_known_to_node_1() == 1

        wait_for_replicas(self.routes, self.topic, 3)
        self.wait_for(leads, "node 1 to lead")

    def fill_the_leader(self) -> None:
        for node_id in 2, 3:
            self.nodes[node_id].process.send_signal(signal.SIGSTOP)
        for number in range(10):
            if self.producer:
                who = self.producer.id, self.producer.epoch, self.producer.sequences[self.topic, 0] + number
                error = self.produce(1, batch([VALUE], producer=who, attributes=TRANSACTIONAL), 1, self.topic)
            else:
                error = self.produce(1, batch([VALUE]), 1)
            assert error in (0, TIMED_OUT), error
        self.fill(1)
        self.wait_for(lambda: self.leader_known_to_node_1() == 2, "node 2 to lead")
        for node_id in 2, 3:
            self.nodes[node_id].process.send_signal(signal.SIGCONT)
        self.wait_for(lambda: " partition.truncate.failed topic=%s " % self.topic in self.nodes[1].text(), "a tail that does not fit")
        write(self.routes, self.topic, b"from the next leader")

    def is_refused_with(self, *errors: int) -> bool:
        return self.produce(self.routes.leader(self.topic, 0), batch([b"refused"]), 1000) in errors

    def fill_the_others(self) -> None:
        """Node 2 leads. If node 3 fills first, node 2 keeps a record above the high watermark."""
        if self.full_count == 3:
            self.fill(3)
            self.wait_for(lambda: self.is_refused_with(NOT_ENOUGH_REPLICAS), "an ISR without the full nodes")
        if self.full_count >= 2:
            self.fill(2)
            self.wait_for(lambda: self.is_refused_with(NOT_ENOUGH_REPLICAS, STORAGE_ERROR), "a refused record")

    def follow_advice(self) -> None:
        status = "penstock cluster status -b 127.0.0.1:%d" % self.nodes[3].port
        command = self.wait_for(lambda: re.search(r"(?m)^  to .*, run `(.*)`$", run_printed(status).stdout), "the advice")[1]
        assert "records delete " + self.topic in command, command
        done = run_printed(command)
        assert done.returncode == 0, done

    def check_recovery(self) -> None:
        for node_id in range(1, self.full_count + 1):
            self.wait_for(lambda node_id=node_id: not self.is_full(node_id) and self.topic_bytes(node_id) < len(VALUE), "the space of node %d" % node_id)
        assert re.search(r" partition.tail.dropped topic=%s partition=0 from=\d+ end=\d+ " % self.topic, self.nodes[1].text())
        self.elect_node_1()
        if self.producer:
            self.producer = Producer(self.routes, self.topic)  # this aborts the open transaction
        self.write(b"new")
        if self.producer:
            self.producer.end()
        start = self.routes.to(1).list_offset(self.topic, EARLIEST)[2]
        # The leader may have stored a refused record above the high watermark, where the deletion has ended.
        self.wait_for(lambda: set(read_committed(self.routes.to(1), self.topic, start=start)) - {b"refused"} == {b"new"}, "the new record")
        wait_for_values(self.routes, "kept", [b"kept"])
        assert not any(" log.loss " in node.text() for node in self.nodes.values())

    def clean_up(self) -> None:
        """Files that await their removal would make room in the next case."""
        for node_id in range(1, self.full_count + 1):
            self.disks[node_id].free()
        command = "penstock topics delete --if-exists %s -b 127.0.0.1:%d" % (self.topic, self.nodes[1].port)
        self.wait_for(lambda: run_printed(command).returncode == 0, command)
        self.wait_for(lambda: not any(map(self.topic_bytes, self.nodes)), "the removal of the topic's files")

    def run(self) -> None:
        self.wait_for(lambda: self.routes.create(self.topic, [[1, 2, 3]], may_exist=True), "the topic")
        self.elect_node_1()
        for _ in range(16):
            self.write(VALUE)
        self.fill_the_leader()
        self.fill_the_others()
        self.follow_advice()
        if self.full_count == 3:  # the deletion has ended at the high watermark, inside the only segment of node 2
            self.wait_for(lambda: self.routes.leader(self.topic, 0) != 2, "a leader with room")
            write(self.routes, self.topic, b"between the deletions")
            self.follow_advice()
        self.check_recovery()
        self.clean_up()


def failing_cluster_cases(names: list[str], daemon: str, seconds: int) -> list[str]:
    """Prints each result. The cases share one cluster, so those after a failure do not run, and count as failed."""
    if not names:
        return []
    cluster = CombinedCluster(SETTINGS)
    disks = {node_id: Disk("disk%d" % node_id, 300, "ext4") for node_id in cluster.brokers}
    for node_id, node in cluster.brokers.items():
        node.dir, node.program = disks[node_id].path + "/data", daemon
    with cluster:
        routes = Routes(cluster)
        eventually(lambda: routes.create("kept", [[1, 2, 3]], may_exist=True), seconds)
        write(routes, "kept", b"kept")
        for index, name in enumerate(names):
            try:
                ClusterCase(name, routes, disks, seconds).run()
            except (AssertionError, OSError):
                print("FAILED %s\n%s" % (name, traceback.format_exc()[-2500:]), flush=True)
                return names[index:]
            print("ok     " + name, flush=True)
    return []

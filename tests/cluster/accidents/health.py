"""Compares what the status says during an accident with what clients and the disks show."""
import http.client
import json
import os
import subprocess
import time
import urllib.request
from collections import Counter

from tests.cluster.accidents.workers import PipelinedWriter, Record
from tests.cluster.survey import read_log, records_of
from tests.cluster.testbed import BROKERS, Testbed
from tests.cluster.workers import TRANSIENT, Fault, Worker
from tests.harness import penstock

# For how many seconds health may miss each kind of trouble. It also has to miss it in SAMPLES polls in a row, which protects a slow machine.
GRACE = {"has no leader": 3, "takes no writes": 25, "is damaged": 40}
SAMPLES = 5


def holds(folder: str, records: set[tuple[int, Record]]) -> bool:
    """Returns False if the running node removes a file meanwhile, as a repair does."""
    try:
        return records <= set(records_of(read_log(folder)))
    except FileNotFoundError:
        return False


def command(bed: Testbed, *words: str, seconds: float = 60) -> subprocess.CompletedProcess:
    """Runs `penstock` against the running nodes. A command that takes too long has the status 124."""
    line = [os.path.join(penstock.BUILD, "penstock"), *words]
    try:
        return subprocess.run(line, env=dict(os.environ, PENSTOCK_BROKER=bed.cluster.bootstrap() or "127.0.0.1:%d" % bed.daemons[1].port),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=seconds)
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(line, 124, "no result after %d s" % seconds)


class HealthWatch(Worker):
    """Polls `penstock cluster status` and each node's overview, and compares them with what clients and the disks show."""

    def __init__(self, bed: Testbed, http_ports: dict[int, int]) -> None:
        super().__init__(bed.cluster, "health", 1)
        self.bed, self.http_ports = bed, http_ports
        self.damaged: dict[str, tuple[int, set]] = {}  # by folder: the node, and the records that the run has spoiled
        self.missed: dict[tuple, tuple[float, int]] = {}  # since when and in how many polls, by source, partition and trouble
        self.verdicts: Counter[bool] = Counter()
        self.http = urllib.request.build_opener(urllib.request.ProxyHandler({}))

    def overview_is_well(self, node_id: int) -> bool | None:
        """A forecast of disk usage says nothing about a partition. Returns None without a response."""
        try:
            with self.http.open("http://127.0.0.1:%d/api/v1/overview" % self.http_ports[node_id], timeout=5) as response:
                findings = json.load(response)["health"]
        except (OSError, ValueError, http.client.HTTPException):
            return None
        return bool(findings) and all(finding["level"] == "ok" or "at the current rate" in finding["text"] for finding in findings)

    def leaderless(self, node_id: int) -> set[str]:
        try:
            topics = self.routes.ask(node_id, "Metadata", 9, {"topics": None})["topics"]
        except TRANSIENT:
            return set()
        return {"%s-%d" % (topic["name"], part["partitionIndex"]) for topic in topics for part in topic["partitions"] if part["leaderId"] < 0}

    def unnoticed(self) -> set[tuple[str, str, str]]:
        """An overview has to know the metadata and its own disk. Of refused writes, one overview has to know."""
        overviews = {node_id: well for node_id in BROKERS if (well := self.overview_is_well(node_id)) is not None}
        leaderless = {node_id: self.leaderless(node_id) for node_id in overviews}
        damaged = [(os.path.basename(folder), node_id) for folder, (node_id, records) in self.damaged.copy().items()
                   if node_id in overviews and not holds(folder, records)]
        refusing = [worker.name for worker in self.bed.workers if isinstance(worker, PipelinedWriter) and worker.failures > 1]
        found = set()
        for node_id in (node_id for node_id, well in overviews.items() if well):
            source = "the overview of node %d" % node_id
            found |= {(source, partition, "has no leader") for partition in leaderless[node_id]}
            found |= {(source, partition, "is damaged") for partition, owner in damaged if owner == node_id}
        if overviews and all(overviews.values()):
            found |= {("every overview", partition, "takes no writes") for partition in refusing}
        if overviews and command(self.bed, "cluster", "status", seconds=10).returncode == 0:
            found |= {("cluster status", partition, "has no leader") for partition in set.intersection(*leaderless.values())}
            found |= {("cluster status", partition, "is damaged") for partition, _ in damaged}
            found |= {("cluster status", partition, "takes no writes") for partition in refusing}
        self.verdicts.update(overviews.values())
        return found

    def turn(self) -> None:
        found, now = self.unnoticed(), time.monotonic()
        before = {key: self.missed.get(key, (now, 0)) for key in found}
        self.missed = {key: (since, polls + 1) for key, (since, polls) in before.items()}
        for (source, partition, trouble), (since, polls) in sorted(self.missed.items()):
            if polls >= SAMPLES and now - since > GRACE[trouble]:
                raise Fault("%s has said for %.0f s that all is well, while %s %s" % (source, now - since, partition, trouble))

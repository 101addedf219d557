"""The checks of a run with --accidents. As in history.py, a check returns violations, and raises AssertionError while it cannot tell yet."""
import http.client
import json
import os
import subprocess
import time
import urllib.request
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from tests.cluster.accident_load import PARTITIONS, Acknowledged, Commits, PipelinedWriter, Record, SlowTransactions, Surveys, TableWriter
from tests.cluster.history import read_replica
from tests.cluster.load import TRANSIENT, Fault, Worker
from tests.cluster.routes import GROUP, Routes
from tests.cluster.survey import Batch, Survey, decode, group_of, outcomes, read_log, records_of
from tests.cluster.testbed import BROKERS, Testbed
from tests.harness import penstock
from tests.harness.batches import raw_batches

OFFSETS = "__consumer_offsets"
# For how many seconds health may miss each kind of trouble. It also has to miss it in SAMPLES polls in a row, which protects a slow machine.
GRACE = {"has no leader": 3, "takes no writes": 25, "is damaged": 40}
SAMPLES = 5


def holds(folder: str, records: set[tuple[int, Record]]) -> bool:
    """Returns False if the running node removes a file meanwhile, as a repair does."""
    try:
        return records <= set(records_of(read_log(folder)))
    except FileNotFoundError:
        return False


def excusable(acknowledged: list[Acknowledged]) -> list[Acknowledged]:
    return [entry for entry in acknowledged.copy() if entry.surveys < Surveys.count and not entry.is_excused]


def beyond(writer: PipelinedWriter, held: set[tuple[int, Record]]) -> list[Acknowledged]:
    """Returns what follows the last acknowledged record of `held`. What is missing before it is compaction's work, or a violation."""
    entries = excusable(writer.acknowledged)
    last = max((entry.offset for entry in entries if (entry.offset, entry.record) in held), default=-1)
    return [entry for entry in entries if entry.offset > last]


def excuse_records(writer: PipelinedWriter, survey: Survey) -> int:
    return excuse(beyond(writer, survey.held(writer.name)))


def excuse_commits(commits: Commits, survey: Survey) -> int:
    held = {group_of(record) for partition in survey.logs if partition.startswith(OFFSETS) for _, record in survey.held(partition)}
    return excuse([entry for entry in excusable(commits.acknowledged) if entry.record[0] not in held])


def excuse(entries: list[Acknowledged]) -> int:
    for entry in entries:
        entry.is_excused = True
    return len(entries)


def fetch_log(routes: Routes, node_id: int, topic: str, partition: int) -> list[Batch]:
    """Only a single node may have given up the start of a log."""
    start = routes.to(node_id).list_offset(topic, -2, partition)[2] if len(routes.cluster.brokers) == 1 else 0
    log = list(map(decode, raw_batches(read_replica(routes, node_id, topic, partition, start))))
    assert None not in log, "damaged: node %d serves a batch of %s-%d with a wrong CRC" % (node_id, topic, partition)
    return log


def twice(name: str, node_id: int, log: list[Batch]) -> list[str]:
    repeated = [record for record, count in Counter(record for _, record in records_of(log)).items() if count > 1]
    return ["twice: %s on node %d has %d records more than once, the first is %r" % (name, node_id, len(repeated), repeated[0])] if repeated else []


def check_records(routes: Routes, writer: PipelinedWriter, survey: Survey) -> list[str]:
    """Each replica has every acknowledged record that is not excused, once and at the offset that the broker named."""
    wanted = [entry for entry in writer.acknowledged.copy() if not entry.is_excused]
    for node_id in routes.cluster.brokers:
        log = fetch_log(routes, node_id, writer.topic, writer.partition)
        if found := twice(writer.name, node_id, log):
            return found
        if isinstance(writer, TableWriter):
            # A read of several fetches is no snapshot. Meanwhile compaction may remove a tombstone whose key was read already, or a
            # value whose successor lies beyond the end of the read. Neither recurs for that key in the next read, but a loss does.
            if wrong := wrong_keys(writer, wanted, log):
                log = fetch_log(routes, node_id, writer.topic, writer.partition)
                wrong = wrong_keys(writer, wrong, log)
        else:
            present = set(records_of(log))
            wrong = [entry for entry in wanted if (entry.offset, entry.record) not in present]
        if wrong:
            what = "deleted key is back" if all(entry.record[1] is None for entry in wrong) else "lost"
            text = "%s: %s on node %d lacks %d of %d acknowledged records, from offset %d (%r) to %d; %s" % (
                what, writer.name, node_id, len(wrong), len(wanted), wrong[0].offset, wrong[0].record, wrong[-1].offset, survey.describe(writer.name))
            assert log and wrong[0].offset < log[-1].end, text  # the high watermark may still rise
            return [text]
    return []


def checkpointed_ends(disks: list[str]) -> dict[str, int]:
    """Returns the high watermarks that a stopped node has on record, by the name of the partition's folder."""
    paths = [path for disk in disks for path in Path(disk).glob("replication-offset-checkpoint")]
    rows = [line.split() for path in paths for line in path.read_text().splitlines()[2:]]
    return {"%s-%s" % (topic, partition): int(offset) for topic, partition, offset in rows}


def check_offsets(writer: PipelinedWriter, on_record: int) -> list[str]:
    """A single node gives no offset below its checkpoint to two records, even if the first one is excused."""
    records: dict[int, Record] = {}
    for entry in writer.acknowledged.copy():
        if entry.offset < on_record and records.setdefault(entry.offset, entry.record) != entry.record:
            return ["reused: %s has given offset %d to %r and to %r" % (writer.name, entry.offset, records[entry.offset], entry.record)]
    return []


def wrong_keys(writer: TableWriter, wanted: list[Acknowledged], log: list[Batch]) -> list[Acknowledged]:
    """Returns the last required record of each key that has neither that record's value nor a later one's."""
    table = dict(record for _, record in records_of(log))
    values: dict[bytes, list[bytes | None]] = {}
    for key, value in writer.sent.copy():
        values.setdefault(key, []).append(value)
    last = {entry.record[0]: entry for entry in wanted}
    wrong = [entry for key, entry in last.items() if table.get(key) not in values[key][values[key].index(entry.record[1]):]]
    return sorted(wrong, key=lambda entry: entry.offset)


def excuse_set_aside(writer: PipelinedWriter, survey: Survey, absent: int, aside: set[Record]) -> int:
    """After a forced election, for what only the absent node held. Compaction may have removed deleted keys before they were set aside."""
    keys = {key for key, _ in aside} | {key for key, value in writer.sent.copy() if value is None}
    return excuse([entry for entry in beyond(writer, survey.held(writer.name, without=absent)) if entry.record[0] in keys])


def fetch_offsets(routes: Routes, groups: list[str], topic: str) -> dict[str, int]:
    """Returns each group's offset in the first partition, once no transaction is about to change it."""
    coordinators = routes.ask_any("FindCoordinator", 4, {"keyType": GROUP, "coordinatorKeys": groups})["coordinators"]
    assert all(found["errorCode"] == 0 for found in coordinators), "a group has no coordinator"
    offsets = {}
    for node_id in routes.cluster.brokers:
        asked = [{"groupId": found["key"], "topics": [{"name": topic, "partitionIndexes": [0]}]} for found in coordinators if found["nodeId"] == node_id]
        for group in routes.ask(node_id, "OffsetFetch", 8, {"groups": asked, "requireStable": True})["groups"] if asked else []:
            error = group["errorCode"] or group["topics"][0]["partitions"][0]["errorCode"]
            assert error == 0, "error %d for the group %s" % (error, group["groupId"])
            offsets[group["groupId"]] = group["topics"][0]["partitions"][0]["committedOffset"]
    return offsets


def check_commits(routes: Routes, commits: Commits) -> list[str]:
    wanted = {entry.record[0].decode(): entry.offset for entry in commits.acknowledged.copy() if not entry.is_excused}
    lost = [group for group, offset in fetch_offsets(routes, list(wanted), commits.topic).items() if offset != wanted[group]]
    assert not lost, "lost: the offsets of %d of %d groups, for example of %s" % (len(lost), len(wanted), lost[0])
    return []


def check_surviving_transactions(routes: Routes, workers: list[SlowTransactions], survey: Survey,
                                 given_up: Callable[[str], set[Batch]]) -> list[str]:
    """Once the partitions and the coordinator have lost different tails, a transaction may be torn.

    Still, the records of committed transactions that a disk held are there once, and a marker that a disk held decides as it did.

    given_up returns the batches of a partition that only the absent node of a forced election held, and that it has set aside. The new
    leader cannot know them. That applies to a marker as it does to a record, and a marker may be all that the leader lacks. A coordinator
    that has completed the transaction does not write the marker again, so the leader then aborts its part."""
    topic = workers[0].topic
    committed = {(b"k", b"%d-%d" % (worker.number, number)) for worker in workers for number in worker.committed.copy()}
    for partition in range(PARTITIONS):
        name = "%s-%d" % (topic, partition)
        excused = given_up(name)
        kept = [[batch for batch in log if batch not in excused] for log in survey.logs.get(name, {}).values()]
        wanted = committed & {record for log in kept for _, record in records_of(log)}
        decided = {record: commits for log in kept for record, commits in outcomes(log).items()}
        for node_id in BROKERS:
            log = fetch_log(routes, node_id, topic, partition)
            lost = wanted - {record for _, record in records_of(log)}
            assert not lost, "lost: %s on node %d lacks %d records of committed transactions; %s" % (name, node_id, len(lost), survey.describe(name))
            now = outcomes(log)
            changed = [record for record in wanted if record in decided and now.get(record) != decided[record]]
            assert not changed, "lost: %s on node %d lacks the marker of %r; %s" % (name, node_id, changed[0], survey.describe(name))
            if found := twice(name, node_id, log):
                return found
    return []


def check_controllers(bed: Testbed) -> list[str]:
    """Kafka erases a metadata log whose recovery fails, as it does on a full disk. No accident here damages that log."""
    return ["erased: the controller of node %d has erased its log" % node_id
            for node_id, daemon in bed.daemons.items() if "Deleting the corrupt segment" in daemon.text()]


def command(bed: Testbed, *words: str, seconds: float = 60) -> subprocess.CompletedProcess:
    """Runs `penstock` against the running nodes. A command that takes too long has the status 124."""
    line = [os.path.join(penstock.BUILD, "penstock"), *words]
    try:
        return subprocess.run(line, env=dict(os.environ, PENSTOCK_BROKER=bed.cluster.bootstrap() or "127.0.0.1:%d" % bed.daemons[1].port),
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, timeout=seconds)
    except subprocess.TimeoutExpired:
        return subprocess.CompletedProcess(line, 124, "no result after %d s" % seconds)


def check_export(bed: Testbed, folders: list[str], records: set[Record]) -> list[str]:
    """The manual's command reads back what was set aside."""
    done = command(bed, "dump", "--export", *folders)
    lines = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    missing = records - {(line["key"].encode(), line["payload"] and line["payload"].encode()) for line in lines}
    return ["penstock dump --export %s leaves out %d records: %s" % (" ".join(folders), len(missing), done.stdout[-200:])] if missing else []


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

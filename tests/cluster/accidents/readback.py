"""Reads back what the workers of an accident run have written, and gives both to the checks of tests/histories.

As in ../readback.py, a function returns violations, and raises AssertionError while it cannot tell yet."""
import json
import re
from collections.abc import Callable
from pathlib import Path

from tests.cluster.accidents.health import command
from tests.cluster.accidents.workers import PARTITIONS, Acknowledged, Commits, PipelinedWriter, Reader, Record, SlowTransactions, TableWriter
from tests.cluster.readback import read_replica
from tests.cluster.routes import GROUP, Routes
from tests.cluster.survey import Batch, Survey, decode, outcomes, records_of
from tests.cluster.testbed import BROKERS, Testbed
from tests.harness.batches import raw_batches
from tests.histories import checks
from tests.histories.checks import IN_DOUBT, Finding, Sent, check_log

# An election rightly says that it waits for a node that has not started yet, and an absence outlasts the tombstones of the topic "table".
ALARM = re.compile(r"^\S+ +(?:WARN|ERROR) +((?:log\.|journal\.|partition\.(?!waits |recopy )).*)", re.M)


def fetch_log(routes: Routes, node_id: int, topic: str, partition: int) -> list[Batch]:
    """Only a single node may have given up the start of a log."""
    start = routes.to(node_id).list_offset(topic, -2, partition)[2] if len(routes.cluster.brokers) == 1 else 0
    log = list(map(decode, raw_batches(read_replica(routes, node_id, topic, partition, start))))
    assert None not in log, "damaged: node %d serves a batch of %s-%d with a wrong CRC" % (node_id, topic, partition)
    return log


def check_replica(routes: Routes, node_id: int, writer: PipelinedWriter, acknowledged: dict[Record, Acknowledged]) -> tuple[list[Finding], int]:
    """Also returns the end of the log. The writer goes on meanwhile."""
    def as_sent(record: Record) -> Sent:
        one, entry = Sent(record, key=record[0] if isinstance(writer, TableWriter) else None, is_tombstone=record[1] is None), acknowledged.get(record)
        return one._replace(offset=entry.offset, is_excused=entry.is_excused) if entry else one._replace(outcome=IN_DOUBT)
    log = fetch_log(routes, node_id, writer.topic, writer.partition)
    return check_log("%s on node %d" % (writer.name, node_id), map(as_sent, writer.sent.copy()), records_of(log)), log[-1].end if log else 0


def check_records(routes: Routes, writer: PipelinedWriter, survey: Survey) -> list[str]:
    acknowledged = {entry.record: entry for entry in writer.acknowledged.copy()}
    for node_id in routes.cluster.brokers:
        found, end = check_replica(routes, node_id, writer, acknowledged)
        if isinstance(writer, TableWriter) and [finding.check for finding in found] == ["missing"]:
            # A read of several fetches is no snapshot. Meanwhile compaction may remove a tombstone whose key was read already, or a
            # value whose successor lies beyond the end of the read. Neither recurs for that key in the next read, but a loss does.
            found, end = check_replica(routes, node_id, writer, {record: acknowledged[record] for _, record in found[0].records})
        if texts := ["%s; %s" % (finding, survey.describe(writer.name)) for finding in found]:
            assert found[0].records[0][0] < end, texts[0]  # the high watermark may still rise
            return texts
    return []


def check_disks(name: str, promised: list[tuple[int, Record]], survey: Survey) -> list[str]:
    """What a durable cluster has acknowledged or shown to a consumer is on two disks. Later, a retry or a replica could hide that it was not."""
    copies = survey.copies(name)
    lacking = [pair for pair in promised if copies[pair] < 2]
    return ["missing: %s has %d records on under two disks, first %r; %s" % (name, len(lacking), lacking[0], survey.describe(name))] if lacking else []


def check_consumed(routes: Routes, reader: Reader) -> list[str]:
    """Every replica has what the reader got, at the same offsets and without a gap."""
    name, consumed = reader.writer.name, reader.consumed.copy()
    for node_id in routes.cluster.brokers:
        log = records_of(fetch_log(routes, node_id, reader.writer.topic, reader.writer.partition))
        if gaps := [offset for index, (offset, _) in enumerate(log) if offset != index]:
            return ["gap: %s on node %d goes on at offset %d" % (name, node_id, gaps[0])]
        assert log[:len(consumed)] == consumed, "missing: %s on node %d lacks what a consumer has read" % (name, node_id)
    return []


def check_silence(bed: Testbed, log_offsets: dict[int, int]) -> list[str]:
    """No node has logged a loss, a gap or damage since these positions in its log."""
    return ["false alarm: node %d has logged: %s" % (node_id, line)
            for node_id, daemon in bed.daemons.items() for line in ALARM.findall(daemon.text(log_offsets[node_id]))]


def checkpointed_ends(disks: list[str]) -> dict[str, int]:
    """Returns the high watermarks that a stopped node has on record, by the name of the partition's folder."""
    paths = [path for disk in disks for path in Path(disk).glob("replication-offset-checkpoint")]
    rows = [line.split() for path in paths for line in path.read_text().splitlines()[2:]]
    return {"%s-%s" % (topic, partition): int(offset) for topic, partition, offset in rows}


def check_offsets(writer: PipelinedWriter, on_record: int) -> list[str]:
    """A single node gives no offset below its checkpoint to two records, even if the first one is excused."""
    seen = [(entry.offset, entry.record) for entry in writer.acknowledged.copy() if entry.offset < on_record]
    return list(map(str, checks.check_offsets(writer.name, seen)))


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
    assert not lost, "missing: the offsets of %d of %d groups, for example of %s" % (len(lost), len(wanted), lost[0])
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
            sent = (Sent(record, is_excused=record not in wanted) for record in wanted | {record for _, record in records_of(log)})
            found = check_log("%s on node %d" % (name, node_id), sent, records_of(log), [checks.missing, checks.doubled])
            assert not found, "%s; %s" % (found[0], survey.describe(name))
            now = outcomes(log)
            changed = [record for record in wanted if record in decided and now.get(record) != decided[record]]
            assert not changed, "missing: %s on node %d lacks the marker of %r; %s" % (name, node_id, changed[0], survey.describe(name))
    return []


def check_controllers(bed: Testbed) -> list[str]:
    """Kafka erases a metadata log whose recovery fails, as it does on a full disk. No accident here damages that log."""
    return ["erased: the controller of node %d has erased its log" % node_id
            for node_id, daemon in bed.daemons.items() if "Deleting the corrupt segment" in daemon.text()]


def check_export(bed: Testbed, folders: list[str], records: set[Record]) -> list[str]:
    """The manual's command reads back what was set aside."""
    done = command(bed, "dump", "--export", *folders)
    lines = [json.loads(line) for line in done.stdout.splitlines() if line.startswith("{")]
    missing = records - {(line["key"].encode(), line["payload"] and line["payload"].encode()) for line in lines}
    return ["penstock dump --export %s leaves out %d records: %s" % (" ".join(folders), len(missing), done.stdout[-200:])] if missing else []

"""A share group for the chaos run, and the check of its history.

Two members read the topic `plain`, and accept, release or reject each record at random. A record whose acceptance or rejection was
confirmed must not be in the response to any fetch that begins later. In the end every record must have been delivered, and must have
been accepted or be a dead letter. With Apache Kafka among the brokers there are no dead letters."""
import random
from collections import defaultdict
from collections.abc import Callable
from typing import Any

from load import TRANSIENT, Fault, Worker, Writer
from routes import Routes
from share_client import (ACCEPT, GROUP, REJECT, RELEASE, Member, Partition, alter, find_share_coordinator, read_records, state_call,
                          topic_id)
from testbed import BROKERS, Testbed

SHARE_GROUP, TOPIC, DEAD_LETTERS, PARTITIONS = "queue", "plain", "dlq.queue", 3


def ask_share_coordinator(routes: Routes, api: str, group: str, partition: Partition, **fields: Any) -> dict[str, Any]:
    """Raises an AssertionError unless the request succeeds."""
    try:
        found = find_share_coordinator(routes.to(random.choice(BROKERS)), group, partition)
        assert found["errorCode"] == 0, found
        result = state_call(routes.to(found["nodeId"]), api, group, partition, **fields)
    except TRANSIENT:
        routes.forget()
        raise
    assert result["errorCode"] == 0, result
    return result


class ShareWorker(Worker):
    """A member with a share session on each leader."""

    def __init__(self, load: "Load", name: str) -> None:
        super().__init__(load.bed.cluster, name)
        self.load, self.random, self.turns = load, random.Random(name), 0
        self.sessions: dict[int, Member] = {}

    def turn(self) -> None:
        self.turns += 1
        try:
            leader = self.routes.leader(TOPIC, self.turns % PARTITIONS)
            client = self.routes.to(leader)
            if leader not in self.sessions or self.sessions[leader].client is not client or self.sessions[leader].error:
                self.sessions[leader] = Member(client, SHARE_GROUP, self.load.partitions, self.name)
            self.work(self.sessions[leader])
        except TRANSIENT as error:
            self.problem = repr(error)[:200]
            self.routes.forget()

    def finish(self) -> None:
        self.routes.forget()

    def work(self, member: Member) -> None:
        load, acks = self.load, defaultdict(list)
        confirmed_before = len(load.confirmations)
        taken = member.fetch(most=self.random.choice((5, 200)), strict=self.turns % 2 == 0, wait_ms=100)
        self.problem = "no records, errors %s and %s" % (member.error, member.errors)
        for one in taken:
            place = one.partition[1], one.record.offset
            if one.record.value != b"%d-%d" % place:
                raise Fault("offset %d of partition %d was delivered with the value %r" % (place[1], place[0], one.record.value))
            if load.confirmed.get(place, confirmed_before) < confirmed_before:
                raise Fault("offset %d of partition %d was delivered again after its acknowledgement" % (place[1], place[0]))
            kind = self.random.choices((ACCEPT, RELEASE, REJECT), (8, one.count == 1, 1))[0]
            load.sent.setdefault(place, set()).add(kind)
            acks[one.partition].append((place[1], place[1], kind))
        for partition, batches in acks.items():
            error = member.ack(*batches, partition=partition)
            self.problem = "error %d for an acknowledgement" % error
            if error == 0:
                load.confirm([(partition[1], offset) for offset, _, kind in batches if kind != RELEASE])
                self.successes += 1


class Load:
    def __init__(self, bed: Testbed) -> None:
        self.bed = bed
        self.partitions: list[Partition] = []
        self.sent: dict[tuple[int, int], set[int]] = {}  # the types of acknowledgement, by partition and offset
        self.confirmations: list[None] = []  # its length is a clock that all threads share
        self.confirmed: dict[tuple[int, int], int] = {}  # when a final acknowledgement was confirmed
        self.dead_letters: set[tuple[int, int]] = set()
        self.last = ShareWorker(self, "sharer-last")
        bed.cluster.features[:] = ["share.version=1", *(one for one in bed.cluster.features if not one.startswith("share."))]

    def confirm(self, places: list[tuple[int, int]]) -> None:
        now = len(self.confirmations)
        for place in places:
            self.confirmed.setdefault(place, now)
        self.confirmations.append(None)

    def set_up(self) -> list[Worker]:
        bed = self.bed
        self.partitions = [(topic_id(bed.routes.to(bed.routes.leader(TOPIC, 0)), TOPIC), index) for index in range(PARTITIONS)]
        if not bed.cluster.apache:
            bed.routes.create_topic(DEAD_LETTERS, 1, 3, {"errors.deadletterqueue.group.enable": "true"})
            bed.wait(lambda: alter(bed.routes.to(1), GROUP, SHARE_GROUP, {"errors.deadletterqueue.topic.name": DEAD_LETTERS}) == 0,
                     "the dead letter topic to be set")
        for partition in self.partitions:
            bed.wait(lambda partition=partition: ask_share_coordinator(
                bed.routes, "InitializeShareGroupState", SHARE_GROUP, partition, stateEpoch=1, startOffset=0), "the share coordinator")
        return [ShareWorker(self, "sharer-%d" % number) for number in range(2)]

    def checks(self) -> list[Callable[[], list[str]]]:
        return [self.check_records]

    def drain(self, ends: dict[int, int]) -> None:
        """Raises an AssertionError until the group has finished every record."""
        for _ in range(5 * PARTITIONS):
            self.last.turn()
        for partition in self.partitions:
            start = ask_share_coordinator(self.bed.routes, "ReadShareGroupStateSummary", SHARE_GROUP, partition)["startOffset"]
            left = [offset for offset in range(start, ends[partition[1]]) if (partition[1], offset) not in self.confirmed]
            # Kafka stores the start offset from before the last acknowledgement.
            assert start == ends[partition[1]] or self.bed.cluster.apache and not left, "the share group is at offset %d of %d in partition %d (%s)" % (
                start, ends[partition[1]], partition[1], self.last.problem)

    def check_records(self) -> list[str]:
        routes = self.bed.routes
        ends = {worker.partition: len(worker.acknowledged) for worker in self.bed.workers if isinstance(worker, Writer) and worker.topic == TOPIC}
        try:
            self.drain(ends)
        except Fault as fault:
            return [str(fault)]
        places = [(partition, offset) for partition, end in ends.items() for offset in range(end)]
        found = ["offset %d of partition %d was never delivered" % place[::-1] for place in places if place not in self.sent]
        if not self.bed.cluster.apache:
            self.dead_letters = {(int(one.headers["__dlq.errors.partition"]), int(one.headers["__dlq.errors.offset"]))
                                 for one in read_records(routes.to(routes.leader(DEAD_LETTERS, 0)), DEAD_LETTERS)}
            lost = [place for place in places if ACCEPT not in self.sent.get(place, ()) and place not in self.dead_letters]
            # A new leader of the dead letter topic may hide its last records for a moment.
            assert found or not lost, "offset %d of partition %d was not accepted and is no dead letter" % lost[0][::-1]
        return found[:5]

    def summary(self) -> dict[str, int]:
        return {"records finished by the share group": len(self.confirmed), "dead letters": len(self.dead_letters)}

"""A share group for the chaos run, and the check of its history.

Two members read the topic `plain`, and accept, release or reject each record at random. A record whose acceptance or rejection was
confirmed must not be in the response to any fetch that begins later. In the end every record must have been accepted or be a dead
letter, and every dead letter must have a cause. With Apache Kafka among the brokers there are no dead letters."""
import math
import random
import time
from collections import defaultdict
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from tests.cluster.routes import Routes
from tests.cluster.testbed import Testbed
from tests.cluster.workers import TRANSIENT, Fault, Worker, Writer
from tests.harness.admin import GROUP, alter
from tests.harness.batches import is_intact, raw_batches
from tests.harness.client import Client
from tests.harness.share_client import ACCEPT, REJECT, RELEASE, Ack, Delivery, Member, Partition, read_records, state_call, topic_id

Place = tuple[int, int]  # offset and partition
AT = "offset %d of partition %d"
NOT_LEADER = 6


def ask_share_coordinator(routes: Routes, api: str, group: str, partition: Partition, **fields: Any) -> dict[str, Any]:
    """Raises an AssertionError unless the request succeeds."""
    try:
        found = routes.ask_any("FindCoordinator", 6, {"keyType": 2, "coordinatorKeys": ["%s:%s:%d" % (group, *partition)]})["coordinators"][0]
        assert found["errorCode"] == 0, found
        result = state_call(routes.to(found["nodeId"]), api, group, partition, **fields)
    except TRANSIENT:
        routes.forget()
        raise
    assert result["errorCode"] == 0, result
    return result


def configure(bed: Testbed, node_id: int, resource: int, name: str, settings: dict[str, str]) -> None:
    """Changes settings through one broker, and waits until all show them."""
    def is_shown(by: int) -> bool:
        result = bed.routes.ask(by, "DescribeConfigs", 4, {"resources": [
            {"resourceType": resource, "resourceName": name, "configurationKeys": list(settings)}]})["results"][0]
        assert {one["name"]: one["value"] for one in result["configs"]} == settings, result
        return True

    bed.wait(lambda: bed.routes.forget() or alter(bed.routes.to(node_id), resource, name, settings)[0] == 0, "the settings of " + name)
    bed.wait(lambda: all(map(is_shown, bed.daemons)), "all brokers to show the settings of " + name)


def start_group(bed: Testbed, group: str, topic: str, count: int) -> list[Partition]:
    """Creates the group's state at offset 0, and returns the partitions."""
    id = bed.wait(lambda: topic_id(bed.routes.to(bed.routes.leader(topic, 0)), topic), "the id of " + topic)
    for index in range(count):
        bed.wait(lambda index=index: ask_share_coordinator(
            bed.routes, "InitializeShareGroupState", group, (id, index), stateEpoch=1, startOffset=0), "the share coordinator")
    return [(id, index) for index in range(count)]


@dataclass
class Attempt:
    """One delivery and its acknowledgement. The times are monotonic."""
    began: float  # the fetch
    received: float
    count: int
    leader_epoch: int | None  # between the delivery and the acknowledgement
    kind: int
    confirmed: float = math.inf


class CheckingMember(Member):
    """Like a real client, it takes no records from a damaged batch."""

    def send(self, api: str, acks: dict[Partition, list[Ack]], **fields: Any) -> dict[Partition, dict[str, Any]]:
        parts = super().send(api, acks, **fields)
        for data in (part.get("records") or b"" for part in parts.values()):
            assert sum(len(raw.data) for raw in raw_batches(data) if is_intact(raw)) == len(data), "a damaged batch"
        return parts


class ShareWorker(Worker):
    """A member with a share session on each leader."""

    def __init__(self, load: "Load", name: str) -> None:
        super().__init__(load.bed.cluster, name, 0.04)
        self.load, self.random, self.turns = load, random.Random(name), 0
        self.sessions: dict[int, Member] = {}

    def turn(self) -> None:
        self.turns += 1
        try:
            leader = self.routes.leader(self.load.topic, self.turns % self.load.partition_count)
            client = self.routes.to(leader)
            if leader not in self.sessions or self.sessions[leader].client is not client:
                # Under its old name the member would keep the records of a response that it has not read.
                self.sessions[leader] = CheckingMember(client, self.load.group, self.load.partitions, "%s-%d" % (self.name, self.turns))
            self.work(self.sessions[leader])
        except TRANSIENT as error:
            self.problem = repr(error)[:200]
            self.routes.forget()

    def finish(self) -> None:
        self.routes.forget()

    def work(self, member: Member) -> None:
        load, began = self.load, time.monotonic()
        taken = member.fetch(most=self.random.choice((1, 5, 200, 200)), strict=self.random.random() < 0.5, wait_ms=100)
        received = time.monotonic()
        if set(member.errors.values()) - {NOT_LEADER}:  # a session has the partitions of the other leaders too
            load.last_error = received
        assert member.error == 0, "error %d for the session" % member.error
        self.problem = "no records, errors %s" % member.errors
        for partition in {one.partition for one in taken}:
            epoch, attempts = load.leader_epoch(member.client, partition[1]), {}
            for one in (one for one in taken if one.partition == partition):
                place = one.record.offset, partition[1]
                attempt = attempts[one.record.offset] = Attempt(began, received, one.count, epoch, load.choose(one, self.random))
                load.check_delivery(place, one, attempt)
                load.history[place].append(attempt)
            error = member.ack(*[(offset, offset, attempt.kind) for offset, attempt in attempts.items()], partition=partition)
            self.problem = "error %d for an acknowledgement" % error
            if error == 0:
                for attempt in attempts.values():
                    attempt.confirmed = time.monotonic()
                self.successes += 1
            else:
                load.last_error = time.monotonic()


class Load:
    group, topic, partition_count, delivery_limit = "queue", "plain", 3, 5

    def __init__(self, bed: Testbed) -> None:
        self.bed, self.letter_topic = bed, "dlq." + self.group
        self.partitions: list[Partition] = []
        self.history: dict[Place, list[Attempt]] = defaultdict(list)
        self.dead_letters: dict[Place, int] = {}  # their delivery counts
        self.last_error = -math.inf  # when a member last got an error for a partition
        self.last = ShareWorker(self, self.group + "-last")
        bed.cluster.features[:] = ["share.version=1", *(one for one in bed.cluster.features if not one.startswith("share."))]

    def set_rules(self, settings: dict[str, str]) -> None:
        self.bed.wait(lambda: self.bed.routes.create_topic(self.letter_topic, 1, 3, {"errors.deadletterqueue.group.enable": "true"}) or True,
                      "the topic " + self.letter_topic)
        configure(self.bed, 1, GROUP, self.group, {"errors.deadletterqueue.topic.name": self.letter_topic, **settings})

    def start_members(self) -> list[Worker]:
        self.partitions = start_group(self.bed, self.group, self.topic, self.partition_count)
        return [ShareWorker(self, "%s-%d" % (self.group, number)) for number in range(2)]

    def set_up(self) -> list[Worker]:
        if not self.bed.cluster.apache:
            self.set_rules({})
        return self.start_members()

    # ---- for each delivery, on the members' threads ----

    def leader_epoch(self, client: Client, partition: int) -> int | None:
        """Only the check of the back-off needs it."""
        return None

    def choose(self, delivery: Delivery, dice: random.Random) -> int:
        return dice.choices((ACCEPT, RELEASE, REJECT), (8, delivery.count == 1, 1))[0]

    def check_delivery(self, place: Place, delivery: Delivery, attempt: Attempt) -> None:
        if delivery.record.value != b"%d-%d" % place[::-1]:
            raise Fault(AT % place + " was delivered with the value %r" % delivery.record.value)
        if any(one.kind != RELEASE and one.confirmed < attempt.began for one in self.history[place]):
            raise Fault(AT % place + " was delivered again after its acknowledgement")

    # ---- at the end ----

    def checks(self) -> list[Callable[[], list[str]]]:
        return [self.check_records]

    def was_sent(self, kind: int, place: Place) -> bool:
        return any(one.kind == kind for one in self.history.get(place, ()))

    def is_settled(self, place: Place) -> bool:
        return any(one.kind != RELEASE and one.confirmed < math.inf for one in self.history.get(place, ()))

    def is_wanted(self, place: Place) -> bool:
        return True

    def may_be_dead(self, place: Place) -> bool:
        return self.was_sent(REJECT, place) or self.dead_letters[place] >= self.delivery_limit

    def drain(self, ends: dict[int, int]) -> None:
        """Raises an AssertionError until the group has finished every record."""
        for _ in self.partitions:
            self.last.turn()
        for id, index in self.partitions:
            start = ask_share_coordinator(self.bed.routes, "ReadShareGroupStateSummary", self.group, (id, index))["startOffset"]
            # Kafka stores the start offset from before the last acknowledgement.
            assert start == ends[index] or self.bed.cluster.apache and all(self.is_settled((offset, index)) for offset in range(start, ends[index])), \
                "group %s is at offset %d of %d in partition %d (%s)" % (self.group, start, ends[index], index, self.last.problem)

    def check_records(self) -> list[str]:
        routes = self.bed.routes
        ends = {worker.partition: len(worker.acknowledged) for worker in self.bed.workers if isinstance(worker, Writer) and worker.topic == self.topic}
        try:
            self.drain(ends)
        except Fault as fault:
            return [str(fault)]
        places = [place for partition, end in ends.items() for offset in range(end) if self.is_wanted(place := (offset, partition))]
        if self.bed.cluster.apache:
            return [AT % place + " was never delivered" for place in places if place not in self.history][:5]
        for one in read_records(routes.to(routes.leader(self.letter_topic, 0)), self.letter_topic):
            offset, partition, count = (int(one.headers["__dlq.errors." + name]) for name in ("offset", "partition", "delivery.count"))
            self.dead_letters[offset, partition] = count
        lost = [place for place in places if not self.was_sent(ACCEPT, place) and place not in self.dead_letters]
        # A new leader of the dead letter topic may hide its last records for a moment.
        assert not lost, AT % lost[0] + " was not accepted and is no dead letter"
        return [AT % place + " is a dead letter without a cause" for place in self.dead_letters
                if not self.is_wanted(place) or not self.may_be_dead(place)][:5]

    def summary(self) -> dict[str, int]:
        return {"records finished by group " + self.group: sum(map(self.is_settled, list(self.history))),
                "dead letters of group " + self.group: len(self.dead_letters)}

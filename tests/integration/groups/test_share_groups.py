"""The members and the offsets of share groups: Kafka's recorded responses, restarts and disk errors."""
import contextlib
import gzip
import json
import os
from typing import Any

from tests import ROOT
from tests.harness.admin import GROUP, TOPIC, alter
from tests.harness.batches import batch
from tests.harness.client import Client, Closed
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import COORDINATOR_ERRORS, Member, offsets, state, topic_id

SETTINGS = ["offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=2", "share.coordinator.write.timeout.ms=60000"]
LEFT_OUT = "throttleTimeMs", "errorMessage", "acknowledgeErrorMessage", "leaderEpoch"


def lowered(value: Any) -> Any:
    if isinstance(value, dict):
        return {name[0].lower() + name[1:]: lowered(part) for name, part in value.items()}
    return [lowered(part) for part in value] if isinstance(value, list) else value


def as_recorded(value: Any, name: str = "") -> Any:
    if isinstance(value, dict):
        return {key: as_recorded(part, key) for key, part in value.items() if key not in LEFT_OUT}
    if isinstance(value, list):
        return [as_recorded(part) for part in value]
    if isinstance(value, bytes):
        return "%d bytes" % len(value) if value else ""
    return "N" if name in ("memberEpoch", "groupEpoch", "assignmentEpoch") and value > 0 else value


def renamed(value: Any, names: dict[str, str]) -> Any:
    if isinstance(value, dict):
        return {key: renamed(part, names) for key, part in value.items()}
    if isinstance(value, list):
        return [renamed(part, names) for part in value]
    return names.get(value, value) if isinstance(value, str) else value


def served(client: Client, api: str, version: int, request: dict[str, Any]) -> dict[str, Any]:
    """Sends a request with a top-level error code until the group's coordinator is there."""
    def attempt() -> dict[str, Any] | None:
        ask(client, "FindCoordinator", 4, {"coordinatorKeys": [request["groupId"]]})
        response = ask(client, api, version, request)
        return None if response["errorCode"] in COORDINATOR_ERRORS else response

    return wait_for(attempt, api, 60)


def beat(client: Client, group: str, epoch: int, topic: str | None = None) -> dict[str, Any]:
    return served(client, "ShareGroupHeartbeat", 1, {"groupId": group, "memberId": "m", "memberEpoch": epoch,
                                                     "subscribedTopicNames": topic and [topic]})


def join(client: Client, group: str, topic: str) -> int:
    """Returns the member's epoch once it has partitions."""
    return wait_for(lambda: (response := beat(client, group, 0, topic))["assignment"]["topicPartitions"] and response["memberEpoch"],
                    "an assignment", 60)


def start_offsets(client: Client, group: str) -> list[tuple[int, int]]:
    """Returns each partition's start offset and lag."""
    found = ask(client, "DescribeShareGroupOffsets", 1, {"groups": [{"groupId": group, "topics": None}]})["groups"][0]
    parts = [part for topic in found["topics"] for part in topic["partitions"]]
    assert found["errorCode"] == 0 and not any(part["errorCode"] for part in parts), found
    return [(part["startOffset"], part["lag"]) for part in parts]


def reset(client: Client, group: str, topic: str, offset: int) -> int:
    response = served(client, "AlterShareGroupOffsets", 0, {"groupId": group, "topics": [
        {"topicName": topic, "partitions": [{"partitionIndex": 0, "startOffset": offset}]}]})
    return response["errorCode"] or response["responses"][0]["partitions"][0]["errorCode"]


def delete_group(client: Client, group: str) -> int:
    return ask(client, "DeleteGroups", 2, {"groupsNames": [group]})["results"][0]["errorCode"]


def responses_match_apache_kafka() -> None:
    with gzip.open(os.path.join(ROOT, "tests/vectors/share-requests.jsonl.gz")) as f:
        recorded = [lowered(json.loads(line)) for line in f]
    admin = broker.client(120)
    assert admin.create_topic("TOPIC")[0] == 0 and alter(admin, GROUP, "GROUP", {"share.auto.offset.reset": "earliest"})[0] == 0
    assert admin.produce("TOPIC", batch([b"r%d" % i for i in range(10)], keys=[None] * 10))[0] == 0
    beat(admin, "GROUP", 1)
    ids = {"TOPIC-ID": topic_id(admin, "TOPIC"), "NO-SUCH-ID": "B" * 21 + "A"}
    names = {**{id: name for name, id in ids.items()}, "test": "admin"}
    peers, joined = {"admin": admin}, 1
    for one in recorded:
        title, request, expected = one["question"], renamed(one["request"], ids), one["answer"]
        if request.get("memberEpoch") == "N":
            request["memberEpoch"] = joined + 7 * (title == "epoch too high")
        if request.get("maxWaitMs") and not request.get("isRenewAck"):
            request["maxWaitMs"] = 60000 if " bytes" in json.dumps(expected) else 0
        if title.startswith("the holder's connection is gone"):
            peers["a"].close()
        if one["peer"] not in peers:
            peers[one["peer"]] = broker.client(120)
        response = ask(peers[one["peer"]], one["api"], one["version"], request)
        if title.startswith("join: "):
            joined = response["memberEpoch"]
            expected["heartbeatIntervalMs"] = 50  # the member returns for its partitions sooner than in Kafka
            wait_for(lambda: start_offsets(admin, "GROUP"), "initialized partitions", 60)
        if (title, one["api"]) == ("unknown topic id", "ShareFetch"):  # Kafka fails the whole request with -1
            assert response["responses"][0]["partitions"][0]["errorCode"] == 100, response
        else:
            assert renamed(as_recorded(response), names) == expected, (title, response, expected)


def members_and_resets_survive_a_kill() -> None:
    client = broker.client(120)
    assert client.create_topic("kept")[0] == 0 and client.produce("kept", batch([b"v"] * 10))[0] == 0
    assert reset(client, "kept", "kept", 4) == 0 and reset(client, "gone", "kept", 7) == 0
    epoch = join(client, "kept", "kept")
    assert delete_group(client, "gone") == 0
    client = broker.restart().client(120)
    assert beat(client, "kept", epoch)["errorCode"] == 0
    listed = ask(client, "ListGroups", 5, {"typesFilter": ["Share"]})["groups"]
    assert listed == [{"groupId": "kept", "protocolType": "share", "groupState": "Stable", "groupType": "share"}], listed
    assert start_offsets(client, "kept") == [(4, 6)]
    join(client, "gone", "kept")
    assert start_offsets(client, "gone") == [(-1, -1)], "a new group has found the state of a deleted one"
    assert reset(client, "kept", "kept", 0) == 68


def a_reset_moves_a_session_that_is_still_open() -> None:
    client = broker.client(120)
    assert reset(client, "moved", "kept", 8) == 0
    member = Member(broker.client(120), "moved", [(topic_id(client, "kept"), 0)])
    assert offsets(member.take()) == [8, 9] and member.ack((8, 9, 1)) == 0
    assert reset(client, "moved", "kept", -2) == 42 and reset(client, "moved", "kept", 6) == 0
    assert offsets(member.take()) == [6, 7, 8, 9]


def a_late_write_of_a_deleted_group_is_fenced() -> None:
    """The coordinator has loaded the new state from its log, and the leader has read it."""
    client = broker.client(120)
    partition = topic_id(client, "kept"), 0
    assert reset(client, "twice", "kept", 0) == 0
    old = state(client, "ReadShareGroupState", "twice", partition, leaderEpoch=0)["stateEpoch"]
    assert delete_group(client, "twice") == 0 and reset(client, "twice", "kept", 0) == 0
    client = broker.restart().client(120)
    assert state(client, "ReadShareGroupState", "twice", partition, leaderEpoch=0)["stateEpoch"] > old, "Kafka fences only lower epochs"
    assert state(client, "WriteShareGroupState", "twice", partition, stateEpoch=old, startOffset=9)["errorCode"] == 124


def a_group_gets_all_records_of_partitions_created_under_it() -> None:
    def starts(count: int) -> list[int]:
        wait_for(lambda: join(client, "grown", "grown") and len(start_offsets(client, "grown")) == count, "initialized partitions", 60)
        return [start for start, _ in start_offsets(client, "grown")]

    client = broker.client(120)
    assert client.create_topic("grown", 2)[0] == 0 and client.produce("grown", batch([b"v"]))[0] == 0 and reset(client, "grown", "grown", 1) == 0
    grown = ask(client, "CreatePartitions", 3, {"timeoutMs": 60000, "topics": [{"name": "grown", "count": 3, "assignments": None}]})
    assert grown["results"][0]["errorCode"] == 0 and client.produce("grown", batch([b"v"]), 2)[0] == 0
    client = broker.restart().client(120)
    assert starts(3) == [1, -1, 0], "share.auto.offset.reset applies only to the partition that the reset has left out"
    assert offsets(Member(client, "grown", [(topic_id(client, "grown"), 2)]).take()) == [0]
    assert client.delete_topic("grown") == 0 and client.create_topic("grown", 2)[0] == 0
    assert starts(2) == [0, 0]
    join(client, "grown", "kept")
    assert (-1, -1) in start_offsets(client, "grown"), "the topic of a new subscription is older than it"


def every_member_gets_all_partitions_of_a_higher_priority() -> None:
    def assigned(member: str) -> list[int]:
        response = served(client, "ShareGroupHeartbeat", 1, {"groupId": "ranks", "memberId": member, "subscribedTopicNames": ["high", "low"]})
        counts = {topic["topicId"]: len(topic["partitions"]) for topic in response["assignment"]["topicPartitions"]}
        return [counts.get(id, 0) for id in ids]

    client = broker.client(120)
    assert client.create_topic("high", 4)[0] == client.create_topic("low", 2)[0] == 0
    assert alter(client, GROUP, "ranks", {"share.assignment.interval.ms": 0})[0] == 0
    ids = [topic_id(client, name) for name in ("high", "low")]
    wait_for(lambda: [sum(assigned(member)) for member in "ab"] == [3, 3], "an even assignment", 60)
    assert alter(client, TOPIC, "high", {"penstock.share.priority": 1})[0] == 0
    assert assigned("a") == assigned("b") == [4, 1]
    assert alter(client, TOPIC, "low", {"penstock.share.priority": 2})[0] == 0
    assert assigned("a") == assigned("b") == [2, 2]


def a_deletion_that_is_interrupted_at_any_step_can_be_repeated() -> None:
    faulty = Broker("faulty", [*SETTINGS, "penstock.log.append.mode=write"], faults=True).start()
    client = faulty.client(120)
    assert client.create_topic("t")[0] == 0
    for path, fault, after in (("__consumer_offsets", "ENOSPC", 0), ("__consumer_offsets", "EIO", 1), ("__consumer_offsets", "KILL", 1),
                               ("__share_group_state", "KILL", 0)):
        assert reset(client, "g", "t", 5) == 0
        faulty.fail("pwritev", path, fault, after)
        with contextlib.suppress(Closed):
            assert delete_group(client, "g") != 0, (path, fault)
        faulty.kill()
        faulty.work()
        client = faulty.start().client(120)
        assert wait_for(lambda client=client: delete_group(client, "g") == 0, "the deletion", 60)
        assert state(client, "ReadShareGroupStateSummary", "g", (topic_id(client, "t"), 0))["startOffset"] == -1
    assert reset(client, "g", "t", 5) == 0
    faulty.fail("pwritev", "__share_group_state", "KILL", 0)
    with contextlib.suppress(Closed):
        ask(client, "DeleteShareGroupOffsets", 0, {"groupId": "g", "topics": [{"topicName": "t"}]})
    faulty.kill()
    faulty.work()
    client = faulty.start().client(120)
    faulty.cli("groups", "delete-offsets", "g", "-t", "t")
    assert state(client, "ReadShareGroupStateSummary", "g", (topic_id(client, "t"), 0))["startOffset"] == -1
    faulty.stop()


broker = Broker(settings=SETTINGS).start()
run(responses_match_apache_kafka, members_and_resets_survive_a_kill, a_reset_moves_a_session_that_is_still_open,
    a_late_write_of_a_deleted_group_is_fenced, every_member_gets_all_partitions_of_a_higher_priority,
    a_group_gets_all_records_of_partitions_created_under_it, a_deletion_that_is_interrupted_at_any_step_can_be_repeated)
broker.stop()

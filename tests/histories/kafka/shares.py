"""The steps of the share group, whose name is `share`. It reads the topic `a`."""
import socket
from dataclasses import dataclass, field

from tests.harness.batches import parse_records
from tests.harness.share_client import GAP, RELEASE, RENEW
from tests.histories.kafka.groups import member_of
from tests.histories.kafka.reading import LATEST, list_offsets
from tests.histories.kafka.servers import poll

TOPIC = "a"
MISSING_RECORDS_FETCHES = 30


@dataclass
class ShareSession:
    """A member has one session here, on one partition."""
    member: str
    topic_id: str
    partition: int
    epoch: int = 0
    held: set = field(default_factory=set)


def send_heartbeat(session, member, epoch):
    state = member_of(session, "share", member)
    response = session.ask("ShareGroupHeartbeat", 1, groupId=session.prefix + "share", memberId=member, memberEpoch=epoch,
                           subscribedTopicNames=[session.prefix + TOPIC])
    state.epoch = response["memberEpoch"] if response["errorCode"] == 0 else -1
    if response["assignment"]:
        state.assigned = [(one["topicId"], index) for one in response["assignment"]["topicPartitions"] for index in one["partitions"]]
    return response["errorCode"]


def live_members(session):
    return {name: state for (group, name), state in session.members.items() if group == "share" and state.epoch > 0}


def share_join(session, member):
    """All members send heartbeats until every partition has a member, which means that it has a state."""
    wanted = {(session.topic_id(TOPIC), index) for index in range(session.partition_counts.get(TOPIC, 0))}

    def assigned():
        for name, state in live_members(session).items():
            assert send_heartbeat(session, name, state.epoch) == 0
        return {partition for state in live_members(session).values() for partition in state.assigned}

    error = 0 if member in live_members(session) else send_heartbeat(session, member, 0)
    return {"errorCode": error, "assigned": None if error else list(poll(assigned, lambda found: found == wanted))}


def send(session, share, api, acks, **fields):
    """`acks` is {offset: type}. Returns the partition's result."""
    batches = []
    for offset, kind in sorted(acks.items()):
        if not batches or batches[-1]["lastOffset"] != offset - 1:
            batches.append({"firstOffset": offset, "acknowledgeTypes": []})
        batches[-1]["lastOffset"] = offset
        batches[-1]["acknowledgeTypes"].append(kind)
    topics = [{"topicId": share.topic_id, "partitions": [{"partitionIndex": share.partition, "acknowledgementBatches": batches}]}]
    response = session.ask(api, 2, "share " + share.member, groupId=session.prefix + "share", memberId=share.member, shareSessionEpoch=share.epoch,
                           topics=topics if acks or share.epoch == 0 else [], isRenewAck=RENEW in acks.values(), **fields)
    share.epoch += 1
    results = [result for topic in response["responses"] for result in topic["partitions"]]
    return results[0] if results else {"errorCode": response["errorCode"]}


def wait_ms(session, share, is_missing_records):
    if is_missing_records:
        return 1000
    return session.server.share_wait_ms * (10 if share.epoch == 0 else 1)  # the first fetch loads the state


def share_fetch(session, member, partition, most, strict):
    """Acquires all available records, `most` at a time, and reports the acquired offsets without a record as gaps.

    No response says that nothing is available. So the step ends after two empty ones, unless the other broker has delivered more."""
    if partition >= session.partition_counts.get(TOPIC, 0) or share_join(session, member)["errorCode"]:
        return None
    share = session.share_sessions.get(member)
    if not share or (share.topic_id, share.partition) != (session.topic_id(TOPIC), partition):
        share_close(session, member)
        share = session.share_sessions[member] = ShareSession(member, session.topic_id(TOPIC), partition)
    delivered, gaps, empty = [], {}, 0
    expected = len((session.expected or {}).get("records", ()))
    while empty < (MISSING_RECORDS_FETCHES if len(delivered) < expected else 2):
        result = send(session, share, "ShareFetch", gaps, maxWaitMs=wait_ms(session, share, len(delivered) < expected), minBytes=1,
                      maxBytes=1 << 20, maxRecords=most, batchSize=most, shareAcquireMode=int(strict))
        counts = {offset: one["deliveryCount"] for one in result.get("acquiredRecords", [])
                  for offset in range(one["firstOffset"], one["lastOffset"] + 1)}
        if result["errorCode"]:
            break
        empty = 0 if counts else empty + 1
        values = {one.offset: one.value for one in parse_records(result.get("records") or b"")[0] if one.offset in counts}
        delivered += [(offset, counts[offset], value) for offset, value in values.items()]
        share.held.update(values)
        gaps = dict.fromkeys(counts.keys() - values.keys(), GAP)
    return {"errorCode": result["errorCode"], "records": tuple(sorted(delivered))}


def current_session(session, member):
    share = session.share_sessions.get(member)
    return share if share and TOPIC in session.partition_counts and share.topic_id == session.topic_id(TOPIC) else None


def share_acknowledge(session, member, types, offset=None):
    """Gives the types to the first records that the member holds, skipping one for each None, or the first type to any offset."""
    share = current_session(session, member)
    if not share:
        return None
    acks = {at: kind for at, kind in zip(sorted(share.held) if offset is None else [offset], types) if kind is not None}
    error = send(session, share, "ShareAcknowledge", acks)["errorCode"]
    if error == 0:
        share.held -= {at for at, kind in acks.items() if kind != RENEW}
    return {"errorCode": error, "offsets": tuple(acks)}


def share_close(session, member):
    """The last request releases the records explicitly, because Kafka would do it only after its response."""
    held = share.held if (share := current_session(session, member)) else ()
    if not (share := session.share_sessions.pop(member, None)):
        return None
    share.epoch = -1
    error = send(session, share, "ShareAcknowledge", dict.fromkeys(held, RELEASE))["errorCode"]
    with session.connections.pop("share " + member).socket as connection:  # Kafka caches a group's partitions until this closes
        connection.shutdown(socket.SHUT_WR)
        assert connection.recv(1) == b""
    return error


def share_leave(session):
    return {member: (share_close(session, member), send_heartbeat(session, member, -1)) for member in live_members(session)}


def share_offsets(session):
    return session.ask("DescribeShareGroupOffsets", 1, groups=[{"groupId": session.prefix + "share", "topics": None}])["groups"][0]


def share_reset(session, partition, offset):
    """Stays within the log; the manual lists what happens beyond it."""
    offset = max(min(offset, list_offsets(session, TOPIC, partition, LATEST)["offset"]), 0)
    return session.ask("AlterShareGroupOffsets", 0, groupId=session.prefix + "share",
                       topics=[{"topicName": session.prefix + TOPIC, "partitions": [{"partitionIndex": partition, "startOffset": offset}]}])


def share_delete_offsets(session):
    return session.ask("DeleteShareGroupOffsets", 0, groupId=session.prefix + "share", topics=[{"topicName": session.prefix + TOPIC}])


STEPS = [share_join, share_fetch, share_acknowledge, share_close, share_leave, share_offsets, share_reset, share_delete_offsets]

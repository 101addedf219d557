"""The steps of committed offsets, and of the groups named `classic` and `consumer`. The group `simple` never has members."""
import select
from dataclasses import dataclass, field

from tests.harness.messages import encode
from tests.histories.kafka.servers import HOUR_MS, poll

UNKNOWN_MEMBER_ID, MEMBER_ID_REQUIRED, FENCED_MEMBER_EPOCH = 25, 79, 110


@dataclass
class Member:
    instance: str | None
    id: str = ""
    epoch: int = -1  # or the generation
    topics: str = ""  # one letter for each
    joins: int = 0
    assigned: list = field(default_factory=list)
    reported: list = field(default_factory=list)  # the tasks in a stream thread's last heartbeat
    endpoint_epoch: int = 0


def member_of(session, group, name):
    return session.members.setdefault((group, name), Member(name if name == "static" else None))


def name_and_id(session, topic, first_id):
    """With `first_id`, the client has not noticed that the topic was deleted and created again."""
    first = [chosen for chosen, alias in session.aliases.items() if first_id and alias == topic + "#0"]
    return {"name": session.prefix + topic, "topicId": first[0] if first else session.topic_id(topic)}


def commit(session, group, member, topic, partition, offset, version, stale=False, first_id=False):
    state = member_of(session, group, member)
    committed = {"partitionIndex": partition, "committedOffset": offset, "committedMetadata": f"at {offset}"}
    return session.ask("OffsetCommit", version, groupId=session.prefix + group, memberId=state.id,
                       generationIdOrMemberEpoch=state.epoch - (stale and state.epoch > 0),
                       topics=[{**name_and_id(session, topic, first_id), "partitions": [committed]}])["topics"][0]["partitions"][0]


def fetch_offsets(session, group, topic=None, stable=False, version=9, first_id=False):
    named = topic and (name_and_id(session, topic, first_id) if version >= 8 else {"name": session.prefix + topic})
    wanted = {"groupId": session.prefix + group, "topics": topic and [{**named, "partitionIndexes": [0, 1]}]}
    response = session.ask("OffsetFetch", version, groups=[wanted], requireStable=stable, **wanted)
    return response.get("groups", [response])[0]


def delete_offset(session, group, topic, partition):
    return session.ask("OffsetDelete", 0, groupId=session.prefix + group,
                       topics=[{"name": session.prefix + topic, "partitions": [{"partitionIndex": partition}]}])


def delete_group(session, group):
    return session.ask("DeleteGroups", 2, groupsNames=[session.prefix + group])["results"][0]


def describe_group(session, group):
    if group == "consumer":
        return session.ask("ConsumerGroupDescribe", 1, groupIds=[session.prefix + group])["groups"][0]
    return session.ask("DescribeGroups", 6, groups=[session.prefix + group])["groups"][0]


# ---- the classic protocol ----

def classic_identity(session, member):
    state = member_of(session, "classic", member)
    return {"groupId": session.prefix + "classic", "memberId": state.id, "groupInstanceId": state.instance}


def classic_members(session):
    """Returns the ids that the coordinator knows, by alias."""
    return dict(sorted((session.aliases[one["memberId"]], one["memberId"]) for one in describe_group(session, "classic")["members"]))


def send_join(session, member, via):
    """Every join has new metadata. Otherwise its effect would depend on the leader, which Kafka picks by the hash of a random id."""
    state = member_of(session, "classic", member)
    state.joins += 1
    subscription = b"\0\0" + encode("ConsumerProtocolSubscription", 0, {
        "topics": [session.prefix + topic for topic in state.topics], "userData": state.joins.to_bytes(4, "big")})
    session.connection(via).send_request("JoinGroup", 9, {
        **classic_identity(session, member), "sessionTimeoutMs": HOUR_MS, "rebalanceTimeoutMs": HOUR_MS, "protocolType": "consumer",
        "protocols": [{"name": "range", "metadata": subscription}]})


def receive_join(session, member, via):
    response, state = session.connection(via).receive_response("JoinGroup", 9), member_of(session, "classic", member)
    if response["errorCode"] in (0, MEMBER_ID_REQUIRED):
        state.id, state.epoch = response["memberId"], response["generationId"]
        session.name_id(state.id, member)
    return response


def join_is_waiting(session, known_ids, is_new):
    """Returns whether the join that was just sent waits for the other members. Otherwise its response has arrived."""
    responses = select.poll()
    responses.register(session.connection("join").socket, select.POLLIN)

    def check():
        if responses.poll(5):
            return False
        group = describe_group(session, "classic")
        has_arrived = not is_new or any(one["memberId"] not in known_ids for one in group["members"])
        return True if has_arrived and group["groupState"] == "PreparingRebalance" else None

    return poll(check, lambda result: result is not None)


def join(session, member, topics, restarted=False):
    """Joins the group. If that starts a rebalance, the other members join again."""
    state, known = member_of(session, "classic", member), classic_members(session)
    is_new = state.id not in known.values() or (restarted and state.instance is not None)
    others = {alias: id for alias, id in known.items() if id != state.id and not (state.instance and alias.startswith(member))}
    state.topics = topics
    if is_new:
        state.id = ""
        if not state.instance:
            send_join(session, member, "join")
            receive_join(session, member, "join")
    send_join(session, member, "join")
    if not others or not join_is_waiting(session, known.values(), is_new):
        others = {}
    for alias, id in others.items():
        member_of(session, "classic", alias.split("#")[0]).id = id
        send_join(session, alias.split("#")[0], alias)
    responses = [receive_join(session, alias.split("#")[0], alias) for alias in others] + [receive_join(session, member, "join")]
    if len(responses) < len(known):  # a static member has replaced itself, and only a leader gets the other fields
        session.leader = None
        return {name: responses[0][name] for name in ("errorCode", "generationId", "memberId", "protocolName")}
    session.leader = responses[0]["leader"]
    return {"leaders": len({one.pop("leader") for one in responses}), "members": [one.pop("members") for one in responses], "responses": responses}


def sync(session):
    """The leader assigns, and then the followers fetch their assignments."""
    known = classic_members(session)
    if session.leader not in known.values():
        return None
    results = {}
    for alias, id in sorted(known.items(), key=lambda item: item[1] != session.leader):
        member = alias.split("#")[0]
        generation = member_of(session, "classic", member).epoch
        assignments = [{"memberId": to, "assignment": f"{name} in {generation}"} for name, to in known.items() if id == session.leader]
        fields = {**classic_identity(session, member), "memberId": id}
        results[alias] = session.ask("SyncGroup", 5, **fields, generationId=generation, protocolType="consumer", protocolName="range",
                                     assignments=assignments)
    return results


def heartbeat(session, member, stale=False):
    return session.ask("Heartbeat", 4, **classic_identity(session, member), generationId=member_of(session, "classic", member).epoch - stale)


def leave(session, member):
    identity, session.leader = classic_identity(session, member), None
    return session.ask("LeaveGroup", 5, groupId=identity.pop("groupId"), members=[identity])


# ---- the consumer protocol ----

def consumer_heartbeat(session, member, topics=None, stale=False, epoch=None):
    """Joins, or confirms the last assignment. An epoch of 0 joins again, -1 leaves, and -2 leaves for a while."""
    state = member_of(session, "consumer", member)
    state.id, state.topics = member, topics or state.topics or "a"
    if epoch is None:
        epoch = max(state.epoch - stale, 0)
    if epoch == 0:
        state.assigned = []
    response = session.ask("ConsumerGroupHeartbeat", 1, groupId=session.prefix + "consumer", memberId=member, memberEpoch=epoch,
                           instanceId=state.instance, rebalanceTimeoutMs=HOUR_MS, serverAssignor="range", topicPartitions=state.assigned,
                           subscribedTopicNames=[session.prefix + topic for topic in state.topics])
    if response["errorCode"] == 0:
        state.epoch = response["memberEpoch"]
        state.assigned = response["assignment"]["topicPartitions"] if response["assignment"] else state.assigned
    elif response["errorCode"] in (UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH):
        state.epoch = -1
    return response


STEPS = [commit, fetch_offsets, delete_offset, delete_group, describe_group, join, sync, heartbeat, leave, consumer_heartbeat]

"""The steps of streams groups. `application` is the group's name, which members of other protocols may use too."""
import time
from collections import Counter

from tests.harness.admin import TOPIC, own_settings
from tests.harness.streams_protocol import MISSING_INTERNAL_TOPICS, ROLES, STALE_TOPOLOGY, statuses, task_set
from tests.histories.kafka.groups import FENCED_MEMBER_EPOCH, UNKNOWN_MEMBER_ID, member_of
from tests.histories.kafka.servers import HOUR_MS, poll

# Kafka breaks ties in the order of a small hash table, and Penstock in the order of the ids. With these ids the two mostly agree.
PROCESSES = {"s1": "p0", "s2": "p1", "s3": "p0", "s4": "p3"}
TOPIC_FIELDS = ("name", "sourceTopics", "repartitionSinkTopics")


def with_prefix(session, value, field=""):
    """Gives the topics of a topology the history's prefix, except for Kafka's own topics."""
    if isinstance(value, dict):
        return {name: with_prefix(session, item, name) for name, item in value.items()}
    if isinstance(value, list):
        return [with_prefix(session, item, field) for item in value]
    return session.prefix + value if field in TOPIC_FIELDS and isinstance(value, str) and not value.startswith("__") else value


def streams_describe(session, application):
    return session.ask("StreamsGroupDescribe", 0, groupIds=[session.prefix + application], includeAuthorizedOperations=True)["groups"][0]


def list_group(session, application, types, states):
    listed = session.ask("ListGroups", 5, typesFilter=types, statesFilter=states)["groups"]
    return [one for one in listed if one["groupId"] == session.prefix + application]


def creates_topics(session, status):
    is_entitled = STALE_TOPOLOGY not in status or session.server.creates_for_stale_topology
    return MISSING_INTERNAL_TOPICS in status and is_entitled


def await_internal_topics(session, group):
    """Returns the partition count and the settings of each topic that the broker creates after its response."""
    names = {topic["name"] for one in group["topology"]["subtopologies"] for topic in one["stateChangelogTopics"] + one["repartitionSourceTopics"]
             if topic["replicationFactor"] <= 1}
    topics = poll(lambda: session.ask("Metadata", 12, topics=[{"name": name} for name in names], allowAutoTopicCreation=False)["topics"],
                  lambda found: not any(one["errorCode"] for one in found))
    session.server.await_metadata()
    session.next_creation = time.monotonic() + session.server.creation_pause
    created = {}
    for one in topics:
        topic = one["name"].removeprefix(session.prefix)
        session.name_id(one["topicId"], topic)
        session.topic_ids[topic], session.partition_counts[topic] = one["topicId"], len(one["partitions"])
        created[topic] = {"partitions": len(one["partitions"]), "settings": own_settings(session.connection(), TOPIC, one["name"])}
    session.internal_topics.update(created)
    return created


def joining_fields(session, member):
    endpoint = {"host": PROCESSES[member], "port": 8080} if member in session.with_endpoints else None
    return {"rebalanceTimeoutMs": HOUR_MS, "topology": session.topology, "processId": PROCESSES[member], "userEndpoint": endpoint, "clientTags": []}


def note_response(state, response):
    if response["errorCode"] == 0:
        state.epoch, state.endpoint_epoch = response["memberEpoch"], response["endpointInformationEpoch"]
        if response["activeTasks"] is not None:
            state.assigned = [response[role] for role in ROLES]
    elif response["errorCode"] in (UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH):
        state.epoch = -1


def streams_topology(session, topology, with_endpoints=()):
    """Sets the topology with which members join from now on, and the members that have an endpoint."""
    session.topology, session.with_endpoints = with_prefix(session, topology), with_endpoints


def streams_heartbeat(session, application, member, epoch=None, stale=False, reports="assigned", fields=None):
    """Joins, or reports the assigned tasks, the `former` ones or `nothing`. `fields` replace those of the request."""
    state = member_of(session, application, member)
    state.id = member
    if epoch is None:
        epoch = max(state.epoch - stale, 0)
    request = {"groupId": session.prefix + application, "memberId": member, "memberEpoch": epoch, "endpointInformationEpoch": state.endpoint_epoch}
    if epoch == 0:
        request |= joining_fields(session, member) | dict.fromkeys(ROLES, [])
    elif reports != "nothing":
        state.reported = state.assigned if reports == "assigned" else state.reported
        request |= zip(ROLES, state.reported)
    if session.internal_topics - session.partition_counts.keys():
        time.sleep(max(session.next_creation - time.monotonic(), 0))
    response = session.ask("StreamsGroupHeartbeat", 0, **request | with_prefix(session, fields or {}))
    note_response(state, response)
    group = streams_describe(session, application)
    if response["memberEpoch"] > 0:
        session.lacks_internal_topics = MISSING_INTERNAL_TOPICS in statuses(response)
    if creates_topics(session, statuses(response)):
        response["created"] = await_internal_topics(session, group)
    return {**response, "group": {name: group[name] for name in ("groupState", "groupEpoch", "assignmentEpoch")},
            "targets": {one["memberId"]: {"processId": one["processId"], **one["targetAssignment"]} for one in group["members"]}}


def is_equally_good(kafka, ours):
    """Compares two target assignments. They must have the same tasks in each role, and no process may have a task twice.
    No member of ours may have more active tasks than Kafka's busiest one."""
    def copies(targets, role):
        return Counter(task for one in targets.values() for task in task_set(one[role]))

    def most_active(targets):
        return max((len(task_set(one["activeTasks"])) for one in targets.values()), default=0)

    placed = [(one["processId"], task) for one in ours.values() for role in ROLES for task in task_set(one[role])]
    return (kafka.keys() == ours.keys() and all(copies(kafka, role) == copies(ours, role) for role in ROLES)
            and len(placed) == len(set(placed)) and most_active(ours) <= most_active(kafka))


STEPS = [streams_topology, streams_heartbeat, streams_describe, list_group]

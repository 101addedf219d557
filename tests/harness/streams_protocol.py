"""A minimal client for StreamsGroupHeartbeat and StreamsGroupDescribe (KIP-1071), and a group member that uses it.

Requests and responses are the dictionaries of messages.py. A task is (subtopology id, partition)."""
from tests.harness.consumer_protocol import ConsumerClient
from tests.harness.messages import ask
from tests.harness.penstock import wait_for

STALE_TOPOLOGY, MISSING_SOURCE_TOPICS, INCORRECTLY_PARTITIONED, MISSING_INTERNAL_TOPICS, SHUTDOWN_APPLICATION, ASSIGNMENT_DELAYED = range(6)
MISSING_CLIENT_TAGS = 6
ROLES = ("activeTasks", "standbyTasks", "warmupTasks")
NO_DELAYS = ["group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0"]


def key_values(pairs):
    return [dict(key=key, value=value) for key, value in pairs.items()]


def internal_topic(name, partitions=0, replicas=0, configs=None):
    return dict(name=name, partitions=partitions, replicationFactor=replicas, topicConfigs=key_values(configs or {}))


def subtopology(id, sources=(), changelogs=(), sinks=(), repartitions=(), copartitioned=(), patterns=()):
    """`changelogs` and `repartitions` hold names or results of internal_topic(). The subtopology reads `repartitions`, and writes
    the repartition topics in `sinks`. `copartitioned` is [(indexes into `sources`, indexes into `repartitions`)]."""
    def described(topics):
        return [internal_topic(topic) if isinstance(topic, str) else topic for topic in topics]

    return dict(subtopologyId=id, sourceTopics=list(sources), sourceTopicRegex=list(patterns), stateChangelogTopics=described(changelogs),
                repartitionSinkTopics=list(sinks), repartitionSourceTopics=described(repartitions),
                copartitionGroups=[dict(sourceTopics=some, repartitionSourceTopics=more) for some, more in copartitioned])


def topology(*subtopologies, epoch=0):
    return dict(epoch=epoch, subtopologies=list(subtopologies))


def task_set(listed):
    return {(one["subtopologyId"], partition) for one in listed for partition in one["partitions"]}


def task_list(tasks):
    return [dict(subtopologyId=id, partitions=sorted(partition for of, partition in tasks if of == id)) for id in sorted(dict(tasks))]


def statuses(response):
    """Returns {code: text}."""
    return {one["statusCode"]: one["statusDetail"] for one in response["status"] or []}


class StreamsClient(ConsumerClient):
    def streams_beat(self, group, member, epoch, version=0, **fields):
        request = dict(groupId=group, memberId=member, memberEpoch=epoch) | fields
        return self.group_call("StreamsGroupHeartbeat", version, request, lambda response: (response["errorCode"], response))[1]

    def streams_describe(self, group, version=0, **fields):
        """Returns the one described group, with its members in the order of their ids."""
        def described():
            found, = ask(self, "StreamsGroupDescribe", version, dict(groupIds=[group], **fields))["groups"]
            found["members"].sort(key=lambda member: member["memberId"])
            return found["errorCode"], found
        return self.when_loaded(described)[1]


class Member:
    """A stream thread that obeys the coordinator: it revokes and accepts tasks, and reports the ones it owns."""

    def __init__(self, client, group, member, topology, **joining):
        """`joining` has further fields for the first heartbeat. Without a processId, the member is alone in its process."""
        self.client, self.group, self.id = client, group, member
        self.joining = dict(rebalanceTimeoutMs=60000, topology=topology, processId="process-" + member, clientTags=[]) | joining
        self.epoch, self.active, self.standby, self.status = 0, set(), set(), {}

    def beat(self, **more):
        if self.epoch == 0:
            self.active, self.standby, more = set(), set(), self.joining | more
        owned = dict(activeTasks=task_list(self.active), standbyTasks=task_list(self.standby), warmupTasks=[],
                     instanceId=self.joining.get("instanceId"))
        response = self.client.streams_beat(self.group, self.id, self.epoch, **owned | more)
        if response["errorCode"] == 0:
            self.epoch, self.status = response["memberEpoch"], statuses(response)
            if response["activeTasks"] is not None:
                self.active, self.standby = task_set(response["activeTasks"]), task_set(response["standbyTasks"])
        return response

    def leave(self, **more):
        self.epoch, self.active, self.standby = 0, set(), set()
        return self.client.streams_beat(self.group, self.id, -1, **more)

    def stop(self):
        """Leaves as a static member does for a restart."""
        return self.client.streams_beat(self.group, self.id, -2, instanceId=self.joining["instanceId"])


def settle(*members):
    """Lets all members of a group heartbeat in turn until it is stable, which includes that its internal topics exist."""
    def is_stable():
        before = [(member.epoch, member.active, member.standby) for member in members]
        for member in members:
            response = member.beat()
            assert response["errorCode"] == 0, response
        return (before == [(member.epoch, member.active, member.standby) for member in members]
                and members[0].client.streams_describe(members[0].group)["groupState"] == "Stable")
    wait_for(is_stable, "a stable streams group", 60)

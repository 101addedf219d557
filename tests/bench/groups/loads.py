"""Consumer group workloads. Pipelined requests are encoded before the measurement starts."""
import select, struct, time

from tests.harness.consumer_protocol import ConsumerClient, Member
from tests.harness.groups import GroupClient, commit_request, encode_assignment, encode_subscription, join_request, sync_request
from tests.harness.messages import ask, encode_request

CONNECTIONS = 16
FRAMES_AHEAD = 200  # per connection: requests that are sent before any response is read
SESSION_MS = 1800000


class Pipe:
    """Pipelines requests over several connections. Responses are counted, not parsed."""

    def __init__(self, port):
        self.clients = [GroupClient(port, 60) for _ in range(CONNECTIONS)]

    def push(self, requests):
        """Sends a list of (API key, version, body). Returns the elapsed seconds."""
        waiting = {}
        share = (len(requests) + CONNECTIONS - 1) // CONNECTIONS
        for i, client in enumerate(self.clients):
            frames = [client.frame(*request) for request in requests[i * share:(i + 1) * share]]
            chunks = [(b"".join(frames[n:n + FRAMES_AHEAD]), len(frames[n:n + FRAMES_AHEAD]))
                      for n in range(0, len(frames), FRAMES_AHEAD)]
            if chunks:
                waiting[client.socket] = {"chunks": chunks[::-1], "due": 0, "data": b""}
        started = time.monotonic()
        for sock, state in waiting.items():
            self.send_next(sock, state)
        while waiting:
            for sock in select.select(list(waiting), [], [], 60)[0]:
                state = waiting[sock]
                state["data"] += sock.recv(1 << 20)
                self.count(state)
                if state["due"] == 0 and not self.send_next(sock, state):
                    del waiting[sock]
        return time.monotonic() - started

    @staticmethod
    def send_next(sock, state):
        if not state["chunks"]:
            return False
        data, state["due"] = state["chunks"].pop()
        sock.sendall(data)
        return True

    @staticmethod
    def count(state):
        data, at = state["data"], 0
        while at + 4 <= len(data):
            end = at + 4 + struct.unpack_from(">i", data, at)[0]
            if end > len(data):
                break
            at, state["due"] = end, state["due"] - 1
        state["data"] = data[at:]


def commit(group, topic, partitions, offset):
    return encode_request("OffsetCommit", 2, commit_request(group, {(topic, p): offset for p in range(partitions)}))


def commit_by_id(group, topic_id, partitions, offset):
    committed = [{"partitionIndex": p, "committedOffset": offset} for p in range(partitions)]
    return encode_request("OffsetCommit", 10, {"groupId": group, "topics": [{"topicId": topic_id, "partitions": committed}]})


def classic_heartbeats(client, count):
    """Returns one Heartbeat request per member. Each member has its own group, so that no join waits for other members."""
    requests = []
    for i in range(count):
        group = "heartbeats-%d" % i
        _, generation, _, _, member, _ = client.join(group, session=SESSION_MS)
        assert client.sync(group, generation, member, {member: b""})[0] == 0
        requests.append(encode_request("Heartbeat", 1, {"groupId": group, "generationId": generation, "memberId": member}))
    return requests


class ClassicGroup:
    """A classic group with one connection per member. The first member is the group leader."""

    def __init__(self, port, group, topic, size, partitions):
        self.group, self.watcher = group, GroupClient(port, 60)
        self.topic, self.partitions = topic, partitions
        self.clients = [GroupClient(port, 60) for _ in range(size)]
        self.ids = [""] * size
        self.ids = [ask(client, "JoinGroup", 4, self.join_body(i))["memberId"] for i, client in enumerate(self.clients)]
        ask(self.clients[0], "JoinGroup", 4, self.join_body(0))
        self.sync(self.join(1))  # the rebalance waits for every member ID that the coordinator has issued

    def close(self):
        for client in [self.watcher, *self.clients]:
            client.close()

    def join_body(self, i):
        return join_request(self.group, self.ids[i], [("range", encode_subscription([self.topic]))], SESSION_MS, SESSION_MS)

    def join(self, first):
        """Member `first` starts the rebalance. The others wait for that, or their JoinGroup would return the current generation."""
        self.clients[first].send_request("JoinGroup", 4, self.join_body(first))
        while self.watcher.describe_group(self.group)[1] != "PreparingRebalance":
            time.sleep(0.001)
        for i, client in enumerate(self.clients):
            if i != first:
                client.send_request("JoinGroup", 4, self.join_body(i))
        responses = [client.receive_response("JoinGroup", 4) for client in self.clients]
        generation = responses[0]["generationId"]
        assert {(a["errorCode"], a["generationId"], a["leader"]) for a in responses} == {(0, generation, self.ids[0])}, responses
        return generation

    def rebalance(self):
        self.sync(self.join(0))

    def sync(self, generation):
        assignments = {member: encode_assignment({self.topic: range(i, self.partitions, len(self.ids))}) for i, member in enumerate(self.ids)}
        for i, client in enumerate(self.clients):
            client.send_request("SyncGroup", 1, sync_request(self.group, generation, self.ids[i], {} if i else assignments))
        for client in self.clients:
            response = client.receive_response("SyncGroup", 1)
            assert response["errorCode"] == 0 and response["assignment"]


class ConsumerGroup:
    """A group that uses the consumer protocol (KIP-848). Its members share one connection."""

    def __init__(self, port, group, topic, partitions):
        self.client, self.group, self.topic, self.partitions, self.members = ConsumerClient(port), group, topic, partitions, []
        self.client.topic_ids(topic)

    def beat(self, member):
        """Sends a heartbeat. Returns True if the member's epoch or assignment changed."""
        before = member.epoch, member.partitions()
        response = member.beat()
        assert response["error"] == 0, response
        return before != (member.epoch, member.partitions())

    def settle(self):
        while any([self.beat(m) for m in self.members]):
            pass
        assert sum(len(m.partitions()) for m in self.members) == self.partitions

    def grow(self, count):
        for i in range(count):
            self.members.append(Member(self.client, self.group, "member-%04d" % i, names=[self.topic]))
            self.beat(self.members[-1])
        self.settle()

    def shrink(self, count):
        for _ in range(count):
            self.client.beat(self.group, self.members.pop().id, -1)
        self.settle()

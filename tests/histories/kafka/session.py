"""The clients' state of one history on one broker, and the form in which responses are compared."""
import itertools
import json
import time

from tests.harness.client import Client
from tests.harness.messages import ask
from tests.histories.kafka.servers import HOUR_MS, PATIENCE

UNKNOWN_ID = "B" * 21 + "A"
# These fields hold free text, addresses, durations, or a count of elections.
IGNORED = {"throttleTimeMs", "errorMessage", "acknowledgeErrorMessage", "batchIndexErrorMessage", "documentation", "nodeEndpoints",
           "currentLeader", "leaderEpoch", "coordinatorEpoch", "heartbeatIntervalMs", "clientHost", "statusDetail"}
TIMES = {"timestamp", "logAppendTimeMs", "lastTimestamp", "transactionStartTimeMs"}
NUMBERS = itertools.count()


class Session:
    def __init__(self, server):
        self.server, self.prefix = server, f"h{next(NUMBERS):06}."
        self.base_ms = int(time.time() * 1000) - 2 * HOUR_MS  # the timestamps of records count from here
        self.connections = {}
        self.aliases = {}  # names for the ids that the broker has chosen
        self.topic_ids = {}  # the newest id of each topic, also of a deleted one
        self.partition_counts = {}  # of the topics that exist
        self.compactions = 0
        self.producers, self.members, self.share_sessions = {}, {}, {}
        self.leader = None  # of the classic group, if it is known
        self.topology, self.with_endpoints = None, ()  # how members join the streams group
        self.internal_topics = set()  # that the broker has ever created for the streams group
        self.lacks_internal_topics = False  # according to the last heartbeat
        self.next_creation = 0  # the monotonic time from which the broker would create internal topics again
        self.expected = None  # the other broker's result of the current step, which says how long to wait

    def connection(self, name="main"):
        if name not in self.connections:
            self.connections[name] = Client(self.server.port, PATIENCE)
        return self.connections[name]

    def disconnect(self):
        while self.connections:
            self.connections.popitem()[1].close()
        self.share_sessions, self.leader = {}, None

    def ask(self, api, version, via="main", **fields):
        return ask(self.connection(via), api, version, fields)

    def topic_id(self, topic):
        return self.topic_ids.get(topic, UNKNOWN_ID)

    def name_id(self, chosen, name):
        """Gives an id an alias. If the broker hands out the same id again, the first alias shows that."""
        self.aliases.setdefault(chosen, f"{name}#{sum(alias.startswith(name + '#') for alias in self.aliases.values())}")

    def time(self, ms):
        if ms <= 0:
            return ms
        return "now" if HOUR_MS < ms - self.base_ms < 24 * HOUR_MS else ms - self.base_ms

    def normalize(self, value, field=""):
        """Returns the value as JSON data that is the same in every run. A list is sorted, and a tuple keeps its order."""
        if isinstance(value, dict):
            return {name: self.normalize(item, name) for name, item in value.items() if name not in IGNORED}
        if isinstance(value, (list, tuple)):
            items = [self.normalize(item) for item in value]
            return sorted(items, key=json.dumps) if isinstance(value, list) and len(items) > 1 else items
        if isinstance(value, bytes):
            return self.normalize(value.decode("latin-1"))
        if isinstance(value, str):
            return self.aliases.get(value) or value.replace(self.prefix, "")
        if field == "producerId":
            return self.aliases.get(value, value)
        return self.time(value) if field in TIMES else value

"""Fills a cluster with what a migration can lose, and reads it back for comparison. The brokers may be Apache Kafka's or Penstock's.

| Name | What it has |
|---|---|
| history | month-old records from offset 1000 on, which only the brokers' default retention keeps; a rule that refuses such timestamps |
| audit | message.timestamp.type=LogAppendTime |
| payments | committed and aborted transactions, one that is open, and a committed record behind it |
| profiles.replica | a compacted topic with headers and a tombstone; MirrorMaker skips such a name by default |
| jobs, dlq.jobs | the share group `workers`, which has rejected a record, and its dead letters |
| billing, connect-archive | consumer groups in the middle and at the end of `history`; MirrorMaker skips the second name by default |
| alice | a SCRAM user with a quota, and with ACLs of every kind |

The brokers need SETTINGS. Clients of their PLAINTEXT listener are administrators, and users log in on SASL_PLAINTEXT."""
import contextlib
import os
import subprocess
from types import SimpleNamespace

from tests.cluster.nodes import eventually
from tests.cluster.routes import GROUP, Producer, Routes, committed_offset
from tests.harness import admin, ageing, penstock, transactions
from tests.harness.batches import CONTROL, Sent, batch, batch_of, split_batches
from tests.harness.client import Client
from tests.harness.groups import commit_request
from tests.harness.http_api import AUTHORIZER
from tests.harness.messages import ask
from tests.harness.permissions import acl_filter, creation
from tests.harness.scram_client import scram

SETTINGS = [AUTHORIZER, "super.users=User:ANONYMOUS", ageing.NINETY_DAYS, "sasl.enabled.mechanisms=SCRAM-SHA-512",
            "listener.name.sasl_plaintext.scram-sha-512.sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required;",
            "log.retention.check.interval.ms=200", "log.initial.task.delay.ms=200"]
PASSWORD = "a secret of alice"
TOPICS = {"history": 1, "audit": 1, "payments": 1, "profiles.replica": 3, "jobs": 1, "dlq.jobs": 1}  # with their numbers of partitions
FIRST_OFFSET, END_OFFSET = 1000, 1500  # of history
GROUP_OFFSETS = {"billing": 1300, "connect-archive": END_OFFSET}
EFFECTIVE_SETTINGS = ("retention.ms", "retention.bytes", "cleanup.policy", "message.timestamp.type", "message.timestamp.before.max.ms")
PREFIXED, DENY, TOPIC_AUTHORIZATION_FAILED = 4, 2, 29
ACLS = [creation(right, "*") | {"principal": "User:alice"} | more for right, more in (
    ("READ Topic *", {}), ("READ Topic audit", {"permissionType": DENY}), ("WRITE Topic pay", {"resourcePatternType": PREFIXED}),
    ("ALL Topic profiles.replica", {"host": "192.0.2.1"}), ("READ Group billing", {}), ("WRITE TransactionalId checkout", {}), ("DESCRIBE Cluster", {}))]


class Brokers(Routes):
    """Routes to the brokers that a test adds to `nodes` by id. Each has a `port`, and a `sasl_port` for users."""

    def __init__(self, nodes: dict) -> None:
        super().__init__(SimpleNamespace(brokers=nodes, apache={}))
        self.nodes = nodes

    def any(self) -> Client:
        return self.to(min(self.nodes))

    def cli(self, *arguments: str, stdin: str = "") -> str:
        servers = ",".join("127.0.0.1:%d" % node.port for node in self.nodes.values())
        done = subprocess.run([os.path.join(penstock.BUILD, "penstock"), *arguments, "-b", servers],
                              input=stdin, text=True, capture_output=True, timeout=180)
        assert done.returncode == 0, done
        return done.stdout

    def write(self, topic: str, data: bytes, partition: int = 0) -> None:
        """Retries until a leader acknowledges the batch."""
        def is_written() -> bool:
            part = {"name": topic, "partitionData": [{"index": partition, "records": data}]}
            response = self.ask(self.leader(topic, partition), "Produce", 9, {"acks": -1, "timeoutMs": 7000, "topicData": [part]})
            return response["responses"][0]["partitionResponses"][0]["errorCode"] == 0
        eventually(is_written, 90, "a write to " + topic)

    def records(self, topic: str, partition: int = 0) -> list:
        """Returns the records that a read_committed consumer gets."""
        def read() -> tuple[list]:
            self.forget()
            client, found = self.to(self.leader(topic, partition)), []
            error, _, offset = client.list_offset(topic, -2, partition)
            assert error == 0, error
            while True:
                part = transactions.fetch(client, topic, offset, partition)
                assert part["errorCode"] == 0, part
                aborted = [(one["producerId"], one["firstOffset"]) for one in part["abortedTransactions"] or []]
                batches = split_batches(part["records"] or b"")
                if not batches:
                    return (found,)
                for one in batches:
                    begun = [pair for pair in aborted if pair[0] == one.producer and pair[1] <= one.base]
                    if one.attributes & CONTROL:
                        aborted = [pair for pair in aborted if pair not in begun]
                    elif not begun:
                        found += [record for record in one.records if record.offset >= offset]
                offset = batches[-1].end
        return eventually(read, 90, "the records of " + topic)[0]

    def values(self, topic: str) -> list[bytes]:
        return [record.value for record in self.records(topic)]

    def await_values(self, topic: str, wanted: list[bytes]) -> None:
        def is_equal() -> bool:
            found = self.values(topic)
            assert found == wanted, (found, wanted)
            return True
        eventually(is_equal, 60, "the values of " + topic)

    def topic_names(self) -> set[str]:
        return {topic["name"] for topic in self.ask_any("Metadata", 9, {"topics": None})["topics"]}

    def let_retention_run(self) -> None:
        for node_id, node in self.nodes.items():
            ageing.let_retention_run(SimpleNamespace(client=lambda node=node: Client(node.port)), [[node_id]])
        for topic in self.topic_names():
            assert not topic.startswith("witness-") or self.any().delete_topic(topic) in (0, 3)


def all_records(brokers: Brokers) -> dict:
    return {(topic, index): brokers.records(topic, index) for topic, count in TOPICS.items() for index in range(count)}


def group_offsets(brokers: Brokers) -> dict[str, int]:
    return {group: committed_offset(brokers, group, "history") for group in GROUP_OFFSETS}


def settings_and_access(brokers: Brokers) -> dict:
    """Returns what must be equal after any migration, also after one that changes the offsets."""
    brokers.forget()
    client = brokers.any()
    found = {"settings of workers": admin.own_settings(client, admin.GROUP, "workers")}
    for topic in TOPICS:
        found["settings of " + topic] = admin.own_settings(client, admin.TOPIC, topic)
        resource = {"resourceType": admin.TOPIC, "resourceName": topic, "configurationKeys": list(EFFECTIVE_SETTINGS)}
        (result,) = ask(client, "DescribeConfigs", 4, {"resources": [resource]})["results"]
        found["effective settings of " + topic] = {one["name"]: one["value"] for one in result["configs"]}
    resources = ask(client, "DescribeAcls", 3, acl_filter(None))["resources"]
    found["ACLs"] = sorted((one["resourceType"], one["resourceName"], one["patternType"], *acl.values()) for one in resources for acl in one["acls"])
    found["quotas"] = ask(client, "DescribeClientQuotas", 1, {"components": [], "strict": False})["entries"]
    found["users"] = [one["user"] for one in ask(client, "DescribeUserScramCredentials", 0, {"users": None})["results"]]
    return found


def assert_equal(found: dict, wanted: dict) -> None:
    different = [key for key in wanted if found[key] != wanted[key]]
    assert not different, "\n".join("%s: %.400s, and not %.400s" % (key, found[key], wanted[key]) for key in different)


def check_alice(brokers: Brokers) -> None:
    """Every broker accepts her password, and enforces her ACLs."""
    for node in brokers.nodes.values():
        with contextlib.closing(Client(node.sasl_port)) as client:
            ask(client, "SaslHandshake", 1, {"mechanism": "SCRAM-SHA-512"})
            assert scram(lambda token, client=client: ask(client, "SaslAuthenticate", 1, {"authBytes": token})["authBytes"],
                         "SCRAM-SHA-512", "alice", PASSWORD)
            assert transactions.fetch(client, "history", FIRST_OFFSET)["errorCode"] != TOPIC_AUTHORIZATION_FAILED
            assert transactions.fetch(client, "audit")["errorCode"] == TOPIC_AUTHORIZATION_FAILED
            assert client.produce("history", batch([b"forbidden"]))[0] == TOPIC_AUTHORIZATION_FAILED


class Queue:
    """A topic, the share group that reads it, and the topic for its dead letters."""

    def __init__(self, brokers: Brokers, topic: str, group: str, dead_topic: str, replicas: int) -> None:
        self.topic, self.group, self.dead_topic, self.dead_letters = topic, group, dead_topic, []
        brokers.create_topic(topic, 1, replicas)
        brokers.create_topic(dead_topic, 1, replicas, {"errors.deadletterqueue.group.enable": "true"})
        settings = {"share.auto.offset.reset": "earliest", "errors.deadletterqueue.topic.name": dead_topic,
                    "errors.deadletterqueue.copy.record.enable": "true"}
        eventually(lambda: admin.alter(brokers.any(), admin.GROUP, group, settings)[0] == 0, what="the settings of " + group)

    def reject_one(self, brokers: Brokers) -> None:
        """The group gets a new record and no finished one. The rejected record becomes a dead letter."""
        value = "job %d" % len(self.dead_letters)
        brokers.write(self.topic, batch([value.encode()]))
        got = brokers.cli("consume", "--share", self.group, self.topic, "--ack", "reject", "-c", "1")
        assert got == value + "\n", (got, value)
        self.dead_letters.append(value.encode())
        brokers.await_values(self.dead_topic, self.dead_letters)
        eventually(lambda: self.lag(brokers) == 0, 30, "the stored progress of " + self.group)

    def lag(self, brokers: Brokers) -> int:
        wanted = {"groups": [{"groupId": self.group, "topics": [{"topicName": self.topic, "partitions": [0]}]}]}
        response = brokers.ask_coordinator(self.group, GROUP, "DescribeShareGroupOffsets", 1, wanted, lambda found: found["groups"][0]["errorCode"])
        return response["groups"][0]["topics"][0]["partitions"][0]["lag"]


class Seed:
    """Fills the cluster. `payments` has the values that a read_committed consumer of that topic must get now."""

    def __init__(self, brokers: Brokers, replicas: int = 1) -> None:
        self.brokers, self.payments, self.held_back = brokers, [], []
        self.fill_topics(replicas)
        self.grant_access()
        for group, offset in GROUP_OFFSETS.items():
            request = commit_request(group, {("history", 0): offset}) | {"generationIdOrMemberEpoch": -1}
            brokers.ask_coordinator(group, GROUP, "OffsetCommit", 8, request, lambda found: found["topics"][0]["partitions"][0]["errorCode"])
        self.queues = [Queue(brokers, "jobs", "workers", "dlq.jobs", replicas)]
        self.queues[0].reject_one(brokers)
        self.producer = Producer(brokers, "checkout", timeout_ms=900000)
        self.write_transactions()
        self.settings = settings_and_access(brokers)
        assert len(self.settings["ACLs"]) == len(ACLS) and self.settings["quotas"] and self.settings["users"], self.settings
        self.records = all_records(brokers)
        assert [record.offset for record in self.records["history", 0]] == list(range(FIRST_OFFSET, END_OFFSET))

    def fill_topics(self, replicas: int) -> None:
        brokers = self.brokers
        for topic, settings in (("history", {}), ("audit", {"message.timestamp.type": "LogAppendTime"}), ("payments", {}),
                                ("profiles.replica", {"cleanup.policy": "compact"})):
            brokers.create_topic(topic, TOPICS[topic], replicas, settings)
        for first in range(0, END_OFFSET, 100):
            brokers.write("history", batch([b"%d" % offset for offset in range(first, first + 100)], ageing.days_ago(30)))
        assert brokers.to(brokers.leader("history", 0)).delete_records("history", FIRST_OFFSET) == (0, FIRST_OFFSET)
        assert admin.alter(brokers.any(), admin.TOPIC, "history", {"message.timestamp.before.max.ms": ageing.DAY_MS})[0] == 0
        brokers.write("audit", batch([b"login", b"logout"]))
        for index in range(TOPICS["profiles.replica"]):
            brokers.write("profiles.replica", batch_of([Sent(b"name", {"source": b"web"}, b"user %d" % index), Sent(None, {}, b"deleted")]), index)

    def grant_access(self) -> None:
        results = self.brokers.ask_any("CreateAcls", 3, {"creations": ACLS})["results"]
        assert not any(one["errorCode"] for one in results), results
        self.brokers.cli("users", "add", "alice", stdin=PASSWORD + "\n")
        self.brokers.cli("quotas", "set", "-u", "alice", "producer_byte_rate=1048576")

    def write_transactions(self) -> None:
        """Commits one transaction, aborts one, and leaves one open."""
        committed, still_open, behind = (b"%s %d" % (word, len(self.payments)) for word in (b"committed", b"open", b"behind"))
        for value, commit in (committed, True), (b"aborted", False):
            self.producer.send("payments", 0, [value])
            self.producer.end(commit)
        self.producer.send("payments", 0, [still_open])
        self.brokers.write("payments", batch([behind]))
        self.payments.append(committed)
        self.held_back = [still_open, behind]
        self.brokers.await_values("payments", self.payments)

    def end_open_transaction(self, commit: bool) -> None:
        self.producer.end(commit)
        self.payments += self.held_back[0 if commit else 1:]
        self.held_back = []
        self.brokers.await_values("payments", self.payments)

    def check_and_go_on(self, commit: bool) -> None:
        """Checks that a migration with equal offsets has kept everything. Then the applications go on, and leave another transaction open."""
        self.brokers.forget()
        self.brokers.let_retention_run()
        self.brokers.await_values("payments", self.payments)
        assert_equal(all_records(self.brokers), self.records)
        assert_equal(settings_and_access(self.brokers), self.settings)
        assert_equal(group_offsets(self.brokers), GROUP_OFFSETS)
        check_alice(self.brokers)
        self.end_open_transaction(commit)
        self.write_transactions()
        for queue in self.queues:
            queue.reject_one(self.brokers)
        self.records = all_records(self.brokers)

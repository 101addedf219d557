"""A broker whose log is not read serves on, counts the lines that it drops, and makes no change that it cannot record."""
import os
import re
import resource
import signal
import subprocess
import threading

from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for

BROKER_NOT_AVAILABLE = 8
LONG = "x" * 240


class PipedBroker(Broker):
    """Its log goes through a pipe, which a thread copies to the usual file while `is_read` is set."""

    def launch(self, port=0):
        self.is_read = threading.Event()
        self.is_read.set()
        out = open(self.log, "ab", buffering=0)
        self.process = subprocess.Popen(self.command(port), stderr=subprocess.PIPE, bufsize=0)
        self.reader = threading.Thread(target=self.copy_log, args=[out], daemon=True)
        self.reader.start()
        return self

    def copy_log(self, out):
        while self.is_read.wait() and (part := self.process.stderr.read(4096)):
            out.write(part)


def refusal(broker, *words):
    try:
        raise AssertionError(broker.cli(*words))
    except subprocess.CalledProcessError as error:
        return error.stderr


def checks(broker):
    return {one["check"] for one in broker.get("/overview")["health"]}


def set_quotas_until_refused(client):
    """Returns the users whose quotas the broker has acknowledged. They are more than the burst that one line may have."""
    users = []
    for first in range(0, 100000, 1000):
        names = ["%06d%s" % (number, LONG) for number in range(first, first + 1000)]
        entries = [{"entity": [{"entityType": "user", "entityName": name}], "ops": [{"key": "producer_byte_rate", "value": 1e6}]} for name in names]
        results = ask(client, "AlterClientQuotas", 1, {"entries": entries})["entries"]
        if results[0]["errorCode"] != 0:
            assert results[0]["errorCode"] == BROKER_NOT_AVAILABLE and "its log is not being read" in results[0]["errorMessage"], results[0]
            return users
        users += names
    raise AssertionError("the broker refused no change")


def recorded_users(broker):
    return re.findall(r" quota\.set .* entity=\"user=(\d+x+)", broker.text())


def clients_are_served_and_every_change_is_recorded():
    broker = PipedBroker("stalled", ["group.initial.rebalance.delay.ms=0"], http=True).start()
    client = broker.client()
    assert client.create_topic("sales")[0] == 0 and "log_blocked" not in checks(broker)
    broker.is_read.clear()
    users = set_quotas_until_refused(client)
    wait_for(lambda: "log_blocked" in checks(broker), "the warning")

    assert client.produce("sales", batch([b"one"]))[0] == 0
    assert broker.cli("consume", "sales", "-G", "billing", "-c", "1") == "one\n"
    for words in (["topics", "create", "new"], ["topics", "delete", "sales"], ["configs", "set", "-t", "sales", "segment.ms=60000"]):
        assert "its log is not being read" in refusal(broker, *words), words
    records = ask(client, "DeleteRecords", 1, {"topics": [{"name": "sales", "partitions": [{"partitionIndex": 0, "offset": 1}]}]})
    assert records["topics"][0]["partitions"][0]["errorCode"] == BROKER_NOT_AVAILABLE, records
    assert ask(client, "DeleteGroups", 1, {"groupsNames": ["billing"]})["results"][0]["errorCode"] == BROKER_NOT_AVAILABLE
    offsets = ask(client, "OffsetDelete", 0, {"groupId": "billing", "topics": [{"name": "sales", "partitions": [{"partitionIndex": 0}]}]})
    assert offsets["errorCode"] == BROKER_NOT_AVAILABLE, offsets
    assert ask(client, "Metadata", 1, {"topics": [{"name": "used"}]})["topics"][0]["errorCode"] == 3

    broker.is_read.set()
    assert int(broker.logged_lines(" daemon.log.dropped ")[0].split("lines=")[1]) > 0
    assert recorded_users(broker) == users and len(users) > 10000
    wait_for(lambda: "log_blocked" not in checks(broker), "the end of the warning")
    assert broker.cli("topics", "list", "-q").split() == ["__consumer_offsets", "sales"] and client.create_topic("new")[0] == 0
    broker.stop()


def a_stop_waits_only_for_audit_lines():
    for has_change in (True, False):
        broker = PipedBroker("stop-%s" % has_change).start()
        broker.is_read.clear()
        pipe = os.open("/proc/%d/fd/2" % broker.process.pid, os.O_WRONLY | os.O_NONBLOCK)
        client = broker.client()
        os.write(pipe, b"\n" * 65536)  # the reader may still take one part
        for _ in range(8192):
            try:
                os.write(pipe, b"\n")
            except BlockingIOError:
                continue
        os.close(pipe)
        if has_change:
            topics = [{"name": "%s%d" % (LONG, number), "numPartitions": 1, "replicationFactor": 1} for number in range(30)]
            ask(client, "CreateTopics", 7, {"topics": topics})
            broker.process.send_signal(signal.SIGTERM)
            wait_for(lambda: set(broker.thread_names().values()) == {"penstockd", "logger"}, "the end of the other threads")
            try:
                raise AssertionError("the broker ended with %d before its log was read" % broker.process.wait(1.5))
            except subprocess.TimeoutExpired:
                broker.is_read.set()
        broker.stop()
        broker.is_read.set()
        broker.reader.join()
        assert broker.text().count(" topic.created ") == 30 * has_change


def lines_wait_while_their_file_cannot_grow():
    broker = Broker("limited", wrapper=["sh", "-c", 'trap "" XFSZ && exec "$@"', "-"])
    with open(broker.log, "wb") as log:
        log.truncate(1 << 31)  # beyond the broker's other files
    broker.text = lambda offset=0, text=broker.text: text(max(offset, 1 << 31))
    client = broker.start().client()
    limit = lambda size: resource.prlimit(broker.process.pid, resource.RLIMIT_FSIZE, (size, resource.RLIM_INFINITY))
    limit(os.path.getsize(broker.log) + 20)
    assert client.create_topic("first")[0] == 0 and not broker.has_logged("topic.created")
    limit(resource.RLIM_INFINITY)
    assert re.match(r'\S+Z INFO  topic.created .* topic="first"', broker.logged_lines(" topic.created ")[0])
    limit(os.path.getsize(broker.log))
    assert client.create_topic("second")[0] == 0
    broker.process.send_signal(signal.SIGTERM)
    assert broker.process.wait(broker.patience) == 1


run(clients_are_served_and_every_change_is_recorded, a_stop_waits_only_for_audit_lines, lines_wait_while_their_file_cannot_grow)

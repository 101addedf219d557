"""A worker of the queue over HTTP."""
import base64
import http.client
import json
import ssl
from dataclasses import dataclass
from typing import Any

from tests.harness.admin import GROUP, alter, create
from tests.harness.batches import batch
from tests.harness.penstock import Broker, wait_for

Job = dict[str, Any]
Answer = tuple[int, dict[str, Any]]


def counts(jobs: list[Job]) -> list[tuple[int, int]]:
    """Returns the offsets and delivery counts."""
    return [(job["offset"], job["delivery_count"]) for job in jobs]


def content(part: dict[str, Any] | None) -> bytes | None:
    """Returns the bytes of a job's key, value or header."""
    if part is None:
        return None
    return part["text"].encode() if "text" in part else base64.b64decode(part["base64"])


def answer_of(connection: http.client.HTTPConnection) -> Answer:
    try:
        response = connection.getresponse()
        return response.status, json.load(response)
    finally:
        connection.close()


def await_waiting(broker: Broker, count: int, context: ssl.SSLContext | None = None) -> None:
    line = b"\npenstock_http_waiting_receives %d\n" % count
    wait_for(lambda: line in broker.send("/metrics", login=broker.login, context=context).read(), "%d waiting receives" % count, 50)


@dataclass
class HttpWorker:
    ROOT = "groups"
    broker: Broker
    group: str
    topic: str
    login: str | None = None
    timeout: float = 120
    context: ssl.SSLContext | None = None  # for HTTPS
    more_headers: tuple[tuple[str, str], ...] = ()
    address: str | None = None  # the client's own

    def source(self) -> dict[str, str]:
        return {"topic": self.topic}

    def begin(self, action: str, **body: Any) -> http.client.HTTPConnection:
        """Sends a request, whose response answer_of reads."""
        headers = {"Content-Type": "application/json", **dict(self.more_headers)}
        if login := self.login or self.broker.login:
            headers["Authorization"] = "Basic " + base64.b64encode(login.encode()).decode()
        if self.context is None:
            connection = http.client.HTTPConnection("127.0.0.1", self.broker.http_port, timeout=self.timeout)
        else:
            connection = http.client.HTTPSConnection("127.0.0.1", self.broker.http_port, timeout=self.timeout, context=self.context)
        connection.source_address = (self.address, 0) if self.address else None
        connection.request("POST", "/api/v1/%s/%s/%s" % (self.ROOT, self.group, action), json.dumps(body), headers)
        return connection

    def begin_waiting(self, limit: int = 1) -> http.client.HTTPConnection:
        return self.begin("receive", **self.source(), limit=limit, wait_ms=60000)

    def try_receive(self, limit: int = 100, wait_ms: int = 0) -> Answer:
        return answer_of(self.begin("receive", **self.source(), limit=limit, wait_ms=wait_ms))

    def receive(self, limit: int = 100, wait_ms: int = 0) -> list[Job]:
        status, found = self.try_receive(limit, wait_ms)
        assert status == 200 and not found["unreadable"] and len(found["jobs"]) <= limit, found
        return found["jobs"]

    def take(self, count: int) -> list[Job]:
        """Receives until it has so many jobs."""
        jobs: list[Job] = []
        wait_for(lambda: jobs.extend(self.receive(min(count - len(jobs), 100), 60000)) or len(jobs) == count, "%d jobs" % count, 60)
        return jobs

    def send(self, action: str, jobs: list[Job], **more: Any) -> Answer:
        return answer_of(self.begin(action, receipts=[job["receipt"] for job in jobs], **more))

    def settle(self, action: str, jobs: list[Job], **more: Any) -> None:
        status, found = self.send(action, jobs, **more)
        assert status == 200 and found["succeeded"] == len(jobs), found

    def join(self) -> "HttpWorker":
        """Waits until the group, which must have no jobs, can read all partitions."""
        wait_for(lambda: self.try_receive()[1].get("jobs") == [], "the group " + self.group, 120)
        return self

    def add(self, data: int | bytes, partition: int = 0) -> None:
        """Produces a batch, or so many records, on a single node."""
        client = self.broker.client()
        assert client.produce(self.topic, batch([b"v"] * data) if isinstance(data, int) else data, partition)[0] == 0
        client.close()


def new_queue(broker: Broker, name: str, settings: dict[str, str] | None = None, partitions: int = 1, login: str | None = None,
              topic_settings: dict[str, str] | None = None) -> HttpWorker:
    """Creates a topic and a group of the same name on a single node."""
    client = broker.client()
    create(client, name, topic_settings, partitions)
    result = alter(client, GROUP, name, {"share.auto.offset.reset": "earliest", **(settings or {})})
    assert result[0] == 0, result
    return HttpWorker(broker, name, name, login).join()

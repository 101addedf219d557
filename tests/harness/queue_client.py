"""A user of the routes below /queues."""
from typing import Any

from tests.harness.admin import GROUP, alter
from tests.harness.http_workers import Answer, HttpWorker, answer_of
from tests.harness.messages import ask
from tests.harness.penstock import Broker, wait_for
from tests.harness.share_client import topic_id


class QueueClient(HttpWorker):
    ROOT = "queues"

    def source(self) -> dict[str, str]:
        return {}

    def try_put(self, *jobs: dict[str, Any]) -> Answer:
        return answer_of(self.begin("jobs", jobs=jobs))

    def put(self, *jobs: dict[str, Any]) -> None:
        assert (answer := self.try_put(*jobs)) == (200, {"succeeded": len(jobs), "failed": []}), answer

    def finish(self, count: int) -> list[str]:
        """Accepts so many jobs, and returns their bodies."""
        bodies: list[str] = []

        def is_finished() -> bool:
            self.settle("accept", jobs := self.receive(wait_ms=1000))
            bodies.extend(job["body"] for job in jobs)
            return len(bodies) >= count

        wait_for(is_finished, "%d jobs" % count, 120)
        return bodies


def create_queue(broker: Broker, name: str, login: str | None = None, **rules: Any) -> QueueClient:
    assert (answer := broker.ask("PUT", "/queues/" + name, rules))[0] == 201, answer
    return QueueClient(broker, name, name, login)


def tear_off(broker: Broker, topic: str) -> None:
    """Deletes one topic of a ready queue, as a request straight to a controller or an earlier release can."""
    client, queue = broker.client(), topic.rpartition(".")[0]
    request = {"topics": [{"name": None, "topicId": topic_id(client, topic)}], "timeoutMs": 30000}
    assert alter(client, GROUP, queue, {"penstock.queue.state": "incomplete"})[0] == 0
    assert ask(client, "DeleteTopics", 6, request)["responses"][0]["errorCode"] == 0
    assert alter(client, GROUP, queue, {"penstock.queue.state": "ready"})[0] == 0

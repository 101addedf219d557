"""A group's HTTP workers (broker/docs/develop/queues.md). The model of their queues is that of any share group."""
from tests.harness.http_workers import HttpWorker, Job
from tests.histories.model.logs import require
from tests.histories.model.observing import hit_of
from tests.histories.model.queues import KINDS, WEEK_MS, Queue


class Receipts:
    """Remembers every delivery, across restarts and deletions of the topic."""

    def __init__(self, worker: HttpWorker) -> None:
        self.worker = worker
        self.latest: dict[tuple[Queue, int], Job] = {}  # by queue and offset
        self.given: list[Job] = []

    def receive(self, queues: list[Queue]) -> bool:
        """Returns whether the broker has locked anything."""
        status, found = self.worker.try_receive(7, 200 if any(queue.awaited() for queue in queues) else 0)
        if status == 503:
            return False
        require(status == 200 and not found["unreadable"] and len(found["jobs"]) <= 7, "a receive fails", found)
        for job in found["jobs"]:
            queue = next(queue for queue in queues if queue.source.index == job["partition"])
            queue.receive(hit_of(job)[1]._replace(producer=job.get("producer_id", -1)), job["delivery_count"])
            self.latest[queue, job["offset"]] = job
            self.given.append(job)
        return found["lock_ms"] is not None

    def require_stale_refused(self, queues: list[Queue]) -> None:
        held = [self.latest[queue, offset] for queue in queues for offset in queue.held]
        answer = self.worker.send("reject", [job for job in self.given if job not in held][-100:])
        require(answer[1].get("succeeded") == 0, "a stale receipt succeeds", answer)

    def send(self, queue: Queue, offset: int, action: str, **more: object) -> None:
        answer = self.worker.send(action, [self.latest[queue, offset]], **more)
        require(answer[0] == 200, "a valid receipt fails", action, queue.source, offset, answer)

    def acknowledge(self, queue: Queue, offset: int, action: str) -> None:
        """The offset and the delivery count choose among the forms of an action."""
        form, reason = (offset + queue.counts[offset]) % 5, "attempt %d of %d" % (queue.counts[offset], offset)
        if action == "keep":
            self.send(queue, offset, "extend", lock_ms=WEEK_MS)
        elif action == "release" and form == 0:
            self.send(queue, offset, action, count_attempt=False)
            queue.hand_back(offset)
        elif action == "accept" or form == 1:
            self.send(queue, offset, action)
            queue.acknowledge(offset, KINDS[action])
        else:
            delay = {"delay_ms": (0, WEEK_MS)[form - 3]} if action == "release" and form > 2 else {}
            self.send(queue, offset, action, reason=reason, **delay)
            queue.acknowledge(offset, KINDS[action], reason.encode(), **delay)

    def extend_all(self, queues: list[Queue]) -> None:
        """Otherwise it is a matter of timing whether a young lock outlasts a crash."""
        for queue in queues:
            for offset in queue.held:
                self.send(queue, offset, "extend")

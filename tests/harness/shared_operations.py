"""Cases for redrives, discards, transactions and health. Each runs through the command and the JSON API of any node."""
import itertools
import json
import os
import subprocess
from collections.abc import Callable

from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, wait_for
from tests.harness.transactions import Producer, patient

numbers = itertools.count()


def run_command(node: Broker, *arguments: str) -> subprocess.CompletedProcess:
    return subprocess.run([os.path.join(BUILD, "penstock"), *arguments, "-b", "127.0.0.1:%d" % node.port], text=True, capture_output=True, timeout=120)


def command(node: Broker, *arguments: str) -> list[dict]:
    done = run_command(node, *arguments, "-J")
    assert done.returncode == 0, done
    return [json.loads(line) for line in done.stdout.splitlines()]


def post(node: Broker, path: str, body: dict) -> dict:
    status, found = node.ask("POST", path, body)
    assert status == 200, (path, status, found)
    return found


class Queue:
    """A queue with three partitions, whose worker rejects every job."""

    def __init__(self, node: Broker, name: str = "") -> None:
        self.node, self.name = node, name or "failing%d" % next(numbers)
        self.path = "/queues/" + self.name
        node.cli("queues", "create", self.name, "-p", "3")

    def dead(self) -> list[str]:
        status, found = self.node.ask("GET", self.path + "/dead-letters")
        return sorted(one["body"] for one in found["dead_letters"]) if status == 200 else []

    def reject_waiting(self, wait_ms: int) -> list[str]:
        jobs = post(self.node, self.path + "/receive", {"limit": 100, "wait_ms": wait_ms})["jobs"]
        if jobs:
            assert post(self.node, self.path + "/reject", {"receipts": [job["receipt"] for job in jobs]})["failed"] == []
        return [job["body"] for job in jobs]

    def reject(self, count: int) -> list[str]:
        seen: list[str] = []
        wait_for(lambda: seen.extend(self.reject_waiting(500)) or len(seen) >= count, "%d jobs" % count, 120)
        return sorted(seen)

    def fail(self, *bodies: str) -> None:
        """Makes a dead letter of each body, in all partitions."""
        before = len(self.dead())
        for partition in range(3):
            self.node.cli("produce", "-t", self.name, "-p", str(partition), stdin="".join(body + "\n" for body in bodies[partition::3]))
        self.reject(len(bodies))
        self.await_dead(before + len(bodies))

    def await_dead(self, count: int) -> None:
        wait_for(lambda: len(self.dead()) == count, "%d dead letters" % count, 120)


def redrive_by_command(queue: Queue, between: Callable[[], None]) -> int:
    """The command makes its plan before it sends the first job, and is slow enough for that job to fail again."""
    with subprocess.Popen([os.path.join(BUILD, "penstock"), "queues", "redrive", queue.name, "--rate", "4", "-J", "-b", "127.0.0.1:%d" % queue.node.port],
                          stdout=subprocess.PIPE, text=True) as process:
        while process.poll() is None:
            between()
        return json.loads(process.communicate()[0])["sent"]


def redrive_by_api(queue: Queue, between: Callable[[], None]) -> int:
    plan, sent = post(queue.node, queue.path + "/redrive", {"dry_run": True})["plan"], 0
    for _ in range(10):
        result = post(queue.node, queue.path + "/redrive", {"plan": plan, "count": 2})
        sent += result["sent"]
        if not result["more"]:
            return sent
        between()
        plan = result["plan"]
    raise AssertionError("the redrive does not end")


def jobs_that_fail_again_are_sent_back_once(node: Broker) -> None:
    bodies = ["j%d" % i for i in range(6)]
    queue = Queue(node)
    queue.fail(*bodies)
    seen: list[str] = []

    def fail_again() -> None:
        if len(seen) < len(bodies):
            seen.extend(queue.reject(1))

    for redrive in redrive_by_command, redrive_by_api:
        seen.clear()
        assert redrive(queue, fail_again) == len(bodies)
        assert sorted(seen + queue.reject(len(bodies) - len(seen))) == bodies, redrive.__name__
        queue.await_dead(len(bodies))


def a_plan_covers_only_what_it_has_counted(node: Broker) -> None:
    queue = Queue(node)
    empty = post(node, queue.path + "/redrive", {"dry_run": True})
    queue.fail("a", "b", "c")
    assert post(node, queue.path + "/redrive", {"plan": empty["plan"]})["sent"] == empty["sent"] == 0

    two = post(node, queue.path + "/redrive", {"dry_run": True, "count": 2})
    three = post(node, queue.path + "/discard", {"dry_run": True, "all": True})
    assert (two["sent"], three["discarded"]) == (2, 3) and command(node, "queues", "discard", queue.name, "--all", "--dry-run")[-1]["jobs"] == 3
    queue.fail("d", "e", "f")
    assert [post(node, queue.path + "/redrive", {"plan": two["plan"]})["sent"] for _ in range(2)] == [2, 0]
    assert post(node, queue.path + "/discard", {"all": True, "plan": three["plan"]}) == {"discarded": 1, "more": False}
    assert queue.dead() == ["d", "e", "f"]
    assert [command(node, "queues", "discard", queue.name, "--all")[0]["discarded"] for _ in range(2)] == [3, 0]


def a_plan_is_refused_after_a_reset_or_a_new_queue(node: Broker) -> None:
    def assert_refused(expected: list[str]) -> None:
        for verb, body in ("redrive", {}), ("discard", {"all": True}):
            status, problem = node.ask("POST", "%s/%s" % (queue.path, verb), {**body, "plan": plan})
            assert (status, problem["field"]) == (409, "plan") and queue.dead() == expected

    queue = Queue(node)
    queue.fail("a", "b", "c")
    post(node, queue.path + "/discard", {"all": True})
    queue.fail("d")
    plan = post(node, queue.path + "/redrive", {"dry_run": True})["plan"]
    node.cli("groups", "reset-offsets", "penstock-redrive:%s.dead:%s" % (queue.name, queue.name), "-t", queue.name + ".dead", "--to-earliest", "--execute")
    assert_refused(["a", "b", "c", "d"])

    plan = post(node, queue.path + "/redrive", {"dry_run": True})["plan"]
    assert node.ask("DELETE", queue.path)[0] == 204
    wait_for(lambda: node.ask("GET", queue.path)[0] == 404, "the deletion", 60)
    assert node.ask("PUT", queue.path + "?must_exist=true", {"max_attempts": 2})[0] == 404 and node.ask("GET", queue.path)[0] == 404
    queue = Queue(node, queue.name)
    queue.fail("w", "x", "y", "z")
    assert_refused(["w", "x", "y", "z"])
    for bad in None, {}, "x", {**plan, "topic_id": "x"}, {**plan, "partitions": [{"end": -1, "progress": 0}]}, {**plan, "partitions": [{}]}:
        assert node.ask("POST", queue.path + "/redrive", {"plan": bad})[0] == 400, bad


def begin_transaction(nodes: list[Broker], txn_id: str, topic: str) -> Producer:
    """The topic has one partition. The result's client is that of the coordinator."""
    def node_with(node_id: int) -> Broker | None:
        return next((one for one in nodes if one.get("/overview")["node_id"] == node_id), None)

    request = {"keyType": 1, "coordinatorKeys": [txn_id]}
    home = wait_for(lambda: node_with(ask(nodes[0].client(), "FindCoordinator", 4, request)["coordinators"][0]["nodeId"]), "a coordinator", 120)
    producer = Producer(home.client(), txn_id, timeout_ms=600000)
    coordinator, producer.client = producer.client, node_with(nodes[0].get("/topics/%s/partitions" % topic)["partitions"][0]["leader"]).client()
    assert patient(lambda: producer.send(topic, [b"pending"]), "a write")[0] == 0
    producer.client = coordinator
    return producer


def transactions_are_listed_and_aborted(nodes: list[Broker]) -> None:
    aborts = {"by-command": lambda node, name: command(node, "transactions", "abort", name, "--execute")[-1]["outcome"],
              "by-api": lambda node, name: {204: "fenced", 409: "unchanged"}[node.ask("DELETE", "/transactions/" + name)[0]]}
    nodes[0].cli("topics", "create", "payments", "-p", "1")
    producers = {name: begin_transaction(nodes, name, "payments") for name in aborts}
    for node in nodes:
        wait_for(lambda node=node: node.get("/transactions")["complete"], "the coordinators", 120)
        listed = sorted((one["id"], one["state"], one["producer_id"]) for one in node.get("/transactions?find=PAYM")["transactions"])
        assert listed == [(one["transactional_id"], one["state"], one["producer_id"]) for one in command(node, "transactions", "list")]
        assert [name for name, _, _ in listed] == sorted(aborts) and node.get("/transactions?find=other")["total"] == 0
    for index, (name, abort) in enumerate(aborts.items()):
        node = nodes[index - 1]
        assert abort(node, name) == "fenced"
        assert command(node, "transactions", "describe", name)[0]["state"] == "CompleteAbort" and producers[name].end() != 0
        producer = begin_transaction(nodes, name, "payments")
        assert producer.end() == 0
        assert abort(node, name) == "unchanged"
        assert command(node, "transactions", "describe", name)[0]["producer_epoch"] == producer.epoch


def problems_of_status(node: Broker) -> list[str]:
    return [line for line in run_command(node, "cluster", "status").stdout.splitlines() if line.startswith(("problem: ", "warning: "))]


def problems_of_overview(node: Broker) -> list[str]:
    return ["%s: %s" % ("problem" if one["level"] == "bad" else "warning", one["text"]) for one in node.get("/overview")["health"] if one["check"]]


def await_agreement(nodes: list[Broker], *expected: str) -> None:
    """Waits until each node's overview has the problems of the status, among them the expected ones."""
    for node in nodes:
        def agrees(node: Broker = node) -> bool:
            found = problems_of_overview(node)
            return all(any(text in line for line in found) for text in expected) and found == problems_of_status(node)

        try:
            wait_for(agrees, "the overview to agree with the status", 90)
        except AssertionError as error:
            raise AssertionError(problems_of_overview(node), problems_of_status(node)) from error

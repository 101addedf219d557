"""A job's state claims nothing that an interrupted redrive leaves open."""
import subprocess

from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.queue_client import create_queue
from tests.harness.redriving import OFFSET_COMMIT, OFFSET_FETCH, PRODUCE, HoldingProxy
from tests.harness.relaying import RelayBroker

SMALL = [topic + ".num.partitions=1" for topic in ("offsets.topic", "share.coordinator.state.topic")]


def states_around_a_kill(name: str, api_key: int, number: int) -> list[list[str]]:
    def states() -> list[str]:
        return [job["state"] for job in broker.get("/queues/%s/jobs?id=x" % name)["jobs"]]

    queue = create_queue(broker, name, partitions=1)
    queue.put({"body": "v", "id": "x"})
    queue.settle("reject", queue.take(1))
    wait_for(lambda: broker.get("/queues/%s/dead-letters" % name)["dead_letters"], "the dead letter", 60)
    proxy.api_key, proxy.left = api_key, number
    with subprocess.Popen([BUILD + "/penstock", "queues", "redrive", name, "-b", "127.0.0.1:%d" % proxy.port]) as process:
        try:
            proxy.held.get(timeout=120)
        finally:
            process.kill()
    interrupted = states()
    broker.cli("queues", "redrive", name)
    return [interrupted, states()]


def a_killed_redrive_leaves_the_dead_letter_in_doubt() -> None:
    done = ["waiting", "redriven_or_discarded"]
    assert states_around_a_kill("unsent", PRODUCE, 1) == [["unknown"], done]
    assert states_around_a_kill("sent", OFFSET_COMMIT, 2) == [["waiting", "unknown"], done]


def requests_of(api_key: int, *words: str) -> int:
    proxy.api_key, proxy.left = api_key, 0  # only counts
    broker.cli("queues", *words)
    return -proxy.left


def the_dead_letters_of_a_partition_share_their_requests() -> None:
    queue = create_queue(broker, "many", partitions=1)
    for _ in range(5):
        queue.put({"body": "v", "id": "x"})
        queue.settle("reject", queue.take(1))
    wait_for(lambda: len(broker.get("/queues/many/dead-letters")["dead_letters"]) == 5, "the dead letters", 60)
    assert requests_of(OFFSET_COMMIT, "discard", "many", "0:0", "0:2", "0:4") == 1
    assert requests_of(OFFSET_FETCH, "show", "many", "x") == 1
    assert [job["state"] for job in broker.get("/queues/many/jobs?id=x")["jobs"]].count("dead") == 2


proxy = HoldingProxy()
broker = RelayBroker("data", [*SMALL, "advertised.listeners=PLAINTEXT://127.0.0.1:%d" % proxy.port]).start()
proxy.target = broker.port
run(a_killed_redrive_leaves_the_dead_letter_in_doubt, the_dead_letters_of_a_partition_share_their_requests)
broker.stop()

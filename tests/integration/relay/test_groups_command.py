"""What `penstock groups describe --waiting` shows of delay topics. tests/cluster/scenarios/test_relay.py runs check_figures in a cluster."""
import json
import os
import re
import subprocess
from collections.abc import Callable, Iterable

from tests.harness.admin import create
from tests.harness.batches import Sent
from tests.harness.client import Client
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.permissions import ADMINISTRATOR, CALLER, SETTINGS, creation
from tests.harness.relaying import HOUR, RelayBroker, at, now_ms, send

TOPIC_DENIED = 29


def groups(port: int, *words: str) -> str:
    result = subprocess.run([os.path.join(BUILD, "penstock"), "groups", *words, "-b", "127.0.0.1:%d" % port], capture_output=True, text=True,
                            timeout=120)
    assert result.returncode == 0, result
    return result.stdout


def await_delivery(port: int, fits: Callable[[dict], bool]) -> dict:
    def matches() -> dict | None:
        found = json.loads(groups(port, "describe", "watchers", "--waiting", "-J").splitlines()[0])["deliveries"]
        return found[0] if len(found) == 1 and fits(found[0]) else None
    return wait_for(matches, "the figures of the delay topic", 120)


def check_figures(ports: Iterable[int], send_to: Callable[[int, list[Sent]], object]) -> None:
    """The topic "shown.later" has three partitions, and delivers to "shown"."""
    ports = list(ports)
    groups(ports[0], "reset-offsets", "watchers", "-t", "shown", "--to-earliest", "--execute")
    for partition in range(3):
        send_to(partition, [at(b"waits", now_ms() + 1000 * HOUR)] * (1 << partition))
    assert await_delivery(ports[0], lambda one: one["waiting"] == 7) == {
        "topic": "shown.later", "waiting": 7, "lateness_ms": None, "overdue_ms": 0, "problem": None}
    for partition, hours in enumerate((1, 5, 3)):
        send_to(partition, [at(b"late", now_ms() - hours * HOUR)])
    for port in ports:
        await_delivery(port, lambda one: one["waiting"] == 7 and (one["lateness_ms"] or 0) // HOUR == 5)
        wait_for(lambda port=port: re.search(r"^delay topic shown.later delivers to shown: 7 waiting, lateness 18\d{6} ms$",
                                             groups(port, "describe", "watchers", "--waiting"), re.M), "the text", 120)


def the_figures_cover_all_partitions() -> None:
    create(client, "shown", partitions=3)
    create(client, "shown.later", {"penstock.deliver.to": "shown"}, 3)
    check_figures([broker.port], lambda partition, records: send(client, "shown.later", records, partition))


def a_delivery_that_has_stopped_says_why() -> None:
    broker.fail("pwritev", "/shown-0/*.log", "ENOSPC")
    send(client, "shown.later", [at(b"sent", 0)])
    await_delivery(broker.port, lambda one: one["waiting"] == 8 and "disk" in (one["problem"] or "") and one["overdue_ms"] > HOUR)
    assert re.search(r"8 waiting, .*overdue by \d+ ms; the target's disk is full", groups(broker.port, "describe", "watchers", "--waiting"))
    broker.work()


def the_figures_need_describe_on_the_waiting_topic() -> None:
    def ask_as_caller() -> tuple[int, int]:
        found = ask(Client(broker.port, 120, CALLER), "ListOffsets", 7, {"replicaId": -1, "wantsDelivery": True, "topics": [
            {"name": "shown.later", "partitions": [{"partitionIndex": 2, "timestamp": -2}]}]})["topics"][0]["partitions"][0]
        return found["errorCode"], found.get("waiting", -1)
    ask(client, "CreateAcls", 3, {"creations": [creation("ALL Topic *", ADMINISTRATOR)]})
    wait_for(lambda: ask_as_caller() == (TOPIC_DENIED, -1), "the refusal", 60)
    ask(client, "CreateAcls", 3, {"creations": [creation("DESCRIBE Topic shown.later", CALLER)]})
    wait_for(lambda: ask_as_caller() == (0, 4), "the figures", 60)


if __name__ == "__main__":
    broker = RelayBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1"]).start()
    client = broker.client(120)
    run(the_figures_cover_all_partitions, a_delivery_that_has_stopped_says_why, the_figures_need_describe_on_the_waiting_topic)
    broker.stop()

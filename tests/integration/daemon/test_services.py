"""Services start threads only when they are used, and stop in order. A broker without them refuses what needs one."""
import os
import re
import shutil
import subprocess
import urllib.request
from pathlib import Path

from tests.harness.admin import BROKER, TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.client import produce_request
from tests.harness.messages import ask
from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.harness.stores import HELD, S3Mock
from tests.harness.tiering import EARLIEST_LOCAL, TieredBroker

INVALID_CONFIG = 40
OPTIONS = {"penstock.tier.url=file://" + TMP: "tier", "penstock.tier.backup=true": "backup", "penstock.registry.enable=true": "schemas",
           "penstock.registry.listener=127.0.0.1:0": "schemas", "penstock.http.listener=127.0.0.1:0": "http",
           "schema.registry.url=http://127.0.0.1:1": "admin", "penstock.protobuf.files=a.proto": "admin",
           "penstock.apply.file=a.yaml": "apply", "penstock.create.topics=t": "apply", "penstock.mirror.source=a.properties": "mirror",
           "process.roles=broker,controller controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2": "controller"}
# The linked topic has the name "false", which must not be taken for a switch.
TOPIC_SETTINGS = [("confluent.key.schema.validation", "true", "schemas"), ("confluent.value.schema.validation", "TRUE", "schemas"),
                  ("penstock.deliver.to", "false", "relay"), ("penstock.copy.of", "false", "relay"), ("penstock.index", "key", "lookup")]


class CoreBroker(Broker):
    program = "core/penstockd"


def needs(key: str, service: str) -> str:
    return '%s needs the service "%s"' % (key, service)


def refusal(broker: Broker, status: int, *words: str) -> str:
    result = subprocess.run([*broker.command(), *words], capture_output=True, text=True, timeout=60)
    assert result.returncode == status, result
    return result.stderr


def threads(broker: Broker) -> set[str]:
    return {re.sub(r"-?\d*$", "", name) for name in broker.thread_names().values()}


def an_unused_service_has_no_thread() -> None:
    core = CoreBroker("bare").start()
    of_core = threads(core) | {"user-worker"}
    core.stop()
    broker = Broker("unused", ["penstock.http.listener="]).start()
    create(broker.client(), "t")
    assert threads(broker) - of_core == set(), threads(broker) - of_core
    create(broker.client(), "used", {"penstock.index": "key", "penstock.copy.of": "t"})
    wait_for(lambda: threads(broker) - of_core == {"indexer", "relay"}, "the threads of the two services")
    broker.stop()

    broker = Broker("registry", ["penstock.http.listener=", "penstock.registry.listener=127.0.0.1:0"]).start()
    assert threads(broker) - of_core == {"http"}, threads(broker) - of_core
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
            "http://127.0.0.1:%d/subjects" % broker.logged_port(" registry.listening "), timeout=60) as response:
        assert response.read().strip() == b"[]"
    assert threads(broker) - of_core == {"http", "http-registry"}, threads(broker) - of_core
    broker.stop()

    broker = Broker("console", http=True).start()
    assert threads(broker) - of_core == {"http", "http-worker", "http-metrics", "search", "follow", "series"}, threads(broker) - of_core
    broker.stop()


def the_core_refuses_options() -> None:
    for settings, service in OPTIONS.items():
        text = refusal(CoreBroker("options", settings.split()), 2, "--check-config")
        assert needs(settings.split("=")[0], service) in text, text
    assert needs("penstock.create.topics", "apply") in refusal(CoreBroker("options", ["penstock.create.topics=t"]), 2)
    CoreBroker("options", ["penstock.http.listener=", "penstock.tier.backup=false"]).start().stop()


def the_core_refuses_requests() -> None:
    broker = CoreBroker("requests").start()
    client = broker.client()
    create(client, "false", {"confluent.value.schema.validation": "false"})
    create(client, "t")
    for key, value, service in [*TOPIC_SETTINGS, ("remote.storage.enable", "true", "tier"), ("penstock.mirror", "copying:other/" + "A" * 22, "mirror")]:
        assert client.create_topic("new", 1, [(key, value)])[0] == INVALID_CONFIG, key
        error, text = alter(client, TOPIC, "t", {key: value})
        assert error == INVALID_CONFIG and needs(key, service) in text, (key, error, text)
    assert own_settings(client, TOPIC, "t") == {}
    create(client, "new")
    topics = [{"name": "t", "partitions": [{"partitionIndex": 0, "currentLeaderEpoch": -1, "timestamp": -1}]}]
    for tag, error in ({"findField": "key"}, INVALID_CONFIG), ({"scheduledMode": 1}, INVALID_CONFIG), ({"wantsDelivery": True}, 0):
        response = ask(client, "ListOffsets", 11, {"replicaId": -1, "timeoutMs": 30000, "topics": topics, **tag})
        assert response["topics"][0]["partitions"][0]["errorCode"] == error, (tag, response)
    broker.restart().stop()


def the_core_refuses_data_and_leaves_it_whole() -> None:
    for key, value, service in TOPIC_SETTINGS:
        full = Broker(key, ["penstock.http.listener="]).start()
        create(full.client(), "false")
        create(full.client(), "t", {"penstock.deliver.delay.ms": "3600000"})
        assert full.client().produce("t", batch([b"kept"]))[0] == 0
        assert alter(full.client(), TOPIC, "t", {key: value})[0] == 0, key
        full.stop()
        text = refusal(CoreBroker(key, ["log.retention.ms=1", "log.retention.check.interval.ms=1"]), 1)
        assert "topic t: " + needs(key, service) in text, text
        assert alter(full.start().client(), TOPIC, "t", {key: None})[0] == 0, key
        full.stop()
        core = CoreBroker(key).start()
        assert core.client().read_all("t") == [b"kept"], key
        core.stop()

    tiered = TieredBroker("tiered", http=True).start()
    tiered.create_tiered("t")
    values = tiered.fill("t", 13)
    tiered.wait_for_offset("t", EARLIEST_LOCAL, 12)
    tiered.stop()
    assert needs("remote.storage.enable", "tier") in refusal(CoreBroker("tiered"), 1)
    assert tiered.start().values("t") == values
    tiered.stop()

    without_store = Broker("tiered", http=True).start()  # it changes the setting, but leaves the start of the log
    assert alter(without_store.client(), TOPIC, "t", {"remote.storage.enable": "false", "remote.log.delete.on.disable": "true"})[0] == 0
    without_store.stop()
    assert "only in an object store" in refusal(CoreBroker("tiered"), 1)


def a_service_changes_the_metadata_during_its_flush() -> None:
    """The tier learns only during the stop that the data is an old copy, and then has the control thread pause retention."""
    store = S3Mock()
    broker = TieredBroker("late", [*store.settings(), "penstock.tier.backup=true"], http=True)
    broker.start().create_tiered("t")
    for keeps_copy in True, False:
        broker.fill("t", 5)
        broker.stop()
        if keeps_copy:
            shutil.copytree(broker.dir, os.path.join(TMP, "old"))
            broker.start()
    broker.dir = os.path.join(TMP, "old")
    store.fail(HELD)
    assert "group" in threads(broker.start())
    broker.process.terminate()
    wait_for(lambda: "group" not in threads(broker), "the end of the last writer", 60)
    store.release()
    assert broker.process.wait(40) == 0, broker.text()
    assert broker.has_logged("tier.data.old"), broker.text()
    store.fail(HELD)  # so the next run cannot find it out again
    assert own_settings(broker.start().client(), BROKER, "").get("penstock.log.cleanup.paused") == "true"
    broker.kill()


def start_with_two_directories(name: str) -> tuple[TieredBroker, str, str]:
    """Each of the topics "good" and "slow" has one record, and a directory to itself."""
    broker = TieredBroker(name, ["penstock.tier.backup=true", "penstock.tier.stop.timeout.ms=10000", "penstock.log.dirs.stall.ms=1000",
                                 "penstock.log.append.mode=write"], http=True, faults=True)
    good, slow = broker.dir, os.path.join(TMP, "slow-" + name)
    broker.dir = good + "," + slow
    client = broker.start().client()
    for topic, other in ("good", slow), ("slow", good):
        assert alter(client, BROKER, "1", {"cordoned.log.dirs": other})[0] == 0
        create(client, topic)
        assert client.produce(topic, batch([b"first"]))[0] == 0
    return broker, good, slow


def a_stalled_directory_does_not_block_the_stop() -> None:
    broker, good, slow = start_with_two_directories("before")
    client = broker.client()
    broker.fail("*", slow, "HOLD")
    client.send_request("Produce", 3, produce_request("slow", batch([b"its loop hangs"])))
    broker.wait_for_event(" log.dir.stalled ")
    assert broker.client().produce("good", batch([b"the last record"]))[0] == 0
    broker.process.terminate()
    check_stalled_stop(broker, good)


def wait_for_next_probe(directory: str) -> None:
    lock = Path(directory, ".lock")
    before = lock.stat().st_mtime_ns
    wait_for(lambda: lock.stat().st_mtime_ns != before, "the next probe")


def a_directory_stalls_during_the_stop() -> None:
    """The stop begins between two probes. Each of its four stages writes to the lock file, and the first or the last one hangs."""
    for operation, file, passed in ("*", "", 0), ("pwritev", "/.lock", 3):
        broker, good, slow = start_with_two_directories("stage-%d" % passed)
        assert broker.client().produce("good", batch([b"the last record"]))[0] == 0
        wait_for_next_probe(slow)
        broker.fail(operation, slow + file, "HOLD", passed)
        broker.process.terminate()
        check_stalled_stop(broker, good)


def check_stalled_stop(broker: TieredBroker, good: str) -> None:
    assert broker.process.wait(60) == 1, broker.text()
    assert " log.dir.synced dir=" + good in broker.text(), broker.text()
    assert any(b"the last record" in path.read_bytes() for path in Path(broker.bucket).rglob("*") if path.is_file()), broker.text()
    broker.work()
    client = broker.start().client()
    assert (client.read_all("good"), client.read_all("slow")) == ([b"first", b"the last record"], [b"first"])
    broker.stop()


run(an_unused_service_has_no_thread, the_core_refuses_options, the_core_refuses_requests, the_core_refuses_data_and_leaves_it_whole,
    a_service_changes_the_metadata_during_its_flush, a_stalled_directory_does_not_block_the_stop, a_directory_stalls_during_the_stop)

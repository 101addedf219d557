"""Which topics of the source get a copy, and how its partitions and settings follow the source."""
import contextlib
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path

from tests.harness.admin import TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.mirroring import Target, await_copy, describe
from tests.harness.penstock import Broker, run, wait_for

POLICY_VIOLATION = 44
METADATA, DESCRIBE_CONFIGS = 3, 32
QUICK = ("metadata.max.age.ms=100",)
source = Broker("source", ["log.retention.ms=-1", "message.max.bytes=3000000", "log.cleaner.delete.retention.ms=7777777"]).start()


class Bootstrap:
    """Forwards to the source. As its bootstrap address, it gets the mirror's requests for metadata and settings, but no fetch."""

    def __init__(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.before: dict[int, Callable[[], None]] = {}  # by API key; each runs once
        self.replaced = (b"", b"")  # in Metadata responses
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            threading.Thread(target=self.carry, args=(self.listener.accept()[0],), daemon=True).start()

    def carry(self, client: socket.socket) -> None:
        def frame_of(peer: socket.socket) -> bytes:
            size = peer.recv(4, socket.MSG_WAITALL)
            if len(size) < 4:
                raise ConnectionError
            return size + peer.recv(int.from_bytes(size, "big"), socket.MSG_WAITALL)

        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", source.port)) as broker:
            while request := frame_of(client):
                key = int.from_bytes(request[4:6], "big")
                self.before.pop(key, lambda: None)()
                broker.sendall(request)
                response = frame_of(broker)
                client.sendall(response.replace(*self.replaced) if key == METADATA else response)


def names(broker: Broker) -> set[str]:
    with contextlib.closing(broker.client()) as client:
        return {topic["name"] for topic in ask(client, "Metadata", 9, {"topics": None})["topics"] if not topic["isInternal"]}


def setting(broker: Broker, topic: str, name: str = "penstock.mirror") -> str:
    resource = {"resourceType": TOPIC, "resourceName": topic, "configurationKeys": [name]}
    with contextlib.closing(broker.client()) as client:
        (result,) = ask(client, "DescribeConfigs", 4, {"resources": [resource]})["results"]
    return "".join(one["value"] or "" for one in result["configs"])


def await_setting(broker: Broker, topic: str, name: str, value: str) -> None:
    wait_for(lambda: setting(broker, topic, name) == value, f"{name}={value} for {topic}", 60)


def await_closed(broker: Broker, topic: str) -> None:
    wait_for(lambda: setting(broker, topic).startswith("copying:"), "the copy of " + topic, 60)


def await_passes(target: Target, prefix: str) -> None:
    """A pass has ended when the next one has found a new topic. So the second of these passes has run wholly after the call."""
    for _ in range(3):
        name = f"{prefix}.pass{len(names(source))}"
        create(source.client(), name)
        await_closed(target, name)


def await_problem(target: Target, topic: str, words: str) -> None:
    def is_shown() -> bool:
        objects = target.mirror("status", "--json", status=None).stdout.replace("},", "\n").splitlines()
        return any(f'"{topic}"' in one and words in one for one in objects)
    wait_for(is_shown, f"'{words}' about {topic} in the status", 60)


def a_copy_has_the_settings_in_effect_and_follows_them():
    create(source.client(), "a.orders", {"cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime", "min.insync.replicas": "1"}, 2)
    create(source.client(), "unmatched")
    source.cli("produce", "-t", "a.orders", "-K", ":", stdin="k:1\nl:2\n")
    target = Target(source, "follows", ["log.retention.ms=1000"], r"a\..*", QUICK).start()
    await_setting(target, "a.orders", "max.message.bytes", "3000000")
    own = own_settings(target.client(), TOPIC, "a.orders")
    expected = {"retention.ms": "-1", "delete.retention.ms": "7777777", "cleanup.policy": "compact", "message.timestamp.type": "LogAppendTime"}
    assert {key: own[key] for key in expected} == expected and "min.insync.replicas" not in own
    await_copy(source, target, "a.orders")

    assert alter(source.client(), TOPIC, "a.orders", {"retention.bytes": 123456789, "message.timestamp.type": None})[0] == 0
    ask(source.client(), "CreatePartitions", 3, {"topics": [{"name": "a.orders", "count": 5, "assignments": None}], "timeoutMs": 60000})
    await_setting(target, "a.orders", "retention.bytes", "123456789")
    await_setting(target, "a.orders", "message.timestamp.type", "CreateTime")
    wait_for(lambda: len(describe(target, "a.orders")) == 5, "the new partitions", 60)

    target.client().delete_topic("a.orders")
    await_copy(source, target, "a.orders")
    assert names(target) == {"a.orders"}
    target.stop()


def only_a_local_topic_that_never_had_records_is_closed():
    target = Target(source, "existing", topics=r"b\..*", properties=QUICK).start()
    for name, partitions in (("b.empty", 1), ("b.live", 2), ("b.emptied", 1), ("b.wide", 3)):
        create(target.client(), name, {"retention.ms": "99999999"}, partitions)
    target.cli("produce", "-t", "b.live", "-p", "1", stdin="local\n")
    target.cli("produce", "-t", "b.emptied", stdin="local\n")
    target.client().delete_records("b.emptied", 1)
    for name in ("b.empty", "b.live", "b.emptied", "b.wide"):
        create(source.client(), name, {"retention.ms": "5000000"}, 2)
    source.cli("produce", "-t", "b.empty", "-p", "1", stdin="remote\n")
    await_copy(source, target, "b.empty")
    await_setting(target, "b.empty", "retention.ms", "5000000")
    for name, words in (("b.live", "mirror attach b.live"), ("b.emptied", "records of its own"), ("b.wide", "more partitions")):
        await_problem(target, name, words)
        assert (setting(target, name), setting(target, name, "retention.ms")) == ("", "99999999")
        target.cli("produce", "-t", name, stdin="still writable\n")
    assert len(describe(target, "b.emptied")) == 1
    target.stop()


def no_producer_gets_into_a_new_copy():
    target = Target(source, "raced", topics=r"f\..*", properties=QUICK).start()
    client, data = target.client(), batch([b"early"])
    for name in ("f.1", "f.2", "f.3"):
        create(source.client(), name)
        deadline = time.monotonic() + 60
        while (error := client.produce(name, data)[0]) != POLICY_VIOLATION:
            assert error != 0 and time.monotonic() < deadline
    target.stop()


def a_promoted_topic_is_left_alone():
    create(source.client(), "c.moved")
    target = Target(source, "promoted", topics=r"c\..*", properties=QUICK).start()
    await_setting(target, "c.moved", "max.message.bytes", "3000000")
    ids = setting(target, "c.moved").removeprefix("copying:")
    for stage in ("promoting:", "promoted:"):
        wait_for(lambda stage=stage: alter(target.client(), TOPIC, "c.moved", {"penstock.mirror": stage + ids})[0] == 0, stage, 60)
    assert alter(source.client(), TOPIC, "c.moved", {"retention.ms": 1})[0] == 0
    target.restart()
    await_passes(target, "c")
    assert (setting(target, "c.moved"), setting(target, "c.moved", "retention.ms")) == ("promoted:" + ids, "-1")
    target.stop()


def a_promoted_topic_that_is_deleted_is_not_copied_again():
    def note_records() -> int:
        return sum(path.read_bytes().count(b"topic.promoted.k.gone") for path in Path(target.dir, "__cluster_metadata-0").glob("*.log"))

    promoted = ("k.again", "k.gone", "k.replaced")
    target = Target(source, "deleted", topics=r"k\..*", properties=QUICK).start()
    for name in promoted:
        create(source.client(), name)
        source.cli("produce", "-t", name, stdin="1\n")
        await_copy(source, target, name)
    target.mirror("promote", "--force", "--execute")
    for name in promoted:
        assert target.client().delete_topic(name) == 0
    target.restart()
    await_passes(target, "k")
    assert not names(target) & set(promoted)
    create(target.client(), "k.again")
    await_passes(target, "k")
    assert setting(target, "k.again") == ""
    await_problem(target, "k.again", "promoted and then deleted")

    target.mirror("attach", "k.again", "--execute")
    await_copy(source, target, "k.again")
    before = note_records()
    for name in ("k.gone", "k.replaced"):
        source.client().delete_topic(name)
    create(source.client(), "k.replaced")
    await_closed(target, "k.replaced")
    wait_for(lambda: note_records() > before, "the removal of the note", 60)
    assert target.client().delete_topic("k.again") == 0
    await_copy(source, target, "k.again")
    target.stop()


def a_copy_stops_when_its_source_begins_to_hide_records():
    def stops() -> int:
        return target.text().count("kind=records_hidden")

    create(source.client(), "l.expiring", {}, 2)
    source.cli("produce", "-t", "l.expiring", stdin="1\n")
    target = Target(source, "hidden", topics=r"l\..*", properties=QUICK).start()
    await_copy(source, target, "l.expiring")
    assert alter(source.client(), TOPIC, "l.expiring", {"penstock.ttl.ms": "3600000"})[0] == 0
    wait_for(lambda: stops() == 2, "the stop of both partitions", 60)
    assert alter(source.client(), TOPIC, "l.expiring", {"penstock.ttl.ms": None})[0] == 0
    target.restart()
    await_passes(target, "l")
    wait_for(lambda: "stopped" in target.mirror("status", "l.expiring", status=None).stdout, "the stop after the restart", 60)
    target.stop()


def queues_and_delay_topics_are_refused_and_stop_a_switch():
    source.cli("queues", "create", "d.jobs")
    create(source.client(), "d.due", {"penstock.ttl.ms": "0"})
    create(source.client(), "d.expiring", {"penstock.ttl.ms": "60000"})
    create(source.client(), "d.waiting", {"penstock.deliver.to": "d.due"})
    target = Target(source, "refuses", topics=r"d\..*", properties=QUICK).start()
    for name, words in (("d.jobs", "part of a queue"), ("d.jobs.later", "part of a queue"), ("d.waiting", "delay topic"),
                        ("d.expiring", "penstock.ttl.ms")):
        await_problem(target, name, words)
    assert names(target) == {"d.due"}
    create(source.client(), "d.other")
    await_copy(source, target, "d.other")
    now = "--execute", "--idle", "0s", "--allow-no-groups", "--timeout", "60s"
    for words in (), now:
        errors = target.mirror("promote", *words, status=1).stderr
        assert "d.jobs: it is part of a queue" in errors and "--leave-jobs" in errors, errors
    errors = target.mirror("promote", "d.due", *now, status=1).stderr
    assert "d.waiting: it is a delay topic" in errors and "d.jobs" not in errors, errors
    assert "promoted d.other" in target.mirror("promote", "d.other", *now).stdout
    assert "promoted d.due" in target.mirror("promote", "--leave-jobs", *now).stdout
    target.stop()


def the_source_gets_no_topic_and_a_replaced_one_changes_no_copy():
    for name in ("e.gone", "e.replaced"):
        create(source.client(), name)
    target = Target(source, "kept", topics=r"e\..*", properties=QUICK).start()
    for name in ("e.gone", "e.replaced"):
        await_setting(target, name, "max.message.bytes", "3000000")
        source.client().delete_topic(name)
    create(source.client(), "e.replaced", {"retention.ms": "1"}, 3)
    await_passes(target, "e")
    assert "e.gone" not in names(source) and "e.gone" in names(target)
    assert (setting(target, "e.replaced", "retention.ms"), len(describe(target, "e.replaced"))) == ("-1", 1)
    target.stop()


def a_topic_that_is_replaced_just_after_the_listing_changes_no_copy():
    def replace() -> None:
        source.client().delete_topic("g.replaced")
        create(source.client(), "g.replaced", {"retention.ms": "1"})
        is_replaced.set()

    create(source.client(), "g.replaced")
    bootstrap, is_replaced = Bootstrap(), threading.Event()
    target = Target(bootstrap, "stale", topics=r"g\..*", properties=QUICK).start()
    await_setting(target, "g.replaced", "max.message.bytes", "3000000")
    bootstrap.before[DESCRIBE_CONFIGS] = replace
    assert is_replaced.wait(60)
    await_passes(target, "g")
    assert setting(target, "g.replaced", "retention.ms") == "-1"
    target.stop()


def the_same_topic_id_in_another_cluster_changes_no_copy():
    """A clone of the source has the same topic ids, and its retention could empty the copy."""
    create(source.client(), "m.cloned")
    bootstrap = Bootstrap()
    target = Target(bootstrap, "cloned", topics=r"m\..*", properties=QUICK).start()
    await_setting(target, "m.cloned", "max.message.bytes", "3000000")
    target.stop()
    real = ask(source.client(), "Metadata", 9, {"topics": []})["clusterId"].encode()
    bootstrap.replaced = real, b"c" * len(real)
    assert alter(source.client(), TOPIC, "m.cloned", {"retention.ms": 1})[0] == 0
    await_passes(target.start(), "m")
    assert setting(target, "m.cloned", "retention.ms") == "-1"
    target.stop()


def a_topic_that_this_broker_writes_to_is_not_closed():
    target = Target(source, "written", topics=r"h\..*", properties=QUICK).start()
    create(target.client(), "h.dead", {"errors.deadletterqueue.group.enable": "true"})
    create(target.client(), "h.due")
    create(target.client(), "waiting", {"penstock.deliver.to": "h.due"})
    for name, words in (("h.dead", "dead letters"), ("h.due", "delay topic")):
        create(source.client(), name)
        await_problem(target, name, words)
        assert setting(target, name) == ""
    target.mirror("attach", "h.dead", "--force", "--execute")
    await_closed(target, "h.dead")
    target.stop()


def a_copy_that_never_got_its_size_limit_is_writable_after_the_promotion():
    """A kill leaves such a copy if it comes just after the mirror has stored penstock.mirror."""
    alone = Broker("interrupted").start()
    for name, limit in (("new", "0"), ("settled", "5000")):
        create(alone.client(), name, {"max.message.bytes": limit})
        assert alter(alone.client(), TOPIC, name, {"penstock.mirror": "copying:lost/q1Sh-9_ISia_zwGINzRvyQ"})[0] == 0
    alone.cli("mirror", "promote", "--force", "--execute")
    assert "max.message.bytes" not in own_settings(alone.client(), TOPIC, "new")
    assert setting(alone, "settled", "max.message.bytes") == "5000"
    alone.cli("produce", "-t", "new", stdin="1\n")
    alone.stop()


def a_name_that_no_topic_can_have_is_ignored():
    create(source.client(), "i.broken")
    bootstrap = Bootstrap()
    bootstrap.replaced = b"i.broken", b"i.br\0ken"
    target = Target(bootstrap, "names", topics=r"i\..*", properties=QUICK).start()
    await_passes(target, "i")
    assert "i.br" not in target.text()
    target.stop()


def a_cluster_id_that_cannot_be_stored_is_refused():
    create(source.client(), "j.orders")
    real = ask(source.client(), "Metadata", 9, {"topics": []})["clusterId"].encode()
    for number, start in enumerate((b"${a:b}", b"a\nb")):
        bootstrap = Bootstrap()
        bootstrap.replaced = real, start + real[len(start):]
        target = Target(bootstrap, f"ids{number}", topics=r"j\..*", properties=QUICK).start()
        wait_for(lambda target=target: "cluster id cannot be stored" in target.mirror("status", status=None).stdout, "the refusal", 60)
        assert not names(target)
        target.stop()


def two_brokers_that_mirror_each_other_keep_the_original_open():
    first = Broker("first").start()
    create(first.client(), "unused")
    second = Target(first, "second", properties=QUICK).start()
    await_closed(second, "unused")
    first.stop()
    again = Target(second, "first", properties=QUICK).start(first.port)
    await_problem(again, "unused", "itself a copy")
    again.cli("produce", "-t", "unused", stdin="1\n")
    await_copy(again, second, "unused")
    again.stop()
    second.stop()


def the_copy_of_the_schemas_stays_the_registry_s_own():
    registry = Broker("registry").start()
    create(registry.client(), "_schemas", {"cleanup.policy": "compact", "flush.messages": "1"})
    create(registry.client(), "synced", {"flush.messages": "1"})
    create(registry.client(), "__vendor")
    target = Target(registry, "standby", properties=QUICK).start()
    for name in ("_schemas", "synced"):
        await_setting(target, name, "max.message.bytes", "1048588")
    assert setting(target, "_schemas", "flush.messages") == "1" != setting(target, "synced", "flush.messages")
    assert names(target) == {"_schemas", "synced"}
    target.stop()
    registry.stop()


run(a_copy_has_the_settings_in_effect_and_follows_them, only_a_local_topic_that_never_had_records_is_closed, a_promoted_topic_is_left_alone,
    no_producer_gets_into_a_new_copy, queues_and_delay_topics_are_refused_and_stop_a_switch, the_source_gets_no_topic_and_a_replaced_one_changes_no_copy,
    two_brokers_that_mirror_each_other_keep_the_original_open, the_copy_of_the_schemas_stays_the_registry_s_own,
    a_topic_that_is_replaced_just_after_the_listing_changes_no_copy, a_topic_that_this_broker_writes_to_is_not_closed,
    a_copy_that_never_got_its_size_limit_is_writable_after_the_promotion, a_name_that_no_topic_can_have_is_ignored,
    a_cluster_id_that_cannot_be_stored_is_refused, a_promoted_topic_that_is_deleted_is_not_copied_again,
    a_copy_stops_when_its_source_begins_to_hide_records, the_same_topic_id_in_another_cluster_changes_no_copy)
source.stop()

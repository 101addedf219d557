"""Settings are read from where Kafka stores them, and written there. tests/cluster/scenarios/test_mixed_settings.py has a real Kafka broker."""
import struct
from pathlib import Path

from tests.harness.admin import BROKER, GROUP, TOPIC, alter, create, own_settings, replace
from tests.harness.batches import CONTROL, GZIP, Sent, batch, batch_of, decode_records, raw_batches
from tests.harness.messages import ask, read_uvarint, uvarint
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.share_client import SETTINGS

ENABLE, NAME, COPY = ("errors.deadletterqueue." + end for end in ("group.enable", "topic.name", "copy.record.enable"))
CONFIG_RECORD, INVALID_CONFIG, INVALID_RECORD = b"\1\4\0", 40, 87


def metadata_log(broker: Broker) -> Path:
    return max(Path(broker.dir, "__cluster_metadata-0").glob("*.log"))


def stored(broker: Broker, kind: int, name: str) -> dict[str, str]:
    """Returns what Kafka would read for this resource."""
    found = {}
    for raw in raw_batches(metadata_log(broker).read_bytes()):
        for record in decode_records(raw):
            if raw.attributes & CONTROL or not record.value.startswith(CONFIG_RECORD + bytes([kind])):
                continue
            texts, at = [], len(CONFIG_RECORD) + 1
            for _ in range(3):
                length, at = read_uvarint(record.value, at)
                texts.append(record.value[at:at + length - 1].decode() if length else None)
                at += max(length - 1, 0)
            if texts[0] == name:
                found[texts[1]] = texts[2]
    return {key: value for key, value in found.items() if value is not None}


def store_while_stopped(broker: Broker, *settings: tuple[int, str, str, str | None]) -> None:
    """Appends the settings to the metadata log, as another program would, and starts the broker again."""
    def compact(text: str | None) -> bytes:
        return b"\0" if text is None else uvarint(len(text) + 1) + text.encode()
    broker.stop()
    data = metadata_log(broker).read_bytes()
    *_, last = raw_batches(data)
    values = [CONFIG_RECORD + bytes([kind]) + b"".join(map(compact, texts)) + b"\0" for kind, *texts in settings]
    added = batch(values, keys=[None] * len(values), base_offset=last.end)
    metadata_log(broker).write_bytes(data[:last.position] + last.data + added[:12] + struct.pack(">i", last.epoch) + added[16:])
    broker.start()


def set_level(broker: Broker, level: int) -> None:
    update = {"feature": "share.version", "maxVersionLevel": level, "upgradeType": 2}
    assert ask(broker.client(), "UpdateFeatures", 1, {"timeoutMs": 60000, "featureUpdates": [update]})["errorCode"] == 0


def extra(group: str, name: str) -> str:
    return "penstock.config.group.%s.%s" % (group, name)


def await_settled(broker: Broker, group: str, expected: dict[str, str]) -> None:
    """Waits until the home, the extra settings and their notes all have these values."""
    def is_settled() -> bool:
        extras = stored(broker, BROKER, "")
        return stored(broker, GROUP, group) == expected and all(
            extras.get(extra(group, name) + suffix) == expected.get(name) for name in (NAME, COPY) for suffix in ("", ".copied"))
    wait_for(is_settled, "%s to be stored in both places" % expected)
    assert own_settings(broker.client(), GROUP, group) == expected


def await_only_home(broker: Broker, group: str, expected: dict[str, str]) -> None:
    """Waits until the copier has removed the group's extra settings, which a Kafka node has outdated."""
    keys = {extra(group, name) + suffix for name in (NAME, COPY) for suffix in ("", ".copied")}
    wait_for(lambda: not keys & stored(broker, BROKER, "").keys(), "the extra settings to go")
    assert own_settings(broker.client(), GROUP, group) == stored(broker, GROUP, group) == expected


def with_dead_letters(name: str, level: int) -> Broker:
    broker = Broker(name, SETTINGS).start()
    set_level(broker, level)
    for topic in ("dlq.a", "dlq.b"):
        create(broker.client(), topic, {ENABLE: "true"})
    assert alter(broker.client(), GROUP, "g", {NAME: "dlq.a", COPY: "true"})[0] == 0
    return broker


def dead_letters_that_kafka_has_set_up_work() -> None:
    broker = Broker("taken", SETTINGS).start()
    for topic in ("jobs", "dlq.jobs"):
        create(broker.client(), topic)
    settings = {NAME: "dlq.jobs", COPY: " true", "share.auto.offset.reset": "earliest"}
    store_while_stopped(broker, (TOPIC, "dlq.jobs", ENABLE, "true"), *((GROUP, "g", *pair) for pair in settings.items()))
    assert own_settings(broker.client(), GROUP, "g") == {**settings, COPY: "true"} and not broker.has_logged("configs.no_effect")
    assert "group g" in broker.cli("topics", "describe", "dlq.jobs")
    broker.cli("produce", "-t", "jobs", stdin="bad\n")
    broker.cli("consume", "--share", "g", "jobs", "--ack", "reject", "-c", "1")
    assert broker.cli("consume", "dlq.jobs", "-o", "beginning", "-c", "1") == "bad\n"
    assert alter(broker.client(), TOPIC, "dlq.jobs", {"retention.ms": 5})[0] == 0
    assert alter(broker.client(), GROUP, "g", dict.fromkeys(settings))[0] == 0
    await_settled(broker, "g", {})
    broker.stop()


def only_level_2_writes_the_names_that_earlier_releases_refuse() -> None:
    broker = with_dead_letters("raised", 1)
    for number in range(40):
        assert alter(broker.client(), GROUP, "many-%d" % number, {NAME: "dlq.b"})[0] == 0
    broker.restart()
    assert stored(broker, GROUP, "g") == stored(broker, TOPIC, "dlq.a") == {}
    assert not any(key.endswith(".copied") for key in stored(broker, BROKER, ""))
    set_level(broker, 2)
    broker.wait_for_event("configs.copied")
    assert stored(broker, TOPIC, "dlq.a") == {ENABLE: "true"} and stored(broker, GROUP, "many-39") == {NAME: "dlq.b"}
    await_settled(broker, "g", {NAME: "dlq.a", COPY: "true"})
    broker.stop()


def a_change_reaches_both_places() -> None:
    broker = with_dead_letters("changed", 2)
    client = broker.client()
    for name in ("dlq.b", None, "dlq.a", "dlq.b") * 5:
        assert alter(client, GROUP, "g", {NAME: name})[0] == 0
        assert own_settings(client, GROUP, "g").get(NAME) == name
    await_settled(broker, "g", {NAME: "dlq.b", COPY: "true"})
    assert replace(client, GROUP, "g", {NAME: "dlq.b"}) == 0
    await_settled(broker, "g", {NAME: "dlq.b"})
    assert alter(client, GROUP, "g", {NAME: None})[0] == 0
    broker.kill()
    await_settled(broker.start(), "g", {})
    broker.stop()


def the_later_change_wins_whoever_has_made_it() -> None:
    broker = with_dead_letters("turns", 2)
    await_settled(broker, "g", {NAME: "dlq.a", COPY: "true"})
    store_while_stopped(broker, (GROUP, "g", NAME, "dlq.b"), (GROUP, "g", COPY, None))  # Kafka
    await_only_home(broker, "g", {NAME: "dlq.b"})
    assert alter(broker.client(), GROUP, "g", {NAME: "dlq.b"})[0] == 0
    await_settled(broker, "g", {NAME: "dlq.b"})
    store_while_stopped(broker, (BROKER, "", extra("g", NAME), "dlq.a"))  # an earlier release
    await_settled(broker, "g", {NAME: "dlq.a"})
    store_while_stopped(broker, (BROKER, "", extra("g", NAME), None))
    await_settled(broker, "g", {})
    store_while_stopped(broker, (BROKER, "", extra("g", NAME), "dlq.a"), (GROUP, "g", NAME, "dlq.b"))  # in an unknown order
    await_only_home(broker, "g", {NAME: "dlq.b"})
    assert alter(broker.client(), GROUP, "g", {NAME: "dlq.b"})[0] == 0
    await_settled(broker, "g", {NAME: "dlq.b"})
    set_level(broker, 1)
    store_while_stopped(broker, (GROUP, "g", NAME, None))  # a controller that does not know the name
    wait_for(lambda: extra("g", NAME) + ".copied" not in stored(broker, BROKER, ""), "the note to go")
    set_level(broker, 2)
    await_settled(broker, "g", {NAME: "dlq.b"})
    broker.stop()


def a_name_that_kafka_has_stored_needs_the_prefix() -> None:
    """No Kafka node checks that the user may write to the topic, so GROUP.dead must be set through Penstock."""
    broker = with_dead_letters("unchecked", 2)
    for topic, settings in (("jobs", {}), ("g.dead", {ENABLE: "true"})):
        create(broker.client(), topic, settings)
    await_settled(broker, "g", {NAME: "dlq.a", COPY: "true"})
    store_while_stopped(broker, (GROUP, "g", NAME, "g.dead"), (GROUP, "g", "share.auto.offset.reset", "earliest"))
    broker.cli("produce", "-t", "jobs", stdin="bad\n")
    broker.cli("consume", "--share", "g", "jobs", "--ack", "reject", "-c", "1")
    broker.logged_lines("unless GROUP.dead was set through Penstock")
    assert alter(broker.client(), GROUP, "g", {NAME: "g.dead"})[0] == 0
    assert broker.cli("consume", "g.dead", "-o", "beginning", "-c", "1") == "bad\n"
    broker.stop()


def a_group_that_expires_loses_both_places() -> None:
    broker = with_dead_letters("expired", 2)
    await_settled(broker, "g", {NAME: "dlq.a", COPY: "true"})
    broker.stop()
    broker = Broker("expired", [*SETTINGS, "offsets.retention.minutes=10080", "offsets.retention.check.interval.ms=50"], faults=True).start()
    wait_for(lambda: {extra("g", name) + ".unused.since" for name in (NAME, COPY)} <= stored(broker, BROKER, "").keys(), "the notes")
    broker.shift_clock(8 * 86400000)
    await_settled(broker, "g", {})
    broker.stop()


def a_stored_setting_is_named_shown_and_deleted_and_blocks_nothing() -> None:
    broker = Broker("later", SETTINGS).start()
    create(broker.client(), "t")
    ignored = {(TOPIC, "t"): {"compression.type": "later", "penstock.ttl.ms": "5", **{"later.%d" % i: "x" for i in range(30)}},
               (GROUP, "g"): {"later.setting": "x", "streams.num.warmup.replicas": "3"}}
    contradicting = {"min.compaction.lag.ms": "2", "max.compaction.lag.ms": "1"}
    store_while_stopped(broker, *((*owner, *pair) for owner, settings in ignored.items() for pair in settings.items()),
                        *((TOPIC, "t", *pair) for pair in contradicting.items()), (BROKER, "", "remote.log.reader.max.pending.tasks", "1"),
                        (GROUP, "g" * 256, COPY, "true"))
    start = broker.text(broker.log_offset).split(" daemon.ready ")[0]
    named = [line.split('name="')[1].split('"')[0] for line in start.splitlines() if "configs.no_effect" in line]
    assert sorted(named) == sorted([*ignored[TOPIC, "t"], *ignored[GROUP, "g"], "remote.log.reader.max.pending.tasks"]), named
    client = broker.client()
    assert own_settings(client, TOPIC, "t") == {**ignored[TOPIC, "t"], **contradicting}
    assert own_settings(client, GROUP, "g") == ignored[GROUP, "g"]
    for *owner, name in ((TOPIC, "t", "retention.ms"), (BROKER, "", "log.retention.ms"), (GROUP, "g", "share.session.timeout.ms"),
                         (GROUP, "g" * 256, "share.session.timeout.ms")):
        assert alter(client, *owner, {name: 50000})[0] == 0, owner
    for bad in ({"later.0": "y"}, {"later.new": "x"}, {"retention.ms": "x"}, {"min.compaction.lag.ms": 3}):
        assert alter(client, TOPIC, "t", bad)[0] == INVALID_CONFIG, bad
    for owner, settings in (*ignored.items(), ((GROUP, "g" * 256), [COPY])):
        for name in settings:
            assert alter(client, *owner, {name: None})[0] == 0 and name not in stored(broker, *owner), name
    broker.stop()


def the_prefix_and_the_limit_of_records_change_at_run_time() -> None:
    broker = Broker("dynamic", SETTINGS).start()
    client = broker.client()
    create(client, "failed.a", {ENABLE: "true"})
    assert alter(client, GROUP, "g", {NAME: "failed.a"})[0] == INVALID_CONFIG
    assert alter(client, BROKER, "", {"errors.deadletterqueue.topic.name.prefix": "failed.", "max.decompressed.message.bytes": 1000})[0] == 0
    assert alter(client, GROUP, "g", {NAME: "failed.a"})[0] == 0
    fitting, longer = Sent(b"x" * 992, []), Sent(b"x" * 993, [])  # a record has eight more bytes
    for records, attributes, error in (([fitting] * 3, GZIP, 0), ([fitting, longer], GZIP, INVALID_RECORD), ([longer], 0, 0)):
        assert client.produce("failed.a", batch_of(records, attributes))[0] == error, (attributes, error)
    assert alter(client, TOPIC, "failed.a", {"max.decompressed.message.bytes": 1001})[0] == 0
    assert client.produce("failed.a", batch_of([longer], GZIP))[0] == 0
    broker.stop()


run(dead_letters_that_kafka_has_set_up_work, only_level_2_writes_the_names_that_earlier_releases_refuse, a_change_reaches_both_places,
    the_later_change_wins_whoever_has_made_it, a_name_that_kafka_has_stored_needs_the_prefix, a_group_that_expires_loses_both_places,
    a_stored_setting_is_named_shown_and_deleted_and_blocks_nothing, the_prefix_and_the_limit_of_records_change_at_run_time)

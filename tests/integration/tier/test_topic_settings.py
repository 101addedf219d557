"""A single node validates the settings of tiered topics as Kafka's controllers do."""
import subprocess

from tests.harness.admin import BROKER, TOPIC, alter, create, replace
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.tiering import TieredBroker

INVALID_CONFIG = 40
ON = {"remote.storage.enable": "true"}


def assert_refused(result, text):
    assert result[0] == INVALID_CONFIG and text in result[1], result


def contradictions_are_refused():
    create(client, "plain")
    for settings, text in (
        ({"cleanup.policy": "delete, compact"}, "Remote log storage only supports topics with cleanup.policy=delete"),
        ({"retention.bytes": "5", "local.retention.bytes": "6"}, "local.retention.bytes: Value must not be more than retention.bytes property value: 5"),
        ({"local.retention.ms": "-1"}, "local.retention.ms: Value must not be -1 as retention.ms value is set as 604800000."),
        ({"local.retention.ms": "5", "remote.copy.lag.ms": "6"}, "remote.copy.lag.ms: Value must not exceed local.retention.ms (effective value: 5)"),
        ({"remote.log.copy.disable": "true", "local.retention.ms": "1"}, "When `remote.log.copy.disable` is set to true, the `local.retention.ms`"),
    ):
        assert_refused(client.create_topic("new", 1, list({**ON, **settings}.items())), text)
        assert_refused(alter(client, TOPIC, "plain", {**ON, **settings}), text)
        assert alter(client, TOPIC, "plain", settings, validate=True)[0] == 0
    create(client, "unlimited", {**ON, "retention.ms": "-1", "local.retention.ms": "-1", "cleanup.policy": ""})


def turning_tiering_off_needs_consent():
    create(client, "tiered", ON)
    for value in ("false", None):
        assert_refused(alter(client, TOPIC, "tiered", {"remote.storage.enable": value}), "It is invalid to disable remote storage")
    assert replace(client, TOPIC, "tiered", {}) == INVALID_CONFIG
    assert replace(client, TOPIC, "tiered", {"remote.log.delete.on.disable": "true"}) == 0


def waiting_and_internal_topics_are_not_tiered():
    create(client, "target", ON)
    create(client, "other", ON)
    create(client, "waiting", {"penstock.deliver.to": "target"})
    assert_refused(alter(client, TOPIC, "waiting", ON), "cannot be tiered")
    assert_refused(alter(client, TOPIC, "other", {"penstock.deliver.to": "target"}), "cannot be tiered")
    assert_refused(client.create_topic("both", 1, [*ON.items(), ("penstock.deliver.to", "target")]), "cannot be tiered")
    wait_for(lambda: ask(client, "FindCoordinator", 1, {"key": "g", "keyType": 0})["errorCode"] == 0, "the offsets topic")
    assert_refused(alter(client, TOPIC, "__consumer_offsets", {**ON, "cleanup.policy": "delete"}), "An internal topic cannot be tiered")


def only_a_restore_sets_the_generation():
    assert_refused(alter(client, BROKER, "", {"penstock.tier.generation": "9"}), "reserved")


def a_topic_in_a_cluster_that_kafka_has_tiered_gets_no_log():
    create(client, "__remote_log_metadata")
    create(client, "kafkas", ON)
    assert "Apache Kafka's tiered storage" in broker.logged_lines(" topic.tiered ")[0]


def kafkas_settings_for_tiering_start_a_broker_without_a_store():
    plain = Broker("plain", ["remote.log.storage.system.enable=true", "remote.log.storage.manager.class.name=a.B", "rsm.config.dir=/x",
                             "remote.log.manager.copier.thread.pool.size=-1", "remote.log.reader.threads=1000"]).start()
    assert "set penstock.tier.url instead" in plain.text()
    assert_refused(plain.client().create_topic("t", 1, list(ON.items())), "Tiered Storage functionality is disabled")
    plain.stop()


def bad_options_are_explained():
    for setting in ("penstock.tier.backup=true", "penstock.tier.url=ftp://x"):
        done = subprocess.run(Broker("bad", [setting]).command() + ["--check-config"], capture_output=True, text=True, timeout=30)
        assert done.returncode != 0 and "penstock.tier." in done.stderr, done


broker = TieredBroker(settings=["offsets.topic.num.partitions=1"]).start()
client = broker.client()
run(contradictions_are_refused, turning_tiering_off_needs_consent, waiting_and_internal_topics_are_not_tiered, only_a_restore_sets_the_generation,
    a_topic_in_a_cluster_that_kafka_has_tiered_gets_no_log, kafkas_settings_for_tiering_start_a_broker_without_a_store, bad_options_are_explained)
broker.stop()

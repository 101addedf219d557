"""A retention or cleanup default that goes missing deletes nothing until the operator confirms the built-in one.

tests/cluster/scenarios/test_kept_defaults_in_cluster.py has the promotion and the move from Apache Kafka's broker."""
import signal
from pathlib import Path

from tests.harness.admin import BROKER, alter, create, own_settings, replace
from tests.harness.ageing import (DAY_MS, FREQUENT_CHECKS, NINETY_DAYS, arrive_long_ago, backdate, confirm_as_the_status_says, days_ago, first_offset,
                                  let_retention_run, missing_defaults, write_aged)
from tests.harness.batches import batch
from tests.harness.metrics import scrape
from tests.harness.old_situations import left_by
from tests.harness.penstock import TMP, Broker, run, wait_for
from tests.harness.restoring import BackedUpBroker
from tests.harness.tables import settings_in
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, TieredBroker


def with_history(name, *settings, ages=(60, 30, 1), **more):
    broker = Broker(name, [FREQUENT_CHECKS, *settings], **more)
    create(broker.start().client(), "history")
    write_aged(broker, "history", *ages)
    return broker


def restart_with(broker, *settings):
    """Kills the broker, and replaces the settings of the test."""
    broker.settings = [line for line in broker.settings if line == FREQUENT_CHECKS or "http" in line] + list(settings)
    return broker.restart()


def start_after_retention(broker):
    arrive_long_ago(broker, "history")
    let_retention_run(broker)
    return first_offset(broker, "history")


def in_effect(broker, key):
    return settings_in(broker.cli("configs", "describe", "-n", "1", "-J", key))[key] or ""


def a_missing_line_waits_for_the_confirmation():
    broker = with_history("missing", NINETY_DAYS, http=True)
    assert not missing_defaults(broker) and not own_settings(broker.client(), BROKER, "")
    assert replace(broker.client(), BROKER, "", {}) == 0  # it leaves the records alone
    for _ in range(2):
        assert start_after_retention(restart_with(broker)) == 0
    assert "log.retention.ms=7776000000" in missing_defaults(broker)[0] and broker.has_logged("options.missing")
    assert scrape(broker)['penstock_health_problems{check="default_missing"}'] == 1
    assert any("cleanup.confirmed=true --execute" in one["text"] for one in broker.get("/overview")["health"])

    create(broker.client(), "ancient")
    write_aged(broker, "ancient", 100)
    wait_for(lambda: first_offset(broker, "ancient") == 1, "the old value, which still frees the disk")

    confirm_as_the_status_says(broker)
    assert start_after_retention(broker) == 2 and not missing_defaults(broker)
    wait_for(lambda: not own_settings(broker.client(), BROKER, ""), "the removal of the confirmation")
    assert not missing_defaults(restart_with(broker))

    write_aged(restart_with(broker, NINETY_DAYS), "ancient", 30)
    let_retention_run(restart_with(broker))
    assert first_offset(broker, "ancient") == 1, "a confirmation counts once"
    broker.stop()


def a_written_value_is_obeyed_at_once():
    broker = with_history("written", NINETY_DAYS, ages=(80, 60, 40, 20, 1))
    assert start_after_retention(restart_with(broker, "log.retention.ms=70d")) == 1 and not missing_defaults(broker)
    restart_with(broker).cli("configs", "set", "-t", "history", "retention.ms=50d")
    assert start_after_retention(broker) == 2
    broker.cli("configs", "delete", "-t", "history", "retention.ms")
    broker.cli("cluster", "defaults", "log.retention.ms=30d", "--execute")
    assert start_after_retention(broker) == 3 and not missing_defaults(broker)
    broker.cli("cluster", "defaults", "log.retention.ms=", "--execute")
    assert start_after_retention(broker) == 3 and "=%d." % (70 * DAY_MS) in missing_defaults(broker)[0]
    broker.environment["KAFKA_LOG_RETENTION_HOURS"] = "168"
    broker.command = lambda port=0: [*Broker.command(broker, port), "--environment"]
    assert start_after_retention(broker.restart()) == 4
    del broker.environment["KAFKA_LOG_RETENTION_HOURS"]
    assert not missing_defaults(broker.restart()), "the last value was no longer than the built-in one"
    broker.stop()


def deleting_a_dynamic_value_needs_no_confirmation():
    broker = with_history("dynamic", ages=())
    broker.cli("configs", "set", "-n", "1", "log.retention.ms=90d")
    wait_for(lambda: b"defaults.1.log.retention.ms" in Path(broker.dir, "metadata.copy").read_bytes(), "the record")
    write_aged(broker, "history", 30, 1)
    assert start_after_retention(broker.restart()) == 0
    broker.cli("configs", "delete", "-n", "1", "log.retention.ms")
    assert start_after_retention(broker) == 1 and not missing_defaults(broker.restart())
    assert "options.missing" not in broker.text()
    broker.stop()


def a_reload_is_like_a_restart():
    file = Path(TMP, "reloaded.properties")
    file.write_text("")
    broker = Broker("reloaded", [FREQUENT_CHECKS])
    broker.command = lambda port=0: [*Broker.command(broker, port), "-c", str(file)]
    create(broker.start().client(), "history")
    file.write_text(NINETY_DAYS + "\n")
    broker.process.send_signal(signal.SIGHUP)
    wait_for(lambda: b"7776000000" in Path(broker.dir, "metadata.copy").read_bytes(), "the record")
    write_aged(broker, "history", 30)
    file.write_text("")
    broker.process.send_signal(signal.SIGHUP)
    wait_for(lambda: missing_defaults(broker), "the warning")
    assert start_after_retention(broker) == 0
    broker.stop()


def every_default_that_deletes_is_kept():
    values = {"log.cleanup.policy": "compact", "log.cleaner.delete.retention.ms": str(30 * DAY_MS),
              "log.cleaner.min.compaction.lag.ms": str(100 * DAY_MS),
              "penstock.tier.delete.delay.ms": str(30 * DAY_MS)}
    broker = with_history("all", *map("=".join, values.items()), faults=True)
    restart_with(broker).shift_clock(70 * DAY_MS)
    assert {key: in_effect(broker, key) for key in values} == values | {"log.cleanup.policy": ""}
    del values["log.cleanup.policy"]
    assert all("%s=%s." % pair in missing_defaults(broker)[0] for pair in values.items())
    create(broker.client(), "deleted", {"cleanup.policy": "delete"})
    write_aged(broker, "deleted", 1)
    wait_for(lambda: first_offset(broker, "deleted") == 1, "retention")
    assert first_offset(broker, "history") == 0
    confirm_as_the_status_says(broker)
    wait_for(lambda: first_offset(broker, "history") == 3, "the built-in defaults")
    broker.stop()


def a_missing_policy_compacts_nothing():
    quick = ["log.cleaner.backoff.ms=20", "log.roll.ms=1000"]
    broker = with_history("policy", *quick, "log.cleanup.policy=compact", ages=())
    client = restart_with(broker, *quick).client()
    assert "keep all records" in missing_defaults(broker)[0]
    create(client, "later")
    create(client, "witness", {"cleanup.policy": "compact"})
    for topic in "history", "later", "witness":
        for age in 30, 20, 10:
            assert client.produce(topic, batch([b"v"], days_ago(age), keys=[b"same"]))[0] == 0
    broker.wait_for_event("/witness-0 offset=")
    for topic in "history", "later":
        assert client.produce(topic, batch([b"v"], keys=[None]))[0] == 0 and len(client.read_all(topic)) == 4
    broker.stop()


def the_record_survives_a_full_disk_and_a_changed_bit():
    broker = with_history("faults", faults=True, ages=())
    broker.settings.append(NINETY_DAYS)
    write_aged(broker.restart(), "history", 30)
    broker.kill()
    segment = max(Path(broker.dir, "__cluster_metadata-0").glob("*.log"))
    assert b"7776000000" in segment.read_bytes()
    segment.write_bytes(segment.read_bytes().replace(b"7776000000", b"0776000000"))
    assert start_after_retention(restart_with(broker)) == 0 and broker.has_logged("metadata.repaired")

    broker.fail("pwritev", "__cluster_metadata-0/*.log", "ENOSPC", after=1)
    assert alter(broker.client(), BROKER, "", {"penstock.log.cleanup.confirmed": "true"})[0] == 0
    broker.wait_for_event(" options.unrecorded ")
    wait_for(lambda: first_offset(broker, "history") == 1, "the room that the confirmation makes")
    broker.work()
    wait_for(lambda: not own_settings(broker.client(), BROKER, ""), "the next attempt")
    assert not missing_defaults(broker.restart())
    broker.stop()


def a_restore_brings_the_default_along():
    broker = BackedUpBroker("restored", [NINETY_DAYS]).start()
    broker.create_tiered("history")
    broker.fill("history", 14, timestamp=days_ago(30))
    broker.wait_for_offset("history", EARLIEST_LOCAL, 8)
    broker.stop()
    broker.settings.remove(NINETY_DAYS)
    backdate(broker.objects("history"), 30)
    broker.come_back()
    arrive_long_ago(broker, "history")
    broker.resume_cleanup()
    broker.let_rounds_pass()
    assert broker.offset("history", EARLIEST) == 0
    confirm_as_the_status_says(broker)
    broker.wait_for_offset("history", EARLIEST, 14)
    broker.stop()


# ---- data without a record ----

# The functions whose names end with 0_5 ran on that release, which did not record its defaults.

def kept_for_two_weeks_by_0_5(broker):
    """The second record is from the future, so that it never expires."""
    broker.settings += ["log.retention.hours=336", "log.message.timestamp.after.max.ms=%d" % (40000 * DAY_MS)]
    create(broker.start().client(), "history")
    write_aged(broker, "history", 10, -30000)
    broker.stop()


def old_records_show_that_the_line_went_missing_in_an_upgrade():
    broker = left_by(kept_for_two_weeks_by_0_5, Broker("upgraded", [FREQUENT_CHECKS])).start()
    assert "nothing expires" in missing_defaults(broker)[0]
    assert start_after_retention(broker) == 0 and start_after_retention(broker.restart()) == 0
    confirm_as_the_status_says(broker)
    assert start_after_retention(broker) == 1
    broker.stop()


def tiered_for_ninety_days_by_0_5(broker):
    broker.settings.append(NINETY_DAYS)
    broker.start().create_tiered("history")
    broker.fill("history", 8, timestamp=days_ago(30))
    broker.fill("history", 6)
    broker.wait_for_offset("history", EARLIEST_LOCAL, 12)
    broker.stop()


def old_objects_show_it_too():
    broker = left_by(tiered_for_ninety_days_by_0_5, TieredBroker("tiered"))
    broker.start().wait_for_event(" options.missing ").restart().let_rounds_pass()
    assert broker.offset("history", EARLIEST) == 0 and missing_defaults(broker)
    broker.stop()


def a_record_from_1970_in_0_5(broker):
    create(broker.start().client(), "history")
    write_aged(broker, "history", 30)
    wait_for(lambda: first_offset(broker, "history") == 1, "retention")
    broker.stop()
    restart_with(broker, "log.retention.check.interval.ms=36000000")
    assert broker.client().produce("history", batch([b"v"], 1000))[0] == 0
    broker.stop()


def a_producer_with_an_unset_clock_proves_nothing():
    broker = left_by(a_record_from_1970_in_0_5, Broker("unset", [FREQUENT_CHECKS])).start()
    assert start_after_retention(broker) == 2 and not missing_defaults(broker)
    broker.stop()


def young_objects_of_0_5(broker):
    broker.start().create_tiered("tiered")
    broker.fill("tiered", 6)
    broker.wait_for_offset("tiered", EARLIEST_LOCAL, 4)
    broker.stop()


def a_replay_expires_while_the_store_is_still_checked():
    broker = left_by(young_objects_of_0_5, TieredBroker("replayed", [FREQUENT_CHECKS]))
    create(broker.start().client(), "history")
    write_aged(broker, "history", 30)
    assert start_after_retention(broker) == 1 and not missing_defaults(broker)
    broker.stop()


def six_days_old_in_0_5(broker):
    create(broker.start().client(), "history")
    write_aged(broker, "history", 6)
    broker.stop()


def a_user_who_set_nothing_sees_nothing():
    broker = left_by(six_days_old_in_0_5, Broker("absent", [FREQUENT_CHECKS], faults=True))
    broker.shift_clock(14 * DAY_MS)
    broker.start()
    wait_for(lambda: first_offset(broker, "history") == 1, "retention after two weeks")
    assert broker.client().produce("history", batch([b"old"], days_ago(400)))[0] == 0  # its file has the real time
    wait_for(lambda: first_offset(broker, "history") == 2, "the expiry of a record that was sent with an old timestamp")
    assert not missing_defaults(broker) and "options.missing" not in broker.text()
    broker.stop()


run(a_missing_line_waits_for_the_confirmation, a_written_value_is_obeyed_at_once, a_reload_is_like_a_restart, every_default_that_deletes_is_kept,
    the_record_survives_a_full_disk_and_a_changed_bit, a_restore_brings_the_default_along, deleting_a_dynamic_value_needs_no_confirmation,
    a_missing_policy_compacts_nothing)
run(old_records_show_that_the_line_went_missing_in_an_upgrade, old_objects_show_it_too, a_user_who_set_nothing_sees_nothing,
    a_producer_with_an_unset_clock_proves_nothing, a_replay_expires_while_the_store_is_still_checked)

#!/usr/bin/env -S PYTHONPATH=. python3
"""A switch changes nothing that its plan does not name."""
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, create, own_settings
from tests.harness.mirroring import Target, await_copy, end_offsets, mirror_settings
from tests.harness.penstock import BUILD, Broker, run
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, copy_groups, groups_of, write

ORDERS = "orders", 0
WEEK_MS = "604800000"


def settings_of(node: Broker, topic: str) -> dict[str, str]:
    return own_settings(node.client(), TOPIC, topic)


def turn_around(standby: Broker, active: Broker) -> None:
    standby.stop()
    standby.settings += mirror_settings(standby.dir + ".properties", active, properties=FAST_SOURCE)
    standby.start()


def a_drill_pins_no_default_and_names_what_was_deleted():
    home = Broker("home", FAST_GROUPS).keep_port().start()
    for topic, settings in ("orders", {}), ("pinned", {"retention.ms": WEEK_MS}), ("retired", {}):
        create(home.client(), topic, settings)
        write(home, topic, 5)
    for group in "billing", "indexer":
        assert groups_of(home).commit(group, {ORDERS: 3}) == 0
    away = Target(home, "away", FAST_GROUPS, properties=FAST_SOURCE).start()
    await_copy(home, away, "orders", "pinned", "retired")
    assert away.mirror("promote", *NOW).stderr == ""
    assert away.client().delete_topic("retired") == 0 and groups_of(away).delete_group("indexer") == 0
    turn_around(home, away)
    Target.mirror(home, "attach", "--execute")
    copy_groups(home)
    for flags in (), NOW:
        warnings = Target.mirror(home, "promote", *flags).stderr
        assert "with their records: retired;" in warnings and "that they have here: indexer;" in warnings
    assert end_offsets(home, "retired") == {0: 5} and groups_of(home).committed("indexer") == {ORDERS: (3, "")}
    command = [Path(BUILD, "penstock"), "cluster", "defaults", "log.retention.ms=90d", "log.roll.ms=1d", "-b", "127.0.0.1:%d" % home.port]
    warnings = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60).stderr
    assert "their own retention.ms: pinned;" in warnings and warnings.count("warning") == 1
    for node in home, away:
        assert settings_of(node, "orders") == {} and settings_of(node, "pinned") == {"retention.ms": WEEK_MS}
        node.stop()


def a_differing_default_stays_also_without_the_source():
    source = Broker("lost", ["log.retention.hours=1000", "log.roll.hours=1"]).start()
    create(source.client(), "orders")
    target = Target(source, "survivor", ["log.roll.ms=3600000"], properties=FAST_SOURCE).start()
    await_copy(source, target, "orders")
    target.mirror("status", "--max-lag", "0s")
    source.stop()
    warnings = target.restart().mirror("promote", "--force", "--execute").stderr
    assert "keep retention.ms=3600000000 as their own setting, because the default here is %s: orders;" % WEEK_MS in warnings
    assert "not known which topics" in warnings and "not known which groups" in warnings
    assert settings_of(target, "orders") == {"retention.ms": "3600000000"}
    target.stop()


def attach_names_every_topic_that_it_refuses():
    old, topics = Broker("old").keep_port().start(), ("first", "good", "second")
    for topic in topics:
        create(old.client(), topic)
        write(old, topic, 1)
    new = Target(old, "new", properties=FAST_SOURCE).start()
    await_copy(old, new, *topics)
    new.mirror("promote", *NOW)
    for node in new, old:
        create(node.client(), "unrelated")
        write(node, "unrelated", 1)
    for topic in "first", "second":
        write(old, topic, 1)
    turn_around(old, new)
    errors = Target.mirror(old, "attach", *topics, "unrelated", "unknown", "--execute", status=1).stderr
    assert [errors.count(name) for name in ("of first:", "of second:", "unrelated", "unknown", "good")] == [1, 1, 1, 1, 0], errors
    write(old, "good", 1)
    old.stop()
    new.stop()


run(a_drill_pins_no_default_and_names_what_was_deleted, a_differing_default_stays_also_without_the_source, attach_names_every_topic_that_it_refuses)

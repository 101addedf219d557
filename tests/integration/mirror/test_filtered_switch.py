#!/usr/bin/env -S PYTHONPATH=. python3
"""After a promotion, a filtered topic goes on with the first record that it lacks."""
from tests.harness.admin import TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.mirroring import Target, await_copy, committed_records, mirror_settings
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW

LARGE = b"x" * 1000  # it waits until the filtered topic's limit is raised


def first_node(name: str, partitions: int = 1) -> Broker:
    node = Broker(name, FAST_GROUPS).keep_port().start()
    create(node.client(), "orders", {}, partitions)
    create(node.client(), "view", {"penstock.copy.of": "orders", "max.message.bytes": "500"})
    send(node, b"first")
    return node


def send(node: Broker, value: bytes, partition: int = 0) -> list[bytes]:
    """Returns the values of the filtered topic, once it has this one."""
    assert node.client().produce("orders", batch([value]), partition)[0] == 0
    return wait_for(lambda: value in (values := [one.value for one in committed_records(node, "view")]) and values, "the copy", 60)


def attach(node: Broker) -> None:
    wait_for(lambda: Target.mirror(node, "attach", "orders", "view", "--execute", status=None).returncode == 0, "the attach", 60)


def switch(active: Broker, standby: Broker | str, *, is_forced: bool = False) -> Broker:
    """Stops `active`, and returns the promoted node. `standby` is a stopped node, or the name of a new one."""
    node = Broker(standby, FAST_GROUPS).keep_port() if isinstance(standby, str) else standby
    node.settings = [one for one in node.settings if not one.startswith("penstock.mirror.")]
    node.settings += mirror_settings(node.dir + ".properties", active, properties=FAST_SOURCE)
    node.start()
    if node is standby:
        attach(node)
    await_copy(active, node, "orders", "view")
    if is_forced:
        wait_for(lambda: Target.mirror(node, "status", "--max-lag", "0s", status=None).returncode == 0, "the settings", 60)
        active.stop()
        Target.mirror(node, "promote", "--force", "--execute")
    else:
        Target.mirror(node, "promote", *NOW)
        active.stop()
    return node


def fail_over_while_behind(active: Broker, standby: Broker | str, partition: int) -> None:
    assert active.client().produce("orders", batch([LARGE]), partition)[0] == 0
    node = switch(active, standby, is_forced=True)
    assert alter(node.client(), TOPIC, "view", {"max.message.bytes": "5000"})[0] == 0
    assert send(node, b"last", partition) == [b"first", LARGE, b"last"]
    node.stop()


def a_source_partition_without_copies_is_not_skipped():
    fail_over_while_behind(first_node("wide", 2), "wide-standby", 1)


def the_way_back_skips_nothing():
    home = first_node("home")
    fail_over_while_behind(switch(home, "away"), home, 0)


def the_copies_of_a_third_cluster_are_not_repeated():
    a = first_node("a")
    b = switch(a, "b")
    send(b, b"second")
    c = switch(switch(b, a), "c")
    assert send(c, b"last") == [b"first", b"second", b"last"]
    c.stop()


def a_failover_right_after_an_attach_keeps_the_link():
    old = first_node("old")
    new = switch(old, "new")
    old.settings += mirror_settings(old.dir + ".properties", new)
    attach(old.start())
    new.kill()
    Target.mirror(old, "promote", "--force", "--execute")
    assert own_settings(old.client(), TOPIC, "view").get("penstock.copy.of") == "orders"
    assert send(old, b"last") == [b"first", b"last"]
    old.stop()


run(a_source_partition_without_copies_is_not_skipped, the_way_back_skips_nothing, the_copies_of_a_third_cluster_are_not_repeated,
    a_failover_right_after_an_attach_keeps_the_link)

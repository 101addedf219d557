"""The commands show a group's lag in seconds as the JSON API does, and --watch repeats them."""
import json
import os
import re
import signal
import subprocess
import time

from tests.harness.batches import batch
from tests.harness.groups import GroupClient
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.queue_client import tear_off
from tests.harness.terminal import on_terminal, read_screen, start_on_terminal
from tests.harness.tiering import EARLIEST_LOCAL, TieredBroker
from tests.harness.transactions import Producer

HOUR_S = 3600
MANY = 1200  # more than one request asks about


def objects(*words):
    return [json.loads(line) for line in broker.cli(*words, "-J").splitlines()]


def commit(group, offsets):
    assert groups.commit(group, offsets) == 0


def watch(*words, stderr=None):
    return subprocess.Popen([os.path.join(BUILD, "penstock"), *words, "--watch", "-b", "127.0.0.1:%d" % broker.port], text=True,
                            stdout=subprocess.PIPE, stderr=stderr)


def the_command_agrees_with_the_api():
    assert client.create_topic("orders", 2)[0] == 0
    for hours in 30, 2, 1:
        assert client.produce("orders", batch([b"v"], int(time.time() - hours * HOUR_S - 90) * 1000))[0] == 0
    producer = Producer(broker.client(), "shop")
    assert producer.send("orders", [b"v"], 1)[0] == 0 and producer.end() == 0
    wait_for(lambda: broker.get("/topics/orders/partitions")["partitions"][1]["end"] == 2, "the marker")
    for committed, hours, cell in (0, 30, "1d6h"), (1, 2, "2h"), (3, 0, "0s"):
        commit("billing", {("orders", 0): committed, ("orders", 1): 1})
        (listed,), rows, api = objects("groups", "list"), objects("groups", "describe", "billing"), broker.get("/groups/billing")
        assert listed["lag_s"] // HOUR_S == rows[0]["lag_s"] // HOUR_S == api["lag_s"] // HOUR_S == hours and listed["lag_s_complete"]
        assert listed["lag"] == api["lag_records"] == 3 - committed and (rows[1]["lag"], rows[1]["lag_s"]) == (0, 0), "a marker is no lag"
        for line in "groups list", "groups describe billing":
            text = on_terminal(broker.port, *line.split())
            assert "TIME-LAG" in text and " " + cell in text and max(map(len, text.splitlines())) <= 80, text


def an_unknown_age_is_not_zero():
    assert client.produce("orders", batch([b"v"], -1))[0] == 0
    (listed,) = objects("groups", "list")
    assert (listed["lag"], listed["lag_s"], listed["lag_s_complete"]) == (1, None, False), listed


def a_partition_without_a_commit_makes_a_lower_bound():
    commit("partly", {("orders", 1): 2})
    assert re.search(r"partly .* 0\+ +0s\+", broker.cli("groups", "list"))


def expired_records_count_in_the_time_lag_as_in_the_lag():
    broker.cli("topics", "create", "brief", "-c", "penstock.ttl.ms=%d" % (2 * HOUR_S * 1000))
    for hours in 5, 1:
        assert client.produce("brief", batch([b"v"], int(time.time() - hours * HOUR_S - 90) * 1000))[0] == 0
    commit("late", {("brief", 0): 0})
    (row,) = objects("groups", "describe", "late")
    assert (row["lag"], row["lag_s"] // HOUR_S) == (2, 5), row


def the_first_look_gives_the_age_of_a_tiered_record():
    """The broker waits only briefly for a download, so a busy machine gets several chances."""
    tiered = TieredBroker("tiered", ["offsets.topic.num.partitions=1", "penstock.log.durable=false"]).start()
    coordinator = GroupClient(tiered.port)
    coordinator.find_coordinator("far")

    def first_look(topic):
        tiered.create_tiered(topic)
        tiered.fill(topic, 6, timestamp=int(time.time() - 3 * HOUR_S - 90) * 1000)
        tiered.wait_for_offset(topic, EARLIEST_LOCAL, 4)
        assert coordinator.commit(topic, {(topic, 0): 1}) == 0
        return json.loads(tiered.cli("groups", "describe", topic, "-J"))["lag_s"] or 0

    assert any(first_look("old-%d" % i) // HOUR_S == 3 for i in range(5))
    tiered.stop()


def a_pipe_gets_whole_rounds_until_its_reader_leaves():
    broker.cli("queues", "create", "mail")
    headings = {"groups list": "GROUP", "queues list": "QUEUE", "queues describe mail": "QUEUE"}
    watchers = [(watch(*line.split()), heading) for line, heading in headings.items()]
    for watcher, heading in watchers:
        text = ""
        while text.count(heading) < 2:
            text += watcher.stdout.readline() or "ended: " + heading
        assert len(re.findall(r"(?m)^\d{4}-.*\n" + heading, text)) == 2 and "\033" not in text, text
        watcher.stdout.close()
    assert [watcher.wait(60) for watcher, _ in watchers] == [-signal.SIGPIPE] * 3


def a_queue_that_needs_a_repair_can_be_watched():
    tear_off(broker, "mail.dead")
    watcher = watch("queues", "describe", "mail", "-J", stderr=subprocess.PIPE)
    assert len({json.loads(watcher.stdout.readline())["time_ms"] for _ in range(2)}) == 2
    watcher.terminate()
    assert "mail" in watcher.communicate(timeout=60)[1]
    assert watch("queues", "describe", "typo").wait(60) == 1


def a_terminal_is_redrawn_until_ctrl_c():
    watcher, screen = start_on_terminal(broker.port, "groups", "describe", "billing", "--waiting", "--watch")
    seen = ""
    while seen.count("total lag") < 2:
        seen += read_screen(screen, "total lag") or "ended: total lag"
    watcher.send_signal(signal.SIGINT)
    assert watcher.wait(60) == -signal.SIGINT and seen.count("\033[2J") >= 2, seen


def a_watch_outlasts_a_restart_but_not_a_typo():
    assert watch("groups", "describe", "typo").wait(60) == 1
    watcher = watch("groups", "describe", "billing", "-J", "-X", "request.timeout.ms=1000", stderr=subprocess.PIPE)
    first = json.loads(watcher.stdout.readline())
    broker.kill()
    assert any("trying again" in line for line in watcher.stderr)
    broker.start()
    broker.cli("groups", "reset-offsets", "billing", "-t", "orders", "--to-earliest", "--execute")
    later = next(row for row in map(json.loads, watcher.stdout) if row["committed"] == 0)
    assert later["time_ms"] > first["time_ms"]
    watcher.terminate()
    watcher.wait(60)


def each_of_many_groups_gets_its_own_age():
    for i in range(MANY):
        commit("many-%04d" % i, {("orders", 0): i % 3})
    hours = [row["lag_s"] // HOUR_S for row in objects("groups", "list") if row["group"].startswith("many-")]
    assert hours == [30, 2, 1] * (MANY // 3)


broker = Broker("lag", ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=1",
                        "penstock.log.durable=false"], http=True).keep_port().start()
client, groups = broker.client(), GroupClient(broker.port)
groups.find_coordinator("billing")
run(the_command_agrees_with_the_api, an_unknown_age_is_not_zero, a_terminal_is_redrawn_until_ctrl_c, a_pipe_gets_whole_rounds_until_its_reader_leaves,
    a_partition_without_a_commit_makes_a_lower_bound, expired_records_count_in_the_time_lag_as_in_the_lag, a_queue_that_needs_a_repair_can_be_watched,
    the_first_look_gives_the_age_of_a_tiered_record, each_of_many_groups_gets_its_own_age, a_watch_outlasts_a_restart_but_not_a_typo)
broker.stop()

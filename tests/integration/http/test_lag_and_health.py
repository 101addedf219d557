"""The command line, the JSON API and the metrics agree on lag, resets and health, and claim nothing they do not know."""
import json
import os
import shutil
import subprocess
import time

from tests.harness.batches import batch
from tests.harness.consumer_protocol import ConsumerClient, Member, settle
from tests.harness.groups import GroupClient, encode_assignment, encode_subscription
from tests.harness.penstock import BUILD, Broker, run, wait_for
from tests.harness.transactions import Producer

HOUR_MS = 3600 * 1000


def cli(*words, text=""):
    return subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], input=text, text=True,
                          capture_output=True, timeout=60)


def metric(name, path="/metrics", **labels):
    """Returns the value, or None if there is no such series."""
    with broker.send(path) as response:
        series = dict(line.rsplit(" ", 1) for line in response.read().decode().splitlines() if not line.startswith("#"))
    value = series.get("penstock_%s{%s}" % (name, ",".join('%s="%s"' % label for label in labels.items())))
    return None if value is None else float(value)


def fill(topic, *counts, age_ms=0):
    assert client.create_topic(topic, len(counts))[0] == 0
    for partition, count in enumerate(counts):
        assert client.produce(topic, batch([b"v"] * count, int(time.time() * 1000) - age_ms), partition)[0] == 0


def coordinator(group, kind=GroupClient):
    connection = kind(broker.port)
    connection.find_coordinator(group)
    return connection


def join(group, topic, *partitions):
    """Returns a function that commits as the group's only member."""
    connection = coordinator(group)
    _, generation, _, _, member, _ = connection.join(group, offers=[("range", encode_subscription([topic]))], session=600000)
    assigned = encode_assignment({topic: partitions}, b"ud")
    assert connection.sync(group, generation, member, {member: assigned})[0] == 0
    return lambda offsets: connection.commit(group, offsets, generation, member)


def a_group_without_commits_is_not_keeping_up():
    fill("fresh", 30, 12)
    commit = join("classic", "fresh", 0, 1, 1, 9)
    settle(Member(coordinator("modern", ConsumerClient), "modern", "m", names=["fresh"]))
    for name in ("classic", "modern"):
        group = broker.get("/groups/" + name)
        assert (group["word"], group["lag_records"], group["uncommitted_records"]) == ("no commits", None, 42), group
        rows = broker.get("/groups/%s/offsets" % name)["partitions"]
        assert [(row["partition"], row["committed"], row["end"]) for row in rows] == [(0, None, 30), (1, None, 12)], rows
        assert metric("group_uncommitted_records", group=name, topic="fresh") == 42
    commit({("fresh", 0): 30})
    group = broker.get("/groups/classic")
    assert (group["word"], group["lag_records"], group["uncommitted_records"]) == ("no commits", 0, 12), group
    assert "total lag at least 0; records in partitions without a commit: 12" in cli("groups", "describe", "classic").stdout
    row = json.loads(cli("groups", "describe", "classic", "-J").stdout.splitlines()[0])
    assert (row["total_lag"], row["total_lag_exact"]) == (0, False), row
    commit({("fresh", 1): 12})
    assert broker.get("/groups/classic")["word"] == "keeping up"


def a_stopped_group_has_uncommitted_records_too():
    fill("half", 30, 12)
    coordinator("stopped").commit("stopped", {("half", 0): 30})
    assert metric("group_uncommitted_records", group="stopped", topic="half") == broker.get("/groups/stopped")["uncommitted_records"] == 12


def a_transaction_marker_is_no_lag():
    assert client.create_topic("txn")[0] == 0
    producer = Producer(broker.client(), "marks")
    assert producer.send("txn", [b"v"] * 3) == (0, 0) and producer.end() == 0
    wait_for(lambda: broker.get("/topics/txn/partitions")["partitions"][0]["end"] == 4, "the marker")
    for committed, lag in ((2, 2), (3, 0)):
        assert coordinator("marked").commit("marked", {("txn", 0): committed}) == 0
        assert metric("group_lag_records", group="marked", topic="txn") == broker.get("/groups/marked")["lag_records"] == lag
    assert metric("group_lag_seconds", group="marked", topic="txn") == 0
    assert client.produce("txn", batch([b"v"], int(time.time() * 1000) - HOUR_MS))[0] == 0
    assert broker.get("/groups/marked")["lag_s"] >= 3600, "the age is the record's, not the marker's"


def lag_in_seconds_is_the_oldest_of_all_partitions():
    fill("stuck", 1, 1, age_ms=2 * HOUR_MS)
    assert client.produce("stuck", batch([b"v"] * 100), 1)[0] == 0
    join("slow", "stuck", 0, 1)({("stuck", 0): 0, ("stuck", 1): 1})
    group = broker.get("/groups/slow")
    assert group["lag_s"] >= 7200 and group["word"] in ("behind", "stalled"), group
    assert metric("group_lag_seconds", group="slow", topic="stuck") >= 7200


def a_partial_lag_is_marked_as_a_lower_bound():
    assert client.create_topic("timeless", 2)[0] == 0
    for partition, timestamp in enumerate((int(time.time() * 1000) - HOUR_MS, -1)):  # -1: the age is unknown
        assert client.produce("timeless", batch([b"v"], timestamp), partition)[0] == 0
    for committed, complete in ((0, 0), (1, 1)):
        assert coordinator("partly").commit("partly", {("timeless", 0): 0, ("timeless", 1): committed}) == 0
        assert broker.get("/groups/partly")["lag_s_complete"] == complete
        assert metric("group_lag_seconds", group="partly", topic="timeless") >= 3600
        assert metric("group_lag_complete", group="partly", topic="timeless") == complete


def deleted_records_are_no_lag():
    fill("trimmed", 100)
    assert coordinator("late").commit("late", {("trimmed", 0): 10}) == 0
    assert broker.ask("DELETE", "/topics/trimmed/records", {"before": {"0": 90}})[0] == 200
    assert json.loads(cli("groups", "describe", "late", "-J").stdout)["lag"] == 10
    assert broker.get("/groups/late")["lag_records"] == metric("group_lag_records", group="late", topic="trimmed") == 10


def a_group_whose_unread_records_are_gone_is_not_keeping_up():
    fill("expired", 1000, 10)
    for name in "overtaken", "$(overtaken)":
        assert coordinator(name).commit(name, {("expired", 0): 10, ("expired", 1): 10}) == 0
    assert client.delete_records("expired", 1000)[0] == 0
    group = broker.get("/groups/overtaken")
    assert (group["word"], group["lag_records"], group["missed_records"]) == ("missed records", 0, 990), group
    assert metric("group_missed_records", group="overtaken", topic="expired") == 990
    assert [json.loads(line)["missed"] for line in cli("groups", "describe", "overtaken", "-J").stdout.splitlines()] == [990, 0]
    assert "reset-offsets GROUP " in cli("groups", "describe", "$(overtaken)").stdout
    described = cli("groups", "describe", "overtaken").stdout
    assert "up to 990 records" in described, described
    (advice,) = (line.split() for line in described.splitlines() if "reset-offsets" in line)
    assert cli(*advice[1:]).returncode == 0
    assert [row["committed"] for row in broker.get("/groups/overtaken/offsets")["partitions"]] == [1000, 10]
    assert (broker.get("/groups/overtaken")["word"], metric("group_missed_records", group="overtaken", topic="expired")) == ("keeping up", 0)


def share_groups_and_redrives_are_not_told_to_reset():
    fill("passed", 10)
    groups = {"sharing": ["--share"], "penstock-redrive:passed:jobs": []}
    for name, flags in groups.items():
        assert cli("groups", "reset-offsets", name, *flags, "-t", "passed", "--to-earliest", "--execute").returncode == 0
    assert client.delete_records("passed", 6)[0] == 0
    for name in groups:
        described = cli("groups", "describe", name).stdout
        assert "up to 6 records" in described and "reset-offsets" not in described, described
        assert cli("groups", "delete", name).returncode == 0


def a_deleted_marker_is_no_missed_record():
    assert client.delete_records("txn", 4)[0] == 0
    assert broker.get("/groups/marked")["missed_records"] == 0


def resets_follow_one_rule():
    fill("read", 100)
    fill("unread", 100)
    assert coordinator("moved").commit("moved", {("read", 0): 50}) == 0
    for expected, body, words in (
            ([60], {"to": "shift", "value": 10, "topics": {"read": None}}, "-t read --shift-by 10"),
            ([100], {"to": "offset", "value": 999, "topics": {"unread": None}}, "-t unread --to-offset 999"),
            ([0], {"to": "time", "value": -1, "topics": {"read": None}}, "-t read --by-duration P36500D"),
            ("no committed offset", {"to": "shift", "value": 10, "topics": {"unread": None}}, "-t unread --shift-by 10"),
            ("no such partition", {"to": "latest", "topics": {"read": [0, 7]}}, "-t read:0,7 --to-latest"),
            ("none", {"to": "latest", "topics": {"read": None, "none": None}}, "-t read -t none --to-latest")):
        status, plan = broker.ask("POST", "/groups/moved/offsets", body)
        done = cli("groups", "reset-offsets", "moved", "-J", *words.split())
        if isinstance(expected, str):
            assert status == 422 and expected in plan["detail"] and done.returncode == 1 and expected in done.stderr, (plan, done)
        else:
            assert [p["new"] for p in plan["partitions"]] == [json.loads(line)["offset"] for line in done.stdout.splitlines()] == expected


def offset_files_of_kafka_and_of_spreadsheets_are_read():
    fill("warehouse.inventory.stock-levels", 5)
    reset = lambda text: cli("groups", "reset-offsets", "filed", "--from-file", "-", "--export", text=text)
    for form in ('"%s",0,2\n\n', '\ufeff"%s","0","2"\r\n \r\n', "%s, 0, 2", "%s;0;2\n"):
        assert reset(form % "warehouse.inventory.stock-levels").stdout == "warehouse.inventory.stock-levels,0,2\n", form
    for text in ("t,0", "g,t,0,2", ",0,2", "t,0,-1"):
        assert "line 1: expected" in reset(text).stderr, text


def names_cannot_control_the_terminal():
    name = "x\x1b[2J\nbilling"
    join(name, "fresh", 0)
    for verb in ("list", "describe"):
        shown = cli("groups", verb).stdout
        assert r"x\x1b[2j\x0abilling" in shown.lower() and "\x1b" not in shown, shown


def partitions_report_their_leader():
    assert [metric("partition_" + name, "/metrics/partitions", topic="fresh", partition=1)
            for name in ("leader", "replicas", "in_sync_replicas", "under_replicated", "leader_is_preferred")] == [1, 1, 1, 0, 1]


def damage_is_a_problem_until_it_is_deleted():
    global client
    one = batch([b"v" * 100])
    assert client.create_topic("harmed", 2)[0] == 0
    for partition in [0, 1] * 100:
        assert client.produce("harmed", one, partition)[0] == 0
    broker.stop()
    for partition in (0, 1):
        with open("%s/harmed-%d/%020d.log" % (broker.dir, partition, 0), "r+b") as segment:
            segment.seek(len(one))
            segment.write(bytes(100))
    client = broker.start().client()
    assert client.fetch("harmed", 1)[0] != 0
    worst = broker.get("/overview")["health"][0]
    assert worst["level"] == "bad" and "1 partition has damaged records" in worst["text"], worst
    assert broker.get("/topics/harmed/records?from=oldest&partition=1")[-1]["end"]["partitions_left_out"] == 1
    assert metric("health_problems", check="damaged") == 2
    done = cli("cluster", "status")
    assert done.returncode == 1 and "  harmed 1  on broker 1\n" in done.stdout and "2 partitions have damaged" in done.stdout, done
    assert {"topic": "harmed", "partition": 0, "problem": "damaged", "node": 1} in map(json.loads, cli("cluster", "status", "-J").stdout.splitlines())
    done = cli("doctor", "-q")
    assert done.returncode == 1 and done.stdout.startswith("FAILED partitions"), done
    status, problem = broker.ask("GET", "/topics/harmed/records/0/1")
    assert status == 503 and "damaged" in problem["detail"], problem
    assert broker.ask("DELETE", "/topics/harmed/records", {"before": {"0": 100, "1": 100}})[0] == 200
    assert metric("health_problems", check="damaged") == 0


def records_that_were_set_aside_are_a_warning_until_they_are_removed():
    global client
    broker.stop()
    folder = "%s/fresh-0.aside-committed-%s-0123abcd-stray" % (broker.dir, time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()))
    os.mkdir(folder)
    size = os.path.getsize(shutil.copy("%s/fresh-0/%020d.log" % (broker.dir, 0), folder))
    client = broker.start().client()
    assert metric("health_problems", check="set_aside") == 1 and metric("log_dir_set_aside_bytes", dir=broker.dir) == size
    assert any(one["level"] == "warn" and "set aside" in one["text"] for one in broker.get("/overview")["health"])
    done = cli("cluster", "status")
    assert done.returncode == 0 and "RECORDS SET ASIDE  %d bytes" % size in done.stdout and "all is well" not in done.stdout, done
    assert "dump --export" in cli("doctor").stdout
    shutil.rmtree(folder)
    wait_for(lambda: metric("health_problems", check="set_aside") == 0, "the end of the warning")


def paused_cleanup_is_a_warning_and_holds_the_ttl():
    def consumed():
        return cli("consume", "brief", "-o", "beginning", "-e").stdout.split()
    assert cli("cluster", "defaults", "penstock.log.cleanup.paused=true", "--execute").returncode == 0
    wait_for(lambda: metric("health_problems", check="cleanup_paused") == 1, "the warning")
    assert any(one["level"] == "warn" and "cleanup.paused= --execute" in one["text"] for one in broker.get("/overview")["health"])
    fill("brief", 3, age_ms=7200000)
    assert client.produce("brief", batch([b"new"]))[0] == 0
    assert cli("configs", "set", "-t", "brief", "penstock.ttl.ms=3600000").returncode == 0
    assert len(consumed()) == 4
    assert cli("cluster", "defaults", "penstock.log.cleanup.paused=", "--execute").returncode == 0
    wait_for(lambda: metric("health_problems", check="cleanup_paused") == 0 and consumed() == ["new"], "the records to expire")


def hidden_data_is_neither_shown_nor_reported_as_healthy():
    global broker, client
    broker.stop()
    broker = Broker("guarded", [*SETTINGS, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                                "allow.everyone.if.no.acl.found=true"], http=True).start()
    client = broker.client()
    fill("secret", 5)
    join("watched", "secret", 0)
    assert broker.get("/groups/watched")["uncommitted_records"] == 5
    for rule in ("read topic secret", "describe cluster"):
        assert cli("acls", "allow", "somebody", *rule.split()).returncode == 0
    wait_for(lambda: broker.get("/overview")["disk"] is None, "the ACLs")
    assert broker.get("/groups/watched/offsets")["partitions"] == [] and broker.get("/groups/watched")["word"] == "unknown"
    done = cli("cluster", "status")
    assert done.returncode == 0 and "all is well" not in done.stdout and "not checked: the disks" in done.stdout, done


SETTINGS = ["share.coordinator.state.topic.num.partitions=1",
            "group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1"]
broker = Broker("lag", SETTINGS, http=True).start()
client = broker.client()
run(a_group_without_commits_is_not_keeping_up, a_stopped_group_has_uncommitted_records_too,
    a_transaction_marker_is_no_lag, lag_in_seconds_is_the_oldest_of_all_partitions,
    a_partial_lag_is_marked_as_a_lower_bound, a_group_whose_unread_records_are_gone_is_not_keeping_up, a_deleted_marker_is_no_missed_record,
    share_groups_and_redrives_are_not_told_to_reset,
    deleted_records_are_no_lag, resets_follow_one_rule, offset_files_of_kafka_and_of_spreadsheets_are_read,
    names_cannot_control_the_terminal, partitions_report_their_leader, damage_is_a_problem_until_it_is_deleted,
    records_that_were_set_aside_are_a_warning_until_they_are_removed, paused_cleanup_is_a_warning_and_holds_the_ttl,
    hidden_data_is_neither_shown_nor_reported_as_healthy)

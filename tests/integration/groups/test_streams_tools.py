"""What the command line, the JSON API and the metrics show of a streams group, and what they change."""
import json
import os
import subprocess

from tests.harness import manual
from tests.harness.penstock import BUILD, TMP, run
from tests.harness.streams_example import SETTINGS, expected_tasks, fill_topics, start_members
from tests.harness.streams_protocol import Member, settle, subtopology, topology
from tests.harness.tables import assert_json_has_table
from tests.harness.teams import TeamBroker, grant
from tests.integration.groups.test_streams_topics import streams_client


def objects(*words):
    return [json.loads(line) for line in broker.cli(*words, "-J").splitlines()]


def failure(*words):
    done = subprocess.run([os.path.join(BUILD, "penstock"), *words, "-b", "127.0.0.1:%d" % broker.port], capture_output=True, text=True, timeout=120)
    assert done.returncode == 1, done
    return done.stderr


def metrics():
    return broker.send("/metrics", login=broker.login).read().decode().splitlines()


def the_command_line_shows_tasks_and_lag():
    assert broker.cli("groups", "list").splitlines()[1].split()[:3] == ["count", "streams", "Stable"]
    lines = broker.cli("groups", "describe", "count").splitlines()
    assert [line.split() for line in lines[2:8]] == [
        [one["task"], one["role"], "-" if one["lag"] is None else str(one["lag"]), one["member"], one["process"]] for one in tasks], lines
    assert lines[-1] == "total lag 12", lines
    rows = objects("groups", "describe", "count")
    of_rows = {(task["task"], task["member"]): task for row in rows for task in row["tasks"]}
    assert_json_has_table("\n".join(lines).partition("\nTOPIC")[0], list(of_rows.values()), "TASK", "task role lag member process")
    assert [(row["topic"], row["task"], row["lag"]) for row in rows] == [
        ("count-repartition", "10_0", 0), ("count-repartition", "10_1", 0), ("more", "2_0", 6), ("words", "2_0", 4), ("words", "2_1", 2)]
    assert {(row["task"], row["member"]) for row in rows} == {(one["task"], one["member"]) for one in tasks if one["role"] == "active"}
    assert {row["member"]: row["tasks"] for row in objects("groups", "members", "count")} == {
        name: [{key: one[key] for key in ("task", "role", "process")} for one in tasks if one["member"] == name] for name in "ab"}
    assert broker.cli("groups", "members", "count").count("(standby)") == 2
    assert "StreamsGroupTopologyValue" in broker.cli("consume", "__consumer_offsets", "-o", "beginning", "-e", "-s", "auto")


def kafkas_tool_for_consumer_groups_leaves_it_out():
    def tool(*words):
        return subprocess.run(["kafka-consumer-groups", "--bootstrap-server", "127.0.0.1:%d" % broker.port, *words],
                              executable=os.path.join(BUILD, "penstock"), capture_output=True, text=True, timeout=120, check=True).stdout

    assert tool("--list") == "" and "not found" in tool("--describe", "--group", "count")


def the_json_api_and_the_metrics_show_tasks_and_lag():
    found = broker.get("/groups/count")
    assert (found["protocol"], found["lag_records"], found["lag_complete"], found["tasks"]) == ("streams", 12, True, tasks), found
    assert sum(member["partitions"] for member in found["members"]) == 5
    assert [(one["protocol"], one["members"]) for one in broker.get("/groups")["groups"]] == [("streams", 2)]
    assert {'penstock_streams_tasks{group="count",role="active"} 4', 'penstock_streams_tasks{group="count",role="standby"} 2',
            'penstock_streams_topics_ready{group="count"} 1', 'penstock_group_lag_records{group="count",topic="words"} 6'} <= set(metrics())


def a_user_must_be_allowed_to_describe_every_topic():
    rights = ["DESCRIBE Group count", "DESCRIBE Topic words", "DESCRIBE Topic more", "DESCRIBE Topic count-repartition"]
    grant(client, "alice", *rights)
    assert broker.ask("GET", "/groups/count", login="alice:secret")[0] == 403
    try:
        raise AssertionError(broker.command_of("alice", "groups", "describe", "count"))
    except subprocess.CalledProcessError as refused:
        assert "topic" in refused.stderr, refused.stderr
    grant(client, "alice", *rights, "DESCRIBE Topic count-changelog")
    assert broker.get("/groups/count", login="alice:secret")["tasks"] == tasks


def a_group_without_its_topics_does_not_look_well():
    assert Member(client, "lost", "m", topology(subtopology("0", ["missing"]))).beat()["errorCode"] == 0
    assert "topics are missing" in broker.cli("groups", "describe", "lost")
    found = broker.get("/groups/lost")
    assert (found["state"], found["word"], found["tasks"]) == ("NotReady", "stalled", [])
    assert {'penstock_groups{state="NotReady"} 1', 'penstock_streams_topics_ready{group="lost"} 0'} <= set(metrics())


def only_an_empty_group_is_reset_or_deleted():
    reset = ["groups", "reset-offsets", "count", "-t", "words", "--to-earliest", "--execute"]
    assert "has 2 members" in failure(*reset) and failure("groups", "delete", "count")
    assert broker.ask("POST", "/groups/count/offsets", {"to": "latest"})[0] == 409
    for member in members:
        member.leave()
    broker.cli(*reset)
    assert (broker.get("/groups/count")["protocol"], broker.get("/groups/count")["lag_records"]) == ("streams", 14)
    broker.cli("groups", "delete-offsets", "count", "-t", "more")
    assert broker.cli("groups", "describe", "count").endswith("total lag 8\n")


def the_manuals_commands_let_a_user_run_a_changed_topology():
    changed = Member(streams_client(broker.port_of("USERS"), "bob"), "count", "m", topology(subtopology("0", ["words"], ["count-new-changelog"])))
    permissions, change = (block.text for block in manual.blocks("broker/docs/reference/streams-groups.md"))
    environment = os.environ | {"PATH": manual.PROGRAMS + ":" + os.environ["PATH"], "PENSTOCK_BROKER": "127.0.0.1:%d" % broker.port}
    grant(client, "bob", "READ Topic words")
    subprocess.run(["sh", "-ec", permissions], env=environment, check=True, timeout=120)
    assert changed.beat()["errorCode"] == 42
    subprocess.run(["sh", "-ec", change], env=environment, cwd=TMP, check=True, timeout=120)
    settle(changed)
    assert [task["lag"] for task in broker.get("/groups/count")["tasks"]] == [5, 3]


broker = TeamBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1"]).start()
fill_topics(broker.cli)
members = start_members(broker.port)
client, tasks = members[0].client, expected_tasks(members)
run(the_command_line_shows_tasks_and_lag, kafkas_tool_for_consumer_groups_leaves_it_out, the_json_api_and_the_metrics_show_tasks_and_lag,
    a_user_must_be_allowed_to_describe_every_topic, a_group_without_its_topics_does_not_look_well, only_an_empty_group_is_reset_or_deleted,
    the_manuals_commands_let_a_user_run_a_changed_topology)
broker.stop()

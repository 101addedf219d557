"""cordoned.log.dirs: directories that get no new partitions, set in the file or altered while the broker runs."""
import json, os, subprocess

from tests.harness.admin import BROKER, alter
from tests.harness.batches import batch
from tests.harness.messages import ask
from tests.harness.penstock import BUILD, Broker, run, wait_for

broker = Broker()
DIRS = [broker.dir + name for name in "ab"]
broker.settings += ["log.dirs=" + ",".join(DIRS), "cordoned.log.dirs=" + DIRS[0]]
broker.start()
client = broker.client()


def described(version=5):
    return ask(client, "DescribeLogDirs", version, {"topics": None})["results"]


def cordoned():
    return [result["logDir"] for result in described() if result["isCordoned"]]


def place(topic):
    return {DIRS.index(result["logDir"]) for result in described() for found in result["topics"] if found["name"] == topic}


def set_cordoned(value, operation=0, resource="1"):
    return alter(client, BROKER, resource, {"cordoned.log.dirs": value}, operation=operation)


def move(topic, to):
    response = ask(client, "AlterReplicaLogDirs", 2, {"dirs": [{"path": DIRS[to], "topics": [{"name": topic, "partitions": [0]}]}]})
    return response["results"][0]["partitions"][0]["errorCode"]


def the_file_says_which():
    assert cordoned() == DIRS[:1]
    assert client.create_topic("first", 3)[0] == 0
    assert place("first") == {1}
    assert move("first", 0) == 39 and place("first") == {1}
    assert "isCordoned" not in described(4)[0] or not described(4)[0]["isCordoned"]


def it_is_altered_while_the_broker_runs():
    assert set_cordoned(DIRS[1]) == (0, None)
    assert cordoned() == DIRS[1:]
    assert client.create_topic("second", 3)[0] == 0
    assert place("second") == {0}
    assert client.produce("first", batch([b"x"]))[0] == 0  # existing partitions are still served
    assert move("first", 0) == 0
    wait_for(lambda: place("first") == {0, 1}, "the move")
    broker.restart()
    client.__init__(broker.port)
    assert cordoned() == DIRS[1:]


def with_all_of_them_there_are_no_new_partitions():
    assert set_cordoned("*") == (0, None)
    assert cordoned() == DIRS
    assert client.create_topic("third")[0] == 38
    assert client.produce("first", batch([b"x"]))[0] == 0
    assert set_cordoned("") == (0, None) and cordoned() == []
    assert client.create_topic("third")[0] == 0


def only_log_directories_can_be_named():
    for operation in 0, 2:
        error, text = set_cordoned("/elsewhere", operation)
        assert error == 42 and "Missing entries : /elsewhere" in text, (error, text)
    error, text = set_cordoned("*," + DIRS[0])
    assert error == 42 and "must not contain other values" in text, (error, text)
    error, text = set_cordoned(DIRS[0], resource="")
    assert error == 42 and "broker id must be specified: [cordoned.log.dirs]" in text, (error, text)
    assert cordoned() == []


def the_command_line_shows_them():
    penstock = os.path.join(BUILD, "penstock")
    address = "127.0.0.1:%d" % broker.port
    subprocess.run([penstock, "configs", "set", "-b", address, "-n", "1", "cordoned.log.dirs=" + DIRS[0]], check=True, timeout=60)
    lines = subprocess.run([penstock, "du", "-l", "-J", "-b", address], check=True, timeout=60, stdout=subprocess.PIPE).stdout.splitlines()
    found = {entry["dir"]: entry for entry in map(json.loads, lines)}
    assert {path: found[path]["cordoned"] for path in found} == {DIRS[0]: True, DIRS[1]: False}, found
    assert all(entry["broker"] == 1 and entry["online"] and entry["usable_bytes"] > 0 for entry in found.values())
    assert sum(entry["partitions"] for entry in found.values()) == 7
    text = subprocess.run([penstock, "du", "-l", "-b", address], check=True, timeout=60, stdout=subprocess.PIPE, text=True).stdout
    assert [line.startswith(DIRS[0] + " (cordoned)") for line in text.splitlines() if DIRS[0] in line] == [True], text


run(the_file_says_which, it_is_altered_while_the_broker_runs, with_all_of_them_there_are_no_new_partitions,
    only_log_directories_can_be_named, the_command_line_shows_them)
broker.stop()

"""What users look at, in a broker with many topics and half as many groups. That broker is also stopped and started."""
import json

from tests.bench.features.admin import connected_admin
from tests.bench.features.trial import API, BROKER, COMMAND, KAFKA, LIBRARY, PATIENCE_S, item_names, scenario
from tests.harness.groups import GroupClient


def populate(trial, topics, groups):
    names = item_names(topics)
    for first in range(0, topics, 1000):
        trial.command("topics", "create", *names[first:first + 1000])
    client = GroupClient(trial.broker.port)
    client.find_coordinator("any")
    for number in range(groups):
        assert client.commit("team-%05d" % number, {(names[number], 0): 0}) == 0


@scenario(10000, "every interface")
def lists(trial, topics):
    """A bound has a printed line for each item that the answer depends on."""
    groups = topics // 2
    trial.start()
    populate(trial, topics, groups)
    admin, exported = connected_admin(trial), trial.command("export")

    def page(path):
        return json.loads(trial.http("GET", "/api/v1/" + path))

    views = [  # the interface, the row, its items, and a function that returns how many the answer has
        (KAFKA, "list topics", topics, lambda: sum(name.startswith("item-") for name in admin.list_topics(timeout=PATIENCE_S).topics)),
        (KAFKA, "list groups", groups, lambda: len(admin.list_consumer_groups().result().valid)),
        (LIBRARY, "list topics", topics, lambda: trial.library("list-topics", 0)),
        (LIBRARY, "list groups", groups, lambda: trial.library("list-groups", 0)),
        (COMMAND, "list topics with their sizes", topics, lambda: trial.terminal("topics", "list").count("item-")),
        (COMMAND, "list groups with their lag", groups, lambda: trial.terminal("groups", "list").count("team-")),
        (COMMAND, "`status`", topics, lambda: topics * ("all is well" in trial.command("status").lower())),
        (COMMAND, "`du`", topics, lambda: trial.command("du", "-J").count("item-")),
        (COMMAND, "`export`", topics, lambda: trial.command("export").count("item-")),
        (COMMAND, "`apply --check` without a change", topics, lambda: trial.command("apply", "-", "--check", stdin=exported) and topics),
        (API, "the console's overview", topics, lambda: page("overview")["topics"]),
        (API, "the console's largest topics", topics, lambda: page("topics?sort=-bytes&limit=100")["total"]),
        (API, "the console's groups", groups, lambda: page("groups?limit=100")["total"]),
        (API, "`/metrics`", groups, lambda: len({line.split(b"team-")[1][:5] for line in trial.http("GET", "/metrics").splitlines() if b"team-" in line}))]
    for trial.interface, row, count, view in views:
        with trial.row(row, count, trips=1, lines=count, starts=trial.interface in (COMMAND, LIBRARY)):
            found = view()
        assert found == count, "%s has %s instead of %d" % (row, found, count)
    trial.interface = BROKER
    with trial.row("a clean stop with many topics", topics, syncs=1):
        trial.stop()
    with trial.row("a start with many topics", topics, starts=1, lines=topics):
        trial.start(trial.broker)
        trial.await_end("item-%05d" % (topics - 1), 0)
    assert trial.library("list-topics", 0) == topics

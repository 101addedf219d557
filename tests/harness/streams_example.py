"""A small streams group with lag, for the tests of the tools that show groups."""
from tests.harness.streams_protocol import NO_DELAYS, Member, StreamsClient, settle, subtopology, topology

SETTINGS = [*NO_DELAYS, "group.streams.num.standby.replicas=1", "group.streams.max.session.timeout.ms=900000", "group.streams.session.timeout.ms=900000"]
PARTITIONS = {"words": 2, "more": 1}
RECORDS = {("words", 0): 5, ("words", 1): 3, ("more", 0): 7}
TASK_LAGS = {"2_0": 10, "2_1": 2, "10_0": 0, "10_1": 0}
TOPOLOGY = topology(subtopology("2", PARTITIONS, sinks=["count-repartition"]),
                    subtopology("10", repartitions=["count-repartition"], changelogs=["count-changelog"]))


def fill_topics(cli) -> None:
    for topic, count in PARTITIONS.items():
        cli("topics", "create", topic, "-p", str(count))
    for (topic, partition), count in RECORDS.items():
        cli("produce", "-t", topic, "-p", str(partition), stdin="x\n" * count)


def start_members(port: int, names: tuple[str, str] = ("a", "b")) -> list[Member]:
    """Returns the members of the group "count", which has read one record of each source partition."""
    client = StreamsClient(port, 120)
    client.find_coordinator("count")
    members = [Member(client, "count", name, TOPOLOGY) for name in names]
    settle(*members)
    offsets = dict.fromkeys(RECORDS, 1) | {("count-repartition", 0): 0, ("count-repartition", 1): 0}
    assert client.commit("count", offsets, members[0].epoch, members[0].id, version=9) == 0
    return members


def expected_tasks(members: list[Member]) -> list[dict]:
    """Returns them as the JSON API lists them."""
    return [dict(task=task, role=role, member=member.id, process="process-" + member.id, lag=lag if role == "active" else None)
            for task, lag in TASK_LAGS.items() for role in ("active", "standby") for member in members
            if task in {"%s_%d" % one for one in getattr(member, role)}]

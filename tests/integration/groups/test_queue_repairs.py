"""What other clients and tools do to a queue's parts, and how its owner gets the queue back."""
import re
import subprocess
from pathlib import Path

from tests.harness.admin import TOPIC, create, replace
from tests.harness.messages import ask
from tests.harness.penstock import TMP, run, wait_for
from tests.harness.queue_client import QueueClient, create_queue, tear_off
from tests.harness.queue_status import await_counts, in_metrics
from tests.harness.share_client import SETTINGS
from tests.harness.teams import TeamBroker, grant

GROUP_AUTHORIZATION_FAILED = 30


def cli(line: str) -> str:
    return broker.cli(*line.split())


def alice(line: str) -> str:
    return broker.command_of("alice", *line.split())


def refusal(line: str) -> str:
    try:
        return "accepted: " + cli(line)
    except subprocess.CalledProcessError as error:
        return error.stderr


def follow_advice(line: str) -> None:
    advice = re.search(r": penstock (.*)$", text := refusal(line))
    assert advice, text
    cli(advice[1])


def file_with(text: str) -> Path:
    (path := Path(TMP, "wanted.yaml")).write_text(text)
    return path


def a_producer_that_comes_first_loses_no_job() -> None:
    for body in ("before the queue", "after its deletion"):
        broker.cli("produce", "-t", "early", stdin=body)
        follow_advice("queues create early")
        cli("queues create early")
        assert broker.get("/queues/early")["rules"]["retention_ms"] == -1, "the topic keeps its records for as long as before"
        assert QueueClient(broker, "early", "early", broker.login).finish(1) == [body]
        cli("queues delete early")


def an_unfit_topic_cannot_become_a_part() -> None:
    create(broker.client(), "wide.later", {"penstock.queue": "wide"}, 2)
    create(broker.client(), "table", {"penstock.queue": "table", "cleanup.policy": "compact"})
    assert "one partition" in refusal("queues create wide")
    assert "compacted" in refusal("queues create table")


def a_tool_that_replaces_all_settings_keeps_the_queue() -> None:
    create_queue(broker, "managed")
    for topic in ("managed", "managed.later", "managed.dead"):
        assert replace(broker.client(), TOPIC, topic, {"retention.ms": "-1"}) == 0
    worker = QueueClient(broker, "managed", "managed", broker.login)
    worker.put({"body": "job", "delay_ms": 1})
    worker.settle("reject", worker.take(1))
    wait_for(lambda: broker.get("/queues/managed/dead-letters")["dead_letters"], "the dead letter", 60)


def a_queue_that_lacks_a_topic_stays_visible() -> None:
    create_queue(broker, "torn", broker.login).put({"body": "now"}, {"body": "later", "delay_ms": 3600000})
    await_counts(broker, "torn", [1, 0, 1, 0])
    tear_off(broker, "torn.dead")
    assert in_metrics(broker, "torn")[:4] == [1, 0, 1, None]
    cli("queues create torn")
    cli("topics delete torn")
    assert cli("queues list").count("torn") == 1
    assert [(one["name"], one["complete"]) for one in broker.get("/queues?find=torn")["queues"]] == [("torn", False)]
    cli("queues create torn")
    await_counts(broker, "torn", [0, 0, 1, 0])


def deleting_topics_by_a_file_spares_queues() -> None:
    cli("queues create spared.whole")
    cli("queues create spared.torn")
    cli("topics delete spared.torn")
    cli("topics create spared.plain")
    grant(broker.client(), "alice", "DELETE Topic spared.whole", "DELETE Topic spared.whole.", "DELETE Topic spared.plain")
    for command in (cli, alice):  # alice cannot see which topics belong to a queue
        plan = command("apply %s --delete topics" % file_with("topics: []"))
        assert re.findall(r"spared\.[.\w]+", plan) == ["spared.plain"], plan


def another_user_takes_over_from_a_creator_who_has_left() -> None:
    path = file_with("queues: [{name: blind}]")
    for name, kept, repair in (("left", (), lambda: follow_advice("queues describe left")),
                               ("blind", ("ALL Topic blind.", "WRITE Topic blind"), lambda: cli("apply --execute %s" % path))):
        cli("acls allow alice all queue " + name)
        alice("queues create " + name)
        cli("queues create " + name)
        assert "alice" in cli("topics describe %s.dead" % name), "a queue that works keeps its user"
        grant(broker.client(), "alice", *kept)
        worker = QueueClient(broker, name, name, broker.login)
        worker.put({"body": "failing"})
        worker.settle("reject", worker.take(1))
        worker.put({"body": "delayed", "delay_ms": 1})
        assert broker.get("/queues/" + name)["blocked"]
        assert not broker.get("/queues/%s/dead-letters" % name)["dead_letters"]
        repair()
        assert not broker.get("/queues/" + name)["blocked"]
        assert worker.finish(1) == ["delayed"]
        wait_for(lambda name=name: broker.get("/queues/%s/dead-letters" % name)["dead_letters"], "the dead letter", 60)


def only_users_of_both_topics_reach_a_redrives_progress() -> None:
    for rights, is_allowed in ((("READ Topic a.dead", "WRITE Topic a"), True), (("ALL Topic a.dead", "READ Topic a"), False),
                               (("WRITE Topic a.dead", "ALL Topic a"), False)):
        grant(broker.client(), "bob", *rights)
        answer = ask(broker.client_of("bob"), "Heartbeat", 4, {"groupId": "penstock-redrive:a.dead:a", "generationId": 1, "memberId": "m"})
        assert (answer["errorCode"] != GROUP_AUTHORIZATION_FAILED) == is_allowed, rights


broker = TeamBroker("data", [*SETTINGS, "offsets.topic.num.partitions=1", "group.share.assignment.interval.ms=0", "log.retention.ms=-1"]).start()
run(a_producer_that_comes_first_loses_no_job, an_unfit_topic_cannot_become_a_part, a_tool_that_replaces_all_settings_keeps_the_queue,
    a_queue_that_lacks_a_topic_stays_visible, deleting_topics_by_a_file_spares_queues, another_user_takes_over_from_a_creator_who_has_left,
    only_users_of_both_topics_reach_a_redrives_progress)
broker.stop()

#!/usr/bin/env -S PYTHONPATH=. python3
"""After a promotion, a group's dead letters wait unless the source has confirmed that they may be written."""
from tests.harness.admin import GROUP, alter, create, own_settings
from tests.harness.http_workers import HttpWorker
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import run, wait_for
from tests.harness.share_client import read_records
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, resume_commands
from tests.harness.teams import TeamBroker, grant

PAUSED = "penstock.share.dead.letters.paused"
COPIES = {"errors.deadletterqueue.copy.record.enable": "true"}


def start_source(name, settings_by_user):
    """Each user sets up a group of her name, with the dead letter topic dlq.NAME."""
    source = TeamBroker(name, FAST_GROUPS).start()
    admin = source.client(120)
    create(admin, "jobs")
    for user, settings in settings_by_user.items():
        create(admin, "dlq." + user, {"errors.deadletterqueue.group.enable": "true"})
        grant(admin, user, "READ Topic jobs", "WRITE Topic dlq." + user, "ALL Group " + user)
        assert alter(source.client_of(user), GROUP, user, {"errors.deadletterqueue.topic.name": "dlq." + user, **settings})[0] == 0
    return source


def a_withdrawn_read_permission_stops_the_copies_here_too():
    source = start_source("reading", {"alice": COPIES, "bob": {}})
    grant(source.client(), "alice", "ALL Topic dlq.alice")
    node = Target(source, "reading-standby", [*FAST_GROUPS, "share.coordinator.state.topic.num.partitions=1"], properties=FAST_SOURCE, http=True).start()
    await_copy(source, node, "jobs", "dlq.alice", "dlq.bob")
    resumes = resume_commands(node.mirror("promote", *NOW).stderr)
    source.stop()
    assert resumes == [["configs", "delete", "-G", "alice", PAUSED]]
    workers = [HttpWorker(node, group, "jobs").join() for group in ("alice", "bob")]
    workers[0].add(1)
    for worker in workers:
        worker.settle("reject", worker.take(1))
    wait_for(lambda: read_records(node.client(), "dlq.bob"), "the dead letter of the confirmed link", 60)
    node.wait_for_event("the dead letters are paused")
    assert not read_records(node.client(), "dlq.alice") and "are paused" in node.cli("topics", "describe", "dlq.alice")
    node.cli(*resumes[0])
    assert wait_for(lambda: read_records(node.client(), "dlq.alice"), "the dead letter that has waited", 60)[0].value
    node.stop()


def a_link_that_the_mirror_may_not_see_is_paused():
    source = start_source("unseen", {"alice": {}, "admin": {}})
    grant(source.client(), "bob", "ALL Topic dlq.admin", "ALL Group alice", "ALL Group admin", "ALL Cluster kafka-cluster")
    login = "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=bob", "sasl.password=secret"
    node = Target([source.port_of("USERS")], "unseen-standby", FAST_GROUPS, properties=(*FAST_SOURCE, *login)).start()
    create(node.client(), "dlq.alice", {"errors.deadletterqueue.group.enable": "true"})
    await_copy(source, node, "dlq.admin")
    node.mirror("promote", *NOW)
    assert [PAUSED in own_settings(node.client(), GROUP, group) for group in ("alice", "admin")] == [True, False]
    node.stop()
    source.stop()


run(a_withdrawn_read_permission_stops_the_copies_here_too, a_link_that_the_mirror_may_not_see_is_paused)

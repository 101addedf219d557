#!/usr/bin/env -S PYTHONPATH=. python3
"""The mirror copies the offsets of groups, and leaves those of a group that has moved."""
from tests.harness import consumer_protocol, streams_protocol
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.groups import by_partition, commit_request, encode_subscription
from tests.harness.messages import ask
from tests.harness.mirroring import Target, await_copy
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.permissions import acl_filter, creation
from tests.harness.share_client import ACCEPT, Member, stored, topic_id
from tests.harness.switching import FAST_GROUPS, FAST_SOURCE, NOW, copy_groups, groups_of, mirror_report, write
from tests.harness.teams import TeamBroker
from tests.harness.transactions import Producer, patient

DAY_MS = 86400000
source = Broker("source", FAST_GROUPS).start()
for name in "orders", "done", "private":
    create(source.client(), name, {"retention.ms": "-1"}, 2)
    write(source, name, 100)
EXPIRING = [*FAST_GROUPS, "offsets.retention.minutes=10080", "offsets.retention.check.interval.ms=100"]
target = Target(source, settings=EXPIRING, topics="orders|done", properties=FAST_SOURCE,
                faults=True).start()
await_copy(source, target, "orders", "done")
there = groups_of(source)
ORDERS = "orders", 0


def offset_here(group: str, partition: tuple[str, int] = ORDERS) -> int:
    copy_groups(target)
    return groups_of(target).committed(group, [partition])[partition][0]


def commit(client, group: str, offset: int, **more) -> None:
    assert client.commit(group, {ORDERS: offset}, **more) == 0


def row_of(group: str) -> dict:
    (row,) = (row for row in copy_groups(target)["mirrorGroups"] if row["groupId"] == group)
    return row


def restart_until_copying() -> None:
    """Starts the target. A partition gets no offsets until its position is checked."""
    target.start()
    wait_for(lambda: [row["lagMs"] for row in mirror_report(target)["mirrorPartitions"]] == [0] * 4, "the position checks", 60)


def offsets_arrive_with_their_metadata_and_without_an_epoch():
    request = commit_request("billing", {ORDERS: 7, ("private", 0): 3}, "state")
    for topic in request["topics"]:
        topic["partitions"][0]["committedLeaderEpoch"] = 7
    commit(there, "billing", 1)
    assert not any(part["errorCode"] for part in by_partition(ask(there, "OffsetCommit", 8, request)).values())
    wait_for(lambda: mirror_report(target)["mirrorGroups"], "a round that nobody has asked for", 60)
    create(target.client(), "private")
    copy_groups(target)
    wait_for(lambda: not row_of("billing")["isBehind"], "the metadata", 60)
    assert groups_of(target).committed("billing") == {ORDERS: (7, "state")}
    assert by_partition(ask(target.client(), "OffsetFetch", 7, {"groupId": "billing", "topics": None}))[ORDERS]["committedLeaderEpoch"] == -1
    commit(there, "billing", 7, metadata="newer")
    wait_for(lambda: not row_of("billing")["isBehind"], "the metadata", 60)
    assert groups_of(target).committed("billing") == {ORDERS: (7, "newer")}


def offsets_follow_the_source_in_both_directions_up_to_the_copys_end():
    for offset in 20, 50, 10:
        commit(there, "both", offset)
        assert offset_here("both") == offset
    commit(there, "both", 105)
    assert offset_here("both") == 100 and not row_of("both")["isBehind"]
    write(source, "orders", 10)
    await_copy(source, target, "orders")
    assert offset_here("both") == 105


def a_group_that_has_moved_keeps_its_offsets():
    commit(there, "moved", 30)
    assert offset_here("moved") == 30
    here = groups_of(target)
    error, generation, _, _, member, _ = here.join("moved", offers=(("range", encode_subscription(["orders"])),), session=300000)
    assert error == 0 and here.sync("moved", generation, member)[0] == 0
    commit(there, "moved", 35)
    assert offset_here("moved") == 30 and row_of("moved")["hasMoved"] and row_of("moved")["repeatsRecords"]
    commit(here, "moved", 60, generation=generation, member=member)
    assert here.leave("moved", member) == 0
    assert offset_here("moved") == 60
    commit(there, "moved", 5)
    assert offset_here("moved") == 60
    target.stop()
    restart_until_copying()
    assert offset_here("moved") == 60 and not row_of("moved")["repeatsRecords"]
    commit(groups_of(target), "moved", 2)  # the operator lets it read the records again
    assert offset_here("moved") == 2
    target.stop()
    restart_until_copying()
    assert offset_here("moved") == 2 and row_of("moved")["repeatsRecords"]
    commit(there, "moved", 4)
    assert offset_here("moved") == 2
    commit(there, "moved", 70)  # it has returned to the source
    assert offset_here("moved") == 70 and not row_of("moved")["hasMoved"]


def a_commit_with_its_own_expiry_time_stays_after_a_restart():
    commit(there, "expiring", 30)
    assert offset_here("expiring") == 30
    request = commit_request("expiring", {ORDERS: 60}) | {"generationIdOrMemberEpoch": -1, "retentionTimeMs": DAY_MS}
    assert by_partition(ask(groups_of(target), "OffsetCommit", 2, request))[ORDERS]["errorCode"] == 0
    target.stop()
    restart_until_copying()
    assert offset_here("expiring") == 60


def a_commit_keeps_its_own_expiry_time_after_a_restart():
    copy = Target(source, "expiry", EXPIRING, topics="orders", faults=True).start()
    await_copy(source, copy, "orders")
    for partition, retention_ms in (ORDERS, 30 * DAY_MS), (("orders", 1), -1):
        request = commit_request("lasting", {partition: 0}) | {"generationIdOrMemberEpoch": -1, "retentionTimeMs": retention_ms}
        wait_for(lambda request=request, partition=partition:
                 by_partition(ask(groups_of(copy), "OffsetCommit", 2, request))[partition]["errorCode"] == 0, "the commit", 60)
    copy.stop()
    copy.start().shift_clock(8 * DAY_MS)
    here = groups_of(copy)
    wait_for(lambda: ("orders", 1) not in here.committed("lasting"), "the usual expiry", 60)
    assert ORDERS in here.committed("lasting")
    copy.stop()


def the_source_is_followed_after_a_restart():
    for group in "reset", "advanced":
        commit(there, group, 50)
    assert offset_here("reset") == 50
    target.kill()
    commit(there, "reset", 10)
    commit(there, "advanced", 60)
    restart_until_copying()
    assert offset_here("advanced") == 60 and offset_here("reset") == 10 and not row_of("reset")["hasMoved"]


def consumer_and_streams_groups_go_on_here():
    def members(broker: Broker) -> tuple:
        client = streams_protocol.StreamsClient(broker.port)
        topology = streams_protocol.topology(streams_protocol.subtopology("0", ["orders"]))
        return consumer_protocol.Member(client, "new", "m", names=["orders"]), streams_protocol.Member(client, "app", "m", topology)

    for member in members(source):
        assert not any(map(member.beat().get, ("error", "errorCode")))
        commit(there, member.group, 40, generation=member.epoch, member="m", version=9)
        assert offset_here(member.group) == 40 and row_of(member.group)["hasSourceMembers"]
    for member in members(target):
        assert not any(map(member.beat().get, ("error", "errorCode")))
        assert offset_here(member.group) == 40
    for client in (streams_protocol.StreamsClient(broker.port) for broker in (source, target)):
        client.beat("new", "m", -1)
        client.streams_beat("app", "m", -1)
    assert not row_of("new")["hasSourceMembers"]


def the_offsets_of_an_open_transaction_are_awaited():
    commit(there, "exact", 10)
    assert offset_here("exact") == 10
    producer = Producer(source.client(), "exact")
    request = {**producer.who(), **commit_request("exact", {ORDERS: 20}), "generationId": -1}
    assert patient(lambda: (by_partition(ask(there, "TxnOffsetCommit", 5, request))[ORDERS]["errorCode"],), "the commit") == (0,)
    assert offset_here("exact") == 10 and row_of("exact")["isBehind"]
    assert producer.end() == 0
    wait_for(lambda: not row_of("exact")["isBehind"], "the marker")
    assert offset_here("exact") == 20


def a_transaction_that_is_left_open_here_is_no_move():
    commit(there, "returned", 10)
    assert offset_here("returned") == 10
    producer, here = Producer(target.client(), "returned"), groups_of(target)
    request = {**producer.who(), **commit_request("returned", {ORDERS: 20}), "generationId": -1}
    assert patient(lambda: (by_partition(ask(here, "TxnOffsetCommit", 5, request))[ORDERS]["errorCode"],), "the commit") == (0,)
    commit(there, "returned", 50)
    row = row_of("returned")
    assert row["isBehind"] and not row["hasMoved"]
    assert producer.end(False) == 0
    wait_for(lambda: offset_here("returned") == 50, "the source's offset", 60)


def set_start(broker: Broker, offset: int, group: str = "jobs") -> None:
    request = {"groupId": group, "topics": [{"topicName": "orders", "partitions": [{"partitionIndex": 0, "startOffset": offset}]}]}
    assert patient(lambda: (ask(broker.client(), "AlterShareGroupOffsets", 0, request)["errorCode"],), "the share group") == (0,)


def start_here(group: str = "jobs", broker: Broker = target) -> int:
    copy_groups(broker)
    return stored(broker.client(), group, (topic_id(broker.client(), "orders"), 0))[0]


def beat_here(group: str, epoch: int, broker: Broker = target) -> None:
    request = {"groupId": group, "memberId": "m", "memberEpoch": epoch, "subscribedTopicNames": ["orders"]}
    assert patient(lambda: (ask(broker.client(), "ShareGroupHeartbeat", 1, request)["errorCode"],), "the member") == (0,)


def share_groups_get_their_start_offset():
    for offset in 15, 25:
        set_start(source, offset)
        assert start_here() == offset
    target.stop()
    set_start(source, 20)
    restart_until_copying()
    assert start_here() == 20
    target.stop()
    set_start(source, 50)
    restart_until_copying()
    assert start_here() == 50 and not row_of("jobs")["hasMoved"], "the group has never had a member here"
    set_start(source, 25, "skipping")
    assert start_here("skipping") == 25
    set_start(target, 80, "skipping")
    set_start(source, 30, "skipping")
    assert start_here("skipping") == 80
    set_start(target, 5)
    target.stop()
    restart_until_copying()
    assert (start_here(), start_here("skipping")) == (5, 80) and row_of("jobs")["repeatsRecords"], "a client's reset outlasts a restart"
    for epoch in 0, -1:
        beat_here("jobs", epoch)
    set_start(target, 3)
    target.stop()
    restart_until_copying()
    assert start_here() == 3


def a_restart_tells_a_share_groups_own_offset_from_the_mirrors():
    for group in "works-here", "went-back", "behind":
        set_start(source, 20, group)
        assert start_here(group) == 20
        beat_here(group, 0)
        worker = Member(target.client(), group, [(topic_id(target.client(), "orders"), 0)])
        assert len(worker.take(most=30, strict=True)) == 30 and worker.ack((20, 49, ACCEPT)) == 0
        worker.close()
        beat_here(group, -1)
    for group in "went-back", "behind":
        set_start(source, 60, group)
        assert start_here(group) == 60
    assert start_here("works-here") == 50
    target.kill()
    set_start(source, 55, "went-back")
    set_start(source, 70, "behind")
    restart_until_copying()
    assert (start_here("works-here"), start_here("went-back")) == (50, 55)
    assert row_of("works-here")["hasMoved"] and not row_of("went-back")["hasMoved"]
    assert start_here("behind") == 60, "a client's rewind on 0.9.0 leaves the same records"
    set_start(source, 71, "behind")
    assert start_here("behind") == 71


def a_share_group_whose_members_did_nothing_here_follows_a_rewind():
    for group in "tried", "reset-here":
        set_start(source, 20, group)
        assert start_here(group) == 20
        for epoch in 0, -1:
            beat_here(group, epoch)
    set_start(target, 40, "reset-here")
    target.stop()
    set_start(source, 10, "tried")
    restart_until_copying()
    assert (start_here("tried"), start_here("reset-here")) == (10, 40)


def a_reset_that_skips_jobs_outlasts_an_idle_member_and_a_restart():
    for group in "skipped", "overtaken":
        set_start(source, 20, group)
        assert start_here(group) == 20
        set_start(target, 40, group)
    set_start(source, 60, "overtaken")
    assert start_here("overtaken") == 60
    for group in "skipped", "overtaken":
        for epoch in 0, -1:
            beat_here(group, epoch)
    target.kill()
    set_start(source, 50, "overtaken")
    restart_until_copying()
    assert (start_here("skipped"), start_here("overtaken")) == (40, 50)


def a_share_offset_from_before_an_attach_follows_the_source():
    new = Broker("new-primary", FAST_GROUPS).start()
    old = Target(new, "old-primary", FAST_GROUPS, properties=FAST_SOURCE).start()
    for side, offset in (old, 8), (new, 3):
        create(groups_of(side), "orders", {"retention.ms": "-1"})
        assert side.client().produce("orders", batch([b"job"] * 10, timestamp=DAY_MS))[0] == 0
        set_start(side, offset)
    for epoch in 0, -1:
        beat_here("jobs", epoch, old)
    for _ in range(2):  # the second round begins a measurable time after the member has left
        copy_groups(old)
    old.mirror("attach", "orders", "--force", "--execute")
    wait_for(lambda: start_here(broker=old) == 3, "the source's offset", 60)
    old.stop()
    new.stop()


def many_groups_are_written_only_when_they_change():
    def written() -> int:
        return target.client().list_offset("__consumer_offsets", -1)[2]

    for index in range(400):
        commit(there, "many-%d" % index, index % 100)
    assert sum(row["groupId"].startswith("many-") for row in copy_groups(target)["mirrorGroups"]) == 400
    here = groups_of(target)
    assert all(here.committed("many-%d" % index) == {ORDERS: (index % 100, "")} for index in range(400))
    before = written()
    commit(there, "many-7", 99)
    assert offset_here("many-7") == 99 and offset_here("many-8") == 8 and written() == before + 1
    assert all(there.delete_group("many-%d" % index) == 0 for index in range(400))
    assert not any(row["groupId"].startswith("many-") for row in copy_groups(target)["mirrorGroups"])


def a_promoted_topic_gets_no_more_offsets():
    done = "done", 0
    assert there.commit("late", {done: 5}) == 0
    target.mirror("promote", "-t", "done", *NOW)
    assert groups_of(target).committed("late") == {done: (5, "")}
    assert there.commit("late", {done: 9, ORDERS: 9}) == 0
    assert offset_here("late") == 9 and offset_here("late", done) == 5


def offsets_are_committed_again_before_they_expire():
    commit(there, "idle", 11)
    assert offset_here("idle") == 11
    commit(groups_of(target), "idle-witness", 1)
    target.shift_clock(4 * DAY_MS)
    copy_groups(target)
    source.stop()  # no later round can bring an expired offset back
    target.shift_clock(8 * DAY_MS)
    here = groups_of(target)
    wait_for(lambda: not here.committed("idle-witness"), "the expiry")
    assert here.committed("idle") == {ORDERS: (11, "")}
    source.start()


def missing_permissions_are_reported():
    strict = TeamBroker("strict", FAST_GROUPS).start()
    admin = groups_of(strict)
    create(admin, "orders")
    write(strict, "orders", 5)
    commit(admin, "secret", 3)

    def allow(*rights: str) -> None:
        """Keeps the earlier rights, because a copy gets no offsets for a while after a refused fetch."""
        wanted = [creation(right, "127.0.0.1") | {"principal": "User:alice"} for right in rights]
        assert not any(one["errorCode"] for one in ask(admin, "CreateAcls", 3, {"creations": wanted})["results"])

    allow("READ Topic orders", "DESCRIBE_CONFIGS Topic orders")
    login = "security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN", "sasl.username=alice", "sasl.password=secret"
    copy = Target([strict.port_of("USERS")], "strict-copy", FAST_GROUPS, properties=(*FAST_SOURCE, *login)).start()
    await_copy(strict, copy, "orders")
    assert copy_groups(copy)["mirrorGroupsMayBeHidden"]
    assert "--allow-no-groups" in copy.mirror("promote", *NOW, "--timeout", "1ms", status=1).stderr
    create(admin, "unread")
    allow("READ Topic unread", "DESCRIBE_CONFIGS Topic unread")
    await_copy(strict, copy, "unread")
    assert "promoted unread" in copy.mirror("promote", "unread", "--allow-no-groups", *NOW).stdout
    allow("DESCRIBE Cluster kafka-cluster")
    wait_for(lambda: "DESCRIBE on that group" in mirror_report(copy, refreshesMirror=True)["mirrorGroupsProblem"], "the problem")
    assert "DESCRIBE on that group" in copy.mirror("promote", *NOW, "--timeout", "1ms", status=1).stderr
    allow("DESCRIBE Group secret")
    (deleted,) = ask(admin, "DeleteAcls", 3, {"filters": [acl_filter(None) | {"resourceNameFilter": "kafka-cluster"}]})["filterResults"]
    assert len(deleted["matchingAcls"]) == 1
    report = copy_groups(copy)
    assert not report["mirrorGroupsMayBeHidden"] and not report["mirrorGroupsProblem"]
    assert groups_of(copy).committed("secret") == {ORDERS: (3, "")}
    refused = ask(strict.client_of("bob"), "DescribeLogDirs", 3, {"topics": [], "wantsMirror": True})
    assert refused["errorCode"] == 31 and "reportsMirror" not in refused
    copy.stop()
    strict.stop()


run(offsets_arrive_with_their_metadata_and_without_an_epoch, offsets_follow_the_source_in_both_directions_up_to_the_copys_end,
    a_group_that_has_moved_keeps_its_offsets, the_source_is_followed_after_a_restart, consumer_and_streams_groups_go_on_here,
    a_commit_with_its_own_expiry_time_stays_after_a_restart, a_commit_keeps_its_own_expiry_time_after_a_restart,
    the_offsets_of_an_open_transaction_are_awaited, a_transaction_that_is_left_open_here_is_no_move,
    share_groups_get_their_start_offset, a_share_group_whose_members_did_nothing_here_follows_a_rewind,
    a_reset_that_skips_jobs_outlasts_an_idle_member_and_a_restart, a_share_offset_from_before_an_attach_follows_the_source,
    a_restart_tells_a_share_groups_own_offset_from_the_mirrors,
    many_groups_are_written_only_when_they_change, a_promoted_topic_gets_no_more_offsets,
    offsets_are_committed_again_before_they_expire, missing_permissions_are_reported)
target.stop()
source.stop()

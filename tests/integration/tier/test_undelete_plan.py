"""Undelete checks one plan before its first change, and nothing deletes the records that it has brought back."""
import os
import re
import shlex
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.harness.admin import BROKER, TOPIC, alter, create, own_settings
from tests.harness.batches import batch
from tests.harness.copying import COMPACTED
from tests.harness.messages import ask
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker, changed, flipped
from tests.harness.share_client import topic_id
from tests.harness.tiering import EARLIEST, EARLIEST_LOCAL, LATEST, SMALL_SEGMENTS
from tests.harness.transactions import Producer, patient, read_committed

broker = BackedUpBroker("planned", [*FREQUENT, "log.cleaner.backoff.ms=20", "log.cleaner.dedupe.buffer.size=1048576",
                                    "penstock.log.append.mode=write"], faults=True).start()


def delete(topic: str) -> None:
    broker.wait_for_round()
    assert broker.client().delete_topic(topic) == 0


def run_printed_commands(output: str) -> None:
    for line in re.findall(r"(?m)^  penstock (.*)", output):
        broker.cli(*shlex.split(line))


def leader_epochs(topic: str) -> list[int]:
    return [one["leaderEpoch"] for one in ask(broker.client(), "Metadata", 9, {"topics": [{"name": topic}]})["topics"][0]["partitions"]]


def test_the_leader_epoch_continues_above_the_old_one() -> None:
    """A running consumer ignores a lower epoch, and asks where its own has ended. A client has created the second topic again."""
    for topic in "absent", "created":
        create(broker.client(), topic, partitions=2)
    broker.stop()
    broker.start()
    for topic in "absent", "created":
        broker.fill(topic, 3)
        old = max(leader_epochs(topic))
        delete(topic)
        if topic == "created":
            create(broker.client(), topic)
        assert "leader epochs" not in broker.undelete(topic).errors and min(leader_epochs(topic)) > old > 0
        response = ask(broker.client(), "OffsetForLeaderEpoch", 3, {"replicaId": -1, "topics": [
            {"topic": topic, "partitions": [{"partition": 0, "currentLeaderEpoch": -1, "leaderEpoch": old}]}]})
        assert response["topics"][0]["partitions"][0]["endOffset"] == 3


def test_members_get_time_to_see_the_new_epoch() -> None:
    """If librdkafka is removed while it still retries a lookup of the log's end, it skips to that end."""
    create(broker.client(), "watched")
    broker.fill("watched", 2)
    member = broker.groups()
    assert member.commit("watching", {("watched", 0): 1}) == 0
    delete("watched")
    broker.undelete("watched", "--dry-run")
    broker.fail("pwritev", "/watched-0/*.log", "HOLD")
    with ThreadPoolExecutor() as pool:
        undelete = pool.submit(broker.undelete, "watched")
        wait_for(lambda: "watched" in broker.cli("topics", "list", "-q").split(), "the command to pass its checks")
        assert member.join("watching", member.join("watching")[4], session=300000)[0] == 0
        started = time.monotonic()
        broker.work()
        wait_for(lambda: broker.positions("watching"), "the position")
        waited = time.monotonic() - started
        assert member.join("watching", member.join("watching")[4])[0] == 0
    assert undelete.result().of("position") and waited >= 2


def test_the_command_asks_for_a_restart_unless_it_makes_a_copy() -> None:
    create(broker.client(), "renewed")
    broker.fill("renewed", 1)
    delete("renewed")
    assert all("client" not in broker.undelete("renewed", "--as", "beside", *flags).errors for flags in (["--dry-run"], []))
    assert "stop the clients of renewed" in broker.undelete("renewed", "--dry-run").errors
    assert re.search("new topic id; restart", broker.undelete("renewed").errors.splitlines()[-1])


def test_a_higher_commit_in_the_new_topic_gets_a_warning() -> None:
    """The new topic is filled, merged, or replaced by one with fewer partitions."""
    for topic, settings, partitions, flags in ("refilled", {}, 1, []), ("joined", {}, 1, ["--merge"]), ("narrowed", COMPACTED, 2, []):
        create(broker.client(), topic, settings)
        broker.fill(topic, 9)
        assert all(broker.groups().commit(group, {(topic, 0): 4}) == 0 for group in ("ahead", "level", "behind"))
        delete(topic)
        create(broker.client(), topic, partitions=partitions)
        broker.fill(topic, len(flags))
        assert all(broker.groups().commit(group, {(topic, 0): offset}) == 0 for group, offset in (("ahead", 7), ("level", 4), ("behind", 0)))
        for mode in ["--dry-run"], []:
            errors = broker.undelete(topic, *flags, *mode).errors
            assert re.findall(r"group (\w+) has committed offset (\d+) .* gets offset (\d+)", errors) == [("ahead", "7", "4")], (topic, mode, errors)
        assert broker.positions("ahead")[topic, 0] == 4


def test_an_erased_topic_is_not_offered() -> None:
    for turn in range(3):
        create(broker.client(), "thrice")
        broker.fill("thrice", 1)
        delete("thrice")
        if turn == 0:
            broker.look("erase", "thrice", "--wait", "--execute")
    assert broker.undelete("thrice", "--dry-run").errors.count("--id") == 1


def test_no_user_can_use_up_the_epochs() -> None:
    create(broker.client(), "greedy", {"penstock.undelete": "filling"})
    ask(broker.client(), "Produce", 13, {"acks": -1, "timeoutMs": 30000, "install": {
        "topicId": topic_id(broker.client(), "greedy"), "leaderEpoch": (1 << 31) - 1}})
    assert 0 < leader_epochs("greedy")[0] < 3 << 29


def test_a_rescued_copy_keeps_its_records_until_the_printed_commands() -> None:
    """The round has the wrong setting. The original shows when the cleanup has had its chance."""
    for topic, wrong in ("size", {"retention.bytes": "3000"}), ("ttl", {"penstock.ttl.ms": "1"}), ("keys", {**COMPACTED, "max.compaction.lag.ms": "50"}):
        def count(name: str) -> int:
            return len(broker.cli("consume", name, "-o", "beginning", "-e", "-q").split())

        assert alter(broker.client(), BROKER, "", {"penstock.log.cleanup.paused": "true"})[0] == 0
        create(broker.client(), topic, {**SMALL_SEGMENTS, **wrong})
        assert all(broker.client().produce(topic, batch([b"x" * 1000], keys=[b"k"]))[0] == 0 for _ in range(12))
        output = broker.cli("undelete", broker.url, topic, "--at", broker.wait_for_round(), "--as", topic + "-copy")
        assert alter(broker.client(), BROKER, "", {"penstock.log.cleanup.paused": "false"})[0] == 0
        wait_for(lambda: count(topic) < 12, "the cleanup of the original")
        assert count(topic + "-copy") == 12 and len(re.findall("To put it back", output)) > 1
        run_printed_commands(output)
        assert own_settings(broker.client(), TOPIC, topic + "-copy") == own_settings(broker.client(), TOPIC, topic)
        wait_for(lambda: count(topic + "-copy") < 12, "the cleanup of the copy")


def test_a_printed_command_keeps_a_quote_in_a_setting() -> None:
    settings = {"penstock.copy.of": "people", "penstock.copy.filter": "tag:o'neill"}
    create(broker.client(), "people")
    create(broker.client(), "chosen", settings)
    delete("chosen")
    run_printed_commands(broker.cli("undelete", broker.url, "chosen"))
    assert own_settings(broker.client(), TOPIC, "chosen") == settings


def test_both_retentions_of_a_topic_without_uploads_are_lifted() -> None:
    settings = {"remote.storage.enable": "true", "remote.log.copy.disable": "true", "retention.ms": "9000000000", "local.retention.ms": "9000000000"}
    create(broker.client(), "stopped", settings)
    wanted = broker.fill("stopped", 2)
    delete("stopped")
    create(broker.client(), "stopped")
    wanted += broker.fill("stopped", 1, tag=b"new")
    plan = broker.cli("undelete", broker.url, "stopped", "--merge", "--dry-run")
    assert "would be saved, deleted and filled" in plan and "with local.retention.ms=-2" in plan
    run_printed_commands(broker.cli("undelete", broker.url, "stopped", "--merge"))
    assert broker.values("stopped") == wanted and own_settings(broker.client(), TOPIC, "stopped") == settings


def test_settings_that_the_broker_refuses_change_nothing() -> None:
    """Topics are now compacted by default, and such a topic cannot be tiered."""
    other = BackedUpBroker("refusing", FREQUENT).start()
    other.create_tiered("t")
    other.fill("t", 1)
    assert other.client().delete_topic("t") == 0
    other.stop()
    other.settings.append("log.cleanup.policy=compact")
    assert "cleanup.policy" in other.start().undelete("t", code=1).errors and other.cli("topics", "list", "-J") == ""
    create(other.client(), "t")
    assert "closed" not in other.undelete("t", code=1).errors
    wanted, before = other.fill("t", 1, tag=b"new"), topic_id(other.client(), "t")
    assert "cleanup.policy" in other.undelete("t", "--merge", code=1).errors
    assert (other.values("t"), topic_id(other.client(), "t")) == (wanted, before)
    other.kill()


def test_a_merge_says_what_each_group_repeats_or_skips() -> None:
    """Only markers and an aborted record follow the old position of the group "done"."""
    create(broker.client(), "both")
    producer = Producer(broker.client(), "shop")
    for values, commit in ([b"a", b"b"], True), ([b"aborted"], False):
        assert patient(lambda: producer.send("both", values), "a write")[0] == producer.end(commit) == 0
    assert broker.groups().commit("done", {("both", 0): 2}) == broker.groups().commit("behind", {("both", 0): 1}) == 0
    delete("both")
    create(broker.client(), "both")
    broker.fill("both", 3)
    assert all(broker.groups().commit(group, {("both", 0): 2}) == 0 for group in ("done", "behind", "late"))
    for flags, position in (["--dry-run"], 2), ([], 7):
        outcome = broker.undelete("both", "--merge", *flags)
        assert sorted(re.findall(r"group (.*?), because", outcome.errors)) == ["behind repeats the offsets 5 to 6", "late skips the offsets 0 to 4"]
        assert {line["group"]: line["offset"] for line in outcome.of("position")} == {"done": 7, "behind": 1, "late": 7}
        assert broker.positions("done") == {("both", 0): position}


def test_a_merge_does_not_take_a_left_over_position_for_progress() -> None:
    """While the new topic lacks one of its partitions, Java's consumer reads nothing, and keeps committing its old positions."""
    def commit(group: str, offset: int, epoch: int) -> None:
        response = ask(broker.groups(), "OffsetCommit", 6, {"groupId": group, "topics": [
            {"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": offset, "committedLeaderEpoch": epoch}]}]})
        assert response["topics"][0]["partitions"][0]["errorCode"] == 0

    for topic, stalled_at, doubtful in ("told", 2, ["no-epoch"]), ("restarted", 4, ["no-epoch", "stalled"]):
        create(broker.client(), topic)
        broker.stop()
        broker.start().fill(topic, 2)
        (old_epoch,) = leader_epochs(topic)
        for group in "stalled", "no-epoch", "reading":
            commit(group, 2, old_epoch)
        delete(topic)
        create(broker.client(), topic)
        if topic == "restarted":
            broker.stop()
            broker.start()
        broker.fill(topic, 4)
        commit("stalled", 2, old_epoch)
        commit("no-epoch", 2, -1)
        commit("reading", 3, leader_epochs(topic)[0])
        for flags in ["--dry-run"], []:
            outcome = broker.undelete(topic, "--merge", *flags)
            assert {line["group"]: line["offset"] for line in outcome.of("position")} == {"stalled": stalled_at, "no-epoch": 4, "reading": 5}
            assert sorted(re.findall(r"group (\S+) .* may never have read the offsets 2 to 3", outcome.errors)) == doubtful


def test_a_repeated_command_keeps_its_time_and_a_lost_end_leaves_no_gap() -> None:
    """The first attempt has sent one request. The original then loses its records, and a second copy a part of its file."""
    broker.create_tiered("long", {"internal.segment.bytes": "3000000"})
    wanted = [bytes([index]) * 900000 for index in range(7)]
    assert all(broker.client().produce("long", batch([value]))[0] == 0 for value in wanted)
    broker.wait_for_offset("long", EARLIEST_LOCAL, 6)
    whole = broker.wait_for_round()
    with changed(broker.objects("long")[1], flipped(7)):
        broker.undelete("long", "--at", "now", "--as", "half", code=1)
    assert broker.offset("half", LATEST) == 3 and broker.client().delete_records("long", 7)[0] == 0
    broker.wait_for_round()
    broker.undelete("long", "--at", "now", "--as", "half")
    broker.stop()
    broker.settings.append("penstock.tier.backup=false")  # otherwise the bucket would supply the end
    with changed(broker.objects("long")[1], flipped(7)):
        broker.start().undelete("long", "--at", whole, "--as", "cut", code=1)
    broker.stop()
    os.truncate(max(Path(broker.dir, "cut-0").glob("*.log")), 1000000)
    broker.start().undelete("long", "--at", whole, "--as", "cut")
    assert "backup.repaired" not in broker.text()
    for copy in "half", "cut":
        assert read_committed(broker.client(), copy) == wanted and (broker.offset(copy, EARLIEST), broker.offset(copy, LATEST)) == (0, 7)


try:
    run(test_the_leader_epoch_continues_above_the_old_one, test_a_rescued_copy_keeps_its_records_until_the_printed_commands,
        test_both_retentions_of_a_topic_without_uploads_are_lifted, test_settings_that_the_broker_refuses_change_nothing,
        test_a_merge_says_what_each_group_repeats_or_skips, test_no_user_can_use_up_the_epochs, test_a_printed_command_keeps_a_quote_in_a_setting,
        test_members_get_time_to_see_the_new_epoch, test_the_command_asks_for_a_restart_unless_it_makes_a_copy,
        test_a_higher_commit_in_the_new_topic_gets_a_warning, test_an_erased_topic_is_not_offered,
        test_a_merge_does_not_take_a_left_over_position_for_progress, test_a_repeated_command_keeps_its_time_and_a_lost_end_leaves_no_gap)
finally:
    broker.stop()

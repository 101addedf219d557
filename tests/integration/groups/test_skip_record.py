"""Skipping a poison record through the command and the JSON API.  tests/cluster/scenarios/test_groups_in_cluster.py has the shared cases too."""
import shutil
import subprocess

from tests.harness.group_cases import SETTINGS, Api, Command, Site, refusal_of
from tests.harness.groups import GroupClient, commit_request, encode_assignment, encode_subscription
from tests.harness.http_api import plain_users
from tests.harness.messages import ask
from tests.harness.penstock import Broker, durable_files, run, wait_for
from tests.harness.skip_cases import UNKNOWN_MEMBER_ID, plan_skip, skip_cases_at
from tests.harness.skips import left_out
from tests.harness.transactions import Producer

INVALID_UPDATE_VERSION = 95


def join(group: str) -> tuple[int, str]:
    client = GroupClient(site.coordinator(group).port)
    _, generation, _, _, member, _ = client.join(group, offers=[("range", encode_subscription([group]))], session=600000)
    assert client.sync(group, generation, member, {member: encode_assignment({group: [0]})})[0] == 0
    return generation, member


def markers_are_no_records_and_aborted_records_are_ambiguous() -> None:
    site.fill("txn", 0, 0)
    producer = Producer(broker.client(), "writer")
    for partition, value, commits in (1, b"read", True), (0, b"read", True), (0, b"aborted", False), (0, b"poison", True), (0, b"next", True):
        assert producer.send("txn", [value], partition)[0] == 0 and producer.end(commits) == 0
    wait_for(lambda: "next" in site.must("consume -t txn -p 0 -o beginning -e"), "the last marker", 60)
    for way in Command(site), Api(site):
        site.commit("txn", {("txn", 0): 1, ("txn", 1): 1})
        assert "the next record is 4 for a consumer with isolation.level=read_committed, and the aborted record 2" in refusal_of(
            lambda way=way: plan_skip(way, "txn"))
        assert plan_skip(way, "txn", "txn", 0, 2).shown == ("txn", 0, 2, "aborted")
        assert "no readable record at offset 5" in refusal_of(lambda way=way: plan_skip(way, "txn", "txn", 0, 5))
        assert [plan_skip(way, "txn", "txn", 0, offset).first_offset for offset in (4, 6)] == [4, 2]
        plan_skip(way, "txn", "txn", 0, 4).execute()
        assert site.committed("txn") == {("txn", 0): 5, ("txn", 1): 1} and plan_skip(way, "txn").shown == ("txn", 0, 6, "next")


def an_open_transaction_is_named() -> None:
    site.fill("open", 1)
    site.commit("open", {("open", 0): 0})
    producer = Producer(broker.client(), "opener")
    assert producer.send("open", [b"held"])[0] == 0 and producer.send_position(broker.client(), "open", "open", 1) == 0
    assert "an open transaction may still move" in refusal_of(plan_skip(Command(site), "open").execute)
    assert site.committed("open") == {("open", 0): 0}
    site.commit("open", {("open", 0): 1})
    assert "an open transaction holds" in refusal_of(lambda: plan_skip(Api(site), "open"))


def the_coordinator_compares_the_offset_before_it_removes_members() -> None:
    site.fill("race", 5)
    generation, member = join("race")
    client = GroupClient(broker.port)
    assert client.commit("race", {("race", 0): 3}, generation, member) == 0
    request = commit_request("race", {("race", 0): 2}) | {"generationIdOrMemberEpoch": -1, "removesMembers": True, "expectedOffset": 1}
    assert ask(client, "OffsetCommit", 9, request)["topics"][0]["partitions"][0]["errorCode"] == INVALID_UPDATE_VERSION
    assert client.heartbeat("race", generation, member) == 0 and site.committed("race") == {("race", 0): 3}


def a_skip_survives_a_kill_while_a_member_is_about_to_join() -> None:
    site.fill("killed", 5)
    generation, member = join("killed")
    joining = {"groupId": "killed", "sessionTimeoutMs": 600000, "protocolType": "consumer", "protocols": [{"name": "range", "metadata": b""}]}
    joining["memberId"] = ask(broker.client(), "JoinGroup", 4, joining)["memberId"]
    assert joining["memberId"]
    plan_skip(Api(site), "killed", "killed", 0).execute()
    assert ask(broker.client(), "JoinGroup", 4, joining)["errorCode"] == UNKNOWN_MEMBER_ID
    broker.kill()
    start_again()
    assert GroupClient(broker.port).commit("killed", {("killed", 0): 0}, generation, member) == UNKNOWN_MEMBER_ID
    assert site.committed("killed") == {("killed", 0): 1}


def a_skip_that_cannot_be_written_is_no_success() -> None:
    skip = plan_skip(Api(site), "killed")
    broker.fail("fdatasync", durable_files("__consumer_offsets-*"), "EIO")
    assert "may still take effect" in refusal_of(skip.execute)
    broker.work()
    broker.kill()
    start_again()
    if site.committed("killed") == {("killed", 0): 1}:
        skip.execute()
    assert "new plan" in refusal_of(skip.execute) and site.committed("killed") == {("killed", 0): 2}


def the_command_skips_no_record_that_the_user_has_not_named() -> None:
    site.fill("vague", 5)
    site.commit("vague", {("vague", 0): 1})
    shown = site.must("groups skip vague")
    assert "may be a later one" in shown and "--execute" not in shown, shown
    assert "would also pass the uncommitted records before it, from offset 1 to 2" in site.must("groups skip vague -t vague:0 --offset 3")
    for flags, advice in ("", "--offset 5"), ("-t vague:0 --and-earlier", "--offset 5"), ("-t vague:0 --offset 3", "from offset 1 to 2; if"):
        refused = site.run("groups skip vague --execute " + flags)
        assert refused.returncode != 0 and advice in refused.stderr and site.committed("vague") == {("vague", 0): 1}, refused


def one_command_frees_a_crash_loop_and_its_repeat_does_nothing() -> None:
    """kcat is killed, so its member stays in the group for its session of ten minutes."""
    if not shutil.which("kcat"):
        return left_out("kcat is not installed")
    kcat = ["kcat", "-b", "127.0.0.1:%d" % broker.port, "-G", "loop", "loop", "-u", "-X", "session.timeout.ms=600000", "-X", "max.poll.interval.ms=600000",
            "-X", "auto.commit.interval.ms=600000", "-X", "heartbeat.interval.ms=100"]
    site.fill("loop", 0)
    site.must("produce -t loop -K : -H trace=7", "a:good\nb:poison\x1b[2J\nc:next\n")
    site.commit("loop", {("loop", 0): 0})
    line = "groups skip loop -t loop:0 --offset 1 --and-earlier --execute"
    with subprocess.Popen(kcat, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as crashed:
        assert crashed.stdout.readline() == "good\n" and crashed.stdout.readline().startswith("poison")
        crashed.kill()
    with subprocess.Popen(kcat, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as restarted:
        try:
            shown = site.must(line)
            assert all(text in shown for text in ("loop:0, offset 1\n", "key     b\n", "header  trace=7\n", "poison\\x1b[2J\n", "Skipped")), shown
            assert "has also passed the uncommitted records before it, from offset 0 to 0" in shown, shown
            assert restarted.stdout.readline() == "next\n"
            again = site.run(line)
            assert again.returncode == 1 and "past offset 1 already" in again.stderr and site.committed("loop") == {("loop", 0): 2}, again
        finally:
            restarted.kill()


def start_again() -> None:
    global site
    broker.start()
    site = Site({1: broker}, broker.port_of("USERS"))


broker = Broker("data", [*SETTINGS, "listeners=PLAINTEXT://127.0.0.1:0,USERS://127.0.0.1:0", "penstock.http.auth.listener=USERS",
                         "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,USERS:SASL_PLAINTEXT", *plain_users("USERS", "root", "reader"),
                         "group.initial.rebalance.delay.ms=0", "group.streams.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=2",
                         "share.coordinator.state.topic.num.partitions=1", "transaction.state.log.num.partitions=1"], http=True, faults=True).start()
site = Site({1: broker}, broker.port_of("USERS"))
run(*skip_cases_at(site), markers_are_no_records_and_aborted_records_are_ambiguous, an_open_transaction_is_named,
    the_coordinator_compares_the_offset_before_it_removes_members, the_command_skips_no_record_that_the_user_has_not_named,
    one_command_frees_a_crash_loop_and_its_repeat_does_nothing, a_skip_survives_a_kill_while_a_member_is_about_to_join,
    a_skip_that_cannot_be_written_is_no_success)
broker.stop()

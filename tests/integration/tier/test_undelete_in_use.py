"""Undelete brings back all that was committed, although the applications go on during and after the deletion."""
import json
import os
import re
import subprocess
import time
from pathlib import Path

from tests.harness.admin import TOPIC, create, own_settings
from tests.harness.batches import batch
from tests.harness.penstock import BUILD, run, wait_for
from tests.harness.restoring import FREQUENT, KEEP_ROUNDS, BackedUpBroker, changed, flipped
from tests.harness.share_client import initialize, state, stored, topic_id
from tests.harness.teams import AUTHORIZER
from tests.harness.tiering import EARLIEST_LOCAL, EARLIEST_PENDING, LATEST, SMALL_SEGMENTS
from tests.harness.transactions import Producer, patient, read_committed

NOT_ENOUGH_REPLICAS = 19
broker = BackedUpBroker("running", FREQUENT).start()


def send(producer: Producer, topic: str, value: bytes) -> None:
    assert patient(lambda: producer.send(topic, [value]), "a write")[0] == 0


def test_an_open_transaction_gets_its_outcome():
    """Each producer's earlier and later transactions have the opposite outcome. The last producer commits while the command waits."""
    seldom = BackedUpBroker("seldom", KEEP_ROUNDS).start()  # only changes of the metadata cause its rounds
    for topic in "credits", "debits":
        create(seldom.client(), topic)
    producers = [(Producer(seldom.client(), "%s-%s" % (epochs, commit), epochs, 900000), commit) for epochs in (True, False) for commit in (True, False)]
    for producer, commit in producers:
        send(producer, "credits", b"wrong" if commit else b"earlier")
        assert producer.end(not commit) == 0
    slow = Producer(seldom.client(), "slow", timeout_ms=900000)
    for producer, commit in *producers, (slow, True):
        send(producer, "credits", b"open" if commit else b"wrong")
    assert seldom.client().delete_topic("credits") == 0
    seldom.undelete("credits", "--dry-run")
    for producer, commit in producers:
        assert producer.end(commit) == 0
        send(producer, "debits", b"later")
        assert producer.end(not commit) == 0
    words = [os.path.join(BUILD, "penstock"), "undelete", "-q", "-b", "127.0.0.1:%d" % seldom.port, seldom.url, "credits"]
    with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as command:
        try:
            assert "waiting for the end of the transaction slow" in command.stderr.readline() and "credits" not in seldom.cli("topics", "list")
            assert slow.end() == command.wait(120) == 0
        finally:
            command.kill()
    assert read_committed(seldom.client(), "credits") == [b"earlier"] * 2 + [b"open"] * 3
    seldom.kill()


def test_positions_follow_their_open_transactions():
    """A transaction with a position in another topic stays open. The last one commits while a merge waits for it."""
    def begin(group: str, topic: str, offset: int, epochs: bool = True) -> Producer:
        producer = Producer(broker.client(), group, epochs, 900000)
        assert broker.groups().commit(group, {(topic, 0): 1}) == producer.send_position(broker.client(), group, topic, offset) == 0
        return producer

    for topic in "input", "other":
        create(broker.client(), topic)
    broker.fill("input", 3)
    begin("unrelated", "other", 2)
    producers = [(begin("%s-%s" % (epochs, commit), "input", 2, epochs), commit) for epochs in (True, False) for commit in (True, False)]
    broker.wait_for_round()  # which has the coordinators' topics
    assert broker.client().delete_topic("input") == 0
    broker.undelete("input", "--dry-run")
    assert all(producer.end(commit) == 0 for producer, commit in producers)
    create(broker.client(), "input")
    broker.fill("input", 3)
    slow = begin("slow", "input", 2)
    words = [os.path.join(BUILD, "penstock"), "undelete", "-q", "--merge", "-b", "127.0.0.1:%d" % broker.port, broker.url, "input"]
    with subprocess.Popen(words, stderr=subprocess.PIPE, text=True) as command:
        try:
            first_line = command.stderr.readline()
            assert slow.end() == command.wait(120) == 0, first_line
        finally:
            command.kill()
    found = [broker.positions(producer.txn_id)["input", 0] for producer, _ in (*producers, (slow, True))]
    assert found == [2, 1, 2, 1, 5], found


def test_a_group_that_began_again_keeps_its_new_position():
    """No round lies between the deletions of the groups and of the topic."""
    seldom = BackedUpBroker("again", KEEP_ROUNDS).start()
    create(seldom.client(), "t")
    seldom.fill("t", 3)
    partition = topic_id(seldom.client(), "t"), 0
    assert seldom.groups().commit("readers", {("t", 0): 3}) == 0
    initialize(seldom.client(), "sharers", partition, 3)
    seldom.stop()  # the last round has both positions
    seldom.start().cli("groups", "delete", "readers")
    assert state(seldom.client(), "DeleteShareGroupState", "sharers", partition)["errorCode"] == 0
    initialize(seldom.client(), "sharers", partition, 1)
    assert seldom.groups().commit("readers", {("t", 0): 1}) == seldom.client().delete_topic("t") == 0
    seldom.undelete("t")
    found = seldom.positions("readers"), stored(seldom.client(), "sharers", (topic_id(seldom.client(), "t"), 0))[0]
    assert found == ({("t", 0): 1}, 1), found
    seldom.kill()


def test_a_lost_outcome_is_refused():
    lost = BackedUpBroker("lost", FREQUENT).start()
    create(lost.client(), "t")
    wanted = lost.fill("t", 1)
    send(Producer(lost.client(), "forgotten", timeout_ms=900000), "t", b"open")
    assert lost.client().delete_topic("t") == 0
    lost.stop()
    lost.come_back()
    lost.wait_for_round()
    assert "a transaction was open from offset 1" in lost.undelete("t", code=1).errors and lost.cli("topics", "list", "-J") == ""
    assert "left out" in lost.undelete("t", "--accept-loss").errors and read_committed(lost.client(), "t") == wanted
    lost.kill()


def lines(*words: str) -> list[dict]:
    return [json.loads(line) for line in broker.cli(*words, "-J").splitlines()]


def dead_letters(queue: str) -> list[str]:
    return [one["body"] for one in lines("queues", "dead-letters", queue)]


def use_queue(queue: str, tag: str) -> None:
    """Creates the queue, and leaves a job in each state."""
    broker.cli("queues", "create", queue)
    broker.cli("queues", "send", queue, "--delay", "1h", stdin="%s delayed\ncancelled\n" % tag)
    broker.cli("scheduled", "cancel", queue + ".later", "-p", "0", "-o", "1")
    broker.cli("queues", "send", queue, "--delay", "1ms", stdin="discarded\n%s dead\n%s redriven\n" % (tag, tag))
    broker.cli("queues", "receive", queue, "-c", "3", "--ack", "reject")
    wait_for(lambda: len(dead_letters(queue)) == 3, "the dead letters")
    positions = {one["body"]: one["position"] for one in lines("queues", "dead-letters", queue)}
    broker.cli("queues", "discard", queue, positions["discarded"])
    broker.cli("queues", "redrive", queue, positions[tag + " redriven"])


def check_queue(queue: str, *tags: str) -> None:
    """The last job falls due after any that the relay would deliver again."""
    assert dead_letters(queue) == [tag + " dead" for tag in tags]
    broker.cli("queues", "send", queue, "last", "--delay", "1ms")
    assert set(broker.cli("queues", "receive", queue, "-c", str(len(tags) + 1)).splitlines()) == {*(tag + " redriven" for tag in tags), "last"}
    wait_for(lambda: [lines("queues", "describe", queue)[0]["status"][name] for name in ("delayed", "dead")] == [len(tags)] * 2, "the counts")


def test_a_queue_that_was_created_again_is_merged():
    use_queue("mail", "old")
    broker.cli("queues", "delete", "mail")
    use_queue("mail", "new")
    assert "--merge" in broker.undelete("mail", code=1).errors
    broker.undelete("mail", "--merge")
    check_queue("mail", "old", "new")


def test_an_interrupted_merge_of_a_queue_goes_on():
    broker.cli("queues", "create", "halves")
    broker.cli("configs", "set", "-t", "halves", *map("=".join, SMALL_SEGMENTS.items()))
    old = broker.fill("halves", 5)
    damaged = wait_for(lambda: broker.objects("halves"), "an upload")[0]
    broker.wait_for_offset("halves", EARLIEST_PENDING, 4)
    broker.wait_for_round()
    old_id = topic_id(broker.client(), "halves")
    broker.cli("queues", "delete", "halves")
    use_queue("halves", "new")
    with changed(damaged, flipped(100)):
        assert "stays closed" not in broker.undelete("halves", "--merge", code=1).errors  # the plan has read the jobs
        broker.cli("configs", "set", "-t", "halves", "penstock.undelete=checking," + old_id)  # as if the damage had come later
        assert "halves stays closed" in broker.undelete("halves", "--merge", code=1).errors
    broker.undelete("halves")
    assert broker.cli("queues", "receive", "halves", "-c", "5").encode().splitlines() == old
    check_queue("halves", "new")


def test_a_failure_does_not_open_a_queue_that_is_partly_replaced_or_filled():
    """A new job would take the offset of one that is still to come back. Missing permissions cause the failures."""
    def create_queue(queue: str, job: str) -> None:
        guarded.cli("queues", "create", queue)
        guarded.cli("queues", "send", queue, job)
        guarded.cli("queues", "send", queue, "later", "--delay", "1h")

    def fail_without(permission: str, queue: str, *flags: str) -> None:
        guarded.cli("acls", "deny", "ANONYMOUS", *permission.split())
        errors = guarded.undelete(queue, *flags, code=1).errors
        guarded.cli("acls", "delete", "--deny", "ANONYMOUS", *permission.split())
        assert re.search("uthoriz|not allowed", errors) and queue + " stays closed" in errors, errors
        assert guarded.client().produce(queue, batch([b"early"]))[0] == NOT_ENOUGH_REPLICAS

    guarded = BackedUpBroker("guarded", [*FREQUENT, AUTHORIZER, "allow.everyone.if.no.acl.found=true"]).start()
    guarded.cli("acls", "allow", "ANONYMOUS", "alter,describe-configs", "cluster")  # Delete on the cluster would cover every topic
    for resource in "topic", "group":
        guarded.cli("acls", "allow", "ANONYMOUS", "all", resource, "*")
    for queue in "replaced", "filled":
        create_queue(queue, "old")
    old_id = topic_id(guarded.client(), "filled.later")
    guarded.wait_for_round()
    for queue in "replaced", "filled":
        guarded.cli("queues", "delete", queue)

    create_queue("replaced", "new")
    fail_without("delete topic replaced.later", "replaced", "--merge")
    guarded.undelete("replaced", "--merge")
    assert guarded.cli("queues", "receive", "replaced", "-c", "2") == "old\nnew\n"

    fail_without("alter-configs group filled", "filled")
    guarded.cli("configs", "set", "-t", "filled.later", "penstock.undelete=filling," + old_id)  # as if it had failed a step later
    fail_without("write topic filled", "filled")
    guarded.undelete("filled")
    assert guarded.cli("queues", "receive", "filled", "-c", "1") == "old\n"
    guarded.kill()


def test_an_id_chooses_all_parts_of_an_earlier_queue():
    for tag in "first", "second":
        use_queue("post", tag)
        broker.cli("queues", "delete", "post")
    broker.undelete("post", "--id", re.search(r"--id (\S+)", broker.undelete("post", "--dry-run").errors)[1])
    check_queue("post", "first")


def test_a_queue_that_no_round_has_seen_is_waited_for():
    young = BackedUpBroker("young", [*KEEP_ROUNDS, "remote.log.manager.task.interval.ms=1500"]).start()
    wait_for(lambda: len(young.manifests()) >= 2, "the first round")
    young.cli("queues", "create", "brief")
    assert young.client().produce("brief", batch([b"job"]))[0] == 0
    young.cli("queues", "delete", "brief")
    young.undelete("brief")
    assert young.cli("queues", "receive", "brief", "-c", "1") == "job\n"
    young.kill()


def test_a_merge_strands_no_key():
    """The operator runs the commands of the refusal. Later, a client creates the topic with too many partitions."""
    def write(value: str) -> None:
        broker.cli("produce", "-t", "users", "-K", ":", stdin="".join("%d:%s\n" % (key, value) for key in range(9)))

    def last_values() -> list[str]:
        return list({(one["partition"], one["key"]): one["payload"] for one in lines("consume", "users", "-o", "beginning", "-e", "-q")}.values())

    create(broker.client(), "users", {"cleanup.policy": "compact"}, 3)
    write("old")
    assert broker.client().delete_topic("users") == 0
    create(broker.client(), "users")
    write("new")
    commands = broker.undelete("users", "--merge", code=1).errors.splitlines()[1:]
    environment = os.environ | {"PENSTOCK_BROKER": "127.0.0.1:%d" % broker.port, "PATH": BUILD + ":" + os.environ["PATH"]}
    subprocess.run(["sh", "-ec", "\n".join(commands)], env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, check=True)
    assert last_values() == ["new"] * 9 and broker.client().delete_topic("users") == 0
    create(broker.client(), "users", partitions=4)
    broker.undelete("users")
    write("last")
    assert last_values() == ["last"] * 9


def test_a_merge_gives_no_record_without_a_key_to_compaction():
    create(broker.client(), "table", {"cleanup.policy": "compact"})
    old = broker.fill("table", 1)
    assert broker.client().delete_topic("table") == 0
    broker.undelete("table", "--dry-run")
    create(broker.client(), "table")
    assert broker.client().produce("table", batch([b"a", b"b"], keys=[b"k", None]))[0] == 0
    assert "has no key" in broker.undelete("table", "--merge", code=1).errors
    wait_for(lambda: broker.client().fetch("table", 0)[0] == 0, "the topic opens again")
    broker.undelete("table", "--as", "table-old")
    assert broker.values("table") == [b"a", b"b"] and broker.values("table-old") == old


def test_the_limits_of_a_new_topic_remove_no_old_record():
    limits = {"retention.bytes": "5000", "penstock.ttl.ms": "3600000", "cleanup.policy": "compact,delete", "retention.ms": "7200000"}
    for topic, new_count in ("refilled", 0), ("merged", 1):
        create(broker.client(), topic, SMALL_SEGMENTS)
        old = broker.fill(topic, 10, timestamp=int(time.time() - 86400) * 1000)
        assert broker.client().delete_topic(topic) == 0
        broker.undelete(topic, "--dry-run")  # waits until the deletion is saved
        create(broker.client(), topic, {**SMALL_SEGMENTS, **limits})
        new = broker.fill(topic, new_count)
        errors = broker.undelete(topic, "--merge").errors
        assert own_settings(broker.client(), TOPIC, topic) == {**SMALL_SEGMENTS, "retention.ms": "-1"}
        assert dict(re.findall(r"loses its setting (\S+)=(\S+), ", errors)) == limits and broker.values(topic) == old + new


def test_a_merge_may_exceed_the_old_size_limit():
    create(broker.client(), "full", {**SMALL_SEGMENTS, "retention.bytes": "7000"})
    old = broker.fill("full", 6)
    assert broker.client().delete_topic("full") == 0
    broker.undelete("full", "--dry-run")
    create(broker.client(), "full")
    new = broker.fill("full", 8)
    assert ("retention.bytes", "7000") in [(line["name"], line["value"]) for line in broker.undelete("full", "--merge").of("withheld")]
    assert own_settings(broker.client(), TOPIC, "full")["retention.bytes"] == "-1" and broker.values("full") == old + new


def test_a_merge_may_exceed_the_brokers_size_limit():
    limited = BackedUpBroker("limited", [*FREQUENT, "log.retention.bytes=7000"]).start()
    create(limited.client(), "full", SMALL_SEGMENTS)
    old = limited.fill("full", 6)
    assert limited.client().delete_topic("full") == 0
    limited.undelete("full", "--dry-run")
    create(limited.client(), "full")
    new = limited.fill("full", 6)
    assert ("retention.bytes", None) in [(line["name"], line["value"]) for line in limited.undelete("full", "--merge").of("withheld")]
    assert own_settings(limited.client(), TOPIC, "full")["retention.bytes"] == "-1" and limited.values("full") == old + new
    limited.kill()


def test_an_interrupted_undelete_takes_no_gap_for_records():
    """The first restore takes the topic's offsets beyond the end of a gap, as those of a large topic are."""
    restored = BackedUpBroker("restored", FREQUENT).start()
    restored.keeps_gaps = True
    restored.create_tiered("long", {"internal.segment.bytes": "5000000"})
    for index in range(11):
        assert restored.client().produce("long", batch([bytes([index]) * 900000]))[0] == 0
    restored.wait_for_offset("long", EARLIEST_LOCAL, 10)
    restored.stop()
    restored.come_back("--at", "now")
    restored.fill("long", 1)
    wanted = [len(data) for data in restored.batches("long")]
    assert restored.client().delete_topic("long") == 0
    restored.undelete("long", "--dry-run")
    second = restored.objects("long")[1]
    with changed(second, flipped(7)):
        assert "damaged" in restored.undelete("long", code=1).errors
    assert 0 < restored.offset("long", LATEST) < 10
    restored.stop()
    restored.come_back("--at", "now")
    restored.undelete("long")
    assert [len(data) for data in restored.batches("long")] == wanted
    restored.kill()


def test_a_merge_names_the_groups_that_skip_the_old_records():
    create(broker.client(), "news", partitions=2)
    broker.fill("news", 3)
    assert broker.groups().commit("early", {("news", 0): 3}) == broker.client().delete_topic("news") == 0
    broker.undelete("news", "--dry-run")
    create(broker.client(), "news", partitions=2)
    broker.fill("news", 2)
    for group in "early", "late":
        assert broker.groups().commit(group, {("news", 0): 1, ("news", 1): 0}) == 0
    assert re.findall(r"(\S+): group (\S+) skips the offsets 0 to 2,", broker.undelete("news", "--merge").errors) == [("news-0", "late")]
    assert broker.positions("early") == broker.positions("late") == {("news", 0): 4, ("news", 1): 0}


def test_a_command_that_is_killed_at_its_last_step_has_named_the_lifted_retention():
    """The broker dies at each change of the metadata in turn, after the write and before the response."""
    dying = BackedUpBroker("dying", FREQUENT, faults=True).start()
    for passed in range(20):
        topic = "t%d" % passed
        create(dying.client(), topic)
        dying.fill(topic, 1)
        assert dying.client().delete_topic(topic) == 0
        dying.undelete(topic, "--dry-run")
        dying.fail("fdatasync", "/__cluster_metadata-0/*.log", "KILL", passed)
        words = [os.path.join(BUILD, "penstock"), "undelete", "-b", "127.0.0.1:%d" % dying.port, dying.url, topic]
        with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as command:
            try:
                dying.process.wait(120)
            finally:
                command.kill()
            output = command.stdout.read()
        dying.work()
        if b"done," in b"".join(path.read_bytes() for path in Path(dying.start().dir).glob("__cluster_metadata-0/*.log")):
            break
    assert "penstock configs delete -t %s retention.ms" % topic in output
    dying.kill()


def test_the_topic_opens_although_nobody_reads_the_output():
    create(broker.client(), "unread")
    wanted = broker.fill("unread", 1)
    assert broker.client().delete_topic("unread") == 0
    reader, writer = os.pipe()
    os.close(reader)
    words = [os.path.join(BUILD, "penstock"), "undelete", "-J", "-b", "127.0.0.1:%d" % broker.port, broker.url, "unread"]
    done = subprocess.run(words, stdout=writer, stderr=subprocess.PIPE, text=True, timeout=120)
    os.close(writer)
    assert done.returncode == 0 and "standard output" not in done.stderr, done
    assert read_committed(broker.client(), "unread") == wanted


try:
    run(test_an_open_transaction_gets_its_outcome, test_a_lost_outcome_is_refused, test_a_queue_that_was_created_again_is_merged,
        test_an_interrupted_merge_of_a_queue_goes_on, test_an_id_chooses_all_parts_of_an_earlier_queue, test_a_queue_that_no_round_has_seen_is_waited_for,
        test_a_merge_strands_no_key, test_positions_follow_their_open_transactions, test_a_group_that_began_again_keeps_its_new_position,
        test_the_limits_of_a_new_topic_remove_no_old_record, test_a_merge_may_exceed_the_old_size_limit,
        test_a_merge_names_the_groups_that_skip_the_old_records, test_a_merge_may_exceed_the_brokers_size_limit,
        test_an_interrupted_undelete_takes_no_gap_for_records, test_a_merge_gives_no_record_without_a_key_to_compaction,
        test_a_command_that_is_killed_at_its_last_step_has_named_the_lifted_retention, test_the_topic_opens_although_nobody_reads_the_output,
        test_a_failure_does_not_open_a_queue_that_is_partly_replaced_or_filled)
finally:
    broker.stop()

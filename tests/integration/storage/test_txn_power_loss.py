"""Transactions on a single node whose logs have lost different tails. The tests cut the files, so they need no root.
A power loss takes tails only with penstock.log.durable=false."""
import glob, itertools, os, select, shutil
from pathlib import Path

from tests.harness.admin import create
from tests.harness.batches import raw_batches
from tests.harness.messages import ask
from tests.harness.penstock import Broker, run, wait_for
from tests.harness.transactions import Producer, fetch, patient, read_committed

STATE, OFFSETS = "__transaction_state", "__consumer_offsets"
CLUSTER_AUTHORIZATION_FAILED = 31
HISTORY = [(b"first", True), (b"aborted", False), (b"second", True), (b"open", None)]
STATE_BATCHES, TOPIC_BATCHES = 11, 7  # that the history writes


def start(name, *settings, shards=1, http=True, durable=False):
    return Broker(name, ["penstock.log.durable=%s" % str(durable).lower(),
                         "transaction.state.log.num.partitions=%d" % shards, "offsets.topic.num.partitions=1", "penstock.log.append.mode=write",
                         "log.flush.offset.checkpoint.interval.ms=3600000", "replica.high.watermark.checkpoint.interval.ms=3600000", *settings],
                  http=http, faults=True).start()


def keep_batches(broker, partition, count):
    """A negative count drops that many."""
    (segment,) = glob.glob(os.path.join(broker.dir, partition, "*.log"))
    os.truncate(segment, sum(len(raw.data) for raw in list(raw_batches(Path(segment).read_bytes()))[:count]))


def reboot(broker):
    """The mounts of two boots can look alike, so only the id changes."""
    path = Path(broker.dir, "boot-id")
    path.write_text("0" + path.read_text())


def commit_offset(producer, topic, offset):
    client = producer.client
    patient(lambda: (ask(client, "FindCoordinator", 3, {"key": "readers"})["errorCode"],), "the group coordinator")
    if not producer.epochs:
        assert ask(client, "AddOffsetsToTxn", 3, {**producer.who(), "groupId": "readers"})["errorCode"] == 0
    request = {**producer.who(), "groupId": "readers", "generationId": -1, "memberId": "",
               "topics": [{"name": topic, "partitions": [{"partitionIndex": 0, "committedOffset": offset}]}]}
    assert patient(lambda: (ask(client, "TxnOffsetCommit", 5 if producer.epochs else 3, request)["topics"][0]["partitions"][0]["errorCode"],),
                   "the offset") == (0,)


def stable_offset(client, topic):
    def fetched():
        response = ask(client, "OffsetFetch", 7, {"groupId": "readers", "requireStable": True, "topics": [{"name": topic, "partitionIndexes": [0]}]})
        return [part["committedOffset"] for one in response["topics"] for part in one["partitions"] if not part["errorCode"] and not response["errorCode"]]
    return wait_for(fetched, "a stable offset")[0]


def settled(client, topic, partition=0):
    wait_for(lambda: (part := fetch(client, topic, 0, partition))["lastStableOffset"] == part["highWatermark"], "a marker in %s-%d" % (topic, partition))
    return read_committed(client, topic, partition)


def send(producer, topic, value, partition=0):
    wait_for(lambda: producer.send(topic, [value], partition)[0] == 0, "a write to %s-%d" % (topic, partition))


def end(producer, commit=True):
    return patient(lambda: (producer.end(commit),), "the end of the transaction")[0]


def no_pair_of_lost_tails_commits_an_unfinished_transaction():
    """Each pair has its own producer, shard and partition. An id of one character hashes to its code point."""
    pairs = list(itertools.product(range(STATE_BATCHES + 1), range(1, TOPIC_BATCHES + 1)))
    for epochs in (False, True):
        broker = start("pairs-%s" % epochs, shards=len(pairs))
        client = broker.client()
        create(client, "t", partitions=len(pairs))
        ids = [chr(10 * len(pairs) + index) for index in range(len(pairs))]
        for index, txn_id in enumerate(ids):
            producer = Producer(client, txn_id, epochs, 900000)
            for value, commit in HISTORY:
                send(producer, "t", value, index)
                assert commit is None or end(producer, commit) == 0
        broker.kill()
        for index, (states, batches) in enumerate(pairs):
            keep_batches(broker, "%s-%d" % (STATE, index), states)
            keep_batches(broker, "t-%d" % index, batches)
        client = broker.start().client()
        for index, (states, batches) in enumerate(pairs):
            producer = Producer(client, ids[index], epochs)
            send(producer, "t", b"again", index)
            assert end(producer) == 0
            # A transaction is committed by its marker, or by the decision that the coordinator still has to carry out.
            wanted = [b"first"] * (batches >= 2 or states == 3) + [b"second"] * (batches >= 6 or (states, batches) == (9, 5)) + [b"again"]
            assert settled(client, "t", index) == wanted, (epochs, states, batches, settled(client, "t", index))
        broker.kill()


def forgotten_offsets_are_not_committed_by_the_next_transaction():
    for epochs in (False, True):
        broker = start("offsets-%s" % epochs)
        producer = Producer(broker.client(), "app", epochs)
        create(producer.client, "a")
        create(producer.client, "b")
        commit_offset(producer, "a", 1)
        assert end(producer) == 0
        commit_offset(producer, "a", 2)
        broker.kill()
        keep_batches(broker, STATE + "-0", -2)  # the first commit is carried out again
        producer = Producer(broker.start().client(), "app", epochs)
        commit_offset(producer, "b", 7)
        assert end(producer) == 0
        assert (stable_offset(producer.client, "a"), stable_offset(producer.client, "b")) == (1, 7)
        broker.stop()


def a_producer_cannot_commit_the_rest_of_a_forgotten_transaction():
    for epochs, verifies in itertools.product((False, True), ("false", "true")):
        broker = start("rest-%s-%s" % (epochs, verifies), "transaction.partition.verification.enable=" + verifies)
        producer = Producer(broker.client(), "app", epochs)
        create(producer.client, "t", partitions=2)
        send(producer, "t", b"debit", 0)
        send(producer, "t", b"credit", 1)
        broker.kill()
        keep_batches(broker, STATE + "-0", -1)
        producer.client = broker.start().client()
        assert settled(producer.client, "t", 1) == [] and end(producer) != 0 and settled(producer.client, "t", 0) == []
        broker.stop()


def only_a_power_loss_aborts_an_open_transaction_and_only_on_unsynced_topics():
    broker = start("open")
    assert Path("/proc/sys/kernel/random/boot_id").read_text() in Path(broker.dir, "boot-id").read_text()
    for number, (loses_power, is_synced) in enumerate([(True, False), (False, False), (True, True)]):
        topic = "t%d" % number
        create(broker.client(), topic, {"flush.messages": "1"} if is_synced else {})
        producers = [Producer(broker.client(), "app-%s" % epochs, epochs) for epochs in (False, True)]
        for producer in producers:
            send(producer, topic, b"debit")
        broker.kill()
        if loses_power:
            reboot(broker)
        client = broker.start().client()
        survives = is_synced or not loses_power
        for producer in producers:
            producer.client = client
            assert (end(producer) == 0) == survives, (loses_power, is_synced)
        assert settled(client, topic) == [b"debit"] * 2 * survives
    broker.stop()


def a_durable_broker_aborts_an_open_transaction_only_if_its_files_may_lack_records():
    """The second start stands for a crash before the coordinator has written the abort."""
    for event in "power", "copy", "short":
        broker = start("durable-" + event, "replica.high.watermark.checkpoint.interval.ms=20", durable=True)
        create(broker.client(), "debits")
        create(broker.client(), "credits")
        producer = Producer(broker.client(), "app", timeout_ms=900000)
        send(producer, "debits", b"debit")
        send(producer, "credits", b"credit")
        checkpoint = Path(broker.dir, "replication-offset-checkpoint")
        wait_for(lambda checkpoint=checkpoint: checkpoint.exists() and "credits 0 1" in checkpoint.read_text(), "the checkpoint")
        broker.kill()
        if event == "power":
            reboot(broker)
        elif event == "copy":
            shutil.copytree(shutil.move(broker.dir, broker.dir + "-original"), broker.dir)
        else:
            keep_batches(broker, "credits-0", 0)
        state = Path(broker.dir, STATE + "-0", "%020d.log" % 0)
        before = state.read_bytes()
        if event == "copy":
            broker.start().wait_for_event("txn.interrupted").kill()
            state.write_bytes(before)
        producer.client = broker.start().client()
        assert (end(producer) == 0) == (event == "power"), event
        assert settled(producer.client, "debits") == [b"debit"] * (event == "power")
        broker.stop()


def a_clean_stop_right_after_a_commit_repeats_no_marker():
    """A durable coordinator puts off the record that completes the transaction for a few milliseconds."""
    broker = start("stop", durable=True)
    create(broker.client(), "t")
    for count in range(1, 6):
        producer = Producer(broker.client(), "app")
        send(producer, "t", b"debit")
        assert end(producer) == 0
        broker.stop()
        producer.client = broker.start().client()
        assert producer.begin_again() == 0  # waits for the markers
        assert fetch(producer.client, "t", 0)["highWatermark"] == 2 * count
    broker.stop()


def a_clock_that_is_behind_after_the_power_loss_changes_nothing():
    """The second start stands for a crash before the coordinator has written the abort."""
    broker = start("behind")
    create(broker.client(), "t")
    producer = Producer(broker.client(), "app")
    send(producer, "t", b"debit")
    broker.lose_power()
    broker.shift_clock(-600000)
    state = Path(broker.dir, STATE + "-0", "%020d.log" % 0)
    before = state.read_bytes()
    broker.start().wait_for_event("txn.interrupted")
    broker.kill()
    state.write_bytes(before)
    producer.client = broker.start().client()
    assert end(producer) != 0 and settled(producer.client, "t") == []
    later = Producer(broker.client(), "app")
    send(later, "t", b"later")
    later.client = broker.restart().client()
    assert end(later) == 0 and settled(later.client, "t") == [b"later"]
    broker.stop()


def an_upgrade_after_a_kill_is_no_power_loss():
    """Releases up to 0.5.0 wrote no boot-id, and noted only the time of a power loss, which here was long ago.

    The file names this machine's mounts, so it cannot come from an archive."""
    broker = Broker("upgraded", ["transaction.state.log.num.partitions=1"])
    create(broker.start().client(), "t")
    producer = Producer(broker.client(), "app")
    send(producer, "t", b"debit")
    broker.kill()
    Path(broker.dir, "boot-id").unlink()
    path = Path(broker.dir, "last-boot")
    path.write_text(path.read_text().replace("loss 0", "loss 1700000000000"))
    producer.client = broker.start().client()
    assert end(producer) == 0
    assert settled(broker.client(), "t") == [b"debit"]
    broker.stop()


def an_added_disk_is_no_power_loss():
    broker = start("added")
    producer = Producer(broker.client(), "app")
    create(producer.client, "t")
    send(producer, "t", b"debit")
    broker.stop()
    reboot(broker)
    broker.settings.append("log.dirs=%s,%s-new" % (broker.dir, broker.dir))
    producer.client = broker.start().client()
    assert end(producer) == 0 and settled(producer.client, "t") == [b"debit"]
    broker.stop()


def a_commit_on_a_synced_topic_waits_for_the_sync_of_every_log():
    broker = start("synced", "penstock.log.dirs.stall.ms=600000")
    reader = broker.client()
    create(reader, "ledger", {"flush.messages": "1"})
    create(reader, "plain")
    for number, (epochs, held) in enumerate(itertools.product((False, True), (STATE, OFFSETS, "plain"))):
        producer = Producer(broker.client(), "app", epochs)
        commit_offset(producer, "plain", number)
        send(producer, "plain", b"note")
        send(producer, "ledger", b"debit")
        broker.fail("fdatasync", held + "-0/*.log", "HOLD")
        version = 5 if epochs else 4
        producer.client.send_request("EndTxn", version, {**producer.who(), "committed": True})
        assert not select.select([producer.client.socket], [], [], 0.2)[0] and len(read_committed(reader, "ledger")) == number, held
        broker.work()
        assert producer.client.receive_response("EndTxn", version)["errorCode"] == 0
        assert len(settled(reader, "ledger")) == number + 1 and stable_offset(reader, "plain") == number
    broker.stop()


def a_transaction_on_unsynced_topics_syncs_nothing():
    broker = start("unsynced")
    create(broker.client(), "ledger", {"flush.messages": "1"})
    create(broker.client(), "plain")
    for epochs in (False, True):
        producer = Producer(broker.client(), "app", epochs)
        commit_offset(producer, "plain", 0)
        send(producer, "ledger", b"debit")
        assert end(producer) == 0
        producer.begin_again()  # waits for the markers
        broker.fail("fdatasync", "-0/*.log", "KILL")
        for number in range(20):
            send(producer, "plain", b"note")
            commit_offset(producer, "plain", number)
            assert end(producer, number % 2 == 0) == 0
        broker.work()
    broker.stop()


def health_reports_a_transaction_that_the_broker_may_not_abort():
    def findings():
        return [finding["text"] for finding in broker.get("/overview")["health"] if "hanging transaction" in finding["text"]]
    broker = start("hanging", "transaction.partition.verification.enable=false")
    create(broker.client(), "t", partitions=2)
    slow, lost = (Producer(broker.client(), name, False, 900000) for name in ("slow", "lost"))
    send(slow, "t", b"slow", 1)
    lost.added.add(("t", 0))
    send(lost, "t", b"lost")
    (text,) = wait_for(findings, "the finding", 60)
    assert text.startswith("1 partition has"), text
    broker.cli(*text.split("`")[1].split()[1:])
    wait_for(lambda: not findings(), "good health")
    assert end(slow) == 0 and (settled(slow.client, "t", 0), settled(slow.client, "t", 1)) == ([], [b"slow"])
    broker.stop()


def a_running_broker_aborts_a_hanging_transaction_once_it_verifies():
    broker = start("running", "transaction.partition.verification.enable=false")
    producer = Producer(broker.client(), "app", False)
    create(producer.client, "t")
    producer.added.add(("t", 0))
    send(producer, "t", b"lost")
    broker.cli("cluster", "defaults", "transaction.partition.verification.enable=true", "--execute")
    broker.wait_for_event(" txn.forgotten ")
    assert settled(producer.client, "t") == []
    broker.stop()


def a_new_epoch_does_not_continue_a_transaction_without_a_marker():
    broker = start("epoch", "transaction.partition.verification.enable=false")
    producer = Producer(broker.client(), "app", False)
    create(producer.client, "t")
    producer.added.add(("t", 0))
    send(producer, "t", b"unfinished")
    producer.begin_again()
    send(producer, "t", b"again")
    assert end(producer) == 0 and settled(producer.client, "t") == [b"again"]
    broker.stop()


def an_unverified_batch_with_another_producers_id_does_not_fence_it():
    broker = start("other", "transaction.partition.verification.enable=false")
    owner, other = (Producer(broker.client(), name, False) for name in ("owner", "other"))
    create(owner.client, "t", partitions=2)
    send(owner, "t", b"debit", 0)
    other.id, other.added = owner.id, {("t", 1)}
    for epoch in (owner.epoch, owner.epoch + 1):
        other.epoch, other.sequences = epoch, {}
        send(other, "t", b"stray", 1)
    assert end(owner) == 0 and settled(owner.client, "t") == [b"debit"]
    broker.stop()


def only_a_broker_may_have_a_producer_fenced():
    broker = start("acls", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "allow.everyone.if.no.acl.found=true",
                   http=False)
    client = broker.client()
    create(client, "t")
    producer = Producer(client, "app")
    send(producer, "t", b"debit")
    rule = {"resourceType": 4, "resourceName": "kafka-cluster", "resourcePatternType": 3, "principal": "User:broker", "host": "*", "operation": 2,
            "permissionType": 3}
    assert ask(client, "CreateAcls", 2, {"creations": [rule]})["results"][0]["errorCode"] == 0
    asked = {"producerId": producer.id, "producerEpoch": producer.epoch, "topic": "t", "partition": 0, "fence": True,
             "topicId": ask(client, "Metadata", 12, {"topics": [{"name": "t"}]})["topics"][0]["topicId"], "leaderEpoch": 1000}
    assert ask(client, "ListTransactions", 0, {"openTxns": [asked]})["errorCode"] == CLUSTER_AUTHORIZATION_FAILED
    assert end(producer) == 0
    broker.stop()


run(no_pair_of_lost_tails_commits_an_unfinished_transaction, forgotten_offsets_are_not_committed_by_the_next_transaction,
    a_producer_cannot_commit_the_rest_of_a_forgotten_transaction, only_a_power_loss_aborts_an_open_transaction_and_only_on_unsynced_topics,
    a_durable_broker_aborts_an_open_transaction_only_if_its_files_may_lack_records, a_clean_stop_right_after_a_commit_repeats_no_marker,
    a_clock_that_is_behind_after_the_power_loss_changes_nothing, an_upgrade_after_a_kill_is_no_power_loss,
    an_added_disk_is_no_power_loss, a_commit_on_a_synced_topic_waits_for_the_sync_of_every_log, a_transaction_on_unsynced_topics_syncs_nothing,
    health_reports_a_transaction_that_the_broker_may_not_abort, a_new_epoch_does_not_continue_a_transaction_without_a_marker,
    a_running_broker_aborts_a_hanging_transaction_once_it_verifies,
    an_unverified_batch_with_another_producers_id_does_not_fence_it, only_a_broker_may_have_a_producer_fenced)

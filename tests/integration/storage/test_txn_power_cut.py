"""A durable broker keeps a transaction whole when the power fails in its middle. Needs root."""
import contextlib
import sys

from tests.harness.admin import create
from tests.harness.client import Closed
from tests.harness.file_systems import Disk, Unavailable, enter_mount_namespace
from tests.harness.groups import GroupClient
from tests.harness.penstock import NOT_DURABLE, TMP, Broker, durable_files, run
from tests.harness.transactions import Producer, patient, read_committed


def commit_across_a_cut(name, epochs, begins_with_offsets, settings, topic_settings=None):
    """Returns whether the commit succeeded, the committed records, and the group's offset."""
    broker = Broker("disk/" + name, ["offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", *settings])
    broker.log = "%s/%s.log" % (TMP, name)
    client = GroupClient(broker.start().port)
    create(client, "ledger", topic_settings)
    client.find_coordinator("readers")
    assert client.commit("readers", {("ledger", 0): 0}) == 0
    producer = Producer(client, "app", epochs, 900000)
    steps = [lambda: producer.send_position(producer.client, "readers", "ledger", 1),
             lambda: patient(lambda: producer.send("ledger", [b"debit"]), "the coordinator")[0]]
    first, second = steps if begins_with_offsets else reversed(steps)
    disk.sync()
    assert first() == 0
    broker.kill()
    disk.cut_power()
    broker.lose_power()
    client = producer.client = GroupClient(broker.start().port)
    is_committed = second() == 0 and patient(lambda: (producer.end(),), "the commit") == (0,)
    assert producer.begin_again() == 0  # waits for the markers
    found = read_committed(client, "ledger"), client.committed("readers")["ledger", 0][0]
    broker.kill()
    return is_committed, *found


def a_synced_broker_commits_all_or_nothing():
    for epochs in False, True:
        for begins_with_offsets in False, True:
            name = "%s-%s" % (epochs, begins_with_offsets)
            assert commit_across_a_cut("durable-" + name, epochs, begins_with_offsets, []) == (True, [b"debit"], 1)
            found = commit_across_a_cut("synced-" + name, epochs, begins_with_offsets, [NOT_DURABLE, "log.flush.interval.messages=1"])
            assert found in ((True, [b"debit"], 1), (False, [], 0))


def a_commit_survives_the_loss_of_its_completion():
    """The broker dies in the coordinator's first sync after the decision. That sync may also begin the next transaction."""
    for epochs in False, True:
        broker = Broker("completion-%s" % epochs, ["transaction.state.log.num.partitions=1"], faults=True)
        broker.dir = "%s/completion-%s" % (disk.path, epochs)
        create(broker.start().client(), "ledger")
        producer = Producer(broker.client(), "app", epochs, 900000)
        assert producer.send("ledger", [b"committed"])[0] == 0
        broker.fail("fdatasync", durable_files("__transaction_state-0"), "KILL", after=2)  # the decision and the marker
        is_answered = False
        with contextlib.suppress(Closed, ConnectionError):
            is_answered = producer.end() == 0
            producer.send("ledger", [b"lost"])
        broker.process.wait(broker.patience)
        disk.cut_power()
        broker.lose_power()
        broker.work()
        producer.client, producer.added = broker.start().client(), set()
        assert read_committed(producer.client, "ledger") == [b"committed"]
        assert is_answered or patient(lambda producer=producer: (producer.end(),), "the commit") == (0,)
        for value in b"aborted", b"later":
            assert patient(lambda producer=producer, value=value: producer.send("ledger", [value]), "the coordinator")[0] == 0
            assert producer.end(value == b"later") == 0
        assert producer.begin_again() == 0 and read_committed(producer.client, "ledger") == [b"committed", b"later"]
        broker.kill()


def synced_topics_alone_can_commit_a_record_without_its_offsets():
    """This shows that the cut takes something. Another program's sync can save the offsets, so there are several attempts."""
    assert any(commit_across_a_cut("topics-%d" % attempt, False, True, [NOT_DURABLE], {"flush.messages": "1"}) == (True, [b"debit"], 0)
               for attempt in range(5))


try:
    enter_mount_namespace()
    disk = Disk("disk", 128, "ext4")
except Unavailable as why:
    print(why)
    sys.exit(77)
run(a_synced_broker_commits_all_or_nothing, a_commit_survives_the_loss_of_its_completion, synced_topics_alone_can_commit_a_record_without_its_offsets)

"""A single node comes back from one moment: its transactions are whole, and its groups agree with their output."""
import contextlib
import itertools
import threading

from tests.harness.admin import create
from tests.harness.client import Closed
from tests.harness.copying import NEVER_CLEANED
from tests.harness.penstock import run, wait_for
from tests.harness.restoring import FREQUENT, BackedUpBroker, commit_in_transaction
from tests.harness.tiering import SMALL_SEGMENTS
from tests.harness.transactions import Producer, read_committed

INPUT_RECORDS = 100000


def counting_broker(name, *settings):
    broker = BackedUpBroker(name, settings).start()
    create(broker.client(), "input")
    create(broker.client(), "counter", NEVER_CLEANED)
    create(broker.client(), "output", SMALL_SEGMENTS)
    broker.cli("produce", "-t", "input", "-z", "zstd", stdin="x\n" * INPUT_RECORDS)
    return broker


def count(producer, number, commit=True):
    value = b"%d" % number if commit else b"aborted"
    assert producer.send("counter", [value])[0] == producer.send("output", [value])[0] == 0
    commit_in_transaction(producer, "job", number, "input")
    assert producer.end(commit) == 0


def agreed_count(broker):
    position = broker.positions("job").get(("input", 0), 0)
    for topic in "counter", "output":
        broker.batches(topic)  # downloads them
        assert read_committed(broker.client(), topic) == [b"%d" % (index + 1) for index in range(position)], (topic, position)
    return position


def test_a_counter_survives_kills():
    broker, position = counting_broker("killed", *FREQUENT), 0

    def work(producer, done):
        with contextlib.suppress(OSError, Closed):
            for number in itertools.count(done[-1] + 1):
                count(producer, number, commit=False)
                count(producer, number)
                done.append(number)

    for flags in (), ("--download",), ():
        done = [position]
        worker = threading.Thread(target=work, args=(Producer(broker.groups(), "job"), done))
        worker.start()
        wait_for(lambda done=done: len(done) > 20, "some transactions")
        due = done[-1]
        broker.wait_for_round()
        assert worker.is_alive()
        outcome = broker.come_back(*flags)
        worker.join()
        position = agreed_count(broker)
        assert position >= due and outcome.lines[-1]["isOneMoment"] and not outcome.of("position")
    broker.kill()


def test_a_decided_transaction_gets_its_missing_markers():
    for commit in True, False:
        broker = counting_broker("decided-%s" % commit)
        producer, older = Producer(broker.groups(), "job"), Producer(broker.client(), "older", epochs=False)
        count(producer, 1)
        assert older.send("counter", [b"undecided"])[0] == 0
        count(producer, 2, commit)
        broker.stop()
        for topic in "__transaction_state", "__consumer_offsets", "output":
            broker.edit_last_round("batch", topic)
        moment = str(broker.look("show").lines[-1]["metadataTime"])
        summary = broker.come_back().lines[-1]
        assert (summary["committedTransactions"], summary["abortedTransactions"]) == ((2, 1) if commit else (0, 3))
        assert agreed_count(broker) == 1 + commit
        assert broker.undelete("output", "--at", moment, "--as", "copy").of("undeleted")[0]["records"] == 1 + commit
        broker.kill()


def test_an_older_client_gets_its_marker_too():
    broker = counting_broker("older")
    producer = Producer(broker.client(), "job", epochs=False)
    assert producer.send("output", [b"decided"])[0] == producer.end() == 0
    broker.stop()
    for topic in "__transaction_state", "output":
        broker.edit_last_round("batch", topic)
    broker.come_back()
    assert read_committed(broker.client(), "output") == [b"decided"]
    broker.kill()


BackedUpBroker.keeps_gaps = True
run(test_a_counter_survives_kills, test_a_decided_transaction_gets_its_missing_markers, test_an_older_client_gets_its_marker_too)

"""What an undelete learns from the coordinators: the outcomes of transactions without a marker, and the starts of share groups."""
import os

from tests.harness.admin import create
from tests.harness.penstock import run
from tests.harness.restoring import KEEP_ROUNDS, BackedUpBroker
from tests.harness.share_client import initialize, topic_id
from tests.harness.transactions import Producer, patient, read_committed


def send(producer: Producer, topic: str, value: bytes) -> None:
    assert patient(lambda: producer.send(topic, [value]), "a write")[0] == 0


def start(name: str) -> BackedUpBroker:
    broker = BackedUpBroker(name, [*KEEP_ROUNDS, "penstock.log.append.mode=write"], faults=True).start()
    for topic in "credits", "debits":
        create(broker.client(), topic)
    return broker


def begin_both(broker: BackedUpBroker, epochs: bool) -> list[tuple[Producer, bool]]:
    producers = [(Producer(broker.client(), "%s-%s" % (epochs, commit), epochs, 900000), commit) for commit in (False, True)]
    for producer, commit in producers:
        send(producer, "credits", b"committed" if commit else b"aborted")
    return producers


def go_on(producers: list[tuple[Producer, bool]]) -> None:
    """Each producer's next transaction has the opposite outcome."""
    for producer, commit in producers:
        send(producer, "debits", b"later")
        assert producer.end(not commit) == 0


def test_a_decision_counts_although_a_full_disk_has_refused_its_marker() -> None:
    broker = start("decided")
    producers = begin_both(broker, True) + begin_both(broker, False)
    broker.fail("pwritev", "/credits-0/*.log", "ENOSPC")
    assert all(producer.end(commit) == 0 for producer, commit in producers)
    assert read_committed(broker.client(), "credits") == [] and broker.client().delete_topic("credits") == 0
    go_on(producers)
    broker.work()
    broker.undelete("credits")
    assert read_committed(broker.client(), "credits") == [b"committed"] * 2
    broker.kill()


def test_without_the_deletion_record_only_an_epoch_identifies_a_transaction() -> None:
    for epochs in True, False:
        broker = start("unrecorded-%s" % epochs)
        producers = begin_both(broker, epochs)
        assert broker.client().delete_topic("credits") == 0
        broker.undelete("credits", "--dry-run")
        assert all(producer.end(commit) == 0 for producer, commit in producers)
        go_on(producers)
        broker.stop()
        (record,) = broker.in_bucket("topics/credits/*/deletion-*")
        os.unlink(record)
        outcome = broker.start().undelete("credits", code=0 if epochs else 1)
        if epochs:
            assert read_committed(broker.client(), "credits") == [b"committed"]
        else:
            assert "add --accept-loss" in outcome.errors
        broker.kill()


def test_a_share_group_does_not_get_its_start_in_another_topic() -> None:
    broker = start("shared")
    for topic, offset in ("credits", 1), ("debits", 3):
        broker.fill(topic, 3)
        initialize(broker.client(), "of-" + topic, (topic_id(broker.client(), topic), 0), offset)
    assert broker.client().delete_topic("credits") == 0
    assert [(line["group"], line["offset"]) for line in broker.undelete("credits", "--dry-run").of("position")] == [("of-credits", 1)]
    broker.kill()


run(test_a_share_group_does_not_get_its_start_in_another_topic,
    test_a_decision_counts_although_a_full_disk_has_refused_its_marker, test_without_the_deletion_record_only_an_epoch_identifies_a_transaction)

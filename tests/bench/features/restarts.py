"""Stops and starts of a broker whose journal has the newest records of 100 partitions. The large size nearly fills a file of the journal."""
from tests.bench.features.trial import BROKER, scenario
from tests.harness.admin import create
from tests.harness.batches import batch
from tests.harness.client import produce_request, produce_results
from tests.harness.journal import Journaled
from tests.harness.messages import ask

PARTITIONS, RECORD_BYTES = 100, 10000


def fill_journal(trial, records):
    """Returns the offset at which each partition ends."""
    broker = trial.start(Journaled(trial.path("data"), partitions=PARTITIONS))
    client, first = broker.client(), batch([b"first"])
    broker.synced_bytes = len(first)
    create(client, "t", partitions=PARTITIONS)
    for data in [first, *[batch([bytes(RECORD_BYTES)])] * (records // PARTITIONS)]:
        assert all(part["errorCode"] == 0 for part in produce_results(ask(client, "Produce", 7, produce_request("t", data, range(PARTITIONS)))))
    return 1 + records // PARTITIONS


def check_ends(trial, end):
    client = trial.broker.client()
    assert [client.list_offset("t", -1, partition)[2] for partition in range(PARTITIONS)] == [end] * PARTITIONS, "records are missing"


@scenario(3000, BROKER)
def power_cut(trial, records):
    end = fill_journal(trial, records)
    trial.settle()
    trial.broker.cut_power()
    with trial.row("a start after a power cut, with records of 10 KB in the journal", records, starts=1, syncs=1, written=records * RECORD_BYTES):
        trial.start(trial.broker)
        trial.await_end("t", end)
    check_ends(trial, end)


@scenario(3000, BROKER)
def clean_stop(trial, records):
    end = fill_journal(trial, records)
    with trial.row("a clean stop, with records of 10 KB in the journal", records, syncs=2, written=records * RECORD_BYTES):
        trial.stop()
    assert not trial.broker.journal_files()
    trial.start(trial.broker)
    check_ends(trial, end)

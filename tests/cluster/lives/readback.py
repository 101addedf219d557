"""Reads what an installation shows: its partitions, and the offsets that its commands report as lost."""
import re
import sys
from collections.abc import Iterable
from typing import NamedTuple

from tests.cluster.lives.apps import Partition
from tests.cluster.routes import Routes
from tests.cluster.survey import CONTROL, TRANSACTIONAL, decode
from tests.harness.batches import raw_batches
from tests.harness.transactions import fetch

MARKER = "a transaction marker"
# These patterns follow the name of a partition in a line that reports a loss.
LOSS_LINES = [
    r" +(?P<first>\d+) +(?P<last>\d+) +\d+  \d{4}-", r" +(?P<first>\d+) +- +\d+  ", r" +- +(?P<last>\d+) +\d+  ", r" +- +- +\d+  ",  # the status
    r": (gave up |the newest records, )?offsets (?P<first>\d+) to (?P<last>\d+)(?![\d ]+can be restored)", r": gave up all records",  # recover
    r": (any records from|has a gap from|restored the partition .* ends before) offset (?P<first>\d+)",
    r" +\d+ +(?P<first>\d+) +[\d.]+ \w?B\b",  # the table of a restore
]


class Log(NamedTuple):
    names: dict[int, str]  # by offset, with aborted records and markers
    readable: dict[int, str]  # what a consumer with read_committed gets

    @property
    def end(self) -> int:
        return max(self.names) + 1


def read_partition(routes: Routes, topic: str, index: int) -> Log:
    """Raises AssertionError unless the whole partition can be read."""
    client, log = routes.to(routes.leader(topic, index)), Log({}, {})
    error, _, offset = client.list_offset(topic, -2, index)
    end = None
    while not error and (end is None or offset < end):
        part = fetch(client, topic, offset, index, max_wait=0 if end is None else 1000)
        error, batches = part["errorCode"], list(map(decode, raw_batches(part["records"] or b"")))
        assert None not in batches, "%s-%d has a batch with a wrong CRC after offset %d" % (topic, index, offset)
        assert batches or error or end is None, "%s-%d serves nothing at offset %d" % (topic, index, offset)
        end = part["lastStableOffset"] if end is None else end
        aborted = {(txn["producerId"], txn["firstOffset"]) for txn in part["abortedTransactions"] or []}
        for batch in batches:
            begun = {(producer, first) for producer, first in aborted if producer == batch.producer and first < batch.end}
            values = {at: MARKER if batch.attributes & CONTROL else value.decode() for at, (_, value) in batch.records if at >= offset}
            log.names.update(values)
            if batch.attributes & CONTROL:
                aborted -= begun
            elif not (begun and batch.attributes & TRANSACTIONAL):
                log.readable.update(values)
            offset = batch.end
    assert not error, "%s-%d cannot be read at offset %d: error %d" % (topic, index, offset, error)
    return log


def reported_losses(lines: Iterable[str], partition: Partition) -> list[range]:
    matches = (re.match(r" *%s[- ]+%d" % partition + pattern, line) for line in lines for pattern in LOSS_LINES)
    bounds = [{name: int(number) for name, number in found.groupdict().items()} for found in matches if found]
    return [range(one.get("first", 0), one["last"] + 1 if "last" in one else sys.maxsize) for one in bounds]
